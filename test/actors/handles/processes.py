"""Runs by_address.cpp as two processes, with a connection that breaks. Usage: processes.py HANSE EXAMPLE"""
import contextlib
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import Case, main, new_key

EXAMPLE = Path(sys.argv.pop(2)).resolve()


class WithoutMiddleman(Case):
    def setUp(self):
        super().setUp()
        new_key("tally.key")
        self.listener, self.ends = self.enterContext(socket.create_server(("127.0.0.1", 0))), []
        self.forwarded_bytes = 0
        threading.Thread(target=self.forward, daemon=True).start()
        self.address = self.serve()
        self.client = self.start(EXAMPLE, f"--server={self.address}", stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def serve(self):
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.server = self.start(EXAMPLE, "--key=tally.key", "--hanse.data-dir=data", f'--hanse.listen=["tls://127.0.0.1:{self.port}"]',
                                 f'--hanse.advertise=["tls://127.0.0.1:{self.listener.getsockname()[1]}"]', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        return self.server.stdout.readline().strip()

    def forward(self):
        while self.listener.fileno() >= 0:
            with contextlib.suppress(OSError):
                ends = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.port))
                self.ends += ends
                for source, sink in ends, reversed(ends):
                    threading.Thread(target=self.pump, args=(source, sink), daemon=True).start()

    def pump(self, source, sink):
        with source, contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
                self.forwarded_bytes += len(data)

    def cut(self):
        while self.ends:
            with contextlib.suppress(OSError):
                self.ends.pop().shutdown(socket.SHUT_RDWR)

    def send_for_a_while(self):
        """Returns the sum, when more than a handshake has passed the connection."""
        count, enough = 0, self.forwarded_bytes + 30_000
        while self.forwarded_bytes < enough and count < 6000:
            print(1, file=self.client.stdin, flush=True)
            count += 1
            time.sleep(0.01)
        return count

    def test_a_client_that_does_not_listen_loses_nothing_when_the_connection_breaks(self):
        total = self.send_for_a_while()
        self.cut()
        total += self.send_for_a_while()
        self.assertEqual(self.client.communicate(timeout=60)[0], f"the sum is {total}\n")

    def test_both_monitors_fire_when_the_server_is_back_at_once(self):
        self.send_for_a_while()
        self.server.kill()
        self.server.wait()
        self.assertEqual(self.serve(), self.address)
        self.cut()
        said = self.client.communicate(timeout=60)[0]
        self.assertIn("numbers may be lost", said)
        self.assertIn("node is down", said)

    def test_a_client_names_the_address_at_which_nobody_listens(self):
        self.server.kill()
        self.listener.shutdown(socket.SHUT_RDWR)
        client = self.start(EXAMPLE, f"--server={self.address}", stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said = client.communicate(timeout=60)[0]
        self.assertRegex(said, rf"numbers may be lost.*cannot connect to tls://127.0.0.1:{self.listener.getsockname()[1]}")


class Options(Case):
    def serve(self, setting):
        new_key("tally.key")
        Path("caf.conf").write_text(f"hanse {{\n  {setting}\n}}\n")
        return self.start(EXAMPLE, "--key=tally.key", "--config-file=caf.conf", stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def test_a_single_address_counts_as_a_list(self):
        self.serve(f'listen = "unix://{self.work}/peers.sock"').stdout.readline()
        self.assertTrue(Path("peers.sock").is_socket())

    def test_a_value_of_another_type_is_refused(self):
        server = self.serve("listen = 5")
        self.assertIn("hanse.listen cannot be 5", server.communicate(timeout=60)[0])
        self.assertEqual(server.returncode, 1)


main()
