"""Connects to the first of several URLs that responds."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import re
import ssl

from websockets.exceptions import InvalidURI
from websockets.uri import parse_uri

from . import _token
from ._addresses import STAGGER
from ._connection import CBOR_SUBPROTOCOL, Connection, Message, MessageHandler, State
from ._errors import INVALID_ARGUMENT, UNAVAILABLE, Error, describe, not_executed
from ._order import URLOrder, shuffle
from ._settings import Settings, TLSFiles
from ._transport import open_websocket
from ._values import cbor_available

REDIAL_DELAY = 0.5  # seconds until a URL that failed is dialed again, while another one has not responded
_UNKNOWN_ISSUER = (18, 19, 20, 21)  # OpenSSL's verification errors
# The second form is a password with an unescaped delimiter, which shows in a colon that no port follows.
_USER_INFO = re.compile(r"^([\w+]+:/+)?(?:[^/?#]*|[^/?#:\[]*:(?!\d*[/?#]).*)@")


class Dialer:
    """Opens authenticated connections. Several event loops may share it."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._order = URLOrder(len(settings.urls))
        self.home = ""  # from the last node that has named one; only nodes know what it means
        self._system_tls: ssl.SSLContext | None = None

    async def connect(self, on_message: MessageHandler | None = None, *, failover: bool = True) -> Connection:
        """Returns a connection, or raises Error once every URL has failed. Only UNAVAILABLE is worth a retry.

        With failover, the URL that connected last is tried last instead of first.
        """
        return await self._connect(self._order.next(failover=failover), on_message, "")

    async def connect_elsewhere(self, on_message: MessageHandler, condition: str) -> Connection:
        """Is like connect, for a worker whose node is stopping. Nodes that do not meet the condition decline."""
        return await self._connect(self._order.next(failover=True), on_message, condition)

    async def move(self, current: Connection, move: Message) -> Connection | None:
        """Returns a connection to a node that meets the condition of a move message, if it finds one."""
        dials, urls = move.get("dials", 0), self.settings.urls
        others = [index for index, url in enumerate(urls) if redact(url) != current.url]
        shuffle(others)
        for index in others[:dials] or [0] * dials:  # a sole URL may lead to another node each time
            if current.state is not State.OPEN:
                break
            with contextlib.suppress(Error):
                return await self._connect([index], None, move["condition"])
        return None

    async def _connect(self, order: list[int], on_message: MessageHandler | None, condition: str) -> Connection:
        token = self.settings.token
        credential = None if token is None else await _token.fetch(token)
        winner, connection = await _Round(self, credential, on_message, condition).run(order)
        self._order.connected(order[: order.index(winner) + 1])
        if credential is not None and callable(token):
            connection.login = _token.Login(connection, token, credential)
        return connection

    async def open(
        self, index: int, credential: _token.Credential | None, handler: MessageHandler | None, condition: str
    ) -> Connection:
        """Connects to one URL, without a time limit."""
        settings = self.settings
        url = settings.urls[index]
        try:
            uri = parse_uri(url)
        except (InvalidURI, ValueError):  # their text would include any password
            raise not_executed(INVALID_ARGUMENT, "invalid URL; expected ws://host:port or wss://host:port") from None
        if settings.ssl and not uri.secure:
            raise not_executed(INVALID_ARGUMENT, "ssl= requires a wss:// URL")
        if credential and settings.tls_files != TLSFiles() and not uri.secure and not _is_local(uri.host):
            message = "this URL would send the token unencrypted; use wss://, or remove the TLS settings"
            raise not_executed(INVALID_ARGUMENT, message)
        subprotocols = [CBOR_SUBPROTOCOL, "mpreg"] if cbor_available() else ["mpreg"]
        if handler is None or condition:  # a worker moves only when its node stops
            subprotocols.append(f"mpreg.move.{len(settings.urls)}.{self.home}.{condition}")
        websocket = await open_websocket(
            url,
            self._tls,
            subprotocols,
            settings.max_message_bytes,
            shuffle=self._order.has_connected,
            has_token=credential is not None,
        )
        connection = Connection(websocket, redact(url), settings, handler)
        if credential is not None:
            try:
                await _token.present(connection, credential)
            except BaseException:
                _discard(connection)
                raise
        return connection

    def _tls(self) -> ssl.SSLContext:
        if self.settings.ssl and self.settings.ssl is not True:
            return self.settings.ssl
        if self.settings.tls_files != TLSFiles():
            return self.settings.tls_files.load()
        if self._system_tls is None:  # loading the system's CAs is slow
            self._system_tls = ssl.create_default_context()
        return self._system_tls


class _Round:
    """One attempt to connect, in which a URL that hangs does not delay the others."""

    def __init__(
        self, dialer: Dialer, credential: _token.Credential | None, handler: MessageHandler | None, condition: str
    ) -> None:
        self._dialer = dialer
        self._credential = credential
        self._handler = handler
        self._condition = condition
        self._urls = dialer.settings.urls
        self._failures: dict[int, Error] = {}
        self._connected: list[tuple[int, Connection]] = []
        self._changed = asyncio.Event()

    async def run(self, order: list[int]) -> tuple[int, Connection]:
        """Returns the first connection that opens, and the index of its URL."""
        tasks = []
        try:
            for index in order:
                tasks.append(asyncio.create_task(self._dial(index)))
                await self._wait(STAGGER)
                if self._connected:
                    break
            while not self._connected and len(self._failures) < len(order):
                await self._wait(None)
            if self._connected:
                return self._connected.pop(0)
            raise self._error()
        finally:
            for task in tasks:
                task.cancel()
            for _, connection in self._connected:
                _discard(connection)

    async def _wait(self, timeout: float | None) -> None:
        timer = None if timeout is None else asyncio.get_running_loop().call_later(timeout, self._changed.set)
        await self._changed.wait()
        self._changed.clear()
        if timer is not None:
            timer.cancel()

    async def _dial(self, index: int) -> None:
        while True:
            try:
                self._connected.append((index, await self._open(index)))
                return
            except Exception as failure:
                error = self._failures[index] = _dial_error(self._urls[index], failure)
            finally:
                self._changed.set()
            if error.code != UNAVAILABLE:
                return
            await asyncio.sleep(REDIAL_DELAY)

    async def _open(self, index: int) -> Connection:
        # Before Python 3.12, asyncio.wait_for can swallow a cancellation or lose the result.
        timeout = self._dialer.settings.connect_timeout
        task = asyncio.create_task(self._dialer.open(index, self._credential, self._handler, self._condition))
        try:
            await asyncio.wait([task], timeout=timeout)
        except asyncio.CancelledError:
            if not task.cancel() and not task.cancelled() and task.exception() is None:
                _discard(task.result())
            raise
        if task.cancel():
            raise TimeoutError(f"no response within {timeout:g} s")
        if (connection := task.result()).state is not State.OPEN:
            _discard(connection)
            raise ConnectionError("the connection ended right after it opened")
        return connection

    def _error(self) -> Error:
        """Combines the failures. A rejection keeps its code, so that a bad token differs from an outage."""
        failures = [self._failures[index] for index in sorted(self._failures)]
        valid = [error for error in failures if error.code != INVALID_ARGUMENT] or failures
        chosen = next((error for error in valid if error.code != UNAVAILABLE), valid[-1])
        error = Error(chosen.code, "; ".join(error.message for error in failures), chosen.details)
        error.__cause__ = chosen.__cause__
        return error


def _is_local(host: str) -> bool:
    """Reports whether host is surely this machine. A resolver may send a name below localhost elsewhere."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _discard(connection: Connection) -> None:
    connection.close(None)
    connection.abort("not needed")


def _dial_error(url: str, failure: Exception) -> Error:
    prefix = f"cannot connect to {redact(url)}: "
    if isinstance(failure, Error):
        return Error(failure.code, prefix + failure.message, failure.details | {"executed": "no"})
    reason = describe(failure)
    if isinstance(failure, ssl.SSLCertVerificationError) and failure.verify_code in _UNKNOWN_ISSUER:
        reason = (
            f"{failure.verify_message}; to trust a private CA, set SSL_CERT_FILE, pass ssl=,"
            " or set MPREG_TLS_CA together with MPREG_URL"
        )
    error = not_executed(UNAVAILABLE, prefix + reason)
    error.__cause__ = failure
    return error


def redact(url: str) -> str:
    """Returns a URL without the user information and the query, which may hold secrets."""
    return _USER_INFO.sub(r"\1", url).partition("?")[0]
