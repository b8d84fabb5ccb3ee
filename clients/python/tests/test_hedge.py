"""An idempotent request on a silent connection is sent again. After a recovery, only useful attempts continue."""

import asyncio
import threading
from unittest import mock

import mpreg
from mpreg import _connection, _exchange
from tests.fakenode import PATIENCE, PONG, TEXT, AsyncCase, echo, freezing, ignore


class HedgeTest(AsyncCase):
    def setUp(self):
        super().setUp()
        self.patch(_connection, "HEDGE_DELAY", 0)
        self.patch(_exchange, "RECOVERY_GRACE", 0.001)
        self.patch(_exchange, "MAX_SILENCE", -10 * PATIENCE)  # so that each call has a long lead

    def patch(self, module, name, value):
        patch = mock.patch.object(module, name, value)
        patch.start()
        self.addCleanup(patch.stop)

    async def test_blocking_client(self):
        a, b = self.node(freezing), self.node(echo)
        with mpreg.BlockingCluster(a.url, b.url, ping_interval=0.05, ping_timeout=10 * PATIENCE) as cluster:
            call = cluster.options(idempotent=True, timeout=PATIENCE).call
            self.assertEqual(await asyncio.to_thread(call, "f", 1), 1)
            a.awake.set()

    async def hedged(self, **options):
        """Returns a call that two nodes have received, and for each node its peer and the request."""
        a, b = self.node(freezing), self.node(ignore)
        cluster = self.cluster(a, b, ping_interval=0.05, ping_timeout=10 * PATIENCE)
        self.addCleanup(a.awake.set)  # or the client would wait for the close handshake
        call = asyncio.create_task(cluster.options(idempotent=True, **options).call("f"))
        return call, await a.next(), await b.next()

    async def test_second_node_responds(self):
        call, (first, _), (second, request) = await self.hedged()
        second.respond(request, {"f": "second"})
        self.assertEqual(await call, "second")
        first.node.awake.set()
        await first.node.next("cancel")

    async def test_paused_node_responds(self):
        call, (first, request), (second, _) = await self.hedged()
        first.respond(request, {"f": "first"})
        self.assertEqual(await call, "first")
        await second.node.next("cancel")

    async def test_paused_node_is_the_only_provider(self):
        call, (first, request), (second, hedge) = await self.hedged()
        await self.reject(second, hedge, "no")
        first.respond(request, {"f": "first"})
        self.assertEqual(await call, "first")

    async def test_function_fails_in_the_second_attempt(self):
        call, (first, request), (second, hedge) = await self.hedged()
        await self.reject(second, hedge, "yes")
        first.respond(request, {"f": "first"})
        self.assertEqual(await call, "first")

    async def test_function_fails_in_the_first_attempt(self):
        self.patch(_exchange, "RECOVERY_GRACE", 0.5)
        call, (first, request), (second, hedge) = await self.hedged()
        first.fail(request, mpreg.INTERNAL, executed="yes", command="f")
        await asyncio.sleep(0.6)
        second.respond(hedge, {"f": "second"})
        self.assertEqual(await call, "second")

    async def test_function_fails_on_resuming(self):
        self.patch(_exchange, "RECOVERY_GRACE", 10 * PATIENCE)
        call, (first, request), (second, hedge) = await self.hedged()
        first.node.awake.set()
        first.respond({"u": "of an earlier call"}, {})
        await asyncio.sleep(0.05)  # so that the recovery comes before the error
        await self.reject(first, request, "yes")
        second.respond(hedge, {"f": "second"})
        self.assertEqual(await call, "second")

    async def test_function_fails_after_the_recovery(self):
        call, (first, request), (second, _) = await self.hedged()
        first.node.awake.set()
        await second.node.next("cancel")
        first.fail(request, mpreg.INTERNAL, executed="yes", command="f")
        await self.fails(call, mpreg.INTERNAL, "yes")

    async def test_hedge_of_a_call_that_was_sent_into_the_silence_continues(self):
        self.patch(_exchange, "MAX_SILENCE", 10 * PATIENCE)
        call, (first, _), (second, hedge) = await self.hedged()
        first.respond({"u": "of an earlier call"}, {})
        await asyncio.sleep(0.5)  # the connection goes silent again, which must not start a third attempt
        second.respond(hedge, {"f": "second"})
        self.assertEqual(await asyncio.wait_for(call, PATIENCE), "second")
        self.assertEqual(len(second.node.received()), 1)

    async def test_failed_hedge_is_not_repeated(self):
        self.patch(_exchange, "MAX_SILENCE", 10 * PATIENCE)
        call, (first, request), (second, hedge) = await self.hedged()
        second.fail(hedge, mpreg.INTERNAL, executed="yes", command="f")
        first.respond({"u": "of an earlier call"}, {})
        await asyncio.sleep(0.5)  # the connection goes silent again
        first.fail(request, mpreg.INTERNAL, executed="yes", command="f")
        await self.fails(call, mpreg.INTERNAL, "yes")
        self.assertEqual(len(second.node.received()), 1)

    async def trickle(self, peer):
        """Sends the beginning of a response slowly, until it is canceled."""
        peer.send_frame(TEXT, b'{"role":"rpc-response",', fin=False)
        while True:
            await asyncio.sleep(0.002)
            peer.send_frame(0, b" " * 10, fin=False)

    async def test_slow_transfer_does_not_end_that_hedge(self):
        self.patch(_exchange, "MAX_SILENCE", 10 * PATIENCE)
        self.patch(_exchange, "RECOVERY_GRACE", 0.05)
        call, (first, _), (second, hedge) = await self.hedged()
        transfer = asyncio.create_task(self.trickle(first))
        await asyncio.sleep(0.2)
        transfer.cancel()
        second.respond(hedge, {"f": "second"})
        self.assertEqual(await asyncio.wait_for(call, PATIENCE), "second")

    async def test_hedge_whose_response_has_begun_continues_although_it_is_behind(self):
        self.patch(_exchange, "RECOVERY_GRACE", 0.05)
        call, (first, _), (second, hedge) = await self.hedged()
        second.send_frame(TEXT, b'{"role":"rpc-response",' + b" " * (64 << 10), fin=False)
        first.node.awake.set()
        await asyncio.sleep(0.2)
        second.send_frame(0, f'"u":"{hedge["u"]}","r":{{"f":"second"}}}}'.encode())
        self.assertEqual(await asyncio.wait_for(call, PATIENCE), "second")

    async def test_late_response_without_a_pong_does_not_end_the_hedge(self):
        call, (first, _), (second, hedge) = await self.hedged()
        first.respond({"u": "of an earlier call"}, {})
        await asyncio.sleep(0.1)
        second.respond(hedge, {"f": "second"})
        self.assertEqual(await asyncio.wait_for(call, PATIENCE), "second")

    async def test_call_is_hedged_again_if_the_recovery_does_not_last(self):
        call, (first, _), (second, _) = await self.hedged()
        first.send_frame(PONG, b"")
        await second.node.next("cancel")
        _, again = await second.node.next()
        second.respond(again, {"f": "second"})
        self.assertEqual(await call, "second")

    async def restarted(self):
        """Returns a call whose recovered node has rejected it, with the peer and the request of its third attempt."""
        call, (first, request), (second, _) = await self.hedged()
        first.node.awake.set()
        await second.node.next("cancel")
        first.fail(request, mpreg.NOT_FOUND, executed="no", command="f")
        return call, *await second.node.next()

    async def test_canceled_hedge_restarts_if_the_recovered_node_cannot_serve(self):
        call, second, again = await self.restarted()
        second.respond(again, {"f": "second"})
        self.assertEqual(await call, "second")

    async def test_error_says_that_the_canceled_hedge_may_have_run(self):
        call, second, again = await self.restarted()
        second.fail(again, mpreg.NOT_FOUND, executed="no", command="f")
        await self.fails(call, mpreg.NOT_FOUND, "maybe")

    async def test_error_does_not_wait_for_the_next_connection(self):
        node = self.node(freezing)
        cluster = self.cluster(node, ping_interval=0.05, ping_timeout=10 * PATIENCE, connect_timeout=10 * PATIENCE)
        self.addCleanup(node.awake.set)
        call = asyncio.create_task(cluster.options(idempotent=True).call("f"))
        peer, request = await node.next()
        while len(node.peers) < 2:  # noqa: ASYNC110 - a frozen node signals nothing
            await asyncio.sleep(0.01)
        peer.fail(request, mpreg.NOT_FOUND, executed="no", command="f")
        await self.fails(call, mpreg.NOT_FOUND, "no")

    async def test_close_frame_is_no_recovery(self):
        call, (first, _), (second, request) = await self.hedged()
        first.close(1001, "")
        await asyncio.sleep(0.05)  # a frozen node cannot tell when the client has read that
        second.respond(request, {"f": "second"})
        self.assertEqual(await asyncio.wait_for(call, PATIENCE), "second")

    async def test_silences_cost_no_retries(self):
        node = self.node(ignore)
        with mock.patch.object(_exchange.RetryPolicy, "_BUDGET", _exchange.RetryPolicy._COST):
            cluster = self.cluster(node, ping_interval=0.05, ping_timeout=10 * PATIENCE).options(idempotent=True)
            for _ in range(2):
                calls = asyncio.gather(*(cluster.call("f", i) for i in range(3)))
                requests = [await node.next() for _ in range(3)]
                silent, thaw = requests[0][0], threading.Event()
                self.addCleanup(thaw.set)
                node.on_frame = lambda peer, _, silent=silent, thaw=thaw: peer is silent and thaw.wait()
                for _ in range(3):
                    await node.next()
                thaw.set()
                for peer, request in requests:
                    echo(peer, request)
                self.assertEqual(await calls, [0, 1, 2])

            # The silences do not make the first crash a repeated one.
            call = asyncio.create_task(cluster.call("f", 1))
            peer, request = await node.next()
            self.assertEqual((request["cmds"][0]["args"], len(node.received())), ([1], 4 * 3 + 1))
            node.handler = echo
            peer.reset()
            self.assertEqual(await call, 1)

    async def test_hedge_outlives_the_first_connection(self):
        call, (first, _), (second, request) = await self.hedged()
        first.node.stop()
        await self.ended(first)
        second.respond(request, {"f": "second"})
        self.assertEqual(await call, "second")
        self.assertEqual(len(second.node.received()), 1)

    async def test_error_says_that_the_hedge_may_have_run(self):
        call, (first, request), (second, hedge) = await self.hedged()
        await self.reject(second, hedge, "maybe")
        first.fail(request, mpreg.NOT_FOUND, executed="no", command="f")
        await self.fails(call, mpreg.NOT_FOUND, "maybe")

    async def test_other_calls_only_wait(self):
        a, b = self.node(freezing), self.node(echo)
        cluster = self.cluster(a, b, ping_interval=0.05, ping_timeout=10 * PATIENCE)
        charge = asyncio.create_task(cluster.call("charge"))
        peer, request = await a.next()
        self.assertEqual(await cluster.options(idempotent=True).call("f", 1), 1)
        peer.respond(request, {"charge": "once"})
        self.assertEqual(await charge, "once")
        self.assertEqual([message["cmds"][0]["fun"] for message in b.received()], ["f"])

    async def test_node_recovers_before_the_next_connection_opens(self):
        node = self.node(ignore)
        cluster = self.cluster(node, ping_interval=0.05, ping_timeout=10 * PATIENCE)
        call = asyncio.create_task(cluster.options(idempotent=True).call("f"))
        peer, request = await node.next()
        other = asyncio.create_task(cluster.call("other"))
        _, other_request = await node.next()
        node.awake.clear()
        while len(node.peers) < 2:  # noqa: ASYNC110 - a frozen node signals nothing
            await asyncio.sleep(0.01)
        peer.respond(other_request, {"other": 1})
        await other
        node.handler = echo
        node.awake.set()
        for _ in range(2):  # a hedge may follow the first of these
            await cluster.call("later")
        peer.respond(request, {"f": "once"})
        self.assertEqual(await call, "once")
        self.assertEqual(len(node.received()), 4)

    async def test_large_request_only_waits(self):
        a, b = self.node(freezing), self.node(echo)
        cluster = self.cluster(a, b, ping_interval=0.05, ping_timeout=10 * PATIENCE).options(idempotent=True)
        large = asyncio.create_task(cluster.call("large", "x" * 100_000))
        peer, request = await a.next()
        self.assertEqual(await cluster.call("f", 1), 1)
        peer.respond(request, {"large": "once"})
        self.assertEqual(await large, "once")
        self.assertEqual([message["cmds"][0]["fun"] for message in b.received()], ["f"])

    async def reject(self, peer, request, executed):
        """Fails a request, and returns when the client has handled that."""
        peer.fail(request, mpreg.UNAVAILABLE, executed=executed, command="f")
        peer.close(1000, "")
        await self.ended(peer)
