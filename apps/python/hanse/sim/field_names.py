"""Tells the simulator the names of a program's fields, and its keys. With them, a faulty replica's fields are found by name,
changed and signed again, and a picture shows the fields of messages."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import os
from typing import Any

from .. import kinds
from ..declared import Signature
from ..durable import Context
from ..engines import Engine
from ..handlers import Handlers, methods_of
from ..signed import Key
from .lockstep import simulator


def install(is_faulty: bool, is_drawn: bool) -> None:
    find_handlers = Handlers.__init__
    told: set[str | bytes] = set()  # types and seeds
    own_key = functools.cache(lambda: Key.load(os.environ["HANSE_KEY_FILE"]))

    def tell_handlers(self: Handlers, state: Any, *more: Any, **options: Any) -> None:
        find_handlers(self, state, *more, **options)
        for name, method in methods_of(state):
            code = getattr(inspect.unwrap(method), "__code__", None)
            if code and not name.startswith("_"):
                arguments = code.co_varnames[2:code.co_argcount]  # after self and the caller
                declared = _declared_names(arguments, self._by_name[name].signature) if is_drawn else {}
                simulator.tell(handler=name, arguments=arguments, **declared)

    def let_tell(made: type[Key | Engine | Context]) -> None:
        sign: Any = made.sign

        def tell_and_sign(self: Key | Engine | Context, value: Any, *, type: str, context: str) -> Any:
            signed = sign(self, value, type=type, context=context)
            if type not in told:
                simulator.tell(signed=type, fields=_names_in(value))
            told.add(type)
            if is_faulty and (key := self if isinstance(self, Key) else own_key()).seed not in told:
                simulator.tell(key=key.seed.hex())
                told.add(key.seed)
            return signed

        setattr(made, "sign", tell_and_sign)

    setattr(Handlers, "__init__", tell_handlers)
    for signer in Key, Engine, Context:
        let_tell(signer)


def _declared_names(arguments: tuple[str, ...], signature: Signature) -> dict[str, Any]:
    """Returns the trees of a handler's arguments and results. A tuple is several results."""
    results = _names_of_shape(signature.result.shape(()))
    return {"parameters": {"parts": [_names_of_shape(kind.shape(()), name) for name, kind in zip(arguments, signature.arguments)]},
            "results": results if isinstance(signature.result, (kinds.FixedTuple, kinds.NamedTuple)) else {"parts": [results]}}


def _names_of_shape(shape: Any, name: str = "") -> dict[str, Any]:
    """Returns the tree of a declared type. One part stands for all items of a list, and one pair for those of a map."""
    form = shape if isinstance(shape, dict) else {}
    if "list" in form or "map" in form:
        return {"name": name, "is_list": True, "parts": [_names_of_shape(form.get("list") or {"tuple": form["map"]})]}
    fields = [_names_of_shape(field["type"], field["name"]) for field in form.get("fields", [])]
    return {"name": name, "parts": fields or [_names_of_shape(item) for item in form.get("tuple", [])]}


def _names_in(value: Any, name: str = "") -> dict[str, Any]:
    """Returns a tree with the shape of a signed value, in which a dataclass is a list without names."""
    fields = [field.name for field in dataclasses.fields(value)] if dataclasses.is_dataclass(value) else getattr(value, "_fields", [])
    if fields:
        return {"name": name, "parts": [_names_in(getattr(value, field), field) for field in fields]}
    if isinstance(value, (list, tuple)):
        return {"name": name, "is_list": isinstance(value, list), "parts": list(map(_names_in, value))}
    return {"name": name}
