"""An idempotent request on a silent connection is sent again, and the first result counts."""

import asyncio
from unittest import mock

import mpreg
from mpreg import _connection
from tests.fakenode import PATIENCE, AsyncCase, echo, freezing, ignore


class HedgeTest(AsyncCase):
    def setUp(self):
        super().setUp()
        no_delay = mock.patch.object(_connection, "HEDGE_DELAY", 0)
        no_delay.start()
        self.addCleanup(no_delay.stop)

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
        call, (first, request), (second, hedge) = await self.hedged()
        first.node.awake.set()
        await self.reject(first, request, "yes")
        second.respond(hedge, {"f": "second"})
        self.assertEqual(await call, "second")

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
