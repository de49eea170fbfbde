"""Swarm testing of objects in Python: the features that need only calls, and the checker. Each seed draws some features. In the end
the books of all engines must agree, and no lock or visit is left. simulated.py and processes.py add faults and an operator."""

import asyncio
import collections
import contextlib
import itertools
import random
import sys

import hanse
from box_office import PROTOCOL, Plan

SEATS = ["seat 1", "seat 2"]  # a periodic timer sweeps the first one
SHOWS = [f"show {i}" for i in range(6)]  # these objects count their tickets


def seeds_of_arguments():
    """Returns the seeds that the command line `SEEDS [FIRST]` asks for."""
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 10
    first = int(sys.argv[2]) if len(sys.argv) > 2 else 1
    return range(first, first + count)


def choose(draw, chances):
    return [name for name, chance in chances.items() if draw.random() < chance]


class Theatre:
    features = {"visit": 1, "sell": 0.5, "notes": 0.5, "outage": 0.5, "rush": 0.15}  # the chance that a seed has each
    breakable = ["broom", *SEATS]  # what an outage hits
    steps = 10  # at least; each feature of a seed gets one
    pace = 1.0  # a factor for all drawn times
    patience = 600.0  # the seconds after which a condition counts as never coming true
    poll_seconds = 1.0
    last_luggage_bytes = 20_000  # a tiny outbox has room for them only if it is empty again

    def __init__(self, seed, client, desk, halls):
        self.draw = random.Random(seed)
        self.client, self.desk, self.halls = client, desk, halls
        self.before = self.after = halls[:1]  # the two lists of the last spread; callers use either
        self.numbers = itertools.count(1)
        self.plans = []
        self.hurried = set()  # visits whose wait an operator has ended
        self.left = []  # glances whose caller has given up
        self.tickets = {show: [] for show in SHOWS}  # None stands for a purchase without an answer
        self.is_broken = False
        self.last_error = None

    async def play(self):
        await self.insist(self.halls[0], "sweep", SEATS[0], 3 * self.pace)
        chosen = choose(self.draw, self.features)
        course = chosen + self.draw.choices(chosen, k=self.steps - len(chosen))
        self.draw.shuffle(course)
        for feature in course:
            for _ in range(self.draw.randrange(3)):
                await self.visit()
            await asyncio.sleep(self.seconds(0.15, 3))
            print(feature, end=" ", flush=True)
            await getattr(self, feature)()
            if self.draw.random() < 0.3:
                await self.repair()
        await self.check_promises()

    # --- features ---

    async def visit(self):
        timeout = self.draw.choice([None, None, self.seconds(0.5) + 0.001, self.seconds(6) + 0.001])
        await self.send(self.draw.choice(SEATS), timeout=timeout, stay=self.seconds(0.3, 0.3, 8))

    async def sell(self):
        for show in self.draw.sample(SHOWS, 4):
            await self.buy(show)

    async def notes(self):
        """Only the messages to one engine have an order, so all notes go to the same hall."""
        for _ in range(self.draw.randint(1, 6)):
            await self.insist(self.desk, "note", self.before[0], self.draw.choice(SEATS), next(self.numbers))
            await asyncio.sleep(self.seconds(0.3))

    async def outage(self):
        await self.set_broken(self.draw.choices(self.breakable, k=2))
        await self.notes()
        await asyncio.sleep(self.seconds(4))

    async def rush(self):
        """Many visits wait for one seat."""
        await self.settle()
        seat, visits = f"box {next(self.numbers)}", 16
        await self.send(seat, stay=5 * self.pace)
        for _ in range(visits - 1):
            await self.send(seat)
        await self.settle()
        runs = sum([await self.insist(hall, "lock_runs", seat) for hall in self.halls])
        assert runs <= 3 * visits, f"a hot key costs in proportion to its messages, but {visits} locks took {runs} runs"

    # --- calls ---

    def seconds(self, *longest):
        return self.pace * self.draw.uniform(0, self.draw.choice(longest))

    def entry_for(self, key):
        return hanse.engine_for(key, self.draw.choice([self.before, self.after]))

    async def until(self, what, condition):
        """Returns the first true result of an async function."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self.patience):
                while not (result := await condition()):
                    await asyncio.sleep(self.poll_seconds)
                return result
        raise AssertionError(what)

    async def attempt(self, engine, *message, timeout=5, reliable=False):
        """Returns a list with the result of a call, or an empty list if the call fails."""
        try:
            return [await self.client.remote(engine, PROTOCOL, timeout=timeout, reliable=reliable)(*message)]
        except hanse.Error as error:
            self.last_error = error
            return []

    async def insist(self, engine, *message):
        """Repeats a call until it is answered."""
        try:
            [result] = await self.until("a call is answered", lambda: self.attempt(engine, *message, timeout=30, reliable=True))
        except AssertionError:
            raise AssertionError(f"a call is answered, but {message} gets {self.last_error}") from None
        return result

    async def send(self, seat, **details):
        plan = Plan(next(self.numbers), self.entry_for(seat), seat, **details)
        self.plans.append(plan)
        await self.insist(self.desk, "visit", str(plan.number), plan)
        return plan

    async def buy(self, show):
        [ticket] = await self.attempt(self.entry_for(show), "buy", show, timeout=30, reliable=True) or [None]
        assert ticket is None or ticket not in self.tickets[show], f"no ticket is sold twice, but {ticket} of {show} is"
        self.tickets[show].append(ticket)

    async def peek(self, key):
        return await self.insist(hanse.engine_for(key, self.after), "peek", key)

    async def set_broken(self, keys):
        self.is_broken = bool(keys)
        for hall in self.halls:
            await self.insist(hall, "set_broken", keys)

    async def books(self):
        """Returns the entries of the desk, and the sums of those of the halls."""
        books = collections.Counter(await self.insist(self.desk, "books"))
        for hall in self.halls:
            for entry, count in (await self.insist(hall, "books")).items():
                if entry != "broken":
                    books[entry] += count
        return books

    # --- the end ---

    async def repair(self):
        if self.is_broken:
            await self.set_broken([])

    async def settle(self):
        async def have_ended():
            books = await self.books()
            return all(books[f"ended/{plan.number}"] for plan in self.plans)

        async def have_arrived():
            books = await self.books()
            assert not any(entry.startswith("noted late/") for entry in books), "the messages of a key keep their order"
            return all(books[entry.replace("sent", "noted")] for entry in books if entry.startswith("sent/"))

        await self.repair()
        await self.until("every visit comes to an end", have_ended)
        await self.until("a message outlasts an outage", have_arrived)

    async def check_promises(self):
        async def is_swept():
            return (await self.peek(SEATS[0]))["count"] > sweeps

        await self.settle()
        for seat in SEATS:
            assert not (await self.peek(seat))["holder"], "no seat stays locked"
        last = await self.send(SEATS[0], luggage_bytes=self.last_luggage_bytes)
        sweeps = (await self.peek(SEATS[0]))["count"]
        await self.until("a periodic timer outlasts an outage", is_swept)
        await self.settle()
        books = await self.books()
        assert books[f"outcome/{last.number}"] == "locked", "a visit to a healthy hall gets its seat"
        for plan in self.plans:
            self.check_visit(plan, books[f"outcome/{plan.number}"], books[f"locked/{plan.number}"])
        assert all(books[entry] == 1 for entry in books if entry.startswith(("noted/", "ended/"))), "nothing happens twice"
        assert not any(books[f"glanced/{number}"] for number in self.left), "no request runs after its deadline"
        for show, tickets in self.tickets.items():
            count = (await self.peek(show))["count"]
            assert max(filter(None, tickets), default=0) <= count <= len(tickets), f"{show} has sold {tickets}, but counts {count}"

    def check_visit(self, plan, outcome, locks):
        story = f"{plan} has the outcome {outcome} and {locks} locks"
        if outcome == "in_doubt":
            assert plan.timeout or plan.number in self.hurried, f"only an ended wait leaves a question in doubt: {story}"
            assert locks <= 1, f"a question is handled at most once: {story}"
        else:
            assert locks == (outcome == "locked"), f"an outcome says whether its question was handled: {story}"
