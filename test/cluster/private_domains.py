#!/usr/bin/env python3
"""A private domain with nodes of the previous release and of this one. Usage: private_domains.py HANSE PREVIOUS_HANSE"""
import json
import os
import shutil
import sys
from pathlib import Path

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

    def found_by_default(self, *introducers, options=()):
        """Starts a domain with `domain create` and `publish` as the guide shows them, and returns what the first printed."""
        tickets = [self.node(name, log={"level": "debug", "file": "log"}).ready["ticket"] for name in introducers]
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        made = self.call(HANSE, "--json", "domain", "create", "--owner", "lab.key", "--name", "lab", "--out", "lab.json",
                         *(word for ticket in tickets for word in ("--introducer", ticket)), *options)
        self.on(introducers[0], "domain", "publish", "lab.json")
        return json.loads(made)["ticket"]

    def test_a_new_domain_admits_only_the_invited_and_shows_its_key_nowhere(self):
        invitation = self.found_by_default("gate")
        self.node("ann")
        self.assertIn("bad_proof", self.on("ann", "domain", "join", self.status("gate")["ticket"], status=1))
        self.on("ann", "domain", "join", invitation)
        self.node("bob", domains=[{"advert": self.on("ann", "domain", "invite", "lab").strip()}])
        self.until(lambda: self.status("gate")["members"] == 3)
        shown = [Path(file).read_text() for file in ("lab.json", "gate/log")]
        for words in (("node", "status"), ("node", "doctor"), ("domain", "status", "lab"), ("domain", "members", "lab")):
            shown += [self.on(name, "--json", *words, status=None) for name in ("gate", "bob")]
        self.assertNotRegex("".join(shown), "hinvite1|" + Path("lab.psk").read_text().split()[-1])

    def test_a_key_for_an_open_domain_is_refused(self):
        self.found_by_default("gate", options=("--auth", "none"))
        self.call(HANSE, "domain", "psk", "--out", "lab.psk")
        self.assertIn("open to everybody", self.on("gate", "domain", "publish", "lab.json", "--psk-file", "lab.psk", status=1))

    def test_a_rotated_key_takes_effect_at_each_introducer_that_gets_it(self):
        old_invitation = self.found_by_default("gate", "door")
        shutil.copy("lab.psk", "door.psk")
        self.on("door", "domain", "publish", "lab.json", "--psk-file", "door.psk")
        rotated = json.loads(self.on("gate", "--json", "domain", "psk", "--rotate", "lab.psk"))
        door = json.loads(self.on("door", "--json", "node", "status"))["identity"]
        self.assertEqual([i["identity"] for i in rotated["domains"][0]["needed_by"]], [door])
        shutil.copy("lab.psk", "door.psk")
        self.on("gate", "domain", "publish", old_invitation)
        self.node("ann")
        self.assertIn("bad_proof", self.on("ann", "domain", "join", old_invitation, status=1))
        self.on("ann", "domain", "join", self.on("door", "domain", "invite", "lab").strip())

    def test_an_introducer_without_a_key_file_takes_a_rotated_key_from_an_invitation_and_never_goes_back(self):
        old_invitation = self.found_by_default("gate", "door")
        self.on("door", "domain", "join", old_invitation)
        self.assertIn("passes the key on", self.on("gate", "domain", "psk", "--rotate", "lab.psk"))
        new_invitation = self.on("gate", "domain", "invite", "lab").strip()
        for invitation in new_invitation, old_invitation:
            self.on("door", "domain", "join", invitation)
        self.on("gate", "node", "stop")
        self.node("ann")
        self.assertIn("bad_proof", self.on("ann", "domain", "join", old_invitation, status=1))
        self.node("bob")
        self.on("bob", "domain", "join", new_invitation)

    def test_an_introducer_that_cannot_read_its_key_file_admits_nobody_until_it_can(self):
        invitation = self.found_by_default("gate")
        os.chmod("lab.psk", 0o644)
        self.node("ann")
        self.assertIn("timed_out", self.on("ann", "domain", "join", invitation, "--timeout", "2000", status=1))
        self.until(lambda: "psk_file_unreadable" in Path("gate/log").read_text())
        os.chmod("lab.psk", 0o600)
        self.until(lambda: self.status("ann")["role"] == "member")

    def test_a_member_without_the_new_key_reads_the_large_events_of_one_without_the_old(self):
        """The topic's only log replica has the old key alone, and the newcomer the new key alone."""
        self.found_domain(HANSE)
        shutil.copy("lab.psk", "old.psk")
        self.node("keeper")
        self.on("keeper", "domain", "join", "lab.json", "--psk-file", "old.psk")
        self.on("keeper", "topic", "create", "--domain", "lab", "--name", "news")
        self.on("keeper", "topic", "keep", "news")
        self.on("gate", "domain", "psk", "--rotate", "lab.psk")
        shutil.copy("lab.psk", "new.psk")
        Path("new.psk").write_text(Path("lab.psk").read_text().splitlines()[1])
        self.node("newcomer")
        self.on("newcomer", "domain", "join", "lab.json", "--psk-file", "new.psk")
        self.until(lambda: "news" in self.on("newcomer", "topic", "list"))
        self.on("newcomer", "pub", "news", "--stdin", input=json.dumps(["x" * 300_000]) + "\n")
        said = self.call("timeout", "30", HANSE, "--socket", "keeper/data/control.sock", "sub", "news", "--history", "9", "--count", "1", status=None)
        self.assertTrue("x" * 300_000 in said, said[:500])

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
