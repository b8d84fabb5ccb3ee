"""The objects through which a worker's function reads an input stream."""

from __future__ import annotations

import asyncio
import io
import sys
from collections.abc import Iterable
from typing import Any, Final, Generic, Protocol, TypeVar

from ._loops import TimeSlice, runs_here
from ._reading import Reading, current_reading

T_co = TypeVar("T_co", covariant=True)

CHUNK_BYTES = 64 << 10  # the most of a file that one item holds
ITEM_OVERHEAD = 64  # the credit that an item costs in addition to its message's bytes

END: Final = object()


class Items(Protocol):
    """Where an input's items come from. Both methods return END after the last one, or raise Error, ever after."""

    def take(self) -> Any: ...

    async def take_async(self) -> Any: ...


class ListedItems:
    """The items of an input that has arrived as a plain value."""

    def __init__(self, items: Iterable[Any]) -> None:
        self._items = iter(items)

    def take(self) -> Any:
        return next(self._items, END)

    async def take_async(self) -> Any:
        return self.take()


class Input(Generic[T_co]):
    """The annotation of a parameter that takes a stream of items, and the iterator that the function gets for it.

    An async function reads it with `async for`. It ends only if the input is complete, and otherwise raises Error.
    """

    def __init__(self, items: Items, loop: asyncio.AbstractEventLoop) -> None:
        self._items = items
        self._loop = loop
        self._slice = TimeSlice()
        self._reading: Reading | None = None  # of the nested call that has taken items

    def __iter__(self) -> Input[T_co]:
        return self

    def __next__(self) -> T_co:
        # Also for a list, or the mistake would show only when a caller sends a stream.
        if runs_here(self._loop):
            raise RuntimeError("reading the input would block the worker's event loop; use async for, or a thread")
        self._check_reader()
        item: T_co = self._items.take()
        self._check_reader()
        if item is END:
            raise StopIteration
        return item

    def __aiter__(self) -> Input[T_co]:
        return self

    async def __anext__(self) -> T_co:
        if self._slice.used_up():
            await asyncio.sleep(0)
        self._check_reader()
        item: T_co = await self._items.take_async()
        self._check_reader()
        if item is END:
            raise StopAsyncIteration
        return item

    def _check_reader(self) -> None:
        """Raises if a nested call has taken items that this reader would miss. That can also happen during a wait."""
        reading = current_reading.get()
        if reading is self._reading:
            return
        if self._reading is not None and not self._reading.delivered:
            raise ValueError("a nested call has read from this input, so the rest of it is incomplete")
        self._reading = reading


class InputFile(io.BufferedIOBase):
    """The annotation of a parameter that takes a stream of bytes, and the binary file that the function gets for it.

    An async function reads chunks with `async for`. It ends only if the input is complete, and otherwise raises Error.
    """

    def __init__(self, chunks: Input[bytes]) -> None:
        self._chunks = chunks
        self._chunk = b""
        self._position = 0  # in the chunk

    def readable(self) -> bool:
        return True

    def read(self, size: int | None = -1, /) -> bytes:
        return self._read(size, one_line=False)

    def readline(self, size: int | None = -1, /) -> bytes:
        return self._read(size, one_line=True)

    def read1(self, size: int | None = -1, /) -> bytes:
        return self._advance(_limit(size)) if size != 0 and self._fill() else b""

    def __aiter__(self) -> InputFile:
        return self

    async def __anext__(self) -> bytes:
        while self._used_up():
            self._replace(await anext(self._chunks))
        return self._advance(CHUNK_BYTES)

    def _read(self, size: int | None, one_line: bool) -> bytes:
        parts = []
        left = _limit(size)
        while left and self._fill():
            if one_line and (newline := self._chunk.find(b"\n", self._position)) >= 0:
                left = min(left, newline + 1 - self._position)
            parts.append(self._advance(left))
            left -= len(parts[-1])
        return b"".join(parts)

    def _fill(self) -> bool:
        """Waits for unread bytes, and reports whether there are any."""
        while self._used_up():
            chunk = next(self._chunks, None)
            if chunk is None:
                return False
            self._replace(chunk)
        return True

    def _used_up(self) -> bool:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        self._chunks._check_reader()
        return self._position == len(self._chunk)

    def _replace(self, chunk: bytes) -> None:
        self._chunk = chunk
        self._position = 0

    def _advance(self, size: int) -> bytes:
        data = self._chunk[self._position : self._position + size]
        self._position += len(data)
        return data


def _limit(size: int | None) -> int:
    return sys.maxsize if size is None or size < 0 else size
