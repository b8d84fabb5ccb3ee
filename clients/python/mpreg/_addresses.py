"""Opens a TCP connection to the first of a host's addresses that responds."""

from __future__ import annotations

import asyncio
import ipaddress
import itertools
import socket
from collections.abc import Sequence
from typing import Any

from . import _order

STAGGER = 0.25  # seconds until the next address or URL is dialed as well

Address = tuple[int, Any]  # the family and the socket address


async def open_socket(host: str, port: int, *, shuffle: bool) -> socket.socket:
    """Returns a connected socket, or raises OSError. With shuffle, each family's addresses are tried in random order.

    asyncio can race addresses too, but only in the resolver's order, which all clients share.
    """
    untried = await _resolve(host, port, shuffle)
    attempts: set[asyncio.Task[socket.socket]] = set()
    errors: list[OSError] = []
    try:
        while untried or attempts:
            if untried:
                attempts.add(asyncio.create_task(_connect(untried.pop(0))))
            timeout = STAGGER if untried else None
            done, _ = await asyncio.wait(attempts, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
            for attempt in done:
                attempts.remove(attempt)
                try:
                    return attempt.result()
                except OSError as error:
                    errors.append(error)
    finally:
        for attempt in attempts:
            attempt.cancel()
            attempt.add_done_callback(_discard)
    raise errors[0] if len(errors) == 1 else OSError(", ".join(map(str, errors)) or f"no addresses for {host}")


async def _resolve(host: str, port: int, shuffle: bool) -> list[Address]:
    """Returns the addresses with alternating families, because all of one family may be unreachable."""
    found: Sequence[tuple[int, int, int, str, Any]]
    if _is_address(host):  # this cannot block, so it need not wait for a thread
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    else:
        found = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    families: dict[int, list[Address]] = {}
    for family, _, _, _, address in found:
        families.setdefault(family, []).append((family, address))
    if shuffle:
        for addresses in families.values():
            _order.shuffle(addresses)
    return [address for row in itertools.zip_longest(*families.values()) for address in row if address is not None]


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


async def _connect(address: Address) -> socket.socket:
    family, peer = address
    sock = socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)  # asyncio sets TCP_NODELAY only with this
    try:
        sock.setblocking(False)
        await asyncio.get_running_loop().sock_connect(sock, peer)
    except BaseException:
        sock.close()
        raise
    return sock


def _discard(attempt: asyncio.Task[socket.socket]) -> None:
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().close()
