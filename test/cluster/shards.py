#!/usr/bin/env python3
"""Searches and experiments run in shards, go on after a break, and merge into one result. Usage: shards.py HANSE"""
import json
import re
import shutil
from pathlib import Path
from xml.etree import ElementTree

from scenario_kit import HANSE, main, snippets
from shard_kit import ShardCase, calls, runs_in, tables


def case_in(file):
    suites = ElementTree.parse(file).getroot()
    [case] = suites.iter("testcase")
    return (suites.get("failures"), suites.get("errors")), case[0].tag, case[0].get("message")


class Searches(ShardCase):
    def setUp(self):
        super().setUp()
        Path("s.json").write_text(json.dumps(calls()))

    def shard(self, number, *more, seeds=1, status=0):
        return self.summary("search", "s.json", "--seeds", str(seeds), "--shards", "2", "--shard", str(number), *more, status=status)

    def test_a_shard_that_goes_on_makes_the_runs_of_the_search_alone(self):
        for more in [], ["--listed-faults"]:
            words = "search", "s.json", "--seeds", "3" if more else "14", *more
            alone = self.summary(*words)
            shard = *words, "--shards", "2", "--shard", "0"
            Path("shard-0-of-2.json").unlink(missing_ok=True)
            with self.holding_back("shard-0-of-2.json"):
                process = self.start(HANSE, "sim", *shard, "--jobs", "1")
            self.until(lambda: runs_in("shard-0-of-2.jsonl") == alone["seeds"])
            process.kill()
            process.wait()
            Path("shard-0-of-2.json").unlink()
            runs = Path("shard-0-of-2.jsonl")
            lines = runs.read_text().splitlines(keepends=True)
            runs.write_text("".join(lines[:-2]) + lines[-2][:-20])
            self.assertIn(f"after {len(lines) - 2} finished runs", self.call(HANSE, "sim", *shard))
            self.assertIn("had ended before", self.call(HANSE, "sim", *shard))
            self.assertEqual(self.summary(*shard) | {"seconds": 0}, alone | {"seconds": 0})
            self.assertFalse(runs.exists())

    def test_a_merge_passes_only_with_all_shards_and_adds_up_their_counts(self):
        self.assertIn("all shards are missing", self.call(HANSE, "sim", "merge", ".", status=1))
        second = self.shard(1, "--junit", "one.xml", seeds=3)
        self.assertEqual(case_in("one.xml"), (("0", "0"), "system-out", None))
        merged = self.summary("merge", ".", "--junit", "all.xml", status=1)
        self.assertEqual((merged["verdict"], merged["missing_shards"]), ("interrupted", [0]))
        self.assertEqual(case_in("all.xml"), (("0", "1"), "error", "missing shards: 0; run them, and merge again"))
        first = self.shard(0, seeds=3)
        self.assertNotEqual(first["faults"], second["faults"])
        merged = self.summary("merge", ".")
        self.assertEqual((merged["verdict"], merged["seeds"], merged["checked"]["calls"]),
                         ("passed", 6, first["checked"]["calls"] + second["checked"]["calls"]))

    def test_the_failure_of_one_shard_fails_the_merge_and_repeats_from_its_result_alone(self):
        Path("s.json").write_text(json.dumps(calls() | {"steps": [{"do": "add"}, {
            "do": "assert", "node": "a", "of": "status", "value": "/name", "equals": "z"}]}))
        self.shard(1, "--out", "job", "--junit", "one.xml", status=1)
        Path("kept").mkdir()
        shutil.move("job/shard-1-of-2.json", "kept")
        shutil.rmtree("job")
        merged = self.summary("merge", "kept", "--junit", "all.xml", status=1)
        self.assertEqual((merged["verdict"], merged["missing_shards"]), ("failed", [0]))
        for file in "one.xml", "all.xml":
            self.assertEqual(case_in(file), (("1", "0"), "failure", merged["reason"]))
        self.assertIn("FAILED", self.call(HANSE, "sim", "run", merged["failure"]["file"], status=1))
        self.assertTrue(Path(merged["failure"]["picture"]).exists())

    def test_an_event_that_one_shard_has_reached_counts_for_all(self):
        Path("s.json").write_text(json.dumps(calls() | {"sometimes": ["elected"]}))
        for number in 0, 1:
            self.shard(number, status=1)
        self.assertEqual(self.summary("merge", ".", status=1)["reason"], "no seed has reached elected")
        result = json.loads(Path("shard-1-of-2.json").read_text())
        result["summary"].update(never=[], verdict="passed", reason="")
        Path("shard-1-of-2.json").write_text(json.dumps(result))
        self.assertEqual(self.summary("merge", ".")["verdict"], "passed")

    def test_shards_of_different_work_are_neither_skipped_nor_merged(self):
        self.shard(0)
        self.shard(1, "--set", "n=2")
        self.assertIn("differ in the scenario", self.call(HANSE, "sim", "merge", ".", status=1))
        self.shard(1)
        self.summary("merge", ".")
        result = json.loads(Path("shard-1-of-2.json").read_text())
        for damaged in "{", "[]", json.dumps(result | {"shard": 2}), json.dumps(result | {"summary": {}}):
            Path("shard-1-of-2.json").write_text(damaged)
            self.assertIn("is damaged", self.call(HANSE, "sim", "merge", ".", status=1))

    def test_a_merge_refuses_the_result_of_a_shard_that_could_not_start_again(self):
        for number in 0, 1:
            self.shard(number)
        for mistake in ["search", "t.json"], ["search", "s.json", "--sedes", "1"], ["search", "s.json", "--seeds", "x"], ["compare", "t.json"]:
            self.summary("merge", ".")
            self.assertNotIn("ended", self.call(HANSE, "sim", *mistake, "--shards", "2", "--shard", "1", status=None))
            self.assertIn("shard-1-of-2.json is stale", self.call(HANSE, "sim", "merge", ".", status=1))
            self.assertIn("had ended before", self.call(HANSE, "sim", "search", "s.json", "--seeds", "1", "--shards", "2", "--shard", "1"))

    def test_a_merge_refuses_results_whose_scenario_has_changed(self):
        for number in 0, 1:
            self.shard(number, "--out", "results")
        Path("s.json").write_text("// a comment\n" + Path("s.json").read_text())
        self.assertIn("s.json has changed", self.call(HANSE, "sim", "merge", "results", status=1))
        shutil.copytree("results", "archive/results")
        self.summary("merge", "archive")
        for number in 0, 1:
            self.shard(number, "--out", "results")
        self.summary("merge", "results")

    def test_a_shard_begins_anew_when_its_data_or_a_module_on_the_path_has_changed(self):
        Path("lib").mkdir()
        self.env["PYTHONPATH"] = "lib"
        words = HANSE, "sim", "search", "s.json", "--seeds", "1", "--shards", "2", "--shard", "0", "--copy", "data"
        for changed in "data", "lib/rules.py", "data":
            with open(changed, "a", encoding="utf-8") as file:
                file.write("# more\n")
            self.assertIn("has ended", self.call(*words))
            self.assertIn("had ended before", self.call(*words))
        Path("lib/rules.py").write_text("")
        self.shard(1, "--copy", "data")
        self.assertIn("differ in the file lib/rules.py", self.call(HANSE, "sim", "merge", ".", status=1))

    def test_the_results_in_a_copied_folder_are_no_change_of_the_work(self):
        Path("data").mkdir()
        for shard in "01":
            self.call(HANSE, "sim", "search", "s.json", "--seeds", "1", "--shards", "2", "--shard", shard, "--copy", ".", "--out", "data")
        self.assertIn("no failure", self.call(HANSE, "sim", "merge", "data"))

    def test_a_shard_without_a_valid_number_is_refused(self):
        words = HANSE, "sim", "search", "s.json", "--shards", "4"
        self.assertIn("needs --shard", self.call(*words, status=2))
        self.assertIn("from 0 to 3", self.call(*words, "--shard", "4", status=2))
        for number in "4", "-1", "1x":
            self.env["SLURM_ARRAY_TASK_ID"] = number
            self.assertIn(f"SLURM_ARRAY_TASK_ID is {number},", self.call(*words, status=2))

    def test_the_pods_and_the_matrix_of_the_guide_make_all_shards(self):
        Path("s.json").rename("servers.json")
        job, workflow = (text.replace("minutes", "seeds").replace("60", "1") for text in snippets("shards", "yaml"))
        search, merge = re.findall("run: (.*)", workflow)
        for number in "01":
            self.call("sh", "-c", search.replace("${{ matrix.shard }}", number) + f"/shard-{number}")
        for self.env["JOB_COMPLETION_INDEX"] in "23":
            self.call(*json.loads(re.search("command: (.*)", job)[1]))
        self.assertIn("servers: 4 seeds", self.call("sh", "-c", merge))
        self.assertEqual(case_in("results/search.xml")[0], ("0", "0"))


class Experiments(ShardCase):
    WORDS = "compare", "s.json", "--vary", "n=1,2", "--repeat", "2"

    def test_the_merge_writes_the_files_of_one_machine_and_marks_those_that_lack_shards(self):
        Path("s.json").write_text(json.dumps(calls() | {"links": [{"latency_ms": [2, 50]}]}))
        whole = self.summary(*self.WORDS, "--out", "whole")
        for number, seeds in ("1", 0), ("2", 1), ("3", 1), ("0", 1):  # of five shards, the first has no run
            self.summary(*self.WORDS, "--shards", "5", "--shard", number, "--out", "parts")
            self.assertEqual(self.summary("merge", "parts", status=1)["seeds"], seeds)
        self.assertIn("INCOMPLETE, missing shards: 4", tables("parts")["compare-plots.json"])
        self.summary(*self.WORDS, "--shards", "5", "--shard", "4", "--out", "parts")
        self.assertEqual(self.summary("merge", "parts")["figures"], whole["figures"])
        self.assertEqual(tables("parts"), tables("whole"))

    def test_the_scenario_may_come_from_a_pipe(self):
        self.call(HANSE, "sim", "compare", "/dev/stdin", "--repeat", "1", input=json.dumps(calls()))

    def test_a_run_that_fails_in_a_shard_fails_the_merge(self):
        Path("s.json").write_text(json.dumps(calls(failed_max=0) | {"links": [{"latency_ms": 1}]}))
        for number, status in ("0", 0), ("1", 1):
            self.summary("compare", "s.json", "--vary", "links.0.latency_ms=1,200", "--repeat", "1", "--shards", "2",
                         "--shard", number, status=status)
        self.assertIn("FAILED: links.0.latency_ms=200, seed 1", self.call(HANSE, "sim", "merge", ".", status=1))


main()
