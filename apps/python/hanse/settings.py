"""The parameters that a scenario gives to a program's engine."""

from __future__ import annotations

import dataclasses
import json
import os
from typing import Any, TypeVar, overload

from .declared import convert
from .errors import BadType

T = TypeVar("T")


@overload
def parameters() -> dict[str, Any]: ...


@overload
def parameters(declared: type[T]) -> T: ...


def parameters(declared: Any = None) -> Any:
    """Returns the `parameters` of this engine in its scenario, which are empty outside of one. With a dataclass, returns an object
    of that. An unknown name, a missing one without a default, and a value of another type then raise `Error`."""
    given = json.loads(os.environ.get("HANSE_PARAMETERS", "{}"))
    if declared is None:
        return given
    if dataclasses.is_dataclass(declared):
        known = [field.name for field in dataclasses.fields(declared)]
        if unknown := given.keys() - known:
            raise BadType("bad_type", f"there is no parameter {min(unknown)!r}; there are: {', '.join(known)}")
    return convert(given, declared)
