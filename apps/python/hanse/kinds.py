"""The kinds of types that a program can declare. Each makes its values of those that arrive, and describes itself."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import math
import operator
import re
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from . import unknown_fields
from .errors import Error
from .signed import Signed
from .structs import Shape, Struct
from .values import Identity, check_hashes, dict_of, identity_if_possible, pack_results

# What one conversion has found out about unions and values. Without it, nested unions would take exponential time.
Memo = dict[tuple[str, int, int], Any]


class StoredMemo(Memo):
    """The memo for a value that the engine itself has stored."""

    has_misfit = False  # a value of another type may have been read


class StateMemo(StoredMemo):
    """The memo for the stored state of an object. A message may lose the fields that its type lacks, but a state must not."""

    def __init__(self, may_upgrade: bool, keeps_misfits: bool = False):
        """With `keeps_misfits`, a field whose value has another type gets that value as it is."""
        self.may_upgrade, self.keeps_misfits = may_upgrade, keeps_misfits
        self.keeps_unknown = may_upgrade  # a handler may not add unknown fields, but an earlier version may have stored some
        self.unknown: dict[int, tuple[Any, dict[str, Any]]] = {}  # by `id`: a dataclass, and the stored fields that it lacks
        self.new_fields: list[tuple[str, Kind, Any]] = []  # the names, types and defaults of the fields that are not stored


class Loss(ValueError):
    """A type has no place for a part of a stored state."""


_CPP_TYPE = re.compile(r"\w+::.*|u?int\d+_t|bool|float|l?double")


class Fit(enum.IntEnum):
    """How well a value fits a type. A union takes the member that fits best."""

    NOT = 0
    LOOSELY = 1  # another language or another version of the type could have sent it
    EXACTLY = 2


class Kind:
    """A type that converts nothing, such as `Any` or `int`. It takes the instances of `arrives_as`, and refuses other values."""

    is_bare = True  # it takes values as they arrive, so it gives way to the other members of a union
    has_fields = False
    admits_none = False  # it is a union with None
    can_upgrade = False  # it has a function for the stored values of its earlier versions

    def __init__(self, name: str = "any", arrives_as: type | tuple[type, ...] = object, keeps: Iterable[type] = ()):
        self.name = name
        self.keeps = frozenset(keeps)  # `read` returns the values of these classes as they are, so its callers may skip it
        self._arrives_as = arrives_as

    def fit(self, value: Any, memo: Memo) -> Fit:
        return Fit.EXACTLY if isinstance(value, self._arrives_as) else Fit.NOT

    def read(self, value: Any, memo: Memo) -> Any:
        """Returns the value as this type. Raises ValueError or TypeError if it cannot be one."""
        return value if isinstance(value, self._arrives_as) else self._refuse(value, memo)

    def _refuse(self, value: Any, memo: Memo) -> Any:
        """Python lets a handler leave None or any number in a state or a timer, and that must not lock its object."""
        if isinstance(memo, StoredMemo) and (value is None or isinstance(value, (int, float)) and self._arrives_as in (int, bool)):
            memo.has_misfit = True
            return value
        raise TypeError(f"expected {self.name}, found {'None' if value is None else type(value).__name__}")

    def shape(self, around: tuple[type, ...]) -> Shape:
        """Returns the type as a description has it. `around` has the classes that contain it."""
        return self.name


ANY = Kind(keeps=(type(None), bool, int, float, str, bytes, list, dict))
NOTHING = Kind("nothing", type(None))


class Instance(Kind):
    """A class that is none of the others. A message holds no instance of it, unless it is abstract, as `Hashable` is."""

    def __init__(self, made: type):
        super().__init__("any", made)
        self._class = made

    def read(self, value: Any, memo: Memo) -> Any:
        if not isinstance(value, self._class):
            raise TypeError(f"expected {self._class.__name__}, found {type(value).__name__}; declare a type that a message can hold")
        return value


class WholeNumber(Kind):
    def read(self, value: Any, memo: Memo) -> Any:
        if isinstance(value, int):
            return value
        is_exact = isinstance(value, float) and value.is_integer() and abs(value) <= 1 << 53
        return int(value) if is_exact else self._refuse(value, memo)


class Boolean(Kind):
    def read(self, value: Any, memo: Memo) -> Any:
        return bool(value) if isinstance(value, int) and value in (0, 1) else self._refuse(value, memo)


class Text(Kind):
    def read(self, value: Any, memo: Memo) -> Any:
        if isinstance(value, str):
            return value
        if isinstance(value, Identity):
            return str(value)
        return "0x" + value.hex() if isinstance(value, bytes) else self._refuse(value, memo)


class IdentityText(Kind):
    def read(self, value: Any, memo: Memo) -> Any:
        if isinstance(value, str):
            try:
                return Identity(value)
            except Error as e:
                raise ValueError(e.detail) from None
        return super().read(identity_if_possible(value), memo)


class Bytes(Kind):
    def read(self, value: Any, memo: Memo) -> Any:
        if isinstance(value, str):
            return bytes.fromhex(value.removeprefix("0x"))
        return bytes(value) if isinstance(value, bytes) else self._refuse(value, memo)


class SignedBytes(Bytes):
    is_bare = False

    def read(self, value: Any, memo: Memo) -> Any:
        return Signed(super().read(value, memo))


class Remade(Kind):
    """A class that travels as the type `plain`, as a `Counter` does as a dict. `make` makes an instance of such a value."""

    def __init__(self, made: type, plain: Kind, make: Callable[[Any], Any] | None = None):
        super().__init__(plain.name)
        self.plain = plain
        self.is_bare = plain.is_bare
        self._class = made
        self._make = make or made

    def fit(self, value: Any, memo: Memo) -> Fit:
        return Fit.EXACTLY if isinstance(value, self._class) else self.plain.fit(value, memo)

    def read(self, value: Any, memo: Memo) -> Any:
        if isinstance(value, self._class):
            return value
        plain = self.plain.read(value, memo)
        made = self._make(plain)
        if self._class.__module__ not in ("builtins", "collections") and _spelling(made) != _spelling(plain) and made != plain:
            raise ValueError(f"the constructor of {self._class.__name__} changes the value; declare its base class")
        return made

    def shape(self, around: tuple[type, ...]) -> Shape:
        return self.plain.shape(around)

    def beside(self, members: Iterable[Kind]) -> Kind:
        """Returns what reads a value for this member of a union. It gives way to its plain class, as in `list[int] | deque[int]`."""
        plain = type(self.plain), getattr(self.plain, "make", None)
        return self.plain if any((type(member), getattr(member, "make", None)) == plain for member in members) else self


class ChoiceShape(str):
    """The type of an enum's values. Its choices go elsewhere in a description, because readers expect a text here."""

    choices: dict[str, Any]


class Choice(Kind):
    """An enum or a `Literal`. A value that is none of `choices` is left to `otherwise`."""

    is_bare = False

    def __init__(self, choices: Iterable[Any], otherwise: Callable[[Any], Any], made: type | None = None):
        """`made` is the class of an enum."""
        super().__init__(made.__name__ if made else "literal")
        self._choices = {_spelling(choice): choice for choice in choices}
        self._otherwise = otherwise
        self._is_enum = made is not None
        self._is_open = made is not None and issubclass(made, enum.Flag)  # `otherwise` makes combined flags

    def fit(self, value: Any, memo: Memo) -> Fit:
        return Fit.EXACTLY if _spelling(value) in self._choices or self._is_open and type(value) is int else Fit.NOT

    def read(self, value: Any, memo: Memo) -> Any:
        spelling = _spelling(value)
        return self._choices[spelling] if spelling in self._choices else self._otherwise(value)

    def shape(self, around: tuple[type, ...]) -> Shape:
        values = [choice.value if isinstance(choice, enum.Enum) else choice for choice in self._choices.values()]
        names = {SINGLE_VALUES.get(type(value), ANY).name for value in values}
        shape = ChoiceShape(names.pop() if len(names) == 1 else "any")
        shape.choices = {"values": [value if value is None or _is_in_json(value) else {"repr": repr(value)} for value in values]}
        if self._is_enum:
            shape.choices |= {"enum": self.name, "names": [member.name for member in self._choices.values()]}
        if self._is_open:
            shape.choices["flags"] = True
        return shape

    def literal_texts(self) -> list[str]:
        """Returns the choices of a `Literal` of texts, by which a union tells its classes apart."""
        return list(self._choices.values()) if all(type(choice) is str for choice in self._choices.values()) else []


def _is_in_json(value: Any) -> bool:
    return type(value) in (bool, int, str) or type(value) is float and math.isfinite(value)


def _spelling(value: Any) -> bytes | int:
    """Returns a key that is the same for values that travel alike. Unlike `==`, it tells 1 from True."""
    try:
        return pack_results([value])
    except Error:
        return id(value)


SINGLE_VALUES: dict[Any, Kind] = {
    None: NOTHING, type(None): NOTHING, bool: Boolean("bool", bool, [bool]), int: WholeNumber("int64", int, [int]),
    float: Kind("double", (float, int), [float, int]), str: Text("text", str, [str]), bytes: Bytes("bytes", bytes, [bytes]),
    Identity: IdentityText("identity", Identity), Signed: SignedBytes("bytes", bytes)}


class EitherSequence(list[Any]):
    """A list that is also equal to the tuple of its items, because its sender may have had either."""

    def __eq__(self, other: object) -> bool:
        return list(self) == (list(other) if isinstance(other, tuple) else other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(tuple(self))


class Items(Kind):
    """Any number of items of one type. `make` is the class of the collection. If `declared` is abstract, as `Iterable` is,
    a text or a dict may be an instance, too."""

    def __init__(self, make: type, item: Kind, declared: Any = None):
        super().__init__("list", declared or make)
        self.make = make
        self._item = item
        self.is_bare = make is list and item is ANY

    def fit(self, value: Any, memo: Memo) -> Fit:
        if not isinstance(value, (list, tuple)):
            is_instance = isinstance(value, Iterable) and isinstance(value, self._arrives_as)
            return min(Fit.LOOSELY, _worst(self._item.fit(item, memo) for item in value)) if is_instance else Fit.NOT
        best = Fit.LOOSELY if self.make in (set, frozenset) else Fit.EXACTLY  # Python sends no sets
        return best if self._item.keeps.issuperset(map(type, value)) else min(best, _worst(self._item.fit(item, memo) for item in value))

    def read(self, value: Any, memo: Memo) -> Any:
        if not isinstance(value, (list, tuple)):
            is_taken = self.fit(value, memo) and all(self._item.read(item, memo) is item for item in value)
            return value if is_taken else self._refuse(value, memo)
        if self.is_bare and isinstance(value, list):
            return value
        is_key = isinstance(value, tuple) and self.make is EitherSequence
        are_kept = self._item.keeps.issuperset(map(type, value))
        items = value if are_kept else [self._item.read(item, memo) for item in value]
        if self.make in (set, frozenset):
            check_hashes(items)
        return (tuple if is_key else self.make)(items)

    def shape(self, around: tuple[type, ...]) -> Shape:
        return {"list": self._item.shape(around)} | _nullable(self._item)


class FixedTuple(Kind):
    is_bare = False
    make = tuple

    def __init__(self, items: Sequence[Kind]):
        super().__init__("tuple")
        self.items = items

    def fit(self, value: Any, memo: Memo) -> Fit:
        if not isinstance(value, (list, tuple)) or len(value) != len(self.items):
            return Fit.NOT
        return _worst(kind.fit(item, memo) for kind, item in zip(self.items, value))

    def read(self, value: Any, memo: Memo) -> Any:
        if not isinstance(value, (list, tuple)):
            return self._refuse(value, memo)
        if len(value) != len(self.items):
            raise ValueError(f"expected a tuple of {len(self.items)} items, found {len(value)}")
        return tuple([kind.read(item, memo) for kind, item in zip(self.items, value)])

    def shape(self, around: tuple[type, ...]) -> Shape:
        positions = [position for position, kind in enumerate(self.items) if kind.admits_none]
        return {"tuple": [kind.shape(around) for kind in self.items]} | ({"nullable_items": positions} if positions else {})


class Map(Kind):
    def __init__(self, key: Kind, item: Kind):
        super().__init__("map")
        self._key, self._item = key, item
        self.is_bare = item is ANY

    def fit(self, value: Any, memo: Memo) -> Fit:
        pairs = _pairs_of(value)
        if pairs is None:
            return Fit.NOT
        best = Fit.EXACTLY if isinstance(value, dict) else Fit.LOOSELY
        return min(best, _worst(min(self._key.fit(key, memo), self._item.fit(item, memo)) for key, item in pairs))

    def read(self, value: Any, memo: Memo) -> Any:
        if type(value) is dict and self._key.keeps.issuperset(map(type, value)) and self._item.keeps.issuperset(map(type, value.values())):
            return dict(value)
        pairs = _pairs_of(value)
        if pairs is None:
            raise TypeError(f"expected a dict, found {type(value).__name__}")
        return dict_of([(self._key.read(key, memo), self._item.read(item, memo)) for key, item in pairs])

    def shape(self, around: tuple[type, ...]) -> Shape:
        return {"map": [self._key.shape(around), self._item.shape(around)]} | _nullable(self._item)


def _nullable(kind: Kind) -> dict[str, Any]:
    return {"nullable": True} if kind.admits_none else {}


def _pairs_of(value: Any) -> Iterable[Any] | None:
    """C++ sends a map as a list of pairs."""
    if isinstance(value, dict):
        return value.items()
    return value if isinstance(value, list) and all(isinstance(pair, list) and len(pair) == 2 for pair in value) else None


def _worst(fits: Iterable[Fit]) -> Fit:
    return min(fits, default=Fit.EXACTLY)


@dataclasses.dataclass(frozen=True)
class Field:
    kind: Kind
    has_default: bool


class Record(Kind):
    """A class with named fields. Types may grow: fields that the class lacks are kept aside, and those that the value lacks take
    their defaults."""

    is_bare = False
    has_fields = True

    def __init__(self, made: type, find_fields: Callable[[], dict[str, Field]]):
        super().__init__(made.__name__)
        self._class = made
        self._find_fields = find_fields

    @functools.cached_property
    def fields(self) -> dict[str, Field]:
        """These are found at the first value, so that a class may refer to itself and to classes that are defined later."""
        return self._find_fields()

    def shape(self, around: tuple[type, ...]) -> dict[str, Any]:
        if around.count(self._class) > bool(getattr(self._class, "__parameters__", ())):  # Page[Page[int]] has an end
            return {"struct": self.name}
        fields: list[dict[str, Any]] = []
        for name, field in self.fields.items():
            fields.append({"name": name, "type": field.kind.shape((*around, self._class))} | _nullable(field.kind))
            if field.has_default:
                fields[-1]["optional"] = True
            elif self._is_none_if_absent(field, {}):
                fields[-1] |= {"optional": True, "lacks_default": True}
            if isinstance(field.kind, Choice) and (texts := field.kind.literal_texts()):
                fields[-1]["literals"] = texts
            if (default := self._plain_default(name)) is not None:
                fields[-1]["fallback"] = default
        return {"struct": self.name, "fields": fields}

    def _plain_default(self, name: str) -> Any:
        """Returns the default of a field if it is a single value of JSON or an empty container, and otherwise None."""
        declared = getattr(self._class, "__dataclass_fields__", {}).get(name)
        if declared and (declared.default_factory in (list, dict) or type(declared.default) in (bytes, tuple) and not declared.default):
            return []
        default = declared.default if declared else getattr(self._class, "_field_defaults", {}).get(name)
        default = default.value if isinstance(default, enum.Enum) else default
        return default if _is_in_json(default) else None

    def _given(self, value: Any, memo: Memo) -> dict[str, Any]:
        """Returns the fields of a value by name. In a list, which is how C++ sends a struct, None stands for a field that
        equals its fallback."""
        if isinstance(value, dict):
            return value
        given = dict(zip(self.fields, value))
        if isinstance(value, Struct):  # its engine has no names for the fields of a later version
            given = dict(list(given.items())[len(value._fields):]) | value._asdict()
        if self._is_in_pairs(value) and not self._fit_fields(given, memo):
            return dict(value)
        return {name: item for name, item in given.items()
                if item is not None or name not in self.fields or self.fields[name].kind.fit(None, memo)}

    def _check_loss(self, value: Any, given: dict[str, Any], memo: Memo) -> None:
        if not isinstance(memo, StateMemo):
            return
        if not given.keys() <= self.fields.keys():
            lost = [str(name) for name in given if name not in self.fields]
            raise Loss(f"{self.name} lacks the stored field {', '.join(lost)}")
        if len(value) > len(self.fields):
            raise Loss(f"{self.name} has {len(self.fields)} fields, but {len(value)} are stored")

    def _is_in_pairs(self, value: list[Any]) -> bool:
        """Whether it is a list of the names and values of fields, which is how the shell and scenarios send an object."""
        return (all(isinstance(pair, list) and len(pair) == 2 and isinstance(pair[0], str) for pair in value)
                and any(name in self.fields for name, _ in value))

    def _unknown_in(self, value: Any, given: dict[str, Any]) -> unknown_fields.Unknown:
        """Returns the fields of a later version. In a list, None stands for a field that equals its fallback."""
        named = {name: item for name, item in given.items() if name not in self.fields and isinstance(name, str)}
        if isinstance(value, Struct):
            named = {name: item for name, item in named.items() if item is not None} if len(value) == len(value._fields) else {}
        further = [] if named or isinstance(value, dict) else list(value[len(self.fields):])
        return further if any(item is not None for item in further) else named

    def _is_none_if_absent(self, field: Field, memo: Memo) -> bool:
        return False

    def _fit_fields(self, given: dict[str, Any], memo: Memo) -> Fit:
        if any(name not in given and not field.has_default and not self._is_none_if_absent(field, memo)
               for name, field in self.fields.items()):
            return Fit.NOT
        if given and given.keys().isdisjoint(self.fields):
            return Fit.NOT
        best = Fit.EXACTLY if given.keys() == self.fields.keys() else Fit.LOOSELY
        return min(best, _worst(field.kind.fit(given[name], memo) for name, field in self.fields.items() if name in given))


class Dataclass(Record):
    def __init__(self, made: type, find_fields: Callable[[], dict[str, Field]], find_subclasses: Callable[[], list[Dataclass]]):
        super().__init__(made, find_fields)
        self._find_subclasses = find_subclasses
        self._set_later = [field.name for field in dataclasses.fields(made) if not field.init]

    def _is_none_if_absent(self, field: Field, memo: Memo) -> bool:
        """An optional field is that in both languages. A state that lacks one may need `upgrade_stored`."""
        return field.kind.admits_none and not isinstance(memo, StateMemo)

    def fit(self, value: Any, memo: Memo) -> Fit:
        if isinstance(value, list):
            return min(Fit.LOOSELY, self._fit_fields(self._given(value, memo), memo))
        if not isinstance(value, dict):
            return Fit.EXACTLY if isinstance(value, self._class) else Fit.NOT
        return max(kind._fit_fields(value, memo) for kind in self._classes_of(value))

    def read(self, value: Any, memo: Memo) -> Any:
        if type(value) is dict and type(memo) is dict and not self._set_later and value.keys() == self.fields.keys():
            return self._read_exact(value, memo)
        if isinstance(value, self._class):
            return value
        if not isinstance(value, (list, dict)):
            raise TypeError(f"expected {self.name} with the fields {', '.join(self.fields)}, found {type(value).__name__}")
        carried: unknown_fields.Unknown = {}
        if isinstance(value, dict) and isinstance(value.get(unknown_fields.STORED_KEY), (dict, list)):
            value, carried = unknown_fields.unfolded(value, list(self.fields))
        given = self._given(value, memo)
        kinds = self._classes_of(value) if isinstance(value, dict) else [self]
        if len(kinds) > 1:
            kinds = [kind for kind in kinds if kind._fit_fields(given, memo)] or kinds
        if len(kinds) > 1:
            raise _ambiguity(kinds)
        [kind] = kinds
        if not (isinstance(memo, StateMemo) and memo.keeps_unknown and isinstance(value, dict)):
            kind._check_loss(value, given, memo)
        fields = {}
        for position, (name, field) in enumerate(kind.fields.items()):
            if name in given:
                is_of_cpp = isinstance(field.kind, OneOf) and (isinstance(value, list) or not field.kind.fit(given[name], memo))
                try:
                    fields[name] = _read_variant(field.kind, given[name], memo) if is_of_cpp else field.kind.read(given[name], memo)
                except (TypeError, ValueError) as e:
                    if isinstance(e, Loss) or not (isinstance(memo, StateMemo) and memo.keeps_misfits):
                        raise _in_field(kind, name, e) from None
                    fields[name] = given[name]
            elif not field.has_default and kind._is_none_if_absent(field, memo):
                fields[name] = None
            elif not field.has_default and isinstance(value, list) and position < len(value) and value[position] is None:
                raise ValueError(f"{self.name}.{name} is absent; give it the fallback of C++ as its default, or admit None")
        later = [(name, fields.pop(name)) for name in kind._set_later if name in fields]
        made = kind._class(**fields)
        for name, item in later:
            object.__setattr__(made, name, item)  # the class may be frozen
        if carried := carried or ({} if isinstance(memo, StateMemo) else kind._unknown_in(value, given)):
            unknown_fields.keep(made, carried)
        if isinstance(memo, StateMemo) and given.keys() != kind.fields.keys():
            memo.new_fields += [(f"{kind.name}.{name}", field.kind, getattr(made, name, None))
                                for name, field in kind.fields.items() if name not in given]
            if unknown := {name: item for name, item in given.items() if name not in kind.fields}:
                memo.unknown[id(made)] = made, unknown
        return made

    @functools.cached_property
    def _kept_types(self) -> list[frozenset[type]]:
        return [field.kind.keeps for field in self.fields.values()]

    def _read_exact(self, value: dict[str, Any], memo: Memo) -> Any:
        """Reads the usual value of a message, which has exactly the fields of this class."""
        if all(map(operator.contains, self._kept_types, map(type, map(value.__getitem__, self.fields)))):
            return self._class(**value)
        fields = {}
        for name, field in self.fields.items():
            item = value[name]
            try:
                fields[name] = item if type(item) in field.kind.keeps else field.kind.read(item, memo)
            except (TypeError, ValueError) as e:
                raise _in_field(self, name, e) from None
        return self._class(**fields)

    def _classes_of(self, value: dict[str, Any]) -> list[Dataclass]:
        """Returns the subclasses that have exactly the fields of a value with further fields, or else this class."""
        if len(value) <= len(self.fields):
            return [self]
        return [kind for kind in self._find_subclasses() if kind.fields.keys() == value.keys()] or [self]


class UpgradingDataclass(Dataclass):
    """A dataclass whose `upgrade_stored` gets each stored value that the class cannot read whole. It keeps no misfits,
    because the next turn would take them for those of an earlier version."""

    can_upgrade = True

    def read(self, value: Any, memo: Memo) -> Any:
        if not isinstance(memo, StateMemo):
            return super().read(value, memo)
        strict = StateMemo(memo.may_upgrade, memo.keeps_misfits and not isinstance(value, dict))
        strict.keeps_unknown, strict.new_fields = False, memo.new_fields
        try:
            return self._read_stored(value, strict)
        except (TypeError, ValueError) as e:
            if memo.keeps_misfits and isinstance(value, dict):
                raise Loss(str(e)) from None
            raise
        finally:
            memo.has_misfit |= strict.has_misfit

    def _read_stored(self, value: Any, memo: StateMemo) -> Any:
        try:
            return super().read(value, memo)
        except (TypeError, ValueError):
            if not memo.may_upgrade:
                raise
        return super().read(getattr(self._class, "upgrade_stored")(value), memo)

    def shape(self, around: tuple[type, ...]) -> dict[str, Any]:
        return super().shape(around) | {"upgrades": True}


class NamedTuple(Record):
    def shape(self, around: tuple[type, ...]) -> dict[str, Any]:
        return super().shape(around) | {"by_position": True}

    def fit(self, value: Any, memo: Memo) -> Fit:
        if not isinstance(value, (list, tuple)):
            return Fit.NOT
        return min(Fit.LOOSELY if len(value) > len(self.fields) else Fit.EXACTLY,
                   self._fit_fields(dict(zip(self.fields, value)), memo))

    def read(self, value: Any, memo: Memo) -> Any:
        if not isinstance(value, (list, tuple)):
            return self._refuse(value, memo)
        given = dict(zip(self.fields, value))
        self._check_loss(value, given, memo)
        if unknown := self._unknown_in(value, given):
            unknown_fields.warn_of_loss(self._class, unknown)
        return self._class(**{name: self.fields[name].kind.read(item, memo) for name, item in given.items()
                              if item is not None or not isinstance(value, Struct) or self.fields[name].kind.fit(None, memo)})


class TypedDict(Record):
    def fit(self, value: Any, memo: Memo) -> Fit:
        if not isinstance(value, dict):
            return Fit.NOT
        fit = self._fit_fields(value, memo)
        if fit and value.keys() <= self.fields.keys():  # it may lack the keys that are not required
            return _worst(self.fields[name].kind.fit(item, memo) for name, item in value.items())
        return fit

    def read(self, value: Any, memo: Memo) -> Any:
        if (pairs := _pairs_of(value)) is not None:
            given = dict_of(pairs)
        elif isinstance(value, list):  # a struct of C++
            given = self._given(value, memo)
            self._check_loss(value, given, memo)
            unknown_fields.warn_of_loss(self._class, self._unknown_in(value, given) or {})
        else:
            return self._refuse(value, memo)
        for name, field in self.fields.items():
            if name in given:
                try:
                    given[name] = field.kind.read(given[name], memo)
                except (TypeError, ValueError) as e:
                    raise _in_field(self, name, e) from None
            elif not field.has_default:
                raise ValueError(f"{self.name} lacks the key {name!r}")
        return given


def _in_field(record: Record, name: str, why: Exception) -> Exception:
    """Returns the error with the name of the innermost field. An `Error` keeps its code."""
    return why if isinstance(why, (Error, Loss, _InField)) else _InField(f"{record.name}.{name}: {why}")


class _InField(ValueError):
    pass


class OneOf(Kind):
    """A union. A message does not name the class of a value, so the value's form has to tell the member."""

    is_bare = False

    def __init__(self, members: Sequence[Kind]):
        flat = [inner for member in members for inner in (member._all if isinstance(member, OneOf) else [member])]
        self._all: list[Kind] = list(dict.fromkeys(flat))
        self.members = [member for member in self._all if member is not NOTHING]
        self.admits_none = NOTHING in self._all
        super().__init__(" | ".join(member.name for member in self._all))

    def fit(self, value: Any, memo: Memo) -> Fit:
        fit, _ = self._best(value, memo)
        return fit or min(Fit.LOOSELY, self.fit(value[0], memo) if self._is_wrapped(value) else Fit.NOT)

    def read(self, value: Any, memo: Memo) -> Any:
        if value is None and self.admits_none:
            return None
        key = "read", id(self), id(value)
        if key not in memo:
            try:
                memo[key] = self._read(value, memo), None, value  # the value stays alive, so that no other one gets its id
            except (TypeError, ValueError) as e:
                memo[key] = None, e, value
        result, failure, _ = memo[key]
        if failure is not None:
            raise failure
        return result

    def shape(self, around: tuple[type, ...]) -> Shape:
        if len(self.members) == 1:
            return self.members[0].shape(around)
        names = [member.name for member in self.members]
        return {"variant": {name + "'" * names[:position].count(name): member.shape(around)
                            for position, (name, member) in enumerate(zip(names, self.members))}}

    def _best(self, value: Any, memo: Memo) -> tuple[Fit, list[Kind]]:
        key = "fit", id(self), id(value)
        if key not in memo:
            fits = [member.fit(value, memo) for member in self._all]
            best = max(fits)
            memo[key] = (best, [member for member, fit in zip(self._all, fits) if best and fit == best]), value
        found: tuple[Fit, list[Kind]] = memo[key][0]
        return found

    def _is_wrapped(self, value: Any) -> bool:
        """Whether C++ may have put the value into a list, as it does with an optional or a variant that is no field."""
        return isinstance(value, list) and len(value) == 1 and (self.admits_none or len(self.members) > 1 and _is_variant(value[0]))

    def _read(self, value: Any, memo: Memo) -> Any:
        if len(self.members) == 1 and not self._is_wrapped(value):
            return self.members[0].read(value, memo)
        _, fitting = self._best(value, memo)
        if not fitting:
            if self._is_wrapped(value) and (self.fit(value[0], memo) or len(self.members) > 1 and _is_variant(value[0])):
                return _read_variant(self, value[0], memo)
            return self._read_misfit(value, memo)
        fitting = [member.beside(fitting) if isinstance(member, Remade) else member for member in fitting]
        makes = {getattr(member, "make", None) for member in fitting}
        if len(makes) > 1 and makes <= {list, tuple, EitherSequence} and isinstance(value, list):
            # The result is a list, so it takes its items from a member that admits a list.
            fitting.sort(key=lambda member: getattr(member, "make", None) is tuple)
            results = [EitherSequence(member.read(value, memo)) for member in fitting]
        elif all(member.is_bare for member in fitting):
            results = [member.read(value, memo) for member in fitting]
            return next((result for result in results if type(result) is type(value)), results[0])
        else:
            fitting = [member for member in fitting if not member.is_bare]
            results = [member.read(value, memo) for member in fitting]
        if any(result is not results[0] and (type(result), result) != (type(results[0]), results[0]) for result in results):
            raise _ambiguity(fitting)
        return results[0]

    def _read_misfit(self, value: Any, memo: Memo) -> Any:
        """Reads a value that fits no member as it is. One member may still convert it, as `bytes` does with "0x01"."""
        if len(self.members) == 1:
            try:
                return self.members[0].read(value, memo)
            except (TypeError, ValueError):
                with contextlib.suppress(TypeError, ValueError):
                    return self.members[0].read(value[0], memo)
                raise
        results = {}
        for member in self.members:
            with contextlib.suppress(TypeError, ValueError):
                if not member.has_fields or member.can_upgrade and isinstance(memo, StateMemo):  # defaults would fit any dict
                    results[member] = member.read(value, memo)
        if len({id(result) for result in results.values()}) > 1:
            raise _ambiguity(list(results))
        if not results:
            raise TypeError(f"expected {self.name}, found a {type(value).__name__} that is none of them")
        return results.popitem()[1]


def _ambiguity(kinds: Sequence[Kind]) -> ValueError:
    return ValueError(f"the value could be {' or '.join(kind.name for kind in kinds)}; declare one of them, or tell them apart "
                      "by a field with a Literal")


def _is_variant(value: Any) -> bool:
    return isinstance(value, list) and len(value) == 2 and isinstance(value[0], str) and bool(_CPP_TYPE.fullmatch(value[0]))


def _read_variant(union: Kind, value: Any, memo: Memo) -> Any:
    """Reads what may be a variant of C++: the name of a type, and a value. A class of that name gets the value."""
    if not isinstance(union, OneOf) or len(union.members) == 1 or not _is_variant(value):
        return union.read(value, memo)
    if any(isinstance(member, FixedTuple) and isinstance(next(iter(member.items), None), Choice) for member in union.members):
        return union.read(value, memo)  # its members have the names, as those of a generated module do
    name = value[0].rpartition("::")[2].replace("_", "").lower()
    named = [member for member in union.members if member.has_fields and member.name.replace("_", "").lower() == name]
    return (named[0] if len(named) == 1 else union).read(value[1], memo)


class Alias(Kind):
    """A name for a type that contains itself. The type is found at the first value."""

    is_bare = False

    def __init__(self, name: str, find: Callable[[], Kind]):
        super().__init__(name)
        self._find = functools.cache(find)

    def fit(self, value: Any, memo: Memo) -> Fit:
        return self._find().fit(value, memo)

    def read(self, value: Any, memo: Memo) -> Any:
        return self._find().read(value, memo)

    def shape(self, around: tuple[type, ...]) -> Shape:
        return "any"
