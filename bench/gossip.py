#!/usr/bin/env python3
"""Measures what simulated gossip costs in both fidelities, beside bare CAF actors.

BIN is the folder with hanse, averaging.so and bare_gossip of a release build. Each node has one exchange, which is two messages,
in each of 30 cycles. The times include the set-up.
"""

import argparse
import os
import subprocess
from pathlib import Path

EXAMPLE = Path(__file__).resolve().parents[1] / "apps/examples/averaging.json"
CYCLES = 30


def measure(name: str, nodes: int, command: list[str]) -> float:
    """Prints a row, and returns the processor time."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        _, status, used = os.wait4(process.pid, 0)
    if status != 0:
        raise SystemExit(f"this command has failed: {' '.join(command)}")
    seconds = used.ru_utime + used.ru_stime
    print(f"| {name} | {nodes:,} | {seconds:.1f} s | {1e6 * seconds / (2 * CYCLES * nodes):.1f} µs | {used.ru_maxrss / 1024:,.0f} MiB |", flush=True)
    return seconds


def simulation(folder: Path, fidelity: str, nodes: int) -> list[str]:
    variables = {"plugin": folder / "averaging.so", "n": nodes, "cycles": CYCLES, "report_every": CYCLES}
    return [str(folder / "hanse"), "sim", "run", str(EXAMPLE), "--fidelity", fidelity, *(f"--set={name}={value}" for name, value in variables.items())]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin", type=Path, metavar="BIN")
    parser.add_argument("--engines", type=int, nargs="*", default=[10_000, 100_000], help="numbers of nodes")
    parser.add_argument("--nodes", type=int, nargs="*", default=[1000], help="numbers of whole nodes")
    options = parser.parse_args()
    folder = options.bin.resolve()
    print("| what runs | nodes | processor time | for each message | memory |\n| --- | --- | --- | --- | --- |")
    ratios = {}
    for nodes in options.engines:
        floor = measure("bare CAF actors", nodes, [str(folder / "bare_gossip"), str(nodes), str(CYCLES)])
        ratios[nodes] = measure("`engines`", nodes, simulation(folder, "engines", nodes)) / floor
    for nodes in options.nodes:
        measure("`nodes`", nodes, simulation(folder, "nodes", nodes))
    for nodes, ratio in ratios.items():
        print(f"`engines` takes {ratio:.1f} times as long as bare CAF actors at {nodes:,} nodes")


if __name__ == "__main__":
    main()
