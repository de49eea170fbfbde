"""A handler gets the types that it declares, or its caller gets an error. Engines describe these types.
Usage: run.sh HANSE declared_test.py MIRROR_PLUGIN. HANSE_SEED repeats a run."""

import asyncio
import collections
import dataclasses
import decimal
import enum
import json
import os
import random
import subprocess
import sys
import types
import typing
import unittest
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated, Generic, Literal, NamedTuple, NewType, NotRequired, Optional, Required, TypedDict, TypeVar

import hanse
from hanse.values import pack_results, unpack
from kit import NodeTest

PLUGIN = sys.argv.pop(1)
SEED = int(os.environ.get("HANSE_SEED") or random.getrandbits(32))
T = TypeVar("T")


class Colour(enum.Enum):
    RED, PAIR, NUMBER = "red", (1001, "one"), 1002


class Level(enum.IntEnum):
    LOW, HIGH = 1001, 1002


class Word(enum.StrEnum):
    YES, NO = "yes", "no"


class Right(enum.Flag):
    READ, WRITE = 1, 2


class Name(str):
    pass


@dataclass(frozen=True)
class Seat:
    name: str


class Seats(list[Seat]):
    pass


class Box(TypedDict, Generic[T]):
    item: T


class SeatBox(Box[Seat]):
    number: int


@dataclass
class Page(Generic[T]):
    item: T
    more: "list[Page[T]]" = field(default_factory=list)


@dataclass
class SeatPage(Page[Seat]):
    number: int = 0


@dataclass
class Celsius:
    degrees: float


@dataclass
class Kelvin:
    degrees: float


@dataclass
class Job:
    """The struct of mirror.cpp."""

    text: str
    priority: int = 3
    queue: str = "main"
    tries: Sequence[int] = field(default_factory=list)
    owner: int | None = None


class Declared(NamedTuple):
    """An annotation, and a function that makes a value of it."""

    type: typing.Any
    value: typing.Callable
    may_be_refused: bool = False  # it has a union whose members may look alike


class Types(random.Random):
    """Generates annotations and their values."""

    def some(self, value):
        return [value() for _ in range(self.choice([0, 1, 1, 2, 3]))]

    def whole(self):
        return self.choice([0, 1, 3, -1, 2**63 - 1, -(2**63)])

    def text(self):
        return self.choice(["", "main", "0x01", "größe", "std::string", "a"])

    def real(self):
        return self.choice([0.0, 1.0, -2.5, float("inf")])

    def key(self):
        return self.choice([
            Declared(str, self.text), Declared(int, self.whole), Declared(bytes, lambda: self.choice([b"", b"a", b"\1" * 33])),
            Declared(tuple[int, tuple[str, bytes]], lambda: (self.whole(), (self.text(), b"k"))),
            *(Declared(kind, lambda kind=kind: self.choice(list(kind))) for kind in (Colour, Level, Word))])

    def single(self):
        return self.choice([self.key(), self.key(), self.choice([
            Declared(float, self.real), Declared(bool, lambda: self.random() < 0.5), Declared(Seat, lambda: Seat(self.text())),
            Declared(Literal["b", 7, Word.NO], lambda: self.choice(["b", 7, Word.NO])),
            Declared(Name, lambda: Name(self.text())), Declared(Seats, lambda: Seats(self.some(lambda: Seat("a")))),
            Declared(bytearray, lambda: bytearray(b"a")), Declared(SeatBox, lambda: {"item": Seat("a"), "number": 1}),
            Declared(SeatPage, lambda: SeatPage(Seat("a"), [Page(Seat("b"))], self.whole()))])])

    def written(self, annotation):
        """Returns the annotation, or a text for it, as in a module with `from __future__ import annotations`."""
        if self.random() < 0.5:
            return annotation
        name = f"Type{len(globals())}"
        if typing.get_origin(annotation) in (Required, NotRequired):
            [globals()[name]] = typing.get_args(annotation)
            return f"{typing.get_origin(annotation).__name__}[{name}]"
        globals()[name] = annotation
        return name

    def spoilt(self, value):
        """Returns a value of a message with one part changed."""
        if isinstance(value, (list, dict)) and value and self.random() < 0.7:
            place, copy = self.choice(list(value) if isinstance(value, dict) else range(len(value))), value.copy()
            copy[place] = self.spoilt(value[place])
            if self.random() < 0.2:
                del copy[place]
            return copy
        longer = value + [7] if isinstance(value, list) else {**value, 7: 7} if isinstance(value, dict) else [value]
        return self.choice([None, True, 5, 2.5, "a", b"a", [], {}, {"u": 5}, [value], longer])

    def any(self, depth=3):
        if depth == 0 or self.random() < 0.15:
            return self.single()
        a, b, key = self.any(depth - 1), self.any(depth - 1), self.key()
        first, second = self.sample("uvw", 2)
        pair = NamedTuple("Pair", [(first, a.type), (second, b.type)])
        record = dataclasses.make_dataclass("Record", [(first, a.type), (second, b.type)], kw_only=self.random() < 0.3)
        base = dataclasses.make_dataclass("Base", [(first, a.type)])
        child = dataclasses.make_dataclass("Child", [("extra", b.type)], bases=(base,))
        table = self.choice([collections.OrderedDict, collections.defaultdict, collections.ChainMap])
        make_table = (lambda items: table(None, items)) if table is collections.defaultdict else table
        made = self.choice([
            Declared(collections.deque[a.type], lambda: collections.deque(self.some(a.value))),
            Declared(collections.Counter[key.type], lambda: collections.Counter(self.some(key.value))),
            Declared(table[key.type, a.type], lambda: make_table({key.value(): a.value()})),
            Declared(typing.Union[a.type, hanse.Failure], a.value),
            Declared(TypedDict("Part", {first: self.written(Required[a.type]), second: b.type}, total=False),
                     lambda: {first: a.value(), **self.choice([{}, {second: b.value()}])}),
            Declared(list[a.type], lambda: self.some(a.value)),
            Declared(tuple[a.type, ...], lambda: tuple(self.some(a.value))),
            Declared(tuple[a.type, b.type], lambda: (a.value(), b.value())),
            Declared(self.choice([Sequence, typing.Sequence])[a.type], lambda: self.choice([list, tuple])(self.some(a.value))),
            Declared(self.choice([dict, Mapping])[key.type, a.type], lambda: dict(self.some(lambda: (key.value(), a.value())))),
            Declared(Optional[a.type], lambda: self.choice([a.value, lambda: None])()),
            *[Declared(typing.Union[a.type, b.type], lambda: self.choice([a, b]).value(), True)] * 3,
            Declared(Annotated[a.type, "metres"], a.value),
            Declared(NewType("New", a.type), a.value),
            Declared(Page[a.type], lambda: Page(a.value(), self.some(lambda: Page(a.value())))),
            Declared(pair, lambda: pair(a.value(), b.value())),
            Declared(TypedDict("Entry", {first: self.written(a.type), second: self.written(NotRequired[b.type])}),
                     lambda: {first: a.value(), **self.choice([{}, {second: b.value()}])}),
            Declared(record, lambda: record(**{first: a.value(), second: b.value()})),
            Declared(base, lambda: self.choice([base(a.value()), child(a.value(), b.value())]))])
        return made._replace(may_be_refused=made.may_be_refused or a.may_be_refused or b.may_be_refused)

    def record(self, name, **fields):
        made = dataclasses.make_dataclass(name, [(key, declared.type) for key, declared in fields.items()])
        return Declared(made, lambda: made(**{key: declared.value() for key, declared in fields.items()}))

    def list_of(self, item):
        if self.random() < 0.5:
            return Declared(self.choice([list, Sequence])[item.type], lambda: self.some(item.value))
        return Declared(tuple[item.type, ...], lambda: tuple(self.some(item.value)))

    def plan(self):
        """One of the ways to declare the struct `plan` of mirror.cpp, without the fields that C++ spells in its own way."""
        number = self.choice([Declared(int, self.whole), Declared(Level, lambda: self.choice(list(Level)))])
        text = self.choice([Declared(str, self.text), Declared(Word, lambda: self.choice(list(Word)))])
        job = Declared(Job, lambda: Job(self.text(), self.whole(), self.text(), self.some(self.whole), self.choice([None, 0, 3])))
        jobs = self.list_of(job)
        inner = NamedTuple("Inner", [("text", text.type), ("real", float)])
        point = self.choice([Declared(tuple[number.type, tuple[text.type, float]], lambda: (number.value(), (text.value(), self.real()))),
                             Declared(tuple[int, inner], lambda: (self.whole(), inner(text.value(), self.real())))])
        later = Declared(self.choice([dict, Mapping])[number.type, jobs.type],
                         lambda: dict(self.some(lambda: (number.value(), jobs.value()))))
        return self.record("Plan", first=job, later=later, points=self.list_of(point))


def classes_in(value):
    """Returns the classes that `==` overlooks: those of enums, named tuples and numbers."""
    if dataclasses.is_dataclass(value):
        return [classes_in(getattr(value, f.name)) for f in dataclasses.fields(value)]
    if isinstance(value, Mapping):
        return {key: (classes_in(key), classes_in(item)) for key, item in value.items()}
    if isinstance(value, (list, tuple, collections.deque)):
        return [getattr(value, "_fields", None), *map(classes_in, value)]
    return bytes if isinstance(value, bytes) else type(value)


def is_of(value, declared, parameter=None):
    """Whether a type checker would take the value for this type. `parameter` is what T stands for."""
    origin, inner = typing.get_origin(declared) or declared, typing.get_args(declared)
    if origin is T:
        return is_of(value, parameter)
    if origin in (Annotated, Required, NotRequired) or isinstance(origin, NewType):
        return is_of(value, inner[0] if inner else origin.__supertype__, parameter)
    if origin in (typing.Union, types.UnionType):
        return any(is_of(value, member) for member in inner)
    if origin is Literal:
        return any(value == choice and type(value) is type(choice) for choice in inner)
    if origin in (Level, Word):  # they are open to the members of a newer sender
        return isinstance(value, int if origin is Level else str)
    if not isinstance(value, dict if typing.is_typeddict(origin) else (int, float) if origin is float else origin):
        return False
    if typing.is_typeddict(origin) or dataclasses.is_dataclass(origin) or hasattr(origin, "_fields"):
        parameter = Seat if origin in (SeatPage, SeatBox) else inner[0] if inner and inner[0] is not T else parameter
        fields = value if isinstance(value, dict) else value._asdict() if isinstance(value, tuple) else vars(value)
        return all(is_of(fields[name], hint, parameter) if name in fields else
                   typing.get_origin(hint) is NotRequired or not origin.__total__ and typing.get_origin(hint) is not Required
                   for name, hint in typing.get_type_hints(origin, globals(), {}, include_extras=True).items())
    if isinstance(value, Mapping):
        return all(is_of(key, inner[0]) and is_of(item, inner[1] if inner[1:] else float) for key, item in value.items())
    if origin is tuple and inner[-1] is not ...:
        return len(value) == len(inner) and all(map(is_of, value, inner))
    return not inner and origin is not Seats or all(is_of(item, inner[0] if inner else Seat, parameter) for item in value)


def on_the_wire(value):
    return unpack(pack_results([value]))[0]


def sent_as(declared, value):
    return hanse.convert(on_the_wire(value), declared)


class Generated(unittest.TestCase):
    def test_a_right_value_arrives_with_its_type(self):
        draw = Types(SEED)
        for declared in (draw.any(draw.randrange(4)) for _ in range(200)):
            sent = declared.value()
            with self.subTest(declared=declared.type, sent=sent):
                try:
                    got = sent_as(declared.type, sent)
                except hanse.Error as e:
                    self.assertTrue(declared.may_be_refused and "could be" in e.detail, e)
                    continue
                self.assertTrue(is_of(got, declared.type), got)
                self.assertEqual(on_the_wire(got), on_the_wire(sent))

    def test_a_wrong_value_becomes_one_of_the_type_or_is_refused(self):
        draw, refused = Types(SEED), 0
        for declared in (draw.any(draw.randrange(4)) for _ in range(200)):
            for sent in (draw.spoilt(on_the_wire(declared.value())) for _ in range(5)):
                with self.subTest(declared=declared.type, sent=sent):
                    try:
                        got = hanse.convert(sent, declared.type)
                    except hanse.Error as e:
                        refused += e.code == "schema_mismatch"
                        continue
                    self.assertTrue(is_of(got, declared.type), got)
                    if isinstance(sent, list) and not is_of(None, declared.type) and "std::string" not in repr(sent):
                        self.assertNotIsInstance(got, (int, float, str, bytes), "C++ wraps only optionals and variants")
        self.assertGreater(refused, 400)


class Conversions(unittest.TestCase):
    def assert_arrives(self, declared, value):
        got = sent_as(declared, value)
        self.assertEqual((got, classes_in(got)), (value, classes_in(value)))

    def test_a_dataclass_that_would_change_again_at_the_receiver_is_refused(self):
        def class_that(change):
            return dataclasses.make_dataclass("Entry", [("text", str)], namespace={"__post_init__": lambda self: setattr(self, "text", change(self.text))})
        tidy, growing = class_that(str.strip), class_that("log/".__add__)
        self.assert_arrives(tidy, tidy(" a"))
        self.assertRaisesRegex(hanse.Error, "Entry.__post_init__", sent_as, growing, growing("a"))

    def test_a_union_takes_the_member_that_fits_and_refuses_a_value_that_fits_two(self):
        cold = dataclasses.make_dataclass("Cold", [("degrees", float), ("scale", Literal["K"])])
        warm = dataclasses.make_dataclass("Warm", [("degrees", float), ("scale", Literal["C"])])
        for value in (cold(1.0, "K"), warm(1, "C"), Seat("a"), {"other": 1}, 7, None):
            self.assert_arrives(cold | warm | Seat | dict | int | None, value)
        for value in ([1], (1,)):
            self.assertEqual(sent_as(list[int] | tuple[int, ...], value), value)
        for declared, value, says in [(Celsius | Kelvin, Kelvin(1.0), "Celsius or Kelvin"), (Seat | Celsius, 7, "none of them"),
                                      (Seat | dict[str, str], Seat("a"), "Seat or map"), (Colour, "blue", "Colour")]:
            self.assertRaisesRegex(hanse.Error, says, sent_as, declared, value)

    def test_a_member_of_a_union_may_have_grown(self):
        self.assertEqual(sent_as(Seat | Celsius, {"name": "a", "row": 7}), Seat("a"))
        self.assertEqual(sent_as(Job | Celsius, {"text": "a"}), Job("a"))

    def test_flags_combine_and_an_unknown_member_stays_a_number(self):
        self.assert_arrives(list[Right | str], [Right.READ | Right.WRITE, Right(0), "a"])
        self.assert_arrives(Level, 5)

    def test_a_frozen_dataclass_with_a_sequence_stays_hashable(self):
        row = dataclasses.make_dataclass("Row", [("seats", Sequence[Seat])], frozen=True)
        self.assertIn(sent_as(row, row((Seat("a"),))), {row((Seat("a"),))})

    def test_annotations_as_text_find_nested_classes_and_aliases_that_contain_themselves(self):
        @dataclass
        class Outer:
            @dataclass
            class Inner:
                data: bytes

            inner: "typing.Final[Inner]"
            nested: "Nested"
            counts: "collections.Counter[Level]"
            next: "typing.Self | None" = None

        self.assert_arrives(Outer, Outer(Outer.Inner(b"a"), [Seat("a"), [[Seat("b")]]], collections.Counter([Level.LOW]),
                                         Outer(Outer.Inner(b""), [], collections.Counter())))

    @unittest.skipIf(sys.version_info < (3, 12), "it needs Python 3.12")
    def test_the_statement_type_and_type_parameters(self):
        names = {"dataclass": dataclass, "__name__": __name__}
        exec("type Tree[V] = V | list[Tree[V]]\n@dataclass\nclass Box[V]:\n    item: 'V'", names)
        self.assert_arrives(names["Box"][names["Tree"][Seat]], names["Box"]([Seat("a"), [Seat("b")]]))

    def test_nested_unions_take_no_exponential_time(self):
        value = 1
        for level in range(40):
            value = (Sum, Product)[level % 2](value)
        self.assertEqual(sent_as(Sum | Product, value), value)

    def test_none_from_python_is_no_fallback(self):
        self.assertRaisesRegex(hanse.Error, "Job.priority: expected int64, found None", sent_as, Job, Job("a", priority=None))

    def test_a_default_of_none_admits_none(self):
        note = dataclasses.make_dataclass("Note", [("text", str, None)])
        self.assert_arrives(note, note())

    def test_a_class_that_no_message_can_hold_refuses_every_value(self):
        self.assertRaisesRegex(hanse.Error, "Decimal", sent_as, decimal.Decimal, "1.5")
        for declared in (object, typing.Hashable, typing.SupportsInt, typing.Any, decimal.Decimal | int):
            self.assert_arrives(declared, 7)

    def test_a_list_in_a_union_with_a_tuple_has_the_items_of_the_list(self):
        (item,) = hanse.convert(["yes"], tuple[Word, ...] | list[Name])
        self.assertIs(type(item), Name)

    def test_a_union_converts_as_its_members_do(self):
        who = hanse.Identity(b"\1" * 33)
        for declared, sent, got in [(str | int, who, str(who)), (bytes | int, "0x01", b"\1"), (hanse.Identity | int, str(who), who),
                                    (bytes | bytearray, b"a", b"a"), (list[int] | collections.deque[int], [1], [1]),
                                    (str | None, [who], str(who)), (Sequence[str] | int, "ab", "ab")]:
            self.assertEqual(repr(sent_as(declared, sent)), repr(got))

    def test_a_deque_that_would_lose_its_limit_is_refused(self):
        self.assertRaisesRegex(hanse.Error, "maxlen", on_the_wire, collections.deque(maxlen=3))

    def test_a_field_that_cpp_has_left_out_takes_its_default_or_is_refused(self):
        self.assertEqual(hanse.convert(["a", None, None, None, None], Job), Job("a"))
        self.assertRaisesRegex(hanse.Error, "Seat.name is absent", hanse.convert, [None], Seat)


Nested = typing.Union[Seat, list["Nested"]]


@dataclass
class Sum:
    of: "Sum | Product | int"
    sign: Literal["+"] = "+"


@dataclass
class Product:
    of: "Sum | Product | int"
    sign: Literal["*"] = "*"


def engine_that_takes(annotations):
    """Returns an engine with a handler for each annotation, and the list of what its handlers get."""
    seen = []

    def handler(annotation):
        def take(self, caller, value: annotation):
            seen.append(value)
            return (value,)

        return take

    return type("Taker", (), {f"take{number}": handler(annotation) for number, annotation in enumerate(annotations)}), seen


class Desk:
    def __init__(self, context=None):
        pass

    def add(self, caller: str, a: int, b: float = 1.0) -> float:
        return a + b

    def book(self, caller: str, job: Job, *seats: Seat) -> tuple[Page[Level], dict[str, bytes | str]]:
        return Page(len(seats)), {seat.name: job.text for seat in seats}

    def secret(self, caller: str) -> None:
        pass

    def __call__(self, caller, *values):
        return "called"


class Calls(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.types = Types(SEED)
        self.node = await self.start(plugins=[PLUGIN], engines=[{"name": "cpp", "type": "mirror"}])
        self.cpp = self.node.remote("cpp", timeout=60)

    def assert_same(self, got, sent, declared):
        self.assertEqual((got, classes_in(got)), (sent, classes_in(sent)), declared)

    def assert_alike(self, got, sent, declared):
        self.assertTrue(got == sent or "deque" in repr(sent) and on_the_wire(got) == on_the_wire(sent), (got, sent, declared))

    async def test_generated_values_arrive_equal_at_python_or_are_refused(self):
        generated = [self.types.any() for _ in range(200)]
        taker, seen = engine_that_takes([declared.type for declared in generated])
        remote = self.node.remote(await (await self.connect()).engine("taker/1.0")(taker), timeout=60)
        refused = 0
        for number, declared in enumerate(generated):
            for sent in (declared.value() for _ in range(3)):
                try:
                    back = await remote(f"take{number}", sent)
                except hanse.Error as e:
                    self.assertTrue(declared.may_be_refused and "could be" in e.detail, (e, declared.type, sent))
                    refused += 1
                    continue
                # Members of a union may give equal values of other classes, as list[int] and list[Level] do.
                check = self.assert_alike if declared.may_be_refused else self.assert_same
                check(seen.pop(), sent, declared.type)
                check(hanse.convert(back, declared.type), sent, declared.type)
        self.assertLess(refused, 30)
        self.assertEqual(len(json.loads(await remote(handler="?"))["handlers"]), 200)

    async def test_generated_values_come_back_equal_from_cpp(self):
        for _ in range(100):
            declared = self.types.plan()
            sent = declared.value()
            back = await self.cpp.copy({**vars(sent), "days": [], "gaps": [], "reading": ["int64_t", 0]})
            for result in (back, json.loads(json.dumps(back))):  # with and without the engine's description
                self.assert_same(hanse.convert(result, declared.type), sent, declared.type.__annotations__)

    async def test_sets_optionals_and_variants_of_cpp_become_their_declared_types(self):
        rest = dataclasses.make_dataclass(
            "Rest", [("days", set[int]), ("gaps", list[int | None]), ("reading", int | str | Celsius | Kelvin | list[str])])
        for variant, value in [(["int64_t", 7], 7), (["std::string", "a"], "a"), (["mirroring::kelvin", [2.0]], Kelvin(2.0))]:
            back = await self.cpp.copy([Job("a"), {}, [], [2, 1], [[1], [None]], variant])
            self.assertEqual(hanse.convert(back, rest), rest({1, 2}, [1, None], value))

    async def test_a_struct_has_the_fallbacks_of_cpp(self):
        self.assertEqual(await self.cpp.copy(Job("a")), ["a", 3, "main", [], None])
        self.assertIn('{"fallback":3,"name":"priority"', await self.cpp(handler="?"))
        plan = await self.cpp.copy([Job("a"), {1: [Job("b", 4)]}, [], [], [], ["int64_t", 0]])
        self.assertEqual((plan.first.priority, plan.later), (3, [[1, [["b", 4, "main", [], None]]]]))


class Descriptions(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()

    async def test_only_the_operator_learns_of_the_handlers_that_have_a_rule(self):
        job = "Job{text: text, priority?: int64, queue?: text, tries?: [int64], owner?: int64}"
        page = "Page{item: int64, more?: [Page{item: int64, more?: [Page]}]}"
        for name, host in (("plain", self.node.engine), ("durable", self.node.durable_engine)):
            await host("desk/1.0", name=name, handler_callers={"secret": {"identities": []}})(Desk)
            self.assertEqual((await self.shell("engine", "describe", name)).splitlines(), [
                f"{name} speaks desk/1.0", "  (any...) -> (any)", '  ("add", int64, double?) -> (double)',
                f'  ("book", {job}, Seat{{name: text}}...) -> ({page}, {{text: (bytes | text)}})',
                '  ("secret") -> ()', "admits added peers (default); secret: its own node"])
            remote = self.node.remote(name, timeout=60)
            self.assertIn({"name": "add", "key": "add", "arguments": [{"atom": "add"}, "int64", "double"], "defaults": 1,
                           "parameters": ["a", "b"], "enums": {}, "results": ["double"], "text": '("add", int64, double?) -> (double)'},
                          json.loads(await remote(handler="?"))["handlers"])
            self.assertNotIn("secret", await remote(handler="?"))
            self.assertEqual((await remote("?"), await remote()), ("called", "called"))
            self.assertEqual((await remote.book(Job("a"), Seat("1"), Seat("2")))[1], {"1": "a", "2": "a"})
            self.assertEqual([e["protocols"] for e in await self.node.engines() if e["name"] == name], [["desk/1.0"]])

    async def test_the_shell_finds_a_change_that_does_not_fit(self):
        class Newer(Desk):
            def add(self, caller: str, a: str, b: float = 1.0) -> float:
                return b

        await self.node.engine("desk/1.0", name="older")(Desk)
        await self.node.engine("desk/1.1", name="newer")(Newer)
        self.assertIn("can replace", await self.shell("engine", "fits", "older", "older"))
        await self.shell("engine", "fits", "older", "newer", fails=True)

    async def test_the_shell_finds_a_lost_choice_and_moved_parameters_also_behind_a_rule(self):
        class Older:
            def pay(self, caller: str, payer: str, payee: str, how: list[Literal["cash", "card"]], note: str) -> None:
                pass

        class Newer:
            def pay(self, caller: str, payee: str, payer: str, how: list[Literal["card"]], note: Literal["gift"]) -> None:
                pass

        await self.node.engine("till/1.0", name="older", handler_callers={"pay": {}})(Older)
        await self.node.engine("till/1.1", name="newer", handler_callers={"pay": {}})(Newer)
        fits = self.command("engine", "fits", "older", "newer")
        said = (await asyncio.to_thread(subprocess.run, fits, capture_output=True, text=True)).stdout
        for misfit in '"payer" has moved', '"cash" is gone', "argument 5: only some values are left":
            self.assertIn(misfit, said)


if __name__ == "__main__":
    print("seed", SEED, flush=True)
    unittest.main(verbosity=2)
