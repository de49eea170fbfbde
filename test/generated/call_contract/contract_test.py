"""Tells each seed's story to every host of engines, and checks the outcomes.

Usage: test/cluster/python/run.sh HANSE ../../generated/call_contract/contract_test.py PLUGIN [SEEDS [FIRST]]

The stories run in the simulator. With `processes` in place of SEEDS, it runs the one story that needs real processes.
"""

import collections
import compileall
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import hanse
import checker
import stories


def perform(scenario, folder, platform):
    """Runs a scenario, and returns the finished command. `hanse.sim` would also draw a picture, which triples the time."""
    (folder / "story.json").write_text(json.dumps(scenario))
    (folder / "journal").touch()
    words = [os.path.abspath(os.environ["HANSE_PROGRAM"]), platform, "run", "story.json", "--logs=logs"]
    return subprocess.run(words, cwd=folder, env=os.environ | {"CONTRACT_JOURNAL": str(folder / "journal"), "TMPDIR": str(folder)},
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def keeps_contract(story, plugin, platform):
    """Runs a story, and prints each broken promise with its first evidence. A failure leaves its journal and logs."""
    print(story, flush=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="contract-"))
    scenario = story.scenario(plugin)
    if platform == "cluster":  # a busy machine can take any time
        scenario["steps"][-1] = {"do": "wait_for_event", "event": "played", "timeout_s": 300}
    done = perform(scenario, folder, platform)
    if done.returncode:
        print(f"{done.stdout}  FAILED the scenario; see {folder}")
        return False
    calls = checker.read_journal((folder / "journal").read_text().splitlines())
    logs = "".join(log.read_text() for log in folder.glob("logs/*.log"))
    broken = collections.defaultdict(list)
    for episode, promise, evidence in checker.violations(story, calls, logs):
        broken[episode, promise].append(evidence)
    for batch in story.batches:
        if batch.is_overload:
            print(f"  answers {checker.share_of(batch, calls):.2f} of its capacity in time")
    for (episode, promise), evidence in broken.items():
        print(f"  FAILED {episode}: {promise}; {len(evidence)} times, first {evidence[0]}")
    if broken:
        print(f"  see {folder}")
    else:
        shutil.rmtree(folder)
    return not broken


def main(plugin, seeds=2 * stories.ROUND_SEEDS, first=0):
    plugin = os.path.abspath(plugin)
    if seeds == "processes":
        return keeps_contract(stories.Story(0, stories.Host("Python", "plain"), [stories.unread_socket]), plugin, "cluster")
    return all([keeps_contract(stories.Story(seed, host), plugin, "sim")
                for seed in range(int(first), int(first) + int(seeds)) for host in stories.HOSTS])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as compiled:  # for the many interpreters, because tests write nothing into the sources
        compileall.compile_dir(shutil.copytree(pathlib.Path(hanse.__file__).parent, f"{compiled}/hanse"), quiet=1)
        os.environ["PYTHONPATH"] = compiled
        sys.exit(not main(*sys.argv[1:]))
