"""`hanse sim run` and `hanse sim search` for Python. The judges run in the caller's process."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shlex
import shutil
import site
import socket
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from ..errors import BadType, Error
from ..process import _bytes_of, _read_config, _text_of
from ..program import find_program
from . import judges
from .dropped_assertions import refusing_dropped_assertions
from .judges import Judge
from .records import Record, Run

Scenario = Mapping[str, Any] | str | os.PathLike[str]
Folder = str | os.PathLike[str] | None


class Failure(AssertionError):
    """A run has failed, or nothing was checked. In a notebook, it shows the picture."""

    def __init__(self, text: str, run: Run | None = None, summary: Record | None = None):
        super().__init__(text)
        self.run = run  # the failing one; None if a search has checked nothing, or if the run crashes or hangs
        self.summary = summary or Record()  # of a search

    def _repr_html_(self) -> str | None:
        return self.run._repr_html_() if self.run else None


def run(scenario: Scenario, *, seed: int | None = None, judge: Judge | None = None, set: Mapping[str, Any] | None = None,
        out: Folder = None, check: bool = True) -> Run:
    """Runs a scenario, a dict or a file, with one seed. `judge` is called when steps and faults are over, and `set` gives variables
    their values. Raises `Failure` if the run fails, unless `check` is false. The picture is kept in the folder `out`, or
    after a failure in a temporary one."""
    __tracebackhide__ = True  # for pytest
    with _Command(scenario, judge, set) as command:
        done = command.run(seed)
        if check:
            command.check_judged(done.report)
        if out is not None or done.problem and check:
            [done.picture] = _keep([command.picture], f"sim-run-{done.seed}", out)
    if done.problem and check:
        faults = [f"{f.at_ms:g} {f.kind} {f.detail or f.place}" for f in done.faults()]
        raise Failure(_failure_text(done.seed, done.problem, faults, done.report.get("notes", []), done.picture), done) from command.raised
    return done


def search(scenario: Scenario, *, judge: Judge | None = None, seeds: int | None = None, minutes: int | None = None,
           from_seed: int | None = None, jobs: int | None = None, listed_faults: bool = False, set: Mapping[str, Any] | None = None,
           out: Folder = None) -> Record:
    """Looks for faults that make a scenario fail, as `hanse sim search` does, and returns its summary. Raises `Failure` with
    the shortest failing run, or if nothing was checked. That run's scenario and picture are written to the folder `out`, or
    to a temporary one."""
    __tracebackhide__ = True
    limits = {"--seeds": seeds, "--minutes": minutes, "--from-seed": from_seed, "--jobs": jobs}
    options = [f"{name}={value}" for name, value in limits.items() if value is not None] + ["--listed-faults"] * listed_faults
    with _Command(scenario, judge, set) as command:
        summary = command.perform("search", *options)
        command.check_judged(summary)
        found = summary.get("failure", {})
        if written := {key: _path_of(found[key]) for key in ("file", "picture") if key in found}:
            found.update(zip(written, map(str, _keep(list(written.values()), written["file"].stem, out))))
    if summary["interrupted"]:
        raise KeyboardInterrupt
    if not found:
        if "early_check" in summary:
            raise Failure(f"in the last run, {summary['early_check']}", summary=summary)
        if summary["never"]:
            raise Failure(f"no run has reached {', '.join(summary['never'])}", summary=summary)
        if summary["lacks_evidence"] and summary["inconclusive"]:
            raise Failure(f"no run has checked anything under faults, as in {summary.get('inconclusive_example')}", summary=summary)
        if summary["lacks_evidence"]:
            raise Failure("no run has checked anything; give a judge, or steps that check", summary=summary)
        for note in summary["notes"]:
            warnings.warn(note, stacklevel=2)
        return summary
    if found["has_died"] or found["has_hung"]:  # repeating it would crash or hang, too
        text = _failure_text(found["seed"], found["problem"], found["actions"], summary["notes"], found.get("picture")) + _difference_text(found)
        raise Failure(f"{text}\nRepeat it: hanse sim run {shlex.quote(found['file'])}", summary=summary)
    with _Command(found["file"], judge, None) as command:
        again = command.run(None)
    again.picture = Path(found["picture"]) if "picture" in found else None
    is_in_file = judge is None or "<" not in judges.name_of(judge)
    repeat = f"hanse sim run {shlex.quote(found['file'])}" if is_in_file else f"hanse.sim.run({found['file']!r}, judge=…)"
    text = _failure_text(again.seed, found["problem"], found["actions"], summary["notes"], again.picture) + f"\nRepeat it: {repeat}"
    if "difference" in found:
        text += _difference_text(found)
    elif not again.problem:
        text += "\nIt has passed when it was repeated, so the engine or the judge depends on something besides the seed."
    raise Failure(text, again, summary) from command.raised


def _difference_text(found: Mapping[str, Any]) -> str:
    if "difference" not in found:
        return ""
    return ("\nThis run differed when it was repeated, so an engine or the judge is not deterministic. The first difference is:"
            f"\n  first: {found['difference']['first']}\n  again: {found['difference']['again']}")


def _failure_text(seed: int, problem: str, faults: list[str], notes: list[str], picture: Path | str | None) -> str:
    lines = [f"seed {seed}: {problem}", "Its faults, with their times in ms:" if faults else "It needs no planned fault."]
    lines += [f"  {fault}" for fault in faults] + [f"Note: {note}" for note in notes]
    return "\n".join(lines + [f"See it:    {picture}"] * (picture is not None))


def _keep(files: list[Path], stem: str, out: Folder) -> list[Path]:
    """Copies files that belong together into `out` or a temporary folder, and returns the copies. Their name gets a number if
    other files have it, such as those of another test."""
    folder = Path(tempfile.mkdtemp(prefix="hanse-sim-") if out is None else out).absolute()
    folder.mkdir(parents=True, exist_ok=True)
    copies, number = [folder / (stem + file.suffix) for file in files], 1
    while any(map(_differs, copies, files)) or not all(map(_create, copies, files)):
        number += 1
        copies = [folder / f"{stem}-{number}{file.suffix}" for file in files]
    return copies


def _differs(copy: Path, file: Path) -> bool:
    return os.path.lexists(copy) and not (copy.is_file() and copy.read_bytes() == file.read_bytes())


def _create(copy: Path, file: Path) -> bool:
    """Returns false if a test that runs at the same time has taken the name."""
    with contextlib.suppress(FileExistsError), copy.open("xb") as created:
        created.write(file.read_bytes())
    return not _differs(copy, file)


def _path_of(text: str) -> Path:
    """Reads a path that the program has printed."""
    return Path(os.fsdecode(_bytes_of(text)))


def _json_of(value: Any) -> str:
    """A path in a scenario has no variables."""
    return json.dumps(value, indent=1, ensure_ascii=False, default=lambda path: _text_of(path).replace("${", "${$}{"))


class _Command:
    """A scenario with its judge, and a folder for the files of the program. Use it in `with`."""

    def __init__(self, scenario: Scenario, judge: Judge | None, variables: Mapping[str, Any] | None):
        judges.check_not_loading()
        self._judges = {judges.name_of(judge): judge} if judge is not None else {}
        self._scenario = scenario
        self._name = Path(scenario).name if isinstance(scenario, (str, os.PathLike)) else "scenario.json"
        self._variables = dict(variables or {})
        self.raised: BaseException | None = None  # by the last judge
        self._skip: BaseException | None = None  # of any judge
        judges.forget_files()

    def __enter__(self) -> _Command:
        self._folder = Path(tempfile.mkdtemp(prefix="hanse-sim-"))
        self.picture = self._folder / "picture.html"  # of `run`
        return self

    def __exit__(self, *_: object) -> None:
        shutil.rmtree(self._folder, ignore_errors=True)

    def run(self, seed: int | None) -> Run:
        record, logs = self._folder / "record", self._folder / "logs"
        options = [f"--record={record}", f"--trace={self.picture}", f"--logs={logs}"]
        if seed is not None and "schedule" in (document := self._document()):  # another `--seed` would discard the schedule
            self._scenario = document | {"seed": seed}
        elif seed is not None:
            options.append(f"--seed={seed}")
        report = self.perform("run", *options)
        if report["directory"]:
            shutil.rmtree(_path_of(report["directory"]), ignore_errors=True)  # a failure leaves it
        if report["interrupted"]:
            raise KeyboardInterrupt
        if not record.exists():  # the process of the run has died
            self.check_judged(report)
            raise Failure(f"seed {report['seed']}: {report['reason']}")
        done = Run(json.loads(record.read_bytes()))
        done.report, done._page = report, self.picture.read_text(encoding="utf-8")
        done.logs = {log.stem: log.read_text(encoding="utf-8", errors="replace") for log in sorted(logs.glob("*.log"))}
        if not report["ok"]:
            steps = report["steps"] if isinstance(report["steps"], list) else []
            problems = [f"{step['name']}: {step['problem']}" for step in steps if "problem" in step]
            done.problem = "\n".join(problems) or report.get("problem") or report.get("violation", {}).get("text", "it has failed")
        return done

    def check_judged(self, result: Record) -> None:
        """Raises `Error` if a check could not run, and the skip of a judge if no evidence is left. Neither is a `Failure`."""
        if result["verdict"] == "could_not_run":
            raise Error("bad_config", result["reason"]) from self.raised
        if result["verdict"] == "no_evidence" and self._skip:
            raise self._skip
        if result["verdict"] == "no_evidence" and result.get("seeds") == 0:  # the search could not begin
            raise Error("bad_config", result["reason"])

    def perform(self, what: str, *options: str) -> Record:
        """Returns what the command prints. Raises `Error` if it refuses the scenario."""
        words = [find_program(), "--json", "sim", what, f"--failures={self._folder}", *options, "--", self._file()]
        with tempfile.TemporaryFile() as printed, tempfile.TemporaryFile() as errors:
            for connection in _requests_of(words, printed.fileno(), errors.fileno()):
                with refusing_dropped_assertions(self._judges.values()):
                    self.raised = judges.answer(connection, self._judges)
                if judges.is_skip(self.raised):
                    self._skip = self.raised
            printed.seek(0)
            errors.seek(0)
            output, complaints = (file.read().decode(errors="replace") for file in (printed, errors))
        for start in re.finditer(r"\{\n  \"", output):  # an engine in C++ may print, too
            with contextlib.suppress(ValueError):
                if "interrupted" in (document := json.JSONDecoder().raw_decode(output, start.start())[0]):
                    return Record(document)
        raise self._skip or Error("bad_config", complaints.strip() or output.strip() or "the simulator has died")

    def _document(self) -> dict[str, Any]:
        if isinstance(self._scenario, Mapping):
            return dict(self._scenario)
        try:
            return _read_config(Path(self._scenario))
        except (OSError, TypeError, ValueError) as e:
            raise Error("bad_config", f"cannot read the scenario {self._scenario}: {e}") from None

    def _file(self) -> str:
        if not isinstance(self._scenario, Mapping) and not self._judges and not self._variables:
            return os.fspath(self._scenario)
        document = self._document()
        if self._variables:
            if unknown := self._variables.keys() - document.get("set", {}).keys():
                raise Error("bad_config", f"the scenario has no variable {min(unknown)!r} in \"set\"")
            document["set"] = document["set"] | self._variables
        for judge in self._judges:
            step = {"do": "check_python", "judge": judge.replace("${", "${$}{")}
            if step not in document.get("steps", ()):  # the file of a failure has it
                document["steps"] = [*document.get("steps", ()), {"do": "join"}, step]
        file = self._folder / "given" / self._name
        file.parent.mkdir(exist_ok=True)
        try:
            file.write_bytes(_bytes_of(_json_of(document)))
        except TypeError as e:
            raise BadType("bad_type", f"a scenario has only what JSON has, and paths: {e}") from None
        return str(file)


def _requests_of(words: list[str], printed: int, errors: int) -> Iterator[socket.socket]:
    """Runs the program, and yields a connection for each run that wants a verdict."""
    requests, theirs = socket.socketpair()
    with requests:
        with theirs:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=printed, stderr=errors, pass_fds=[theirs.fileno()],
                                       env=_environment() | {"HANSE_JUDGES": str(theirs.fileno())})
        try:
            while files := socket.recv_fds(requests, 1, 1)[1]:
                yield socket.socket(fileno=files[0])
        except BaseException:
            process.terminate()
            raise
        finally:
            requests.close()
            process.wait()


def _environment() -> dict[str, str]:
    """In it, `python3` is this interpreter, and finds this package. Programs have no terminal, so they pass breakpoints."""
    path = os.pathsep.join([os.path.dirname(sys.executable), os.environ.get("PATH", os.defpath)])
    environment = os.environ | {"PATH": path, "PYTHONBREAKPOINT": "0"}
    if (home := str(Path(__file__).parents[2])) not in site.getsitepackages():
        environment["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), home]))
    return environment
