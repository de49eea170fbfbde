#!/usr/bin/env python3
"""The demo passes on another kind of machine, and a drawn scenario gives the same run on two drawn machines.
Usage: run.sh HANSE ../processors.py HANSE MACHINE_PLUGIN"""
import json
import os
import re
import sys
from pathlib import Path

from scenario_kit import ECHO, HANSE, ROOT, Case, for_each_seed, main

PLUGIN = sys.argv.pop(2)
SCENARIOS = ROOT / "apps/scenarios"
CORES = os.sched_getaffinity(0)
TRAITS = {"sha": [False, True], "aes": [False, True], "cores": [[min(CORES)], CORES], "LC_ALL": ["C", "C.UTF-8"], "TZ": ["UTC0", "NPT-5:45"],
          "GLIBC_TUNABLES": ["", "glibc.cpu.hwcaps=-AVX2,-FMA"], "NPY_DISABLE_CPU_FEATURES": ["", "AVX2 FMA3 AVX512F AVX512_SKX"]}
PROBES = [{"name": "cpp", "type": "machine"},
          {"name": "plain", "command": [sys.executable, str(ROOT / "test/cluster/python/simulated_engines.py")]}]


def opposite_machines(draw):
    """Returns two machines that differ in each trait."""
    traits = {name: draw.sample(values, 2) for name, values in TRAITS.items()}
    return [{name: values[side] for name, values in traits.items()} for side in (0, 1)]


def scenario_of(steps, **node_a):
    Path("s.json").write_text(json.dumps({"nodes": [{"name": "a", **node_a}, {"name": "b", "engines": ECHO}], "steps": steps}))
    return "s.json"


def forgeries(draw):
    """Returns the steps of a node that forges messages among its honest calls. All calls have to succeed."""
    load = {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["hi"], "per_second": draw.choice([5, 1000]),
            "seconds": 1, "call_timeout_ms": 1500, "reliable": draw.random() < 0.3}
    steps = [{"do": "add"}, {"do": "background", "name": "honest", "steps": [load]}]
    for kind in draw.sample(["replay", "broken_signature", "impostor"], 3):
        steps += [{"do": "wait", "duration_ms": draw.randrange(50, 300)},
                  {"do": "inject", "kind": kind, "from": "a", "to": "b/e", "count": draw.choice([1, 2, 5]), "timeout_s": 20}]
    return [*steps, {"do": "join"}]


@for_each_seed(3)
class Machines(Case):
    def call_on(self, machine, *words):
        """OpenSSL goes without the instructions that the machine lacks, too."""
        mask = f"~{0 if machine['aes'] else 1 << 57:#x}:~{0 if machine['sha'] else 1 << 29:#x}"
        self.env.update({name: value for name, value in machine.items() if name.isupper()}, OPENSSL_ia32cap=mask,
                        HANSE_INSTRUCTIONS=",".join(name for name in ("sha", "aes") if machine[name]) or "none")
        return self.call(HANSE, *words, preexec_fn=lambda: os.sched_setaffinity(0, machine["cores"]))

    def assert_same_runs(self, draw, scenario):
        """Compares the traces, the answers, and the counters, which follow from the bytes on the wire."""
        seed, runs = str(draw.randrange(1 << 32)), []
        for machine in opposite_machines(draw):
            self.call_on(machine, "sim", "run", scenario, "--seed", seed, "--trace=trace", "--report=report", "--record=record")
            report = json.loads(Path("report").read_text())
            runs.append({"trace": Path("trace").read_text(), "record": Path("record").read_text(), "hash": report["trace_hash"],
                         "counters": report["counters"]})
        self.assertGreater(runs[0]["trace"].count("\n"), 10)
        self.assertEqual([part for part in runs[0] if runs[0][part] != runs[1][part]], [], scenario)

    def test_the_demo_passes_on_one_core_with_the_instructions_that_this_machine_lacks(self):
        present = Path("/proc/cpuinfo").read_text()
        lacking = {name: not re.search(rf"\b({flag})\b", present) for name, flag in (("sha", "sha_ni|sha2"), ("aes", "aes"))}
        self.call_on({**lacking, "cores": [min(CORES)], "LC_ALL": "C"}, "cluster", "run", SCENARIOS / "demo.json", "--set", "mebibytes=16")

    def draws_faults_take_the_same_course(self, draw):
        for name in draw.sample(["unicast_faults", "topic_faults", "domain_faults", "partition"], 2):
            self.assert_same_runs(draw, SCENARIOS / f"{name}.json")

    def draws_engines_in_both_languages_see_the_same_machine(self, draw):
        calls = [{"do": "call", "from": "a", "to": f"a/{name}", "protocol": protocol, "body": ["machine"], "count": 2}
                 for name, protocol in (("cpp", "machine/1.0"), ("plain", "plain/1.0"))]
        self.assert_same_runs(draw, scenario_of(calls, engines=PROBES, config={"plugins": [PLUGIN]}))

    def draws_forgeries_cost_no_honest_call(self, draw):
        for _ in range(3):
            self.assert_same_runs(draw, scenario_of(forgeries(draw)))

    def draws_real_nodes_refuse_each_forgery_for_its_own_reason(self, draw):
        steps = [step for step in forgeries(draw) if step["do"] in ("add", "inject")]
        for machine in opposite_machines(draw):
            self.call_on(machine, "cluster", "run", scenario_of(steps))


main()
