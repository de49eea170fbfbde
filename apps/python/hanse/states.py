"""The state of a durable object during one turn. It is read without a loss, and stored only if the handler changes it."""

from __future__ import annotations

import logging
from typing import Any

from .declared import ObjectKey, read_as
from .errors import BadValue, Error
from .kinds import Kind, Loss, StateMemo
from .values import pack_results, unpack

log = logging.getLogger("hanse")


class StoredState:
    """`stored` has the bytes of the state, or none for a new object. Raises "schema_mismatch" if the type cannot read them whole."""

    def __init__(self, key: str, declared: ObjectKey, stored: bytes):
        self._key, self._kind = key, declared.state
        memo = StateMemo(may_upgrade=True)
        try:
            self.value = _read_whole(self._kind, stored, memo) if stored else declared.make()
        except (TypeError, ValueError) as e:
            raise BadValue("schema_mismatch", f'the stored state of the object "{key}" does not fit its type: {e}; go back to the '
                                              "earlier type, or convert the state in the dataclass's method upgrade_stored") from None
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
            _read_whole(self._kind, packed, StateMemo(may_upgrade=False))
        except (Error, TypeError, ValueError) as e:
            raise BadValue("schema_mismatch", f'the handler has left the object "{self._key}" in a state that does not fit its '
                                              f"type: {e}; change the value or the annotation") from None
        return packed

    def _warn_of_misfit(self) -> bool:
        """Returns False if the state has none, as after an upgrade."""
        try:
            read_as(self._kind, unpack(self._unchanged))
        except (TypeError, ValueError) as e:
            log.warning('the stored state of the object "%s" has a value of another type, which the handler gets as it is: %s; '
                        "change the value or the annotation", self._key, e)
            return True
        return False


def _read_whole(kind: Kind, stored: bytes, memo: StateMemo) -> Any:
    """Python lets a handler leave a value of any type in a state. Such a value stays as it is, so that its object still opens."""
    try:
        return read_as(kind, unpack(stored), memo)
    except (TypeError, ValueError):
        memo.has_misfit = True
    try:
        return read_as(kind, unpack(stored), StateMemo(memo.may_upgrade, keeps_misfits=True))
    except (TypeError, ValueError) as e:
        if isinstance(e, Loss) or kind.has_fields:
            raise
        return unpack(stored)


def _bytes_of(value: Any) -> bytes:
    return pack_results([value])[1:]  # without the list around it
