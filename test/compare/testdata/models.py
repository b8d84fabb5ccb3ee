"""Sends pydantic models between a Python caller and a Python worker, and prints what arrives.

    models.py worker URL   provides the functions for each model
    models.py caller URL   calls them along each route
"""

import asyncio
import dataclasses
import functools
import json
import sys
import threading
import types
import urllib.error
import urllib.request
import warnings

import model_inputs
import numpy as np
import pydantic
from values import exit_with_test

import mpreg


def describe(value):
    """Returns a value with all of its types, on one line."""
    if isinstance(value, np.ndarray):
        return f"array({value.dtype}, {value.tolist()})"
    if isinstance(value, pydantic.SecretStr):
        return f"SecretStr({value.get_secret_value()!a})"
    if isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value):
        fields = ", ".join(f"{name}={describe(field)}" for name, field in vars(value).items())
        return f"{type(value).__name__.partition('[')[0]}({fields})"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{describe(key)}: {describe(member)}" for key, member in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(describe, value)) + "]"
    return ascii(value)


class Pair:
    """One field in one shape, with the functions that take and return it."""

    def __init__(self, field, shape):
        self.name = f"{field}.{shape}"
        if " " in self.name:
            raise ValueError(f"the name {self.name!r} has a space")
        self.input = f"field={field} shape={shape}"
        annotation, self._raw = model_inputs.FIELDS[field]
        # pydantic looks up a forward reference in the module of its class.
        module = types.ModuleType(f"pair_{field}_{shape}")
        sys.modules[module.__name__] = module
        vars(module).update(vars(model_inputs), __name__=module.__name__, F=annotation)
        exec(model_inputs.SHAPES[shape], vars(module))
        self._module = module
        self.see, self.see_lax, self.make = self._functions(module.Model)

    def _functions(self, model):
        @mpreg.function(name=f"see.{self.name}", strict=True)
        async def see(value: model) -> str:
            return self.describe(value)

        @mpreg.function(name=f"see_lax.{self.name}")
        async def see_lax(value: model) -> str:
            return self.describe(value)

        @mpreg.function(name=f"make.{self.name}")
        async def make() -> model:
            return self.sample()

        return see, see_lax, make

    @functools.cached_property
    def adapter(self):
        try:
            return pydantic.TypeAdapter(self._module.Model)
        except pydantic.PydanticSchemaGenerationError:  # an array outside a model
            return pydantic.TypeAdapter(self._module.Model, config=model_inputs.Base.model_config)

    def sample(self):
        """Validates the input. That can complete a deferred model, so a worker does it only after its first call."""
        return self.adapter.validate_python(self._module.build(self._raw))

    def describe(self, value):
        """Marks a value that has arrived intact, so that a reader of two outcomes can tell which is the right one."""
        text = describe(value)
        return f"intact {text}" if text == describe(self.sample()) else text


def http(url, path, body=None):
    """Returns the text of a response, or the status of an error."""
    try:
        with urllib.request.urlopen("http" + url.removeprefix("ws") + path, body) as response:
            return response.read().decode().strip()
    except urllib.error.HTTPError as error:
        return f"error: status {error.code}"


class Caller:
    """Has a method for each route, which returns the outcome for a pair."""

    ROUTES = (
        "argument", "lax_argument", "typed_argument", "http_argument", "result", "typed_result", "http_result",
        "reference", "argument_schema", "result_schema",
    )

    def __init__(self, cluster, url):
        self._cluster = cluster
        self._url = url
        self._openapi = json.loads(http(url, "/openapi.json"))

    async def argument(self, pair):
        return await self._cluster.call(f"see.{pair.name}", pair.sample())

    async def lax_argument(self, pair):
        return await self._cluster.call(f"see_lax.{pair.name}", pair.sample())

    async def typed_argument(self, pair):
        return await self._cluster.call(pair.see, pair.sample())

    async def http_argument(self, pair):
        """Sends the JSON that pydantic writes, as a caller without the SDK would."""
        body = b"[" + pair.adapter.dump_json(pair.sample(), by_alias=True) + b"]"
        text = await asyncio.to_thread(http, self._url, f"/call/see.{pair.name}", body)
        return text if text.startswith("error") else json.loads(text)

    async def result(self, pair):
        return describe(await self._cluster.call(f"make.{pair.name}"))

    async def typed_result(self, pair):
        return pair.describe(await self._cluster.call(pair.make))

    async def http_result(self, pair):
        return await asyncio.to_thread(http, self._url, f"/call/make.{pair.name}", b"[]")

    async def reference(self, pair):
        request = self._cluster.request()
        seen = request.add(f"see.{pair.name}", request.add(f"make.{pair.name}"))
        return (await request.run())[seen]

    async def argument_schema(self, pair):
        return self._schema(self._operation(f"see.{pair.name}")["requestBody"])

    async def result_schema(self, pair):
        return self._schema(self._operation(f"make.{pair.name}")["responses"]["200"])

    def _operation(self, function):
        return self._openapi["paths"][f"/call/{function}"]["post"]

    def _schema(self, body):
        return json.dumps(self._inlined(body), sort_keys=True, separators=(",", ":"))

    def _inlined(self, node):
        """Puts each named type in its place, so that documents with and without names can be compared."""
        if isinstance(node, list):
            return [self._inlined(item) for item in node]
        if not isinstance(node, dict):
            return node
        node = {key: value for key, value in node.items() if key != "x-python-type"}
        either = node.get("anyOf", [])
        if either[1:] == [{"type": "null"}] and "$ref" in either[0]:
            node |= node.pop("anyOf")[0] | {"type": ["object", "null"]}
        if "$ref" in node:
            node = self._openapi["components"]["schemas"][node.pop("$ref").split("/")[-1]] | node
        return {key: self._inlined(value) for key, value in node.items()}

    async def try_routes(self, pair):
        for route in self.ROUTES:
            try:
                outcome = await getattr(self, route)(pair)
            except mpreg.Error as error:
                outcome = f"error: code {error.code}"
            except (TypeError, ValueError):
                outcome = "error: in the caller"
            print(f"{pair.input} route={route.replace('_', '-')}\t{outcome}")


async def work(url, pairs_by_shape):
    threading.Thread(target=exit_with_test, daemon=True).start()
    # One connection could not register so many functions.
    workers = [
        mpreg.Worker(url, functions=[function for pair in pairs for function in (pair.see, pair.see_lax, pair.make)])
        for pairs in pairs_by_shape
    ]
    await asyncio.gather(*(worker.serve() for worker in workers))


async def await_worker(cluster, pairs_by_shape):
    """Waits without calling the functions, because a call could complete a deferred model."""
    names = [pair.name for pairs in pairs_by_shape for pair in pairs]
    wanted = {f"{kind}.{name}" for name in names for kind in ("see", "see_lax", "make")}
    while wanted:
        await asyncio.sleep(0.1)
        wanted -= {function["name"] for function in await cluster.call("mpreg.functions")}


async def call(url, pairs_by_shape):
    async with mpreg.Cluster(url) as cluster:
        await asyncio.wait_for(await_worker(cluster, pairs_by_shape), 300)
        caller = Caller(cluster, url)
        for pairs in pairs_by_shape:
            await asyncio.gather(*map(caller.try_routes, pairs))


if __name__ == "__main__":
    warnings.simplefilter("ignore")  # json_encoders is deprecated
    role, node_url = sys.argv[1:]
    all_pairs = [[Pair(field, shape) for field in model_inputs.FIELDS] for shape in model_inputs.SHAPES]
    asyncio.run({"worker": work, "caller": call}[role](node_url, all_pairs))
