"""The site's Python API has each public class, function and method of the package, with its parameters and its docstring.
Usage: run.sh HANSE site_python_api.py SITE

The site reads the package's sources. This test imports the package instead, so that it notices what the site overlooks.
"""

import html
import inspect
import re
import sys
from pathlib import Path
from typing import Any, Iterator

import hanse

GENERATOR_METHODS = "asend", "athrow"  # Python documents them


def public_parts() -> Iterator[tuple[str, Any]]:
    """Yields the heading that each part must have, and the part."""
    for module in hanse, hanse.sim:
        exported = [getattr(module, name) for name in module.__all__]
        for name, part in zip(module.__all__, exported):
            yield f"{module.__name__}.{name}", part
            owners = part.__mro__ if inspect.isclass(part) else ()
            shown = {base for other in owners[1:] if other in [*exported, hanse.Error] for base in other.__mro__}  # with that class
            for owner in owners:
                if owner is part or (owner.__module__.startswith("hanse") and owner not in shown):
                    yield from ((f"{name}.{key}", value.fget if isinstance(value, property) else getattr(owner, key))
                                for key, value in vars(owner).items() if key[0] != "_" and key not in GENERATOR_METHODS
                                and (inspect.isroutine(value) or isinstance(value, property)))


def letters(text: str) -> str:
    return re.sub(r"\W", "", text)


def main() -> int:
    page = Path(sys.argv[1], "reference/python-api.html")
    if not page.parent.exists():
        print("skipped: there is no site (Debian: apt install mkdocs-material doxygen)")
        return 77
    found = re.findall(r'(?s)<h\d id="[^"]*">([^<]*)(.*?)(?=<h\d id=|\Z)', page.read_text(encoding="utf-8"))
    sections = {title: html.unescape(re.sub("<[^>]*>", "", text)) for title, text in found}
    parts, problems = dict(public_parts()), []
    for title, part in parts.items():
        parameters = set(inspect.signature(part).parameters) - {"self"} if inspect.isroutine(part) else set()
        if title not in sections:
            problems.append(f"{title} has no section")
        elif not part.__doc__:
            problems.append(f"{title} needs a docstring")
        elif letters(part.__doc__) not in letters(sections[title]):
            problems.append(f"the section {title} lacks the docstring")
        elif missing := parameters - set(re.findall(r"\w+", sections[title])):
            problems.append(f"the section {title} lacks the parameters {sorted(missing)}")
    print(*problems, f"python api: {len(problems)} problems in {len(parts)} parts", sep="\n")
    return 1 if problems or len(parts) < 100 else 0


if __name__ == "__main__":
    sys.exit(main())
