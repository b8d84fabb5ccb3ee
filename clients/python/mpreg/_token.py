"""Presents a token to a node, and renews it while the connection lasts."""

from __future__ import annotations

import asyncio
import base64
import dataclasses
import inspect
import json
import math
import time

from ._connection import Connection, State
from ._errors import CANCELED, INVALID_ARGUMENT, UNAVAILABLE, Error, describe, from_wire, log, not_executed
from ._loops import in_daemon_thread
from ._settings import TokenSource
from ._values import encode

CALLBACK_TIMEOUT = 30.0  # seconds
RENEW_INTERVAL = 60.0  # seconds between renewals of a token whose expiry is unknown
MIN_RENEW_INTERVAL = 0.5  # for a callback that returns the same token until it expires
EXPIRY_GRACE = 10.0  # seconds for which a node keeps the connection of an expired token


@dataclasses.dataclass(frozen=True)
class Credential:
    """A token, and the Unix time at which it expires."""

    token: str = dataclasses.field(repr=False)
    expires_at: float = math.inf

    def renew_in(self) -> float:
        """Returns the seconds until the token should be renewed."""
        left = self.expires_at - time.time()
        if not -EXPIRY_GRACE < left < math.inf:  # unknown, or this machine's clock is wrong
            return RENEW_INTERVAL
        return max(left / 2, MIN_RENEW_INTERVAL)


async def fetch(source: str | TokenSource) -> Credential:
    """Returns the current token, or raises Error."""
    if isinstance(source, str):
        return Credential(source.rstrip("\r\n"))
    try:
        result = await asyncio.wait_for(_call(source), CALLBACK_TIMEOUT)
    except Error as error:
        raise not_executed(error.code, error.message) from error
    except Exception as failure:  # an identity provider may recover, so this is worth a retry
        raise not_executed(UNAVAILABLE, f"the token callback failed: {describe(failure)}") from failure
    match result:
        case str(token):
            return Credential(token.rstrip("\r\n"), _jwt_expiry(token))
        case (str(token), int(seconds) | float(seconds)):
            return Credential(token.rstrip("\r\n"), time.time() + seconds)
    message = f"the token callback returned {type(result).__name__}; expected a string, or a string and seconds"
    raise not_executed(INVALID_ARGUMENT, message)


async def _call(source: TokenSource) -> object:
    result = await in_daemon_thread(source)  # a synchronous callback may block on the network
    return await result if inspect.isawaitable(result) else result


def _jwt_expiry(token: str) -> float:
    try:
        _, claims, _ = token.split(".")
        return float(json.loads(base64.urlsafe_b64decode(claims + "=="))["exp"])
    except (ValueError, KeyError, TypeError, OverflowError):
        return math.inf


async def present(connection: Connection, credential: Credential) -> None:
    """Authenticates a connection, or raises Error."""
    u = connection.next_id()
    pending = connection.request(u, encode({"role": "auth", "u": u, "token": credential.token}))
    try:
        response = await pending.response
    finally:
        connection.fail(pending, CANCELED, "authentication was canceled")
    if error := response.get("error"):
        raise from_wire(error)


class Login:
    """Keeps a connection authenticated with the tokens of a callback."""

    def __init__(self, connection: Connection, source: TokenSource, first: Credential) -> None:
        self.renewals = 0  # successful ones
        self._connection = connection
        self._source = source
        self._credential = first
        self._backoff = MIN_RENEW_INTERVAL
        self._renewing: asyncio.Task[None] | None = None
        self._timer = connection.loop.call_later(first.renew_in(), self.renew)
        connection.closed.add_done_callback(lambda _: self._timer.cancel())

    def renew(self) -> asyncio.Task[None]:
        """Starts a renewal unless one is running, and returns its task, which does not raise."""
        if self._renewing is None or self._renewing.done():
            self._timer.cancel()
            self._renewing = self._connection.spawn(self._renew())
        return self._renewing

    async def _renew(self) -> None:
        try:
            credential = await fetch(self._source)
            await present(self._connection, credential)
        except Error as error:
            # The provider may be back before the current token expires, so the backoff must not outlast that token.
            delay = self._backoff = min(2 * self._backoff, RENEW_INTERVAL, self._credential.renew_in())
            if self._connection.state is State.OPEN:
                log.warning("cannot renew the token for %s: %s", self._connection.url, error.message)
        else:
            self.renewals += 1
            self._credential = credential
            delay, self._backoff = credential.renew_in(), MIN_RENEW_INTERVAL
        if self._connection.state in (State.OPEN, State.DRAINING):
            self._timer = self._connection.loop.call_later(delay, self.renew)
