#!/usr/bin/env python3
"""Counts the runs and the processor time that `hanse sim search` needs to find the bugs of test/sim/consensus and test/sim/search.

No scenario has a hint. The correct variants have to pass. Exit status 1 if a search ends otherwise."""

import argparse
import sys
from dataclasses import dataclass
from pathlib import Path

from searches import search_until_failure

ROOT = Path(__file__).resolve().parents[1]
JOLTEON = ROOT / "apps/scenarios/jolteon.json"
FAST_HOTSTUFF = ROOT / "test/sim/consensus/fast_hotstuff.json"
JOLTEON_BUGS = ["small_quorum", "two_votes", "ignored_lock", "unstored_vote", "unchecked_round"]  # see plant_bugs.cmake
OTHER_BUGS = {"chain": ["value_is_stored_late", "old_tail_reads", "new_head_is_behind", "view_is_not_stored"],
              "two_phase": ["commit_is_not_stored", "votes_count_twice", "gives_up_in_doubt", "refusal_is_not_stored"]}


@dataclass
class Search:
    scenario: Path
    plugin: str
    variable: str
    fails: bool = True


SEARCHES = {bug: Search(JOLTEON, "jolteon_bugs.so", "faulty=1") for bug in JOLTEON_BUGS} | {
    "two_faulty": Search(JOLTEON, "jolteon.so", "faulty=2"),
    "correct": Search(JOLTEON, "jolteon.so", "faulty=1", fails=False),
    "fast_hotstuff": Search(FAST_HOTSTUFF, "fast_hotstuff.so", "consecutive=false"),
    "fast_hotstuff_mended": Search(FAST_HOTSTUFF, "fast_hotstuff.so", "consecutive=true", fails=False),
} | {bug: Search(ROOT / f"test/sim/search/{protocol}.json", "planted.so", f"bug={bug}")
     for protocol, bugs in OTHER_BUGS.items() for bug in bugs}


def ends_as_expected(hanse: Path, name: str, options: list[str]) -> bool:
    """Runs one search until its first failure, and prints a row of the table."""
    search = SEARCHES[name]
    result = search_until_failure(hanse, search.scenario, [f"plugin={hanse.parent / search.plugin}", search.variable], options,
                                  {"JOLTEON_BUG": name})
    print(f"| {name} | {result.runs} | {result.seconds:.0f} | {result.processor_seconds:.0f} | {(result.problem or 'none')[:100]} |",
          flush=True)
    return result.fails_a_check if search.fails else result.passes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Further options go to `hanse sim search`, such as --minutes 2.")
    parser.add_argument("hanse", type=lambda path: Path(path).resolve(), help="the program of a build with tests")
    parser.add_argument("--only", nargs="+", choices=SEARCHES, default=SEARCHES, help="the searches to run (all)")
    arguments, options = parser.parse_known_args()
    print("| search | runs | seconds | processor seconds | failure |\n| --- | --- | --- | --- | --- |")
    results = [ends_as_expected(arguments.hanse, name, options) for name in arguments.only]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
