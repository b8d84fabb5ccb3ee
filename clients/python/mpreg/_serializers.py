"""Applies the JSON forms that pydantic 2 models and annotations declare, such as a serializer that masks a field.

pydantic's JSON mode as a whole would turn bytes into UTF-8 and decimals into strings, and reject arrays. So values are
dumped in Python mode, and only the parts with a declared form are replaced by what pydantic writes in JSON mode.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import importlib
import math
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ._errors import log

_UNKNOWN = "\0unknown to pydantic"  # stands in JSON mode for a value such as an array
_SCALARS = frozenset({type(None), bool, int, float, str})
_NOT_SCHEMAS = ("metadata", "default", "serialization", "config", "expected", "members", "json_schema_input_schema")


class Form(enum.IntEnum):
    """What a schema declares about the JSON form of its values. A higher form takes precedence."""

    DEFAULT = 0
    NESTED = 1  # nothing itself, but a value may hold models
    COMPUTED = 2  # a serializer that cannot tell the modes apart, but may return models
    POSSIBLE = 3  # a serializer for both modes, whose result may depend on the mode
    DECLARED = 4


@dataclasses.dataclass(frozen=True)
class Forms:
    """What a class declares for its instances as a whole, and for those fields whose form is not the default."""

    whole: Form
    fields: Mapping[str, tuple[str, Form]]  # the key in a message and the form, by name
    parsed: frozenset[str] = frozenset()  # the fields with a declared form that their validation reads back

    @functools.cached_property
    def has_serializer(self) -> bool:
        return self.whole > Form.NESTED or any(form > Form.NESTED for _, form in self.fields.values())


def dump(model: Any) -> Any:
    """Returns a model or a pydantic dataclass as it is sent."""
    method = getattr(type(model), "model_dump", None)
    if method is None or method.__module__ == "pydantic.main":
        return _apply_model(model, _dump(model))
    own = model.model_dump(by_alias=True)
    forms = forms_of(model.__class__)
    if not (forms.whole or forms.fields):
        return own
    return _keep_changes(own, _dump(model), _apply_model(model, _dump(model)))


def _keep_changes(own: Any, default: Any, declared: Any) -> Any:
    """Returns what an overridden model_dump has made of default, with the declared form of each unchanged part."""
    if isinstance(own, dict) and isinstance(default, dict) and isinstance(declared, dict):
        kept = {key: part for key, part in own.items() if key in declared or key not in default}
        return {key: _keep_changes(part, default.get(key), declared.get(key)) for key, part in kept.items()}
    if _are_parallel(own, default) and _are_parallel(own, declared):
        return list(map(_keep_changes, own, default, declared))
    with contextlib.suppress(ValueError):  # arrays cannot be compared like this
        if own is default or (type(own) is type(default) and own == default):
            return declared
    return own


def dump_annotated(adapter: Any, form: Form, value: Any) -> Any:
    """Returns a value as it is sent, given the TypeAdapter of a tuple that holds its annotation."""
    if value is None:  # which a function may return in spite of its annotation
        return None

    def write(**options: Any) -> Any:
        return adapter.dump_python((value,), by_alias=True, **options)[0]

    return _apply(form, value, write(), write)


def annotation_forms(adapter: Any) -> tuple[Form, bool]:
    """Returns the form of an adapter's annotation, and whether its validation reads a declared form back."""
    reader = _SchemaReader(adapter.core_schema)
    form = reader.form(adapter.core_schema, {})
    return form, form is Form.DECLARED and reader.parses(adapter.core_schema, {})


def encodes_bytes(adapter: Any) -> bool:
    """Reports whether an adapter's annotation contains a type such as pydantic.Base64Bytes."""
    return any(map(_has_encoder, _SchemaReader(adapter.core_schema).nodes(adapter.core_schema)))


def _dump(model: Any, cls: Any = None, **options: Any) -> Any:
    """Dumps a model with the serializer of cls, which is its own class by default."""
    return (cls or model).__pydantic_serializer__.to_python(model, by_alias=True, **options)


def _dump_field(model: Any, cls: Any, name: str, key: str, **options: Any) -> Any:
    return _dump(model, cls, include={name}, **options)[key]


def _apply(form: Form, value: Any, dumped: Any, write: Callable[..., Any]) -> Any:
    """Returns dumped, the Python form of value, with the declared parts replaced. write dumps value again."""
    if form is Form.COMPUTED and not _has_object(dumped):
        return dumped
    if form > Form.NESTED:
        try:
            return _merge(dumped, write(**_json_mode()), form is Form.DECLARED)
        except ValueError:  # as for bytes that are not UTF-8
            if form is Form.DECLARED:
                raise
            if _has_object(dumped):
                _warn_of_python_mode(type(value).__name__)
    return _apply_nested(value, dumped, whole=False)


def _has_object(dumped: Any) -> bool:
    if isinstance(dumped, list | tuple | deque):
        return not _SCALARS.issuperset(map(type, dumped)) and any(map(_has_object, dumped))
    return isinstance(dumped, dict)


@functools.lru_cache(maxsize=4096)  # once for each name
def _warn_of_python_mode(name: str) -> None:
    log.warning(
        "mpreg: pydantic cannot write a %s as JSON, so its serializer runs in Python mode and may not mask its fields; "
        'if it has bytes, set ser_json_bytes="base64"', name,
    )  # fmt: skip


def _apply_nested(value: Any, dumped: Any, whole: bool = True) -> Any:
    """Applies the forms of the models in value. whole includes a serializer of value itself."""
    if hasattr(type(value), "__pydantic_validator__"):
        return _apply_model(value, dumped, whole)
    if isinstance(dumped, dict):
        if isinstance(value, Mapping):
            return {key: _apply_nested(value.get(key), part) for key, part in dumped.items()}
        if dataclasses.is_dataclass(value):
            return {key: _apply_nested(getattr(value, key, None), part) for key, part in dumped.items()}
    elif _are_parallel(value, dumped) and not _SCALARS.issuperset(map(type, value)):
        return list(map(_apply_nested, value, dumped))
    return dumped


def _apply_model(model: Any, dumped: Any, whole: bool = True) -> Any:
    cls = model.__class__
    forms = forms_of(cls)
    if forms.has_serializer:
        cls = _dumped_as(model, dumped)
        forms = forms_of(cls)
    if whole and forms.whole > Form.NESTED:
        return _apply(forms.whole, model, dumped, functools.partial(_dump, model, cls))
    if forms.whole and getattr(type(model), "__pydantic_root_model__", False):
        return _apply_nested(model.root, dumped)
    if not isinstance(dumped, dict):
        return dumped
    for name, (key, form) in forms.fields.items():
        if key not in dumped:
            continue
        if form is Form.NESTED:
            dumped[key] = _apply_nested(getattr(model, name), dumped[key])
        else:
            write = functools.partial(_dump_field, model, cls, name, key)
            declared = _apply(form, getattr(model, name), dumped[key], write)
            if name in forms.parsed or not _only_encodes(dumped[key], declared):
                dumped[key] = declared
    for key, extra in (getattr(model, "__pydantic_extra__", None) or {}).items():
        if key in dumped:
            dumped[key] = _apply_nested(extra, dumped[key])
    return dumped


def _dumped_as(model: Any, dumped: Any) -> Any:
    """Returns the class whose serializer has written dumped.

    That is a base class if a field declares one. pydantic then omits the other fields, which may hold a password.
    """
    classes: list[Any] = [cls for cls in type(model).__mro__ if vars(cls).get("__pydantic_complete__")]
    if len(classes) > 1:
        for cls in classes:
            if _outline(_dump(model, cls)) == _outline(dumped):
                return cls
    return type(model)


def _outline(dumped: Any) -> Any:
    """Returns the keys and lengths in a dump. Its values may not be comparable, as arrays are not."""
    if isinstance(dumped, dict):
        return {key: _outline(part) for key, part in dumped.items()}
    if isinstance(dumped, list | tuple):
        return list(map(_outline, dumped))
    return None


def _only_encodes(python: Any, declared: Any) -> bool:
    """Reports whether a declared form is the same bytes as text. A model without a validator would misread that."""
    if _are_parallel(python, declared):
        return all(map(_only_encodes, python, declared))
    if not isinstance(python, bytes) or not isinstance(declared, str):
        return False
    is_hex = declared.lower().removeprefix("0x") == python.hex()
    return is_hex or _is_default(python, declared)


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
    not extend to the members of an object or a tuple, most of which declare nothing.
    """
    if isinstance(python, dict) and isinstance(json, dict):
        if python.keys() != json.keys() and _has_default_keys(python, json):
            json = dict(zip(python, json.values(), strict=True))
        return {key: _merge(python.get(key), part, False) for key, part in json.items()}
    if _are_parallel(python, json):
        declared = declared and not isinstance(python, tuple)
        return [_merge(*pair, declared) for pair in zip(python, json, strict=True)]
    return python if json == _UNKNOWN or (not declared and _is_default(python, json)) else json


def _has_default_keys(python: dict[Any, Any], json: dict[Any, Any]) -> bool:
    """Reports whether the JSON mode has only made text of the keys."""
    return _is_default([{key: None} for key in python], [{key: None} for key in json])


def _is_default(python: Any, json: Any) -> bool:
    """Reports whether json is what pydantic writes for a value that declares nothing."""
    if python is json:
        return True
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
        decoders = {"function-before", "function-wrap", "function-plain"}
        if "val_json_bytes" in config:
            decoders.add("bytes")
        return any(node["type"] in decoders or _has_encoder(node) for node in self.nodes(root))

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
    if kind == "bytes" and config.get("ser_json_bytes") == config.get("val_json_bytes") == "hex":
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
        if serializer.get("when_used", "").startswith("json"):
            return Form.DECLARED
        sees_mode = serializer["type"] != "function-plain" or serializer.get("info_arg")
        return Form.POSSIBLE if sees_mode else Form.COMPUTED
    return Form.NESTED if kind in ("model", "dataclass", "any", "is-instance", "function-plain") else Form.DEFAULT


def _has_encoder(schema: Mapping[str, Any]) -> bool:
    """Reports whether a node encodes its values as text, as that of pydantic.Base64Bytes does."""
    owner = getattr(schema.get("serialization", {}).get("function"), "__self__", None)
    return type(owner).__name__ in ("EncodedBytes", "EncodedStr")
