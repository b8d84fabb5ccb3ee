"""Runs a worker as a program: its signals, and the processes that its functions start."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

from ._loops import POLL_INTERVAL, post, running_loop, start_thread
from ._worker import Worker

_SIGNALS = (signal.SIGINT, signal.SIGTERM)

_replaced: dict[signal.Signals, Any] = {}  # the handlers from before serve, while it has its own installed
_forking = threading.local()


def serve(*urls: str, **options: Any) -> None:
    """Runs a Worker with these arguments until the program is interrupted or terminated.

    The first SIGINT or SIGTERM lets the running calls finish, and a second one ends the program at once. Outside
    the main thread, signals are left alone. Where an event loop is already running, as in a notebook, it serves until
    KeyboardInterrupt.
    """
    if _imported_by_child():
        return
    if running_loop() is not None:
        _serve_in_thread(Worker(*urls, **options))
    else:
        # Inside the loop, the handler for SIGINT is that of asyncio.run, which would be of no use to a child.
        asyncio.run(_serve(Worker(*urls, **options), {number: signal.getsignal(number) for number in _SIGNALS}))


def _serve_in_thread(worker: Worker) -> None:
    loop: concurrent.futures.Future[asyncio.AbstractEventLoop] = concurrent.futures.Future()
    outcome: concurrent.futures.Future[None] = concurrent.futures.Future()

    async def main() -> None:
        loop.set_result(asyncio.get_running_loop())
        await worker.serve()

    def run() -> None:
        try:
            outcome.set_result(asyncio.run(main()))
        except BaseException as failure:
            outcome.set_exception(failure)

    start_thread(run, "mpreg worker")
    with contextlib.suppress(KeyboardInterrupt):
        while not outcome.done():
            concurrent.futures.wait([outcome], POLL_INTERVAL)
    post(loop.result(), worker._leaving.set)
    outcome.result()


def _imported_by_child() -> bool:
    """Reports whether multiprocessing is importing the main module in a new process, which must not serve."""
    process = sys.modules.get("multiprocessing.process")
    return process is not None and getattr(process.current_process(), "_inheriting", False)


async def _serve(worker: Worker, handlers: dict[signal.Signals, Any]) -> None:
    in_main_thread = threading.current_thread() is threading.main_thread()
    with _on_signal(worker._leaving.set, handlers) if in_main_thread else contextlib.nullcontext():
        await worker.serve()


@contextlib.contextmanager
def _on_signal(callback: Callable[[], None], handlers: dict[signal.Signals, Any]) -> Iterator[None]:
    loop = asyncio.get_running_loop()

    def handle(number: int, _: object) -> None:
        signal.signal(number, signal.SIG_DFL)
        loop.call_soon_threadsafe(callback)

    _replaced.update(handlers)
    for number in _SIGNALS:
        with contextlib.suppress(NotImplementedError):  # Windows
            # This wakes the loop if another thread receives the signal. The handler itself is not the loop's, so
            # that the second signal works even while a function blocks the loop.
            loop.add_signal_handler(number, lambda: None)
        signal.signal(number, handle)
    try:
        yield
    finally:
        for number in _SIGNALS:
            with contextlib.suppress(NotImplementedError):
                loop.remove_signal_handler(number)
        _restore_handlers()


def _restore_handlers() -> None:
    while _replaced:
        number, handler = _replaced.popitem()
        signal.signal(number, signal.SIG_DFL if handler is None else handler)


def _before_fork() -> None:
    """Holds signals back until the child has dropped the worker's handlers, which would swallow a terminate()."""
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS) if _replaced else None


def _after_fork() -> None:
    if _forking.mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _in_child() -> None:
    if _replaced:
        signal.set_wakeup_fd(-1)  # or the child's signals would reach the worker's loop
        _restore_handlers()
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_in_child)
