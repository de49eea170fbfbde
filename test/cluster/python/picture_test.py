"""The picture of a run with an engine in Python. Usage: run.sh HANSE picture_test.py"""

import os
import pathlib
import sys
import tempfile
import unittest

from hanse import sim

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
from picture_kit import in_browser, trace_of

os.environ["HANSE_PROGRAM"] = os.path.abspath(os.environ["HANSE_PROGRAM"])
os.environ["PATH"] = os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]])
MARKUP = "</script><img src=x onerror=console.log(1)>@SCRIPTS@"
BODIES = [["append", 3, {"entries": [[1, "a"], [2, "b"]]}, {"first": [1, "a"]}], ["put", MARKUP, MARKUP, 1], ["put", "__proto__", "x", 1],
          ["put", "text", "é", 5000], ["put", "list", [7], 1000], ["put", "both", ["x" * 200], 30], ["pay", "alice", 5], ["pay", "alice", 2],
          ["erase", "term"], ["fill", 250]]


class Picture(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        engines = [{"name": "shelf", "command": ["python3", str(HERE / "pictured_engine.py")]}]
        calls = [{"do": "call", "from": "client", "to": "server/shelf", "protocol": "shelf/1.0", "body": body} for body in BODIES]
        scenario = {"nodes": [{"name": "client"}, {"name": "server", "engines": engines}], "steps": [{"do": "add"}, *calls]}
        cls.page = sim.run(scenario, out=cls.enterClassContext(tempfile.TemporaryDirectory())).picture
        moments = trace_of(cls.page)["moments"]
        cls.sent = [m["text"] for m in moments if m["what"] == "sent"]
        cls.commits = [m for m in moments if m["what"] == "store"]
        cls.changes = [change for m in cls.commits for change in m["changes"]]

    def test_arguments_and_results_have_the_names_of_their_declarations(self):
        self.assertIn('append(term: 3, batch: {entries: [{term: 1, key: "a"}, {term: 2, key: "b"}]}, '
                      'by_name: {first: {term: 1, key: "a"}}) shelf/1.0', self.sent)
        self.assertIn("reply to append: term: 3, is_taken: true shelf/1.0", self.sent)

    def test_commits_show_values_objects_and_erased_keys(self):
        for change in (["term", None, "3"], ["owner", None, "@server"], ["term", "3", None],
                       ['object "alice"', "{balance: 5}", "{balance: 7}"]):
            self.assertIn(change, self.changes)

    def test_what_is_too_large_says_that_it_is_cut(self):
        values = {key: after for key, _, after in self.changes}
        self.assertRegex(values["text"], r'^"é{128}"… \(cut; 9.8 KiB\)$')
        self.assertRegex(values["list"], r"^\[(7, ){32}… \(cut; 1000 items\)\]$")
        self.assertRegex(values["both"], r"^.{2000}… \(cut; 5.9 KiB in all\)$")
        self.assertEqual((len(self.commits[-1]["changes"]), self.commits[-1]["cut"]), (200, 50))

    def test_a_browser_shows_markup_as_text_and_says_what_it_leaves_out(self):
        notes, rows, images = in_browser(self.page, """
            press("End");
            const notes = says("stores");
            while (!says("detail").includes("term erased")) press("ArrowUp");
            return [notes, shownStores(), all("img").length];""")
        self.assertRegex(notes, r"\d+ more keys are not shown.*too large for this page")
        self.assertIn([MARKUP, f'"{MARKUP}"'], rows)
        self.assertIn(["__proto__", '"x"'], rows)
        self.assertEqual(images, 0)


if __name__ == "__main__":
    unittest.main()
