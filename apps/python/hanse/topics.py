"""Topics and their events."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import math
import time
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, Protocol, TypeVar, overload

from .connection import RETRY_SECONDS, Connection, Line, Link, result_of
from .errors import BadType, BadValue, Error
from .streams import Stream
from .values import unpack

Item = TypeVar("Item")

WAIT_MS = 2000  # for events in one request; a node that stops waits for its requests
JOIN_SECONDS = 20.0  # how long a new subscription waits for the topic's other nodes
FETCH_MAX = 4096  # events in one answer
RENEW_SECONDS = 10.0  # half of the time for which a node with a full table remembers an unused topic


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
    reason: str  # "lost", "expired", "not_kept", "refused", "too_slow", "forgotten" or "misdated"


class Cursor:
    """Says which events of a topic a subscriber has had. docs/reference/topics.md describes its text."""

    def __init__(self, text: str):
        self._topic, self._since_ms, *parts = text.split(";")
        self._first_epochs: dict[str, str] = {}
        self._watermarks: dict[str, dict[int, int]] = {}  # by publisher and epoch
        for part in filter(None, parts):
            publisher, first_epoch, watermarks = part.split(":")
            self._first_epochs[publisher] = first_epoch
            pairs = (pair.split(".") for pair in watermarks.split(",") if pair)
            self._watermarks[publisher] = {int(epoch): int(seq) for epoch, seq in pairs}

    def advance(self, publisher: str, epoch: int, seq: int) -> None:
        """Moves the cursor past an event."""
        watermarks = self._watermarks.setdefault(publisher, {})
        watermarks[epoch] = max(seq, watermarks.get(epoch, 0))

    def __str__(self) -> str:
        parts = (f"{publisher}:{self._first_epochs.get(publisher, 0)}:" + ",".join(f"{e}.{seq}" for e, seq in watermarks.items())
                 for publisher, watermarks in self._watermarks.items())
        return ";".join((self._topic, self._since_ms, *parts))


class Subscription:
    """Follows a topic. If the node restarts, or ends the subscription because the program has paused, it subscribes again
    with its cursor."""

    def __init__(self, link: Link, topic: str, history: int, cursor: str | None = None, gaps: bool = False,
                 keeper_timeout: float | None = None, wait_for_replicas: bool = False):
        self.link = link
        self._waiting: Line = {} if keeper_timeout is None or keeper_timeout == math.inf else {
            "keeper_timeout_ms": _limit("keeper_timeout", keeper_timeout, 1000)}
        if wait_for_replicas:
            self._waiting["wait_for_replicas"] = True
        self.cursor: Cursor | None = None  # None until the node has accepted the subscription
        self._topic = topic
        self._history = history
        self._given_cursor = cursor
        self._yields_gaps = gaps
        self._opened: tuple[Connection, int] | None = None
        self._began_ms = 0
        self._has_place = cursor is not None  # the cursor was given, has come from the node, or has passed an item
        self._fetched: collections.deque[Line] = collections.deque()
        self._returned: tuple[str, int, int] | None = None  # the place of the last item, until the program has it

    async def open(self) -> None:
        """Subscribes. Events wait at the node from now on."""
        start: Line = {"history": self._history, "began_ms": self._began_ms}
        if self._has_place:
            start = {"cursor": str(self.cursor or self._given_cursor)}
        opened = await self.link.look("topic_subscribe", topic=self._topic, notices=True, **start, **self._waiting)
        assert self.link.current
        self._opened = self.link.current, opened["subscription"]
        self._topic = opened["topic"]
        self._began_ms = opened["began_ms"]
        self.cursor = self.cursor or Cursor(self._given_cursor or f"{self._topic};{0 if self._history else self._began_ms}")

    async def await_joined(self) -> None:
        """Waits until the node gets all that is published in the topic from now on."""
        deadline = self.link.loop.time() + JOIN_SECONDS
        while not any(t["topic"] == self._topic and t["joined"] for t in await self.link.list_all("topic_list", "topics")):
            if self.link.loop.time() > deadline:
                raise Error("timed_out", f"the node has not joined the topic in {JOIN_SECONDS:g} s; see `hanse topic show`")
            await asyncio.sleep(RETRY_SECONDS)

    async def __anext__(self) -> Any:
        self.link.check_loop()
        while True:
            self.confirm()
            if not self._fetched:
                await self._fetch()
            elif item := self._take(self._fetched.popleft()):
                return item

    def confirm(self) -> None:
        """Moves the cursor past the last item. That waits until the program has the item, because a wait for it may have
        been cancelled."""
        if self._returned and self.cursor:
            self.cursor.advance(*self._returned)
            self._returned, self._has_place = None, True

    async def aclose(self) -> None:
        self.close()

    def close(self) -> None:
        """Unsubscribes without waiting, so a cancelled task can do it."""
        if self._opened and not self.link.loop.is_closed():
            _unsubscribe(*self._opened)
        self._opened = None

    def __del__(self) -> None:
        """Ends a subscription that the program has dropped. Any thread may collect it."""
        opened = getattr(self, "_opened", None)  # the constructor may have failed
        if opened and not opened[0].failure:
            with contextlib.suppress(RuntimeError):  # the event loop has ended
                self.link.loop.call_soon_threadsafe(_unsubscribe, *opened)

    async def _fetch(self) -> None:
        if not self._opened:
            await self.open()
        assert self._opened
        connection, number = self._opened
        try:
            fetched = await result_of(connection.open(
                {"command": "topic_events", "subscription": number, "count": FETCH_MAX, "wait_ms": WAIT_MS, "msgpack": True}))
        except Error as e:
            if e.code not in ("link_closed", "not_found"):  # the node ends a subscription that is idle for a minute
                raise
            self._opened = None
            await asyncio.sleep(RETRY_SECONDS)
            return
        self._fetched.extend(fetched["events"])

    def _take(self, item: Line) -> Event | Gap | None:
        """Returns what the program gets for an item of the node's answer. Raises "missed" if that is a gap's error."""
        if "start" in item:
            self.cursor, self._has_place = Cursor(item["start"]), True
            return None
        if "gap" not in item:
            if item["causal"]:
                self._returned = item["publisher"], item["epoch"], item["seq"]
            return Event(item["topic"], item["publisher"], item["seq"], item["published_ms"], _body_of(item))
        lost = item["gap"]
        gap = Gap(item["topic"], lost["publisher"], lost["epoch"], lost["first"], lost["last"], lost["reason"])
        if item["kept"]:
            self._returned = gap.publisher, gap.epoch, gap.last
        if self._yields_gaps:
            return gap
        if item["missed"]:
            raise Error("missed", f"{gap.last - gap.first + 1} events of {gap.publisher} are missing, numbers {gap.first} to "
                                  f"{gap.last} of epoch {gap.epoch}: {gap.reason}")
        return None


def _unsubscribe(connection: Connection, number: int) -> None:
    if not connection.failure:
        connection.open({"command": "topic_unsubscribe", "subscription": number})


def _body_of(event: Line) -> Any:
    body = bytes.fromhex(event["msgpack"])
    try:
        return unpack(body)
    except Error:
        return body


class _Items(Stream[Item]):
    """Yields the items of a subscription, and knows its cursor."""

    def __init__(self, subscription: Subscription):
        super().__init__(subscription, subscription.link.loop)
        self._subscription = subscription

    async def __anext__(self) -> Item:
        try:
            item = await super().__anext__()
        except Error as e:
            if e.code == "missed":
                self._subscription.confirm()
            raise
        self._subscription.confirm()
        return item

    @property
    def cursor(self) -> str:
        """The place after the last item that the program got. `Topic.subscribe` continues there, at any node."""
        return str(self._subscription.cursor)


class Events(_Items[Event]):
    """The events of a topic, for `async for`. `Topic.subscribe` returns it."""

    def __aiter__(self) -> Events:
        return self


class EventsAndGaps(_Items[Event | Gap]):
    """The events and the gaps of a topic, for `async for`. `Topic.subscribe(gaps=True)` returns it."""

    def __aiter__(self) -> EventsAndGaps:
        return self


class MemberNode(Protocol):
    """What topics and domains need of their `Node`."""

    @property
    def _link(self) -> Link: ...

    @property
    def _topic_lock(self) -> asyncio.Lock: ...

    async def publish(self, topic: str, *values: Any, handler: str | None = None) -> None: ...


class Topic:
    """A topic of a domain. `Domain.topic` returns it."""

    def __init__(self, node: MemberNode, identity: str, name: str, domain: str = ""):
        self._node = node
        self.identity = identity
        self.name = name
        self._domain = domain
        self._renewed = time.time()

    async def _renew(self) -> None:
        """Keeps the node from forgetting this topic, or brings it back. The lock keeps the order of the callers."""
        async with self._node._topic_lock:
            link = self._node._link
            is_node_away = link.current and link.current.failure
            if not self._domain or is_node_away or abs(time.time() - self._renewed) < RENEW_SECONDS:
                return
            self._renewed = time.time()
            with contextlib.suppress(Error):  # the caller meets the same cause, and reports it
                await link.ask("topic_create", domain=self._domain, name=self.name, renews=True)

    async def publish(self, *values: Any, handler: str | None = None) -> None:
        """Publishes an event. Returns when it is on its way, or in a kept topic when it is on a disk."""
        await self._renew()
        await self._node.publish(self.identity, *values, handler=handler)

    async def keep(self, wanted: bool = True, *, age: float | timedelta | None = None, bytes: float | None = None,
                   force: bool = False) -> None:
        """Makes this node a log replica of the topic, or ends that. The log keeps an event for `age` seconds, and at most `bytes` in
        all; `math.inf` means no limit. A limit that is not given stays as it is, at first 400 days and 1 GiB. Needs the
        owner's rights. The last replica ends only with `force`, because that erases the events."""
        if not isinstance(wanted, bool):
            raise BadType("bad_type", "keep() takes True or False; give limits by name, as in keep(age=3600)")
        seconds = age.total_seconds() if isinstance(age, timedelta) else age
        limits = {key: _limit(name, value, factor) for key, name, value, factor in
                  (("age_ms", "age", seconds, 1000), ("bytes", "bytes", bytes, 1)) if value is not None}
        await self._renew()
        await self._node._link.look("topic_keep", topic=self.identity, wanted=wanted, **limits, **({"force": True} if force else {}))

    @overload
    async def subscribe(self, history: int = 0, *, cursor: str | None = None, gaps: Literal[False] = False,
                        keeper_timeout: float | None = None, wait_for_replicas: bool = False) -> Events: ...

    @overload
    async def subscribe(self, history: int = 0, *, cursor: str | None = None, gaps: bool,
                        keeper_timeout: float | None = None, wait_for_replicas: bool = False) -> Events | EventsAndGaps: ...

    async def subscribe(self, history: int = 0, *, cursor: str | None = None, gaps: bool = False,
                        keeper_timeout: float | None = None, wait_for_replicas: bool = False) -> Events | EventsAndGaps:
        """Returns `history` earlier events and all that are published from now on, or all events after a `cursor`.

        With `gaps`, the stream has a `Gap` in the place of events that it will not get. Otherwise, it raises "missed" there,
        and goes on afterwards. It waits for an absent log replica that may have missing events, for at most `keeper_timeout` seconds.
        A replica that has read a sync file speaks for those that it has not met since, unless you set `wait_for_replicas`."""
        if cursor is not None and not isinstance(cursor, str):
            raise BadType("bad_type", f"a cursor is the text of Events.cursor, not {type(cursor).__name__}")
        subscription = Subscription(self._node._link, self.identity, history, cursor and cursor.strip() or None, gaps, keeper_timeout,
                                    wait_for_replicas)
        await self._renew()
        try:
            await subscription.open()
            await subscription.await_joined()
        except BaseException:
            subscription.close()
            raise
        return EventsAndGaps(subscription) if gaps else Events(subscription)


def _limit(name: str, value: float, factor: int) -> int | str:
    """Converts a limit of retention for the node."""
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise BadType("bad_type", f"{name} is a number, not {type(value).__name__}")
    if not value > 0:
        raise BadValue("bad_value", f"{name} must be above 0; math.inf means no limit")
    return "unlimited" if value == math.inf else math.ceil(value * factor)
