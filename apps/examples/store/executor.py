"""The executor of store.hpp in Python. It keeps its values only in memory, so it does not survive a restart."""

import asyncio
import hashlib
import os
import random
from typing import Any

import hanse
from hanse.values import pack


def id_of(command: list[Any]) -> str:
    return hashlib.blake2b(pack([command]), digest_size=32).hexdigest()


class Executor:
    def __init__(self, node: hanse.Node):
        self.engine = node.engine("store/1.0", "consumer/1.0", name=os.environ["HANSE_ENGINE"], handler_callers={"deliver": {}})(self)
        self._values: dict[str, int] = {}
        self._ordered: set[str] = set()
        self._queue: asyncio.Queue[str] = asyncio.Queue()
        self._clients: dict[str, asyncio.Future[int]] = {}

    async def put(self, caller: str, key: str, value: int) -> int:
        return await self._submit([key, value, random.getrandbits(63)])

    async def get(self, caller: str, key: str) -> int:
        return await self._submit([key, None, random.getrandbits(63)])

    def deliver(self, caller: str, command_id: str) -> None:
        if command_id not in self._ordered:
            self._ordered.add(command_id)
            self._queue.put_nowait(command_id)

    async def _submit(self, command: list[Any]) -> int:
        mempool = await self.engine.sibling("mempool/1.0")
        answer = self._clients[id_of(command)] = asyncio.get_running_loop().create_future()
        while not answer.done():
            await mempool.submit(command)
            await asyncio.wait([answer], timeout=2)
        return answer.result()

    async def _execute(self) -> None:
        mempools, position = await self.engine.committee("mempool/1.0"), 0
        while command_id := await self._queue.get():
            found = await mempools.ask("find", command_id, count=1, accept=lambda _, optional: id_of(optional[0]) == command_id)
            [[(key, value, _)]] = found.values()
            if value is not None:
                self._values[key] = value
            self.engine.event("executed", position=(position := position + 1), id=command_id)
            if client := self._clients.pop(command_id, None):
                client.set_result(self._values.get(key, 0))


async def main() -> None:
    async with hanse.connect() as node:
        await Executor(node)._execute()


if __name__ == "__main__":
    asyncio.run(main())
