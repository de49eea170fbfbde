#!/usr/bin/env python3
"""With default settings, content, backups and the built-in engines give away nothing that was private."""

import json
import os
import shutil
import stat
import struct
import unittest
from pathlib import Path

from lab import Lab, Node, answer, new_key, ok, run, said, until, write


def mode_of(path):
    return stat.S_IMODE(os.stat(path).st_mode)


def folder_with_a_file(name, mode):
    os.mkdir(name)
    Path(name, "wages").write_text("private")
    os.chmod(name, mode)
    return name


class PrivateData(Lab):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))

    def start(self, folder, **settings):
        node = Node(folder, allow_private=True, **settings)
        self.addCleanup(lambda: node.process.returncode is None and node.stop())
        return node

    def member(self, folder):
        node = self.start(folder)
        ok("--socket", node.socket, "domain", "join", self.shared("lab.json"))
        return node

    def put(self, node, *words):
        until(lambda: run("--socket", node.socket, "put", "-", input=b"").returncode == 0)
        return ok("--socket", node.socket, "put", *words)

    def test_only_a_shared_put_lets_another_member_compute_its_capability(self):
        other = self.member("b")
        write("bid", "1000 euros")
        own, shared = self.put(self.node, "bid"), self.put(self.node, "bid", "--shared")
        self.assertEqual(self.put(self.node, "bid"), own)
        self.assertEqual(self.put(other, "bid", "--shared"), shared)
        self.assertNotIn(own, (shared, self.put(other, "bid")))
        self.assertEqual(ok("--socket", other.socket, "get", own, "-o", "-"), "1000 euros")

    def test_a_node_gives_a_file_the_same_capability_after_a_restart_and_a_restore(self):
        node = self.member("b")
        first = self.put(node, write("bid", "2000 euros"))
        ok("--socket", node.socket, "node", "backup", "saved")
        node.stop()
        node = self.start("b")
        self.assertEqual(self.put(node, "bid"), first)
        node.stop()
        ok("node", "restore", "saved", "again")
        self.assertEqual(self.put(self.start("again"), "bid"), first)

    def test_only_its_owner_can_read_a_single_fetched_file(self):
        ok("get", ok("put", write("wages", "9000")), "-o", "fetched")
        self.assertEqual(mode_of("fetched"), 0o600)

    def test_a_folder_keeps_its_own_mode(self):
        for mode in 0o700, 0o750, 0o755, 0o500:
            stored = answer("put", folder_with_a_file(f"in{mode}", mode))
            fetched = answer("get", stored["content"], "-o", f"out{mode}")
            self.assertEqual((mode_of(f"out{mode}"), os.listdir(f"out{mode}")), (mode, ["wages"]))
            self.assertEqual((stored["files"], fetched["files"]), (1, 1))
            for name in f"in{mode}", f"out{mode}":
                os.chmod(name, 0o700)

    def test_a_folder_that_exists_is_closed_but_never_opened(self):
        for stored, before in (0o700, 0o755), (0o755, 0o700), (0o775, 0o700):
            os.mkdir(f"out{stored}", before)
            ok("get", ok("put", folder_with_a_file(f"in{stored}", stored)), "-o", f"out{stored}/")
            self.assertEqual(mode_of(f"out{stored}"), 0o700)

    def test_the_entry_for_the_mode_of_a_folder_hides_no_file(self):
        Path(folder_with_a_file("in", 0o700), ".hanse-root-mode").touch()  # as `hanse get` of 0.9 leaves it
        ok("get", ok("put", "in"), "-o", "out")
        self.assertEqual((mode_of("out"), os.listdir("out")), (0o700, ["wages"]))
        Path("in/.hanse-root-mode").write_text("mine")
        self.assert_refused("rename it", "put", "in")

    def test_a_replaced_file_stays_private(self):
        ok("domain", "graph", "lab", "--out", write("lab.svg", "old"))
        self.assertEqual(mode_of("lab.svg"), 0o600)

    def test_a_replaced_file_keeps_the_access_list_that_shuts_its_group_out(self):
        owner, user, group, mask, others, nobody = 1, 2, 4, 16, 32, 0xffffffff
        rights = (owner, 6, nobody), (user, 4, 4242), (group, 0, nobody), (mask, 4, nobody), (others, 0, nobody)
        access_list = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in rights)
        try:
            os.setxattr(write("lab.svg", "old"), "system.posix_acl_access", access_list)
        except OSError:
            self.skipTest("this file system has no access lists")
        ok("domain", "graph", "lab", "--out", "lab.svg")
        self.assertEqual(os.getxattr("lab.svg", "system.posix_acl_access"), access_list)

    def test_a_file_sender_sends_only_from_the_folder_that_its_operator_names(self):
        os.mkdir("outbox")
        write("outbox/report", "public")
        os.symlink("../n/node.key", "outbox/link")
        node = self.start("n", engines=[
            {"name": "closed", "type": "file_sender"},
            {"name": "sender", "type": "file_sender", "parameters": {"dir": os.path.abspath("outbox")}},
            {"name": "receiver", "type": "file_receiver", "parameters": {"dir": os.path.abspath("inbox")}}])
        [receiver] = [e["identity"] for e in answer("--socket", node.socket, "engines")["engines"] if e["name"] == "receiver"]

        def send(engine, path):
            return ("--socket", node.socket, "send", engine, "--protocol", "file_sender/1.0", "--expect-reply",
                    "--body", json.dumps(["send_file", path, receiver]))

        self.assert_refused("no directory to send from", *send("closed", os.path.abspath("n/node.key")))
        for path in os.path.abspath("n/node.key"), "../n/node.key", "link", "../n/../outbox/report", "/missing":
            self.assert_refused("has no file", *send("sender", path))
        self.assertFalse(os.path.exists("inbox"))
        for path in "report", os.path.abspath("outbox/report"):
            ok(*send("sender", path))
            self.assertEqual(Path("inbox/received-report").read_text(), "public")

    def is_banned_at(self, node, peer):
        result = run("--socket", node.socket, "add", peer.ready["ticket"])
        if result.returncode == 0:
            result = run("--socket", node.socket, "ping", peer.ready["identity"])
        self.assertTrue(result.returncode == 0 or "untrusted" in said(result), said(result))
        return result.returncode != 0

    def test_a_restore_keeps_the_bans_from_before_and_after_its_backup(self):
        node, early, late = self.start("n"), self.start("early"), self.start("late")
        ok("--socket", node.socket, "trust", early.ready["identity"], "0")
        ok("--socket", node.socket, "node", "backup", "monday")
        ok("--socket", node.socket, "trust", late.ready["identity"], "0")
        ok("--socket", node.socket, "node", "backup", "tuesday")
        node.stop()
        self.assertNotIn("Later bans", ok("node", "restore", "monday", "beside"))
        os.rename("n", "aside")
        ok("node", "restore", "monday", "n", "--bans-from", "aside")
        ok("node", "restore", "monday", "elsewhere", "--bans-from", "tuesday")
        for folder in "beside", "n", "elsewhere":
            node = self.start(folder)
            self.assertEqual([self.is_banned_at(node, peer) for peer in (early, late, self.node)], [True, True, False], folder)
            node.stop()

    def test_a_restore_brings_back_no_peer_that_was_forgotten_since_its_backup(self):
        node, kept, gone, again = (self.start(name) for name in ("n", "kept", "gone", "again"))
        for peer in kept, gone, again:
            ok("--socket", node.socket, "add", peer.ready["ticket"])
        ok("--socket", node.socket, "node", "backup", "monday")
        for peer in gone, again:
            ok("--socket", node.socket, "forget", peer.ready["identity"])
        ok("--socket", node.socket, "add", again.ready["ticket"])
        node.stop()
        ok("node", "restore", "monday", "restored")
        peers = answer("--socket", self.start("restored").socket, "peers")["peers"]
        self.assertEqual({peer["identity"] for peer in peers if peer["known"]}, {kept.ready["identity"], again.ready["identity"]})

    def test_a_restore_says_so_if_it_finds_no_later_bans_and_takes_none_of_another_node(self):
        node = self.start("n")
        node.stop()
        ok("node", "backup", "monday", "--stopped", "n")
        self.assertTrue(answer("node", "restore", "monday", "first")["has_later_bans"])
        shutil.rmtree("n")
        self.assertIn("Later bans", ok("node", "restore", "monday", "second"))
        self.start("n", trust={new_key("stranger"): 0}).stop()
        self.assertIn("belongs to another node", ok("node", "restore", "monday", "third"))
        self.assert_refused("belongs to another node", "node", "restore", "monday", "fourth", "--bans-from", "n")
        self.assertFalse(os.path.exists("fourth"))


if __name__ == "__main__":
    unittest.main()
