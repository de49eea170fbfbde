"""Publishes events without waiting for each of them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

from .connection import Line, Link, result_of
from .errors import Error
from .values import EVENT_BYTES_MAX, pack

BATCH_EVENTS_MAX = 4096  # the node takes no more in one request
BATCH_BYTES = 1 << 20  # a batch is full when it has so many
TURN_SECONDS = 0.002  # a loop that only publishes lets other tasks run this often, also the one that sends its events
ANSWER_SECONDS = 60.0  # for one batch; the node itself waits 10 s for a disk
CAPACITY_SECONDS = 10.0  # how long a batch waits while the node's queue is full
CAPACITY_RETRY_SECONDS = 0.02

log = logging.getLogger("hanse")


class Publisher:
    """Publishes the events of one topic in batches, in their order. `Topic.publisher` and `Node.publisher` make it.

    One batch is under way while the next one gathers. After a failure, no later event is sent."""

    def __init__(self, link: Link, find_topic: Callable[[], Awaitable[str]]):
        self.published = 0  # the events that the node has confirmed; they are always the first ones
        self._link = link
        self._find_topic = find_topic
        self._accepted = 0
        self._batch: list[bytes] = []
        self._batch_bytes = 0
        self._sending: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()
        self._failure: Error | None = None
        self._is_closed = False
        self._turn_ends = 0.0

    async def publish(self, *values: Any, handler: str | None = None) -> None:
        """Adds an event to the next batch, and waits only while that is full. Raises the failure of an earlier event."""
        self._link.check_loop()
        body = pack(values, handler, EVENT_BYTES_MAX)
        while not self._failure and (len(self._batch) >= BATCH_EVENTS_MAX or self._batch_bytes >= BATCH_BYTES):
            await self._await_change()
        if self._failure:
            raise self._failure.with_traceback(None)
        if self._is_closed:
            raise Error("cancelled", "the program has left the publisher's `async with` block")
        self._batch.append(body)
        self._batch_bytes += len(body)
        self._accepted += 1
        if not self._sending:
            self._sending = self._link.loop.create_task(self._send_all())
        if (now := self._link.loop.time()) >= self._turn_ends:
            self._turn_ends = now + TURN_SECONDS
            await asyncio.sleep(0)

    async def flush(self) -> None:
        """Returns when all events so far are on their way, or in a kept topic on a disk. Raises the first failure."""
        self._link.check_loop()
        wanted = self._accepted
        while self.published < wanted:
            if self._failure:
                raise self._failure.with_traceback(None)
            await self._await_change()

    async def _await_change(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    async def _send_all(self) -> None:
        try:
            while self._batch:
                topic = await self._find_topic()
                batch, self._batch, self._batch_bytes = self._batch, [], 0
                self._changed.set()
                await self._send(topic, batch)
        except Error as e:
            self._failure = e
        except BaseException:
            self._failure = Error("cancelled", "the task that sends the publisher's events has ended")
            raise
        finally:
            self._sending = None
            self._changed.set()

    async def _send(self, topic: str, batch: list[bytes]) -> None:
        """Sends the rest again if the node takes only a part. The next answer then has the reason."""
        deadline = self._link.loop.time() + CAPACITY_SECONDS
        while batch:
            try:
                count = await self._send_once(topic, batch)
            except Error as e:
                if e.code != "queue_full" or self._link.loop.time() >= deadline:
                    raise
                await asyncio.sleep(CAPACITY_RETRY_SECONDS)
                continue
            self.published += count
            batch, deadline = batch[count:], self._link.loop.time() + CAPACITY_SECONDS

    async def _send_once(self, topic: str, batch: list[bytes]) -> int:
        """Returns how many events the node has published, which is at least one."""
        progress: list[Line] = []
        connection = await self._link.connection()
        channel = connection.open({"command": "topic_publish_batch", "topic": topic, "batch": batch}, progress.append)
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                await result_of(channel)
        except TimeoutError:
            raise Error("in_doubt", f"no answer within {ANSWER_SECONDS:g} s; the last events may be published") from None
        except Error as e:
            if e.code != "truncated" or not progress:
                raise
            return int(progress[-1]["published"])
        return len(batch)


@contextlib.asynccontextmanager
async def open_publisher(link: Link, find_topic: Callable[[], Awaitable[str]]) -> AsyncIterator[Publisher]:
    """Flushes at the end of the block. If the block has an exception of its own, that one wins, and a loss is logged."""
    publisher = Publisher(link, find_topic)
    try:
        try:
            yield publisher
        except Exception:
            publisher._is_closed = True
            with contextlib.suppress(Error):
                await publisher.flush()
            raise
        publisher._is_closed = True
        await publisher.flush()
    except BaseException as e:
        publisher._is_closed = True
        if publisher._sending:
            publisher._sending.cancel()
            publisher._failure = publisher._failure or Error("cancelled", "the program was interrupted")
            publisher._changed.set()
        if e is not publisher._failure and (unconfirmed := publisher._accepted - publisher.published):
            log.warning("the last %d events of a publisher may not be published: %s", unconfirmed, publisher._failure)
        raise
