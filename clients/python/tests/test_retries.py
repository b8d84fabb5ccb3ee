"""Which failures are retried, and what the final error says."""

import asyncio
import itertools
from unittest import mock

import mpreg
from mpreg import _exchange, _pool
from tests.fakenode import AsyncCase, draining, echo, failing, resetting


class RetryTest(AsyncCase):
    async def test_idempotent_request_is_resent(self):
        a, b = self.node(resetting), self.node()
        self.assertEqual(await self.cluster(a, b).options(idempotent=True).call("f", 1), 1)

    async def test_executed_never_decreases(self):
        for last, code in (draining, mpreg.UNAVAILABLE), (failing(1001, executed="no", command="f"), 1001):
            a, b = self.node(), self.node(last)

            def reset_once(peer, _, a=a):
                a.handler = draining
                peer.reset()

            a.handler = reset_once
            error = await self.fails(self.cluster(a, b).options(idempotent=True).call("f"), code, "maybe")
            self.assertEqual(error.details["attempts"], len(a.received()) + len(b.received()))

    async def test_executed_survives_a_failure_to_reconnect(self):
        node = self.node(resetting)
        node.reject = lambda _: "503 Unavailable" if node.received() else ""
        with mock.patch.object(_pool, "OUTAGE_GRACE", 0):
            await self.fails(self.cluster(node).options(idempotent=True).call("f"), mpreg.UNAVAILABLE, "maybe")

    async def test_attempts_are_limited(self):
        node = self.node(draining)
        error = await self.fails(self.cluster(node).call("f"), mpreg.UNAVAILABLE, "no")
        self.assertEqual((error.details["attempts"], len(node.received())), (3, 3))

    async def test_waiting_request_outlasts_the_limit(self):
        node = self.node(lambda peer, m: draining(peer, m) if len(node.received()) < 4 else echo(peer, m))
        self.assertEqual(await self.cluster(node).options(wait=True).call("f", 1), 1)

    async def test_restart_of_the_only_node_is_hidden(self):
        node = self.node(lambda peer, m: draining(peer, m) if len(node.peers) == 1 else echo(peer, m))
        node.reject = lambda _: "503 Unavailable" if len(node.peers) in (2, 3) else ""
        cluster = self.cluster(node)
        with mock.patch.object(_pool, "OUTAGE_GRACE", 60):
            self.assertEqual(await asyncio.gather(*(cluster.call("f", i) for i in range(500))), list(range(500)))
        self.assertEqual(len(node.peers), 4)

    async def test_failure_elsewhere_keeps_the_connection(self):
        def graph(request):
            request.add("f", request.add("g"))

        def fan_out(request):
            request.add("f").at_each("shard=*", require_shards=1)

        def single(request):
            request.add("f")

        for build, idempotent, details, attempts in [
            (graph, False, {"executed": "no", "partial": True}, 1),
            (graph, False, {"executed": "no"}, 1),  # the absence of partial is no proof
            (fan_out, False, {"executed": "no"}, 1),
            (graph, True, {"executed": "no"}, 1),
            (graph, True, {"executed": "no", "partial": True}, 1),
            (graph, True, {"executed": "no", "partial": True, "lost_result": "g"}, 3),
            (fan_out, True, {"executed": "no"}, 1),
            (single, False, {"executed": "no"}, 1),
            (single, False, {"executed": "maybe"}, 1),
            (single, True, {"executed": "maybe"}, 3),
            (single, True, {"executed": "yes"}, 1),
        ]:
            with self.subTest(build=build.__name__, idempotent=idempotent, details=details):
                a, b = self.node(failing(mpreg.UNAVAILABLE, command="f", **details)), self.node()
                cluster = self.cluster(a, b)
                build(request := cluster.options(idempotent=idempotent).request())
                await self.fails(request.run(), mpreg.UNAVAILABLE, details["executed"])
                self.assertEqual(len(a.received()), attempts)
                a.handler = echo
                await cluster.call("f")
                self.assertEqual((len(a.peers), len(b.peers)), (1, 0))

    async def test_graph_leaves_a_draining_node(self):
        for idempotent, first, command, executed, partial in [
            (False, {}, "g", "no", None),
            (True, {"partial": True}, "f", "no", True),
            (True, {"partial": True}, "g", "maybe", None),
        ]:
            with self.subTest(first=first, command=command):
                a = self.node(failing(mpreg.UNAVAILABLE, command="f", executed="no", draining=True, **first))
                b = self.node(failing(mpreg.UNAVAILABLE, command=command, executed="no"))
                request = self.cluster(a, b).options(idempotent=idempotent).request()
                request.add("f", request.add("g"))
                error = await self.fails(request.run(), mpreg.UNAVAILABLE, executed)
                self.assertEqual((error.details.get("partial"), len(a.received()), len(b.received())), (partial, 1, 1))

    async def test_missing_provider_costs_no_retry_budget(self):
        cluster = self.cluster(self.node(failing(mpreg.UNAVAILABLE, command="f", executed="no")))
        errors = await asyncio.gather(*(cluster.call("f") for _ in range(300)), return_exceptions=True)
        self.assertEqual([error for error in errors if "retry_budget" in error.details], [])

    async def test_retry_budget(self):
        node = self.node(failing(mpreg.UNAVAILABLE, command="f", executed="maybe"))
        cluster = self.cluster(node).options(idempotent=True)
        await self.fails(cluster.options(idempotent=False).call("f"), mpreg.UNAVAILABLE, "maybe")
        errors = await asyncio.gather(*(cluster.call("f") for _ in range(300)), return_exceptions=True)
        self.assertEqual(len(node.received()), 1 + 300 + 100)
        self.assertEqual(errors[-1].details["retry_budget"], "exhausted")

    async def test_leaving_a_crashed_node_is_free_unless_it_keeps_crashing(self):
        def crash_twice(peer, message):
            count = next(arrivals)
            if count in (300, 600):
                peer.reset()
            elif count > 600:
                echo(peer, message)

        arrivals = itertools.count(1)
        node = self.node(crash_twice)
        cluster = self.cluster(node).options(idempotent=True)
        with mock.patch.object(_pool, "OUTAGE_GRACE", 60):
            outcomes = await asyncio.gather(*(cluster.call("f", 1) for _ in range(300)), return_exceptions=True)
        self.assertEqual((len(node.received()), outcomes.count(1)), (300 + 300 + 100, 100))

    async def test_overloaded_node_is_left_but_a_quota_is_not(self):
        a, b = self.node(failing(mpreg.RESOURCE_EXHAUSTED, executed="no", limit="in_flight_per_link")), self.node()
        cluster = self.cluster(a, b)
        with mock.patch.object(_exchange, "MIN_CONNECTION_AGE", 0):
            await self.fails(cluster.call("f"), mpreg.RESOURCE_EXHAUSTED, "no")
            a.handler = failing(mpreg.RESOURCE_EXHAUSTED, executed="no", limit="in_flight")
            self.assertEqual(await cluster.call("f", 1), 1)


class NestedCallTest(AsyncCase):
    async def test_worker_connection_is_neither_closed_nor_replaced(self):
        a, b = self.node(draining), self.node()
        cluster = self.cluster(a, b)
        connection = await cluster._client.dialer.connect(lambda *_: None)
        nested = cluster._pinned(connection, "w7")
        await self.fails(nested.call("f"), mpreg.UNAVAILABLE, "no")
        await nested.close()
        a.handler = echo
        self.assertEqual(await asyncio.to_thread(nested.blocking().call, "f", 1), 1)
        self.assertEqual(await asyncio.to_thread(asyncio.run, nested.call("f", 2)), 2)
        with self.assertRaisesRegex(RuntimeError, "await the async client"):
            nested.blocking().call("f")
        connection.abort("test")
        await self.fails(nested.call("f"), mpreg.UNAVAILABLE, "no")
        self.assertEqual([m["on_behalf_of"] for m in a.received()], ["w7"] * 3)
        self.assertEqual((len(a.peers), b.peers), (1, []))
