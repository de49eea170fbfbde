#!/usr/bin/env python3
"""Scenarios script attacks and state partial synchrony, and no run or search passes without evidence.

Usage: verdicts.py HANSE PLUGIN"""
import json
import os
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import ECHO, HANSE, Case, main

PLUGIN = sys.argv.pop(2)
WAIT = {"do": "wait", "duration_ms": 1500}
AGREEMENT = {"do": "check_events", "event": "decided", "by": ["height", "round"], "same": ["value"]}
ANY_DECISION = {"do": "check_events", "event": "decided", "by": ["node"], "same": ["engine"]}
PROGRESS = {"do": "check_progress", "event": "decided", "nodes": ["r2", "r3"], "within_ms": 1000}
FOLLOWED = {"do": "check_followed", "event": "proposed", "then": "decided", "same": ["height", "round"], "within_ms": 500}
LIAR = {"do": "faulty", "from": "r1", "ways": ["change"]}


def replicas(*steps, bug="none", **more):
    """r1 sends a decree every 200 ms. Each height has the rounds 0 and 1."""
    engine = {"name": "d", "type": "dictator", "peers": "${peers:r/d}", "parameters": {"bug": bug}}
    return {"nodes": [{"name": "r", "count": 3, "config": {"plugins": [PLUGIN]}, "engines": [engine]}],
            "duration_ms": 1500, "steps_begin": "with_faults", "steps": [WAIT, *steps], **more}


def echoes(faults=(), **load):
    """c calls an echo at s ten times, and tolerates failures."""
    step = {"do": "load", "from": ["c"], "to": "s/e", "protocol": "echo/1.0", "bodies": [["a"]], "per_second": 10, "seconds": 1,
            "call_timeout_ms": 200, "failed_max": 10, **load}
    return {"nodes": [{"name": "c"}, {"name": "s", "engines": ECHO}], "duration_ms": 1500, "steps_begin": "with_faults",
            "faults": faults, "steps": [{"do": "add"}, step]}


class Searching(Case):
    def search(self, scenario, *options, status):
        Path("s.json").write_text(json.dumps(scenario))
        return self.call(HANSE, "sim", "search", "s.json", *options, status=status)

    def failure_of(self, scenario, *options):
        Path("s.json").write_text(json.dumps(scenario))
        said = self.call(HANSE, "--json", "sim", "search", "s.json", "--seeds", "60", *options, status=1)
        return json.loads(said[said.index("{"):])["failure"]  # after the line that announces the shrinking


class Attacks(Searching):
    def decisions(self, *attacks):
        """Returns the time and the value of each decision, by node, height and round."""
        self.run_scenario("sim", replicas(WAIT, schedule=attacks), "--record", "record.json")
        return {(e["node"], int(e["fields"]["height"]), int(e["fields"]["round"])): (e["at_us"] // 1000, e["fields"]["value"])
                for e in json.loads(Path("record.json").read_text())["events"] if e["event"] == "decided"}

    def test_a_drop_hits_only_its_position_and_its_receivers(self):
        decided = self.decisions({"do": "drop", "handler": "decree", "to": "r2", "where": {"height": [1, 2], "round": 1, "value": "v"}})
        missed = {(node, height, round) for node in ("r2", "r3") for height in range(4) for round in (0, 1)} - decided.keys()
        self.assertEqual(missed, {("r2", 1, 1), ("r2", 2, 1)})

    def test_a_delay_lasts_for_a_time_or_until_its_end(self):
        decided = self.decisions({"do": "delay", "to": "r2", "where": {"height": 1}, "late_ms": 300},
                                 {"do": "delay", "to": "r2", "where": {"height": 2}, "held": True})
        self.assertAlmostEqual(decided["r2", 1, 0][0] - decided["r3", 1, 0][0], 300, delta=10)
        self.assertAlmostEqual(decided["r2", 2, 0][0], decided["r2", 2, 1][0], delta=20)
        self.assertGreater(decided["r2", 2, 0][0], 1500)

    def test_an_event_cannot_be_its_own_follower(self):
        self.refused("would follow itself", replicas({**FOLLOWED, "then": "proposed"}))

    def test_a_field_is_set_for_some_receivers(self):
        decided = self.decisions({"do": "set", "node": "r1", "to": "r3", "where": {"height": 1, "round": 0}, "field": "value", "value": "w"})
        self.assertEqual([key for key, (_, value) in decided.items() if value != "v"], [("r3", 1, 0)])

    def test_a_field_of_an_answer_is_set(self):
        lie = {"do": "set", "node": "s", "handler": "reply", "field": "#1", "value": "b"}
        self.refused('another answer than expected: ["b"]', {**echoes(expect=["a"], wrong_max=0), "schedule": [lie]})

    def test_processes_follow_a_script_too(self):
        script = [{"do": "set", "node": "r1", "to": "r3", "field": "value", "value": "w", "until_ms": 2000},
                  {"do": "drop", "handler": "decree", "to": "r2", "where": {"round": 1}, "until_ms": 2000}]
        said = self.run_scenario("cluster", replicas(AGREEMENT, schedule=script), "--logs", "logs", status=1)["said"]
        self.assertRegex(said, r'r3 reported value="w"')
        self.assertIn("decree to r2 lost", Path("logs/r1.log").read_text())

    def test_an_attack_that_hits_nothing_makes_the_run_inconclusive(self):
        for attack in ({"do": "drop", "handler": "degree"}, {"do": "drop", "where": {"heigth": 1}},
                       {"do": "set", "node": "r1", "field": "value", "value": "v"},
                       {"do": "set", "node": "r1", "field": "height", "value": "no number"}):
            report = self.run_scenario("sim", replicas(AGREEMENT, schedule=[attack]), status=1)
            self.assertRegex(report["problem"], "^inconclusive: this attack has hit no message")
        report = self.run_scenario("sim", replicas(AGREEMENT, schedule=[attack], attacks_may_miss=True))
        self.assertIn("Note: this attack has hit no message", report["said"])

    def test_an_attack_hits_nothing_if_an_earlier_one_takes_all_its_messages(self):
        attacks = [{"do": "delay", "handler": "decree", "late_ms": 20}, {"do": "drop", "where": {"height": 1}}]
        self.assertRegex(self.run_scenario("sim", replicas(AGREEMENT, schedule=attacks), status=1)["problem"], "has hit no message: .*drop")
        self.assertEqual(self.run_scenario("sim", replicas(AGREEMENT, schedule=attacks[::-1]))["notes"], [])

    def test_another_seed_keeps_a_script_and_says_that_it_discards_other_actions(self):
        drop, pause = {"do": "drop", "to": "r2"}, {"do": "pause", "node": "r2", "at_ms": 0, "until_ms": 100}
        self.assertGreater(self.run_scenario("sim", replicas(AGREEMENT, schedule=[drop]), "--seed", "2")["faults"]["drop"], 0)
        self.assertIn("Note: schedule has no effect", self.run_scenario("sim", replicas(AGREEMENT, schedule=[pause]), "--seed", "2")["said"])

    def test_mistakes_are_named(self):
        for attack, text in (({"do": "delay"}, 'expected "late_ms"'), ({"do": "drop", "to": "r4"}, 'no node is called "r4"'),
                             ({"do": "set", "field": "value", "value": 1}, '"node"'),
                             ({"do": "drop", "where": {"round": [2, 1]}}, "expected [first, last]")):
            self.refused(text, replicas(schedule=[attack]))

    def test_a_lie_that_the_search_has_found_is_written_as_a_script(self):
        failure = self.failure_of(replicas(AGREEMENT, faults=[LIAR]), "--listed-faults")
        self.assertEqual({(a["do"], a["handler"], *sorted(a["where"])) for a in failure["schedule"]}, {("set", "decree", "height", "round")})
        self.call(HANSE, "sim", "run", failure["file"], status=1)

    def test_what_an_adversary_has_done_is_written_as_a_script(self):
        failure = self.failure_of(replicas({**FOLLOWED, "at": "each", "nodes": ["r2", "r3"]}, bug="fixed_timeout", faults=[{"do": "asynchrony"}]),
                                  "--listed-faults")
        self.assertEqual([(a["do"], a["handler"], "height" in a["where"]) for a in failure["schedule"]], [("delay", "decree", True)])
        self.assertIn(failure["problem"].split(": ", 1)[1], self.call(HANSE, "sim", "run", failure["file"], status=1))


class Liveness(Searching):
    def test_an_asynchrony_only_delays_messages(self):
        each = {**FOLLOWED, "at": "each", "nodes": ["r2", "r3"]}
        said = self.search(replicas(each, faults=[{"do": "asynchrony", "to_ms": 1000, "late_ms": 400}]), "--listed-faults", "--seeds", "10", status=0)
        self.assertRegex(said, r"Faults: adversary 10, delay \d\d+\.")

    def test_a_timeout_below_the_bound_of_delays_stops_progress(self):
        def within(late_ms):
            return replicas(PROGRESS, bug="fixed_timeout", faults=[{"do": "asynchrony", "to_ms": 1000, "late_ms": late_ms}])
        self.search(within(50), "--listed-faults", "--seeds", "6", status=0)
        self.assertEqual([(a["do"], a["stays"]) for a in self.failure_of(within(150))["schedule"]], [("delay", True)])

    def test_a_faulty_replica_stays_silent_unless_its_rule_ends(self):
        silent = {"do": "faulty", "from": "r1", "ways": ["omit"]}
        for failure in (self.failure_of(replicas(PROGRESS, faults=[silent])),
                        self.failure_of(replicas(PROGRESS, faults=[{**silent, "stays": True}]), "--listed-faults")):
            self.assertEqual([(a["way"], a["stays"]) for a in failure["schedule"]], [("omit", True)])
        self.search(replicas(PROGRESS, faults=[{**silent, "to_ms": 1000}]), "--seeds", "12", status=0)

    def test_each_report_has_to_be_followed_at_any_node_at_each_or_at_the_same(self):
        lost = [{"do": "drop", "to": "r2", "where": {"height": 1, "round": 1}}]
        self.assertGreater(self.run_scenario("sim", replicas(FOLLOWED, schedule=lost))["checked"]["events"], 5)
        self.refused('r1 reported proposed height="1" round="1", but r2 did not report decided within 500 ms',
                     replicas({**FOLLOWED, "at": "each", "nodes": ["r2", "r3"]}, schedule=lost))
        self.refused("but r1 did not report decided", replicas({**FOLLOWED, "at": "same"}, schedule=lost))
        self.refused("but no node reported decided", replicas(FOLLOWED, schedule=[{**lost[0], "to": "r"}]))
        self.refused("there is nothing to check", replicas({**FOLLOWED, "event": "suggested"}, schedule=lost))

    def test_a_crash_excuses_the_earlier_reports_of_its_node(self):
        schedule = [{"do": "drop", "where": {"height": 0}}, {"at_ms": 800, "do": "crash", "node": "r1"}]
        self.assertIn("whose node has crashed since", self.run_scenario("sim", replicas(FOLLOWED, schedule=schedule))["notes"][0])
        self.refused("but no node reported decided", replicas({**FOLLOWED, "despite_crashes": True}, schedule=schedule))

    def test_a_report_that_a_crash_has_cut_off_from_its_commit_blames_nobody(self):
        def crash(is_written):
            action = {"at_ms": 500, "do": "crash", "node": "r2", "commits": 0, "down_ms": 1, "last_one_done": is_written}
            return replicas({**FOLLOWED, "at": "each", "nodes": ["r2", "r3"]}, bug="stores_decisions", schedule=[action], crash_within_ms=300)
        self.assertIn("a crash right after a commit may have lost it", self.run_scenario("sim", crash(True))["notes"][0])
        self.refused("but r2 did not report decided", crash(False))

    def test_a_report_that_a_killed_process_may_have_lost_blames_nobody(self):
        def killing(node):
            steps = [{"do": "wait_for_event", "event": "decided", "nodes": ["r2"]}, {"do": "kill", "node": node, "length_ms": 1},
                     {**FOLLOWED, "at": "each", "nodes": ["r2"]}]
            return replicas(*steps, schedule=[{"do": "drop", "to": "r2", "where": {"round": 1}}])
        self.assertIn("a crash right after a commit may have lost it", self.run_scenario("cluster", killing("r2"))["said"])
        self.refused("but r2 did not report decided", killing("r3"), "cluster")

    def test_the_survivors_of_a_node_that_stays_down_are_judged(self):
        self.run_scenario("sim", replicas({"do": "kill", "node": "r3", "stays": True}, PROGRESS, {**FOLLOWED, "at": "each", "nodes": ["r2", "r3"]}))
        self.refused('r2, r3 did not report "decided"', replicas({"do": "kill", "node": "r1", "stays": True}, PROGRESS))
        self.refused('each node that reported "proposed" stays down',
                     replicas({"do": "kill", "node": "r1", "stays": True}, {**FOLLOWED, "at": "same", "despite_crashes": True}))
        self.refused('give that step "stays": true', replicas({"do": "kill", "node": "r3"}, PROGRESS))

    def test_a_check_of_progress_waits_for_a_fault_that_outlasts_its_own_timeout(self):
        self.run_scenario("sim", replicas({**PROGRESS, "timeout_s": 1}, faults=[{"do": "pause", "from": "r2", "at_ms": [100], "length_ms": 5000}]))

    def test_a_clock_that_was_ahead_gives_durable_timers_that_much_more_time(self):
        def jump(**keys):
            return replicas(PROGRESS, schedule=[{"do": "clock_jump", "node": "r1", "at_ms": 500, "by_ms": 5000, **keys}])
        self.assertIn("allow 5000 ms more", self.run_scenario("sim", jump())["notes"][0])
        self.assertEqual(self.run_scenario("sim", jump(behind=True))["notes"], [])

    def test_a_node_restarts_although_a_crash_is_due_while_it_stops(self):
        for at_ms in range(1500, 1504):
            crash = {"do": "crash", "from": "r2", "at_ms": [at_ms], "length_ms": 100}
            self.run_scenario("sim", replicas({"do": "restart", "node": "r2"}, PROGRESS, faults=[crash], duration_ms=2000))

    def test_a_wrong_answer_is_no_progress(self):
        def progress(expect):
            scenario = echoes(expect=expect, wrong_max=1000)
            return {**scenario, "steps": [*scenario["steps"], {"do": "check_progress", "protocol": "echo/1.0", "within_ms": 500}]}
        self.run_scenario("sim", progress(["a"]))
        self.refused("no call was answered within 500 ms", progress(["b"]))

    def test_progress_is_inconclusive_if_no_call_of_correct_nodes_was_due(self):
        def progress(faults, **load):
            scenario = echoes(faults, seconds=4, **load)
            return {**scenario, "steps": [*scenario["steps"], {"do": "check_progress", "protocol": "echo/1.0", "within_ms": 300}]}
        self.refused("inconclusive: no call was due", progress([{"do": "pause", "from": "s", "at_ms": [200], "length_ms": 100}], per_second=1))
        self.refused("inconclusive: the calls did not go on for 300 ms after the last fault; calls from or to faulty nodes",
                     progress([{"do": "faulty", "from": "s", "ways": ["repeat"]}]))

    def test_the_time_of_a_check_begins_again_after_a_fault_in_the_background(self):
        pause = {"do": "background", "name": "pause", "steps": [{"do": "pause", "node": "r2", "length_ms": 2000}]}
        self.run_scenario("sim", {**replicas(), "steps": [{"do": "add"}, pause, PROGRESS]})


class Evidence(Searching):
    def test_a_check_that_cannot_fail_is_no_evidence(self):
        said = self.search(replicas({**AGREEMENT, "same": ["round"]}), "--seeds", "2", status=1)
        self.assertRegex(said, r'(?s)check_events of "decided" cannot fail.*INCONCLUSIVE: the scenario checks nothing')

    def test_calls_are_no_evidence_for_a_check_that_cannot_fail(self):
        def with_a_call(*checks):
            scenario = replicas({"do": "call", "from": "c", "to": "c/e", "protocol": "echo/1.0", "body": ["a"]}, *checks)
            return {**scenario, "nodes": [*scenario["nodes"], {"name": "c", "engines": ECHO}]}
        for idle in {**AGREEMENT, "same": ["round"]}, {"do": "check_logs", "event": "proposed", "entry": ["height"]}:
            self.assertIn("INCONCLUSIVE: its checks have compared no events", self.search(with_a_call(idle), "--listed-faults", "--seeds", "2", status=1))
            self.search(with_a_call(idle, AGREEMENT), "--listed-faults", "--seeds", "2", status=0)

    def test_a_contradiction_after_its_check_is_noted(self):
        lie = {"do": "set", "node": "r1", "to": "r3", "where": {"height": 3}, "field": "value", "value": "w"}
        for check in (AGREEMENT, {"do": "parallel", "steps": [AGREEMENT]}, {"do": "background", "name": "b", "steps": [AGREEMENT]}):
            scenario = {**replicas(schedule=[lie]), "steps": [{"do": "wait", "duration_ms": 500}, check, WAIT]}
            self.assertIn("would FAIL at the end of the run", self.run_scenario("sim", scenario)["notes"][0])

    def test_a_search_fails_if_only_its_faults_break_a_rule_after_the_check(self):
        def early(check, wait_ms, **more):
            return {**replicas(**more), "steps": [{"do": "add"}, {"do": "wait", "duration_ms": wait_ms}, check, WAIT]}
        lie = {"do": "set", "node": "r1", "to": "r3", "where": {"height": 3}, "field": "value", "value": "w"}
        self.assertIn("FAILED: in the last run, the step", self.search(early(AGREEMENT, 500, schedule=[lie]), "--seeds", "20", status=1))
        one_height = {"do": "check_events", "event": "decided", "same": ["height"]}
        self.assertIn("would FAIL at the end", self.search(early(one_height, 300), "--seeds", "4", status=0))

    def test_a_check_without_evidence_hides_no_contradiction_after_a_wait(self):
        lie = {"do": "set", "node": "r1", "to": "r3", "field": "value", "value": "v" * 5000 + "w"}
        other = {**lie, "to": "r2", "value": "v" * 5000 + "x"}
        said = self.run_scenario("sim", replicas({**AGREEMENT, "event": "suggested"}, WAIT, AGREEMENT, schedule=[lie, other]), status=1)["said"]
        self.assertRegex(said, r'value="v+…v+[wx]", and later r. reported value="v+…v+[wx]"')

    def test_a_check_without_evidence_is_inconclusive_in_a_group_too(self):
        idle = {**AGREEMENT, "event": "suggested"}
        for group in ({"do": "parallel", "steps": [idle]}, {"do": "background", "name": "b", "steps": [WAIT, idle]}):
            self.assertTrue(self.run_scenario("sim", replicas(group, {"do": "join"}), status=1)["inconclusive"])
        both = {"do": "parallel", "steps": [idle, {"do": "check_events", "event": "decided", "same": ["height"]}]}
        self.assertFalse(self.run_scenario("sim", replicas(both), status=1)["inconclusive"])

    def test_a_fault_that_waits_for_its_event_in_vain_blames_nobody_at_a_join(self):
        scenario = replicas({"do": "join"}, ANY_DECISION, faults=[{"do": "pause", "on": "suggested"}], duration_ms=3000)
        self.assertRegex(self.search(scenario, "--listed-faults", "--seeds", "2", status=1), "no failure; in 2, the faults left nothing to check")

    def test_a_search_without_any_fault_says_so(self):
        self.assertIn("Note: no run has had a fault", self.search(replicas(AGREEMENT), "--listed-faults", "--seeds", "1", status=0))

    def test_a_failure_of_nodes_without_links_names_the_missing_step(self):
        scenario = echoes(failed_max=0)
        self.refused("Note: no step links the nodes", {"nodes": scenario["nodes"], "steps": scenario["steps"][1:]})

    def test_a_fault_may_name_one_node_of_a_group(self):
        self.run_scenario("sim", replicas(AGREEMENT, faults=[{"do": "crash", "from": "r2", "at_ms": [100, 500, 900], "length_ms": 100}]),
                          "--record", "record.json")
        self.assertEqual([f["place"] for f in json.loads(Path("record.json").read_text())["faults"]], ["r2"] * 3)
        self.refused('to: expected "*", a group or a node', replicas(faults=[{"do": "loss", "to": "r4", "permille": 1}]))

    def test_a_drop_of_reliable_messages_counts_as_a_drop(self):
        report = self.run_scenario("sim", {**echoes(reliable=True, **{"from": ["c/e"]}), "nodes": [{"name": name, "engines": ECHO} for name in "cs"],
                                           "schedule": [{"do": "drop", "node": "c", "until_ms": 300}]})
        self.assertEqual((report["faults"]["drop"] > 0, report["faults"].get("delay", 0)), (True, 0))

    def test_twins_cannot_stay(self):
        twins = {"do": "faulty", "from": "r1", "ways": ["twins"], "stays": True}
        self.assertIn("faults[0].stays has no effect", self.run_scenario("sim", replicas(faults=[twins]))["said"])

    def test_a_report_that_is_not_followed_after_its_check_is_noted(self):
        steps = [{"do": "wait", "duration_ms": 500}, {**FOLLOWED, "at": "each", "nodes": ["r2"]}, WAIT]
        late = {"do": "stop_engine", "node": "r2", "name": "d"}, WAIT
        self.assertEqual(self.run_scenario("sim", {**replicas(), "steps": steps})["notes"], [])
        self.assertIn("would FAIL at the end of the run", self.run_scenario("sim", {**replicas(), "steps": [*steps, *late]})["notes"][0])

    def test_a_report_is_no_evidence_as_its_own_follower(self):
        self.refused("each report would follow itself", replicas({**FOLLOWED, "then": "proposed", "at": "each", "nodes": ["r1"]}))

    def test_an_expected_invariant_that_nothing_tries_is_noted(self):
        scenario = {"nodes": [{"name": "n", "count": 2}], "duration_ms": 2000, "workload": [{"do": "send"}], "expect": ["event_order", "authentic"]}
        self.assertEqual(self.run_scenario("sim", scenario)["notes"], ['expect event_order has no effect: nothing tries this invariant without "topics"'])

    def test_a_node_without_engines_is_named_if_a_check_demands_its_events(self):
        scenario = replicas({**PROGRESS, "nodes": ["r2", "x"]})
        scenario["nodes"].append({"name": "x"})
        self.refused("Note: x starts without engines", scenario)

    def test_a_check_that_has_met_no_pair_of_reports_is_noted(self):
        lone = {"do": "check_events", "event": "proposed", "by": ["height", "round"], "same": ["engine"]}
        self.assertIn("has compared no reports", self.run_scenario("sim", replicas(lone))["notes"][0])
        self.assertEqual(self.run_scenario("sim", replicas({**lone, "same": ["node"]}, AGREEMENT))["notes"], [])

    def test_calls_of_a_load_that_do_not_fit_the_engine_are_noted(self):
        self.assertIn("failed with unsupported_version", self.search(echoes(protocol="echo/9.0"), "--seeds", "1", status=1))

    def test_a_fault_that_is_off_gives_a_check_no_more_time(self):
        self.refused("within 1 ms", replicas({**FOLLOWED, "within_ms": 1}, links=[{"latency_ms": [20, 20]}], duration_ms=1550,
                                             faults=[{"do": "loss", "permille": 0}]))

    def test_an_engine_that_exits_with_0_is_no_pass(self):
        for bug in "exits_with_0", "ends_with_0", "ends_with_256":
            failure = self.failure_of(replicas(AGREEMENT, bug=bug))
            self.assertIn("an engine has ended the process", self.call(HANSE, "sim", "run", failure["file"], status=1))
            self.assertIn("FAILED: s, seed 1: the process exited with status 0", self.call(HANSE, "sim", "compare", "s.json", status=1))

    def test_a_misspelt_position_fails_a_run_and_a_search(self):
        lie = {"do": "faulty", "node": "r1", "way": "change", "at_ms": 0, "until_ms": 1000}
        for attack in ({**lie, "where": {"heigth": 1}}, {"do": "drop", "where": {"heigth": 1}}):
            scenario = replicas(AGREEMENT, schedule=[attack])
            self.refused("this attack has hit no message", scenario)
            self.assertIn("INCONCLUSIVE: no seed has reached a message for the attack", self.search(scenario, "--listed-faults", "--seeds", "2", status=1))
        self.assertIn("a message for the attack", self.search(scenario, "--seeds", "8", status=1))
        self.assertIn("hit no message", self.run_scenario("sim", replicas(AGREEMENT, schedule=[{**lie, "handler": "degree"}]))["notes"][0])

    def test_a_misspelt_field_is_no_bug_of_the_engines(self):
        for check in {**AGREEMENT, "same": ["walue"]}, {**FOLLOWED, "same": ["heigth"]}:
            self.assertRegex(self.search(replicas(check), status=1), "COULD NOT RUN: .* has no field")
        self.assertEqual(list(Path().glob("sim-failure-*")), [])

    def test_a_search_without_a_check_fails(self):
        self.assertIn("INCONCLUSIVE: no run has checked anything", self.search(replicas(), "--seeds", "2", status=1))

    def test_a_rule_that_names_no_message_is_no_pass(self):
        for rule, name in (({**LIAR, "handler": "degree"}, 'handler "degree"'), ({"do": "loss", "permille": 9, "protocol": "tyrant/1.0"}, 'protocol "tyrant"')):
            self.assertIn(f"INCONCLUSIVE: no seed has reached a message with the {name}", self.search(replicas(AGREEMENT, faults=[rule]), "--seeds", "1", status=1))
            self.assertEqual(self.run_scenario("sim", replicas(AGREEMENT, faults=[rule]))["notes"], ["faults[0] has hit no message"])

    def test_a_fault_of_a_misspelt_engine_or_handler_is_noted_and_not_counted(self):
        report = self.run_scenario("sim", replicas(AGREEMENT, faults=[{"do": "stuck", "engine": "b", "at_ms": [100]}]))
        self.assertEqual((report["faults"]["stuck"], report["notes"]), (0, ["faults[0] has hit no engine"]))
        self.assertIn('INCONCLUSIVE: no seed has reached an engine "b"',
                      self.search(replicas(AGREEMENT, faults=[{"do": "stuck", "engine": "b", "at_ms": [100]}]), "--seeds", "2", status=1))
        loss = {"do": "loss", "node": "any", "to": "r2", "permille": 1000, "at_ms": 0, "until_ms": 900, "handler": "degree"}
        self.assertIn("Note: this action has hit nothing", self.run_scenario("sim", replicas(AGREEMENT, schedule=[loss]))["said"])

    def test_the_hits_of_one_fault_do_not_hide_that_another_has_none(self):
        loss, stuck = {"do": "loss", "permille": 300}, {"do": "stuck", "at_ms": [100]}
        omit = {"do": "faulty", "from": "r1", "ways": ["omit"]}
        for rule, key, wrong, right in ((loss, "handler", "degree", "decree"), (stuck, "engine", "b", "d"), (omit, "handler", "degree", "decree")):
            notes = self.run_scenario("sim", replicas(ANY_DECISION, faults=[{**rule, key: right}, {**rule, key: wrong}]))["notes"]
            self.assertEqual([note.partition(" has hit no ")[0] for note in notes], ["faults[1]"])
        said = self.search(echoes([{**loss, "protocol": "echo/2.0"}]), "--seeds", "4", status=0)
        self.assertRegex(said, "(?s)loss [1-9].*Note: faults.0. has hit no message in any run")

    def test_a_fault_that_finds_no_node_or_no_message_is_noted(self):
        self.assertEqual(self.run_scenario("sim", echoes([{"do": "asynchrony"}], **{"from": ["s"]}))["notes"], ["faults[0] has hit no message"])
        early = {"do": "crash", "from": "last:decided", "at_ms": [0]}
        self.assertEqual(self.run_scenario("sim", replicas(AGREEMENT, faults=[early]))["notes"], ["faults[0] has hit no node"])

    def test_progress_is_judged_after_a_fault_that_an_event_has_set_off_late(self):
        late = {"do": "pause", "from": "r", "on": "decided", "from_ms": 1200, "after_ms": 900, "length_ms": 100}
        self.run_scenario("sim", replicas({**PROGRESS, "name": "progress"}, {"do": "kill", "node": "r1"}, faults=[late]), "--record", "record.json")
        faults = json.loads(Path("record.json").read_text())["faults"]
        self.assertEqual([f["kind"] for f in faults][-2:], ["pause", "crash"])

    def test_a_fault_after_the_last_check_or_the_last_check_of_progress_is_noted(self):
        kill = {"do": "kill", "node": "r1"}
        for steps in ((PROGRESS, WAIT, kill, AGREEMENT), ({"do": "parallel", "steps": [AGREEMENT]}, WAIT, kill)):
            self.assertIn("a fault began after the step", self.run_scenario("sim", replicas(*steps))["said"])
        self.assertEqual(self.run_scenario("sim", replicas(kill, AGREEMENT, WAIT))["notes"], [])

    def test_a_fault_of_engines_is_noted_if_its_nodes_have_none(self):
        for rule in ({"do": "stuck", "at_ms": [100]}, {"do": "faulty"}):
            note = 'faults[0] has no effect: no node of "from" has engines'
            self.assertIn(note, self.search(echoes([{**rule, "from": "c"}]), "--seeds", "2", status=0))
            self.assertNotIn(note, self.run_scenario("sim", echoes([{**rule, "from": "s"}]))["said"])

    def test_wrong_answers_of_a_load_fail_unless_it_tolerates_them(self):
        wrong = {"bodies": [["a"], ["b"]], "expect": ["a"]}
        self.assertGreater(self.run_scenario("sim", echoes(wrong_max=1000, **wrong))["checked"]["calls"], 0)
        stall = [{"do": "stuck", "from": "s", "at_ms": [0], "length_ms": 500}]
        self.refused('answers were wrong; c: another answer than expected: ["b"]', echoes(stall, **wrong))
        self.assertEqual(self.run_scenario("sim", echoes(stall, wrong_max=0, expect=["a"]))["notes"], [])

    def test_keys_of_a_load_or_an_asynchrony_that_cannot_act_are_noted_or_refused(self):
        self.assertIn('Note: "expect": null has no effect', self.run_scenario("sim", echoes(expect=None))["said"])
        self.assertIn("Note: faults[0].to_ms has no effect", self.run_scenario("sim", echoes([{"do": "asynchrony", "to_ms": 5000}]))["said"])
        for keys, text in (({"wrong_max": 0}, 'without "expect"'), ({"at_most": {"p98_us": 1}}, 'did you mean "p90_us"')):
            Path("s.json").write_text(json.dumps(echoes(**keys)))
            self.assertIn(text, self.call(HANSE, "sim", "run", "s.json", status=1))

    def test_a_search_shows_the_notes_of_the_run_that_fails(self):
        said = self.search(echoes(expect=None, at_most={"p50_us": 1}), status=1)
        self.assertRegex(said, '(?s)Note: "expect": null has no effect.*FAILED')

    def test_calls_that_follow_each_other_without_a_pause_are_not_concurrent(self):
        self.run_scenario("sim", {**echoes(at_once=1, per_second=100, history="calls"), "links": [{"latency_ms": [10, 20]}]})
        calls = [json.loads(line) for line in Path("calls").read_text().splitlines()]
        self.assertEqual({later["at_us"] - call["at_us"] - call["took_us"] for call, later in zip(calls, calls[1:])}, {1})

    def test_failed_max_covers_the_calls_that_a_load_has_no_time_for(self):
        stall, slow = [{"do": "stuck", "from": "s", "at_ms": [300], "length_ms": 5000}], {"at_once": 1, "call_timeout_ms": 9000, "timeout_s": 2}
        self.assertIn("had no time for all its calls", self.run_scenario("sim", echoes(stall, **slow))["said"])
        self.refused("of 10 calls made", echoes(stall, failed_max=2, **slow))

    def test_a_load_keeps_its_times_if_its_receiver_is_down_or_paused_when_it_begins(self):
        for kind in ("crash", "pause"):
            scenario = echoes([{"do": kind, "from": "s", "at_ms": [0], "length_ms": 2500}])
            scenario["steps"].insert(1, {"do": "wait", "duration_ms": 300})
            load, = (step for step in self.run_scenario("sim", scenario, status=1)["steps"] if step["do"] == "load")
            self.assertEqual((load["result"], load["figures"]["failed"]), ("ok", 10))

    def test_a_misspelt_round_is_no_pass_whatever_the_misdeeds_of_the_seed_are(self):
        forgets = {"do": "faulty", "from": "r2", "ways": ["forget"]}
        self.refused('a number in a field "rond"', replicas(AGREEMENT, faults=[{**forgets, "round": "rond"}]))
        self.run_scenario("sim", replicas(AGREEMENT, faults=[{**forgets, "round": "round"}]))

    def test_a_load_without_any_answer_is_inconclusive_and_meets_no_limit(self):
        outage = [{"do": "stuck", "from": "s", "at_ms": [0], "length_ms": 5000}]
        report = self.run_scenario("sim", echoes(outage), status=1)
        self.assertEqual((report["verdict"], report["reason"]), ("no_evidence", "inconclusive: no call was answered"))
        self.assertEqual(report["notes"], ["a load of echo/1.0 for s/e got no answer to any of its calls"])
        self.refused("no call was answered", echoes(outage, at_most={"p99_us": 50000}))

    def test_a_search_of_the_listed_faults_keeps_a_whole_schedule(self):
        loss = {"do": "loss", "node": "any", "to": "r2", "permille": 1000, "at_ms": 0, "until_ms": 900, "handler": "decree"}
        scenario = replicas(AGREEMENT, schedule=[loss])
        self.assertRegex(self.search(scenario, "--listed-faults", "--seeds", "2", status=0), "Faults: loss [1-9]")
        self.assertIn("Note: only the attacks", self.search(scenario, "--seeds", "2", status=0))

    def test_an_exception_fails_a_search_unless_the_scenario_expects_it(self):
        scenario = replicas(ANY_DECISION, bug="throws_at_a_lie", faults=[LIAR])
        failure = self.failure_of(scenario)
        self.assertIn("was undone: engine_error: a handler threw: the value is wrong", failure["problem"])
        self.call(HANSE, "sim", "run", failure["file"], status=1)
        found = json.loads(Path(failure["file"]).read_text())
        self.assertIn("the value is wrong", self.run_scenario("sim", {**found, "undone_turns": "noted"})["notes"][0])
        self.assertEqual(self.run_scenario("sim", {**found, "undone_turns": "expected"})["notes"], [])

    def test_an_engine_that_is_not_deterministic_is_named_with_the_first_difference(self):
        self.assertRegex(self.search(replicas(AGREEMENT, bug="random"), "--seeds", "60", status=1),
                         r"(?s)not deterministic.*first: (\d+ ms, r\d): [^\n]+\n  again: \1")

    def test_a_plugin_that_draws_a_number_while_it_is_loaded_is_not_deterministic(self):
        self.assertIn("not deterministic", self.search(replicas(AGREEMENT, bug="random_at_load"), "--seeds", "60", status=1))

    def test_a_loop_in_the_first_run_is_a_hang(self):
        self.env["HANSE_STEP_SECONDS"] = "2"
        self.assertIn("virtual time stood still", self.failure_of(replicas(AGREEMENT, bug="spins_at_once"))["problem"])

    def test_a_crash_of_the_engine_names_no_earlier_picture(self):
        for seed in range(1, 61):
            Path(f"sim-failure-{seed}.html").write_text("an earlier failure")
        failure = self.failure_of(replicas(AGREEMENT, bug="exits"))
        self.assertEqual((failure["problem"], failure.get("picture")), ("the process exited with status 3", None))
        self.assertFalse(Path(failure["file"]).with_suffix(".html").exists())


@unittest.skipUnless(os.environ.get("HANSE_SLOW_TESTS"), "each takes up to a minute")
class Hangs(Searching):
    def hang_of(self, bug):
        failure = self.failure_of(replicas(AGREEMENT, bug=bug))
        self.assertEqual(len(failure["schedule"]), 1)
        return failure["problem"]

    def test_a_blocked_handler_is_found_and_shrunk_within_a_minute(self):
        began = time.monotonic()
        self.assertEqual(self.hang_of("hangs"), "the run did not end: it was blocked for 20 s")
        self.assertLess(time.monotonic() - began, 60)

    def test_an_endless_loop_is_found_and_shrunk_within_a_minute_of_processor_time(self):
        before = os.times()
        self.assertRegex(self.hang_of("spins"), r"^the run did not end: it computed for 2\d s")
        self.assertLess(sum(os.times()[2:4]) - sum(before[2:4]), 60)

    def test_a_slow_run_is_no_hang(self):
        said = self.search(replicas(AGREEMENT, bug="is_slow", faults=[{"do": "crash", "from": "r", "at_ms": [300, 500, 700], "length_ms": [1, 2]}]),
                           "--seeds", "3", status=0)
        self.assertRegex(said, r"(?s)may only be slow.*3 seeds in \d+ s, no failure")


main()
