"""Every handler learns its caller's node, and that node's name and level in a domain. Usage: run.sh HANSE origins_test.py PLUGIN"""

import asyncio
import os
import sys
import unittest

import hanse
from kit import PUBLIC, NodeTest

PLUGIN = os.path.abspath(sys.argv.pop(1))
PORTERS = "porter", "durable_porter", "python", "durable_python"


def described(caller, domain):
    try:
        member = caller.member_of(domain)
        return f"{caller.node} {member.name} {member.level}"
    except hanse.Error as e:
        return f"{caller.node} {e.code}"


class Porter:
    """As in stations.cpp."""

    def __init__(self, context=None):
        self.last = ""
        if context:
            context.subscribe("door", 1, handlers=["who"])

    def who(self, caller, domain):
        self.last = described(caller, domain)

    def give(self, caller):
        return self.last


# [prices]
class Prices:
    def __init__(self, context: hanse.Context):
        self.food = context.domain("food")

    def discount(self, caller: hanse.Caller) -> str | None:
        company = caller.member_of("food")
        return self.food.get(f"discount/{company.name}")
# [prices]

    def companies(self, caller):
        return list(self.food.keys("discount/"))


class Origins(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.a = await self.start(plugins=[PLUGIN], **PUBLIC)
        self.food = await self.a.create_domain("food")
        await self.food.topic("door")
        for name in PORTERS[:2]:
            await self.shell("engine", "spawn", name, "--type", name)
        plain = Porter()
        await self.a.engine("porter/1.0", name="python")(plain)
        await self.a.durable_engine("porter/1.0", name="durable_python")(Porter)
        self.porters = [e["identity"] for e in await self.a.engines() if e["name"] in PORTERS]

        async def listen():
            async for event in self.a.events("door", 1):
                plain.who(event.publisher, event.body[1])

        self.addCleanup(asyncio.create_task(listen()).cancel)
        self.farm, self.farms_id = await self.member("farm")

    async def member(self, name, folder=None):
        node = await self.enterAsyncContext(hanse.start(name, directory=self.folder / (folder or name)))
        await node.join(self.food.ticket)
        return node, (await node.status())["identity"]

    async def settles(self, read, wanted):
        for _ in range(600):
            if await read() == wanted:
                return
            await asyncio.sleep(0.1)
        self.assertEqual(await read(), wanted)

    async def notes(self):
        return [await self.a.remote(porter).give() for porter in self.porters]

    async def called_by(self, node, domain="food"):
        for porter in self.porters:
            await node.remote(porter, "porter/1.0", timeout=60).who(domain)
        return await self.notes()

    async def test_calls_and_events_give_the_same_node_name_and_level(self):
        self.assertEqual(await self.called_by(self.farm), [f"{self.farms_id} farm 10"] * 4)
        await self.food.promote("farm", 7)
        await self.settles(lambda: self.called_by(self.farm, self.food.identity), [f"{self.farms_id} farm 7"] * 4)
        own = (await self.a.status())["identity"]
        self.assertEqual(await self.called_by(self.a), [f"{own} a {(await self.food.status())['level']}"] * 4)
        await (await (await self.farm.domain("food")).topic("door")).publish("who", "food")
        await self.settles(self.notes, [f"{self.farms_id} farm 7"] * 4)

    async def test_an_outsider_and_an_expelled_node_are_no_members(self):
        outsider = await self.start("outsider")
        await outsider.add((await self.a.status())["ticket"])
        self.assertEqual(await self.called_by(outsider), [f"{(await outsider.status())['identity']} permission_denied"] * 4)
        await self.called_by(self.farm)
        await self.farm.add((await self.a.status())["ticket"])
        await self.food.expel("farm")
        await self.settles(lambda: self.called_by(self.farm), [f"{self.farms_id} permission_denied"] * 4)

    async def test_a_misspelt_domain_is_an_error_of_its_own(self):
        self.assertEqual(await self.called_by(self.farm, "fod"), [f"{self.farms_id} not_found"] * 4)

    async def test_a_member_cannot_pose_as_another_by_taking_its_name(self):
        twin, twins_id = await self.member("farm", "twin")
        self.assertEqual(await self.called_by(twin), [f"{twins_id} farm#{twins_id} 10"] * 4)

    async def test_a_durable_handler_reads_the_values_of_the_domain(self):
        await self.food.update({"discount/farm": "10%", "discount/mill": "5%", "other": "1"})
        client = await self.connect()
        prices = await client.durable_engine("prices/1.0", name="prices")(Prices)
        self.assertEqual(await self.farm.remote(prices.identity, "prices/1.0", timeout=60).discount(), "10%")
        self.assertIsNone(await client.remote(prices).discount())
        self.assertEqual(await client.remote(prices).companies(), ["discount/farm", "discount/mill"])


if __name__ == "__main__":
    unittest.main()
