#!/usr/bin/env python3
"""Follows the guides with an installed Hanse, each row of them in an empty folder. Usage: guides.py PREFIX CXX [GUIDE…]

Like a reader, it saves each block after <!-- file: NAME -->, and runs each line of the blocks marked `sh`. In place of a
text such as `hticket1…`, it pastes the last one that a command has printed. A command with the comment `# → TEXT` must print
that text within a while.
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PAGES = Path(__file__).resolve().parents[2] / "docs/guide"
# A guide continues where those before it in its row have ended.
ROWS = [["nodes", "domains", "access-control", "topics", "content", "monitoring", "backups", "group-domains", "keys"],
        ["cluster"], ["simulation"], ["experiments", "shards"], ["testing"], ["plugins"], ["embedding"], ["middleman"], ["examples"], ["composing"],
        ["recall"], ["routing"], ["theory"], ["large-simulations"], ["two-engines"]]
# tutorial.sh, test/sim/consensus, nat.py, spread_test.py, sites.py and weather.py follow these.
ELSEWHERE = {"first-bug", "faulty-replicas", "nat", "objects", "offline", "tutorial"}
PASTED = "hticket1", "hdomain1", "hinvite1", "hengine1", "urn:eris:", "hk1", "hg1"
SERVERS = {"node run": "ready", "dashboard": "http://", "bin/networked_calculator$": "hengine1", "^build/tally": "port ",
           " http stock": "calls as", " python3 shop.py": "ready", "^node website": "ready",
           "bin/operated_node": "ready"}  # and what they print when they serve


def shell_blocks(guide):
    return re.findall(r"^```sh\b.*?\n(.*?)^```", (PAGES / f"{guide}.md").read_text(), re.S | re.M)


class Reader:
    def __init__(self, folder, prefix, compiler):
        (folder / "hanse").symlink_to(prefix)
        self.folder, self.printed, self.jobs = folder, {}, []
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("HANSE_")}
        self.env.update(HOME=str(folder), PATH=f"{prefix}/bin:{os.environ['PATH']}", CXX=compiler, CMAKE_GENERATOR="Ninja",
                        PYTHONPATH=f"{prefix}/lib/python3/dist-packages", XDG_CONFIG_HOME=f"{folder}/.config", no_proxy="127.0.0.1",
                        CXXFLAGS="-Wall -Wextra -Werror -Wno-unused-const-variable")  # CAF defines one for each atom

    def save_files(self, guide):
        for name, text in re.findall(r"<!-- file: (\S+) -->.*?```\w+\n(.*?)```", (PAGES / f"{guide}.md").read_text(), re.S):
            (self.folder / name).write_text(text)

    def enter(self, line):
        wanted = line.partition("# → ")[2]
        line = line.split("  #")[0].strip()
        for start, text in self.printed.items():
            line = line.replace(start + "…", text)
        print("$", line[:150], flush=True)
        if export := re.fullmatch(r"export (\w+)=(\S+)", line):
            self.env[export[1]] = export[2]
            return
        if victim := re.fullmatch(r"kill %\?(\S+)", line):
            [(job, log)] = [(job, log) for job, log in self.jobs if victim[1] in job.args[-1]]
            job.terminate()
            job.communicate()
            self.jobs.remove((job, log))
            return
        greeting = next((text for command, text in SERVERS.items() if re.search(command, line)), "")
        said = self.start(line.rstrip("&"), greeting) if greeting or line.endswith("&") else self.run(line, wanted)
        if folder := re.search(r"&& cd (\S+)$", line):
            self.folder /= folder[1]
        for start in PASTED:
            if found := re.search(rf"\b{start}\w{{40,}}", said):
                self.printed[start] = found[0]
        if trace := re.search(r", trace (\w{32})", said):
            self.printed["5c1e"] = trace[1]
        if port := re.match(r"port (\d+)", said):
            self.printed["PORT"] = port[1]
        if person := re.search(r"id new .* ([A-Z]+)\.key", line):
            self.env[person[1]] = self.printed["hk1"]
        if "node run" in line and "hticket1" in said:
            self.env.setdefault("TICKET2" if "TICKET" in self.env else "TICKET", self.printed["hticket1"])

    def run(self, line, wanted):
        """Tries again if the line names something that is still on its way from another node."""
        for _ in range(50):
            done = subprocess.run(["bash", "-eo", "pipefail", "-c", line], cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
            if wanted in done.stdout and (done.returncode == 0 or "is known here" not in done.stdout):
                break
            time.sleep(0.2)
        assert done.returncode == 0 and wanted in done.stdout, done.stdout
        return done.stdout

    def start(self, line, greeting):
        """Starts a command that goes on, and waits until it has printed its greeting."""
        line, _, redirected = line.partition(" > ")
        log = self.folder / (redirected.strip() or f"job{time.monotonic_ns()}.log")
        with log.open("w") as output:
            job = subprocess.Popen(["bash", "-c", "exec env " + line], cwd=self.folder, env=self.env, stdin=subprocess.PIPE,
                                   stdout=output, stderr=output)
        self.jobs.append((job, log))
        while greeting not in log.read_text():
            assert job.poll() is None, log.read_text()
            time.sleep(0.05)
        return log.read_text()

    def finish(self):
        time.sleep(0.3 if self.jobs else 0)  # for the last job to fail
        failed = [log.read_text() for job, log in self.jobs if job.poll()]
        for job, _ in reversed(self.jobs):
            job.kill()
            job.communicate()
        assert not failed, failed


def main():
    with_commands = {page.stem for page in PAGES.glob("*.md") if shell_blocks(page.stem)}
    assert with_commands - ELSEWHERE == set().union(*ROWS), "each guide with commands needs a row"
    for row in ROWS:
        if sys.argv[3:] and set(row).isdisjoint(sys.argv[3:]):
            continue
        with tempfile.TemporaryDirectory() as folder:
            reader = Reader(Path(folder), Path(sys.argv[1]).resolve(), sys.argv[2])
            try:
                for guide in row:
                    print("---", guide)
                    reader.save_files(guide)
                    for line in "".join(shell_blocks(guide)).splitlines():
                        reader.enter(line)
            finally:
                reader.finish()


if __name__ == "__main__":
    main()
