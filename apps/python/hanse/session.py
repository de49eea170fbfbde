"""The lines of one engine in one connection."""

from __future__ import annotations

import asyncio
import collections
import copy
import heapq
import itertools
import math
import time
from collections.abc import Callable

from .callers import Callers
from .connection import Channel, Connection, Line, encode, encode_lists, error_in
from .errors import Error, with_outcome
from .values import ENVELOPE_BYTES_MAX

CALLS_MAX = 4096  # to one receiver, and to all unless the node announces more; others wait here
LARGE_BYTES_MAX = 128 << 20  # of the open calls that travel in pieces; the node refuses more than twice that
LINE_BYTES = 1 << 20  # longer lines are split
OWN_LINE_BYTES = 1 << 16  # a larger body leaves at once in a line of its own, which saves a copy
LINE_SECONDS = 0.002  # how long answers wait for further handlers; with less, fast handlers need more lines
VERDICT_SECONDS = 0.25  # how long after its timeout a call waits for the node to report that it was never sent
STALE_DEADLINES_MAX = 1024  # of calls that have ended, beyond as many as are open; with fewer, they are sorted out more often


class _Call:
    """A call of the program, until the node has answered it."""

    __slots__ = "line", "answer", "judge", "large_bytes"

    def __init__(self, line: Line, answer: asyncio.Future[Line], judge: Callable[[Line], bool] | None):
        self.line = line
        self.answer = answer
        self.judge = judge
        size = len(line["msgpack"])
        self.large_bytes = size if size > ENVELOPE_BYTES_MAX else 0

    def fail(self, why: Error) -> None:
        if not self.answer.done():
            self.answer.set_exception(why)


class Session:
    """The channel of an engine in one connection. Both sides send calls, and answers with the ids of the calls."""

    def __init__(self, connection: Connection, request: Line, called: Callable[[Session, Line], None]):
        self._loop = asyncio.get_running_loop()
        self._called = called
        self._callers = Callers()
        self._output: dict[str, list[bytes]] = {"events": [], "grants": [], "answers": [], "verdicts": [], "calls": []}
        self._output_bytes = 0
        self._output_since = 0.0
        self._ids = itertools.count(1)
        self._open: dict[int, _Call] = {}  # the calls that were sent, by id
        self._open_at: dict[str, int] = {}  # their number, by receiver
        self._open_max = CALLS_MAX
        self._large_bytes = 0
        self._waiting: dict[int, _Call] = {}  # the calls that wait for room, by id
        self._queues: dict[str, collections.deque[int]] = {}  # their order, by receiver
        self._deadlines: list[tuple[float, int]] = []  # a heap, with ids; a timer for each call would cost a third of that call
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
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

    def call(self, line: Line, judge: Callable[[Line], bool] | None = None) -> asyncio.Future[Line]:
        """Sends a call as soon as there is room, after the earlier ones to its receiver. Returns its answer, which may be an
        `Error`. A call that is cancelled or times out keeps its room until the node has answered it. `judge` says whether
        a member's answer counts for a quorum."""
        number = line["id"] = next(self._ids)
        call, to = _Call(line, self._loop.create_future(), judge), line["to"]
        if to in self._queues or not self._has_room(call):
            self._waiting[number] = call
            self._queues.setdefault(to, collections.deque()).append(number)
        else:
            self._send(number, call)
        timeout = line["timeout_ms"] / 1000
        self._set_deadline(number, self._loop.time() + timeout + min(timeout / 10, VERDICT_SECONDS))
        return call.answer

    def add(self, kind: str, item: Line) -> None:
        """Adds an item to the next line, which is sent at the end of this turn of the event loop."""
        if len(item.get("msgpack", b"")) > OWN_LINE_BYTES and not self._is_closed:
            line = self.connection.checked(encode({"channel": self.channel.number, kind: [item]}))
            self.flush()
            return self.connection.write(line)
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

    def _has_room(self, call: _Call) -> bool:
        return (len(self._open) < self._open_max and self._open_at.get(call.line["to"], 0) < CALLS_MAX
                and self._large_bytes + call.large_bytes <= LARGE_BYTES_MAX)

    def _send(self, number: int, call: _Call) -> None:
        line = call.line
        try:
            if self.channel.ended.done():
                raise self.failure
            self.add("calls", line)
        except Error as e:
            return call.fail(with_outcome(copy.copy(e), "unhandled"))
        del line["msgpack"]
        self._open[number] = call
        self._open_at[line["to"]] = self._open_at.get(line["to"], 0) + 1
        self._large_bytes += call.large_bytes

    def _send_waiting(self) -> None:
        for to, queue in list(self._queues.items()):
            while queue and (self._waiting[queue[0]].answer.done() or self._has_room(self._waiting[queue[0]])):
                number = queue.popleft()
                if not (call := self._waiting.pop(number)).answer.done():
                    self._send(number, call)
            if not queue:
                del self._queues[to]

    def _set_deadline(self, number: int, deadline: float) -> None:
        if len(self._deadlines) > 2 * (len(self._open) + len(self._waiting)) + STALE_DEADLINES_MAX:
            self._deadlines = sorted(entry for entry in self._deadlines if entry[1] in self._open or entry[1] in self._waiting)
        heapq.heappush(self._deadlines, (deadline, number))
        if deadline < self._timer_at:
            self._set_timer(deadline)

    def _set_timer(self, at: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer_at, self._timer = at, self._loop.call_at(at, self._expire) if at < math.inf else None

    def _expire(self) -> None:
        now = max(self._loop.time(), self._timer_at)  # the event loop may be early by its clock's resolution
        while self._deadlines:
            deadline, number = self._deadlines[0]
            call = self._open.get(number) or self._waiting.get(number)
            if call and deadline > now:
                break
            heapq.heappop(self._deadlines)
            if call:
                call.fail(silence(call.line["timeout_ms"] / 1000, "reliable" in call.line))
        self._set_timer(self._deadlines[0][0] if self._deadlines else math.inf)
        self._send_waiting()

    def _take(self, line: Line) -> None:
        if "identity" in line:
            self._open_max = line.get("calls_max", CALLS_MAX)
            self.announced.set_result(line)
            if self._is_called and line.get("takes_begun"):  # at once, because the first handler may never return
                self._reported = -1
                self.flush()
        for answer in line.get("answers", ()):
            self._judge(answer) if "needs_verdict" in answer else self._settle(answer)
        if self._queues:
            self._send_waiting()
        for call in [line] if "turn" in line or "read" in line or "refused" in line else line.get("calls", ()):  # the first if durable
            if not self._is_closed:
                if "from" in (message := call.get("turn", call)):
                    self._callers.name(message, "from")
                self._called(self, call)
                if "mark" in call:  # earlier requests that stay open need not hold up their callers' later ones
                    self._loop.call_soon(self._report_started, call["id"])

    def _report_started(self, number: int) -> None:
        if not self._is_closed:
            self.flush()
            self.connection.write(encode({"channel": self.channel.number, "started": number}))

    def _judge(self, answer: Line) -> None:
        call = self._open[answer["id"]]
        accepts = not call.answer.done() and call.judge is not None and call.judge(answer)
        self.add("verdicts", {"id": answer["id"], "from": answer["from"], "accepts": accepts})

    def _settle(self, answer: Line) -> None:
        call = self._open.pop(answer.get("id", 0), None)
        if not call:
            return
        to = call.line["to"]
        if others := self._open_at.pop(to) - 1:
            self._open_at[to] = others
        self._large_bytes -= call.large_bytes
        if "error" in answer:
            call.fail(error_in(answer))
        elif not call.answer.done():
            call.answer.set_result(answer)

    def _end(self, _: object) -> None:
        why, sent, self._open = self.failure, self._open, {}
        self._open_at, self._large_bytes = {}, 0
        for call in sent.values():
            call.fail(Error("in_doubt", f"{why.detail}; the call may have been handled") if "reliable" in call.line else why)
        self._send_waiting()  # which fails them
        self._set_timer(math.inf)


def silence(timeout: float, is_reliable: bool) -> Error:
    """Returns the error of a call that has got no answer."""
    if is_reliable:
        return Error("in_doubt", f"no answer within {timeout:g} s; the call may have been handled")
    return Error("timed_out", f"no answer within {timeout:g} s")
