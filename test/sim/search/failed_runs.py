#!/usr/bin/env python3
"""Runs, searches, experiments and shards agree on what an engine has done, and on what the machine has done.

Usage: failed_runs.py HANSE PLUGIN"""
import csv
import json
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from picture_kit import in_browser, trace_of
from scenario_kit import HANSE, ROOT, Case, main

PLUGIN = sys.argv.pop(2)
LOAD = {"do": "load", "from": ["client"], "to": "front/r", "protocol": "relay/1.0", "body": [1], "per_second": 4, "seconds": 2,
        "call_timeout_ms": 300, "failed_max": 100}
PAUSE = {"do": "pause", "node": "back"}


def relays(bug, *steps, **more):
    """The client calls the front, which asks the back."""
    front = {"name": "r", "type": "relay", "parameters": {"bug": "${bug}"}, "peers": "${peers:back/r}"}
    back = {"name": "r", "type": "relay", "parameters": {"bug": "none"}}
    return {"set": {"bug": bug}, "defaults": {"config": {"plugins": [PLUGIN]}}, "steps": [{"do": "add"}, *(steps or [LOAD])],
            "nodes": [{"name": "front", "engines": [front]}, {"name": "back", "engines": [back]}, {"name": "client"}], **more}


class SimCase(Case):
    def sim(self, command, scenario, *options, status):
        Path("s.json").write_text(json.dumps(scenario))
        return self.call(HANSE, "sim", command, "s.json", *options, status=status)


class FailedEngines(SimCase):
    def test_an_engine_that_ends_with_an_error_fails_a_run_and_is_logged(self):
        for runner in "sim", "cluster":
            for bug, reason in ("throws", "there is no spare"), ("no_error_handler", "request_timeout"):
                report = self.run_scenario(runner, relays(bug, PAUSE, LOAD), "--logs", "logs", status=1)
                self.assertEqual(report["verdict"], "failed")
                self.assertRegex(report["reason"], f"the engine front/r has ended with an error: .*{reason}")
                self.assertRegex(Path("logs/front.log").read_text(), f"level=error event=engine_failed engine=r reason=.*{reason}")

    def test_it_fails_the_run_after_the_last_step_too(self):
        self.refused("the engine front/r has ended", relays("throws", PAUSE, {"do": "background", "name": "calls", "steps": [LOAD]}))

    def test_a_search_finds_the_fault_that_ends_an_engine(self):
        self.sim("search", relays("none"), "--seeds", "8", status=0)
        self.assertIn("the engine front/r has ended", self.sim("search", relays("no_error_handler"), "--seeds", "30", status=1))
        [found] = Path().glob("sim-failure-*.json")
        self.assertIn("the engine front/r has ended", self.call(HANSE, "sim", "run", found, status=1))

    def test_a_run_whose_engine_aborts_has_the_verdict_of_a_search_and_its_reports(self) -> None:
        report = self.run_scenario("sim", relays("aborts"), "--junit", "junit.xml", status=1)
        self.assertEqual(report["verdict"], "failed")
        self.assertRegex(report["reason"], r"^the process died: Aborted, on the node front at \d+ ms, in the engine r$")
        for said in report["said"], Path("junit.xml").read_text(), self.sim("search", relays("aborts"), status=1):
            self.assertIn(report["reason"], said)

    def test_a_debugger_finds_the_engines_in_the_process_that_it_has_started(self) -> None:
        if not shutil.which("gdb"):
            self.skipTest("gdb is not installed")
        Path("s.json").write_text(json.dumps(relays("aborts")))
        said = self.call("gdb", "-batch", "-readnever", "-ex", "run", "--args", HANSE, "sim", "run", "s.json", status=None)
        if "ptrace" in said:
            self.skipTest("no process may be traced here")
        self.assertIn("received signal SIGABRT", said)

    def test_a_scenario_may_allow_it(self):
        for runner in "sim", "cluster":
            self.run_scenario(runner, relays("throws", PAUSE, LOAD, engines_may_fail=True))

    def test_an_engine_may_quit_and_a_step_may_end_it(self):
        self.run_scenario("sim", relays("quits"))
        for ending in {"do": "kill"}, {"do": "stop"}, {"do": "stop_engine", "name": "r"}:
            call = {"do": "call", "from": "client", "to": "front/r", "protocol": "relay/1.0", "body": [1]}
            self.run_scenario("sim", relays("throws", PAUSE, call, {**ending, "node": "front"}, {"do": "wait", "duration_ms": 1000}))


def kill_runs(count):
    """Lets the bug "is_killed" end so many runs by SIGKILL."""
    Path("kills").mkdir(exist_ok=True)
    for number in range(count):
        Path("kills", str(number)).touch()


class KilledRuns(SimCase):
    SHARD = "--shards", "1", "--shard", "0"

    def test_a_run_that_the_machine_kills_is_made_again(self):
        kill_runs(1)
        self.assertIn("no failure", self.sim("search", relays("is_killed"), "--seeds", "2", status=0))
        self.assertEqual(list(Path("kills").iterdir()), [])

    def test_a_single_run_is_made_again_too_and_then_blames_no_engine(self) -> None:
        kill_runs(3)
        self.assertEqual(self.run_scenario("sim", relays("is_killed"), status=1)["verdict"], "could_not_run")
        self.run_scenario("sim", relays("is_killed"))

    def test_a_real_node_that_the_machine_kills_blames_no_engine(self) -> None:
        arm = {"do": "run", "command": "mkdir '${dir}/front/kills' && touch '${dir}/front/kills/1'"}
        load = {**LOAD, "seconds": 1, "failed_max": 0}
        for steps in [load], [{"do": "background", "name": "calls", "steps": [load]}]:
            report = self.run_scenario("cluster", relays("is_killed", arm, *steps), status=1)
            self.assertEqual(report["verdict"], "could_not_run")
            self.assertRegex(report["reason"], "front was ended by signal 9.*the machine has killed it")
        self.assertEqual(self.run_scenario("cluster", relays("aborts", load), status=1)["verdict"], "failed")

    def test_a_shard_whose_run_is_killed_twice_blames_no_engine_and_tries_again(self):
        kill_runs(2)
        words = "search", relays("is_killed"), "--seeds", "2", *self.SHARD
        self.assertIn("COULD NOT RUN: the machine has ended the run", self.sim(*words, status=1))
        self.assertIn("COULD NOT RUN", self.call(HANSE, "sim", "merge", ".", status=1))
        self.sim(*words, status=0)
        self.call(HANSE, "sim", "merge", ".")

    def test_an_experiment_repeats_only_the_run_that_was_killed(self):
        for more in (), self.SHARD:
            kill_runs(2)
            words = "compare", relays("none"), "--vary", "bug=is_killed,none", "--repeat", "1", *more
            self.assertIn("COULD NOT RUN: bug=is_killed, seed 1", self.sim(*words, status=1))
            self.assertIn("bug=none, seed 1: ok (from ", self.sim(*words, status=0))


class Experiments(SimCase):
    def column(self, name):
        with open("compare-runs.csv", newline="", encoding="utf-8") as file:
            return [row[name] for row in csv.DictReader(file)]

    def test_no_run_sees_the_variables_of_another(self):
        self.sim("compare", relays("none"), "--repeat", "3", status=0)
        self.assertEqual(self.column("events:first"), ["1"] * 3)

    def test_a_merge_refuses_results_when_a_file_in_the_parameters_of_an_engine_has_changed(self) -> None:
        Path("table.txt").write_text("1")
        self.sim("compare", relays("table.txt"), "--repeat", "1", "--shards", "1", "--shard", "0", status=0)
        self.call(HANSE, "sim", "merge", ".")
        Path("table.txt").write_text("2")
        self.assertIn("table.txt has changed", self.call(HANSE, "sim", "merge", ".", status=1))

    def test_an_abort_ends_only_its_run_which_has_no_figures(self):
        said = self.sim("compare", relays("none"), "--vary", "bug=aborts,none", "--repeat", "2", status=1)
        self.assertIn("FAILED: bug=aborts, seed 1: the process died: Aborted", said)
        self.assertEqual((self.column("ok"), self.column("calls")), (["0", "0", "1", "1"], ["", "", "8", "8"]))

    def test_an_experiment_has_the_verdict_and_the_notes_of_its_run(self):
        idle_attack = {"schedule": [{"do": "drop", "handler": "unheard"}], "steps_begin": "with_faults"}
        for scenario, status in (relays("throws", PAUSE, LOAD), 1), (relays("none", **idle_attack), 1), (relays("none", {**PAUSE, "node": "front"}, LOAD), 1):
            alone = self.run_scenario("sim", scenario, status=status)
            said = self.call(HANSE, "--json", "sim", "compare", "s.json", "--repeat", "1", status=status)
            summary = json.loads(said[said.index("{\n"):])
            self.assertEqual(summary["verdict"], alone["verdict"])
            self.assertIn(alone["reason"], summary["reason"])
            self.assertEqual(summary["notes"], ["s, seed 1: " + note for note in alone["notes"]])
        self.assertIn("got no answer", summary["notes"][0])


class Pictures(SimCase):
    def test_a_message_without_an_atom_has_the_name_of_its_type(self) -> None:
        self.run_scenario("sim", relays("none"), "--trace", "run.html")
        sent = {m["text"] for m in trace_of("run.html")["moments"] if m["what"] == "sent" and not m["own"]}
        self.assertEqual(sent, {"int32_t(1) relay/1.0", "reply to int32_t: 1 relay/1.0"})

    def test_a_message_that_arrives_after_the_failure_is_not_drawn_as_lost(self) -> None:
        Path("judge.py").write_text("def judge(run):\n    for event in run.events('first'): assert False\n")
        self.env["PYTHONPATH"] = str(ROOT / "apps/python")
        check = {"do": "check_python", "judge": "judge.py:judge"}
        report = self.run_scenario("sim", relays("none", LOAD, check, links=[{"latency_ms": [10, 10]}]), "--trace", "run.html", status=1)
        if report["verdict"] == "could_not_run":
            self.skipTest("python3 cannot run a judge")
        under_way = [m for m in trace_of("run.html")["moments"] if "arrives_us" in m and "arrival" not in m and not m["own"]]
        self.assertEqual({(m["node"], m["peer"]) for m in under_way}, {("front", "back"), ("front", "client")})
        self.assertEqual(in_browser("run.html", 'all("#brief")[0].click(); return [all(".arrow").length, all(".arrow.lost").length];'), [3, 0])

    def test_the_summary_shows_the_engine_events_that_led_to_the_failure_among_many_faults(self) -> None:
        chain = json.loads((ROOT / "test/sim/search/chain.json").read_text())
        unheard = {"do": "drop", "node": "server3", "to": "master", "handler": "alive", "at_ms": 100, "until_ms": 3000}
        brief = [{"do": "pause", "node": "server2", "at_ms": at_ms, "until_ms": at_ms + 1} for at_ms in range(200, 1000, 40)]
        chain |= {"set": {"plugin": PLUGIN, "bug": "old_tail_reads"}, "steps_begin": "with_faults", "schedule": [unheard, *brief]}
        self.assertIn("reports view epoch=2 head=server1", self.run_scenario("sim", chain, "--trace", "run.html", status=1)["said"])
        shown = in_browser("run.html", 'return all("#picture text.event").map((label) => label.textContent);', "1400,8000")
        self.assertIn("view epoch=2 head=server1", shown)


main()
