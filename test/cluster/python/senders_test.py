"""A sender does not wait for each message, keeps their order, and hides no failure. Usage: run.sh HANSE senders_test.py"""

import asyncio
import unittest

import hanse
from hanse.senders import WINDOW_BYTES, WINDOW_MESSAGES
from kit import NodeTest, wait_for


# [sender]
async def append_lines(node: hanse.Node) -> None:
    async with node.sender("log") as sender:
        for number in range(5000):
            await sender.send("append", f"line {number}")
# [sender]


class Log:
    def __init__(self):
        self.lines = []
        self.may_finish = asyncio.Event()

    def append(self, caller, line):
        if line == "bad":
            raise hanse.Error("bad_value", "no such line")
        self.lines.append(line)

    async def hold(self, caller, line):
        self.lines.append(line)
        await self.may_finish.wait()


class Senders(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = await self.start()
        self.log = Log()
        self.engine = await (await self.connect()).engine("log/1.0", name="log")(self.log)

    async def test_all_messages_are_handled_in_order_when_the_block_ends(self):
        await append_lines(self.node)
        self.assertEqual(self.log.lines, [f"line {number}" for number in range(5000)])

    async def test_sending_waits_only_while_the_window_is_full(self):
        for line, window in (b"", WINDOW_MESSAGES), (bytes(WINDOW_BYTES // 16 - 100), 16):
            self.log.lines.clear()
            self.log.may_finish.clear()
            async with self.node.sender("log", timeout=60) as sender:
                for _ in range(window):
                    await sender.send("hold", line)
                further = asyncio.create_task(sender.send("hold", line))
                await wait_for(lambda: len(self.log.lines) == window)
                self.assertFalse(further.done())
                self.log.may_finish.set()
                await further
            self.assertEqual(len(self.log.lines), window + 1)

    async def test_the_end_of_the_block_raises_a_failure(self):
        with self.assertRaisesRegex(hanse.Error, "no such line"):
            async with self.node.sender("log") as sender:
                for line in "a", "b", "bad":
                    await sender.send("append", line)
        self.assertEqual(sender.confirmed, 2)

    async def test_a_sender_that_has_failed_sends_nothing_more(self):
        async with self.node.sender("log") as sender:
            await sender.send("append", "bad")
            self.assertEqual((await self.error_of(sender.flush())).code, "bad_value")
            self.assertEqual((await self.error_of(sender.send("append", "late"))).detail, "no such line")
        await self.node.remote("log").append("last")
        self.assertEqual(self.log.lines, ["last"])

    async def test_a_failure_is_logged_if_the_block_has_its_own_exception(self):
        with self.assertLogs("hanse", "ERROR") as logged, self.assertRaises(KeyError):
            async with self.node.sender("log") as sender:
                await sender.send("append", "bad")
                raise KeyError
        self.assertIn("no such line", logged.output[0])

    async def test_a_cancelled_sender_logs_what_is_in_doubt(self):
        async def send():
            async with self.node.sender("log", timeout=60) as sender:
                await sender.send("hold", "a")

        task = asyncio.create_task(send())
        await wait_for(lambda: self.log.lines)
        with self.assertLogs("hanse", "WARNING"):
            task.cancel()
            await asyncio.wait([task])

    async def test_a_silent_engine_fails_the_sender(self):
        async with self.node.sender("log", timeout=0.2) as sender:
            await sender.send("hold", "a")
            self.assertEqual((await self.error_of(sender.flush())).code, "in_doubt")

    async def test_the_end_of_the_engine_fails_the_sender(self):
        async with self.node.sender("log", timeout=60) as sender:
            await sender.send("hold", "a")
            await wait_for(lambda: self.log.lines)
            await self.engine.stop()
            self.assertEqual((await self.error_of(sender.flush())).code, "in_doubt")

    async def test_a_sender_refuses_to_send_outside_its_block(self):
        self.assertIn("async with", (await self.error_of(self.node.sender("log").send("append", "a"))).detail)


if __name__ == "__main__":
    unittest.main(verbosity=2)
