"""Runs farm.cpp as processes, over hanse::remoting and over CAF's middleman. Usage: farm.py HANSE FARM"""
import signal
import socket
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import Case, main, until

FARM = Path(sys.argv.pop(2)).resolve()
SECRET = "--hanse.own-peers=secret:known to the whole farm"
VISIT = ["same actor", "typed: caf::sec::unexpected_actor_messaging_interface", "named: 23", "not found", "unknown: caf::sec::unknown_type",
         "spawned: 7", "down: caf::exit_reason::user_shutdown", "unpublished: 1", "staff: 0"]


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]


def without_namespaces(lines):
    return [line.replace("caf::sec::", "").replace("caf::exit_reason::", "") for line in lines]


class Farm(Case):
    def process(self, role, *options, threads=1):
        """Each process has one worker thread, so a handler that waits occupies its whole scheduler."""
        started = self.start(FARM, f"--role={role}", f"--caf.scheduler.max-threads={threads}", *options, stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        started.lines = []
        started.reader = threading.Thread(target=lambda: [started.lines.append(line.strip()) for line in started.stdout], daemon=True)
        started.reader.start()
        return started

    def hear(self, process, text, count=1):
        until(lambda: sum(text in line for line in process.lines) >= count)
        return [line for line in process.lines if text in line][-1]

    def boss(self, *options, **more):
        boss = self.process("boss", *options, **more)
        boss.port = "--port=" + self.hear(boss, "port ").split()[1]
        return boss

    def ended(self, process):
        """The module stops its node by itself, so a process ends with its actors."""
        process.stdin.close()
        self.assertEqual(process.wait(60), 0, process.lines)
        process.reader.join()
        return process.lines

    def test_a_visitor_finds_spawns_and_ends_actors(self):
        boss = self.boss(SECRET)
        self.assertEqual(without_namespaces(self.ended(self.process("visitor", SECRET, boss.port))), without_namespaces(VISIT))
        self.assertIn("cannot connect to localhost:", self.ended(self.process("visitor", SECRET, boss.port))[0])
        self.assertEqual(self.ended(boss)[1:], [])

    def test_the_visitor_sees_the_same_over_the_middleman(self):
        self.env["FARM_OVER_MIDDLEMAN"] = "1"
        if self.process("boss", "--no-such-option").wait() == 77:
            self.skipTest("it needs scripts/bootstrap --caf-io")
        visitor = self.process("visitor", self.boss(threads=4).port, threads=4)
        self.hear(visitor, "staff")
        self.assertEqual(without_namespaces(visitor.lines), without_namespaces(VISIT))

    def test_a_request_that_cannot_be_read_fails_with_the_middleman_s_code(self):
        self.assertIn("malformed", self.ended(self.process("mumbler", SECRET, self.boss(SECRET).port))[-1])

    def test_a_stranger_is_told_what_it_lacks(self):
        boss = self.boss(SECRET)
        for options in [], ["--hanse.own-peers=secret:that of another farm"]:
            self.assertIn("hanse.own-peers", self.ended(self.process("visitor", *options, boss.port))[0])
        self.assertIn("hanse.own-peers=secret-file:", self.ended(self.process("boss"))[0])

    def test_no_output_repeats_the_secret(self):
        Path("farm.conf").write_text('hanse { own-peers = ["secret:known to the whole farm"] }')
        Path("mistyped.conf").write_text('hanse { own-peers { secret = "known to the whole farm" } }')
        for given in SECRET, "--hanse.own-peers=known to the whole farm", "--config-file=farm.conf", "--config-file=mistyped.conf":
            for options in [given, "--dump-config"], [given, "--port=1"]:
                process = self.process("visitor", *options)
                process.stdin.close()
                process.wait(60)
                process.reader.join()
                self.assertTrue(process.lines, options)
                self.assertNotIn("whole farm", "".join(process.lines), options)

    def test_a_secret_in_a_file_that_others_can_read_is_refused(self):
        Path("secret.txt").write_text("known to the whole farm")
        Path("secret.txt").chmod(0o644)
        self.assertIn("chmod 600", self.ended(self.process("boss", "--hanse.own-peers=secret-file:secret.txt"))[0])

    def test_the_secret_may_be_in_a_file_from_windows(self):
        Path("secret.txt").write_bytes(b"\xef\xbb\xbfknown to the whole farm\r\n")
        Path("secret.txt").chmod(0o600)
        boss = self.boss("--hanse.own-peers=secret-file:secret.txt")
        self.assertIn("same actor", self.ended(self.process("visitor", SECRET, boss.port)))

    def test_the_monitor_of_a_system_s_node_fires(self):
        boss = self.boss(SECRET)
        worker = self.process("worker", SECRET, boss.port)
        self.assertEqual(self.hear(boss, "joined"), "joined")
        self.ended(worker)
        self.hear(boss, "node left")
        self.assertEqual(boss.lines[2:], ["left 1", "node left"])

    def test_a_handler_that_occupies_the_scheduler_ends_no_session(self):
        hasty = "--caf.middleman.connection-timeout=2s"
        boss = self.boss(SECRET, hasty)
        worker = self.process("worker", SECRET, hasty, boss.port)
        self.hear(boss, "joined")
        print(8, "staff", sep="\n", file=boss.stdin, flush=True)
        self.assertEqual(self.hear(boss, "staff"), "staff 1")
        self.assertEqual(worker.lines, [])

    def test_a_boss_that_has_stood_still_keeps_its_workers(self):
        hasty = "--caf.middleman.connection-timeout=2s"
        boss = self.boss(SECRET, hasty)
        workers = [self.process("worker", SECRET, hasty, boss.port) for _ in range(3)]
        self.hear(boss, "joined", 3)
        boss.send_signal(signal.SIGSTOP)
        for worker in workers:
            self.hear(worker, "boss is down")
        boss.send_signal(signal.SIGCONT)
        self.hear(boss, "joined", 6)
        print(4, "staff", sep="\n", file=boss.stdin, flush=True)
        self.assertEqual(self.hear(boss, "staff"), "staff 3")

    def test_settings_of_the_middleman_are_followed_or_named(self):
        port = free_port()
        boss = self.boss(SECRET, "--caf.middleman.workers=2", f"--caf.middleman.prometheus-http.port={port}")
        self.assertIn("caf.middleman.workers", self.hear(boss, "setting_ignored"))
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://127.0.0.1:{port}/metrics") as page:
            self.assertIn(b"caf_system_running_actors", page.read())
        with self.assertRaises(urllib.error.HTTPError):
            direct.open(f"http://127.0.0.1:{port}/other")
        with self.assertRaises(ConnectionRefusedError):  # the page is not served at the machine's other addresses
            socket.create_connection(("127.0.0.2", port)).close()
        self.ended(boss)


main()
