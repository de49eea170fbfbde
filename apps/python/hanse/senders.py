"""Sends many messages to one engine, without waiting for each."""

from __future__ import annotations

import asyncio
import collections
from typing import Any

from .connection import Line
from .errors import Error
from .handlers import log
from .remotes import TIMEOUT_SECONDS_MAX, Remote, unsent
from .session import silence

WINDOW_MESSAGES = 1024  # under way at once; with fewer, a long round trip limits the rate
WINDOW_BYTES = 8 << 20  # likewise; a larger message goes alone


class Sender:
    """Sends messages to one engine in their order, and drops their results. `Node.sender` makes it. Use it in `async with`,
    which waits at its end until the engine has handled them all.

    The first failure is raised by a later `send`, by `flush`, or at the end of the block. After that, the sender sends nothing."""

    def __init__(self, remote: Remote):
        self._remote = remote
        self._lock = asyncio.Lock()  # tasks that share the sender take turns
        self._open: collections.deque[tuple[asyncio.Future[Line], int]] = collections.deque()  # with the size of each
        self._open_bytes = 0
        self._confirmed = 0
        self._failure: Error | None = None
        self._is_reported = False  # `_failure` has been raised
        self._is_entered = False

    @property
    def confirmed(self) -> int:
        """How many messages the engine is known to have handled, counted from the first. After a failure, the next one is the
        one that has failed. The engine may have handled later ones."""
        self._collect()
        return self._confirmed

    async def __aenter__(self) -> Sender:
        self._is_entered = True
        return self

    async def __aexit__(self, _: object, leaving: BaseException | None, __: object) -> None:
        self._is_entered = False
        try:
            if not self._is_reported and isinstance(leaving, Exception | None):
                await self.flush()
        except Error as e:
            if leaving is None:
                raise
            log.error("a sender has failed after %d messages: %s", self._confirmed, e)  # it must not hide the block's exception
        finally:
            self._collect()
            if self._open or self._failure and not self._is_reported:
                log.warning("a sender was cancelled, and only its first %d messages are known to be handled", self._confirmed)
                self._fail(Error("cancelled", "the sender was cancelled"))

    async def send(self, *values: Any, handler: str | None = None) -> None:
        """Sends a message, whose first value usually names the handler. Waits only while 1024 messages or 8 MiB are under way.
        Raises the failure of an earlier message, or an `Error` that says why this one cannot be sent."""
        remote = self._remote
        try:
            body = remote._pack(values, handler)
        except Error as e:
            raise unsent(e) from e.__cause__
        async with self._lock:
            self._collect()
            while self._open and (len(self._open) >= WINDOW_MESSAGES or self._open_bytes + len(body) > WINDOW_BYTES):
                await self._await_oldest()
            self._check()
            try:
                if not self._is_entered:
                    raise Error("cancelled", "a sender sends only within `async with`, whose end reports the last failures")
                caller = remote._caller()
                route = caller._routes.known(remote)
                while not route and self._open:  # the messages on a new route could overtake these
                    await self._await_oldest()
                if not route and not self._failure:
                    route = await caller._routes.to(remote, caller)
            except Error as e:
                raise unsent(e) from e.__cause__
            self._check()
            assert route
            # A message may wait long behind the earlier ones, so `_await_oldest` applies the timeout.
            self._open.append((route.session.call(remote._call_of(route, body, TIMEOUT_SECONDS_MAX)), len(body)))
            self._open_bytes += len(body)
            route.session.flush_if_slow()  # a loop of sends does not let the event loop run

    async def flush(self) -> None:
        """Waits until the engine has handled all messages so far. Raises the first failure."""
        async with self._lock:
            while self._open:
                await self._await_oldest()
            self._check()

    async def _await_oldest(self) -> None:
        oldest, timeout = self._open[0][0], self._remote._timeout
        if not oldest.done():
            await asyncio.wait([oldest], timeout=min(timeout, TIMEOUT_SECONDS_MAX))
        if not oldest.done():
            self._fail(silence(timeout, self._remote._reliable))
        self._collect()

    def _collect(self) -> None:
        while self._open and self._open[0][0].done():
            answer, size = self._open.popleft()
            self._open_bytes -= size
            if isinstance(why := answer.exception(), Error):
                return self._fail(why)
            self._confirmed += 1

    def _fail(self, why: Error) -> None:
        self._failure = self._failure or why
        for answer, _ in self._open:
            if not answer.cancel():
                answer.exception()  # asyncio would log it
        self._open.clear()

    def _check(self) -> None:
        if self._failure:
            self._is_reported = True
            raise self._failure
