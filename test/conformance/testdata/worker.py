"""Provides the functions of functions_test.go. Some are async and some run in threads, to cover both."""

import asyncio
import dataclasses
import itertools

import suite

import mpreg

try:
    import numpy as np
    import numpy.typing as npt

    Floats = npt.NDArray[np.float32]
except ModuleNotFoundError:  # the scenarios that call halve are skipped
    Floats = list

OUT_OF_PAPER = 2001
SHARDS = ("shard=a", "shard=b", "shard=c")
run_ids = itertools.count(1)


@dataclasses.dataclass
class Status:
    ready: int = 0


@dataclasses.dataclass
class Deployment:
    pods: dict[int, int]
    port: int
    status: Status


class Run:
    """Reports one execution of a function to its probe."""

    def __init__(self, worker, key):
        self.report = lambda op, **more: suite.invoke(worker, op, {"key": key, "run": self.id, **more})
        self.id, self.call = next(run_ids), mpreg.current_call()
        info = {
            "function": self.call.function,
            "caller": mpreg.caller().get("name"),
            "sender": self.call.sender,
            "headers": {**self.call.headers},
        }
        printed = repr([self.call, mpreg.caller(), mpreg.cluster()])
        self.entered = self.report("enter", info=info, printed=printed, timeout_ms=1000 * (self.call.timeout or 0))


def pure_functions():
    def add(a: int, b: int) -> int:
        return a + b

    def identity(value):
        return value

    def reverse(data: bytes) -> bytes:
        return data[::-1]

    def halve(values: Floats) -> Floats:
        return values / 2

    def numbers(d: Deployment) -> list[int]:
        return [d.pods[1], d.pods[2], int(d.port), d.status.ready]

    def size(tags: list[str], counts: dict[str, int]) -> int:
        return len(tags) + len(counts)

    def repeat(text: str, n: int) -> str:
        if n < 0:
            raise ValueError("negative count")
        return text * n

    def join(words, options=None, **keywords):
        return (options or keywords)["separator"].join(words)

    def greet(*, name: str, age: int) -> str:
        return f"{name} is {age}"

    def count(n, fail):
        yield from range(n)
        if fail:
            raise mpreg.Error(OUT_OF_PAPER, "out of paper")

    async def nested(fun, key):
        return await mpreg.cluster().call(fun, key)

    yield from map(mpreg.function, [add, identity, reverse, halve, numbers, repeat, join, greet, count, nested])
    yield mpreg.function(size)
    yield mpreg.function(*SHARDS, name="shard")(lambda: mpreg.shard() or "")
    yield mpreg.function(*SHARDS, name="last-loc")(lambda: mpreg.shard() or mpreg.locs()[-1])


def failing_functions(worker):
    def fail(key: str, how: str):
        Run(worker, key).entered.result()
        if how == "code":
            raise mpreg.Error(OUT_OF_PAPER, "out of paper", {"tray": 2})
        raise ZeroDivisionError("out of order") if how == "panic" else RuntimeError("boom")

    async def fail_with(name):
        raise mpreg.Error(**await suite.ask(worker, "failure", {"key": name}))

    async def fail_after_item(name):
        yield "first"
        await fail_with(name)

    yield mpreg.function(fail)
    yield mpreg.function(*SHARDS, name="fail-with")(fail_with)
    yield mpreg.function(name="fail-after-item")(fail_after_item)


def probed_functions(worker):
    def record(key, _value):
        Run(worker, key).entered.result()
        return "done"

    async def block(key, _value=None):
        run = Run(worker, key)
        try:
            await asyncio.wrap_future(run.entered)
            await asyncio.wrap_future(run.report("wait"))
        except asyncio.CancelledError:
            run.entered.add_done_callback(lambda _: run.report("canceled"))
            raise
        return "done"

    def block_stubbornly(key):
        run = Run(worker, key)
        run.entered.result()
        released = run.report("wait")
        while not released.done():
            if run.call.wait_canceled(0.005):
                run.report("canceled")
                released.result()
        return "done"

    async def block_then_fill(key, size):
        await block(key)
        return "x" * size

    async def trickle(key):
        yield "first"
        yield await block(key)

    def flood(key):
        run = Run(worker, key)
        run.entered.result()
        try:
            while True:
                yield "x" * 4096
                run.report("yielded").result()
        finally:
            run.report("canceled")
            run.report("release")

    for name, function, options in [
        ("record", record, {}),
        ("forbidden", record, {}),
        ("block", block, {}),
        ("block-with", block, {}),
        ("block-idempotent", block, {"idempotent": True}),
        ("block-serially", block, {"max_concurrent": 1}),
        ("block-sharded", block, {"max_concurrent": 1, "sharded": True}),
        ("block-stubbornly", block_stubbornly, {}),
        ("block-stubbornly-serially", block_stubbornly, {"max_concurrent": 1}),
        ("block-then-fill", block_then_fill, {}),
        ("trickle", trickle, {"idempotent": True}),
        ("trickle-sharded", trickle, {"sharded": True}),
        ("flood", flood, {}),
    ]:
        yield mpreg.function(name=name, **options)(function)


@dataclasses.dataclass
class Part:
    n: int
    padding: str = ""


def input_functions(worker):
    def consume(key: str, pause_at: int, parts: mpreg.Input[Part]) -> int:
        run = Run(worker, key)
        run.entered.result()
        n, error = 0, None

        def pause():
            if n == pause_at:
                released = run.report("wait")
                while not released.done() and not run.call.wait_canceled(0.005):
                    pass

        try:
            pause()
            for part in parts:
                if part.n != n:
                    raise mpreg.Error(OUT_OF_PAPER, "out of order")
                n += 1
                run.report("consumed").result()
                pause()
        except mpreg.Error as failure:  # the call must fail even though the input's error is ignored
            error = str(failure)
            if failure.code == OUT_OF_PAPER:
                raise
        finally:
            run.report("input-ended", error=error)
        return n

    async def consume_one(key: str, parts: mpreg.Input[Part]):
        await asyncio.wrap_future(Run(worker, key).entered)
        await anext(parts)
        raise mpreg.Error(OUT_OF_PAPER, "out of paper")

    async def mirror(parts: mpreg.Input[Part]):
        async for part in parts:
            yield part.n

    yield mpreg.function(idempotent=True)(consume)
    yield mpreg.function(name="consume-one", idempotent=True)(consume_one)
    yield mpreg.function(mirror)


class Workers:
    def __init__(self):
        self.workers, self.tasks = {}, {}

    async def serve(self, worker, marker, urls, token, ca, cert, key):
        functions = [*pure_functions(), *failing_functions(worker), *probed_functions(worker), *input_functions(worker)]
        functions.append(mpreg.function(name=marker)(lambda: None))
        options = suite.connection_options(token, ca, cert, key)
        self.workers[worker] = mpreg.Worker(*urls, functions=functions, **options)
        self.tasks[worker] = [asyncio.create_task(self.workers[worker].serve())]

    async def drain(self, worker):
        self.tasks[worker].append(asyncio.create_task(self.workers[worker].leave()))
        await asyncio.sleep(0)  # lets the task start

    async def stop(self, worker):
        await asyncio.gather(self.workers.pop(worker).leave(), *self.tasks.pop(worker))


asyncio.run(suite.run(Workers()))
