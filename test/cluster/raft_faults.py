#!/usr/bin/env python3
"""Faults follow the events of a simulated Raft, whose history stays linearizable. Usage: raft_faults.py HANSE PLUGIN"""
import json
import re
import sys
from pathlib import Path

from scenario_kit import ROOT, Case, main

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
        self.assertTrue(those("sent", '["request_vote",'))
        (cut,) = those("fault", "partition")
        leader = [m["node"] for m in those("event", "leader term=") if m["at_us"] <= cut["at_us"]][-1]
        self.assertRegex(cut["text"], f"[:;] {leader} cannot reach node. node.")
        crashes = those("fault", "crash")
        self.assertGreater(len(crashes), 0)
        self.assertEqual(report["faults"], {"partition": 1, "crash": len(crashes)})
        for crash in crashes:
            self.assertTrue([m for m in those("event", "voted")
                             if m["node"] == crash["node"] and 10_000 <= crash["at_us"] - m["at_us"] <= 11_000], crash)


main()
