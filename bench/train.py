#!/usr/bin/env python3
"""Gives an installed Hanse the work from which scripts/optimise takes its profile.

That is the work of counts.py, in the simulator and as processes, and some scenarios with faults."""

import argparse
import json
import subprocess
import tempfile
from pathlib import Path

from counts import WORK, build_plugin, scenario_of

SCENARIOS = Path(__file__).resolve().parents[1] / "apps/scenarios"
WITH_FAULTS = ("domain_faults.json", "topic_faults.json", "unicast_faults.json")


def run(hanse: Path, runner: str, scenario: Path, folder: Path) -> None:
    done = subprocess.run([hanse, runner, "run", scenario], cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{done.stdout}{done.stderr}`hanse {runner} run` has failed on {scenario.name}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("prefix", type=Path, help="where a build that collects a profile is installed")
    prefix = parser.parse_args().prefix.resolve()
    with tempfile.TemporaryDirectory() as temporary:
        hanse, folder = prefix / "bin/hanse", Path(temporary)
        plugin = build_plugin(prefix, folder)
        for name, work in WORK.items():
            simulated = scenario_of(work, 10 * work.units, plugin)
            real = {key: value for key, value in simulated.items() if key not in ("signatures", "links")}
            for runner, scenario in ("sim", simulated), ("cluster", real):
                (folder / f"{name}.json").write_text(json.dumps(scenario))
                run(hanse, runner, folder / f"{name}.json", folder)
        for name in WITH_FAULTS:
            run(hanse, "sim", SCENARIOS / name, folder)


if __name__ == "__main__":
    main()
