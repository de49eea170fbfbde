"""Lists the files that programs and judges read, so that a stored result knows what it depends on.
apps/cli/sim/shard_store.hpp is the other side."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import stat
import sys
import time
from typing import Any

from .tracebacks import is_installed

_FOLDERS_OF_MACHINE = "/etc/", "/lib/", "/proc/", "/sys/", "/usr/"  # the shards of one experiment may differ in these


def install() -> None:
    """Does nothing unless HANSE_READ_FILES names the list. Call it before the clocks are replaced."""
    try:
        listed = os.open(os.environ["HANSE_READ_FILES"], os.O_RDWR | os.O_APPEND)
    except (KeyError, OSError):
        return
    here, began_ns = os.path.join(os.getcwd(), ""), time.time_ns()
    exempt = (here,) if here.startswith(_FOLDERS_OF_MACHINE) else ()  # such as /usr/src/app

    def add(file: str) -> None:
        if file.endswith(".pyc") and "/__pycache__/" in file:
            file = importlib.util.source_from_cache(file)
        if is_installed(file) or file.startswith(_FOLDERS_OF_MACHINE) and not file.startswith(exempt):
            return
        status, entry = os.stat(file), os.fsencode(file) + b"\0"
        is_input = stat.S_ISREG(status.st_mode) and status.st_ctime_ns < began_ns  # a later file is a product of the runs
        if is_input and b"\0" + entry not in b"\0" + os.pread(listed, os.fstat(listed).st_size, 0):
            os.write(listed, entry)

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "sqlite3.connect" or event == "open" and arguments[2] & os.O_ACCMODE != os.O_WRONLY:
            with contextlib.suppress(OSError, TypeError, ValueError):  # the file is missing, or a descriptor
                add(os.path.abspath(os.fsdecode(arguments[0])))

    sys.addaudithook(audit)
