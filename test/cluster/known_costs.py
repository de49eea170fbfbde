#!/usr/bin/env python3
"""The figures of `hanse sim compare` are those that a protocol is known to have. Usage: known_costs.py HANSE

The protocol is an echo: a call takes two messages, and twice the latency of a link."""
import csv
import json
import statistics
from pathlib import Path

from scenario_kit import ECHO, HANSE, Case, main

RATE, SECONDS, LATENCY_MS = 10, 2, 100


def echoes(shape, size, body_size=2, before=()):
    """Returns a scenario and its number of callers. In a star, all nodes call the first. In a mesh, each calls each."""
    names = [f"n{number}" for number in range(1, size + 1)]
    called = names[:1] if shape == "star" else names
    loads = [{"do": "load", "from": [name for name in names if name != to], "to": to + "/e", "protocol": "echo/1.0",
              "body": ["x" * body_size], "per_second": RATE, "seconds": SECONDS} for to in called]
    steps = [{"do": "background", "name": load["to"], "steps": [load]} for load in loads]
    return {"nodes": [{"name": "n", "count": size, "engines": ECHO}], "steps": [{"do": "add", "shape": shape}, *before, *steps]}, len(called) * (size - 1)


def times_of_calls(history: str) -> list[tuple[float, float]]:
    """Returns when each call of a load was due and when it ended, in seconds. The most punctual call shows when the load began."""
    calls = sorted(map(json.loads, Path(history).read_text().splitlines()), key=lambda call: (call["from"], call["at_us"]))
    offsets = [number % (RATE * SECONDS) / RATE for number in range(len(calls))]
    begin = min(call["at_us"] / 1e6 - offset for call, offset in zip(calls, offsets))
    return [(begin + offset, (call["at_us"] + call["took_us"]) / 1e6) for call, offset in zip(calls, offsets)]


class KnownCosts(Case):
    def figures(self, scenario, *options):
        Path("s.json").write_text(json.dumps(scenario))
        self.call(HANSE, "sim", "compare", "s.json", "--repeat", "1", *options)
        with open("compare-runs.csv", newline="", encoding="utf-8") as file:
            [run] = csv.DictReader(file)
        return {name: float(value) for name, value in run.items() if name != "variant"}

    def simulated(self, *arguments, **more):
        scenario, callers = echoes(*arguments, **more)
        return self.figures({**scenario, "links": [{"latency_ms": [LATENCY_MS, LATENCY_MS]}]}), callers

    def assert_within(self, share, measured, true):
        self.assertAlmostEqual(measured, true, delta=share * true)

    def test_simulated_figures_are_within_two_per_cent(self):
        for shape, size in ("star", 3), ("star", 6), ("star", 10), ("mesh", 3), ("mesh", 6):
            with self.subTest(shape=shape, size=size):
                figures, callers = self.simulated(shape, size)
                calls = callers * RATE * SECONDS
                self.assertEqual((figures["calls"], figures["messages"]), (calls, 2 * calls))
                self.assert_within(0.02, figures["p50_ms"], 2 * LATENCY_MS)
                self.assert_within(0.02, figures["calls_per_second"], callers * RATE)

    def test_bytes_are_those_of_the_calls_however_long_the_set_up_goes_on(self):
        for shape, size in ("star", 3), ("star", 10), ("mesh", 3), ("mesh", 6):
            with self.subTest(shape=shape, size=size):
                at_once, _ = self.simulated(shape, size)
                settled, _ = self.simulated(shape, size, before=[{"do": "wait", "duration_ms": 15000}])
                self.assert_within(0.02, at_once["bytes"], settled["bytes"])
                self.assertEqual(settled["advert_bytes"], 0)

    def test_each_byte_of_a_body_counts_once_in_each_direction(self):
        (short, _), (long, _) = (self.simulated("star", 4, size) for size in (300, 1300))
        self.assert_within(0.02, long["bytes"] - short["bytes"], 2 * 1000 * short["calls"])

    def test_the_rate_of_a_load_that_keeps_up_is_the_rate_that_was_asked_for(self):
        scenario, callers = echoes("star", 3)
        self.assertEqual(self.figures(scenario)["calls_per_second"], callers * RATE)
        load = self.run_scenario("sim", scenario)["steps"][-1]["figures"]["load"]
        self.assertEqual(load["per_second"], callers * RATE)

    def test_the_rate_is_that_of_the_answers_however_late_they_come(self) -> None:
        for at_once, latency_ms, rate in (64, 1000, RATE), (1, 100, 5), (2, 500, 2):
            with self.subTest(at_once=at_once):
                scenario, _ = echoes("star", 2)
                scenario["steps"][-1]["steps"][0] |= {"at_once": at_once, "seconds": 2 if at_once != 2 else 10, "timeout_s": 100}
                scenario["links"] = [{"latency_ms": [latency_ms, latency_ms]}]
                self.assert_within(0.02, self.figures(scenario)["calls_per_second"], rate)
                self.assert_within(0.02, self.run_scenario("sim", scenario)["steps"][-1]["figures"]["load"]["per_second"], rate)

    def test_small_calls_take_the_bytes_of_processes_with_each_seed_and_on_each_processor(self) -> None:
        scenario, _ = echoes("star", 2, before=[{"do": "wait", "duration_ms": 500}])
        self.env["HANSE_INSTRUCTIONS"] = "sha"
        real = self.figures(scenario, "--processes")["bytes"]
        for seed in range(1, 7):
            self.env["HANSE_INSTRUCTIONS"] = "sha" if seed % 2 else "none"
            self.assert_within(0.02, self.figures(scenario, "--from-seed", str(seed))["bytes"], real)

    def test_processes_send_what_the_simulator_sends(self):
        for shape, size in ("star", 3), ("star", 5), ("mesh", 3):
            with self.subTest(shape=shape, size=size):
                scenario, _ = echoes(shape, size, 1000)
                self.env["HANSE_INSTRUCTIONS"] = "sha"
                simulated, real = self.figures(scenario), self.figures(scenario, "--processes")
                self.assertEqual((real["calls"], real["messages"]), (simulated["calls"], simulated["messages"]))
                self.assert_within(0.1, real["bytes"], simulated["bytes"])  # a busy machine puts more calls into one batch

    def test_latency_and_rate_of_processes_follow_from_their_links_and_their_calls(self) -> None:
        for shape, size in ("star", 3), ("star", 5), ("mesh", 3), ("mesh", 4):
            with self.subTest(shape=shape, size=size):
                scenario, callers = echoes(shape, size)
                loads = [step["steps"][0] for step in scenario["steps"][1:]]
                for number, load in enumerate(loads):
                    load["history"] = f"{shape}-{size}-{number}.jsonl"
                figures = self.figures({**scenario, "network": "auto", "links": [{"latency_ms": [LATENCY_MS, LATENCY_MS]}]}, "--processes")
                calls = callers * RATE * SECONDS
                self.assertEqual(figures["calls"], calls)
                self.assertGreaterEqual(figures["p50_ms"], 2 * LATENCY_MS)
                self.assertLessEqual(figures["calls_per_second"], callers * RATE)
                # A busy machine makes the figures worse, but it does the same to the times of the single calls.
                times = [time for load in loads for time in times_of_calls(load["history"])]
                self.assert_within(0.1, figures["p50_ms"], 1000 * statistics.median_low(end - due for due, end in times))
                ends = [end for _, end in times]
                self.assert_within(0.1, figures["calls_per_second"], calls / max(SECONDS, max(ends) - min(ends) + 1 / RATE))


main()
