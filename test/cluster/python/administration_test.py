"""A program manages a running node as the shell does. Usage: run.sh HANSE administration_test.py"""

import asyncio
import json
import unittest

import hanse
from kit import NodeTest


# [administration]
async def tidy_up(node: hanse.Node, lab: hanse.Domain) -> None:
    for member in await lab.members():
        if member["name"] == "mallory":
            await lab.expel(member["identity"])
    await node.request("block_gc")  # any other request
# [administration]


class Notes:
    def __init__(self, context):
        self.context = context

    def fill(self, _caller, count):
        for number in range(count):
            self.context.store[f"{number:03}"] = number


class Administration(NodeTest):
    async def levels(self, lab):
        return {member["name"]: member["level"] for member in await lab.members()}

    async def settles(self, read, wanted):
        async with asyncio.timeout(60):
            while await read() != wanted:
                await asyncio.sleep(0.05)

    async def test_an_expelled_member_is_out_of_the_domain_and_forgotten(self):
        a, mallory = await self.start("a"), await self.start("mallory")
        await self.meet(a, mallory)
        lab = await a.create_domain("lab")
        await mallory.join(lab.ticket)
        self.assertEqual([peer["added"] for peer in await a.peers()], [True])
        await tidy_up(a, lab)
        self.assertEqual(list(await self.levels(lab)), ["a"])
        self.assertEqual([peer for peer in await a.peers() if peer["added"]], [])
        self.assertEqual((await lab.status())["members"], 1)

    async def test_a_member_is_promoted_replaced_and_leaves(self):
        a, b, c = await self.start("a"), await self.start("b"), await self.start("c")
        lab = await a.create_domain("lab")
        await b.join(lab.ticket)
        await lab.promote("b", 5)
        self.assertEqual((await self.levels(lab))["b"], 5)
        successor = (await c.status())["identity"]
        await lab.replace("b", successor)
        self.assertEqual([m["level"] for m in await lab.members() if m["identity"] == successor], [5])
        self.assertNotIn("b", await self.levels(lab))
        self.assertEqual(await (await c.join(lab.ticket)).leave(), [])

        async def count():
            return len(await lab.members())
        await self.settles(count, 1)

    async def test_a_program_examines_its_node_and_bans_a_peer(self):
        a, b = await self.start("a"), await self.start("b")
        await self.meet(a, b)
        other = (await b.status())["identity"]
        self.assertGreater(await a.ping(other, timeout=60), 0)
        self.assertEqual((await a.why(other))["chosen"], other)
        self.assertIn("ok", {finding["level"] for finding in await a.doctor()})
        self.assertEqual(set(await a.counters()), set(json.loads(await self.shell("counters", "--json"))))
        await a.trust(other, 0)
        self.assertEqual([peer["trust"] for peer in await a.peers()], [0])

    async def test_a_program_spawns_stops_resumes_and_deletes_an_engine(self):
        a = await self.start("a")

        async def states():
            return [engine["state"] for engine in await a.stored_engines() if engine["name"] == "sums"]

        sums = await a.spawn_engine("sums", "calculator")
        self.assertEqual(await a.remote(sums, "calculator/1.0", timeout=60).add(3, 4), 7)
        await a.stop_engine("sums")
        self.assertEqual(await states(), ["stopped"])
        await a.resume_engine(sums)
        self.assertEqual(await states(), ["running"])
        await a.delete_engine("sums")
        self.assertEqual(await states(), [])

    async def test_any_request_can_be_sent_and_returns_all_pages(self):
        a = await self.start("a")
        notes = await a.durable_engine("notes/1.0", name="notes")(Notes)
        await a.remote(notes.identity, "notes/1.0", timeout=60).fill(300)
        listed = await a.request("engine_keys", engine="notes")
        self.assertEqual([entry["key"] for entry in listed["keys"]], [f"{number:03}" for number in range(300)])
        self.assertEqual(listed, json.loads(await self.shell("engine", "keys", "notes", "--json")))
        mistake = await self.error_of(a.request("engine_keys", engin="notes"))
        self.assertIn('does not know "engin"', mistake.detail)
        self.assertIn("misspelt", mistake.__notes__[0])

    async def test_the_client_socket_refuses_administration(self):
        await self.start("a")
        program = await self.connect("a")
        for call in program.peers(), program.spawn_engine("sums", "calculator"), program.request("shutdown"):
            self.assertEqual((await self.error_of(call)).code, "permission_denied")


if __name__ == "__main__":
    unittest.main()
