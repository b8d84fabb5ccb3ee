"""The sender's side of a stream's flow control."""

from __future__ import annotations

import asyncio
import math
import time

from ._connection import Connection
from ._gevent import real_lock
from ._loops import TimeSlice, post
from ._values import Encoded
from ._wakeup import Wakeup

_TURN_BYTES = 64 << 10  # at which an outbox is full

# An async generator may block the event loop after any item, which would hold back a deferred write. So its items
# share writes only after this many have followed each other within the gap, in seconds.
_BURST_ITEMS = 8
_BURST_GAP = 0.001


class Outbox:
    """Holds a stream's credit, and its items until they get a turn on the connection.

    A turn takes all of them, so other messages wait for at most one outbox, however large the windows are. The
    producer waits while the outbox is full or has no credit. It is one thread, which calls `wait` and `put`, or one
    task, which calls their async forms. The other methods belong to the event loop.
    """

    def __init__(self, connection: Connection, items: float, size: float, overhead: int = 0) -> None:
        """Starts with credit for that many items and bytes. Each item costs overhead bytes more than its size."""
        self._connection = connection
        self._loop = asyncio.get_running_loop()
        self._lock = real_lock()
        self._wakeup = Wakeup()
        self._item_credit = items
        self._byte_credit = size  # negative after an item that cost more than was left
        self._items: list[Encoded] = []  # unless it is empty, a turn has been requested
        self._size = 0
        self._overhead = overhead
        self.closed = False

        self._slice = TimeSlice()
        self._burst = 0
        self._last_put = -math.inf

    def wait(self) -> None:
        """Blocks until an item may be put."""
        self._wakeup.wait(self._ready)

    def put(self, data: Encoded) -> None:
        """Adds an item. Those that follow before the event loop reacts share its wake-up and its write."""
        if self._add(data):
            post(self._loop, self._request_turn)

    async def wait_async(self) -> None:
        if self._slice.used_up():
            await asyncio.sleep(0)
        if not self._ready():
            await self._wakeup.wait_async(self._ready)

    def put_async(self, data: Encoded) -> None:
        now = time.monotonic()
        self._burst = self._burst + 1 if now - self._last_put < _BURST_GAP else 0
        self._last_put = now
        if not self._add(data):
            return
        if self._burst < _BURST_ITEMS:
            self._request_turn()
        else:
            self._loop.call_soon(self._request_turn)

    def grant(self, items: int, size: int) -> None:
        with self._lock:
            self._item_credit += items
            self._byte_credit += size
        self._notify()

    def take(self) -> list[Encoded]:
        """Removes the items, which the caller must send."""
        with self._lock:
            items = self._items
            self._items = []
            self._size = 0
        self._notify()
        return items

    def close(self) -> None:
        """Drops the items, also later ones, and ends the producer's wait."""
        self.closed = True
        self.take()

    def _ready(self) -> bool:
        has_credit = self._item_credit > 0 and self._byte_credit > 0
        return self.closed or (has_credit and self._size < _TURN_BYTES)

    def _add(self, data: Encoded) -> bool:
        """Reports whether the item needs a new turn."""
        size = len(data)  # in bytes, because the text is ASCII
        with self._lock:
            if self.closed:
                return False
            self._item_credit -= 1
            self._byte_credit -= size + self._overhead
            self._size += size
            self._items.append(data)
            return len(self._items) == 1

    def _request_turn(self) -> None:
        self._connection.send_in_turn(self.take)

    def _notify(self) -> None:
        if self._ready():
            self._wakeup.notify()
