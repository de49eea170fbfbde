#!/usr/bin/env python3
"""Each fault of a node shows in top, on the dashboard, in the metrics and as an alert, with its node and its remedy.
Usage: run.sh HANSE ../findings.py HANSE. With SCREENSHOT=FILE.png, it writes a picture of the dashboard.
Skipped (77) unless it can make namespaces; the parts for Chromium and promtool are skipped without them."""
import html
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, enter_namespaces, main, snippets

enter_namespaces()

ENGINES = """
import asyncio, hanse
class Miller:
    async def work(self, caller: str, load: str) -> None:
        await asyncio.Event().wait()
class Clerk:
    def __init__(self, context): self.context = context
    def write(self, caller: str, to: str) -> None: self.context.send(to, "unknown/1.0", "hello")
async def main():
    async with hanse.connect("busy/data/client.sock") as node:
        stuck, behind = [await node.engine("miller/1.0", name=name)(Miller()) for name in ("miller", "baker")]
        clerk, reader = [await node.durable_engine("clerk/1.0", name=name)(Clerk) for name in ("clerk", "reader")]
        await node.remote(clerk).write(reader.identity)
        await asyncio.gather(node.remote(stuck, timeout=300).work(""),
                             *(node.remote(behind, timeout=300).work("x" * 900_000) for _ in range(5)))
asyncio.run(main())
"""
SLEEPER = """
import asyncio, time, hanse
class Sleeper:
    def doze(self, caller: str) -> None: time.sleep(300)
async def main():
    async with hanse.connect("busy/data/client.sock") as node:
        engine = await node.engine("sleeper/1.0", name="sleeper")(Sleeper())
        print(flush=True)
        await engine.serve()
asyncio.run(main())
"""
NODES = "hub", "busy", "full", "early", "deaf"
FAULTS = {("busy", "load", "miller"): ("miller is stuck: 1 messages", "Find out what its handlers wait for"),
          ("busy", "load", "sleeper"): ("sleeper is stuck: 1 messages", "Find out what its handlers wait for"),
          ("busy", "load", "baker"): ("5 messages of 4.3 MiB wait", "Find out what its handlers wait for"),
          ("busy", "messages", "clerk"): ("clerk has given up messages", "See `hanse engine failed`"),
          ("full", "disk", ""): ("MiB free in", "Make room on that disk"),
          ("early", "clock", ""): ("the clocks of 2 peers are", "set its clock by NTP"),
          ("deaf", "topic", "news"): ("news lags: 1 events wait", "See `hanse peers`")}
WATCHED = [f"--socket={name}/data/control.sock" for name in NODES]


def ask(node, **request):
    with socket.socket(socket.AF_UNIX) as connection, connection.makefile() as lines:
        connection.connect(f"{node}/data/control.sock")
        connection.sendall(json.dumps(request).encode() + b"\n")
        reply = json.loads(lines.readline())
    assert reply["ok"], reply
    return reply["result"]


def scrape(node):
    connection = http.client.HTTPConnection("127.0.0.1", 9400 + NODES.index(node))
    connection.request("GET", "/metrics")
    return connection.getresponse().read().decode()


def faults_in(findings_by_node):
    return {(node, f["about"], f["subject"]): f for node, findings in findings_by_node for f in findings if f["level"] == "fault"}


class Findings(Case):
    def start_cluster(self):
        for name in NODES:
            os.mkdir(name)
            self.mount("-t", "tmpfs", "-o", f"mode=700,size={'24m' if name == 'full' else '2g'}", "tmpfs", f"{self.work}/{name}")
        nodes = {name: self.node(name, testing=True, metrics={"port": 9400 + i}, clock_ahead_s=60 if name == "early" else 0)
                 for i, name in enumerate(NODES)}
        self.start(sys.executable, "-c", SLEEPER, stdout=subprocess.PIPE).stdout.readline()
        self.on("busy", "send", "sleeper", "--protocol", "sleeper/1.0", "--body", '["doze"]')  # one-way
        self.start(sys.executable, "-c", ENGINES, stderr=subprocess.DEVNULL)
        ticket = nodes["hub"].ready["ticket"]
        for name in NODES[1:]:
            self.on(name, "add", ticket)
        self.on("full", "add", nodes["early"].ready["ticket"])  # one of its two peers is wrong
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--introducer", ticket, "--out", "lab.json")
        self.on("hub", "domain", "publish", "lab.json")
        self.on("deaf", "domain", "join", ask("hub", command="domain_status")["domains"][0]["domain"])
        for name in "hub", "deaf":
            ask(name, command="topic_create", name="news", domain="lab")
            self.start(HANSE, f"--socket={name}/data/control.sock", "sub", "news", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.until(lambda: all((t := ask(name, command="topic_show", topic="news"))["joined"] and t["eager"] for name in ("hub", "deaf")))

    def lose_an_event(self):
        def lose(node, length_ms):
            return ask(node, command="inject", kind="messages", do="loss", protocol="hanse.topics", length_ms=length_ms)

        def seen(key):
            return ask("deaf", command="topic_show", topic="news")[key]
        self.on("hub", "pub", "news", "--body", "[1]")
        self.until(lambda: seen("delivered"))
        lose("deaf", 600_000)  # so it cannot ask for the event
        lose("hub", 600_000)
        self.on("hub", "pub", "news", "--body", "[2]")
        self.until(lambda: lose("hub", 600_000)["hits"])
        time.sleep(0.3)
        lose("hub", 0)
        self.on("hub", "pub", "news", "--body", "[3]")
        self.until(lambda: seen("pending"))

    def test_each_fault_shows_everywhere_with_its_node_and_no_other_node_is_blamed(self):
        self.start_cluster()
        self.until(lambda: time.sleep(1) or "miller is stuck" in str(ask("busy", command="findings")))
        self.lose_an_event()
        top = self.call(HANSE, "top", *WATCHED, "--interval", "0.2")
        self.assertIn("5 nodes, 4 with faults", top)
        look = json.loads(self.call(HANSE, "--json", "top", *WATCHED, "--interval", "0.2"))
        found = faults_in((node["name"], node["findings"]) for node in look["nodes"])
        self.assertEqual(set(found), set(FAULTS))
        for (node, about, _), (says, advice) in FAULTS.items():
            self.assertRegex(" ".join(top.split()), f"{node}: {about}: [^`]*?{says}.*?{advice}")
        self.assertEqual(set(faults_in((node, ask(node, command="doctor")["findings"]) for node in NODES)), set(FAULTS))
        metrics = {node: scrape(node) for node in NODES}
        self.assertLess(float(re.search(r'hanse_disk_free_bytes{node="full"} (.*)', metrics["full"])[1]), 24 << 20)
        self.assertAlmostEqual(float(re.search(r'hanse_clock_offset_seconds{node="early"} (.*)', metrics["early"])[1]), 60, delta=5)
        self.assertIn('hanse_topic_waiting_events{node="deaf",subject="news"} 1', metrics["deaf"])
        with self.subTest("dashboard"):
            self.check_dashboard()
        with self.subTest("alerts"):
            self.check_alerts(metrics, found)
        self.call("mount", "-o", "remount,size=2g", f"{self.work}/full")
        self.until(lambda: time.sleep(0.5) or 'level="fault"' not in scrape("full"))

    def check_dashboard(self):
        if not shutil.which("chromium"):
            self.skipTest("no chromium")
        url = re.search(r"http://\S+", self.start(HANSE, "dashboard", *WATCHED, stdout=subprocess.PIPE).stdout.readline())[0]
        browser = ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--user-data-dir=profile", "--no-first-run",
                   "--virtual-time-budget=2000", "--window-size=1400,1100", url]
        page = self.call(*browser, "--dump-dom")
        rows = re.findall('<tr class="bad">(.*?)</tr>', page[page.index('id="faults"'):page.index('id="hints-box"')])
        self.assertEqual(len(rows), len(FAULTS))
        for (node, about, _), (says, advice) in FAULTS.items():
            self.assertRegex(html.unescape("\n".join(rows)), f"<td>{node}</td><td>{about}</td>.*{says}.*{advice}")
        if picture := os.environ.get("SCREENSHOT"):
            self.call(*browser, f"--screenshot={picture}")

    def check_alerts(self, metrics, found):
        """Lets promtool apply the rules to the real samples, to a node that is down, and to a disk that fills up."""
        if not shutil.which("promtool"):
            self.skipTest("no promtool")
        rules = str(ROOT / "apps/deploy/alerts.yml")
        Path("prometheus.yml").write_text(snippets("watching", "yaml")[0].replace("/usr/share/hanse/alerts.yml", rules))
        self.call("promtool", "check", "config", "prometheus.yml")
        self.call("promtool", "check", "metrics", input=metrics["deaf"])
        samples = re.findall(r"^(hanse_(?:finding|disk_free_bytes)\{.*) (\S+)$", "".join(metrics.values()), re.M)
        samples += [('up{job="hanse",instance="gone:9464"}', 0), ('up{job="hanse",instance="hub:9464"}', 1)]
        series = [{"series": name, "values": f"{value}+0x400"} for name, value in samples]
        series.append({"series": 'hanse_disk_free_bytes{node="leaky"}', "values": "9000000000-5000000x400"})

        def alert(summary, description, severity="warning", **labels):
            return {"exp_labels": {"severity": severity, **{name: value for name, value in labels.items() if value}},
                    "exp_annotations": {"summary": summary, "description": description}}
        expected = [
            ("5s", "HanseFault", []),
            ("15s", "HanseFault", [alert(f"{node} has a fault: {about}" + (subject and f" of {subject}"), f["advice"], node=node,
                                         about=about, subject=subject, level="fault", advice=f["advice"])
                                   for (node, about, subject), f in found.items()]),
            ("15s", "HanseNodeDown", [alert("The node at gone:9464 does not answer", "See the end of its log, and start it again.",
                                            "critical", job="hanse", instance="gone:9464")]),
            ("20m", "HanseDiskFillsUp", [alert("The disk of leaky will be full within four hours",
                                               found["full", "disk", ""]["advice"], node="leaky")])]
        Path("test.yml").write_text(json.dumps({"rule_files": [rules], "evaluation_interval": "5s", "tests": [{
            "interval": "5s", "input_series": series,
            "alert_rule_test": [{"eval_time": at, "alertname": name, "exp_alerts": alerts} for at, name, alerts in expected]}]}))
        self.call("promtool", "test", "rules", "test.yml")


main()
