#!/usr/bin/env python3
"""Measures what a simulated rumour costs. Usage: bench/rumour.py HANSE RUMOUR.so

RUMOUR.so is the example's plug-in."""

import argparse
import csv
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

EXAMPLE = Path(__file__).resolve().parents[1] / "apps/examples/rumour.json"
WITHOUT_PLOTS = {**os.environ, "HANSE_PLOTS": "off"}  # the time and memory of matplotlib would count


def measure(hanse: Path, plugin: Path, scenario: dict[str, Any], nodes: int) -> None:
    with tempfile.TemporaryDirectory() as work:
        Path(work, "s.json").write_text(json.dumps(scenario))
        command = [str(hanse.resolve()), "sim", "compare", "s.json", "--set", f"plugin={plugin.resolve()}", "--set", f"n={nodes}", "--repeat", "1"]
        with Path(work, "said").open("w") as said, subprocess.Popen(command, cwd=work, env=WITHOUT_PLOTS, stdout=said, stderr=said) as process:
            _, status, used = os.wait4(process.pid, 0)
        if status != 0:
            raise SystemExit(Path(work, "said").read_text())
        [run] = csv.DictReader(Path(work, "compare-runs.csv").read_text().splitlines())
    seconds, gibibytes = used.ru_utime + used.ru_stime, used.ru_maxrss / 2**20
    print(f"| {hanse} | {nodes} | {float(run['messages']):.0f} | {seconds:.1f} s | {gibibytes:.2f} GiB |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("hanse", type=Path)
    parser.add_argument("plugin", type=Path)
    options = parser.parse_args()
    scenario = json.loads(re.sub("(?m)^//.*", "", EXAMPLE.read_text()))

    print("| program | nodes | messages | processor time | memory |\n| --- | --- | --- | --- | --- |")
    for nodes in 256, 1000, 10_000:
        measure(options.hanse, options.plugin, scenario, nodes)


if __name__ == "__main__":
    main()
