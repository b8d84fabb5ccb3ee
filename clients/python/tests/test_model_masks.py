"""A serializer, such as a mask, applies even if bytes beside it are not UTF-8, which pydantic's JSON mode rejects."""

import dataclasses
import datetime
import unittest
import warnings
from collections.abc import Iterable
from decimal import Decimal
from typing import Annotated, Any, NamedTuple

from mpreg import _values

from .test_fidelity import needs_pydantic_2, pydantic, sent
from .test_models import CODECS, in_json, model_of, received

if hasattr(pydantic, "AliasChoices"):
    from pydantic import Base64Bytes, BaseModel, model_serializer

    from .test_models import Masked

IMAGE = b"\xff\xfe"
SENT = {"json": "//4=", "cbor": IMAGE}


def picture(serializer):
    """Returns a model with a field named mode."""
    members = {"__annotations__": {"mode": str, "image": bytes}, "write": model_serializer(mode="wrap")(serializer)}
    return type(serializer.__name__, (BaseModel,), members)(mode="RGB", image=IMAGE)


@needs_pydantic_2
class MaskBesideBytesTest(unittest.TestCase):
    def test_serializer_of_the_model(self):
        for when_used in "always", "json":

            class Payment(BaseModel):
                card: str
                image: bytes

                @model_serializer(mode="wrap", when_used=when_used)
                def mask(self, default, info):
                    return default(self) | ({"card": "****"} if info.mode == "json" else {})

            for codec in CODECS:
                got = received(Payment(card="1234", image=IMAGE), codec)
                self.assertEqual(got, {"card": "****", "image": SENT[codec]})

    def test_serializer_that_ignores_the_mode_gets_bytes(self):
        class Scan(BaseModel):
            image: bytes

            @model_serializer(mode="wrap")
            def add_size(self, default, info):
                fields = default(self)
                return fields | {"size": len(fields["image"])}

        self.assertEqual(sent(Scan(image=IMAGE)), {"image": SENT["json"], "size": len(IMAGE)})

    def test_field_named_mode_is_not_the_mode(self):
        def without_info(self, default):
            return {"size": len(default(self)["image"]), "mode": self.mode}

        def unused_info(self, default, info):
            return {"size": len(default(self)["image"]), "mode": self.mode}

        def other_attribute(self, default, ctx):
            return {"size": len(default(self)["image"]), "mode": self.mode if ctx.by_alias else None}

        for serializer in without_info, unused_info, other_attribute:
            with self.subTest(serializer.__name__):
                self.assertEqual(sent(picture(serializer)), {"size": len(IMAGE), "mode": "RGB"})

    def test_envelope_with_a_field_named_mode_keeps_its_masks(self):
        def with_card(write):
            annotations = {"mode": str, "image": bytes, "card": Masked}
            members = {"__annotations__": annotations, "write": model_serializer(mode="wrap")(write)}
            return type(f"card_{write.__name__}", (BaseModel,), members)(mode="RGB", image=IMAGE, card="1234")

        def envelope(self, default):
            return {"kind": self.mode, "item": default(self)}

        def in_place(self, default):
            return default(self) | {"kind": self.mode, "has_image": bool(default(self)["image"])}

        self.assertEqual(sent(with_card(envelope))["item"]["card"], "****")
        self.assertEqual(sent(with_card(in_place))["card"], "****")

    def test_mask_applies_beside_a_field_named_mode(self):
        def mask(info, text):
            return "****" if info.mode == "json" else text

        def directly(self, default, info):
            return default(self) | {"mode": "****" if info.mode_is_json() else self.mode}

        def in_a_helper(self, default, info):
            return default(self) | {"mode": mask(info, self.mode)}

        def in_a_closure(self, default, info):
            return default(self) | {"mode": next(mask(info, text) for text in [self.mode])}

        for serializer in directly, in_a_helper, in_a_closure:
            with self.subTest(serializer.__name__):
                self.assertEqual(sent(picture(serializer)), {"mode": "****", "image": SENT["json"]})

    def test_parts_of_one_field(self):
        record = dataclasses.make_dataclass("Record", [("card", Masked), ("image", bytes)])
        scan = model_of(bytes)
        for codec in CODECS:
            image = SENT[codec]
            for annotation, value, want in (
                (record, record("1234", IMAGE), {"card": "****", "image": image}),
                (tuple[Masked, list[bytes | int]], ("1234", [IMAGE, 1]), ["****", [image, 1]]),
                (tuple[Masked, scan], ("1234", scan(f=IMAGE)), ["****", {"f": image}]),
            ):
                self.assertEqual(received(model_of(annotation)(f=value), codec), {"f": want})

    def test_field_with_an_alias(self):
        field = pydantic.Field(serialization_alias="cardScan")
        model = pydantic.create_model("Model", card_scan=(tuple[Masked, bytes], field))
        self.assertEqual(sent(model(card_scan=("1234", IMAGE))), {"cardScan": ["****", SENT["json"]]})

    def test_default_is_not_taken_for_a_schema(self):
        class Size(NamedTuple):
            width: int
            height: int

        model = pydantic.create_model("Model", scan=(tuple[Masked, bytes], ...), size=(Size, Size(4, 3)))
        self.assertEqual(sent(model(scan=("1234", IMAGE))), {"scan": ["****", SENT["json"]], "size": [4, 3]})

    def test_text_of_other_bytes_is_not_encoded_again(self):
        upper = Annotated[bytes, in_json(lambda data: data.upper())]
        model = model_of(tuple[upper, Base64Bytes, bytes])
        text, encoded, image = sent(model(f=(b"abc", "dGVzdA==", IMAGE)))["f"]
        self.assertEqual((text, encoded.strip(), image), ("ABC", "dGVzdA==", SENT["json"]))

    def test_iterator_keeps_its_items_and_their_masks(self):
        model = model_of(tuple[Masked, Iterable[model_of(Masked)], bytes])
        got = sent(model(f=("1234", [{"f": "1"}, {"f": "2"}], IMAGE)))
        self.assertEqual(got, {"f": ["****", [{"f": "****"}] * 2, SENT["json"]]})

    def test_mask_of_a_helper_applies_beside_bytes_of_any_type(self):
        def mask(info, text):
            return "****" if info.mode == "json" else text

        class Payment(BaseModel):
            card: str
            scan: Any

            @model_serializer(mode="wrap")
            def write(self, default, info):
                fields = default(self)
                return {"number": mask(info, fields.pop("card")), "rest": fields}

        for codec in CODECS:
            got = received(Payment(card="1234", scan=[IMAGE]), codec)
            self.assertEqual(got, {"number": "****", "rest": {"scan": [SENT[codec]]}})

    def test_serializer_sees_json_and_passes_on_the_value(self):
        class Price(BaseModel, ser_json_bytes="base64"):
            amount: Decimal
            image: bytes

            @model_serializer(mode="wrap")
            def write(self, default):
                fields = default(self)
                return {"item": fields, "label": fields["amount"] + " " + fields["image"]}

        text = _values.json_form(Price(amount="1.50", image=b"abc"), "")
        self.assertEqual(text, '{"item":{"amount":1.50,"image":"YWJj"},"label":"1.50 YWJj"}')

    def test_serializer_that_reveals_a_secret(self):
        class Login(BaseModel):
            token: pydantic.SecretStr

            @model_serializer(mode="wrap")
            def write(self, default):
                return default(self) | {"token": self.token.get_secret_value()}

        self.assertEqual(sent(Login(token="t")), {"token": "t"})

    def test_number_of_another_class_stays_a_number(self):
        class Cart(BaseModel):
            card: Masked = "1234"

            @pydantic.computed_field
            def total(self) -> float:
                return Decimal("1.5")

        self.assertEqual(sent(Cart()), {"card": "****", "total": 1.5})

    def test_field_that_holds_another_class_keeps_its_mask(self):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            value = model_of(list[str]).model_construct(f=[model_of(Masked)(f="1234")])
            self.assertEqual(sent(value), {"f": [{"f": "****"}]})


@needs_pydantic_2
class OverriddenDumpTest(unittest.TestCase):
    def receipt(self, change):
        def model_dump(self, **options):
            return change(BaseModel.model_dump(self, **options))

        card = model_of(Masked)
        members = {"__annotations__": {"card": card, "cents": int}, "model_dump": model_dump}
        return type("Receipt", (BaseModel,), members)(card=card(f="1234"), cents=5)

    def test_method_gets_masked_fields(self):
        for change, want in (
            (lambda fields: {"data": fields}, {"data": {"card": {"f": "****"}, "cents": 5}}),
            (lambda fields: {"number": fields["card"]["f"]}, {"number": "****"}),
            (lambda fields: list(fields.values()), [{"f": "****"}, 5]),
            (lambda fields: "card " + fields["card"]["f"], "card ****"),
            (lambda fields: fields | {"tags": [1]}, {"card": {"f": "****"}, "cents": 5, "tags": [1]}),
            (lambda fields: {"data": fields["cents"]}, {"data": 5}),
            (lambda fields: {"data": fields | {"card": "hidden"}}, {"data": {"card": "hidden", "cents": 5}}),
        ):
            self.assertEqual(sent(self.receipt(change)), want)

    def test_options_and_types_are_kept(self):
        class Change(BaseModel):
            card: Masked = ""
            image: bytes = b""
            day: datetime.date | None = None
            name: str = ""

            def model_dump(self, **options):
                fields = super().model_dump(**options | {"exclude_unset": True})
                return fields | {"year": fields["day"].year}  # which fails for the text of the JSON mode

        for codec in CODECS:
            got = received(Change(card="1234", image=IMAGE, day="2020-02-24"), codec)
            self.assertEqual(got | {"day": None}, {"card": "****", "image": SENT[codec], "day": None, "year": 2020})

    def test_method_gets_python_types(self):
        for other in str, Masked, dict:

            class Line(BaseModel):
                price: Decimal
                note: other | None = None

                def model_dump(self, **options):
                    return {"total": 2 * super().model_dump(**options)["price"]}

            self.assertEqual(sent(Line(price="1.5")), {"total": 3})

    def test_options_reach_into_a_field_of_any_type(self):
        user = pydantic.create_model("User", name=(str, "unset"), pin=(str, ...), card=(Masked, ...))

        class Settings(BaseModel):
            f: Any

            def model_dump(self, **options):
                hidden = {"f": {"db": {"password"}, "users": {"__all__": {"pin"}}}}
                return super().model_dump(exclude=hidden, exclude_unset=True, **options)

        value = Settings(f={"db": {"password": "secret", "key": IMAGE}, "users": [user(pin="1", card="1234")]})
        self.assertEqual(sent(value), {"f": {"db": {"key": SENT["json"]}, "users": [{"card": "****"}]}})

    def test_method_that_dumps_other_models(self):
        class Wallet(BaseModel):
            cards: list[model_of(Masked)]

            def model_dump(self, **options):
                return [card.model_dump(**options) for card in self.cards]

        self.assertEqual(sent(Wallet(cards=[{"f": "1234"}])), [{"f": "****"}])

    def test_method_that_fails_does_not_lose_an_iterator(self):
        class Batch(BaseModel):
            days: Iterable[datetime.date]

            def model_dump(self, **options):
                return [day[:4] for day in super().model_dump(**options)["days"]]

        self.assertRaises(TypeError, sent, Batch(days=["2020-02-24"]))

    def test_method_that_sets_the_mode(self):
        class Price(BaseModel):
            card: Masked
            amount: Decimal

            def model_dump(self, **options):
                return super().model_dump(mode="json", **options)

        self.assertEqual(sent(Price(card="1234", amount="1.50")), {"card": "****", "amount": "1.50"})

    def test_envelope_of_a_serializer_keeps_the_mask(self):
        class Receipt(BaseModel):
            card: model_of(Masked)

            @model_serializer(mode="wrap")
            def envelope(self, default):
                return {"data": default(self)}

        self.assertEqual(sent(Receipt(card={"f": "1234"})), {"data": {"card": {"f": "****"}}})
