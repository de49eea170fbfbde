"""Consistent broadcast among replicas of which less than a third are Byzantine, as a durable engine.

In each round, one replica signs a value. Each replica signs an echo of the first one that it gets, and delivers a value that a
quorum has echoed. Two quorums share a correct replica, so correct replicas deliver the same value in a round, or none."""

import asyncio
import dataclasses
import os
import random

import hanse

PROTOCOL = "broadcast/1.0"
ROUNDS = 8
ROUND_SECONDS = 0.1

PEERS = os.environ["HANSE_PEERS"].split()
QUORUM = hanse.Group.quorum_of(PEERS)


@dataclasses.dataclass
class Claim:
    """What a proposal and an echo say."""

    round: int
    value: int


def sender_of(round: int) -> str:
    return PEERS[round % len(PEERS)]


class Replica:
    def __init__(self, context: hanse.Context):
        self.context, self.store = context, context.store
        self.echoes: dict[int, hanse.Collector] = {}  # by round
        if "has_begun" not in self.store:
            self.store["has_begun"] = True
            context.set_timer("round", ROUND_SECONDS, "begin", 1)

    def begin(self, caller: str, round: int) -> None:
        if caller != self.context.identity:  # the timer
            return
        if round < ROUNDS:
            self.context.set_timer("round", ROUND_SECONDS, "begin", round + 1)
        if sender_of(round) == self.context.identity:
            self._tell_all("propose", Claim(round, random.randrange(1000)))

    def propose(self, caller: str, proposal: bytes) -> None:
        signed = hanse.Signed(proposal)
        claim = hanse.convert(signed.value, Claim)
        if not signed.is_by(sender_of(claim.round), type="propose", context=PROTOCOL) or f"echoed/{claim.round}" in self.store:
            return
        self.store[f"echoed/{claim.round}"] = claim.value
        self.context.event("echoed", round=claim.round, value=claim.value)
        self._tell_all("echo", claim)

    def echo(self, caller: str, echo: bytes) -> None:
        signed = hanse.Signed(echo)
        claim = hanse.convert(signed.value, Claim)
        if not 1 <= claim.round <= ROUNDS:
            return
        if claim.round not in self.echoes:
            self.echoes[claim.round] = hanse.Collector(QUORUM, type="echo", context=PROTOCOL)
        if self.echoes[claim.round].add(signed):
            self.context.event("delivered", round=claim.round, value=claim.value)

    def _tell_all(self, handler: str, claim: Claim) -> None:
        signed = self.context.sign(claim, type=handler, context=PROTOCOL)
        for peer in PEERS:
            if peer != self.context.identity:
                self.context.send(peer, PROTOCOL, handler, signed)
        getattr(self, handler)(self.context.identity, signed)


async def main() -> None:
    async with hanse.connect() as node:
        engine = await node.durable_engine(PROTOCOL, name=os.environ["HANSE_ENGINE"])(Replica)
        await engine.serve()


if __name__ == "__main__":
    asyncio.run(main())
