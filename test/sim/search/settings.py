#!/usr/bin/env python3
"""No setting of a log changes a verdict, and wrong peers are named. Usage: settings.py HANSE PLANTED.so STATICS.so"""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import Case, main, new_key

PLUGINS = [sys.argv.pop(2), sys.argv.pop(2)]
CALL = {"do": "call", "from": "front", "to": "front/r", "protocol": "relay/1.0", "body": [1]}
FIRST = {"do": "wait_for_event", "event": "first", "timeout_s": 5}
WAIT = {"do": "wait", "duration_ms": 500}


def relays(*steps, bug="none", peers="${peers:back/r}", back=(), **config):
    """The front asks its peer."""
    def engine(**more):
        return {"name": "r", "type": "relay", "parameters": {"bug": "none"}, **more}
    return {"defaults": {"config": {"plugins": PLUGINS, **config}}, "steps": [{"do": "add"}, *steps],
            "nodes": [{"name": "front", "engines": [engine(parameters={"bug": bug}, peers=peers)]},
                      {"name": "back", "engines": [engine(**dict(back)), {"name": "e", "type": "echo"}]}]}


def refusals(calls, **config):
    load = {"do": "load", "from": ["a"], "to": "a/r", "protocol": "desk/1.0", "body": ["no"], "per_second": calls, "seconds": 1, "failed_max": calls}
    return {"nodes": [{"name": "a", "config": {"plugins": PLUGINS, **config}, "engines": [{"name": "r", "type": "refuser"}]}], "steps": [load]}


class Logs(Case):
    def test_a_simulation_sees_the_events_that_its_log_leaves_out(self):
        for level, is_logged in ("info", True), ("warning", False), ("quiet", False):
            self.run_scenario("sim", relays(CALL, FIRST, log={"level": level}), "--logs", level)
            self.assertEqual("engine_event" in "".join(log.read_text() for log in Path(level).iterdir()), is_logged)

    def test_processes_override_what_would_hide_their_events_and_say_so(self):
        notes = self.run_scenario("cluster", relays(CALL, FIRST, log={"level": "warning", "file": "other.log"}))["notes"]
        self.assertEqual([note.partition(" has no effect")[0] for note in notes], ["log.file", "log.level"])
        self.assertEqual(self.run_scenario("cluster", relays(CALL, FIRST, log={"level": "debug"}))["notes"], [])

    def test_a_failed_engine_fails_a_run_whatever_its_node_logs(self):
        for runner, log in ("sim", {"level": "quiet"}), ("cluster", {"level": "quiet"}), ("cluster", {"file": "other.log"}):
            self.refused("front/r has ended with an error", relays({"do": "pause", "node": "back"}, CALL, WAIT, bug="throws", log=log), runner)

    def test_each_undone_turn_counts_although_a_log_shows_only_some(self):
        self.assertIn("have undone 100 turns", self.run_scenario("sim", refusals(100), status=1)["said"])
        self.refused("a turn of a/r was undone", {**refusals(1, log={"level": "error"}), "undone_turns": "fail"})


class Peers(Case):
    def notes(self, peers, **more):
        return "\n".join(self.run_scenario("sim", relays(WAIT, peers=peers, **more))["notes"])

    def test_a_node_in_place_of_an_engine_is_named(self):
        self.assertIn('"peers" of front/r is ${peers:back}, which names no engine', self.notes("${peers:back}"))
        self.assertIn("write ${identity:back/ENGINE}", self.notes({"next": "${identity:back}"}))

    def test_a_name_for_the_engine_of_another_node_is_named(self):
        self.assertIn("messages for back go to front", self.notes({"back": "${identity:front/r}"}))
        self.assertNotIn("peer", self.notes({"back": "${identity:back/r}", "self": "${identity:front/r}"}))

    def test_an_identity_that_no_engine_has_is_named(self):
        own, other = new_key("own.key"), new_key("other.key")
        notes = self.notes({"good": own, "bad": other}, back={"key_file": str(self.work / "own.key")})
        self.assertIn(f'the peer "bad" of front/r is {other}, but no engine has', notes)
        self.assertNotIn("good", notes)

    def test_a_failed_run_names_a_peer_that_speaks_another_protocol(self):
        self.refused('"peers" of front/r is ${peers:back/e}, of the type "echo"', relays(CALL, WAIT, bug="throws", peers="${peers:back/e}"))
        self.assertNotIn("peer", self.notes("${peers:back/e}"))


main()
