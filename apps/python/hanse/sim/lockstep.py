"""A simulated program's side of the lock-step. The program runs until all its tasks wait. Then it tells the simulator when
its next timer is due, and gets the time and the lines of its node.

A program has one socket to the simulator. Its first line has the program's orders. Each later line begins with a
number and a space:

  number               line
  from 1               a message of the client socket, for the connection with this number, as MessagePack in
                         hexadecimal. An empty map from the program closes the connection
  0, to the program    the monotonic clock, the wall clock and the time of the run in milliseconds, and the writes
                         that are left before a crash, or 0. The program runs now
  0, from the program  `{"wake_ms": …}` when it waits, `{"writes": …}`, `{"crashes_after": "…"}`, `{"untaken": "…"}`,
                         `{"failed": "…", "place": "…", "has_hung": false, "has_ended": false}`, or the names of its
                         fields and its keys
"""

from __future__ import annotations

import collections
import contextlib
import functools
import json
import math
import os
import socket
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

from ..connection import FRAMES_REQUEST, LENGTH
from .file_writes import FileWrites
from .tracebacks import describe

Condition = Callable[[], object]

MARGIN_NS = 1000  # that each sleep adds; it exceeds the precision of `time.time()`
AHEAD_NS_MAX = 100_000  # the sum of these margins at which a sleep takes one more millisecond of the simulator
FREE_READS = 10_000  # of the clock without waiting; with fewer, a long handler would take virtual time
POLL_NS = 5000  # that each further reading takes; with less, a program that polls needs more real time


def _millisecond_of(time_ns: int) -> int:
    """Returns the first millisecond of the simulator in which a program may see this time."""
    return -((AHEAD_NS_MAX - time_ns) // 1_000_000)


class _Turns:
    """Lets a thread run only while the main thread waits for it."""

    def __init__(self) -> None:
        self.is_done: Condition = lambda: True
        self.until_ms = math.inf
        self.resume, self.has_paused = threading.Lock(), threading.Lock()
        self.resume.acquire()
        self.has_paused.acquire()


class Simulator:
    """The connection to the simulator, and its clock."""

    def __init__(self) -> None:
        self.now_ms = 0  # on the monotonic clock of the node
        self.run_ms = 0  # since the run began
        self.wall_ahead_ms = 0
        self.steps = 0
        self.is_waiting = False  # for the simulator
        self.inputs: dict[int, bytearray] = {}  # what the node has written to each connection
        self.last_words: Callable[[], str] = str  # what a crash would hide
        self._socket: socket.socket | None = None
        self._now_ns = 0  # what the program sees; a little ahead of `now_ms` after a sleep
        self._reads = 0  # of the clock since the program has waited
        self._writes_left = self._writes = 0  # before a crash, and in this step
        self._output: list[bytes] = []
        self._threads: dict[threading.Thread, _Turns] = {}
        self.file_writes = FileWrites(self._count_write, functools.partial(self.fail, could_not_run=True))

    def connect(self, connection: socket.socket) -> dict[str, Any]:
        """Returns the program's orders."""
        self._socket = connection
        self._lines = connection.makefile("rb")
        orders: dict[str, Any] = json.loads(self._read_line())
        self._read_step()
        return orders

    def write(self, connection: int, line: bytes | memoryview) -> None:
        self._output.append(b"%d %b" % (connection, line))
        if connection != 0:
            self._count_write("a message")

    def _count_write(self, what: str) -> None:
        """Does not return from the last write before a crash."""
        if self._writes_left == 0:
            return
        self._writes += 1
        if self._writes == self._writes_left:
            self.tell(crashes_after=what)
            self._step(math.inf)  # the simulator closes the socket

    def tell(self, **report: Any) -> None:
        self.write(0, json.dumps(report).encode() + b"\n")

    def fail(self, text: str, trace: str = "", *, place: str = "", has_hung: bool = False, could_not_run: bool = False,
             has_ended: bool = False) -> NoReturn:
        """Fails the run, and ends the program. No `except` can hide that. A scenario may allow a program that `has_ended`."""
        print(trace or text, file=sys.stderr, flush=True)
        if self._socket:
            self.tell(failed=f"{text}\n{trace}".strip(), place=place, has_hung=has_hung, could_not_run=could_not_run, has_ended=has_ended)
            self._flush()
        os._exit(1)

    def refuse(self, what: str, advice: str) -> NoReturn:
        """Fails the run because the caller would break the lock-step."""
        self.fail(*describe(f"{what}, which the simulator cannot follow; {advice}", traceback.extract_stack()))

    @property
    def is_polling(self) -> bool:
        return self._reads > FREE_READS

    def read_clock(self) -> int:
        """Returns nanoseconds. No two readings are equal, so timers of the same length fire in the order in which they were set.
        Time passes for a program that polls the clock. No other thread runs meanwhile, because the caller may hold a lock."""
        self._reads += 1
        if self._reads <= FREE_READS:
            self._now_ns += 1
            return self._now_ns
        self._now_ns += POLL_NS
        while self._socket and not self.is_waiting and self.now_ms < _millisecond_of(self._now_ns):
            self._step(_millisecond_of(self._now_ns))
        return self._now_ns

    def sleep(self, seconds: float, is_done: Condition = bool) -> None:
        """Lets more than that time pass, unless the condition holds earlier. As on a real machine, the clocks then show a little
        more than the deadline, so no rounding of floats makes a sleep look too short."""
        until_ns = self._now_ns + math.ceil(seconds * 1e9) + MARGIN_NS
        until_ms = _millisecond_of(until_ns)
        self.wait(is_done, until_ms)
        if self.now_ms >= until_ms:
            self._now_ns = max(self._now_ns, until_ns)

    def wait(self, is_done: Condition, until_ms: float = math.inf) -> None:
        """Lets time pass until the condition holds, or until that time."""
        if self._threads and (turns := self._threads.get(threading.current_thread())):
            turns.is_done, turns.until_ms = is_done, until_ms
            turns.has_paused.release()
            turns.resume.acquire()
            return self.file_writes.watch(self._writes_left > 0)
        while self._socket:
            self._run_threads()
            if until_ms <= self.now_ms or is_done():
                return self.file_writes.watch(self._writes_left > 0)
            self._reads = 0
            self._step(min([until_ms, *(turns.until_ms for turns in self._threads.values())]))

    def _step(self, wake_ms: float) -> None:
        self.is_waiting = True
        if self._writes:
            self.tell(writes=self._writes)
        self._output.append(b'0 {"wake_ms":null}\n' if wake_ms > 1e12 else b'0 {"wake_ms":%d}\n' % int(wake_ms))
        self._flush()
        self._read_step()
        self.is_waiting = False

    def adopt(self, thread: threading.Thread) -> None:
        """Makes a thread, which has not started, take turns with the main one. It may block only in `wait`."""
        turns = self._threads[thread] = _Turns()
        work = thread.run

        def run() -> None:
            turns.resume.acquire()
            try:
                work()
            finally:
                del self._threads[thread]
                turns.has_paused.release()

        setattr(thread, "run", run)

    def _run_threads(self) -> None:
        while self._threads and (turns := next((t for t in self._threads.values() if t.until_ms <= self.now_ms or t.is_done()), None)):
            turns.resume.release()
            turns.has_paused.acquire()

    def _flush(self) -> None:
        assert self._socket
        with contextlib.suppress(ConnectionError):  # the next read finds the end
            self._socket.sendall(b"".join(self._output), socket.MSG_NOSIGNAL)
        self._output.clear()

    def _read_step(self) -> None:
        while True:
            connection, _, line = self._read_line().partition(b" ")
            if connection == b"0":
                self.now_ms, wall_ms, self.run_ms, self._writes_left = map(int, line.split())
                self._writes = 0
                self._now_ns = max(self._now_ns, self.now_ms * 1_000_000)
                self.wall_ahead_ms = wall_ms - self.now_ms  # it grows when the machine sleeps
                self.steps += 1
                return
            if (unread := self.inputs.get(int(connection))) is not None:
                message = bytes.fromhex(line.decode())
                unread += LENGTH.pack(len(message)) + message

    def _read_line(self) -> bytes:
        try:
            line = self._lines.readline()
        except ConnectionError:
            line = b""
        if not line.endswith(b"\n"):
            if text := self.last_words():
                self.tell(untaken=text)
                self._flush()
            os._exit(0)  # this is a crash, so no file is flushed and nothing is cleaned up
        return line


simulator = Simulator()


class NodeSocket:
    """Stands for the socket of a `Connection`. The simulator gets each message as a line, in hexadecimal."""

    def __init__(self, number: int):
        self._number = number
        self.unread = simulator.inputs[number] = bytearray()

    def send(self, frame: bytes | memoryview, flags: int) -> int:
        if frame is FRAMES_REQUEST:
            self.unread += b'{"ok":true,"result":{}}\n'
        else:
            simulator.write(self._number, frame[LENGTH.size:].hex().encode() + b"\n")
        return len(frame)

    def sendmsg(self, *_: object) -> NoReturn:
        simulator.refuse("passes a file to its node", "use the steps content_put and content_get")

    def recv(self, size: int) -> bytes:
        if not self.unread:
            raise BlockingIOError
        data = bytes(self.unread)
        self.unread.clear()
        return data

    def close(self) -> None:
        if simulator.inputs.pop(self._number, None) is not None:
            simulator.write(self._number, b"80\n")  # a message without a channel


class Queue:
    """Stands for `queue.SimpleQueue` between the threads of this package."""

    def __init__(self) -> None:
        self._items: collections.deque[Any] = collections.deque()

    def put(self, item: Any) -> None:
        self._items.append(item)

    def get(self) -> Any:
        if not self._items:
            simulator.wait(self._items.__len__)
        return self._items.popleft()


class Waiter:
    """Stands for the lock at which a `threading.Condition` waits, so that its timeout takes virtual time."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.release, self.locked = self._lock.release, self._lock.locked

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if timeout <= 0:
            return self._lock.acquire(blocking, timeout)
        simulator.sleep(timeout, lambda: not self.locked())
        return self._lock.acquire(False)

    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()
