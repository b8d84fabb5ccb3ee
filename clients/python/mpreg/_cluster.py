"""The asyncio client."""

from __future__ import annotations

import asyncio
import functools
import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import TYPE_CHECKING, Any, overload

from ._blocking import BlockingCluster
from ._client import PinnedClient, View, abandon, outcome
from ._connection import Connection, Message
from ._errors import log
from ._exchange import Exchange
from ._graph import Graph, Results
from ._loops import TimeSlice, post
from ._options import EventHandler, Options
from ._streams import AsyncStream, Interrupt
from ._typed import Async, Function, P, R, Streaming
from ._window import Window

if TYPE_CHECKING:
    from typing_extensions import Self


class Cluster(View):
    """An asyncio client of a cluster. It connects on first use, and fails over to its other URLs.

    Any number of tasks, event loops and threads may share it.
    """

    @overload
    async def call(self, function: str, /, *args: Any, **kwargs: Any) -> Any: ...
    @overload
    async def call(self, function: Streaming[P, R], /, *args: P.args, **kwargs: P.kwargs) -> list[R]: ...
    @overload
    async def call(self, function: Async[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    @overload
    async def call(self, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    async def call(self, function: Function, /, *args: Any, **kwargs: Any) -> Any:
        """Calls a function and returns its result, or raises Error. Canceling the task cancels the call.

        function is a name, or a Python function to whose return annotation the result is converted.
        One positional argument can be an input stream: an iterator, an async iterable or a binary file.
        """
        request = Request(self)
        name = request._add_only(function, args, kwargs)
        return request._convert(name, (await request._execute())["r"][name])

    @overload
    def stream(self, function: str, /, *args: Any, **kwargs: Any) -> AsyncGenerator[Any, None]: ...
    @overload
    def stream(self, function: Streaming[P, R], /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[R, None]: ...
    @overload
    def stream(self, function: Async[P, R], /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[R, None]: ...
    @overload
    def stream(self, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[R, None]: ...
    def stream(self, function: Function, /, *args: Any, **kwargs: Any) -> AsyncGenerator[Any, None]:
        """Calls a function and yields its items as they arrive. Closing the generator cancels the call."""
        request = Request(self)
        request._add_only(function, args, kwargs)
        return request.stream()

    def request(self) -> Request:
        """Returns an empty request, for commands that use each other's results."""
        return Request(self)

    def blocking(self) -> BlockingCluster:
        """Returns a blocking view with the same settings and options. Closing either closes both."""
        return BlockingCluster._of(self._client, self._options)

    async def close(self) -> None:
        """Closes the client and all its views. Pending calls fail."""
        if (pool := self._client.close()) is not None:
            await pool.wait_closed()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _pinned(self, connection: Connection, on_behalf_of: str) -> Cluster:
        """Returns a client for the nested calls of a worker's call."""
        return Cluster._of(PinnedClient(self._client, connection), Options(on_behalf_of=on_behalf_of))


class Request(Graph):
    """A call graph: commands that use each other's results, sent as one request."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster._options)
        self._client = cluster._client

    async def run(self) -> Results:
        """Executes the commands and returns their results, or raises the first Error."""
        return self._results(await self._execute())

    def stream(self) -> AsyncGenerator[Any, None]:
        """Executes the commands, and yields the items of the one whose result no other command uses."""
        interrupt = Interrupt()
        return AsyncStream(self._stream(interrupt), interrupt)

    async def _stream(self, interrupt: Interrupt) -> AsyncGenerator[Any, None]:
        window = Window()
        read_item = self._item_reader()
        here = asyncio.get_running_loop()
        upload = self._upload(here)
        exchange = self._exchange(window, upload)
        loop = self._client.loop_for(here)
        items: asyncio.Queue[Any] = asyncio.Queue()  # bounded by the stream's window
        exchange.on_item = items.put_nowait if loop is here else functools.partial(post, here, items.put_nowait)
        acknowledge = exchange.acknowledge if loop is here else functools.partial(post, loop, exchange.acknowledge)
        response = self._start(exchange, loop)
        response.add_done_callback(items.put_nowait)
        interrupt.on_request(functools.partial(post, here, response.cancel))
        try:
            time_slice = TimeSlice()
            while (entry := await items.get()) is not response:
                item, size = entry
                window.hand_over()
                yield read_item(item) if read_item else item
                if grant := window.consume(size):
                    acknowledge(grant)
                if not items.empty() and time_slice.used_up():
                    await asyncio.sleep(0)
            interrupt.check()
            outcome(response)
        finally:
            abandon(response)
            if upload:
                await upload.take_back_async()

    async def _execute(self) -> Message:
        here = asyncio.get_running_loop()
        upload = self._upload(here)
        exchange = self._exchange(None, upload)
        loop = self._client.loop_for(here)
        if loop is here and self._options.on_event is None and upload is None:
            return await self._client.execute(exchange)
        response = self._start(exchange, loop)
        try:
            await asyncio.wait([response])
            return outcome(response)
        finally:
            abandon(response)
            if upload:
                await upload.take_back_async()

    def _start(self, exchange: Exchange, loop: asyncio.AbstractEventLoop) -> asyncio.Future[Message]:
        """Starts a request in loop, and has its events handled in the running one."""
        here = asyncio.get_running_loop()
        if (handler := self._options.on_event) is not None:
            handle = functools.partial(_handle_event, handler)
            exchange.on_event = handle if loop is here else functools.partial(post, here, handle)
        if loop is here:
            return here.create_task(self._client.execute(exchange))
        response: asyncio.Future[Message] = here.create_future()
        cancel = self._client.submit(exchange, loop, functools.partial(post, here, _copy_outcome, response))
        response.add_done_callback(lambda _: cancel())
        return response


def _copy_outcome(response: asyncio.Future[Message], finished: asyncio.Future[Message]) -> None:
    if response.done():
        return
    try:
        response.set_result(outcome(finished))
    except Exception as error:
        response.set_exception(error)


_event_tasks: set[asyncio.Task[None]] = set()  # asyncio keeps only weak references to tasks


def _handle_event(handler: EventHandler, event: Message) -> None:
    try:
        result = handler(event)
    except Exception:
        log.exception("on_event failed")
        return
    if inspect.isawaitable(result):
        task = asyncio.create_task(_await_handler(result))
        _event_tasks.add(task)
        task.add_done_callback(_event_tasks.discard)


async def _await_handler(result: Awaitable[object]) -> None:
    try:
        await result
    except Exception:
        log.exception("on_event failed")
