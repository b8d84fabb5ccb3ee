"""The connection to the Go test. script_test.go describes the protocol."""

import asyncio
import concurrent.futures
import itertools
import json
import ssl
import sys
import threading
import traceback

_ids = itertools.count(1)
_replies = {}
_writing = threading.Lock()


def _write(**line):
    text = json.dumps(line)
    with _writing:
        print(text, flush=True)


def invoke(target, op, value):
    """Invokes an operation on an object of the test, from any thread. Returns a future."""
    reply, number = concurrent.futures.Future(), next(_ids)
    reply.set_running_or_notify_cancel()  # so that canceling a waiter leaves it intact
    _replies[number] = reply
    _write(id=number, op=op, object=target, value=value)
    return reply


async def ask(target, op, value):
    return await asyncio.wrap_future(invoke(target, op, value))


def connection_options(token, ca, cert="", key=""):
    if not ca:
        return {}
    context = ssl.create_default_context(cafile=ca)
    if cert:
        context.load_cert_chain(cert, key)
    return {"token": token or None, "ssl": context}


async def _perform(operations, line):
    try:
        value = await getattr(operations, line["op"])(**line["value"])
    except Exception as error:
        traceback.print_exc()
        value = repr(error)
    _write(id=line["id"], value=value)


async def run(operations):
    """Performs the test's operations, which are the object's methods, until the input ends."""
    loop, tasks = asyncio.get_running_loop(), set()

    def start(line):
        task = loop.create_task(_perform(operations, line))
        tasks.add(task)
        task.add_done_callback(tasks.discard)

    def read():
        for line in map(json.loads, sys.stdin):
            if "op" in line:
                loop.call_soon_threadsafe(start, line)
            else:
                _replies.pop(line["id"]).set_result(line["value"])

    await asyncio.to_thread(read)
