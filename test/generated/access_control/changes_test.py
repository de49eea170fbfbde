"""An engine admits whom its rule says, whatever operators do. Each seed draws joins, adds, moves, expulsions and
restores at two hosts. After each step, every party calls every engine, and a model says which calls must succeed.
HANSE_SEEDS=100 asks for more seeds, and HANSE_SEED=17 for one.

Usage: run.sh HANSE ../../generated/access_control/changes_test.py
"""

import asyncio
import contextlib
import copy
import json
import os
import random
import sys
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster/python"))
import hanse
from kit import NodeTest

SEEDS = [int(os.environ["HANSE_SEED"])] if "HANSE_SEED" in os.environ else range(int(os.environ.get("HANSE_SEEDS", 3)))
STEPS = 25
HOSTS, PARTIES = "ab", "pq"
ENGINES = "default", "members", "single", "listing"  # each is named after its rule; the last two name the party p


class Model:
    """What the manual promises."""

    def __init__(self):
        self.members = set()
        self.added, self.forgotten, self.expelled = ({host: set() for host in HOSTS} for _ in range(3))
        self.host = dict.fromkeys(ENGINES, "a")
        self.listed = {"listing": {"p"}}

    def admits(self, engine, party):
        host = self.host[engine]
        if engine in ("members", "single"):
            return party in self.members and (engine == "members" or party == "p")
        if engine not in self.listed:
            return party in self.added[host]
        ended = self.forgotten[host] if engine == "default" else set()
        return party in self.listed[engine] - ended - self.expelled[host]

    def move(self, engine, to):
        self.listed[engine] = {party for party in PARTIES if self.admits(engine, party)}
        self.host[engine] = to

    def restore(self, host, backup):
        self.added[host] = backup.added[host] - self.forgotten[host]
        self.forgotten[host] |= backup.forgotten[host]
        self.expelled[host] |= backup.expelled[host]


class Story:
    def __init__(self, test, seed):
        self.test, self.seed, self.folder = test, seed, test.folder / str(seed)
        self.draw, self.model = random.Random(seed), Model()
        self.nodes, self.ids, self.tickets = {}, {}, {}
        self.backups = {}  # by host: the folder, and the model at that time
        self.former_members, self.diary = set(), []

    async def ask(self, at, *words):
        return json.loads(await self.test.shell("--json", *words, at=f"{self.seed}/{at}"))

    async def settles(self, read, wanted):
        deadline = time.monotonic() + 40
        while (found := await read()) != wanted and time.monotonic() < deadline:
            await asyncio.sleep(0.1)
        self.test.assertEqual(found, wanted)

    async def set_up(self, stack):
        for name in HOSTS + PARTIES:
            starting = hanse.start(name, directory=self.folder / name, listen=[f"unix://{self.folder}/{name}.sock"])
            self.nodes[name] = await stack.enter_async_context(starting)
            status = await self.nodes[name].status()
            self.ids[name], self.tickets[name] = status["identity"], status["ticket"]
        owner, file = self.folder / "lab.key", self.folder / "lab.json"
        await self.ask("a", "id", "new", "--no-passphrase", "--out", owner)
        await self.ask("a", "domain", "create", "--owner", owner, "--name", "lab", "--out", file,
                       *(word for host in HOSTS for word in ("--introducer", self.tickets[host])))
        await self.ask("a", "domain", "publish", file)
        await self.ask("b", "domain", "join", (await self.ask("a", "domain", "invite", "lab"))["invitation"])
        for party in PARTIES:
            for host in HOSTS:
                await self.nodes[party].add(self.tickets[host])
        rules = {"members": {"members_of": "lab"}, "single": {"members_of": "lab", "members": [self.ids["p"]]},
                 "listing": {"identities": [self.ids["p"]]}}
        for engine in ENGINES:
            rule = ["--callers", json.dumps(rules[engine])] if engine in rules else []
            self.ids[engine] = (await self.ask("a", "engine", "spawn", engine, "--type", "calculator", *rule))["identity"]

    # --- what operators do ---

    async def join(self, host, party):
        if party in self.former_members:
            await self.ask(host, "domain", "promote", "lab", self.ids[party], "--level", 10)
            self.model.expelled[host].discard(party)
        await self.ask(party, "domain", "join", (await self.ask(host, "domain", "invite", "lab"))["invitation"])
        self.model.members.add(party)

    async def expel(self, host, party):
        await self.ask(host, "domain", "expel", "lab", self.ids[party])
        self.former_members.add(party)
        self.model.members.remove(party)
        self.model.added[host].discard(party)
        self.model.forgotten[host].add(party)
        self.model.expelled[host].add(party)

    async def add(self, host, party):
        await self.nodes[host].add(self.tickets[party])
        self.model.added[host].add(party)
        self.model.forgotten[host].discard(party)
        self.model.expelled[host].discard(party)

    async def forget(self, host, party):
        await self.ask(host, "forget", self.ids[party])
        self.model.added[host].discard(party)
        self.model.forgotten[host].add(party)

    async def move(self, engine, to):
        await self.ask(self.model.host[engine], "engine", "move", engine, "--to", self.folder / to / "data/control.sock")
        self.model.move(engine, to)
        self.backups.clear()  # they would have a stale copy of the engine, or none

    async def back_up(self, host):
        self.backups[host] = self.folder / f"backup{len(self.diary)}", copy.deepcopy(self.model)
        await self.ask(host, "node", "backup", self.backups[host][0])

    async def restore(self, host):
        backup, model = self.backups.pop(host)
        await self.nodes[host].stop()
        lost = (self.folder / host).rename(self.folder / f"lost{len(self.diary)}")
        await self.ask(host, "node", "restore", backup, self.folder / host, "--bans-from", lost)
        await self.nodes[host]
        self.model.restore(host, model)

    # --- the course of a story ---

    def draw_step(self):
        host, party, engine = self.draw.choice(HOSTS), self.draw.choice(PARTIES), self.draw.choice(ENGINES)
        return self.draw.choice([
            *2 * [(self.expel if party in self.model.members else self.join, host, party)],
            (self.forget if party in self.model.added[host] else self.add, host, party),
            (self.move, engine, "b" if self.model.host[engine] == "a" else "a"),
            *2 * [(self.restore if host in self.backups else self.back_up, host)]])

    async def is_admitted(self, engine, party):
        try:
            return await self.nodes[party].remote(self.ids[engine], "calculator/1.0", timeout=2).add(3, 4) == 7
        except hanse.Error as why:
            return False if why.code == "permission_denied" else str(why)

    async def decisions(self):
        pairs = [(engine, party) for engine in ENGINES for party in PARTIES]
        return dict(zip(pairs, await asyncio.gather(*(self.is_admitted(*pair) for pair in pairs))))

    async def views_of_hosts(self):
        domains = [(await self.ask(host, "domain", "status", "lab"))["domains"][0] for host in HOSTS]
        return [domain["members"] - len(HOSTS) for domain in domains], domains[0]["state"] == domains[1]["state"]

    async def run(self, stack):
        await self.set_up(stack)
        for _ in range(STEPS):
            action, *arguments = self.draw_step()
            self.diary.append(" ".join([action.__name__, *arguments]))
            await action(*arguments)
            await self.settles(self.views_of_hosts, ([len(self.model.members)] * len(HOSTS), True))
            await self.settles(self.decisions, {(e, p): self.model.admits(e, p) for e in ENGINES for p in PARTIES})


class ChangesTest(NodeTest):
    maxDiff = None

    async def test_each_decision_is_that_of_the_model(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                story = Story(self, seed)
                try:
                    async with contextlib.AsyncExitStack() as stack:
                        await story.run(stack)
                except Exception as why:
                    why.add_note(f"seed {seed}: " + "; ".join(story.diary))
                    raise


if __name__ == "__main__":
    unittest.main()
