"""Call options."""

from __future__ import annotations

import dataclasses
import difflib
import math
import numbers
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Literal, TypedDict

EventHandler = Callable[[dict[str, Any]], object]

_UNLIMITED = (1 << 31) - 1  # the largest that a 32-bit node can read


class OptionChanges(TypedDict, total=False):
    """The keywords of `Cluster.options`."""

    at: str | Iterable[str]
    prefer: str | Iterable[str]
    key: str | int | None
    node: str
    timeout: float | None
    wait: bool
    idempotent: bool
    hedge: bool | float
    headers: Mapping[str, str]
    traceparent: str | Callable[[], str | None] | None
    cluster_id: str
    codec: Literal["json", "cbor"] | None
    on_event: EventHandler | None


@dataclasses.dataclass(frozen=True)
class Options:
    """The options of a client's calls. Times are in seconds."""

    at: tuple[str, ...] = ()
    prefer: tuple[str, ...] = ()
    key: str | None = None
    node: str = ""
    timeout: float | None = None
    wait: bool = False
    idempotent: bool = False
    hedge: bool | float = False
    headers: Mapping[str, str] | None = dataclasses.field(default=None, repr=False)
    traceparent: str | Callable[[], str | None] | None = None
    cluster_id: str = ""
    codec: str | None = None
    on_event: EventHandler | None = None
    on_behalf_of: str = ""  # set for a worker's nested calls

    def changed(self, changes: Mapping[str, Any]) -> Options:
        """Returns a copy with these changes, or raises TypeError or ValueError."""
        return dataclasses.replace(self, **{name: _checked(name, value) for name, value in changes.items()})

    def add_to(self, request: dict[str, Any]) -> None:
        """Sets the fields that apply to a request as a whole."""
        if self.node:
            request["node"] = self.node
        if self.wait:
            request["wait_for_route"] = True
        if self.hedge is not False:
            request["hedge"] = True
            if self.hedge is not True:
                request["hedge_ms"] = self.hedge * 1e3
        if self.headers:
            request["headers"] = dict(self.headers)
        if traceparent := self.traceparent() if callable(self.traceparent) else self.traceparent:
            request["traceparent"] = traceparent
        if self.cluster_id:
            request["cluster_id"] = self.cluster_id
        if self.on_event is not None:
            request["events"] = True
        if self.on_behalf_of:
            request["on_behalf_of"] = self.on_behalf_of


def _checked(name: str, value: Any) -> Any:
    match name:
        case "at" | "prefer":
            return to_locs(value)
        case "key":
            return None if value is None else to_key(value)
        case "timeout":
            return None if value is None else to_seconds(name, value)
        case "hedge" if not isinstance(value, bool):
            if not 0 <= (delay := to_seconds(name, value)) < math.inf:
                raise ValueError(f"hedge must be True or a delay in seconds, not {value!r}")
            return delay
        case "wait" | "idempotent":
            return to_flag(name, value)
        case "node" | "cluster_id":
            return to_text(name, value)
        case "headers" if value is not None:
            return _checked_headers(value)
        case "codec" if value not in (None, "json", "cbor"):
            raise ValueError(f'codec must be "json" or "cbor", not {value!r}')
        case "on_event" if not (value is None or callable(value)):
            raise TypeError(f"on_event must be a function, not {type(value).__name__}")
        case "traceparent" if not (value is None or isinstance(value, str) or callable(value)):
            raise TypeError(f"traceparent must be a string or a function, not {type(value).__name__}")
    if name not in Options.__dataclass_fields__:
        known = list(OptionChanges.__annotations__)
        similar = difflib.get_close_matches(name, known, 1)
        hint = f"did you mean {similar[0]!r}?" if similar else f"the options are {', '.join(known)}"
        raise TypeError(f"unknown option {name!r}; {hint}")
    return value


def _checked_headers(headers: Any) -> Any:
    try:
        copy = dict(headers)
    except (TypeError, ValueError):
        raise TypeError(f"headers must be a mapping, not {type(headers).__name__}") from None
    for name, value in copy.items():
        to_text(f"the header {name!r}", value)
    return headers if isinstance(headers, Mapping) else copy  # an iterator of pairs is used up


def to_flag(name: str, value: object) -> bool:
    """Returns the truth of a value, unless it is text that may mean the opposite, such as "false"."""
    if isinstance(value, str) and value.lower() not in ("", "1", "true", "yes", "on"):
        raise TypeError(f"{name} must be True or False, not {value!r}")
    return bool(value)


def to_text(name: str, value: object) -> str:
    """Returns a string, or "" for None."""
    if not (value is None or isinstance(value, str)):
        raise TypeError(f"{name} must be a string, not {type(value).__name__}")
    return value or ""


def to_count(name: str, value: object) -> int:
    """Returns a whole number as an int. That includes 1e8, and infinity as a number that nothing reaches."""
    if not isinstance(value, numbers.Real):
        raise TypeError(f"{name} must be a whole number, not {type(value).__name__}")
    number = _UNLIMITED if value == math.inf else float(value)
    if number % 1 != 0 or number < 0:
        raise ValueError(f"{name} must be a whole number, not {value!r}")
    return int(number)


def to_locs(value: str | Iterable[str]) -> tuple[str, ...]:
    """Returns one loc or several as a tuple."""
    locs = (value,) if isinstance(value, str) else tuple(value)
    for loc in locs:
        if not isinstance(loc, str):
            raise TypeError(f"a loc must be a string, not {type(loc).__name__}")
    return locs


def to_key(value: object) -> str:
    """Returns a routing key as text. A node treats a number as its digits."""
    if isinstance(value, numbers.Integral) and not isinstance(value, bool):
        return str(int(value))
    if not isinstance(value, str):
        raise TypeError(f"a key must be a string or an integer, not {type(value).__name__}")
    if not value:
        raise ValueError("a key must not be empty")
    return value


def to_seconds(name: str, value: object) -> float:
    """Returns a duration as a float."""
    if not isinstance(value, numbers.Real):
        raise TypeError(f"{name} must be a number of seconds, not {type(value).__name__}")
    if math.isnan(value):
        raise ValueError(f"{name} must not be NaN")
    return float(value)
