#!/usr/bin/env python3
"""A drawn project is the same on a host as here, and no result outlives a change of its files.
Usage: run.sh HANSE ../projects.py HANSE. Skipped (77) without sshd, or unless it can make namespaces."""
import json
from pathlib import Path

from host_kit import HOSTS, HostCase
from project_kit import Project, read_book
from scenario_kit import HANSE, enter_namespaces, for_each_seed, main, need

need("sshd", "ssh", "ssh-keygen")
enter_namespaces()

SEARCH = "sim", "search", "s.json", "--seeds", "1", "--listed-faults"
COMPARE = "sim", "compare", "s.json", "--repeat", "2"


@for_each_seed(2)
class Projects(HostCase):
    maxDiff = None

    def draw_project(self, draw):
        """Returns the project, and the options that name its data."""
        project = Project(draw, self.work, self.env["PYTHONPATH"])
        self.env["PYTHONPATH"] = ":".join(project.python_path)
        Path("s.json").write_text(json.dumps({
            "nodes": [{"name": "a", "engines": [{"name": "idle", "command": project.command}]}],
            "steps": [{"do": "call", "from": "a", "to": "a/idle", "protocol": "idle/1.0", "body": ["ping"]}]}))
        return project, [f"--copy={name}" for name in project.copies]

    def assert_saw(self, view):
        seen = read_book()
        self.assertTrue(seen, "the program has not run")
        for name in view:
            with self.subTest(name):
                self.assertEqual([look[name] for look in seen], [view[name]] * len(seen))

    def draws_a_program_sees_on_a_host_what_it_sees_here(self, draw):
        project, copies = self.draw_project(draw)
        view = project.view(self.env)
        self.assertNotIn("Error", json.dumps(view))
        for words in ("cluster", "run", "s.json"), (*draw.choice([SEARCH, COMPARE]), "--shards", "1", "--out", project.out):
            with self.subTest(words[1]):
                self.call(HANSE, *words, "--hosts", HOSTS, *copies)
                self.assert_saw(view)

    def draws_shards_are_repeated_and_not_merged_exactly_if_their_files_have_changed(self, draw):
        project, copies = self.draw_project(draw)
        words = draw.choice([SEARCH, COMPARE])

        def run_shard(number, status=0):
            junit = ["--junit", f"{project.out}/{number}.xml"] * (words is SEARCH)
            return self.call(HANSE, *words, "--shards", "2", "--shard", number, "--out", project.out, *junit, *copies, status=status)

        def merge(status):
            return self.call(HANSE, "sim", "merge", project.out, status=status)
        view = project.view(self.env)
        for number in "01":
            run_shard(number)
            self.assert_saw(view)
        with self.subTest("no change"):
            merge(0)
            run_shard("0")
            self.assertEqual(read_book(), [])
        for _ in range(4):
            how = project.change()
            before, view = view, project.view(self.env)
            for option in list(copies):  # a command that names a removed file is refused, and its user then leaves the file out
                if not (named := Path(option.removeprefix("--copy="))).exists():
                    self.assertIn(f"{named.name}: No such file", run_shard("0", status=1), how)
                    copies.remove(option)
            run_shard("0")
            with self.subTest(how):
                if view == before:
                    read_book()
                    continue
                self.assert_saw(view)
                self.assertIn("differ in", merge(1))


main()
