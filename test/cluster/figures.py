#!/usr/bin/env python3
"""`hanse sim compare` turns a scenario with steps into tables and plots. Usage: figures.py HANSE"""
import csv
import json
import math
import shlex
import statistics
import subprocess
from pathlib import Path

from scenario_kit import ECHO, HANSE, Case, main, plots, snippets

COLUMNS = {
    "plain/compare-runs.csv": "variant,seed,ok,adverts_learned,bytes,clock_jumps,commits,confirmed,crashes,delivered,dials,disk_errors,"
                              "domain_calls,events,events_refused,failed,gaps,in_doubt,links,links_lost,message_p50_ms,message_p99_ms,"
                              "misdeeds,operations_refused,pauses,payloads,payloads_late,payloads_lost,payloads_repeated,promotions,"
                              "proofs,records,refused,removals,role_changes,sent,settled_ms,starts,topic_joins,writes",
    "plain/compare.csv": "variant,seed,figure,value",
    "steps/compare-faults.csv": "variant,seed,fault,place,from_s,to_s,n",
    "steps/compare-runs.csv": "variant,seed,ok,advert_bytes,bytes,calls,calls_per_second,failures,faults:crash,messages,p50_ms,p99_ms,n,"
                              "own_messages",
    "steps/compare-series.csv": "variant,seed,time_s,advert_bytes_per_second,bytes_per_second,calls_per_second,failures_per_second,"
                                "messages_per_second,p50_ms,p99_ms,n",
    "steps/compare.csv": "variant,seed,figure,value,n",
}


def rows(name):
    with open(name, newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def small(**more):
    return json.dumps({"set": {"rate": 5}, "nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "steps": [
        {"do": "add"}, {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"],
                        "per_second": "${rate}", "seconds": 1, **more}]})


class Figures(Case):
    def test_the_guide_leads_to_tables_and_plots(self):
        Path("servers.json").write_text(snippets("experiments", "json")[0])
        words = shlex.split(snippets("experiments", "sh")[0].replace("n=3,5,9 --repeat 5", "n=2,3 --repeat 2"))
        means = json.loads(self.call("sh", "-c", '"$@" 2>/dev/null', "sh", HANSE, "--json", *words[1:]))["figures"]
        runs = rows("results/compare-runs.csv")
        self.assertEqual([(run["variant"], run["seed"], run["ok"]) for run in runs],
                         [(f"n={n}", seed, "1") for n in "23" for seed in "12"])

        # As the guide says, a scenario with faults repeats a compared run only if it declares a figure.
        scenario = json.loads(Path("servers.json").read_text()) | {"figures": [{"name": "echoes", "protocol": "echo"}]}
        alone = self.run_scenario("sim", scenario, "--set", "n=3", "--seed", "2")
        (figures,) = [step["figures"] for step in alone["steps"] if step["do"] == "load"]
        self.assertEqual([float(runs[3][name]) for name in ("calls", "failures", "p50_ms", "faults:crash")],
                         [figures["calls"], figures["failed"], figures["p50_us"] / 1000, 1])

        values = [float(run["bytes"]) for run in runs[:2]]
        (first,) = [figure["variants"][0] for figure in means if figure["figure"] == "bytes"]
        self.assertAlmostEqual(first["mean"], statistics.mean(values))
        self.assertAlmostEqual(first["half_width"], math.tan(0.475 * math.pi) * statistics.stdev(values) / 2 ** 0.5)

        series = [row for row in rows("results/compare-series.csv") if (row["variant"], row["seed"]) == ("n=2", "1")]
        failing = [float(row["time_s"]) for row in series if float(row["failures_per_second"]) > 0]
        self.assertTrue(failing and min(failing) >= 1, failing)
        one_call = 2 / float(series[1]["time_s"])  # the messages of the last call may count for the next interval
        self.assertAlmostEqual(float(series[0]["messages_per_second"]), 2 * float(series[0]["calls_per_second"]), delta=one_call)
        self.assertEqual({(f["fault"], f["from_s"]) for f in rows("results/compare-faults.csv")}, {("crash", "1")})

        over_time = plots("results")["p99_ms-over-time"]
        self.assertEqual(([line["label"] for line in over_time["lines"]], list(over_time["faults"])), (["n = 2", "n = 3"], ["crash"]))
        record = json.loads(Path("results/compare-record.json").read_text())
        self.assertIn(record["version"], self.call(HANSE, "--version"))
        self.assertRegex(record["build"]["headers"], "^[0-9a-f]{16}$")
        self.assertRegex(record["build"]["caf"], r"^\d+\.\d+")
        self.assertEqual(record["variants"][1], {"variant": "n=3", "set": {"n": "3"},
                                                 "scenario": json.loads(Path("servers.json").read_text())})

    def test_a_baseline_without_faults_has_the_links_of_the_other_variants(self):
        servers = json.loads(snippets("experiments", "json")[0])
        self.assertEqual(self.run_scenario("sim", {**servers, "faults": []})["steps"][-1]["figures"]["calls"], 80)
        for name, faults in ("empty", []), ("absent", None), ("off", [{"do": "crash", "per_minute": 0}]):
            Path(f"{name}.json").write_text(json.dumps({"faults": faults}))
        for own_links in [], [{"do": "add", "shape": "line"}]:
            Path("s.json").write_text(json.dumps({**servers, "steps": own_links + servers["steps"]}))
            self.call(HANSE, "sim", "compare", "s.json", "empty.json", "absent.json", "off.json", "--repeat", "1")
            empty, absent, off = ([run[name] for name in ("calls", "messages", "bytes", "p99_ms")] for run in rows("compare-runs.csv"))
            self.assertEqual((empty[0], empty, absent), ("80", off, off))

    def test_a_run_is_measured_for_the_same_time_whether_or_not_it_draws_a_fault(self):
        load = {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 5, "seconds": 2}
        for more in {}, {"domain": {"members": "b", "introducers": 1}}:
            Path("s.json").write_text(json.dumps({
                "set": {"session_ms": 0}, "duration_ms": 4000, "nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}, {"name": "c"}],
                "faults": [{"do": "churn", "from": "c", "session_ms": "${session_ms}", "length_ms": 100}],
                "steps": [{"do": "wait", "duration_ms": 2000}, load], **more}))
            self.call(HANSE, "sim", "compare", "s.json", "--vary", "session_ms=0,500", "--repeat", "1")
            busy = [row for row in rows("compare-series.csv") if float(row["calls_per_second"]) > 0]
            self.assertEqual([min(float(row["time_s"]) for row in busy if row["session_ms"] == ms) for ms in ("0", "500")], [2, 2])

    def test_the_title_of_a_plot_is_the_name_of_the_scenario_and_never_a_path(self):
        for name, title in ("Two offices", "Two offices"), (None, "offices"), ("${rate} calls", "offices"):
            scenario = {key: value for key, value in json.loads(small()).items() if key != "name"}
            file = Path("offices.json").resolve()
            file.write_text(json.dumps({**scenario, "name": name} if name else scenario))
            self.call(HANSE, "sim", "compare", str(file), "--vary", "rate=2,4", "--repeat", "1")
            self.assertEqual({plot["title"] for plot in plots().values()}, {title})

    def test_each_parameter_has_a_column_and_the_first_numeric_one_is_the_x_axis(self):
        Path("s.json").write_text(json.dumps({**json.loads(small()), "links": [{"latency_ms": 1}]}))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "links.0.latency_ms=[1,2],[20,30]", "--vary", "rate=8,2,4", "--repeat", "1")
        expected = [(latency, rate) for latency in ("[1,2]", "[20,30]") for rate in "824"]
        for file in "compare-runs.csv", "compare.csv", "compare-series.csv":
            self.assertEqual({(row["links.0.latency_ms"], row["rate"]) for row in rows(file)}, set(expected))
        self.assertEqual([(run["links.0.latency_ms"], run["calls"]) for run in rows("compare-runs.csv")], expected)

        plot = plots()["calls"]
        self.assertEqual((plot["x"]["label"], plot["x"]["ticks"]), ("rate", [2, 4, 8]))
        self.assertEqual([(line["label"], line["x"], line["y"]) for line in plot["lines"]],
                         [(f"links latency = {latency} ms", [2, 4, 8], [2, 4, 8]) for latency in ("[1,2]", "[20,30]")])

    def test_a_rate_counts_only_the_time_of_its_loads(self):
        scenario = json.loads(small())
        load = scenario["steps"][-1]
        scenario["steps"] += [{"do": "wait", "duration_ms": 5000}, load]
        Path("s.json").write_text(json.dumps(scenario))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "rate=20", "--repeat", "1")
        self.assertAlmostEqual(float(rows("compare-runs.csv")[0]["calls_per_second"]), 20, delta=1)

    def test_the_columns_keep_their_places(self):
        """Scripts read columns by their places. So a new column goes to the end of its line here."""
        Path("s.json").write_text(snippets("experiments", "json")[0])
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "n=2,3", "--repeat", "1", "--out", "steps")
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "n", "count": 2}], "duration_ms": 1000, "workload": [{"per_minute": 300}]}))
        self.call(HANSE, "sim", "compare", "s.json", "--repeat", "1", "--out", "plain")
        headings = {str(file): ",".join(next(csv.reader(file.read_text().splitlines()))) for file in Path().glob("*/*.csv")}
        self.assertEqual(headings, COLUMNS)

    def test_a_sweep_may_include_the_loss_of_all_calls(self):
        scenario = json.loads(small(failed_max=100, call_timeout_ms=300)) | {"set": {"rate": 5, "loss": 0}}
        scenario["steps"].insert(1, {"do": "shape_link", "loss_permille": "${loss}"})
        Path("s.json").write_text(json.dumps(scenario))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "loss=0,1000", "--repeat", "1", "--out", "sweep")
        self.assertEqual([(run["ok"], run["calls"]) for run in rows("sweep/compare-runs.csv")], [("1", "5"), ("1", "0")])
        said = self.call(HANSE, "sim", "compare", "s.json", "--set", "loss=1000", "--vary", "rate=5,6", "--repeat", "1", status=1)
        self.assertIn("no call was answered", said)

    def test_no_cell_is_a_formula_and_no_heading_comes_twice(self):
        Path("s.json").write_text(json.dumps({**json.loads(small()), "set": {"rate": 1, "calls": "", "@x": ""}}))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "@x==1+1,-A1,-5", "--vary", "calls=+A1", "--repeat", "1")
        self.assertEqual([(run["variant"][:4], run["'@x"], run["calls_"], run["calls"]) for run in rows("compare-runs.csv")],
                         [("'@x=", value, "'+A1", "1") for value in ("'=1+1", "'-A1", "-5")])

    def test_the_guide_leads_to_a_picture(self):
        Path("servers.json").write_text(snippets("experiments", "json")[0])
        self.call(HANSE, *shlex.split(snippets("experiments", "sh")[1])[1:])
        self.assertIn('"title":"servers, seed 2"', Path("trace.html").read_text())

    def test_processes_are_compared_in_all_combinations(self):
        Path("s.json").write_text(small())
        self.call(HANSE, "sim", "compare", "s.json", "--processes", "--vary", "rate=2,4", "--vary", "steps.1.at_once=1",
                  "--repeat", "1")
        self.assertEqual([(run["variant"], run["calls"]) for run in rows("compare-runs.csv")],
                         [("rate=2 steps.1.at_once=1", "2"), ("rate=4 steps.1.at_once=1", "4")])

    def test_a_failed_run_is_named_and_the_others_go_on(self):
        Path("s.json").write_text(small())
        said = self.call(HANSE, "sim", "compare", "s.json", "--vary", 'steps.1.expect=["y"],["x"]', "--repeat", "1", status=1)
        self.assertIn("seed 1: load: bad_value: 5 of 5 calls failed", said)
        self.assertNotIn("±", said)  # one seed says nothing about the spread
        self.assertEqual([(run["ok"], run["p50_ms"] != "") for run in rows("compare-runs.csv")], [("0", False), ("1", True)])

    def interrupt_experiment(self):
        """Kills an experiment during its third run, which waits for the file "go". Returns its command."""
        scenario = json.loads(small())
        scenario["steps"].append({"do": "run", "command": "echo ${rate} >>begun; until [ ${rate} != 3 -o -e go ]; do sleep 0.1; done"})
        Path("s.json").write_text(json.dumps(scenario))
        words = HANSE, "sim", "compare", "s.json", "--processes", "--vary", "rate=1,2,3", "--repeat", "1"
        runner = self.start(*words, stderr=subprocess.DEVNULL)
        self.until(lambda: Path("begun").exists() and "3" in Path("begun").read_text())
        runner.kill()
        runner.wait()
        Path("go").touch()
        Path("begun").unlink()
        return words

    def test_an_experiment_that_was_killed_repeats_only_the_runs_that_are_not_whole_on_disk(self):
        words = self.interrupt_experiment()
        progress = Path("compare-progress.jsonl")
        first = json.loads(progress.read_text().splitlines()[0])
        progress.write_text(progress.read_text()[:-20])
        self.call(*words)
        self.assertEqual(Path("begun").read_text().split(), ["2", "3"])
        runs = rows("compare-runs.csv")
        self.assertEqual([run["calls"] for run in runs], ["1", "2", "3"])
        self.assertAlmostEqual(float(runs[0]["p50_ms"]), first["figures"]["p50_ms"], places=3)
        self.assertFalse(progress.exists())

    def test_a_changed_experiment_takes_no_earlier_result(self):
        words = self.interrupt_experiment()
        Path("s.json").write_text(Path("s.json").read_text().replace('["x"]', '["y"]'))
        self.call(*words)
        self.assertEqual(Path("begun").read_text().split(), ["1", "2", "3"])

    def test_an_experiment_that_goes_on_writes_the_same_files_as_one_without_a_break(self):
        Path("servers.json").write_text(snippets("experiments", "json")[0])
        words = HANSE, "sim", "compare", "servers.json", "--vary", "n=2", "--repeat", "2", "--out"
        self.call(*words, "whole")
        Path("broken/compare.csv").mkdir(parents=True)  # so the experiment fails after its last run
        self.call(*words, "broken", status=1)
        Path("broken/compare.csv").rmdir()
        self.assertEqual(self.call(*words, "broken").count("(from compare-progress.jsonl)"), 2)
        whole, broken = ({file.name: file.read_text() for file in Path(folder).iterdir()} for folder in ("whole", "broken"))
        self.assertEqual(whole, broken)

    def test_mistakes_are_found_before_the_first_run(self):
        Path("s.json").write_text(small())
        self.assertIn("rat: unknown key", self.call(HANSE, "sim", "compare", "s.json", "--vary", "rat=1,2", status=1))
        self.assertNotIn("seed 1", self.call(HANSE, "sim", "compare", "s.json", "--vary", "rate=1,0", status=1))
        self.assertIn("--vary takes", self.call(HANSE, "sim", "compare", "s.json", "--vary", "rate", status=2))


class Throughput(Case):
    def test_latency_is_plotted_against_throughput_with_a_curve_for_each_size(self):
        Path("s.json").write_text(next(text for text in snippets("experiments", "json") if "3*f+1" in text))
        self.call(HANSE, "sim", "compare", "s.json", "--vary", "f=1,2", "--vary", "rate=30,10", "--repeat", "1")
        plot = plots()["p50_ms-by-throughput"]
        self.assertEqual([[round(x) for x in line["x"]] for line in plot["lines"]], [[40, 120], [70, 210]])
        self.assertEqual({half for line in plot["lines"] for half in line["half_width"]}, {None})
        self.assertIn("no confidence interval", plot["caption"])

    def test_a_formula_that_is_wrong_is_refused(self):
        for formula, why in ("3*g", 'no variable "g"'), ("1/(f-1)", "undefined"), ("f+", "expected a number or a name"):
            self.refused(why, {"set": {"f": 1}, "nodes": [{"name": "n", "count": "${" + formula + "}"}], "steps": [{"do": "add"}]})

    def test_a_load_waits_as_long_as_its_calls_may_take(self):
        load = {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["hello"], "per_second": 1, "seconds": 1,
                "call_timeout_ms": 60000, "reliable": True}
        pause = {"do": "background", "name": "away", "steps": [{"do": "pause", "node": "b", "length_ms": 40000}]}
        report = self.run_scenario("sim", {"nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "steps": [{"do": "add"}, pause, load]})
        self.assertRegex(report["said"], r"1 calls, .* max 4\d\.?\d* s")


main()
