"""What a program or a member makes belongs to it, and an engine keeps its rules. Usage: run.sh HANSE ownership_test.py"""

import asyncio
import json
import secrets
import unittest

from kit import PUBLIC, NodeTest, wait_for

NOBODY = {"identities": []}


class Payroll:
    def total(self, caller):
        return 7

    def pay(self, caller):
        return "paid"


class Dispatcher:
    def __call__(self, caller, word, *rest):
        return "paid" if word == "pay" else "unknown"


class Ownership(NodeTest):
    async def ask(self, socket="client", at="a", **request):
        """Sends a request on a connection of its own, and returns the result or the error."""
        reader, writer = await asyncio.open_unix_connection(self.folder / at / f"data/{socket}.sock")
        writer.write(json.dumps(request).encode() + b"\n")
        answer = json.loads(await reader.readline())
        writer.close()
        return answer.get("result") or answer.get("error") or answer

    async def report(self, *words, at="a"):
        return json.loads(await self.shell("--json", *words, at=at))

    async def until(self, look):
        async with asyncio.timeout(60):
            while not (found := await look()):
                await asyncio.sleep(0.05)
        return found

    async def outcome(self, call):
        try:
            return await call
        except Exception as e:
            return e.code


class Programs(Ownership):
    async def test_a_program_reaches_only_the_subscriptions_whose_numbers_it_was_given(self):
        owner = await self.start()
        news = await (await owner.create_domain("lab")).topic("news")
        owners = await news.subscribe()
        mine = (await self.ask(command="topic_subscribe", topic="news"))["subscription"]
        for number in [*range(1, 21), mine - 1, mine + 1]:
            self.assertEqual((await self.ask(command="topic_events", subscription=number))["code"], "not_found")
            await self.ask(command="topic_unsubscribe", subscription=number)
        await news.publish("x")
        self.assertEqual((await asyncio.wait_for(anext(owners), 60)).body, ["x"])
        self.assertEqual(len((await self.ask(command="topic_events", subscription=mine, wait_ms=5000))["events"]), 1)
        await self.ask(command="topic_unsubscribe", subscription=mine)
        self.assertEqual((await self.ask(command="topic_events", subscription=mine))["code"], "not_found")

    async def test_a_program_takes_no_name_that_belongs_to_the_node_or_to_a_secret(self):
        await self.start()
        node, other = await self.connect(), await self.connect()
        await self.shell("engine", "spawn", "sums", "--type", "calculator")
        await self.shell("engine", "stop", "sums")
        self.assertEqual(await self.outcome(other.engine("payroll/1.0", name="sums")(Payroll)), "already_exists")
        secret = secrets.token_hex(16)
        first = await node.engine("payroll/1.0", name="payroll", secret=secret)(Payroll)
        await first.stop()
        for guess in (None, secrets.token_hex(16)):
            for host in (other.engine, other.durable_engine):
                engine = host("payroll/1.0", name="payroll", secret=guess)(lambda *_: Payroll())
                self.assertEqual(await self.outcome(engine), "permission_denied")
        spawned = await self.ask(command="spawn_engine", name="payroll", type="echo", socket="control")
        self.assertEqual(spawned["code"], "already_exists")
        again = await other.engine("payroll/1.0", name="payroll", secret=secret)(Payroll)
        self.assertEqual(again.identity, first.identity)
        await again.stop()
        await self.shell("engine", "delete", "payroll")
        self.assertNotEqual((await node.engine("payroll/1.0", name="payroll")(Payroll)).identity, first.identity)

    async def test_a_program_has_a_private_address_dialled_only_if_the_node_allows_those(self):
        host, *_ = await asyncio.gather(self.start("host", **PUBLIC), self.start("a"), self.start("strict", allow_private=False))
        engine = await host.engine("payroll/1.0")(Payroll)
        strict = await self.connect("strict")
        self.assertEqual(await self.outcome(strict.remote(engine.address).total()), "permission_denied")
        self.assertEqual((await strict.status())["links"], 0)
        self.assertEqual(await (await self.connect()).remote(engine.address).total(), 7)
        await self.shell("add", (await host.status())["ticket"], at="strict")
        self.assertEqual(await strict.remote(engine.address).total(), 7)

    async def test_a_program_has_no_path_dialled(self):
        await asyncio.gather(self.start("host", listen=[f"unix://{self.folder}/s"], schemes=["unix"]), self.start(schemes=["tls", "unix"]))
        engine = await (await self.connect("host")).engine("payroll/1.0")(Payroll)
        self.assertIn("path", (await self.ask(command="dial_engine", address=engine.address))["detail"])


class Rules(Ownership):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.a, self.b = await asyncio.gather(*map(self.start, "ab"))
        self.lab = await self.a.create_domain("lab")
        await self.b.join(self.lab.ticket)

    async def spawn(self, *options, at="a"):
        return (await self.report("engine", "spawn", "sums", "--type", "calculator", *options, at=at))["identity"]

    async def add(self, engine, node):
        async def reached():
            found = await self.outcome(node.remote(engine, "calculator/1.0").add(1, 2))
            return found in (3, "permission_denied") and found
        return await self.until(reached)

    async def test_an_engine_keeps_its_rules_until_it_is_opened(self):
        await self.a.add((await self.b.status())["ticket"])  # so the default rule would admit it
        for rule, opened in ((("--callers", json.dumps(NOBODY)), ("--callers", '{"anybody": true}')),
                             (("--handler-callers", json.dumps({"add": NOBODY})), ("--handler-callers", '{"add": {"anybody": true}}'))):
            await self.spawn(*rule)
            self.assertEqual(await self.add(await self.spawn("--serves", "lab"), self.b), "permission_denied")
            await self.shell("engine", "spawn", "sums", "--type", "nothing", "--new-key", fails=True)
            sums = await self.spawn("--new-key")
            self.assertEqual(await self.add(sums, self.b), "permission_denied")
            await self.shell("engine", "export", "sums", "--out", self.folder / "sums.engine")
            await self.shell("engine", "import", self.folder / "sums.engine")
            self.assertEqual(await self.add(await self.spawn(), self.b), "permission_denied")
            self.assertEqual(await self.add(await self.spawn(*opened), self.b), 3)

    async def test_a_configured_engine_keeps_its_rules_when_the_configuration_loses_them(self):
        for rules in ({"callers": NOBODY}, {}):
            node = await self.start("c", engines=[{"name": "sums", "type": "calculator", **rules}])
            [sums] = [e["identity"] for e in await node.engines() if e["name"] == "sums"]
            await self.shell("add", (await self.b.status())["ticket"], at="c")
            self.assertEqual(await self.add(sums, self.b), "permission_denied")
            await node.stop()

    async def test_an_engine_of_a_program_keeps_its_rules_also_in_a_move(self):
        def host(node, **rules):
            return node.durable_engine("payroll/1.0", name="payroll", **rules)(lambda _: Payroll())

        async def pay(node):
            async def reached():
                found = await self.outcome(node.remote(engine.identity, "payroll/1.0").pay())
                return found in ("paid", "permission_denied") and found
            return await self.until(reached)

        await (await host(self.a, handler_callers={"pay": NOBODY})).stop()
        engine = await host(self.a)
        self.assertEqual(await pay(self.b), "permission_denied")
        await engine.stop()
        await self.shell("engine", "move", "payroll", "--to", self.folder / "b/data/control.sock")
        await host(self.b)
        self.assertEqual(await pay(self.a), "permission_denied")
        await host(self.b, handler_callers={"pay": {"anybody": True}})
        self.assertEqual(await pay(self.a), "paid")

    async def test_a_rule_that_would_protect_nothing_is_refused(self):
        class Twice(Payroll):
            transfer = Payroll.pay

        for kind, name in ((Payroll, "pya"), (Twice, "pay")):
            rules = {"name": name, "handler_callers": {name: NOBODY}}
            with self.assertRaisesRegex(Exception, "bad_config"):
                self.a.engine("payroll/1.0", **rules)(kind)
            with self.assertLogs("hanse"):
                self.assertEqual(await self.outcome(self.a.durable_engine("payroll/1.0", **rules)(lambda _: kind())), "bad_config")

    async def test_a_kept_rule_does_not_lose_its_handler_to_a_new_name(self):
        class Renamed:
            def payout(self, caller):
                return "paid"

        for name, host, first, renamed in (("plain", self.a.engine, Payroll, Renamed),
                                           ("durable", self.a.durable_engine, lambda _: Payroll(), lambda _: Renamed())):
            await (await host("payroll/1.0", name=name, handler_callers={"pay": NOBODY})(first)).stop()
            self.assertEqual(await self.outcome(host("payroll/1.0", name=name)(renamed)), "bad_config")
            engine = await host("payroll/1.0", name=name, handler_callers={"pay": {"anybody": True}})(renamed)
            self.assertEqual(await self.a.remote(engine).payout(), "paid")

    async def test_no_spelling_passes_the_rule_of_a_handler(self):
        rules = {"callers": {"members_of": "lab"}, "handler_callers": {"pay": NOBODY}}
        plain = await self.a.engine("payroll/1.0", name="plain", **rules)(Dispatcher)
        durable = await self.a.durable_engine("payroll/1.0", name="durable", **rules)(lambda _: Dispatcher())
        for engine in (plain, durable):
            remote = self.b.remote(engine.identity, "payroll/1.0")
            self.assertEqual(await remote("other"), "unknown")
            for words in (["pay", 1], ["__call__", "pay", 1], ["__call__", "__call__", "pay"], [b"h:total", ["pay"]]):
                for handler in (None, "__call__"):
                    self.assertIn(await self.outcome(remote(*words, handler=handler)), ("permission_denied", "unknown"))

    def listener(self, name, heard):
        class Listener:
            def __init__(self, context):
                context.subscribe("news", history=10, handlers=["pay", "note"])

            def pay(self, caller, who):
                heard.append(who)

            def note(self, caller, what):
                heard.append(what)
        return self.a.durable_engine("payroll/1.0", name=name, handler_callers={"pay": NOBODY})(Listener)

    async def test_the_rules_hold_for_events(self):
        heard = []
        news = await self.lab.topic("news")
        await news.subscribe()
        await self.listener("usual", heard)
        await news.publish("pay", "own node")
        await wait_for(lambda: heard)
        await self.b.publish("news", "pay", "member")
        await self.b.publish("news", "note", "end")
        await wait_for(lambda: "end" in heard)
        self.assertEqual(heard, ["own node", "end"])
        self.assertRegex(await self.shell("node", "doctor"), r"usual at this node has refused .* event \d+ in the topic")


class Names(Ownership):
    async def create(self, at, *options):
        key = self.folder / secrets.token_hex(4)
        await self.shell("id", "new", "--no-passphrase", "--out", key)
        made = await self.report("topic", "create", "--key", key, "--domain", "lab", "--name", "news", *options, at=at)
        return made["topic"]

    async def test_a_name_stays_with_its_topic_until_that_is_removed(self):
        async def creators(at):
            return sum(bool(t["creator"]) for t in (await self.report("topic", "list", at=at))["topics"])

        async def holder(at):
            return (await self.report("topic", "show", "news", at=at))["topic"]

        async def known_everywhere(count):
            return [await creators(at) for at in "abc"] == [count] * 3

        a, b, c = await asyncio.gather(*map(self.start, "abc"))
        lab = await a.create_domain("lab")
        await asyncio.gather(b.join(lab.ticket), c.join(lab.ticket))
        first = await self.create("b")
        await self.until(lambda: known_everywhere(1))
        second = await self.create("c")
        await self.until(lambda: known_everywhere(2))
        await self.shell("topic", "create", "--domain", "lab", "--name", "news", at="c")
        await self.until(lambda: known_everywhere(3))
        self.assertEqual([await holder(at) for at in "abc"], [first] * 3)
        await (await self.connect()).publish("news", "x")

        self.assertIn("permission_denied", await self.shell("topic", "remove", "news", "--force", at="c", fails=True))
        await self.shell("topic", "remove", "news", "--force")
        await self.until(lambda: known_everywhere(2))
        await b.stop()
        await self.start("b")
        await self.until(lambda: known_everywhere(2))
        self.assertEqual([await holder(at) for at in "abc"], [second] * 3)
        self.assertIn("removed", await self.shell("pub", first, "--body", "[1]", at="b", fails=True))
        introducers = await self.create("a")
        await self.until(lambda: known_everywhere(3))
        self.assertEqual([await holder(at) for at in "abc"], [introducers] * 3)


unittest.main()
