"""Encoding and decoding of values, without a node."""

import collections
import dataclasses
import datetime
import enum
import gc
import json
import math
import subprocess
import sys
import unittest
import uuid
import weakref
from decimal import Decimal
from unittest import mock

from mpreg import _arrays, _normalize, _values

try:
    import numpy
except ImportError:
    numpy = None
try:
    import pydantic
except ImportError:
    pydantic = None

needs_cbor = unittest.skipUnless(_values.cbor_available(), "needs cbor2")
TIME = datetime.datetime(2026, 3, 1, 8, 0, 0, 5, datetime.timezone(datetime.timedelta(hours=2)))
ID = uuid.UUID("12345678-1234-5678-1234-567812345678")


class Color(enum.Enum):
    RED = "red"


@dataclasses.dataclass
class Point:
    x: int
    tag: object = None


def joined(message):
    return message if isinstance(message, str) else b"".join(message.pieces)


def answer(value, attach):
    return joined(_values.encode_answer("1", "answer", _values.snapshot(value, "/answer"), attach))


def round_trip(value):
    return _values.decode(answer(value, attach=True))["answer"]


def attachment(value):
    data = answer(value, attach=True)
    return data[5 + int.from_bytes(data[1:5], "big") :].hex()


def received(cbor):
    data = bytes.fromhex(cbor)
    head = json.dumps({"role": "rpc-item", "u": "7", "item": None, "cbor": [["/item", len(data)]]}).encode()
    return _values.decode(memoryview(b"\0" + len(head).to_bytes(4, "big") + head + data))["item"]


class JSONTest(unittest.TestCase):
    def test_forms(self):
        for value, want in [
            ({1: (1.0, None), None: "\ud800"}, '{"1":[1.0,null],"null":"\\ud800"}'),
            ({1: 1, "b": 2}, '{"1":1,"b":2}'),
            (2**80, "1208925819614629174706176"),
            ([b"ab", bytearray(b"ab"), memoryview(b"a-b")[::2]], '["YWI=","YWI=","YWI="]'),
            ([TIME, TIME.date()], '["2026-03-01T08:00:00.000005+02:00","2026-03-01"]'),
            (Decimal("0.10000000000000000000000000000001"), "0.10000000000000000000000000000001"),
            ({ID: Color.RED}, '{"12345678-1234-5678-1234-567812345678":"red"}'),
            ({3, 1, 2}, "[1,2,3]"),
            (Point(1, Point(2)), '{"x":1,"tag":{"x":2,"tag":null}}'),
        ]:
            with self.subTest(want):
                self.assertEqual(answer(value, False), f'{{"role":"internal-answer","u":"1","answer":{want}}}')

    def test_json_values_stay_text_when_attachments_are_possible(self):
        self.assertEqual(answer([Point(1), {1: 2}], True), answer([Point(1), {1: 2}], False))

    def test_plain_values_are_not_walked(self):
        with mock.patch.object(_normalize.Normalizer, "normalize", side_effect=AssertionError):
            _values.Arguments([{"a": [1, 2.5], "7": None}, {1: 2}], {"k": ("x",)})

    def test_rejected(self):
        class NotATime(datetime.datetime):  # like pandas.NaT
            def utcoffset(self):
                raise ValueError("unsupported")

        cycle = []
        cycle.append(cycle)
        for value, error, text in [
            ({"a": NotATime(1, 1, 1)}, ValueError, "/answer/a: .* is not a valid time"),
            ({"a": [TIME.replace(tzinfo=None)]}, ValueError, "/answer/a/0: the datetime has no time zone"),
            ([{1: "a", "1": "b"}], ValueError, 'both become "1"'),
            ({None: 1, "null": 2}, ValueError, 'both become "null"'),
            ({-1e-9: 1, "-1e-09": 2}, ValueError, 'both become "-1e-09"'),
            ({Color.RED: 1, "red": 2}, ValueError, "both become 'red'"),
            ({(1, 2): 3}, TypeError, "key of type tuple"),
            (Decimal("NaN"), ValueError, "not a finite number"),
            ([object()], TypeError, "/answer/0: the type object is not supported"),
            (_values.Reference(), TypeError, "not supported"),
            (cycle, ValueError, "contains itself"),
        ]:
            for attach in False, True:
                with self.subTest(text, attach=attach), self.assertRaisesRegex(error, text):
                    answer(value, attach)

    def test_nanoseconds_are_sent(self):
        class Timestamp(datetime.datetime):  # like that of pandas
            def isoformat(self):
                return "2026-03-01T00:00:00.123456789+00:00"

        value = _values.snapshot(Timestamp(2026, 3, 1, tzinfo=datetime.timezone.utc), "/item")
        self.assertIn(".123456789", _values.encode_input("u", value, attach=False))
        if _values.cbor_available():
            self.assertIn(b".123456789", b"".join(_values.encode_input("u", value, attach=True).pieces))

    def test_rejected_without_attachments(self):
        for value in math.nan, [-math.inf], {ID: 1, str(ID): 2}:
            with self.subTest(value), self.assertRaisesRegex(ValueError, "cannot send /answer"):
                answer(value, False)

    def test_undecodable_message_names_its_request(self):
        with self.assertRaises(_values.DecodeError) as caught:
            _values.decode('{"role":"rpc-response","u":"7","r":{"a":nope}}')
        self.assertEqual((caught.exception.role, caught.exception.u), ("rpc-response", "7"))

    def test_optional_packages_are_imported_on_demand(self):
        script = "import sys, mpreg; print([m for m in ('cbor2', 'numpy', 'pydantic') if m in sys.modules])"
        self.assertEqual(subprocess.check_output([sys.executable, "-B", "-c", script], text=True), "[]\n")


class RequestTest(unittest.TestCase):
    def request(self, arguments, attach, **fields):
        message = {"role": "rpc", "u": "1", "cmds": [{"name": "f", "arguments": arguments, **fields}]}
        return _values.decode(joined(_values.encode_request(message, attach)))

    def test_references(self):
        first, second = _values.Reference(), _values.Reference()
        arguments = _values.Arguments([1, Point(2, [first])], {"a/b": {True: second}})
        self.assertEqual(arguments.refs, {"/args/1/tag/0": first, "/kwargs/a~1b/true": second})
        want = {"name": "f", "args": [1, {"x": 2, "tag": [None]}], "kwargs": {"a/b": {"true": None}}}
        self.assertEqual(self.request(arguments, True), {"role": "rpc", "u": "1", "cmds": [want]})

    def test_arguments_are_copied(self):
        rows, buffer = [1], bytearray(b"ab")
        arguments = _values.Arguments([rows, [buffer]], {})
        rows.clear()
        buffer.clear()
        self.assertEqual(self.request(arguments, False)["cmds"][0]["args"], [[1], ["YWI="]])

    @needs_cbor
    def test_attachments(self):
        arguments = _values.Arguments([1, b"a"], {"~": b"b"})
        message = self.request(arguments, True, optional={"after_ms": 5, "fallback": b""})
        want = {"name": "f", "args": [1, b"a"], "kwargs": {"~": b"b"}, "optional": {"after_ms": 5, "fallback": b""}}
        self.assertEqual(message, {"role": "rpc", "u": "1", "accept": "cbor", "cmds": [want]})


@needs_cbor
class CBORTest(unittest.TestCase):
    def test_round_trip(self):
        large = bytes(range(256)) * 300
        for value in [
            b"", TIME, TIME.date(), ID, Decimal("-1.234567890123456789012345678901234567890"), {1, 2}, {(1, 2)},
            {1: b"a", b"k": None, TIME.date(): 1}, [math.inf, -(2**80)], large, {"a": [large, "x", large[1:]]},
            [*range(1000), large], [large * 4, large * 4], [2 ** (8 << 15), b""],
        ]:  # fmt: skip
            with self.subTest(type=type(value)):
                got = round_trip(value)
                self.assertTrue(got == value and type(got) is type(value))
        self.assertTrue(math.isnan(round_trip(math.nan)))
        self.assertIs(type(round_trip([large])[0]), bytes)
        self.assertEqual(round_trip(collections.OrderedDict(a=Point(1, b"x"))), {"a": {"x": 1, "tag": b"x"}})

    def test_encoding(self):
        self.assertEqual(attachment(TIME.date()), "d903ec6a" + b"2026-03-01".hex())
        self.assertEqual(attachment(Decimal("273.15")), "c48221196ab3")
        self.assertEqual(attachment({2, 1}), "d90102820102")
        self.assertEqual(attachment([bytes(70000), 1]), "825a00011170" + "00" * 70000 + "01")

    def test_surrogate_is_rejected(self):
        with self.assertRaisesRegex(ValueError, "cannot send /answer"):
            answer([b"", "\ud800"], True)

    def test_values_do_not_refer_to_the_message(self):
        large = b"\1" * 70_000
        message = bytearray(answer([large, numpy.frombuffer(large, "u1")] if numpy else [large], True))
        values = _values.decode(memoryview(message))["answer"]
        message[:] = bytes(len(message))
        self.assertTrue(all(bytes(value) == large for value in values))

    def test_malformed(self):
        for cbor in "d9ffff00", "d85543000000", "d828828103d84042" + "0102", "5a00011170" + "00" * 20000:
            with self.subTest(cbor[:20]), self.assertRaises(_values.DecodeError) as caught:
                received(cbor)
            self.assertEqual((caught.exception.role, caught.exception.u), ("rpc-item", "7"))

    def test_arrays_are_lists_without_numpy(self):
        with mock.patch.object(_arrays, "load_numpy", return_value=None):
            self.assertEqual(received("d82882820203d8414c000200040008000400100100"), [[2, 4, 8], [4, 16, 256]])


@needs_cbor
@unittest.skipUnless(numpy, "needs numpy")
class ArrayTest(unittest.TestCase):
    def test_round_trip(self):
        base = numpy.arange(24).reshape(2, 3, 4)
        arrays = [base.astype(t) for t in ("?", "u1", "i1", "u2", "i2", "u4", ">i4", "u8", "i8", "f2", ">f4", "f8")]
        arrays += [base.T, base[::-1, ::2], base[0, 0], numpy.zeros((0, 3), "f4"), numpy.zeros(0, bool)]
        arrays.append(numpy.arange(50_000, dtype=">f4").reshape(-1, 2).T)
        for array in arrays:
            with self.subTest(dtype=array.dtype, shape=array.shape):
                got = round_trip({"a": array})["a"]
                self.assertEqual((got.dtype, got.shape), (array.dtype.newbyteorder("="), array.shape))
                self.assertTrue((got == array).all() and got.flags.writeable and got.flags.aligned)
                self.assertEqual(json.loads(answer(array, False))["answer"], array.tolist())

    def test_encoding(self):
        self.assertEqual(attachment(numpy.array([1, 2], ">u2")), "d8454401000200")
        self.assertEqual(attachment(numpy.array([[1], [2]], "i1")), "d82882820201d848420102")
        self.assertEqual(attachment(numpy.array([True])), "d82882810181f5")

    def test_copy_is_freed_without_the_garbage_collector(self):
        gc.disable()
        self.addCleanup(gc.enable)
        copy = _values.snapshot(numpy.ones(70_000), "/answer")
        data = weakref.ref(copy.value.data)
        _values.encode_answer("1", "answer", copy, attach=True)
        del copy
        self.assertIsNone(data())

    def test_scalars_and_other_arrays_are_json(self):
        value = [numpy.int64(3), numpy.float32(0.5), numpy.bool_(True), numpy.array(7), numpy.array(["a"])]
        self.assertIn('[3,0.5,true,7,["a"],{"1":2}]', answer([*value, {numpy.int64(1): 2}], True))

    def test_rejected(self):
        for value in numpy.ones(1, complex), numpy.zeros(1, "M8[ns]"), numpy.ma.masked_array([1], [True]):
            with self.subTest(value), self.assertRaises(TypeError):
                answer(value, True)


@unittest.skipUnless(pydantic, "needs pydantic")
class ModelTest(unittest.TestCase):
    def test_fields(self):
        class Job(pydantic.BaseModel):
            job_id: uuid.UUID = pydantic.Field(alias="id")
            data: bytes
            limit: datetime.timedelta

        job = Job(id=ID, data=b"\xff", limit=datetime.timedelta(seconds=90))
        got = json.loads(answer([job], False))["answer"][0]
        self.assertEqual((got["id"], got["data"], Job(**got).limit), (str(ID), "/w==", job.limit))

    def test_secret_is_rejected(self):
        class Login(pydantic.BaseModel):
            password: pydantic.SecretStr

        with self.assertRaisesRegex(TypeError, "/answer/password"):
            answer(Login(password="x"), False)
