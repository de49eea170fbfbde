"""What a restored node asks before it acts, and what it tells its operator. Usage: run.sh HANSE restores_test.py"""

import asyncio
import itertools
import json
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

    async def restore_while_the_other_engine_is_away(self, at="b", **options):
        moved, stayed = await self.back_up_before_a_spread(at, **options)
        await getattr(self, at).stop()
        await self.restore()
        await self.check_that_it_waits(moved)
        return moved, stayed

    async def test_objects_wait_for_an_absent_engine_whose_node_was_never_added(self):
        self.c = await self.start("c")
        await self.shell("add", (await self.a.status())["ticket"], at="c")
        await self.restore_while_the_other_engine_is_away("c")

    async def test_objects_wait_for_an_absent_engine_if_the_rules_of_both_hide_them(self):
        self.rules = {"callers": {"identities": [await self.open(self.b, "shop", Shop)]}}
        await self.shell("engine", "stop", "bank")
        await self.open(self.a, "bank", **self.rules)
        await self.restore_while_the_other_engine_is_away(**self.rules)

    async def test_objects_of_an_open_engine_go_on_while_a_hidden_engine_of_another_kind_is_away(self):
        await self.open(self.b, "shop", Shop, callers={"identities": [self.bank]})
        await self.at(self.bank).book("ann", "monday")
        await self.until_listed("shop", at="a")
        await self.back_up()
        await self.b.stop()
        await self.restore()
        self.assertEqual(await self.at(self.bank).read("ann"), "monday")
        self.assertEqual(await self.findings("restore"), [])

    async def test_an_engine_whose_rules_hide_it_is_asked_for_the_keys(self):
        moved, stayed = await self.back_up_before_a_spread(callers={"identities": [await self.open(self.b, "shop", Shop)]})
        await self.restore()
        await self.until(lambda: self.findings("restore"))
        await self.check_that_it_waits(moved)
        self.assertEqual(await self.at(self.bank).read(stayed), "monday")

    async def test_a_restored_engine_waits_for_a_stopped_sibling_on_its_own_node(self):
        moved, _ = await self.back_up_before_a_spread("a")
        await self.shell("engine", "stop", "other")
        await self.shell("engine", "restore", "bank", "--from", self.folder / "monday")
        await self.open(self.a, "bank")
        await self.check_that_it_waits(moved)

    async def test_a_moved_object_does_not_act_if_the_spread_is_repeated_before_its_sibling_is_back(self):
        moved, stayed = await self.restore_while_the_other_engine_is_away()
        await self.spread("a")
        self.b = await self.start("b")
        await self.open(self.b, "other")
        await self.shell("add", (await self.b.status())["ticket"])

        async def has_answer():
            return not any("may have taken" in says for says in await self.findings("restore"))

        await self.until(has_answer)
        await self.check_that_only_the_new_copy_acts(moved, stayed)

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

    async def test_objects_wait_for_an_absent_engine_that_may_have_their_keys(self):
        keys = await self.restore_while_the_other_engine_is_away()
        self.b = await self.start("b")
        await self.shell("add", (await self.b.status())["ticket"])
        self.assertEqual((await self.error_of(self.at(self.bank).book(keys[0], " twice"))).code, "table_full")
        await self.open(self.b, "other")

        async def knows_of_the_spread():
            return any("resharding" in says for says in await self.findings("restore"))

        await self.until(knows_of_the_spread)
        await self.check_that_only_the_new_copy_acts(*keys)

    async def test_objects_wait_while_only_the_program_of_that_engine_is_away(self):
        moved, _ = await self.back_up_before_a_spread()
        await self.b.stop()
        self.b = await self.start("b")
        await self.restore()
        await self.shell("add", (await self.b.status())["ticket"])
        self.assertEqual((await self.error_of(self.at(self.bank).book(moved, " twice"))).code, "table_full")

    async def test_an_engine_that_is_newer_than_the_backup_is_asked_as_soon_as_its_node_links(self):
        keys = [str(i) for i in range(20)]
        for key in keys:
            await self.at(self.bank).book(key, "monday")
        await self.back_up()
        self.other = await self.open(self.b, "other")
        for node in "ab":
            await self.spread(node)
        await self.until(lambda: self.has_finished("other", "b"))
        moved = next(key for key in keys if hanse.engine_for(key, [self.bank, self.other]) == self.other)
        await self.b.stop()
        await self.restore()
        await self.at(self.bank).read(moved)
        await asyncio.sleep(5)  # the engine searches less and less often
        self.b = await self.start("b")
        await self.open(self.b, "other")
        await self.shell("add", (await self.a.status())["ticket"], at="b")
        self.assertEqual((await self.error_of(self.at(self.bank, self.b).book(moved, " twice"))).code, "table_full")

    async def test_a_sibling_on_a_node_that_the_backup_does_not_know_is_asked_when_that_links(self):
        keys = [str(i) for i in range(20)]
        for key in keys:
            await self.at(self.bank).book(key, "monday")
        await self.back_up()
        c = await self.start("c")
        await self.shell("add", (await c.status())["ticket"])
        self.other = await self.open(c, "other")
        for node in "ac":
            await self.spread(node)
        await self.until(lambda: self.has_finished("other", "c"))
        moved = next(key for key in keys if hanse.engine_for(key, [self.bank, self.other]) == self.other)
        await self.b.stop()
        await self.restore()
        await asyncio.sleep(8)  # the engine searches less and less often
        await self.shell("add", (await self.a.status())["ticket"], at="c")
        self.assertEqual((await self.error_of(self.at(self.bank, c).book(moved, " twice"))).code, "table_full")

    async def test_siblings_from_one_backup_do_not_vouch_for_each_other(self):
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
        await asyncio.sleep(3)  # for the next round of questions
        self.assertEqual((await self.error_of(self.at(self.bank).book(moved, " twice"))).code, "table_full")

    async def test_objects_go_on_if_an_engine_with_the_same_protocol_shares_no_keys(self):
        await self.open(self.b, "other")
        await self.at(self.bank).book("ann", "monday")
        await self.back_up()
        await self.restore()
        self.assertEqual(await self.at(self.bank).read("ann"), "monday")
        self.assertEqual(await self.findings("restore"), [])

    async def test_the_operator_ends_the_wait_for_an_absent_engine(self):
        _, stayed = await self.restore_while_the_other_engine_is_away()
        self.assertIn("`hanse engine resume bank --end-waiting`", await self.shell("node", "doctor"))
        await self.shell("engine", "resume", "bank", "--end-waiting")
        self.assertEqual(await self.at(self.bank).read(stayed), "monday")
        self.assertEqual(await self.findings("restore"), [])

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
