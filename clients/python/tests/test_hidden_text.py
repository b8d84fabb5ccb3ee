"""No receiver gets text that pydantic's JSON of the declared type hides, for random models. The rest arrives."""

import collections.abc
import dataclasses
import datetime
import itertools
import os
import random
import re
import unittest
import warnings
from decimal import Decimal
from typing import Annotated, Any, NamedTuple

from mpreg import _values
from mpreg._signature import Signature

from .test_fidelity import PYDANTIC, needs_pydantic, pydantic
from .test_models import CODECS, returning

if PYDANTIC >= (2, 0):
    from pydantic import BaseModel, Field, PlainSerializer, WrapSerializer
    from typing_extensions import TypedDict

SEEDS = int(os.environ.get("MPREG_TEST_SEEDS", "400"))
WORD = re.compile(r"word\d+x")


def hide_in_json(value, info):
    return "****" if info.mode == "json" else value


class Generator:
    """Draws annotations, each with a function that makes its values. Every text and number in them is unique.

    That function takes the byte to put into bytes, because pydantic itself can write only those that are UTF-8.
    """

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.numbers = itertools.count()

    def word(self):
        word = f"word{next(self.numbers)}x"
        return lambda _: word

    def leaf(self):
        word, digits = self.word(), f"{next(self.numbers)}.1234567890123456780"
        return self.random.choice([
            (str, word),
            (Annotated[str, PlainSerializer(lambda _: "****", when_used="json")], word),
            (Annotated[str, PlainSerializer(lambda _: "****")], word),
            (Annotated[str, PlainSerializer(hide_in_json)], word),
            (Annotated[str, WrapSerializer(lambda value, write, info: hide_in_json(write(value), info))], word),
            (bytes, lambda byte: byte + word(byte).encode()),
            (Annotated[bytes, PlainSerializer(hide_in_json)], lambda byte: byte + word(byte).encode()),
            (Decimal, lambda _: Decimal(digits)),
            (Annotated[Decimal, PlainSerializer(hide_in_json)], lambda _: Decimal(digits)),
            (datetime.date, lambda _: datetime.date(2020, 2, 24)),
        ])  # fmt: skip

    def draw(self, depth):
        if depth == 0:
            return self.leaf()
        kind, make = self.draw(depth - 1)
        key = self.word()
        match self.random.randrange(20):
            case 0:
                return list[kind], lambda byte: [make(byte)]
            case 1:
                return dict[str, kind], lambda byte: {key(byte): make(byte)}
            case 2:
                return dict[int, kind], lambda byte: {1: make(byte)}
            case 3:
                other, make_other = self.leaf()
                return tuple[kind, other], lambda byte: (make(byte), make_other(byte))
            case 4:
                return self.random.choice([kind | None, kind | int]), make
            case 5:
                return Any, make
            case 6:
                return self.plain_record(kind, make)
            case 7 if PYDANTIC >= (2, 14):  # older versions ignore the annotations of a NamedTuple

                class Pair(NamedTuple):
                    a: kind

                return Pair, lambda byte: Pair(make(byte))
            case 8:
                cls = self.random.choice([collections.OrderedDict, dict])
                return cls[str, kind], lambda byte: cls({key(byte): make(byte)})
            case 9:
                return collections.abc.Sequence[kind], lambda byte: [make(byte)]
        return self.model(kind, make, depth)

    def plain_record(self, kind, make):
        extra = self.word()
        if self.random.random() < 0.5:
            return TypedDict("Keys", {"a": kind}), lambda byte: {"a": make(byte), "extra": extra(byte)}
        base = dataclasses.make_dataclass("Plain", [("a", kind)])
        derived = dataclasses.make_dataclass("Derived", [("extra", str)], bases=(base,))
        return base, lambda byte: derived(make(byte), extra(byte))

    def model(self, kind, make, depth):
        r = self.random
        other, make_other = self.draw(r.randrange(depth))
        if r.random() < 0.15:
            other, make_item = collections.abc.Iterable[other], make_other
            make_other = lambda byte: iter([make_item(byte)])  # noqa: E731
        field = r.choice([Field(), Field(), Field(exclude=True), Field(serialization_alias="other")])
        members = {"__annotations__": {"a": kind, "b": other}, "b": field} | r.choice(self.methods(kind))
        base = type("Model", (BaseModel,), members)
        cls, extra = r.choice([base, type("Derived", (base,), {"__annotations__": {"extra": str}})]), self.word()
        return base, lambda byte: cls.model_construct(a=make(byte), b=make_other(byte), extra=extra(byte))

    def methods(self, kind):
        def envelope(self, write):
            return {"data": [write(self)]}

        def rename(self, write, info):
            fields = write(self)
            return {"moved": hide_in_json(fields.pop("a"), info), **fields}

        def model_dump(self, **options):
            return {"data": BaseModel.model_dump(self, **options)}

        return [
            {},
            {},
            {"model_dump": model_dump},
            {"again": pydantic.computed_field(property(lambda self: self.a), return_type=kind)},
            {"write": pydantic.model_serializer(mode="wrap")(envelope)},
            {"write": pydantic.model_serializer(mode="wrap", when_used="json")(envelope)},
            {"write": pydantic.model_serializer(mode="wrap")(rename)},
            {"write": pydantic.field_serializer("a", when_used="json")(lambda self, _: "****")},
            {"write": pydantic.field_serializer("a", mode="wrap")(lambda self, value, write: [write(value)])},
        ]


def contents(text):
    return set(WORD.findall(text)) | set(re.findall(r"\d+\.1234567890123456780", text))


@needs_pydantic(8, "older versions write a subclass in a union with all its fields")
class HiddenTextTest(unittest.TestCase):
    def check(self, seed):
        kind, make = Generator(seed).draw(1 + seed % 4)
        shown = contents(pydantic.TypeAdapter(kind).dump_json(make(b"a")).decode())
        write = Signature(returning(kind), True).write_result or (lambda value: value)
        for byte, codec in itertools.product((b"a", b"\xff"), CODECS):
            snapshot = _values.snapshot(write(make(byte)), "")
            message = _values.encode_answer("u", "answer", snapshot, attach=codec == "cbor")
            if codec == "json":  # its bytes are base64, which shows no words
                self.assertLessEqual(contents(message), shown)
            else:
                data = message if isinstance(message, str) else b"".join(message.pieces)
                self.assertEqual(contents(repr(_values.decode(data))), shown)

    def test_random_models(self):
        for seed in range(SEEDS):
            with self.subTest(seed=seed), warnings.catch_warnings():
                warnings.simplefilter("ignore")
                self.check(seed)
