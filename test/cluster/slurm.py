#!/usr/bin/env python3
"""A scenario and the shards of a search in jobs of a real Slurm with two compute nodes, where ssh does not work. Usage: slurm.py HANSE.
Skipped (77) without Slurm (apt: slurmctld slurmd slurm-client munge), or unless it can make namespaces."""
import json
import os
import socket
import subprocess
from pathlib import Path

from scenario_kit import ECHO, HANSE, enter_namespaces, main, need, snippets
from shard_kit import ShardCase, calls, finding, runs_in

need("munged", "slurmctld", "slurmd", "salloc")
enter_namespaces()

CONFIGURATION = """ClusterName=test
SlurmctldHost={host}(127.0.0.1)
SlurmUser=root
AuthInfo=socket={work}/munge.sock
StateSaveLocation={work}/state
SlurmdSpoolDir={work}/spool-%n
SlurmctldPidFile={work}/slurmctld.pid
SlurmdPidFile={work}/%n.pid
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SchedulerParameters=batch_sched_delay=0
SlurmdParameters=config_overrides
NodeName=c1 NodeAddr=10.9.0.1 Port=7001 CPUs=1
NodeName=c2 NodeAddr=10.9.0.2 Port=7002 CPUs=1
PartitionName=all Nodes=c1,c2 Default=YES
"""


class Slurm(ShardCase):
    def setUp(self):
        super().setUp()
        self.work.chmod(0o755)
        host = socket.gethostname()
        Path("hosts").write_text(f"127.0.0.1 localhost {host}\n10.9.0.1 c1\n10.9.0.2 c2\n")
        self.mount("--bind", "hosts", "/etc/hosts")
        Path("slurm.conf").write_text(CONFIGURATION.format(host=host.split(".")[0], work=self.work))
        Path("munge.key").touch(0o600)
        Path("munge.key").write_bytes(os.urandom(128))
        for folder in ("state", "tmp"):
            Path(folder).mkdir()
        self.env.update(SLURM_CONF=f"{self.work}/slurm.conf", TMPDIR=f"{self.work}/tmp")
        for i in (1, 2):
            self.call("ip", "address", "replace", f"10.9.0.{i}/32", "dev", "lo")
        log = {"stdout": self.enterContext(open("slurm.log", "w", encoding="utf-8")), "stderr": subprocess.STDOUT}
        self.start("munged", "--foreground", *(f"--{option}={self.work}/munge.{ending}" for option, ending in (
            ("socket", "sock"), ("key-file", "key"), ("pid-file", "pid"), ("seed-file", "seed"))), **log)
        self.until(Path("munge.sock").exists)
        self.addCleanup(self.stop, self.start("slurmctld", "-D", **log))
        self.daemons = [  # each compute node has a /tmp of its own
            self.start("unshare", "-m", "sh", "-c", 'mount -t tmpfs tmpfs "$TMPDIR" && exec slurmd -D -N "$0"', name, **log)
            for name in ("c1", "c2")]
        for daemon in self.daemons:
            self.addCleanup(self.stop, daemon)
        self.until(lambda: self.call("sinfo", "-h", "-o", "%D %t", status=None) == "2 idle\n")

    @staticmethod
    def stop(daemon):
        daemon.terminate()
        daemon.wait()

    def test_nodes_start_by_srun_and_leave_nothing_behind(self):
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "a"}, {"name": "b", "engines": ECHO}], "steps": [
            {"do": "add"},
            {"do": "load", "from": ["a"], "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "per_second": 20, "seconds": 1},
            {"do": "domain_create", "domain": "lab", "psk": True, "introducers": ["a"]},
            {"do": "domain_join", "domain": "lab", "nodes": ["a", "b"]},
            {"do": "content_put", "content": "c", "domain": "lab", "node": "a"},
            {"do": "content_get", "content": "c", "node": "b"},
            {"do": "assert", "node": "a", "of": "peers", "value": "/peers/0/connected", "equals": True},
            {"do": "kill", "node": "b"}, {"do": "restart", "node": "b"},
            {"do": "call", "from": "a", "to": "b/e", "protocol": "echo/1.0", "body": ["x"], "reliable": True}]}))
        self.call("salloc", "-N2", HANSE, "cluster", "run", "s.json", "--hosts", "slurm", "--report", "report.json")
        report = json.loads(Path("report.json").read_text())
        self.assertEqual(report["checked"], {"calls": 21, "files": 1, "assertions": 1})
        self.assertEqual(report["faults"], {"crash": 1})
        for daemon in self.daemons:
            self.assertEqual(os.listdir(f"/proc/{daemon.pid}/root/{self.work}/tmp"), [])

    def test_a_job_array_finds_what_the_search_finds_alone_although_a_shard_is_killed(self):
        Path("servers.json").write_text(json.dumps(calls(failed_max=6)))
        alone = self.summary("search", "servers.json", "--seeds", "200", "--out", "alone", status=1)
        script, commands, again = snippets("shards", "bash")[:3]
        Path("search.sbatch").write_text(script.replace("--minutes 60", "--seeds 200"))
        with self.holding_back("results/shard-0-of-4.json"):
            submit = self.start("sh", "-c", commands.splitlines()[0].replace("--wait", "--parsable"), stdout=subprocess.PIPE)
            job = submit.communicate()[0].strip()
        self.call("scancel", "--signal=KILL", f"{job}_0")
        self.until(lambda: self.call("squeue", "-h") == "")
        Path("results/shard-0-of-4.json").unlink()
        self.assertIn("missing shards: 0", self.call("sh", "-c", commands.splitlines()[1], status=1))
        finished = runs_in("results/shard-0-of-4.jsonl")
        self.call("sh", "-c", again.replace("=2", "=0"), status=1)
        self.assertIn(f"after {finished} finished runs", "".join(log.read_text() for log in Path().glob("slurm-*_0.out")))
        merged = self.summary("merge", "results", status=1)
        self.assertEqual((merged["missing_shards"], finding(merged)), ([], finding(alone)))

    def test_the_shards_of_a_search_start_by_srun(self):
        Path("s.json").write_text(json.dumps(calls()))
        self.assertIn("s: 4 seeds", self.call("salloc", "-N2", HANSE, "sim", "search", "s.json", "--seeds", "2", "--hosts", "slurm"))


main()
