"""Each snippet of a release's manual still runs. Usage: snippets.py RELEASE TODAY, the folders of both source trees

A snippet that is unchanged is run by today's tests, and one of an example by programs.sh. A whole Python program is run here.
"""
import asyncio
import contextlib
import re
import secrets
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


def homes_of(file):
    """A snippet that today's manual has replaced moves to a file of its own."""
    return [file, file.with_name(f"released_{file.name}")]


release, today = map(Path, sys.argv[1:])
marks = {mark for page in [release / "README.md", *release.glob("docs/**/*.md")]
         for mark in re.findall(r"<!-- from: (\S+) (\S+) -->\n```(?:cpp|python)", page.read_text())}
assert marks, "the manual marks its snippets in another way"
changed = []
for path, name in sorted(marks):
    snippet = re.search(rf"\[{name}\]\n(.*?)(?://|#) \[{name}\]", (release / path).read_text(), re.DOTALL)[1]
    if path.startswith("apps/examples/") or any(file.exists() and snippet in file.read_text() for file in homes_of(today / path)):
        continue
    if snippet.startswith("async def main("):
        run_program(snippet)
    else:
        changed.append(f"No test runs the snippet '{name}' of {path} as the last release shows it.")
if changed:
    sys.exit("\n".join(changed) + "\nKeep it in that file, or in released_NAME beside it. If users must change it, say so in CHANGELOG.md and upgrade_steps.patch.")
print(f"the {len(marks)} snippets still run")
