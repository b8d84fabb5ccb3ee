"""What a function can find out about the call that it is running."""

from __future__ import annotations

import contextvars
import threading
import time
from collections.abc import Callable
from typing import Any

from ._cluster import Cluster
from ._redact import Identity


class Call:
    """A call that a worker is running. It is safe to use from any thread."""

    def __init__(self, message: dict[str, Any], nested: Callable[[str], Cluster]) -> None:
        self._message, self._nested = message, nested
        timeout_ms = message.get("timeout_ms")
        self._deadline = None if timeout_ms is None else time.monotonic() + timeout_ms / 1000
        self._canceled = False
        self._until_canceled = threading.Lock()  # much cheaper to create than an Event
        self._until_canceled.acquire()

    @property
    def function(self) -> str:
        """The name under which the function was called."""
        return str(self._message["command"])

    @property
    def headers(self) -> dict[str, str]:
        """The headers of the request, including tracestate."""
        return self._message.get("headers") or {}

    @property
    def sender(self) -> str:
        """The calling service: the node that made the call, or at which a client made it.

        It is "" if that is the worker's own node, or one that is unidentified, so never grant anything to "".
        """
        return str(self._message.get("sender", ""))

    @property
    def traceparent(self) -> str | None:
        """The W3C trace context that is the parent of the function's spans, or None outside a trace."""
        return self._message.get("traceparent")

    @property
    def timeout(self) -> float | None:
        """The seconds left until the caller's deadline, or None if there is no deadline."""
        return None if self._deadline is None else max(self._deadline - time.monotonic(), 0.0)

    @property
    def canceled(self) -> bool:
        """Whether the caller has stopped waiting: it canceled, timed out, or the connection was lost."""
        return self._canceled

    def wait_canceled(self, timeout: float | None = None) -> bool:
        """Blocks until the call is canceled or timeout seconds have passed, and returns canceled."""
        if self._until_canceled.acquire(timeout=-1 if timeout is None else max(timeout, 0)):
            self._until_canceled.release()
        return self._canceled

    def _cancel(self) -> None:
        if not self._canceled:
            self._canceled = True
            self._until_canceled.release()


current: contextvars.ContextVar[Call] = contextvars.ContextVar("mpreg call")


def current_call() -> Call:
    """Returns the call that the surrounding function is running. It raises LookupError outside a function."""
    try:
        return current.get()
    except LookupError:
        raise LookupError("no call is running here; start a thread with contextvars.copy_context().run") from None


def caller() -> dict[str, Any]:
    """Returns the name and claims of the function's caller, or an empty dict if it is anonymous."""
    message = current_call()._message
    identity = message.get("caller") or {}
    if identity and not isinstance(identity, Identity):
        identity = Identity(identity)
        message["caller"] = identity
    return identity


def locs() -> tuple[str, ...]:
    """Returns the locs of the registration that was called."""
    return tuple(current_call()._message.get("offer_locs", ()))


def shard() -> str:
    """Returns the loc that this call of a fan-out is for, or "" in any other call."""
    return str(current_call()._message.get("shard", ""))


def cluster() -> Cluster:
    """Returns a client that calls on behalf of the function's caller. In a thread, use cluster().blocking()."""
    call = current_call()
    return call._nested(call._message["u"])
