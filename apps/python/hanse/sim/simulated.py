"""Runs a program in the simulator, in a process of its own. What would break the lock-step fails the run."""

from __future__ import annotations

import ast
import asyncio
import contextlib
import importlib.util
import itertools
import os
import queue
import runpy
import signal
import socket
import sys
import threading
import time
import traceback
import types
import warnings
from pathlib import Path
from typing import Any, NoReturn

from .. import connection
from ..errors import is_answer, leaves_of
from ..handlers import failure_watchers
from . import field_names, seeded
from .event_loop import NETWORK, VirtualLoop
from .lockstep import NodeSocket, Queue, Waiter, simulator
from .lost_exceptions import LostExceptions
from .tracebacks import describe, describe_exception, is_installed, place_of

STEP_SECONDS = 20.0  # of real time without waiting; from 60 on, a search ends the run first, without a traceback

_SHARED_PACKAGES = {*sys.stdlib_module_names, "cryptography", "hanse", "nacl", "numpy"}
_THREAD = "starts a thread", "use a task"
_PROCESS = "starts a process", "name it as another engine of the scenario"
_REFUSED = {"_thread.start_new_thread": _THREAD, "_thread.start_joinable_thread": _THREAD, "subprocess.Popen": _PROCESS,
            "os.fork": _PROCESS, "os.forkpty": _PROCESS, "os.posix_spawn": _PROCESS, "os.system": _PROCESS, "os.exec": _PROCESS,
            "socket.__new__": NETWORK, "socket.getaddrinfo": NETWORK, "socket.gethostbyname": NETWORK}


class Program:
    """A file, or "-m" for a module. The interpreter makes this object once, and each of its processes calls `run`."""

    def __init__(self, file: str):
        self._file = os.path.abspath(file)
        self._code: types.CodeType | None = None
        sys.path.insert(0, os.getcwd() if file == "-m" else os.path.dirname(os.path.realpath(file)))
        seeded.install()
        simulator.file_writes.install()
        _replace_waiting()
        with contextlib.suppress(Exception):  # `run` meets the same error, and reports it
            if file != "-m":
                self._code = self._compile()
        with contextlib.suppress(ImportError):
            importlib.import_module("nacl.bindings")  # the package would import it at each program's first signature

    def _compile(self) -> types.CodeType:
        """Also imports the modules that the file names, if all programs can share them. Others may read the environment or
        draw numbers when they are imported."""
        tree = ast.parse(Path(self._file).read_bytes(), self._file)
        names = [alias.name for statement in tree.body if isinstance(statement, ast.Import) for alias in statement.names]
        names += [s.module for s in tree.body if isinstance(s, ast.ImportFrom) and s.module and not s.level]
        for name in names:
            with contextlib.suppress(Exception):
                package = name.partition(".")[0]
                spec = importlib.util.find_spec(package) if package in _SHARED_PACKAGES else None
                if spec and spec.origin and is_installed(spec.origin):
                    importlib.import_module(name)
        code: types.CodeType = compile(tree, self._file, "exec", dont_inherit=True)
        return code

    def run(self, to_simulator: socket.socket) -> NoReturn:
        orders = simulator.connect(to_simulator)
        for setting in orders["environment"]:
            name, _, value = setting.encode().partition(b"=")
            os.environb[name] = value
        os.environb[b"HANSE_NODE_DIRECTORY"] = orders["directory"].encode()  # a twin has its own
        _Debugger(orders["node"], orders["may_stop"])
        _write_to_log(Path(os.environ["HANSE_NODE_DIRECTORY"], "node.log"))
        seeded.seed(orders["seed"])
        if orders["tells_names"] or orders["is_drawn"]:
            field_names.install(orders["is_faulty"], orders["is_drawn"])
        _fail_at_exceptions(orders["is_faulty"] or orders.get("may_fail", False))
        _refuse_escapes()
        _watch_steps()
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])  # Ctrl-C is for the simulator, whatever handler the program sets
        signal.signal(signal.SIGINT, signal.default_int_handler)
        try:
            self._run_main([os.fsdecode(word.encode()) for word in orders["program"]])
        except SystemExit as e:
            simulator.fail(f"has ended by itself, with the status {e.code or 0}", has_ended=True)
        except BaseException as e:
            _fail_with(e)
        simulator.fail("has ended by itself; `await engine.serve()` keeps it running", has_ended=True)

    def _run_main(self, words: list[str]) -> None:
        sys.argv = words[words[0] == "-m":]
        if words[0] == "-m":
            runpy.run_module(words[1], run_name="__main__", alter_sys=True)
            return
        if not os.path.exists(self._file):
            simulator.fail(f"is missing: there is no {self._file}; run the scenario from its first directory", could_not_run=True)
        main = sys.modules["__main__"] = types.ModuleType("__main__")
        main.__file__ = self._file
        exec(self._code or self._compile(), vars(main))


def _fail_with(failure: BaseException) -> NoReturn:
    failure = min(leaves_of(failure), key=is_answer)  # of a group, the first that is no answer
    text, trace = describe_exception(failure)
    could_not_run = isinstance(failure, (ImportError, SyntaxError))
    simulator.fail(f"has raised {text}", trace, place=place_of(failure), could_not_run=could_not_run, has_ended=not could_not_run)


def _replace_waiting() -> None:
    """Leads the event loop, the connections to the node and the threads of durable engines to the simulator."""
    numbers = itertools.count(1)

    def connect(path: Path) -> NodeSocket:
        if path != Path(os.environ["HANSE_CLIENT_SOCKET"]):
            simulator.refuse(f"connects to {path}", "use hanse.connect() without a path")
        return NodeSocket(next(numbers))

    setattr(connection, "_connect", connect)
    setattr(threading, "_allocate_lock", Waiter)
    setattr(threading, "_time", time.monotonic)
    setattr(queue, "time", time.monotonic)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        setattr(type(asyncio.get_event_loop_policy()), "_loop_factory", VirtualLoop)
    for name, module in list(sys.modules.items()):
        if name.startswith("hanse.") and name != __name__ and getattr(module, "queue", None) is queue:
            setattr(module, "queue", types.SimpleNamespace(SimpleQueue=Queue))


def _refuse_escapes() -> None:
    start, refused = threading.Thread.start, dict(_REFUSED)

    def start_in_turns(thread: threading.Thread) -> None:
        if not getattr(getattr(thread, "_target", None), "__module__", "").startswith("hanse."):
            simulator.refuse(*_THREAD)
        simulator.adopt(thread)
        refused.clear()
        start(thread)
        refused.update(_REFUSED)

    def audit(event: str, _: object) -> None:
        if event in refused:
            simulator.refuse(*refused[event])

    setattr(threading.Thread, "start", start_in_turns)
    sys.addaudithook(audit)


def _fail_at_exceptions(may_fail: bool) -> None:
    """An exception of a handler or a task fails the run, unless it is an answer, or the scenario or a faulty node excuses it."""

    def judge(failure: BaseException) -> None:
        if not is_answer(failure) and not may_fail:
            _fail_with(failure)

    def judge_lost(failure: BaseException) -> None:
        if not isinstance(failure, asyncio.CancelledError):
            judge(failure)

    def describe_untaken() -> str:
        failure = LostExceptions.first_untaken()
        return describe_exception(failure)[0] if failure and not may_fail else ""

    LostExceptions.report = judge_lost
    simulator.last_words = describe_untaken
    failure_watchers.append(judge)


def _watch_steps() -> None:
    seconds = float(os.environ.get("HANSE_STEP_SECONDS", STEP_SECONDS))
    looks_max = 4  # within that time; with fewer, a hang is seen later
    seen, busy_looks = simulator.steps, 0

    def look(*_: object) -> None:
        nonlocal seen, busy_looks
        busy_looks = busy_looks + 1 if seen == simulator.steps and not simulator.is_waiting else 0
        if busy_looks >= looks_max:
            stacks = map(traceback.extract_stack, sys._current_frames().values())
            busy = max(stacks, key=lambda stack: (stack[-1].name != "wait", not is_installed(stack[-1].filename)))
            simulator.fail(*describe(f"has not waited for {seconds:g} s, and virtual time passes only while it waits; "
                                     "HANSE_STEP_SECONDS sets this limit", busy), place="a hang", has_hung=True)
        seen = simulator.steps

    signal.signal(signal.SIGALRM, look)
    signal.setitimer(signal.ITIMER_REAL, seconds / looks_max, seconds / looks_max)


def _write_to_log(file: Path) -> None:
    if not file.parent.exists():  # an interrupted search has ended this run
        os._exit(0)
    with open(os.devnull, "rb") as nothing, open(file, "ab") as output:
        for opened, number in (nothing, 0), (output, 1), (output, 2):
            os.dup2(opened.fileno(), number)
    sys.stdout, sys.stderr = (open(number, "w", 1, "utf-8", "backslashreplace", closefd=False) for number in (1, 2))


class _Debugger:
    """Lets `breakpoint()` use the terminal of the simulator. Virtual time stands still meanwhile."""

    def __init__(self, node: str, may_stop: bool):
        self._node = node
        self._terminal = (os.dup(0), os.dup(2)) if may_stop and os.environ.get("PYTHONBREAKPOINT") != "0" else None
        self._pdb: Any = None
        sys.breakpointhook = self._stop

    def _stop(self, *_: object, **__: object) -> None:
        if not self._terminal:
            return
        import pdb

        signal.setitimer(signal.ITIMER_REAL, 0)
        self._pdb = self._pdb or pdb.Pdb(stdin=open(self._terminal[0]), stdout=open(self._terminal[1], "w", 1), nosigint=True)
        self._pdb.prompt = f"({self._node} at {simulator.run_ms} ms) "
        self._pdb.set_trace(sys._getframe(1))
