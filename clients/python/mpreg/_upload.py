"""The caller's side of an input stream: it reads a source as fast as the node grants credit."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import io
import math
import os
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Generator, Iterator
from typing import Any

from ._connection import Connection
from ._input import CHUNK_BYTES, ITEM_OVERHEAD, InputFile
from ._loops import post, start_thread
from ._outbox import Outbox
from ._streams import Stream
from ._values import Encoded, encode, encode_input, snapshot

_tasks: set[asyncio.Task[None]] = set()  # asyncio keeps only weak references to tasks


class Upload:
    """Sends one source. An async source is read by a task, and any other by a thread, because it may block.

    The caller's thread creates it, and the connection's loop calls its methods.
    """

    def __init__(self, source: object, caller: asyncio.AbstractEventLoop | None) -> None:
        self._items = _items_of(source)
        self._caller = caller  # the loop to which an async source belongs
        self._context = contextvars.copy_context()
        self._sender: _Sender | None = None
        self._task: asyncio.Task[None] | None = None

    @property
    def started(self) -> bool:
        """Whether the function has begun to read. Until then the source is untouched, and the call can be retried."""
        return self._sender is not None

    def start(self, connection: Connection, u: str, attach: bool, on_failure: Callable[[BaseException], None]) -> None:
        """Begins to read the source. on_failure runs in the connection's loop."""
        self._sender = sender = _Sender(connection, u, attach, on_failure)
        if isinstance(self._items, AsyncIterable):
            self._caller = self._caller or connection.loop
            self._context.run(post, self._caller, self._start_task, sender, self._items)
        else:
            start_thread(functools.partial(self._context.run, sender.send, self._items), "mpreg input")

    def grant(self, credit: int) -> None:
        if self._sender is not None:
            self._sender.outbox.grant(0, credit)

    def stop(self) -> None:
        """Ends the reading. A thread that is blocked in the source closes it when that returns."""
        if self._sender is None:
            return
        self._sender.outbox.close()
        if isinstance(self._items, Stream):  # which any thread can close
            self._items.interrupt()
        elif isinstance(self._items, AsyncIterable) and self._caller is not None:
            post(self._caller, self._cancel_task, self._sender)

    def _start_task(self, sender: _Sender, items: AsyncIterable[Any]) -> None:
        self._task = asyncio.create_task(sender.send_async(items))
        _tasks.add(self._task)
        self._task.add_done_callback(_tasks.discard)

    def _cancel_task(self, sender: _Sender) -> None:
        if self._task is not None and sender.in_source:  # otherwise it would interrupt the source's cleanup
            self._task.cancel()


class _Sender:
    """Turns items into messages. It sends the end of the stream only after the source has ended without an error."""

    def __init__(
        self, connection: Connection, u: str, attach: bool, on_failure: Callable[[BaseException], None]
    ) -> None:
        self.outbox = Outbox(connection, math.inf, 0, ITEM_OVERHEAD)
        self.in_source = False  # the task is waiting for the source's next item
        self._loop = connection.loop
        self._u = u
        self._attach = attach
        self._on_failure = on_failure
        self._count = 0

    def send(self, items: Iterator[Any]) -> None:
        with self._reporting_failure():
            try:
                for item in items:
                    data = self._encode(item)
                    self.outbox.wait()
                    if self.outbox.closed:
                        return
                    self.outbox.put(data)
                self.outbox.put(self._end())
            finally:
                if isinstance(items, Generator):
                    items.close()

    async def send_async(self, source: AsyncIterable[Any]) -> None:
        put = self.outbox.put_async if self._loop is asyncio.get_running_loop() else self.outbox.put
        with self._reporting_failure():
            items = aiter(source)
            try:
                while not self.outbox.closed:
                    self.in_source = True
                    item = await anext(items)
                    self.in_source = False
                    data = self._encode(item)
                    await self.outbox.wait_async()
                    put(data)
            except StopAsyncIteration:
                put(self._end())
            finally:
                self.in_source = False
                if isinstance(items, AsyncGenerator):
                    await items.aclose()

    def _encode(self, item: Any) -> Encoded:
        pointer = f"/input/{self._count}"
        self._count += 1
        return encode_input(self._u, snapshot(item, pointer), self._attach)

    def _end(self) -> Encoded:
        return encode({"role": "input-end", "u": self._u, "items": self._count})

    @contextlib.contextmanager
    def _reporting_failure(self) -> Iterator[None]:
        try:
            yield
        except BaseException as failure:  # even after SystemExit, the call must not wait for more items
            post(self._loop, self._on_failure, failure)


def _items_of(source: Any) -> Iterator[Any] | AsyncIterable[Any]:
    if isinstance(source, io.TextIOBase):  # a function that reads bytes would decode its lines as base64
        raise TypeError("cannot send a text file; open it in binary mode, or pass a generator of its lines")
    if isinstance(source, InputFile):  # a task can read it, and unlike a thread can be interrupted
        return source
    if not callable(getattr(source, "read", None)):
        items: Iterator[Any] | AsyncIterable[Any] = source
        return items
    return _chunks_async(source) if inspect.iscoroutinefunction(source.read) else _chunks(source)


def _chunks(file: Any) -> Iterator[Any]:
    if type(file) is io.BufferedReader and not file.seekable():  # a subclass may have changed read
        # The raw file passes on what a pipe has, without waiting for more. It also waits without the buffer's lock,
        # which would keep the program from closing the file, and abort the interpreter at its exit.
        while chunk := _buffered(file):
            yield chunk
        file = file.raw
    while chunk := _checked(file.read(CHUNK_BYTES)):
        yield chunk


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


async def _chunks_async(file: Any) -> AsyncGenerator[Any, None]:
    while chunk := _checked(await file.read(CHUNK_BYTES)):
        yield chunk


def _checked(chunk: Any) -> Any:
    if not isinstance(chunk, bytes | bytearray | memoryview):
        raise TypeError(f"read returned {type(chunk).__name__} instead of bytes; pass a blocking binary file")
    return chunk
