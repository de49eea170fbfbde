#!/usr/bin/env python3
"""Matplotlib draws a plot for each figure of an experiment, by a script that the user may edit. Usage: plots.py HANSE"""
import json
import subprocess
from pathlib import Path
from xml.etree import ElementTree

from scenario_kit import ECHO, HANSE, Case, main, plots, skip, snippets

SUCCESS = {"name": "success", "formula": "calls / (calls + failures)"}
ONE = "--repeat", "1"


def loaded(*figures, **keys):
    load = {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "per_second": "${rate}", "seconds": 2,
            "failed_max": 100, "call_timeout_ms": 100}
    return {"set": {"rate": 5, "session_ms": 1000}, "nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "signatures": "cheap",
            "steps": [{"do": "add"}, load], "figures": figures, **keys}


def texts_in(picture):
    return {"".join(text.itertext()).strip() for text in ElementTree.parse(picture).iterfind(".//{*}text")}


class Experiment(Case):
    def compare(self, scenario, *options, **more):
        Path("s.json").write_text(json.dumps(scenario))
        self.said = self.call(HANSE, "sim", "compare", "s.json", *options, **more)
        return plots() if Path("compare-plots.json").exists() else None


class Choices(Experiment):
    def test_a_legend_and_an_axis_have_words_and_handy_units(self):
        plot = self.compare(loaded(), "--vary", "rate=2,4", "--vary", "session_ms=90000,86400000", *ONE)["p99_ms"]
        self.assertEqual([line["label"] for line in plot["lines"]], ["session = 1.5 min", "session = 24 h"])
        self.assertEqual((plot["x"]["label"], plot["y"]["label"]), ("rate", "99th percentile of latency (ms)"))
        plot = self.compare(loaded(), "--vary", "session_ms=600000,3600000,86400000", *ONE)["calls"]
        self.assertEqual((plot["x"]["label"], plot["x"]["scale"], plot["lines"][0]["x"]), ("session (min)", "log", [10, 60, 1440]))

    def test_the_axis_of_a_share_ends_at_one_although_its_interval_goes_on(self):
        faults = [{"do": "crash", "from": "b", "per_minute": 30, "length_ms": [100, 900]}]
        plot = self.compare(loaded(SUCCESS, faults=faults, duration_ms=2000), "--repeat", "3")["success"]
        self.assertGreater(plot["lines"][0]["y"][0] + plot["lines"][0]["half_width"][0], 1.1)
        self.assertEqual(plot["y"]["range"], [-0.03, 1.03])
        self.assertIn("Some intervals go on", plot["caption"])

    def test_a_scenario_sets_labels_ranges_and_the_legend(self):
        style = {"labels": {"success": "Lookups", "session_ms": "Mean session", "rate": "Load", "rate=2": "idle", "sucess": "?"},
                 "ranges": {"success": [0.5, 1], "session_ms": [0, 5000]}, "legend": "lower left"}
        plot = self.compare(loaded(SUCCESS, plot=style), "--vary", "session_ms=1000,2000", "--vary", "rate=2,4", *ONE)["success"]
        self.assertEqual([(plot[axis]["label"], plot[axis]["range"]) for axis in "xy"], [("Mean session (s)", [0, 5]), ("Lookups", [0.5, 1])])
        self.assertEqual(([line["label"] for line in plot["lines"]], plot["legend"]), (["idle", "Load = 4"], "lower left"))
        self.assertEqual([line.split('"')[3] for line in self.said.splitlines() if line.startswith('Note: "plot"')], ["sucess"])

    def test_a_number_with_a_label_is_no_place_on_an_axis(self):
        plot = self.compare(loaded(SUCCESS, plot={"labels": {"session_ms=0": "no churn"}}), "--vary", "session_ms=30000,0", *ONE)["success"]
        self.assertEqual(plot["categories"], ["session = 30 s", "no churn"])

    def test_a_variable_has_its_label_also_if_a_variant_sets_it(self):
        plot = self.compare(loaded(SUCCESS, plot={"labels": {"rate": "Load"}}), "set.rate=2", "set.rate=4", *ONE)["success"]
        self.assertEqual(plot["x"]["label"], "Load")

    def test_a_wrong_style_is_refused_before_the_first_run(self):
        for style, text in [({"ranges": {"calls": [1, 0]}}, "lower and the upper end"), ({"ranges": [0, 1]}, "expected an object"),
                            ({"legend": "top"}, "upper left"), ({"lables": {}}, "unknown key")]:
            self.assertIsNone(self.compare(loaded(plot=style), status=1))
            self.assertIn(text, self.said)


class Drawing(Experiment):
    def setUp(self):
        super().setUp()
        del self.env["HANSE_PLOTS"]

    def test_the_guide_leads_to_a_picture_with_its_labels(self):
        scenario = json.loads(snippets("experiments", "json")[0]) | json.loads(snippets("experiments", "json")[3])
        drawn = self.compare(scenario, "--vary", "n=2,3", "--repeat", "2")
        self.assertEqual({file.name for file in Path("compare-plots").iterdir()}, {f"{name}.svg" for name in drawn})
        self.assertLessEqual({"Servers", "Share of answered calls", "2", "3"}, texts_in("compare-plots/success.svg"))
        self.assertLessEqual({"calls per second", "crash", "Servers = 2"}, texts_in("compare-plots/calls_per_second-over-time.svg"))

    def test_another_run_keeps_the_edits_of_the_script_and_removes_only_its_own_old_pictures(self):
        self.compare(loaded(SUCCESS), *ONE)
        script = Path("compare-plots.py")
        script.write_text(edited := script.read_text().replace('plot["title"]', '"My title"'))
        for name in "mine.svg", "success.pdf":
            Path("compare-plots", name).touch()
        self.compare(loaded({**SUCCESS, "name": "answered"}), *ONE)
        self.assertEqual(script.read_text(), edited)
        self.assertIn("My title", texts_in("compare-plots/answered.svg"))
        self.assertEqual([Path("compare-plots", name).exists() for name in ("mine.svg", "success.svg", "success.pdf")], [True, False, False])

    def test_names_appear_as_they_are(self):
        Path("json.py").write_text("raise SystemExit('this is not the module')")
        self.compare(loaded(SUCCESS, name="$a_{ $ <b> \x1b\uffff", set={"rate": 5, "w": ""}), "--vary", r"w=$x^$,\y", *ONE)
        self.assertLessEqual({"w = $x^$", r"w = \y"}, texts_in("compare-plots/success.svg"))

    def test_without_matplotlib_the_tables_are_written_and_the_command_says_how_to_get_the_plots(self):
        Path("hidden").mkdir()
        Path("hidden/sitecustomize.py").write_text("import sys; sys.path[:] = [p for p in sys.path if not p.endswith('-packages')]")
        self.env["PYTHONPATH"] = str(Path("hidden").resolve())
        self.compare(loaded(SUCCESS), *ONE)
        self.assertRegex(self.said, "they need matplotlib; install it .* and run `python3 ./compare-plots.py`")
        self.assertEqual([Path(name).exists() for name in ("compare-runs.csv", "compare-plots")], [True, False])
        del self.env["PYTHONPATH"]
        self.call(PYTHON, "compare-plots.py", "pdf")
        self.assertTrue(Path("compare-plots/success.pdf").read_bytes().startswith(b"%PDF"))

    def test_a_broken_script_is_reported(self):
        Path("compare-plots.py").write_text("import sys; print(5000 * 'x', file=sys.stderr); print(colour)")
        self.compare(loaded(SUCCESS), *ONE)
        self.assertIn("their script has failed: NameError: name 'colour' is not defined", self.said)

    def test_a_published_experiment_has_a_picture(self):
        self.call(HANSE, "sim", "reproduce", "gossipsub", "--nodes", "100")
        self.assertIn("deliveries, %", texts_in("gossipsub.svg"))


PYTHON = next((python for python in ("python3", "/usr/bin/python3")
               if subprocess.run(["env", python, "-c", "import matplotlib"], capture_output=True, check=False).returncode == 0), None)
if not PYTHON:
    skip("matplotlib is not installed")
main()
