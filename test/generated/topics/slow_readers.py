"""Generates stories of Python programs that set no option: nodes restart cleanly, jobs publish and end, and readers lag.

Usage: run.sh HANSE slow_readers.py [SEEDS [FIRST]]. The seed decides what is drawn, but not the timing.

The books are the list of confirmed events. Each reader must get exactly its part of that list, without a gap. A topic without
a log promises that for the events that have reached the reader's node, so a witness at each node sees each event before the
story goes on. Only the events of one step have a promised order, because a publisher need not have seen the earlier steps."""

import asyncio
import dataclasses
import os
import pathlib
import random
import signal
import sys
import tempfile

import hanse

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
from node_process import NodeProcess

STEPS = 12
PATIENCE_SECONDS = 90


class Breach(Exception):
    """A reader has not got what the books say."""


@dataclasses.dataclass
class Reader:
    name: str
    site: "Site"
    events: hanse.Events
    first_owed: int
    got: set = dataclasses.field(default_factory=set)


class Site(NodeProcess):
    """A node over all its restarts, with one connection that outlasts them."""

    def __init__(self, folder):
        super().__init__(pathlib.Path(os.environ["HANSE_PROGRAM"]), folder)
        self.node = self.topic = self.witness = None


class Story:
    def __init__(self, seed, folder):
        self.draw = random.Random(seed)
        self.sites = [Site(folder / name) for name in ("ada", "bea")[:self.draw.randint(1, 2)]]
        self.confirmed = 0  # the events are numbered from 0
        self.first_in_memory = 0  # a restart may have taken the earlier ones from a node, so that they are no history
        self.first_of_steps = set()
        self.readers = []
        self.ticket = ""

    def owed_to(self, reader):
        return [number for number in range(reader.first_owed, self.confirmed) if number not in reader.got]

    async def read(self, reader, count):
        for _ in range(min(count, len(self.owed_to(reader)))):
            try:
                got = (await asyncio.wait_for(anext(reader.events), PATIENCE_SECONDS)).body[0]
            except (TimeoutError, hanse.Error) as e:
                got = repr(e)
            owed = self.owed_to(reader)
            due = [number for number in owed if number in self.first_of_steps or number - 1 not in owed]
            if got not in due:
                raise Breach(f"{reader.name} at {reader.site.name} gets {got} in place of one of the events {due}")
            reader.got.add(got)

    async def publish_in(self, topic):
        self.first_of_steps.add(self.confirmed)
        for _ in range(self.draw.choice([1, 3, 40])):
            await topic.publish(self.confirmed)
            self.confirmed += 1
        for site in self.sites:
            await self.read(site.witness, self.confirmed)

    # --- the steps ---

    async def publish(self):
        await self.publish_in(self.draw.choice(self.sites).topic)

    async def job(self):
        """A node joins, publishes and ends, so nobody can ask it for the events again."""
        async with hanse.start("job") as job:
            await self.publish_in(await (await job.join(self.ticket)).topic("news"))

    async def subscribe(self):
        site, history = self.draw.choice(self.sites), min(self.draw.choice([0, 1, 2]), self.confirmed - self.first_in_memory)
        await asyncio.sleep(0.01)  # a position has a date in milliseconds, which the last event must not share
        events = await site.topic.subscribe(history)
        self.readers.append(Reader(f"a reader with a history of {history}", site, events, self.confirmed - history))

    async def read_some(self):
        await self.read(self.draw.choice(self.readers), self.draw.randint(1, 5))

    async def resume(self):
        """A program ends, and its next run goes on from the cursor. That needs the events in the node's memory."""
        reader = self.draw.choice(self.readers)
        while any(number < self.first_in_memory for number in self.owed_to(reader)):
            await self.read(reader, 1)
        earlier, reader.events = reader.events, await reader.site.topic.subscribe(cursor=reader.events.cursor)
        await earlier.aclose()

    async def restart(self):
        site = self.draw.choice(self.sites)
        site.process.send_signal(signal.SIGTERM)
        await asyncio.to_thread(site.process.wait)
        await asyncio.to_thread(site.start)
        self.first_in_memory = self.confirmed
        for reader in (site.witness, *(r for r in self.readers if r.site is site)):
            while not (opened := reader.events._subscription._opened) or opened[0].failure:  # it returns without being read
                await asyncio.sleep(0.05)
        await (await site.topic.subscribe()).aclose()  # returns when the node takes part in the topic again

    async def play(self):
        for site in self.sites:
            await asyncio.to_thread(site.start)
            site.node = hanse.connect(site.socket)
            lab = await (site.node.join(self.ticket) if self.ticket else site.node.create_domain("lab"))
            self.ticket = self.ticket or lab.ticket
            site.topic = await lab.topic("news")
            site.witness = Reader("the witness", site, await site.topic.subscribe(), 0)
        steps = [self.publish, self.publish, self.job, self.subscribe, self.subscribe, self.read_some, self.resume, self.restart]
        for step in [self.publish, self.subscribe, *self.draw.choices(steps, k=STEPS), self.restart, self.publish]:
            print(step.__name__, end=" ", flush=True)
            await asyncio.wait_for(step(), 2 * PATIENCE_SECONDS)
        for reader in self.readers:
            await self.read(reader, self.confirmed)

    async def run(self):
        try:
            await self.play()
        finally:
            print()
            for site in self.sites:
                site.kill()
                if site.node:
                    await site.node.__aexit__()


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that no node stays behind
    numbers = [int(word) for word in sys.argv[1:]]
    count, first = numbers + [10, 1][len(numbers):]
    has_failed = False
    for seed in range(first, first + count):
        print(f"seed {seed}:", end=" ", flush=True)
        with tempfile.TemporaryDirectory() as folder:
            try:
                asyncio.run(Story(seed, pathlib.Path(folder)).run())
            except Breach as breach:
                print(f"  {breach}")
                has_failed = True
    sys.exit(has_failed)


if __name__ == "__main__":
    main()
