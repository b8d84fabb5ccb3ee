"""Walks the containers, dataclasses and pydantic models that hold other values."""

from __future__ import annotations

import dataclasses
from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any

SCALARS = frozenset({type(None), bool, int, float, str})
SEQUENCES = (list, tuple, deque)


def leaves(value: Any) -> Iterator[Any]:
    """Yields the values and keys at any depth that hold no others, such as bytes and arrays. It omits SCALARS."""
    pending = [value]
    seen: dict[int, Any] = {}  # a field that is not sent may refer to an enclosing model
    while pending:
        part = pending.pop()
        if type(part) in SCALARS or id(part) in seen:
            continue
        seen[id(part)] = part
        if isinstance(part, Mapping):
            pending += [*part, *part.values()]
        elif isinstance(part, (*SEQUENCES, set, frozenset)):
            pending += () if SCALARS.issuperset(map(type, part)) else part
        elif dataclasses.is_dataclass(part):
            pending += (getattr(part, field.name, None) for field in dataclasses.fields(part))
        elif hasattr(type(part), "__pydantic_validator__"):
            pending += vars(part), getattr(part, "__pydantic_extra__", None)
        else:
            yield part
