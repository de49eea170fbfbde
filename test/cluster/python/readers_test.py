"""The package reads values of extreme shapes in time and memory that follow their size. Usage: run.sh HANSE readers_test.py"""
import contextlib
import itertools
import resource
import tempfile
import time
import unittest
from pathlib import Path

import hanse
from hanse import event_fields, kinds, process, signed, values

SIZE = values.ENVELOPE_BYTES_MAX
SECONDS_MAX = 5  # of the processor, for one input; a quadratic reader needs minutes
resource.setrlimit(resource.RLIMIT_DATA, (400 << 20, 400 << 20))


def list_head(count):
    return b"\xdd" + count.to_bytes(4)


def tuples_with_one_hash():
    """-1 and -2 have the same hash."""
    return [list(key) for key in itertools.product((-1, -2), repeat=15)]


class Readers(unittest.TestCase):
    @contextlib.contextmanager
    def quickly(self, shape):
        with self.subTest(shape):
            began = time.process_time()
            yield
            self.assertLess(time.process_time() - began, SECONDS_MAX)

    def test_bodies_with_many_tiny_values_are_read(self):
        for name, item in {"lists": b"\x90", "dicts": b"\x80", "deep lists": b"\x91" * 300 + b"\x90"}.items():
            count = SIZE // 4 // len(item)
            with self.quickly(name):
                self.assertEqual(len(values.unpack(list_head(count) + item * count)), count)

    def test_bodies_that_would_cost_more_than_their_size_are_refused(self):
        keys = tuples_with_one_hash()
        shapes = {"lists that announce too much": list_head(SIZE - 5) * (SIZE // 5), "open lists": b"\x91" * SIZE,
                  "keys with one hash": b"\xdf" + len(keys).to_bytes(4) + b"".join(values.pack_results(k) + b"\x01" for k in keys)}
        for name, body in shapes.items():
            with self.quickly(name), self.assertRaises(hanse.Error):
                values.unpack(body)
        with self.quickly("a set with one hash"), self.assertRaisesRegex(ValueError, "same hash"):
            kinds.Items(set, kinds.Items(tuple, kinds.ANY)).read(keys, {})

    def test_a_large_dict_with_tuples_as_keys_arrives(self):
        grid = {key: 0 for key in itertools.product(range(-10, 10), repeat=3)}
        self.assertEqual(values.unpack(values.pack([grid])), [grid])

    def test_a_signed_value_with_a_long_text_as_its_signer_is_refused(self):
        with self.quickly("signer"), self.assertRaises(hanse.Error):
            signed.Signed(values.pack_results(["hanse-signed-v1", "t", "c", b"\x01", ["hk1" + "l" * SIZE, []], []], 2 * SIZE))

    def test_configurations_with_open_things_are_refused(self):
        shapes = {"comments": "{" + "/* " * (SIZE // 3), "texts": '{"' + '\\"' * (SIZE // 2), "lists": "[" * SIZE,
                  "spaces after a comma": "[1," + " " * SIZE}
        with tempfile.NamedTemporaryFile() as file:
            for name, text in shapes.items():
                Path(file.name).write_text(text)
                with self.quickly(name), self.assertRaises(ValueError):
                    process._read_config(Path(file.name))
            Path(file.name).write_text('{"a": "/* \\" // ,]", /* "b": 1, */ "c": [1, ], // "\n}')
            self.assertEqual(process._read_config(Path(file.name)), {"a": '/* " // ,]', "c": [1]})

    def test_an_event_with_many_fields_is_read(self):
        fields = {f"f{i}": "1" for i in range(SIZE // 16)}
        with self.quickly("fields"):
            self.assertEqual(event_fields.values_of(fields | {event_fields.AS_TEXT: ",".join(fields)}), fields)


if __name__ == "__main__":
    unittest.main()
