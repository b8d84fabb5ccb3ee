"""A worker whose functions, one of each kind, return their shard."""

import asyncio

import mpreg

SHARDS = "shard=0", "shard=1", "shard=2"


@mpreg.function(*SHARDS)
def plain():
    return [mpreg.shard()]


@mpreg.function(*SHARDS)
async def coroutine():
    await asyncio.sleep(0.001)  # lets the calls for the other shards start
    return [mpreg.shard()]


@mpreg.function(*SHARDS)
def generator():
    yield mpreg.shard()


@mpreg.function(*SHARDS)
async def async_generator():
    await asyncio.sleep(0.001)
    yield mpreg.shard()


mpreg.serve()
