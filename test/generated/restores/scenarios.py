#!/usr/bin/env python3
"""The fault `restore` in scenarios. Usage: scenarios.py HANSE BANK_PLUGIN"""
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import Case, main

PLUGIN = os.path.abspath(sys.argv.pop(2))
OPENING = 1_000_000
RESTORE = {"do": "restore", "from": "ann", "at_ms": [1000], "length_ms": 2000}
ACTION = {"do": "restore", "node": "ann", "at_ms": 1000, "until_ms": 3000}


def call(node, *body, **more):
    return {"do": "call", "from": "bob", "to": f"{node}/account", "protocol": "account/1.0", "body": body, "reliable": True, **more}


def wait(ms):
    return {"do": "wait", "duration_ms": ms}


def bank(*steps, **faults):
    """Ann pays 1 before her backup, and 2 after it. The steps begin after her restore."""
    account = {"name": "account", "type": "account", "peers": "${peers:*/account}"}
    return {"defaults": {"config": {"plugins": [PLUGIN]}, "engines": [account]}, "nodes": [{"name": "ann"}, {"name": "bob"}],
            "duration_ms": 5000, "steps_begin": "with_faults", **faults,
            "steps": [{"do": "add"}, call("ann", "transfer", 1, "bob", 1), wait(1500), call("ann", "transfer", 2, "bob", 2),
                      wait(4000), *steps]}


class Restores(Case):
    def test_a_restored_node_forgets_what_came_after_its_backup_and_goes_on(self):
        steps = [call("ann", "balance", expect=[OPENING - 1]), call("ann", "transfer", 3, "bob", 4), wait(1000),
                 call("bob", "balance", expect=[OPENING + 7])]
        for faults in ({"faults": [RESTORE]}, {"schedule": [ACTION]}):
            self.assertEqual(self.run_scenario("sim", bank(*steps, **faults))["faults"], {"restore": 1})

    def test_a_node_that_is_down_at_its_restore_starts_from_the_backup(self):
        crash = {"do": "crash", "from": "ann", "at_ms": [2500], "length_ms": 1000}
        report = self.run_scenario("sim", bank(call("ann", "balance", expect=[OPENING - 1]), faults=[RESTORE, crash]))
        self.assertEqual(report["faults"], {"crash": 1, "restore": 1})

    def test_a_node_has_one_backup_at_a_time(self):
        report = self.run_scenario("sim", bank(call("ann", "balance", expect=[OPENING - 1]), faults=[{**RESTORE, "at_ms": [1000, 2500]}]))
        self.assertEqual(report["faults"], {"restore": 1})

    def test_processes_refuse_a_restore(self):
        for faults in ({"faults": [RESTORE]}, {"schedule": [ACTION]}):
            self.refused('the fault "restore"', bank(**faults), "cluster")

    def test_a_scenario_that_the_invariants_judge_refuses_a_restore(self):
        for faults in ({"faults": [RESTORE], "workload": [{}]}, {"schedule": [ACTION]}):
            self.refused("assume that no node forgets", {"nodes": [{"name": "ann"}, {"name": "bob"}], **faults})


if __name__ == "__main__":
    main()
