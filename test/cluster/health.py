#!/usr/bin/env python3
"""Health means that the node answers, a blocked log costs only counted lines, and all metrics can be joined.

Usage: health.py HANSE. A case is skipped without its tool or right.
"""
import ctypes
import fcntl
import http.client
import json
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any
from unittest import skipUnless

from scenario_kit import HANSE, ROOT, Case, main

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, ALL_CHILDREN = 17, 0x4206, 0x4207, 0x40000000


class Health(Case):
    def make_watched_node(self, **config: Any) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.make_node("a", metrics={"port": self.port}, **config)

    def get(self, path: str) -> tuple[int, str]:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.addCleanup(connection.close)
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()

    def log_finding(self) -> dict[str, Any]:
        findings = json.loads(self.on("a", "--json", "node", "doctor"))["findings"]
        return next((f for f in findings if f["about"] == "log"), {})

    def start_with_blocked_output(self) -> subprocess.Popen[str]:
        """Starts a node whose standard output and error are one full pipe, which `self.output` reads."""
        self.make_watched_node(log={"level": "debug"})
        reader, writer = os.pipe()
        self.output = self.enterContext(open(reader))
        node: subprocess.Popen[str] = self.start(HANSE, "node", "run", "a", stdin=subprocess.DEVNULL, stdout=writer, stderr=writer)
        self.assertTrue(any(line.startswith("ready") for line in self.output))
        filler = os.open(f"/proc/self/fd/{writer}", os.O_WRONLY | os.O_NONBLOCK)
        os.write(filler, b"\n" * fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096))
        os.close(filler)
        os.close(writer)
        return node

    def cause_log_lines(self, count: int) -> None:
        """The node logs each message of a protocol that it does not speak."""
        body = json.dumps({"command": "send", "destination": self.identity, "protocol": "nothing/1.0", "body": []}) + "\n"
        with socket.socket(socket.AF_UNIX) as control, control.makefile("rw") as lines:
            control.settimeout(20)
            control.connect("a/data/control.sock")
            for _ in range(count):
                print(body, end="", file=lines, flush=True)
                self.assertIn('"ok":true', lines.readline())

    def test_a_node_whose_log_is_not_read_answers_and_counts_the_lost_lines(self) -> None:
        self.start_with_blocked_output()
        self.identity = json.loads(self.on("a", "--json", "node", "status"))["identity"]
        lost = self.until(lambda: self.cause_log_lines(500) or self.log_finding())
        self.assertEqual((lost["level"], self.get("/healthz")[0], self.echoes("a", "a")), ("fault", 200, True))
        count = int(next(found for line in self.output if (found := re.search(r"log_lines_lost count=(\d+)", line)))[1])
        self.assertGreaterEqual(count, lost["gauges"]["hanse_lost_log_lines"])
        self.until(lambda: self.log_finding()["ok"])
        self.assertEqual(self.log_finding()["gauges"]["hanse_lost_log_lines"], count)

    def test_a_node_whose_output_is_not_read_takes_its_signals(self) -> None:
        node = self.start_with_blocked_output()
        node.send_signal(signal.SIGHUP)
        node.terminate()
        self.assertEqual(node.wait(20), 0)

    def test_a_log_on_a_full_disk_is_a_fault(self) -> None:
        self.make_node("a", log={"level": "info", "file": "/dev/full"}, limits={"memory_bytes": "1GiB"})
        self.run_node("a")
        self.assertIn("No space left", self.log_finding().get("says", ""))

    def test_a_node_that_can_open_no_file_for_a_client_says_why(self) -> None:
        self.make_node("a", log={"level": "error", "file": "log"})
        node = self.run_node("a")
        allowed = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (3, allowed[1]))
        with socket.socket(socket.AF_UNIX) as control:
            control.connect("a/data/control.sock")
            give_up = time.monotonic() + 20
            while "clients_refused" not in Path("a/log").read_text() and time.monotonic() < give_up:
                time.sleep(0.05)
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, allowed)
        self.assertRegex(Path("a/log").read_text(), "clients_refused.*Too many open files")

    def test_a_node_is_neither_healthy_nor_ready_while_its_actors_stand_still(self) -> None:
        self.make_watched_node()
        node = self.run_node("a", stderr=subprocess.DEVNULL)
        workers = [int(task.name) for task in Path(f"/proc/{node.pid}/task").iterdir() if "worker" in (task / "comm").read_text()]
        ptrace = ctypes.CDLL(None).ptrace
        for worker in workers:
            if ptrace(PTRACE_SEIZE, worker, None, None) != 0:
                self.skipTest("this process may not trace its child")
            ptrace(PTRACE_INTERRUPT, worker, None, None)
            os.waitpid(worker, ALL_CHILDREN)
        try:
            self.assertEqual([self.get(path)[0] for path in ("/healthz", "/readyz")], [503, 503])
        finally:
            for worker in workers:
                ptrace(PTRACE_DETACH, worker, None, None)
        self.until(lambda: self.get("/healthz")[0] == self.get("/readyz")[0] == 200)

    def metrics_of_node(self) -> list[tuple[str, str]]:
        self.make_watched_node()
        self.identity = self.run_node("a", stderr=subprocess.DEVNULL).ready["identity"]
        self.assertTrue(self.echoes("a", "a"))
        return self.until(lambda: "hanse_disk" in (text := self.get("/metrics")[1]) and re.findall(r"^(hanse_\w+\{.*\}) (\S+)", text, re.M))

    def test_each_value_of_the_label_node_leads_to_the_same_identity(self) -> None:
        samples = "\n".join(name for name, _ in self.metrics_of_node())
        values = set(re.findall(r'\bnode="(.*?)"', samples))
        self.assertEqual(len(values), 2)
        for value in values:
            self.assertIn(f'hanse_node_info{{node="{value}",node_name="a",node_id="{self.identity}"}}', samples)

    @skipUnless(shutil.which("promtool"), "no promtool")
    def test_the_query_of_the_manual_joins_a_finding_with_a_counter(self) -> None:
        series = [{"series": name.replace("{", '{instance="a:9464",', 1), "values": "1"} for name, _ in self.metrics_of_node()]
        (query,) = re.findall("```promql\n(.*?)```", (ROOT / "docs/reference/monitoring.md").read_text(), re.S)
        expected = [{"labels": f'{{node_id="{self.identity}"}}', "value": 1}]
        Path("test.yml").write_text(json.dumps({"tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [
            {"expr": query, "eval_time": "0m", "exp_samples": expected}]}]}))
        self.call("promtool", "test", "rules", "test.yml")


main()
