"""Shares the one profile function of a thread between the program and the simulator. The program sees only its own function,
and that function gets no event of this module."""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

Profile = Callable[[FrameType, str, Any], object]

_get, _set = sys.getprofile, sys.setprofile


class _Both:
    def __init__(self, of_program: Profile | None, of_simulator: Profile | None):
        self.of_program, self.of_simulator = of_program, of_simulator

    def __call__(self, frame: FrameType, event: str, argument: Any) -> None:
        if self.of_program is not None and frame.f_globals is not globals():
            self.of_program(frame, event, argument)
        if self.of_simulator is not None:
            self.of_simulator(frame, event, argument)


_NEITHER = _Both(None, None)


def install() -> None:
    """Call it before the program's modules are imported, because they may keep the functions that they find."""
    setattr(sys, "getprofile", _get_of_program)
    setattr(sys, "setprofile", _set_of_program)


def set_of_simulator(function: Profile | None) -> bool:
    """Returns False if a profiler in C has the thread. Such a profiler cannot be called, so it stays alone."""
    both = _get() or _NEITHER
    if not isinstance(both, _Both):
        return function is None
    if both.of_simulator != function:
        _set_both(both.of_program, function)
    return True


def _get_of_program() -> object:
    both = _get()
    return both.of_program if isinstance(both, _Both) else both


def _set_of_program(function: Profile | None, /) -> None:
    both = _get()
    _set_both(function, both.of_simulator if isinstance(both, _Both) else None)


def _set_both(of_program: Profile | None, of_simulator: Profile | None) -> None:
    _set(None if of_program is None and of_simulator is None else _Both(of_program, of_simulator))
