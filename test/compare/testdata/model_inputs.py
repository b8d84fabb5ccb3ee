"""The inputs of models.py, which puts each field into each shape. A name has no spaces."""

import base64
import dataclasses
import datetime as dt
import enum
import math
import uuid
from decimal import Decimal
from typing import Annotated, Any, Generic, Optional, TypeVar  # noqa: F401 - the shapes use these

import numpy as np
import numpy.typing as npt
import pydantic
from pydantic import Base64Bytes, BaseModel, BeforeValidator, ConfigDict, Field, PlainSerializer
from pydantic.alias_generators import to_camel  # noqa: F401 - the shapes use it
from typing_extensions import TypedDict


class Color(enum.Enum):
    RED = "red"


class Card(BaseModel):
    number: str

    @pydantic.field_serializer("number", when_used="json")
    def mask(self, number):
        return "****" + number[-4:]


@dataclasses.dataclass
class Point:
    x: float
    data: bytes


class Labels(TypedDict):
    __pydantic_config__ = ConfigDict(extra="allow")
    name: str


def read_hex(value):
    return bytes.fromhex(value) if isinstance(value, str) else value


def in_json(serializer, **options):
    return PlainSerializer(serializer, when_used="json", **options)


MOMENT = dt.datetime(2024, 3, 4, 9, tzinfo=dt.timezone(dt.timedelta(hours=8)))

# Each field has its annotation, and the input from which the sender validates it.
FIELDS = {
    "int": (int, 2**60),
    "int-constrained": (Annotated[int, Field(le=90)], 7),
    "float": (float, 10),
    "float-nan": (float, math.nan),
    "text": (str, "é\n"),
    "decimal": (Decimal, "17.50"),
    "decimal-as-text": (Annotated[Decimal, in_json(str, return_type=str)], "17.50"),
    "bytes": (bytes, b"\xff\x00test"),
    "bytes-base64": (Base64Bytes, base64.b64encode(b"testtest")),
    "bytes-hex": (Annotated[bytes, BeforeValidator(read_hex), in_json(bytes.hex)], "deadbeef"),
    "time": (dt.datetime, MOMENT),
    "time-as-number": (Annotated[dt.datetime, in_json(dt.datetime.timestamp, return_type=float)], MOMENT),
    "date": (dt.date, "2024-03-04"),
    "duration": (dt.timedelta, dt.timedelta(seconds=90)),
    "uuid": (uuid.UUID, uuid.UUID(int=1)),
    "enum": (Color, "red"),
    "url": (pydantic.HttpUrl, "https://example.com/a"),
    "secret": (pydantic.SecretStr, "password"),
    "set": (set[int], {1}),
    "tuple": (tuple[int, bytes], (1, b"ab")),
    "int-keys": (dict[int, str], {1: "a"}),
    "any": (Any, {"scan": b"pdf", "at": MOMENT}),
    "array-uint8": (np.ndarray, np.array([[200, 100]], np.uint8)),
    "array-nan": (np.ndarray, np.array([0.5, math.nan], np.float32)),
    "array-typed": (npt.NDArray[np.float32], np.array([0.5, 2], np.float32)),
    "array-as-list": (Annotated[np.ndarray, BeforeValidator(np.asarray), in_json(np.ndarray.tolist)], np.uint8([200])),
    "masked-model": (Card, {"number": "1111222233334444"}),
    "dataclass": (Point, {"x": 1, "data": b"ab"}),
    "open-dict": (Annotated[Labels, Field(min_length=1)], {"name": "a", "extra": 1}),
}


class Base(BaseModel):
    model_config = ConfigDict(arbitrary_types_allowed=True)


ENCODERS = {
    np.ndarray: np.ndarray.tolist,
    dt.datetime: lambda time: time.strftime("%Y-%m-%d %H:%M:%S"),
    Decimal: float,
}

# Each shape is the source of a module that can use the names of this one, and F, the annotation of a field. It defines
# the annotation Model, and the function build, which puts the input of the field into that of the model.
SHAPES = {
    "bare": """
Model = F
def build(v): return v
""",
    "field": """
class Model(Base): f: F
def build(v): return {"f": v}
""",
    "optional": """
class Model(Base):
    f: Optional[F] = None
    unset: Optional[F] = None
def build(v): return {"f": v}
""",
    "collections": """
class Model(Base):
    items: list[F]
    entries: dict[str, F]
def build(v): return {"items": [v], "entries": {"k": v}}
""",
    "alias": """
class Model(Base, alias_generator=to_camel, populate_by_name=True): my_field: F
def build(v): return {"my_field": v}
""",
    "aliased-dict": """
class Part(TypedDict): my_field: F
class Model(Base, alias_generator=to_camel, populate_by_name=True): part: Part
def build(v): return {"part": {"my_field": v}}
""",
    "json-encoders": """
class Model(Base, json_encoders=ENCODERS): f: F
def build(v): return {"f": v}
""",
    "hex-config": """
class Model(Base, ser_json_bytes="hex", val_json_bytes="hex"): f: F
def build(v): return {"f": v}
""",
    "later-class": """
class Model(Base):
    f: F
    owner: Optional["Owner"] = None
class Owner(Base): name: str
def build(v): return {"f": v}
""",
    "deferred": """
class Model(Base, defer_build=True): f: F
def build(v): return {"f": v}
""",
    "recursive": """
class Model(Base):
    f: F
    children: list["Model"] = []
def build(v): return {"f": v, "children": [{"f": v}]}
""",
    "before-validator": """
class Part(Base): f: F
class Model(Base):
    part: Part
    saw: str = ""
    @pydantic.model_validator(mode="before")
    @classmethod
    def look(cls, data): return {**data, "saw": type(data["part"]).__name__}
def build(v): return {"part": {"f": v}}
""",
    "union": """
class Other(Base): name: str
class Part(Base): f: F
class Model(Base): part: Other | Part
def build(v): return {"part": {"f": v}}
""",
    "generic": """
T = TypeVar("T")
class Box(Base, Generic[T]): f: T
Model = Box[F]
def build(v): return {"f": v}
""",
    "root": """
class Model(pydantic.RootModel):
    model_config = Base.model_config
    root: list[F]
def build(v): return [v]
""",
    "dataclass": """
@pydantic.dataclasses.dataclass(config=Base.model_config)
class Model: f: F
def build(v): return {"f": v}
""",
}
