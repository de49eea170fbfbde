"""Engines in this program, and calls to engines anywhere."""

from __future__ import annotations

import asyncio
import functools
import inspect
import itertools
import secrets
import typing
from collections.abc import Awaitable, Callable, Generator, Sequence
from typing import Any

from .connection import RETRY_SECONDS, Channel, Connection, Line, Link, encode, error_in
from .errors import BadValue, Error
from .values import EVENT_BYTES_MAX, MESSAGE_BYTES_MAX, Identity, pack, pack_results, reader_for, unpack

EVENT_PROTOCOL = "event/1.0"  # topics accept any protocol, but only this one for large events
ADVERT_SECONDS = 2.0  # how long to wait for the advert of a new engine
CLOSE_SECONDS = 5.0  # how long to wait for the node to end an engine
TIMEOUT_SECONDS_MAX = 3600.0  # the longest life of a message
CALLS_MAX = 4096  # the node refuses more calls at once; others wait here
LINE_BYTES = 1 << 20  # longer lines are split


class _Session:
    """The channel of an engine in one connection. Both sides send calls, and answers with the ids of the calls."""

    def __init__(self, connection: Connection, request: Line, called: Callable[[_Session, Line], None]):
        self._loop = asyncio.get_running_loop()
        self._called = called
        self._output: dict[str, list[bytes]] = {"answers": [], "calls": []}
        self._output_bytes = 0
        self._calls: dict[int, asyncio.Future[Line | Error]] = {}
        self._ids = itertools.count(1)
        self._room = asyncio.Semaphore(CALLS_MAX)
        self.connection = connection
        self.announced: asyncio.Future[Line] = self._loop.create_future()
        self.channel: Channel = connection.open(request, self._take)
        self.channel.ended.add_done_callback(self._end)

    @property
    def failure(self) -> Error:
        """Why the channel has ended."""
        why = self.channel.ended.result()
        assert isinstance(why, Error)
        return why

    async def call(self, call: Line) -> Line:
        """Returns the answer. A cancelled call keeps its room until the node has answered it."""
        await self._room.acquire()
        try:
            if self.channel.ended.done():
                raise self.failure
            number = next(self._ids)
            self.add("calls", {**call, "id": number})
        except Error:
            self._room.release()
            raise
        answer = self._calls[number] = self._loop.create_future()
        outcome = await answer
        if isinstance(outcome, Error):
            raise outcome
        return outcome

    def add(self, kind: str, item: Line) -> None:
        """Adds an item to the next line, which is sent at the end of this turn of the event loop."""
        text = encode(item)
        if self._output_bytes == 0:
            self._loop.call_soon(self.flush)
        elif self._output_bytes + len(text) > LINE_BYTES:
            self.flush()
        self._output[kind].append(text)
        self._output_bytes += len(text)

    def flush(self) -> None:
        if self._output_bytes == 0:
            return
        lists = (b'"%b":[%b]' % (kind.encode(), b",".join(items)) for kind, items in self._output.items() if items)
        self.connection.write(b'{"channel":%d,%b}' % (self.channel.number, b",".join(lists)))
        self._output = {"answers": [], "calls": []}
        self._output_bytes = 0

    def _take(self, line: Line) -> None:
        if "identity" in line:
            self.announced.set_result(line)
        for answer in line.get("answers", ()):
            self._settle(answer["id"], error_in(answer) if "error" in answer else answer)
        for call in line.get("calls", ()):
            self._called(self, call)
        if "turn" in line or "read" in line:  # for a durable engine
            self._called(self, line)

    def _settle(self, number: int, outcome: Line | Error) -> None:
        answer = self._calls.pop(number, None)
        if answer is None:
            return
        self._room.release()
        if not answer.done():
            answer.set_result(outcome)

    def _end(self, _: object) -> None:
        for number in list(self._calls):
            self._settle(number, self.failure)


class Engine:
    """An engine in this program. `Node.engine` makes it. It returns with the same identity when its node restarts."""

    def __init__(self, link: Link, handlers: Any, protocols: Sequence[str], name: str, durable: bool = False):
        self._link = link
        self._handlers = _handlers_of(handlers)
        self._running: set[asyncio.Task[None]] = set()
        self._session: _Session | None = None
        self._announcement: Line = {}
        self._settled = asyncio.Event()  # set unless the engine is connecting
        self._failure: Error | None = None
        self.protocols = tuple(protocols)
        key = {"name": name} if name else {"seed": secrets.token_hex(32)}
        request: Line = {"command": "host_engine", "protocols": self.protocols, "msgpack": True, **key}
        if durable:
            request["durable"] = True
        self._hosting = link.loop.create_task(self._host(request))

    def __await__(self) -> Generator[Any, None, Engine]:
        yield from self._connected().__await__()
        return self

    @property
    def identity(self) -> str:
        """The engine's identity. Await the engine first."""
        return str(self._announced()["identity"])

    @property
    def address(self) -> str:
        """What other nodes need to call the engine, as one text: "hengine1…". Await the engine first."""
        return str(self._announced().get("address", ""))

    def remote(self, engine: str | Identity | Engine, protocol: str = "", *, timeout: float = 10.0,
               reliable: bool = False) -> Remote:
        """Like `Node.remote`, but this engine is the caller."""
        return Remote(self, engine, protocol, timeout, reliable)

    async def serve(self) -> None:
        """Answers calls until the node stops the engine, or ends and does not come back. Then raises the reason."""
        await asyncio.wait([self._hosting])
        await self._connected()

    def _announced(self) -> Line:
        if not self._announcement:
            raise self._failure or Error("not_found", "the engine has no identity yet; await it first")
        return self._announcement

    async def _connected(self) -> _Session:
        while not self._failure:
            await self._settled.wait()
            if self._session and not self._session.channel.ended.done():
                return self._session
            await asyncio.sleep(0)  # `_host` is about to see the end
        raise self._failure

    async def _host(self, request: Line) -> None:
        try:
            while True:
                self._session = await self._open(request)
                self._announcement = self._session.announced.result()
                self._settled.set()
                await asyncio.wait([self._session.channel.ended])
                self._settled.clear()
                if self._session.failure.code != "link_closed":
                    raise self._session.failure
        except Error as e:
            self._failure = e
        finally:
            self._failure = self._failure or Error("cancelled", "the program has ended the engine")
            self._settled.set()

    async def _open(self, request: Line) -> _Session:
        deadline = self._link.loop.time() + self._link.patience
        # After a lost connection, the node may still have the engine, or be crowded by other programs that return.
        passing = ("link_closed", "already_exists", "table_full") if self._announcement else ("link_closed",)
        while True:
            session = _Session(await self._link.connection(), request, self._called)
            either: list[asyncio.Future[Any]] = [session.announced, session.channel.ended]
            await asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED)
            if session.announced.done():
                return session
            if session.failure.code not in passing or self._link.loop.time() >= deadline:
                raise session.failure
            await asyncio.sleep(RETRY_SECONDS)

    async def _close(self) -> None:
        """Sends the last answers, and waits until the engine's name is free."""
        self._hosting.cancel()
        self._failure = self._failure or Error("cancelled", "the program has ended the engine")
        self._settled.set()
        if self._session:
            self._session.flush()
            self._session.connection.cancel(self._session.channel)
            await asyncio.wait([self._session.channel.ended], timeout=CLOSE_SECONDS)

    def _called(self, session: _Session, call: Line) -> None:
        try:
            result = self._handle(call["from"], unpack(bytes.fromhex(call["msgpack"])))
        except (Exception, asyncio.CancelledError) as e:
            result = e
        if not inspect.isawaitable(result):
            _answer(session, call, result)
            return
        task = self._link.loop.create_task(_answer_later(session, call, result))
        self._running.add(task)  # the event loop keeps no reference
        task.add_done_callback(self._running.discard)

    def _handle(self, caller: str, body: list[Any]) -> Any:
        if body and isinstance(body[0], str) and body[0] in self._handlers:
            return self._handlers[body[0]](caller, body[1:])
        if "__call__" in self._handlers:
            return self._handlers["__call__"](caller, body)
        raise Error("schema_mismatch", "the engine has no such handler")


async def _answer_later(session: _Session, call: Line, result: Awaitable[Any]) -> None:
    try:
        _answer(session, call, await result)
    except Exception as e:
        _answer(session, call, e)
    except asyncio.CancelledError:
        _answer(session, call, Error("in_doubt", "the handler was cancelled"))
        raise


def _answer(session: _Session, call: Line, result: Any) -> None:
    if "id" not in call:
        return  # the caller expects no answer
    if not isinstance(result, BaseException):
        try:
            session.add("answers", {"id": call["id"], "msgpack": _pack_answer(result).hex()})
            return
        except Error as e:
            result = e
    session.add("answers", {"id": call["id"], "error": _why(result)})


def _pack_answer(result: Any) -> bytes:
    try:
        return pack_results(() if result is None else result if isinstance(result, tuple) else (result,))
    except Error as e:
        raise Error("engine_error", f"hanse.Error: the result cannot be sent: {e.detail}") from None


def _why(failure: BaseException) -> Line:
    why = failure if isinstance(failure, Error) else Error("engine_error", f"{type(failure).__name__}: {failure}")
    return {"code": _short(why.code), "detail": _short(why.detail)}


def _short(text: object) -> str:
    """Returns as much of a text as fits an error on the wire."""
    return str(text).encode(errors="backslashreplace")[:500].decode(errors="ignore")


class _Handler:
    """A method that answers calls. Its arguments are converted to the types that it declares."""

    def __init__(self, method: Callable[..., Any]):
        self._method = method
        hints = typing.get_type_hints(method)
        self._readers = [reader_for(hints.get(name)) for name in list(inspect.signature(method).parameters)[1:]]

    def __call__(self, caller: str, values: list[Any]) -> Any:
        try:
            values[: len(self._readers)] = [read(value) for read, value in zip(self._readers, values)]
        except (TypeError, ValueError) as e:
            raise Error("schema_mismatch", str(e)) from None
        try:
            return self._method(caller, *values)
        except TypeError as e:
            if e.__traceback__ and e.__traceback__.tb_next:
                raise  # by the handler
            raise Error("schema_mismatch", str(e)) from None  # the arguments do not fit


def _handlers_of(state: Any) -> dict[str, _Handler]:
    return {n: _Handler(m) for n, m in inspect.getmembers(state, inspect.ismethod) if not n.startswith("_") or n == "__call__"}


class Remote:
    """An engine to call. `await remote.add(3)` calls its handler `add`, `await remote("text")` the one without a name."""

    def __init__(self, caller: Engine, engine: str | Identity | Engine, protocol: str, timeout: float, reliable: bool):
        self._caller = caller
        self._engine: Engine | str = engine if isinstance(engine, Engine) else str(engine)
        self._protocol = protocol
        self._timeout = timeout
        self._reliable = reliable
        self._finding = asyncio.Lock()  # calls that begin together share one look-up, and keep their order
        self._found: tuple[_Session, Line] | None = None  # a node that restarts may forget the way to the engine
        self._not_found: Error | None = None

    def __getattr__(self, name: str) -> Callable[..., Awaitable[Any]]:
        if name.startswith("_"):
            raise AttributeError(name)
        return functools.partial(self, name)

    async def __call__(self, *values: Any, handler: str | None = None) -> Any:
        """Returns None, one value, or a tuple of several. `handler` chooses among handlers of a C++ engine that the values
        fit; the error lists their names. Raises `Error`."""
        body = pack(values, handler, EVENT_BYTES_MAX if self._protocol == EVENT_PROTOCOL else MESSAGE_BYTES_MAX)
        if not isinstance(self._timeout, (int, float)) or self._timeout != self._timeout:
            raise BadValue("bad_value", f"the timeout is {self._timeout!r}; give a number of seconds")
        timeout = min(max(self._timeout, 0.001), TIMEOUT_SECONDS_MAX)
        session, address = await self._route()
        try:
            async with asyncio.timeout(timeout):
                answer = await session.call({**address, "msgpack": body.hex(), "timeout_ms": round(timeout * 1000),
                                             "reliable": bool(self._reliable)})
        except TimeoutError:
            raise Error("timed_out", f"no answer within {timeout:g} s") from None
        results = unpack(bytes.fromhex(answer["msgpack"]))
        return results[0] if len(results) == 1 else tuple(results) or None

    async def _route(self) -> tuple[_Session, Line]:
        """Waits for the caller's node if it is away, and finds the engine."""
        earlier = self._not_found
        async with self._finding:
            if self._not_found and self._not_found is not earlier:
                raise self._not_found
            if not self._found or self._found[0].channel.ended.done():
                try:
                    self._found = await self._caller._connected(), await self._find()
                except Error as e:
                    self._not_found = e
                    raise
            return self._found

    async def _find(self) -> Line:
        wanted, link = self._engine, self._caller._link
        if isinstance(wanted, Engine):
            await wanted
            if not self._protocol and not wanted.protocols:
                raise Error("unsupported_protocol", "the engine speaks no protocol; name one in node.engine()")
            return {"to": wanted.identity, "protocol": self._protocol or wanted.protocols[0]}
        if self._protocol and is_identity(wanted):
            return {"to": wanted, "protocol": str(self._protocol)}
        if wanted.startswith("hengine1"):
            wanted = (await link.look("dial_engine", address=wanted))["identity"]
        deadline = link.loop.time() + ADVERT_SECONDS
        while True:
            for e in await link.list_all("engines", "engines"):
                if wanted in (e["identity"], e["name"]) and (self._protocol or e["protocols"]):
                    return {"to": e["identity"], "protocol": str(self._protocol or e["protocols"][0])}
            if link.loop.time() > deadline:
                raise Error("not_found", f"no engine {wanted} is known here; see `hanse engines`")
            await asyncio.sleep(0.05)


def is_identity(text: str) -> bool:
    """Whether `text` is an identity and not a name."""
    return text.startswith(("hk1", "hg1"))
