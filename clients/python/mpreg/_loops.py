"""Helpers for event loops and threads, and the loop that blocking clients share."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import os
import socket
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

from . import _gevent

T = TypeVar("T")

# Seconds between a blocked thread's checks that the loop still exists. It also lets Ctrl-C through on Windows.
POLL_INTERVAL = 0.25


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Returns the event loop of this thread, if one is running."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def runs_here(loop: asyncio.AbstractEventLoop) -> bool:
    """Reports whether the caller is a task or callback of the loop, which blocking would stop."""
    if loop is not running_loop():
        return False
    # Greenlets share their thread's running loop, but a patched get_ident tells them apart.
    return getattr(loop, "_thread_id", None) in (None, threading.get_ident())


def post(loop: asyncio.AbstractEventLoop, callback: Callable[..., object], *args: object) -> None:
    """Runs a callback in a loop, from any thread. It does nothing if the loop is closed."""
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(callback, *args)


def resolve(future: asyncio.Future[T], result: T) -> None:
    """Sets the result of a future, unless it has one or was canceled."""
    if not future.done():
        future.set_result(result)


class TimeSlice:
    """Tells a task that may never have to wait when to let the event loop run, for pings and for other calls."""

    _SECONDS = 0.002

    def __init__(self) -> None:
        self._end: float | None = None

    def used_up(self) -> bool:
        """Reports whether the task should yield now. The next slice begins with the next call."""
        now = time.monotonic()
        if self._end is None:
            self._end = now + self._SECONDS
        elif now >= self._end:
            self._end = None
        return self._end is None


def start_thread(run: Callable[[], None], name: str) -> None:
    """Starts a daemon thread for the program's own code."""
    loop = running_loop()
    if not isinstance(loop, _BackgroundLoop):
        threading.Thread(target=run, name=name, daemon=True).start()
    elif loop.spawn_greenlet:
        loop.spawn_greenlet(run)
    else:
        _gevent.start_real_thread(run, name)


async def in_daemon_thread(function: Callable[[], T]) -> T:
    """Like asyncio.to_thread, but never delays the program's exit, and works after the main thread has ended."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    context = contextvars.copy_context()

    def fail(failure: Exception) -> None:
        if not future.done():
            future.set_exception(failure)

    def run() -> None:
        try:
            post(loop, resolve, future, context.run(function))
        except StopIteration:  # which an asyncio future cannot hold
            post(loop, fail, RuntimeError("the function raised StopIteration"))
        except Exception as failure:
            post(loop, fail, failure)

    start_thread(run, "mpreg-task")
    return await future


class _BackgroundLoop(asyncio.SelectorEventLoop):
    # Set under gevent, whose sockets work only in the thread that has created them.
    spawn_greenlet: Callable[[Callable[[], None]], object] | None = None

    async def getaddrinfo(self, *args: Any, **kwargs: Any) -> Any:
        return await in_daemon_thread(functools.partial(socket.getaddrinfo, *args, **kwargs))


# By process ID: a forked child inherits the parent's loop but not its thread. The child must keep the loop
# from being collected, because closing it would change the selector that both processes share.
_background: dict[int, _BackgroundLoop] = {}


def background_loop() -> asyncio.AbstractEventLoop:
    """Returns this process's loop for blocking clients. It runs in a daemon thread from its first use on."""
    pid = os.getpid()
    if pid not in _background:
        # Racing threads may each start a loop. A lock would prevent that, but a fork could copy it while held.
        loop = _BackgroundLoop(_gevent.real_selector())
        _gevent.start_real_thread(functools.partial(_run, loop), "mpreg")
        if _background.setdefault(pid, loop) is not loop:
            post(loop, loop.stop)
    loop = _background[pid]
    loop.spawn_greenlet = loop.spawn_greenlet or _gevent.main_spawner()
    return loop


def _run(loop: asyncio.AbstractEventLoop) -> None:
    loop.run_forever()
    loop.close()
