"""The harness of Python tests with processes: commands, nodes, a directory for each test, scenario runs and namespaces.

The program's path is the first argument of each test.
"""
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import node_process

HANSE = os.path.abspath(sys.argv[1])
ROOT = Path(__file__).resolve().parents[2]
ECHO = [{"name": "e", "type": "echo"}]
os.environ["PATH"] += ":/usr/sbin:/sbin"
os.environ["HANSE_PLOTS"] = "off"  # drawing takes longer than most experiments of the tests
for name in ("HANSE_SOCKET", "HANSE_PASSPHRASE", "SLURM_JOB_ID", "SLURM_ARRAY_TASK_ID", "JOB_COMPLETION_INDEX"):
    os.environ.pop(name, None)


def skip(why):
    print("skipped:", why)
    sys.exit(77)


def need(*programs):
    for program in programs:
        if not shutil.which(program):
            skip(f"{program} is not installed")


def enter_namespaces():
    """Starts the script again with a network and mounts of its own."""
    need("unshare", "ip")
    if os.environ.get("HANSE_TEST_NAMESPACES"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    elif subprocess.run(["unshare", "-n", "-m", "true"], check=False).returncode != 0:
        skip("namespaces cannot be made here")
    else:
        os.environ["HANSE_TEST_NAMESPACES"] = "1"
        os.execvp("unshare", ["unshare", "-n", "-m", sys.executable, "-B", *sys.argv])


def snippets(guide, language):
    return re.findall(f"```{language}\n(.*?)```", (ROOT / f"docs/guide/{guide}.md").read_text(), re.S)


def plots(folder="."):
    """Returns what the plots of an experiment show, by the names of their files."""
    return {Path(plot["file"]).name: plot for plot in json.loads(Path(folder, "compare-plots.json").read_text())}


def main():
    """Runs the test cases. Further arguments are those of unittest."""
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[2:]])


def seeds(count):
    """Returns the seeds of a generated test. HANSE_SEEDS=100 asks for more, HANSE_FIRST_SEED=500 for others, and HANSE_SEED=17 for one."""
    if "HANSE_SEED" in os.environ:
        return [int(os.environ["HANSE_SEED"])]
    first = int(os.environ.get("HANSE_FIRST_SEED", 1))
    return range(first, first + int(os.environ.get("HANSE_SEEDS", count)))


def for_each_seed(count):
    """Returns a decorator for a test case. It makes a test for each seed from each method `draws_…(self, draw)`."""
    def decorate(case):
        for name, method in list(vars(case).items()):
            for seed in seeds(count) if name.startswith("draws_") else ():
                setattr(case, f"test{name[5:]}_seed_{seed}", lambda self, method=method, seed=seed: method(self, random.Random(seed)))
        return case
    return decorate


def until(holds, seconds=60):
    """Waits until `holds` returns something true, and returns that."""
    end = time.monotonic() + seconds
    while not (result := holds()):
        assert time.monotonic() < end, "it did not happen"
        time.sleep(0.05)
    return result


def run(*words, **options):
    """Runs the program. Its input is empty and its output is kept, unless `options` say otherwise."""
    if "input" not in options:
        options.setdefault("stdin", subprocess.DEVNULL)
    options.setdefault("stdout", subprocess.PIPE)
    return subprocess.run([HANSE, *words], stderr=subprocess.PIPE, timeout=300, check=False, **options)


def said(result):
    return os.fsdecode((result.stdout or b"") + result.stderr)


def ok(*words, **options):
    """Runs a command that has to succeed, and returns its output."""
    result = run(*words, **options)
    assert result.returncode == 0, f"{words}: status {result.returncode}: {said(result)}"
    return os.fsdecode(result.stdout).strip()


def answer(*words, **options):
    return json.loads(ok("--json", *words, **options))


def write(name, content):
    """Writes a file that only its owner can read, and returns its name."""
    Path(name).write_bytes(content if isinstance(content, bytes) else os.fsencode(content))
    os.chmod(name, 0o600)
    return name


def new_key(name):
    return answer("id", "new", "--no-passphrase", "--out", name)["identity"]


class Node:
    """A running node. Its folder is made at the first start."""

    def __init__(self, folder, **settings):
        self.folder = os.path.abspath(folder)
        if not os.path.exists(folder):
            ok("node", "init", folder, "--no-passphrase")
        config = Path(folder, "config.json")
        if settings:
            config.write_text(json.dumps({**json.loads(config.read_text()), **settings}))
        with open(Path(folder, "log"), "ab") as log:
            self.process, self.ready = node_process.run_node([HANSE], self.folder + "/", stderr=log)
        assert self.ready, Path(folder, "log").read_bytes()
        self.socket = self.ready["control_socket"]

    def stop(self):
        self.process.terminate()
        self.process.communicate()

    def kill(self):
        self.process.kill()
        self.process.communicate()


class Case(unittest.TestCase):
    def setUp(self):
        self.work = Path(tempfile.mkdtemp(prefix="h"))
        self.addCleanup(shutil.rmtree, self.work, ignore_errors=True)
        os.chdir(self.work)
        self.addCleanup(os.chdir, "/")
        self.env = {**os.environ, "TMPDIR": str(self.work)}

    def call(self, *words, status=0, **more):
        """Runs a program, checks its exit status unless that is None, and returns all that it printed."""
        done = subprocess.run(words, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace", timeout=200, check=False, **more)
        if status is not None:
            self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def start(self, *words, **more):
        return self.end_with_test(subprocess.Popen(words, env=self.env, text=True, **more))

    def end_with_test(self, process):
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    until = staticmethod(until)

    def mount(self, *words):
        self.call("mount", *words)
        self.addCleanup(self.call, "umount", "--lazy", words[-1])

    def run_scenario(self, runner, scenario, *options, status=0):
        """Runs `hanse sim run` or `hanse cluster run`, and returns the report with the output under "said"."""
        Path("s.json").write_text(json.dumps(scenario))
        report = Path("report.json")
        report.unlink(missing_ok=True)
        said = self.call(HANSE, runner, "run", "s.json", "--report", report, *options, status=status)
        return {**(json.loads(report.read_text()) if report.exists() else {}), "said": said}

    def refused(self, text, scenario, runner="sim"):
        self.assertIn(text, self.run_scenario(runner, scenario, status=1)["said"])

    def make_node(self, name, **config):
        self.call(HANSE, "node", "init", name, "--no-passphrase")
        Path(name, "config.json").write_text(json.dumps({
            "name": name, "key_file": "node.key", "listen": ["tls://127.0.0.1:0"], "allow_private": True,
            "engines": ECHO, **config}))

    def run_node(self, name, before=(), **more):
        """Returns the process, with the node's first line under `ready`."""
        process, ready = node_process.run_node([*before, HANSE], f"{name}/config.json", env=self.env, **more)
        self.end_with_test(process).ready = ready
        self.assertIn("ticket", ready)
        return process

    def node(self, name, **config):
        self.make_node(name, **{"log": {"level": "error"}, **config})
        return self.run_node(name)

    def on(self, node, *words, **more):
        return self.call(HANSE, "--socket", f"{node}/data/control.sock", *words, **more)

    def echoes(self, node, to, *more):
        return '"hi"' in self.on(node, "send", f"{to}/e", "--protocol", "echo/1.0", "--body", '["hi"]', "--expect-reply",
                                 *more, status=None)
