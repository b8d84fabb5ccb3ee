"""Keeps the values of claims out of printed and logged text."""

from __future__ import annotations

from typing import Any

MASK = "…"


class Identity(dict[str, Any]):
    """The name and claims of a caller. It differs from a dict only in how it prints."""

    __slots__ = ()

    def __repr__(self) -> str:
        shown = dict(self)
        if shown.get("claims"):
            shown["claims"] = dict.fromkeys(shown["claims"], MASK)
        return repr(shown)
