"""What the tests of the package hanse share: real nodes, the shell, and waiting."""

import asyncio
import itertools
import os
import pathlib
import subprocess
import tempfile
import unittest

import hanse

PROGRAM = os.environ["HANSE_PROGRAM"]
PUBLIC = {"default_callers": {"anybody": True}}  # the settings of a node that serves strangers


def is_sanitized():
    return any(mark in pathlib.Path(PROGRAM).read_bytes() for mark in (b"__asan_handle_no_return", b"__tsan_init"))


def has_ended(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


async def wait_for(condition):
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.02)


class NodeTest(unittest.IsolatedAsyncioTestCase):
    """Fails, too, if the event loop reports an exception that nobody has seen."""

    async def asyncSetUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        unseen = []
        loop = asyncio.get_running_loop()
        loop.set_debug(False)
        loop.set_exception_handler(lambda _, context: unseen.append(context))
        self.addCleanup(lambda: self.assertEqual(unseen, []))

    async def start(self, name="a", **settings):
        return await self.enterAsyncContext(hanse.start(name, directory=self.folder / name, **settings))

    async def meet(self, *nodes):
        """Lets each of these nodes add the others."""
        for one, other in itertools.permutations(nodes, 2):
            await one.add((await other.status())["ticket"])

    async def connect(self, name="a", **options):
        return await self.enterAsyncContext(hanse.connect(self.folder / name / "data/client.sock", **options))

    def command(self, *words, at="a"):
        return [PROGRAM, "--socket", str(self.folder / at / "data/control.sock"), *map(str, words)]

    async def shell(self, *words, at="a", given="", fails=False):
        """Returns the output of a command of the program, or its error message if it is meant to fail."""
        done = await asyncio.to_thread(subprocess.run, self.command(*words, at=at), input=given, capture_output=True,
                                       encoding="utf-8")
        self.assertEqual(done.returncode != 0, fails, done.stderr)
        return done.stderr if fails else done.stdout

    async def error_of(self, call):
        with self.assertRaises(hanse.Error) as caught:
            await call
        return caught.exception
