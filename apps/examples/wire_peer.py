#!/usr/bin/env python3
"""A peer of Hanse nodes that follows docs/reference/wire.md and uses no code of Hanse: the minimal peer, and reliable streams.

    wire_peer.py TICKET ENGINE PROTOCOL JSON    calls an engine of that node by its name, and prints the results

It needs python3-msgpack and python3-cryptography. It has a new key in each run and one link, so it stores nothing and never dials again.
"""
import datetime
import hashlib
import json
import secrets
import socket
import ssl
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgpack
from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

HELLO, DATA, ADVERTS, PING, PONG, BYE = range(1, 7)
TELL, ASK, REPLY, FAULT = range(4)
ACK, SKIP = 1, 2
BAD_VALUE, BAD_SIGNATURE, WRONG_SIGNER = 7, 21, 22
EXPIRED, CLOCK_SKEW, NOT_HOSTED, WRONG_RECIPIENT, UNSUPPORTED_PROTOCOL, SCHEMA_MISMATCH, IN_DOUBT = 40, 41, 43, 44, 46, 48, 50
LINK_CLOSED, TIMED_OUT, PERMISSION_DENIED = 68, 69, 84
NODE, UNICAST = ["hanse.node", 1, 0], ["hanse.unicast", 1, 0]
SKEW_MS, TTL_MS, WINDOW = 120_000, 30_000, 256


class Refused(Exception):
    """An error with its code on the wire."""

    def __init__(self, code: int, detail: str = ""):
        super().__init__(f"error {code}: {detail}")
        self.code, self.detail = code, detail


def require(condition: object, detail: str, code: int = BAD_VALUE) -> None:
    if not condition:
        raise Refused(code, detail)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def pack(value: Any) -> bytes:
    """Returns canonical msgpack. The library chooses the shortest forms, but does not sort maps."""
    if isinstance(value, dict):
        return msgpack.Packer().pack_map_header(len(value)) + b"".join(sorted(pack(k) + pack(v) for k, v in value.items()))
    if isinstance(value, list):
        return msgpack.Packer().pack_array_header(len(value)) + b"".join(map(pack, value))
    return msgpack.packb(value)


def unpack(data: bytes) -> Any:
    try:
        value = msgpack.unpackb(data, strict_map_key=False)
        require(pack(value) == data, "not canonical")
        return value
    except (ValueError, TypeError, RecursionError) as e:
        raise Refused(BAD_VALUE, f"no msgpack: {e}") from None


def read_ticket(text: str) -> bytes:
    """Returns the advert in a ticket. Its signature is checked later, which makes the checksum needless."""
    require(text.lower().startswith("hticket1"), "not a ticket")
    bits = "".join(f"{'qpzry9x8gf2tvdw0s3jn54khce6mua7l'.index(c):05b}" for c in text.lower()[8:-6])
    return bytes(int(bits[i:i + 8], 2) for i in range(0, len(bits) - 7, 8))


def identity_of(key: Any) -> bytes:
    require(isinstance(key, Ed25519PublicKey), "no Ed25519 key")
    return b"\1" + key.public_bytes(Encoding.Raw, PublicFormat.Raw)


class Key:
    def __init__(self, seed: bytes | None = None):
        self.secret = Ed25519PrivateKey.from_private_bytes(seed or secrets.token_bytes(32))
        self.identity = identity_of(self.secret.public_key())

    def prove(self, digest: bytes) -> bytes:
        return b"\1" + self.secret.sign(b"hanse-single-v1\0" + self.identity + digest)


def verify(signer: bytes, digest: bytes, proof: bytes) -> None:
    require(len(signer) == 33 and signer[0] == 1 and proof[:1] == b"\1", "no single signature", BAD_SIGNATURE)
    try:
        Ed25519PublicKey.from_public_bytes(signer[1:]).verify(proof[1:], b"hanse-single-v1\0" + signer + digest)
    except InvalidSignature:
        raise Refused(BAD_SIGNATURE) from None


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def advert_hash(payload: bytes) -> bytes:
    return hashlib.blake2b(b"hanse-advert-v1" + payload, digest_size=32).digest()


def sign_advert(key: Key, fields: list[Any]) -> bytes:
    return pack([pack(fields), key.prove(advert_hash(pack(fields)))])


class Advert(NamedTuple):
    identity: bytes
    node: bytes
    version: int
    addresses: list[Any]
    protocols: list[Any]
    name: str


def read_advert(data: bytes) -> Advert:
    match unpack(data):
        case [bytes(payload), bytes(proof)]:
            match unpack(payload):
                case ["node-advert", 1, bytes(node), int(version), list(addresses), list(protocols), str(name)]:
                    verify(node, advert_hash(payload), proof)
                    return Advert(node, node, version, addresses, protocols, name)
                case ["engine-advert", 1, bytes(engine), bytes(node), int(version), list(protocols), str(name)]:
                    verify(engine, advert_hash(payload), proof)
                    return Advert(engine, node, version, [], protocols, name)
    raise Refused(BAD_VALUE, "no advert")


class Envelope(NamedTuple):
    """The fields in their order on the wire, after the format version."""
    source: bytes
    destination: bytes
    protocol: list[Any]
    ttl: int = TTL_MS
    scope: int = 0
    domain: bytes | None = None
    trust: int = 0
    rtt: int = 0
    ordered: bool = False
    reliable: bool = False
    security: int = 1
    in_reply_to: int = 0
    kind: int = TELL
    sent: int = 0
    stream: list[Any] | None = None
    trace: bytes | None = None
    id: int = 0
    body: bytes = b""


def read_envelope(data: bytes) -> Envelope:
    match unpack(data):
        case [1, bytes(), bytes(), [str(), int(), int()], int(), 0 | 1 | 2, None | bytes(), int(), int(), bool(), bool(), 0 | 1, int(),
              0 | 1 | 2 | 3, int(), None | [int(), int(), list()], None | bytes(), int(), bytes()] as fields:
            e = Envelope(*fields[1:])
            require(len(e.destination) == 33 and 0 < e.ttl <= 3_600_000 and 0 < e.id < 2**63, "a field is out of range")
            require((e.scope == 2) == (e.domain is not None), "the domain does not fit the scope")
            require(e.kind == ASK or (e.kind != TELL) == (e.in_reply_to != 0), "field 12 does not fit the kind")
            require(e.trace is None or (len(e.trace) == 16 and any(e.trace)), "trace")
            require(e.stream is None or (e.stream[1] > 0 and all(map(is_dep, e.stream[2]))), "stream")
            return e
    raise Refused(BAD_VALUE, "no envelope")


def is_dep(value: Any) -> bool:
    return isinstance(value, list) and [type(x) for x in value] == [bytes, bytes, int, int, int]


def sign_payload(key: Key, message: Envelope) -> bytes:
    envelope = pack([1, *message])
    return pack([3, 0, envelope, key.prove(sha256(envelope))])


def read_payload(data: bytes) -> list[Envelope]:
    """Makes checks 1 to 3."""
    match unpack(data):
        case [3, 0, bytes(envelope), bytes(proof)]:
            message = read_envelope(envelope)
            verify(message.source, sha256(envelope), proof)
            return [message]
        case [3, 7, bytes(signer), bytes(signature), bytes(seed), list(bursts)]:
            require(len(seed) == 32 and bursts, "no batch")
            verify(signer, sha256(b"hanse-whole-v1\7" + sha256(pack(seed) + pack(bursts))), b"\1" + signature)
            messages = [read_envelope(envelope) for envelope in envelopes_in(bursts)]
            require(all(m.source == signer for m in messages), "a message of another source", WRONG_SIGNER)
            return messages
    raise Refused(BAD_VALUE, "no payload that this peer reads")


def envelopes_in(bursts: list[Any]) -> Iterator[bytes]:
    head, count = b"", 0
    for i in range(0, len(bursts), 4):
        match bursts[i:i + 4]:
            case [None | bytes() as new_head, bytes(fields), int(first), list(bodies)]:
                head, count = new_head or head, count + len(bodies)
                require(bodies and count <= 1024 and 0 < first < 2**63, "the ids or the number of messages")
                yield from (head + fields + pack(first + n) + pack(body) for n, body in enumerate(bodies))
            case _:
                raise Refused(BAD_VALUE, "no burst")


class Link:
    """A TLS session with a node, and its frames."""

    def __init__(self, key: Key, node: Advert):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.minimum_version, tls.check_hostname, tls.verify_mode = ssl.TLSVersion.TLSv1_3, False, ssl.CERT_NONE
        tls.set_alpn_protocols(["hanse/1"])
        name, today = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "peer")]), datetime.datetime.now()
        certificate = x509.CertificateBuilder(name, name, key.secret.public_key(), 1, today, today).sign(key.secret, None)
        with tempfile.NamedTemporaryFile() as file:  # the module ssl reads keys only from files
            file.write(key.secret.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
            file.write(certificate.public_bytes(Encoding.PEM))
            file.flush()
            tls.load_cert_chain(file.name)
        addresses = [text for text, _ in sorted(node.addresses, key=lambda a: -a[1]) if text.startswith("tls://")]
        require(addresses, "the node has no tls:// address")
        host, port = addresses[0].removeprefix("tls://").rsplit(":", 1)
        self.socket, self.input = tls.wrap_socket(socket.create_connection((host.strip("[]"), int(port)), 10)), b""
        theirs = x509.load_der_x509_certificate(self.socket.getpeercert(binary_form=True) or b"")
        require(identity_of(theirs.public_key()) == node.identity, "another node answers at this address")

    def send(self, kind: int, payload: bytes) -> None:
        self.socket.settimeout(10)
        self.socket.sendall(len(payload).to_bytes(4, "big") + bytes([kind]) + payload)

    def receive(self, seconds: float) -> tuple[int, bytes] | None:
        """Returns the kind and the payload of the next frame, or None after a silence of so many seconds."""
        self.socket.settimeout(seconds)
        while len(self.input) < 5 or len(self.input) < (end := 5 + int.from_bytes(self.input[:4], "big")):
            require(len(self.input) < 5 or end <= 1 << 20, "the frame is too long")
            try:
                data = self.socket.recv(65536)
            except TimeoutError:
                return None
            require(data, "the node has closed the link", LINK_CLOSED)
            self.input += data
        frame, self.input = self.input[:end], self.input[end:]
        return frame[4], frame[5:]


@dataclass
class OutStream:
    epoch: int
    used_ms: int = 0
    count: int = 0
    open: dict[int, Envelope] = field(default_factory=dict)  # by seq
    repeat_at: dict[int, tuple[int, int]] = field(default_factory=dict)  # by seq: the time, and the last interval


@dataclass
class InStream:
    epoch: int
    settled: int = 0
    has_begun: bool = False
    errors: list[list[int]] = field(default_factory=list)


class Peer:
    """A node with one link. It works only while one of its methods runs, so call `serve` when there is nothing else to do."""

    def __init__(self, ticket: str, name: str = "peer"):
        self.key, self.node = Key(), read_advert(read_ticket(ticket))
        self.keys = {self.key.identity: self.key}
        self.handlers: dict[bytes, tuple[list[Any], Callable[..., list[Any]]]] = {self.key.identity: (NODE, self._pong)}
        self.adverts: dict[bytes, Advert] = {}
        self.dropped: list[Refused] = []
        self._seen: dict[tuple[bytes, bytes, int], int] = {}  # when each may be forgotten
        self._awaited: dict[int, Envelope] = {}
        self._outcomes: dict[int, bytes | Refused] = {}
        self._out: dict[tuple[bytes, bytes], OutStream] = {}
        self._in: dict[tuple[bytes, bytes], InStream] = {}
        self.link = Link(self.key, self.node)
        self.link.send(HELLO, pack([1, [["link", 1, 2], ["whole-batches", 1, 0]], b"", 0, secrets.randbits(64)]))
        kind, payload = self.link.receive(10) or (0, b"")
        require(kind == HELLO, "the node sent no hello")
        _, protocols, _, self._last_id, _ = unpack(payload)
        require(["whole-batches", 1] in [p[:2] for p in protocols], "the node is older than version 0.3")
        self.link.send(ADVERTS, pack([sign_advert(self.key, ["node-advert", 1, self.key.identity, now_ms(), [], [], name])]))

    def host(self, name: str, protocol: list[Any], handler: Callable[..., list[Any]]) -> bytes:
        """Advertises an engine and returns its identity. `handler` gets the arguments of a call and returns its results."""
        key = Key()
        self.keys[key.identity], self.handlers[key.identity] = key, (protocol, handler)
        advert = ["engine-advert", 1, key.identity, self.key.identity, now_ms(), [protocol], name]
        self.link.send(ADVERTS, pack([sign_advert(key, advert)]))
        return key.identity

    def find(self, name: str) -> bytes:
        """Returns the identity of the node's engine with this name."""
        def named() -> list[bytes]:
            return [a.identity for a in self.adverts.values() if a.name == name and a.node == self.node.identity != a.identity]
        require(self.serve(10, named), f"the node has no engine called {name}", WRONG_RECIPIENT)
        return named()[0]

    def send(self, to: bytes, protocol: list[Any], arguments: list[Any], kind: int = ASK, reliably: bool = False,
             ttl: int = TTL_MS) -> int:
        """Sends an ask or a tell, and returns its id. Unless it is an unreliable tell, pass that to `outcome`."""
        message = self._post(Envelope(self.key.identity, to, protocol, ttl, kind=kind, body=pack(arguments)), reliably)
        if kind == ASK or reliably:
            self._awaited[message.id] = message
        return message.id

    def outcome(self, message_id: int) -> list[Any]:
        """Waits until an ask is answered or a reliable tell is handled. Returns the results, or raises Refused."""
        while message_id not in self._outcomes and now_ms() < (message := self._awaited[message_id]).sent + message.ttl:
            self._step()
        message = self._awaited.pop(message_id)
        outcome = self._outcomes.pop(message_id, Refused(IN_DOUBT if message.stream else TIMED_OUT))
        if isinstance(outcome, Refused):
            raise outcome
        return unpack(outcome)

    def serve(self, seconds: float, done: Callable[[], object] = bool) -> bool:
        """Handles what arrives until `done` holds, or the time is up. Returns whether it holds."""
        deadline = time.monotonic() + seconds
        while not done() and time.monotonic() < deadline:
            self._step()
        return bool(done())

    def close(self) -> None:
        with self.link.socket:
            self.link.send(BYE, pack([LINK_CLOSED, "done"]))

    def _pong(self, word: str) -> list[str]:
        require(word == "ping", 'a node answers ["ping"]', SCHEMA_MISMATCH)
        return ["pong"]

    def _step(self) -> None:
        kind, payload = self.link.receive(0.05) or (0, b"")
        if kind == PING:
            self.link.send(PONG, payload + now_ms().to_bytes(8, "big"))
        elif kind == BYE:
            self.close()
            raise Refused(*unpack(payload))
        elif kind == ADVERTS:
            for entry in unpack(payload):
                self._learn(entry)
        elif kind == DATA:
            try:
                for message in read_payload(payload):
                    self._receive(message)
            except Refused as why:
                self.dropped.append(why)
        self._transmit()

    def _learn(self, entry: bytes) -> None:
        try:
            advert = read_advert(entry)
        except Refused:
            return  # a summary, or the advert of a group
        known = self.adverts.get(advert.identity)
        if (not known or known.version < advert.version) and advert.version <= now_ms() + 86_400_000:
            self.adverts[advert.identity] = advert

    def _post(self, message: Envelope, reliably: bool = False) -> Envelope:
        self._last_id = max(time.time_ns() // 1000, self._last_id + 1)
        message = message._replace(id=self._last_id, sent=now_ms(), stream=None)
        if not reliably:
            self.link.send(DATA, sign_payload(self.keys[message.source], message))
            return message
        stream = self._out.get((message.source, message.destination))
        if not stream or (not stream.open and stream.used_ms + 60_000 < now_ms()):
            stream = self._out[message.source, message.destination] = OutStream(message.id)
        stream.count, stream.used_ms = stream.count + 1, now_ms()
        stream.open[stream.count] = message = message._replace(stream=[stream.epoch, stream.count, []])
        self._transmit()
        return message

    def _transmit(self) -> None:
        """Sends the reliable messages that are new or due again, and gives up those that have expired."""
        for stream in self._out.values():
            for seq, message in list(stream.open.items()):
                due, interval = stream.repeat_at.get(seq, (0, 500))
                if message.sent + message.ttl <= now_ms():
                    self._settle(stream, seq, IN_DOUBT)
                elif due <= now_ms() and seq < next(iter(stream.open)) + WINDOW:
                    interval = min(2 * interval, 5000)
                    stream.repeat_at[seq] = now_ms() + interval, interval
                    self.link.send(DATA, sign_payload(self.keys[message.source], message))

    def _settle(self, stream: OutStream, seq: int, code: int) -> None:
        stream.repeat_at.pop(seq, None)
        message = stream.open.pop(seq)
        if message.id in self._awaited and (code or message.kind == TELL):
            self._outcomes.setdefault(message.id, Refused(code) if code else pack([]))

    def _receive(self, m: Envelope) -> None:
        """Makes checks 4 to 8."""
        try:
            host = self.adverts[m.source].node if m.source in self.adverts else m.source
            require(host == self.node.identity, "its source is elsewhere", NOT_HOSTED)
            require(now_ms() <= m.sent + m.ttl + SKEW_MS, "", EXPIRED)
            require(max(m.sent, m.id // 1000) <= now_ms() + SKEW_MS, "", CLOCK_SKEW)
            require(m.scope != 2, "this peer is in no domain", PERMISSION_DENIED)
            if not m.stream and self._is_replay(m):
                return
            require(m.destination in self.keys, "no such engine", WRONG_RECIPIENT)
            if m.stream:
                self._receive_reliable(m, *m.stream)
            else:
                self._handle(m)
        except Refused as why:
            self._refuse(m, why)

    def _is_replay(self, m: Envelope) -> bool:
        if (m.source, m.destination, m.id) in self._seen:
            return True
        if len(self._seen) % 1024 == 1023:
            self._seen = {message: until for message, until in self._seen.items() if until >= now_ms()}
        self._seen[m.source, m.destination, m.id] = m.sent + m.ttl + SKEW_MS
        return False

    def _refuse(self, m: Envelope, why: Refused) -> None:
        self.dropped.append(why)
        if m.kind == ASK and not m.stream:
            self._answer(m, self.key.identity, FAULT, [1, why.code, why.detail, 0, ""])

    def _answer(self, ask: Envelope, source: bytes, kind: int, body: list[Any]) -> None:
        answer = ask._replace(source=source, destination=ask.source, scope=0, domain=None, kind=kind, in_reply_to=ask.id)
        self._post(answer._replace(body=pack(body)), reliably=bool(ask.stream))

    def _handle(self, m: Envelope) -> None:
        """Makes checks 9 and 10, and calls the handler."""
        if m.kind in (REPLY, FAULT):
            return self._take_answer(m)
        if m.protocol[:2] == UNICAST[:2]:
            return self._take_control(m)
        protocol, handler = self.handlers[m.destination]
        require(m.protocol[:2] == protocol[:2], f"this speaks {protocol[0]}/{protocol[1]}", UNSUPPORTED_PROTOCOL)
        if m.kind == TELL and protocol == NODE:
            return None
        try:
            results = handler(*unpack(m.body))
        except TypeError as e:
            raise Refused(SCHEMA_MISMATCH, ascii(e)[:512]) from None
        return self._answer(m, m.destination, REPLY, results) if m.kind == ASK else None

    def _take_answer(self, m: Envelope) -> None:
        ask = self._awaited.get(m.in_reply_to)
        if not ask or m.destination != ask.source or (m.source != ask.destination and m.kind != FAULT):
            raise Refused(WRONG_SIGNER, "nobody waits for this answer")
        if m.kind == REPLY:
            self._outcomes.setdefault(ask.id, m.body)
        elif m.body:
            self._outcomes.setdefault(ask.id, Refused(*unpack(m.body)[1:3]))
            if ask.stream and m.source != ask.destination:  # the node has refused it, so no ack comes
                self._out[ask.source, ask.destination].open.pop(ask.stream[1], None)
        else:  # the engine is still working
            self._awaited[ask.id] = ask._replace(sent=now_ms())

    def _stream_from(self, m: Envelope, epoch: int) -> InStream:
        require(epoch // 1000 <= now_ms() + SKEW_MS, "epoch", CLOCK_SKEW)
        stream = self._in.get((m.source, m.destination))
        if not stream or stream.epoch < epoch:
            stream = self._in[m.source, m.destination] = InStream(epoch)
        return stream

    def _receive_reliable(self, m: Envelope, epoch: int, seq: int, deps: list[Any]) -> None:
        """Handles the next message of a stream. It drops those that come early, so their source repeats them."""
        stream = self._stream_from(m, epoch)
        stream.has_begun |= (epoch, seq) == (stream.epoch, 1)
        if (epoch, seq) == (stream.epoch, stream.settled + 1) and all(self._is_past(m, *dep) for dep in deps):
            stream.settled = seq
            stream.errors = [error for error in stream.errors if error[0] + WINDOW > seq]
            try:
                require(now_ms() < m.sent + m.ttl, "", EXPIRED)
                self._handle(m)
            except Refused as why:
                stream.errors.append([seq, why.code])
        self._acknowledge(m, stream)

    def _is_past(self, m: Envelope, source: bytes, destination: bytes, epoch: int, seq: int, expires: int) -> bool:
        stream = self._in.get((source, destination), InStream(0))
        return destination != m.destination or expires <= now_ms() or (stream.epoch, stream.settled) >= (epoch, seq)

    def _acknowledge(self, m: Envelope, stream: InStream) -> None:
        ack = [ACK, stream.epoch, stream.settled, b"", b"", stream.errors, not stream.has_begun]
        self._post(Envelope(m.destination, m.source, UNICAST, body=pack(ack)))

    def _take_control(self, m: Envelope) -> None:
        out = self._out.get((m.destination, m.source))
        match unpack(m.body):
            case [1, int(epoch), int(settled), bytes(later), bytes(), list(errors), bool()]:
                if not out or epoch != out.epoch:
                    return
                failed, bits = dict(errors), int.from_bytes(later, "little")
                for seq in list(out.repeat_at):
                    if seq in out.open and (seq in failed or seq <= settled or bits >> (seq - settled - 1) & 1):
                        self._settle(out, seq, failed.get(seq, 0))
                if settled + 1 < (floor := next(iter(out.open), out.count + 1)):
                    self._post(Envelope(m.destination, m.source, UNICAST, body=pack([SKIP, epoch, floor])))
            case [2, int(epoch), int(floor)]:
                stream = self._stream_from(m, epoch)
                if stream.epoch == epoch:
                    stream.settled, stream.has_begun = max(stream.settled, floor - 1), True
                self._acknowledge(m, stream)


def main(ticket: str, engine: str, protocol: str, arguments: str) -> None:
    name, _, version = protocol.partition("/")
    major, _, minor = version.partition(".")
    peer = Peer(ticket)
    print(peer.outcome(peer.send(peer.find(engine), [name, int(major), int(minor or 0)], json.loads(arguments))))
    peer.close()


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except (Refused, OSError) as failure:
        sys.exit(f"wire_peer.py: {failure}")
