"""Topics and their events."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import functools
import math
import time
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, Protocol, TypeVar, overload

from .callers import Caller, Callers
from .connection import RETRY_SECONDS, Connection, Line, Link, result_of
from .errors import BadType, BadValue, Error
from .publishers import Publisher, open_publisher
from .streams import Stream, ignore_error
from .values import unpack

Item = TypeVar("Item")
Fetched = tuple[Line, int, bytes]  # an item of the node's answer, and the number and the body of one of its events

WAIT_MS = 2000  # for events in one request; a node that stops waits for its requests
JOIN_SECONDS = 20.0  # how long a new subscription waits for the topic's other nodes
HISTORY_MAX = 1_000_000  # stands for all events
FETCH_MAX = 4096  # events in one answer
RENEW_SECONDS = 10.0  # half of the time for which a node with a full table remembers an unused topic


@dataclass(frozen=True)
class Event:
    """An event of a topic."""

    topic: str
    publisher: Caller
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
    reason: str  # "lost", "expired" or "refused"


class Cursor:
    """Says which events of a topic a subscriber has had. docs/reference/control.md describes its text."""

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
    """Follows a topic. The node keeps the subscription for as long as the connection lasts. If the node restarts, or ends
    the subscription, it subscribes again with its cursor."""

    def __init__(self, link: Link, topic: str, history: int, cursor: str | None = None, gaps: bool = False,
                 keeper_timeout: float | None = None, wait_for_replicas: bool = True):
        self.link = link
        self._waiting: Line = {} if keeper_timeout is None or keeper_timeout == math.inf else {
            "keeper_timeout_ms": _limit("keeper_timeout", keeper_timeout, 1000)}
        self._waiting["wait_for_replicas"] = bool(wait_for_replicas)
        self.cursor: Cursor | None = None  # None until the node has accepted the subscription
        self._topic = topic
        self._history = history
        self._given_cursor = cursor
        self._yields_gaps = gaps
        self._opened: tuple[Connection, int] | None = None
        self._opening: asyncio.Task[None] | None = None
        self._on_closed = functools.partial(_resume, weakref.ref(self))  # weak, so that the program can drop the subscription
        self._is_closed = False
        self._began_ms = 0
        self._has_place = cursor is not None  # the cursor was given, has come from the node, or has passed an item
        self._fetched: collections.deque[Fetched] = collections.deque()
        self._returned: tuple[str, int, int] | None = None  # the place of the last item, until the program has it

    async def open(self) -> None:
        """Subscribes. Events wait at the node from now on. If the caller is cancelled, that goes on, because only the node's
        answer says how to unsubscribe."""
        await asyncio.shield(self._begin_opening())

    def _begin_opening(self) -> asyncio.Task[None]:
        if not self._opening or self._opening.done():
            self._opening = self.link.loop.create_task(self._subscribe())
            self._opening.add_done_callback(ignore_error)  # the next read meets the same cause
        return self._opening

    async def _subscribe(self) -> None:
        cursor = self._cursor_after_fetched()
        start: Line = {"cursor": cursor} if cursor else {"history": self._history, "began_ms": self._began_ms}
        opened = await self.link.look("topic_subscribe", topic=self._topic, notices=True, **start, **self._waiting)
        assert self.link.current
        self._opened = self.link.current, opened["subscription"]
        self.link.current.closed.add_done_callback(self._on_closed)
        self._topic = opened["topic"]
        self._began_ms = opened["began_ms"]
        self.cursor = self.cursor or Cursor(self._given_cursor or f"{self._topic};{0 if self._history else self._began_ms}")
        if self._is_closed:
            self.close()

    def _cursor_after_fetched(self) -> str | None:
        """Returns where the node has to continue, or None if the subscription has got neither a start nor an event."""
        if not self.cursor:
            return self._given_cursor
        cursor, has_place = Cursor(str(self.cursor)), self._has_place or bool(self._returned)
        if self._returned:
            cursor.advance(*self._returned)
        for item, seq, _ in self._fetched:
            if "start" in item:
                cursor, has_place = Cursor(item["start"]), True
            elif place := _place_of(item, seq):
                cursor.advance(*place)
                has_place = True
        return str(cursor) if has_place else None

    def resume(self) -> None:
        """Subscribes again if the node has gone, so that its next incarnation collects events while the program is busy."""
        if self._opened and (failure := self._opened[0].failure) and failure.code == "link_closed":
            self._opened = None
            self._begin_opening()

    async def await_start(self) -> None:
        """Waits briefly until the node has said where the history begins. Until then, the cursor stands for all of it."""
        if not self._has_place and 0 < self._history < HISTORY_MAX:
            await self._fetch(1)
            if self._fetched and "start" in self._fetched[0][0]:
                self._take(*self._fetched.popleft())

    async def await_joined(self) -> None:
        """Waits until the node gets all that is published in the topic from now on."""
        deadline = self.link.loop.time() + JOIN_SECONDS
        while not (await self.link.look("topic_joined", topic=self._topic, wait_ms=WAIT_MS))["joined"]:
            if self.link.loop.time() >= deadline:
                raise Error("timed_out", f"the node has not joined the topic in {JOIN_SECONDS:g} s; see `hanse topic show`")

    async def __anext__(self) -> Any:
        self.link.check_loop()
        while True:
            self.confirm()
            if not self._fetched:
                await self._fetch()
            elif item := self._take(*self._fetched.popleft()):
                return item

    def take_ready(self) -> Any:
        """Returns the next item if it is an event that has arrived, and otherwise None."""
        if not self._fetched or "seq" not in self._fetched[0][0]:
            return None
        self.confirm()
        return self._take(*self._fetched.popleft())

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
            _unsubscribe(*self._opened, self._on_closed)
        self._opened, self._is_closed = None, True

    def __del__(self) -> None:
        """Ends a subscription that the program has dropped. Any thread may collect it."""
        opened = getattr(self, "_opened", None)  # the constructor may have failed
        if opened and not opened[0].failure:
            with contextlib.suppress(RuntimeError):  # the event loop has ended
                self.link.loop.call_soon_threadsafe(_unsubscribe, *opened, self._on_closed)

    async def _fetch(self, count: int = FETCH_MAX) -> None:
        if not self._opened:
            await self.open()
        if not (opened := self._opened):  # the node has gone again
            return
        connection, number = opened
        try:
            channel = connection.open({"command": "topic_events", "subscription": number, "count": count, "wait_ms": WAIT_MS,
                                       "msgpack": True, "runs": True, "origins": True})
            # The items must be here before `resume` looks at them, and this task may wake up later than that.
            channel.ended.add_done_callback(functools.partial(_add_items, self._fetched))
            await result_of(channel)
        except Error as e:
            if e.code not in ("link_closed", "not_found"):  # a node that is short of memory may end a subscription
                raise
            if self._opened is opened:
                connection.closed.remove_done_callback(self._on_closed)
                self._opened = None
            await asyncio.sleep(RETRY_SECONDS)

    def _take(self, item: Line, seq: int, body: bytes) -> Event | Gap | None:
        """Returns what the program gets for an item of the node's answer. Raises "missed" if that is a gap's error."""
        if "start" in item:
            self.cursor, self._has_place = Cursor(item["start"]), True
            return None
        self._returned = _place_of(item, seq)
        if "gap" not in item:
            return Event(item["topic"], item["publisher"], seq, item["published_ms"], _value_of(body))
        lost = item["gap"]
        gap = Gap(item["topic"], lost["publisher"], lost["epoch"], lost["first"], lost["last"], lost["reason"])
        if self._yields_gaps:
            return gap
        if item["missed"]:
            raise Error("missed", f"{gap.last - gap.first + 1} events of {gap.publisher} are missing, numbers {gap.first} to "
                                  f"{gap.last} of epoch {gap.epoch}: {gap.reason}")
        return None


def _place_of(item: Line, seq: int) -> tuple[str, int, int] | None:
    """Returns the publisher, epoch and number to which an event or a gap moves the cursor."""
    if lost := item.get("gap"):
        return (lost["publisher"], lost["epoch"], lost["last"]) if item["kept"] else None
    return (item["publisher"], item["epoch"], seq) if item["causal"] else None


def _add_items(fetched: collections.deque[Fetched], ended: asyncio.Future[Line | Error]) -> None:
    if isinstance(answer := ended.result(), Error):
        return
    publishers = Callers()
    for item in answer["events"]:
        if "publisher" in item:
            publishers.name(item, "publisher")
        bodies = item.pop("msgpack", b""), *item.pop("following", ())
        fetched.extend([(item, seq, body) for seq, body in enumerate(bodies, item.get("seq", 0))])


def _resume(subscription: weakref.ref[Subscription], _: object) -> None:
    if alive := subscription():
        alive.resume()


def _unsubscribe(connection: Connection, number: int, on_closed: Callable[[Any], None]) -> None:
    connection.closed.remove_done_callback(on_closed)
    if not connection.failure:
        connection.open({"command": "topic_unsubscribe", "subscription": number})


def _value_of(body: bytes) -> Any:
    try:
        return unpack(body)
    except Error:
        return body


class _Items(Stream[Item]):
    """Yields the items of a subscription, and knows its cursor."""

    def __init__(self, subscription: Subscription):
        super().__init__(subscription, subscription.link.loop, subscription.take_ready)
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
        """Publishes an event. Returns when it is in the node's log."""
        await self._renew()
        await self._node.publish(self.identity, *values, handler=handler)

    def publisher(self) -> contextlib.AbstractAsyncContextManager[Publisher]:
        """Returns a `Publisher` for `async with`, which publishes many events without waiting for each. Leaving the block waits
        for all of them, and raises the first failure."""

        async def find() -> str:
            await self._renew()
            return self.identity

        return open_publisher(self._node._link, find)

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
                        keeper_timeout: float | None = None, wait_for_replicas: bool = True) -> Events: ...

    @overload
    async def subscribe(self, history: int = 0, *, cursor: str | None = None, gaps: bool,
                        keeper_timeout: float | None = None, wait_for_replicas: bool = True) -> Events | EventsAndGaps: ...

    async def subscribe(self, history: int = 0, *, cursor: str | None = None, gaps: bool = False,
                        keeper_timeout: float | None = None, wait_for_replicas: bool = True) -> Events | EventsAndGaps:
        """Returns `history` earlier events and all that are published from now on, or all events after a `cursor`.

        With `gaps`, the stream has a `Gap` in the place of events that it will not get. Otherwise, it raises "missed" there,
        and goes on afterwards. It waits for an absent log replica that may have missing events, for at most `keeper_timeout` seconds.
        With `wait_for_replicas=False`, a replica that has read a sync file speaks for those that it has not met since."""
        if cursor is not None and not isinstance(cursor, str):
            raise BadType("bad_type", f"a cursor is the text of Events.cursor, not {type(cursor).__name__}")
        subscription = Subscription(self._node._link, self.identity, history, cursor and cursor.strip() or None, gaps, keeper_timeout,
                                    wait_for_replicas)
        await self._renew()
        try:
            await subscription.open()
            await subscription.await_joined()
            await subscription.await_start()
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
