#!/usr/bin/env python3
"""`hanse new engine` writes a project that works for names that CMake, Python or a node already use."""

import json
import keyword
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

from lab import SOURCES, Lab, ok, run, said


class NewNames(Lab):
    def test_no_python_project_hides_a_module_or_is_named_like_a_keyword(self):
        source = (SOURCES / "apps/cli/new_command.cpp").read_text()
        listed = set(re.findall(r"\w+", re.search(r"python_names =(.*?);", source, re.S)[1]))
        taken = {name for name in {*sys.stdlib_module_names, *keyword.kwlist} if re.fullmatch("[a-z][a-z0-9_]*", name)}
        self.assertEqual(taken - listed, set())

    def test_python_projects_pass_their_tests(self):
        environment = {**os.environ, "PYTHONPATH": str(SOURCES / "apps/python"),
                       "HANSE_CLIENT_SOCKET": self.shared("a/data/client.sock")}
        for name in "class", "asyncio", "test", "counter", "a_" + "b" * 38:
            with self.subTest(name):
                ok("new", "engine", "--python", name)
                command = re.search(r"python3 (test_\S+)", Path(name, "README.md").read_text())[1]
                subprocess.run([sys.executable, command], cwd=name, env=environment, check=True)

    def test_no_plug_in_registers_a_type_that_every_node_has(self):
        types = re.search("there are: (.*)", said(run("engine", "spawn", "e", "--type", "none")))[1].split(", ")
        self.assertIn("counter", types)
        for name in types:
            ok("new", "engine", name)
            chosen = json.loads(Path(name, "config.json").read_text())["engines"][0]["type"]
            self.assertNotIn(chosen, types)
            self.assertIn(f'>("{chosen}")', Path(name, "plugin.cpp").read_text())

    def test_names_that_cannot_work_are_refused(self):
        for name in "hanse", "hk1x", "Greeter", "my-engine", "a__b", "1st", "":
            self.assert_refused("name", "new", "engine", name)
        self.assertEqual(os.listdir(), [])


if __name__ == "__main__":
    unittest.main()
