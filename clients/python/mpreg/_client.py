"""What a client's views share, and the event loop in which each of their requests runs."""

from __future__ import annotations

import abc
import asyncio
import os
import weakref
from collections.abc import Callable, Coroutine
from ssl import SSLContext
from typing import TYPE_CHECKING, Any

from ._connection import Connection, Message
from ._dialer import Dialer
from ._errors import UNAVAILABLE, Error, not_executed
from ._exchange import Exchange, RetryPolicy
from ._loops import background_loop, post, running_loop
from ._options import OptionChanges, Options, to_count, to_seconds
from ._pool import Pinned, Pool
from ._settings import LARGEST, Settings, TokenSource, split_urls

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

OnDone = Callable[[asyncio.Future[Message]], None]


class Client(abc.ABC):
    """Runs requests. Any thread may use it."""

    def __init__(self, dialer: Dialer, policy: RetryPolicy) -> None:
        self.dialer = dialer
        self.policy = policy

    @abc.abstractmethod
    def loop_for(self, caller: asyncio.AbstractEventLoop | None) -> asyncio.AbstractEventLoop:
        """Returns the loop that runs the requests of an async caller's loop, or with None of a blocking caller."""

    @abc.abstractmethod
    def execute(self, exchange: Exchange) -> Coroutine[Any, Any, Message]:
        """Runs a request. It must be called in the loop that `loop_for` returned."""

    @abc.abstractmethod
    def close(self) -> Pool | None:
        """Starts to close the client, and returns the running loop's pool for the caller to wait for."""

    def submit(self, exchange: Exchange, loop: asyncio.AbstractEventLoop, on_done: OnDone) -> Callable[[], None]:
        """Starts a request in the loop of another thread, and returns a function that cancels it.

        on_done runs in that loop. A concurrent future would need locks, which gevent may have replaced.
        """
        task: asyncio.Task[Message] | None = None

        async def execute() -> Message:
            return await self.execute(exchange)

        def start() -> None:
            nonlocal task
            task = loop.create_task(execute())
            task.add_done_callback(abandon)  # the caller may be gone
            task.add_done_callback(on_done)

        def cancel() -> None:
            if task is None or not task.done():
                post(loop, lambda: task and task.cancel())

        try:
            loop.call_soon_threadsafe(start)
        except RuntimeError:
            raise not_executed(UNAVAILABLE, "the connection's event loop has ended") from None
        return cancel


def abandon(response: asyncio.Future[Message]) -> None:
    """Cancels a request, or marks its error as seen so that asyncio does not log it."""
    if not response.cancel() and not response.cancelled():
        response.exception()


def outcome(future: asyncio.Future[Message] | None) -> Message:
    """Returns the result of a request that its caller has not canceled, or raises its error."""
    if future is None or future.cancelled():
        raise Error(UNAVAILABLE, "the connection's event loop has ended", {"executed": "maybe"})
    return future.result()


class PooledClient(Client):
    """A client with connections of its own.

    Each event loop gets separate connections, so an async call never passes through another thread.
    """

    def __init__(self, settings: Settings) -> None:
        super().__init__(Dialer(settings), RetryPolicy(len(settings.urls)))
        self._closed = False
        self._pools: dict[asyncio.AbstractEventLoop, Pool] = {}
        # The background loop never ends, so a forgotten client would keep its connection forever.
        weakref.finalize(self, _close_pools, self._pools)

    def loop_for(self, caller: asyncio.AbstractEventLoop | None) -> asyncio.AbstractEventLoop:
        return caller or background_loop()

    def execute(self, exchange: Exchange) -> Coroutine[Any, Any, Message]:
        loop = asyncio.get_running_loop()
        if (pool := self._pools.get(loop)) is None:
            for old in list(self._pools):
                if old.is_closed():
                    self._pools.pop(old, None)
            pool = self._pools[loop] = Pool(self.dialer)
        if self._closed:  # checked after the pool is added, so that a concurrent close cannot miss the pool
            raise not_executed(UNAVAILABLE, "the client is closed")
        if pool.pid != os.getpid():
            raise RuntimeError("this event loop belongs to the parent process; after a fork, use asyncio.run")
        return self._run(exchange, pool)

    async def _run(self, exchange: Exchange, pool: Pool) -> Message:
        return await exchange.run(pool, self.policy)  # this frame keeps the client from being collected

    def close(self) -> Pool | None:
        self._closed = True
        _close_pools(self._pools)
        loop = running_loop()
        pool = None if loop is None else self._pools.get(loop)
        if pool is None or pool.pid != os.getpid():
            return None
        pool.close()
        return pool


def _close_pools(pools: dict[asyncio.AbstractEventLoop, Pool]) -> None:
    for pool in list(pools.values()):
        if pool.pid == os.getpid():
            post(pool.loop, pool.close)


class PinnedClient(Client):
    """A client for the nested calls of a worker, which owns the connection."""

    def __init__(self, parent: Client, connection: Connection) -> None:
        super().__init__(parent.dialer, parent.policy)
        self._connection = connection

    def loop_for(self, caller: asyncio.AbstractEventLoop | None) -> asyncio.AbstractEventLoop:
        if self._connection.pid != os.getpid():
            raise not_executed(UNAVAILABLE, "a forked process cannot use the worker's connection; create a new client")
        return self._connection.loop

    def execute(self, exchange: Exchange) -> Coroutine[Any, Any, Message]:
        return exchange.run(Pinned(self._connection), self.policy)

    def close(self) -> None:
        return None


class View:
    """A client together with call options: the base of Cluster and BlockingCluster."""

    def __init__(
        self,
        *urls: str,
        token: str | TokenSource | None = None,
        ssl: SSLContext | bool | None = None,
        connect_timeout: float = 10,
        ping_interval: float = 15,
        ping_timeout: float = 10,
        max_message_bytes: int = LARGEST,
    ) -> None:
        """Creates a client without connecting.

        Args:
            urls: The nodes to try, each a URL or a comma-separated list. Without any, the URLs, the token and
                the TLS files come from the MPREG_ variables in the environment or in .env.
            token: A token, or a sync or async function that returns the current one, optionally in a tuple
                with the seconds for which it is valid.
            ssl: The TLS settings for wss:// URLs.
            connect_timeout: Seconds to connect to one URL and authenticate.
            ping_interval: Seconds of silence before the client pings the node.
            ping_timeout: Further seconds of silence before it drops the connection.
            max_message_bytes: The size of the largest message that the client accepts.
        """
        if ssl and not isinstance(ssl, bool) and not hasattr(ssl, "wrap_bio"):  # gevent replaces the class
            raise TypeError(f"ssl must be an SSLContext or True, not {type(ssl).__name__}")
        settings = Settings(
            split_urls(urls),
            token,
            ssl,
            to_seconds("connect_timeout", connect_timeout),
            to_seconds("ping_interval", ping_interval),
            to_seconds("ping_timeout", ping_timeout),
            to_count("max_message_bytes", max_message_bytes),
        )
        self._client: Client = PooledClient(settings if urls else settings.with_environment())
        self._options = Options()

    @classmethod
    def _of(cls, client: Client, options: Options) -> Self:
        view = cls.__new__(cls)
        view._client, view._options = client, options
        return view

    def options(self, **changes: Unpack[OptionChanges]) -> Self:
        """Returns a view that shares this client's connections and applies these options to its calls.

        Args:
            at: One or more locs that the function must have.
            prefer: One or more locs of the nodes to prefer.
            key: Runs calls with the same key on the same node.
            node: The name or ID of the node that must run the call.
            timeout: Seconds for the whole call, including connecting and retries.
            wait: Waits for a connection and a provider instead of failing.
            idempotent: Allows resending a request that may have run.
            hedge: Starts a second attempt of a slow idempotent function after these seconds, or with True
                after the function's 95th percentile latency.
            headers: Metadata for the functions.
            traceparent: A W3C trace context, or a function that returns the current one.
            cluster_id: Fails the call if the node belongs to another cluster.
            codec: "cbor" asks Go functions for results in CBOR, and "json" forbids CBOR in both directions.
            on_event: Receives each progress event. Its exceptions are logged.
        """
        return self._of(self._client, self._options.changed(changes))
