"""What the benchmarks of `hanse sim search` share: building plug-ins, and timing a search."""

import contextlib
import json
import math
import os
import resource
import signal
import subprocess
import tempfile
import threading
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Result:
    runs: int
    inconclusive: int  # runs that had nothing to check
    seconds: float
    processor_seconds: float
    problem: str | None  # the first line of the failure
    passes: bool

    @property
    def fails_a_check(self) -> bool:
        """Whether a check of the scenario has failed. A crash or a hang of the engine does not count."""
        return ": bad_value: " in (self.problem or "")


def build_against(prefix: Path, source: Path, build: Path, target: str = "all") -> None:
    """Builds a CMake project with plug-ins for the Hanse that is installed in `prefix`."""
    for command in (["-S", str(source), "-B", str(build), "-G", "Ninja", "-DCMAKE_CXX_FLAGS=-O1", f"-DCMAKE_PREFIX_PATH={prefix}"],
                    ["--build", str(build), "--target", target]):
        done = subprocess.run(["cmake", *command], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise SystemExit(f"{done.stdout}{done.stderr}cannot build the plug-ins against {prefix}")


def processor_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def processor_seconds_of(pid: int) -> float:
    """Returns what a running process and its finished children have used."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def interrupt_when_spent(process: subprocess.Popen[str], processor_seconds_max: float, has_ended: threading.Event) -> None:
    with contextlib.suppress(OSError):  # it has just ended
        while not has_ended.wait(1):
            if processor_seconds_of(process.pid) >= processor_seconds_max:
                process.send_signal(signal.SIGINT)
                return


def search_until_failure(hanse: Path, scenario: Path, variables: list[str], options: list[str],
                         environment: dict[str, str] | None = None, processor_seconds_max: float = math.inf) -> Result:
    """Runs a search, and stops it when it begins to shrink a failure, or has used up its processor time.

    Each of the `variables` is NAME=VALUE."""
    settings = [word for variable in variables for word in ("--set", variable)]
    before = processor_seconds()
    with tempfile.TemporaryDirectory() as work, subprocess.Popen(
            [str(hanse), "--json", "sim", "search", str(scenario), *settings, *options],
            cwd=work, env=os.environ | (environment or {}), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        said, has_ended = "", threading.Event()
        threading.Thread(target=interrupt_when_spent, args=(process, processor_seconds_max, has_ended), daemon=True).start()
        for line in process.stdout or []:
            said += line
            if " fails. Leaving out" in line:  # a run that only seems to hang has no verdict yet
                process.send_signal(signal.SIGINT)
        has_ended.set()
    start = ("\n" + said).find("\n{")
    summary = json.loads(said[start:]) if start >= 0 else {}
    if "seeds" not in summary:
        raise SystemExit(said)
    problem = summary["failure"]["problem"].splitlines()[0] if "failure" in summary else None
    return Result(summary["seeds"], summary["inconclusive"], summary["seconds"], processor_seconds() - before, problem,
                  process.returncode == 0)
