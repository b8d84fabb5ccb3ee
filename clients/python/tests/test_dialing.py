"""URLs, proxies, tokens and the environment."""

import asyncio
import base64
import contextlib
import itertools
import json
import os
import pathlib
import ssl
import tempfile
import time
from unittest import mock

from websockets.uri import parse_uri

import mpreg
from mpreg import _addresses, _connection, _dialer, _settings, _token, _transport
from tests.fakenode import PATIENCE, AsyncCase, echo, ignore


def accepting(*tokens):
    """Returns a handler that requires one of these tokens."""

    def handle(peer, message):
        if message["role"] == "auth" and message["token"] in tokens:
            peer.token = message["token"]
        if message.get("token", getattr(peer, "token", None)) in tokens:
            echo(peer, message)
        else:
            peer.fail(message, mpreg.UNAUTHENTICATED, executed="no")

    return handle


class DialTest(AsyncCase):
    async def test_hanging_and_dead_urls_are_skipped(self):
        hanging, node = self.node(), self.node()
        hanging.awake.clear()
        cluster = self.cluster(f"{hanging.url}, {self.dead_url()},", "nonsense", node, connect_timeout=10 * PATIENCE)
        with mock.patch.object(_dialer, "STAGGER", _addresses.STAGGER):
            self.assertEqual(await cluster.options(timeout=PATIENCE).call("f", 1), 1)

    async def test_failed_url_is_redialed_while_another_hangs(self):
        node, hanging = self.node(), self.node()
        node.reject = lambda _: "503 Unavailable" if len(node.peers) == 1 else ""
        hanging.awake.clear()
        self.assertEqual(await self.cluster(node, hanging, connect_timeout=PATIENCE).call("f", 1), 1)

    async def test_connect_timeout_covers_handshake_and_authentication(self):
        frozen, silent = self.node(), self.node(ignore)
        frozen.awake.clear()
        for node in frozen, silent:
            error = await self.fails(self.cluster(node, token="t", connect_timeout=0.1).call("f"), 1012, "no")
            self.assertIn("no response within 0.1 s", error.message)
        for peer in silent.peers:
            await self.ended(peer)

    async def test_each_call_dials_again_after_a_failure(self):
        node = self.node()
        node.reject = lambda _: "503 Unavailable"
        cluster = self.cluster(node)
        self.assertIn("HTTP 503", (await self.fails(cluster.call("f"), mpreg.UNAVAILABLE, "no")).message)
        node.reject = lambda _: ""
        self.assertEqual(await cluster.call("f", 1), 1)

    async def test_waiting_call_reports_why_it_could_not_connect(self):
        url = self.dead_url()
        cluster = self.cluster(url.replace("//", "//ann:secret@") + "/?key=secret")
        await self.fails(cluster.call("f"), mpreg.UNAVAILABLE, "no")
        error = await self.fails(cluster.options(wait=True, timeout=0.2).call("f"), mpreg.DEADLINE_EXCEEDED, "no")
        self.assertIn(f"cannot connect to {url}/: ", error.message)
        self.assertNotIn("secret", error.message)

    async def test_close_ends_a_dial(self):
        node = self.node(ignore)
        cluster = self.cluster(node, token="t")
        call = asyncio.create_task(cluster.call("f"))
        peer, _ = await node.next("auth")
        await cluster.close()
        await self.fails(call, mpreg.UNAVAILABLE, "no")
        await self.ended(peer)

    async def test_invalid_settings(self):
        for url in "", "127.0.0.1:1", "http://127.0.0.1:1", "ws://127.0.0.1:port":
            await self.fails(self.cluster(url).options(wait=True).call("f"), mpreg.INVALID_ARGUMENT, "no")
        node = self.node()
        await self.fails(self.cluster(node, ssl=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)).call("f"), 1006, "no")
        self.assertEqual(node.peers, [])
        self.assertRaises(TypeError, mpreg.Cluster, [node.url])
        self.assertRaises(TypeError, mpreg.Cluster, node.url, token=b"t")
        self.assertRaises(TypeError, mpreg.Cluster, node.url, tokens="t")
        self.assertRaises(ValueError, mpreg.Cluster, node.url, ping_interval=0)

    async def test_attachments_are_offered_first(self):
        node = self.node()
        with mock.patch.object(_dialer, "cbor_available", return_value=True):
            await self.cluster(node).call("f", 1)
        self.assertIn("Sec-WebSocket-Protocol: mpreg.cbor, mpreg, ", node.peers[0].head)

    async def test_redirect(self):
        old, new = self.node(), self.node()
        old.reject = lambda _: f"307 Temporary Redirect\r\nLocation: {new.url}/rpc"
        self.assertEqual(await self.cluster(old).call("f", 1), 1)
        self.assertIn("GET /rpc ", new.peers[0].head)

    async def test_token_follows_no_redirect(self):
        old, new = self.node(), self.node()
        for location, token in itertools.product((new.url, "/rpc"), ("secret", lambda: "secret")):
            old.reject = lambda _, location=location: f"302 Found\r\nlocation: {location}"
            error = await self.fails(self.cluster(old, token=token).call("f"), mpreg.UNAVAILABLE, "no")
            self.assertIn("HTTP 302; a client with a token follows no redirect", error.message)
        self.assertEqual((len(old.peers), new.peers), (4, []))

    async def test_status_of_a_rejection_does_not_depend_on_its_body(self):
        async def reject(reader, writer):
            await reader.readuntil(b"\r\n\r\n")
            for i in range(0, len(response), 7):
                writer.write(response[i : i + 7])
                await asyncio.sleep(0)
            with contextlib.suppress(OSError):
                await reader.read()  # the body never ends
            writer.close()

        async with await asyncio.start_server(reject, "127.0.0.1", 0) as server:
            url = f"ws://127.0.0.1:{server.sockets[0].getsockname()[1]}"
            proxy = "that any proxy forwards the headers Upgrade and Connection"
            for response, want in [  # noqa: B007 - reject reads it
                (b"HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\nno", "only its own machine; see its log"),
                (b"HTTP/1.1 502 \r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno", "with HTTP 502"),
                (b"HTTP/1.1 503\r\nContent-Length: 99999999\r\n\r\n", "with HTTP 503"),
                (b"HTTP/1.0 404 Not Found\n\n", "with HTTP 404"),
                (b"HTTP/1.1 200 OK\r\n\r\n<html>", f"with HTTP 200; check the URL's path, and {proxy}"),
                (b"HTTP/1.0 400 Bad Request\r\n\r\n", "with HTTP 400; if the node uses TLS, use wss://"),
                (b"\x15\x03\x03", "no valid response to the websocket handshake; if the node uses TLS, use wss://"),
            ]:
                error = await self.fails(self.cluster(url).call("f"), mpreg.UNAVAILABLE, "no")
                self.assertTrue(error.message.endswith(want), error.message)

    async def test_message_limit_may_be_a_float(self):
        text = "x" * 500_000
        for limit in 1e6, float("inf"):
            self.assertEqual(await self.cluster(self.node(), max_message_bytes=limit).call("f", text), text)

    async def test_proxy_is_used_except_for_loopback(self):
        proxy, node = self.node(), self.node()
        with (
            mock.patch.dict(os.environ, {"http_proxy": f"http://ann:p%40ss@127.0.0.1:{proxy.port}"}, clear=True),
            mock.patch.object(_transport, "_USE_PROXIES", True),
        ):
            await self.cluster(node).call("f")
            self.assertEqual(proxy.peers, [])
            with mock.patch.object(_transport, "_is_loopback", return_value=False):
                await self.cluster(node).call("f")
            self.assertIn(f"tunnel to 127.0.0.1:{node.port} ", proxy.peers[0].head)
            self.assertIn("Proxy-Authorization: Basic " + base64.b64encode(b"ann:p@ss").decode(), proxy.peers[0].head)
            hosts = "localhost", "a.localhost", "127.0.0.2", "[::1]", "node.example"
            proxied = [host for host in hosts if _transport.proxy_for(parse_uri(f"ws://{host}:1"))]
            self.assertEqual(proxied, ["node.example"])


class TokenTest(AsyncCase):
    async def test_rejection_keeps_its_code(self):
        cluster = self.cluster(self.dead_url(), self.node(accepting("right")), token="wrong")
        await self.fails(cluster.options(wait=True).call("f"), mpreg.UNAUTHENTICATED, "no")

    async def test_renewed_once_after_a_rejection(self):
        node, tokens = self.node(accepting("0")), map(str, itertools.count())

        async def token():
            return next(tokens)

        cluster = self.cluster(node, token=token)
        await cluster.call("f")
        node.handler = accepting("1")
        self.assertEqual(await asyncio.gather(*(cluster.call("f", i) for i in range(20))), list(range(20)))
        self.assertEqual(([m["token"] for m in node.received("auth")], len(node.peers)), (["0", "1"], 1))
        node.handler = accepting()
        with self.assertLogs("mpreg"):
            await self.fails(cluster.call("f"), mpreg.UNAUTHENTICATED, "no")

    async def test_rejection_of_a_nested_call_is_not_retried(self):
        node = self.node()
        cluster = self.cluster(node, token=lambda: "t")
        await cluster.call("f")
        node.handler = lambda peer, m: peer.fail(m, mpreg.UNAUTHENTICATED, executed="yes", command="f")
        await self.fails(cluster.call("f"), mpreg.UNAUTHENTICATED, "yes")
        self.assertEqual([m["role"] for m in node.log], ["auth", "rpc", "rpc"])

    async def test_renewed_before_expiry(self):
        node, tokens = self.node(), iter([("first", 0.02), "second"])
        with mock.patch.object(_token, "MIN_RENEW_INTERVAL", 0):
            await self.cluster(node, token=lambda: next(tokens)).call("f")
        while len(node.received("auth")) < 2:
            await node.next("auth")
        self.assertEqual(([m["token"] for m in node.received("auth")], len(node.peers)), (["first", "second"], 1))

    async def renewals(self, lifetime, outage):
        """Returns when a client asks for tokens until it has a third, on a clock that jumps to each renewal."""
        now, asked = 0.0, []

        def token():
            asked.append(now)
            if outage[0] <= now < outage[1]:
                raise OSError("the provider is down")
            return "t", lifetime

        connection = mock.Mock(state=_connection.State.OPEN)
        with mock.patch.multiple(_token, time=mock.Mock(time=lambda: now), present=mock.AsyncMock(), log=mock.Mock()):
            login = _token.Login(connection, token, await _token.fetch(token))
            while login.renewals < 2:
                now += connection.loop.call_later.call_args.args[0]
                await login._renew()
        return asked

    async def test_backoff_does_not_outlast_the_token(self):
        self.assertEqual(await self.renewals(60, (0, 0)), [0, 30, 60])
        self.assertEqual(await self.renewals(60, (30, 32)), [0, 30, 31, 33, 63])
        self.assertLess((await self.renewals(60, (30, 59)))[-2], 60)
        self.assertLess((await self.renewals(60, (60, 89)))[-1], 90)  # of a renewed token

    async def test_backoff_grows_again_after_the_expiry(self):
        *_, earlier, later, _ = await self.renewals(60, (30, 300))
        self.assertEqual(later - earlier, _token.RENEW_INTERVAL)

    async def test_expiry_of_a_jwt(self):
        expiry = int(time.time()) + 1000
        claims = base64.urlsafe_b64encode(json.dumps({"exp": expiry}).encode()).decode().rstrip("=")
        self.assertEqual((await _token.fetch(lambda: f"e30.{claims}.sig")).expires_at, expiry)
        self.assertEqual((await _token.fetch(lambda: "a.b.c")).renew_in(), _token.RENEW_INTERVAL)

    async def test_failing_callbacks(self):
        node = self.node()
        error = await self.fails(self.cluster(node, token=lambda: 1 / 0).call("f"), mpreg.UNAVAILABLE, "no")
        self.assertIsInstance(error.__cause__, ZeroDivisionError)
        await self.fails(self.cluster(node, token=lambda: None).call("f"), mpreg.INVALID_ARGUMENT, "no")

        async def canceled():
            raise asyncio.CancelledError

        await self.fails(self.cluster(node, token=canceled).call("f"), mpreg.UNAVAILABLE, "no")


class EnvironmentTest(AsyncCase):
    def setUp(self):
        super().setUp()
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(mock.patch.dict(os.environ, clear=True))
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.callback(os.chdir, os.getcwd())
        os.chdir(self.directory)

    def write(self, name, text, encoding="utf-8"):
        (self.directory / name).write_text(text, encoding)

    async def test_dotenv_and_rotated_token_file(self):
        node = self.node(accepting("one"))
        self.write(".env", f"MPREG_URL={self.dead_url()},{node.url}\nMPREG_TOKEN_FILE=token\n", "utf-16")
        self.write("token", "# the cluster's\n\n one \ntwo\n")
        cluster = self.cluster()
        os.chdir("/")
        await cluster.call("f")
        self.write("token", "two\n")
        node.handler = accepting("two")
        self.assertEqual(await cluster.call("f", 1), 1)

    async def test_precedence(self):
        node = self.node()
        self.write(".env", f"MPREG_URL={self.dead_url()}\nMPREG_TOKEN=file\nMPREG_TOKEN_FILE=absent\n")
        os.environ["MPREG_URL"] = node.url
        await self.cluster().call("f")
        os.environ["MPREG_TOKEN"] = "variable\n"
        await self.cluster().call("f")
        await self.cluster(token="argument").call("f")
        await self.cluster(node).call("f")  # an explicit URL gets no token from the environment
        self.assertEqual([m["token"] for m in node.received("auth")], ["file", "variable", "argument"])

    async def test_unusable_files(self):
        url = self.dead_url().replace("ws:", "wss:")
        for name in "MPREG_TOKEN_FILE", "MPREG_TLS_CA", "MPREG_TLS_CERT", "MPREG_TLS_KEY":
            self.write(".env", f"MPREG_URL={url}\n{name}=absent\n")
            self.assertIn(name, (await self.fails(self.cluster().call("f"), mpreg.INVALID_ARGUMENT, "no")).message)
        self.write(".env", 'MPREG_TOKEN="unterminated\n')
        self.assertRaisesRegex(mpreg.Error, "MPREG_TOKEN in .env", mpreg.Cluster)
        (self.directory / ".env").write_bytes(b"A=1\n" + "MPREG_TOKEN=t\n".encode("utf-16-le"))
        os.environ["MPREG_URL"] = url
        self.assertRaisesRegex(mpreg.Error, "cannot read .env: line 2 has a NUL byte", mpreg.Cluster)

    def test_tls_files_in_utf16(self):
        for name in "ca", "cert", "key":
            self.write(name, f"{name}\n", "utf-16")
        seen = []

        def load(*paths, cafile=None, password=None):
            seen.extend((path, path.read_text()) for path in paths or [cafile])
            return mock.Mock(load_cert_chain=load)

        with mock.patch.object(_settings, "create_default_context", load):
            _settings.TLSFiles(*(self.directory / name for name in ("ca", "cert", "key"))).load()
        self.assertEqual([text for _, text in seen], ["ca\n", "cert\n", "key\n"])
        self.assertFalse(any(path.exists() for path, _ in seen))

    async def test_tls_settings_keep_the_token_off_plain_urls(self):
        node = self.node()
        remote = node.url.replace("127.0.0.1", "0.0.0.0")  # not loopback, but it leads to this machine
        for name in "MPREG_CA", "MPREG_TLS_CA", "MPREG_TLS_CERT":
            self.write(".env", f"MPREG_URL={remote}\nMPREG_TOKEN=secret\n{name}=unused.pem\n")
            error = await self.fails(self.cluster().call("f"), mpreg.INVALID_ARGUMENT, "no")
            self.assertIn("use wss://", error.message)
        self.assertEqual(node.log, [])
        os.environ["MPREG_URL"] = f"{remote},{node.url}"
        await self.cluster().call("f")
        self.assertEqual(len(node.received("auth")), 1)
