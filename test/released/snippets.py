"""Each snippet of a release's manual still stands in the file that today's tests run, or in an example, which programs.sh runs.

Usage: snippets.py RELEASE TODAY, the folders of both source trees
"""
import re
import sys
from pathlib import Path

release, today = map(Path, sys.argv[1:])
marks = {mark for page in [release / "README.md", *release.glob("docs/**/*.md")]
         for mark in re.findall(r"<!-- from: (\S+) (\S+) -->\n```(?:cpp|python)", page.read_text())}
assert marks, "the manual marks its snippets in another way"
changed = []
for path, name in sorted(marks):
    snippet = re.search(rf"\[{name}\]\n(.*?)(?://|#) \[{name}\]", (release / path).read_text(), re.DOTALL)[1]
    if not path.startswith("apps/examples/") and not ((today / path).exists() and snippet in (today / path).read_text()):
        changed.append(f"No test runs the snippet '{name}' of {path} as the last release shows it.")
if changed:
    sys.exit("\n".join(changed) + "\nKeep it in that file. If users must change it, say so in CHANGELOG.md and upgrade_steps.patch.")
print(f"the {len(marks)} snippets are still run")
