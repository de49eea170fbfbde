#!/usr/bin/env python3
"""Plants five classic bugs in the Raft example, one at a time, and times how long `hanse sim search` needs to find each.

The scenario is apps/scenarios/raft.json without its faults, so the search gets no hint. Exit status 1 if a bug is not found."""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from searches import build_against

ROOT = Path(__file__).resolve().parents[1]

# Each bug is a list of texts in raft.hpp, with what replaces them.
BUGS = {
    "a vote is not stored": [
        ('store_.put("voted_for", candidate);', "voted_for_ = candidate;"),
        ('store_.erase("voted_for");', "voted_for_.reset();"),
        ('store_.get("voted_for", sender())', "voted_for_.value_or(sender())"),
        ("  hanse::identity leader_; ", "  std::optional<hanse::identity> voted_for_;\n  hanse::identity leader_; ")],
    "an answer leaves before the log is durable": [  # the length of the log is stored at the next heartbeat
        ('return store_.get<index_t>("last_index", 0);', 'return length_.value_or(store_.get<index_t>("last_index", 0));'),
        ('store_.put("last_index", i);', "length_ = i;"),
        ("sleep_for(heartbeat);", 'sleep_for(heartbeat);\n      if (length_) store_.put("last_index", *std::exchange(length_, {}));'),
        ("  hanse::identity leader_; ", "  std::optional<index_t> length_;\n  hanse::identity leader_; ")],
    "an earlier term's entry commits by counting": [  # the entry that a new leader adds would hide it
        ("if (const auto i = matched[servers_.quorum() - 1]; log(i).term == term()) apply_up_to(i);",
         "apply_up_to(matched[servers_.quorum() - 1]);"),
        ("extend_log({term()});", "replicate_to_all();")],
    "a stale leader serves reads": [
        ("    auto answer = ", '    if (!e.value) return store_.get<std::int64_t>("value/" + e.key, 0);\n    auto answer = ')],
    "the log is not truncated": [
        ("if (++i > last_index() || log(i).term != e.term) write_last(i, e);", "if (++i > last_index()) write_last(i, e);")],
}

PROJECT = """cmake_minimum_required(VERSION 4.4)
project(raft_bugs LANGUAGES CXX)
find_package(hanse REQUIRED)
"""


def with_bug(text: str, changes: list[tuple[str, str]]) -> str:
    for old, new in changes:
        if text.count(old) != 1:
            raise SystemExit(f"raft.hpp does not have this text exactly once: {old}")
        text = text.replace(old, new)
    return text


def build_plugins(prefix: Path, work: Path) -> None:
    """Builds bug0.so, bug1.so, … in work/build."""
    project = PROJECT
    for number, changes in enumerate(BUGS.values()):
        folder = work / f"bug{number}"
        folder.mkdir(exist_ok=True)
        for file in "raft_plugin.cpp", "ordered.hpp":
            shutil.copy(ROOT / "apps/examples" / file, folder)
        (folder / "raft.hpp").write_text(with_bug((ROOT / "apps/examples/raft.hpp").read_text(), changes))
        project += f"hanse_add_plugin({folder.name} SOURCES {folder.name}/raft_plugin.cpp)\n"
    (work / "CMakeLists.txt").write_text(project)
    build_against(prefix, work, work / "build")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=lambda path: Path(path).resolve(), help="where scripts/install has put Hanse")
    parser.add_argument("--from-seed", default="1", help="the first seed of each search (1)")
    options = parser.parse_args()
    scenario = json.loads((ROOT / "apps/scenarios/raft.json").read_text())
    del scenario["faults"]
    scenario["steps"].insert(0, {"do": "add"})
    missed = 0
    with tempfile.TemporaryDirectory() as work:
        build_plugins(options.prefix, Path(work))
        Path(work, "raft.json").write_text(json.dumps(scenario))
        print("| bug | seeds | seconds | actions left | failure |\n| --- | --- | --- | --- | --- |")
        for number, name in enumerate(BUGS):
            done = subprocess.run(
                [options.prefix / "bin/hanse", "--json", "sim", "search", "raft.json", "--set", f"plugin=build/bug{number}.so",
                 "--minutes", "2", "--seeds", "1000000", "--from-seed", options.from_seed],
                cwd=work, capture_output=True, text=True, check=False)
            if not done.stdout:
                raise SystemExit(done.stderr)
            summary = json.loads(done.stdout)
            failure = summary.get("failure", {"schedule": [], "problem": "not found"})
            missed += "failure" not in summary
            print(f"| {name} | {summary['seeds']} | {summary['seconds']:.0f} | {len(failure['schedule'])} | "
                  f"{failure['problem'].splitlines()[0][:100]} |", flush=True)
    sys.exit(1 if missed else 0)


if __name__ == "__main__":
    main()
