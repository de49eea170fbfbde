"""An engine's data stays with it, whatever its operator does. Usage: engine_data.py HANSE BANK_PLUGIN CRASH_AT_SYNC"""

import contextlib
import itertools
import json
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
import time
import unittest
from pathlib import Path

from scenario_kit import Case, until  # it finds node_process
from node_process import NodeProcess, Refusal

PROGRAM, PLUGIN, CRASH_AT_SYNC = (Path(sys.argv.pop(1)).resolve() for _ in range(3))


class EngineData(Case):
    def setUp(self):
        super().setUp()
        self.folder = self.work
        self.numbers = itertools.count(1)
        self.file = self.folder / "ann.engine"

    def node(self, name, **settings):
        node = NodeProcess(PROGRAM, self.folder / name, **{"plugins": [str(PLUGIN)], **settings})
        node.environment = {**os.environ, "LD_PRELOAD": str(CRASH_AT_SYNC), "CRASH_AT_SYNC": str(node.folder / "syncs"),
                            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
        self.addCleanup(node.kill)
        node.start()
        return node

    def shell(self, node, *words):
        return subprocess.run(node.command(*words), capture_output=True, text=True)

    def ok(self, node, *words):
        done = self.shell(node, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def refused(self, text, node, *words):
        done = self.shell(node, *words)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(text, done.stderr)

    def restart(self, *nodes):
        for node in nodes:
            node.kill()
            node.start()

    def open_account(self, node):
        """Ann's payee does not run, so she keeps an unsent message for each payment."""
        self.bob = node.ask("spawn_engine", name="bob", type="account")["identity"]
        self.ann = node.ask("spawn_engine", name="ann", type="account", peers={"bob": self.bob})["identity"]
        node.ask("spawn_engine", name="bob", type="account", peers={"ann": self.ann})
        self.bobs_file = self.folder / "bob.engine"
        node.ask("export_engine", engine="bob", file=str(self.bobs_file))
        self.paid = 0
        self.pay(node)

    def pay(self, node):
        node.ask("send", destination=self.ann, protocol="account/1.0", body=["transfer", next(self.numbers), "bob", 5],
                 reliable=True, expect_reply=True)
        self.paid += 5
        self.assertEqual(node.ask("engine_get", engine="ann", key="balance")["value"], 1_000_000 - self.paid)

    def assert_bob_gets_all(self, node):
        node.ask("import_engine", file=str(self.bobs_file))
        for _ in range(600):
            if node.values_of("bob").get("balance", 0) >= 1_000_000 + self.paid:
                break
            time.sleep(0.1)
        self.assertEqual(node.values_of("bob").get("balance"), 1_000_000 + self.paid)

    def crashes(self, node, syncs, action):
        """Runs `action`, and kills the node after so many syncs. Returns whether it had that many."""
        counter = node.folder / "syncs"
        counter.write_bytes(bytes(syncs))
        action()
        try:
            counter.unlink()
            node.ask("status")
            return False
        except (FileNotFoundError, Refusal):
            self.restart(node)
            return True

    def test_a_spawned_engine_starts_with_its_node_until_it_is_stopped(self):
        a = self.node("a")
        self.open_account(a)
        self.restart(a)
        self.pay(a)
        self.ok(a, "engine", "stop", "ann")
        self.restart(a)
        self.assertRegex(self.ok(a, "engine", "list"), r"ann +account +stopped")
        self.assertRegex(self.ok(a, "engine", "keys", "ann", "--prefix", "paid/"), r"bytes\n(paid/\d+ +1\n){2}$")
        self.assertEqual(self.ok(a, "engine", "get", "ann", "balance"), "999990\n")
        self.refused("has no value at bal", a, "engine", "get", "ann", "bal")
        self.refused("must first end the work", a, "engine", "spawn", "ann", "--type", "account", "--new-key")
        self.ok(a, "engine", "resume", "ann")
        self.pay(a)
        self.assertEqual(self.ok(a, "engine", "failed", "ann"), "no dead letters\n")
        self.assert_bob_gets_all(a)

    def test_an_engine_keeps_its_data_under_a_new_key(self):
        a = self.node("a")
        self.open_account(a)
        self.assert_bob_gets_all(a)
        until(lambda: self.shell(a, "engine", "rekey", "ann").returncode == 0)  # when bob has acknowledged
        self.restart(a)
        self.assertNotIn(self.ann, self.ok(a, "--json", "engine", "list"))
        self.assertEqual(self.ok(a, "engine", "get", "ann", "balance"), "999995\n")

    def test_a_deleted_engine_leaves_nothing(self):
        a = self.node("a", engines=[{"name": "echo", "type": "echo"}])
        self.open_account(a)
        self.refused("the only copy of undelivered messages", a, "engine", "delete", "ann")
        self.ok(a, "engine", "delete", "ann", "--force")
        self.restart(a)
        self.refused("no engine", a, "engine", "keys", self.ann)
        self.assertEqual([*a.data.glob(f"engines/{self.ann}*"), *a.data.glob("engines/ann*")], [])
        self.assertNotEqual(a.ask("spawn_engine", name="ann", type="account")["identity"], self.ann)
        self.refused("the configuration names echo", a, "engine", "delete", "echo")

    def test_a_node_starts_without_the_plug_in_of_a_spawned_engine(self):
        a = self.node("a")
        self.open_account(a)
        a.settings["plugins"] = []
        self.restart(a)
        self.assertEqual(a.state_of("ann"), "stopped")
        self.assertIn("no engine type is called account", (a.folder / "log").read_text())

    def test_a_node_starts_without_the_engines_whose_constructors_throw(self) -> None:
        timetable = self.folder / "timetable"
        timetable.touch()
        needs = {"file": str(timetable)}
        configured = [{"name": f"configured-{kind}", "type": f"{kind}_reader", "parameters": needs} for kind in ("plain", "durable")]
        a = self.node("a", plugins=[str(PLUGIN.with_name("family.so"))], engines=configured)
        for kind in "plain", "durable":
            a.ask("spawn_engine", name=f"spawned-{kind}", type=f"{kind}_reader", parameters=needs)
        names = [f"{how}-{kind}" for how in ("configured", "spawned") for kind in ("plain", "durable")]
        until(lambda: all(a.values_of(name) == {"starts": 1} for name in names if "durable" in name))

        def doctor_names(name: str) -> bool:
            finding = f"{name} could not start: engine_error: the engine's constructor threw: the timetable is missing"
            return finding in " ".join(self.shell(a, "node", "doctor").stdout.split())

        timetable.unlink()
        a.ask("send", destination="spawned-durable", protocol="family/1.0", body=["the node constructs it again"])
        until(lambda: doctor_names("spawned-durable"))
        self.restart(a)
        for name in names:
            self.assertEqual(a.state_of(name), "stopped")
            self.assertTrue(doctor_names(name), name)
        timetable.touch()
        for name in names:
            self.ok(a, "engine", "resume", name)
            self.assertFalse(doctor_names(name), name)
        until(lambda: all(a.values_of(name) == {"starts": 2} for name in names if "durable" in name))

    def test_doctor_names_a_plain_engine_that_an_exception_has_ended_and_its_remedy_works(self) -> None:
        reader = {"name": "reader", "type": "plain_reader", "parameters": {"file": __file__}}
        a = self.node("a", plugins=[str(PLUGIN.with_name("family.so"))], engines=[reader])
        said = self.shell(a, "--json", "send", "reader", "--protocol", "family/1.0", "--body", '["boom"]', "--expect-reply")
        self.assertEqual(json.loads(said.stdout)["error"]["outcome"], "failed")
        self.assertNotIn("message(", said.stderr)
        until(lambda: a.state_of("reader") == "stopped")
        found = self.shell(a, "node", "doctor", "--strict")
        self.assertNotEqual(found.returncode, 0)
        self.assertRegex(found.stdout, r"(?s)reader has failed.*boom.*hanse\s+engine\s+resume\s+reader")
        self.ok(a, "engine", "resume", "reader")
        self.assertNotIn("has failed", self.ok(a, "node", "doctor"))

    def test_an_engine_whose_constructor_throws_fails_a_scenario(self) -> None:
        engine = {"name": "r", "type": "plain_reader", "parameters": {"file": str(self.folder / "missing")}}
        scenario = {"defaults": {"config": {"plugins": [str(PLUGIN.with_name("family.so"))]}}, "steps": [{"do": "add"}],
                    "nodes": [{"name": "a", "engines": [engine]}, {"name": "b"}]}
        file = self.folder / "scenario.json"
        file.write_text(json.dumps(scenario))
        for runner in "sim", "cluster":
            done = subprocess.run([PROGRAM, runner, "run", file], capture_output=True, text=True)
            self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
            self.assertIn("the timetable is missing", done.stdout + done.stderr)

    def test_a_backup_has_values_and_unsent_messages(self):
        a = self.node("a")
        self.open_account(a)
        self.ok(a, "node", "backup", self.folder / "saved")
        a.kill()
        a.folder.rename(self.folder / "lost")
        self.ok(a, "node", "restore", self.folder / "saved", a.folder)
        a.start()
        self.pay(a)
        self.assert_bob_gets_all(a)

    def test_drain_moves_engines_beside_those_of_the_same_name(self):
        a, b = (self.node(name, engines=[{"name": "echo", "type": "echo"}]) for name in "ab")
        self.open_account(a)
        self.ok(a, "node", "drain", "--to", b.socket)
        self.restart(a, b)
        self.assertEqual([a.state_of("echo"), a.state_of("ann")], ["moved away", ""])
        self.assertEqual(sorted(e["name"] for e in b.ask("stored_engines")["engines"] if e["state"] == "running"),
                         ["ann", "echo", "echo"])
        self.pay(b)
        self.assert_bob_gets_all(b)

    def test_an_engine_that_the_other_node_refuses_runs_on(self):
        a, b = self.node("a"), self.node("b", plugins=[])
        self.open_account(a)
        self.refused("no engine type is called account", a, "engine", "move", "ann", "--to", b.socket)
        self.refused("on that node already", a, "engine", "move", "ann", "--to", a.socket)
        self.refused("No such file", a, "engine", "export", "ann", "--out", self.folder / "nowhere/ann")
        self.pay(a)
        self.ok(a, "engine", "export", "ann", "--out", self.file)
        self.refused("no engine type is called account", b, "engine", "import", self.file)
        self.restart(b)
        self.assertEqual(b.state_of("ann"), "")
        self.ok(a, "engine", "import", self.file)
        self.pay(a)

    def test_damaged_and_outdated_files_are_refused(self):
        a, b = self.node("a"), self.node("b")
        self.open_account(a)
        self.ok(a, "engine", "export", "ann", "--out", self.file)
        whole = self.file.read_bytes()
        for text, content in ("incomplete", whole[:-37]), ("damaged", whole[:-90] + bytes([whole[-90] ^ 1]) + whole[-89:]):
            self.file.write_bytes(content)
            self.refused(text, b, "engine", "import", self.file)
            self.refused("no engine", b, "engine", "keys", "ann")
        self.file.write_bytes(whole)
        self.ok(b, "engine", "import", self.file)
        self.assertFalse(self.file.exists())
        self.ok(b, "engine", "move", "ann", "--to", a.socket)
        self.file.write_bytes(whole)
        self.refused("out of date", b, "engine", "import", self.file)
        self.refused("on this node already", a, "engine", "import", self.file)

    def test_an_encrypted_export_needs_its_passphrase(self):
        right, wrong = self.folder / "right", self.folder / "wrong"
        for file in right, wrong:
            file.write_text(file.name)
            file.chmod(0o600)
        a, b = self.node("a"), self.node("b")
        self.open_account(a)
        a.ask("spawn_engine", name="sums", type="calculator")
        for name in "sums", "ann":  # without and with data
            self.ok(a, "engine", "export", name, "--out", self.file, "--passphrase-file", right)
            head = json.loads(self.file.read_bytes().splitlines()[0])
            self.assertNotIn("seed", head)
            self.assertIn("BEGIN ENCRYPTED PRIVATE KEY", head["key"])
            self.refused("another passphrase", b, "engine", "import", self.file, "--passphrase-file", wrong)
            self.ok(b, "engine", "import", self.file, "--passphrase-file", right)
            self.assertEqual(b.state_of(name), "running")
        b.ask("export_engine", engine="ann", file=str(self.file), passphrase=b"right".hex())
        with self.assertRaisesRegex(Refusal, "wrong_passphrase"):
            a.ask("import_engine", file=str(self.file))
        a.ask("import_engine", file=str(self.file), passphrase=b"right".hex())
        self.pay(a)

    def test_an_export_keeps_the_passphrase_of_its_node(self):
        secret = self.folder / "secret"
        secret.write_text("secret")
        secret.chmod(0o600)
        key = self.folder / "locked.key"
        subprocess.run([PROGRAM, "id", "new", "--out", key, "--passphrase-file", secret], check=True, stdout=subprocess.DEVNULL)
        a = self.node("a", key_file=str(key), passphrase_file=str(secret))
        a.ask("spawn_engine", name="sums", type="calculator")
        b = self.node("b")
        self.ok(a, "engine", "export", "sums", "--out", self.file)
        self.assertNotIn("seed", json.loads(self.file.read_text()))
        self.ok(a, "engine", "import", self.file, "--passphrase-file", secret)
        a.ask("export_engine", engine="sums", file=str(self.file))
        with self.assertRaisesRegex(Refusal, "wrong_passphrase"):
            b.ask("import_engine", file=str(self.file))
        self.ok(a, "engine", "import", self.file, "--passphrase-file", secret)

        # The command was interrupted after it had written the file.
        self.file.write_text(json.dumps(a.ask("export_engine", engine="sums", to="file")["encrypted"]))
        self.ok(a, "engine", "export", "sums", "--out", self.file)
        self.ok(b, "engine", "import", self.file, "--passphrase-file", secret)
        self.assertEqual([a.state_of("sums"), b.state_of("sums")], ["", "running"])

    def test_an_engine_on_its_way_needs_force_to_run_again(self):
        a, b, c = map(self.node, "abc")
        self.open_account(a)
        a.ask("export_engine", engine="ann", to=b.identity)
        self.restart(a)
        for words in ("resume", "ann"), ("move", "ann", "--to", c.socket), ("spawn", "ann", "--type", "account"):
            self.refused(f"on its way to the node {b.identity}", a, "engine", *words)
        self.ok(a, "engine", "resume", "ann", "--force")
        self.pay(a)

    def test_a_move_can_be_repeated_after_its_target_has_cancelled_it(self):
        a, b = self.node("a"), self.node("b")
        self.open_account(a)
        b.ask("cancel_import", engine=a.ask("export_engine", engine="ann", to=b.identity)["engine"])
        self.restart(a)
        self.ok(a, "engine", "move", "ann", "--to", b.socket)
        self.assertEqual([a.state_of("ann"), b.state_of("ann")], ["", "running"])

    def test_files_of_release_0_2_keep_an_engine_where_it_is(self):
        a, b = self.node("a", engines=[{"name": "sums", "type": "calculator"}]), self.node("b")
        key = a.data / "engines/sums.key"
        shutil.copy(key, self.folder)
        exported = a.ask("export_engine", engine="sums", to=b.identity)["engine"]
        a.ask("finish_export", engine=exported)
        shutil.move(self.folder / key.name, key)  # release 0.2 has left it there
        key.with_suffix(".key.moved").unlink()
        earlier = {key: exported[key] for key in ("hanse-engine", "identity", "seed", "name", "type", "parameters", "advert_version")}
        (a.data / f"engines/{exported['identity']}.json").unlink()
        (a.data / "engines/sums.exported").write_text(json.dumps(earlier))
        (b.data / "engines/sums.engine.json").write_text(json.dumps(earlier))
        for _ in range(2):
            self.restart(a, b)
            self.assertEqual([a.state_of("sums"), b.state_of("sums")], ["moved away", "running"])
            (a.data / "engines/sums.exported").unlink(missing_ok=True)

    def test_an_engine_without_data_runs_on_after_each_move_that_is_refused(self):
        a, b = self.node("a"), self.node("b")
        a.ask("spawn_engine", name="sums", type="calculator")
        for _ in range(10):
            a.ask("import_engine", engine=a.ask("export_engine", engine="sums", to=b.identity)["engine"])
        self.assertEqual(a.ask("send", destination="sums", protocol="calculator/1.0", body=["add", 3, 4], expect_reply=True)["reply"], [7])

    def test_a_plain_engine_takes_its_idempotency_keys_along(self):
        a, b, c = map(self.node, "abc")
        for other in b, c:
            a.ask("add", ticket=other.ticket)
            other.ask("add", ticket=a.ticket)
        sums = a.ask("spawn_engine", name="sums", type="calculator")["identity"]

        def add(key, *numbers):
            return a.ask("send", destination=sums, protocol="calculator/1.0", body=["add", *numbers], expect_reply=True,
                         caller="till", idempotency_key=key)["reply"]

        def assert_remembers(*keys):
            for key in keys:
                self.assertRaisesRegex(Refusal, "used for another request", add, key, 0, 0)
                self.assertEqual(add(key, 3, 4), [7])

        add(1, 3, 4)
        self.ok(a, "engine", "move", "sums", "--to", b.socket)
        until(lambda: any(e["identity"] == sums and e["node"] == b.identity for e in a.ask("engines")["engines"]))
        assert_remembers(1)
        add(2, 3, 4)
        self.ok(b, "engine", "export", "sums", "--out", self.file)
        self.ok(c, "engine", "import", self.file)
        until(lambda: any(e["identity"] == sums and e["node"] == c.identity for e in a.ask("engines")["engines"]))
        assert_remembers(1, 2)
        add(3, 3, 4)
        self.ok(c, "engine", "move", "sums", "--to", a.socket)
        self.restart(a)
        assert_remembers(1, 2, 3)

    def test_raft_as_a_plug_in_keeps_a_value_when_all_its_nodes_are_killed(self):
        nodes = [self.node(name, plugins=[str(PLUGIN.with_name("raft.so"))]) for name in "abc"]
        for one, other in itertools.permutations(nodes, 2):
            one.ask("add", ticket=other.ticket)
        peers = {}
        for node in nodes:
            key = node.data / "engines/raft.key"
            peers[node.name] = json.loads(self.ok(node, "--json", "id", "new", "--no-passphrase", "--out", key))["identity"]
        for node in nodes:
            node.ask("spawn_engine", name="raft", type="raft", peers=peers)

        def ask(node, *body):
            for _ in range(300):
                with contextlib.suppress(Refusal):
                    return node.ask("send", destination=peers[node.name], protocol="raft/1.0", body=body, expect_reply=True)["reply"]
                time.sleep(0.2)
            self.fail("the servers have no leader")

        self.assertEqual(ask(nodes[0], "put", "k", 7), [7])
        for node in nodes:
            node.kill()
        self.restart(*nodes)
        self.assertEqual([ask(node, "get", "k") for node in nodes], [[7]] * 3)
        self.assertRegex("".join((node.folder / "log").read_text() for node in nodes), r"name=leader term=\d")

    def test_a_crash_at_any_point_of_a_move_leaves_one_engine(self):
        source, target = self.node("a"), self.node("b")
        self.open_account(source)
        for side in range(2):
            for syncs in itertools.count():
                move = "engine", "move", self.ann, "--to", target.socket
                crashed = self.crashes((source, target)[side], syncs, lambda: self.shell(source, *move))
                self.assertIn((source.state_of("ann"), target.state_of("ann")),
                              [("running", ""), ("leaving", ""), ("leaving", "running"), ("", "running")])
                if source.state_of("ann"):
                    self.ok(source, *move)
                self.assertEqual(source.state_of("ann"), "")
                source, target = target, source
                self.pay(source)
                if not crashed:
                    self.assertGreater(syncs, 3)
                    break
        self.assert_bob_gets_all(source)

    def test_a_crash_at_any_point_of_an_export_or_import_leaves_the_engine_or_its_file(self):
        a = self.node("a")
        self.open_account(a)
        export, load = ("engine", "export", "ann", "--out", self.file), ("engine", "import", self.file)
        for words in export, load:
            for syncs in itertools.count():
                if words is load:
                    self.ok(a, *export)
                crashed = self.crashes(a, syncs, lambda: self.shell(a, *words))
                self.assertEqual(list(self.folder.glob(".*")), [])
                self.assertEqual(a.state_of("ann"), "" if self.file.exists() else "running")
                if self.file.exists():
                    self.ok(a, *load)
                self.pay(a)
                if not crashed:
                    self.assertGreater(syncs, 3)
                    break
        self.assert_bob_gets_all(a)

    def test_an_engine_stays_leaving_if_its_node_sees_no_trace_of_the_file(self):
        a = self.node("a")
        self.open_account(a)
        with self.assertRaisesRegex(Refusal, "must begin with .hanse-"):
            a.ask("export_engine", engine="ann", to="file", temporary=str(self.file))
        engine = a.ask("export_engine", engine="ann", to="file", temporary=str(self.folder / "unseen/.hanse-1"))["engine"]
        a.ask("name_export", engine=engine, file=str(self.folder / "unseen/ann"))
        self.restart(a)
        self.assertEqual(a.state_of("ann"), "leaving")
        self.ok(a, "engine", "export", "ann", "--out", self.file)
        self.ok(a, "engine", "import", self.file)
        self.pay(a)

    def test_a_child_is_backed_up_and_deleted_with_its_parent_and_keeps_it_from_moving(self):
        a, b = (self.node(name, plugins=[str(PLUGIN.with_name("family.so"))]) for name in "ab")

        def has_started(times):
            with contextlib.suppress(Refusal):
                return a.values_of("child") == {"starts": times}

        a.ask("spawn_engine", name="pat", type="parent")
        until(lambda: has_started(1))
        child = next(e["identity"] for e in a.ask("engines")["engines"] if e["name"] == "child")
        for words in ("move", "pat", "--to", b.socket), ("export", "pat", "--out", self.file):
            self.refused(f"has spawned the durable engine {child}", a, "engine", *words)
        self.assertEqual([a.state_of("pat"), b.state_of("pat")], ["running", ""])
        self.ok(a, "node", "backup", self.folder / "saved")
        a.kill()
        a.folder.rename(self.folder / "lost")
        self.ok(a, "node", "restore", self.folder / "saved", a.folder)
        a.start()
        until(lambda: has_started(2))
        self.ok(a, "engine", "restore", child, "--from", self.folder / "saved")
        self.assertEqual(a.values_of(child), {"starts": 1})
        self.restart(a)
        until(lambda: has_started(2))
        self.ok(a, "engine", "delete", "pat")
        self.assertEqual([e for e in a.ask("engines")["engines"] if e["local"]], [])
        self.refused("no engine", a, "engine", "keys", child)

    def test_a_copied_file_runs_only_if_it_takes_over(self):
        a, b = self.node("a"), self.node("b")
        b.ask("add", ticket=a.ticket)
        a.ask("add", ticket=b.ticket)
        self.open_account(a)
        self.ok(a, "engine", "export", "ann", "--out", self.file)
        copy = shutil.copy(self.file, self.folder / "copy")
        self.ok(a, "engine", "import", self.file)
        a.ask("send", destination=self.ann, protocol="account/1.0", body=["transfer", 0, "bob", 5], reliable=True, expect_reply=True)
        until(lambda: a.ask("engines")["engines"][0]["version"] in [e["version"] for e in b.ask("engines")["engines"]])
        self.refused(f"has a twin at the node {a.identity}", b, "engine", "import", copy)
        self.assertIn("has taken over as generation 400", self.shell(b, "engine", "import", copy, "--take-over").stderr)
        until(lambda: a.state_of("ann") == "stale")
        self.restart(a)
        self.refused("is out of date", a, "engine", "resume", "ann")
        self.assertIn("is out of date", self.ok(a, "node", "doctor"))
        self.pay(b)  # it knows nothing of the payment at a

    def test_a_key_is_only_where_its_engine_is(self):
        a, b = self.node("a", engines=[{"name": "sums", "type": "calculator"}]), self.node("b")
        self.open_account(a)
        sums = next(e["identity"] for e in a.ask("stored_engines")["engines"] if e["name"] == "sums")
        for source, target in (a, b), (b, a):
            for name in "ann", "sums":
                self.ok(source, "engine", "move", name, "--to", target.socket)
            self.restart(a, b)
            self.assertEqual([len(list(node.data.glob("engines/**/*.key"))) for node in (source, target)], [0, 2])
            self.assertEqual([target.state_of(self.ann), target.state_of(sums)], ["running", "running"])
        self.ok(a, "engine", "delete", "ann", "--force")
        self.assertEqual([key.name for key in a.data.glob("engines/**/*.key")], ["sums.key"])

    def test_the_command_opens_the_files_that_the_user_names(self):
        a = self.node("a")
        self.open_account(a)
        for words in ("node", "backup", "saved"), ("engine", "export", "ann", "--out", "ann.engine"), ("engine", "import", "ann.engine"):
            path = f"/proc/self/cwd/{words[-1]}"  # in the node's process, this leads elsewhere
            subprocess.run(a.command(*words[:-1], path), cwd=self.folder, check=True, stdout=subprocess.DEVNULL)
            self.assertEqual((self.folder / words[-1]).exists(), "import" not in words)
        self.pay(a)

    def test_a_damaged_row_stops_only_its_engine_which_a_backup_brings_back(self):
        a = self.node("a")
        self.open_account(a)
        a.ask("import_engine", file=str(self.bobs_file))
        self.ok(a, "node", "backup", self.folder / "saved")
        self.ok(a, "node", "stop")
        self.assertIn("nothing is damaged", self.ok(a, "node", "check", a.folder))
        file = a.data / "node.db"
        row = b"vbalance\xce" + (1_000_000 - 5).to_bytes(4, "big")
        file.write_bytes(file.read_bytes().replace(row, row[:-1] + b"\0"))
        self.assertIn(f"a damaged row of the engine {self.ann} (ann)", self.shell(a, "node", "check", a.folder).stdout)
        self.restart(a)
        self.refused(f"a damaged row of the engine {self.ann}", a, "engine", "get", "ann", "balance")
        self.refused(f"a damaged row of the engine {self.ann}", a, "node", "backup", self.folder / "later")
        self.assertEqual([*self.folder.glob("later"), *self.folder.glob(".*")], [])
        self.assertGreaterEqual(a.ask("send", destination="bob", protocol="account/1.0", body=["balance"], expect_reply=True)["reply"][0], 1_000_000)
        a.ask("spawn_engine", name="cy", type="account")
        self.refused("has no data of cy", a, "engine", "restore", "cy", "--from", self.folder / "saved")
        self.refused("no engine is called dee", a, "engine", "restore", "dee", "--from", self.folder / "saved")
        self.assertIn("is forgotten", self.shell(a, "engine", "restore", "ann", "--from", self.folder / "saved").stderr)
        self.pay(a)
        until(lambda: a.values_of("bob").get("balance") == 1_000_000 + self.paid)
        self.ok(a, "node", "backup", self.folder / "later")

    def test_a_damaged_engine_can_be_deleted(self):
        a = self.node("a")
        self.open_account(a)
        self.ok(a, "node", "stop")
        a.process.wait()
        file = a.data / "node.db"
        file.write_bytes(file.read_bytes().replace(b"vbalance\xce", b"vbalance\xcd"))
        a.start()
        self.refused("a damaged row", a, "node", "backup", self.folder / "later")
        self.ok(a, "engine", "delete", "ann", "--force")
        self.ok(a, "node", "backup", self.folder / "later")

    def test_a_backup_that_is_not_whole_is_not_restored(self):
        a = self.node("a")
        self.open_account(a)
        saved = self.folder / "saved"
        self.ok(a, "node", "backup", saved)
        for name, length in ("node.db", 0), ("node.db", 8192), ("engines/ann.key", 100), (f"engines/{self.ann}.json", None):
            whole = (saved / name).read_bytes()
            (saved / name).write_bytes(whole[:length])
            if length is None:
                (saved / name).unlink()
            self.assertEqual(self.shell(a, "node", "check", saved).returncode, 1)
            self.refused(name, a, "node", "restore", saved, self.folder / "new")
            self.assertFalse((self.folder / "new").exists())
            (saved / name).write_bytes(whole)
        self.ok(a, "node", "check", saved)

    def test_engines_write_while_a_backup_waits_for_its_disk(self):
        a = self.node("a")
        self.open_account(a)
        for number in range(4):  # more than the socket holds
            a.ask("spawn_engine", name=f"e{number}", type="echo", parameters={"text": "x" * 500_000})
        with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as lines:
            connection.connect(str(a.socket))
            connection.sendall(b'{"command": "backup", "send": true}\n')
            self.assertIn("records", json.loads(lines.readline()))
            self.pay(a)
            self.assertTrue(next(line for line in map(json.loads, lines) if line["done"])["ok"])

    def test_a_node_keeps_its_lock_when_a_command_reads_its_database(self):
        a = self.node("a")
        with self.assertRaises(Refusal):
            a.ask("import_engine", file=str(a.data / "node.db"))
        with contextlib.closing(sqlite3.connect(a.data / "node.db", timeout=0)) as db:
            self.assertRaisesRegex(sqlite3.OperationalError, "locked", db.execute, "SELECT count(*) FROM entry")


if __name__ == "__main__":
    unittest.main()
