"""Writing, reading and watching a domain's map, beside the key-value store of NATS."""

import asyncio
from functools import partial
from typing import Any

from .rig import UNDER_WAY, Member, Rig, Row, check, for_each

POLL_S = 0.01


def entries_of(rig: Rig, count: int, size: int) -> dict[str, bytes]:
    return {f"{rig.name}/{i:07}": value for i, value in enumerate(rig.blobs(count, size))}


async def await_last(member: Member, entries: dict[str, bytes]) -> None:
    while await member.domain.get_bytes(max(entries)) is None:
        await asyncio.sleep(POLL_S)


async def watch_all(rig: Rig, member: Member, entries: dict[str, bytes]) -> None:
    changes = member.domain.watch_bytes(f"{rig.name}/")
    check(dict([await anext(changes) for _ in entries]) == entries, "the map has other values")
    await changes.aclose()


async def our_writes(count: int, size: int, under_way: int, rig: Rig) -> None:
    """Without `under_way`, one call writes all values."""
    here, there = await rig.pair()
    entries = entries_of(rig, count, size)
    async with rig.timed():
        if under_way:
            await for_each(list(entries), lambda key: here.domain.set(key, entries[key]), under_way)
        else:
            await here.domain.update(entries)
        await await_last(there, entries)
    await watch_all(rig, there, entries)


async def filled_member(rig: Rig, entries: dict[str, bytes]) -> Member:
    here, there = await rig.pair()
    await here.domain.update(entries)
    await watch_all(rig, there, entries)
    return there


async def our_reads(rig: Rig) -> None:
    entries = entries_of(rig, 5000, 100)
    member = await filled_member(rig, entries)

    async def read(key: str) -> None:
        check(await member.domain.get_bytes(key) == entries[key], "the map has another value")

    async with rig.timed():
        await for_each(list(entries), read)


async def our_watch(rig: Rig) -> None:
    entries = entries_of(rig, 5000, 100)
    member = await filled_member(rig, entries)
    async with rig.timed():
        await watch_all(rig, member, entries)


async def new_bucket(rig: Rig) -> Any:
    here, _ = await rig.nats()
    return await here.jetstream().create_key_value(bucket=rig.name)


async def fill_bucket(bucket: Any, entries: dict[str, bytes], under_way: int = UNDER_WAY) -> None:
    async def put(key: str) -> None:
        await bucket.put(key, entries[key])

    await for_each(list(entries), put, under_way)


async def nats_writes(count: int, size: int, under_way: int, rig: Rig) -> None:
    entries, bucket = entries_of(rig, count, size), await new_bucket(rig)
    async with rig.timed():
        await fill_bucket(bucket, entries, under_way or UNDER_WAY)
    check((await bucket.status()).values == len(entries), "the bucket lacks values")


async def nats_reads(rig: Rig) -> None:
    entries, bucket = entries_of(rig, 5000, 100), await new_bucket(rig)
    await fill_bucket(bucket, entries)

    async def read(key: str) -> None:
        check((await bucket.get(key)).value == entries[key], "the bucket has another value")

    async with rig.timed():
        await for_each(list(entries), read)


async def nats_watch(rig: Rig) -> None:
    entries, bucket = entries_of(rig, 5000, 100), await new_bucket(rig)
    await fill_bucket(bucket, entries)
    seen: dict[str, bytes] = {}
    async with rig.timed():
        watcher = await bucket.watchall()
        while len(seen) < len(entries):
            if entry := await anext(watcher):  # None marks the end of the present values
                seen[entry.key] = entry.value
    await watcher.stop()
    check(seen == entries, "the bucket has other values")


def write_row(name: str, about: str, count: int, size: int, under_way: int = 0) -> Row:
    work = count, size, under_way
    return Row(name, "Python", about, partial(our_writes, *work), "NATS KV", partial(nats_writes, *work))


ROWS = [
    write_row("map_writes", "10,000 writes of 100 bytes, until a second node has them", 10_000, 100),
    write_row("map_writes_awaited", "1,000 writes of 100 bytes, each awaited", 1000, 100, under_way=1),
    write_row("map_sets", "5,000 writes of 100 bytes, 64 under way", 5000, 100, under_way=UNDER_WAY),
    write_row("map_writes_large", "500 writes of 16 kB", 500, 16_000),
    Row("map_reads", "Python", "5,000 reads, 64 under way", our_reads, "NATS KV", nats_reads),
    Row("map_watch", "Python", "watching 5,000 present values", our_watch, "NATS KV", nats_watch),
]
