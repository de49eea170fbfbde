"""Durable objects: one for each key inside a durable engine, with a state, timers, and workflows that survive a crash."""

from __future__ import annotations

import dataclasses
import hashlib
import inspect
import operator
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Generic, TypeVar

from .connection import Line
from .declared import ObjectKey, Signature, read_as
from .errors import BadType, BadValue, Error, with_outcome
from .handlers import Handlers, Unhandled, methods_of, why_of
from .kinds import StoredMemo
from .states import StoredState, misfit_of
from .turns import Turn, milliseconds, text_of
from .values import ENVELOPE_BYTES_MAX, Identity, identity_bytes, pack, pack_results, unpack

State = TypeVar("State")
Engines = Iterable[str | Identity] | Mapping[str, str | Identity]


class Failure(Error):
    """The outcome of a durable call that has no answer. It is false, so that a condition cannot take it for a yes."""

    def __bool__(self) -> bool:
        return False


@dataclasses.dataclass
class Promise:
    """The right to answer a caller once, in any later turn. Keep it in the object's state. It is false if no caller waits,
    and then answering does nothing."""

    key: str = ""
    number: int = 0

    def __bool__(self) -> bool:
        return self.number != 0

    def send(self, *results: Any) -> None:
        """Answers the caller with these results."""
        self._answer({"msgpack": pack_results(results, ENVELOPE_BYTES_MAX)})

    def fail(self, why: Exception) -> None:
        """Answers the caller with this error."""
        self._answer(why_of(why))

    def _answer(self, outcome: Line) -> None:
        if self:
            Turn.current().add({"do": "answer", "key": self.key, "number": self.number, **outcome})
        self.key, self.number = "", 0


class Conversation:
    """A step of a workflow: the durable calls that an object is about to make. Nothing is sent before `then`."""

    def __init__(self, asker: Object[Any], questions: list[Line], options: Line):
        self._asker = asker
        self._calls = questions
        self._options = options

    def safe_to_repeat(self) -> Conversation:
        """Declares that these calls do no harm if they are handled several times. After an exception, a doubt or an error that may
        pass, each is then sent again with growing pauses, until it has another outcome or the wait is over."""
        return Conversation(self._asker, [{**call, "safe_to_repeat": True} for call in self._calls], self._options)

    def then(self, handler: Callable[..., Any], *arguments: Any, timeout: float | None = None) -> None:
        """Names the method that runs exactly once when the wait is over. It takes the object, these arguments, and for each
        durable call its result or a `Failure`. A call that is still open after `timeout` seconds, or after seven days, is
        withdrawn. Its failure is "cancelled" if no handler has taken it, and "in_doubt" if one has, or if its engine is silent."""
        step: Line = {"do": "ask", "questions": self._calls, **self._options,
                **self._asker._own_call(handler, arguments, len(self._calls))}
        self._asker._add(step if timeout is None else {**step, "timeout_ms": milliseconds(timeout)})


class Object(Generic[State]):
    """A handler that declares `hanse.Object[State]` after the caller gets the object whose key is at that place in the
    message. A method whose name begins with "_" takes no caller, and only the object's timers and workflows reach it.
    A new object has the state `State()`. The object is valid until the handler returns."""

    _stands_for_key = True

    def __init__(self, key: str, state: State, handlers: ObjectHandlers):
        self.key = key
        self.state = state
        self._handlers = handlers
        self._turn: Turn | None = Turn.current()
        self._is_done = False

    def done(self) -> None:
        """Erases the object with its timers and workflows when the handler returns. The next message makes a new one."""
        self._check()
        self._is_done = True

    def postpone(self) -> None:
        """Keeps the message, and handles it again after the object's state has changed, before any newer message. What the
        handler returns now is ignored."""
        self._check().postpone()

    def wait_in_line(self) -> None:
        """As `postpone`, but the message is not tried again while an earlier one waits in line. So a change of the state
        costs the same however many wait, as they do for a lock."""
        self._check().postpone(in_line=True)

    def answer_later(self) -> Promise:
        """Takes the right to answer the message. What the handler returns now is ignored."""
        number = self._check().promise()
        return Promise(self.key, number) if number else Promise()

    def set_timer(self, name: str, seconds: float, handler: Callable[..., Any], *arguments: Any) -> None:
        """Runs a method of the engine for this object once, after `seconds`. Replaces the timer of the same name."""
        self._add({"do": "set_object_timer", "name": text_of(name, "a name"), "delay_ms": milliseconds(seconds),
                   **self._own_call(handler, arguments, 0)})

    def cancel_timer(self, name: str) -> None:
        """Cancels the object's timer of this name, if there is one."""
        self._add({"do": "cancel_object_timer", "name": text_of(name, "a name")})

    def ask(self, engine: str | Identity, protocol: str, *message: Any, handler: str | None = None) -> Conversation:
        """Prepares a durable call to the engine with this identity."""
        return self.ask_each([engine], protocol, *message, handler=handler)

    def ask_each(self, engines: Engines, protocol: str, *message: Any, handler: str | None = None) -> Conversation:
        """Prepares the same durable call to each of these engines, which may be `context.peers`."""
        call = {"protocol": text_of(protocol, "a protocol"), "msgpack": pack(message, handler)}
        return Conversation(self, [{"to": str(engine), **call} for engine in _identities(engines)], {})

    def all(self, *questions: Conversation) -> Conversation:
        """Waits until each durable call has an answer or a failure."""
        if any(part._options for part in questions):
            raise BadValue("bad_value", "enough() applies to all durable calls of a wait, not to some of them")
        return Conversation(self, [call for part in questions for call in part._calls], {})

    def enough(self, count: int, *questions: Conversation) -> Conversation:
        """Waits until `count` durable calls have answers, or until too many have failed for that."""
        return Conversation(self, self.all(*questions)._calls, {"enough": operator.index(count)})

    def _own_call(self, handler: Callable[..., Any], arguments: tuple[Any, ...], outcomes: int) -> Line:
        name = self._handlers.name_of(handler, len(arguments) + outcomes)
        return {"handler": name, "msgpack": pack_results(arguments, ENVELOPE_BYTES_MAX)}

    def _add(self, step: Line) -> None:
        self._check().add(step)

    def _check(self) -> Turn:
        if not self._turn or self._is_done:
            raise Error("permission_denied", f'the object "{self.key}" is done' if self._turn else
                        "an object is valid only in the handler that has got it")
        return self._turn


def engine_for(key: str, engines: Engines) -> str:
    """Returns the engine that has the object with this key. All callers with the same engines get the same one, also in C++."""
    def weight(engine: str | Identity) -> bytes:
        return hashlib.blake2b(identity_bytes(engine) + key.encode(), digest_size=32).digest()

    return str(max(_identities(engines), key=weight))


def _identities(engines: Engines) -> list[str | Identity]:
    if isinstance(engines, (str, bytes)):
        raise BadType("bad_type", "give a list of engines, not one engine")
    return [engines[name] for name in sorted(engines)] if isinstance(engines, Mapping) else list(engines)


class ObjectHandlers(Handlers):
    """The methods of a durable engine. Those that declare an `Object` get one."""

    def __init__(self, state: Any):
        super().__init__(state)
        self._of_objects: dict[str, tuple[Callable[..., Any], Signature]] = {}
        for name, method in methods_of(state):
            if name.startswith("__"):
                continue
            signature = Signature(method, has_caller=not name.startswith("_"))
            if signature.arguments and isinstance(signature.arguments[0], ObjectKey):
                signature.arguments[0].check(name)
                self._of_objects[name] = method, signature
                if name in self._by_name:
                    self._by_name[name].call = self._for_callers(method, signature, signature.arguments[0])

    def that_await(self) -> list[str]:
        own = [name for name, (method, _) in self._of_objects.items() if inspect.iscoroutinefunction(method)]
        return super().that_await() + own

    def of_objects(self) -> dict[str, Signature]:
        return {name: signature for name, (_, signature) in self._of_objects.items()}

    def check_state(self, key: str, stored: bytes) -> None:
        declared = [signature.arguments[0] for signature in self.of_objects().values()]
        kinds = [first.state for first in declared if isinstance(first, ObjectKey)]
        if kinds and all(misfit_of(kind, stored, is_strict=False) for kind in kinds):
            raise Unhandled("schema_mismatch", f'the state of "{key}" does not fit the engine\'s type: '
                                               f"{misfit_of(kinds[0], stored)}; correct its line")

    def name_of(self, handler: Callable[..., Any], values: int) -> str:
        """Returns the name under which a timer or a conversation stores a method that gets so many values."""
        name = next((name for name, (method, _) in self._of_objects.items() if method == handler), None)
        if name is None:
            raise BadType("bad_type", f"{handler!r} is no method of this engine that declares a hanse.Object")
        try:
            self._of_objects[name][1].check_count(values + 1)
        except TypeError as e:
            raise BadType("bad_type", f"{name} cannot take the object and {values} more values: {e}") from None
        return name

    def run_own(self, message: Line) -> None:
        """Runs a timer or a continuation."""
        name, values = message["handler"], unpack(message["msgpack"])
        try:
            if name not in self._of_objects:
                raise ValueError("the engine has no such method any more")
            method, signature = self._of_objects[name]
            self.name_of(method, len(values) + len(message["outcomes"]))
            key, *values = signature.read([message["object"], *values], StoredMemo)
        except (TypeError, ValueError) as e:
            raise BadValue("schema_mismatch", f'the object "{message["object"]}" cannot go on with "{name}": {e}') from None
        values += [_outcome(item, signature, 1 + len(values) + i) for i, item in enumerate(message["outcomes"])]
        caller = () if name.startswith("_") else (message["from"],)
        self._run(key, signature.arguments[0], lambda o: method(*caller, o, *values))

    def _for_callers(self, method: Callable[..., Any], signature: Signature, declared: ObjectKey) -> Callable[..., Any]:
        def call(caller: str, *values: Any) -> Any:
            try:
                signature.check_count(len(values))
            except TypeError as e:
                raise Unhandled("schema_mismatch", str(e)) from None
            if not values or not isinstance(key := values[0], str):
                raise Unhandled("schema_mismatch", "the first value after the handler's name is the object's key, which is text")
            return self._run(key, declared, lambda o: method(caller, o, *values[1:]))

        return call

    def _run(self, key: str, declared: Any, handle: Callable[[Object[Any]], Any]) -> Any:
        turn = Turn.current()
        try:
            stored = turn.open_object(key)
        except Error as e:
            if e.code not in ("table_full", "rate_limited"):
                raise
            raise Unhandled(e.code, e.detail) from None  # the message has no quota to wait
        if stored is None:
            return None
        state = StoredState(key, declared, stored)
        o = Object(key, state.value, self)
        try:
            result = handle(o)
        finally:
            o._turn = None
        change = None if o._is_done else state.change_to(o.state)
        turn.add({"do": "close_object", "done": o._is_done, **({"msgpack": change} if change else {})})
        return result


def _outcome(item: Line, signature: Signature, position: int) -> Any:
    if "error" in item:
        why = item["error"]
        return with_outcome(Failure(why["code"], why.get("detail", "")), why.get("outcome", "in_doubt"))
    try:
        results = unpack(item["msgpack"])
        kind, result = signature.kind_at(position), results[0] if len(results) == 1 else results or None
        if not kind.fit(result, {}):
            raise TypeError(f"expected {kind.name}, found {type(result).__name__}")
        return read_as(kind, result)
    except (Error, TypeError, ValueError) as e:
        return Failure("in_doubt", f"the durable call was handled, but its answer cannot be read: {e}")
