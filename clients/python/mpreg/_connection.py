"""The state machine of one connection to a node, with its pending requests and its keepalive."""

from __future__ import annotations

import asyncio
import enum
import functools
import math
import os
import time
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

from ._errors import INTERNAL, UNAVAILABLE
from ._loops import resolve
from ._settings import Settings
from ._values import DecodeError, Encoded, decode, encode
from ._websocket import Inflow, Outgoing, Turn, WebSocket

if TYPE_CHECKING:
    from ._token import Login

T = TypeVar("T")
Message = dict[str, Any]
MessageHandler = Callable[["Connection", Message | DecodeError, int], None]  # gets the size in bytes too
SilenceHandler = Callable[["Pending", asyncio.Future[None]], None]  # the future is resolved if the node recovers

CBOR_SUBPROTOCOL = "mpreg.cbor"

# While a response is expected, the connection checks at this interval whether anything has arrived, and pings
# the node if not. It counts checks instead of seconds, because the program may have blocked the event loop.
PROBE_INTERVAL = 0.75
MAX_SILENT_PROBES = 3
# Otherwise it checks at this interval, which still reveals any stall that outlasts a node's default ping timeout.
IDLE_INTERVAL = 5.0
# Idempotent requests are hedged this many seconds after the first ping without a response. Any sooner, another node
# might not have noticed the silence yet, and would forward them to the silent node.
HEDGE_DELAY = 3.75
# If a check is this many seconds late, the loop was blocked or stopped, and the node may have dropped us.
STALL = 0.5


class State(enum.Enum):
    """A connection only moves down this list."""

    OPEN = enum.auto()  # accepts requests
    DRAINING = enum.auto()  # finishes its requests and then closes; new ones use another connection
    CLOSING = enum.auto()  # has no requests; writes its queue and waits for the node's close frame
    CLOSED = enum.auto()


class Listener(Protocol):
    """Receives the messages that precede a request's response."""

    reads_decimals: bool

    def item_received(self, message: Message, size: int) -> None: ...

    def event_received(self, event: Message) -> None: ...

    def pull_received(self, credit: int) -> None: ...


class Pending:
    """A request that is waiting for its response. A local failure takes the form of a response too."""

    __slots__ = ("listener", "on_silence", "outgoing", "response", "u")

    def __init__(self, u: str, outgoing: Outgoing, listener: Listener | None, response: asyncio.Future[Message]):
        self.u = u
        self.outgoing = outgoing
        self.listener = listener
        self.on_silence: SilenceHandler | None = None  # called if the node stops responding
        self.response = response


def _encode_for(response: asyncio.Future[Message], encode_request: Callable[[], Encoded]) -> Encoded | None:
    if response.done():  # the caller was canceled
        return None
    try:
        return encode_request()
    except Exception as failure:
        response.set_exception(failure)
        return None


class Connection:
    """One websocket to one node. It never reconnects, and belongs to the event loop that created it.

    A worker passes on_message to receive its calls, and decides itself when to leave the node.
    """

    def __init__(self, websocket: WebSocket, url: str, settings: Settings, on_message: MessageHandler | None) -> None:
        self.loop = asyncio.get_running_loop()
        self.pid = os.getpid()
        self.url = url
        self.attach = websocket.subprotocol == CBOR_SUBPROTOCOL
        self.state = State.OPEN
        self.opened_at = time.monotonic()
        self.isolated_loss: bool | None = None  # see RetryPolicy.is_isolated_loss
        self.left_at = math.inf  # when it stopped being OPEN
        self.closed: asyncio.Future[str] = self.loop.create_future()  # the reason
        self.login: Login | None = None  # set if the token can be renewed
        self.on_move: Callable[[Message], None] | None = None  # gets the node's advice to look for a better one

        self._websocket = websocket
        self._settings = settings
        self._on_message = on_message
        self.is_for_decimals: Callable[[Message], bool] | None = None  # decides that for the messages of a worker
        self._pending: dict[str, Pending] = {}
        self._last_id = 0
        self._missed = False  # a request was given up since bytes last arrived
        self._interval = min(PROBE_INTERVAL, settings.ping_interval)
        self._idle_interval = min(IDLE_INTERVAL, settings.ping_interval)
        self._checked_at = self.opened_at
        self._idle: asyncio.Future[None] | None = None  # set during an idle interval; a request resolves it
        self._tasks: set[asyncio.Task[Any]] = set()
        websocket.on_message = self._receive
        websocket.on_end = self._end
        websocket.batch_writes = on_message is None  # a worker's response must not wait for another function
        self.spawn(self._keep_alive()).add_done_callback(self._loop_ending)

    def spawn(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Starts a task that is canceled when the connection ends."""
        task = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def send(self, *messages: Encoded) -> None:
        """Queues messages that have no response, or drops them if the connection is closing."""
        self._websocket.send(map(Outgoing, messages))

    def send_in_turn(self, turn: Turn) -> None:
        """Sends the messages that turn returns, once those of the earlier turns are written."""
        self._websocket.send_in_turn(turn)

    def next_id(self) -> str:
        """Returns an unused request ID."""
        self._last_id += 1
        return str(self._last_id)

    def request(self, u: str, data: Encoded | Callable[[], Encoded], listener: Listener | None = None) -> Pending:
        """Queues a request. Unless the caller gets a response, it must call `fail`.

        A function is called when the request is about to be written, and its exception takes the response's place.
        """
        self._check_for_stall()
        self._end_idle()
        response: asyncio.Future[Message] = self.loop.create_future()
        outgoing = Outgoing(functools.partial(_encode_for, response, data) if callable(data) else data)
        self._websocket.send([outgoing])
        pending = self._pending[u] = Pending(u, outgoing, listener, response)
        if self.state is State.CLOSING or self.state is State.CLOSED:
            self.fail(pending, UNAVAILABLE, f"the connection to {self.url} is closed")
        return pending

    def fail(self, pending: Pending, code: int, message: str, executed: str = "maybe") -> None:
        """Ends a request locally, and cancels it at the node. It did not run unless all of it was written."""
        if pending.u not in self._pending:
            return
        if pending.outgoing.written:
            self._missed = True
            self.send(encode({"role": "cancel", "u": pending.u}))
        else:
            executed = "no"
        self._finish(pending, {"error": {"code": code, "message": message, "details": {"executed": executed}}})

    def leave(self, *, move_unwritten: bool = True) -> None:
        """Moves new requests to another connection, and by default also those that are still queued."""
        if self.state is not State.OPEN or self._on_message is not None:
            return
        self._enter(State.DRAINING)
        if move_unwritten:
            for pending in [p for p in self._pending.values() if not p.outgoing.written]:
                self.fail(pending, UNAVAILABLE, f"the node at {self.url} is not accepting requests")
        if not self._pending:
            self.close()

    def close(self, timeout: float | None = 1.0) -> None:
        """Fails the pending requests, writes the other queued messages and starts the close handshake.

        The connection is aborted after timeout seconds, or with None when the keepalive fails.
        """
        if self.state is State.OPEN or self.state is State.DRAINING:
            self._enter(State.CLOSING)
            self._fail_all("the client is closed", "maybe")
            self._websocket.close()
            if timeout is not None:
                timer = self.loop.call_later(timeout, self.abort, "the close handshake timed out")
                self.closed.add_done_callback(lambda _: timer.cancel())

    def abort(self, reason: str) -> None:
        """Ends the connection at once."""
        self._websocket.abort(reason)

    def _enter(self, state: State) -> None:
        self.state = state
        self.left_at = min(self.left_at, time.monotonic())

    def _end(self, reason: str) -> None:
        self._enter(State.CLOSED)
        self._fail_all(f"lost the connection to {self.url}: {reason}", "no" if self._websocket.drained else "maybe")
        for task in self._tasks:
            task.cancel()
        resolve(self.closed, reason)

    def _loop_ending(self, _: object) -> None:
        # asyncio.run cancels all tasks before it closes the loop, which is the last chance to close the socket.
        self.close(None)
        self.abort("the event loop is ending")

    def _fail_all(self, message: str, executed: str) -> None:
        for pending in list(self._pending.values()):
            self.fail(pending, UNAVAILABLE, message, executed)

    def _finish(self, pending: Pending, response: Message) -> None:
        del self._pending[pending.u]
        pending.outgoing.withdraw()
        resolve(pending.response, response)
        if self.state is State.DRAINING and not self._pending:
            self.close()

    def _receive(self, data: str | memoryview, size: int) -> None:
        try:
            message = decode(data)
            if self._reads_decimals(message):
                message = decode(data, keep_digits=True)
        except DecodeError as failure:
            self._undecodable(failure)
            return
        role = message.get("role")
        if role == "move" and self.on_move is not None:
            self.on_move(message)
        elif role not in ("rpc-response", "rpc-item", "rpc-event", "pull"):
            if self._on_message is not None:
                self._on_message(self, message, size)
        elif (pending := self._pending.get(message.get("u", ""))) is None:
            pass  # the request has ended locally
        elif role == "rpc-response":
            self._finish(pending, message)
        elif pending.listener is not None and role == "rpc-item":
            pending.listener.item_received(message, size)
        elif pending.listener is not None and role == "pull":
            pending.listener.pull_received(message.get("bytes", 0))
        elif pending.listener is not None:
            pending.listener.event_received(message)

    def _reads_decimals(self, message: Message) -> bool:
        """Reports whether the values of a message are for a Decimal, which a float would round."""
        if message.get("role") not in ("rpc-response", "rpc-item"):
            return self.is_for_decimals is not None and self.is_for_decimals(message)
        pending = self._pending.get(message.get("u", ""))
        return pending is not None and pending.listener is not None and pending.listener.reads_decimals

    def _undecodable(self, failure: DecodeError) -> None:
        if not failure.u:  # some request would wait forever
            self.abort(f"invalid message from the node: {failure}")
        elif failure.role in ("rpc-response", "rpc-item"):
            if pending := self._pending.get(failure.u):
                self.fail(pending, INTERNAL, f"cannot decode the result: {failure}", "yes")
        elif failure.role != "rpc-event" and self._on_message is not None:
            self._on_message(self, failure, 0)

    def _check_for_stall(self) -> None:
        """Holds messages back after a stall. Written to a dead socket, a request could not be safely retried."""
        now = time.monotonic()
        if self._stalled(now - self._checked_at):
            self._checked_at = now
            self._websocket.hold()

    def _stalled(self, since_check: float) -> bool:
        if since_check <= self._interval + STALL:
            return False
        if self._idle is None or since_check > self._idle_interval + STALL:
            return True
        # A short stall fits between two idle checks, but if the node has left meanwhile, the socket shows it.
        return self._websocket.has_unread_input()

    def _end_idle(self) -> None:
        if self._idle is not None:
            resolve(self._idle, None)
            self._idle = None
            self._checked_at = time.monotonic()

    async def _wait_for_check(self, *, idle: bool) -> float:
        """Returns the interval that it has waited for. A request replaces the idle interval with the short one."""
        if idle:
            self._idle = self.loop.create_future()
            await asyncio.wait([self._idle], timeout=self._idle_interval)
        if self._idle is None:
            await asyncio.sleep(self._interval)
        interval = self._interval if self._idle is None else self._idle_interval
        self._check_for_stall()
        self._idle = None
        self._checked_at = time.monotonic()
        return interval

    async def _keep_alive(self) -> None:
        websocket, settings = self._websocket, self._settings
        received = websocket.inflow.received
        silence = 0.0  # the sum of the intervals since bytes last arrived
        probes = 0  # checks in that time at which a response was expected
        while True:
            expecting = self._pending or self._missed or websocket.holding
            interval = await self._wait_for_check(idle=not expecting and 0 < silence < settings.ping_interval)
            if websocket.inflow.received != received:
                received, silence, probes, self._missed = websocket.inflow.received, 0.0, 0, False
                continue
            websocket.release_buffer()
            # An idle interval must not use up the time that the node has to respond to the first ping.
            silence = max(silence + self._interval, min(silence + interval, settings.ping_interval))
            if silence > settings.ping_interval + settings.ping_timeout:
                self.abort(f"no response to pings for {settings.ping_timeout:g} s")
                return
            probes += bool(probes or self._pending or self._missed)
            if probes or silence >= settings.ping_interval:
                websocket.ping()
            if probes > MAX_SILENT_PROBES:
                # The link may just be slow, and then requests that wait for bandwidth gain nothing by moving.
                self.leave(move_unwritten=websocket.holding)
            if probes > MAX_SILENT_PROBES and (probes - 1) * self._interval >= HEDGE_DELAY:
                self._report_silence()

    @property
    def inflow(self) -> Inflow:
        """What has arrived so far."""
        return self._websocket.inflow

    def _report_silence(self) -> None:
        if self._websocket.next_read is not None and not self._websocket.next_read.done():
            return  # still the same silence
        recovery = self._websocket.next_read = self.loop.create_future()
        for pending in self._pending.values():
            if pending.on_silence is not None:
                pending.on_silence(pending, recovery)
