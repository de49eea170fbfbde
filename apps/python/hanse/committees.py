"""Sets of engines that speak one protocol. The node counts their answers, and repeats the requests."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from .connection import Line, Link
from .errors import BadValue, Error
from .remotes import TIMEOUT_SECONDS_MAX, OwnEngine, Remote
from .signed import Group, Signed
from .values import ENVELOPE_BYTES_MAX, Identity, pack, pack_results, unpack_checked


class Caller(OwnEngine, Protocol):
    def remote(self, engine: Any, protocol: str = "") -> Remote: ...


class Committee:
    """The engines of a `Group`, as `engine` sees them. `Engine.committee` finds one in the node's stack."""

    def __init__(self, engine: Caller, protocol: str, group: Group):
        self._engine = engine
        self.protocol = protocol
        self.group = group
        self.members: list[Identity] = group.members  # ascending
        self.quorum: int = group.threshold  # the weight that a quorum needs
        self.faulty: int = sum(group._weights.values()) - group.threshold  # the weight that may be missing from it

    @property
    def others(self) -> list[Identity]:
        """The members without this engine."""
        return [member for member in self.members if member != self._engine.identity]

    @property
    def place(self) -> int | None:
        """The engine's own index in `members`."""
        return self.place_of(self._engine.identity)

    def place_of(self, engine: str | Identity) -> int | None:
        """Returns the index of an engine in `members`, or None if it is no member."""
        return next((place for place, member in enumerate(self.members) if member == engine), None)

    def with_majority(self) -> Committee:
        """Returns the same members with a quorum of more than half of their weight, for a protocol that only survives crashes."""
        weights = {self.group._nested.get(member, member): weight for member, weight in self.group._weights.items()}
        return Committee(self._engine, self.protocol, Group((self.quorum + self.faulty) // 2 + 1, weights))

    def __getitem__(self, place: int) -> Remote:
        return self._engine.remote(self.members[place], self.protocol)

    async def broadcast(self, *message: Any, handler: str | None = None) -> None:
        """Sends a one-way message to the other members, and waits for none of them. It may be lost."""
        body, session = pack(message, handler), await self._session()
        for member in self.others:
            session.add("calls", {"to": str(member), "protocol": self.protocol, "msgpack": body})

    async def ask(self, *request: Any, count: int | None = None, equal: bool = False,
                  accept: Callable[[Identity, Any], bool] | None = None, timeout: float = 30.0) -> dict[Identity, Any]:
        """Sends a request to all members, and returns the answers of the first quorum, or of any `count` members. With `equal`,
        these must be the same. With `accept`, only the answers count for which it returns true. Each member handles the request
        at most once. Raises "threshold_not_met" as soon as too few members can still answer, or "timed_out"."""
        raised: list[Exception] = []

        def judge(answer: Line) -> bool:
            try:
                return bool(accept and accept(Identity(answer["from"]), _value_of(unpack_checked(answer["msgpack"]))))
            except Exception as e:  # or else one faulty member could end the request
                raised.append(e)
                return False

        try:
            found = await self._ask(request, count, timeout, {"equal": bool(equal), "judges": bool(accept)}, judge)
        except Error as failure:
            raise failure from next(iter(raised), None)
        return {Identity(member): _value_of(results) for member, results in zip(found[::2], found[1::2])}

    async def certify(self, *request: Any, count: int | None = None, timeout: float = 30.0) -> Signed:
        """Like `ask` with `equal`, but returns a certificate. Its value is a list of the encoded request and the results."""
        [wire] = await self._ask(request, count, timeout, {"certified": True})
        return Signed(wire)

    async def _ask(self, request: tuple[Any, ...], count: int | None, timeout: float, how: Line,
                   judge: Callable[[Line], bool] | None = None) -> Any:
        group = self.group if count is None else Group(count, self.members)
        described = pack_results([group.identity, [descriptor for _, descriptor in sorted(group._descriptors.items())]])
        call = {"to": str(group.identity), "protocol": self.protocol, "msgpack": pack(request, None, ENVELOPE_BYTES_MAX),
                "timeout_ms": round(min(max(timeout, 0.001), TIMEOUT_SECONDS_MAX) * 1000), "quorum": {"group": described, **how}}
        return unpack_checked((await (await self._session()).call(call, judge))["msgpack"])

    async def _session(self) -> Any:
        if getattr(self._engine, "_is_durable", False):
            raise Error("permission_denied", "a durable engine sends in its handlers, with context.broadcast()")
        return await self._engine._connected()


def _value_of(results: list[Any]) -> Any:
    return results[0] if len(results) == 1 else tuple(results) or None


async def find_in_stack(link: Link, protocol: str, asker: str, may_be_asker: bool) -> Mapping[str, Any]:
    """Returns the one engine of the node's stack or configuration that speaks this protocol."""
    engines = [e for e in (await link.look("declared_engines"))["engines"] if may_be_asker or e["name"] != asker]
    found: list[Line] = [e for e in engines if e["protocol"].partition("/")[0] == protocol.partition("/")[0]]
    if len(found) != 1:
        listed = "".join(f'; "{e["name"]}" speaks {e["protocol"]}' for e in engines)
        raise BadValue("bad_config", f'the engine "{asker}" needs one engine with the protocol {protocol}, but its node has '
                                     f"{len(found)}{listed}; change the node's stack")
    return found[0]
