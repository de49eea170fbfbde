#!/usr/bin/env python3
"""Measures which share of the mutants in one half of bench/protocols the default `hanse sim search` finds.

A mutant counts if the half's file mutants.txt lists it, because some search has exposed it. Most of the others are harmless.
With --discover, it searches those others instead, and adds the ones that fail to the file."""

import argparse
import shutil
import tempfile
import zlib
from pathlib import Path

from mutation import SWITCH, mutate
from searches import Result, build_against, search_until_failure

SUITE = Path(__file__).resolve().parent / "protocols"
SEEDS_APART = 1_000_000
DISCOVERY_SEED = 900 * SEEDS_APART  # no measurement begins there


class Mutants:
    """The mutants of one half, built in a folder."""

    def __init__(self, prefix: Path, half: str, folder: Path, jobs: list[str]):
        self._hanse, self._half, self._jobs = prefix / "bin/hanse", half, jobs
        self._plugin = folder / f"build/bin/{half}_protocols.so"
        self.names: list[str] = []
        copy = shutil.copytree(SUITE, folder / "source", dirs_exist_ok=True)
        for header in sorted((copy / half).glob("*.hpp")):
            source, names = mutate(header.stem, header.read_text())
            header.write_text(source)
            shutil.copystat(SUITE / half / header.name, header)  # so that a folder that is kept needs no new build
            self.names += names
        plugin = copy / half / "plugin.cpp"
        plugin.write_text(SWITCH + plugin.read_text())
        shutil.copystat(SUITE / half / plugin.name, plugin)
        build_against(prefix, copy, folder / "build", f"{half}_protocols")

    def search(self, name: str, from_seed: int, runs: int) -> Result:
        scenario = SUITE / self._half / f"{name.partition(':')[0]}.json"
        return search_until_failure(self._hanse, scenario, [f"plugin={self._plugin}"],
                                    ["--from-seed", str(from_seed), "--seeds", str(runs), *self._jobs], {"SUITE_MUTANT": name})


def discover(mutants: Mutants, names: list[str], runs: int, listed: Path) -> None:
    """Leaves out the mutants that need no fault, because they say nothing about a search."""
    for name in names:
        result = mutants.search(name, DISCOVERY_SEED, runs)
        outcome = "passes" if not result.problem else f"fails in run {result.runs}" if result.runs > 0 else "fails without faults"
        print(f"{name}: {outcome}", flush=True)
        if result.problem and result.runs > 0:
            listed.write_text("".join(f"{line}\n" for line in sorted([*listed.read_text().splitlines(), name])))


def measure(mutants: Mutants, names: list[str], runs: int, starts: int) -> None:
    print("| mutant | runs until it fails, from each starting seed |\n| --- | --- |")
    found = 0
    for name in names:
        results = [mutants.search(name, 1 + start * SEEDS_APART, runs) for start in range(starts)]
        found += sum(result.problem is not None for result in results)
        print(f"| {name.replace('|', '¦')} | {', '.join(str(r.runs) if r.problem else 'missed' for r in results)} |", flush=True)
    print(f"\n{found} of {len(names) * starts} searches have found their mutant within {runs} runs.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, help="where a release build is installed")
    parser.add_argument("half", choices=sorted(source.parent.name for source in SUITE.glob("*/plugin.cpp")))
    parser.add_argument("--discover", action="store_true")
    parser.add_argument("--runs", type=int, default=500, help="the limit for each search (500)")
    parser.add_argument("--starts", type=int, default=5, help="how many starting seeds measure each mutant (5)")
    parser.add_argument("--one-in", type=int, default=1, metavar="N", help="take only a sample, by the hash of the name")
    parser.add_argument("--only", default="", metavar="TEXT", help="take only the mutants with this in their name")
    parser.add_argument("--jobs", help="for `hanse sim search`")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="where the mutated plug-in is built and stays")
    arguments = parser.parse_args()
    listed = SUITE / arguments.half / "mutants.txt"
    exposed = set(listed.read_text().splitlines())
    with tempfile.TemporaryDirectory() as temporary:
        mutants = Mutants(arguments.prefix.resolve(), arguments.half, (arguments.keep or Path(temporary)).resolve(),
                          ["--jobs", arguments.jobs] if arguments.jobs else [])
        if gone := exposed.difference(mutants.names):
            raise SystemExit(f"{listed} lists a mutant that the protocol no longer has: {min(gone)}")
        names = [name for name in mutants.names if zlib.crc32(name.encode()) % arguments.one_in == 0 and arguments.only in name]
        if arguments.discover:
            discover(mutants, [name for name in names if name not in exposed], arguments.runs, listed)
        else:
            measure(mutants, [name for name in names if name in exposed], arguments.runs, arguments.starts)


if __name__ == "__main__":
    main()
