#!/usr/bin/env python3
"""The faults `restore` and `disk_loss` in scenarios. Usage: scenarios.py HANSE BANK_PLUGIN"""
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


def mirrored(scenario):
    scenario["defaults"]["config"]["mirror"] = "postgresql://db/hanse"
    return scenario


class LostDisks(Case):
    LOSS = {"do": "disk_loss", "from": "ann", "at_ms": [3000], "length_ms": 500}

    def test_a_node_that_loses_its_disk_forgets_nothing(self):
        steps = [call("ann", "balance", expect=[OPENING - 3]), call("ann", "transfer", 3, "bob", 4), wait(1000),
                 call("bob", "balance", expect=[OPENING + 7])]
        for faults in ({"faults": [self.LOSS]}, {"schedule": [{"do": "disk_loss", "node": "ann", "at_ms": 3000, "down_ms": 500}]}):
            self.assertEqual(self.run_scenario("sim", mirrored(bank(*steps, **faults)))["faults"], {"crash": 1, "disk_loss": 1})

    def test_reliable_calls_are_handled_once_through_a_hundred_lost_disks(self):
        losses = 0
        for seed in range(1, 9):
            report = self.run_scenario("sim", mirrored({
                "seed": seed, "defaults": {"config": {}}, "nodes": [{"name": "ann"}, {"name": "bob"}, {"name": "cy"}],
                "duration_ms": 30_000, "workload": [{"per_minute": 600}],
                "faults": [{"do": "disk_loss", "per_minute": 40, "length_ms": [50, 1000]}]}))
            losses += report["faults"]["disk_loss"]
        self.assertGreaterEqual(losses, 100)

    def test_a_put_returns_from_its_replicas_and_is_lost_without_them(self):
        def after_the_loss(*steps):
            return mirrored({
                "defaults": {"config": {}}, "nodes": [{"name": "ann"}, {"name": "bob"}, {"name": "cy"}], "duration_ms": 5000,
                "steps_begin": "with_faults", "faults": [self.LOSS], "steps": [
                    {"do": "add"}, {"do": "domain_create", "domain": "lab", "introducers": ["ann"]},
                    {"do": "domain_join", "domain": "lab", "node": "*"},
                    {"do": "content_put", "content": "f", "domain": "lab", "node": "ann", "replicas": 2}, *steps,
                    {"do": "content_get", "content": "f", "node": "ann"}]})

        end_of_replicas = {"do": "kill", "nodes": ["bob", "cy"]}
        self.run_scenario("sim", after_the_loss(wait(20_000), end_of_replicas))
        self.run_scenario("sim", after_the_loss(end_of_replicas, wait(20_000)), status=1)

    def test_a_node_without_a_mirror_cannot_lose_its_disk(self):
        self.refused('set "mirror"', bank(faults=[self.LOSS]))

    def test_processes_refuse_a_lost_disk(self):
        self.refused('the fault "disk_loss"', mirrored(bank(faults=[self.LOSS])), "cluster")


if __name__ == "__main__":
    main()
