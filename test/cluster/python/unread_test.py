"""Readers that lag in a topic without a log, and events that an engine cannot read yet. Usage: run.sh HANSE unread_test.py"""

import asyncio
import json
import logging
import unittest

from kit import NodeTest


async def take(events, count):
    async with asyncio.timeout(30):
        return [(await anext(events)).body[0] for _ in range(count)]


class FirstShop:
    events = ["moved"]

    def __init__(self, context):
        self._store = context.store
        context.subscribe("news", handlers=self.events)

    def moved(self, caller, lot: int) -> None:
        self._store[str(lot)] = True

    def seen(self, caller) -> list:
        return list(self._store)


class SecondShop(FirstShop):
    events = ["moved", "recalled"]

    def moved(self, caller, lot) -> None:
        self._store[str(lot)] = True

    def recalled(self, caller, lot: str) -> None:
        self._store[lot] = True


class Unread(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.owner = await self.start()
        self.lab = await self.owner.create_domain("lab")
        self.news = await self.lab.topic("news")

    async def publish(self, *numbers):
        for number in numbers:
            await self.news.publish(number)
        await asyncio.sleep(0.01)  # so that the next subscription has a later date

    async def sees(self, shop, lots):
        async with asyncio.timeout(30):
            while await self.owner.remote(shop).seen() != lots:
                await asyncio.sleep(0.1)

    async def test_the_cursor_of_a_new_subscription_is_at_the_start_of_its_history(self):
        await self.publish(0, 1, 2)
        cursor = (await self.news.subscribe(history=1)).cursor
        await self.publish(3)
        self.assertEqual(await take(await self.news.subscribe(cursor=cursor), 2), [2, 3])

    async def test_a_shell_resumes_without_the_history_that_it_did_not_want(self):
        witness, other = await self.news.subscribe(), await self.start("b")
        await (await (await other.join(self.lab.ticket)).topic("news")).publish(1)
        await take(witness, 1)
        await self.publish(2, 3)
        words = "--json", "sub", "news", "--cursor", self.folder / "cursor", "--history", 1, "--count", 1
        self.assertEqual(json.loads(await self.shell(*words))["body"], [3])
        await self.publish(4)
        self.assertEqual(json.loads(await self.shell(*words))["body"], [4])

    async def test_a_subscription_outlasts_a_minute_of_silence_only_while_its_client_is_connected(self):
        async def connect():
            reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
            self.addCleanup(writer.close)

            async def ask(**request):
                writer.write(json.dumps(request).encode() + b"\n")
                answer = json.loads(await reader.readline())
                return answer.get("result") or answer["error"]
            return ask, writer, (await ask(command="topic_subscribe", topic="news"))["subscription"]

        busy = await self.news.subscribe()
        ask, _, kept = await connect()
        _, gone, abandoned = await connect()
        gone.close()
        await self.publish(*range(1100))  # more than a node replays for a subscriber that resumes
        await asyncio.sleep(70)
        self.assertEqual(await take(busy, 1100), list(range(1100)))
        self.assertEqual((await ask(command="topic_events", subscription=kept, count=1))["events"][0]["body"], [0])
        self.assertEqual((await ask(command="topic_events", subscription=abandoned))["code"], "not_found")

    async def test_events_that_an_engine_could_not_read_are_retried_after_its_upgrade(self):
        logging.getLogger("hanse").setLevel(logging.CRITICAL)
        shop = await self.owner.durable_engine("shop/1.0", name="shop")(FirstShop)
        await (await self.news.subscribe()).aclose()  # returns when the node takes part in the topic
        for event in [("moved", "text"), *[("ignored", i) for i in range(70)], ("recalled", "poison"), ("moved", 1)]:
            await self.news.publish(*event)
        await self.sees(shop, ["1"])
        failed = json.loads(await self.shell("--json", "engine", "failed", "shop"))["messages"]
        [letter] = [m for m in failed if "number" in m]  # the ignored kind takes no quota
        [recall] = [m for m in failed if m["body"][0] == "recalled"]
        self.assertEqual(letter["body"], ["moved", "text"])
        self.assertIn("shop has ignored events", await self.shell("node", "doctor"))
        await shop.stop()
        shop = await self.owner.durable_engine("shop/1.1", name="shop")(SecondShop)
        for number in letter["number"], recall["retry_number"]:
            await self.shell("engine", "retry", "shop", number)
        await self.sees(shop, ["1", "poison", "text"])
        await self.shell("engine", "retry", "shop", recall["retry_number"], fails=True)


if __name__ == "__main__":
    unittest.main(verbosity=2)
