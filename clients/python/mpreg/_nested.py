"""The containers and wrappers in which a value is on its way to being sent, and a walk through them."""

from __future__ import annotations

import dataclasses
from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any

SCALARS = frozenset({type(None), bool, int, float, str})
SEQUENCES = (list, tuple, deque)


class Members(list[Any]):
    """The members of a set, which may no longer be hashable."""


class Text(str):
    """The JSON form of a value, for a serializer to look at. If it passes the text on, the value itself is sent."""

    value: Any

    def __new__(cls, text: str, value: Any = None) -> Text:
        result = super().__new__(cls, text)
        result.value = value
        return result


class Declared:
    """A model, or a list of models, that pydantic is to write as instances of cls."""

    def __init__(self, value: Any, cls: Any) -> None:
        self.value, self.cls = value, cls


class Dumped:
    """What pydantic has made of an annotated value."""

    def __init__(self, value: Any) -> None:
        self.value = value


class OnlyBinary(bytes):
    """Bytes for a field that reads hex, whose base64 that field would mistake for hex."""


def is_model(value: Any) -> bool:
    """Reports whether a value is a model or a dataclass of pydantic 2."""
    return hasattr(type(value), "__pydantic_core_schema__")


def leaves(value: Any, with_models: bool = False) -> Iterator[Any]:
    """Yields the values and keys at any depth that hold no others, such as bytes and arrays. It omits SCALARS."""
    pending = [value]
    seen: dict[int, Any] = {}  # a field that is not sent may refer to an enclosing model
    while pending:
        part = pending.pop()
        if type(part) in SCALARS or id(part) in seen:
            continue
        seen[id(part)] = part
        if with_models and is_model(part):
            yield part
        if isinstance(part, Mapping):
            pending += [*part, *part.values()]
        elif isinstance(part, (*SEQUENCES, set, frozenset)):
            pending += () if SCALARS.issuperset(map(type, part)) else part
        elif dataclasses.is_dataclass(part):
            pending += (getattr(part, field.name, None) for field in dataclasses.fields(part))
        elif is_model(part):
            pending += vars(part), getattr(part, "__pydantic_extra__", None)
        else:
            yield part
