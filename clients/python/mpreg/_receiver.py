"""The worker's side of an input stream: its queue, its credit, and the ways in which it fails."""

from __future__ import annotations

import collections
import copy
from typing import Any

from ._connection import Connection, Message
from ._errors import CANCELED, INVALID_ARGUMENT, INVALID_REQUEST, Error
from ._input import END, ITEM_OVERHEAD
from ._loops import post
from ._types import Mismatch, Type
from ._values import encode
from ._wakeup import Wakeup
from ._window import WINDOW_BYTES, Window

STALL = 1.0  # seconds of waiting after which the node is told, so that it can time out a stalled HTTP caller


class Receiver:
    """Holds the items that have arrived for one call.

    One thread or task at a time takes items. The other methods belong to the connection's loop.
    """

    def __init__(self, connection: Connection, u: str, item_type: Type) -> None:
        self.pulled = False  # the function has begun to read, so the call cannot go to another worker
        self._failure: Error | None = None  # that the function has been given
        self._connection = connection
        self._u = u
        self._item_type = item_type
        self._window = Window.of_bytes()
        self._queue: collections.deque[tuple[Any, int]] = collections.deque()  # with their costs; bounded by the window
        self._wakeup = Wakeup()
        self._ending: Error | object | None = None  # what follows the queue: END or an error
        self._aborted: Error | None = None  # it takes precedence over the queue
        self._arrived = 0
        self._taken = 0
        self._cost_in_use = 0  # of the item that the function is working on

    def receive(self, message: Message, size: int) -> None:
        """Handles an input or input-end message of size bytes."""
        if self._ending is not None:
            return
        cost = size + ITEM_OVERHEAD
        if message["role"] == "input-end":
            count = message.get("items", 0)
            mismatch = f"the input ended after {self._arrived} of {count} items"
            self._end(END if count == self._arrived else _error(INVALID_REQUEST, mismatch))
        elif "item" not in message:
            self._end(_error(INVALID_REQUEST, "a message of the input has no item"))
        elif not self.pulled or not self._window.arrive(cost):
            self._end(_error(INVALID_REQUEST, "the input exceeded its credit"))
        else:
            self._arrived += 1
            self._queue.append((message["item"], cost))
            self._wakeup.notify()

    def undecodable(self, reason: str) -> None:
        """Handles an item that this process cannot decode."""
        self._end(_error(INVALID_ARGUMENT, f"input[{self._arrived}]: {reason}", item=self._arrived))

    def abort(self, reason: str) -> None:
        """Fails the current read and all later ones."""
        self._aborted = self._aborted or _error(CANCELED, reason)
        self._end(self._aborted)

    def raise_if_failed(self) -> None:
        """Raises the error of an earlier read, if there was one."""
        if self._failure is not None:
            # A raised exception refers to the function's variables, and they refer to this receiver. Raising the stored
            # one would close a cycle, which keeps the uploaded data until the garbage collector happens to run.
            raise copy.copy(self._failure)

    def take(self) -> Any:
        self._ask()
        if not self._wakeup.wait(self._ready, STALL):
            self._pull(0)
            self._wakeup.wait(self._ready)
            self._pull(self._window.extend())
        return self._next()

    async def take_async(self) -> Any:
        self._ask()
        if not await self._wakeup.wait_async(self._ready, STALL):
            self._pull(0)
            try:
                await self._wakeup.wait_async(self._ready)
            finally:  # the function may give up waiting
                self._pull(self._window.extend())
        return self._next()

    def _end(self, ending: Error | object) -> None:
        if self._ending is None:
            self._ending = ending
        self._wakeup.notify()

    def _ready(self) -> bool:
        return bool(self._queue) or self._ending is not None or self._failure is not None

    def _ask(self) -> None:
        """Grants the first window, or the credit that the previous item has made due."""
        if not self.pulled:
            self.pulled = True
            self._pull(WINDOW_BYTES)
        elif self._cost_in_use:
            grant = self._window.consume(self._cost_in_use)
            self._cost_in_use = 0
            if grant and grant.bytes:
                self._pull(grant.bytes)

    def _pull(self, credit: int) -> None:
        if self._ending is None:
            post(self._connection.loop, self._connection.send, encode({"role": "pull", "u": self._u, "bytes": credit}))

    def _next(self) -> Any:
        self._failure = self._failure or self._aborted
        if self._failure is None and self._queue:
            return self._pop()
        if self._failure is None and isinstance(self._ending, Error):
            self._failure = self._ending
        self.raise_if_failed()
        return END

    def _pop(self) -> Any:
        item, self._cost_in_use = self._queue.popleft()
        self._window.hand_over()
        index = self._taken
        self._taken += 1
        try:
            value = self._item_type.apply(item, True, index)
            if isinstance(item, bytes) and isinstance(value, str):  # base64, which only arguments allow, as in Go
                raise Mismatch(f"want {self._item_type.name}, got bytes", f"[{index}]")
            return value
        except Mismatch as mismatch:
            self._failure = _error(INVALID_ARGUMENT, f"input{mismatch.path}: {mismatch.reason}", item=index)
            raise copy.copy(self._failure) from None


def _error(code: int, message: str, **details: Any) -> Error:
    return Error(code, message, {"executed": "yes", **details})
