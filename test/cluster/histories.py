#!/usr/bin/env python3
"""Steps keep a history of their calls, and `check_history` judges it. Usage: histories.py HANSE"""
import json
import re
import shutil
from collections import Counter
from pathlib import Path

from scenario_kit import ECHO, HANSE, Case, main

COUNTER = [{"name": "c", "type": "counter"}]
NODES = [{"name": "client", "count": 2}, {"name": "server", "engines": COUNTER}]
CHECK = {"do": "check_history", "protocol": "counter/1.0", "model": "counter", "rename": {"count": "add"}}


def load(**more):
    return {"do": "load", "from": ["client"], "to": "server/c", "protocol": "counter/1.0", "per_second": 10, "seconds": 2,
            "bodies": [["count", 0], ["count", "${random:4}"]], "failed_max": 1000, "call_timeout_ms": 300,
            "history": "calls.jsonl", **more}


def history():
    return [json.loads(line) for line in Path("calls.jsonl").read_text().splitlines()]


def under(fault, node, *steps):
    return {"nodes": NODES, "faults": [{"do": fault, "from": node, "at_ms": [450], "length_ms": 700}], "steps": steps}


def jepsen_log(*events):
    return "".join(f"INFO [2026-03-04 10:00:00,123] jepsen worker 0 - jepsen.{line}\n"
                   for line in ("core Relative time begins now", *(f"util {event}" for event in events)))


def jepsen_maps(*events, index=True):
    words = (event.split(maxsplit=3) for event in events)
    return "".join(f"{{{f':index {i} ' if index else ''}:process {p} :type {t} :f {f} :value {v}}}\n" for i, (p, t, f, v) in enumerate(words))


def write_and_read(written, read):
    return "0 :invoke :read nil", "0 :ok :read nil", f"0 :invoke :write {written}", f"0 :ok :write {written}", "0 :invoke :read nil", f"0 :ok :read {read}"


class JepsenFiles(Case):
    def check(self, text, *options, status):
        Path("h").write_text(text)
        return self.call(HANSE, "sim", "check", "h", "--model", "register", *options, status=status)

    def test_each_test_of_a_file_begins_with_a_new_database(self):
        good, bad = (*write_and_read(3, 3), "1 :invoke :write 4"), write_and_read(3, 4)
        for form in jepsen_log, jepsen_maps, lambda *events: f"[{jepsen_maps(*events, index=False)}]":
            self.assertIn("test 2 of 2: linearizable: 4 calls", self.check(form(*good) + form(*good), status=0))
            self.assertIn("test 2 of 3: not linearizable", self.check(form(*good) + form(*bad) + form(*good), status=1))
        self.assertIn("has 2 tests", self.check(jepsen_log(*good) * 2, "--jepsen", "out.edn", status=2))

    def test_a_test_without_an_answer_neither_passes_nor_hides_a_later_failure(self):
        for read, verdict in (3, "inconclusive"), (4, "not linearizable"):
            Path("h").write_text(jepsen_log("0 :invoke :read nil") + jepsen_log(*write_and_read(3, read)))
            result = json.loads(self.call(HANSE, "--json", "sim", "check", "h", "--model", "register", status=1))
            self.assertEqual((result["verdict"], len(result["tests"])), (verdict, 2))

    def test_equal_values_may_be_spelt_differently(self):
        for written, read in ("3", "3N"), ("-3N", "-3"), ("30", "30.0M"), ("1.5M", "1.50M"), ("#{1 2N}", "#{2 1}"), ("{1 2, 3 4}", "{3 4, 1 2}"), ("##Inf", "##Inf"):
            self.check(jepsen_log(*write_and_read(written, read)), status=0)
        for written, read in ("3", "4N"), ("3", "30M"), ("[1 2]", "[2 1]"), ('"3"', '"3N"'), ("{1 2}", "{2 1}"):
            self.assertIn("not linearizable", self.check(jepsen_log(*write_and_read(written, read)), status=1))


class Histories(Case):
    def test_calls_that_a_pause_delays_are_of_unknown_outcome_and_linearizable(self):
        report = self.run_scenario("sim", under("pause", "server", load(), {**CHECK, "jepsen": "h.edn"}))
        outcomes = Counter(call["outcome"] for call in history())
        self.assertEqual(set(outcomes), {"ok", "unknown"})
        self.assertEqual(report["checked"], {"calls": outcomes["ok"], "operations": outcomes["ok"]})
        self.assertEqual(Path("h.edn").read_text().count(":type :info"), outcomes["unknown"])
        for file in ("h.edn", "calls.jsonl"):
            self.assertIn(f"linearizable: 40 calls ({outcomes['ok']} answered",
                          self.call(HANSE, "sim", "check", file, "--model", "counter", "--rename", "count=add"))

    def test_a_counter_that_forgets_in_a_crash_is_found(self):
        self.refused("not linearizable: no order explains", under("crash", "server", load(seconds=4), CHECK))

    def test_a_call_of_a_node_that_is_down_has_failed(self):
        self.run_scenario("sim", under("crash", "client", load(), CHECK))
        failed = [call for call in history() if call["outcome"] == "failed"]
        self.assertGreaterEqual(len(failed), 6)
        self.assertEqual(len({call["from"] for call in failed}), 1)

    def test_errors_can_be_declared_to_have_no_effect(self):
        self.run_scenario("sim", under("pause", "server", load(no_effect=["timed_out", "expired"])))
        self.assertEqual({call["outcome"] for call in history()}, {"ok", "failed"})

    def test_a_part_of_a_word_declares_nothing(self):
        self.run_scenario("sim", under("pause", "server", load(no_effect=["imed_out", "pired"])))
        self.assertEqual({call["outcome"] for call in history()}, {"ok", "unknown"})

    def test_progress_after_the_last_fault_can_be_demanded(self):
        progress = {"do": "check_progress", "protocol": "counter/1.0", "within_ms": 500}
        self.run_scenario("sim", under("pause", "server", load(), progress))
        self.refused("no call was answered within 500 ms", under("pause", "server", load(bodies=[["nonsense"]]), progress))
        self.assertTrue(self.run_scenario("sim", under("pause", "server", load(seconds=1), progress), status=1)["inconclusive"])

    def test_single_calls_and_calls_under_way_belong_to_the_history(self):
        first = {"do": "call", "from": "client", "to": "server/c", "protocol": "counter/1.0", "body": ["count", 100]}
        self.run_scenario("sim", {"nodes": NODES, "links": [{"latency_ms": [1, 60]}], "steps": [
            {"do": "add"}, first, {"do": "background", "name": "b", "steps": [load(per_second=30, seconds=1)]},
            {"do": "wait", "duration_ms": 500}, CHECK]})

    def test_a_check_without_calls_fails(self):
        self.refused("no earlier step calls with this protocol", {"nodes": NODES, "steps": [CHECK]})
        self.refused("nothing to check", {"nodes": NODES, "steps": [{"do": "add"}, {"do": "pause", "node": "server"},
                                                                    load(seconds=1, to="client/c"), CHECK]})

    def test_a_load_chooses_receivers_and_values_by_the_seed(self):
        def calls(to, seed):
            Path("calls.jsonl").unlink(missing_ok=True)
            self.run_scenario("sim", {"nodes": [{"name": "client", "count": 2, "engines": COUNTER}],
                                      "steps": [{"do": "add"}, load(to=to, failed_max=0)]}, "--seed", seed)
            return [(call["from"], call["to"], call["body"][1]) for call in history()]
        first = calls("client/c", "1")
        self.assertEqual(len({call[:2] for call in first}), 4)
        self.assertEqual({call[2] for call in first}, {0, 1, 2, 3})
        self.assertEqual(first, calls("client/c", "1"))
        self.assertNotEqual(first, calls("client/c", "2"))
        self.assertEqual({call[:2] for call in calls("./c", "1")}, {("client1", "client1/c"), ("client2", "client2/c")})
        self.refused("the count of possible values", {"nodes": NODES, "steps": [load(bodies=[["${random:0}"]])]})


class Losses(Case):
    def counted(self, fault, **more):
        """Returns how many of 20 calls have reached the counter, of which the first ten meet the fault."""
        last = {"do": "call", "from": "client1", "to": "server/c", "protocol": "counter/1.0", "body": ["count", 0]}
        calls = load(bodies=[["count", 1]], at_once=20, call_timeout_ms=30_000, timeout_s=60, **{"from": ["client1"]}, **more)
        self.run_scenario("sim", {"nodes": NODES, "faults": [fault], "steps": [calls, {**last, "do": "load", "from": ["client1"],
                                  "per_second": 1, "seconds": 1, "history": "calls.jsonl"}]})
        return history()[-1]["reply"][0]

    def test_a_partition_loses_unreliable_messages_and_a_clog_delays_them(self):
        cut = {"do": "partition", "from": "server", "mode": "one", "at_ms": [0], "length_ms": 950}
        self.assertIn(self.counted(cut), (10, 11))
        self.assertEqual(self.counted(cut, reliable=True), 20)
        self.assertEqual(self.counted({"do": "clog", "from": "client", "to": "server", "at_ms": [0], "length_ms": 950}), 20)

    def test_loss_can_be_total_and_aimed_at_a_protocol_and_a_handler(self):
        loss = {"do": "loss", "permille": 1000, "to_ms": 950, "protocol": "counter"}
        self.assertIn(self.counted({**loss, "handler": "count"}), (10, 11))
        self.assertEqual(self.counted({**loss, "handler": "other"}), 20)
        self.assertEqual(self.counted({**loss, "protocol": "echo/1.0"}), 20)


class Pictures(Case):
    def trace(self):
        hostile = {"do": "call", "from": "client1", "to": "server/e", "protocol": "echo/1.0", "body": ["</script><b>"]}
        scenario = under("crash", "server", hostile, load(seconds=4), CHECK)
        scenario["nodes"] = [NODES[0], {"name": "server", "engines": COUNTER + ECHO}]
        untraced = self.run_scenario("sim", scenario, status=1)
        self.assertIn("--trace trace.html", untraced["said"])
        self.assertEqual(self.run_scenario("sim", scenario, "--trace", "t.html", status=1)["steps"], untraced["steps"])
        return json.loads(re.search('type="application/json">(.*?)</script>', Path("t.html").read_text())[1])

    def test_the_trace_ends_at_the_answer_that_no_order_explains(self):
        trace = self.trace()
        moments = trace["moments"]
        self.assertEqual((moments[-1]["what"], moments[-1]["text"]), ("violation", trace["problem"]))
        self.assertRegex(trace["explanation"], r"contradict each other:\n(  client.*\n){2,4}$")
        blamed = {m["at_us"] for m in moments if m["what"] == "answer" and m.get("evidence")}
        self.assertEqual(blamed, {1000 * float(ms) for ms in re.findall(r"answered at ([\d.]+) ms", trace["explanation"])})
        self.assertEqual(moments[-1]["at_us"], max(blamed))
        self.assertLessEqual({"sent", "received", "call", "answer", "fault", "recovery"}, {m["what"] for m in moments})
        (sent, _) = [m for m in moments if m["what"] == "sent" and "</script><b>" in m["text"]]
        self.assertEqual(moments[sent["arrival"]]["node"], "server")

    def test_a_browser_draws_it(self):
        if not shutil.which("chromium"):
            self.skipTest("chromium is not installed")
        self.trace()
        said = self.call("chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--user-data-dir=profile",
                         "--no-first-run", "--disable-background-networking", "--disable-component-update",
                         "--disable-sync", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND",
                         "--window-size=1280,8000",  # the page draws only the rows that are in view
                         "--enable-logging=stderr", "--dump-dom", (self.work / "t.html").as_uri())
        self.assertNotIn("CONSOLE", said)
        for part in (">server</text>", '<line class="arrow"', '<text class="violation"', '<text class="sent"'):
            self.assertIn(part, said)


main()
