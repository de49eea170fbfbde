"""Calls to engines anywhere."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import dataclasses
import functools
import json
import weakref
from collections.abc import Callable, Coroutine, Generator, Mapping
from typing import Any, Protocol, TypeAlias

from . import traces
from .connection import RETRY_SECONDS, Line, Link
from .errors import BadType, BadValue, Error, with_outcome
from .session import Session
from .structs import Interface
from .values import DESCRIPTION_PROTOCOL, EVENT_BYTES_MAX, MESSAGE_BYTES_MAX, Identity, pack, unpack, unpack_checked

EVENT_PROTOCOL = "event/1.0"  # topics accept any protocol, but only this one for large events
ADVERT_SECONDS = 2.0  # how long to wait for the advert of a new engine
STRANGER = 3  # the standing of an engine on a node that this node does not know
FLOOD_SECONDS = 0.25  # after that, the node is made to look an unknown identity up
TIMEOUT_SECONDS_MAX = 3600.0  # a message's longest time to live
IDEMPOTENCY_KEY_MAX = 2**63 - 1
MAY_BE_GONE = ("engine_down", "no_route", "timed_out", "in_doubt", "unreachable", "not_found")  # a name is looked up again after these
MAY_BE_BUSY = ("expired", "queue_full", "rate_limited", "timed_out")  # a description is asked for again after these
DESCRIPTION_KEEP_SECONDS = 60.0  # after that, an engine is asked again, because it may have been upgraded

# Only C++ engines accept this protocol, so the request never runs a program's `__call__`.
_DESCRIPTION_REQUEST = {"protocol": "hanse.actors/1.0", "msgpack": pack((), "?"), "timeout_ms": 30_000}
_GONE = Interface([])  # stands for the handlers of an engine that has ended or is out of reach


class Addressed(Protocol):
    """What calls can go to, such as an `Engine` or a `Domain`."""

    @property
    def identity(self) -> str: ...


class OwnEngine(Addressed, Protocol):
    """What calls need of an `Engine` of this program, as their caller or their receiver."""

    name: str
    protocols: tuple[str, ...]
    _link: Link
    _routes: Routes
    _failure: Error | None
    _is_stopped: bool

    def __await__(self) -> Generator[Any, None, object]: ...

    async def _connected(self) -> Session: ...


# A type checker takes a class that `Node.engine` has decorated for that class, although it is an `Engine` then.
Receiver: TypeAlias = str | Identity | Addressed | type[Any]


class Remote:
    """An engine to call. `await remote.add(3)` calls its handler `add`, `await remote("text")` the one without a name."""

    def __init__(self, caller: Callable[[], OwnEngine], engine: Receiver, protocol: str, timeout: float, reliable: bool,
                 idempotency_key: int | None = None, hedged: bool = False):
        if isinstance(engine, type) and not hasattr(engine, "protocols") and not hasattr(engine, "identity"):
            raise TypeError(f"{engine.__name__} is a class; a handle needs the identity, name or address of an engine that runs")
        self._caller = caller
        self._engine: Any = engine if hasattr(engine, "protocols") else str(getattr(engine, "identity", engine))
        self._protocol = str(protocol)
        self._timeout = timeout
        self._reliable = reliable
        self._idempotency_key = idempotency_key
        self._hedged = hedged
        self._interface = _GONE  # the latest description, for an answer whose engine can no longer be asked

    def __getattr__(self, name: str) -> Callable[..., Coroutine[Any, Any, Any]]:
        if name.startswith("_"):
            raise AttributeError(name)
        return functools.partial(self, name)

    def __copy__(self) -> Remote:
        other = Remote.__new__(Remote)
        vars(other).update(vars(self))
        return other

    def __reduce__(self) -> tuple[Any, ...]:
        """An engine of this program is pickled as its identity, or as its name while it has none."""
        if not hasattr(self._caller, "__self__"):
            raise BadType("bad_type", "a handle of engine.remote() calls as that engine and cannot be pickled; use node.remote()")
        engine, protocol = self._engine, self._protocol
        if not isinstance(engine, str):
            if not engine._announcement and not engine.name:
                raise BadType("bad_type", "the engine has no identity yet; await it before you pickle a handle to it")
            protocol = protocol or next(iter(engine.protocols), "")
            engine = engine.identity if engine._announcement else engine.name
        return Remote, (self._caller, engine, protocol, self._timeout, self._reliable, self._idempotency_key, self._hedged)

    async def __call__(self, *values: Any, handler: str | None = None) -> Any:
        """Returns None, one value, or a tuple of several. `handler` chooses among handlers of a C++ engine that the values
        fit; the error lists their names. Raises `Error`."""
        if handler == "?" and not values and self._protocol != DESCRIPTION_PROTOCOL:
            try:  # a program would not see the name of the handler
                return await Remote(self._caller, self._engine, DESCRIPTION_PROTOCOL, self._timeout, False)(handler=handler)
            except Error as e:
                if e.code != "unsupported_protocol":
                    raise
        try:
            body = self._pack(values, handler)
            caller = self._caller()
            key = self._checked_key() if self._idempotency_key is not None else None
            route = caller._routes.known(self) or await caller._routes.to(self, caller)
        except Error as e:
            raise unsent(e) from e.__cause__
        timeout = min(max(self._timeout, 0.001), TIMEOUT_SECONDS_MAX)
        call = self._call_of(route, body, timeout)
        if key:
            call["idempotency_key"] = key
        try:
            answer = await route.session.call(call)
        except Error as e:
            route.is_doubtful |= e.code in MAY_BE_GONE
            raise
        results = unpack_checked(answer["msgpack"])
        if not route.engine and list in map(type, results):
            interface = await caller._routes.interface_of(route, answer.get("from"), timeout)
            if not interface:
                raise Error("in_doubt" if self._reliable else "timed_out", "the call was handled, but the engine has not described "
                            f"the fields of its results within {timeout:g} s; give it a longer timeout")
            if interface is not _GONE:
                self._interface = interface
            results = self._interface.name_fields(results, values, handler)
        return results[0] if len(results) == 1 else tuple(results) or None

    def _pack(self, values: tuple[Any, ...], handler: str | None) -> bytes:
        """Returns the body of a call. Raises `Error` if the values or the timeout are wrong."""
        body = pack(values, handler, EVENT_BYTES_MAX if self._protocol == EVENT_PROTOCOL else MESSAGE_BYTES_MAX)
        if not isinstance(self._timeout, (int, float)) or self._timeout != self._timeout:
            raise BadValue("bad_value", f"the timeout is {self._timeout!r}; give a number of seconds")
        return body

    def _call_of(self, route: _Route, body: bytes, timeout: float) -> Line:
        call = {"to": route.identity, "protocol": route.protocol, "msgpack": body, "timeout_ms": round(timeout * 1000)}
        if self._reliable:
            call["reliable"] = True
        if self._hedged:
            call["hedged"] = True
        traces.join(call)
        return call

    def _checked_key(self) -> int:
        """Returns the idempotency key. Raises `Error` if it is no such key."""
        key = self._idempotency_key
        if not isinstance(key, int) or isinstance(key, bool) or not 1 <= key <= IDEMPOTENCY_KEY_MAX:
            raise BadValue("bad_value", f"the idempotency key is {key!r}; give a whole number from 1 to 2**63 - 1")
        return key


def unsent(why: Error) -> Error:
    """Returns the error of a call that has not left. It is a copy, because other calls may have ended with the same object."""
    return with_outcome(copy.copy(why), "unhandled").with_traceback(why.__traceback__)


@dataclasses.dataclass
class _Route:
    """Where the calls of a `Remote` go."""

    session: Session  # a node that restarts may forget the way to the engine
    identity: str
    protocol: str
    engine: OwnEngine | None = None  # if it is one of this program
    is_doubtful: bool = False

    @property
    def holds(self) -> bool:
        return self.session.is_open and not self.is_doubtful and not (self.engine and self.engine._failure)


class _Search:
    """Calls that begin together share one search for their engine, and keep their order."""

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.callers = 0  # that have the lock, or wait for it
        self.route: _Route | None = None
        self.failure: Error | None = None


class Routes:
    """Finds the engines that one engine calls."""

    def __init__(self, link: Link, named: Mapping[str, OwnEngine]):
        self._link = link
        self._named = named
        self._searches: weakref.WeakKeyDictionary[Remote, _Search] = weakref.WeakKeyDictionary()
        self._interfaces: dict[tuple[str, str], asyncio.Task[Interface | None]] = {}

    async def interface_of(self, route: _Route, member: str | None, timeout: float) -> Interface | None:
        """Returns the handlers of a C++ engine, or None if the engine runs but does not describe them in time. Other engines
        have no handlers, and one that has ended has `_GONE`. `member` is the node that has answered for a domain."""
        key, deadline = (member or route.identity, route.protocol), self._link.loop.time() + timeout
        while (left := deadline - self._link.loop.time()) > 0:
            if key not in self._interfaces:
                self._interfaces[key] = self._link.loop.create_task(self._describe(route, member))
            asking = self._interfaces[key]
            if not asking.done():
                await asyncio.wait([asking], timeout=left)
            if asking.done() and not asking.cancelled() and (interface := asking.result()):
                return interface
            await asyncio.sleep(RETRY_SECONDS if asking.done() else 0)
        listed = await self._link.list_all("engines", "engines")
        runs = any(key[0] in (e["identity"], e["node"]) and e["protocols"] and e.get("present", True) for e in listed)
        return None if runs else _GONE

    async def _describe(self, route: _Route, member: str | None) -> Interface | None:
        """Returns None if it is worth asking again."""
        keep_seconds, is_gone = DESCRIPTION_KEEP_SECONDS, True
        try:
            engines = await self._engines_at(member, route.protocol) if member else [route.identity]
            is_gone = not engines
            for engine in engines:
                try:
                    [text] = unpack((await route.session.call({**_DESCRIPTION_REQUEST, "to": engine}))["msgpack"])
                    return Interface(json.loads(text)["handlers"])
                except (Error, KeyError, RecursionError, TypeError, ValueError) as e:
                    if isinstance(e, Error) and e.code in (*MAY_BE_GONE, *MAY_BE_BUSY, "link_closed"):
                        keep_seconds, is_gone = 0, True
                        if e.code in MAY_BE_BUSY:
                            return None
        except Error:
            keep_seconds = 0
        finally:
            self._link.loop.call_later(keep_seconds, self._interfaces.pop, (member or route.identity, route.protocol))
        return _GONE if is_gone else Interface([])

    async def _engines_at(self, node: str, protocol: str) -> list[str]:
        """Returns the engines of a node that speak a protocol. Their adverts may come later than an answer."""
        major = protocol.rpartition(".")[0] + "."  # "calculator/1."
        deadline = self._link.loop.time() + ADVERT_SECONDS
        while True:
            found = [e["identity"] for e in await self._link.list_all("engines", "engines")
                     if e["node"] == node and any(spoken.startswith(major) for spoken in e["protocols"])]
            if found or self._link.loop.time() > deadline:
                return found
            await asyncio.sleep(0.05)

    def known(self, remote: Remote) -> _Route | None:
        """Returns the route of the last call, if it holds and no earlier call still waits for it."""
        self._link.check_loop()
        search = self._searches.get(remote)
        return search.route if search and not search.callers and search.route and search.route.holds else None

    async def to(self, remote: Remote, caller: OwnEngine) -> _Route:
        """Waits for the caller's node if it is away, and finds the engine."""
        search = self._searches.get(remote) or self._searches.setdefault(remote, _Search())
        earlier = search.failure
        search.callers += 1
        try:
            async with search.lock:
                if search.failure and search.failure is not earlier:
                    raise Error(search.failure.code, search.failure.detail)
                if not search.route or not search.route.holds:
                    try:
                        search.route = await self._find(await caller._connected(), remote._engine, remote._protocol)
                    except Error as e:
                        search.failure = Error(e.code, e.detail)  # without the traceback, which would keep `remote` alive
                        raise
                return search.route
        finally:
            search.callers -= 1

    async def _find(self, session: Session, wanted: Any, protocol: str) -> _Route:
        if wanted == "":
            raise BadValue("bad_value", "the engine's name is empty; give an identity, a name or an address")
        own = self._own(wanted)
        if own:
            if own._link.loop is self._link.loop and not own._is_stopped:
                await own
            if not protocol and not own.protocols:
                raise Error("unsupported_protocol", "the engine speaks no protocol; name one in node.engine()")
            return _Route(session, own.identity, protocol or own.protocols[0], own)
        if protocol and is_identity(wanted):
            return _Route(session, wanted, protocol)
        if wanted.startswith("hengine1"):
            wanted = (await self._link.look("dial_engine", address=wanted))["identity"]
        found = await self._listed(wanted, protocol)
        return _Route(session, found["identity"], protocol or found["protocols"][0])

    def _own(self, wanted: str | OwnEngine) -> OwnEngine | None:
        """Returns the engine of this program that `wanted` stands for. It may have replaced `wanted`, and still be starting."""
        if isinstance(wanted, str):
            return self._running(wanted)
        return self._running(wanted.name) or wanted if wanted._is_stopped and wanted._link is self._link else wanted

    def _running(self, name: str) -> OwnEngine | None:
        latest = self._named.get(name)
        return latest if latest and latest._link is self._link and latest.protocols and not latest._failure else None

    async def _listed(self, wanted: str, protocol: str) -> Line:
        began = self._link.loop.time()
        deadline, may_look_up = began + ADVERT_SECONDS, is_identity(wanted)
        while True:
            is_late = self._link.loop.time() > deadline
            try:
                found = await self._called(wanted)
            except Error as e:
                if is_late or e.code != "not_found":
                    raise
                found = None
            if found and (found["protocols"] or protocol and is_late):  # an engine without protocols has ended, or only calls
                return found
            if may_look_up and not found and self._link.loop.time() > began + FLOOD_SECONDS:
                may_look_up = False
                with contextlib.suppress(Error):  # a large network has no flood; the next list shows what the ping has found
                    await self._link.ask("ping", destination=wanted)
                continue
            if is_late and protocol and is_identity(wanted):  # an engine is not listed for those who may not call it
                return {"identity": wanted}
            if is_late:
                advice = ", or name a protocol" if is_identity(wanted) else ""
                raise Error("not_found", f"no engine {wanted} is known here; see `hanse engines`{advice}")
            await asyncio.sleep(0.05)

    async def _called(self, wanted: str) -> Line | None:
        """Returns the engine that a name or an identity means. The node decides that, and remembers its choice."""
        try:
            listed = (await self._link.look("engines", called=wanted))["engines"]
        except Error as e:
            if e.code != "unsupported_version":
                raise
            # A node of 0.10 leaves the choice to its client.
            listed = [e for e in await self._link.list_all("engines", "engines") if wanted == e["identity"]
                      or e["protocols"] and e["standing"] != STRANGER and wanted in (e["name"], f"{e['node_name']}/{e['name']}")]
        if len(listed) > 1:
            raise Error("bad_value", f"several engines are called {wanted}; name one as NODE/ENGINE")
        return listed[0] if listed else None


def is_identity(text: str) -> bool:
    """Whether `text` is an identity and not a name."""
    return text.startswith(("hk1", "hg1")) and "/" not in text
