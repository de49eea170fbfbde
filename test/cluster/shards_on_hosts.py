#!/usr/bin/env python3
"""`--hosts` runs shards over a real ssh, on a host that sees none of the scenario's files. Usage: run.sh HANSE
../shards_on_hosts.py HANSE. Skipped (77) without sshd, or unless it can make namespaces."""
import json
import os
import shutil
import socket
import subprocess
import time
from pathlib import Path

from scenario_kit import HANSE, enter_namespaces, main, need, snippets
from shard_kit import ShardCase, calls, runs_in, tables

need("sshd", "ssh", "ssh-keygen")
enter_namespaces()


class Hosts(ShardCase):
    def setUp(self):
        super().setUp()
        self.mount("-t", "tmpfs", "tmpfs", "/run")
        os.mkdir("/run/sshd")
        self.call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/run/key")
        Path("/run/ssh").write_text("IdentityFile /run/key\nUserKnownHostsFile /run/known\nStrictHostKeyChecking accept-new\n")
        Path("/run/sshd.conf").write_text("ListenAddress 127.0.0.1\nHostKey /run/key\nAuthorizedKeysFile /run/key.pub\n"
                                          "StrictModes no\nPermitRootLogin yes\nPidFile none\nSetEnv HOME=/run\n")
        server = self.start("unshare", "-m", "sh", "-c", 'mount -t tmpfs tmpfs "$1" && exec "$2" -D -e -f /run/sshd.conf', "sh",
                            self.work, shutil.which("sshd"), stderr=subprocess.PIPE, cwd="/")
        self.assertIn("Server listening", server.stderr.readline())
        Path("hosts.txt").write_text("127.0.0.1 -F /run/ssh\n")

    def test_a_search_goes_on_after_its_runner_was_killed_and_its_failure_repeats_here(self):
        Path("judge.py").write_text("def judge(run):\n    assert sum(bool(call.error) for call in run.calls()) <= 5\n")
        scenario = calls()
        scenario["steps"].append({"do": "check_python", "judge": f"{self.work}/judge.py:judge"})
        Path("s.json").write_text(json.dumps(scenario))
        words = "search", "s.json", "--seeds", "200", "--out", "found", "--hosts", "hosts.txt"
        runner = self.start(HANSE, "sim", *words)
        self.hold_back("found/shard-0-of-1.json")
        runner.kill()
        runner.wait()
        Path("found/shard-0-of-1.json").unlink()
        runs = Path("found/shard-0-of-1.jsonl")
        runs.write_text(runs.read_text().replace('"checked":{', '"checked":{"marks":1,'))
        finished = runs_in(runs)
        merged = self.summary(*words, status=1)
        self.assertEqual((merged["verdict"], merged["checked"]["marks"]), ("failed", finished))
        self.assertIn("AssertionError", self.call(HANSE, "sim", "run", merged["failure"]["file"], status=1))

    def test_a_host_gets_empty_folders_and_the_modules_on_the_path(self):
        for folder in "data/empty", "lib":
            Path(folder).mkdir(parents=True)
        Path("lib/places.py").write_text("EMPTY = 'data/empty'\n")
        Path("judge.py").write_text("import os, places\ndef judge(run):\n    assert run.calls() and os.listdir(places.EMPTY) == []\n")
        self.env["PYTHONPATH"] = "lib:" + self.env.get("PYTHONPATH", "")
        scenario = calls()
        scenario["steps"].append({"do": "check_python", "judge": "judge.py:judge"})
        Path("s.json").write_text(json.dumps(scenario))
        self.assertEqual(self.summary("search", "s.json", "--seeds", "1", "--hosts", "hosts.txt", "--copy", "data")["reason"], "")

    def test_a_host_that_is_silent_from_the_start_is_named_soon_and_in_junit(self):
        Path("s.json").write_text(json.dumps(calls()))
        with socket.create_server(("127.0.0.1", 2222)):
            Path("hosts.txt").write_text("127.0.0.1 -F /run/ssh -p 2222\n")
            began = time.monotonic()
            self.call(HANSE, "sim", "search", "s.json", "--hosts", "hosts.txt", "--host-timeout", "2", "--junit", "j.xml", status=1)
        self.assertLess(time.monotonic() - began, 50)  # the minute that a slow login may take
        self.assertRegex(Path("j.xml").read_text(), "<error .*cannot log in to 127.0.0.1")

    def test_the_experiment_of_the_guide_writes_the_files_of_one_machine(self):
        Path("servers.json").write_text(json.dumps(calls()))
        command = snippets("shards", "bash")[-1].splitlines()[1]
        self.call("sh", "-c", command)
        self.call("sh", "-c", command.replace("--hosts hosts.txt --shards 4 --out measured", "--out whole"))
        self.assertIn("compare.svg", tables("whole"))
        self.assertEqual(tables("measured"), tables("whole"))


main()
