"""Errors and their codes."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Any, Final

NOT_FOUND: Final = 1001
INTERNAL: Final = 1002
FAILED: Final = 1003
INVALID_REQUEST: Final = 1004
WRONG_CLUSTER: Final = 1005
INVALID_ARGUMENT: Final = 1006
DEADLINE_EXCEEDED: Final = 1007
CANCELED: Final = 1008
UNAUTHENTICATED: Final = 1009
PERMISSION_DENIED: Final = 1010
RESOURCE_EXHAUSTED: Final = 1011
UNAVAILABLE: Final = 1012

log = logging.getLogger("mpreg")


class Error(Exception):
    """The error of a call. A worker's function can raise it with a code of 2000 or above."""

    def __init__(self, code: int, message: str, details: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.details = details or {}

    @property
    def executed(self) -> str:
        """Whether the function ran: "no", "maybe" or "yes". After "no", a single call is safe to repeat."""
        executed: str = self.details.get("executed", "maybe")
        return executed

    @property
    def unavailable(self) -> bool:
        """Whether the call failed because of an outage.

        That is the code UNAVAILABLE. A node of the previous release sends NOT_FOUND if a function's providers are down.
        """
        if self.code != NOT_FOUND:
            return self.code == UNAVAILABLE
        details = _source_details(self.code, self.details)
        return details.get("lost") is True or details.get("joining") is True

    def __str__(self) -> str:
        others = ", but other commands of the request may have run" if self.details.get("partial") is True else ""
        return f"{self.message} (code {self.code}, executed: {self.executed}{others})"

    def __reduce__(self) -> tuple[Any, ...]:
        # The default calls the constructor with self.args, which fails and hangs a multiprocessing pool.
        return _restore, (type(self), self.args), self.__dict__


class Busy(Error):
    """Raised by a function before it has done any work, so that another worker gets the call."""

    def __init__(self, message: str = "the worker is busy") -> None:
        super().__init__(RESOURCE_EXHAUSTED, message, {"executed": "no"})


def _source_details(code: int, details: dict[str, Any]) -> dict[str, Any]:
    """Returns the details of the innermost nested call whose error was passed on with its code."""
    cause = details.get("cause")
    if isinstance(cause, dict) and cause.get("code") == code and isinstance(cause.get("details"), dict):
        return _source_details(code, cause["details"])
    return details


def _restore(cls: type[Error], args: tuple[Any, ...]) -> Error:
    return cls.__new__(cls, *args)


def not_executed(code: int, message: str) -> Error:
    """Returns the error of a request that did not reach a node."""
    return Error(code, message, {"executed": "no"})


def from_wire(error: Mapping[str, Any]) -> Error:
    """Returns the exception for the error object of a message."""
    return Error(error["code"], error["message"], error.get("details"))


def describe(failure: BaseException) -> str:
    """Returns the text of an exception, or its type if it has none."""
    return str(failure) or type(failure).__name__
