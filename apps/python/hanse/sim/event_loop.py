"""The event loop of a simulated program. It has no sockets but those to its node, and its time is virtual."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, NoReturn

from .lockstep import MARGIN_NS, NodeSocket, simulator
from .lost_exceptions import LostExceptions

NETWORK = "uses a socket", "reach others through engines"


class VirtualLoop(asyncio.BaseEventLoop):
    """It is its own selector."""

    _ready: Any
    _scheduled: list[asyncio.TimerHandle]

    def __init__(self) -> None:
        super().__init__()
        self._selector = self
        self._clock_resolution = -MARGIN_NS / 2e9  # a timer fires only when the clocks are clearly past it
        self._readers: dict[NodeSocket, Callable[[], None]] = {}
        self._signals: set[int] = set()
        self._lost_exceptions = LostExceptions()

    def time(self) -> float:
        return simulator.read_clock() / 1_000_000_000

    def select(self, timeout: float | None) -> list[Callable[[], None]]:
        if timeout is None:
            simulator.wait(self._has_work)
        elif timeout > 0:
            simulator.sleep(timeout, self._has_work)
        elif simulator.is_polling:
            simulator.wait(lambda: True)  # the threads of durable engines get their turns
        elif self._scheduled and self._scheduled[0].when() <= self.time():
            simulator.sleep(0)
        self._lost_exceptions.before_round(self._ready)
        return [read for connection, read in self._readers.items() if connection.unread]

    def _run_once(self) -> None:
        getattr(super(), "_run_once")()
        self._lost_exceptions.after_round()

    def _has_work(self) -> bool:
        return bool(self._ready) or any(connection.unread for connection in self._readers)

    def _process_events(self, reads: list[Callable[[], None]]) -> None:
        for read in reads:
            self.call_soon(read)

    def _write_to_self(self) -> None:
        """The loop needs no waking, because other threads run only within `select`."""

    def add_reader(self, fd: Any, callback: Callable[..., Any], *args: Any) -> None:
        if not isinstance(fd, NodeSocket):
            self._refuse_file()
        self._readers[fd] = callback

    def remove_reader(self, fd: Any) -> bool:
        return self._readers.pop(fd, None) is not None

    def add_writer(self, fd: Any, callback: Callable[..., Any], *args: Any) -> None:
        self._refuse_file()

    def remove_writer(self, fd: Any) -> bool:
        return False

    def add_signal_handler(self, sig: int, callback: Callable[..., Any], *args: Any) -> None:
        """No signal comes, because a simulated program ends only by being killed."""
        self._signals.add(sig)

    def remove_signal_handler(self, sig: int) -> bool:
        had_handler = sig in self._signals
        self._signals.discard(sig)
        return had_handler

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        if isinstance(context.get("exception"), BaseException):
            LostExceptions.report(context["exception"])
        super().default_exception_handler(context)

    def _refuse_file(self, *_: object, **__: object) -> NoReturn:
        simulator.refuse("waits for a file or a process", "reach others through engines")

    def _refuse_socket(self, *_: object, **__: object) -> NoReturn:
        simulator.refuse(*NETWORK)

    create_unix_connection = create_unix_server = _refuse_socket
    _make_read_pipe_transport = _make_write_pipe_transport = _make_subprocess_transport = _refuse_file
