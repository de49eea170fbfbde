#!/usr/bin/env python3
"""A module of the Python package imports only from its own floor and from lower ones, and no modules import each other in a circle.

Imports inside of functions and those for type checkers count, too. The table in apps/python/README.md names the floors.
"""

import ast
import graphlib
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "apps/python/hanse"
PAGE = "apps/python/README.md"


def floors():
    """Returns the number of the floor of each module or folder, from the lowest up."""
    section = (ROOT / PAGE).read_text().partition("## The Python package")[2].partition("\n## ")[0]
    rows = re.findall(r"^\|[^|]*\| (`.*?) \|", section, re.M)
    return {name: number for number, row in enumerate(rows) for name in re.findall(r"`(\w+)`", row)}


def imports_of(module, modules):
    for statement in ast.walk(ast.parse((PACKAGE / f"{module}.py").read_bytes())):
        if isinstance(statement, ast.Import):
            paths = [alias.name.split(".") for alias in statement.names]
        elif isinstance(statement, ast.ImportFrom):
            start = ["hanse", *module.split("/")][:-statement.level] if statement.level else []
            paths = [[*start, *filter(None, (statement.module or "").split(".")), alias.name] for alias in statement.names]
        else:
            continue
        for package, *path in paths:
            candidates = [path, [*path, "__init__"], path[:-1], [*path[:-1], "__init__"]]
            if package == "hanse":
                yield next(name for name in map("/".join, candidates) if name in modules)


def main():
    modules = {str(file.relative_to(PACKAGE).with_suffix("")) for file in PACKAGE.rglob("*.py")}
    imports = {module: set(imports_of(module, modules)) for module in sorted(modules)}
    named = floors()
    floor = {module: named.get(module.partition("/")[0]) for module in modules}
    problems = [f"{module}.py has no floor; add it to the table in {PAGE}" for module in imports if floor[module] is None]
    problems += [f"{PAGE} names the module {name}, which is gone" for name in named.keys() - {m.partition("/")[0] for m in modules}]
    if not problems:
        problems = [f"{module}.py imports {other}.py from a higher floor; describe what it needs by a Protocol"
                    for module, others in imports.items() for other in sorted(others) if floor[other] > floor[module]]
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as e:
        problems.append("modules import each other in a circle: " + " -> ".join(reversed(e.args[1])))
    count = sum(map(len, imports.values()))
    print(*problems, f"python floors: {count} imports were checked", sep="\n")
    return 1 if problems or count < len(modules) else 0


if __name__ == "__main__":
    sys.exit(main())
