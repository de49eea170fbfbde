"""Causal order between real processes. Usage: run.sh HANSE order_test.py

Alice sends a deposit to the bank and tells Bob, who withdraws. Meanwhile Alice's way to the bank is cut."""

import asyncio
import json
import socket
import subprocess
import unittest

from kit import PUBLIC, NodeTest, wait_for


class Way:
    """Forwards connections to a port, until it is cut."""

    def __init__(self, port):
        self.port, self.is_cut, self.writers = port, False, []

    async def serve(self, reader, writer):
        async def copy(source, sink):
            while data := await source.read(65536):
                sink.write(data)
            sink.close()

        self.writers.append(writer)
        if not self.is_cut:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.port)
            self.writers.append(far_writer)
            await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer), return_exceptions=True)
        writer.close()

    def cut(self):
        self.is_cut = True
        for writer in self.writers:
            writer.close()


class OrderTest(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.way = Way(free.getsockname()[1])
        server = await self.enterAsyncContext(await asyncio.start_server(self.way.serve, "127.0.0.1", 0))
        self.addCleanup(self.way.cut)
        # Nobody can dial Alice, and she reaches the bank only by the way. The bank dials Bob.
        self.nodes = {"bank": await self.start("bank", listen=[f"tls://127.0.0.1:{self.way.port}"], **PUBLIC,
                                               advertise=[f"tls://127.0.0.1:{server.sockets[0].getsockname()[1]}"]),
                      "alice": await self.start("alice", listen=[], **PUBLIC), "bob": await self.start("bob", **PUBLIC)}
        self.ids, self.engines, self.seen, self.calls = {}, {}, [], []
        self.addCleanup(lambda: [call.cancel() for call in self.calls])
        for name, other in ("bank", "bob"), ("alice", "bob"), ("alice", "bank"):
            await self.shell("add", (await self.nodes[other].status())["ticket"], at=name)

    async def acquaint(self):
        for name, other in ("bob", "alice"), ("bob", "bank"), ("bank", "alice"):
            await self.shell("trust", (await self.nodes[other].status())["identity"], 200, at=name)

    async def open_plain(self, name, at=None, through_node=False, then="bank"):
        test, node = self, self.nodes[at or name]

        class Party:
            async def put(self, caller, step: str) -> None:
                test.seen.append(f"{name} {step}")
                for to, next_step in {"go": [("bank", "deposit"), ("bob", "news")], "news": [(then, "news")]}.get(step, []):
                    if name != "bank":
                        handle = (node if through_node else engine).remote(test.ids[to], "party/1.0", reliable=True, timeout=25)
                        test.calls.append(asyncio.ensure_future(handle.put(next_step)))
                        await asyncio.sleep(0.1)

        engine = await node.engine("party/1.0", name=name)(Party())
        self.ids[name] = engine.identity

    async def open_durable(self, name):
        test = self

        class Party:
            def __init__(self, context):
                self.context = context

            def put(self, caller, step: str) -> None:
                test.seen.append(f"{name} {step}")
                for to, next_step in {"go": [("bank", "deposit"), ("bob", "news")], "news": [("bank", "news")]}.get(step, []):
                    if name != "bank":
                        self.context.send(test.ids[to], "party/1.0", "put", next_step)

        self.engines[name] = await self.nodes[name].durable_engine("party/1.0", name=name)(Party)
        self.ids[name] = self.engines[name].identity

    async def begin(self):
        for name, node in self.nodes.items():
            await node.remote(self.ids["bank"], "party/1.0", reliable=True).put("hello")
            await node.remote(self.ids["bob"], "party/1.0", reliable=True).put(f"hello from {name}")
        self.way.cut()
        self.seen.clear()
        await self.nodes["alice"].remote(self.ids["alice"], "party/1.0", reliable=True).put("go")
        await wait_for(lambda: "bob news" in self.seen)

    async def order_after_healing(self):
        self.way.is_cut = False
        await wait_for(lambda: {"bank deposit", "bank news"} <= set(self.seen))
        return [line for line in self.seen if line.startswith("bank")]

    async def finding(self, at, words, about="order"):
        async with asyncio.timeout(60):
            while True:
                done = await asyncio.to_thread(subprocess.run, self.command("--json", "node", "doctor", at=at), capture_output=True)
                if found := [f for f in json.loads(done.stdout)["findings"] if f["about"] == about and words in f["says"]]:
                    return found[0]

    async def check_that_the_news_waits(self):
        await self.finding("bank", self.ids["alice"])
        self.assertEqual(await self.order_after_healing(), ["bank deposit", "bank news"])

    async def test_the_order_holds_through_a_handle_of_the_node(self):
        await self.acquaint()
        await self.open_plain("bank"), await self.open_plain("alice"), await self.open_plain("bob", through_node=True)
        await self.begin()
        await self.check_that_the_news_waits()

    async def test_the_order_holds_through_another_engine_of_the_node(self):
        await self.acquaint()
        await self.open_plain("bank"), await self.open_plain("alice"), await self.open_plain("clerk", at="bob")
        await self.open_plain("bob", through_node=True, then="clerk")
        await self.begin()
        await self.check_that_the_news_waits()

    async def test_a_node_says_that_it_gives_up_the_order_of_a_stranger(self):
        for name in self.nodes:
            await self.open_plain(name)
        await self.begin()
        await wait_for(lambda: "bank news" in self.seen)
        self.assertIn("hanse add", (await self.finding("bob", "is not established"))["advice"])
        await self.order_after_healing()

    async def test_a_strict_doctor_passes_where_one_side_has_added_the_other(self):
        for name in self.nodes:
            await self.open_durable(name)
        await self.begin()
        await self.order_after_healing()
        found = await self.finding("bob", "is not established")
        self.assertEqual((found["ok"], found["level"]), (True, "hint"))
        async with asyncio.timeout(60):
            while True:  # until Bob has measured the links that the others have dialled
                done = await asyncio.to_thread(subprocess.run, self.command("node", "doctor", "--strict", at="bob"), capture_output=True, text=True)
                if "peers have connected" in done.stdout:
                    break
        self.assertRegex(done.stdout, r"(?m)^-- +order")
        self.assertEqual(done.returncode, 0, done.stdout)

    async def begin_durably(self):
        await self.acquaint()
        for name in self.nodes:
            await self.open_durable(name)
        await self.begin()

    async def test_the_waiting_sender_names_the_sender_of_the_cause(self):
        await self.begin_durably()
        self.assertIn("at the receiver's node", (await self.finding("bob", self.ids["alice"]))["advice"])

    async def test_a_plain_sender_that_waits_names_the_sender_of_the_cause(self):
        await self.acquaint()
        for name in self.nodes:
            await self.open_plain(name)
        await self.begin()
        await self.finding("bob", self.ids["alice"])

    async def test_the_cause_of_a_deleted_engine_holds_up_nobody(self):
        await self.begin_durably()
        await self.engines["alice"].stop()
        self.assertFalse((await self.finding("alice", "undelivered messages", about="engine"))["ok"])
        self.assertIn("has the only copy", await self.shell("engine", "delete", "alice", at="alice", fails=True))
        await self.shell("engine", "delete", "alice", "--force", at="alice")
        await self.check_that_the_news_goes_on()

    async def test_a_node_that_was_away_learns_that_a_running_engine_was_deleted(self):
        await self.begin_durably()
        await self.nodes["bob"].stop()
        self.assertIn("has the only copy", await self.shell("engine", "delete", "alice", at="alice", fails=True))
        await self.shell("engine", "delete", "alice", "--force", at="alice")
        self.nodes["bob"] = await self.start("bob", **PUBLIC)
        for other in "alice", "bank":  # Bob may have another port now, and cannot dial either of them
            await self.shell("add", (await self.nodes["bob"].status())["ticket"], at=other)
        await self.open_durable("bob")
        await self.check_that_the_news_goes_on()

    async def check_that_the_news_goes_on(self):
        async with asyncio.timeout(25):  # less than the life of the cause in memory
            while "bank news" not in self.seen:
                await asyncio.sleep(0.1)
        self.assertNotIn("bank deposit", self.seen)
        done = await asyncio.to_thread(subprocess.run, self.command("node", "doctor", at="bank"), capture_output=True, text=True)
        self.assertNotIn("waits for its cause", done.stdout)

    async def drain_alice(self):
        done = await asyncio.to_thread(subprocess.run, self.command("node", "drain", at="alice"), capture_output=True, text=True)
        return done.returncode, done.stderr

    async def test_drain_fails_and_names_what_is_left_and_who_may_wait_for_it(self):
        await self.begin_durably()
        status, says = await self.drain_alice()
        self.assertEqual(status, 1)
        self.assertRegex(says, r"alice \S+ has not delivered 1 of its messages to bank .* if they come from bob ")
        self.assertIn("hanse engine delete --force", says)

    async def test_drain_delivers_what_it_can(self):
        await self.begin_durably()
        drained = asyncio.ensure_future(self.drain_alice())
        await asyncio.sleep(0.5)
        self.assertEqual(await self.order_after_healing(), ["bank deposit", "bank news"])
        self.assertEqual(await drained, (0, ""))

    async def test_drain_leaves_nothing_behind_of_an_engine_that_keeps_sending(self):
        await self.acquaint()
        await self.open_durable("bank")
        test, sent = self, []

        class Ticker:
            def __init__(self, context):
                self.context = context

            def put(self, caller, step: str) -> None:
                sent.append(step)
                self.context.send(test.ids["bank"], "party/1.0", "put", step)
                self.context.set_timer("next", 0.002, "put", str(int(step) + 1))

        ticker = await self.nodes["alice"].durable_engine("party/1.0", name="alice")(Ticker)
        await self.nodes["alice"].remote(ticker.identity, "party/1.0", reliable=True).put("0")
        await wait_for(lambda: "bank 50" in self.seen)
        self.assertEqual(await self.drain_alice(), (0, ""))
        self.assertEqual(self.seen, [f"bank {step}" for step in sent])

    async def begin_durably_and_restart_bob(self):
        await self.begin_durably()
        await self.finding("bank", self.ids["alice"])
        await self.nodes["bob"].stop()
        self.nodes["bob"] = await self.start("bob", **PUBLIC)
        await self.open_durable("bob")
        await asyncio.sleep(6)  # Bob has repeated his message by then

    async def test_the_order_of_durable_engines_outlasts_a_restart(self):
        await self.begin_durably_and_restart_bob()
        await self.check_that_the_news_waits()

    async def test_an_operator_ends_the_wait_of_a_durable_engine(self):
        await self.begin_durably_and_restart_bob()
        self.assertIn("--end-waiting", (await self.finding("bank", self.ids["alice"]))["advice"])
        await self.shell("engine", "resume", "bank", "--end-waiting", at="bank")
        await wait_for(lambda: "bank news" in self.seen)
        await self.finding("bank", "an operator")
        self.assertEqual(await self.order_after_healing(), ["bank news", "bank deposit"])

    async def test_an_operator_gives_up_a_cause_only_once(self):
        await self.begin_durably()
        await self.nodes["alice"].stop()
        bob = self.nodes["bob"].remote(self.ids["bob"], "party/1.0", reliable=True)
        await bob.put("news")
        await self.finding("bank", self.ids["alice"])
        await self.shell("engine", "resume", "bank", "--end-waiting", at="bank")
        async with asyncio.timeout(20):  # less than the life of the cause in memory
            for count in range(2, 6):
                await wait_for(lambda: self.seen.count("bank news") == count)
                await bob.put("news")

    async def test_an_operator_ends_the_wait_of_a_plain_engine(self):
        await self.acquaint()
        for name in self.nodes:
            await self.open_plain(name)
        await self.begin()
        await self.finding("bank", self.ids["alice"])
        await self.shell("engine", "resume", self.ids["bank"], "--end-waiting", at="bank")
        await wait_for(lambda: "bank news" in self.seen)
        self.assertEqual(await self.order_after_healing(), ["bank news", "bank deposit"])


if __name__ == "__main__":
    unittest.main()
