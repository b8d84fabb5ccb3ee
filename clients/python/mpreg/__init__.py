"""Calls functions of an mpreg cluster, and offers functions to it. It needs the package websockets.

async with mpreg.Cluster("ws://127.0.0.1:6747") as cluster:
    print(await cluster.call("add", 1, 2))

@mpreg.function("gpu", idempotent=True)
def predict(x): ...

mpreg.serve("ws://127.0.0.1:6747")
"""

from ._cluster import WINDOW, Cluster, Command, Request, Results
from ._connection import LARGEST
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
from ._worker import THREADS, Worker, caller, cluster, function, locs, serve, shard

__all__ = [
    "Busy",
    "CANCELED",
    "Cluster",
    "Command",
    "DEADLINE_EXCEEDED",
    "Error",
    "FAILED",
    "INTERNAL",
    "INVALID_ARGUMENT",
    "INVALID_REQUEST",
    "LARGEST",
    "NOT_FOUND",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "Request",
    "Results",
    "THREADS",
    "UNAUTHENTICATED",
    "UNAVAILABLE",
    "WINDOW",
    "WRONG_CLUSTER",
    "Worker",
    "caller",
    "cluster",
    "function",
    "locs",
    "serve",
    "shard",
]
