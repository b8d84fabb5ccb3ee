"""The caller's side of an input stream: it reads a source as fast as the node grants credit."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import io
import math
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Callable, Generator, Iterator
from typing import Any

from . import _files
from ._connection import Connection
from ._input import END, ITEM_OVERHEAD, Input, InputFile
from ._loops import post, start_thread
from ._outbox import Outbox
from ._reading import Reading, current_reading, forget_unused
from ._streams import Stream
from ._values import Encoded, encode, encode_input, snapshot
from ._wakeup import Wakeup

_FORGET_DELAY = 1.0  # seconds after a call by which its caller has usually dropped the source
FILE_GRACE = 2.0  # seconds that a call waits for the last read of a seekable file, which may be on a stalled mount

_tasks: set[asyncio.Task[None]] = set()  # asyncio keeps only weak references to tasks


class Upload:
    """Sends one source. An async source is read by a task, and any other by a thread, because it may block.

    The caller creates it and takes it back. The connection's loop calls its other methods.
    """

    def __init__(self, source: object, caller: asyncio.AbstractEventLoop | None) -> None:
        self._source = source
        self._items = _items_of(source)
        self._reading = Reading()
        self._caller = caller  # the loop to which an async source belongs
        self._context = contextvars.copy_context()
        self._sender: _Sender | None = None
        self._task: asyncio.Task[None] | None = None
        self._seekable = False
        self._taken_back = False
        self._holds_file = False  # the reader may still move or record the position of a file
        self._wakeup = Wakeup()

    @property
    def started(self) -> bool:
        """Whether the function has begun to read. Until then the source is untouched, and the call can be retried."""
        return self._sender is not None

    def start(self, connection: Connection, u: str, attach: bool, on_failure: Callable[[BaseException], None]) -> None:
        """Begins to read the source. on_failure runs in the connection's loop."""
        self._sender = sender = _Sender(connection, u, attach, on_failure)
        self._holds_file = _is_file(self._source)  # before the check, since take_back may run in another thread
        if self._taken_back:
            self._release_file()
            return
        if self._is_one_shot():
            self._reading.claim(self._source)
        self._context.run(current_reading.set, self._reading)
        if isinstance(self._items, AsyncIterable):
            self._caller = self._caller or connection.loop
            self._context.run(post, self._caller, self._start_task, sender, self._items)
        else:
            start_thread(functools.partial(self._context.run, self._read, sender, self._items), "mpreg input")

    def grant(self, credit: int) -> None:
        if self._sender is not None:
            self._sender.outbox.grant(0, credit)

    def stop(self, succeeded: bool) -> None:
        """Ends the reading. A thread that is blocked in the source closes it when that returns."""
        if self._sender is None:
            return
        self._sender.outbox.close()
        self._reading.stopped = True
        # A function may succeed without reading all that was sent, so a worker's input itself is passed on for good.
        self._reading.delivered = succeeded and self._sender.ended and not isinstance(self._source, Input | InputFile)
        asyncio.get_running_loop().call_later(_FORGET_DELAY, forget_unused, context=contextvars.Context())
        if isinstance(self._items, Stream):  # which any thread can close
            self._items.interrupt()
        elif isinstance(self._items, AsyncIterable) and self._caller is not None:
            post(self._caller, self._cancel_task, self._sender)

    def take_back(self) -> None:
        """Waits for the reader to leave a seekable file, so that the program can seek. The call must be ending."""
        self._taken_back = True
        self._wakeup.wait(lambda: not self._holds_file, FILE_GRACE)

    async def take_back_async(self) -> None:
        self._taken_back = True
        await self._wakeup.wait_async(lambda: not self._holds_file, FILE_GRACE)

    def _release_file(self) -> None:
        self._holds_file = False
        self._wakeup.notify()

    def _is_one_shot(self) -> bool:
        return isinstance(self._source, Iterator | AsyncIterator) or _is_file(self._source)

    def _read(self, sender: _Sender, items: Iterator[Any]) -> None:
        with sender.reporting_failure():
            try:
                if _files.position(self._source) is not None:
                    self._reading.wait_for_file()
                else:
                    self._release_file()
                self._reading.begin(_files.position(self._source))
                sender.send(items)
            finally:
                self._reading.finish(_files.position(self._source))
                self._release_file()

    async def _read_async(self, sender: _Sender, source: AsyncIterable[Any]) -> None:
        with sender.reporting_failure():
            try:
                items = aiter(source)
                if not self._is_one_shot():
                    self._reading.claim(items)  # it may be the same one every time
                self._seekable = await _files.position_async(self._source) is not None
                if self._seekable:
                    await self._reading.wait_for_file_async()
                else:
                    self._release_file()
                self._reading.begin(await _files.position_async(self._source))
                await sender.send_async(items)
            finally:
                self._reading.finish(await _files.position_async(self._source))
                self._release_file()

    def _start_task(self, sender: _Sender, items: AsyncIterable[Any]) -> None:
        self._task = asyncio.create_task(self._read_async(sender, items))
        _tasks.add(self._task)
        self._task.add_done_callback(_tasks.discard)

    def _cancel_task(self, sender: _Sender) -> None:
        if self._seekable:  # a canceled read may go on in a thread, and move the position later
            return
        if self._task is not None and sender.in_source:  # otherwise it would interrupt the source's cleanup
            self._task.cancel()


class _Sender:
    """Turns items into messages. It sends the end of the stream only after the source has ended without an error."""

    def __init__(
        self, connection: Connection, u: str, attach: bool, on_failure: Callable[[BaseException], None]
    ) -> None:
        self.outbox = Outbox(connection, math.inf, 0, ITEM_OVERHEAD)
        self.in_source = False  # the task is waiting for the source's next item
        self.ended = False
        self._loop = connection.loop
        self._u = u
        self._attach = attach
        self._on_failure = on_failure
        self._count = 0

    def send(self, items: Iterator[Any]) -> None:
        try:
            while not self.outbox.closed:
                item = next(items, END)
                if item is END:
                    self.outbox.put(self._end())
                    return
                data = self._encode(item)
                self.outbox.wait()
                self.outbox.put(data)
        finally:
            if isinstance(items, Generator):
                items.close()

    async def send_async(self, items: AsyncIterator[Any]) -> None:
        put = self.outbox.put_async if self._loop is asyncio.get_running_loop() else self.outbox.put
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
        self.ended = True
        return encode({"role": "input-end", "u": self._u, "items": self._count})

    @contextlib.contextmanager
    def reporting_failure(self) -> Iterator[None]:
        try:
            yield
        except BaseException as failure:  # even after SystemExit, the call must not wait for more items
            post(self._loop, self._on_failure, failure)


def _is_file(source: object) -> bool:
    return callable(getattr(source, "read", None))


def _items_of(source: Any) -> Iterator[Any] | AsyncIterable[Any]:
    if isinstance(source, io.TextIOBase):  # a function that reads bytes would decode its lines as base64
        raise TypeError("cannot send a text file; open it in binary mode, or pass a generator of its lines")
    if isinstance(source, InputFile):  # a task can read it, and unlike a thread can be interrupted
        return source
    if not _is_file(source):
        items: Iterator[Any] | AsyncIterable[Any] = source
        return items
    return _files.chunks_async(source) if inspect.iscoroutinefunction(source.read) else _files.chunks(source)
