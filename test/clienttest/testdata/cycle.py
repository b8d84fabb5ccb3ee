"""A worker whose functions call each other forever."""

import mpreg


@mpreg.function
async def ping():
    return await mpreg.cluster().call("pong")


@mpreg.function
async def pong():
    return await mpreg.cluster().call("ping")


mpreg.serve()
