"""Turns a folder on disk into the stream that a node takes, and back. docs/reference/control.md describes the stream.

The program opens its files itself, so that its own rights count. It opens everything below the folder relative to its
parent, and never through a symbolic link. These functions block."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import hashlib
import logging
import os
import re
import stat
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from .errors import Error, FileFailed

RECORD = struct.Struct(">BBHQ")  # kind, length of the name, mode, size
FILE, FOLDER, END = range(3)
STEP_BYTES = 1 << 18
DEPTH_MAX = 64
USUAL_ROOT_MODE = 0o755
BELOW = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
CODES: dict[int | None, str] = {errno.ENOENT: "not_found", errno.EEXIST: "already_exists", errno.EACCES: "permission_denied"}

log = logging.getLogger("hanse")


@contextlib.contextmanager
def _opened(name: str | bytes | Path, flags: int, folder: int | None = None, mode: int = 0) -> Iterator[int]:
    descriptor = os.open(name, flags, mode, dir_fd=folder)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def _naming(path: Path) -> Iterator[None]:
    """Gives a failure of the file system the whole path, and the code that the command line has for it."""
    try:
        yield
    except (Error, ConnectionError):
        raise
    except OSError as e:
        raise FileFailed(CODES.get(e.errno, "io_error"), f"{path}: {e.strerror}") from e


def send(path: Path, stream: BinaryIO) -> None:
    """Writes the stream of a folder. It leaves out links and devices, and logs their names."""
    with _naming(path), _opened(path, os.O_RDONLY | os.O_DIRECTORY) as root:
        _send_folder(root, b"", path, 0, stream)
    stream.flush()


def _send_folder(folder: int, own_name: bytes, path: Path, depth: int, stream: BinaryIO) -> None:
    if depth == DEPTH_MAX:
        raise Error("too_deep", f"{path}: a tree has at most {DEPTH_MAX} levels of directories; pack it with tar")
    stream.write(RECORD.pack(FOLDER, len(own_name), os.fstat(folder).st_mode & 0o777, 0) + own_name)
    with os.scandir(folder) as entries:
        for entry in entries:
            name = os.fsencode(entry.name)
            if len(name) > 255:
                raise FileFailed("io_error", f"{path / entry.name}: {os.strerror(errno.ENAMETOOLONG)}")
            if entry.is_dir(follow_symlinks=False):
                with _naming(path / entry.name), _opened(name, BELOW, folder) as below:
                    _send_folder(below, name, path / entry.name, depth + 1, stream)
            elif entry.is_file(follow_symlinks=False):
                with _naming(path / entry.name), _opened(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, folder) as file:
                    _send_file(file, name, path, stream)
            else:
                log.warning("left out %r: neither a file nor a directory", str(path / entry.name))
    stream.write(RECORD.pack(END, 0, 0, 0))


def _send_file(file: int, name: bytes, path: Path, stream: BinaryIO) -> None:
    found = os.fstat(file)
    left = found.st_size
    stream.write(RECORD.pack(FILE, len(name), found.st_mode & 0o777, left) + name)
    while left and (part := os.read(file, min(left, STEP_BYTES))):
        left -= stream.write(part)
    if left or not stat.S_ISREG(found.st_mode):
        raise FileFailed("io_error", f"{path / os.fsdecode(name)} has changed while it was read; try again")


def receive(path: Path, stream: BinaryIO) -> None:
    """Writes a folder under a hidden name, and gives it its own when it is whole and durable. If the folder exists, the
    hidden one is inside it, and its entries move up at the end. Raises EOFError if the stream ends early."""
    exists = os.path.lexists(path)
    # The name follows from the target, so that the next get finds what a killed one has left. `hanse get` uses it, too.
    name = f".hanse-{hashlib.blake2b(b'' if exists else os.fsencode(path.name), digest_size=32).hexdigest()[:16]}.part"
    with _naming(path):
        if exists and (not path.is_dir() or set(os.listdir(path)) - {name}):
            raise FileFailed("already_exists", f"{path} already exists, and is not an empty directory")
    with (_naming(path), _opened(path if exists else path.parent, os.O_PATH | os.O_DIRECTORY) as home,
          _hidden_folder(name, home, path) as hidden):
        umask = _umask()
        _, _, mode, _ = RECORD.unpack(_read(stream, RECORD.size))
        os.mkdir("folder", mode & ~umask | 0o700, dir_fd=hidden)
        with _opened("folder", BELOW, hidden) as root:
            modes = _receive_entries(root, stream, umask)
            _sync_file_system(hidden)
            if exists:
                _move_entries(root, home, mode)
                _restrict_folders(home, modes)
            else:
                _restrict_folders(root, modes)
                _rename_without_replacing(hidden, "folder", home, path.name)
                _restrict(root, mode)
            _sync_file_system(hidden)


@contextlib.contextmanager
def _hidden_folder(name: str, home: int, target: Path) -> Iterator[int]:
    try:
        os.mkdir(name, 0o700, dir_fd=home)
        is_new = True
    except FileExistsError:
        is_new = False
    with _opened(name, BELOW, home) as hidden:
        found = os.fstat(hidden)
        if not is_new and (found.st_uid != os.geteuid() or found.st_mode & 0o077):
            raise FileFailed("already_exists", f"{name} at {target} is not yours alone; remove it")
        try:
            fcntl.flock(hidden, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as e:  # some file systems lack locks
            if e.errno == errno.EWOULDBLOCK:
                raise FileFailed("already_exists", f"{target}: another get is writing it") from None
        _empty(hidden)
        try:
            yield hidden
        finally:
            _empty(hidden)
            os.rmdir(name, dir_fd=home)


def _empty(folder: int) -> None:
    """Removes all that is in a folder, even if the folders below forbid writing."""
    for name in os.listdir(folder):
        if not stat.S_ISDIR(os.lstat(name, dir_fd=folder).st_mode):
            os.unlink(name, dir_fd=folder)
            continue
        os.chmod(name, 0o700, dir_fd=folder)
        with _opened(name, BELOW, folder) as below:
            _empty(below)
        os.rmdir(name, dir_fd=folder)


def _read(stream: BinaryIO, size: int) -> bytes:
    data = stream.read(size)
    if len(data) < size:
        raise EOFError
    return data


def _receive_entries(folder: int, stream: BinaryIO, umask: int) -> dict[bytes, int]:
    """Returns the modes that the new folders must still get. A mode may forbid to write or to move a folder."""
    modes: dict[bytes, int] = {}
    while True:
        kind, length, mode, left = RECORD.unpack(_read(stream, RECORD.size))
        if kind == END:
            return modes
        name = _read(stream, length)
        if b"/" in name or name in (b"", b".", b"..") or mode > 0o777:
            raise Error("bad_value", f"the stream of a directory has a wrong name or mode: {name!r}")
        if kind == FOLDER:
            os.mkdir(name, mode & ~umask | 0o700, dir_fd=folder)
            with _opened(name, BELOW, folder) as below:
                _restrict_folders(below, _receive_entries(below, stream, umask))
            if mode & 0o700 != 0o700:
                modes[name] = mode
            continue
        file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode & ~umask, dir_fd=folder)
        try:
            while left:
                part = _read(stream, min(left, STEP_BYTES))
                left -= len(part)
                while part:
                    part = part[os.write(file, part):]
        finally:
            os.close(file)


def _move_entries(root: int, target: int, mode: int) -> None:
    """A folder that exists never gains permissions, and is closed to others before its first file arrives."""
    if mode != USUAL_ROOT_MODE:
        with _opened(".", BELOW, target) as folder:
            _restrict(folder, mode | 0o700)
    with contextlib.ExitStack() as undo:
        for name in os.listdir(root):
            _rename_without_replacing(root, name, target, name)
            undo.callback(os.rename, name, name, src_dir_fd=target, dst_dir_fd=root)
        undo.pop_all()


def _restrict(folder: int, mode: int) -> None:
    present = stat.S_IMODE(os.fstat(folder).st_mode)
    if present & 0o777 & ~mode:
        os.fchmod(folder, present & (0o7000 | mode))


def _restrict_folders(parent: int, modes: dict[bytes, int]) -> None:
    for name, mode in modes.items():
        with _opened(name, BELOW, parent) as folder:
            _restrict(folder, mode)


def _umask() -> int:
    """The kernel applies the umask, except below a default access list. os.umask cannot read it safely among threads."""
    with contextlib.suppress(OSError):
        if found := re.search(rb"^Umask:\s*(\d+)", Path("/proc/self/status").read_bytes(), re.MULTILINE):
            return int(found[1], 8)
    return 0


def _rename_without_replacing(from_folder: int, name: str, to_folder: int, new_name: str) -> None:
    try:
        os.lstat(new_name, dir_fd=to_folder)
    except FileNotFoundError:
        return os.rename(name, new_name, src_dir_fd=from_folder, dst_dir_fd=to_folder)
    raise FileFailed("already_exists", f"{new_name} already exists")


def _sync_file_system(folder: int) -> None:
    """Waits for the disk once, where fsync would wait for each file."""
    if ctypes.CDLL(None, use_errno=True).syncfs(folder) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
