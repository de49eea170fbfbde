"""Writes the API reference of the Python package as Markdown. Reads the sources, so that the package's dependencies need
not be installed."""

import ast
import functools
import re
import textwrap
from pathlib import Path
from typing import Iterator, NamedTuple

PACKAGE = Path(__file__).resolve().parents[2] / "apps/python/hanse"
FUNCTIONS = ast.FunctionDef, ast.AsyncFunctionDef
Function = ast.FunctionDef | ast.AsyncFunctionDef
# How a program uses each special method.
OPERATORS = {"__call__": "{}(…)", "__await__": "await {}", "__aenter__": "async with {}", "__aiter__": "async for … in {}",
             "__getitem__": "{}[key]", "__setitem__": "{}[key] = value", "__delitem__": "del {}[key]", "__contains__": "key in {}"}
CONSTRUCTED = {"Collector", "Error", "Group", "Identity", "Key", "Signed"}  # programs get all other objects from functions
GENERATOR_METHODS = "asend", "athrow"  # Python documents them
LINE_MAX = 100


class Definition(NamedTuple):
    node: ast.ClassDef | Function
    file: Path


@functools.cache
def statements_of(file: Path) -> list[ast.stmt]:
    return ast.parse(file.read_text(encoding="utf-8")).body


def find(name: str, file: Path) -> Definition | None:
    """Returns the class or function that `name` means in `file`, if the package defines it."""
    found = None
    for node in statements_of(file):
        if isinstance(node, (ast.ClassDef, *FUNCTIONS)) and node.name == name:
            found = Definition(node, file)  # the last one, because overloads come first
        elif isinstance(node, ast.ImportFrom) and node.level and node.module and name in (alias.name for alias in node.names):
            found = find(name, file.parents[node.level - 1] / f"{node.module}.py")
    return found


def exports_of(file: Path) -> dict[str, Definition]:
    names = next(ast.literal_eval(node.value) for node in statements_of(file)
                 if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__")
    return {name: found for name in names if (found := find(name, file))}


def prose(text: str | None) -> str:
    """Turns a docstring into Markdown. Its indented paragraphs are code."""
    parts = re.split(r"(?m)((?:^    .*(?:\n+|\Z))+)", text or "")
    return "\n\n".join(f"```python\n{textwrap.dedent(part).strip()}\n```" if index % 2 else
                       re.sub(r"(`[^`]*`)|([<*_\[])", lambda match: match[1] or f"&#{ord(match[2])};", part.strip())
                       for index, part in enumerate(parts))


def signature(name: str, function: Function) -> str:
    text = re.sub(r"^(?:self|cls)(?:, (?:/, )?|$)", "", ast.unparse(function.args))
    start = f"{'async ' if isinstance(function, ast.AsyncFunctionDef) else ''}{name}("
    end = ")" if function.name in ("__init__", "__new__") or not function.returns else f") -> {ast.unparse(function.returns)}"
    # Breaks lines only between parameters.
    words = re.sub(r",\0(?=\*|\w+[:=])", ", ", f"{start}{text}{end}".replace(" ", "\0"))
    return textwrap.fill(words, LINE_MAX, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False).replace("\0", " ")


def has_decorator(function: Function, name: str) -> bool:
    return any(ast.unparse(decorator).endswith(name) for decorator in function.decorator_list)


def function_text(name: str, forms: list[Function]) -> str:
    shown = [form for form in forms if has_decorator(form, "overload")] or forms[:1]
    lines = [f"{name}: {ast.unparse(form.returns)}" if has_decorator(form, "property") and form.returns else signature(name, form)
             for form in shown]
    return "```python\n" + "\n".join(lines) + "\n```\n\n" + prose(next(filter(None, map(ast.get_docstring, forms)), ""))


def methods_of(owner: Definition, exported: set[str]) -> dict[str, list[Function]]:
    """Includes the methods of base classes that have no section of their own."""
    assert isinstance(owner.node, ast.ClassDef)
    methods: dict[str, list[Function]] = {}
    for node in owner.node.body:
        if isinstance(node, FUNCTIONS):
            methods.setdefault(node.name, []).append(node)
    for name in bases_of(owner.node):
        if name not in exported and (base := find(name, owner.file)):
            methods = methods_of(base, exported) | methods
    return methods


def bases_of(node: ast.ClassDef) -> list[str]:
    return [ast.unparse(base).partition("[")[0] for base in node.bases]


def attribute_rows(owner: Definition) -> Iterator[str]:
    """Returns a row for each public name that the class or its constructor assigns. A comment on its line describes it."""
    lines = owner.file.read_text(encoding="utf-8").splitlines()
    made = [node for method in owner.node.body if isinstance(method, FUNCTIONS) and method.name in ("__init__", "__new__")
            for node in ast.walk(method)]
    seen = set()
    for node in [*owner.node.body, *made]:
        if not isinstance(node, (ast.Assign, ast.AnnAssign)):
            continue
        target = ast.unparse(node.targets[0] if isinstance(node, ast.Assign) else node.target)
        kind = f": {ast.unparse(node.annotation)}" if isinstance(node, ast.AnnAssign) else ""
        for name in re.findall(r"\bself\.([a-z]\w*)" if node in made else r"^[a-zA-Z]\w*", target):
            if name not in seen:
                seen.add(name)
                cells = f"`{name}{kind}`", prose(lines[node.lineno - 1].partition("  # ")[2])
                yield "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def names_of_package(annotations: list[ast.expr | None], file: Path) -> dict[str, Definition]:
    names = (node.id for annotation in annotations if annotation for node in ast.walk(annotation) if isinstance(node, ast.Name))
    return {name: found for name in names if (found := find(name, file))}


def class_sections(title: str, owner: Definition, exported: set[str]) -> Iterator[str]:
    assert isinstance(owner.node, ast.ClassDef)
    name, methods = owner.node.name, methods_of(owner, exported)
    yield f"## {title}"
    bases = [base for base in bases_of(owner.node) if base != "Generic" and (base in exported or not find(base, owner.file))]
    lines = [f"class {name}({', '.join(bases)})" if bases else f"class {name}"]
    if name in CONSTRUCTED:
        lines += [signature(name, form) for form in methods.get("__init__", methods.get("__new__", []))]
    yield "```python\n" + "\n".join(lines) + "\n```"
    yield prose(ast.get_docstring(owner.node))
    if rows := list(attribute_rows(owner)):
        yield "\n".join(["| attribute | meaning |", "| --- | --- |", *rows])
    variable = re.sub(r"\B(?=[A-Z])", "_", name).lower()
    if uses := [f"`{use.format(variable)}`" for method, use in OPERATORS.items() if method in methods]:
        yield f"You can write {', '.join(uses)}."
    for method, forms in methods.items():
        if method not in GENERATOR_METHODS and (method[0] != "_" or (method in OPERATORS and ast.get_docstring(forms[-1]))):
            yield f"### {name}.{method}".replace("__", r"\_\_")
            yield function_text(method, forms)


def module_sections(module: str, file: Path) -> Iterator[str]:
    exports = exports_of(file)
    yield f"## {module}"
    yield prose(ast.get_docstring(ast.Module(statements_of(file), [])))
    returned: dict[str, Definition] = {}  # classes that the module does not export, but whose objects a program gets
    for name, found in exports.items():
        if isinstance(found.node, FUNCTIONS):
            yield f"### {module}.{name}"
            yield function_text(name, [node for node in statements_of(found.file) if isinstance(node, FUNCTIONS) and node.name == name])
        else:
            results = [node.returns for node in found.node.body if isinstance(node, FUNCTIONS) and not node.name.startswith("_")]
            returned |= names_of_package(results, found.file)
    for name, found in sorted((returned | exports).items()):
        if isinstance(found.node, ast.ClassDef):
            yield from class_sections(f"{module}.{name}" if name in exports else name, found, set(exports))


def markdown() -> str:
    return "\n\n".join([*module_sections("hanse", PACKAGE / "__init__.py"), *module_sections("hanse.sim", PACKAGE / "sim/__init__.py")])
