#!/usr/bin/env python3
"""Searches and reads the built site in Chromium, from files and from a server on loopback. Usage: site_search.py SITE

The pages may request nothing from another host, and no script may fail.
"""

import functools
import http.server
import json
import os
import shutil
import sys
import threading
from pathlib import Path
from typing import Any

from browser import DESKTOP, LAPTOP, PHONE, Tab, chromium

# What a reader types, and the page that must be among the first three results. Without a page, any will do that has the text.
SEARCHES = {
    "glossary": "concepts.html",
    "spawn_engine": "api/classhanse_1_1node.html",
    "hanse::node": "api/classhanse_1_1node.html",
    "remote()": "api/classhanse_1_1node.html",
    "--no-passphrase": "",
    "Context.set_timer": "reference/python-api.html",
    "production": "guide/production.html",
    "authorization": "guide/access-control.html",
    "who may call": "guide/access-control.html",
    "access-control": "guide/access-control.html",
    "dead-letters": "guide/durable.html",
}
RESULTS = "[...document.querySelectorAll('.md-search-result__link')]"


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: Any) -> None:
        pass


def search(tab: Tab, base: str, width: int, query: str, page: str) -> None:
    tab.visit(f"{base}/guide/nat.html", width)  # in a folder, so that a result's link must be relative to the site
    opener = ".md-header__button[for=__search]" if width == PHONE else "input[name=query]"
    tab.click(f"document.querySelector('{opener}')")
    tab.wait_for("document.activeElement.name == 'query'")
    tab.call("Input.insertText", text=query)
    tab.wait_for(f"document.querySelector('.md-search-result__meta').textContent.includes({json.dumps(query)})")
    first = [link.partition("#")[0] for link in tab.value_of(f"{RESULTS}.slice(0, 3).map(link => link.href)")]
    assert first, f"'{query}' finds nothing"
    if not page:
        assert query in tab.value_of(f"{RESULTS}[0].querySelector('mark').textContent")
        page = first[0].removeprefix(f"{base}/")
    assert f"{base}/{page}" in first, f"'{query}' finds {first}, but not {page}"
    tab.wait_for("document.getAnimations().length == 0")
    # The theme fixes the page's position by a timer, and a quick reader clicks before that.
    page_width = tab.value_of("document.body.style.position = 'static', document.documentElement.scrollWidth")
    assert page_width <= width, f"the open search widens the page to {page_width} pixels"
    tab.photograph(f"search-{width}")
    tab.click(f"{RESULTS}[{first.index(f'{base}/{page}')}]")
    tab.wait_for(f"location.href.startsWith({json.dumps(f'{base}/{page}')}) && document.readyState == 'complete'")
    print(f"{base}: '{query}' leads to {page}")


def search_by_keyboard(tab: Tab, base: str) -> None:
    def press(key: str, **more: Any) -> None:
        tab.call("Input.dispatchKeyEvent", type="keyDown", key=key, **more)
        tab.call("Input.dispatchKeyEvent", type="keyUp", key=key)

    tab.visit(f"{base}/index.html")
    for letter in "/backup":
        press(letter, text=letter)
    tab.wait_for("document.querySelector('.md-search-result__meta').textContent.includes('for backup:')")
    second = tab.value_of(f"{RESULTS}[1].href")
    press("ArrowDown")
    press("ArrowDown")
    press("Enter", text="\r", windowsVirtualKeyCode=13)
    tab.wait_for(f"location.href == {json.dumps(second)}")


def forget_scheme(tab: Tab, base: str) -> None:
    """The theme remembers the first scheme that it has shown."""
    tab.visit("about:blank")
    tab.call("Storage.clearDataForOrigin", origin=base, storageTypes="local_storage")


def read_diagram(tab: Tab, base: str, page: str, name: str) -> None:
    """On a phone, a diagram keeps its size, scrolls and opens. It is dark if the reader's system is."""
    picture = f"document.querySelector('.picture img[src$=\"{name}.svg\"]')"
    for width, scheme in (DESKTOP, "dark"), (DESKTOP, "light"), (PHONE, "dark"):
        forget_scheme(tab, base)
        tab.visit(f"{base}/{page}", width, scheme)
        tab.wait_for(f"document.body.dataset.mdColorScheme == '{'slate' if scheme == 'dark' else 'default'}'")
        tab.wait_for(f"{picture}.scrollIntoView({{block: 'center'}}), document.getAnimations().length == 0")
        tab.photograph(f"{name}-{width}-{scheme}")
        assert tab.value_of(f"getComputedStyle({picture}).filter.includes('invert')") == (scheme == "dark")
        assert tab.value_of(f"{picture}.width >= {picture}.naturalWidth"), f"the diagram of {page} has shrunk"
        assert tab.value_of(f"document.documentElement.scrollWidth <= {width}"), f"{page} is wider than the screen"
    assert tab.value_of(f"({picture}.parentNode.scrollLeft = 100, {picture}.parentNode.scrollLeft)") == 100
    tab.click(f"{picture}.parentNode")
    tab.wait_for("location.pathname.endsWith('.svg')")


def fit_pictures(tab: Tab, site: Path) -> None:
    """On a laptop, no picture needs scrolling."""
    pages = [page for page in sorted(site.rglob("*.html")) if 'class="picture"' in page.read_text(encoding="utf-8")]
    assert len(pages) > 10, pages
    for page in pages:
        tab.visit(page.as_uri(), LAPTOP)
        clipped = tab.value_of("[...document.querySelectorAll('.picture')].filter(e => e.scrollWidth > e.clientWidth).map(e => e.href)")
        assert not clipped, f"{page.name} clips {clipped}"


def read_api(tab: Tab, base: str) -> None:
    """The C++ reference fits a phone, and is dark if the manual is."""
    is_dark = "getComputedStyle(document.documentElement).filter.includes('invert')"
    for page in "index", "annotated", "files", "namespacehanse", "classhanse_1_1node", "classhanse_1_1node-members", "node_8hpp_source":
        tab.visit(f"{base}/api/{page}.html", PHONE)
        tab.photograph(f"api-{page}")
        assert tab.value_of("document.documentElement.scrollWidth") <= PHONE, f"api/{page} is wider than the screen"
    for scheme in "light", "dark":
        forget_scheme(tab, base)
        tab.visit(f"{base}/api/classhanse_1_1node.html", LAPTOP, scheme)
        tab.photograph(f"api-{scheme}")
        assert tab.value_of(is_dark) == (scheme == "dark"), f"the reference ignores the system's {scheme} scheme"
        tab.visit(f"{base}/index.html", LAPTOP, scheme)
        tab.click("document.querySelector('[data-md-component=palette] label:not([hidden])')")
        tab.wait_for(f"document.body.dataset.mdColorScheme == '{'default' if scheme == 'dark' else 'slate'}'")
        tab.visit(f"{base}/api/index.html", LAPTOP, scheme)
        assert tab.value_of(is_dark) == (scheme == "light"), "the reference ignores the manual's switch"


def switch_tabs(tab: Tab, base: str) -> None:
    """A snippet shows the default CAF and C++ at first, and the other form after a click."""
    article = "document.querySelector('article').innerText"
    for page, label, first, second in (("typed-actors", "CAF 1.x", "self->request(handle", "self->mail(greeting::"),
                                       ("objects", "Python", "class orders", "class Orders")):
        tab.visit(f"{base}/guide/{page}.html")
        assert first in tab.value_of(article) and second not in tab.value_of(article), f"guide/{page} begins with the wrong tab"
        switch = f"[...document.querySelectorAll('.tabbed-labels label')].find(label => label.textContent == '{label}')"
        tab.wait_for(f"{switch}.scrollIntoView({{block: 'center'}}), document.getAnimations().length == 0")
        tab.click(switch)
        tab.wait_for(f"{article}.includes({json.dumps(second)}) && !{article}.includes({json.dumps(first)})")
        tab.wait_for("document.getAnimations().length == 0")
        tab.photograph(f"tabs-{page}")


def main() -> int:
    site = Path(sys.argv[1]).resolve()
    missing = [program for program in ("chromium", "mkdocs", "doxygen") if not shutil.which(program)]
    if missing:
        print(f"skipped: {missing[0]} is not installed (Debian: apt install chromium mkdocs-material doxygen)")
        return 77
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(QuietHandler, directory=os.fspath(site)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    bases = site.as_uri(), f"http://127.0.0.1:{server.server_port}"
    with chromium() as tab:
        for query, page in SEARCHES.items():
            search(tab, bases[0], DESKTOP, query, page)
        search(tab, bases[1], PHONE, "who may call", SEARCHES["who may call"])
        search_by_keyboard(tab, bases[0])
        switch_tabs(tab, bases[0])
        read_diagram(tab, bases[1], "guide/durable.html", "durable-transfer")
        read_diagram(tab, bases[1], "design/architecture.html", "message-path")
        fit_pictures(tab, site)
        read_api(tab, bases[1])
        requested = {event["request"]["url"] for event in tab.reported("Network.requestWillBeSent")}
        foreign = sorted(url for url in requested if not url.startswith(("data:", "blob:", *(f"{base}/" for base in bases))))
        assert len(requested) > 10 and not foreign, f"the pages request {foreign}"
        assert not tab.reported("Runtime.exceptionThrown"), tab.reported("Runtime.exceptionThrown")
    return 0


if __name__ == "__main__":
    sys.exit(main())
