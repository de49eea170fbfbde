"""Starts the nodes and the peers' servers, and measures what a row costs."""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import random
import re
import resource
import shutil
import subprocess
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

import hanse
from node_process import NodeProcess

from .line import free_port, open_line

T = TypeVar("T")
UNDER_WAY = 64
TIMEOUT_S = 600  # for one side of a row
LOOK_S = 0.05  # processes are quiet if they use under a twentieth of this time
SETTLE_MAX_S = 3.0  # at scale 1; less: work that a node defers is not counted


class Missing(Exception):
    """A peer is not installed."""


@dataclass(frozen=True)
class Row:
    """Each side prepares, does its work within `Rig.timed`, and then checks the result."""

    name: str
    through: str
    about: str
    ours: Callable[[Rig], Awaitable[None]]
    peer: str
    theirs: Callable[[Rig], Awaitable[None]]
    is_on_the_clock: bool = False


@dataclass(frozen=True)
class Member:
    """A node in the domain "bench", and this program's connection to it."""

    process: NodeProcess
    node: hanse.Node
    domain: hanse.Domain


def check(holds: object, what: str) -> None:
    if not holds:
        raise RuntimeError(f"wrong result: {what}")


def installed(program: str) -> str:
    path = shutil.which(program) or shutil.which(program, path="/usr/sbin")
    if not path:
        raise Missing(f"{program} is not installed")
    return path


async def execute(*words: object, source: Path | None = None) -> bytes:
    """Runs a command that reads `source`, and returns its output."""
    with open(source or "/dev/null", "rb") as given:
        done = await asyncio.to_thread(lambda: subprocess.run([str(word) for word in words], stdin=given, capture_output=True, check=False))
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, words))} has failed: {done.stderr.decode(errors='replace')}")
    return done.stdout


async def for_each(items: Sequence[T], work: Callable[[T], Awaitable[object]], under_way: int = UNDER_WAY) -> None:
    left = iter(items)

    async def worker() -> None:
        for item in left:
            await work(item)

    await asyncio.gather(*(worker() for _ in range(under_way)))


def processor_seconds(pid: int) -> float:
    """Reads the clock of clock_getcpuclockid(3), because /proc counts only hundredths of a second."""
    return time.clock_gettime(~pid << 3 | 2)


class Rig:
    """Rows share the nodes and servers, which start when a row first needs them."""

    def __init__(self, program: Path, folder: Path, scale: float, seed: int):
        self.program = program
        self.stack = contextlib.AsyncExitStack()
        self.random = random.Random()
        self.name = ""  # of the running row, which names its engines, topics and keys
        self.scratch = folder / "scratch"  # is emptied after each side
        self._folder, self._scale, self._seed = folder, scale, seed
        self._pairs: dict[bool, tuple[Member, Member]] = {}
        self._nats: tuple[int, Any, Any] | None = None
        self._pids: set[int] = set()  # the servers of the running side
        self._cost: tuple[float, float] | None = None

    async def __aenter__(self) -> Rig:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stack.aclose()

    async def run(self, row: Row, side: Callable[[Rig], Awaitable[None]]) -> float:
        """Returns the seconds of one side. Both sides get the same inputs."""
        self.name, self._pids, self._cost = row.name, set(), None
        self.random.seed(f"{self._seed} {row.name}")
        self.scratch.mkdir()
        try:
            await asyncio.wait_for(side(self), TIMEOUT_S)
        finally:
            shutil.rmtree(self.scratch)
        assert self._cost, f"{row.name} has timed nothing"
        on_the_clock, of_processors = self._cost
        return on_the_clock if row.is_on_the_clock else of_processors

    def scaled(self, count: int) -> int:
        return max(2, round(count * self._scale))

    def blobs(self, count: int, size: int) -> list[bytes]:
        """Returns the scaled `count` of random byte strings."""
        return [self.random.randbytes(size) for _ in range(self.scaled(count))]

    @contextlib.asynccontextmanager
    async def timed(self, counts_self: bool = True) -> AsyncIterator[None]:
        """Counts the servers until they are quiet again, the commands that end meanwhile, and this process if it is the client."""

        def of_clients() -> float:
            ended = resource.getrusage(resource.RUSAGE_CHILDREN)
            return ended.ru_utime + ended.ru_stime + (time.process_time() if counts_self else 0)

        servers_before = await self._settle()
        clients_before, began = of_clients(), time.perf_counter()
        yield
        took, clients = time.perf_counter() - began, of_clients() - clients_before
        self._cost = took, clients + await self._settle() - servers_before

    async def _settle(self) -> float:
        """Waits until the servers are quiet, and returns their processor time."""
        deadline = time.monotonic() + SETTLE_MAX_S * min(1, self._scale)
        used = sum(map(processor_seconds, self._pids))
        while self._pids and time.monotonic() + LOOK_S < deadline:
            await asyncio.sleep(LOOK_S)
            before, used = used, sum(map(processor_seconds, self._pids))
            if used - before < LOOK_S / 20:
                break
        return used

    def new_node(self, folder: Path, **settings: Any) -> NodeProcess:
        """Returns a node that has not started."""
        process = NodeProcess(self.program, folder, **{"listen": ["tls://127.0.0.1:0"], **settings})
        self.stack.callback(process.kill)
        return process

    def count_in(self, node: NodeProcess) -> None:
        assert node.process
        self.count_process(node.process.pid)

    def count_process(self, pid: int) -> None:
        self._pids.add(pid)

    async def pair(self, is_far: bool = False) -> tuple[Member, Member]:
        """Returns two members. If they are far apart, a delaying line leads to each. The first has the engine "echo"."""
        if is_far not in self._pairs:
            first, at_first = await self._start(f"first{is_far:d}", is_far, engines=[{"name": "echo", "type": "echo"}])
            second, at_second = await self._start(f"second{is_far:d}", is_far)
            await at_first.add((await at_second.status())["ticket"])
            await at_second.add((await at_first.status())["ticket"])
            domain = await at_first.create_domain("bench")
            self._pairs[is_far] = Member(first, at_first, domain), Member(second, at_second, await at_second.join(domain.ticket))
        for member in self._pairs[is_far]:
            self.count_in(member.process)
        return self._pairs[is_far]

    async def _start(self, name: str, is_far: bool, **settings: Any) -> tuple[NodeProcess, hanse.Node]:
        if is_far:
            port = free_port()
            settings |= {"listen": [f"tls://127.0.0.1:{port}"], "advertise": [f"tls://127.0.0.1:{await open_line(self.stack, port)}"]}
        process = self.new_node(self._folder / name, **settings)
        process.start()
        return process, await self.stack.enter_async_context(hanse.connect(process.socket))

    def start_server(self, words: Sequence[object], ready: bytes) -> tuple[subprocess.Popen[bytes], bytes]:
        """Starts a peer's server, and returns it with what it has logged until the text `ready`."""
        process = self.stack.enter_context(
            subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.stack.callback(process.kill)
        assert process.stdout
        logged = b""
        for line in process.stdout:
            logged += line
            if ready in line:
                return process, logged
        raise RuntimeError(f"{words[0]} does not start: {logged.decode(errors='replace')}")

    def start_nats(self, store: Path) -> tuple[subprocess.Popen[bytes], bytes]:
        words = [installed("nats-server"), "--addr", "127.0.0.1", "--port", "-1", "--jetstream", "--store_dir", store]
        return self.start_server(words, b"Server is ready")

    async def nats(self) -> tuple[Any, Any]:
        """Returns two connections to a NATS server whose JetStream writes files."""
        if not self._nats:
            try:
                nats = importlib.import_module("nats")
            except ImportError:
                raise Missing("nats-py is not installed") from None
            server, logged = self.start_nats(self._folder / "nats")
            address = re.findall(r"client connections on (\S+)", logged.decode())[0]
            first, second = [await nats.connect(f"nats://{address}") for _ in range(2)]
            self.stack.push_async_callback(first.close)
            self.stack.push_async_callback(second.close)
            self._nats = server.pid, first, second
        self._pids.add(self._nats[0])
        return self._nats[1:]
