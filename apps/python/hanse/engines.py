"""Engines in this program."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import secrets
import time
from collections.abc import Awaitable, Generator, Sequence
from typing import Any, NoReturn

from . import deadlines, traces
from .committees import Committee, find_in_stack
from .connection import RETRY_SECONDS, Line, Link
from .errors import BadType, Error
from .event_fields import texts_of
from .handlers import Handlers, log, log_failure, outcome_of_raising, pack_answer, why_of
from .remotes import Receiver, Remote, Routes
from .senders import Sender
from .session import Session
from .signed import Group, Signed, request_to_sign
from .tasks import HandlerTasks
from .values import DESCRIPTION_PROTOCOL, Identity, unpack

CLOSE_SECONDS = 5.0  # how long to wait for the node to end an engine
SIGN_SECONDS = 30  # how long to wait for the node to sign a value
PROTOCOLS_MAX = 63  # in an advert, beside the one that marks a durable engine

_USUAL_RESULTS = frozenset({type(None), bool, int, float, str, bytes, list, tuple, dict})  # `isawaitable` is slow


def names_of_handlers(handlers: Sequence[str]) -> list[str]:
    if isinstance(handlers, str) or not all(isinstance(name, str) for name in handlers):
        raise BadType("bad_type", 'give a list with the names of the handlers, such as ["confirm"]')
    return list(handlers)


class Engine:
    """An engine in this program. `Node.engine` makes it. It returns with the same identity when its node restarts."""

    def __init__(self, link: Link, state: Any, protocols: Sequence[str], name: str, options: Line, named: dict[str, Engine]):
        """`options` go into the request. `named` has the node's latest engine of each name, which this one replaces."""
        self._link = link
        self._handlers = Handlers(state)
        given = options.get("handler_callers")
        self._rules: Line = dict(given) if isinstance(given, dict) else {}  # the node reports rules of another form
        if not options.get("durable"):  # its handlers exist only in its first turn
            self._handlers.check_rules(self._rules)
        self._is_durable = bool(options.get("durable"))
        self._session: Session | None = None
        self._ruled_session: Session | None = None  # whose kept rules are checked
        self._announcement: Line = {}
        self._grants: dict[str, list[str]] = {}  # a node that restarts forgets those of a plain engine
        self._settled = asyncio.Event()  # set unless the engine is connecting
        self._failure: Error | None = None
        self._is_stopped = False  # by stop(), or because it was replaced
        self._watchers = 0  # tasks that would get `_failure`
        self._routes = Routes(link, named)
        self.name = name
        self.protocols = tuple(protocols)
        self._tasks = HandlerTasks(link.loop, self._label)
        earlier = named.get(name)
        if earlier and earlier._link is link:
            earlier._stop()
        key: Line = {"name": name} if name else {} if "seed" in options else {"seed": secrets.token_bytes(32), "temporary": True}
        described = (DESCRIPTION_PROTOCOL,) if 0 < len(self.protocols) < PROTOCOLS_MAX else ()
        request = {"command": "host_engine", "protocols": self.protocols + described, "msgpack": True,
                   "handlers": self._handlers.names(), **key, **options}
        is_successor = "take_over" in options or bool(earlier and (earlier._is_stopped or earlier._announcement and earlier._failure))
        self._hosting = link.loop.create_task(self._host(request, is_successor))
        self._hosting.add_done_callback(lambda _: self._end())
        if name:
            named[name] = self

    def __await__(self) -> Generator[Any, None, Engine]:
        yield from self._connected().__await__()
        return self

    def __reduce__(self) -> NoReturn:
        raise BadType("bad_type", "an engine runs in its own process and cannot be pickled; pass node.remote(engine) instead")

    @property
    def identity(self) -> str:
        """The engine's identity. Await the engine first."""
        return str(self._announced()["identity"])

    @property
    def address(self) -> str:
        """What other nodes need to call the engine, as one text: "hengine1…". Await the engine first."""
        return str(self._announced().get("address", ""))

    def remote(self, engine: Receiver, protocol: str = "", *, timeout: float = 10.0, reliable: bool = False,
               idempotency_key: int | None = None, hedged: bool = False) -> Remote:
        """Like `Node.remote`, but this engine is the caller.

        The receiver handles only one of this engine's calls with the same `idempotency_key`, and gives them all the same answer.
        That holds after the program's restart, too, so this engine needs a name or a key."""
        return Remote(lambda: self, engine, protocol, timeout, reliable, idempotency_key, hedged)

    def sender(self, engine: Receiver, protocol: str = "", *, timeout: float = 10.0, reliable: bool = True) -> Sender:
        """Like `Node.sender`, but this engine is the caller."""
        return Sender(self.remote(engine, protocol, timeout=timeout, reliable=reliable))

    async def sibling(self, protocol: str, *, timeout: float = 10.0, reliable: bool = False) -> Remote:
        """Returns a handle to the other engine of the node's stack or configuration that speaks this protocol."""
        found = await find_in_stack(self._link, protocol, self.name, False)
        return self.remote(found["identity"], protocol, timeout=timeout, reliable=reliable)

    async def committee(self, protocol: str) -> Committee:
        """Returns the engines of the node's stack that speak this protocol, one at each node. Less than a third may be faulty."""
        await self
        found = await find_in_stack(self._link, protocol, self.name, True)
        return Committee(self, protocol, Group.quorum_of({found["identity"], *found["peers"]}))

    async def sign(self, value: Any, *, type: str, context: str) -> Signed:
        """Like `Key.sign`, with the engine's own key. The node signs, so the program never has that key."""
        if self._is_durable:
            raise Error("permission_denied", "a durable engine signs in its handlers, with context.sign()")
        labels, body = request_to_sign(value, type, context)
        session = await self._connected()
        answer = await session.call({"to": self.identity, "sign": labels, "msgpack": body, "timeout_ms": SIGN_SECONDS * 1000})
        return Signed(unpack(answer["msgpack"])[0])

    def grant(self, party: str, handlers: Sequence[str]) -> None:
        """Lets an engine, or a node with all its engines, call these handlers although the default rule refuses it. Use it for
        a callback. It replaces the earlier grant to that identity, so an empty list ends the grant. A grant never goes beyond a
        stated rule, and it ends with the engine."""
        self._link.check_loop()
        if self._is_durable:
            raise Error("permission_denied", "a durable engine grants in its handlers, with context.grant()")
        names = names_of_handlers(handlers)
        self._handlers.check_names(names, "the grant")
        if self._failure or not self._session or self._session.channel.ended.done():
            raise Error("link_closed", "the engine does not run at its node, so the grant would be lost; await the engine first")
        party = str(Identity(party))
        self._session.add("grants", {"party": party, "handlers": names})
        if names:
            self._grants[party] = names
        else:
            self._grants.pop(party, None)

    def event(self, name: str, /, **fields: object) -> None:
        """Reports an event in the node's log and metrics, and to the checks of a scenario. Raises "link_closed" while the
        engine does not run, so await it first."""
        self._link.check_loop()
        if self._is_durable:
            raise Error("permission_denied", "a durable engine reports events in its handlers, with context.event()")
        if not isinstance(name, str):
            raise BadType("bad_type", f"the name of an event is a str, not {type(name).__name__}")
        if self._failure or not self._session or self._session.channel.ended.done():
            raise Error("link_closed", "the engine does not run at its node, so the event would be lost; await the engine first")
        self._session.add("events", {"name": name, "fields": texts_of(fields)})

    async def serve(self) -> None:
        """Answers calls until the program stops or replaces the engine. Raises the reason if the node stops it, or ends and
        does not come back."""
        self._link.check_loop()
        self._watchers += 1
        try:
            await asyncio.wait([self._hosting])
        finally:
            self._watchers -= 1
        if not self._is_stopped:
            await self._connected()

    async def stop(self) -> None:
        """Ends the engine, cancels the handlers that still run, and waits until its name is free."""
        if not self._link.loop.is_closed():
            self._link.check_loop()
            self._stop()
            await self._close()

    def _announced(self) -> Line:
        if not self._announcement:
            raise self._failure or Error("not_found", "the engine has no identity yet; await it first")
        return self._announcement

    async def _connected(self) -> Session:
        self._link.check_loop()
        self._watchers += 1
        try:
            while not self._failure:
                await self._settled.wait()
                if self._session and self._session.is_open:
                    return self._session
                await asyncio.sleep(0)  # `_host` is about to see the end
            raise self._failure
        finally:
            self._watchers -= 1

    async def _host(self, request: Line, is_successor: bool) -> None:
        try:
            while True:
                session = await self._open(request, is_successor)
                self._announcement = session.announced.result()
                request.pop("take_over", None)  # after a restart of the node, the engine may belong to a later program
                for party, names in self._grants.items():
                    session.add("grants", {"party": party, "handlers": names})
                self._settled.set()
                await asyncio.wait([session.channel.ended])
                self._settled.clear()
                if session.failure.code != "link_closed":
                    raise session.failure
        except Error as e:
            self._failure = e
            if self.protocols and not self._watchers:
                log.error("the engine %s does not run: %s", self._label, e)

    async def _open(self, request: Line, is_successor: bool) -> Session:
        # The node may still have the engine's earlier incarnation, or be crowded by other programs that return.
        is_back = is_successor or bool(self._announcement)
        passing = ("link_closed", "already_exists", "table_full") if is_back else ("link_closed",)
        timeout = CLOSE_SECONDS if is_successor and not self._announcement else self._link.timeout
        deadline = self._link.loop.time() + timeout
        while True:
            session = self._session = Session(await self._link.connection(), request, self._called)
            either: list[asyncio.Future[Any]] = [session.announced, session.channel.ended]
            await asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED)
            if session.announced.done():
                try:
                    self._take_rules(session.announced.result())
                except Error:
                    self._announcement = session.announced.result()  # so that a successor waits until the node has ended it
                    session.close()
                    raise
                return session
            if session.failure.code not in passing or self._link.loop.time() >= deadline:
                raise session.failure
            await asyncio.sleep(RETRY_SECONDS)

    def _take_rules(self, announcement: Line) -> None:
        """Checks the rules that the node has kept from earlier incarnations, because a method may have another name now."""
        if kept := {name: None for name in announcement.get("handler_rules", ()) if name not in self._rules}:
            self._handlers.check_rules(self._rules | kept)
            self._rules |= kept

    @property
    def _label(self) -> str:
        return self.name or " ".join(self.protocols)

    def _stop(self) -> None:
        self._is_stopped = self._is_stopped or not self._failure
        self._end()

    def _end(self) -> None:
        """Sends the last answers, and asks the node to end the engine."""
        self._failure = self._failure or Error("cancelled", "the program has ended the engine")
        self._settled.set()
        if self._session:
            self._session.close()
        if self._hosting is not asyncio.current_task(self._link.loop):
            self._hosting.cancel()
        self._tasks.cancel()

    async def _close(self) -> None:
        self._end()
        if self._session:
            await asyncio.wait([self._session.channel.ended], timeout=CLOSE_SECONDS)

    def _called(self, session: Session, call: Line) -> None:
        contextvars.copy_context().run(self._handle, session, call)

    def _handle(self, session: Session, call: Line) -> None:
        deadlines.enter(call)
        traces.enter(call)
        began = time.monotonic()
        try:
            if session is not self._ruled_session and session.announced.done():  # a call may come before `_open` has seen that
                self._take_rules(session.announced.result())
                self._ruled_session = session
            result = self._handlers.answer(call, self._rules)
        except (Exception, asyncio.CancelledError) as e:
            result = e
        if type(result) not in _USUAL_RESULTS and inspect.isawaitable(result):
            self._tasks.add(call, result, lambda handler: _answer_later(session, call, handler, self._label), session.count_begun)
        else:
            _answer(session, call, result, self._label)
            if "id" not in call:
                session.count_begun()
        session.flush_if_slow(began)


async def _answer_later(session: Session, call: Line, result: Awaitable[Any], engine: str) -> None:
    try:
        _answer(session, call, await result, engine)
        session.flush_if_slow()
    except Exception as e:
        _answer(session, call, e, engine)
    except asyncio.CancelledError as e:
        if (task := asyncio.current_task()) and not task.cancelling():  # the handler has awaited something that was cancelled
            log_failure(e, engine, call, "id" in call)
        if "id" in call:
            session.add("answers", {"id": call["id"], "error": why_of(Error("in_doubt", "the handler was cancelled")) | {"outcome": "in_doubt"}})
        raise


def _answer(session: Session, call: Line, result: Any, engine: str) -> None:
    is_awaited, is_handled = "id" in call, not isinstance(result, BaseException)
    if is_awaited and is_handled:
        try:
            session.add("answers", {"id": call["id"], "msgpack": pack_answer(result)})
        except Error as e:
            result = e
    if isinstance(result, BaseException):
        log_failure(result, engine, call, is_awaited)
        if is_awaited:
            session.add("answers", {"id": call["id"], "error": why_of(result) | {"is_handled": is_handled, "outcome": outcome_of_raising(result)}})
