#!/usr/bin/env python3
"""Names stay text in all that scenarios do and write, and --hosts copes with what ssh brings along. The ssh here is a
script that runs its command on this machine; hosts.sh uses a real one. Usage: names_as_text.py HANSE"""
import csv
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from xml.etree import ElementTree

from scenario_kit import HANSE, Case, main, plots

AWKWARD = "-a b'c\"d$(touch MARK)`touch MARK`;${dir}\\\\!*%é"
SSH = r"""#!/bin/sh
printf '%s\n' "$@" >>"$TMPDIR/ssh.log"
for word; do case $word in -L*) word=${word#-L}; ln -s "${word#*:}" "${word%%:*}";; esac; done
printf 'Loading module gcc/12\nand no line end'
echo 'Warning: Permanently added the host' >&2
cd "$TMPDIR" && SSH_CONNECTION='127.0.0.1 1 127.0.0.1 22' exec "$LOGIN_SHELL" -c "$word"
"""
FILES = {"set": {"file": ""}, "nodes": [
    {"name": "bin", "engines": [{"name": "s", "type": "file_sender"}, {"name": "r", "type": "file_receiver"}]}],
    "steps": [{"do": "send_file", "from": "bin/s", "to": "bin/r", "file": "${file}"}]}


class Names(Case):
    def tearDown(self):
        self.assertEqual(list(self.work.rglob("MARK")), [])

    def program(self, name, text):
        Path("mock").mkdir(exist_ok=True)
        Path("mock", name).write_text(text)
        Path("mock", name).chmod(0o755)
        self.env["PATH"] = f"{self.work}/mock:{os.environ['PATH']}"

    def test_a_file_of_any_name_reaches_a_host_whose_login_scripts_talk(self):
        self.program("ssh", SSH)
        self.program("hostname", "#!/bin/sh\necho 127.0.0.1\n")
        self.program("strip", "#!/bin/sh\nln -s \"$3\" \"$2\"\n")  # the real one takes seconds
        Path("hosts").write_text("lab -p 2222 -4\n")
        Path(AWKWARD).write_text("hello\n")
        for shell in filter(shutil.which, ("sh", "tcsh", "fish")):
            self.env["LOGIN_SHELL"] = shell
            report = self.run_scenario("cluster", FILES, "--hosts", "hosts", f"--file=./{AWKWARD}")
            self.assertEqual(report["checked"], {"files": 1})
        self.assertRegex(Path("ssh.log").read_text(), r"\n-p\n2222\n-4\nlab\nexec sh")

    def test_a_mistake_in_a_list_of_hosts_is_shown_with_its_line(self):
        for line, why in (("lab1 lab2", "one on each line"), ("lab -p", "lacks its value"), ("-p 22", "name of a host")):
            Path("hosts").write_text(f"# hosts\n{line}\n")
            self.assertRegex(self.run_scenario("cluster", FILES | {"set": {"file": "x"}}, "--hosts", "hosts", status=1)["said"],
                             "hosts:2: .*" + why)

    def test_an_ssh_that_hangs_ends_with_ctrl_c(self):
        self.program("scontrol", "#!/bin/sh\necho 'scontrol: error: an obsolete option' >&2\necho lab\n")
        self.program("ssh", '#!/bin/sh\ntrap "" INT TERM HUP\necho $$ >"$TMPDIR/new"; mv "$TMPDIR/new" "$TMPDIR/pid"\nexec sleep 100\n')
        Path("s.json").write_text(json.dumps(FILES | {"set": {"file": "x"}}))
        runner = self.start(HANSE, "cluster", "run", "s.json", "--hosts", "slurm", stdout=subprocess.PIPE)
        self.until(Path("pid").exists)
        runner.send_signal(signal.SIGINT)
        self.assertIn("INTERRUPTED", runner.communicate(timeout=60)[0])
        self.assertFalse(Path("/proc", Path("pid").read_text().strip()).exists())

    def test_commands_get_paths_unchanged(self):
        self.env["TMPDIR"] = str(self.work / "t $(touch MARK)'")
        os.mkdir(self.env["TMPDIR"])
        Path(AWKWARD).write_text("hello\n")
        commands = ["cat ${file}", 'cat "${file}"', "cat '${file}'", ["cat", "${file}"],
                    "cp ${file} ${dir}/copy; x=copy; cat \"${dir}/${$}{x}\""]
        report = self.run_scenario("cluster", {"set": {"file": ""}, "nodes": [{"name": "a"}], "steps": [
            {"do": "run", "command": command} for command in commands]}, f"--file={self.work}/{AWKWARD}")
        self.assertEqual([step["detail"][:5] for step in report["steps"][1:]], ["hello"] * len(commands))

    def test_names_of_domains_and_contents_stay_in_the_clusters_directory(self):
        self.run_scenario("sim", {"nodes": [{"name": "a"}], "steps": [
            {"do": "domain_create", "domain": "../out", "psk": True, "introducers": ["a"]},
            {"do": "domain_join", "domain": "../out", "node": "a"},
            {"do": "wait", "duration_ms": 2000},
            {"do": "content_put", "content": "../out", "domain": "../out", "node": "a"},
            {"do": "content_get", "content": "../out", "node": "a"}]})
        self.assertEqual(list(self.work.glob("out*")), [])

    def test_reports_tables_and_plots_can_be_read(self):
        name = '<a> "b", \x1b[31m \uffff'
        report = self.run_scenario("cluster", {"name": name, "nodes": [{"name": "a"}], "steps": [
            {"do": "wait", "name": name, "duration_ms": 1}]}, "--junit", "junit.xml")
        self.assertEqual(report["steps"][1]["name"], name)
        self.assertNotIn("\x1b", report["said"])
        self.assertTrue(ElementTree.parse("junit.xml").find("testsuite").get("name").startswith('<a> "b", '))
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "n", "count": 2}], "duration_ms": 100, "workload": [{}]}))
        variant = 'name="<a> \x1b\n\uffff"'
        self.assertNotIn("\x1b", self.call(HANSE, "sim", "compare", variant, "gossip=false", "--scenario", "s.json", "--seeds", "1"))
        with open("compare.csv", newline="", encoding="utf-8") as table:
            self.assertEqual({row["variant"] for row in csv.DictReader(table)}, {variant, "gossip=false"})
        labels = "".join(label for plot in plots().values() for label in plot["categories"])
        self.assertIn("<a>", labels)
        self.assertNotRegex(labels, "[\x1b\uffff]")  # XML cannot have these

    def test_manifests_keep_texts_from_the_variables_of_containers(self):
        name = "$(HANSE_SOCKET) $$ $HOME \x85"
        Path("s.json").write_text(json.dumps({"nodes": [{"name": "a", "config": {"name": name}}], "steps": []}))
        self.call(HANSE, "cluster", "export", "s.json", "--kubernetes", "k.json")
        text = Path("k.json").read_text(encoding="ascii")
        self.assertNotIn("$", text.replace("$$", ""))
        (container,) = json.loads(text)["items"][1]["spec"]["template"]["spec"]["containers"]
        (config,) = (variable["value"] for variable in container["env"] if variable["name"] == "CONFIG")
        self.assertEqual(json.loads(re.sub(r"\$\$", "$", config))["name"], name)


main()
