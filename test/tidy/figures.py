#!/usr/bin/env python3
"""Compares the figures and names in the manual with the sources.

A figure that is followed by <!--NAME--> or <!--FILE:NAME--> must be the value of this C++ constant or member.
The defaults in configuration.md must be those of the members that have the names of their keys.
A name with an underscore in `backticks` must occur in some source, and an error in errors.md must be one of `errc`.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LAYERS = "crypto", "protocols", "transport", "domains", "actors", "apps"
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
         "ms": 1, "s": 1000, "seconds": 1000, "minutes": 60_000, "hour": 3_600_000, "hours": 3_600_000, "days": 86_400_000}
FIGURE = rf"(\d+(?:,\d{{3}})*)(?: ({'|'.join(UNITS)})\b)?"
# The manual's examples and other projects have these names.
FOREIGN = {"YOUR_BLOCKS", "bad_certificate", "caf_io", "certificate_unknown", "desk_engine", "my_engine", "order_number"}


def files_in(*folders):
    return [file for folder in folders for file in (ROOT / folder).rglob("*") if file.is_file() and file.suffix not in (".md", ".pyc")]


def definitions():
    """Returns the file, the name and the expression of everything in C++ that is initialised with a product of numbers."""
    return [(file.name, name, expression) for file in files_in(*LAYERS) if file.suffix in (".hpp", ".cpp")
            for name, expression in re.findall(r"(\w+) = (\d[\d' *<ULul]*)[;,]", file.read_text())]


def value_of(expression):
    product, _, shift = re.sub("['ULul]", "", expression).partition("<<")
    value = 1
    for factor in product.split("*"):
        value *= int(factor)
    return value << int(shift or 0)


def wrong_figures(page, figures, defined):
    """Each of `figures` has a number, its unit, a pattern for the files that define it, and its name."""
    for number, unit, files, name in figures:
        values = {value_of(expression) for file, known, expression in defined if known == name and re.fullmatch(files or ".*", file)}
        if values != {int(number.replace(",", "")) * UNITS.get(unit, 1)}:
            yield f"{page} says {number} {unit} for {name}, but the sources have {sorted(values) or 'no such constant'}"


def defaults_of_settings(text):
    figures = []
    for keys, defaults in re.findall(r"^\| (`.*?) \| (\d.*?) \|", text, re.M):
        for name, (number, unit) in zip(re.findall(r"(\w+)`", keys), re.findall(FIGURE, defaults), strict=True):
            figures.append((number, unit, r"node\.hpp" if name == "store_quota_bytes" else r"node_(options|config)\.hpp", name))
    return figures


def main():
    pages = {str(page.relative_to(ROOT)): re.sub(r"(?s)```.*?```", "", page.read_text()) for page in ROOT.glob("docs/**/*.md")}
    sources = files_in(*LAYERS, "bench", "cmake", "scripts") + [file for file in files_in("test") if file.suffix in (".cpp", ".hpp")]
    words = FOREIGN.union(*(re.findall(r"\w+", file.name + " " + file.read_text(errors="replace")) for file in sources))
    defined, problems, count = definitions(), [], 0
    for page, text in pages.items():
        figures = re.findall(FIGURE + r"<!--(?:([\w.]+):)?(\w+)-->", text)
        if len(figures) != len(re.findall(r"<!--\w", text)):
            problems.append(f"{page} names a constant without a figure before it")
        if page.endswith("/configuration.md"):
            figures += defaults_of_settings(text)
        count += len(figures)
        problems += wrong_figures(page, figures, defined)
        names = {name for code in re.findall("`([^`]+)`", text) for name in re.findall(r"\b[A-Za-z]\w*_\w+", code)}
        problems += [f"{page} has `{name}`, which no source has" for name in sorted(names - words)]
    codes = re.findall(r"^  (\w+) = \d+,", (ROOT / "crypto/error.hpp").read_text(), re.M)
    for cell in re.findall(r"^\| (`.*?) \|", pages["docs/reference/errors.md"], re.M):
        problems += [f"errors.md has {code}, which is no errc" for code in re.findall(r"\w+", cell) if code not in codes]
    print(*problems, f"figures: {count} were compared with the sources", sep="\n")
    return 1 if problems or count < 100 else 0


if __name__ == "__main__":
    sys.exit(main())
