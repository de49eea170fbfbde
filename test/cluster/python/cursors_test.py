"""Readers of kept topics: cursors, gaps, pauses and restarts. Usage: run.sh HANSE cursors_test.py"""

import asyncio
import json
import math
import os
import signal
import unittest

import hanse
import msgpack
from kit import NodeTest


async def next_of(events):
    async with asyncio.timeout(60):
        return await anext(events)


async def take(events, count):
    return [(await next_of(events)).body[0] for _ in range(count)]


class Cursors(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.owner = await self.start()
        self.lab = await self.owner.create_domain("lab")
        self.news = await self.lab.topic("news")
        await self.news.keep()

    async def ask(self, socket="control", **request):
        reader, writer = await asyncio.open_unix_connection(self.folder / f"a/data/{socket}.sock")
        writer.write(json.dumps(request).encode() + b"\n")
        answer = json.loads(await reader.readline())
        writer.close()
        return answer.get("result") or answer["error"]

    async def publish(self, first, end, topic="news", padding=""):
        await self.shell("pub", topic, "--stdin", given="".join(f'[{i}, "{padding}"]\n' for i in range(first, end)))

    async def end_subscriptions(self):
        """Does what the node does when a reader has paused for a minute."""
        for number in range(1, 30):
            await self.ask(command="topic_unsubscribe", subscription=number)

    async def test_a_cursor_continues_after_the_last_event_that_the_program_got(self):
        await self.publish(0, 100)
        events = await self.news.subscribe(history=60)
        self.assertEqual(await take(events, 10), list(range(40, 50)))
        other = await self.start("b")
        news = await (await other.join(self.lab.ticket)).topic("news")
        self.assertEqual(await take(await news.subscribe(cursor=events.cursor), 50), list(range(50, 100)))

    async def test_a_cancelled_wait_does_not_move_the_cursor(self):
        events, witness = await self.news.subscribe(), await self.news.subscribe()
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(anext(events), 0.05)
        await self.publish(0, 2)
        await take(witness, 2)
        self.assertEqual(await take(await self.news.subscribe(cursor=events.cursor), 2), [0, 1])
        self.assertEqual(await take(events, 2), [0, 1])

    async def test_a_subscription_that_the_program_drops_ends_at_the_node(self):
        await self.publish(0, 1)
        async for _ in await self.news.subscribe(history=1):
            break
        kept = await self.news.subscribe(history=1)
        async with asyncio.timeout(30):
            while (await self.ask(command="topic_events", subscription=2)).get("code") != "not_found":
                await asyncio.sleep(0.1)
        self.assertIn("events", await self.ask(command="topic_events", subscription=3))
        await kept.aclose()

    async def test_a_handle_renews_its_topic_but_undoes_no_removal(self):
        self.news._renewed = 0
        await asyncio.gather(*(self.news.publish(i) for i in range(5)))
        self.assertEqual(await take(await self.news.subscribe(history=5), 5), list(range(5)))
        await self.ask(command="topic_remove", topic="news", force=True)
        self.assertEqual(await self.ask(command="topic_create", domain="lab", name="news", renews=True), {"topic": self.news.identity})
        self.assertEqual((await self.ask(command="topic_list"))["topics"], [])

    async def test_a_handle_brings_back_a_topic_that_a_full_node_has_forgotten(self):
        rare = await self.lab.topic("rare")
        await rare.publish(0)
        unused = await self.lab.topic("unused")
        for i in range(4096 - 3):
            await self.ask(command="topic_create", domain=self.lab.identity, name=f"job-{i}", renews=True)
        async with asyncio.timeout(120):
            while (await self.ask(command="topic_create", domain="lab", name="further")).get("code") == "table_full":
                await asyncio.sleep(1)
        self.assertEqual((await self.ask(command="topic_show", topic=unused.identity)).get("code"), "not_found")
        await asyncio.sleep(2)  # until a further topic has been unused for long enough
        events = await unused.subscribe()
        await unused.publish(1)
        self.assertEqual(await take(events, 1), [1])
        self.assertEqual(await take(await rare.subscribe(history=1), 1), [0])

    async def test_a_wrong_cursor_is_refused(self):
        cursor = (await (await self.lab.topic("other")).subscribe()).cursor
        self.assertIn("another topic", (await self.error_of(self.news.subscribe(cursor=cursor))).detail)
        self.assertEqual((await self.error_of(self.news.subscribe(cursor="nonsense"))).code, "bad_value")

    async def test_a_reader_that_pauses_loses_nothing(self):
        await self.publish(-5, 0)
        begun, idle = await self.news.subscribe(), await self.news.subscribe(history=2)
        await self.publish(0, 3000)
        self.assertEqual(await take(begun, 10), list(range(10)))
        await self.end_subscriptions()
        await self.publish(3000, 6000)
        self.assertEqual(await take(begun, 5990), list(range(10, 6000)))
        self.assertEqual(await take(idle, 6002), list(range(-2, 6000)))

    async def test_a_reader_loses_nothing_when_its_node_restarts(self):
        program = await self.connect()
        events = await hanse.Topic(program, self.news.identity, "news").subscribe()
        await self.publish(0, 10)
        self.assertEqual(await take(events, 5), list(range(5)))
        await self.publish(10, 3000)
        os.kill((await self.owner.status())["pid"], signal.SIGKILL)
        await self.owner.stop()
        await self.start()
        await self.publish(3000, 6000)
        self.assertEqual(await take(events, 5995), list(range(5, 6000)))

    async def test_a_shell_whose_output_blocks_loses_nothing(self):
        await self.shell("id", "new", "--no-passphrase", "--out", self.folder / "rain.key")
        await self.shell("topic", "create", "--key", self.folder / "rain.key", "--domain", "lab", "--name", "rain", "--tag", "wet")
        await self.shell("topic", "keep", "rain")
        await self.publish(0, 1, "rain")
        readers = [await asyncio.create_subprocess_exec(*self.command("--json", "sub", *which, "--history", 1, "--count", 6000),
                                                        stdout=asyncio.subprocess.PIPE)
                   for which in (["rain"], ["--domain", "lab", "--tag", "wet"])]
        for reader in readers:
            self.addCleanup(lambda r=reader: r.returncode is None and r.kill())
            await asyncio.wait_for(reader.stdout.readline(), 60)
        await self.publish(1, 3000, "rain", "x" * 200)
        await self.end_subscriptions()
        await self.publish(3000, 6000, "rain")
        for reader in readers:
            printed, _ = await asyncio.wait_for(reader.communicate(), 60)
            self.assertEqual([json.loads(line)["body"][0] for line in printed.splitlines()], list(range(1, 6000)))

    async def test_expired_events_are_a_gap_or_an_error(self):
        await self.news.keep(age=math.inf, bytes=1_000_000)
        events = await self.news.subscribe()
        await self.publish(0, 1)
        first = await next_of(events)
        await events.aclose()
        await self.publish(1, 4000, padding="x" * 500)
        items = await self.news.subscribe(cursor=events.cursor, gaps=True)
        gap = await next_of(items)
        self.assertEqual((gap.topic, gap.publisher, gap.first, gap.reason), (first.topic, first.publisher, first.seq + 1, "expired"))
        after_gap = items.cursor
        self.assertEqual((await next_of(items)).seq, gap.last + 1)
        self.assertEqual((await next_of(await self.news.subscribe(cursor=after_gap))).seq, gap.last + 1)
        strict = await self.news.subscribe(cursor=events.cursor)
        self.assertEqual((await self.error_of(next_of(strict))).code, "missed")
        self.assertEqual((await next_of(strict)).seq, gap.last + 1)

    async def test_only_the_owner_keeps_a_topic(self):
        await self.news.keep(age=3600)
        await self.news.keep(bytes=math.inf)
        [keeper] = (await self.ask(command="topic_show", topic="news"))["keepers"]
        self.assertEqual((keeper["age_ms"], keeper["bytes"]), (3_600_000, "unlimited"))
        self.assertEqual((await self.error_of(self.news.keep(3600))).code, "bad_type")
        self.assertEqual((await self.error_of(self.news.keep(age=0))).code, "bad_value")
        news = hanse.Topic(await self.connect(), self.news.identity, "news")
        self.assertEqual((await self.error_of(news.keep(False))).code, "permission_denied")
        await self.news.keep(False, force=True)
        self.assertEqual((await self.ask(command="topic_show", topic="news"))["keepers"], [])

    async def test_a_temporary_node_confirms_no_event_while_it_is_alone(self):
        async with hanse.start("guest") as guest:
            async with hanse.start("b", directory=self.folder / "b") as keeper:
                kept = await (await keeper.join(self.lab.ticket)).topic("orders")
                await kept.keep()
                await kept.publish(0)
                orders = await (await guest.join(self.lab.ticket)).topic("orders")
                await take(await orders.subscribe(history=1), 1)  # so the guest knows the keeper
                await orders.publish(1)
            self.assertEqual((await self.error_of(orders.publish(2))).code, "in_doubt")

    async def test_a_topic_that_is_removed_and_created_again_has_no_events(self):
        events = await self.news.subscribe()
        await self.publish(0, 3)
        await take(events, 3)
        await self.shell("topic", "remove", "news", "--force")
        await self.shell("topic", "create", "--domain", "lab", "--name", "news")
        await self.news.keep()
        await self.publish(3, 4)
        self.assertEqual(await take(await self.news.subscribe(history=10), 1), [3])

    async def test_a_batch_with_an_event_that_is_too_long_is_refused_whole(self):
        full = await self.start("full")
        plain = await (await full.create_domain("shed")).topic("plain")
        events = await plain.subscribe()
        reader, writer = await asyncio.open_unix_connection(self.folder / "full/data/control.sock")
        self.addCleanup(writer.close)
        batch = [msgpack.packb(event).hex() for event in ([0], [1], [2, os.urandom(4 << 20)], [3])]  # one is too long
        writer.write(json.dumps({"command": "topic_publish", "topic": "plain", "batch": batch}).encode() + b"\n")
        self.assertIn("batch[2]: too_long", json.loads(await reader.readline())["error"]["detail"])
        await plain.publish("end")
        self.assertEqual(await take(events, 1), ["end"])

    async def test_the_shell_sends_only_the_rest_of_a_batch_again(self):
        published = []

        async def serve(reader, writer):
            """Takes two events of each batch."""
            await reader.readline()  # the request for frames
            writer.write(b'{"done": true, "ok": true, "result": {}}\n')
            request = msgpack.unpackb(await reader.readexactly(int.from_bytes(await reader.readexactly(4))))
            events = request.get("batch") or [request[key] for key in request.keys() & {"msgpack"}]
            published.extend(msgpack.unpackb(event)[0] for event in events[:2])
            lines = [{"done": True, "ok": True, "result": {}}]
            if len(events) > 2:
                lines = [{"done": False, "published": 2}, {"done": True, "ok": False, "error": {"code": "truncated"}}]
            writer.writelines(len(frame).to_bytes(4) + frame for frame in map(msgpack.packb, lines))
            writer.close()

        (self.folder / "mock/data").mkdir(parents=True)
        async with await asyncio.start_unix_server(serve, self.folder / "mock/data/control.sock"):
            await self.shell("pub", "news", "--stdin", at="mock", given="".join(f"[{i}]\n" for i in range(9)))
        self.assertEqual(published, list(range(9)))

    async def test_a_batch_with_a_wrong_item_is_refused_as_a_whole(self):
        events = await self.news.subscribe()
        request = {"command": "topic_publish", "topic": "news", "batch": [msgpack.packb([i]).hex() for i in range(3)]}
        self.assertIn("batch[1]", (await self.ask(**{**request, "batch": ["9109", "zz"]}))["detail"])
        self.assertEqual((await self.ask(**request))["published"], 3)
        self.assertEqual(await take(events, 3), [0, 1, 2])


if __name__ == "__main__":
    unittest.main(verbosity=2)
