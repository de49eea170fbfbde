"""Putting files and folders, getting them at a second node, and backups."""

import os
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from node_process import NodeProcess

from .line import free_port, open_line
from .rig import Member, Rig, Row, execute, installed

Source = Callable[[Rig], Path]
FILES_IN_FOLDER = 20


def large_file(megabytes: int, rig: Rig) -> Path:
    path = rig.scratch / "source"
    with open(path, "wb") as file:
        for _ in range(rig.scaled(10 * megabytes)):
            file.write(rig.random.randbytes(100_000))
    return path


def small_files(count: int, rig: Rig) -> Path:
    """The files have 2 kB on average."""
    root = rig.scratch / "source"
    for i in range(rig.scaled(count)):
        folder = root / str(i // FILES_IN_FOLDER)
        folder.mkdir(parents=True, exist_ok=True)
        (folder / str(i)).write_bytes(rig.random.randbytes(rig.random.randint(1, 4000)))
    return root


async def check_copy(source: Path, copy: Path) -> None:
    await execute("diff", "--recursive", "--brief", source, copy)


async def put_by_shell(node: NodeProcess, source: Path) -> str:
    return (await execute(*node.command("put", source, "--replicas", 0))).decode().strip()


async def put(member: Member, source: Path, through: str) -> str:
    """Makes no replica, because the node would copy the content to the other member in the background."""
    if through == "shell":
        return await put_by_shell(member.process, source)
    return await (member.domain.put_folder if source.is_dir() else member.domain.put_file)(source, replicas=0)


async def get(member: Member, capability: str, is_folder: bool, copy: Path, through: str) -> None:
    if through == "shell":
        await execute(*member.process.command("get", capability, "-o", copy))
    elif is_folder:
        await member.domain.get_folder(capability, copy)
    else:
        await member.domain.get_file(capability, copy)


async def our_put(make: Source, through: str, rig: Rig) -> None:
    here, _ = await rig.pair()
    source, copy = make(rig), rig.scratch / "copy"
    async with rig.timed(counts_self=through == "Python"):
        capability = await put(here, source, through)
    await get(here, capability, source.is_dir(), copy, through)
    await check_copy(source, copy)


async def our_get(make: Source, through: str, is_far: bool, rig: Rig) -> None:
    here, there = await rig.pair(is_far)
    source, copy = make(rig), rig.scratch / "copy"
    capability = await put(here, source, through)
    async with rig.timed(counts_self=through == "Python"):
        await get(there, capability, source.is_dir(), copy, through)
    await check_copy(source, copy)


async def hash_and_copy(make: Source, rig: Rig) -> None:
    b2sum, source = installed("b2sum"), make(rig)
    async with rig.timed(counts_self=False):
        await execute("find", source, "-type", "f", "-exec", b2sum, "{}", "+")
        await execute("cp", "--recursive", "--reflink=never", source, rig.scratch / "copy")


async def local_rsync(make: Source, rig: Rig) -> None:
    rsync, source, copy = installed("rsync"), make(rig), rig.scratch / "copy"
    async with rig.timed(counts_self=False):
        await execute(rsync, "--archive", f"{source}/" if source.is_dir() else source, copy)
    await check_copy(source, copy)


async def far_rsync(make: Source, rig: Rig) -> None:
    rsync, source, copy = installed("rsync"), make(rig), rig.scratch / "copy"
    port, config = free_port(), rig.scratch / "rsyncd.conf"
    owner = "uid = 0\ngid = 0\n" if os.getuid() == 0 else ""  # root's server would otherwise read as nobody
    config.write_text(f"use chroot = no\nreverse lookup = no\n{owner}[source]\npath = {source}\n")
    server, _ = rig.start_server([rsync, "--daemon", "--no-detach", "--address=127.0.0.1", f"--port={port}", f"--config={config}",
                                  "--log-file=/dev/stdout"], b"listening")
    far_port = await open_line(rig.stack, port)
    async with rig.timed():
        await execute(rsync, "--archive", f"rsync://127.0.0.1:{far_port}/source/", copy)
    server.kill()
    await check_copy(source, copy)


async def our_backup(make: Source, times_restore: bool, rig: Rig) -> None:
    """The node is a new one, so that it holds only this content."""
    source, backup, restored, copy = make(rig), rig.scratch / "backup", rig.scratch / "restored", rig.scratch / "copy"
    node = rig.new_node(rig.scratch / "node")
    node.start()
    node.ask("domain_create", name="bench")
    capability = await put_by_shell(node, source)

    async def step(is_timed: bool, *words: object) -> None:
        if not is_timed:
            await execute(*node.command("node", *words))
            return
        async with rig.timed(counts_self=False):
            await execute(*node.command("node", *words))

    if not times_restore:
        rig.count_in(node)
    await step(not times_restore, "backup", backup)
    node.kill()
    await step(times_restore, "restore", backup, restored)
    node.folder.rename(rig.scratch / "lost")
    restored.rename(node.folder)
    node.start()
    await execute(*node.command("get", capability, "-o", copy))
    node.kill()
    await check_copy(source, copy)


def floor_row(name: str, through: str, about: str, make: Source, ours: Callable[[Rig], Awaitable[None]]) -> Row:
    return Row(name, through, about, ours, "b2sum and cp", partial(hash_and_copy, make))


def put_row(name: str, through: str, about: str, make: Source) -> Row:
    return floor_row(name, through, about, make, partial(our_put, make, through))


def get_row(name: str, through: str, about: str, make: Source, is_far: bool = False) -> Row:
    return Row(name, through, about, partial(our_get, make, through, is_far), "rsync", partial(far_rsync if is_far else local_rsync, make),
               is_on_the_clock=is_far)


LARGE, MEDIUM = partial(large_file, 500), partial(large_file, 100)
MANY, SOME = partial(small_files, 4000), partial(small_files, 1000)

ROWS = [
    put_row("put_file", "shell", "a file of 100 MB", MEDIUM),
    put_row("put_file_python", "Python", "a file of 100 MB", MEDIUM),
    put_row("put_folder", "shell", "1,000 small files", SOME),
    put_row("put_folder_python", "Python", "1,000 small files", SOME),
    get_row("get_file", "shell", "a file of 500 MB, at a second node", LARGE),
    get_row("get_file_python", "Python", "a file of 100 MB, at a second node", MEDIUM),
    get_row("get_folder", "shell", "4,000 small files, at a second node", MANY),
    get_row("get_folder_python", "Python", "1,000 small files, at a second node", SOME),
    get_row("get_folder_far", "shell", "400 small files over 50 ms", partial(small_files, 400), is_far=True),
    floor_row("backup", "shell", "a backup of a running node with 100 MB", MEDIUM, partial(our_backup, MEDIUM, False)),
    floor_row("restore", "shell", "restoring that backup", MEDIUM, partial(our_backup, MEDIUM, True)),
]
