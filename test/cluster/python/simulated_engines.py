"""The program of sim_test.py. Its arguments name what it does besides serving its engines."""

import ast
import asyncio
import collections
import concurrent.futures
import contextlib
import cProfile
import dataclasses
import datetime
import importlib
import locale
import logging
import os
import random
import secrets
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import uuid

import hanse

PEERS = [peer for peer in os.environ["HANSE_PEERS"].split() if peer != os.environ["HANSE_IDENTITY"]]


class Thing:
    def __init__(self, number):
        self.number = number


class Text(Thing, str):
    pass


@dataclasses.dataclass(frozen=True)
class Point:
    x: int


@dataclasses.dataclass
class Ballot:
    round: int


class Plain:
    def __init__(self, node):
        self.node = node
        self.engine = node.engine("plain/1.0", name="plain")(self)

    def same(self, caller, value):
        return value, {"text": "0x01", "real": float("inf")}

    def report(self, caller):
        self.engine.event("typed", number=-7, real=0.5, truth=True, nothing=None, digits="12", word="true", data=b"\0",
                          nested=[1, ("a", {"b": 2})], text="größe")

    def report_names(self, caller, point: Point):
        print('unfinished="', end="", flush=True)
        self.engine.event("named", node="me", name="ann", engine="12", level=3, lines="a\r\nb", pair=collections.namedtuple("Pair", "a b")(point.x, 2))

    def report_as(self, caller, text):
        self.engine.event("value", value=ast.literal_eval(text), engine=text)

    def take_point(self, caller, raw):
        return hanse.convert(raw, Point).x

    @property
    def unready(self):
        raise RuntimeError("nobody may evaluate a property")

    def left(self, caller):
        return round(hanse.time_left())

    async def pay(self, caller, how):
        self.engine.event("paid", how=how)
        if how != "slowly":
            raise hanse.Error(how, "declined")
        await asyncio.sleep(100)

    async def pay_twice(self, caller, how):
        async with asyncio.TaskGroup() as group:
            for _ in range(2):
                group.create_task(self.pay(caller, how))

    async def await_cancelled(self, caller):
        timer = asyncio.create_task(asyncio.sleep(9))
        timer.cancel()
        await timer

    def read(self, caller):
        return None

    def halve(self, caller, number: float):
        return number / 2

    def table(self, caller):
        return {1: 2}

    async def clocks(self, caller):
        def read():
            return time.time(), time.monotonic(), datetime.datetime.now().timestamp(), asyncio.get_running_loop().time()
        before = read()
        await asyncio.sleep(3)
        time.sleep(2)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(1.5):
                await asyncio.Event().wait()
        return [round(after - then, 3) for after, then in zip(read(), before)], datetime.date.today().year

    async def draw(self, caller):
        assert {Point(1)} == {Point(1)} and Text("a") in {"a"}

        async def numbered(number):
            return number
        done, _ = await asyncio.wait([asyncio.create_task(numbered(i)) for i in range(12)])
        return {"random": random.random(), "generator": random.Random().random(), "secret": secrets.token_hex(8), "uuid": str(uuid.uuid4()),
                "texts": list(set("abcdefghijkl")), "things": [thing.number for thing in set(map(Thing, range(12)))],
                "tasks": [task.result() for task in done]}

    def machine(self, caller):
        rounded = [random.gauss(0, 1) + random.expovariate(1) for _ in range(20_000)]
        with contextlib.suppress(ImportError):
            rounded += importlib.import_module("numpy").exp(rounded).tolist()
        return {"time": time.asctime(), "encoding": locale.getencoding(), "cores": len(os.sched_getaffinity(0)) * os.cpu_count(),
                "rounded": hash(tuple(rounded))}

    def process(self, caller):
        return os.getpid()

    def use_hooks(self, caller):
        """Makes five writes: two statements of a script, the script, another statement and the answer."""
        def note(frame, event, function):
            if event == "c_call" and function.__name__.startswith("execute"):
                functions.append(function.__name__)
        database, statements, functions = sqlite3.connect(":memory:"), [], []
        database.set_trace_callback(statements.append)
        sys.setprofile(note)
        time.sleep(0.01)
        database.executescript("select 1; select 2")
        database.execute("select 3")
        is_own = sys.getprofile() is note
        sys.setprofile(None)
        return len(statements), functions, is_own

    def sync(self, caller, times):
        for _ in range(times):
            os.fsync(sys.stdout)

    def profile_in_c(self, caller):
        cProfile.Profile().runcall(int)

    async def relay(self, caller, to, protocol, *message):
        return await self.engine.remote(to, protocol)(*message)

    def listen(self, caller, topic):
        async def listen():
            async for event in self.node.events(topic):
                self.engine.event("heard", body=event.body)
        self.listening = asyncio.create_task(listen())

    async def publish(self, caller, topic):
        await self.node.publish(topic, "line", 1)

    def hear(self, caller, term, ballot: Ballot, vote):
        self.engine.event("heard", term=term, round=ballot.round, height=hanse.Signed(vote).value[0])

    async def do(self, caller, what):
        with contextlib.suppress(BaseException):  # it cannot hide a refusal
            match what:
                case "thread":
                    threading.Thread(target=print).start()
                case "pool":
                    concurrent.futures.ThreadPoolExecutor().submit(print)
                case "socket":
                    socket.socket(socket.AF_UNIX)
                case "process":
                    subprocess.run(["true"], check=False)
                case "spin":
                    while True:
                        pass
                case "clock":
                    time.clock_settime(time.CLOCK_MONOTONIC, 0)  # no system would allow it
                case "die":
                    os._exit(1)
                case "stop":
                    breakpoint()
        if what == "task":
            asyncio.create_task(self.do(caller, "raise"))
            await asyncio.sleep(1)
        if what == "kept":
            self.kept = asyncio.create_task(self.do(caller, "raise"))
            await asyncio.sleep(0.01)
        if what == "waited":
            self.kept = asyncio.create_task(self.do(caller, "divide"))
            await asyncio.wait([self.kept])
            await asyncio.sleep(2)
        if what == "silenced":
            logging.disable()
            return 1 / 0
        if what == "gathered":
            self.kept = asyncio.gather(self.do(caller, "divide"))
            await asyncio.sleep(2)
        if what == "direct":
            self.kept = asyncio.Task(self.do(caller, "raise"))
            await asyncio.sleep(0.01)
        if what == "second":
            with contextlib.suppress(ZeroDivisionError):
                await asyncio.gather(self.do(caller, "divide"), self.do(caller, "raise"))
            await asyncio.sleep(0.01)
        if what == "grouped":
            async with asyncio.TaskGroup() as group:
                group.create_task(self.pay(caller, "expired"))
                group.create_task(self.do(caller, "raise"))
        if what == "factory":
            asyncio.get_running_loop().set_task_factory(lambda loop, work, **options: asyncio.tasks.Task(work, loop=loop, **options))
            await self.do(caller, "kept")
        if what == "taken":
            self.kept = asyncio.create_task(self.do(caller, "divide"))
            await asyncio.sleep(0.5)
            await asyncio.gather(self.kept, asyncio.sleep(2), return_exceptions=True)
        if what == "divide":
            return 1 / 0
        assert what != "raise", "as planned"


class Durable:
    def __init__(self, context):
        self.context = context

    def add(self, caller):
        count = self.context.store["count"] = self.context.store.get("count", 0) + 1
        self.context.set_timer("later", 2, "later", count)
        self.context.event("added", count=count)
        return count

    def follow(self, caller, step, ending):
        getattr(self.context, step)("news", **({"handlers": ["line"]} if step == "subscribe" else {}))
        if ending == "raise":
            raise hanse.Error("bad_value", "undone")
        if ending == "spoil":
            self.context.publish("nowhere", "line", 0)

    def line(self, caller, number):
        self.context.event("line")

    def refused(self, caller):
        return len(list(self.context.given_up()))

    def misaddress(self, caller):
        self.context.send("b", "plain/1.0", "process")

    def remind(self, caller, *message):
        self.context.set_timer("reminder", 0.5, *message)

    def have_paid(self, caller, to, how):
        self.context.send(to, "plain/1.0", "pay", how)

    def announce_soon(self, caller):
        self.context.set_timer("announce", 0.5, "announce")

    def announce(self, caller):
        self.context.publish("news", "line", 2)

    def later(self, caller, count):
        self.context.event("later", count=count)

    def ask(self, caller, question: hanse.Object[int], other):
        question.ask_each([other], "plain/1.0", "process").then(self._answered)

    def _answered(self, question: hanse.Object[int], process):
        self.context.event("answered", key=question.key, is_number=isinstance(process, int))
        question.done()


@dataclasses.dataclass
class Vote:
    height: int


async def vote(plain):
    key = hanse.Key()
    for i in range(10, 100, 10):
        await asyncio.sleep(0.1)
        with contextlib.suppress(hanse.Error):
            await plain.engine.remote(PEERS[0], "plain/1.0", timeout=0.1).hear(i, Ballot(i), key.sign(Vote(i), type="vote", context=""))


async def main():
    async with hanse.connect() as node:
        await node.durable_engine("durable/1.0", name="durable")(Durable)
        plain = Plain(node)
        await plain.engine
        print("serving", os.path.basename(os.environ["HANSE_NODE_DIRECTORY"]))
        if "vote" in sys.argv:
            await vote(plain)
        await plain.engine.serve()


asyncio.run(main())
