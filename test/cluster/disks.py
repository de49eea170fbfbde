#!/usr/bin/env python3
"""Nodes on disks that are nearly full, and keys and backups on file systems that lack something.

Usage: disks.py HANSE ODD_DISK OddFileSystems|FullDisks. The second mounts disks, and is skipped without the right to do so.
HANSE_FREE_KIB="0 4 8" chooses other levels of free room.
"""
import contextlib
import errno
import json
import os
import shutil
import sqlite3
import subprocess
import sys
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, enter_namespaces, main, node_process

if "OddFileSystems" not in " ".join(sys.argv[3:]):
    enter_namespaces()
ODD_DISK = os.path.abspath(sys.argv.pop(2))
MIB = 1 << 20
FREE_KIB = [int(level) for level in os.environ.get("HANSE_FREE_KIB", "0 16 64 512 4096").split()]


class OddFileSystems(Case):
    def lack(self, what):
        self.env.update(LD_PRELOAD=ODD_DISK, HANSE_DISK_LACKS=what, ASAN_OPTIONS="verify_asan_link_order=0")

    def test_a_key_is_made_without_hard_links_and_replaces_no_other(self):
        for lacks in ("links", "links noreplace"):
            self.lack(lacks)
            os.mkdir(lacks)
            key = Path(lacks, "owner.key")
            self.call(HANSE, "id", "new", "--no-passphrase", "--out", key)
            first = key.read_bytes()
            self.call(HANSE, "id", "show", key)
            self.assertIn("exists", self.call(HANSE, "id", "new", "--no-passphrase", "--out", key, status=1))
            self.assertEqual((key.read_bytes(), os.listdir(lacks)), (first, ["owner.key"]))

    def test_backups_and_exports_work_without_hard_links_and_synced_folders(self):
        self.lack("links noreplace dirsync")
        self.node("a")
        for name in ("leaves", "goes"):
            self.on("a", "engine", "spawn", name, "--type", "echo")
        self.on("a", "engine", "export", "leaves", "--out", "leaves.engine")
        self.on("a", "engine", "import", "leaves.engine")
        self.on("a", "engine", "delete", "goes")
        self.on("a", "node", "backup", "monday")
        self.lack("links noreplace dirsync locks")
        self.call(HANSE, "node", "check", "monday")
        self.call(HANSE, "node", "restore", "monday", "b")
        self.assertEqual(Path("b/node.key").read_bytes(), Path("a/node.key").read_bytes())

    def test_a_data_directory_without_sockets_needs_a_control_socket_elsewhere(self):
        self.lack("sockets")
        os.mkdir("share")
        self.make_node("a", data_dir=str(self.work / "share/data"))
        self.assertIn("cannot hold sockets", self.call(HANSE, "node", "run", "a", status=1))
        self.make_node("b", data_dir=str(self.work / "share/other"), control_socket="data/control.sock")
        self.run_node("b", stderr=subprocess.DEVNULL)
        self.assertTrue(self.echoes("b", "b"))

    def test_a_data_directory_without_locks_is_refused_by_that_name_and_gets_no_data(self):
        self.make_node("a")
        self.lack("locks")
        self.assertIn("has no locks", self.call(HANSE, "node", "run", "a", status=1))
        self.assertEqual([file for file in Path("a/data").rglob("*") if file.is_file() and file.stat().st_size], [])

    def test_a_node_runs_without_synced_folders_and_its_crashed_data_is_checked_without_locks(self):
        self.lack("dirsync")
        node = self.node("a")
        self.on("a", "engine", "spawn", "late", "--type", "echo")
        node.kill()
        node.wait()
        self.lack("locks")
        self.call(HANSE, "node", "check", "a")
        self.lack("dirsync")
        self.run_node("a")
        self.assertIn("late", self.on("a", "engine", "list"))


class FullDisks(Case):
    def setUp(self):
        super().setUp()
        os.mkdir("disk")
        self.mount("-t", "tmpfs", "-o", "size=64m", "tmpfs", str(self.work / "disk"))
        self.env["SQLITE_TMPDIR"] = str(self.work / "disk")

    @staticmethod
    def leave_free(room):
        Path("disk/ballast").unlink(missing_ok=True)
        with open("disk/ballast", "wb") as ballast:
            size = 0
            while (spare := shutil.disk_usage("disk").free - room) > 0:
                try:
                    os.posix_fallocate(ballast.fileno(), size, spare)
                    size += spare
                except OSError as failure:
                    if failure.errno != errno.ENOSPC:  # otherwise the node has written since the room was measured
                        raise

    def fill(self, turns, status=0):
        """Lets the durable engine "box" store half a megabyte in each turn."""
        self.call(sys.executable, "-B", "-c", FILL_ENGINE, ROOT / "apps/python", str(turns), status=status)

    @staticmethod
    def database():
        return contextlib.closing(sqlite3.connect("disk/a/data/node.db", isolation_level=None))

    def start_and_stop(self):
        """Returns whether the node has started, and its log."""
        with open("log", "w") as log:
            process, ready = node_process.run_node([HANSE], "disk/a/config.json", env=self.env, stderr=log)
        process.terminate()
        process.communicate()
        return "ticket" in (ready or {}), json.dumps(ready) + Path("log").read_text()

    def test_deleting_an_engine_frees_a_disk_that_has_two_mebibytes_left(self):
        node = self.node("a", data_dir=str(self.work / "disk/data"), control_socket="data/control.sock")
        self.fill(32)
        node.terminate()
        node.wait()
        node = self.run_node("a")
        self.leave_free(2 * MIB)
        self.on("a", "engine", "delete", "box")
        self.assertGreater(shutil.disk_usage("disk").free, 12 * MIB)
        self.assertTrue(self.echoes("a", "a"))

    def test_deleting_an_engine_takes_the_reserve_when_nothing_is_left(self):
        self.node("a", data_dir=str(self.work / "disk/data"), control_socket="data/control.sock")
        self.fill(32)
        self.leave_free(0)
        self.on("a", "engine", "delete", "box")
        self.assertGreater(shutil.disk_usage("disk").free, 6 * MIB)
        self.assertTrue(self.echoes("a", "a"))

    def test_a_node_that_has_filled_its_disk_starts_again_and_can_delete_the_engine(self):
        node = self.node("a", data_dir=str(self.work / "disk/data"), control_socket="data/control.sock", log={"level": "quiet"})
        self.leave_free(24 * MIB)
        self.fill(100, status=1)
        node.wait(100)
        self.assertLess(shutil.disk_usage("disk").free, MIB)
        self.run_node("a")
        self.on("a", "engine", "delete", "box")
        self.assertGreater(shutil.disk_usage("disk").free, 6 * MIB)
        self.assertTrue(self.echoes("a", "a"))

    def test_a_read_only_snapshot_of_a_crashed_node_is_checked_with_its_last_commits(self):
        node = self.node("a", data_dir=str(self.work / "disk/data"), control_socket="data/control.sock")
        self.fill(2)
        node.kill()
        node.wait()
        self.assertGreater(os.path.getsize("disk/data/node.db-wal"), MIB // 2)
        writable = self.call(HANSE, "--json", "node", "check", "disk/data")
        self.call("mount", "-o", "remount,ro", "disk")
        self.assertEqual(self.call(HANSE, "--json", "node", "check", "disk/data"), writable)
        self.assertGreater(json.loads(writable)["records"], 10)

    def test_at_every_level_of_free_room_a_command_fails_or_keeps_its_promise(self):
        self.prepare_node()
        confirmed = []  # the command that asks for something which was confirmed, and a part of its answer
        for kib in FREE_KIB:
            failed = []
            for name, (command, *proof) in self.commands_that_write(f"k{kib}").items():
                self.leave_free(kib << 10)
                done = subprocess.run([HANSE, "--socket", "a/data/control.sock", *command.split()], env=self.env, text=True,
                                      capture_output=True, timeout=100, check=False)
                self.assertIn(done.returncode, (0, 1), f"{command}: {done.stderr}")
                if done.returncode == 0 and proof:
                    confirmed.append((proof[0].replace("OUTPUT", done.stdout.partition("\n")[0]), proof[1]))
                elif done.returncode != 0:
                    failed.append((name, done.stderr))
                    self.assertTrue(done.stderr.strip(), f"{command} fails in silence")
                    self.restart_with_room()
                    if name == "engine restore":  # it has begun to replace the data, so it must be repeated
                        self.on("a", *command.split())
            print(f"{kib} KiB free; failed:", ", ".join(name for name, _ in failed) or "nothing", flush=True)
            self.assertTrue(kib < 4096 or not failed, failed)
            self.restart_with_room()
            for question, answer in confirmed:
                self.assertIn(answer, self.on("a", *question.split()), f"lost with {kib} KiB free: {question}")
            self.assertIn("0/4", self.on("a", "engine", "keys", "box"))
        self.running.kill()
        self.running.wait()
        self.call(HANSE, "node", "check", "disk/data")

    def prepare_node(self):
        """Starts a node with a domain and a durable engine."""
        self.running = self.node("a", data_dir=str(self.work / "disk/data"), control_socket="data/control.sock", log={"level": "quiet"})
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--introducer", self.running.ready["ticket"], "--out", "lab.json")
        self.on("a", "domain", "publish", "lab.json")
        self.until(lambda: '"members": 1' in self.on("a", "--json", "domain", "status"))
        self.fill(1)
        self.on("a", "node", "backup", "monday")
        self.node("b")  # its data_dir lies wherever it is restored
        self.on("b", "node", "backup", "portable")

    def commands_that_write(self, name):
        """Makes what the commands need, and returns them. Some come with a question, and a part of the answer once they have succeeded."""
        for engine in ("stops", "goes", "leaves", "comes"):
            self.on("a", "engine", "spawn", f"{name}-{engine}", "--type", "echo")
        self.on("a", "engine", "export", f"{name}-comes", "--out", f"{name}.engine")
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", f"{name}.key")
        Path("new").write_text(f"new {name} " * 3000)
        Path("old").write_text(f"old {name} " * 3000)
        old = self.on("a", "put", "old", "--replicas", "0").split()[0]
        self.on("a", "domain", "set", "lab", f"old-{name}", "x")
        self.make_node(f"{name}-peer")
        peer = self.run_node(f"{name}-peer", stderr=subprocess.DEVNULL)
        peer.kill()
        return {"id new": (f"id new --no-passphrase --out disk/{name}.key", f"id show disk/{name}.key", "hk1"),
                "node init": (f"node init disk/{name} --no-passphrase", f"id show disk/{name}/node.key", "hk1"),
                "domain psk": (f"domain psk --out disk/{name}.psk",),
                "domain create": (f"domain create --owner lab.key --name {name} --introducer {self.running.ready['ticket']} --out disk/{name}.json",
                                  f"domain show disk/{name}.json", name),
                "spawn": (f"engine spawn {name}-new --type echo", "engine list", f"{name}-new"),
                "stop": (f"engine stop {name}-stops", "engine list", f"{name}-stops"),
                "delete": (f"engine delete {name}-goes",),
                "export": (f"engine export {name}-leaves --out disk/{name}.engine",),
                "import": (f"engine import {name}.engine", "engine list", f"{name}-comes"),
                "engine restore": ("engine restore box --from monday",),
                "add": (f"add {peer.ready['ticket']}", "peers", f"{name}-peer"),
                "trust": (f"trust {peer.ready['identity']} 7",),
                "set": (f"domain set lab {name} value-{name}", f"domain get lab {name}", f"value-{name}"),
                "erase": (f"domain erase lab old-{name}",),
                "topic": (f"topic create --key {name}.key --domain lab --name news-{name}", "topic list", f"news-{name}"),
                "put": ("put new --replicas 0", "get OUTPUT -o -", f"new {name} " * 3000),
                "get": (f"get {old} -o disk/{name}.txt",),
                "remove": (f"remove {old}",),
                "gc": ("block gc",),
                "send": ('send a/e --protocol echo/1.0 --body ["hi"] --expect-reply --reliable',),
                "backup": (f"node backup disk/{name}.backup", f"node check disk/{name}.backup", ""),
                "restore": (f"node restore portable disk/{name}.restored", f"node check disk/{name}.restored", "")}

    def restart_with_room(self):
        """Kills the node unless it has stopped by itself, starts it on the full disk, and only then makes room."""
        self.running.kill()
        self.running.wait()
        self.running = self.run_node("a", stderr=subprocess.DEVNULL)
        Path("disk/ballast").unlink(missing_ok=True)
        self.on("a", "domain", "set", "lab", "restarts", str(self.running.pid))  # a commit fills the reserve again

    def test_a_migration_completes_or_leaves_the_old_data_as_it_was(self):
        for key_size, value_size in ((8, 400), (300, 520)):  # long keys of large values make the new file much larger
            shutil.rmtree("disk/a", ignore_errors=True)
            Path("disk/ballast").unlink(missing_ok=True)
            rows = self.unpack_node_of_0_3(key_size, value_size)
            old = Path("disk/a/data/node.db").read_bytes()
            for times in (0, 0.1, 0.5, 1, 1.5, 2, 2.2, 2.4, 2.6, 2.8, 3, 3.5, 4, 5, 6):
                self.leave_free(int(times * len(old)))
                has_started, said = self.start_and_stop()
                if has_started:
                    break
                self.assertRegex(said, "its migration needs|disk is full")
                self.assertTrue(Path("disk/a/data/node.db").read_bytes() == old, f"node.db has changed at {times}")
            self.assertTrue(has_started, said)
            self.assertTrue(times <= 3 or key_size == 300, "the room that CHANGELOG.md names is too small")
            self.assertTrue(self.start_and_stop()[0])
            with self.database() as db:
                self.assertEqual(db.execute("SELECT count(*) FROM entry WHERE instr(name, CAST('vkey/' AS BLOB))").fetchone(), (rows,))

    def unpack_node_of_0_3(self, key_size, value_size):
        """Adds rows of a stopped engine to the node's database, and returns their number."""
        os.mkdir("disk/a", 0o700)
        self.call("tar", "--no-same-owner", "--strip-components=1", "-C", "disk/a", "-xpf", ROOT / "test/released/data-0.3.tar.gz", "a")
        file = Path("disk/a/config.json")
        file.write_text(json.dumps({**json.loads(file.read_text()), "listen": ["tls://127.0.0.1:0"], "plugins": []}))
        owner = bytes.fromhex("018a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c")
        keys = [owner + b"vkey/" + str(i).zfill(key_size).encode() for i in range(5 * MIB // (key_size + value_size))]
        with self.database() as db:
            db.execute("BEGIN")
            db.executemany("INSERT INTO entry VALUES('state', ?, ?)", ((key, b"v" * value_size) for key in keys))
            db.execute("COMMIT")
        return len(keys)


FILL_ENGINE = """
import asyncio, sys
sys.path.insert(0, sys.argv[1])
import hanse

class Box:
    def __init__(self, context):
        self.store = context.store

    def fill(self, caller, turn):
        for i in range(5):
            self.store[f"{turn}/{i}"] = bytes(100_000)

async def main():
    async with hanse.connect("disk/data/client.sock", reconnect=0) as node:
        box = node.remote(await node.durable_engine("box/1.0", name="box")(Box), reliable=True)
        for turn in range(int(sys.argv[2])):
            await box.fill(turn)

asyncio.run(main())
"""

if __name__ == "__main__":
    main()
