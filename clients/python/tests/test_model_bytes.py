"""Bytes arrive as the same bytes, whatever text a model declares for them."""

import base64
import unittest
from typing import Annotated, Any

from mpreg._signature import ArgumentError, Signature

from .test_fidelity import PYDANTIC, convert, needs_pydantic_2, pydantic, sent
from .test_models import CODECS, model_of, received, returning

if PYDANTIC >= (2, 0):
    from pydantic import BaseModel, BeforeValidator, Field, PlainSerializer, RootModel
    from typing_extensions import TypedDict

    from .test_models import Hex, Masked


@needs_pydantic_2
class EncodedBytesTest(unittest.TestCase):
    RAW, TEXT = b"\xde\xad\xbe\xef\xfb\xff", "3q2+7/v/"

    def shapes(self):
        """Returns annotations that hold Base64Bytes, each with the function that puts them in a value."""
        data = pydantic.Base64Bytes
        other = getattr(pydantic, "Base64UrlBytes", pydantic.Base64Str)  # 2.0 lacks the first
        return [
            (data, lambda b: b),
            (data | None, lambda b: b),
            (list[data], lambda b: [b]),
            (dict[str, data], lambda b: {"k": b}),
            (tuple[str, data], lambda b: ("name", b)),
            (tuple[data, other | None], lambda b: (b, None)),
            (TypedDict("Part", {"name": str, "raw": data}), lambda b: {"name": "abcd", "raw": b}),
        ]

    def test_bytes_and_their_text_arrive_alike(self):
        for annotation, holding in self.shapes():
            for data in self.RAW, self.TEXT:
                with self.subTest(annotation, data=data):
                    got = convert(model_of(list[model_of(annotation)]), {"f": [{"f": holding(data)}]})
                    self.assertEqual(got.f[0].f, holding(self.RAW))
                    self.assertEqual(convert(RootModel[annotation], holding(data)).root, holding(self.RAW))

    def test_bytes_that_resemble_base64(self):
        for data in b"", b"\n", b"abc", b"ab cd", b"a_b_c_d_", b"abcd\xff", b"abcd", self.TEXT.encode():
            for annotation in pydantic.Base64Bytes, Annotated[pydantic.Base64Bytes, BeforeValidator(lambda v: v)]:
                self.assertEqual(convert(model_of(annotation), {"f": data}).f, data)
                self.assertEqual(convert(annotation, data), data)

    def test_plain_bytes_beside_them(self):
        class Strict(BaseModel, strict=True):
            pass

        for base in None, Strict:
            model = model_of(TypedDict("Part", {"raw": pydantic.Base64Bytes, "plain": bytes}), base)
            for data in self.RAW, self.TEXT:
                got = convert(model, {"f": {"raw": data, "plain": data}})
                self.assertEqual(got.f, {"raw": self.RAW, "plain": self.RAW})

    def test_validator_that_encodes_them_itself(self):
        encode = BeforeValidator(lambda data: base64.b64encode(data) if isinstance(data, bytes) else data)
        model = model_of(Annotated[pydantic.Base64Bytes, encode])
        self.assertEqual(convert(model, {"f": self.RAW}).f, self.RAW)

    def test_they_are_sent_as_text_at_any_depth(self):
        for annotation, holding in self.shapes():
            value = model_of(annotation)(f=holding(self.TEXT))
            write = Signature(returning(annotation), False).write_result
            self.assertEqual(sent(write(value.f)), value.model_dump(mode="json")["f"])
            for codec in CODECS:
                with self.subTest(annotation, codec=codec):
                    self.assertEqual(received(value, codec), value.model_dump(mode="json"))
                    self.assertEqual(convert(type(value), received(value, codec)).f, holding(self.RAW))

    def test_model_that_writes_all_bytes_as_base64(self):
        class Model(BaseModel, ser_json_bytes="base64"):
            f: dict[pydantic.Base64Bytes, pydantic.Base64Bytes]

        text = pydantic.Base64Encoder.encode(self.RAW).decode()  # older versions add a newline
        for model in Model, model_of(Model.model_fields["f"].annotation):
            for codec in CODECS:
                got = received(model(f={self.TEXT: self.TEXT}), codec)
                self.assertEqual((got, convert(model, got).f), ({"f": {text: text}}, {self.RAW: self.RAW}))

    def test_beside_a_field_that_refers_to_its_model(self):
        class Part(BaseModel):
            data: pydantic.Base64Bytes
            owner: Any = Field(None, exclude=True)

        value = model_of(tuple[Part, Masked])(f=(Part(data=self.TEXT), ""))
        value.f[0].owner = value
        self.assertEqual(sent(value), value.model_dump(mode="json"))

    def test_plain_bytes_that_equal_their_text_stay_bytes(self):
        model = model_of(TypedDict("Part", {"raw": pydantic.Base64Bytes, "plain": bytes}))
        text = pydantic.Base64Encoder.encode(self.RAW).decode()  # older versions add a newline
        value = model(f={"raw": text, "plain": text})
        self.assertEqual(sent(value), {"f": {"raw": text, "plain": base64.b64encode(text.encode()).decode()}})

    def test_hex_of_a_serializer_for_both_modes(self):
        def read(value):
            return bytes.fromhex(value) if isinstance(value, str) else value

        class Digest(BaseModel):
            f: bytes
            check = pydantic.field_validator("f", mode="before")(read)

            @pydantic.field_serializer("f")
            def write(self, data, _):
                return data.hex()

        plain = Annotated[bytes, pydantic.PlainValidator(read), PlainSerializer(lambda data: data.hex())]
        for data in "deadbeeffbff", self.TEXT, self.RAW:
            self.assertEqual(convert(plain, data), self.RAW)
            self.assertEqual(convert(model_of(list[plain]), {"f": [data]}).f, [self.RAW])
            for model in Digest, model_of(plain):
                got = convert(model, {"f": data})
                self.assertEqual((got.f, sent(got)), (self.RAW, {"f": self.TEXT}))

    def hex_models(self):
        if PYDANTIC < (2, 9):
            return [model_of(Hex)]

        class Settings(BaseModel, ser_json_bytes="hex", val_json_bytes="hex"):
            f: bytes

        return [model_of(Hex), Settings]

    def test_hex_travels_as_bytes(self):
        for model in self.hex_models():
            for codec, want in zip(CODECS, (self.TEXT, self.RAW), strict=False):
                got = received(model(f=self.RAW.hex()), codec)
                self.assertEqual((got, convert(model, got).f), ({"f": want}, self.RAW))
            self.assertEqual(convert(model, {"f": self.RAW.hex()}).f, self.RAW)

    def test_text_that_could_be_hex_or_base64_is_rejected(self):
        for model in self.hex_models():
            for text in "AAAAAAAA", "abcd":
                self.assertRaisesRegex(ArgumentError, r"\.f: .*hex or base64", convert, model, {"f": text})
            value = model(f=base64.b64decode("deadbeef" * 4).hex())
            self.assertRaisesRegex(ValueError, "would mistake", sent, value)
            if "cbor" in CODECS:
                self.assertEqual(convert(model, received(value, "cbor")), value)

    def test_other_serializer_for_both_modes_leaves_base64(self):
        for write in lambda _: "****", lambda data: data[:2], lambda data: base64.b64encode(data).decode():
            model = model_of(Annotated[bytes, BeforeValidator(lambda data: data), PlainSerializer(write)])
            self.assertEqual(convert(model, {"f": "abcd"}).f, b"i\xb7\x1d")
