"""Python and the shell store and fetch the same folders. Usage: run.sh HANSE folders_test.py"""

import asyncio
import contextlib
import json
import os
import random
import shutil
import socket
import struct
import unittest

import hanse
from kit import NodeTest, wait_for

MIB = 1 << 20


def tree(folder):
    return {str(path.relative_to(folder)): (path.stat().st_mode & 0o777, path.is_dir() or path.read_bytes())
            for path in [folder, *folder.rglob("*")] if not path.is_symlink()}


def record(kind, name=b"", size=0, mode=0o755):
    return struct.pack(">BBHQ", kind, len(name), mode, size) + name


class Folders(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.a, self.b = await self.start("a"), await self.start("b")
        self.lab = await self.a.create_domain("lab")
        self.at_b = await self.b.join(self.lab.ticket)
        self.source = self.make("source", {"empty": 0, "small": 5, "below/large": MIB + 1, "below/\udcff\n": 20_000})
        self.out = self.folder / "out"
        self.out.mkdir()

    def make(self, name, sizes):
        for file, size in sizes.items():
            (self.folder / name / file).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name / file).write_bytes(random.Random(file.encode(errors="replace")).randbytes(size))
        return self.folder / name

    async def answer(self, node, *words):
        return json.loads(await self.shell("--json", *words, at=node))

    async def blocks(self, node):
        return sum(domain["blocks"] for domain in (await self.answer(node, "block", "stat"))["domains"])

    async def assert_error(self, code, awaitable):
        with self.assertRaises(hanse.Error) as raised:
            await awaitable
        self.assertEqual(raised.exception.code, code, raised.exception)

    async def test_both_give_a_folder_the_same_capability_and_restore_its_modes_but_no_links(self):
        (self.source / "link").symlink_to("/etc")
        for name, mode in ("small", 0o400), ("below", 0o550), (".", 0o750):
            (self.source / name).chmod(mode)
        with self.assertLogs("hanse") as logged:
            capability = await self.lab.put_folder(self.source)
        self.assertIn("link", logged.output[0])
        put = await self.answer("a", "put", self.source)
        self.assertEqual((put["content"], put["files"], put["left_out"]), (capability, 4, [str(self.source / "link")]))
        for name in "python's empty", "shell's empty":
            (self.out / name).mkdir()
        for name in "python's", "python's empty":
            await self.at_b.get_folder(capability, self.out / name)
        for name in "shell's", "shell's empty":
            await self.answer("b", "get", capability, "-o", self.out / name)
        self.assertEqual([tree(copy) for copy in self.out.iterdir()], [tree(self.source)] * 4)
        await self.assert_error("already_exists", self.at_b.get_folder(capability, self.out / "shell's"))

    async def test_asking_for_a_folder_as_a_file_or_for_a_file_as_a_folder_writes_nothing(self):
        folder, file = await self.lab.put_folder(self.source), await self.lab.put_file(self.source / "below/large")
        (self.out / "precious").write_text("old")
        await self.assert_error("bad_type", self.at_b.get_file(folder, self.out / "precious"))
        await self.assert_error("bad_type", self.b.get(folder))
        await self.assert_error("bad_type", self.at_b.get_folder(file, self.out / "new"))
        self.assertEqual({path.name: path.read_text() for path in self.out.iterdir()}, {"precious": "old"})

    async def test_a_file_that_looks_like_a_listing_is_fetched_raw(self):
        lookalike = b"\x93\xafhanse-directory\x01 and more"
        capability = await self.a.put(lookalike)
        await self.assert_error("bad_value", self.at_b.get_folder(capability, self.out / "new"))
        self.assertEqual(await self.b.get(capability, raw=True), lookalike)
        await self.answer("b", "get", capability, "--raw", "-o", self.out / "file")
        self.assertEqual((self.out / "file").read_bytes(), lookalike)
        await self.at_b.keep_content(capability, raw=True)

    async def test_a_killed_get_leaves_no_file_under_its_name_and_the_next_one_finishes(self):
        source = self.make("many", {f"{i}": 4 * MIB for i in range(8)})
        capability = await self.lab.put_folder(source, replicas=0)
        get = await asyncio.create_subprocess_exec(*self.command("get", capability, "-o", self.out / "copy", at="b"))
        while not any(self.out.glob(".hanse-*/folder/0")):
            await asyncio.sleep(0.001)
        get.kill()
        await get.wait()
        self.assertFalse((self.out / "copy").exists())
        await self.at_b.get_folder(capability, self.out / "copy")
        self.assertEqual(os.listdir(self.out), ["copy"])
        self.assertEqual(tree(self.out / "copy"), tree(source))
        self.assertEqual(sum(d["fetched"] for d in (await self.answer("b", "block", "stat"))["domains"]), await self.blocks("a"))

    async def test_a_cancelled_get_leaves_nothing(self):
        capability = await self.lab.put_folder(self.make("many", {f"{i}": 4 * MIB for i in range(4)}))
        get = asyncio.ensure_future(self.at_b.get_folder(capability, self.out / "copy"))
        while not os.listdir(self.out):
            await asyncio.sleep(0.001)
        get.cancel()
        await asyncio.wait([get])
        self.assertEqual(os.listdir(self.out), [])

    async def test_the_small_files_of_a_replica_share_their_commits(self):
        source = self.make("many", {f"{i // 10}/{i}": 2000 for i in range(500)})
        capability = await self.lab.put_folder(source, replicas=1)
        self.assertLess((await self.answer("b", "block", "stat"))["commits"], 50)
        self.assertEqual(await self.blocks("b"), await self.blocks("a"))
        await self.a.stop()
        await self.at_b.get_folder(capability, self.out / "copy")
        self.assertEqual(tree(self.out / "copy"), tree(source))

    async def test_a_member_keeps_and_removes_a_whole_folder(self):
        self.source.chmod(0o700)
        (self.source / "empty").unlink()  # it has the block of the folder's mode
        capability = await self.lab.put_folder(self.source)
        await self.at_b.get_folder(capability, self.out / "copy")
        await self.assert_error("not_found", self.at_b.remove_content(capability))
        self.assertEqual(await self.at_b.remove_content(capability, force=True), all := await self.blocks("a"))
        await self.at_b.keep_content(capability)
        self.assertEqual(await self.at_b.remove_content(capability), all)

    async def test_a_put_can_be_private_have_a_lease_and_show_its_progress(self):
        seen = []
        first = await self.lab.put_folder(self.source, private=True, lease=60, progress=seen.append)
        self.assertNotEqual(await self.lab.put_folder(self.source, private=True, lease=60), first)
        await wait_for(lambda: seen)
        listing = (await self.shell("--json", "block", "ls")).splitlines()
        self.assertNotIn(None, {lease["until_ms"] for line in listing for lease in json.loads(line)["leases"]})
        await self.assert_error("bad_value", self.a.put(b"", lease=0))
        await self.assert_error("bad_value", self.a.put(b"", private=True, shared=True))

    async def test_a_put_that_fails_stores_nothing(self):
        await self.assert_error("not_found", self.lab.put_folder(self.folder / "missing"))
        self.make("source", {".hanse-root-mode": 1})
        await self.assert_error("bad_value", self.lab.put_folder(self.source))
        self.assertEqual(await self.blocks("a"), 0)

    async def test_a_failed_put_names_the_whole_path(self):
        missing = await self.error_of(self.lab.put_folder(self.source / "below/missing"))
        self.assertEqual((missing.code, missing.detail), ("not_found", f"{self.source}/below/missing: No such file or directory"))

    async def test_hundreds_of_gets_wait_for_their_turn(self):
        content = await self.a.put(b"x" * 5000)
        self.assertEqual(await asyncio.gather(*(self.a.get(content) for _ in range(500))), [b"x" * 5000] * 500)

    async def test_a_client_that_reads_none_of_its_gets_leaves_room_for_others(self):
        large, small = await self.a.put(random.Random(1).randbytes(10 * MIB)), await self.a.put(b"small")
        stuck = self.enterContext(socket.socket(socket.AF_UNIX))
        stuck.connect(str(self.folder / "a/data/client.sock"))
        for channel in range(1, 71):
            unread, given = socket.socketpair()
            self.enterContext(unread)
            with given:
                request = {"channel": channel, "command": "content_get", "content": large}
                socket.send_fds(stuck, [json.dumps(request).encode() + b"\n"], [given.fileno()])
        with stuck.makefile() as lines:
            last = next(line for line in map(json.loads, lines) if line["channel"] == 70)
        self.assertFalse(last["done"], last)
        self.assertEqual(await (await self.connect()).get(small), b"small")

    async def test_a_backup_replaces_what_a_killed_one_has_left(self):
        await self.a.put(random.Random(1).randbytes(20 * MIB))
        killed = await asyncio.create_subprocess_exec(*self.command("node", "backup", self.out / "nightly"))
        while not any(self.out.iterdir()):
            await asyncio.sleep(0)
        with contextlib.suppress(ProcessLookupError):
            killed.kill()
        await killed.wait()
        shutil.rmtree(self.out / "nightly", ignore_errors=True)  # it may have been quicker
        await self.shell("node", "backup", self.out / "nightly")
        self.assertEqual([path.name for path in self.out.iterdir()], ["nightly"])

    async def test_the_node_refuses_a_wrong_stream_and_opens_nothing_in_a_folder_that_it_is_given(self):
        def put(descriptor):
            with socket.socket(socket.AF_UNIX) as control:
                control.connect(str(self.folder / "a/data/client.sock"))
                socket.send_fds(control, [b'{"command": "content_put", "folder": true}\n'], [descriptor])
                os.close(descriptor)
                return next(line for line in map(json.loads, control.makefile()) if line["done"])["error"]["code"]

        root, end = record(1), record(2)
        for code, stream in (("bad_value", root + record(0, b"../x") + end), ("bad_value", record(0)), ("truncated", root),
                             ("bad_value", root + record(0, b"x", mode=0o4755) + end), ("truncated", root + record(0, b"x", 9)),
                             ("already_exists", root + record(0, b"x") * 2 + end), ("too_deep", root + record(1, b"x") * 64)):
            (self.out / "stream").write_bytes(stream)
            self.assertEqual(put(os.open(self.out / "stream", os.O_RDONLY)), code, stream)
        self.assertEqual(put(os.open(self.source, os.O_RDONLY)), "io_error")
        self.assertEqual(await self.blocks("a"), 0)


if __name__ == "__main__":
    unittest.main()
