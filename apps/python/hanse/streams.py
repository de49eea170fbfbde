"""Asynchronous iterators that go on after a wait for their next item was cancelled."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Callable
from typing import Any, NoReturn, Protocol, TypeVar

from .connection import wrong_loop
from .errors import BadType, Error

T = TypeVar("T")

TURN_SECONDS = 0.002  # a loop over items that have arrived lets other tasks run this often


class Source(Protocol):
    """What a stream reads, such as an asynchronous generator."""

    def __anext__(self) -> Any: ...

    def aclose(self) -> Any: ...


class Stream(AsyncGenerator[T, None]):
    """Yields the items of a source. Cancelling a generator would end it, so a task of the stream's own waits for the next item.
    A caller that is cancelled, by a timeout for example, leaves that item to the next caller."""

    def __init__(self, source: Source, loop: asyncio.AbstractEventLoop | None = None, ready: Callable[[], T | None] = lambda: None):
        """Without `loop`, the stream belongs to the event loop that first uses it. `ready` takes the source's next item if that
        needs no waiting, which saves a task."""
        self._ready = ready
        self._turn_ends = 0.0
        self._source = source
        self._loop = loop
        self._next: asyncio.Task[T] | None = None
        self._is_closed = False

    async def __anext__(self) -> T:
        """Returns the next item. If several tasks wait, each item goes to one of them."""
        while not self._is_closed:
            loop = self._check_loop()
            if not self._next:
                if loop.time() < self._turn_ends and (item := self._ready()) is not None:
                    return item
                self._next = asyncio.create_task(_next_of(self._source))
                self._next.add_done_callback(ignore_error)
            task = self._next
            await asyncio.wait([task])
            if task is self._next:
                self._next, self._turn_ends = None, loop.time() + TURN_SECONDS
                if task.cancelled():
                    raise Error("cancelled", "the program has cancelled the task of the subscription or the watch")
                return task.result()
        raise StopAsyncIteration

    async def asend(self, value: None) -> T:
        return await self.__anext__()

    async def athrow(self, typ: Any, val: Any = None, tb: Any = None) -> T:
        await self.aclose()
        raise (typ if val is None else val if isinstance(val, BaseException) else typ(val))

    async def aclose(self) -> None:
        """Ends the stream, also for the tasks that wait for its next item."""
        is_over = bool(self._loop and self._loop.is_closed())
        if not is_over:
            self._check_loop()
        task, self._next, self._is_closed = self._next, None, True
        if is_over:
            return
        if task and task.cancel():
            await asyncio.wait([task])
        await self._source.aclose()

    def __del__(self) -> None:
        if self._next and not self._next.done():
            with contextlib.suppress(RuntimeError):  # the event loop has ended
                self._next.get_loop().call_soon_threadsafe(self._next.cancel)

    def __reduce__(self) -> NoReturn:
        raise BadType("bad_type", "a subscription or a watch belongs to its event loop and cannot be pickled; pass the node, "
                                  "the domain or the topic, and begin another one there")

    def _check_loop(self) -> asyncio.AbstractEventLoop:
        self._loop = self._loop or asyncio.get_running_loop()
        if self._loop is not asyncio.get_running_loop():
            raise wrong_loop()
        return self._loop


async def _next_of(source: Source) -> Any:
    return await source.__anext__()


def ignore_error(task: asyncio.Task[Any]) -> None:
    """Keeps asyncio from reporting an error for which no caller comes back."""
    if not task.cancelled():
        task.exception()
