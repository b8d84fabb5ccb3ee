"""Calls a node with the settings of the environment, or serves as its worker if there is an argument."""

import asyncio
import os
import ssl
import sys

import mpreg


@mpreg.function
async def outer():
    return await mpreg.cluster().call("div")


async def main():
    options = {"ssl": ssl.create_default_context(cafile=ca)} if (ca := os.environ.get("TEST_CA")) else {}
    async with mpreg.Cluster(**options) as cluster:
        try:
            print(await cluster.call("echo", "connected"))
        except mpreg.Error as error:
            print(error)


if sys.argv[1:]:
    mpreg.serve()
else:
    asyncio.run(main())
