"""Each snippet of a release's manual still runs. Usage: snippets.py RELEASE TODAY BUILD, the folders of both source trees and of today's build

A snippet that is unchanged is run by today's tests, and one of an example by programs.sh. Of the others, this script runs a whole
Python program, and compiles the release's C++ file with today's headers.
"""
import asyncio
import contextlib
import json
import re
import secrets
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import hanse


def run_program(source):
    names = {"asyncio": asyncio, "hanse": hanse, "secrets": secrets}
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        Path("data.bin").write_bytes(b"the manual's programs put this file")
        exec(source, names)
        asyncio.run(asyncio.wait_for(names["main"](), 120))


def compiles(path: str, source: str, marked: set[str]) -> bool:
    """The files in `marked` are the release's. The helpers of tests are today's, because they use internal names."""
    command = next(unit["command"] for unit in json.loads((build / "compile_commands.json").read_text())
                   if "/released_test.dir/" in unit["command"])
    flags = re.findall(r" (-std=\S+|-[DI]\S+|-isystem \S+)", command)
    with tempfile.TemporaryDirectory() as folder:
        for each in marked:
            Path(folder, each).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(release / each, Path(folder, each))
        Path(folder, path).write_text(source)
        print("compiling:", path, flush=True)
        return subprocess.run([shlex.split(command)[0], "-fsyntax-only", "-w", f"-I{folder}/test", f"-I{(today / path).parent}",
                               f"-I{release}/desk", *shlex.split(" ".join(flags)), "-xc++", Path(folder, path)]).returncode == 0


def homes_of(file):
    """A snippet that today's manual has replaced moves to a file of its own."""
    return [file, file.with_name(f"released_{file.name}")]


release, today, build = map(Path, sys.argv[1:])
marks = {mark for page in [release / "README.md", *release.glob("docs/**/*.md")]
         for mark in re.findall(r"<!-- from: (\S+) (\S+) -->\n```(?:cpp|python)", page.read_text())}
assert marks, "the manual marks its snippets in another way"
changed, to_compile = [], set()
for path, name in sorted(marks):
    snippet = re.search(rf"\[{name}\]\n(.*?)(?://|#) \[{name}\]", (release / path).read_text(), re.DOTALL)[1]
    if path.startswith("apps/examples/") or any(file.exists() and snippet in file.read_text() for file in homes_of(today / path)):
        continue
    if snippet.startswith("async def main("):
        run_program(snippet)
    elif re.search(r"\.[ch]pp", path):
        to_compile.add((path, snippet if path.endswith(".in") else (release / path).read_text()))  # each of these is a whole header
    else:
        changed.append(f"No test runs the snippet '{name}' of {path} as the last release shows it.")
marked = {path for path, _ in marks}
changed += [f"{path} of the last release does not compile." for path, source in sorted(to_compile) if not compiles(path, source, marked)]
if changed:
    sys.exit("\n".join(changed) + "\nKeep the snippet in that file, or in released_NAME beside it. If users must change it, say so in CHANGELOG.md and upgrade_steps.patch.")
print(f"the {len(marks)} snippets still run")
