"""A program of sim_test.py with ordinary Python. With --plain, it prints its results without a node."""

import abc
import asyncio
import copy
import dataclasses
import datetime
import functools
import json
import os
import pickle
import random
import sched
import sys
import time
import typing
import weakref

import hanse

T = typing.TypeVar("T")


class Plain:
    def handle(self):
        pass


class Role(abc.ABC):
    pass


class Voter(abc.ABC, Plain):
    pass


class Replica(Role, Voter):
    pass


class Store(typing.Generic[T]):
    pass


class Cache(typing.Generic[T], Plain):
    pass


class CachedStore(Store[T], Cache[T]):
    pass


class Abstract(metaclass=abc.ABCMeta):
    pass


class Handling(typing.Protocol):
    def handle(self): ...


class Implementer(Handling):
    pass


class Slotted:
    __slots__ = ("held",)


@dataclasses.dataclass(eq=False)
class Entity:
    pass


class Declined(Exception):
    pass


class Timed:
    clock, wall, sleep, calendar, random_bytes = time.monotonic, time.time_ns, time.sleep, time.gmtime, os.urandom


CLASSES = Plain, Replica, CachedStore, Abstract, Implementer, Slotted, Entity, Declined


def classes():
    return [([base.__name__ for base in kind.__mro__], sorted(vars(kind)), kind.__hash__ is object.__hash__) for kind in CLASSES]


def hashes_agree():
    things = [*(kind() for kind in CLASSES), Plain, int, classes, Plain().handle, object(), None, KeyError(), sys.stdout]
    return [hash(thing) == type(thing).__hash__(thing) and thing in set(things) for thing in things]


def hashed_objects_are_freed():
    def hashed(kind):
        thing = kind()
        thing.held = held = Plain()
        hash(thing)
        return weakref.ref(held)
    return hashed(Plain)() is None, sum(held() is None for held in [hashed(Slotted) for _ in range(100)]) > 90


def functions_in_a_class():
    timed = Timed()
    return (timed.clock() <= timed.clock(), timed.wall() > 0, timed.sleep(0), timed.calendar(0).tm_year, len(timed.random_bytes(3)),
            [(repr(f), pickle.loads(pickle.dumps(f)) is f is copy.deepcopy(f)) for f in (time.time, os.urandom)])


async def sleeps_are_never_short():
    async def is_long_enough(seconds, clock):
        start = clock()
        await asyncio.sleep(seconds)
        return clock() - start >= seconds

    async def some(clock, draw):
        return all([await is_long_enough(draw.choice([0.001, 0.003, 0.0007, 1e-9]), clock) for _ in range(150)])
    return await asyncio.gather(*(some(clock, random.Random(seed)) for seed in range(3) for clock in (time.monotonic, time.time)))


async def waiting_for_a_deadline_ends():
    for clock in time.monotonic, time.time, lambda: datetime.datetime.now().timestamp():
        for wait in asyncio.sleep, time.sleep, lambda _: asyncio.sleep(0), lambda _: None:
            deadline = clock() + 0.015
            while (left := deadline - clock()) > 0:
                if waiting := wait(left):
                    await waiting
    plan, done = sched.scheduler(), []
    for number in range(20):
        plan.enter(0.001, 1, done.append, [number])
        plan.run()
    return done


async def equal_timers_keep_their_order():
    async def note(number):
        await asyncio.sleep(0.01)
        order.append(number)
    order = []
    await asyncio.gather(*map(note, range(20)))
    return order


async def tasks():
    task = asyncio.create_task(asyncio.sleep(0))
    seen = [type(task).__name__, type(task) is asyncio.tasks.Task, "cb=" in repr(task), task.get_loop().get_task_factory()]
    return seen + [await task, type(task.get_loop().create_future()) is asyncio.Future]


class Idioms:
    async def results(self, caller):
        found = {f.__name__: f() for f in (classes, hashes_agree, hashed_objects_are_freed, functions_in_a_class)}
        for f in sleeps_are_never_short, waiting_for_a_deadline_ends, equal_timers_keep_their_order, tasks:
            found[f.__name__] = await f()
        return json.dumps(found)

    async def orders(self, caller):
        assert hash(None) == 0xFCA86420  # that of Python 3.12; an address would differ from run to run in a container
        makers = {kind.__name__: kind for kind in (*CLASSES, asyncio.Event, asyncio.Future)}
        makers |= {"functions": lambda: lambda: 0, "classes": lambda: type("Made", (), {}), "methods": lambda: Plain().handle,
                   "partials": lambda: functools.partial(int)}
        groups = {name: [make() for _ in range(12)] for name, make in makers.items()} | {"with None": [(None, i) for i in range(12)]}
        return {name: [things.index(thing) for thing in set(things)] for name, things in groups.items()}


async def main():
    if "--plain" in sys.argv:
        return print(await Idioms().results(""))
    async with hanse.connect() as node:
        await (await node.engine("idioms/1.0", name="idioms")(Idioms())).serve()


asyncio.run(main())
