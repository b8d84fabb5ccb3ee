"""One process of the benchmark: `contenders.py LIBRARY server|client ADDRESS`. See compare.py."""

from __future__ import annotations

import asyncio
import concurrent.futures
import json
import os
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

import numpy

ARRAY = numpy.random.default_rng(0).random(2_500_000, dtype=numpy.float32)  # 10 MB
SMALL = {"id": 7, "text": "x" * 64, "scores": [0.25, 0.5]}

Call = Callable[[str, Any], Awaitable[Any]]


def serve_mpreg(url: str) -> None:
    import mpreg

    mpreg.function(name="array")(lambda value: value)
    mpreg.function(name="small")(lambda value: value)
    mpreg.function(name="cpu")(lambda _: time.process_time())
    mpreg.serve(url)


def connect_mpreg(url: str) -> Call:
    import mpreg

    return mpreg.Cluster(url).call


_GRPC_OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]


def _encode(value: Any) -> bytes:
    return json.dumps(value).encode()


def serve_grpc(address: str) -> None:
    import grpc

    handlers = {
        "array": grpc.unary_unary_rpc_method_handler(lambda data, _: data),
        "small": grpc.unary_unary_rpc_method_handler(lambda value, _: value, json.loads, _encode),
        "cpu": grpc.unary_unary_rpc_method_handler(lambda *_: str(time.process_time()).encode()),
    }
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(), options=_GRPC_OPTIONS)
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("bench", handlers)])
    server.add_insecure_port(address)
    server.start()
    server.wait_for_termination()


def connect_grpc(address: str) -> Call:
    import grpc

    channel = grpc.aio.insecure_channel(address, options=_GRPC_OPTIONS)
    methods = {name: channel.unary_unary(f"/bench/{name}") for name in ("array", "cpu")}
    methods["small"] = channel.unary_unary("/bench/small", _encode, json.loads)
    return lambda function, data: methods[function](data or b"")


async def server_cpu(call: Call) -> float:
    return float(await call("cpu", None))


def node_cpu() -> list[float]:
    """Returns the node's seconds of CPU, or nothing if there is no node."""
    if "NODE_PID" not in os.environ:
        return []
    clock = ~int(os.environ["NODE_PID"]) << 3 | 2  # clock_getcpuclockid on Linux, which Python lacks
    return [time.clock_gettime(clock)]


async def measure(call: Call, function: str, payload: Any, calls: int, callers: int) -> list[float]:
    """Returns the seconds of CPU per call of the client, the node if there is one, and the server."""

    async def repeat() -> None:
        for _ in range(calls // callers):
            await call(function, payload)

    result = await call(function, payload)
    if not (numpy.array_equal(result, payload) if payload is ARRAY else result == payload):
        raise ValueError("the echo differs")
    server = await server_cpu(call)
    before = [time.process_time(), *node_cpu(), server]
    await asyncio.gather(*(repeat() for _ in range(callers)))
    after = [time.process_time(), *node_cpu(), await server_cpu(call)]
    return [(end - start) / calls for start, end in zip(before, after, strict=True)]


async def run_client(library: str, address: str) -> None:
    """Runs one measurement for each line of standard input."""
    call = connect_grpc(address) if library == "grpc" else connect_mpreg(address)
    payloads = {"small": SMALL, "array": ARRAY.tobytes() if library == "grpc" else ARRAY}
    for _ in range(300):  # until the server is up
        try:
            await server_cpu(call)
            break
        except Exception:
            await asyncio.sleep(0.1)
    while line := await asyncio.to_thread(sys.stdin.readline):
        function, calls, callers = line.split()
        print(*await measure(call, function, payloads[function], int(calls), int(callers)), flush=True)


def main(library: str, role: str, address: str) -> None:
    if role == "client":
        asyncio.run(run_client(library, address))
    elif library == "grpc":
        serve_grpc(address)
    else:
        serve_mpreg(address)


if __name__ == "__main__":
    main(*sys.argv[1:])
