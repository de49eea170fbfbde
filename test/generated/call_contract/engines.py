"""The workers and callers of contract_test.py in Python. Usage: engines.py plain|durable|caller|asker [DOMAIN]

Workers and callers write what they do into the file CONTRACT_JOURNAL, one line each: TIME_MS WHAT CALL DETAIL. A turn that is
undone would take its engine events with it, but it cannot take these lines back.
"""

import asyncio
import collections
import contextlib
import os
import sys
import time

import hanse
from stories import SENT_FIELDS

JOURNAL = open(os.environ["CONTRACT_JOURNAL"], "a", buffering=1)
WORKER = "worker/1.0"
Batch = collections.namedtuple("Batch", SENT_FIELDS)


def note(what, call, *detail):
    JOURNAL.write(" ".join(map(str, [round(time.time() * 1000), what, call, *detail])).replace("\n", " ") + "\n")


@contextlib.contextmanager
def handling(engine, call, work_ms, code):
    """Keeps the journal of one run of a handler, which blocks for `work_ms` and then fails with `code`, if there is one."""
    place = engine, os.environ["HANSE_NODE_DIRECTORY"]
    note("began", call, *place)
    try:
        if work_ms:
            time.sleep(work_ms / 1000)
        yield
        if code:
            raise hanse.Error(code, "as planned")
    finally:
        note("ended", call, *place)


class PlainWorker:
    refuses_late_requests = True
    engine: hanse.Engine

    async def work(self, caller, call, work_ms, hold_ms, code, next, ballast):
        """Asks the worker `next` and passes its error on, or keeps the request open for `hold_ms`."""
        with handling(self.engine.identity, call, work_ms, code):
            if next:
                await self.engine.remote(next, WORKER, timeout=60, reliable=True).work(-call, 0, 0, "", "", "")
            elif hold_ms:
                await asyncio.sleep(hold_ms / 1000)


class DurableWorker:
    refuses_late_requests = True

    def __init__(self, context):
        self.context = context

    def work(self, caller, call, work_ms, hold_ms, code, next, ballast):
        """A turn cannot wait, so it sends to `next` without asking, and ignores `hold_ms`."""
        with handling(self.context.identity, call, work_ms, code):
            self.context.store["last"] = call
            if next:
                self.context.send(next, WORKER, "work", -call, 0, 0, "", "", "")


class Caller:
    engine: hanse.Engine

    def __init__(self, node):
        self._node, self._handles = node, {}

    def play(self, caller, batches):
        self._playing = asyncio.gather(*(self._call(b, i) for b in map(Batch._make, batches) for i in range(b.count)))
        self._playing.add_done_callback(lambda done: self.engine.event("played", calls=len(done.result())))

    async def adopt(self, caller, name):
        """Runs a durable worker that has moved to this node."""
        await self._node.durable_engine(WORKER, name=name)(DurableWorker)

    async def _call(self, b, index):
        await asyncio.sleep((b.at_ms + index * b.every_ms) / 1000)
        call, way = b.first + index, (b.to, b.reliable, b.timeout_ms, b.key)
        if way not in self._handles or b.renews:
            self._handles[way] = self.engine.remote(b.to, WORKER, timeout=b.timeout_ms / 1000, reliable=b.reliable,
                                                    idempotency_key=b.key or None)
        job = b.first if b.key else call  # repetitions have the same body
        arguments = [job, b.work_ms, b.hold_ms, b.code, b.next or "", "x" * b.size] if b.fits else []
        note("sent", call)
        if b.asker:
            return await self.engine.remote(b.asker, "asker/1.0", timeout=60, reliable=True).ask(str(call), b.to, b.code)
        try:
            note("outcome", call, hanse.outcome_of(await self._handles[way].work(*arguments)).value)
        except hanse.Error as why:
            note("outcome", call, hanse.outcome_of(why).value, why)


class Asker:
    """Makes a call as the question of an object, whose key is the number of the call."""

    def __init__(self, context):
        pass

    def ask(self, caller, call: hanse.Object[int], to: str, code: str):
        call.ask(to, WORKER, "work", int(call.key), 0, 0, code, "", "").then(self._settle)

    def _settle(self, call: hanse.Object[int], result):
        note("outcome", call.key, hanse.outcome_of(result).value, f"{result.code}: {result.detail}" if result is not None else "")
        call.done()


async def host(node, kind, serves):
    name = os.environ["HANSE_ENGINE"]
    if kind == "asker":
        return await node.durable_engine("asker/1.0", name=name)(Asker)
    if kind == "durable":
        return await node.durable_engine(WORKER, name=name, serves=serves)(DurableWorker)
    state, protocol = (Caller(node), "caller/1.0") if kind == "caller" else (PlainWorker(), WORKER)
    state.engine = node.engine(protocol, name=name, serves=serves)(state)
    return await state.engine


async def knows(node, domains):
    try:
        for domain in domains:
            async with contextlib.aclosing(node.watch(domain)) as lists:
                await anext(lists)
        return True
    except hanse.Error:
        return False


async def main(kind, *serves):
    async with hanse.connect() as node:
        if not await knows(node, serves):  # a scenario creates its domain only when all engines run
            await host(node, kind, [])
            while not await knows(node, serves):
                await asyncio.sleep(0.1)
        engine = await host(node, kind, serves)
        with contextlib.suppress(hanse.Error):  # the engine has moved away, and its handler may still run
            await engine.serve()
        await asyncio.Event().wait()


asyncio.run(main(*sys.argv[1:]))
