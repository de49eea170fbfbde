"""The one exception of this package."""

from __future__ import annotations

import re
from typing import TypeVar

AnyError = TypeVar("AnyError", bound="Error")


class Error(Exception):
    """An error of a node, an engine or this package. `code` is a name such as "no_route"."""

    _outcome = "in_doubt"

    def __init__(self, code: str, detail: str = ""):
        detail = re.sub("(?i)(hinvite1)[0-9a-z]+", r"\1…", str(detail))  # an invitation is a secret, also in the wrong place
        super().__init__(f"{code}: {detail}" if detail else code)
        self.code = code
        self.detail = detail

    def __reduce__(self) -> tuple[object, ...]:
        return _restored, (type(self), self.args), self.__dict__


def _restored(kind: type[Error], args: tuple[object, ...]) -> Error:
    """Makes an error for pickle without its constructor, which a subclass may have changed."""
    error = kind.__new__(kind)
    error.args = args
    return error


# These are also the built-in exceptions that Python programs expect for the same cause.


class BadValue(Error, ValueError):
    """A value cannot be sent unchanged."""


class Mismatch(BadValue):
    """A value that came from elsewhere does not fit its declared type. A handler that raises it refuses its input."""


class BadType(Error, TypeError):
    """Values of this type cannot be sent."""


class NoSocket(Error, FileNotFoundError):
    """The node's socket does not exist."""


class NoNode(Error, ConnectionRefusedError):
    """No node answers at the socket."""


class WrongLoop(Error, RuntimeError):
    """An engine or a subscription is used outside the event loop that made it."""


class FileFailed(Error, OSError):
    """A file of the program cannot be read or written."""


def with_outcome(error: AnyError, outcome: str) -> AnyError:
    """Says what has become of the call that ends with this error, for `outcome_of`."""
    error._outcome = outcome
    return error


def leaves_of(failure: BaseException) -> list[BaseException]:
    """Returns the exceptions in a group, such as that of an `asyncio.TaskGroup`, or the exception itself."""
    return [leaf for part in failure.exceptions for leaf in leaves_of(part)] if isinstance(failure, BaseExceptionGroup) else [failure]


def is_answer(failure: BaseException) -> bool:
    """Returns whether a handler's exception is meant for the caller, and shows no mistake of the program."""
    if isinstance(failure, BaseExceptionGroup):
        return all(map(is_answer, failure.exceptions))
    return isinstance(failure, Mismatch) or isinstance(failure, Error) and not isinstance(failure, (BadType, BadValue))
