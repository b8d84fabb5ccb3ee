"""Real threads and locks in a process that gevent may have patched.

The loop of the blocking clients needs a real thread. As a greenlet, it would count as the running loop of all other
greenlets, which breaks asyncio.run and Django's database calls, and it would go on running in a forked child.
"""

from __future__ import annotations

import _thread
import functools
import importlib
import selectors
import sys
import threading
from collections.abc import Callable
from typing import Any

Wait = Callable[[float | None], object]  # takes a timeout in seconds


def _patched() -> Any:
    """Returns the gevent module if it has patched this process. That may happen after mpreg is imported."""
    is_patched = getattr(sys.modules.get("gevent.monkey"), "is_anything_patched", None)
    return sys.modules["gevent"] if is_patched and is_patched() else None


def _original(module: str, name: str) -> Any:
    gevent = _patched()
    return gevent.monkey.get_original(module, name) if gevent else getattr(importlib.import_module(module), name)


def real_lock() -> threading.Lock:
    """Returns a lock that greenlets of different threads can share, provided that none blocks while it holds it."""
    lock: threading.Lock = _original("_thread", "allocate_lock")()
    return lock


def real_selector() -> selectors.BaseSelector:
    """Returns a selector that never switches to another greenlet."""
    selector: selectors.BaseSelector = _original("selectors", "DefaultSelector")()
    return selector


def start_real_thread(run: Callable[[], None], name: str) -> None:
    """Starts a daemon thread of the operating system."""
    if _patched():
        _original("_thread", "start_new_thread")(run, ())
    else:
        threading.Thread(target=run, name=name, daemon=True).start()


def main_spawner() -> Callable[[Callable[[], None]], object] | None:
    """In the main thread of a patched process, returns a function with which any thread can start a greenlet there."""
    gevent = _patched()
    if not gevent or not gevent.get_hub().main_hub:
        return None
    return functools.partial(gevent.get_hub().loop.run_callback_threadsafe, gevent.spawn)


def one_time_event() -> tuple[Wait, Callable[[], object]]:
    """Returns a function that blocks only the calling thread or greenlet, and one with which any thread wakes it."""
    if gevent := _patched():
        event = importlib.import_module("gevent.event").Event()
        return event.wait, functools.partial(gevent.get_hub().loop.run_callback_threadsafe, event.set)
    lock = _thread.allocate_lock()
    lock.acquire()
    return lambda timeout: lock.acquire(timeout=-1 if timeout is None else timeout), lock.release
