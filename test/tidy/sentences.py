#!/usr/bin/env python3
"""Checks that no line of Markdown prose has two sentences, so that a diff shows which sentence has changed."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = "actors", "apps", "bench", "crypto", "docs", "domains", "protocols", "test", "transport"
CODE_BLOCK = re.compile(r"(?ms)^ *```.*?^ *```$")
NOT_PROSE = re.compile(r'^ *[|#].*|^ *\d+\.|`.*?`|\[.*?\]|".*?"|<!--.*?-->|\b(e\.g|i\.e|vs|et al)\.')
BOUNDARY = re.compile(r"[.?!][)*]* +[*(]*[A-Z]")

pages = [*ROOT.glob("*.md"), *(page for folder in FOLDERS for page in (ROOT / folder).rglob("*.md"))]
problems = [f"{page.relative_to(ROOT)}: put each sentence on a line of its own: {line}" for page in pages
            for line in CODE_BLOCK.sub("", page.read_text(encoding="utf-8")).splitlines() if BOUNDARY.search(NOT_PROSE.sub("X", line))]
if problems:
    sys.exit("\n".join(problems))
print(f"sentences: {len(pages)} pages have one on each line")
