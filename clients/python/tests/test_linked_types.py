"""Classes that share other classes."""

import dataclasses
import json
import sys
import types
import unittest

from mpreg._signature import ArgumentError, Signature


def define(test, source):
    """Returns a module with the given source, which exists until the test ends."""
    module = types.ModuleType("linked_types")
    sys.modules[module.__name__] = module
    test.addCleanup(sys.modules.pop, module.__name__, None)
    module.dataclass = dataclasses.dataclass
    exec(source, module.__dict__)
    return module


def linked(count):
    fields = "".join(f"    t{i}: 'T{i} | None' = None\n" for i in range(count))
    classes = "".join(f"@dataclass\nclass T{i}:\n    id: int\n{fields}" for i in range(count))
    return classes + "def f(x: T0) -> T0: ...\n"


def diamond(depth):
    classes = "".join(f"@dataclass\nclass T{i + 1}:\n    a: list[T{i}]\n    b: list[T{i}]\n" for i in range(depth))
    return f"@dataclass\nclass T0:\n    id: int\n{classes}def f(x: T{depth}) -> T{depth}: ...\n"


class LinkedTypesTest(unittest.TestCase):
    def test_schemas_stay_within_the_limit_of_a_node(self):
        for source in (linked(10), linked(40), diamond(40)):
            schema = Signature(define(self, source).f, True).schema()
            self.assertLess(len(json.dumps(schema)), 64 << 10)
            self.assertIn("properties", schema["result"])

    def test_small_schemas_are_complete(self):
        schema = Signature(define(self, diamond(6)).f, True).schema()["result"]
        for _ in range(6):
            schema = schema["properties"]["b"]["items"]
        self.assertEqual(schema["properties"], {"id": {"type": "integer"}})

    def test_values_are_converted_below_the_schema(self):
        module = define(self, linked(10))
        signature = Signature(module.f, True)

        def chain(last_id):
            value = {"id": last_id}
            for i in range(9, 0, -1):
                value = {"id": i, f"t{i}": value}
            return value

        (value,), _ = signature.bind([chain(7)], {})
        for i in range(1, 10):
            value = getattr(value, f"t{i}")
        self.assertEqual(value, module.T9(7))
        with self.assertRaisesRegex(ArgumentError, r"t8\.t9\.id: want int"):
            signature.bind([chain("seven")], {})
