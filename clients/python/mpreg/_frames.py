"""Reads and writes the data frames of a websocket with few copies. Control frames are left to the websockets package.

That package copies a received payload four times, and where it is installed without its C extension, as in Debian,
it masks about 300 MB/s. Either costs more than everything else that happens to a large array.
"""

from __future__ import annotations

import mmap
import os
import struct
from collections.abc import Iterator

from websockets.frames import Frame, Opcode

from ._arrays import imported_numpy

_FIN, _RESERVED, _OPCODE, _CONTROL = 0x80, 0x70, 0x0F, 0x08  # bits of the first byte
_MASKED = 0x80  # of the second
_CONTINUATION, _TEXT, _BINARY = 0, 1, 2


def data_frame(opcode: Opcode, payload: bytes | memoryview, fin: bool) -> bytes | memoryview:
    """Returns a masked frame."""
    size = len(payload)
    numpy = imported_numpy() if size >= 1 << 16 else None
    if numpy is None:
        return Frame(opcode, payload, fin).serialize(mask=True)
    key, words = os.urandom(4), size // 4
    head = struct.pack("!2xBBQ4s", _FIN * fin | opcode, _MASKED | 127, size, key)  # padded to align the payload
    frame = memoryview(numpy.empty(len(head) + size, "u1"))
    frame[: len(head)] = head
    masked = numpy.frombuffer(frame, "u4", words, len(head))
    numpy.bitwise_xor(numpy.frombuffer(payload, "u4", words), numpy.frombuffer(key, "u4")[0], out=masked)
    frame[len(head) + 4 * words :] = bytes(a ^ b for a, b in zip(payload[4 * words :], key, strict=False))
    return frame[2:]


class ControlFrame(bytes):
    """A whole ping, pong or close frame, with its header."""


class Reader:
    """Assembles messages from what a server sends. It raises ValueError for a violation of the protocol."""

    def __init__(self, max_size: int) -> None:
        self._max_size = max_size
        self._unread = b""  # an incomplete header or control frame
        self._opcode = _CONTINUATION  # of the incomplete message, if there is one
        # It collects a message that arrives in parts. Reusing it saves page faults, which cost more than the copying.
        self._buffer = memoryview(bytearray())
        self._size = 0
        self._missing = 0  # bytes of the current frame's payload
        self._fin = False
        self.message_size = 0  # in bytes, of the message that was yielded last

    def feed(self, data: memoryview) -> Iterator[str | memoryview | ControlFrame]:
        """Yields what data completes. A binary message is valid only until the next one is requested."""
        if self._unread:
            data, self._unread = memoryview(self._unread + data), b""
        while data:
            if not self._missing:
                head, size = _sizes(data)
                control = data[0] & _CONTROL
                if len(data) < head + (size if control else 0):
                    self._unread = bytes(data)
                    return
                if control:
                    yield ControlFrame(data[: head + size])
                    data = data[head + size :]
                    continue
                self._begin(data[0], size)
                data = data[head:]
            payload, data = data[: self._missing], data[self._missing :]
            self._missing -= len(payload)
            if self._missing or not self._fin:
                self._append(payload)
            else:
                yield self._finish(payload)

    def release_buffer(self) -> None:
        """Frees the memory of earlier messages, unless one is incomplete."""
        if not self._size:
            self._buffer = memoryview(bytearray())

    def _begin(self, first: int, size: int) -> None:
        opcode = first & _OPCODE
        if first & _RESERVED or opcode not in ((_CONTINUATION,) if self._opcode else (_TEXT, _BINARY)):
            raise ValueError(f"unexpected frame type {first:#04x}")
        if self._size + size > self._max_size:
            raise ValueError(f"a message is larger than the limit of {self._max_size} bytes")
        self._opcode, self._missing, self._fin = self._opcode or opcode, size, bool(first & _FIN)

    def _append(self, payload: memoryview) -> None:
        end = self._size + len(payload)
        if end > len(self._buffer):
            # A mapping costs nothing until it is written, so it can grow in few, large steps.
            larger = mmap.mmap(-1, min(16 * end, self._max_size), access=mmap.ACCESS_COPY)
            previous, self._buffer = self._buffer, memoryview(larger)
            self._buffer[: self._size] = previous[: self._size]
        self._buffer[self._size : end] = payload
        self._size = end

    def _finish(self, payload: memoryview) -> str | memoryview:
        if self._size:
            self._append(payload)
            payload = self._buffer[: self._size]
        self.message_size = len(payload)
        opcode, self._opcode, self._size = self._opcode, _CONTINUATION, 0
        return str(payload, "utf-8") if opcode == _TEXT else payload


def _sizes(data: memoryview) -> tuple[int, int]:
    """Returns the sizes of a frame's header and payload. The second is valid only if data has the whole header."""
    if len(data) < 2:
        return 2, 0
    size = data[1]
    if size < 126:
        return 2, size
    if size & _MASKED or data[0] & _CONTROL:
        raise ValueError("a frame is masked, or a control frame is too long")
    head = 4 if size == 126 else 10
    return head, int.from_bytes(data[2:head], "big")
