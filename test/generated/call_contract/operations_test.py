"""Every host of engines has the same figures, and a deployment costs none of them a call.

Usage: test/cluster/python/run.sh HANSE ../../generated/call_contract/operations_test.py PLUGIN [TEST…]
"""

import asyncio
import collections
import contextlib
import json
import logging
import os
import pathlib
import sys
import threading
import time
import unittest
import urllib.error
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "cluster/python"))

import hanse
from kit import NodeTest
from postgres import free_port

PLUGIN = os.path.abspath(sys.argv.pop(1))
WORKER = "worker/1.0"
SECRET = "a secret of the deployment"
os.environ["CONTRACT_JOURNAL"] = os.devnull  # of the workers in engines.cpp


def work(worker, code="", hold_ms=0):
    return worker.work(1, 0, hold_ms, code, "", "")


class Worker:
    """Has the handler of the workers in engines.cpp."""

    def __init__(self, context=None):
        pass

    def work(self, caller, call, work_ms, hold_ms, code, next, ballast):
        if code:
            raise hanse.Error(code, "as planned")


class Ledger:
    """Notes each call in a list that all its versions share."""

    def __init__(self, version, journal, context=None):
        self._version, self._journal, self._store = version, journal, context.store if context else {}

    def post(self, caller, number: int) -> int:
        time.sleep(0.002)
        self._store["last"] = number
        self._journal.append(number)
        return self._version


class Flow:
    def __init__(self, context):
        pass

    def ask(self, caller, job: hanse.Object[hanse.Promise], to: str, is_safe: bool, timeout: float, *message) -> None:
        job.state = job.answer_later()
        call = job.ask(to, WORKER, *message)
        (call.safe_to_repeat() if is_safe else call).then(self._settle, timeout=timeout)

    def _settle(self, job: hanse.Object[hanse.Promise], result) -> None:
        job.state.send(hanse.outcome_of(result).value)
        job.done()


class Flaky:
    """Each job fails as often as it says, and then succeeds."""

    def __init__(self, tries):
        self._tries = tries

    def job(self, caller, name: str, failures: int, code: str) -> None:
        self._tries[name] += 1
        if self._tries[name] <= failures:
            raise hanse.Error(code, "as planned") if code else ConnectionError("the database is away")


class Operations(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        logging.getLogger("hanse").setLevel(logging.CRITICAL)
        self.port = free_port()
        self.node = await self.start(plugins=[PLUGIN], metrics={"port": self.port})

    async def page(self, path):
        def get():
            try:
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{self.port}/{path}") as answer:
                    return answer.status, answer.read().decode()
            except urllib.error.HTTPError as refusal:
                with refusal:
                    return refusal.code, refusal.read().decode()
        return await asyncio.to_thread(get)

    async def until(self, is_true):
        async with asyncio.timeout(60):
            while not await is_true():
                await asyncio.sleep(0.05)

    async def figures(self, name):
        return json.loads(await self.shell("--json", "engine", "figures", name))["engines"][0]

    async def flow(self):
        return self.node.remote(await self.node.durable_engine("flow/1.0", name="flow")(Flow), reliable=True, timeout=60)

    async def test_every_host_counts_calls_outcomes_and_latency_by_handler(self):
        for kind, host in ("plain", self.node.engine), ("durable", self.node.durable_engine):
            await self.shell("engine", "spawn", f"cpp-{kind}", "--type", f"{kind}_worker")
            await host(WORKER, name=f"python-{kind}")(Worker)
        for name in "cpp-plain", "cpp-durable", "python-plain", "python-durable":
            with self.subTest(name):
                worker = self.node.remote(name, WORKER)
                for _ in range(3):
                    await work(worker)
                await self.error_of(work(worker, "constraint"))
                await self.error_of(worker("a-token-that-names-no-handler"))
                counted = {h["name"]: [h["calls"], h["answered"], h["failed"], h["unhandled"], sum(h["latencies"])]
                           for h in (await self.figures(name))["handlers"]}
                self.assertEqual(counted, {"work": [4, 3, 1, 0, 4], "(other)": [1, 0, 0, 1, 1]})
                _, metrics = await self.page("metrics")
                labels = f'node="a",engine="{name}",handler="work"'
                self.assertIn(f'hanse_engine_outcomes_total{{{labels},outcome="answered"}} 3\n', metrics)
                self.assertIn(f'hanse_engine_call_seconds_bucket{{{labels},le="+Inf"}} 4\n', metrics)
        self.assertRegex(await self.shell("engine", "figures"), r"python-durable +work +4 +3 +1 +0 +0 +[<>] ")

    async def test_figures_show_what_waits(self):
        await self.shell("engine", "spawn", "slow", "--type", "plain_worker")
        held = asyncio.ensure_future(work(self.node.remote("slow", WORKER, timeout=60), hold_ms=50_000))
        self.addCleanup(held.cancel)
        absent = await self.node.durable_engine(WORKER, name="absent")(Worker)
        await absent.stop()
        flow = await self.flow()
        asked = asyncio.gather(*(flow.ask(f"job {i}", absent.identity, False, 60, "work", 1, 0, 0, "", "", "") for i in range(3)))

        async def shows_them():
            waiting = await self.figures("flow")
            return (await self.figures("slow"))["mailbox"] == 1 and (waiting["outbox"], waiting["workflows"]) == (3, 3)
        await self.until(shows_them)
        await self.node.durable_engine(WORKER, name="absent")(Worker)
        self.assertEqual(await asked, ["answered"] * 3)

    async def test_a_node_is_not_ready_while_the_program_of_a_durable_engine_is_gone(self):
        async def has_status(status):
            return (await self.page("readyz"))[0] == status

        def start():
            return self.node.durable_engine("ledger/1.0", name="ledger")(lambda context: Ledger(1, [], context))
        ledger = await start()
        await self.node.remote(ledger).post(1)
        await self.until(lambda: has_status(200))
        await ledger.stop()
        await self.until(lambda: has_status(503))
        self.assertIn("the program of the durable engine ledger does not run", (await self.page("readyz"))[1])
        findings = json.loads(await self.shell("--json", "node", "doctor"))["findings"]
        self.assertEqual([f["ok"] for f in findings if f["about"] == "engine"], [False])
        await start()
        await self.until(lambda: has_status(200))

    def ledger(self, program, is_durable, version, journal, **options):
        if is_durable:
            return program.durable_engine(f"ledger/1.{version}", name="ledger", **options)(lambda context: Ledger(version, journal, context))
        return program.engine(f"ledger/1.{version}", name="ledger", **options)(Ledger(version, journal))

    async def check_takeovers(self, is_durable):
        other = await self.start("b")
        await self.meet(self.node, other)
        journal, versions, is_over = [], collections.Counter(), asyncio.Event()
        engine = await self.ledger(await self.connect(), is_durable, 0, journal, secret=SECRET)

        async def call_for_ever(ledger, first):
            for number in range(first, first + 1_000_000):
                versions[await ledger.post(number)] += 1
                if is_over.is_set():
                    return list(range(first, number + 1))
        handles = [node.remote(engine.identity, "ledger/1.0", reliable=reliable, timeout=60)
                   for node in (self.node, other) for reliable in (False, True)] * 2
        callers = asyncio.gather(*(call_for_ever(ledger, i * 1_000_000) for i, ledger in enumerate(handles)))
        for version in range(4):
            if version:
                old, engine = engine, await self.ledger(await self.connect(), is_durable, version, journal, secret=SECRET, take_over=True)
                self.assertEqual(engine.identity, old.identity)
                self.assertIn("has taken the engine over", (await self.error_of(old.serve())).detail)

            async def has_answered(version=version):
                return versions[version] >= 40 or callers.done()
            await self.until(has_answered)
        is_over.set()
        sent = [number for numbers in await callers for number in numbers]
        self.assertEqual(sorted(journal), sent)

    async def test_a_program_takes_a_plain_engine_over_and_no_call_fails(self):
        await self.check_takeovers(is_durable=False)

    async def test_a_program_takes_a_durable_engine_over_and_no_call_fails(self):
        await self.check_takeovers(is_durable=True)

    async def test_taking_over_needs_the_secret_or_the_control_socket(self):
        engine = await self.ledger(self.node, False, 0, [])
        client, owner = await self.connect(), await self.enterAsyncContext(hanse.connect(self.folder / "a/data/control.sock"))
        self.assertEqual((await self.error_of(self.ledger(client, False, 1, []))).code, "already_exists")
        self.assertEqual((await self.error_of(self.ledger(client, False, 1, [], secret=SECRET, take_over=True))).code, "permission_denied")
        self.assertEqual((await self.error_of(self.ledger(owner, True, 1, [], take_over=True))).code, "bad_config")
        self.assertEqual(await self.node.remote(engine).post(1), 0)
        await self.ledger(owner, False, 2, [], secret=SECRET, take_over=True)
        self.assertEqual((await self.error_of(self.ledger(client, False, 3, [], secret=SECRET[::-1], take_over=True))).code, "permission_denied")
        self.assertEqual(await self.node.remote(engine.identity, "ledger/1.0").post(1), 2)

    async def test_a_successor_waits_only_a_while_for_a_handler_that_is_stuck(self):
        has_begun = asyncio.Event()

        class Stuck:
            async def post(self, caller, number):
                has_begun.set()
                await asyncio.Event().wait()
        old = await (await self.connect()).engine("ledger/1.0", name="ledger", secret=SECRET)(Stuck)
        ledger = self.node.remote(old.identity, "ledger/1.0", reliable=True, timeout=60)
        stuck = asyncio.ensure_future(ledger.post(1))
        await has_begun.wait()
        await self.ledger(await self.connect(), False, 1, [], secret=SECRET, take_over=True)
        self.assertEqual(((await self.error_of(stuck)).code, await ledger.post(2)), ("in_doubt", 1))

    async def test_the_old_program_runs_again_if_the_constructor_of_its_successor_fails(self):
        old = await self.ledger(await self.connect(), True, 0, [], secret=SECRET)
        with self.assertRaises(hanse.Error):
            await (await self.connect()).durable_engine("ledger/1.1", name="ledger", secret=SECRET, take_over=True)(lambda _: 1 / 0)

        async def answers():
            with contextlib.suppress(hanse.Error):
                return await self.node.remote(old.identity, "ledger/1.0").post(1) == 0
        await self.until(answers)

    async def test_the_old_program_goes_on_if_its_successor_leaves_while_it_waits(self):
        for kind, host in ("plain", "engine"), ("durable", "durable_engine"):
            has_begun, may_end = threading.Event(), threading.Event()

            class Slow:
                def __init__(self, context=None):
                    pass

                def hold(self, caller, kind=kind, has_begun=has_begun, may_end=may_end):
                    has_begun.set()
                    return asyncio.to_thread(may_end.wait) if kind == "plain" else may_end.wait()
            old = await getattr(await self.connect(), host)("slow/1.0", name=kind, secret=SECRET)(Slow)
            slow = self.node.remote(old.identity, "slow/1.0", reliable=True, timeout=20)
            held = asyncio.ensure_future(slow("hold"))
            await asyncio.to_thread(has_begun.wait)
            _, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
            writer.write(json.dumps({"command": "host_engine", "name": kind, "protocols": ["slow/1.0"], "msgpack": True, "secret": SECRET,
                                     "durable": kind == "durable", "take_over": True}).encode() + b"\n")
            await asyncio.sleep(0.5)
            writer.close()
            await asyncio.sleep(0.5)
            may_end.set()
            self.assertEqual([await held, await slow("hold")], [True, True])

    async def test_a_call_to_a_domain_goes_to_a_member_whose_version_has_the_handler(self):
        newer, third = await self.start("b"), await self.start("c")
        lab = await self.node.create_domain("lab")
        for member in newer, third:
            await member.join(lab.ticket)
        journal = []
        await self.node.engine("ledger/1.0", name="old", serves=["lab"])(Worker)
        await newer.engine("ledger/1.1", name="new", serves=["lab"])(Ledger(1, journal))
        for node in self.node, third:
            async def knows_both(node=node):
                return {"old", "new"} <= {e["name"] for e in await node.engines()}
            await self.until(knows_both)
            self.assertEqual([await node.remote(lab.identity, "ledger/1.1").post(i) for i in range(10)], [1] * 10)
        await work(self.node.remote(lab.identity, "ledger/1.2"))

    async def test_a_workflow_waits_through_the_restart_of_a_plain_engine(self):
        """The first program reads nothing more, so the node still has the call when that program ends."""
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock", limit=1024)
        writer.write(json.dumps({"command": "host_engine", "name": "worker", "protocols": [WORKER], "msgpack": True}).encode() + b"\n")
        worker, flow = json.loads(await reader.readline())["identity"], await self.flow()
        # The node writes one line, queues a second, and waits with a third. It counts these as given to the program.
        ballast = [asyncio.ensure_future(self.node.remote(worker, WORKER).work("x" * 900_000)) for _ in range(3)]

        async def has_mail(count):
            return (await self.figures("worker"))["mailbox"] == count
        await self.until(lambda: has_mail(3))
        asked = asyncio.ensure_future(flow.ask("job", worker, False, 60, "work", 1, 0, 0, "", "", ""))
        await self.until(lambda: has_mail(4))
        writer.close()
        await asyncio.gather(*ballast, return_exceptions=True)
        await self.node.engine(WORKER, name="worker", take_over=True)(Worker)
        self.assertEqual(await asked, "answered")

    async def test_a_call_that_is_safe_to_repeat_outlasts_errors_that_may_pass(self):
        tries, flow = collections.Counter(), await self.flow()
        plain = (await self.node.engine(WORKER, name="plain")(Flaky(tries))).identity
        durable = (await self.node.durable_engine(WORKER, name="durable")(lambda _: Flaky(tries))).identity
        for name, to, is_safe, failures, code, outcome, runs in [
                ("undeclared", plain, False, 1, "", "failed", 1), ("exception", plain, True, 3, "", "answered", 4),
                ("busy", plain, True, 2, "queue_full", "answered", 3), ("declined", plain, True, 1, "constraint", "failed", 1),
                ("durable", durable, True, 7, "", "answered", 8)]:
            self.assertEqual((await flow.ask(name, to, is_safe, 60, "job", name, failures, code), tries[name]), (outcome, runs), name)
        self.assertIn(await flow.ask("hopeless", plain, True, 2, "job", "hopeless", 1000, ""), ("failed", "in_doubt"))
        self.assertLessEqual(tries["hopeless"], 5)  # the pauses double from 100 ms

        async def has_erased_its_workflows():
            return (await self.figures("flow"))["workflows"] == 0
        await self.until(has_erased_its_workflows)

    async def test_repetitions_go_on_after_a_restart_of_the_caller(self):
        tries = collections.Counter()
        plain = (await self.node.engine(WORKER, name="plain")(Flaky(tries))).identity
        engine = await self.node.durable_engine("flow/1.0", name="flow")(Flow)
        asked = asyncio.ensure_future(self.node.remote(engine, reliable=True, timeout=60).ask("job", plain, True, 60, "job", "job", 4, ""))

        async def has_failed():
            return tries["job"] >= 2
        await self.until(has_failed)
        await engine.stop()
        await self.flow()
        self.assertEqual((await asked, tries["job"]), ("answered", 5))


if __name__ == "__main__":
    unittest.main()
