"""Describes the engines of a Python file without a node, for `hanse engine describe`, `fits` and `generate`.

A program names an engine's protocol where it hosts the engine, usually in `main`. That function must not run, so this module
imports the file, and finds such places in its syntax tree.
"""

import __future__
import ast
import contextlib
import inspect
import json
import sys
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NoReturn

from .handlers import Handlers
from .node import Node
from .objects import ObjectHandlers
from .process import OwnNode


class _NeedsNode(BaseException):
    """Ends the import of a file that runs its `main` at once."""


def _refuse_node(_: Node) -> NoReturn:
    raise _NeedsNode


def _hosting_method(part: ast.AST) -> str | None:
    """Returns the method's name if `part` is like `node.engine("stock/1.0")`."""
    if isinstance(part, ast.Call) and part.args and isinstance(part.func, ast.Attribute):
        return part.func.attr if part.func.attr in ("engine", "durable_engine") else None
    return None


class _Module:
    def __init__(self, file: Path):
        self._file = file
        self._tree = ast.parse(file.read_bytes(), file)
        code = compile(self._tree, file, "exec")
        self._flags = code.co_flags & __future__.annotations.compiler_flag
        module = sys.modules["described"] = types.ModuleType("described")
        module.__file__ = str(file)
        self._names = vars(module)
        with contextlib.suppress(_NeedsNode):
            exec(code, self._names)

    def engines(self) -> Iterator[dict[str, Any]]:
        owners = {inner: part for part in ast.walk(self._tree) if isinstance(part, ast.ClassDef) for inner in ast.walk(part)}
        for part in ast.walk(self._tree):
            if isinstance(part, ast.Call) and part.args and _hosting_method(part.func):
                is_self = part in owners and ast.unparse(part.args[0]) == "self"
                yield self._describe(part.func, owners[part] if is_self else part.args[0])
            elif isinstance(part, ast.ClassDef):
                yield from [self._describe(host, part) for host in part.decorator_list if _hosting_method(host)]

    def _describe(self, host: Any, hosted: ast.expr | ast.ClassDef) -> dict[str, Any]:
        try:
            protocol, made = self._value_of(host.args[0]), self._class_of(hosted)
        except (NameError, TypeError) as e:
            sys.exit(f"{self._file}:{host.lineno}: the engine is known only when the program runs ({e}); name its class and its "
                     "protocol in that line, or give the command the name of the running engine")
        handlers = (Handlers if _hosting_method(host) == "engine" else ObjectHandlers)(made.__new__(made))
        described: dict[str, Any] = json.loads(handlers.description(self._ruled_handlers(host), by_operator=True))
        return described | {"type": made.__name__, "protocol": protocol, "language": "python"}

    def _ruled_handlers(self, host: ast.Call) -> list[str]:
        """Returns the keys of `handler_callers`. Its rules may have identities that are known only when the program runs."""
        for given in (keyword.value for keyword in host.keywords if keyword.arg == "handler_callers"):
            with contextlib.suppress(NameError):
                return [self._value_of(key) for key in given.keys if key] if isinstance(given, ast.Dict) else list(self._value_of(given) or ())
        return []

    def _class_of(self, part: ast.expr | ast.ClassDef) -> Any:
        """Takes `Stock`, `Stock(path)`, `lambda context: Stock(context, path)`, or the definition of the class."""
        if isinstance(part, ast.ClassDef):
            part.decorator_list = [other for other in part.decorator_list if not _hosting_method(other)]
            exec(compile(ast.Module([part], []), self._file, "exec", self._flags), self._names)
            return self._names[part.name]
        if isinstance(part, (ast.Call, ast.Lambda)):
            return self._class_of(part.func if isinstance(part, ast.Call) else part.body)
        found = self._value_of(part)
        if inspect.isroutine(found):
            raise TypeError(f"{ast.unparse(part)} is a function")
        return found if inspect.isclass(found) else type(found)

    def _value_of(self, part: ast.expr) -> Any:
        return eval(compile(ast.Expression(part), self._file, "eval"), self._names)


def main() -> None:
    """Prints the description of the file that the first argument names."""
    del sys.argv[0]
    file = Path(sys.argv[0])
    sys.path.insert(0, str(file.resolve().parent))
    setattr(Node, "_client", property(_refuse_node))
    setattr(OwnNode, "__aenter__", _refuse_node)
    try:
        with contextlib.redirect_stdout(sys.stderr):
            engines = list(_Module(file).engines())
    except Exception as e:
        sys.exit(f"{file} cannot be imported: {type(e).__name__}: {e}")
    if not engines:
        sys.exit(f'{file} hosts no engine; name the file with a line like node.engine("stock/1.0")(Stock)')
    print(json.dumps({"engines": engines}))
