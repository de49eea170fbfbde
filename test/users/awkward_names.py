#!/usr/bin/env python3
"""Feeds awkward names through every output: terminal, JSON, CSV, XML, SVG, manifests and advice for a shell.

Other people's parsers read the outputs. Each name arrives unchanged or visibly escaped, or it is refused.
"""

import csv
import json
import os
import re
import subprocess
import unittest
from pathlib import Path
from xml.dom import minidom

from lab import Lab, Node, answer, new_key, ok, run, said, write

PRINTABLE = ["my report", "it's \"so\"", "a$(touch MARK)`touch MARK`;$HOME", "<b>&amp;]]>", "Zoë 🚀 \\udc80\\", "*?[x]{y}%s@"]
CONTROLS = ["x\x1b[31m\x07", "two\nlines\r\t", "\x7f\x9b31m\u202e\uffff"]
TEXTS = PRINTABLE + CONTROLS
NOT_UTF8 = os.fsdecode(b"caf\xe9 \xf0\x9f")
PATHS = TEXTS + [NOT_UTF8]


class AwkwardNames(Lab):
    def show(self, *words):
        """Runs a command for a terminal, which may refuse the name."""
        result = run(*words)
        self.assert_harmless_on_a_terminal(result)
        return result

    def tearDown(self):
        self.assertEqual(list(Path(self.work).rglob("MARK")), [])

    def test_paths_come_back_unchanged_in_json_and_harmless_on_a_terminal(self):
        for name in PATHS:
            with self.subTest(ascii(name)):
                self.assertEqual(self.show("id", "show", name).returncode, 1)
                self.assertIn(name, json.loads(run("--json", "id", "show", name).stdout)["error"]["detail"])
                self.assertEqual(answer("id", "new", "--no-passphrase", "--out", name)["file"], name)
                self.assertEqual(self.show("domain", "psk", "--out", name + ".psk").returncode, 0)

    def test_commands_that_the_program_suggests_work_in_a_shell(self):
        for name in PRINTABLE:
            with self.subTest(name):
                advice = re.search("next +hanse node run (.*)", ok("node", "init", name, "--no-passphrase"))[1]
                subprocess.run(["sh", "-c", "test -f " + advice], check=True)
                advice = re.search("next +(cd .*) && cmake -B", ok("new", "engine", "e", "--out", name + "/e"))[1]
                subprocess.run(["sh", "-c", advice + " && test -f CMakeLists.txt"], check=True)

    def test_files_and_directories_keep_their_names(self):
        for name in PATHS:
            os.makedirs("tree/" + name)
            write(f"tree/{name}/{name}", name)
            os.symlink("x", f"tree/{name}.link")
        capability = self.show("put", "tree").stdout.decode().strip()
        self.show("get", capability, "-o", NOT_UTF8)
        for name in PATHS:
            self.assertEqual(Path(NOT_UTF8, name, name).read_bytes(), os.fsencode(name))

    def test_a_node_works_in_a_folder_of_any_name(self):
        folder = NOT_UTF8 + "\x1b@\n"
        os.mkdir(folder)
        os.chdir(folder)
        node = Node("n/")
        self.addCleanup(lambda: node.stop())
        self.assertEqual(node.ready["name"], "n")
        there = "--socket", node.socket
        ok("domain", "psk", "--out", "k.psk")
        new_key("owner.key")
        ok("domain", "create", "--owner", "owner.key", "--auth", "psk", "--introducer", node.ready["ticket"], "--out", "d.json")
        ok(*there, "domain", "publish", "d.json", "--psk-file", "k.psk")
        ok(*there, "engine", "spawn", "e", "--type", "echo")
        ok(*there, "engine", "export", "e", "--out", folder)
        ok(*there, "engine", "import", folder)
        self.assertEqual(answer(*there, "node", "backup", "copy/")["directory"], os.getcwd() + "/copy/")
        ok("node", "restore", "copy/", "restored/")
        for command in "status", "doctor", "reload":
            self.assertEqual(self.show(*there, "node", command).returncode, 0)
        node.stop()
        node = Node("n")
        self.assertEqual(answer(*there, "domain", "status")["domains"][0]["role"], "member")
        self.assertNotRegex(Path("n/log").read_bytes(), b"not_restored|unreadable")

    def test_names_of_nodes_domains_and_topics_are_kept_or_refused(self):
        for i, name in enumerate(PATHS):
            with self.subTest(ascii(name)):
                new_key(f"{i}.key")
                node = self.show("node", "init", f"n{i}", "--no-passphrase", "--name", name)
                domain = self.show("domain", "create", "--owner", f"{i}.key", "--name", name,
                                   "--introducer", self.ticket, "--out", f"{i}.json")
                topic = self.show("topic", "create", "--key", f"{i}.key", "--domain", "lab", "--name", name)
                value = self.show("domain", "put", "lab", name, name)
                self.show("send", name, "--protocol", name, "--body", "[]")
                self.show("ping", name)
                self.show(name)
                if name in PRINTABLE:
                    self.assertEqual([r.returncode for r in (node, domain, topic, value)], [0] * 4)
                if name == NOT_UTF8:
                    for result in node, domain, topic, value:
                        self.assertIn("UTF-8", said(result))
                if node.returncode == 0:
                    self.assertEqual(json.loads(Path(f"n{i}/config.json").read_text())["name"], name)
                if domain.returncode == 0:
                    self.assertEqual(answer("domain", "show", f"{i}.json")["name"], name)
                if topic.returncode == 0:
                    self.assertIn(name, [t["name"] for t in answer("topic", "list")["topics"]])
        self.show("topic", "list")
        minidom.parseString(ok("domain", "graph", "lab"))

    def test_messages_and_events_are_harmless_on_a_terminal(self):
        body = json.dumps(["".join(TEXTS)])
        reply = self.show("send", "echo", "--protocol", "echo/1.0", "--body", body, "--expect-reply")
        self.assertEqual(json.loads(reply.stdout), json.loads(body))
        ok("pub", "news", "--body", body)
        event = self.show("sub", "news", "--history", "1", "--count", "1").stdout.decode()
        self.assertEqual(json.loads(event.split(" ", 2)[2]), json.loads(body))

    def test_a_comparison_writes_valid_csv_and_svg(self):
        scenario = {"name": "".join(TEXTS), "nodes": [{"name": "n", "count": 2}], "duration_ms": 200, "workload": [{"do": "send"}]}
        self.assertEqual(self.show("sim", "run", write("s.json", json.dumps(scenario)), "--report", "r.json").returncode, 0)
        json.loads(Path("r.json").read_text())
        variants = [write("".join(names) + ".json", "{}") for names in (PRINTABLE, CONTROLS, NOT_UTF8)]
        self.assertEqual(self.show("sim", "compare", *variants, "--scenario", "s.json", "--seeds", "2").returncode, 0)
        with open("compare.csv", newline="", errors="surrogateescape") as table:
            self.assertEqual({row["variant"] for row in csv.DictReader(table)}, set(variants))
        json.loads(Path("compare-plots.json").read_text())

    def test_a_cluster_writes_valid_reports_and_manifests(self):
        everything = "".join(TEXTS)
        scenario = {"name": everything, "nodes": [{"name": "a", "config": {"name": "$(HANSE_SOCKET) \"$x\""}}],
                    "steps": [{"do": "domain_create", "domain": "../" + PRINTABLE[2], "introducers": ["a"], "name": "<&>"}]}
        file = write(NOT_UTF8, json.dumps(scenario))
        result = self.show("cluster", "run", file, "--report", "r.json", "--junit", "r.xml")
        self.assertEqual(result.returncode, 0, said(result))
        self.assertIn(everything, json.loads(Path("r.json").read_text()).values())
        minidom.parse("r.xml")
        for form in "--kubernetes", "--compose":
            self.assertEqual(self.show("cluster", "export", file, form, form[2:]).returncode, 0)
            self.assertIn("$$(HANSE_SOCKET)", json.dumps(json.loads(Path(form[2:]).read_text())))
        self.assertEqual(list(Path().glob("*.ticket")), [])

    def test_numbers_mean_what_they_look_like(self):
        someone = new_key("key")
        for written, meant in ("010", 10), ("08", 8), ("0", 0), ("000", 0), ("+7", 7), ("0x10", 16):
            self.assertEqual(answer("trust", someone, written)["trust"], meant)
        write("s.json", '{"nodes": [{"name": "n"}], "duration_ms": 100}')
        self.assertIn("seed 10,", ok("sim", "run", "s.json", "--seed=010"))
        for written in "-1", "", "1.5", "1,000", "18446744073709551616":
            self.assert_refused("--seed", "sim", "run", "s.json", "--seed", written)
        self.assert_refused("--interval", "top", "--interval", "nan")

    def test_a_tilde_in_a_configuration_is_the_home_folder(self):
        os.environ["HOME"] = os.getcwd()
        node = Node("n", data_dir="~/data")
        node.stop()
        self.assertEqual(node.socket, os.getcwd() + "/data/control.sock")
        os.mkdir("n/~")
        os.rename("data", "n/~/data")  # where release 0.2 has put it
        node = Node("n")
        node.stop()
        self.assertEqual(node.socket, os.getcwd() + "/n/~/data/control.sock")


if __name__ == "__main__":
    unittest.main()
