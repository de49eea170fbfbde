"""Notices when a program has changed a file, so that a crash can follow at once."""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import FrameType, ModuleType
from typing import Any

# The names by which `io`, `os`, `sqlite3`, `dbm`, `mmap` and similar libraries change files.
_FUNCTIONS = {"open", "write", "writelines", "pwrite", "flush", "fsync", "fdatasync", "sync", "close", "__exit__", "truncate", "ftruncate",
              "replace", "rename", "remove", "unlink", "link", "symlink", "mkdir", "rmdir", "put", "delete",
              "execute", "executemany", "executescript", "commit"}
_MODULES_WITHOUT_FILES = {"builtins", "array", "collections", "datetime", "decimal", "_thread"}


class FileWrites:
    """Calls `count` after each such call of the program. That makes all calls slow, so it watches only before a crash."""

    def __init__(self, count: Callable[[], None]):
        self._count = count

    def watch(self, is_on: bool) -> None:
        """Applies to the calling thread."""
        if is_on != (sys.getprofile() == self._see):
            sys.setprofile(self._see if is_on else None)

    def _see(self, frame: FrameType, event: str, function: Any) -> None:
        if event != "c_return" or function.__name__ not in _FUNCTIONS:
            return
        if _module_of(function) not in _MODULES_WITHOUT_FILES and _is_for_program(frame):
            self._count()


def _module_of(function: Any) -> str:
    owner = function.__self__
    if isinstance(owner, ModuleType):
        return owner.__name__
    return next((kind for kind in type(owner).__mro__ if function.__name__ in vars(kind)), object).__module__


def _is_for_program(frame: FrameType | None) -> bool:
    """What imports and this package write differs between equal runs."""
    while frame:
        package = frame.f_globals.get("__name__", "").partition(".")[0]
        if package in ("hanse", "importlib", "_frozen_importlib", "_frozen_importlib_external"):
            return False
        if package not in sys.stdlib_module_names:
            return True
        frame = frame.f_back
    return False
