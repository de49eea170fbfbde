"""Describes the handlers of an engine in this program. docs/reference/values.md has the format."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from . import kinds
from .declared import ObjectKey, Signature
from .structs import Described


def describe(handlers: Mapping[str, Signature], of_objects: Mapping[str, Signature], with_rules: Collection[str]) -> str:
    """Returns the answer to the request "?". `of_objects` has the methods that declare an object, if an operator asks."""
    continuations = [_describe(name, signature) for name, signature in of_objects.items() if name.startswith("_")]
    states = [_describe_state(name, key.state) for name, signature in of_objects.items()
              if isinstance(key := signature.arguments[0], ObjectKey)]
    ruled = {name: {"has_rule": True} for name in with_rules}
    return json.dumps({"handlers": [_describe(name, signature) | ruled.get(name, {}) for name, signature in handlers.items()
                                    if not signature.needs_keywords],
                       **({"continuations": continuations} if continuations else {}), **({"states": states} if states else {})})


def _describe_state(name: str, state: kinds.Kind) -> Described:
    described: Described = {"name": name, "type": state.shape(())}
    return described | {"enums": dict(_choices_in(described, ""))} | ({"nullable": True} if state.admits_none else {})


def _describe(name: str, signature: Signature) -> Described:
    arguments: list[Any] = [] if name == "__call__" else [{"atom": name}]
    arguments += [kind.shape(()) for kind in signature.arguments]
    results = [kind.shape(()) for kind in _results_of(signature.result)]
    described: Described = {"name": name, "key": name, "arguments": arguments, "results": results}
    texts = [_text_of(shape) + "?" * (position >= len(arguments) - signature.defaults) for position, shape in enumerate(arguments)]
    described["parameters"] = signature.names
    first = len(arguments) - len(signature.arguments)
    for key, declared, start in ("nullable_arguments", signature.arguments, first), ("nullable_results", _results_of(signature.result), 0):
        if positions := [position for position, kind in enumerate(declared, start) if kind.admits_none]:
            described[key] = positions
    if isinstance(signature.result, kinds.Items) and signature.result.make is tuple:
        described["results_vary"] = True
    if isinstance(signature.result, kinds.NamedTuple):
        described["result_names"] = list(signature.result.fields)
    if signature.defaults:
        described["defaults"] = signature.defaults
    if signature.rest:
        described["rest"] = signature.rest.shape(())
        texts.append(_text_of(described["rest"]) + "...")
        if signature.rest.admits_none:
            described["nullable_rest"] = True
    described["enums"] = dict(_choices_in(described, ""))
    return described | {"text": f"({', '.join(texts)}) -> {_text_of({'tuple': results})}"}


def _choices_in(shape: Any, pointer: str) -> Iterator[tuple[str, Described]]:
    """Yields the place of each enum and each `Literal` as a JSON pointer, with its members."""
    if isinstance(shape, kinds.ChoiceShape):
        yield pointer, shape.choices
    elif isinstance(shape, (dict, list)):
        for key, part in shape.items() if isinstance(shape, dict) else enumerate(shape):
            yield from _choices_in(part, f"{pointer}/{key}")


def _results_of(result: kinds.Kind) -> list[kinds.Kind]:
    """A handler returns several results as a tuple, and none as None."""
    if isinstance(result, kinds.FixedTuple):
        return list(result.items)
    if isinstance(result, kinds.NamedTuple):
        return [field.kind for field in result.fields.values()]
    if isinstance(result, kinds.Items) and result.make is tuple:
        return [kinds.ANY]
    return [] if result is kinds.NOTHING else [result]


def _text_of(shape: Any) -> str:
    if isinstance(shape, str):
        return shape
    if "atom" in shape:
        return f'"{shape["atom"]}"'
    if "list" in shape:
        return f"[{_text_of(shape['list'])}]"
    if "map" in shape:
        return "{" + ": ".join(map(_text_of, shape["map"])) + "}"
    if "tuple" in shape:
        return f"({', '.join(map(_text_of, shape['tuple']))})"
    if "variant" in shape:
        return f"({' | '.join(map(_text_of, shape['variant'].values()))})"
    fields = (f"{field['name']}{'?' * ('optional' in field)}: {_text_of(field['type'])}" for field in shape.get("fields", ()))
    return str(shape["struct"]) + ("{" + ", ".join(fields) + "}" if "fields" in shape else "")
