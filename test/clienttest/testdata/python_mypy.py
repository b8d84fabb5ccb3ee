"""Is only type-checked. In strict mode, mypy reports a "type: ignore" on a line without that error."""

from collections.abc import AsyncIterator, Iterator
from typing import Any

from typing_extensions import assert_type

import mpreg


@mpreg.declare("shop.Price")
def price(sku: str, *, count: int = 1) -> float:
    raise NotImplementedError


@mpreg.function
async def name(n: int) -> str:
    return ""


def count(n: int) -> Iterator[int]:
    yield n


async def feed() -> AsyncIterator[bytes]:
    yield b""


async def calls(cluster: mpreg.Cluster, blocking: mpreg.BlockingCluster) -> None:
    assert_type(await cluster.call(price, "a", count=2), float)
    assert_type(await cluster.call("price", 1), Any)
    assert_type(blocking.call(name, 1), str)
    assert_type(blocking.call(count, 1), list[int])
    assert_type(next(blocking.stream(feed)), bytes)
    assert_type(await anext(cluster.stream(count, 1)), int)
    await cluster.call(price, 1)  # type: ignore[call-overload]
    blocking.call(name)  # type: ignore[call-overload]

    request = cluster.request()
    untyped: mpreg.Command = request.add("sku")
    total = request.add(price, untyped).at("eu")
    results = await request.run()
    assert_type(results[total], float)
    assert_type(results[untyped], Any)
