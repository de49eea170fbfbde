"""A host behind a real ssh, for tests that have entered namespaces. It sees neither the test's folder nor the package
hanse. It shares /run with the test, so programs can keep their own books there."""
import os
import shutil
import subprocess
from pathlib import Path

from scenario_kit import ROOT
from shard_kit import ShardCase

HOSTS = "/run/hosts.txt"


class HostCase(ShardCase):
    def setUp(self):
        super().setUp()
        self.mount("-t", "tmpfs", "tmpfs", "/run")
        os.mkdir("/run/sshd")
        self.call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/run/key")
        Path("/run/ssh").write_text("HostName 127.0.0.1\nIdentityFile /run/key\nUserKnownHostsFile /run/known\n"
                                    "StrictHostKeyChecking accept-new\n")
        Path("/run/sshd.conf").write_text("ListenAddress 127.0.0.1\nHostKey /run/key\nAuthorizedKeysFile /run/key.pub\n"
                                          "StrictModes no\nPermitRootLogin yes\nPidFile none\nSetEnv HOME=/run\n")
        script = 'mount -t tmpfs tmpfs "$1" && mount -t tmpfs tmpfs "$2" && exec "$3" -D -e -f /run/sshd.conf'
        self.server = self.start("unshare", "-m", "sh", "-c", script, "sh", self.work, ROOT / "apps/python", shutil.which("sshd"),
                                 stderr=subprocess.PIPE, cwd="/")
        self.assertIn("Server listening", self.server.stderr.readline())
        Path(HOSTS).write_text("sound -F /run/ssh\n")
