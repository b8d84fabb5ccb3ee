"""Values reach a function, and results reach a caller, intact or not at all."""

import dataclasses
import datetime
import io
import json
import sys
import unittest
from decimal import Decimal
from typing import Annotated, Any, Literal
from unittest import mock

import mpreg
from mpreg import _values
from mpreg._signature import ArgumentError, Signature

try:
    import numpy
    from numpy.typing import NDArray
except ImportError:
    numpy = None
try:
    import pydantic
except ImportError:
    pydantic = None

PYDANTIC = tuple(map(int, pydantic.VERSION.split(".")[:2])) if pydantic else ()
needs_pydantic_2 = unittest.skipUnless(PYDANTIC >= (2, 0), "needs pydantic 2")


def needs_pydantic(minor, reason):
    return unittest.skipUnless((2, minor) <= PYDANTIC, f"needs pydantic 2.{minor}: {reason}")


@dataclasses.dataclass
class Plain:
    rate: float = 0.1


@dataclasses.dataclass
class Adam(Plain):
    beta: float = 0.9


@dataclasses.dataclass
class SGD(Plain):
    momentum: float = 0.0


def convert(annotation, value, strict=True):
    def f(x): ...

    f.__annotations__ = {"x": annotation}
    return Signature(f, strict).bind([value], {})[0][0]


def strict_model():
    class Strict(pydantic.BaseModel, strict=True):
        pass

    return Strict


def sent(value):
    return json.loads(_values.json_form(value, ""))


class UnionTest(unittest.TestCase):
    def test_keeps_the_class(self):
        first, second = (dataclasses.make_dataclass("Job", [("optimizer", cls | None)]) for cls in (Adam, SGD))
        for annotation, value in [
            (Adam | SGD, SGD(0.5, 0.7)),
            (Plain | SGD | None, SGD(0.5, 0.7)),
            (SGD | Plain, Plain(0.5)),
            (list[Adam] | list[SGD], [SGD(0.5, 0.7)]),
            (tuple[Adam, int] | tuple[SGD, int], (SGD(0.5, 0.7), 1)),
            (dict[str, Adam] | dict[str, SGD], {"a": SGD(0.5, 0.7)}),
            (first | second, second(SGD(0.5, 0.7))),
            (Adam | SGD | str, "sgd"),
        ]:
            for strict in False, True:
                with self.subTest(annotation, strict=strict):
                    self.assertEqual(convert(annotation, sent(value), strict), value)

    def test_ignores_a_field_that_no_class_knows(self):
        self.assertEqual(convert(str | Adam | SGD, {"rate": 1, "momentum": 2, "new": 3}), SGD(1, 2))

    def test_does_not_drop_an_invalid_field(self):
        value = {"rate": 1, "momentum": "high"}
        self.assertIs(convert(Adam | SGD, value, strict=False), value)
        self.assertRaises(ArgumentError, convert, Adam | SGD, value)

    def test_literal_names_the_class(self):
        cat = dataclasses.make_dataclass("Cat", [("kind", Literal["cat"])])
        dog = dataclasses.make_dataclass("Dog", [("kind", Literal["dog"]), ("tricks", int)])
        self.assertEqual(convert(dog | cat, {"kind": "cat", "tricks": 0}), cat("cat"))

    @unittest.skipUnless(pydantic, "needs pydantic")
    def test_models(self):
        narrow = pydantic.create_model("Narrow", x=(int, ...))
        wide = pydantic.create_model("Wide", x=(int, ...), y=(int, 0))
        self.assertIsInstance(convert(narrow | wide, sent(wide(x=1, y=2))), wide)
        self.assertIsInstance(convert(wide | narrow, sent(narrow(x=1))), narrow)


class SubclassTest(unittest.TestCase):
    def test_dict_that_keeps_its_items_elsewhere(self):
        class Combined(dict):
            def items(self):
                return [("a", 1)]

        self.assertEqual(sent([Combined(), {}]), [{"a": 1}, {}])
        command = {"arguments": _values.Arguments([Combined()], {"k": Combined()})}
        message = json.loads(_values.encode_request({"role": "rpc", "cmds": [{"fun": "f", **command}]}, attach=False))
        self.assertEqual(message["cmds"], [{"fun": "f", "args": [{"a": 1}], "kwargs": {"k": {"a": 1}}}])


class ModelTest(unittest.TestCase):
    @needs_pydantic_2
    def test_file_is_not_sent_as_its_lines(self):
        model = pydantic.create_model("Holder", value=(Any, ...))
        for value in io.BytesIO(b"a\nb"), {"files": [io.StringIO("a")]}:
            self.assertRaisesRegex(TypeError, "/value.*holds a file", sent, model(value=value))
        self.assertEqual(sent(model(value=iter([1, b"a"]))), {"value": [1, "YQ=="]})

    @needs_pydantic_2
    def test_aliases(self):
        for name, options in [
            ("i", {"validation_alias": "i", "serialization_alias": "o"}),
            ("i", {"validation_alias": "i"}),
            ("j", {"validation_alias": pydantic.AliasChoices("i", "j")}),
            ("n", {"serialization_alias": "o"}),
        ]:
            with self.subTest(options):
                inner = pydantic.create_model("Inner", n=(int, pydantic.Field(0, **options)))
                outer = pydantic.create_model("Outer", parts=(list[inner], ...))
                value = outer(parts=[{name: 5}])
                self.assertEqual(convert(outer, sent(value)).parts[0].n, 5)
                self.assertEqual(convert(inner, {name: 5}).n, 5)

    @needs_pydantic_2
    def test_recursive_model(self):
        class Chain(pydantic.BaseModel):
            data: bytes = pydantic.Field(b"", serialization_alias="d")
            rest: "Chain | None" = None

        value = Chain(data=b"a", rest=Chain(data=b"\xff"))
        self.assertEqual(convert(Chain, sent(value)), value)


@unittest.skipUnless(numpy, "needs numpy")
class ArrayTest(unittest.TestCase):
    def test_keeps_elements(self):
        for annotation, value in [
            (NDArray[numpy.int64], [2**53 + 1, 1.0]),
            (NDArray[numpy.uint64], [2**63 + 1, 1]),
            (numpy.ndarray, [1e300, 1]),
            (numpy.ndarray, ["a", "bc"]),
        ]:
            with self.subTest(value):
                self.assertEqual(convert(annotation, value).tolist(), value)

    def test_rejects_what_it_would_change(self):
        for annotation, value in [
            (numpy.ndarray, [1, "a"]),
            (numpy.ndarray, [2**63, -1]),
            (numpy.ndarray, [2**53 + 1, 0.5]),
            (numpy.ndarray, "AQI="),
            (NDArray[numpy.int64], [2**53 + 1, 0.5]),
            (NDArray[numpy.uint64], [2**63, -1]),
            (NDArray[numpy.float32], b"abcd"),
        ]:
            with self.subTest(value):
                self.assertRaises(ArgumentError, convert, annotation, value)

    def test_bytes_are_uint8(self):
        for annotation, value, want in [
            (NDArray[numpy.uint8], ["AQI=", "AwQ="], [[1, 2], [3, 4]]),
            (NDArray[numpy.uint8], [[b"\1"], [b"\2"]], [[[1]], [[2]]]),
            (NDArray[numpy.uint8], "AQI=", [1, 2]),
            (numpy.ndarray, b"\1\2", [1, 2]),
        ]:
            with self.subTest(value):
                array = convert(annotation, value)
                self.assertEqual((array.tolist(), array.dtype, array.flags.writeable), (want, "uint8", True))


class ScalarTest(unittest.TestCase):
    def test_datetime_is_not_a_date(self):
        self.assertRaises(ArgumentError, convert, datetime.date, datetime.datetime.now(datetime.timezone.utc))

    def test_long_decimal(self):
        text = "1.234567890123456789012"
        self.assertEqual((convert(Decimal, text), convert(Decimal, 19.99)), (Decimal(text), Decimal("19.99")))

    def test_json_number_keeps_its_digits(self):
        shapes = [(Decimal, "%s", lambda got: got), (list[Decimal | None], "[%s]", lambda got: got[0])]
        if pydantic:
            for base in pydantic.BaseModel, *([strict_model()] if PYDANTIC >= (2, 0) else []):
                model = pydantic.create_model("Transfer", __base__=base, amount=(Decimal, ...), rate=(float, ...))
                shapes.append((model, '{"amount": %s, "rate": 1.50}', lambda got: got.amount))
            shapes.append((pydantic.condecimal(gt=0), "%s", lambda got: got))
        for annotation, form, part in shapes:
            for text in "1.123456789012345678", "19.90", "1E+400", "0.1":
                with self.subTest(annotation, text=text):
                    number = _values.decode('{"n": %s}' % (form % text), keep_digits=True)["n"]
                    self.assertEqual(str(part(convert(annotation, number))), text)

    @unittest.skipUnless(pydantic, "needs pydantic")
    def test_number_is_no_duration(self):
        delta, nanoseconds = datetime.timedelta, 30_000_000_000
        hold = pydantic.create_model("Hold", ttl=(delta, ...))
        holds = pydantic.create_model("Holds", all=(dict[str, list[hold | None]], ...))
        checked = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Checked", [("ttl", delta | None)]))
        shapes = [(hold, {"ttl": nanoseconds}), (holds, {"all": {"k": [{"ttl": 30}]}}), (hold, {"ttl": 3e10})]
        if PYDANTIC >= (2, 0):
            shapes += [(checked, {"ttl": 30}), (Annotated[delta, pydantic.Field(gt=delta(0))], nanoseconds)]
        for annotation, value in shapes:
            with self.subTest(annotation):
                self.assertRaisesRegex(ArgumentError, "nanoseconds in Go", convert, annotation, value)
        for value, seconds in ("PT30S", 30), (0, 0):
            self.assertEqual(convert(hold, {"ttl": value}).ttl, delta(seconds=seconds))
        either = pydantic.create_model("Either", ttl=(int | delta, ...))
        self.assertEqual(convert(either, {"ttl": nanoseconds}).ttl, nanoseconds)

    @needs_pydantic_2
    def test_validator_gives_an_integer_its_unit(self):
        delta = datetime.timedelta
        go = Annotated[delta, pydantic.BeforeValidator(lambda n: delta(microseconds=n // 1000))]
        model = pydantic.create_model("Hold", ttl=(go, ...), more=(list[go], ...))
        got = convert(model, {"ttl": 2000, "more": [3000]})
        self.assertEqual([got.ttl, *got.more, convert(go, 4000)], [delta(microseconds=n) for n in (2, 3, 4)])

    @needs_pydantic_2
    def test_model_that_writes_a_duration_as_a_float_reads_it(self):
        class Hold(pydantic.BaseModel, ser_json_timedelta="float"):
            ttl: datetime.timedelta

        value = Hold(ttl=datetime.timedelta(seconds=30))
        self.assertEqual((sent(value), convert(Hold, sent(value))), ({"ttl": 30.0}, value))
        self.assertRaisesRegex(ArgumentError, "nanoseconds in Go", convert, Hold, {"ttl": 30})

    def test_number_that_a_conversion_would_change_is_rejected(self):
        for annotation, value in (int, float(2**53)), (int, -1e23), (float, Decimal("1e400")):
            self.assertRaises(ArgumentError, convert, annotation, value)
        self.assertEqual(convert(int, float(2**53 - 1)), 2**53 - 1)

    def test_default_without_a_json_form(self):
        def f(*, limit: float = float("inf")): ...

        self.assertEqual(Signature(f, False).schema()["keywords"]["properties"], {"limit": {"type": "number"}})

    def test_broken_cbor2_is_not_used(self):
        def fail(name, *_):
            raise ImportError(name)

        finder = mock.Mock(**{"find_spec.return_value.loader.create_module": fail})
        with mock.patch.dict(sys.modules), mock.patch.object(sys, "meta_path", [finder]):
            sys.modules.pop("cbor2", None)
            self.assertFalse(_values.cbor_available.__wrapped__())


class PartTest(unittest.TestCase):
    def test_results(self):
        command, results = mpreg.Command("f"), mpreg.Results(f={"k": [None, "text"], "7": 1})
        for part, want in (command["k"], [None, "text"]), (command["k"][0], None), (command[7], 1):
            self.assertEqual((results[part], results.get(part, 0), part in results), (want, want, True))
        for part in command["x"], command["k"][2], command["k"]["x"], command["k"][1][0], mpreg.Command("g")["k"]:
            self.assertRaises(KeyError, results.__getitem__, part)
            self.assertEqual((results.get(part, 0), part in results), (0, False))

    def test_slice_is_rejected(self):
        self.assertRaisesRegex(TypeError, "not by slice", mpreg.Command("f").__getitem__, slice(1))

    @unittest.skipUnless(numpy, "needs numpy")
    def test_numpy_index(self):
        self.assertEqual(json.dumps(mpreg.Command("f")[numpy.int64(1)]._path), "[1]")
