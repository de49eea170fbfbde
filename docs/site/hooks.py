"""Makes MkDocs render the pages as GitHub does, and adds the API reference to the navigation."""

import re
from collections import Counter
from typing import Any

from mkdocs.structure.nav import Link

PUBLISHED_SUFFIXES = (".md", ".svg", ".png", ".css", ".js")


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


def on_page_markdown(markdown: str, config: Any, **_: Any) -> str:
    """Gives the headings of this page GitHub's anchors, so that one link works in both places."""
    seen: Counter[str] = Counter()

    def anchor_of(heading: str, _separator: str) -> str:
        anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        repetitions = seen[anchor]
        seen[anchor] += 1
        return f"{anchor}-{repetitions}" if repetitions else anchor

    config.mdx_configs["toc"]["slugify"] = anchor_of
    return re.sub(r"(?m)^(```\w+) [\w -]+$", r"\1", markdown)  # GitHub ignores the words after a code block's language


def on_page_content(html: str, **_: Any) -> str:
    """Lets pictures scroll and open, and drops the backslash that a table cell needs before a `|` in code."""
    html = re.sub(r'<p>(<img [^>]*?src="([^"]+)"[^>]*>)</p>', r'<p><a class="picture" href="\2">\1</a></p>', html)
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)
