"""What one command costs, and the start of a node."""

from collections.abc import Sequence

from .rig import Rig, Row, check, execute, installed

COMMANDS, STARTS = 50, 5


async def time_command(rig: Rig, words: Sequence[object], expected: str) -> None:
    await execute(*words)  # the first one finds the way, and fills the page cache
    async with rig.timed(counts_self=False):
        for _ in range(rig.scaled(COMMANDS)):
            check(expected in (await execute(*words)).decode(), f"a command has not printed {expected}")


async def our_send(rig: Rig) -> None:
    there, here = await rig.pair()
    text = rig.random.randbytes(50).hex()
    words = "send", f"{there.process.name}/echo", "--protocol", "echo/1.0", "--body", f'["{text}"]', "--expect-reply"
    await time_command(rig, here.process.command(*words), text)


async def our_domain_get(rig: Rig) -> None:
    here, _ = await rig.pair()
    text = rig.random.randbytes(50).hex()
    await here.domain.set(rig.name, text)
    await time_command(rig, here.process.command("domain", "get", "bench", rig.name), text)


async def our_status(rig: Rig) -> None:
    here, _ = await rig.pair()
    await time_command(rig, here.process.command("node", "status"), here.process.identity)


async def echo(rig: Rig) -> None:
    await time_command(rig, [installed("echo"), rig.name], rig.name)


async def our_starts(rig: Rig) -> None:
    nodes = [rig.new_node(rig.scratch / str(i)) for i in range(rig.scaled(STARTS))]
    async with rig.timed():
        for node in nodes:
            node.start()
            node.kill()


async def nats_starts(rig: Rig) -> None:
    async with rig.timed():
        for i in range(rig.scaled(STARTS)):
            server, _ = rig.start_nats(rig.scratch / str(i))
            server.kill()
            server.wait()


ROWS = [
    Row("command_send", "shell", "50 times `hanse send` to a second node", our_send, "echo", echo),
    Row("command_get", "shell", "50 times `hanse domain get`", our_domain_get, "echo", echo),
    Row("command_status", "shell", "50 times `hanse node status`", our_status, "echo", echo),
    Row("start", "shell", "5 first starts of a node", our_starts, "nats-server", nats_starts, is_on_the_clock=True),
]
