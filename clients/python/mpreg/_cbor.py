"""Writes and reads attachments with cbor2, which is imported on first use.

cbor2 copies a byte string several times, which costs more than sending it. Large ones are therefore replaced by
placeholders before cbor2 sees them, in both directions.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Iterator
from typing import Any

from . import _arrays
from ._nested import Members, OnlyBinary

_LARGE = 16 << 10  # bytes
_BYTES, _TEXT, _TAG = 2, 3, 6  # major types
_SET, _DATE = 258, 1004
_PLACEHOLDER = 0x6D707267  # a tag that never leaves this module


def _head(major: int, argument: int) -> bytes:
    """Returns the head of an item whose argument is at least 256."""
    info, size = (25, 2) if argument < 1 << 16 else (26, 4) if argument < 1 << 32 else (27, 8)
    return bytes([major << 5 | info]) + argument.to_bytes(size, "big")


def write(value: Any, is_simple: bool = False) -> list[bytes | memoryview]:
    """Returns the encoding of a normalized value, in pieces. A simple one has no bytes, sets or arrays."""
    import cbor2

    marker = os.urandom(16)
    large: list[bytes | memoryview] = []

    def write_date(encoder: Any, date: datetime.date) -> None:  # cbor2 5.4 does not know dates
        encoder.encode(cbor2.CBORTag(_DATE, date.isoformat()))

    try:
        if is_simple:
            return [cbor2.dumps(value, default=write_date)]
        encoded = cbor2.dumps(_prepare(value, cbor2.CBORTag, marker, large), default=write_date)
    except cbor2.CBOREncodeError as error:
        raise ValueError(str(error)) from error
    first, *rest = encoded.split(cbor2.dumps(marker))
    pieces: list[bytes | memoryview] = [first]
    for data, following in zip(large, rest, strict=True):
        pieces += _head(_BYTES, len(data)), data, following
    return pieces


def _prepare(value: Any, tagged: Any, marker: bytes, large: list[bytes | memoryview]) -> Any:
    """Adds tags, and moves each large byte string to large, leaving marker in its place.

    As a recursive closure it would be a reference cycle, which keeps those strings until the next full collection.
    """
    if isinstance(value, dict):
        return {key: _prepare(member, tagged, marker, large) for key, member in value.items()}
    if isinstance(value, Members):
        return tagged(_SET, _prepare(list(value), tagged, marker, large))
    if isinstance(value, list):
        return value if _is_flat(value) else [_prepare(member, tagged, marker, large) for member in value]
    if isinstance(value, bytes | memoryview):
        if len(value) < _LARGE:
            return bytes(value)
        large.append(value)
        return marker
    if not isinstance(value, _arrays.Array):
        return value
    if value.tag is None:
        return tagged(_arrays.MULTIDIMENSIONAL, [list(value.shape), list(map(bool, value.data))])
    flat = tagged(value.tag, _prepare(value.data, tagged, marker, large))
    return flat if len(value.shape) == 1 else tagged(_arrays.MULTIDIMENSIONAL, [list(value.shape), flat])


def _is_flat(values: list[Any]) -> bool:
    return {list, dict, bytes, OnlyBinary, Members, _arrays.Array}.isdisjoint(map(type, values))


def read(data: memoryview, budget: _arrays.RowBudget) -> Any:
    """Returns the value of an attachment."""
    import cbor2

    large: list[bytes | memoryview] = []
    pieces: list[bytes | memoryview] = []
    position = 0
    for start, body, end, tag in _large_strings(data):
        pieces += data[position:start], cbor2.dumps(cbor2.CBORTag(_PLACEHOLDER, len(large)))
        large.append(data[body:end] if tag in _arrays.FORMATS else bytes(data[body:end]))
        position = end

    def read_tag(*arguments: Any) -> Any:
        item = next(a for a in arguments if isinstance(a, cbor2.CBORTag))  # its position depends on cbor2's version
        if item.tag == _PLACEHOLDER:
            return large[item.value]
        if item.tag in _arrays.FORMATS:
            return _arrays.read_typed(item.tag, item.value)
        if item.tag == _arrays.MULTIDIMENSIONAL:
            shape, elements = item.value
            return _arrays.reshape(shape, elements, budget)
        if item.tag == _DATE:
            return datetime.date.fromisoformat(item.value)
        raise ValueError(f"CBOR tag {item.tag} is not supported")

    return cbor2.loads(b"".join([*pieces, data[position:]]), tag_hook=read_tag)


def _large_strings(data: memoryview) -> Iterator[tuple[int, int, int, int | None]]:
    """Yields where each large byte string's head starts, where its bytes start and end, and its tag.

    It gives up after a number of items that is proportional to the size, so that a value of many small items is
    not walked in Python. cbor2 reads whatever follows.
    """
    position, tag = 0, None
    for _ in range(16 * (len(data) // _LARGE)):
        if position >= len(data) or (info := data[position] & 31) > 27:
            return
        start, major = position, data[position] >> 5
        body = start + 1 + (0 if info < 24 else 1 << (info - 24))
        argument = info if info < 24 else int.from_bytes(data[start + 1 : body], "big")
        position = body + argument if major in (_BYTES, _TEXT) else body
        if major == _BYTES and argument >= _LARGE and position <= len(data) and tag not in (2, 3):  # not a bignum
            yield start, body, position, tag
        tag = argument if major == _TAG else None
