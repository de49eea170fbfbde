#!/usr/bin/env python3
"""A node works under the restrictions of the files that we ship, and says what a stricter system refuses.

Usage: restrictions.py HANSE. Skipped (77) unless it can make namespaces; a case is skipped without its tool.
"""
import ctypes
import ctypes.util
import errno
import json
import os
import re
import resource
import shutil
import socket
import subprocess
import traceback
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any
from unittest import skipUnless

from scenario_kit import ECHO, HANSE, ROOT, Case, enter_namespaces, main, snippets

enter_namespaces()
DEPLOY = ROOT / "apps/deploy"
HOME = Path("/var/lib/hanse")
PROGRAM = "/var/lib/bin/hanse"  # where every user finds it
USER = 4711
SECCOMP = ctypes.util.find_library("seccomp")
CLONE_NEWNS, PR_SET_NO_NEW_PRIVS = 0x20000, 38
LIBC = ctypes.CDLL(None)


def refuse_calls(name: bytes, first_arguments: Iterable[int | None], failure: int) -> None:
    """Lets a system call fail for these first arguments, as systemd does. None stands for all."""
    seccomp = ctypes.CDLL(SECCOMP)
    seccomp.seccomp_init.restype = ctypes.c_void_p
    allow, fail, equals = 0x7FFF0000, 0x50000 | failure, 4 << 32
    rules = ctypes.c_void_p(seccomp.seccomp_init(allow))
    for value in first_arguments:
        condition = (ctypes.c_uint64 * 3)(equals, value or 0, 0)
        assert seccomp.seccomp_rule_add_array(rules, fail, seccomp.seccomp_syscall_resolve_name(name), int(value is not None), condition) == 0
    assert seccomp.seccomp_load(rules) == 0


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def become_user(groups: Iterable[int] = ()) -> None:
    os.setgroups(list(groups))
    os.setgid(USER)
    os.setuid(USER)


def settings_of_unit() -> dict[str, str]:
    return dict(re.findall(r"^(\w+)=(.*)", (DEPLOY / "hanse.service").read_text().partition("[Service]")[2].partition("[Install]")[0], re.M))


def enter_unit(settings: dict[str, str]) -> None:
    """Restricts this process as systemd would. Fails at a setting that it does not know, so that none goes untested."""
    left = dict(settings)
    for without_effect in ("ExecStart", "ExecReload", "Restart", "RestartSec", "RestartPreventExitStatus", "TimeoutStopSec", "User"):
        del left[without_effect]
    assert LIBC.unshare(CLONE_NEWNS) == 0
    state = f"/var/lib/{left.pop('StateDirectory')}"
    shell(f"mount --make-rprivate /; chown -R {USER}:{USER} {state}; chmod {left.pop('StateDirectoryMode')} {state}; mount --bind {state} {state}")
    mounts = {"ProtectSystem=strict": "mount -o remount,bind,ro /; mount -o remount,bind,ro /var/lib",
              "ProtectHome=yes": "for home in /home /root; do mount -t tmpfs -o ro,mode=0 none $home; done",
              "PrivateTmp=yes": "mount -t tmpfs none /tmp; mount -t tmpfs none /var/tmp",
              "PrivateDevices=yes": "mount -t tmpfs -o mode=755 none /dev; cd /dev; mknod -m 666 null c 1 3; mknod -m 666 urandom c 1 9"}
    os.chdir("/")
    for name, value in left.items():
        if f"{name}={value}" in mounts:
            shell(mounts[f"{name}={value}"])
        elif name == "RestrictAddressFamilies":
            refuse_calls(b"socket", set(range(46)) - {getattr(socket, family) for family in value.split()}, errno.EAFNOSUPPORT)
        elif name == "LockPersonality":
            refuse_calls(b"personality", [None], errno.EPERM)
        elif name == "NoNewPrivileges":
            assert LIBC.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
        elif name == "LimitCORE":
            resource.setrlimit(resource.RLIMIT_CORE, (int(value),) * 2)
        else:
            raise AssertionError(f"this test cannot apply {name}={value}")
    become_user()


def mount_with_group(volume: Path, group: int) -> None:
    """Does to a volume what Kubernetes does for `fsGroup`."""
    shell(f"chgrp -R {group} {volume}; chmod -R ug+rwX {volume}; find {volume} -type d -exec chmod g+s {{}} +")


class Restricted(Case):
    def setUp(self) -> None:
        super().setUp()
        self.mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", "/var/lib")
        HOME.mkdir()
        Path(PROGRAM).parent.mkdir()
        libraries = re.findall(r"(\S+) => (?!/lib|/usr/)(/.*) \(", self.call("ldd", HANSE))  # the restrictions may hide their folders
        for name, file in ("hanse", HANSE), *libraries:
            Path(PROGRAM).with_name(name).touch()
            self.mount("--bind", file, Path(PROGRAM).with_name(name))
        self.env["LD_LIBRARY_PATH"] = str(Path(PROGRAM).parent)
        self.env["PATH"] = f"{Path(PROGRAM).parent}:{self.env['PATH']}"

    def faults(self, node: Any) -> dict[str, str]:
        findings = json.loads(self.on(node, "--json", "node", "doctor"))["findings"]
        return {f["about"]: f["says"] for f in findings if f["level"] == "fault" and f["about"] != "disk"}

    def is_linked(self, node: Any) -> bool:
        return any(peer["connected"] for peer in json.loads(self.on(node, "--json", "peers"))["peers"])

    def start_as(self, restrict: Callable[[], None], *words: Any) -> subprocess.Popen[str]:
        """Returns a node's process once it is ready. Its log is the file `log`."""
        def prepare() -> None:
            try:
                restrict()
            except Exception:  # Popen would hide it
                os.write(2, traceback.format_exc().encode())
                os._exit(1)

        with open("log", "a") as log:
            node: subprocess.Popen[str] = self.start(*words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, preexec_fn=prepare)
        self.assertTrue(any(line.startswith("ready") for line in node.stdout or ()), Path("log").read_text())
        return node


@skipUnless(SECCOMP, "no libseccomp")
class Service(Restricted):
    NODE = HOME / "node"

    def start_service(self, settings: dict[str, str], **config: Any) -> subprocess.Popen[str]:
        self.make_node(str(self.NODE), **config)
        file = self.NODE / "config.json"
        file.write_text(json.dumps(json.loads(file.read_text()) | {"name": "service"}))
        return self.start_as(lambda: enter_unit(settings), PROGRAM, *settings["ExecStart"].split()[1:])

    def test_every_feature_that_needs_the_system_works_under_the_unit(self) -> None:
        settings = settings_of_unit()
        listen = ["tls://127.0.0.1:0", "dtls://127.0.0.1:0", f"unix://{HOME}/peers.sock", f"spool://{HOME}/spool"]
        service = self.start_service(settings, lan="auto", listen=listen, metrics={"port": 9464}, relay={"forwards": True, "serves_strangers": True},
                                     log={"level": "info", "file": f"{HOME}/log"}, limits={"memory_bytes": "1000MiB"},
                                     schemes=["tls", "unix", "dtls", "spool", "circuit", "punch"], spool={"scan_ms": 100})
        self.node("neighbour", lan="auto")
        self.until(lambda: self.is_linked(self.NODE), 20)
        ticket = json.loads(self.on(self.NODE, "--json", "node", "status"))["ticket"]
        self.node("hidden", listen=[], relay={"tickets": [ticket]})
        self.node("by_udp", listen=["dtls://127.0.0.1:0"], schemes=["dtls"], peers=[ticket])
        self.node("by_file", listen=[f"unix://{self.work}/peers.sock"], schemes=["unix"], peers=[ticket])
        (HOME / "spool").chmod(0o755)  # so that the two users read each other's files
        self.node("by_spool", listen=[f"spool://{HOME}/spool"], schemes=["spool"], peers=[ticket], spool={"scan_ms": 100})
        self.until(lambda: self.echoes("neighbour", "hidden"), 20)
        for source, *options in ["by_udp"], ["by_file"], ["by_spool", "--any-security", "--timeout", "1h"]:
            self.assertIn("pong", self.on(source, "send", "service", "--protocol", "hanse.node/1.0", "--body", '["ping"]', "--expect-reply", *options))
        self.call(HANSE, "id", "new", "--no-passphrase", "--out", "lab.key")
        self.call(HANSE, "domain", "create", "--owner", "lab.key", "--name", "lab", "--introducer", ticket, "--out", "lab.json")
        self.on(self.NODE, "domain", "publish", "lab.json")  # the service cannot read lab.psk
        invitation = self.on(self.NODE, "domain", "invite", "lab")
        self.on(self.NODE, "domain", "psk", "--rotate", "lab.psk")
        self.on(self.NODE, "domain", "publish", "lab.json")
        self.assertNotEqual(self.on(self.NODE, "domain", "invite", "lab"), invitation)
        self.until(lambda: "urn:eris:" in self.on(self.NODE, "put", "lab.json", "--domain", "lab", status=None), 20)
        self.on(self.NODE, "node", "backup", "backup")
        with socket.create_connection(("127.0.0.1", 9464)) as health:
            health.sendall(b"GET /readyz HTTP/1.0\r\n\r\n")
            self.assertIn(b" 200 ", health.recv(1000))
        (HOME / "log").unlink()
        self.call("sh", "-c", settings["ExecReload"].replace("$MAINPID", str(service.pid)).removeprefix("/bin/"))
        self.until((HOME / "log").exists, 20)
        self.assertLessEqual(set(self.faults(self.NODE)), {"replicas"})
        service.terminate()
        self.assertEqual(service.wait(30), 0)

    def test_a_node_that_cannot_list_its_interfaces_says_why(self) -> None:
        self.start_service(settings_of_unit() | {"RestrictAddressFamilies": "AF_INET AF_INET6 AF_UNIX"}, lan="auto")
        self.assertIn("AF_NETLINK", self.faults(self.NODE)["interfaces_unknown"])
        self.assertEqual(Path("log").read_text().count("event=interfaces_unknown"), 1)

    def test_a_spool_that_is_gone_is_a_fault_until_it_is_back(self) -> None:
        self.start_service(settings_of_unit(), listen=[f"spool://{HOME}/spool"], spool={"scan_ms": 100})
        (HOME / "spool").rename(HOME / "away")
        self.assertIn("No such file", self.until(lambda: self.faults(self.NODE), 20)["spool_not_readable"])
        (HOME / "away").rename(HOME / "spool")
        self.until(lambda: not self.faults(self.NODE), 20)


class Containers(Restricted):
    IMAGE = (DEPLOY / "Containerfile").read_text().rpartition("FROM ")[2]

    def start_twice(self, group: int, socket_path: str, *command: str) -> None:
        """Starts a pod with a read-only root on an empty volume, and then another one on the same volume."""
        def enter_pod() -> None:
            assert LIBC.unshare(CLONE_NEWNS) == 0
            shell("mount --make-rprivate /; mount -o remount,bind,ro /; mount -o remount,bind,ro /var/lib")
            os.chdir("/")
            become_user([group])

        self.mount("--bind", HOME, HOME)
        (HOME / "lost+found").mkdir(0o700)
        for _ in range(2):
            mount_with_group(HOME, group)
            node = self.start_as(enter_pod, *command)
            self.call(HANSE, "--socket", socket_path, "node", "backup", f"backup{node.pid}")
            node.terminate()
            self.assertEqual(node.wait(30), 0)

    def test_the_image_starts_on_a_volume_that_is_mounted_again(self) -> None:
        shutil.copy(DEPLOY / "start.sh", Path(PROGRAM).parent)
        image = dict(re.findall(r"^(\w+) (.*)", self.IMAGE, re.M))
        self.assertEqual((image["USER"], image["VOLUME"]), ("hanse", str(HOME)))
        self.start_twice(1000, image["ENV"].removeprefix("HANSE_SOCKET="), *json.loads(image["CMD"]))

    def test_an_exported_pod_starts_on_a_volume_that_is_mounted_again(self) -> None:
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "a", "engines": ECHO}], "steps": []}))
        self.call(HANSE, "cluster", "export", "s.json", "--kubernetes", "pods.json")
        pod = json.loads(Path("pods.json").read_text().replace("$$", "$"))["items"][1]["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        variables = {variable["name"]: variable["value"] for variable in container["env"]}
        self.env |= variables
        self.start_twice(pod["securityContext"]["fsGroup"], variables["HANSE_SOCKET"], *container["command"])

    def test_the_job_of_the_guide_has_a_tagged_image_with_python_and_may_write_its_results(self) -> None:
        job = dict(re.findall(r"(\w+): (.*)", snippets("shards", "yaml")[0]))
        self.assertRegex(job["image"], r":(?!latest)[\w.]+$")
        self.assertEqual(job["imagePullPolicy"], "IfNotPresent")
        self.assertRegex(self.IMAGE, "apt-get install .* python3 python3-msgpack ")
        (group,) = map(int, re.findall(r"fsGroup: (\d+)", job["securityContext"]))
        (HOME / "servers.json").write_text(snippets("experiments", "json")[0])
        mount_with_group(HOME, group)
        self.env |= {"JOB_COMPLETION_INDEX": "0", "TMPDIR": "/tmp"}
        self.call(*json.loads(job["command"].replace('minutes", "60', 'seeds", "1')), cwd=HOME, preexec_fn=lambda: become_user([group]))


class LocalNetworks(Restricted):
    """The node `a` runs here, and `b` at the other end of a cable. Only `b` announces itself, so `a` has to hear it."""

    def setUp(self) -> None:
        super().setUp()
        self.mount("-t", "tmpfs", "none", "/run")
        self.call("ip", "netns", "add", "far")
        self.addCleanup(self.call, "ip", "link", "delete", "group", "7", status=None)

    def lay_cable(self) -> str:
        return ("link add near group 7 type veth peer name far netns far\nlink set near addrgenmode none\n"
                "address add 10.9.0.1/24 dev near\nlink set near up\n")

    def start_listener(self) -> None:
        self.node("a", lan="auto", listen=[f"unix://{self.work}/a.sock"])

    def assert_is_heard(self) -> None:
        self.call("ip", "-n", "far", "-batch", "-", input="address add 10.9.0.2/24 dev far\nlink set far up\n")
        self.make_node("b", lan="auto", listen=[])
        self.run_node("b", before=["ip", "netns", "exec", "far"], stderr=subprocess.DEVNULL)
        self.until(lambda: self.is_linked("a"), 20)
        self.assertEqual(self.faults("a"), {})

    def test_a_node_hears_at_an_interface_beyond_the_twentieth(self) -> None:
        bridges = "".join(f"link add bridge{i} group 7 up type bridge\naddress add 10.1.{i}.1/24 dev bridge{i}\n" for i in range(25))
        self.call("ip", "-batch", "-", input=bridges + self.lay_cable())
        self.start_listener()
        self.assert_is_heard()

    def test_a_node_hears_at_an_interface_that_is_made_anew_with_the_same_address(self) -> None:
        self.call("ip", "-batch", "-", input=self.lay_cable())
        self.start_listener()
        self.call("ip", "-batch", "-", input="link delete near\n" + self.lay_cable())
        self.assert_is_heard()

    def test_a_node_that_may_join_no_group_says_why(self) -> None:
        limit = Path("/proc/sys/net/ipv4/igmp_max_memberships")
        self.addCleanup(limit.write_text, limit.read_text())
        limit.write_text("0")
        self.start_listener()
        self.assertIn("igmp_max_memberships", self.faults("a")["lan_deaf"])


class ReadOnlyFiles(Restricted):
    """Root may write to every file, so another user runs these commands."""

    def hanse(self, *words: Any) -> str:
        said: str = self.call(PROGRAM, *words, preexec_fn=become_user)
        return said

    def run_as_user(self, name: str) -> subprocess.Popen[str]:
        return self.start_as(become_user, PROGRAM, "node", "run", name)

    def setUp(self) -> None:
        super().setUp()
        os.chown(self.work, USER, USER)
        self.env["HANSE_SOCKET"] = "a/data/control.sock"
        self.hanse("node", "init", "a", "--no-passphrase")
        self.process = self.run_as_user("a")
        self.hanse("engine", "spawn", "kept", "--type", "echo")

    def assert_restores(self, backup: str) -> None:
        self.hanse("node", "check", backup)
        self.hanse("node", "restore", backup, f"{backup}-node")
        self.run_as_user(f"{backup}-node")
        self.assertIn("kept", self.hanse("--socket", f"{backup}-node/data/control.sock", "engine", "list"))

    def test_a_node_runs_from_a_backup_that_was_made_read_only(self) -> None:
        for backup, mode in ("private", "a-w"), ("public", "a=rX"):
            self.hanse("node", "backup", backup)
            shell(f"chmod -R {mode} {backup}")
            self.assert_restores(backup)

    def test_the_read_only_folder_of_a_crashed_node_is_checked_and_backed_up(self) -> None:
        self.process.kill()
        self.process.wait()
        shell("chmod -R a-w a")
        self.hanse("node", "check", "a")
        self.hanse("node", "backup", "copy", "--stopped", "a")
        self.assert_restores("copy")


main()
