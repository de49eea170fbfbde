"""Many programs at one node, restarts of the node, cancellation, and files. Usage: run.sh HANSE clients_test.py"""

import asyncio
import contextlib
import gzip
import io
import json
import os
import resource
import signal
import socket
import subprocess
import unittest

import hanse
from kit import NodeTest


class Worker:
    def __init__(self):
        self.called = asyncio.Event()

    def twice(self, caller, value):
        return 2 * value

    def who(self, caller):
        return caller

    async def never(self, caller):
        self.called.set()
        await asyncio.Event().wait()

    def complain(self, caller):
        raise ValueError("\ud800" + "é" * 1000)


class Tickets:
    def __init__(self):
        self.sold = 0

    def sell(self, caller, seats):
        self.sold += seats
        return self.sold


def open_sockets():
    links = []
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(FileNotFoundError):
            links.append(os.readlink(f"/proc/self/fd/{descriptor}"))
    return sum(link.startswith("socket:") for link in links)


class Clients(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.owner = await self.start()
        self.lab = await self.owner.create_domain("lab")

    async def crash_and_restart(self):
        os.kill((await self.owner.status())["pid"], signal.SIGKILL)
        await self.owner.stop()
        self.owner = await self.start()

    async def test_a_program_does_everything_over_one_connection(self):
        news = await self.lab.topic("news")
        watched = await news.subscribe()
        before = open_sockets()
        node = await self.connect()
        engines = await asyncio.gather(*(node.engine("worker/1.0", name=f"w{i}")(Worker()) for i in range(20)))
        streams = [node.events("news", history=100) for _ in range(20)]
        firsts = asyncio.gather(*map(anext, streams))
        remote = node.remote("w7", timeout=120)
        self.assertEqual(await asyncio.gather(*map(remote.twice, range(5000))), list(range(0, 10_000, 2)))
        self.assertEqual(await asyncio.gather(*(node.remote(e).twice(1) for e in engines)), [2] * 20)
        self.assertEqual(len(await asyncio.gather(*(node.status() for _ in range(200)))), 200)
        await asyncio.gather(*(node.publish("news", i) for i in range(100)))
        self.assertEqual([(await anext(watched)).body for _ in range(100)], [[i] for i in range(100)])
        self.assertEqual([event.body for event in await firsts], [[0]] * 20)
        contents = [os.urandom(2000 + i) for i in range(50)]
        self.assertEqual(await asyncio.gather(*map(node.get, await asyncio.gather(*map(node.put, contents)))), contents)
        self.assertEqual(open_sockets(), before + 1)

    async def test_a_node_serves_a_thousand_programs_and_its_operator(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        if most < 8192:
            self.skipTest("the limit of descriptors is below 8192")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        worker = await self.owner.engine("worker/1.0")(Worker())
        programs = [await self.connect() for _ in range(1024)]
        for begin in range(0, 1000, 100):
            calls = (node.remote(worker, timeout=120).who() for node in programs[begin:begin + 100])
            self.assertEqual(len(set(await asyncio.gather(*calls))), 100)
        self.assertIn("1024 clients", (await self.error_of(self.connect())).detail)
        for _ in range(1024):  # as subscribers from the shell do
            holder = self.enterContext(socket.socket(socket.AF_UNIX))
            holder.connect(str(self.folder / "a/data/control.sock"))
        self.assertEqual(json.loads(await self.shell("--json", "node", "status"))["name"], "a")
        await self.lab.topic("news")
        self.assertIn("1024 clients", await self.shell("sub", "news", fails=True))

    async def test_twenty_subscribers_from_the_shell_all_get_an_event(self):
        news = await self.lab.topic("news")
        command = self.command("sub", "news", "--history", 1, "--count", 2)
        subscribers = [self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE)) for _ in range(20)]
        for subscriber in subscribers:
            self.addCleanup(subscriber.kill)
        for word in ("first", "second"):
            await news.publish(word)
            for subscriber in subscribers:
                self.assertIn(word.encode(), await asyncio.to_thread(subscriber.stdout.readline))
            await self.shell("node", "status")

    async def test_a_program_goes_on_when_its_node_is_back(self):
        await self.lab.topic("news")
        await self.shell("topic", "keep", "news")
        await self.lab.set("kept", "1")
        mounted = os.open(self.folder / "a/data/clients", os.O_RDONLY)  # a container holds the folder like this
        self.addCleanup(os.close, mounted)
        node = await self.enterAsyncContext(hanse.connect(f"/proc/self/fd/{mounted}/client.sock", reconnect=120))
        worker = Worker()
        named, nameless = await node.engine("worker/1.0", name="w")(worker), await node.engine("worker/1.0")(Worker())
        identities = named.identity, nameless.identity, await node.remote("w").who()
        serving = asyncio.ensure_future(named.serve())
        events, values = node.events("news", history=1), (await node.domain("lab")).watch()
        await node.publish("news", "before")
        self.assertEqual((await anext(events)).body, ["before"])
        self.assertEqual(await anext(values), ("kept", "1"))
        remote = node.remote("w", timeout=120)
        under_way = asyncio.ensure_future(self.error_of(remote.never()))
        await worker.called.wait()

        await self.crash_and_restart()

        self.assertEqual((await under_way).code, "link_closed")
        await named
        self.assertEqual(await node.remote(nameless).twice(2), 4)
        self.assertEqual((named.identity, nameless.identity, await remote.who()), identities)
        await self.owner.publish("news", "meanwhile")
        self.assertEqual((await anext(events)).body, ["meanwhile"])
        await (await self.owner.domain("lab")).erase("kept")
        self.assertEqual(await anext(values), ("kept", None))
        self.assertFalse(serving.done())
        await self.shell("engine", "stop", "w")
        self.assertIn("was stopped", (await self.error_of(serving)).detail)

    async def test_a_program_gets_errors_when_its_node_stays_away(self):
        node = await self.connect(reconnect=0.2)
        engine = await node.engine("worker/1.0")(Worker())
        await self.lab.topic("news")
        waiting = asyncio.ensure_future(self.error_of(anext(node.events("news"))))
        await self.owner.stop()
        self.assertEqual((await waiting).code, "link_closed")
        for call in (engine.serve(), node.status(), node.remote(engine).who(), node.put(b"x"), node.publish("news")):
            self.assertEqual((await self.error_of(call)).code, "link_closed")
        self.assertIsInstance(await self.error_of(self.connect()), FileNotFoundError)
        self.assertEqual((await self.error_of(hanse.connect("x" * 200).status())).code, "unreachable")
        self.owner = await self.start()
        self.assertEqual((await node.status())["name"], "a")

    async def test_cancelling_at_any_moment_harms_nothing_else(self):
        node = await self.connect()
        await self.lab.topic("news")
        engine = node.engine("worker/1.0", name="w")(Worker())
        remote = node.remote("w")

        async def wait_for_engine():
            await engine

        for turns in range(12):
            doomed = [asyncio.ensure_future(work) for work in (
                wait_for_engine(), engine.serve(), remote.never(), node.status(), node.put(bytes(300_000)),
                node.publish("news", 1), anext(node.events("news")))]
            for _ in range(turns):
                await asyncio.sleep(0 if turns < 6 else 0.002)
            for task in doomed:
                task.cancel()
            for outcome in await asyncio.gather(*doomed, return_exceptions=True):
                self.assertNotIsInstance(outcome, Exception)
            self.assertEqual(await remote.twice(turns), 2 * turns)
        self.assertIn("ValueError", (await self.error_of(remote.complain())).detail)
        events = await (await self.lab.topic("other")).subscribe()
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(anext(events), 0.01)
        await node.publish("other", "after the timeout")
        self.assertEqual((await anext(events)).body, ["after the timeout"])

    async def test_put_stores_what_a_file_object_would_read(self):
        data = os.urandom(3000)
        plain, packed, text = self.folder / "plain", self.folder / "packed.gz", self.folder / "text"
        plain.write_bytes(data)
        packed.write_bytes(gzip.compress(data * 500))
        text.write_bytes("erste\r\nzweite größe\r\n".encode())
        rewound, begun, lines = (self.enterContext(f) for f in (open(plain, "rb"), open(plain, "rb"), open(text, encoding="utf-8")))
        rewound.read(4)
        rewound.seek(0)
        begun.read(4)
        lines.readline()
        for content, stored in [(rewound, data), (begun, data[4:]), (io.BytesIO(data), data), (bytearray(data), data), (b"", b""),
                                (self.enterContext(gzip.open(packed)), data * 500), (io.StringIO("größe"), "größe".encode()),
                                (lines, "zweite größe\r\n".encode())]:
            self.assertEqual(await self.owner.get(await self.owner.put(content)), stored)

    async def test_a_file_that_fails_is_an_error(self):
        cut = gzip.open(io.BytesIO(gzip.compress(os.urandom(1_500_000))[:-1000]))
        closed = io.BytesIO(b"x")
        closed.close()
        for call in (self.owner.put(cut), self.owner.put(closed), self.lab.put_file(self.folder / "missing")):
            self.assertEqual((await self.error_of(call)).code, "io_error")
        self.assertEqual((await self.error_of(self.owner.put("text"))).code, "bad_type")
        self.assertEqual((await self.error_of(self.owner.put(bytes(3_000_000), domain="other"))).code, "not_found")
        target = self.folder / "out/precious"
        target.parent.mkdir()
        target.write_text("old")
        await self.error_of(self.lab.get_file("urn:eris:nonsense", target))
        self.assertEqual([path.read_text() for path in target.parent.iterdir()], ["old"])

    async def test_a_replaced_file_keeps_its_mode_and_a_new_one_is_private(self):
        target = self.folder / "wages"
        await self.lab.get_file(await self.owner.put(b"new"), target)
        self.assertEqual(target.stat().st_mode & 0o777, 0o600)
        for mode in 0o600, 0o640, 0o755:
            target.chmod(mode)
            await self.lab.get_file(await self.owner.put(b"%o" % mode), target)
            self.assertEqual((target.read_bytes(), target.stat().st_mode & 0o777), (b"%o" % mode, mode))

    async def test_only_a_shared_put_uses_the_secret_of_the_domain(self):
        (bid := self.folder / "bid").write_bytes(b"1000 euros")
        shared = (await self.shell("put", bid, "--shared")).strip()
        self.assertEqual([await self.owner.put(b"1000 euros", shared=True), await self.lab.put_file(bid, shared=True)], [shared] * 2)
        self.assertEqual(await self.owner.put(b"1000 euros"), await self.lab.put_file(bid))
        self.assertNotEqual(await self.lab.put_file(bid), shared)

    async def test_a_node_that_does_not_know_a_command_or_an_argument_is_reported_as_older(self):
        for request in self.owner._link.ask("novelty"), self.owner._link.ask("status", novelty=True):
            refusal = await self.error_of(request)
            self.assertEqual(str(refusal), 'unsupported_version: the node is older than this package, and does not know "novelty"; restart it')

    async def test_a_backup_has_the_keys_of_engines_in_programs(self):
        before = (await self.owner.engine("shop/1.0", name="shop")(Worker())).identity
        await self.shell("node", "backup", self.folder / "saved")
        await self.owner.stop()
        await self.shell("node", "restore", self.folder / "saved", self.folder / "b")
        self.assertEqual((await (await self.start("b")).engine("shop/1.0", name="shop")(Worker())).identity, before)


class IdempotencyKeys(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node, self.tickets = await self.start(), Tickets()
        self.engine = await self.node.engine("tickets/1.0", name="tickets")(self.tickets)
        self.buyer = await self.node.engine(name="shop")(object())

    async def refusal_of(self, call):
        error = await self.error_of(call)
        self.assertEqual(hanse.outcome_of(error), hanse.Outcome.UNHANDLED)
        return error.code

    async def test_calls_with_one_key_take_effect_once_and_share_the_answer(self):
        for sold, key in enumerate([1, 2**53 + 1, 2**63 - 2, 2**63 - 1], 1):
            once = self.buyer.remote("tickets", idempotency_key=key)
            self.assertEqual([*await asyncio.gather(once.sell(1), once.sell(1)), await once.sell(1)], [sold] * 3)
        self.assertEqual(await self.refusal_of(once.sell(2)), "bad_value")

    async def test_a_key_is_refused_unless_its_caller_is_the_same_after_a_restart(self):
        for caller in self.node, await self.node.engine()(object()):
            error = await self.error_of(caller.remote("tickets", idempotency_key=7).sell(1))
            self.assertEqual((error.code, hanse.outcome_of(error)), ("bad_config", hanse.Outcome.UNHANDLED))
            self.assertIn("node.engine(name=", error.detail)
        self.assertEqual(self.tickets.sold, 0)

    async def test_two_programs_at_one_node_have_their_own_keys(self):
        other = await self.node.engine(name="kiosk")(object())
        self.assertEqual([await caller.remote("tickets", idempotency_key=7).sell(1) for caller in (self.buyer, other)], [1, 2])

    async def test_the_keys_of_an_engine_with_a_name_outlast_its_program(self):
        for _ in range(2):
            async with hanse.connect(self.folder / "a/data/client.sock") as node:
                buyer = await node.engine(name="buyer")(object())
                self.assertEqual(await buyer.remote("tickets", idempotency_key=7).sell(1), 1)

    async def test_the_shell_repeats_a_request_with_its_key(self):
        send = "--json", "send", "tickets", "--protocol", "tickets/1.0", "--body", '["sell", 1]'
        for caller, key, sold in ("till", 2**63 - 1, 1), ("till", 2**63 - 1, 1), ("till", 8, 2), ("kiosk", 8, 3), ("kiosk", 8, 3):
            answer = await self.shell(*send, "--expect-reply", "--caller", caller, "--idempotency-key", key)
            self.assertEqual(json.loads(answer)["reply"], [sold])
        self.assertIn("--caller NAME", await self.shell(*send[1:], "--expect-reply", "--idempotency-key", 9, fails=True))
        self.assertIn("--expect-reply", await self.shell(*send[1:], "--idempotency-key", 9, fails=True))
        await self.shell(*send, "--expect-reply", "--caller", "till", "--idempotency-key", 0, fails=True)
        self.assertEqual(self.tickets.sold, 3)

    async def test_a_domain_and_a_topic_refuse_a_key(self):
        lab = await self.node.create_domain("lab")
        await self.node.engine("tickets/1.0", serves=[lab])(self.tickets)
        news = await lab.topic("news")
        await news.publish("without a key")
        self.assertEqual(await self.refusal_of(self.buyer.remote(lab, "tickets/1.0", idempotency_key=7).sell(1)), "constraint")
        for size in 1, 2 << 20:
            self.assertEqual(await self.refusal_of(self.buyer.remote(news, "event/1.0", idempotency_key=7)(b"x" * size)), "constraint")

    async def test_a_handle_refuses_what_is_no_key(self):
        for key in 0, -1, 2**63, 1.0, "7", True:
            self.assertEqual(await self.refusal_of(self.buyer.remote("tickets", idempotency_key=key).sell(1)), "bad_value")

    async def test_the_node_refuses_what_is_no_key_and_a_key_without_a_request(self):
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/client.sock")
        writer.write(b'{"command": "host_engine"}\n')
        await reader.readline()
        for number, key in (1, 0), (1, -1), (1, 2**63), (1, 2**64), (1, "7"), (0, 7):
            call = {"id": number, "to": self.engine.identity, "protocol": "tickets/1.0", "body": ["sell", 1], "idempotency_key": key}
            writer.write(json.dumps({"calls": [call]}).encode() + b"\n")
            self.assertEqual(json.loads(await reader.readline())["answers"][0]["error"]["code"], "bad_value")
        writer.write(json.dumps({"calls": [call | {"id": 1}]}).encode() + b"\n")
        self.assertEqual(json.loads(await reader.readline())["answers"][0]["error"]["code"], "bad_config")  # it has no name
        writer.close()


if __name__ == "__main__":
    unittest.main(verbosity=2)
