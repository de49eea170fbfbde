"""The interface of a node for Python programs."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import math
import os
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from . import content as transfers
from .administration import Administration
from .connection import RETRY_SECONDS, Line, Link
from .domains import Domain
from .durable import Context, DurableEngine
from .engines import Engine
from .errors import BadType, Error
from .publishers import Publisher, open_publisher
from .remotes import ADVERT_SECONDS, EVENT_PROTOCOL, Receiver, Remote, is_identity
from .senders import Sender
from .signed import Key
from .streams import Stream
from .topics import Event, Subscription

TOPICS_MAX = 4096  # whose identities a client remembers


def connect(socket: str | os.PathLike[str] | None = None, *, reconnect: float = 30.0) -> Node:
    """Returns the node at `socket`, the file client.sock in its data directory. The default is $HANSE_CLIENT_SOCKET, or
    else the node in ~/.config/hanse. If the node goes away, the program waits `reconnect` seconds for its return."""
    config = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    return Node(Path(socket or os.environ.get("HANSE_CLIENT_SOCKET") or config / "hanse/data/client.sock"), reconnect)


class _Client:
    """What a node has in one event loop."""

    def __init__(self, link: Link):
        self.link = link
        self.engines: list[Engine] = []
        self.caller: Engine | None = None
        self.topics: dict[str, Remote] = {}
        self.finding_topic = asyncio.Lock()

    def add(self, engine: Engine) -> Engine:
        self.engines.append(engine)
        engine._hosting.add_done_callback(lambda _: self.engines.remove(engine))
        return engine


class Node(Administration):
    """A node on this machine. Use it in `async with`. Its engines end with the block.

    Each event loop that uses the node gets a connection of its own, also in another thread or process."""

    def __init__(self, socket: Path, reconnect: float = 30.0):
        self._socket = socket
        self._reconnect = reconnect
        self._clients: dict[asyncio.AbstractEventLoop, _Client] = {}
        self._named: dict[str, Engine] = {}  # the latest engine of each name
        self._process_id = os.getpid()

    def __reduce__(self) -> tuple[Any, ...]:
        return Node, (self._socket.absolute(), self._reconnect)

    async def __aenter__(self) -> Node:
        await self.status()
        return self

    async def __aexit__(self, *_: object) -> None:
        self._forget_parent()
        client = self._clients.pop(asyncio.get_running_loop(), None) if self._clients else None
        if client:
            try:
                await asyncio.gather(*(engine._close() for engine in client.engines))
            finally:
                client.link.close()

    def _forget_parent(self) -> None:
        if self._process_id != os.getpid():
            self._process_id, self._clients, self._named = os.getpid(), {}, {}

    @property
    def _client(self) -> _Client:
        loop = asyncio.get_running_loop()
        if loop not in self._clients:
            self._forget_parent()
            for other in list(self._clients):
                if other.is_closed() and (ended := self._clients.pop(other, None)):
                    ended.link.close()
            self._clients[loop] = _Client(Link(self._socket, self._reconnect))
        return self._clients[loop]

    @property
    def _link(self) -> Link:
        return self._client.link

    def _caller(self) -> Engine:
        client = self._client
        if client.caller is None or client.caller._failure:
            client.caller = self.engine()(object())
        return client.caller

    async def status(self) -> dict[str, Any]:
        """Name, identity, addresses, ticket and counts."""
        return await self._link.look("status")

    async def add(self, ticket: str) -> str:
        """Connects to the node with this ticket, lets it call the engines here that have no rule, and returns its identity.
        Only the node's owner may do that: a program that has started the node, or is connected to its control.sock."""
        return str((await self._link.look("add", ticket=ticket))["identity"])

    async def forget(self, peer: str) -> None:
        """Undoes `add` for the node with this name or identity."""
        await self._link.ask("forget", who=peer)

    async def engines(self) -> list[dict[str, Any]]:
        """The node's own engines, then those of other nodes that take calls."""
        return [e for e in await self._link.list_all("engines", "engines") if e["local"] or e["protocols"]]

    def engine(self, *protocols: str, name: str = "", key: Key | None = None, serves: Iterable[Domain | str] = (),
               callers: Any = None, handler_callers: Any = None, secret: str | None = None,
               take_over: bool = False) -> Callable[[Any], Engine]:
        """Makes an engine of a class, as a decorator, or of an object. Its public methods answer calls and get the caller's
        identity first. `await` the engine until other nodes can reach it.

        With a `name`, it keeps its identity, and replaces the engine that this program has made here under that name. An
        engine without a name may have the identity of a `key`. It also takes calls to the domains that it `serves`.
        `callers` and `handler_callers` say who may call it, as in a node's configuration. A name keeps its rules until others
        replace them. Once it was used with a `secret`, other programs at this node need that secret to take it.

        With `take_over`, this program replaces one that runs the engine now, and calls wait meanwhile. That needs the
        engine's secret, or the node's control.sock if it has none."""
        options = _options(serves, callers=callers, handler_callers=handler_callers, secret=_secret(name, secret),
                           seed=key.seed if key else None, take_over=take_over or None)

        def host(handlers: Any) -> Engine:
            state = handlers() if inspect.isclass(handlers) else handlers
            return self._client.add(Engine(self._link, state, protocols, name, options, self._named))

        return host

    def durable_engine(self, *protocols: str, name: str, serves: Iterable[Domain | str] = (), callers: Any = None,
                       handler_callers: Any = None, secret: str | None = None,
                       peers: Mapping[str, Any] | None = None,
                       store_quota_bytes: int | None = None, take_over: bool = False) -> Callable[[Callable[[Context], Any]], Engine]:
        """Like `engine`, for a class whose constructor takes a `Context`. All that a handler stores and sends commits
        together with its answer. If it raises, that is undone, and the class is constructed again. `peers` has
        identities by name, for `Context.peers`. The engine may store `store_quota_bytes`, by default 1 GiB."""
        options = _options(serves, callers=callers, handler_callers=handler_callers, secret=_secret(name, secret),
                           store_quota_bytes=store_quota_bytes, take_over=take_over or None)
        if peers and not isinstance(peers, Mapping):
            raise BadType("bad_type", f"peers is a dict of identities by name, not a {type(peers).__name__}")
        known = {peer: str(getattr(engine, "identity", engine)) for peer, engine in sorted((peers or {}).items())}
        return lambda make: self._client.add(DurableEngine(self._link, make, protocols, name, options, self._named, known))

    def remote(self, engine: Receiver, protocol: str = "", *, timeout: float = 10.0, reliable: bool = False,
               idempotency_key: int | None = None, hedged: bool = False) -> Remote:
        """Returns an engine on any node, by identity, name or address. `protocol` is by default the first one that it
        advertises. With a `Domain` and a protocol, each call goes to one of the engines that serve the domain. If the calls are
        safe to repeat, pass `hedged=True`: a second engine then gets a call that the first leaves unanswered for half of `timeout`.

        A call with an `idempotency_key` raises "bad_config", because this caller ends with the program. Use `remote` of an
        engine with a name for it."""
        return Remote(self._caller, engine, protocol, timeout, reliable, idempotency_key, hedged)

    def sender(self, engine: Receiver, protocol: str = "", *, timeout: float = 10.0, reliable: bool = True) -> Sender:
        """Returns a `Sender` to an engine, for many messages whose results you do not need. Use it in `async with`.
        It fails if the engine takes longer than `timeout` from one message to the next."""
        return Sender(self.remote(engine, protocol, timeout=timeout, reliable=reliable))

    async def create_domain(self, name: str, *, psk: str | None = None, remove_silent: float = 0, open: bool = False) -> Domain:
        """Creates a domain that this node owns, or returns the one that it has created under this name. A new domain is
        private: it gets a generated key, and its `ticket` is a secret invitation that contains the key. With `psk`, a
        pre-shared key such as secrets.token_hex(32), nodes need that key beside the ticket. With `open`, everybody may join.
        Members that have been silent for `remove_silent` seconds are removed. Needs the owner's rights."""
        options = _options((), psk=psk or None, remove_silent_s=math.ceil(remove_silent) or None, open=open or None)
        return Domain(self, await self._link.look("domain_create", name=name, **options))

    async def join(self, ticket: str, psk: str | None = None, *, timeout: float = 20.0) -> Domain:
        """Joins a domain by its ticket or an invitation, and returns when the node is a member. Needs the owner's rights."""
        key = {} if psk is None else {"psk": psk}
        timeout_ms = round(1000 * min(3600.0, timeout))
        return Domain(self, await self._link.look("domain_join", ticket=ticket, timeout_ms=timeout_ms, **key))

    async def domain(self, name: str) -> Domain:
        """Returns a domain that the node is in, by name or identity."""
        status = (await self._link.look("domain_status", domain=name))["domains"][0]
        if status["role"] == "member":
            try:
                status["ticket"] = (await self._link.look("domain_invite", domain=status["domain"]))["ticket"]
            except Error as e:
                if e.code != "permission_denied":  # only the owner may invite
                    raise
        return Domain(self, status)

    @property
    def _topic_lock(self) -> asyncio.Lock:
        return self._client.finding_topic

    async def publish(self, topic: str, *values: Any, handler: str | None = None) -> None:
        """Publishes an event. Returns when it is in the node's log."""
        client = self._client
        async with client.finding_topic:  # events that begin together share one look-up, and keep their order
            if topic not in client.topics or client.caller and client.caller._failure:  # the node has been away
                identity = await _topic_identity(client.link, str(topic))
                client.topics[topic] = self.remote(identity, EVENT_PROTOCOL, timeout=20.0)  # the node waits 10 s for a disk
            remote = client.topics[topic]
            if len(client.topics) > TOPICS_MAX:
                del client.topics[next(iter(client.topics))]
        await remote(*values, handler=handler)

    def publisher(self, topic: str) -> contextlib.AbstractAsyncContextManager[Publisher]:
        """Like `Topic.publisher`, for a topic's name or identity."""
        link, found = self._link, str(topic)

        async def find() -> str:
            nonlocal found
            found = await _topic_identity(link, found)
            return found

        return open_publisher(link, find)

    def events(self, topic: str, history: int = 0) -> AsyncGenerator[Event, None]:
        """Yields `history` earlier events of a topic and all new ones. Raises "missed" if the program was too slow."""
        opened: list[Subscription] = []  # empty until the first read, and after the last one
        return Stream(self._events(topic, history, opened), ready=lambda: opened[0].take_ready() if opened else None)

    async def _events(self, topic: str, history: int, opened: list[Subscription]) -> AsyncGenerator[Event, None]:
        opened.append(Subscription(self._link, str(topic), history))
        try:
            while True:
                yield await anext(opened[0])
        finally:
            opened.pop().close()

    async def put(self, content: transfers.Content, *, domain: str = "", replicas: int | None = None, shared: bool = False,
                  private: bool = False, lease: float | None = None, progress: transfers.Progress = None) -> str:
        """Stores bytes, or what a file object reads, in a domain, with copies at `replicas` other members. Returns its
        capability. By default, a member with a lasting disk gets a copy, for which only a temporary node waits.
        Too few copies raise the error `threshold_not_met`.

        With `shared`, equal content of all members shares its blocks, so each member can confirm a guess of it. With
        `private`, it shares blocks with no other put. The nodes keep it for `lease` seconds, or by default for ever.
        `progress` is called with the number of bytes so far, several times a second."""
        return await transfers.put(self._link, content, transfers.put_options(domain, replicas, shared, private, lease), progress)

    async def get(self, capability: str, *, domain: str = "", raw: bool = False, progress: transfers.Progress = None) -> bytes:
        """Fetches a file from the members of a domain. A folder raises the error `bad_type`, unless `raw` asks for the bytes
        of its listing. `progress` is as for `put`."""
        return await transfers.get(self._link, transfers.get_options(domain, capability, raw), progress)

    def watch(self, domain: str, every: float = 1.0) -> AsyncGenerator[list[dict[str, Any]], None]:
        """Yields the members of a domain now and after each change of members, levels or values. Polls `every` seconds."""
        return Stream(self._watch(domain, every))

    async def _watch(self, domain: str, every: float) -> AsyncGenerator[list[dict[str, Any]], None]:
        link, state = self._link, None
        while True:
            [now] = (await link.look("domain_status", domain=domain))["domains"]
            if now["state"] != state:
                state = now["state"]
                yield (await link.look("domain_members", domain=domain))["members"]
            await asyncio.sleep(every)


def _secret(name: str | None, given: str | None) -> str | None:
    """The environment gives the secret to the engines with a name that have none of their own."""
    return (os.environ.get("HANSE_ENGINE_SECRET") or None) if given is None and name else given


def _options(serves: Iterable[Domain | str], **others: Any) -> Line:
    """Returns only the options that are set, because older nodes refuse those that they do not know."""
    domains = [serves] if isinstance(serves, (str, Domain)) else serves
    options = {"serves": [str(getattr(domain, "identity", domain)) for domain in domains] or None, **others}
    return {name: value for name, value in options.items() if value is not None}


async def _topic_identity(link: Link, topic: str) -> str:
    if is_identity(topic):
        return topic
    deadline = link.loop.time() + ADVERT_SECONDS
    while link.loop.time() < deadline:
        found = [str(known["topic"]) for known in await link.list_all("topic_list", "topics") if known["name"] == topic]
        if len(found) > 1:
            raise Error("bad_value", f"several topics are called {topic}; name one by its identity: {', '.join(found)}")
        if found:
            return found[0]
        await asyncio.sleep(RETRY_SECONDS)
    raise Error("not_found", f"no topic called {topic} is known here; see `hanse topic list`")
