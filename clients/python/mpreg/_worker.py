"""Provides functions to a cluster."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import dataclasses
import functools
import inspect
import os
import signal
import sys
import threading
from collections.abc import Callable
from typing import Any

from ._cluster import Cluster
from ._connection import LARGEST
from ._errors import CANCELED, FAILED, UNAVAILABLE, Busy, Error

THREADS = 64  # functions that are not async and run at a time



@dataclasses.dataclass(frozen=True)
class _Function:
    run: Callable[..., Any]
    offer: dict[str, Any]


_offered: list[_Function] = []
_call: contextvars.ContextVar[tuple[Worker, dict[str, Any]]] = contextvars.ContextVar("mpreg call")


def function(*locs: str, name: str = "", idempotent: bool = False, max_concurrent: int = 0) -> Callable[[Any], Any]:
    """Offers the function below it, under its name, when serve is called. locs are labels of the data
    that it runs against. A function that is not async runs in a thread. If it yields, callers can take
    the items one by one. Calls beyond max_concurrent wait at the node."""
    if len(locs) == 1 and callable(locs[0]):  # @function without parentheses
        return function(name=name, idempotent=idempotent, max_concurrent=max_concurrent)(locs[0])

    def offer(run: Callable[..., Any]) -> Callable[..., Any]:
        _offered.append(_Function(run, {
            "fun": name or run.__name__, "locs": list(locs), "idempotent": idempotent,
            "max_concurrent": max_concurrent, "doc": (inspect.getdoc(run) or "")[:4096],
        }))
        return run

    return offer


def caller() -> dict[str, Any]:
    """Returns, in a function, who calls it: name and claims, or an empty object."""
    return _call.get()[1].get("caller", {})


def locs() -> tuple[str, ...]:
    """Returns, in a function that is offered several times, the locs of the offer that the call is for."""
    return tuple(_call.get()[1].get("offer_locs", ()))


def shard() -> str:
    """Returns, in a function, the loc that this call of a fan-out is for, or "" in any other call."""
    return str(_call.get()[1].get("shard", ""))


def cluster() -> Cluster:
    """Returns, in an async function, a client whose calls are made on behalf of the function's caller."""
    worker, call = _call.get()
    return worker.cluster.options(on_behalf_of=call["u"])


class _Run:
    """A call that a worker runs, and the items that its function yields."""

    def __init__(self, worker: Worker, call: dict[str, Any]):
        self._worker, self._call, self._loop = worker, call, asyncio.get_running_loop()
        self._room = asyncio.Semaphore(call.get("window", 0))
        self._items: list[Any] = []
        self._count, self._over = 0, False

    async def answer(self, run: Callable[..., Any]) -> dict[str, Any]:
        """Runs the function, and returns the answer."""
        args, kwargs = self._call["args"], self._call["kwargs"]
        try:
            if inspect.isasyncgenfunction(run):
                async with contextlib.aclosing(run(*args, **kwargs)) as items:
                    async for item in items:
                        await self.take(item)
            elif inspect.iscoroutinefunction(run):
                return {"answer": await run(*args, **kwargs)}
            else:  # while a function runs in the event loop, the node's pings have no answer
                work = functools.partial(contextvars.copy_context().run, self._in_thread, run, args, kwargs)
                result = await self._loop.run_in_executor(self._worker.threads, work)
                if not self._yields(result):
                    return {"answer": result}
            return {"items": self._count} if self._call.get("stream") else {"answer": self._items}
        finally:
            self._over = True
            self._room.release()  # for a thread that waits to yield

    @staticmethod
    def _yields(result: Any) -> bool:
        return inspect.isgenerator(result)

    def _in_thread(self, run: Callable[..., Any], args: list[Any], kwargs: dict[str, Any]) -> Any:
        result = run(*args, **kwargs)
        if self._yields(result):  # all of it in one thread, as some libraries demand
            with contextlib.closing(result):
                for item in result:
                    if self._call.get("stream"):
                        asyncio.run_coroutine_threadsafe(self.take(item), self._loop).result()
                    elif self._over:
                        break
                    else:
                        self._items.append(item)
        return result

    async def take(self, item: Any) -> None:
        """Takes an item, when the caller has room for it."""
        if not self._call.get("stream"):
            self._items.append(item)
            return
        await self._room.acquire()
        if self._over:
            self._room.release()
            raise Error(CANCELED, "the caller takes no more items")
        self._count += 1
        await self._worker.send(self._call, {"item": item})

    def acknowledge(self, n: int) -> None:
        for _ in range(n):
            self._room.release()


class Worker:
    """Offers functions to the cluster, through one of its nodes."""

    def __init__(self, *urls: str, functions: list[_Function] | None = None, cluster_id: str = "", **options: Any):
        self.cluster = Cluster(*urls, **options)
        self.threads = concurrent.futures.ThreadPoolExecutor(THREADS, "mpreg")
        functions = functions or _offered
        self._functions = sorted(functions, key=lambda f: len(f.offer["locs"]))
        self._hello = {"what": "HELLO", "offers": [f.offer for f in functions], "message_bytes": LARGEST}
        if cluster_id := cluster_id or os.environ.get("MPREG_CLUSTER_ID", ""):
            self._hello["cluster_id"] = cluster_id
        self._running: dict[str, tuple[asyncio.Task[None], _Run]] = {}
        self._answer: asyncio.Future[dict[str, Any]] | None = None
        self._leaving = asyncio.Event()
        self.cluster._connection.on_message = self._receive

    async def serve(self) -> None:
        """Serves until leave is called. When the connection is lost, it offers the functions again.
        A process that a node has started with Supervise ends with that node."""
        if os.environ.get("MPREG_SUPERVISED"):
            loop = asyncio.get_running_loop()
            threading.Thread(target=self._watch, args=(loop,), daemon=True).start()
        pause, reported = 0.25, set()
        while not self._leaving.is_set():
            try:
                socket = await self.cluster._connection.connected()
                self._answer = asyncio.get_running_loop().create_future()
                await self.cluster._connection.send({"role": "server", "u": "hello", "server": self._hello})
                ended = asyncio.ensure_future(socket.wait_closed())
                await asyncio.wait({self._answer, ended}, return_when=asyncio.FIRST_COMPLETED)
                if self._answer.done() and (error := self._answer.result()["error"]):
                    if error["code"] != UNAVAILABLE:
                        await socket.close()  # an open socket delays the program's exit by 10 s
                    raise Error(error["code"], f"cannot register functions: {error['message']}", error.get("details"))
                if self._answer.done() and reported:
                    reported.clear()
                    print("mpreg: connected and registered", file=sys.stderr, flush=True)
                pause = 0.25
                await ended
            except Error as error:
                if error.code != UNAVAILABLE:
                    raise
                if error.message not in reported and not self._leaving.is_set():
                    reported.add(error.message)
                    print(f"mpreg: {error.message}; retrying", file=sys.stderr, flush=True)
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._leaving.wait(), pause)
            pause = min(2 * pause, 10)

    def _watch(self, loop: asyncio.AbstractEventLoop) -> None:
        """Waits for the end of the standard input, which is that of the node."""
        while os.read(0, 4096):
            pass
        with contextlib.suppress(RuntimeError):  # the loop has ended before
            asyncio.run_coroutine_threadsafe(self.leave(), loop)

    async def leave(self) -> None:
        """Withdraws the functions, waits for the calls that run, and ends serve. Calls that still come go
        to other workers."""
        self._leaving.set()
        await self.cluster._connection.send({"role": "server", "u": "goodbye", "server": {"what": "GOODBYE"}})
        while self._running:
            await asyncio.wait([task for task, _ in self._running.values()])
        await self.cluster.close()

    def _receive(self, message: dict[str, Any]) -> None:
        u = message.get("u", "")
        match message["role"]:
            case "internal-rpc":
                run = _Run(self, message)
                task = asyncio.create_task(self._run(message, run))
                self._running[u] = task, run
                task.add_done_callback(lambda _: self._running.get(u) == (task, run) and self._running.pop(u))
            case "cancel" if u in self._running:
                self._running[u][0].cancel()
            case "ack" if u in self._running:
                self._running[u][1].acknowledge(message["n"])
            case "ended":  # the next connection has calls of its own
                for task, _ in self._running.values():
                    task.cancel()
                self._running.clear()
            case "server-response" if self._answer and not self._answer.done():
                self._answer.set_result(message)

    async def _run(self, call: dict[str, Any], run: _Run) -> None:
        _call.set((self, call))
        try:
            if self._leaving.is_set():
                answer = _failure(UNAVAILABLE, "the worker is about to leave") | {"executed": "no"}
            else:
                answer = await run.answer(self._find(call))
            await self.send(call, answer)
        except Busy as error:
            await self.send(call, _failure(error.code, error.message) | {"executed": "no"})
        except Error as error:
            cause = {"cause": _failure(error.code, error.message, error.details)["error"]} if "function" in error.details else {}
            await self.send(call, _failure(error.code, error.message, error.details | cause))
        except Exception as error:
            await self.send(call, _failure(FAILED, str(error) or type(error).__name__))

    def _find(self, call: dict[str, Any]) -> Callable[..., Any]:
        """Returns the function that a call is for. Older nodes do not name the locs of the offer."""
        named = [f for f in self._functions if f.offer["fun"] == call["command"]]
        wanted = set(call.get("offer_locs") or call["locs"])
        return next((f for f in named if wanted <= set(f.offer["locs"])), named[0]).run

    async def send(self, call: dict[str, Any], answer: dict[str, Any]) -> None:
        """Sends an answer to a call, or an item of it. It fails if JSON can't carry the value."""
        await self.cluster._connection.send({"role": "internal-answer", "u": call["u"], **answer})


def _failure(code: int, message: str, details: dict[str, Any] | None = None) -> dict[str, Any]:
    return {"error": {"code": code, "message": message, "details": details or {}}}


def serve(*urls: str, **options: Any) -> None:
    """Offers all functions with the decorator function. When the program is interrupted or terminated,
    the calls that run end first."""
    asyncio.run(_serve(Worker(*urls, **options)))


async def _serve(worker: Worker) -> None:
    loop, leaving = asyncio.get_running_loop(), []

    def leave(number: int) -> None:
        loop.remove_signal_handler(number)  # the second one ends the program at once
        leaving.append(asyncio.ensure_future(worker.leave()))

    for number in signal.SIGINT, signal.SIGTERM:
        with contextlib.suppress(NotImplementedError):  # Windows
            loop.add_signal_handler(number, leave, number)
    await worker.serve()
    await asyncio.gather(*leaving)
