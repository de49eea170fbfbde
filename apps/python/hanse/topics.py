"""Topics and their events."""

from __future__ import annotations

import asyncio
import collections
import time
from dataclasses import dataclass
from typing import Any, Protocol

from .connection import RETRY_SECONDS, Connection, Line, Link, result_of
from .errors import Error
from .streams import Stream
from .values import unpack

WAIT_MS = 2000  # for events in one request; a node that stops waits for its requests
JOIN_SECONDS = 20.0  # how long a new subscription waits for the topic's other nodes
CATCH_UP = 1000  # earlier events to ask for when the node is back


@dataclass(frozen=True)
class Event:
    """An event of a topic."""

    topic: str
    publisher: str
    seq: int
    published_ms: int
    body: Any  # the published list of values, or its bytes if they are no msgpack


@dataclass(frozen=True)
class Gap:
    """Events that a subscriber will not get: those of one publisher and epoch, from `first` to `last`."""

    topic: str
    publisher: str
    epoch: int
    first: int
    last: int
    reason: str  # "lost", "expired", "not_kept", "refused", "too_slow" or "forgotten"


class Subscription:
    """Follows a topic across restarts of the node. It asks for the latest events then, skips those that it has had, and
    raises "missed" at a gap."""

    def __init__(self, link: Link, topic: str, history: int):
        self.link = link
        self._topic = topic
        self._history = history
        self._opened: tuple[Connection, int] | None = None
        self._since_ms: int | None = None
        self._fetched: collections.deque[Line] = collections.deque()
        self._last: dict[tuple[str, int], int] = {}  # the last event of each publisher and epoch
        self._is_resumed = False

    async def open(self) -> None:
        """Subscribes. Events wait at the node from now on."""
        since_ms = int(time.time() * 1000)
        self._is_resumed = self._since_ms is not None
        history = max(self._history, CATCH_UP) if self._is_resumed else self._history
        opened = await self.link.look("topic_subscribe", topic=self._topic, history=history)
        assert self.link.current
        self._opened = self.link.current, opened["subscription"]
        self._topic = opened["topic"]
        self._since_ms = self._since_ms or since_ms

    async def await_joined(self) -> None:
        """Waits until the node gets all that is published in the topic from now on."""
        deadline = self.link.loop.time() + JOIN_SECONDS
        while not any(t["topic"] == self._topic and t["joined"] for t in await self.link.list_all("topic_list", "topics")):
            if self.link.loop.time() > deadline:
                raise Error("timed_out", f"the node has not joined the topic in {JOIN_SECONDS:g} s; see `hanse topic show`")
            await asyncio.sleep(RETRY_SECONDS)

    async def __anext__(self) -> Event:
        self.link.check_loop()
        while True:
            while self._fetched:
                e = self._fetched.popleft()
                if self._is_new(e):
                    return Event(e["topic"], e["publisher"], e["seq"], e["published_ms"], _body_of(e))
            await self._fetch()

    async def aclose(self) -> None:
        self.close()

    def close(self) -> None:
        """Unsubscribes without waiting, so a cancelled task can do it."""
        if self._opened and not self._opened[0].failure and not self.link.loop.is_closed():
            self._opened[0].open({"command": "topic_unsubscribe", "subscription": self._opened[1]})
        self._opened = None

    async def _fetch(self) -> None:
        if not self._opened:
            await self.open()
        assert self._opened
        connection, number = self._opened
        try:
            fetched = await result_of(connection.open(
                {"command": "topic_events", "subscription": number, "wait_ms": WAIT_MS, "msgpack": True}))
        except Error as e:
            if e.code not in ("link_closed", "not_found"):  # the node ends a subscription that is idle for a minute
                raise
            self._opened = None
            await asyncio.sleep(RETRY_SECONDS)
            return
        self._fetched.extend(fetched["events"])
        if fetched["missed"]:
            raise Error("missed", f"{fetched['missed']} events came faster than they were taken")

    def _is_new(self, e: Line) -> bool:
        if not e["causal"]:
            return True  # such events are in no history
        chain = e["publisher"], e["epoch"]
        last = self._last.get(chain)
        if self._is_resumed and (e["published_ms"] < self._since_ms if last is None else e["seq"] <= last):
            return False
        self._last[chain] = e["seq"]
        if self._is_resumed and last is not None and e["seq"] > last + 1:
            raise Error("missed", f"{e['seq'] - last - 1} events of {e['publisher']} were lost while the node was away")
        return True


def _body_of(event: Line) -> Any:
    body = bytes.fromhex(event["msgpack"])
    try:
        return unpack(body)
    except Error:
        return body


class Events(Stream[Event]):
    """The events of a topic, for `async for`. `Topic.subscribe` returns it."""

    def __init__(self, subscription: Subscription):
        super().__init__(subscription, subscription.link.loop)

    def __aiter__(self) -> Events:
        return self


class MemberNode(Protocol):
    """What topics and domains need of their `Node`."""

    @property
    def _link(self) -> Link: ...

    async def publish(self, topic: str, *values: Any, handler: str | None = None) -> None: ...


class Topic:
    """A topic of a domain. `Domain.topic` returns it."""

    def __init__(self, node: MemberNode, identity: str, name: str):
        self._node = node
        self.identity = identity
        self.name = name

    async def publish(self, *values: Any, handler: str | None = None) -> None:
        """Publishes an event. Returns when it is on its way."""
        await self._node.publish(self.identity, *values, handler=handler)

    async def subscribe(self, history: int = 0) -> Events:
        """Returns `history` earlier events and all that are published from now on."""
        subscription = Subscription(self._node._link, self.identity, history)
        try:
            await subscription.open()
            await subscription.await_joined()
        except BaseException:
            subscription.close()
            raise
        return Events(subscription)
