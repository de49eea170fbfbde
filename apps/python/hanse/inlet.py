"""The input of a connection. It goes on while a handler blocks the event loop, because a node cuts off a program that does not read."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import socket
import threading
from collections.abc import Callable

READ_BYTES = 1 << 16
KEPT_BYTES_MAX = 256 << 20  # beyond this, the socket is left to fill
AWAY_SECONDS = 1.0  # without a read by the event loop, before the thread reads; the node waits for ten
PAUSE_SECONDS = 0.01  # between reads of the thread while data comes


class Inlet:
    """Calls `on_input` in the running event loop whenever `take` may have something."""

    def __init__(self, connected: socket.socket, on_input: Callable[[], None]):
        self._loop = asyncio.get_running_loop()
        self._socket = connected
        self._on_input = on_input
        self._lock = threading.Lock()  # for reading the socket, and for what is kept
        self._kept: collections.deque[bytes] = collections.deque()
        self._kept_bytes = 0
        self._takes = 0
        self._is_guarded = not isinstance(connected, socket.socket)  # a simulated node has no limit
        self._closed = threading.Event()
        self._loop.add_reader(connected, on_input)

    def take(self) -> bytes | None:
        """Returns the next bytes, which are empty at the end, or None if there are none yet."""
        with self._lock:
            self._takes += 1
            if not self._kept:
                return self._receive()
            data = self._kept.popleft()
            self._kept_bytes -= len(data)
            if self._kept:
                self._loop.call_soon(self._on_input)
            return data

    def guard(self) -> None:
        """Starts the thread that reads while the event loop does not."""
        if not self._is_guarded:
            self._is_guarded = True
            threading.Thread(target=self._run, name="hanse input", daemon=True).start()

    def close(self) -> None:
        """After this, nothing reads the socket."""
        with self._lock:
            self._closed.set()
            self._kept.clear()
        if not self._loop.is_closed():
            self._loop.remove_reader(self._socket)

    def _receive(self) -> bytes | None:
        try:
            return self._socket.recv(READ_BYTES)
        except BlockingIOError:
            return None
        except OSError:
            return b""

    def _run(self) -> None:
        takes, has_read = self._takes, False
        while not self._closed.wait(PAUSE_SECONDS if has_read else AWAY_SECONDS) and not self._loop.is_closed():
            has_read = False
            while takes == self._takes and self._keep_next():
                has_read = True
            takes = self._takes

    def _keep_next(self) -> bool:
        with self._lock:
            data = None if self._closed.is_set() or self._kept_bytes >= KEPT_BYTES_MAX else self._receive()
            if not data:  # the event loop finds the end by itself
                return False
            self._kept.append(data)
            self._kept_bytes += len(data)
            if len(self._kept) == 1:
                with contextlib.suppress(RuntimeError):  # the event loop has ended
                    self._loop.call_soon_threadsafe(self._on_input)
            return True
