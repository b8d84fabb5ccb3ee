"""Reads .env files as a node does.

docs/reference/configuration.md describes the syntax, and internal/config/dotenv/testdata has the test vectors.
"""

from __future__ import annotations

import codecs
import dataclasses
import re
from collections.abc import Mapping
from pathlib import Path

# These keep a small file from using unbounded time or memory.
_MAX_VALUE = 1 << 20
_MAX_DEPTH = 16
_MAX_REFERENCE = 4096

_NO_ASSIGNMENT = "is not a NAME=value assignment"
_OPEN_QUOTE = "has an unterminated quote"
_UNSET = "refers to an unset variable; set it, give it a default as in ${NAME:-}, or put a literal $ in single quotes"

_BLANK = re.compile(r"(?:[\s\ufeff]|[#;].*)*")  # systemd also allows ; for comments
_SPACE = re.compile(r"[^\S\n]*")
_LINE = re.compile(r".*")
_EXPORT = re.compile(r"^(?:export|declare -x|typeset -x|set)[ \t]+")
_NAME = re.compile(r"(?!-)[\w.\- \t\ufffd]*")  # lenient, because other programs share the file
_ASSIGNMENT = re.compile(r"export\s|[A-Za-z_]\w*\s*(?:=|:\s)", re.ASCII)
_QUOTED_ASSIGNMENT = re.compile(r"\n[ \t]*(?:export[ \t]+)?[A-Za-z_]\w*=", re.ASCII)
_MENTION = re.compile(r"(?<![$\w{])MPREG_\w+", re.ASCII)

# The parts of a word. In single quotes, \' is an apostrophe unless it ends the line, as in 'C:\data\'.
_SINGLE = re.compile(r"'((?:[^'\\]|\\'(?![^\S\n]*(?:[\n#]|\Z))|\\(?!'(?![^\S\n]*(?:[\n#]|\Z))))*)'")
_DOUBLE = re.compile(r'"((?:[^"\\]|\\.)*)"', re.DOTALL)
_BARE = re.compile(r"""(?:\\.|[^ \t\n"'#;])+""", re.DOTALL)
_WORD_END = re.compile(r";|(?=[\s#]|\Z)")

_SPECIAL = re.compile(r"[\\$].", re.DOTALL)
_VARIABLE = re.compile(r"\$([A-Za-z_]\w*)", re.ASCII)
_BRACED = re.compile(r"([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?", re.ASCII | re.DOTALL)
_BRACE = re.compile(r"\$\{|\}")

# What follows a backslash, and its meaning. Other backslashes are literal, except between the parts of a word.
_PLAIN_ESCAPES = {"$": "$"}
_QUOTED_ESCAPES = {"$": "$", "\n": "", "\\": "\\", '"': '"', "`": "`", "n": "\n", "r": "\r", "t": "\t"}
_BARE_ESCAPES = {"\n": ""}


@dataclasses.dataclass
class File:
    """The variables of a file. errors says why a variable must not be used, and never quotes a value."""

    values: dict[str, str] = dataclasses.field(default_factory=dict, repr=False)
    errors: dict[str, str] = dataclasses.field(default_factory=dict)


def read(path: Path, environment: Mapping[str, str]) -> File:
    """Parses a file. Raises UnicodeError for a line in another encoding, which may be a setting that is needed."""
    data = path.read_bytes()
    text = decode(data)
    if b"\0" in data and b"MPREG_" in data:
        raise UnicodeError("it is in UTF-16, but has a setting in UTF-8; write the whole file in UTF-8")
    return parse(text, environment)


def is_utf16(data: bytes) -> bool:
    """Reports whether data begins with a byte order mark of UTF-16, which PowerShell writes."""
    return data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def decode(data: bytes) -> str:
    """Decodes text by its byte order mark, or else as UTF-8. Raises UnicodeError if it has a NUL byte."""
    text = re.sub(r"\r\n?", "\n", data.decode("utf-16" if is_utf16(data) else "utf-8-sig", "replace"))
    if "\0" in text:
        line = 1 + text.count("\n", 0, text.index("\0"))
        raise UnicodeError(f"line {line} has a NUL byte, as text in UTF-16 does; write the whole file in UTF-8")
    return text


def parse(text: str, environment: Mapping[str, str]) -> File:
    """Parses text. In references, the variables of environment override those of the text."""
    return _Parser(text, environment).parse()


class _InvalidLineError(Exception):
    """A statement cannot be parsed. That matters only if it names one of mpreg's variables."""


class _Parser:
    """Splits a file into assignments."""

    def __init__(self, text: str, environment: Mapping[str, str]) -> None:
        self._text = text
        self._position = 0
        self._file = File()
        self._incomplete: dict[str, tuple[int, str]] = {}  # the line and problem of values that lack an unset variable
        self._expander = _Expander(self._file.values, self._incomplete, environment)
        self._ignored: list[str] = []  # variables on lines that set nothing
        self._name = ""  # of the current statement
        self._start = 0  # of the current statement

    def parse(self) -> File:
        while self._take(_BLANK) and self._position < len(self._text):
            try:
                self._statement()
            except _InvalidLineError as problem:
                self._skip_invalid(str(problem))
        for name, (line, reason) in self._incomplete.items():
            self._file.errors.setdefault(name, f"line {line} {reason}")
        for name, value in self._file.values.items():
            if "\ufffd" in value:
                self._file.errors.setdefault(name, "its value is not valid UTF-8; save the file as UTF-8")
        for name in set(self._ignored) - set(self._file.values):
            self._file.errors.setdefault(name, f"its line {_NO_ASSIGNMENT}")
        return self._file

    def _take(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """Consumes the text that matches at the current position."""
        if match := pattern.match(self._text, self._position):
            self._position = match.end()
        return match

    def _line_at(self, position: int) -> str:
        match = _LINE.match(self._text, position)
        return match[0] if match else ""

    def _line_number(self) -> int:
        return 1 + self._text.count("\n", 0, self._start)

    def _skip_invalid(self, problem: str) -> None:
        """Resumes after the statement's first line, so that a stray quote does not hide the following lines."""
        source = self._line_at(self._start)
        self._position = self._start + len(source)
        if not source.startswith("//"):  # meant as a comment
            for name in _MENTION.findall(source):
                self._file.errors.setdefault(name, f"line {self._line_number()} {problem}")

    def _statement(self) -> None:
        before = self._text[self._text.rfind("\n", 0, self._position) + 1 : self._position]
        first = not before.replace("\ufeff", "").strip()
        line = self._line_at(self._position)
        head, *value = re.split("[=:]", _EXPORT.sub("", line), maxsplit=1)
        named = bool(value and _NAME.fullmatch(head.strip()))
        last = self._position + len(line) == len(self._text)
        bare = not value and bool(_NAME.fullmatch(head)) and (last or (first and " " not in head.strip()))
        if not (first or named or bare):  # as in A="1" 2
            self._file.values.pop(self._name, None)
            raise _InvalidLineError(_OPEN_QUOTE if self._spans_assignments() else _NO_ASSIGNMENT)
        self._start = self._position
        if bare:  # in Docker, a name without a value defers to the environment
            if len(head.split()) > 1:  # as in "NAME value"
                self._ignored += _MENTION.findall(head)
            self._position += len(line)
        elif named:
            self._position += len(line) - len(value[0])
            self._assign(head.split())
        else:
            raise _InvalidLineError(_NO_ASSIGNMENT)

    def _assign(self, words: list[str]) -> None:
        self._name = words[-1] if words else ""
        try:
            value = self._value()
        finally:
            problem = self._expander.take_problem()
        if len(words) > 1:  # as in "setenv NAME=value" or "NAME ws://host"
            self._ignored += _MENTION.findall(" ".join(words))
            return
        if len(value) > _MAX_VALUE:
            raise _InvalidLineError(f"expands to more than {_MAX_VALUE} bytes")
        self._file.values[self._name] = value
        if problem:
            self._incomplete[self._name] = self._line_number(), problem
        else:
            self._incomplete.pop(self._name, None)

    def _value(self) -> str:
        start = self._position
        self._take(_SPACE)
        if self._text.startswith(("'", '"'), self._position):
            return self._word()
        if self._position > start and self._text.startswith("#", self._position):
            self._take(_LINE)
            return ""
        return self._expander.expand(self._unquoted(), _PLAIN_ESCAPES)

    def _unquoted(self) -> str:
        """Reads up to a comment or the end of the line. A backslash continues it, unless it ends a Windows path."""
        whole = ""
        while True:
            line = self._line_at(self._position)
            self._position += len(line)
            code, *comment = re.split(r"(?<=\s)#", line, maxsplit=1)
            following = self._line_at(self._position + 1).strip()
            if comment or not code.endswith("\\") or following[:1] in ("", "#") or _ASSIGNMENT.match(following):
                return (whole + code).rstrip()
            whole += code[:-1]
            self._position += 1
            self._take(_SPACE)

    def _word(self) -> str:
        """Joins quoted and unquoted parts up to the next white space, as a shell does."""
        parts: list[str] = []
        while not (parts and self._take(_WORD_END)):
            if match := self._take(_SINGLE):
                parts.append(match[1].replace("\\'", "'"))
            elif match := self._take(_DOUBLE):
                parts.append(self._expander.expand(match[1], _QUOTED_ESCAPES))
            elif match := self._take(_BARE):
                parts.append(self._expander.expand(match[0], _BARE_ESCAPES))
            elif not parts or self._spans_assignments():  # as after A="C:\data\"
                raise _InvalidLineError(_OPEN_QUOTE)
            else:  # as in "node"'s
                parts.append(self._text[self._position])
                self._position += 1
        return "".join(parts)

    def _spans_assignments(self) -> bool:
        return bool(_QUOTED_ASSIGNMENT.search(self._text, self._start, self._position))


class _Expander:
    """Replaces escapes and references."""

    def __init__(
        self, values: Mapping[str, str], incomplete: Mapping[str, tuple[int, str]], environment: Mapping[str, str]
    ) -> None:
        self._values = values
        self._incomplete = incomplete
        self._environment = environment
        self._problem = ""

    def take_problem(self) -> str:
        """Returns the first reference since the last call that could not be resolved, or an empty string."""
        problem, self._problem = self._problem, ""
        return problem

    def expand(self, text: str, escapes: Mapping[str, str], depth: int = 0) -> str:
        out, position = "", 0
        while len(out) <= _MAX_VALUE and (special := _SPECIAL.search(text, position)):
            out += text[position : special.start()]
            if special[0][0] == "$":
                value, position = self._reference(text, special.start(), escapes, depth)
            else:
                escaped = special[0][1]
                value = escapes.get(escaped, escaped if escapes is _BARE_ESCAPES else special[0])
                position = special.end()
            out += value
        return out + text[position:]

    def _reference(self, text: str, start: int, escapes: Mapping[str, str], depth: int) -> tuple[str, int]:
        """Returns the value of the reference at start, and its end. A $ that starts none is literal."""
        if variable := _VARIABLE.match(text, start):
            return self._get(variable[1], variable[0]), variable.end()
        end = _reference_end(text, start)
        if end is None or depth == _MAX_DEPTH:
            return "$", start + 1
        braced = _BRACED.fullmatch(text, start + 2, end - 1)
        if not braced:
            return text[start:end], end
        name, colon, operator, argument = braced.groups()
        if not operator:
            return self._get(name, text[start:end]), end
        value = self._find(name)
        is_set = bool(value) if colon else value is not None
        if (operator == "+" and is_set) or (operator == "-" and not is_set):
            return self.expand(argument, escapes, depth + 1), end
        if operator == "?" and not is_set:
            self._problem = self._problem or f"requires variable {name}, which is not set"
        elif operator != "+":
            self._inherit(name)
        return value or "", end

    def _find(self, name: str) -> str | None:
        return self._environment.get(name, self._values.get(name))

    def _inherit(self, name: str) -> None:
        """Records that the current value includes that of name, if that one lacks the value of an unset variable."""
        if name in self._incomplete and name not in self._environment:
            self._problem = self._problem or f"depends on line {self._incomplete[name][0]}, which {_UNSET}"

    def _get(self, name: str, reference: str) -> str:
        if (value := self._find(name)) is not None:
            self._inherit(name)
            return value
        if name != name.upper():  # it is more likely part of a password
            return reference
        self._problem = self._problem or _UNSET
        return ""


def _reference_end(text: str, start: int) -> int | None:
    """Returns the position after the brace that closes a ${ at start."""
    if not text.startswith("${", start):
        return None
    depth = 0
    for brace in _BRACE.finditer(text, start, start + _MAX_REFERENCE):
        depth += -1 if brace[0] == "}" else 1
        if depth == 0:
            return brace.end()
    return None
