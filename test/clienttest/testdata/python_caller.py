"""Runs the scenario that its argument names against the node at MPREG_URL."""

import asyncio
import os
import sys
from unittest import mock

import mpreg
from mpreg import _connection, _websocket


def show_error(call):
    try:
        call()
    except mpreg.Error as error:
        print(error.code, error.executed)


def secured():
    large = "x" * (3 << 20)
    with mpreg.BlockingCluster() as cluster:
        print(cluster.call("echo", large) == large)
    show_error(lambda: mpreg.BlockingCluster(os.environ["MPREG_URL"]).call("echo", 1))


def fan_out():
    cluster = mpreg.BlockingCluster().options(prefer="zone=a", hedge=True)
    request = cluster.request()
    hits = request.add("search").at_each("shard=*", require_shards=3).optional("none", timeout=60)
    lengths = request.add("length", hits.each()).key(hits.each())
    results = request.run()
    print(results[lengths], results.shards(hits), results.missing(hits), [p.error.message for p in results.left_out])
    hits.at_each("shard=*", require_shards=4)
    show_error(request.run)


async def cancel_uploads():
    async with mpreg.Cluster() as cluster:
        await cluster.call("echo", 0)
        connection = cluster._client._pools[asyncio.get_running_loop()].usable()
        websocket = connection._websocket
        no_stall = mock.patch.object(_connection, "STALL", float("inf"))
        for value in "é" * _websocket.CHUNK, bytes(2 * _websocket.CHUNK):
            # A ping follows each fragment. Pretend that the link is full at that point.
            with mock.patch.object(websocket, "ping", websocket.pause_writing), no_stall:
                upload = asyncio.create_task(cluster.call("store", value))
                await asyncio.sleep(0)
                upload.cancel()
                await asyncio.wait([upload])
            websocket.resume_writing()
            await cluster.call("echo", 0)
            print("lost" if connection.closed.done() else "kept")


def canceled_upload():
    asyncio.run(cancel_uploads())


globals()[sys.argv[1]]()
