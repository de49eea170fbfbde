#!/usr/bin/env python3
"""Engines behave alike with and without their nodes. Usage: fidelity.py HANSE CHATTER.so AVERAGING.so"""
import collections
import csv
import json
import math
import os
import statistics
import subprocess
import sys
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, for_each_seed, main

CHATTER, AVERAGING = str(Path(sys.argv.pop(2)).resolve()), str(Path(sys.argv.pop(2)).resolve())
FIDELITIES = "nodes", "engines"
COMMIT_MAX_MS = 8  # a whole node waits for its disk before a reliable message, and before its first one
NODE_MAX_KIB = 22


def chatters(count, *steps, parameters=None, **keys):
    engines = [{"name": "e", "type": "chatter", "peers": "${peers:node/e}", "parameters": parameters or {}}]
    return {"network": "auto", "links": [{"latency_ms": 20}], "signatures": "cheap", "steps": steps,
            "nodes": [{"name": "node", "count": count, "config": {"plugins": [CHATTER]}, "engines": engines}], **keys}


def order(node, text, **more):
    return {"do": "call", "from": "node1", "to": f"{node}/e", "protocol": "chatter/1.0", "body": [text], **more}


def wait(seconds):
    return {"do": "wait", "duration_ms": int(1000 * seconds)}


def used_paths(events, last_ms):
    """Returns the senders and receivers of the requests that have arrived towards the end of a run."""
    since_us = events[-1]["at_us"] - 1000 * last_ms
    return {(event["fields"]["from"], event["node"]) for event in events if event["event"] == "recognised" and event["at_us"] > since_us}


class Simulation(Case):
    def events(self, scenario, fidelity, *options, status=0):
        self.report = self.run_scenario("sim", scenario, "--fidelity", fidelity, "--record", "run.json", *options, status=status)
        return json.loads(Path("run.json").read_text())["events"]


@for_each_seed(8)
class Differential(Case):
    REPEAT = 8
    FAULTS = [{"do": "loss", "permille": 200}, {"do": "reorder", "permille": 300, "length_ms": 200},
              {"do": "crash", "per_minute": 20, "length_ms": [300, 1500]}, {"do": "pause", "per_minute": 20, "length_ms": [300, 1500]},
              {"do": "partition", "at_ms": [2000], "length_ms": 1500}, {"do": "clog", "per_minute": 120, "length_ms": [300, 1500]},
              {"do": "churn", "session_ms": 20_000, "length_ms": [300, 1500]}]

    def draws_a_protocol_and_faults_whose_figures_agree_within_their_confidence(self, draw):
        parameters = {"period_ms": draw.choice([300, 500]), "hops": draw.choice([0, 0, 1, 3]), "reliable": draw.random() < 0.3}
        fault = draw.choice(self.FAULTS)
        # How soon a whole node repeats a lost reliable message depends on its other traffic.
        parameters["reliable"] &= fault["do"] not in ("loss", "reorder")
        counted = ["sent", "heard", "started"] + ([] if parameters["hops"] else ["answered", "recognised"])
        figures = [{"name": name, "event": name} for name in counted] + [{"name": "posted", "protocol": "chatter"}]
        figures.append({"name": "took_ms", "event": "heard", "field": "took_ms", "take": "p50"})
        links = [{"latency_ms": draw.choice([[5, 15], [20, 80]]), "loss_permille": draw.choice([0, 20])}]
        scenario = chatters(10, wait(6), parameters=parameters, links=links, faults=[fault], duration_ms=5000,
                            steps_begin="with_faults", figures=figures)
        Path("s.json").write_text(json.dumps(scenario))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "fidelity=nodes,engines", "--repeat", str(self.REPEAT))
        runs = list(csv.DictReader(Path("compare-runs.csv").read_text().splitlines()))
        for name in (figure["name"] for figure in figures):
            samples = [[float(run[name]) for run in runs if run["fidelity"] == fidelity] for fidelity in FIDELITIES]
            error = math.sqrt(sum(statistics.variance(sample) for sample in samples) / self.REPEAT)
            allowed = 4.5 * error + (2 * COMMIT_MAX_MS if name == "took_ms" and parameters["reliable"] else 0)
            if name == "took_ms":  # a message cannot overtake a whole node's own messages
                allowed += (links[0]["latency_ms"][1] - links[0]["latency_ms"][0]) / 10
            self.assertGreater(min(samples[1]), 0)
            self.assertAlmostEqual(*map(statistics.mean, samples), delta=allowed, msg=f"{name} of {parameters}, {fault}, {links}")


class Alike(Simulation):
    def test_a_monitor_fires_when_an_engine_or_its_node_ends_and_not_before(self):
        for end in order("node2", "quit"), {"do": "kill", "node": "node2"}, {"do": "restart", "node": "node2"}:
            for fidelity in FIDELITIES:
                with self.subTest(end=end, fidelity=fidelity):
                    events = self.events(chatters(2, order("node1", "node2"), wait(8), end, wait(8)), fidelity)
                    [down] = [event for event in events if event["event"] == "down"]
                    self.assertTrue(8000 < down["at_us"] / 1000 < 12_500, down)

    def test_an_actor_that_is_no_engine_gets_its_answer(self):
        for fidelity in FIDELITIES:
            self.assertIn("helped", {event["event"] for event in self.events(chatters(2, order("node1", "help"), wait(1)), fidelity)})

    def test_an_engine_learns_when_its_message_has_left(self):
        for fidelity in FIDELITIES:
            events = self.events(chatters(2, order("node1", "depart"), wait(1)), fidelity)
            self.assertEqual(sorted(event["event"] for event in events), ["departed", "heard", "started", "started"])

    def test_an_engine_that_throws_fails_the_run(self):
        for fidelity in FIDELITIES:
            self.events(chatters(2, order("node2", "throw", expect_error="engine_error"), wait(1)), fidelity, status=1)
            self.assertIn("node2/e has ended with an error", self.report["said"])

    def test_a_call_is_refused_for_the_same_reasons(self):
        scenario = chatters(3, order("node2", "quit", protocol="other/1.0", expect_error="unsupported_protocol"),
                            order("node2", "quit", protocol="chatter/2.0", expect_error="unsupported_version"),
                            order("node2", "quit", body=[1.5], expect_error="schema_mismatch"),
                            order("node3", "quit", reliable=True))
        for fidelity in FIDELITIES:
            self.events(scenario, fidelity)

    def test_an_engine_admits_only_its_callers(self):
        scenario = chatters(2, order("node2", "quit", expect_error="permission_denied"), order("node2", "quit", **{"from": "node2"}))
        scenario["nodes"][0]["engines"][0]["callers"] = {"identities": ["${identity:node2}"]}
        for fidelity in FIDELITIES:
            self.events(scenario, fidelity)

    def test_a_reliable_call_waits_for_the_end_of_a_partition(self):
        cut = {"do": "background", "name": "cut", "steps": [{"do": "partition", "node": "node2", "length_ms": 2000}]}
        for fidelity in FIDELITIES:
            self.events(chatters(2, cut, wait(0.1), order("node2", "quit", reliable=True)), fidelity)
            [call] = [step for step in self.report["steps"] if step["do"] == "call"]
            self.assertTrue(1900 < call["elapsed_us"] / 1000 < 4000, call)

    def test_a_partition_fires_no_monitor_that_is_set_during_it(self):
        scenario = chatters(2, {"do": "add"}, {"do": "partition", "node": "node2"}, order("node1", "node2"), wait(6), {"do": "heal"}, wait(6))
        for fidelity in FIDELITIES:
            self.assertNotIn("down", {event["event"] for event in self.events(scenario, fidelity)})

    def test_each_kind_of_partition_blocks_the_same_paths(self):
        for keys, blocked in (({"groups": [["node1", "node2"], ["node3"]]}, 16), ({"node": "node2", "one_way": True}, 4),
                              ({"mode": "one"}, 8), ({"mode": "majority"}, 12), ({"mode": "bridge"}, 8), ({"mode": "ring"}, 10)):
            scenario = chatters(5, {"do": "add"}, {"do": "partition", **keys}, wait(5), parameters={"period_ms": 50})
            with self.subTest(keys=keys):
                whole, bare = (used_paths(self.events(scenario, fidelity), last_ms=4000) for fidelity in FIDELITIES)
                self.assertEqual(whole, bare)
                self.assertEqual(len(bare), 5 * 4 - blocked)

    def test_a_clog_holds_messages_only_until_its_end(self):
        clog = {"do": "clog", "node": "node1", "to": "node2", "at_ms": 1000, "until_ms": 4300}
        scenario = chatters(2, wait(9), parameters={"period_ms": 50, "hops": 1}, schedule=[clog], steps_begin="with_faults")
        for fidelity in FIDELITIES:
            longest_ms = max(int(event["fields"]["took_ms"]) for event in self.events(scenario, fidelity) if event["event"] == "heard")
            self.assertTrue(3100 < longest_ms < 3400, longest_ms)

    def test_a_timer_that_a_step_has_caused_fires_on_time(self):
        for fidelity in FIDELITIES:
            self.call(HANSE, "sim", "run", ROOT / "apps/examples/averaging.json", "--set", f"plugin={AVERAGING}", "--set", "n=3",
                      "--fidelity", fidelity, "--record", "run.json")
            times = sorted({event["at_us"] for event in json.loads(Path("run.json").read_text())["events"] if event["event"] == "estimate"})
            self.assertEqual([at_us - times[0] for at_us in times], [1_000_000 * cycle for cycle in range(11)])

    def test_a_message_takes_the_latency_between_its_sites(self):
        Path("sites.csv").write_text("from,a,b\na,1,75\nb,75,1\n")
        scenario = chatters(2, wait(5), parameters={"period_ms": 500, "hops": 1}, links=[], sites={"one_way_ms": "sites.csv"})
        self.assertEqual({event["fields"]["took_ms"] for event in self.events(scenario, "engines") if event["event"] == "heard"}, {"75"})


class Starts(Simulation):
    GO = {"do": "start_engines", "engine": "e", "protocol": "chatter/1.0", "body": ["go"]}

    def times(self, scenario, fidelity, name="going"):
        """Returns the times of an event in milliseconds, by node."""
        times = collections.defaultdict(list)
        for event in self.events(scenario, fidelity):
            if event["event"] == name:
                times[event["node"]].append(event["at_us"] / 1000)
        return times

    def with_late_nodes(self, *steps, **keys):
        scenario = chatters(3, *steps, **keys)
        scenario["nodes"].append({**scenario["nodes"][0], "name": "late"})
        scenario["nodes"][0]["engines"][0]["peers"] = "${peers:*/e}"
        return scenario

    def test_all_engines_start_at_one_instant(self):
        for fidelity, count in ("nodes", 300), ("engines", 3000):
            times = self.times(chatters(count, self.GO), fidelity)
            self.assertEqual(list(times.values()), count * [times["node1"][:1]])

    def test_an_engine_that_refuses_its_start_fails_the_step(self):
        for fidelity in FIDELITIES:
            self.events(chatters(2, {**self.GO, "body": [1.5]}), fidelity, status=1)
            self.assertIn("cannot start node", self.report["said"])

    def test_a_node_that_returns_starts_its_engine_again(self):
        scenario = chatters(3, {"do": "kill", "node": "node3"}, self.GO, wait(2), {"do": "restart", "node": "node3"},
                            faults=[{"do": "crash", "from": "node2", "at_ms": [500], "length_ms": 500}])
        for fidelity in FIDELITIES:
            self.assertEqual({node: len(times) for node, times in self.times(scenario, fidelity).items()}, {"node1": 1, "node2": 2, "node3": 1})
        self.assertEqual(self.starts_among_processes(scenario), {"node1": 1, "node2": 2, "node3": 1})

    def test_with_once_a_node_that_returns_does_not_start_its_engine_again(self):
        scenario = chatters(3, {"do": "kill", "node": "node3"}, {**self.GO, "once": True}, wait(2), {"do": "restart", "nodes": ["node1", "node3"]},
                            faults=[{"do": "crash", "from": "node2", "at_ms": [500], "length_ms": 500}])
        for fidelity in FIDELITIES:
            self.assertEqual({node: len(times) for node, times in self.times(scenario, fidelity).items()}, {"node1": 1, "node2": 1, "node3": 1})
        self.assertEqual(self.starts_among_processes(scenario), {"node1": 1, "node2": 1, "node3": 1})

    def starts_among_processes(self, scenario):
        """Returns how often each node has reported "going"."""
        self.run_scenario("cluster", {**scenario, "links": [], "network": "loopback"}, "--logs", "logs")
        return {log.stem: log.read_text().count("name=going") for log in Path("logs").glob("*.log")}

    def test_late_nodes_do_not_run_before_their_step_and_are_reached_after_it(self):
        scenario = self.with_late_nodes(self.GO, wait(1), {"do": "start_nodes", "node": "late", "over_ms": 2000},
                                        order("late2", "go"), order("node3", "go", **{"from": "late3"}))
        for fidelity, keys in ("nodes", {}), ("nodes", {"contacts": 2}), ("engines", {}):
            times = self.times({**scenario, **keys}, fidelity, "started")
            late = {times[f"late{i}"][0] - times["node1"][0] for i in (1, 2, 3)}
            self.assertTrue(len(late) == 3 and all(900 < ms < 3300 for ms in late), times)
        self.assertEqual(self.starts_among_processes(scenario), {"node1": 1, "node2": 1, "node3": 2, "late1": 1, "late2": 2, "late3": 1})

    def test_every_late_node_is_reached_although_each_has_few_contacts(self):
        calls = [order(f"late{i}", "go") for i in range(1, 21)]
        scenario = self.with_late_nodes({"do": "start_nodes", "node": "late", "over_ms": 2000}, wait(10), *calls, contacts=2)
        scenario["nodes"][1]["count"] = 20
        for seed in "123":
            self.events(scenario, "nodes", "--seed", seed)

    def test_nodes_join_late_after_a_step_has_linked_the_others(self):
        for fidelity in FIDELITIES:
            self.events(self.with_late_nodes({"do": "add"}, {"do": "start_nodes", "node": "late"}, order("late1", "go")), fidelity)

    def test_churn_that_ends_before_the_user_may_think_is_noted(self):
        for keys, note in ({}, "the faults end after 20000 ms"), ({"to_ms": 60_000}, "faults[0].to_ms has no effect"):
            self.events(chatters(2, self.GO, faults=[{"do": "churn", "session_ms": 9000, **keys}]), "engines")
            self.assertIn(note, self.report["said"])

    def test_sessions_under_churn_have_their_distribution(self):
        mean = 2000
        for keys, survival in (({}, lambda ms: math.exp(-ms / mean)),
                               ({"distribution": "weibull", "shape_permille": 500}, lambda ms: math.exp(-math.sqrt(2 * ms / mean))),
                               ({"distribution": "pareto", "shape_permille": 2000}, lambda ms: (1 + ms / mean) ** -2)):
            churn = {"do": "churn", "session_ms": mean, "length_ms": 10_000, **keys}
            times = self.times(chatters(2000, self.GO, wait(15), faults=[churn], duration_ms=5000), "engines", "started")
            begin = max(starts[0] for starts in times.values())
            sessions = [starts[1] - begin - 10_060 if starts[1:] else math.inf for starts in times.values()]
            for ms in 500, 1500, 4000:
                self.assertAlmostEqual(sum(session > ms for session in sessions) / 2000, survival(ms), delta=0.04, msg=keys)

    def test_churn_with_sessions_of_no_length_is_switched_off(self):
        times = self.times(chatters(20, self.GO, wait(5), faults=[{"do": "churn", "session_ms": 0}], duration_ms=5000), "engines", "started")
        self.assertEqual([len(starts) for starts in times.values()], 20 * [1])

    def test_the_first_starts_do_not_count_as_work(self):
        Path("s.json").write_text(json.dumps(chatters(
            3, wait(2), faults=[{"do": "crash", "from": "node1", "at_ms": [500], "length_ms": 100}], duration_ms=2000,
            steps_begin="with_faults", figures=[{"name": "restarts", "event": "started", "since": "work"}])))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "fidelity=nodes,engines", "--repeat", "1")
        runs = csv.DictReader(Path("compare-runs.csv").read_text().splitlines())
        self.assertEqual([(run["events:started"], run["restarts"]) for run in runs], 2 * [("1", "1")])

    def test_wrong_churn_and_wrong_late_nodes_are_refused(self):
        for text, keys in {'expected "session_ms"': {}, "sessions need a mean": {"session_ms": 9, "distribution": "pareto"},
                           "has a shape": {"session_ms": 9, "shape_permille": 500}}.items():
            self.refused(text, chatters(2, wait(1), faults=[{"do": "churn", **keys}]))
        join = {"do": "start_nodes", "node": "late"}
        self.refused("late1 can join only once", self.with_late_nodes(join, join))
        self.refused("need all nodes from the start", self.with_late_nodes(join, domain={}))


class WithoutNodes(Simulation):
    def test_tables_and_plots_state_the_fidelity(self):
        Path("s.json").write_text(json.dumps(chatters(3, wait(1), figures=[{"name": "started", "event": "started"}])))
        for fidelity in FIDELITIES:
            said = self.call(HANSE, "sim", "compare", "s.json", "--repeat", "2", "--fidelity", fidelity)
            self.assertIn(f"simulator, fidelity {fidelity};", Path("compare-plots.json").read_text())
        self.assertIn("simulator, fidelity engines", said)
        self.assertEqual({run["fidelity"] for run in csv.DictReader(Path("compare-runs.csv").read_text().splitlines())}, {"engines"})

    def test_a_search_adds_only_faults_that_need_no_nodes_and_its_failure_repeats(self):
        heard = {"do": "check_events", "event": "heard", "same": ["engine"]}
        scenario = chatters(3, wait(3), heard, parameters={"period_ms": 200})
        Path("s.json").write_text(json.dumps(scenario))
        self.call(HANSE, "sim", "search", "s.json", "--fidelity", "engines", "--seeds", "60")
        Path("s.json").write_text(json.dumps({**scenario, "steps": [wait(3), {**heard, "same": ["took_ms"]}]}))
        self.call(HANSE, "sim", "search", "s.json", "--fidelity", "engines", "--seeds", "60", status=1)
        [failure] = Path().glob("sim-failure-*.json")
        self.assertIn("fidelity engines", self.call(HANSE, "sim", "run", failure, status=1))

    def test_a_seed_repeats_and_the_report_states_the_fidelity(self):
        scenario = chatters(20, wait(3), parameters={"period_ms": 200}, links=[{"latency_ms": [1, 50]}], duration_ms=3000,
                            faults=[{"do": "crash", "per_minute": 60}, {"do": "loss", "permille": 100}], steps_begin="with_faults")
        first, again, other = (self.events(scenario, "engines", "--seed", seed) for seed in "112")
        self.assertEqual(first, again)
        self.assertNotEqual(first, other)
        self.assertEqual(self.report["fidelity"], "engines")
        self.assertIn("fidelity engines", self.report["said"])

    def test_what_needs_a_node_is_refused_by_name(self):
        for name, keys in {'"domain"': {"domain": {}}, '"workload"': {"workload": [{"do": "send"}]},
                           'the fault "disk_error"': {"faults": [{"do": "disk_error", "at_ms": [1]}]},
                           'the step "ping"': {"steps": [{"do": "ping", "from": "node1", "to": "node2"}]},
                           '"members_of"': {"defaults": {"engines": [{"name": "k", "type": "echo", "callers": {"members_of": "d"}}]}},
                           '"peers"': {"defaults": {"config": {"peers": []}}}}.items():
            self.refused(f"{name} needs whole nodes", {**chatters(2, wait(1), fidelity="engines"), **keys})

    def test_an_engine_that_needs_its_node_keeps_the_run_from_passing(self):
        report = self.run_scenario("sim", chatters(2, order("node2", "discover")), "--fidelity", "engines", status=None)
        self.assertFalse(report["ok"])
        self.assertIn("discovering engines needs a whole node", report["said"])

    def test_more_than_ten_thousand_nodes_need_this_fidelity(self):
        self.refused('need "fidelity": "engines"', chatters(10_001, wait(1)))
        self.assertEqual(len(self.events(chatters(10_001, wait(1)), "engines")), 10_001)

    def test_a_node_with_one_engine_needs_little_memory(self):
        if any(name in Path(HANSE).read_bytes() for name in (b"__asan_handle_no_return", b"__tsan_init")):
            self.skipTest("a sanitizer needs memory of its own")

        def peak_kib(count):
            Path("s.json").write_text(json.dumps(chatters(count, wait(1), fidelity="engines")))
            _, status, used = os.wait4(self.start(HANSE, "sim", "run", "s.json", stdout=subprocess.DEVNULL).pid, 0)
            self.assertEqual(status, 0)
            return used.ru_maxrss

        self.assertLess((peak_kib(4000) - peak_kib(1000)) / 3000, NODE_MAX_KIB)

    def test_a_step_or_a_fault_splits_ten_thousand_nodes_and_heals_them(self):
        split = {"do": "partition", "length_ms": 2000}
        for mode in "majority", "ring":
            for steps, keys in ([{**split, "mode": mode}, wait(2)], {}), \
                               ([wait(4)], {"faults": [{**split, "mode": mode, "at_ms": [0]}], "steps_begin": "with_faults"}):
                events = self.events(chatters(10_000, *steps, parameters={"period_ms": 2000}, **keys), "engines")
                for ago_ms, share in (3000, 0.5), (1000, 1):
                    middle_us = events[-1]["at_us"] - 1000 * ago_ms
                    counts = collections.Counter(event["event"] for event in events if abs(event["at_us"] - middle_us) < 800_000)
                    self.assertAlmostEqual(counts["heard"] / counts["sent"], share, delta=0.04, msg=(mode, keys))

    def test_a_fault_of_messages_that_lists_too_many_pairs_is_refused(self):
        loss = {"do": "loss", "from": "node", "to": "node", "permille": 1}
        self.refused('leave out "from" or "to"', chatters(2001, wait(1), fidelity="engines", faults=[loss]))

    def test_a_search_of_many_nodes_adds_no_fault_that_is_too_large(self):
        Path("s.json").write_text(json.dumps(chatters(2001, wait(1), {"do": "check_events", "event": "started", "same": ["engine"]})))
        self.call(HANSE, "sim", "search", "s.json", "--fidelity", "engines", "--seeds", "20")

    def test_averaging_shrinks_the_variance_as_its_theory_says(self):
        self.call(HANSE, "sim", "run", ROOT / "apps/examples/averaging.json", "--set", f"plugin={AVERAGING}", "--set", "n=2000",
                  "--record", "run.json")
        reports = [event["fields"] for event in json.loads(Path("run.json").read_text())["events"] if event["event"] == "estimate"]
        first, last = (statistics.variance(float(r["value"]) for r in reports if r["cycle"] == cycle) for cycle in ("0", "10"))
        self.assertAlmostEqual((last / first) ** (1 / 10), 1 / (2 * math.sqrt(math.e)), delta=0.015)


if __name__ == "__main__":
    main()
