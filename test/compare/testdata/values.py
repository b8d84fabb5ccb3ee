"""Prints what the Python SDK makes of the inputs of test/compare/values.

    values.py worker URL   provides the functions that describe an argument
    values.py caller URL   asks the node's functions for each input, and sends some of them back
"""

import asyncio
import os
import sys
import threading

import mpreg


def describe(value):
    """Returns a text for each half of a pair, or one for any other value."""
    if isinstance(value, dict) and "Slot" in value:
        return [ascii(value["A"]), ascii(value["B"])]
    return [ascii(value)]


def work(url):
    # A worker asks for CBOR only if a function has a binary parameter.
    @mpreg.function("python")
    async def see(name, value, unused: bytes = b""):
        return {"python": describe(value)}

    @mpreg.function("python")
    async def see_keyword(name, X, unused: bytes = b""):  # noqa: N803 - the name of a Go field
        return {"python": describe(X)}

    @mpreg.function("python")
    async def see_member(name, members, unused: bytes = b""):
        return {"python": describe(members["X"])}

    mpreg.serve(url)


async def result(cluster, name):
    return await cluster.call("make", name)


async def item(cluster, name):
    return [value async for value in cluster.stream("make_stream", name)][1]


async def collected(cluster, name):
    return (await cluster.call("make_stream", name))[1]


async def receive(cluster, codec, route, name, subjects):
    try:
        texts = describe(await route(cluster.options(codec=codec), name))
    except mpreg.Error as error:
        texts = [f"error: code {error.code}"] * len(subjects)
    for subject, text in zip(subjects, texts, strict=True):
        print(f"{subject} route={route.__name__} codec={codec} path=direct receiver=python\t{text}")


async def send_back(cluster, codec, name, subject):
    """Sends a value that the SDK has decoded from CBOR, which gives it the SDK's types for bytes and times."""
    try:
        value = await result(cluster.options(codec="cbor"), name)
        seen = await cluster.options(codec=codec, at="go").call("see", name, value)
    except (mpreg.Error, TypeError, ValueError):
        seen = {"typed": ["error"], "any": ["error"]}
    for receiver, (text,) in seen.items():
        print(f"{subject} route=sent-back codec={codec} path=direct receiver={receiver}\t{text}")


async def call(url):
    async with mpreg.Cluster(url) as cluster:
        for name, subjects in (await cluster.call("subjects")).items():
            await asyncio.gather(*(
                receive(cluster, codec, route, name, subjects)
                for codec in ("cbor", "json")
                for route in (result, item, collected)
            ))
            if len(subjects) == 1:
                await send_back(cluster, "cbor", name, *subjects)
                await send_back(cluster, "json", name, *subjects)


def exit_with_test():
    """Ends this process when its standard input ends, so that it cannot outlive a test that has timed out."""
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    role, node_url = sys.argv[1:]
    if role == "worker":
        threading.Thread(target=exit_with_test, daemon=True).start()
        work(node_url)
    else:
        asyncio.run(call(node_url))
