#!/usr/bin/env python3
"""Stored files outlast a lost disk, an expulsion and a wrong clock. Usage: lasting_files.py HANSE OTHER_CLOCK"""
import json
import os
import shutil
import socket
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path

from scenario_kit import HANSE, Case, main

OTHER_CLOCK = os.path.abspath(sys.argv.pop(2))
DAY_S = 86_400


class LastingFiles(Case):
    def setUp(self):
        super().setUp()
        self.assertTrue(os.path.exists(OTHER_CLOCK))  # the loader would only warn
        self.nodes = {}
        self.start_new("a")
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--out", "lab.json",
                  "--introducer", self.nodes["a"].ready["ticket"])
        self.on("a", "domain", "publish", "lab.json")

    def start_new(self, name, **config):
        with socket.create_server(("127.0.0.1", 0)) as free:  # the port stays over restarts
            address = f"tls://127.0.0.1:{free.getsockname()[1]}"
        self.nodes[name] = self.node(name, listen=[address], **config)

    def join(self, name, **config):
        self.start_new(name, **config)
        self.on(name, "domain", "join", "lab.json")
        return self.nodes[name].ready["identity"]

    def stop(self, name):
        self.nodes[name].terminate()
        self.nodes[name].wait()

    def restart(self, name, ahead_s=0):
        self.stop(name)
        self.nodes[name] = self.run_node(name, before=["env", f"LD_PRELOAD={OTHER_CLOCK}", f"CLOCK_AHEAD_S={ahead_s}"])

    def put(self, node, *options, size=50_000):
        Path("file").write_bytes(content := os.urandom(size))
        return self.on(node, "put", "file", *options).split()[0], content

    def check_has(self, node, file):
        self.on(node, "get", file[0], "-o", copy := os.urandom(8).hex())
        self.assertEqual(Path(copy).read_bytes(), file[1])

    def blocks_at(self, node):
        self.on(node, "block", "gc")
        return sorted(self.on(node, "--json", "block", "ls").splitlines())

    def restore(self, name, backup):
        self.stop(name)
        shutil.rmtree(name)
        self.assertNotIn("Stored files", self.call(HANSE, "node", "restore", backup, name))
        self.nodes[name] = self.run_node(name)

    def test_the_backup_of_a_running_node_has_its_puts_and_the_replicas_that_it_holds(self):
        self.join("b")
        files = [self.put("a", size=700_000), self.put("a", "--lease", "1w"), self.put("b", "--replicas", "1")]
        self.stop("b")
        before = self.blocks_at("a")
        self.on("a", "node", "backup", "monday")
        self.call(HANSE, "node", "check", "monday")
        self.assertEqual([f.name for f in Path("monday").glob("*.db") if f.stat().st_mode & 0o77], [])
        self.assertEqual(list(Path("a/data").glob(".*")), [])
        self.restore("a", "monday")
        self.assertEqual(self.blocks_at("a"), before)
        for file in files:
            self.check_has("a", file)
        self.assertIn("removed 23 blocks", self.on("a", "remove", files[0][0]))

    def test_a_check_finds_a_changed_or_missing_file_in_a_backup(self):
        self.put("a")
        self.on("a", "node", "backup", "monday")
        with closing(sqlite3.connect("monday/blocks.db")) as db, db:
            db.execute("UPDATE bytes SET content = zeroblob(32768) WHERE id = 1")
        self.assertIn("1 damaged blocks", self.call(HANSE, "node", "check", "monday", status=1))
        self.call(HANSE, "node", "restore", "monday", "again", status=1)
        os.remove("monday/blocks.db")
        self.assertIn("blocks.db", self.call(HANSE, "node", "check", "monday", status=1))

    def test_a_damaged_block_is_reported_and_keeps_the_other_files_in_the_backup(self):
        self.put("a")
        sound = self.put("a")
        self.stop("a")
        with closing(sqlite3.connect("a/data/blocks.db")) as db, db:
            db.execute("UPDATE bytes SET content = zeroblob(32768) WHERE id = 1")
        self.restart("a")
        self.assertIn("lacks 1 blocks", self.on("a", "node", "backup", "monday"))
        self.restore("a", "monday")
        self.check_has("a", sound)

    def test_the_files_of_an_expelled_member_stay_until_an_operator_erases_them_by_force(self):
        supplier = self.join("supplier")
        invoice = self.put("supplier", "--replicas", "1")
        self.assertIn("still a member", self.on("a", "block", "erase", "lab", "--member", supplier, "--force", status=1))
        self.on("a", "domain", "expel", "lab", supplier)
        self.stop("supplier")
        self.restart("a")
        self.check_has("a", invoice)
        own = self.put("a")
        self.assertIn("--force", self.on("a", "block", "erase", "lab", "--member", supplier, status=1))
        self.assertIn("erased 3 blocks", self.on("a", "block", "erase", "lab", "--member", supplier, "--force"))
        self.check_has("a", own)

    def test_an_expulsion_erases_the_replicas_at_all_members_if_it_is_forced_to(self):
        self.join("b")
        thief = self.join("thief")
        self.until(lambda: "hanse:" not in self.on("thief", "put", "lab.json", "--replicas", "2", status=None))
        self.assertIn("--force", self.on("a", "domain", "expel", "lab", thief, "--erase-content", status=1))
        self.assertTrue(self.blocks_at("a") and self.blocks_at("b"))
        self.on("a", "domain", "expel", "lab", thief, "--erase-content", "--force")
        self.until(lambda: not self.blocks_at("a") and not self.blocks_at("b"))

    def test_a_drain_fails_until_another_member_has_the_files(self):
        b = self.join("b")
        file = self.put("b", "--replicas", "0")
        self.assertIn("only copy of files", self.on("b", "node", "drain", status=1))
        self.restart("b")
        self.until(lambda: "hanse:" not in self.on("a", "get", file[0], "--keep", "--from", b, status=None))
        self.until(lambda: "no replica" not in self.on("b", "node", "doctor", status=None))
        self.on("b", "node", "drain")
        self.check_has("a", file)

    def test_a_publisher_leaves_only_when_a_log_replica_has_its_events(self):
        self.join("b")
        self.on("a", "topic", "create", "--domain", "lab", "--name", "news")
        self.on("a", "topic", "keep", "news")
        self.until(lambda: '"has_disk"' in self.on("b", "--json", "topic", "show", "news", status=None))
        self.stop("a")
        self.on("b", "pub", "news", "--body", '["first"]')
        self.assertIn("1 events in the topic news", self.on("b", "domain", "leave", "lab", status=1))
        self.assertIn("1 events in the topic news", self.on("b", "node", "drain", status=1))
        self.restart("b")
        self.restart("a")
        self.until(lambda: "done" in self.on("b", "domain", "leave", "lab", status=None))
        self.join("c")
        self.assertIn("only full log of the topic news", self.on("a", "domain", "leave", "lab", status=1))
        self.on("a", "domain", "leave", "lab", "--force")

    def test_the_content_of_a_left_domain_stays_and_can_be_removed(self):
        self.join("b")
        first, second, _ = (self.put("b", "--replicas", "0") for _ in range(3))
        self.until(lambda: "hanse:" not in self.on("a", "put", "lab.json", "--replicas", "1", status=None))
        before = self.blocks_at("b")
        self.assertIn("domain leave", self.on("b", "block", "erase", "lab", "--force", status=1))
        self.assertIn("only copy of files", self.on("b", "domain", "leave", "lab", status=1))
        self.assertIn("only copy of files", self.on("b", "domain", "leave", "lab", "--force"))
        self.restart("b")
        self.until(lambda: json.loads(self.on("b", "--json", "domain", "status"))["domains"][0]["role"] == "outside")
        self.assertEqual(self.blocks_at("b"), before)
        self.assertIn("removed 3 blocks", self.on("b", "remove", first[0]))
        self.assertIn("removed 3 blocks", self.on("b", "remove", second[0], "--domain", "lab"))
        self.assertIn("--force", self.on("b", "block", "erase", "lab", status=1))
        self.on("b", "block", "erase", "lab", "--force")
        self.assertEqual(self.blocks_at("b"), [])

    def test_a_start_with_the_clock_years_ahead_deletes_no_file_and_no_event(self):
        leased = self.put("a", "--lease", "4w")
        self.on("a", "topic", "create", "--name", "news", "--domain", "lab")
        self.on("a", "topic", "keep", "news")
        self.on("a", "pub", "news", "--body", '["hello"]')
        before = self.blocks_at("a")
        for _ in range(2):
            self.restart("a", 730 * DAY_S)
            self.on("a", "remove", self.put("a")[0])
            time.sleep(1)
            self.assertEqual(self.blocks_at("a"), before)
        self.restart("a")
        self.check_has("a", leased)
        self.assertIn("hello", self.on("a", "sub", "news", "--history", "1", "--count", "1"))
        self.assertIn("removed 3 blocks", self.on("a", "remove", leased[0]))

    def test_nodes_that_were_off_for_a_month_clean_up_when_they_meet(self):
        self.join("b")
        self.put("a", "--lease", "1w")
        self.stop("b")
        self.restart("a", 30 * DAY_S)
        self.assertTrue(self.blocks_at("a"))
        self.restart("b", 30 * DAY_S)
        self.until(lambda: not self.blocks_at("a"))

    def test_a_temporary_node_leaves_a_replica_unless_it_is_told_not_to(self):
        self.join("job", temporary=True)
        self.put("job", "--replicas", "0")
        self.assertEqual(self.blocks_at("a"), [])
        result = self.put("job")
        self.stop("job")
        self.check_has("a", result)

    def await_members(self, count, *nodes):
        for node in nodes:
            self.until(lambda: json.loads(self.on(node, "--json", "block", "stat"))["domains"][0]["members"] == count)

    def test_the_files_of_temporary_nodes_go_to_a_lasting_member(self):
        jobs = "job1", "job2", "job3"
        for job in jobs:
            self.join(job, temporary=True)
        self.await_members(4, "a", *jobs)
        files = [self.put(job, *options) for job in jobs for options in [(), (), ("--replicas", "1")]]
        files.append(self.put("job1", "--replicas", "3"))  # a number counts any member
        for job in jobs:
            self.stop(job)
        for file in files:
            self.check_has("a", file)
        self.join("b")
        self.assertIn("files of the former member", self.on("a", "domain", "leave", "lab", status=1))

    def test_a_temporary_node_confirms_no_put_while_the_lasting_member_is_away(self):
        self.join("job1", temporary=True)
        self.join("job2", temporary=True)
        self.await_members(3, "job1", "job2")
        self.stop("a")
        Path("file").write_text("a result")
        self.assertIn("no lasting disk", self.on("job1", "put", "file", status=1))
        self.assertEqual(self.blocks_at("job2"), [])
        self.on("job1", "put", "file", "--replicas", "1")

    def test_a_file_outlives_a_member_that_stops_or_leaves_at_once(self):
        self.join("b")
        self.join("c")
        self.await_members(3, "a", "b", "c")
        files = [self.put("b"), self.put("b")]
        self.stop("b")
        files += [self.put("a"), self.put("c"), self.put("c")]
        for file in files[:2]:
            self.check_has("a", file)
        self.on("c", "domain", "leave", "lab")
        self.stop("c")
        for file in files[2:]:
            self.check_has("a", file)

    def test_doctor_names_a_file_until_a_lasting_member_has_room_for_it(self):
        self.join("job", temporary=True)
        self.join("small", blocks={"quota_bytes": 1 << 20})
        self.await_members(3, "a", "small")
        file = self.put("a", size=1_500_000)
        self.assertIn(file[0][13:29], self.on("a", "node", "doctor"))
        self.assertIn("only copy of files", self.on("a", "domain", "leave", "lab", status=1))
        self.assertEqual(self.blocks_at("job"), [])
        self.join("large")
        self.until(lambda: "no replica" not in self.on("a", "node", "doctor"))
        self.stop("a")
        self.check_has("large", file)

    def test_the_body_of_a_large_event_is_no_file_that_keeps_its_publisher_from_leaving(self):
        self.join("b")
        self.on("b", "topic", "create", "--domain", "lab", "--name", "news")
        self.on("b", "pub", "news", "--stdin", input=json.dumps(["x" * 2_000_000]))
        self.assertEqual(self.blocks_at("b"), [])
        self.on("b", "domain", "leave", "lab")

    def test_the_node_refuses_a_put_whose_replica_finds_no_room(self):
        self.join("b", blocks={"quota_bytes": 1 << 20})
        Path("file").write_bytes(os.urandom(1_500_000))
        with socket.socket(socket.AF_UNIX) as control, open("file", "rb") as file:
            control.connect("a/data/control.sock")
            socket.send_fds(control, [b'{"command": "content_put", "replicas": 1}\n'], [file.fileno()])
            answer = next(line for line in control.makefile() if "spread_blocks" not in line)
        self.assertRegex(answer, r"threshold_not_met")
        self.assertRegex(answer, r"at 0 of 1 other members.*urn:eris:")


main()
