"""Provides a connection for each request."""

from __future__ import annotations

import asyncio
import math
import os
import random
import time

from ._connection import Connection, Message, State
from ._dialer import Dialer
from ._errors import DEADLINE_EXCEEDED, UNAVAILABLE, Error, not_executed
from ._loops import resolve

# For this many seconds after a connection is lost, requests wait for a new one. That hides a node's restart,
# or a load balancer that still points at a stopped node.
OUTAGE_GRACE = 3.0
MIN_BACKOFF = 0.1
GRACE_BACKOFF = 0.5  # the limit during the grace period
MAX_BACKOFF = 10.0


class Pool:
    """A client's connections in one event loop: one for new requests, and those that are still draining."""

    def __init__(self, dialer: Dialer) -> None:
        self.loop = asyncio.get_running_loop()
        self.pid = os.getpid()
        self._dialer = dialer
        self._closed = False
        self._current: Connection | None = None
        self._connections: set[Connection] = set()
        self._dialing: asyncio.Task[None] | None = None
        self._moving: asyncio.Task[None] | None = None  # looks for a better node
        self._failure: Error | None = None  # of the last dial
        self._backoff = MIN_BACKOFF
        self._redial_at = 0.0
        self._waiters: dict[asyncio.Future[None], None] = {}  # in order of arrival

    def usable(self) -> Connection | None:
        """Returns the connection for new requests, if there is one."""
        current = self._current
        return current if current is not None and current.state is State.OPEN else None

    async def acquire(self, deadline: float, patient: bool) -> Connection:
        """Waits for a connection, or raises Error. A patient request waits until its deadline.

        Each request gets at least one fresh dial, which concurrent requests share. A new connection is returned
        even if it has ended already, so that the limits on retries apply to a node that accepts and then drops.
        """
        seen, lost = self._failure, None if self.usable() else self._current
        while (connection := self._current) is None or connection is lost:
            if self._closed:
                raise not_executed(UNAVAILABLE, "the client is closed")
            now, failure = time.monotonic(), self._failure
            if now >= deadline:
                reason = f": {failure.message}" if failure else ""
                raise not_executed(DEADLINE_EXCEEDED, f"timed out while connecting{reason}")
            until = deadline
            if failure is not None and failure is not seen:
                until = min(deadline, math.inf if patient else self._grace_end())
                if failure.code != UNAVAILABLE or now >= until:
                    raise Error(failure.code, failure.message, dict(failure.details)) from failure.__cause__
            if self._dialing is None and failure is not seen and now < self._redial_at:
                until = min(until, self._redial_at)
            elif self._dialing is None:
                self._dialing = self.loop.create_task(self._dial())
                self._dialing.add_done_callback(self._dialed)
            await self._wait(until)
        return connection

    def close(self) -> None:
        """Fails all requests, and starts to close the connections."""
        self._closed = True
        for task in self._tasks():
            task.cancel()
        for connection in list(self._connections):
            connection.close()
        self._notify()

    async def wait_closed(self) -> None:
        """Waits until `close` has finished."""
        unfinished: list[asyncio.Future[str] | asyncio.Task[None]] = [c.closed for c in self._connections]
        unfinished += self._tasks()
        if unfinished:
            await asyncio.wait(unfinished)

    def _tasks(self) -> list[asyncio.Task[None]]:
        return [task for task in (self._dialing, self._moving) if task is not None]

    def _grace_end(self) -> float:
        return -math.inf if self._current is None else self._current.left_at + OUTAGE_GRACE

    async def _dial(self) -> None:
        try:
            connection = await self._dialer.connect(failover=self._current is not None)
        except Error as error:
            self._back_off(error)
        else:
            self._adopt(connection)

    def _adopt(self, connection: Connection) -> None:
        self._current, self._failure, self._backoff = connection, None, MIN_BACKOFF
        self._connections.add(connection)
        connection.closed.add_done_callback(lambda _: self._connections.discard(connection))
        connection.on_move = lambda message: self._follow(connection, message)

    def _follow(self, connection: Connection, message: Message) -> None:
        self._dialer.home = message.get("home") or self._dialer.home
        if not message.get("condition"):
            return
        if connection is not self.usable():  # the node holds requests until it gets an answer
            connection.send('{"role":"moved"}')
        elif self._moving is None or self._moving.done():
            self._moving = self.loop.create_task(self._move(connection, message))

    async def _move(self, current: Connection, message: Message) -> None:
        if (better := await self._dialer.move(current, message)) is None:
            current.send('{"role":"stayed"}')
        elif current is self.usable():
            self._adopt(better)
            current.send('{"role":"moved"}')
            current.leave(move_unwritten=False)
        else:
            better.close()
            current.send('{"role":"moved"}')

    def _back_off(self, failure: Error) -> None:
        now = time.monotonic()
        self._backoff = min(2 * self._backoff, GRACE_BACKOFF if now < self._grace_end() else MAX_BACKOFF)
        self._failure, self._redial_at = failure, now + random.uniform(self._backoff / 2, self._backoff)

    def _dialed(self, task: asyncio.Task[None]) -> None:
        self._dialing = None
        if task.cancelled():
            self._back_off(not_executed(UNAVAILABLE, "the attempt to connect was canceled"))
        self._notify()

    def _notify(self) -> None:
        for waiter in self._waiters:
            resolve(waiter, None)

    async def _wait(self, until: float) -> None:
        waiter: asyncio.Future[None] = self.loop.create_future()
        timer = self.loop.call_later(until - time.monotonic(), resolve, waiter, None) if until < math.inf else None
        self._waiters[waiter] = None
        try:
            await waiter
        finally:
            del self._waiters[waiter]
            if timer is not None:
                timer.cancel()


class Pinned:
    """A worker's connection as the only one for its nested calls, which no other connection can make."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def usable(self) -> Connection | None:
        """Returns the connection if it is still open."""
        return self._connection if self._connection.state is State.OPEN else None

    async def acquire(self, deadline: float, patient: bool) -> Connection:
        """Returns the connection, or raises Error."""
        if (connection := self.usable()) is None:
            raise not_executed(UNAVAILABLE, "the worker's connection is closed")
        return connection
