"""Keeps the fields that a later version has added to a dataclass, so that an earlier version sends them on and stores them."""

from __future__ import annotations

import contextvars
import dataclasses
import functools
import logging
from collections.abc import Sequence
from typing import Any

log = logging.getLogger("hanse")

Unknown = dict[str, Any] | list[Any]  # by name, or in the order in which C++ has sent them

ATTRIBUTE = "_hanse_unknown_fields"  # of an instance that has some
STORED_KEY = "…"  # holds them in the state of an object, where they must not look like the fields of an earlier version

is_storing = contextvars.ContextVar("hanse_is_storing", default=False)


def keep(made: Any, unknown: Unknown) -> None:
    """Attaches fields to an instance of a dataclass."""
    if not hasattr(made, "__dict__"):
        return warn_of_loss(type(made), unknown)
    _let_replace_carry_them(type(made))
    vars(made)[ATTRIBUTE] = unknown


def warn_of_loss(made_of: type, unknown: Unknown) -> None:
    for field in list(unknown)[:8] if isinstance(unknown, dict) else ["at its end"]:
        _warn(made_of.__name__, field[:256])


@functools.lru_cache(maxsize=64)
def _warn(name: str, field: str) -> None:
    log.warning("%s drops the field %r, which it does not know; if you store this value or send it on, make its class "
                "a dataclass without slots", name, field)


def with_unknown(value: Any, unknown: Unknown) -> dict[str, Any] | list[Any]:
    """Returns all fields of an instance, in the form in which they have come."""
    own = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if is_storing.get():
        return own | {STORED_KEY: unknown}
    return unknown | own if isinstance(unknown, dict) else [*own.values(), *unknown]


def unfolded(stored: dict[str, Any], names: Sequence[str]) -> tuple[dict[str, Any], Unknown]:
    """Returns the fields of a stored value for a class with these `names`, and those that the class still does not know."""
    fields = dict(stored)
    unknown = fields.pop(STORED_KEY)
    if isinstance(unknown, dict):
        return ({name: item for name, item in unknown.items() if name in names} | fields,
                {name: item for name, item in unknown.items() if name not in names})
    added = names[len(fields):]
    return {name: item for name, item in zip(added, unknown) if item is not None} | fields, unknown[len(added):]


@dataclasses.dataclass
class _Carrier:
    _hanse_unknown_fields: dataclasses.InitVar[Any] = None


class _FieldsOfInstance:
    """Takes the place of `__dataclass_fields__`. An instance with unknown fields shows them as an `InitVar`."""

    def __init__(self, fields: dict[str, Any]):
        self._fields = fields

    def __get__(self, instance: Any, owner: Any = None) -> dict[str, Any]:
        return self._fields | _Carrier.__dataclass_fields__ if hasattr(instance, ATTRIBUTE) else self._fields


def _let_replace_carry_them(made_of: Any) -> None:
    """`dataclasses.replace` is the way to change a frozen value, and has no hook. But it passes each `InitVar` of the instance to
    the constructor, while `fields`, `asdict`, `==` and `repr` ignore these."""
    if isinstance(vars(made_of).get("__dataclass_fields__"), _FieldsOfInstance):
        return
    construct = made_of.__init__

    @functools.wraps(construct)
    def __init__(self: Any, *arguments: Any, **named: Any) -> None:
        unknown = named.pop(ATTRIBUTE, None)
        construct(self, *arguments, **named)
        if unknown:
            vars(self)[ATTRIBUTE] = unknown

    made_of.__init__, made_of.__dataclass_fields__ = __init__, _FieldsOfInstance(made_of.__dataclass_fields__)
