#!/usr/bin/env python3
"""The default search finds and shrinks bugs in two protocols that it knows nothing of.

Usage: planted_bugs.py HANSE PLUGIN"""
import json
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import HANSE, ROOT, Case, main

PLUGIN = sys.argv.pop(2)


def scenario(protocol):
    return json.loads((ROOT / f"test/sim/search/{protocol}.json").read_text())


def picture(file):
    return json.loads(re.search('type="application/json">(.*?)</script>', Path(file).read_text())[1])


class Search(Case):
    def search(self, document, bug, *options, status):
        Path("s.json").write_text(json.dumps(document))
        said = self.call(HANSE, "--json", "sim", "search", "s.json", "--set", f"plugin={PLUGIN}", "--set", f"bug={bug}",
                         *options, status=status)
        return json.loads(said[said.index("{"):])  # after the line that announces the shrinking

    def test_a_value_that_is_stored_late_shrinks_to_a_few_faults_and_calls(self):
        failure = self.search(scenario("chain"), "value_is_stored_late", status=1)["failure"]
        self.assertTrue({"crash", "clock_jump", "disk_error"} & {action["do"] for action in failure["schedule"]})
        self.assertLess(json.loads(Path(failure["file"]).read_text())["duration_ms"], 4700)
        self.assertIn(failure["problem"].split(": ", 1)[1], self.call(HANSE, "sim", "run", failure["file"], status=1))
        evidence = [m for m in picture(failure["picture"])["moments"] if m.get("evidence") and m["what"] == "answer"]
        self.assertIn(len(evidence), range(2, 7))
        again = self.search(json.loads(Path(failure["file"]).read_text()), "value_is_stored_late", "--listed-faults", "--seeds", "1",
                            status=1)["failure"]
        self.assertEqual(again["seed"], failure["seed"])

    def test_bugs_that_need_a_crash_or_a_late_message_are_found(self):
        for protocol, bug, problem in [("two_phase", "commit_is_not_stored", "all decide alike"),
                                       ("two_phase", "votes_count_twice", "all decide alike"),
                                       ("chain", "old_tail_reads", "not linearizable")]:
            with self.subTest(bug):
                search = self.start(HANSE, "sim", "search", ROOT / f"test/sim/search/{protocol}.json", "--set", f"plugin={PLUGIN}",
                                    "--set", f"bug={bug}", stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                if any("Ctrl-C stops that" in line for line in search.stderr):
                    search.send_signal(signal.SIGINT)  # shrinking takes longer than finding
                self.assertRegex(search.communicate()[0], f"FAILED: seed .*{problem}")

    def test_the_runs_are_the_same_on_any_number_of_processors(self):
        summaries = [self.search(scenario("two_phase"), "none", "--seeds", "14", "--jobs", jobs, status=0) | {"seconds": 0}
                     for jobs in ("1", "5")]
        self.assertEqual(summaries[0], summaries[1])
        self.assertGreater(summaries[0]["features"], 20)
        self.assertEqual(summaries[0]["unreached_handlers"], [])

    def test_a_search_names_the_handlers_that_it_has_not_reached(self):
        summary = self.search(scenario("two_phase"), "none", "--seeds", "1", status=0)
        self.assertEqual(summary["unreached_handlers"], ["coordinator inquire", "participant inquire"])

    def test_the_picture_shows_messages_within_a_node(self):
        document = scenario("chain")
        document["nodes"][1]["count"] = 2
        document["steps"].insert(0, {"do": "kill", "node": "server2"})  # so the head acknowledges to itself
        document["steps"][1] |= {"from": ["server1"], "seconds": 2}
        document["steps"].insert(0, {"do": "add"})
        self.run_scenario("sim", document, "--set", f"plugin={PLUGIN}", "--trace", "t.html")
        local = [m for m in picture("t.html")["moments"] if m["what"] == "local"]
        self.assertEqual(local[0]["text"], "write(1) within the node")
        own = next(m for m in local if m["text"].endswith(" to itself"))
        self.assertRegex(own["text"], r'^acknowledge\(2, \d+\) to itself$')
        self.assertEqual(own["node"], "server1")


main()
