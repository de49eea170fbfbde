"""Requests that wait hold no thread of the node. Usage: run.sh HANSE threads_test.py"""

import asyncio
import collections
import json
import os
import unittest

from kit import NodeTest, wait_for

REQUESTS = 1000
THREADS_MAX = 10  # that the node may add meanwhile, for whatever reason


class Threads(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()
        self.topic = await (await self.node.create_domain("lab")).topic("news")
        self.tasks = f"/proc/{(await self.node.status())['pid']}/task"
        self.reader, self.writer = await asyncio.open_unix_connection(self.folder / "a/data/control.sock")
        self.addCleanup(self.writer.close)
        self.replies = []

    async def ask(self, **request):
        """Returns the result of a request without a channel. The node has then begun all earlier requests."""
        self.writer.write(json.dumps(request).encode() + b"\n")
        while "channel" in (reply := json.loads(await self.reader.readline())):
            self.replies.append(reply)
        return reply["result"]

    async def begin(self, requests):
        threads = len(os.listdir(self.tasks))
        self.writer.writelines(json.dumps({"channel": i + 1, **request}).encode() + b"\n" for i, request in enumerate(requests))
        await self.ask(command="status")
        self.assertLess(len(os.listdir(self.tasks)), threads + THREADS_MAX)

    async def results(self):
        while len(self.replies) < REQUESTS:
            self.replies.append(json.loads(await self.reader.readline()))
        self.assertEqual(collections.Counter(str(reply.get("error")) for reply in self.replies), {"None": REQUESTS})
        return [reply["result"] for reply in sorted(self.replies, key=lambda reply: reply["channel"])]

    async def test_a_thousand_calls_wait_for_their_answers(self):
        begun, go_on = [], asyncio.Event()

        class Gate:
            async def enter(self, caller, number):
                begun.append(number)
                await go_on.wait()
                return number

        gate = await self.node.engine("gate/1.0")(Gate)
        await self.begin({"command": "send", "destination": gate.identity, "protocol": "gate/1.0", "body": ["enter", i],
                          "expect_reply": True, "timeout_ms": 120_000} for i in range(REQUESTS))
        await wait_for(lambda: len(begun) == REQUESTS)
        go_on.set()
        self.assertEqual([result["reply"] for result in await self.results()], [[i] for i in range(REQUESTS)])

    async def test_a_thousand_events_are_published_at_once(self):
        await self.begin({"command": "topic_publish", "topic": "news", "body": [i]} for i in range(REQUESTS))
        await self.results()

    async def test_a_thousand_subscribers_wait_for_an_event(self):
        numbers = [(await self.ask(command="topic_subscribe", topic="news"))["subscription"] for _ in range(REQUESTS)]
        await self.begin({"command": "topic_events", "subscription": number, "wait_ms": 5000} for number in numbers)
        await self.topic.publish("hello")
        await self.results()

    async def test_a_thousand_values_are_written_at_once(self):
        await self.begin({"command": "domain_set", "domain": "lab", "key": f"k{i}", "value": "v"} for i in range(REQUESTS))
        await self.results()
        self.assertEqual((await self.ask(command="domain_get", domain="lab", key="k999"))["value"], "v")

    async def test_a_thousand_watchers_wait_for_a_change(self):
        since = (await self.ask(command="domain_watch", domain="lab"))["next"]
        await self.begin({"command": "domain_watch", "domain": "lab", "since": since, "wait_ms": 5000} for _ in range(REQUESTS))
        await self.ask(command="domain_set", domain="lab", key="k", value="v")
        await self.results()


if __name__ == "__main__":
    unittest.main()
