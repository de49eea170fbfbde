"""Calls the judge of a step `check_python`."""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import inspect
import json
import os
import socket
import sys
import traceback
from collections.abc import Callable, Mapping
from pathlib import Path
from types import FrameType, TracebackType
from typing import Any

from ..errors import BadType, Error
from .records import Record, Run
from .tracebacks import describe_exception, is_installed, place_of

Judge = Callable[[Run], object]

_loading: list[str] = []  # the files that are being imported


def name_of(judge: Judge) -> str:
    """Returns "FILE.py:FUNCTION". `load` finds the judge by that, if it is a function at the top of a file."""
    if not callable(judge):
        raise BadType("bad_type", f"a judge is a function that takes a run, not {type(judge).__name__}")
    file = getattr(getattr(judge, "__code__", None), "co_filename", "")
    name = getattr(judge, "__qualname__", "<judge>")
    first, *rest = name.split(".")
    named = functools.reduce(lambda owner, part: getattr(owner, part, None), rest, getattr(judge, "__globals__", {}).get(first))
    if "<" not in name and named != judge:
        name = f"<{name}>"  # the name leads to something else, as for a wrapper or the method of an object
    return f"{os.path.abspath(file) if os.path.isfile(file) else '<program>'}:{name}"


@functools.cache
def _module_in(file: str) -> Any:
    """Imports the file under a name of its own, because the caller may have imported an earlier version."""
    root, package = _package_of(Path(file))
    spec = importlib.util.spec_from_file_location(".".join([*package, f"hanse_judges_{Path(file).stem}"]), file)
    if not spec or not spec.loader:
        raise Error("not_found", f"{file} is no Python file")
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    is_in_package = Path(file).with_name("__init__.py").is_file()
    if is_in_package and str(root) not in sys.path:
        sys.path.insert(0, str(root))  # first, because Python has a package `test` of its own
    sys.path += [folder for folder in (os.path.dirname(file), os.getcwd()) if folder not in sys.path]
    _loading.append(file)
    try:
        if is_in_package and package:
            importlib.import_module(".".join(package))
        spec.loader.exec_module(module)
    finally:
        _loading.pop()
    return module


def _package_of(file: Path) -> tuple[Path, tuple[str, ...]]:
    """Returns the folder in which the file's package lies, and the parts of the package's name. Without `__init__.py`, that
    name begins at the current directory."""
    root = file.parent
    while root.name.isidentifier() and (root / "__init__.py").is_file():
        root = root.parent
    if root == file.parent and file.is_relative_to(Path.cwd()):
        root = Path.cwd()
    return root, file.parent.relative_to(root).parts


def check_not_loading() -> None:
    """A run that a judge's file starts when it is imported would import that file again, without end."""
    if _loading:
        raise Error("bad_config", f"{_loading[-1]} starts a run when its judge is imported; "
                                  'put that under `if __name__ == "__main__":`')


def load(name: str) -> Judge:
    file, _, function = name.rpartition(":")
    if "<" in name:
        raise Error("not_found", f"the judge {function} is no function at the top of a file, so only Python can repeat the "
                                 "run; use hanse.sim.run(FILE, judge=…)")
    judge: Judge = functools.reduce(getattr, function.split("."), _module_in(os.path.abspath(file)))
    return judge


def forget_files() -> None:
    """Makes `load` read files again, which the user may have changed."""
    _module_in.cache_clear()


def answer(connection: socket.socket, given: Mapping[str, Judge]) -> BaseException | None:
    """Judges the run that comes through the connection, and returns what the judge has raised. `given` has judges by their
    names. A search may end a run at any time."""
    with connection, connection.makefile("rb") as lines, contextlib.suppress(ConnectionError):
        line = lines.readline()
        if not line.endswith(b"\n"):
            return None
        verdict, failure = _judge(json.loads(line), given)
        connection.sendall(json.dumps(verdict).encode() + b"\n", socket.MSG_NOSIGNAL)
        return failure
    return None


def _judge(record: dict[str, Any], given: Mapping[str, Judge]) -> tuple[dict[str, Any], BaseException | None]:
    run, name, hook = Run(record), record["judge"], sys.breakpointhook
    if not record["may_stop"]:
        sys.breakpointhook = lambda *_, **__: None
    judge = None
    try:
        _call(judge := given.get(name) or load(name), run)
    except KeyboardInterrupt:
        raise
    except BaseException as failure:  # pytest.fail raises no Exception
        text, trace = describe_exception(failure)
        if is_skip(failure):
            return {"skipped": f"the judge has skipped the run: {text}"}, failure
        if judge is None or isinstance(failure, ImportError):
            return {"could_not_run": f"cannot import the judge {name}: {text}\n{trace}"}, failure
        if _is_misuse(failure):
            return {"could_not_run": f"the judge {name} is wrong: {text}\n{trace}"}, failure
        held = _records_in_hand(failure)
        return {"failed": f"{name.rpartition(':')[2]}: {text}", "traceback": trace, "place": place_of(failure),
                "is_assertion": isinstance(failure, AssertionError) or not isinstance(failure, Exception),
                "events": [i for i, event in enumerate(run._events) if id(event) in held],
                "calls": [i for i, call in enumerate(run._calls) if id(call) in held]}, failure
    finally:
        sys.breakpointhook = hook
    events = sorted({event["event"] for event in run._events if event["node"] not in run.faulty})
    answers = sorted({call["operation"] for call in run._calls if call["outcome"] == "ok"})
    available = f"the run has the events [{', '.join(events)}] and answers to [{', '.join(answers)}]"
    return {"checked": len(run._read), "available": available, "missed": sorted(run._missed)}, None


def is_skip(failure: BaseException | None) -> bool:
    """Whether pytest or unittest would skip a test that raises this."""
    return any(kind.__name__ in ("Skipped", "SkipTest") for kind in type(failure).__mro__)


def _is_misuse(failure: BaseException) -> bool:
    """Whether this package has refused the judge, or what the judge has asked of it."""
    *_, (frame, _) = traceback.walk_tb(failure.__traceback__)
    return not isinstance(failure, AssertionError) and frame.f_globals.get("__package__") == __package__


def _call(judge: Judge, run: Run) -> None:
    """Turns the result False into an AssertionError at the line that has returned it."""
    outermost: list[FrameType] = []

    def find_frame(frame: FrameType, event: str, argument: object) -> Any:
        if not is_installed(frame.f_code.co_filename):
            outermost.append(frame)
            sys.settrace(tracer)
        return tracer(frame, event, argument) if tracer else None

    tracer = sys.gettrace()  # of a debugger, or of coverage
    sys.settrace(find_frame)
    try:
        result = judge(run)
    finally:
        if not outermost:
            sys.settrace(tracer)
    if not _holds(result):
        line = [TracebackType(None, frame, frame.f_lasti, frame.f_lineno) for frame in outermost]
        raise AssertionError("the judge has returned False").with_traceback(next(iter(line), None))


def _holds(result: object) -> bool:
    """A result that is neither None nor a truth value would pass unnoticed."""
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        result.close()
    elif result is None or isinstance(result, bool):
        return result is not False
    elif hasattr(result, "item"):  # of NumPy
        return _holds(result.item())
    raise BadType("bad_type", f"a judge asserts, or returns True or False; this one has returned {type(result).__name__}")


def _records_in_hand(failure: BaseException) -> set[int]:
    """Returns the ids of the events and calls that were variables of the judge when it failed."""
    frames = [frame for frame, _ in traceback.walk_tb(failure.__traceback__) if not is_installed(frame.f_code.co_filename)]
    return {id(value) for frame in frames[-1:] for value in frame.f_locals.values() if isinstance(value, Record)}
