"""Sends the test's requests with the asyncio client, or with the blocking one."""

import asyncio
import base64
import concurrent.futures
import contextlib
import sys

import suite

import mpreg

with contextlib.suppress(ModuleNotFoundError):  # only the scenarios with arrays need it
    import numpy as np

CANCELED = {"error": {"code": mpreg.CANCELED, "message": "canceled", "details": {"executed": "maybe"}}}
FROM_JSON = {"": lambda value: value, "bytes": base64.b64decode, "float32": lambda value: np.array(value, np.float32)}


def view(cluster, request):
    timeout = request["timeout_ms"] / 1000 or None
    cluster = cluster.options(timeout=timeout, headers=request["headers"] or {}, idempotent=request["idempotent"])
    if request.get("key"):
        cluster = cluster.options(key=request["key"])
    return cluster.options(hedge=request["hedge_ms"] / 1000) if request.get("hedge_ms") else cluster


def is_item(step):
    """Reports whether the test's reply to "next" continues an input stream."""
    if "error" in step:
        raise RuntimeError(step["error"])
    return "item" in step


async def async_input(request):
    try:
        while is_item(step := await suite.ask(request["id"], "next", None)):
            yield step["item"]
    finally:
        suite.invoke(request["id"], "closed", None)


def blocking_input(request):
    try:
        while is_item(step := suite.invoke(request["id"], "next", None).result()):
            yield step["item"]
    finally:
        suite.invoke(request["id"], "closed", None)


def invoke(method, request, source):
    """Passes the only command of a request to call or stream."""
    command = request["commands"][0]
    args = command.get("args", [])
    if args:
        args[0] = FROM_JSON[request["binary"]](args[0])
    if request.get("input"):
        args.append(source(request))
    return method(command["fun"], *args, **command.get("kwargs", {}))


def plain_response(request, value):
    binary = ""
    if isinstance(value, bytes):
        binary, value = "bytes", base64.b64encode(value).decode()
    elif hasattr(value, "dtype"):
        binary, value = value.dtype.name, value.tolist()
    return {"r": {request["commands"][0]["name"]: value}, "binary": binary}


class Graph:
    """A request of several commands. The SDK chooses their names, so responses are translated back."""

    def __init__(self, cluster, request):
        self.request, self.commands = cluster.request(), {}
        for command in request["commands"]:
            self.commands[command["name"]] = self.add(command)
        self.names = {added.name: name for name, added in self.commands.items()}

    def add(self, command):
        args, locs = command.get("args", []), {}
        for pointer, (name, *path) in command.get("refs", {}).items():
            ref = self.commands[name]
            for step in path:
                ref = ref[step]
            if pointer in command.get("for_each", []):
                ref = ref.each()
            for step in command.get("item_paths", {}).get(pointer, []):
                ref = ref[step]
            if pointer.startswith("/at/"):
                locs[pointer.removeprefix("/at/")] = ref
            else:
                args[int(pointer.removeprefix("/args/"))] = ref
        added = self.request.add(command["fun"], *args, **command.get("kwargs", {}))
        for key, ref in locs.items():
            added.at_result(key, ref)
        added.after(*(self.commands[name] for name in command.get("after", [])))
        if "at_each" in command:
            added.at_each(*command["at_each"], require_shards=command.get("require_shards", 0))
        if "key" in command:
            added.key(command["key"])
        if optional := command.get("optional"):
            added.optional(optional["fallback"], timeout=optional["after_ms"] / 1000 or None)
        return added

    def response(self, results):
        return {
            "r": {self.names[name]: value for name, value in results.items()},
            "shards": {name: results.shards(c) for name, c in self.commands.items() if results.shards(c)} or None,
            "left_out": [
                {"name": self.names[out.name], "loc": out.loc, "error": failure(out.error)} for out in results.left_out
            ] or None,
        }

    @contextlib.contextmanager
    def translating_errors(self):
        try:
            yield
        except mpreg.Error as error:
            name, bracket, element = error.details.get("command", "").partition("[")
            if name in self.names:
                error.details["command"] = self.names[name] + bracket + element
            raise


def failure(error):
    return {"code": error.code, "message": error.message, "details": error.details | {"executed": error.executed}}


class AsyncCaller:
    def __init__(self):
        self.clusters, self.running = {}, {}

    async def connect(self, client, urls, token, ca, cert, key, renew):
        options = suite.connection_options(token, ca, cert, key)
        if renew:
            options["token"] = self.token_callback(client)
        self.clusters[client] = self.cluster_type(*urls, **options)

    cluster_type = mpreg.Cluster

    def token_callback(self, client):
        async def token():
            return await suite.ask(client, "token", None)

        return token

    async def close(self, client):
        await self.clusters.pop(client).close()

    async def send(self, client, request):
        self.running[request["id"]] = asyncio.current_task()
        try:
            return await self.perform(view(self.clusters[client], request), request)
        except mpreg.Error as error:
            return {"error": failure(error)}
        except asyncio.CancelledError:
            return CANCELED
        finally:
            del self.running[request["id"]]

    async def cancel(self, request):
        if task := self.running.get(request):
            task.cancel()

    async def perform(self, cluster, request):
        if request.get("read_timeout_ms"):
            items = invoke(cluster.stream, request, async_input)
            while True:
                with contextlib.suppress(asyncio.TimeoutError):
                    if await asyncio.wait_for(anext(items, CANCELED), request["read_timeout_ms"] / 1000) is CANCELED:
                        return {}
        if request["stream"]:
            async with contextlib.aclosing(invoke(cluster.stream, request, async_input)) as items:
                async for item in items:
                    if not await suite.ask(request["id"], "item", item):
                        return CANCELED
            return {}
        if request["plain"]:
            return plain_response(request, await invoke(cluster.call, request, async_input))
        graph = Graph(cluster, request)
        with graph.translating_errors():
            return graph.response(await graph.request.run())


class BlockingCaller(AsyncCaller):
    """Makes each call in a thread, so that several threads share a client."""

    cluster_type = mpreg.BlockingCluster
    threads = concurrent.futures.ThreadPoolExecutor(160)

    def token_callback(self, client):
        return lambda: suite.invoke(client, "token", None).result()

    async def close(self, client):
        await asyncio.wrap_future(self.threads.submit(self.clusters.pop(client).close))

    async def cancel(self, request):
        """A blocking call cannot be canceled. A stream is left at its next item."""

    async def perform(self, cluster, request):
        return await asyncio.wrap_future(self.threads.submit(self.block, cluster, request))

    def block(self, cluster, request):
        if request.get("read_timeout_ms"):  # only the call's own timeout can interrupt it
            items = invoke(cluster.stream, request, blocking_input)
            with contextlib.suppress(mpreg.Error):
                list(items)
            list(items)
            return {}
        if request["stream"]:
            for item in invoke(cluster.stream, request, blocking_input):
                if not suite.invoke(request["id"], "item", item).result():
                    return CANCELED
            return {}
        if request["plain"]:
            return plain_response(request, invoke(cluster.call, request, blocking_input))
        graph = Graph(cluster, request)
        with graph.translating_errors():
            return graph.response(graph.request.run())


asyncio.run(suite.run({"python": AsyncCaller, "python-blocking": BlockingCaller}[sys.argv[1]]()))
