"""Who has sent a call or published an event."""

from __future__ import annotations

import dataclasses
from typing import Any

from .connection import Line
from .errors import BadValue, Error


@dataclasses.dataclass(frozen=True)
class Member:
    """A node as a member of a domain."""

    node: str
    name: str  # what the node calls itself; if another member has the same name, both get "#" and their identity after it
    level: int  # from 0 for the owner to 254


class Caller(str):
    """The identity of the engine or the node that has sent a message, as text. It also knows the sender's node."""

    _origin: Line

    @property
    def node(self) -> str:
        """The identity of the sender's node. It is empty for an event of an engine that several nodes claim to host."""
        return str(self._origin.get("node", ""))

    def member_of(self, domain: Any) -> Member:
        """Returns the sender's node as a member of a domain, which is a name, an identity or a `Domain`. Raises
        "permission_denied" if that node was no member when the message reached this program."""
        wanted = str(getattr(domain, "identity", domain))
        found = [d for d in self._origin["domains"] if wanted and wanted in (d["domain"], d["name"])]
        if not found:
            raise Error("not_found", f"this node is in no domain {wanted}; see `hanse domain status`")
        if len(found) > 1:
            raise BadValue("bad_value", f"several domains are called {wanted}; name one by its identity")
        if "level" not in found[0]:
            raise Error("permission_denied", f"the caller's node is no member of the domain {wanted}")
        return Member(self.node, found[0]["member"], found[0]["level"])


class Callers:
    """Follows the messages of one channel. The node describes the origin of a message only if it is another than before."""

    def __init__(self) -> None:
        self._origin: Line = {"domains": ()}
        self._last = Caller()

    def name(self, message: Line, field: str) -> None:
        """Replaces the identity in this field of a message with a `Caller`."""
        if "origin" in message or message[field] != self._last:
            self._origin = message.get("origin", self._origin)
            self._last = Caller(message[field])
            self._last._origin = self._origin
        message[field] = self._last
