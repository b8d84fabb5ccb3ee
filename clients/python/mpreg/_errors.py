"""Errors and their codes."""

from __future__ import annotations

from typing import Any


class Error(Exception):
    """The error of a call. A function of a worker can raise it, with a code from 2000 on.

    executed is "no" if the function certainly did not run, and then the call can be repeated.
    """

    def __init__(self, code: int, message: str, details: dict[str, Any] | None = None):
        super().__init__(message)
        self.code, self.message, self.details = code, message, details or {}

    @property
    def executed(self) -> str:
        return self.details.get("executed", "maybe")

    def __str__(self) -> str:
        return f"{self.message} (code {self.code}, executed: {self.executed})"


NOT_FOUND, INTERNAL, FAILED, INVALID_REQUEST, WRONG_CLUSTER, INVALID_ARGUMENT = range(1001, 1007)
DEADLINE_EXCEEDED, CANCELED, UNAUTHENTICATED, PERMISSION_DENIED, RESOURCE_EXHAUSTED, UNAVAILABLE = range(1007, 1013)


class Busy(Error):
    """A function raises it before it has done anything, and another worker gets the call."""

    def __init__(self, message: str = "the worker is busy"):
        super().__init__(RESOURCE_EXHAUSTED, message, {"executed": "no"})
