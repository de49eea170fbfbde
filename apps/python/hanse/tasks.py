"""The tasks in which the `async` handlers of one engine run."""

from __future__ import annotations

import asyncio
import collections
import contextvars
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, NamedTuple

from .connection import Line
from .handlers import log

ONE_WAY_TASKS_MAX = 4096  # as many as the node allows for the requests of one node


class _Waiting(NamedTuple):
    handler: Coroutine[Any, Any, Any]  # it has not begun
    finish: Callable[[Awaitable[Any]], Coroutine[Any, Any, None]]
    leaves: Callable[[], None]
    context: contextvars.Context


class HandlerTasks:
    """The node limits the messages that need an answer. Others wait here for a task, in their order, and keep their senders waiting."""

    def __init__(self, loop: asyncio.AbstractEventLoop, engine: str):
        self._loop = loop
        self._engine = engine
        self._running: set[asyncio.Task[None]] = set()  # the event loop keeps no reference
        self._one_way_tasks = 0
        self._waiting: collections.deque[_Waiting] = collections.deque()

    def add(self, call: Line, handler: Awaitable[Any], finish: Callable[[Awaitable[Any]], Coroutine[Any, Any, None]],
            leaves: Callable[[], None]) -> None:
        """Runs `finish(handler)` in a task, in the current context. Calls `leaves` when a one-way message waits no more."""
        if "id" in call:
            self._start(finish(handler))
        elif not isinstance(handler, Coroutine):  # a future does not wait to be started
            self._start(finish(handler))
            leaves()
        else:
            self._waiting.append(_Waiting(handler, finish, leaves, contextvars.copy_context()))
            self._start_waiting()

    def cancel(self) -> None:
        """Ends all handlers but the one that calls this."""
        if self._waiting:
            log.warning("the engine %s has lost %d one-way messages", self._engine, len(self._waiting))
        while self._waiting:
            self._take_waiting().handler.close()
        others = self._running - {asyncio.current_task(self._loop)}
        self._running.clear()
        for task in others:
            task.cancel()

    def _start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = self._loop.create_task(work)
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return task

    def _start_waiting(self) -> None:
        while self._waiting and self._one_way_tasks < ONE_WAY_TASKS_MAX:
            first = self._take_waiting()
            self._one_way_tasks += 1
            first.context.run(self._start, first.finish(first.handler)).add_done_callback(self._end_one_way)

    def _take_waiting(self) -> _Waiting:
        first = self._waiting.popleft()
        first.leaves()
        return first

    def _end_one_way(self, _: object) -> None:
        self._one_way_tasks -= 1
        self._start_waiting()
