#!/usr/bin/env python3
"""A node that refuses another for its trust says so, and a get ends when all have answered. Usage: refusals.py HANSE [TEST…]"""
import os
import re
import socket
from pathlib import Path

from scenario_kit import HANSE, Case, main


class Nodes(Case):
    def start_node(self, name, **config):
        self.make_node(name, **config)
        with open(f"{name}/log", "w") as log:
            return self.run_node(name, stderr=log).ready


class Content(Nodes):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.start_node("a"), self.start_node("b")
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "owner.key")
        self.call(HANSE, "domain", "create", "--owner", "owner.key", "--name", "lab", "--introducer", self.a["ticket"],
                  "--out", "lab.json")
        self.on("a", "domain", "publish", "lab.json")
        self.on("b", "domain", "join", "lab.json")
        self.until(lambda: "hanse:" not in self.put("a", "--replicas", "1"))

    def put(self, node, *options):
        Path("file").write_bytes(os.urandom(50_000))
        return self.on(node, "put", "file", *options, status=None)

    def stored_at(self, node):
        return re.search(r"urn:eris:\w+", self.put(node, "--replicas", "0"))[0]

    def get(self, node, content, status):
        return self.on(node, "get", content, "--output", os.urandom(8).hex(), status=status)

    def set_trust(self, node, other, level):
        """Returns when the node's storage follows the new level."""
        self.on(node, "trust", other["identity"], str(level))
        self.until(lambda: ("hanse:" in self.put(node, "--replicas", "1")) == (level < 64))

    def test_a_member_with_too_little_trust_is_told_why_and_is_served_once_it_has_more(self):
        content = self.stored_at("b")
        self.set_trust("b", self.a, 63)
        reason = r"untrusted.*the member hk1\S+ gives this node less trust than serve_trust_min \(64\)(?s:.*)hanse trust"
        self.assertRegex(self.put("a", "--replicas", "1"), reason)
        self.assertRegex(self.get("a", content, 1), reason)
        Path("folder").mkdir()
        self.assertRegex(self.on("a", "put", "folder", "--replicas", "1", status=1), reason)
        self.assertRegex(Path("b/log").read_text(), "blocks_refused.*the trust 63")
        self.set_trust("b", self.a, 64)
        self.get("a", content, 0)

    def test_a_node_names_a_member_that_it_trusts_too_little_itself(self):
        content = self.stored_at("b")
        self.set_trust("a", self.b, 63)
        self.assertRegex(self.put("a", "--replicas", "1"), "this node gives the member .* the trust 63")
        self.assertRegex(self.get("a", content, 1), "this node gives the member .* the trust 63")

    def test_a_banned_member_is_told_why(self):
        content = self.stored_at("b")
        self.set_trust("b", self.a, 0)
        self.assertIn("has banned this one", self.put("a", "--replicas", "1"))
        self.assertIn("has banned this one", self.get("a", content, 1))

    def test_a_get_ends_when_all_members_have_said_that_they_lack_the_content(self):
        content = self.stored_at("b")
        self.on("b", "remove", content)
        said = self.call("timeout", "30", HANSE, "--socket", "a/data/control.sock", "get", content, "--output", "got", status=1)
        self.assertIn("not_found", said)  # a search that waits for silent members takes a minute


class Ports(Nodes):
    def test_a_node_with_the_port_0_returns_to_its_port_unless_that_is_in_use(self):
        def address_of_a_run():
            node = self.run_node("a")
            node.terminate()
            node.wait()
            return node.ready["addresses"][0]

        self.make_node("a", listen=["tls://127.0.0.1:0"])
        first = address_of_a_run()
        self.assertEqual(address_of_a_run(), first)
        with socket.create_server(("127.0.0.1", int(first.rpartition(":")[2]))):
            self.assertNotEqual(address_of_a_run(), first)


class Datagrams(Nodes):
    def test_a_banned_node_is_told_why(self):
        a = self.start_node("a", schemes=["dtls"], listen=[])
        b = self.start_node("b", schemes=["dtls"], listen=["dtls://127.0.0.1:0"], trust={a["identity"]: 0})
        self.on("a", "add", b["ticket"], status=None)
        self.until(lambda: "banned" in self.on("a", "ping", b["identity"], "--timeout", "2s", status=1), 20)
        self.assertRegex(Path("b/log").read_text(), "datagram_link_closed.*banned")


class Scenarios(Case):
    def test_a_scenario_with_strangers_admits_only_the_callers_that_a_node_has_added(self):
        call = {"do": "call", "protocol": "calculator/1.0", "body": ["add", 3, 4]}
        for runner in "sim", "cluster":
            self.run_scenario(runner, {
                "strangers": True, "defaults": {"engines": [{"name": "e", "type": "calculator"}]},
                "nodes": [{"name": "a"}, {"name": "b"}],
                "steps": [{"do": "add"}, {"do": "wait", "duration_ms": 1000},
                          {**call, "from": "b", "to": "a/e", "expect": [7]},
                          {**call, "from": "a", "to": "b/e", "expect_error": "permission_denied"}]})


main()
