"""Constraints, JSON forms and warnings. test/clienttest compares random annotations with pydantic itself."""

import dataclasses
import datetime
import json
import unittest
from decimal import Decimal
from typing import Annotated, Any

from mpreg._normalize import Normalizer
from mpreg._signature import ArgumentError, Signature
from mpreg._values import json_form

from .test_annotations import convert, numpy, pydantic
from .test_fidelity import PYDANTIC, needs_pydantic


def sent(value):
    return json.loads(json_form(value, ""))


class WarningTest(unittest.TestCase):
    def test_mismatch_is_logged_once(self):
        def total(prices: list[float]): ...

        signature = Signature(total, False, "total")
        with self.assertNoLogs("mpreg"):
            signature.bind([[1, 2.5]], {})
        with self.assertLogs("mpreg") as logs:
            for _ in range(2):
                self.assertEqual(repr(signature.bind([[1, None, None]], {})[0]), "[[1.0, None, None]]")
        (line,) = logs.output
        self.assertRegex(line, r"'total'.*'prices'.*\[1\].*want float, got NoneType")

    def test_integer_that_a_float_would_round_is_kept(self):
        with self.assertNoLogs("mpreg"):
            for n in 2**53 + 1, 10**400:
                self.assertEqual(repr(convert(list[float], [1, n])), f"[1.0, {n}]")

    def test_strict_names_what_it_cannot_check(self):
        def hold(ttl: list[datetime.timedelta] | None, a, b: Any, c: Annotated[dict, "text"]): ...

        with self.assertNoLogs("mpreg"):
            Signature(hold, False, "hold")
        with self.assertLogs("mpreg") as logs:
            Signature(hold, True, "hold")
        (line,) = logs.output
        self.assertRegex(line, "'hold'.*timedelta.*'ttl'")


@unittest.skipUnless(pydantic, "needs pydantic")
class ConstraintTest(unittest.TestCase):
    def test_wrong_type_is_distinguished_from_failed_validation(self):
        positive = pydantic.conint(gt=0)
        order = pydantic.create_model("Order", counts=(list[positive], ...))
        for annotation, value, path in [
            (order, {"counts": [1, "x"]}, ["counts", "1"]),
            (list[order], [{"counts": 1}], ["0", "counts"]),
            (order, {"counts": [0]}, None),
            (order, {"counts": ["x", 0]}, None),
            (positive, "x", []),
            (positive, 0, None),
            (positive | None, 0, None),
            (pydantic.constr(min_length=2), "x", None),
        ]:
            with self.subTest(annotation, value=value):
                with self.assertRaises(ArgumentError) as caught:
                    convert(annotation, value, strict=True)
                self.assertEqual(caught.exception.details.get("undecodable"), path)

    def test_strict_rejects(self):
        for percent in Annotated[int, pydantic.Field(le=90)], pydantic.conint(le=90):
            self.assertEqual(convert(list[percent], [90], strict=True), [90])
            with self.assertRaisesRegex(ArgumentError, r"args\[0\]\[1\].*equal to 90"):
                convert(list[percent], [90, 150], strict=True)

    def test_field_as_default(self):
        def discount(percent: int = pydantic.Field(le=90)): ...

        self.assertRaises(ArgumentError, Signature(discount, True).bind, [150], {})
        self.assertRaises(ArgumentError, Signature(discount, True).bind, [], {})
        self.assertEqual(Signature(discount, False).bind([], {}), ([], {}))

        def delete(force: bool = pydantic.Field(False)): ...

        self.assertEqual(Signature(delete, True).bind([], {}), ([], {"force": False}))
        self.assertEqual(Signature(delete, True).bind([True], {}), ([True], {}))

    def test_converts_to_the_classes_of_pydantic(self):
        if PYDANTIC != (2, 0):  # whose SecretStr has no schema of its own
            for strict in False, True:
                self.assertEqual(convert(pydantic.SecretStr, "pw", strict), pydantic.SecretStr("pw"))
        with self.assertLogs("mpreg"):
            self.assertEqual(convert(pydantic.HttpUrl, "nonsense"), "nonsense")

    def test_without_strict_the_value_still_gets_its_type(self):
        with self.assertLogs("mpreg") as logs:
            self.assertEqual(repr(convert(Annotated[Decimal, pydantic.Field(gt=0)], -1.5)), "Decimal('-1.5')")
        self.assertIn("greater than 0", logs.output[0])
        self.assertNotIn("1.5", logs.output[0])


@unittest.skipUnless(pydantic and pydantic.VERSION >= "2", "needs pydantic 2")
class FormTest(unittest.TestCase):
    def setUp(self):
        self.masked = Annotated[str, pydantic.PlainSerializer(lambda _: "****", when_used="json")]
        self.card = pydantic.create_model("Card", number=(self.masked, "1234"))

    @unittest.skipUnless(numpy, "needs numpy")
    def test_other_fields_stay_binary(self):
        class Receipt(self.card, arbitrary_types_allowed=True):
            data: bytes = b"\xff"
            total: Decimal = Decimal("1.50")
            array: numpy.ndarray = numpy.zeros(2)

        got = Normalizer("").normalize(Receipt())
        self.assertEqual(type(got.pop("array")).__name__, "Array")
        total = "1.50" if PYDANTIC == (2, 0) else Decimal("1.50")  # that version declares a serializer for decimals
        self.assertEqual(got, {"number": "****", "data": b"\xff", "total": total})

    def test_mask_applies_wherever_the_model_is(self):
        card = self.card()

        class Loose(pydantic.BaseModel, extra="allow"):
            anything: Any = None
            bare: dict | None = None

        class Computed(pydantic.BaseModel):
            @pydantic.computed_field
            def used(self) -> type(card):
                return card

        class Whole(pydantic.BaseModel):
            number: str = "1234"

            @pydantic.model_serializer(when_used="json")
            def mask(self):
                return "****"

        class Wrapped(pydantic.BaseModel):
            inner: Annotated[self.card, pydantic.WrapSerializer(lambda value, write: [write(value)])] = card

        @pydantic.dataclasses.dataclass
        class Data:
            number: self.masked = "1234"

        for value in (
            Loose(anything=[{"a": card}]), Loose(bare={1: card}), Loose(extra=card), Computed(), Whole(), Wrapped(),
            Loose(anything=Whole()), Data(), pydantic.RootModel[list[self.masked]](["1234"]),
            pydantic.RootModel[list[self.card]]([card]),
        ):  # fmt: skip
            with self.subTest(value):
                self.assertEqual(sent(value), pydantic.TypeAdapter(type(value)).dump_python(value, mode="json"))
                self.assertIn("****", str(sent(value)))

    def test_field_hides_what_a_subclass_adds(self):
        class Wrapped(self.card):
            @pydantic.model_serializer(mode="wrap")
            def write(self, default):
                return {"data": default(self)}

        class Stored(Wrapped):
            pin: str = "secret"

        for declared in self.card, Wrapped, Stored, Any:
            page = pydantic.create_model("Page", cards=(list[declared], ...))(cards=[Stored()])
            self.assertEqual(sent(page), page.model_dump(mode="json"))

    def test_field_serializer_hides_what_a_subclass_adds(self):
        wrap = pydantic.WrapSerializer(lambda value, write: write(value))
        stored = pydantic.create_model("Stored", __base__=self.card, pin=(str, "secret"))
        wallet = pydantic.create_model("Wallet", card=(Annotated[self.card, wrap], ...))
        narrowed = pydantic.create_model("Narrowed", __base__=wallet, card=(Annotated[stored, wrap], stored()))
        page = pydantic.create_model("Page", wallet=(wallet, narrowed()))()
        self.assertEqual(sent(page), {"wallet": {"card": {"number": "****"}}})

    @needs_pydantic(9, "val_json_bytes")
    def test_strict_model_with_bytes_converts_a_masked_field(self):
        class Payment(pydantic.BaseModel, strict=True, val_json_bytes="base64"):
            scan: bytes
            card: tuple[datetime.date, self.masked]

        got = convert(Payment, {"scan": "", "card": ["2020-02-24", "****"]}, strict=True)
        self.assertEqual(got.card, (datetime.date(2020, 2, 24), "****"))

    def test_serializer_does_not_get_a_missing_result(self):
        def find() -> Annotated[bytes, pydantic.PlainSerializer(lambda data: data.hex())]: ...

        self.assertIsNone(Signature(find, False).write_result(None))

    def test_validator_runs_once_with_validate_call(self):
        @pydantic.validate_call
        def double(n: Annotated[int, pydantic.AfterValidator(lambda n: 2 * n)]):
            return n

        self.assertEqual(double(*Signature(double, True).bind([1], {})[0]), 2)

    def test_base64_bytes_are_encoded_once(self):
        def echo(data: pydantic.Base64Bytes) -> pydantic.Base64Bytes: ...

        model = pydantic.create_model("File", data=(pydantic.Base64Bytes, ...))
        text = pydantic.Base64Encoder.encode(b"\xff").decode()  # older versions add a newline
        self.assertEqual(sent(Signature(echo, True).write_result(b"\xff")), text)
        self.assertEqual(convert(pydantic.Base64Bytes, "/w==", strict=True), b"\xff")
        self.assertEqual(convert(pydantic.Base64Bytes, b"abcd"), b"abcd")
        self.assertEqual(sent(convert(model, {"data": "/w=="}, strict=True)), {"data": text})

    def test_dataclass_in_a_model_is_validated(self):
        for other in bytes, str:
            part = dataclasses.make_dataclass("Part", [("n", Annotated[int, pydantic.Field(le=9)]), ("other", other)])
            model = pydantic.create_model("Whole", part=(part, ...))
            self.assertEqual(convert(model, {"part": {"n": 9, "other": ""}}, strict=True).part, part(9, other()))
            for n in 10, "x":
                self.assertRaises(ArgumentError, convert, model, {"part": {"n": n, "other": ""}}, strict=True)

    @needs_pydantic(1, "2.0 validates a dataclass twice")
    def test_validator_of_a_pydantic_dataclass_runs_once(self):
        @pydantic.dataclasses.dataclass
        class Price:
            cents: Annotated[int, pydantic.AfterValidator(lambda n: 100 * n)]

        self.assertEqual(convert(Price, {"cents": 1}, strict=True).cents, 100)

    def test_overridden_model_dump_keeps_its_changes(self):
        class User(self.card):
            password: Annotated[str, pydantic.PlainSerializer(lambda s: s.upper(), when_used="json")] = "secret"

            def model_dump(self, **options):
                return super().model_dump(**options) | {"password": "redacted"}

        self.assertEqual(sent(User()), {"number": "****", "password": "redacted"})

    def test_bytes_stay_bytes_if_their_text_cannot_be_read(self):
        class File(pydantic.BaseModel):
            digest: Annotated[bytes, pydantic.PlainSerializer(lambda b: b.hex(), when_used="json")]
            key: Annotated[bytes, pydantic.PlainSerializer(lambda _: "****", when_used="json")]

        self.assertEqual(sent(File(digest=b"\xff", key=b"k")), {"digest": "/w==", "key": "****"})

    def test_bad_leaf_of_a_deep_tree(self):
        @dataclasses.dataclass
        class Tree:
            n: Annotated[int, pydantic.Field(le=9)]
            data: bytes
            children: Annotated[list["Tree"], pydantic.Field(max_length=1)]

        tree = {"n": 99, "data": "", "children": []}
        for _ in range(30):  # it would not finish if each level doubled the work
            tree = {"n": 1, "data": "", "children": [tree]}
        self.assertRaises(ArgumentError, convert, Tree, tree, strict=True)
        with self.assertLogs("mpreg"):
            self.assertEqual(convert(Tree, tree).n, 1)
