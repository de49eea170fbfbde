#!/usr/bin/env python3
"""Measures a kept topic through the shell, with processes of `hanse` on loopback. peers/hypercore.mjs measures the first two
figures for Hypercore. Linux only.

A keeper publishes events of 128 bytes, and a newcomer reads them all. Then both keep the topic, and reconcile after a restart.
The keeper's start is measured with a small log and with the whole one."""

import argparse
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "scripts"))
from node_process import NodeProcess

TEXT_BYTES = 125  # msgpack adds 3 bytes for a list with one text
WHOLE_HISTORY = 1_000_000
SMALL_LOG = 100
DIFFERENCE = 10
QUIET_S = 3.0  # what a start or a new link causes is over by then


class Keeper(NodeProcess):
    def __init__(self, options: argparse.Namespace, folder: Path):
        with socket.create_server(("127.0.0.1", 0)) as free:  # the address has to outlast restarts
            port = free.getsockname()[1]
        super().__init__(options.hanse, folder, listen=[f"tls://127.0.0.1:{port}"], log={"level": "warning"})
        self.patience_s: float = options.patience

    def stop(self) -> None:
        assert self.process
        self.process.terminate()
        self.process.wait(self.patience_s)

    def timed(self, *words: object, lines: Path | None = None) -> float:
        """Runs a command that reads `lines`, and returns its seconds on the clock."""
        with open(lines or "/dev/null", "rb") as source:
            began = time.perf_counter()
            # With a timeout, `run` would poll for the end every 50 ms.
            done = subprocess.run(["timeout", str(self.patience_s), *self.command(*words)], stdin=source, stdout=subprocess.DEVNULL,
                                  check=False)
        if done.returncode != 0:
            raise SystemExit(f"{self.name}: hanse {words[0]} has ended with status {done.returncode}")
        return time.perf_counter() - began

    def publish(self, count: int) -> float:
        lines = self.folder / "events"
        lines.write_text("".join(f'["{number:.<{TEXT_BYTES}}"]\n' for number in range(count)))
        return self.timed("pub", "news", "--stdin", lines=lines)

    def stored_events(self) -> int:
        return sum(int((topic.get("archive") or {}).get("events", 0)) for topic in self.ask("topic_list")["topics"])

    def exchanged_bytes(self) -> int:
        counted = self.ask("counters")["bytes"]
        return int(counted["sent"] + counted["received"])

    def wait_until(self, holds: Callable[[], object]) -> bool:
        deadline = time.monotonic() + self.patience_s
        while not holds():
            if time.monotonic() > deadline:
                return False
            time.sleep(0.01)
        return True


def measure_start(keeper: Keeper) -> None:
    """The start ends when the keeper reports its log. Its memory is the peak resident size."""
    keeper.stop()
    began = time.perf_counter()
    keeper.start()
    keeper.wait_until(keeper.stored_events)
    took_ms = 1000 * (time.perf_counter() - began)
    time.sleep(QUIET_S)
    assert keeper.process
    mebibytes = int(Path(f"/proc/{keeper.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
    print(f"a keeper of {keeper.stored_events()} events starts in {took_ms:.0f} ms, and takes {mebibytes:.1f} MiB")


def measure_reconciling(first: Keeper, second: Keeper, difference: int) -> None:
    """Counts all that the first keeper sends and receives, so the figure includes the link and the domain."""
    second.stop()
    if difference:
        first.publish(difference)
    time.sleep(QUIET_S)
    before, events = first.exchanged_bytes(), first.stored_events()
    second.start()
    if not second.wait_until(lambda: second.stored_events() >= events):
        print(f"two keepers do not reconcile: one has {events} events, and the other {second.stored_events()}")
        return
    time.sleep(QUIET_S)
    print(f"two keepers that differ by {difference} of {events} events exchange {first.exchanged_bytes() - before} bytes")


def measure(first: Keeper, second: Keeper, events: int) -> None:
    first.start()
    first.ask("domain_create", name="lab")
    first.timed("topic", "create", "--domain", "lab", "--name", "news")
    first.timed("topic", "keep", "news")
    first.publish(SMALL_LOG)
    measure_start(first)
    print(f"a publisher appends: {(events - SMALL_LOG) / first.publish(events - SMALL_LOG):.0f} events/s")
    measure_start(first)

    second.start()
    second.ask("domain_join", ticket=first.ask("domain_invite", domain="lab")["invitation"])
    second.wait_until(lambda: second.ask("topic_list")["topics"])
    seconds = second.timed("sub", "news", "--history", WHOLE_HISTORY, "--count", events)
    print(f"a newcomer reads and verifies: {events / seconds:.0f} events/s")

    second.timed("topic", "keep", "news")
    if not second.wait_until(lambda: second.stored_events() >= events):
        print(f"a later keeper gets only {second.stored_events()} of {events} events")
        return
    for difference in (0, DIFFERENCE):
        measure_reconciling(first, second, difference)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("hanse", type=Path, help="the program")
    parser.add_argument("--events", type=int, default=100_000, help=f"more than {SMALL_LOG}, and at most {WHOLE_HISTORY}")
    parser.add_argument("--patience", type=float, default=600, metavar="SECONDS", help="for each step")
    options = parser.parse_args()
    if not SMALL_LOG < options.events <= WHOLE_HISTORY:
        parser.error(f"--events must be more than {SMALL_LOG}, and at most {WHOLE_HISTORY}")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        first, second = Keeper(options, folder / "first"), Keeper(options, folder / "second")
        stack.callback(first.kill)
        stack.callback(second.kill)
        measure(first, second, options.events)


if __name__ == "__main__":
    main()
