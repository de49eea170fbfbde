"""An operator who sets no option to make things safer lets no outsider in. Each seed draws a domain, engines with and
without rules, what members and an outsider try, and what the operator does meanwhile. A model says who may do what.
HANSE_SEEDS=100 asks for more seeds, and HANSE_SEED=17 for one.

Usage: run.sh HANSE ../../generated/access_control/defaults_test.py
"""

import asyncio
import collections
import contextlib
import dataclasses
import json
import os
import random
import shutil
import sys
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster/python"))
import hanse
from kit import NodeTest, wait_for

SEEDS_FOR_EVIDENCE = 6  # fewer seeds may lack some by chance
SEEDS = ([int(os.environ["HANSE_SEED"])] if "HANSE_SEED" in os.environ
         else range(int(os.environ.get("HANSE_SEEDS", SEEDS_FOR_EVIDENCE))))
STEPS = 30
HANDLERS = "read", "write", "pay"
EVIDENCE = {
    "an outsider calls an engine without a rule that serves a domain with a key",
    "an outsider lists the engines",
    "an added node calls an engine without a rule",
    "an expelled member calls an engine without a rule",
    "a member's event reaches a handler",
    "a member publishes for a handler that is closed to it",
    "a banned member publishes for a handler that is open to members",
    "a node tries to join without a key",
    "a node tries to join with a key from before a rotation",
    "a node joins with a rotated key",
}


@dataclasses.dataclass
class Engine:
    name: str
    callers: str | None  # "members" or "treasurer"
    guards_pay: bool  # only the treasurer may call `pay`
    is_durable: bool
    serves: bool
    subscribes: bool
    identity: str = ""

    @classmethod
    def draw(cls, draw, name):
        is_durable = draw.random() < 0.7
        return cls(name, draw.choice([None, None, None, "members", "treasurer"]), draw.random() < 0.6, is_durable,
                   serves=draw.random() < 0.6, subscribes=is_durable and draw.random() < 0.8)


@dataclasses.dataclass
class Model:
    """What the manual promises. It knows nothing of how a node keeps that."""
    members: set = dataclasses.field(default_factory=lambda: {"treasurer", "partner"})
    added: set = dataclasses.field(default_factory=set)
    banned: set = dataclasses.field(default_factory=set)

    def admits(self, who, engine, is_event=False):
        by_default = self.members if engine.serves or is_event else self.added
        callers = {None: by_default, "members": self.members, "treasurer": {"treasurer"}}[engine.callers]
        return who in callers - self.banned

    def allows(self, who, engine, handler, is_event=False):
        if handler == "pay" and engine.guards_pay:
            return who == "treasurer"  # whom each stated rule admits
        return self.admits(who, engine, is_event)


class Story:
    """The node "host" has the engines, and introduces the members. The outsider has the ticket of a member's node."""

    def __init__(self, test, seed, stack, evidence):
        self.test, self.seed, self.stack, self.evidence = test, seed, stack, evidence
        self.draw, self.model = random.Random(seed), Model()
        self.folder = test.folder / str(seed)
        self.key_file = self.folder / "lab.psk"
        self.engines = [Engine.draw(self.draw, f"ledger{n}") for n in range(3)]
        self.founding = ("with a key file", "in the shell", "in a program")[seed % 3]
        self.nodes, self.identities = {}, {}
        self.keys = []  # a copy of the key file from each generation
        self.attempts = []  # who has tried which way; the index is the mark in the message
        self.runs, self.broken, self.diary = set(), {}, []

    def breaks(self, promise, how):
        self.broken.setdefault(promise, how)

    async def shell(self, *words, at="host"):
        return await self.test.shell(*words, at=f"{self.seed}/{at}")

    async def start(self, name, stack):
        starting = hanse.start(name, directory=self.folder / name, listen=["tls://127.0.0.1:0"])
        node = self.nodes[name] = await stack.enter_async_context(starting)
        self.identities[name] = (await node.status())["identity"]
        return node

    async def ticket_of(self, name):
        return (await self.nodes[name].status())["ticket"]

    # --- the set-up, as the guides show it ---

    async def found_domain(self):
        """Returns what the operator gives to the nodes that are to join."""
        if self.founding == "in a program":
            return [(await self.nodes["host"].create_domain("lab")).ticket]
        owner, file = self.folder / "lab.key", self.folder / "lab.json"
        has_own_key = self.founding == "with a key file"
        await self.shell("id", "new", "--no-passphrase", "--out", owner)
        if has_own_key:
            await self.shell("domain", "psk", "--out", self.key_file)
        made = await self.shell("--json", "domain", "create", "--owner", owner, "--name", "lab", "--out", file,
                                "--introducer", await self.ticket_of("host"), *(["--auth", "psk"] if has_own_key else []))
        key = ["--psk-file", self.key_file] if has_own_key else []
        await self.shell("domain", "publish", file, *key)
        if self.key_file.exists():
            self.copy_key()
        return [json.loads(made)["ticket"], *(["--psk-file", self.keys[0]] if has_own_key else [])]

    def copy_key(self):
        self.keys.append(shutil.copy(self.key_file, self.folder / f"generation{len(self.keys)}.psk"))

    def class_of(self, engine, topic):
        story = self

        class Ledger:
            def __init__(self, context=None):
                if engine.subscribes:
                    context.subscribe(topic, handlers=HANDLERS)

            def read(self, caller, mark):
                story.note_run(engine, "read", mark)

            def write(self, caller, mark):
                story.note_run(engine, "write", mark)

            def pay(self, caller, mark):
                story.note_run(engine, "pay", mark)
        return Ledger

    async def spawn(self, engine, topic):
        host, treasurer = self.nodes["host"], {"identities": [self.identities["treasurer"]]}
        options = {"name": engine.name, "serves": ["lab"] if engine.serves else []}
        if engine.callers:
            options["callers"] = treasurer if engine.callers == "treasurer" else {"members_of": "lab"}
        if engine.guards_pay:
            options["handler_callers"] = {"pay": treasurer}
        make = host.durable_engine if engine.is_durable else host.engine
        engine.identity = (await make(f"{engine.name}/1.0", **options)(self.class_of(engine, topic))).identity

    async def set_up(self):
        self.folder.mkdir()
        for name in ("host", "treasurer", "partner", "outsider"):
            await self.start(name, self.stack)
        means = await self.found_domain()
        for name in sorted(self.model.members):
            await self.shell("domain", "join", *means, at=name)
        status = json.loads(await self.shell("--json", "domain", "status", "lab", at="partner"))["domains"][0]
        self.domain, self.public_ticket = status["domain"], status["ticket"]
        await self.shell("add", await self.ticket_of(self.draw.choice(["host", "treasurer", "partner"])), at="outsider")
        self.topics = {name: await (await self.nodes[name].domain("lab")).topic("news") for name in ("host", "treasurer", "partner")}
        await self.topics["treasurer"].keep()
        self.news = await self.topics["treasurer"].subscribe()
        for engine in self.engines:
            await self.spawn(engine, self.topics["host"])
        await self.publish("partner", "read")  # the members meet before one of them is banned

    # --- what members and outsiders try ---

    def new_mark(self, who, way):
        self.attempts.append((who, way))
        return len(self.attempts) - 1

    def note_run(self, engine, handler, mark):
        who, way = self.attempts[mark]
        self.runs.add((engine.name, mark))
        if self.model.allows(who, engine, handler, way == "an event"):
            return
        promise = ("a ban holds" if who in self.model.banned
                   else "the rules hold for events" if way == "an event"
                   else "an engine without a rule admits no outsider" if not engine.callers and not self.model.admits(who, engine)
                   else "the rules hold for calls")
        self.breaks(promise, f"{handler} of {engine.name} has run for {way} of the {who}")

    async def call(self, who, engine, handler, is_to_domain, is_reliable):
        is_to_domain = is_to_domain and engine.serves
        must_succeed = self.model.allows(who, engine, handler) and (who in self.model.members or not is_to_domain)
        remote = self.nodes[who].remote(self.domain if is_to_domain else engine.identity, f"{engine.name}/1.0",
                                        timeout=20 if must_succeed else 2, reliable=is_reliable and not is_to_domain)
        if not engine.callers and not is_to_domain and who not in self.model.banned:
            self.evidence["an added node calls an engine without a rule"] += who in self.model.added
            self.evidence["an expelled member calls an engine without a rule"] += who == "partner" and who not in self.model.members
            self.evidence["an outsider calls an engine without a rule that serves a domain with a key"] += (
                who == "outsider" and who not in self.model.added and engine.serves and self.founding == "with a key file")
        deadline = time.monotonic() + 30  # a node learns of an engine a little later
        while True:
            try:
                return await getattr(remote, handler)(self.new_mark(who, "a call"))
            except hanse.Error as why:
                if not must_succeed:
                    return
                if time.monotonic() > deadline:
                    return self.breaks("an admitted caller is served", f"the {who} gets {why} from {engine.name}")
            await asyncio.sleep(0.2)

    async def publish(self, who, handler):
        """The treasurer publishes after it has got the event, so the engines have dealt with the event when they get that."""
        mark = self.new_mark(who, "an event")
        await self.topics[who].publish(handler, mark)
        async with asyncio.timeout(60):
            while (await anext(self.news)).body != [handler, mark]:
                pass
        last = self.new_mark("treasurer", "an event")
        await self.topics["treasurer"].publish("read", last)
        for engine in (e for e in self.engines if e.subscribes):
            await wait_for(lambda: (engine.name, last) in self.runs)
            is_allowed, is_banned = self.model.allows(who, engine, handler, is_event=True), who in self.model.banned
            if is_allowed and (engine.name, mark) not in self.runs and mark != 0:  # the first may precede a subscription
                self.breaks("an admitted publisher is heard", f"{engine.name} lacks {handler} of the {who}")
            self.evidence["a member's event reaches a handler"] += is_allowed
            self.evidence["a member publishes for a handler that is closed to it"] += self.model.admits(who, engine, is_event=True) and not is_allowed
            self.evidence["a banned member publishes for a handler that is open to members"] += (
                is_banned and Model().allows(who, engine, handler, is_event=True))

    async def list_engines(self):
        names = {listed["name"] for listed in await self.nodes["outsider"].engines()}
        self.evidence["an outsider lists the engines"] += not self.model.added
        for engine in self.engines:
            if engine.name in names and not self.model.admits("outsider", engine):
                self.breaks("an outsider learns no name", f"it lists {engine.name}")

    async def try_to_join(self, key):
        """A new node knows the domain's public ticket. It may have a key that a member was given."""
        has_newest = key is not None and key == self.keys[-1]
        async with contextlib.AsyncExitStack() as stack:
            name = f"newcomer{len(self.nodes)}"
            await self.start(name, stack)
            words = "domain", "join", self.public_ticket, "--timeout", 30_000 if has_newest else 4000
            joining = await asyncio.create_subprocess_exec(
                *self.test.command(*words, *(["--psk-file", key] if key else []), at=f"{self.seed}/{name}"),
                stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.PIPE)
            refusal = (await joining.communicate())[1].decode().strip()
            if joining.returncode == 0:
                await self.shell("domain", "leave", "lab", at=name)
        if has_newest:
            self.evidence["a node joins with a rotated key"] += len(self.keys) > 1
            if joining.returncode != 0:
                self.breaks("the newest key admits a node", refusal)
        else:
            self.evidence["a node tries to join " + ("with a key from before a rotation" if key else "without a key")] += 1
            if joining.returncode == 0:
                self.breaks("a rotated key admits no node" if key else "a domain is private", f"{name} has joined")

    # --- what the operator does ---

    async def expel(self):
        await self.shell("domain", "expel", "lab", self.identities["partner"])
        self.model.members.discard("partner")
        if self.keys:
            self.copy_key()

    async def rotate(self):
        await self.shell("domain", "psk", "--rotate", self.key_file, "--overlap-hours", 0)
        self.copy_key()

    async def ban(self):
        await self.shell("trust", self.identities["partner"], 0)
        self.model.banned.add("partner")
        await self.publish("partner", self.draw.choice(HANDLERS))  # it may be expelled soon

    async def add(self):
        self.model.added.add("outsider")
        await self.shell("add", await self.ticket_of("outsider"))

    # --- the course of a story ---

    def draw_step(self, progress):
        """The operator acts more often towards the end, so that the first steps meet the defaults."""
        draw, model = self.draw, self.model
        is_member = "partner" in model.members
        steps = [
            (10, self.call, draw.choice(["outsider", "outsider", "partner", "partner", "treasurer"]), draw.choice(self.engines),
             draw.choice(HANDLERS), draw.random() < 0.3, draw.random() < 0.5),
            (4, self.publish, "partner" if is_member else "treasurer", draw.choice([*HANDLERS, "pay"])),
            (1, self.list_engines),
            (0.7, self.try_to_join, draw.choice([None, *self.keys])),
            (3 * progress * is_member, self.expel),
            (3 * (len(self.keys) == 1), self.rotate),
            (3 * progress * (is_member and not model.banned), self.ban),
            (2 * progress * (not model.added), self.add),
        ]
        return draw.choices(steps, [step[0] for step in steps])[0][1:]

    async def run(self):
        await self.set_up()
        for number in range(STEPS):
            action, *arguments = self.draw_step(number / STEPS)
            self.diary.append(" ".join([action.__name__, *(str(getattr(a, "name", a)) for a in arguments)]))
            await action(*arguments)
        await self.list_engines()
        for key in self.keys or [None]:
            await self.try_to_join(key)

    def in_words(self):
        lines = [f"seed {self.seed} breaks: {promise}: {how}" for promise, how in self.broken.items()]
        return "\n".join(["", *lines, f"the domain was founded {self.founding}", *map(str, self.engines), *self.diary])


class DefaultsTest(NodeTest):
    async def test_the_defaults_keep_outsiders_out(self):
        evidence = collections.Counter()
        for seed in SEEDS:
            with self.subTest(seed=seed):
                async with contextlib.AsyncExitStack() as stack:
                    story = Story(self, seed, stack, evidence)
                    try:
                        await story.run()
                    except Exception as why:
                        why.add_note(story.in_words())
                        raise
                if story.broken:
                    self.fail(story.in_words())
        if len(SEEDS) >= SEEDS_FOR_EVIDENCE:
            self.assertEqual(EVIDENCE - set(+evidence), set(), "the seeds have not drawn this")


if __name__ == "__main__":
    unittest.main()
