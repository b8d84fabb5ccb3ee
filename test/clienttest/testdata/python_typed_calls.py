"""Typed calls of the Go function of TestPythonTypedCalls."""

import asyncio
import unittest

import pydantic

import mpreg


class Quote(pydantic.BaseModel):
    cents: int
    notes: list[str]  # nil in Go


@mpreg.declare("shop.Quote")
def quote(count: int, price: int = 5) -> Quote: ...


def echo(value) -> list[float]: ...


TEN = Quote(cents=10, notes=[])
cluster = mpreg.BlockingCluster()


class TypedCallTest(unittest.TestCase):
    def same(self, got, want):
        self.assertEqual(repr(got), repr(want))

    def test_declaration_supplies_names_and_defaults(self):
        self.same(cluster.call(quote, 2), TEN)
        self.same(cluster.call(quote, price=1, count=10), TEN)
        self.same(list(cluster.stream(quote, 2)), [TEN])
        self.assertRaises(TypeError, cluster.call, quote)
        self.assertRaisesRegex(TypeError, "runs in the cluster", quote, 2)

    def test_result_that_does_not_fit(self):
        for call in (cluster.call, lambda *args: list(cluster.stream(*args))):
            with self.assertRaisesRegex(mpreg.Error, r"'echo'.*\[1\]: want float") as raised:
                call(echo, [1, "x"])
            self.assertEqual((raised.exception.code, raised.exception.executed), (mpreg.INVALID_ARGUMENT, "yes"))

    def test_graph(self):
        request = cluster.request()
        first = request.add(quote, 2)
        second = request.add(quote, first["cents"], 1)
        shards = request.add(quote, 2).at_each("shard=*", require_shards=2)
        mapped = request.add(quote, request.add("echo", [2, -1]).each()).optional("none")
        failed = request.add(quote, -1).optional()
        results = request.run()
        self.same([results[c] for c in (second, shards, mapped, failed)], [TEN, [TEN, TEN], [TEN, "none"], None])
        self.same(results[shards.each()["cents"]], [10, 10])

    def test_empty_list_and_declarations_register_nothing(self):
        mpreg.function(name="unlisted")(lambda: None)

        async def serve(functions):
            links = cluster.call("mpreg.status")["links"]
            worker = mpreg.Worker(functions=functions)
            serving = asyncio.create_task(worker.serve())
            while not serving.done() and cluster.call("mpreg.status")["links"] == links:  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            self.assertEqual(worker._registrations, {})
            await worker.leave()
            await serving

        asyncio.run(serve([]))
        self.assertEqual(mpreg.Worker(functions=[quote])._registrations, {})


unittest.main()
