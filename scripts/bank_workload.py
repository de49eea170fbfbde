"""The workload `bank` of scripts/fault-report. Accounts (apps/examples/bank.hpp) on five nodes move money by reliable
messages, while their nodes are killed, their disks fill up, and they move. A sixth node orders the transfers."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import itertools
import json
import random
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from node_process import NodeProcess, Refusal

ACCOUNTS = ["ann", "bob", "cy", "dee", "eve"]
OPENING_BALANCE = 1_000_000
TELLERS = 4  # calls under way
CALL_SECONDS = 120  # every account is back long before, so every call has to succeed
PAUSE_SECONDS = 0.05  # of a teller between two calls


class Bank:
    def __init__(self, program: Path, plugin: Path, place: Path, seed: int, stack: contextlib.ExitStack):
        self.dice = random.Random(seed)
        self.faults: collections.Counter[str] = collections.Counter()
        self.calls: list[dict[str, Any]] = []
        self.problems: list[str] = []
        self.closing = threading.Event()
        self.numbers = itertools.count(1)
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bank")))  # sockets need short paths
        self.nodes = []
        for name in "n1", "n2", "n3", "n4", "n5":
            disk = work / f"{name}.disk"
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=48m,mode=700", "tmpfs", disk], check=True)
            stack.callback(subprocess.call, ["umount", str(disk)])
            self.nodes.append(NodeProcess(program, work / name, data_dir=str(disk / "data"), plugins=[str(plugin)]))
        self.teller = NodeProcess(program, work / "teller")
        for node in [*self.nodes, self.teller]:
            (node.folder / "log").symlink_to(place / f"{node.name}.log")
            stack.callback(node.kill)
            node.start()
        for one, other in itertools.permutations([self.teller, *self.nodes], 2):
            one.ask("add", ticket=other.ticket)
        self.homes = dict(zip(ACCOUNTS, self.nodes))
        # The second spawn gives each account the identities that the first has made.
        self.peers = {name: node.ask("spawn_engine", name=name, type="account")["identity"] for name, node in self.homes.items()}
        for name, node in self.homes.items():
            node.ask("spawn_engine", name=name, type="account", peers=self.peers)

    def order_transfers(self, seed: float) -> None:
        dice = random.Random(seed)
        while not self.closing.wait(PAUSE_SECONDS):
            call: dict[str, Any] = {"number": next(self.numbers), "from": dice.choice(ACCOUNTS), "to": dice.choice(ACCOUNTS),
                                    "amount": dice.randint(1, 100), "error": ""}
            try:
                self.teller.ask("send", destination=self.peers[call["from"]], protocol="account/1.0", reliable=True,
                                expect_reply=True, timeout_ms=1000 * CALL_SECONDS,
                                body=["transfer", call["number"], call["to"], call["amount"]])
            except Refusal as e:
                call["error"] = str(e)
            self.calls.append(call)

    def kill(self, node: NodeProcess) -> None:
        node.kill()
        self.faults["kill -9"] += 1
        time.sleep(self.dice.uniform(0, 0.2))
        node.start()

    def fill_disk(self, node: NodeProcess) -> None:
        """A node stops when it cannot commit."""
        filler = node.data.with_name("filler")
        with contextlib.suppress(OSError), open(filler, "wb", buffering=0) as file:
            while True:
                file.write(bytes(1 << 20))
        with contextlib.suppress(subprocess.TimeoutExpired):
            assert node.process
            node.process.wait(3)
            self.faults["stops for a full disk"] += 1
        self.faults["full disks"] += 1
        filler.unlink()
        self.kill(node)

    def move(self, name: str) -> None:
        """Kills one of the two nodes during every second move, and repeats the move until it is complete."""
        source = self.homes[name]
        target = self.dice.choice([node for node in self.nodes if node is not source])
        command = source.command("engine", "move", self.peers[name], "--to", target.socket)
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as mover:
            if self.dice.random() < 0.5:
                time.sleep(self.dice.uniform(0, 0.15))
                self.kill(self.dice.choice([source, target]))
        self.faults["interrupted moves"] += mover.returncode != 0
        if source.state_of(name) == target.state_of(name) == "running":
            self.problems.append(f"{name} runs on {source.name} and on {target.name}")
        if source.state_of(name):
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        self.homes[name] = target
        self.faults["moves"] += 1

    def cause_faults(self, kills: int) -> None:
        for step in itertools.count():
            if self.faults["kill -9"] >= kills:
                return
            time.sleep(self.dice.uniform(0.1, 0.6))
            busy = self.homes[self.dice.choice(ACCOUNTS)]
            if step % 8 == 2:
                self.fill_disk(busy)
            elif step % 4 == 1:
                self.move(self.dice.choice(ACCOUNTS))
            else:
                self.kill(busy)

    def settled_ledgers(self) -> dict[str, dict[str, int]]:
        """Waits until no money is under way."""
        def balance(name: str) -> int:
            return int(self.teller.ask("send", destination=self.peers[name], protocol="account/1.0", body=["balance"],
                                       reliable=True, expect_reply=True, timeout_ms=1000 * CALL_SECONDS)["reply"][0])

        deadline = time.monotonic() + CALL_SECONDS
        while sum(map(balance, ACCOUNTS)) < len(ACCOUNTS) * OPENING_BALANCE and time.monotonic() < deadline:
            time.sleep(0.2)
        return {name: node.values_of(name) for name, node in self.homes.items()}


def run_round(program: Path, plugin: Path, seed: int, kills: int, place: Path) -> None:
    """Writes the history of one round to bank.json in `place`."""
    place.mkdir(parents=True)
    with contextlib.ExitStack() as stack:
        bank = Bank(program, plugin, place, seed, stack)
        with concurrent.futures.ThreadPoolExecutor(TELLERS) as pool:
            tellers = [pool.submit(bank.order_transfers, bank.dice.random()) for _ in range(TELLERS)]
            try:
                bank.cause_faults(kills)
            finally:
                bank.closing.set()
        for teller in tellers:
            teller.result()
        history = {"faults": bank.faults, "problems": bank.problems, "calls": bank.calls, "ledgers": bank.settled_ledgers()}
        (place / "bank.json").write_text(json.dumps(history, indent=0))


def check(history: dict[str, Any]) -> list[str]:
    """Returns the problems of a round."""
    problems, ledgers = list(history["problems"]), history["ledgers"]
    total = sum(ledger.get("balance", OPENING_BALANCE) for ledger in ledgers.values())
    if total != len(ACCOUNTS) * OPENING_BALANCE:
        problems.append(f"the sum has changed by {total - len(ACCOUNTS) * OPENING_BALANCE}")
    if not history["calls"]:
        problems.append("no transfer was ordered")
    for call in history["calls"]:
        number, amount = call["number"], call["amount"]
        paid = -ledgers[call["from"]].get(f"paid/{number:020}", 0)
        received = ledgers[call["to"]].get(f"received/{number:020}", 0)
        if call["error"]:
            problems.append(f"transfer {number} has failed: {call['error']}")
        if paid != received or paid not in ((0, amount) if call["error"] else (amount,)):
            problems.append(f"transfer {number} of {amount} was debited with {paid} and credited with {received}")
    return problems


def summary(rounds: list[Path]) -> tuple[str, bool]:
    """Returns the report of all rounds as Markdown, and whether they had no problem."""
    faults: collections.Counter[str] = collections.Counter()
    problems, calls = [], 0
    for place in rounds:
        history = json.loads((place / "bank.json").read_text())
        faults.update(history["faults"])
        calls += len(history["calls"])
        problems += [f"- {place.name}: {text}" for text in check(history)]
    verdict = f"{len(problems)} problems" if problems else "the sum is the same, and each was confirmed and booked once"
    lines = [f"# {calls} transfers: {verdict}", "", "Faults: " + ", ".join(f"{n} {kind}" for kind, n in faults.items()) + ".", "",
             "Each directory has the logs of a round, and its calls and ledgers in `bank.json`.", "", *problems[:200]]
    return "\n".join(lines) + "\n", not problems
