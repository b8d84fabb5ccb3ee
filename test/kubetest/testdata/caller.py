"""Calls each function of a JSON object with its argument until the input ends, and prints a line for each call."""

import asyncio
import json
import sys

import mpreg


async def main() -> None:
    ended = asyncio.create_task(asyncio.to_thread(sys.stdin.read))
    async with mpreg.Cluster() as cluster:

        async def repeat(function: str, argument: object) -> None:
            while not ended.done():
                try:
                    await cluster.options(timeout=10).call(function, argument)
                    print(function, flush=True)
                except mpreg.Error as error:
                    print(function, json.dumps(str(error)), flush=True)
                await asyncio.sleep(0.05)

        await asyncio.gather(*(repeat(*item) for item in json.loads(sys.argv[1]).items()))


asyncio.run(main())
