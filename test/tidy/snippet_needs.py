#!/usr/bin/env python3
"""Checks that a reader can compile the C++ snippets of the manual after the default installation, which has CAF 0.18.

snippets.cmake checks that each snippet is the text of a compiled file. This test adds two conditions. CAF 0.18 must compile
that part of the file. And the page must have named, before the snippet or in it, headers that declare what the snippet uses.
"""

import functools
import re
import sys
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parents[2]
SNIPPET = re.compile(r"<!-- from: (\S+) (\S+) -->\n```cpp\n(.*?)```", re.S)
ONLY_CAF_1 = re.compile(r"^#if (?:__has_include\(<caf/anon_mail.hpp>\)|CAF_VERSION\w* >).*?^#(?:else|endif)", re.S | re.M)
NAMES_OF_CAF_1 = re.compile(r"\b(?:mail|anon_mail|actor_from_state|println)\b")
# Methods of CAF and of the standard library, whose names Hanse uses too.
FOREIGN_METHODS = {"at", "begin", "count", "end", "find", "object", "receive", "spawn", "then"}
INTERFACE = [line.split() for line in (ROOT / "cmake/interface.txt").read_text().splitlines() if line and line[0] != "#"]
PUBLIC = {name: names[0] for names in INTERFACE for name in names}  # by full name and by short name


def without_comments(code: str) -> str:
    return re.sub(r'//.*|"(?:\\.|[^"\\\n])*"', "", code)


@functools.cache
def text_of(header: str) -> str:
    files = [ROOT / header, ROOT / "apps" / header]
    return next((file.read_text() for file in files if file.exists()), "")  # the build generates some headers


def included_by(headers: set[str]) -> set[str]:
    more = headers.union(*(re.findall(r'#include "hanse/(.*)"', text_of(header)) for header in headers))
    return headers if more == headers else included_by(more)


@functools.cache
def declared_in(header: str) -> set[str]:
    """Returns the types, macros and functions of a header. A forward declaration does not count."""
    code = without_comments(text_of(header))
    forms = (r"\b(?:class|struct|enum|namespace) (?:\[\[\w+\]\] )?([\w:]+)(?= *(?:final|[:{] |\{))", r"\busing (\w+) =", r"#define (\w+)",
             r"[\w>&*] (\w+)\(", r"\bconstexpr [\w:<>]+ (\w+)\b")
    return {part for form in forms for name in re.findall(form, code) for part in name.split("::")}


def undeclared(snippet: str, headers: set[str]) -> set[str]:
    code = without_comments(snippet)
    declared = set().union(*map(declared_in, included_by(headers)))
    # A method counts if it is one of a public header, because the snippet does not say whose method it calls.
    methods = set(re.findall(r"(?:\.|->)(\w+)[(<]", code)) & set().union(*map(declared_in, PUBLIC.values()))
    return {*re.findall(r"\bhanse::(?:test::|sim::)?(\w+)", code), *re.findall(r"\bHANSE_\w+", code), *(methods - FOREIGN_METHODS)} - declared


def methods_listed_in(path: str) -> set[str]:
    """Returns the handlers of the engines in a file. Hanse may use their names, too."""
    return {name for names in re.findall(r"HANSE_METHODS\((.*?)\)", text_of(path), re.S) for name in re.findall(r"\w+", names)}


def problems_of(page: str, match: re.Match[str]) -> Iterator[str]:
    path, name, snippet = match.groups()
    if f"// [{name}]" not in ONLY_CAF_1.sub("", (ROOT / path).read_text()) or NAMES_OF_CAF_1.search(
            without_comments(ONLY_CAF_1.sub("", snippet))):
        yield "compiles only with CAF 1.x; show both forms, with `#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x`"
    headers = {PUBLIC[header] for header in re.findall(r"<hanse/(\S+?)>", page[:match.end()]) if header in PUBLIC}
    if not headers:
        yield "needs a header; name it on the page, as in `<hanse/hanse.hpp>`"
    elif missing := undeclared(snippet, headers) - methods_listed_in(path):
        yield f"uses {', '.join(sorted(missing))}, which no header declares that the page has named"


def main() -> int:
    problems, count = [], 0
    for file in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]:
        page, name = file.read_text(), file.relative_to(ROOT)
        problems += [f"{name} names <hanse/{header}>, which cmake/interface.txt lacks"
                     for header in re.findall(r"<hanse/(\S+?\.hpp)>", page) if header not in PUBLIC]
        for match in SNIPPET.finditer(page):
            problems += [f"{name}: the snippet '{match[2]}' {problem}" for problem in problems_of(page, match)]
            count += 1
    print(*problems, f"snippet_needs: {len(problems)} problems in {count} snippets", sep="\n")
    return 1 if problems or count < 40 else 0


if __name__ == "__main__":
    sys.exit(main())
