"""Passes content between a program's files and its node."""

from __future__ import annotations

import asyncio
import errno
import io
import os
import secrets
import socket
import stat
import tempfile
from pathlib import Path
from typing import IO, Any

from .connection import Line, Link, result_of
from .errors import BadType, Error, FileFailed
from .values import utf8

PART_BYTES = 1 << 20  # read at once
ACCESS_LIST = "system.posix_acl_access"

Content = bytes | bytearray | memoryview | IO[bytes] | IO[str]


def put_options(domain: str, replicas: int | None, shared: bool) -> Line:
    options: Line = {"domain": domain}
    return options | ({} if replicas is None else {"replicas": replicas}) | ({"shared": True} if shared else {})


async def put(link: Link, content: Content, options: Line) -> str:
    """Streams what `content` reads to the node. A file's descriptor would not do: the file object may have read ahead, or
    decompress."""
    try:
        file = _binary_file(content)
        ours, theirs = socket.socketpair()
    except (OSError, ValueError) as e:
        raise FileFailed("io_error", f"cannot read the content: {e}") from e
    with ours:
        with theirs:
            connection = await link.connection()
            channel = connection.open({"command": "content_put", **options}, file=theirs.fileno())
        ours.setblocking(False)
        try:
            await _feed(link.loop, file, ours)
            ours.shutdown(socket.SHUT_WR)
            return str((await result_of(channel))["content"])
        finally:
            if not channel.ended.done():  # the node would take the end of the stream for the end of the content
                held = ours.dup()
                channel.ended.add_done_callback(lambda _: held.close())
                connection.cancel(channel)


def _binary_file(content: Content) -> IO[Any]:
    if isinstance(content, (bytes, bytearray, memoryview)):
        return io.BytesIO(bytes(content))
    if isinstance(content, io.TextIOWrapper):  # its bytes, without translated line ends
        if content.seekable():
            content.seek(content.tell())  # gives back what it has read ahead
        else:
            content.reconfigure(encoding=content.encoding)  # fails if it has read ahead
        return content.buffer
    if not hasattr(content, "read"):
        raise BadType("bad_type", f"put() takes bytes or a file object, not {type(content).__name__}; "
                                  "encode text, or use put_file() for a path")
    return content


async def _feed(loop: asyncio.AbstractEventLoop, file: IO[Any], stream: socket.socket) -> None:
    while True:
        try:
            part = await _read_part(loop, file)
        except Exception as e:  # decompressors have exceptions of their own
            raise FileFailed("io_error", f"cannot read the content: {type(e).__name__}: {e}") from e
        if part is None:
            raise FileFailed("io_error", "the file does not block, so its end is unknown; use os.set_blocking()")
        if not part:
            return
        try:
            await loop.sock_sendall(stream, utf8(part) if isinstance(part, str) else part)
        except ConnectionError:
            return  # the node's answer says why it has stopped reading


async def _read_part(loop: asyncio.AbstractEventLoop, file: Any) -> Any:
    """Waits for a pipe or a terminal in the event loop. A thread could not be cancelled: it would take later input, and keep the
    program from ending."""
    raw = file.raw if type(file) is io.BufferedReader else file
    may_stall = type(raw) is io.FileIO and (stat.S_ISFIFO(mode := os.fstat(raw.fileno()).st_mode) or stat.S_ISSOCK(mode) or raw.isatty())
    if not may_stall or not os.get_blocking(raw.fileno()):
        return await asyncio.to_thread(file.read, PART_BYTES)
    is_readable = asyncio.Event()
    copy = os.dup(raw.fileno())  # the program may watch or close its own descriptor
    try:
        loop.add_reader(copy, is_readable.set)
        await is_readable.wait()
    finally:
        loop.remove_reader(copy)
        os.close(copy)
    return file.read(PART_BYTES) if file is raw else file.read1(PART_BYTES)


async def put_file(link: Link, path: str | os.PathLike[str], options: Line) -> str:
    try:
        file = open(path, "rb", opener=_open_at_once)
    except (OSError, ValueError) as e:
        raise FileFailed("io_error", f"cannot read the content: {e}") from e
    with file:
        return await put(link, file, options)


def _open_at_once(path: str, flags: int) -> int:
    """Opens a file without waiting for the writer of a named pipe, which would stop the event loop."""
    descriptor = os.open(path, flags | os.O_NONBLOCK)
    os.set_blocking(descriptor, True)
    return descriptor


async def get(link: Link, options: Line) -> bytes:
    try:
        with tempfile.TemporaryFile() as copy:
            await link.exchange({"command": "content_get", **options}, copy.fileno())
            copy.seek(0)
            return copy.read()
    except OSError as e:
        raise _write_failure(e)


async def get_file(link: Link, path: str | os.PathLike[str], options: Line) -> None:
    """Replaces the file at `path` only when all of the content is there. The file keeps its permissions, and a new one is private."""
    part = Path(path).parent / f".hanse-{secrets.token_hex(8)}.part"
    try:
        with open(part, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            try:
                await link.exchange({"command": "content_get", **options}, file.fileno())
                if os.path.exists(path):
                    _take_over_access(file.fileno(), path)
                await asyncio.to_thread(os.fsync, file.fileno())
                os.replace(part, path)
            finally:
                part.unlink(missing_ok=True)
    except OSError as e:
        raise _write_failure(e)


def _take_over_access(file: int, replaced: str | os.PathLike[str]) -> None:
    """Gives a file the group, the access list and the mode of the file that it replaces, or else to its owner alone."""
    old = os.stat(replaced)
    kept = 0o777
    try:
        os.fchown(file, -1, old.st_gid)
        if _has_access_list(replaced):
            os.setxattr(file, ACCESS_LIST, os.getxattr(replaced, ACCESS_LIST))
        elif _has_access_list(file):  # from its folder
            os.removexattr(file, ACCESS_LIST)
    except OSError:
        kept = 0o700
    try:
        os.fchmod(file, old.st_mode & kept)
    except OSError as e:
        if e.errno not in (errno.EPERM, errno.EOPNOTSUPP):  # file systems without modes, such as FAT, answer so
            raise


def _has_access_list(file: int | str | os.PathLike[str]) -> bool:
    try:
        return ACCESS_LIST in os.listxattr(file)
    except OSError as e:
        if e.errno != errno.EOPNOTSUPP:
            raise
        return False


def _write_failure(e: OSError) -> Exception:
    return e if isinstance(e, Error) else FileFailed("io_error", f"cannot write the content: {e}")
