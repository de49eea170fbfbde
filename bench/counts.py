#!/usr/bin/env python3
"""Counts the instructions and allocations for each unit of work in the simulator, and compares two installed builds.

Each kind of work runs twice under Valgrind's callgrind, with few and with more units, so the difference leaves out the start.
The nodes' part is what their actors do, apart from cryptography. The laboratory's part is the rest of the simulator.
"""

import argparse
import collections
import json
import re
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from searches import build_against

Json = dict[str, object]
Counts = dict[str, float]
COLUMNS = ("nodes", "cryptography", "laboratory", "allocations")
RUNS_ACTORS = "hanse::test::seeded_system::run("
CRYPTOGRAPHY = re.compile("libsodium|libcrypto|libssl|blake3")


@dataclass(frozen=True)
class Work:
    units: int  # of the shorter run; the longer one has three times as many
    steps: Callable[[int], list[Json]]
    is_search: bool = False  # a unit is a run
    driver: str = "driver"
    counter: str = "plain_counter"


def driven(work: str, engine: str) -> Callable[[int], list[Json]]:
    return lambda units: [{"do": "call", "from": "a", "to": "a/driver", "protocol": "driver/1.0",
                           "body": ["drive", work, f"${{identity:b/{engine}}}", units]}]


def events(units: int) -> list[Json]:
    return [{"do": "domain_create", "domain": "lab", "introducers": ["a"]},
            {"do": "domain_join", "domain": "lab", "nodes": ["a", "b"]},
            {"do": "topic_create", "domain": "lab", "topic": "news", "node": "a"},
            {"do": "topic_subscribe", "topic": "news", "nodes": ["b"]},
            {"do": "topic_publish", "topic": "news", "node": "a", "count": units, "every_ms": 10},
            {"do": "wait", "duration_ms": 1000}]


def load(units: int) -> list[Json]:
    return [{"do": "load", "from": ["a"], "to": "b/counter", "protocol": "counter/1.0", "body": ["count", "k"],
             "per_second": 100, "seconds": units // 100}]


def orders_beside_faults(_: int) -> list[Json]:
    return [{"do": "load", "from": ["a"], "to": "b/shop", "protocol": "counter/1.0", "body": ["order", "k${number}"],
             "reliable": True, "per_second": 4, "seconds": 5, "call_timeout_ms": 1000, "failed_max": 20}]


WORK = {
    "message": Work(2000, driven("message", "counter")),
    "call": Work(100, driven("call", "counter")),
    "class": Work(100, driven("call", "counter"), driver="class_driver", counter="class_counter"),
    "coroutine": Work(100, driven("call", "counter"), driver="class_driver", counter="task_counter"),
    "reliable": Work(100, driven("reliable", "counter")),
    "object": Work(100, driven("object", "shop")),
    "order": Work(50, driven("order", "shop")),
    "event": Work(100, events),
    "load": Work(100, load),
    "search": Work(2, orders_beside_faults, is_search=True),
}


def scenario_of(work: Work, units: int, plugin: Path) -> Json:
    nodes = [{"name": "a", "engines": [{"name": "driver", "type": work.driver}]},
             {"name": "b", "engines": [{"name": "counter", "type": work.counter}, {"name": "shop", "type": "shop"}]}]
    return {"seed": 1, "signatures": "cheap", "defaults": {"config": {"plugins": [str(plugin)]}}, "nodes": nodes,
            "links": [{"latency_ms": [1, 1]}], "steps": [{"do": "add"}, *work.steps(units)]}


def read_profile(file: Path) -> Counts:
    """Reads callgrind's format. The cost line after `calls=` is that of the called function, with all that it calls."""
    sums: dict[str, int] = collections.defaultdict(int)
    names: dict[str, str] = {}
    is_call = False
    for line in file.read_text(errors="replace").splitlines():
        key, _, value = line.partition("=")
        if key in ("ob", "fn", "cfn"):
            names[key] = value
        elif key == "calls":
            is_call = True
            sums["allocations"] += int(value.split()[0]) * (names["cfn"] in ("malloc", "calloc"))
        elif line[:1].isdigit():
            cost = int(line.split()[1])
            if is_call:
                sums["actors"] += cost * (names["cfn"].startswith(RUNS_ACTORS) and "'" not in names["cfn"])
            else:
                sums["all"] += cost
                sums["cryptography"] += cost * bool(CRYPTOGRAPHY.search(names["ob"] + names["fn"]))
            is_call = False
    return {"nodes": sums["actors"] - sums["cryptography"], "cryptography": sums["cryptography"],
            "laboratory": sums["all"] - sums["actors"], "allocations": sums["allocations"]}


def count_run(hanse: Path, plugin: Path, work: Work, units: int, folder: Path) -> Counts:
    folder.mkdir(parents=True)
    scenario = folder / "scenario.json"
    scenario.write_text(json.dumps(scenario_of(work, units, plugin)))
    command = ["search", "--seeds", str(units), "--from-seed", "1", "--jobs", "1"] if work.is_search else ["run"]
    done = subprocess.run(["valgrind", "--quiet", "--tool=callgrind", "--trace-children=yes", "--compress-strings=no", "--compress-pos=no",
                           "--dump-before=fork",  # otherwise a child would count its parent's past again
                           "--toggle-collect=*forked_runs::check_times*", "--collect-atstart=yes",  # it follows real time
                           "--callgrind-out-file=callgrind.%p", str(hanse), "sim", *command, str(scenario)],
                          cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{done.stdout}{done.stderr}the run of {scenario} has failed")
    profiles = [read_profile(file) for file in folder.glob("callgrind.*")]
    return {column: sum(profile[column] for profile in profiles) for column in COLUMNS}


def build_plugin(prefix: Path, folder: Path) -> Path:
    if (built := prefix / "bin/counted.so").exists():
        return built
    build_against(prefix, Path(__file__).resolve().with_name("counted"), folder / "build")
    [plugin] = (folder / "build").rglob("counted.so")
    return plugin


def count(prefix: Path, names: list[str], folder: Path) -> dict[str, Counts]:
    plugin = build_plugin(prefix, folder)
    counts = {}
    for name in names:
        work = WORK[name]
        few, more = (count_run(prefix / "bin/hanse", plugin, work, units, folder / name / str(units))
                     for units in (work.units, 3 * work.units))
        counts[name] = {column: (more[column] - few[column]) / (2 * work.units) for column in COLUMNS}
        if counts[name]["nodes"] <= 0:
            raise SystemExit(f"the profile lacks {RUNS_ACTORS}); install a program that is not stripped")
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("prefix", type=Path, help="where a release build is installed, or its folder with the target `counted`")
    parser.add_argument("base", type=Path, nargs="?", help="another build, to which each count gets its ratio")
    parser.add_argument("--only", nargs="+", choices=list(WORK), default=list(WORK), metavar="WORK", help=", ".join(WORK))
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="a new folder for the profiles, which callgrind_annotate reads")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        folder = (arguments.keep or Path(temporary)).resolve()
        own = count(arguments.prefix.resolve(), arguments.only, folder / "own")
        base = count(arguments.base.resolve(), arguments.only, folder / "base") if arguments.base else {}
    print(f"{'':10}" + "".join(f"{column:>22}" for column in COLUMNS))
    for name, counts in own.items():
        ratios = {column: f" ({counts[column] / before:.3f})" for column, before in base.get(name, {}).items() if before}
        print(f"{name:10}" + "".join(f"{counts[column]:,.0f}{ratios.get(column, '')}".rjust(22) for column in COLUMNS))


if __name__ == "__main__":
    main()
