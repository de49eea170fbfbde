"""Durable engines: a store, timers and messages that commit together with the answer of a handler."""

from __future__ import annotations

import dataclasses
import inspect
import operator
import queue
import random
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from . import deadlines
from .connection import Line, Link, error_in
from .domains import Domain, text_of_value
from .engines import Engine, names_of_handlers
from .errors import BadType, BadValue, Error
from .event_fields import texts_of
from .handlers import Unhandled, log_failure, outcome_of_raising, pack_answer, report_failure, why_of
from .objects import ObjectHandlers
from .remotes import Receiver, Remote
from .session import Session
from .signed import Signed, request_to_sign
from .topics import Gap, Topic
from .turns import Turn, milliseconds, text_of
from .values import ENVELOPE_BYTES_MAX, Identity, pack, pack_results, unpack, utf8

VALUE_BYTES_MAX = 1 << 20  # the node refuses larger values
DOMAIN_KEY_BYTES_MAX = 256
DOMAIN_VALUE_BYTES_MAX = 16 << 10


class Store:
    """The values of one engine, by key. A value is anything that a message can hold. Each read returns a copy."""

    def __init__(self, turn: Callable[[], Turn]):
        self._turn = turn

    def __getitem__(self, key: str) -> Any:
        return self.get_many([key])[key]

    def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        """Returns the values of those keys that have one. Reading them together takes one round trip to the node."""
        if isinstance(keys, str):
            raise BadType("bad_type", "give a list of keys, not one key")
        found = self._turn().get([text_of(key, "a key") for key in keys])
        return {key: unpack(value) for key, value in found.items() if value}

    def get(self, key: str, default: Any = None) -> Any:
        """Returns the value of the key, or `default` if the key has none."""
        try:
            return self[key]
        except KeyError:
            return default

    def __contains__(self, key: str) -> bool:
        return self.get(key, self) is not self

    def __setitem__(self, key: str, value: Any) -> None:
        packed = pack_results([value], VALUE_BYTES_MAX)[1:]  # without the list around it
        self._turn().put(text_of(key, "a key"), packed)

    def __delitem__(self, key: str) -> None:
        """It is no error if the key has no value."""
        self._turn().put(text_of(key, "a key"), b"")

    def __iter__(self) -> Iterator[str]:
        return (key for key, _ in self.scan())

    def scan(self, prefix: str = "", start: str = "") -> Iterator[tuple[str, Any]]:
        """Yields the keys that begin with `prefix` and their values, in the order of their UTF-8, from `start` on."""
        while page := self._turn().scan(text_of(prefix, "a prefix"), text_of(start, "a key")):
            yield from [(key, unpack(value)) for key, value in page]
            start = page[-1][0] + "\0"


class DomainValues:
    """Reads and writes the values of a domain as part of the turn. `Context.domain` returns it, and the engine may keep it.

    The node performs the writes after the commit, in their order, and reads see them only then. A write that the domain refuses for good is a dead letter."""

    def __init__(self, turn: Callable[[], Turn], domain: str):
        self._turn = turn
        self._domain = domain

    def get(self, key: str) -> str | None:
        """Returns a value as text, or None if the key has none at this node."""
        return text_of_value(key, self.get_bytes(key))

    def get_bytes(self, key: str) -> bytes | None:
        """Returns a value as bytes, or None if the key has none at this node."""
        found = self._turn().ask(self._step("domain_get", key))
        return bytes(found[0]["hex"]) if found else None

    def keys(self, prefix: str = "") -> Iterator[str]:
        """Yields the keys that begin with `prefix`, in ascending order."""
        step = {"do": "domain_keys", "domain": self._domain, "prefix": text_of(prefix, "a prefix")}
        while page := self._turn().ask(step):
            yield from (item["key"] for item in page)
            step["after"] = page[-1]["key"]

    def set(self, key: str, value: str | bytes) -> None:
        """Sets a value that all members see. Text is stored as UTF-8."""
        if not isinstance(value, (str, bytes, bytearray)):
            raise BadType("bad_type", f"a domain's value is str or bytes, not {type(value).__name__}; use json.dumps()")
        data = utf8(value) if isinstance(value, str) else value
        if len(data) > DOMAIN_VALUE_BYTES_MAX:
            raise BadValue("too_long", f"a domain's value has at most 16 KiB; this one has {len(data)} bytes")
        self._turn().add({**self._step("domain_set", key), "hex": data})

    def erase(self, key: str) -> None:
        """Removes a value. It is no error if the key has none."""
        self._turn().add(self._step("domain_erase", key))

    def _step(self, kind: str, key: str) -> Line:
        if not 0 < (size := len(utf8(text_of(key, "a key")))) <= DOMAIN_KEY_BYTES_MAX:
            raise BadValue("too_long" if key else "bad_value", f"a domain's key has 1 to 256 bytes; this one has {size}")
        return {"do": kind, "domain": self._domain, "key": key}


@dataclasses.dataclass(frozen=True)
class GivenUp:
    """A dead letter: a reliable message that the engine has stopped repeating."""

    number: int
    receiver: str
    protocol: str
    body: list[Any]
    reason: str
    in_doubt: bool  # the receiver may have handled it


class _NodeRandom(random.Random):
    """Takes its bits from the node."""

    def __init__(self, turn: Callable[[], Turn]):
        super().__init__(0)
        self._turn = turn
        self._unused = b""

    def getrandbits(self, k: int) -> int:
        size = (k + 7) // 8
        while len(self._unused) < size:
            self._unused += self._turn().ask({"do": "random"})[0]["bytes"]
        taken, self._unused = self._unused[:size], self._unused[size:]
        return int.from_bytes(taken) >> (8 * size - k)

    def random(self) -> float:
        return self.getrandbits(53) / 2**53


class Context:
    """The argument of a durable engine's constructor. Use it in the constructor and in handlers only."""

    def __init__(self, peers: Mapping[str, str] | None = None) -> None:
        self._own_turn: Turn | None = None
        self._gap_methods: set[str] = set()  # that the constructor has named
        self._unchecked_names: set[str] = set()  # of handlers, in this turn; the constructor names them before they exist
        self._holds_failed_objects = False
        self.identity = ""  # the engine's, which is also the caller of its timers
        self.destination = ""  # of the present message: the engine, a domain that it serves, or a topic
        self.store = Store(self._turn)
        self.peers = dict(peers or {})  # the identities of other engines, by name
        self.random: random.Random = _NodeRandom(self._turn)  # cryptographic, and decided by the seed in a simulation

    def now(self) -> float:
        """Returns the node's clock, in seconds since the Unix epoch. It never goes back, and it is virtual in a simulation."""
        return int(self._turn().ask({"do": "now"})[0]["ms"]) / 1000

    def sign(self, value: Any, *, type: str, context: str) -> Signed:
        """Like `Key.sign`, with the engine's own key. The node signs, so the program never has that key."""
        labels, body = request_to_sign(value, type, context)
        [answer] = self._turn().ask({"do": "sign", **labels, "msgpack": body})
        return Signed(unpack(answer["msgpack"])[0])

    def set_timer(self, name: str, seconds: float, *message: Any) -> None:
        """Sends the engine this message once, after `seconds`, or when it next runs after that. The message begins with
        the name of a handler. Replaces the timer of the same name."""
        self._turn().add({"do": "set_timer", "name": text_of(name, "a name"), "delay_ms": milliseconds(seconds),
                          "msgpack": pack(message, None, ENVELOPE_BYTES_MAX)})

    def cancel_timer(self, name: str) -> None:
        """Cancels the timer of this name, if there is one."""
        self._turn().add({"do": "cancel_timer", "name": text_of(name, "a name")})

    def send(self, engine: str | Identity, protocol: str, *message: Any, handler: str | None = None) -> None:
        """Sends a reliable one-way message to the engine with this identity, when the turn has committed."""
        self._turn().add({"do": "send", "to": str(engine), "protocol": text_of(protocol, "a protocol"), "reliable": True,
                          "msgpack": pack(message, handler)})

    def broadcast(self, engines: Iterable[str | Identity], protocol: str, *message: Any, handler: str | None = None) -> None:
        """Like `send`, to each of these engines, such as `Committee.others`. It never fails because of a receiver. If one is too
        far behind, the node drops its oldest broadcasts."""
        step = {"do": "send", "protocol": text_of(protocol, "a protocol"), "reliable": True, "broadcast": True,
                "msgpack": pack(message, handler)}
        for engine in engines:
            self._turn().add({**step, "to": str(engine)})

    def send_to_peers(self, protocol: str, *message: Any, handler: str | None = None) -> None:
        """Broadcasts to each of `peers`."""
        self.broadcast(self.peers.values(), protocol, *message, handler=handler)

    def publish(self, topic: str | Topic, *event: Any, handler: str | None = None) -> None:
        """Publishes an event in the engine's name, when the turn has committed. It reaches a kept topic exactly once, unless
        an older backup of the engine is restored. It reaches any other topic at least once."""
        self._turn().add({"do": "publish", "topic": str(getattr(topic, "identity", topic)),
                          "msgpack": pack(event, handler, ENVELOPE_BYTES_MAX)})

    def domain(self, domain: str | Identity | Domain) -> DomainValues:
        """Returns the values of a domain. Writing needs the rights of the node's owner, which client.sock lacks."""
        return DomainValues(self._turn, str(getattr(domain, "identity", domain)))

    def given_up(self) -> Iterator[GivenUp]:
        """Yields the dead letters: messages that were refused for good, or not confirmed for seven days."""
        after = 0
        while page := self._turn().ask({"do": "given_up", "after": after}):
            for m in page:
                yield GivenUp(m["number"], m["receiver"], m["protocol"], unpack(m["msgpack"]), m["reason"], m["in_doubt"])
            after = page[-1]["number"]

    def hold_failed_objects(self) -> None:
        """If the handler of an object raises anything but a `hanse.Error`, the engine tries the message again with growing pauses
        instead of making it a dead letter. The key's later messages wait meanwhile, and other keys go on. Call it in the constructor."""
        self._turn().add({"do": "hold_failed_objects"})
        self._holds_failed_objects = True

    def on_given_up(self, *message: Any) -> None:
        """Sends the engine this message whenever it has a new dead letter. Call it in the constructor."""
        self._turn().add({"do": "on_given_up", "msgpack": pack(message, None, ENVELOPE_BYTES_MAX)})

    def send_again(self, number: int) -> None:
        """Sends the dead letter with this number again."""
        self._turn().add({"do": "send_again", "number": operator.index(number)})

    def drop_given_up(self, number: int) -> None:
        """Deletes the dead letter with this number."""
        self._turn().add({"do": "drop_given_up", "number": operator.index(number)})

    def subscribe(self, topic: str | Topic, history: int = 0, *, handlers: Sequence[str], on_gap: str | None = None,
                  wait_for_replicas: bool = True) -> None:
        """Makes the events of a topic messages of the engine. Call it in the constructor. The first time, the engine gets
        `history` earlier events; later it continues after the last one that it has committed.

        The events reach only the methods that `handlers` names. The engine's stated rules and the node's bans hold for their
        publishers. The node logs `event_refused` for an event that they refuse.

        `on_gap` names a method that gets a `Gap` in place of events that the engine will never get. It runs as a turn, and
        takes no caller. Begin its name with "_", so that no message reaches it. `Topic.subscribe` explains `wait_for_replicas`."""
        step = {"do": "subscribe", "topic": str(getattr(topic, "identity", topic)), "history": operator.index(history),
                "handlers": self._handler_names(handlers), "wait_for_replicas": bool(wait_for_replicas)}
        if on_gap is not None:
            step["on_gap"] = text_of(on_gap, "the name of a method")
            self._gap_methods.add(on_gap)
        self._turn().add(step)

    def unsubscribe(self, topic: str | Topic) -> None:
        """Ends a subscription, and forgets which events the engine has had."""
        self._turn().add({"do": "unsubscribe", "topic": str(getattr(topic, "identity", topic))})

    def grant(self, party: str, handlers: Sequence[str]) -> None:
        """Like `Engine.grant`. The grant is part of the turn, and outlasts a restart."""
        self._turn().add({"do": "grant", "party": text_of(party, "an identity"), "handlers": self._handler_names(handlers)})

    def _handler_names(self, handlers: Sequence[str]) -> list[str]:
        names = names_of_handlers(handlers)
        self._unchecked_names.update(names)
        return names

    def event(self, name: str, /, **fields: object) -> None:
        """Reports an event in the node's log and metrics, when the turn has committed."""
        self._turn().add({"do": "event", "name": text_of(name, "a name"), "fields": texts_of(fields)})

    def _turn(self) -> Turn:
        turn = Turn.current()
        if turn is not self._own_turn:
            raise Error("permission_denied", "use a durable engine's context in its own constructor and handlers only")
        return turn


class DurableEngine(Engine):
    """`Node.durable_engine` makes it. Its handlers run one at a time, in a thread of the engine's own."""

    def __init__(self, link: Link, make: Callable[[Context], Any], protocols: Sequence[str], name: str, options: Line,
                 named: dict[str, Engine], peers: Mapping[str, str]):
        super().__init__(link, object(), protocols, name, {**options, "durable": True}, named)
        self._make = make
        self._state: Any = None
        self._context = Context(peers)
        self._turns: queue.SimpleQueue[Turn | None] = queue.SimpleQueue()  # None ends the thread
        self._open_turn: Turn | None = None
        threading.Thread(target=self._run, name=f"hanse engine {name}", daemon=True).start()

    def remote(self, engine: Receiver, protocol: str = "", *, timeout: float = 10.0, reliable: bool = False,
               idempotency_key: int | None = None, hedged: bool = False) -> Remote:
        raise Error("permission_denied", "a durable engine sends in its handlers, with context.send()")

    def _called(self, session: Session, call: Line) -> None:
        if "refused" in call:  # only a simulated node says so
            if (why := error_in(call)).code in ("bad_value", "bad_type", "too_long"):
                report_failure(BadValue(why.code, f'the node refuses the step "{call["refused"]}" of a turn: {why.detail}'))
            return
        if "read" in call:
            assert self._open_turn
            self._open_turn.replies.put(call["read"])
            return
        if not self._open_turn or self._open_turn.session is not session:
            session.channel.ended.add_done_callback(lambda _: self._end_reads(session))
        if self._open_turn:
            self._end_reads(self._open_turn.session)
        self._open_turn = Turn(session, call["turn"])
        self._turns.put(self._open_turn)

    def _end_reads(self, session: Session) -> None:
        if self._open_turn and self._open_turn.session is session:
            self._open_turn.replies.put({"ended": True, "error": {"code": "link_closed", "detail": "the turn was undone"}})

    def _end(self) -> None:
        super()._end()
        if self._open_turn:
            self._end_reads(self._open_turn.session)
        self._turns.put(None)

    def _run(self) -> None:
        intact_in = None  # the session whose last turn was undone without a handler, so that the state need not be made again
        while (turn := self._turns.get()) and not self._failure:
            message = turn.message
            self._context._own_turn = turn
            self._context._unchecked_names.clear()
            turn.holds_failed_objects = self._context._holds_failed_objects
            deadlines.enter(message)
            keeps_state, intact_in = "start" in message and intact_in is turn.session, None
            with turn:
                try:
                    commit: Line = {"do": "commit", "msgpack": pack_answer(None if keeps_state else self._perform(message))}
                    self._handlers.check_names(self._context._unchecked_names, "a subscription or a grant")
                    if "start" in message:
                        commit["handlers"] = self._handlers.names()
                    if "start" in message and self._handlers.refuses_late_requests:
                        commit["refuses_late"] = True
                    if message.get("brings_objects"):
                        commit["object_handlers"] = list(self._handlers.of_objects())
                    turn.add(commit)
                except deadlines.Late as e:  # no handler has run, so there is nothing to undo
                    turn.add({"do": "commit", **self._why_of(e)})
                except BaseException as e:  # the node waits for the end of each turn
                    log_failure(e, self.name, message, not message.get("one_way"))
                    self._report_own_misfit(e, message)
                    abort: Line = {"do": "abort", **self._why_of(e)}
                    if isinstance(e, Unhandled) and message.get("is_event") and self._handlers.are_named_by(message):
                        abort["names_handler"] = True  # so the event counts as failed
                    turn.add(abort)
                    intact_in = turn.session if isinstance(e, Unhandled) else None

    def _report_own_misfit(self, failure: BaseException, message: Line) -> None:
        """A message that fits no handler is its sender's mistake. For a timer, that is this program."""
        is_own = message.get("from") == self._context.identity and "to" not in message
        if is_own and isinstance(failure, Unhandled) and failure.code == "schema_mismatch":
            body = unpack(message["msgpack"])
            report_failure(BadValue(failure.code, f"the engine's own timer or message {body!r:.200} fits no handler: {failure.detail}"))

    def _why_of(self, failure: BaseException) -> Line:
        return why_of(failure) | {"outcome": outcome_of_raising(failure)}

    def _perform(self, message: Line) -> Any:
        if "start" not in message:
            self._context.destination = message.get("to", self._context.identity)
            if "gap" in message:
                self._gap_method(message["handler"])(Gap(topic=message["to"], **message["gap"]))
                return None
            if "object" in message and isinstance(self._handlers, ObjectHandlers):
                return self._handlers.run_own(message)
            return self._handlers.answer(message, self._rules)
        self._context.identity = message["identity"]
        self._context._gap_methods.clear()
        self._state = self._make(self._context)
        self._handlers = ObjectHandlers(self._state)
        for name in sorted(self._context._gap_methods):
            self._gap_method(name)
        self._handlers.check_rules(self._rules)
        self._take_rules(message)
        for name in self._handlers.that_await():
            raise BadType("bad_type", f"the handler {name} of a durable engine is async; a turn cannot await")
        return None

    def _gap_method(self, name: str) -> Callable[[Gap], object]:
        method: Callable[[Gap], object] | None = getattr(self._state, name, None)
        if not callable(method) or inspect.iscoroutinefunction(method):
            raise BadValue("bad_value", f'on_gap names "{name}", but the engine has no such method, or the method is async')
        return method
