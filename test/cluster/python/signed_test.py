"""Signed values and certificates in Python and in `hanse verify`. C++ checks the same vectors in evidence_test.cpp.
Usage: run.sh HANSE signed_test.py MIRROR_PLUGIN"""

import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import hanse
from hanse import Error, convert
from hanse.signed import Collector, Group, Key, Signed, seal
from kit import NodeTest

try:
    KEYS = [Key(bytes([n]) * 32) for n in range(1, 6)]
except ImportError as missing:
    print("SKIPPED:", missing)
    sys.exit(77)

PLUGIN = sys.argv.pop(1)
REFERENCE = (pathlib.Path(__file__).parents[3] / "docs/reference/signed.md").read_text()
LABELS = {"type": "vote", "context": "chain 1"}


def vector(name):
    return bytes.fromhex(re.search(f"<!-- vector: {name} -->\n```\n(.*?)```", REFERENCE, re.S)[1])


def certified(group, keys, value=(7, "yes")):
    votes = Collector(group, **LABELS)
    for key in keys:
        votes.add(key.sign(value, **LABELS))
    return votes.certificate


def nested_group():
    inner = Group(2, [key.identity for key in KEYS[1:4]])
    return Group(3, {KEYS[0].identity: 2, inner: 1, str(KEYS[4].identity): 1})


def verify(wire, *options):
    with tempfile.NamedTemporaryFile() as file:
        file.write(wire)
        file.flush()
        return subprocess.run([os.environ["HANSE_PROGRAM"], "verify", file.name, *options], capture_output=True, text=True)


# [guide]
def countersign(deed: str) -> Signed:
    notaries = [Key() for _ in range(4)]
    chamber = Group(3, [key.identity for key in notaries])
    signatures = Collector(chamber, type="std::string", context="land registry")
    for key in notaries[:3]:
        signatures.add(key.sign(deed, type="std::string", context="land registry"))
    assert signatures.certificate
    later = Signed(bytes(signatures.certificate))  # raises hanse.Error unless the bytes verify
    assert later.is_by(chamber, type="std::string", context="land registry")
    return later
# [guide]


# [plain]
import hashlib, msgpack, nacl.signing


def check_signed_value(wire):
    tag, kind, context, value, (signer, descriptors), (signature,) = msgpack.unpackb(wire)
    assert tag == "hanse-signed-v1" and signer[0] == 1 and descriptors == []
    digest = hashlib.blake2b(msgpack.packb([kind, context, value]), digest_size=32).digest()
    nacl.signing.VerifyKey(signer[1:]).verify(b"hanse-value-v1\0\0" + signer + digest, signature)
    return signer, kind, context, msgpack.unpackb(value)
# [plain]


# [engine]
class Notary:
    def __init__(self, context: hanse.Context):
        self.context = context

    def witness(self, caller: str, deed: str) -> Signed:
        return self.context.sign(deed, type="std::string", context="land registry")
# [engine]


@dataclasses.dataclass
class Jar:
    how: int
    grams: int = 100


@dataclasses.dataclass
class Crate:
    top: Jar
    label: str | None = None
    now: str = "on hold"


class SignedTest(unittest.TestCase):
    def test_python_writes_the_vectors_of_the_reference(self):
        vote = KEYS[0].sign([7, "yes"], **LABELS)
        self.assertEqual((vote, vote.hash), (vector("value"), vector("hash")))
        self.assertEqual(certified(Group(2, [key.identity for key in KEYS[:3]]), [KEYS[2], KEYS[0]]), vector("certificate"))

    def test_the_reference_is_enough_to_verify_without_the_package(self):
        self.assertEqual(check_signed_value(vector("value")), (KEYS[0].identity, "vote", "chain 1", [7, "yes"]))

    def test_equal_values_have_equal_bytes(self):
        Vote = dataclasses.make_dataclass("Vote", ["round", "block"])
        for one, other in [(Vote(7, "yes"), [7, "yes"]), ([-0.0], (0.0,)), ({"a": 1, "b": 2}, {"b": 2, "a": 1})]:
            self.assertEqual(KEYS[0].sign(one, **LABELS), KEYS[0].sign(other, **LABELS))
        self.assertRaises(Error, KEYS[0].sign, {1, 2}, **LABELS)
        self.assertRaises(Error, KEYS[0].sign, 1, type="vote", context="c" * 257)

    def test_a_signature_and_a_seal_cover_unknown_fields(self):
        for sent in {"how": 1, "grams": 5, "lid": {"metal": True}}, [1, 5, "tin"]:
            jars = [convert(sent, Jar)]
            self.assertEqual(KEYS[0].sign(jars, **LABELS).value, [sent])
            self.assertEqual(KEYS[0].open(seal(jars, KEYS[0].identity, **LABELS), **LABELS), [sent])

    def test_every_changed_byte_is_refused(self):
        for wire in (vector("value"), certified(nested_group(), [KEYS[0], KEYS[1], KEYS[3]])):
            for at in range(len(wire)):
                self.assertRaises(Error, Signed, wire[:at])
                for mask in (0x01, 0x80):
                    self.assertRaises(Error, Signed, wire[:at] + bytes([wire[at] ^ mask]) + wire[at + 1:])

    def test_a_collector_ignores_repetitions_and_outsiders_and_keeps_conflicts(self):
        votes = Collector(Group.quorum_of([key.identity for key in KEYS[:4]]), **LABELS)
        arrivals = [KEYS[n].sign(value, **LABELS) for n, value in [(0, "a"), (0, "a"), (4, "a"), (1, "b"), (1, "a")]]
        arrivals += [KEYS[2].sign("a", type="vote", context="chain 2"), *(key.sign("a", **LABELS) for key in KEYS[2:4])]
        self.assertEqual([votes.add(vote) is not None for vote in arrivals], [False] * 6 + [True, False])
        self.assertEqual(votes.conflicts, [(arrivals[3], arrivals[4])])
        self.assertEqual(set(votes.certificate.votes()), {arrivals[0], arrivals[4], arrivals[6]})
        self.assertIsNone(certified(nested_group(), KEYS[1:]))

    def test_a_sealed_value_opens_only_whole_and_for_its_recipient_type_and_context(self):
        box = seal([7, "yes"], str(KEYS[0].identity), **LABELS)
        self.assertEqual(KEYS[0].open(box, **LABELS), [7, "yes"])
        self.assertRaises(Error, KEYS[1].open, box, **LABELS)
        self.assertRaises(Error, KEYS[0].open, box, type="vote", context="chain 2")
        self.assertRaises(Error, KEYS[0].open, box, type="block", context="chain 1")
        for at in range(len(box)):
            self.assertRaises(Error, KEYS[0].open, box[:at] + bytes([box[at] ^ 1]) + box[at + 1:], **LABELS)
        self.assertRaises(Error, seal, 1, nested_group().identity, **LABELS)
        self.assertRaises(Error, seal, bytes(1 << 20), KEYS[0].identity, **LABELS)

    def test_a_key_outside_of_the_subgroup_signs_neither_a_value_nor_a_certificate(self):
        weak = bytes.fromhex("01feaf9d07b868cc52786305312c376563c622b0386a10d105e3c1501b28d65f7e")  # of order 2L
        signature = bytes.fromhex("b862409fb5c4c4123df2abf7462b88f041ad36dd6864ce872fd5472be363c5b1"
                                  "41a3023e431fc78546c7555634027e1fb191addb95f33252ff43a90f3ef08709")
        descriptor = b"hanse-group-v1\0\0\0\1\0\1" + weak + b"\0\0\0\1"
        for signer in ([weak, []], [bytes(Group(1, [weak]).identity), [descriptor]]):
            wire = msgpack.packb(["hanse-signed-v1", "t", "c", b"\1", signer, [signature]])
            self.assertRaisesRegex(Error, "no valid key", Signed, wire)
            self.assertIn("weak_key", verify(wire).stderr)
        self.assertRaises(Error, seal, 1, weak, **LABELS)

    def test_a_huge_group_is_refused_by_its_size(self):
        for descriptors, reason in [([bytes(1 << 20)], "at most 1024 members"), ([b""] * 1025, "max_array_len")]:
            wire = msgpack.packb(["hanse-signed-v1", "t", "c", b"\1", [b"\2" + bytes(32), descriptors], []])
            self.assertRaisesRegex(Error, reason, Signed, wire)

    def test_one_key_counts_in_each_nested_group_that_has_it(self):
        left, right = (Group(1, [KEYS[0].identity, other.identity]) for other in KEYS[1:3])
        self.assertIsNotNone(certified(Group(2, [left, right]), KEYS[:1]))

    def test_a_mistyped_identity_is_no_member(self):
        text = str(KEYS[0].identity)
        self.assertRaises(Error, Group, 1, [text[:10] + ("q" if text[10] != "q" else "p") + text[11:]])

    def test_the_command_prints_who_signed_what(self):
        certificate = certified(nested_group(), [KEYS[0], KEYS[4]], {"price": 1.5, "note": "a\nb"})
        for wire in (certificate, b"\xef\xbb\xbf0x" + certificate.hex("\n", 40).encode() + b"\r\n"):
            done = verify(wire, "--json", "--signer", str(nested_group().identity), "--context", "chain 1", "--type", "vote")
            self.assertEqual(done.returncode, 0, done.stderr)
            printed = json.loads(done.stdout)
            self.assertEqual((printed["value"], printed["signers"]), (certificate.value, certificate.signers))
        self.assertIn("signed by 3 of the group's 4 members", verify(countersign("Plot 7 belongs to Ada")).stdout)

    def test_the_command_fails_for_a_forgery_and_for_other_expectations(self):
        wire = vector("value")
        for given, *options in [[wire[:-1] + b"\0"], [b""], [b"text"], [wire, "--signer", str(KEYS[1].identity)],
                                [wire, "--signer", ""], [wire, "--context", ""], [wire, "--type", "block"]]:
            done = verify(given, *options)
            self.assertEqual((done.returncode, done.stdout), (1, ""), options)
            self.assertIn("cannot verify", done.stderr)


class Directory:
    def __init__(self, context=None):
        pass

    def __call__(self, caller, name):
        return name.upper()

    def secret(self, caller):
        return "signed for a stranger"


class WithCpp(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start(plugins=[PLUGIN], engines=[{"name": name, "type": name} for name in ("clerk", "notary")])
        self.clerk = self.node.remote("clerk")

    async def test_each_opens_what_the_other_has_sealed(self):
        labels = {"type": "std::string", "context": "post"}
        [clerk] = [engine for engine in await self.node.engines() if engine["name"] == "clerk"]
        box = await self.clerk.reseal(seal("my bid", clerk["identity"], **labels), KEYS[0].identity)
        self.assertEqual(KEYS[0].open(box, **labels), "my bid!")

    async def test_both_sign_the_same_bytes_for_a_value_with_unknown_fields(self):
        hashes = set()
        for sent in [[1, 5], None, "open"], [[1, 5], None, "open", 7], {"top": {"how": 1}, "now": "open", "seals": {"wax": 2}}:
            crate = convert(sent, Crate)
            of_cpp = Signed(await self.node.remote("notary").witness(crate))
            self.assertEqual(KEYS[0].sign(crate, type="crate", context="customs").value, of_cpp.value)
            hashes.add(of_cpp.hash)
        self.assertEqual(len(hashes), 3)

    async def test_a_python_engine_signs_with_its_own_key(self):
        labels = {"type": "std::string", "context": "land registry"}
        durable = await self.node.durable_engine("deeds/1.0", name="durable")(Notary)
        plain = await self.node.engine("directory/1.0", name="plain")(Directory)
        keyed = await self.node.engine("directory/1.0", key=KEYS[0])(Directory)
        votes = Collector(Group(2, [durable.identity, plain.identity]), **labels)
        votes.add(await self.node.remote(durable).witness("Plot 7"))
        self.assertEqual(votes.add(await plain.sign("Plot 7", **labels)).value, "Plot 7")
        for value in [7, "yes"], Jar(1), -0.0, bytes(2 << 20):
            self.assertEqual(await keyed.sign(value, **LABELS), KEYS[0].sign(value, **LABELS))
        self.assertEqual((await self.error_of(plain.sign(1, type="vote", context="c" * 257))).code, "bad_value")
        self.assertEqual((await self.error_of(durable.sign(1, **LABELS))).code, "permission_denied")

    async def test_a_digest_is_bytes_in_python(self):
        vote = KEYS[0].sign("yes", type="std::string", context="chain 1")
        self.assertEqual(await self.clerk.reflect(vote.hash), vote.hash)
        self.assertEqual(await self.clerk.reflect(vote.hash.hex()), vote.hash)
        self.assertEqual((await self.error_of(self.clerk.reflect(vote.hash[1:]))).code, "schema_mismatch")

    async def test_python_engines_answer_a_group_s_certify(self):
        members = [await self.node.engine("directory/1.0")(Directory),
                   await self.node.durable_engine("directory/1.0", name="second")(Directory)]
        group = Group(2, [engine.identity for engine in members])
        agreed = Signed(await self.clerk.poll(*group.members, "ada"))
        self.assertTrue(agreed.is_by(group, type="hanse.answer", context="directory/1.0"))
        self.assertEqual(agreed.value, [msgpack.packb(["ada"]), "ADA"])

    async def test_a_closed_handler_signs_nothing(self):
        engine = await self.node.engine("directory/1.0", callers={"anybody": True}, handler_callers={"secret": {}})(Directory)
        stranger = await self.start("b")
        directory = stranger.remote(engine.address, "directory/1.0")
        self.assertEqual(Signed(await directory(b"hanse-sign-answer-v1", ["ada"])).signer, engine.identity)
        for question in (["secret"], [b"h:", ["secret"]]):
            self.assertEqual((await self.error_of(directory(b"hanse-sign-answer-v1", question))).code, "permission_denied")


unittest.main()
