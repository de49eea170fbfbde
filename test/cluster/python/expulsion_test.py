"""An expulsion ends all access, a name keeps its meaning, and refusals show. Usage: run.sh HANSE expulsion_test.py"""

import asyncio
import http.client
import json
import subprocess
import unittest
from collections.abc import Awaitable, Callable
from typing import Any

import hanse
from kit import NodeTest

ADD = ("--protocol", "calculator/1.0", "--body", '["add", 3, 4]')


class Orders:
    def __init__(self, context: hanse.Context):
        self.store = context.store

    def place(self, caller: str, number: int) -> None:
        self.store["numbers"] = [*self.numbers(caller), number]

    def numbers(self, caller: str) -> list[int]:
        return list(self.store.get("numbers", []))


class Partners(NodeTest):
    """The nodes a, b and c are members of the private domain `lab`. The first two are its introducers."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.nodes = {name: await self.start(name, listen=[f"unix://{self.folder}/{name}.sock"]) for name in "abc"}
        status = {name: await node.status() for name, node in self.nodes.items()}
        self.ids = {name: s["identity"] for name, s in status.items()}
        await self.shell("id", "new", "--no-passphrase", "--out", self.folder / "lab.key")
        await self.shell("domain", "create", "--owner", self.folder / "lab.key", "--name", "lab", "--out", self.folder / "lab.json",
                         "--introducer", status["a"]["ticket"], "--introducer", status["b"]["ticket"])
        await self.shell("domain", "publish", self.folder / "lab.json")
        self.invitation = await self.invite()
        for name in "bc":
            await self.shell("domain", "join", self.invitation, at=name)
        for name in "abc":
            await self.settles(self.count_members, 3, name)

    async def ask(self, *words: object, at: str = "a") -> Any:
        done = await asyncio.to_thread(subprocess.run, self.command("--json", *words, at=at), capture_output=True, encoding="utf-8")
        return json.loads(done.stdout)

    async def settles(self, read: Callable[..., Awaitable[object]], wanted: object, *arguments: object) -> None:
        for _ in range(600):
            if (found := await read(*arguments)) == wanted:
                return
            await asyncio.sleep(0.1)
        self.assertEqual(found, wanted)

    async def count_members(self, at: str) -> int:
        return int((await self.ask("domain", "status", "lab", at=at))["domains"][0]["members"])

    async def invite(self, at: str = "a") -> str:
        return str((await self.ask("domain", "invite", "lab", at=at))["invitation"])

    async def findings(self, about: str, at: str = "a") -> list[str]:
        found = (await self.ask("node", "doctor", at=at))["findings"]
        return [f"{f['says']} {f['advice']}" for f in found if f["about"] == about and not f["ok"]]

    async def spawn(self, name: str, callers: object, at: str = "a") -> str:
        spawned = await self.ask("engine", "spawn", name, "--type", "calculator", "--callers", json.dumps(callers), at=at)
        return str(spawned["identity"])

    async def outcome(self, engine: str, at: str = "c") -> object:
        answer = await self.ask("send", engine, *ADD, "--expect-reply", at=at)
        return answer["error"]["code"] if "error" in answer else answer["reply"]

    async def restart(self, name: str) -> None:
        await self.nodes[name].stop()
        await self.nodes[name]


class Expulsions(Partners):
    async def run_restored(self) -> None:
        restored = subprocess.Popen(self.command("node", "run", self.folder / "restored/config.json"), stdout=subprocess.PIPE,
                                    stderr=subprocess.DEVNULL)
        self.enterContext(restored)
        self.addCleanup(restored.terminate)
        assert restored.stdout
        await asyncio.to_thread(restored.stdout.readline)

    async def test_the_old_invitation_ends_at_every_introducer_and_stays_ended_after_a_restore(self) -> None:
        first_key = (self.folder / "lab.psk").read_text()
        await self.shell("node", "backup", self.folder / "backup")
        await self.nodes["b"].stop()
        self.assertIn("all invitations have ended", await self.shell("domain", "expel", "lab", "c"))
        self.assertNotEqual((self.folder / "lab.psk").read_text(), first_key)
        [lacking] = await self.findings("domain")
        self.assertIn(self.ids["b"], lacking)
        await self.nodes["b"]
        await self.settles(self.findings, [], "domain")
        invitation = await self.invite()
        self.assertEqual(await self.invite("b"), invitation)
        await self.start("d")
        self.assertIn("new invitation", await self.shell("domain", "join", self.invitation, at="d", fails=True))

        for name in "ab":
            await self.nodes[name].stop()
        (self.folder / "lab.psk").write_text(first_key)
        await self.shell("node", "restore", self.folder / "backup", self.folder / "restored")
        await self.run_restored()
        self.assertEqual(await self.invite("restored"), invitation)

    async def test_an_introducer_that_was_away_takes_back_what_it_has_admitted_by_the_ended_invitation(self) -> None:
        await self.nodes["b"].stop()
        await self.shell("domain", "expel", "lab", "c")
        invitation = await self.invite()
        await self.nodes["a"].stop()
        await self.nodes["c"].stop()
        await self.nodes["b"]
        await self.start("d")
        await self.shell("domain", "join", self.invitation, "--timeout", "60000", at="d")
        engine = await self.spawn("sums", {"members_of": "lab"}, at="b")
        await self.settles(self.outcome, [7], engine, "d")
        await self.nodes["a"]
        await self.settles(self.outcome, "permission_denied", engine, "d")
        await self.settles(self.count_members, 2, "a")
        self.assertEqual([await self.invite(name) for name in "ab"], [invitation] * 2)

    async def test_a_restore_repeats_an_expulsion_that_no_other_member_knows_of(self) -> None:
        engine = await self.spawn("sums", {"members_of": "lab"})
        await self.shell("node", "backup", self.folder / "backup")
        for name in "bc":
            await self.nodes[name].stop()
        await self.shell("domain", "expel", "lab", "c")
        await self.nodes["a"].stop()
        await self.shell("node", "restore", self.folder / "backup", self.folder / "restored")
        await self.run_restored()
        await self.nodes["c"]
        await self.settles(self.count_members, 2, "restored")
        await self.settles(self.outcome, "permission_denied", engine)

    async def test_the_entries_of_the_expelling_node_end_and_those_of_others_are_named(self) -> None:
        listing = await self.spawn("listing", {"identities": [self.ids["c"]]})
        foreign = await self.spawn("foreign", {"identities": [self.ids["c"]]}, at="b")
        among = await self.spawn("among", {"members_of": "lab", "members": [self.ids["c"]]}, at="b")
        await self.restart("b")
        for engine in (listing, foreign, among):
            await self.settles(self.outcome, [7], engine)
        await self.settles(self.outcome, "permission_denied", among, "a")

        self.assertEqual((await self.ask("domain", "expel", "lab", "c"))["ended_entries"], ["the rule of listing"])
        self.assertEqual(await self.outcome(listing), "permission_denied")
        self.assertEqual([e["admits"] for e in (await self.ask("engine", "list"))["engines"] if e["name"] == "listing"], ["its own node"])
        await self.settles(self.outcome, "permission_denied", among)
        self.assertEqual(await self.outcome(foreign), [7])
        [entry] = await self.findings("expelled", "b")
        self.assertRegex(entry, f"{self.ids['c']}.*the rule of foreign")
        self.assertEqual(await self.findings("expelled"), [])
        await self.restart("a")
        await self.settles(self.outcome, "permission_denied", listing)
        await self.shell("domain", "promote", "lab", self.ids["c"], "--level", "10")
        self.assertEqual(await self.outcome(listing), [7])

    async def test_doctor_names_a_grant_to_a_node_that_another_member_has_expelled(self) -> None:
        class Inbox:
            def update(self, caller: str) -> None:
                pass

        (await self.nodes["b"].engine("inbox/1.0", name="inbox")(Inbox)).grant(self.ids["c"], ["update"])
        await self.shell("domain", "expel", "lab", "c")
        await self.settles(self.count_members, 2, "b")
        [entry] = await self.findings("expelled", "b")
        self.assertRegex(entry, f"a grant of inbox.*hanse forget {self.ids['c']}")
        await self.shell("forget", self.ids["c"], at="b")
        self.assertEqual(await self.findings("expelled", "b"), [])

    async def test_doctor_advises_adding_a_peer_only_where_that_admits_it(self) -> None:
        closed = await self.spawn("closed", {"identities": [self.ids["b"]]})
        await self.settles(self.outcome, "permission_denied", closed)
        [refusal] = await self.findings("refused")
        self.assertIn("change the `callers` of closed", refusal)
        self.assertNotIn("hanse add", refusal)


class Names(Partners):
    async def orders(self, at: str) -> hanse.Engine:
        return await self.nodes[at].durable_engine("orders/1.0", name="orders", callers={"members_of": "lab"})(Orders)

    async def count_running(self, at: str) -> int:
        return sum(e["name"] == "orders" and bool(e["protocols"]) for e in await self.nodes[at].engines())

    async def place(self, target: str, number: int, fails: bool = False) -> str:
        return await self.shell("send", target, "--protocol", "orders/1.0", "--body", f'["place", {number}]', "--expect-reply",
                                "--timeout", "3000", fails=fails)

    async def test_the_gateway_sends_nothing_to_a_partner_while_the_own_engine_is_down(self) -> None:
        own, _ = await self.orders("a"), await self.orders("b")
        await self.settles(self.count_running, 2, "a")
        await own.stop()
        await self.restart("a")
        await self.settles(self.count_running, 1, "a")
        gateway = subprocess.Popen(self.command("--json", "http", "orders", "--listen", "127.0.0.1:0", "--directory", self.folder / "web"),
                                   stdout=subprocess.PIPE, text=True)
        self.enterContext(gateway)
        self.addCleanup(gateway.terminate)
        assert gateway.stdout
        lines = iter(gateway.stdout.readline, "}\n")
        said = await asyncio.to_thread(lambda: json.loads("".join(lines) + "}"))

        def post(number: int) -> int:
            connection = http.client.HTTPConnection(said["url"].removeprefix("http://"), timeout=60)
            self.addCleanup(connection.close)
            token = (self.folder / "web/http.token").read_text().strip()
            connection.request("POST", "/orders/place", json.dumps([number]), {"Authorization": f"Bearer {token}"})
            return connection.getresponse().status

        self.assertEqual(await asyncio.to_thread(post, 1), 503)
        self.assertIn("hanse forget orders", await self.place("orders", 2, fails=True))
        await self.orders("a")
        await self.settles(asyncio.to_thread, 200, post, 3)
        self.assertEqual(await self.nodes["a"].remote("orders").numbers(), [3])
        self.assertEqual(await self.nodes["a"].remote("b/orders").numbers(), [])

    async def test_a_name_stays_with_its_first_node_until_the_operator_frees_it(self) -> None:
        first = await self.orders("b")
        await self.settles(self.count_running, 1, "a")
        await self.nodes["a"].remote("orders").place(1)
        await self.orders("c")
        await self.settles(self.count_running, 2, "a")
        await self.place("orders", 2)
        self.assertEqual(await self.nodes["a"].remote(f"{self.ids['b']}/orders").numbers(), [1, 2])
        await first.stop()
        await self.restart("a")
        await self.settles(self.count_running, 1, "a")
        await self.place("orders", 3, fails=True)
        await self.error_of(self.nodes["a"].remote("orders", timeout=3).place(4))
        self.assertEqual(await self.nodes["a"].remote("c/orders").numbers(), [])
        await self.shell("forget", "orders")
        await self.nodes["b"].stop()
        await self.settles(self.is_present, False, "b")
        await self.place("orders", 5)
        self.assertEqual(await self.nodes["a"].remote("c/orders").numbers(), [5])

    async def is_present(self, node: str) -> bool:
        return any(e["node"] == self.ids[node] and e["present"] for e in await self.nodes["a"].engines())

    async def test_a_name_follows_its_engine_when_that_moves(self) -> None:
        moving = await self.spawn("sums", {"members_of": "lab"})
        await self.spawn("sums", {}, at="c")
        await self.shell("engine", "move", "sums", "--to", self.folder / "b/data/control.sock")
        await self.settles(self.outcome, [7], "sums", "a")
        self.assertEqual((await self.ask("send", "sums", *ADD, "--expect-reply"))["destination"], moving)


class Tickets(Partners):
    async def known_at(self, at: str) -> set[str]:
        return {p["name"] for p in (await self.ask("peers", at=at))["peers"]}

    async def test_a_ticket_reveals_no_member_until_its_holder_is_added(self) -> None:
        public = await self.spawn("public", {"anybody": True}, at="b")
        outsider = await self.start("d")
        await outsider.add((await self.nodes["a"].status())["ticket"])
        await self.start("e")
        await self.shell("domain", "join", self.invitation, at="e")
        nobody = (await self.ask("id", "new", "--no-passphrase", "--out", self.folder / "nobody.key"))["identity"]
        # Both commands ask for the nodes near that identity, and then dial them.
        await asyncio.gather(*(self.shell(*words, nobody, "--timeout", "3000", at=name, fails=True)
                               for words in (["ping"], ["domain", "find"]) for name in "db"))
        self.assertEqual(await self.known_at("d"), {"a"})
        await self.settles(self.outcome, [7], public, "d")
        await self.shell("add", (await outsider.status())["identity"])
        await self.settles(self.known_at, {"a", "b", "c", "e"}, "d")


class Refusals(Partners):
    async def test_events_that_a_rule_has_refused_can_be_retried_once_it_admits_their_publisher(self) -> None:
        class Subscriber(Orders):
            def __init__(self, context: hanse.Context):
                super().__init__(context)
                context.subscribe("news", 1000, handlers=["place"])

        async def subscribe(callers: dict[str, Any]) -> hanse.Engine:
            return await self.nodes["a"].durable_engine("orders/1.0", name="orders", callers=callers)(Subscriber)

        async def numbers() -> list[int]:
            return list(await self.nodes["a"].remote("orders").numbers())

        async def failed() -> list[dict[str, Any]]:
            return list((await self.ask("engine", "failed", "orders"))["messages"])

        topics = {name: await (await node.domain("lab")).topic("news") for name, node in self.nodes.items()}
        await topics["a"].keep()
        await subscribe({"identities": [self.ids["b"]]})
        for number in range(100):
            await topics["c"].publish("place", number)
        await topics["b"].publish("place", 100)
        await self.settles(numbers, [100])
        await self.settles(self.count_findings, 1, "the rule of orders has refused 100 events")
        await self.restart("a")
        await subscribe({"identities": [self.ids["b"]]})
        [refused] = await failed()
        self.assertEqual(refused["source"], self.ids["c"])
        self.assertIn("skipped 100 of the 100 events again", await self.shell("engine", "retry", "orders", refused["number"], fails=True))
        await subscribe({"members_of": "lab"})
        await self.shell("engine", "retry", "orders", refused["number"])
        await self.settles(numbers, [100, *range(100)])
        self.assertEqual(await failed(), [])

    async def count_findings(self, text: str) -> int:
        return sum(text in f for f in await self.findings("refused"))

    async def test_engine_list_shows_the_rule_of_a_program_that_the_node_does_not_keep(self) -> None:
        await self.nodes["a"].engine("inbox/1.0", name="inbox")(object())
        [listed] = [e for e in (await self.ask("engine", "list"))["engines"] if e["name"] == "inbox"]
        self.assertEqual(listed["admits"], "added peers (default)")

    async def test_both_ends_name_a_refused_one_way_message_and_the_remedy_works(self) -> None:
        stranger = await self.start("d")
        who = (await stranger.status())["identity"]
        sums = (await self.ask("engine", "spawn", "sums", "--type", "calculator"))["identity"]
        await stranger.add((await self.nodes["a"].status())["ticket"])
        await self.settles(self.outcome, "permission_denied", sums, "d")
        self.assertIn("has refused the message", await self.shell("send", sums, *ADD, at="d", fails=True))
        [here], [there] = await self.findings("refused"), await self.findings("refused", "d")
        self.assertRegex(here, f"sums .*{who}.*hanse add {who}")
        self.assertRegex(there, f"{self.ids['a']}.*hanse add {who}")
        await self.shell("add", who)
        self.assertIn("sent", await self.shell("send", sums, *ADD, at="d"))
        self.assertEqual(await self.outcome(sums, "d"), [7])

    async def test_both_ends_name_a_link_that_a_relay_has_refused(self) -> None:
        relay = await (await self.start("relay", relay={"forwards": True})).status()
        settings: dict[str, Any] = {"listen": [], "schemes": ["tls", "circuit"], "relay": {"tickets": [relay["ticket"]]}}
        hidden = await (await self.start("hidden", **settings)).status()
        await self.shell("add", hidden["ticket"])
        await self.shell("ping", hidden["identity"], "--timeout", "3000", fails=True)
        [there] = await self.findings("refused")
        [here] = [f for f in await self.findings("refused", "relay") if self.ids["a"] in f]  # b and c may dial it, too
        self.assertRegex(here, f"to relay.*{self.ids['a']}.*{hidden['identity']}.*hanse add")
        self.assertRegex(there, f"{relay['identity']}.*to relay.*hanse add")

    async def test_no_error_prints_an_invitation(self) -> None:
        secret = self.invitation[-40:]
        for words in (["add"], ["forget"], ["ping"], ["domain", "status"], ["domain", "expel", "lab"], ["peers"], ["node", "run"], [],
                      ["domain", "join", self.invitation, "--psk-file"], ["domain", "join", self.invitation, "--timeout"]):
            for form in ([], ["--json"]):
                done = subprocess.run(self.command(*form, *words, self.invitation), capture_output=True, encoding="utf-8")
                self.assertNotEqual(done.returncode, 0, words)
                self.assertNotIn(secret, done.stdout + done.stderr, words)
        self.assertNotIn(secret, str(await self.error_of(self.nodes["a"].domain(self.invitation))))


if __name__ == "__main__":
    unittest.main()
