"""Puts the calls that a handler makes into the trace of its message."""

from __future__ import annotations

import contextvars

from .connection import Line

_parent: contextvars.ContextVar[str | None] = contextvars.ContextVar("hanse_traceparent", default=None)


def enter(message: Line) -> None:
    """Makes the trace of a message that of the current context. A message without a trace leaves the context with none."""
    _parent.set(message.get("traceparent"))


def member_for(announcement: Line) -> Line:
    """Returns what a call needs to join the current trace. The call may go through another node, which may be too old for that."""
    parent = _parent.get()
    return {"traceparent": parent} if parent and announcement.get("takes_traces") else {}
