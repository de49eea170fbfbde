#!/usr/bin/env python3
"""Runs the default `hanse sim search` on each bug in one half of the suite in bench/protocols, and prints which it finds.

With --correct, it searches the correct protocols instead. Exit status 1 if a bug is missed or a correct protocol is blamed."""

import argparse
import math
import re
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from searches import Result, build_against, search_until_failure

SUITE = Path(__file__).resolve().parent / "protocols"


@dataclass
class Searcher:
    hanse: Path
    plugin: Path
    options: list[str]

    def search(self, scenario: Path, bug: str, from_seed: int, limit: list[str], seconds: float = math.inf) -> Result:
        return search_until_failure(self.hanse, scenario, [f"plugin={self.plugin}", f"bug={bug}"],
                                    ["--from-seed", str(from_seed), *limit, *self.options], processor_seconds_max=seconds)


def bugs_of(scenario: Path) -> list[str]:
    """Returns the names in the list `bugs` of the protocol's header."""
    header = scenario.with_suffix(".hpp")
    names = re.findall(r'^ +"(\w+)",$', header.read_text(), re.MULTILINE)
    if not names:
        raise SystemExit(f"{header} lists no bugs; write each name on a line of its own")
    return names


def plugin_of(half: str, hanse: Path, folder: Path | None, work: Path) -> Path:
    """Finds the plug-in in `folder` or beside the program. For an installed program, it builds the plug-in in `work`."""
    target, prefix = f"{half}_protocols", hanse.parents[1]
    plugin = (folder or hanse.parent) / f"{target}.so"
    if plugin.exists():
        return plugin
    if folder or not (prefix / "include/hanse/actors").is_dir() or (prefix / "CMakeCache.txt").exists():
        raise SystemExit(f"there is no {plugin}; build the target {target}, or name its folder with --plugins")
    build_against(prefix, SUITE, work, target)
    return work / "bin" / plugin.name


def finds_all(searcher: Searcher, bugs: list[tuple[Path, str]], from_seed: int, seconds: int) -> bool:
    print("| protocol | bug | result | runs | processor seconds | failure |\n| --- | --- | --- | --- | --- | --- |")
    found = 0
    for scenario, bug in bugs:
        result = searcher.search(scenario, bug, from_seed, ["--minutes", "100000"], seconds)
        found += result.fails_a_check
        print(f"| {scenario.stem} | {bug} | {'found' if result.fails_a_check else 'missed'} | {result.runs} | "
              f"{result.processor_seconds:.0f} | {(result.problem or '')[:100]} |", flush=True)
    print(f"\nFound {found} of {len(bugs)}.")
    return found == len(bugs)


def blames_none(searcher: Searcher, scenarios: list[Path], from_seed: int, seeds: int) -> bool:
    """After a failure, a new search goes on with the remaining seeds."""
    print("| protocol | runs | inconclusive | blamed | processor seconds | first failure |\n| --- | --- | --- | --- | --- | --- |")
    all_pass = True
    for scenario in scenarios:
        results: list[Result] = []
        runs = 0
        while runs < seeds and (not results or results[-1].problem):
            results.append(searcher.search(scenario, "none", from_seed + runs, ["--seeds", str(seeds - runs)]))
            runs += max(results[-1].runs, 1)
        problems = [result.problem for result in results if result.problem]
        all_pass &= all(result.passes for result in results)
        print(f"| {scenario.stem} | {runs} | {sum(result.inconclusive for result in results)} | {len(problems)} | "
              f"{sum(result.processor_seconds for result in results):.0f} | {problems[0][:100] if problems else ''} |", flush=True)
    return all_pass


def main() -> None:
    def absolute(path: str) -> Path:
        return Path(path).resolve()

    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False,
                                     epilog="Further options go to `hanse sim search`, such as --jobs 1 or --seeds 100.")
    parser.add_argument("hanse", type=absolute, help="the program of a build or of an installation")
    parser.add_argument("half", choices=sorted(source.parent.name for source in SUITE.glob("*/plugin.cpp")))
    parser.add_argument("--plugins", type=absolute, metavar="FOLDER", help="where HALF_protocols.so is (beside the program)")
    parser.add_argument("--only", nargs="+", metavar="NAME", help="protocols or bugs (all)")
    parser.add_argument("--processor-seconds", type=int, default=240, help="the limit for each bug (240: two minutes on two cores)")
    parser.add_argument("--from-seed", type=int, default=1, help="the first seed of each search (1)")
    parser.add_argument("--correct", type=int, metavar="SEEDS", help="run so many seeds on each correct protocol")
    arguments, options = parser.parse_known_args()
    if arguments.correct is not None and arguments.correct < 1:
        parser.error("--correct needs at least one seed")

    bugs = [(scenario, bug) for scenario in sorted((SUITE / arguments.half).glob("*.json")) for bug in bugs_of(scenario)]
    if arguments.only:
        if unknown := set(arguments.only).difference(*({scenario.stem, bug} for scenario, bug in bugs)):
            parser.error(f"this half has no protocol or bug called {', '.join(sorted(unknown))}")
        bugs = [(scenario, bug) for scenario, bug in bugs if scenario.stem in arguments.only or bug in arguments.only]
    with tempfile.TemporaryDirectory() as work:
        searcher = Searcher(arguments.hanse, plugin_of(arguments.half, arguments.hanse, arguments.plugins, Path(work)), options)
        if arguments.correct:
            is_good = blames_none(searcher, sorted({scenario for scenario, _ in bugs}), arguments.from_seed, arguments.correct)
        else:
            is_good = finds_all(searcher, bugs, arguments.from_seed, arguments.processor_seconds)
    sys.exit(0 if is_good else 1)


if __name__ == "__main__":
    main()
