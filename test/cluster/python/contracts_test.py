"""`hanse engine generate`: a partner calls and implements an interface from its description alone.

Usage: run.sh HANSE contracts_test.py PLUGIN CXX INCLUDE…
"""

import asyncio
import dataclasses
import enum
import importlib.util
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import typing
import unittest

import hanse
from kit import NodeTest

HERE = pathlib.Path(__file__).resolve().parent
PLUGIN, COMPILER, *INCLUDES = os.path.abspath(sys.argv[1]), *sys.argv[2:]
del sys.argv[1:]


@dataclasses.dataclass
class Part:
    name: str
    parts: list["Part"] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Lot:
    product: str
    recipe: Part
    weights: dict[str, float]
    seal: bytes
    maker: hanse.Identity | None = None
    default: int = -3  # a keyword of C++
    note: str = 'say "hi"\n'
    is_cold: bool = True
    photo: bytes = b""
    spare: Part = dataclasses.field(default_factory=lambda: Part("box"))


@dataclasses.dataclass(kw_only=True)
class Twig:
    trees: list["Tree"] = dataclasses.field(default_factory=list)
    length: int  # required, after an optional field


@dataclasses.dataclass
class Tree:
    twigs: list[Twig]
    from_: str = ""


@dataclasses.dataclass
class Buy:
    price: int
    kind: typing.Literal["buy"] = "buy"


@dataclasses.dataclass
class Lease:
    price: int
    kind: typing.Literal["lease"] = "lease"


class Lots:
    def __init__(self):
        self.lots = {}

    def add(self, caller, number: str, lot: Lot, replaces: bool = False) -> None:
        self.lots[number] = lot

    def find(self, caller, number: str) -> Lot | None:
        return self.lots.get(number)

    def numbers(self, caller) -> tuple[list[str], int]:
        return sorted(self.lots), len(self.lots)

    def plant_(self, caller: hanse.Caller, tree: Tree) -> Tree:
        assert tree == Tree([Twig(trees=[Tree([])], length=4)])
        return Tree([], from_="a seed")


class State(enum.Enum):
    OPEN = "open"
    EOF = 'on "hold"'
    DELETE = "void"


class Level(enum.IntEnum):
    LOW = -1
    HIGH = 5


class Rights(enum.IntFlag):
    READ = 1
    WRITE = 2


@dataclasses.dataclass
class Bill:
    levels: dict[State, list[Level]]
    way: typing.Literal["by cash", "class", "2nd"] | None = None
    state: State = State.DELETE


Oddly = typing.TypedDict("Oddly", {"from": str, "a-b": int, "a_b": int, "1st": bool, "bytes": bytes, "EINVAL": int, "größe": int,
                                   "hanse_fields": int, "_own": typing.NotRequired[list["Oddly"]]})
ODDLY = {"from": "x", "a-b": 1, "a_b": 2, "1st": True, "bytes": b"\xff", "EINVAL": 3, "größe": 4, "hanse_fields": 5}
ODD_HANDLERS = "a-b", "a_b", "2nd", "import", "delete", "list", "SIGINT"


class Bills:
    def mark(self, caller, bill: Bill, level: Level) -> Bill:
        return bill

    def copy(self, caller, Oddly: Oddly, rights: Rights) -> Oddly:
        return Oddly


def returning(name):
    def handler(self, caller, n: int) -> list[str]:
        return [name]

    return handler


for odd in ODD_HANDLERS:
    setattr(Bills, odd, returning(odd))


class Contracts(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.a = await self.start(plugins=[PLUGIN], engines=[{"name": name, "type": name} for name in ("mirror", "shelf", "eraser")])
        self.lots = await self.a.engine("lots/1.0", name="lots")(Lots)
        self.bills = await self.a.engine("bills/1.0", name="bills")(Bills)

    async def choices_of(self, engine, handler, at="a"):
        [described] = json.loads(await self.shell("--json", "engine", "describe", engine, at=at))["engines"]
        return next(h["enums"] for h in described["handlers"] if h["arguments"][0] == {"atom": handler})

    async def run_tool(self, *words, **options):
        return await asyncio.to_thread(subprocess.run, words, cwd=self.folder, text=True, stdout=subprocess.PIPE,
                                       stderr=subprocess.STDOUT, **options)

    async def module_of(self, what, name, *options):
        await self.shell("engine", "generate", what, "--out", self.folder / f"{name}.py", *options)
        spec = importlib.util.spec_from_file_location(name, self.folder / f"{name}.py")
        module = sys.modules[name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        return module

    async def use_lots(self, api, remote, *last):
        lots = api.LotsClient(remote)
        cake = api.Lot("cake", api.Part("cake", [api.Part("egg")]), {"net": 0.5}, b"\x00", default=4, spare=api.Part("tin"))
        await lots.add("7", cake, *last)
        await lots.add("8", cake, True)
        self.assertEqual((await lots.find("7"), await lots.find("9"), await lots.numbers()), (cake, None, (["7", "8"], 2)))
        self.assertEqual((cake.note, cake.is_cold), (Lot.note, Lot.is_cold))

    async def test_a_python_module_calls_an_engine_in_either_language(self):
        await self.use_lots(await self.module_of("lots", "lots_api"), self.a.remote("lots"))
        api = await self.module_of(PLUGIN, "mirror_api", "--type", "mirror")
        mirror = api.MirrorClient(self.a.remote("mirror"))
        self.assertEqual(await mirror.copy(api.Job("print")), api.Job("print", 3, "main", [], None))
        plan = api.Plan(api.Job("a"), {5: [api.Job("b")]}, [(1, ("c", 0.5))], [2], [[None], [4]], ("mirroring::kelvin", api.Kelvin(4.5)))
        self.assertEqual(await mirror.copy_2(plan), plan)
        self.assertEqual((await mirror.call(api.Celsius(1)), await mirror.call_2(api.Kelvin(1))), ("warm", "cold"))

    async def test_an_engine_with_the_types_of_a_module_has_the_enums_of_the_original(self):
        bills, shelf = await self.module_of("bills", "bills_api"), await self.module_of("shelf", "shelf_api")

        class Copy:
            def mark(self, caller, bill: bills.Bill, level: bills.Level) -> bills.Bill: ...

            def pair_up(self, caller, xs, more, how: shelf.Grade | None, rest) -> None: ...

        await self.a.engine("bills/1.0", name="copy")(Copy)
        self.assertEqual(await self.choices_of("copy", "mark"), await self.choices_of("bills", "mark"))
        for engine, name in ("shelf", "grade"), ("copy", "Grade"):
            self.assertEqual(await self.choices_of(engine, "pair_up"),
                             {"/arguments/3": {"enum": name, "names": ["plain", "fine"], "values": [0, 1]}})
        bill = bills.Bill({bills.State.EOF: [bills.Level.LOW]}, "2nd")
        self.assertIs((await bills.BillsClient(self.a.remote("bills")).mark(bill, bills.Level.HIGH)).state, bills.State.DELETE)
        notary = await self.module_of(PLUGIN, "notary_api", "--type", "notary")
        self.assertIs(notary.Crate(notary.Jar(notary.Grade.fine)).now, notary.Stage.on_hold)

    async def test_a_module_calls_each_handler_whatever_its_names_are(self):
        said = await self.run_tool(*self.command("engine", "generate", "bills", "--out", "bills_api.py"))
        self.assertEqual(re.findall('the handler "(.*?)" is no method of BillsHandlers', said.stdout), ["2nd", "a-b", "import"])
        api = await self.module_of("bills", "bills_api")
        bills, value = api.BillsClient(self.a.remote("bills")), ODDLY | {"_own": [ODDLY]}
        self.assertEqual(await bills.copy(value, api.Rights.READ | api.Rights.WRITE), value)
        for method, name in zip(("a_b_2", "a_b", "x2nd", "import_", "delete", "list_", "SIGINT"), ODD_HANDLERS):
            self.assertEqual(await getattr(bills, method)(1), [name])

    async def test_an_unknown_type_is_an_error(self):
        described = await self.shell("--json", "engine", "describe", "lots")
        for known, unknown in ('"double"', '"decimal"'), ('"list"', '"set"'):
            (saved := self.folder / "later.json").write_text(described.replace(known, unknown))
            for words in ("fits", saved, saved), ("fits", "lots", saved), ("generate", saved, "--out", self.folder / "later.py"):
                self.assertRegex(await self.shell("engine", *words, fails=True), f"the type .*{unknown}.* is unknown")

    async def test_the_commands_read_a_python_module_without_running_its_engines(self):
        (self.folder / "kinds.py").write_text("import enum\nState = enum.Enum('State', 'OPEN VOID')\n")
        program = """import asyncio, dataclasses, hanse, kinds
PROTOCOL = "till/1.0"
print("starting")
@dataclasses.dataclass
class Drawer:
    last: kinds.State = kinds.State.OPEN
class Till:
    def __init__(self, context, path): raise SystemExit
    def pay(self, caller, drawer: hanse.Object[Drawer], cents: int) -> None: ...
async def main():
    async with hanse.connect() as node:
        @node.engine("bell/1.0")
        class Bell:
            def ring(self, caller) -> str: ...
        await node.durable_engine(PROTOCOL, name="till")(lambda context: Till(context, "path"))
class Door:
    def __init__(self, node): node.engine("door/1.0")(self)
    def shut(self, caller) -> None: ...
asyncio.run(main())
"""
        (module := self.folder / "till.py").write_text(program)
        (saved := self.folder / "till.json").write_text(await self.shell("--json", "engine", "describe", module, at="nowhere"))
        self.assertEqual({e["type"] for e in json.loads(saved.read_text())["engines"]}, {"Till", "Bell", "Door"})
        self.assertIn("can replace", await self.shell("engine", "fits", saved, module, at="nowhere"))
        (self.folder / "kinds.py").write_text("import enum\nState = enum.Enum('State', 'OPEN')\n")
        module.write_text(program.replace("cents: int", "cents: str").replace("-> str", "-> int"))
        said = (await self.run_tool(*self.command("engine", "fits", saved, module))).stdout
        for misfit in "was int64, is now text", "was text, is now int64", "Drawer.last: the value VOID (2) is gone":
            self.assertIn(misfit, said)
        for old, new, misfit in (("cents", "amount", 'the parameter "cents" has another name'), ("cents: int", "cents: int, *, note", "is gone"),
                                 ('"bell/1.0"', '"bell/1.0", handler_callers={"ring": {"members_of": lab}}', "has a rule of its own now")):
            module.write_text(program.replace(old, new))
            self.assertIn(misfit, (await self.run_tool(*self.command("engine", "fits", saved, module))).stdout)
        for text, why in ("x = 1", "hosts no engine"), ("import absent", "No module named"), (program.replace("(PROTOCOL", "(local"), "till.py:15"):
            module.write_text(text)
            self.assertIn(why, await self.shell("engine", "fits", saved, module, fails=True))

    @unittest.skipUnless(shutil.which("mypy"), "it needs mypy")
    async def test_the_modules_pass_mypy_which_then_finds_a_wrong_call_and_a_wrong_handler(self):
        await self.module_of("lots", "lots_api")
        await self.module_of("bills", "bills_api")
        await self.module_of(PLUGIN, "mirror_api", "--type", "mirror")
        (self.folder / "user.py").write_text("""import hanse, lots_api, mirror_api
async def use(lots: lots_api.LotsClient) -> None:
    await lots.find(7)
class Wrong:
    def add(self, caller: str, number: str, lot: lots_api.Lot, replaces: bool = False) -> None: ...
    async def find(self, caller: hanse.Caller, number: str) -> lots_api.Lot | None: ...
    def numbers(self, caller: str) -> int: return 0
    def plant_(self, caller: str, tree: lots_api.Tree) -> lots_api.Tree: return tree
engine: lots_api.LotsHandlers = Wrong()
""")
        checked = await self.run_tool("mypy", "--strict", "--follow-imports=silent", "user.py", "lots_api.py", "mirror_api.py", "bills_api.py",
                                      env=os.environ | {"MYPYPATH": str(pathlib.Path(hanse.__file__).parents[1])})
        self.assertEqual([line.split(" ")[0] for line in checked.stdout.splitlines() if ": error:" in line], ["user.py:3:", "user.py:9:"],
                         checked.stdout)
        self.assertNotRegex(checked.stdout, "def (add|find)")

    async def test_cpp_headers_let_a_partner_implement_and_call_interfaces_of_either_language(self):
        saved = self.folder / "lots.json"
        saved.write_text(await self.shell("--json", "engine", "describe", "lots"))
        said = ""
        for what, name in (saved, "lots"), ("mirror", "mirror"), ("shelf", "shelf"), ("eraser", "eraser"), ("bills", "bills"):
            said += (await self.run_tool(*self.command("engine", "generate", what, "--out", f"{name}_api.hpp"), check=True)).stdout
        self.assertEqual(re.findall(r'the handler "(.*?)".* typed actor (\w+)', said),
                         [("add", "lots_actor"), ("mirroring::copy_atom,mirroring::plan", "mirror_actor"), ("mirroring::celsius", "mirror_actor"),
                          ("mirroring::kelvin", "mirror_actor"), ("2nd", "bills_actor"), ("a-b", "bills_actor")], said)
        self.assertIn("void add(std::string number, ::lots::Lot lot, bool replaces);", (self.folder / "lots_api.hpp").read_text())
        self.assertNotIn("typed_actor", (self.folder / "shelf_api.hpp").read_text())
        shutil.copy(HERE / "partner.cpp.in", self.folder / "partner.cpp")
        built = await self.run_tool(COMPILER, "-std=c++23", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC",
                                    *(f"-isystem{folder}" for folder in INCLUDES), "partner.cpp", "-o", "partner.so")
        self.assertEqual(built.returncode, 0, built.stdout)
        b = await self.start("b", plugins=[str(self.folder / "partner.so")],
                             engines=[{"name": "cpp_lots", "type": "lots"}, *({"name": name, "type": name} for name in ("buyer", "typed_buyer", "cpp_bills", "cpp_shelf"))])
        await self.meet(self.a, b)
        await self.use_lots(await self.module_of("lots", "lots_api"), self.a.remote("cpp_lots"), False)
        api = await self.module_of("cpp_lots", "cpp_api")  # a partner of the partner
        lots, pie = api.LotsClient(self.a.remote("cpp_lots")), hanse.convert({"product": "pie", "recipe": {"name": "pie"}, "weights": {}, "seal": b""}, api.Lot)
        await lots.add("9", pie, True)
        self.assertEqual(await lots.find("9"), dataclasses.replace(pie, photo=b""))  # a default that the description does not show
        ids = {e["name"]: e["identity"] for e in await self.a.engines()}
        buyer, typed_buyer = b.remote("buyer", timeout=60), b.remote("typed_buyer", timeout=60)
        self.assertEqual(await buyer.ask_python(ids["lots"]), "pie, false, a seed")
        self.assertEqual(await buyer.ask_class(ids["shelf"]), "(100, 1) (5, 7)")
        self.assertEqual(await buyer.ask_typed_actors(ids["mirror"], ids["eraser"]), "main, b")
        self.assertEqual(await buyer.ask_bills(ids["bills"]), "true, 4, SIGINT")
        self.assertEqual(await typed_buyer(ids["lots"], ids["mirror"], ids["bills"]), "2nd, a-b, 1, main, cold")
        self.assertEqual(await self.choices_of("cpp_shelf", "weigh", "b"), await self.choices_of("shelf", "weigh"))
        original, copied = await self.choices_of("bills", "mark"), await self.choices_of("cpp_bills", "mark", "b")
        self.assertEqual(*({place: members["values"] for place, members in choices.items()} for choices in (original, copied)))
        self.assertEqual((await self.a.remote("lots").find("3"))["product"], "tart")
        self.assertEqual((await self.a.remote("lots").find("1"))["default"], -3)

    async def test_a_python_module_keeps_the_tags_of_a_union_and_none_within_a_tuple(self):
        class Orders:
            def echo(self, caller, order: Buy | Lease) -> list[tuple[Buy | Lease, int | None]]:
                return [(order, None)]

        await self.a.engine("orders/1.0", name="orders")(Orders)
        api = await self.module_of("orders", "orders_api")
        self.assertEqual(await api.OrdersClient(self.a.remote("orders")).echo(api.Lease(3)), [(api.Lease(3), None)])

    async def test_an_enum_of_cpp_may_not_lose_a_member(self):
        described = json.loads(await self.shell("--json", "engine", "describe", "shelf"))
        weigh, pair_up = described["engines"][0]["handlers"]
        weigh["enums"].clear()
        pair_up["enums"]["/arguments/3"] |= {"names": ["plain", "fine", "rare"], "values": [0, 1, 2]}
        (self.folder / "older.json").write_text(json.dumps(described))
        said = (await self.run_tool(*self.command("engine", "fits", "older.json", "shelf"))).stdout
        self.assertIn("rare (2) is gone", said)
        self.assertIn("jar.how: only some values are left", said)

    async def test_text_of_a_description_never_becomes_code(self):
        evil = 'x"\nimport os; os._exit(3) # */ #error'
        struct = {"struct": evil, "fields": [{"name": evil, "type": "text", "optional": True, "fallback": evil}]}
        handlers = [{"name": evil, "arguments": [{"atom": evil}, struct], "results": [{"variant": {evil: "text"}}]},
                    {"name": "good", "arguments": [{"atom": "good"}, struct], "results": ["text"],
                     "enums": {"/results/0": {"enum": evil, "names": [evil], "values": [evil]}}}]
        (self.folder / "evil.json").write_text(json.dumps({"engines": [{"type": evil, "protocol": "evil/1.0", "handlers": handlers}]}))
        api = await self.module_of(self.folder / "evil.json", "evil_api")
        self.assertIn((evil,), [made() for made in vars(api).values() if isinstance(made, type) and issubclass(made, tuple)])
        await self.shell("engine", "generate", self.folder / "evil.json", "--out", self.folder / "evil.hpp", "--without", evil)
        self.assertNotIn("\nimport", (self.folder / "evil.hpp").read_text())

    async def test_a_handler_that_cpp_cannot_express_fails_the_command_and_a_file_of_the_user_is_not_replaced(self):
        class Loose(Lots):
            def guess(self, caller, anything): ...

        await self.a.engine("lots/1.1", name="lots")(Loose)
        said = await self.run_tool(*self.command("engine", "generate", "lots", "--out", "lots.hpp"))
        self.assertRegex(said.stdout, 'lack the handler "guess": C\\+\\+ needs a declared type')
        self.assertEqual((said.returncode, (self.folder / "lots.hpp").exists()), (1, False))
        await self.shell("engine", "generate", "--without", "guess", "lots", "--out", self.folder / "lots.hpp")
        (self.folder / "lots.py").write_text("mine = 1\n")
        self.assertIn("already_exists", await self.shell("engine", "generate", "lots", "--out", self.folder / "lots.py", fails=True))

    async def test_a_type_whose_name_the_header_cannot_reproduce_is_named(self) -> None:
        said = await self.run_tool(*self.command("engine", "generate", PLUGIN, "--type", "clerk", "--out", "clerk.hpp"))
        self.assertRegex(said.stdout, 'lack the handler "mirroring::reseal_atom.*"hanse::sealed<std::string>"; at the engine')

    async def test_plug_ins_whose_blocks_of_type_ids_overlap_are_refused(self) -> None:
        await self.shell("id", "new", "--no-passphrase", "--out", self.folder / "twice.key")
        config = {"name": "twice", "key_file": "twice.key", "plugins": [PLUGIN, str(shutil.copy(PLUGIN, self.folder / "copy.so"))]}
        (self.folder / "twice.json").write_text(json.dumps(config))
        said = await self.run_tool(*self.command("node", "run", "twice.json", at="twice"), timeout=60)
        self.assertIn("is already that of", said.stdout)

    async def test_the_continuations_of_a_partners_engine_are_not_reported_as_gone(self):
        class Orders:
            def __init__(self, context): ...

            def _remind(self, order: hanse.Object[int]) -> None: ...

            def place(self, caller, order: hanse.Object[int]) -> None: ...

        b = await self.start("b")
        await self.meet(self.a, b)
        await self.a.durable_engine("orders/1.0", name="old")(Orders)
        new = await b.durable_engine("orders/1.0", name="new")(Orders)
        await self.a.remote("new").place("7")
        self.assertIn("can replace", await self.shell("engine", "fits", "old", new.identity))


if __name__ == "__main__":
    unittest.main()
