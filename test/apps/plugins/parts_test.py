#!/usr/bin/env python3
"""Plug-ins bring transports, routing policies and protocols to nodes, in processes and in the simulator.
Usage: parts_test.py HANSE, with the plug-ins beside the program. Tests that need nginx or Boost are skipped without."""
import csv
import json
import os
import shutil
import socket
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import HANSE, ROOT, Case, main

WEBSOCKET, HOP, NEAREST, PARTS = (str(Path(HANSE).with_name(f"{name}.so")) for name in ("websocket", "hop", "nearest_region", "parts"))
needs_websocket = unittest.skipUnless(os.path.exists(WEBSOCKET), "websocket.so was not built")


class Nodes(Case):
    def ask(self, node, *words):
        return json.loads(self.on(node, "--json", *words))

    def introduce(self, node, other):
        self.on(node, "add", other.ready["ticket"])

    def refusal(self, **config):
        self.make_node("refused", **config)
        said = self.call(HANSE, "node", "run", "refused/config.json", status=1)
        shutil.rmtree("refused")
        return said


class Transports(Nodes):
    def behind_nginx(self, port):
        """Starts a reverse proxy for a local port, and returns its own."""
        with socket.create_server(("127.0.0.1", 0)) as free:
            front = free.getsockname()[1]
        location = (ROOT / "docs/reference/transports.md").read_text().split("```nginx\n")[1].split("```")[0]
        folders = "".join(f"{kind}_temp_path {self.work};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        Path("nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; events {{}}
            http {{ {folders} access_log access.log; server {{ listen 127.0.0.1:{front}; {location.replace("7480", str(port))} }} }}""")
        self.start("nginx", "-p", self.work, "-c", "nginx.conf", "-e", "stderr")
        self.until(Path("nginx.pid").exists)
        return front

    @needs_websocket
    def test_links_run_over_websocket_through_a_reverse_proxy(self):
        if not shutil.which("nginx"):
            self.skipTest("nginx is not installed")
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
            front = self.behind_nginx(port)
        receiver = {"name": "in", "type": "file_receiver", "callers": {"anybody": True}, "parameters": {"dir": str(self.work / "arrived")}}
        far = self.node("far", plugins=[WEBSOCKET], listen=[f"ws://127.0.0.1:{port}"], advertise=[f"ws://127.0.0.1:{front}"],
                        engines=[{"name": "e", "type": "echo"}, receiver])
        self.node("near", plugins=[WEBSOCKET], listen=[], engines=[{"name": "out", "type": "file_sender", "parameters": {"dir": str(self.work)}}])
        self.introduce("near", far)
        self.until(lambda: self.echoes("near", "far"))
        Path("large").write_bytes(os.urandom(3 << 20))
        [to] = [e["identity"] for e in self.ask("near", "engines")["engines"] if e["name"] == "in"]
        self.on("near", "send", "out", "--protocol", "file_sender/1.0", "--expect-reply", "--timeout", "60000",
                "--body", json.dumps(["send_file", str(self.work / "large"), to]))
        self.assertEqual([file.read_bytes() for file in Path("arrived").iterdir()], [Path("large").read_bytes()])
        self.on("near", "node", "stop")
        self.until(lambda: '"GET / HTTP/1.1" 101' in Path("access.log").read_text())

    @needs_websocket
    def test_the_demo_passes_over_websocket(self):
        demo = json.loads((ROOT / "apps/scenarios/demo.json").read_text())
        demo["defaults"]["config"] = {"plugins": [WEBSOCKET], "schemes": ["ws"], "listen": ["ws://127.0.0.1:0"]}
        demo["set"].update(file=str(ROOT / "README.md"), calls=5, mebibytes=8)
        self.run_scenario("cluster", demo)

    @needs_websocket
    def test_the_simulator_says_that_it_stood_in_for_a_transport_with_sockets(self):
        config = {"plugins": [WEBSOCKET], "schemes": ["ws"], "listen": ["ws://127.0.0.1:0"]}
        scenario = {"defaults": {"config": config}, "nodes": [{"name": "a"}, {"name": "b"}], "steps": [{"do": "add", "shape": "mesh"}]}
        self.assertIn("the simulator stood in for ws://, whose code needs a machine", self.run_scenario("sim", scenario)["said"])

    @needs_websocket
    def test_a_node_without_a_transport_ignores_its_addresses_and_says_so(self):
        far = self.node("far", plugins=[WEBSOCKET], listen=["ws://127.0.0.1:0", "tls://127.0.0.1:0"])
        self.node("near")
        self.introduce("near", far)
        self.until(lambda: self.echoes("near", "far"))
        self.assertIn("not by ws: unknown transport ws", self.on("near", "why", "far"))
        self.assertIn('this node has no transport "ws"', self.refusal(plugins=[NEAREST], listen=["ws://127.0.0.1:0"]))
        self.assertIn("not among the allowed", self.refusal(plugins=[WEBSOCKET], schemes=["tls"], listen=["ws://127.0.0.1:0"]))

    def test_a_transport_of_sealed_messages_is_chosen_by_what_it_declares(self):
        a, b = (self.node(n, plugins=[PARTS], listen=[f"post://{self.work}/{n}.post"]) for n in "ab")
        self.introduce("a", b)
        ping = ["send", "b", "--protocol", "hanse.node/1.0", "--expect-reply", "--body"]
        self.assertIn("pong", self.on("a", *ping, '["ping"]', "--any-security"))  # b learns a's address from the message
        self.assertTrue(self.echoes("a", "b", "--any-security", "--reliable"))
        self.assertEqual(self.ask("a", "why", "b", "--any-security")["candidates"][0]["way"], "post")
        self.assertIn("forward secrecy", self.on("a", *ping, '["ping"]', status=1))
        self.assertIn("not ordered", self.on("a", "why", "b", "--any-security", "--ordered", status=None))
        self.assertIn("post: at most 32 KiB", self.on("a", *ping, json.dumps(["x" * 40_000]), "--any-security", status=1))
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as stranger:
            stranger.sendto(b"HNSB\2" + bytes(200), "b.post")
        self.until(lambda: self.ask("b", "counters")["drops"].get("decryption_failed") == 1)
        self.on("b", "trust", a.ready["identity"], "0")
        self.assertFalse(self.echoes("a", "b", "--any-security", "--timeout", "300"))
        self.until(lambda: "untrusted" in self.ask("b", "counters")["drops"])

    def test_a_transport_that_needs_no_machine_runs_in_the_simulator_and_in_processes(self):
        ends = ["end1", "end2"]
        scenario = {"defaults": {"config": {"plugins": [HOP]}}, "nodes": [
            {"name": "hub"},
            {"name": "end", "count": 2, "engines": [{"name": "e", "type": "echo"}],
             "config": {"listen": ["hop://${identity:hub}"], "permanent_links": ["${identity:hub}"]}}], "steps": [
            *({"do": "add", "shape": "mesh", "nodes": [end, "hub"]} for end in ends),
            {"do": "call", "from": "end1", "to": "end2/e", "protocol": "echo/1.0", "body": ["hi"], "expect": ["hi"]},
            {"do": "domain_create", "domain": "lab", "introducers": ["end1"]},
            {"do": "domain_join", "domain": "lab", "nodes": ends},
            {"do": "content_put", "content": "film", "node": "end1", "domain": "lab", "mebibytes": 1, "replicas": 0},
            {"do": "content_get", "content": "film", "node": "end2"},
            {"do": "assert", "name": "the plug-in has forwarded it", "node": "hub", "of": "counters", "value": "/bundles/relayed", "at_least": 16},
            {"do": "kill", "node": "hub"},
            {"do": "wait_until", "node": "end1", "of": "status", "value": "/links", "equals": 0}]}
        for runner in ("sim", "cluster"):
            with self.subTest(runner):
                self.assertNotIn("stood in", self.run_scenario(runner, scenario)["network"].get("note", ""))


class Policies(Nodes):
    def test_the_simulator_shows_what_it_costs_to_keep_calls_in_their_region(self):
        self.call(HANSE, "sim", "compare", ROOT / "apps/examples/regions.json", "--set", f"plugin={NEAREST}",
                  "--vary", "policy=default,nearest-region", "--repeat", "2", "--out", "results")
        with open("results/compare-runs.csv") as file:
            runs = list(csv.DictReader(file))
        median = {policy: [float(r["p50_ms"]) for r in runs if r["variant"] == f"policy={policy}"] for policy in ("default", "nearest-region")}
        self.assertLess(max(median["default"]), 20)
        self.assertGreater(min(median["nearest-region"]), 39)
        self.assertTrue(Path("results/compare-plots.json").exists())

    def test_a_policy_excludes_engines_and_why_names_it(self):
        self.node("eu-1", plugins=[PARTS], routing={"engine": "not-to-us"})
        for name in ("eu-2", "us-1"):
            self.introduce("eu-1", self.node(name))
        self.until(lambda: self.echoes("eu-1", "eu-2"))
        self.until(lambda: "excluded by the routing policy not-to-us" in self.on("eu-1", "why", "us-1/e", status=None))
        self.assertFalse(self.echoes("eu-1", "us-1"))
        self.assertIn("ordered by the routing policy not-to-us", self.on("eu-1", "why", "eu-2/e"))
        self.assertIn('no plug-in has the routing policy "nearest" (known here: nearest-region)',
                      self.refusal(plugins=[NEAREST], routing={"domain": "nearest"}))

    def test_a_policy_keeps_the_events_of_a_topic_from_the_nodes_that_it_excludes(self):
        everybody = ["eu-1", "eu-2", "us-1"]
        config = {"plugins": [PARTS], "routing": {"topic": "not-to-us"}, "log": {"level": "debug"}}
        scenario = {"defaults": {"config": config}, "nodes": [{"name": name} for name in everybody], "steps": [
            {"do": "add", "shape": "mesh"},
            {"do": "domain_create", "domain": "lab", "introducers": ["eu-1"]},
            {"do": "domain_join", "domain": "lab", "nodes": everybody},
            {"do": "topic_create", "topic": "news", "domain": "lab", "node": "eu-1"},
            {"do": "topic_subscribe", "topic": "news", "nodes": everybody},
            {"do": "topic_publish", "topic": "news", "node": "eu-1", "count": 5},
            {"do": "topic_check", "topic": "news", "nodes": ["eu-1", "eu-2"]},
            {"do": "topic_check", "name": "it reaches us-1", "topic": "news", "nodes": everybody, "timeout_s": 60}]}
        report = self.run_scenario("sim", scenario, "--logs", "logs", status=1)
        self.assertEqual([step["name"] for step in report["steps"] if step["result"] != "ok"], ["it reaches us-1"])
        self.assertIn("excluded by the routing policy not-to-us", Path("logs/eu-1.log").read_text())
        config["routing"] = {}
        self.run_scenario("sim", scenario)


class Protocols(Nodes):
    def scenario(self, plugins):
        both = ["a", "b"]
        return {"defaults": {"config": {"plugins": plugins}}, "nodes": [{"name": "a"}, {"name": "b"}], "steps": [
            {"do": "domain_create", "domain": "lab", "introducers": ["a"], "protocols": ["dissemination=my-mesh/1", "storage=my-blocks/1"]},
            {"do": "domain_join", "domain": "lab", "nodes": both},
            {"do": "topic_create", "topic": "news", "domain": "lab", "node": "a"},
            {"do": "topic_subscribe", "topic": "news", "nodes": both},
            {"do": "topic_publish", "topic": "news", "node": "a", "count": 5},
            {"do": "topic_check", "topic": "news", "nodes": both},
            {"do": "content_put", "content": "film", "node": "a", "domain": "lab", "replicas": 0},
            {"do": "content_get", "content": "film", "node": "b"}]}

    def test_a_domain_runs_the_protocols_of_a_plugin_in_the_simulator_and_in_processes(self):
        for runner in ("sim", "cluster"):
            with self.subTest(runner):
                self.run_scenario(runner, self.scenario([PARTS]))

    def test_content_crosses_between_instances_with_different_storage_protocols(self):
        scenario = json.loads((ROOT / "apps/scenarios/instances.json").read_text())
        scenario["defaults"] = {"config": {"plugins": [PARTS]}}
        [create] = [step for step in scenario["steps"] if step["do"] == "domain_create"]
        create["instance_protocols"]["east"].append("storage=my-blocks/1")
        scenario["steps"] += [{"do": "assert", "node": node, "of": "block_stat", "value": "/domains/0/protocol", "equals": protocol}
                              for node, protocol in (("west3", "blocks/1"), ("east3", "my-blocks/1"))]
        self.run_scenario("sim", scenario)

    def test_a_node_that_lacks_a_protocol_says_which(self):
        self.assertRegex(self.run_scenario("sim", self.scenario([]), status=1)["said"], r"my-(mesh|blocks)/1.0 \(known here:")


main()
