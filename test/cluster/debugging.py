#!/usr/bin/env python3
"""A plug-in can be debugged as usual. Usage: debugging.py HANSE TELLER.so INCLUDE_DIRECTORY…"""
import shutil
import sys
from pathlib import Path
from typing import Any

from scenario_kit import ROOT, Case, main

TELLER, *INCLUDES = (str(Path(word).resolve()) for word in sys.argv[2:])
del sys.argv[2:]


def ordering(what: str, plugin: str) -> dict[str, Any]:
    return {"defaults": {"config": {"plugins": [plugin]}, "engines": [{"name": name, "type": "teller"} for name in ("first", "second")]},
            "nodes": [{"name": "node", "count": 2}],
            "steps": [{"do": "add"}, {"do": "wait", "duration_ms": 5000},
                      {"do": "call", "from": "node1", "to": "node2/second", "protocol": "teller/1.0", "body": [what, "first"], "expect": ["told"]}]}


class Debugging(Case):
    def build(self, compiler: str, *flags: str) -> str:
        if not shutil.which(compiler):
            self.skipTest(f"{compiler} is not installed")
        self.call(compiler, "-std=c++23", "-shared", "-fPIC", *flags, *(f"-isystem{folder}" for folder in INCLUDES),
                  ROOT / "test/cluster/teller_plugin.cpp", "-o", "built.so")
        return str(Path("built.so").resolve())

    def test_a_crash_names_its_node_time_and_engine(self) -> None:
        report = self.run_scenario("sim", ordering("crash", TELLER), status=1)
        self.assertRegex(report["reason"], r"^the process died: Segmentation fault, on the node node2 at 5\d\d\d ms, in the engine second$")

    def test_a_plugin_of_clang_runs(self) -> None:
        self.run_scenario("sim", ordering("local", self.build("clang++-22")))

    def test_a_plugin_of_gcc_runs_with_address_sanitizer_if_its_runtime_is_preloaded(self) -> None:
        plugin = self.build("g++", "-g1", "-fsanitize=address")
        self.env["ASAN_OPTIONS"] = "detect_leaks=0"
        self.refused("LD_PRELOAD", ordering("local", plugin))
        self.env["LD_PRELOAD"] = self.call("g++", "-print-file-name=libasan.so").strip()
        for runner in "sim", "cluster":
            self.run_scenario(runner, ordering("local", plugin))
        report = self.run_scenario("sim", ordering("overflow", plugin), status=1)
        self.assertRegex(report["said"], r"(?s)heap-buffer-overflow.*teller_plugin\.cpp:\d+")
        self.assertIn("in the engine second", report["reason"])


if __name__ == "__main__":
    main()
