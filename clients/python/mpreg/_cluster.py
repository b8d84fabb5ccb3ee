"""The asyncio client."""

from __future__ import annotations

import asyncio
import dataclasses
import os
from collections.abc import AsyncIterator
from typing import Any

from ._connection import _Connection
from ._options import _Options

WINDOW = 64  # items of a stream that may be under way



class Cluster:
    """A client of the cluster that the nodes at these URLs belong to. It connects when it is first
    used, and again when the connection is lost, to the next URL. Without URLs it takes that of the
    variable MPREG_URL, and the token of MPREG_TOKEN."""

    def __init__(self, *urls: str, token: str | None = None, ssl: Any = None):
        if not urls and (url := os.environ.get("MPREG_URL")):
            urls, token = (url,), token or os.environ.get("MPREG_TOKEN")
        self._connection = _Connection(urls or ("ws://127.0.0.1:6747",), token, ssl)
        self._options = _Options()

    def options(self, **changes: Any) -> Cluster:
        """Returns a view on the same connection whose calls have these options: at (a loc or several),
        timeout (in seconds), node, wait, idempotent, headers, on_event."""
        if isinstance(at := changes.get("at"), str):
            changes["at"] = (at,)
        view = Cluster.__new__(Cluster)
        view._connection, view._options = self._connection, dataclasses.replace(self._options, **changes)
        return view

    async def call(self, function: str, /, *args: Any, **kwargs: Any) -> Any:
        """Calls a function and returns its result."""
        request = self.request()
        command = request.add(function, *args, **kwargs)
        return (await request.run())[command.name]

    async def stream(self, function: str, /, *args: Any, **kwargs: Any) -> AsyncIterator[Any]:
        """Calls a function that returns a stream, and yields the items as they come."""
        request = self.request()
        request.add(function, *args, **kwargs)
        message = request._message() | {"stream": True, "window": WINDOW}
        items: asyncio.Queue[Any] = asyncio.Queue()
        done = object()
        task = asyncio.create_task(self._connection.run(message, self._options, items))
        task.add_done_callback(lambda _: items.put_nowait(done))
        try:
            while (item := await items.get()) is not done:
                u, value = item
                yield value
                await self._connection.acknowledge(u)
            await task
        finally:
            task.cancel()

    def request(self) -> Request:
        """Returns an empty request, for several commands that use each other's results."""
        return Request(self)

    async def close(self) -> None:
        await self._connection.close()

    async def __aenter__(self) -> Cluster:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Command:
    """A command of a request. As an argument of another one it stands for its result, and
    command["key"] or command[0] for a part of it."""

    def __init__(self, name: str, path: tuple[str | int, ...] = ()):
        self.name, self._path = name, path

    def __getitem__(self, step: str | int) -> Command:
        return Command(self.name, (*self._path, step))


class Request:
    """Several commands. Each starts as soon as its inputs are there, wherever its data is."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._commands: list[dict[str, Any]] = []
        self._return: list[str] = []

    def add(self, function: str, /, *args: Any, **kwargs: Any) -> Command:
        return self.add_at((), function, *args, **kwargs)

    def add_at(self, locs: str | tuple[str, ...], function: str, /, *args: Any, **kwargs: Any) -> Command:
        """Adds a command that runs against data with these locs."""
        refs: dict[str, list[str | int]] = {}
        taken = {command["name"] for command in self._commands}
        name = function if function not in taken else f"{function} {len(taken)}"
        locs = (locs,) if isinstance(locs, str) else tuple(locs)
        self._commands.append({
            "name": name, "fun": function, "locs": [*self._cluster._options.at, *locs], "refs": refs,
            "args": _with_references(list(args), "/args", refs), "kwargs": _with_references(kwargs, "/kwargs", refs),
        })
        return Command(name)

    def returns(self, *commands: Command) -> None:
        """Asks for the results of these commands too. Those that no other command uses come always."""
        self._return += [command.name for command in commands]

    async def run(self) -> Results:
        return Results(await self._cluster._connection.run(self._message(), self._cluster._options))

    def _message(self) -> dict[str, Any]:
        return {"cmds": self._commands, "refs": "explicit", "return": self._return}


class Results(dict[str, Any]):
    """The results of a request, by its commands."""

    def __getitem__(self, command: Command | str) -> Any:
        return super().__getitem__(command.name if isinstance(command, Command) else command)


def _with_references(value: Any, place: str, refs: dict[str, list[str | int]]) -> Any:
    """Returns value with null in place of each command, and notes the places in refs."""
    if isinstance(value, Command):
        refs[place] = [value.name, *value._path]
        return None
    if isinstance(value, dict):
        escaped = {key: str(key).replace("~", "~0").replace("/", "~1") for key in value}
        return {key: _with_references(part, f"{place}/{escaped[key]}", refs) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [_with_references(part, f"{place}/{i}", refs) for i, part in enumerate(value)]
    return value
