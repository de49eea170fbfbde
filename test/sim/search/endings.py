"""Each way in which a run or a search can end has its own verdict, and all outputs agree on it.

Usage: test/cluster/python/run.sh HANSE ../../sim/search/endings.py HANSE"""
import csv
import json
import os
import pty
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import hanse

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import ECHO, HANSE, ROOT, Case, main

CALL = {"do": "call", "from": "c", "to": "c/e", "protocol": "echo/1.0", "body": ["a"]}
WAIT = {"do": "wait", "duration_ms": 1500}
TWO_CRASHES = [{"do": "crash", "from": "s", "at_ms": [300, 1000], "length_ms": 100}]
JUDGES = """
import os, pathlib, signal, unittest
def passes(run): assert run.calls()
def reads_nothing(run): pass
def skips(run): raise unittest.SkipTest("not today")
def lacks_a_module(run): import no_such_module
def fails(run): assert not run.calls()
def signs(run): assert run.calls(); pathlib.Path(os.environ.get("SIGNATURE", "judged")).touch()
def hangs_up(run): assert run.calls(); os.killpg(0, signal.SIGHUP)
def demand(holds, text): assert holds, text
def grave(run): demand(run.calls() and len(run.faults()) < 2, "grave")
def slight(run): demand(run.calls() and len(run.faults()) < 1, "slight")
def both(run):
    grave(run)
    slight(run)
"""
COUNTS_STARTS = """
import asyncio, os, pathlib, hanse
file = pathlib.Path(os.environ["HANSE_NODE_DIRECTORY"], "starts")
with file.open("a") as marks: marks.write(".")
class Starts:
    def broadcast(self, caller, value): pass
    async def read(self, caller): await asyncio.sleep(3600)
    def look(self, caller):
        assert len(file.read_text()) < 3, "grave"
        assert len(file.read_text()) < 2, "slight"
async def main():
    async with hanse.connect() as node: await (await node.engine("starts/1.0", name="starts")(Starts)).serve()
asyncio.run(main())
"""


def with_program(*steps, program=COUNTS_STARTS):
    Path("e.py").write_text(program)
    return {"nodes": [{"name": "s", "engines": [{"name": "starts", "command": ["python3", "e.py"]}]}], "steps": list(steps)}


def ending_with(statement: str) -> str:
    """Returns a program whose main task performs the statement a moment after it has begun to serve."""
    return COUNTS_STARTS.replace('await (await node.engine("starts/1.0", name="starts")(Starts)).serve()',
                                 f'await node.engine("starts/1.0", name="starts")(Starts); await asyncio.sleep(0.5); {statement}')


def ask(*body):
    return {"do": "call", "from": "s", "to": "s/starts", "protocol": "starts/1.0", "body": body}


def judge(name):
    return {"do": "check_python", "judge": name if ":" in name else f"judges.py:{name}"}


def scenario(*steps, **more):
    return {"nodes": [{"name": "c", "engines": ECHO}, {"name": "s"}], "steps": [CALL, *steps], **more}


def after_crashes(*steps, **more):
    return scenario(*steps, **{"faults": TWO_CRASHES, "duration_ms": 1500, "crash_within_ms": 0, "steps_begin": "after_faults", **more})


class Endings(Case):
    def setUp(self):
        super().setUp()
        self.env["PATH"] = f"{Path(sys.executable).parent}:{self.env['PATH']}"
        Path("judges.py").write_text(JUDGES)
        Path("broken.py").write_text("def judge(run) pass")

    def search(self, given, *options, status=1):
        Path("s.json").write_text(json.dumps(given))
        said = self.call(HANSE, "--json", "sim", "search", "s.json", "--seeds", "1", *options, status=status)
        return json.loads(said[said.index("{"):])

    def test_a_run_and_a_search_have_the_verdict_of_their_check(self):
        history = {"do": "check_history", "protocol": "echo/1.0", "model": "register"}
        for check, verdict, word in ((judge("passes"), "passed", "all 3 steps"), (judge("reads_nothing"), "no_evidence", "; INCONCLUSIVE"),
                                     (judge("skips"), "no_evidence", "; INCONCLUSIVE"), (judge("fails"), "failed", "; FAILED"),
                                     *((check, "could_not_run", "; COULD NOT RUN") for check in (
                                         judge("lacks_a_module"), judge("misspelt"), judge("broken.py:judge"), judge("absent.py:judge"), history))):
            with self.subTest(check):
                status = int(verdict != "passed")
                report = self.run_scenario("sim", scenario(check), status=status)
                self.assertEqual(report["verdict"], verdict)
                self.assertIn(word, report["said"])
                summary = self.search(scenario(check), "--listed-faults", status=status)
                self.assertEqual((summary["verdict"], "failure" in summary), (verdict, verdict == "failed"))

    def test_a_search_ends_at_its_first_run_if_the_judge_cannot_be_imported(self):
        summary = self.search(scenario(judge("broken.py:judge")))
        self.assertEqual((summary["verdict"], summary["seeds"], list(Path().glob("sim-failure-*"))), ("could_not_run", 0, []))
        self.assertIn("SyntaxError", summary["reason"])

    def test_the_gravest_verdict_of_a_group_counts_whatever_its_order(self):
        for names, verdict in (("skips", "misspelt"), "could_not_run"), (("skips", "fails"), "failed"):
            for first, second in names, names[::-1]:
                beside = [{"do": "background", "name": name, "steps": [judge(name)]} for name in (first, second)]
                for steps in [{"do": "parallel", "steps": [judge(first), judge(second)]}], beside:
                    self.assertEqual(self.run_scenario("sim", scenario(*steps), status=1)["verdict"], verdict, steps)

    def test_junit_has_a_failure_only_for_a_bug(self):
        for name, element in ("fails", "failure"), ("skips", "error"), ("misspelt", "error"):
            self.run_scenario("cluster", {**scenario(judge(name)), "nodes": scenario()["nodes"][:1]}, "--junit", "junit.xml", status=1)
            suite = ElementTree.parse("junit.xml").find("testsuite")
            self.assertEqual([case.get("name") for case in suite if case.find(element) is not None], ["check_python"])
            self.assertEqual((suite.get(f"{element}s"), int(suite.get("errors")) + int(suite.get("failures"))), ("1", 1))

    def test_python_raises_no_failure_for_a_judge_that_skips_or_cannot_be_imported(self):
        for name, raised in ("skips", unittest.SkipTest), ("misspelt", hanse.Error):
            given = scenario(judge(name))
            self.assertRaises(raised, hanse.sim.run, given)
            for listed_faults in False, True:
                self.assertRaises(raised, hanse.sim.search, given, seeds=1, listed_faults=listed_faults)

    def test_python_raises_the_verdict_of_a_run_whose_process_dies(self) -> None:
        for name, raised, text in ("ABRT", hanse.sim.Failure, "the process died"), ("KILL", hanse.Error, "the machine has ended the run"):
            program = ("import os, signal, socket\nfrom hanse.sim.lockstep import simulator\n"
                       f"os.kill(simulator._socket.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED), signal.SIG{name})")
            self.assertRaisesRegex(raised, text, hanse.sim.run, with_program(ask("look"), program=program))

    def test_the_failure_of_an_engine_is_not_hidden_by_a_check_without_evidence(self):
        program = COUNTS_STARTS.replace("async def main():", "async def main():\n    asyncio.get_running_loop().call_later(1, int, '')")
        steps = {"do": "background", "name": "b", "steps": [{"do": "wait", "duration_ms": 2000}, judge("skips")]}, {"do": "join"}
        self.assertEqual(self.run_scenario("sim", with_program(*steps, program=program), status=1)["verdict"], "failed")

    def test_a_replica_that_never_answers_fails_its_check(self):
        check = {"do": "check_history", "protocol": "starts/1.0", "model": "broadcast", "at": ["s/starts"], "timeout_s": 1}
        report = self.run_scenario("sim", with_program(ask("broadcast", 1), check), status=1)
        self.assertEqual(report["verdict"], "failed")
        self.assertIn("s/starts does not answer", report["reason"])

    def test_shrinking_keeps_the_assertion_and_the_step_that_have_failed(self):
        for checks in [judge("both")], [judge("grave"), judge("slight")], [{"do": "parallel", "steps": [judge("grave"), judge("slight")]}]:
            failure = self.search(after_crashes(*checks), "--listed-faults")["failure"]
            self.assertIn("AssertionError: grave", failure["problem"])
            self.assertEqual(len(failure["schedule"]), 2)

    def test_an_exception_that_a_crash_would_hide_is_named(self):
        program = COUNTS_STARTS.replace("    def look(", "    async def fail(self): raise KeyError(7)\n"
                                        "    def begin(self, caller): self.kept = asyncio.create_task(self.fail())\n    def look(")
        for last in [{"do": "kill", "node": "s"}], []:
            report = self.run_scenario("sim", with_program(ask("begin"), *last, program=program))
            self.assertIn("before it had taken the exception of a task: KeyError: 7", report["said"])

    def test_shrinking_keeps_the_exception_of_an_engine(self):
        failure = self.search(after_crashes() | with_program(ask("look")), "--listed-faults")["failure"]
        self.assertIn("AssertionError: grave", failure["problem"])

    def test_the_actions_of_a_failure_have_the_times_of_its_record(self):
        for more in {}, {"crash_within_ms": 200}:
            failure = self.search(after_crashes(judge("grave"), **more), "--listed-faults")["failure"]
            self.call(HANSE, "sim", "run", failure["file"], "--record", "record.json", status=1)
            faults = json.loads(Path("record.json").read_text())["faults"]
            self.assertEqual([line.partition(",")[0] for line in failure["actions"]], [f"{f['from_us'] // 1000} crash s" for f in faults])

    def test_an_interrupted_search_does_not_pass(self):
        Path("s.json").write_text(json.dumps(scenario(judge("signs"))))
        for options in [], ["--listed-faults"]:
            self.env["SIGNATURE"] = f"judged {options}"  # a judge of the search before may still run
            search = self.start(HANSE, "sim", "search", "s.json", "--seeds", "1000000", "--jobs", "1", *options, stdout=subprocess.PIPE)
            self.until(Path(self.env["SIGNATURE"]).exists)
            for twice in signal.SIGINT, signal.SIGTERM:
                search.send_signal(twice)
            said = search.communicate()[0]
            self.assertEqual((search.returncode, "no failure" in said, "INTERRUPTED" in said), (1, False, True), said)

    def test_signals_that_the_parent_ignores_end_nothing(self) -> None:
        def ignore_signals() -> None:
            for number in signal.SIGHUP, signal.SIGINT, signal.SIGCHLD:
                signal.signal(number, signal.SIG_IGN)

        Path("s.json").write_text(json.dumps({**scenario(judge("hangs_up"), CALL), "nodes": scenario()["nodes"][:1]}))
        for words in ["sim", "run"], ["sim", "search", "--seeds=2", "--listed-faults"], ["sim", "compare", "--repeat=2"], ["cluster", "run"]:
            with self.subTest(words):
                self.call(HANSE, *words, "s.json", preexec_fn=ignore_signals, start_new_session=True)

    def test_a_script_ends_a_run_in_the_background_with_sigint_but_ctrl_c_does_not(self) -> None:
        def start_in_background() -> None:
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            os.login_tty(terminal)

        for runner, seconds in ("cluster", 3000), ("sim", 3000), ("cluster", 3):
            load = CALL | {"do": "load", "from": ["c"], "per_second": 300, "seconds": seconds, "timeout_s": 3000}
            Path("s.json").write_text(json.dumps(scenario(judge("signs"), load, timeout_s=3000)))
            Path("judged").unlink(missing_ok=True)
            keyboard, terminal = pty.openpty()
            run = self.start(HANSE, runner, "run", "s.json", "--report", "report.json", preexec_fn=start_in_background)
            self.until(Path("judged").exists)
            if seconds == 3:
                os.write(keyboard, b"\x03")
            else:
                run.send_signal(signal.SIGINT)
            run.wait(60)
            self.assertEqual(json.loads(Path("report.json").read_text())["verdict"], "passed" if seconds == 3 else "interrupted")
            for end in keyboard, terminal:
                os.close(end)

    def test_an_interrupted_run_writes_its_report(self) -> None:
        endless = CALL | {"do": "load", "from": ["c"], "per_second": 300, "seconds": 3000, "timeout_s": 3000}
        Path("s.json").write_text(json.dumps(scenario(judge("signs"), endless, timeout_s=3000)))
        run = self.start(HANSE, "sim", "run", "s.json", "--report", "report.json", stdout=subprocess.DEVNULL)
        self.until(Path("judged").exists)
        run.terminate()
        self.assertEqual(run.wait(), 1)
        report = json.loads(Path("report.json").read_text())
        self.assertEqual((report["verdict"], report["steps"][1]["result"]), ("interrupted", "ok"))

    def test_a_program_that_the_machine_kills_is_no_failure_but_one_that_aborts_is(self) -> None:
        for ending, verdict in ("os.kill(os.getpid(), 9)", "could_not_run"), ("os.abort()", "failed"):
            given = with_program(ask("end"), program=COUNTS_STARTS.replace("    def look(", f"    def end(self, caller): {ending}\n    def look("))
            for runner in "sim", "cluster":
                with self.subTest(ending=ending, runner=runner):
                    self.assertEqual(self.run_scenario(runner, given, status=1)["verdict"], verdict)
            self.assertEqual(self.search(given)["verdict"], verdict)

    def test_a_program_that_dies_has_its_status_or_signal_in_the_report(self) -> None:
        for ending, text in ("os._exit(4)", "with the status 4"), ("os._exit(0)", "with the status 0"), ("os.abort()", "of the signal 6 (Aborted)"):
            self.refused(f"the program of s/starts has died {text}", with_program(WAIT, program=ending_with(ending)))
        self.refused("has died with the status 4", with_program(WAIT, program="import os; os._exit(4)"))

    def test_a_scenario_may_allow_a_program_to_raise_and_to_end(self) -> None:
        def allowed(statement: str) -> dict[str, object]:
            return with_program(WAIT, program=ending_with(statement)) | {"engines_may_fail": True}

        for ending in "raise ValueError()", "raise SystemExit(3)", "os._exit(4)", "os.abort()", "pass":
            self.run_scenario("sim", allowed(ending))
        self.run_scenario("cluster", allowed("raise ValueError()"))
        raises = COUNTS_STARTS.replace("value): pass", "value): raise ValueError()")
        self.run_scenario("sim", with_program(ask("broadcast", 1) | {"expect_error": "engine_error"}, ask("look"), program=raises) | {"engines_may_fail": True})
        for ending, verdict in ("os.fork()", "failed"), ("import no_such_module", "could_not_run"), ("os.kill(os.getpid(), 9)", "could_not_run"):
            self.assertEqual(self.run_scenario("sim", allowed(ending), status=1)["verdict"], verdict)

    def compare(self, given: dict[str, object], *options: str, status: int) -> dict[str, Any]:
        Path("s.json").write_text(json.dumps(given))
        said = self.call(HANSE, "--json", "sim", "compare", "s.json", *options, status=status)
        summary: dict[str, Any] = json.loads(said[said.index("{\n"):])
        return summary

    def test_an_experiment_has_the_verdict_of_a_program_that_does_not_start(self) -> None:
        for program, verdict in ("import no_such_module", "could_not_run"), ("raise ValueError()", "failed"):
            given = with_program(ask("look"), program=program)
            self.assertEqual(self.run_scenario("sim", given, status=1)["verdict"], verdict)
            summary = self.compare(given, "--repeat=1", status=1)
            self.assertEqual((summary["verdict"], summary["figures"]), (verdict, []))

    def test_a_run_and_an_experiment_pass_with_a_note_where_only_a_search_lacks_evidence(self) -> None:
        for given, note in (scenario() | {"steps": [WAIT]}, "no step has checked anything"), (scenario(sometimes=["elected"]), '"elected"'):
            self.assertIn(note, self.run_scenario("sim", given)["notes"][0])
            self.assertIn(note, self.compare(given, "--repeat=1", status=0)["notes"][0])
            self.assertEqual(self.search(given, "--listed-faults")["verdict"], "no_evidence")

    def test_a_run_that_could_not_run_counts_in_no_mean(self) -> None:
        dies_once = "value > 2 and os.path.exists('kill') and (os.remove('kill'), os.kill(os.getpid(), 9))"
        load = ask("broadcast", "${number}") | {"do": "load", "from": ["s"], "per_second": 5, "seconds": 1, "failed_max": 5}
        Path("kill").touch()
        summary = self.compare(with_program(load, program=COUNTS_STARTS.replace("value): pass", f"value): {dies_once}")), "--repeat=3", status=1)
        self.assertEqual([figure["variants"][0]["mean"] for figure in summary["figures"] if figure["figure"] in ("calls", "failures")], [5])
        with open("compare-runs.csv", newline="", encoding="utf-8") as file:
            self.assertEqual([row["calls"] for row in csv.DictReader(file)], ["", "5", "5"])
        self.assertIn("Means of 2 runs", Path("compare-plots.json").read_text())

    def test_results_are_stale_when_a_file_has_changed_that_a_program_or_a_judge_has_read(self) -> None:
        Path("reader.py").write_text("import pathlib\ndef judge(run): assert run.calls() and pathlib.Path('limits').read_text()")
        program = "import pathlib; pathlib.Path('knobs').read_text(); open('product', 'a+').write('.')" + COUNTS_STARTS
        Path("s.json").write_text(json.dumps(with_program(ask("look"), judge("reader.py:judge"), program=program)))
        for name in "knobs", "limits", "product":
            Path(name).write_text("1")
        for changed, words in ("knobs", ["compare", "--repeat=2"]), ("limits", ["search", "--seeds=1", "--listed-faults"]):
            shard = HANSE, "sim", *words, "s.json", "--shards=2", f"--out={changed}.out", "--shard"
            merge = HANSE, "sim", "merge", f"{changed}.out"
            self.call(*shard, "0")
            Path(changed).write_text("2")
            self.assertIn(f"{changed} has changed", self.call(*merge, status=1))
            self.call(*shard, "1")
            self.assertIn(f"differ in the file {changed}", self.call(*merge, status=1))
            self.assertIn("has ended", self.call(*shard, "0"))
            self.assertIn("had ended before", self.call(*shard, "1"))
            self.call(*merge)

    def test_an_experiment_that_goes_on_repeats_the_runs_whose_data_has_changed(self) -> None:
        given = with_program(ask("look"), program="import sys; exec(open(sys.argv[1] + '.txt').read())" + COUNTS_STARTS) | {"set": {"name": "good"}}
        given["nodes"][0]["engines"][0]["command"].append("${name}")
        Path("s.json").write_text(json.dumps(given))
        Path("bad.txt").write_text("import no_such_module")
        for content, is_kept in ("1", False), ("1", True), ("2", False):
            Path("good.txt").write_text(content)
            self.assertEqual("ok (from" in self.call(HANSE, "sim", "compare", "s.json", "--vary=name=good,bad", "--repeat=1", status=1), is_kept)

    def test_a_call_whose_node_crashes_at_once_is_no_error_of_its_engine(self):
        Path("idle.json").write_text(json.dumps(scenario()))
        search = subprocess.run([HANSE, "sim", "search", "idle.json", "--seeds", "60"], capture_output=True, text=True)
        self.assertIn("call: link_closed: c: the node ended before it answered", search.stdout)

    def test_only_a_terminal_gets_lines_of_progress(self):
        # The search at the terminal starts later, so the other one has run for longer when the first line comes.
        Path("s.json").write_text(json.dumps(scenario(judge("signs"))))
        may_fail = CALL | {"do": "load", "from": ["c"], "per_second": 1, "seconds": 1, "failed_max": 1}  # so that no seed ends the search
        Path("idle.json").write_text(json.dumps(scenario() | {"steps": [may_fail]}))
        options = "--seeds", "1000000", "--jobs", "1"
        piped = self.start(HANSE, "sim", "search", "s.json", "--listed-faults", *options, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.until(Path("judged").exists)
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, terminal)
        shown = self.start(HANSE, "sim", "search", "idle.json", *options, stdout=subprocess.DEVNULL, stderr=terminal)
        with open(screen) as lines:
            self.assertRegex(lines.readline(), r"^\d+ seeds in \d+ s")
            for search in shown, piped:
                search.send_signal(signal.SIGINT)
            shown.wait()
        self.assertEqual(piped.communicate()[1], "")

    def test_an_installed_program_finds_its_own_package(self):
        del self.env["PYTHONPATH"]
        Path("s.json").write_text(json.dumps(scenario(judge("passes"))))
        for package, folder in ("prefix/lib/python3/dist-packages/hanse", "prefix/bin"), ("wheel/hanse", "wheel/hanse/bin"):
            shutil.copytree(ROOT / "apps/python/hanse", package)
            Path(folder).mkdir()
            self.assertIn("judged 1", self.call(shutil.copy(HANSE, folder), "sim", "run", "s.json"))


main()
