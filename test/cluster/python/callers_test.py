"""Who may call an engine, and what its name means, with real nodes, the shell and Python."""

import asyncio
import json
import secrets
import unittest

from kit import NodeTest


class Payroll:
    def total(self, caller):
        return 7

    def pay(self, caller):
        return "paid"


class CallersTest(NodeTest):
    async def asyncSetUp(self):
        """The nodes a and b are members of the private domain "lab". The node c is a stranger with a link to a."""
        await super().asyncSetUp()
        self.a, self.b, self.c = await asyncio.gather(*map(self.start, "abc"))
        psk = secrets.token_hex(32)
        lab = await self.a.create_domain("lab", psk=psk)
        await self.b.join(lab.ticket, psk)
        await self.shell("add", (await self.a.status())["ticket"], at="c")

    async def listed(self, node, name, count=1):
        async with asyncio.timeout(30):
            while len(found := [e for e in await node.engines() if e["name"] == name]) < count:
                await asyncio.sleep(0.05)
        return found

    async def spawn(self, name, callers):
        reader, writer = await asyncio.open_unix_connection(self.folder / "a/data/control.sock")
        request = {"command": "spawn_engine", "name": name, "type": "calculator", "callers": callers}
        writer.write(json.dumps(request).encode() + b"\n")
        answer = await reader.readline()
        writer.close()
        return answer.decode()

    async def test_only_members_call_and_see_engines_of_python_and_of_the_node(self):
        rules = {"callers": {"members_of": "lab"}, "handler_callers": {"pay": {"members_of": "lab", "level": 1}}}
        payroll = await self.a.engine("payroll/1.0", name="payroll", **rules)(Payroll)
        self.assertNotIn("error", await self.spawn("sums", {"members_of": "lab"}))
        await self.a.engine("payroll/1.0", name="open", callers={"anybody": True})(Payroll)
        [sums] = await self.listed(self.b, "sums")
        await self.listed(self.c, "open")
        self.assertFalse({"payroll", "sums"} & {e["name"] for e in await self.c.engines()})
        for reliable in (False, True):
            member = self.b.remote("payroll", reliable=reliable)
            self.assertEqual(await member.total(), 7)
            self.assertEqual(await self.b.remote("sums", reliable=reliable).add(1, 2), 3)
            for call in (member.pay(), member("pay", handler="total"),
                         self.c.remote(payroll.identity, "payroll/1.0", reliable=reliable).total(),
                         self.c.remote(sums["identity"], "calculator/1.0", reliable=reliable).add(1, 2)):
                self.assertEqual((await self.error_of(call)).code, "permission_denied")
        self.assertEqual(await self.a.remote(payroll).pay(), "paid")

        await self.shell("engine", "stop", "sums")
        await self.shell("engine", "resume", "sums")
        call = self.c.remote(sums["identity"], "calculator/1.0").add(1, 2)
        self.assertIn((await self.error_of(call)).code, ("permission_denied", "engine_down"))
        self.assertIn("members_of", (self.folder / f"a/data/engines/{sums['identity']}.json").read_text())
        self.assertIn("members_of", await self.spawn("other", {"members_of": "lap"}))

    async def test_a_strangers_name_displaces_nothing_and_an_unclear_name_is_refused(self):
        async def meaning_of(name):
            return json.loads(await self.shell("--json", "why", name))["destination"]

        lab = await meaning_of("lab")
        ours = await self.b.engine("payroll/1.0", name="payroll", callers={"members_of": "lab"})(Payroll)
        for name in ("lab", "payroll", "b", "c"):
            await self.c.engine("payroll/1.0", name=name)(Payroll)
            await self.listed(self.a, name, 2 if name == "payroll" else 1)
        self.assertEqual(await meaning_of("lab"), lab)
        self.assertEqual(await meaning_of("payroll"), ours.identity)
        self.assertEqual(await meaning_of("b"), (await self.b.status())["identity"])
        self.assertEqual(await self.a.remote("payroll").total(), 7)
        trusted = json.loads(await self.shell("--json", "trust", "c", "100"))
        self.assertEqual(trusted["identity"], (await self.c.status())["identity"])

        twin = await self.b.engine("payroll/1.0", name="lab", callers={"members_of": "lab"})(Payroll)
        await self.listed(self.a, "lab", 2)
        refusal = await self.shell("why", "lab", fails=True)
        self.assertTrue(lab in refusal and twin.identity in refusal, refusal)
        self.assertEqual(await meaning_of("b/lab"), twin.identity)


unittest.main()
