#!/usr/bin/env python3
"""The picture of a run names the fields of messages, shows the stores at each step, and keeps its labels readable.

Usage: pictures.py HANSE, with the plug-ins beside it"""
import json
import re
from pathlib import Path

from picture_kit import in_browser, trace_of
from scenario_kit import ECHO, HANSE, ROOT, Case, main

VOTES = {"do": "check_events", "event": "voted", "by": ["node", "round"], "same": ["block"]}
TWINS = {"at_ms": 0, "do": "faulty", "node": "replica1", "way": "twins", "until_ms": 500, "nodes": [], "with_twin": []}
HASH = "[0-9a-f]{64}"


def replicas(*schedule, **more):
    engine = {"name": "j", "type": "jolteon", "peers": "${peers:replica/j}", "parameters": {"timeout_ms": 100}}
    plugin = str(Path(HANSE).parent / "jolteon_bugs.so")
    return {"nodes": [{"name": "replica", "count": 4, "config": {"plugins": [plugin]}, "engines": [engine]}],
            "signatures": "cheap", "duration_ms": 500, "steps_begin": "after_faults", "steps": [VOTES], "schedule": schedule, **more}


def copies_in(trace, text):
    return [m for m in trace["moments"] if m["what"] == "sent" and not m["own"] and m["text"].startswith(text)]


def way_back(trace, moment):
    """Returns the kind and the node of a moment, and of its causes."""
    return [(moment["what"], moment["node"]), *(way_back(trace, trace["moments"][moment["cause"]]) if "cause" in moment else [])]


class Pictures(Case):
    def draw_two_votes(self):
        self.env["JOLTEON_BUG"] = "two_votes"
        self.run_scenario("sim", replicas(TWINS), "--trace", "run.html", status=1)
        return trace_of("run.html")

    def test_messages_and_commits_show_their_fields_by_name(self):
        trace = self.draw_two_votes()
        sent = "\n".join(m["text"] for m in trace["moments"] if m["what"] == "sent")
        certificate = rf'vote\{{round: 1, block: "{HASH}"\}} signed by 3 of 4'
        self.assertRegex(sent, rf'(?m)^vote\(vote\{{round: 2, block: "{HASH}"\}}\) jolteon/1.0$')
        self.assertRegex(sent, rf"(?m)^propose\(block\{{round: 2, qc: {certificate}, tc: \[\], proposed_ms: \d+, commands: \[\]\}}\)")
        changes = [change for m in trace["moments"] if m["what"] == "store" and m["node"] == "replica3" for change in m["changes"]]
        self.assertEqual([change[1:] for change in changes if change[0] == "voted_round"][:2], [[None, "1"], ["1", "2"]])
        self.assertRegex(next(after for key, _, after in changes if key == "qc_high"), certificate)

    def test_the_stores_end_with_the_picture_although_the_run_goes_on(self):
        trace = self.draw_two_votes()
        stores = [engine for engine in trace["engines"] if "values" in engine]
        self.assertEqual(sorted((store["node"], store["name"]) for store in stores),
                         [(node, "j") for node in ("replica1", "replica1'", "replica2", "replica3", "replica4")])
        for store in stores:
            commits = [m for m in trace["moments"] if m["what"] == "store" and m["node"] == store["node"]]
            written = {key: after for m in commits for key, _, after in m["changes"]}
            self.assertEqual(dict(store["values"]), {key: value for key, value in written.items() if value is not None})

    def test_a_store_that_a_fault_sets_back_is_shown_so(self):
        forget = {"at_ms": 100, "do": "faulty", "node": "replica1", "way": "forget", "until_ms": 300}
        self.run_scenario("sim", replicas(forget), "--trace", "run.html")
        (start,) = [m for m in trace_of("run.html")["moments"] if m["text"] == "starts with another store"]
        changes = {key: (before, after) for key, before, after in start["changes"]}
        self.assertGreater(*map(int, changes["voted_round"]))
        self.assertIn(None, [after for key, (_, after) in changes.items() if key.startswith("block/")])

    def test_drawing_does_not_change_a_run_in_which_verifying_takes_time(self):
        scenario = replicas({**TWINS, "way": "change", "pick": 1}, signatures="real", computing={"verify_us": 900})
        del scenario["schedule"][0]["with_twin"]
        runs = []
        for options in [], ["--trace", "run.html"]:
            said = self.run_scenario("sim", scenario, "--record", "record.json", *options)["said"]
            runs.append((re.search("trace hash .*", said)[0], json.loads(Path("record.json").read_text())))
        self.assertGreater(len(runs[0][1]["events"]), 20)
        self.assertEqual(*runs)

    def test_each_step_shows_the_stores_of_its_moment(self):
        self.draw_two_votes()
        steps, at_end, way_back = in_browser("run.html", """
            press("End");
            const look = () => [says("detail"), shownStores()], at_end = look(), steps = [], way_back = [];
            press("ArrowUp");
            for (let i = 0; i < 9 && !says("detail").includes("voted round="); ++i) press("ArrowUp"); // rows of the same instant
            for (; way_back.length < 4; press("ArrowLeft")) way_back.push(says("detail"));
            all("#brief:checked")[0]?.click(); // the way back may have left the brief view already
            document.getElementById("first").click();
            for (let before; says("position") !== before; steps.length % 2 ? press("ArrowDown") : document.getElementById("next").click()) {
              before = says("position");
              steps.push(look());
            }
            return [steps, at_end, way_back];""")
        rounds = {}
        for detail, (head, *rows) in steps:
            if commit := re.match(r"(?s)\S+ s (\S+) +j stores.*^voted_round(?: =|: \d+ →) (\d+)$", detail, re.M):
                rounds[commit[1]] = commit[2]
            shown = next((row for row in rows if row[0] == "voted_round"), [])
            self.assertEqual({node.split()[0]: value for node, value in zip(head[1:], shown[1:]) if value}, rounds, detail)
        self.assertEqual(len(rounds), 5)
        self.assertEqual(steps[-1], at_end)
        for detail, words in zip(way_back, ["voted round=", "  gets propose(", " → replica", "a timer fires"], strict=True):
            self.assertIn(words, detail)

    def test_each_copy_of_a_message_that_is_sent_again_leads_to_its_arrival(self):
        call = {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "reliable": True}
        slow = {"do": "shape_link", "node": "b", "latency_ms": 1500}
        self.run_scenario("sim", {"nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "steps": [
            {"do": "add"}, {**call, "body": ["quick"]}, slow, {**call, "body": ["slow"]}, {"do": "wait", "duration_ms": 4000}]}, "--trace", "run.html")
        copies = [m for m in copies_in(trace_of("run.html"), "") if m["node"] == "a" and '"slow"' in m["text"]]
        self.assertGreater(len(copies), 1)
        (arrival,) = {m["arrives_us"] for m in copies}
        self.assertTrue(1_500_000 <= arrival - copies[0]["at_us"] < 1_510_000, "the step may wait for a commit")
        arrows = in_browser("run.html", """
            Object.assign(document.getElementById("filter"), {value: '("slow")'}).dispatchEvent(new Event("input"));
            return all("#picture .arrow").map((arrow) => arrow.classList.contains("lost"));""")
        self.assertEqual(arrows, len(copies) * [False])

    def test_a_failure_under_loss_opens_on_its_causes_and_shows_no_delivered_message_as_lost(self):
        load = {"do": "load", "from": ["door"], "to": "office/sum", "protocol": "counter/1.0", "body": ["count", 1], "per_second": 3,
                "seconds": 6, "call_timeout_ms": 5000, "failed_max": 1000, "reliable": True}
        check = {"do": "check_history", "protocol": "counter/1.0", "model": "counter", "rename": {"count": "add"}}
        faults = [{"do": "loss", "permille": 200}, {"do": "crash", "from": "office", "at_ms": [4000], "length_ms": 200}]
        nodes = [{"name": "office", "engines": [{"name": "sum", "type": "counter"}]}, {"name": "door", "count": 2}]
        scenario = {"nodes": nodes, "links": [{"latency_ms": [2, 10]}], "duration_ms": 6000, "faults": faults, "steps": [load, check]}
        said = self.run_scenario("sim", scenario, "--trace", "run.html", status=1)["said"]
        self.assertRegex(said, r"(?s)FAULT at office: crash.*office starts again.*! door\d has the answer")
        trace = trace_of("run.html")
        blamed = [m for m in trace["moments"] if m.get("evidence") and m["what"] == "answer"]
        self.assertEqual(len(blamed), trace["explanation"].count(" returned "))
        for answer in blamed:
            door = answer["node"]
            self.assertEqual(way_back(trace, answer), [("answer", door), ("received", door), ("sent", "office"), ("received", "office"),
                                                       ("sent", door), ("call", door)])
        self.assertTrue(any("lost" in m.get("note", "") and "arrival" in m for m in copies_in(trace, "")))
        rows, lost = in_browser("run.html", """press("End"); return [says("position"), all("#picture .arrow.lost").length];""", "1400,4000")
        causes = [m for m in trace["moments"] if m.get("is_cause")]
        self.assertEqual(rows, f"row {len(causes)} of {len(causes)}")
        self.assertEqual(lost, sum(m["what"] == "sent" and "arrives_us" not in m for m in causes))

    def test_the_picture_opens_on_the_first_row_that_the_check_blames_however_far_the_failure_is(self):
        wrong = {"do": "check_events", "event": "voted", "by": ["node"], "same": ["round"]}
        self.run_scenario("sim", replicas(steps=[{"do": "wait", "duration_ms": 300}, wrong]), "--trace", "run.html", status=1)
        first, in_sight, second = in_browser("run.html", """
            const opened = [says("detail"), all("#picture rect.evidence").length];
            press("Enter");
            return [...opened, says("detail")];""", "1200,600")
        self.assertIn("voted round=1", first)
        self.assertGreater(in_sight, 0)
        self.assertIn("voted round=2", second)

    def test_a_timer_leads_back_to_the_step_that_has_set_it(self):
        silence = {"at_ms": 100, "do": "drop", "node": "replica1", "until_ms": 500}
        self.run_scenario("sim", replicas(silence), "--trace", "run.html")
        trace = trace_of("run.html")
        timeout = next(m for m in copies_in(trace, "time_out(") if m["node"] == "replica2")
        self.assertEqual(way_back(trace, timeout)[:3], [("sent", "replica2"), ("timer", "replica2"), ("received", "replica2")])
        began_round = trace["moments"][trace["moments"][timeout["cause"]]["cause"]]
        self.assertAlmostEqual(timeout["at_us"] - began_round["at_us"], 100_000, delta=10_000)

    def test_the_copies_that_a_crash_has_lost_get_no_arrival(self):
        scenario = {"nodes": [{"name": "n", "count": 3}], "duration_ms": 6000, "signatures": "cheap", "links": [{"latency_ms": 200}],
                    "workload": [{"per_minute": 600}], "faults": [{"do": "crash", "per_minute": 40, "length_ms": 300}]}
        self.run_scenario("sim", scenario, "--trace", "run.html")
        sent = copies_in(trace_of("run.html"), "message ")
        self.assertEqual({m["node"] for m in sent}, {"n1", "n2", "n3"})
        self.assertEqual({"arrives_us" in m for m in sent}, {True, False})
        self.assertEqual(min(m["arrives_us"] - m["at_us"] for m in sent if "arrives_us" in m and "copy" not in m), 200_000)

    def test_the_work_of_a_scenario_is_shown_at_once_and_with_names(self):
        event = r"event 1 of @\w+ in #news "
        for name, work in ("topics", event), ("partition", event), ("unicast_faults", r"message 1 \("):
            self.call(HANSE, "sim", "run", ROOT / f"apps/scenarios/{name}.json", "--seed", "1", "--trace", "run.html")
            moments = trace_of("run.html")["moments"]
            self.assertRegex("\n".join(m["text"] for m in moments if m["what"] == "sent" and not m["own"]), f"(?m)^{work}")
            self.assertEqual([m["text"] for m in moments if re.search("hk1[a-z0-9]{7}", m["text"])], [])

    def test_no_arrow_crosses_a_label(self):
        self.draw_two_votes()
        for size in "1400,900", "600,700":
            arrows, crossed, moved = in_browser("run.html", """
                let arrows = 0, crossed = [];
                const look = () => { arrows += all("#picture .arrow").length; crossed.push(...crossings()); };
                look();
                for (const box of ["brief", "own"]) document.getElementById(box).click();
                for (press("Home"); !/ (\\d+) of \\1$/.test(says("position")); look()) for (let i = 0; i < 15; ++i) press("ArrowDown");
                const arrow = all("#picture .arrow").at(-1), label = all("#picture text.violation")[0];
                for (const axis of "xy") label.setAttribute(axis, arrow.getAttribute(`${axis}1`));
                return [arrows, crossed, crossings().includes(label.textContent)];""", size)
            self.assertGreater(arrows, 30)
            self.assertEqual(crossed, [])
            self.assertTrue(moved, "a label that is moved onto an arrow counts as crossed")

    def test_a_run_that_dies_has_no_picture_and_leaves_none_of_an_earlier_failure(self):
        Path("s.json").write_text(json.dumps(replicas()))
        earlier = Path("sim-failure-1.html")
        earlier.write_text("the picture of another bug")
        self.env["JOLTEON_BUG"] = "dies"
        said = self.call(HANSE, "sim", "search", "s.json", status=1)
        self.assertIn("There is no picture", said)
        self.assertIn("Repeat it: hanse sim run ./sim-failure-1.json", said)
        self.assertNotIn("See it", said)
        self.assertFalse(earlier.exists())


main()
