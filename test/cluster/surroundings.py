#!/usr/bin/env python3
"""`--hosts` respects the environment and the limits of a host, and names a host that forbids what it needs.
Usage: run.sh HANSE ../surroundings.py HANSE. Skipped (77) without sshd, or unless it can make namespaces."""
import json
import os
from pathlib import Path
from typing import Any

from host_kit import HOSTS, HostCase
from scenario_kit import HANSE, enter_namespaces, main, need
from shard_kit import calls

need("sshd", "ssh", "ssh-keygen", "nsenter")
enter_namespaces()

JUDGE = """import os
def judge(run):
    assert run.calls()
    assert not os.environ.get("SSH_CONNECTION") or os.environ["LD_LIBRARY_PATH"] == "/run/own", os.environ["LD_LIBRARY_PATH"]
"""


def idle_nodes(count: int) -> dict[str, Any]:
    return {"nodes": [{"name": "n", "count": count}], "steps": [{"do": "wait", "duration_ms": 1}]}


class Surroundings(HostCase):
    def setUp(self) -> None:
        super().setUp()
        os.mkdir("/run/shared")
        self.env["TMPDIR"] = "/run/shared"  # the host sees this folder, so nothing is packed

    def restrict_key(self, option: str) -> None:
        key = Path("/run/key.pub")
        key.write_text(f"{option} {key.read_text()}")

    def search(self, scenario: dict[str, Any], shards: int) -> None:
        Path("s.json").write_text(json.dumps(scenario))
        self.call(HANSE, "sim", "search", "s.json", "--seeds", "1", "--listed-faults", "--shards", str(shards), "--hosts", HOSTS)

    def assert_cannot_run(self, reason: str) -> None:
        report = self.run_scenario("cluster", idle_nodes(1), "--hosts", HOSTS, status=1)
        self.assertEqual(report["verdict"], "could_not_run", report["said"])
        self.assertRegex(report["reason"], reason)

    def test_python_in_a_shard_loads_the_libraries_of_its_host(self) -> None:
        self.restrict_key(r'command="LD_LIBRARY_PATH=/run/own exec sh -c \"$SSH_ORIGINAL_COMMAND\""')
        Path("judge.py").write_text(JUDGE)
        scenario = calls()
        scenario["steps"].append({"do": "check_python", "judge": "judge.py:judge"})
        self.search(scenario, 1)

    def test_a_host_takes_more_shards_than_its_sshd_allows_sessions_and_logins(self) -> None:
        self.search(calls(), 36)

    def test_many_hosts_may_share_one_sshd(self) -> None:
        Path(HOSTS).write_text(Path(HOSTS).read_text() * 24)
        self.run_scenario("cluster", idle_nodes(24), "--hosts", HOSTS, "--host-timeout", "60")

    def test_a_host_that_forbids_forwarding_is_named_and_still_runs_shards(self) -> None:
        self.restrict_key("no-port-forwarding")
        self.assert_cannot_run("the host sound forbids forwarding")
        self.search(calls(), 1)

    def test_a_host_that_executes_no_commands_is_named_with_its_answer(self) -> None:
        self.restrict_key('command="echo This account is for backups."')
        self.assert_cannot_run("the host sound .* does not execute .*This account is for backups")

    def test_a_host_that_executes_no_copied_programs_is_named_with_its_folder(self) -> None:
        self.call("nsenter", "-m", "-t", str(self.server.pid), "mount", "-o", "remount,bind,noexec", "/run")
        self.assert_cannot_run("sound: .*forbids executing programs in /run/shared")


main()
