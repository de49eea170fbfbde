"""Clients at the local sockets cannot make a node exceed its bound on memory. Usage: run.sh HANSE bound_test.py"""

import asyncio
import collections
import json
import os
import pathlib
import signal
import time
import unittest
from typing import Any

import hanse
import msgpack
from kit import PUBLIC, NodeTest, is_sanitized, wait_for

MIB = 1 << 20
BOUND = 128 * MIB


class Reports:
    def report(self, caller: str, size: int) -> bytes:
        return bytes(size)

    async def ponder(self, caller: str, text: bytes) -> None:
        await asyncio.sleep(2)


class Client:
    """Speaks in frames, and reads only when it is told to."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter):
        self.reader, self.writer = reader, writer

    def say(self, **message: Any) -> None:
        packed = msgpack.packb(message)
        self.writer.write(len(packed).to_bytes(4) + packed)

    async def hear(self) -> dict[str, Any]:
        async with asyncio.timeout(60):
            return msgpack.unpackb(await self.reader.readexactly(int.from_bytes(await self.reader.readexactly(4))))

    async def ask(self, **message: Any) -> dict[str, Any]:
        self.say(**message)
        return (await self.hear())["result"]

    async def outcomes(self, count: int) -> collections.Counter[str]:
        return collections.Counter([(await self.hear()).get("error", {}).get("code", "ok") for _ in range(count)])


@unittest.skipIf(is_sanitized(), "a sanitizer needs more memory than the bound")
class BoundNode(NodeTest):
    bound = BOUND

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.node = await self.start(limits={"memory_bytes": self.bound}, **PUBLIC)
        self.pid = (await self.node.status())["pid"]

    async def asyncTearDown(self) -> None:
        await self.shell("node", "status")
        status = dict(line.split(":") for line in pathlib.Path(f"/proc/{self.pid}/status").read_text().splitlines())
        self.assertLess(int(status["VmHWM"].split()[0]) - int(status["RssFile"].split()[0]) << 10, self.bound)

    async def open_socket(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/control.sock")
        self.addCleanup(writer.transport.abort)
        return reader, writer

    async def client(self) -> Client:
        reader, writer = await self.open_socket()
        writer.write(b'{"command": "frames"}\n')
        await reader.readline()
        return Client(reader, writer)

    async def reports_elsewhere(self) -> str:
        other = await self.start("b", **PUBLIC)
        await self.meet(self.node, other)
        engine = await other.engine("reports/1.0", name="reports")(Reports)
        await self.node.remote(engine.identity, "reports/1.0").report(1)
        return engine.identity


class Bound(BoundNode):
    async def test_many_subscribers_that_read_late_get_their_events(self) -> None:
        await (await (await self.node.create_domain("lab")).topic("news")).keep()
        client = await self.client()
        numbers = [(await client.ask(command="topic_subscribe", topic="news"))["subscription"] for _ in range(300)]
        await self.node.publish("news", "the topic is joined")
        for number in numbers:
            await client.ask(command="topic_events", subscription=number, wait_ms=5000)
        for channel, number in enumerate(numbers, 1):
            client.say(command="topic_events", subscription=number, wait_ms=5000, msgpack=True, channel=channel)
        await self.node.publish("news", bytes(800_000))
        await asyncio.sleep(2)
        await self.shell("node", "status")
        self.assertEqual([len((await client.hear())["result"]["events"]) for _ in numbers], [1] * len(numbers))

    async def test_large_messages_of_many_clients_take_turns(self) -> None:
        clients = [await self.client() for _ in range(16)]
        for client in clients:
            client.say(command="status", padding=bytes(10 * MIB))
        for heard in await asyncio.gather(*(client.hear() for client in clients)):
            self.assertIn(heard["error"]["code"], ("bad_value", "queue_full"))

    async def test_a_client_that_stalls_within_a_large_message_gives_way(self) -> None:
        stalled, waiting = await self.client(), await self.client()
        for client in (stalled, await self.client()):
            client.writer.write((15 * MIB).to_bytes(4) + bytes(MIB))
            await client.writer.drain()
        began = time.monotonic()
        waiting.say(command="status", padding=bytes(MIB))
        await self.shell("node", "status")
        self.assertEqual((await waiting.hear())["error"]["code"], "bad_value")
        self.assertGreater(time.monotonic() - began, 5)
        self.assertEqual((await stalled.hear())["error"]["code"], "queue_full")

    async def test_large_requests_beyond_their_share_are_refused(self) -> None:
        reports, client = await self.reports_elsewhere(), await self.client()
        for channel in range(1, 201):
            client.say(command="send", destination=reports, protocol="reports/1.0", expect_reply=True, channel=channel,
                       msgpack=msgpack.packb(["ponder", bytes(800_000)]))
        self.assertEqual(set(await client.outcomes(200)), {"ok", "queue_full"})

    async def test_large_replies_that_a_client_does_not_read_are_dropped_with_an_error(self) -> None:
        reports, client = await self.reports_elsewhere(), await self.client()
        for channel in range(1, 201):
            client.say(command="send", destination=reports, protocol="reports/1.0", expect_reply=True, channel=channel,
                       reliable=True, timeout_ms=60_000, msgpack=msgpack.packb(["report", 800_000]))
        await self.node.remote(reports, "reports/1.0", timeout=60).ponder(b"")
        self.assertEqual(set(await client.outcomes(200)), {"ok", "in_doubt"})

    async def test_answers_that_a_program_does_not_read_are_dropped_with_an_error(self) -> None:
        reports, client = await self.reports_elsewhere(), await self.client()
        client.say(command="host_engine", msgpack=True, channel=1)
        await client.hear()
        call = {"to": reports, "protocol": "reports/1.0", "reliable": True, "timeout_ms": 60_000,
                "msgpack": msgpack.packb(["report", 800_000])}
        client.say(channel=1, calls=[{"id": number, **call} for number in range(1, 201)])
        await self.node.remote(reports, "reports/1.0", timeout=60).ponder(b"")
        outcomes = []
        while len(outcomes) < 200:
            outcomes += [answer.get("error", {}).get("code", "ok") for answer in (await client.hear())["answers"]]
        self.assertEqual(set(outcomes), {"ok", "in_doubt"})

    async def test_an_answer_may_have_a_tenth_of_the_bound(self) -> None:
        reports = self.node.remote(await self.reports_elsewhere(), "reports/1.0", timeout=60)
        self.assertEqual(len(await reports.report(BOUND // 10 - 100)), BOUND // 10 - 100)
        self.assertIn("too little memory", str(await self.error_of(reports.report(BOUND // 4 - MIB))))

    async def test_the_large_calls_of_a_program_to_a_slow_engine_are_refused_beyond_their_share(self) -> None:
        reports = self.node.remote(await self.reports_elsewhere(), "reports/1.0", timeout=60)
        outcomes = await asyncio.gather(*(reports.ponder(bytes(8 * MIB)) for _ in range(24)), return_exceptions=True)
        self.assertEqual({o.code if isinstance(o, hanse.Error) else o for o in outcomes}, {None, "queue_full"})

    async def test_large_answers_to_a_stalled_node_are_dropped_beyond_their_share(self) -> None:
        turns: list[asyncio.Event] = []

        class LateReports:
            async def report(self, caller: str) -> bytes:
                turns.append(turn := asyncio.Event())
                await turn.wait()
                return bytes(8 * MIB)

        other = await self.start("b")
        await self.meet(self.node, other)
        engine = await self.node.engine("reports/1.0", name="reports")(LateReports)
        reports = other.remote(engine.identity, "reports/1.0", timeout=60)
        calls = asyncio.gather(*(reports.report() for _ in range(20)), return_exceptions=True)
        await wait_for(lambda: len(turns) == 20)
        pid = (await other.status())["pid"]
        os.kill(pid, signal.SIGSTOP)
        try:
            for turn in turns:
                turn.set()
                await asyncio.sleep(0.2)
        finally:
            os.kill(pid, signal.SIGCONT)
        self.assertEqual({o.code if isinstance(o, hanse.Error) else len(o) for o in await calls}, {8 * MIB, "in_doubt"})

    async def test_the_number_of_clients_follows_the_bound(self) -> None:
        for _ in range(BOUND // (MIB // 2)):
            reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
            self.addCleanup(writer.transport.abort)
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
        self.addCleanup(writer.transport.abort)
        self.assertEqual(json.loads(await asyncio.wait_for(reader.readline(), 10))["error"]["code"], "table_full")


class LeastBound(BoundNode):
    bound = 64 * MIB

    async def test_large_calls_and_answers_in_all_directions_at_once_arrive_or_are_refused(self) -> None:
        class Stored:
            def __init__(self, context: hanse.Context):
                pass

            def echo(self, caller: str, text: bytes) -> int:
                return len(text)

        class Plain:
            def echo(self, caller: str, text: bytes) -> bytes:
                return text

        others = [await self.start(name, **PUBLIC) for name in "bc"]
        await self.meet(self.node, *others)
        programs = [await self.connect() for _ in range(3)]
        engines = [await p.engine("echo/1.0")(Plain) for p in programs + others]
        engines += [await p.durable_engine("echo/1.0", name=f"stored-{n}")(Stored) for n, p in enumerate(programs)]
        text = bytes(5_000_000)
        calls = [p.remote(e.identity, "echo/1.0", timeout=120).echo(text) for p in programs + others for e in engines]
        outcomes = {o.code if isinstance(o, hanse.Error) else o in (text, len(text)) for o in await asyncio.gather(*calls, return_exceptions=True)}
        self.assertEqual(outcomes - {"in_doubt", "queue_full"}, {True})

    async def test_idle_durable_engines_keep_no_copy_of_their_last_message(self) -> None:
        class Stored:
            def __init__(self, context: hanse.Context):
                pass

            def take(self, caller: str, text: bytes) -> int:
                return len(text)

        for n in range(14):
            engine = await self.node.durable_engine("depot/1.0", name=f"stored-{n}")(Stored)
            self.assertEqual(await self.node.remote(engine.identity, "depot/1.0").take(bytes(5_000_000)), 5_000_000)

    async def test_clients_that_pause_before_large_answers_give_way(self) -> None:
        reports = await self.reports_elsewhere()
        call = {"to": reports, "protocol": "reports/1.0", "timeout_ms": 60_000, "msgpack": msgpack.packb(["report", 4_000_000])}
        for _ in range(3):
            client = await self.client()
            client.say(command="host_engine", msgpack=True, channel=1)
            await client.hear()
            client.say(channel=1, calls=[{"id": number, **call} for number in range(1, 9)])
        await asyncio.sleep(3)
        self.assertEqual(len(await self.node.remote(reports, "reports/1.0", timeout=60).report(4_000_000)), 4_000_000)

    async def test_a_result_that_the_node_would_not_read_fails_only_its_call(self) -> None:
        class Stored:
            def __init__(self, context: hanse.Context):
                pass

            report = Reports.report

        for engine in (await self.node.engine("reports/1.0")(Reports), await self.node.durable_engine("reports/1.0", name="stored")(Stored)):
            reports = self.node.remote(engine.identity, "reports/1.0")
            self.assertIn("up to 8 MiB", str(await self.error_of(reports.report(20 * MIB))))
            self.assertEqual((await self.error_of(reports.report(bytes(20 * MIB)))).code, "too_long")
            self.assertEqual(await reports.report(1), b"\0")

    async def test_the_values_of_a_domain_outgrow_the_bound_and_survive_a_restart(self) -> None:
        writer = await self.start("b")
        written = await writer.create_domain("lab")
        lab = await self.node.join(written.ticket)
        count = 5000
        for first in range(0, count, 50):
            await asyncio.gather(*(written.set(f"{n:04}", bytes([n % 256]) * 16_000) for n in range(first, first + 50)))
        async with asyncio.timeout(120):
            while len(await lab.keys()) < count:
                await asyncio.sleep(0.5)
        await self.asyncTearDown()
        await self.node.stop()
        await self.node
        self.pid = (await self.node.status())["pid"]
        self.assertEqual(len(await lab.keys()), count)
        self.assertEqual(await lab.get_bytes("4999"), bytes([4999 % 256]) * 16_000)


if __name__ == "__main__":
    unittest.main()
