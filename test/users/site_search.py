#!/usr/bin/env python3
"""Searches the built site in Chromium and follows a result, from files and from a server on loopback. Usage: site_search.py SITE

The pages may request nothing from another host, and no script may fail.
"""

import functools
import http.server
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Iterator

TIMEOUT_S = 90
# What a reader types, and the page that must be among the results.
SEARCHES = {"glossary": "concepts.html", "spawn_engine": "api/classhanse_1_1node.html"}


class Tab:
    """A tab of Chromium, driven through the DevTools protocol."""

    def __init__(self, pipe: socket.socket) -> None:
        self.pipe, self.received, self.last_id = pipe, b"", 0
        self.events: list[dict[str, Any]] = []
        self.session: dict[str, str] = {}
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        self.call("Network.enable")
        self.call("Runtime.enable")

    def call(self, method: str, **params: Any) -> Any:
        self.last_id += 1
        self.pipe.sendall(json.dumps({"id": self.last_id, "method": method, "params": params, **self.session}).encode() + b"\0")
        while True:
            while b"\0" not in self.received:
                more = self.pipe.recv(1 << 20)
                assert more, "Chromium has ended"
                self.received += more
            text, _, self.received = self.received.partition(b"\0")
            message = json.loads(text)
            if message.get("id") == self.last_id:
                return message.get("result", {})  # a call fails while the tab changes its page, and `wait_for` repeats it
            self.events.append(message)

    def wait_for(self, expression: str) -> Any:
        deadline = time.monotonic() + TIMEOUT_S
        while not (value := self.call("Runtime.evaluate", expression=expression).get("result", {}).get("value")):
            assert time.monotonic() < deadline, f"never true: {expression}\n{self.reported('Runtime.exceptionThrown')}"
            time.sleep(0.1)
        return value

    def reported(self, event: str) -> list[Any]:
        return [message["params"] for message in self.events if message.get("method") == event]


@contextmanager
def chromium() -> Iterator[Tab]:
    ours, theirs = socket.socketpair()
    ours.settimeout(TIMEOUT_S)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, ours, theirs:
        # Chromium reads commands from descriptor 3 and answers on 4. It has no sandbox, because tests may run as root.
        browser = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&0', "sh", "chromium", "--headless=new", "--no-sandbox", "--disable-gpu",
             f"--user-data-dir={profile}", "--no-first-run", "--disable-background-networking", "--disable-component-update",
             "--disable-sync", "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
             "--window-size=1400,900", "--remote-debugging-pipe"],
            stdin=theirs, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        theirs.close()
        try:
            yield Tab(ours)
        finally:
            browser.terminate()
            browser.wait()


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: Any) -> None:
        pass


def search(tab: Tab, base: str, word: str, page: str) -> None:
    start = f"{base}/guide/nodes.html"  # in a folder, so that a result's link must be relative to the site
    tab.call("Page.navigate", url=start)
    tab.wait_for(f"location.href == {json.dumps(start)} && document.readyState == 'complete'")
    tab.wait_for("!document.querySelector('input[name=query]').focus()")
    for letter in word:
        tab.call("Input.dispatchKeyEvent", type="keyDown", text=letter, key=letter)
        tab.call("Input.dispatchKeyEvent", type="keyUp", key=letter)
    # The list shows ten results, and adds more when it is scrolled.
    tab.wait_for(f"""{{
        document.querySelector('.md-search__scrollwrap')?.scrollBy(0, 1000);
        const result = document.querySelector('.md-search-result__link[href*="/{page}"]');
        result?.click();
        result != null; }}""")
    tab.wait_for(f"location.href.startsWith({json.dumps(f'{base}/{page}')}) && document.readyState == 'complete'")
    tab.wait_for(f"document.body.innerText.toLowerCase().includes('{word}')")
    print(f"{base}: '{word}' leads to {page}")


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
        tab.call("Emulation.setFocusEmulationEnabled", enabled=True)
        for base in bases:
            for word, page in SEARCHES.items():
                search(tab, base, word, page)
        requested = {event["request"]["url"] for event in tab.reported("Network.requestWillBeSent")}
        foreign = sorted(url for url in requested if not url.startswith(("data:", "blob:", *(f"{base}/" for base in bases))))
        assert len(requested) > 10 and not foreign, f"the pages request {foreign}"
        assert not tab.reported("Runtime.exceptionThrown"), tab.reported("Runtime.exceptionThrown")
    return 0


if __name__ == "__main__":
    sys.exit(main())
