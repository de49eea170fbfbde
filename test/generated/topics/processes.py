"""Generates histories of a kept topic with real nodes, through the Python package and the shell.

Usage: run.sh HANSE processes.py [SEEDS [FIRST]]. The seed decides what is drawn, but not the timing."""

import asyncio
import collections
import contextlib
import dataclasses
import json
import logging
import os
import pathlib
import random
import signal
import sys
import tempfile
import time

import hanse

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
from node_process import NodeProcess

ALL = 1_000_000
STEPS = 10
PATIENCE_SECONDS = 60
MANY_TOPICS = 100


@dataclasses.dataclass
class Published:
    """One attempt to publish. Its number is its index."""

    topic: str
    publisher: str
    way: str
    causes: list
    is_confirmed: bool = False
    is_undone: bool = False


@dataclasses.dataclass
class Reading:
    """What one subscriber has got."""

    kind: str
    topic: str
    first_owed: float = 0
    numbers: list = dataclasses.field(default_factory=list)
    missed: collections.Counter = dataclasses.field(default_factory=collections.Counter)  # by publisher


class Site(NodeProcess):
    """A node over all its restarts."""

    def __init__(self, folder):
        super().__init__(pathlib.Path(os.environ["HANSE_PROGRAM"]), folder)
        self.node = None  # the connection to it, while it runs
        self.keeps = self.has_clerk = False
        self.clerk = None
        self.latest = {}  # the last event that was confirmed or heard here, by topic, publisher and way

    async def shell(self, *words, **options):
        return await asyncio.create_subprocess_exec(*self.command("--json", *words), **options)


def clerk_of(topic):
    class Clerk:
        """A durable engine that reads the topic from its beginning, and publishes on order."""

        def __init__(self, context):
            self.context, self.store = context, context.store
            context.subscribe(topic, ALL, handlers=["news"], on_gap="_missed")

        def news(self, publisher, number):
            self._take(number)

        def say(self, caller, number, is_undone):
            self.context.publish(topic, "news", number)
            if is_undone:
                raise hanse.Error("constraint", "the turn is undone")

        def taken(self, caller):
            return [item for _, item in self.store.scan("item/")]

        def _missed(self, gap):
            self._take([gap.publisher, gap.last - gap.first + 1])

        def _take(self, item):
            self.store["count"] = count = self.store.get("count", 0) + 1
            self.store[f"item/{count:09}"] = item

    return Clerk


class PythonReader:
    """Has a connection of its own, which outlasts restarts of the node."""

    def __init__(self, story, reading, history):
        self.story, self.reading, self.history = story, reading, history
        self.is_awake = asyncio.Event()
        self.is_awake.set()
        self.events = self.task = None

    async def move_to(self, site):
        options = {"gaps": True}
        if self.task:
            self.task.cancel()
            await asyncio.wait([self.task])
            options["cursor"] = self.events.cursor
        topic = await (await self.story.lasting_connection(site).domain("lab")).topic(self.reading.topic)
        self.events = await topic.subscribe(self.history, **options)
        self.task = self.story.run(self.follow(site))

    async def follow(self, site):
        while await self.is_awake.wait():
            try:
                item = await anext(self.events)
            except hanse.Error as e:
                if e.code != "missed":
                    raise
                self.reading.missed["unknown"] += 1
            except StopAsyncIteration:
                return
            else:
                if isinstance(item, hanse.Event):
                    self.story.hear(site, self.reading, item.body[1])
                else:
                    self.reading.missed[item.publisher] += item.last - item.first + 1


class ShellReader:
    """Runs `hanse sub` again and again for a few events, with a cursor in a file."""

    def __init__(self, story, reading):
        self.story, self.reading, self.site = story, reading, None
        self.cursor = story.folder / f"cursor{len(story.readings)}"

    async def move_to(self, site):
        if not self.site:
            self.story.run(self.follow())
        self.site = site

    async def follow(self):
        while True:
            await self.read("--cursor", self.cursor, "--gaps", "--count", max(3, len(self.story.events) // 4))
            await asyncio.sleep(0.1)

    async def read(self, *options):
        site = self.site
        process = await site.shell("sub", self.reading.topic, "--history", ALL, *options,
                                   stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL)
        try:
            async for line in process.stdout:
                item = json.loads(line) if line.startswith(b'{"') else {}  # an error, such as a stopped node, takes several lines
                if "body" in item:
                    self.story.hear(site, self.reading, item["body"][1])
                elif gap := item.get("gap"):
                    self.reading.missed[gap["publisher"]] += gap["last"] - gap["first"] + 1
        except asyncio.CancelledError:
            process.kill()
            raise
        finally:
            await process.communicate()


class Story:
    # The share of the seeds that have each feature.
    FEATURES = {"burst": 0.6, "turns": 0.8, "python_reader": 0.8, "shell_reader": 0.5, "paused_reader": 0.5, "moved_reader": 0.6,
                "keeper": 0.6, "retention": 0.2, "many_topics": 0.1, "kill": 0.7, "stop": 0.5, "freeze": 0.3, "alone": 0.7}

    def __init__(self, seed, folder):
        self.draw, self.folder = random.Random(seed), folder
        self.sites = [Site(folder / name) for name in ("ada", "bea", "cal")]
        self.topics = {}  # identities by name
        self.events, self.readings, self.readers, self.tasks = [], [], [], []
        self.connections = {}
        self.has_retention = False
        self.keeper_of_many = None

    # --- nodes ---

    async def start(self, site):
        if site.node:
            return
        await asyncio.to_thread(site.start)
        site.node = hanse.connect(site.socket)
        if site.has_clerk:
            await self.host_clerk(site)

    async def end(self, site, how=signal.SIGKILL):
        if not site.node:
            return
        site.process.send_signal(how)
        await asyncio.to_thread(site.process.wait)
        node, site.node = site.node, None
        await node.__aexit__()

    async def host_clerk(self, site):
        site.has_clerk = True
        engine = await site.node.durable_engine("clerk/1.0", name="clerk")(clerk_of(self.topics["news"]))
        site.clerk = site.node.remote(engine.identity, "clerk/1.0", timeout=PATIENCE_SECONDS)

    def lasting_connection(self, site):
        if site not in self.connections:
            self.connections[site] = hanse.connect(site.socket, reconnect=600)
        return self.connections[site]

    def any_site(self):
        """Returns a node that runs. The features leave at least one."""
        return self.draw.choice([site for site in self.sites if site.node])

    async def keep(self, site, names, **retention):
        site.keeps = True
        lab = await site.node.domain("lab")
        for name in names:
            topic = await lab.topic(name)
            self.topics[name] = topic.identity
            await topic.keep(**retention)

    async def calm_down(self):
        """Starts all nodes, and waits until they know that the topics are kept."""
        async def knows_topics(site):
            process = await site.shell("topic", "list", stdout=asyncio.subprocess.PIPE)
            listed = json.loads((await process.communicate())[0])["topics"]
            return set(self.topics.values()) <= {topic["topic"] for topic in listed if topic["keepers"]}

        for site in self.sites:
            await self.start(site)
        deadline = time.monotonic() + PATIENCE_SECONDS
        for site in self.sites:
            while not await knows_topics(site):
                assert time.monotonic() < deadline, "each node learns the keepers"
                await asyncio.sleep(0.1)

    def run(self, coroutine):
        self.tasks.append(asyncio.create_task(coroutine))
        return self.tasks[-1]

    # --- the story ---

    def begin(self, site, way, topic="news", after=()):
        causes = [number for (name, *_), number in site.latest.items() if name == topic]
        self.events.append(Published(topic, site.identity, way, [*causes, *after]))
        return len(self.events) - 1

    def note(self, site, number):
        event = self.events[number]
        key = event.topic, event.publisher, event.way
        site.latest[key] = max(number, site.latest.get(key, 0))

    def hear(self, site, reading, number):
        reading.numbers.append(number)
        self.note(site, number)

    async def publish(self, site, topic="news"):
        number = self.begin(site, "Python", topic)
        await site.node.publish(self.topics[topic], "news", number)
        self.events[number].is_confirmed = True
        self.note(site, number)

    def add_reading(self, kind, topic="news"):
        self.readings.append(Reading(kind, topic))
        return self.readings[-1]

    # --- features ---

    async def burst(self):
        site, numbers = self.any_site(), []
        for _ in range(self.draw.choice([30, 300, 3000])):
            numbers.append(self.begin(site, "the shell", after=numbers[-1:]))
        process = await site.shell("pub", "news", "--stdin", stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.DEVNULL)
        await process.communicate("".join(f'["news", {number}]\n' for number in numbers).encode())
        assert process.returncode == 0, "the shell publishes"
        for number in numbers:
            self.events[number].is_confirmed = True
        self.note(site, numbers[-1])

    async def turns(self, site=None):
        site, committed = site or self.any_site(), []
        if not site.has_clerk:
            await self.host_clerk(site)
        for _ in range(self.draw.randint(1, 3)):
            number = self.begin(site, "a turn", after=committed)
            event = self.events[number]
            event.is_undone = self.draw.random() < 0.25
            with contextlib.suppress(hanse.Error) if event.is_undone else contextlib.nullcontext():
                await site.clerk.say(number, event.is_undone)
                event.is_confirmed, committed = True, [number]

    async def python_reader(self, site=None, history=None, topic="news"):
        history = self.draw.choice([0, ALL, ALL]) if history is None else history
        reading = self.add_reading("a reader in Python" + ("" if topic == "news" else " of many topics"), topic)
        reader = PythonReader(self, reading, history)
        await reader.move_to(site or self.any_site())
        reading.first_owed = 0 if history else len(self.events)
        self.readers.append(reader)
        return reader

    async def shell_reader(self, site=None):
        self.readers.append(ShellReader(self, self.add_reading("a reader at the shell")))
        await self.readers[-1].move_to(site or self.any_site())

    async def paused_reader(self):
        reader = await self.python_reader()
        reader.reading.kind = "a paused reader in Python"
        reader.is_awake.clear()

    async def moved_reader(self):
        reader = self.draw.choice(self.readers) if self.readers else await self.python_reader()
        await reader.move_to(self.any_site())

    async def keeper(self):
        await self.keep(self.any_site(), ["news"])

    async def retention(self):
        self.has_retention = True
        for site in self.sites:
            if site.keeps and site.node:
                await self.keep(site, ["news"], bytes=2000)

    async def many_topics(self):
        if len(self.topics) > 1:
            return
        names, site = [f"news-{i}" for i in range(MANY_TOPICS)], self.any_site()
        self.keeper_of_many = site
        await self.keep(site, names)
        await self.calm_down()
        await asyncio.gather(*(self.publish(site, name) for name in names))
        for site in self.sites:  # afterwards, the events have to come from a disk
            await self.end(site, signal.SIGTERM)
        await self.calm_down()

    async def kill(self, how=signal.SIGKILL):
        """The node stays away until the next one ends."""
        site = self.any_site()
        await self.end(site, how)
        for other in self.sites:
            if other is not site:
                await self.start(other)

    async def stop(self):
        await self.kill(signal.SIGTERM)

    async def freeze(self):
        await self.calm_down()
        frozen, other = self.draw.sample(self.sites, 2)
        frozen.process.send_signal(signal.SIGSTOP)
        try:
            await self.publish(other)
            await asyncio.sleep(self.draw.random())
        finally:
            frozen.process.send_signal(signal.SIGCONT)

    async def alone(self):
        """One node works while the others are away, and then they work while it is away."""
        lonely = self.any_site()
        others = [site for site in self.sites if site is not lonely]
        for site in others:
            await self.end(site)
        await self.publish(lonely)
        await self.turns(lonely)
        await self.end(lonely, self.draw.choice([signal.SIGKILL, signal.SIGTERM]))
        for site in others:
            await self.start(site)

    # --- the checker ---

    def breaches_of(self, reading):
        places = {number: place for place, number in enumerate(reading.numbers)}
        if len(places) < len(reading.numbers):
            yield "gets an event twice"
        if any(self.events[number].is_undone for number in places):
            yield "gets the event of an undone turn"
        if any(places.get(cause, -1) > place for number, place in places.items() for cause in self.events[number].causes):
            yield "gets an event before its cause"
        if reading.missed and not self.has_retention:
            yield "is told of a gap, although the keepers have no reason to lose events"
        owed = [number for number, event in enumerate(self.events)
                if event.is_confirmed and event.topic == reading.topic and number >= reading.first_owed]
        lacking = [self.events[number] for number in owed if number not in places]
        if collections.Counter(event.publisher for event in lacking) - reading.missed:
            ways = " and ".join(sorted({event.way for event in lacking}))
            yield f"gets {len(owed) - len(lacking)} of {len(owed)} events and {reading.missed.total()} missed; it lacks some from {ways}"

    async def reading_of_clerk(self, site):
        reading = Reading("a durable engine", "news")
        for item in await site.clerk.taken():
            if isinstance(item, int):
                reading.numbers.append(item)
            else:
                reading.missed[item[0]] += item[1]
        return reading

    async def await_promises(self):
        """Returns the promises that do not hold when the patience is over."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            await asyncio.sleep(0.3)
            readings = self.readings + [await self.reading_of_clerk(site) for site in self.sites if site.has_clerk]
            found = [f"{reading.kind} {breach}" for reading in readings for breach in self.breaches_of(reading)]
            found += [f"a reader fails: {task.exception()!r}" for task in self.tasks if task.done() and not task.cancelled() and task.exception()]
            if not found or time.monotonic() > deadline:
                return found

    async def play(self):
        for site in self.sites:
            await self.start(site)
        ticket = (await self.sites[0].node.create_domain("lab")).ticket
        await asyncio.gather(*(site.node.join(ticket) for site in self.sites[1:]))
        await self.keep(self.any_site(), ["news"])
        await self.calm_down()
        chosen = [name for name, share in self.FEATURES.items() if self.draw.random() < share] or ["kill"]
        for _ in range(STEPS):
            await self.publish(self.any_site())
            feature = self.draw.choice(chosen)
            print(feature, end=" ", flush=True)
            await getattr(self, feature)()
        await self.calm_down()
        for reader in self.readers:
            if isinstance(reader, PythonReader):
                reader.is_awake.set()
        await self.shell_reader()
        newcomer = self.draw.choice([site for site in self.sites if site is not self.keeper_of_many])
        await asyncio.gather(*(self.python_reader(newcomer, ALL, name) for name in self.topics))
        if found := await self.await_promises():
            return found
        for site in self.sites:
            await self.publish(site)
        return await self.await_promises()

    async def close(self):
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        for connection in self.connections.values():
            await connection.__aexit__()
        for site in self.sites:
            await self.end(site)


async def run(seed, folder):
    story = Story(seed, folder)
    try:
        return await story.play()
    finally:
        print()
        try:
            await story.close()
        finally:
            for site in story.sites:
                site.kill()


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that no node stays behind
    logging.getLogger("hanse").setLevel(logging.CRITICAL)  # turns fail on purpose
    numbers = [int(word) for word in sys.argv[1:]]
    count, first = numbers + [10, 1][len(numbers):]
    has_failed = False
    for seed in range(first, first + count):
        print(f"seed {seed}:", end=" ", flush=True)
        with tempfile.TemporaryDirectory() as folder:
            breaches = collections.Counter(asyncio.run(run(seed, pathlib.Path(folder))))
        for breach, times in breaches.items():
            print(f"  {breach}" + (f" ({times} readers)" if times > 1 else ""))
            has_failed = True
    sys.exit(has_failed)


if __name__ == "__main__":
    main()
