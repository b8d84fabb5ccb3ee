"""Lets a thread, a greenlet or a task wait for a condition that another thread changes."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import functools
from collections.abc import Callable

from ._gevent import one_time_event
from ._loops import post, resolve, runs_here

Condition = Callable[[], object]


class Wakeup:
    """A condition variable without a lock. A waiter adds itself before it checks, so it misses no change."""

    def __init__(self) -> None:
        self._waiters: collections.deque[Callable[[], object]] = collections.deque()

    def notify(self) -> None:
        """Makes the waiters check their conditions. Any thread may call it, after it has made its change."""
        for _ in range(len(self._waiters)):
            try:
                wake = self._waiters.popleft()
            except IndexError:  # the waiter has left meanwhile
                return
            wake()

    def wait(self, ready: Condition, timeout: float | None = None) -> bool:
        """Blocks until ready is true, or until timeout seconds pass without a notification. It returns ready."""
        while not ready():
            block, wake = one_time_event()
            self._waiters.append(wake)
            try:
                if not ready() and not block(timeout):
                    return bool(ready())
            finally:
                self._remove(wake)
        return True

    async def wait_async(self, ready: Condition, timeout: float | None = None) -> bool:
        """Is like wait, for a task of any loop."""
        loop = asyncio.get_running_loop()
        while not ready():
            notified: asyncio.Future[bool] = loop.create_future()
            timer = None if timeout is None else loop.call_later(timeout, resolve, notified, False)
            wake = functools.partial(_wake_task, notified)
            self._waiters.append(wake)
            try:
                if not ready() and not await notified:
                    return bool(ready())
            finally:
                self._remove(wake)
                if timer:
                    timer.cancel()
        return True

    def _remove(self, wake: Callable[[], object]) -> None:
        if self._waiters:
            with contextlib.suppress(ValueError, IndexError):  # notify has taken it
                self._waiters.remove(wake)


def _wake_task(notified: asyncio.Future[bool]) -> None:
    if runs_here(notified.get_loop()):
        resolve(notified, True)
    else:
        post(notified.get_loop(), resolve, notified, True)
