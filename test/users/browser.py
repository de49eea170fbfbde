"""Drives a headless Chromium, which can reach only 127.0.0.1. Set HANSE_SCREENSHOTS to a folder to see what it shows."""

import base64
import json
import os
import socket
import subprocess
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Iterator

TIMEOUT_S = 90
PHONE, LAPTOP, DESKTOP = 390, 1280, 1400  # widths in pixels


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
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)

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
            assert time.monotonic() < deadline, f"never true: {expression}\n{self.state()}"
            time.sleep(0.1)
        return value

    def state(self) -> str:
        page = self.value_of("[location.href, document.readyState, document.activeElement?.outerHTML.slice(0, 200)]")
        return f"page: {page}\nfailed loads: {self.reported('Network.loadingFailed')}\nerrors: {self.reported('Runtime.exceptionThrown')}"

    def value_of(self, expression: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def visit(self, url: str, width: int = DESKTOP, scheme: str = "light") -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=850, deviceScaleFactor=1, mobile=width == PHONE)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.value_of("window.is_earlier_page = true")
        self.call("Page.navigate", url=url)
        self.wait_for("!window.is_earlier_page && document.readyState == 'complete'")

    def click(self, element: str) -> None:
        """Clicks with the mouse at the centre of the element that the expression names, whatever lies on top there."""
        # A reader clicks on what is drawn, so two frames pass after the scrolling.
        x, y = self.value_of(f"""(async () => {{
            ({element}).scrollIntoView({{block: 'center'}});
            for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
            const box = ({element}).getBoundingClientRect();
            return [box.x + box.width / 2, box.y + box.height / 2]; }})()""")
        for event in "mousePressed", "mouseReleased":
            self.call("Input.dispatchMouseEvent", type=event, x=x, y=y, button="left", clickCount=1)

    def photograph(self, name: str, is_whole: bool = False) -> None:
        """Writes NAME.png, with the window or the whole page, into the folder HANSE_SCREENSHOTS if that is set."""
        if folder := os.environ.get("HANSE_SCREENSHOTS"):
            picture = self.call("Page.captureScreenshot", captureBeyondViewport=is_whole)["data"]
            Path(folder, f"{name}.png").write_bytes(base64.b64decode(picture))

    def reported(self, event: str) -> list[Any]:
        return [message["params"] for message in self.events if message.get("method") == event]


@contextmanager
def chromium() -> Iterator[Tab]:
    ours, theirs = socket.socketpair()
    ours.settimeout(TIMEOUT_S)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, ours, theirs:
        # Chromium reads commands from descriptor 3 and answers on 4. As root, it starts only without its sandbox.
        as_root = ["--no-sandbox"] if os.geteuid() == 0 else []
        browser = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&0', "sh", "chromium", "--headless=new", *as_root, "--disable-gpu",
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
