"""Makes the modules time and datetime show virtual time."""

from __future__ import annotations

import datetime
import logging
import operator
import sys
import time
from collections.abc import Callable
from typing import Any, NoReturn

from .built_ins import replace_functions, replace_members
from .lockstep import simulator

SLEEP_SECONDS_MAX = 2**63 / 1e9  # as in CPython


def install() -> None:
    _replace_clocks()
    _replace_calendars()


def start() -> None:
    """Lets `relativeCreated` of logging count from the start of the program."""
    setattr(logging, "_startTime", _wall_ns() if sys.version_info >= (3, 13) else _wall_seconds())


def _wall_ns() -> int:
    return simulator.read_clock() + simulator.wall_ahead_ms * 1_000_000


def _wall_seconds() -> float:
    return _wall_ns() / 1_000_000_000


def _computing_ns() -> int:
    return 0


def _clock_ns(clock: int, /) -> int:
    time.clock_getres(clock)  # raises if there is no such clock
    if clock in (time.CLOCK_PROCESS_CPUTIME_ID, time.CLOCK_THREAD_CPUTIME_ID) or clock < 0:
        return _computing_ns()
    return _wall_ns() if clock in (time.CLOCK_REALTIME, time.CLOCK_TAI) else simulator.read_clock()


def _set_clock(*_: object) -> NoReturn:
    """The real function would give virtual time to the machine."""
    simulator.refuse("sets a clock", "use the fault clock_jump")


def _sleep(seconds: float, /) -> None:
    if not isinstance(seconds, float):
        seconds = operator.index(seconds)
    if not seconds >= 0:
        raise ValueError("sleep length must be non-negative")
    if seconds >= SLEEP_SECONDS_MAX:
        raise OverflowError("sleep length is too large")
    simulator.sleep(seconds)


def _replace_clocks() -> None:
    def in_seconds(read: Callable[..., int]) -> Callable[..., float]:
        return lambda *clock: read(*clock) / 1_000_000_000

    clocks: dict[str, Callable[..., int]] = {"time": _wall_ns, "clock_gettime": _clock_ns, "monotonic": simulator.read_clock,
                                             "perf_counter": simulator.read_clock, "process_time": _computing_ns,
                                             "thread_time": _computing_ns}
    for name, read in clocks.items():
        replace_functions(time, **{name: in_seconds(read), name + "_ns": read})
    replace_functions(time, sleep=_sleep, clock_settime=_set_clock, clock_settime_ns=_set_clock)


def _replace_calendars() -> None:
    localtime, strftime, asctime = time.localtime, time.strftime, time.asctime

    def now_unless_given(convert: Callable[[float], Any]) -> Callable[..., Any]:
        return lambda seconds=None, /: convert(_wall_seconds() if seconds is None else seconds)

    def today(cls: type[datetime.date]) -> datetime.date:
        return cls.fromtimestamp(time.time())

    def now(cls: type[datetime.datetime], tz: datetime.tzinfo | None = None) -> datetime.datetime:
        return cls.fromtimestamp(_wall_seconds(), tz)

    def utcnow(cls: type[datetime.datetime]) -> datetime.datetime:
        return cls.utcfromtimestamp(_wall_seconds())

    replace_functions(time, gmtime=now_unless_given(time.gmtime), localtime=now_unless_given(localtime), ctime=now_unless_given(time.ctime),
                      asctime=lambda *when: asctime(*when or [localtime(_wall_seconds())]),
                      strftime=lambda form, /, *when: strftime(form, *when or [localtime(_wall_seconds())]))
    replace_members(datetime.date, today=classmethod(today))
    replace_members(datetime.datetime, now=classmethod(now), utcnow=classmethod(utcnow))
