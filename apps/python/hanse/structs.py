"""Gives the structs in a C++ engine's results the names of their fields, which the engine describes on request."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Any

Described = dict[str, Any]  # a handler, a field or a type with parts
Shape = str | Described  # a type, as an engine describes it


class Struct(list[Any]):
    """A struct of C++. It is the list of its fields, and has them by name, too: `job.text` or `job["text"]`."""

    def __init__(self, values: Sequence[Any], name: str, fields: Sequence[str]):
        super().__init__(values)
        self._name = name
        self._fields = tuple(fields)

    def __getattribute__(self, name: str) -> Any:
        """A field called `count` or `index` hides the list's method."""
        fields = () if name.startswith("_") else super().__getattribute__("_fields")
        return self[name] if name in fields else super().__getattribute__(name)

    def __setattr__(self, name: str, value: Any) -> None:
        if name in ("_name", "_fields"):
            super().__setattr__(name, value)
        elif name in self._fields:
            self[name] = value
        else:
            raise AttributeError(f"{self._name} has no field {name}")

    def __getitem__(self, key: Any) -> Any:
        return super().__getitem__(self._position(key))

    def __setitem__(self, key: Any, value: Any) -> None:
        super().__setitem__(self._position(key), value)

    def __reduce__(self) -> tuple[Any, ...]:
        return Struct, (list(self), self._name, self._fields)

    def __repr__(self) -> str:
        return f"{self._name}({', '.join(f'{name}={value!r}' for name, value in self._asdict().items())})"

    def _asdict(self) -> dict[str, Any]:
        return dict(zip(self._fields, self))

    def _position(self, key: Any) -> Any:
        if isinstance(key, str) and key not in self._fields:
            raise KeyError(key)
        return self._fields.index(key) if isinstance(key, str) else key


class Interface:
    """The handlers of an engine."""

    def __init__(self, handlers: list[Described]):
        self._handlers = handlers
        self._structs: dict[str, list[Described]] = {}  # a struct that contains itself is described only once
        self._collect(handlers)

    def name_fields(self, results: list[Any], arguments: Sequence[Any], handler: str | None) -> list[Any]:
        """Returns the results of a call with their structs. They stay lists if it is unclear which handler has answered."""
        try:
            return self._name_fields(results, arguments, handler)
        except (AttributeError, KeyError, RecursionError, TypeError):  # the engine has described itself wrongly
            return results

    def _name_fields(self, results: list[Any], arguments: Sequence[Any], handler: str | None) -> list[Any]:
        fitting = [h["results"] for h in self._handlers
                   if (h["name"] == handler if handler else _all_fit(h["arguments"], arguments)) and _all_fit(h["results"], results)]
        fitting = [shapes for shapes in fitting if all(map(_has_all_fields, shapes, results))] or fitting
        if not fitting or any(shapes != fitting[0] for shapes in fitting):
            return results
        return list(map(self._named, fitting[0], results))

    def _collect(self, part: Any) -> None:
        if isinstance(part, dict) and "struct" in part and "fields" in part:
            self._structs[part["struct"]] = part["fields"]
        for inner in part.values() if isinstance(part, dict) else part if isinstance(part, list) else ():
            self._collect(inner)

    def _named(self, shape: Shape, value: Any) -> Any:
        if isinstance(shape, str) or not isinstance(value, list):
            return value
        if "list" in shape:
            return [self._named(shape["list"], item) for item in value]
        if "map" in shape:
            return [self._named({"tuple": shape["map"]}, pair) for pair in value]
        if "tuple" in shape and len(value) == len(shape["tuple"]):
            return list(map(self._named, shape["tuple"], value))
        if "variant" in shape and len(value) == 2:
            return [value[0], self._named(shape["variant"].get(value[0], "any"), value[1])]
        if "struct" not in shape:
            return value
        fields = shape.get("fields", self._structs.get(shape["struct"], []))[: len(value)]
        known = [self._named(field["type"], copy.deepcopy(field.get("fallback")) if item is None else item)
                 for field, item in zip(fields, value)]
        return Struct(known + value[len(known):], shape["struct"], [field["name"] for field in fields]) if fields else value


def _has_all_fields(shape: Shape, value: Any) -> bool:
    return not isinstance(shape, dict) or "fields" not in shape or isinstance(value, list) and len(value) == len(shape["fields"])


def _all_fit(shapes: list[Shape], values: Sequence[Any]) -> bool:
    return len(shapes) == len(values) and all(map(_fits, shapes, values))


def _fits(shape: Shape, value: Any) -> bool:
    """Looks at the outermost level only."""
    if isinstance(shape, dict) and "atom" in shape:
        return isinstance(value, str) and value == shape["atom"]
    if value is None or shape == "any":
        return True
    if isinstance(value, (str, bytes, bytearray, memoryview)):
        return shape in ("text", "bytes", "identity", "handle")
    if isinstance(value, (int, float)):
        return isinstance(shape, str) and shape not in ("text", "bytes", "identity", "handle")
    return isinstance(shape, dict) or shape in ("bytes", "handle")
