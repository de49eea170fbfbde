"""Measures calls per second, and the time of one call, to an engine in Python on another node, to the same in C++, and to
durable objects in Python.

Usage: PYTHONPATH=apps/python python3 bench/python_calls.py HERE THERE. These are the client sockets of two linked nodes.
THERE must run the built-in engine calculator with the name "native".

Without arguments, it starts two nodes of HANSE_PROGRAM itself, and measures only the objects. This works from 0.5 on."""

import asyncio
import itertools
import statistics
import sys
import tempfile
import time

import hanse

CALLS = 20_000
UNDER_WAY = 64
KEYS = 1000


class Calculator:
    def add(self, caller: str, a: int, b: int) -> int:
        return a + b


class Counters:
    def __init__(self, context: hanse.Context):
        pass

    def add(self, caller: str, counter: hanse.Object[int], a: int, b: int) -> int:
        counter.state += 1
        return a + b


async def serve(socket):
    async with hanse.connect(socket) as node:
        await node.durable_engine("counters/1.0", name="objects")(Counters)
        await node.engine("calculator/1.0", name="python")(Calculator()).serve()


async def measure(name, add):
    assert await add(3, 4) == 7
    single = []
    for i in range(1000):
        started = time.perf_counter()
        await add(i, 1)
        single.append(time.perf_counter() - started)

    async def caller():
        for i in range(CALLS // UNDER_WAY):
            await add(i, 1)

    started = time.perf_counter()
    await asyncio.gather(*(caller() for _ in range(UNDER_WAY)))
    rate = CALLS / (time.perf_counter() - started)
    print(f"{name}: {rate:.0f} calls a second, {UNDER_WAY} under way; one call {statistics.median(single) * 1000:.2f} ms")


async def main(here, there, plain_engines=("python", "native")):
    server = await asyncio.create_subprocess_exec(sys.executable, __file__, there)
    try:
        async with hanse.connect(here) as node:
            for name in plain_engines:
                await measure(name, node.remote(name).add)
            objects, keys = node.remote("objects"), itertools.cycle(map(str, range(KEYS)))
            await measure("objects", lambda a, b: objects.add(next(keys), a, b))
    finally:
        server.terminate()
        await server.wait()


async def on_own_nodes() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with hanse.start("here", directory=f"{folder}/here") as here, hanse.start("there", directory=f"{folder}/there") as there:
            await here.join((await there.create_domain("bench")).ticket)
            await main(f"{folder}/here/data/client.sock", f"{folder}/there/data/client.sock", plain_engines=())


asyncio.run((on_own_nodes, serve, main)[len(sys.argv) - 1](*sys.argv[1:]))
