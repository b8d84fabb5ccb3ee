"""Call options."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any


@dataclasses.dataclass(frozen=True)
class _Options:
    at: tuple[str, ...] = ()
    timeout: float | None = None  # seconds
    node: str = ""
    wait: bool = False
    idempotent: bool = False
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    on_event: Callable[[dict[str, Any]], None] | None = None
    on_behalf_of: str = ""
