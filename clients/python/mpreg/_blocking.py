"""The blocking client. Its requests run in an event loop in another thread."""

from __future__ import annotations

import asyncio
import collections
import enum
import functools
import inspect
import os
import sys
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any, overload

from ._client import View, outcome
from ._connection import Message
from ._errors import UNAVAILABLE, Error, log, not_executed
from ._graph import Graph, Results
from ._loops import POLL_INTERVAL, post, runs_here
from ._streams import Interrupt, Stream
from ._typed import Async, Function, P, R, Streaming
from ._wakeup import Wakeup
from ._window import Window

if TYPE_CHECKING:
    from typing_extensions import Self


class _Kind(enum.Enum):
    ITEM = enum.auto()
    EVENT = enum.auto()
    END = enum.auto()


class _Inbox:
    """What the loop passes to the caller. The stream's window bounds the items, and each command has two events."""

    def __init__(self) -> None:
        self._entries: collections.deque[tuple[_Kind, Any]] = collections.deque()
        self._wakeup = Wakeup()
        self._pid = os.getpid()

    @property
    def forked(self) -> bool:
        return os.getpid() != self._pid

    def put(self, kind: _Kind, value: Any) -> None:
        self._entries.append((kind, value))
        self._wakeup.notify()

    def get(self, loop: asyncio.AbstractEventLoop) -> tuple[_Kind, Any]:
        """Returns the next entry, which is an END without a response if the loop has closed."""
        while not self.forked:
            if self._wakeup.wait(self._entries.__len__, POLL_INTERVAL):
                return self._entries.popleft()
            if loop.is_closed() and not self._entries:
                return _Kind.END, None
        raise Error(UNAVAILABLE, "a stream cannot continue in a forked process", {"executed": "maybe"})


class BlockingCluster(View):
    """A client whose calls block. It has the methods, options and guarantees of Cluster.

    Threads may share it, also those that run an event loop. A forked process opens a connection of its own.
    """

    @overload
    def call(self, function: str, /, *args: Any, **kwargs: Any) -> Any: ...
    @overload
    def call(self, function: Streaming[P, R], /, *args: P.args, **kwargs: P.kwargs) -> list[R]: ...
    @overload
    def call(self, function: Async[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    @overload
    def call(self, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    def call(self, function: Function, /, *args: Any, **kwargs: Any) -> Any:
        """Calls a function and returns its result, or raises Error. KeyboardInterrupt cancels the call.

        function is a name, or a Python function to whose return annotation the result is converted.
        One positional argument can be an input stream: an iterator, an async iterable or a binary file.
        """
        request = BlockingRequest(self)
        name = request._add_only(function, args, kwargs)
        return request.run()[name]

    @overload
    def stream(self, function: str, /, *args: Any, **kwargs: Any) -> Generator[Any, None, None]: ...
    @overload
    def stream(self, function: Streaming[P, R], /, *args: P.args, **kwargs: P.kwargs) -> Generator[R, None, None]: ...
    @overload
    def stream(self, function: Async[P, R], /, *args: P.args, **kwargs: P.kwargs) -> Generator[R, None, None]: ...
    @overload
    def stream(self, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> Generator[R, None, None]: ...
    def stream(self, function: Function, /, *args: Any, **kwargs: Any) -> Generator[Any, None, None]:
        """Calls a function and yields its items as they arrive. Closing the generator cancels the call."""
        request = BlockingRequest(self)
        request._add_only(function, args, kwargs)
        return request.stream()

    def request(self) -> BlockingRequest:
        """Returns an empty request, for commands that use each other's results."""
        return BlockingRequest(self)

    def close(self) -> None:
        """Closes the client and all its views. Pending calls fail."""
        self._client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class BlockingRequest(Graph):
    """A call graph of a BlockingCluster."""

    def __init__(self, cluster: BlockingCluster) -> None:
        super().__init__(cluster._options)
        self._client = cluster._client

    def run(self) -> Results:
        """Executes the commands and returns their results, or raises the first Error."""
        (response,) = self._execute(None)
        return self._results(response)

    def stream(self) -> Generator[Any, None, None]:
        """Executes the commands, and yields the items of the one whose result no other command uses."""
        interrupt = Interrupt()
        return Stream(self._execute(interrupt), interrupt)

    def _execute(self, interrupt: Interrupt | None) -> Generator[Any, None, None]:
        """Yields the items of a stream, which has an interrupt, or else the response. It handles the events too."""
        if sys.is_finalizing():  # daemon threads no longer run
            raise not_executed(UNAVAILABLE, "the interpreter is shutting down")
        if inspect.iscoroutinefunction(self._options.on_event):
            raise TypeError("the on_event of a blocking client must not be async")
        loop = self._client.loop_for(None)
        if runs_here(loop):
            raise RuntimeError("a blocking call would block its own connection; await the async client here")
        inbox = _Inbox()
        window = Window() if interrupt else None
        read_item = self._item_reader() if interrupt else None
        upload = self._upload(None)
        exchange = self._exchange(window, upload)
        if self._options.on_event is not None:
            exchange.on_event = functools.partial(inbox.put, _Kind.EVENT)
        if window:
            exchange.on_item = functools.partial(inbox.put, _Kind.ITEM)
        cancel = self._client.submit(exchange, loop, functools.partial(inbox.put, _Kind.END))
        try:
            if interrupt:
                interrupt.on_request(cancel)
            while True:
                kind, value = inbox.get(loop)
                if kind is _Kind.END:
                    break
                if kind is _Kind.EVENT:
                    self._handle_event(value)
                elif window:
                    item, size = value
                    window.hand_over()
                    yield read_item(item) if read_item else item
                    if grant := window.consume(size):
                        post(loop, exchange.acknowledge, grant)
            if interrupt:
                interrupt.check()
            response = outcome(value)
        finally:
            if not inbox.forked:
                cancel()
                if upload and not runs_here(loop) and not sys.is_finalizing():  # where a dropped stream may be closed
                    upload.take_back()
        if not window:
            yield response

    def _handle_event(self, event: Message) -> None:
        if self._options.on_event is not None:
            try:
                self._options.on_event(event)
            except Exception:
                log.exception("on_event failed")
