"""If the stored form differs from that of the last release, its version must be higher. Usage: stored_form.py

The form is read from the sources: the names of tables, the SQL schemas, the kinds of rows, the number of fields in each record of
engines, logs and values, and the pinned encodings of the node's other records.
"""
import re
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RELEASES = dict(re.findall(r"(0\.\d+)\) echo (\w+)", (ROOT / "test/released/releases.bash").read_text()))
LAYERS = ["protocols", "transport", "domains", "actors", "apps/program", "apps/node", "apps/cli"]
RECORDS = ["protocols/turn", "domains/history/topic_log.cpp", "domains/history/internal/log_rows.hpp", "domains/values"]


def text_of(commit, word, paths):
    """Returns the lines with a word, of a commit or of the working tree."""
    return subprocess.run(["git", "-C", ROOT, "grep", "-h", "-e", word, commit or "--untracked", "--", *paths],
                          capture_output=True, text=True, check=False).stdout


def count_of(arguments):
    """Counts the arguments of a call, given the text after its opening bracket."""
    depth, count = 0, 1
    for letter in arguments:
        depth += (letter in "({") - (letter in ")}")
        count += letter == "," and depth == 0
        if depth < 0:
            break
    return count


def form_of(commit):
    records = text_of(commit, "", RECORDS)
    calls = re.finditer(r"\b(?:encode_array|write_array|f)\(", records)
    return {"tables": set(re.findall(r'_table = "(.*?)"', text_of(commit, "_table = ", LAYERS))),
            "schemas": set(re.findall(r'CREATE TABLE [^";]*', text_of(commit, "CREATE TABLE", LAYERS))),
            "kinds of rows": sorted(re.findall(r"\w = '(\w)'", records)),
            "fields": sorted(count_of(records[call.end():call.end() + 2000]) for call in calls),
            "encodings": text_of(commit, "^record/", ["test/formats/hashes.txt"])}


def version_of(commit):
    return int(re.search(r"constexpr int (?:database_)?version = (\d+)", text_of(commit, "version", ["actors/store"]))[1])


def unannounced_changes(old, new):
    before, after = form_of(old), form_of(new)
    assert all(after.values()), f"the sources no longer show a part of the form: {after}"
    return [] if version_of(new) > version_of(old) else [part for part in before if before[part] != after[part]]


class StoredForm(unittest.TestCase):
    def test_a_change_since_the_last_release_has_raised_the_version(self):
        self.assertEqual(unannounced_changes(list(RELEASES.values())[-1], None), [], "raise database::version")

    def test_the_logs_of_0_6_count_as_such_a_change(self):
        self.assertEqual(unannounced_changes(RELEASES["0.5"], RELEASES["0.6"])[:4], ["tables", "schemas", "kinds of rows", "fields"])


if not text_of(RELEASES["0.5"], "version", ["actors/store"]):
    print("skipped: this copy lacks the history of git")
    sys.exit(77)
unittest.main()
