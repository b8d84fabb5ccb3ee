"""Reads a binary file as the source of an input stream."""

from __future__ import annotations

import http.client
import inspect
import io
import os
from collections.abc import AsyncGenerator, Iterator
from typing import Any

from ._input import CHUNK_BYTES


def chunks(file: Any) -> Iterator[Any]:
    """Yields the rest of a file. It raises EOFError if an HTTP body is shorter than its Content-Length."""
    missing = _announced_length(file)
    if type(file) is io.BufferedReader and not file.seekable():  # a subclass may have changed read
        # The raw file passes on what a pipe has, without waiting for more. It also waits without the buffer's lock,
        # which would keep the program from closing the file, and abort the interpreter at its exit.
        while chunk := _buffered(file):
            yield chunk
        file = file.raw
    while chunk := _checked(file.read(CHUNK_BYTES)):
        missing -= len(chunk)
        yield chunk
    if missing > 0:
        raise EOFError(f"the body ended {missing} bytes before its Content-Length")


async def chunks_async(file: Any) -> AsyncGenerator[Any, None]:
    while chunk := _checked(await file.read(CHUNK_BYTES)):
        yield chunk


def position(file: Any) -> Any:
    """Returns the position of a seekable file, and None for any other source."""
    try:
        if not hasattr(file, "tell"):  # Starlette's UploadFile
            file = file.file
        seekable = file.seekable() if hasattr(file, "seekable") else hasattr(file, "seek")
        if inspect.isawaitable(seekable):
            return _tell_async(file, seekable)
        return file.tell() if seekable else None
    except (AttributeError, OSError, ValueError):
        return None


async def position_async(file: Any) -> Any:
    """Like position, for a file whose methods may be async."""
    result = position(file)
    try:
        return await result if inspect.isawaitable(result) else result
    except (OSError, ValueError):
        return None


async def _tell_async(file: Any, seekable: Any) -> Any:
    return await file.tell() if await seekable else None


def _announced_length(file: Any) -> int:
    """Returns the unread length of the HTTP bodies that report a lost connection as a clean end, and otherwise 0."""
    if isinstance(file, http.client.HTTPResponse):
        return file.length or 0
    if type(file).__module__ == "gunicorn.http.body" and hasattr(getattr(file, "reader", None), "length"):
        return int(file.reader.length + file.buf.tell())
    return 0


def _buffered(file: io.BufferedReader[Any]) -> bytes:
    """Returns bytes that are available, if possible without waiting. If there are none, the buffer is empty."""
    if os.name != "posix" or type(file.raw) is not io.FileIO:  # such as a socket's; this waits for any bytes
        return file.read1(CHUNK_BYTES)
    was_blocking = os.get_blocking(file.fileno())
    os.set_blocking(file.fileno(), False)
    try:
        return file.read1(CHUNK_BYTES)
    finally:
        os.set_blocking(file.fileno(), was_blocking)


def _checked(chunk: Any) -> Any:
    if not isinstance(chunk, bytes | bytearray | memoryview):
        raise TypeError(f"read returned {type(chunk).__name__} instead of bytes; pass a blocking binary file")
    return chunk
