"""The threads that run a worker's functions."""

from __future__ import annotations

import atexit
import concurrent.futures
import functools
import os
import queue
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, ParamSpec, TypeVar

from ._errors import log

P = ParamSpec("P")
T = TypeVar("T")

_Job = tuple[concurrent.futures.Future[Any], Callable[[], Any]]

_WARNING_INTERVAL = 60  # seconds


class ThreadPool(concurrent.futures.Executor):
    """Starts up to size threads as they are needed. The program's exit waits for the running jobs.

    ThreadPoolExecutor is unsuitable: it rejects jobs once the main thread has ended, although a worker may be serving
    in another. In older versions of Python, a process forked from one of its threads also fails when it exits.
    """

    def __init__(self, size: int, owner: str = "the worker") -> None:
        self._size, self._owner = size, owner
        self._next_warning = 0.0
        self._jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()  # at most one for each call
        self._lock = threading.RLock()  # a finalizer may call shutdown in any thread
        self._threads: list[threading.Thread] = []
        self._unfinished = 0
        self._closed = False

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> concurrent.futures.Future[T]:
        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        with self._lock:
            if self._closed:
                raise RuntimeError("the thread pool is shut down")
            if len(self._threads) < min(self._unfinished + 1, self._size):
                thread = threading.Thread(target=self._work, name=f"mpreg_{len(self._threads)}", daemon=True)
                thread.start()
                self._threads.append(thread)
                _pools.add(self)
            self._unfinished += 1
            self._jobs.put((future, functools.partial(fn, *args, **kwargs)))
            waits = self._unfinished > self._size
        if waits and time.monotonic() >= self._next_warning:
            self._next_warning = time.monotonic() + _WARNING_INTERVAL
            log.warning("mpreg: calls are waiting because %s uses all of its %d threads", self._owner, self._size)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Ends the threads after the submitted jobs. It never cancels one, because each call needs a response."""
        with self._lock:
            self._closed = True
            self._jobs.put(None)
        if wait:
            for thread in self._threads:
                thread.join()

    def _work(self) -> None:
        while job := self._jobs.get():
            _run(*job)
            del job  # or an idle thread would keep the arguments alive
            with self._lock:
                self._unfinished -= 1
        self._jobs.put(None)  # for the next thread


def _run(future: concurrent.futures.Future[T], work: Callable[[], T]) -> None:
    if future.set_running_or_notify_cancel():
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)


_pools: weakref.WeakSet[ThreadPool] = weakref.WeakSet()


@atexit.register
def _wait_for_jobs() -> None:
    for pool in list(_pools):
        pool.shutdown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_pools.clear)
