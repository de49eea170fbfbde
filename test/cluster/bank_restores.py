"""Accounts on three nodes pay each other while their nodes are killed, backed up and restored, whole or one engine at a time.
A restore may forget only what was booked after its backup. All other transfers take effect once.
Usage: bank_restores.py HANSE BANK_PLUGIN [SEED [ROUNDS]]"""

import concurrent.futures
import contextlib
import itertools
import random
import re
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))
from node_process import NodeProcess, Refusal

PROGRAM, PLUGIN = (Path(word).resolve() for word in sys.argv[1:3])
SEED = int(sys.argv[3]) if len(sys.argv) > 3 else random.randrange(10**9)
ROUNDS = int(sys.argv[4]) if len(sys.argv) > 4 else 4
ACCOUNTS = ["ann", "bob", "cy"]
OPENING_BALANCE = 1_000_000
PATIENCE_SECONDS = 120


def booked_in(database):
    """Returns the entries of the ledger in a database that no node has open. Each node has one account."""
    with contextlib.closing(sqlite3.connect(database)) as db:
        found = (re.search(rb"v((paid|received)/\d{20})$", name) for name, in db.execute("SELECT name FROM entry"))
        return {match[1].decode() for match in found if match}


class Bank:
    def __init__(self, folder, stack):
        self.folder, self.dice = folder, random.Random(SEED)
        self.homes = {name: NodeProcess(PROGRAM, folder / name, plugins=[str(PLUGIN)]) for name in ACCOUNTS}
        self.teller = NodeProcess(PROGRAM, folder / "teller")
        nodes = [self.teller, *self.homes.values()]
        for node in nodes:
            stack.callback(node.kill)
            node.start()
        for one, other in itertools.permutations(nodes, 2):
            one.ask("add", ticket=other.ticket)
        self.peers = {name: node.ask("spawn_engine", name=name, type="account")["identity"] for name, node in self.homes.items()}
        for name, node in self.homes.items():  # the second spawn gives each account the identities that the first has made
            node.ask("spawn_engine", name=name, type="account", peers=self.peers)
        self.calls, self.forgotten = [], set()
        self.numbers = itertools.count(1)
        self.closing = threading.Event()

    def call(self, account, *body):
        return self.teller.ask("send", destination=self.peers[account], protocol="account/1.0", body=body, reliable=True,
                               expect_reply=True, timeout_ms=1000 * PATIENCE_SECONDS)

    def order_transfers(self, seed):
        dice = random.Random(seed)
        while not self.closing.wait(0.02):
            number, payer, payee, amount = next(self.numbers), dice.choice(ACCOUNTS), dice.choice(ACCOUNTS), dice.randint(1, 100)
            try:
                self.call(payer, "transfer", number, payee, amount)
                outcome = ""
            except Refusal as e:
                outcome = str(e)
            self.calls.append((number, payer, payee, amount, outcome))

    def await_calls(self, count):
        wanted, deadline = len(self.calls) + count, time.monotonic() + PATIENCE_SECONDS
        while len(self.calls) < wanted:
            assert time.monotonic() < deadline, "the accounts make no progress"
            time.sleep(0.01)

    def kill_any(self):
        self.await_calls(self.dice.randint(5, 25))
        node = self.homes[self.dice.choice(ACCOUNTS)]
        node.kill()
        node.start()

    def go_back(self, number):
        """Backs up a node under load, and restores it in even rounds, and only its account in odd ones."""
        name = self.dice.choice(ACCOUNTS)
        node, backup = self.homes[name], self.folder / f"backup{number}"
        subprocess.run(node.command("node", "backup", backup), check=True, stdout=subprocess.DEVNULL)
        self.await_calls(self.dice.randint(3, 10))
        if number % 2 == 1:
            node.ask("stop_engine", engine=name)
        node.kill()
        last, saved = (shutil.copytree(place, self.folder / f"{kind}{number}", ignore=shutil.ignore_patterns("*.sock"))
                       for kind, place in (("last", node.data), ("saved", backup)))
        self.forgotten |= booked_in(last / "node.db") - booked_in(saved / "node.db")
        if number % 2 == 0:
            shutil.rmtree(node.folder)
            subprocess.run([PROGRAM, "node", "restore", backup, node.folder], check=True, capture_output=True)
            node.start()
        else:
            node.start()
            subprocess.run(node.command("engine", "restore", name, "--from", backup), check=True, capture_output=True)

    def problems(self):
        ledgers = {name: node.values_of(name) for name, node in self.homes.items()}
        found = [f"the entries of {name} do not add up to its balance" for name, ledger in ledgers.items()
                 if ledger.pop("balance", OPENING_BALANCE) != OPENING_BALANCE + sum(ledger.values())]
        for number, payer, payee, amount, outcome in self.calls:
            debit, credit = f"paid/{number:020}", f"received/{number:020}"
            booked = -ledgers[payer].get(debit, 0), ledgers[payee].get(credit, 0)
            allowed = {(amount, amount)}
            if outcome.startswith("in_doubt"):  # it was sent to a node before its restore
                allowed.add((0, 0))
            elif outcome:
                found.append(f"transfer {number} has failed: {outcome}")
            if debit in self.forgotten:  # its credit may have left, and the teller's repetition may pay again
                allowed |= {(0, 0), (0, amount), (amount, 2 * amount)}
            if credit in self.forgotten:
                allowed.add((amount, 0))
            is_given_up = booked == (amount, 0) and any(
                m.get("body") == ["credit", number, amount] for m in self.homes[payer].ask("engine_set_aside", engine=payer)["messages"])
            if booked not in allowed and not is_given_up:
                found.append(f"transfer {number} of {amount} from {payer} to {payee} is booked as {booked}")
        return found


def main():
    print(f"seed {SEED}", flush=True)
    with tempfile.TemporaryDirectory(prefix="bank") as folder, contextlib.ExitStack() as stack:
        bank = Bank(Path(folder), stack)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            tellers = [pool.submit(bank.order_transfers, bank.dice.random()) for _ in range(3)]
            try:
                for number in range(ROUNDS):
                    bank.kill_any()
                    bank.go_back(number)
                    bank.kill_any()
                bank.await_calls(20)
            finally:
                bank.closing.set()
        for teller in tellers:
            teller.result()
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (problems := bank.problems()) and time.monotonic() < deadline:  # credits may be under way
            time.sleep(1)
    touched = {int(entry.split("/")[1]) for entry in bank.forgotten}
    print(f"{len(bank.calls)} transfers, of which {ROUNDS} restores have forgotten a part of {len(touched)}")
    if not 0 < len(touched) < len(bank.calls):
        problems.append("the run proves nothing")
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
