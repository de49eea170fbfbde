"""Durable engines in Python. Usage: run.sh HANSE durable_test.py"""

import asyncio
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import unittest
import urllib.request

import hanse
from kit import NodeTest


# [shop]
class Shop:
    def __init__(self, context: hanse.Context):
        self.context, self.store = context, context.store

    def reserve(self, caller: str, seat: str, seconds: float) -> None:
        if f"seat/{seat}" in self.store:
            raise hanse.Error("already_exists", "this seat is taken")
        self.store[f"seat/{seat}"] = {"for": caller}
        self.context.set_timer(seat, seconds, "expire", seat)

    def expire(self, caller: str, seat: str) -> None:
        if caller == self.context.identity:  # the timer
            del self.store[f"seat/{seat}"]
            self.context.event("expired", seat=seat)

    def seats(self, caller: str) -> list[str]:
        return [key for key, _ in self.store.scan("seat/")]


async def open_shop(node: hanse.Node) -> hanse.Engine:
    return await node.durable_engine("shop/1.0", name="shop")(Shop)
# [shop]


class Counter:
    def __init__(self, context):
        self.context, self.store = context, context.store
        self.cached = self.store.get("count", 0)

    def add(self, caller, more):
        self.cached += more
        self.store["count"] = self.cached
        return self.cached

    def pass_on(self, caller, to, failure=""):
        self.context.send(to, "counter/1.0", "add", 1)
        self.context.set_timer("later", 0 if failure else 3600, "add", 100)
        self.context.cancel_timer("none")
        self.add(caller, 1)
        if failure == "key":
            self.store["k" * 2000] = 1
        elif failure:
            raise RuntimeError(failure)

    def keep(self, caller, values):
        for key, value in values.items():
            self.store[key] = value
        return list(self.store.scan("k"))


class Tally:
    def __init__(self, context: hanse.Context):
        self.store = context.store
        context.subscribe("sales", history=100, handlers=["sold"])

    def sold(self, publisher: str, amount: int) -> None:  # the event ["sold", amount]
        self.store["total"] = self.total(publisher) + amount

    def total(self, caller: str) -> int:
        return self.store.get("total", 0)


class Reporter(Counter):
    def __init__(self, context):
        super().__init__(context)
        context.on_given_up("review")

    def report(self, caller, name):
        self.context.event(name)

    def doom(self, caller):
        self.context.set_timer("doomed", 0, "add", "no number")

    def review(self, caller):
        for message in self.context.given_up():
            self.store["lost"] = message.body
            self.context.drop_given_up(message.number)

    def lost(self, caller):
        return self.store.get("lost"), len(list(self.context.given_up()))


class Refuser:
    def __init__(self, context):
        pass

    def add(self, caller, more):
        raise hanse.Error("permission_denied", "the books are closed")


class Durable(NodeTest):
    async def counter(self, node, name):
        engine = await node.durable_engine("counter/1.0", name=name)(Counter)
        return engine.identity, node.remote(engine, reliable=True, timeout=120)

    async def until(self, ask, wanted):
        for _ in range(1200):
            if await ask() == wanted:
                return
            await asyncio.sleep(0.05)
        self.assertEqual(await ask(), wanted)

    async def test_an_operator_finds_a_refused_message_and_retries_or_drops_it(self):
        a = await self.start()
        _, ann = await self.counter(a, "ann")
        await ann.pass_on((await open_shop(a)).identity)  # the shop speaks another protocol

        async def numbers():
            rows = (await self.shell("engine", "failed", "ann")).splitlines()[1:]
            return [row.split()[2] for row in rows if "unsupported_protocol" in row]

        async def count():
            return len(await numbers())

        await self.until(count, 1)
        [first] = await numbers()
        self.assertIn("ann has dead letters", await self.shell("node", "doctor"))
        await self.shell("engine", "retry", "ann", first)
        await self.until(count, 1)
        self.assertIn("not_found", await self.shell("engine", "drop", "ann", first, fails=True))
        await self.shell("engine", "drop", "ann", *await numbers())
        self.assertEqual(await numbers(), [])

    async def test_a_timer_that_came_due_while_the_node_was_down_fires(self):
        a = await self.start()
        shop = a.remote(await open_shop(a), reliable=True)
        await shop.reserve("1", 3600)
        self.assertEqual((await self.error_of(shop.reserve("1", 0))).code, "already_exists")
        await shop.reserve("2", 0.3)
        await a.stop()
        a = await self.start()
        self.assertIn("seat/1", await self.shell("engine", "keys", "shop"))
        shop = a.remote(await open_shop(a))
        await self.until(shop.seats, ["seat/1"])
        await a.stop()
        self.assertEqual(sum("expired" in line and "seat=2" in line for line in (self.folder / "a/log").read_text().splitlines()), 1)

    async def test_a_turn_that_fails_leaves_no_trace(self):
        a = await self.start()
        (_, first), (second_id, second) = await self.counter(a, "first"), await self.counter(a, "second")
        self.assertIn("RuntimeError: broken", (await self.error_of(first.pass_on(second_id, "broken"))).detail)
        self.assertEqual((await self.error_of(first.pass_on(second_id, "key"))).code, "too_long")
        await first.pass_on(second_id)
        await self.until(lambda: second.add(0), 1)
        self.assertEqual(await first.add(0), 1)
        self.assertIn('"broken"]', await self.shell("engine", "failed", "first"))

    async def test_values_come_back_equal_and_move_through_many_pages(self):
        _, counter = await self.counter(await self.start(), "counter")
        values = {f"k{i:03}": [i, None, -1.5, "é", b"\0", {1: True}] for i in range(300)} | {"kb": bytes(800_000)}
        self.assertTrue(await counter.keep(values) == [[*item] for item in values.items()])  # a diff would take minutes
        self.assertEqual(len((await self.shell("engine", "keys", "counter")).splitlines()), 1 + len(values))

        # With its key, an engine of the node has this data, and can move.
        await self.shell("engine", "stop", "counter")
        keys = self.folder / "a/data/engines"
        shutil.copy(keys / "clients/counter.key", keys / "large.key")
        await self.shell("engine", "spawn", "large", "--type", "echo")
        await self.start("b")
        await self.shell("engine", "move", "large", "--to", self.folder / "b/data/control.sock")
        await self.shell("engine", "export", "large", "--out", self.folder / "large", at="b")
        await self.shell("engine", "import", self.folder / "large")
        self.assertEqual(len((await self.shell("engine", "keys", "large")).splitlines()), 1 + len(values))
        self.assertEqual((await self.shell("engine", "get", "large", "kb")).count("00"), 800_000)

    async def test_an_engine_that_the_other_node_refuses_runs_on(self):
        a, b = await self.start(), await self.start("b")
        engine, _ = [await node.durable_engine("counter/1.0", name="counter")(Counter) for node in (a, b)]
        counter = a.remote(engine, reliable=True, timeout=60)
        await counter.add(1)
        self.assertIn("already_exists", await self.shell("engine", "move", "counter", "--to", self.folder / "b/data/control.sock", fails=True))
        self.assertEqual(await counter.add(1), 2)

    async def test_a_node_that_is_drained_hands_over_the_engines_of_its_programs(self):
        a, b = await self.start(), await self.start("b")
        engine = await a.durable_engine("counter/1.0", name="counter")(Counter)
        await a.remote(engine).add(1)
        await engine.stop()
        await self.shell("node", "drain", "--to", self.folder / "b/data/control.sock")
        moved = await b.durable_engine("counter/1.0", name="counter")(Counter)
        self.assertEqual((moved.identity, await b.remote(moved).add(1)), (engine.identity, 2))

    async def test_what_cannot_be_part_of_a_turn_is_refused(self):
        class Awaits(Counter):
            async def later(self, caller):
                pass

        a, contexts = await self.start(), []
        self.assertIn("a turn cannot await", (await self.error_of(a.durable_engine("x/1.0", name="x")(Awaits))).detail)
        await a.durable_engine("x/1.0", name="x")(contexts.append)
        with self.assertRaisesRegex(hanse.Error, "constructor and handlers only"):
            contexts[0].store["a"] = 1

    async def test_each_call_counts_once_although_the_node_is_killed(self):
        a, b = await self.start(), await self.start("b")
        await self.meet(a, b)
        program = await self.connect()
        identity, _ = await self.counter(program, "counter")
        counter = b.remote(identity, "counter/1.0", reliable=True, timeout=120)
        calls = [asyncio.create_task(counter.add(1)) for _ in range(200)]
        await calls[10]
        os.kill((await a.status())["pid"], signal.SIGKILL)
        await a.stop()
        await self.start()
        self.assertEqual(await asyncio.gather(*calls), list(range(1, 201)))

    async def test_a_subscriber_counts_each_event_once_across_stops_and_a_move(self):
        a, b = await self.start(), await self.start("b")
        lab = await a.create_domain("lab")
        sales = await lab.topic("sales")
        await (await b.join(lab.ticket)).topic("sales")
        await self.shell("topic", "keep", "sales")
        await sales.publish("sold", 1)
        engine = await a.durable_engine("tally/1.0", name="tally", callers={"members_of": "lab"})(Tally)
        tally = b.remote(engine.identity, "tally/1.0", reliable=True, timeout=120)
        await sales.publish("sold", 2)
        await self.until(tally.total, 3)
        await engine.stop()
        await sales.publish("sold", 4)
        engine = await a.durable_engine("tally/1.0", name="tally")(Tally)
        await self.until(tally.total, 7)

        serving = asyncio.create_task(self.error_of(engine.serve()))
        await self.shell("engine", "move", "tally", "--to", self.folder / "b/data/control.sock")
        await serving
        self.assertIn("another node", (await self.error_of(a.durable_engine("tally/1.0", name="tally")(Tally))).detail)
        await sales.publish("sold", 8)
        self.assertEqual((await b.durable_engine("tally/1.0", name="tally")(Tally)).identity, engine.identity)
        await self.until(tally.total, 15)
        await sales.publish("sold", 16)
        await self.until(a.remote(engine.identity, "tally/1.0", reliable=True, timeout=120).total, 31)

    async def test_an_operator_cannot_end_the_log_that_a_durable_subscriber_needs(self):
        a = await self.start()
        sales = await (await a.create_domain("lab")).topic("sales")
        engine = await a.durable_engine("tally/1.0", name="tally")(Tally)
        await sales.publish("sold", 1)
        await self.until(a.remote(engine.identity, "tally/1.0", reliable=True).total, 1)
        self.assertIn("the log stays", await self.shell("topic", "keep", "sales", "--end", fails=True))

    async def test_an_engine_that_unsubscribes_gets_no_more_events(self):
        class Leaves(Tally):
            def __init__(self, context):
                super().__init__(context)
                context.subscribe("other", handlers=["__call__"])
                self.context = context

            def __call__(self, publisher):
                self.context.unsubscribe(self.context.destination)
                self.sold(publisher, 1)

        a = await self.start()
        self.assertEqual((await self.error_of(a.durable_engine("tally/1.0", name="tally")(Leaves))).code, "not_found")
        lab = await a.create_domain("lab")
        sales, other = await lab.topic("sales"), await lab.topic("other")
        tally = a.remote(await a.durable_engine("tally/1.0", name="tally")(Leaves))
        await other.publish()
        await self.until(tally.total, 1)
        await other.publish("sold", 100)
        await sales.publish("sold", 2)
        await self.until(tally.total, 3)

    async def test_an_engine_hears_of_a_message_that_it_has_given_up(self):
        a = await self.start()
        reporter = a.remote(await a.durable_engine("counter/1.0", name="reporter")(Reporter))
        await reporter.doom()
        await self.until(reporter.lost, (["add", "no number"], 0))

    async def test_an_engine_is_deleted_only_when_its_messages_that_were_refused_are_settled(self):
        a = await self.start()
        refuser = await a.durable_engine("counter/1.0", name="refuser")(Refuser)
        _, counter = await self.counter(a, "sender")
        await counter.pass_on(refuser.identity)

        async def dead_letters():
            return [m["number"] for m in json.loads(await self.shell("--json", "engine", "failed", "sender"))["messages"]]

        while not (numbers := await dead_letters()):
            await asyncio.sleep(0.05)
        self.assertIn("hanse engine failed sender", await self.shell("engine", "delete", "sender", fails=True))
        await self.shell("engine", "drop", "sender", str(numbers[0]))
        await self.shell("engine", "delete", "sender")

    async def test_no_name_of_an_event_breaks_the_metrics(self):
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        a = await self.start(metrics={"port": port})
        reporter = a.remote(await a.durable_engine("counter/1.0", name="reporter")(Reporter))
        await reporter.report('"größe"\\\n\0')

        async def labels():
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics") as page:
                return re.findall(r'^hanse_engine_events_total.*name="((?:[^"\\]|\\.)*)"', page.read().decode(), re.MULTILINE)

        await self.until(labels, [r'\"größe\"\\\n?'])

    async def test_a_new_project_passes_its_test_which_kills_its_program(self):
        await self.start()
        await self.shell("new", "engine", "--python", "--durable", "novice", "--out", self.folder / "novice")
        await asyncio.to_thread(subprocess.run, [sys.executable, "test_novice.py"], cwd=self.folder / "novice", check=True,
                                env={**os.environ, "HANSE_CLIENT_SOCKET": str(self.folder / "a/data/client.sock")})


if __name__ == "__main__":
    unittest.main()
