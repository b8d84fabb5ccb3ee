"""Applies the JSON forms that pydantic 2 models and annotations declare, such as a serializer that masks a field.

pydantic's JSON mode as a whole would turn bytes into UTF-8 and decimals into strings, and reject arrays. So values are
dumped in Python mode, and only the parts with a declared form are replaced by what pydantic writes in JSON mode.
"""

from __future__ import annotations

import dataclasses
import enum
import functools
import importlib
import math
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import Any

_UNKNOWN = "\0unknown to pydantic"  # stands in JSON mode for a value such as an array
_NOT_SCHEMAS = ("metadata", "default", "serialization", "config", "expected", "members", "json_schema_input_schema")


class Form(enum.IntEnum):
    """What a schema declares about the JSON form of its values. A higher form takes precedence."""

    DEFAULT = 0
    NESTED = 1  # nothing itself, but a value may hold models
    POSSIBLE = 2  # a serializer for both modes, whose result may depend on the mode
    DECLARED = 3


@dataclasses.dataclass(frozen=True)
class Forms:
    """What a class declares for its instances as a whole, and for those fields whose form is not the default."""

    whole: Form
    fields: Mapping[str, tuple[str, Form]]  # the key in a message and the form, by name
    parsed: frozenset[str] = frozenset()  # the fields with a declared form that their validation reads back


def dump(model: Any) -> Any:
    """Returns a model or a pydantic dataclass as it is sent."""
    return _apply_nested(model, _dump(model))


def dump_annotated(adapter: Any, form: Form, value: Any) -> Any:
    """Returns a value as it is sent, given the TypeAdapter of a tuple that holds its annotation."""

    def write(**options: Any) -> Any:
        return adapter.dump_python((value,), by_alias=True, warnings=False, **options)[0]

    return _apply(form, value, write(), write)


def annotation_forms(adapter: Any) -> tuple[Form, bool]:
    """Returns the form of an adapter's annotation, and whether its validation reads a declared form back."""
    reader = _SchemaReader(adapter.core_schema)
    form = reader.form(adapter.core_schema, {})
    return form, form is Form.DECLARED and reader.parses(adapter.core_schema, {})


def encodes_bytes(adapter: Any) -> bool:
    """Reports whether an adapter's annotation contains a type such as pydantic.Base64Bytes."""
    return any(map(_has_encoder, _SchemaReader(adapter.core_schema).nodes(adapter.core_schema)))


def _dump(model: Any, **options: Any) -> Any:
    if hasattr(model, "model_dump"):  # which a model may override
        return model.model_dump(by_alias=True, **options)
    return model.__pydantic_serializer__.to_python(model, by_alias=True, **options)


def _dump_field(model: Any, name: str, key: str, **options: Any) -> Any:
    return model.__pydantic_serializer__.to_python(model, by_alias=True, include={name}, **options)[key]


def _apply(form: Form, value: Any, dumped: Any, write: Callable[..., Any]) -> Any:
    """Returns dumped, the Python form of value, with the declared parts replaced. write dumps value again."""
    if form >= Form.POSSIBLE:
        try:
            return _merge(dumped, write(**_json_mode()), form is Form.DECLARED)
        except ValueError:  # as for bytes that are not UTF-8
            if form is Form.DECLARED:
                raise
    return _apply_nested(value, dumped, whole=False)


def _apply_nested(value: Any, dumped: Any, whole: bool = True) -> Any:
    """Applies the forms of the models in value. whole includes a serializer of value itself."""
    if hasattr(type(value), "__pydantic_validator__"):
        return _apply_model(value, dumped, whole)
    if isinstance(dumped, dict):
        if isinstance(value, Mapping):
            return {key: _apply_nested(value.get(key), part) for key, part in dumped.items()}
        if dataclasses.is_dataclass(value):
            return {key: _apply_nested(getattr(value, key, None), part) for key, part in dumped.items()}
    elif _are_parallel(value, dumped) and not {bool, int, float, str}.issuperset(map(type, value)):
        return list(map(_apply_nested, value, dumped))
    return dumped


def _apply_model(model: Any, dumped: Any, whole: bool) -> Any:
    forms = forms_of(model.__class__)
    if whole and forms.whole >= Form.POSSIBLE:
        return _apply(forms.whole, model, dumped, functools.partial(_dump, model))
    if getattr(type(model), "__pydantic_root_model__", False):
        return _apply_nested(model.root, dumped)
    if not isinstance(dumped, dict):
        return dumped
    for name, (key, form) in forms.fields.items():
        if key not in dumped:
            continue
        if form is Form.NESTED:
            dumped[key] = _apply_nested(getattr(model, name), dumped[key])
        else:
            write = functools.partial(_dump_field, model, name, key)
            dumped[key] = _apply(form, getattr(model, name), dumped[key], write)
    for key, extra in (getattr(model, "__pydantic_extra__", None) or {}).items():
        if key in dumped:
            dumped[key] = _apply_nested(extra, dumped[key])
    return dumped


def _are_parallel(first: Any, second: Any) -> bool:
    sequences = (list, tuple, deque)
    return isinstance(first, sequences) and isinstance(second, sequences) and len(first) == len(second)


@functools.cache
def _json_mode() -> dict[str, Any]:
    version = tuple(map(int, importlib.import_module("pydantic").VERSION.split(".")[:2]))
    return {"mode": "json"} | ({"fallback": lambda _: _UNKNOWN} if version >= (2, 11) else {})


def _merge(python: Any, json: Any, declared: bool) -> Any:
    """Returns json, but with the parts of python that it has only in pydantic's default form.

    A declared form wins even if it equals the default, as a decimal that is declared to be a string does. That does
    not extend to the members of an object, most of which declare nothing.
    """
    if isinstance(python, dict) and isinstance(json, dict):
        if not declared and list(map(str, python)) == list(json):  # JSON has made text of the keys
            json = dict(zip(python, json.values(), strict=True))
        return {key: _merge(python.get(key), part, False) for key, part in json.items()}
    if _are_parallel(python, json):
        return [_merge(*pair, declared) for pair in zip(python, json, strict=True)]
    return python if json == _UNKNOWN or (not declared and _is_default(python, json)) else json


def _is_default(python: Any, json: Any) -> bool:
    """Reports whether json is what pydantic writes for a value that declares nothing."""
    if isinstance(python, Iterator):  # which the JSON mode has used up
        return False
    if isinstance(python, float) and json is None:  # NaN or infinity
        return not math.isfinite(python)
    write = importlib.import_module("pydantic_core").to_jsonable_python
    try:
        return bool(write(python, bytes_mode="base64") == json or write(python) == json)
    except ValueError:
        return False


@functools.lru_cache(maxsize=4096)
def forms_of(cls: Any) -> Forms:
    """Returns the forms of a model or a pydantic dataclass."""
    return _SchemaReader(cls.__pydantic_core_schema__).forms()


class _SchemaReader:
    """Finds the forms in a core schema, where pydantic has collected all the ways to declare one."""

    def __init__(self, root: Any) -> None:
        self._root = root
        self._definitions = {definition["ref"]: definition for definition in root.get("definitions", ())}

    def forms(self) -> Forms:
        """Returns the forms of the class that the root describes."""
        schema = self._root
        whole = Form.DEFAULT
        config: Mapping[str, Any] = {}
        while schema["type"] not in ("model-fields", "dataclass-args"):  # through validators and the class
            config = schema.get("config", config)
            whole = max(whole, _own_form(schema, config))
            inner = self._definitions.get(schema.get("schema_ref")) or schema.get("schema")
            if inner is None or schema.get("root_model"):
                return Forms(max(whole, self.form(inner, config)), {})
            schema = inner
        listed = schema["fields"]
        named = dict(listed) if isinstance(listed, dict) else {field["name"]: field for field in listed}
        named |= {field["property_name"]: field for field in schema.get("computed_fields", ())}
        fields = {
            name: (field.get("serialization_alias") or field.get("alias") or name, form)
            for name, field in named.items()
            if (form := self.form(field, config))
        }
        declared = (name for name, (_, form) in fields.items() if form is Form.DECLARED)
        return Forms(whole, fields, frozenset(name for name in declared if self.parses(named[name], config)))

    def form(self, root: Any, config: Mapping[str, Any]) -> Form:
        """Returns the highest form within a schema."""
        return max((_own_form(node, config) for node in self.nodes(root)), default=Form.DEFAULT)

    def parses(self, root: Any, config: Mapping[str, Any]) -> bool:
        """Reports whether a schema has a validator or a setting that can decode text."""
        return "val_json_bytes" in config or any(
            node["type"] in ("function-before", "function-wrap", "function-plain") or _has_encoder(node)
            for node in self.nodes(root)
        )

    def nodes(self, root: Any) -> Iterator[Mapping[str, Any]]:
        """Yields the nodes of a schema, without entering the models in it."""
        pending = [root]
        unvisited = dict(self._definitions)
        while pending:
            part = pending.pop()
            if isinstance(part, list | tuple):
                pending += part
            elif isinstance(part, dict) and not isinstance(part.get("type"), str):  # fields or choices, by name
                pending += part.values()
            elif isinstance(part, dict):
                yield part
                if not hasattr(part.get("cls"), "__pydantic_validator__"):
                    pending += (inner for key, inner in part.items() if key not in _NOT_SCHEMAS)
                    pending.append(unvisited.pop(part.get("schema_ref"), None))


def _own_form(schema: Mapping[str, Any], config: Mapping[str, Any]) -> Form:
    """Returns what one node of a core schema declares."""
    kind = schema["type"]
    if kind == "bytes" and config.get("ser_json_bytes") == "hex":
        return Form.DECLARED
    if kind == "timedelta" and config.get("ser_json_timedelta", "iso8601") != "iso8601":
        return Form.DECLARED
    if kind in ("datetime", "date", "time", "timedelta") and config.get("ser_json_temporal", "iso8601") != "iso8601":
        return Form.DECLARED
    serializer = schema.get("serialization", {})
    function = serializer.get("function")
    if _has_encoder(schema):
        return Form.DECLARED
    # The serializers of pydantic's own types, such as secrets, declare nothing on the user's behalf.
    if serializer and not (getattr(function, "__module__", None) or "").startswith("pydantic."):
        return Form.DECLARED if serializer.get("when_used", "").startswith("json") else Form.POSSIBLE
    return Form.NESTED if kind in ("model", "dataclass", "any", "is-instance", "function-plain") else Form.DEFAULT


def _has_encoder(schema: Mapping[str, Any]) -> bool:
    """Reports whether a node gives bytes a text form of their own, as that of pydantic.Base64Bytes does."""
    owner = getattr(schema.get("serialization", {}).get("function"), "__self__", None)
    return type(owner).__name__ == "EncodedBytes"
