"""What a node's owner can do to the running node, as with the program `hanse`."""

from __future__ import annotations

import abc
from collections.abc import Iterable, Mapping
from typing import Any

from .connection import Link
from .errors import Error


class Administration(abc.ABC):
    """The methods of `Node` that examine and manage it. They need the owner's rights: a program has started the node,
    or is connected to its control.sock. Reports have the fields that the command of the same name prints with --json."""

    @property
    @abc.abstractmethod
    def _link(self) -> Link: ...

    async def request(self, command: str, /, **arguments: Any) -> dict[str, Any]:
        """Sends any request of the control socket, and returns its result with the lists of all pages. Use it for
        what has no method. It raises "link_closed" if the node goes away, because a request may not be safe to repeat."""
        try:
            result = await self._link.ask(command, **arguments)
        except Error as e:
            if e.code == "unsupported_version":  # here, the caller has chosen the names
                e.add_note("Or that name is misspelt; `hanse node requests` lists all requests and their arguments.")
            raise
        while "continue_after" in result:
            page = await self._link.ask(command, **{**arguments, "after": result.pop("continue_after")})
            result |= {key: result[key] + value if isinstance(value, list) else value for key, value in page.items()}
        return result

    async def peers(self) -> list[dict[str, Any]]:
        """Returns the nodes that this one knows, with their trust and the state of their links."""
        return await self._link.list_all("peers", "peers")

    async def trust(self, peer: str, level: int) -> None:
        """Sets how much this node trusts another node or an engine, from 0 to 255. The default is 128, and 0 bans it."""
        await self._link.look("trust", who=peer, trust=level)

    async def ping(self, destination: str, *, timeout: float = 5.0) -> float:
        """Returns the seconds of a round trip to a node, or to the node of an engine."""
        answer = await self._link.look("ping", destination=destination, timeout_ms=max(1, round(1000 * timeout)))
        return float(answer["rtt_us"]) / 1_000_000

    async def why(self, destination: str, **preferences: Any) -> dict[str, Any]:
        """Explains where a message would go. `preferences` are arguments of the request `why`, such as `protocol`."""
        return await self._link.look("why", destination=destination, **preferences)

    async def doctor(self) -> list[dict[str, Any]]:
        """Examines the node, and returns its findings. The `level` of each is "ok", "hint" or "fault"."""
        return list((await self._link.look("doctor"))["findings"])

    async def counters(self) -> dict[str, Any]:
        """Returns how many messages the node has handled, and how many it has dropped for each reason."""
        return await self._link.look("counters")

    async def stored_engines(self) -> list[dict[str, Any]]:
        """Returns the engines that the node keeps, also stopped ones, like `hanse engine list`."""
        return list((await self._link.look("stored_engines"))["engines"])

    async def spawn_engine(self, name: str, type: str, parameters: Mapping[str, Any] | None = None, *,
                           serves: Iterable[str] = (), **settings: Any) -> str:
        """Starts an engine of a type that the node or one of its plug-ins has, now and whenever the node starts.
        Returns its identity. `serves` names domains. `settings` are those of an engine in a node's configuration,
        such as `callers`."""
        domains = [serves] if isinstance(serves, str) else list(serves)
        spawned = await self._link.ask("spawn_engine", name=name, type=type, parameters=dict(parameters or {}),
                                       serves=domains, **settings)
        return str(spawned["identity"])

    async def stop_engine(self, engine: str) -> None:
        """Stops the engine with this name or identity, and keeps its key and data."""
        await self._link.ask("stop_engine", engine=engine)

    async def resume_engine(self, engine: str) -> None:
        """Starts an engine that was stopped."""
        await self._link.ask("resume_engine", engine=engine)

    async def delete_engine(self, engine: str, *, force: bool = False) -> None:
        """Stops an engine, and deletes its key and data for good. Undelivered messages or dead letters need `force`."""
        await self._link.ask("delete_engine", engine=engine, force=force)
