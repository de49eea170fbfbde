"""Versions of a type in both languages: each reads the others, and keeps the fields that it does not know.

Usage: run.sh HANSE evolution_test.py PLUGIN. HANSE_SEED repeats the drawn routes.
"""

import asyncio
import copy
import dataclasses
import json
import os
import random
import sys
import typing
import unittest

import hanse
from hanse.values import pack_results, unpack
from kit import NodeTest

PLUGIN = os.path.abspath(sys.argv.pop(1))
SEED = int(os.environ.get("HANSE_SEED", random.randrange(1 << 32)))


def lot_class(version):
    crate = dataclasses.make_dataclass("Crate", [("grams", int), ("seal", str, "none")][:1 + (version > 1)], frozen=True)
    fields = [("product", str), ("hops", int, 0), ("crates", list[crate], dataclasses.field(default_factory=list)),
              ("note", str | None, None), ("allergens", str, ""), ("frozen", int | None, None)]
    return dataclasses.make_dataclass("Lot", fields[:3 + version], frozen=True)


LOTS = {version: lot_class(version) for version in (1, 2, 3)}
NUTS = {"product": "cake", "hops": 0, "crates": [{"grams": 5, "seal": "wax"}], "note": None, "allergens": "nuts", "frozen": -18}


def sent(value):
    return unpack(pack_results([value]))[0]


def station(version, topics, own):
    """Returns a station as stations.cpp has it, which keeps its lot in the store."""

    class Station:
        def __init__(self, context):
            self.context = context
            context.subscribe(topics[own], 1, handlers=["take"])

        def take(self, caller, lot: LOTS[version]):
            self.context.store["lot"] = dataclasses.replace(lot, hops=lot.hops + 1)

        def give(self, caller):
            return hanse.convert(self.context.store.get("lot", {"product": ""}), LOTS[version])

        def ship(self, caller, to: hanse.Identity):
            self.context.send(to, "station/1.0", "take", self.give(caller))

        def announce(self, caller, topic):
            self.context.publish(topics[topic], "take", self.give(caller))

    return Station


def shelf(version):
    """Returns an engine that keeps lots in the state of an object, whose class can convert earlier states."""

    @dataclasses.dataclass
    class Shelf:
        lots: list[LOTS[version]] = dataclasses.field(default_factory=list)

        @staticmethod
        def upgrade_stored(old):
            raise AssertionError(f"a present state was taken for an earlier one: {old}")

    class Shelves:
        def __init__(self, context):
            pass

        def add(self, caller, own: hanse.Object[Shelf], lot: LOTS[version]):
            own.state.lots.append(lot)

        def all(self, caller, own: hanse.Object[Shelf]):
            return own.state.lots

    return Shelves


class Dataclasses(unittest.TestCase):
    def test_a_copy_or_a_replacement_keeps_the_unknown_fields(self):
        old = hanse.convert(NUTS, LOTS[1])
        self.assertEqual(sent(copy.deepcopy(old)), NUTS)
        self.assertEqual(sent(dataclasses.replace(old, hops=2)), NUTS | {"hops": 2})

    def test_the_program_does_not_see_them(self):
        old, own = hanse.convert(NUTS, LOTS[1]), hanse.convert({"product": "cake", "crates": [{"grams": 5}]}, LOTS[1])
        self.assertEqual((old, repr(old), dataclasses.asdict(old)), (own, repr(own), dataclasses.asdict(own)))

    def test_a_new_instance_has_none(self):
        old = hanse.convert(NUTS, LOTS[1])
        self.assertNotIn("allergens", sent(LOTS[1](old.product, old.hops)))

    def test_an_optional_field_needs_no_default(self):
        self.assertIsNone(hanse.convert({"a": 1}, dataclasses.make_dataclass("New", [("a", int), ("b", str | None)])).b)

    def test_a_class_without_a_place_for_them_names_the_field_that_it_drops(self):
        with self.assertLogs("hanse") as logged:
            hanse.convert({"a": 1, "origin": 2}, dataclasses.make_dataclass("Tight", [("a", int)], slots=True))
            hanse.convert([1, 2], typing.NamedTuple("Row", [("a", int)]))
        self.assertRegex("\n".join(logged.output), "(?s)Tight drops the field 'origin'.*Row drops the field")


class Stations(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start(plugins=[PLUGIN])
        self.food = await self.node.create_domain("food")

    async def spawn(self, name, version):
        await self.shell("engine", "spawn", name, "--type", f"station{version}", "--parameters", json.dumps({"topic": name}))
        return next(e["identity"] for e in await self.node.engines() if e["name"] == name)

    def remote(self, engine):
        return self.node.remote(engine, "station/1.0", reliable=True, timeout=60)

    async def arrival(self, engine, product):
        async with asyncio.timeout(60):
            while (lot := hanse.convert(await self.remote(engine).give(), LOTS[3])).product != product:
                await asyncio.sleep(0.01)
        return lot

    async def test_a_lot_stays_whole_on_any_route_through_versions_and_languages(self):
        print("seed", SEED, flush=True)
        draw = random.Random(SEED)
        names = [f"{language}{version}" for language in ("cpp", "python") for version in LOTS]
        topics = {name: (await self.food.topic(name)).identity for name in names}
        engines = {}
        for version in LOTS:
            engines[f"cpp{version}"] = await self.spawn(f"cpp{version}", version)
            name = f"python{version}"
            engines[name] = (await self.node.durable_engine("station/1.0", name=name)(station(version, topics, name))).identity
        pairs = [[a, b] for a in names for b in names if a != b]
        for number, route in enumerate(pairs + [draw.sample(names, 5) for _ in range(20)]):
            crates = [{"grams": draw.randrange(999), "seal": draw.choice(["none", "wax"])} for _ in range(draw.randrange(3))]
            lot = hanse.convert({"product": f"lot {number}", "crates": crates, "note": draw.choice([None, "fragile"]),
                                 "allergens": draw.choice(["", "nuts"]), "frozen": draw.choice([None, 0, -18])}, LOTS[3])
            await self.remote(engines[route[0]]).take(lot)
            for hops, (here, there) in enumerate(zip(route, route[1:]), 2):
                way = draw.choice(["call", "event", "answer"])
                if way == "call":
                    await self.remote(engines[here]).ship(engines[there])
                elif way == "event":
                    await self.remote(engines[here]).announce(there)
                else:
                    await self.remote(engines[there]).take(await self.remote(engines[here]).give())
                self.assertEqual(await self.arrival(engines[there], lot.product), dataclasses.replace(lot, hops=hops), (route, way))
        self.assertNotIn("drops the field", await self.shell("node", "doctor"))

    async def test_a_struct_without_the_member_takes_a_newer_lot_and_the_doctor_names_what_it_drops(self):
        engine = await self.spawn("old", 0)
        await self.remote(engine).take(NUTS)
        await self.remote(engine).take(["pie", None, [], None, None, -18])
        self.assertEqual((await self.arrival(engine, "pie")).frozen, None)
        report = await self.shell("node", "doctor")
        for field in '"allergens"', '"frozen"', "number 6":
            self.assertIn(f"v0::lot drops the field {field}", report)
        self.assertNotIn("number 5", report)

    async def test_a_map_without_any_field_of_the_struct_is_refused(self):
        refusal = await self.error_of(self.remote(await self.spawn("old", 1)).take({"product": "pie", "crates": [{"gram": 5}]}))
        self.assertEqual(refusal.code, "schema_mismatch")

    async def test_an_object_stores_unknown_fields_and_has_them_after_its_upgrade(self):
        async def shelves(version):
            return self.node.remote(await self.node.durable_engine("shelves/1.0", name="shelves")(shelf(version)))

        old = await shelves(1)
        await old.add("top", NUTS)
        await old.add("top", ["cake", None, [[5, "wax"]], None, "nuts", -18])
        whole = [hanse.convert(NUTS, LOTS[3])] * 2
        self.assertEqual(hanse.convert(await old.all("top"), list[LOTS[3]]), whole)
        middle = await shelves(2)
        await middle.add("top", NUTS)
        self.assertEqual(await (await shelves(3)).all("top"), [NUTS] * 3)


if __name__ == "__main__":
    unittest.main()
