"""Committees and quorums in Python, and a stack in a node's configuration."""

import asyncio
import importlib.util
import json
import subprocess
import sys
import unittest

import hanse
from kit import PROGRAM, NodeTest, wait_for

POLLSTER = """
import asyncio, hanse

class Pollster:
    def price(self, caller):
        return 5

    async def poll(self, caller):
        return len(await (await self.engine.committee("poll/1.0")).ask("price"))

async def main():
    async with hanse.connect() as node:
        pollster = Pollster()
        pollster.engine = await node.engine("poll/1.0", name="poll")(pollster)
        await pollster.engine.serve()

asyncio.run(main())
"""


class Oracle:
    def __init__(self, price):
        self._price, self.questions, self.heard = price, 0, []

    def price(self, caller, product):
        self.questions += 1
        return self._price

    def hear(self, caller, news):
        self.heard.append(news)


class Committees(NodeTest):
    async def four_oracles(self):
        """The fourth one runs nowhere."""
        a, b = await self.start("a"), await self.start("b")
        await self.meet(a, b)
        self.oracles = [Oracle(price) for price in (5, 5, 6)]
        self.engines = [await node.engine("oracle/1.0")(oracle) for node, oracle in zip((a, b, b), self.oracles)]
        absent = json.loads(await self.shell("--json", "id", "new", "--no-passphrase", "--out", self.folder / "absent.key"))["identity"]
        group = hanse.Group.quorum_of([*(engine.identity for engine in self.engines), absent])
        self.node = a
        return hanse.Committee(self.engines[0], "oracle/1.0", group)

    async def test_a_quorum_takes_any_answers_or_equal_ones_or_accepted_ones(self):
        oracles = await self.four_oracles()
        self.assertEqual((oracles.quorum, oracles.faulty, len(oracles.others)), (3, 1, 3))
        self.assertEqual(oracles.members[oracles.place], self.engines[0].identity)
        self.assertEqual(sorted((await oracles.ask("price", "tea")).values()), [5, 5, 6])
        self.assertEqual(list((await oracles.ask("price", "tea", count=2, equal=True)).values()), [5, 5])
        dearest = await oracles.ask("price", "tea", count=1, accept=lambda member, price: price > 5)
        self.assertEqual(dearest, {self.engines[2].identity: 6})

    async def test_a_quorum_fails_when_it_is_impossible_or_late_or_its_predicate_raises(self):
        oracles = await self.four_oracles()
        with self.assertRaisesRegex(hanse.Error, "too few members can still agree"):
            await oracles.ask("price", "tea", accept=lambda member, price: price > 5)
        with self.assertRaisesRegex(hanse.Error, "no quorum has answered in time"):
            await oracles.ask("price", "tea", equal=True, timeout=2)
        refused = await self.error_of(oracles.ask("price", "tea", accept=lambda member, price: 1 / 0))
        self.assertIsInstance(refused.__cause__, ZeroDivisionError)
        self.assertEqual([*(await oracles.ask("price", "tea", count=1, accept=lambda member, price: 1 / (price - 5))).values()], [6])
        await wait_for(lambda: all(oracle.questions == 4 for oracle in self.oracles))

    @unittest.skipUnless(importlib.util.find_spec("nacl"), "PyNaCl is not installed")
    async def test_a_certificate_has_the_answer_on_which_enough_members_agree(self):
        oracles = await self.four_oracles()
        agreed = await oracles.certify("price", "tea", count=2)
        self.assertTrue(agreed.is_by(hanse.Group(2, oracles.members), type="hanse.answer", context="oracle/1.0"))
        self.assertEqual(agreed.value[1:], [5])

    async def test_broadcasts_reach_the_other_members_from_plain_and_from_durable_engines(self):
        oracles = await self.four_oracles()
        await oracles.broadcast("hear", "plain")
        await wait_for(lambda: [oracle.heard for oracle in self.oracles] == [[], ["plain"], ["plain"]])

        class Herald:
            def __init__(self, context):
                context.broadcast(oracles.others, "oracle/1.0", "hear", "durable")

        await self.node.durable_engine("herald/1.0", name="herald")(Herald)
        await wait_for(lambda: self.oracles[2].heard == ["plain", "durable"])

    async def test_the_story_of_a_failure_leads_through_a_quorum(self):
        call = {"do": "call", "from": "n1", "to": "n1/poll", "protocol": "poll/1.0", "body": ["poll"], "expect": [4]}
        files = {"stack.json": {"engines": [{"name": "poll", "command": [sys.executable, "poll.py"], "protocol": "poll/1.0"}]},
                 "poll.json": {"nodes": [{"name": "n", "count": 4, "stack": {"file": "stack.json"}}], "steps": [{"do": "add"}, call]}}
        (self.folder / "poll.py").write_text(POLLSTER)
        for name, content in files.items():
            (self.folder / name).write_text(json.dumps(content))
        told = await asyncio.to_thread(subprocess.run, [PROGRAM, "sim", "run", "poll.json", "--trace", "poll.html"], cwd=self.folder,
                                       text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertRegex(told.stdout, r"(?s)sends price.*gets price\(\) from n1.*n1 gets reply to price: 5 from n")

    async def test_a_program_finds_the_engines_of_the_stack_in_its_nodes_configuration(self):
        (self.folder / "stack.json").write_text(json.dumps({"engines": [
            {"name": "first", "type": "echo"}, {"name": "till", "command": ["till"], "protocol": "till/1.0"}]}))
        identities, tills = {}, {}
        for name in "ab":
            (keys := self.folder / name / "data/engines").mkdir(parents=True, mode=0o700)
            for parent in keys.parents[:2]:
                parent.chmod(0o700)
            made = await self.shell("--json", "id", "new", "--no-passphrase", "--out", keys / "first.key")
            identities[name] = json.loads(made)["identity"]
            tills[name] = json.loads(await self.shell("--json", "id", "new", "--no-passphrase", "--out", keys.parent / "till.key"))["identity"]
        stack = {"file": str(self.folder / "stack.json"), "members": {name: {"first": engine, "till": tills[name]} for name, engine in identities.items()}}
        a, b = await asyncio.gather(*(self.start(name, engines=[], stack=stack) for name in "ab"))
        await self.meet(a, b)
        engine = await a.engine("asker/1.0", name="asker")(object())
        self.assertEqual(await (await engine.sibling("echo/1.0"))("hi"), "hi")
        self.assertEqual(await (await engine.committee("echo/1.0")).ask("hi"), dict.fromkeys(identities.values(), "hi"))
        with self.assertRaisesRegex(hanse.Error, '"asker" needs one engine with the protocol bank/1.0.*"first" speaks echo/1.0'):
            await engine.sibling("bank/1.0")
        self.assertIn("engines/clients/till.key", (await self.error_of(a.engine("till/1.0", name="till")(object()))).detail)
        (self.folder / "a/data/till.key").rename(self.folder / "a/data/engines/clients/till.key")
        self.assertEqual((await a.engine("till/1.0", name="till")(object())).identity, tills["a"])


if __name__ == "__main__":
    unittest.main()
