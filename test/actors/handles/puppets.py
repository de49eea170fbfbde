"""Runs the processes of puppet.hpp over one of the two remotings, and keeps a transcript of what they see.

Ids, nodes and ports differ from run to run, so the transcript has the names that they have at home. An actor's name
begins with that of its process: a1 lives in A.
"""
import queue
import re
import socket
import subprocess
import tempfile
import threading
from contextlib import ExitStack

from mapped_port import MappedPort

SILENCE_S = 40  # A run is stuck after so long without a line or a forwarded byte. Only a failure takes this long.
ENDS = ("down", "exit")


class Stuck(Exception):
    """The program cannot go on, because something that it waits for does not happen."""


def home_of(actor):
    return actor[0].upper()


class Puppets(ExitStack):
    def __init__(self, command, env):
        super().__init__()
        self.command, self.env = command, env
        self.transcript = []
        self.processes, self.nodes, self.actors, self.mapped = {}, {}, {}, []
        self.lines = queue.SimpleQueue()
        self.log = self.enter_context(tempfile.TemporaryFile("a+", errors="replace"))

    def start(self, name):
        process = subprocess.Popen(self.command, env=self.env, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=self.log)
        reader = threading.Thread(target=lambda: [self.lines.put((name, line.strip())) for line in process.stdout])
        reader.start()
        self.processes[name] = self.enter_context(process)
        self.callback(reader.join)
        self.callback(process.kill)

    def stop(self, name):
        """Lets a process stop as soon as its actors have ended."""
        self.transcript.append(f"{name}: stop")
        self.processes[name].stdin.close()

    def note_status(self, name):
        try:
            self.transcript.append(f"  {name} exits with {self.processes[name].wait(SILENCE_S)}")
        except subprocess.TimeoutExpired:
            raise Stuck(f"{name} does not stop") from None

    def reserve_port(self):
        """Returns a port that refuses connections, and that the kernel gives to nobody else during the run."""
        family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET
        holder = self.enter_context(socket.socket(family))
        if family == socket.AF_INET6:
            holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        holder.bind(("", 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return holder.getsockname()[1]

    def map_port(self, host, port, *rates):
        self.mapped.append(MappedPort((host, port), *rates))
        self.callback(self.mapped[-1].close)
        return self.mapped[-1].port

    def spawn(self, actor, traps_exits=True):
        self.write(home_of(actor), f"spawn {actor} {'trapping' if traps_exits else 'plain'}")
        number, node = re.fullmatch(r"process <(\d+)@(.*)>", self.next_line()[1]).groups()
        self.nodes[node], self.actors[number, node] = home_of(actor), actor

    def introduce(self, actor, other):
        """Gives an actor a handle that its process has."""
        self.ask(home_of(actor), f"introduce {actor} {other}")

    def ask(self, process, command, **ports):
        """Runs a command of the process, and returns its result. Each of `ports` fills its place in the command."""
        self.transcript.append(f"{process}: {command}")
        self.write(process, command.format(**ports))
        result = self.named(*self.next_line()).removeprefix("process ")
        shown = re.sub(r"^port \d+", "a port", result)
        for name, port in ports.items():
            shown = f"port {{{name}}}" if result == f"port {port}" else shown
        self.transcript.append("  " + shown)
        return result

    def tell(self, actor, orders):
        """Lets an actor follow these orders in one handler."""
        self.transcript.append(f"{actor}: {orders}")
        self.write(home_of(actor), f"tell {actor} {orders}")

    def observe(self, count, with_reasons=True):
        """Waits for so many observations of actors.

        CAF promises no order between actors, nor between reports of ends, so those are sorted. Such a report says how
        many letters of the ended actor came before it.
        """
        seen = []
        try:
            for _ in range(count):
                seen.append(self.named(*self.next_line()))
        finally:
            if not with_reasons:
                seen = [re.sub(" letters with .*", " letters", line) for line in seen]
            seen.sort(key=lambda line: (line.split()[0], line if line.split()[1] in ENDS else ""))
            self.transcript += ["  " + line for line in seen]

    def copy_as_bytes(self, writer, actor, reader):
        """Lets `writer` serialize its handle of an actor, and `reader` deserialize the bytes."""
        self.tell(writer, f"write {actor}")
        written = self.next_line()[1]
        if written.split()[1] != "wrote":
            raise Stuck(written)
        self.write(home_of(reader), f"tell {reader} read {written.split()[2]}")
        read = self.named(*self.next_line())
        # Away from the actor's home, the middleman finds nobody. Hanse may find the actor, but no other.
        if home_of(reader) != home_of(actor):
            read = re.sub(f"(nobody|<{actor} at {home_of(actor)}>(={actor})?)$", f"{actor} or nobody", read)
        self.transcript.append("  " + read)

    def logged(self):
        self.log.seek(0)
        return self.log.read()

    def write(self, process, line):
        try:
            print(line, file=self.processes[process].stdin, flush=True)
        except BrokenPipeError:
            raise Stuck(f"{process} has gone") from None

    def next_line(self):
        while True:
            forwarded = sum(port.forwarded for port in self.mapped)
            try:
                return self.lines.get(timeout=SILENCE_S)
            except queue.Empty:
                if sum(port.forwarded for port in self.mapped) < forwarded + 20_000:  # heartbeats are no progress
                    statuses = {name: process.poll() for name, process in self.processes.items()}
                    raise Stuck(f"nothing more happens; the exit statuses are {statuses}") from None

    def named(self, process, line):
        """Replaces each id and node with its name. The node of the process that has printed the line is `local`."""
        def name(match):
            number, node = match.groups()
            home = self.nodes.get(node, "an unknown node")
            actor = self.actors.get((number, node), "an unknown id") if number else "the node"
            return f"<{actor} at {'local' if home == process else home}>"
        return re.sub(r"<(\d*)@([^>]*)>", name, line)
