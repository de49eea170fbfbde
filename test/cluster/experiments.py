#!/usr/bin/env python3
"""A scenario does what it says or is refused, and its report counts what happened. Usage: experiments.py HANSE"""
import json
import re
from pathlib import Path

from scenario_kit import ECHO, Case, main

TWO = [{"name": "a"}, {"name": "b", "engines": ECHO}]
ADD = {"do": "add"}
LAST_CALL = {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "reliable": True}


def load(**more):
    return {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 10, "seconds": 4,
            "failed_max": 1000, "call_timeout_ms": 90, "history": "calls.jsonl", **more}


def history():
    return [json.loads(line) for line in Path("calls.jsonl").read_text().splitlines()]


def outage():
    """Returns the calls that failed, in tenths of a second since the first call."""
    calls = history()
    first = min(call["due_us"] for call in calls)
    return {round((call["due_us"] - first) / 1e5) for call in calls if call["error"]}


def protocols(*faults, **more):
    return {"nodes": [{"name": "n", "count": 3}], "duration_ms": 2000, "signatures": "cheap", "faults": faults, **more}


class Faults(Case):
    def test_a_fault_that_can_never_happen_is_refused(self):
        for fault, why in [({"do": "crash"}, '"per_minute" or "at_ms"'), ({"do": "crash", "at_ms": [2000]}, '"at_ms"'),
                           ({"do": "loss", "at_ms": [5]}, '"permille"'),
                           ({"do": "pause", "at_ms": [5], "length_ms": 0}, '"length_ms"'),
                           ({"do": "pause", "per_minute": 60, "from_ms": 3000}, '"from_ms"')]:
            for runner in ("sim", "cluster"):
                self.assertRegex(self.run_scenario(runner, protocols(fault), status=1)["said"], "never happen.*" + why)
        self.refused("this work can never happen", protocols(workload=[{"from_ms": 2000}]))

    def test_a_rate_of_zero_turns_a_fault_off_and_the_report_says_so(self):
        report = self.run_scenario("sim", protocols({"do": "crash", "per_minute": 0}))
        self.assertEqual(report["faults"], {"crash": 0})
        self.assertIn("Faults: crash 0.", report["said"])

    def test_the_protocol_simulator_counts_faults_and_checked_messages(self):
        report = self.run_scenario("sim", protocols(
            {"do": "crash", "at_ms": [1990]}, {"do": "partition", "at_ms": [100, 700], "length_ms": 200},
            {"do": "loss", "permille": 300}, workload=[{"per_minute": 300}]))
        counters = report["counters"]
        self.assertEqual(report["faults"], {"crash": 1, "partition": 2, "loss": counters["payloads_lost"]})
        self.assertEqual(counters["starts"], 4)
        self.assertEqual(report["checked"], {"messages": counters["delivered"]})

    def test_keys_without_effect_are_named(self):
        report = self.run_scenario("sim", protocols({"do": "pause", "at_ms": [5, 9000], "permille": 5},
                                                    defaults={"config": {"metrics": {"port": 9100}}}))
        *of_keys, last = report["notes"]
        self.assertEqual([note.split()[0] for note in of_keys], ["faults[0].permille", "faults[0].at_ms", "defaults.config"])
        self.assertIn("no step has checked anything", last)

    def test_faults_hit_a_load(self):
        scenario = {"nodes": TWO, "duration_ms": 4000, "steps": [ADD, load()],
                    "faults": [{"do": "crash", "from": "b", "at_ms": [1000], "length_ms": 1000}]}
        report = self.run_scenario("sim", scenario)
        self.assertLessEqual(set(range(11, 19)), outage())
        self.assertFalse(set(range(9)) & outage())
        self.assertEqual((report["faults"], report["checked"]), ({"crash": 1}, {"calls": 40 - len(outage())}))
        Path("calls.jsonl").unlink()
        self.run_scenario("sim", {**scenario, "steps_begin": "after_faults", "steps": [ADD, load(failed_max=0)]})

    def test_steps_follow_a_workload_unless_the_file_says_otherwise(self):
        scenario = {"nodes": TWO, "duration_ms": 2000, "workload": [{}], "steps": [load(seconds=2)],
                    "faults": [{"do": "pause", "from": "b", "at_ms": [500], "length_ms": 500}]}
        self.run_scenario("sim", scenario)
        self.assertFalse(outage())
        Path("calls.jsonl").unlink()
        self.run_scenario("sim", {**scenario, "steps_begin": "with_faults"})
        self.assertIn(7, outage())

    def test_the_end_of_one_fault_does_not_end_another(self):
        for kind, count in (("partition", 2), ("crash", 1), ("pause", 1)):
            Path("calls.jsonl").unlink(missing_ok=True)
            report = self.run_scenario("sim", {"nodes": TWO, "steps": [ADD, load()], "faults": [
                {"do": kind, "from": "b", "at_ms": [500], "length_ms": 2500},
                {"do": kind, "from": "b", "at_ms": [1000], "length_ms": 500}]})
            self.assertLessEqual(set(range(6, 29)), outage(), kind)
            self.assertEqual(report["faults"], {kind: count})

    def test_whole_nodes_lose_repeat_and_delay_messages(self):
        def run(**fault):
            return self.run_scenario("sim", {"nodes": TWO, "duration_ms": 2000, "faults": [fault], "steps": [ADD, load()]})
        report = run(do="loss", permille=300)
        self.assertTrue(outage() and max(outage()) <= 20, outage())
        self.assertGreaterEqual(report["faults"]["loss"], len(outage()))
        for kind in ("duplicate", "replay", "reorder"):
            report = run(do=kind, permille=500, length_ms=20)
            self.assertGreater(report["faults"][kind], 0)
            self.assertEqual(report["checked"], {"calls": 40})

    def test_processes_lose_the_messages_of_one_link_and_protocol(self):
        def run(**fault):
            Path("calls.jsonl").unlink(missing_ok=True)
            return self.run_scenario("cluster", {
                "nodes": TWO, "duration_ms": 2000, "faults": [{"do": "loss", "permille": 1000, "from": "a", "to": "b", **fault}],
                "steps": [ADD, {"do": "wait", "duration_ms": 500}, load(seconds=1, call_timeout_ms=900), {"do": "join"},
                          {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "body": ["x"]}]})
        self.assertGreaterEqual(run(protocol="echo")["faults"]["loss"], 5)
        self.assertLessEqual(set(range(5)), outage())
        self.assertEqual(run(protocol="other")["faults"], {"loss": 0})

    def test_processes_repeat_messages_and_the_receiver_drops_the_copies(self):
        for kind in ("duplicate", "replay"):
            report = self.run_scenario("cluster", {
                "nodes": TWO, "duration_ms": 2000, "faults": [{"do": kind, "permille": 500, "from": "a", "length_ms": 300}],
                "steps": [ADD, load(seconds=2, per_second=30, call_timeout_ms=30000), {"do": "join"},
                          {"do": "wait_until", "node": "b", "of": "counters", "value": "/drops/replayed", "at_least": 1}]})
            self.assertGreater(report["faults"][kind], 0)
            self.assertEqual(report["checked"]["calls"], 60)

    def test_processes_send_a_held_message_although_no_other_follows(self):
        held = {"at_ms": 0, "do": "reorder", "node": "a", "to": "b", "permille": 1000, "until_ms": 3000, "held": True,
                "protocol": "echo"}
        report = self.run_scenario("cluster", {"nodes": TWO, "schedule": [held], "steps_begin": "with_faults", "steps": [
            ADD, {"do": "wait", "duration_ms": 1000}, load(seconds=1, per_second=1, call_timeout_ms=30000)]})
        [call] = history()
        self.assertEqual((report["faults"], call["outcome"]), ({"reorder": 1}, "ok"))
        self.assertGreater(call["took_us"], 500_000)

    def test_whole_nodes_come_back_after_a_disk_error_and_a_clock_jump(self):
        for kind in ("disk_error", "clock_jump"):
            Path("calls.jsonl").unlink(missing_ok=True)
            report = self.run_scenario("sim", {"nodes": TWO, "duration_ms": 2000, "faults": [
                {"do": kind, "from": "b", "at_ms": [500], "length_ms": 500}], "steps": [
                    ADD, load(seconds=1, reliable=True), {"do": "join"}, {"do": "wait", "duration_ms": 20000}, LAST_CALL]})
            self.assertEqual(report["faults"], {kind: 1})
            self.assertEqual(min(outage()), 5)

    def test_all_faults_of_nodes_can_hit_one_node_at_once(self):
        faults = [{"do": kind, "from": "b", "per_minute": 90, "length_ms": [0, 200]}
                  for kind in ("crash", "pause", "disk_error", "clock_jump")]
        for seed in "123":
            report = self.run_scenario("sim", {"nodes": TWO, "duration_ms": 3000, "faults": faults, "steps": [
                ADD, load(seconds=3, reliable=True), {"do": "join"}, {"do": "assert", "node": "b", "of": "status",
                                                                     "value": "/name", "equals": "b"}]}, "--seed", seed)
            self.assertGreater(sum(report["faults"].values()), 5)

    def test_a_nat_lets_no_dial_in_and_can_forget_a_link(self):
        nat, forget = {"do": "nat", "node": "a"}, {"do": "forget_mappings", "node": "a"}
        self.run_scenario("sim", {"nodes": TWO, "steps": [nat, ADD, LAST_CALL]})
        self.refused("has no link", {"nodes": TWO, "steps": [{**nat, "node": "b"}, ADD]})
        self.run_scenario("sim", {"nodes": TWO, "steps": [{**nat, "node": "b"}, {**nat, "node": "b", "behind": False}, ADD]})
        steps = [nat, ADD, LAST_CALL, forget, load(per_second=1, seconds=2, call_timeout_ms=900)]
        self.assertEqual(self.run_scenario("sim", {"nodes": TWO, "steps": steps})["faults"], {"forget_mappings": 1})
        self.assertEqual([bool(call["error"]) for call in history()], [True, False])
        self.refused("only the simulator has NATs", {"nodes": TWO, "steps": [nat]}, "cluster")

    def test_a_slow_disk_delays_reliable_calls(self):
        scenario = {"nodes": TWO, "steps": [ADD, {"do": "shape_disk", "node": "b", "commit_ms": 400},
                                            load(per_second=1, seconds=1, reliable=True, call_timeout_ms=9000)]}
        for runner in ("sim", "cluster"):
            self.assertGreaterEqual(self.run_scenario(runner, scenario)["steps"][-1]["figures"]["p50_us"], 400_000)

    def test_a_slow_disk_stays_slow_after_a_restart(self):
        steps = [ADD, {"do": "shape_disk", "node": "b", "commit_ms": 200}, {"do": "restart", "node": "b"}, ADD,
                 load(per_second=1, seconds=2, reliable=True, call_timeout_ms=9000)]
        for runner in ("sim", "cluster"):
            self.assertGreaterEqual(self.run_scenario(runner, {"nodes": TWO, "steps": steps})["steps"][-1]["figures"]["p50_us"], 200_000)

    def test_a_process_that_cannot_slow_its_disk_fails_the_step(self):
        nodes = [{"name": "a", "config": {"testing": False}}]
        self.refused("a has not slowed its commits", {"nodes": nodes, "steps": [{"do": "shape_disk", "node": "a", "commit_ms": 5}]}, "cluster")

    def test_a_process_ends_when_its_disk_fails_and_comes_back(self):
        report = self.run_scenario("cluster", {"nodes": TWO, "duration_ms": 6000, "faults": [
            {"do": "disk_error", "from": "b", "at_ms": [0], "length_ms": 200}], "steps": [
                ADD, load(seconds=6, reliable=True), {"do": "join"}, LAST_CALL]}, "--logs", "logs")
        self.assertEqual(report["faults"], {"disk_error": 1})
        self.assertIn("event=store_failed", Path("logs/b.log").read_text())

    def test_a_process_has_a_wrong_clock_until_the_faults_end(self):
        def clock(**bound):
            return {"do": "wait_until", "node": "a", "of": "peers", "value": "/peers/0/clock_ahead_ms", **bound}

        for behind, wrong in (True, clock(at_most=-50_000)), (False, clock(at_least=50_000)):
            jump = {"do": "clock_jump", "node": "b", "at_ms": 0, "by_ms": 60_000, "behind": behind}
            right = clock(at_least=-5000) if behind else clock(at_most=5000)
            report = self.run_scenario("cluster", {"nodes": TWO, "duration_ms": 8000, "schedule": [jump], "steps_begin": "with_faults",
                                                   "steps": [ADD, wrong, {"do": "join"}, right, LAST_CALL]})
            self.assertEqual(report["faults"], {"clock_jump": 1})

    def test_a_partition_that_was_saved_path_by_path_is_one_partition_with_the_same_run(self):
        def run(*schedule):
            report = self.run_scenario("sim", {"nodes": [{"name": "n", "count": 5}], "duration_ms": 3000, "workload": [{"per_minute": 600}],
                                               "schedule": [*sends, *({"at_ms": 500, "until_ms": 2000, **a} for a in schedule)]})
            return report["faults"], report["trace_hash"]

        sends = [{"do": "send", "at_ms": 700 + 50 * a + 5 * b, "node": f"n{a}", "to": f"n{b}", "bytes": 8, "ttl_ms": 30_000}
                 for a in range(1, 6) for b in range(1, 6) if a != b]
        sides, runs = [["n2", "n4"], ["n1", "n3", "n5"]], []
        for one_way in False, True:
            paths = [(a, b) if one_way else sorted((a, b)) for a in sides[0] for b in sides[1]]
            runs.append(run(*({"do": "block", "node": a, "to": b, "one_way": one_way} for a, b in paths)))
            self.assertEqual(runs[-1], run({"do": "partition", "groups": sides, "one_way": one_way}))
            self.assertEqual(runs[-1][0], {"partition": 1})
        self.assertNotEqual(*runs)

    def test_only_faults_of_messages_can_hit_any_node(self):
        for kind in ("crash", "clock_jump"):
            self.refused(f'"{kind}" needs a node', {"nodes": TWO, "schedule": [{"do": kind, "node": "any"}]})

    def test_a_schedule_that_is_cut_short_fails(self):
        self.refused("the time is up after", {"nodes": TWO, "timeout_s": 1, "faults": [{"do": "crash", "at_ms": [5000]}]})

    def test_a_link_that_loses_everything_delivers_nothing(self):
        report = self.run_scenario("sim", {"nodes": TWO, "steps": [
            ADD, {"do": "shape_link", "loss_permille": 1000}, load(seconds=1, call_timeout_ms=5000)]}, status=1)
        self.assertEqual((report["verdict"], report["checked"]), ("no_evidence", {"calls": 0}))


class Partitions(Case):
    def heard(self, *steps, nodes=5, **more):
        """Returns the nodes that answer each node, by their numbers, half a second after the steps began."""
        Path("calls.jsonl").unlink(missing_ok=True)
        calls = [load(**{"from": ["n"]}, to=f"n{i + 1}/e", per_second=1, seconds=1) for i in range(nodes)]
        self.report = self.run_scenario("sim", {"nodes": [{"name": "n", "count": nodes, "engines": ECHO}], **more, "steps": [
            ADD, *steps, {"do": "wait", "duration_ms": 500}, {"do": "parallel", "steps": calls}]})
        return {i: {int(call["to"][1]) for call in history() if call["from"] == f"n{i}" and not call["error"]}
                for i in range(1, nodes + 1)}

    def test_steps_and_seeded_faults_have_all_shapes(self):
        for mode, sizes, subject in [("one", [1, 4, 4, 4, 4], 1), ("majority", [2, 2, 3, 3, 3], 2),
                                     ("bridge", [3, 3, 3, 3, 5], 5), ("ring", [3] * 5, 3)]:
            by_step = self.heard({"do": "partition", "mode": mode, "node": "n2"})
            self.assertEqual(len(by_step[2]), subject, mode)
            by_seed = self.heard(faults=[{"do": "partition", "mode": mode, "at_ms": [0], "length_ms": 1000}])
            self.assertEqual(self.report["faults"], {"partition": 1})
            for heard in (by_step, by_seed):
                self.assertEqual(sorted(map(len, heard.values())), sizes, mode)
        self.assertEqual(len({frozenset(nodes) for nodes in by_seed.values()}), 5)

    def test_a_partition_loses_unreliable_messages_and_delays_reliable_ones(self):
        def count(expect, **more):
            return {"do": "call", "from": "a", "to": "b/c", "protocol": "counter/1.0", "body": ["count", 1], **more, "expect": [expect]}
        cut = {"do": "partition", "node": "b"}
        unheard = load(to="b/c", protocol="counter/1.0", body=["count", 1], seconds=1, per_second=3, call_timeout_ms=4000)
        for runner in ("sim", "cluster"):
            for meanwhile in ([cut], [cut, {"do": "restart", "node": "a"}],
                              [{"do": "pause", "node": "a"}, cut, {"do": "resume", "node": "a"}]):
                report = self.run_scenario(runner, {
                    "network": "auto", "nodes": [{"name": "a"}, {"name": "b", "engines": [{"name": "c", "type": "counter"}]}],
                    "steps": [ADD, count(1), *meanwhile, {"do": "wait", "duration_ms": 100},
                              {"do": "background", "name": "calls", "steps": [unheard]},
                              {"do": "background", "name": "reliable", "steps": [count(2, reliable=True)]},
                              {"do": "wait", "duration_ms": 1000}, {"do": "heal"}, {"do": "join"}, count(3)]}, status=None)
                self.assertTrue(report["ok"], report["said"])

    def test_a_shape_needs_enough_nodes(self):
        self.refused("needs at least 3 nodes", {"nodes": TWO, "steps": [{"do": "partition", "mode": "bridge"}]})
        self.refused("needs at least 4 nodes", protocols({"do": "partition", "mode": "ring", "at_ms": [5]}))

    def test_partitions_of_steps_and_of_the_schedule_overlap(self):
        def for_a_while(node, length):
            return {"do": "background", "name": node, "steps": [{"do": "partition", "node": node, "length_ms": length}]}
        heard = self.heard(for_a_while("n1", 1000), for_a_while("n2", 100), {"do": "partition", "node": "n3"}, {"do": "heal"},
                           nodes=3, faults=[{"do": "partition", "at_ms": [50], "length_ms": 10}])
        self.assertEqual(heard, {1: {1}, 2: {2, 3}, 3: {2, 3}})
        self.assertEqual(self.report["faults"], {"partition": 4})

    def test_whole_nodes_take_faults_in_one_direction(self):
        for fault in ({"do": "clog"}, {"do": "partition", "mode": "asymmetric"}):
            self.assertEqual(self.heard(nodes=2, faults=[{**fault, "at_ms": [0], "length_ms": 1000}]), {1: {1}, 2: {2}})
            self.assertEqual(self.report["faults"], {fault["do"]: 1})


class Engines(Case):
    def test_engines_and_plugins_run_without_steps(self):
        faults = [{"do": "crash", "at_ms": [100], "length_ms": 100}]
        self.refused("no_such_type", {"nodes": [{"name": "n", "engines": [{"name": "e", "type": "no_such_type"}]}],
                                      "faults": faults})
        self.refused("missing.so", {"nodes": [{"name": "n"}], "defaults": {"config": {"plugins": ["missing.so"]}},
                                    "faults": faults})
        self.assertEqual(sum(node["starts"] for node in self.run_scenario("sim", {"nodes": TWO, "faults": faults})["nodes"]), 3)

    def test_parameters_get_the_identities_of_nodes_and_engines(self):
        journal = {"name": "j", "type": "journal", "parameters": {"file": f"{self.work}/${{identity:a}}+${{identity:b/e}}"}}
        operated = {**TWO[1], "config": {"operators": ["${identity:a}"]}}
        for runner in ("sim", "cluster"):
            report = self.run_scenario(runner, {"nodes": [{"name": "a", "engines": [journal]}, operated], "steps": [
                {"do": "call", "from": "a", "to": "a/j", "protocol": "journal/1.0", "body": ["append", 1]},
                {"do": "assert", "node": "b", "of": "engines", "value": "/engines/0/identity", "equals": "${identity:b/e}"}]})
            (file,) = self.work.glob(report["nodes"][0]["identity"] + "+hk1*")
            self.assertIn(file.name.split("+")[1], report["said"])

    def test_a_variable_lists_the_identities_of_a_group(self):
        journal = {"name": "j", "type": "journal", "parameters": {"file": f"{self.work}/${{identities:*}}"}}
        report = self.run_scenario("sim", {"nodes": [{"name": "a", "engines": [journal]}, {"name": "b"}], "steps": [
            {"do": "call", "from": "a", "to": "a/j", "protocol": "journal/1.0", "body": ["append", 1]}]})
        (file,) = self.work.glob("*hk1*")
        self.assertEqual(json.loads(file.name), [node["identity"] for node in report["nodes"]])
        self.refused('b starts without an engine "j"', {"steps": [ADD], "nodes": [
            {"name": "a", "engines": [{**journal, "parameters": {"file": "${peers:*/j}"}}]}, {"name": "b"}]})

    def test_a_domain_beside_steps_is_joined(self):
        self.run_scenario("sim", {"nodes": TWO, "domain": {"introducers": 1}, "steps": [
            {"do": "assert", "node": "b", "of": "domain_status", "value": "/domains/0/members", "equals": 2}]})


class Steps(Case):
    def test_a_path_that_does_not_exist_fails(self):
        def check(of, value, kind="assert", **comparison):
            return {"nodes": [{"name": "a"}], "steps": [{"do": kind, "node": "a", "of": of, "value": value, "timeout_s": 1,
                                                         **comparison}]}
        self.refused('/linkz does not exist; did you mean "links"?', check("status", "/linkz", at_most=0))
        self.refused("/linkz does not exist", check("status", "/linkz", "wait_until", differs=5))
        self.refused('no reason for drops is called "bad_signatur"', check("counters", "/drops/bad_signatur", equals=0))
        self.refused("the list has 0 items", check("peers", "/peers/0/queued", equals=0))
        self.run_scenario("sim", check("peers", "/peers/0", equals=None))
        report = self.run_scenario("sim", check("counters", "/drops/bad_signature", equals=0))
        self.assertEqual(report["checked"], {"assertions": 1})

    def test_variables_without_a_value_are_refused(self):
        for text, step in [('no node is called "c"', load(body=["${identity:c}"])),
                           ('no engine is called "f"', load(body=["${identity:b/f}"])),
                           ('no domain is called "d"', load(body=["${domain:d}"])),
                           ("cannot use other variables", load(body=["${outer}"])),
                           ("this key is read before", {"do": "domain_create", "domain": "${number}", "introducers": ["a"]})]:
            self.refused(text, {"set": {"outer": "${inner}"}, "nodes": TWO, "steps": [step]})
        self.refused("no domain exists when the nodes start", {"steps": [ADD], "nodes": [
            {"name": "a", "engines": [{**ECHO[0], "parameters": {"in": "${domain:d}"}}]}]})

    def test_a_step_waits(self):
        report = self.run_scenario("sim", {"nodes": [{"name": "a"}], "steps": [{"do": "wait", "duration_ms": 45000}]})
        self.assertEqual(report["steps"][1]["elapsed_us"], 45_000_000)

    def test_the_history_gives_the_latencies_of_the_report(self):
        report = self.run_scenario("sim", {"nodes": TWO, "links": [{"latency_ms": 100}], "steps": [
            ADD, load(seconds=1, at_once=1, call_timeout_ms=5000)]})
        waited = max(call["at_us"] + call["took_us"] - call["due_us"] for call in history())
        self.assertAlmostEqual(waited, report["steps"][2]["figures"]["max_us"], delta=1)
        self.assertGreater(waited, 4 * max(call["took_us"] for call in history()))

    def test_sixty_four_calls_are_under_way_at_once(self):
        self.run_scenario("cluster", {"nodes": TWO, "steps": [
            ADD, {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "body": ["x"]}, {"do": "pause", "node": "b"},
            {"do": "background", "name": "calls", "steps": [load(per_second=64, seconds=1, at_once=64, failed_max=0,
                                                                 call_timeout_ms=30000)]},
            {"do": "wait", "duration_ms": 1200}, {"do": "resume", "node": "b"}]})

    def test_a_command_ends_at_its_timeout(self):
        self.refused("did not end in time", {"nodes": [{"name": "a"}], "steps": [
            {"do": "run", "command": "sleep 600", "timeout_s": 1}]}, "cluster")


class OneLanguage(Case):
    """A step or an engine more changes nothing about what the other keys mean."""
    WORK = {"nodes": [{"name": "core", "count": 2}, {"name": "edge", "count": 3}], "duration_ms": 4000,
            "defaults": {"engines": ECHO}, "workload": [{"per_minute": 60}],
            "steps": [{"do": "call", "from": "core1", "to": "core2/e", "protocol": "echo/1.0", "body": ["x"]}]}

    def test_liars_and_replies_work_beside_engines(self):
        for behaviour in ("withhold", "equivocate", "replay", "forge"):
            report = self.run_scenario("sim", {
                **self.WORK, "expect": ["causal_order", "authentic"], "workload": [{"per_minute": 60, "reply_permille": 500}],
                "faults": [{"do": "byzantine", "from": "edge", "behaviour": behaviour}, {"do": "crash", "per_minute": 30}]})
            self.assertEqual((report["faults"]["byzantine"], report["notes"]), (1, []))
            self.assertGreater(report["checked"]["messages"], 10)

    def test_work_beside_steps_counts_as_calls(self):
        report = self.run_scenario("sim", self.WORK)
        self.assertEqual(report["checked"]["calls"], 1 + 5 * 4)

    def test_the_options_and_the_report_do_not_depend_on_steps(self):
        light = {key: value for key, value in self.WORK.items() if key not in ("defaults", "steps")}
        reports = []
        for scenario in (light, self.WORK):
            for trace, text in (("t.txt", "edge7 send #"), ("t.html", '"what":"sent"')):
                report = self.run_scenario("sim", {**scenario, "signatures": "cheap"}, "--nodes", "11", "--trace", trace)
                self.assertIn(text, Path(trace).read_text())
            self.assertFalse(report["real_signatures"])
            reports.append(report)
        self.assertEqual(set(reports[0]), set(reports[1]))
        self.assertEqual((reports[0]["nodes"], len(reports[1]["nodes"])), (11, 11))

    LIGHT = {"nodes": [{"name": "n", "count": 2}], "duration_ms": 4000, "workload": [{"per_minute": 60, "reliable_permille": 0}],
             "faults": [{"do": "crash", "from": "n", "at_ms": [1000], "length_ms": 100}]}
    WAIT = {"steps": [{"do": "wait", "duration_ms": 1}]}

    def is_quick_and_crashes_at_once(self, scenario):
        report = self.run_scenario("sim", scenario, "--trace", "t.txt")
        crash = re.search(r"(?m)^(\S+) n\d fault .*crash.*\n(.*\n)?\1 n\d crash", Path("t.txt").read_text())
        return report["counters"]["message_p50_ms"] <= 2, bool(crash)

    def test_files_keep_the_defaults_of_earlier_releases(self):
        self.assertEqual(self.is_quick_and_crashes_at_once(self.LIGHT), (False, False))
        self.assertEqual(self.is_quick_and_crashes_at_once({**self.LIGHT, **self.WAIT}), (True, True))

    def test_the_keys_behind_these_defaults_mean_the_same_with_and_without_steps(self):
        for scenario in (self.LIGHT, {**self.LIGHT, **self.WAIT}):
            for is_quick, latency_ms, within_ms in ((True, [0, 1], 0), (False, [1, 10], 5000)):
                keys = {"links": [{"latency_ms": latency_ms}], "crash_within_ms": within_ms}
                self.assertEqual(self.is_quick_and_crashes_at_once({**scenario, **keys}), (is_quick, is_quick))
            self.assertEqual([self.run_scenario("sim", scenario, "--seed", seed)["real_signatures"] for seed in "78"], [False, True])

    def test_a_partition_loses_unreliable_work_with_and_without_steps(self):
        cut = {"do": "partition", "at_ms": [1000], "length_ms": 2500}
        for more in ({}, self.WAIT):
            calm, parted = (self.run_scenario("sim", {**self.LIGHT, **more, "faults": faults})["counters"] for faults in ([], [cut]))
            self.assertEqual((calm["sent"] - calm["delivered"], parted["sent"] - parted["delivered"]), (0, 4))

    def test_a_text_trace_shows_the_calls_and_messages_of_engines(self):
        self.run_scenario("sim", self.WORK, "--trace", "t.txt")
        self.assertRegex(Path("t.txt").read_text(), r'core1 note call \["x"\]\n(.*\n)*.* core1 note sent \["x"\] echo/1.0 to core2\n')

    def test_a_file_without_steps_prints_the_lines_that_scripts_read(self):
        self.assertRegex(self.run_scenario("sim", protocols(workload=[{}]))["said"], (
            r"\As: 3 nodes, seed 1, stand-ins for signatures\ntrace hash \w{64}\n"
            r"simulated [\d.]+ s in .* \([\d.]+ s per second\); \d+ events, \d+ per second\n"
            r"every invariant held; everything had settled [\d.]+ s after the faults ended\n"
            r"Faults: none. Checked: messages \d+.\n  counter\n"))

    def test_a_crash_waits_for_a_commit_if_the_file_says_so(self):
        scenario = {"nodes": TWO, "duration_ms": 4000, "steps": [ADD, {"do": "wait", "duration_ms": 3000}, {
                        "do": "assert", "node": "b", "of": "status", "value": "/name", "equals": "b"}],
                    "steps_begin": "with_faults", "faults": [{"do": "crash", "from": "b", "at_ms": [2900], "length_ms": 500}]}
        self.refused("the node is not running", scenario)
        self.assertEqual(self.run_scenario("sim", {**scenario, "crash_within_ms": 400})["faults"], {"crash": 1})

    def test_the_invariants_watch_nodes_without_work(self):
        report = self.run_scenario("sim", {"nodes": TWO, "steps": [ADD, {"do": "restart", "node": "b"}, ADD]})
        self.assertEqual(report["counters"]["starts"], 3)
        self.assertGreater(report["counters"]["adverts_learned"], 2)

    def test_members_leave_and_are_expelled_and_the_domain_is_judged(self):
        work = [{"do": "leave", "from": "edge", "per_minute": 20, "away_ms": 500}, {"do": "expel", "to": "edge", "per_minute": 20},
                {"do": "put"}, {"do": "publish", "topic": "news"}]
        scenario = {**self.WORK, "domain": {"introducers": 1}, "topics": [{"name": "news"}], "workload": work}
        self.assertLessEqual({"writes", "deliveries", "calls"}, set(self.run_scenario("sim", scenario)["checked"]))

    def test_processes_leave_come_back_and_are_expelled(self):
        schedule = [{"at_ms": 0, "do": "leave", "node": "edge1", "away_ms": 300}, {"at_ms": 0, "do": "expel", "node": "core1", "to": "edge2"},
                    {"at_ms": 0, "do": "leave", "node": "edge3", "away_ms": 0},
                    *({"at_ms": 200, "do": "publish", "node": node, "topic": "news", "bytes": 8} for node in ("core1", "edge1"))]
        report = self.run_scenario("cluster", {
            "nodes": self.WORK["nodes"], "domain": {"introducers": 1}, "topics": [{"name": "news"}], "duration_ms": 300, "schedule": schedule,
            "steps": [{"do": "domain_check", "domain": "domain", "nodes": ["core", "edge1"], "members": 3}]})
        self.assertEqual(report["checked"]["deliveries"], 2)

    SHARED = {**WORK, "domain": {"introducers": 1}, "topics": [{"name": "news"}],
              "faults": [{"do": "byzantine", "from": "edge", "behaviour": "replay"}],
              "workload": [{"per_minute": 60}, {"do": "leave", "from": "edge", "per_minute": 20, "away_ms": 500},
                           {"do": "expel", "to": "edge", "per_minute": 15}, {"do": "put"}, {"do": "publish", "topic": "news"}]}

    def judged(self, scenario):
        report = self.run_scenario("sim", scenario)
        self.assertEqual((report["faults"]["byzantine"], report["notes"]), (1, []))
        self.assertGreater(report["counters"]["removals"], 1)
        self.assertIn("every invariant held", report["said"])
        return report

    def test_steps_use_the_domain_and_the_topics_of_the_work(self):
        steps = [{"do": "spawn_engine", "node": "core2", "name": "sums", "type": "calculator", "serves": ["domain"]},
                 {"do": "domain_do", "domain": "domain", "node": "core1", "action": "put", "key": "k1", "value": "mine"},
                 {"do": "topic_publish", "topic": "news", "node": "core1", "count": 3, "every_ms": 500},
                 {"do": "topic_check", "topic": "news", "nodes": ["core"]},
                 {"do": "call", "from": "core1", "domain": "domain", "protocol": "calculator/1.0", "body": ["add", 1, 2], "expect": [3]}]
        for begin in ("after_faults", "with_faults"):
            self.assertRegex(self.judged({**self.SHARED, "steps_begin": begin, "steps": steps})["said"], r"3 events, ([6-9]|\d\d) deliveries")

    def test_the_invariants_know_who_has_left_and_joined_by_a_step(self):
        self.judged({**self.SHARED, "nodes": [*self.WORK["nodes"], {"name": "late", "count": 2}], "steps_begin": "with_faults", "steps": [
            {"do": "domain_do", "domain": "domain", "node": "core2", "action": "leave"},
            {"do": "domain_do", "domain": "domain", "node": "core1", "action": "expel", "member": "late1"},
            {"do": "wait_until", "node": "core2", "of": "domain_status", "value": "/domains/0/role", "equals": "outside"},
            {"do": "domain_join", "domain": "domain", "node": "core2"}]})

    def test_the_faults_that_steps_leave_end_before_the_work_is_judged(self):
        report = self.judged({**self.SHARED, "steps_begin": "with_faults", "steps": [
            {"do": "wait", "duration_ms": 2000}, {"do": "restart", "node": "core1"}, {"do": "pause", "node": "edge1"},
            {"do": "partition", "node": "edge2"}, {"do": "shape_link", "node": "edge3", "loss_permille": 1000},
            {"do": "wait", "duration_ms": 4000}, {"do": "kill", "node": "core2"}]})
        self.assertEqual(report["faults"], {"byzantine": 1, "stop": 1, "pause": 1, "partition": 1, "crash": 1})

    def test_a_configuration_holds_without_steps(self):
        scenario = protocols(workload=[{}], defaults={"config": {"log": {"level": "debug"}}})
        report = self.run_scenario("sim", scenario, "--logs", "logs")
        self.assertEqual((report["notes"], report["nodes"]), ([], 3))
        self.assertIn("debug", "".join(log.read_text() for log in Path("logs").iterdir()))

    def test_an_invariant_that_does_not_hold_fails_a_run_with_steps(self):
        self.refused("converges: ", {**self.WORK, "converge_ms": 1000, "links": [{"latency_ms": 1500}]})
        saved = json.loads(Path("sim-failure-1.json").read_text())
        self.assertLess(len(saved["schedule"]), 5)
        self.refused("converges: ", saved)

    def test_regions_and_the_direction_of_a_link_set_latencies(self):
        def round_trip_ms(a, b, **more):
            report = self.run_scenario("sim", {"nodes": [{**TWO[0], **a}, {**TWO[1], **b}], **more,
                                               "steps": [ADD, load(seconds=1, call_timeout_ms=900)]})
            return report["steps"][-1]["figures"]["p50_us"] / 1000
        self.assertAlmostEqual(round_trip_ms({"region": "london"}, {"region": "tokyo"}), 246, delta=5)
        self.assertAlmostEqual(round_trip_ms({}, {}, links=[{"from": "a", "to": "b", "latency_ms": 100}]), 100, delta=5)


main()
