#!/usr/bin/env python3
"""Draws faults for ten nodes. Each shows in top, on the dashboard, in the metrics and as an alert, with its node and its remedy.
Usage: run.sh HANSE ../findings.py HANSE. With SCREENSHOT=FILE.png, it writes a picture of the dashboard.
Skipped (77) unless it can make namespaces; the parts for Chromium and promtool are skipped without them."""
import html
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, enter_namespaces, for_each_seed, main, snippets

enter_namespaces()

PROGRAM = """
import asyncio, sys, time, hanse
class Blocking:
    def __init__(self, context=None): pass
    def work(self, caller: str, load: str = "") -> None: time.sleep(300)
class Waiting:
    async def work(self, caller: str, load: str = "") -> None: await asyncio.Event().wait()
class Clerk:
    def __init__(self, context): self.context = context
    def write(self, caller: str, to: str) -> None: self.context.send(to, "unknown/1.0", "hello")
async def main(role, name):
    async with hanse.connect(f"{sys.argv[1]}/data/client.sock") as node:
        if role == "clerk":
            clerk, reader = [await node.durable_engine("clerk/1.0", name=n)(Clerk) for n in (name, "reader")]
            await node.remote(clerk).write(reader.identity)
        elif role == "durable":
            await node.durable_engine("miller/1.0", name=name)(Blocking)
        else:
            engine = await node.engine("miller/1.0", name=name)(Blocking() if role == "blocking" else Waiting())
        print(flush=True)
        if role == "behind":
            await asyncio.gather(*(node.remote(engine, timeout=300).work("x" * 900_000) for _ in range(5)))
        await asyncio.Event().wait()
asyncio.run(main(*sys.argv[2:]))
"""
SENDING = {"one-way": ["--unreliable"], "call": ["--unreliable", "--expect-reply"], "reliable": ["--reliable", "--expect-reply"]}
# A task that a one-way message has started may run for good, because nobody waits for it.
STUCK = [pair for pair in itertools.product(["blocking", "waiting", "durable"], SENDING) if pair != ("waiting", "one-way")]
NODES = [f"node{number}" for number in range(10)]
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


@for_each_seed(1)
class Findings(Case):
    def start_cluster(self, draw):
        """Starts nodes that know the hub. One has a full disk, and one a wrong clock."""
        self.hub, self.deaf, self.skewed, self.full = draw.sample(NODES, 4)
        self.ahead_s = draw.randrange(10, 90)
        for name in NODES:
            os.mkdir(name)
            self.mount("-t", "tmpfs", "-o", f"mode=700,size={'24m' if name == self.full else '2g'}", "tmpfs", f"{self.work}/{name}")
        self.nodes = {name: self.node(name, testing=True, metrics={"port": 9400 + i}, clock_ahead_s=self.ahead_s * (name == self.skewed))
                      for i, name in enumerate(NODES)}
        for name in set(NODES) - {self.hub}:
            self.on(name, "add", self.nodes[self.hub].ready["ticket"])
        self.on(self.full, "add", self.nodes[self.skewed].ready["ticket"])  # one of its two peers is wrong
        self.faults = {(self.full, "disk", ""): ("MiB free in", "Free space on that disk"),
                       (self.skewed, "clock", ""): ("the clocks of 2 peers are", "set its clock by NTP")}

    def run_program(self, node, role, name):
        self.start(sys.executable, "-c", PROGRAM, node, role, name, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout.readline()

    def trouble_engines(self, draw):
        advice, sound = "Find out what its handlers wait for", [name for name in NODES if name != self.full]
        for form, sending in draw.sample(STUCK, 5):
            node, name = draw.choice(sound), f"{form}-{sending}"
            self.run_program(node, form, name)
            self.start(HANSE, f"--socket={node}/data/control.sock", "send", name, "--protocol=miller/1.0", '--body=["work"]',
                       "--timeout=300000", *SENDING[sending], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.faults[node, "load", name] = f"{name} is stuck: 1 messages", advice
        for role, about, texts in (("behind", "load", ("5 messages of 4.3 MiB wait", advice)),
                                   ("clerk", "messages", ("clerk has dead letters", "See `hanse engine failed`"))):
            self.run_program(node := draw.choice(sound), role, role)
            self.faults[node, about, role] = texts

    def share_topics(self, *topics):
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--introducer", self.nodes[self.hub].ready["ticket"],
                  "--auth", "none", "--out", "lab.json")
        self.on(self.hub, "domain", "publish", "lab.json")
        self.on(self.deaf, "domain", "join", ask(self.hub, command="domain_status")["domains"][0]["domain"])
        for name, topic in itertools.product((self.hub, self.deaf), topics):
            ask(name, command="topic_create", name=topic, domain="lab")
            self.start(HANSE, f"--socket={name}/data/control.sock", "sub", topic, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        for name, topic in itertools.product((self.hub, self.deaf), topics):
            self.until(lambda: (shown := ask(name, command="topic_show", topic=topic))["joined"] and shown["eager"])

    def lag_topic(self):
        """The topic waits for an event that was lost."""
        def lose(node, length_ms=600_000):
            return ask(node, command="inject", kind="messages", do="loss", protocol="hanse.topics", length_ms=length_ms, rule=1)

        def seen(topic, key):
            return ask(self.deaf, command="topic_show", topic=topic)[key]
        self.on(self.hub, "pub", "news", "--body", "[1]")
        self.until(lambda: seen("news", "delivered"))
        lose(self.deaf)  # so it cannot ask for the event
        lose(self.hub)
        self.on(self.hub, "pub", "news", "--body", "[2]")
        self.until(lambda: lose(self.hub)["hits"])
        time.sleep(0.3)
        lose(self.hub, 0)
        self.on(self.hub, "pub", "news", "--body", "[3]")
        self.until(lambda: seen("news", "pending"))
        self.faults[self.deaf, "topic", "news"] = "news lags: 1 events wait", "See `hanse peers`"

    def look(self):
        return json.loads(self.call(HANSE, "--json", "top", *WATCHED, "--interval", "0.2", status=None))["nodes"]

    def draws_each_fault_shows_everywhere_with_its_node_and_no_other_node_is_blamed(self, draw):
        self.start_cluster(draw)
        self.trouble_engines(draw)
        troubled_at = time.monotonic()
        self.share_topics("news")
        time.sleep(max(0, troubled_at + 21 - time.monotonic()))  # an engine is stuck after 20 s
        self.lag_topic()
        time.sleep(3)  # a node keeps its findings so long
        found = faults_in((node["name"], node["findings"]) for node in self.look())
        self.assertEqual(set(found), set(self.faults))
        top = self.call(HANSE, "top", *WATCHED, "--interval", "0.2")
        self.assertIn(f"10 nodes, {len({node for node, _, _ in self.faults})} with faults", top)
        for (node, about, _), (says, advice) in self.faults.items():
            self.assertRegex(" ".join(top.split()), f"{node}: {about}: [^`]*?{says}.*?{advice}")
        self.assertEqual(set(faults_in((node, ask(node, command="doctor")["findings"]) for node in NODES)), set(self.faults))
        metrics = {node: scrape(node) for node in NODES}
        self.assertLess(float(re.search(r"hanse_disk_free_bytes{.*} (.*)", metrics[self.full])[1]), 24 << 20)
        self.assertAlmostEqual(float(re.search(r"hanse_clock_offset_seconds{.*} (.*)", metrics[self.skewed])[1]), self.ahead_s, delta=5)
        self.assertIn(f'hanse_topic_waiting_events{{node="{self.deaf}",subject="news"}} 1', metrics[self.deaf])
        with self.subTest("dashboard"):
            self.check_dashboard()
        with self.subTest("alerts"):
            self.check_alerts(metrics, found)
        self.call("mount", "-o", "remount,size=2g", f"{self.work}/{self.full}")
        self.until(lambda: time.sleep(0.5) or 'level="fault"' not in scrape(self.full))

    def draws_nodes_that_are_paused_or_dead_are_named_and_hide_no_other_node(self, draw):
        self.start_cluster(draw)
        gone = draw.sample(NODES, 3)
        for name, ending in zip(gone, [signal.SIGSTOP, signal.SIGKILL, draw.choice([signal.SIGSTOP, signal.SIGKILL])]):
            self.nodes[name].send_signal(ending)
        self.assertEqual([(node.get("name"), node["ok"]) for node in self.look()], [(name, name not in gone) for name in NODES])

    def check_dashboard(self):
        if not shutil.which("chromium"):
            self.skipTest("no chromium")
        url = re.search(r"http://\S+", self.start(HANSE, "dashboard", *WATCHED, stdout=subprocess.PIPE).stdout.readline())[0]
        browser = ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--user-data-dir=profile", "--no-first-run",
                   "--virtual-time-budget=2000", "--window-size=1400,1100", url]
        page = self.call(*browser, "--dump-dom")
        rows = re.findall('<tr class="bad">(.*?)</tr>', page[page.index('id="faults"'):page.index('id="hints-box"')])
        self.assertEqual(len(rows), len(self.faults))
        for (node, about, _), (says, advice) in self.faults.items():
            self.assertRegex(html.unescape("\n".join(rows)), f"<td>{node}</td><td>{about}</td>.*{says}.*{advice}")
        if picture := os.environ.get("SCREENSHOT"):
            self.call(*browser, f"--screenshot={picture}")

    def check_alerts(self, metrics, found):
        """Lets promtool apply the rules to the real samples, to a node that is down, and to a disk that fills up."""
        if not shutil.which("promtool"):
            self.skipTest("no promtool")
        rules = str(ROOT / "apps/deploy/alerts.yml")
        Path("prometheus.yml").write_text(snippets("monitoring", "yaml")[0].replace("/usr/share/hanse/alerts.yml", rules))
        self.call("promtool", "check", "config", "prometheus.yml")
        self.call("promtool", "check", "metrics", input=metrics[self.deaf])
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
                                               found[self.full, "disk", ""]["advice"], node="leaky")])]
        Path("test.yml").write_text(json.dumps({"rule_files": [rules], "evaluation_interval": "5s", "tests": [{
            "interval": "5s", "input_series": series,
            "alert_rule_test": [{"eval_time": at, "alertname": name, "exp_alerts": alerts} for at, name, alerts in expected]}]}))
        self.call("promtool", "test", "rules", "test.yml")


main()
