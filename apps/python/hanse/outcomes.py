"""What has become of a call."""

from __future__ import annotations

import enum


class Outcome(enum.StrEnum):
    """What has become of a call. `outcome_of` returns it."""

    ANSWERED = "answered"
    FAILED = "failed"  # the handler has run, and has raised or returned an error
    UNHANDLED = "unhandled"  # no handler has taken the call, and none will; it is safe to call again
    IN_DOUBT = "in_doubt"  # a handler may have taken the call, or may still


def outcome_of(result: object) -> Outcome:
    """Returns the outcome of a call or of an object's durable call, given its result, its `Error` or its `Failure`. The code of an
    error does not tell it, because a handler can raise any code. Any other exception, such as a cancellation, is in doubt."""
    if not isinstance(result, BaseException):
        return Outcome.ANSWERED
    return Outcome(getattr(result, "_outcome", Outcome.IN_DOUBT))
