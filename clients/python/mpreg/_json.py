"""Writes values as JSON text."""

from __future__ import annotations

import base64
import datetime
import decimal
import json
import marshal
import re
import uuid
from collections.abc import Callable
from typing import Any

from ._arrays import Array
from ._nested import OnlyBinary

_USE_CBOR = 'it needs the package cbor2, and another codec than "json"'

# The output is ASCII, so its length is its size, and an unpaired surrogate cannot break the websocket's UTF-8.
dumps = json.JSONEncoder(allow_nan=False, separators=(",", ":")).encode
_dumps_sorted = json.JSONEncoder(sort_keys=True).encode
# The second of two equal keys follows a comma, and looking for that is faster.
_NON_STRING_KEY = re.compile(r',"(?:-?\d[\d.e+-]*|true|false|null)":')


def _only_as_text(value: Any) -> Any:
    if (text := as_text(value)) is value:
        raise TypeError
    return text


_dumps_with_text = json.JSONEncoder(allow_nan=False, separators=(",", ":"), default=_only_as_text).encode


def plain(value: Any, encode: Callable[[Any], str] = dumps) -> str | None:
    """Returns the text of a value that consists only of JSON's own types, and otherwise None. It runs in C."""
    try:
        text = encode(value)
        if _NON_STRING_KEY.search(text):
            # The encoder writes the keys 1 and "1" alike. Sorting fails for any dict that mixes the two kinds.
            _dumps_sorted(value)
        if "{}" in text:
            # The encoder also writes that for a subclass of dict that keeps its items elsewhere, such as Flask's
            # request.values. This fails for any subclass.
            marshal.dumps(value)
    except (TypeError, ValueError, RecursionError):
        return None
    return text


def has_json_types(value: Any) -> bool:
    """Reports whether JSON has a type for every part of a normalized value, although its keys may collide."""
    try:
        dumps(value)
    except (TypeError, ValueError):
        return False
    return True


def write(value: Any) -> str:
    """Returns the JSON form of a normalized value. It raises ValueError if there is none."""
    if isinstance(value, Array):
        value = value.tolist()
    if isinstance(value, list):
        return plain(value, _dumps_with_text) or "[" + ",".join(map(write, value)) + "]"
    if isinstance(value, dict):
        return plain(value, _dumps_with_text) or _object(value)
    if isinstance(value, decimal.Decimal):
        return str(value)
    if isinstance(value, float) and plain(value) is None:
        raise ValueError(f"JSON cannot represent {value}; {_USE_CBOR}")
    return dumps(as_text(value))


class Number(float):
    """A JSON number that a float would spell differently. Decimal and pydantic get its digits from str."""

    __slots__ = ("_text",)

    def __init__(self, text: str) -> None:
        self._text = text

    def __str__(self) -> str:
        return str(self._text)


def keep_digits(text: str) -> float:
    number = float(text)
    return number if repr(number) == text else Number(text)


def as_text(value: Any) -> Any:
    """Returns the text of a value that is a string in JSON, and any other value unchanged."""
    if isinstance(value, OnlyBinary):
        raise ValueError(f"a field that reads hex would mistake the base64 of its bytes for that; {_USE_CBOR}")
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, datetime.date):
        return value.isoformat()
    if isinstance(value, uuid.UUID):
        return str(value)
    return value


def _object(mapping: dict[Any, Any]) -> str:
    members: dict[str, str] = {}
    for key, value in mapping.items():
        name = write(key)
        if not name.startswith('"'):
            name = f'"{name}"'
        if name in members:
            raise ValueError(f"two keys of a dict would both become {name}")
        members[name] = f"{name}:{write(value)}"
    return "{" + ",".join(members.values()) + "}"
