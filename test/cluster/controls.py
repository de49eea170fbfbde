#!/usr/bin/env python3
"""A plug-in has one control for each simulated run, which knows who is alive. Usage: controls.py HANSE CONTROL.so"""
import csv
import hashlib
import json
import sys
from pathlib import Path

from scenario_kit import HANSE, Case, main

PLUGIN = str(Path(sys.argv.pop(2)).resolve())
FIDELITIES = "nodes", "engines"
CHURN = [{"do": "crash", "per_minute": 60, "length_ms": [500, 3000]}]


def peers(engine, *steps, name="node", count=5, **keys):
    return {"nodes": [{"name": name, "count": count, "config": {"plugins": [PLUGIN]}, "engines": [{"name": "e", "type": engine}]}],
            "network": "auto", "signatures": "cheap", "steps": steps or [wait(10)], **keys}


def wait(seconds):
    return {"do": "wait", "duration_ms": 1000 * seconds}


class Controls(Case):
    def events(self, scenario, fidelity, *options):
        self.report = self.run_scenario("sim", scenario, "--fidelity", fidelity, "--record", "run.json", *options)
        return json.loads(Path("run.json").read_text())["events"]

    def test_a_control_follows_each_start_and_end_and_outlives_crashes(self):
        for fidelity in FIDELITIES:
            alive, starts = set(), 0
            for event in self.events(peers("witnessed", faults=CHURN, duration_ms=10000), fidelity):
                fields, has_started = event["fields"], event["event"] == "started"
                self.assertEqual(fields["who"] in alive, not has_started)
                alive ^= {fields["who"]}
                starts += has_started
                self.assertEqual(sorted(fields["alive"].split()), sorted(alive))
                self.assertEqual((fields["is_alive"], fields["of"]), (str(has_started).lower(), "5"))
            self.assertGreater(starts, 7)
            self.assertEqual((int(fields["engines"]), len(alive)), (starts, 5))
            self.assertNotIn("static", self.report["said"])

    def test_an_engine_that_returns_gets_a_contact_that_is_alive(self):
        steps = {"do": "kill", "nodes": ["node1", "node2", "node3", "node5"]}, {"do": "restart", "node": "node2"}
        for fidelity in FIDELITIES:
            joined = [(e["node"], e["fields"]["contact"]) for e in self.events(peers("peer", *steps), fidelity) if e["event"] == "joined"]
            self.assertEqual((joined[0][1], joined[-1]), ("", ("node2", "node4")))

    def test_a_seed_repeats_what_a_control_draws(self):
        runs = [self.events(peers("peer", wait(1), count=20), "engines", "--seed", seed) for seed in "112"]
        self.assertEqual(runs[0], runs[1])
        self.assertNotEqual(runs[0], runs[2])

    def test_the_events_of_a_control_give_figures_and_appear_in_the_picture(self):
        steps = {"do": "wait_for_event", "event": "census", "count": 2}, {"do": "kill", "node": "node1"}, wait(1)
        scenario = peers("peer", *steps, figures=[{"name": "alive", "event": "census", "field": "alive", "take": "max", "along": "second"}])
        self.run_scenario("sim", scenario, "--trace", "run.html")
        self.assertIn("census second=1 alive=5", Path("run.html").read_text())
        self.call(HANSE, "sim", "compare", "s.json", "--repeat", "2")
        self.assertEqual([row["mean"] for row in csv.DictReader(Path("compare-along.csv").read_text().splitlines())], ["0", "5", "4"])

    def test_the_record_of_an_experiment_has_the_hash_of_the_plugin(self):
        Path("s.json").write_text(json.dumps(peers("peer", wait(1))))
        self.call(HANSE, "sim", "compare", "s.json", "--repeat", "1")
        self.assertEqual(json.loads(Path("compare-record.json").read_text())["build"]["plugins"],
                         {Path(PLUGIN).name: hashlib.blake2b(Path(PLUGIN).read_bytes(), digest_size=32).hexdigest()})

    def test_a_check_in_a_plugin_fails_the_run_and_blames_its_events(self):
        self.assertEqual(self.run_scenario("sim", peers("checked", wait(1), count=1))["checked"], {"expectations": 1})
        said = self.run_scenario("sim", peers("checked", wait(1), count=2), "--trace", "run.html", status=1)["said"]
        self.assertIn("does not hold: no two nodes have the same contact", said)
        self.assertRegex(said, r"(?s)! node\d reports joined.*! node\d reports joined")

    def test_the_fields_of_an_event_can_be_structs_lists_and_maps(self):
        fields = self.events(peers("checked", wait(1), count=1), "engines")[-1]["fields"]
        self.assertEqual((fields["at"], fields["loads"]), (str({"host": "it's", "ports": [80, 443], "is_up": True}), str({"a": 1.0})))

    def test_a_control_that_throws_fails_the_run(self):
        scenario = peers("witnessed", {"do": "kill", "node": "fragile"}, wait(1), name="fragile")
        del scenario["nodes"][0]["count"]
        self.refused("control threw: fragile must not end", scenario)

    def test_real_processes_say_that_they_have_no_control(self):
        self.refused("only a simulated scenario has", peers("peer", wait(1), count=1, network="loopback"), runner="cluster")


main()
