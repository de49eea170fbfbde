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


def flights_in(trace, sender, text):
    """Returns, for each copy of the messages with this text, the milliseconds after which it has arrived."""
    moments = trace["moments"]
    flights = {i: [] for i, m in enumerate(moments) if (m["what"], m["node"]) == ("sent", sender) and text in m["text"]}
    for m in moments:
        if m.get("sent_at") in flights:
            flights[m["sent_at"]].append((m["at_us"] - moments[m["sent_at"]]["at_us"]) // 1000)
    return list(flights.values())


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
        self.assertEqual([(store["node"], store["engine"]) for store in trace["stores"]],
                         [(node, "j") for node in ("replica1", "replica1'", "replica2", "replica3", "replica4")])
        for store in trace["stores"]:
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
            if commit := re.match(r"(?s)\S+ s (\S+) +j commits.*^voted_round(?: =|: \d+ →) (\d+)$", detail, re.M):
                rounds[commit[1]] = commit[2]
            shown = next((row for row in rows if row[0] == "voted_round"), [])
            self.assertEqual({node.split()[0]: value for node, value in zip(head[1:], shown[1:]) if value}, rounds, detail)
        self.assertEqual(len(rounds), 5)
        self.assertEqual(steps[-1], at_end)
        for detail, words in zip(way_back, ["voted round=", "j commits", "  gets ", " → replica"], strict=True):
            self.assertIn(words, detail)

    def test_each_copy_of_a_message_that_is_sent_again_has_its_own_arrow(self):
        call = {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "reliable": True}
        slow = {"do": "shape_link", "node": "b", "latency_ms": 1500}
        self.run_scenario("sim", {"nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "steps": [
            {"do": "add"}, {**call, "body": ["quick"]}, slow, {**call, "body": ["slow"]}, {"do": "wait", "duration_ms": 4000}]}, "--trace", "run.html")
        flights = flights_in(trace_of("run.html"), "a", '"slow"')
        self.assertGreater(len(flights), 1)
        self.assertEqual(flights, len(flights) * [[1500]])
        arrows = in_browser("run.html", """
            Object.assign(document.getElementById("filter"), {value: '("slow")'}).dispatchEvent(new Event("input"));
            return all("#picture .arrow").map((arrow) => arrow.classList.contains("lost"));""")
        self.assertEqual(arrows, len(flights) * [False])

    def test_the_copies_that_a_crash_has_lost_get_no_arrival(self):
        scenario = {"nodes": [{"name": "n", "count": 3}], "duration_ms": 6000, "signatures": "cheap", "links": [{"latency_ms": 200}],
                    "workload": [{"per_minute": 600}], "faults": [{"do": "crash", "per_minute": 40, "length_ms": 300}]}
        self.run_scenario("sim", scenario, "--trace", "run.html")
        flights = [flight for node in ("n1", "n2", "n3") for flight in flights_in(trace_of("run.html"), node, "message ")]
        self.assertEqual({tuple(flight) for flight in flights}, {(), (200,)})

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
