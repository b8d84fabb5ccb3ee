"""The clients of a lost node move to different nodes."""

import asyncio
import random
import socket
import unittest
from unittest import mock

from mpreg import _addresses, _order
from tests.fakenode import PATIENCE, AsyncCase

CLIENTS = 30  # choose alike between two nodes once in 500 million runs


class FailoverTest(AsyncCase):
    async def assert_spread(self, nodes, *urls):
        clusters = [self.cluster(*urls) for _ in range(CLIENTS)]
        await asyncio.gather(*(cluster.call("f") for cluster in clusters))
        self.assertEqual([len(node.received()) for node in nodes], [CLIENTS, 0, 0])
        nodes[0].stop()
        for cluster in clusters:  # in turn, because after a stall one node could win the dials of all clients
            await cluster.options(idempotent=True).call("f")
        self.assertTrue(nodes[1].received() and nodes[2].received())

    def resolve_to(self, *ports):
        found = [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", ("127.0.0.1", port)) for port in ports]
        return mock.patch.object(socket, "getaddrinfo", return_value=found)

    async def test_list_of_urls(self):
        nodes = [self.node() for _ in range(3)]
        await self.assert_spread(nodes, *nodes)

    async def test_name_with_several_addresses(self):
        nodes = [self.node() for _ in range(3)]
        resolve, ports = socket.getaddrinfo, [node.port for node in nodes]
        with self.resolve_to(*ports) as fake, mock.patch.object(_addresses, "STAGGER", PATIENCE):
            fake.side_effect = lambda host, *a, **k: mock.DEFAULT if host == "localhost" else resolve(host, *a, **k)
            await self.assert_spread(nodes, "ws://localhost:1")

    async def test_hanging_address_is_skipped_and_abandoned(self):
        node, connect, abandoned = self.node(), _addresses._connect, asyncio.Event()

        async def hang_on_port_1(address):
            if address[1][1] != 1:
                return await connect(address)
            try:
                return await asyncio.Future()
            finally:
                abandoned.set()

        with self.resolve_to(1, node.port), mock.patch.multiple(_addresses, _connect=hang_on_port_1, STAGGER=0.001):
            self.assertEqual(await self.cluster("ws://localhost:1").call("f", 1), 1)
        await asyncio.wait_for(abandoned.wait(), PATIENCE)


class URLOrderTest(unittest.TestCase):
    def test_stable_connection_is_followed_by_any_url_that_has_not_just_failed(self):
        self.addCleanup(random.setstate, random.getstate())
        chosen = set()
        for _ in range(100):
            random.seed(0)
            order = _order.URLOrder(5)
            order.connected([0])
            order.connected([1, 2])
            with mock.patch.object(_order, "STABLE_AFTER", 0):
                self.assertEqual(order.next(failover=False)[0], 2)
                indexes = order.next(failover=True)
            self.assertEqual(indexes[3:], [1, 2])
            chosen.add(indexes[0])
        self.assertEqual(chosen, {0, 3, 4})

    def test_short_lived_connections_visit_every_url(self):
        order, visited = _order.URLOrder(8), []
        with mock.patch.object(_order, "STABLE_AFTER", float("inf")):
            for _ in range(8):
                visited.append(order.next(failover=True)[0])
                order.connected(visited[-1:])
        self.assertEqual(sorted(visited), list(range(8)))
