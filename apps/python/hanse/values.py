"""Converts between Python's values and the bodies of messages, which are canonical msgpack. A value arrives equal, or its
sender gets an error. docs/reference/values.md lists the types."""

# msgpack has type information on some systems only.
# mypy: no-warn-unused-ignores

from __future__ import annotations

import collections
import copy
import dataclasses
import enum
import functools
import math
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from . import unknown_fields
from .errors import BadType, BadValue, Error

try:
    import msgpack as msgpack  # type: ignore
except ImportError:
    raise ImportError("hanse needs msgpack: `apt install python3-msgpack` or `pip install msgpack`") from None

DEPTH_MAX = 320  # levels of lists and dicts, with the list of arguments; as in C++
MESSAGE_BYTES_MAX = 64 << 20
ENVELOPE_BYTES_MAX = 960 << 10  # of what never travels in pieces, such as a timer or an object's state
EVENT_BYTES_MAX = 4 << 20
DESCRIPTION_PROTOCOL = "hanse.description/1.0"  # a call with it asks an engine of a program for its handlers

_HANDLER_PREFIX = b"h:"  # begins the name of a handler in a body
_IDENTITY_PREFIXES = {1: "hk", 2: "hg"}  # by the first of an identity's 33 bytes
_BECH32_DIGITS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_IDENTITY_HEAD = b"\xc4\x21"  # msgpack: 33 bytes follow
_UNCHECKED_BYTES_MAX = 1024  # a shorter body cannot announce lists that would cost much
_COMPARISONS_PER_KEY_MAX = 256  # on average, among keys with the same hash
_SCANNED_BYTES_MAX = 4096  # a longer body is searched for identities only if its values do not rule them out
_SUMMED_ITEMS_MIN = 16  # a loop is as quick for a shorter list
_KEPT_PACKER_BYTES_MAX = 2 << 20  # a packer keeps the memory of its largest value

_PACKED_AS_THEY_ARE = frozenset({str, bytes, int, bool, type(None)})
_packers: list[Any] = []  # those that are not in use; any thread may pack


class Identity(bytes):
    """33 bytes that can be an identity. C++ sends an identity as such bytes, and nothing tells it from other bytes. So they
    stay bytes, but `str()` gives the identity's text, "hk1…". They are equal to that text, and hash as it does.
    `Identity("hk1…")` reads such a text."""

    def __new__(cls, value: bytes | str) -> "Identity":
        return super().__new__(cls, identity_bytes(value) if isinstance(value, str) else value)

    @functools.cached_property
    def _text(self) -> str:
        return _bech32m(_IDENTITY_PREFIXES[self[0]], self[1:])

    def __str__(self) -> str:
        return self._text

    def __eq__(self, other: object) -> bool:
        return str(self) == other if isinstance(other, str) else bytes.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(self._text)


def identity_if_possible(value: Any) -> Any:
    return Identity(value) if type(value) is bytes and len(value) == 33 and value[0] in _IDENTITY_PREFIXES else value


def _by_identity(method: Callable[..., Any]) -> Any:
    return lambda self, key, *rest: method(self, identity_if_possible(key), *rest)


class _IdentityDict(dict[Any, Any]):
    """A dict with an `Identity` among its keys. It also finds that key by the plain bytes that the sender has used."""

    __getitem__ = _by_identity(dict.__getitem__)
    __setitem__ = _by_identity(dict.__setitem__)
    __delitem__ = _by_identity(dict.__delitem__)
    __contains__ = _by_identity(dict.__contains__)
    get = _by_identity(dict.get)
    pop = _by_identity(dict.pop)
    setdefault = _by_identity(dict.setdefault)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, dict) and dict(self) == {identity_if_possible(k): v for k, v in other.items()}

    def __ne__(self, other: object) -> bool:
        return not self == other


def _bech32m(prefix: str, data: bytes) -> str:
    """Returns the text of 32 bytes, as BIP 350 defines it."""
    number = int.from_bytes(data) << 4
    groups = [number >> shift & 31 for shift in range(255, -1, -5)]
    check = 1
    for group in [ord(c) >> 5 for c in prefix] + [0] + [ord(c) & 31 for c in prefix] + groups + [0] * 6:
        top, check = check >> 25, (check & 0x1FFFFFF) << 5 ^ group
        for bit, generator in enumerate((0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)):
            check ^= generator * (top >> bit & 1)
    groups += [(check ^ 0x2BC830A3) >> shift & 31 for shift in range(25, -1, -5)]
    return prefix + "1" + "".join(_BECH32_DIGITS[group] for group in groups)


def identity_bytes(identity: str | bytes) -> bytes:
    """Returns the 33 bytes of an identity, which may be given as its text."""
    if isinstance(identity, bytes):
        return bytes(identity)
    prefix, _, rest = identity.partition("1")
    kind = next((first for first, known in _IDENTITY_PREFIXES.items() if known == prefix), 0)
    number = functools.reduce(lambda high, c: high << 5 | max(_BECH32_DIGITS.find(c), 0), rest[:52], 0)
    data = bytes([kind]) + (number >> 4).to_bytes(32)
    if not kind or str(Identity(data)) != identity:
        raise BadValue("bad_value", f"{identity!r} is no identity")
    return data


def pack(values: Sequence[Any], handler: str | None = None, size_max: int = MESSAGE_BYTES_MAX) -> bytes:
    """Returns the body with these arguments. `handler` names the handler that it is for."""
    if handler is None and _looks_named(values):
        handler = ""  # so that the receiver does not unwrap the arguments
    return pack_results(values if handler is None else (_HANDLER_PREFIX + utf8(handler), values), size_max)


def pack_results(values: Sequence[Any], size_max: int = MESSAGE_BYTES_MAX) -> bytes:
    """Returns the body of an answer, which never names a handler."""
    try:
        is_plain = type(values) is tuple and _PACKED_AS_THEY_ARE.issuperset(map(type, values))
        body = _packed(values if is_plain else _canonical(values, 1))
    except UnicodeEncodeError as e:
        raise _no_text(e) from None
    except RecursionError:
        raise BadValue("too_deep", "the value has more levels than Python's stack can hold; raise the limit with "
                                   "sys.setrecursionlimit()") from None
    if len(body) > size_max:
        limit = f"{size_max >> 10} KiB" if size_max % (1 << 20) else f"{size_max >> 20} MiB"
        raise BadValue("too_long", f"the body has {len(body)} bytes and may have {limit}; store larger data with put()")
    return body


def utf8(text: str) -> bytes:
    """Encodes text, or raises `Error`."""
    try:
        return text.encode()
    except UnicodeEncodeError as e:
        raise _no_text(e) from None


def _no_text(e: UnicodeEncodeError) -> Error:
    return BadValue("bad_value", f"the text has the surrogate {e.object[e.start]!r}, which UTF-8 lacks; send bytes")


def _looks_named(values: Sequence[Any]) -> bool:
    return (len(values) == 2 and isinstance(values[0], (bytes, bytearray, memoryview))
            and bytes(values[0]).startswith(_HANDLER_PREFIX) and isinstance(values[1], (list, tuple)))


def _packed(canonical: Any) -> bytes:
    try:
        packer = _packers.pop()
    except IndexError:
        packer = msgpack.Packer(default=_not_packed)
    data: bytes = packer.pack(canonical)
    if len(data) <= _KEPT_PACKER_BYTES_MAX:
        _packers.append(packer)
    return data


def _not_packed(value: Any) -> Any:
    """The library calls this for a number that is too large, and for what `_are_numbers` has taken for a number."""
    if isinstance(value, int):
        raise BadValue("bad_value", f"a whole number needs {value.bit_length()} bits and may have 64; send it as text or bytes")
    return _canonical(value, 1)


def _are_numbers(items: Sequence[Any]) -> bool:
    """Whether a long list has only numbers, and no NaN. Adding them is several times as quick as looking at their types."""
    if len(items) < _SUMMED_ITEMS_MIN or type(items[0]) not in (int, float):
        return False
    try:
        total = sum(items)
    except (TypeError, ValueError, ArithmeticError):
        return False
    return isinstance(total, (int, float)) and total == total


def _canonical(value: Any, depth: int) -> Any:
    """Returns a value that the library packs canonically: it has only the library's types, sorted keys and a single NaN."""
    made_of: Any = type(value)
    if made_of is not list and made_of is not tuple and made_of is not dict:
        if isinstance(value, float):
            return value if value == value else math.nan
        if isinstance(value, (str, bytes, bytearray, int)) or value is None:
            return value
        if isinstance(value, memoryview):
            return value.tobytes()
        if isinstance(value, enum.Enum):
            return _canonical(value.value, depth)
        if isinstance(value, collections.deque) and value.maxlen is not None:
            raise BadValue("bad_value", "a deque would arrive without its maxlen; send a list, or a deque without that limit")
    if depth > DEPTH_MAX:
        raise BadValue("too_deep", f"a body has at most {DEPTH_MAX} levels of lists and dicts")
    if made_of is dict:
        return _canonical_map(value, depth)
    if isinstance(value, (list, tuple, collections.deque)):
        if made_of is not list and made_of is not tuple:
            value = list(value)
        if len(value) >= _SUMMED_ITEMS_MIN and (_are_numbers(value) or _PACKED_AS_THEY_ARE.issuperset(map(type, value))):
            return value
        items = []
        for item in value:  # a comprehension would take a second frame of the stack for each level
            items.append(item if type(item) in _PACKED_AS_THEY_ARE else _canonical(item, depth + 1))
        return items
    names = _sorted_fields(made_of)
    if names is None:
        return _canonical_map(value, depth)
    if hasattr(value, "__post_init__"):
        _check_that_it_can_be_made_again(value)
    if unknown := getattr(value, unknown_fields.ATTRIBUTE, None):
        return _canonical(unknown_fields.with_unknown(value, unknown), depth)
    fields = {}
    for name in names:
        item = getattr(value, name)
        fields[name] = item if type(item) in _PACKED_AS_THEY_ARE else _canonical(item, depth + 1)
    return fields


@functools.lru_cache(maxsize=1024)
def _sorted_fields(made_of: type) -> list[str] | None:
    """Returns the names of a dataclass's fields in their canonical order, or None for a mapping."""
    if issubclass(made_of, Mapping):
        return None
    if not dataclasses.is_dataclass(made_of):
        raise BadType("bad_type", f"{made_of.__name__} cannot be sent; convert it to None, bool, int, float, str, bytes, "
                                  "list, dict, an enum or a dataclass")
    return sorted((field.name for field in dataclasses.fields(made_of)), key=_packed)


def _check_that_it_can_be_made_again(value: Any) -> None:
    """The receiver calls the constructor with the fields, so `__post_init__` runs on values that it has already changed."""
    given = {field.name: getattr(value, field.name) for field in dataclasses.fields(value) if field.init}
    try:
        again = type(value)(**copy.deepcopy(given))
        changed = [name for name, field in given.items() if getattr(again, name) != field and repr(getattr(again, name)) != repr(field)]
    except Exception:  # a receiver that declares this class then refuses the value, and tells the sender
        return
    if changed:
        raise BadValue("bad_value", f"{type(value).__name__}.__post_init__ would change the field {changed[0]} once more at the receiver; "
                                    "let it keep a value that it has made")


class _Entries(dict[Any, Any]):
    """Shows the library a map whose keys no dict could hold, such as lists."""

    def __init__(self, entries: list[tuple[Any, Any]]):
        self._entries = entries

    def __len__(self) -> int:
        return len(self._entries)

    def items(self) -> Any:
        return self._entries


def _canonical_map(value: Mapping[Any, Any], depth: int) -> dict[Any, Any]:
    """Keys are in the order of their encodings. For ASCII, that is by length, and then by the alphabet."""
    if type(value) is dict and {str}.issuperset(map(type, value)) and "".join(value).isascii():
        ordered = {}
        for key in sorted(sorted(value), key=len):
            item = value[key]
            ordered[key] = item if type(item) in _PACKED_AS_THEY_ARE else _canonical(item, depth + 1)
        return ordered
    entries = {}
    for key, item in value.items():
        key = _canonical(key, depth + 1)
        entries[_packed(key)] = key, _canonical(item, depth + 1)
    if len(entries) != len(value):
        raise BadValue("bad_value", "two keys of a dict would arrive as one; choose other keys")
    return _Entries([entries[encoded] for encoded in sorted(entries)])


def unpack(body: bytes) -> Any:
    """Returns the value of a body. Raises `Error` if it is no msgpack, or if Python has no such value."""
    try:
        if len(body) > _UNCHECKED_BYTES_MAX:
            _check_complete(body)
        value = msgpack.unpackb(body, strict_map_key=False, object_pairs_hook=dict_of)
        return _with_identities(value) if _may_have_identities(value, body) else value
    except (TypeError, ValueError, RecursionError, msgpack.UnpackException) as e:
        raise Error("schema_mismatch", f"the body has no value in Python: {e}") from None


def unpack_checked(body: bytes) -> Any:
    """Like `unpack`, for a body that the node has found canonical. The library makes its dicts, if their keys are text or bytes."""
    try:
        value = msgpack.unpackb(body, strict_map_key=True)
        return _with_identities(value) if _may_have_identities(value, body) else value
    except (ValueError, RecursionError, msgpack.UnpackException):
        return unpack(body)


def _may_have_identities(value: Any, body: bytes) -> bool:
    if len(body) > _SCANNED_BYTES_MAX and type(value) is list and len(value) < _SUMMED_ITEMS_MIN:
        if all(_are_numbers(item) if type(item) is list else not isinstance(item, dict) and identity_if_possible(item) is item
               for item in value):
            return False
    return _IDENTITY_HEAD in body


def _check_complete(body: bytes) -> None:
    """The library allocates each list before it reads the items. So it may only see lists that have all of them."""
    reader = msgpack.Unpacker(max_buffer_size=len(body))
    reader.feed(body)
    try:
        reader.skip()
    except msgpack.OutOfData:
        raise ValueError("it is incomplete") from None


def check_hashes(keys: Collection[Any]) -> None:
    """Raises ValueError if a dict or a set of these keys would take quadratic time. Many tuples can have one hash."""
    if len(keys) > _COMPARISONS_PER_KEY_MAX and not {str, bytes}.issuperset(map(type, keys)):
        if sum(count * count for count in collections.Counter(map(hash, keys)).values()) > _COMPARISONS_PER_KEY_MAX * len(keys):
            raise ValueError("too many keys have the same hash in Python")


def dict_of(pairs: Any) -> dict[Any, Any]:
    """Returns a dict of keys and values. Raises ValueError if it would lose one."""
    pairs = [(_key_of(key) if isinstance(key, list) else key, value) for key, value in pairs]
    if len(pairs) > _COMPARISONS_PER_KEY_MAX:
        check_hashes([key for key, _ in pairs])
    result = dict(pairs)
    if len(result) != len(pairs):
        raise ValueError("a map has keys that are equal in Python, such as 1 and 1.0")
    return _IdentityDict(result) if Identity in map(type, result) else result


def _key_of(key: Any) -> Any:
    return tuple(map(_key_of, key)) if isinstance(key, list) else key


def _with_identities(value: Any) -> Any:
    if isinstance(value, list):
        return value if _are_numbers(value) else [_with_identities(item) for item in value]
    if isinstance(value, dict):
        return dict_of([(identity_if_possible(key), _with_identities(item)) for key, item in value.items()])
    return identity_if_possible(value)
