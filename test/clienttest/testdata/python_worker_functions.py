"""A worker with the habits of machine-learning code. Its argument says where it serves: "main" or "thread"."""

import asyncio
import contextlib
import dataclasses
import datetime
import multiprocessing
import os
import signal
import sys
import threading
import time

import mpreg

released = threading.Event()


@dataclasses.dataclass
class Upload:
    data: bytes
    taken: datetime.datetime


@mpreg.function
def pid():
    return os.getpid()


with contextlib.suppress(ModuleNotFoundError):  # the other functions are tested without numpy too
    import numpy
    from numpy.typing import NDArray

    @mpreg.function
    def inspect(upload: Upload, weights: NDArray[numpy.float32], scale: int = 2) -> str:
        weights *= scale
        return f"{upload.data!r} {upload.taken.timestamp()} {weights.dtype} {weights.tolist()}"

    @mpreg.function
    def produce():
        return {"data": b"\x00\xff", "matrix": numpy.eye(2, dtype=">f4").T}


@mpreg.function
def square(n: int) -> int:
    return n * n


@mpreg.function
def text(size):
    return "x" * size


@mpreg.function
def nested():
    """Makes nested calls from a thread in both ways, after one that fails."""
    cluster = mpreg.cluster()
    try:
        cluster.blocking().call("nope")
    except mpreg.Error as error:
        return [error.code, cluster.blocking().call("square", 2), asyncio.run(cluster.call("square", 3))]
    return None


@mpreg.function
def hold():
    """Reports that it is running, and runs until release is called."""
    mpreg.cluster().blocking().call("started")
    return released.wait(60)


@mpreg.function
def release():
    released.set()


@mpreg.function
def children(method):
    """Returns the exit codes of a child that ends by itself and of one that is terminated at once."""
    context = multiprocessing.get_context(method)
    ending, sleeping = context.Process(target=pid), context.Process(target=time.sleep, args=(600,))
    ending.start()
    sleeping.start()
    sleeping.terminate()
    ending.join()
    sleeping.join()
    return [ending.exitcode, sleeping.exitcode == -signal.SIGTERM]


# There is deliberately no check of __name__, which a spawned child would normally need.
if sys.argv[1:] == ["thread"]:
    threading.Thread(target=mpreg.serve).start()  # and the main thread ends
else:
    mpreg.serve()
