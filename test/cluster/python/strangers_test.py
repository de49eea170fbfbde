"""Strangers with many keys neither end a bounded node nor take the quarter that it reserves for established peers."""

import asyncio
import contextlib
import itertools
import pathlib
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import hanse
from kit import PUBLIC, NodeTest, has_ended, is_sanitized

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "apps/examples"))
try:
    import wire_peer as wire
except ModuleNotFoundError as missing:
    print(f"SKIPPED: {missing}")
    sys.exit(77)

ECHO, CIRCUIT, LOOKUP = ["echo", 1, 0], ["hanse.circuit", 1, 0], ["hanse.lookup", 1, 0]
UPLOAD = "x" * 900_000


@unittest.skipIf(is_sanitized(), "a sanitizer needs more memory than the bound")
class StrangersTest(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        node = await self.start(limits={"memory_bytes": "64MiB", "heartbeat_ms": 60_000}, relay={"forwards": True, "serves_strangers": True},
                                engines=[{"name": "echo", "type": "echo"}], **PUBLIC)
        self.status = await node.status()
        self.friend = self.peer()
        await self.shell("trust", hanse.Identity(self.friend.key.identity), 255)

    def peer(self):
        peer = wire.Peer(self.status["ticket"])
        self.addCleanup(peer.link.socket.close)
        return peer

    async def test_slow_uploads_take_turns_and_delay_neither_a_friend_nor_a_short_call(self):
        echo = self.friend.find("echo")

        def begin_upload(peer):
            call = wire.Envelope(peer.key.identity, echo, ECHO, 120_000, sent=wire.now_ms(), id=time.time_ns() // 1000,
                                 body=wire.pack([UPLOAD]))
            payload = wire.sign_payload(peer.key, call)
            peer.link.socket.settimeout(120)
            peer.link.socket.sendall(len(payload).to_bytes(4, "big") + bytes([wire.DATA]) + payload[:-1000])
            return payload[-1000:]

        def end_upload(peer, rest):
            peer.link.socket.sendall(rest.result())
            return peer.outcome(peer.send(peer.node.identity, wire.NODE, ["ping"], ttl=120_000))

        bystander, *strangers = [self.peer() for _ in range(101)]
        with ThreadPoolExecutor(2 * len(strangers)) as threads:
            rests = [threads.submit(begin_upload, peer) for peer in strangers]
            await asyncio.sleep(2)  # the node looks at its memory five times a second
            self.assertFalse(has_ended(self.status["pid"]))
            self.assertEqual(bystander.outcome(bystander.send(echo, ECHO, ["hello"])), ["hello"])
            self.assertEqual(self.friend.outcome(self.friend.send(echo, ECHO, [UPLOAD])), [UPLOAD])
            self.assertEqual(list(threads.map(end_upload, strangers, rests)), [["pong"]] * len(strangers))

    async def test_a_friend_gets_a_circuit_from_a_relay_that_strangers_have_filled(self):
        def open_circuit(peer, other):
            peer.outcome(peer.send(peer.node.identity, CIRCUIT, [1, False, other.key.identity, 1, 0, 0, b""]))

        strangers, others = [self.peer() for _ in range(20)], [self.peer() for _ in range(10)]
        for peer, other in itertools.product(strangers, others):
            with contextlib.suppress(wire.Refused):
                open_circuit(peer, other)
        with self.assertRaisesRegex(wire.Refused, "too many circuits"):
            open_circuit(self.peer(), others[0])
        open_circuit(self.friend, others[0])

    async def test_a_friend_looks_up_when_strangers_have_used_up_their_questions(self):
        def answers_to(peer, questions, silence_s=0.05):
            for _ in range(questions):
                peer.send(peer.node.identity, LOOKUP, [3, 1, peer.key.identity, 0], wire.TELL)
            peer.send(peer.node.identity, wire.NODE, ["ping"])
            kinds = []
            while frame := peer.link.receive(silence_s if wire.REPLY in kinds else 60):
                messages = wire.read_payload(frame[1]) if frame[0] == wire.DATA else []
                kinds += ["near" if m.protocol == LOOKUP and wire.unpack(m.body)[0] == 4 else m.kind for m in messages]
            return kinds.count("near")

        answers = 1200  # the most that one peer gets in a minute
        for _ in range(200):
            if (answers := answers_to(self.peer(), min(2 * answers, 1200))) == 0:
                break
        self.assertEqual(answers, 0)
        self.assertEqual(answers_to(self.friend, 100, silence_s=2), 100)


if __name__ == "__main__":
    unittest.main()
