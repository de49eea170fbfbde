"""How long the caller of a handler still waits."""

from __future__ import annotations

import contextlib
import contextvars
import math
import time
from collections.abc import Coroutine, Iterator
from typing import Any

from .connection import Line
from .errors import Error

_deadline = contextvars.ContextVar("hanse_deadline", default=math.inf)


class Late(Error):
    """A request is refused before its handler has run, because the answer would come too late."""


def time_left() -> float:
    """Returns the seconds for which the caller of the running handler still waits: 0 if it has given up, and `math.inf` if it
    has not said. Pass it on with `node.remote(engine, timeout=hanse.time_left())`."""
    return max(0.0, _deadline.get() - time.time())


def enter(message: Line) -> None:
    """Makes the deadline of a message that of the current context."""
    _deadline.set(message.get("deadline_ms", math.inf) / 1000)


class LoadShedder:
    """Refuses the requests of one engine that have too little time left, by the rule of engines in C++."""

    def __init__(self) -> None:
        self._usual_seconds = 0.0  # that a handler takes

    @contextlib.contextmanager
    def timing(self, message: Line) -> Iterator[None]:
        """Raises `Late`, or measures the handler that runs in the block."""
        timeout = message["timeout_ms"] / 1000
        if time_left() <= min(timeout / 2, 2 * self._usual_seconds + timeout / 10):
            raise Late("expired", "the engine is behind, and would not have answered in time")
        began = time.monotonic()
        try:
            yield
        finally:
            self._usual_seconds += (time.monotonic() - began - self._usual_seconds) / 4

    async def run(self, message: Line, handler: Coroutine[Any, Any, Any]) -> Any:
        """Does the same for a coroutine that has not begun."""
        with contextlib.closing(handler), self.timing(message):
            return await handler
