"""Reduces a Python value to the few types that the JSON and CBOR encoders know.

The result is a copy, so the caller may change the original afterwards. It consists of None, bool, int, float, str,
bytes, datetime, date, Decimal, UUID, list, dict, Members and Array.
"""

from __future__ import annotations

import dataclasses
import datetime
import decimal
import enum
import itertools
import json
import pathlib
import uuid
from collections import deque
from collections.abc import AsyncIterable, Collection, Iterator, Mapping
from typing import Any

from . import _arrays, _models
from ._nested import SCALARS, Declared, Dumped, Members, OnlyBinary, Text

_KEYS = (type(None), int, float, str, bytes, datetime.date, decimal.Decimal, uuid.UUID)
_NORMAL = SCALARS | {dict, list, datetime.datetime, datetime.date, decimal.Decimal, uuid.UUID}
_SHORT = 8  # the rows of a list that are faster to check one by one
_MINUTE = datetime.timedelta(minutes=1)
_INPUT_HINT = "; only one positional argument of call or stream can be an input stream"


class Reference:
    """A placeholder for a value that the node fills in."""


class Normalizer:
    """Normalizes one value. It raises TypeError or ValueError, with the position, for a part that cannot be sent."""

    def __init__(self, pointer: str, refs: dict[str, Reference] | None = None) -> None:
        self.size = 0  # a lower bound of the encoded size
        self.is_simple = True  # it has no bytes, sets or arrays, which need more than cbor2 does by itself
        self._pointer, self._refs = pointer, refs
        self._path: list[Any] = []
        self._model: Any = None  # the class of the innermost pydantic model around the current part

    def normalize(self, value: Any) -> Any:
        try:
            return self._value(value)
        except RecursionError:
            raise ValueError(f"cannot send {self._pointer}: it contains itself or is nested too deeply") from None

    def _position(self) -> str:
        steps = (step if isinstance(step, str) else json.dumps(step, default=str).strip('"') for step in self._path)
        return self._pointer + "".join("/" + escape(step) for step in steps)

    def _value(self, value: Any) -> Any:
        self.size += 1
        if type(value) in SCALARS:
            return value
        if isinstance(value, enum.Enum):
            return self._value(value.value)
        if isinstance(value, (dict, Mapping)):  # the first check is much faster, and a tuple is faster than a union
            return self._mapping(value)
        if isinstance(value, (Members, set, frozenset)):
            return self._set(value)
        if isinstance(value, (list, tuple, range, deque)):
            return self._list(value)
        if isinstance(value, (bytes, bytearray, memoryview, _arrays.Array)):
            return self._binary(value)
        if isinstance(value, Dumped):
            return self._dumped(value.value, value.__class__)
        if isinstance(value, Declared):
            return self._models(value.value, value.cls)
        if isinstance(value, Text):
            return self._value(value.value)
        if isinstance(value, Reference) and self._refs is not None:
            self._refs[self._position()] = value
            return None
        numpy = _arrays.imported_numpy()  # a program that has not imported it has no arrays
        if numpy and isinstance(value, numpy.ndarray | numpy.generic):
            return self._numpy(value)
        return self._object(value)

    def _binary(self, value: Any) -> Any:
        self.is_simple = False
        if isinstance(value, _arrays.Array):
            self.size += len(value.data)
            return value
        self.size += len(data := value if type(value) is OnlyBinary else bytes(value))
        return data

    def _models(self, value: Any, cls: type) -> Any:
        if self._model is not None and _models.is_version_2(cls) and _models.is_version_2(self._model):
            return self._dumped(_models.dump_nested(value), cls)
        dumped = _models.dump_all(value, cls) if type(value) is list else _models.dump(value, cls)
        parts = dumped.values() if type(dumped) is dict else [dumped]
        is_long = any(type(part) is list and len(part) > _SHORT for part in parts)
        if is_long and _models.dumps_copy(cls) and (size := _size_if_normal(dumped)):
            self.size += size
            return dumped
        return self._dumped(dumped, cls)

    def _dumped(self, value: Any, cls: type) -> Any:
        outer, self._model = self._model, cls
        value = self._value(value)
        self._model = outer
        return value

    def _list(self, values: Collection[Any]) -> list[Any]:
        if SCALARS.issuperset(map(type, values)):
            self.size += len(values)
            return list(values)
        return [self._part(i, value) for i, value in enumerate(values)]

    def _part(self, step: Any, value: Any) -> Any:
        self._path.append(step)
        value = self._value(value)
        self._path.pop()
        return value

    def _mapping(self, mapping: Mapping[Any, Any]) -> dict[Any, Any]:
        result = {}
        for original, value in mapping.items():
            key = original if type(original) is str else self._value(original)
            if not isinstance(key, _KEYS) or isinstance(original, Reference):
                raise TypeError(f"cannot send {self._position()}: it has a key of type {type(original).__name__}")
            if key in result:
                raise ValueError(f"cannot send {self._position()}: two of its keys would both become {key!r}")
            result[key] = value if type(value) in SCALARS else self._part(key, value)
        self.size += len(result)
        return result

    def _set(self, values: Collection[Any]) -> Members:
        self.is_simple = False
        try:
            values = sorted(values)  # so that equal sets have equal encodings
        except (TypeError, ValueError):
            values = list(values)
        return Members(self._list(values))

    def _numpy(self, value: Any) -> Any:
        if hasattr(value, "mask"):
            raise TypeError(f"cannot send {self._position()}: a masked array would lose its mask; use filled()")
        if value.ndim and (array := _arrays.from_numpy(value)):
            return self._value(array)
        kind = value.dtype.kind
        if kind in "biuUSOT" or (kind == "f" and value.dtype.itemsize <= 8):
            return self._value(value.tolist())
        raise TypeError(f"cannot send {self._position()}: the numpy type {value.dtype} is not supported")

    def _object(self, value: Any) -> Any:
        if isinstance(value, datetime.datetime):
            return self._datetime(value)
        if isinstance(value, decimal.Decimal) and not value.is_finite():
            raise ValueError(f"cannot send {self._position()}: Decimal('{value}') is not a finite number")
        if isinstance(value, _KEYS):
            return value
        if isinstance(value, pathlib.PurePath) or type(value).__module__ == "ipaddress":
            return str(value)
        if _models.is_written_by_pydantic(value.__class__):
            return self._models(value, value.__class__)
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            return {f.name: self._part(f.name, getattr(value, f.name)) for f in dataclasses.fields(value)}
        hint = _INPUT_HINT if is_source(value) else ""
        unsupported = TypeError(
            f"cannot send {self._position()}: the type {type(value).__name__} is not supported{hint}"
        )
        if self._model is None and not _models.is_pydantic_value(value):
            raise unsupported
        if callable(getattr(value, "read", None)):
            raise TypeError(f"cannot send {self._position()}: the model holds a file{_INPUT_HINT}")
        if isinstance(value, Iterator):
            return self._list(list(value))
        try:
            value = _models.dump_field(self._model, value)
        except (TypeError, ValueError):
            raise unsupported from None
        return self._value(value)

    def _datetime(self, value: datetime.datetime) -> datetime.datetime:
        try:
            offset = value.utcoffset()
        except ValueError as error:  # pandas.NaT
            raise ValueError(f"cannot send {self._position()}: {value!r} is not a valid time: {error}") from None
        if offset is None:
            raise ValueError(f"cannot send {self._position()}: the datetime has no time zone; set its tzinfo")
        if offset % _MINUTE:  # RFC 3339 has no seconds in an offset
            return value.astimezone(datetime.timezone.utc)
        return value


def _size_if_normal(value: Any) -> int:
    """Returns the number of parts of a value that needs no change, or else 0.

    It looks at a whole level at a time, so that the rows of a long list cost no Python code each.
    """
    size, level = 0, [value]
    while level:
        size += len(level)
        classes = set(map(type, level))
        of: dict[type, Any] = dict.fromkeys((dict, list, datetime.datetime, decimal.Decimal), ())
        if not classes <= _NORMAL:
            return 0
        for cls in classes & of.keys():
            of[cls] = level if len(classes) == 1 else [part for part in level if type(part) is cls]
        offsets = set(map(datetime.datetime.utcoffset, of[datetime.datetime]))
        if any(offset is None or offset % _MINUTE for offset in offsets):
            return 0
        keys = set(itertools.chain.from_iterable(of[dict]))
        if not ({str}.issuperset(map(type, keys)) and all(map(decimal.Decimal.is_finite, of[decimal.Decimal]))):
            return 0
        level = list(itertools.chain.from_iterable(itertools.chain(map(dict.values, of[dict]), of[list])))
    return size


def is_source(value: Any) -> bool:
    """Reports whether a value can be read as an input stream."""
    if isinstance(value, type):
        return False
    return isinstance(value, Iterator | AsyncIterable) or callable(getattr(value, "read", None))


def escape(step: str) -> str:
    """Escapes one step of a JSON Pointer."""
    return step.replace("~", "~0").replace("/", "~1")
