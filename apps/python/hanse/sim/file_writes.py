"""Notices when a program has changed a file, so that a crash can follow at once."""

from __future__ import annotations

import contextlib
import os
import stat
import sys
import weakref
from collections.abc import Callable
from types import FrameType, ModuleType
from typing import Any, NoReturn

from . import shared_profile
from .built_ins import replace_functions, replace_members

# The names by which `io`, `os`, `sqlite3`, `dbm`, `mmap` and similar libraries change files.
_FUNCTIONS = {"open", "print", "write", "writelines", "writev", "pwrite", "pwritev", "sendfile", "copy_file_range", "dump", "flush",
              "sync", "close", "__exit__", "truncate", "ftruncate", "replace", "rename", "remove", "unlink", "link", "symlink",
              "mkdir", "rmdir", "put", "delete", "execute", "executemany", "executescript", "commit"}
_MODULES_WITHOUT_FILES = {"builtins", "array", "collections", "datetime", "decimal", "_thread"}
_PROFILER_IN_C = ("runs a profiler such as cProfile, which hides its writes from the crash that waits for them; "
                  "use the module `profile`, or profile a run without such crashes")

_Trace = Callable[[str], object]


class FileWrites:
    """Calls `count` after each such call of the program, with its name and place. That makes all calls slow, so it watches only
    before a crash."""

    def __init__(self, count: Callable[[str], None], fail: Callable[[str], NoReturn]):
        self._count, self._fail = count, fail
        self._traces: _SharedTraces | None = None

    def install(self) -> None:
        """Lets the program keep its own hooks while the simulator watches. Call it before the program's modules are imported."""
        shared_profile.install()
        replace_functions(os, fsync=self._without_disk(os.fsync), fdatasync=self._without_disk(os.fdatasync))
        with contextlib.suppress(ImportError):
            self._traces = _SharedTraces()

    def watch(self, is_on: bool) -> None:
        """Applies to the calling thread."""
        if not shared_profile.set_of_simulator(self._see if is_on else None):
            self._fail(_PROFILER_IN_C)

    def _without_disk(self, sync: Callable[[int], None]) -> Callable[[Any], None]:
        """A simulated crash keeps all that the system has got, so a program need not wait for the real disk."""

        def count_only(fd: Any) -> None:
            number = fd.fileno() if hasattr(fd, "fileno") else fd
            if stat.S_IFMT(os.fstat(number).st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
                sync(number)  # it may refuse such a file
            if caller := _frame_of_program(sys._getframe(2)):  # above the wrapper of `replace_functions`
                self._count(_name_of_call(sync, caller))

        return count_only

    def _see(self, frame: FrameType, event: str, function: Any) -> None:
        if not event.startswith("c_"):
            return
        if function.__name__ == "enable" and _module_of(function) == "_lsprof" and sys.version_info < (3, 12):
            self._fail(_PROFILER_IN_C)
        if function.__name__ not in _FUNCTIONS:
            return
        if function is not print and _module_of(function) in _MODULES_WITHOUT_FILES or not (caller := _frame_of_program(frame)):
            return
        call = _name_of_call(function, caller)
        if self._traces and function.__name__ in ("executemany", "executescript"):  # each of their statements may commit
            self._traces.set_of_simulator(function.__self__, (lambda _: self._count(f"a part of {call}")) if event == "c_call" else None)
        if event == "c_return":
            self._count(call)


class _Traces:
    """The trace callbacks of one SQLite connection."""

    def __init__(self) -> None:
        self.of_program: _Trace | None = None
        self.of_simulator: _Trace | None = None

    def __call__(self, statement: str) -> None:
        for trace in self.of_simulator, self.of_program:
            if trace is not None:
                trace(statement)


class _SharedTraces:
    """Shares the one trace callback of each SQLite connection between the program and the simulator."""

    def __init__(self) -> None:
        import sqlite3  # Python can be built without it

        def set_trace_callback(connection: sqlite3.Connection, /, trace_callback: _Trace | None) -> None:
            self._attach(connection).of_program = trace_callback

        self._sqlite, self._set = sqlite3, sqlite3.Connection.set_trace_callback
        self._by_id: weakref.WeakValueDictionary[int, _Traces] = weakref.WeakValueDictionary()  # each lives as long as its connection
        replace_members(sqlite3.Connection, set_trace_callback=set_trace_callback)

    def set_of_simulator(self, owner: object, trace: _Trace | None) -> None:
        """Does nothing unless `owner` is a connection or a cursor of `sqlite3`."""
        connection = owner.connection if isinstance(owner, self._sqlite.Cursor) else owner
        if isinstance(connection, self._sqlite.Connection):
            with contextlib.suppress(self._sqlite.ProgrammingError):  # the program's own call reports a closed connection
                self._attach(connection).of_simulator = trace

    def _attach(self, connection: Any) -> _Traces:
        traces = self._by_id.setdefault(id(connection), _Traces())
        self._set(connection, traces)
        return traces


def _name_of_call(function: Any, caller: FrameType) -> str:
    return f"{function.__name__} ({os.path.basename(caller.f_code.co_filename)}:{caller.f_lineno})"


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
