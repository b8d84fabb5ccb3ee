"""Encodes and decodes messages, with the values that JSON cannot hold as CBOR attachments."""

from __future__ import annotations

import dataclasses
import itertools
import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from . import _cbor, _json, _models
from ._arrays import RowBudget, cbor_available
from ._nested import Declared
from ._normalize import Normalizer, Reference, escape, is_source

__all__ = [
    "Arguments", "DecodeError", "Encoded", "Pieces", "Reference", "Snapshot", "Source", "cbor_available", "decode",
    "encode", "encode_answer", "encode_input", "encode_request", "json_form", "snapshot", "snapshot_list",
]  # fmt: skip

_HEAD = re.compile(r'\{"role":"([\w-]+)","u":"([^"\\]*)"')
_LARGE_PIECE = 256 << 10  # bytes that cost more to copy than to send in frames of their own


@dataclasses.dataclass(frozen=True)
class Pieces:
    """A binary message whose large parts have not been copied into one buffer."""

    pieces: Sequence[bytes | memoryview]

    def __len__(self) -> int:
        return sum(map(len, self.pieces))


Encoded = str | Pieces


@dataclasses.dataclass(frozen=True)
class _Rich:
    """A normalized value with parts that JSON has no type for."""

    value: Any
    size: int
    is_simple: bool = False

    def __len__(self) -> int:
        return self.size


# A copy of a value that is ready to be sent: JSON text if possible. Its len() is a lower bound of its encoded size.
Snapshot = str | _Rich


def snapshot(value: Any, pointer: str, refs: dict[str, Reference] | None = None) -> Snapshot:
    """Copies the value at pointer, and adds its references to refs. It raises TypeError or ValueError."""
    if text := _json.plain(value) or _text_of_models(value):
        return text
    normalizer = Normalizer(pointer, refs)
    value = normalizer.normalize(value)
    if normalizer.is_simple and (text := _json.plain(value)):
        return text
    if normalizer.is_simple and _json.has_json_types(value):
        return _json.write(value)  # which checks that no keys collide
    return _Rich(value, normalizer.size, normalizer.is_simple)


def _text_of_models(value: Any) -> str | None:
    if isinstance(value, Declared):
        return _models.json_text(value.value, value.cls, type(value.value) is list)
    return _models.json_text(value, type(value), is_list=False)


def snapshot_list(items: Sequence[Snapshot]) -> Snapshot:
    """Combines the snapshots of items into that of their list."""
    texts = [item for item in items if isinstance(item, str)]
    if len(texts) == len(items):
        return f"[{','.join(texts)}]"
    return _Rich([json.loads(item) if isinstance(item, str) else item.value for item in items], sum(map(len, items)))


def json_form(value: Any, pointer: str) -> str:
    """Returns a value as JSON text, for the fields that cannot be attached. It raises TypeError or ValueError."""
    return _Writer(attach=False).value(snapshot(value, pointer), pointer)


class _Writer:
    """Collects the attachments of one message."""

    def __init__(self, attach: bool) -> None:
        self._attach = attach
        self._pieces: list[bytes | memoryview] = []
        self.index: list[tuple[str, int]] = []

    def value(self, value: Snapshot, pointer: str) -> str:
        """Returns the text that stands for a value in the message."""
        if isinstance(value, str):
            return value
        try:
            if not self._attach:
                return _json.write(value.value)
            pieces = _cbor.write(value.value, value.is_simple)
        except (ValueError, RecursionError) as error:
            raise ValueError(f"cannot send {pointer}: {error}") from None
        self._pieces += pieces
        self.index.append((pointer, sum(map(len, pieces))))
        return "null"

    def finish(self, text: str) -> Encoded:
        """Completes a message whose text lacks the closing brace."""
        if not self.index:
            return text + "}"
        head = f'{text},"cbor":{_json.dumps(self.index)}}}'.encode()
        pieces: list[bytes | memoryview] = []
        everything = b"\0", len(head).to_bytes(4, "big"), head, *self._pieces
        for large, run in itertools.groupby(everything, lambda piece: len(piece) >= _LARGE_PIECE):
            parts = list(run)
            pieces += parts if large else [b"".join(parts)]
        return Pieces(pieces)


@dataclasses.dataclass(frozen=True)
class Source:
    """The argument that a call sends as its input stream: an iterator, an async iterable or a file."""

    position: int
    value: Any


class Arguments:
    """A copy of a command's arguments. refs has the references that were found in them, by JSON Pointer."""

    def __init__(self, args: Sequence[Any], kwargs: Mapping[str, Any], allow_input: bool = False) -> None:
        self.refs: dict[str, Reference] = {}
        self.source: Source | None = None
        self._text: str | None = None
        if (positional := _json.plain(args)) and (named := _json.plain(kwargs) if kwargs else "{}"):
            self._text = f'"args":{positional},"kwargs":{named}'
        else:
            self._args = [self._positional(i, value, allow_input) for i, value in enumerate(args)]
            self._kwargs = {key: snapshot(value, f"/kwargs/{escape(key)}", self.refs) for key, value in kwargs.items()}

    def _positional(self, position: int, value: Any, allow_input: bool) -> Snapshot:
        try:
            return snapshot(value, f"/args/{position}", self.refs)
        except TypeError:  # tried first, because a record may be an iterator too
            if not allow_input or self.source is not None or not is_source(value):
                raise
        self.source = Source(position, value)
        return "null"

    def write(self, writer: _Writer, command: str) -> str:
        """Returns the members args and kwargs of the command at the given pointer."""
        if self._text is not None:
            return self._text
        args = (writer.value(value, f"{command}/args/{i}") for i, value in enumerate(self._args))
        kwargs = (
            f"{_json.dumps(key)}:{writer.value(value, f'{command}/kwargs/{escape(key)}')}"
            for key, value in self._kwargs.items()
        )
        return f'"args":[{",".join(args)}],"kwargs":{{{",".join(kwargs)}}}'


def encode(message: Mapping[str, Any]) -> str:
    """Encodes a message that consists of JSON's own types."""
    return _json.dumps(message)


def encode_request(message: Mapping[str, Any], attach: bool) -> Encoded:
    """Encodes an rpc message whose commands have "arguments" in place of args and kwargs."""
    writer, fields = _Writer(attach), dict(message)
    commands = [_command(writer, f"/cmds/{i}", dict(command)) for i, command in enumerate(fields.pop("cmds"))]
    if writer.index:
        fields["accept"] = "cbor"
    return writer.finish(f'{_json.dumps(fields)[:-1]},"cmds":[{",".join(commands)}]')


def _command(writer: _Writer, pointer: str, fields: dict[str, Any]) -> str:
    members = fields.pop("arguments").write(writer, pointer)
    if "fallback" in (fields.get("optional") or ()):
        optional, pointer = dict(fields.pop("optional")), f"{pointer}/optional/fallback"
        fallback = writer.value(snapshot(optional.pop("fallback"), pointer), pointer)
        others = "".join(f",{_json.dumps(key)}:{_json.dumps(value)}" for key, value in optional.items())
        members += f',"optional":{{"fallback":{fallback}{others}}}'
    return f"{_json.dumps(fields)[:-1]},{members}}}"


def encode_answer(u: str, field: str, value: Snapshot, attach: bool) -> Encoded:
    """Encodes a worker's message with a value in the given field."""
    return _encode_value("internal-answer", u, field, value, attach)


def encode_input(u: str, item: Snapshot, attach: bool) -> Encoded:
    """Encodes an item of a caller's input stream."""
    return _encode_value("input", u, "item", item, attach)


def _encode_value(role: str, u: str, field: str, value: Snapshot, attach: bool) -> Encoded:
    writer = _Writer(attach)
    text = writer.value(value, f"/{field}")
    return writer.finish(f'{{"role":"{role}","u":{_json.dumps(u)},"{field}":{text}')


class DecodeError(ValueError):
    """A message that this process cannot decode. role and u are empty if even they are unreadable."""

    def __init__(self, reason: str, role: str = "", u: str = "") -> None:
        super().__init__(reason)
        self.role, self.u = role, u


def decode(data: str | bytes | memoryview, keep_digits: bool = False) -> dict[str, Any]:
    """Decodes a message, and puts its attachments in place. The result does not refer to data.

    With keep_digits, which is slower, a Decimal can be made of each number without a loss.
    """
    message: dict[str, Any] = {}
    text: str | bytes = ""
    try:
        if isinstance(data, str) or data[0]:
            text = data if isinstance(data, str) else bytes(data)
            return _load_object(text, keep_digits)
        position = 5 + int.from_bytes(data[1:5], "big")
        text = bytes(data[5:position])
        message = _load_object(text, keep_digits)
        budget = RowBudget()
        for pointer, length in message.pop("cbor"):
            _replace(message, pointer, _cbor.read(memoryview(data)[position : position + length], budget))
            position += length
    except Exception as error:  # the exceptions of json, cbor2 and numpy have no other common base
        head = _HEAD.match(text if isinstance(text, str) else text[:512].decode(errors="replace"))
        role, u = head.groups() if head else (message.get("role", ""), message.get("u", ""))
        raise DecodeError(f"cannot decode a value: {error.__cause__ or error}", role, u) from error
    return message


def _load_object(text: str | bytes, keep_digits: bool) -> dict[str, Any]:
    message = json.loads(text, parse_float=_json.keep_digits if keep_digits else None)
    if not isinstance(message, dict):
        raise ValueError("the message is not a JSON object")
    return message


def _replace(message: Any, pointer: str, value: Any) -> None:
    *path, last = (step.replace("~1", "/").replace("~0", "~") for step in pointer.split("/")[1:])
    for step in path:
        message = message[int(step) if isinstance(message, list) else step]
    message[int(last) if isinstance(message, list) else last] = value
