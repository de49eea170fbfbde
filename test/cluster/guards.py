#!/usr/bin/env python3
"""The runner owns all processes of its nodes, here and on hosts with a real sshd, and refuses what it cannot apply.
Usage: guards.py HANSE PLUGIN. Skipped (77) unless it can make namespaces."""
import csv
import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

from scenario_kit import ECHO, HANSE, ROOT, Case, enter_namespaces, main

enter_namespaces()
PLUGIN = os.path.abspath(sys.argv.pop(2))
TWO = [{"name": "a"}, {"name": "b", "engines": ECHO}]
DATAGRAMS = [  # which nodes cannot shape
    {"name": "a", "config": {"schemes": ["tls", "dtls"], "listen": ["tls://10.9.0.1:0", "dtls://10.9.0.1:0"]}}, TWO[1]]
ADD = {"do": "add"}
FOR_EVER = {"do": "wait", "duration_ms": 600_000, "timeout_s": 700}

# Each life of the program locks a file in the folder $1, from a process that has left its group and its parent.
START = f"""lock=$(mktemp "$1/XXXXXX")
exec 9<"$lock" && flock 9 && (setsid sleep 200 >/dev/null &)
{sys.executable} {ROOT}/test/cluster/maelstrom_node.py
"""
GREETER = """import asyncio, hanse
from words import greeting
class Greeter:
    def greet(self, caller: str) -> str:
        return greeting.TEXT + open("data/name").read()
async def main():
    async with hanse.connect() as node:
        await (await node.engine("greeter/1.0", name="greeter")(Greeter())).serve()
asyncio.run(main())
"""


def is_locked(file):
    with open(file, "rb") as opened:
        try:
            fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


class Scripts(Case):
    """Runs nodes whose engines are programs behind a script."""

    def setUp(self):
        super().setUp()
        self.locks = self.work / "locks"
        self.locks.mkdir()
        Path("project").mkdir()
        os.chdir("project")
        Path("start.sh").write_text(START)

    def scenario(self, *steps):
        engine = {"name": "m", "maelstrom": "echo", "command": ["sh", "start.sh", str(self.locks)]}
        return {"nodes": [{"name": "n", "count": 2, "engines": [engine]}], "steps": steps, "timeout_s": 800}

    def lives(self):
        """Returns how many programs have started, and how many of them have a process left."""
        files = list(self.locks.iterdir())
        return len(files), sum(map(is_locked, files))

    def start_runner(self, *options):
        """Returns when the first node has crashed and come back."""
        Path("s.json").write_text(json.dumps(self.scenario({"do": "kill", "node": "n1", "length_ms": 1}, ADD, FOR_EVER)))
        runner = self.start(HANSE, "cluster", "run", "s.json", "--report", "report.json", *options, stdout=subprocess.PIPE)
        said = ""
        while "all links up" not in said:
            said += runner.stdout.readline() or self.fail(said)
        self.until(lambda: self.lives() == (3, 2))
        return runner


class Here(Scripts):
    def test_all_that_a_program_has_started_ends_with_its_node_and_with_the_runner(self):
        for number in signal.SIGINT, signal.SIGKILL:
            self.start_runner().send_signal(number)
            self.until(lambda: self.lives() == (3, 0))
            for file in self.locks.iterdir():
                file.unlink()

    def test_a_guard_pauses_all_processes_and_ends_as_its_command_has_ended(self):
        guard = self.start(HANSE, "cluster", "guard", "setsid sleep 200 & echo $$ $!; wait", stdin=subprocess.PIPE,
                           stdout=subprocess.PIPE, bufsize=1)
        files = [Path("/proc", number, "stat") for number in guard.stdout.readline().split()]
        for number, state in (signal.SIGSTOP, "T"), (signal.SIGCONT, "S"):
            guard.stdin.write(f"{number:d}\n")
            self.until(lambda state=state: [file.read_text().split()[2] for file in files] == [state, state])
        guard.stdin.write(f"{signal.SIGTERM:d}\n")
        self.assertEqual(guard.wait(60), -signal.SIGTERM)
        self.assertEqual([file.exists() for file in files], [False, False])


class Hosts(Scripts):
    """Each host has a temporary folder of its own, and sees neither the project nor the runner's TMPDIR."""

    def setUp(self):
        if not shutil.which("sshd"):
            self.skipTest("sshd is not installed")
        super().setUp()
        work = self.work
        for folder in "mock", "runner", "runner/tmp", "lab1", "lab2":
            (work / folder).mkdir()
        for tool, script in ("strip", 'ln -s "$3" "$2"'), ("ldd", ""):  # hosts.sh copies the program, which takes seconds
            (work / "mock" / tool).write_text(f"#!/bin/sh\n{script}\n")
            (work / "mock" / tool).chmod(0o755)
        self.env.update(TMPDIR=f"{work}/runner/tmp", PATH=f"{work}/mock:{self.env['PATH']}")
        self.mount("-t", "tmpfs", "none", "/run")
        os.mkdir("/run/sshd")
        self.call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", work / "key")
        (work / "ssh").write_text(f"IdentityFile {work}/key\nUserKnownHostsFile {work}/known\nStrictHostKeyChecking no\n")
        for i in 1, 2:
            self.call("ip", "address", "replace", f"10.9.0.{i}/32", "dev", "lo")
            (work / f"sshd{i}").write_text(f"ListenAddress 10.9.0.{i}\nHostKey {work}/key\nAuthorizedKeysFile {work}/key.pub\n"
                                           f"StrictModes no\nPidFile none\nLogLevel INFO\nSetEnv HOME={work} TMPDIR={work}/lab{i}\n")
            log = work / f"sshd{i}.log"
            self.start("unshare", "-m", "sh", "-c", 'for d in project runner; do mount -t tmpfs none $d; done; exec "$@"', "sh",
                       shutil.which("sshd"), "-D", "-E", log, "-f", work / f"sshd{i}", cwd=work)
            self.until(lambda log=log: log.exists() and "Server listening" in log.read_text())
        Path("hosts").write_text("".join(f"10.9.0.{i} -F {work}/ssh\n" for i in (1, 2)))

    def await_clean_hosts(self):
        self.until(lambda: self.lives()[1] == 0 and not list(self.work.glob("lab?/*")))

    def test_hosts_receive_a_plug_in_a_program_with_its_modules_and_further_files(self):
        if subprocess.run(["/usr/bin/python3", "-c", "import asyncio, msgpack; asyncio.timeout"], check=False).returncode != 0:
            self.skipTest("there is no /usr/bin/python3 from 3.11 on with msgpack")
        self.env["PYTHONPATH"] = str(ROOT / "apps/python")
        for name, text in {"app/greeter.py": GREETER, "app/words/greeting.py": "TEXT = 'hello, '",
                           "data/name": "you"}.items():
            Path(name).parent.mkdir(exist_ok=True)
            Path(name).write_text(text)
        shutil.copy(PLUGIN, "my plug-in.so")
        engine = {"name": "greeter", "command": ["/usr/bin/python3", os.path.abspath("app/greeter.py")]}
        report = self.run_scenario("cluster", {
            "nodes": [{"name": "a", "config": {"plugins": ["my plug-in.so"]}, "engines": [{"name": "s", "type": "file_sender"}]},
                      {"name": "b", "engines": [engine, {"name": "r", "type": "file_receiver"}]}],
            "steps": [ADD, {"do": "send_file", "from": "a/s", "to": "b/r", "file": "data/name"},
                      {"do": "call", "from": "a", "to": "b/greeter", "protocol": "greeter/1.0", "body": ["greet"], "expect": ["hello, you"]}]},
            "--hosts", "hosts", "--copy", "data")
        self.assertEqual((report["complete"], report["checked"]), (True, {"calls": 1, "files": 1}))
        self.await_clean_hosts()

    def test_hosts_end_everything_when_the_runner_is_silent(self):
        runner = self.start_runner("--hosts", "hosts", "--host-timeout", "5")
        self.assertEqual(len(list(self.work.glob("lab?/*"))), 2)
        runner.send_signal(signal.SIGSTOP)
        self.await_clean_hosts()
        runner.send_signal(signal.SIGCONT)
        self.assertRegex(runner.communicate(timeout=60)[0], r"COULD NOT RUN\n(.*\n)*the host 10\.9\.0\.1 is lost, with n1")

    def test_a_host_that_falls_silent_is_named_in_place_of_its_nodes(self):
        runner = self.start_runner("--hosts", "hosts", "--host-timeout", "5")
        self.call("ip", "address", "del", "10.9.0.2/32", "dev", "lo")
        said = runner.communicate(timeout=60)[0]
        report = json.loads(Path("report.json").read_text())
        self.assertEqual((runner.returncode, report["ok"], report["interrupted"]), (1, False, False))
        self.assertIn("the host 10.9.0.2 is lost, with n2: it has not answered for 5 s", report["problem"])
        self.assertNotRegex(said, "by itself|The end of")
        self.await_clean_hosts()

    def test_a_file_that_cannot_be_copied_is_named(self):
        said = self.run_scenario("cluster", self.scenario(ADD), "--hosts", "hosts", "--copy", "missing", status=1)["said"]
        self.assertIn("project/missing", said)

    def test_an_experiment_that_leaves_something_out_says_so_in_every_result(self):
        Path("s.json").write_text(json.dumps({"network": "auto", "links": [{"latency_ms": 200}], "nodes": DATAGRAMS, "steps": [ADD]}))
        compare = HANSE, "sim", "compare", "s.json", "--hosts", "hosts", "--repeat", "1"
        self.assertIn("--allow-incomplete", self.call(*compare, status=1))
        self.assertEqual(list(Path().glob("*.csv")), [])
        self.assertRegex(self.call(*compare, "--allow-incomplete", status=1), r"incomplete, without the latency(.*\n)*parts_left_out +1")
        with open("compare-runs.csv", newline="", encoding="utf-8") as table:
            self.assertEqual([run["ok"] for run in csv.DictReader(table)], ["0"])
        self.assertIn("INCOMPLETE", Path("compare-plots.json").read_text())
        self.assertIn("incomplete", json.loads(Path("compare-record.json").read_text()))


class LeftOut(Case):
    def test_what_hosts_cannot_apply_is_refused_before_any_login(self):
        Path("hosts").write_text("lab -oProxyCommand=false\n")
        cut, at = {"do": "partition", "node": "a"}, {"at_ms": [5], "length_ms": 100}
        for part, keys in [("the latency", {"links": [{"latency_ms": 5}]}), ("the latency", {"steps": [{"do": "shape_link"}]}),
                           ("the latency", {"nodes": [{**DATAGRAMS[0], "region": "london"}, {"name": "b", "region": "tokyo"}]}),
                           ("partitions", {"steps": [{"do": "parallel", "steps": [cut]}]}),
                           ("partitions", {"faults": [{"do": "partition", "per_minute": 1}], "duration_ms": 10}),
                           ("partitions", {"faults": [{"do": "partition", "on": "voted"}]}),
                           ("clogs", {"faults": [{"do": "clog", **at}]}),
                           ("partitions", {"schedule": [{"do": "block", "node": "a", "to": "b", "until_ms": 5}]}),
                           ("spikes", {"links": [{"spike_permille": 5, "spike_ms": 5}]}),
                           ("spikes", {"steps": [{"do": "shape_link", "spike_permille": 5, "spike_ms": 5}]}),
                           ("partitions, because the key of a", {"steps": [cut], "nodes": [
                               {"name": name, "config": {"key_file": "${dir}/same.key"}} for name in "ab"]}),
                           ('the fault "asynchrony"', {"faults": [{"do": "asynchrony"}]}),
                           *((f'the fault "{kind}"', {"faults": [{"do": kind, **at}]}) for kind in ("sleep", "slow", "stuck", "failing"))]:
            with self.subTest(keys):
                report = self.run_scenario("cluster", {"network": "auto", "nodes": DATAGRAMS, "steps": [ADD], **keys}, "--hosts", "hosts", status=1)
                self.assertIn(f"cannot apply {part}", report["said"])
                self.assertEqual((report["complete"], [node["starts"] for node in report["nodes"]]), (False, [0, 0]))

    def test_a_run_that_may_be_incomplete_is_called_complete_only_if_it_is(self):
        for per_minute, left_out in (0, []), (1, ['the fault "stuck"']):
            report = self.run_scenario("cluster", {"nodes": TWO, "duration_ms": 10, "faults": [{"do": "stuck", "per_minute": per_minute}],
                                                   "steps": [ADD]}, "--allow-incomplete", "--junit", "junit.xml")
            self.assertEqual((report["complete"], report["left_out"], "INCOMPLETE" in report["said"]), (not left_out, left_out, bool(left_out)))
            suite = ElementTree.parse("junit.xml").find("testsuite")
            self.assertEqual([case.get("name") for case in suite if case.find("skipped") is not None], left_out)
            self.assertEqual((int(suite.get("tests")), int(suite.get("skipped"))), (len(suite), len(left_out)))


main()
