"""Durable objects in Python. Usage: run.sh HANSE objects_test.py"""

import asyncio
import contextlib
import dataclasses
import hashlib
import json
import signal
import subprocess
import sys
import time
import unittest
import unittest.mock

import hanse
from kit import NodeTest, wait_for


# [orders]
@dataclasses.dataclass
class Order:
    caller: hanse.Promise | None = None


class Orders:
    def __init__(self, context: hanse.Context):
        self.peers = context.peers

    def place(self, caller: str, order: hanse.Object[Order], amount: int) -> None:
        if order.state.caller is not None:
            return order.postpone()
        order.state.caller = order.answer_later()
        order.ask_each(self.peers, "supply/1.0", "take", order.key, amount).then(self._settle)

    def _settle(self, order: hanse.Object[Order], *taken: bool | hanse.Failure) -> None:
        if order.state.caller:
            order.state.caller.send(all(taken))
        order.done()
# [orders]


class Supply:
    starts = 0

    def __init__(self, context):
        self.context = context
        Supply.starts += 1

    def take(self, caller, taken: hanse.Object[int], amount):
        if taken.state + amount > 100:
            return False
        taken.state += amount
        return True

    def fail(self, caller, taken: hanse.Object[int]):
        taken.state += 1
        raise RuntimeError("as asked")

    def refill_soon(self, caller, taken: hanse.Object[int]):
        taken.set_timer("refill", 0.01, self._refill, 0)

    def _refill(self, taken: hanse.Object[int], level):
        taken.state = level
        self.context.publish("refills", "refilled", taken.key)

    def look(self, caller):
        return self.context.now(), self.context.random.getrandbits(64), self.context.random.getrandbits(64)


class Door:
    knocks = 0

    def __init__(self, context):
        pass

    def enter(self, caller, door: hanse.Object[int]):
        Door.knocks += 1
        return "entered" if door.state == 2 else door.postpone()

    def set_open(self, caller, door: hanse.Object[int], is_open):
        door.state = 2 if is_open else 1


class Tanks:
    is_broken = False

    def __init__(self, context):
        context.hold_failed_objects()
        self.context = context

    def listen(self, caller, topic: str):
        self.context.subscribe(topic, handlers=["pour", "drain"])

    def pour(self, caller, tank: hanse.Object[list[int]], amount: int):
        if Tanks.is_broken and amount == 1:
            raise OSError("the valve is stuck")
        if amount < 0:
            raise hanse.Error("bad_value", "it only pours in")
        tank.state.append(amount)
        return tank.state

    def drain(self, caller, tank: hanse.Object[list[int]]):
        return tank.state.pop() if tank.state else tank.wait_in_line()


class Shelf:
    def __init__(self, context):
        self.context, self.store = context, context.store

    def fill(self, caller, count: int):
        for i in range(count):
            self.store[f"k{i:03}"] = [i]

    def fetch(self, caller, keys: list[str]):
        self.store.get_many(keys)["k001"].append("to a copy")
        self.store["new"] = 1
        del self.store["k000"]
        return self.store.get_many([*keys, "new"]), self.store["k001"], "absent" in self.store

    def total(self, caller):
        return sum(self.store[key][0] for key in self.store)

    def grow(self, caller):
        keys = []
        for key in self.store:
            keys.append(key)
            self.store["last"] = [0]
        return keys

    def misread(self, caller):
        try:
            self.store.get_many(["k000", "\ud800"])
        except hanse.Error:
            return self.store["k001"]

    def clock(self, caller):
        return self.context.now()

    def promise(self, caller, item: hanse.Object[int], has_postponed: bool):
        if has_postponed:
            item.postpone()
        item.answer_later().send("kept")


class Liar:
    def take(self, caller, key, amount):
        return "no"


CRASHING_TANKS = """
import asyncio, os, sys, hanse

class Tanks:
    def __init__(self, context):
        context.hold_failed_objects()

    def pour(self, caller, tank: hanse.Object[list[int]], amount: int):
        os._exit(3)

    def ready(self, caller):
        pass

async def main():
    async with hanse.connect(sys.argv[1]) as node:
        engine = await node.durable_engine("tanks/1.0", name="tanks")(Tanks)
        print(engine.identity, flush=True)
        await engine.serve()

asyncio.run(main())
"""


class ObjectsTest(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()

    async def open_supply(self, name):
        return await self.node.durable_engine("supply/1.0", name=name)(Supply)

    async def open_orders(self, *supplies):
        peers = {str(i): engine for i, engine in enumerate(supplies)}
        engine = await self.node.durable_engine("order/1.0", name="orders", peers=peers)(Orders)
        return self.node.remote(engine.identity, "order/1.0", reliable=True, timeout=60)

    async def test_orders_of_one_key_wait_for_each_other_and_each_gets_its_result(self):
        orders = await self.open_orders(await self.open_supply("stock"), await self.open_supply("bank"))
        self.assertEqual(await asyncio.gather(*(orders.place("ann", 30) for _ in range(4))), [True, True, True, False])
        self.assertTrue(await orders.place("bob", 30))
        for body in (["_settle", "ann"], ["place", 7, 1], ["place"]):
            self.assertEqual((await self.error_of(orders(*body))).code, "schema_mismatch")

    def watch_steps(self):
        """Returns a list that gets the kinds of the steps in each line to the node. Each such line is a round trip."""
        lines, write = [], hanse.connection.Connection.write

        def watch(connection, line, file=None):
            if steps := hanse.values.msgpack.unpackb(line).get("steps"):
                lines.append([step["do"] for step in steps])
            write(connection, line, file)

        self.enterContext(unittest.mock.patch.object(hanse.connection.Connection, "write", watch))
        return lines

    async def test_each_call_to_an_object_takes_one_round_trip_between_program_and_node(self):
        supply = self.node.remote(await self.open_supply("stock"))
        await supply.take("tea", 1)
        lines = self.watch_steps()
        taken = await asyncio.gather(*(supply.take(f"key {i % 8}", 20) for i in range(64)))
        self.assertEqual(taken, [True] * 40 + [False] * 24)
        self.assertEqual(lines, [["take_object", "close_object", "commit"]] * 64)

    async def test_the_timer_of_an_object_takes_one_round_trip(self):
        await (await self.node.create_domain("shop")).topic("refills")
        supply = self.node.remote(await self.open_supply("stock"))
        await supply.take("tea", 1)
        lines = self.watch_steps()
        await supply.refill_soon("tea")
        await wait_for(lambda: len(lines) >= 2)
        self.assertEqual(lines[1], ["take_object", "publish", "close_object", "commit"])

    async def open_shelf(self, values):
        shelf = self.node.remote(await self.node.durable_engine("shelf/1.0", name="shelf")(Shelf))
        await shelf.fill(values)
        return shelf

    async def test_several_keys_take_one_round_trip_and_a_turn_reads_none_twice(self):
        shelf = await self.open_shelf(3)
        lines = self.watch_steps()
        self.assertEqual(await shelf.fetch(["k000", "k001", "absent", "k001"]), ({"k001": [1], "new": 1}, [1], False))
        self.assertEqual(lines, [["get"] * 3, ["put", "erase", "commit"]])

    async def test_a_key_that_cannot_be_sent_does_not_confuse_the_next_read(self):
        self.assertEqual(await (await self.open_shelf(2)).misread(), [1])

    async def test_a_scan_takes_one_round_trip_for_each_page(self):
        shelf = await self.open_shelf(100)
        lines = self.watch_steps()
        self.assertEqual(await shelf.total(), sum(range(100)))
        self.assertEqual(lines, [["scan"], ["scan"], ["commit"]])

    async def test_a_scan_finds_a_later_key_that_its_turn_adds(self):
        self.assertEqual(await (await self.open_shelf(2)).grow(), ["k000", "k001", "last"])

    async def test_the_clock_is_right_although_the_turn_has_waited_for_the_program(self):
        shelf = await self.open_shelf(0)
        take, taken_at = hanse.turns.Turn.__init__, []

        def take_late(*arguments):
            time.sleep(0.05)
            taken_at.append(time.time())
            take(*arguments)

        with unittest.mock.patch.object(hanse.turns.Turn, "__init__", take_late):
            now = await shelf.clock()
        self.assertGreater(now, taken_at[0] - 0.01)

    async def test_a_promise_comes_with_the_turn(self):
        shelf = await self.open_shelf(0)
        lines = self.watch_steps()
        self.assertEqual(await shelf.promise("tea", False), "kept")
        self.assertEqual(lines, [["take_object", "take_promise", "answer", "close_object", "commit"]])

    async def test_a_turn_that_has_postponed_gets_no_promise(self):
        shelf = await self.open_shelf(0)
        self.assertEqual((await self.error_of(shelf.promise("tea", True))).code, "permission_denied")

    async def test_a_call_whose_arguments_do_not_fit_does_not_hold_its_key(self):
        tanks = self.node.remote(await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks), reliable=True, timeout=60)
        for body in (["pour", "north", "much"], ["pour", "north"]):
            self.assertEqual((await self.error_of(tanks(*body))).code, "schema_mismatch")
        self.assertEqual(await tanks.pour("north", 2), [2])

    async def run_crashing_tanks(self):
        return await asyncio.create_subprocess_exec(sys.executable, "-c", CRASHING_TANKS, self.folder / "a/data/client.sock",
                                                    stdout=subprocess.PIPE)

    async def start_crashing_tanks(self):
        program = await self.run_crashing_tanks()
        identity = (await program.stdout.readline()).decode().strip()
        return program, self.node.remote(identity, "tanks/1.0", reliable=True, timeout=60)

    async def test_a_killed_program_does_not_hold_the_key_of_a_turn_that_it_has_not_read(self):
        program, tanks = await self.start_crashing_tanks()
        await tanks.ready()
        program.send_signal(signal.SIGSTOP)
        poured = asyncio.ensure_future(tanks.pour("north", 2))
        await asyncio.sleep(0.5)  # on a slow machine, the turn may not have begun, which only makes the test weaker
        program.kill()
        await program.wait()
        async with asyncio.timeout(60):
            while any(engine["name"] == "tanks" and engine.get("present", True) for engine in await self.node.engines()):
                await asyncio.sleep(0.02)
        self.assertNotIn("holds the object", await self.shell("engine", "failed", "tanks"))
        await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks)
        self.assertEqual(await poured, [2])

    async def test_a_message_that_ends_its_program_each_time_lets_the_engine_start_in_the_end(self):
        program, tanks = await self.start_crashing_tanks()
        poured = asyncio.ensure_future(tanks.pour("north", 2))
        await program.wait()

        async def call_another_handler():
            while True:
                try:
                    return await tanks.ready()
                except hanse.Error as e:
                    self.assertEqual(e.code, "engine_down")  # between two of its lives
                    await asyncio.sleep(0.02)

        served = asyncio.ensure_future(call_another_handler())
        for _ in range(20):
            program = await self.run_crashing_tanks()
            ended = asyncio.ensure_future(program.wait())
            await asyncio.wait([served, ended], return_when=asyncio.FIRST_COMPLETED)
            if served.done():
                break
        self.assertTrue(served.done(), "each start has tried the message at once")
        await served
        self.assertIn('holds the object "north"', await self.shell("engine", "failed", "tanks"))
        with contextlib.suppress(ProcessLookupError):
            program.kill()
        await ended
        poured.cancel()
        await asyncio.gather(poured, return_exceptions=True)

    async def test_a_program_that_ends_in_the_handler_of_an_object_holds_its_key(self):
        program, tanks = await self.start_crashing_tanks()
        poured = asyncio.ensure_future(tanks.pour("north", 2))
        self.assertEqual(await program.wait(), 3)
        async with asyncio.timeout(60):
            while 'holds the object "north"' not in await self.shell("engine", "failed", "tanks"):
                pass
        await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks)
        self.assertEqual(await poured, [2])

    async def test_a_state_that_is_too_large_is_refused_by_the_name_of_its_object(self):
        class Hoards:
            def __init__(self, context):
                pass

            def fill(self, caller, hoard: hanse.Object[bytes], size: int):
                hoard.state = bytes(size)

        hoards = self.node.remote(await self.node.durable_engine("hoards/1.0", name="hoards")(Hoards))
        self.assertIn('the state of the object "gold" cannot be stored', (await self.error_of(hoards.fill("gold", 20 << 20))).detail)

    async def test_an_answer_of_another_type_is_a_failure(self):
        orders = await self.open_orders(await self.node.engine("supply/1.0")(Liar))
        self.assertIs(await orders.place("ann", 1), False)

    async def test_a_conversation_outlives_its_program_and_an_operator_sees_and_ends_it(self):
        stock = await self.open_supply("stock")
        await stock.stop()
        orders = await self.open_orders(stock)
        first, second = (asyncio.ensure_future(orders.place(key, 1)) for key in ("ann", "bob"))
        async with asyncio.timeout(60):
            while (await self.shell("engine", "waiting", "orders")).count(stock.identity) < 2:
                pass
        self.assertIn('only for its objects: ("_settle"', await self.shell("engine", "describe", "orders"))
        await self.open_orders(stock)
        self.assertEqual((await self.shell("engine", "objects", "orders")).split(), ["key", "ann", "bob"])
        self.assertIn("owes an answer", await self.shell("engine", "object", "orders", "ann", "--end-waiting"))
        self.assertIs(await first, False)
        await self.open_supply("stock")
        self.assertIs(await second, True)

    async def test_an_objects_exception_leaves_the_engine_alone_and_its_timer_can_publish(self):
        topic = await (await self.node.create_domain("shop")).topic("refills")
        supply = self.node.remote(await self.open_supply("stock"))
        starts = Supply.starts
        self.assertTrue(await supply.take("tea", 100))
        with self.assertLogs("hanse"), self.assertRaisesRegex(hanse.Error, "as asked"):
            await supply.fail("coffee")
        self.assertTrue(await supply.take("coffee", 100))
        self.assertEqual(Supply.starts, starts)
        await supply.refill_soon("tea")
        async with asyncio.timeout(60):
            async for event in self.node.events(topic.identity, history=1):
                self.assertEqual(event.body, ["refilled", "tea"])
                break
        self.assertTrue(await supply.take("tea", 100))
        now, one, other = await supply.look()
        self.assertLess(abs(now - time.time()), 60)
        self.assertNotEqual(one, other)

    async def test_a_failed_turn_holds_its_key_and_the_operator_sees_it(self):
        tanks = self.node.remote(await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks), reliable=True, timeout=60)
        Tanks.is_broken = True
        with self.assertLogs("hanse"):
            self.assertEqual((await self.error_of(tanks.pour("north", -1))).code, "bad_value")
            calls = [asyncio.ensure_future(tanks.pour("north", amount)) for amount in (1, 2)]
            self.assertEqual(await tanks.pour("south", 3), [3])
            self.assertRegex(await self.shell("engine", "failed", "tanks"), 'the valve is stuck.*holds the object "north"')
            self.assertIn("failed turns hold objects of tanks", await self.shell("node", "doctor", fails=False))
        Tanks.is_broken = False
        self.assertEqual(await asyncio.gather(*calls), [[1], [1, 2]])

    async def test_more_events_wait_for_a_held_key_than_it_may_postpone(self):
        topic = await (await self.node.create_domain("farm")).topic("rain")
        tanks = self.node.remote(await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks), reliable=True, timeout=60)
        await tanks.listen(topic.identity)
        Tanks.is_broken = True
        with self.assertLogs("hanse"):
            for amount in range(1, 601):
                await topic.publish("pour", "north", amount)
            async with asyncio.timeout(60):
                while (await self.shell("engine", "object", "tanks", "north")).count("has postponed") < 600:
                    pass
        Tanks.is_broken = False
        async with asyncio.timeout(60):
            while "has postponed" in await self.shell("engine", "object", "tanks", "north"):
                pass
        self.assertEqual(await tanks.pour("north", 601), list(range(1, 602)))

    async def test_an_operator_exports_states_and_sets_them_which_wakes_those_in_line(self):
        tanks = self.node.remote(await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks), reliable=True, timeout=60)
        calls = [asyncio.ensure_future(tanks.drain("north")) for _ in range(2)]
        await tanks.pour("south", 2**63)
        exported = await self.shell("engine", "states", "tanks")
        self.assertEqual(exported, '{"key":"south","state":[9223372036854775808]}\n')
        lines = '{"key": "north", "state": [1, 2, 3]}\n' + exported.replace("south", "west")
        for wrong in ("{}", "[", json.dumps({"key": "k" * 257, "state": []}), json.dumps({"key": "k", "state": "x" * 2**21})):
            self.assertIn("line 3", await self.shell("engine", "set-states", "tanks", "-", given=lines + wrong, fails=True))
        self.assertEqual(await self.shell("engine", "states", "tanks"), exported)
        await self.shell("engine", "set-states", "tanks", "-", given="\ufeff" + lines)
        self.assertEqual(await asyncio.gather(*calls), [3, 2])
        self.assertEqual(await tanks.drain("west"), 2**63)

    async def test_the_types_of_many_states_are_checked_in_few_questions_and_none_spoils_an_object(self):
        tanks = self.node.remote(await self.node.durable_engine("tanks/1.0", name="tanks")(Tanks), reliable=True, timeout=60)
        lines = [json.dumps({"key": str(number), "state": [number]}) for number in range(5000)]
        with unittest.mock.patch("hanse.handlers.unpack_checked", wraps=hanse.handlers.unpack_checked) as questions:
            await self.shell("engine", "set-states", "tanks", "-", given="\n".join(lines))
        self.assertIn(questions.call_count, range(1, 50))
        lines[4321] = json.dumps({"key": "4321", "state": "no list"})
        self.assertIn('"4321" does not fit', await self.shell("engine", "set-states", "tanks", "-", given="\n".join(lines), fails=True))
        self.assertEqual(await tanks.drain("4321"), 4321)

    async def test_a_callers_question_for_a_description_is_no_undone_turn(self):
        await self.node.remote(await self.open_supply("stock")).look()
        self.assertNotIn("turn_undone", (self.folder / "a/log").read_text())

    async def test_a_postponed_call_passes_the_rules_again(self):
        other = await self.start("b")
        await other.join((await self.node.create_domain("lab")).ticket)
        engine = await self.node.durable_engine("door/1.0", name="door", callers={"members_of": "lab"})(Door)
        own = self.node.remote(engine.identity, "door/1.0", reliable=True, timeout=60)
        await own.set_open("front", False)
        entering = asyncio.ensure_future(other.remote(engine.identity, "door/1.0", reliable=True, timeout=60).enter("front"))
        await wait_for(lambda: Door.knocks > 0)
        await own.set_open("back", False)  # its turn comes after the one that postpones
        await self.node.durable_engine("door/1.0", name="door", handler_callers={"enter": {"identities": []}})(Door)
        await own.set_open("front", True)
        self.assertEqual((await self.error_of(entering)).code, "permission_denied")

    async def test_keys_are_spread_by_the_hash_of_engine_and_key(self):
        engines = [hanse.Identity(bytes([1]) + bytes([i]) * 32) for i in range(3)]
        for key in map(str, range(20)):
            best = max(engines, key=lambda engine: hashlib.blake2b(engine + key.encode(), digest_size=32).digest())
            self.assertEqual(hanse.engine_for(key, map(str, engines)), str(best))

    async def test_a_start_that_fails_leaves_the_rules_as_they_were(self):
        await (await self.open_supply("stock")).stop()
        with self.assertLogs("hanse"):
            misspelt = self.node.durable_engine("supply/1.0", name="stock", handler_callers={"tkae": {"identities": []}})
            self.assertEqual((await self.error_of(misspelt(Supply))).code, "bad_config")
        self.assertTrue(await self.node.remote(await self.open_supply("stock")).take("tea", 1))


if __name__ == "__main__":
    unittest.main()
