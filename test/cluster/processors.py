#!/usr/bin/env python3
"""The demo passes on another kind of machine, and a seed gives the same run on each kind. Usage: processors.py HANSE"""
import json
import os
import re
from pathlib import Path

from scenario_kit import ECHO, HANSE, ROOT, Case, main

SCENARIOS = ROOT / "apps/scenarios"
CORES = os.sched_getaffinity(0)
OLD, NEW = ([], [min(CORES)], "C"), (["sha", "aes"], CORES, "C.UTF-8")


class Machines(Case):
    def call_on(self, machine, *words):
        """A machine is its instructions, its cores and its locale. OpenSSL goes without the other instructions, too."""
        instructions, cores, locale = machine
        mask = f"~{0 if 'aes' in instructions else 1 << 57:#x}:~{0 if 'sha' in instructions else 1 << 29:#x}"
        self.env.update(HANSE_INSTRUCTIONS=",".join(instructions) or "none", OPENSSL_ia32cap=mask, LC_ALL=locale)
        return self.call(HANSE, *words, preexec_fn=lambda: os.sched_setaffinity(0, cores))

    def trace_on(self, machine, scenario, seed):
        """Returns the run's trace, with its hash and its counters, which follow from the bytes on the wire."""
        self.call_on(machine, "sim", "run", scenario, "--seed", str(seed), "--trace", "trace", "--report", "report")
        report = json.loads(Path("report").read_text())
        return Path("trace").read_text(), report["trace_hash"], report["counters"]

    def test_the_demo_passes_on_one_core_with_the_instructions_that_this_machine_lacks(self):
        present = Path("/proc/cpuinfo").read_text()
        lacking = [name for name, flag in (("sha", "sha_ni|sha2"), ("aes", "aes")) if not re.search(rf"\b({flag})\b", present)]
        self.call_on((lacking, [min(CORES)], "C"), "cluster", "run", SCENARIOS / "demo.json", "--set", "mebibytes=16")

    def test_a_seed_gives_the_same_trace_on_each_kind(self):
        for seed, name in enumerate(["unicast_faults", "topic_faults", "domain_faults", "partition"], 1):
            with self.subTest(name):
                old, new = (self.trace_on(machine, SCENARIOS / f"{name}.json", seed) for machine in (OLD, NEW))
                self.assertGreater(old[0].count("\n"), 100)
                self.assertTrue(old == new, "the runs differ")

    def test_forgeries_of_each_kind_cost_no_honest_call(self):
        load = {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["hi"], "per_second": 1000, "seconds": 1,
                "call_timeout_ms": 1500, "reliable": False}
        for seed, kind in enumerate(["replay", "broken_signature", "impostor"] * 3, 1):
            with self.subTest(kind, seed=seed):
                self.run_scenario("sim", {"nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "steps": [
                    {"do": "add"}, {"do": "background", "name": "honest", "steps": [load]}, {"do": "wait", "duration_ms": 200 + seed},
                    {"do": "inject", "kind": kind, "from": "a", "to": "b/e", "count": 5}, {"do": "join"}]}, "--seed", str(seed))


if __name__ == "__main__":
    main()
