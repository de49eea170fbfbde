#!/usr/bin/env python3
"""Domains of processes in which not everybody has a link to everybody. Usage: large_domains.py HANSE PREVIOUS_HANSE."""
import json
import os
import socket
import sys
from pathlib import Path

from scenario_kit import HANSE, ROOT, Case, main

PREVIOUS = os.path.abspath(sys.argv.pop(2))


class LargeDomains(Case):
    def ask(self, node, *words):
        return json.loads(self.on(node, "--json", *words))

    def found(self, introducer, *options):
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--out", "lab.json",
                  "--introducer", introducer.ready["ticket"], *options)
        self.on("n0", "domain", "publish", "lab.json")

    def topic(self, node):
        return self.ask(node, "topic", "list")["topics"][0]

    def works_with(self, start_other):
        """A node that does not follow the overlay talks to all of nine that do."""
        names = [f"n{i}" for i in range(9)]
        self.found([self.node(name) for name in names][0], "--protocol", "dissemination=plumtree/1")
        start_other()
        names.append("other")
        for name in names[1:]:
            self.on(name, "domain", "join", "lab.json", "--psk-file", "lab.psk")
        for name in names:
            self.until(lambda name=name: sum(m["online"] for m in self.ask(name, "domain", "members", "lab")["members"]) == 10)
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "news.key")
        self.on("n3", "topic", "create", "--key", "news.key", "--name", "news", "--domain", "lab")
        for name in names:
            self.until(lambda name=name: self.ask(name, "topic", "list")["topics"])
            self.on(name, "topic", "keep", "news")
        for name in names:
            self.until(lambda name=name: self.topic(name)["joined"] and len(self.topic(name)["nodes"]) == 9)
        for name in ("n5", "other"):
            self.on(name, "pub", "news", "--body", '["hello"]')
            self.on(name, "domain", "put", "lab", name, "value")
        self.until(lambda: all(self.topic(name)["delivered"] == 2 for name in names))
        self.until(lambda: len({self.ask(name, "domain", "status")["domains"][0]["state"] for name in names}) == 1)

    def test_a_member_that_does_not_listen_keeps_links_to_all(self):
        self.works_with(lambda: self.node("other", listen=[]))
        self.assertEqual(self.ask("other", "node", "status")["links"], 9)

    def test_a_member_of_the_previous_release_talks_to_all(self):
        if not os.access(PREVIOUS, os.X_OK):
            self.skipTest("there is no program of the previous release")
        self.make_node("other", log={"level": "error"})
        # The shell replaces today's program in the command with the previous one.
        self.works_with(lambda: self.run_node("other", before=["sh", "-c", 'shift; exec "$0" "$@"', PREVIOUS]))

    def test_members_that_may_not_dial_each_other_say_so(self):
        self.found(self.node("n0"))
        for name in ("a", "b"):
            self.node(name, allow_private=False, log={"level": "warning", "file": "log"})
            self.on(name, "domain", "join", "lab.json")
        for name in ("a", "b"):
            said = self.until(lambda name=name: Path(name, "log").read_text())
            self.assertRegex(said, "member_unreachable.*allow_private")

    def test_content_and_events_may_follow_a_join_at_once(self):
        self.found(self.node("n0"))
        invitation = self.ask("n0", "domain", "invite", "lab")["invitation"]
        Path("file").write_text("content")
        for name in ("a", "b"):
            self.node(name)
            with socket.socket(socket.AF_UNIX) as control, open("file", encoding="utf-8") as file:
                control.connect(f"{name}/data/control.sock")
                answers = (answer for answer in map(json.loads, control.makefile()) if answer["done"])

                def ask(files=(), control=control, answers=answers, **request):
                    socket.send_fds(control, [json.dumps(request).encode() + b"\n"], files)
                    answer = next(answers)
                    self.assertTrue(answer["ok"], answer)
                    return answer["result"]

                ask(command="domain_enter", advert=invitation)
                topic = ask(command="topic_create", domain="lab", name="news")["topic"]
                while ask(command="domain_status")["domains"][0]["role"] != "member":
                    pass
                if name == "a":
                    ask([file.fileno()], command="content_put")
                else:
                    ask(command="topic_publish", topic=topic, body=["hello"])

    def test_the_benchmark_runs_every_workload(self):
        said = self.call(sys.executable, "-B", ROOT / "bench/scale.py", HANSE, "--settle", "0", "--idle", "0.1",
                         "members=3", "values=3", "topics=3", "engines=3", "files=3")
        for row in ("links, most", "stop, s", "hanse top, s", "files"):
            self.assertIn(row, said)


main()
