"""A domain as one of its members sees it: values, topics and content."""

from __future__ import annotations

import asyncio
import copy
import os
from collections.abc import AsyncGenerator, Mapping
from typing import Any

from . import content
from .connection import RETRY_SECONDS, Line, Link
from .errors import BadType, Error
from .streams import Stream
from .topics import WAIT_MS, MemberNode, Topic

CHANGES_MAX = 1024  # in one request, which then has at most 16 MiB of values
FAILURES_OF_ALL = ("cancelled", "link_closed", "timed_out")  # no single write of a request causes these


class Domain:
    """A domain that the node is in. `Node.create_domain`, `Node.join` and `Node.domain` return it."""

    def __init__(self, node: MemberNode, status: Line):
        self._node = node
        self.identity: str = status["domain"]
        self.name: str = status["name"]
        self.ticket: str = status["ticket"]  # what other nodes pass to `join`; a secret if it begins with "hinvite1"
        self._batches: dict[Link, tuple[list[Line], asyncio.Task[Error | None]]] = {}  # the writes that have not left yet

    async def topic(self, name: str) -> Topic:
        """Returns the topic of this name, and creates it if it is new. It is the same topic for all members."""
        made = await self._node._link.look("topic_create", domain=self.identity, name=name)
        return Topic(self._node, made["topic"], name, self.identity)

    async def _present(self) -> str:
        """Returns the identity of this domain, or of its successor if one has inherited."""
        known = (await self._node._link.look("domain_status"))["domains"]
        heirs = [d for d in known if d["role"] == "member" and self.identity in d.get("predecessors", ())]
        return str(max(heirs, key=lambda d: len(d["predecessors"]))["domain"]) if heirs else self.identity

    async def status(self) -> dict[str, Any]:
        """Returns this node's role and the domain's state, like `hanse domain status`."""
        return dict((await self._node._link.look("domain_status", domain=await self._present()))["domains"][0])

    async def members(self) -> list[dict[str, Any]]:
        """Returns identity, name, level and presence of each member, in the successor if one has inherited."""
        return list((await self._node._link.look("domain_members", domain=await self._present()))["members"])

    async def promote(self, member: str, level: int) -> None:
        """Gives a member, by name or identity, a level from 1 to 254. A smaller number may do more. It also admits a node."""
        await self._node._link.look("domain_promote", domain=await self._present(), member=member, level=level)

    async def expel(self, member: str, *, erase_content: bool = False) -> dict[str, Any]:
        """Expels a member, which then cannot join again by itself, and forgets it if this node has added it. With
        `erase_content`, all members erase the replicas of its files, although these may be the last copies.
        The result's `last_copies` lists the topics whose only log may have left with the member."""
        result = await self._node._link.ask("domain_expel", domain=await self._present(), member=member,
                                            erase_content=erase_content, force=erase_content)
        await self._renew_invitation()
        return result

    async def replace(self, member: str, successor: str) -> dict[str, Any]:
        """Like `expel`, and gives the member's place to the node with the identity `successor`."""
        result = await self._node._link.ask("domain_replace", domain=await self._present(), member=member, successor=successor)
        await self._renew_invitation()
        return result

    async def _renew_invitation(self) -> None:
        if self.ticket.startswith("hinvite1"):  # an expulsion ends it
            self.ticket = (await self._node._link.look("domain_invite", domain=await self._present()))["ticket"]

    async def leave(self, *, force: bool = False) -> list[str]:
        """Leaves the domain. If other members can get some events or files only from this node, that needs `force`.
        Returns sentences about the events and files that only this node has."""
        left = await self._node._link.ask("domain_leave", domain=await self._present(), force=force)
        return list(left.get("left_behind", ()))

    async def set(self, key: str, value: str | bytes) -> None:
        """Sets a value that all members see. Values are bytes, as in C++; text is stored as UTF-8."""
        await self._write(_change_of(key, value))

    async def update(self, values: Mapping[str, str | bytes | None]) -> None:
        """Sets many values, and erases the keys whose value is None. That takes far fewer commits than `set` in a loop. It is no
        transaction: members may see the changes one by one, and after an error some of the others may be written."""
        if not isinstance(values, Mapping):
            raise BadType("bad_type", f"update() takes a dict of values by key, not a {type(values).__name__}")
        changes = [{"key": key, "value": None} if value is None else _change_of(key, value) for key, value in values.items()]
        for first in range(0, len(changes), CHANGES_MAX):
            await self._node._link.ask("domain_update", domain=self.identity, changes=changes[first:first + CHANGES_MAX])

    async def get(self, key: str) -> str | None:
        """Returns a value as text, or None if the key has none."""
        return text_of_value(key, await self.get_bytes(key))

    async def get_bytes(self, key: str) -> bytes | None:
        """Returns a value as bytes, or None if the key has none."""
        try:
            return _bytes_in(await self._node._link.look("domain_get", domain=self.identity, key=key))
        except Error as e:
            if e.code != "not_found":
                raise
        await self.members()  # raises if it is the domain that was not found
        return None

    async def keys(self, prefix: str = "") -> list[str]:
        """Returns the keys that begin with `prefix`, in ascending order."""
        keys: list[str] = []
        while True:
            after = {"after": keys[-1]} if keys else {}
            page = await self._node._link.look("domain_keys", domain=self.identity, prefix=prefix, **after)
            keys += page["keys"]
            if not page["more"]:
                return keys

    async def erase(self, key: str) -> None:
        """Removes a value."""
        await self._write({"key": key, "value": None})

    async def _write(self, change: Line) -> None:
        """The writes of one turn of the event loop share a request, and so a commit."""
        link = self._node._link
        if link not in self._batches or len(self._batches[link][0]) == CHANGES_MAX:
            changes: list[Line] = []
            self._batches[link] = changes, link.loop.create_task(self._send(link, changes))
        changes, sending = self._batches[link]
        changes.append(change)
        why = await asyncio.shield(sending)
        if why and (len(changes) == 1 or why.code in FAILURES_OF_ALL):
            raise copy.copy(why)
        if why:  # it may be about another key
            await link.ask("domain_update", domain=self.identity, changes=[change])

    async def _send(self, link: Link, changes: list[Line]) -> Error | None:
        self._batches.pop(link, None)
        try:
            await link.ask("domain_update", domain=self.identity, changes=changes)
        except Error as e:
            return e
        return None

    def watch(self, prefix: str = "") -> AsyncGenerator[tuple[str, str | None], None]:
        """Yields key and text of each present value, and then of each change. None means that it was erased."""
        return Stream((key, text_of_value(key, value)) async for key, value in self._changes(prefix))

    def watch_bytes(self, prefix: str = "") -> AsyncGenerator[tuple[str, bytes | None], None]:
        """Like `watch`, with the values as bytes. After a restart of the node, it yields what has changed meanwhile."""
        return Stream(self._changes(prefix))

    async def _changes(self, prefix: str) -> AsyncGenerator[tuple[str, bytes | None], None]:
        link = self._node._link
        known: dict[str, bytes] = {}
        cursor: Line = {}
        while True:
            changes: list[tuple[str, bytes | None]] = []
            if not cursor and known:
                changes += [(key, None) for key in sorted(known.keys() - await self.keys(prefix))]
            try:
                page = await link.exchange(
                    {"command": "domain_watch", "domain": self.identity, "prefix": prefix, "wait_ms": WAIT_MS, **cursor})
            except Error as e:
                if e.code not in ("stale", "link_closed"):
                    raise
                await asyncio.sleep(RETRY_SECONDS)
                await link.look("status")  # raises if the node stays away
                cursor = {}
                continue
            cursor = {"since": page["next"]}
            for key, value in changes + [(change["key"], _bytes_in(change)) for change in page["changes"]]:
                if known.get(key) == value:
                    continue
                if value is None:
                    del known[key]
                else:
                    known[key] = value
                yield key, value

    async def put_file(self, path: str | os.PathLike[str], *, replicas: int | None = None, shared: bool = False,
                       private: bool = False, lease: float | None = None, progress: content.Progress = None) -> str:
        """Stores a file, and returns its capability. The options are those of `Node.put`."""
        options = content.put_options(self.identity, replicas, shared, private, lease)
        return await content.put_file(self._node._link, path, options, progress)

    async def get_file(self, capability: str, path: str | os.PathLike[str], *, raw: bool = False,
                       progress: content.Progress = None) -> None:
        """Fetches a file from the members, and creates or replaces `path` when all of it is durable. The options are those
        of `Node.get`."""
        await content.get_file(self._node._link, path, content.get_options(self.identity, capability, raw), progress)

    async def put_folder(self, path: str | os.PathLike[str], *, replicas: int | None = None, shared: bool = False,
                         private: bool = False, lease: float | None = None, progress: content.Progress = None) -> str:
        """Stores a folder with all that is below it, and returns its capability. It leaves out links and devices, and logs
        their names. The options are those of `Node.put`."""
        options = content.put_options(self.identity, replicas, shared, private, lease)
        return await content.put_folder(self._node._link, path, options, progress)

    async def get_folder(self, capability: str, path: str | os.PathLike[str], *, progress: content.Progress = None) -> None:
        """Fetches a folder into `path`, which must be new or empty. The files appear there when all are durable. A file's
        capability raises the error `bad_type`."""
        await content.get_folder(self._node._link, path, content.get_options(self.identity, capability), progress)

    async def keep_content(self, capability: str, *, taken_from: str = "", raw: bool = False,
                           progress: content.Progress = None) -> None:
        """Fetches a file or a folder, and keeps it like a put of this node. The member `taken_from` is told of this copy."""
        options = content.get_options(self.identity, capability, raw) | {"from": taken_from}
        await content.keep(self._node._link, options, progress)

    async def remove_content(self, capability: str, *, force: bool = False) -> int:
        """Removes a file or a folder that was put at this node, and its replicas. With `force`, it also removes a download or
        a replica. Returns how many blocks that frees."""
        return await content.remove(self._node._link, content.get_options(self.identity, capability) | {"force": force})


def _change_of(key: str, value: str | bytes) -> Line:
    if not isinstance(value, (str, bytes, bytearray)):
        raise BadType("bad_type", f"a domain's value is str or bytes, not {type(value).__name__}; use json.dumps()")
    return {"key": key, "value" if isinstance(value, str) else "hex": value}


def _bytes_in(item: Line) -> bytes | None:
    if "hex" in item:
        return bytes(item["hex"])
    return None if item["value"] is None else str(item["value"]).encode()


def text_of_value(key: str, value: bytes | None) -> str | None:
    try:
        return None if value is None else value.decode()
    except UnicodeDecodeError:
        raise Error("bad_value", f"the value of {key!r} is no UTF-8; use get_bytes() or watch_bytes()") from None
