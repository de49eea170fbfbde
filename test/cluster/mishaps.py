#!/usr/bin/env python3
"""Draws what can go wrong around a run: its runner is killed, a host is lost, or a fault cannot be applied.
Usage: run.sh HANSE ../mishaps.py HANSE. Skipped (77) without sshd, or unless it can make namespaces."""
import csv
import json
import os
import select
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

from host_kit import HOSTS, HostCase
from scenario_kit import ECHO, HANSE, enter_namespaces, for_each_seed, main, need

need("sshd", "ssh", "ssh-keygen")
enter_namespaces()

ON_HOSTS = "--hosts", HOSTS
ENGINE = """
import asyncio, hanse, pathlib
class Idle:
    def ping(self, caller: str) -> None: pathlib.Path("/run/called").touch()
async def main():
    async with hanse.connect() as node:
        await (await node.engine("idle/1.0", name="idle")(Idle())).serve()
asyncio.run(main())
"""
CHILD = "sh -c 'echo $$ >>/run/children; exec sleep 200'"
CHILDREN = f"{CHILD} &", f"({CHILD} &)", f"nohup {CHILD} >/dev/null 2>&1 &", f"(trap '' HUP INT TERM; {CHILD}) &"
PING = {"do": "call", "from": "a", "to": "a/idle", "protocol": "idle/1.0", "body": ["ping"]}


def load(**more):
    return {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["hi"], "per_second": 10, "seconds": 1, **more}


class Cable(threading.Thread):
    """Carries one connection from port 2222 to sshd, until `is_cut` holds for the number of bytes. Then it closes or is silent."""

    def __init__(self, is_cut, closes):
        super().__init__(daemon=True)
        self.is_cut, self.closes, self.cut_at = is_cut, closes, None
        self.sockets = [socket.create_server(("127.0.0.1", 2222))]
        self.start()

    def run(self):
        ends, carried = [self.sockets[0].accept()[0], socket.create_connection(("127.0.0.1", 22))], 0
        self.sockets += ends
        while not self.is_cut(carried):
            for end in select.select(ends, [], [], 0.01)[0]:
                data = end.recv(1 << 16)
                if not data:
                    return
                ends[1 - ends.index(end)].sendall(data)
                carried += len(data)
        self.cut_at = time.monotonic()
        if self.closes:
            self.close()

    def close(self):
        for end in self.sockets:
            end.close()


@for_each_seed(3)
class Mishaps(HostCase):
    def write_scenario(self, steps, command=("python3", "engine.py"), **more):
        Path("engine.py").write_text(ENGINE)
        nodes = [{"name": "a", "engines": [{"name": "idle", "command": command}]}, {"name": "b", "engines": ECHO}]
        Path("s.json").write_text(json.dumps({"nodes": nodes, "steps": [{"do": "add"}, *steps], **more}))

    def draws_no_process_outlives_its_runner(self, draw):
        children = draw.sample([*CHILDREN, f"setsid {CHILD} &"], 3), draw.sample(CHILDREN, 3)  # of the engine, and of the step
        ending, place = draw.choice([signal.SIGKILL, signal.SIGINT, signal.SIGTERM, signal.SIGHUP]), draw.choice([(), (*ON_HOSTS, "--copy=engine.py")])
        before = draw.choice([[], [{"do": "pause", "node": "a"}]])
        Path("start.sh").write_text("\n".join([*children[0], "python3 engine.py"]))
        self.write_scenario([PING, *before, {"do": "run", "command": "\n".join([*children[1], "sleep 200"])}], ["sh", "start.sh"])
        runner = self.start(HANSE, "cluster", "run", "s.json", *place, stdout=subprocess.DEVNULL)
        listed = Path("/run/children")
        self.until(lambda: runner.poll() is not None or listed.exists() and len(listed.read_text().split()) == 6)
        self.assertIsNone(runner.poll())
        processes = [os.pidfd_open(int(number)) for number in listed.read_text().split()]
        runner.send_signal(ending)
        self.assertNotEqual(runner.wait(60), 0)
        deadline, left = time.monotonic() + 30, 0
        for process in processes:
            if not select.select([process], [], [], max(0, deadline - time.monotonic()))[0]:
                signal.pidfd_send_signal(process, signal.SIGKILL)
                left += 1
            os.close(process)
        self.assertEqual(left, 0, (ending, place, before, children))

    def draws_a_lost_host_is_named_soon_and_the_scenario_is_not_blamed(self, draw):
        moment, is_cut = draw.choice([("at the start", lambda _: True), ("in the run", lambda _: os.path.exists("/run/called")),
                                      ("in the copy", draw.randrange(20_000, 2_000_000).__le__)])
        cable = Cable(is_cut, closes=draw.random() < 0.5)
        self.addCleanup(cable.close)
        words = draw.choice([("cluster", "run", "--junit=j.xml"), ("sim", "search", "--minutes=1", "--listed-faults", "--junit=j.xml"),
                             ("sim", "compare"), ("sim", "compare", "--shards=1", "--repeat=1000")])
        Path(HOSTS).write_text("shaky -F /run/ssh -p 2222\n")
        self.write_scenario([PING, load(seconds=50)])
        said = self.call(HANSE, *words, "s.json", *ON_HOSTS, "--host-timeout=3", status=1)
        drawn = f"{words} {moment}, closes: {cable.closes}\n{said}"
        self.assertLess(time.monotonic() - cable.cut_at, 30, drawn)
        self.assertIn("shaky", said, drawn)
        self.assertNotIn("FAILED", said, drawn)
        if "--junit=j.xml" in words:
            self.assertTrue(Path("j.xml").exists(), drawn)
            self.assertRegex(Path("j.xml").read_text(), "<error ", drawn)
            self.assertNotIn("<failure", Path("j.xml").read_text(), drawn)

    def draws_a_fault_happens_or_is_refused_and_then_no_file_calls_the_run_complete(self, draw):
        kind, latency_ms = draw.choice(["slow", "stuck", "failing", "sleep", "pause", "clog"]), draw.randrange(50, 200)
        self.write_scenario([load(failed_max=10)], network="auto", links=[{"latency_ms": latency_ms}], duration_ms=1000,
                            faults=[{"do": kind, "at_ms": [200], "length_ms": 50}])
        words = HANSE, *draw.choice([("cluster", "run", "--report=out/report.json", "--junit=out/j.xml", *draw.choice([(), ON_HOSTS])),
                                     ("sim", "compare", "--repeat=1", "--out=out", *draw.choice([("--processes",), ON_HOSTS]))]), "s.json"
        os.mkdir("out")
        is_refused = "--allow-incomplete" in self.call(*words, status=None)
        if is_refused:
            self.call(*words, "--allow-incomplete", status=None)
        files = {file.name: file.read_text() for file in Path("out").iterdir() if file.suffix != ".py"}  # the script has no results
        marked = {name for name, text in files.items() if any(
            mark in text for mark in ("INCOMPLETE", "incomplete", "parts_left_out", '"complete": false', "<skipped"))}
        self.assertEqual(marked, set(files) if is_refused else set(), words)
        if "run" in words:
            report = json.loads(files["report.json"])
            faults, median_ms = report["faults"].get(kind, 0), next(step["figures"]["p50_us"] for step in report["steps"] if step["do"] == "load") / 1000
        else:
            figures = next(csv.DictReader(files["compare-runs.csv"].splitlines()))
            faults, median_ms = float(figures.get(f"faults:{kind}", 0)), float(figures["p50_ms"])
        self.assertEqual(faults, 0 if is_refused else 1, (kind, words))
        self.assertGreaterEqual(median_ms, 2 * latency_ms, words)


main()
