"""Python engines in the simulator, and judges in Python. Usage: run.sh HANSE sim_test.py"""

import compileall
import functools
import importlib.util
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import unittest
import unittest.mock

import hanse
from hanse import sim

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
EXAMPLES = ROOT / "apps/examples/python"
PROGRAM = os.environ["HANSE_PROGRAM"] = os.path.abspath(os.environ["HANSE_PROGRAM"])
os.environ["PATH"] = os.pathsep.join([os.path.dirname(PROGRAM), os.path.dirname(sys.executable), os.environ["PATH"]])


def setUpModule():
    """Gives the many interpreters a compiled copy of the package, because tests write nothing into the sources."""
    folder = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    compileall.compile_dir(shutil.copytree(pathlib.Path(hanse.__file__).parent, f"{folder}/hanse"), quiet=1)
    os.environ["PYTHONPATH"] = folder


def needs(*modules):
    return unittest.skipUnless(all(map(importlib.util.find_spec, modules)), f"it needs {modules}")


def scenario(*steps, count=1, arguments=(), **more):
    engines = [{"name": "plain", "command": ["python3", str(HERE / "simulated_engines.py"), *arguments]},
               {"name": "calculator", "type": "calculator"}]
    return {"nodes": [{"name": "a", "count": count, "engines": engines}], "steps": list(steps), **more}


def broadcasts(*steps, **more):
    engines = [{"name": "broadcast", "command": ["python3", str(EXAMPLES / "broadcast.py")]}]
    return {"nodes": [{"name": "replica", "count": 4, "engines": engines}], "links": [{"latency_ms": [2, 12]}],
            "steps_begin": "with_faults", "steps": list(steps), **more}


def call(*body, to="a/plain", **more):
    return {"do": "call", "from": to.partition("/")[0], "to": to, "protocol": to.partition("/")[2] + "/1.0", "body": body, **more}


def wait(ms):
    return {"do": "wait", "duration_ms": ms}


def has_added_once(run):
    assert [added.result for added in run.calls("add")] == [1]


class Test(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(unittest.mock.patch.dict(os.environ, TMPDIR=str(self.folder)))

    def shell(self, *words, given="", status=0, at=None):
        done = subprocess.run(words, input=given, cwd=at or self.folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def file_with(self, document):
        (self.folder / "scenario.json").write_text(json.dumps(document))
        return "scenario.json"


class Programs(Test):
    def test_time_is_virtual_for_asyncio_time_and_datetime(self):
        [read] = sim.run(scenario(call("clocks"))).calls()
        self.assertEqual(read.result, ([6.5] * 4, 2027))
        self.assertAlmostEqual(read.ended_ms - read.at_ms, 6500, delta=20)

    def test_the_seed_decides_randomness_and_the_order_of_sets(self):
        first, again, other = (sim.run(scenario(call("draw")), seed=seed) for seed in (1, 1, 2))
        self.assertEqual((first.calls(), first.report.trace_hash), (again.calls(), again.report.trace_hash))
        for what, drawn in first.calls()[0].result.items():
            self.assertNotEqual(drawn, other.calls()[0].result[what], what)

    def test_a_program_sees_the_same_machine_everywhere(self):
        here = sim.run(scenario(call("machine"))).calls()[0].result
        os.environ.update(TZ="JST-9", LC_ALL="C", GLIBC_TUNABLES="glibc.cpu.hwcaps=-AVX2,-FMA",
                          NPY_DISABLE_CPU_FEATURES="AVX2 FMA3 AVX512F AVX512_SKX")
        self.assertEqual(sim.run(scenario(call("machine"))).calls()[0].result, here)
        self.assertEqual((here["encoding"], here["cores"]), ("UTF-8", 1))

    def test_a_crash_kills_the_program_and_keeps_its_store_and_timers(self):
        add = call("relay", "durable", "durable/1.0", "add")
        run = sim.run(scenario(call("process"), add, {"do": "kill", "node": "a", "length_ms": 100}, call("process"), wait(3000), add))
        self.assertEqual(len({c.result for c in run.calls("process")}), 2)
        self.assertEqual([c.result for c in run.calls("relay")], [1, 2])
        self.assertEqual([event.count for event in run.events("later")], [1])
        self.assertEqual(run.logs["a"].count("serving a\n"), 2)

    def test_a_node_restarts_although_its_engine_is_stuck(self):
        held_up = {"do": "load", "from": ["a"], "to": "a/plain", "protocol": "plain/1.0", "body": ["process"], "per_second": 2, "seconds": 1,
                   "call_timeout_ms": 100, "failed_max": 2}
        for before in ([], [{"do": "stop_engine", "node": "a", "name": "plain"}]):
            run = sim.run(scenario(wait(200), held_up, *before, {"do": "restart", "node": "a"}, call("process"), duration_ms=1500,
                                   steps_begin="with_faults", faults=[{"do": "stuck", "at_ms": [100], "length_ms": 5000}]))
            self.assertEqual([c.outcome for c in run.calls("process")], ["unknown", "unknown", "ok"])

    def test_a_node_has_a_program_beside_an_engine_whose_identity_is_named_at_the_start(self):
        both = scenario(call("process"), call("add", 0, 1, to="a/calculator"), arguments=["${identity:a/calculator}"])
        sim.run(both, judge=has_added_once)

    def test_a_timer_that_is_late_after_its_clock_was_ahead_blames_nobody(self):
        followed = {"do": "check_followed", "event": "added", "then": "later", "within_ms": 2500, "despite_crashes": True}
        run = sim.run(scenario(wait(1000), call("relay", "durable", "durable/1.0", "add"), followed, duration_ms=1500, steps_begin="with_faults",
                               schedule=[{"do": "clock_jump", "node": "a", "at_ms": 100, "by_ms": 9000}]))
        self.assertAlmostEqual(run.events("later")[0].at_ms - run.events("added")[0].at_ms, 2000 + 9000, delta=100)

    def test_the_conversation_of_a_durable_object_outlasts_a_crash(self):
        ask = call("relay", "durable", "durable/1.0", "ask", "q", "${identity:a2/plain}", to="a1/plain")
        run = sim.run(scenario({"do": "add"}, call("process", to="a2/plain"), {"do": "kill", "node": "a2"}, ask, {"do": "kill", "node": "a1", "length_ms": 100},
                               {"do": "restart", "node": "a2"}, {"do": "wait_for_event", "event": "answered"}, wait(3000), count=2))
        self.assertEqual([(e.node, e.key, e.is_number) for e in run.events("answered")], [("a1", "q", True)])

    def test_a_pause_stops_the_program(self):
        run = sim.run(scenario({"do": "parallel", "steps": [call("clocks"), {"do": "pause", "node": "a", "length_ms": 9000}]}))
        self.assertGreaterEqual(run.calls()[0].ended_ms - run.calls()[0].at_ms, 9000)

    def test_it_calls_engines_in_cpp_and_follows_topics(self):
        run = sim.run(scenario(call("relay", "${identity:a2/calculator}", "calculator/1.0", "add", 3, 4, to="a1/plain", expect=[7]),
                               call("listen", "news", to="a1/plain"), wait(3000), call("publish", "news", to="a2/plain"), wait(3000),
                               count=2, domain={"introducers": 1}, topics=[{"name": "news"}], duration_ms=1000))
        self.assertEqual([(event.node, event.body) for event in run.events("heard")], [("a1", ["line", 1])])

    def test_an_event_that_is_due_at_a_nodes_start_is_published(self):
        run = sim.run(scenario(call("listen", "news", to="a1/plain"), wait(3000), call("relay", "durable", "durable/1.0", "announce_soon", to="a2/plain"),
                               {"do": "kill", "node": "a2", "length_ms": 1000}, wait(9000),
                               count=2, domain={"introducers": 1}, topics=[{"name": "news"}], duration_ms=1000))
        self.assertEqual([(event.node, event.body) for event in run.events("heard")], [("a1", ["line", 2])])

    def test_subscribers_get_no_events_of_the_simulator(self):
        run = sim.run(scenario(call("listen", "news", to="a1/plain"), wait(3000), count=2, domain={"introducers": 1}, topics=[{"name": "news"}],
                               duration_ms=1000, steps_begin="with_faults", faults=[{"do": "pause", "at_ms": [100], "length_ms": 10}]))
        self.assertEqual(run.events("heard"), [])

    def test_an_engine_can_be_slow_stuck_or_failing_while_its_neighbour_answers(self):
        def outcomes(engine, **fault):
            bodies = {"calculator": ["add", 1, 2], "durable": ["add"]}
            loads = [{"do": "load", "from": ["a1"], "to": f"a2/{name}", "protocol": f"{name}/1.0", "body": body, "per_second": 1, "seconds": 1,
                      "call_timeout_ms": 9000, "failed_max": 1} for name, body in bodies.items()]
            given = scenario({"do": "add"}, wait(500), {"do": "parallel", "steps": loads}, count=2, duration_ms=6000, steps_begin="with_faults",
                             schedule=[{"at_ms": 0, "node": "a2", "engine": engine, "until_ms": 5000, **fault}])
            given["nodes"][0]["engines"][0] = given["nodes"][0]["engines"][0] | {"name": "durable"}
            return {len(c.arguments): "fails" if c.error else (c.ended_ms - c.at_ms) // 1000 for c in sim.run(given).calls("add")}
        self.assertEqual(outcomes("durable", do="stuck"), {2: 0, 0: 4})
        self.assertEqual(outcomes("durable", do="slow", each_ms=1000), {2: 0, 0: 1})
        self.assertEqual(outcomes("calculator", do="slow", each_ms=2000), {2: 2, 0: 0})
        self.assertEqual(outcomes("calculator", do="failing"), {2: "fails", 0: 0})

    def test_an_engine_in_python_can_be_made_to_fail(self):
        load = {"do": "load", "from": ["a"], "to": "a/plain", "protocol": "plain/1.0", "body": ["process"], "per_second": 4, "seconds": 1, "failed_max": 4}
        run = sim.run(scenario(load, duration_ms=1000, faults=[{"do": "failing", "engine": "plain", "at_ms": [400], "length_ms": 600}]))
        self.assertEqual(([bool(c.error) for c in run.calls()], run.report.faults["failing"]), ([False, False, True, True], 2))

    def test_deadlines_hold_after_the_machine_has_slept(self):
        run = sim.run(scenario(call("left", timeout_s=5), duration_ms=500, faults=[{"do": "sleep", "at_ms": [100], "length_ms": 600_000}]))
        self.assertEqual(run.calls()[0].result, 5)

    def test_a_handler_gets_each_message_of_a_durable_engine_once_and_what_it_refuses_is_kept(self):
        ways = ["timed_out", "queue_full", "slowly", "in_doubt", "expired"]
        orders = [call("relay", "durable", "durable/1.0", "have_paid", "${identity:a2/plain}", how, to="a1/plain") for how in ways]
        run = sim.run(scenario({"do": "add"}, *orders, wait(150_000), call("relay", "durable", "durable/1.0", "refused", to="a1/plain"), count=2))
        self.assertEqual([event.how for event in run.events("paid")], ways)
        self.assertEqual(run.calls()[-1].result, 4)

    def test_a_step_that_the_node_refuses_as_a_mistake_fails_the_run(self):
        run = sim.run(scenario(call("relay", "durable", "durable/1.0", "misaddress", expect_error="bad_value"), wait(10)), check=False)
        self.assertIn('refuses the step "send" of a turn: the receiver is no identity', run.problem)

    def test_a_timer_that_fits_no_handler_fails_the_run(self):
        for message in ["sooner", 1], ["later"]:
            run = sim.run(scenario(call("relay", "durable", "durable/1.0", "remind", *message), wait(1000)), check=False)
            self.assertIn(f"the engine's own timer or message {message} fits no handler", run.problem)

    def test_a_handler_may_refuse_a_value_that_it_cannot_convert(self):
        [refused] = sim.run(scenario(call("take_point", "x", expect_error="schema_mismatch"), call("process"))).calls("take_point")
        self.assertIn("schema_mismatch", str(refused.error))

    def test_checks_compare_the_values_of_fields_and_not_their_texts(self):
        def agree(*texts):
            check = {"do": "check_events", "event": "value", "same": ["value"]}
            return not sim.run(scenario(*(call("report_as", text) for text in texts), wait(10), check), check=False).problem
        self.assertEqual([agree("1", "'1'"), agree("{'a': {1, 9}, 'b': 2}", "{'b': 2, 'a': {9, 1}}")], [False, True])
        self.assertFalse(agree("'1'", "\"'1'\""))

    def test_neither_wait_nor_the_settings_of_logging_hide_an_exception(self):
        for what in "waited", "silenced":
            self.assertIn("has raised ZeroDivisionError", sim.run(scenario(call("do", what)), check=False).problem)

    def test_a_program_is_not_blamed_if_a_disk_error_stops_its_engine(self):
        fault = {"do": "disk_error", "node": "replica1", "at_ms": 100, "down_ms": 1}
        run = sim.run(broadcasts(wait(300), duration_ms=151, schedule=[fault], seed=510))
        self.assertEqual(run.report.faults["disk_error"], 1)

    def test_a_failure_of_progress_says_that_messages_wait_for_one_of_a_faulty_replica(self):
        faults = [{"do": "loss", "node": "replica4", "to": "replica3", "permille": 1000, "at_ms": 0, "until_ms": 300},
                  {"do": "faulty", "node": "replica4", "way": "omit", "at_ms": 290, "until_ms": 300, "stays": True},
                  {"do": "crash", "node": "replica4", "at_ms": 300, "down_ms": 0}]
        progress = {"do": "check_progress", "event": "delivered", "nodes": ["replica3"], "within_ms": 2000}
        with self.assertRaisesRegex(sim.Failure, r"Note: \d+ reliable messages still waited"):
            sim.run(broadcasts(progress, duration_ms=500, schedule=faults), out=self.folder)

    def test_a_cancellation_that_escapes_from_a_handler_fails_the_run(self):
        self.assertIn("has raised CancelledError", sim.run(scenario(call("await_cancelled", expect_error="in_doubt")), check=False).problem)

    def test_a_turn_that_is_undone_changes_no_subscription(self):
        def follow(step, ending, **more):
            return [call("relay", "durable", "durable/1.0", "follow", step, ending, to="a1/plain", **more), wait(1500),
                    call("publish", "news", to="a2/plain"), wait(1500)]
        steps = [*follow("subscribe", "raise", expect_error="bad_value"), *follow("subscribe", "spoil", expect_error="not_found"),
                 *follow("subscribe", "commit"), *follow("unsubscribe", "raise", expect_error="bad_value"),
                 *follow("unsubscribe", "spoil", expect_error="not_found"), *follow("unsubscribe", "commit")]
        run = sim.run(scenario(*steps, count=2, domain={"introducers": 1}, topics=[{"name": "news"}], duration_ms=1000))
        heard = [sum(0 <= event.at_ms - c.at_ms < 1000 for event in run.events("line")) for c in run.calls("publish")]
        self.assertEqual((heard, len(run.events("line"))), ([0, 0, 1, 1, 1, 0], 3))

    def test_an_empty_set_reaches_the_judge_as_a_set(self):
        run = sim.run(scenario(call("report_as", "set()"), call("report_as", "'set()'"), wait(10)))
        self.assertEqual([event.value for event in run.events("value")], [set(), "set()"])

    def test_a_history_takes_none_for_the_initial_value(self):
        load = {"do": "load", "from": ["a"], "to": "a/plain", "protocol": "plain/1.0", "body": ["read"], "per_second": 2, "seconds": 1}
        self.assertEqual(sim.run(scenario(load, {"do": "check_history", "protocol": "plain/1.0", "model": "register"})).report.checked["operations"], 2)

    def test_a_fault_of_a_schedule_that_comes_too_late_gets_a_note(self):
        run = sim.run(scenario(call("process"), domain={"introducers": 1}, duration_ms=100, schedule=[{"at_ms": 500, "do": "crash", "node": "a"}]))
        self.assertIn("crash at 500 has no effect", " ".join(run.report.notes))

    def test_checks_take_an_events_own_field_engine(self):
        check = {"do": "check_events", "event": "value", "same": ["engine"]}
        self.assertIn("engine=", sim.run(scenario(call("report_as", "1"), call("report_as", "2"), wait(10), check), check=False).problem)

    def test_a_drop_that_stays_holds_a_reliable_message_after_the_faults(self):
        order = call("relay", "durable", "durable/1.0", "have_paid", "${identity:a2/plain}", "bad_value", to="a1/plain")
        for stays in False, True:
            run = sim.run(scenario({"do": "add"}, order, wait(3000), count=2, duration_ms=800, steps_begin="with_faults",
                                   schedule=[{"do": "drop", "handler": "pay", "stays": stays}]))
            self.assertEqual(len(run.events("paid")), not stays)

    def test_a_judge_waits_for_the_faults_and_the_background_steps(self):
        seen = []
        load = {"do": "load", "from": ["a"], "to": "a/plain", "protocol": "plain/1.0", "body": ["process"], "per_second": 5, "seconds": 1}
        sim.run(scenario({"do": "background", "name": "calls", "steps": [load]}), judge=lambda run: seen.extend(run.calls()))
        self.assertEqual(len(seen), 5)

    def test_a_turn_whose_commit_a_crash_loses_reports_no_event(self):
        load = {"do": "load", "from": ["a1"], "to": "a2/durable", "protocol": "durable/1.0", "body": ["add"], "per_second": 4, "seconds": 1,
                "call_timeout_ms": 200, "failed_max": 9}
        given = scenario({"do": "add"}, load, count=2, crash_within_ms=1000, duration_ms=500, steps_begin="with_faults",
                         schedule=[{"at_ms": 400, "do": "crash", "node": "a2", "commits": 0, "down_ms": 0}])
        given["nodes"][0]["engines"][0] = given["nodes"][0]["engines"][0] | {"name": "durable"}
        self.assertEqual([event.count for event in sim.run(given).events("added")], [1, 2, 3])

    def crash_after(self, writes, *body):
        """Calls a handler while a crash waits for that many writes."""
        crash = {"at_ms": 100, "do": "crash", "node": "a", "writes": writes, "down_ms": 1}
        load = {"do": "load", "from": ["a"], "to": "a/plain", "protocol": "plain/1.0", "body": body, "per_second": 5, "seconds": 1,
                "call_timeout_ms": 100, "failed_max": 5}
        return sim.run(scenario(wait(200), load, schedule=[crash], crash_within_ms=3000, duration_ms=500, steps_begin="with_faults"), check=False)

    def test_a_program_keeps_its_profile_function_and_its_trace_callback_while_a_crash_waits_for_a_write(self):
        first, second, third, *_ = self.crash_after(12, "use_hooks").calls()
        self.assertEqual([first.result, second.result], [(3, ["executescript", "execute"], True)] * 2)
        self.assertNotEqual(third.outcome, "ok")

    def test_a_crash_can_follow_an_fsync(self):
        first, second, *_ = self.crash_after(12, "sync", 8).calls()
        self.assertEqual((first.outcome, second.outcome == "ok"), ("ok", False))

    def test_a_profiler_that_would_hide_writes_from_a_crash_is_refused(self):
        if sys.version_info < (3, 12):  # later ones leave the profile function alone
            self.assertIn("runs a profiler such as cProfile", self.crash_after(12, "profile_in_c").problem)

    def test_what_breaks_the_lock_step_fails_the_run_with_its_traceback(self):
        for what, said in {"thread": "starts a thread", "pool": "starts a thread", "socket": "uses a socket", "process": "starts a process",
                           "spin": "has not waited for 0.5 s", "raise": "has raised AssertionError: as planned",
                           "task": "has raised AssertionError: as planned", "kept": "has raised AssertionError: as planned",
                           "direct": "has raised AssertionError: as planned", "second": "has raised AssertionError: as planned",
                           "grouped": "has raised AssertionError: as planned", "factory": "has raised AssertionError: as planned",
                           "clock": "sets a clock", "gathered": "has raised ZeroDivisionError"}.items():
            with self.subTest(what), unittest.mock.patch.dict(os.environ, HANSE_STEP_SECONDS="0.5" if what == "spin" else "20"):
                problem = sim.run(scenario(call("do", what, timeout_s=5)), check=False).problem
                self.assertIn(f"the program of a/plain {said}", problem)
                self.assertRegex(problem, r'(?s)Traceback.*simulated_engines.py", line \d+, in do')
        self.assertIn("the program of a/plain has died", sim.run(scenario(call("do", "die")), check=False).problem)

    def test_the_exception_of_a_task_may_be_taken_a_little_later(self):
        self.assertEqual(sim.run(scenario(call("do", "taken", timeout_s=5))).calls()[0].outcome, "ok")

    def test_the_error_of_a_task_group_is_an_answer(self):
        sim.run(scenario(call("pay_twice", "queue_full", expect_error="queue_full"), call("process")))

    def test_an_installed_module_is_imported_by_each_program(self):
        installed = pathlib.Path(sysconfig.get_path("purelib", "posix_user", {"userbase": str(self.folder)}))
        installed.mkdir(parents=True)
        (installed / "whose.py").write_text("import os; ENGINE = os.environ.get('HANSE_ENGINE')")
        (self.folder / "program.py").write_text("import whose; raise Exception(f'it is {whose.ENGINE}')")
        engine = {"name": "p", "command": ["python3", self.folder / "program.py"]}
        with unittest.mock.patch.dict(os.environ, PYTHONUSERBASE=str(self.folder)):
            self.assertIn("it is p", sim.run({"nodes": [{"name": "a", "engines": [engine]}], "steps": [wait(1)]}, check=False).problem)

    def test_a_program_that_cannot_run_is_named(self):
        def problem_of(text, interpreter="python3"):
            (self.folder / "program.py").write_text(text)
            engine = {"name": "p", "command": [interpreter, self.folder / "program.py"]}
            return sim.run({"nodes": [{"name": "a", "engines": [engine]}], "steps": [wait(1)]}, check=False).problem
        self.assertIn("a/p has raised SyntaxError", problem_of("def"))
        self.assertIn("a/p has ended by itself", problem_of(""))
        self.assertIn('hosts no engine called "p"', problem_of("import time; time.sleep(1e6)"))
        self.assertIn('`python-none -c "import hanse.sim"`', problem_of("", "python-none"))
        with self.assertRaisesRegex(hanse.Error, "the simulator cannot run programs other than"):
            problem_of("", "ruby")

    def test_pdb_stops_in_a_run_and_not_in_a_search(self):
        file = self.file_with(scenario(call("do", "stop")))
        said = self.shell(PROGRAM, "sim", "run", file, given="p what * 2\ncontinue\n")
        self.assertRegex(said, r"\(a at \d+ ms\) 'stopstop'")
        self.assertNotIn(" ms) ", self.shell(PROGRAM, "sim", "search", file, "--seeds", "1", "--listed-faults"))

    @needs("nacl")
    def test_a_correct_replica_accepts_fields_that_were_changed_by_name_and_signed_again(self):
        lies = [{"at_ms": 0, "until_ms": 2000, "do": "faulty", "node": "a1", "way": "change", "handler": "hear", "pick": 100 + i,
                 "round": "height", "rounds": [10 * i, 10 * i]} for i in range(1, 10)]
        run = sim.run(scenario(wait(2000), count=2, arguments=["vote"], schedule=lies, duration_ms=2000, steps_begin="with_faults",
                               signatures="cheap"))
        changed = {name for e in run.events("heard") for name in ("term", "round", "height") if e[name] % 10}
        self.assertEqual(changed, {"term", "round", "height"})
        for words in "with term: ", "with ballot.round: ", "with vote.height: ":
            self.assertIn(words, run._repr_html_())

    @needs("nacl")
    def test_a_script_drops_messages_and_sets_fields_by_their_names(self):
        script = [{"do": "drop", "node": "a1", "handler": "hear", "where": {"height": [20, 30]}},
                  {"do": "set", "node": "a1", "where": {"term": 40}, "field": "vote.height", "value": 7}]
        run = sim.run(scenario(wait(2000), count=2, arguments=["vote"], schedule=script, duration_ms=2000, steps_begin="with_faults"))
        self.assertEqual([(e.term, e.height) for e in run.events("heard") if 20 <= e.term <= 50], [(40, 7), (50, 50)])

    def test_a_search_names_the_first_difference_of_a_program_that_is_not_deterministic(self):
        with self.assertRaisesRegex(sim.Failure, r"(?s)not deterministic.*first: .*process.*again: .*process"):
            sim.search(scenario(call("process")), judge=lambda run: not run.calls(), seeds=1, out=self.folder)

    def test_raft_gives_the_same_trace_in_each_run(self):
        runs = [sim.run(EXAMPLES / "raft.json", seed=3, set={"program": EXAMPLES / "raft.py", "rate": 1}) for _ in range(2)]
        self.assertEqual(*((run.report.trace_hash, run.events(), run.calls(), run._repr_html_()) for run in runs))
        self.assertGreater(len(runs[0].events("applied")), 30)


class Idioms(Test):
    @staticmethod
    def calling(handler):
        engine = {"name": "idioms", "command": ["python3", str(HERE / "idioms.py")]}
        return {"nodes": [{"name": "a", "engines": [engine]}], "steps": [call(handler, to="a/idioms", timeout_s=60)]}

    def test_they_give_the_same_results_as_in_plain_python(self):
        plain = json.loads(self.shell(sys.executable, HERE / "idioms.py", "--plain"))
        self.assertEqual(json.loads(sim.run(self.calling("results")).calls()[0].result), plain)

    def test_only_the_seed_decides_the_order_of_sets(self):
        def orders(seed, *options):
            self.shell(PROGRAM, "sim", "run", self.file_with(self.calling("orders")), f"--seed={seed}", "--record=record.json", *options)
            return sim.Run(json.loads((self.folder / "record.json").read_bytes())).calls()[0].result
        first, other = orders(1), orders(2)
        os.environ.update({f"UNRELATED_{number}": "x" * 9 * number for number in range(40)})
        self.assertEqual(orders(1, "--trace=picture.html"), first)
        self.assertEqual([kind for kind in first if first[kind] == other[kind]], ["with None"])


class Judges(Test):
    CALCULATOR = {"nodes": [{"name": "a", "engines": [{"name": "calculator", "type": "calculator"}]}],
                  "steps": [call("add", 0, 1, to="a/calculator")]}

    def test_a_judge_gets_events_and_calls_with_their_types(self):
        seen = []
        sim.run(scenario(call("report"), call("same", [{"$bytes": "01"}, "1", None])), judge=lambda run: seen.extend(run.events() + run.calls("same")))
        event, same = seen
        expected = dict(node="a", event="typed", engine="plain", number=-7, real=0.5, truth=True, nothing=None, digits="12", word="true",
                        data=b"\0", nested=[1, ("a", {"b": 2})], text="größe", at_ms=event.at_ms)
        self.assertEqual(repr(sorted(event.items())), repr(sorted(expected.items())))
        self.assertEqual([same.arguments, same.result], [[[b"\1", "1", None]], ([b"\1", "1", None], {"text": "0x01", "real": float("inf")})])

    def test_a_name_that_a_judge_asks_for_in_vain_is_noted(self):
        def judge(run):
            assert run.calls("add") and not run.calls("ad") + run.events("overflow")
        notes = sim.run(self.CALCULATOR, judge=judge).report.notes
        self.assertEqual([note.partition(";")[0] for note in notes], ['the judge has found no call "ad"', 'the judge has found no event "overflow"'])

    def test_calls_after_the_last_judge_are_noted(self):
        (self.folder / "judge.py").write_text("def judge(run):\n    assert run.calls()\n")
        add, check = self.CALCULATOR["steps"][0], {"do": "check_python", "judge": f"{self.folder}/judge.py:judge"}
        self.assertEqual(sim.run({**self.CALCULATOR, "steps": [add, check]}).report.notes, [])
        self.assertIn("has judged only earlier calls", sim.run({**self.CALCULATOR, "steps": [add, check, wait(10), add]}).report.notes[0])

    def test_a_judge_gets_a_result_that_plain_json_cannot_hold(self):
        self.assertEqual([c.result for c in sim.run(scenario(call("table"))).calls()], [{1: 2}])

    def test_a_scenario_sends_and_expects_infinity(self):
        infinity = {"$float": "inf"}
        [made] = sim.run(scenario(call("halve", infinity, expect=[infinity]))).calls()
        self.assertEqual((made.arguments, made.result), ([float("inf")], float("inf")))

    def test_fields_with_the_names_of_the_events_own_arrive_on_both_platforms(self):
        folder = self.folder / "${odd}"
        folder.mkdir()
        (folder / "judge.py").write_text("def has_names(run):\n    [e] = run.events('named')\n"
                                         "    assert [e.node, e.node_, e.name, e.engine, e.engine_, e.level, e.lines, e.pair] == "
                                         "['a', 'me', 'ann', 'plain', '12', 3, 'a\\r\\nb', (7, 2)]")
        judged = {"do": "check_python", "judge": "${$}{odd}/judge.py:has_names"}
        file = self.file_with(scenario(call("report_names", {"x": 7}), {"do": "wait_for_event", "event": "named"}, judged))
        for platform in "sim", "cluster":
            self.assertIn("judged 1", self.shell(PROGRAM, platform, "run", file))

    def test_a_judges_file_cannot_start_a_run_when_it_is_imported(self):
        (self.folder / "script.py").write_text("import hanse.sim\ndef judge(run): pass\nhanse.sim.run('scenario.json')")
        file = self.file_with({**self.CALCULATOR, "steps": [{"do": "check_python", "judge": "script.py:judge"}]})
        self.assertIn("starts a run when its judge", self.shell(PROGRAM, "sim", "run", file, status=1))

    def test_a_judge_that_checks_nothing_or_gives_no_verdict_does_not_pass(self):
        async def awaits(run):
            assert run.calls()
        for judge, said in [(lambda run: None, "inconclusive"), (lambda run: all(run.calls("ad")), r"answers to \[add\]"),
                            (lambda run: not run.calls(), "has returned False")]:
            with self.subTest(said), self.assertRaisesRegex(sim.Failure, said):
                sim.run(self.CALCULATOR, judge=judge, out=self.folder)
        for judge, said in [(lambda run: run.calls(), "has returned list"), (awaits, "has returned coroutine"),
                            (lambda run: run.calls()[0].reslt, "no field 'reslt'")]:
            with self.subTest(said), self.assertRaisesRegex(hanse.Error, said):
                sim.run(self.CALCULATOR, judge=judge, out=self.folder)
        with self.assertRaisesRegex(sim.Failure, "no run has checked anything"):
            sim.search(self.CALCULATOR, judge=lambda run: None, seeds=2, listed_faults=True)
        with self.assertRaisesRegex(sim.Failure, "no run has checked anything"):
            sim.search({**self.CALCULATOR, "steps": [wait(10)]}, seeds=1)
        with self.assertRaisesRegex(hanse.Error, "the scenario checks nothing"):
            sim.search(self.CALCULATOR, judge=lambda run: None, seeds=2)

    def test_a_check_without_evidence_hides_no_later_failure(self):
        idle = {"do": "check_events", "event": "never", "same": ["node"]}
        run = sim.run({**self.CALCULATOR, "steps": [*self.CALCULATOR["steps"], idle]}, judge=lambda run: not run.calls(), check=False)
        self.assertIn("has returned False", run.problem)
        self.assertFalse(run.report.inconclusive)

    def test_a_search_fails_if_only_its_run_without_faults_was_judged(self):
        given = {"nodes": [*self.CALCULATOR["nodes"], {"name": "b"}], "steps": [*self.CALCULATOR["steps"], wait(9000)],
                 "faults": [{"do": "crash", "from": "b", "per_minute": 60}]}
        with self.assertRaisesRegex(sim.Failure, "no run has checked anything under faults"):
            sim.search(given, judge=lambda run: bool(run.faults() or run.calls()), seeds=3)

    def test_a_failure_names_no_other_function_in_place_of_a_wrapper_or_a_method(self):
        for judge in functools.wraps(has_added_once)(lambda run: not run.calls()), self.has_no_calls:
            with self.assertRaisesRegex(sim.Failure, r"Repeat it: hanse.sim.run\("):
                sim.search(self.CALCULATOR, judge=judge, seeds=1, out=self.folder)

    def test_a_seed_does_not_discard_the_schedule(self):
        crash = {"do": "crash", "node": "a", "at_ms": 100, "down_ms": 10}
        file = self.folder / self.file_with({**self.CALCULATOR, "seed": 5, "duration_ms": 500, "schedule": [crash]})
        for seed in 5, 6:
            run = sim.run(file, seed=seed)
            self.assertEqual((run.seed, [fault.kind for fault in run.faults()]), (seed, ["crash"]))

    def test_different_failures_keep_their_files(self):
        def files_after(number):
            given = {**self.CALCULATOR, "steps": [call("add", 1, number, to="a/calculator")]}
            with self.assertRaises(sim.Failure):
                sim.search(given, judge=has_added_once, seeds=1, out=self.folder / "out")
            with self.assertRaises(sim.Failure):
                sim.run(given, judge=has_added_once, out=self.folder / "out")
            return {file.name: file.read_bytes() for file in (self.folder / "out").iterdir()}
        first, second = files_after(1), files_after(2)
        self.assertEqual((len(first), len(second)), (3, 6))
        self.assertTrue(first.items() < second.items())
        self.assertTrue(files_after(1) == second)

    def test_a_judge_in_a_package_is_repeated(self):
        (self.folder / "project.py").write_text("WRONG = 1")
        for package, marks in ("test.inner", ["test", "test/inner"]), ("unmarked", []):
            folder = self.folder / package.replace(".", "/")
            folder.mkdir(parents=True)
            for marked in marks:
                (self.folder / marked / "__init__.py").touch()
            (folder / "helpers.py").write_text("from project import WRONG\nresults = lambda run: [c.result for c in run.calls()]")
            (folder / "judges.py").write_text(f"from .helpers import WRONG\nfrom {package}.helpers import results\n"
                                              "def judge(run):\n    assert WRONG not in results(run), 'as planned'")
            search = f"import hanse, {package}.judges as j; hanse.sim.search({self.CALCULATOR}, judge=j.judge, seeds=1)"
            [hint] = re.findall("Repeat it: (.*)", self.shell(sys.executable, "-c", search, status=1))
            self.assertIn("AssertionError: as planned", self.shell("sh", "-c", hint, status=1))

    def test_no_judge_passes_because_python_has_dropped_its_assert(self):
        (self.folder / "judges.py").write_text("def is_two(call):\n    assert call.result == 2\n"
                                               "def asserts(run):\n    is_two(run.calls()[0])\n"
                                               "def returns(run):\n    return run.calls()[0].result == 1\n")
        os.environ["PYTHONOPTIMIZE"] = "1"
        file = self.file_with({**self.CALCULATOR, "steps": [*self.CALCULATOR["steps"], {"do": "check_python", "judge": "judges.py:asserts"}]})
        self.assertIn("AssertionError", self.shell(PROGRAM, "sim", "run", file, status=1))
        run = f"import hanse, judges; hanse.sim.run({self.CALCULATOR}, judge=judges.%s)"
        self.assertIn("has dropped any `assert` of is_two", self.shell(sys.executable, "-c", run % "asserts", status=1))
        self.shell(sys.executable, "-c", run % "returns")
        without_file = f"import hanse\ndef judge(run):\n    assert not run.calls()\nhanse.sim.run({self.CALCULATOR}, judge=judge)"
        self.assertIn("has dropped any `assert` of judge", self.shell(sys.executable, "-c", without_file, status=1))

    def has_no_calls(self, run):
        return not run.calls()

    def test_a_file_names_a_judge_of_engines_in_cpp_on_both_platforms(self):
        judged = {"do": "check_python", "judge": f"{__file__}:has_added_once"}
        file = self.file_with({**self.CALCULATOR, "steps": [*self.CALCULATOR["steps"], judged]})
        for platform in "sim", "cluster":
            self.assertIn("judged 1", self.shell(PROGRAM, platform, "run", file))
        file = self.file_with({**self.CALCULATOR, "steps": [call("add", 1, 1, to="a/calculator"), judged]})
        self.assertRegex(self.shell(PROGRAM, "sim", "run", file, status=1), r"has_added_once: AssertionError: assert .*\n +Traceback")

    @needs("pandas")
    def test_results_go_into_a_frame_and_a_notebook_shows_the_picture(self):
        import pandas
        load = {"do": "load", "from": ["a"], "to": "a/plain", "protocol": "plain/1.0", "body": ["report"], "per_second": 4, "seconds": 1}
        run = sim.run(scenario(load), out=self.folder)
        self.assertEqual(pandas.DataFrame(run.events("typed")).number.sum(), -28)
        self.assertEqual(list(pandas.DataFrame(run.calls()).outcome), ["ok"] * 4)
        self.assertEqual(list(pandas.DataFrame(run.figures()).calls), [4])
        self.assertRegex(run._repr_html_(), '^<iframe [^<>]*srcdoc="[^"<>]*typed[^"<>]*"></iframe>$')
        self.assertIn("typed", run.picture.read_text(encoding="utf-8"))


@needs("pytest")
class Manual(Test):
    def test_the_tutorial_finds_its_bug_and_mends_it(self):
        guide, folder = (ROOT / "docs/guide/python-sim.md").read_text(encoding="utf-8"), self.folder
        os.environ.pop("HANSE_CLIENT_SOCKET", None)
        for command, shown in re.findall(r"^\$ (.*)\n((?:[^$`].*\n)*)", guide, re.M):
            if "test_count.py" in command:
                shutil.copy(HERE / "tutorial_count.py", folder / "test_count.py")
            said = self.shell("sh", "-c", command.replace("pytest", "python3 -m pytest"), at=folder, status=int("failed" in shown))
            for line in shown.splitlines():
                self.assertIn(line, said)
            folder /= "".join(re.findall(r"&& cd (\S+)$", command))
        [picture] = folder.glob("sim-failure-*.html")
        self.assertEqual(picture.read_text(encoding="utf-8").count('"evidence":true'), 4)  # two calls and their answers
        self.assertIn("judged", self.shell(PROGRAM, "sim", "run", picture.with_suffix(".json"), at=folder))
        self.shell(sys.executable, "-m", "pytest", "-q", at=self.folder / "durable")

    @needs("nacl")
    def test_the_examples_pass_their_tests(self):
        self.shell(sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--basetemp={self.folder}/tests", EXAMPLES)


if __name__ == "__main__":
    unittest.main()
