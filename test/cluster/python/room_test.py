"""An operator sees who holds a node's room, frees it, and bounds the node's memory."""

import asyncio
import json
import os
import pathlib
import resource
import unittest

import hanse
from kit import PUBLIC, NodeTest, has_ended, wait_for

MIB = 1 << 20


def memory_of(pid, kind):
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) << 10 for line in lines if line.startswith(kind + ":"))


class Camera:
    def __init__(self, context):
        self.context = context

    def shoot(self, caller, number):
        self.context.send(self.context.peers["album"], "album/1.0", "keep", number, bytes([number]) * 800_000)

    def ring(self, caller):
        self.context.send(self.context.peers["door"], "door/1.0", "kick", "front")


class Billing:
    def __init__(self, context):
        self.context = context

    def plan(self, caller, count):
        self.context.set_timer("month", 0, "bill", count)

    def bill(self, caller, count):
        for _ in range(count):
            self.context.send(self.context.identity, "billing/1.0", "mail", bytes(900_000))

    def mail(self, caller, letter):
        pass


class Door:
    def __init__(self, context):
        pass

    def lock(self, caller, locked: hanse.Object[bool], is_locked):
        locked.state = is_locked

    def enter(self, caller, locked: hanse.Object[bool]):
        if locked.state:
            locked.postpone()

    def kick(self, caller, locked: hanse.Object[bool]):
        if not locked.state:
            raise ValueError("the door is open")
        locked.postpone()


class RoomTest(NodeTest):
    async def holdings(self, *options):
        listed = json.loads(await self.shell("--json", "node", "holders", *options))["holdings"]
        return {(held["name"], held["what"]): held["amount"] for held in listed}

    async def cameras_without_album(self, **settings):
        """Returns the node a with two cameras, and the pictures that their album gets once `start_album` has run."""
        pictures = []

        class Album:
            def __init__(self, context):
                pass

            def keep(self, caller, number, picture):
                pictures.append(picture == bytes([number]) * 800_000 and number)

            def count(self, caller):
                return len(pictures)

        async def start_album():
            b = await self.start("b", peers=[ticket])
            return b, await b.durable_engine("album/1.0", name="album")(Album)

        self.start_album = start_album
        a = await self.start(**settings, **PUBLIC)
        ticket = (await a.status())["ticket"]
        b, album = await start_album()
        cameras = [a.remote(await a.durable_engine("camera/1.0", name=name, peers={"album": album.identity})(Camera))
                   for name in ("left", "right")]
        await cameras[0].shoot(0)
        await wait_for(lambda: pictures)
        await b.remote(album).count()  # its answer follows the commit of that picture, whose handler could run again before
        await b.stop()
        return a, cameras, pictures

    async def test_a_backlog_beyond_the_bound_stays_on_the_disk_and_arrives_whole(self):
        a, cameras, pictures = await self.cameras_without_album(limits={"memory_bytes": 64 * MIB})
        for number in range(1, 101):
            await cameras[number % 2].shoot(number)
        self.assertGreater((await self.holdings())["album", "unsent_bytes"], 75 * MIB)
        self.assertLess(memory_of((await a.status())["pid"], "RssAnon"), 64 * MIB)
        await self.start_album()
        await wait_for(lambda: len(pictures) == 101)
        self.assertEqual(sorted(pictures), list(range(101)))

    async def test_many_engines_together_stay_within_the_bound(self):
        a, cameras, pictures = await self.cameras_without_album(limits={"memory_bytes": 64 * MIB})
        _, album = await self.start_album()
        peers = {"album": album.identity}
        cameras += [a.remote(await a.durable_engine("camera/1.0", name=f"c{i}", peers=peers)(Camera), timeout=60) for i in range(16)]
        await asyncio.gather(*(camera.shoot(1 + 4 * i + k) for i, camera in enumerate(cameras[2:]) for k in range(4)))
        await wait_for(lambda: len(pictures) == 1 + 4 * 16)
        self.assertEqual(sorted(pictures), list(range(1 + 4 * 16)))
        self.assertFalse(has_ended((await a.status())["pid"]))

    async def test_a_turn_that_can_never_fit_fails_before_it_has_used_the_memory(self):
        a = await self.start(limits={"memory_bytes": 64 * MIB})
        billing = a.remote(await a.durable_engine("billing/1.0", name="billing")(Billing), timeout=120)
        await billing.plan(80)
        self.assertEqual((await self.error_of(billing.bill(20))).code, "too_long")  # its turn follows that of the timer
        self.assertRegex(await self.shell("engine", "failed", "billing"), "too_long")
        self.assertLess(memory_of((await a.status())["pid"], "RssAnon"), 64 * MIB)

    async def test_no_line_at_a_socket_exceeds_the_bound(self):
        a = await self.start(limits={"memory_bytes": 256 * MIB})
        pid, start = (await a.status())["pid"], b'{"command": "send", "destination": "a", "protocol": "p/1.0", "body": ['
        for item in b"0,", b"{},", b'"\\udc80",', b'"' + b"x" * (15 * MIB - 9) + b'",':
            reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/control.sock")
            writer.write(start + item * (15 * MIB // len(item)) + b"0]}\n")
            self.assertEqual(json.loads(await reader.readline())["error"]["code"], "too_long")
            writer.close()
        self.assertLess(memory_of(pid, "VmHWM") - memory_of(pid, "RssFile"), 128 * MIB)

    async def test_messages_for_a_dropped_receiver_are_given_up(self):
        _, cameras, _ = await self.cameras_without_album()
        await cameras[0].shoot(1)
        await self.holdings("--drop", "album")
        self.assertNotIn(("album", "unsent_bytes"), await self.holdings())
        self.assertIn("an operator has dropped it", await self.shell("engine", "failed", "left"))

    async def test_the_postponed_requests_of_a_dropped_node_are_refused_and_those_of_others_stay(self):
        a = await self.start(**PUBLIC)
        door = (await a.durable_engine("door/1.0", name="door")(Door)).identity
        await a.remote(door).lock("front", True)
        ticket = (await a.status())["ticket"]
        b, c = [await self.start(name, peers=[ticket]) for name in "bc"]
        of_b, of_c = [asyncio.ensure_future(node.remote(door, reliable=True, timeout=50).enter("front")) for node in (b, c)]
        async with asyncio.timeout(30):
            while not {("b", "kept_bytes"), ("c", "kept_bytes")} <= set(await self.holdings()):
                await asyncio.sleep(0.05)
        self.assertNotIn(("b", "kept_bytes"), await self.holdings("--drop", "b"))
        self.assertEqual((await self.error_of(of_b)).code, "cancelled")
        await a.remote(door).lock("front", False)
        await of_c
        self.assertIn("holds nothing", await self.shell("node", "holders", "--drop", "nobody", fails=True))

    async def test_a_postponed_message_that_fails_stays_in_the_share_of_its_sender(self):
        a = await self.start(**PUBLIC)
        door = (await a.durable_engine("door/1.0", name="door")(Door)).identity
        await a.remote(door).lock("front", True)
        b = await self.start("b", peers=[(await a.status())["ticket"]])
        await b.remote(await b.durable_engine("camera/1.0", name="camera", peers={"door": door})(Camera)).ring()
        async with asyncio.timeout(30):
            while ("b", "kept_bytes") not in (before := await self.holdings()):
                await asyncio.sleep(0.05)
            with self.assertLogs("hanse"):
                await a.remote(door).lock("front", False)
                while "the door is open" not in await self.shell("engine", "failed", "door"):
                    await asyncio.sleep(0.05)
        self.assertEqual((await self.holdings())["b", "kept_bytes"], before["b", "kept_bytes"])
        self.assertNotIn(("b", "kept_bytes"), await self.holdings("--drop", "b"))
        self.assertNotIn("the door is open", await self.shell("engine", "failed", "door"))

    async def test_a_node_that_the_system_refuses_memory_says_so_and_ends(self):
        log = self.folder / "log"
        a, cameras, _ = await self.cameras_without_album(log={"file": str(log)})
        pid = (await a.status())["pid"]
        resource.prlimit(pid, resource.RLIMIT_DATA, (MIB, MIB))
        with self.assertRaises(hanse.Error):
            for number in range(100):
                await cameras[0].shoot(number)
        await wait_for(lambda: has_ended(pid))
        self.assertIn("event=out_of_memory", log.read_text())

    async def test_a_node_that_requires_secrets_gives_no_program_the_engine_of_another(self):
        a = await self.start(require_secrets=True)
        host = lambda **options: a.durable_engine("door/1.0", name="door", **options)(Door)
        self.assertIn("requires one", str(await self.error_of(host())))
        os.environ["HANSE_ENGINE_SECRET"] = "the secret of the owner"
        self.addCleanup(os.environ.pop, "HANSE_ENGINE_SECRET")
        await (await host()).stop()
        self.assertEqual((await self.error_of(host(secret="the secret of a thief"))).code, "permission_denied")
        await host()


if __name__ == "__main__":
    unittest.main()
