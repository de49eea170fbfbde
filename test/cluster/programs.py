#!/usr/bin/env python3
"""Programs in other languages are engines of a scenario, and report events. Usage: programs.py HANSE"""
import json
import os
import select
import subprocess
import sys
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, main, snippets

NODE = [sys.executable, str(ROOT / "test/cluster/maelstrom_node.py")]
ECHOES = [{"name": "node", "count": 2, "engines": [{"name": "m", "maelstrom": "echo", "command": NODE}]}]


def report_event(name, node):
    return {"do": "call", "from": node, "to": "./m", "protocol": "maelstrom/1.0", "body": ["echo", name]}


class Programs(Case):
    def test_the_python_engine_of_the_guide_answers_after_a_crash(self):
        pythons = [p for p in (Path(sys.executable), Path("/usr/bin/python3")) if p.exists() and subprocess.run(
            [p, "-c", "import asyncio, msgpack; asyncio.timeout"], capture_output=True, check=False).returncode == 0]
        if not pythons:
            self.skipTest("there is no python3 from 3.11 on with msgpack")
        self.env.update(PYTHONPATH=str(ROOT / "apps/python"), PYTHONDONTWRITEBYTECODE="1",
                        PATH=f"{Path(HANSE).parent}:{pythons[0].parent}:{self.env['PATH']}")
        Path("greeter.json").write_text(snippets("cluster", "json")[-1])
        commands = snippets("cluster", "console")[0].replace("$ ", "")
        self.assertIn("Faults: crash 1. Checked: calls 1.", self.call("sh", "-ec", commands))

    def test_the_child_of_a_running_command_ends_with_a_killed_runner(self):
        command = "sleep 100 & echo $! >pid.new; mv pid.new pid; wait"
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "a"}], "steps": [{"do": "run", "command": command}]}))
        runner = self.start(HANSE, "cluster", "run", "s.json", stdout=subprocess.DEVNULL)
        self.until(Path("pid").exists)
        child = os.pidfd_open(int(Path("pid").read_text()))
        self.addCleanup(os.close, child)
        runner.kill()
        self.assertTrue(select.select([child], [], [], 30)[0])

    def test_a_program_that_cannot_run_is_named(self):
        def running(*command):
            return {"nodes": [{"name": "a", "engines": [{"name": "p", "command": command}]}], "steps": [{"do": "add"}]}
        self.refused("nodes[0].engines[0].command: the simulator cannot run programs", running("true"))
        self.refused("expected a list of a program", running(), "cluster")
        self.refused("the program of a/p exited with status 3 before it was ready", running("sh", "-c", "exit 3"), "cluster")
        self.refused('hosts no engine called "p"', {**running("sleep", "600"), "ready_timeout_s": 10}, "cluster")


class Maelstrom(Case):
    def workload(self, name, bug="", status=0, **values):
        scenario = json.loads((ROOT / f"apps/scenarios/maelstrom_{name}.json").read_text())
        scenario["set"].update(command=subprocess.list2cmdline([*NODE, bug]), seconds=1, rate=10, partitions=0)
        scenario["set"].update(values)
        return self.run_scenario("cluster", scenario, status=status)

    def test_echo(self):
        self.assertEqual(self.workload("echo")["checked"], {"calls": 10, "operations": 10})
        self.assertIn("this is no echo", self.workload("echo", "shout", 1)["said"])
        self.assertIn('sends to "seq-kv"', self.workload("echo", "service", 1)["said"])

    def test_broadcast(self):
        self.assertIn("3 engines have all", self.workload("broadcast", "late", n=3)["said"])
        self.assertRegex(self.workload("broadcast", "mute", 1, n=2, settle_s=5)["said"], r"node1/m lacks \d+ values")

    def test_a_broadcast_that_never_repeats_fails_under_a_partition(self):
        scenario = json.loads((ROOT / "apps/scenarios/maelstrom_broadcast.json").read_text())
        scenario["set"].update(command=subprocess.list2cmdline(NODE), n=2, seconds=1, settle_s=4)
        scenario["faults"] = [{"do": "partition", "at_ms": [0], "length_ms": 1000}]
        self.assertRegex(self.run_scenario("cluster", scenario, status=1)["said"], r"node\d/m lacks \d+ values")

    def test_lin_kv(self):
        self.assertIn("linearizable: 80 calls", self.workload("lin_kv", n=2, rate=40)["said"])

    def test_a_single_store_that_refuses_all_writes_is_inconclusive(self):
        report = self.workload("lin_kv", "read_only", 1, n=1, partitions=6)
        self.assertTrue(report["inconclusive"])
        self.assertIn("no write has succeeded", report["said"])

    def test_the_code_of_an_error_says_whether_the_call_had_an_effect_and_values_arrive_unchanged(self):
        call = {"do": "call", "from": "a", "to": "a/m", "protocol": "maelstrom/1.0", "no_effect": ["definite error"]}
        value = {"x": ["0xAB", {}, 1.5]}
        self.run_scenario("cluster", {
            "nodes": [{"name": "a", "engines": [{"name": "m", "maelstrom": "lin-kv", "command": [*NODE, "unsure"]}]}],
            "steps": [{**call, "body": ["write", 1, value], "expect_error": "engine_error"},
                      {**call, "body": ["read", 1], "expect": [value]},
                      {"do": "check_history", "protocol": "maelstrom/1.0", "model": "map"}]})

    def test_a_map_at_each_node_is_not_linearizable(self):
        def call(node, *body, **more):
            return {"do": "call", "from": node, "to": "./m", "protocol": "maelstrom/1.0", "body": body, **more}
        engines = [{"name": "m", "maelstrom": "lin-kv", "command": [*NODE, "split"]}]
        self.refused('no order explains the call by node2: read "k" returned null', {
            "nodes": [{"name": "node", "count": 2, "engines": engines}], "steps": [
                call("node1", "write", "k", 1, expect=[]), call("node1", "cas", "k", 2, 3, expect=[False]),
                call("node1", "cas", "k", 1, 3, expect=[True]), call("node2", "read", "k", expect=[None]),
                {"do": "check_history", "protocol": "maelstrom/1.0", "model": "map"}]}, "cluster")


class Events(Case):
    def test_steps_name_the_node_that_reported_last(self):
        report = self.run_scenario("cluster", {"nodes": ECHOES, "steps": [
            report_event("leader", "node2"), report_event("leader", "node1"), report_event("other", "node2"),
            {"do": "wait_for_event", "event": "leader", "count": 2}, {"do": "kill", "node": "last:leader", "length_ms": 1},
            report_event("leader", "node2"), {"do": "stop", "node": "last:leader"}]})
        self.assertEqual([step["detail"] for step in report["steps"] if step["do"] in ("kill", "stop")], ["node1", "node2"])
        self.assertEqual([node["starts"] for node in report["nodes"]], [2, 1])

    def test_an_event_sets_a_fault_off_at_its_node(self):
        votes = {**report_event("voted", ["node2"]), "do": "load", "per_second": 10, "seconds": 4, "failed_max": 40}
        for fault in ({"on": "voted", "permille": 500}, {"from": "last:voted", "at_ms": [1000, 3900]}):
            report = self.run_scenario("cluster", {"nodes": ECHOES, "duration_ms": 4000, "steps": [votes],
                                                   "faults": [{"do": "crash", "length_ms": 2000, **fault}]})
            self.assertGreater(report["faults"]["crash"], 0)
            self.assertEqual([node["starts"] for node in report["nodes"]], [1, 1 + report["faults"]["crash"]])

    def test_an_event_that_never_comes_fails_the_run(self):
        command = ["sh", "-c", 'echo event=engine_event name=voted >&2; exec "$@"', "sh", *NODE]
        self.refused('no engine has reported "votd"; they have reported voted', {
            "nodes": [{"name": "a", "engines": [{"name": "m", "maelstrom": "echo", "command": command}]}],
            "duration_ms": 1, "faults": [{"do": "crash", "on": "votd"}]}, "cluster")


main()
