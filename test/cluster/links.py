#!/usr/bin/env python3
"""Without root, nodes shape and cut their links themselves. Usage: links.py HANSE. Skipped (77) if it cannot give up root."""
import itertools
import os
import random
import subprocess
import sys

from scenario_kit import ECHO, HANSE, Case, main, need, skip

if os.geteuid() == 0:
    need("unshare")
    if subprocess.run(["unshare", "--user", "true"], check=False).returncode != 0:
        skip("there are no user namespaces")
    os.execvp("unshare", ["unshare", "--user", sys.executable, "-B", *sys.argv])

ADD = {"do": "add"}
FILES = [{"name": f"{name}-{peer}", "type": f"file_{kind}"} for name, kind in (("to", "sender"), ("from", "receiver")) for peer in "abc"]
FILE_BYTES = 256 << 10


def load(source, target):
    return {"do": "load", "name": source + target, "from": [source], "to": f"{target}/e", "protocol": "echo/1.0", "body": ["hi"],
            "per_second": 9, "seconds": 1}


def send_file(source, target):
    return {"do": "send_file", "from": f"{source}/to-{target}", "to": f"{target}/from-{source}"}


def ping(source, target, arrives):
    command = f"'{HANSE}' --socket '${{dir}}/{source}/data/control.sock' ping ${{identity:{target}}} --timeout"
    return {"do": "run", "name": f"{source} to {target}", "command": f"{command} 20000" if arrives else f"{command} 300; [ $? = 1 ]"}


def at_once(*steps, **more):
    return {"do": "parallel", "steps": steps, **more}


class Links(Case):
    def run_steps(self, *steps, nodes="abc", first=(ADD,), **keys):
        """Returns the records of all steps by their names."""
        nodes = [{"name": node} if isinstance(node, str) else node for node in nodes]
        report = self.run_scenario("cluster", {"network": "auto", "defaults": {"engines": ECHO + FILES}, "nodes": nodes,
                                               "steps": [*first, *steps], **keys})
        self.assertEqual((report["complete"], report["network"]["kind"], report["network"]["links"]), (True, "loopback", "in-node"))
        return {step["name"]: step for step in report["steps"]}

    def test_a_path_has_the_latency_of_its_regions_and_rules_also_after_a_restart(self):
        steps = self.run_steps(
            {"do": "restart", "node": "a"}, ADD, load("a", "b"), load("a", "c"), load("b", "c"), load("b", "d"),
            nodes=[{"name": "a", "region": "london"}, {"name": "b", "region": "tokyo"}, "c", "d"],
            links=[{"from": "a", "to": "c", "latency_ms": 400}, {"from": "d", "to": "b", "spike_permille": 1000, "spike_ms": 300}])
        for path, least_ms in ("ab", 246), ("ac", 400), ("bd", 300):
            self.assertGreaterEqual(steps[path]["figures"]["p50_us"], 1000 * least_ms, path)
        self.assertLess(steps["bc"]["figures"]["p50_us"], 246_000)

    def test_a_link_through_a_relay_has_the_latency_of_its_two_hops_only(self):
        hidden = {"schemes": ["tls", "circuit"], "listen": [], "relay": {"through": ["${identity:c}"]}}
        steps = self.run_steps(
            ping("a", "b", True), load("a", "b"), first=[{**ADD, "nodes": [node, "c"]} for node in "ab"],
            nodes=[{"name": "a", "config": hidden}, {"name": "b", "config": hidden},
                   {"name": "c", "config": {"schemes": ["tls", "circuit"], "relay": {"forwards": True}}}],
            links=[{"latency_ms": 20}, {"from": "a", "to": "b", "latency_ms": 1000}, {"from": "b", "to": "a", "latency_ms": 1000}])
        self.assertTrue(80_000 <= steps["ab"]["figures"]["p50_us"] < 1_000_000, steps["ab"])

    def test_a_rate_limits_all_that_a_node_receives_and_all_that_it_sends(self):
        steps = self.run_steps({"do": "shape_link", "bytes_per_second": 2 * FILE_BYTES},
                               at_once(send_file("a", "c"), send_file("b", "c"), name="receives"),
                               at_once(send_file("c", "a"), send_file("c", "b"), name="sends"))
        for name in "receives", "sends":
            self.assertGreater(steps[name]["elapsed_us"], 900_000, name)

    def test_lost_packets_are_repeated_in_their_order(self):
        self.run_steps(send_file("a", "b"), {"do": "shape_link", "node": "b", "loss_permille": 1000},
                       ping("a", "b", False), {"do": "shape_link"}, ping("a", "b", True),
                       nodes="ab", links=[{"latency_ms": [0, 20], "loss_permille": 20}])

    def test_two_nodes_talk_exactly_if_no_partition_blocks_a_direction_between_them(self):
        """Nodes that are not for testing drop no messages, so only their links can keep a ping back."""
        seed = int(os.environ.get("HANSE_SEED", "1"))
        print("seed", seed, flush=True)
        choose, steps = random.Random(seed), []
        for outage in None, "restart", "pause":
            alone, other = choose.choice("abc"), choose.choice("abc")
            cut = {"do": "partition", "node": alone, "one_way": choose.random() < 0.5}
            steps += {None: [cut], "restart": [cut, {"do": "restart", "node": other}],
                      "pause": [{"do": "pause", "node": other}, cut, {"do": "resume", "node": other}]}[outage]
            pairs = [choose.sample(pair, 2) for pair in itertools.combinations("abc", 2)]
            steps += [at_once(*(ping(a, b, alone not in (a, b)) for a, b in pairs)),
                      {"do": "heal"}, ADD, at_once(*(ping(a, b, True) for a, b in pairs))]
        self.run_steps(*steps, defaults={"config": {"testing": False}})

    def test_a_link_ends_by_its_timeout_in_a_partition_and_comes_back_after_it(self):
        def await_links(**bound):
            return {"do": "wait_until", "node": "a", "of": "status", "value": "/links", **bound}
        self.run_steps({"do": "partition", "node": "a"}, await_links(at_most=0), ping("a", "b", False), {"do": "heal"}, await_links(at_least=1),
                       {"do": "partition", "node": "a"}, {"do": "stop", "nodes": ["a", "b"]},
                       nodes="ab", defaults={"config": {"limits": {"heartbeat_ms": 300}}})


main()
