"""Says where a program or a judge has failed, without the frames of this package and of asyncio."""

from __future__ import annotations

import functools
import os
import site
import sysconfig
import traceback
from pathlib import Path


@functools.cache
def _installed_places() -> tuple[str, ...]:
    folders = [sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")]
    folders += [*site.getsitepackages(), site.getusersitepackages(), str(Path(__file__).parents[1])]
    return "<frozen", "<string>", *(os.path.join(folder, "") for folder in folders)


def is_installed(file: str) -> bool:
    """Whether a file belongs to Python or to an installed package."""
    return file.startswith(_installed_places())


def describe(what: str, frames: traceback.StackSummary) -> tuple[str, str]:
    """Returns one line with the place in the user's code, and the traceback."""
    own = [frame for frame in frames if not is_installed(frame.filename)] or list(frames)
    place = f" ({os.path.basename(own[-1].filename)}:{own[-1].lineno})" if own else ""
    lines = ["Traceback (most recent call last):\n", *traceback.format_list(own), what]
    return _as_utf8(what.partition("\n")[0] + place), _as_utf8("".join(lines))


def describe_exception(failure: BaseException) -> tuple[str, str]:
    frames = traceback.extract_tb(failure.__traceback__)
    text = str(failure) or (frames[-1].line if frames else "")
    return describe(f"{type(failure).__name__}: {text}", frames)


def place_of(failure: BaseException) -> str:
    """Returns a text that is equal for exceptions of one type that have come the same way through the user's code."""
    frames = traceback.extract_tb(failure.__traceback__)
    own = [frame for frame in frames if not is_installed(frame.filename)] or frames
    lines = dict.fromkeys(f"{frame.filename}:{frame.lineno}" for frame in own)  # the depth of a recursion does not count
    return _as_utf8(" ".join([type(failure).__name__, *lines]))


def _as_utf8(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()
