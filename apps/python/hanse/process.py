"""A node that belongs to this program."""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Generator
from pathlib import Path
from typing import Any

from .errors import Error
from .node import Node
from .program import find_program

# Runs the node until standard input has a line or ends. Then it stops the node, and removes the folder $1 if there is one.
# So nothing stays behind even if this program is killed.
_UNTIL_INPUT_ENDS = """
temporary=$1; shift
"$@" </dev/null &
trap '' TERM; exec >/dev/null 2>&1
read -r _; kill 0; wait
[ -z "$temporary" ] || rm -rf -- "$temporary"
"""

_running: set[OwnNode] = set()


def start(name: str = "python", *, directory: str | os.PathLike[str] | None = None,
          program: str | os.PathLike[str] | None = None, **settings: Any) -> OwnNode:
    """Returns a node of this program's own, which runs in `async with`, or from `await` until `stop()`.

    With a `directory`, the node keeps its identity, domains and content there, and takes its last port again if that is
    free. Otherwise it leaves its domains when it stops.

    `settings` are members of its configuration, such as listen=["tls://192.168.1.5:7480"]. Behind a NAT, pass
    the ticket of a relay as `relay`. `program` is the path of the program hanse."""
    if isinstance(settings.get("relay"), str):
        settings = {"listen": [], **settings, "relay": {"tickets": [settings["relay"]]}}
    return OwnNode(name, directory, program, settings)


class OwnNode(Node):
    """A node in a child process. The program has the rights of its owner."""

    def __init__(self, name: str, directory: str | os.PathLike[str] | None, program: str | os.PathLike[str] | None,
                 settings: dict[str, Any]):
        super().__init__(Path(), reconnect=0)
        self._name = name
        self._directory = directory
        self._program = program
        self._settings = settings
        self._is_of_parent = False  # a forked child may use the node, but neither starts nor stops it
        self._temporary: str | None = None
        self._process: subprocess.Popen[bytes] | None = None
        self._ending: asyncio.Future[None] | None = None  # it goes on if `stop` is cancelled

    def __await__(self) -> Generator[Any, None, OwnNode]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> OwnNode:
        await self._ended()
        if self._process or self._is_of_parent:
            return self
        try:
            try:
                await self._launch()
            except (OSError, TypeError, ValueError) as e:
                raise Error("bad_config", f"cannot start a node: {e}") from e
            await self.status()
        except BaseException:
            await self.stop()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    async def stop(self) -> None:
        """Ends the program's engines, stops the node and waits until it has ended."""
        try:
            await super().__aexit__()
        finally:
            process, temporary = self._disown()
            if process or temporary:
                self._ending = asyncio.get_running_loop().run_in_executor(None, _end, process, temporary)
            await self._ended()

    async def _ended(self) -> None:
        if self._ending and not self._ending.done() and self._ending.get_loop() is asyncio.get_running_loop():
            await asyncio.shield(self._ending)

    def _disown(self) -> tuple[subprocess.Popen[bytes] | None, str | None]:
        _running.discard(self)
        owned = self._process, self._temporary
        self._process = self._temporary = None
        return owned

    async def _launch(self) -> None:
        program = os.fspath(self._program or find_program())
        _running.add(self)
        if self._directory is None:
            self._temporary = tempfile.mkdtemp(prefix="hanse-")
        directory = Path(self._temporary or self._directory or ".").expanduser().absolute()
        config = directory / "config.json"
        if not config.exists():
            await _run(program, "node", "init", str(directory), "--no-passphrase", b"--name=" + _bytes_of(self._name))
        settings = _read_config(config) | self._settings
        if self._temporary:
            settings.setdefault("temporary", True)
        if all(str(address).startswith("tls://127.") for address in settings.get("listen") or [""]):
            settings["allow_private"] = self._settings.get("allow_private", True)  # its peers are on loopback, too
        listen = settings.get("listen")
        ports = directory / "ports.json"
        last = _at_last_ports(listen, ports)
        try:
            status = await self._run_node(program, directory, settings if last == listen else settings | {"listen": last})
        except Error:
            if last == listen:
                raise
            process, self._process = self._process, None  # another program may have taken a port
            await asyncio.to_thread(_end, process, None)
            status = await self._run_node(program, directory, settings)
        if not self._temporary:
            _note_ports(listen, status["addresses"], ports)
        self._socket = Path(os.fsdecode(_bytes_of(status["control_socket"])))

    async def _run_node(self, program: str, directory: Path, settings: dict[str, Any]) -> dict[str, Any]:
        """Starts the process, and returns the node's status when it is ready."""
        config = directory / "python.json"  # config.json stays as the user wrote it
        config.write_bytes(_bytes_of(json.dumps(settings, ensure_ascii=False, default=_text_of)))
        with open(directory / "log", "ab+") as log:
            begin = log.tell()
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", _UNTIL_INPUT_ENDS, "sh", self._temporary or "", program, "--json", "node", "run", str(config)],
                bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, start_new_session=True)
            assert self._process.stdout
            ready = await asyncio.to_thread(self._process.stdout.readline)
            if b'"ready"' not in ready:
                log.seek(begin)
                raise Error("bad_config", "the node does not start: " + log.read().decode(errors="replace").strip())
        return dict(json.loads(ready))


def _at_last_ports(listen: Any, ports: Path) -> Any:
    """Replaces each port 0 by the port that the node had last time, which its peers still dial."""
    try:
        last = json.loads(ports.read_bytes())
        return [last.get(address, address) for address in listen]
    except (OSError, ValueError, TypeError, AttributeError):  # the node itself reports a wrong `listen`
        return listen


def _note_ports(listen: list[str] | None, addresses: list[str], ports: Path) -> None:
    """Records which ports the system has chosen. A listener at all interfaces shows in `addresses` with their hosts."""
    chosen = {}
    for address in listen or []:
        place, _, port = address.rpartition(":")
        prefix = re.sub(r"(?<=//)(0\.0\.0\.0|\[::\]):$", "", place + ":")
        found = [a for a in addresses if a.startswith(prefix) and a not in (listen or []) and a.rpartition(":")[2].isdigit()]
        if port == "0" and found:
            chosen[address] = f"{place}:{found[0].rpartition(':')[2]}"
    with contextlib.suppress(OSError):  # a node with a full disk must start, too; it then only gets new ports
        ports.write_text(json.dumps(chosen))


def _bytes_of(text: str) -> bytes:
    """Returns UTF-8, which the node uses in any locale. A surrogate stands for a byte that could not be decoded."""
    return text.encode(errors="surrogateescape")


def _text_of(path: os.PathLike[str]) -> str:
    """Returns the text that `_bytes_of` turns into the bytes of a path."""
    return os.fsencode(path).decode(errors="surrogateescape")


def _read_config(path: Path) -> dict[str, Any]:
    """Reads JSON as the node does: with comments and trailing commas."""
    text = path.read_text(encoding="utf-8-sig")
    for ignored in (r"//[^\n]*|/\*.*?\*/", r",(?=\s*[]}])"):
        # A string or a comment without an end stays as a whole, so that no part of it is searched again.
        text = re.sub(rf'({ignored})|"[^"\\]*(?:\\.[^"\\]*)*"?|/\*.*', lambda match: " " if match[1] else match[0], text, flags=re.DOTALL)
    try:
        return dict(json.loads(text))
    except RecursionError:
        raise ValueError("it is nested too deeply") from None


async def _run(*command: str | bytes) -> None:
    running = asyncio.get_running_loop().run_in_executor(
        None, lambda: subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True))
    try:
        done = await asyncio.shield(running)
    except asyncio.CancelledError:
        await asyncio.wait([running])  # it would write into a folder that has been removed
        raise
    if done.returncode != 0:
        raise Error("bad_config", done.stderr.decode(errors="replace").strip())


def _end(process: subprocess.Popen[bytes] | None, temporary: str | None) -> None:
    if process:
        assert process.stdin and process.stdout
        with contextlib.suppress(BrokenPipeError), process.stdin:
            process.stdin.write(b"\n")
        process.wait()  # the node waits only while its last messages can still arrive
        process.stdout.close()
    if temporary:
        shutil.rmtree(temporary, ignore_errors=True)


@atexit.register
def _end_all() -> None:
    for node in list(_running):
        _end(*node._disown())


def _leave_nodes_to_parent() -> None:
    """Closes a forked child's copies of the pipes, which would keep the nodes running after the parent's end."""
    for node in list(_running):
        node._is_of_parent = True
        process, _ = node._disown()
        if process:
            assert process.stdin and process.stdout
            process.stdin.close()
            process.stdout.close()
            process.returncode = 0  # only the parent can wait for it


os.register_at_fork(after_in_child=_leave_nodes_to_parent)
