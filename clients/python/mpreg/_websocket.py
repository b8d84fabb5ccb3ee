"""A client websocket that knows which messages it has written.

The websockets package implements the handshakes and pings, and this module does the I/O. The package's own asyncio
client cannot tell whether a failed send has reached the socket, or whether a large message is making progress.
"""

from __future__ import annotations

import asyncio
import collections
import contextlib
import os
import selectors
import socket
import time
import weakref
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, cast

import websockets.client
from websockets.frames import Frame, Opcode
from websockets.typing import Subprotocol
from websockets.uri import WebSocketURI

from ._errors import describe
from ._frames import ControlFrame, Reader, data_frame
from ._gevent import real_selector
from ._handshake import Head
from ._loops import resolve
from ._values import Encoded

if TYPE_CHECKING or hasattr(websockets.client, "ClientProtocol"):
    from websockets.client import ClientProtocol
else:  # websockets 10
    from websockets.client import ClientConnection as ClientProtocol

# The size of a read, and of a fragment of an outgoing message. A ping follows each fragment's worth of data,
# so that on a slow link the pongs show that the node is reading, however much is buffered on the way.
CHUNK = 256 << 10

# Responses that arrive together wake their callers together, whose next small requests then share one system call.
# The time limit, in seconds, keeps callers that compute in between from delaying each other's requests.
_BATCH_TIME = 0.001
_BATCH_MESSAGE_BYTES = 4 << 10

# The kernel would accept megabytes that it cannot send yet, and those can be neither overtaken nor withdrawn.
_MAX_UNSENT_BYTES = 128 << 10

Turn = Callable[[], Sequence[Encoded]]  # returns the messages that a stream has ready
Encoder = Callable[[], Encoded | None]  # returns a message at the moment of writing, or None to withdraw it


class Outgoing:
    """A message in the send queue."""

    __slots__ = ("_source", "fragments", "opcode", "written")

    def __init__(self, source: Encoded | Encoder) -> None:
        self._source: Encoded | Encoder | None = source  # until writing begins
        self.fragments: list[bytes | memoryview] = []  # those that are not written yet, in reverse order
        self.opcode = Opcode.TEXT  # of the next frame
        self.written = False  # whether the node can receive all of it

    def prepare(self) -> None:
        """Divides the message into fragments, unless that is done."""
        data = self._source() if callable(self._source) else self._source
        self._source = None
        if data is None:
            return
        if isinstance(data, str) and len(data) <= _BATCH_MESSAGE_BYTES:
            self.fragments = [data.encode()]
        else:
            views = [memoryview(piece) for piece in ([data.encode()] if isinstance(data, str) else data.pieces)]
            self.fragments = [view[i : i + CHUNK] for view in views for i in range(0, len(view), CHUNK)]
            self.fragments.reverse()
        self.opcode = Opcode.TEXT if isinstance(data, str) else Opcode.BINARY

    def withdraw(self) -> None:
        """Drops whatever is not written yet. A truncated message is malformed, so the node rejects it."""
        self._source = None
        self.fragments.clear()


class Inflow:
    """What a websocket has received."""

    def __init__(self) -> None:
        self.received = 0  # bytes
        self.pongs = 0


class WebSocket(asyncio.BufferedProtocol):
    """One websocket. Its owner sets the callbacks after the handshake."""

    def __init__(self, uri: WebSocketURI, subprotocols: Sequence[str], max_size: int) -> None:
        offered = [Subprotocol(name) for name in subprotocols]
        self._protocol = ClientProtocol(uri, subprotocols=offered or None)
        self._transport: asyncio.Transport
        self._buffer = memoryview(bytearray(CHUNK))
        self._reader = Reader(max_size)
        self._frames: list[bytes | memoryview] = []  # data frames for the next write
        # The queue holds one message per waiting request or running call, and the stream items of one turn.
        self._queue: collections.deque[Outgoing] = collections.deque()
        self._turns: collections.deque[Turn] = collections.deque()  # one for each stream that has items ready
        self._end_of_turn: Outgoing | None = None  # the last message of the latest turn
        self._unprobed = 0  # bytes written since the last ping
        self._paused = False  # the transport's buffer is full
        self._awaited_pong: bytes | None = None
        self._batch_until = 0.0
        self._closing = False
        self._ended = False

        self.head = Head()  # of the response to the handshake
        self.batch_writes = False
        self.inflow = Inflow()
        self.next_read: asyncio.Future[None] | None = None  # if set, it is resolved by any bytes but a close frame
        self.handshake: asyncio.Future[str] = asyncio.get_running_loop().create_future()  # why it failed, or ""
        # It gets a message and its size in bytes, and must not keep a memoryview.
        self.on_message: Callable[[str | memoryview, int], None] = lambda *_: None
        self.on_end: Callable[[str], None] = lambda _: None

    @property
    def is_open(self) -> bool:
        """Whether the handshake has succeeded and the websocket has not ended."""
        return not self._ended and self._protocol.state.name == "OPEN"

    @property
    def subprotocol(self) -> str | None:
        """The subprotocol that the node selected."""
        return self._protocol.subprotocol

    @property
    def drained(self) -> bool:
        """Whether the node closed the websocket after responding to every request that it had started."""
        close = self._protocol.close_rcvd
        return close is not None and (close.code, close.reason) == (1001, "drained")

    @property
    def holding(self) -> bool:
        """Whether messages are waiting for the pong that `hold` asked for."""
        return self._awaited_pong is not None

    def has_unread_input(self) -> bool:
        """Reports whether the socket may hold something that the event loop has not seen, such as its end."""
        try:
            with real_selector() as selector:
                selector.register(self._transport.get_extra_info("socket"), selectors.EVENT_READ)
                return bool(selector.select(0))
        except (OSError, ValueError):
            return True

    def start(self, transport: asyncio.BaseTransport) -> None:
        """Begins the handshake on a connected transport."""
        self._transport = cast("asyncio.Transport", transport)
        _open.add(self)
        _limit_unsent(transport)
        self._protocol.send_request(self._protocol.connect())
        self._write()

    def send(self, messages: Iterable[Outgoing]) -> None:
        """Queues messages, and writes as much as the transport accepts."""
        if not (self._closing or self._ended):
            self._queue.extend(messages)
            self._flush()

    def send_in_turn(self, turn: Turn) -> None:
        """Queues the messages that turn returns, once those of the earlier turns are written."""
        if not (self._closing or self._ended):
            self._turns.append(turn)
            self._flush()

    def ping(self) -> None:
        """Sends a ping ahead of the queued messages."""
        if self.is_open:
            self._unprobed = 0
            # A node may respond only to the latest of several pings, so each one must be able to end a hold.
            self._protocol.send_ping(self._awaited_pong or b"")
            self._write()

    def hold(self) -> None:
        """Writes no more messages until the node has responded to a new ping."""
        self._awaited_pong = os.urandom(4)
        self.ping()

    def release_buffer(self) -> None:
        """Frees the memory that large messages needed."""
        self._reader.release_buffer()

    def close(self) -> None:
        """Starts the close handshake after the queued messages."""
        self._closing = True
        self._flush()

    def abort(self, reason: str) -> None:
        """Ends the websocket at once."""
        if not self._ended:
            self._ended = True
            self._queue.clear()
            self._turns.clear()
            self._reader = Reader(0)  # frees an incomplete message
            if self in _open:
                _open.discard(self)
                self._transport.abort()
            resolve(self.handshake, reason)
            self.on_end(reason)

    def _flush(self) -> None:
        while not (self._paused or self._awaited_pong) and self.is_open and not self._transport.is_closing():
            if self._turns and (self._end_of_turn is None or self._end_of_turn.written):
                self._begin_turn()
            elif self._queue:
                self._write_fragment(self._queue[0])
                if self._unprobed >= CHUNK:
                    self.ping()
            elif self._closing:
                self._protocol.send_close(1000)
                self._write()
            else:
                return

    def _begin_turn(self) -> None:
        turn = self._turns.popleft()
        if messages := turn():
            self._queue.extend(map(Outgoing, messages))
            self._end_of_turn = self._queue[-1]

    def _write_fragment(self, message: Outgoing) -> None:
        message.prepare()
        if not message.fragments:  # it was withdrawn
            self._queue.popleft()
            if message.opcode is Opcode.CONT:
                self._frames.append(data_frame(Opcode.CONT, b"", fin=True))
        else:
            fragment = message.fragments.pop()
            self._unprobed += len(fragment)
            if not message.fragments:
                message.written = True
                self._queue.popleft()
            self._frames.append(data_frame(message.opcode, fragment, fin=message.written))
            message.opcode = Opcode.CONT
            if len(fragment) <= _BATCH_MESSAGE_BYTES and self._more_follows():
                return
        self._write()

    def _more_follows(self) -> bool:
        """Reports whether a later write can take a small frame along. The next ping limits how many wait."""
        return bool(self._queue or (self._batch_until and time.monotonic() < self._batch_until))

    def _write(self) -> None:
        frames, self._frames = [*self._frames, *self._protocol.data_to_send()], []
        if (data := frames[0] if len(frames) == 1 else b"".join(frames)) and not self._transport.is_closing():
            self._transport.write(data)

    def _end_batch(self) -> None:
        self._batch_until = 0.0
        self._write()

    def _receive(self, data: memoryview) -> None:
        if not self.head.complete:
            data = self.head.feed(data)
            if self.head.complete:
                self._finish_handshake()
            if not self.is_open:
                return
        messages = 0
        for message in self._reader.feed(data):
            if self._ended:
                return
            if isinstance(message, ControlFrame):
                self._receive_control(message)
            else:
                messages += 1
                self.on_message(message, self._reader.message_size)
        if self.next_read is not None and (messages or not self._ended):
            resolve(self.next_read, None)
        if messages > 1 and self.batch_writes:
            self._batch_until = time.monotonic() + _BATCH_TIME
            self.handshake.get_loop().call_soon(self._end_batch)  # after the callers that were just woken

    def _finish_handshake(self) -> None:
        if self.head.status != 101:
            self.abort("rejected")
            return
        self._receive_control(self.head.data)
        resolve(self.handshake, "")

    def _receive_control(self, data: bytes) -> None:
        protocol = self._protocol
        protocol.receive_data(data)
        self._write()
        for event in protocol.events_received():
            if isinstance(event, Frame) and event.opcode is Opcode.PONG:
                self.inflow.pongs += 1
                if event.data == self._awaited_pong:
                    self._awaited_pong = None
                    self._flush()
        if protocol.close_rcvd is not None:
            self.abort(f"closed by the node: {protocol.close_rcvd}")
        elif failed := protocol.parser_exc or getattr(protocol, "handshake_exc", None):
            self.abort(describe(failed))

    # The methods of asyncio.BufferedProtocol.

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        if self._ended:
            return
        self.inflow.received += nbytes
        try:
            self._receive(self._buffer[:nbytes])
        except Exception as failure:
            self.abort(f"invalid message from the node: {describe(failure)}")

    def pause_writing(self) -> None:
        self._paused = True

    def resume_writing(self) -> None:
        self._paused = False
        self._flush()

    def eof_received(self) -> None:
        self.abort("closed without a close frame")

    def connection_lost(self, exc: Exception | None) -> None:
        self.abort(describe(exc) if exc else "closed without a close frame")


def _limit_unsent(transport: asyncio.BaseTransport) -> None:
    option = getattr(socket, "TCP_NOTSENT_LOWAT", None)
    sock = transport.get_extra_info("socket")
    if option is not None and sock is not None:
        with contextlib.suppress(OSError):  # the kernel may lack it
            sock.setsockopt(socket.IPPROTO_TCP, option, _MAX_UNSENT_BYTES)


_open: weakref.WeakSet[WebSocket] = weakref.WeakSet()
_inherited: list[WebSocket] = []  # never collected, so that no finalizer touches the parent's event loop


def _release_inherited() -> None:
    """Releases a forked child's copies of the sockets.

    Otherwise the child could read the parent's responses, and a node would not notice the parent's exit. Each
    descriptor is replaced rather than closed, because its transport would otherwise use a reassigned number.
    """
    sockets = list(_open)
    _open.clear()
    _inherited.extend(sockets)
    for websocket in sockets:
        websocket._ended = True
        if (sock := websocket._transport.get_extra_info("socket")) is not None:
            with contextlib.suppress(OSError, ValueError), open(os.devnull, "rb") as null:
                os.dup2(null.fileno(), sock.fileno(), inheritable=False)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_release_inherited)
