"""Finds the exceptions of tasks that no code takes. asyncio reports one only when its task is freed, which a kept task never is.

The watch reads the callbacks that the event loop is about to run. So tasks and the functions of asyncio stay as they are.

A program that keeps a task may still take its exception, so the simulator waits:

- An `AssertionError` fails the run at once, unless the program is awaiting the task.
- A `TimeoutError` never fails the run. Neither does another exception if the task has a callback, or if `gather`
  drops the exception because another came first.
- Any other exception fails the run after one second in which the program has not taken it. If the program or the run
  ends sooner, a note names it.
"""

from __future__ import annotations

import asyncio
import gc
import weakref
from collections.abc import Callable, Iterable
from typing import Any

from ..errors import Error, leaves_of

UNTAKEN_SECONDS_MAX = 1.0


class LostExceptions:
    """Watches the tasks of one event loop."""

    report: Callable[[BaseException], None]
    _suspects: weakref.WeakKeyDictionary[asyncio.Future[Any], None] = weakref.WeakKeyDictionary()  # in their order

    @classmethod
    def first_untaken(cls) -> BaseException | None:
        """Returns an exception that the program still has time to take."""
        return next((_exception_of(future) for future in cls._suspects if _is_untaken(future)), None)

    def __init__(self) -> None:
        self._running: list[asyncio.Future[Any]] = []  # may end in this round
        # For each failed future, the callbacks that may take its exception much later, such as that of `gather`.
        self._takers: weakref.WeakKeyDictionary[asyncio.Future[Any], int] = weakref.WeakKeyDictionary()

    def before_round(self, ready: Iterable[Any]) -> None:
        """Takes the handles that the event loop will run next."""
        for handle in list(ready):
            if isinstance(task := getattr(handle._callback, "__self__", None), asyncio.Task):
                self._running.append(task)
            elif handle._args and isinstance(handle._args[0], asyncio.Future) and _exception_of(handle._args[0]):
                self._hand_over(handle._args[0], handle._callback)

    def after_round(self) -> None:
        for future in self._running:
            self._watch(future)
        self._running.clear()

    def _hand_over(self, failed: asyncio.Future[Any], callback: object) -> None:
        if getattr(getattr(callback, "func", None), "__name__", "") == "_discard_awaited_by":  # the bookkeeping of Python 3.14
            return
        self._takers[failed] = self._takers.get(failed, 0) + 1
        if waiter := _variable_of(callback, "waiter"):  # of `wait`; when that returns, it is the program's turn
            waiter.add_done_callback(lambda _: self._hand_back(failed))
        elif (outer := _variable_of(callback, "outer")) and hasattr(outer, "_children") and not _variable_of(callback, "return_exceptions"):
            self._running.append(outer)
            if _is_assertion(failure := _exception_of(failed)):
                outer.get_loop().call_soon(_report_if_dropped, failure, outer)

    def _hand_back(self, failed: asyncio.Future[Any]) -> None:
        self._takers[failed] -= 1
        self._watch(failed)

    def _watch(self, future: asyncio.Future[Any]) -> None:
        failure = _exception_of(future)
        if not _is_untaken(future) or all(isinstance(leaf, (TimeoutError, Error)) for leaf in leaves_of(failure)):
            return

        def report_if_untaken() -> None:
            self._suspects.pop(future, None)
            if _is_untaken(future) and (_is_assertion(failure) or not self._takers.get(future) and not _is_gathered(future)):
                LostExceptions.report(failure)

        self._suspects[future] = None
        future.get_loop().call_later(0 if _is_assertion(failure) else UNTAKEN_SECONDS_MAX, report_if_untaken)


def _report_if_dropped(failure: BaseException, outer: asyncio.Future[Any]) -> None:
    """`gather` drops the exceptions that come after the first."""
    if failure is not _exception_of(outer):
        LostExceptions.report(failure)


def _exception_of(future: asyncio.Future[Any]) -> Any:
    """Returns the exception or None, and does not take it."""
    return getattr(future, "_exception")


def _is_untaken(future: asyncio.Future[Any]) -> bool:
    return bool(getattr(future, "_log_traceback"))


def _is_gathered(future: asyncio.Future[Any]) -> bool:
    """From Python 3.12 on, `gather` adds no callback to a task that has ended. This search is slow, but the run is about to fail."""
    return any(issubclass(type(outer), asyncio.Future) and not outer.done() and future in getattr(outer, "_children", ())
               for outer in gc.get_objects())


def _is_assertion(failure: BaseException) -> bool:
    return any(isinstance(leaf, AssertionError) for leaf in leaves_of(failure))


def _variable_of(callback: Any, name: str) -> Any:
    """Returns a variable of the function of asyncio that has made this callback, or None."""
    if getattr(callback, "__module__", None) != "asyncio.tasks" or not getattr(callback, "__closure__", None):
        return None
    cell = dict(zip(callback.__code__.co_freevars, callback.__closure__)).get(name)
    return cell.cell_contents if cell else None
