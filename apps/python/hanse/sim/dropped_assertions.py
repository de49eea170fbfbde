"""Refuses a judge whose `assert` statements Python has dropped, as it does with -O or PYTHONOPTIMIZE."""

from __future__ import annotations

import ast
import contextlib
import inspect
import sys
from collections.abc import Iterable, Iterator
from types import CodeType, FrameType

from ..errors import Error
from .tracebacks import is_installed


@contextlib.contextmanager
def refusing_dropped_assertions(judges: Iterable[object]) -> Iterator[None]:
    """Raises `Error` if the block has called a function of the user that has lost an `assert`. pytest keeps those of tests."""
    if not sys.flags.optimize:
        yield
        return
    called: set[CodeType] = set()

    def note(frame: FrameType, event: str, argument: object) -> None:
        if callable(before):
            before(frame, event, argument)
        if event == "call" and "@pytest_ar" not in frame.f_globals:
            called.add(frame.f_code)

    before = sys.getprofile()
    sys.setprofile(note)
    try:
        yield
    finally:
        sys.setprofile(before)
    files_of_judges = {getattr(getattr(judge, "__code__", None), "co_filename", None) for judge in judges}  # these may be installed
    for code in called:
        if (code.co_filename in files_of_judges or not is_installed(code.co_filename)) and _may_assert(code):
            raise Error("bad_config", f"Python has dropped any `assert` of {code.co_qualname} in {code.co_filename}, so the judge could "
                                      "pass a wrong run; start Python without -O and PYTHONOPTIMIZE")


def _may_assert(code: CodeType) -> bool:
    if code.co_name.startswith("<"):  # a lambda, a comprehension or a module
        return False
    try:
        source = inspect.getsource(code)
        tree = ast.parse(f"if True:\n{source}" if source[0].isspace() else source)
    except (OSError, SyntaxError):
        return True
    return any(isinstance(node, ast.Assert) for node in ast.walk(tree))
