"""Changes an interface at random, and compares the verdict of `hanse engine fits` with real calls.

Each seed draws a handler and one change of it. Both versions run as Python engines at a node.
- If `fits` accepts, the new engine reads all old arguments, and new callers read all old results, each with its meaning.
- If it accepts without a higher minor version, the same holds in the other direction.
- If the manual allows the change and these calls work, `fits` accepts it with a higher minor version.

Usage: run.sh HANSE fits_test.py [SEEDS [FIRST_SEED]]
"""

import asyncio
import copy
import dataclasses
import enum
import itertools
import json
import logging
import random
import subprocess
import sys
import tempfile
import typing

import hanse
from hanse.program import find_program

SINGLES = {"int": (int, 7), "str": (str, "seven"), "bytes": (bytes, b"\xff"), "float": (float, 0.5)}
RECORDS = "dataclass", "NamedTuple", "TypedDict"
RENAMED = "_renamed"  # a name with this end means what it meant before


@dataclasses.dataclass
class Slot:
    """A type in its place: a parameter, a result, a field, an item or an alternative. A handler is a slot of its parameters."""

    name: str
    kind: str
    parts: list = dataclasses.field(default_factory=list)
    members: dict = dataclasses.field(default_factory=dict)  # of an enum
    may_be_none: bool = False
    has_default: bool = False


class Drawing(random.Random):
    def name(self):
        return f"n{self.randrange(10**6)}"

    def slot(self, depth=2, kinds=()):
        kinds = kinds or [*SINGLES, "Enum", "Literal", *(["list", "dict", "tuple", "union", *RECORDS] if depth else [])]
        made = Slot(self.name(), self.choice(kinds), may_be_none=self.random() < 0.2)
        if made.kind in ("Enum", "Literal"):
            made.members = dict(zip("ABC", self.choice([(1, 2, 3), "abc"])))
        elif made.kind in ("list", "dict"):
            made.parts = [self.slot(depth - 1)]
        elif made.kind == "union":
            made.parts = [self.slot(1, [kind]) for kind in self.sample(["int", "str", "dataclass", "dataclass"], 3)]
            for part in made.parts:
                part.may_be_none = False
        elif made.kind in ("tuple", "handler", *RECORDS):
            made.parts = [self.slot(depth - 1) for _ in range(3)]
            if self.random() < 0.5:  # so that only the names tell them apart
                made.parts[1] = dataclasses.replace(copy.deepcopy(made.parts[0]), name=self.name())
            made.parts[-1].has_default = made.kind != "tuple" and self.random() < 0.5
        return made


# --- the changes; each has the kinds of slots that it applies to ---

CHANGES = []


def change(*kinds, is_allowed=False):
    return lambda apply: CHANGES.append((apply, kinds, is_allowed))


@change("handler", is_allowed=True)
def nothing(draw, slot):
    pass


@change("Enum", "Literal", is_allowed=True)
def add_member(draw, slot):
    slot.members["D"] = slot.members["C"] * 2


@change("Enum", "Literal")
def remove_member(draw, slot):
    del slot.members[draw.choice("ABC")]


@change("Enum")
def swap_members(draw, slot):
    slot.members["A"], slot.members["B"] = slot.members["B"], slot.members["A"]


@change("Enum", "Literal", is_allowed=True)
def allow_any_value(draw, slot):
    slot.kind = type(slot.members["A"]).__name__


@change("int", "str")
def allow_some_values(draw, slot):
    slot.kind, slot.members = "Literal", dict(zip("AB", (1, 2) if slot.kind == "int" else "ab"))


@change(*SINGLES, "list", "Enum")
def replace_type(draw, slot):
    other = draw.slot(1)
    slot.kind, slot.parts, slot.members = other.kind, other.parts, other.members


@change("handler", "list", "dict", "tuple", *RECORDS)
def toggle_none(draw, slot):
    draw.choice(slot.parts).may_be_none ^= True


@change("results", "rest")
def toggle_none_at_the_top(draw, slot):
    slot.parts[0].may_be_none ^= True


@change("handler", *RECORDS)
def toggle_default(draw, slot):
    slot.parts[-1].has_default ^= True


@change("handler", "tuple", *RECORDS)
def swap_parts(draw, slot):
    slot.parts[:2] = slot.parts[1::-1]


@change("handler", "tuple", "union", *RECORDS)
def remove_part(draw, slot):
    slot.parts.remove(draw.choice(slot.parts))


@change("handler", "tuple", *RECORDS)
def add_required_part(draw, slot):
    slot.parts.insert(3 - slot.parts[-1].has_default, draw.slot(0))
    slot.parts[-1].may_be_none |= draw.random() < 0.5 and not slot.parts[-1].has_default


@change("dataclass", "TypedDict", is_allowed=True)
def add_optional_field(draw, slot):
    slot.parts.append(dataclasses.replace(draw.slot(0), has_default=True))


@change("handler")
def rename_parameter(draw, slot):
    draw.choice(slot.parts).name += RENAMED


@change(*RECORDS)
def rename_field(draw, slot):
    draw.choice(slot.parts).name += RENAMED


@change(*RECORDS)
def change_kind_of_record(draw, slot):
    slot.kind = draw.choice([kind for kind in RECORDS if kind != slot.kind])


@change("union", is_allowed=True)
def add_alternative(draw, slot):
    slot.parts.append(dataclasses.replace(draw.slot(1, ["dataclass"]), may_be_none=False))


@change("union")
def add_similar_alternative(draw, slot):
    slot.parts.append(dataclasses.replace(copy.deepcopy(draw.choice(slot.parts)), name=draw.name()))


@change("rest")
def remove_rest(draw, slot):
    slot.parts.clear()


def slots_in(slots):
    for slot in slots:
        yield slot
        yield from slots_in(slot.parts)


def draw_case(seed):
    """Returns two versions and their change. A version has its parameters, its `*args` and its result. Seeds take turns at the changes."""
    draw = Drawing(seed)
    apply, kinds, is_allowed = CHANGES[seed % len(CHANGES)]
    while True:
        older = [draw.slot(3, ["handler"]), Slot("", "rest", [draw.slot(0)]), Slot("", "results", [draw.slot()])]
        older[0].may_be_none = False
        newer = copy.deepcopy(older)
        if places := [slot for slot in slots_in(newer) if slot.kind in kinds]:
            apply(draw, draw.choice(places))
            return older, newer, apply.__name__, is_allowed, draw.random() < 0.7


# --- from slots to Python ---

def type_of(slot):
    inner = [type_of(part) for part in slot.parts]
    fields = list(zip(slot.parts, inner))
    match slot.kind:
        case "Enum":
            made = enum.Enum(slot.name, slot.members)
        case "Literal":
            made = typing.Literal[*slot.members.values()]
        case "list":
            made = list[*inner]
        case "dict":
            made = dict[str, *inner]
        case "tuple":
            made = tuple[*inner]
        case "union":
            made = typing.Union[*inner]
        case "dataclass":
            made = dataclasses.make_dataclass(class_name(slot), [(p.name, t, *[...] * p.has_default) for p, t in fields])
        case "TypedDict":
            made = typing.TypedDict(class_name(slot), {p.name: typing.NotRequired[t] if p.has_default else t for p, t in fields})
        case "NamedTuple":
            body = {"__module__": __name__, "__annotations__": {p.name: t for p, t in fields}}
            made = typing.NamedTupleMeta(class_name(slot), (typing._NamedTuple,), body | {p.name: ... for p in slot.parts if p.has_default})
        case single:
            made = SINGLES[single][0]
    return typing.Optional[made] if slot.may_be_none else made


def class_name(slot):
    return slot.name.removesuffix(RENAMED)


def samples_of(slot):
    """Returns values as they travel. Together they have each member, each alternative and each None, and lack each default."""
    inner = [samples_of(part) for part in slot.parts]
    if slot.kind in SINGLES:
        found = [SINGLES[slot.kind][1] * (1 + int(class_name(slot)[1:]) % 5)]
    elif slot.kind in ("Enum", "Literal"):
        found = list(slot.members.values())
    elif slot.kind == "union":
        found = list(itertools.chain(*inner))
    elif slot.kind in ("list", "dict"):
        found = [inner[0] if slot.kind == "list" else {str(key): value for key, value in enumerate(inner[0])}]
    else:
        found = [[values[(row + column) % len(values)] for column, values in enumerate(inner)] for row in range(max(map(len, inner)))]
        found += [found[0][:-1]] * slot.parts[-1].has_default
        if slot.kind in ("dataclass", "TypedDict"):
            found = [{part.name: value for part, value in zip(slot.parts, row)} for row in found]
    return found + [None] * slot.may_be_none


def meaning_of(value, path=()):
    """Returns what a program learns from a value, as a set of facts."""
    if dataclasses.is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    elif hasattr(value, "_asdict"):
        value = value._asdict()
    if isinstance(value, (dict, list, tuple)):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
        return {fact for key, part in parts for fact in meaning_of(part, (*path, str(key).removesuffix(RENAMED)))}
    if isinstance(value, enum.Enum):
        return {(path, "value", value.value), (path, "name", value.name)}
    return set() if value is ... else {(path, "value", value)}


def is_understood(meant, seen):
    """A program that has no enum at a place cannot get a member's name wrong."""
    named = {path for path, what, _ in seen if what == "name"}
    return all(fact in seen or fact[1] == "name" and fact[0] not in named for fact in meant)


class Version:
    """An engine whose handler `take` notes its arguments, and whose handler `give` returns `result`."""

    def __init__(self, slots):
        self.parameters, self.rest, self.results = slots
        self.result_type = type_of(self.results.parts[0])
        names = {f"type_{p.name}": type_of(p) for p in self.parameters.parts + self.rest.parts}
        declared = [f"{p.name}: type_{p.name}{' = ...' * p.has_default}" for p in self.parameters.parts]
        declared += [f"*rest: type_{p.name}" for p in self.rest.parts]
        names |= {"Result": self.result_type, "version": self}
        exec(f"""class Engine:
    def take(self, caller, {", ".join(declared)}) -> None: version.seen = locals()
    def give(self, caller) -> Result: return version.result""", names)
        self.engine = names["Engine"]

    async def start(self, node, protocol, name):
        self.remote = node.remote(await node.engine(protocol, name=name)(self.engine), timeout=60)

    async def takes(self, arguments):
        await self.remote.take(*arguments)
        return meaning_of({name: value for name, value in self.seen.items() if name not in ("self", "caller")})

    async def first_misunderstanding(self, reader):
        """Says which of this version's arguments or results the other version does not understand, if any."""
        calls = samples_of(self.parameters)
        for value in calls + [calls[0] + samples_of(p) for p in self.rest.parts]:
            meant = await self.takes(value)
            try:
                if not is_understood(meant, await reader.takes(value)):
                    return f"the arguments {value} get another meaning"
            except hanse.Error as e:
                return f"the arguments {value} are refused: {e}"
        for value in samples_of(self.results.parts[0]):
            self.result = tuple(value) if value and self.results.parts[0].kind in ("tuple", "NamedTuple") else value
            answer = await self.remote.give()
            meant = meaning_of(hanse.convert(answer, self.result_type))
            try:
                if not is_understood(meant, meaning_of(hanse.convert(answer, reader.result_type))):
                    return f"the result {value} gets another meaning"
            except hanse.Error as e:
                return f"the result {value} is refused: {e}"


async def check(node, folder, seed):
    """Returns whether `fits` has accepted the change, and what is wrong with that verdict."""
    older, newer, name, is_allowed, raises_minor = draw_case(seed)
    old, new = Version(older), Version(newer)
    await old.start(node, "drawn/1.0", "old")
    await new.start(node, f"drawn/1.{int(raises_minor)}", "new")
    command = [find_program(), "--socket", f"{folder}/data/control.sock", "--json", "engine", "fits", "old", "new"]
    said = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)
    verdict = json.loads(said.stdout)
    failure = await old.first_misunderstanding(new) or not raises_minor and await new.first_misunderstanding(old)
    if verdict["fits"] and failure:
        return True, f"{name}: fits accepts it, but {failure}"
    if not verdict["fits"] and not failure and is_allowed and raises_minor:
        return False, f"{name}: all calls work, but fits says {verdict['misfits']}"
    return verdict["fits"], None


async def main(count=3 * len(CHANGES), first=1):
    print(f"seeds {first} to {first + count - 1}", flush=True)
    logging.disable()  # the engines would log each refused call
    accepted = wrong = 0
    with tempfile.TemporaryDirectory() as folder:
        async with hanse.start(directory=folder) as node:
            for seed in range(first, first + count):
                try:
                    fits, problem = await check(node, folder, seed)
                except Exception as e:
                    e.add_note(f"in the seed {seed}")
                    raise
                accepted += fits
                if problem:
                    wrong += 1
                    print(f"seed {seed}, {problem:.600}\n  repeat it with the arguments 1 {seed}", flush=True)
    print(f"fits has accepted {accepted} of {count} changes, and {wrong} of its verdicts are wrong")
    return wrong


sys.exit(asyncio.run(main(*map(int, sys.argv[1:]))) != 0)
