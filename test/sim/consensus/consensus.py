#!/usr/bin/env python3
"""Jolteon runs in the simulator and in processes, computing takes simulated time, and the search finds flaws.

Usage: consensus.py HANSE, with the plug-ins beside it"""
import json
import re
import signal
import subprocess
import sys
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, main, snippets

PLUGINS = Path(HANSE).parent


def jolteon(**variables):
    scenario = json.loads((ROOT / "apps/scenarios/jolteon.json").read_text())
    scenario["set"].update({"plugin": str(PLUGINS / "jolteon.so"), **variables})
    return scenario


def submit(node, command, **more):
    return {"do": "call", "from": node, "to": "./jolteon", "protocol": "jolteon/1.0", "body": ["submit", command], **more}


class Jolteon(Case):
    def test_three_replicas_go_on_and_the_fourth_catches_up(self):
        scenario = jolteon()
        scenario["steps"][:1] = [
            {"do": "kill", "node": "replica4"}, submit("replica1", "a"), submit("replica2", "b"), submit("replica3", "c"),
            {"do": "restart", "node": "replica4"}, submit("replica4", "d")]
        self.run_scenario("sim", scenario, "--logs", "logs")
        self.assertRegex(Path("logs/replica4.log").read_text(), "commit height=1 ")

    def test_replicas_go_on_after_all_of_them_have_crashed(self):
        scenario = jolteon()
        scenario["steps"][:1] = [submit("replica1", "a"), {"do": "kill", "nodes": ["*"], "length_ms": 100}, submit("replica2", "b")]
        self.run_scenario("sim", scenario)

    def test_two_replicas_of_four_commit_nothing(self):
        scenario = jolteon()
        scenario["steps"] = [{"do": "kill", "nodes": ["replica3", "replica4"]}, submit("replica1", "a", timeout_s=2)]
        self.assertEqual(self.run_scenario("sim", scenario, status=1)["steps"][-1]["result"], "failed")

    def test_a_command_is_committed_once_and_a_long_one_is_refused(self):
        scenario = jolteon(seconds=1)
        scenario["steps"][0].update(body=["submit", "same"], per_second=3, history="calls.json", failed_max=0)
        self.run_scenario("sim", scenario)
        replies = [json.loads(line)["reply"] for line in Path("calls.json").read_text().splitlines()]
        self.assertEqual(replies, 12 * replies[:1])
        scenario["steps"] = [submit("replica1", "x" * 2000)]
        self.refused("the command is too long", scenario)


class Guide(Case):
    """The commands of docs/guide/faulty-replicas.md, with less work."""

    def commands(self, block):
        text = snippets("faulty-replicas", "sh")[block].replace(" jolteon", f" {ROOT}/apps/scenarios/jolteon")
        lines = text.replace("build/bin", str(PLUGINS)).splitlines()
        return [[HANSE, *line.split()[1:]] for line in lines if line.startswith("hanse ")]

    def test_the_example_runs_in_the_simulator_and_in_processes(self):
        for command in self.commands(0):
            self.assertIn("reports of commit agree", self.call(*command))

    def test_a_short_search_finds_nothing_in_the_correct_protocol(self):
        self.assertIn("no failure", self.call(*self.commands(1)[0], "--seeds", "4"))

    def with_keys(self, name):
        """Returns the example's scenario with the keys that the guide shows under this name."""
        keys = re.search(f"<!-- tested: {name} -->\n```\n(.*?)```", (ROOT / "docs/guide/faulty-replicas.md").read_text(), re.S)[1]
        scenario = json.loads((ROOT / "apps/scenarios/jolteon.json").read_text()) | json.loads("{" + keys + "}")
        scenario["set"]["plugin"] = str(PLUGINS / "jolteon.so")
        return scenario

    def test_the_scripted_attack_makes_a_round_time_out(self):
        faults = self.run_scenario("sim", self.with_keys("attack"), "--record", "record.json")["faults"]
        self.assertGreater(min(faults["drop"], faults["change"]), 0)
        events = json.loads(Path("record.json").read_text())["events"]
        self.assertIn("5", [event["fields"]["round"] for event in events if event["event"] == "timed_out"])

    def test_progress_needs_delays_below_the_timeout(self):
        scenario = self.with_keys("progress")
        self.assertIn("were followed by commit", self.run_scenario("sim", scenario)["said"])
        scenario["faults"][0]["late_ms"] = 200
        scenario["steps"][0]["within_ms"] = 1000
        said = (self.run_scenario("sim", scenario, "--seed", str(seed), status=None)["said"] for seed in range(1, 9))
        self.assertTrue(any('did not report "commit"' in text for text in said))

    def test_replicas_in_regions_are_plotted(self):
        less = {"f=1,3,5,10": "f=1,2", "rate=20,200": "rate=20", "3": "1"}
        self.call(*[less.get(word, word) for word in self.commands(2)[0]], "--set", "seconds=1")
        self.assertIn("calls_per_second", Path("results/compare-plots.json").read_text())

    def test_measured_costs_are_a_variant(self):
        measure, compare = self.commands(3)
        Path("costs.json").write_text(self.call(*measure[:-1], "--seconds", "1"))
        costs = json.loads(Path("costs.json").read_text())["computing"]
        self.assertGreater(min(costs[key] for key in ("sign_us", "verify_us", "commit_us")), 0)
        Path("costs.json").write_text(json.dumps({"computing": {key: min(us, 1000) for key, us in costs.items()}}))  # of a busy machine
        self.call(*compare[:-1], "1", "--set", "seconds=1")


class Search(Case):
    def test_it_finds_a_vote_that_is_not_stored(self):
        self.call(sys.executable, "-B", ROOT / "bench/planted_bugs.py", HANSE, "--only", "unstored_vote", "--seeds", "300")

    def test_it_finds_the_flaw_of_fast_hotstuff_unless_commits_need_consecutive_views(self):
        """Partitions that follow a certificate make this quick. bench/planted_bugs.py searches without that hint."""
        hint = {"do": "partition", "mode": "asymmetric", "on": "certified", "permille": 600, "length_ms": [100, 140]}
        scenario = json.loads((ROOT / "test/sim/consensus/fast_hotstuff.json").read_text())
        scenario["set"]["plugin"] = str(PLUGINS / "fast_hotstuff.so")
        Path("s.json").write_text(json.dumps(scenario | {"faults": [hint], "steps_begin": "with_faults"}))
        search = self.start(HANSE, "sim", "search", "s.json", "--listed-faults", "--seeds", "300",
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        if any("Ctrl-C stops that" in line for line in search.stderr):
            search.send_signal(signal.SIGINT)  # shrinking takes longer than finding
        self.assertRegex(search.communicate()[0], "FAILED: seed .*all commit the same blocks: bad_value")
        (failure,) = Path().glob("sim-failure-*.json")
        self.call(HANSE, "sim", "run", failure, status=1)
        self.assertIn("reports of commit agree", self.call(HANSE, "sim", "run", failure, "--set", "consecutive=true"))


class Computing(Case):
    def latency_ms(self, **keys):
        scenario = jolteon(seconds=1, timeout_ms=2000) | {"links": [{"latency_ms": 0}]} | keys
        scenario["steps"][0].update({"from": ["replica1"], "failed_max": 0})
        (load,) = [step for step in self.run_scenario("sim", scenario)["steps"] if step["do"] == "load"]
        return load["figures"]["p50_us"] / 1000

    def test_slow_verification_delays_a_commit(self):
        quick = self.latency_ms(computing={"commit_us": 1})
        self.assertLess(quick, 3)
        self.assertGreater(self.latency_ms(computing={"commit_us": 1, "verify_us": 5000}), quick + 50)

    def test_busy_replicas_crash_and_start_again(self):
        scenario = jolteon() | {"computing": {"sign_us": 2000, "verify_us": 2000, "message_us": 1000, "commit_us": 3000}}
        scenario["steps"][:1] = [submit("replica1", "a"), {"do": "kill", "nodes": ["*"], "length_ms": 100}, submit("replica2", "b")]
        self.run_scenario("sim", scenario)


main()
