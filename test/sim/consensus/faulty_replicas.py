#!/usr/bin/env python3
"""Scenario files make replicas faulty, and their checks leave these out.

Usage: faulty_replicas.py HANSE, with the plug-ins beside it"""
import json
import re
from pathlib import Path

from scenario_kit import HANSE, Case, main

AGREEMENT = {"do": "check_events", "event": "certified", "by": ["round"], "same": ["block"]}
LOGS = {"do": "check_logs", "event": "commit", "entry": ["block"]}
SPLIT = {"at_ms": 0, "do": "faulty", "node": "replica1", "way": "twins", "until_ms": 1500,
         "nodes": ["replica2", "replica3"], "with_twin": ["replica4"]}


def replicas(*steps, **more):
    engine = {"name": "j", "type": "jolteon", "peers": "${peers:replica/j}", "parameters": {"timeout_ms": 100}}
    plugin = str(Path(HANSE).parent / "jolteon_bugs.so")
    return {"nodes": [{"name": "replica", "count": 4, "config": {"plugins": [plugin]}, "engines": [engine]}],
            "signatures": "cheap", "duration_ms": 1500, "steps_begin": "after_faults", "steps": steps, **more}


def moments(picture):
    return json.loads(re.search('type="application/json">(.*?)</script>', Path(picture).read_text())[1])["moments"]


class FaultyReplicas(Case):
    def test_twins_make_a_replica_vote_twice_only_if_it_has_that_bug(self):
        votes = {"do": "check_events", "event": "voted", "by": ["node", "round"], "same": ["block"]}
        scenario = replicas(votes, LOGS, schedule=[{**SPLIT, "nodes": [], "with_twin": []}])
        self.assertGreater(self.run_scenario("sim", scenario, "--trace", "run.html")["faults"]["twins"], 0)
        self.assertRegex(Path("run.html").read_text(), r"replica1('|\\u0027)")
        self.env["JOLTEON_BUG"] = "two_votes"
        said = self.run_scenario("sim", scenario, "--trace", "run.html", status=1)["said"]
        node, number, *blocks = re.search(r'voted node="(replica[234])" round="(\d+)": .*?="(\w+)".*?="(\w+)"', said).groups()
        self.assertEqual([(m["node"], m["text"]) for m in moments("run.html") if m.get("evidence")],
                         [(node, f"voted round={number} block={block}") for block in blocks])

    def test_the_picture_says_what_a_faulty_replica_does(self):
        def misdeed(way, **keys):
            return {"at_ms": 0, "do": "faulty", "node": "replica1", "way": way, "until_ms": 200, **keys}
        told = {
            "runs twice, for 200 ms: replica1 is with replica2, and replica1' with replica4; cut off: replica3":
                misdeed("twins", nodes=["replica2", "replica3"], with_twin=["replica3", "replica4"]),
            "leaves out each vote to replica2 in round 3, for 200 ms":
                misdeed("omit", handler="vote", nodes=["replica2"], round="round", rounds=[3, 3]),
            "delays each message by 9 ms in round 4 to 6, for 200 ms": misdeed("delay", late_ms=9, round="round", rounds=[4, 6]),
            "repeats some kinds of messages after 5 ms, for 200 ms": misdeed("repeat", late_ms=5, some_handlers=True),
            "changes a field of each message, for 200 ms": misdeed("change"),
            "restarts after 200 ms, and forgets that time": misdeed("forget")}
        scenario = replicas({"do": "wait", "duration_ms": 1000}, AGREEMENT, schedule=list(told.values()))
        self.run_scenario("sim", scenario, "--trace", "run.html")
        shown = {m["text"] for m in moments("run.html")}
        self.assertLessEqual({"faulty: replica1 " + words for words in told}, shown)
        self.assertTrue(any(re.match(r'vote\(vote\{round: \d+, block: "\w+"\}\)', text) for text in shown))

    def test_durable_replicas_and_their_twins_need_no_whole_nodes(self):
        votes = {"do": "check_events", "event": "voted", "by": ["node", "round"], "same": ["block"]}
        crash = {"at_ms": 600, "do": "crash", "node": "replica2", "down_ms": 50}
        scenario = replicas(votes, AGREEMENT, schedule=[{**SPLIT, "nodes": [], "with_twin": []}, crash], fidelity="engines")
        faults = self.run_scenario("sim", scenario)["faults"]
        self.assertEqual((faults["twins"] > 0, faults["crash"]), (True, 1))
        self.env["JOLTEON_BUG"] = "two_votes"
        self.assertIn("voted node=", self.run_scenario("sim", scenario, status=1)["said"])

    def test_logs_that_differ_are_found(self):
        self.refused("the logs fork at entry 1", replicas({**LOGS, "entry": ["node"]}, schedule=[SPLIT]))

    def test_the_picture_shows_a_changed_field(self):
        change = {"at_ms": 0, "do": "faulty", "node": "replica1", "way": "change", "until_ms": 500, "handler": "vote",
                  "round": "round", "rounds": [1, 12], "pick": 1}
        self.run_scenario("sim", replicas(AGREEMENT, schedule=[change]), "--trace", "run.html")
        self.assertTrue(any(m["text"].startswith("vote(") and re.match(r"with vote\.\w+: .{1,80} → ", m.get("note", "")) for m in moments("run.html")))

    def test_the_same_seed_gives_the_same_misdeeds(self):
        scenario = replicas(AGREEMENT, faults=[{"do": "faulty", "from": "replica3", "ways": ["twins"], "round": "round"}])
        first, second = (re.search("trace hash .*", self.run_scenario("sim", scenario)["said"])[0] for _ in range(2))
        self.assertEqual(first, second)

    def test_each_correct_replica_has_to_make_progress(self):
        progress = {"do": "check_progress", "event": "commit", "within_ms": 1000}
        self.run_scenario("sim", replicas(progress, schedule=[SPLIT], steps_begin="with_faults"))
        self.refused('replica3, replica4 did not report "never" within 1000 ms',
                     replicas({**progress, "event": "never", "nodes": ["replica1", "replica3", "replica4"]}, schedule=[SPLIT]))

    def test_the_answers_of_a_faulty_replica_are_not_part_of_a_history(self):
        load = {"do": "load", "from": ["client"], "to": "server/c", "protocol": "counter/1.0", "per_second": 10, "seconds": 1,
                "body": ["count", 1], "history": "calls.jsonl"}
        check = {"do": "check_history", "protocol": "counter/1.0", "model": "counter", "rename": {"count": "add"}}
        report = self.run_scenario("sim", {
            "nodes": [{"name": "client"}, {"name": "server", "engines": [{"name": "c", "type": "counter"}]}],
            "schedule": [{"at_ms": 0, "do": "faulty", "node": "server", "way": "change", "until_ms": 500, "pick": 1}],
            "steps": [load, check]}, status=1)
        self.assertTrue(report["inconclusive"])
        replies = [json.loads(line)["reply"] for line in Path("calls.jsonl").read_text().splitlines()]
        self.assertNotEqual(replies[:5], [[1], [2], [3], [4], [5]])
        self.assertEqual(replies[-1], [10])

    def search(self, scenario, *options, status):
        Path("s.json").write_text(json.dumps(scenario))
        said = self.call(HANSE, "--json", "sim", "search", "s.json", *options, status=status)
        return json.loads(said[said.index("{"):])  # after the line that announces the shrinking

    def test_a_misdeed_that_meets_no_message_with_a_round_is_no_mistake(self):
        omit = {"at_ms": 700, "do": "faulty", "node": "replica1", "way": "omit", "until_ms": 701, "round": "round", "rounds": [9, 9]}
        self.run_scenario("sim", replicas(AGREEMENT, schedule=[omit]))

    def test_a_missing_round_is_inconclusive_and_hides_no_failure(self):
        schedule = [{**SPLIT, "round": "view", "rounds": [1, 2]}]
        self.assertTrue(self.run_scenario("sim", replicas(AGREEMENT, schedule=schedule), status=1)["inconclusive"])
        self.refused("the logs fork", replicas({**LOGS, "entry": ["node"]}, schedule=schedule))

    def test_a_search_fails_if_no_run_has_the_round_or_the_event_that_a_fault_needs(self):
        faults = [{"do": "faulty", "round": "view", "ways": ["omit"]}, {"do": "crash", "on": "votet", "length_ms": 10}]
        wait = {"do": "wait", "duration_ms": 300}  # the first run has no faults, so its steps begin at once
        summary = self.search(replicas(wait, AGREEMENT, faults=faults), "--seeds", "6", status=1)
        self.assertNotIn("failure", summary)
        self.assertEqual(summary["never"], ["votet", 'a message with a number in a field "view"'])

    def test_shrinking_keeps_the_load_that_a_step_needs(self):
        load = {"do": "load", "from": ["client"], "to": "server/c", "protocol": "counter/1.0", "per_second": 10, "seconds": 2,
                "body": ["count", 1], "failed_max": 1000, "call_timeout_ms": 100}
        last = {"do": "call", "from": "client", "to": "server/c", "protocol": "counter/1.0", "body": ["count", 1], "expect": [21]}
        scenario = {"nodes": [{"name": "client"}, {"name": "server", "engines": [{"name": "c", "type": "counter"}]}],
                    "duration_ms": 2000, "faults": [{"do": "crash", "from": "server", "at_ms": [1000], "length_ms": 10}],
                    "steps": [load, last]}
        failure = self.search(scenario, status=1)["failure"]
        self.assertEqual([action["do"] for action in failure["schedule"]], ["crash"])
        self.assertEqual(json.loads(Path(failure["file"]).read_text())["steps"][0], load)

    def test_any_timed_fault_can_follow_an_event(self):
        for kind, counted in (("power_cut", "crash"), ("clog", "clog"), ("disk_error", "disk_error"), ("clock_jump", "clock_jump")):
            report = self.run_scenario("sim", replicas(AGREEMENT, faults=[{"do": kind, "on": "commit", "permille": 100, "length_ms": 50}]))
            self.assertGreaterEqual(report["faults"][counted], 4 if kind == "power_cut" else 1)

    def test_mistakes_are_named(self):
        self.refused('expected "*", a group or a node', replicas(AGREEMENT, faults=[{"do": "faulty", "from": "replica5"}]))
        self.refused("expected names of ways", replicas(AGREEMENT, faults=[{"do": "faulty", "ways": ["lie"]}]))
        self.refused("no node has engines", {"nodes": [{"name": "n", "count": 4}], "faults": [{"do": "faulty"}]})
        self.refused('had a number in a field "view"',
                     replicas(AGREEMENT, schedule=[{**SPLIT, "round": "view", "rounds": [1, 2]}]))


class FaultyProcesses(Case):
    VOTES = {"do": "check_events", "event": "voted", "by": ["node", "round"], "same": ["block"]}

    def commit(self, *misdeeds, status=0):
        """Lets replica1 commit these misdeeds, and judges the others once they have some blocks."""
        commits = {"do": "wait_for_event", "event": "commit", "count": 30, "timeout_s": 120}
        schedule = [{"at_ms": 0, "do": "faulty", "node": "replica1", "until_ms": 3000, **keys} for keys in misdeeds]
        return self.run_scenario("cluster", replicas(commits, self.VOTES, LOGS, schedule=schedule), "--logs", "logs", status=status)

    def test_the_twin_of_a_process_makes_a_replica_vote_twice_only_if_it_has_that_bug(self):
        self.assertGreater(self.commit({"way": "twins"})["faults"]["twins"], 0)
        self.env["JOLTEON_BUG"] = "two_votes"
        self.assertRegex(self.commit({"way": "twins"}, status=1)["said"], 'voted node="replica[234]"')

    def test_a_split_parts_correct_processes(self):
        self.commit({**SPLIT, "until_ms": 3000})
        self.assertEqual(set(re.findall(r"to (\w+) lost in the partition", Path("logs/replica4.log").read_text())), {"replica2", "replica3"})

    def test_a_process_omits_delays_repeats_changes_and_forgets(self):
        report = self.commit({"way": "omit", "nodes": ["replica2"]}, {"way": "delay", "late_ms": 5}, {"way": "repeat", "late_ms": 5},
                                {"way": "change", "pick": 1, "round": "round", "rounds": [0, 100000]}, {"way": "forget", "until_ms": 1500})
        self.assertEqual({kind for kind, count in report["faults"].items() if count}, {"faulty", "omit", "delay", "repeat", "change", "forget"})
        self.assertEqual(report["nodes"][0]["starts"], 2)
        self.assertRegex(Path("logs/replica1.log").read_text(), r"to replica\d with \w+\.\w+")

    def test_a_missing_round_makes_processes_inconclusive(self):
        self.assertTrue(self.commit({"way": "omit", "round": "view", "rounds": [1, 2], "until_ms": 1}, status=1)["inconclusive"])


main()
