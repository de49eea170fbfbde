"""Peers that do not read their answers stay within a node's bound on memory, which may come from its cgroup."""

import asyncio
import json
import os
import signal
import subprocess
import unittest
from typing import Any

from kit import PUBLIC, PROGRAM, NodeTest, has_ended, is_sanitized

MIB = 1 << 20


class StalledPeersTest(NodeTest):
    @unittest.skipIf(is_sanitized(), "a sanitizer needs more memory than the bound")
    async def test_partners_that_take_no_answers_leave_room_for_another(self) -> None:
        node = await self.start(limits={"memory_bytes": 64 * MIB, "heartbeat_ms": 30_000}, **PUBLIC)
        asked, answered = asyncio.Semaphore(0), asyncio.Event()

        class Archive:
            async def fetch(self, caller: str, size: int) -> bytes:
                asked.release()
                await answered.wait()
                return bytes(size)

        archive = (await node.engine("archive/1.0", name="archive")(Archive)).identity
        status = await node.status()
        *stalled, sound = [await self.start(name, peers=[status["ticket"]]) for name in "bcde"]
        calls = [asyncio.ensure_future(peer.remote(archive, timeout=60).fetch(500_000)) for peer in stalled for _ in range(70)]
        for _ in calls:
            await asked.acquire()
        pids = [(await peer.status())["pid"] for peer in stalled]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        try:
            answered.set()
            self.assertEqual(await sound.remote(archive, timeout=30).fetch(500_000), bytes(500_000))
            await asyncio.sleep(0.5)  # the node looks at its memory five times a second
            self.assertFalse(has_ended(status["pid"]))
            self.assertIn("queue_full", await self.shell("counters"))
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)
            for call in calls:
                call.cancel()
            await asyncio.gather(*calls, return_exceptions=True)

    @unittest.skipIf(is_sanitized(), "a sanitizer needs more memory than the bound")
    async def test_uploads_through_a_relay_leave_memory_for_the_link_that_carries_them(self) -> None:
        relay = await self.start("relay", relay={"forwards": True, "serves_strangers": True, "bytes_per_second": 500_000})  # so that the uploads overlap
        hidden: dict[str, Any] = {"listen": [], "schemes": ["tls", "circuit"], "relay": {"tickets": [(await relay.status())["ticket"]]}}
        node = await self.start(limits={"memory_bytes": 64 * MIB}, **hidden, **PUBLIC)

        class Scale:
            async def weigh(self, caller: str, data: bytes) -> int:
                return len(data)

        scale = (await node.engine("scale/1.0", name="scale")(Scale)).identity
        ticket = (await node.status())["ticket"]
        peers = [await self.start(f"peer{i}", peers=[ticket], **hidden) for i in range(12)]
        for peer in peers:
            await self.shell("trust", (await peer.status())["identity"], 255)
            await peer.remote(scale, timeout=30, reliable=True).weigh(b"")
        uploads = [peer.remote(scale, timeout=60).weigh(bytes(900_000)) for peer in peers]
        outcomes = await asyncio.gather(*uploads, return_exceptions=True)
        self.assertEqual({x for x in outcomes if "the engine is behind" not in str(x)}, {900_000})  # that refusal shows an arrival, too

    def bound_in_group(self, files: dict[str, str], **limits: Any) -> int:
        """Returns the bound of a node in the cgroup /pod/node, where /sys/fs/cgroup has these files. 0 is none."""
        if subprocess.run(["unshare", "-m", "true"], check=False, capture_output=True).returncode != 0:
            self.skipTest("namespaces cannot be made here")
        folder = self.folder / str(len(os.listdir(self.folder)))
        subprocess.run([PROGRAM, "node", "init", folder, "--no-passphrase"], check=True, capture_output=True)
        config = folder / "config.json"
        config.write_text(json.dumps(json.loads(config.read_text()) | {"limits": limits}))
        for name, text in {"own": "4:memory:/pod/node\n0::/pod/node\n", **files}.items():
            (folder / "groups" / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / "groups" / name).write_text(text)
        script = 'mount --bind groups /sys/fs/cgroup && mount --bind groups/own /proc/$$/cgroup && exec "$0" node run .'
        with subprocess.Popen(["unshare", "-m", "sh", "-c", script, PROGRAM], cwd=folder, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as node:
            is_ready = any(line.startswith("ready") for line in node.stdout or ())
            node.terminate()
            log = node.communicate()[1]
        self.assertTrue(is_ready, log)
        return int((log.partition("event=memory_bound bytes=")[2] or "0").split()[0])

    async def test_the_bound_is_the_lowest_limit_of_the_cgroups_unless_the_configuration_has_one(self) -> None:
        version_2 = {"pod/memory.max": str(1024 * MIB), "pod/node/memory.max": "max"}
        self.assertEqual(self.bound_in_group(version_2), 1024 * MIB)
        self.assertEqual(self.bound_in_group(version_2, queue_bytes=512 * MIB), 1024 * MIB)
        self.assertEqual(self.bound_in_group(version_2, memory_bytes=2048 * MIB), 2048 * MIB)
        self.assertEqual(self.bound_in_group(version_2, memory_bytes=0), 0)
        self.assertEqual(self.bound_in_group({"memory/pod/node/memory.limit_in_bytes": str(2048 * MIB)}), 2048 * MIB)
        self.assertEqual(self.bound_in_group({"memory/memory.limit_in_bytes": "9223372036854771712"}), 0)


if __name__ == "__main__":
    unittest.main()
