#!/usr/bin/env python3
"""Checks the site that scripts/docs has built. Usage: site_links.py SITE

Every link and anchor leads somewhere within the site, every page is in the navigation, every diagram has its source, and
nothing is loaded from another host. Lists and tables that GitHub renders, but MkDocs leaves as text, fail the test too.
"""

import re
import shutil
import sys
from collections import defaultdict
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

DOCS = Path(__file__).resolve().parents[2] / "docs"
DIAGRAM_SOURCES = ".dot", ".msc"
# Doxygen 1.9.4 links to these anchors without writing them: in a class whose nested classes are all private, and in its logo.
DOXYGEN_SLIPS = {"nested-classes", "path141"}
REMOTE_STYLE = re.compile(r"""(?:url\(|@import)\s*["']?((?:https?:)?//[^"')\s]+)""")
UNRENDERED = re.compile(r"\n *(?:[-*] |\d+\. |\| *:?-{3}|```).*")


class Page(HTMLParser):
    """The anchors of a page, the links that a reader can follow, and the files that a browser loads unasked."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.navigation: set[str] = set()
        self.loaded: set[str] = set()
        self.text = file.read_text(encoding="utf-8")
        self.feed(self.text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: value for name, value in attrs if value is not None}
        self.anchors.update(values[name] for name in ("id", "name") if name in values)
        for name in values.keys() & {"href", "xlink:href", "src", "data", "poster"}:
            (self.links if tag in ("a", "area") else self.loaded).add(values[name])
            if "md-nav__link" in values.get("class", ""):
                self.navigation.add(values[name])


def fault_of(link: str, file: Path, site: Path, pages: dict[Path, Page]) -> str | None:
    url = urlsplit(link)
    if url.scheme or url.netloc:
        is_request = link in pages[file].loaded and url.scheme not in ("data", "javascript")
        return f"loads {link} from another host" if is_request else None
    target = (file.parent / unquote(url.path)).resolve() if url.path else file
    if not target.is_relative_to(site):
        return f"links to {link}, which lies outside docs/; name the file in backticks instead"
    if not target.is_file():
        return f"links to {target.relative_to(site)}, which does not exist"
    if url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors | DOXYGEN_SLIPS:
        return f"links to #{url.fragment}, which {target.relative_to(site)} does not have"
    return None


def check_links(site: Path, pages: dict[Path, Page]) -> list[str]:
    """Reports each fault once, because a fault in the navigation is on every page."""
    places = defaultdict(list)
    for file, page in pages.items():
        for link in sorted(page.links | page.loaded):
            if fault := fault_of(link, file, site, pages):
                places[fault].append(str(file.relative_to(site)))
    return [f"{', '.join(names[:3])}{' and others' if names[3:] else ''}: {fault}" for fault, names in places.items()]


def check_styles(site: Path) -> list[str]:
    files = (file for suffix in ("css", "html", "svg") for file in site.rglob(f"*.{suffix}"))
    return [f"{file.relative_to(site)} loads {url} from another host"
            for file in files for url in REMOTE_STYLE.findall(file.read_text(encoding="utf-8"))]


def check_sources(site: Path, pages: dict[Path, Page]) -> list[str]:
    problems = []
    navigation = pages[site / "index.html"].navigation
    if "api/index.html" not in navigation:
        problems.append("the navigation lacks the API reference")
    for source in sorted(DOCS.rglob("*.md")):
        name = source.relative_to(DOCS)
        built = name.with_name("index.html") if name.name == "README.md" else name.with_suffix(".html")
        if str(built) not in navigation:
            problems.append(f"docs/{name} is missing from `nav` in docs/site/mkdocs.yml")
            continue
        article = re.sub(r"(?s)<pre.*?</pre>", "", pages[site / built].text.partition("<article")[2])
        for text in re.findall(r"(?s)<(?:p|li)>(.*?)</?(?:p|li|ul|ol)\b", article):
            problems += [f"docs/{name} needs an empty line or four spaces before: {line.strip()[:60]}"
                         for line in UNRENDERED.findall(text)[:1]]
    return problems


def check_books() -> list[str]:
    """GitHub has no navigation, so a reader there relies on docs/README.md and on the start pages of the books."""
    def links_of(page: str) -> list[str]:
        return list(dict.fromkeys(re.findall(r"\]\(([\w/-]+\.md)", (DOCS / page).read_text(encoding="utf-8"))))

    problems = []
    navigation = (DOCS / "site/mkdocs.yml").read_text(encoding="utf-8").partition("\nnav:")[2]
    for book in navigation.split("\n  - ")[2:]:  # the first part is for all readers
        start, *chapters = re.findall(r"\S+\.md", book)
        if start not in links_of("README.md"):
            problems.append(f"docs/README.md lacks a link to the book {start}")
        if [link for link in links_of(start) if link in chapters] != chapters:
            problems.append(f"docs/{start} must link to its book's pages in the order of `nav`: {', '.join(chapters)}")
    return problems


def check_diagrams() -> list[str]:
    problems = []
    for file in sorted((DOCS / "diagrams").iterdir()):
        if file.suffix in DIAGRAM_SOURCES:
            if not file.with_suffix(".svg").exists():
                problems.append(f"docs/diagrams/{file.name} is not drawn; run scripts/docs --diagrams {file.stem}")
        elif not any(file.with_suffix(suffix).exists() for suffix in DIAGRAM_SOURCES):
            problems.append(f"docs/diagrams/{file.name} has no source, neither {file.stem}.dot nor {file.stem}.msc")
    return problems


def main() -> int:
    site = Path(sys.argv[1]).resolve()
    if not (site / "index.html").exists() and not (shutil.which("mkdocs") and shutil.which("doxygen")):
        print("skipped: there is no site (Debian: apt install mkdocs-material doxygen)")
        return 77
    pages = {file: Page(file) for file in sorted([*site.rglob("*.html"), *site.rglob("*.svg")])}
    problems = check_links(site, pages) + check_styles(site) + check_sources(site, pages) + check_books() + check_diagrams()
    count = sum(len(page.links) for page in pages.values())
    print(*problems, f"site: {len(problems)} problems in {len(pages)} pages with {count} links", sep="\n")
    return 1 if problems or count < 1000 else 0


if __name__ == "__main__":
    sys.exit(main())
