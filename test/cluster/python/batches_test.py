"""Many events and many values at once. Usage: run.sh HANSE batches_test.py"""

import asyncio
import json
import os
import unittest

import hanse
from hanse import publishers
from kit import NodeTest


async def take(events, count):
    async with asyncio.timeout(60):
        return [(await anext(events)).body[0] for _ in range(count)]


# [publisher]
async def report(news: hanse.Topic, readings: list[float]) -> None:
    async with news.publisher() as publisher:
        for reading in readings:
            await publisher.publish(reading)
# [publisher]


class InLab(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()
        self.lab = await self.node.create_domain("lab")


class Publishers(InLab):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.news = await self.lab.topic("news")
        self.events = await self.news.subscribe()

    async def test_events_reach_another_node_in_their_order_and_few_are_unconfirmed_at_a_time(self):
        far = await (await (await (await self.start("b")).join(self.lab.ticket)).topic("news")).subscribe()
        reading = asyncio.create_task(take(far, 10_000))
        async with self.news.publisher() as publisher:
            for i in range(10_000):
                await publisher.publish(i)
                self.assertLess(i - publisher.published, 2 * publishers.BATCH_EVENTS_MAX)
        self.assertEqual(publisher.published, 10_000)
        self.assertEqual(await reading, list(range(10_000)))

    async def test_the_guides_loop_publishes_all_readings(self):
        readings = [20.5, 21.0, 19.5]
        await report(self.news, readings)
        self.assertEqual(await take(self.events, 3), readings)

    async def test_a_program_without_the_owners_rights_publishes_and_an_event_leaves_without_a_flush(self):
        async with (await self.connect()).publisher("news") as publisher:
            await publisher.publish("alone")
            self.assertEqual(await take(self.events, 1), ["alone"])
        self.assertEqual((await self.error_of(publisher.publish("late"))).code, "cancelled")

    async def test_leaving_the_block_raises_a_refusal_and_no_later_event_is_published(self):
        async def publish():
            async with self.news.publisher() as self.publisher:
                for value in 0, 1, os.urandom(4 << 20), 3:
                    await self.publisher.publish(value)

        self.assertEqual((await self.error_of(publish())).code, "too_long")
        self.assertEqual(self.publisher.published, 2)
        await self.news.publish("end")
        self.assertEqual(await take(self.events, 3), [0, 1, "end"])

    async def test_an_exception_in_the_block_loses_no_event(self):
        with self.assertRaises(KeyError):
            async with self.news.publisher() as publisher:
                for i in range(100):
                    await publisher.publish(i)
                raise KeyError
        self.assertEqual(await take(self.events, 100), list(range(100)))

    async def test_a_cancelled_block_logs_the_events_that_it_leaves_unconfirmed(self):
        with self.assertLogs("hanse", "WARNING") as logged, self.assertRaises(TimeoutError):
            async with asyncio.timeout(0.05), self.node.publisher("unknown") as publisher:
                await publisher.publish(1)
                await publisher.publish(2)
        self.assertIn("the last 2 events", logged.output[0])

    async def test_a_cursor_continues_in_the_middle_of_a_batch(self):
        await self.news.keep()
        async with self.news.publisher() as publisher:
            for i in range(100):
                await publisher.publish(i)
        self.assertEqual(await take(self.events, 40), list(range(40)))
        self.assertEqual(await take(await self.news.subscribe(cursor=self.events.cursor), 60), list(range(40, 100)))

    async def test_the_shell_prints_each_event_of_a_batch_with_its_own_number(self):
        await self.shell("pub", "news", "--stdin", given="[0]\n[1]\n[2]\n")
        printed = await self.shell("--json", "sub", "news", "--history", 3, "--count", 3)
        events = [json.loads(line) for line in printed.splitlines()]
        self.assertEqual([(e["seq"] - events[0]["seq"], e["body"]) for e in events], [(0, [0]), (1, [1]), (2, [2])])
        self.assertEqual(events[2].keys(), {"topic", "publisher", "epoch", "seq", "published_ms", "causal", "body"})


class Values(InLab):
    async def test_an_update_reaches_another_member(self):
        there = await (await self.start("b")).join(self.lab.ticket)
        await self.lab.set("old", "x")
        wanted = {f"k{i}": str(i).encode() for i in range(1500)} | {"raw": b"\xff"}
        await self.lab.update({"old": None, **wanted})
        self.assertEqual(await self.lab.keys(), sorted(wanted))
        seen = {}
        async with asyncio.timeout(60):
            async for key, value in there.watch_bytes():
                seen[key] = value
                if {key: value for key, value in seen.items() if value is not None} == wanted:
                    break

    async def test_an_update_names_the_key_that_is_refused(self):
        error = await self.error_of(self.lab.update({"small": "x", "large": "x" * 20_000}))
        self.assertEqual(error.code, "too_long")
        self.assertIn('"large"', error.detail)

    async def test_writes_that_begin_together_keep_their_order_and_fail_alone(self):
        await asyncio.gather(self.lab.set("a", "1"), self.lab.erase("a"), self.lab.erase("b"), self.lab.set("b", "2"))
        outcomes = await asyncio.gather(self.lab.set("c", "3"), self.lab.set("d", "x" * 20_000), self.lab.set("e", "5"), return_exceptions=True)
        self.assertEqual([outcome and outcome.code for outcome in outcomes], [None, "too_long", None])
        self.assertEqual(await self.lab.keys(), ["b", "c", "e"])

    async def test_the_shell_takes_the_lines_that_watch_prints(self):
        await self.lab.update({"colour": "red", "raw": b"\xff"})
        copy = await self.node.create_domain("copy")
        await copy.set("old", "x")
        lines = await self.shell("--json", "domain", "watch", "lab", "--count", 2)
        await self.shell("domain", "update", "copy", given=lines + '{"key": "old", "value": null}\n')
        self.assertEqual({key: await copy.get_bytes(key) for key in await copy.keys()}, {"colour": b"red", "raw": b"\xff"})

    async def test_the_shell_stops_at_a_line_without_a_value_and_erases_nothing(self):
        lines = '{"key": "a", "value": "1"}\n{"key": "a"}\n{"key": "b", "value": "2"}\n'
        self.assertIn("line 2", await self.shell("domain", "update", "lab", given=lines, fails=True))
        self.assertEqual(await self.lab.keys(), ["a"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
