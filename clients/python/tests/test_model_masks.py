"""A serializer, such as a mask, applies even if bytes beside it are not UTF-8, which pydantic's JSON mode rejects."""

import dataclasses
import unittest
from collections.abc import Iterable
from typing import Annotated, NamedTuple

from .test_fidelity import PYDANTIC, needs_pydantic_2, pydantic, sent
from .test_models import CODECS, in_json, model_of, received

if hasattr(pydantic, "AliasChoices"):
    from pydantic import Base64Bytes, BaseModel, model_serializer

    from .test_models import Masked

IMAGE = b"\xff\xfe"
SENT = {"json": "//4=", "cbor": IMAGE}


@needs_pydantic_2
@unittest.skipIf((2, 11) <= PYDANTIC < (2, 13), "pydantic always reuses the serializer of a class")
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

        with self.assertLogs("mpreg"):
            self.assertEqual(sent(Scan(image=IMAGE)), {"image": SENT["json"], "size": len(IMAGE)})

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

    def test_iterator_fails_instead_of_losing_its_items(self):
        model = model_of(tuple[Masked, Iterable[int], bytes])
        self.assertRaises(ValueError, sent, model(f=("1234", [1, 2], IMAGE)))
