"""Puts the calls that a handler makes into the trace of its message."""

from __future__ import annotations

import contextvars

from .connection import Line

_parent: contextvars.ContextVar[str | None] = contextvars.ContextVar("hanse_traceparent", default=None)


def enter(message: Line) -> None:
    """Makes the trace of a message that of the current context. A message without a trace leaves the context with none."""
    _parent.set(message.get("traceparent"))


def join(call: Line) -> None:
    """Puts a call into the current trace, if there is one."""
    if parent := _parent.get():
        call["traceparent"] = parent
