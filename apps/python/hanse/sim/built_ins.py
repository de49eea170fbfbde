"""Replaces what Python has built in, so that a program sees no difference but the one that is meant."""

from __future__ import annotations

import ctypes
import gc
from collections.abc import Callable
from types import ModuleType
from typing import Any


class _Function:
    """Stands for a built-in function. Unlike one that is written in Python, it does not become a method in a class."""

    def __init__(self, original: Any, replacement: Callable[..., Any]):
        self.__name__ = self.__qualname__ = original.__name__
        self.__module__, self.__doc__ = original.__module__, original.__doc__
        self._original, self._replacement = original, replacement

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:
        return self._replacement(*arguments, **options)

    def __reduce__(self) -> str:
        return str(self.__name__)

    def __repr__(self) -> str:
        return repr(self._original)


def replace_functions(module: ModuleType, **replacements: Callable[..., Any]) -> None:
    for name, replacement in replacements.items():
        setattr(module, name, _Function(getattr(module, name), replacement))


def replace_members(owner: type, **members: object) -> None:
    """Changes the class itself. With a subclass in its place, `isinstance` and `pickle` would differ."""
    gc.get_referents(owner.__dict__)[0].update(members)
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(owner))
