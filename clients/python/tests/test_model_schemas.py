"""The schema of a function describes its models as they are sent."""

import dataclasses
import datetime
import unittest
from decimal import Decimal
from typing import Annotated, Any

from mpreg._signature import Signature

from .test_fidelity import PYDANTIC, convert, needs_pydantic, needs_pydantic_2, pydantic, sent
from .test_models import in_json, model_of, returning

if PYDANTIC >= (2, 0):
    from pydantic import BaseModel, Field, RootModel
    from typing_extensions import TypedDict

    from .test_models import Card, Masked


@needs_pydantic_2
class ResultSchemaTest(unittest.TestCase):
    def schema(self, annotation):
        return Signature(returning(annotation), False).schema()["result"]

    def test_has_the_type_that_is_sent(self):
        text = Annotated[Decimal, in_json(lambda d: f"{d:f}", return_type=str)]
        string, number = {"type": "string"}, {"type": "number"}
        for annotation, want in [
            (text, string),
            (text | None, {"type": ["string", "null"]}),
            (list[text], {"type": "array", "items": string}),
            (dict[str, text], {"type": "object", "additionalProperties": string}),
            (
                TypedDict("Part", {"k": text}),
                {"type": "object", "properties": {"k": string}, "required": ["k"], "x-struct": "Part"},
            ),
            (RootModel[text], string),
            (Annotated[datetime.datetime, in_json(lambda t: t.timestamp(), return_type=float)], {"type": "number"}),
            (Annotated[Decimal, in_json(lambda d: f"{d:f}")], {}),
            (Annotated[Card, in_json(lambda card: card.number, return_type=str)], string),
            (Masked, string),
            (pydantic.SerializeAsAny[Card], self.schema(Card)),
            (Annotated[datetime.date, in_json(lambda d: d, return_type=datetime.date)], self.schema(datetime.date)),
            # pydantic 2.0 declares a serializer for decimals.
            (float, number) if PYDANTIC == (2, 0) else (Decimal, number | {"x-python-type": "Decimal"}),
        ]:
            with self.subTest(annotation):
                self.assertEqual(self.schema(annotation), want)
                self.assertEqual(self.schema(list[model_of(annotation)])["items"]["properties"]["f"], want)

    def test_serializer_of_a_whole_model(self):
        class Text(BaseModel):
            n: int

            @pydantic.model_serializer
            def write(self) -> str: ...

        class Wrapped(BaseModel):
            n: int
            card: Card | Text

            @pydantic.model_serializer(mode="wrap")
            def write(self, default) -> dict[str, Any]: ...

        self.assertEqual(self.schema(Text), {"type": "string"})
        members = [self.schema(Card), {"type": "string"}]
        self.assertEqual(self.schema(Wrapped)["properties"], {"n": {"type": "integer"}, "card": {"anyOf": members}})

    @needs_pydantic(1, "2.0 ignores the aliases of a standard dataclass")
    def test_aliases_in_a_model(self):
        fields = {"card_no": Annotated[int, Field(validation_alias="in", serialization_alias="out")]}
        for part in TypedDict("Part", fields), dataclasses.make_dataclass("Part", fields.items()):
            model = model_of(tuple[part, TypedDict("Other", {"card_no": int})])

            def echo(value: model) -> model: ...

            schema = Signature(echo, False).schema()
            for whole, key in (schema["params"][0], "in"), (schema["result"], "out"):
                aliased, other = whole["properties"]["f"]["prefixItems"]
                self.assertEqual((aliased["properties"], aliased["required"]), ({key: {"type": "integer"}}, [key]))
                self.assertEqual(list(other["properties"]), ["card_no"])
            value = convert(model, {"f": [{"in": 1}, {"card_no": 2}]})
            self.assertEqual(sent(value), {"f": [{"out": 1}, {"card_no": 2}]})

    @needs_pydantic(9, "val_json_bytes")
    def test_settings_of_a_model(self):
        class Hexadecimal(BaseModel, ser_json_bytes="hex", val_json_bytes="hex"):
            f: bytes

        self.assertEqual(self.schema(Hexadecimal)["properties"], {"f": {"type": "string", "contentEncoding": "base64"}})

    def test_function_that_validates_itself(self):
        function = pydantic.validate_call(returning(Annotated[Decimal, in_json(lambda d: f"{d}", return_type=str)]))
        self.assertEqual(Signature(function, False).schema()["result"], {"type": "string"})

    def test_argument_keeps_its_type(self):
        def pay(price: model_of(Annotated[Decimal, in_json(lambda d: f"{d:f}", return_type=str)])): ...

        number = {"type": "number", "x-python-type": "Decimal"}
        self.assertEqual(Signature(pay, False).schema()["params"][0]["properties"], {"f": number})
