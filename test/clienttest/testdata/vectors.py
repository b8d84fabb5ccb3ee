"""Sends as many requests as its second argument says, and prints each outcome as a line of JSON."""

import asyncio
import json
import sys

import mpreg


async def main(url: str, count: int) -> None:
    async with mpreg.Cluster(url) as cluster:
        for _ in range(count):
            request = cluster.request()
            request.add("f", "text", {"a/b": [request.add("g", 1.0), None]}, key=request.add("g")["part"][0])
            try:
                outcome = {"r": await request.run()}
            except mpreg.Error as error:
                outcome = {"error": {"code": error.code, "message": error.message, "details": error.details}}
            print(json.dumps(outcome), flush=True)


asyncio.run(main(sys.argv[1], int(sys.argv[2])))
