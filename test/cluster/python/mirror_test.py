"""A node with a mirror in PostgreSQL survives the loss of its disk. Usage: run.sh HANSE mirror_test.py

HANSE_SEED repeats the drawn moments, and HANSE_LOSSES says how many disks the payments lose.
"""

import asyncio
import contextlib
import itertools
import json
import logging
import os
import random
import shutil
import subprocess
import sys
import unittest
import urllib.error
import urllib.request

import hanse
import postgres
from kit import PROGRAM, NodeTest, wait_for

SEED = int(os.environ.get("HANSE_SEED", random.randrange(2**32)))
DATABASES = (f"mirror{number}" for number in itertools.count())


class Bank:
    def __init__(self, context):
        self.context, self.store = context, context.store

    def note(self, caller, key: str, padding: bytes = b"") -> int:
        self.store["padding"] = padding
        self.store[key] = self.store.get(key, 0) + 1
        return self.store[key]

    def pay(self, caller, number: int, to: str) -> None:
        self.note(caller, f"paid/{number}")
        self.context.set_timer(str(number), 0.05, "note", f"reminded/{number}")
        self.context.send(to, "bank/1.0", "note", f"received/{number}")

    def books(self, caller) -> dict[str, int]:
        return {key: count for key, count in self.store.scan() if key != "padding"}


class Echo:
    def echo(self, caller, value):
        return value


class Machine:
    """A node's directory, its process, and the program that runs its bank."""

    def __init__(self, test, name, mirror, like=None):
        self.test, self.name, self.folder, self.process = test, name, test.folder / name, None
        self.data, self.program = self.folder / "data", contextlib.AsyncExitStack()
        subprocess.run([PROGRAM, "node", "init", self.folder, "--no-passphrase"], check=True, capture_output=True)
        if like:
            shutil.copy(like.folder / "node.key", self.folder)
        self.metrics = postgres.free_port()
        self.configure(mirror=mirror, listen=[f"tls://127.0.0.1:{postgres.free_port()}"], metrics={"port": self.metrics})
        test.addAsyncCleanup(self.kill)

    def configure(self, **settings):
        config = json.loads((self.folder / "config.json").read_text()) | settings
        (self.folder / "config.json").write_text(json.dumps({key: value for key, value in config.items() if value is not None}))

    async def start(self):
        with open(self.folder / "log", "a") as log:
            self.process = await asyncio.create_subprocess_exec(PROGRAM, "--json", "node", "run", self.folder, stdout=subprocess.PIPE, stderr=log)
        self.test.assertTrue(await self.process.stdout.readline(), (self.folder / "log").read_text())
        self.node = await self.program.enter_async_context(hanse.connect(self.data / "control.sock"))
        self.engine = await self.node.durable_engine("bank/1.0", name="bank")(Bank)
        self.bank = self.node.remote(self.engine, timeout=60)
        return self

    async def kill(self):
        if self.process and self.process.returncode is None:
            self.process.kill()
            await self.process.wait()
        await self.program.aclose()

    async def shell(self, *words, fails=False):
        return await self.test.shell(*words, at=self.name, fails=fails)

    async def refusal_to_start(self):
        return await self.shell("node", "run", self.folder, fails=True)

    async def lose_disk(self):
        await self.kill()
        shutil.rmtree(self.data)

    async def recover(self):
        said = await self.shell("node", "recover", self.folder)
        await self.start()
        return said

    async def await_finding(self, text):
        async with asyncio.timeout(60):
            while text not in (said := await self.shell("node", "doctor")):
                await asyncio.sleep(0.05)
        return said

    async def await_whole(self):
        await self.await_finding("it has every commit")

    def health(self, path):
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{self.metrics}/{path}") as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as refusal:
            with refusal:
                return refusal.code, refusal.read().decode()


class MirrorTest(NodeTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server())

    def new_mirror(self, *standbys):
        self.database = next(DATABASES)
        self.server.sql(f"CREATE DATABASE {self.database}")
        return self.server.url(self.database, *standbys)


class OneNode(MirrorTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.mirror = self.new_mirror()
        self.a = await Machine(self, "a", self.mirror).start()
        await self.a.await_whole()
        await self.a.bank.note("first")

    def sql(self, *statements):
        return self.server.sql(*statements, database=self.database)

    async def assert_books_survive(self, *keys):
        await self.a.await_whole()
        await self.a.lose_disk()
        await self.a.recover()
        self.assertEqual(await self.a.bank.books(), dict.fromkeys(keys, 1))

    @contextlib.contextmanager
    def outage(self):
        self.server.crash()
        try:
            yield
        finally:
            self.server.start()

    async def test_a_recovered_node_has_its_engines_with_their_keys_and_no_deleted_one(self):
        for name in "kept", "rekeyed", "deleted":
            await self.a.shell("engine", "spawn", name, "--type", "counter")
        await self.a.shell("engine", "rekey", "rekeyed")
        await self.a.shell("engine", "delete", "deleted")
        before = {file.relative_to(self.a.data): file.read_bytes() for file in (self.a.data / "engines").rglob("*.*")}
        engines = {(e["name"], e["identity"]) for e in await self.a.node.engines() if e["name"]}
        await self.assert_books_survive("first")
        self.assertEqual({file.relative_to(self.a.data): file.read_bytes() for file in (self.a.data / "engines").rglob("*.*")}, before)
        self.assertEqual({(e["name"], e["identity"]) for e in await self.a.node.engines() if e["name"]}, engines)

    async def test_the_server_sees_neither_keys_nor_values(self):
        await self.a.bank.note("sesame", b"sesame")
        for table in "hanse_commits", "hanse_snapshots":
            self.assertEqual(self.sql(f"SELECT bool_or(position('sesame' IN sealed) > 0 OR position('engine-files' IN sealed) > 0) FROM {table}"), "f")

    async def test_a_machine_that_still_runs_is_fenced_and_can_take_the_node_back(self):
        b = Machine(self, "b", self.mirror, like=self.a)
        await b.shell("node", "recover", b.folder)
        await self.error_of(self.a.node.remote(self.a.engine, timeout=2).note("at the old machine"))
        self.assertEqual(await self.a.process.wait(), 1)
        await self.a.kill()
        self.assertIn("another machine has recovered this node", await self.a.refusal_to_start())
        await (await b.start()).bank.note("second")
        self.assertIn("The outdated data is in", await self.a.recover())
        self.assertEqual(await b.process.wait(), 1)  # although it is idle
        self.assertEqual(await self.a.bank.books(), {"first": 1, "second": 1})

    async def test_a_lost_or_older_database_never_overwrites_the_mirror(self):
        await self.a.shell("node", "backup", self.folder / "backup")
        for key in "second", "third":
            await self.a.bank.note(key)
        await self.a.lose_disk()
        self.assertIn("run `hanse node recover`", await self.a.refusal_to_start())
        shutil.rmtree(self.a.folder)
        await self.a.shell("node", "restore", self.folder / "backup", self.a.folder)
        self.assertIn("run `hanse node recover`", await self.a.refusal_to_start())
        await self.a.recover()
        self.assertEqual(await self.a.bank.books(), {"first": 1, "second": 1, "third": 1})

    async def test_a_database_that_lacks_only_the_last_commit_gets_it_at_the_start(self):
        await self.a.kill()
        shutil.copytree(self.a.data, self.folder / "earlier", ignore=shutil.ignore_patterns("*.sock"))
        last = int(self.sql("SELECT number FROM hanse_head"))
        await (await self.a.start()).kill()
        self.sql(f"DELETE FROM hanse_commits WHERE number > {last + 1}",
                 f"UPDATE hanse_head SET (number, tag) = (SELECT number, substr(sealed, 1, 24) FROM hanse_commits WHERE number = {last + 1})")
        shutil.rmtree(self.a.data)
        (self.folder / "earlier").rename(self.a.data)
        await (await self.a.start()).bank.note("second")
        self.assertEqual((self.a.folder / "log").read_text().count("mirror_filling"), 1)  # at the first start
        await self.assert_books_survive("first", "second")

    async def test_data_that_lacks_nothing_is_not_replaced(self):
        await self.a.kill()
        self.assertIn("lacks nothing", await self.a.shell("node", "recover", self.a.folder, fails=True))
        await self.a.start()

    async def test_the_mirror_of_another_node_is_refused(self):
        b = Machine(self, "b", self.mirror)
        self.assertIn("belongs to the node", await b.refusal_to_start())
        self.assertIn("belongs to the node", await b.shell("node", "recover", b.folder, fails=True))
        await self.a.bank.note("second")

    async def test_a_node_that_changes_to_another_mirror_marks_the_old_one_as_outdated(self):
        await self.a.kill()
        self.a.configure(mirror=self.new_mirror())
        await (await self.a.start()).bank.note("second")
        saved = Machine(self, "saved", self.mirror, like=self.a)
        self.assertIn("not whole", await saved.shell("node", "recover", saved.folder, fails=True))
        await self.assert_books_survive("first", "second")

    async def test_a_mirror_that_was_copied_is_outdated_but_not_one_that_has_only_another_url(self):
        await self.a.kill()
        self.a.configure(mirror=self.mirror + "?application_name=other")
        await (await self.a.start()).kill()
        self.assertEqual(self.sql("SELECT snapshot IS NULL FROM hanse_head"), "f")
        self.server.sql(f"CREATE DATABASE copied TEMPLATE {self.database}")
        self.a.configure(mirror=self.server.url("copied"))
        await self.a.start()
        self.assertEqual(self.sql("SELECT snapshot IS NULL FROM hanse_head"), "t")

    async def test_a_fenced_machine_escapes_neither_by_another_mirror_nor_by_giving_up(self):
        await self.a.kill()
        b = Machine(self, "b", self.mirror, like=self.a)
        await b.shell("node", "recover", b.folder)
        self.a.configure(mirror=self.new_mirror())
        self.assertIn("another machine has recovered", await self.a.refusal_to_start())
        self.assertIn("--force", await self.a.shell("node", "give-up-mirror", "--stopped", self.a.folder, fails=True))
        await b.start()

    async def test_a_malformed_url_does_not_show_its_password(self):
        said = await Machine(self, "b", "postgresql://hanse:ses%zzame@127.0.0.1/none").refusal_to_start()
        self.assertEqual(("malformed" in said, "zzame" in said), (True, False))

    async def test_a_mirror_that_has_become_empty_or_older_is_filled_while_the_node_runs(self):
        self.sql("CREATE TABLE earlier AS TABLE hanse_head")
        await self.a.bank.note("second")
        self.sql("DELETE FROM hanse_head; INSERT INTO hanse_head TABLE earlier")
        await self.a.bank.note("third")
        await self.assert_books_survive("first", "second", "third")
        self.sql("DROP TABLE hanse_head, hanse_commits, hanse_snapshots")
        await self.a.bank.note("fourth")
        await self.assert_books_survive("first", "second", "third", "fourth")

    async def test_a_mirror_with_a_missing_commit_is_not_recovered(self):
        await self.a.bank.note("second")
        await self.a.lose_disk()
        self.sql("DELETE FROM hanse_commits WHERE number = (SELECT number - 1 FROM hanse_head)")
        self.assertIn("is missing or has been changed", await self.a.shell("node", "recover", self.a.folder, fails=True))
        self.assertFalse((self.a.data / "node.db").exists())

    async def test_a_snapshot_replaces_the_commits_that_have_outgrown_the_last_one(self):
        keys = [f"large{number}" for number in range(60)]
        for key in keys:
            await self.a.bank.note(key, os.urandom(500_000))
        await wait_for(lambda: int(self.sql("SELECT coalesce(sum(length(sealed)), 0) FROM hanse_commits")) < 17 << 20)
        await self.assert_books_survive("first", *keys)

    async def test_commits_wait_while_the_server_is_away_and_the_node_says_why(self):
        with self.outage():
            call = asyncio.ensure_future(self.a.bank.note("second"))
            self.assertIn("give-up-mirror", await self.a.await_finding("Connection refused"))
            status, text = self.a.health("readyz")
            self.assertEqual((status, "commits wait for the mirror" in text, self.a.health("healthz")[0], call.done()), (503, True, 200, False))
        self.assertEqual((await call, self.a.health("readyz")[0]), (1, 200))
        await self.assert_books_survive("first", "second")

    async def test_a_node_stops_but_does_not_start_while_the_server_is_away(self):
        with self.outage():
            call = asyncio.ensure_future(self.error_of(self.a.node.remote(self.a.engine, timeout=3).note("unconfirmed")))
            await self.a.await_finding("commits wait")
            self.a.process.terminate()
            await asyncio.wait_for(self.a.process.wait(), 30)
            await call
            await self.a.kill()
            self.assertIn("cannot use the mirror", await self.a.refusal_to_start())
        self.assertEqual(await (await self.a.start()).bank.books(), {"first": 1})

    async def test_only_a_command_gives_the_mirror_up(self):
        await self.a.kill()
        self.a.configure(mirror=None)
        self.assertIn("give-up-mirror --stopped", await self.a.refusal_to_start())
        await self.a.shell("node", "give-up-mirror", "--stopped", self.a.folder)
        await (await self.a.start()).bank.note("second")
        await self.a.kill()
        self.a.configure(mirror=self.mirror)
        await self.a.start()
        await self.assert_books_survive("first", "second")

    async def test_a_running_node_goes_on_without_a_mirror_that_was_given_up_and_marks_it(self):
        with self.outage():
            call = asyncio.ensure_future(self.a.bank.note("second"))
            await self.a.await_finding("commits wait")
            await self.a.shell("node", "give-up-mirror")
            self.assertEqual((await call, self.a.health("readyz")[0]), (1, 200))
        await wait_for(lambda: self.sql("SELECT snapshot IS NULL FROM hanse_head") == "t")
        b = Machine(self, "b", self.mirror, like=self.a)
        self.assertIn("not whole", await b.shell("node", "recover", b.folder, fails=True))

    async def test_the_recovery_names_the_puts_that_had_no_replica(self):
        lab = await self.a.node.create_domain("lab")
        await (await self.start("member")).join(lab.ticket)
        puts = {}
        for name, replicas in ("alone", 0), ("removed", 0), ("replicated", 1):
            (self.folder / name).write_text(name)
            puts[name] = await lab.put_file(self.folder / name, replicas=replicas)
        await lab.remove_content(puts["removed"])
        await self.a.bank.note("second")
        await self.a.lose_disk()
        [part] = json.loads(await self.a.shell("--json", "node", "recover", self.a.folder))["puts_without_replica"]
        self.assertIn(part, puts["alone"])
        await self.a.start()
        await (await self.a.node.domain("lab")).get_file(puts["replicated"], self.folder / "back")

    async def test_a_recovered_node_fetches_its_puts_again_and_repairs_their_replicas(self):
        lab = await self.a.node.create_domain("lab")
        holder = await self.start("holder")
        await holder.join(lab.ticket)
        (self.folder / "tree").mkdir()
        for name, size in ("large", 7_000_000), ("small", 10):
            (self.folder / "tree" / name).write_bytes(os.urandom(size))
        tree = await lab.put_folder(self.folder / "tree", replicas=1)
        await self.a.lose_disk()
        await self.a.recover()
        await wait_for(lambda: "put_returned" in (self.a.folder / "log").read_text())
        lab = await self.a.node.domain("lab")
        await lab.expel((await holder.status())["identity"])
        joined = await (await self.start("newcomer")).join(lab.ticket)
        await wait_for(lambda: "replicas_repaired" in (self.a.folder / "log").read_text())
        await self.a.kill()
        await joined.get_folder(tree, self.folder / "back")
        self.assertEqual((self.folder / "back/large").read_bytes(), (self.folder / "tree/large").read_bytes())
        await self.a.start()
        await (await self.a.node.domain("lab")).remove_content(tree)  # fails if the node has no record of the put

    async def test_a_put_is_confirmed_only_when_the_mirror_has_it(self):
        lab = await self.a.node.create_domain("lab")
        (self.folder / "late").write_text("late")
        with self.outage():
            put = asyncio.ensure_future(lab.put_file(self.folder / "late"))
            await self.a.await_finding("commits wait")
            self.assertEqual((await asyncio.wait([put], timeout=2))[0], set())
        capability = await put
        await self.a.lose_disk()
        [part] = json.loads(await self.a.shell("--json", "node", "recover", self.a.folder))["puts_without_replica"]
        self.assertIn(part, capability)

    async def test_invitations_lead_to_an_introducer_that_was_recovered_at_another_address(self):
        member = await self.start("member")
        for name, is_open in ("private", False), ("open", True):
            await member.join((await self.a.node.create_domain(name, open=is_open)).ticket)
        await self.a.lose_disk()
        b = Machine(self, "b", self.mirror, like=self.a)
        await b.recover()
        for name in "private", "open":
            await (await self.start(f"by-python-{name}")).join((await b.node.domain(name)).ticket)
            await self.start(f"by-shell-{name}")
            await self.shell("domain", "join", (await b.shell("domain", "invite", name)).split()[0], at=f"by-shell-{name}")
        async with asyncio.timeout(60):  # until the member has heard from the new machine
            while (await member.domain("private")).ticket != (await b.node.domain("private")).ticket:
                await asyncio.sleep(0.05)

    async def test_plain_calls_go_on_while_commits_wait(self):
        peer = await self.start("peer")
        await self.meet(peer, self.a.node)
        here, there = await self.a.node.engine("echo/1.0")(Echo()), await peer.engine("echo/1.0")(Echo())
        remotes = peer.remote(here.identity, "echo/1.0"), self.a.node.remote(there.identity, "echo/1.0")
        with self.outage():
            call = asyncio.ensure_future(self.a.bank.note("second"))
            await self.a.await_finding("commits wait")
            for number in range(24):  # for longer than the node's lease of message ids lasts
                self.assertEqual([await remote.echo(number) for remote in remotes], [number, number])
                await asyncio.sleep(0.5)
            await self.start("latecomer")
            await self.shell("add", (await self.a.node.status())["ticket"], at="latecomer")
            await self.shell("ping", (await self.a.node.status())["identity"], at="latecomer")
            self.assertFalse(call.done())
            await self.a.lose_disk()
            call.cancel()
        await self.a.recover()
        self.assertEqual(await self.a.node.remote(there.identity, "echo/1.0").echo("no replay"), "no replay")


class ChangingServers(NodeTest):
    """Each test has a server of its own."""

    async def machine(self, mirror):
        self.a = await Machine(self, "a", mirror).start()
        await self.a.await_whole()
        await self.a.bank.note("first")

    async def test_an_old_primary_that_returns_never_wins(self):
        old = self.enterContext(postgres.Server())
        new = self.enterContext(postgres.Server(old))
        await self.machine(old.url("postgres", new))
        old.sql("ALTER SYSTEM RESET synchronous_standby_names")
        old.crash()
        new.sql("SELECT pg_promote()")
        await self.a.bank.note("after the failover")
        old.start()
        new.crash()
        self.assertIn(f"127.0.0.1:{old.port} lacks commits", await self.a.await_finding("may have replaced it"))
        new.start()
        await self.a.kill()
        await self.a.start()
        await self.a.bank.note("after a restart")
        self.assertIn(f"on 127.0.0.1:{new.port}", await self.a.await_finding("no standby is synchronous"))
        await self.a.lose_disk()
        new.crash()
        self.assertIn(f"127.0.0.1:{new.port} may have replaced it", await self.a.shell("node", "recover", self.a.folder, fails=True))
        new.start()
        self.assertRegex(await self.a.recover(), rf"127.0.0.1:{new.port}, up to commit \d+ at 20")
        self.assertEqual(await self.a.bank.books(), {"first": 1, "after the failover": 1, "after a restart": 1})

    async def test_commits_stay_synchronous_after_a_reload(self):
        server = self.enterContext(postgres.Server(wal_writer_delay="10s"))
        await self.machine(server.url())
        server.sql("ALTER SYSTEM SET synchronous_commit = off", "SELECT pg_reload_conf()")
        for _ in range(20):
            await self.a.bank.note("later")
        server.crash()
        await self.a.lose_disk()
        server.start()
        await self.a.recover()
        self.assertEqual(await self.a.bank.books(), {"first": 1, "later": 20})

    async def test_the_doctor_names_a_server_without_fsync(self):
        await self.machine(self.enterContext(postgres.Server(fsync="off")).url())
        self.assertRegex(await self.a.shell("node", "doctor"), "!! +mirror .* without fsync")

    async def test_no_commit_scans_the_dead_versions_of_the_head(self):
        server = self.enterContext(postgres.Server())
        await self.machine(server.url())
        for _ in range(20):
            await self.a.bank.note("later")
        await self.a.kill()  # its sessions report their counts when they end
        counts = "FROM pg_stat_user_tables WHERE relname = 'hanse_head'"
        await wait_for(lambda: int(server.sql(f"SELECT idx_scan {counts}")) >= 20)
        self.assertLess(int(server.sql(f"SELECT seq_scan {counts}")), 5)

    async def test_the_tables_of_the_last_release_get_the_time_of_their_last_commit(self):
        server = self.enterContext(postgres.Server())
        await self.machine(server.url())
        await self.a.lose_disk()
        server.sql("ALTER TABLE hanse_head DROP committed")
        await self.a.recover()
        await self.a.bank.note("later")
        await self.a.await_finding(" at 20")
        self.assertEqual(await self.a.bank.books(), {"first": 1, "later": 1})

    @unittest.skipUnless(shutil.which("pgbouncer"), "PgBouncer is not installed")
    async def test_a_role_with_its_own_schema_works_through_pgbouncer(self):
        server, port = self.enterContext(postgres.Server()), postgres.free_port()
        server.sql("CREATE ROLE shop LOGIN", "CREATE SCHEMA AUTHORIZATION shop")
        (server.folder / "pool.ini").write_text(
            f"[databases]\npostgres = host=127.0.0.1 port={server.port} user=shop\n"
            f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nauth_type = any\nunix_socket_dir =\n")
        pool = self.enterContext(subprocess.Popen(["pgbouncer", "-q", "pool.ini"], cwd=server.folder, user=postgres.USER))
        self.addCleanup(pool.kill)
        url = f"postgresql://shop@127.0.0.1:{port}/postgres"
        await wait_for(lambda: server.run("pg_isready", "-d", url, check=False).returncode == 0)
        await self.machine(url)
        self.assertEqual(server.sql("SELECT count(*) FROM shop.hanse_head"), "1")


class Payments(MirrorTest):
    async def test_no_payment_is_lost_or_doubled_through_lost_disks_and_a_failover(self):
        print("seed", SEED, file=sys.stderr)
        logging.getLogger("hanse").setLevel(logging.CRITICAL)  # each lost disk undoes a turn
        draw, losses = random.Random(SEED), int(os.environ.get("HANSE_LOSSES", 12))
        standby = self.enterContext(postgres.Server(self.server))
        banks = [await Machine(self, name, self.new_mirror(standby)).start() for name in "abc"]
        customers = await self.start("customers")
        await self.meet(customers, *(bank.node for bank in banks))
        payer = await customers.engine(name="payer")(object())
        identities = [bank.engine.identity for bank in banks]
        for bank in banks:
            await bank.await_whole()
        books, numbers, ends = [{}, {}, {}], itertools.count(1), asyncio.Event()

        async def pay_on(source):
            while not ends.is_set():
                number, target = next(numbers), (source + draw.randrange(1, 3)) % 3
                while True:
                    with contextlib.suppress(hanse.Error):
                        await payer.remote(identities[source], "bank/1.0", timeout=2, reliable=True, idempotency_key=number).pay(number, identities[target])
                        break
                    await asyncio.sleep(0.02)
                books[source] |= {f"paid/{number}": 1, f"reminded/{number}": 1}
                books[target][f"received/{number}"] = 1

        async with asyncio.timeout(120 + 10 * losses):
            paying = [asyncio.create_task(pay_on(source % 3)) for source in range(6)]
            for loss in range(losses):
                source = draw.randrange(3)
                paid = sum(key.startswith("paid") for key in books[source])
                await wait_for(lambda: sum(key.startswith("paid") for key in books[source]) > paid)
                await asyncio.sleep(draw.random() / 5)
                if loss == losses // 2:
                    self.server.crash()
                await banks[source].lose_disk()
                if loss == losses // 2:
                    standby.sql("SELECT pg_promote()")
                await banks[source].recover()
            ends.set()
            await asyncio.gather(*paying)
            for bank, wanted in zip(banks, books):
                while (found := await bank.bank.books()).keys() < wanted.keys():
                    await asyncio.sleep(0.2)
                self.assertEqual(found, wanted)
        print(next(numbers) - 1, "payments through", losses, "lost disks", file=sys.stderr)


if __name__ == "__main__":
    if not postgres.PROGRAMS:
        print("SKIPPED: PostgreSQL is not installed")
        sys.exit(77)
    unittest.main()
