"""What a Python program does with two real nodes of one domain; python.sh starts them.
Usage: python_client.py HERE THERE, the client sockets of two nodes that know a domain lab with a topic news."""

import asyncio
import os
import sys
import unittest

import hanse

here, there = sys.argv[1:]


# [calculator]
async def main() -> None:
    async with hanse.connect() as node:
        @node.engine("calculator/1.0", name="calculator")
        class Calculator:
            def add(self, caller: str, a: int, b: int) -> int:
                return a + b

        print(await node.remote(Calculator).add(3, 4))
# [calculator]


class Everything:
    """An engine with a handler of each kind."""

    def __init__(self):
        self.all_here = asyncio.Barrier(100)
        self.called = asyncio.Event()

    async def meet(self, caller, number: int) -> int:
        await self.all_here.wait()
        return number

    async def never(self, caller):
        self.called.set()
        await asyncio.Event().wait()

    def twice(self, caller, data: bytes) -> bytes:
        return data * 2

    def pair(self, caller) -> tuple[str, int]:
        return caller, 2

    def nothing(self, caller) -> None:
        pass

    def fail(self, caller):
        raise ValueError("not today")

    def senseless(self, caller, what: int):
        return [2**64, object(), "\ud800", b"x" * (64 << 20)][what]

    def confuse(self, caller):
        return 1 + "one"

    def refuse(self, caller):
        raise hanse.Error("permission_denied", "not you")

    def __call__(self, caller, *values):
        return len(values)

    def _hidden(self, caller):
        return "seen"


class PythonPrograms(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.here = await self.enterAsyncContext(hanse.connect(here))
        self.there = await self.enterAsyncContext(hanse.connect(there))

    async def error_of(self, call):
        with self.assertRaises(hanse.Error) as caught:
            await call
        return caught.exception

    async def test_an_engine_answers_calls_from_another_node(self):
        engine = await self.here.engine("everything/1.0", name="everything")(Everything())
        self.assertIsNone(await self.there.remote(engine.address).nothing())
        remote = self.there.remote("everything")
        caller, two = await remote.pair()
        self.assertTrue(caller.startswith("hk1"))
        self.assertNotIn(caller, (engine.identity, (await self.there.status())["identity"]))
        self.assertEqual(two, 2)
        self.assertEqual(await remote.twice(b"\x01\xff"), b"\x01\xff\x01\xff")
        self.assertIsNone(await remote.nothing())
        self.assertEqual(await remote(1, 2, 3), 3)
        self.assertEqual(await remote("_hidden"), 1)
        self.assertEqual(await asyncio.gather(*(remote.meet(i) for i in range(100))), list(range(100)))

    async def test_errors_reach_the_caller(self):
        engine = await self.here.engine("everything/1.0")(Everything())
        remote = self.there.remote(engine)
        self.assertIn("ValueError: not today", (await self.error_of(remote.fail())).detail)
        self.assertEqual((await self.error_of(remote.refuse())).code, "permission_denied")
        for what in range(4):  # and the engine lives on
            self.assertIn("Error: ", (await self.error_of(remote.senseless(what))).detail)
        with self.assertRaises(ValueError):
            await remote("\ud800")
        self.assertEqual((await self.error_of(remote.meet())).code, "schema_mismatch")
        self.assertEqual((await self.error_of(remote.twice(3))).code, "schema_mismatch")
        self.assertIn("TypeError", (await self.error_of(remote.confuse())).detail)
        self.assertEqual((await self.error_of(self.there.remote(engine, timeout=0.01).never())).code, "timed_out")
        self.assertEqual((await self.error_of(self.there.remote(engine, "hanse.node/1.0")("ping"))).code, "permission_denied")
        self.assertEqual((await self.error_of(self.there.remote("nobody").add())).code, "not_found")

    async def test_an_engine_ends_with_its_program_and_keeps_its_identity(self):
        async with hanse.connect(here) as program:
            everything = Everything()
            first = await program.engine("everything/1.0", name="mine")(everything)
            taken = self.here.engine("everything/1.0", name="mine")(Everything())
            self.assertEqual((await self.error_of(taken)).code, "already_exists")
            waiting = asyncio.ensure_future(self.there.remote(first, timeout=2).never())
            await everything.called.wait()
        # The refusal may be too late to be signed by an engine that has gone; then the call times out.
        self.assertIn((await self.error_of(waiting)).code, ("engine_down", "timed_out"))
        for _ in range(100):  # until the node has seen the connection end
            try:
                again = await self.here.engine("everything/1.0", name="mine")(Everything())
                break
            except hanse.Error:
                await asyncio.sleep(0.1)
        self.assertEqual(again.identity, first.identity)

    async def test_events_come_to_subscribers_at_other_nodes(self):
        events = self.there.events("news")
        first = asyncio.ensure_future(anext(events))
        while not first.done():  # the subscription takes a moment to join
            await self.here.publish("news", "line", 1)
            await asyncio.sleep(0.2)
        self.assertEqual((await first).body, ["line", 1])
        await events.aclose()

    async def test_content_and_members(self):
        content = os.urandom(100_000)
        capability = await self.here.put(content)
        self.assertEqual(await self.there.get(capability), content)
        async for members in self.here.watch("lab"):
            self.assertEqual(len(members), 2)
            break

    async def test_a_program_has_not_the_rights_of_the_owner(self):
        for command in ("shutdown", "send", "topic_publish", "spawn_engine", "trust"):
            self.assertEqual((await self.error_of(self.here._link.ask(command))).code, "permission_denied")


if __name__ == "__main__":
    os.environ["HANSE_CLIENT_SOCKET"] = here
    asyncio.run(main())
    unittest.main(argv=sys.argv[:1], verbosity=2)
