"""An operator moves keys between engines, and restores an engine. Usage: run.sh HANSE spread_test.py [TEST…]"""

import asyncio
import itertools
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import unittest

import hanse
from hanse.values import identity_bytes
from kit import NodeTest

GUIDE = """
# [spread]
hanse engine spread --from one two --to one two three
hanse engine spread three
# [spread]
"""
GROW, SHOW = (line.split()[1:] for line in GUIDE.splitlines() if line.startswith("hanse"))


class Accounts:
    def __init__(self, context):
        self.context = context

    def append(self, caller, account: hanse.Object[str], text: str) -> int:
        account.state += text
        return len(account.state)

    def extend(self, caller, account: hanse.Object[str], text: str):
        return self.append(caller, account, text) if account.state else account.postpone()

    def debit(self, caller, account: hanse.Object[str]) -> None:
        if not account.state:
            raise hanse.Error("constraint", "not enough money")
        account.state = account.state[1:]

    def refill(self, caller, account: hanse.Object[str], code: str) -> str:
        if not account.state:
            raise hanse.Error(code, "the supplier does not answer")
        return account.state

    def pay(self, caller, account: hanse.Object[str], payee: str, text: str) -> None:
        self.context.send(payee, "accounts/1.0", "append", account.key, text)

    def spoil(self, caller, account: hanse.Object[str], value) -> None:
        account.state = value

    def close(self, caller, account: hanse.Object[str]) -> str:
        account.done()
        return account.state

    def wait(self, caller, account: hanse.Object[list[hanse.Promise]]) -> None:
        account.state.append(account.answer_later())

    def wake(self, caller, account: hanse.Object[list[hanse.Promise]]) -> None:
        account.state.pop().send("awake")

    def read(self, caller, account: hanse.Object[str]) -> str:
        return account.state

    def who_calls(self, caller, account: hanse.Object[str]):
        return caller, self.context.identity

    def listen(self, caller, topic: str):
        self.context.subscribe(topic, handlers=["listen"])


class SpreadTest(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()
        self.one, self.two, self.three = [await self.open(name) for name in ("one", "two", "three")]
        self.old, self.new = [self.one, self.two], [self.one, self.two, self.three]
        self.shop = await self.node.engine(name="shop")(object())

    async def open(self, name, **options):
        return (await self.node.durable_engine("accounts/1.0", name=name, **options)(Accounts)).identity

    def remote(self, engine, caller=None, key=None):
        return (caller or (self.shop if key else self.node)).remote(engine, "accounts/1.0", reliable=True, timeout=60, idempotency_key=key)

    def key_that_moves(self):
        """Returns a key that goes from the engine one to the engine three."""
        return next(key for key in map(str, itertools.count())
                    if (hanse.engine_for(key, self.old), hanse.engine_for(key, self.new)) == (self.one, self.three))

    async def report(self, *words):
        return json.loads(await self.shell("--json", "engine", *words))

    async def wait_for_progress(self, name, condition):
        async with asyncio.timeout(60):
            while not condition((await self.report("spread", name))["engines"][0]):
                await asyncio.sleep(0.02)

    async def finish(self):
        for name in ("one", "two", "three"):
            await self.wait_for_progress(name, lambda progress: progress["stage"] == "finished")

    async def begin_change_with_two_objects(self):
        """Returns a key that a caller has used with the new list too early."""
        key = self.key_that_moves()
        await self.remote(self.one).append(key, "right")
        await self.remote(self.three).append(key, "begun again")
        await self.shell("engine", "spread", "--from", *self.new, "--to", *self.new)
        await self.wait_for_progress("three", lambda progress: any(entry["has_two_objects"] for entry in progress["keys"]))
        return key

    def control(self):
        connection = self.enterContext(socket.socket(socket.AF_UNIX))
        connection.settimeout(60)
        connection.connect(str(self.folder / "a/data/control.sock"))
        return connection

    def request(self, **request):
        """Returns the lines with which the control socket answers."""
        with self.control() as connection, connection.makefile() as reader:
            connection.sendall(json.dumps(request).encode() + b"\n")
            lines = [json.loads(reader.readline())]
            while not lines[-1]["done"]:
                lines.append(json.loads(reader.readline()))
        return lines

    async def test_the_commands_of_the_guide_move_the_objects_and_callers_use_either_list(self):
        large = self.key_that_moves()
        states = {f"account {i}": f"entry {i}" for i in range(20)} | {large: "x" * 900_000}
        for key, text in states.items():
            await self.remote(hanse.engine_for(key, self.old)).append(key, text)
        await self.shell(*GROW)
        await self.finish()
        self.assertIn("finished", await self.shell(*SHOW))
        for name, engine in zip(("one", "two", "three"), self.new):
            own_keys = [key for key in states if hanse.engine_for(key, self.new) == engine]
            self.assertCountEqual((await self.report("objects", name))["objects"], own_keys)
        for (key, text), engines in itertools.product(states.items(), (self.old, self.new)):
            self.assertTrue(await self.remote(hanse.engine_for(key, engines)).read(key) == text, key)

    async def test_a_change_begins_with_the_list_of_the_last_one(self):
        await self.shell(*GROW)
        await self.finish()
        refusal = await self.shell("engine", "spread", "--from", "one", "two", "--to", "one", fails=True)
        self.assertIn("begins with the engines that have the keys now", refusal)
        self.assertCountEqual((await self.report("spread", "one"))["engines"][0]["to"], self.new)

    async def test_a_change_waits_until_the_last_one_has_finished(self):
        await self.begin_change_with_two_objects()
        self.assertIn("still moving", await self.shell("engine", "spread", "--from", *self.new, "--to", "one", fails=True))

    async def test_a_refused_change_reaches_no_engine(self):
        topic = await (await self.node.create_domain("bank")).topic("rates")
        await self.remote(max(self.new, key=identity_bytes)).listen(topic.identity)  # the node tells this engine last
        await self.shell(*GROW, fails=True)
        for name in ("one", "two", "three"):
            self.assertEqual((await self.report("spread", name))["engines"][0]["stage"], "none")

    async def test_a_mistaken_list_is_refused(self):
        await self.remote(self.two).append("ann", "monday")
        self.assertIn("two: the engine has objects", await self.shell("engine", "spread", "--from", "one", "--to", "one", "two", fails=True))
        self.assertIn("twice", await self.shell("engine", "spread", "--from", "one", "one", "--to", "one", fails=True))
        self.assertIn("cannot be given up", await self.shell(*GROW, "--lost", "two", fails=True))

    async def test_a_change_goes_on_without_an_engine_that_is_given_up(self):
        await self.shell(*GROW)
        await self.finish()
        keys = [f"account {i}" for i in range(30)]
        for key in keys:
            await self.remote(self.one).append(key, "monday")
        await self.shell("engine", "delete", "two")
        change = ["engine", "spread", "--from", *self.new, "--to", self.three]
        self.assertIn(f"waits for {self.two}", await self.shell(*change))
        await self.shell(*change, "--lost", self.two)
        for name in ("one", "three"):
            await self.wait_for_progress(name, lambda progress: progress["stage"] == "finished")
        for key in keys:
            was_lost = hanse.engine_for(key, self.new) == self.two
            self.assertEqual(await self.remote(self.three).read(key), "" if was_lost else "monday")

    async def test_an_engine_that_subscribes_cannot_share_its_keys(self):
        topic = await (await self.node.create_domain("bank")).topic("rates")
        await self.remote(self.two).listen(topic.identity)
        self.assertIn("two: the engine subscribes to a topic", await self.shell(*GROW, fails=True))
        self.assertEqual((await self.report("spread", "two"))["engines"][0]["stage"], "none")

    async def test_each_forwarded_message_that_fails_is_a_dead_letter_that_can_be_retried(self):
        key = self.key_that_moves()
        await self.shell(*GROW)
        await self.finish()
        for _ in range(70):
            await asyncio.to_thread(self.request, command="send", destination=self.one, protocol="accounts/1.0", body=["debit", key], reliable=True)
        await self.remote(self.one).append(key, "$" * 71)
        numbers = [m["number"] for m in (await self.report("failed", "three"))["messages"] if "number" in m]
        self.assertEqual(len(numbers), 70)
        for number in numbers:
            await asyncio.to_thread(self.request, command="engine_retry", engine="three", number=number)
        self.assertEqual(await self.remote(self.three).read(key), "$")

    async def test_idempotency_keys_follow_their_object_even_if_it_has_ended(self):
        key = self.key_that_moves()
        for engine in self.one, self.three, self.two:
            self.assertEqual((await self.error_of(self.remote(engine, key=1).debit(key))).code, "constraint")
            self.assertEqual(await self.remote(engine, key=2).append(key, "ab"), 2)
            self.assertEqual(await self.remote(engine, key=3).close(key), "ab")
            await self.shell(*GROW)
            await self.finish()
            await self.remote(engine).append(key, "c")
        self.assertEqual(await self.remote(self.three).read(key), "ccc")

    async def test_a_request_is_handled_again_after_an_error_that_may_pass(self):
        for key, code in enumerate(("queue_full", "unreachable", "timed_out"), 1):
            self.assertEqual((await self.error_of(self.remote(self.one, key=key).refill(code, code))).code, code)
            await self.remote(self.one).append(code, "$")
            self.assertEqual(await self.remote(self.one, key=key).refill(code, code), "$")

    async def test_requests_with_one_idempotency_key_at_all_engines_take_effect_once_while_keys_move(self):
        change = asyncio.ensure_future(self.shell(*GROW))
        await self.wait_for_progress("three", lambda progress: progress["stage"] in ("moving", "finished"))
        lengths = await asyncio.gather(*(self.remote(engine, key=i).append(str(i), "x") for i in range(1, 30) for engine in self.new))
        self.assertEqual(set(lengths), {1})
        await change

    async def test_a_promise_that_has_moved_answers_the_repetitions_at_its_new_engine(self):
        key = self.key_that_moves()
        first = asyncio.ensure_future(self.remote(self.one, key=1).wait(key))
        while not first.done() and not (await self.report("objects", "one"))["objects"]:
            pass
        await self.shell(*GROW)
        await self.finish()
        await self.open("three")
        await self.remote(self.three).wake(key)
        self.assertEqual([await first, await self.remote(self.three, key=1).wait(key)], ["awake"] * 2)

    async def retire_one_with_a_message_to_pass_on(self):
        await self.shell("engine", "spread", "--from", "one", "--to", "three")
        await self.wait_for_progress("one", lambda progress: progress["stage"] == "finished" and not progress["holds_messages"])
        await self.wait_for_progress("three", lambda progress: progress["stage"] == "finished")
        await self.shell("engine", "stop", "three")
        await asyncio.to_thread(self.request, command="send", destination=self.one, protocol="accounts/1.0",
                                body=["append", "ann", "$"], reliable=True)
        self.assertIn("holds undelivered messages", await self.shell("engine", "spread", "one"))

    async def test_an_engine_is_deleted_only_when_it_has_passed_on_what_it_has_confirmed(self):
        await self.retire_one_with_a_message_to_pass_on()
        self.assertIn("has the only copy", await self.shell("engine", "delete", "one", fails=True))
        await self.shell("engine", "stop", "one")
        self.assertIn("has the only copy", await self.shell("engine", "delete", "one", fails=True))
        await self.open("three")
        await self.open("one")
        await self.shell("engine", "delete", "one")
        self.assertEqual(await self.remote(self.three).read("ann"), "$")

    async def test_an_engine_that_has_a_message_to_pass_on_is_deleted_by_force(self):
        await self.retire_one_with_a_message_to_pass_on()
        await self.shell("engine", "delete", "one", "--force")

    async def test_an_engine_that_has_a_message_to_pass_on_is_deleted_after_its_receiver(self):
        await self.retire_one_with_a_message_to_pass_on()
        await self.shell("engine", "delete", "three")
        await self.shell("engine", "delete", "one")

    async def test_a_retired_engine_is_deleted_only_when_its_dead_letters_are_settled(self):
        await self.shell("engine", "spread", "--from", "two", "--to", "one")
        await asyncio.to_thread(self.request, command="send", destination=self.two, protocol="accounts/1.0", body=["debit", "ann"], reliable=True)
        await self.remote(self.two).append("ann", "$")
        for name in "one", "two":
            await self.wait_for_progress(name, lambda progress: progress["stage"] == "finished")
        await self.shell("engine", "spread", "--from", "one", "--to", "three")
        await self.wait_for_progress("one", lambda progress: progress["stage"] == "finished")
        self.assertIn("hanse engine failed one", await self.shell("engine", "delete", "one", fails=True))
        [number] = [m["number"] for m in (await self.report("failed", "one"))["messages"] if "number" in m]
        await self.shell("engine", "retry", "one", number)
        await self.shell("engine", "delete", "one")
        self.assertEqual(await self.remote(self.three).read("ann"), "")

    async def test_idempotency_keys_outlast_a_new_key_of_the_engine(self):
        await self.remote(self.one, key=7).append("ann", "x")
        await self.shell("engine", "stop", "one")
        await self.shell("engine", "rekey", "one")
        self.assertEqual(await self.remote(await self.open("one"), key=7).append("ann", "x"), 1)

    async def test_an_engine_in_cpp_that_has_moved_keeps_its_new_key_through_a_restart(self):
        other = await self.start("b")
        await self.shell("engine", "spawn", "sums", "--type", "calculator")
        await self.shell("engine", "move", "sums", "--to", self.folder / "b/data/control.sock")
        new = json.loads(await self.shell("--json", "engine", "rekey", "sums", at="b"))["identity"]
        await other.stop()
        await self.start("b")
        self.assertIn(new, await self.shell("--json", "engine", "stop", "sums", at="b"))
        self.assertEqual([file.stem for file in (self.folder / "b/data/engines").glob("hk1*.key")], [new])

    async def test_an_engine_that_has_missed_the_change_of_its_siblings_gets_a_new_key_only_by_force(self):
        await self.shell("engine", "stop", "one")
        await self.shell("engine", "spread", "--from", *self.new, "--to", *self.new)
        self.assertIn("one shares its keys", await self.shell("engine", "rekey", "one", fails=True))
        await self.shell("engine", "rekey", "one", "--force")

    async def test_a_new_key_for_an_engine_that_may_share_keys_comes_with_the_command_that_finds_its_objects_again(self):
        keys = [key for key in map(str, range(100)) if hanse.engine_for(key, self.new) == self.one][:20]
        for key in keys:
            await self.remote(self.one).append(key, "$")
        await self.shell("engine", "stop", "one")
        done = await asyncio.to_thread(subprocess.run, self.command("engine", "rekey", "one"), capture_output=True, text=True, check=True)
        self.assertIn("as both --from and --to", done.stderr)
        engines = [await self.open("one"), self.two, self.three]
        await self.shell("engine", "spread", "--from", *engines, "--to", *engines)
        await self.finish()
        self.assertEqual([await self.remote(hanse.engine_for(key, engines)).read(key) for key in keys], ["$"] * 20)

    async def test_no_key_moves_to_an_engine_whose_rule_admits_more_callers(self):
        lab, other = (await self.node.create_domain("lab")).identity, (await self.node.create_domain("other")).identity
        friend, stranger = [(await self.node.engine("client/1.0")(object())).identity for _ in range(2)]
        rule = {"identities": [friend], "members_of": lab, "level": 1}
        await self.open("one", handler_callers={"debit": rule})
        await self.remote(self.one).append("ann", "$")
        for wider in {"identities": [friend, stranger]}, {"members_of": other}, {"level": 2}:
            await self.open("three", handler_callers={"debit": rule | wider})
            self.assertIn('the callers of "debit"', await self.shell("engine", "spread", "--from", "one", "--to", "three", fails=True))
        await self.open("three", handler_callers={"debit": {"identities": [friend, self.one]}})  # siblings trust each other
        async with asyncio.timeout(60):
            while not (await self.report("objects", "three"))["objects"]:
                pass

    async def test_no_key_moves_to_an_engine_that_lacks_a_rule(self):
        rules = {"debit": {"identities": [self.one]}}
        await self.open("one", handler_callers=rules)
        await self.open("two", handler_callers=rules)
        await self.remote(self.one).append(self.key_that_moves(), "$")
        self.assertIn('the callers of "debit"', await self.shell(*GROW, fails=True))
        self.assertIn('the callers of "debit"', await self.shell("node", "doctor"))
        self.assertEqual((await self.report("objects", "three"))["objects"], [])
        await self.open("three", handler_callers=rules)
        async with asyncio.timeout(60):
            while not (await self.report("objects", "three"))["objects"]:
                pass

    async def test_an_import_of_states_refuses_a_changed_object_and_a_wrong_type(self):
        for key in "ann", "bob":
            await self.remote(self.one).append(key, "old " + key)
        exported = await self.shell("engine", "states", "one")
        command = "engine", "set-states", "one", "-"
        self.assertIn("does not fit", await self.shell(*command, given=exported.replace('"old ann"', "[5]"), fails=True))
        await self.remote(self.one).append("bob", "!")
        repaired = exported.replace("old ann", "mended")
        self.assertIn('"bob" has changed', await self.shell(*command, given=repaired, fails=True))
        self.assertEqual(await self.remote(self.one).read("ann"), "old ann")
        await self.shell(*command, given=repaired.splitlines()[0] + "\r" + json.dumps({"key": "cid", "state": "new"}))
        self.assertEqual([await self.remote(self.one).read(key) for key in ("ann", "bob", "cid")], ["mended", "old bob!", "new"])

    async def test_an_import_notices_a_change_after_a_restart_and_a_later_export_and_overwrites_it_only_by_force(self):
        for key in "ann", "bob":
            await self.remote(self.one).append(key, "old " + key)
        repaired = (await self.shell("engine", "states", "one")).replace("old ann", "mended")
        await self.remote(self.one).append("bob", "!")
        await self.node.stop()
        self.node = await self.start()
        await self.open("one")
        await self.shell("engine", "states", "one")
        self.assertIn('"bob" has changed', await self.shell("engine", "set-states", "one", "-", given=repaired, fails=True))
        await self.shell("engine", "set-states", "one", "-", "--force", given=repaired)
        self.assertEqual(await self.shell("engine", "states", "one"), repaired)

    async def set_states(self, lines, *options, engine="one"):
        """Returns the warnings."""
        command = self.command("engine", "set-states", engine, "-", *options)
        return (await asyncio.to_thread(subprocess.run, command, input=lines, capture_output=True, text=True, check=True)).stderr

    async def test_an_import_without_digests_warns_and_saves_what_it_replaces(self):
        await self.remote(self.one).append("ann", "old")
        await self.shell("engine", "states", "one")
        await self.remote(self.one).append("ann", "!")
        said = await self.set_states('{"key": "ann", "state": "reset"}\n{"key": "bob", "state": "new"}')
        self.assertIn("--digests", said)
        self.assertEqual(await self.remote(self.one).read("ann"), "reset")
        saved = pathlib.Path(said.split()[-1])
        self.assertEqual(await self.set_states(saved.read_text()), "")
        self.assertEqual([await self.remote(self.one).read(key) for key in ("ann", "bob")], ["old!", "new"])
        await self.shell("engine", "delete", "one")
        self.assertFalse(saved.exists())

    async def test_an_import_loads_whatever_an_export_has_printed(self):
        for key, value in enumerate((None, 2.5, [5], "sound")):
            await self.remote(self.one).spoil(str(key), value)
        exported = await self.shell("engine", "states", "one")
        self.assertIn('"1" does not fit', await self.set_states(exported, engine="two"))
        self.assertEqual(await self.shell("engine", "states", "two"), exported)
        await self.set_states(exported.replace("[5]", "[6]").replace('"sound"', "null"))

    async def repair_before_a_booking(self):
        for key in "ann", "bob":
            await self.remote(self.one).append(key, "old " + key)
        repaired = (await self.shell("engine", "states", "one")).replace("old ann", "mended")
        await self.remote(self.one).append("bob", "!")
        return repaired

    async def refusal_of(self, lines, at="a"):
        return await self.shell("engine", "set-states", "one", "-", given=lines, at=at, fails=True)

    async def test_an_import_notices_a_change_after_a_move_and_a_new_key(self):
        repaired = await self.repair_before_a_booking()
        other = await self.start("b")
        await self.shell("engine", "move", "one", "--to", self.folder / "b/data/control.sock")
        await self.shell("engine", "rekey", "one", "--force", at="b")
        await other.durable_engine("accounts/1.0", name="one")(Accounts)
        self.assertIn('"bob" has changed', await self.refusal_of(repaired, at="b"))
        await self.shell("engine", "set-states", "one", "-", given=repaired.splitlines()[0], at="b")
        self.assertEqual(list((self.folder / "a/data/exports").iterdir()), [])

    async def test_an_import_notices_a_change_after_many_later_exports(self):
        repaired = await self.repair_before_a_booking()
        for _ in range(20):
            self.request(command="engine_states", engine="one")
        self.assertIn('"bob" has changed', await self.refusal_of(repaired))

    async def test_an_import_notices_a_change_after_its_object_has_gone_to_a_sibling(self):
        key = self.key_that_moves()
        await self.remote(self.one).append(key, "old")
        repaired = (await self.shell("engine", "states", "one", "--digests")).replace("old", "mended")
        await self.shell(*GROW)
        await self.finish()
        await self.remote(self.three).append(key, "!")
        self.assertIn("has changed", await self.shell("engine", "set-states", "three", "-", given=repaired, fails=True))

    async def test_an_export_after_the_repair_does_not_hide_a_booking_on_the_repaired_object(self):
        await self.remote(self.one).append("ann", "old")
        await self.remote(self.one).append("bob", "idle")
        file = self.folder / "repaired.jsonl"
        file.write_text((await self.shell("engine", "states", "one")).replace("old", "mended"))
        await self.remote(self.one).append("ann", "!")
        await asyncio.sleep(3)  # the times of files may be coarse
        later = await self.shell("engine", "states", "one")
        self.assertIn('"ann" has changed', await self.shell("engine", "set-states", "one", file, fails=True))
        file.write_text(later.replace("old", "mended"))
        await self.shell("engine", "set-states", "one", file)
        self.assertEqual(await self.remote(self.one).read("ann"), "mended!")

    async def test_a_look_at_the_states_on_a_terminal_does_not_hide_a_booking(self):
        await self.remote(self.one).append("bob", "idle")
        await self.remote(self.one).append("ann", "old")
        exported = await self.shell("engine", "states", "one")
        await self.remote(self.one).append("ann", "!")
        screen, terminal = (self.enterContext(open(end, "r+b", buffering=0)) for end in os.openpty())
        await asyncio.to_thread(subprocess.run, self.command("engine", "states", "one"), stdout=terminal, check=True)
        self.assertEqual(json.loads(screen.readline())["state"], "old!")
        self.assertIn('"ann" has changed', await self.refusal_of(exported.replace("old", "mended")))

    async def test_lines_with_digests_show_each_change_whatever_was_exported_since(self):
        await self.remote(self.one).append("ann", "old")
        exported = await self.shell("engine", "states", "one", "--digests")
        await self.remote(self.one).append("ann", "!")
        await self.shell("engine", "states", "one")
        for lines in exported, exported.replace("old", "mended"):
            self.assertIn('"ann" has changed', await self.refusal_of(lines))
        repaired = (await self.shell("engine", "states", "one", "--digests")).replace("old", "mended")
        await self.remote(self.one).append("bob", "opened")
        self.assertIn('"bob" has changed', await self.refusal_of(repaired + '{"key": "bob", "state": ""}'))
        await self.shell("engine", "set-states", "one", "-", given=repaired + '{"key": "cid", "state": "new"}')
        self.assertEqual([await self.remote(self.one).read(key) for key in ("ann", "bob", "cid")], ["mended!", "opened", "new"])

    async def test_a_script_replaces_states_that_nobody_has_exported(self):
        for state in "first", "second":
            await self.remote(self.one).append("ann", "!")
            await self.shell("engine", "set-states", "one", "-", given=json.dumps({"key": "ann", "state": state}))
            self.assertEqual(await self.remote(self.one).read("ann"), state)

    async def test_a_large_import_beyond_the_quota_leaves_all_states_as_they_are(self):
        await self.open("small", store_quota_bytes=1_000_000)
        lines = [json.dumps({"key": str(i), "state": "x" * 200_000}) for i in range(6)]
        self.assertIn("quota", await self.shell("engine", "set-states", "small", "-", given="\n".join(lines), fails=True))
        self.assertEqual((await self.report("objects", "small"))["objects"], [])
        self.assertEqual(await self.shell("engine", "set-states", "small", "-", given="\n".join(lines[:4])), "states written: 4\n")

    async def test_an_import_of_an_unedited_export_rolls_the_states_back(self):
        await self.shell("engine", "set-states", "one", "-", given='{"key": "bob", "state": "old"}')
        await self.remote(self.one).append("ann", "old")
        exported = await self.shell("engine", "states", "one")
        await self.remote(self.one).append("ann", "!")
        await self.remote(self.one).close("bob")
        await self.shell("engine", "set-states", "one", "-", given=exported)
        self.assertEqual(await self.shell("engine", "states", "one"), exported)
        self.assertEqual(self.request(command="engine_states", engine="one")[-1]["result"]["states"][0], {"key": "ann", "state": "old"})

    async def test_a_wrong_type_in_a_late_line_leaves_all_states_as_they_are(self):
        await self.remote(self.one).append("3", "sound")
        lines = [json.dumps({"key": str(i), "state": state}) for i, state in enumerate(["x" * 200_000] * 3 + [[5]])]
        self.assertIn("does not fit", await self.shell("engine", "set-states", "one", "-", given="\n".join(lines), fails=True))
        self.assertEqual((await self.report("objects", "one"))["objects"], ["3"])

    async def test_a_program_sets_its_quota_and_the_doctor_names_a_full_one(self):
        small = self.remote(await self.open("small", store_quota_bytes=10_000))
        await small.append("ann", "x" * 9500)
        self.assertEqual((await self.error_of(small.append("bob", "x" * 1000))).code, "table_full")
        self.assertIn("small has filled", await self.shell("node", "doctor"))

    async def test_states_are_set_only_at_the_engine_of_their_key(self):
        key = self.key_that_moves()
        await self.shell(*GROW)
        await self.finish()
        line = json.dumps({"key": key, "state": "mended"})
        self.assertIn(f"turn to {self.three}", await self.shell("engine", "set-states", "one", "-", given=line, fails=True))
        await self.shell("engine", "set-states", "three", "-", given=line)
        self.assertEqual(await self.remote(self.one).read(key), "mended")

    async def test_a_key_with_two_objects_moves_when_the_operator_has_erased_one(self):
        key = await self.begin_change_with_two_objects()
        self.assertIn(f'"{key}" has a second object', await self.shell(*SHOW))
        await self.shell("engine", "object", "three", key, "--erase")
        await self.finish()
        self.assertEqual(await self.remote(self.three).read(key), "right")

    async def test_the_rules_of_both_engines_judge_the_caller_of_a_call_that_is_passed_on(self):
        key = self.key_that_moves()
        other = await self.start("b")
        await other.join((await self.node.create_domain("bank")).ticket)
        friend, stranger = [await other.engine("client/1.0")(object()) for _ in range(2)]
        await self.shell(*GROW)
        await self.finish()
        for strict, lenient in (("three", "one"), ("one", "three")):
            await self.open(strict, callers={"identities": [friend.identity]})
            await self.open(lenient, callers={"anybody": True})
            self.assertEqual(await self.remote(self.one, friend).who_calls(key), (friend.identity, self.three))
            self.assertEqual((await self.error_of(self.remote(self.one, stranger).append(key, "x"))).code, "permission_denied")
            self.assertEqual(await self.remote(self.one, friend).read(key), "")

    async def test_a_restore_that_is_interrupted_leaves_the_present_data(self):
        def send_part(number, rows, is_last=False):
            return self.request(command="restore_engine", engine=self.one, part=number, rows=rows, last=is_last)[-1]

        await self.remote(self.one).append("ann", "monday")
        await self.shell("node", "backup", self.folder / "monday")
        prefix = identity_bytes(self.one).hex()
        rows = [{"key": key.removeprefix(prefix), "value": value} for line in self.request(command="backup", send=True)
                for table, key, value in line.get("records", []) if table == "state" and key.startswith(prefix)]
        self.assertGreater(len(rows), 1)
        await self.remote(self.one).append("ann", " tuesday")
        self.assertTrue(send_part(0, rows[:1])["ok"])
        self.assertTrue(send_part(1, rows[1:])["ok"])
        self.assertEqual(await self.remote(self.one).read("ann"), "monday tuesday")

        process, _, _ = struct.unpack("3i", self.control().getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        os.kill(process, signal.SIGKILL)
        await self.node.stop()
        self.node = await self.start()
        await self.open("one")
        self.assertEqual(send_part(2, [], is_last=True)["error"]["code"], "stale")
        self.assertEqual(await self.remote(self.one).read("ann"), "monday tuesday")

        await self.shell("engine", "restore", "one", "--from", self.folder / "monday")
        await self.open("one")
        self.assertEqual(await self.remote(self.one).read("ann"), "monday")


if __name__ == "__main__":
    unittest.main()
