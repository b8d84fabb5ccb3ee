"""Reads .env files. docs/reference/configuration.md describes the syntax."""

from __future__ import annotations

import codecs
import os
import re
from pathlib import Path

_QUOTED = r"""'[^']*'|"(?:[^"\\]|\\.)*\""""
_NAME = re.compile(r"[ \t\ufeff]*(?:(?:export|declare -x|typeset -x|set)[ \t]+)?([\w.-]+)[ \t]*[=:]")
_WORD = re.compile(rf"""[ \t]*((?:{_QUOTED})(?:{_QUOTED}|[^\s'"])*)[ \t]*(?:#[^\n]*)?(?=\n|\Z)""", re.DOTALL)
# A trailing backslash continues the line, unless it ends a Windows path.
_CONTINUATION = r"\\\n[ \t]*(?=[^\s#])(?!export\s|\w+\s*=)"
_UNQUOTED = re.compile(rf"""(?![ \t]*['"])((?:{_CONTINUATION}|(?![ \t]#)[^\n])*)""")
_PART = re.compile(rf"""{_QUOTED}|[^'"]+""", re.DOTALL)
_REFERENCE = r"\$(?P<name>[A-Za-z_]\w*)|\$\{(?P<braced>\w+)(?:(?P<colon>:?)(?P<operator>[-+?])(?P<other>[^}]*))?\}"
_IN_QUOTES = re.compile(rf"""\\(?P<escaped>[nrt"\\$`])|{_REFERENCE}""")
_OUTSIDE_QUOTES = re.compile(rf"\\(?P<escaped>\$)|{_REFERENCE}")
_ESCAPES = {"n": "\n", "r": "\r", "t": "\t"}


def read_text(path: Path) -> str:
    """Returns the text of a file in UTF-8, or in UTF-16 as written by PowerShell."""
    data = path.read_bytes()
    utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return re.sub(r"\r\n?", "\n", data.decode("utf-16" if utf16 else "utf-8-sig", "replace"))


def parse(text: str) -> dict[str, str | None]:
    """Returns the variables that text sets, with None for a value that cannot be parsed."""
    values: dict[str, str | None] = {}
    position = 0
    while position < len(text):
        if name := _NAME.match(text, position):
            values[name[1]], position = _value(text, name.end(), values)
        position = text.find("\n", position) + 1 or len(text)
    return values


def _value(text: str, start: int, values: dict[str, str | None]) -> tuple[str | None, int]:
    """Returns the value that begins at start, and its end."""
    try:
        if word := _WORD.match(text, start):
            return "".join(_unquote(part, values) for part in _PART.findall(word[1])), word.end()
        if plain := _UNQUOTED.match(text, start):
            return _expand(re.sub(_CONTINUATION, "", plain[1]).strip(), _OUTSIDE_QUOTES, values), plain.end()
    except KeyError:
        pass
    return None, start


def _unquote(part: str, values: dict[str, str | None]) -> str:
    if part[0] == "'":
        return part[1:-1]
    if part[0] == '"':
        return _expand(part[1:-1], _IN_QUOTES, values)
    return _expand(part, _OUTSIDE_QUOTES, values)


def _expand(text: str, pattern: re.Pattern[str], values: dict[str, str | None]) -> str:
    """Resolves escapes and references. It raises KeyError if a required variable is unset."""

    def replace(match: re.Match[str]) -> str:
        if match["escaped"]:
            return _ESCAPES.get(match["escaped"], match["escaped"])
        name = match["name"] or match["braced"]
        value = values[name] if name in values else os.environ.get(name)
        is_set = bool(value) if match["colon"] else value is not None
        if match["operator"] == "+":
            return _expand(match["other"], pattern, values) if is_set else ""
        if is_set:
            return value or ""
        if match["operator"] == "-":
            return _expand(match["other"], pattern, values)
        if match["operator"] == "?":
            raise KeyError(name)
        return "" if name == name.upper() else match[0]  # it may be part of a password

    return pattern.sub(replace, text)
