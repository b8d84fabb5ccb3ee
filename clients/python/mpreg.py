"""Calls functions of an mpreg cluster, and offers functions to it. It needs the package websockets.

    async with mpreg.Cluster("ws://127.0.0.1:6747") as cluster:
        print(await cluster.call("add", 1, 2))

    @mpreg.function("gpu", idempotent=True)
    def predict(x): ...

    mpreg.serve("ws://127.0.0.1:6747")
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import dataclasses
import functools
import inspect
import itertools
import json
import os
import re
import signal
import ssl
import sys
import threading
from collections.abc import AsyncIterator, Callable
from typing import Any

import websockets

__all__ = ["Busy", "Cluster", "Command", "Error", "Request", "caller", "cluster", "function", "locs", "serve", "shard", "Worker"]

LARGEST = 64 << 20  # bytes of a message, as nodes have it by default
WINDOW = 64  # items of a stream that may be under way
THREADS = 64  # functions that are not async and run at a time


class Error(Exception):
    """The error of a call. A function of a worker can raise it, with a code from 2000 on.

    executed is "no" if the function certainly did not run, and then the call can be repeated.
    """

    def __init__(self, code: int, message: str, details: dict[str, Any] | None = None):
        super().__init__(message)
        self.code, self.message, self.details = code, message, details or {}

    @property
    def executed(self) -> str:
        return self.details.get("executed", "maybe")

    def __str__(self) -> str:
        return f"{self.message} (code {self.code}, executed: {self.executed})"


NOT_FOUND, INTERNAL, FAILED, INVALID_REQUEST, WRONG_CLUSTER, INVALID_ARGUMENT = range(1001, 1007)
DEADLINE_EXCEEDED, CANCELED, UNAUTHENTICATED, PERMISSION_DENIED, RESOURCE_EXHAUSTED, UNAVAILABLE = range(1007, 1013)


class Busy(Error):
    """A function raises it before it has done anything, and another worker gets the call."""

    def __init__(self, message: str = "the worker is busy"):
        super().__init__(RESOURCE_EXHAUSTED, message, {"executed": "no"})


@dataclasses.dataclass(frozen=True)
class _Options:
    at: tuple[str, ...] = ()
    timeout: float | None = None  # seconds
    node: str = ""
    wait: bool = False
    idempotent: bool = False
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    on_event: Callable[[dict[str, Any]], None] | None = None
    on_behalf_of: str = ""


class Cluster:
    """A client of the cluster that the nodes at these URLs belong to. It connects when it is first
    used, and again when the connection is lost, to the next URL. Without URLs it takes that of the
    variable MPREG_URL, and the token of MPREG_TOKEN."""

    def __init__(self, *urls: str, token: str | None = None, ssl: Any = None):
        if not urls and (url := os.environ.get("MPREG_URL")):
            urls, token = (url,), token or os.environ.get("MPREG_TOKEN")
        self._connection = _Connection(urls or ("ws://127.0.0.1:6747",), token, ssl)
        self._options = _Options()

    def options(self, **changes: Any) -> Cluster:
        """Returns a view on the same connection whose calls have these options: at (a loc or several),
        timeout (in seconds), node, wait, idempotent, headers, on_event."""
        if isinstance(at := changes.get("at"), str):
            changes["at"] = (at,)
        view = Cluster.__new__(Cluster)
        view._connection, view._options = self._connection, dataclasses.replace(self._options, **changes)
        return view

    async def call(self, function: str, /, *args: Any, **kwargs: Any) -> Any:
        """Calls a function and returns its result."""
        request = self.request()
        command = request.add(function, *args, **kwargs)
        return (await request.run())[command.name]

    async def stream(self, function: str, /, *args: Any, **kwargs: Any) -> AsyncIterator[Any]:
        """Calls a function that returns a stream, and yields the items as they come."""
        request = self.request()
        request.add(function, *args, **kwargs)
        message = request._message() | {"stream": True, "window": WINDOW}
        items: asyncio.Queue[Any] = asyncio.Queue()
        done = object()
        task = asyncio.create_task(self._connection.run(message, self._options, items))
        task.add_done_callback(lambda _: items.put_nowait(done))
        try:
            while (item := await items.get()) is not done:
                u, value = item
                yield value
                await self._connection.acknowledge(u)
            await task
        finally:
            task.cancel()

    def request(self) -> Request:
        """Returns an empty request, for several commands that use each other's results."""
        return Request(self)

    async def close(self) -> None:
        await self._connection.close()

    async def __aenter__(self) -> Cluster:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Command:
    """A command of a request. As an argument of another one it stands for its result, and
    command["key"] or command[0] for a part of it."""

    def __init__(self, name: str, path: tuple[str | int, ...] = ()):
        self.name, self._path = name, path

    def __getitem__(self, step: str | int) -> Command:
        return Command(self.name, (*self._path, step))


class Request:
    """Several commands. Each starts as soon as its inputs are there, wherever its data is."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._commands: list[dict[str, Any]] = []
        self._return: list[str] = []

    def add(self, function: str, /, *args: Any, **kwargs: Any) -> Command:
        return self.add_at((), function, *args, **kwargs)

    def add_at(self, locs: str | tuple[str, ...], function: str, /, *args: Any, **kwargs: Any) -> Command:
        """Adds a command that runs against data with these locs."""
        refs: dict[str, list[str | int]] = {}
        taken = {command["name"] for command in self._commands}
        name = function if function not in taken else f"{function} {len(taken)}"
        locs = (locs,) if isinstance(locs, str) else tuple(locs)
        self._commands.append({
            "name": name, "fun": function, "locs": [*self._cluster._options.at, *locs], "refs": refs,
            "args": _with_references(list(args), "/args", refs), "kwargs": _with_references(kwargs, "/kwargs", refs),
        })
        return Command(name)

    def returns(self, *commands: Command) -> None:
        """Asks for the results of these commands too. Those that no other command uses come always."""
        self._return += [command.name for command in commands]

    async def run(self) -> Results:
        return Results(await self._cluster._connection.run(self._message(), self._cluster._options))

    def _message(self) -> dict[str, Any]:
        return {"cmds": self._commands, "refs": "explicit", "return": self._return}


class Results(dict[str, Any]):
    """The results of a request, by its commands."""

    def __getitem__(self, command: Command | str) -> Any:
        return super().__getitem__(command.name if isinstance(command, Command) else command)


def _with_references(value: Any, place: str, refs: dict[str, list[str | int]]) -> Any:
    """Returns value with null in place of each command, and notes the places in refs."""
    if isinstance(value, Command):
        refs[place] = [value.name, *value._path]
        return None
    if isinstance(value, dict):
        escaped = {key: str(key).replace("~", "~0").replace("/", "~1") for key in value}
        return {key: _with_references(part, f"{place}/{escaped[key]}", refs) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [_with_references(part, f"{place}/{i}", refs) for i, part in enumerate(value)]
    return value


class _Pending:
    """A request that has no answer yet."""

    def __init__(self, items: asyncio.Queue[Any] | None, options: _Options):
        self.answer: asyncio.Future[dict[str, Any]] = asyncio.get_running_loop().create_future()
        self.items, self.options, self.begun = items, options, False


def _cannot_connect(url: str, failure: Exception) -> str:
    """Describes a failed connection attempt, without the credentials that the URL may contain."""
    reason = str(failure) or type(failure).__name__
    if isinstance(failure, websockets.InvalidURI):
        reason = "invalid URL; expected ws://host:port or wss://host:port"
    elif isinstance(failure, ssl.SSLCertVerificationError) and failure.verify_code in (18, 19, 20, 21):  # unknown issuer
        reason = f"{failure.verify_message}; to trust a private CA, set SSL_CERT_FILE or pass ssl="
    elif isinstance(failure, websockets.InvalidMessage) and url.startswith("ws:"):
        reason += "; if the node uses TLS, use wss://"
    return f"cannot connect to {re.sub(r'[^/]*@|[?].*', '', url)}: {reason}"


class _Connection:
    """A websocket to one of several nodes, kept up."""

    def __init__(self, urls: tuple[str, ...], token: str | None, ssl: Any):
        self._urls, self._token, self._ssl = itertools.cycle(urls), token and token.rstrip("\r\n"), ssl
        self._count, self._ids = len(urls), itertools.count(1)
        self._opening, self._closed = asyncio.Lock(), False
        self._socket: Any = None
        self._reader: asyncio.Task[None] | None = None
        self._pending: dict[str, _Pending] = {}
        self.on_message: Callable[[dict[str, Any]], None] = lambda _: None

    async def run(self, message: dict[str, Any], options: _Options, items: asyncio.Queue[Any] | None = None) -> dict[str, Any]:
        """Has a request executed. One that certainly did not start goes to another node."""
        for name, value in (("node", options.node), ("wait_for_route", options.wait), ("headers", options.headers),
                            ("on_behalf_of", options.on_behalf_of), ("events", options.on_event is not None)):
            if value:
                message[name] = value
        loop = asyncio.get_running_loop()
        deadline = None if options.timeout is None else loop.time() + options.timeout
        attempt = 0
        while True:
            if deadline is not None:
                message["timeout_ms"] = max(deadline - loop.time(), 1e-6) * 1e3
            pending = _Pending(items, options)
            try:
                return await self._attempt(message, pending)
            except Error as error:
                again = error.code == UNAVAILABLE and (error.executed == "no" or options.idempotent)
                if not again or pending.begun or attempt >= max(2, self._count) or self._closed:
                    raise
                await self._leave()
            attempt += 1

    async def _attempt(self, message: dict[str, Any], pending: _Pending) -> dict[str, Any]:
        socket = await self.connected()
        u = str(next(self._ids))
        text = json.dumps({"role": "rpc", "u": u, **message}, allow_nan=False)
        self._pending[u] = pending
        try:
            try:
                await socket.send(text)
            except websockets.ConnectionClosed as lost:
                raise Error(UNAVAILABLE, "the connection was lost", {"executed": "no"}) from lost
            answer = await pending.answer
        except asyncio.CancelledError:
            if u in self._pending and socket is self._socket:
                await self.send({"role": "cancel", "u": u})
            raise
        finally:
            self._pending.pop(u, None)
        if error := answer.get("error"):
            raise Error(error["code"], error["message"], error.get("details"))
        results: dict[str, Any] = answer["r"]
        return results

    async def connected(self) -> Any:
        """Returns the socket, and connects to the next URL that answers if there is none."""
        async with self._opening:
            if self._closed:
                raise Error(UNAVAILABLE, "the client is closed", {"executed": "no"})
            why: Exception | None = None
            reasons, invalid = [], 0
            for url in itertools.islice(self._urls, self._count) if self._socket is None else ():
                options = {"ssl": self._ssl} if self._ssl is not None else {}
                try:
                    socket = await websockets.connect(url, max_size=LARGEST, open_timeout=5, **options)
                    await self._log_in(socket)
                except (OSError, asyncio.TimeoutError, websockets.WebSocketException) as failure:
                    why = failure
                    reasons.append(_cannot_connect(url, failure))
                    invalid += isinstance(failure, websockets.InvalidURI)
                    continue
                if self._closed:  # meanwhile
                    await socket.close()
                    break
                self._socket, self._reader = socket, asyncio.create_task(self._read(socket))
                break
            if self._socket is None:
                code = INVALID_ARGUMENT if invalid == self._count else UNAVAILABLE
                raise Error(code, "; ".join(reasons) or "the client is closed", {"executed": "no"}) from why
            return self._socket

    async def _log_in(self, socket: Any) -> None:
        if self._token is None:
            return
        await socket.send(json.dumps({"role": "auth", "u": "0", "token": self._token}))
        answer = json.loads(await socket.recv())
        if error := answer["error"]:
            await socket.close()
            raise Error(error["code"], error["message"], error.get("details"))

    async def _read(self, socket: Any) -> None:
        try:
            async for text in socket:
                self._receive(json.loads(text))
        except websockets.ConnectionClosed:
            pass
        finally:
            self._end(socket)

    def _receive(self, message: dict[str, Any]) -> None:
        pending = self._pending.get(message.get("u", ""))
        match message["role"]:
            case "rpc-response" if pending and not pending.answer.done():
                pending.answer.set_result(message)
            case "rpc-item" if pending and pending.items:
                pending.begun = True
                pending.items.put_nowait((message["u"], message["item"]))
            case "rpc-event" if pending and pending.options.on_event:
                pending.options.on_event(message)
            case _:
                self.on_message(message)

    def _end(self, socket: Any) -> None:
        """Fails the requests of a connection that has ended. A drained node has begun none of them."""
        if socket is not self._socket:
            return
        self._socket = None
        self.on_message({"role": "ended"})
        drained = socket.close_code == 1001 and socket.close_reason == "drained"
        error = {"code": UNAVAILABLE, "message": "the connection was lost", "details": {"executed": "no" if drained else "maybe"}}
        for pending in self._pending.values():
            if not pending.answer.done():
                pending.answer.set_result({"error": error})

    async def _leave(self) -> None:
        """Gives up the connection to a node that takes no requests, if no other request waits for it."""
        if self._socket is not None and not self._pending:
            await self._socket.close()

    async def send(self, message: dict[str, Any]) -> None:
        if self._socket is not None:
            try:
                await self._socket.send(json.dumps(message, allow_nan=False))
            except websockets.ConnectionClosed:
                pass  # the reader tells all that wait

    async def acknowledge(self, u: str) -> None:
        if u in self._pending:
            await self.send({"role": "ack", "u": u, "n": 1})

    async def close(self) -> None:
        self._closed = True
        if self._socket is not None:
            await self._socket.close()
        if self._reader is not None:
            await self._reader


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
