"""Opens the websocket for one URL: TCP, proxies, TLS and redirects."""

from __future__ import annotations

import asyncio
import base64
import importlib
import ipaddress
import socket
import ssl
import urllib.parse
import urllib.request
from collections.abc import Callable, Sequence
from typing import Any

import websockets.version
from websockets.uri import WebSocketURI, parse_uri

from ._addresses import open_socket
from ._handshake import Head
from ._websocket import WebSocket

MAX_REDIRECTS = 10
_MAX_PROXY_RESPONSE = 16 << 10

# Before version 15, websockets ignores the proxy variables, and programs that use such a version may rely on that.
_USE_PROXIES = int(websockets.version.version.partition(".")[0]) >= 15


async def open_websocket(
    url: str,
    tls: Callable[[], ssl.SSLContext],
    subprotocols: Sequence[str],
    max_size: int,
    *,
    shuffle: bool,
    has_token: bool,
) -> WebSocket:
    """Returns an open websocket, or raises OSError or one of the websockets package's exceptions.

    With shuffle, the host's addresses are tried in random order. A client that has a token follows no redirect,
    because the token is meant only for the URL that the program has named.
    """
    uri = parse_uri(url)
    for _ in range(MAX_REDIRECTS):
        websocket = WebSocket(uri, subprotocols, max_size)
        try:
            websocket.start(await _connect(websocket, uri, tls() if uri.secure else None, shuffle))
            reason = await websocket.handshake
        except BaseException:
            websocket.abort("canceled")
            raise
        if websocket.is_open:
            return websocket
        websocket.abort("handshake failed")
        location = websocket.head.redirect
        if location is None or has_token:
            raise ConnectionError(_handshake_failure(websocket.head, uri.secure, reason))
        url, was_secure = urllib.parse.urljoin(url, location), uri.secure
        uri = parse_uri(url)
        if was_secure and not uri.secure:
            raise ConnectionError("redirected from wss:// to ws://")
    raise ConnectionError(f"more than {MAX_REDIRECTS} redirects")


def _handshake_failure(head: Head, secure: bool, reason: str) -> str:
    tls_hint = "" if secure else "; if the node uses TLS, use wss://"
    if head.status is None:
        return f"no valid response to the websocket handshake{tls_hint}"
    if head.status == 101:
        return f"websocket handshake failed: {reason or 'the connection has ended'}"
    failure = f"websocket handshake failed with HTTP {head.status}"
    if head.redirect is not None:
        return f"{failure}; a client with a token follows no redirect, so give it the final URL"
    if head.status == 401 and secure:
        return f"{failure}; if the node requires a client certificate, set MPREG_TLS_CERT and MPREG_TLS_KEY, or ssl="
    if head.status == 403:
        return f"{failure}; if the node has no authentication, it serves only its own machine; see its log"
    if head.status in (200, 426):
        return f"{failure}; check the URL's path, and that any proxy forwards the headers Upgrade and Connection"
    return failure + tls_hint if head.status == 400 else failure  # 400 is how a TLS server rejects plain HTTP


async def _connect(
    websocket: WebSocket, uri: WebSocketURI, tls: ssl.SSLContext | None, shuffle: bool
) -> asyncio.BaseTransport:
    loop = asyncio.get_running_loop()
    proxy = proxy_for(uri) if _USE_PROXIES else None
    options: dict[str, Any] = {"ssl": tls, "server_hostname": uri.host} if tls else {}
    if proxy is None:
        options["sock"] = await open_socket(uri.host, uri.port, shuffle=shuffle)
    elif proxy.scheme.startswith("socks"):
        options["sock"] = await _socks_tunnel(proxy, uri)
    else:
        return await _http_tunnel(proxy, uri, websocket, tls)
    transport, _ = await loop.create_connection(lambda: websocket, **options)
    return transport


def proxy_for(uri: WebSocketURI) -> urllib.parse.SplitResult | None:
    """Returns the proxy that the environment selects. A proxy cannot reach this machine's loopback addresses."""
    if _is_loopback(uri.host) or urllib.request.proxy_bypass(f"{uri.host}:{uri.port}"):
        return None
    proxies = urllib.request.getproxies()
    for scheme in ("wss", "socks", "https") if uri.secure else ("ws", "socks", "https", "http"):
        if url := proxies.get(scheme):
            proxy = urllib.parse.urlsplit(url if "://" in url else f"http://{url}")
            return proxy._replace(scheme="socks5h") if (scheme, proxy.scheme) == ("socks", "http") else proxy
    return None


def _is_loopback(host: str) -> bool:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host.rstrip(".").rpartition(".")[2] == "localhost"
    return address.is_loopback or address.is_unspecified


async def _socks_tunnel(proxy: urllib.parse.SplitResult, uri: WebSocketURI) -> socket.socket:
    try:
        socks = importlib.import_module("python_socks.async_.asyncio")
    except ImportError:
        raise ConnectionError("a SOCKS proxy requires the package python-socks") from None
    url = proxy._replace(scheme=proxy.scheme.rstrip("ah")).geturl()
    client = socks.Proxy.from_url(url, rdns=proxy.scheme in ("socks4a", "socks5h"))
    tunnel: socket.socket = await client.connect(uri.host, uri.port)
    return tunnel


class _ProxyResponse(asyncio.Protocol):
    """Reads a proxy's response to CONNECT."""

    def __init__(self) -> None:
        self.head = b""
        self.complete = asyncio.Event()

    def data_received(self, data: bytes) -> None:
        self.head += data
        if b"\r\n\r\n" in self.head or len(self.head) > _MAX_PROXY_RESPONSE:
            self.complete.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self.complete.set()


async def _http_tunnel(
    proxy: urllib.parse.SplitResult, uri: WebSocketURI, websocket: WebSocket, tls: ssl.SSLContext | None
) -> asyncio.BaseTransport:
    loop = asyncio.get_running_loop()
    secure = proxy.scheme == "https"
    transport, response = await loop.create_connection(
        _ProxyResponse, proxy.hostname or "", proxy.port or (443 if secure else 80), ssl=secure or None
    )
    try:
        target = f"[{uri.host}]:{uri.port}" if ":" in uri.host else f"{uri.host}:{uri.port}"
        request = f"CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n"
        if proxy.username is not None:
            credentials = urllib.parse.unquote_to_bytes(f"{proxy.username}:{proxy.password or ''}")
            request += f"Proxy-Authorization: Basic {base64.b64encode(credentials).decode()}\r\n"
        transport.write(f"{request}\r\n".encode())
        await response.complete.wait()
        status = response.head.partition(b" ")[2][:3].decode("latin-1")
        if not status.startswith("2"):
            raise ConnectionError(f"proxy {proxy.hostname} rejected the connection (HTTP status: {status or 'none'})")
        if tls is None:
            transport.set_protocol(websocket)
            return transport
        secured = await loop.start_tls(transport, websocket, tls, server_hostname=uri.host)
        if secured is None:
            raise ConnectionError(f"proxy {proxy.hostname} closed the connection")
        return secured
    except BaseException:
        transport.abort()
        raise
