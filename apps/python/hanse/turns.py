"""The turn of a durable engine: the steps that one run of a handler sends to the node."""

from __future__ import annotations

import math
import queue
import threading

from .connection import Line, encode, encode_lists, error_in
from .errors import BadType, BadValue, Error
from .session import LINE_BYTES, Session

KNOWN_BYTES_MAX = 16 << 20  # of the values that a turn remembers; with less, it reads more of them again

_thread = threading.local()


class Turn:
    """One run of a handler, in the engine's thread. Its steps leave when it reads or ends. `message` has begun it."""

    def __init__(self, session: Session, message: Line):
        self._steps: list[bytes] = []
        self._size = 0
        self._known: dict[str, bytes] = {}  # what the turn has read or written; empty if the key has no value
        self._known_bytes = 0
        self._end_of_scan: tuple[str, str] | None = None  # a prefix and a start for which the store has no key
        self._promise: int | None = message.get("promise")  # the number of the first promise, which saves a round trip
        self.session = session
        self.message = message
        self.holds_failed_objects = False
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
        self._add_encoded(self.session.connection.checked(encode(step)))

    def _add_encoded(self, text: bytes) -> None:
        if self._size + len(text) > LINE_BYTES:
            self.flush()
        self._steps.append(text)
        self._size += len(text)

    def flush(self) -> None:
        line = encode_lists({"channel": self.session.channel.number}, {"steps": self._steps})
        self._steps, self._size = [], 0
        self.session.connection.write(line)

    def open_object(self, key: str) -> bytes | None:
        """Returns the stored state of the message's object, or None if the message waits or has gone to another engine."""
        if "state" in self.message:
            self.add({"do": "take_object"})
            if self.holds_failed_objects:  # if the program ends, the node must know whether a handler has had the object
                self.flush()
            return bytes(self.message["state"])
        found = self.ask({"do": "open_object", "key": key})
        return bytes(found[0]["msgpack"]) if found else None

    def promise(self) -> int:
        """Returns the number of the promise to answer the message, which is 0 if no caller waits."""
        number, self._promise = self._promise, None
        if number is None:
            return int(self.ask({"do": "promise"})[0]["number"])
        self.add({"do": "take_promise"})
        return number

    def postpone(self, **options: bool) -> None:
        self._promise = None  # the node would refuse it
        self.add({"do": "postpone", **options})

    def get(self, keys: list[str]) -> dict[str, bytes | None]:
        """Returns the packed values of these keys. Those that the turn does not know take one round trip together."""
        values = {key: self._known.get(key) for key in keys}
        unknown = [key for key, value in values.items() if value is None]
        for key, found in zip(unknown, self._ask_all([{"do": "get", "key": key} for key in unknown])):
            values[key] = self._remember(key, found[0]["msgpack"] if found else b"")
        return values

    def put(self, key: str, value: bytes) -> None:
        """An empty value erases the key."""
        self.add({"do": "put", "key": key, "msgpack": value} if value else {"do": "erase", "key": key})
        self._remember(key, value)
        if self._end_of_scan and key >= self._end_of_scan[1]:
            self._end_of_scan = None

    def scan(self, prefix: str, start: str) -> list[tuple[str, bytes]]:
        """Returns the next page of keys and packed values, which is empty at the end."""
        if (prefix, start) == self._end_of_scan:
            return []
        page = self.ask({"do": "scan", "prefix": prefix, "from": start})
        if page and "is_last" in page[-1]:
            self._end_of_scan = prefix, page[-1]["key"] + "\0"
        return [(item["key"], self._remember(item["key"], item["msgpack"])) for item in page]

    def ask(self, step: Line) -> list[Line]:
        return self._ask_all([step])[0]

    def _ask_all(self, steps: list[Line]) -> list[list[Line]]:
        """Returns the values that each step reads. Takes all replies before it raises, so that none is left for a later read."""
        if not steps:
            return []
        for text in [encode(step) for step in steps]:
            self._add_encoded(text)
        self.flush()
        replies = [self._next_reply() for _ in steps]
        for reply in replies:
            if "error" in reply:
                raise error_in(reply)
        return [reply["values"] for reply in replies]

    def _next_reply(self) -> Line:
        reply = self.replies.get()
        if "ended" in reply:
            self.replies.put(reply)  # for the next read
        return reply

    def _remember(self, key: str, value: bytes) -> bytes:
        if self._known_bytes > KNOWN_BYTES_MAX:
            self._known, self._known_bytes = {}, 0
        self._known[key] = value
        self._known_bytes += len(key) + len(value)
        return value


def text_of(value: object, what: str) -> str:
    if not isinstance(value, str):
        raise BadType("bad_type", f"{what} is a str, not {type(value).__name__}")
    return value


def milliseconds(seconds: object) -> int:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds < 1e12:
        raise BadValue("bad_value", f"the delay is {seconds!r}; give a number of seconds from 0")
    return math.ceil(seconds * 1000)
