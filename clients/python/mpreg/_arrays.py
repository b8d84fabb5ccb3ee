"""Converts between numpy arrays and the typed arrays of RFC 8746."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import functools
import importlib
import itertools
import math
import operator
import struct
import sys
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ._nested import SCALARS, SEQUENCES, leaves

MULTIDIMENSIONAL = 40
_MAX_DIMENSIONS = 64  # the node's limit
_MAX_EMPTY_ROWS = 1 << 20

# The element type of each tag, in the notation that struct and numpy share.
FORMATS = {
    64: "<B", 65: ">H", 66: ">I", 67: ">Q", 68: "<B", 69: "<H", 70: "<I", 71: "<Q",
    72: "<b", 73: ">h", 74: ">i", 75: ">q", 77: "<h", 78: "<i", 79: "<q",
    80: ">e", 81: ">f", 82: ">d", 84: "<e", 85: "<f", 86: "<d",
}  # fmt: skip

# The tag that is written for each numpy type. Elements are written little-endian.
_TAGS = {
    "u1": 64, "u2": 69, "u4": 70, "u8": 71, "i1": 72, "i2": 77, "i4": 78, "i8": 79, "f2": 84, "f4": 85, "f8": 86,
}  # fmt: skip


@dataclasses.dataclass(frozen=True)
class Array:
    """A copy of an array of numbers or booleans, in row-major order."""

    shape: tuple[int, ...]
    tag: int | None  # None for booleans, which have no typed array
    data: memoryview

    def tolist(self) -> Any:
        import numpy

        return numpy.frombuffer(self.data, _format(self.tag)).reshape(self.shape).tolist()


def from_numpy(array: Any) -> Array | None:
    """Copies an array, or returns None if its elements are neither numbers of up to 64 bits nor booleans."""
    import numpy

    tag = _TAGS.get(f"{array.dtype.kind}{array.dtype.itemsize}")
    if tag is None and array.dtype.kind != "b":
        return None
    # Unlike tobytes, numpy's allocator asks for huge pages, which makes a large copy several times faster.
    data = numpy.array(array, _format(tag), order="C")
    return Array(array.shape, tag, data.reshape(-1).view("u1").data)


@functools.cache
def cbor_available() -> bool:
    """Reports whether cbor2 can be imported."""
    try:
        importlib.import_module("cbor2")
    except ImportError:
        return False
    return True


def is_binary(value: Any) -> bool:
    """Reports whether a value is an array that travels with its element type. A subclass may hold more, as units."""
    numpy = imported_numpy()
    if not numpy or type(value) not in (numpy.ndarray, numpy.memmap) or not cbor_available():
        return False
    return bool(value.ndim > 0 and value.dtype.kind in "biuf" and value.dtype.itemsize <= 8)


def only_lists(serialize: Callable[[Any], Any], value: Any) -> bool:
    """Reports whether a serializer does no more than call tolist on the arrays of a value, which then stay binary.

    Listing an image takes a thousand times as long as sending it, so the serializer gets arrays that skip the work.
    """
    if type(value) in SCALARS or not imported_numpy():
        return False
    # An iterator rules it out, because it can be read only once.
    arrays = [leaf for leaf in leaves(value) if hasattr(leaf, "__array_interface__") or hasattr(leaf, "__next__")]
    if not (arrays and all(map(is_binary, arrays))):
        return False
    if serialize is imported_numpy().ndarray.tolist:
        return True
    jsonable = importlib.import_module("pydantic_core").to_jsonable_python
    fields = vars(value) if hasattr(value, "__dict__") else value
    with contextlib.suppress(Exception), _stand_ins(value) as copy:  # code that uses the list may raise anything
        return bool(jsonable(serialize(copy)) == jsonable(fields, fallback=_marker))
    return False


def equals_list(array: Any, listed: Any) -> bool:
    """Reports whether a list has the elements of an array, with their types: True, 1 and 1.0 are equal."""
    return isinstance(listed, list) and array.tolist() == listed and repr(array[:1].tolist()) == repr(listed[:1])


def _marker(array: Any) -> list[str]:
    """Returns what pydantic writes for the placeholder of an array's elements."""
    return [f"\0the elements of array {id(array)}"]


class _List(list[Any]):
    """A list that can have weak references."""


# Code that reads the elements fails. pydantic does not, because it reads a list in native code.
_READERS = "__iter__ __reversed__ __len__ __getitem__ __delitem__ __contains__ __eq__ __ne__ copy count reverse sort"
_Placeholder = type("Placeholder", (_List,), dict.fromkeys(_READERS.split()))


@contextlib.contextmanager
def _stand_ins(value: Any) -> Iterator[Any]:
    """Yields a copy of a value in which tolist returns a placeholder for each array."""
    issued: list[tuple[weakref.ref[Any], Any]] = []

    def placeholder(array: Any) -> Any:
        result = _Placeholder(_marker(array))
        issued.append((weakref.ref(result), array))
        return result

    def stand_in(array: Any) -> Any:
        result = array.view(_stand_in_class())
        result.tolist = lambda: placeholder(array)  # not in the class, because a slice must list its own elements
        return result

    try:
        yield _map(value, stand_in)
    finally:
        for reference, array in issued:
            if (kept := reference()) is not None:  # as by a cache
                kept.__class__ = _List
                kept[:] = array.tolist()


def _map(value: Any, convert: Callable[[Any], Any]) -> Any:
    """Returns a copy of a value in which convert has replaced each binary array."""
    if type(value) in SCALARS or isinstance(value, Array):
        return value
    if is_binary(value):
        return convert(value)
    if type(value) is dict:
        return {key: _map(part, convert) for key, part in value.items()}
    if type(value) in SEQUENCES:
        return type(value)(_map(part, convert) for part in value)
    if hasattr(value, "__pydantic_validator__") or dataclasses.is_dataclass(value):
        return replaced(value, _map(vars(value), convert))
    return value


def replaced(record: Any, fields: dict[str, Any]) -> Any:
    """Returns a copy of a model or dataclass with other fields, without validating them."""
    if (result := copy.copy(record)) is record:
        raise TypeError("it cannot be copied")
    vars(result).update(fields)
    return result


@functools.cache
def _stand_in_class() -> type:
    return type("StandIn", (load_numpy().ndarray,), {})


def cast(value: Any, dtype: Any) -> Any:
    """Returns a list or array as an array, of dtype unless that is None. Only a float dtype may round elements."""
    import numpy

    array = numpy.asarray(value)
    kind, rounds = array.dtype.kind, dtype is not None and dtype.kind == "f"
    if kind == "O":
        raise ValueError("its elements are not all numbers, or its rows differ in length")
    if dtype is not None and kind not in "biuf":
        raise ValueError("its elements are not numbers")
    # To find a common type for a list, numpy turns numbers into text and large integers into floats.
    if array is not value and not rounds and (kind in "US" or (kind == "f" and (abs(array) >= 2.0**53).any())):
        exact = numpy.array(value, object)
        if dtype is not None:
            array = exact
        elif not ((exact == array) | (array != array)).all() or all(type(part) is int for part in exact.flat):
            raise ValueError("no element type holds all of its elements")
    if dtype is None or array.dtype == dtype:
        return array
    with numpy.errstate(over="raise", invalid="raise"):
        result = array.astype(dtype)
    if not rounds and not (result == array).all():
        raise ValueError(f"its elements do not fit in {dtype}")
    return result


def _format(tag: int | None) -> str:
    return "?" if tag is None else FORMATS[tag]


def load_numpy() -> Any:
    """Returns the numpy module, or None if it is not installed."""
    try:
        import numpy
    except ImportError:
        return None
    return numpy


def imported_numpy() -> Any:
    """Returns the numpy module if the program has imported it. If another thread is importing it, this waits."""
    return load_numpy() if "numpy" in sys.modules else None


def read_typed(tag: int, data: bytes | memoryview) -> Any:
    """Returns a typed array as a writable numpy array in native byte order, or as a list without numpy."""
    form = FORMATS[tag]
    if numpy := load_numpy():
        view = numpy.frombuffer(data, form)
        return view.astype(view.dtype.newbyteorder("="))
    return list(struct.unpack(f"{form[0]}{len(data) // struct.calcsize(form)}{form[1]}", data))


class RowBudget:
    """Limits the lists that the empty arrays of one message become. A few bytes can claim any number of rows."""

    def __init__(self) -> None:
        self._left = _MAX_EMPTY_ROWS

    def spend(self, shape: Sequence[int]) -> None:
        self._left -= sum(itertools.accumulate(shape, operator.mul))
        if self._left < 0:
            raise ValueError(f"without numpy, the arrays of a message may have at most {_MAX_EMPTY_ROWS} empty rows")


def reshape(shape: Sequence[int], elements: Any, budget: RowBudget) -> Any:
    """Returns a multidimensional array as a numpy array, or as nested lists without numpy."""
    if len(shape) > _MAX_DIMENSIONS or not all(isinstance(length, int) for length in shape):
        raise ValueError(f"the shape of an array must be at most {_MAX_DIMENSIONS} lengths")
    if min(shape, default=0) < 0 or math.prod(shape) != len(elements):
        raise ValueError(f"an array of shape {tuple(shape)} cannot have {len(elements)} elements")
    if numpy := load_numpy():
        # Only booleans are written as a plain array, and an empty one does not show its type.
        empty = not isinstance(elements, numpy.ndarray) and not elements
        return numpy.asarray(elements, bool if empty else None).reshape(shape)
    if not elements:
        budget.spend(shape)
    return _nest(shape, list(elements))


def _nest(shape: Sequence[int], elements: list[Any]) -> Any:
    if len(shape) < 2:
        return elements if shape else elements[0]
    step = math.prod(shape[1:])
    return [_nest(shape[1:], elements[i * step : (i + 1) * step]) for i in range(shape[0])]
