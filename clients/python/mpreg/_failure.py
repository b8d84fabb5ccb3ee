"""Turns whatever a call has raised into a response. Nothing here raises."""

from __future__ import annotations

import logging
import os
import textwrap
import traceback
from typing import Any

from ._errors import FAILED, Busy, Error, log
from ._values import encode, json_form

_SHORTENED = 1024  # characters that remain of the message of an oversized error


class Declined(Error):
    """The worker rejects a call without having started its function."""


def describe(error: BaseException) -> str:
    try:
        return str(error) or type(error).__name__
    except Exception:
        return type(error).__name__


def _describe_with_type(error: BaseException) -> str:
    """Returns the last line of a traceback. Without its type, a KeyError would be only the key."""
    name, text = type(error).__name__, describe(error)
    return name if text == name else f"{name}: {text}"


def _indent_traceback(record: logging.LogRecord) -> bool:
    """Shows a supervising node where a traceback ends, even if the exception's message has several lines."""
    if record.exc_info and os.environ.get("MPREG_SUPERVISED"):
        record.exc_text = textwrap.indent("".join(traceback.format_exception(*record.exc_info)).rstrip(), "  ")
    return True


log.addFilter(_indent_traceback)


def encode_failure(u: str, error: BaseException, began: bool, limit: int) -> str:
    """Returns the response for an exception, in at most limit bytes. began says that a stream has begun."""
    code, message, details = _fields(error)
    head: dict[str, Any] = {"role": "internal-answer", "u": u}
    if isinstance(error, Busy | Declined) and not began:
        head["executed"] = "no"
    text = f'{encode(head)[:-1]},"error":{encode({"code": code, "message": message})[:-1]},"details":{details}}}}}'
    if len(text) <= limit:
        return text
    shortened = f"{message[:_SHORTENED]} (the error was shortened from {len(text)} bytes)"
    return encode(head | {"error": {"code": code, "message": shortened}})


def _fields(error: BaseException) -> tuple[int, str, str]:
    """Returns the code, the message and the JSON text of the details."""
    if not isinstance(error, Error):
        return FAILED, _describe_with_type(error), "{}"
    try:
        code, message = int(error.code), str(error.message)
        details = {str(key): _detail(value) for key, value in error.details.items()}
        if "function" in details:  # the error of a nested call
            details["cause"] = {"code": code, "message": message, "details": dict(details)}
        return code, message, json_form(details, "/details")
    except Exception:  # such as a subclass that does not call Error.__init__
        return FAILED, describe(error), "{}"


def _detail(value: Any) -> Any:
    """Replaces a detail that has no JSON form, so that the caller still gets the code and the other details."""
    try:
        json_form(value, "/details")
    except Exception:
        return f"<{type(value).__name__} that cannot be sent>"
    return value
