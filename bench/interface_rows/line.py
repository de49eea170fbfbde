"""A line with a delay, as a relay on loopback."""

import asyncio
import contextlib
import socket
import time

ROUND_TRIP_S = 0.05


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Passes bytes on after half a round trip, at any rate."""
    under_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def deliver() -> None:
        while (chunk := await under_way.get())[1]:
            await asyncio.sleep(chunk[0] - time.monotonic())
            if not writer.is_closing():
                writer.write(chunk[1])

    delivery = asyncio.create_task(deliver())
    with contextlib.suppress(ConnectionError):  # a reset ends the stream, too
        while data := await reader.read(1 << 20):
            under_way.put_nowait((time.monotonic() + ROUND_TRIP_S / 2, data))
    under_way.put_nowait((0, b""))
    await delivery
    writer.close()


async def open_line(stack: contextlib.AsyncExitStack, target_port: int) -> int:
    """Returns a port that leads to `target_port`, until the stack is closed."""
    connections: list[asyncio.Task[None]] = []

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", target_port)
        except ConnectionError:
            return writer.close()
        await asyncio.gather(carry(reader, far_writer), carry(far_reader, writer))

    server = await asyncio.start_server(lambda *ends: connections.append(asyncio.create_task(relay(*ends))), "127.0.0.1", 0)
    stack.callback(server.close)
    return int(server.sockets[0].getsockname()[1])
