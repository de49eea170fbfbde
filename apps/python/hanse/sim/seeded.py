"""Makes the clocks, the randomness and the order of sets in a simulated program follow from the seed, and gives it one core."""

from __future__ import annotations

import operator
import os
import random
import sys
import warnings
from typing import Any

from . import clocks, hashes
from .built_ins import replace_functions

_entropy = random.Random(0)


def install() -> None:
    """Call it before the program's modules are imported, because they may keep the functions that they find."""
    clocks.install()
    _replace_randomness()
    hashes.install()
    replace_functions(os, cpu_count=lambda: 1, sched_getaffinity=lambda pid: {0})
    _choose_instructions()


def seed(number: int) -> None:
    _entropy.seed(number)
    random.seed()
    hashes.seed(number)
    clocks.start()
    if numpy := sys.modules.get("numpy.random"):
        numpy.seed(_entropy.getrandbits(32))


def _choose_instructions() -> None:
    """NumPy and its OpenBLAS round differently with the instructions that only some processors have."""
    if os.uname().machine != "x86_64":
        return
    optional = "AVX F16C FMA3 AVX2 AVX512F AVX512CD AVX512_SKX AVX512_CLX AVX512_CNL AVX512_ICL AVX512_SPR X86_V3 X86_V4"
    os.environ.pop("NPY_ENABLE_CPU_FEATURES", None)
    os.environ.update(NPY_DISABLE_CPU_FEATURES=optional, OPENBLAS_CORETYPE="Nehalem", OPENBLAS_NUM_THREADS="1")
    warnings.filterwarnings("ignore", "During parsing environment variable.*NPY_DISABLE_CPU_FEATURES")  # it names those it lacks


def _random_bytes(size: int, flags: int = 0) -> bytes:
    return _entropy.randbytes(operator.index(size))


def _replace_randomness() -> None:
    given_seed = random.Random.seed

    def seed_generator(self: random.Random, a: Any = None, version: int = 2) -> None:
        given_seed(self, _entropy.getrandbits(256) if a is None else a, version)

    replace_functions(os, urandom=_random_bytes, getrandom=_random_bytes)
    setattr(sys.modules[os.name], "urandom", os.urandom)  # pickle looks for it there
    setattr(random.Random, "seed", seed_generator)
    setattr(random, "seed", getattr(random, "_inst").seed)
    setattr(random, "_urandom", os.urandom)  # for `secrets`
