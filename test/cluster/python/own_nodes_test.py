"""Nodes that a program starts itself, and their domains. Usage: run.sh HANSE own_nodes_test.py"""

import asyncio
import contextlib
import io
import os
import pathlib
import secrets
import socket
import subprocess
import sys
import unittest

import hanse
from kit import PUBLIC, NodeTest, has_ended, wait_for


# [three]
async def main() -> None:
    async with hanse.start("a") as a, hanse.start("b") as b, hanse.start("c") as c:
        lab = await a.create_domain("lab")
        at_b, at_c = await b.join(lab.ticket), await c.join(lab.ticket)
        news = await (await at_c.topic("news")).subscribe(history=1)
        await (await at_b.topic("news")).publish("file", await at_b.put_file("data.bin"))
        _, capability = (await anext(news)).body
        await at_c.get_file(capability, "copy.bin")
# [three]


async def show_colours(lab: hanse.Domain) -> None:
    await lab.set("colour/sky", "blue")
    print(await lab.get("colour/sky"), await lab.keys("colour/"))
    async for key, value in lab.watch("colour/"):  # the present values, then each change
        if value is None:
            break
        await lab.erase(key)


class Adder:
    def add(self, _caller, a, b):
        return a + b


class OwnNodes(NodeTest):
    async def test_a_domain_is_private_unless_its_owner_asks_for_an_open_one(self):
        a, b = await self.start("a"), await self.start("b")
        lab, fair = await a.create_domain("lab"), await a.create_domain("fair", open=True)
        self.assertEqual((lab.ticket[:8], fair.ticket[:8]), ("hinvite1", "hdomain1"))
        self.assertEqual((await a.domain("lab")).ticket, lab.ticket)
        self.assertEqual((await self.error_of(b.join(fair.ticket, secrets.token_hex(32)))).code, "bad_config")
        self.assertEqual((await b.join(lab.ticket)).ticket, lab.ticket)
        await b.join(fair.ticket)

    async def test_three_nodes_share_a_domain_with_a_key_a_topic_and_a_file(self):
        data = os.urandom(100_000)
        with contextlib.chdir(self.folder):
            pathlib.Path("data.bin").write_bytes(data)
            await main()
            self.assertEqual(pathlib.Path("copy.bin").read_bytes(), data)

    async def test_members_read_list_and_watch_values(self):
        key = secrets.token_hex(32)
        lab = await (await self.start("a")).create_domain("lab", psk=key)
        b = await self.start("b")
        self.assertEqual((await self.error_of(b.join(lab.ticket, key[::-1]))).code, "bad_proof")
        there = await b.join(lab.ticket, key)
        self.assertEqual((there.name, there.identity, len(await there.members())), ("lab", lab.identity, 2))
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            await show_colours(lab)
        self.assertEqual(printed.getvalue(), "blue ['colour/sky']\n")
        changes = there.watch_bytes("raw/")
        for value in (b"\xff\0", b"", b"0x00"):
            await lab.set("raw/größe", value)
            self.assertEqual(await anext(changes), ("raw/größe", value))
            self.assertEqual(await there.get_bytes("raw/größe"), value)
        self.assertEqual(await self.shell("domain", "get", "lab", "raw/größe", at="b"), "0x00\n")
        await lab.set("binary", b"\xff")
        self.assertIn("get_bytes", (await self.error_of(lab.get("binary"))).detail)
        self.assertEqual((await self.error_of(lab.set("number", 7))).code, "bad_type")
        self.assertIsNone(await lab.get("missing"))
        program = await (await self.connect("a")).domain("lab")
        self.assertEqual(await program.keys(), ["binary", "raw/größe"])
        self.assertEqual((await self.error_of(program.set("a", "b"))).code, "permission_denied")

    async def test_a_node_with_a_directory_keeps_its_identity_and_others_leave_nothing(self):
        identities = set()
        for _ in range(2):
            node = await hanse.start(directory=self.folder / "my node")
            identities.add((await node.status())["identity"])
            await node.stop()
        self.assertEqual(len(identities), 1)
        async with hanse.start() as node:
            status = await node.status()
        self.assertFalse(os.path.exists(status["data_dir"]) or os.path.exists(f"/proc/{status['pid']}"))

    async def test_a_node_with_a_directory_takes_its_last_port_again_if_that_is_free(self):
        async def address_after_start():
            async with hanse.start(directory=self.folder / "n") as node:
                return (await node.status())["addresses"][0]

        first = await address_after_start()
        self.assertEqual(await address_after_start(), first)
        with socket.create_server(("127.0.0.1", int(first.rpartition(":")[2]))):
            second = await address_after_start()
        self.assertNotEqual(second, first)
        self.assertEqual(await address_after_start(), second)

    async def test_a_node_without_a_directory_leaves_its_domains(self):
        lab = await (await self.start()).create_domain("lab")
        async with hanse.start("visitor") as visitor:
            await visitor.join(lab.ticket)
        async with asyncio.timeout(60):
            while len(await lab.members()) > 1:
                await asyncio.sleep(0.05)

    async def test_a_folder_may_have_any_name_in_any_locale(self):
        script = ("import asyncio, hanse, os, pathlib\n"
                  "async def main():\n"
                  "    async with hanse.start(directory='n', data_dir=pathlib.Path(os.fsdecode(b'd\\xc3\\xa9'))) as node:\n"
                  "        print((await node.status())['name'])\n"
                  "asyncio.run(main())")
        for name, utf8 in (("café".encode(), "0"), ("thé".encode("latin-1"), "0"), ("été".encode("latin-1"), "1")):
            folder = os.path.join(os.fsencode(self.folder), name)
            os.mkdir(folder)
            done = await asyncio.to_thread(subprocess.run, [sys.executable, "-c", script], cwd=folder, capture_output=True,
                                           env={**os.environ, "LC_ALL": "C", "PYTHONUTF8": utf8})
            self.assertEqual(done.stdout, b"python\n", (name, done.stderr))

    async def test_an_identity_is_enough_in_a_network_without_a_flood(self):
        ticket = (await (await self.start("hub", limits={"flooded_nodes": 8})).status())["ticket"]
        leaves = [await self.start(f"leaf{i}", peers=[ticket], **PUBLIC) for i in range(12)]
        host, caller = leaves[-2:]
        while "the network is large" not in str(await caller._link.ask("why", destination=str(hanse.Key().identity))):
            await asyncio.sleep(0.05)
        described, *called = [await host.engine("adder/1.0", name=f"adder{i}")(Adder()) for i in range(6)]
        self.assertIn("add", await self.shell("engine", "describe", described.identity, at="leaf11"))
        self.assertEqual([await caller.remote(engine.identity).add(3, 4) for engine in called], [7] * 5)

    async def test_an_empty_name_reaches_no_engine(self):
        node = await self.start()
        await node.engine("adder/1.0")(Adder())
        self.assertEqual((await self.error_of(node.remote("", "adder/1.0").add(3, 4))).code, "bad_value")

    async def test_a_node_that_cannot_start_says_why(self):
        self.assertIn('did you mean "listen"', (await self.error_of(hanse.start(lisen=[]))).detail)
        self.assertIn("nowhere", (await self.error_of(hanse.start(program="/nowhere/hanse"))).detail)

    async def test_a_node_ends_when_its_program_is_killed(self):
        script = ("import asyncio, hanse, sys\n"
                  "async def main():\n"
                  "    node = await hanse.start(directory=sys.argv[1])\n"
                  "    print((await node.status())['pid'], flush=True)\n"
                  "    await asyncio.Event().wait()\n"
                  "asyncio.run(main())")
        with subprocess.Popen([sys.executable, "-c", script, self.folder / "n"], stdout=subprocess.PIPE) as program:
            try:
                node = int(program.stdout.readline())
            finally:
                program.kill()
        await wait_for(lambda: has_ended(node))


if __name__ == "__main__":
    unittest.main(verbosity=2)
