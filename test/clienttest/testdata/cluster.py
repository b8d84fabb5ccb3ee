"""Uses all that the client has, and prints what it gets."""

import asyncio
import json
import sys

import mpreg


@mpreg.function("script", idempotent=True)
def joined(*parts, sep="+"):
    return sep.join(map(str, parts))


@mpreg.function("script")
async def through(n):
    return [mpreg.caller()["name"], await mpreg.cluster().call("add", n, 1)]


@mpreg.function("script")
def broken():
    raise mpreg.Error(2001, "out of paper", {"tray": 2})


def show(name, value):
    print(name, json.dumps(value, separators=(",", ":")), flush=True)


async def main(*urls):
    worker = asyncio.create_task(mpreg.Worker(*urls, token="worker").serve())
    async with mpreg.Cluster(*urls, token="ann") as cluster:
        show("call", await cluster.call("add", 1, 2))
        show("keywords", await cluster.call("grow", 100, rate=0.5, years=2))
        show("stream", [item async for item in cluster.stream("count", 200)][-1])
        show("loc", await cluster.options(at="b", timeout=20).call("where"))
        request = cluster.request()
        three = request.add("add", 1, 2)
        both = request.add("echos", three, {"x/y": [three]})
        part = request.add("echo", both[1]["x/y"][0])
        request.returns(three)
        results = await request.run()
        show("request", [results[three], results[part]])
        patient = cluster.options(wait=True, timeout=20)
        show("worker", await patient.call("joined", 1, 2, sep="-"))
        show("caller", await cluster.call("through", 4))
        events = []
        await cluster.options(on_event=lambda e: events.append(e["what"])).call("add", 1, 2)
        show("events", events)
        for function in "broken", "add", "nope":
            try:
                await cluster.call(function)
            except mpreg.Error as error:
                show(function, [error.code, error.executed, error.details.get("tray")])
        try:
            await asyncio.wait_for(cluster.call("forever"), 0.1)
        except asyncio.TimeoutError:
            show("canceled", await cluster.call("canceled"))
        large = "x" * (3 << 20)
        show("large", await cluster.call("echo", large) == large)
        show("restart", await cluster.call("restart"))
        show("after", [await patient.call("add", n, n) for n in range(3)])
    worker.cancel()


asyncio.run(main(*sys.argv[1:]))
