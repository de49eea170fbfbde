"""Finds the program hanse, which a wheel has inside this package."""

from __future__ import annotations

import os
import shutil
import signal
import sys
from pathlib import Path

from .errors import Error

_PACKAGE = Path(__file__).parent
_IN_WHEEL = str(_PACKAGE / "bin/hanse")
_IN_PREFIX = str(_PACKAGE / "../../../../bin/hanse")  # from lib/python3/dist-packages/hanse


def find_program() -> str:
    found = os.environ.get("HANSE_PROGRAM") or shutil.which(_IN_WHEEL) or shutil.which(_IN_PREFIX) or shutil.which("hanse")
    if not found:
        raise Error("not_found", "the program hanse is not in PATH; install Hanse, or name the program in HANSE_PROGRAM")
    return found


def main() -> None:
    """The wheel's command `hanse`."""
    for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored_by_python, signal.SIG_DFL)
    os.execv(_IN_WHEEL, [_IN_WHEEL, *sys.argv[1:]])
