"""Whom an engine without a rule admits. Usage: run.sh HANSE known_nodes_test.py"""

import asyncio
import json
import secrets
import unittest

import hanse
from kit import PUBLIC, NodeTest, wait_for


class Ledger:
    def __init__(self, context):
        self.context = context

    def book(self, caller, entry):
        self.context.store["entries"] = [*self.entries(caller), entry]

    def entries(self, caller):
        return self.context.store.get("entries", [])

    def pay(self, caller, payee, entry):
        self.context.send(payee, "ledger/1.0", "book", entry)

    def expect_entries(self, caller, party):
        self.context.grant(party, ["book"])

    def fail_after_a_grant(self, caller, party):
        self.expect_entries(caller, party)
        raise ValueError("as the test has asked")


class KnownNodes(NodeTest):
    async def ticket(self, node):
        return (await node.status())["ticket"]

    async def ledger(self, node, name="ledger", **options):
        return (await node.durable_engine("ledger/1.0", name=name, **options)(Ledger)).identity

    async def outcome(self, node, engine):
        try:
            return await node.remote(engine, "ledger/1.0", timeout=60).entries()
        except hanse.Error as e:
            return e.code

    async def settles(self, read, wanted):
        async with asyncio.timeout(90):
            while await read() != wanted:
                await asyncio.sleep(0.1)

    async def names_at(self, node):
        return {e["name"] for e in await node.engines() if not e["local"]}

    def log(self, name):
        return (self.folder / name / "log").read_text()

    def fixed(self, name):
        """The settings of a node that keeps its address when it restarts."""
        return {"listen": [f"unix://{self.folder}/{name}.sock"]}

    async def test_a_stranger_is_refused_and_both_ends_learn_what_to_do(self):
        a, b = await self.start("a"), await self.start("b")
        ledger = await self.ledger(a)
        await b.add(await self.ticket(a))
        refusal = await self.error_of(b.remote(ledger, "ledger/1.0", timeout=60).entries())
        self.assertEqual(refusal.code, "permission_denied")
        self.assertIn("hanse add", refusal.detail)
        await wait_for(lambda: "stranger_refused" in self.log("a"))
        self.assertRegex(self.log("a"), f"stranger_refused.*{(await b.status())['identity']}.*hanse add")
        self.assertEqual(await self.names_at(b), {"echo"})
        self.assertIn("hi", await self.shell("send", "a/echo", "--protocol", "echo/1.0", "--body", '["hi"]', "--expect-reply", at="b"))

    async def test_adding_and_forgetting_outlast_a_restart(self):
        async def restart():
            await a.stop()
            await a
            await self.ledger(a)

        a, b = await self.start("a", **self.fixed("a")), await self.start("b")
        ledger = await self.ledger(a)
        await self.meet(a, b)
        await restart()
        self.assertEqual(await self.outcome(b, ledger), [])
        self.assertRegex(await self.shell("peers"), r" b +\S+ +added ")
        self.assertIn("forgot", await self.shell("forget", "b"))
        self.assertEqual(await self.outcome(b, ledger), "permission_denied")
        await restart()
        self.assertEqual(await self.outcome(b, ledger), "permission_denied")
        self.assertEqual((await self.error_of(a.forget("b"))).code, "not_found")

    async def test_a_program_at_the_client_socket_adds_nobody(self):
        _, b = await self.start("a"), await self.start("b")
        self.assertEqual((await self.error_of((await self.connect()).add(await self.ticket(b)))).code, "permission_denied")

    async def test_a_configured_peer_is_known_for_as_long_as_it_is_listed(self):
        b = await self.start("b")
        a = await self.start("a", peers=[await self.ticket(b)])
        ledger = await self.ledger(a)
        await b.add(await self.ticket(a))
        self.assertEqual(await self.outcome(b, ledger), [])
        self.assertIn("delete its ticket", await self.shell("forget", "b", fails=True))
        config = self.folder / "a/python.json"
        config.write_text(json.dumps(json.loads(config.read_text()) | {"peers": []}))
        await self.shell("node", "reload")
        self.assertEqual(await self.outcome(b, ledger), "permission_denied")

    async def test_joining_opens_only_the_engines_that_admit_members_and_only_until_the_expulsion(self):
        a, b, key = await self.start("a"), await self.start("b"), secrets.token_hex(32)
        await b.join((await a.create_domain("lab", psk=key)).ticket, key)
        ledger, payee = await self.ledger(a, callers={"members_of": "lab"}), await self.ledger(b, "payee", callers={"anybody": True})
        payroll = await self.ledger(a, "payroll")
        await self.settles(lambda: self.outcome(b, ledger), [])
        await self.settles(lambda: self.names_at(b), {"echo", "ledger"})
        self.assertEqual(await self.outcome(b, payroll), "permission_denied")
        self.assertRegex(await self.shell("engine", "list"), r"(?m)^payroll .* added peers \(default\)$")
        self.assertRegex(await self.shell("engine", "admits", "ledger", "b"), "admitted: b .* is a member of lab")
        self.assertRegex(await self.shell("engine", "admits", "payroll", "b"), "refused: .*hanse add")
        self.assertRegex(await self.shell("engine", "describe", "ledger"), "admits members of lab")
        self.assertRegex(await self.shell("peers"), r" b +\S+ +established ")
        await self.shell("domain", "expel", "lab", "b")
        await self.settles(lambda: self.outcome(b, ledger), "permission_denied")
        await b.add(await self.ticket(a))
        await a.remote(ledger).pay(payee, ledger)
        await self.settles(lambda: self.outcome(b, payee), [ledger])
        self.assertEqual(await self.outcome(b, ledger), "permission_denied")

    async def test_an_open_domain_admits_its_members_only_to_the_engines_that_serve_it(self):
        a, b = await self.start("a"), await self.start("b")
        await self.shell("id", "new", "--no-passphrase", "--out", self.folder / "lab.key")
        await self.shell("domain", "create", "--owner", self.folder / "lab.key", "--name", "lab", "--auth", "none",
                         "--introducer", await self.ticket(a), "--out", self.folder / "lab.json")
        await self.shell("domain", "publish", self.folder / "lab.json")
        await self.shell("domain", "join", self.folder / "lab.json", at="b")
        serving, private = await self.ledger(b, "serving", serves=["lab"]), await self.ledger(b)
        await self.settles(lambda: self.outcome(a, serving), [])
        self.assertEqual(await self.outcome(a, private), "permission_denied")  # although a is the introducer of b

    async def may_book(self, node, engine):
        try:
            await node.remote(engine, "ledger/1.0", timeout=60).book("called back")
        except hanse.Error as e:
            self.assertEqual(e.code, "permission_denied")
            return False
        return True

    async def test_only_a_grant_opens_a_callback_and_it_outlasts_a_restart_until_the_node_is_forgotten(self):
        a, b = await self.start("a", **self.fixed("a")), await self.start("b", **PUBLIC, **self.fixed("b"))
        await b.add(await self.ticket(a))
        caller, other, service = await self.ledger(a, "caller"), await self.ledger(a), await self.ledger(b)
        party = (await b.status())["identity"]
        await a.remote(caller).pay(service, caller)
        await self.settles(lambda: self.outcome(b, service), [caller])
        await self.error_of(a.remote(caller).fail_after_a_grant(party))
        self.assertFalse(await self.may_book(b, caller))
        await a.remote(caller).expect_entries(party)
        self.assertEqual([await self.may_book(b, engine) for engine in (caller, other)], [True, False])
        self.assertEqual(await self.outcome(b, caller), "permission_denied")
        self.assertRegex(await self.shell("engine", "list"), "granted to b .*: book")
        await a.stop()
        await self.ledger(await a, "caller")
        self.assertTrue(await self.may_book(b, caller))
        await a.forget(party)
        await a.remote(caller).expect_entries(party)
        self.assertFalse(await self.may_book(b, caller))

    async def test_a_plain_engine_opens_nothing_by_calling_and_one_handler_by_a_grant(self):
        class Payroll:
            def book(self, caller, entry):
                pass

            def entries(self, caller):
                return ["salaries"]

        a, b = await self.start("a"), await self.start("b", **PUBLIC)
        await b.add(await self.ticket(a))
        payroll, service = await a.engine("ledger/1.0")(Payroll()), await self.ledger(b)
        await payroll.remote(service, "ledger/1.0").book(payroll.identity)
        self.assertFalse(await self.may_book(b, payroll.identity))
        payroll.grant((await b.status())["identity"], ["book"])
        await payroll.remote(service, "ledger/1.0").book(payroll.identity)
        self.assertTrue(await self.may_book(b, payroll.identity))
        self.assertEqual(await self.outcome(b, payroll.identity), "permission_denied")

    async def test_the_grant_of_a_plain_engine_outlasts_a_restart_of_its_node(self):
        class Inbox:
            def book(self, caller, entry):
                pass

        a, b = await self.start("a", **self.fixed("a")), await self.start("b")
        await b.add(await self.ticket(a))
        inbox = await (await self.connect()).engine("ledger/1.0", name="inbox")(Inbox)
        inbox.grant((await b.status())["identity"], ["book"])
        await self.settles(lambda: self.may_book(b, inbox.identity), True)
        await a.stop()
        await a
        await inbox
        await self.settles(lambda: self.may_book(b, inbox.identity), True)

    async def test_an_engine_that_no_longer_admits_anybody_gets_the_default_rule(self):
        a, b = await self.start("a"), await self.start("b")
        await b.add(await self.ticket(a))
        self.assertEqual(await self.outcome(b, await self.ledger(a, callers={"anybody": True})), [])
        self.assertEqual(await self.outcome(b, await self.ledger(a)), "permission_denied")

    async def test_forgetting_a_peer_shuts_it_out_of_an_engine_that_has_moved(self):
        a, b, customer = [await self.start(name) for name in ("a", "b", "customer")]
        await self.meet(a, customer)
        await customer.add(await self.ticket(b))
        engine = await a.durable_engine("ledger/1.0", name="ledger")(Ledger)
        await engine.stop()
        await self.shell("engine", "move", "ledger", "--to", self.folder / "b/data/control.sock")
        await self.ledger(b)
        await self.settles(lambda: self.outcome(customer, engine.identity), [])
        await b.forget((await customer.status())["identity"])
        await self.settles(lambda: self.outcome(customer, engine.identity), "permission_denied")

    async def test_an_engine_that_moves_admits_whom_it_admitted_before(self):
        a, b, customer, partner, neighbour = [await self.start(name) for name in ("a", "b", "customer", "partner", "neighbour")]
        await self.meet(a, customer)
        await self.meet(b, neighbour)
        for node in customer, partner:
            await node.add(await self.ticket(b))
        engine = await a.durable_engine("ledger/1.0", name="ledger")(Ledger)
        await a.remote(engine.identity).expect_entries((await partner.status())["identity"])
        await engine.stop()
        await self.shell("engine", "move", "ledger", "--to", self.folder / "b/data/control.sock")
        ledger = await self.ledger(b)
        self.assertEqual([await self.outcome(node, ledger) for node in (customer, partner, neighbour)],
                         [[], "permission_denied", "permission_denied"])
        self.assertTrue(await self.may_book(partner, ledger))

    async def test_an_engine_that_an_earlier_release_has_stored_keeps_the_members_of_its_domains(self):
        a, b, supplier = await self.start("a", **self.fixed("a")), await self.start("b"), await self.start("supplier")
        await b.join((await a.create_domain("lab")).ticket)
        ledger = await self.ledger(a)
        await a.stop()
        record = self.folder / f"a/data/engines/{ledger}.json"
        record.write_text(json.dumps({key: value for key, value in json.loads(record.read_text()).items() if key != "has_one_rule"}))
        await self.ledger(await a)
        await self.settles(lambda: self.outcome(b, ledger), [])
        self.assertRegex(await self.shell("engine", "list"), r"added peers, members of lab \S+ \(default\)")
        await a.join((await supplier.create_domain("suppliers")).ticket)
        self.assertEqual(await self.outcome(supplier, ledger), "permission_denied")

    async def test_events_reach_only_the_handlers_that_the_subscription_names(self):
        class Subscriber(Ledger):
            def __init__(self, context):
                super().__init__(context)
                context.subscribe("news", 10, handlers=["book"])

            def pay(self, caller, payee, entry):
                self.book(caller, "paid")

        a, b = await self.start("a"), await self.start("b")
        lab = await a.create_domain("lab")
        await (await lab.topic("news")).keep()
        news = await (await b.join(lab.ticket)).topic("news")
        ledger = (await a.durable_engine("ledger/1.0", name="ledger")(Subscriber)).identity
        await news.publish("pay", ledger, "forged")
        await news.publish("book", "published")
        await self.settles(lambda: self.outcome(a, ledger), ["published"])
        self.assertFalse(await self.may_book(b, ledger))

    async def test_expelling_a_member_that_was_also_added_shuts_it_out(self):
        a, b = await self.start("a"), await self.start("b")
        await self.meet(a, b)
        await b.join((await a.create_domain("lab")).ticket)
        ledger = await self.ledger(a)
        await self.settles(lambda: self.outcome(b, ledger), [])
        await self.shell("domain", "expel", "lab", "b")
        await self.settles(lambda: self.outcome(b, ledger), "permission_denied")

    async def test_a_member_of_an_open_domain_wins_no_name(self):
        a, bank, outsider = await self.start("a"), await self.start("bank"), await self.start("outsider")
        await self.meet(a, bank)
        await outsider.join((await a.create_domain("lab", open=True)).ticket)
        real, false = await self.ledger(bank), await self.ledger(outsider, callers={"anybody": True})

        async def ledgers():
            return sum(e["name"] == "ledger" for e in await a.engines())

        await self.settles(ledgers, 2)
        await a.remote("ledger").book("from Python")
        await self.shell("send", "ledger", "--protocol", "ledger/1.0", "--body", '["book", "from the shell"]', "--expect-reply")
        self.assertEqual([await self.outcome(a, engine) for engine in (real, false)], [["from Python", "from the shell"], []])

    async def test_durable_messages_wait_in_order_until_their_sender_is_added(self):
        a, b = await self.start("a"), await self.start("b")
        ledger, payer = await self.ledger(a), await self.ledger(b, "payer")
        await b.add(await self.ticket(a))
        entries = [*range(20), "x" * 900_000, *range(20, 30)]
        for entry in entries:
            await b.remote(payer).pay(ledger, entry)
        await wait_for(lambda: "hanse add" in self.log("b") and self.log("a").count("stranger_refused") > 1)
        self.assertEqual(await self.outcome(a, ledger), [])
        await a.add(await self.ticket(b))
        await self.settles(lambda: self.outcome(a, ledger), entries)

    async def test_a_name_alone_never_means_the_engine_of_a_stranger(self):
        a, b = await self.start("a"), await self.start("b", **PUBLIC)
        bank = await self.ledger(b, "bank")
        await b.add(await self.ticket(a))
        await self.settles(lambda: self.names_at(a), {"echo", "bank"})
        call = "--protocol", "ledger/1.0", "--body", '["entries"]', "--expect-reply"
        self.assertIn("only a stranger has", await self.shell("send", "bank", *call, fails=True))
        self.assertIn("only a stranger has", (await self.error_of(a.remote("bank").entries())).detail)
        for name in "b/bank", bank:
            await self.shell("send", name, *call)
        await a.add(await self.ticket(b))
        await self.shell("send", "bank", *call)

    async def test_doctor_names_the_engines_that_a_default_rule_opens_to_anybody(self):
        for name, settings, is_open in ("a", {}, False), ("b", PUBLIC, True):
            node = await self.start(name, **settings)
            await node.create_domain("lab", psk=secrets.token_hex(32))
            await self.ledger(node)
            self.assertEqual("anybody may call ledger" in await self.shell("node", "doctor", at=name), is_open)


if __name__ == "__main__":
    unittest.main()
