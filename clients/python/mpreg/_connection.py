"""The connection to a node."""

from __future__ import annotations

import asyncio
import itertools
import json
import re
import ssl
from collections.abc import Callable
from typing import Any

import websockets

from ._errors import INVALID_ARGUMENT, UNAVAILABLE, Error
from ._options import _Options

LARGEST = 64 << 20  # bytes of a message, as nodes have it by default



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
