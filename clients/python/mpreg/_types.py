"""The kinds of types that a parameter can have: the JSON Schema of each, and how it converts an argument."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import json
import re
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from . import _json

Schema = dict[str, Any]


class Mismatch(Exception):
    """A value that cannot be converted. path leads to it from the argument, as in "[2].name"."""

    def __init__(self, reason: str, path: str) -> None:
        super().__init__(reason)
        self.reason, self.path = reason, path


@dataclasses.dataclass(frozen=True)
class Type:
    """What an annotation means for the values of a parameter."""

    name: str
    schema: Schema
    convert: Callable[[Any, bool], Any]  # takes a value and whether to be strict; raises if the value does not fit
    native: tuple[type, ...] = ()  # the classes of values that are already of this type
    plain: bool = False  # JSON needs no conversion, so only strict validation has to visit the elements of a list
    binary: bool = False  # it contains bytes or an array

    def apply(self, value: Any, strict: bool, step: str | int = "") -> Any:
        """Converts a value. If it does not fit, it raises Mismatch if strict, and otherwise returns the value."""
        try:
            return self.convert(value, strict)
        except Exception as error:  # constructors and validators may raise anything
            if not strict:
                return value
            if isinstance(error, Mismatch):
                reason, path = error.reason, error.path
            else:
                reason, path = f"want {self.name}, got {type(value).__name__}: {error}".removesuffix(": "), ""
            raise Mismatch(reason, (f"[{step}]" if isinstance(step, int) else step) + path) from None


ANY = Type("any value", {}, lambda value, _: value, plain=True)


def _expect(value: Any, *classes: type) -> Any:
    if not isinstance(value, classes) or (isinstance(value, bool) and bool not in classes):
        raise TypeError
    return value


def _integer(value: Any, strict: bool) -> Any:
    if strict and isinstance(value, float | decimal.Decimal) and value == int(value):
        return int(value)
    return _expect(value, int)


def _float(value: Any, _: bool) -> Any:
    return float(value) if isinstance(value, decimal.Decimal) else _expect(value, int, float)


def _bytes(value: Any) -> bytes:
    return value if isinstance(value, bytes) else base64.b64decode(_expect(value, str), validate=True)


def _datetime(value: Any, strict: bool) -> datetime.datetime:
    if isinstance(value, datetime.datetime):
        return value
    # Python 3.10 reads neither Z nor fractions of arbitrary length.
    text = re.sub(r"\.(\d+)", lambda m: f".{m[1]:0<6.6}", re.sub("[Zz]$", "+00:00", _expect(value, str)))
    time = datetime.datetime.fromisoformat(text)
    if strict and time.tzinfo is None:
        raise ValueError("the time has no time zone")
    return time


def _decimal(value: Any, _: bool) -> decimal.Decimal:
    try:
        return decimal.Decimal(str(_expect(value, decimal.Decimal, int, float, str)))
    except decimal.InvalidOperation:
        raise ValueError("not a number") from None


def from_text(cls: type, parse: Callable[[str], Any], **schema: str) -> Type:
    """Returns a type that is a string in JSON."""

    def convert(value: Any, _: bool) -> Any:
        return value if isinstance(value, cls) else parse(_expect(value, str))

    return Type(cls.__name__, {"type": "string", **schema}, convert, (cls,))


def _binary(cls: type, build: Callable[[bytes], Any]) -> Type:
    schema = {"type": "string", "contentEncoding": "base64"}
    return Type(cls.__name__, schema, lambda value, _: build(_bytes(value)), (bytes,), binary=True)


NONE = Type("None", {"type": "null"}, lambda value, _: _expect(value, type(None)), (type(None),), plain=True)

SCALARS: dict[Any, Type] = {
    type(None): NONE,
    bool: Type("bool", {"type": "boolean"}, lambda value, _: _expect(value, bool), (bool,), plain=True),
    int: Type("int", {"type": "integer"}, _integer, (int,), plain=True),
    float: Type("float", {"type": "number"}, _float, (float, int), plain=True),
    str: Type("str", {"type": "string"}, lambda value, _: _expect(_json.as_text(value), str), (str,), plain=True),
    bytes: _binary(bytes, bytes),
    bytearray: _binary(bytearray, bytearray),
    memoryview: _binary(memoryview, memoryview),
    datetime.datetime: Type("datetime", {"type": "string", "format": "date-time"}, _datetime, (datetime.datetime,)),
    datetime.date: from_text(datetime.date, datetime.date.fromisoformat, format="date"),
    uuid.UUID: from_text(uuid.UUID, uuid.UUID, format="uuid"),
    decimal.Decimal: Type("Decimal", {"type": "number"}, _decimal, (decimal.Decimal,)),
}


def choice(name: str, options: Sequence[tuple[Any, Any]]) -> Type:
    """Returns an enum or Literal. Each option is a value as it arrives and what the function gets for it."""

    def convert(value: Any, _: bool) -> Any:
        for sent, result in options:
            if value == sent and isinstance(value, bool) == isinstance(sent, bool):
                return result
        raise ValueError(f"not one of {', '.join(repr(sent) for sent, _ in options)}")

    values = [sent for sent, _ in options]
    schema: Schema = {"enum": values} if _json.plain(values) else {}
    if len(classes := set(map(type, values))) == 1:
        schema |= SCALARS.get(classes.pop(), ANY).schema
    return Type(name, schema, convert)


def union(members: Sequence[Type]) -> Type:
    others = [member for member in members if member is not NONE]

    def convert(value: Any, strict: bool) -> Any:
        if value is None and len(others) < len(members):
            return None
        if len(others) == 1:
            return others[0].convert(value, strict)
        # A member that needs no conversion wins, so that text for str | bytes stays text.
        for member in sorted(others, key=lambda member: not isinstance(value, member.native)):
            try:
                return member.apply(value, strict=True)
            except Mismatch:
                continue
        raise TypeError

    if any(member is ANY for member in members):
        return ANY
    schema: Schema = {"anyOf": [member.schema for member in members]}
    if len(others) == 1 and isinstance(others[0].schema.get("type"), str) and "enum" not in others[0].schema:
        schema = others[0].schema | {"type": [others[0].schema["type"], "null"]}  # as nodes describe a Go pointer
    name = " or ".join(member.name for member in members)
    return Type(name, schema, convert, plain=all(m.plain for m in members), binary=any(m.binary for m in members))


def _elements(value: Any) -> Any:
    """Returns the elements of a list, set or array. A tuple arrives only as a member of a set."""
    return value.tolist() if hasattr(value, "tolist") else _expect(value, list, set, tuple)


def collection(cls: Any, element: Type) -> Type:
    """Returns a list, set or other container that cls builds from its elements."""

    def convert(value: Any, strict: bool) -> Any:
        elements = _elements(value)
        if element is not ANY and (strict or not element.plain):
            elements = [element.apply(part, strict, i) for i, part in enumerate(elements)]
        return elements if type(elements) is cls else cls(elements)

    schema = {"type": "array", "items": element.schema}
    return Type(cls.__name__, schema, convert, (cls,), element.plain and cls is list, element.binary)


def fixed_tuple(name: str, build: Callable[[list[Any]], Any], elements: Sequence[Type]) -> Type:
    def convert(value: Any, strict: bool) -> Any:
        parts = _elements(value)
        if len(parts) != len(elements):
            raise ValueError(f"it has {len(parts)} elements instead of {len(elements)}")
        return build([elements[i].apply(part, strict, i) for i, part in enumerate(parts)])

    schema: Schema = {"type": "array", "minItems": len(elements), "maxItems": len(elements)}
    if elements:
        schema["prefixItems"] = [element.schema for element in elements]
    return Type(name, schema, convert, binary=any(element.binary for element in elements))


def mapping(keys: Type, values: Type) -> Type:
    text_keys = keys is ANY or keys is SCALARS[str]
    numeric_keys = keys.schema.get("type") in ("integer", "number", "boolean")

    def parse_key(key: Any, strict: bool) -> Any:
        """JSON has turned a number into its text."""
        if numeric_keys and isinstance(key, str):
            key = json.loads(key, parse_float=decimal.Decimal)
        return keys.convert(key, strict)

    key_type = Type(f"a key of type {keys.name}", {}, parse_key)

    def convert(value: Any, strict: bool) -> Any:
        _expect(value, dict)
        if text_keys and values.plain and not strict:
            return value
        result = {key_type.apply(key, strict): values.apply(part, strict, f".{key}") for key, part in value.items()}
        if len(result) < len(value):
            raise ValueError("two of its keys are equal")
        return result

    schema = {"type": "object", "additionalProperties": values.schema}
    return Type("dict", schema, convert, (dict,), text_keys and values.plain, values.binary)


def record(
    name: str, fields: Mapping[str, Type], required: Sequence[str], build: Callable[[dict[str, Any], bool], Any]
) -> Type:
    """Returns a type that is an object with known fields in JSON. build gets the converted object."""

    def convert(value: Any, strict: bool) -> Any:
        _expect(value, dict)
        return build({key: fields.get(key, ANY).apply(part, strict, f".{key}") for key, part in value.items()}, strict)

    schema: Schema = {"type": "object", "properties": {key: field.schema for key, field in fields.items()}}
    if required:
        schema["required"] = list(required)
    return Type(name, schema, convert, binary=any(field.binary for field in fields.values()))


def ndarray(numpy: Any, dtype: Any) -> Type:
    """Returns a numpy array with the given element type, or any if it is None."""

    def convert(value: Any, _: bool) -> Any:
        array = numpy.asarray(_expect(list(value) if isinstance(value, set) else value, list, numpy.ndarray))
        if array.dtype.kind == "O":
            raise ValueError("its elements are not all numbers, or its rows differ in length")
        if dtype is None or array.dtype == dtype:
            return array
        if array.dtype.kind not in "biuf":
            raise ValueError("its elements are not numbers")
        with numpy.errstate(over="raise", invalid="raise"):
            cast = array.astype(dtype)
        if dtype.kind != "f" and not (cast == array).all():
            raise ValueError(f"its elements do not fit in {dtype}")
        return cast

    return Type("ndarray", {"type": "array"}, convert, (numpy.ndarray,), binary=True)
