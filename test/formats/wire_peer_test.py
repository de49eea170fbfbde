#!/usr/bin/env python3
"""The peer that was written from docs/reference/wire.md works with a real node, and agrees with the vectors. A node counts and logs
what it drops. Usage: wire_peer_test.py HANSE. Skipped (77) without python3-msgpack and python3-cryptography."""
import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("test/cluster", "apps/examples")]
from scenario_kit import HANSE, ROOT, Case, main, skip

try:
    import wire_peer as wire
except ImportError as missing:
    if sys.executable != "/usr/bin/python3" and os.path.exists("/usr/bin/python3"):
        os.execv("/usr/bin/python3", ["/usr/bin/python3", "-B", *sys.argv])
    skip(f"{missing} (apt install python3-msgpack python3-cryptography)")

ECHO, COUNTER, NOTES = ["echo", 1, 0], ["counter", 1, 0], ["notes", 1, 0]
VECTORS = json.loads((ROOT / "test/formats/wire_vectors.json").read_text())


def as_json(value):
    if isinstance(value, bytes):
        return value.hex()
    return [as_json(v) for v in value] if isinstance(value, (list, tuple)) else value


def blake2b(data):
    return hashlib.blake2b(data, digest_size=32).digest()


def describe_group(threshold, members):
    """Returns the descriptor and the identity of a group whose members have the weight 1."""
    descriptor = b"hanse-group-v1" + threshold.to_bytes(4, "big") + len(members).to_bytes(2, "big")
    descriptor += b"".join(member + (1).to_bytes(4, "big") for member in sorted(members))
    return descriptor, b"\2" + blake2b(descriptor)


def group_proof(group, descriptors, keys, digest):
    proof = bytes([3, len(descriptors)]) + b"".join(len(d).to_bytes(2, "big") + d for d in sorted(descriptors, key=blake2b))
    parts = sorted(key.identity[1:] + key.secret.sign(b"hanse-single-v1\0" + group + digest) for key in keys)
    return proof + bytes([len(parts)]) + b"".join(parts)


def summary_of(adverts):
    sums = [0] * 64
    for advert in adverts:
        sums[advert.identity[1] % 64] ^= int.from_bytes(blake2b(advert.identity + wire.pack(advert.version))[:8], "big")
    return wire.pack(["advert-summary", 1, b"".join(s.to_bytes(8, "big") for s in sums)])


class Vectors(Case):
    def vectors(self, kind):
        found = [v for v in VECTORS["vectors"] if v["kind"] == kind and v["part"] == "minimal"]
        self.assertGreater(len(found), 3)
        return found

    def check_reader(self, kind, read):
        for vector in self.vectors(kind):
            with self.subTest(vector["name"]):
                if "error" in vector:
                    self.assertRaises(wire.Refused, read, bytes.fromhex(vector["bytes"]))
                else:
                    self.assertEqual(read(bytes.fromhex(vector["bytes"])), vector["meaning"])

    def test_the_peer_reads_good_payloads_and_refuses_bad_ones(self):
        self.check_reader("payload", lambda data: [dict(zip(m._fields, as_json(m))) for m in wire.read_payload(data)])

    def test_the_peer_reads_good_adverts_and_refuses_bad_ones(self):
        self.check_reader("advert", lambda data: dict(zip(wire.Advert._fields, as_json(wire.read_advert(data)))))

    def test_the_peer_writes_the_same_bytes(self):
        keys = {bytes.fromhex(k["identity"]): wire.Key(bytes.fromhex(k["seed"])) for k in VECTORS["keys"]}
        alone = [bytes.fromhex(v["bytes"]) for v in self.vectors("payload") if "meaning" in v and v["bytes"].startswith("940300")]
        self.assertTrue(alone)
        for payload in alone:
            [message] = wire.read_payload(payload)
            self.assertEqual(wire.sign_payload(keys[message.source], message), payload)

    def test_the_reference_is_enough_to_sign_for_a_nested_group(self):
        one, two, three = (wire.Key(bytes.fromhex(k["seed"])) for k in VECTORS["keys"])
        inner, nested = describe_group(1, [two.identity, three.identity])
        outer, group = describe_group(2, [one.identity, nested])
        [vector] = [v for v in VECTORS["vectors"] if v["name"] == "a tell of a nested group"]
        _, _, envelope, proof = wire.unpack(bytes.fromhex(vector["bytes"]))
        self.assertEqual(wire.read_envelope(envelope).source, group)
        self.assertEqual(group_proof(group, [outer, inner], [one, three], wire.sha256(envelope)), proof)


class WithNode(Case):
    def setUp(self):
        super().setUp()
        self.ready = self.node("a", log={"level": "debug", "file": "log"}, default_callers={"anybody": True},
                               engines=[{"name": "e", "type": "echo"}, {"name": "sum", "type": "counter"}]).ready
        self.peer = wire.Peer(self.ready["ticket"])
        self.addCleanup(self.peer.link.socket.close)

    def ask(self, *words, **more):
        return self.peer.outcome(self.peer.send(*words, **more))

    def refusal(self, *words, **more):
        with self.assertRaises(wire.Refused) as caught:
            self.ask(*words, **more)
        return caught.exception.code

    def while_serving(self, *words):
        """Runs a command at the node, and returns what it printed."""
        command = self.start(HANSE, "--socket", "a/data/control.sock", *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertTrue(self.peer.serve(60, lambda: command.poll() is not None))
        return command.stdout.read()

    def drops(self):
        return json.loads(self.while_serving("--json", "counters"))["drops"]

    def lose(self, is_lost):
        """Lets the peer's link lose the messages for which `is_lost` holds."""
        send = self.peer.link.send
        self.peer.link.send = lambda kind, payload: \
            (kind == wire.DATA and is_lost(wire.read_payload(payload)[0])) or send(kind, payload)

    def test_the_peer_calls_engines_and_gets_their_replies_and_faults(self):
        echo = self.peer.find("e")
        self.assertEqual(self.ask(self.peer.node.identity, wire.NODE, ["ping"]), ["pong"])
        self.assertEqual(self.ask(echo, ECHO, ["ä" * 400_000]), ["ä" * 400_000])
        calls = [self.peer.send(echo, ECHO, [str(i)]) for i in range(200)]  # their replies come in batches
        self.assertEqual([self.peer.outcome(call) for call in calls], [[str(i)] for i in range(200)])
        self.assertEqual((self.drops(), self.peer.dropped), ({}, []))
        self.assertEqual(self.refusal(echo, ECHO, [1, 2]), wire.SCHEMA_MISMATCH)
        self.assertEqual(self.refusal(echo, NOTES, []), wire.UNSUPPORTED_PROTOCOL)
        self.assertEqual(self.refusal(wire.Key().identity, ECHO, ["hi"]), wire.WRONG_RECIPIENT)
        self.assertEqual(self.call(sys.executable, "-B", wire.__file__, self.ready["ticket"], "e", "echo/1", '["hi"]'), "['hi']\n")

    def advertise_release(self, minor):
        """Lets the peer advertise what a node of Hanse does."""
        protocols = [wire.NODE, ["hanse.monitor", 1, 0], ["hanse.actors", 1, minor]]
        advert = wire.sign_advert(self.peer.key, ["node-advert", 1, self.peer.key.identity, wire.now_ms() + 1000 * minor,
                                                  [], protocols, "peer"])
        self.peer.link.send(wire.ADVERTS, wire.pack([advert]))

    def test_a_node_of_0_9_is_refused_as_too_old_and_one_of_0_10_is_not(self):
        echo = self.peer.find("e")
        self.advertise_release(2)
        self.assertRaisesRegex(wire.Refused, "too old", self.ask, echo, ECHO, ["hi"])
        self.until(lambda: "event=peer_refused" in Path("a/log").read_text())
        self.assertIn("too old; upgrade it to Hanse 0.10", self.while_serving("ping", "peer"))
        self.assertIn("peers that are too old: peer", self.while_serving("node", "doctor"))
        self.advertise_release(10)
        self.assertEqual(self.ask(echo, ECHO, ["hi"]), ["hi"])
        self.assertIn("rtt_us", self.while_serving("--json", "ping", "peer"))

    def test_a_node_calls_the_peer_also_reliably(self):
        notes = []
        self.peer.host("notes", NOTES, lambda text: notes.append(text) or [len(notes)])
        self.until(lambda: "notes" in self.while_serving("engines"))
        send = ["send", "peer/notes", "--protocol", "notes/1", "--body"]
        self.assertIn("[1]", self.while_serving(*send, '["asked"]', "--expect-reply"))
        acks = []
        self.lose(lambda m: m.protocol == wire.UNICAST and (acks.append(m) or len(acks) == 1))
        self.while_serving(*send, '["told reliably"]', "--reliable")
        self.assertEqual(len(acks), 2)
        self.assertIn("[3]", self.while_serving(*send, '["asked reliably"]', "--reliable", "--expect-reply"))
        self.assertIn("schema_mismatch", self.while_serving(*send, "[1, 2]", "--expect-reply"))
        self.assertIn("schema_mismatch", self.while_serving(*send, "[1, 2]", "--reliable"))
        self.assertEqual(notes, ["asked", "told reliably", "asked reliably"])
        self.assertIn("rtt_us", self.while_serving("--json", "ping", "peer/notes"))

    def test_reliable_messages_are_handled_once_and_in_order_although_some_are_lost(self):
        counter, lost = self.peer.find("sum"), set()
        self.lose(lambda m: m.stream and m.stream[1] % 50 == 1 and m.id not in lost and not lost.add(m.id))
        calls = [self.peer.send(counter, COUNTER, ["count", 1], reliably=True) for _ in range(300)]
        self.assertEqual([self.peer.outcome(call) for call in calls], [[i + 1] for i in range(300)])
        self.assertEqual(len(lost), 6)
        self.assertEqual(self.ask(counter, COUNTER, ["count", 5], kind=wire.TELL, reliably=True), [])
        self.assertEqual(self.refusal(counter, COUNTER, ["what"], kind=wire.TELL, reliably=True), wire.SCHEMA_MISMATCH)
        self.assertEqual(self.ask(counter, COUNTER, ["count", 0]), [305])

    def test_a_stream_goes_on_after_a_message_that_never_arrives(self):
        counter = self.peer.find("sum")
        self.lose(lambda m: m.stream and m.stream[1] == 1)
        self.assertEqual(self.refusal(counter, COUNTER, ["count", 1], reliably=True, ttl=200), wire.IN_DOUBT)
        self.assertEqual(self.ask(counter, COUNTER, ["count", 7], reliably=True), [7])

    def test_a_node_summarises_its_adverts_and_answers_a_summary_with_those_of_others(self):
        def next_adverts(peer):
            while (frame := peer.link.receive(60))[0] != wire.ADVERTS:
                pass
            return wire.unpack(frame[1])

        self.ask(self.peer.node.identity, wire.NODE, ["ping"])  # the node has this peer's advert now
        second = wire.Peer(self.ready["ticket"])
        self.addCleanup(second.link.socket.close)
        *own, summary = next_adverts(second)
        second.link.send(wire.ADVERTS, wire.pack([summary_of([])]))
        known = {}
        while self.peer.key.identity not in known:
            known.update((a.identity, a) for a in map(wire.read_advert, next_adverts(second)))
        self.assertEqual(summary, summary_of([*map(wire.read_advert, own), known[self.peer.key.identity]]))

    def test_a_node_counts_and_logs_each_bad_vector_with_its_error(self):
        bad = [v for v in VECTORS["vectors"] if v["kind"] == "payload" and "error" in v]
        for vector in bad:  # a link for each, because the node slows a peer down that sends many
            peer = wire.Peer(self.ready["ticket"])
            peer.link.send(wire.DATA, bytes.fromhex(vector["bytes"]))
            peer.outcome(peer.send(peer.node.identity, wire.NODE, ["ping"]))
            self.addCleanup(peer.link.socket.close)  # not earlier: the node would drop the adverts that it still has for it
        logged = [line for line in Path("a/log").read_text().splitlines() if "event=payload_refused" in line]
        self.assertEqual([line.split("reason=")[1].strip('"').split(":")[0] for line in logged], [v["error"] for v in bad])
        self.assertEqual(set(self.drops()), {v["error"] for v in bad})

    def test_a_node_counts_and_logs_each_message_that_fails_a_check(self):
        echo, me, now = self.peer.find("e"), self.peer.key, wire.now_ms()
        good = wire.Envelope(me.identity, echo, ECHO, sent=now, id=now * 1000, body=wire.pack(["hi"]))
        stranger, node = wire.Key(), self.peer.node.identity
        self.peer.link.send(wire.DATA, wire.sign_payload(me, good))
        for number, (error, key, changes) in enumerate([
                ("not_hosted", stranger, {"source": stranger.identity}),
                ("expired", me, {"sent": now - 200_000}),
                ("clock_skew", me, {"sent": now + 600_000}),
                ("permission_denied", me, {"scope": 2, "domain": stranger.identity}),
                ("replayed", me, {"id": good.id, "ttl": 5000}),
                ("wrong_recipient", me, {"destination": stranger.identity}),
                ("unsupported_protocol", me, {"protocol": NOTES}),
                ("unsupported_version", me, {"protocol": ["echo", 2, 0]}),
                ("schema_mismatch", me, {"destination": node, "protocol": wire.NODE})], 1):
            with self.subTest(error):
                self.peer.link.send(wire.DATA, wire.sign_payload(key, good._replace(**{"id": good.id + number, **changes})))
                self.until(lambda: error in self.drops())
                self.assertRegex(Path("a/log").read_text(), f'event=refused reason="?{error}')
        self.assertEqual(set(self.drops().values()), {1})

    def test_the_log_says_when_a_peer_is_slowed_down_and_why_its_link_ends(self):
        for _ in range(6):
            self.peer.link.send(wire.DATA, b"\xc1")
        self.until(lambda: "event=link_throttled" in Path("a/log").read_text())
        self.peer.link.send(9, b"")
        self.assertRaisesRegex(wire.Refused, "unknown frame kind 9", self.peer.serve, 60)
        self.until(lambda: "unknown frame kind 9" in Path("a/log").read_text())


main()
