"""Runs an object's methods for the messages of an engine, and reports their failures."""

from __future__ import annotations

import functools
import inspect
import logging
from collections.abc import Callable, Collection, Iterable
from typing import Any

from . import deadlines
from .connection import Line
from .declared import Signature
from .description import describe
from .errors import BadValue, Error, is_answer, leaves_of
from .values import DESCRIPTION_PROTOCOL, msgpack, pack_results, unpack_checked

log = logging.getLogger("hanse")

_DESCRIPTION_PREFIX = DESCRIPTION_PROTOCOL.partition("/")[0] + "/"
_NO_RESULTS = pack_results(())


class Unhandled(Error):
    """A message fits no handler, so the engine's own code has not run."""


class _Handler:
    """A method that answers calls. Its arguments are converted to the types that it declares."""

    def __init__(self, method: Callable[..., Any]):
        self.method = self.call = method
        self.signature = Signature(method)
        self.awaits = inspect.iscoroutinefunction(method)

    def __call__(self, caller: str, values: list[Any]) -> Any:
        try:
            values = self.signature.read(values)
        except (TypeError, ValueError) as e:
            raise Unhandled(e.code, e.detail) if isinstance(e, Error) else Unhandled("schema_mismatch", str(e)) from None
        try:
            return self.call(caller, *values)
        except TypeError as e:
            if e.__traceback__ and e.__traceback__.tb_next:
                raise  # by the handler
            raise Unhandled("schema_mismatch", str(e)) from None  # the arguments do not fit


def methods_of(state: Any) -> list[tuple[str, Any]]:
    """Returns an object's methods by name, without evaluating its properties."""
    names = (name for name in dir(state) if not isinstance(getattr(type(state), name, None), (property, functools.cached_property)))
    return [(name, member) for name in names if inspect.ismethod(member := getattr(state, name, None))]


def may_reach(message: Line, handler: str) -> bool:
    """An event reaches only the handlers that its subscription names."""
    return "handlers" not in message or handler in message["handlers"]


class Handlers:
    """The public methods of an object, and its `__call__`."""

    def __init__(self, state: Any):
        self._by_name = {name: _Handler(method) for name, method in methods_of(state) if not name.startswith("_") or name == "__call__"}
        self.refuses_late_requests = getattr(state, "refuses_late_requests", False) is True
        self._shedder = deadlines.LoadShedder() if self.refuses_late_requests else None

    def names(self) -> list[str]:
        return [name for name in self._by_name if name != "__call__"]

    def that_await(self) -> list[str]:
        return [name for name, handler in self._by_name.items() if handler.awaits]

    def answer(self, message: Line, with_rules: Collection[str]) -> Any:
        """Like `run`, but answers the request for the engine's description itself. Only an operator sees the handlers
        `with_rules`, because only the node knows whether they are open to the caller."""
        if not message.get("protocol", "").startswith(_DESCRIPTION_PREFIX):
            return self.run(message)
        if message.get("by_operator") and len(request := unpack_checked(message["msgpack"])) >= 3:
            for key, state in zip(request[1::2], request[2::2]):
                self.check_state(key, state)
            return len(request) // 2
        return self.description(with_rules, bool(message.get("by_operator")))

    def description(self, with_rules: Collection[str], by_operator: bool) -> str:
        return describe({name: handler.signature for name, handler in self._by_name.items() if by_operator or name not in with_rules},
                        self.of_objects() if by_operator else {}, with_rules)

    def are_named_by(self, message: Line) -> bool:
        """Returns whether a message begins with the name of a handler. The rest of its body need not be readable."""
        body = message["msgpack"]
        reader = msgpack.Unpacker(max_buffer_size=len(body), max_map_len=0)
        reader.feed(body)
        try:
            name = reader.unpack() if reader.read_array_header() else None
        except (ValueError, msgpack.UnpackException):
            return False
        return isinstance(name, str) and name != "__call__" and name in self._by_name and may_reach(message, name)

    def check_state(self, key: str, stored: bytes) -> None:
        """Raises "schema_mismatch" unless a handler declares a type for this state."""

    def of_objects(self) -> dict[str, Signature]:
        """Returns the methods that declare an object, with those that only its timers and conversations reach."""
        return {}

    def check_rules(self, rules: Line) -> None:
        """Raises "bad_config" if one of these rules of handlers would protect nothing. `__call__` may take any name."""
        methods = {name: handler.method for name, handler in self._by_name.items()}
        for name in (name for name, rule in rules.items() if rule != {"anybody": True}):
            if name not in methods and "__call__" not in methods:
                raise BadValue("bad_config", f'handler_callers names "{name}", but the engine\'s handlers are: {" ".join(methods)}. '
                                             'To end an earlier rule, give it {"anybody": True}')
            for other, method in methods.items():
                if method == methods.get(name) and other not in rules and other != "__call__":
                    raise BadValue("bad_config", f'the handler "{name}" is also called "{other}"; give both names a rule')

    def run(self, message: Line) -> Any:
        """Returns what the message's handler returns."""
        try:
            body = unpack_checked(message["msgpack"])
        except Error as e:
            raise Unhandled(e.code, e.detail) from None
        is_named = bool(body) and isinstance(body[0], str) and body[0] in self._by_name and body[0] != "__call__"
        name = body[0] if is_named else "__call__"
        if name not in self._by_name:
            raise Unhandled("schema_mismatch", "the engine has no such handler")
        if not may_reach(message, name):
            raise Unhandled("schema_mismatch", f'the subscription does not list the handler "{name}"')
        return self._call(self._by_name[name], message, body[1:] if is_named else body)

    def check_names(self, names: Iterable[str], naming: str) -> None:
        """Raises "bad_value" for a name that is no handler. `naming` is the thing that has the names."""
        for name in (name for name in names if name not in self._by_name):
            raise BadValue("bad_value", f'{naming} names "{name}", but the engine\'s handlers are: {" ".join(self._by_name)}')

    def _call(self, handler: _Handler, message: Line, values: list[Any]) -> Any:
        if not self._shedder or "timeout_ms" not in message:
            return handler(message["from"], values)
        if handler.awaits:
            return self._shedder.run(message, handler(message["from"], values))
        with self._shedder.timing(message):
            return handler(message["from"], values)


def pack_answer(result: Any) -> bytes:
    if result is None:
        return _NO_RESULTS
    try:
        return pack_results(result if isinstance(result, tuple) else (result,))
    except Error as e:
        raise BadValue("engine_error", f"hanse.Error: the result cannot be sent: {e.detail}") from None


failure_watchers: list[Callable[[BaseException], None]] = []  # unlike a log, no setting of the program silences them


def report_failure(failure: BaseException) -> None:
    for watch in failure_watchers:
        watch(failure)


def log_failure(failure: BaseException, engine: str, message: Line, is_awaited: bool) -> None:
    """Logs a handler's exception with its traceback. An `Error` is an answer, and matters only if nobody waits for it."""
    level = logging.ERROR if not is_answer(failure) else logging.DEBUG if is_awaited else logging.WARNING
    when = f"on a message of {message['protocol']} from {message['from']}" if "from" in message else "to start"
    report_failure(failure)
    log.log(level, "the engine %s has failed %s", engine, when, exc_info=failure)


def why_of(failure: BaseException) -> Line:
    """Returns the error that the caller gets. Of a group of answers, that is the first, as with `asyncio.gather`."""
    if is_answer(failure):
        failure = leaves_of(failure)[0]
    why = failure if isinstance(failure, Error) else Error("engine_error", f"{type(failure).__name__}: {failure}")
    return {"code": _short(why.code), "detail": _short(why.detail)}


def outcome_of_raising(failure: BaseException) -> str:
    """Returns the outcome of a call whose handling has raised this. The outcome of an error that a handler passes on does not count."""
    return "unhandled" if isinstance(failure, (Unhandled, deadlines.Late)) else "failed"


def _short(text: object) -> str:
    """Returns as much of a text as fits an error on the wire."""
    return str(text).encode(errors="backslashreplace")[:500].decode(errors="ignore")
