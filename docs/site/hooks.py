"""Makes MkDocs render the pages as GitHub does, and adds what only the site has: tabs and the API references."""

import re
import runpy
import textwrap
from collections import Counter
from pathlib import Path
from typing import Any

from mkdocs.structure.nav import Link

PUBLISHED_SUFFIXES = (".md", ".svg", ".png", ".css", ".js")
PYTHON_API_MARK = "<!-- python api -->"
CAF_FORMS = re.compile(r"^#if __has_include\(<caf/anon_mail.hpp>\).*?\n(.*?)^#else.*?\n(.*?)^#endif.*?\n", re.S | re.M)


def on_config(config: Any) -> Any:
    """Leaves out the page for missing files, whose links would work only at the root of a server."""
    config.theme.static_templates.discard("404.html")
    return config


def on_files(files: Any, **_: Any) -> Any:
    """Leaves out the files of docs/ that only serve to build the site, and the theme's source maps and other languages."""
    for file in list(files):
        if file.src_uri.startswith("site/") or "/lunr/" in file.src_uri or not file.src_uri.endswith(PUBLISHED_SUFFIXES):
            files.remove(file)
    return files


def on_nav(nav: Any, **_: Any) -> Any:
    """Adds Doxygen's pages here, because MkDocs warns of an entry in `nav` that is not one of its own files."""
    nav.items.append(Link("C++ API", "api/index.html"))
    return nav


def tab(title: str, markdown: str) -> str:
    return f'\n=== "{title}"\n\n{textwrap.indent(markdown.strip(), "    ")}\n\n'


def with_tabs(markdown: str) -> str:
    """Makes tabs of what GitHub shows in sequence: the two forms of a snippet that tests CAF's version with `#if`, and the
    parts of a page between `<!-- tab: TITLE -->` and the next such mark or `<!-- end of tabs -->`."""

    def by_caf(block: re.Match[str]) -> str:
        if not CAF_FORMS.search(block[0]):
            return block[0]
        return tab("CAF 0.18", CAF_FORMS.sub(r"\2", block[0])) + tab("CAF 1.x", CAF_FORMS.sub(r"\1", block[0]))

    markdown = re.sub(r"(?m)^<!-- from: .*\n", "", markdown)
    markdown = re.sub(r"(?ms)^```cpp\n.*?^```$", by_caf, markdown)
    return re.sub(r"(?s)<!-- tab: (.*?) -->(.*?)(?=<!-- tab: |<!-- end of tabs -->)", lambda part: tab(part[1], part[2]), markdown)


def on_page_markdown(markdown: str, config: Any, **_: Any) -> str:
    """Gives the headings of this page GitHub's anchors, so that one link works in both places. Adds the tabs."""
    seen: Counter[str] = Counter()

    def anchor_of(heading: str, _separator: str) -> str:
        anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        repetitions = seen[anchor]
        seen[anchor] += 1
        return f"{anchor}-{repetitions}" if repetitions else anchor

    config.mdx_configs["toc"]["slugify"] = anchor_of
    if PYTHON_API_MARK in markdown:
        reference = runpy.run_path(str(Path(__file__).with_name("python_api.py")))["markdown"]()
        markdown = markdown.replace(PYTHON_API_MARK, reference)
    return with_tabs(re.sub(r"(?m)^(```\w+) [\w -]+$", r"\1", markdown))  # GitHub ignores the words after a block's language


def on_page_content(html: str, **_: Any) -> str:
    """Lets pictures scroll and open, and drops the backslash that a table cell needs before a `|` in code."""
    html = re.sub(r'<p>(<img [^>]*?src="([^"]+)"[^>]*>)</p>', r'<p><a class="picture" href="\2">\1</a></p>', html)
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)
