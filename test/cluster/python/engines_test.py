"""Engines that are stopped and replaced, their exceptions, and the types that they declare. Usage: run.sh HANSE engines_test.py"""

from __future__ import annotations

import asyncio
import dataclasses
import threading
import typing
import unittest

import hanse
from kit import NodeTest, wait_for

if typing.TYPE_CHECKING:
    import decimal
    from collections.abc import Sequence


# [dataclass]
@dataclasses.dataclass
class Job:
    text: str
    priority: int = 0


class Queue:
    def urgent(self, caller: str, job: Job) -> Job:
        return dataclasses.replace(job, priority=job.priority + 1)


async def hurry(queue: hanse.Remote) -> Job:
    return hanse.convert(await queue.urgent(Job("print")), Job)
# [dataclass]


@dataclasses.dataclass(frozen=True)
class Tree:
    data: bytes
    children: list[Tree]
    size: int = dataclasses.field(default=1, init=False)


def version(number):
    class Versioned:
        def __init__(self, context=None):
            self.called, self.cancelled = asyncio.Event(), asyncio.Event()

        def version(self, caller):
            return number

    return Versioned


class Waits(version(1)):
    async def never(self, caller):
        self.called.set()
        try:
            await asyncio.Event().wait()
        finally:
            self.cancelled.set()


def look_up(item):
    return {}[item]


class Faulty:
    def __init__(self, context=None):
        pass

    def order(self, caller, item):
        return look_up(item)

    def refuse(self, caller):
        raise hanse.Error("permission_denied", "not you")

    def unsendable(self, caller):
        return {1}


class Engines(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()

    async def test_a_stopped_engine_frees_its_name_and_leaves_no_task_or_thread(self):
        waits = Waits()
        engine = await self.node.engine("v/1.0", name="v")(waits)
        serving = asyncio.create_task(engine.serve())
        call = asyncio.create_task(self.error_of(self.node.remote(engine, timeout=60).never()))
        await waits.called.wait()
        await engine.stop()
        await waits.cancelled.wait()
        self.assertIsNone(await serving)
        self.assertEqual((await call).code, "engine_down")
        durable = await (await self.connect()).durable_engine("v/1.0", name="v")(version(2))
        [thread] = [t for t in threading.enumerate() if t.name == "hanse engine v"]
        await durable.stop()
        await asyncio.to_thread(thread.join)

    async def test_defining_an_engine_again_replaces_it_for_every_handle(self):
        first = await self.node.engine("v/1.0", name="v")(version(0))
        handles = [self.node.remote(first, timeout=60), self.node.remote("v", timeout=60)]
        hosts = [self.node.engine, self.node.durable_engine, self.node.durable_engine, self.node.engine]
        for number, host in enumerate(hosts, 1):
            if number == 4:
                host("v/1.0", name="v")(version("replaced before it has started"))
            latest = host("v/1.0", name="v")(version(number))
            self.assertEqual([await handle.version() for handle in handles], [number] * 2)
            self.assertEqual(latest.identity, first.identity)

    async def test_an_engine_that_cannot_start_is_logged_if_nobody_awaits_it(self):
        await self.node.engine("v/1.0", name="v")(version(1))
        with self.assertLogs("hanse") as logged:
            (await self.connect()).engine("v/1.0", name="v")(version(2))
            await wait_for(lambda: logged.output)
        self.assertIn("an engine called v runs on this node", logged.output[0])

    async def test_a_name_leads_to_the_engine_that_runs(self):
        ticket = (await self.node.status())["ticket"]
        kept = self.node.remote("worker", "v/1.0", timeout=1)
        for number in range(3):
            async with hanse.start(peers=[ticket]) as there:
                await self.node.add((await there.status())["ticket"])
                engine = await there.engine("v/1.0", name="worker")(version(number))
                while engine.identity not in [e["identity"] for e in await self.node.engines()]:
                    await asyncio.sleep(0.05)
                self.assertEqual(await self.node.remote("worker", "v/1.0", timeout=60).version(), number)
                if number:
                    await self.error_of(kept.version())
                kept._timeout = 60
                self.assertEqual(await kept.version(), number)
                kept._timeout = 1
                await self.node.forget((await there.status())["identity"])  # or the name would stay with that node

    async def test_plain_and_durable_engines_serve_a_domain(self):
        lab = await self.node.create_domain("lab")
        there = await self.start("b")
        service = there.remote(await there.join(lab.ticket), "v/1.0", timeout=60)
        program = await self.connect()
        await program.engine("v/1.0", serves=[lab])(version(1))
        await program.durable_engine("v/1.0", name="v", serves=["lab"])(version(2))
        self.assertEqual({await service.version() for _ in range(10)}, {1, 2})
        self.assertEqual((await self.error_of(program.engine("v/1.0", serves=["other"])(version(3)))).code, "not_found")

    async def test_an_engine_signs_as_itself_and_gets_only_signed_values_that_verify(self):
        try:
            key = hanse.Key()
        except ImportError as missing:
            self.skipTest(str(missing))

        class Notary:
            def signer(self, caller, vote: hanse.Signed):
                return vote.signer

        engine = await self.node.engine("notary/1.0", key=key)(Notary)
        vote, notary = key.sign(1, type="vote", context="test"), self.node.remote(engine)
        self.assertEqual(await notary.signer(vote), engine.identity)
        self.assertEqual((await self.error_of(notary.signer(vote[:-1] + bytes([vote[-1] ^ 1])))).code, "bad_signature")

    async def test_exceptions_are_logged_with_their_traceback_and_refusals_are_not(self):
        for host in (self.node.engine, self.node.durable_engine):
            remote = self.node.remote(await host("shop/1.0", name="shop")(Faulty), timeout=60)
            with self.assertLogs("hanse", "ERROR") as logged:
                await self.error_of(remote.refuse())
                await self.error_of(remote.order("tea"))
                await self.error_of(remote.unsendable())
                await self.shell("send", "shop", "--protocol", "shop/1.0", "--body", '["order", "one way"]')
                await wait_for(lambda: len(logged.output) >= 3)
            for text, says in zip(logged.output, ("in look_up", "set cannot be sent", "KeyError: 'one way'")):
                self.assertIn(says, text)

    async def test_dataclasses_travel_by_the_names_of_their_fields(self):
        queue = self.node.remote(self.node.engine("queue/1.0")(Queue))
        self.assertEqual(await hurry(queue), Job("print", 1))
        for job in ["print"], {"text": "print"}:
            self.assertEqual(await queue.urgent(job), {"text": "print", "priority": 1})
        self.assertEqual(await queue.urgent({"text": "print", "newer": 1}), {"text": "print", "priority": 1, "newer": 1})
        self.assertEqual(await queue.urgent(["print", 0, "newer"]), ["print", 1, "newer"])
        for job, says in [(7, "text, priority"), ({"priority": 1}, "'text'")]:
            refusal = await self.error_of(queue.urgent(job))
            self.assertEqual(refusal.code, "schema_mismatch")
            self.assertIn(says, refusal.detail)
        self.assertEqual((await self.error_of(queue.urgent(Job))).code, "bad_type")

    async def test_annotations_may_be_text_and_name_what_only_type_checkers_know(self):
        seen = []

        class Typed:
            def take(self, caller: str, a: decimal.Decimal, b: Sequence[int], c: tuple[Tree, Sequence], d: bytes) -> Sequence:
                seen.extend((a, b, c, d))

        tree = Tree(b"\1", [Tree(b"", [])])
        await self.node.remote(self.node.engine("typed/1.0")(Typed)).take("1.5", [1], (tree, []), "0xff")
        self.assertEqual(seen, ["1.5", [1], (tree, []), b"\xff"])

    async def test_an_identity_and_its_text_are_one_key(self):
        class Echo:
            def __call__(self, caller, value):
                return (value,)

        echo = self.node.remote(self.node.engine("echo/1.0")(Echo))
        raw = b"\2" + bytes(range(32))
        who = await echo(raw)
        self.assertIn(str(who), {who})
        self.assertIn(who, {str(who)})
        table = await echo({raw: 1})
        self.assertEqual([table[raw], table.get(raw), table[who], table[str(who)]], [1] * 4)
        self.assertEqual(table, {raw: 1})


if __name__ == "__main__":
    unittest.main(verbosity=2)
