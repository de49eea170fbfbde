#!/usr/bin/env python3
"""Times a durable engine with and without a mirror, and the recovery of a node. It starts PostgreSQL on this machine."""

import argparse
import asyncio
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / "scripts"), str(ROOT / "apps/python"), str(ROOT / "test/cluster/python")]
import hanse
from interface_rows.calls import Objects
from interface_rows.rig import UNDER_WAY, execute, for_each
from postgres import Server

ROUNDS = 5


async def seconds_of(remote: hanse.Remote, keys: range, under_way: int) -> float:
    value, began = os.urandom(100), time.perf_counter()
    await for_each(keys, lambda key: remote.put(str(key), value), under_way)
    return time.perf_counter() - began


async def measure(program: Path, folder: Path, mirror: str, objects: int, times_calls: bool) -> None:
    async with (hanse.start("caller", program=program) as caller, hanse.start("plain", directory=folder / "plain", program=program) as plain,
                hanse.start("mirrored", directory=folder / "mirrored", program=program, mirror=mirror) as mirrored):
        remotes = []
        for node in plain, mirrored:
            await node.add((await caller.status())["ticket"])
            await caller.add((await node.status())["ticket"])
            engine = await node.durable_engine("store/1.0", name="objects")(Objects)
            remotes.append(caller.remote(engine.identity, reliable=True, timeout=60))
            await seconds_of(remotes[-1], range(100), 1)
        for count, under_way in [(500, 1), (8000, UNDER_WAY)] if times_calls else []:
            rounds = [[await seconds_of(remote, range(count), under_way) for remote in remotes] for _ in range(ROUNDS)]
            alone, beside = (statistics.median(pair[side] for pair in rounds) for side in (0, 1))
            print(f"{under_way} under way: {count / alone:.0f} calls/s, and {count / beside:.0f} with a mirror; {beside / alone:.2f} times as long", flush=True)
        lines = "".join(f'{{"key": "{key}", "state": {{"$bytes": "{os.urandom(100).hex()}"}}}}\n' for key in range(objects))
        (folder / "states.jsonl").write_text(lines)
        began = time.perf_counter()
        await execute(program, "--socket", folder / "mirrored/data/control.sock", "engine", "set-states", "objects", folder / "states.jsonl")
        print(f"hanse engine set-states has taken {time.perf_counter() - began:.1f} s", flush=True)
    data = folder / "mirrored/data"
    size = (data / "node.db").stat().st_size
    shutil.rmtree(data)
    began = time.perf_counter()
    subprocess.run([program, "node", "recover", folder / "mirrored/python.json"], check=True, stdout=subprocess.DEVNULL)
    async with hanse.start("mirrored", directory=folder / "mirrored", program=program, mirror=mirror) as back:
        await back.remote(await back.durable_engine("store/1.0", name="objects")(Objects), timeout=60).put("0", b"")
        print(f"{objects} objects in {size / 1e6:.0f} MB: the node answers again after {time.perf_counter() - began:.1f} s")
    checked = subprocess.run([program, "--json", "node", "check", folder / "mirrored"], check=True, capture_output=True, text=True).stdout
    print("hanse node check:", *checked.split())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("hanse", type=Path, help="the program")
    parser.add_argument("--objects", type=int, default=1_000_000, help="that the recovered node has")
    parser.add_argument("--only-recovery", action="store_true", help="leaves out the rates of calls")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Server() as server:
        asyncio.run(measure(options.hanse.resolve(), Path(folder), server.url(), options.objects, not options.only_recovery))


if __name__ == "__main__":
    main()
