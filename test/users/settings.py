"""Changes each setting of a node's configuration, and sees its effect or its refusal. A setting without a test fails.

Usage: settings.py HANSE BANK_PLUGIN MIRROR_PLUGIN
"""

import json
import os
import select
import signal
import socket
import sys
import time
import unittest
import urllib.request
from pathlib import Path

from lab import Lab, Node, all_settings, answer, new_key, ok, run, said, until, write

BANK, MIRROR = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))
SHOWN = set()


def shows(*settings):
    """Marks a test of these settings, and checks that it has set them."""
    SHOWN.update(settings)

    def mark(test):
        def checked(self):
            self.given = set()
            test(self)
            self.assertLessEqual(set(settings), self.given)
        return checked

    return mark


def paths_in(value, path=""):
    """Returns the paths of all keys, such as "engines.callers.level"."""
    if isinstance(value, list):
        return {found for item in value for found in paths_in(item, path)}
    if not isinstance(value, dict):
        return set()
    return {found for key, item in value.items() for found in (path + key, *paths_in(item, f"{path}{key}."))}


def at(node, *words):
    return ["--socket", node.socket, *words]


def call(node, to, protocol, *body):
    return at(node, "send", to, "--protocol", protocol, "--body", json.dumps(body), "--expect-reply")


def peer(node, other):
    return next((p for p in answer(*at(node, "peers"))["peers"] if p["identity"] == other.ready["identity"]), {})


def engine_of(node, name):
    return next(e["identity"] for e in answer(*at(node, "engines"))["engines"] if e["name"] == name and e["local"])


class Settings(Lab):
    def start(self, folder, **settings):
        self.given |= paths_in(settings)
        node = Node(folder, **settings)
        self.addCleanup(node.kill)
        return node

    def assert_no_start(self, pattern, **settings):
        self.given |= paths_in(settings)
        config = write("refused.json", json.dumps({"name": "refused", "key_file": self.shared("news.key"), **settings}))
        self.assert_refused(pattern, "node", "run", config)

    def dial(self, node):
        return self.enterContext(socket.create_connection(("127.0.0.1", int(node.ready["addresses"][0].rsplit(":", 1)[1]))))

    def test_every_setting_has_a_test(self):
        self.assertEqual(all_settings(), SHOWN)

    @shows("name", "key_file", "passphrase_file", "data_dir", "control_socket", "listen", "advertise", "log.level", "log.file")
    def test_names_files_and_addresses(self):
        here = Path.cwd()
        write("phrase", "open sesame\n")
        key = answer("id", "new", "--passphrase-file", "phrase", "--out", "other.key")["identity"]
        node = self.start("b", name="Bea", key_file="../other.key", passphrase_file="../phrase", data_dir="../state",
                          control_socket="../b.sock", listen=[f"unix://{here}/link"], advertise=[f"unix://{here}/front"],
                          log={"level": "quiet", "file": "../quiet.log"})
        status = answer("--socket", "b.sock", "node", "status")
        self.assertEqual((status["name"], status["identity"], status["addresses"]), ("Bea", key, [f"unix://{here}/front"]))
        self.assertTrue(Path("state/node.db").exists() and Path("link").is_socket())
        loud = self.start("c", log={"level": "info", "file": "../loud.log"})
        for logging in (node, loud):
            ok(*at(logging, "domain", "join", self.shared("lab.json")))
        self.assertEqual(Path("quiet.log").read_text(), "")
        self.assertIn("domain_role", Path("loud.log").read_text())
        self.assertEqual(Path("loud.log").stat().st_mode & 0o777, 0o600)

    @shows("metrics.port", "metrics.address", "testing", "operators", "trust", "peers", "clock_ahead_s", "$schema")
    def test_what_others_see_and_may_do(self):
        with socket.create_server(("127.0.0.2", 0)) as free:
            port = free.getsockname()[1]
        boss = self.node.ready["identity"]
        node = self.start("b", metrics={"port": port, "address": "127.0.0.2"}, testing=True, operators=[boss],
                          trust={boss: 200}, peers=[self.ticket], clock_ahead_s=20, **{"$schema": "for editors"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.2:{port}/healthz") as health:
            self.assertEqual(health.read(), b"ok\n")
        until(lambda: (peer(self.node, node).get("clock_ahead_ms") or 0) > 15_000)
        self.assertEqual(peer(node, self.node)["trust"], 200)
        self.assertEqual(answer("--node", node.ready["identity"], "node", "status")["identity"], node.ready["identity"])
        self.assert_refused("operator", *at(node, "--node", boss, "node", "status"))
        ok(*at(node, "inject", "replay", boss))
        self.assert_refused("not for testing", "inject", "replay", node.ready["identity"])

    @shows("plugins", "engines.name", "engines.type", "engines.key_file", "engines.parameters", "engines.peers",
           "engines.store_quota_bytes")
    def test_engines(self):
        key = new_key("engine.key")
        node = self.start("b", plugins=[BANK, MIRROR], engines=[
            {"name": "book", "type": "directory", "key_file": "../engine.key", "peers": {"me": key}},
            {"name": "inbox", "type": "file_receiver", "parameters": {"dir": os.path.abspath("arrived")}},
            {"name": "poor", "type": "account", "store_quota_bytes": 1, "peers": {"payer": key}}])
        self.assertEqual(json.loads(ok(*call(node, key, "directory/1.0", "me"))), [key])  # its type is also that of echo
        ok(*call(node, "inbox", "file_receiver/1.0", "begin", "letter", 0, 0))
        self.assertTrue(os.listdir("arrived"))
        self.assert_refused("store_quota_bytes", *call(node, "poor", "account/1.0", "credit", 1, 5), "--from", "book")

    @shows("stack.file", "stack.engines", "stack.members", "programs.name", "programs.protocol", "programs.peers")
    def test_stacks_and_programs(self):
        def declared(node):
            with socket.socket(socket.AF_UNIX) as link:
                link.connect(str(node.socket))
                link.sendall(b'{"command": "declared_engines"}\n')
                with link.makefile() as lines:
                    return {e["name"]: (e["protocol"], set(e["peers"])) for e in json.loads(lines.readline())["result"]["engines"]}

        for folder in "state", "state/engines":
            os.mkdir(folder, 0o700)
        own, other = new_key("state/engines/sums.key"), new_key("other-sums.key")
        write("stack.json", json.dumps({"engines": [{"name": "sums", "type": "echo"}]}))
        node = self.start("b", data_dir="../state", stack={"file": "../stack.json", "engines": {"sums": {"type": "calculator"}},
                                                           "members": {"b": {"sums": own}, "c": {"sums": other}}})
        self.assertEqual(declared(node)["sums"], ("calculator/1.0", {own, other}))
        node = self.start("c", programs=[{"name": "till", "protocol": "till/1.0", "peers": {"b": other, "c": own}}])
        self.assertEqual(declared(node)["till"], ("till/1.0", {own, other}))

    @shows("groups", "engines.serves", "engines.handler_callers", "engines.callers.anybody", "engines.callers.identities",
           "engines.callers.members_of", "engines.callers.members", "engines.callers.level", "domains.advert",
           "engines.callers.added_peers")
    def test_callers(self):
        lab = [{"advert": self.shared("lab.json")}]
        member = self.start("member", domains=lab)
        board = answer("id", "group", "--threshold", "1", member.ready["identity"], "--out", "board.json")["identity"]
        rules = {"open": {"callers": {"anybody": True}},
                 "members": {"callers": {"members_of": "lab"}, "serves": ["lab"]},
                 "elders": {"callers": {"members_of": "lab", "level": 1}},
                 "chosen": {"callers": {"members_of": "lab", "members": [member.ready["identity"]]}},
                 "board": {"callers": {"identities": [board]}},
                 "peers": {"callers": {"added_peers": True}},
                 "partly": {"handler_callers": {"add": {"members_of": "lab", "level": 1}}}}
        server = self.start("server", domains=lab, groups=["../board.json"],
                            engines=[{"name": name, "type": "calculator", **rule} for name, rule in rules.items()])
        callers = {"introducer": self.node, "member": member, "stranger": self.start("stranger", peers=[server.ready["ticket"]])}
        ok(*at(server, "add", member.ready["ticket"]))
        until(lambda: all(len(answer(*at(node, "domain", "members", "lab"))["members"]) ==
                          len(answer("domain", "members", "lab")["members"]) for node in (server, member)))

        def admitted(name):
            engine = engine_of(server, name)
            results = {who: run(*call(node, engine, "calculator/1.0", "add", 3, 4)) for who, node in callers.items()}
            for result in results.values():
                self.assertRegex(said(result), r"^\[7\]|does not take calls")
            return [who for who, result in results.items() if result.returncode == 0]

        self.assertEqual({name: admitted(name) for name in rules},
                         {"open": list(callers), "members": ["introducer", "member"], "elders": ["introducer"],
                          "chosen": ["member"], "board": ["member"], "peers": ["member"], "partly": ["introducer"]})
        self.assertEqual(ok(*call(member, "lab", "calculator/1.0", "add", 3, 4)), "[7]")

    @shows("default_callers.anybody", "default_callers.identities", "default_callers.members_of", "default_callers.members",
           "default_callers.level", "default_callers.added_peers")
    def test_a_node_chooses_who_may_call_its_engines_without_a_rule(self):
        lab = answer("domain", "status", "lab")["domains"][0]["domain"]
        guest = self.start("guest", peers=[self.ticket])
        rules = {"public": {"anybody": True}, "listed": {"identities": [guest.ready["identity"]]},
                 "elders": {"members_of": lab, "level": 1}, "chosen": {"members_of": lab, "members": [guest.ready["identity"]]},
                 "peers": {"added_peers": True}}

        def admitted(name, rule):
            server = self.start(name, default_callers=rule, domains=[{"advert": self.shared("lab.json")}],
                                engines=[{"name": "sums", "type": "calculator"}])
            ok(*at(guest, "add", server.ready["ticket"]))
            ok(*at(server, "add", guest.ready["ticket"]))
            until(lambda: "lab" in ok(*at(server, "domain", "status")) and len(answer(*at(server, "domain", "members", "lab"))["members"]) > 1)
            results = {who: run(*call(node, engine_of(server, "sums"), "calculator/1.0", "add", 3, 4))
                       for who, node in {"introducer": self.node, "guest": guest}.items()}
            for result in results.values():
                self.assertRegex(said(result), r"^\[7\]|does not take calls")
            return [who for who, result in results.items() if result.returncode == 0]

        self.assertEqual({name: admitted(name, rule) for name, rule in rules.items()},
                         {"public": ["introducer", "guest"], "listed": ["guest"], "elders": ["introducer"], "chosen": [], "peers": ["guest"]})

    @shows("domains.psk_file", "domains.instance", "temporary", "blocks.quota_bytes", "blocks.quotas")
    def test_domains_and_their_content(self):
        founder = self.start("founder", blocks={"quota_bytes": 0})
        new_key("club.key")
        ok("domain", "psk", "--out", "club.psk")
        write("west.json", json.dumps({"instances": [{"name": "west", "introducers": [founder.ready["ticket"]]}]}))
        ok("domain", "create", "--owner", "club.key", "--name", "club", "--auth", "psk", "--config", "west.json", "--out", "club.json")
        ok(*at(founder, "domain", "publish", "club.json", "--psk-file", "club.psk"))
        guest = self.start("guest", domains=[{"advert": "../club.json", "psk_file": "../club.psk", "instance": "west"}],
                           temporary=True, blocks={"quota_bytes": 0, "quotas": {"club": "1MiB"}})

        def club_at(node):
            return answer(*at(node, "domain", "status", "club"))["domains"][0]

        until(lambda: club_at(guest)["members"] == 2)
        self.assertEqual(club_at(guest)["instance"], "west")
        ok(*at(guest, "put", write("letter", "content"), "--replicas", "0"))
        self.assert_refused("quota", *at(founder, "put", "letter"))
        guest.process.terminate()
        until(lambda: club_at(founder)["members"] == 1)

    @shows("schemes", "allow_private", "permanent_links", "limits.idle_close_ms", "limits.links")
    def test_which_links_are_made_and_kept(self):
        hub = self.start("hub").ready["ticket"]  # the shared node has a private domain, so it tells strangers of nobody
        far = self.start("far", peers=[hub])

        def ping_from(node):
            until(lambda: peer(node, far))
            return at(node, "ping", far.ready["identity"], "--timeout", "2s")

        self.assert_refused("tls", *ping_from(self.start("local", schemes=["unix"], listen=[], peers=[far.ready["ticket"]])))
        self.assert_refused("loopback address", *ping_from(self.start("public", allow_private=False, peers=[hub])))
        loyal = self.start("loyal", peers=[hub], permanent_links=[far.ready["identity"]])
        until(lambda: peer(loyal, far).get("connected"))
        brief = self.start("brief", peers=[hub], limits={"idle_close_ms": "1s"})
        ok(*ping_from(brief))
        until(lambda: not peer(brief, far)["connected"])
        single = self.start("single", peers=[hub], limits={"links": 1})
        run(*ping_from(single))
        self.assertLessEqual(answer(*at(single, "node", "status"))["links"], 1)

    @shows("limits.flooded_nodes")
    def test_a_large_network_looks_adverts_up(self):
        hub = self.start("hub", limits={"flooded_nodes": 8})
        leaves = [self.start(f"leaf{i}", peers=[hub.ready["ticket"]]) for i in range(9)]
        until(lambda: all(peer(hub, leaf).get("connected") for leaf in leaves))
        late = self.start("late", peers=[hub.ready["ticket"]])
        nobody = new_key("nobody.key")
        until(lambda: "the network is large" in said(run(*at(late, "why", nobody))))
        ok(*at(late, "ping", leaves[0].ready["identity"]))

    @shows("limits.memory_bytes", "require_secrets")
    def test_memory_and_secrets(self):
        node = self.start("small", limits={"memory_bytes": "64MiB"}, require_secrets=True, peers=[self.ticket])
        ok(*at(node, "ping", self.node.ready["identity"]))
        held = answer(*at(node, "node", "holders"))["holdings"]
        self.assertLess(next(h["limit"] for h in held if h["what"] == "replay_pairs"), 65_536)
        with socket.socket(socket.AF_UNIX) as program:
            program.connect(os.path.join(os.path.dirname(node.socket), "client.sock"))
            program.sendall(b'{"command": "host_engine", "name": "mine"}\n')
            self.assertIn("requires one", program.makefile().readline())

    @shows("limits.handshakes", "limits.handshake_timeout_ms")
    def test_handshakes(self):
        few = self.start("few", limits={"handshakes": 4, "handshake_timeout_ms": "10m"})
        hasty = self.start("hasty", limits={"handshake_timeout_ms": 100})
        for silent in ([self.dial(few) for _ in range(5)], [self.dial(hasty)]):
            self.assertTrue(select.select(silent, [], [], 8)[0])  # the node writes nothing first, so it has closed one

    @shows("limits.heartbeat_ms", "limits.queue_messages", "limits.queue_bytes")
    def test_a_peer_that_hangs(self):
        hung = self.start("hung")
        ticket, echo = hung.ready["ticket"], engine_of(hung, "echo")
        nodes = {text: self.start(name, peers=[ticket], limits={"heartbeat_ms": 200, **limit}) for name, limit, text in
                 [("few", {"queue_messages": 1}, "short"), ("small", {"queue_bytes": "1MiB"}, "long" * 100_000)]}
        until(lambda: all(echo in ok(*at(node, "--json", "engines")) for node in nodes.values()))
        hung.process.send_signal(signal.SIGSTOP)
        for text, node in nodes.items():
            until(lambda node=node: not peer(node, hung)["connected"], seconds=9)
            for _ in range(3):
                run(*at(node, "send", echo, "--protocol", "echo/1.0", "--body", "-"), input=json.dumps([text]).encode())
            until(lambda node=node: "queue_full" in answer(*at(node, "counters"))["drops"])

    @shows("order_through_others")
    def test_the_order_through_other_nodes(self):
        self.start("replica", order_through_others=False)
        self.assert_no_start("order_through_others", order_through_others="never")

    @shows("relay.forwards", "relay.through")
    def test_relays(self):
        relay = self.start("relay", relay={"forwards": True})
        behind_it = {"listen": [], "peers": [relay.ready["ticket"]], "relay": {"through": [relay.ready["identity"]]},
                     "schemes": ["tls", "circuit"]}
        caller, hidden = self.start("caller", **behind_it), self.start("hidden", **behind_it)
        echo = engine_of(hidden, "echo")
        until(lambda: b"the relay knows neither end" in run(*call(caller, echo, "echo/1.0", "hi"), "--timeout", "500").stderr)
        ok(*at(relay, "add", hidden.ready["ticket"]))
        until(lambda: run(*call(caller, echo, "echo/1.0", "hi")).returncode == 0)

    @shows("relay.serves_strangers", "relay.tickets", "relay.bytes_per_second", "relay.bytes_per_second_in_all")
    def test_circuits(self):
        for limit in ("bytes_per_second", "bytes_per_second_in_all"):
            relay = self.start(limit, relay={"forwards": True, "serves_strangers": True, limit: "64KiB"})
            behind_it = {"listen": [], "relay": {"tickets": [relay.ready["ticket"]]}, "schemes": ["tls", "circuit"]}
            caller, echo = self.start(limit + "1", **behind_it), engine_of(self.start(limit + "2", **behind_it), "echo")
            until(lambda caller=caller, echo=echo: run(*call(caller, echo, "echo/1.0", "hi")).returncode == 0)
            began = time.monotonic()
            ok(*call(caller, echo, "echo/1.0", "long" * 10_000))
            self.assertGreater(time.monotonic() - began, 0.8)
        self.assert_no_start("relay.tickets.*circuit", relay={"tickets": [self.ticket]}, schemes=["tls"])

    @shows("spool.life_s", "spool.scan_ms")
    def test_the_spool(self):
        spool = {"schemes": ["spool"], "listen": [f"spool://{Path.cwd()}/bundles"]}
        quick = self.start("quick", spool={"scan_ms": 50}, **spool)
        lazy = self.start("lazy", spool={"scan_ms": "1h"}, **spool)
        sender = self.start("sender", spool={"life_s": "2h"}, peers=[quick.ready["ticket"], lazy.ready["ticket"]], **spool)
        for node in (lazy, quick):
            ok(*at(sender, "send", node.ready["identity"], "--protocol", "hanse.node/1.0", "--body", '["ping"]',
                   "--any-security", "--timeout", "1h"))
        until(lambda: answer(*at(quick, "counters"))["bundles"]["received"])
        time.sleep(2.2)  # by default, a node scans every two seconds
        listing = answer(*at(sender, "spool", "ls"))
        [waiting] = [bundle for bundle in listing["files"] if bundle["recipient"] == lazy.ready["identity"]]
        self.assertAlmostEqual((waiting["expires_ms"] - listing["now_ms"]) / 3_600_000, 2, places=1)

    @shows("mirror", "traces.collector")
    def test_the_addresses_of_servers(self):
        """mirror_test.py and traces_test.py run these servers."""
        self.assert_no_start("mirror: expected a URL", mirror="db.example.org")
        self.assert_no_start("cannot use the mirror", mirror=f"postgresql:///hanse?host={Path.cwd()}")
        self.assert_no_start("traces.collector: expected a URL", traces={"collector": "127.0.0.1:4318"})

    @shows("routing.engine", "routing.group", "routing.domain", "routing.topic", "lan")
    def test_what_cannot_take_effect_is_refused(self):
        for kind in ("engine", "group", "domain", "topic"):
            self.assert_no_start(f"routing.{kind}: no plug-in has the routing policy", routing={kind: "nearest"})
        self.assert_no_start("lan: nowhere", lan="nowhere")


if __name__ == "__main__":
    unittest.main()
