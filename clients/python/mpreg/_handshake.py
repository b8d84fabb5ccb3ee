"""Reads the head of the response to a websocket handshake.

The websockets package reports a rejection only with its whole body, and only if it understands the body's framing and
the HTTP version. The status is all that a client needs.
"""

from __future__ import annotations

import re

_MAX_BYTES = 1 << 20
_STATUS = re.compile(rb"HTTP/\d\.\d (\d{3})\s")
_LOCATION = re.compile(rb"\nlocation:[ \t]*(\S+)", re.IGNORECASE)
_END = re.compile(rb"\n\r?\n")


class Head:
    """The status line and headers of a response, as far as they have arrived."""

    def __init__(self) -> None:
        self.data = b""
        self.complete = False

    def feed(self, data: memoryview) -> memoryview:
        """Returns what follows the head. It raises ValueError if the response is not HTTP."""
        known = len(self.data)
        self.data += data
        if not b"HTTP/".startswith(self.data[:5]) or known > _MAX_BYTES:
            raise ValueError("the response is not HTTP")
        if end := _END.search(self.data, max(known - 2, 0)):
            self.data = self.data[: end.end()]
            self.complete = True
        return data[len(self.data) - known :]

    @property
    def status(self) -> int | None:
        match = _STATUS.match(self.data)
        return int(match[1]) if match else None

    @property
    def redirect(self) -> str | None:
        """The location to which the response redirects."""
        match = _LOCATION.search(self.data)
        redirects = self.complete and self.status in range(300, 400)
        return match[1].decode("latin-1") if match and redirects else None
