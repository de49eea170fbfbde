"""Operates a node inside a user's program. Usage: run.sh HANSE embedded_test.py OPERATED_NODE"""

import asyncio
import json
import sys
import unittest
import urllib.request
from asyncio.subprocess import PIPE, Process

import hanse
from kit import NodeTest

OPERATED_NODE = sys.argv.pop(1)


class Greeter:
    def __init__(self) -> None:
        self.has_begun = asyncio.Event()

    async def greet(self, caller: str, who: str) -> str:
        self.has_begun.set()
        await asyncio.sleep(0.5)
        return f"hello, {who}"


class Embedded(NodeTest):
    async def launch(self, *words: str) -> tuple[Process, str]:
        """Starts a program, and returns it with its first line."""
        process = await asyncio.create_subprocess_exec(*words, stdout=PIPE, cwd=self.folder)

        async def end() -> None:
            if process.returncode is None:
                process.kill()
            await process.wait()

        self.addAsyncCleanup(end)
        return process, (await process.stdout.readline()).decode()

    async def start_program(self) -> Process:
        program, line = await self.launch(OPERATED_NODE, "a/data")
        self.assertEqual(line, "ready\n")
        return program

    async def test_the_commands_and_python_reach_the_engines_of_the_program(self) -> None:
        await self.start_program()
        node = await self.connect()
        engines = {e["name"]: e["identity"] for e in await node.engines()}
        self.assertEqual(await node.remote(engines["visitors"], "visitors/1.0").count_one(), 1)
        self.assertEqual(json.loads(await self.shell("--json", "engine", "get", "visitors", "count"))["value"], 1)
        status = json.loads(await self.shell("--json", "node", "status"))
        self.assertEqual(status["data_dir"], str(self.folder.resolve() / "a/data"))
        self.assertRegex(await self.shell("node", "doctor"), r"free in .*a/data")
        async with hanse.connect(self.folder / "a/data/control.sock") as owner:
            await owner.create_domain("lab")
        self.assertIn("lab", await self.shell("domain", "status"))

    async def test_the_dashboard_shows_the_node(self) -> None:
        await self.start_program()
        _, line = await self.launch(*self.command("dashboard", "--port", 0))
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(line.split()[1] + "api/now") as page:
            self.assertIn(b'"visitors"', page.read())

    async def test_commands_that_need_a_configuration_file_say_so(self) -> None:
        await self.start_program()
        self.assertIn("inside a program", await self.shell("node", "reload", fails=True))
        self.assertIn("copy the node's data_dir", await self.shell("node", "backup", self.folder / "backup", fails=True))

    async def test_a_stop_delivers_the_last_answers_of_python_and_removes_the_sockets(self) -> None:
        program = await self.start_program()
        node, other, greeter = await self.connect(reconnect=0), await self.start("b"), Greeter()
        await other.add((await node.status())["ticket"])
        await self.shell("add", (await other.status())["ticket"])
        engine = await node.engine("greeter/1.0", name="greeter")(greeter)
        greeting = asyncio.ensure_future(other.remote(engine.identity, "greeter/1.0", reliable=True).greet("world"))
        await greeter.has_begun.wait()
        await self.shell("node", "stop")
        self.assertEqual(await greeting, "hello, world")
        self.assertEqual(await program.wait(), 0)
        self.assertEqual(list((self.folder / "a/data").rglob("*.sock")), [])
        await self.start_program()
        again = await (await self.connect(reconnect=0)).engine("greeter/1.0", name="greeter")(Greeter())
        self.assertEqual(again.identity, engine.identity)


if __name__ == "__main__":
    unittest.main()
