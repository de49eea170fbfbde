"""The ports, connects and limits of hanse::remoting, between processes of harbour.cpp. Usage: harbour.py HANSE HARBOUR"""
import contextlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import Case, enter_namespaces, main, until

enter_namespaces()
HARBOUR = Path(sys.argv.pop(2)).resolve()


def in_thread(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


def pump(source, sink):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)


class Harbour(Case):
    def process(self, *options):
        log = tempfile.TemporaryFile("w+")
        self.addCleanup(log.close)
        started = self.start(HARBOUR, "--hanse.own-peers=secret:known to the whole harbour", "--caf.scheduler.max-threads=2", *options,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        started.log = log
        return started

    def do(self, process, command):
        print(command, file=process.stdin, flush=True)
        return process.stdout.readline().strip()

    def server(self, *commands, options=()):
        server = self.process(*options)
        for command in commands:
            self.assertEqual(self.do(server, command), "ok", command)
        return server

    def end(self, process):
        """Returns its log. The exit code also says that each thread has told the hooks of its end."""
        process.stdin.close()
        self.assertEqual(process.wait(60), 0)
        process.log.seek(0)
        return process.log.read()

    def listen(self, port):
        listener = socket.create_server(("127.0.0.1", port))
        self.addCleanup(listener.close)
        return listener

    def forward(self, port, to):
        def serve(listener):
            with contextlib.suppress(OSError):
                while near := listener.accept()[0]:
                    self.addCleanup(near.close)
                    far = socket.create_connection(("127.0.0.1", to))
                    self.addCleanup(far.close)
                    in_thread(pump, near, far)
                    in_thread(pump, far, near)

        listener = self.listen(port)
        self.addCleanup(listener.shutdown, socket.SHUT_RDWR)
        in_thread(serve, listener)

    def client_of_a_pier(self, *options):
        self.server("publish 7000 a", options=options)
        client = self.process(*options)
        self.assertEqual(self.do(client, "visit 7000"), "a")
        return client

    def test_a_closed_port_can_be_opened_again(self):
        server = self.server("publish 7000 a", "unpublish 7000 a", "open 7000", "close 7000", "publish 7000 b 0.0.0.0")
        self.assertEqual(self.do(self.process(), "visit 7000"), "b")
        for command in "unpublish 0 b", "publish 7000 c":
            self.assertEqual(self.do(server, command), "ok")
        self.assertEqual(self.do(self.process(), "visit 7000"), "c")

    def test_a_port_in_use_keeps_its_actor(self):
        server, client, addresses = self.server(), self.process(), ["", "0.0.0.0", "127.0.0.1"]
        for port, (first, second) in enumerate(((a, b) for a in addresses for b in addresses), 7000):
            self.assertEqual(self.do(server, f"publish {port} a {first}"), "ok")
            self.assertIn("cannot_open_port", self.do(server, f"publish {port} b {second}"), (first, second))
            self.assertEqual(self.do(client, f"visit {port}"), "a")

    def test_unpublish_closes_a_port_at_all_its_addresses(self):
        self.server("publish 7000 a 127.0.0.1", "publish 7000 a 127.0.0.2", "unpublish 7000 a")
        self.assertIn("cannot_connect_to_node", self.do(self.process(), "connect 7000"))

    def test_the_port_that_accepts_a_connection_decides_which_actor_it_finds(self):
        server = self.server("publish 7000 a 127.0.0.1", "publish 7001 b 127.0.0.2", "publish 7002 c 127.0.0.1")
        self.forward(7001, 7000)
        self.forward(7003, 7002)
        for client in self.process(), server:
            self.assertEqual([self.do(client, f"visit {port}") for port in (7001, 7003, 7000, 7002)], ["a", "c", "a", "c"])
        self.assertEqual(self.end(server), "")

    def test_the_only_published_actor_is_not_found_at_another_port_of_its_node(self):
        self.server("publish 7000 a", options=['--hanse.listen=["tls://127.0.0.1:7001"]'])
        client = self.process()
        self.assertEqual(self.do(client, "connect 7001"), "ok")
        self.assertIn("no_actor_published_at_port", self.do(client, "visit 7001"))

    def test_a_port_takes_ipv4_whatever_the_system_s_default(self):
        setting = Path("/proc/sys/net/ipv6/bindv6only")  # of this test's own network
        if not setting.exists():
            self.skipTest("this machine has no IPv6")
        self.addCleanup(setting.write_text, setting.read_text())
        setting.write_text("1")
        self.client_of_a_pier()

    def test_a_silent_host_delays_neither_other_connects_nor_a_stop(self):
        self.server("publish 7000 a")
        silent, client = self.listen(7001), self.process()
        self.do(client, "dial 7001")
        with silent.accept()[0]:
            self.assertEqual(self.do(client, "reach 7000"), "a")
            began = time.monotonic()
            self.end(client)
            self.assertLess(time.monotonic() - began, 4)

    def test_a_stop_waits_while_a_full_queue_drops_all_large_packets_of_its_last_message(self):
        if not shutil.which("nft"):
            self.skipTest("it needs nft")
        subprocess.run(["ip", "link", "set", "lo", "mtu", "1500"], check=True)  # of this test's own network
        self.addCleanup(subprocess.run, ["ip", "link", "set", "lo", "mtu", "65536"], check=True)
        clients = {700: self.client_of_a_pier(), 100_000: self.process()}
        self.assertEqual(self.do(clients[100_000], "visit 7000"), "a")
        for client in clients.values():  # a path that has carried large packets is no black hole
            self.assertEqual(self.do(client, "numbers 5000"), "5000")
        rule = "table ip busy { chain uplink { type filter hook input priority 0; tcp dport 7000 meta length > 600 drop; }; }"
        subprocess.run(["nft", rule], check=True)
        try:
            for count, client in clients.items():
                self.do(client, f"post {count}")
                client.stdin.close()
            time.sleep(6)
        finally:
            subprocess.run(["nft", "delete table ip busy"], check=True)
        self.assertEqual([self.end(client) for client in clients.values()], ["", ""])

    def test_a_stop_waits_for_a_receiver_that_is_paused(self):
        server, clients = self.server("publish 7000 a"), {count: self.process() for count in (10, 3_000_000)}
        for client in clients.values():
            self.assertEqual(self.do(client, "visit 7000"), "a")
        server.send_signal(signal.SIGSTOP)
        try:
            for count, client in clients.items():
                self.do(client, f"post {count}")
                client.stdin.close()
            time.sleep(12)
            self.assertEqual([client.poll() for client in clients.values()], [None, None])
        finally:
            server.send_signal(signal.SIGCONT)
        self.assertEqual([self.end(client) for client in clients.values()], ["", ""])

    def test_a_stop_does_not_wait_for_a_dead_link_and_logs_the_loss(self):
        if not shutil.which("nft"):
            self.skipTest("it needs nft")
        clients = {10: self.client_of_a_pier(), 100_000: self.process()}
        self.assertEqual(self.do(clients[100_000], "visit 7000"), "a")
        subprocess.run(["nft", "table ip cut { chain line { type filter hook input priority 0; policy drop; }; }"], check=True)
        self.addCleanup(subprocess.run, ["nft", "delete table ip cut"], check=True)
        for count, client in clients.items():
            self.do(client, f"post {count}")
            client.stdin.close()
        began = time.monotonic()
        for client in clients.values():
            self.assertIn("stopped_with_undelivered_messages", self.end(client))
        self.assertLess(time.monotonic() - began, 15)  # the session would live for 40 s

    def test_the_restart_of_a_server_logs_no_errors(self):
        server, client = self.server("publish 7000 a"), self.process("--hanse.log=info")
        self.assertEqual(self.do(client, "visit 7000"), "a")
        server.kill()
        server.wait()
        server = self.server("publish 7000 b")
        until(lambda: "wrong_peer" in Path(f"/proc/{client.pid}/fd/2").read_text())
        self.assertEqual(self.do(client, "visit 7000"), "b")
        self.assertEqual(self.end(server), "")
        self.server("publish 7000 c")
        self.assertEqual(self.do(client, "visit 7000"), "c")
        self.assertEqual([line for line in self.end(client).splitlines() if "level=info" not in line], [])

    def test_a_message_of_an_own_peer_has_any_number_of_values(self):
        self.assertEqual(self.do(self.client_of_a_pier(), "numbers 17000000"), "17000000")

    def test_a_message_of_an_own_peer_has_any_number_of_types(self):
        self.assertEqual(self.do(self.client_of_a_pier(), "types 5000"), "5000")

    def test_an_error_of_an_own_peer_keeps_its_context(self):
        self.assertEqual(self.do(self.client_of_a_pier(), "fail 100000").count("x"), 100000)

    def test_an_own_peer_has_more_handles_than_the_tables_have_for_others(self):
        # With this bound, the tables have 2,097 places for handles and 5,242 for references.
        self.assertEqual(self.do(self.client_of_a_pier(f"--hanse.memory-bytes={64 << 20}"), "handles 5300"), "5300")

    def test_thread_hooks_see_the_threads_that_read_messages(self):
        client = self.client_of_a_pier()
        self.assertEqual({self.do(client, "hooked") for _ in range(20)}, {"yes"})
        self.end(client)


main()
