"""Events outlive a publisher that goes for good, in a topic without a log replica. Usage: run.sh HANSE custody_test.py"""

import asyncio
import unittest

import hanse
from kit import NodeTest


class Custody(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.lab = await (await self.start("a")).create_domain("lab")
        self.invitation = self.lab.ticket

    async def publish(self, node, name, numbers):
        topic = await (await node.join(self.invitation)).topic(name)
        for number in numbers:
            await topic.publish(number)

    async def assert_a_newcomer_reads(self, name, numbers):
        async with asyncio.timeout(60), hanse.start("reader") as reader:
            topic = await (await reader.join(self.invitation)).topic(name)
            events = await topic.subscribe(history=100)
            self.assertEqual([(await anext(events)).body[0] for _ in numbers], numbers)

    async def test_the_events_of_a_temporary_worker_stay_although_no_member_uses_their_topic(self):
        async with hanse.start("worker") as worker:
            await self.publish(worker, "orders", [1, 2, 3])
        await self.assert_a_newcomer_reads("orders", [1, 2, 3])

    async def test_a_member_that_leaves_hands_its_events_over_also_from_an_earlier_run(self):
        async with hanse.start("b", directory=self.folder / "b") as b:
            await self.publish(b, "orders", [1, 2, 3])
        async with hanse.start("b", directory=self.folder / "b"):
            await self.shell("domain", "leave", "lab", at="b")
        await self.assert_a_newcomer_reads("orders", [1, 2, 3])

    async def test_a_member_does_not_leave_while_no_other_can_take_its_events(self):
        await self.publish(await self.start("b"), "orders", [1, 2, 3])
        await self.shell("node", "stop")
        self.assertIn("the only copy of 3 events", await self.shell("domain", "leave", "lab", at="b", fails=True))


if __name__ == "__main__":
    unittest.main()
