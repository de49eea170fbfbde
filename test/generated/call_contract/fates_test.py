"""Each input meets the fate that the manual's table names, for each result of its turn and in both languages.

Usage: test/cluster/python/run.sh HANSE ../../generated/call_contract/fates_test.py PLUGIN [TEST…]

A job is a message with a key and a plan. The plan has a letter for each try of the handler, and any further try takes effect:
p postpones, d declines, x throws, o overfills the outbox, and q overfills the quota.
"""

import asyncio
import collections
import json
import logging
import os
import pathlib
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "test/cluster/python"))

import hanse
from kit import NodeTest

PLUGIN = os.path.abspath(sys.argv.pop(1))
PROTOCOL = "fates/1.0"
LARGE = " " * 900_000
QUOTA_BYTES = 1_300_000  # an empty store takes LARGE, but none that has its ballast
STEPS = {"declined": "d", "an exception": "x", "failed": "xxxxx", "a full outbox": "o", "a full quota": "q"}
KINDS = {"an unreliable message": "unreliable", "a reliable message from a caller that is not durable": "reliable",
         "a one-way message from a durable engine": "numbered", "a durable call": "question", "a reliable event": "event",
         "a postponed request": "postponed-request", "a postponed event": "postponed-event",
         "a timer, a continuation, or a postponed one-way message": "timer",
         "a one-way message that was skipped, or is retried from the dead letters": "skipped",
         "a one-way message that resharding has forwarded from another engine": "forwarded"}


def table_of_manual():
    """Returns the fates by kind and result."""
    text = (ROOT / "docs/reference/durable.md").read_text()
    lines = text[text.index("| input |"):].partition("\n\n")[0].splitlines()
    head, _, *rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]
    table = {KINDS[row[0]]: dict(zip(head[1:], row[1:], strict=True)) for row in rows}
    assert list(table) == list(KINDS.values()) and head[1:] == list(STEPS)
    return table | {"postponed-message": table["timer"], "object-timer": table["timer"]}


class Planned:
    """fates.cpp has the same engine. Only the turns of objects fail, so the engine never loses its count of tries."""

    def __init__(self, context):
        self._context, self._tries = context, collections.Counter()
        context.store["ballast"] = LARGE

    def work(self, caller, job: hanse.Object[str], plan: str) -> None:
        step = plan[self._tries[job.key]:][:1]
        self._tries[job.key] += 1
        if step == "d":
            raise hanse.Error("constraint", "as planned")
        if step == "p":
            return job.postpone()
        job.state += "$" + LARGE * (step == "q")
        if step == "x":
            raise RuntimeError("as planned")
        for _ in range(6 * (step == "o")):
            self._context.send(self._context.peers["absent"], PROTOCOL, "work", job.key, LARGE)

    def later(self, caller, key: str, plan: str) -> None:
        self._context.set_timer(key, 0, "work", key, plan)

    def remind(self, caller, job: hanse.Object[str], plan: str) -> None:
        job.set_timer("work", 0, self._work, plan)

    def _work(self, job: hanse.Object[str], plan: str) -> None:
        return self.work(None, job, plan)

    def nudge(self, caller, job: hanse.Object[str]) -> None:
        job.state += "."

    def listen(self, caller, topic: str) -> None:
        self._context.subscribe(topic, history=100, handlers=["work"])

    def tries(self, caller, key: str) -> int:
        return self._tries[key]

    def effects(self, caller, job: hanse.Object[str]) -> int:
        return job.state.count("$")


class Sender:
    def __init__(self, context):
        self._context = context

    def tell(self, caller, to: str, key: str, plan: str, count: int) -> None:
        for _ in range(count):
            self._context.send(to, PROTOCOL, "work", key, plan)

    def ask(self, caller, job: hanse.Object[hanse.Promise], to: str, plan: str) -> None:
        job.state = job.answer_later()
        job.ask(to, PROTOCOL, "work", job.key, plan).then(self._settle)

    def _settle(self, job: hanse.Object[hanse.Promise], result) -> None:
        job.state.send() if result is None else job.state.fail(result)


class Fates(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        logging.getLogger("hanse").setLevel(logging.CRITICAL)
        self.node = await self.start(plugins=[PLUGIN], limits={"memory_bytes": 64 << 20})
        self.lab = await self.node.create_domain("lab")
        self.sender = self.remote((await self.node.durable_engine(PROTOCOL, name="sender")(Sender)).identity)
        self.peers = {"absent": (await self.node.durable_engine(PROTOCOL, name="absent")(Sender)).identity}
        await self.shell("engine", "stop", "absent")
        await self.sender.tell(self.peers["absent"], "", "", 4500)  # more than its share of this node's outboxes

    def remote(self, engine, reliable=True):
        return self.node.remote(engine, PROTOCOL, reliable=reliable, timeout=120)

    async def host(self, name):
        if self.language == "Python":
            options = {"name": name, "peers": self.peers, "store_quota_bytes": QUOTA_BYTES}
            return (await self.node.durable_engine(PROTOCOL, **options)(Planned)).identity
        return json.loads(await self.shell("--json", "engine", "spawn", name, "--type", "planned", "--peers", json.dumps(self.peers),
                                           "--store-quota", QUOTA_BYTES))["identity"]

    async def dead_letters(self, engine, key):
        listed = json.loads(await self.shell("--json", "engine", "failed", engine))["messages"]
        return [m["number"] for m in listed if "number" in m and ("events" in m or key in json.dumps(m["body"]))]

    async def until(self, ask, what):
        for _ in range(1200):
            if found := await ask():
                return found
            await asyncio.sleep(0.1)
        self.fail(what)

    async def await_tries(self, engine, key, count):
        async def has_tried():
            return await engine.tries(key) >= count
        await self.until(has_tried, f"{key} is not tried {count} times")

    async def retry(self, name, key):
        [number] = await self.until(lambda: self.dead_letters(name, key), f"{key} is no dead letter")
        await self.shell("engine", "retry", name, number)

    async def way_to(self, kind, identity):
        """Returns a function that sends a job, and raises its error if it has a caller."""
        if kind in ("unreliable", "reliable", "postponed-request"):
            return self.remote(identity, kind != "unreliable").work
        if kind == "question":
            return lambda key, plan: self.sender.ask(key, identity, plan)
        if kind == "timer":
            return self.remote(identity).later
        if kind == "object-timer":
            return self.remote(identity).remind
        if kind.endswith("event"):
            topic = await self.lab.topic(kind)
            await topic.keep()
            await self.remote(identity).listen(kind)
            return lambda key, plan: topic.publish("work", key, plan)
        if kind == "forwarded":
            identity = await self.host("first")
            await self.shell("engine", "spread", "--from", "first", "--to", kind)
        return lambda key, plan: self.sender.tell(identity, key, plan, 1)

    async def check_job(self, kind, engine, send, result, fate):
        """Returns a function that checks that the job has come to rest."""
        key = f"{kind}, {result}"
        before = "pd" if kind == "skipped" else "p" if kind.startswith("postponed") else ""
        plan = before + STEPS[result][:1 if kind == "unreliable" else None]
        sent = asyncio.ensure_future(send(key, plan))
        if before:
            await self.await_tries(engine, key, 1)
            await engine.nudge(key)
        if kind == "skipped":
            await self.retry(kind, key)
        await self.await_tries(engine, key, len(plan))
        if fate in ("rejected", "recorded", "dead letter"):
            self.assertEqual(await engine.effects(key), 0, key)
        if fate in ("recorded", "dead letter"):
            await self.retry(kind, key)
        if fate != "rejected":
            await self.until(lambda: engine.effects(key), f"{key} takes no effect")
        has_caller = kind in ("unreliable", "reliable", "question", "postponed-request")
        await (self.error_of(sent) if fate == "rejected" and has_caller else sent)
        if fate == "rejected" and kind == "numbered":
            await self.until(lambda: self.dead_letters("sender", key), f"the sender does not keep {key}")

        async def check_rest():
            effects = int(fate != "rejected")
            self.assertEqual((await engine.tries(key), await engine.effects(key), await self.dead_letters(kind, key)),
                             (len(plan) + effects, effects, []), key)
        return check_rest

    async def check_kind(self, kind, fates):
        identity = await self.host(kind)
        send = await self.way_to(kind, identity)
        return [await self.check_job(kind, self.remote(identity), send, result, fate) for result, fate in fates.items()]

    async def check_table(self, language):
        self.language = language
        for checks in await asyncio.gather(*(self.check_kind(*row) for row in table_of_manual().items())):
            for check_rest in checks:
                await check_rest()

    async def test_in_cpp(self):
        await self.check_table("C++")

    async def test_in_python(self):
        await self.check_table("Python")


if __name__ == "__main__":
    unittest.main()
