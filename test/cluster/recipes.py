#!/usr/bin/env python3
"""The recipes for services and containers work as written, and the tools of their ecosystems accept them. Usage:
recipes.py HANSE. Skipped (77) unless it can make namespaces; a case is skipped without its tool."""
import http.client
import json
import os
import pty
import shutil
import signal
import subprocess
from pathlib import Path
from unittest import skipUnless

from scenario_kit import HANSE, ROOT, Case, enter_namespaces, main

enter_namespaces()
DEPLOY = ROOT / "apps/deploy"


class Recipes(Case):
    def install(self):
        """Puts the program where every user finds it."""
        self.work.chmod(0o755)
        Path("hanse").touch()
        self.mount("--bind", HANSE, self.work / "hanse")
        self.env["PATH"] = f"{self.work}:{self.env['PATH']}"

    def export(self, form, status=0, **node):
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "a", **node}], "steps": []}))
        return self.call(HANSE, "cluster", "export", "s.json", f"--{form}", "out.yaml", status=status)

    @skipUnless(shutil.which("useradd") and shutil.which("runuser"), "no useradd or runuser")
    def test_the_instructions_of_the_service_make_a_node(self):
        self.install()
        self.call("cp", "-a", "/etc", "etc")
        self.mount("--bind", "etc", "/etc")
        for folder in ("/var/lib", "/var/log"):
            self.mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
        unit = (DEPLOY / "hanse.service").read_text().splitlines()
        for line in unit:
            if line.startswith("#   ") and "systemctl" not in line:
                self.call("sh", "-ec", line[1:])
        (command,) = (line.removeprefix("ExecStart=") for line in unit if line.startswith("ExecStart="))
        node = self.start(*command.split(), "--json", user="hanse", stdout=subprocess.PIPE)
        self.assertIn('"ready"', node.stdout.readline())

    def test_a_container_that_is_created_again_advertises_its_new_name(self):
        self.install()
        for name in ("first", "second.example", "third"):
            node = self.start("unshare", "-u", "sh", "-c", 'hostname "$1" && exec "$2" "$PWD/node"', "sh", name,
                              DEPLOY / "start.sh", stdout=subprocess.PIPE)
            self.assertTrue(any(line.startswith("ready") for line in node.stdout))
            status = json.loads(self.on("node", "--json", "node", "status"))
            self.assertEqual((status["name"], status["addresses"]), (name, [f"tls://{name}:7480"]))
            node.terminate()
            node.wait()
            if name == "first":
                Path("node/hostname").unlink()  # as in a volume of 0.2

    @skipUnless(shutil.which("docker-compose"), "no docker-compose")
    def test_compose_mounts_the_volume_of_a_node_with_a_name_of_one_letter(self):
        self.export("compose")
        self.assertRegex(self.call("docker-compose", "-f", "out.yaml", "config"), r"source: a\s+target: /var/lib/hanse")

    def test_the_kubernetes_manifest_has_probes_and_room_for_the_quota(self):
        self.install()
        self.node("a")
        for config, storage in (({}, "17Gi"), ({"blocks": {"quota_bytes": 1}}, "2Gi")):
            self.export("kubernetes", config=config)
            spec = json.loads(Path("out.yaml").read_text())["items"][1]["spec"]
            self.assertEqual(spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"], storage)
        self.assertEqual(spec["template"]["spec"]["terminationGracePeriodSeconds"], 3600)
        for probe in ("startupProbe", "readinessProbe", "livenessProbe"):
            for socket, status in (("a/data/control.sock", 0), ("none.sock", 1)):
                self.env["HANSE_SOCKET"] = socket
                self.call(*spec["template"]["spec"]["containers"][0][probe]["exec"]["command"], status=status)
        for name in ("a-", "a_b", "a" * 53):
            self.assertIn("Kubernetes allows", self.export("kubernetes", status=1, name=name))

    def scrape(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", 9464)
        self.addCleanup(connection.close)
        connection.request("GET", path)
        return connection.getresponse()

    def test_scrapes_keep_no_connection_that_a_health_check_would_wait_for(self):
        self.node("a", metrics={"port": 9464})
        for path in ["/metrics"] * 5 + ["/healthz"]:
            answer = self.scrape(path)
            self.assertEqual((answer.status, answer.getheader("Connection")), (200, "close"))

    @skipUnless(shutil.which("promtool"), "no promtool")
    def test_prometheus_accepts_the_metrics(self):
        self.node("a", metrics={"port": 9464})
        self.call("promtool", "check", "metrics", input=self.scrape("/metrics").read().decode())

    def test_a_node_ends_when_its_terminal_is_closed(self):
        self.make_node("a")
        window, terminal = pty.openpty()
        node = self.run_node("a", before=["setsid", "--ctty"], stdin=terminal)
        os.close(terminal)
        os.close(window)
        self.assertEqual(node.wait(60), 0)
        service = self.run_node("a")
        service.send_signal(signal.SIGHUP)
        self.on("a", "node", "status")


main()
