#!/usr/bin/env python3
"""Runs, searches, experiments and shards agree on what an engine has done, and on what the machine has done.

Usage: failed_runs.py HANSE PLUGIN"""
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))
from scenario_kit import HANSE, Case, main

PLUGIN = sys.argv.pop(2)
LOAD = {"do": "load", "from": ["client"], "to": "front/r", "protocol": "relay/1.0", "body": [1], "per_second": 4, "seconds": 2,
        "call_timeout_ms": 300, "failed_max": 100}
PAUSE = {"do": "pause", "node": "back"}


def relays(bug, *steps, **more):
    """The client calls the front, which asks the back."""
    front = {"name": "r", "type": "relay", "parameters": {"bug": "${bug}"}, "peers": "${peers:back/r}"}
    back = {"name": "r", "type": "relay", "parameters": {"bug": "none"}}
    return {"set": {"bug": bug}, "defaults": {"config": {"plugins": [PLUGIN]}}, "steps": [{"do": "add"}, *(steps or [LOAD])],
            "nodes": [{"name": "front", "engines": [front]}, {"name": "back", "engines": [back]}, {"name": "client"}], **more}


class SimCase(Case):
    def sim(self, command, scenario, *options, status):
        Path("s.json").write_text(json.dumps(scenario))
        return self.call(HANSE, "sim", command, "s.json", *options, status=status)


class FailedEngines(SimCase):
    def test_an_engine_that_ends_with_an_error_fails_a_run_and_is_logged(self):
        for runner in "sim", "cluster":
            for bug, reason in ("throws", "there is no spare"), ("no_error_handler", "request_timeout"):
                report = self.run_scenario(runner, relays(bug, PAUSE, LOAD), "--logs", "logs", status=1)
                self.assertEqual(report["verdict"], "failed")
                self.assertRegex(report["reason"], f"the engine front/r has ended with an error: .*{reason}")
                self.assertRegex(Path("logs/front.log").read_text(), f"level=error event=engine_failed engine=r reason=.*{reason}")

    def test_it_fails_the_run_after_the_last_step_too(self):
        self.refused("the engine front/r has ended", relays("throws", PAUSE, {"do": "background", "name": "calls", "steps": [LOAD]}))

    def test_a_search_finds_the_fault_that_ends_an_engine(self):
        self.sim("search", relays("none"), "--seeds", "8", status=0)
        self.assertIn("the engine front/r has ended", self.sim("search", relays("no_error_handler"), "--seeds", "30", status=1))
        [found] = Path().glob("sim-failure-*.json")
        self.assertIn("the engine front/r has ended", self.call(HANSE, "sim", "run", found, status=1))

    def test_a_scenario_may_allow_it(self):
        for runner in "sim", "cluster":
            self.run_scenario(runner, relays("throws", PAUSE, LOAD, engines_may_fail=True))

    def test_an_engine_may_quit_and_a_step_may_end_it(self):
        self.run_scenario("sim", relays("quits"))
        for ending in {"do": "kill"}, {"do": "stop"}, {"do": "stop_engine", "name": "r"}:
            call = {"do": "call", "from": "client", "to": "front/r", "protocol": "relay/1.0", "body": [1]}
            self.run_scenario("sim", relays("throws", PAUSE, call, {**ending, "node": "front"}, {"do": "wait", "duration_ms": 1000}))


def kill_runs(count):
    """Lets the bug "is_killed" end so many runs by SIGKILL."""
    Path("kills").mkdir(exist_ok=True)
    for number in range(count):
        Path("kills", str(number)).touch()


class KilledRuns(SimCase):
    SHARD = "--shards", "1", "--shard", "0"

    def test_a_run_that_the_machine_kills_is_made_again(self):
        kill_runs(1)
        self.assertIn("no failure", self.sim("search", relays("is_killed"), "--seeds", "2", status=0))
        self.assertEqual(list(Path("kills").iterdir()), [])

    def test_a_shard_whose_run_is_killed_twice_blames_no_engine_and_tries_again(self):
        kill_runs(2)
        words = "search", relays("is_killed"), "--seeds", "2", *self.SHARD
        self.assertIn("COULD NOT RUN: the machine has ended the run", self.sim(*words, status=1))
        self.assertIn("COULD NOT RUN", self.call(HANSE, "sim", "merge", ".", status=1))
        self.sim(*words, status=0)
        self.call(HANSE, "sim", "merge", ".")


main()
