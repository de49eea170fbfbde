"""Sends values between C++, Python and the shell: each arrives equal, or its sender gets an error.
Usage: run.sh HANSE values_test.py MIRROR_PLUGIN. HANSE_SEED repeats a run."""

import asyncio
import dataclasses
import json
import math
import os
import pickle
import random
import struct
import sys
import unittest
import unittest.mock

import hanse
from kit import NodeTest

PLUGIN = sys.argv.pop(1)
SEED = int(os.environ.get("HANSE_SEED") or random.getrandbits(32))
SPELLINGS = ("$bytes", "$identity", "$float", "$map")
TEXTS = ["", "0x", "0xDEADBEEF", "0x00", "hk1", "nan", "null", "h:", "\0", "\x1b[2J", "\r\n", "\x7f\x9b", "\ufeff", "größe",
         "\U0001f600", "\\u0041", '"', "$$bytes", "a" * 31, "b" * 32, "c" * 256, *SPELLINGS]
BYTES = [b"", b"h:", b"h:int", b"0x00", b"\xff", b"text", b"\1" + b"k" * 32, b"\2" + b"k" * 32, b"\3" + b"k" * 32, bytes(256)]
REALS = [0.0, -0.0, 1.0, 0.1, 1e22, 2.0**64, 5e-324, 1.7976931348623157e308, math.inf, -math.inf, math.nan, -math.nan]


class Values(random.Random):
    """Generates values, with a liking for the edges."""

    def text(self):
        letters = (chr(self.choice([self.randrange(0xD800), self.randrange(0xE000, 0x110000)])) for _ in range(5))
        return self.choice([self.choice(TEXTS), "".join(letters), "0x" + self.randbytes(3).hex()])

    def data(self):
        return self.choice([self.choice(BYTES), self.randbytes(self.randrange(40))])

    def whole(self, least=-(2**63), most=2**64 - 1):
        near_edge = self.choice([1, -1]) * 2 ** self.choice([0, 5, 7, 8, 15, 16, 31, 32, 53, 63, 64]) + self.randint(-1, 1)
        return max(least, min(most, near_edge))

    def real(self):
        return self.choice([self.choice(REALS), struct.unpack("d", self.randbytes(8))[0]])

    def any(self, depth=4):
        kinds = [self.text, self.data, self.whole, self.real, lambda: self.choice([None, True, False])]
        if depth > 0:
            keys = self.choice([[self.text], [self.text, self.data, self.whole, lambda: (self.whole(), self.text())]])
            kinds += [lambda: self.arguments(depth - 1),
                      lambda: {self.choice(keys)(): self.any(depth - 1) for _ in range(self.choice([0, 1, 1, 2, 5]))}]
        return self.choice(kinds)()

    def arguments(self, depth=4):
        return [self.any(depth) for _ in range(self.choice([0, 1, 2, 2, 3, 17 if depth == 0 else 4]))]

    def sample(self):
        """The struct of mirror.cpp."""
        return [self.text(), self.data(), self.whole(most=2**63 - 1), self.whole(least=0), self.real(), self.random() < 0.5,
                [self.text() for _ in range(3)], {self.text(): self.real() for _ in range(3)}]


def exactly(value):
    """Returns something that is equal only for equal types and values; unlike ==, it tells 1, 1.0 and True apart."""
    if isinstance(value, dict):
        return "map", sorted((repr(exactly(k)), exactly(v)) for k, v in value.items())
    if isinstance(value, (list, tuple)):
        return "list", [exactly(item) for item in value]
    return repr(bytes(value) if isinstance(value, bytes) else value)


def spelt(value):
    """The shell's spelling, written from docs/reference/values.md."""
    if isinstance(value, bytes):
        return {"$bytes": value.hex()}
    if isinstance(value, float) and not math.isfinite(value):
        return {"$float": repr(value)}
    if isinstance(value, (list, tuple)):
        return [spelt(item) for item in value]
    if isinstance(value, dict) and all(isinstance(k, str) and k not in SPELLINGS for k in value):
        return {k: spelt(v) for k, v in value.items()}
    return {"$map": [[spelt(k), spelt(v)] for k, v in value.items()]} if isinstance(value, dict) else value


def read(value):
    if isinstance(value, list):
        return [read(item) for item in value]
    if not isinstance(value, dict):
        return value
    if "$bytes" in value:
        return bytes.fromhex(value["$bytes"])
    if "$float" in value:
        return float(value["$float"])
    pairs = value["$map"] if "$map" in value else value.items()
    return {tuple(read(k)) if isinstance(k, list) else read(k): read(v) for k, v in pairs}


def from_cpp(sample):
    """C++ sends a map as a list of pairs."""
    return [*sample[:-1], dict(sample[-1])]


@dataclasses.dataclass
class Sample:
    """The struct of mirror.cpp."""

    text: str
    data: bytes
    number: int
    count: int
    real: float
    flag: bool
    words: list[str]
    table: dict[str, float]


class Mirror:
    """Remembers what it gets."""

    def __init__(self):
        self.seen = None

    def reflect(self, caller, value):
        self.seen = value
        return (value,)

    def factorial(self, caller, n):
        return math.factorial(n)

    def declared(self, caller, data: bytes, who: list[str], table: dict[str, bytes | None]):
        self.seen = data, who, table

    def __call__(self, caller, *values):
        self.seen = list(values)
        return (self.seen,)


class ValuesSurvive(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.values = Values(SEED)
        self.node = await self.start(plugins=[PLUGIN], engines=[{"name": "cpp", "type": "mirror"}])
        self.mirror = Mirror()
        self.engine = await (await self.connect()).engine("mirror/1.0", name="python")(self.mirror)
        self.python, self.cpp = self.node.remote("python", timeout=60), self.node.remote("cpp", timeout=60)

    async def second_node(self):
        there = await self.start("b")
        await self.meet(self.node, there)
        async with asyncio.timeout(60):
            while "cpp" not in [e["name"] for e in await there.engines()]:
                await asyncio.sleep(0.05)
        return there

    def assert_same(self, got, sent):
        self.assertEqual(exactly(got), exactly(sent))

    async def send(self, to, body, *options, fails=False):
        text = body if isinstance(body, str) else json.dumps(spelt(body))
        said = await self.shell("send", to, "--protocol", "mirror/1.0", "--body", "-", "--expect-reply", *options,
                                given=text, fails=fails)
        return said if fails else read(json.loads(said))

    async def test_between_python_and_python_or_the_shell(self):
        bodies = [self.values.arguments() for _ in range(300)] + [[b"h:int", [1]], TEXTS, BYTES, REALS]
        for body in bodies:
            self.assert_same(await self.python(*body), body)
            self.assert_same(self.mirror.seen, body)
        for body in [bodies, *bodies[-4:]]:
            self.assert_same(await self.send("python", body), [body])
            self.assert_same(self.mirror.seen, body)

    async def test_through_cpp(self):
        for number in range(200):
            sample = self.values.sample()
            self.assert_same(from_cpp(await self.cpp.reflect(sample)), sample)
            self.assert_same(from_cpp(await self.cpp.relay(self.engine.identity, sample)), sample)
            self.assert_same(from_cpp(self.mirror.seen), sample)
            if number < 10:
                self.assert_same(from_cpp((await self.send("cpp", ["reflect", sample]))[0]), sample)

    async def test_structs_from_cpp_have_the_names_of_their_fields_and_stay_lists(self):
        cpp = (await self.second_node()).remote("cpp", timeout=60)
        sent = Sample("t", b"\1", -1, 2, 0.5, True, ["w"], {"k": 1.0})
        got = await cpp.reflect(sent)
        self.assertEqual((got.text, got["real"], got.count, got[1]), ("t", 0.5, 2, b"\1"))
        self.assertEqual(got, ["t", b"\1", -1, 2, 0.5, True, ["w"], [["k", 1.0]]])
        self.assertEqual(hanse.convert(pickle.loads(pickle.dumps(got)), Sample), sent)
        got.text = "changed"
        self.assertEqual((await cpp.reflect(got)).text, "changed")

    async def test_a_struct_has_its_names_by_an_engines_name_and_through_a_domain(self):
        lab = await self.node.create_domain("lab")
        await self.shell("engine", "spawn", "serving", "--type", "mirror", "--serves", "lab")
        there = await self.second_node()
        for receiver in (await there.join(lab.ticket), "cpp"):
            got = await there.remote(receiver, "mirror/1.0", timeout=60).reflect(self.values.sample())
            self.assertEqual(got.words, got[6])

    async def test_a_struct_has_its_names_or_the_call_fails_while_the_engine_is_too_busy_to_describe_it(self):
        call, refusals = hanse.session.Session.call, 3

        async def call_busy_engine(session, request):
            nonlocal refusals
            if request["protocol"] == "hanse.actors/1.0" and (refusals := refusals - 1) >= 0:
                raise hanse.Error("queue_full")
            return await call(session, request)

        self.enterContext(unittest.mock.patch.object(hanse.session.Session, "call", call_busy_engine))
        self.assertIsInstance(await self.cpp.reflect(self.values.sample()), hanse.Struct)
        refusals = math.inf
        hasty = (await self.connect()).remote("cpp", timeout=0.5, reliable=True)
        self.assertEqual((await self.error_of(hasty.reflect(self.values.sample()))).code, "in_doubt")

    async def test_a_handle_keeps_the_names_of_an_engine_that_ends_right_after_its_answer(self):
        call = hanse.session.Session.call

        async def call_and_stop(session, request):
            answer = await call(session, request)
            if request["protocol"] == "mirror/1.0":
                await self.shell("engine", "stop", "cpp")
            return answer

        self.enterContext(unittest.mock.patch.object(hanse.remotes, "DESCRIPTION_KEEP_SECONDS", 0))
        await self.cpp.reflect(self.values.sample())
        self.enterContext(unittest.mock.patch.object(hanse.session.Session, "call", call_and_stop))
        self.assertIsInstance(await self.cpp.reflect(self.values.sample()), hanse.Struct)

    async def test_asking_for_names_runs_no_handler_of_a_program(self):
        self.assertEqual(await self.python.reflect([1]), [1])
        self.assertEqual(self.mirror.seen, [1])

    async def test_as_events(self):
        news = await (await self.node.create_domain("lab")).topic("news")
        events = await news.subscribe()
        bodies = [self.values.arguments() for _ in range(50)] + [[b"h:int", [1]], [bytes((4 << 20) - 6)]]
        for body in bodies:
            await news.publish(*body)
        await self.shell("pub", "news", "--stdin", given="".join(json.dumps(spelt(b)) + "\n" for b in bodies[:-1]))
        await self.shell("pub", "news", "--handler", "int64_t", "--body", "[7]")
        bodies += bodies[:-1] + [[7]]
        got = [exactly((await anext(events)).body) for _ in bodies]
        self.assertCountEqual(map(repr, got), (repr(exactly(body)) for body in bodies))
        printed = await self.shell("--json", "sub", "news", "--history", len(bodies), "--count", len(bodies))
        self.assertCountEqual((repr(exactly(read(json.loads(line)["body"]))) for line in printed.split("\n")[:-1]), map(repr, got))
        self.assertIn("4 MiB", (await self.error_of(news.publish(bytes((4 << 20) - 5)))).detail)

    async def test_identities_are_bytes_that_know_their_text(self):
        text = self.engine.identity
        who = await self.cpp.who(text)
        self.assertEqual((who, str(who), len(who)), (text, text, 33))
        self.assertEqual(await self.node.remote(who).factorial(3), 6)
        printed = await self.shell("send", "cpp", "--protocol", "mirror/1.0", "--expect-reply",
                                   "--body", json.dumps(["who", {"$identity": text}]))
        self.assertEqual(json.loads(printed), [{"$bytes": who.hex(), "$identity": text}])
        self.assertEqual(await self.send("python", printed), [[who]])
        group = await self.python.reflect(b"\2" + bytes(32))
        self.assertEqual(await self.cpp.who(str(group)), bytes(group))

    async def test_a_program_can_ask_for_the_hash_that_identities_had_in_0_3(self):
        self.enterContext(unittest.mock.patch.object(hanse.Identity, "__hash__", bytes.__hash__))
        key = b"\2" + bytes(32)
        [back, table] = await self.python(key, {key: 1})
        self.assertIn(back, {key})
        self.assertEqual((table[key], back), (1, str(back)))

    async def test_handlers_get_the_types_that_they_declare(self):
        who = await self.cpp.who(self.engine.identity)
        await self.send("python", ["declared", "0xDEAD", [who], [["a", "0x01"], ["b", None]]])
        self.assert_same(self.mirror.seen, [b"\xde\xad", [self.engine.identity], {"a": b"\1", "b": None}])
        [sample] = await self.send("cpp", ["reflect", ["0xDEAD", "0xDEAD", 1, 2, 3, True, [], {}]])
        self.assert_same(sample[:2], ["0xDEAD", b"\xde\xad"])

    async def test_a_caller_chooses_among_handlers_that_fit(self):
        self.assertIn("mirroring::kelvin", (await self.error_of(self.cpp([21.0]))).detail)
        self.assertEqual(await self.cpp([21.0], handler="mirroring::kelvin"), "cold")
        self.assertEqual(await self.send("cpp", [[21.0]], "--handler", "mirroring::celsius"), ["warm"])
        self.assertEqual(await self.python.factorial(3, handler="any name"), 6)

    async def test_python_refuses_what_would_change(self):
        endless = []
        endless.append(endless)
        for value, says in [(2**64, "65 bits"), (-(2**63) - 1, "64"), (math.factorial(2000), "bits"), ("\ud800", "surrogate"),
                            ({1}, "set"), (1j, "complex"), (endless, "levels"), (bytes(64 << 20), "64 MiB"),
                            ({math.nan: 1, -math.nan: 2}, "two keys")]:
            self.assertIn(says, (await self.error_of(self.python.reflect(value))).detail)
            self.assertIsNone(self.mirror.seen)
        for n in (25, 200):
            self.assertIn("bits", (await self.error_of(self.python.factorial(n))).detail)
        self.assertEqual(await self.python.factorial(20), math.factorial(20))

    async def test_the_shell_refuses_what_would_change(self):
        for body, says in [("[18446744073709551616]", "64 bits"), ("[-9223372036854775809]", "64 bits"), ("[1e999]", "overflow"),
                           ("[1e-999]", "too small"), ('[{"a": 1, "a": 2}]', "twice"), ('[{"$map": [[1, 1], [1, 2]]}]', "twice"),
                           ('[{"$bytes": "f"}]', "hexadecimal"), ('[{"$bytes": "ff", "more": 1}]', "$map"),
                           ('[{"$float": 1}]', "inf"), ('[{"$identity": "hk1"}]', "no identity"), ('["\\ud800"]', "surrogate"),
                           (json.dumps([{"$bytes": "00", "$identity": self.engine.identity}]), "differ"),
                           ("[" * 100_000 + "]" * 100_000, "levels"), (json.dumps(["x" * (960 << 10)]), "960 KiB")]:
            self.assertIn(says, await self.send("python", body, fails=True))
            self.assertIsNone(self.mirror.seen)

    async def test_the_deepest_value_that_can_be_sent_arrives(self):
        value = []
        for _ in range(hanse.values.DEPTH_MAX - 2):
            value = [value]
        self.assert_same(await self.python.reflect(value), value)
        self.assert_same(await self.send("python", ["reflect", value]), [value])
        self.assertEqual((await self.error_of(self.python.reflect([value]))).code, "too_deep")
        self.assertIn("levels", await self.send("python", ["reflect", [value]], fails=True))

    async def test_a_tree_of_64_levels_arrives_from_python_and_the_shell(self):
        tree = None
        for level in range(64):
            tree = {level: [tree]}
        self.assertEqual(await self.python.reflect(tree), tree)
        self.assertEqual(await self.send("python", ["reflect", tree]), [tree])

    async def test_a_value_of_64_levels_arrives_as_plain_json(self):
        value = json.loads("[" * 64 + "]" * 64)
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
        call = {"id": 1, "to": self.engine.identity, "protocol": "mirror/1.0", "body": ["reflect", value]}
        writer.write(b'{"command": "host_engine"}\n' + json.dumps({"calls": [call]}).encode() + b"\n")
        await reader.readline()
        self.assertEqual(json.loads(await reader.readline())["answers"], [{"id": 1, "body": [value]}])
        writer.close()

    async def test_infinity_and_nan_travel_in_plain_json(self):
        value = [{"$float": name} for name in ("inf", "-inf", "nan")]
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
        call = {"id": 1, "to": self.engine.identity, "protocol": "mirror/1.0", "body": ["reflect", value]}
        writer.write(b'{"command": "host_engine"}\n' + json.dumps({"calls": [call]}).encode() + b"\n")
        await reader.readline()
        self.assertEqual(json.loads(await reader.readline())["answers"], [{"id": 1, "body": [value]}])
        self.assert_same(self.mirror.seen, [math.inf, -math.inf, math.nan])
        writer.close()

    async def test_clients_with_plain_json_bodies_keep_their_spelling(self):
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
        call = {"id": 1, "to": self.engine.identity, "protocol": "mirror/1.0", "body": ["0x01FF", {"a": 1}]}
        writer.write(b'{"command": "host_engine"}\n' + json.dumps({"calls": [call]}).encode() + b"\n")
        await reader.readline()
        self.assertEqual(json.loads(await reader.readline())["answers"], [{"id": 1, "body": [["0x01ff", [["a", 1]]]]}])
        writer.close()


if __name__ == "__main__":
    print("seed", SEED, flush=True)
    unittest.main(verbosity=2)
