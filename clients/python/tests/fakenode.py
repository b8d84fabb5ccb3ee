"""A scripted node for tests of faults. It runs in threads, so it also works while the client's loop is blocked."""

import asyncio
import base64
import contextlib
import hashlib
import json
import queue
import socket
import struct
import threading
import unittest
from unittest import mock

import mpreg
from mpreg import _connection, _dialer

PATIENCE = 60  # seconds; reached only if a test fails
TEXT, CLOSE, PING, PONG = 1, 8, 9, 10


def echo(peer, message):
    """Accepts any token, and returns the first argument of each command."""
    if message["role"] == "auth":
        peer.respond(message, {})
    elif message["role"] == "rpc":
        peer.respond(message, {c["name"]: (c["args"] or [None])[0] for c in message["cmds"]})


def ignore(peer, message):
    """Leaves the response to the test."""


def failing(code, **details):
    """Returns a handler that fails every request."""
    return lambda peer, message: message["role"] == "rpc" and peer.fail(message, code, **details)


def draining(peer, message):
    """Rejects requests as a draining node does."""
    failing(mpreg.UNAVAILABLE, executed="no")(peer, message)


def resetting(peer, message):
    """Drops the connection after it has received a message."""
    peer.reset()


def freezing(peer, message):
    """Stops reading after one message."""
    peer.node.handler = ignore
    peer.node.awake.clear()


class Peer:
    """The node's end of one connection."""

    def __init__(self, node, sock):
        self.node, self.sock, self.file = node, sock, sock.makefile("rb")
        self.head = ""
        self.close_code = None
        self.ended = threading.Event()
        self._writing = threading.Lock()

    def send(self, message):
        self.send_frame(TEXT, json.dumps(message).encode())

    def send_frame(self, opcode, data, fin=True):
        size = bytes([len(data)]) if len(data) < 126 else struct.pack("!BQ", 127, len(data))
        with self._writing, contextlib.suppress(OSError):
            self.sock.sendall(bytes([fin << 7 | opcode]) + size + data)

    def respond(self, request, results, **fields):
        self.send({"role": "rpc-response", "u": request["u"], "r": results, "error": None, **fields})

    def fail(self, request, code, **details):
        self.respond(request, None, error={"code": code, "message": "scripted", "details": details})

    def item(self, request, item):
        self.send({"role": "rpc-item", "u": request["u"], "item": item})

    def close(self, code, reason):
        self.send_frame(CLOSE, struct.pack("!H", code) + reason.encode())

    def reset(self):
        with contextlib.suppress(OSError):
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.sock.shutdown(socket.SHUT_RDWR)

    def serve(self):
        with contextlib.suppress(OSError, EOFError), self.sock, self.file:
            if self._handshake():
                self._read_messages()
        self.ended.set()

    def _handshake(self):
        while line := self.file.readline().decode().strip():
            self.head += line + "\n"
        if self.head.startswith("CONNECT "):  # the node is its own proxy
            self.sock.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            self.head = self.head.replace("CONNECT ", "tunnel to ")
            return self._handshake()
        self.node.awake.wait()
        if rejection := self.node.reject(self):
            self.sock.sendall(f"HTTP/1.1 {rejection}\r\nContent-Length: 0\r\n\r\n".encode())
            return False
        key = self.head.partition("Sec-WebSocket-Key: ")[2].partition("\n")[0]
        accept = base64.b64encode(hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest())
        self.sock.sendall(
            b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Accept: " + accept + b"\r\n\r\n"
        )
        return True

    def _read(self, size):
        data = self.file.read(size)
        self.node.awake.wait()
        if len(data) < size:
            raise EOFError
        return data

    def _read_messages(self):
        message = b""
        while True:
            first, size = self._read(2)
            size &= 127
            if size >= 126:
                size = int.from_bytes(self._read(2 if size == 126 else 8), "big")
            mask = (self._read(4) * (size // 4 + 1))[:size]
            data = (int.from_bytes(self._read(size), "big") ^ int.from_bytes(mask, "big")).to_bytes(size, "big")
            self.node.on_frame(self, first & 15)
            if first & 15 == PING:
                self.send_frame(PONG, data)
            elif first & 15 == CLOSE:
                self.close_code = int.from_bytes(data[:2], "big")
                self.send_frame(CLOSE, data)
                return
            elif first & 15 != PONG:
                message += data
                if first & 128:
                    self._deliver(message)
                    message = b""

    def _deliver(self, data):
        try:
            message = json.loads(data)
        except ValueError:
            message = {"role": "malformed"}
        handler = self.node.handler  # a test may replace it as soon as it sees the message
        self.node.log.append(message)
        self.node.inbox.put((self, message))
        handler(self, message)


class Node:
    """Listens on loopback, and passes each message to its handler."""

    def __init__(self, handler=echo):
        self.handler = handler
        self.reject = lambda peer: ""  # returns the status, and any headers, of a failed handshake
        self.on_frame = lambda peer, opcode: None
        self.awake = threading.Event()  # while it is clear, the node is frozen
        self.awake.set()
        self.peers, self.log, self.inbox = [], [], queue.SimpleQueue()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.port = self._listener.getsockname()[1]
        self.url = f"ws://127.0.0.1:{self.port}"
        self._stopped = False
        self._threads = [threading.Thread(target=self._accept, daemon=True)]
        self._threads[0].start()

    def _accept(self):
        with self._listener:
            while True:
                sock, _ = self._listener.accept()
                if self._stopped:
                    sock.close()
                    return
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.peers.append(peer := Peer(self, sock))
                self._threads.append(threading.Thread(target=peer.serve, daemon=True))
                self._threads[-1].start()

    def received(self, role="rpc"):
        """Returns the messages so far that have a role."""
        return [message for message in self.log if message["role"] == role]

    def wait_for(self, role="rpc"):
        """Returns the peer and the next message that has a role."""
        while True:
            peer, message = self.inbox.get(timeout=PATIENCE)
            if message["role"] == role:
                return peer, message

    async def next(self, role="rpc"):
        return await asyncio.to_thread(self.wait_for, role)

    def stop(self):
        if self._stopped:
            return
        self._stopped = True
        socket.create_connection(("127.0.0.1", self.port)).close()
        self._threads[0].join()
        for peer in self.peers:
            peer.reset()
        self.awake.set()
        for thread in self._threads:
            thread.join()


class WithNodes(unittest.TestCase):
    def setUp(self):
        # Tests rely on the order of URLs, so a node that is merely slow must not be skipped.
        in_order = mock.patch.object(_dialer, "STAGGER", PATIENCE)
        in_order.start()
        self.addCleanup(in_order.stop)

    def node(self, handler=echo):
        node = Node(handler)
        self.addCleanup(node.stop)
        return node

    def dead_url(self):
        """Returns a URL that refuses connections."""
        sock = socket.socket()
        self.addCleanup(sock.close)
        sock.bind(("127.0.0.1", 0))
        return f"ws://127.0.0.1:{sock.getsockname()[1]}"


class AsyncCase(WithNodes, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        loop = asyncio.get_running_loop()
        loop.set_debug(False)
        # A busy machine must not look like a blocked loop, which would change when requests are written.
        no_stall = mock.patch.object(_connection, "STALL", float("inf"))
        no_stall.start()
        self.addCleanup(no_stall.stop)
        unhandled = []
        loop.set_exception_handler(lambda _, context: unhandled.append(context))
        self.addCleanup(self.assertEqual, unhandled, [])

    def cluster(self, *nodes, **settings):
        cluster = mpreg.Cluster(*(getattr(node, "url", node) for node in nodes), **settings)
        self.addAsyncCleanup(cluster.close)
        return cluster

    async def fails(self, call, code, executed):
        with self.assertRaises(mpreg.Error) as caught:
            await asyncio.wait_for(call, PATIENCE)
        self.assertEqual((caught.exception.code, caught.exception.executed), (code, executed), caught.exception)
        return caught.exception

    async def ended(self, peer):
        self.assertTrue(await asyncio.to_thread(peer.ended.wait, PATIENCE))
