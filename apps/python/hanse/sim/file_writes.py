"""Notices when a program has changed a file, so that a crash can follow at once."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from types import FrameType, ModuleType
from typing import Any

# The names by which `io`, `os`, `sqlite3`, `dbm`, `mmap` and similar libraries change files.
_FUNCTIONS = {"open", "print", "write", "writelines", "writev", "pwrite", "pwritev", "sendfile", "copy_file_range", "dump", "flush", "fsync",
              "fdatasync", "sync", "close", "__exit__", "truncate", "ftruncate", "replace", "rename", "remove", "unlink", "link", "symlink",
              "mkdir", "rmdir", "put", "delete", "execute", "executemany", "executescript", "commit"}
_MODULES_WITHOUT_FILES = {"builtins", "array", "collections", "datetime", "decimal", "_thread"}


class FileWrites:
    """Calls `count` after each such call of the program, with its name and place. That makes all calls slow, so it watches only
    before a crash."""

    def __init__(self, count: Callable[[str], None]):
        self._count = count

    def watch(self, is_on: bool) -> None:
        """Applies to the calling thread."""
        if is_on != (sys.getprofile() == self._see):
            sys.setprofile(self._see if is_on else None)

    def _see(self, frame: FrameType, event: str, function: Any) -> None:
        if not event.startswith("c_") or function.__name__ not in _FUNCTIONS:
            return
        if function is not print and _module_of(function) in _MODULES_WITHOUT_FILES or not (caller := _frame_of_program(frame)):
            return
        call = f"{function.__name__} ({os.path.basename(caller.f_code.co_filename)}:{caller.f_lineno})"
        if function.__name__ in ("executemany", "executescript"):  # each of their statements may commit
            connection = getattr(function.__self__, "connection", function.__self__)
            if trace := getattr(connection, "set_trace_callback", None):
                trace((lambda _: self._count(f"a part of {call}")) if event == "c_call" else None)
        if event == "c_return":
            self._count(call)


def _module_of(function: Any) -> str:
    owner = function.__self__
    if isinstance(owner, ModuleType):
        return owner.__name__
    return next((kind for kind in type(owner).__mro__ if function.__name__ in vars(kind)), object).__module__


def _frame_of_program(frame: FrameType | None) -> FrameType | None:
    """Returns None within an import or this package, whose writes differ between equal runs."""
    while frame:
        package = frame.f_globals.get("__name__", "").partition(".")[0]
        if package in ("hanse", "importlib", "_frozen_importlib", "_frozen_importlib_external"):
            return None
        if package not in sys.stdlib_module_names:
            return frame
        frame = frame.f_back
    return None
