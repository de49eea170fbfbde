#!/usr/bin/env python3
"""Measures what protocols cost on engines without their nodes, beside the same protocols on bare CAF actors.

BIN is the folder with hanse, averaging.so, cycles.so and bare_gossip of an optimised build. The times include the set-up.
"""

import argparse
import json
import os
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

EXAMPLE = Path(__file__).resolve().parents[1] / "apps/examples/averaging.json"


class Workload(NamedTuple):
    protocol: str  # of cycle_protocols.hpp
    cycles: int
    engines: int = 1  # on each node; 0: the example, which makes requests and reports nothing


WORKLOADS = {"averaging": Workload("averaging", 30, engines=0), "events": Workload("averaging", 30, engines=2),
             "lookups": Workload("lookups", 10), "flooding": Workload("flooding", 20)}


class Cost(NamedTuple):
    seconds: float
    mebibytes: float
    output: str


def measure(command: list[str]) -> Cost:
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        output = process.stdout.read()
        _, status, used = os.wait4(process.pid, 0)
    if status != 0:
        raise SystemExit(f"{output}this command has failed: {' '.join(command)}")
    return Cost(used.ru_utime + used.ru_stime, used.ru_maxrss / 1024, output)


def scenario_of(work: Workload, plugin: Path, nodes: int) -> dict[str, object]:
    names = [f"e{number}" for number in range(work.engines)]
    engines = [{"name": name, "type": "cycles", "peers": f"${{peers:node/{name}}}", "parameters": {"cycles": work.cycles}} for name in names]
    starts = [{"do": "start_engines", "engine": name, "protocol": "cycles/1.0", "body": [work.protocol]} for name in names]
    return {"nodes": [{"name": "node", "count": nodes, "config": {"plugins": [str(plugin)]}, "engines": engines}],
            "network": "auto", "links": [{"latency_ms": [1, 5]}], "signatures": "cheap",
            "steps": [*starts, {"do": "wait_for_event", "event": "done", "count": nodes * work.engines, "timeout_s": 3600}]}


def simulate(folder: Path, work: Workload, nodes: int, fidelity: str) -> Cost:
    command = [str(folder / "hanse"), "sim", "run", "--fidelity", fidelity]
    if work.engines == 0:
        variables = {"plugin": folder / "averaging.so", "n": nodes, "cycles": work.cycles, "report_every": work.cycles}
        return measure([*command, str(EXAMPLE), *(f"--set={name}={value}" for name, value in variables.items())])
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump(scenario_of(work, folder / "cycles.so", nodes), file)
        file.flush()
        return measure([*command, file.name])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin", type=Path, metavar="BIN")
    parser.add_argument("--nodes", type=int, nargs="+", default=[10_000])
    parser.add_argument("--only", nargs="+", choices=WORKLOADS, default=list(WORKLOADS))
    parser.add_argument("--fidelity", choices=["engines", "nodes"], default="engines")
    options = parser.parse_args()
    folder = options.bin.resolve()
    print("| workload | nodes | messages | bare CAF actors | simulator | ratio | memory |\n" + 7 * "| --- " + "|")
    for nodes in options.nodes:
        for name in options.only:
            work = WORKLOADS[name]
            floor = measure([str(folder / "bare_gossip"), work.protocol, str(nodes * max(work.engines, 1)), str(work.cycles)])
            cost = simulate(folder, work, nodes, options.fidelity)
            print(f"| `{name}` | {nodes:,} | {int(floor.output):,} | {floor.seconds:.1f} s | {cost.seconds:.1f} s | "
                  f"{cost.seconds / floor.seconds:.1f} | {cost.mebibytes:,.0f} MiB |", flush=True)


if __name__ == "__main__":
    main()
