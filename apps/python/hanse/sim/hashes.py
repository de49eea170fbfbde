"""Makes the order of sets follow from the seed.

Python hashes most objects by their addresses, which differ from run to run. This module replaces `object.__hash__` itself, so
the classes of a program get no other base and no other member."""

from __future__ import annotations

import collections
import ctypes
import gc
import sys
import types
import weakref
from typing import Any

from ..errors import Error
from .built_ins import replace_members

NONE_HASH = 0xFCA86420  # that of Python 3.12 and later
_WORD = ctypes.sizeof(ctypes.c_void_p)
_HASH_SLOT_OFFSET = object.__basicsize__ + 13 * _WORD  # of tp_hash in a PyTypeObject

_address_hash = object.__hash__
_name_of_class = vars(type)["__qualname__"].__get__  # a metaclass cannot intercept it


def _hash_slot(kind: type) -> ctypes.c_void_p:
    """Returns the place of the C function that hashes the objects of a class."""
    return ctypes.c_void_p.from_address(id(kind) + _HASH_SLOT_OFFSET)


class _Hashes:
    """Gives an object its hash when that is first needed. Objects of each name are numbered on their own, so the hashes of a
    program do not depend on what else is hashed, for example for a picture."""

    def __init__(self) -> None:
        self.seed = 0
        self.by_id: dict[int, int] = {id(None): NONE_HASH}
        self._counts: dict[str, int] = {}
        self._older: dict[int, object] = {}  # objects that may be in a set or a dict by their address
        self._watched: dict[int, weakref.ref[Any]] = {}
        self._kept: dict[int, object] = {}  # those that allow no weak reference; no other object may get their address
        self._kept_max = 0
        self._address_slot = _hash_slot(object).value

    def leave_alone(self, objects: list[Any]) -> None:
        self._older.update(zip(map(id, objects), objects))

    def first_hash(self, thing: Any) -> int:
        number, kind = id(thing), type(thing)
        if number in self._older:
            self.by_id[number] = _address_hash(thing)
            return self.by_id[number]
        if _hash_slot(kind).value == self._address_slot:  # `hash` does not ask us, so `__hash__` must agree with it
            return _address_hash(thing)
        try:
            self._watched[number] = weakref.ref(thing, lambda _: self._forget(number))
        except TypeError:
            self._keep(thing)
        name = _name_of_class(thing) if issubclass(kind, type) else thing.__qualname__ if kind is types.FunctionType else _name_of_class(kind)
        count = self._counts[name] = self._counts.get(name, 0) + 1
        self.by_id[number] = hash(f"{self.seed} {name} {count}")
        return self.by_id[number]

    def _forget(self, number: int) -> None:
        del self.by_id[number], self._watched[number]

    def _keep(self, thing: object) -> None:
        """Also frees the objects that only we still refer to, whenever their number may have doubled."""
        if len(self._kept) >= self._kept_max:
            unused = {number: self._kept.pop(number) for number in list(self._kept) if sys.getrefcount(self._kept[number]) <= 2}
            for number in unused:
                del self.by_id[number]
            self._kept_max = 2 * len(self._kept)
        self._kept[id(thing)] = thing


_hashes = _Hashes()


def _hash_of_object(self: object, /) -> int:
    return _hashes.by_id.get(id(self)) or _hashes.first_hash(self)


def _hash_of_method(self: types.MethodType, /) -> int:
    """Python's own formula, so the hash of an older method stays the same."""
    return _hash_of_object(self.__self__) ^ hash(self.__func__)


def install() -> None:
    """Later classes inherit the new hash. Earlier ones get it if we can find all their objects, which keep their hashes, and
    can see new ones end. Among them are the classes of functions, classes, coroutines, tasks and futures."""
    address_slot = _hash_slot(object).value
    if not address_slot or _hash_slot(types.FunctionType).value != address_slot or _hash_slot(int).value == address_slot:
        raise Error("unsupported", f"the simulator does not know the classes of this Python ({sys.version}); use CPython 3.11 to 3.14")
    method_slot = _hash_slot(type("Hashed", (), {"__hash__": _hash_of_object})).value  # it calls `__hash__`
    classes = _all_classes()
    objects = gc.get_objects()
    _hashes.leave_alone(objects + classes)
    _hash_of_object.__name__, _hash_of_object.__qualname__ = "__hash__", "object.__hash__"
    replace_members(object, __hash__=_hash_of_object)
    replace_members(types.MethodType, __hash__=_hash_of_method)
    has_gc = 1 << 14
    for kind in classes:
        if _hash_slot(kind).value == address_slot and kind.__flags__ & has_gc and kind.__weakrefoffset__ or kind is types.MethodType:
            _hash_slot(kind).value = method_slot
    if sys.version_info < (3, 12):
        _hash_slot(types.NoneType).value = method_slot
        _rebuild_tables(objects)


def seed(number: int) -> None:
    _hashes.seed = number


def _all_classes() -> list[type]:
    found: list[type] = [object]
    known = {id(object)}
    for kind in found:
        for subclass in type.__subclasses__(kind):
            if id(subclass) not in known:
                known.add(id(subclass))
                found.append(subclass)
    return found


def _rebuild_tables(objects: list[Any]) -> None:
    """Mends the sets and dicts that cannot find a key, because the hash of None has changed."""
    tables = [table for table in objects if issubclass(type(table), (dict, set, frozenset))]
    tables += [table for table in gc.get_referents(*tables) if type(table) is dict and not gc.is_tracked(table)]
    for table in tables:
        kind: Any = next(kind for kind in (collections.OrderedDict, dict, set, frozenset) if isinstance(table, kind))
        keys = list(dict.keys(table) if isinstance(table, dict) else kind.__iter__(table))
        if all(type(key) is str or kind.__contains__(table, key) for key in keys):
            continue
        content = list(zip(keys, dict.values(table))) if isinstance(table, dict) else keys
        own_class = ctypes.c_void_p.from_address(id(table) + object.__basicsize__ - _WORD)
        before = own_class.value
        if kind is frozenset:  # it has the layout of a set
            kind, own_class.value = set, id(set)
        kind.clear(table)
        kind.update(table, content)
        own_class.value = before
