#!/usr/bin/env python3
"""A domain outlives its release, its owner and its introducer's disk. Usage: lasting_domains.py HANSE PREVIOUS_HANSE"""
import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

from scenario_kit import HANSE, Case, main, skip

PREVIOUS = os.path.abspath(sys.argv.pop(2))


class LastingDomains(Case):
    def run_as(self, program, name):
        return self.run_node(name, before=["sh", "-c", 'shift; exec "$0" "$@"', program])  # replaces today's program

    def found_lab(self, program, *members, has_old_form=False):
        """Starts the introducer gate and the members, and sets a value at each."""
        self.nodes = {}
        for name in ("gate", *members):
            with socket.create_server(("127.0.0.1", 0)) as free:  # the port stays over restarts
                address = f"tls://127.0.0.1:{free.getsockname()[1]}"
            self.make_node(name, listen=[address], log={"level": "error"})
            self.nodes[name] = self.run_as(program, name)
        self.call(program, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(program, "domain", "create", "--owner", "lab.key", "--name", "lab", "--out", "lab.json",
                  "--introducer", self.nodes["gate"].ready["ticket"])
        if has_old_form:  # the file as an earlier release wrote it
            file = json.loads(Path("lab.json").read_text().replace("blocklace/2", "blocklace/1"))
            Path("lab.json").write_text(json.dumps({**file, "signatures": []}))
            self.call(program, "domain", "sign", "lab.json", "--key", "lab.key")
        self.on("gate", "domain", "publish", "lab.json")
        for name in members:
            self.on(name, "domain", "join", "lab.json")
            self.on(name, "domain", "set", "lab", name, "was here")
        self.until(lambda: self.keys_at("gate") == sorted(members))

    def stop(self, name):
        self.nodes[name].terminate()
        self.nodes[name].wait()

    def restart_upgraded(self, name):
        self.stop(name)
        self.nodes[name] = self.run_as(HANSE, name)

    def keys_at(self, name):
        return self.on(name, "domain", "keys", "lab", status=None).split()

    def test_a_stored_domain_of_the_old_form_takes_new_versions_and_an_upgrade_keeps_its_values(self):
        self.found_lab(PREVIOUS, "ann", "bob", has_old_form=True)
        for name in ("gate", "ann"):
            self.restart_upgraded(name)
        self.call(HANSE, "domain", "create", "--replaces", "lab.json", "--owner", "lab.key", "--out", "next.json")
        self.assertIn("blocklace/1", self.on("gate", "domain", "publish", "next.json"))
        self.on("gate", "domain", "upgrade", "lab", "--key", "lab.key", "--out", "lab-2.json")
        self.until(lambda: "blocklace/2" in self.on("bob", "domain", "status", "lab"))
        self.on("bob", "domain", "erase", "lab", "ann")
        self.call(HANSE, "domain", "create", "--replaces", "lab.json", "--owner", "lab.key", "--out", "back.json")
        self.assertIn("cannot return", self.on("gate", "domain", "publish", "back.json", status=1))
        self.node("cy")
        self.on("cy", "domain", "join", "lab.json")
        self.until(lambda: self.keys_at("cy") == ["bob"])

    def test_a_second_domain_of_the_same_owner_does_not_replace_the_first(self):
        self.found_lab(HANSE, "ann")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "two", "--out", "two.json",
                  "--introducer", self.nodes["gate"].ready["ticket"])
        for node, command in ("gate", "publish"), ("ann", "publish"), ("ann", "join"):
            self.assertIn("--replaces", self.on(node, "domain", command, "two.json", status=1))
        self.assertEqual(self.keys_at("gate"), ["ann"])
        self.call(HANSE, "domain", "create", "--replaces", "lab.json", "--owner", "lab.key", "--name", "two", "--out", "next.json")
        shutil.copy("lab.psk", "next.psk")
        self.on("gate", "domain", "publish", "next.json")
        self.assertEqual(self.on("gate", "domain", "keys", "two").split(), ["ann"])

    def test_a_successor_inherits_and_a_watch_goes_on_there(self):
        self.found_lab(HANSE, "ann", "eve")
        self.on("gate", "domain", "promote", "lab", "ann", "--level", "5")
        self.on("gate", "domain", "expel", "lab", "eve")
        watch = self.start(HANSE, "--socket", "ann/data/control.sock", "domain", "watch", "lab", stdout=subprocess.PIPE)
        self.assertIn("was here", watch.stdout.readline())
        heir = json.loads(self.call(HANSE, "--json", "id", "new", "--no-passphrase", "--out", "heir.key"))["identity"]
        self.call(HANSE, "domain", "create", "--settings-of", "lab.json", "--owner", "heir.key", "--out", "heir.json")
        self.call(HANSE, "domain", "create", "--replaces", "lab.json", "--owner", "lab.key", "--successor", heir,
                  "--out", "last.json")
        for file in ("heir.json", "last.json"):
            self.on("gate", "domain", "publish", file)
        self.until(lambda: '"level":5' in self.on("ann", "--json", "domain", "status", heir, status=None).replace(" ", ""))
        self.on("gate", "domain", "set", heir, "news", "from the heir")
        self.assertTrue(any("from the heir" in line for line in watch.stdout))
        self.assertEqual(self.keys_at("ann"), ["ann", "eve", "news"])
        self.assertIn("expelled", self.on("eve", "domain", "join", "heir.json", "--psk-file", "lab.psk", status=1))

    def test_the_only_introducer_gets_the_domain_back_after_it_has_lost_its_disk(self):
        self.found_lab(HANSE, "ann")
        self.stop("gate")
        shutil.rmtree("gate/data")
        self.nodes["gate"] = self.run_as(HANSE, "gate")
        self.until(lambda: "ann" in self.on("gate", "peers"))
        self.on("gate", "domain", "publish", "lab.json")
        self.until(lambda: self.keys_at("gate") == ["ann"], seconds=30)  # members compare by themselves each minute

    def lose_disk_of_gate(self):
        self.stop("gate")
        shutil.rmtree("gate/data")
        self.nodes["gate"] = self.run_as(HANSE, "gate")
        self.assertRegex(self.on("gate", "domain", "publish", "lab.json"), "(?s)has lost its data.*domain import")

    def test_an_introducer_with_an_empty_disk_serves_nobody_until_it_has_the_history(self):
        self.found_lab(HANSE, "ann")
        self.on("ann", "domain", "export", "lab", "--out", "ann.news")
        self.stop("ann")
        self.lose_disk_of_gate()
        self.restart_upgraded("gate")
        self.assertIn("has lost its data", self.on("gate", "domain", "set", "lab", "ann", "never was", status=1))
        self.assertIn("has lost its data", self.on("gate", "domain", "keys", "lab", status=1))
        self.node("bob")
        self.assertIn("has lost its data", self.on("bob", "domain", "join", "lab.json", "--timeout", "4000", status=1))
        self.on("gate", "domain", "import", "ann.news")
        self.until(lambda: self.keys_at("bob") == ["ann"])

    def test_an_operator_can_let_an_introducer_with_an_empty_disk_begin_again(self):
        self.found_lab(HANSE)
        self.lose_disk_of_gate()
        self.on("gate", "domain", "assume-current", "lab")
        self.restart_upgraded("gate")
        self.node("bob")
        self.on("bob", "domain", "join", "lab.json")


if not os.access(PREVIOUS, os.X_OK):
    skip("there is no program of the previous release")
main()
