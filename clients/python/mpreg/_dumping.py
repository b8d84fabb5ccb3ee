"""Calls the serializers of pydantic 2, whose JSON mode rejects bytes that are not UTF-8.

mpreg needs that mode to apply a serializer, such as a mask, and an image may be beside the masked field.
"""

from __future__ import annotations

import functools
import importlib
from collections.abc import Callable, Iterator
from typing import Any

from ._nested import leaves

NOT_SCHEMAS = ("metadata", "default", "serialization", "config", "expected", "members", "json_schema_input_schema")


def to_python(owner: Any, value: Any, binary_as_base64: bool = False, **options: Any) -> Any:
    """Dumps a value with the serializer of owner, which is a class or a TypeAdapter."""
    serializer = getattr(owner, "__pydantic_serializer__", None) or owner.serializer
    try:
        return serializer.to_python(value, by_alias=True, **options)
    except ValueError:
        parts = list(leaves(value)) if binary_as_base64 else []
        has_bytes = any(isinstance(part, bytes) for part in parts)
        is_used_up = any(isinstance(part, Iterator) for part in parts)
        if not has_bytes or is_used_up:
            raise
    return _base64_serializer(owner).to_python(value, by_alias=True, **options)


@functools.lru_cache(maxsize=4096)
def _base64_serializer(owner: Any) -> Any:
    schema = getattr(owner, "__pydantic_core_schema__", None) or owner.core_schema
    build = functools.partial(importlib.import_module("pydantic_core").SchemaSerializer, _with_base64(schema))
    try:
        return build(_use_prebuilt=False)  # or it would take the serializer of each class, instead of the schema
    except TypeError:  # an older pydantic
        return build()


def _with_base64(schema: Any) -> Any:
    """Returns a copy of a core schema in which bytes without a serializer are base64.

    The setting ser_json_bytes would also encode the text that a serializer returns as bytes.
    """
    if isinstance(schema, list | tuple):
        return type(schema)(map(_with_base64, schema))
    if not isinstance(schema, dict):
        return schema
    if not isinstance(schema.get("type"), str):  # fields or choices, by name
        return {name: _with_base64(part) for name, part in schema.items()}
    node = {key: part if key in NOT_SCHEMAS else _with_base64(part) for key, part in schema.items()}
    if node["type"] == "bytes":
        node.setdefault("serialization", {"type": "function-wrap", "function": _base64, "when_used": "json"})
    return node


def _base64(value: Any, default: Callable[[Any], Any]) -> Any:
    if not isinstance(value, bytes):  # it belongs to another member of a union
        return default(value)
    return importlib.import_module("pydantic_core").to_jsonable_python(value, bytes_mode="base64")
