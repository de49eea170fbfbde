#!/usr/bin/env python3
"""Input of extreme shapes needs little time and memory, units work everywhere, and problems name their own file.

Usage: readers.py HANSE. With HANSE_FULL_SIZE=1, each reader gets as much as it allows, up to 16 MiB. That takes minutes.
"""
import json
import os
import resource
import socket
import subprocess
from pathlib import Path
from unittest import skipIf

from scenario_kit import HANSE, Case, main

PROGRAM = Path(HANSE).read_bytes()
HAS_SANITIZER = b"__asan_handle_no_return" in PROGRAM or b"__tsan_init" in PROGRAM  # they reserve terabytes
LONG_KEY = "k" * 20_000
MIB = 1 << 20
# The command that reads f.json, and how many bytes it allows.
FILE_READERS = [("node check n", MIB), ("sim run f.json", 64 * MIB), ("domain show f.json", MIB), ("id show f.json", MIB), ("verify f.json", 64 * MIB),
                ("engine fits ./f.json ./f.json", MIB), ("sim check f.json --model register", 1024 * MIB), ("sim compare s.json ./f.json", 64 * MIB),
                ("--socket a/data/control.sock engine import f.json", 64 << 10),
                ("--socket a/data/control.sock send a/e --protocol echo/1.0 --body @f.json", 16 * MIB)]


def cap_memory(size_max=100 * MIB):
    if not HAS_SANITIZER:
        resource.setrlimit(resource.RLIMIT_DATA, (size_max, size_max))


def extreme_shapes(size):
    """Returns texts of at most `size` bytes, by name."""
    def filled(head, item, tail=""):
        return head + item * ((size - len(head) - len(tail)) // len(item)) + tail

    def numbered(head, item, tail):
        return head + ",".join(item % i for i in range((size - len(head) - len(tail)) // (len(item % 10**7) + 1))) + tail

    half = "k" * (size // 2)
    return {"a long key above many values": filled('{"' + half + '":[', "1,\n", "1]}"),
            "many keys": numbered("{", '"%x":1', "}"),
            "many empty objects": filled('{"nodes":[', "{},", "{}]}"),
            "many deep lists": filled("[", "[" * 30 + "]" * 30 + ",", "1]"),
            "a long number": filled("[", "9", "]"),
            "a long quantity": filled('{"duration_ms":"', "1s", '"}'),
            "many escapes": filled('["', "\\udc80", '"]'),
            "open lists": filled("", "["),
            "open objects": filled("", '{"a":'),
            "open comments": filled("{", "/* "),
            "an open text": filled('{"', '\\"'),
            "open variables": filled('{"name":"', "${", '"}'),
            "a long variable that is used often": filled('{"set":{"v":"' + half + '"},"name":"', "${v}", '"}'),
            "many unknown variables": filled(numbered('{"name":"' + "${x}" * (size // 8) + '","set":{', '"%x":1', "}"), " ", "}"),
            "many empty lines": filled("", "\n"),
            "many tags of EDN": filled("", "#a "),
            "many events of EDN": numbered("[", "{:process %d :type :invoke :f :read}", "{}]")}


def peak_mebibytes(process):
    return int(Path(f"/proc/{process.pid}/status").read_text().partition("VmHWM:")[2].split()[0]) >> 10


class Readers(Case):
    def refusal(self, text, command=("node", "run")):
        Path("f.json").write_text(text)
        return self.call(HANSE, *command, "f.json", status=1, preexec_fn=cap_memory)

    def test_lines_of_extreme_shapes_are_refused_and_the_node_goes_on(self):
        node = self.node("a")
        before = peak_mebibytes(node)
        shapes = [({LONG_KEY: [1] * 20_000}, "unknown key"), ({"x": [{}] * 20_000}, "unknown key"),
                  ({f"k{i}": 1 for i in range(20_000)}, "there are more problems")]
        lines = [(json.dumps({"command": "status", **shape}), words) for shape, words in shapes]
        with socket.socket(socket.AF_UNIX) as client, client.makefile("rw") as stream:
            client.connect("a/data/client.sock")
            for line, words in [*lines, ("[" * 100_000, "nested deeper")]:
                print(line, file=stream, flush=True)
                answer = stream.readline()
                self.assertIn(words, answer)
                self.assertLess(len(answer), 20_000)
        self.assertTrue(peak_mebibytes(node) - before < 30 or HAS_SANITIZER)
        self.assertTrue(self.echoes("a", "a"))

    def test_every_reader_of_files_takes_time_and_memory_in_proportion_to_its_input(self):
        self.node("a")
        Path("s.json").write_text('{"nodes": [{"name": "n"}], "unknown": 1}')
        os.mkdir("n")
        os.symlink("../f.json", "n/config.json")
        for command, size_max in FILE_READERS:
            size = min(size_max, 16 * MIB if os.environ.get("HANSE_FULL_SIZE") else 96 << 10)

            def cap(size=size):
                cap_memory(100 * MIB + 128 * size)
                resource.setrlimit(resource.RLIMIT_CPU, (3 + 10 * size // MIB,) * 2)

            for shape, text in extreme_shapes(size).items():
                with self.subTest(command=command, shape=shape):
                    Path("f.json").write_text(text)
                    done = subprocess.run([HANSE, *command.split()], capture_output=True, check=False, preexec_fn=cap)
                    self.assertIn(done.returncode, (0, 1, 2), done.stderr[-300:])
                    self.assertNotIn(b"bad_alloc", done.stderr)
                    self.assertLess(len(done.stdout + done.stderr), 4 * size)
        self.assertTrue(self.echoes("a", "a"))

    def test_a_file_beyond_the_size_limit_is_refused_unread(self):
        Path("s.json").write_text('{"nodes": [{"name": "n"}]}')
        for command, size_max in FILE_READERS:
            if command.startswith("sim"):
                with open("f.json", "w") as file:
                    file.truncate(size_max + 1)
                self.assertIn(f"larger than {size_max} bytes", self.call(HANSE, *command.split(), status=1, preexec_fn=lambda: cap_memory(50 * MIB)))

    @skipIf(HAS_SANITIZER, "the memory cannot be capped")
    def test_a_file_that_does_not_fit_into_the_memory_is_refused(self):
        Path("s.json").write_text('{"nodes": [{"name": "n"}]}')
        Path("f.json").write_text('{"x":"' + "x" * (20 * MIB) + '"}')
        for command in "sim check /dev/zero --model map", "sim compare s.json f.json":
            self.assertIn("too large for the memory", self.call(HANSE, *command.split(), status=1, preexec_fn=lambda: cap_memory(60 * MIB)))

    def test_the_letter_case_of_json_in_a_name_does_not_matter(self):
        Path("s.json").write_text('{"nodes": [{"name": "n", "count": 2}], "duration_ms": 100}')
        Path("CHANGE.JSON").write_text('{\n"unknown": 1}')
        self.assertIn("CHANGE.JSON:2: unknown", self.call(HANSE, "sim", "compare", "s.json", "CHANGE.JSON", status=1))
        self.assertIn("is not what", self.call(HANSE, "engine", "describe", "CHANGE.JSON", status=1))
        self.call(HANSE, "sim", "run", "s.json", "--trace", "trace.Json", status=None)
        json.loads(Path("trace.Json").read_text())

    def test_a_hosts_file_takes_quoted_words(self):
        Path("ssh").write_text('#!/bin/sh\nprintf "<%s>" "$@" >>"$0.words"; exit 255')
        Path("ssh").chmod(0o755)
        self.env["PATH"] = f"{self.work}:{self.env['PATH']}"
        Path("s.json").write_text('{"nodes": [{"name": "n"}], "steps": []}')
        command = HANSE, "cluster", "run", "s.json", "--hosts", "hosts.txt"
        Path("hosts.txt").write_text("""lab -i "my #1 key" -o ProxyCommand='nc "%h" 22' # Bob's\n""")
        self.call(*command, status=1)
        self.assertIn('<-i><my #1 key><-o><ProxyCommand=nc "%h" 22><lab>', Path("ssh.words").read_text())
        Path("hosts.txt").write_text('\nlab -i "my key\n')
        self.assertIn("hosts.txt:2: the quotation mark", self.call(*command, status=1))

    def test_a_long_key_is_not_repeated_for_each_value_below_it(self):
        self.assertIn("unknown key", self.refusal(json.dumps({LONG_KEY: [1] * 20_000}, indent=0)))
        self.assertIn("unknown key", self.refusal(json.dumps({LONG_KEY: [1] * 20_000}, indent=0), ("sim", "run")))
        engine = {"name": "e", "type": "echo", "handler_callers": {LONG_KEY: {"identities": [1] * 20_000}}}
        self.assertIn("there are more problems", self.refusal(json.dumps({"engines": [engine]})))

    def test_a_comment_without_an_end_is_named_at_its_beginning(self):
        self.assertIn("f.json:2: not valid JSON: a comment begins here", self.refusal("{\n" + "/* \n" * 200_000))

    def test_units_in_ranges_and_lists_mean_the_same_as_numbers(self):
        def trace(ms, kib):
            scenario = {"nodes": [{"name": "n", "count": 2}], "duration_ms": 1000, "links": [{"latency_ms": [10, ms(20)]}],
                        "faults": [{"do": "crash", "at_ms": [ms(500)], "length_ms": ms(100)}],
                        "workload": [{"per_minute": 300, "body_bytes": kib(1)}]}
            (line,) = [line for line in self.run_scenario("sim", scenario)["said"].splitlines() if line.startswith("trace hash")]
            return line

        self.assertEqual(trace(lambda n: f"{n / 1000}s", lambda n: f"{n}KiB"), trace(lambda n: n, lambda n: n * 1024))
        self.refused("a time may have a unit", {"nodes": [{"name": "n"}], "links": [{"latency_ms": "1KiB"}]})

    def test_every_key_that_names_a_time_or_a_size_takes_a_unit(self):
        def keys_in(schema):
            if isinstance(schema, dict):
                yield from schema.get("properties", {}).items()
            for inner in schema.values() if isinstance(schema, dict) else schema if isinstance(schema, list) else ():
                yield from keys_in(inner)

        keys = [key for command in ("node", "cluster") for key in keys_in(json.loads(self.call(HANSE, command, "schema")))
                if key[0].endswith(("_us", "_ms", "_s", "seconds", "minutes", "hours", "days", "bytes"))]
        self.assertGreater(len(keys), 30)
        self.assertEqual({name for name, form in keys if form.get("items", form).get("pattern") == r"^\$\{.+\}$"}, set())

    def test_options_take_units_whatever_they_count(self):
        self.call(HANSE, "domain", "psk", "--out", "lab.psk")
        self.assertIn("48 more hours", self.call(HANSE, "domain", "psk", "--rotate", "lab.psk", "--overlap-hours", "2d"))
        for command, refusal in (("sim soak --minutes 10w", "100800"), ("sim compare s.json --interval-ms 2h", "7200000"),
                                 ("node run --clock-ahead=-2d", "-172800000")):
            self.assertIn(f"{refusal} not in range", self.call(HANSE, *command.split(), status=2))

    def test_a_scenario_finds_the_program_beside_it_from_any_folder(self):
        Path("lab").mkdir()
        Path("lab/exits.py").write_text("raise SystemExit(42)")
        Path("lab/s.json").write_text(json.dumps({
            "nodes": [{"name": "n", "engines": [{"name": "e", "command": ["python3", "exits.py"]}]}], "steps": []}))
        self.assertIn("exited with status 42", self.call(HANSE, "cluster", "run", "lab/s.json", status=1))

    def test_a_problem_of_a_variant_is_placed_in_the_file_that_has_it(self):
        Path("s.json").write_text('{"nodes": [{"name": "n", "count": 2}],\n"duration_ms": -1}')
        Path("change.json").write_text('{\n\n"links": [\n{"latency_ms": "soon"}]}')
        said = self.call(HANSE, "sim", "compare", "s.json", "change.json", status=1)
        self.assertIn("s.json:2: duration_ms: expected", said)
        self.assertIn("change.json:4: links[0].latency_ms: expected", said)

    def test_the_schemas_allow_comments_and_trailing_commas(self):
        for command in ("node", "cluster"):
            schema = json.loads(self.call(HANSE, command, "schema"))
            self.assertEqual((schema["allowComments"], schema["allowTrailingCommas"]), (True, True))


if __name__ == "__main__":
    main()
