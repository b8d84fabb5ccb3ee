"""Input streams, as a worker's function reads them."""

import asyncio
import base64
import datetime
import gc
import io
import itertools
import json
import queue
import typing
import weakref
from collections.abc import AsyncIterator, Iterable, Iterator
from unittest import mock

import mpreg
from mpreg import _receiver, _values
from tests.fakenode import PATIENCE, WithNodes, ignore
from tests.test_uploads import collecting, fail_after_an_item
from tests.test_worker import Gate, WorkerCase, ping

MIB = 1 << 20


def total(numbers: mpreg.Input[int]) -> int:
    return sum(numbers)


async def total_async(numbers: mpreg.Input[int]) -> int:
    return sum([number async for number in numbers])


def text(name: str, body: mpreg.InputFile) -> str:
    return body.read().decode()


def b64(data):
    return base64.b64encode(data).decode()


class InputTest(WithNodes, WorkerCase):
    def setUp(self):
        WorkerCase.setUp(self)
        patient = mock.patch.object(_receiver, "STALL", PATIENCE)
        patient.start()
        self.addCleanup(patient.stop)

    async def open(self, node, function, *args, **fields):
        node.call("w", function, *args, None, input=len(args), **fields)
        self.assertEqual(await node.next(), {"role": "pull", "u": "w", "bytes": MIB})

    def send(self, node, items, count=None):
        for item in items:
            node.tell("input", u="w", item=item)
        node.tell("input-end", u="w", items=len(items) if count is None else count)

    async def test_registration(self):
        def optional(rows: "typing.Annotated[mpreg.Input[bytes], 1] | None" = None): ...

        node = await self.connect(total, text, optional)
        offers = (await node.confirm("HELLO"))["offers"]
        self.assertEqual([list(offer["input"].values()) for offer in offers], [[0, False], [1, True], [0, False]])
        self.assertEqual([offer.get("accept") for offer in offers], [None, "cbor", "cbor"])
        numbers = {"type": "array", "items": {"type": "integer"}, "title": "numbers"}
        self.assertEqual(offers[0]["schema"]["params"], [numbers])
        self.assertEqual(offers[1]["schema"]["params"][1]["contentEncoding"], "base64")

    async def test_only_one_positional_parameter(self):
        def two(a: mpreg.Input, b: mpreg.InputFile): ...

        def keyword(*, a: mpreg.Input): ...

        for function in two, keyword:
            self.assertRaisesRegex(TypeError, "only one positional", mpreg.Worker, functions=[function])

    async def test_other_annotations_get_plain_values(self):
        def kinds(a: Iterator[int], b: AsyncIterator[int], c: Iterable[int], d: typing.BinaryIO):
            return [type(value).__name__ for value in (a, b, c, d)]

        node = await self.start(kinds)
        node.call("w", "kinds", [1], [2], [3], "AA==")
        self.assertEqual((await node.next())["answer"], ["list", "list", "list", "str"])
        node.call("w", "kinds", None, [2], [3], "AA==", input=0)
        response = await node.next()
        self.assertEqual((response["error"]["code"], response["executed"]), (1006, "no"))

    async def test_stream_and_plain_value_are_alike(self):
        def years(days: mpreg.Input[datetime.date]):
            yield from (day.year for day in days)

        node = await self.start(total, total_async, text, years)
        for function, args, items, want in [
            ("total", [], [1, 2, 3], 6),
            ("total_async", [], [1, 2, 3], 6),
            ("total", [], [], 0),
            ("years", [], ["2026-03-01"], [2026]),
            ("text", ["a"], [b64(b"ab"), "", b"cd"], "abcd"),
        ]:
            await self.open(node, function, *args)
            self.send(node, items)
            self.assertEqual((await node.next())["answer"], want)
            node.call("w", function, *args, items or None)
            self.assertEqual((await node.next())["answer"], want)
        node.call("w", "text", "a", kwargs={"body": b64(b"abcd")})
        self.assertEqual((await node.next())["answer"], "abcd")
        for function, args in ("total", [7]), ("total", [[1, "2"]]), ("text", ["a", "not base64"]):
            node.call("w", function, *args)
            response = await node.next()
            self.assertEqual((response["error"]["code"], response["executed"]), (1006, "no"))

    async def test_bytes_do_not_fit_text(self):
        def words(items: mpreg.Input[str]):
            return list(items)

        def optional(items: mpreg.Input[str | None]):
            return list(items)

        def either(items: mpreg.Input[str | bytes]):
            return [type(item).__name__ for item in items]

        node = await self.start(words, optional, either)
        for function in "words", "optional":
            await self.open(node, function)
            self.send(node, ["a", b"b"])
            error = (await node.next())["error"]
            self.assertEqual((error["code"], error["details"]["item"]), (1006, 1))
        await self.open(node, "either")
        self.send(node, ["a", b"b"])
        self.assertEqual((await node.next())["answer"], ["str", "bytes"])

    async def test_file_reads_like_any_other(self):
        def read(file):
            buffer = bytearray(3)
            parts = [file.read(0), file.read(2), file.readline(), file.readline(2), file.readinto(buffer), buffer]
            return repr([*parts, next(file), io.TextIOWrapper(file, "utf-8").read()])

        def remote(body: mpreg.InputFile):
            return read(body)

        data = "first line\nsecond line\n\nthe énd".encode()
        node = await self.start(remote)
        for size in 1, 2, 5, 100:
            node.call("w", "remote", [data[i : i + size] for i in range(0, len(data), size)])
            self.assertEqual((await node.next())["answer"], read(io.BytesIO(data)))

    async def test_incomplete_input_never_ends_cleanly(self):
        outcomes = queue.SimpleQueue()

        def ignoring(numbers: mpreg.Input[int]):
            for _ in range(3):
                try:
                    outcomes.put(next(numbers, "end"))
                except mpreg.Error as error:
                    outcomes.put(error.code)
            return "fine"

        async def outcome():
            return await asyncio.to_thread(outcomes.get, timeout=PATIENCE)

        node = await self.start(ignoring)
        for fault, code, item in [
            (lambda: self.send(node, [], count=2), 1004, None),
            (lambda: node.tell("input", u="w"), 1004, None),
            (lambda: self.send(node, ["two", 3]), 1006, 1),
            (lambda: node.on_message(node, _values.DecodeError("bad", "input", "w"), 0), 1006, 1),
            (lambda: node.tell("cancel", u="w"), 1008, None),
            (lambda: node.abort("lost"), 1008, None),
        ]:
            await self.open(node, "ignoring")
            node.tell("input", u="w", item=1)
            self.assertEqual(await outcome(), 1)
            fault()
            self.assertEqual([await outcome(), await outcome()], [code, code])
            if not node.closed.done():
                response = await node.next()
                self.assertEqual((response["error"]["code"], response["error"]["details"].get("item")), (code, item))
                self.assertNotIn("executed", response)

    async def test_broken_input_is_freed_without_the_garbage_collector(self):
        events = queue.SimpleQueue()

        def new_table():
            table = set()
            weakref.finalize(table, events.put, "freed")
            return table

        def in_thread(rows: mpreg.Input[int]):
            table = new_table()
            table.update(rows)

        async def in_loop(rows: mpreg.Input[int]):
            table = new_table()
            async for row in rows:
                table.add(row)

        node = await self.start(in_thread, in_loop)
        gc.disable()
        self.addCleanup(gc.enable)
        faults = [
            lambda: node.tell("cancel", u="w"),
            lambda: self.send(node, [], count=2),
            lambda: node.tell("input", u="w", item="two"),
        ]
        for name, fault in itertools.product(["in_thread", "in_loop"], faults):
            await self.open(node, name)
            fault()
            self.assertIn("error", await node.next())
            self.assertEqual(await asyncio.to_thread(events.get, timeout=PATIENCE), "freed")

    async def test_input_that_a_nested_call_has_read(self):
        broken, working = (mpreg.BlockingCluster(self.node(h).url) for h in (fail_after_an_item, collecting()))
        self.addCleanup(broken.close)
        self.addCleanup(working.close)

        def fallback(wrap, nested, body: mpreg.InputFile):
            try:
                return broken.call("f", (line for line in body) if wrap else body)
            except mpreg.Error:
                return working.call("f", body) if nested else body.read()

        def pairs(numbers: mpreg.Input[int]):
            return [working.call("f", itertools.islice(numbers, 2)), next(numbers), working.call("f", numbers)]

        node = await self.start(fallback, pairs)
        for wrap, nested in itertools.product((False, True), repeat=2):
            await self.open(node, "fallback", wrap, nested)
            self.send(node, [b"a\nb\nc\n"] * 3)
            with self.assertNoLogs("mpreg") if nested else self.assertLogs("mpreg"):
                self.assertIn("call has read from this", (await node.next())["error"]["message"])
        node.call("w", "pairs", [1, 2, 3, 4])
        self.assertEqual((await node.next())["answer"], [[1, 2], 3, [4]])

    async def test_credit(self):
        gate = Gate()

        def lengths(items: mpreg.Input[str]):
            size = len(next(items))
            gate.wait("paused")
            return size + sum(map(len, items))

        node = await self.start(ping, lengths)
        item = "x" * 100_000
        cost = len(json.dumps({"role": "input", "u": "w", "item": item})) + 64
        await self.open(node, "lengths")
        self.send(node, [item] * (MIB // cost + 2))
        await gate.entered.wait()
        await self.assert_no_more_messages(node)  # a function that does not read grants nothing
        gate.opened.set()
        self.assertEqual((await node.next())["error"]["message"], "the input exceeded its credit")

        await self.open(node, "lengths")
        credit = MIB
        for _ in range(100):
            while credit <= 0:
                credit += (await node.next())["bytes"]
            node.tell("input", u="w", item=item)
            credit -= cost
        self.send(node, [], count=100)
        while "answer" not in (response := await node.next()):
            self.assertEqual(response["role"], "pull")
        self.assertEqual(response["answer"], 100 * len(item))

    async def test_node_is_told_that_the_function_waits(self):
        node = await self.start(total, total_async)
        for function in "total", "total_async":
            with mock.patch.object(_receiver, "STALL", 0.001):
                await self.open(node, function)
                self.assertEqual((await node.next())["bytes"], 0)
            node.tell("input", u="w", item=1)
            self.assertGreater((await node.next())["bytes"], 0)
            self.send(node, [], count=1)
            self.assertEqual((await node.next())["answer"], 1)

    async def test_busy_is_not_executed_only_before_the_first_read(self):
        def busy(count, items: mpreg.Input):
            for _ in range(count):
                next(items, None)
            raise mpreg.Busy

        node = await self.start(busy)
        node.call("w", "busy", 0, None, input=1)
        self.assertEqual((await node.next())["executed"], "no")
        await self.open(node, "busy", 1)
        self.send(node, [1])
        self.assertNotIn("executed", await node.next())

    async def test_blocking_read_in_the_event_loop_fails(self):
        async def blocking(body: mpreg.InputFile):
            return body.read()

        async def threaded(body: mpreg.InputFile):
            return (await asyncio.to_thread(body.read)).decode()

        node = await self.start(blocking, threaded)
        node.call("w", "blocking", None, input=0)
        self.assertIn("use async for", (await node.next())["error"]["message"])
        await self.open(node, "threaded")
        self.send(node, [b"ab"])
        self.assertEqual((await node.next())["answer"], "ab")

    async def test_idle_stream_of_another_client_is_closed(self):
        other = self.node(ignore)
        cluster = mpreg.Cluster(other.url)
        self.addAsyncCleanup(cluster.close)

        def blocking():
            return cluster.blocking().stream("idle")

        def asynchronous():
            return cluster.stream("idle")

        node = await self.start(blocking, asynchronous)
        for function in "blocking", "asynchronous":
            node.call("w", function, stream=True, window=1)
            await other.next()
            node.tell("cancel", u="w")
            await other.next("cancel")
            self.assertIn("error", await node.next())

    async def test_generator_that_is_returned_after_the_cancellation_is_not_started(self):
        gate = Gate()

        async def idle():
            yield await asyncio.Event().wait()

        def late():
            gate.wait("late")
            return idle()

        node = await self.start(late)
        node.call("w", "late", stream=True, window=1)
        await gate.entered.wait()
        node.tell("cancel", u="w")
        gate.opened.set()
        self.assertEqual((await node.next())["error"]["code"], 1008)
