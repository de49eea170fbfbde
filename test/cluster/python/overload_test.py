"""Deadlines, engines that fall behind, and the outcomes of reliable calls. Usage: run.sh HANSE overload_test.py"""

import asyncio
import itertools
import json
import math
import os
import signal
import socket
import subprocess
import threading
import time
import unittest
import unittest.mock

import hanse
from kit import NodeTest, wait_for


# [relay]
class Relay:
    refuses_late_requests = True

    def __init__(self, node: hanse.Node):
        self.node = node

    async def left(self, caller: str) -> float:
        return float(await self.node.remote("clock", timeout=hanse.time_left()).left())
# [relay]


class Clock:
    def left(self, caller):
        return hanse.time_left()


class Slow:
    """Its first call takes until the test lets it go on."""

    refuses_late_requests = True

    def __init__(self):
        self.handled, self.go_on = [], threading.Event()

    def work(self, caller, number):
        self.handled.append(number)
        self.go_on.wait()


class Held:
    def __init__(self):
        self.handled, self.go_on = 0, asyncio.Event()

    async def work(self, caller, text=""):
        self.handled += 1
        await self.go_on.wait()


class Overload(NodeTest):
    async def test_a_handler_reads_its_deadline_and_passes_it_on(self):
        node = await self.start()
        await node.engine("clock/1.0", name="clock")(Clock)
        relay = await node.engine("relay/1.0")(Relay(node))
        self.assertTrue(20 < await node.remote(relay, timeout=50).left() < 50.1)
        self.assertEqual(hanse.time_left(), math.inf)

    async def test_a_request_that_has_become_late_is_not_handled(self):
        node, slow = await self.start(), Slow()
        self.addCleanup(slow.go_on.set)
        engine = await node.durable_engine("slow/1.0", name="slow")(lambda _: slow)
        first = asyncio.create_task(node.remote(engine, timeout=60).work(1))
        await wait_for(lambda: slow.handled)
        self.assertEqual((await self.error_of(node.remote(engine, timeout=0.05).work(2))).code, "timed_out")
        late = time.time() + 0.1
        await wait_for(lambda: time.time() > late)
        slow.go_on.set()
        await first
        await node.remote(engine, timeout=60).work(3)
        self.assertEqual(slow.handled, [1, 3])

    def send_together(self, receiver, calls):
        """Sends calls in one line, so that they reach their engine together. Returns the connection."""
        connected = self.enterContext(socket.socket(socket.AF_UNIX))
        connected.settimeout(60)
        connected.connect(str(self.folder / "a/data/client.sock"))
        lines = self.enterContext(connected.makefile("rwb"))
        for line in {"command": "host_engine"}, {"calls": [{"to": receiver.identity, "protocol": receiver.protocols[0], **c} for c in calls]}:
            lines.write(json.dumps(line).encode() + b"\n")
            lines.flush()
            if "command" in line:
                lines.readline()
        return lines

    async def test_calls_wait_at_the_node_while_a_handler_blocks_the_program(self):
        node, kept = await self.start(), []

        class Mill:
            def grind(self, caller):
                time.sleep(11)  # a node waits for 10 s for a program that has no engine

            def note(self, caller, number, text):
                kept.append(number)

        self.send_together(await node.engine("mill/1.0")(Mill),
                            [{"id": 1, "body": ["grind"]}, *({"id": 2 + n, "body": ["note", n, "x" * 30_000]} for n in range(30))])
        await wait_for(lambda: len(kept) == 30)
        self.assertEqual(kept, list(range(30)))

    async def test_the_answer_of_a_slow_handler_leaves_before_the_next_handler_runs(self):
        answers = []

        class Worker:
            def work(self, caller):
                time.sleep(0.01)

            def look(self, caller):
                answers.extend(json.loads(lines.readline())["answers"])

        engine = await (await self.start()).engine("worker/1.0")(Worker)
        lines = self.send_together(engine, [{"id": 1, "body": ["work"]}, {"id": 2, "body": ["look"]}])
        await wait_for(lambda: answers)
        self.assertEqual(answers, [{"id": 1, "body": []}])

    async def test_one_way_messages_wait_for_a_task(self):
        self.enterContext(unittest.mock.patch.object(hanse.tasks, "ONE_WAY_TASKS_MAX", 3))
        held = Held()
        engine = await (await self.start()).engine("held/1.0")(held)
        self.send_together(engine, [{"body": ["work"]}] * 10 + [{"id": 1, "body": ["work"]}])
        await wait_for(lambda: held.handled >= 4)
        self.assertEqual(held.handled, 3 + 1)
        held.go_on.set()
        await wait_for(lambda: held.handled == 11)

    async def test_the_doctor_names_an_engine_that_is_behind(self):
        node, held = await self.start(), Held()
        engine = await node.engine("held/1.0", name="held")(held)
        calls = asyncio.gather(*(node.remote(engine, timeout=60).work("x" * 900_000) for _ in range(5)))
        await wait_for(lambda: held.handled == 5)
        done = await asyncio.to_thread(subprocess.run, self.command("node", "doctor"), capture_output=True, text=True)
        self.assertIn("held is behind: 5 messages", done.stdout)
        held.go_on.set()
        await calls

    async def test_one_node_cannot_take_all_open_calls_of_an_engine(self):
        a, b, held = await self.start(), await self.start("b"), Held()
        await b.join((await a.create_domain("lab")).ticket)
        engine = await a.engine("held/1.0", callers={"members_of": "lab"})(held)
        remotes = [(await self.connect()).remote(engine.identity, "held/1.0", timeout=100) for _ in range(2)]
        calls = [asyncio.create_task(remote.work()) for remote in remotes for _ in range(2049)]
        await wait_for(lambda: sum(call.done() for call in calls) == 2)
        self.assertEqual({call.exception().code for call in calls if call.done()}, {"queue_full"})
        other = asyncio.create_task(b.remote(engine.identity, "held/1.0", timeout=100).work())
        await wait_for(lambda: held.handled == 4097)
        held.go_on.set()
        await asyncio.gather(other, *(call for call in calls if not call.done()))

    async def test_the_calls_that_wait_for_one_engine_leave_room_for_a_call_to_another(self):
        node, held = await self.start(), Held()
        busy, idle = await node.engine("held/1.0")(held), await node.engine("clock/1.0")(Clock)
        calls = asyncio.gather(*(node.remote(busy, timeout=100).work() for _ in range(4100)))
        await wait_for(lambda: held.handled == 4096)
        await node.remote(idle, timeout=30).left()
        held.go_on.set()
        await calls

    async def test_the_error_of_a_handler_is_the_answer_of_its_domain(self):
        runs = []

        class Payer:
            def pay(self, caller):
                runs.append(caller)
                raise hanse.Error("bad_value", "declined")
        a = await self.start()
        lab = await a.create_domain("lab")
        await a.engine("pay/1.0", serves=[lab])(Payer)
        b = await self.start("b")
        await b.engine("pay/1.0", serves=[await b.join(lab.ticket)])(Payer)
        for reliable in False, True:
            why = await self.error_of(b.remote(lab.identity, "pay/1.0", reliable=reliable).pay())
            self.assertEqual((why.code, why.detail), ("bad_value", "declined"))
        self.assertEqual(len(runs), 2)

    async def test_only_a_hedged_call_goes_to_a_second_member_when_the_first_is_late(self):
        runs = []

        class Store:
            async def ship(self, caller, order, seconds):
                runs.append(order)
                await asyncio.sleep(seconds)
                return order
        shop = await self.start()
        lab = await shop.create_domain("lab")
        for name in "east", "west":
            node = await self.start(name)
            await node.engine("store/1.0", serves=[await node.join(lab.ticket)])(Store)
        async with asyncio.timeout(30):
            while sum("store/1.0" in engine["protocols"] for engine in await shop.engines()) < 2:
                await asyncio.sleep(0.1)
        await asyncio.gather(shop.remote(lab, "store/1.0", timeout=8).ship("once", 5),
                             shop.remote(lab, "store/1.0", timeout=8, hedged=True).ship("twice", 5))
        self.assertEqual(sorted(runs), ["once", "twice", "twice"])

    async def test_a_call_that_has_reached_no_member_is_unhandled_when_it_times_out(self):
        a, b = await self.start(), await self.start("b")
        lab = await a.create_domain("lab")
        await b.engine("clock/1.0", serves=[await b.join(lab.ticket)])(Clock)
        async with asyncio.timeout(30):
            while not any("clock/1.0" in engine["protocols"] for engine in await a.engines()):
                await asyncio.sleep(0.1)
            os.kill((await b.status())["pid"], signal.SIGKILL)
            while any("clock/1.0" in engine["protocols"] and engine["present"] for engine in await a.engines()):
                await asyncio.sleep(0.1)
        calls = [a.remote(lab, "clock/1.0", timeout=3, reliable=reliable).left() for reliable in (False, True)]
        for why in await asyncio.gather(*map(self.error_of, calls)):
            self.assertEqual(hanse.outcome_of(why), hanse.Outcome.UNHANDLED)

    async def test_a_reliable_call_whose_answer_is_too_large_is_in_doubt(self):
        class Large:
            def make(self, caller):
                return bytes(64 << 20)
        node = await self.start()
        engine = await node.engine("large/1.0")(Large)
        with self.assertLogs("hanse"):
            codes = [(await self.error_of(node.remote(engine, reliable=reliable).make())).code for reliable in (True, False)]
        self.assertEqual(codes, ["in_doubt", "engine_error"])

    async def test_a_reliable_call_that_has_begun_is_answered_or_in_doubt(self):
        a = await self.start()
        for number, (destination, event) in enumerate(itertools.product(("engine", "domain"), ("end", "stop", "kill"))):
            with self.subTest(destination=destination, event=event):
                lab, b, held = await a.create_domain(f"lab{number}"), await self.start(f"b{number}"), Held()
                engine = await b.engine("held/1.0", serves=[await b.join(lab.ticket)])(held)
                remote = a.remote(lab if destination == "domain" else engine.identity, "held/1.0", reliable=True, timeout=3)
                while not held.handled:  # until the caller's node knows the member
                    call = asyncio.create_task(remote.work())
                    await wait_for(lambda call=call, held=held: held.handled or call.done() and call.exception())
                if event == "end":
                    await engine.stop()
                else:
                    os.kill((await b.status())["pid"], signal.SIGTERM if event == "stop" else signal.SIGKILL)
                if event == "stop":
                    asyncio.get_running_loop().call_later(0.3, held.go_on.set)
                    await call
                else:
                    self.assertEqual((await self.error_of(call)).code, "in_doubt")
                self.assertEqual(held.handled, 1)

    async def test_a_reliable_call_to_a_durable_engine_is_answered_only_if_its_turn_has_committed(self):
        a = await self.start()
        for number, event in enumerate(("end", "stop", "kill")):
            with self.subTest(event=event):
                b, slow = await self.start(f"b{number}"), Slow()
                self.addCleanup(slow.go_on.set)
                await b.join((await a.create_domain(f"lab{number}")).ticket)
                members = {"members_of": f"lab{number}"}
                engine = await b.durable_engine("slow/1.0", name="slow", callers=members)(lambda _, slow=slow: slow)
                call = asyncio.create_task(a.remote(engine.identity, "slow/1.0", reliable=True, timeout=3).work(1))
                await wait_for(lambda slow=slow: slow.handled)
                if event == "end":
                    ending = asyncio.create_task(engine.stop())
                else:
                    os.kill((await b.status())["pid"], signal.SIGTERM if event == "stop" else signal.SIGKILL)
                asyncio.get_running_loop().call_later(0.3, slow.go_on.set)
                [outcome] = await asyncio.gather(call, return_exceptions=True)
                self.assertIn(outcome and outcome.code, {"end": (None, "in_doubt"), "stop": (None,), "kill": ("in_doubt",)}[event])
                self.assertEqual(slow.handled, [1])
                if event == "end":
                    await ending


if __name__ == "__main__":
    unittest.main(verbosity=2)
