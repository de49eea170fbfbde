"""A deployed program runs unchanged in a scenario. Usage: run.sh HANSE deployed_test.py"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from kit import PROGRAM

LOTS = [{"name": "lots", "command": [sys.executable, "-B", str(pathlib.Path(__file__).resolve().parent / "deployed_program.py")]}]
NODES = [{"name": "farm", "engines": LOTS}, {"name": "shop", "engines": LOTS}]
BY_SETTING = {"domain": {"name": "food"}, "topics": [{"name": "recalls"}]}
BY_STEPS = [{"do": "add"}, {"do": "domain_create", "domain": "food", "introducers": ["farm"]},
            {"do": "domain_join", "domain": "food", "nodes": ["farm", "shop"]},
            {"do": "topic_create", "topic": "recalls", "domain": "food", "node": "farm"}]


def call(to, *body, **more):
    return {"do": "call", "from": "shop", "to": f"{to}/lots", "protocol": "lots/1.0", "body": body, "reliable": True, **more}


def recall(lot):
    return [call("farm", "recall", lot), {"do": "wait", "duration_ms": 5000}, call("shop", "recalled_by", lot, expect=["farm"])]


class Deployed(unittest.TestCase):
    def passes(self, runner, *words, **scenario):
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "food.json").write_text(json.dumps({"nodes": NODES, **scenario}))
            done = subprocess.run([os.path.abspath(PROGRAM), runner, *(words or ["run"]), "food.json"], cwd=folder, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_it_has_the_domain_and_the_topics_of_the_scenario(self):
        for runner in "sim", "cluster":
            with self.subTest(runner):
                self.passes(runner, **BY_SETTING, duration_ms=4000, steps=recall("7"))

    def test_it_has_a_domain_that_the_first_steps_set_up(self):
        for runner in "sim", "cluster":
            with self.subTest(runner):
                self.passes(runner, steps=BY_STEPS + recall("7"))

    def test_it_finds_them_again_after_crashes(self):
        self.passes("sim", "search", "--seeds", "10", "--listed-faults", **BY_SETTING, duration_ms=20_000,
                    faults=[{"do": "crash", "per_minute": 12}], steps=recall("7"))


if __name__ == "__main__":
    unittest.main()
