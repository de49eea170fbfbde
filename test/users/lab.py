"""The fixture of this folder's Python tests: a node in a domain. It passes on the commands of the harness of processes.

The program's path is the first argument of each test.
"""

import json
import os
import re
import resource
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "cluster"))
from scenario_kit import HANSE, ROOT as SOURCES, Node, answer, new_key, ok, run, said, until, write

__all__ = ["HANSE", "SOURCES", "Node", "answer", "new_key", "ok", "run", "said", "until", "write"]
del sys.argv[1]


def stored_blocks():
    return sum(domain["blocks"] for domain in answer("block", "stat")["domains"])


def processor_seconds_of_commands():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def known_keys(config):
    """Returns the keys that the program lists wherever `config` has the unknown key "x", by the key of that object."""
    complaints = said(run("node", "run", write("probe.json", json.dumps(config))))
    found = re.findall(r"(?:(\w+)(?:\[0\])?\.)?\bx: unknown key; known here: (.*)", complaints)
    return {parent: re.split(", | or ", keys) for parent, keys in found}


def settings_under(keys, place=lambda value: value, path=""):
    """Finds out which of these keys are objects or lists of them, and returns the paths of all settings in them."""
    settings = {path + key for key in keys}
    for wrap in (lambda value: value, lambda value: [value]):
        for key, inner in known_keys(place({key: wrap({"x": 0}) for key in keys})).items():
            settings.remove(path + key)
            settings |= settings_under(inner, lambda value, key=key, wrap=wrap: place({key: wrap(value)}), f"{path}{key}.")
    return settings


def all_settings():
    """Returns the paths of all settings of a node, such as "engines.callers.level"."""
    return settings_under(known_keys({"x": 0})[""])


class Lab(unittest.TestCase):
    """Tests that share one node, which is in the domain "lab" and keeps the topic "news"."""

    settings: dict = {}

    @classmethod
    def setUpClass(cls):
        cls.work = tempfile.mkdtemp()
        cls.addClassCleanup(shutil.rmtree, cls.work)
        cls.addClassCleanup(os.chdir, "/")
        os.chdir(cls.work)
        cls.node = Node("a", allow_private=True, **cls.settings)
        cls.addClassCleanup(lambda: cls.node.stop())
        os.environ["HANSE_SOCKET"] = cls.node.socket
        cls.ticket = cls.node.ready["ticket"]
        new_key("owner.key")
        new_key("news.key")
        ok("domain", "create", "--owner", "owner.key", "--name", "lab", "--introducer", cls.ticket, "--out", "lab.json")
        ok("domain", "publish", "lab.json")
        ok("topic", "create", "--key", "news.key", "--domain", "lab", "--name", "news")
        ok("topic", "keep", "news")

    def setUp(self):
        os.chdir(tempfile.mkdtemp(dir=self.work))

    def shared(self, name):
        return os.path.join(self.work, name)

    def assert_refused(self, pattern, *words, **options):
        result = run(*words, **options)
        self.assertIn(result.returncode, (1, 2), said(result))
        self.assertRegex(said(result), pattern)
        return result

    def assert_harmless_on_a_terminal(self, result):
        self.assertIn(result.returncode, (0, 1, 2), said(result))
        text = (result.stdout + result.stderr).decode()  # strictly UTF-8
        self.assertIsNone(re.search("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e\ufffd]", text), ascii(text))
