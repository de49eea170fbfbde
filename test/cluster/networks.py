#!/usr/bin/env python3
"""Nodes in networks and under clocks as they are. Usage: networks.py HANSE OTHER_CLOCK. Skipped (77) unless it can make
namespaces; all addresses are those of its own loopback."""
import socket
import stat
import sys
from pathlib import Path

from scenario_kit import HANSE, Case, enter_namespaces, main

enter_namespaces()
OTHER_CLOCK = Path(sys.argv.pop(2)).resolve()


class Networks(Case):
    def replace(self, file, text):
        Path(Path(file).name).write_text(text)
        self.mount("--bind", Path(file).name, file)

    def reaches(self, name, *options, schemes=("tls",), **config):
        """Starts a node, and checks that a new neighbour gets an answer from it."""
        node = self.node(name, schemes=schemes, **config)
        self.node("to-" + name, schemes=schemes, listen=[])
        self.on("to-" + name, "add", node.ready["ticket"])
        self.on("to-" + name, "ping", node.ready["identity"], *options)

    def test_container_networks_are_private(self):
        for address in ("240.10.0.1", "198.19.0.1"):
            self.call("ip", "address", "add", address + "/32", "dev", "lo")
            self.reaches(address, listen=[f"tls://{address}:0"])

    def test_both_wildcards_share_a_port_in_either_order(self):
        for port, hosts in ((7001, ["0.0.0.0", "[::]"]), (7002, ["[::]", "0.0.0.0"]), (7003, ["[::]"])):
            self.node(f"n{port}", listen=[f"tls://{host}:{port}" for host in hosts], advertise=[f"tls://127.0.0.1:{port}"])
            for host in ("127.0.0.1", "::1"):
                socket.create_connection((host, port)).close()

    def test_a_wildcard_dtls_listener_answers_from_the_address_that_was_dialled(self):
        self.reaches("b", schemes=["dtls"], listen=["dtls://0.0.0.0:7004"], advertise=["dtls://127.0.0.2:7004"])

    def test_an_ipv6_address_that_does_not_answer_does_not_hold_up_the_other(self):
        self.replace("/etc/hosts", "::1 dual\n127.0.0.1 dual\n")
        full = self.enterContext(socket.create_server(("::1", 7005), family=socket.AF_INET6, backlog=0))
        self.enterContext(socket.create_connection(full.getsockname()[:2]))  # further attempts get no answer
        self.assertEqual(socket.getaddrinfo("dual", 7005)[0][0], socket.AF_INET6)
        self.reaches("b", "--timeout", "8000", listen=["tls://127.0.0.1:7005"], advertise=["tls://dual:7005"])

    def test_datagrams_try_the_addresses_of_a_name_in_the_resolvers_order(self):
        self.replace("/etc/hosts", "127.0.0.2 two.test\nfd00::b two.test\n")
        self.assertEqual([found[4][0] for found in socket.getaddrinfo("two.test", 1, type=socket.SOCK_DGRAM)], ["127.0.0.2", "fd00::b"])
        self.reaches("b", "--timeout", "8000", schemes=["dtls"], listen=["dtls://127.0.0.2:7007"], advertise=["dtls://two.test:7007"])

    def test_a_silent_name_server_does_not_hold_up_a_stop(self):
        self.replace("/etc/resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        self.replace("/etc/nsswitch.conf", "passwd: files\nhosts: files dns\n")
        for scheme in ("tls", "dtls"):
            with socket.socket(type=socket.SOCK_DGRAM) as server:
                server.bind(("127.0.0.1", 53))
                server.settimeout(60)
                far = self.node("far-" + scheme, schemes=["tls", "dtls"], advertise=[f"{scheme}://far.test:7006"])
                near = self.node(scheme, schemes=[scheme], listen=[])
                self.on(scheme, "add", far.ready["ticket"])
                self.on(scheme, "ping", far.ready["identity"], "--timeout", "100", status=1)
                server.recv(512)
                near.terminate()
                self.assertEqual(near.wait(25), 0)  # before the resolver asks for the second time

    def test_a_node_follows_its_clock_after_sleep(self):
        shifted = ["env", f"LD_PRELOAD={OTHER_CLOCK}"]
        self.make_node("laptop")
        self.make_node("server")
        self.run_node("laptop", before=shifted)
        Path("clock_ahead_s").write_text("180")
        self.on("laptop", "add", self.run_node("server", before=shifted).ready["ticket"])
        self.until(lambda: self.echoes("laptop", "server"))

    def test_bundles_may_be_read_by_the_users_who_may_read_their_spool(self):
        far = self.node("far", schemes=["spool"], listen=[f"spool://{self.work}/far-spool"])
        for name, folder_mode, file_mode in (("shared", 0o770, 0o640), ("private", 0o700, 0o600)):
            spool = self.work / f"{name}-spool"
            spool.mkdir()
            spool.chmod(folder_mode)
            self.call("chgrp", "4242", spool)
            self.node(name, schemes=["spool"], listen=[f"spool://{spool}"])
            self.on(name, "add", far.ready["ticket"])
            self.call(HANSE, "--socket", f"{name}/data/control.sock", "send", far.ready["identity"], "--protocol",
                      "hanse.node/1.0", "--body", '["ping"]', "--any-security", "--timeout", "3600000")
            bundle = self.until(lambda spool=spool: next(spool.glob("*.bundle"), None)).stat()
            self.assertEqual(stat.S_IMODE(bundle.st_mode), file_mode)
            self.assertEqual(bundle.st_gid == 4242, name == "shared")


main()
