"""The lines of one engine in one connection."""

from __future__ import annotations

import asyncio
import copy
import itertools
import math
import time
import weakref
from collections.abc import Callable

from .connection import Channel, Connection, Line, encode, encode_lists, error_in
from .errors import Error, with_outcome

CALLS_MAX = 4096  # to one receiver, and to all unless the node announces more; others wait here
LINE_BYTES = 1 << 20  # longer lines are split
LINE_SECONDS = 0.002  # how long answers wait for further handlers; with less, fast handlers need more lines


class Session:
    """The channel of an engine in one connection. Both sides send calls, and answers with the ids of the calls."""

    def __init__(self, connection: Connection, request: Line, called: Callable[[Session, Line], None]):
        self._loop = asyncio.get_running_loop()
        self._called = called
        self._output: dict[str, list[bytes]] = {"events": [], "answers": [], "calls": []}
        self._output_bytes = 0
        self._output_since = 0.0
        self._calls: dict[int, tuple[asyncio.Future[Line | Error], asyncio.Semaphore]] = {}
        self._ids = itertools.count(1)
        self._slots = asyncio.Semaphore(CALLS_MAX)
        self._slots_at: weakref.WeakValueDictionary[str, asyncio.Semaphore] = weakref.WeakValueDictionary()  # by receiver
        self._is_closed = False
        self._is_called = bool(request["protocols"])
        self._begun = 0  # calls without an id
        self._reported: float = math.inf  # how many the node has heard of; infinite if it takes no such reports
        self.connection = connection
        self.announced: asyncio.Future[Line] = self._loop.create_future()
        self.channel: Channel = connection.open(request, self._take)
        self.channel.ended.add_done_callback(self._end)

    @property
    def is_open(self) -> bool:
        return self.announced.done() and not self._is_closed and not self.channel.ended.done()

    @property
    def failure(self) -> Error:
        """Why the channel has ended."""
        why = self.channel.ended.result()
        assert isinstance(why, Error)
        return why

    async def call(self, call: Line) -> Line:
        """Returns the answer. A cancelled call keeps its slot until the node has answered it."""
        slots_at = self._slots_at.get(call["to"]) or self._slots_at.setdefault(call["to"], asyncio.Semaphore(CALLS_MAX))
        await slots_at.acquire()
        try:
            await self._slots.acquire()
        except asyncio.CancelledError:
            slots_at.release()
            raise
        try:
            if self.channel.ended.done():
                raise self.failure
            number = next(self._ids)
            self.add("calls", {**call, "id": number})
        except Error as e:
            self._slots.release()
            slots_at.release()
            raise with_outcome(copy.copy(e), "unhandled") from None
        answer = self._loop.create_future()
        self._calls[number] = answer, slots_at
        outcome: Line | Error = await answer
        if isinstance(outcome, Error):
            if call.get("reliable") and self.channel.ended.done() and outcome is self.failure:
                raise Error("in_doubt", f"{outcome.detail}; the call may have been handled")
            raise outcome
        return outcome

    def add(self, kind: str, item: Line) -> None:
        """Adds an item to the next line, which is sent at the end of this turn of the event loop."""
        text = encode(item)
        if self._output_bytes == 0:
            self._loop.call_soon(self.flush)
            self._output_since = time.monotonic()
        elif self._output_bytes + len(text) > LINE_BYTES:
            self.flush()
        self._output[kind].append(text)
        self._output_bytes += len(text)

    def count_begun(self) -> None:
        """Notes that the handler of a call without an id has begun, so that its sender may go on."""
        if self._begun == self._reported:
            self._loop.call_soon(self.flush)
        self._begun += 1

    def close(self) -> None:
        """Sends what is left and ends the channel. No handler runs after this."""
        if not self._is_closed:
            self.flush()
            self._is_closed = True
            self.connection.cancel(self.channel)

    def flush_if_slow(self, began: float = math.inf) -> None:
        """Sends the line now if it, or the handler that `began` then, has taken long. Otherwise, answers would grow late while the
        event loop runs the other handlers of its turn."""
        if time.monotonic() - min(began, self._output_since) > LINE_SECONDS:
            self.flush()

    def flush(self) -> None:
        if (self._output_bytes == 0 and self._begun <= self._reported) or self._is_closed:
            return
        fields = {"channel": self.channel.number}
        if self._begun > self._reported:
            fields["begun"] = self._reported = self._begun
        self.connection.write(encode_lists(fields, {kind: items for kind, items in self._output.items() if items}))
        self._output = {kind: [] for kind in self._output}
        self._output_bytes = 0

    def _take(self, line: Line) -> None:
        if "identity" in line:
            self._slots = asyncio.Semaphore(line.get("calls_max", CALLS_MAX))
            self.announced.set_result(line)
            if self._is_called and line.get("takes_begun"):  # at once, because the first handler may never return
                self._reported = -1
                self.flush()
        for answer in line.get("answers", ()):
            self._settle(answer["id"], error_in(answer) if "error" in answer else answer)
        for call in [line] if line.keys() & {"turn", "read", "refused"} else line.get("calls", ()):  # the first for a durable engine
            if not self._is_closed:
                self._called(self, call)
                if "mark" in call:  # earlier requests that stay open need not hold up their callers' later ones
                    self._loop.call_soon(self._report_started, call["id"])

    def _report_started(self, number: int) -> None:
        if not self._is_closed:
            self.flush()
            self.connection.write(encode({"channel": self.channel.number, "started": number}))

    def _settle(self, number: int, outcome: Line | Error) -> None:
        if number not in self._calls:
            return
        answer, slots_at = self._calls.pop(number)
        self._slots.release()
        slots_at.release()
        if not answer.done():
            answer.set_result(outcome)

    def _end(self, _: object) -> None:
        for number in list(self._calls):
            self._settle(number, self.failure)
