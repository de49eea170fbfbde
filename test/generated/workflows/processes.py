"""Runs theatre.py with real nodes and an operator at the shell. Usage: run.sh HANSE processes.py [SEEDS [FIRST]]

The seed decides what is drawn, but not the timing."""

import asyncio
import contextlib
import json
import logging
import os
import pathlib
import signal
import socket
import struct
import subprocess
import tempfile

import hanse
from box_office import PROTOCOL, Desk, Hall, NextHall
from theatre import SEATS, SHOWS, Theatre, seeds_of_arguments


class Machines:
    """The nodes of a run. This process hosts their engines."""

    def __init__(self, folder):
        self.folder = folder
        self.nodes = {}
        self.places = {"desk": "desk", "one": "hall", "two": "annex", "three": "annex"}  # the node of each engine
        self.identities = {}

    def socket_of(self, node):
        return str(self.folder / node / "data/control.sock")

    async def shell(self, node, *words, may_fail=False):
        command = [os.environ["HANSE_PROGRAM"], "--json", "--socket", self.socket_of(node), *map(str, words)]
        done = await asyncio.to_thread(subprocess.run, command, capture_output=True, encoding="utf-8", timeout=120)
        assert may_fail or done.returncode == 0, f"a command succeeds, but {words} says {done.stdout}{done.stderr}"
        return json.loads(done.stdout or "{}")

    async def operate(self, command, engine, *words, **options):
        return await self.shell(self.places[engine], "engine", command, engine, *words, **options)

    async def host(self, engine, version=None):
        make = self.nodes[self.places[engine]].durable_engine(PROTOCOL, name=engine)
        self.identities[engine] = (await make(version or (Desk if engine == "desk" else Hall))).identity

    async def start(self, name):
        node = await hanse.start(name, directory=self.folder / name, listen=["tls://127.0.0.1:0"])
        others, self.nodes[name] = list(self.nodes), node
        for other in others:
            await self.shell(other, "add", (await node.status())["ticket"])
            await self.shell(name, "add", (await self.nodes[other].status())["ticket"])
        for engine in self.engines_at(name):
            await self.host(engine)

    def engines_at(self, node):
        return [engine for engine, place in self.places.items() if place == node]

    def process_of(self, node):
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(self.socket_of(node))
            return struct.unpack("3i", control.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]

    async def kill(self, node):
        os.kill(self.process_of(node), signal.SIGKILL)
        await self.nodes.pop(node).stop()

    @contextlib.asynccontextmanager
    async def frozen(self, name):
        """Freezes a node during the block. The caller has to stop the node afterwards."""
        process, node = self.process_of(name), self.nodes.pop(name)
        os.kill(process, signal.SIGSTOP)
        try:
            yield node
        finally:
            os.kill(process, signal.SIGCONT)


class OperatedTheatre(Theatre):
    features = Theatre.features | {"sell": 0.2, "notes": 0.2, "misread": 0.3, "end_wait": 0.5, "kill": 0.5, "move": 0.4,
                                   "spread": 0.6, "upgrade": 0.4, "retry": 0.4, "restore": 0.4, "freeze": 0.4}
    steps = 8
    pace = 0.05
    patience = 120.0
    poll_seconds = 0.05
    HALLS = ["one", "two", "three"]

    def __init__(self, seed, machines):
        self.machines, self.operate = machines, machines.operate
        self.names = {identity: name for name, identity in machines.identities.items()}
        super().__init__(seed, machines.nodes["client"], machines.identities["desk"], [machines.identities[hall] for hall in self.HALLS])

    def hall_of(self, key):
        return self.names[hanse.engine_for(key, self.after)]

    async def back_up(self, node):
        backup = self.machines.folder / f"backup{next(self.numbers)}"
        await self.machines.shell(node, "node", "backup", backup)
        return backup

    async def queue_up(self):
        """Returns a visit that probably waits for its seat."""
        seat = self.draw.choice(SEATS)
        await self.send(seat, stay=0.5)
        return await self.send(seat)

    # --- features ---

    async def end_wait(self):
        plan = await self.queue_up()
        self.hurried.add(plan.number)
        await self.operate("object", "desk", plan.number, "--end-waiting", may_fail=True)  # the visit may be over

    async def kill(self):
        node = self.machines.places[self.draw.choice(["desk", *self.HALLS])]
        await self.machines.kill(node)
        await self.machines.start(node)

    async def move(self):
        hall, places = self.names[self.draw.choice(self.after)], self.machines.places
        target = next(node for node in self.machines.nodes if node not in ("client", "desk", places[hall]))
        await self.operate("move", hall, "--to", self.machines.socket_of(target))
        places[hall] = target
        await self.machines.host(hall)

    async def spread(self):
        """The service grows or shrinks while visits go on. The change may still be under way in the next step."""
        await self.settle()
        self.before = self.after
        await self.sell()
        await self.queue_up()
        after = self.draw.sample(self.halls, self.draw.choice([count for count in (1, 2, 3) if count != len(self.before)]))
        for node in sorted({self.machines.places[self.names[hall]] for hall in self.before + after}):
            await self.machines.shell(node, "engine", "spread", "--from", *self.before, "--to", *after)
            await self.notes()
        self.after = after
        await self.sell()

    async def misread(self):
        """A handler that declares another type of state reads an object."""
        show = self.draw.choice(SHOWS)
        await self.buy(show)
        await self.attempt(self.entry_for(show), "read_poster", show)
        await self.buy(show)

    async def upgrade(self):
        """A version with a renamed field reads an object, and the operator goes back to the old version."""
        show, released = self.draw.choice(SHOWS), self.machines.folder / "released.json"
        hall = self.hall_of(show)
        await self.buy(show)
        released.write_text(json.dumps(await self.operate("describe", hall)))
        await self.machines.host(hall, NextHall)
        verdict = await self.machines.shell(self.machines.places[hall], "engine", "fits", released, hall, may_fail=True)
        await self.attempt(self.machines.identities[hall], "peek", show)
        await self.machines.host(hall)
        await self.buy(show)
        assert not verdict["fits"], "the shell warns of a version that cannot read the stored states"

    async def retry(self):
        """The desk gives up a continuation, whose answers may be larger than a message. The operator mends it and tries again."""
        async def given_up():
            return [message for message in (await self.operate("failed", "desk"))["messages"] if "number" in message]

        async def collected():
            return (await self.books())[f"collected/{key}"]

        key, size = str(next(self.numbers)), self.draw.choice([1000, 400_000, 400_000])
        await self.insist(self.desk, "set_broken", [key])
        await self.insist(self.desk, "collect", key, self.entry_for(key), size)
        [message] = await self.until("a continuation that keeps failing is given up", given_up)
        await self.insist(self.desk, "set_broken", [])
        await self.operate("retry", "desk", message["number"])
        assert await self.until("a retry runs the continuation", collected) == 3 * size, "a retry has all answers"

    async def restore(self):
        """The desk forgets answers. No visit begins after the backup, because the desk would forget that it holds a seat."""
        await self.queue_up()
        backup = await self.back_up("desk")
        await self.settle()
        await self.operate("restore", "desk", "--from", backup)
        await self.machines.host("desk")

    async def freeze(self):
        """A machine freezes, its backup is restored elsewhere, and it wakes. Nothing is under way, so the backup lacks nothing."""
        async def has_stopped():
            stored = (await self.machines.shell(old, "engine", "list"))["engines"]
            return all(engine["state"] == "stale" for engine in stored if engine["name"] in self.machines.engines_at(new))

        await self.settle()
        show = self.draw.choice(SHOWS)
        hall, places = self.hall_of(show), self.machines.places
        old, new = places[hall], f"spare{next(self.numbers)}"
        backup = await self.back_up(old)
        async with contextlib.AsyncExitStack() as cleanup:
            async with self.machines.frozen(old) as sleeper:
                cleanup.push_async_callback(sleeper.stop)
                await self.machines.shell("client", "node", "restore", backup, self.machines.folder / new)
                places.update(dict.fromkeys(self.machines.engines_at(old), new))
                await self.machines.start(new)
                await self.buy(show)
            await self.until("a copy that was replaced stops", has_stopped)
            with contextlib.suppress(hanse.Error):
                ticket = await sleeper.remote(self.machines.identities[hall], PROTOCOL, timeout=0.5).buy(show)
                assert ticket not in self.tickets[show], "a copy that has stopped sells nothing"
                self.tickets[show].append(ticket)  # the call has reached the new copy

    # --- the end ---

    async def settle(self):
        async def have_moved():
            progress = [(await self.operate("spread", self.names[hall]))["engines"][0] for hall in {*self.before, *self.after}]
            return all(engine["stage"] == "finished" and not engine["open_questions"] for engine in progress)

        await super().settle()
        if self.before != self.after:
            await self.until("every move of keys comes to an end", have_moved)

    async def check_promises(self):
        await super().check_promises()
        assert not (await self.operate("objects", "desk"))["objects"], "no object is left at the desk"
        for engine in self.machines.places:
            assert not (await self.operate("waiting", engine))["conversations"], f"no question is left at {engine}"
            failed = (await self.operate("failed", engine))["messages"]
            assert not any("number" in message for message in failed), f"{engine} gives nothing up: {failed}"
        for hall in self.HALLS:
            for key in (await self.operate("objects", hall))["objects"]:
                assert self.hall_of(key) == hall, f"each object is at the engine of its key, but {key} is at {hall}"
                assert not (await self.operate("object", hall, key))["postponed"], f"no message is left at {key}"


async def run(seed, folder):
    machines = Machines(folder)
    try:
        for node in ("client", "desk", "hall", "annex"):
            await machines.start(node)
        await OperatedTheatre(seed, machines).play()
    finally:
        print()
        await asyncio.gather(*(node.stop() for node in machines.nodes.values()))


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that no node stays frozen
    logging.getLogger("hanse").setLevel(logging.CRITICAL)  # handlers fail on purpose
    for seed in seeds_of_arguments():
        print(f"seed {seed}:", end=" ", flush=True)
        with tempfile.TemporaryDirectory() as folder:
            asyncio.run(run(seed, pathlib.Path(folder)))


if __name__ == "__main__":
    main()
