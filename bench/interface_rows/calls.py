"""Calls and one-way messages from Python to an engine in Python at another node."""

import asyncio
import dataclasses
import sqlite3
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import hanse
import msgpack

from .rig import UNDER_WAY, Rig, Row, check, for_each

Inputs = Callable[[Rig], list[Any]]
KEYS = 1000
DIFFERENT_MAX = 8  # large inputs repeat, so that they fit the memory
CALL_TIMEOUT_S = 60


def blobs(count: int, size: int) -> Inputs:
    return lambda rig: rig.blobs(count, size)


def repeated(count: int, make: Callable[[Rig], Any]) -> Inputs:
    def inputs(rig: Rig) -> list[Any]:
        different = [make(rig) for _ in range(min(DIFFERENT_MAX, rig.scaled(count)))]
        return [different[i % len(different)] for i in range(rig.scaled(count))]

    return inputs


def floats(rig: Rig) -> list[float]:
    return [rig.random.gauss(0, 1) for _ in range(100_000)]


def records(rig: Rig) -> list[dict[str, Any]]:
    return [{"id": rig.random.getrandbits(40), "name": rig.random.randbytes(6).hex(), "price": rig.random.random(), "tags": ["a", "b"]}
            for _ in range(1000)]


class Echo:
    def echo(self, caller: str, value: Any) -> Any:
        return value


class Sink:
    def __init__(self) -> None:
        self.taken: list[bytes] = []

    def take(self, caller: str, value: bytes) -> None:
        self.taken.append(value)


class Store:
    def __init__(self, context: hanse.Context):
        self.store = context.store

    def put(self, caller: str, key: str, value: bytes) -> int:
        self.store[key] = value
        return len(value)


class Objects:
    def __init__(self, context: hanse.Context):
        pass

    def put(self, caller: str, kept: hanse.Object[bytes], value: bytes) -> int:
        kept.state = value
        return len(value)


async def time_echoes(rig: Rig, values: list[Any], under_way: int, echo: Callable[[Any], Awaitable[Any]]) -> None:
    async def call(value: Any) -> None:
        check(await echo(value) == value, "an echo differs")

    await call("the first call finds the way")
    async with rig.timed():
        await for_each(values, call, under_way)


async def our_echoes(inputs: Inputs, under_way: int, is_reliable: bool, rig: Rig) -> None:
    there, here = await rig.pair()
    engine = await there.node.engine("echo/1.0")(Echo())
    await time_echoes(rig, inputs(rig), under_way, here.node.remote(engine.identity, reliable=is_reliable, timeout=CALL_TIMEOUT_S).echo)


async def nats_echoes(inputs: Inputs, under_way: int, rig: Rig) -> None:
    there, here = await rig.nats()

    async def answer(message: Any) -> None:
        await message.respond(msgpack.packb(msgpack.unpackb(message.data)))

    async def echo(value: Any) -> Any:
        return msgpack.unpackb((await here.request(rig.name, msgpack.packb(value), timeout=CALL_TIMEOUT_S)).data)

    await there.subscribe(rig.name, cb=answer)
    await there.flush()
    await time_echoes(rig, inputs(rig), under_way, echo)


def echo_row(name: str, about: str, inputs: Inputs, under_way: int, is_reliable: bool = False) -> Row:
    return Row(name, "Python", about, partial(our_echoes, inputs, under_way, is_reliable), "nats-py", partial(nats_echoes, inputs, under_way))


async def our_sends(inputs: Inputs, rig: Rig) -> None:
    there, here = await rig.pair()
    values, sink = inputs(rig), Sink()
    engine = await there.node.engine("sink/1.0")(sink)
    await here.node.remote(engine.identity).take(b"")
    async with rig.timed(), here.node.sender(engine.identity, timeout=CALL_TIMEOUT_S) as sender:
        for value in values:
            await sender.send("take", value)
    check(sink.taken[1:] == values, "the engine has got other messages")


async def nats_sends(inputs: Inputs, rig: Rig) -> None:
    there, here = await rig.nats()
    values, taken, has_all = inputs(rig), [], asyncio.Event()

    async def take(message: Any) -> None:
        taken.append(msgpack.unpackb(message.data))
        if len(taken) == len(values):
            has_all.set()

    await there.subscribe(rig.name, cb=take, pending_msgs_limit=-1, pending_bytes_limit=-1)
    await there.flush()
    async with rig.timed():
        for value in values:
            await here.publish(rig.name, msgpack.packb(value))
        await has_all.wait()
    check(taken == values, "the subscriber has got other messages")


def send_row(name: str, about: str, inputs: Inputs) -> Row:
    return Row(name, "Python", about, partial(our_sends, inputs), "nats-py", partial(nats_sends, inputs))


async def time_puts(rig: Rig, put: Callable[[str, bytes], Awaitable[int]]) -> None:
    async def call(entry: tuple[str, bytes]) -> None:
        check(await put(*entry) == len(entry[1]), "the engine has got another value")

    entries = [(str(rig.random.randrange(KEYS)), value) for value in rig.blobs(4000, 100)]
    await call(("first", b"finds the way"))
    async with rig.timed():
        await for_each(entries, call)


async def our_puts(kind: Callable[[hanse.Context], Any], rig: Rig) -> None:
    there, here = await rig.pair()
    engine = await there.node.durable_engine("store/1.0", name=rig.name)(kind)
    await time_puts(rig, here.node.remote(engine.identity, reliable=True, timeout=CALL_TIMEOUT_S).put)


async def nats_puts(rig: Rig) -> None:
    """The service writes to SQLite, and answers all waiting calls after one commit, which waits for the disk."""
    there, here = await rig.nats()
    store = sqlite3.connect(rig.scratch / "store.db")
    store.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE kept(key TEXT PRIMARY KEY, value BLOB)")
    arrived: asyncio.Queue[Any] = asyncio.Queue()

    async def serve() -> None:
        while True:
            messages = [await arrived.get(), *(arrived.get_nowait() for _ in range(arrived.qsize()))]
            entries = [msgpack.unpackb(message.data) for message in messages]
            with store:
                store.executemany("REPLACE INTO kept VALUES(?, ?)", entries)
            for message, (_, value) in zip(messages, entries):
                await message.respond(msgpack.packb(len(value)))

    async def put(key: str, value: bytes) -> int:
        return int(msgpack.unpackb((await here.request(rig.name, msgpack.packb([key, value]), timeout=CALL_TIMEOUT_S)).data))

    await there.subscribe(rig.name, cb=arrived.put)
    await there.flush()
    serving = asyncio.create_task(serve())
    try:
        await time_puts(rig, put)
    finally:
        serving.cancel()
        store.close()


Wide: Any = dataclasses.make_dataclass("Wide", [(f"field{i}", (int, str, float, bool, bytes)[i % 5]) for i in range(50)])


class Reader:
    def read(self, caller: str, value: Wide) -> int:
        return int(value.field45)


async def time_wide(rig: Rig, read: Callable[[Any], Awaitable[int]]) -> None:
    async def call(value: Any) -> None:
        check(await read(value) == value.field45, "the engine has got another value")

    draw = rig.random
    values = [Wide(*(x for _ in range(10) for x in (draw.getrandbits(30), draw.randbytes(4).hex(), draw.random(), True, draw.randbytes(4))))
              for _ in range(rig.scaled(10_000))]
    await call(values[0])
    async with rig.timed():
        await for_each(values, call)


async def our_wide(rig: Rig) -> None:
    there, here = await rig.pair()
    engine = await there.node.engine("reader/1.0")(Reader())
    await time_wide(rig, here.node.remote(engine.identity, timeout=CALL_TIMEOUT_S).read)


async def nats_wide(rig: Rig) -> None:
    there, here = await rig.nats()

    async def answer(message: Any) -> None:
        await message.respond(msgpack.packb(Reader().read("", Wide(**msgpack.unpackb(message.data)))))

    async def read(value: Any) -> int:
        return int(msgpack.unpackb((await here.request(rig.name, msgpack.packb(vars(value)), timeout=CALL_TIMEOUT_S)).data))

    await there.subscribe(rig.name, cb=answer)
    await there.flush()
    await time_wide(rig, read)


ROWS = [
    echo_row("calls", "20,000 calls of 100 bytes, 64 under way", blobs(20_000, 100), UNDER_WAY),
    echo_row("calls_alone", "2,000 calls of 100 bytes, one at a time", blobs(2000, 100), 1),
    echo_row("calls_reliable", "10,000 reliable calls of 100 bytes, 64 under way", blobs(10_000, 100), UNDER_WAY, is_reliable=True),
    echo_row("calls_large", "100 calls with 900 kB", repeated(100, lambda rig: rig.random.randbytes(900_000)), 1),
    echo_row("calls_floats", "40 calls with 100,000 floats", repeated(40, floats), 1),
    echo_row("calls_records", "100 calls with 1,000 dicts", repeated(100, records), 1),
    Row("calls_dataclass", "Python", "10,000 calls with a dataclass of 50 fields, 64 under way", our_wide, "nats-py", nats_wide),
    send_row("sends", "20,000 messages of 100 bytes", blobs(20_000, 100)),
    send_row("sends_large", "500 messages of 64 KiB", blobs(500, 65_536)),
    Row("durable_calls", "Python", "4,000 calls that store 100 bytes, 64 under way", partial(our_puts, Store), "nats-py and SQLite", nats_puts),
    Row("objects", "Python", "4,000 calls to 1,000 objects, 64 under way", partial(our_puts, Objects), "nats-py and SQLite", nats_puts),
]
