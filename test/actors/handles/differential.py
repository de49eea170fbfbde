"""Runs drawn programs as processes, over CAF's middleman and over hanse::remoting. All actors must see the same.

The programs draw messages, monitors, links and handles; the life of ports; and slow lines. They draw only what CAF
makes deterministic. Their models say how many observations to wait for, and the middleman says what those are.

Usage: differential.py HANSE FARM. With FARM_OVER_MIDDLEMAN in the environment, both runs use the middleman. Check a
new kind of step in that way with many seeds.
"""
import difflib
import os
import random
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from puppets import Puppets, Stuck, home_of

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))
from scenario_kit import Case, main, seeds, skip

FARM = Path(sys.argv.pop(2)).resolve()
OVER_MIDDLEMAN = {**os.environ, "FARM_OVER_MIDDLEMAN": "1"}


def loopback_hosts():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        return ["127.0.0.1", "::1"]
    except OSError:
        return ["127.0.0.1"]


HOSTS = loopback_hosts()


class Society:
    """Actors that talk, watch each other and end. A plain actor ends with a linked one, and any other traps exits."""

    def __init__(self, run, draw):
        self.run, self.draw = run, draw
        self.knows = {}  # has the living actors
        self.plain, self.monitors, self.links = set(), set(), set()
        self.labels = 0

    def add_process(self, name, count):
        self.run.start(name)
        actors = [f"{name.lower()}{n}" for n in range(1, count + 1)]
        self.plain |= {actor for actor in actors[1:] if self.draw.random() < 0.4}
        for actor in actors:
            self.run.spawn(actor, actor not in self.plain)
        for actor in actors:
            self.knows[actor] = set(actors)
            for other in actors:
                self.run.introduce(actor, other)

    def connect(self, client, server, *rates):
        """Gives the client's actors a handle of the server's first actor. With `rates`, the line is slow."""
        first, port = server.lower() + "1", self.run.reserve_port()
        self.run.ask(server, f"publish {first} {{port}} 127.0.0.1", port=port)
        port = self.run.map_port("127.0.0.1", port, *rates) if rates else port
        if not (found := self.run.ask(client, f"remote_actor 127.0.0.1 {{port}} {first}", port=port)).startswith("<"):
            raise Stuck(found)
        for actor in self.knows:
            if home_of(actor) == client:
                self.run.introduce(actor, first)
                self.knows[actor].add(first)

    def label(self):
        self.labels += 1
        return f"m{self.labels}"

    def pick(self, actors):
        return self.draw.choice(sorted(actors)) if actors else None

    def partner(self, actor, among):
        """Returns an actor that `actor` knows, and mostly a remote one. Returns None if there is none."""
        known = self.knows[actor] & set(among) - {actor}
        remote = {other for other in known if home_of(other) != home_of(actor)}
        return self.pick(remote if remote and self.draw.random() < 0.8 else known)

    def live(self, steps):
        for step in self.draw.choices([self.talk, self.watch, self.copy_as_bytes, self.end], [12, 6, 3, 1], k=steps):
            step(self.pick(self.knows))

    def talk(self, sender):
        """Sends letters along one route, on which each actor but the last delegates them."""
        route = [sender]
        for _ in range(self.draw.choice([1, 1, 2, 3])):
            route += filter(None, [self.partner(route[-1], self.knows.keys() - route)])
        if len(route) == 1:
            return
        orders, count = [], 0
        for verb in self.draw.choices(["send", "anon_send", "request"], k=self.draw.randint(1, 4)):
            handle = self.pick(self.knows[sender] | {"-"})
            onward = ",".join([*route[2:], self.draw.choice(["answer", "answer", "fail"])])
            orders.append(f"{verb} {route[1]} {self.label()} {handle} {onward} {self.draw.choice([0, 0, 100, 20_000])}")
            count += len(route) - 1 + (verb == "request")
            for actor in route:
                self.knows[actor] |= {handle} - {"-"}
        self.run.tell(sender, " ".join(orders))
        self.run.observe(count)

    def round_trip(self, actor, other, before="", handle="-"):
        """The answer proves that the other process knows of a link or a monitor that `before` has changed."""
        self.run.tell(actor, f"{before} request {other} {self.label()} {handle} answer 0".strip())
        self.run.observe(2)
        self.knows[other] |= {handle} - {"-"}

    def watch(self, actor):
        """Adds or removes a monitor or a link. A plain actor has no monitors, as they would race with its links."""
        if not (other := self.partner(actor, self.knows)):
            return
        if actor in self.plain or self.draw.random() < 0.5:
            self.toggle_link(actor, other)
        else:
            self.toggle_monitor(actor, other)

    def toggle_link(self, actor, other):
        link = frozenset((actor, other))
        self.round_trip(actor, other, f"{'unlink' if link in self.links else 'link'} {other}")
        self.links ^= {link}

    def toggle_monitor(self, actor, other):
        self.round_trip(actor, other, f"{'demonitor' if (actor, other) in self.monitors else 'monitor'} {other}")
        self.monitors ^= {(actor, other)}

    def copy_as_bytes(self, writer):
        actor = self.pick(self.knows[writer])
        readers = [other for other in self.knows if home_of(other) == home_of(actor) or self.draw.random() < 0.3]
        self.run.copy_as_bytes(writer, actor, self.pick(readers))

    def end(self, actor):
        """Sends an exit message, or lets the actor quit right after it has sent its last letters."""
        if len(self.knows) <= 3:
            return
        other = self.partner(actor, self.knows)
        if other and self.draw.random() < 0.4 and frozenset((actor, other)) not in self.links:
            self.run.tell(actor, f"exit {other} {self.label()}")
            self.run.observe(self.bury(other, True) if other in self.plain else 1)
            return
        receiver = self.partner(actor, self.knows.keys() - self.plain)
        sizes = self.draw.choices([0, 20_000], k=self.draw.randint(0, 3)) if receiver else []
        self.run.observe(self.send_and_quit(actor, receiver, sizes))

    def send_and_quit(self, actor, receiver, sizes):
        """Returns the number of observations that follow."""
        orders = [f"{self.draw.choice(['send', 'anon_send'])} {receiver} {self.label()} - answer {size}" for size in sizes]
        reason = self.draw.choice(["normal", self.label(), self.label()])
        self.run.tell(actor, " ".join([*orders, "quit", reason]))
        return len(sizes) + self.bury(actor, reason != "normal")

    def bury(self, actor, has_failed):
        """Forgets an actor, and those that end with it. Returns the number of observations that their ends cause."""
        ended = {actor}
        while has_failed and (more := {a for link in self.links if link & ended for a in link & self.plain} - ended):
            ended |= more
        downs = [pair for pair in self.monitors if pair[0] not in ended and pair[1] in ended]
        exits = [link for link in self.links if link & ended and link - ended - self.plain]
        self.monitors = {pair for pair in self.monitors if ended.isdisjoint(pair)}
        self.links = {link for link in self.links if not link & ended}
        self.knows = {a: known - ended for a, known in self.knows.items() if a not in ended}
        return len(ended) + len(downs) + len(exits)


def actors(run, draw, _seed):
    """Two processes, three in a row, or three in a ring. In a row, A and C have handles of each other only from B."""
    society = Society(run, draw)
    lines = draw.choice([["AB"], ["AB", "BC"], ["AB", "BC"], ["AB", "BC", "CA"]])
    for name in sorted(set("".join(lines))):
        society.add_process(name, 3)
    for line in lines:
        society.connect(*draw.sample(line, 2))
    society.live(80)
    while len(society.knows) > 3:  # so that the monitors and links fire
        society.end(society.pick(society.knows))
        society.live(3)


def slow_line(run, draw, seed):
    """A worker W talks with R over a slow line, sends its results, and ends. Mostly, its process stops as well."""
    # The long transfers outlast time limits of 5 s and of 30 s. Few seeds have them, because each takes as long.
    seconds, rate = (35, 300_000) if seed % 50 == 0 else (8, 1_250_000) if seed % 10 == 1 else (0.4, draw.choice([200_000, 2_000_000]))
    rates = draw.choice([[rate, None], [rate, rate], [rate, 100_000], *([[None, 100_000]] if seconds < 1 else [])])
    society = Society(run, draw)
    society.add_process("W", 1)
    society.add_process("R", 1)
    if draw.random() < 0.5:
        society.connect("W", "R", *rates)
        society.round_trip("w1", "r1", handle="w1")
    else:
        society.connect("R", "W", *reversed(rates))
        society.round_trip("r1", "w1", handle="r1")
    for actor in "w1", "r1":
        society.talk(actor)
    count = draw.choice([1, 3, 20])
    stops = seconds > 1 or draw.random() < 0.7
    draw.choice([society.toggle_monitor, society.toggle_link])("r1", "w1")
    observations = society.send_and_quit("w1", "r1", [int(seconds * rate / count)] * count)
    if not stops:
        run.observe(observations)
        return
    run.stop("W")
    # The middleman's stop races with the report of the worker's end, so R may see a lost connection as the reason.
    run.observe(observations, with_reasons=False)
    run.note_status("W")


class Ports:
    """A server S opens and closes ports, and clients look for its actors there."""

    ACTORS = ("s1", "s2", "s3")

    def __init__(self, run, draw, _seed):
        self.run, self.draw = run, draw
        self.numbers = {f"p{n}": run.reserve_port() for n in range(1, draw.randint(1, 3) + 1)}
        self.listening = {}  # the address of each open port, and its actor or None
        self.clients = iter("ABCDEFGHIJKLMNOPQRTUVWXYZ")
        self.client, self.cached, self.found = None, set(), set()
        run.start("S")
        for actor in self.ACTORS:
            run.spawn(actor)
        for step in draw.choices([self.open, self.open_any, self.close, self.look, self.call], [10, 1, 5, 10, 2], k=24):
            step(draw.choice(sorted(self.numbers)))
        for port in sorted(self.numbers):
            self.look(port)

    def ask(self, process, command, port):
        return self.run.ask(process, command.replace("PORT", f"{{{port}}}"), **{port: self.numbers[port]})

    def opening(self, addresses):
        address, actor = self.draw.choice(addresses), self.draw.choice([*self.ACTORS, None])
        return address, actor, f"publish {actor} PORT {address}" if actor else f"open PORT {address}"

    def open(self, port):
        """Tries a used port only at an address that is taken, because the middleman confuses two listeners of a port."""
        addresses = ["all", "0.0.0.0", *HOSTS]
        if port in self.listening and (taken := self.listening[port][0]) != "all":
            addresses = [taken] if taken == "::1" else ["all", "0.0.0.0", "127.0.0.1"]
        address, actor, command = self.opening(addresses)
        self.ask("S", command, port)
        self.listening.setdefault(port, (address, actor))

    def open_any(self, _port):
        address, actor, command = self.opening(["all", *HOSTS])
        if not (result := self.run.ask("S", command.replace("PORT", "0"))).startswith("port "):
            raise Stuck(result)
        port = f"any{len(self.run.transcript)}"
        self.numbers[port], self.listening[port] = int(result.split()[1]), (address, actor)

    def close(self, port):
        owner = self.listening.get(port, (None, None))[1]
        actor = owner if owner and self.draw.random() < 0.7 else self.draw.choice(self.ACTORS)
        command, closed = self.draw.choice([
            ("close PORT", [port]),
            (f"unpublish {actor} PORT", [port] if actor == owner else []),
            (f"unpublish {actor} 0", [name for name, (_, published) in self.listening.items() if published == actor])])
        self.ask("S", command, port)
        for name in closed:
            self.listening.pop(name, None)
            if name.startswith("any"):  # It is not reserved, so another program may get it now.
                del self.numbers[name]

    def look(self, port):
        address, actor = self.listening.get(port, (None, None))
        served = {None: [], "all": HOSTS, "0.0.0.0": ["127.0.0.1"]}.get(address, [address])
        host = self.draw.choice(served if port.startswith("any") else HOSTS)
        is_mapped = host in served and self.draw.random() < 0.3
        # The middleman remembers the actor that it has found at a host and a port, and does not look there again.
        if not self.client or (host, port) in self.cached:
            self.new_client()
        name = actor or "-"
        # CAF 1.1 throws in remote_actor if the port is open and has no actor.
        verb = "connect" if host in served and not actor else self.draw.choice(["remote_actor", "remote_actor", "connect"])
        if is_mapped:
            self.run.transcript.append(f"the mapped port leads to {host} {{{port}}}")
            result = self.run.ask(self.client, f"{verb} 127.0.0.1 {{mapped}} {name}", mapped=self.run.map_port(host, self.numbers[port]))
        else:
            result = self.ask(self.client, f"{verb} {host} PORT {name}", port)
        if actor and host in served:
            self.cached |= set() if is_mapped else {(host, port)}
            if verb == "remote_actor":
                if not result.startswith("<"):
                    raise Stuck(result)
                self.found.add((self.client.lower() + "1", actor))
                self.run.introduce(self.client.lower() + "1", actor)

    def new_client(self):
        self.client, self.cached = next(self.clients), set()
        self.run.start(self.client)
        self.run.spawn(self.client.lower() + "1")

    def call(self, _port):
        """A handle goes on working, whatever has become of its port."""
        if self.found:
            caller, actor = self.draw.choice(sorted(self.found))
            self.run.tell(caller, f"request {actor} call - answer 0")
            self.run.observe(2)


def transcript_of(program, seed, env):
    """Returns what the program has seen, and what its processes have logged."""
    # A stopped middleman leaves its last bytes to the kernel, which drops them if a heartbeat of the peer arrives.
    option = "--caf.middleman.heartbeat-interval=0s" if "FARM_OVER_MIDDLEMAN" in env else "--hanse.own-peers=secret:" + os.urandom(16).hex()
    with Puppets([FARM, "--role=puppet", "--caf.scheduler.max-threads=2", "--caf.scheduler.policy=sharing", option], env) as run:
        try:
            program(run, random.Random(seed), seed)
        except Stuck as why:
            run.transcript.append(f"stuck: {why}")
        return run.transcript, run.logged()


class Differential(Case):
    def compare(self, program):
        for seed in seeds(6):
            print(f"HANSE_SEED={seed}", flush=True)
            with self.subTest(HANSE_SEED=seed), ThreadPoolExecutor() as pool:
                runs = [pool.submit(transcript_of, program, seed, env) for env in (OVER_MIDDLEMAN, os.environ)]
                (theirs, their_log), (ours, our_log) = [run.result() for run in runs]
                self.assertFalse(theirs[-1].startswith("stuck"), "\n".join(["the reference fails:", *theirs[-30:], their_log]))
                difference = list(difflib.unified_diff(theirs, ours, "the middleman", "Hanse", lineterm=""))
                self.assertFalse(bool(difference), "\n".join(["", *difference, our_log]))

    def test_actors_see_the_same_messages_ends_and_identities(self):
        self.compare(actors)

    def test_ports_open_close_and_fail_alike(self):
        self.compare(Ports)

    def test_the_last_messages_of_a_sender_arrive_over_a_slow_line(self):
        self.compare(slow_line)


if subprocess.run([FARM, "--no-such-option"], env=OVER_MIDDLEMAN, capture_output=True, check=False).returncode == 77:
    skip("it needs scripts/bootstrap --caf-io")
main()
