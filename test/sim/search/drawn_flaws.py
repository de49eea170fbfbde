"""Draws a flaw of a program, a judge or a scenario, and a way to look for it. Each output must give the verdict of that flaw.

Usage: test/cluster/python/run.sh HANSE ../../sim/search/drawn_flaws.py HANSE"""
import json
import random
import sys
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import HANSE, Case, main, seeds

PROGRAM = """
import asyncio, ctypes, os, pathlib, sqlite3, time, hanse
folder, peers = pathlib.Path(os.environ["HANSE_NODE_DIRECTORY"]), os.environ["HANSE_PEERS"].split()
{top}
class Engine:
    async def work(self, caller):
        {work}
    {more}
async def main():
    global node, engine
    async with hanse.connect() as node:
        engine = await node.engine("flaw/1.0", name="e")(Engine)
        await engine.serve()
asyncio.run(main())
"""
DATABASE = """
db = sqlite3.connect(folder / "db")
db.executescript("begin; create table if not exists t(k primary key, v); insert or ignore into t values (0, 1), (1, 0); commit")
def move(*between):
    for k, by in (0, -1), (1, 1):
        db.execute("update t set v = v + ? where k = ?", (by, k))
        for step in between: step()
    db.commit()
    return db.execute("select sum(v) from t").fetchone()[0]
"""
FILE = """
file, other = folder / "n", folder / "new"
def save(place):
    found = len(file.read_text()) if file.exists() else 1
    place.write_text("x")
    os.replace(place, file)
    return found
"""
LATE_JOURNAL = """
journal = open(folder / "journal", "a")
def append():
    lines = len((folder / "journal").read_text().split())
    for _ in range(3): (folder / "scratch").write_text("x")
    for line in "ab": print(line, file=journal, flush=True)
    return 1 + lines % 2
"""
OTHER = 'engine.remote(next(p for p in peers if p != os.environ["HANSE_IDENTITY"]), "flaw/1.0")'


@dataclass
class Flaw:
    verdict: str
    text: str = ""  # of the output
    top: str = ""
    work: str = "return 1"
    more: str = ""
    judge: str = ""  # the body of a function that takes `run`
    check: dict = field(default_factory=dict)
    parameters: dict = field(default_factory=dict)
    needs_search: bool = False


FLAWS = {
    "none": Flaw("passed"),
    "parameters": Flaw("passed", work='return hanse.parameters()["one"]', parameters={"one": 1}),
    "an assertion of the engine": Flaw("failed", "as planned", work='assert False, "as planned"'),
    "a wrong answer": Flaw("failed", "answers were wrong", work="return 2"),
    "no answer": Flaw("no_evidence", work="await asyncio.sleep(3600)"),
    "a silent register": Flaw("failed", "although the run has had no fault", work="await asyncio.sleep(3600)",
                              check={"do": "check_history", "protocol": "flaw/1.0", "model": "echo"}),
    "a missing module": Flaw("could_not_run", "no_such_module", top="import no_such_module"),
    "a judge that skips": Flaw("no_evidence", judge="import unittest; raise unittest.SkipTest"),
    "a misspelt field": Flaw("could_not_run", "reslut", judge="assert run.calls()[0].reslut"),
    "a judge that returns False": Flaw("failed", "judge.py:3", judge="if run.calls():\n        return False\n    return True"),
    "randomness from C": Flaw("passed", "is not deterministic", needs_search=True,
                              work='engine.event("drawn", pid=ctypes.CDLL(None).getpid()); return 1'),
    "one commit": Flaw("passed", top=DATABASE, work="return move()", needs_search=True),
    "two commits": Flaw("failed", "writes", top=DATABASE, work="return move(db.commit)", needs_search=True),
    "two commits in a script": Flaw("failed", "writes", top=DATABASE, needs_search=True,
                                    work='db.executescript("update t set v = v - 1 where k = 0; update t set v = v + 1 where k = 1"); return move()'),
    "two lines late in a handler": Flaw("failed", "writes", top=LATE_JOURNAL, work="return append()", needs_search=True),
    "a file that is replaced": Flaw("passed", top=FILE, work="return save(other)", needs_search=True),
    "a file that is overwritten": Flaw("failed", "writes", top=FILE, work="return save(file)", needs_search=True),
    "the clock of another node": Flaw("failed", "answers were wrong", more="def now(self, caller): return time.monotonic()",
                                      work=f"return int(abs(await {OTHER}.now() - time.monotonic()) < 5)"),
    "a lease without a margin": Flaw(
        "failed", "clock_drift", needs_search=True, top="life = os.urandom(8)",
        more="def now(self, caller): return [life, time.monotonic()]",
        work=f"start = time.monotonic(); first, a = await {OTHER}.now(); await asyncio.sleep(0.35); last, b = await {OTHER}.now(); "
             "return int(first != last or b - a <= time.monotonic() - start + 0.001)"),
    "a message that is older than its timeout": Flaw(
        "failed", "delay", needs_search=True, top="life, sent, seen = os.urandom(8), [0], {}",
        more="def tick(self, caller, life, n):\n        seen[life] = max(seen.get(life, 0), n)\n        assert n > seen[life] - 4",
        work=f"sent[0] += 1; await {OTHER}.tick(life, sent[0]); return 1"),
}
JUNIT = {"passed": [], "failed": ["failure"], "no_evidence": ["error"], "could_not_run": ["error"]}


def write_scenario(flaw, draw):
    Path("e.py").write_text(PROGRAM.format(**vars(flaw)))
    Path("judge.py").write_text(f"def judge(run):\n    {flaw.judge}\n")
    engine = {"name": "e", "command": ["python3", "e.py"]} | ({"parameters": flaw.parameters} if flaw.parameters else {})
    steps = [{"do": "add"},
             {"do": "load", "from": ["n"], "to": "./e", "protocol": "flaw/1.0", "body": ["work"], "expect": [1],
              "per_second": draw.choice([5, 8]), "seconds": 2, "call_timeout_ms": 400, "failed_max": 1000}]
    steps += [flaw.check] * bool(flaw.check) + [{"do": "check_python", "judge": "judge.py:judge"}] * bool(flaw.judge)
    Path("s.json").write_text(json.dumps({"nodes": [{"name": "n", "count": 2, "engines": [engine]}], "steps": steps}))


class Flaws(Case):
    def judge(self, flaw, draw):
        write_scenario(flaw, draw)
        if draw.random() < 0.5:
            self.env["PYTHONOPTIMIZE"] = "1"
        first = str(draw.randrange(1, 1000))
        is_search = flaw.needs_search or draw.random() < 0.5
        runs = "400" if flaw.verdict == "failed" else "12" if flaw.top else "2"
        words = ["search", "s.json", "--from-seed", first, "--seeds", runs] if is_search else ["run", "s.json", "--seed", first]
        said = self.call(HANSE, "--json", "sim", *words, "--junit", "junit.xml", status=int(flaw.verdict != "passed"))
        report = json.JSONDecoder().raw_decode(said, said.index("{\n"))[0]
        self.assertEqual(report["verdict"], flaw.verdict, said)
        self.assertIn(flaw.text, said)
        problems = {part.tag for part in ElementTree.parse("junit.xml").iter() if part.tag in ("failure", "error")}
        self.assertEqual(sorted(problems), JUNIT[flaw.verdict])
        if failure := report.get("failure"):
            if flaw.text == "delay":
                self.assertRegex(Path(failure["picture"]).read_text(), r"\(sent at \d+ ms\)")
            given = ["--seed", str(failure["seed"])] * draw.randrange(2)
            self.assertIn("FAILED", self.call(HANSE, "sim", "run", failure["file"], *given, status=1))


for seed in seeds(1):
    for name, drawn in FLAWS.items():
        setattr(Flaws, f"test_{name.replace(' ', '_')}_seed_{seed}",
                lambda self, flaw=drawn, start=f"{name} {seed}": self.judge(flaw, random.Random(start)))
main()
