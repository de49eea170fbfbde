"""Signed values, certificates and sealed values, with the same bytes as in C++. They need PyNaCl, and no node.

    vote = key.sign([7, "yes"], type="vote", context="chain 1")
    certificate = collector.add(vote)

docs/guide/signed.md explains them, and docs/reference/signed.md has the format.
"""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import enum
import functools
import hashlib
import os
import secrets
import struct
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from . import unknown_fields
from .errors import BadValue, Error
from .values import Identity, msgpack, pack_results, unpack

SIGNERS_MAX = 1024  # individuals over all levels of a group
GROUP_DEPTH_MAX = 16
WEIGHT_MAX = 65536
LABEL_BYTES_MAX = 256
VALUE_BYTES_MAX = 64 << 20
BOX_BYTES_MAX = 1 << 20

_FORMAT = "hanse-signed-v1"
_SEALED_FORMAT = "hanse-sealed-v1"
_BOX_OVERHEAD = 48  # bytes that libsodium adds
_SIGNATURE_PREFIX = b"hanse-value-v1\0\0"
_DESCRIPTOR_HEAD = struct.Struct(">14sIH")  # _GROUP_FORMAT, threshold, number of members
_DESCRIPTOR_MEMBER = struct.Struct(">33sI")  # identity, weight
_GROUP_FORMAT = b"hanse-group-v1"
_PLAIN_KEY_HEAD = bytes.fromhex("302e020100300506032b657004220420")  # RFC 8410: the seed follows
_INDIVIDUAL, _GROUP = b"\x01", b"\x02"  # the first byte of an identity


def _sodium() -> Any:
    try:
        import nacl.bindings
    except ImportError:
        raise ImportError("signatures need PyNaCl: `apt install python3-nacl` or `pip install pynacl`") from None
    return nacl.bindings


def _hash(data: bytes) -> bytes:
    return hashlib.blake2b(data, digest_size=32).digest()


@functools.lru_cache(maxsize=16384)
def _has_prime_order(key: bytes) -> bool:
    """Whether a key is a canonical point of the prime order L, which holds if (L - 1) * key + key is the neutral element.
    Before PyNaCl 1.6.2, `crypto_core_ed25519_is_valid_point` also accepts the order 2L (CVE-2025-69277)."""
    sodium = _sodium()
    from nacl.exceptions import CryptoError
    one = (1).to_bytes(32, "little")  # as a scalar, and the encoding of the neutral element
    try:
        product = sodium.crypto_scalarmult_ed25519_noclamp(sodium.crypto_core_ed25519_scalar_negate(one), key)
        return bool(sodium.crypto_core_ed25519_add(product, key) == one)
    except CryptoError:
        return False


def _identity(who: str | bytes) -> Identity:
    """Reads the 33 bytes or the text of an identity."""
    data = who
    if isinstance(who, str):
        number = 0
        for character in who[3:55]:
            number = number << 5 | max(0, "qpzry9x8gf2tvdw0s3jn54khce6mua7l".find(character))
        data = (_GROUP if who.startswith("hg") else _INDIVIDUAL) + (number >> 4 & (1 << 256) - 1).to_bytes(32)
    if not isinstance(data, bytes) or len(data) != 33 or data[:1] not in (_INDIVIDUAL, _GROUP) or Identity(data) != who:
        raise BadValue("bad_value", f"{who!r} is no identity")
    return Identity(data)


class Group:
    """Who can sign for a group: members whose weights add up to `threshold`. A member is an identity or another `Group`.
    Give a dict for weights other than 1."""

    def __init__(self, threshold: int, members: Iterable[Member] | Mapping[Member, int]):
        given = list(members.items()) if isinstance(members, Mapping) else [(member, 1) for member in members]
        self.threshold = threshold
        self._weights = {m.identity if isinstance(m, Group) else _identity(m): weight for m, weight in given}
        self._nested = {m.identity: m for m, _ in given if isinstance(m, Group)}
        individuals = self._weights.keys() - self._nested.keys()
        self._leaves: int = len(individuals) + sum(group._leaves for group in self._nested.values())
        self._depth: int = 1 + max((group._depth for group in self._nested.values()), default=0)
        if any(member[:1] == _GROUP for member in individuals):
            raise BadValue("not_found", "a member is the identity of a group; give its Group")
        if len(self._weights) != len(given) or not all(1 <= weight <= WEIGHT_MAX for _, weight in given):
            raise BadValue("bad_value", f"each member occurs once, with a weight from 1 to {WEIGHT_MAX}")
        if not 1 <= threshold <= sum(self._weights.values()):
            raise BadValue("bad_value", "the threshold is at least 1, and at most the sum of the weights")
        if self._leaves > SIGNERS_MAX or self._depth > GROUP_DEPTH_MAX:
            raise BadValue("too_long", f"a group has at most {SIGNERS_MAX} members on {GROUP_DEPTH_MAX} levels")
        descriptor = _DESCRIPTOR_HEAD.pack(_GROUP_FORMAT, threshold, len(given)) + b"".join(
            _DESCRIPTOR_MEMBER.pack(*member) for member in sorted(self._weights.items()))
        self.identity: Identity = Identity(_GROUP + _hash(descriptor))
        self._descriptors: dict[bytes, bytes] = {self.identity: descriptor}
        for group in self._nested.values():
            individuals.update(group.members)
            self._descriptors.update(group._descriptors)
        self.members: list[Identity] = sorted(individuals)  # at any depth

    @staticmethod
    def quorum_of(members: Collection[Member]) -> Group:
        """Makes the quorum of a Byzantine fault-tolerant protocol: all but f members, where f is less than a third."""
        return Group(len(members) - (len(members) - 1) // 3, members)

    def _is_reached_by(self, signers: Collection[Identity]) -> bool:
        reached: int = sum(
            weight for member, weight in self._weights.items()
            if (self._nested[member]._is_reached_by(signers) if member in self._nested else member in signers))
        return self.threshold <= reached


Member = str | bytes | Group


def _read_group(identity: bytes, descriptors: list[bytes]) -> Group:
    # The descriptors name each individual, and each group but the first.
    if sum(map(len, descriptors)) > SIGNERS_MAX * (_DESCRIPTOR_HEAD.size + 2 * _DESCRIPTOR_MEMBER.size):
        raise ValueError(f"a group has at most {SIGNERS_MAX} members")
    table = {_GROUP + _hash(descriptor): descriptor for descriptor in descriptors}

    @functools.cache  # a group that occurs many times is read once
    def read(group: bytes, depth: int) -> Group:
        if depth == GROUP_DEPTH_MAX:
            raise ValueError("too many levels of groups")
        _, threshold, _ = _DESCRIPTOR_HEAD.unpack_from(table[group])
        members = _DESCRIPTOR_MEMBER.iter_unpack(table[group][_DESCRIPTOR_HEAD.size:])
        return Group(threshold, {read(m, depth + 1) if m[:1] == _GROUP else m: weight for m, weight in members})

    return read(identity, 0)


def _record(statement: list[Any], signer: Identity | Group, signatures: Mapping[Identity, bytes]) -> bytes:
    if isinstance(signer, Group):
        descriptors = [descriptor for _, descriptor in sorted(signer._descriptors.items())]
        rest = [[signer.identity, descriptors], [signatures.get(member) for member in signer.members]]
    else:
        rest = [[signer, []], [signatures.get(signer)]]
    return pack_results([_FORMAT, *statement, *rest], 2 * VALUE_BYTES_MAX)


@functools.lru_cache(maxsize=16384)
def _is_signature(signer: bytes, statement_hash: bytes, signature: bytes) -> bool:
    sodium = _sodium()
    from nacl.exceptions import BadSignatureError
    try:
        sodium.crypto_sign_open(signature + _SIGNATURE_PREFIX + signer + statement_hash, signer[1:])
    except BadSignatureError:
        return False
    return len(signature) == 64


def _encode_value(value: Any) -> bytes:
    return pack_results([value], VALUE_BYTES_MAX)[1:]


def _check_labels(*labels: Any) -> None:
    if any(not isinstance(label, str) or len(label.encode()) > LABEL_BYTES_MAX for label in labels):
        raise BadValue("bad_value", f"a type and a context are texts of at most {LABEL_BYTES_MAX} bytes")


class Signed(bytes):
    """A value that one identity has signed, or the certificate of a group. Making one verifies the bytes, or raises `Error`.
    It is these bytes, so send it, store it and write it to files like any others."""

    type: str
    context: str
    value: Any
    signer: Identity  # an individual or a group
    signers: list[Identity]  # the individuals that have signed
    hash: bytes  # of type, context and value

    def __init__(self, wire: bytes):
        try:
            signer = self._read()
        except (Error, KeyError, TypeError, ValueError, struct.error, msgpack.UnpackException) as e:
            raise BadValue("bad_value", f"this is no signed value or certificate: {e!r}") from None
        if not (signer._is_reached_by(self._signatures) if isinstance(signer, Group) else self._signatures):
            raise BadValue("threshold_not_met", "too few members have signed")
        for member, signature in self._signatures.items():
            if not _has_prime_order(member[1:]):
                raise BadValue("weak_key", f"{member} is no valid key")
            if not _is_signature(bytes(member), self.hash, signature):
                raise BadValue("bad_signature", f"{member} has not signed this")

    def _read(self) -> Identity | Group:
        _, self.type, self.context, value, (identity, descriptors), signatures = msgpack.unpackb(
            self, max_array_len=SIGNERS_MAX, max_map_len=0)
        _check_labels(self.type, self.context)
        self.signer = _identity(identity)
        signer: Identity | Group = _read_group(identity, descriptors) if self.signer[:1] == _GROUP else self.signer
        members = signer.members if isinstance(signer, Group) else [signer]
        self._statement = [self.type, self.context, value]
        self._signatures = {m: s for m, s in zip(members, signatures) if isinstance(s, bytes)}
        self.signers = list(self._signatures)
        self.hash = _hash(pack_results(self._statement, 2 * VALUE_BYTES_MAX))
        self.value = unpack(value)
        if _record(self._statement, signer, self._signatures) != self or _encode_value(self.value) != value:
            raise ValueError("another format, or not the one encoding of this one")
        return signer

    def is_by(self, signer: Member, *, type: str, context: str) -> bool:
        """Whether this identity or group has signed the value, as this type and in this context."""
        identity = signer.identity if isinstance(signer, Group) else _identity(signer)
        return (self.signer, self.type, self.context) == (identity, type, context)

    def votes(self) -> list[Signed]:
        """Returns what each of the `signers` has signed."""
        return [Signed(_record(self._statement, member, self._signatures)) for member in self.signers]

    def __repr__(self) -> str:
        return f"<{self.type} {self.value!r} in {self.context!r}, signed by {self.signer}>"

    __str__ = __repr__


def _as_in_cpp(value: Any) -> Any:
    """Returns an equal value with the bytes that C++ gives it: a struct is a list, and zero has no sign."""
    if isinstance(value, enum.Enum):
        value = value.value
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        value = _fields_as_in_cpp(value)
    if isinstance(value, (list, tuple)):
        return tuple(map(_as_in_cpp, value))
    if isinstance(value, Mapping):
        return {_as_in_cpp(key): _as_in_cpp(item) for key, item in value.items()}
    return value + 0.0 if isinstance(value, float) else value


def _fields_as_in_cpp(value: Any) -> list[Any] | dict[str, Any]:
    """Unknown fields that have come by name have no places, so their struct is a map. C++ leaves an empty optional out of it."""
    fields = unknown_fields.with_unknown(value, getattr(value, unknown_fields.ATTRIBUTE, None) or [])
    for field in dataclasses.fields(value):
        if isinstance(fields, dict) and field.default is None and fields[field.name] is None:
            del fields[field.name]
    return fields


def request_to_sign(value: Any, type: str, context: str) -> tuple[dict[str, str], bytes]:
    """Returns the labels and the body with which an engine asks its node for a signature."""
    _check_labels(type, context)
    return {"type": type, "context": context}, pack_results([_as_in_cpp(value)], VALUE_BYTES_MAX)


def seal(value: Any, recipient: str | bytes, *, type: str, context: str) -> bytes:
    """Returns bytes that only the recipient can open, and only as this type and in this context. They do not say who
    has sealed them; seal a `Signed` for that."""
    identity, sodium = _identity(recipient), _sodium()
    if identity[:1] != _INDIVIDUAL or not _has_prime_order(identity[1:]):
        raise BadValue("weak_key", f"{identity} is not the key of an individual")
    _check_labels(type, context)
    plain = pack_results([_SEALED_FORMAT, [type, context, _encode_value(_as_in_cpp(value))]], BOX_BYTES_MAX - _BOX_OVERHEAD)
    box = sodium.crypto_box_seal(plain, sodium.crypto_sign_ed25519_pk_to_curve25519(identity[1:]))
    return pack_results([_SEALED_FORMAT, identity, box], 2 * BOX_BYTES_MAX)


class Key:
    """An Ed25519 key. The same `seed` of 32 bytes gives the same key; without one, the key is new. Keep the seed secret."""

    def __init__(self, seed: bytes | None = None):
        self.seed = secrets.token_bytes(32) if seed is None else seed
        if len(self.seed) != 32:
            raise BadValue("bad_value", f"a seed has 32 bytes, not {len(self.seed)}")
        public, self._secret = _sodium().crypto_sign_seed_keypair(self.seed)
        self.identity = Identity(_INDIVIDUAL + public)

    @staticmethod
    def load(file: str | os.PathLike[str]) -> Key:
        """Reads a key file without a passphrase. In a scenario, $HANSE_KEY_FILE is that of the program's engine."""
        with open(file, encoding="ascii", errors="replace") as opened:
            lines = [line for line in opened.read(4096).splitlines() if line]
        if len(lines) == 4 and lines[1] == "-----BEGIN PRIVATE KEY-----" and len(lines[2]) == 64:
            with contextlib.suppress(ValueError):
                key = Key(base64.b64decode(lines[2], validate=True).removeprefix(_PLAIN_KEY_HEAD))
                if lines[0] == f"Hanse-Identity: {key.identity}":
                    return key
        raise BadValue("bad_value", f"{os.fspath(file)} is no key file, is damaged, or has a passphrase")

    def sign(self, value: Any, *, type: str, context: str) -> Signed:
        """Signs a value. `type` is the name of its type, as C++ has it. `context` says what the signature is for."""
        statement = [type, context, _encode_value(_as_in_cpp(value))]
        message = _SIGNATURE_PREFIX + self.identity + _hash(pack_results(statement, 2 * VALUE_BYTES_MAX))
        signature = _sodium().crypto_sign(message, self._secret)[:64]
        return Signed(_record(statement, self.identity, {self.identity: signature}))

    def open(self, sealed: bytes, *, type: str, context: str) -> Any:
        """Returns a value that was sealed for this key, as this type and in this context. Raises `Error` otherwise."""
        sodium = _sodium()
        from nacl.exceptions import CryptoError
        record = unpack(sealed)
        if not isinstance(record, list) or len(record) != 3 or record[0] != _SEALED_FORMAT or not isinstance(record[2], bytes):
            raise BadValue("bad_value", "this is no sealed value")
        _, recipient, box = record
        if recipient != self.identity:
            raise BadValue("wrong_recipient", "it is sealed for another identity")
        public = sodium.crypto_sign_ed25519_pk_to_curve25519(self.identity[1:])
        try:
            plain = sodium.crypto_box_seal_open(box, public, sodium.crypto_sign_ed25519_sk_to_curve25519(self._secret))
        except CryptoError:
            raise BadValue("decryption_failed", "the sealed value is damaged") from None
        head = pack_results([_SEALED_FORMAT, [type, context, None]])[:-1]  # up to the value
        value = unpack(plain[len(head):]) if plain.startswith(head) else None
        if not isinstance(value, bytes):
            raise BadValue("bad_type", "it was sealed as another type, or in another context")
        return unpack(value)


class Collector:
    """Collects the votes of a group for one decision, such as one round. It keeps at most two votes of each member."""

    def __init__(self, group: Group, *, type: str, context: str):
        self._group, self._labels = group, (type, context)
        self._votes: dict[Identity, list[Signed]] = {member: [] for member in group.members}
        self.certificate: Signed | None = None  # the first that was complete

    def add(self, vote: bytes) -> Signed | None:
        """Returns the certificate if this vote completes it. Ignores a repeated vote, and one of another signer, type or
        context. Raises `Error` for bytes that do not verify."""
        vote = vote if isinstance(vote, Signed) else Signed(vote)
        earlier = self._votes.get(vote.signer)
        if earlier is None or (vote.type, vote.context) != self._labels:
            return None
        signatures = {v.signer: v._signatures[v.signer] for votes in self._votes.values() for v in votes if v.hash == vote.hash}
        if vote.signer in signatures or len(earlier) == 2:
            return None
        earlier.append(vote)
        if self._group._is_reached_by(signatures) or not self._group._is_reached_by({*signatures, vote.signer}):
            return None
        made = Signed(_record(vote._statement, self._group, signatures | vote._signatures))
        self.certificate = self.certificate or made
        return made

    @property
    def conflicts(self) -> list[tuple[Signed, Signed]]:
        """Both votes of each member that has voted for two values."""
        return [(votes[0], votes[1]) for votes in self._votes.values() if len(votes) == 2]
