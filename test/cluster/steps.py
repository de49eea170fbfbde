#!/usr/bin/env python3
"""Steps overlap with faults, and spell bodies, in the same way in the simulator and with processes.

Usage: steps.py HANSE"""
from scenario_kit import ECHO, Case, main

NODES = [{"name": "a"}, {"name": "b", "engines": ECHO}]
CRASH = {"do": "crash", "from": "b", "at_ms": [200], "length_ms": 1200}
IS_UP = {"do": "assert", "node": "b", "of": "status", "value": "/name", "equals": "b"}


def wait(ms):
    return {"do": "wait", "duration_ms": ms}


def step(action, **more):
    return {"do": action, "node": "b", **more}


class Overlaps(Case):
    def reports(self, fault, *steps, status=0):
        scenario = {"nodes": NODES, "duration_ms": 1500, "faults": [fault], "steps_begin": "with_faults", "steps": steps}
        return [self.run_scenario(runner, scenario, status=status) for runner in ("sim", "cluster")]

    def test_the_end_of_a_crash_does_not_start_a_node_that_a_step_has_killed_meanwhile(self):
        for report in self.reports(CRASH, wait(600), step("kill"), wait(1500)):
            self.assertEqual(report["nodes"][1]["starts"], 1)

    def test_a_restart_waits_for_the_end_of_a_crash(self):
        for report in self.reports(CRASH, wait(600), step("restart"), IS_UP):
            self.assertEqual(report["nodes"][1]["starts"], 2)
            self.assertGreater(next(s["elapsed_us"] for s in report["steps"] if s["do"] == "restart"), 400_000)

    def test_a_step_does_not_end_the_pause_of_a_fault(self):
        for report in self.reports(CRASH | {"do": "pause"}, wait(500), step("pause"), step("resume"), IS_UP):
            self.assertEqual(report["faults"], {"pause": 1})
            self.assertGreater(next(s["elapsed_us"] for s in report["steps"] if s["do"] == "assert"), 400_000)

    def test_two_steps_keep_a_node_down_until_the_longer_one_ends(self):
        both = {"do": "parallel", "steps": [step("kill", length_ms=100), step("stop", length_ms=700)]}
        for runner in "sim", "cluster":
            report = self.run_scenario(runner, {"nodes": NODES, "steps": [both, IS_UP]})
            self.assertEqual(report["nodes"][1]["starts"], 2)
            self.refused("b is not running", {"nodes": NODES, "steps": [step("kill"), step("pause")]}, runner)


class Bodies(Case):
    def echo(self, value, expect, status=0):
        call = {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "body": [value], "expect": [expect]}
        return self.run_scenario("sim", {"nodes": NODES, "steps": [{"do": "add"}, call]}, status=status)

    def test_a_text_stays_a_text_and_bytes_have_the_spelling_of_the_shell(self):
        self.echo("0x41", "0x41")
        self.echo("0x41", {"$bytes": "41"}, status=1)
        self.echo({"$bytes": "ff"}, {"$bytes": "ff"})
        self.echo({"$bytes": "ff"}, "0xFF")
        self.echo({"$bytes": "ff"}, "0xfe", status=1)
        self.echo({"$identity": "${identity:a}"}, "${identity:a}")


main()
