"""The receiver's side of a stream's flow control. It follows the policy of the nodes, in internal/flow."""

from __future__ import annotations

import math
import time
from typing import NamedTuple

WINDOW = 64  # stream items that may be received but not consumed, until the reader has shown that it keeps up
WINDOW_BYTES = 1 << 20
MAX_ITEMS = 128 << 10
MAX_BYTES = 16 << 20

_REFILLS_PER_WINDOW = 4
_MAX_GROWTH = 8  # per refill
_MIN_ROUND_TRIP = 0.002  # seconds; it also stands for the scheduling delays of a busy machine
_MAX_ROUND_TRIP = 1.0


class Grant(NamedTuple):
    """Credit for the sender, which may send an item while it has any of both kinds left."""

    items: int
    bytes: int


class _Account:
    """One part of a window: its items or its bytes. The totals count from the start of the stream."""

    def __init__(self, initial: int, limit: int) -> None:
        self._initial = initial
        self._limit = limit
        self.size = initial
        self.granted = initial
        self.arrived = 0
        self.consumed = 0
        self._refilled = 0  # consumed, at the last refill

    def due(self) -> bool:
        return (self.consumed - self._refilled) * _REFILLS_PER_WINDOW >= self.size

    def resize(self, round_trips: float) -> bool:
        """Adapts to the round trips that consumption has taken since the last refill. Reports whether it shrank."""
        size = self.size
        lasts = round_trips * size / max(self.consumed - self._refilled, 1)
        if lasts < 2 and self.due():
            self.size = min(int(size * 4 / max(lasts, 4 / _MAX_GROWTH)), self._limit)
        elif lasts > 16:
            self.size = max(size // 2, self._initial)
        return self.size < size

    def refill(self) -> int:
        """Returns the credit that fills the window. After the window has shrunk, there may be none."""
        grant = max(self.consumed + self.size - self.granted, 0)
        self.granted += grant
        self._refilled = self.consumed
        return grant


class _RoundTrip:
    """Measures the time from a grant to the first item that depends on it.

    That is a round trip if the sender was waiting for the grant, and longer otherwise, so the shortest counts.
    """

    def __init__(self) -> None:
        self._opened_at = time.monotonic()
        self._first_item = math.inf  # seconds until it arrived
        self._shortest = 0.0
        self._latest = 0.0
        self._running: tuple[float, Grant] | None = None  # when it began, and all credit before the grant

    def begin(self, earlier: Grant) -> None:
        if self._running is None:
            self._running = time.monotonic(), earlier

    def arrive(self, items: int, size: int) -> None:
        """Notes an item that follows so many items and bytes."""
        if not items:
            self._first_item = time.monotonic() - self._opened_at
        if self._running is None:
            return
        granted_at, earlier = self._running
        if items < earlier.items and size < earlier.bytes:
            return
        self._latest = min(max(time.monotonic() - granted_at, _MIN_ROUND_TRIP), _MAX_ROUND_TRIP)
        # A reader that blocks the event loop delays every measurement, but not the first item.
        self._shortest = min(self._shortest or max(self._first_item, _MIN_ROUND_TRIP), self._latest)
        self._running = None

    def doubt(self) -> None:
        """Moves towards the latest measurement, or a path whose delay has risen would look like a slow producer."""
        self._shortest = min(2 * self._shortest, self._latest)

    def estimate(self) -> float:
        return max(self._shortest, _MIN_ROUND_TRIP)


class Window:
    """Sizes a stream's credit to the bandwidth-delay product.

    It is refilled whenever a quarter has been consumed, and the time that this took shows how long all of it lasts.
    If that is less than two round trips, the reader would wait for its own credit, so the window grows to last four.
    If it is more than sixteen, the window halves. A slow reader, producer or network never makes it grow.

    The connection's thread calls `arrive`, and the reader's thread the rest. They need no lock, because each total
    has one writer, and a lost update of the round trip only delays an adjustment.
    """

    def __init__(self) -> None:
        self.adaptive = False  # set before the first item; an older node gets a fixed window and counts no bytes
        self._items = _Account(WINDOW, MAX_ITEMS)
        self._bytes = _Account(WINDOW_BYTES, MAX_BYTES)
        self._round_trip = _RoundTrip()
        self._began: float | None = None  # when the reader got the first item after the last refill

    def arrive(self, size: int) -> bool:
        """Counts an item of size bytes, and reports whether the sender had credit for it."""
        if self._items.arrived >= self._items.granted or self._bytes.arrived >= self._bytes.granted:
            return False
        self._round_trip.arrive(self._items.arrived, self._bytes.arrived)
        self._items.arrived += 1
        if self.adaptive:
            self._bytes.arrived += size
        return True

    def hand_over(self) -> None:
        """Notes that the reader gets an item."""
        if self._began is None:
            self._began = time.monotonic()

    def consume(self, size: int) -> Grant | None:
        """Counts an item that the reader is done with, and returns any credit that must be sent."""
        self._items.consumed += 1
        if self.adaptive:
            self._bytes.consumed += size
        if not (self._items.due() or self._bytes.due()):
            return None
        if self.adaptive and self._began is not None:
            self._resize(time.monotonic() - self._began)
        self._began = None
        earlier = Grant(self._items.granted, self._bytes.granted)
        grant = Grant(self._items.refill(), self._bytes.refill())
        if not any(grant):
            return None
        self._round_trip.begin(earlier)
        return grant

    def _resize(self, elapsed: float) -> None:
        round_trips = elapsed / self._round_trip.estimate()
        fewer_items = self._items.resize(round_trips)
        fewer_bytes = self._bytes.resize(round_trips)
        if fewer_items or fewer_bytes:
            self._round_trip.doubt()
