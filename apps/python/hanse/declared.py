"""Converts values to the types that a program declares, where other languages spell those types differently."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import sys
import types
import typing
from collections.abc import Callable
from typing import Any

from .errors import BadValue
from .signed import Signed
from .structs import Struct
from .values import Identity, dict_of

Reader = Callable[[Any], Any]  # raises ValueError or TypeError if the value does not fit

_SIGNATURE_OPTIONS: dict[str, Any] = {}
if sys.version_info >= (3, 14):  # it would evaluate the annotations, and fail at a name that only type checkers know
    import annotationlib

    _SIGNATURE_OPTIONS["annotation_format"] = annotationlib.Format.FORWARDREF


def convert(value: Any, declared: Any) -> Any:
    """Returns a result, a part of an event or a stored value as a handler would get it that declares this type. A list or a
    dict becomes a dataclass, for example. Raises "schema_mismatch" if the value does not fit."""
    try:
        return _reader_for(declared)(value)
    except (TypeError, ValueError) as e:
        raise BadValue("schema_mismatch", str(e)) from None


def argument_readers(method: Callable[..., Any]) -> list[Reader]:
    """Returns a reader for each parameter of a method."""
    names = getattr(inspect.unwrap(method), "__globals__", {})
    parameters = inspect.signature(method, **_SIGNATURE_OPTIONS).parameters.values()
    return [_reader_for(_evaluated(parameter.annotation, names)) for parameter in parameters]


def _evaluated(annotation: Any, names: dict[str, Any]) -> Any:
    """Returns the type of an annotation, which may be text. What exists only for type checkers counts as `Any`."""
    holder = types.SimpleNamespace(__annotations__={"type": annotation})
    unknown: dict[str, Any] = {}
    while True:
        try:
            return typing.get_type_hints(holder, names, unknown)["type"]
        except NameError as e:
            if not e.name or e.name in unknown:
                return Any
            unknown[e.name] = Any
        except (AttributeError, SyntaxError, TypeError):
            return Any


def _reader_for(declared: Any) -> Reader:
    kind, inner = typing.get_origin(declared) or declared, typing.get_args(declared)
    if kind is bytes:
        return _as_bytes
    if kind is Signed:
        return lambda value: Signed(_as_bytes(value))
    if kind is str:
        return _as_text
    if kind is list and inner:
        item = _reader_for(inner[0])
        return lambda value: [item(v) for v in value] if isinstance(value, list) else value
    if kind is tuple:
        return functools.partial(_as_tuple, inner)
    if kind is dict:  # C++ sends a map as a list of pairs
        key, item = map(_reader_for, inner or (Any, Any))
        return lambda value: dict_of((key(k), item(v)) for k, v in _pairs_of(value))
    if kind in (typing.Union, types.UnionType) and len(inner) == 2 and type(None) in inner:
        present = _reader_for(inner[inner[0] is type(None)])
        return lambda value: None if value is None else present(value)
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return functools.partial(_as_dataclass, kind)
    return lambda value: value


def _as_tuple(inner: tuple[Any, ...], value: Any) -> Any:
    if not isinstance(value, list):
        return value
    declared = inner[:1] * len(value) if inner[1:] == (...,) else inner + (Any,) * len(value)
    return tuple(_as_dataclass(kind, v) if dataclasses.is_dataclass(kind) else v for kind, v in zip(declared, value))


@functools.lru_cache(maxsize=1024)
def _field_readers(kind: Any) -> dict[str, Reader]:
    """These are made at the first value, so that a dataclass may refer to itself and to classes that are defined later."""
    names: dict[str, Any] = {}
    for base in reversed(kind.__mro__):
        names |= getattr(sys.modules.get(base.__module__), "__dict__", {}) | {base.__name__: base}
    return {field.name: _reader_for(_evaluated(field.type, names)) for field in dataclasses.fields(kind)}


def _as_dataclass(kind: Any, value: Any) -> Any:
    """Types may grow: fields that the class lacks are ignored, and those that the value lacks take their defaults."""
    readers = _field_readers(kind)
    if not isinstance(value, (list, dict)):
        raise TypeError(f"expected {kind.__name__} with the fields {', '.join(readers)}, found {type(value).__name__}")
    if isinstance(value, Struct):
        value = value._asdict()
    given = value if isinstance(value, dict) else dict(zip(readers, value))
    fields = {name: read(given[name]) for name, read in readers.items() if name in given}
    later = {field.name: fields.pop(field.name) for field in dataclasses.fields(kind) if not field.init and field.name in fields}
    made = kind(**fields)
    for name, field in later.items():
        object.__setattr__(made, name, field)  # the class may be frozen
    return made


def _pairs_of(value: Any) -> Any:
    if isinstance(value, dict):
        return value.items()
    if isinstance(value, list) and all(isinstance(pair, list) for pair in value):
        return value
    raise TypeError(f"expected a dict, found {type(value).__name__}")


def _as_bytes(value: Any) -> bytes:
    if isinstance(value, str):
        return bytes.fromhex(value.removeprefix("0x"))
    if not isinstance(value, bytes):
        raise TypeError(f"expected bytes, found {type(value).__name__}")
    return bytes(value)


def _as_text(value: Any) -> Any:
    if isinstance(value, Identity):
        return str(value)
    return "0x" + value.hex() if isinstance(value, bytes) else value
