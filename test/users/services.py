"""A service from files that people write: its first start, its calls, its description, and a disk that is too small.

Usage: services.py HANSE PLUGIN
"""

import json
import os
import select
import socket
import subprocess
import sys
import unittest
from pathlib import Path

from lab import Lab, Node, answer, ok, run, said, until, write

PLUGIN = os.path.abspath(sys.argv.pop(1))


class Services(Lab):
    def member(self, name, **settings):
        node = Node(name, domains=[{"advert": self.shared("lab.json")}], **settings)
        self.addCleanup(node.stop)
        until(lambda: name in self.members())
        return node

    def members(self):
        return [member["name"] for member in answer("domain", "members", "lab")["members"]]

    def test_members_from_init_serve_a_domain_by_its_name_and_call_each_other(self):
        self.member("worker", engines=[{"name": "sums", "type": "calculator", "serves": ["lab"]}])
        front = self.member("front")
        call = ["--socket", front.socket, "send", "lab", "--protocol", "calculator/1.0", "--body", '["add", 3, 4]',
                "--expect-reply", "--reliable", "--key", "order 7", "--timeout", "1.5s"]
        until(lambda: run(*call).stdout == b"[7]\n")

    def test_a_temporary_node_leaves_its_domain_and_only_its_events_stay(self):
        visitor = self.member("visitor", temporary=True, engines=[{"name": "guest", "type": "echo"}])
        until(lambda: "news" in ok("--socket", visitor.socket, "topic", "list") and "guest" in ok("engines"))
        ok("--socket", visitor.socket, "pub", "news", "--body", '["farewell"]')
        visitor.process.terminate()
        until(lambda: "visitor" not in self.members())
        until(lambda: visitor.ready["identity"] not in ok("--json", "peers") + ok("--json", "engines"))
        reader = self.member("reader")
        until(lambda: "news" in ok("--socket", reader.socket, "topic", "list"))
        self.assertIn("farewell", ok("--socket", reader.socket, "sub", "news", "--history", "1", "--count", "1"))

    def test_an_engine_that_has_ended_is_not_listed(self):
        host = self.member("host", engines=[{"name": "brief", "type": "echo"}])
        until(lambda: "brief" in ok("engines"))
        ok("--socket", host.socket, "engine", "stop", "brief")
        until(lambda: "brief" not in ok("engines"))

    def test_the_owner_gives_the_time_for_silent_members_with_a_unit(self):
        create = ["domain", "create", "--owner", self.shared("owner.key"), "--out", "next.json", "--parameter"]
        self.assert_refused("remove_silent_s is not a number from 30", *create, "membership.remove_silent_s=5s")
        self.assertIn("remove_silent_s=604800", ok(*create, "membership.remove_silent_s=7d") + ok("domain", "show", "next.json"))

    def test_the_command_line_says_who_may_call_an_engine_and_a_handler(self):
        ok("engine", "spawn", "closed", "--type", "calculator", "--callers", '{"members_of": "lab"}',
           "--handler-callers", '{"subtract": {"members_of": "lab", "level": 1}}')
        [closed] = [engine["identity"] for engine in answer("engines")["engines"] if engine["name"] == "closed"]
        member, stranger = self.member("clerk"), Node("stranger", peers=[self.ticket])
        self.addCleanup(stranger.stop)

        def call(node, handler):
            return ["--socket", node.socket, "send", closed, "--protocol", "calculator/1.0", "--body", f'["{handler}", 4, 3]',
                    "--expect-reply"]

        self.assertEqual(ok(*call(member, "add")), "[7]")
        self.assert_refused("does not take calls", *call(member, "subtract"))
        self.assert_refused("does not take calls", *call(stranger, "add"))

    def test_a_configuration_with_comments_and_units_is_reloaded(self):
        node = Node("b")
        self.addCleanup(node.stop)
        config = Path("b/config.json")
        config.write_text(config.read_text().replace("{", '{ // edited\n"blocks": {"quota_bytes": "1GiB",},', 1))
        self.assert_refused(r'after a restart: \["blocks"\]', "--socket", node.socket, "node", "reload")

    def test_a_higher_limit_lets_more_handshakes_run_at_once(self):
        node = Node("d", limits={"handshakes": 400})
        self.addCleanup(node.stop)
        port = int(node.ready["addresses"][0].rsplit(":", 1)[1])
        silent = [socket.create_connection(("127.0.0.1", port)) for _ in range(120)]
        for connection in silent:
            self.addCleanup(connection.close)
        self.assertEqual(select.select(silent, [], [], 1)[0], [])  # the node writes nothing first

    def test_a_running_engine_describes_itself(self):
        ok("engine", "spawn", "sums", "--type", "calculator")
        self.assertIn('("add", int64, int64) -> (int64)', ok("engine", "describe", "sums"))
        self.assert_refused("no engine speaks it", "engine", "fits", "sums", PLUGIN)

    def test_a_plugin_is_compared_with_a_saved_description(self):
        saved = answer("engine", "describe", PLUGIN)
        ok("engine", "fits", write("same.json", json.dumps(saved)), PLUGIN)
        saved["engines"][0]["handlers"][0]["arguments"][-1] = "bool"
        self.assert_refused("was bool, is now", "engine", "fits", write("other.json", json.dumps(saved)), PLUGIN)

    def mount(self, folder, size):
        os.makedirs(folder, exist_ok=True)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "none", folder], check=False).returncode:
            self.skipTest("mounts take root")
        self.addCleanup(subprocess.run, ["umount", "-l", os.path.abspath(folder)], check=True)

    def test_content_that_does_not_fit_is_refused_and_the_node_goes_on(self):
        self.mount("small", "44m")
        node = self.member("full", data_dir=os.path.abspath("small"))
        put = ["--socket", node.socket, "put"]
        self.assert_refused("disk is full", *put, write("large", os.urandom(50 << 20)))
        ok("--socket", node.socket, "send", "echo", "--protocol", "echo/1.0", "--body", '["hi"]', "--expect-reply")
        subprocess.run(["mount", "-o", "remount,size=128m", "small"], check=True)
        ok(*put, "large")

    def test_a_data_directory_that_is_read_only_is_named(self):
        ok("node", "init", "c", "--no-passphrase")
        self.mount("c/data", "1m,ro")
        self.assertIn("is on a read-only file system", said(run("node", "run", "c")))

    def test_a_data_directory_of_another_user_is_named(self):
        if os.geteuid() != 0:
            self.skipTest("giving a folder away takes root")
        ok("node", "init", "c", "--no-passphrase")
        os.makedirs("c/data", 0o700, exist_ok=True)
        os.chown("c/data", 65534, 65534)
        self.assertIn("belongs to another user", said(run("node", "run", "c")))


if __name__ == "__main__":
    unittest.main()
