"""Passes content between a program's files and its node."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import io
import math
import os
import secrets
import socket
import stat
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any

from . import folders
from .connection import Line, Link, result_of
from .errors import BadType, BadValue, Error, FileFailed
from .values import utf8

PART_BYTES = 1 << 20  # read at once
ACCESS_LIST = "system.posix_acl_access"

Content = bytes | bytearray | memoryview | IO[bytes] | IO[str]
Progress = Callable[[int], object] | None  # hears several times a second how many bytes are done


def put_options(domain: str, replicas: int | None, shared: bool, private: bool, lease: float | None) -> Line:
    if lease is not None and not 0 < lease < math.inf:
        raise BadValue("bad_value", f"a lease is a positive number of seconds, not {lease!r}; None keeps the content for ever")
    options: Line = {"domain": domain, **({"shared": True} if shared else {}), **({"private": True} if private else {})}
    if replicas is not None:
        options["replicas"] = replicas
    if lease is not None:
        options["lease_ms"] = math.ceil(lease * 1000)
    return options


def get_options(domain: str, capability: str, raw: bool = False) -> Line:
    return {"domain": domain, "content": capability, **({"raw": True} if raw else {})}


def _teller(link: Link, progress: Progress) -> Callable[[Line], None]:
    def tell(line: Line) -> None:
        if progress:
            link.loop.call_soon_threadsafe(progress, line["bytes"])  # so that its exception does not end the connection

    return tell


async def _transfer(link: Link, request: Line, file: int | None, progress: Progress) -> Line:
    connection = await link.connection()
    channel = connection.open(request, _teller(link, progress), file)
    try:
        return await result_of(channel)
    finally:
        connection.cancel(channel)


async def put(link: Link, content: Content, options: Line, progress: Progress) -> str:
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
            channel = connection.open({"command": "content_put", **options}, _teller(link, progress), theirs.fileno())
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


async def put_file(link: Link, path: str | os.PathLike[str], options: Line, progress: Progress) -> str:
    try:
        file = open(path, "rb", opener=_open_at_once)
    except (OSError, ValueError) as e:
        raise FileFailed("io_error", f"cannot read the content: {e}") from e
    with file:
        if not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            return await put(link, file, options, progress)
        return str((await _transfer(link, {"command": "content_put", **options}, file.fileno(), progress))["content"])


def _open_at_once(path: str, flags: int) -> int:
    """Opens a file without waiting for the writer of a named pipe, which would stop the event loop."""
    descriptor = os.open(path, flags | os.O_NONBLOCK)
    os.set_blocking(descriptor, True)
    return descriptor


async def get(link: Link, options: Line, progress: Progress) -> bytes:
    try:
        with tempfile.TemporaryFile() as copy:
            await _transfer(link, {"command": "content_get", **options}, copy.fileno(), progress)
            copy.seek(0)
            return copy.read()
    except OSError as e:
        raise _write_failure(e)


async def get_file(link: Link, path: str | os.PathLike[str], options: Line, progress: Progress) -> None:
    """Replaces the file at `path` only when all of the content is there. The file keeps its permissions, and a new one is private."""
    part = Path(path).parent / f".hanse-{secrets.token_hex(8)}.part"
    try:
        with open(part, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            try:
                await _transfer(link, {"command": "content_get", **options}, file.fileno(), progress)
                if os.path.exists(path):
                    _take_over_access(file.fileno(), path)
                await asyncio.to_thread(os.fsync, file.fileno())
                os.replace(part, path)
                await asyncio.to_thread(_sync_folder, part.parent)
            finally:
                part.unlink(missing_ok=True)
    except OSError as e:
        raise _write_failure(e)


def _sync_folder(path: Path) -> None:
    with contextlib.suppress(PermissionError):  # a folder may allow writing and forbid reading
        folder = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)


async def put_folder(link: Link, path: str | os.PathLike[str], options: Line, progress: Progress) -> str:
    def send(stream: socket.socket) -> None:
        with open(stream.fileno(), "wb", folders.STEP_BYTES, closefd=False) as file:
            folders.send(Path(path), file)

    return str((await _transfer_folder(link, {"command": "content_put", **options}, send, progress))["content"])


async def get_folder(link: Link, path: str | os.PathLike[str], options: Line, progress: Progress) -> None:
    def receive(stream: socket.socket) -> None:
        with open(stream.fileno(), "rb", folders.STEP_BYTES, closefd=False) as file:
            folders.receive(Path(path), file)

    await _transfer_folder(link, {"command": "content_get", **options}, receive, progress)


async def _transfer_folder(link: Link, request: Line, work: Callable[[socket.socket], None], progress: Progress) -> Line:
    """Runs `work` in a thread, at one end of a stream whose other end the node gets. Returns when that thread has ended."""
    def run() -> Exception | None:
        try:
            work(ours)
        except (ConnectionError, EOFError):
            pass  # the node's answer says why it has stopped
        except (OSError, ValueError) as e:
            return e if isinstance(e, Error) else FileFailed("io_error", f"cannot transfer the directory: {e}")
        except Error as e:
            return e
        return None

    def end_stream(_: object) -> None:
        if theirs.fileno() >= 0:
            theirs.shutdown(socket.SHUT_RDWR)

    try:
        ours, theirs = socket.socketpair()
    except OSError as e:
        raise FileFailed("io_error", f"cannot transfer the directory: {e}") from e
    with ours, theirs:
        ours.setblocking(True)  # whatever socket.setdefaulttimeout says
        worker = link.loop.run_in_executor(None, run)
        answer = asyncio.ensure_future(_transfer(link, {**request, "folder": True}, theirs.fileno(), progress))
        answer.add_done_callback(end_stream)
        try:
            if failure := await asyncio.shield(worker):
                raise failure
            return await answer
        finally:
            ours.shutdown(socket.SHUT_RDWR)
            answer.cancel()
            await asyncio.gather(worker, answer, return_exceptions=True)


async def keep(link: Link, options: Line, progress: Progress) -> None:
    await _transfer(link, {"command": "content_get", "keep": True, **options}, None, progress)


async def remove(link: Link, options: Line) -> int:
    return int((await link.exchange({"command": "content_remove", **options}))["blocks"])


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
