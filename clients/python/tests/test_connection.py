"""What was written may have run; deadlines, cancellation, keepalive and streams are enforced locally."""

import asyncio
import contextlib
import select
import time
from unittest import mock

import mpreg
from mpreg import _connection, _exchange, _window
from tests.fakenode import PATIENCE, PING, TEXT, AsyncCase, draining, echo, freezing, ignore, resetting

HUGE = "x" * (10 << 20)  # more than the kernel buffers


class LossTest(AsyncCase):
    async def test_written_request_is_not_resent(self):
        a, b = self.node(resetting), self.node()
        await self.fails(self.cluster(a, b).call("f"), mpreg.UNAVAILABLE, "maybe")
        self.assertEqual(b.received(), [])

    async def test_unwritten_requests_move_to_the_next_node(self):
        a, b = self.node(), self.node(lambda peer, message: peer.respond(message, {"f": message["cmds"][0]["args"][0]}))
        cluster = self.cluster(a, b)
        await cluster.call("f")
        a.awake.clear()
        written, partial, queued = (asyncio.create_task(cluster.call("f", *args)) for args in ([1], [2, HUGE], [3]))
        await asyncio.sleep(0)
        a.stop()
        await self.fails(written, mpreg.UNAVAILABLE, "maybe")
        self.assertEqual([await partial, await queued], [2, 3])
        self.assertEqual(len(b.received()), 2)

    async def test_close_reasons(self):
        a, b = self.node(lambda peer, _: peer.close(1001, "drained")), self.node()
        self.assertEqual(await self.cluster(a, b).call("f", 1), 1)
        a.handler = lambda peer, _: peer.close(1001, "stopping")
        await self.fails(self.cluster(a, b).call("f", 2), mpreg.UNAVAILABLE, "maybe")
        self.assertEqual(len(b.received()), 1)

    async def test_draining_connection_finishes_its_calls(self):
        a, b = self.node(ignore), self.node()
        cluster = self.cluster(a, b)
        slow = asyncio.create_task(cluster.call("f"))
        peer, request = await a.next()
        a.handler = draining
        self.assertEqual([await cluster.call("f", i) for i in range(3)], [0, 1, 2])
        self.assertEqual(len(a.received()), 2)
        peer.send({"role": "move", "condition": "c", "dials": 1})  # the node holds the request until it gets an answer
        await a.next("moved")
        peer.respond(request, {"f": "finished"})
        self.assertEqual(await slow, "finished")
        await self.ended(peer)
        self.assertEqual(peer.close_code, 1000)

    async def test_connection_dropped_while_the_loop_was_blocked(self):
        node = self.node()
        cluster = self.cluster(node, ping_interval=0.05)
        await cluster.call("f")
        node.peers[0].reset()
        node.peers[0].ended.wait(PATIENCE)
        with mock.patch.object(_connection, "STALL", -1):  # as if the wait had been long
            call = asyncio.create_task(cluster.call("f", "saved"))
            await asyncio.sleep(0)
        self.assertEqual(await call, "saved")

    async def test_close_fails_pending_and_later_calls(self):
        node = self.node(ignore)
        cluster = self.cluster(node)
        call = asyncio.create_task(cluster.options(idempotent=True).call("f"))
        await node.next()
        await cluster.close()
        await self.fails(call, mpreg.UNAVAILABLE, "maybe")
        await self.fails(cluster.call("f"), mpreg.UNAVAILABLE, "no")
        self.assertEqual(len(node.peers), 1)

    async def test_undecodable_result_fails_only_its_call(self):
        node = self.node(lambda peer, m: peer.send_frame(TEXT, b'{"role":"rpc-response","u":"%s",]' % m["u"].encode()))
        cluster = self.cluster(node)
        await self.fails(cluster.call("f"), mpreg.INTERNAL, "yes")
        node.handler = echo
        await node.next("cancel")
        self.assertEqual((await cluster.call("f", 1), len(node.peers)), (1, 1))

    async def test_garbage_and_oversized_messages_end_the_connection(self):
        for data in b"[1]", b"\xff", b"hello", b" " * 2000:
            node = self.node(lambda peer, _, data=data: peer.send_frame(TEXT, data))
            await self.fails(self.cluster(node, max_message_bytes=1000).call("f"), mpreg.UNAVAILABLE, "maybe")

    async def test_requests_that_follow_simultaneous_responses(self):
        node = self.node(ignore)
        cluster = self.cluster(node)

        async def twice():
            return await cluster.call("f", await cluster.call("f"))

        calls = asyncio.gather(*(twice() for _ in range(3)))
        requests = [await node.next() for _ in range(3)]
        node.handler = echo
        for i, (peer, request) in enumerate(requests):
            peer.respond(request, {"f": i})
        self.assertEqual(await asyncio.wait_for(calls, PATIENCE), [0, 1, 2])

    async def test_fragmented_response(self):
        def respond(peer, message):
            data = f'{{"role":"rpc-response","u":"{message["u"]}","r":{{"f":"é"}}}}'.encode()
            peer.send_frame(TEXT, data[:-4], fin=False)  # which splits the character
            peer.send_frame(PING, b"")
            peer.send_frame(0, data[-4:])

        self.assertEqual(await self.cluster(self.node(respond)).call("f"), "é")


class DeadlineTest(AsyncCase):
    async def test_while_waiting_for_the_response(self):
        node = self.node()
        cluster = self.cluster(node)
        await cluster.call("f")
        node.handler = ignore
        # Only the timer runs, so that the request is written in time even on a busy machine.
        with mock.patch.object(_exchange, "time", mock.Mock(monotonic=lambda: 0)):
            await self.fails(cluster.options(timeout=0.25).call("f"), mpreg.DEADLINE_EXCEEDED, "maybe")
        _, cancel = await node.next("cancel")
        self.assertEqual(cancel["u"], node.received()[1]["u"])
        self.assertEqual(node.received()[1]["timeout_ms"], 250)

    async def test_while_connecting(self):
        node = self.node()
        node.awake.clear()
        await self.fails(self.cluster(node).options(timeout=0.05).call("f"), mpreg.DEADLINE_EXCEEDED, "no")

    async def test_expired_request_is_not_sent(self):
        node = self.node()
        cluster = self.cluster(node)
        await cluster.call("f", 1)
        await self.fails(cluster.options(timeout=0).call("f", 2), mpreg.DEADLINE_EXCEEDED, "no")
        await cluster.call("f", 3)
        self.assertEqual([m["cmds"][0]["args"] for m in node.received()], [[1], [3]])

    async def test_blocked_upload_is_truncated(self):
        node = self.node()
        cluster = self.cluster(node)
        await cluster.call("f", 1)
        node.awake.clear()
        upload = asyncio.create_task(cluster.call("f", HUGE))
        await asyncio.sleep(0)
        await self.fails(cluster.options(timeout=0.05).call("f", 2), mpreg.DEADLINE_EXCEEDED, "no")
        upload.cancel()
        await asyncio.wait([upload])
        node.awake.set()
        self.assertEqual(await cluster.call("f", 3), 3)
        self.assertEqual([m["role"] for m in node.log], ["rpc", "malformed", "rpc"])

    async def test_time_runs_in_the_send_queue(self):
        node = self.node()
        cluster = self.cluster(node)
        await cluster.call("f", 1)
        node.awake.clear()
        clock = mock.Mock(monotonic=lambda: 0)
        with mock.patch.object(_exchange, "time", clock):
            upload = asyncio.create_task(cluster.call("f", 2, HUGE))
            expired = asyncio.create_task(cluster.options(timeout=100).call("f", 3))
            unencodable = asyncio.create_task(cluster.call("f", float("nan")))
            patient = asyncio.create_task(cluster.options(timeout=600).call("f", 4))
            await asyncio.sleep(0)
            clock.monotonic = lambda: 200
            node.awake.set()
            await self.fails(expired, mpreg.DEADLINE_EXCEEDED, "no")
            with self.assertRaisesRegex(ValueError, "cannot send"):
                await unencodable
            self.assertEqual([await upload, await patient], [2, 4])
        self.assertEqual([m.get("timeout_ms") for m in node.log], [None, None, 400_000])

    async def test_cancellation_reaches_the_node(self):
        node = self.node(ignore)
        for cluster in self.cluster(node), self.cluster(node).options(on_event=print):
            call = asyncio.create_task(cluster.call("f"))
            _, request = await node.next()
            call.cancel()
            self.assertEqual((await node.next("cancel"))[1]["u"], request["u"])
            self.assertTrue(call.cancelled())


class KeepaliveTest(AsyncCase):
    async def test_frozen_node_is_dropped(self):
        node = self.node(freezing)
        call = self.cluster(node, ping_interval=0.05, ping_timeout=0.5).call("f")
        self.assertIn("no response to pings", (await self.fails(call, mpreg.UNAVAILABLE, "maybe")).message)

    async def test_new_calls_avoid_a_silent_node(self):
        a, b = self.node(freezing), self.node()
        cluster = self.cluster(a, b, ping_interval=0.05, ping_timeout=PATIENCE)
        slow = asyncio.create_task(cluster.call("f"))
        peer, request = await a.next()
        while not b.received():
            with contextlib.suppress(mpreg.Error):
                await cluster.options(timeout=0.2).call("f")
        peer.respond(request, {"f": "late"})
        self.assertEqual(await slow, "late")

    async def test_blocked_loop_is_not_silence(self):
        node = self.node(ignore)
        call = asyncio.create_task(self.cluster(node, ping_interval=0.1, ping_timeout=1.5).call("f"))
        peer, request = await node.next()
        node.on_frame = lambda *_: peer.respond(request, {"f": "kept"})  # the next frame is a ping
        time.sleep(1.8)  # noqa: ASYNC251 - longer than the keepalive allows
        self.assertEqual(await call, "kept")

    async def test_upload_is_interleaved_with_pings(self):
        """Their pongs keep a connection alive while a slow link carries the upload."""
        node, opcodes = self.node(), []
        node.on_frame = lambda _, opcode: opcodes.append(opcode)
        await self.cluster(node).call("f", 0, "x" * (2 << 20))
        self.assertEqual(len(data := [i for i, opcode in enumerate(opcodes) if opcode != PING]), 9)
        self.assertEqual([opcodes[i + 1] for i in data[:-1]], [PING] * 8)


class IdleTest(AsyncCase):
    async def idle(self, *nodes):
        """Returns a client and its connection, whose next check is an hour away."""
        cluster = self.cluster(*nodes, ping_interval=7200)
        connection_type = _connection.Connection
        request = mock.patch.object(connection_type, "request", autospec=True, side_effect=connection_type.request)
        with request as spy, mock.patch.multiple(_connection, PROBE_INTERVAL=0.01, IDLE_INTERVAL=3600):
            await cluster.call("f")
        connection = spy.call_args.args[0]
        while connection._idle is None:  # noqa: ASYNC110 - nothing signals it
            await asyncio.sleep(0.001)
        connection._websocket.hold()  # its pong follows those of any earlier probes
        while connection._websocket.holding:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        return cluster, connection

    async def test_request_resumes_the_probes(self):
        node = self.node()
        cluster, _ = await self.idle(node)
        node.handler = ignore
        node.on_frame = lambda peer, opcode: opcode == PING and peer.respond(node.log[-1], {"f": "probed"})
        self.assertEqual(await asyncio.wait_for(cluster.call("f"), PATIENCE), "probed")

    async def test_only_a_late_check_delays_a_request(self):
        for since_check, first_frame in (1800, TEXT), (7200, PING):
            node, opcodes = self.node(), []
            cluster, connection = await self.idle(node)
            node.on_frame = lambda _, opcode, opcodes=opcodes: opcodes.append(opcode)
            connection._checked_at -= since_check
            with mock.patch.object(_connection, "STALL", PATIENCE):
                await cluster.call("f")
            self.assertEqual(opcodes[0], first_frame)

    async def test_stall_ends_although_only_the_latest_ping_gets_a_pong(self):
        node = self.node()
        cluster, connection = await self.idle(node)
        peer = node.peers[0]
        send_frame = peer.send_frame
        peer.send_frame = lambda *_: setattr(peer, "send_frame", send_frame)  # skips one pong
        connection._websocket.hold()
        connection._websocket.ping()
        self.assertEqual(await asyncio.wait_for(cluster.call("f", "sent"), PATIENCE), "sent")

    async def test_connection_dropped_in_a_stall_between_two_checks(self):
        node = self.node()
        cluster, connection = await self.idle(node)
        node.peers[0].reset()
        select.select([connection._websocket._transport.get_extra_info("socket")], [], [], PATIENCE)
        connection._checked_at -= 1800
        with mock.patch.object(_connection, "STALL", PATIENCE):
            self.assertEqual(await cluster.call("f", "saved"), "saved")

    async def test_frozen_node_is_dropped(self):
        node = self.node()
        with mock.patch.multiple(_connection, PROBE_INTERVAL=0.01, IDLE_INTERVAL=0.05):
            cluster = self.cluster(node, ping_interval=0.1, ping_timeout=0.5)
            await cluster.call("f")
        node.on_frame = lambda peer, _: setattr(peer, "send_frame", lambda *_: None)  # it sends no more pongs
        await self.ended(node.peers[0])


class StreamTest(AsyncCase):
    async def test_window_is_acknowledged_as_items_are_consumed(self):
        sent = 0

        def produce(peer, message):
            nonlocal sent
            for _ in range(min(message.get("window") or message["n"], 200 - sent)):
                peer.item(message, sent)
                sent += 1
            if sent == 200:
                peer.respond(message, {"f": None})

        items = []
        with mock.patch.object(_window.Window, "_assess"):  # which would let the window grow
            async for item in self.cluster(self.node(produce)).stream("f"):
                self.assertLessEqual(sent, len(items) + mpreg.WINDOW)
                items.append(item)
        self.assertEqual(items, list(range(200)))

    async def test_node_that_exceeds_the_window(self):
        node = self.node(lambda peer, m: m["role"] == "rpc" and [peer.item(m, i) for i in range(500)])
        stream = self.cluster(node).stream("f")
        items = [await anext(stream)]
        await node.next("cancel")

        async def rest():
            async for item in stream:
                items.append(item)

        await self.fails(rest(), mpreg.INTERNAL, "yes")
        self.assertEqual(items, list(range(mpreg.WINDOW)))

    async def test_not_retried_after_an_item(self):
        a, b = self.node(lambda peer, m: peer.item(m, 1)), self.node()
        stream = self.cluster(a, b).options(idempotent=True).stream("f")
        self.assertEqual(await anext(stream), 1)
        a.peers[0].reset()
        await self.fails(anext(stream), mpreg.UNAVAILABLE, "yes")
        self.assertEqual(b.peers, [])

    async def test_leaving_the_loop_cancels(self):
        node = self.node(lambda peer, m: peer.item(m, 1))
        async for _ in self.cluster(node).stream("f"):
            break
        self.assertEqual((await node.next("cancel"))[1]["u"], node.received()[0]["u"])

    async def test_failing_event_handlers_are_logged(self):
        def respond(peer, message):
            peer.send({"role": "rpc-event", "u": message["u"], "what": "started"})
            echo(peer, message)

        async def later(event):
            raise KeyError(event["what"])

        cluster = self.cluster(self.node(respond))
        for handler in lambda event: 1 / 0, later:
            with self.assertLogs("mpreg") as logs:
                self.assertEqual(await cluster.options(on_event=handler).call("f", 1), 1)
            self.assertIn("Traceback", logs.output[0])
