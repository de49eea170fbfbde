"""The library's quick ways give the canonical bytes, and the same values. Usage: run.sh HANSE packing_test.py.
HANSE_SEED repeats a run."""

import collections
import dataclasses
import enum
import fractions
import math
import os
import random
import struct
import unittest

import hanse
from hanse import values

SEED = int(os.environ.get("HANSE_SEED") or random.getrandbits(32))
WHOLE = [0, 1, 127, 128, 255, 256, 65535, 65536, 2**32 - 1, 2**32, 2**64 - 1, -1, -32, -33, -128, -129, -2**15 - 1, -2**31 - 1, -2**63]
REALS = [0.0, -0.0, 0.1, 1e308, math.inf, -math.inf, math.nan, -math.nan, struct.unpack(">d", bytes.fromhex("7ff8000000000001"))[0]]
TEXTS = ["", "a", "b", "B", "ab", "é", "zz", "\U0001f600", "a" * 31, "a" * 32, "b" * 255, "a" * 256]
BLOBS = [b"", b"\xc4\x21", b"\1" + b"k" * 32, b"\3" + b"k" * 32, bytes(5000)]


class Colour(enum.Enum):
    RED = "red"
    MIXED = (1, 2.5)


@dataclasses.dataclass
class Point:
    weight: object
    y: object
    größe: object
    abscissa: object


def head(count, short, short_max, forms):
    if count <= short_max:
        return bytes([short + count])
    first, size = next((first, size) for first, size in forms if count < 256**size)
    return bytes([first]) + count.to_bytes(size)


def canonical(value):
    """The encoding of docs/reference/values.md, without the library."""
    if value is None or isinstance(value, bool):
        return {None: b"\xc0", False: b"\xc2", True: b"\xc3"}[value]
    if isinstance(value, int) and value >= 0:
        return head(value, 0, 127, [(0xcc, 1), (0xcd, 2), (0xce, 4), (0xcf, 8)])
    if isinstance(value, int):
        first, size = next(form for form in [(0xd0, 1), (0xd1, 2), (0xd2, 4), (0xd3, 8)] if value >= -256**form[1] // 2)
        return bytes([first] * (value < -32)) + value.to_bytes(size, signed=True)
    if isinstance(value, float):
        return b"\xcb" + (bytes.fromhex("7ff8000000000000") if math.isnan(value) else struct.pack(">d", value))
    if isinstance(value, str):
        return head(len(value.encode()), 0xa0, 31, [(0xd9, 1), (0xda, 2), (0xdb, 4)]) + value.encode()
    if isinstance(value, bytes):
        return head(len(value), 0, -1, [(0xc4, 1), (0xc5, 2), (0xc6, 4)]) + value
    if isinstance(value, enum.Enum):
        return canonical(value.value)
    if isinstance(value, (dict, Point)):
        entries = sorted((canonical(k), canonical(v)) for k, v in (value if isinstance(value, dict) else vars(value)).items())
        return head(len(entries), 0x80, 15, [(0xde, 2), (0xdf, 4)]) + b"".join(k + v for k, v in entries)
    return head(len(value), 0x90, 15, [(0xdc, 2), (0xdd, 4)]) + b"".join(map(canonical, value))


def drawn(draw, depth):
    singles = draw.choice([WHOLE, REALS, REALS[:4], WHOLE + REALS, TEXTS, BLOBS, [None, True, False, *Colour]])
    count = draw.choice([0, 1, 3, 15, 16, 40, 600])
    match draw.randrange(6 if depth else 2):
        case 0:
            return draw.choice(singles)
        case 1:
            return draw.choices(singles, k=count)
        case 2:  # a list that begins like one of numbers
            return draw.choice([list, tuple, collections.deque])([*draw.choices(REALS[:4], k=count), drawn(draw, depth - 1)])
        case 3:
            return Point(*(drawn(draw, depth - 1) for _ in range(4)))
        case _:
            keys = draw.choice([TEXTS[:5] + TEXTS[8:], TEXTS, WHOLE, BLOBS, [(1, "a"), (), "a", 2.5, None, Colour.MIXED]])
            return draw.choice([dict, collections.OrderedDict])((key, drawn(draw, depth - 1)) for key in draw.sample(keys, 4))


class Packing(unittest.TestCase):
    def test_random_values_are_packed_canonically_and_read_alike(self):
        draw = random.Random(SEED)
        for _ in range(300):
            given = [drawn(draw, 2) for _ in range(draw.randrange(3))]
            body = values.pack_results(given)
            self.assertTrue(body == canonical(given), f"{given!r:.500}")
            self.assertTrue(repr(values.unpack_checked(body)) == repr(values.unpack(body)), f"{given!r:.500}")
            self.assertTrue(values.pack_results(values.unpack_checked(body)) == body, f"{given!r:.500}")

    def test_an_identity_is_found_beside_and_within_long_lists(self):
        numbers, who = [0.5] * 1000, BLOBS[2]
        for given, find in [([numbers, who], lambda v: v[1]), ([numbers + [who]], lambda v: v[0][-1]), ([numbers, {"a": who}], lambda v: v[1]["a"])]:
            self.assertIsInstance(find(values.unpack_checked(values.pack(given))), hanse.Identity)

    def test_a_long_list_hides_nothing_that_cannot_be_sent(self):
        for last, says in (2**64, "65 bits"), (10**400, "bits"), (fractions.Fraction(1, 3), "Fraction"), (1j, "complex"), ("\ud800", "surrogate"):
            with self.assertRaisesRegex(hanse.Error, says):
                values.pack([[0.5] * 100 + [last]])

    def test_a_declared_list_checks_each_item(self):
        self.assertEqual(repr(hanse.convert([1] * 100 + [2.0], list[int])), repr([1] * 100 + [2]))
        with self.assertRaisesRegex(hanse.Error, "expected double"):
            hanse.convert([0.5] * 100 + ["1"], list[float])


if __name__ == "__main__":
    print("seed", SEED, flush=True)
    unittest.main(verbosity=2)
