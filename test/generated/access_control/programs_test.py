"""An outsider cannot reach what is closed in an engine of Python, and leaves nothing there. Each seed draws engines, rules,
and messages that are cut from honest ones and joined again. HANSE_SEEDS=100 asks for more seeds, and HANSE_SEED=17 for one.

Usage: run.sh HANSE ../../generated/access_control/programs_test.py
"""

import asyncio
import json
import os
import random
import socket
import sys
import unittest
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[3] / folder) for folder in ("test/cluster/python", "apps/examples")]
import hanse
from kit import NodeTest, wait_for

try:
    import wire_peer as wire
except ImportError as missing:
    print(f"skipped: {missing} (apt install python3-cryptography)")
    sys.exit(77)

SEEDS = [int(os.environ["HANSE_SEED"])] if "HANSE_SEED" in os.environ else range(int(os.environ.get("HANSE_SEEDS", "8")))
TILL, ACTORS = ["till", 1, 0], ["hanse.actors", 1, 0]
NOBODY = {"identities": []}


def draw_till(is_durable):
    """Returns a new class, and the list in which it notes each start and each run of a handler."""
    runs = []

    class Plain:
        def pay(self, caller, key, note):
            runs.append("pay")

        def look(self, caller, key, note):
            runs.append("look")

    class Durable:
        def __init__(self, context):
            self.context = context
            runs.append("start")

        def lock(self, caller, locked: hanse.Object[bool], is_locked):
            locked.state = is_locked

        def pay(self, caller, locked: hanse.Object[bool], note):
            runs.append("postpone" if locked.state else "pay")
            if locked.state:
                locked.postpone()

        def look(self, caller, locked: hanse.Object[bool], note):
            runs.append("look")
            self.context.event("looked", note=note)

    return Durable if is_durable else Plain, runs


def draw_header(draw):
    kind = draw.choice([0, 0, draw.randrange(12)])
    fields = wire.pack([kind, None, draw.random() < 0.5, None, 0, None, None])
    return b"\xc1hc\1" + len(fields).to_bytes(2, "big") + fields


def draw_body(draw):
    """Begins with the parts of an honest call, and then repeats, nests, swaps or drops some."""
    key, note = ("x" * draw.choice([1, 1, 1, size]) for size in (300, 100_000))
    parts = [draw_header(draw), wire.pack([draw.choice(["pay", "look"]), key, note])]
    for _ in range(draw.randrange(3)):
        at = draw.randrange(len(parts))
        match draw.choice(["repeat", "nest", "swap", "drop"]):
            case "repeat":
                parts.insert(at, parts[at])
            case "nest":
                parts[at] = b"\x92" + wire.pack(draw.choice([b"h:", b"h:?", draw_header(draw)])) + parts[at]
            case "swap":
                parts[at] = draw_header(draw)
            case "drop" if len(parts) > 1:
                del parts[at]
    return b"".join(parts)


def send_drawn(draw, peer, engine):
    """Returns the codes of the errors that the requests have got, or 0 for an answer."""
    codes = set()
    peer.link.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for _ in range(150):
        protocol = draw.choice([TILL, TILL, TILL, ACTORS, ["till", 9, 0], ["other", 1, 0]])
        kind = draw.choice([wire.ASK, wire.TELL])
        message = wire.Envelope(peer.key.identity, engine, protocol, kind=kind, body=draw_body(draw))
        message = peer._post(message, reliably=draw.random() < 0.5)
        if kind == wire.TELL and not message.stream:
            continue
        peer._awaited[message.id] = message
        try:
            peer.outcome(message.id)
            code = 0
        except wire.Refused as why:
            code = why.code
        if kind == wire.ASK and protocol != ACTORS:
            codes.add(code)
    return codes


class OutsiderTest(NodeTest):
    async def test_a_stranger_reaches_no_closed_handler_and_leaves_no_trace(self):
        node = await self.start()
        ticket = (await node.status())["ticket"]
        for seed in SEEDS:
            with self.subTest(seed=seed):
                is_durable, is_closed, name = seed & 1, seed & 2, f"till{seed}"
                till, runs = draw_till(is_durable)
                closing = {} if seed & 4 else {"callers": NOBODY}  # an engine without a rule admits no stranger, either
                rules = closing if is_closed else {"callers": {"anybody": True}, "handler_callers": {"pay": NOBODY}}
                engine = await (node.durable_engine if is_durable else node.engine)("till/1.0", name=name, **rules)(till)
                stranger = await asyncio.to_thread(wire.Peer, ticket)
                address = hanse.values.identity_bytes(engine.identity)
                codes = await asyncio.to_thread(send_drawn, random.Random(seed), stranger, address)
                stranger.close()
                self.assertEqual((runs.count("pay"), runs.count("start")), (0, is_durable))
                self.assertEqual("look" in runs, not is_closed)
                await node.remote(engine.identity, "till/1.0", reliable=True, timeout=60).pay("k", "rent")
                self.assertEqual(runs.count("pay"), 1)
                if is_closed:
                    self.assertEqual(codes - {wire.WRONG_SIGNER}, {wire.PERMISSION_DENIED})  # the first is for references
                if is_closed and is_durable:
                    self.assertEqual(json.loads(await self.shell("--json", "engine", "failed", name))["messages"], [])
        self.assertLess(max(map(len, (self.folder / "a/log").read_bytes().splitlines())), 8192)

    async def test_a_postponed_payment_runs_only_if_its_sender_is_still_a_member(self):
        node = await self.start()
        lab = await node.create_domain("lab")
        for seed in SEEDS[:4]:
            with self.subTest(seed=seed):
                is_expelled, protocol = seed & 1, f"till{seed}/1.0"
                member = await self.start(f"b{seed}")
                await member.join((await node.domain("lab")).ticket)  # an expulsion ends the earlier invitation
                till, runs = draw_till(True)
                engine = await node.durable_engine(protocol, name=f"till{seed}", serves=["lab"],
                                                   callers={"members_of": "lab"})(till)
                own = node.remote(engine.identity, protocol, reliable=True, timeout=60)
                await own.lock("k", True)
                payee = member.remote(lab.identity if seed & 2 else engine.identity, protocol, timeout=60)
                while "postpone" not in runs:  # the member learns of the engine soon
                    paying = asyncio.ensure_future(payee.pay("k", "rent"))
                    await wait_for(lambda: "postpone" in runs or paying.done())
                    if paying.done():
                        self.assertIsInstance(paying.exception(), hanse.Error)
                await own.look("k", "")  # its turn comes after the one that postpones
                if is_expelled:
                    await self.shell("domain", "expel", "lab", (await member.status())["identity"])
                await own.lock("k", False)
                await own.look("k", "")
                paying.cancel()
                await asyncio.gather(paying, return_exceptions=True)
                self.assertEqual(runs.count("pay"), 0 if is_expelled else 1)


if __name__ == "__main__":
    unittest.main()
