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


class BrokenShop(SecondShop):
    def recalled(self, caller, lot: str) -> None:
        raise RuntimeError("a bug")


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

    async def findings(self):
        found = json.loads(await self.shell("--json", "node", "doctor"))["findings"]
        return {f["says"]: f["level"] for f in found if f["about"] == "messages"}

    async def records(self):
        failed = json.loads(await self.shell("--json", "engine", "failed", "shop"))["messages"]
        return {m["events"]: m.get("number") or m["retry_number"] for m in failed}

    async def test_events_that_an_engine_could_not_read_are_retried_after_its_upgrade(self):
        logging.getLogger("hanse").setLevel(logging.CRITICAL)
        await self.news.keep()
        shop = await self.owner.durable_engine("shop/1.0", name="shop")(FirstShop)
        await self.news.publish("moved", "text")
        for lot in range(100):
            await self.news.publish("recalled", f"r{lot}")
            await self.news.publish("moved", lot)
        await self.sees(shop, sorted(map(str, range(100))))
        self.assertEqual(await self.findings(), {"shop has ignored 100 events that none of its handlers takes": "hint",
                                                 "shop has failed on 1 events": "fault"})
        records = await self.records()
        self.assertIn("skipped 100 of the 100 events again", await self.shell("engine", "retry", "shop", records[100], fails=True))
        self.assertEqual(await self.records(), records)
        await shop.stop()
        shop = await self.owner.durable_engine("shop/1.1", name="shop")(SecondShop)
        for number in records.values():
            await self.shell("engine", "retry", "shop", number)
        self.assertEqual(len(await self.owner.remote(shop).seen()), 201)
        self.assertEqual(await self.records(), {})
        await self.shell("engine", "retry", "shop", records[100], fails=True)

    async def test_events_whose_handler_keeps_throwing_take_no_quota_and_hold_up_no_later_event(self):
        logging.getLogger("hanse").setLevel(logging.CRITICAL)
        await self.news.keep()
        shop = await self.owner.durable_engine("shop/1.0", name="shop", store_quota_bytes=100_000)(BrokenShop)
        for _ in range(10):
            await self.news.publish("recalled", "x" * 20_000)
        await self.news.publish("moved", 1)
        await self.sees(shop, ["1"])
        self.assertIn("has failed on 10 events", await self.shell("engine", "failed", "shop"))
        await self.shell("engine", "drop", "shop", (await self.records())[10])
        self.assertEqual(await self.findings(), {})


if __name__ == "__main__":
    unittest.main(verbosity=2)
