"""A program's connection to its node. Each request and each engine has a channel of it; docs/reference/clients.md describes
the messages, which travel as frames of MessagePack."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import itertools
import json
import os
import re
import socket
import struct
import threading
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from .errors import BadType, BadValue, Error, NoNode, NoSocket, WrongLoop, with_outcome
from .values import msgpack, utf8

Line = dict[str, Any]

MESSAGE_BYTES_MAX = 80 << 20  # the node refuses longer frames
FRAMING_BYTES = 1024  # more than a message has around its one item
FRAMES_REQUEST = b'{"command":"frames"}\n'
LENGTH = struct.Struct(">I")  # begins a frame
# This package sends only commands and arguments that it knows, so a node that refuses one of them is older.
UNKNOWN_TO_NODE = re.compile(r'\Aunknown command "(\w+)"|^(\w+): unknown key', re.MULTILINE)
READ_BYTES = 1 << 18  # more than a local socket holds
REQUESTS_MAX = 32  # under way at once, because all programs share the node's limit; others wait here
RETRY_SECONDS = 0.1  # between attempts to connect

_packers: list[Any] = []  # those that are not in use; any thread may encode, and so may a finalizer
_connections: weakref.WeakSet[Connection] = weakref.WeakSet()


def encode(value: object) -> bytes:
    """Returns MessagePack that the node can read, or raises `Error`."""
    try:
        packer = _packers.pop()
    except IndexError:
        packer = msgpack.Packer()
    try:
        data: bytes = packer.pack(value)
    except (TypeError, ValueError, OverflowError) as e:
        if isinstance(e, UnicodeEncodeError):
            utf8(e.object)  # raises the error that names the surrogate
        raise BadType("bad_type", f"an argument cannot be sent to the node: {e}") from None
    if len(data) >= MESSAGE_BYTES_MAX:
        raise BadValue("too_long", f"a request may have {MESSAGE_BYTES_MAX >> 20} MiB; store larger data with put()")
    if len(data) < 1 << 21:  # a packer keeps the memory of its largest value
        _packers.append(packer)
    return data


def encode_lists(fields: Line, lists: dict[str, list[bytes]]) -> bytes:
    """Returns a message with `fields`, and with lists whose items are encoded already. It has at most 15 keys."""
    parts = [bytes([0x80 + len(fields) + len(lists)]), encode(fields)[1:]]
    for key, items in lists.items():
        parts += encode(key), b"\xdd", LENGTH.pack(len(items)), *items
    return b"".join(parts)


def error_in(line: Line) -> Error:
    """Returns the error of a reply or an answer."""
    why = line["error"]
    if (why["code"], why["detail"]) == ("cancelled", "the node is stopping"):
        return Error("link_closed", why["detail"])
    if why["code"] == "bad_value" and "done" in line and (unknown := UNKNOWN_TO_NODE.search(why["detail"])):
        detail = f'the node is older than this package, and does not know "{unknown[1] or unknown[2]}"; restart it'
        return with_outcome(Error("unsupported_version", detail), "unhandled")
    return with_outcome(Error(why["code"], why["detail"]), why.get("outcome", "in_doubt"))


class Channel(NamedTuple):
    """A request under way."""

    number: int
    ended: asyncio.Future[Line | Error]  # the result, or why there is none
    progress: Callable[[Line], None]


class Connection:
    """One connected socket. It does its own I/O, because asyncio's transports cannot pass files. Any thread may `write`."""

    def __init__(self, path: Path):
        self._loop = asyncio.get_running_loop()
        self._socket = _connect(path)
        self._input = bytearray()
        self._output: collections.deque[tuple[memoryview, int | None]] = collections.deque()
        self._writing = threading.RLock()  # for `_output` and the socket; a finalizer may write, too
        self._channels: dict[int, Channel] = {}
        self._numbers = itertools.count(1)
        self.failure: Error | None = None  # why it is closed
        self.closed: asyncio.Future[None] = self._loop.create_future()  # done after all its channels
        self._frame_bytes_max = MESSAGE_BYTES_MAX  # a node with a bound on memory announces less
        self._has_frames = False  # until then, nothing is sent: an older node would look for lines in a frame
        with contextlib.suppress(OSError):  # `_read` gets the node's last words
            self._socket.send(FRAMES_REQUEST, socket.MSG_NOSIGNAL)
        self._loop.add_reader(self._socket, self._read)
        _connections.add(self)

    def open(self, request: Line, progress: Callable[[Line], None] = lambda _: None, file: int | None = None) -> Channel:
        """Sends a request, with a copy of the descriptor `file`."""
        if self.failure:
            raise self.failure
        channel = Channel(next(self._numbers), self._loop.create_future(), progress)
        line = self.checked(encode({**request, "channel": channel.number}))
        try:
            copy = None if file is None else os.dup(file)
        except OSError as e:
            raise Error("io_error", f"cannot pass a file to the node: {e.strerror}") from e
        self._channels[channel.number] = channel
        self.write(line, copy)
        return channel

    def checked(self, encoded: bytes) -> bytes:
        """Raises "too_long" for a message, or an item of one, that would make the node end the connection."""
        if len(encoded) > self._frame_bytes_max - FRAMING_BYTES:
            raise BadValue("too_long", f"this node takes messages of up to {self._frame_bytes_max >> 20} MiB from its programs; "
                                       "store larger data with put(), or raise limits.memory_bytes")
        return encoded

    def cancel(self, channel: Channel) -> None:
        """Asks the node to end a request. `channel.ended` says when it has."""
        if not channel.ended.done():
            self.write(encode({"channel": channel.number, "cancel": True}))

    def write(self, message: bytes, file: int | None = None) -> None:
        """Sends an encoded message, and closes `file` when that is sent."""
        if self.failure:  # before the lock, which a forked child may never get
            return
        with self._writing:
            self._output.append((memoryview(LENGTH.pack(len(message)) + message), file))
            if len(self._output) == 1 and self._has_frames:
                self._begin_writing()

    def close(self, why: Error) -> None:
        """Ends all requests with `why`."""
        if self.failure:
            return
        with self._writing:
            self.failure = why
            self._drop_output()
        if not self._loop.is_closed():
            self._loop.remove_reader(self._socket)
            self._loop.remove_writer(self._socket)
            for channel in self._channels.values():
                channel.ended.set_result(why)
            self.closed.set_result(None)
        self._channels.clear()
        self._socket.close()

    def leave_to_parent(self) -> None:
        """Closes a forked child's copy of the socket. It leaves the event loop alone, whose selector is the parent's, too."""
        self.failure = self.failure or wrong_loop()
        self._drop_output()
        self._socket.close()

    def _begin_writing(self) -> None:
        self._flush()
        if self._output:
            with contextlib.suppress(RuntimeError):  # the event loop has ended
                self._loop.call_soon_threadsafe(self._await_capacity)

    def _await_capacity(self) -> None:
        if not self.failure:
            self._loop.add_writer(self._socket, self._continue_writing)

    def _continue_writing(self) -> None:
        with self._writing:
            self._flush()
            if not self._output:
                self._loop.remove_writer(self._socket)

    def _flush(self) -> None:
        while self._output and not self.failure:
            data, file = self._output[0]
            try:
                if file is None:
                    sent = self._socket.send(data, socket.MSG_NOSIGNAL)
                else:
                    sent = socket.send_fds(self._socket, [data], [file])
                    os.close(file)
            except BlockingIOError:
                return
            except OSError:
                self._drop_output()
                self._socket.shutdown(socket.SHUT_WR)  # `_read` gets the node's last words, and then the end
                return
            self._output.popleft()
            if sent < len(data):
                self._output.appendleft((data[sent:], None))

    def _drop_output(self) -> None:
        for _, file in self._output:
            if file is not None:
                os.close(file)
        self._output.clear()

    def _read(self) -> None:
        if self.failure:
            return
        try:
            data = self._socket.recv(READ_BYTES)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if not data:
            self.close(Error("link_closed", "the node has closed the connection"))
            return
        self._input += data
        if not self._has_frames:
            self._take_first_line()
        if self._has_frames:
            for message in self._whole_frames():
                self._take(message)

    def _take_first_line(self) -> None:
        line, end, rest = self._input.partition(b"\n")
        if not end:
            return
        try:
            reply = json.loads(line.decode())
            if not reply["ok"]:
                return self.close(error_in(reply))
            self._frame_bytes_max = reply["result"].get("frame_bytes_max", MESSAGE_BYTES_MAX)
        except (ValueError, TypeError, KeyError):
            return self.close(Error("bad_value", "the program at the socket is no node; name a node's client.sock"))
        self._input = rest
        with self._writing:
            self._has_frames = True
            self._begin_writing()

    def _whole_frames(self) -> list[Line]:
        """Removes the frames that have arrived completely from the input, and returns their messages."""
        messages, start, size = [], 0, len(self._input)
        with memoryview(self._input) as view:
            while start + 4 <= size and (end := start + 4 + LENGTH.unpack_from(view, start)[0]) <= size:
                messages.append(msgpack.unpackb(view[start + 4:end], unicode_errors="surrogateescape"))
                start = end
        del self._input[:start]
        return messages

    def _take(self, line: Line) -> None:
        if "channel" not in line:
            self.close(error_in(line))
        elif self.failure:
            return
        elif line["done"]:
            self._channels.pop(line["channel"]).ended.set_result(line["result"] if line["ok"] else error_in(line))
        else:
            self._channels[line["channel"]].progress(line)


def _leave_connections_to_parent() -> None:
    for connection in _connections:
        connection.leave_to_parent()


os.register_at_fork(after_in_child=_leave_connections_to_parent)


def wrong_loop() -> Error:
    return WrongLoop("wrong_loop", "an engine or a subscription belongs to the process and the event loop that made it; "
                                   "make another one here, or call the engine through node.remote()")


def _connect(path: Path) -> socket.socket:
    connected = None
    try:
        connected = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        connected.connect(os.fspath(path))
        return connected
    except (OSError, ValueError) as e:
        if connected:
            connected.close()
        kind = NoSocket if isinstance(e, FileNotFoundError) else NoNode
        raise kind("unreachable", f"no node answers at {path} ({getattr(e, 'strerror', None) or e}); "
                                  "start one with `hanse node run` or hanse.start()") from None


class Link:
    """Keeps one connection to a node, in one event loop. After losing it, tries for `timeout` seconds to connect again."""

    def __init__(self, path: Path, timeout: float):
        self.loop = asyncio.get_running_loop()
        self.timeout = timeout
        self.current: Connection | None = None
        self._path = path
        self._requests = asyncio.Semaphore(REQUESTS_MAX)
        self._is_closed = False

    def check_loop(self) -> None:
        """Raises "wrong_loop" unless the caller runs in this link's event loop."""
        if asyncio.get_running_loop() is not self.loop:
            raise wrong_loop()

    async def connection(self) -> Connection:
        """Returns an open connection. Fails at once if there has never been one."""
        self.check_loop()
        deadline = self.loop.time() + self.timeout
        while not self.current or self.current.failure:
            if self._is_closed:
                raise Error("cancelled", "the program has left the node's `async with` block")
            try:
                self.current = Connection(self._path)
            except Error as e:
                if not self.current:
                    raise
                if self.loop.time() >= deadline:
                    raise Error("link_closed", f"the node has not come back within {self.timeout:g} s: {e.detail}") from None
                await asyncio.sleep(RETRY_SECONDS)
        return self.current

    async def ask(self, command: str, /, **arguments: Any) -> Line:
        """Sends a request that changes something. Raises "link_closed" if the connection ends before the answer."""
        self.check_loop()
        async with self._requests:
            return await self.exchange({"command": command, **arguments})

    async def look(self, command: str, /, **arguments: Any) -> Line:
        """Like `ask`, for a request that can be repeated when the node is back."""
        deadline = self.loop.time() + self.timeout
        while True:
            try:
                return await self.ask(command, **arguments)
            except Error as e:
                if e.code != "link_closed" or self.loop.time() >= deadline:
                    raise
            await asyncio.sleep(RETRY_SECONDS)

    async def list_all(self, command: str, key: str) -> list[Line]:
        """Returns the list at `key` of an answer that may come in pages."""
        page = await self.look(command)
        items = list(page[key])
        while "continue_after" in page:
            page = await self.look(command, after=page["continue_after"])
            items += page[key]
        return items

    async def exchange(self, request: Line, file: int | None = None) -> Line:
        """Like `ask`, for a request that waits. It does not hold up others."""
        connection = await self.connection()
        channel = connection.open(request, file=file)
        try:
            return await result_of(channel)
        finally:
            connection.cancel(channel)

    def close(self) -> None:
        self._is_closed = True
        if self.current:
            self.current.close(Error("cancelled", "the program has left the node's `async with` block"))


async def result_of(channel: Channel) -> Line:
    """Waits for the end of a request. Cancelling the caller leaves the channel as it is."""
    outcome = await asyncio.shield(channel.ended)
    if isinstance(outcome, Error):
        raise outcome
    return outcome
