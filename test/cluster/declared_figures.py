#!/usr/bin/env python3
"""An experiment gives the figures of a paper, and they are true. Usage: declared_figures.py HANSE AVERAGER.so"""
import csv
import json
import math
import re
import statistics
import subprocess
import sys
from pathlib import Path

from scenario_kit import ECHO, HANSE, Case, main, plots, run, snippets

AVERAGER = str(Path(sys.argv.pop(2)).resolve())
FACTOR = 1 / (2 * math.sqrt(math.e))
STUDENT = {2: 12.70620473617, 3: 4.30265272975}  # by the number of seeds
VALUE = {"event": "estimate", "field": "value"}
TICKS = {"name": "ticks", "event": "estimate", "where": {"node": "node1"}}  # one a second
VARIANCE = {"name": "variance", **VALUE, "take": "variance", "along": "cycle"}


def wait(seconds):
    return {"do": "wait", "duration_ms": int(1000 * seconds)}


def averagers(figures, nodes=3, cycles=4, **keys):
    engines = [{"name": "a", "type": "averager", "peers": "${peers:node/a}", "parameters": {"cycles": cycles}}, *ECHO]
    return {"set": {"n": nodes}, "network": "auto", "links": [{"latency_ms": 1}], "signatures": "cheap", "steps": [wait(cycles + 1.5)],
            "nodes": [{"name": "node", "count": "${n}", "config": {"plugins": [AVERAGER]}, "engines": engines}], "figures": figures, **keys}


def crash(length_ms, at_ms=2000):
    return {"do": "crash", "from": "node3", "at_ms": [at_ms], "length_ms": length_ms}


def rows(name, **wanted):
    return [row for row in csv.DictReader(Path(name).read_text().splitlines()) if wanted.items() <= row.items()]


class Experiment(Case):
    def compare(self, scenario, *options, seeds=1):
        Path("s.json").write_text(json.dumps(scenario))
        self.said = self.call(HANSE, "sim", "compare", "s.json", "--repeat", str(seeds), *options)
        return rows("compare-runs.csv")

    def reports(self, seed):
        """Returns the values that the engines of the last scenario report under a seed, by the cycle."""
        self.call(HANSE, "sim", "run", "s.json", "--seed", str(seed), "--record", "run.json")
        values = {}
        for event in json.loads(Path("run.json").read_text())["events"]:
            values.setdefault(int(event["fields"]["cycle"]), []).append(float(event["fields"]["value"]))
        return values

    def assert_close(self, text, expected, part=1e-9):
        self.assertAlmostEqual(float(text), expected, delta=part * abs(expected))


class LongFaults(Experiment):
    def test_no_figure_depends_on_how_long_a_fault_outlasts_the_steps(self):
        load = {"do": "load", "from": ["node1"], "to": "node2/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 5, "seconds": 4}
        for steps, ticks in [([wait(5.5)], "5"), ([{"do": "background", "name": "b", "steps": [load, wait(1.5)]}, wait(1)], "5"),
                             ([{"do": "background", "name": "b", "repeat": True, "steps": [load, wait(0.3)]}, wait(5.5)], "8")]:
            results = []
            for length_ms in 9000, 40_000:
                with self.subTest(steps=steps, length_ms=length_ms):
                    [one] = self.compare(averagers([TICKS, {"name": "sent", "protocol": "averager"}], cycles=60, steps=steps,
                                                   steps_begin="with_faults", faults=[crash(length_ms)]))
                    results.append((one, Path("compare-series.csv").read_text()))
                    self.assertEqual(one["ticks"], ticks)
            self.assertEqual(*results)

    def test_a_fault_after_the_last_step_does_not_count_and_is_noted(self):
        [one] = self.compare(averagers([TICKS], cycles=60, steps=[wait(3.5)], steps_begin="with_faults", faults=[crash(100), crash(100, 9000)]))
        self.assertEqual((one["ticks"], one["faults:crash"]), ("3", "1"))
        self.assertIn("some faults began after measuring had ended", self.said)

    def test_without_steps_measuring_ends_with_the_duration(self):
        [one] = self.compare(averagers([TICKS], cycles=60, steps=[], duration_ms=4500, faults=[crash(30_000)]))
        self.assertEqual(one["ticks"], "4")

    def test_a_step_that_waits_for_a_long_fault_is_noted(self):
        for begin, steps in ("after_faults", [wait(1)]), ("with_faults", [{"do": "join"}]):
            for length_ms, is_noted in (1000, False), (9000, True):
                self.compare(averagers([TICKS], steps=steps, steps_begin=begin, duration_ms=4500, faults=[crash(length_ms)]))
                self.assertEqual('waited for a fault that outlasts "duration_ms"' in self.said, is_noted, self.said)


class Ends(Experiment):
    def test_a_figure_counts_until_its_end(self):
        wanted = [({**TICKS, "until": "fault:crash"}, "2"), ({**TICKS, "since": "work", "length_ms": "3500ms"}, "3"),
                  ({"event": "estimate", "field": "cycle", "take": "max", "since": "fault:crash", "until": "event:estimate"}, "2"),
                  ({**TICKS, "since": "fault:crash", "length_ms": 2000}, "2"),
                  ({"protocol": "averager", "since": "work", "length_ms": 2000}, "6")]  # three pushes and their answers
        [one] = self.compare(averagers([{**keys, "name": f"f{i}"} for i, (keys, _) in enumerate(wanted)], steps_begin="with_faults",
                                       faults=[crash(100, 2500)]))
        self.assertEqual([one[f"f{i}"] for i in range(len(wanted))], [value for _, value in wanted])

    def test_a_figure_whose_end_does_not_come_has_no_value(self):
        [one] = self.compare(averagers([{**TICKS, "until": "event:done"}, {**TICKS, "name": "long", "length_ms": 60_000}]))
        self.assertEqual((one["ticks"], one["long"]), ("", ""))
        self.assertIn("its end, event:done, has not happened", self.said)
        self.assertIn('before its "length_ms" was over', self.said)


class Curves(Experiment):
    def test_the_figures_of_the_guide_are_those_of_the_reports_and_of_the_theory(self):
        runs = self.compare(averagers(json.loads(snippets("experiments", "json")[2])["figures"], nodes=100, cycles=32), seeds=3)
        variances = [{cycle: statistics.variance(values) for cycle, values in self.reports(seed).items()} for seed in (1, 2, 3)]
        self.assertLess(variances[0][32], 1e-15)
        factors = [{cycle: own[cycle] / own[cycle - 1] for cycle in range(1, 33)} for own in variances]
        first = statistics.mean(own[0] for own in variances)
        for name, curves, theory in ("variance", variances, lambda cycle: first * FACTOR ** cycle), ("factor", factors, lambda _: FACTOR):
            means = rows("compare-along.csv", figure=name, along="cycle", seeds="3")
            self.assertEqual([int(row["at"]) for row in means], list(curves[0]))
            for row in means:
                values = [curve[int(row["at"])] for curve in curves]
                self.assert_close(row["mean"], statistics.mean(values))
                self.assert_close(row["half_width"], STUDENT[3] * statistics.stdev(values) / math.sqrt(3))
                self.assert_close(row["theory"], theory(int(row["at"])))
            for row in rows("compare-along-runs.csv", figure=name):
                self.assert_close(row["value"], curves[int(row["seed"]) - 1][int(row["at"])])
        for one, own in zip(runs, variances):
            self.assert_close(one["mean_factor"], (own[20] / own[0]) ** (1 / 20))
        self.assert_close(statistics.mean(float(one["mean_factor"]) for one in runs), FACTOR, 0.15)  # the theory is for many nodes
        self.assert_close(re.search(r"^ *variance\(32\) +(\S+)", self.said, re.M)[1], statistics.mean(own[32] for own in variances), 0.01)
        self.assertNotIn("Note: s, seed 1: the figure", self.said)

        for name, points in ("variance", 33), ("factor", 32):
            measured, theory = plots()[name]["lines"]
            self.assertEqual((plots()[name]["x"]["label"], measured["label"], theory["label"]), ("cycle", "measured", "theory"))
            self.assertEqual(len(measured["half_width"]), points)
            for drawn, row in zip(measured["half_width"], rows("compare-along.csv", figure=name)):
                self.assert_close(row["half_width"], drawn)

    def test_a_count_is_zero_where_only_other_seeds_have_events_and_a_mean_is_noted(self):
        self.compare(averagers([{"name": "count", "event": "estimate", "along": "value"}, {"name": "mean", **VALUE, "take": "mean", "along": "value"}],
                               cycles=0), seeds=2)
        values = [value for seed in (1, 2) for value in self.reports(seed)[0]]
        self.assertEqual({float(row["at"]): (float(row["mean"]), row["seeds"]) for row in rows("compare-along.csv", figure="count")},
                         {value: (values.count(value) / 2, "2") for value in values})
        self.assertIn("1", [row["seeds"] for row in rows("compare-along.csv", figure="mean")])
        self.assertEqual(re.findall(r"some means of the figure (\w+)", self.said), ["mean"])

    def test_a_formula_takes_a_count_for_zero_where_only_other_seeds_have_events(self):
        formulas = {"rest": "1 - count / nodes", "same": "1 - count(value) / nodes", "moving": "count + value"}
        self.compare(averagers([{"name": "count", "event": "estimate", "along": "value"},
                                *({"name": name, "formula": text, "along": "value"} for name, text in formulas.items())], cycles=0), seeds=2)
        for name in "rest", "same":
            for count, rest in zip(rows("compare-along.csv", figure="count"), rows("compare-along.csv", figure=name), strict=True):
                self.assert_close(rest["mean"], 1 - float(count["mean"]) / 3)
        self.assertEqual(re.findall(r"some means of the figure (\w+)", self.said), ["moving"])

    def test_a_figure_says_why_it_has_no_values(self):
        self.compare(averagers([VARIANCE, {**VARIANCE, "name": "misspelt", "along": "cylce"}, {**VARIANCE, "name": "alone", "where": {"node": "node1"}},
                                {"name": "late", "formula": "variance(9)"}, {"name": "endless", "formula": "messages / calls"}]))
        for note in ("misspelt has no value: .* has no field \"cylce\"", "alone lacks values, first where cycle is 0: a variance needs two",
                     r"late has no value: variance\(9\) has none", "endless has no value: .*division by 0"):
            self.assertRegex(self.said, note)

    def test_a_ratio_may_name_a_built_in_figure(self):
        [one] = self.compare(averagers([TICKS, {"name": "ratio", "formula": "messages / nodes / (ticks - 1)"}]))
        self.assertEqual(one["ratio"], "2")  # a push and its answer

    def test_a_wrong_figure_is_refused(self):
        for keys, text in [({"formula": "varaince(1)"}, '"varaince" is unknown'), ({"formula": "f + 1"}, '"f" is unknown'),
                           ({"formula": "variance / 2"}, "choose one of its values"), ({"formula": "calls(1)"}, "leave out the parentheses"),
                           ({"formula": "calls", "along": "cycle"}, "no figure in the formula runs along"),
                           ({"formula": "calls", "since": "work"}, "a formula measures nothing itself"), ({**VALUE, "formula": "1"}, "either"),
                           ({"protocol": "p", "along": "cycle"}, "only an event has fields"), ({"event": "e", "until": "5s"}, 'use "length_ms"'),
                           ({"event": "e", "until": "event:e", "length_ms": 1}, "only one of the two"), ({"event": "e", "theory": "cycle"}, "is unknown")]:
            self.refused(text, averagers([VARIANCE, {"name": "f", **keys}]))


class Numbers(Experiment):
    def shifted(self, centre, log):
        """Plots a figure whose mean is `centre`, and returns the half width of its interval."""
        first = {"name": "first", **VALUE, "take": "mean", "along": "cycle"}
        values = [float(one["f"]) for one in self.compare(averagers([first, {"name": "f", "formula": "first(0)"}], cycles=0), seeds=3)]
        self.compare(averagers([first, {"name": "f", "formula": f"first(0) + {centre - statistics.mean(values)}", "log": log}], cycles=0), seeds=3)
        return STUDENT[3] * statistics.stdev(values) / math.sqrt(3)

    def test_an_axis_has_room_for_the_whole_interval(self):
        for centre, log in (9.99, "y"), (10.01, "none"), (0.01, "none"), (-5, "none"):
            with self.subTest(centre=centre, log=log):
                half = self.shifted(centre, log)
                plot = plots()["f"]
                self.assert_close(plot["lines"][0]["half_width"][0], half)
                low, high = plot["y"]["range"]
                self.assertTrue((low is None or low < centre - half) and (high is None or high > centre + half), plot)

    def test_a_logarithmic_plot_says_what_it_cannot_show(self):
        self.shifted(0.001, "y")
        self.assertIn("Some intervals go on beyond the end of the axis", plots()["f"]["caption"])
        self.shifted(-5, "y")
        self.assertIn("Some points lie beyond the end of the axis", plots()["f"]["caption"])

    def test_only_zero_is_written_as_zero(self):
        numbers = {"tiny": "3.00e-16", "negative": "-2.50e-200", "small": "0.00123", "huge": "1.00e+100", "zero": "0.0"}
        load = {"do": "load", "from": ["node1"], "to": "node2/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 5, "seconds": 1}
        self.compare(averagers([{"name": name, "formula": text} for name, text in numbers.items()], links=[{"latency_ms": 0.01}], steps=[load]))
        for name, text in {**numbers, "p50_ms": "0.0200"}.items():
            self.assertRegex(self.said, rf"(?m)^ *{name} +{re.escape(text)} *$")
        self.assertEqual(float(rows("compare.csv", figure="p50_ms")[0]["value"]), 0.02)


class Jobs(Experiment):
    def test_the_results_do_not_depend_on_the_jobs_or_on_shards(self):
        Path("s.json").write_text(json.dumps(averagers([VARIANCE, TICKS], steps_begin="with_faults", faults=[crash(500)])))
        words = "sim", "compare", "s.json", "--vary", "n=16,3", "--repeat", "3"
        alone = run(*words, "--out", "one")
        together = run("--json", *words, "--out", "four", "--jobs", "4")
        self.assertEqual((alone.returncode, alone.stderr, json.loads(together.stdout)["verdict"]), (0, b"", "passed"))
        self.assertRegex(together.stderr.decode(), r"(?s)^n=16, seed 1: ok \(1 of 6 runs in \d+ s\).*n=3, seed 3: ok \(6 of 6 runs")
        for shard in "01":
            self.call(HANSE, *words, "--out", "shards", "--jobs", "2", "--shards", "2", "--shard", shard)
        self.call(HANSE, "sim", "merge", "shards")
        one, four, shards = ({file.name: file.read_text() for file in Path(folder).glob("compare*")} for folder in ("one", "four", "shards"))
        self.assertIn("compare-along.csv", one)
        self.assertEqual(one, four)
        self.assertEqual(one, shards)

    def test_so_many_runs_are_under_way_at_once(self):
        Path("s.json").write_text(json.dumps(averagers([TICKS], nodes=20, cycles=50)))
        runner = self.start(HANSE, "sim", "compare", "s.json", "--repeat", "1000", "--jobs", "3", stderr=subprocess.DEVNULL)
        self.until(lambda: len(Path(f"/proc/{runner.pid}/task/{runner.pid}/children").read_text().split()) == 3, seconds=20)
        runner.terminate()
        self.assertEqual(runner.wait(), 1)

    def test_real_processes_do_not_run_side_by_side(self):
        self.assertIn("--jobs is only for simulations", self.call(HANSE, "sim", "compare", "s.json", "--processes", "--jobs", "2", status=2))


main()
