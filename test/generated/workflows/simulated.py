"""Runs theatre.py in the simulator, with crashes, partitions, moves and tiny limits. Usage: run.sh HANSE simulated.py [SEEDS [FIRST]]

The simulator runs this file, too, as the program of each node. The client's program makes the calls and checks their results."""

import asyncio
import contextlib
import os
import pathlib
import random
import sys

import hanse
from box_office import PROTOCOL, Desk, Hall, Plan
from theatre import SEATS, Theatre, choose, seeds_of_arguments

FAULTS = {"kill": 0.5, "partition": 0.4, "pause": 0.2, "move_engine": 0.3}


class SimulatedTheatre(Theatre):
    features = Theatre.features | {"glance": 0.3}
    breakable = ["broom"]  # a broken seat raises an OSError, which would fail a simulated run

    async def glance(self):
        """A caller with a deadline looks at a seat that is held for longer."""
        seat, number = self.draw.choice(SEATS), next(self.numbers)
        await self.send(seat, stay=15.0)
        await asyncio.sleep(1)
        await self.attempt(self.entry_for(seat), "glance", seat, number, timeout=1, reliable=True)
        await asyncio.sleep(8)  # clocks may differ by nearly as much unnoticed
        if not (await self.books())[f"glanced/{number}"]:
            self.left.append(number)


class TinyTheatre(SimulatedTheatre):
    features = SimulatedTheatre.features | {"rush": 0, "ghosts": 0.3}

    def __init__(self, seed, *others):
        super().__init__(seed, *others)
        self.desk_crashes = any(step["do"] == "kill" and step["node"] == "desk" for step in scenario(seed)["steps"])

    async def ghosts(self):
        """Large questions go to engines that do not exist, until they find no room."""
        if self.desk_crashes:  # it then cannot know that they never arrived, and keeps their recalls for seven days
            self.last_luggage_bytes = 0
        for size in (24_000, 8_000, 2_000):
            ghost = str(hanse.Key().identity)
            for _ in range(6):
                plan = Plan(next(self.numbers), ghost, "nowhere", timeout=1.0, luggage_bytes=size, is_for_ghost=True)
                if await self.attempt(self.desk, "visit", str(plan.number), plan, reliable=True):
                    self.plans.append(plan)


async def direct(node, seed, limits, desk, hall):
    engine = await node.engine("client/1.0", name="client")(object())
    try:
        await (TinyTheatre if limits == "tiny" else SimulatedTheatre)(int(seed), node, desk, [hall]).play()
        engine.event("judged", problem="")
    except AssertionError as problem:
        engine.event("judged", problem=repr(problem))


async def run_desk(node):
    await node.durable_engine(PROTOCOL, name="desk")(Desk)


async def run_hall(node):
    with contextlib.suppress(hanse.Error):  # the hall has moved away
        await (await node.durable_engine(PROTOCOL, name="hall")(Hall)).serve()


async def run_annex(node):
    """Runs the hall once a step has said that it has arrived."""
    has_hall = pathlib.Path(os.environ["HANSE_NODE_DIRECTORY"], "has_hall")

    class Annex:
        async def open(self, caller):
            has_hall.touch()
            await node.durable_engine(PROTOCOL, name="hall")(Hall)

    if has_hall.exists():
        await Annex().open("")
    await node.engine("annex/1.0", name="annex")(Annex)


PROGRAMS = {"client": direct, "desk": run_desk, "hall": run_hall, "annex": run_annex}


async def run_program():
    async with hanse.connect() as node:
        await PROGRAMS[os.environ["HANSE_ENGINE"]](node, *sys.argv[1:])
        await asyncio.Event().wait()


def fault_steps(draw):
    kinds, hall_node = choose(draw, FAULTS), "hall"
    for kind in draw.choices(kinds, k=4) if kinds else []:
        yield {"do": "wait", "duration_ms": draw.randint(1, 6000)}
        if kind != "move_engine":
            yield {"do": kind, "node": draw.choice(["desk", hall_node]), "length_ms": draw.randint(1, draw.choice([300, 8000]))}
        elif hall_node == "hall":
            hall_node = "annex"
            yield {"do": kind, "engine": "hall", "from": "hall", "to": "annex"}
            yield {"do": "call", "from": "annex", "to": "annex/annex", "protocol": "annex/1.0", "body": ["open"]}


def scenario(seed):
    def node(name, *arguments):
        return {"name": name, "engines": [{"name": name, "command": ["python3", os.path.abspath(__file__), *arguments]}]}

    draw = random.Random(f"faults {seed}")
    limits = draw.choice(["usual", "tiny"])
    client = node("client", str(seed), limits, "${identity:desk/desk}", "${identity:hall/hall}")
    return {"nodes": [client, node("desk"), node("hall"), node("annex")], "links": [{"latency_ms": [1, 10]}],
            "limits": limits, "undone_turns": "expected", "timeout_s": 7200,
            "steps": [{"do": "add"}, *fault_steps(draw), {"do": "wait_for_event", "event": "judged", "timeout_s": 3600}]}


def has_no_problem(run):
    [verdict] = run.events("judged")
    assert not verdict.problem, verdict.problem


def main():
    for seed in seeds_of_arguments():
        print("seed", seed, flush=True)
        hanse.sim.run(scenario(seed), seed=seed, judge=has_no_problem)


if __name__ == "__main__":
    if "HANSE_ENGINE" in os.environ:
        asyncio.run(run_program())
    else:
        main()
