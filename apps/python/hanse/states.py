"""The state of a durable object during one turn. It is read without a loss, and stored only if the handler changes it.

A state with an unknown field that also lacks a declared one may have had a rename. It is refused, unless the stored
value is the new field's default, or the two are single values of different types outside of any list.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import logging
from collections.abc import Iterator, Mapping
from typing import Any

from . import unknown_fields
from .declared import ObjectKey, read_as
from .errors import BadValue, Error
from .kinds import Kind, Loss, StateMemo
from .values import ENVELOPE_BYTES_MAX, pack_results, unpack

log = logging.getLogger("hanse")
Path = tuple[Any, ...]


class StoredState:
    """`stored` has the bytes of the state, or none for a new object. Raises "schema_mismatch" if the type cannot read them whole."""

    def __init__(self, key: str, declared: ObjectKey, stored: bytes):
        self._key, self._kind = key, declared.state
        try:
            self.value, memo = _read_whole(self._kind, stored, may_upgrade=True) if stored else (declared.make(), StateMemo(False))
        except (TypeError, ValueError) as e:
            raise BadValue("schema_mismatch", f'the stored state of the object "{key}" does not fit its type: {e}; go back to the '
                                              "earlier type, or convert the state in the dataclass's method upgrade_stored") from None
        self._unknown = memo.unknown
        self._originals = dict(_parts_of(self.value, ())) if self._unknown else {}
        try:
            self._unchanged = _bytes_of(self.value)  # unlike `stored`, these have the defaults of new fields
        except Error:  # the handler may still replace or erase a value that cannot be stored
            self._unchanged = stored
        if memo.has_misfit and not declared.has_warned:
            declared.has_warned = self._warn_of_misfit()

    def change_to(self, value: Any) -> bytes | None:
        """Returns the bytes to store, or None if nothing has changed. Refuses a value that the next turn could not read."""
        try:
            packed = _bytes_of(value)
        except BadValue as e:
            raise BadValue(e.code, f'the state of the object "{self._key}" cannot be stored: {e.detail}') from None
        if packed == self._unchanged:
            return None
        try:
            _read_whole(self._kind, packed, may_upgrade=False)
            if self._unknown:
                packed = _bytes_of(self._with_unknown_fields(value, ()))
                _read_whole(self._kind, packed, may_upgrade=True)
        except (Error, TypeError, ValueError) as e:
            raise BadValue("schema_mismatch", f'the handler has left the object "{self._key}" in a state that does not fit its '
                                              f"type: {e}; change the value or the annotation") from None
        return packed

    def _with_unknown_fields(self, value: Any, path: Path | None) -> Any:
        """Returns a plain value, with the fields that the dataclasses lacked when they were read. A new dataclass gets those
        of the one that it replaces. An item of a list has no `path`."""
        if dataclasses.is_dataclass(value):
            original = self._originals.get(path)
            is_replacement = id(value) not in self._unknown and type(original) is type(value)
            _, unknown = self._unknown.get(id(original if is_replacement else value), (None, {}))
            if carried := getattr(value, unknown_fields.ATTRIBUTE, None):
                unknown = unknown | {unknown_fields.STORED_KEY: carried}
            value = unknown | {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        if isinstance(value, Mapping):
            return {key: self._with_unknown_fields(item, None if path is None else (*path, key)) for key, item in value.items()}
        if isinstance(value, (list, tuple, collections.deque)):
            return [self._with_unknown_fields(item, None) for item in value]
        return value

    def _warn_of_misfit(self) -> bool:
        """Returns False if the state has none, as after an upgrade."""
        try:
            read_as(self._kind, unpack(self._unchanged))
        except (TypeError, ValueError) as e:
            log.warning('the stored state of the object "%s" has a value of another type, which the handler gets as it is: %s; '
                        "change the value or the annotation", self._key, e)
            return True
        return False


def misfit_of(kind: Kind, stored: bytes, is_strict: bool = True) -> str | None:
    """Says why a state does not have this type. Only a strict check minds None or a number, which a handler may leave anywhere."""
    memo = StateMemo(may_upgrade=True)
    try:
        _refuse_renamed_fields(read_as(kind, unpack(stored), memo), memo)
    except (TypeError, ValueError) as e:
        return str(e)
    return "it has None or a number in place of another type" if is_strict and memo.has_misfit else None


def _parts_of(value: Any, path: Path) -> Iterator[tuple[Path | None, Any]]:
    """Yields the dataclasses that names and keys lead to."""
    if dataclasses.is_dataclass(value):
        yield path, value
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    for key, item in value.items() if isinstance(value, Mapping) else ():
        yield from _parts_of(item, (*path, key))


def _read_whole(kind: Kind, stored: bytes, may_upgrade: bool) -> tuple[Any, StateMemo]:
    """Python lets a handler leave a value of any type in a state. Such a value stays as it is, so that its object still opens."""
    memo = StateMemo(may_upgrade)
    try:
        value = read_as(kind, unpack(stored), memo)
    except (TypeError, ValueError):
        memo = StateMemo(may_upgrade, keeps_misfits=True)
        memo.has_misfit = True
        try:
            value = read_as(kind, unpack(stored), memo)
        except (TypeError, ValueError) as e:
            if isinstance(e, Loss) or kind.has_fields:
                raise
            value = unpack(stored)
    _refuse_renamed_fields(value, memo)
    return value, memo


def _refuse_renamed_fields(value: Any, memo: StateMemo) -> None:
    """A handler would take the default of a renamed field for its value, and could replace the item of a list that has the old one."""
    outside_of_lists = {id(part) for _, part in _parts_of(value, ())} if memo.unknown else set()
    new_fields = {name: (kind, default) for name, kind, default in memo.new_fields}
    for made, unknown in memo.unknown.values():
        for (old, stored), (new, (kind, default)) in itertools.product(unknown.items(), new_fields.items()):
            has_parts = isinstance(stored, (list, dict)) or kind.has_fields or kind.fit([], {}) or kind.fit({}, {})
            is_lossless = stored == default or default is None and stored in ("", [], {})
            fits = kind.fit(stored, {}) or isinstance(stored, float) and kind.fit(0, {})
            if not is_lossless and (has_parts or fits or id(made) not in outside_of_lists):
                raise Loss(f"{type(made).__name__} lacks the stored field {old}, which may have become {new}")


def _bytes_of(value: Any) -> bytes:
    before = unknown_fields.is_storing.set(True)
    try:
        return pack_results([value], ENVELOPE_BYTES_MAX)[1:]  # without the list around it
    finally:
        unknown_fields.is_storing.reset(before)
