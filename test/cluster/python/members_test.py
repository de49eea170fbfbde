"""Durable engines in Python as members of a domain: its values, and the gaps of its topics. Usage: run.sh HANSE members_test.py"""

import asyncio
import unittest

import hanse
from kit import NodeTest


# [board]
class Board:
    def __init__(self, context: hanse.Context):
        self.store, self.lab = context.store, context.domain("lab")

    def count(self, caller: str) -> None:
        self.store["count"] = self.store.get("count", 0) + 1
        self.lab.set("count", str(self.store["count"]))
# [board]


class Writer(Board):
    def __init__(self, context):
        super().__init__(context)
        self.context = context

    def write(self, caller, changes, fails=False):
        for key, value in changes:
            self.lab.erase(key) if value is None else self.lab.set(key, value)
        if fails:
            raise hanse.Error("constraint", "undone")

    def visit(self, caller, room: hanse.Object[int]):
        room.state += 1
        self.lab.set(f"room/{room.key}", str(room.state))


def reader_of(topic, **options):
    class Reader:
        def __init__(self, context):
            self.store = context.store
            context.subscribe(topic, 1_000_000, handlers=["line"], **options)

        def line(self, publisher, text):
            self.store["seen"] = self.seen(publisher) + [text.strip()]

        def _missed(self, gap: hanse.Gap):
            self.store["seen"] = self.seen("") + [[gap.topic, gap.first, gap.last]]

        def seen(self, caller):
            return self.store.get("seen", [])

    return Reader


class MembersTest(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.a = await self.start()
        self.lab = await self.a.create_domain("lab")

    async def host(self, make, node=None, name="engine"):
        node = node or self.a
        self.engine = await node.durable_engine("member/1.0", name=name)(make)
        return node.remote(self.engine, reliable=True, timeout=60)

    async def until(self, ask, wanted):
        for _ in range(1200):
            if await ask() == wanted:
                return
            await asyncio.sleep(0.05)
        self.assertEqual(await ask(), wanted)

    async def test_a_turn_sets_and_erases_values_in_their_order(self):
        writer = await self.host(Writer)
        await writer.write([["size", "9"], ["colour", "red"], ["size", None], ["colour", "grün"], ["raw", b"\xff"]])
        await self.until(lambda: self.lab.get_bytes("raw"), b"\xff")
        self.assertEqual([await self.lab.get("colour"), await self.lab.get("size")], ["grün", None])

    async def test_a_turn_that_is_undone_writes_nothing(self):
        writer = await self.host(Writer)
        for changes, fails, code in [([], True, "constraint"), ([["large", "x" * 20_000]], False, "too_long"),
                                     ([["", "x"]], False, "bad_value"), ([["number", 7]], False, "bad_type")]:
            self.assertEqual((await self.error_of(writer.write([["colour", "red"], *changes], fails))).code, code)
        await writer.count()
        await self.until(self.lab.keys, ["count"])

    async def test_an_object_writes_values_too(self):
        writer = await self.host(Writer)
        await asyncio.gather(writer.visit("hall"), writer.visit("hall"))
        await self.until(lambda: self.lab.get("room/hall"), "2")

    async def test_a_committed_write_outlives_the_stop_of_a_node_that_may_not_write_yet(self):
        b, away = await self.start("b"), await self.start("away")
        await b.join(self.lab.ticket)
        await (await away.join(self.lab.ticket)).set("here", "yes")
        await self.until((await b.domain("lab")).keys, ["here"])
        await away.stop()
        await b.stop()
        b = await self.start("b")
        await (await self.host(Board, b)).count()
        await b.stop()
        await self.host(Board, await self.start("b"))
        await self.until(lambda: self.lab.get("count"), "1")

    async def test_a_program_at_the_client_socket_may_not_write_values(self):
        board = await self.host(Board, await self.connect())
        self.assertEqual((await self.error_of(board.count())).code, "permission_denied")
        self.assertEqual(await self.lab.keys(), [])

    async def test_an_engine_starts_although_its_topic_was_removed(self):
        news = await self.lab.topic("news")
        await self.shell("topic", "keep", "news")
        await news.publish("line", "first")
        for removed in (False, True):
            for name, topic in [("by-name", "news"), ("by-identity", news.identity)]:
                await self.until((await self.host(reader_of(topic), name=name)).seen, ["first"])
                await self.engine.stop()
            if not removed:
                await self.shell("topic", "remove", "news", "--force")
        self.assertEqual((await self.error_of(self.host(reader_of("never")))).code, "not_found")

    async def test_an_engine_gets_a_gap_in_place_of_the_events_that_have_expired(self):
        news = await self.lab.topic("news")
        await news.keep(bytes=20_000)
        await news.publish("line", "1")
        readers = {"told": reader_of("news", on_gap="_missed"), "untold": reader_of("news")}
        for name, reader in readers.items():
            await self.until((await self.host(reader, name=name)).seen, ["1"])
            await self.engine.stop()
        for number in range(2, 41):
            await news.publish("line", f"{number:<5000}")
        await self.a.stop()  # what remains is in the log
        self.a = await self.start()
        seen = {}
        for name, reader in readers.items():
            remote = await self.host(reader, name=name)

            async def last():
                seen[name] = await remote.seen()
                return seen[name][-1]

            await self.until(last, "40")
        gaps = [item for item in seen["told"] if isinstance(item, list)]
        self.assertEqual({topic for topic, _, _ in gaps}, {news.identity})
        numbers = [n for item in seen["told"] for n in (range(item[1], item[2] + 1) if item in gaps else [int(item)])]
        self.assertEqual(numbers, list(range(1, 41)))
        self.assertLess(len(seen["untold"]), 40)

    async def test_an_engine_does_not_start_without_the_method_for_its_gaps(self):
        await self.lab.topic("news")
        self.assertIn("_typo", (await self.error_of(self.host(reader_of("news", on_gap="_typo")))).detail)


if __name__ == "__main__":
    unittest.main()
