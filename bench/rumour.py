#!/usr/bin/env python3
"""Measures what a simulated rumour costs. Usage: bench/rumour.py HANSE RUMOUR.so

RUMOUR.so is the example's plug-in.
Exit status 1 if a ratio or the memory misses its aim."""

import argparse
import csv
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

EXAMPLE = Path(__file__).resolve().parents[1] / "apps/examples/rumour.json"
WITHOUT_PLOTS = {**os.environ, "HANSE_PLOTS": "off"}  # the time and memory of matplotlib would count


class Cost(NamedTuple):
    seconds: float
    gibibytes: float
    messages: float


def measure(hanse: Path, plugin: Path, scenario: dict[str, Any], nodes: int) -> Cost:
    with tempfile.TemporaryDirectory() as work:
        Path(work, "s.json").write_text(json.dumps(scenario))
        command = [str(hanse.resolve()), "sim", "compare", "s.json", "--set", f"plugin={plugin.resolve()}", "--set", f"n={nodes}", "--repeat", "1"]
        with Path(work, "said").open("w") as said, subprocess.Popen(command, cwd=work, env=WITHOUT_PLOTS, stdout=said, stderr=said) as process:
            _, status, used = os.wait4(process.pid, 0)
        if status != 0:
            raise SystemExit(Path(work, "said").read_text())
        [run] = csv.DictReader(Path(work, "compare-runs.csv").read_text().splitlines())
    cost = Cost(used.ru_utime + used.ru_stime, used.ru_maxrss / 2**20, float(run["messages"]))
    print(f"| {hanse} | {nodes} | {cost.messages:.0f} | {cost.seconds:.1f} s | {cost.gibibytes:.2f} GiB |", flush=True)
    return cost


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("hanse", type=Path)
    parser.add_argument("plugin", type=Path)
    options = parser.parse_args()
    scenario = json.loads(re.sub("(?m)^//.*", "", EXAMPLE.read_text()))

    print("| program | nodes | messages | processor time | memory |\n| --- | --- | --- | --- | --- |")
    _, many, most = (measure(options.hanse, options.plugin, scenario, nodes) for nodes in (256, 1000, 10_000))
    results = [("time for each message, 10,000 to 1,000 nodes", most.seconds / most.messages / (many.seconds / many.messages), 2.0),
               ("GiB for 10,000 nodes", most.gibibytes, 8.0)]
    for name, value, aim in results:
        print(f"{name}: {value:.3g} (at most {aim})")
    return int(any(value > aim for _, value, aim in results))


if __name__ == "__main__":
    sys.exit(main())
