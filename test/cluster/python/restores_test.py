"""What a restored node asks before it acts, and what it tells its operator. Usage: run.sh HANSE restores_test.py"""

import asyncio
import itertools
import json
import shutil
import subprocess
import unittest

import hanse
from kit import PROGRAM, NodeTest


class Bank:
    def __init__(self, context):
        self.context = context

    def debit(self, caller, account: hanse.Object[str], text: str):
        return self.book(caller, account, text) if account.state else account.postpone()

    def book(self, caller, account: hanse.Object[str], text: str) -> str:
        account.state += text
        return account.state

    def read(self, caller, account: hanse.Object[str]) -> str:
        return account.state

    def pay(self, caller, account: hanse.Object[str], bank: str, key: str, text: str) -> None:
        self.context.send(bank, "bank/1.0", "book", key, text)

    def hold(self, caller, account: hanse.Object[str]):
        return account.postpone()

    def close(self, caller, account: hanse.Object[str]) -> None:
        account.done()


class Shop:
    def __init__(self, context):
        self.context = context

    def charge(self, caller, order: hanse.Object[str], bank: str) -> None:
        order.state = "waits"
        order.ask(bank, "bank/1.0", "debit", "ann", " debit").then(self._charged, timeout=3600)

    def _charged(self, order: hanse.Object[str], result: str | hanse.Failure) -> None:
        order.state = hanse.outcome_of(result) if isinstance(result, hanse.Failure) else "paid"

    def read(self, caller, order: hanse.Object[str]) -> str:
        return order.state


class RestoreTest(NodeTest):
    """The node a has the bank, and is restored. The node b has the other engines."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.a, self.b = await self.start("a"), await self.start("b")
        await self.shell("add", (await self.b.status())["ticket"])
        await self.shell("add", (await self.a.status())["ticket"], at="b")
        self.bank, self.rules = await self.open(self.a, "bank"), {}

    async def open(self, node, name, kind=Bank, **options):
        return (await node.durable_engine(f"{kind.__name__.lower()}/1.0", name=name, **options)(kind)).identity

    def at(self, engine, node=None, protocol="bank/1.0"):
        return (node or self.a).remote(engine, protocol, reliable=True, timeout=60)

    async def until(self, look):
        async with asyncio.timeout(60):
            while not (found := await look()):
                await asyncio.sleep(0.05)
        return found

    async def until_listed(self, engine, at):
        async def look():
            return engine in await self.shell("--json", "engines", at=at)

        await self.until(look)

    async def report(self, *words, at="a"):
        done = await asyncio.to_thread(subprocess.run, self.command("--json", *words, at=at), capture_output=True)
        return json.loads(done.stdout)

    async def findings(self, about):
        return [f["says"] for f in (await self.report("node", "doctor"))["findings"] if f["about"] == about]

    async def back_up(self):
        await self.shell("node", "backup", self.folder / "monday")

    async def restore(self, opens=True):
        await self.a.stop()
        (self.folder / "a").rename(self.folder / "old")
        said = subprocess.check_output([PROGRAM, "node", "restore", self.folder / "monday", self.folder / "a"], text=True)
        self.a = await self.start("a")
        if opens:
            await self.open(self.a, "bank", **self.rules)
        return said

    async def back_up_a_postponed_debit(self):
        self.asker = await self.open(self.b, "shop", Shop)
        self.shop = self.at(self.asker, self.b, "shop/1.0")
        await self.shop.charge("order", self.bank)

        async def is_postponed():
            return (await self.report("engine", "object", "bank", "ann")).get("postponed")

        await self.until(is_postponed)
        await self.back_up()

    async def outcome(self):
        async def look():
            state = await self.shop.read("order")
            return state != "waits" and state

        return await self.until(look)

    async def dead_letters(self):
        async def look():
            return [m for m in (await self.report("engine", "failed", "bank"))["messages"] if "number" in m]

        return await self.until(look)

    async def test_a_debit_that_was_withdrawn_after_the_backup_is_a_dead_letter(self):
        await self.back_up_a_postponed_debit()
        await self.shell("engine", "object", "shop", "order", "--end-waiting", at="b")
        self.assertIn(await self.outcome(), ("unhandled", "in_doubt"))
        await self.restore()
        await self.at(self.bank).book("ann", "open")
        (letter,) = await self.dead_letters()
        self.assertEqual(await self.at(self.bank).read("ann"), "open")
        await self.shell("engine", "retry", "bank", letter["number"])
        self.assertEqual(await self.at(self.bank).read("ann"), "open debit")

    async def test_a_debit_whose_asker_still_waits_is_booked(self):
        await self.back_up_a_postponed_debit()
        await self.restore()
        await self.at(self.bank).book("ann", "open")
        self.assertEqual(await self.outcome(), "paid")
        self.assertEqual(await self.at(self.bank).read("ann"), "open debit")

    async def test_the_doctor_names_an_absent_asker_and_the_operator_ends_the_wait(self):
        await self.back_up_a_postponed_debit()
        await self.b.stop()
        await self.restore()
        self.assertEqual(await self.at(self.bank).book("ann", "open"), "open")
        self.assertEqual(await self.at(self.bank).read("ann"), "open")
        self.assertIn(self.asker, (await self.findings("restore"))[0])
        await self.shell("engine", "resume", "bank", "--end-waiting")
        self.assertEqual(len(await self.dead_letters()), 1)
        self.assertEqual(await self.findings("restore"), [])

    async def spread(self, at):
        await self.shell("engine", "spread", "--from", self.bank, "--to", self.bank, self.other, at=at)

    async def back_up_before_a_spread(self, at="b", **options):
        """Returns a key that has moved since the backup, and one that has stayed."""
        node = getattr(self, at)
        self.other = await self.open(node, "other", **options)
        both = [self.bank, self.other]
        moved, stayed = (next(key for key in map(str, itertools.count()) if hanse.engine_for(key, both) == engine)
                         for engine in (self.other, self.bank))
        for key in (moved, stayed):
            await self.at(self.bank).book(key, "monday")
        await self.back_up()
        await self.spread("a")
        await self.spread(at)
        self.assertEqual(await self.until(lambda: self.has_finished("other", at)), True)
        await self.at(self.other, node).book(moved, " tuesday")
        return moved, stayed

    async def has_finished(self, name, at):
        return (await self.report("engine", "spread", name, at=at))["engines"][0]["stage"] == "finished"

    async def check_that_only_the_new_copy_acts(self, moved, stayed):
        self.assertEqual((await self.error_of(self.at(self.bank).book(moved, " twice"))).code, "table_full")
        self.assertEqual(await self.at(self.bank).read(stayed), "monday")
        self.assertIn(self.other, (await self.findings("restore"))[0])
        await self.spread("a")
        self.assertEqual((await self.error_of(self.at(self.bank).book(moved, " twice"))).code, "table_full")
        await self.shell("engine", "object", "bank", moved, "--erase")
        await self.until(lambda: self.has_finished("bank", "a"))
        self.assertEqual(await self.at(self.bank).read(moved), "monday tuesday")
        self.assertEqual(await self.findings("restore"), [])

    async def test_an_object_that_has_moved_does_not_act_at_a_restored_node(self):
        keys = await self.back_up_before_a_spread()
        await self.restore()
        await self.check_that_only_the_new_copy_acts(*keys)

    async def test_an_object_that_has_moved_does_not_act_at_a_restored_engine(self):
        keys = await self.back_up_before_a_spread()
        restore = self.command("engine", "restore", "bank", "--from", self.folder / "monday")
        said = await asyncio.to_thread(subprocess.run, restore, capture_output=True, text=True, check=True)
        self.assertIn("must start it again", said.stderr)
        await self.open(self.a, "bank")
        await self.check_that_only_the_new_copy_acts(*keys)

    async def check_that_it_waits(self, key):
        self.assertEqual((await self.error_of(self.at(self.bank).book(key, " twice"))).code, "table_full")
        self.assertIn(self.other, (await self.findings("restore"))[0])

    async def start_witness(self):
        """The node c has no engine. It hears of all that a advertises."""
        self.c = await self.start("c")
        await self.shell("add", (await self.c.status())["ticket"])

    async def restore_while_the_other_engine_is_away(self, **options):
        await self.start_witness()
        moved, stayed = await self.back_up_before_a_spread(**options)
        await self.b.stop()
        await self.restore()
        await self.shell("add", (await self.c.status())["ticket"])
        await self.check_that_it_waits(moved)
        self.assertEqual(await self.at(self.bank).read(stayed), "monday")
        return moved, stayed

    async def test_any_peer_tells_of_the_resharding_also_if_rules_hide_the_engines(self):
        self.rules = {"callers": {"identities": [await self.open(self.b, "shop", Shop)]}}
        await self.shell("engine", "stop", "bank")
        await self.open(self.a, "bank", **self.rules)
        await self.restore_while_the_other_engine_is_away(**self.rules)

    async def check_that_it_acts(self):
        self.assertEqual(await self.at(self.bank).book("ann", " tuesday"), "monday tuesday")
        self.assertEqual(await self.findings("restore"), [])

    async def test_an_engine_that_was_never_resharded_acts_while_an_engine_with_its_protocol_is_away(self):
        await self.until_listed(await self.open(self.b, "other"), at="a")
        await self.at(self.bank).book("ann", "monday")
        await self.back_up()
        await self.b.stop()
        await self.restore()
        await self.check_that_it_acts()

    async def test_an_engine_acts_at_once_after_a_restore_from_after_its_resharding(self):
        await self.back_up_before_a_spread()
        await self.until(lambda: self.has_finished("bank", "a"))
        shutil.rmtree(self.folder / "monday")
        await self.back_up()
        await self.shell("engine", "stop", "other", at="b")
        await self.restore()
        stayed = next(key for key in map(str, itertools.count(100)) if hanse.engine_for(key, [self.bank, self.other]) == self.bank)
        self.assertEqual(await self.at(self.bank).book(stayed, "open"), "open")
        self.assertEqual(await self.findings("restore"), [])

    async def test_a_restored_engine_knows_of_a_resharding_with_a_stopped_sibling_on_its_own_node(self):
        moved, _ = await self.back_up_before_a_spread("a")
        await self.shell("engine", "stop", "other")
        await self.shell("engine", "restore", "bank", "--from", self.folder / "monday")
        await self.shell("engine", "rekey", "bank", fails=True)
        await self.open(self.a, "bank")
        await self.check_that_it_waits(moved)

    async def test_a_moved_object_does_not_act_if_the_spread_is_repeated_before_its_sibling_is_back(self):
        moved, stayed = await self.restore_while_the_other_engine_is_away()
        await self.spread("a")
        self.b = await self.start("b")
        await self.open(self.b, "other")
        await self.shell("add", (await self.b.status())["ticket"])
        await self.check_that_only_the_new_copy_acts(moved, stayed)

    async def test_a_payment_to_a_stale_copy_is_not_confirmed_and_reaches_the_moved_object(self):
        self.other, payer = await self.open(self.b, "other"), await self.open(self.b, "payer")
        moved = next(key for key in map(str, itertools.count()) if hanse.engine_for(key, [self.bank, self.other]) == self.other)
        await self.at(self.bank).book(moved, "monday")
        await self.shell("send", "bank", "--protocol", "bank/1.0", "--body", json.dumps(["hold", moved]), "--reliable")
        await self.at(self.bank).book(moved, "!")  # so the object has yet to try its postponed message again
        await self.back_up()
        for node in "ab":
            await self.spread(node)
        await self.until(lambda: self.has_finished("other", "b"))
        await self.restore()
        await self.until(lambda: self.findings("restore"))
        await self.at(payer, self.b).pay("x", self.bank, moved, " salary")
        await self.until(lambda: asyncio.sleep(0, "this engine was restored" in (self.folder / "a/log").read_text()))
        await self.spread("a")
        await self.shell("engine", "object", "bank", moved, "--erase")

        async def is_paid():
            return await self.at(self.other).read(moved) == "monday! salary"

        await self.until(is_paid)

    async def test_an_engine_that_was_empty_at_the_backup_takes_no_key_before_the_spread_is_repeated(self):
        self.other = await self.open(self.b, "other")
        both = [self.bank, self.other]
        keys = {hanse.engine_for(key, both): key for key in map(str, range(64))}
        await self.at(self.other).book(keys[self.other], "monday")
        await self.back_up()
        grow = "engine", "spread", "--from", self.other, "--to", *both
        for node in "ab":
            await self.shell(*grow, at=node)
        await self.until(lambda: self.has_finished("other", "b"))
        await self.restore()
        for key in keys.values():
            await self.check_that_it_waits(key)
        await self.shell(*grow)
        await self.until(lambda: self.has_finished("bank", "a"))
        self.assertEqual([await self.at(self.bank).book(keys[engine], "!") for engine in both], ["!", "monday!"])

    async def check_that_it_stays_closed(self, moved):
        await asyncio.sleep(4)  # for the next offer of the old copy
        self.assertEqual(await self.at(self.other).read(moved), "")
        await self.check_that_it_waits(moved)

    async def test_an_object_that_has_moved_and_ended_comes_back_only_if_the_operator_ends_the_wait(self):
        moved, _ = await self.back_up_before_a_spread()
        await self.at(self.other).close(moved)
        await self.restore()
        await self.spread("a")
        await self.check_that_it_stays_closed(moved)
        await self.shell("engine", "resume", "bank", "--end-waiting")
        self.assertEqual(await self.until(lambda: self.at(self.other).read(moved)), "monday")

    async def restore_a_second_object(self):
        moved, _ = await self.back_up_before_a_spread()
        await self.restore()
        await self.spread("a")

        async def is_disputed():
            return (await self.report("engine", "spread", "other", at="b"))["engines"][0]["keys"]

        await self.until(is_disputed)
        return moved

    async def test_an_object_that_ends_beside_its_restored_copy_does_not_come_back(self):
        moved = await self.restore_a_second_object()
        await self.at(self.other).close(moved)
        await self.check_that_it_stays_closed(moved)
        await self.shell("engine", "object", "bank", moved, "--erase")
        await self.until(lambda: self.has_finished("bank", "a"))
        await self.until(lambda: self.has_finished("other", "b"))

    async def test_the_operator_may_choose_the_restored_copy_of_an_object(self):
        moved = await self.restore_a_second_object()
        await self.shell("engine", "object", "other", moved, "--erase", at="b")
        self.assertEqual(await self.until(lambda: self.at(self.other).read(moved)), "monday")

    async def test_a_restored_engine_takes_the_next_spread_only_without_its_copies_of_moved_objects(self):
        moved, stayed = await self.back_up_before_a_spread()
        await self.restore()
        await self.check_that_it_waits(moved)
        third = await self.open(self.b, "third")
        replace = "engine", "spread", "--from", self.bank, self.other, "--to", third
        self.assertIn(f'"{moved}"', await self.shell(*replace, fails=True))
        await self.shell("engine", "object", "bank", moved, "--erase")
        for node in "ab":
            await self.shell(*replace, at=node)
        await self.until(lambda: self.has_finished("bank", "a"))
        self.assertEqual([await self.at(third).read(key) for key in (moved, stayed)], ["monday tuesday", "monday"])
        self.assertEqual(await self.findings("restore"), [])

    async def test_an_engine_that_is_newer_than_the_restore_waits_for_nobody(self):
        await self.restore_while_the_other_engine_is_away()
        self.assertEqual(await self.at(await self.open(self.a, "new")).book("ann", "open"), "open")

    async def test_a_copy_that_reaches_no_informed_peer_acts_until_one_links(self):
        moved, stayed = await self.back_up_before_a_spread()
        await self.b.stop()
        await self.restore()
        self.assertEqual(await self.at(self.bank).read(moved), "monday")
        self.b = await self.start("b")
        await self.shell("add", (await self.b.status())["ticket"])
        await self.until(lambda: self.findings("restore"))
        await self.check_that_it_waits(moved)
        await self.open(self.b, "other")
        await self.check_that_only_the_new_copy_acts(moved, stayed)

    async def test_a_node_that_the_backup_does_not_know_tells_of_the_resharding_when_it_links(self):
        keys = [str(i) for i in range(20)]
        for key in keys:
            await self.at(self.bank).book(key, "monday")
        await self.back_up()
        c = await self.start("c")
        await self.meet(self.a, c)
        self.other = await self.open(c, "other")
        for node in "ac":
            await self.spread(node)
        await self.until(lambda: self.has_finished("other", "c"))
        moved = next(key for key in keys if hanse.engine_for(key, [self.bank, self.other]) == self.other)
        await self.b.stop()
        await self.restore()
        await self.meet(c, self.a)  # the backup does not know that c was added
        await self.until(lambda: self.findings("restore"))
        self.assertEqual((await self.error_of(self.at(self.bank, c).book(moved, " twice"))).code, "table_full")

    async def test_siblings_from_one_backup_both_learn_of_a_later_resharding(self):
        await self.start_witness()
        twin, self.other = await self.open(self.a, "twin"), await self.open(self.b, "other")
        before, after = [self.bank, twin], [self.bank, twin, self.other]
        moved = next(key for key in map(str, itertools.count())
                     if (hanse.engine_for(key, before), hanse.engine_for(key, after)) == (self.bank, self.other))
        await self.shell("engine", "spread", "--from", self.bank, "--to", *before)
        for name in "bank", "twin":
            await self.until(lambda name=name: self.has_finished(name, "a"))
        await self.at(self.bank).book(moved, "monday")
        await self.back_up()
        for node in "ab":
            await self.shell("engine", "spread", "--from", *before, "--to", *after, at=node)
        await self.until(lambda: self.has_finished("other", "b"))
        await self.b.stop()
        await self.restore()
        await self.open(self.a, "twin")
        self.assertEqual((await self.error_of(self.at(self.bank).book(moved, " twice"))).code, "table_full")
        await self.until(lambda: self.findings("restore"))
        self.assertEqual(len(await self.findings("restore")), 2)

    async def test_the_operator_ends_the_wait_for_good(self):
        moved, _ = await self.restore_while_the_other_engine_is_away()
        self.assertIn("`hanse engine resume bank --end-waiting`", await self.shell("node", "doctor"))
        await self.shell("engine", "resume", "bank", "--end-waiting")
        await self.open(self.a, "bank")
        self.assertEqual(await self.at(self.bank).read(moved), "monday")
        self.assertEqual(await self.findings("restore"), [])

    async def test_the_states_of_a_backup_are_read_without_a_node(self):
        for key in "ann", "bob":
            await self.at(self.bank).book(key, "monday")
        exported = await self.shell("engine", "states", "bank")
        await self.back_up()
        await self.at(self.bank).book("ann", " tuesday")
        read = "engine", "states", "--from", self.folder / "monday"
        self.assertEqual(await self.shell(*read, "bank", at="nowhere"), exported)
        self.assertEqual(await self.shell(*read, self.bank, "--prefix", "b", at="nowhere"), exported.splitlines(True)[1])
        self.assertIn("no engine is called till", await self.shell(*read, "till", at="nowhere", fails=True))

    async def test_the_doctor_names_messages_for_a_retired_key_and_the_operator_makes_them_dead_letters(self):
        other = await self.open(self.b, "other")
        await self.at(other).book("ann", "open")
        await self.shell("engine", "stop", "other", at="b")
        await self.at(self.bank).pay("x", other, "ann", " salary")
        self.assertEqual(await self.findings("messages"), [])
        await self.shell("engine", "rekey", "other", at="b")
        self.assertIn(other, (await self.until(lambda: self.findings("messages")))[0])
        await self.shell("engine", "resume", "bank", "--end-waiting")
        self.assertIn("key was retired", (await self.dead_letters())[0]["reason"])

    async def test_the_doctor_names_an_engine_that_could_not_start_until_it_runs(self):
        class Broken(Bank):
            def __init__(self, context):
                raise hanse.Error("bad_config", "the vault is locked")

        with self.assertRaises(hanse.Error):
            await self.a.durable_engine("bank/1.0", name="bank")(Broken)
        self.assertIn("the vault is locked", (await self.until(lambda: self.findings("engine")))[0])
        await self.open(self.a, "bank")
        await self.shell("engine", "stop", "bank")
        self.assertEqual(await self.findings("engine"), [])

    async def test_the_doctor_names_an_engine_of_the_node_whose_key_is_lost(self):
        await self.shell("engine", "spawn", "sums", "--type", "calculator")
        await self.a.stop()
        (self.folder / "a/data/engines/sums.key").unlink()
        self.a = await self.start("a")
        self.assertIn("sums could not start", (await self.findings("engine"))[0])

    async def test_the_doctor_names_an_engine_that_an_interrupted_move_has_left_nowhere(self):
        await self.at(self.bank).book("ann", "monday")
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/control.sock")
        request = {"command": "export_engine", "engine": "bank", "to": (await self.b.status())["identity"]}
        writer.write(json.dumps(request).encode() + b"\n")
        self.assertTrue(json.loads(await reader.readline())["ok"])
        writer.close()
        self.assertIn("repeat that move", (await self.findings("engine"))[0])
        await self.shell("engine", "move", "bank", "--to", self.folder / "b/data/control.sock")
        self.assertEqual(await self.findings("engine"), [])

    async def test_the_doctor_names_a_retired_key_that_is_back_until_it_is_retired_again(self):
        await self.shell("engine", "spawn", "sums", "--type", "calculator")
        await self.back_up()
        later = (await self.report("engine", "rekey", "sums"))["identity"]
        await self.until_listed(later, at="b")
        self.assertIn("rekey", await self.restore())
        self.assertIn("`hanse engine rekey sums`", (await self.until(lambda: self.findings("retired_key")))[0])
        await self.a.stop()
        self.a = await self.start("a")
        self.assertIn("`hanse engine rekey sums`", (await self.until(lambda: self.findings("retired_key")))[0])
        await self.shell("engine", "rekey", "sums")
        self.assertEqual(await self.findings("retired_key"), [])

    async def check_that_it_cannot_escape(self, reason):
        self.assertIn(reason, await self.shell("engine", "export", "bank", "--out", self.folder / "bank", fails=True))
        self.assertIn(reason, await self.shell("engine", "rekey", "bank", fails=True))
        self.assertIn(reason, (await self.findings("engine"))[0])

    async def test_the_restored_copy_of_an_engine_that_has_moved_is_fenced_before_its_program_starts(self):
        await self.at(self.bank).book("ann", "monday")
        await self.back_up()
        await self.shell("engine", "move", "bank", "--to", self.folder / "b/data/control.sock")
        await self.open(self.b, "bank")
        await self.restore(opens=False)
        await self.check_that_it_cannot_escape("out of date")
        self.assertEqual(await self.at(self.bank).book("ann", " tuesday"), "monday tuesday")

    async def test_an_empty_copy_does_not_replace_an_engine_that_has_moved_before_its_first_booking(self):
        await self.back_up()
        await self.shell("engine", "move", "bank", "--to", self.folder / "b/data/control.sock")
        await self.at(await self.open(self.b, "bank"), self.b).book("ann", "tuesday")
        await self.restore(opens=False)
        await self.until_listed(await self.open(self.b, "shop", Shop), at="a")
        self.assertEqual((await self.error_of(self.open(self.a, "bank"))).code, "stale")
        self.assertEqual(await self.at(self.bank).read("ann"), "tuesday")

    async def back_up_before_a_rekey(self):
        await self.at(self.bank).book("ann", "monday")
        await self.back_up()
        await self.shell("engine", "stop", "bank")
        await self.shell("engine", "rekey", "bank")
        return await self.open(self.a, "bank")

    async def check_that_the_restored_key_is_fenced(self, later):
        await self.until_listed(later, at="b")
        await self.restore(opens=False)
        await self.shell("add", (await self.b.status())["ticket"])
        await self.until_listed(await self.open(self.b, "shop", Shop), at="a")
        await self.check_that_it_cannot_escape("its key was retired")
        refusal = await self.error_of(self.open(self.a, "bank"))
        self.assertEqual(refusal.code, "stale")
        self.assertIn("its key was retired", str(refusal))

    async def test_a_retired_key_does_not_run_beside_an_engine_that_has_moved_away(self):
        later = await self.back_up_before_a_rekey()
        await self.shell("engine", "move", "bank", "--to", self.folder / "b/data/control.sock")
        await self.open(self.b, "bank")
        await self.check_that_the_restored_key_is_fenced(later)
        self.assertEqual(await self.at(later).book("ann", " tuesday"), "monday tuesday")

    async def test_a_peer_that_was_away_at_the_rekey_fences_the_retired_key_until_the_operator_takes_over(self):
        await self.b.stop()
        later = await self.back_up_before_a_rekey()
        self.b = await self.start("b")
        await self.shell("add", (await self.b.status())["ticket"])
        await self.check_that_the_restored_key_is_fenced(later)
        await self.shell("engine", "resume", "bank", "--take-over")
        self.assertEqual(await self.at(await self.open(self.a, "bank")).read("ann"), "monday")


if __name__ == "__main__":
    unittest.main()
