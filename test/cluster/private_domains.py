#!/usr/bin/env python3
"""A private domain with nodes of the previous release and of this one. Usage: private_domains.py HANSE PREVIOUS_HANSE"""
import json
import os
import sys

from scenario_kit import HANSE, Case, main, skip

PREVIOUS = os.path.abspath(sys.argv.pop(2))


class PrivateDomains(Case):
    def node_of(self, program, name, **config):
        self.make_node(name, log={"level": "error"}, **config)
        return self.run_as(program, name)

    def run_as(self, program, name):
        return self.run_node(name, before=["sh", "-c", 'shift; exec "$0" "$@"', program])  # replaces today's program

    def status(self, node):
        return json.loads(self.on(node, "--json", "domain", "status", "lab"))["domains"][0]

    def found_domain(self, introducer, **config):
        gate = self.node_of(introducer, "gate", **config)
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "psk", "--out", "lab.psk")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--auth", "psk", "--out", "lab.json",
                  "--introducer", gate.ready["ticket"])
        self.on("gate", "domain", "publish", "lab.json", "--psk-file", "lab.psk")
        return gate

    def newcomers_join(self, introducer, newcomer):
        """One newcomer has the ticket. The other has the identity, and knows only a node outside of the domain."""
        hub = self.node("hub").ready["ticket"]
        self.found_domain(introducer, peers=[hub])
        lab = self.status("gate")

        self.node_of(newcomer, "invited")
        self.on("invited", "domain", "join", lab["ticket"], "--psk-file", "lab.psk")
        self.node_of(newcomer, "seeker", peers=[hub])
        found = json.loads(self.on("seeker", "--json", "domain", "find", lab["domain"]))
        self.on("seeker", "domain", "join", found["ticket"], "--psk-file", "lab.psk")

        members = ("gate", "invited", "seeker")
        self.until(lambda: all(self.status(name)["members"] == 3 for name in members))
        for name in members:
            self.on(name, "domain", "set", "lab", name, "was here")
        self.until(lambda: all(self.on(name, "domain", "keys", "lab").split() == list(members) for name in members))

    def test_todays_nodes_join_a_domain_of_the_previous_release(self):
        self.newcomers_join(introducer=PREVIOUS, newcomer=HANSE)

    def test_nodes_of_the_previous_release_join_a_domain_of_today(self):
        self.newcomers_join(introducer=HANSE, newcomer=PREVIOUS)

    def test_large_events_from_before_and_after_a_new_key_survive_an_upgrade(self):
        def restart(gate, program):
            gate.terminate()
            gate.wait()
            return self.run_as(program, "gate")

        def publish(letter):
            self.on("gate", "pub", "news", "--stdin", input=json.dumps([letter * 300_000]) + "\n")

        def history():
            said = self.call("timeout", "10", HANSE, "--socket", "gate/data/control.sock", "sub", "news", "--history", "9", "--count", "2", status=None)
            return [letter for letter in "xy" if letter * 300_000 in said]

        gate = self.found_domain(PREVIOUS)
        self.on("gate", "topic", "create", "--domain", "lab", "--name", "news")
        self.on("gate", "topic", "keep", "news")
        publish("x")
        self.call(HANSE, "domain", "psk", "--rotate", "lab.psk", "--overlap-hours", "0")
        gate = restart(gate, PREVIOUS)
        publish("y")
        self.assertEqual(history(), ["x", "y"])
        restart(gate, HANSE)
        self.assertEqual(history(), ["x", "y"])


if not os.access(PREVIOUS, os.X_OK):
    skip("there is no program of the previous release")
main()
