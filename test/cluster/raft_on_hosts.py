#!/usr/bin/env python3
"""Raft and shaped links on the three hosts of hosts.sh, which runs this. Usage: raft_on_hosts.py HANSE PLUGIN HOSTS"""
import json
import sys
from pathlib import Path

from scenario_kit import ECHO, ROOT, Case, main

PLUGIN, HOSTS = sys.argv.pop(2), sys.argv.pop(2)
IN_CPP, IN_PYTHON = ROOT / "apps/scenarios/raft.json", ROOT / "apps/examples/python/raft.json"
PROGRAM = (ROOT / "apps/examples/python/raft.py").read_text()
READ = "    async def get(self, caller: str, key: str) -> int:\n"
STALE_READ = READ + "        if self.leader == self.identity:\n            return self.values.get(key, 0)\n"


def under_faults(file):
    """Returns the scenario with other faults beside its load: the leader is cut off, and then the next one crashes."""
    scenario = json.loads(file.read_text())
    scenario.pop("faults", None)
    scenario.pop("duration_ms")
    load, *checks = (step for step in scenario["steps"] if step["do"] != "add")
    key = "k${random:10}"  # at one key, the writes that time out in the partition have too many orders to check
    load.update(per_second=20, seconds=7, call_timeout_ms=500, bodies=[["get", key], ["put", key, "${number}"]])
    scenario["steps"] = [
        {"do": "add"}, {"do": "background", "name": "load", "steps": [load]},
        {"do": "partition", "node": "last:leader", "length_ms": 4000}, {"do": "kill", "node": "last:leader", "length_ms": 100},
        {"do": "join"}, *checks]
    return scenario


class Hosts(Case):
    def run_on_hosts(self, scenario, *options, status=0):
        report = self.run_scenario("cluster", scenario, "--hosts", HOSTS, *options, status=status)
        self.assertEqual((report["network"], report["left_out"]), ({"kind": "hosts", "links": "in-node"}, []))
        return report

    def assert_survives(self, report):
        self.assertEqual((report["complete"], report["faults"]), (True, {"partition": 1, "crash": 1}))
        self.assertGreater(report["checked"]["operations"], 10)

    def test_raft_in_cpp_survives_a_partition_and_a_crash(self):
        self.assert_survives(self.run_on_hosts(under_faults(IN_CPP), "--set", f"plugin={PLUGIN}"))

    def test_raft_in_python_survives_them(self):
        Path("raft.py").write_text(PROGRAM)
        self.assert_survives(self.run_on_hosts(under_faults(IN_PYTHON)))

    def test_a_leader_that_reads_without_a_quorum_fails_in_the_partition(self):
        self.assertIn(READ, PROGRAM)
        Path("raft.py").write_text(PROGRAM.replace(READ, STALE_READ))
        report = self.run_on_hosts(under_faults(IN_PYTHON), status=1)
        self.assertEqual(report["verdict"], "failed")
        self.assertIn("not linearizable", report["reason"])

    def test_a_latency_shows_within_a_tenth_and_a_rate_holds(self):
        files = [{"name": "s", "type": "file_sender"}, {"name": "r", "type": "file_receiver"}]
        *_, calls, _, transfer = self.run_on_hosts({
            "network": "auto", "links": [{"latency_ms": 300}], "nodes": [{"name": "n", "count": 3, "engines": ECHO + files}],
            "steps": [{"do": "add"},
                      {"do": "load", "from": ["n1", "n2"], "to": "n3/e", "protocol": "echo/1.0", "body": ["hi"], "per_second": 10, "seconds": 3},
                      {"do": "shape_link", "node": "n2", "bytes_per_second": 256 << 10},
                      {"do": "send_file", "from": "n1/s", "to": "n2/r"}]})["steps"]
        print(calls["detail"], transfer["detail"], flush=True)
        self.assertAlmostEqual(calls["figures"]["p50_us"], 600_000, delta=60_000)
        self.assertGreater(transfer["elapsed_us"], 1_000_000)


main()
