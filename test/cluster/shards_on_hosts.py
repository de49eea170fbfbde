#!/usr/bin/env python3
"""`--hosts` runs shards over a real ssh, on a host that sees none of the scenario's files. Usage: run.sh HANSE
../shards_on_hosts.py HANSE. Skipped (77) without sshd, or unless it can make namespaces."""
import json
from pathlib import Path

from host_kit import HOSTS, HostCase
from scenario_kit import HANSE, enter_namespaces, main, need, snippets
from shard_kit import calls, runs_in, tables

need("sshd", "ssh", "ssh-keygen")
enter_namespaces()


class Hosts(HostCase):
    def test_a_search_goes_on_after_its_runner_was_killed_and_its_failure_repeats_here(self):
        Path("judge.py").write_text("def judge(run):\n    assert sum(bool(call.error) for call in run.calls()) <= 5\n")
        scenario = calls()
        scenario["steps"].append({"do": "check_python", "judge": f"{self.work}/judge.py:judge"})
        Path("s.json").write_text(json.dumps(scenario))
        words = "search", "s.json", "--seeds", "200", "--out", "found", "--hosts", HOSTS
        with self.holding_back("found/shard-0-of-1.json"):
            runner = self.start(HANSE, "sim", *words)
        runner.kill()
        runner.wait()
        Path("found/shard-0-of-1.json").unlink()
        runs = Path("found/shard-0-of-1.jsonl")
        runs.write_text(runs.read_text().replace('"checked":{', '"checked":{"marks":1,'))
        finished = runs_in(runs)
        merged = self.summary(*words, status=1)
        self.assertEqual((merged["verdict"], merged["checked"]["marks"]), ("failed", finished))
        self.assertIn("AssertionError", self.call(HANSE, "sim", "run", merged["failure"]["file"], status=1))

    def test_the_experiment_of_the_guide_writes_the_files_of_one_machine(self):
        Path("servers.json").write_text(json.dumps(calls()))
        Path("hosts.txt").symlink_to(HOSTS)
        command = snippets("shards", "bash")[-1].splitlines()[1]
        self.call("sh", "-c", command)
        self.call("sh", "-c", command.replace("--hosts hosts.txt --shards 4 --out measured", "--out whole"))
        self.assertIn("compare-plots.json", tables("whole"))
        self.assertEqual(tables("measured"), tables("whole"))


main()
