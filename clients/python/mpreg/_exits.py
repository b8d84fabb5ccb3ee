"""Gives sys.exit in a function's tasks and forked children the effect that their authors expect."""

from __future__ import annotations

import asyncio
import inspect
import os
import sys
import traceback
from collections.abc import Coroutine
from typing import Any

from ._call import current


def guard_tasks(loop: asyncio.AbstractEventLoop) -> None:
    """Keeps SystemExit in a task that a function has created from stopping the loop. Other tasks are unaffected."""
    if not isinstance(previous := loop.get_task_factory(), _TaskFactory):
        loop.set_task_factory(_TaskFactory(previous))


class _TaskFactory:
    def __init__(self, previous: Any) -> None:
        self._create = previous or (lambda loop, coro, **options: asyncio.Task(coro, loop=loop, **options))

    def __call__(self, loop: asyncio.AbstractEventLoop, coro: Any, /, **options: Any) -> Any:
        if current.get(None) is None or not inspect.iscoroutine(coro):
            return self._create(loop, coro, **options)
        task = self._create(loop, _without_exit(coro), **options)
        task.add_done_callback(lambda _: coro.close())  # if it was canceled before it started
        return task


async def _without_exit(coro: Coroutine[Any, Any, Any]) -> Any:
    try:
        return await coro
    except SystemExit as error:
        raise RuntimeError(f"a task called sys.exit({error.code!r})") from error


def end_forked_child(worker_pid: int, error: BaseException | None = None) -> None:
    """Ends this process if a function has forked it and then returned or raised, so that it never acts as a worker."""
    if os.getpid() == worker_pid:
        return
    code = error.code if isinstance(error, SystemExit) else error
    status = code if isinstance(code, int) else int(code is not None)
    try:
        if error and not isinstance(code, int | None):
            traceback.print_exception(error)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(status)
