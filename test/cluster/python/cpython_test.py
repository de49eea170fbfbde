"""CPython's own tests pass in a simulated program. Usage: run.sh HANSE cpython_test.py [--all | MODULE…]

Without arguments, it runs a few modules in seconds. This file stands in for the simulator: it lets time pass whenever the
program waits. A test may be refused because it needs a thread, a socket or a process, or sets a clock. It may fail if it
fails in plain Python."""

import collections
import gc
import importlib
import importlib.util
import json
import os
import pathlib
import pkgutil
import socket
import subprocess
import sys
import tempfile
import unittest

from hanse.sim.lockstep import simulator
from hanse.sim.simulated import Program

QUICK = ["test_abc", "test_class", "test_sched", "test_time", "test_asyncio.test_taskgroups", "test_asyncio.test_timeouts"]
MORE = ["datetimetester", "test_asyncgen", "test_contextlib_async", "test_copy", "test_dataclasses", "test_descr", "test_enum",
        "test_functools", "test_genericclass", "test_hash", "test_logging", "test_secrets", "test_subclassinit", "test_super", "test_types",
        "test_typing", "test_weakref", "test_weakset"]
REFUSAL = "which the simulator cannot follow"


def tests_in(suite):
    return [test for part in suite for test in tests_in(part)] if isinstance(suite, unittest.TestSuite) else [suite]


def run_in_program():
    """Runs the tests that are left, and tells the outcome of each."""
    for test in sys.modules["cpython_test"].left:
        result = unittest.TestResult()
        unittest.TestSuite([test]).run(result)
        problems = [text for _, text in result.errors + result.failures]
        simulator.tell(outcome="failed" if problems else "skipped" if result.skipped else "passed", text="\n".join(problems))
        simulator.sleep(0.001)  # sends it
    os._exit(0)


def outcomes_of_one_program(program, folder):
    """Yields the outcome and the text of each test, until the program ends."""
    ours, theirs = socket.socketpair()
    if (child := os.fork()) == 0:
        ours.close()
        program.run(theirs)
    theirs.close()
    with ours, ours.makefile("rb") as lines:
        wall_ms = 1_800_000_000_000
        orders = {"program": ["program.py"], "environment": [], "node": "a", "directory": folder, "seed": 1, "is_faulty": False,
                  "tells_names": False, "is_drawn": False, "may_stop": False}
        ours.sendall(f"{json.dumps(orders)}\n0 0 {wall_ms} 0 0\n".encode())
        for line in lines:
            match json.loads(line[2:]):
                case {"wake_ms": int(now_ms)}:
                    ours.sendall(f"0 {now_ms} {wall_ms + now_ms} {now_ms} 0\n".encode())
                case {"outcome": outcome, "text": text}:
                    yield outcome, text
                case {"failed": text}:
                    yield "refused" if REFUSAL in text else "failed", text
                    break
                case _:
                    yield "failed", "it waits for ever"
                    break
    if os.waitpid(child, 0)[1] & 127 and left:
        yield "failed", "the program has died"


def run_module(module, folder):
    """Prints the outcomes of a module's tests as JSON. This process has the simulator's changes from then on."""
    global left
    sys.modules["cpython_test"] = sys.modules[__name__]
    pathlib.Path("program.py").write_text("import cpython_test; cpython_test.run_in_program()")
    program = Program("program.py")
    try:
        left = tests_in(unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module(f"test.{module}")))
    except unittest.SkipTest:
        left = []
    gc.freeze()  # as the interpreter of the simulator does
    outcomes = []
    while count := len(left):
        for outcome in outcomes_of_one_program(program, folder):
            outcomes.append((left.pop(0).id(), *outcome))
        assert len(left) < count, f"{left[0]} has ended the program"
    print(json.dumps(outcomes))


def fails_in_plain_python(test, folder):
    said = subprocess.run([sys.executable, "-m", "unittest", test], cwd=folder, capture_output=True, text=True, errors="replace").stderr
    return "FAILED" in said and "_FailedTest" not in said


def main(arguments):
    if not importlib.util.find_spec("test") or not importlib.util.find_spec("test.test_class"):
        print("SKIPPED: CPython's tests are not installed (libpython3.11-testsuite)")
        return 77
    modules = arguments or QUICK
    if arguments == ["--all"]:
        of_asyncio = pkgutil.iter_modules(importlib.util.find_spec("test.test_asyncio").submodule_search_locations, "test_asyncio.")
        modules = sorted({*QUICK, *MORE, *(module.name for module in of_asyncio if ".test_" in module.name)})
    total = collections.Counter()
    for module in modules:
        counts = collections.Counter()
        with tempfile.TemporaryDirectory() as folder:
            said = subprocess.run([sys.executable, __file__, "--module", module], cwd=folder, stdout=subprocess.PIPE, check=True).stdout
            for test, outcome, text in json.loads(said.splitlines()[-1]):
                if outcome == "failed" and fails_in_plain_python(test, folder):
                    outcome = "failed in plain Python, too"
                if outcome.startswith("failed"):
                    print(f"{test} has {outcome}:\n{text}")
                counts[outcome] += 1
        print(f"{module}: {dict(counts)}", flush=True)
        total += counts
    print(f"all: {dict(total)}")
    return int(total["failed"] > 0 or total["passed"] == 0)


if __name__ == "__main__":
    sys.exit(run_module(sys.argv[2], os.getcwd()) if sys.argv[1:2] == ["--module"] else main(sys.argv[1:]))
