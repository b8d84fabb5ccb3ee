"""A worker that a node starts with Supervise."""

import itertools
import os
import time

import mpreg


@mpreg.function("python", idempotent=True)
def python_pid():
    return os.getpid()


@mpreg.function("python", idempotent=True)
def python_sum(numbers):
    time.sleep(0.001)  # so that calls run when the worker is killed
    return sum(numbers)


@mpreg.function("python")
def python_count(n=None):
    try:
        yield from range(n) if n is not None else itertools.count()
    finally:
        print("closed", flush=True)


@mpreg.function("python")
async def python_letters(text):
    try:
        for letter in text:
            yield letter
    finally:
        print("no more letters", flush=True)


@mpreg.function("python", max_concurrent=1)
def python_sleep(seconds):
    time.sleep(seconds)
    return seconds


@mpreg.function("small", name="python_size")
def small():
    return "small"


@mpreg.function("large", name="python_size")
def large():
    return "large"


@mpreg.function("python")
def python_busy():
    raise mpreg.Busy("the GPU is taken")


@mpreg.function("python")
def python_length(text):
    return len(text)


mpreg.serve()
