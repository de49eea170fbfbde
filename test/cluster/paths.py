#!/usr/bin/env python3
"""Paths that drop large packets, and networks with only link-local addresses. Usage: paths.py HANSE [TEST…]

Skipped (77) without namespaces. The namespaces have no way out.
"""
import json
import os
from pathlib import Path

from scenario_kit import HANSE, Case, enter_namespaces, main

enter_namespaces()


class Machines(Case):
    """The machines `a` and `b` each have a switch, and a tunnel joins the two switches. Each machine runs the node of its name."""

    def setUp(self):
        super().setUp()
        self.mount("-t", "tmpfs", "none", "/run")
        self.call("ip", "netns", "add", "switch")
        self.ip("switch", "link add name tunnel-a type veth peer name tunnel-b")
        for name in "ab":
            self.ip("switch", f"link add name near-{name} up type bridge mcast_snooping 0",
                    f"link set dev tunnel-{name} master near-{name} up")
            self.call("ip", "netns", "add", name)

    def ip(self, machine, *lines):
        for line in lines:
            self.call("ip", "-n", machine, *line.split())

    def plug(self, machine, interface, address):
        self.ip(machine, f"link add name {interface} gso_max_segs 1 type veth peer name to-{machine} netns switch")
        self.ip("switch", f"link set dev to-{machine} master near-{machine} up")
        self.configure(machine, interface, address)

    def configure(self, machine, interface, address):
        self.ip(machine, f"link set dev {interface} addrgenmode none", f"address add {address} dev {interface}",
                f"link set dev {interface} up")

    def start_node(self, name, **config):
        self.make_node(name, **config)
        with open(f"{name}/log", "w") as log:
            return self.run_node(name, before=("ip", "netns", "exec", name), stderr=log)


class LargePackets(Machines):
    def setUp(self):
        super().setUp()
        for number, name in enumerate("ab", 1):
            self.plug(name, "eth0", f"10.9.0.{number}/24")
        limits = {"heartbeat_ms": 1000}
        self.start_node("a", listen=["tls://10.9.0.1:7480"], limits=limits)
        self.ticket = self.start_node("b", listen=["tls://10.9.0.2:7480"], limits=limits).ready["ticket"]

    def drop_large_packets(self):
        """A switch sends no ICMP."""
        self.ip("switch", "link set dev tunnel-a mtu 1280", "link set dev tunnel-b mtu 1280")

    def echoes_bytes(self, count):
        text = os.urandom(count // 2).hex()
        return text in self.on("a", "send", "b/e", "--protocol", "echo/1.0", "--body", json.dumps([text]), "--expect-reply",
                               "--timeout", "3s", status=None)

    def findings(self, node):
        found = json.loads(self.on(node, "--json", "node", "doctor", status=None))["findings"]
        return [finding["says"] for finding in found if finding["about"] == "mtu"]

    def test_both_nodes_change_to_small_packets_and_say_so(self):
        self.drop_large_packets()
        self.on("a", "add", self.ticket, status=None)
        self.until(lambda: self.echoes_bytes(4000))
        self.assertTrue(self.echoes_bytes(100_000))
        for node, other in ("a", "b (10.9.0.2)"), ("b", "a (10.9.0.1)"):
            self.assertEqual(self.findings(node), [f"the path to {other} drops large packets, so this node sends small ones"])
            self.assertIn("large_packets_lost", Path(node, "log").read_text())

    def test_a_path_that_narrows_under_long_messages_is_used_again(self):
        """No short packet follows the lost ones here, so only a second connection can tell this from an outage."""
        self.on("a", "add", self.ticket)
        self.until(lambda: self.echoes_bytes(100_000))
        self.drop_large_packets()
        self.until(lambda: self.echoes_bytes(100_000), 120)

    def test_an_outage_that_meets_a_large_message_is_no_black_hole(self):
        self.on("a", "add", self.ticket)
        self.until(lambda: self.echoes("a", "b"))
        self.ip("switch", "link set dev to-b nomaster")
        self.assertFalse(self.echoes_bytes(4000))
        self.until(lambda: "link_closed" in Path("a/log").read_text())
        self.ip("switch", "link set dev to-b master near-b")
        self.until(lambda: self.echoes_bytes(4000))
        self.assertEqual(self.findings("a") + self.findings("b"), [])


class LinkLocalAddresses(Machines):
    """Both machines have an eth0, but only that of `b` leads to its switch."""

    def setUp(self):
        if not Path("/proc/net/if_inet6").exists():
            self.skipTest("this kernel has no IPv6")
        super().setUp()
        self.ip("a", "link add name eth0 type veth peer name nowhere", "link set dev nowhere addrgenmode none up")
        self.configure("a", "eth0", "fe80::a/64 nodad")
        self.plug("a", "wlan0", "fe80::a/64 nodad")
        self.plug("b", "eth0", "fe80::b/64 nodad")

    def check_reached(self, address, advertised, **config):
        b = self.start_node("b", listen=[address], **config).ready
        self.start_node("a", listen=[], **config)
        self.on("a", "add", b["ticket"])
        self.on("a", "ping", b["identity"])
        self.assertIn(f'"{advertised}"', self.on("b", "--json", "node", "status"))

    def test_a_zone_stays_on_the_machine_that_wrote_it(self):
        self.check_reached("tls://[fe80::b%eth0]:7480", "tls://[fe80::b]:7480")

    def test_a_listener_needs_no_zone_if_only_one_interface_has_its_address(self):
        self.check_reached("tls://[fe80::b]:7480", "tls://[fe80::b]:7480")

    def test_datagrams_use_link_local_addresses_too(self):
        self.ip("a", "link delete dev eth0")
        self.check_reached("dtls://[fe80::b%eth0]:7480", "dtls://[fe80::b]:7480", schemes=["dtls"])

    def test_a_listener_with_a_zone_is_announced_in_its_network(self):
        self.start_node("a", listen=["tls://[fe80::a%wlan0]:7480"], lan="auto")
        self.start_node("b", listen=["tls://[fe80::b]:7480"], lan="auto")
        self.until(lambda: self.echoes("a", "b"))

    def test_an_address_that_fits_no_single_interface_is_refused_with_a_remedy(self):
        for number, (host, said) in enumerate((("fe80::a", "name one, as in [fe80::a%eth0]"),
                                               ("fe80::a%eth7", "no network interface eth7"),
                                               ("fe80::c", "no network interface has the link-local address fe80::c"))):
            self.make_node(f"n{number}", listen=[f"tls://[{host}]:7480"])
            self.assertIn(said, self.call("ip", "netns", "exec", "a", HANSE, "node", "run", f"n{number}/config.json", status=1))


main()
