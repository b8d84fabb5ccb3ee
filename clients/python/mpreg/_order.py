"""Decides the order in which URLs are dialed."""

from __future__ import annotations

import random
import time

STABLE_AFTER = 1.0  # seconds

# Processes that call random.seed, or that were forked from one parent, must not all choose alike.
shuffle = random.SystemRandom().shuffle


class URLOrder:
    """Orders the indexes of a list of URLs. Several threads may share it.

    The first connection follows the list. Later ones choose at random, because the clients of a lost node probably
    share the list and would all move to the same other node. URLs that were tried come last. So one that hangs does
    not delay the next failover, and a series of short-lived connections visits every URL before it repeats one.
    """

    def __init__(self, count: int) -> None:
        self._count = count
        self._last: list[int] = []  # tried by the last successful dial, ending with the one that connected
        self._tried: list[int] = []  # tried since the dial that opened the last stable connection, oldest first
        self._connected_at = 0.0

    @property
    def has_connected(self) -> bool:
        """Whether any dial has succeeded."""
        return bool(self._last)

    def next(self, *, failover: bool) -> list[int]:
        """Returns the order for a dial. Without failover, the URL that connected last comes first."""
        if time.monotonic() - self._connected_at >= STABLE_AFTER:
            self._tried = self._last  # the nodes that were lost earlier may be back
        tried = self._tried
        untried = [index for index in range(self._count) if index not in tried]
        if tried:
            shuffle(untried)
        return untried + tried if failover else tried[-1:] + untried + tried[:-1]

    def connected(self, tried: list[int]) -> None:
        """Records the URLs that a successful dial has tried."""
        self._connected_at = time.monotonic()
        self._last = tried
        self._tried = [index for index in self._tried if index not in tried] + tried
