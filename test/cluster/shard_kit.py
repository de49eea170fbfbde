"""What the tests of shards share: a small scenario, and ways to stop a shard and to compare results."""
import json
import os
import subprocess
from contextlib import contextmanager
from pathlib import Path

from scenario_kit import ECHO, HANSE, Case


def calls(failed_max=100):
    """Returns a scenario that fails if more than `failed_max` of its 8 calls do."""
    return {"set": {"n": 1}, "nodes": [{"name": "a"}, {"name": "b", "count": "${n}", "engines": ECHO}], "steps": [
        {"do": "add"}, {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 4,
                        "seconds": 2, "call_timeout_ms": 300, "failed_max": failed_max}]}


def finding(summary):
    """Returns what a search has found, with the content of its file in place of the name."""
    failure = summary["failure"]
    assert Path(failure["picture"]).exists()
    return summary["reason"], failure["actions"], Path(failure["file"]).read_text()


def runs_in(file):
    return Path(file).read_text().count("\n") if Path(file).exists() else 0


def tables(folder):
    return {file.name: file.read_text() for file in Path(folder).glob("compare*")}


class ShardCase(Case):
    def setUp(self):
        super().setUp()
        self.env["PATH"] = f"{Path(HANSE).parent}:{self.env['PATH']}"

    def summary(self, *words, status=0):
        """Runs a command of `hanse sim`, and returns its JSON."""
        done = subprocess.run([HANSE, "--json", "sim", *words], env=self.env, capture_output=True, text=True, timeout=200, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return json.loads(done.stdout)

    @contextmanager
    def holding_back(self, result):
        """Waits until the shard that the body starts has finished a run. It cannot end, because its result is a pipe without a reader."""
        runs = Path(result + "l")
        runs.parent.mkdir(exist_ok=True)
        os.mkfifo(runs)  # a shard removes its old result, and then waits here to read its earlier runs
        yield
        with runs.open("w"):
            os.mkfifo(result)
            runs.unlink()
        self.until(lambda: runs_in(runs))
