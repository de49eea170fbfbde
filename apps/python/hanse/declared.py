"""Reads the annotations of a program, and converts values to the types that they declare."""

from __future__ import annotations

import collections
import dataclasses
import enum
import functools
import inspect
import re
import sys
import types
import typing
from collections import abc
from collections.abc import Callable
from typing import Any, TypeVar, overload

from . import kinds
from .errors import BadType, Error, Mismatch
from .kinds import ANY, Field, Kind

T = TypeVar("T")

_SIGNATURE_OPTIONS: dict[str, Any] = {}
if sys.version_info >= (3, 14):  # it would evaluate the annotations, and fail at a name that only type checkers know
    import annotationlib

    _SIGNATURE_OPTIONS["annotation_format"] = annotationlib.Format.FORWARDREF

_COLLECTIONS: dict[Any, type] = {
    list: list, abc.MutableSequence: list, set: set, abc.MutableSet: set, frozenset: frozenset, abc.Set: frozenset,
    abc.Sequence: kinds.EitherSequence, abc.Collection: kinds.EitherSequence, abc.Iterable: kinds.EitherSequence,
    abc.Reversible: kinds.EitherSequence}
_MAPS = (dict, abc.Mapping, abc.MutableMapping)
_QUALIFIERS = ("Annotated", "Final", "ReadOnly", "Required", "NotRequired")  # of typing or typing_extensions
_REQUIREMENT = re.compile(r"(?:[\w.]+\[)*?(?:\w+\.)*(Not)?Required\[")
_COUNT = Kind("any", (int, float))


@overload
def convert(value: Any, declared: type[T]) -> T: ...


@overload
def convert(value: Any, declared: Any) -> Any: ...


def convert(value: Any, declared: Any) -> Any:
    """Returns a result, a part of an event or a stored value as a handler would get it that declares this type. A list or a
    dict becomes a dataclass, for example. Raises "schema_mismatch" if the value does not fit."""
    try:
        return read_as(_Scope({}).kind_of(declared), value)
    except (TypeError, ValueError) as e:
        raise Mismatch("schema_mismatch", str(e)) from None


def read_as(kind: Kind, value: Any, memo: kinds.Memo | None = None) -> Any:
    """Raises ValueError or TypeError if the value does not fit."""
    try:
        return kind.read(value, {} if memo is None else memo)
    except RecursionError:
        raise ValueError("the value has more levels than Python's stack can hold; raise the limit with "
                         "sys.setrecursionlimit()") from None


class ObjectKey(kinds.Alias):
    """`hanse.Object[State]`, for which a message has the object's key."""

    def __init__(self, state: Kind, make: Any):
        super().__init__("str", lambda: kinds.SINGLE_VALUES[str])
        self.state = state
        self.make = make
        self.has_warned = False  # of a stored value of another type

    def check(self, method: str) -> None:
        try:
            if self.make is not Any:
                self.make()
                return
            why = "its type is missing, or is not defined at the top level of the module"
        except TypeError as e:
            why = f"{e}; give each field a default"
        raise BadType("bad_type", f"{method} declares a hanse.Object[State], but a new state cannot be made: {why}")

    def shape(self, around: Any) -> Any:
        return kinds.SINGLE_VALUES[str].shape(around)


class Signature:
    """The types that a handler declares for the values after the caller's identity, and for its result."""

    def __init__(self, method: Callable[..., Any], has_caller: bool = True):
        scope = _Scope(getattr(inspect.unwrap(method), "__globals__", {}))
        signature = inspect.signature(method, **_SIGNATURE_OPTIONS)
        parameters = signature.parameters.values()
        positional = [p for p in parameters if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)][has_caller:]
        self.arguments = [_with_default(scope.kind_of_text(p.annotation), p.default) for p in positional]
        self.names = [p.name for p in positional]
        self.needs_keywords = any(p.kind is p.KEYWORD_ONLY and p.default is p.empty for p in parameters)  # no message has any
        self.defaults = sum(p.default is not p.empty for p in positional)
        self.rest = next((scope.kind_of_text(p.annotation) for p in parameters if p.kind is p.VAR_POSITIONAL), None)
        self.result = scope.kind_of_text(signature.return_annotation)
        self._bind = functools.partial(signature.bind, *[None] * has_caller)
        self._fitting_count = -1  # the last one, because binding is slow

    def check_count(self, count: int) -> None:
        """Raises TypeError if the handler cannot take so many values."""
        if count != self._fitting_count:
            self._bind(*[None] * count)
            self._fitting_count = count

    def read(self, values: list[Any], memo: type[kinds.Memo] = dict) -> list[Any]:
        """Returns the values as the declared types. Raises ValueError or TypeError if one does not fit."""
        read = []
        for position, value in enumerate(values):
            kind = self.kind_at(position)
            read.append(value if type(value) in kind.keeps else read_as(kind, value, memo()))
        return read

    def kind_at(self, position: int) -> Kind:
        return self.arguments[position] if position < len(self.arguments) else self.rest or ANY


def _with_default(kind: Kind, default: Any) -> Kind:
    """A default of None admits None, as in `name: str = None`."""
    admits_none = kind is ANY or kind.admits_none
    return kind if default is not None or admits_none or isinstance(kind, ObjectKey) else kinds.OneOf([kind, kinds.NOTHING])


class _Scope:
    """What the names and the type variables in an annotation stand for."""

    def __init__(self, names: dict[str, Any], variables: dict[Any, Kind] | None = None):
        self._names = names
        self._variables = variables or {}
        self._aliases: dict[Any, Kind] = {}

    def kind_of_text(self, annotation: Any) -> Kind:
        """Like `kind_of`, for an annotation that may be text. What exists only for type checkers counts as `Any`."""
        return self.kind_of(self._evaluated(annotation))

    def requirement(self, annotation: Any) -> bool | None:
        """Returns True for `Required[…]`, False for `NotRequired[…]`, and otherwise None. A `TypedDict` overlooks both in text."""
        declared = self._evaluated(annotation)
        while (qualifier := _qualifier_of(declared)) and typing.get_args(declared):
            if qualifier.endswith("Required"):
                return qualifier == "Required"
            declared = typing.get_args(declared)[0]
        written = _REQUIREMENT.match(getattr(annotation, "__forward_arg__", ""))  # with names that only type checkers know
        return not written[1] if written else None

    def _evaluated(self, annotation: Any) -> Any:
        holder = types.SimpleNamespace(__annotations__={"type": annotation})
        if isinstance(annotation, str):  # as for a class, whose fields may be Final
            holder.__annotations__["type"] = _forward(annotation)
        unknown: dict[str, Any] = {}
        while True:
            try:
                return typing.get_type_hints(holder, self._names, unknown, include_extras=True)["type"]
            except NameError as e:
                if not e.name or e.name in unknown:
                    return Any
                unknown[e.name] = Any
            except (AttributeError, SyntaxError, TypeError):
                return Any

    def kind_of(self, declared: Any) -> Kind:
        origin: Any = typing.get_origin(declared) or declared
        inner = typing.get_args(declared)
        if not isinstance(origin, abc.Hashable):
            return ANY
        if origin in kinds.SINGLE_VALUES:
            return kinds.SINGLE_VALUES[origin]
        if origin in self._variables:
            return self._variables[origin]
        if isinstance(origin, typing.TypeVar):
            bounds = origin.__constraints__ or (origin.__bound__ or Any,)
            return self.kind_of(bounds[0]) if len(bounds) == 1 else kinds.OneOf(list(map(self.kind_of, bounds)))
        if isinstance(origin, (str, typing.ForwardRef)):  # an alias that contains itself
            text = str(getattr(origin, "__forward_arg__", origin))
            return self._aliases.setdefault(text, kinds.Alias(text, lambda: self.kind_of_text(text)))
        if _qualifier_of(declared):
            return self.kind_of(inner[0]) if inner else ANY
        if hasattr(origin, "__supertype__"):  # NewType
            return self.kind_of(origin.__supertype__)
        if origin is typing.LiteralString:
            return kinds.SINGLE_VALUES[str]
        if origin is typing.Literal:
            return kinds.Choice(inner, functools.partial(_no_literal, inner))
        if origin is tuple and any(getattr(item, "__unpacked__", typing.get_origin(item) is typing.Unpack) for item in inner):
            return kinds.Items(tuple, ANY)
        if origin is tuple and declared not in (tuple, typing.Tuple) and inner[1:] != (...,):
            return kinds.FixedTuple(list(map(self.kind_of, inner)))
        given = tuple(map(self.kind_of, inner))
        first, second, *_ = *given, ANY, ANY
        if origin in (typing.Union, types.UnionType):  # an error is no value, but a continuation gets one in its place
            return kinds.OneOf([kind for kind, one in zip(given, inner) if not (isinstance(one, type) and issubclass(one, Error))]
                               or given)
        if getattr(origin, "_stands_for_key", False):
            return ObjectKey(first, inner[0] if inner else Any)
        if origin is tuple or origin in _COLLECTIONS:
            return kinds.Items(_COLLECTIONS.get(origin, tuple), first, origin)
        if origin in _MAPS:
            return kinds.Map(first, second)
        if type(origin).__name__ == "TypeAliasType":  # the statement `type`
            return self._kind_of_alias(origin, given)
        return _kind_of_class(origin, given) if isinstance(origin, type) else ANY

    def _kind_of_alias(self, alias: Any, given: tuple[Kind, ...]) -> Kind:
        if (alias, given) in self._aliases:
            return self._aliases[alias, given]
        inside = _Scope(self._names, dict(zip(alias.__type_params__, given)))
        inside._aliases = self._aliases | {(alias, given): kinds.Alias(alias.__name__, lambda: found)}
        if any(key[0] is alias for key in self._aliases if isinstance(key, tuple)):  # inside of itself, with other arguments
            return kinds.Alias(alias.__name__, lambda: inside.kind_of(alias.__value__))
        try:
            found: Kind = inside.kind_of(alias.__value__)
        except NameError:
            return ANY
        return found


def _qualifier_of(declared: Any) -> str | None:
    origin = typing.get_origin(declared) or declared
    name = getattr(origin, "__name__", None)
    return name if name in _QUALIFIERS and origin.__module__ in ("typing", "typing_extensions") else None


def _no_literal(choices: tuple[Any, ...], value: Any) -> Any:
    raise ValueError(f"expected one of {', '.join(map(repr, choices))}, found {value!r:.100}")


def _forward(text: str) -> Any:
    try:
        return typing.ForwardRef(text, is_class=True)
    except SyntaxError:
        return Any


@functools.lru_cache(maxsize=1024)
def _kind_of_class(made: Any, given: tuple[Kind, ...]) -> Kind:
    """`given` has the arguments of a generic class."""
    if issubclass(made, enum.Enum):
        return kinds.Choice(made.__members__.values(), functools.partial(_member, made), made)
    if dataclasses.is_dataclass(made):
        return _dataclass(made, lambda: _scopes_of(made, given))
    if issubclass(made, tuple) and hasattr(made, "_field_defaults"):
        defaults = {name: name in getattr(made, "_field_defaults") for name in getattr(made, "_fields")}
        return kinds.NamedTuple(made, lambda: _fields_of(made, _scopes_of(made, given), defaults))
    if issubclass(made, dict) and hasattr(made, "__optional_keys__"):
        return kinds.TypedDict(made, lambda: _keys_of(made, _scopes_of(made, given)))
    if plain := _plain_kind_of(made, given):
        return kinds.Remade(made, plain, functools.partial(made, None) if made is collections.defaultdict else None)
    try:
        isinstance(None, made)
    except TypeError:  # `Any`, or a protocol that only a type checker can test
        return ANY
    return ANY if made in (object, inspect.Parameter.empty) else kinds.Instance(made)


def _plain_kind_of(made: type, given: tuple[Kind, ...]) -> Kind | None:
    """Returns the type as which the instances of a class travel, if they do."""
    first, second, *_ = *given, ANY, ANY
    if made in (bytearray, memoryview):
        return kinds.SINGLE_VALUES[bytes]
    if made is collections.deque:
        return kinds.Items(list, first)
    if made.__module__ in ("builtins", "collections") and issubclass(made, abc.Mapping):
        return kinds.Map(first, _COUNT if made is collections.Counter else second)
    if inspect.isabstract(made) or not issubclass(made, (int, float, str, bytes, bytearray, list, tuple, abc.Mapping, collections.deque)):
        return None
    scope = _scopes_of(made, given)[made]
    bases = map(scope.kind_of, vars(made).get("__orig_bases__", made.__bases__))
    base = next((kind for kind in bases if kind is not ANY and not isinstance(kind, kinds.Instance)), None)
    return base.plain if isinstance(base, kinds.Remade) else base


def _member(made: type[enum.Enum], value: Any) -> Any:
    """Returns the member for a value that the enum does not list, such as combined flags."""
    try:
        return made(value)
    except ValueError:
        if type(value) in (int, str) and issubclass(made, type(value)):
            return value  # it is equal to the member of a newer sender
        raise


def _dataclass(made: Any, find_scopes: Callable[[], dict[type, _Scope]]) -> kinds.Dataclass:
    defaults = {f.name: f.default is not dataclasses.MISSING or f.default_factory is not dataclasses.MISSING or not f.init
                for f in dataclasses.fields(made)}

    @functools.lru_cache(maxsize=1024)
    def subclass(child: type) -> kinds.Dataclass:
        return _dataclass(child, lambda: _scopes_of(child, ()) | find_scopes())

    kind = kinds.UpgradingDataclass if hasattr(made, "upgrade_stored") else kinds.Dataclass
    return kind(made, lambda: _fields_of(made, find_scopes(), defaults), lambda: list(map(subclass, _subclasses_of(made).values())))


def _subclasses_of(made: type) -> dict[tuple[str, str], type]:
    """Returns the latest subclass of each name, because a notebook or `slots=True` leaves earlier ones behind."""
    found: dict[tuple[str, str], type] = {}
    for child in made.__subclasses__():
        found |= {(child.__module__, child.__qualname__): child} | _subclasses_of(child)
    return found


def _scopes_of(made: type, given: tuple[Kind, ...]) -> dict[type, _Scope]:
    """Returns the scope of the annotations of a class, and of each of its bases."""
    nested = {name: item for name, item in vars(made).items() if isinstance(item, type)}
    declared = {variable.__name__: variable for variable in getattr(made, "__type_params__", ())}
    names = getattr(sys.modules.get(made.__module__), "__dict__", {}) | nested | declared | {made.__name__: made}
    variables = dict(zip(getattr(made, "__parameters__", ()), given))
    scope = _Scope(names, variables | {typing.Self: kinds.Alias(made.__name__, lambda: _kind_of_class(made, given))})
    scopes = {made: scope}
    for base in vars(made).get("__orig_bases__", made.__bases__):
        origin = typing.get_origin(base) or base
        if isinstance(origin, type) and origin not in (object, typing.Generic):
            scopes = _scopes_of(origin, tuple(map(scope.kind_of, typing.get_args(base)))) | scopes
    return scopes


def _annotations_of(made: type) -> dict[str, Any]:
    if sys.version_info >= (3, 14):
        return annotationlib.get_annotations(made, format=annotationlib.Format.FORWARDREF)
    return dict(vars(made).get("__annotations__", {}))


def _fields_of(made: type, scopes: dict[type, _Scope], defaults: dict[str, bool]) -> dict[str, Field]:
    """Reads each annotation in the scope of the class that has it. `defaults` says for each field whether it has a default."""
    found = {name: (scopes[base], annotation) for base in reversed(made.__mro__) if base in scopes
             for name, annotation in _annotations_of(base).items()}
    values = getattr(made, "_field_defaults", None) or {name: f.default for name, f in getattr(made, "__dataclass_fields__", {}).items()}
    return {name: Field(_with_default(found[name][0].kind_of_text(found[name][1]), values.get(name, ...)) if name in found else ANY,
                        has_default) for name, has_default in defaults.items()}


def _keys_of(made: type, scopes: dict[type, _Scope]) -> dict[str, Field]:
    """A `TypedDict` has copies of the annotations of its bases, and `scopes` begins with these."""
    keys = {}
    for name, annotation in _annotations_of(made).items():
        scope = next(scope for base, scope in scopes.items() if _annotations_of(base).get(name) == annotation)
        is_required = scope.requirement(annotation)
        keys[name] = Field(scope.kind_of_text(annotation),
                           name in getattr(made, "__optional_keys__") if is_required is None else not is_required)
    return keys
