"""Reading the state of an object never writes, and never loses a part. Usage: run.sh HANSE states_test.py. HANSE_SEED repeats a run."""

import asyncio
import collections
import dataclasses
import json
import logging
import os
import random
import subprocess
import unittest
from typing import NamedTuple

import hanse
from kit import NodeTest

SEED = int(os.environ.get("HANSE_SEED") or random.getrandbits(32))
logging.getLogger("hanse").setLevel(logging.CRITICAL)


# [upgrade]
@dataclasses.dataclass
class Account:
    cents: int = 0

    @staticmethod
    def upgrade_stored(stored: dict[str, int]) -> "Account":
        return Account(cents=100 * stored["euros"])
# [upgrade]


def record(**fields):
    """Returns a dataclass with a field of each type, whose default is an empty value."""
    defaults = [(name, kind, dataclasses.field(default_factory=kind)) for name, kind in fields.items()]
    return dataclasses.make_dataclass("Record", defaults)


def keeper(state, how):
    class Keeper:
        def __init__(self, context):
            pass

        def put(self, caller, o: hanse.Object[state], value) -> None:
            o.state = value

        def get(self, caller, o: hanse.Object[state]):
            return (o.state,)

        def change(self, caller, o: hanse.Object[state]) -> None:
            how(o)

        def add(self, caller, o: hanse.Object[state], amount: int) -> None:
            o.state += amount

        def add_half_later(self, caller, o: hanse.Object[state], amount: int) -> None:
            o.set_timer("half", 0, self.add, amount / 2)

    return Keeper


class Versions(random.Random):
    """Generates the forms of states, and their next versions. A form is `int`, `str`, a list of one form, or a dict of forms."""

    def form(self, depth=2):
        if depth == 0 or self.random() < 0.2:
            return self.choice([int, str])
        return [self.form(depth - 1)] if self.random() < 0.3 else {name: self.form(depth - 1) for name in self.sample("abcd", 2)}

    def changed(self, form):
        if isinstance(form, list) and self.random() < 0.8:
            return [self.changed(form[0])]
        if not isinstance(form, dict):
            return self.choice([int, str])
        name = self.choice(list(form))
        rest = {other: inner for other, inner in form.items() if other != name}
        return self.choice([rest, {**rest, "renamed": form[name]}, {**form, "added": int}, {"added": str, **form},
                            {**form, name: self.changed(form[name])}, {**form, name: self.changed(form[name])}, int])

    def value(self, form):
        if isinstance(form, dict):
            return {name: self.value(inner) for name, inner in form.items()}
        return [self.value(form[0])] if isinstance(form, list) else form(self.randrange(1, 100))


def type_of(form):
    if isinstance(form, dict):
        return record(**{name: type_of(inner) for name, inner in form.items()})
    return list[type_of(form[0])] if isinstance(form, list) else form


def holds(newer, older):
    """Whether one form has a place for each part of another."""
    if isinstance(newer, dict) and isinstance(older, dict):
        return all(name in newer and holds(newer[name], inner) for name, inner in older.items())
    return holds(newer[0], older[0]) if isinstance(newer, list) and isinstance(older, list) else newer == older


def lacks_a_field(form, other):
    if isinstance(form, dict) and isinstance(other, dict):
        return any(name not in form or lacks_a_field(form[name], inner) for name, inner in other.items())
    return isinstance(form, list) and isinstance(other, list) and lacks_a_field(form[0], other[0])


class States(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()

    async def version(self, state, how=None):
        return self.node.remote(await self.node.durable_engine("keeper/1.0", name="keeper")(keeper(state, how)), timeout=60)

    async def release(self):
        (self.folder / "released.json").write_text(await self.shell("--json", "engine", "describe", "keeper"))

    async def fits(self):
        command = self.command("--json", "engine", "fits", self.folder / "released.json", "keeper")
        return json.loads((await asyncio.to_thread(subprocess.run, command, capture_output=True)).stdout)["fits"]

    async def test_a_new_version_reads_a_state_whole_or_refuses_it_and_the_shell_says_which(self):
        draw = Versions(SEED)
        for key in map(str, range(16)):
            older = draw.form()
            newer, value = draw.changed(older), draw.value(older)
            with self.subTest(older=older, newer=newer):
                await (await self.version(type_of(older))).put(key, value)
                await self.release()
                engine = await self.version(type_of(newer))
                self.assertEqual(await self.fits(), holds(newer, older))
                if lacks_a_field(newer, older) and lacks_a_field(older, newer):
                    self.assertEqual((await self.error_of(engine.get(key))).code, "schema_mismatch")
                else:
                    await engine.get(key)
                self.assertEqual(await (await self.version(type_of(older))).get(key), value)

    async def test_the_shell_knows_that_a_new_field_which_may_be_none_needs_a_default(self):
        def state(*more):
            return dataclasses.make_dataclass("State", [("item", dataclasses.make_dataclass("Item", [("a", int), *more]), None)])

        await self.version(state())
        await self.release()
        for field, fits in (("b", int | None), False), (("b", int | None, None), True):
            await self.version(state(field))
            self.assertEqual(await self.fits(), fits)

    async def test_a_type_upgrades_a_state_which_is_stored_with_the_first_change(self):
        older = record(main=record(euros=int), others=list)
        for key, newer in enumerate((Account, Account | str)):
            newer = dataclasses.make_dataclass("Record", [("main", newer, None), ("others", list, None)])
            await (await self.version(older)).put(str(key), {"main": {"euros": 7}, "others": []})
            self.assertEqual((await (await self.version(newer)).get(str(key)))["main"], {"cents": 700})
            self.assertEqual((await (await self.version(older)).get(str(key)))["main"], {"euros": 7})
        await (await self.version(record(euros=int))).put("k", {"euros": 7})
        await self.release()
        engine = await self.version(Account)
        self.assertTrue(await self.fits())
        await engine.put("k", Account(701))
        self.assertIn("lacks the stored field cents", (await self.error_of((await self.version(record(euros=int))).get("k"))).detail)

    async def test_a_field_that_a_type_has_dropped_stays_in_the_state(self):
        def drop_first(o):
            o.state = dataclasses.replace(o.state, parts=o.state.parts[1:])
            o.state.parts[0].sum += 10

        older = record(fax=str, parts=list[record(sum=int, note=str)])
        await (await self.version(older)).put("k", {"fax": "555", "parts": [{"sum": 1, "note": "a"}, {"sum": 2, "note": "b"}]})
        engine = await self.version(record(parts=list[record(sum=int)]), drop_first)
        await engine.change("k")
        self.assertEqual(await engine.get("k"), {"parts": [{"sum": 12}]})
        self.assertEqual(await (await self.version(older)).get("k"), {"fax": "555", "parts": [{"sum": 12, "note": "b"}]})

    async def test_a_type_may_drop_a_field_and_add_one_that_cannot_be_its_new_name(self):
        older = record(fax=str, sum=int)
        for key, (fax, added) in enumerate((("555", int), ("", str))):
            await (await self.version(older)).put(str(key), {"fax": fax, "sum": 1})
            await (await self.version(record(sum=int, added=added), lambda o: setattr(o.state, "sum", 2))).change(str(key))
            self.assertEqual(await (await self.version(older)).get(str(key)), {"fax": fax, "sum": 2})

    async def test_a_nested_dataclass_that_is_replaced_keeps_its_unknown_fields(self):
        def replace(o):
            o.state.inner = dataclasses.replace(o.state.inner, sum=2)

        older = record(inner=record(sum=int, fax=str))
        await (await self.version(older)).put("k", {"inner": {"sum": 1, "fax": "555"}})
        await (await self.version(record(inner=record(sum=int)), replace)).change("k")
        self.assertEqual(await (await self.version(older)).get("k"), {"inner": {"sum": 2, "fax": "555"}})

    async def test_a_field_that_may_have_become_a_list_or_a_part_of_a_dataclass_is_refused(self):
        await (await self.version(record(email=str))).put("k", {"email": "a@example.org"})
        for newer in record(emails=list[str]), record(contact=record(email=str)):
            self.assertIn("lacks the stored field email", (await self.error_of((await self.version(newer)).get("k"))).detail)

    async def test_an_item_of_a_list_may_not_drop_a_field_and_add_one(self):
        await (await self.version(list[record(zip=str)])).put("k", [{"zip": "555"}])
        self.assertIn("lacks the stored field zip", (await self.error_of((await self.version(list[record(code=int)])).get("k"))).detail)

    async def test_a_field_that_has_moved_is_refused_or_upgraded(self):
        await (await self.version(record(inner=record(a=int, b=int)))).put("k", {"inner": {"a": 1, "b": 2}})
        moved = await self.version(record(inner=record(a=int), b=int))
        self.assertIn("lacks the stored field b", (await self.error_of(moved.get("k"))).detail)
        added = record(inner=record(a=int))
        added.upgrade_stored = lambda stored: {"inner": {"a": sum(stored["inner"].values())}}
        self.assertEqual(await (await self.version(added)).get("k"), {"inner": {"a": 3}})

    async def test_a_number_becomes_the_declared_type_if_that_loses_nothing(self):
        self.assertEqual(repr(hanse.convert([5.0, 1, 0], tuple[int, bool, bool])), "(5, True, False)")
        for value, declared in (2.5, int), (1e300, int), (float("nan"), int), (2, bool), ("1", bool):
            self.assertRaises(hanse.Error, hanse.convert, value, declared)
        engine = await self.version(int)
        for amount, half in (10, "5"), (5, "2.5"):  # an object's own timer keeps any number
            await engine.add_half_later(half, amount)
            async with asyncio.timeout(60):
                while not (total := await engine.get(half)):
                    pass
            self.assertEqual(repr(total), half)

    async def test_a_tuple_keeps_the_places_of_its_fields(self):
        class Older(NamedTuple):
            x: int = 0
            y: int = 0

        class Swapped(NamedTuple):
            y: int = 0
            x: int = 0

        await (await self.version(Older)).put("k", [1, 2])
        await self.release()
        await self.version(Swapped)
        self.assertFalse(await self.fits())
        shorter = await self.version(collections.namedtuple("Shorter", ["x"], defaults=[0]))
        self.assertIn("2 are stored", (await self.error_of(shorter.get("k"))).detail)

    async def test_a_handler_cannot_store_what_the_next_one_could_not_read(self):
        engine = await self.version(record(sum=int))
        for value in ({"sum": 2.5}, {"sum": None}, {"sum": "seven"}, {"sum": 7}):
            await engine.put("k", value)
            self.assertEqual(await engine.get("k"), value)
        self.assertIn("has left the object", (await self.error_of(engine.put("k", {"total": 8}))).detail)
        self.assertEqual(await engine.get("k"), {"sum": 7})

    async def test_a_stored_value_of_another_type_reaches_the_handler_with_one_warning(self):
        for value in ("seven", 2.5, None):
            await (await self.version(record(sum=object))).put("k", {"sum": value})
            engine = await self.version(record(sum=int))
            with self.assertLogs("hanse", "WARNING") as logs:
                self.assertEqual([await engine.get("k"), await engine.get("k")], [{"sum": value}] * 2)
            [warning] = logs.output
            self.assertIn("Record.sum: expected int64", warning)

    async def test_a_class_that_upgrades_neither_gets_nor_stores_a_value_of_another_type(self):
        @dataclasses.dataclass
        class Sum:
            sum: int = 0

            @staticmethod
            def upgrade_stored(stored):
                return Sum(int(stored["sum"]))

        older = await self.version(record(main=record(sum=str)))
        for text in ("7", "seven"):
            await older.put(text, {"main": {"sum": text}})
        engine = await self.version(record(main=Sum))
        self.assertEqual((await self.error_of(engine.get("seven"))).code, "schema_mismatch")
        self.assertIn("has left the object", (await self.error_of(engine.put("7", {"main": {"sum": "8"}}))).detail)
        self.assertEqual(await engine.get("7"), {"main": {"sum": 7}})


if __name__ == "__main__":
    print("seed", SEED, flush=True)
    unittest.main(verbosity=2)
