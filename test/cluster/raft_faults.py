#!/usr/bin/env python3
"""Faults follow the events of a simulated Raft, whose history stays linearizable, and a search chooses them by itself.

Usage: raft_faults.py HANSE PLUGIN"""
import json
import re
import sys
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, main

PLUGIN = sys.argv.pop(2)


class Raft(Case):
    def test_faults_hit_the_last_leader_and_nodes_that_have_just_voted(self):
        scenario = json.loads((ROOT / "apps/scenarios/raft.json").read_text())
        scenario["faults"][1].update(permille=1000, after_ms=10, to_ms=4000)
        report = self.run_scenario("sim", scenario, "--set", f"plugin={PLUGIN}", "--trace", "t.html")
        self.assertGreater(report["checked"]["operations"], 10)
        moments = json.loads(re.search('type="application/json">(.*?)</script>', Path("t.html").read_text())[1])["moments"]

        def those(what, start):
            return [m for m in moments if m["what"] == what and m["text"].startswith(start)]
        self.assertTrue(those("sent", "request_vote("))
        (cut,) = those("fault", "partition")
        leader = [m["node"] for m in those("event", "leader term=") if m["at_us"] <= cut["at_us"]][-1]
        self.assertRegex(cut["text"], f": {leader} [|] node., node.")
        crashes = those("fault", "crash")
        self.assertGreater(len(crashes), 0)
        self.assertEqual(report["faults"], {"partition": 1, "crash": len(crashes)})
        for crash in crashes:
            self.assertTrue([m for m in those("event", "voted")
                             if m["node"] == crash["node"] and 10_000 <= crash["at_us"] - m["at_us"] <= 11_000], crash)

    def search(self, check, *options, status, **keys):
        """Searches with this step in place of the checks of raft.json, and returns the summary."""
        scenario = json.loads((ROOT / "apps/scenarios/raft.json").read_text()) | keys
        if check:
            scenario["steps"][1:] = [{"do": "check_events", **check}]
        del scenario["faults"]
        scenario["steps"].insert(0, {"do": "add"})
        Path("s.json").write_text(json.dumps(scenario))
        said = self.call(HANSE, "--json", "sim", "search", "s.json", "--set", f"plugin={PLUGIN}", *options, status=status)
        return json.loads(said[said.index("{"):])  # after the line that announces the shrinking

    def test_a_search_chooses_faults_and_finds_nothing_in_the_correct_raft(self):
        summary = self.search(None, "--seeds", "6", status=0)
        self.assertEqual(summary["seeds"], 6)
        self.assertGreater(sum(summary["faults"].values()), 6)
        self.assertGreater(summary["checked"]["events"], 100)

    def test_a_search_shrinks_a_failure_and_its_file_repeats_it(self):
        check = {"name": "the leader stays", "event": "leader", "same": ["term"]}
        failure = self.search(check, "--from-seed", "6", status=1)["failure"]  # the failures of some earlier seeds need three faults
        self.assertRegex(failure["problem"], r'the leader stays: .*reported term="\d+", and later .* reported term=')
        self.assertLessEqual(len(failure["schedule"]), 2)
        shrunk = json.loads(Path(failure["file"]).read_text())
        load = shrunk["steps"][1]
        rate = shrunk["set"]["rate"] if load["per_second"] == "${rate}" else load["per_second"]
        self.assertLess(load["seconds"] * rate, 6 * 4)
        self.assertIn('"what":"violation"', Path(failure["picture"]).read_text())
        self.assertIn(failure["problem"].split(": ", 1)[1], self.call(HANSE, "sim", "run", failure["file"], status=1))

    def test_a_failure_that_needs_no_fault_has_a_file_and_a_picture(self):
        failure = self.search({"event": "applied", "same": ["index"]}, status=1)["failure"]
        self.assertEqual(failure["schedule"], [])
        self.assertIn('"what":"violation"', Path(failure["picture"]).read_text())
        self.assertIn(failure["problem"].split(": ", 1)[1], self.call(HANSE, "sim", "run", failure["file"], status=1))

    def test_a_search_fails_if_no_seed_reaches_an_event_that_the_scenario_demands(self):
        summary = self.search(None, "--seeds", "1", status=1, sometimes=["leader", "snapshot"])
        self.assertEqual(summary["never"], ["snapshot"])
        self.assertGreater(summary["events"]["leader"], 0)

    def test_a_check_of_what_no_engine_reports_fails(self):
        for check, why in [({"event": "leeder", "same": ["term"]}, "there is nothing to check"),
                           ({"event": "leader", "same": ["turn"]}, "has no field")]:
            self.assertIn(why, json.dumps(self.search(check, status=1)))


main()
