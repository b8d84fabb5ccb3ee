"""A worker, which keeps its functions registered with one of the cluster's nodes."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import functools
import logging
import os
import random
import stat
import threading
import weakref
from collections.abc import Callable, Iterable
from typing import Any

from ._cluster import Cluster
from ._errors import UNAVAILABLE, Error, log
from ._exits import guard_tasks
from ._function import Declaration, Registration, declarations, observers
from ._loops import post
from ._options import to_flag, to_text
from ._session import Session
from ._threads import ThreadPool

THREADS = 64  # calls of a function that is not async that can run at once

_MIN_BACKOFF, _MAX_BACKOFF = 0.25, 10.0  # seconds


class Worker:
    """Provides functions to the cluster: those that are listed, or else all that mpreg.function has marked so far.

    Without a list, it also follows later definitions of those functions, as from a notebook cell that is run again.
    The URLs and the other options are those of Cluster. cluster_id defaults to the variable MPREG_CLUSTER_ID.
    """

    def __init__(
        self, *urls: str, functions: Iterable[Callable[..., Any]] | None = None, cluster_id: str = "", **options: Any
    ) -> None:
        from . import THREADS as size  # noqa: N811 - a program may have assigned mpreg.THREADS

        self.cluster = Cluster(*urls, **options)
        self._shared_pool = ThreadPool(size)
        self.threads: concurrent.futures.Executor = self._shared_pool
        self._cluster_id = to_text("cluster_id", cluster_id) or os.environ.get("MPREG_CLUSTER_ID", "")
        self._registrations: dict[str, list[Registration]] = {}
        for declaration in sorted(declarations(functions), key=lambda d: len(d.locs)):
            self._registrations.setdefault(declaration.name, []).append(Registration(declaration))
        # Each function has its own threads, so that it cannot stall the others. A program that has lowered THREADS
        # or replaced self.threads may depend on one limit for all functions.
        self._pools = {name: ThreadPool(size, f"function {name!r}") for name in self._registrations if size >= THREADS}
        for pool in self._shared_pool, *self._pools.values():
            weakref.finalize(self, pool.shutdown, wait=False)
        self._sessions: list[Session] = []  # the last is the current one; the others are finishing their calls
        self._leaving, self._stopped = asyncio.Event(), asyncio.Event()
        self._stopped.set()
        self._retire = False
        self._follows_definitions = functions is None

    async def serve(self) -> None:
        """Serves until leave is called, and reconnects whenever necessary. It raises Error if retrying cannot help.

        A supervised worker also leaves when its node stops.
        """
        if not self._stopped.is_set():
            raise RuntimeError("the worker is already serving")
        self._stopped.clear()
        loop = asyncio.get_running_loop()
        guard_tasks(loop)
        if os.environ.get("MPREG_SUPERVISED") and (pipe := _take_stdin()) is not None:
            threading.Thread(target=self._watch_stdin, args=(loop, pipe), name="mpreg stdin", daemon=True).start()
        registering = asyncio.create_task(self._stay_registered())
        leaving = asyncio.create_task(self._leaving.wait())
        observer = functools.partial(post, loop, self._redefine)
        observers.append(observer)
        try:
            for declaration in declarations(None):
                self._redefine(declaration)
            await _first_of(registering, leaving)
            registering.cancel()
            await _first_of(registering)
            await asyncio.gather(*(session.leave(retire=self._retire) for session in self._sessions))
            await self.cluster.close()
            if not registering.cancelled():
                registering.result()
        finally:
            observers.remove(observer)
            registering.cancel()
            leaving.cancel()
            for session in self._sessions:
                session.connection.abort("the worker has stopped")
            self._stopped.set()

    async def leave(self, *, retire: bool = False) -> None:
        """Unregisters the functions, waits for the running calls, and ends serve.

        Fan-outs report a shard that no other worker provides as missing, unless retire is set.
        """
        self._retire = self._retire or to_flag("retire", retire)
        self._leaving.set()
        await self._stopped.wait()

    def _redefine(self, declaration: Declaration) -> None:
        """Replaces the earlier definition of a function, if there is one. Its running calls finish."""
        named = self._registrations.get(declaration.name, [])
        for i, old in enumerate(named):
            if self._follows_definitions and declaration.redefines(old.declaration):
                named[i] = Registration(declaration)
                if self._sessions and not self._leaving.is_set():
                    self._sessions[-1].update(named[i])

    async def _stay_registered(self) -> None:
        # The messages have a prefix because logging prints them without the logger's name by default.
        backoff, reported = _MIN_BACKOFF, set()
        while True:
            try:
                session = await self._open_session()
            except Error as error:
                if error.code != UNAVAILABLE:
                    raise
                if error.message not in reported:
                    reported.add(error.message)
                    log.warning("mpreg: %s; retrying", error.message)
            else:
                # Whoever saw the failure should also see its end.
                log.log(logging.WARNING if reported else logging.INFO, "mpreg: connected and registered")
                session = await self._follow_moves(session)
                backoff, reported, connection = _MIN_BACKOFF, set(), session.connection
                if session.draining.done():  # the node may need the functions until it closes the connection
                    log.info("mpreg: the node at %s is draining; registering with another", connection.url)
                    continue
                reported.add(reason := connection.closed.result())
                log.warning("mpreg: lost the connection to %s: %s; reconnecting", connection.url, reason)
            await asyncio.sleep(backoff * random.uniform(0.5, 1))
            backoff = min(2 * backoff, _MAX_BACKOFF)

    async def _follow_moves(self, session: Session) -> Session:
        """Registers elsewhere whenever a stopping node asks. It returns the session that closes or drains instead."""
        while True:
            ends = session.connection.closed, session.draining
            await _first_of(*ends, session.stopping)
            if any(end.done() for end in ends):
                return session
            successor = self._new_session()
            connecting = asyncio.create_task(successor.connect(session.stopping.result()))
            try:
                await _first_of(*ends, connecting)
            finally:
                connecting.cancel()  # a dial that hangs must not delay the one after the drain
            session.stopping = asyncio.get_running_loop().create_future()
            with contextlib.suppress(Error):  # the session still serves, and its node will ask again
                if connecting.done():
                    connecting.result()
                    await self._register(successor)
                    log.info("mpreg: the node at %s is stopping; registered with another", session.connection.url)
                    session = successor  # the old one serves until its node closes it, as in a drain

    async def _open_session(self) -> Session:
        session = self._new_session()
        await session.connect()
        await self._register(session)
        return session

    def _new_session(self) -> Session:
        pools = self._pools if self.threads is self._shared_pool else {}
        threads = {name: pools.get(name, self.threads) for name in self._registrations}
        return Session(self.cluster, self._registrations, threads, self._cluster_id)

    async def _register(self, session: Session) -> None:
        self._sessions = [*(other for other in self._sessions if not other.finished), session]
        try:
            await session.register()
        except Error:
            await session.leave()  # an earlier HELLO may have succeeded
            raise

    def _watch_stdin(self, loop: asyncio.AbstractEventLoop, pipe: int) -> None:
        """Leaves when the supervising node closes standard input."""
        with contextlib.suppress(OSError):
            while os.read(pipe, 4096):
                pass
        with contextlib.suppress(RuntimeError):  # the loop has already ended
            loop.call_soon_threadsafe(self._leaving.set)


@functools.cache
def _take_stdin() -> int | None:
    """Returns the supervising node's pipe, and replaces it with an empty input, on which no subprocess can block."""
    if stat.S_ISCHR(os.fstat(0).st_mode):  # a worker has started this process, and has kept the pipe
        return None
    pipe = os.dup(0)
    with open(os.devnull, "rb") as empty:
        os.dup2(empty.fileno(), 0)
    return pipe


async def _first_of(*futures: asyncio.Future[Any]) -> None:
    """Waits until one of the futures is done. Canceling the wait leaves them alone."""
    await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)
