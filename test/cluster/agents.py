#!/usr/bin/env python3
"""Processes do the work of a scenario, lie, and are judged by the invariants, as simulated nodes are. Usage: agents.py HANSE"""
from scenario_kit import Case, main

NODES = [{"name": "core", "count": 2}, {"name": "edge"}]
SENDS = {"per_minute": 300, "ttl_ms": 5000}
DOMAIN = {"domain": {"introducers": 1}, "topics": [{"name": "news"}]}


def work(*faults, **more):
    return {"nodes": NODES, "duration_ms": 2000, "workload": [SENDS], "faults": faults, **more}


def liar(behaviour):
    return {"do": "byzantine", "from": "edge", "behaviour": behaviour}


class Invariants(Case):
    def test_both_platforms_deliver_the_planned_messages_and_replies(self):
        for runner in ("sim", "cluster"):
            report = self.run_scenario(runner, work(workload=[{"per_minute": 300, "reply_permille": 800, "reliable_permille": 500}],
                                                    expect=["causal_order", "converges"], steps=[{"do": "wait", "duration_ms": 1}]))
            self.assertEqual((report["checked"]["calls"], report["notes"]), (30, []))
            self.assertGreater(report["checked"]["messages"], 40)

    def test_processes_perform_the_work_and_the_faults_of_a_scenario(self):
        report = self.run_scenario("cluster", {
            "nodes": [{"name": "n", "count": 3}, {"name": "victim"}], "duration_ms": 1500, "signatures": "cheap",
            "workload": [{"per_minute": 200}], "faults": [{"do": "crash", "from": "victim", "at_ms": [500], "length_ms": 200}]})
        self.assertGreater(report["checked"]["calls"], 10)
        self.assertGreater(next(step["count"] for step in report["steps"] if step["name"] == "work and faults"), 10)
        self.assertEqual(report["nodes"][3]["starts"], 2)

    def test_a_second_delivery_in_the_testimony_fails_the_run_if_that_is_expected(self):
        twice = {"do": "run", "command": "cd ${dir} && line=$(grep -m1 ^delivered edge.testimony) && echo $line >>edge.testimony"}
        self.refused("at_most_once: delivered twice", work(steps=[twice]), "cluster")
        self.run_scenario("cluster", work(steps=[twice], expect=["authentic", "converges"]))

    def test_the_adverts_of_processes_without_work_are_judged(self):
        def run(command, status):
            steps = [{"do": "add"}, {"do": "restart", "node": "edge"}, {"do": "add"}, {"do": "run", "command": command}]
            return self.run_scenario("cluster", {"nodes": NODES, "expect": ["adverts_monotonic"], "steps": steps}, status=status)["said"]
        run("true", 0)
        self.assertIn("core1 went back", run("cd ${dir} && line=$(grep -m1 '^learned 2' core1.testimony) && echo $line >>core1.testimony", 1))
        self.assertIn("the invariants cannot be checked", run("rm ${dir}/edge.testimony", 1))

    def test_a_value_that_the_work_never_wrote_is_found(self):
        self.refused("values_kept: ", work(**DOMAIN, workload=[], schedule=[{"do": "put", "node": "core1"}], steps_begin="with_faults", steps=[
            {"do": "domain_do", "domain": "domain", "node": "edge", "action": "put", "key": "workload.5", "value": "1"}]), "cluster")

    def test_nodes_find_each_other_after_a_power_cut(self):
        for runner in ("sim", "cluster"):
            report = self.run_scenario(runner, work({"do": "power_cut", "at_ms": [1000], "length_ms": 100}, **DOMAIN,
                                                    workload=[SENDS, {"do": "put", "per_minute": 200}]))
            self.assertEqual(report["faults"], {"crash": 3})
            self.assertGreater(report["checked"]["writes"], 0)

    def test_processes_that_were_down_together_meet_whichever_starts_first(self):
        for first, second in (("a", "b"), ("b", "a")):
            self.run_scenario("cluster", {"nodes": [{"name": "a"}, {"name": "b"}], "steps_begin": "after_faults", "schedule": [
                {"do": "crash", "node": first, "down_ms": 100}, {"do": "crash", "node": second, "down_ms": 1000}],
                "steps": [{"do": "wait_until", "node": "a", "value": "/links", "equals": 1}]})

    def test_messages_keep_their_causal_order_through_third_processes(self):
        late = {"do": "reorder", "from": "core", "to": "edge", "permille": 500, "length_ms": 500}
        report = self.run_scenario("cluster", work(late, workload=[{**SENDS, "per_minute": 900, "reply_permille": 500}]))
        self.assertGreater(report["faults"]["reorder"], 0)

    def test_the_faults_that_steps_leave_end_before_processes_are_judged(self):
        report = self.run_scenario("cluster", work(steps_begin="with_faults", steps=[
            {"do": "wait", "duration_ms": 500}, {"do": "kill", "node": "core1"}, {"do": "pause", "node": "edge"}]))
        self.assertEqual([node["starts"] for node in report["nodes"]], [2, 1, 1])


class Liars(Case):
    def test_lies_reach_honest_processes_which_drop_them(self):
        for behaviour, reason in [("forge", "bad_signature"), ("replay", "replayed"), ("starve", "clock_skew")]:
            report = self.run_scenario("cluster", work(liar(behaviour), steps=[
                {"do": "wait_until", "node": "core1", "of": "counters", "value": "/drops/" + reason, "at_least": 1}],
                nodes=[{"name": "core1"}, {"name": "edge"}]))
            self.assertEqual(report["faults"], {"byzantine": 1})

    def test_a_process_floods_or_withholds(self):
        self.assertGreater(self.run_scenario("cluster", work(liar("flood")))["checked"]["messages"], 60)
        unreliable = {**SENDS, "from": "edge", "reliable_permille": 0, "from_ms": 200, "to_ms": 1000}
        self.assertNotIn("calls", self.run_scenario("cluster", work(liar("withhold"), workload=[unreliable], duration_ms=4000))["checked"])

    def test_nodes_that_are_not_for_testing_work_but_do_not_lie(self):
        serious = {"config": {"testing": False}}
        self.assertEqual(self.run_scenario("cluster", work(defaults=serious, workload=[{"per_minute": 300}]))["checked"]["calls"], 30)
        self.refused('need "testing": true', work(liar("flood"), defaults=serious), "cluster")


main()
