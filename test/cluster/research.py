#!/usr/bin/env python3
"""The laboratory measures a protocol among many equal nodes. Usage: research.py HANSE TELLER.so RUMOUR.so"""
import csv
import functools
import itertools
import json
import math
import re
import statistics
import sys
from pathlib import Path
from typing import Any

from scenario_kit import ECHO, HANSE, ROOT, Case, main, plots

TELLER, RUMOUR = str(Path(sys.argv.pop(2)).resolve()), str(Path(sys.argv.pop(2)).resolve())
LATENCY_MS, COMMIT_MAX_MS = 20, 8
Json = dict[str, Any]


def tellers(count: int | str, *steps: Json, tells: float = 0, **keys: Any) -> Json:
    engines = [{"name": "e", "type": "teller", "peers": "${peers:node/e}", "parameters": {"tells": tells}}, {"name": "other", "type": "teller"}]
    return {"set": {"n": 4}, "network": "auto", "links": [{"latency_ms": LATENCY_MS}], "signatures": "cheap",
            "nodes": [{"name": "node", "count": count, "config": {"plugins": [TELLER]}, "engines": engines}], "steps": steps, **keys}


def order(what: str, name: str, answer: str = "told") -> Json:
    return {"do": "call", "from": "node1", "to": "node1/e", "protocol": "teller/1.0", "body": [what, name], "expect": [answer]}


def wait(seconds: float) -> Json:
    return {"do": "wait", "duration_ms": int(1000 * seconds)}


class Experiment(Case):
    def rows(self, scenario: Json | Path, *options: str) -> list[dict[str, str]]:
        if isinstance(scenario, dict):
            Path("s.json").write_text(json.dumps(scenario))
        repeat = [] if "--repeat" in options else ["--repeat", "1"]
        self.said = self.call(HANSE, "sim", "compare", "s.json" if isinstance(scenario, dict) else scenario, *repeat, *options)
        return list(csv.DictReader(Path("compare-runs.csv").read_text().splitlines()))

    def figures(self, scenario: Json, *names: str) -> list[float]:
        [run] = self.rows(scenario)
        return [float(run[name]) for name in names]


class Sizes(Experiment):
    def test_figures_equal_the_counts_of_the_engines_and_the_model_is_the_same_at_every_size(self) -> None:
        figures = [{"name": "sent", "protocol": "teller"}, {"name": "sent_bytes", "protocol": "teller", "take": "bytes", "per_node": True},
                   {"name": "told", "event": "told"}, {"name": "numbers", "event": "told", "field": "number", "take": "sum"},
                   *({"name": take, "event": "heard", "field": "took_ms", "take": take} for take in ("min", "p50", "max"))]
        runs = self.rows(tellers("${n}", wait(4), tells=3, figures=figures), "--vary", "n=16,256,257,1000")
        self.assertEqual([run["n"] for run in runs], ["16", "256", "257", "1000"])
        for run in runs:
            with self.subTest(n=run["n"]):
                n = int(run["n"])
                self.assertEqual([float(run[name]) for name in ("sent", "messages", "told", "events:heard", "numbers", "min", "p50")],
                                 [3 * n, 3 * n, 3 * n, 3 * n, 6 * n, LATENCY_MS, LATENCY_MS])
                self.assertLessEqual(float(run["max"]), LATENCY_MS + COMMIT_MAX_MS)  # a node commits before its first delivery
                self.assertGreater(float(run["own_messages"]), 0)
                self.assertAlmostEqual(float(run["sent_bytes"]), float(runs[0]["sent_bytes"]), delta=0.02 * float(run["sent_bytes"]))

    def test_the_first_use_of_a_slow_link_takes_no_longer_than_later_ones(self) -> None:
        figures = [{"name": take, "event": "heard", "field": "took_ms", "take": take} for take in ("min", "max")]
        scenario = tellers(2, order("peer", "node2"), wait(1), order("peer", "node2"), wait(1), figures=figures)
        least, most = self.figures({**scenario, "links": [{"latency_ms": LATENCY_MS, "bytes_per_second": 8000}]}, "min", "max")
        self.assertGreater(least, LATENCY_MS + 10)
        self.assertLessEqual(most, least + COMMIT_MAX_MS + 3)  # and a ping

    def test_a_step_may_have_the_timeout_of_a_large_run(self) -> None:
        self.run_scenario("sim", tellers(2, {**order("peer", "node2"), "timeout_s": 12_030}, timeout_s=86_400))

    def test_calls_of_steps_cost_two_messages_each(self) -> None:
        self.assertEqual(self.figures(tellers(5, *({**order("none", "", "failed"), "to": f"node{i}/e"} for i in (2, 3, 4, 5)), wait(5)), "messages"), [8])

    def test_idle_nodes_send_nothing(self) -> None:
        self.assertEqual(self.figures(tellers(20, wait(30)), "messages", "bytes", "advert_bytes"), [0, 0, 0])

    def test_the_set_up_of_a_mesh_does_not_count(self) -> None:
        self.assertEqual(self.figures(tellers(8, {"do": "add"}, wait(0.5)), "messages"), [0])

    def test_an_engine_discovers_the_engines_of_nodes_that_it_has_never_called(self) -> None:
        self.run_scenario("sim", tellers(5, order("discover", "teller/1", "done"), {"do": "wait_for_event", "event": "found", "count": 9}))

    def test_a_link_that_is_first_used_during_a_partition_does_not_cross_it(self) -> None:
        steps = {"do": "partition", "node": "node2"}, order("peer", "node2"), wait(1)
        figures = [{"name": "heard", "event": "heard"}]
        self.assertEqual(self.figures(tellers(3, *steps, figures=figures), "heard"), [0])
        self.assertEqual(self.figures(tellers(3, *steps, {"do": "heal"}, wait(20), order("peer", "node2"), wait(1), figures=figures), "heard"), [1])


class Figures(Experiment):
    def test_a_figure_summarises_the_reports_that_fit_from_its_start(self) -> None:
        number = {"event": "told", "field": "number"}
        wanted = [({**number, "take": "mean"}, 2.5), ({**number, "take": "p50"}, 2), ({**number, "take": "p99"}, 4),
                  ({"event": "told", "where": {"number": "3"}}, 5), ({"event": "told", "where": {"node": "node2"}}, 4),
                  ({"event": "told", "per_node": True}, 4), ({"event": "told", "where": {"number": "3"}, "take": "min", "since": "event:told"}, 2000),
                  ({"event": "told", "since": "fault:partition"}, 0), ({"protocol": "teller/1.0", "since": "fault:partition"}, 0)]
        figures = [{"name": f"f{i}", **keys} for i, (keys, _) in enumerate(wanted)]
        scenario = tellers(5, wait(5), {"do": "partition", "node": "node1", "length_ms": 100}, tells=4, figures=figures)
        self.assertEqual(self.figures(scenario, *(figure["name"] for figure in figures)), [value for _, value in wanted])

    def test_processes_have_the_same_counts(self) -> None:
        scenario = tellers(2, order("peer", "node2"), order("peer", "node2"), {"do": "wait_for_event", "event": "heard", "count": 2},
                           figures=[{"name": "sent", "protocol": "teller"}, {"name": "heard", "event": "heard"}], links=[], network="loopback")
        [run] = self.rows(scenario, "--processes")
        self.assertEqual([run[name] for name in ("sent", "messages", "heard")], ["2", "2", "2"])

    def test_a_figure_without_a_value_has_an_empty_cell_and_a_note(self) -> None:
        [run] = self.rows(tellers(2, wait(2), tells=1, figures=[{"name": "f", "event": "told", "field": "numbr", "take": "max"}]))
        self.assertEqual(run["f"], "")
        self.assertIn('has no field "numbr"', self.said)

    def test_a_misspelt_field_of_where_makes_no_zero(self) -> None:
        [run] = self.rows(tellers(2, wait(2), tells=1, figures=[{"name": "f", "event": "told", "where": {"numbr": "1"}}]))
        self.assertEqual(run["f"], "")
        self.assertIn('has a field "numbr"', self.said)

    def test_messages_to_a_dead_node_count_for_their_protocol(self) -> None:
        figures = [{"name": "sent", "protocol": "teller"}, {"name": "told", "event": "told"}]
        sent, told = self.figures(tellers(3, {"do": "kill", "node": "node1"}, wait(8), tells=6, figures=figures), "sent", "told")
        self.assertEqual((sent, told), (12, 12))

    def test_a_wrong_figure_is_refused(self) -> None:
        for keys, text in [({"name": "bytes"}, "another column"), ({"take": "p0"}, "a percentile such as p99"), ({"protocol": "p"}, "either"),
                           ({"theory": "log3(nodes)"}, "theory"), ({"since": "ever"}, "event:NAME")]:
            self.refused(text, tellers(2, wait(1), figures=[{"name": "f", "event": "told", **keys}]))

    def test_a_figure_chooses_its_logarithmic_axes(self) -> None:
        figures = [{"name": log, "event": "told", "log": log} for log in ("xy", "y", "none")]
        self.rows(tellers("${n}", wait(2), tells=1, figures=figures), "--vary", "n=2,6,18")
        self.assertEqual([[plots()[log][axis]["scale"] for axis in "xy"] for log in ("xy", "y", "none")],
                         [["log", "log"], ["linear", "log"], ["linear", "linear"]])


class Composition(Case):
    def test_an_engine_reaches_others_by_name_on_both_platforms(self) -> None:
        steps = [order("local", "other"), {"do": "wait_for_event", "event": "heard", "node": "node1"},
                 order("peer", "node2"), {"do": "wait_for_event", "event": "heard", "node": "node2"},
                 order("local", "late", 'no engine of this node is called "late"; add it to the configuration, or start it first'),
                 {"do": "spawn_engine", "node": "node1", "name": "late", "type": "teller"}, order("local", "late"),
                 order("peer", "node3", 'this engine has no peer called "node3"; add it to the engine\'s "peers"')]
        for runner in "sim", "cluster":
            self.run_scenario(runner, tellers(2, *steps, links=[], network="loopback"))

    def test_a_factory_of_a_plugin_reads_and_changes_the_peers_on_both_platforms(self) -> None:
        scenario = tellers(3, order("peer", "node2"), order("peer", "node3", 'this engine has no peer called "node3"; add it to the engine\'s "peers"'),
                           links=[], network="loopback")
        scenario["nodes"][0]["engines"][0]["type"] = "picky_teller"
        for runner in "sim", "cluster":
            self.run_scenario(runner, scenario)


class FirstCalls(Case):
    """The first call to a silent node ends as it does over a link that was up before."""

    def outcome(self, *steps: Json, runner: str = "sim", call: Json = {}, status: int = 0, **keys: Any) -> str:
        last = {"do": "call", "from": "node1", "to": "node2/e", "protocol": "echo/1.0", "body": ["x"], "timeout_s": 2, **call}
        scenario = {"network": "auto" if runner == "sim" else "loopback", "faults": [], "steps": [*steps, last],
                    "nodes": [{"name": "node", "count": 2, "engines": ECHO}], **keys}
        return str(self.run_scenario(runner, scenario, status=status)["said"])

    def test_a_pause_gives_the_same_error_on_both_platforms(self) -> None:
        for runner in "sim", "cluster":
            self.assertIn("timed_out: ", self.outcome({"do": "pause", "node": "node2"}, runner=runner, status=1))

    def test_a_partition_or_a_schedule_gives_that_error_too(self) -> None:
        self.assertIn("timed_out: ", self.outcome({"do": "partition", "node": "node2"}, status=1))
        schedule = [{"do": "pause", "node": "node2", "at_ms": 0, "until_ms": 9000}]
        self.assertIn("timed_out: ", self.outcome(wait(1), schedule=schedule, steps_begin="with_faults", status=1))

    def test_a_step_may_expect_a_timeout_or_a_doubt_after_any_silence(self) -> None:
        for fault in "pause", "partition", "kill":
            for call in {"expect_error": "timed_out"}, {"expect_error": "in_doubt", "reliable": True}:
                with self.subTest(fault=fault, **call):
                    self.outcome({"do": fault, "node": "node2"}, call=call, figures=[{"name": "sent", "protocol": "echo"}])

    def test_a_killed_node_is_unreachable_on_both_platforms(self) -> None:
        for runner in "sim", "cluster":
            self.outcome({"do": "kill", "node": "node2"}, wait(0.5), runner=runner, call={"expect_error": "unreachable"})


class Links(Case):
    def round_trip_us(self, a: Json = {}, b: Json = {}, **keys: Any) -> int:
        load = {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 5, "seconds": 1}
        self.report = self.run_scenario("sim", {"network": "auto", "defaults": {"engines": ECHO}, "steps": [{"do": "add"}, load],
                                                "nodes": [{"name": "a", **a}, {"name": "b", **b}], **keys})
        return int(self.report["steps"][-1]["figures"]["p50_us"])

    def test_a_latency_may_have_a_fraction(self) -> None:
        self.assertEqual([self.round_trip_us(links=[{"latency_ms": ms}]) for ms in (0.25, 12.0, 12.5)], [500, 24_000, 25_000])

    def test_sites_have_the_latencies_of_their_file(self) -> None:
        names = [f"site {i}" for i in range(40)]
        Path("m.csv").write_text("\n".join([",".join(["", *names]), *(",".join([name, *(f"{i + j / 10}" for j in range(40))]) for i, name in enumerate(names))]))
        places = {"site": "site 30"}, {"site": "site 5"}
        self.assertEqual(self.round_trip_us(*places, sites={"one_way_ms": "m.csv"}), 30_500 + 8_000)
        self.assertEqual(self.round_trip_us(*places, sites={"round_trip_ms": "m.csv"}), (30_500 + 8_000) // 2)
        self.assertEqual(self.round_trip_us(sites={"one_way_ms": "m.csv"}), 100 + 1_000)  # the first two sites

    def test_a_spreadsheet_may_write_the_file_in_its_own_way(self) -> None:
        for text in "\ufefffrom;x;y\r\nx;0;12,5\r\ny;12,5;0\r\n", 'Pings\n,"x","y"\n"y", 12.5 ms,\n"x",-,\n', "x\ty\nx\t0\t12.5\ny\tNA\t0":
            Path("m.csv").write_text(text)
            self.assertEqual(self.round_trip_us(sites={"one_way_ms": "m.csv"}), 25_000, text)

    def test_pandas_may_write_the_file_as_a_pivot(self) -> None:
        for text in (",rtt,rtt,rtt\ndst,x,y,z\nsrc,,,\nx,,1.0,12.5\ny,1.0,,2.0\nz,12.5,,\n",  # without `values`
                     ",src,x,y,z\n0,x,,1.0,12.5\n1,y,1.0,,2.0\n2,z,12.5,,\n",  # after reset_index()
                     "src,y,z\nx,1.0,12.5\ny,,2.0\n", ",rtt,rtt\ndst,y,z\nsrc,,\nx,1.0,12.5\ny,,2.0\n",  # each pair was measured once
                     "src,x,y\ny,1.0,\nz,12.5,2.0\n"):
            Path("m.csv").write_text(text)
            self.assertEqual(self.round_trip_us({"site": "x"}, {"site": "z"}, sites={"one_way_ms": "m.csv"}), 25_000, text)

    def test_the_columns_may_come_in_any_order(self) -> None:
        table = ["from", "x", "y", "z"], ["x", "", "5", "7"], ["y", "5", "", "5"], ["z", "9", "5", ""]
        for order in itertools.permutations(range(4)):
            Path("m.csv").write_text("Pings\n" + "\n".join(",".join(row[i] for i in order) for row in table))
            self.assertEqual(self.round_trip_us({"site": "x"}, {"site": "z"}, sites={"one_way_ms": "m.csv"}), 16_000, order)

    def test_the_margins_of_a_pivot_are_no_site(self) -> None:
        Path("m.csv").write_text("src,x,y,All\nx,,1.0,1.0\ny,2.0,,2.0\nAll,2.0,1.0,1.5\n")
        self.assertEqual(self.round_trip_us(sites={"one_way_ms": "m.csv"}), 3_000)
        self.refused('has no site "All"', {"sites": {"one_way_ms": "m.csv"}, "nodes": [{"name": "a", "site": "All"}], "steps": [wait(1)]})

    def test_the_case_of_a_name_counts_only_if_sites_differ_in_nothing_else(self) -> None:
        Path("m.csv").write_text("from,LONDON,ZÜRICH\nlondon,0,5\nZürich,7,0\n", encoding="utf-8")
        self.assertEqual(self.round_trip_us({"site": "London"}, {"site": "zürich"}, sites={"one_way_ms": "m.csv"}), 12_000)
        Path("m.csv").write_text(",x,X\nx,1,5\nX,7,2\n")
        self.assertEqual(self.round_trip_us({"site": "x"}, {"site": "X"}, sites={"one_way_ms": "m.csv"}), 12_000)

    def test_a_latency_for_all_links_yields_to_sites_and_regions_and_is_noted(self) -> None:
        Path("m.csv").write_text(",x,y\nx,0,5\ny,5,0\n")
        self.assertEqual(self.round_trip_us(sites={"one_way_ms": "m.csv"}, links=[{"latency_ms": 100}]), 10_000)
        self.assertIn("links[0].latency_ms has no effect between nodes in sites", self.report["said"])
        self.round_trip_us({"region": "tokyo"}, {"region": "london"}, links=[{"from": "*", "latency_ms": 1, "keep": True}])
        self.assertIn("links[0].latency_ms has no effect between nodes in regions", self.report["said"])
        self.assertEqual(self.round_trip_us({"region": "tokyo"}, links=[{"latency_ms": 100}]), 200_000)
        self.assertEqual(self.report["notes"], [])
        self.assertEqual(self.round_trip_us(sites={"one_way_ms": "m.csv"}, links=[{"from": "a", "latency_ms": 100}]), 105_000)
        self.assertEqual(self.report["notes"], [])

    def test_a_file_of_sites_may_have_holes_at_the_sites_that_no_node_uses(self) -> None:
        Path("m.csv").write_text("from,column,y,few,x\nx,3,5,,\nrow,1,2,3,4\nfew,,far,,\ny,,,,7\n")
        self.assertEqual(self.round_trip_us({"site": "x"}, {"site": "y"}, sites={"one_way_ms": "m.csv"}), 12_000)

    def test_a_wrong_file_of_sites_is_refused_with_its_line(self) -> None:
        scenario = {"network": "auto", "sites": {"one_way_ms": "m.csv"}, "nodes": [{"name": "a", "site": "x"}, {"name": "b"}], "steps": [wait(1)]}
        for text, problem in [(",x,y\nx,0,1\ny,far,0", "m.csv:3: expected 0 to 60000"), (",x,y\nx,0,\ny,,0", "m.csv:2: neither direction"),
                              (",x,y\nx,0,1\nx,1,0", 'm.csv:3: "x" has a second row'), (",y\ny,0", 'has no site "x"'),
                              (",x,y,remark\nx,0,1,ok\ny,1,0,ok", 'm.csv:1: the site "remark" has no row'),
                              (",ex,y\nx,0,1\ny,1,0", 'm.csv:2: no column is called "x"'),
                              ("0,1,2\n1,0,3\n2,3,0", "m.csv:1: the matrix begins with a number")]:
            Path("m.csv").write_text(text)
            self.refused(problem, scenario)

    def test_a_rule_that_keeps_changes_only_what_it_names(self) -> None:
        self.assertEqual(self.round_trip_us(links=[{"latency_ms": 100}, {"loss_permille": 1, "keep": True}]), 200_000)
        self.assertNotIn("resets", self.report["said"])
        far = {"region": "tokyo"}, {"region": "london"}
        self.assertIn(self.round_trip_us(*far, links=[{"to": "b", "loss_permille": 1, "keep": True}]), (246_000, 247_000, 248_000))

    def test_a_rule_that_resets_a_latency_still_does_and_is_noted(self) -> None:
        self.assertLessEqual(self.round_trip_us(links=[{"latency_ms": 100}, {"loss_permille": 1}]), 20_000)
        self.assertIn('links[1] has no "latency_ms", and so resets', self.report["said"])

    def test_a_step_that_resets_a_latency_is_noted(self) -> None:
        self.assertIn('shape_link has no "latency_ms"', self.run_scenario("sim", tellers(2, {"do": "shape_link", "loss_permille": 1}))["said"])

    def test_a_whole_number_may_have_a_zero_after_its_point(self) -> None:
        self.run_scenario("sim", tellers(2, {"do": "wait_for_event", "event": "heard", "count": 4.0, "timeout_s": 20.0}, tells=2.0,
                                         defaults={"config": {"limits": {"idle_close_ms": 60000.0}}}))
        self.refused("count", tellers(2, {"do": "wait_for_event", "event": "heard", "count": 4.5}))


def exact_rounds(nodes: int) -> tuple[float, float]:
    """Returns the mean and the deviation of the rounds of push, from its Markov chain."""
    @functools.cache
    def moments(informed: int) -> tuple[float, float]:
        if informed == nodes:
            return 0, 0
        chances = {informed: 1.0}
        for _ in range(informed):
            hit = {k + 1: p * (nodes - k) / (nodes - 1) for k, p in chances.items() if k < nodes}
            chances = {k: hit.get(k, 0) + chances.get(k, 0) * (k - 1) / (nodes - 1) for k in {*hit, *chances}}
        stays = chances.pop(informed)
        mean = (1 + sum(p * moments(k)[0] for k, p in chances.items())) / (1 - stays)
        return mean, (2 * mean - 1 + sum(p * moments(k)[1] for k, p in chances.items())) / (1 - stays)
    mean, square = moments(1)
    return mean, math.sqrt(square - mean * mean)


class Rumour(Experiment):
    def test_the_rounds_are_those_of_the_theory(self) -> None:
        repeat = 25
        runs = self.rows(ROOT / "apps/examples/rumour.json", "--set", f"plugin={RUMOUR}", "--vary", "n=16,64", "--repeat", str(repeat))
        for nodes in 16, 64:
            own = [run for run in runs if run["n"] == str(nodes)]
            mean, deviation = exact_rounds(nodes)
            self.assertAlmostEqual(float(own[0]["theory:rounds"]), mean, delta=4 * math.log(nodes) / nodes)  # it is asymptotic
            self.assertAlmostEqual(statistics.mean(float(run["rounds"]) for run in own), mean, delta=3 * deviation / math.sqrt(repeat))
        self.assertEqual([line["label"] for line in plots()["rounds"]["lines"]], ["measured", "theory"])

    def test_a_single_run_repeats_that_of_a_comparison(self) -> None:
        scenario, options = ROOT / "apps/examples/rumour.json", ("--set", f"plugin={RUMOUR}", "--set", "n=30")
        for run in self.rows(scenario, *options, "--repeat", "3"):
            self.call(HANSE, "sim", "run", scenario, *options, "--seed", run["seed"], "--record", "run.json")
            events = json.loads(Path("run.json").read_text())["events"]
            self.assertEqual(max(int(event["fields"]["round"]) for event in events), float(run["rounds"]))

    def test_it_spreads_among_processes(self) -> None:
        scenario = json.loads(re.sub("(?m)^//.*", "", (ROOT / "apps/examples/rumour.json").read_text()))
        self.run_scenario("cluster", {**scenario, "network": "loopback", "links": []}, "--set", f"plugin={RUMOUR}", "--set", "n=3")


if __name__ == "__main__":
    main()
