"""The turn of a durable engine: the steps that one run of a handler sends to the node."""

from __future__ import annotations

import math
import queue
import threading
from typing import Any

from .connection import Line, encode, error_in
from .errors import BadType, BadValue, Error
from .session import LINE_BYTES, Session
from .values import unpack

_thread = threading.local()


class Turn:
    """One run of a handler, in the engine's thread. Its steps leave when it reads or ends. `message` has begun it."""

    def __init__(self, session: Session, message: Line):
        self._steps: list[bytes] = []
        self._size = 0
        self.session = session
        self.message = message
        self.replies: queue.SimpleQueue[Line] = queue.SimpleQueue()

    @staticmethod
    def current() -> Turn:
        turn: Turn | None = getattr(_thread, "turn", None)
        if not turn:
            raise Error("permission_denied", "use a durable engine's context in its constructor and handlers only")
        return turn

    def __enter__(self) -> None:
        """Makes this the current turn of the thread, and sends its last steps in the end."""
        _thread.turn = self

    def __exit__(self, *_: object) -> None:
        _thread.turn = None
        self.flush()

    def add(self, step: Line) -> None:
        text = encode(step)
        if self._size + len(text) > LINE_BYTES:
            self.flush()
        self._steps.append(text)
        self._size += len(text)

    def flush(self) -> None:
        line = b'{"channel":%d,"steps":[%b]}' % (self.session.channel.number, b",".join(self._steps))
        self._steps, self._size = [], 0
        self.session.connection.write(line)

    def open_object(self, key: str) -> bytes | None:
        """Returns the stored state of the message's object, or None if the message waits or has gone to another engine."""
        if "state" in self.message:
            self.add({"do": "take_object"})
            return bytes.fromhex(self.message["state"])
        found = self.ask({"do": "open_object", "key": key})
        return bytes.fromhex(found[0]["msgpack"]) if found else None

    def read(self, step: Line) -> list[tuple[str, Any]]:
        return [(item["key"], unpack(bytes.fromhex(item["msgpack"]))) for item in self.ask(step)]

    def ask(self, step: Line) -> list[Line]:
        self.add(step)
        self.flush()
        reply = self.replies.get()
        if "ended" in reply:
            self.replies.put(reply)  # for the next read
        if "error" in reply:
            raise error_in(reply)
        return list(reply["values"])


def text_of(value: object, what: str) -> str:
    if not isinstance(value, str):
        raise BadType("bad_type", f"{what} is a str, not {type(value).__name__}")
    return value


def milliseconds(seconds: object) -> int:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds < 1e12:
        raise BadValue("bad_value", f"the delay is {seconds!r}; give a number of seconds from 0")
    return math.ceil(seconds * 1000)
