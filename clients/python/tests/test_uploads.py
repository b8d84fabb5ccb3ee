"""Input streams, as a caller sends them."""

import asyncio
import base64
import contextlib
import contextvars
import dataclasses
import http.client
import inspect
import io
import itertools
import json
import os
import sys
import threading
import unittest
import weakref
from unittest import mock

import mpreg
from mpreg import _reading, _upload
from tests.fakenode import PATIENCE, AsyncCase, draining, echo, failing, ignore

REQUEST_ID = contextvars.ContextVar("request ID")


def pull(peer, message, credit):
    peer.send({"role": "pull", "u": message["u"], "bytes": credit})


def collecting():
    """Returns a handler that reads an input one item at a time, and returns the items."""
    items = []

    def handle(peer, message):
        if message["role"] == "rpc":
            items.clear()
            pull(peer, message, 1)
        elif message["role"] == "input":
            items.append(message["item"])
            pull(peer, message, cost(message))
        elif message["role"] == "input-end":
            peer.respond(message, {"f": items if message["items"] == len(items) else "wrong count"})

    return handle


def fail_after_an_item(peer, message):
    if message["role"] == "rpc":
        pull(peer, message, 1)
    elif message["role"] == "input":
        failing(mpreg.FAILED, executed="yes")(peer, message | {"role": "rpc"})


def cost(message):
    return len(json.dumps(message, separators=(",", ":"))) + 64


async def asynchronous(items):
    for item in items:
        yield item


async def is_set(event):
    return await asyncio.to_thread(event.wait, PATIENCE)


class UploadTest(AsyncCase):
    def callers(self, *nodes, **options):
        cluster = self.cluster(*nodes).options(**options)
        return cluster.call, lambda *args: asyncio.to_thread(cluster.blocking().call, *args)

    async def test_iterators(self):
        node = self.node(collecting())
        for call in self.callers(node):
            for source in iter, asynchronous, lambda items: (item for item in items):
                self.assertEqual(await call("f", "name", source([1, None, {"a": "é"}])), [1, None, {"a": "é"}])
                self.assertEqual(await call("f", "name", source([])), [])
        request = node.received()[0]
        command = request["cmds"][0]
        self.assertEqual((request["refs"], command["args"], command["input"]), ("strict", ["name", None], 1))

    async def test_files(self):
        class AsyncFile(io.BytesIO):
            async def read(self, size):
                return super().read(size)

        data = os.urandom(150_000)
        for call in self.callers(self.node(collecting())):
            for file in io.BytesIO(data), io.BufferedReader(io.BytesIO(data)), AsyncFile(data):
                chunks = list(map(base64.b64decode, await call("f", file)))
                self.assertEqual(b"".join(chunks), data)
                self.assertLessEqual(max(map(len, chunks)), 64 << 10)
                self.assertFalse(file.closed)

    async def test_pipe_is_sent_as_it_fills_and_a_nonblocking_one_does_not_end(self):
        node = self.node(collecting())
        reader, writer = os.pipe()
        with os.fdopen(reader, "rb") as source, os.fdopen(writer, "wb", buffering=0) as sink:
            os.set_blocking(reader, False)
            with os.fdopen(reader, "rb", closefd=False) as nonblocking:
                await self.fails(self.cluster(node).call("f", nonblocking), mpreg.CANCELED, "yes")
            os.set_blocking(reader, True)
            call = asyncio.create_task(self.cluster(node).call("f", source))
            sink.write(b"abc")
            await node.next("input")
            sink.close()
            self.assertEqual(await call, ["YWJj"])

    @unittest.skipUnless(os.name == "posix", "needs non-blocking pipes")
    async def test_idle_pipe_does_not_keep_the_program_from_exiting(self):
        def respond_to_the_first_item(peer, message):
            if message["role"] == "rpc":
                pull(peer, message, 1000)
            elif message["role"] == "input":
                peer.respond(message, {"f": message["item"]})

        script = f"""import sys, mpreg
with sys.stdin.buffer as pipe:
    pipe.readline()
    print(mpreg.BlockingCluster({self.node(respond_to_the_first_item).url!r}).call("f", pipe))"""
        pipes = {"stdin": asyncio.subprocess.PIPE, "stdout": asyncio.subprocess.PIPE}
        child = await asyncio.create_subprocess_exec(sys.executable, "-c", script, **pipes)
        with contextlib.closing(child.stdin):
            child.stdin.write(b"header\nabc")  # the rest is in the file's buffer when the call begins
            self.assertEqual(await asyncio.wait_for(child.stdout.read(), PATIENCE), b"YWJj\n")
            self.assertEqual(await child.wait(), 0)

    async def test_what_is_not_an_input(self):
        @dataclasses.dataclass
        class Countdown:
            left: int

            def __iter__(self):
                return self

            def __next__(self):
                raise StopIteration

        cluster = self.cluster(self.node())
        self.assertEqual(await cluster.call("f", Countdown(3)), {"left": 3})
        for args, kwargs in [
            ([iter([]), iter([])], {}),
            ([[iter([])]], {}),
            ([], {"body": io.BytesIO()}),
            ([io.StringIO("text")], {}),
            ([{}.values()], {}),
        ]:
            with self.subTest(args=args, kwargs=kwargs), self.assertRaisesRegex(TypeError, "cannot send"):
                await cluster.call("f", *args, **kwargs)
        self.assertRaisesRegex(TypeError, "argument of call or stream", cluster.request().add, "f", iter([]))

    async def test_item_needs_credit(self):
        for source in iter, asynchronous:
            node = self.node(ignore)
            cluster = self.cluster(node)
            call = asyncio.create_task(cluster.call("f", source(itertools.repeat("x"))))
            peer, request = await node.next()
            each = cost({"role": "input", "u": request["u"], "item": "x"})
            for credit, count in (2 * each + 1, 3), (each - 1, 0), (0, 0), (1, 1):
                before = len(node.received("input"))
                pull(peer, request, credit)
                for _ in range(count):
                    await node.next("input")
                barrier = asyncio.create_task(cluster.call("g"))
                peer.respond((await node.next())[1], {"g": None})
                await barrier
                self.assertEqual(len(node.received("input")) - before, count)
            peer.respond(request, {"f": "enough"})
            self.assertEqual(await call, "enough")

    async def test_retry_before_the_first_pull_only(self):
        source = iter([1, 2])
        rejecting = self.node(failing(mpreg.INVALID_ARGUMENT, executed="no"))
        await self.fails(self.cluster(rejecting).call("f", source), mpreg.INVALID_ARGUMENT, "no")
        self.assertEqual(await self.cluster(self.node(draining), self.node(collecting())).call("f", source), [1, 2])

        def drop(peer, message):
            return pull(peer, message, 1) if message["role"] == "rpc" else peer.reset()

        spare = self.node(echo)
        call = self.cluster(self.node(drop), spare).options(idempotent=True).call("f", iter([1, 2]))
        await self.fails(call, mpreg.UNAVAILABLE, "yes")
        self.assertEqual(spare.received(), [])

    async def test_source_that_a_call_has_read_is_not_sent_again(self):
        class AsyncFile(io.BytesIO):
            async def read(self, size):
                return super().read(size)

        class Restarting:
            def __aiter__(self):
                return asynchronous([1, 2])

        class Repeating:
            def __init__(self, data):
                self.items = asynchronous(data)

            def __aiter__(self):
                return self.items

        node = self.node(collecting())
        failing_call = self.cluster(self.node(fail_after_an_item)).call
        for call, size in itertools.product(self.callers(node), (3, 300_000)):
            data = os.urandom(size)
            files = io.BytesIO(data), AsyncFile(data)
            for source in iter(data), asynchronous(data), Repeating(data), (byte for byte in data), *files:
                await self.fails(failing_call("f", source), mpreg.FAILED, "yes")
                for _ in range(2):
                    failure = await self.fails(call("f", source), mpreg.CANCELED, "yes")
                    self.assertIn("another call has read from this source", failure.message)
            for file, start in itertools.product(files, (0, 0, 1)):
                file.seek(start)
                self.assertEqual(b"".join(map(base64.b64decode, await call("f", file))), data[start:])
            source = Restarting()
            self.assertEqual([await call("f", source), await call("f", source)], [[1, 2], [1, 2]])

    @mock.patch.object(_upload, "FILE_GRACE", PATIENCE)
    async def test_file_can_be_sent_again_however_the_call_ends(self):
        class SlowFile(io.BytesIO):
            def stalls(self):
                if self.tell() and not released.is_set():
                    waiting.set()
                    return True
                return False

            def read(self, size):
                if self.stalls():
                    released.wait(PATIENCE)
                return super().read(size)

        class AsyncSlowFile(SlowFile):
            async def read(self, size):
                if self.stalls():
                    await is_set(released)
                return io.BytesIO.read(self, size)

        async def stream(*args):
            return [item async for item in cluster.stream(*args)]

        def take_back(upload):
            ending.set()
            return original["take_back"](upload)

        def take_back_async(upload):
            ending.set()
            return original["take_back_async"](upload)

        original = dict(vars(_upload.Upload))
        node, data = self.node(ignore), os.urandom(200_000)
        cluster, collector = self.cluster(node), self.cluster(self.node(collecting()))
        call, blocking = self.callers(node)
        endings = [(call, "succeed"), (call, "fail"), (call, "cancel"), (stream, "fail"), (stream, "cancel")]
        endings += [(blocking, "succeed"), (blocking, "fail")]
        for (start, how), kind in itertools.product(endings, (SlowFile, AsyncSlowFile)):
            waiting, ending, released, file = threading.Event(), threading.Event(), threading.Event(), kind(data)
            with mock.patch.multiple(_upload.Upload, take_back=take_back, take_back_async=take_back_async):
                task = asyncio.create_task(start("f", file))
                peer, request = await node.next()
                pull(peer, request, len(data))
                self.assertTrue(await is_set(waiting))
                if how == "cancel":
                    task.cancel()
                elif how == "fail":
                    failing(mpreg.FAILED, executed="yes")(peer, request)
                else:
                    peer.respond(request, {"f": None})
                self.assertTrue(await is_set(ending))
            self.assertEqual(await collector.call("f", iter([])), [])  # a round trip
            self.assertFalse(task.done(), "the call has returned while its file is being read")
            released.set()
            await asyncio.gather(task, return_exceptions=True)
            file.seek(0)
            self.assertEqual(b"".join(map(base64.b64decode, await collector.call("f", file))), data)

    @mock.patch.object(_upload, "FILE_GRACE", 0)
    async def test_late_read_of_an_earlier_call_is_noticed(self):
        class SlowFile(io.BytesIO):
            def read(self, size):
                if self.tell():
                    waiting.set()
                    released.wait(PATIENCE)
                return super().read(size)

        waiting, released, file = threading.Event(), threading.Event(), SlowFile(bytes(200_000))
        cluster = self.cluster(self.node(collecting()))
        first = asyncio.create_task(cluster.call("f", file))
        self.assertTrue(await is_set(waiting))
        first.cancel()
        await asyncio.wait([first])
        file.seek(0)
        released.set()
        await self.fails(cluster.call("f", file), mpreg.CANCELED, "yes")

    async def test_source_without_weak_references_is_released(self):
        items = (item for item in [1])
        source, alive = enumerate(items), weakref.ref(items)
        _reading.Reading().claim(source)
        del items, source
        _reading.forget_unused()
        self.assertIsNone(alive())

    async def test_http_response_that_is_cut_off(self):
        def response(body):
            data = io.BytesIO(b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n" + body)
            result = http.client.HTTPResponse(mock.Mock(makefile=lambda _: data))
            result.begin()
            result.read(1)
            return result

        cluster = self.cluster(self.node(collecting()))
        self.assertEqual(await cluster.call("f", response(b"_abc")), ["YWJj"])
        failure = await self.fails(cluster.call("f", response(b"_ab")), mpreg.CANCELED, "yes")
        self.assertIsInstance(failure.__cause__, EOFError)

    async def test_failed_source_cancels_the_call(self):
        def broken(error):
            yield 1
            raise error

        node = self.node(collecting())
        for call in self.callers(node):
            for source in iter, asynchronous:
                for error in OSError("disk"), SystemExit(1), asyncio.CancelledError():
                    failure = await self.fails(call("f", source(broken(error))), mpreg.CANCELED, "yes")
                    self.assertIs(failure.__cause__, error)
                    await node.next("cancel")
                failure = await self.fails(call("f", source([1, {"a": print}])), mpreg.CANCELED, "yes")
                self.assertIn("cannot send /input/1/a", failure.message)
                await node.next("cancel")
        self.assertEqual(node.received("input-end"), [])

    async def test_response_does_not_wait_for_a_blocked_source(self):
        def blocked():
            try:
                yield REQUEST_ID.get()
                waiting.set()
                released.wait(PATIENCE)
                yield "late"
            finally:
                closed.set()

        async def idle():
            try:
                yield REQUEST_ID.get()
                waiting.set()
                await asyncio.Event().wait()
            finally:
                closed.set()

        REQUEST_ID.set("r7")
        node = self.node(ignore)
        for call, source in itertools.product(self.callers(node), (blocked, idle)):
            waiting, released, closed = threading.Event(), threading.Event(), threading.Event()
            items = source()  # which the reference keeps from being collected
            task = asyncio.create_task(call("f", items))
            peer, request = await node.next()
            pull(peer, request, 1000)
            self.assertEqual((await node.next("input"))[1]["item"], "r7")
            self.assertTrue(await is_set(waiting))
            peer.respond(request, {"f": "early"})
            self.assertEqual(await task, "early")
            released.set()
            self.assertTrue(await is_set(closed))
        self.assertEqual(len(node.received("input")), 4)

    async def test_bidirectional(self):
        def mirror(peer, message):
            if message["role"] == "rpc":
                pull(peer, message, 1000)
            elif message["role"] == "input":
                peer.item(message, message["item"] + 1)
            elif message["role"] == "input-end":
                peer.respond(message, {})

        async def questions():
            n = 0
            while n < 3:
                yield n
                n = await replies.get()

        replies, seen = asyncio.Queue(), []
        async for reply in self.cluster(self.node(mirror)).stream("f", questions()):
            seen.append(reply)
            replies.put_nowait(reply)
        self.assertEqual(seen, [1, 2, 3])


class ClosingTest(AsyncCase):
    async def test_streams_are_generators(self):
        cluster = self.cluster(self.node())
        self.assertTrue(inspect.isasyncgen(cluster.stream("f")))
        self.assertEqual(inspect.getgeneratorstate(cluster.blocking().stream("f")), inspect.GEN_CREATED)
        self.assertTrue(inspect.isgenerator(cluster.blocking().stream("f")))

    async def test_closing_while_the_reader_waits(self):
        node = self.node(ignore)
        cluster = self.cluster(node)
        stream = cluster.stream("f")
        reader = asyncio.ensure_future(anext(stream))
        await node.next()
        await stream.aclose()
        await node.next("cancel")
        await self.fails(reader, mpreg.CANCELED, "maybe")

        stream = cluster.blocking().stream("f")
        reader = asyncio.create_task(asyncio.to_thread(next, stream))
        await node.next()
        stream.close()
        await node.next("cancel")
        await self.fails(reader, mpreg.CANCELED, "maybe")

    async def test_idle_stream_that_is_an_input_ends_with_its_call(self):
        producer, consumer = self.node(ignore), self.node(collecting())
        for stream in self.cluster(producer).stream, self.cluster(producer).blocking().stream:
            call = asyncio.create_task(self.cluster(consumer).call("f", stream("g")))
            await producer.next()
            call.cancel()
            await producer.next("cancel")
