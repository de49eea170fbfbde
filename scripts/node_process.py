"""A node in a process of its own on loopback, for scripts that kill it."""

from __future__ import annotations

import json
import socket
import subprocess
from pathlib import Path
from typing import Any


class Refusal(Exception):
    """The node has answered with an error, or not at all."""


def run_node(program: list[Any], config: Path | str, **options: Any) -> tuple[subprocess.Popen[bytes], dict[str, Any]]:
    """Starts a node, and returns its process and its first line, which is empty if it has failed. `options` are those of Popen."""
    options.setdefault("stdin", subprocess.DEVNULL)
    process = subprocess.Popen([*program, "--json", "node", "run", config], stdout=subprocess.PIPE, **options)
    assert process.stdout
    line = process.stdout.readline()
    return process, json.loads(line) if b'"ready"' in line else {}


class NodeProcess:
    def __init__(self, program: Path, folder: Path, **settings: Any):
        """Writes the node's key and configuration to `folder`. `settings` are members of the configuration."""
        self.program, self.folder, self.name = program, folder, folder.name
        self.data = Path(settings.get("data_dir", folder / "data"))
        self.socket = self.data / "control.sock"
        self.environment: dict[str, str] | None = None
        self.process: subprocess.Popen[bytes] | None = None
        self.ticket = self.identity = ""
        self.settings = {"name": self.name, "key_file": "node.key", "allow_private": True,
                         "listen": [f"unix://{folder}/peers.sock"], **settings}
        subprocess.run([program, "node", "init", folder, "--no-passphrase"], check=True, stdout=subprocess.DEVNULL)

    def is_up(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def start(self) -> None:
        """Returns when the node is ready. Does nothing if it runs."""
        if self.is_up():
            return
        (self.folder / "config.json").write_text(json.dumps(self.settings))
        with open(self.folder / "log", "ab") as log:
            self.process, ready = run_node([self.program], self.folder / "config.json", env=self.environment, stderr=log)
        assert self.process.stdout
        self.process.stdout.close()
        if not ready:
            raise Refusal(f"{self.name} does not start: {(self.folder / 'log').read_text()[-500:]}")
        self.ticket, self.identity = ready["ticket"], ready["identity"]

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def command(self, *words: object) -> list[str]:
        """Returns a command line of the program that talks to this node."""
        return [str(word) for word in (self.program, "--socket", self.socket, *words)]

    def ask(self, command: str, **arguments: Any) -> Any:
        """Returns the result of a control command."""
        try:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.connect(str(self.socket))
                connection.sendall(json.dumps({"command": command, **arguments}).encode() + b"\n")
                with connection.makefile("rb") as lines:
                    reply = json.loads(lines.readline())
        except (OSError, ValueError) as e:
            raise Refusal(f"link_closed: {self.name}: {e}") from None
        if not reply["ok"]:
            raise Refusal(f"{reply['error']['code']}: {reply['error']['detail']}")
        return reply["result"]

    def state_of(self, engine: str) -> str:
        """What `hanse engine list` says of an engine; empty if it is not there."""
        return next((str(e["state"]) for e in self.ask("stored_engines")["engines"] if engine in (e["identity"], e["name"])), "")

    def values_of(self, engine: str) -> dict[str, Any]:
        """Returns all that an engine has stored."""
        values: dict[str, Any] = {}
        page = {"continue_after": ""}
        while "continue_after" in page:
            page = answer = self.ask("engine_keys", engine=engine, after=page["continue_after"])
            values |= {k["key"]: self.ask("engine_get", engine=engine, key=k["key"])["value"] for k in answer["keys"]}
        return values
