#!/usr/bin/env python3
"""Follows docs/guide/nat.md word for word, with the kernel's NAT. Usage: nat.py HANSE [TEST…]

Skipped (77) without namespaces or nftables. The namespaces have no way out. Their public addresses are of a retired range,
because nodes refuse the ranges for documentation.
"""
import importlib.util
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, enter_namespaces, main, need, skip, snippets

need("nft", "tc")
enter_namespaces()
NAT = """table ip home {
  chain outward { type nat hook postrouting priority 100; oifname wan masquerade %s; }
  chain inward { type filter hook input priority 0; iifname wan drop; }
}"""
if subprocess.run(["nft", "--check", "-f", "-"], input=NAT % "", text=True, check=False).returncode != 0:
    skip("this kernel has no NAT")

SERVE = "import socket; s = socket.create_server(('', 9000)); print(flush=True); s.accept()[0].sendall(bytes(%d))"
FETCH = "import socket; socket.create_connection(('relay.example.org', 9000)).makefile('rb').read()"
PROGRAM = """
import asyncio, sys, hanse

class Sums:
    def add(self, caller: str, a: int, b: int) -> int:
        return a + b

async def main():
    async with hanse.start(relay=sys.argv[1]) as node, hanse.connect(sys.argv[2]) as stranger:
        engine = await node.engine("sums/1.0", callers={"anybody": True})(Sums())
        print(await stranger.remote(engine.address, "sums/1.0").add(1, 2))

asyncio.run(main())
"""


class Nat(Case):
    def setUp(self):
        super().setUp()
        self.tickets = {}
        self.mount("-t", "tmpfs", "none", "/run")
        Path("hosts").write_text("192.88.99.1 relay.example.org\n")
        self.mount("--bind", "hosts", "/etc/hosts")
        self.env = {name: value for name, value in self.env.items() if not name.startswith(("HANSE_", "XDG_"))}
        self.env["PATH"] = f"{Path(HANSE).parent}:{self.env['PATH']}"
        self.machine("internet", "ip link add name switch type bridge; ip link set dev switch up")
        self.public("server", 1)

    def inside(self, machine, line):
        return "ip", "netns", "exec", machine, "env", f"HOME={self.work / machine}", "bash", "-ec", line

    def at(self, machine, line, **more):
        return self.call(*self.inside(machine, line), **more)

    def machine(self, name, line):
        self.call("ip", "netns", "add", name)
        self.at(name, "ip link set dev lo up; " + line)

    def public(self, name, number):
        self.machine(name, f"ip link add name wan type veth peer name port{number} netns internet;"
                           f"ip address add 192.88.99.{number}/24 dev wan; ip link set dev wan up")
        self.at("internet", f"ip link set dev port{number} master switch up")

    def home(self, name, number, ports):
        """Makes a laptop behind a router, whose NAT keeps ports, or chooses "random" ones."""
        router = name + "-router"
        self.public(router, number)
        self.machine(name, f"ip link add name eth0 type veth peer name lan netns {router};"
                           "ip address add 192.168.1.2/24 dev eth0; ip link set dev eth0 up; ip route add default via 192.168.1.1")
        self.at(router, "ip address add 192.168.1.1/24 dev lan; ip link set dev lan up; echo 1 >/proc/sys/net/ipv4/ip_forward")
        self.at(router, "nft -f -", input=NAT % ports)

    def enter(self, machine, line):
        """Types a line as a reader does, who pastes the ticket that its comment names and waits for names to arrive."""
        if owner := re.search(r"hticket1… +# of (\w+)", line):
            line = line.replace("hticket1…", self.tickets[owner[1]])
        line = line.split("  #")[0].strip()
        if not line.endswith("&"):
            self.until(lambda: "is known here" not in (said := self.at(machine, line + " || echo FAILED")) and self.passes(said))
            return
        node = self.start(*self.inside(machine, "exec " + line[:-1]), stdout=subprocess.PIPE)
        said = dict(row.split(None, 1) for row in iter(node.stdout.readline, "ready; stop with Ctrl-C\n") if row or self.fail(line))
        self.tickets[said["node"].strip()] = said["ticket"].strip()

    def passes(self, said):
        self.assertNotIn("FAILED", said)
        return True

    def follow_guide(self, ports):
        self.home("alice", 2, ports)
        self.home("bob", 3, ports)
        self.follow_snippets()

    def follow_snippets(self):
        for block in snippets("nat", "sh"):
            place, *lines = block.splitlines()
            for line in lines:
                self.enter(re.fullmatch(r"# on (?:the )?(\w+).*", place)[1], line)

    def run_new_node(self, machine, options):
        self.enter(machine, f"hanse node init --name {machine} --no-passphrase {options}")
        self.enter(machine, "hanse node run &")

    def ask(self, machine, words):
        return json.loads(self.at(machine, "hanse --json " + words))

    def link(self, machine, to):
        peer = next((p for p in self.ask(machine, "peers")["peers"] if p["name"] == to and p["connected"]), None)
        return peer and ("relayed" if peer["relayed"] else "direct")

    def relayed(self):
        return self.ask("server", "counters")["bundles"]["relayed"]

    def join_lab(self):
        self.at("alice", "hanse id new --no-passphrase --out owner.key; hanse domain psk --out lab.psk;"
                         f"hanse domain create --owner owner.key --name lab --auth psk --introducer {self.tickets['alice']} --out lab.json;"
                         "hanse domain publish lab.json --psk-file lab.psk")
        self.at("bob", f"hanse domain join {self.ask('alice', 'domain show lab.json')['ticket']} --psk-file lab.psk")

    def seconds_of_get(self, size):
        Path("file").write_bytes(os.urandom(size))
        capability = re.search(r"urn:eris:\w+", self.at("alice", "hanse put file --replicas 0"))[0]
        began = time.monotonic()
        self.at("bob", f"hanse get {capability} -o copy")
        seconds = time.monotonic() - began
        self.assertEqual(Path("copy").read_bytes(), Path("file").read_bytes())
        Path("copy").unlink()
        return seconds

    def seconds_of_tcp(self, size):
        self.start(*self.inside("server", f'exec {sys.executable} -c "{SERVE % size}"'), stdout=subprocess.PIPE).stdout.readline()
        began = time.monotonic()
        self.at("bob", f'{sys.executable} -c "{FETCH}"')
        return time.monotonic() - began

    def test_nats_that_keep_ports_allow_a_direct_link(self):
        self.follow_guide("")
        self.until(lambda: self.link("alice", "bob") == self.link("bob", "alice") == "direct", seconds=5)
        self.assertNotIn("circuit", self.at("alice", "hanse peers"))
        self.join_lab()
        before = self.relayed()
        self.seconds_of_get(1_000_000)
        self.assertEqual(self.relayed(), before)

    def test_two_laptops_of_one_home_use_its_network(self):
        self.home("alice", 2, "random")
        self.machine("bob", "ip link add name eth0 type veth peer name lan2 netns alice-router;"
                            "ip address add 192.168.1.3/24 dev eth0; ip link set dev eth0 up; ip route add default via 192.168.1.1")
        self.at("alice-router", "ip address flush dev lan; ip link add name home up type bridge; ip address add 192.168.1.1/24 dev home;"
                                "ip link set dev lan master home; ip link set dev lan2 master home up")
        self.follow_snippets()
        self.until(lambda: self.link("alice", "bob") == self.link("bob", "alice") == "direct", seconds=20)

    def test_everything_works_through_the_relay_if_nats_choose_random_ports(self):
        self.follow_guide("random")
        self.join_lab()
        self.at("alice", "hanse topic create --domain lab --name news; hanse topic keep news; hanse pub news --body '[\"hello\"]'")
        self.enter("bob", "hanse sub news --history 1 --count 1 | grep hello")
        self.enter("bob", "hanse send alice/echo --protocol echo/1.0 --body '[\"hi\"]' --reliable")
        for router in ("alice-router", "bob-router"):
            for device in ("wan", "lan"):
                self.at(router, f"tc qdisc add dev {device} root tbf rate 8mbit burst 32k latency 50ms")
        size = 6_000_000
        tcp = self.seconds_of_tcp(size)
        for _ in range(5):  # a busy machine may spoil a measurement
            print(f"a get through the relay has {(share := tcp / self.seconds_of_get(size)):.2f} of the rate of TCP")
            if share >= 0.7:
                break
        self.assertGreaterEqual(share, 0.7)
        self.assertEqual(self.link("alice", "bob"), "relayed")
        self.assertIn("circuit", self.at("alice", "hanse peers"))
        self.assertIn("NAT", self.at("alice", "hanse why bob/echo"))
        self.assertIn("because a NAT", self.at("alice", "hanse node doctor"))

    def test_strangers_need_only_a_ticket_or_an_address(self):
        self.enter("server", "hanse node init --name server --no-passphrase --relay-at relay.example.org")
        file = Path("server/.config/hanse/config.json")
        file.write_text(json.dumps(json.loads(file.read_text()) | {"relay": {"forwards": True, "serves_strangers": True}}))
        self.enter("server", "hanse node run &")
        self.home("bob", 2, "random")
        self.public("shop", 3)
        self.run_new_node("shop", "--public 192.88.99.3")
        if importlib.util.find_spec("msgpack"):
            Path("program.py").write_text(PROGRAM)
            said = self.at("bob", f"PYTHONPATH={ROOT}/apps/python {sys.executable} -B program.py {self.tickets['server']} "
                                  "shop/.config/hanse/data/client.sock")
            self.assertEqual(said, "3\n")
        self.run_new_node("bob", f"--relay {self.tickets['server']} --listen tls://127.0.0.1:0")
        self.assertNotIn("127.0.0.1", str(self.ask("bob", "node status")["addresses"]))
        self.public("bank", 4)
        self.run_new_node("bank", "--public 192.88.99.4:7000")
        self.enter("bank", f"hanse add {self.tickets['bob']}")
        self.enter("bank", "hanse ping bob")
        self.until(lambda: self.link("bank", "bob") == "direct")  # one public address is enough, whatever the NAT does

    def test_the_error_says_that_a_relay_is_missing(self):
        for name, number in (("alice", 2), ("bob", 3)):
            self.home(name, number, "")
            self.run_new_node(name, "--listen tls://192.168.1.2:0")
        self.enter("alice", f"hanse add {self.tickets['bob']}")
        self.assertIn("it needs a relay", self.at("alice", "hanse ping bob --timeout 500", status=1))

    def test_the_error_for_a_node_that_listens_on_loopback_leads_to_its_doctor(self):
        for name, number in (("alice", 2), ("bob", 3)):
            self.home(name, number, "")
            self.run_new_node(name, "")
        self.enter("alice", f"hanse add {self.tickets['bob']}")
        said = self.at("alice", "hanse ping bob --timeout 500", status=1)
        self.assertIn("run hanse node doctor there", said)
        self.assertNotIn("relay", said)
        for line in "hanse node doctor --strict", "hanse --json node doctor":  # it is no fault, as a restarted node dials out
            self.assertIn("needs a relay", self.at("bob", line))

    def test_a_relay_with_a_name_is_reached_by_both_versions_of_ip(self):
        if not Path("/proc/net/if_inet6").exists():
            self.skipTest("the kernel has no IPv6")
        Path("hosts").write_text("192.88.99.1 relay.example.org\n2a0f:ffff::1 relay.example.org\n")
        self.at("server", "ip address add 2a0f:ffff::1/64 dev wan nodad")
        self.public("old", 2)
        self.public("new", 3)
        self.at("new", "ip address del 192.88.99.3/24 dev wan; ip address add 2a0f:ffff::3/64 dev wan nodad")
        self.run_new_node("server", "--relay-at relay.example.org")
        for name in "old", "new":
            self.run_new_node(name, f"--relay {self.tickets['server']}")
            self.until(lambda name=name: self.link(name, "server") == "direct")
        said = self.at("new", "hanse node doctor --strict; echo passed", status=None)
        self.assertEqual("passed" in said, "!!" not in said, said)


if __name__ == "__main__":
    main()
