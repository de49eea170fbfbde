#!/usr/bin/env python3
"""The dashboard of real nodes in Chromium, on a phone and on a desktop. Usage: dashboard_browser.py HANSE"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import unittest

from browser import DESKTOP, PHONE, chromium
from lab import HANSE, Lab, Node, answer, new_key, ok, run, said, until

NAMES = [f"hamburg-terminal-{number}" for number in range(1, 14)] + ["customs-office-of-the-free-and-hanseatic-city-of-hamburg"]
DRAWN = "[...document.querySelectorAll('#topology .node')]"
OVERLAPPING_LABELS = """{
    const labels = [...document.querySelectorAll('#topology :is(text, .node circle)')].map(e => [e.textContent, e.getBoundingClientRect()]);
    const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 1;
    labels.flatMap(([text, box], i) => labels.slice(0, i).filter(other => overlap(box, other[1])).map(other => [text, other[0]])); }"""


def texts(selector):
    return f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.textContent)"


def cut_off(selector, frame):
    """Returns an expression for the texts of the elements that reach beyond the frame around them."""
    return f"""[...document.querySelectorAll({json.dumps(selector)})].filter(e => {{
        const box = e.getBoundingClientRect(), frame = e.closest({json.dumps(frame)}).getBoundingClientRect();
        return box.left < frame.left - 1 || box.right > frame.right + 1; }}).map(e => e.textContent)"""


class Page(Lab):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.tab = cls.enterClassContext(chromium())

    def tearDown(self):
        self.tab.call("Page.navigate", url="about:blank")
        self.assertEqual(self.tab.reported("Runtime.exceptionThrown"), [])

    def show(self, *options, width=DESKTOP):
        """Starts a dashboard, opens its page, and returns its process."""
        process = self.enterContext(subprocess.Popen([HANSE, "dashboard", *options], stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.terminate)
        self.tab.visit(re.search(r"http://\S+", process.stdout.readline())[0], width)
        self.tab.wait_for(f"{DRAWN}.length > 0")
        return process

    def drawn_names(self):
        return self.tab.value_of(texts("#topology .node text:first-of-type"))


class Members(Page):
    """Nodes in the domain of the first one."""

    def join_lab(self, folder, name):
        node = Node(folder, name=name, allow_private=True)
        self.addCleanup(node.stop)
        ok("--socket", node.socket, "domain", "join", ok("domain", "invite", "lab"))
        return node

    def test_nodes_with_similar_or_equal_names_look_different(self):
        names = ["kiel", "kiel", "bremerhaven-container-terminal-1", "bremerhaven-container-terminal-2"]
        ok("domain", "create", "--owner", self.shared("owner.key"), "--replaces", self.shared("lab.json"), "--config", "-",
           "--out", "lab.json", input=b'{"permissions": {"admit": 254}}')
        ok("domain", "publish", "lab.json")
        sockets = []
        for index, name in enumerate(names):
            node, newcomer = self.join_lab(f"node-{index}", name), new_key(f"{index}.key")
            # A member gets a lane with its first block.
            until(lambda: run("--socket", node.socket, "domain", "promote", "lab", newcomer, "--level", "200").returncode == 0)
            sockets += "--socket", node.socket
        self.show(*sockets)
        lanes = "[...document.querySelector('.lace')?.shadowRoot?.querySelectorAll('.head') || []]"
        self.tab.wait_for(f"{lanes}.filter(e => /^(kiel|bremer)/.test(e.textContent)).length == 4")
        self.tab.photograph("dashboard-namesakes", is_whole=True)
        shown = self.tab.value_of(texts("#nodes td:first-child"))
        self.assertEqual(len(set(shown)), 4, shown)
        for others in self.drawn_names(), self.tab.value_of(texts("#domains td:first-child")), self.tab.value_of(f"{lanes}.map(e => e.textContent)"):
            self.assertLessEqual(set(shown), set(others))
        self.assertTrue(self.tab.value_of(f"{lanes}.every(e => e.getBBox().width <= e.previousElementSibling.getBBox().width)"))
        rows = ok("top", "--once", *sockets).partition("\nNODE")[2].splitlines()[1:5]
        self.assertEqual(len({row.split("  ")[0] for row in rows}), 4, rows)

    def test_a_topic_has_one_count_of_nodes_and_sends_nothing_to_a_dead_one(self):
        reader = self.join_lab("reader", "reader")
        ok("topic", "create", "--domain", "lab", "--name", "tides")
        until(lambda: "tides" in ok("--socket", reader.socket, "topic", "list"))
        for node in self.node, reader:
            self.addCleanup(self.enterContext(subprocess.Popen([HANSE, "--socket", node.socket, "sub", "tides"], stderr=subprocess.DEVNULL)).terminate)
        self.show("--socket", self.node.socket, "--socket", reader.socket)
        self.tab.click("[...document.querySelectorAll('#topics button')].find(e => e.textContent == 'tides')")
        self.tab.wait_for("document.querySelectorAll('#topics path').length == 1")
        count = self.tab.value_of("[...document.querySelectorAll('#topics tr')].find(e => e.cells[0].textContent == 'tides').cells[2].textContent")
        self.assertEqual([count, re.search(r"tides +(\d+)", ok("topic", "list"))[1]], ["2", "2"])
        reader.process.send_signal(signal.SIGSTOP)  # its neighbour notices this even later than a crash
        self.addCleanup(reader.process.send_signal, signal.SIGCONT)
        self.tab.wait_for("document.querySelector('#topics .down') != null")
        self.tab.photograph("dashboard-topic", is_whole=True)
        self.assertEqual(self.tab.value_of("document.querySelectorAll('#topics path').length"), 0)
        self.assertEqual(self.tab.value_of(texts("#topics .down .small")), ["no answer"])


class Dashboard(Page):
    """Fifteen nodes, each with a link to every other."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.others = []
        for name in NAMES:
            cls.others.append(Node(name, allow_private=True, peers=[node.ready["ticket"] for node in [cls.node, *cls.others]]))
            cls.addClassCleanup(cls.others[-1].stop)

    def show_all(self, width):
        self.show("--cluster", self.work, width=width)
        self.tab.wait_for("document.querySelectorAll('#links tbody tr').length == 105 && !state.view.nodes.some(n => !n.ok) && (state.paused = true)")

    def at_both_widths(self):
        for width in PHONE, DESKTOP:
            self.show_all(width)
            yield width

    def test_each_name_is_whole_and_no_label_covers_another(self):
        for width in self.at_both_widths():
            self.tab.photograph(f"dashboard-{width}", is_whole=True)
            self.assertCountEqual(self.drawn_names(), ["a", *NAMES])
            self.assertEqual(self.tab.value_of(OVERLAPPING_LABELS), [])
            self.assertEqual(self.tab.value_of(cut_off("#topology text", "svg")), [])
            self.assertEqual(self.tab.value_of("document.documentElement.scrollWidth <= document.documentElement.clientWidth"), True)

    def test_a_tap_on_a_dot_or_a_name_selects_that_node(self):
        for _ in self.at_both_widths():
            for part in "circle", "text":
                for index, name in enumerate(self.drawn_names()):
                    self.tab.click(f"{DRAWN}[{index}].querySelector('{part}')")
                    self.assertEqual(self.tab.value_of(texts("#topology .chosen text:first-of-type")), [name])
                    self.assertEqual(self.tab.value_of(OVERLAPPING_LABELS), [])

    def test_the_details_of_a_selected_node_are_in_view(self):
        for width in self.at_both_widths():
            for index in -1, 0:
                self.tab.click(f"{DRAWN}.at({index}).querySelector('circle')")
                self.tab.photograph(f"dashboard-details-{width}")
                self.assertTrue(self.tab.value_of("""{ const box = document.getElementById('node-detail').getBoundingClientRect();
                                                       box.height > 0 && box.top >= 0 && box.bottom <= innerHeight + 1; }"""))

    def test_the_engines_are_in_view_and_the_domains_come_before_the_links(self):
        for _ in self.at_both_widths():
            column = self.tab.value_of(texts("#nodes th")).index("engines") + 1
            self.assertEqual(self.tab.value_of(cut_off(f"#nodes td:nth-child({column})", ".scroll")), [])
            headings = self.tab.value_of(texts("h2"))
            self.assertLess(headings.index("Domains"), headings.index("Links"))

    def test_a_node_that_is_named_twice_appears_once(self):
        self.show("--cluster", self.work, "--socket", os.path.relpath(self.node.socket))
        self.assertEqual(self.tab.value_of(texts("#nodes td:first-child")).count("a"), 1)

    def test_a_node_that_is_down_from_the_start_appears_once_with_the_advice_of_node_status(self):
        for folder, name in ("bremen", "bremen"), ("second", "kiel"):
            dead = Node(folder, name=name, allow_private=True)
            witness = Node(f"witness-of-{name}", name="witness", allow_private=True, peers=[dead.ready["ticket"]])
            self.addCleanup(witness.stop)
            until(lambda: run("--socket", witness.socket, "ping", name).returncode == 0)
            dead.kill()
            self.show("--socket", witness.socket, "--socket", dead.socket, width=PHONE)
            self.tab.wait_for("document.getElementById('faults').textContent.includes('refused')")
            self.tab.photograph("dashboard-dead-node")
            self.assertCountEqual(self.drawn_names(), ["witness", name])
            row = self.tab.value_of(texts("#faults tbody tr:first-child td"))
            self.assertIn(f"{row[2]}; {row[3]}", said(run("--socket", dead.socket, "node", "status")))
            self.assertNotIn("relay", self.tab.value_of(texts("#faults"))[0])
            self.assertEqual(self.tab.value_of(cut_off("#faults td", ".scroll")), [])

    def dropped_trace(self):
        """Sends a message that its receiver drops. Returns its trace id and the reason."""
        until(lambda: run("ping", f"{NAMES[0]}/echo").returncode == 0)
        trace = answer("send", f"{NAMES[0]}/echo", "--protocol", "calculator/1.0", "--body", "[]")["trace"]
        steps = lambda: answer("trace", trace, "--cluster", self.work)["events"]
        return trace, until(lambda: next((step["detail"] for step in steps() if step["event"] == "drop"), None))

    def test_a_trace_shows_the_whole_reason_of_a_drop(self):
        trace, reason = self.dropped_trace()
        for width in self.at_both_widths():
            self.tab.value_of(f"document.getElementById('trace-id').value = '{trace}'")
            self.tab.click("document.querySelector('#trace-form button')")
            self.tab.wait_for("document.querySelector('#trace-path .drop') != null")
            self.tab.photograph(f"dashboard-trace-{width}")
            self.assertIn(f"drop {reason}", self.tab.value_of(texts("#trace-path text")))
            self.assertEqual(self.tab.value_of(cut_off("#trace-path text", "svg")), [])
            self.assertEqual(self.tab.value_of(texts("#trace-path p")), [f"Dropped at {NAMES[0]}: {reason}"])

    def test_a_double_click_shows_one_answer(self):
        trace, _ = self.dropped_trace()
        self.show("--socket", self.node.socket)
        for form, text, path, result in ("trace", trace, "api/trace?", "#trace-path svg"), ("why", "echo", "api/why?", "#why-answer table"):
            self.tab.value_of(f"""document.querySelector('#{form}-form input').value = '{text}';
                                  for (const _ of [1, 2]) document.querySelector('#{form}-form button').click()""")
            self.tab.wait_for(f"performance.getEntriesByType('resource').filter(r => r.name.includes('{path}')).length == 2")
            self.tab.value_of("fetch('api/traces').then(reply => reply.text())")  # by now, the page has drawn both answers
            self.assertEqual(self.tab.wait_for(f"document.querySelectorAll('{result}').length"), 1)

    def test_a_pause_does_not_hide_that_the_dashboard_has_ended(self):
        process = self.show("--socket", self.node.socket)
        self.tab.click("document.getElementById('pause')")
        self.tab.wait_for("document.getElementById('status').textContent.endsWith('paused')")
        process.terminate()
        self.tab.wait_for("document.getElementById('status').textContent.includes('ended')")
        for _ in "resume", "pause":
            self.tab.click("document.getElementById('pause')")
            self.assertIn("ended", self.tab.value_of(texts("#status"))[0])

    def test_a_new_node_fills_the_page(self):
        lonely = Node("lonely")
        self.addCleanup(lonely.stop)
        self.show("--socket", lonely.socket)
        for part in "1 node ·", "echo", "the watched nodes know no domain", "nothing was dropped", "No traced message so far":
            self.tab.wait_for(f"document.body.innerText.includes({json.dumps(part)})")


if __name__ == "__main__":
    if not shutil.which("chromium"):
        print("skipped: chromium is not installed (Debian: apt install chromium)")
        sys.exit(77)
    unittest.main()
