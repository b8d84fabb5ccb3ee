"""Sends values through a node to a worker in the same process and back, and prints those that changed."""

import asyncio
import datetime
import decimal
import math
import sys
import uuid

import numpy

import mpreg

TIME = datetime.datetime(2026, 3, 1, 8, 0, 0, 5, datetime.timezone(datetime.timedelta(hours=2)))
CUBE = numpy.arange(24).reshape(2, 3, 4)
VALUES = [
    b"\xff" * 300_000, TIME, TIME.date(), uuid.UUID(int=7), decimal.Decimal("0.1234567890123456789012345678901"),
    {1, 2}, {1: b"", TIME.date(): None}, [math.nan, -math.inf, 2**80], {"": b"", "a/b": [{"é": b"x"}]},
    CUBE.astype("f2"), CUBE.astype("u8"), CUBE > 5, numpy.zeros((0, 3), "i1"), numpy.zeros(0), numpy.zeros(0, bool),
]  # fmt: skip


def same(value=None):
    return value


def repeat(value):
    yield value
    yield 1


async def main(url):
    worker = mpreg.Worker(url, functions=[same, repeat])
    serving = asyncio.create_task(worker.serve())
    async with mpreg.Cluster(url) as client:
        cluster = client.options(wait=True, timeout=60)
        for value in VALUES:
            request = cluster.request()
            part = request.add("same", {"outer": request.add("same", [b"", value])[1], "other": b""})
            paths = {
                "argument": await cluster.call("same", value),
                "keyword": await cluster.call("same", value=value),
                "list of items": (await cluster.call("repeat", value))[0],
                "stream": [item async for item in cluster.stream("repeat", value)][0],  # noqa: RUF015
                "reference": (await request.run())[part]["outer"],
            }
            for path, got in paths.items():
                if repr(got) != repr(value):
                    print(f"{path}: got {got!r:.200}, want {value!r:.200}")
    await worker.leave()
    await serving
    print(len(VALUES), "values")


asyncio.run(main(sys.argv[1]))
