"""The .env reader, against the vectors that it shares with the other languages."""

import json
import unittest
from pathlib import Path
from unittest import mock

from mpreg import _dotenv

VECTORS = Path(__file__).parents[3] / "internal/config/dotenv/testdata/vectors.json"


class DotenvTest(unittest.TestCase):
    def test_vectors(self):
        for vector in json.loads(VECTORS.read_bytes()):
            data = bytes.fromhex(vector["hex"]) if "hex" in vector else vector["text"].encode()
            with self.subTest(data):
                path = mock.Mock(**{"read_bytes.return_value": data})
                if "unreadable" in vector:
                    self.assertRaisesRegex(UnicodeError, vector["unreadable"], _dotenv.read, path, {})
                    continue
                file = _dotenv.read(path, {"SET": "of the environment"})
                self.assertEqual(file.values, vector["values"])
                self.assertCountEqual(file.errors, vector.get("errors", []))

    def test_error_has_the_line_and_no_value(self):
        file = _dotenv.parse("A=1\n\nMPREG_TOKEN='secret\n", {})
        self.assertEqual(file.errors, {"MPREG_TOKEN": "line 3 has an unterminated quote"})
