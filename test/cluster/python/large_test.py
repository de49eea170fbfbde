"""Python's messages and answers can be as large as those of C++. Usage: run.sh HANSE large_test.py MIRROR_PLUGIN"""

import asyncio
import json
import sys
import unittest

import hanse
from kit import NodeTest, wait_for

PLUGIN = sys.argv.pop(1)
LIMIT = 64 << 20
LARGE = bytes(range(256)) * (10 << 10)  # 2.5 MiB


def sample(data: bytes) -> list[object]:
    return ["", data, 0, 0, 0.0, False, [], []]


class Depot:
    def __init__(self, context: hanse.Context | None = None):
        self.context = context

    def take(self, caller: str, data: bytes) -> int:
        taken.append(len(data))
        return len(data)

    def make(self, caller: str, size: int) -> bytes:
        return bytes(size)

    def decline(self, caller: str) -> None:
        raise hanse.Error("bad_value", "the depot declines")

    def reflect(self, caller: str, value: object) -> tuple[object]:
        return (value,)

    def forward(self, caller: str, to: str, size: int) -> None:
        assert self.context
        self.context.send(to, "mirror/1.0", "take", bytes(size))


taken: list[int] = []


class LargeMessages(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        taken.clear()
        self.here = await self.start("a")
        self.there = await self.start("b", plugins=[PLUGIN], engines=[{"name": "cpp", "type": "mirror"}])
        await self.meet(self.here, self.there)
        self.plain = await self.there.engine("mirror/1.0", name="plain")(Depot)
        self.durable = await self.there.durable_engine("mirror/1.0", name="durable")(Depot)

    def remote(self, engine, **options):
        return self.here.remote(getattr(engine, "identity", engine), "mirror/1.0", timeout=120, **options)

    async def test_a_call_and_an_answer_may_have_exactly_the_limit(self):
        for engine in self.plain, self.durable:
            size = LIMIT - len(hanse.values.pack(["take", bytes(1 << 16)])) + (1 << 16)
            self.assertEqual(await self.remote(engine).take(bytes(size)), size)
            self.assertEqual(len(await self.remote(engine).make(LIMIT - 6)), LIMIT - 6)

    async def test_one_more_byte_is_refused_with_the_limit(self):
        for engine in self.plain, self.durable:
            why = await self.error_of(self.remote(engine).take(bytes(LIMIT - 10)))
            self.assertEqual((why.code, hanse.outcome_of(why)), ("too_long", hanse.Outcome.UNHANDLED))
            self.assertIn("64 MiB", why.detail)
            with self.assertLogs("hanse"):
                self.assertIn("64 MiB", (await self.error_of(self.remote(engine).make(LIMIT - 5))).detail)
        self.assertEqual(taken, [])

    async def test_large_values_arrive_unchanged_at_each_kind_of_engine(self):
        numbers = [i / 3 for i in range(600_000)]
        for reliable in False, True:
            for engine in self.plain, self.durable:
                self.assertEqual(await self.remote(engine, reliable=reliable).reflect([LARGE, numbers]), [LARGE, numbers])
            self.assertEqual((await self.remote("cpp", reliable=reliable).reflect(sample(LARGE))).data, LARGE)

    async def test_a_cpp_engine_calls_python_with_a_large_message(self):
        for engine in self.plain, self.durable:
            self.assertEqual((await self.remote("cpp").relay(hanse.values.identity_bytes(engine.identity), sample(LARGE))).data, LARGE)

    async def test_a_cpp_engine_gives_a_large_answer_to_a_small_call(self):
        class Inflater:
            def reflect(self, caller, value):
                return (sample(LARGE),)

        inflater = await self.there.engine("mirror/1.0")(Inflater)
        self.assertEqual((await self.remote("cpp").relay(hanse.values.identity_bytes(inflater.identity), sample(b""))).data, LARGE)

    async def test_a_declined_call_leaves_the_large_answer_of_another_whole(self):
        depot = self.remote(self.durable, reliable=True)
        made, declined = await asyncio.gather(depot.make(len(LARGE)), depot.decline(), return_exceptions=True)
        self.assertEqual((made, declined.code), (bytes(len(LARGE)), "bad_value"))

    async def test_small_calls_stay_behind_a_large_one(self):
        sizes = [1, len(LARGE), 2, 3, len(LARGE) + 1, 4]
        for engine in self.plain, self.durable:
            remote = self.remote(engine, reliable=True)
            await asyncio.gather(*(remote.take(bytes(size)) for size in sizes))
        self.assertEqual(taken, sizes * 2)

    async def test_a_durable_engine_sends_a_large_message(self):
        for size in (960 << 10) - 20, len(LARGE):
            await self.remote(self.durable).forward(self.plain.identity, size)
            await wait_for(lambda: size in taken)

    async def test_the_rule_of_a_handler_holds_for_a_large_call(self):
        rules = {"take": {"identities": [self.plain.identity]}}
        for host in self.there.engine, self.there.durable_engine:
            closed = await host("mirror/1.0", name=f"closed_{host.__name__}", handler_callers=rules)(Depot)
            for reliable in False, True:
                self.assertEqual((await self.error_of(self.remote(closed, reliable=reliable).take(LARGE))).code, "permission_denied")
            self.assertEqual(await self.remote(closed).reflect(LARGE), LARGE)
        self.assertEqual(taken, [])

    async def test_a_caller_that_takes_no_pieces_is_told_that_its_answer_is_lost(self):
        said = await self.shell("send", self.plain.identity, "--protocol", "mirror/1.0", "--expect-reply",
                                "--body", json.dumps(["make", len(LARGE)]), fails=True)
        self.assertIn("this receiver takes 983040", said)


if __name__ == "__main__":
    unittest.main(verbosity=2)
