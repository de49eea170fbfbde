#!/usr/bin/env python3
"""Three nodes live through a rolling upgrade. Usage: upgrade.py HANSE PREVIOUS_HANSE

A seed draws the work, the order of the nodes, kills, backups and rollbacks. The test notes all that was confirmed, and every node
must have that after each step.
"""
import contextlib
import copy
import itertools
import json
import os
import random
import re
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, for_each_seed, main, node_process, skip

PREVIOUS = os.path.abspath(sys.argv.pop(2))
ENGINES = [{"name": "echo", "type": "echo"}]
COUNTER = """
import asyncio, sys, hanse

class Counter:
    def __init__(self, context):
        self.context = context

    def pay(self, caller, o: hanse.Object[int], payee: str) -> None:
        self.context.send(payee, "counter/1.0", "add", "paid", 1)

    def add(self, caller, o: hanse.Object[int], amount: int) -> int:
        o.state += amount
        return o.state

async def main():
    async with hanse.connect(sys.argv[1]) as node:
        engine = await node.durable_engine("counter/1.0", name="counter")(Counter)
        print(engine.identity, flush=True)
        await engine.serve()

asyncio.run(main())
"""


@for_each_seed(2)
class Upgrade(Case):
    def at(self, node, *words, **more):
        """The client is that of the previous release, so it has to work with both."""
        return self.call("timeout", "30", PREVIOUS, "--socket", node.socket, *words, **more)

    def settles(self, what, read, wanted):
        found = []
        try:
            self.until(lambda: found.append(read()) or found[-1] == wanted, 45)
        except AssertionError:
            self.fail(f"{what}: {found[-1:]} in place of {wanted}")

    def begin(self, node):
        """Starts a node, and a durable engine that has the Python package of the previous release."""
        node.start()
        node.counter = self.start("env", "PYTHONPATH=apps/python", sys.executable, "-c", COUNTER, node.data / "client.sock", stdout=subprocess.PIPE)
        node.engine = node.counter.stdout.readline().strip()
        self.assertTrue(node.engine)

    def found_domain(self):
        release = re.search(r"0\.\d+", self.call(PREVIOUS, "--version"))[0]
        self.call("bash", "-c", '. "$0" && extract "$1" . apps/python', ROOT / "test/released/releases.bash", release)
        self.nodes = [node_process.NodeProcess(PREVIOUS, self.work / name, engines=ENGINES) for name in "abc"]
        self.events, self.values = [], {}
        for node in self.nodes:
            self.addCleanup(node.kill)
            self.begin(node)
            node.own = {"count": 0, "paid": 0, "contents": {}}  # what only this node stores
        self.call(PREVIOUS, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(PREVIOUS, "domain", "create", "--owner", "lab.key", "--name", "lab", "--introducer", self.nodes[0].ticket, "--out", "lab.json")
        for node in self.nodes:
            self.at(node, "domain", "publish" if node is self.nodes[0] else "join", "lab.json")
        for node in self.nodes:
            self.at(node, "topic", "create", "--domain", "lab", "--name", "news")
        self.keepers = self.draw.sample(self.nodes, self.draw.choice([2, 2, 3]))
        for node in self.keepers:
            self.at(node, "topic", "keep", "news")
        for node in self.keepers:
            self.until(lambda: '"joined": true' in self.at(node, "--json", "topic", "show", "news"))

    def ask(self, caller, node, *body):
        """Uses the identity, because a node of 0.10 may fail to show the name after two nodes have dialled each other at once."""
        return self.at(caller, "--json", "send", node.engine, "--protocol", "counter/1.0", "--body", json.dumps(body),
                       "--reliable", "--expect-reply", status=None)

    def count(self, caller, node, amount, key="k"):
        said = self.ask(caller, node, "add", key, amount)
        return json.loads(said)["reply"][0] if '"reply"' in said else said

    def history_at(self, node):
        said = self.call("timeout", "10", *node.command("sub", "news", "--history", 1_000_000, "--count", len(self.events)), status=None)
        return sorted(int(part.partition('"')[0]) for part in said.split('"event ')[1:])

    def pass_folder(self, giver, taker, text):
        source, fetched = Path(f"folder {text}"), Path(f"fetched {text}")
        (source / "below").mkdir(parents=True)
        (source / "below/file").write_text(text)
        for private in source, source / "below":
            private.chmod(0o700)
        folder = self.at(giver, "put", source, "--replicas", "0").split()[0]

        def fetch():
            self.call(HANSE, "--socket", taker.socket, "get", folder, "-o", fetched, status=None)
            return fetched.exists() and ((fetched / "below").stat().st_mode & 0o777, (fetched / "below/file").read_text())

        self.settles(f"the folder of {giver.name} at {taker.name}", fetch, (0o700, text))

    def do_work(self):
        running = [node for node in self.nodes if node.is_up()]
        for _ in range(self.draw.randint(2, 4)):
            body = [f"event {len(self.events)}", "x" * self.draw.choice([1, 1, 150_000, 300_000])]
            self.at(self.draw.choice(running), "pub", "news", "--stdin", input=json.dumps(body) + "\n")
            self.events.append(len(self.events))
        node, text = self.draw.choice(running), f"after {len(self.events)} events"
        node.own["contents"][self.at(node, "put", "-", "--replicas", "0", input=text).split()[0]] = text
        self.pass_folder(node, running[running.index(node) - 1], text)
        node.own["count"] += 1
        self.assertEqual(self.count(self.draw.choice(running), node, 1), node.own["count"])
        for payer, payee in itertools.permutations(running, 2):  # so engines of both releases pay each other
            self.assertIn('"reply"', self.ask(payer, payer, "pay", "k", payee.engine))
            payee.own["paid"] += 1
        key = self.draw.choice("xyz")
        self.at(node, "domain", "set", "lab", key, text)
        self.values[key] = text
        self.check()

    def check(self):
        running = [node for node in self.nodes if node.is_up()]
        for node in running:
            if self.events:
                self.settles(f"the events at {node.name}", lambda: self.history_at(node), self.events)
            for key, text in self.values.items():
                self.settles(f"{key} at {node.name}", lambda: text in self.at(node, "domain", "get", "lab", key, status=None), True)
            for content, text in node.own["contents"].items():
                self.assertIn(text, self.at(node, "get", content, "-o", "-"))
            for caller in running:
                self.settles(f"the counter of {node.name}", lambda: self.count(caller, node, 0), node.own["count"])
            self.settles(f"the payments to {node.name}", lambda: self.count(node, node, 0, "paid"), node.own["paid"])

    def end(self, node):
        is_killed = self.draw.random() < 0.6
        print(node.name, "is killed" if is_killed else "stops", flush=True)
        node.counter.kill()
        (node.process.kill if is_killed else node.process.terminate)()
        node.process.wait()

    def run_as(self, program, node):
        print(node.name, "runs", program, flush=True)
        node.program = program
        self.begin(node)
        self.check()

    def restore(self, node, backup, own):
        print(node.name, "is restored from", backup, flush=True)
        shutil.rmtree(node.folder)
        self.call(HANSE, "node", "restore", backup, node.folder)
        node.own = own

    def format_of(self, node):
        """Reads a copy, because SQLite would write a killed node's log into its database."""
        with tempfile.TemporaryDirectory() as folder:
            for file in node.data.glob("node.db*"):
                shutil.copy(file, folder)
            with contextlib.closing(sqlite3.connect(f"{folder}/node.db")) as database:
                return database.execute("PRAGMA user_version").fetchone()[0]

    def check_that_the_previous_release_refuses(self, node):
        def stored():
            return {file: file.read_bytes() for file in node.data.rglob("*") if file.is_file() and file.stat().st_size}

        before, node.program = stored(), PREVIOUS
        with self.assertRaisesRegex(node_process.Refusal, "a newer version of Hanse wrote it"):
            node.start()
        node.process.wait()
        after = stored()
        self.assertEqual([file for file in before | after if before.get(file) != after.get(file)], [])

    def upgrade(self, node, mishap):
        self.end(node)
        own = copy.deepcopy(node.own)
        format_before = self.format_of(node)
        if mishap == "rollback":
            self.call(HANSE, "node", "backup", "before-upgrade", "--stopped", node.folder)
        caller = self.draw.choice([other for other in self.nodes if other is not node])
        call = self.start(*caller.command("send", f"{node.name}/echo", "--protocol", "echo/1.0", "--body", '["kept"]', "--reliable",
                                          "--expect-reply", "--timeout", 120_000), stdout=subprocess.PIPE)
        self.run_as(HANSE, node)
        self.assertIn("kept", call.stdout.read())
        self.do_work()
        if not mishap:
            return
        self.end(node)
        if mishap == "rollback":
            self.restore(node, "before-upgrade", own)
            self.run_as(PREVIOUS, node)
            self.do_work()
            self.end(node)
        elif self.format_of(node) == format_before:  # then the previous release must be able to go on
            self.run_as(PREVIOUS, node)
            self.do_work()
            self.end(node)
        else:
            self.check_that_the_previous_release_refuses(node)
            self.do_work()
        self.run_as(HANSE, node)

    def test_events_that_were_saved_outside_a_log_enter_it(self):
        """The previous release has no log of this topic. It saves the events because a member is out of touch."""
        self.draw = random.Random(1)
        self.found_domain()
        publisher, reader, other = self.nodes
        self.at(publisher, "topic", "create", "--domain", "lab", "--name", "notes")
        for node in reader, other:
            self.end(node)
        self.at(publisher, "pub", "notes", "--stdin", input='["first"]\n["second"]\n')
        publisher.process.terminate()
        publisher.process.wait()
        for node in publisher, reader:
            node.program = HANSE
            node.start()
        words = "sub", "notes", "--history", 10, "--count", 2
        self.settles("the saved events", lambda: re.findall("first|second", self.call("timeout", "10", *reader.command(*words), status=None)),
                     ["first", "second"])

    def draws_an_upgrade_that_keeps_all_data(self, draw):
        self.draw = draw
        self.found_domain()
        self.check()
        self.do_work()
        self.do_work()
        keeper = draw.choice(self.keepers)
        self.call(draw.choice([HANSE, PREVIOUS]), "--socket", keeper.socket, "node", "backup", "running")
        self.call(PREVIOUS, "node", "check", "running")
        own = copy.deepcopy(keeper.own)
        for node, mishap in zip(draw.sample(self.nodes, 3), draw.sample(["rollback", "old program", None, None, None], 3)):
            self.upgrade(node, mishap)
        self.end(keeper)
        self.restore(keeper, "running", own)
        self.run_as(HANSE, keeper)
        self.do_work()


if not Path(PREVIOUS).exists():
    skip("there is no program of the previous release; test/released/build_release.sh builds it")
main()
