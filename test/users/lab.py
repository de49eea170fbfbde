"""What the Python tests of this folder share: a scratch folder, the program, and a node in a domain.

The program's path is the first argument of each test.
"""

import json
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HANSE = os.path.abspath(sys.argv.pop(1))
SOURCES = Path(__file__).resolve().parents[2]


def run(*words, **options):
    """Runs the program. Its input is empty and its output is kept, unless `options` say otherwise."""
    if "input" not in options:
        options.setdefault("stdin", subprocess.DEVNULL)
    options.setdefault("stdout", subprocess.PIPE)
    return subprocess.run([HANSE, *words], stderr=subprocess.PIPE, timeout=300, check=False, **options)


def said(result):
    return os.fsdecode((result.stdout or b"") + result.stderr)


def ok(*words, **options):
    """Runs a command that has to succeed, and returns its output."""
    result = run(*words, **options)
    assert result.returncode == 0, f"{words}: status {result.returncode}: {said(result)}"
    return os.fsdecode(result.stdout).strip()


def answer(*words, **options):
    return json.loads(ok("--json", *words, **options))


def write(name, content):
    """Writes a file that only its owner can read, and returns its name."""
    Path(name).write_bytes(content if isinstance(content, bytes) else os.fsencode(content))
    os.chmod(name, 0o600)
    return name


def new_key(name):
    return answer("id", "new", "--no-passphrase", "--out", name)["identity"]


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


class Node:
    """A running node. Its folder is made at the first start."""

    def __init__(self, folder, **settings):
        self.folder = os.path.abspath(folder)
        if not os.path.exists(folder):
            ok("node", "init", folder, "--no-passphrase")
        config = Path(folder, "config.json")
        if settings:
            config.write_text(json.dumps({**json.loads(config.read_text()), **settings}))
        with open(Path(folder, "log"), "ab") as log:
            self.process = subprocess.Popen([HANSE, "--json", "node", "run", self.folder + "/"],
                                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        line = self.process.stdout.readline()
        assert line, Path(folder, "log").read_bytes()
        self.ready = json.loads(line)
        self.socket = self.ready["control_socket"]

    def stop(self):
        self.process.terminate()
        self.process.communicate()

    def kill(self):
        self.process.kill()
        self.process.communicate()


class Lab(unittest.TestCase):
    """Tests that share one node, which is in the domain "lab" and keeps the topic "news"."""

    settings: dict = {}

    @classmethod
    def setUpClass(cls):
        cls.work = tempfile.mkdtemp()
        cls.addClassCleanup(shutil.rmtree, cls.work)
        cls.addClassCleanup(os.chdir, "/")
        os.chdir(cls.work)
        os.environ.pop("HANSE_PASSPHRASE", None)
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
