#!/usr/bin/env python3
"""Follows docs/guide/offline.md word for word, on switches without a router. Usage: sites.py HANSE [TEST…]

Skipped (77) without namespaces. The namespaces have no way out, so no announcement leaves them.
"""
import json
import re
import shutil
import subprocess
import time
from pathlib import Path

from scenario_kit import HANSE, Case, enter_namespaces, main, snippets

enter_namespaces()
CAMP = ("alice", "bob", "carol")
LAPTOPS = (*CAMP, "dave")


class Sites(Case):
    def setUp(self):
        super().setUp()
        self.pasted = {}
        self.mount("-t", "tmpfs", "none", "/run")
        self.env = {name: value for name, value in self.env.items() if not name.startswith(("HANSE_", "XDG_"))}
        self.env["PATH"] = f"{Path(HANSE).parent}:{self.env['PATH']}"
        self.call("ip", "netns", "add", "cables")
        for switch in ("room", "camp", "ship"):
            self.call("ip", "-n", "cables", "link", "add", "name", switch, "up", "type", "bridge", "mcast_snooping", "0")
        for name in LAPTOPS:
            Path(name).mkdir()
            self.call("ip", "netns", "add", name)
            self.at(name, f"ip link set dev lo up; ip link add name eth0 type veth peer name {name} netns cables")

    def inside(self, name, line):
        return "ip", "netns", "exec", name, "env", "-C", name, f"HOME={self.work / name}", f"USER={name}", "bash", "-ec", line

    def at(self, name, line, **more):
        return self.call(*self.inside(name, line), **more)

    def plug(self, names, switch, pattern):
        """Moves laptops to a switch. Each loses its addresses, and gets the one that `pattern` makes of its number."""
        for name in names:
            self.call("ip", "-n", "cables", "link", "set", "dev", name, "master", switch, "up")
            address = pattern.format(1 + LAPTOPS.index(name))
            self.at(name, f"ip link set dev eth0 addrgenmode none; ip address flush dev eth0; ip address add {address} dev eth0;"
                          "ip link set dev eth0 up")

    def enter(self, name, line):
        """Types a line as a reader does, who pastes what was printed before, and tries again until news have arrived."""
        line = re.sub(r"\S+…", lambda word: self.pasted[word[0]], line.split("  #")[0].strip())
        if line.endswith("&"):
            node = self.start(*self.inside(name, f"exec {line[:-1]} 2>log"), stdout=subprocess.PIPE)
            said = "".join(row or self.fail(line) for row in iter(node.stdout.readline, "ready; stop with Ctrl-C\n"))
        elif re.match("hanse (topic keep|domain get)", line):
            self.until(lambda: "FAILED" not in self.at(name, line + " || echo FAILED"))
            said = self.at(name, line)
        else:
            said = self.at(name, line)
        for start in ("hticket1", "hdomain1", "urn:eris:"):
            if word := re.search(start + r"\w+", said):
                self.pasted.setdefault(start + "…", word[0])
        for made in re.findall(r"--out (\S+\.(?:psk|sync))", line):
            for other in set(LAPTOPS) - {name}:
                shutil.copy(Path(name, made), other)
        return said

    def follow(self, *numbers):
        said = ""
        for number in numbers:
            place, *lines = snippets("offline", "sh")[number].splitlines()
            for name in LAPTOPS if place == "# on each laptop" else [place.split()[2]]:
                said += "".join(self.enter(name, line) for line in lines)
        return said

    def notes_at(self, name):
        said = self.at(name, "timeout 2 hanse --json sub notes --history 100 || true")
        return sorted(json.loads(line)["body"][0] for line in said.splitlines() if '"body"' in line)

    def follow_guide(self, in_room, at_camp):
        self.plug(LAPTOPS, "room", in_room)
        self.follow(0, 1, 2)
        self.plug(["dave"], "ship", "10.9.0.{}/24")
        self.plug(CAMP, "camp", at_camp)
        began = time.monotonic()
        said = self.follow(3, 4)
        print(f"the camp shares an event, a value and a file after {time.monotonic() - began:.1f} s")
        self.assertLess(time.monotonic() - began, 14)  # a link that waits for its silence to be noticed takes longer
        self.assertRegex(said, "(?s)we have arrived.*dry")
        self.until(lambda: "dry" in self.at("carol", "hanse domain get lab weather", status=None) and self.notes_at("carol"))
        self.assertNotIn("dry", self.at("dave", "hanse domain get lab weather", status=None))
        self.assertRegex(self.follow(5, 6, 7, 8), "(?s)we have arrived.*we sail on Monday.*west")
        for name in ("bob", "dave"):
            self.assertEqual(Path(name, "map.txt").read_text(), "north of the river\n")
        self.assertNotIn(b"Monday", Path("dave/to-camp.sync").read_bytes())
        self.assertIn("0 changes of members and values, 0 events", self.at("carol", "hanse domain import to-camp.sync"))

    def test_laptops_share_at_a_camp_by_files_and_then_online(self):
        self.follow_guide("192.168.1.{}/24", "169.254.7.{}/16")
        self.at("dave", "hanse pub notes --body '[\"we are back\"]'")
        self.plug(LAPTOPS, "room", "192.168.2.{}/24")
        for name in LAPTOPS:
            self.until(lambda name=name: self.notes_at(name) == ["we are back", "we have arrived", "we sail on Monday"])

    def test_link_local_addresses_of_ipv6_are_enough(self):
        if not Path("/proc/net/if_inet6").exists():
            self.skipTest("this kernel has no IPv6")
        self.follow_guide("fd00:1::{}/64", "fe80::{}/64")

    def test_a_newcomer_joins_although_the_introducer_has_a_new_address(self):
        self.plug(LAPTOPS, "room", "192.168.1.{}/24")
        self.follow(0, 1)
        self.plug(["alice", "bob"], "camp", "10.3.0.{}/24")
        self.enter("bob", "hanse domain join hdomain1… --psk-file lab.psk")
        self.assertIn("bob", self.at("alice", "hanse domain members lab"))

    def test_the_setting_is_enough_for_nodes_that_exist(self):
        self.plug(["alice", "bob"], "room", "192.168.1.{}/24")
        for name in ("alice", "bob"):
            self.enter(name, "hanse node init --name $USER --no-passphrase")
            self.enter(name, "hanse node run --lan &")
        self.until(lambda: "bob" in self.at("alice", "hanse peers"))

    def test_events_that_have_expired_at_another_site_hold_up_no_later_ones(self):
        self.plug(LAPTOPS, "room", "192.168.1.{}/24")
        self.follow(0, 1, 2)
        self.plug(["dave"], "ship", "10.9.0.{}/24")
        self.at("alice", "hanse topic keep notes --age 1s; hanse pub notes --body '[\"old\"]'")
        self.until(lambda: '"events":0' in self.at("alice", "hanse --json topic show notes").replace(" ", ""))  # once others have it
        self.plug(["alice"], "camp", "10.3.0.{}/24")
        self.at("alice", "hanse topic keep notes --age 30d; hanse pub notes --body '[\"new\"]'")
        self.enter("alice", "hanse domain export lab --out a.sync")
        self.at("dave", "hanse domain import a.sync")
        self.assertIn("new", self.at("dave", "timeout 60 hanse sub notes --no-wait-for-replicas --history 1000000 --count 1", status=None))

    def test_a_file_that_is_cut_short_gives_what_is_sound(self):
        self.plug(LAPTOPS, "room", "192.168.1.{}/24")
        self.follow(0, 1, 2)
        self.plug(["dave"], "ship", "10.9.0.{}/24")
        self.follow(3)
        self.at("alice", f"hanse domain export lab --content {self.pasted['urn:eris:…']} --out whole")
        Path("dave/cut").write_bytes(Path("alice/whole").read_bytes()[:-600])
        self.assertIn("cut short", self.at("dave", "hanse domain import cut", status=1))
        self.assertIn("dry", self.at("dave", "hanse domain get lab weather"))
        self.until(lambda: self.notes_at("dave") == ["we have arrived"])  # a new log first asks the others, which are away


main()
