#!/usr/bin/env python3
"""Compares the names in the manual with the sources. scripts/reference writes its figures and tables.

A name with an underscore in `backticks` must occur in some source, and an error in errors.md must be one of `errc`.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LAYERS = "crypto", "protocols", "transport", "domains", "actors", "apps"
# The manual's examples and other projects have these names.
FOREIGN = {"ASAN_OPTIONS", "OPENSSL_CONF", "YOUR_BLOCKS", "bad_certificate", "caf_io", "csearch_path", "certificate_unknown", "desk_engine", "detect_leaks",
           "my_engine", "order_number", "remote_spawn", "test_count", "test_greeter", "test_greeter_faults", "third_party",
           "stock_actor", "stock_interface", "stock_types", "publish_local_groups", "remote_group", "spawn_broker", "spawn_client"}


def files_in(*folders):
    return [file for folder in folders for file in (ROOT / folder).rglob("*") if file.is_file() and file.suffix not in (".md", ".pyc")]


def main():
    pages = {str(page.relative_to(ROOT)): re.sub(r"(?s)```.*?```", "", page.read_text()) for page in ROOT.glob("docs/**/*.md")}
    sources = files_in(*LAYERS, "bench", "cmake", "scripts") + [file for file in files_in("test") if file.suffix in (".cpp", ".hpp")]
    words = FOREIGN.union(*(re.findall(r"\w+", file.name + " " + file.read_text(errors="replace")) for file in sources))
    problems, count = [], 0
    for page, text in pages.items():
        names = {name for code in re.findall("`([^`]+)`", text) for name in re.findall(r"\b[A-Za-z]\w*_\w+", code)}
        count += len(names)
        problems += [f"{page} has `{name}`, which no source has" for name in sorted(names - words)]
    codes = re.findall(r"^  (\w+) = \d+,", (ROOT / "crypto/error.hpp").read_text(), re.M)
    for cell in re.findall(r"^\| (`.*?) \|", pages["docs/reference/errors.md"], re.M):
        problems += [f"errors.md has {code}, which is no errc" for code in re.findall(r"\w+", cell) if code not in codes]
    print(*problems, f"names: {count} were compared with the sources", sep="\n")
    return 1 if problems or count < 100 else 0


if __name__ == "__main__":
    sys.exit(main())
