"""Calls through `hanse http`, beside the same calls from Python. Both sides count their client, which is this process."""

import asyncio
import json
import re
from functools import partial
from typing import Any

from .calls import Echo, Inputs, our_echoes, repeated, time_echoes
from .rig import UNDER_WAY, Rig, Row


async def echoes_over_http(inputs: Inputs, under_way: int, rig: Rig) -> None:
    there, here = await rig.pair()
    engine = await there.node.engine("echo/1.0")(Echo())
    words = [rig.program, "--socket", here.process.socket, "http", f"echo={engine.identity}", "--name", rig.name, "--listen", "127.0.0.1:0"]
    server, said = rig.start_server([*words, "--directory", rig.scratch / "http"], b"calls as")
    rig.count_process(server.pid)
    port = int(re.findall(rb"127.0.0.1:(\d+)", said)[0])
    head = f"POST /echo/echo HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {(rig.scratch / 'http' / f'{rig.name}.token').read_text().strip()}\r\n".encode()
    idle = [await asyncio.open_connection("127.0.0.1", port) for _ in range(under_way)]

    async def echo(value: Any) -> Any:
        reader, writer = connection = idle.pop()
        body = json.dumps([value]).encode()
        writer.write(head + b"Content-Length: %d\r\n\r\n" % len(body) + body)
        size = int(re.findall(rb"Content-Length: (\d+)", await reader.readuntil(b"\r\n\r\n"))[0])
        answer = json.loads(await reader.readexactly(size))
        idle.append(connection)
        return answer

    await time_echoes(rig, inputs(rig), under_way, echo)
    for _, writer in idle:
        writer.close()


def texts(count: int, size: int) -> Inputs:
    return repeated(count, lambda rig: rig.random.randbytes(size // 2).hex())


def web_row(name: str, about: str, inputs: Inputs, under_way: int) -> Row:
    return Row(name, "HTTP", about, partial(echoes_over_http, inputs, under_way), "Hanse's Python", partial(our_echoes, inputs, under_way, False))


ROWS = [
    web_row("http", "20,000 calls with 100 letters, 64 under way", texts(20_000, 100), UNDER_WAY),
    web_row("http_alone", "2,000 calls with 100 letters, one at a time", texts(2000, 100), 1),
    web_row("http_large", "100 calls with 900,000 letters", texts(100, 900_000), 1),
]
