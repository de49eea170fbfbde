#!/usr/bin/env python3
"""Follows docs/guide/tutorial.md with an installed Hanse and three real processes. Usage: weather.py PREFIX CXX

It runs the lines of the blocks marked `sh`. In a block marked `text`, a line `NAME$ COMMAND` starts a program in the terminal NAME,
`NAME> LINE` types a line there, and `NAME:` looks at that terminal. The lines that follow must be what it prints, with `…` for any text.
"""

import queue
import re
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from guides import PAGES, Reader


class Terminal:
    def __init__(self, reader, command):
        self.process = subprocess.Popen(command.split(), cwd=reader.folder, env=reader.env, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        self.lines = queue.Queue()
        threading.Thread(target=lambda: [self.lines.put(line.rstrip("\n")) for line in self.process.stdout], daemon=True).start()

    def type(self, line):
        if line == "(Ctrl-D)":
            self.process.stdin.close()
            assert self.process.wait(60) == 0
        else:
            print(line, file=self.process.stdin, flush=True)

    def expect(self, wanted):
        said = self.lines.get(timeout=120)
        print(said, flush=True)
        assert re.fullmatch(re.escape(wanted).replace("…", ".*"), said), f"the page says: {wanted}"
        return said


def follow(page, reader, terminals):
    capability = ""
    for kind, block in re.findall(r"^```(sh|text)\n(.*?)^```", page, re.S | re.M):
        for line in filter(None, block.splitlines()):
            if kind == "sh":
                reader.enter(line)
            elif prompt := re.fullmatch(r"(oslo|bern|rome)([$>:]) ?(.*)", line):
                name, action, text = prompt.groups()
                print(line, flush=True)
                if action == "$":
                    terminals[name] = Terminal(reader, text)
                elif action == ">":
                    terminals[name].type(text.replace("urn:eris:…", capability))
            elif found := re.search(r"urn:eris:\w+", terminals[name].expect(line)):
                capability = found[0]


def main():
    terminals = {}
    with tempfile.TemporaryDirectory() as folder:
        try:
            follow((PAGES / "tutorial.md").read_text(), Reader(Path(folder), Path(sys.argv[1]).resolve(), sys.argv[2]), terminals)
            for terminal in terminals.values():
                terminal.type("(Ctrl-D)")
        finally:
            for terminal in terminals.values():
                terminal.process.kill()


if __name__ == "__main__":
    main()
