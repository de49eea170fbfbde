"""Publishing events at one node, and receiving or replaying them at another."""

import asyncio
import json
from functools import partial
from typing import Any

import hanse
import msgpack

from .line import ROUND_TRIP_S
from .rig import Rig, Row, check, execute

WHOLE_HISTORY = 1_000_000
BURST_EVENTS, BURST_BYTES = 500, 1 << 20  # the subscriber takes each burst before the next, because a slow one would lose events
KEPT_EVENTS, KEPT_BYTES = 20_000, 100
NEW_TOPICS = 5


def bursts_of(values: list[bytes]) -> list[list[bytes]]:
    size = min(BURST_EVENTS, BURST_BYTES // len(values[0]))
    return [values[i:i + size] for i in range(0, len(values), size)]


async def our_events(count: int, size: int, waits_for_each: bool, rig: Rig) -> None:
    here, there = await rig.pair()
    bursts = bursts_of(rig.blobs(count, size))
    topic = await here.domain.topic(rig.name)
    await topic.publish(b"")  # the way is open when this event has arrived
    events = await (await there.domain.topic(rig.name)).subscribe(history=1)
    await anext(events)
    async with rig.timed(), topic.publisher() as publisher:
        publish = topic.publish if waits_for_each else publisher.publish
        for burst in bursts:
            for value in burst:
                await publish(value)
            check([(await anext(events)).body[0] for _ in burst] == burst, "the subscriber has got other events")
    await events.aclose()


async def nats_events(count: int, size: int, waits_for_each: bool, rig: Rig) -> None:
    here, there = await rig.nats()
    bursts = bursts_of(rig.blobs(count, size))
    arrived: asyncio.Queue[Any] = asyncio.Queue()
    await there.subscribe(rig.name, cb=arrived.put)
    await there.flush()
    async with rig.timed():
        for burst in bursts:
            for value in burst:
                await here.publish(rig.name, msgpack.packb([value]))
                if waits_for_each:
                    await here.flush()
            check([msgpack.unpackb((await arrived.get()).data)[0] for _ in burst] == burst, "the subscriber has got other events")


def event_row(name: str, about: str, count: int, size: int, waits_for_each: bool = False) -> Row:
    work = count, size, waits_for_each
    return Row(name, "Python", about, partial(our_events, *work), "nats-py", partial(nats_events, *work))


async def our_first_subscriptions(is_far: bool, rig: Rig) -> None:
    _, there = await rig.pair(is_far)
    async with rig.timed():
        subscriptions = [await (await there.domain.topic(f"{rig.name}{i}")).subscribe() for i in range(rig.scaled(NEW_TOPICS))]
    for events in subscriptions:
        await events.aclose()


async def our_subscriptions_without_a_member(rig: Rig) -> None:
    here, _ = await rig.pair(True)
    absent = rig.new_node(rig.scratch / "absent")
    absent.start()
    await execute(*absent.command("domain", "join", here.domain.ticket))
    await execute(*absent.command("node", "stop"))
    await our_first_subscriptions(True, rig)


async def nats_first_subscriptions(rig: Rig) -> None:
    _, there = await rig.nats()
    async with rig.timed():
        for i in range(rig.scaled(NEW_TOPICS)):
            await there.subscribe(f"{rig.name}{i}")
            await there.flush()


async def two_round_trips(rig: Rig) -> None:
    async with rig.timed():
        await asyncio.sleep(2 * ROUND_TRIP_S * rig.scaled(NEW_TOPICS))


def kept_texts(rig: Rig) -> list[str]:
    return [value.hex() for value in rig.blobs(KEPT_EVENTS, KEPT_BYTES // 2)]


async def kept_topic(rig: Rig) -> hanse.Topic:
    here, _ = await rig.pair()
    topic = await here.domain.topic(rig.name)
    await topic.keep()
    return topic


async def append(topic: hanse.Topic, texts: list[str]) -> None:
    async with topic.publisher() as publisher:
        for text in texts:
            await publisher.publish(text)


async def replay(rig: Rig, texts: list[str]) -> None:
    _, there = await rig.pair()
    events = await (await there.domain.topic(rig.name)).subscribe(history=WHOLE_HISTORY)
    check([(await anext(events)).body[0] for _ in texts] == texts, "the log has other events")
    await events.aclose()


async def our_append(rig: Rig) -> None:
    texts, topic = kept_texts(rig), await kept_topic(rig)
    async with rig.timed():
        await append(topic, texts)
    await replay(rig, texts)


async def our_replay(rig: Rig) -> None:
    texts = kept_texts(rig)
    await append(await kept_topic(rig), texts)
    async with rig.timed():
        await replay(rig, texts)


async def our_pub(rig: Rig) -> None:
    here, _ = await rig.pair()
    texts, topic, lines = kept_texts(rig), await kept_topic(rig), rig.scratch / "lines"
    lines.write_text("".join(json.dumps([text]) + "\n" for text in texts))
    async with rig.timed(counts_self=False):
        await execute(*here.process.command("pub", topic.identity, "--stdin"), source=lines)
    await replay(rig, texts)


async def our_sub(rig: Rig) -> None:
    _, there = await rig.pair()
    texts, topic = kept_texts(rig), await kept_topic(rig)
    await append(topic, texts)
    await there.domain.topic(rig.name)
    async with rig.timed(counts_self=False):
        printed = await execute(*there.process.command("--json", "sub", topic.identity, "--history", WHOLE_HISTORY, "--count", len(texts)))
    check([json.loads(line)["body"][0] for line in printed.splitlines()] == texts, "hanse sub has printed other events")


async def nats_stream(rig: Rig) -> Any:
    here, _ = await rig.nats()
    streams = here.jetstream()
    await streams.add_stream(name=rig.name, subjects=[rig.name])
    return streams


async def nats_fill(rig: Rig, streams: Any, texts: list[str]) -> None:
    await asyncio.gather(*[await streams.publish_async(rig.name, msgpack.packb([text])) for text in texts])


async def nats_append(rig: Rig) -> None:
    texts, streams = kept_texts(rig), await nats_stream(rig)
    async with rig.timed():
        await nats_fill(rig, streams, texts)
    check((await streams.stream_info(rig.name)).state.messages == len(texts), "the stream lacks events")


async def nats_replay(rig: Rig) -> None:
    _, there = await rig.nats()
    texts = kept_texts(rig)
    await nats_fill(rig, await nats_stream(rig), texts)
    arrived: asyncio.Queue[Any] = asyncio.Queue()
    async with rig.timed():
        events = await there.jetstream().subscribe(rig.name, cb=arrived.put, ordered_consumer=True)
        check([msgpack.unpackb((await arrived.get()).data)[0] for _ in texts] == texts, "the stream has other events")
    await events.unsubscribe()


ROWS = [
    event_row("events", "20,000 events of 100 bytes, published in a loop and received", 20_000, 100),
    event_row("events_awaited", "2,000 events of 100 bytes, each awaited", 2000, 100, waits_for_each=True),
    event_row("events_large", "500 events of 32 KiB", 500, 32_768),
    Row("subscribe", "Python", "the first subscriptions to 5 new topics", partial(our_first_subscriptions, False), "nats-py",
        nats_first_subscriptions, is_on_the_clock=True),
    Row("subscribe_far", "Python", "the same over 50 ms", partial(our_first_subscriptions, True), "two round trips", two_round_trips,
        is_on_the_clock=True),
    Row("subscribe_absent", "Python", "the same while a third member is stopped", our_subscriptions_without_a_member, "two round trips",
        two_round_trips, is_on_the_clock=True),
    Row("log_append", "Python", "20,000 events of 100 bytes to a kept topic", our_append, "JetStream", nats_append),
    Row("log_replay", "Python", "20,000 kept events, at a second node", our_replay, "JetStream", nats_replay),
    Row("log_pub", "shell", "20,000 lines to `hanse pub`, in a kept topic", our_pub, "JetStream", nats_append),
    Row("log_sub", "shell", "20,000 kept events from `hanse sub`, at a second node", our_sub, "JetStream", nats_replay),
]
