#!/usr/bin/env python3
"""Times each feature through Python and the shell, beside a peer or a plain floor. Linux only.

A row shows the processor time of all processes, unless it says "on the clock". Hanse runs as two nodes with TLS, and NATS as
one server without. The peers are nats-server with the package nats-py, rsync, b2sum and cp. A row whose peer is missing says so."""

import argparse
import asyncio
import fnmatch
import json
import sys
import tempfile
import traceback
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / "scripts"), str(ROOT / "apps/python")]
from interface_rows import calls, files, processes, topics, values, web
from interface_rows.rig import Missing, Rig, Row

ROWS = [*calls.ROWS, *web.ROWS, *topics.ROWS, *values.ROWS, *files.ROWS, *processes.ROWS]
LINE = "{:<20} {:<7} {:>9} {:>9} {:>7}  {:<18} {}"


async def measure(rig: Rig, row: Row) -> dict[str, Any]:
    """Returns the seconds of both sides. The peer goes first, so that it cannot pay for writes that Hanse has left to the kernel."""
    result: dict[str, Any] = {"row": row.name, "on_the_clock": row.is_on_the_clock, "peer": row.peer}
    try:
        result["peer_s"] = await rig.run(row, row.theirs)
    except Missing as missing:
        result["missing"] = str(missing)
    result["hanse_s"] = await rig.run(row, row.ours)
    if "peer_s" in result:
        result["ratio"] = result["hanse_s"] / result["peer_s"]
    return result


def show(row: Row, result: dict[str, Any]) -> None:
    peer, ratio = (f"{result['peer_s']:.4f}", f"{result['ratio']:.2f}") if "ratio" in result else ("-", "-")
    about = row.about + (", on the clock" if row.is_on_the_clock else "") + (f" ({result['missing']})" if "missing" in result else "")
    print(LINE.format(row.name, row.through, f"{result['hanse_s']:.4f}", peer, ratio, row.peer, about), flush=True)


async def measure_all(options: argparse.Namespace, rows: list[Row]) -> bool:
    """Returns whether each row has given the right results."""
    print(f"seed {options.seed}, scale {options.scale:g}; the last column gives the sizes at scale 1")
    print(LINE.format("row", "through", "Hanse, s", "peer, s", "ratio", "peer", "work"))
    results = []
    with tempfile.TemporaryDirectory(prefix="hanse-", dir=options.directory) as folder:
        async with Rig(options.hanse.resolve(), Path(folder).resolve(), options.scale, options.seed) as rig:
            for row in rows:
                try:
                    results.append(await measure(rig, row))
                    show(row, results[-1])
                except Exception as failure:  # the other rows still have their worth
                    results.append({"row": row.name, "failure": repr(failure)})
                    print(f"{row.name} has failed:\n{traceback.format_exc()}", flush=True)
    if options.json:
        options.json.write_text(json.dumps({"seed": options.seed, "scale": options.scale, "rows": results}, indent=1) + "\n")
    return not any("failure" in result for result in results)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="The rows: " + ", ".join(row.name for row in ROWS))
    parser.add_argument("hanse", type=Path, help="the program")
    parser.add_argument("--only", default="*", metavar="ROW,…", help="names or patterns, such as 'map_*'")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the counts, and the sizes of large files")
    parser.add_argument("--seed", type=int, default=1, help="chooses the inputs")
    parser.add_argument("--directory", type=Path, help="where the nodes and files are, which needs 5 GB at scale 1")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also writes the figures there")
    options = parser.parse_args()
    if not options.scale > 0:
        parser.error("--scale must be more than 0")
    chosen: list[Row] = []
    for pattern in options.only.split(","):
        found = [row for row in ROWS if fnmatch.fnmatchcase(row.name, pattern)]
        if not found:
            parser.error(f"no row is called {pattern}; --help lists them")
        chosen += [row for row in found if row not in chosen]
    sys.exit(0 if asyncio.run(measure_all(options, chosen)) else 1)


if __name__ == "__main__":
    main()
