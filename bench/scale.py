#!/usr/bin/env python3
"""Measures what ten times the members, values, topics, engines and files cost, with processes of `hanse` on loopback.

All times are processor time of the nodes. Memory is their peak resident size. Linux only."""

import argparse
import json
import os
import resource
import socket
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Callable

Figures = dict[str, float]
PATIENCE_S = 600


class Node:
    """A running node, with a connection to its control socket."""

    def __init__(self, hanse: str, folder: Path, stack: ExitStack) -> None:
        self.hanse, self.folder = hanse, folder
        self.socket = str(folder / "data/control.sock")
        run(hanse, "node", "init", str(folder), "--no-passphrase")
        (folder / "config.json").write_text(json.dumps({
            "name": folder.name, "key_file": "node.key", "listen": ["tls://127.0.0.1:0"], "allow_private": True,
            "log": {"level": "warning"}}))
        self.process = stack.enter_context(subprocess.Popen(
            [hanse, "--json", "node", "run", str(folder / "config.json")], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE))
        stack.callback(self.process.kill)
        assert self.process.stdout
        self.ticket = json.loads(self.process.stdout.readline())["ticket"]

    def ask(self, command: str, **arguments: Any) -> Any:
        return self.ask_all([{"command": command, **arguments}])[0]

    def ask_all(self, requests: list[dict[str, Any]]) -> list[Any]:
        """Sends the requests one after the other on one connection."""
        results = []
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(PATIENCE_S)
            connection.connect(self.socket)
            lines = connection.makefile()
            for request in requests:
                connection.sendall(json.dumps(request).encode() + b"\n")
                while not (answer := json.loads(lines.readline()))["done"]:
                    pass
                if not answer["ok"]:
                    raise SystemExit(f"{self.folder.name}: {request['command']}: {answer['error']}")
                results.append(answer["result"])
        return results

    def command(self, *words: str) -> str:
        return run(self.hanse, "--socket", self.socket, *words)

    def seconds(self) -> float:
        return time.clock_gettime(~self.process.pid << 3 | 2)  # as clock_getcpuclockid(3)

    def mebibytes(self) -> float:
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024

    def stop(self) -> Figures:
        before, began = self.seconds() + children_seconds(), time.monotonic()
        self.process.terminate()
        self.process.wait(PATIENCE_S)
        return {"stop, s": children_seconds() - before, "stop, s on the clock": time.monotonic() - began}


def run(*words: str) -> str:
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(words)}: {done.stderr}")
    return done.stdout


def children_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def seconds(nodes: list[Node]) -> float:
    return sum(node.seconds() for node in nodes)


def wait_for_all(nodes: list[Node], what: str, is_done: Callable[[Node], Any]) -> None:
    """Asks rarely, because the answers count as work of the nodes."""
    deadline = time.monotonic() + PATIENCE_S
    for node in nodes:
        while not is_done(node):
            if time.monotonic() > deadline:
                raise SystemExit(f"{node.folder.name} does not have {what} after {PATIENCE_S} s")
            time.sleep(0.5)


class Bench:
    """One measurement. Each public method is a workload."""

    def __init__(self, options: argparse.Namespace, folder: Path, stack: ExitStack) -> None:
        self.options, self.folder, self.stack = options, folder, stack
        self.id = ""  # of the domain

    def _start(self, count: int) -> list[Node]:
        with ThreadPoolExecutor(4) as pool:
            return list(pool.map(lambda i: Node(self.options.hanse, self.folder / f"n{i}", self.stack), range(count)))

    def _join(self, nodes: list[Node]) -> None:
        key, file = str(self.folder / "owner.key"), str(self.folder / "domain.json")
        run(self.options.hanse, "id", "new", "--no-passphrase", "--out", key)
        run(self.options.hanse, "domain", "create", "--owner", key, "--introducer", nodes[0].ticket, "--out", file,
            "--protocol", "dissemination=plumtree/1")
        nodes[0].command("domain", "publish", file)
        self.id = nodes[0].ask("domain_status")["domains"][0]["domain"]
        ticket = nodes[0].ask("domain_invite", domain=self.id)["invitation"]
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda node: node.ask("domain_enter", advert=ticket), nodes[1:]))
        wait_for_all(nodes, "all members", lambda node: self._status(node)["members"] == len(nodes))

    def _pair(self) -> list[Node]:
        nodes = self._start(2)
        self._join(nodes)
        return nodes

    def _status(self, node: Node) -> Any:
        return node.ask("domain_status", domain=self.id)["domains"][0]

    def _idle_percent(self, nodes: list[Node]) -> float:
        before = seconds(nodes)
        time.sleep(self.options.idle)
        return 100 * (seconds(nodes) - before) / self.options.idle

    @staticmethod
    def _cost(nodes: list[Node], before: float) -> Figures:
        return {"time, s": seconds(nodes) - before, "memory, MiB": max(node.mebibytes() for node in nodes)}

    def members(self, count: int) -> Figures:
        """All nodes start, join a domain and a topic, get an event, and settle."""
        nodes = self._start(count)
        started = seconds(nodes)
        self._join(nodes)
        for node in nodes:
            topic = node.ask("topic_create", domain=self.id, name="news")["topic"]
            node.ask("topic_keep", topic=topic, wanted=True)
        wait_for_all(nodes, "joined the topic", lambda node: node.ask("topic_show", topic=topic)["joined"])
        nodes[-1].ask("topic_publish", topic=topic, body=["hello"])
        wait_for_all(nodes, "the event", lambda node: node.ask("topic_show", topic=topic)["delivered"] == 1)
        time.sleep(self.options.settle)
        total = seconds(nodes)
        figures = {"time of all, s": total, "start, ms a node": 1000 * started / count,
                   "join and settle, ms a node": 1000 * (total - started) / count,
                   "all idle, % of a core": self._idle_percent(nodes)}
        links = [node.ask("status")["links"] for node in nodes]
        return {**figures, "links, mean": sum(links) / count, "links, most": max(links),
                "descriptors, most": max(len(os.listdir(f"/proc/{node.process.pid}/fd")) for node in nodes),
                "memory, MiB": max(node.mebibytes() for node in nodes)}

    def values(self, count: int) -> Figures:
        """One node writes values, and another gets them."""
        nodes = self._pair()
        before = seconds(nodes)
        nodes[0].ask_all([{"command": "domain_set", "domain": self.id, "key": f"k{i}", "value": "v"} for i in range(count)])
        state = self._status(nodes[0])["state"]
        wait_for_all(nodes, "all values", lambda node: self._status(node)["state"] == state)
        return self._cost(nodes, before)

    def topics(self, count: int) -> Figures:
        """Two nodes keep topics with one event in each. Then one of them stops."""
        nodes = self._pair()
        before = seconds(nodes)
        for node in nodes:
            made = node.ask_all([{"command": "topic_create", "domain": self.id, "name": f"t{i}"} for i in range(count)])
            topics = [topic["topic"] for topic in made]
            node.ask_all([{"command": "topic_keep", "topic": topic, "wanted": True} for topic in topics])
        wait_for_all(nodes, "joined the topics", lambda node: node.ask("topic_show", topic=topics[-1])["joined"])
        nodes[0].ask_all([{"command": "topic_publish", "topic": topic, "body": ["hello"]} for topic in topics])
        wait_for_all(nodes, "the events", lambda node: node.ask("topic_show", topic=topics[-1])["delivered"] == 1)
        time.sleep(self.options.settle)
        return {**self._cost(nodes, before), "both idle, % of a core": self._idle_percent(nodes), **nodes[0].stop()}

    def engines(self, count: int) -> Figures:
        """One node starts engines, and another learns of them. Then both are listed and watched."""
        nodes = self._pair()
        before = seconds(nodes)
        nodes[0].ask_all([{"command": "spawn_engine", "name": f"e{i}", "type": "echo"} for i in range(count)])
        wait_for_all(nodes, "all engines", lambda node: len(json.loads(node.command("--json", "engines"))["engines"]) == count)
        figures = self._cost(nodes, before)
        for name, words in (("engines", ["engines"]), ("top", ["top", "--once"])):
            before = seconds(nodes) + children_seconds()
            nodes[0].command(*words)
            figures[f"hanse {name}, s"] = seconds(nodes) + children_seconds() - before
        return figures

    def files(self, count: int) -> Figures:
        """One node stores a folder of small files, and another fetches it. The time includes both commands."""
        nodes = self._pair()
        (self.folder / "in").mkdir()
        for i in range(count):
            (self.folder / "in" / str(i)).write_bytes(os.urandom(500))
        before = seconds(nodes) + children_seconds()
        capability = nodes[0].command("put", str(self.folder / "in")).split()[0]
        nodes[1].command("get", capability, "--output", f"{self.folder}/out/")
        if len(os.listdir(self.folder / "out")) != count:
            raise SystemExit("files are missing")
        return self._cost(nodes, before - children_seconds())


SIZES = {"members": "10,100", "values": "1000,10000", "topics": "100,1000", "engines": "640,6400", "files": "1000,10000"}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("hanse", type=lambda path: os.path.abspath(path), help="the program")
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD[=SIZE,…]",
                        help="by default " + " ".join(f"{name}={sizes}" for name, sizes in SIZES.items()))
    parser.add_argument("--settle", type=float, default=30, help="seconds after the last step that count as its work (30)")
    parser.add_argument("--idle", type=float, default=30, help="seconds in which idle nodes are measured (30)")
    options = parser.parse_intermixed_args()
    for workload in options.workloads or SIZES:
        name, _, sizes = workload.partition("=")
        if name not in SIZES:
            parser.error(f"there is no workload {name}; there are {', '.join(SIZES)}")
        counts = [int(size) for size in (sizes or SIZES[name]).split(",")]
        columns = []
        for count in counts:
            with tempfile.TemporaryDirectory(prefix="h") as folder, ExitStack() as stack:
                columns.append(getattr(Bench(options, Path(folder), stack), name)(count))
        print(f"{name:<30}" + "".join(f"{count:>10}" for count in counts) + f"{'ratio':>10}")
        for row, first in columns[0].items():
            ratio = f"{columns[-1][row] / first:>10.1f}" if first > 0 else ""
            print(f"  {row:<28}" + "".join(f"{column[row]:>10.2f}" for column in columns) + ratio, flush=True)


if __name__ == "__main__":
    main()
