"""A node that stops delivers the answers of its engines, waits for a paused peer, and says when it has lost something."""

import asyncio
import json
import os
import signal
import subprocess
import time
import unittest

import hanse
from kit import PROGRAM, PUBLIC, NodeTest

CALLS, SIZE = 12, 900_000  # more than a stream's window and the sockets' buffers hold
LOSS = "stopped_with_undelivered_messages"


class Stops(NodeTest):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        subprocess.run([PROGRAM, "node", "init", self.folder / "a", "--no-passphrase"], check=True, capture_output=True)
        config = self.folder / "a/config.json"
        config.write_text(json.dumps({**json.loads(config.read_text()), **PUBLIC}))
        log = self.enterContext(open(self.folder / "log", "w"))
        self.server = self.enterContext(subprocess.Popen([PROGRAM, "--json", "node", "run", config], stdout=subprocess.PIPE, stderr=log))
        self.addCleanup(self.server.kill)
        self.client = await self.start("b", peers=[json.loads(self.server.stdout.readline())["ticket"]])
        self.client_pid = (await self.client.status())["pid"]

    async def answer_after(self, fault: signal.Signals, size: int, reliable: bool) -> asyncio.Future:
        """Lets the server's engine answer calls when their node has got a signal, and returns the calls."""
        asked, answered, may_answer = asyncio.Semaphore(0), asyncio.Semaphore(0), asyncio.Event()

        class Renderer:
            async def render(self, caller: str, size: int) -> bytes:
                asked.release()
                await may_answer.wait()
                answered.release()
                return bytes(size)

        node = await self.connect()
        renderer = self.client.remote((await node.engine("render/1.0", name="renderer")(Renderer)).identity, reliable=reliable, timeout=100)
        calls = asyncio.gather(*(renderer.render(size) for _ in range(CALLS)), return_exceptions=True)
        for _ in range(CALLS):
            await asked.acquire()
        os.kill(self.client_pid, fault)
        if fault == signal.SIGSTOP:
            self.addCleanup(os.kill, self.client_pid, signal.SIGCONT)
        may_answer.set()
        for _ in range(CALLS):
            await answered.acquire()
        await node.status()  # the answers are ahead of this request
        return calls

    async def check_pause(self, size: int, reliable: bool) -> None:
        calls = await self.answer_after(signal.SIGSTOP, size, reliable)
        asyncio.get_running_loop().call_later(7.5, os.kill, self.client_pid, signal.SIGCONT)
        await self.shell("node", "stop")
        self.assertEqual(self.server.poll(), 0)
        self.assertEqual([len(result) if isinstance(result, bytes) else result for result in await calls], [size] * CALLS)
        self.assertNotIn(LOSS, (self.folder / "log").read_text())

    async def test_a_stop_delivers_reliable_answers_to_a_caller_that_is_paused(self) -> None:
        await self.check_pause(SIZE, reliable=True)

    async def test_a_stop_delivers_unreliable_answers_to_a_caller_that_is_paused(self) -> None:
        await self.check_pause(SIZE // 2, reliable=False)

    async def test_small_answers_arrive_although_their_caller_sleeps_through_the_stop(self) -> None:
        await self.check_pause(10, reliable=False)

    async def test_a_stop_that_loses_answers_ends_soon_logs_that_and_exits_with_3(self) -> None:
        calls = await self.answer_after(signal.SIGKILL, 10, reliable=True)
        began = time.monotonic()
        await self.shell("node", "stop")
        self.assertLess(time.monotonic() - began, 10)
        self.assertEqual(self.server.poll(), 3)
        self.assertIn(LOSS, (self.folder / "log").read_text())
        self.assertTrue(all(isinstance(result, hanse.Error) for result in await calls))

    async def test_what_waits_in_a_durable_outbox_is_not_lost_and_delays_no_stop(self) -> None:
        class Sink:
            async def put(self, caller: str, data: bytes) -> None:
                pass

        sink = (await self.client.engine("sink/1.0", name="sink")(Sink)).identity

        class Sender:
            def __init__(self, context) -> None:
                self.context = context

            def go(self, caller: str) -> None:
                for size in 10, SIZE:
                    self.context.send(sink, "sink/1.0", "put", bytes(size))

        node = await self.connect()
        sender = (await node.durable_engine("sender/1.0", name="sender")(Sender)).identity
        await node.remote(sink, "sink/1.0", reliable=True).put(b"")
        os.kill(self.client_pid, signal.SIGSTOP)
        self.addCleanup(os.kill, self.client_pid, signal.SIGCONT)
        await node.remote(sender, "sender/1.0", reliable=True).go()
        began = time.monotonic()
        await self.shell("node", "stop")
        self.assertLess(time.monotonic() - began, 10)
        self.assertEqual(self.server.poll(), 0)
        self.assertNotIn(LOSS, (self.folder / "log").read_text())


if __name__ == "__main__":
    unittest.main()
