"""The interface of a node for Python programs."""

from __future__ import annotations

import asyncio
import inspect
import os
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from pathlib import Path
from typing import Any

from . import content as transfers
from .connection import RETRY_SECONDS, Link
from .domains import Domain
from .durable import Context, DurableEngine
from .engines import ADVERT_SECONDS, EVENT_PROTOCOL, Engine, Remote, is_identity
from .errors import Error
from .topics import Event, Subscription
from .values import Identity


def connect(socket: str | os.PathLike[str] | None = None, *, reconnect: float = 30.0) -> Node:
    """Returns the node at `socket`, the file client.sock in its data directory. The default is $HANSE_CLIENT_SOCKET, or
    else the node in ~/.config/hanse. If the node goes away, the program waits `reconnect` seconds for its return."""
    config = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    return Node(Path(socket or os.environ.get("HANSE_CLIENT_SOCKET") or config / "hanse/data/client.sock"), reconnect)


class Node:
    """A node on this machine. Use it in `async with`. Its engines end with the block."""

    def __init__(self, socket: Path, reconnect: float = 30.0):
        self._socket = socket
        self._reconnect = reconnect
        self._current_link: Link | None = None
        self._engines: list[Engine] = []
        self._caller: Engine | None = None
        self._topics: dict[str, Remote] = {}
        self._finding_topic = asyncio.Lock()

    async def __aenter__(self) -> Node:
        await self.status()
        return self

    async def __aexit__(self, *_: object) -> None:
        try:
            await asyncio.gather(*(engine._close() for engine in self._engines))
        finally:
            self._disconnect()

    @property
    def _link(self) -> Link:
        if self._current_link and self._current_link.loop.is_closed():  # an earlier asyncio.run() has used the node
            self._disconnect()
        self._current_link = self._current_link or Link(self._socket, self._reconnect)
        return self._current_link

    def _disconnect(self) -> None:
        if self._current_link:
            self._current_link.close()
        self._current_link = self._caller = None
        self._engines, self._topics, self._finding_topic = [], {}, asyncio.Lock()

    async def status(self) -> dict[str, Any]:
        """Name, identity, addresses, ticket and counts."""
        return await self._link.look("status")

    async def engines(self) -> list[dict[str, Any]]:
        """All engines that the node knows, its own first."""
        return await self._link.list_all("engines", "engines")

    def engine(self, *protocols: str, name: str = "") -> Callable[[Any], Engine]:
        """Makes an engine of a class, as a decorator, or of an object. Its public methods answer calls and get the caller's
        identity first. `await` the engine until other nodes can reach it. With a `name`, it keeps its identity."""

        def host(handlers: Any) -> Engine:
            engine = Engine(self._link, handlers() if inspect.isclass(handlers) else handlers, protocols, name)
            self._engines.append(engine)
            return engine

        return host

    def durable_engine(self, *protocols: str, name: str) -> Callable[[Callable[[Context], Any]], Engine]:
        """Like `engine`, for a class whose constructor takes a `Context`. All that a handler stores and sends commits
        together with its answer. If it raises, that is undone, and the class is constructed again."""

        def host(make: Callable[[Context], Any]) -> Engine:
            self._engines.append(DurableEngine(self._link, make, protocols, name))
            return self._engines[-1]

        return host

    def remote(self, engine: str | Identity | Engine, protocol: str = "", *, timeout: float = 10.0,
               reliable: bool = False) -> Remote:
        """Returns an engine on any node, by identity, name or address. `protocol` is by default the first one that it
        advertises."""
        if self._caller is None or self._caller._failure:
            self._caller = self.engine()(object())
        return self._caller.remote(engine, protocol, timeout=timeout, reliable=reliable)

    async def create_domain(self, name: str, *, psk: str | None = None) -> Domain:
        """Creates a domain that this node owns, or returns the one that it has created under this name. With `psk`, a
        pre-shared key such as secrets.token_hex(32), only nodes that know this key can join. Needs the owner's rights."""
        key = {} if psk is None else {"psk": psk}
        return Domain(self, await self._link.look("domain_create", name=name, **key))

    async def join(self, ticket: str, psk: str | None = None, *, timeout: float = 20.0) -> Domain:
        """Joins a domain by its ticket, and returns when the node is a member. Needs the owner's rights."""
        key = {} if psk is None else {"psk": psk}
        timeout_ms = round(1000 * min(3600.0, timeout))
        return Domain(self, await self._link.look("domain_join", ticket=ticket, timeout_ms=timeout_ms, **key))

    async def domain(self, name: str) -> Domain:
        """Returns a domain that the node is in, by name or identity."""
        return Domain(self, (await self._link.look("domain_status", domain=name))["domains"][0])

    async def publish(self, topic: str, *values: Any, handler: str | None = None) -> None:
        """Publishes an event. Returns when it is on its way."""
        link = self._link
        async with self._finding_topic:  # events that begin together share one look-up, and keep their order
            if topic not in self._topics or self._topics[topic]._caller._failure:
                self._topics[topic] = self.remote(await _topic_identity(link, str(topic)), EVENT_PROTOCOL)
        await self._topics[topic](*values, handler=handler)

    async def events(self, topic: str, history: int = 0) -> AsyncGenerator[Event, None]:
        """Yields `history` earlier events of a topic and all new ones. Raises "missed" if the program was too slow."""
        subscription = Subscription(self._link, str(topic), history)
        try:
            while True:
                yield await subscription.next()
        finally:
            subscription.close()

    async def put(self, content: transfers.Content, *, domain: str = "", replicas: int = 0) -> str:
        """Stores bytes, or what a file object reads, in a domain, with copies at `replicas` other members. Returns its
        capability."""
        return await transfers.put(self._link, content, {"domain": domain, "replicas": replicas})

    async def get(self, capability: str, *, domain: str = "") -> bytes:
        """Fetches content from the members of a domain."""
        return await transfers.get(self._link, {"content": capability, "domain": domain})

    async def watch(self, domain: str, every: float = 1.0) -> AsyncIterator[list[dict[str, Any]]]:
        """Yields the members of a domain now and after each change of members, levels or values. Polls `every` seconds."""
        link, state = self._link, None
        while True:
            [now] = (await link.look("domain_status", domain=domain))["domains"]
            if now["state"] != state:
                state = now["state"]
                yield (await link.look("domain_members", domain=domain))["members"]
            await asyncio.sleep(every)


async def _topic_identity(link: Link, topic: str) -> str:
    if is_identity(topic):
        return topic
    deadline = link.loop.time() + ADVERT_SECONDS
    while link.loop.time() < deadline:
        for known in await link.list_all("topic_list", "topics"):
            if known["name"] == topic:
                return str(known["topic"])
        await asyncio.sleep(RETRY_SECONDS)
    raise Error("not_found", f"no topic called {topic} is known here; see `hanse topic list`")
