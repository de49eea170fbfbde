#!/usr/bin/env python3
"""Goes just past every limit of docs/reference/limits.md.

Each command is refused with the words that WORDS has for its row, within a second of processor time and 512 MiB, and leaves neither a
file nor a block. A program that was built without optimisation gets five seconds.
Rows about the tables of a running node have their own test in TESTS, which has to exist.
"""

import json
import os
import re
import resource
import subprocess
import unittest
from pathlib import Path

from lab import HANSE, SOURCES, Lab, new_key, ok, processor_seconds_of_commands, run, said, stored_blocks, write

KIB, MIB = 1 << 10, 1 << 20
ROWS = re.findall(r"^\| (?!what|---)(.*?) \|", (SOURCES / "docs/reference/limits.md").read_text(), re.M)
WORDS = {
    "configuration, domain file or group file": ["larger than 1048576 bytes"],
    "scenario": ["larger than 67108864 bytes"],
    "file with the hosts of a test cluster": ["larger than 1048576 bytes"],
    "key file": ["larger than 16384 bytes"],
    "file of pre-shared keys": ["larger than 8192 bytes"],
    "file of an exported engine": ["larger than 65536 bytes"],
    "nesting of JSON": ["deeper than 32"],
    "line on standard input or at a socket of a node": ["at most 16777216 bytes"],
    "passphrase": ["at most 1024 bytes"],
    "pre-shared key": ["to 256 characters"],
    "pre-shared keys that are valid at once": ["more than 8 keys"],
    "name of a node": ["at most 64 bytes"],
    "name of an engine": ["1 to 64"],
    "name of a protocol": ["at most 64 bytes"],
    "name of a project that `hanse new` creates": ["1 to 40"],
    "path of a socket": ["1 to 107 bytes"],
    "body of a message": ["960 KiB"],
    "nesting of a body": ["at most 320 levels"],
    "whole number in a body": ["more than 64 bits"],
    "time to live of a message": ["--timeout", "3600000"],
    "time to live of a message file in a spool directory": ["life_s", "2592000"],
    "addresses of a node": ["at most 8 addresses"],
    "engines in a configuration": ["more than 1024 engines"],
    "plug-ins in a configuration": ["more than 64 plug-ins"],
    "domains in a configuration": ["more than 64 domains"],
    "nodes of a test cluster": ["256"],
    "members of a group, including those of nested groups": ["at most 64 members"],
    "weight of a group's member": ["from 1 to 65536"],
    "nesting of groups": ["at most 16 levels"],
    "name of a domain": ["at most 64 bytes"],
    "introducers of a domain": ["introducers", "at most 16"],
    "instances of a domain": ["instances", "at most 16"],
    "parameters of a domain's protocol": ["parameters", "at most 32"],
    "value of a protocol's parameter": ["at most 256 bytes"],
    "configuration of a domain, encoded": ["at most 16384"],
    "key in a domain's key-value map": ["too_long", "256 bytes"],
    "value in a domain's key-value map": ["too_long", "16 KiB"],
    "name of a topic": ["at most 64 bytes"],
    "publishers that a topic names": ["publishers", "at most 64"],
    "tags of a topic": ["tags", "at most 16"],
    "length of a tag": ["1 to 32"],
    "event of a topic": ["4 MiB"],
    "earlier events that a new subscriber can ask for": ["--history", "1000000"],
    "stored content of a domain at a node": ["quota at this node is", "blocks.quota_bytes"],
    "entries of one stored directory": ["at most 262144 entries"],
    "depth of a stored directory tree": ["at most 64 levels"],
    "lease, which is the time for which content is kept": ["at most 400 days"],
    "replicas of one stored file": ["--replicas", "64"],
}
TESTS = {
    "[frame](control.md#frames) at a socket of a node": "a frame is refused if it is no MessagePack, too deep, or has more values than are allowed",
    "directories in a stored tree": "a tree that lists more folders than the limit is refused",
    "arguments of a message between engines": "a message beyond the limit fails at once",
    "nesting of the arguments between C++ engines": "a value that is nested too deeply is refused at the sender",
    "unanswered requests at one engine, counting unreliable requests and requests to a domain": "requests to a stuck engine stay bounded however old they are",
    "unreliable one-way messages that one node has sent to one engine, and that the engine has not handled": "one-way messages wait at their sender while their engine is stuck",
    "further one-way messages that wait at the sending node": "one-way messages that wait at their sender are bounded in size and in time",
    "one-way messages from one node that wait at the receiving node for one engine": "one-way messages beyond a peer's share hold up its link",
    "messages from one node to all busy engines of the receiving node": "the requests of one peer to many busy engines are bounded together",
    "key in the store, or name of a timer": "a write beyond the quota or a limit undoes its turn, and erasing makes room",
    "stored value, after encoding": "a write beyond the quota or a limit undoes its turn, and erasing makes room",
    "all keys, values and timers of an engine": "a write beyond the quota or a limit undoes its turn, and erasing makes room",
    "reliable message that a durable engine sends": "a reliable message that is too large to be stored undoes its turn",
    "events that wait for a durable engine to handle them": "a slow durable subscriber misses unreliable events beyond its queue",
    "undelivered reliable messages and answers of an engine": "a turn is undone if too much waits for its receiver",
    "reserve for further undelivered messages": "turns: two full outboxes drain each other, although each message is confirmed with another",
    "attempts to handle one message, timer or event": "a message that ends its process each time is set aside",
    "messages that wait for one peer": "a full queue drops the newest message",
    "connections of a node": "the number of links is limited",
    "concurrent TLS handshakes, incoming or outgoing": "at most 64 handshakes run at once",
    "nodes and engines that a node knows": "a flood of adverts evicts unused ones",
    "pairs of sender and receiver for which message ids are remembered": "a full table refuses new pairs of engines",
    "pairs of sender and receiver whose reliable messages a node receives": "a message is refused if a queue or table is full",
    "difference between the clocks of two nodes": "a message is in time within the allowed clock skew",
    "idempotency keys of a node's engines that are not durable": "no seed has reached the limit",
    "value that an engine reports to the log with `context.event`": "test_a_stranger_reaches_no_closed_handler_and_leaves_no_trace",
    "clients of each socket of a node": "is limited, and one that leaves makes room for another",
    "concurrent requests on one connection to a node's socket": "the channels of all clients are limited together",
    "[records of events](durable.md#events-that-an-engine-cannot-handle) that an engine has skipped": "too many publishers displace the idlest record, whose events are counted",
    "chains in the log of a topic, where each start of a publisher's node begins a chain": "a log forgets the oldest chains of a publisher that has too many, and says so",
    "topics in which a node takes part": "a node publishes once in each of very many topics, and its other topics go on",
    "topics that a node knows": "a node that knows as many topics as it can by default forgets one, and its handle brings it back",
    "events that wait for all subscribers of a node": "subscribers that do not fetch get their events from the logs later",
    "events in the logs of all topics of which the node is no log replica": "many topics together keep only their latest events",
    "domains that a node is in at once": "a node enters and leaves many domains, and starts again",
    "domains for which a node stores content": "the number of domains in a store is limited",
    "size of the content that one `get` fetches": "its files are larger than the caller allows",
    "entries that one `get` creates by repeating identical directories": "a few nested manifests stand for a million folders",
    "size of a message": "a session carries a message above the limit of other handles",
    "values in a message": "test_a_message_of_an_own_peer_has_any_number_of_values",
    "nesting of a message, which protects the node's stack": "a value that is nested too deeply is refused at the sender",
    "elements of a `caf::message` inside a message": "test_a_message_of_an_own_peer_has_any_number_of_types",
    "type names of a dynamically typed message, together": "a header with too many bytes of type names is refused",
    "name of an atom, or of a variant's alternative": "the name of an atom has at most 256 bytes",
    "context of an error or an exit reason": "test_an_error_of_an_own_peer_keeps_its_context",
    "handles, and different lists of types": "test_an_own_peer_has_more_handles_than_the_tables_have_for_others",
    "any input on a connection": "a session outlives a pause as long as the middleman's, but not a longer one",
    "the answer to a request": "a request waits for a slow link until it stalls or breaks, and never beyond the longest TTL",
    "the arrival of a reliable message": "a message that takes far longer than its ttl arrives once over a link of 64 kbit/s",
    "the confirmation of a reliable message": "a patient message lives while its link makes progress, and no longer",
    "the arrival of a session's data, of which up to 16 MiB are under way": "small messages get their outcomes while downloads share the line in the other direction",
    "a peer's answer to whether it can forward to an actor that this node has not reached yet": "a first contact with an introduced worker waits behind a download from the hub",
    "the next piece of a message above 960 KiB<!--body_size_max-->": "the pieces of a message wait for the next one while their link makes progress, but not for ever",
    "undelivered messages at a stop": "a stop ends soon after its data has stopped flowing, and logs the loss",
    "the data that a connection still carries after that": "a stop waits while its link carries unreliable messages",
}
SECONDS_MAX = 1 if os.environ.get("HANSE_OPTIMISED") == "1" else 5
PROGRAM = Path(HANSE).read_bytes()
HAS_SANITIZER = b"__asan_handle_no_return" in PROGRAM or b"__tsan_init" in PROGRAM  # they reserve terabytes and are slow

def cap_memory_and_time():
    if not HAS_SANITIZER:
        resource.setrlimit(resource.RLIMIT_DATA, (512 * MIB, 512 * MIB))
        resource.setrlimit(resource.RLIMIT_CPU, (10, 10))

def repeated(option, values):
    return [word for value in values for word in (option, value)]

def nested(depth):
    return "[" * depth + "]" * depth

def text_body(size):
    """A body whose encoding has `size` bytes: a list of one, and a text with a length of 32 bits."""
    return json.dumps(["x" * (size - 6)])

class Limits(Lab):
    settings = {"blocks": {"quota_bytes": 5 * MIB}}
    tried = set()

    def beyond(self, what, *words, **options):
        with self.subTest(what):
            self.tried.add(what)
            files, blocks, start = sorted(os.listdir()), stored_blocks(), processor_seconds_of_commands()
            result = run(*words, preexec_fn=cap_memory_and_time, **options)
            seconds = processor_seconds_of_commands() - start
            self.assertIn(result.returncode, (1, 2), said(result)[:500])
            for words in WORDS[what]:
                self.assertIn(words, said(result)[:2000])
            self.assertTrue(seconds < SECONDS_MAX or HAS_SANITIZER, f"{seconds:.1f} s")
            self.assertEqual((sorted(os.listdir()), stored_blocks()), (files, blocks))

    def beyond_in_configuration(self, what, **settings):
        self.beyond(what, "node", "run", write("c.json", json.dumps({"name": "n", "key_file": "k", **settings})))

    def beyond_in_domain(self, what, *words, **settings):
        self.beyond(what, "domain", "create", "--owner", self.shared("owner.key"), "--out", "d.json", "--introducer",
                    self.ticket, "--config", write("settings.json", json.dumps(settings)), *words)

    def test_files_that_people_edit(self):
        self.beyond("configuration, domain file or group file", "node", "run", write("c.json", " " * (MIB + 1)))
        self.beyond("configuration, domain file or group file", "domain", "show", "/dev/zero")
        os.truncate(write("big", ""), 64 * MIB + 1)
        self.beyond("scenario", "sim", "run", "big")
        self.beyond("file with the hosts of a test cluster", "cluster", "run", write("s.json", '{"nodes": [{"name": "n"}], "steps": []}'),
                    "--hosts", write("hosts", "#" * (MIB + 1)))
        self.beyond("key file", "domain", "create", "--owner", write("k", "x" * (16 * KIB + 1)), "--out", "d.json")
        self.beyond("passphrase", "id", "new", "--out", "new.key", "--passphrase-file", write("p", "x" * 1025))
        self.beyond("file of pre-shared keys", "domain", "psk", "--rotate", write("p", "#" * (8 * KIB + 1)))
        self.beyond("pre-shared key", "domain", "psk", "--rotate", write("p", "x" * 257))
        self.beyond("pre-shared keys that are valid at once", "domain", "psk", "--rotate",
                    write("p", "".join(f"{i:064}\n" for i in range(8))))
        self.beyond("file of an exported engine", "engine", "import", write("e", " " * (64 * KIB + 1)))
        for depth in 33, 100_000:
            deep = write("deep.json", '{"a":' * depth + "1" + "}" * depth)
            self.beyond("nesting of JSON", "node", "run", deep)
            self.beyond("nesting of JSON", "sim", "run", deep)
            self.beyond("nesting of JSON", "sim", "compare", deep, "gossip=false", "--scenario", "s.json")
            self.beyond("nesting of JSON", "engine", "spawn", "e", "--type", "echo", "--parameters", "@" + deep)

    def test_messages_and_events(self):
        send = "send", "echo", "--protocol", "echo/1.0"
        self.beyond("body of a message", *send, "--body", "@" + write("body", text_body(960 * KIB + 1)))
        self.beyond("event of a topic", "pub", "news", "--stdin", input=text_body(4 * MIB + 1).encode())
        for depth in 321, 100_000:
            self.beyond("nesting of a body", *send, "--body", "@" + write("body", nested(depth)))
            self.beyond("nesting of a body", "pub", "news", "--stdin", input=nested(depth).encode())
        self.beyond("whole number in a body", *send, "--body", f"[{2 ** 64}]")
        self.beyond("time to live of a message", *send, "--body", "[]", "--timeout", "3600001")
        self.beyond("name of a protocol", "send", "echo", "--protocol", "p" * 65 + "/1.0", "--body", "[]")
        self.beyond("earlier events that a new subscriber can ask for", "sub", "news", "--history", "1000001")
        with subprocess.Popen(["tr", "\\0", "x"], stdin=open("/dev/zero"), stdout=subprocess.PIPE) as endless:
            self.beyond("line on standard input or at a socket of a node", "pub", "news", "--stdin", stdin=endless.stdout)

    def test_an_event_of_the_largest_size_arrives(self):
        ok("pub", "news", "--stdin", input=text_body(4 * MIB).encode())
        event = json.loads(ok("--json", "sub", "news", "--history", "1", "--count", "1"))
        self.assertTrue(event["body"] == json.loads(text_body(4 * MIB)))

    def test_nodes(self):
        self.beyond("name of a node", "node", "init", "n", "--no-passphrase", "--name", "n" * 65)
        self.beyond("name of an engine", "engine", "spawn", "e" * 65, "--type", "echo")
        self.beyond("name of a project that `hanse new` creates", "new", "engine", "e" * 41)
        self.beyond("path of a socket", "--socket", "s" * 108, "peers")
        self.beyond_in_configuration("addresses of a node", listen=[f"tls://127.0.0.1:{7000 + i}" for i in range(9)])
        self.beyond_in_configuration("engines in a configuration", engines=[{"name": f"e{i}", "type": "echo"} for i in range(1025)])
        self.beyond_in_configuration("plug-ins in a configuration", plugins=[f"{i}.so" for i in range(65)])
        self.beyond_in_configuration("domains in a configuration", domains=[{"advert": f"{i}.json"} for i in range(65)])
        self.beyond_in_configuration("time to live of a message file in a spool directory", listen=["spool:///spool"], spool={"life_s": 30 * 86400 + 1})
        self.beyond("nodes of a test cluster", "cluster", "run",
                    write("s.json", '{"nodes": [{"name": "n", "count": 257}], "steps": []}'))

    def test_groups_domains_and_topics(self):
        members = [new_key(f"{i}.key") for i in range(65)]
        self.beyond("members of a group, including those of nested groups", "id", "group", "--threshold", "1", "--out", "g", *members)
        self.beyond("weight of a group's member", "id", "group", "--threshold", "1", "--out", "g", members[0] + ":65537")
        group = members[0]
        for level in range(17):
            group = ok("id", "group", "--threshold", "1", "--out", f"g{level}", group).split()[0]
        self.beyond("nesting of groups", "domain", "create", "--owner", "g16", "--out", "d.json", "--introducer",
                    self.ticket, *repeated("--group", [f"g{level}" for level in range(16)]))
        self.beyond_in_domain("name of a domain", "--name", "d" * 65)
        self.beyond_in_domain("introducers of a domain", *repeated("--introducer", [self.ticket] * 16))
        self.beyond_in_domain("instances of a domain", instances=[{"name": f"i{i:02}", "introducers": [self.ticket]} for i in range(17)])
        self.beyond_in_domain("parameters of a domain's protocol", *repeated("--parameter", [f"storage.p{i}=1" for i in range(33)]))
        self.beyond_in_domain("value of a protocol's parameter", "--parameter", "storage.p=" + "v" * 257)
        self.beyond_in_domain("configuration of a domain, encoded", *repeated(
            "--parameter", [f"{kind}.p{i}={'v' * 256}" for kind in ("storage", "membership") for i in range(32)]))
        self.beyond("key in a domain's key-value map", "domain", "put", "lab", "k" * 257, "v")
        self.beyond("value in a domain's key-value map", "domain", "put", "lab", "k", "v" * (16 * KIB + 1))
        topic = "topic", "create", "--key", "0.key", "--domain", "lab"
        self.beyond("name of a topic", *topic, "--name", "t" * 65)
        self.beyond("publishers that a topic names", *topic, *repeated("--publisher", members))
        self.beyond("tags of a topic", *topic, *repeated("--tag", [f"t{i}" for i in range(17)]))
        self.beyond("length of a tag", *topic, "--tag", "t" * 33)

    def test_content(self):
        write("file", os.urandom(5 * MIB))
        self.beyond("stored content of a domain at a node", "put", "file")
        self.beyond("lease, which is the time for which content is kept", "put", "file", "--lease", "401d")
        self.beyond("replicas of one stored file", "put", "file", "--replicas", "65")
        os.makedirs("/".join(["deep"] * 65))
        self.beyond("depth of a stored directory tree", "put", "deep")
        os.mkdir("wide")
        for i in range(262_145):  # links are the quickest entries to make
            if i % 50_000 == 0:
                original = write(f"original{i}", "")
            os.link(original, f"wide/{i}")
        self.beyond("entries of one stored directory", "put", "wide")

    def test_z_every_row_has_a_test(self):
        tests = "".join(file.read_text() for file in SOURCES.glob("test/**/*")
                        if file.suffix in (".cpp", ".py") and file.name != "limits.py")
        self.assertCountEqual(ROWS, [*WORDS, *TESTS])
        for what in ROWS:
            with self.subTest(what):
                self.assertTrue(TESTS[what] in tests if what in TESTS else what in self.tried)

if __name__ == "__main__":
    unittest.main()
