"""Calls the functions of an mpreg cluster, and provides functions to it.

From asyncio, from blocking code, and as a worker::

    async with mpreg.Cluster("ws://127.0.0.1:6747") as cluster:
        print(await cluster.call("add", 1, 2))

    with mpreg.BlockingCluster("ws://127.0.0.1:6747") as cluster:
        print(cluster.call("add", 1, 2))

    @mpreg.function("gpu", idempotent=True)
    def predict(x): ...

    mpreg.serve("ws://127.0.0.1:6747")
"""

from ._blocking import BlockingCluster, BlockingRequest
from ._call import Call, caller, cluster, current_call, locs, shard
from ._cluster import Cluster, Request
from ._errors import (
    CANCELED,
    DEADLINE_EXCEEDED,
    FAILED,
    INTERNAL,
    INVALID_ARGUMENT,
    INVALID_REQUEST,
    NOT_FOUND,
    PERMISSION_DENIED,
    RESOURCE_EXHAUSTED,
    UNAUTHENTICATED,
    UNAVAILABLE,
    WRONG_CLUSTER,
    Busy,
    Error,
)
from ._function import declare, function
from ._graph import Command, LeftOut, Results
from ._input import Input, InputFile
from ._serve import serve
from ._settings import LARGEST
from ._window import WINDOW
from ._worker import THREADS, Worker

__version__ = "0.10.0"

__all__ = [
    "CANCELED",
    "DEADLINE_EXCEEDED",
    "FAILED",
    "INTERNAL",
    "INVALID_ARGUMENT",
    "INVALID_REQUEST",
    "LARGEST",
    "NOT_FOUND",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "THREADS",
    "UNAUTHENTICATED",
    "UNAVAILABLE",
    "WINDOW",
    "WRONG_CLUSTER",
    "BlockingCluster",
    "BlockingRequest",
    "Busy",
    "Call",
    "Cluster",
    "Command",
    "Error",
    "Input",
    "InputFile",
    "LeftOut",
    "Request",
    "Results",
    "Worker",
    "caller",
    "cluster",
    "current_call",
    "declare",
    "function",
    "locs",
    "serve",
    "shard",
]

# Tracebacks and help name the package, because the private modules may change.
for _public in map(globals().get, __all__):
    if callable(_public):
        _public.__module__ = __name__
