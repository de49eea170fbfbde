"""Two engines that share their keys, one of which a failed turn holds. It is a program of release 0.6, so it stays as it is.
Usage: ledger.py HANSE DATA_DIR write|read"""

import asyncio
import subprocess
import sys

import hanse

HANSE, DATA, ACTION = sys.argv[1:]
KEYS = [f"account {i}" for i in range(20)]


class Ledger:
    def __init__(self, context):
        context.hold_failed_objects()

    def book(self, caller, account: hanse.Object[str], text: str) -> None:
        if text == "smudge" and ACTION == "write":
            raise RuntimeError("the ink has run")
        account.state += text + ";"

    def read(self, caller, account: hanse.Object[str]) -> str:
        return account.state


async def shell(*words):
    return await asyncio.to_thread(subprocess.check_output, [HANSE, "--socket", f"{DATA}/control.sock", *words], text=True)


async def until_says(text, *words):
    while text not in await shell(*words):
        await asyncio.sleep(0.1)


async def main():
    async with asyncio.timeout(120), hanse.connect(f"{DATA}/client.sock") as node:
        engines = [(await node.durable_engine("ledger/1.0", name=name)(Ledger)).identity for name in ("left", "right")]
        left, right = (node.remote(engine, "ledger/1.0", reliable=True, timeout=60) for engine in engines)
        held = next(key for key in KEYS if hanse.engine_for(key, engines) == engines[1])
        if ACTION == "read":
            for key in KEYS:
                assert await left.read(key) == await right.read(key) == key + (";smudge;later;" if key == held else ";"), key
            return
        for key in KEYS:
            await left.book(key, key)
        await shell("engine", "spread", "--from", "left", "--to", "left", "right")
        for name in "left", "right":
            await until_says("finished", "engine", "spread", name)
        for text in "smudge", "later":
            await shell("send", "right", "--protocol", "ledger/1.0", "--body", f'["book", "{held}", "{text}"]', "--reliable")
        await until_says("the ink has run", "engine", "failed", "right")


asyncio.run(main())
