"""A caller or a worker for load_test.go. A caller stops when its input ends, and a worker on SIGTERM."""

import asyncio
import concurrent.futures
import contextlib
import itertools
import os
import sys
import threading
import time

import mpreg

mode, urls = sys.argv[1:]
FUNCTIONS = ["on_node", "on_worker"] * 4
numbers, stopping = itertools.count(), threading.Event()


def report(call_id, event):
    os.write(1, f"{call_id} {event}\n".encode())  # one write, so that threads do not mix their lines


def on_worker(call_id):
    report(call_id, "ran")
    time.sleep(0.005)  # keeps calls in flight
    return call_id


@contextlib.contextmanager
def reported_call(function):
    call_id = f"{function}-{next(numbers)}"
    try:
        yield call_id
    except mpreg.Error as error:
        print(call_id, error, file=sys.stderr)
        report(call_id, f"{error.code} {error.executed}")
    else:
        report(call_id, "ok")


def stop_at_end_of_input():
    sys.stdin.read()
    stopping.set()


async def caller():
    async def repeat(function):
        while not stopping.is_set():
            with reported_call(function) as call_id:
                assert await cluster.options(wait=True).call(function, call_id) == call_id

    async with mpreg.Cluster(urls) as cluster:
        await asyncio.gather(asyncio.to_thread(stop_at_end_of_input), *map(repeat, FUNCTIONS))


def blocking_caller():
    def repeat(function):
        while not stopping.is_set():
            with reported_call(function) as call_id:
                assert cluster.options(wait=True).call(function, call_id) == call_id

    with mpreg.BlockingCluster(urls) as cluster, concurrent.futures.ThreadPoolExecutor(len(FUNCTIONS)) as threads:
        results = threads.map(repeat, FUNCTIONS)
        stop_at_end_of_input()
        list(results)


if mode == "worker":
    mpreg.function(on_worker)
    mpreg.serve(urls)
elif mode == "caller":
    asyncio.run(caller())
else:
    blocking_caller()
