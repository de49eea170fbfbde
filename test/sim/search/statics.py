#!/usr/bin/env python3
"""A run names the static variables that its plug-in has changed, and a search says when its failure does not repeat.

Usage: statics.py HANSE PLUGIN"""
import json
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import HANSE, Case, main

PLUGIN = sys.argv.pop(2)
WAIT = {"do": "wait", "duration_ms": 10}


def call(what, **more):
    return {"do": "call", "from": "client", "to": "server/desk", "protocol": "desk/1.0", "body": [what], **more}


def desk(*steps, plugin=PLUGIN):
    return {"defaults": {"config": {"plugins": [plugin]}}, "steps": [{"do": "add"}, *steps],
            "nodes": [{"name": "client"}, {"name": "server", "engines": [{"name": "desk", "type": "desk"}]}]}


class Statics(Case):
    def changed_by(self, scenario):
        [note] = self.run_scenario("sim", scenario)["notes"]
        return note.partition("has changed static variables: ")[2].partition(";")[0]

    def search(self, scenario, *options, status):
        Path("s.json").write_text(json.dumps(scenario))
        return self.call(HANSE, *options, "sim", "search", "s.json", "--seeds", "2", "--listed-faults", "--jobs", "1", status=status)

    def test_a_counter_that_survives_a_crash_is_named(self):
        steps = call("number"), {"do": "kill", "node": "server"}, {"do": "restart", "node": "server"}, {"do": "add"}, call("number", expect=[2])
        self.assertEqual(self.changed_by(desk(*steps)), "last_number")

    def test_a_variable_of_a_function_is_named_once_it_changes_after_its_initialisation(self):
        self.assertEqual(self.changed_by(desk(call("list"), WAIT, call("list"), call("global"))), "n, remember()::words")

    def test_constants_locks_and_the_variables_of_libraries_are_not_named(self):
        self.assertEqual(self.run_scenario("sim", desk(call("constant"), WAIT, call("constant")))["notes"], [])

    def test_a_stripped_plugin_still_shows_what_it_exports(self):
        if not shutil.which("strip"):
            self.skipTest("strip is not installed")
        self.call("strip", "-o", "stripped.so", PLUGIN)
        self.assertEqual(self.changed_by(desk(call("number"), call("global"), call("constant"), plugin="stripped.so")), "n")

    def test_processes_need_no_warning(self):
        self.assertEqual(self.run_scenario("cluster", desk(call("number")))["notes"], [])

    def test_a_search_names_them_too(self):
        self.assertRegex(self.search(desk(call("number")), status=0), "Note: in 2 runs, the plug-in .* has changed static variables: last_number")

    def test_a_search_says_when_its_failure_does_not_repeat(self):
        Path("file").touch()
        self.assertIn("This failure does not repeat", self.search(desk(call("take the file", expect=[0])), status=1))
        Path("file").touch()
        self.assertIn('"repeats":false', self.search(desk(call("take the file", expect=[0])), "--json", status=1).replace(" ", ""))
        self.assertNotIn("does not repeat", self.search(desk(call("take the file", expect=[1])), status=1))


main()
