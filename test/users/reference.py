#!/usr/bin/env python3
"""The reference has the settings, requests and scenario keys that the program knows, and no others. Usage: reference.py HANSE

The program lists what it knows whenever it refuses an unknown word. scripts/reference writes what a schema tells.
"""

import json
import re
import socket
import subprocess
import unittest
from pathlib import Path

from lab import HANSE, SOURCES, Lab, ok, run, said, write

UNKNOWN = "zzzzzzzz"  # unlike any known word, so that the program suggests none


def section(page, heading=""):
    """Returns a page of the reference, or what it has under one heading."""
    text = (SOURCES / f"docs/reference/{page}.md").read_text()
    return text.split(f"\n## {heading}\n")[1].split("\n## ")[0] if heading else text


def rows(text):
    """Returns the cells of all rows of tables that begin with a name."""
    return [line[1:].split("|") for line in text.splitlines() if line.startswith("| `")]


def names_in(text):
    return {name for code in re.findall("`([^`\n]+)`", text) for name in re.findall(r"[\w$-]+", code)}


def listed_in(message):
    return {name for names in re.findall("known here: (.*)", message) for name in re.split(", | or ", names)}


def refusal_at(path, **request):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(path))
        connection.sendall(json.dumps(request).encode() + b"\n")
        with connection.makefile() as lines:
            return json.loads(lines.readline())["error"]["detail"]


class Reference(Lab):
    def test_the_generated_parts_are_up_to_date(self):
        done = subprocess.run([SOURCES / "scripts/reference", "--check", HANSE], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_settings_of_a_domain(self):
        def known(settings):
            return listed_in(said(run("domain", "create", "--owner", self.shared("owner.key"), "--out", "d.json",
                                      "--config", write("settings.json", json.dumps(settings)))))

        table = {key.strip(" `"): names_in(form) for key, form, *_ in rows(section("domains", "Settings"))}
        self.assertEqual(set(table), known({UNKNOWN: 0}))
        for key, value in ("protocols", {UNKNOWN: 0}), ("permissions", {UNKNOWN: 0}), ("instances", [{UNKNOWN: 0}]):
            self.assertLessEqual(known({key: value}) or {UNKNOWN}, table[key], key)

    def test_the_node_serves_exactly_the_requests_of_the_catalogue(self):
        requests = json.loads(ok("node", "requests"))["requests"]
        requests = [request for request in requests if request["command"] != "agent"]  # only a test cluster's node has it
        self.assertEqual(sorted(request["command"] for request in requests),
                         sorted(listed_in(refusal_at(self.node.socket, command=UNKNOWN))))
        for request in requests:
            known = listed_in(refusal_at(self.node.socket, command=request["command"], **{UNKNOWN: 0}))
            self.assertEqual(known - {"command"}, {field["key"] for field in request["arguments"]["fields"]}, request["command"])

    def test_the_requests_of_the_client_socket(self):
        documented = re.search("may use these commands(.*?)all other commands", section("clients"), re.S)[1]
        known = listed_in(refusal_at(Path(self.node.socket).with_name("client.sock"), command=UNKNOWN))
        self.assertEqual(names_in(documented), known)
        self.assertEqual({r["command"] for r in json.loads(ok("node", "requests"))["requests"] if r["audience"] == "programs"}, known)

    def test_the_faults_of_scenarios(self):
        known = json.loads(ok("cluster", "schema"))["properties"]["faults"]["items"]["properties"]["do"]["anyOf"][0]["enum"]
        table = section("scenarios", "Faults").split("| what happens |")[1].split("\n\n")[0]
        self.assertEqual({name for names, *_ in rows(table) for name in names_in(names)}, set(known))

    def test_the_invariants_of_the_simulator(self):
        refusal = said(run("sim", "run", write("s.json", json.dumps({"nodes": [{"name": "a"}], "expect": [UNKNOWN]}))))
        table = section("simulator").split("| invariant |")[1].split("\n\n")[0]
        self.assertEqual({name for names, *_ in rows(table) for name in names_in(names)},
                         set(re.search(r"invariants \((.*?)\)", refusal)[1].split(", ")))


if __name__ == "__main__":
    unittest.main()
