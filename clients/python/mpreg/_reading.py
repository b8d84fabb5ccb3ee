"""Remembers the sources that calls have read, so that the rest of one never passes for a complete input."""

from __future__ import annotations

import contextvars
import sys
import weakref
from typing import Any

from ._wakeup import Wakeup

_REUSED = "another call has read from this source; pass a new one, or seek a file back"


class Reading:
    """One call's use of a source. The reader calls begin and finish, and the connection's loop sets the other flags."""

    def __init__(self) -> None:
        self.stopped = False  # the call has ended, although its reader may still be in the source
        self.delivered = False  # the call has succeeded, after sending everything
        self._previous: Reading | None = None
        self._begun = False
        self._finished = False
        self._start: int | None = None  # positions, if the source is a seekable file
        self._end: int | None = None
        self._wakeup = Wakeup()

    def claim(self, source: object) -> None:
        """Makes this the latest reading of a source."""
        forget_unused()
        key = id(source)
        if key not in _claims:
            _claims.setdefault(key, _Claim(source))
        claim = _claims[key]
        self._previous, claim.latest = claim.latest, self

    def wait_for_file(self) -> None:
        """Waits for the last read of an earlier call, which would move the file's position."""
        while earlier := self._unfinished():
            earlier._wakeup.wait(earlier._is_finished)

    async def wait_for_file_async(self) -> None:
        while earlier := self._unfinished():
            await earlier._wakeup.wait_async(earlier._is_finished)

    def begin(self, position: int | None) -> None:
        """Raises ValueError if an earlier call has read the source, unless the program has repositioned it since."""
        earlier = self._earlier()
        if earlier is not None and not earlier._was_repositioned(position):
            raise ValueError(_REUSED)
        self._previous = None
        self._start = position
        self._begun = True

    def finish(self, position: int | None) -> None:
        self._end = position
        self._finished = True
        self._wakeup.notify()

    def _is_finished(self) -> bool:
        return self._finished

    def _earlier(self) -> Reading | None:
        """Returns the last reading before this one that was not refused."""
        while self._previous is not None and self._previous._finished and not self._previous._begun:
            self._previous = self._previous._previous
        return self._previous

    def _unfinished(self) -> Reading | None:
        earlier = self._earlier()
        return earlier if earlier is not None and earlier.stopped and not earlier._finished else None

    def _was_repositioned(self, position: int | None) -> bool:
        return self._finished and position is not None and (position == self._start or position != self._end)


# Set in the thread or task that reads a source, so that a worker's input can tell, even through a wrapper.
current_reading: contextvars.ContextVar[Reading | None] = contextvars.ContextVar("mpreg reading", default=None)


class _Claim:
    """An entry of _claims. It ends before its source's ID can be reused."""

    def __init__(self, source: object) -> None:
        self.latest: Reading | None = None
        self._held: Any = None
        key = id(source)
        try:
            self._weak = weakref.ref(source, lambda _: _claims.pop(key, None))
        except TypeError:  # most built-in iterators, such as map
            self._held = source

    def is_unused(self) -> bool:
        # The two references are the attribute and the argument. Only CPython counts them.
        return self._held is not None and getattr(sys, "getrefcount", lambda _: 0)(self._held) <= 2


_claims: dict[int, _Claim] = {}  # by the ID of the source, which may not be hashable


def forget_unused() -> None:
    """Releases the sources that allow no weak reference, once the program has dropped them."""
    for key, claim in _claims.copy().items():
        if claim.is_unused():
            _claims.pop(key, None)
