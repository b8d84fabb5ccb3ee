"""Reads which JSON forms a pydantic 2 model or annotation declares. Its core schema has them all."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import importlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

NOT_SCHEMAS = ("metadata", "default", "serialization", "config", "expected", "members", "json_schema_input_schema")
RECORDS = frozenset({"model", "dataclass", "typed-dict", "definition-ref"})  # the last may stand for any of the others

_INPUT_VALIDATORS = frozenset({"function-before", "function-wrap", "function-plain"})
_JSON_TYPES = {"str": "string", "int": "integer", "float": "number", "bool": "boolean", "list": "array"}
_HEX = re.compile("(0x)?([0-9a-fA-F]{2})+")

Node = Mapping[str, Any]  # of a core schema


class Form(enum.IntEnum):
    """What a schema declares about the JSON form of its values. A higher form takes precedence."""

    DEFAULT = 0
    LISTED = 1  # the serializer numpy.ndarray.tolist
    ALWAYS = 2  # a serializer for both modes
    DECLARED = 3  # one for JSON


@dataclasses.dataclass(frozen=True)
class BytesForm:
    """The text that pydantic reads for the bytes in a schema, so that mpreg must not decode it."""

    is_declared: Callable[[str], bool] = lambda _: True
    encoder: Any = None  # as of pydantic.Base64Bytes, which decodes even bytes

    def is_ambiguous(self, text: str) -> bool:
        """Reports whether text that is not in the declared form could be hex as well as base64."""
        return len(text) % 4 == 0 and is_hex(text)


@dataclasses.dataclass(frozen=True)
class Forms:
    """What a class declares about the JSON form of its instances."""

    has_serializer: bool = False
    serializes_whole: bool = False  # it has a serializer for the instance, or is a root model with one
    parsed: frozenset[str] = frozenset()  # the keys of the fields with a declared form that their validation reads back
    validated: frozenset[str] = frozenset()  # the keys of the fields with a validator that gets its input first
    aliases: frozenset[tuple[str, str]] = frozenset()  # the names and aliases in its TypedDicts and dataclasses
    has_validator: bool = True  # it, or a class in it, may have a validator of any kind
    has_strict_choice: bool = False  # a union in it has several classes, and a strict one among them
    has_input_validator: bool = False  # a validator gets its input before pydantic; in a dataclass, also a field's
    has_numeric_durations: bool = False
    bytes_forms: Mapping[str, BytesForm | None] = dataclasses.field(default_factory=dict)  # by key


def _finish(cls: Any, names: dict[str, Any] | None = None) -> bool:
    """Lets pydantic finish a class that it has deferred, or that names a later one. It reports whether it is complete.

    Before that, its fields and serializers are not known. names has classes that its module may lack.
    """
    if _is_finished(cls):
        return True
    rebuild_dataclass = functools.partial(importlib.import_module("pydantic.dataclasses").rebuild_dataclass, cls)
    if cls is not importlib.import_module("pydantic").BaseModel:  # which pydantic leaves unfinished on purpose
        with contextlib.suppress(Exception):  # pydantic reports the reason when it gets a value
            getattr(cls, "model_rebuild", rebuild_dataclass)(_parent_namespace_depth=0, _types_namespace=names)
    return _is_finished(cls)


def _is_finished(cls: Any) -> bool:
    # Older versions of pydantic do not set the flag when they rebuild a dataclass.
    return getattr(cls, "__pydantic_complete__", True) or isinstance(vars(cls).get("__pydantic_core_schema__"), dict)


def forms_of(cls: Any) -> Forms:
    """Returns the forms of a model or a pydantic dataclass. It has none as long as pydantic cannot finish it."""
    is_finished = getattr(cls, "__pydantic_complete__", True) or _finish(cls)
    return _finished_forms(cls) if is_finished else Forms()


@functools.lru_cache(maxsize=4096)
def _finished_forms(cls: Any) -> Forms:
    return SchemaReader(cls.__pydantic_core_schema__).forms()


@functools.lru_cache(maxsize=4096)
def hidden_by_subclass(subclass: Any, base: Any) -> str | None:
    """Names a field of base for which subclass has a serializer or exclusion that base lacks. "" is the whole."""
    dump = getattr(subclass, "model_dump", None)
    if dump is not getattr(base, "model_dump", None) and not _is_of_a_library(dump):
        return ""
    _finish(subclass)
    _finish(base)
    own, declared = (SchemaReader(cls.__pydantic_core_schema__).hiding() for cls in (subclass, base))
    return next((name for name in declared if not own.get(name, set()) <= declared[name]), None)


def _is_of_a_library(dump: Any) -> bool:
    return dump is None or dump.__module__ in ("pydantic.main", "sqlmodel.main")


@functools.lru_cache(maxsize=4096)
def hides(cls: Any, names: frozenset[str] | None = None) -> bool:
    """Reports whether a class has a serializer or an exclusion for itself, or for the named fields, or else for any."""
    _finish(cls)
    found = SchemaReader(cls.__pydantic_core_schema__).hiding()
    return any(rules for name, rules in found.items() if not name or names is None or name in names)


@functools.lru_cache(maxsize=4096)
def may_hold(cls: Any, other: Any) -> bool:
    """Reports whether an instance of other can be part of one of cls as it is."""
    found = list(SchemaReader(cls.__pydantic_core_schema__).nodes(cls.__pydantic_core_schema__, deep=True))
    return any(node["type"] == "any" or (_is_class(node) and issubclass(other, node["cls"])) for node in found)


def is_hex(text: str) -> bool:
    return _HEX.fullmatch(text) is not None


def nodes(root: Any) -> Iterator[Any]:
    return SchemaReader(root).nodes(root)


class SchemaReader:
    """Finds the forms in a core schema, where pydantic has collected all the ways to declare one."""

    def __init__(self, root: Any) -> None:
        self._root = root
        self._definitions = {definition["ref"]: definition for definition in root.get("definitions", ())}

    def _layers(self) -> tuple[list[Node], Node, Node]:
        """Returns the nodes of the root's class and its validators, the one within them, and the settings."""
        schema = self._root
        config: Node = {}
        outer: list[Node] = []
        while schema["type"] not in ("model-fields", "dataclass-args", "any"):
            config = schema.get("config", config)
            outer.append(schema)
            schema = self._inner(schema) or {"type": "any"}
            if outer[-1].get("root_model"):
                break
        return outer, schema, config

    def forms(self) -> Forms:
        """Returns the forms of the class that the root describes."""
        outer, schema, config = self._layers()
        self._finish_classes(schema)
        is_root = any(node.get("root_model") for node in outer)
        keyed = {"root": schema} if is_root else {_key(name, field): field for name, field in _fields(schema).items()}
        validated = frozenset(key for key, field in keyed.items() if reads_input(field, {}, self))
        has_serializer = bool(self.form(schema, config))
        whole = any(_own_form(node, config) for node in outer) or (is_root and has_serializer)
        return Forms(
            has_serializer=whole or has_serializer,
            serializes_whole=whole,
            parsed=frozenset(key for key, field in keyed.items() if self.reads_back(field, config)),
            validated=validated,
            aliases=self._aliases(list(keyed.values())),
            has_validator=self.has_validator(),
            has_strict_choice=self._has_strict_choice(),
            has_input_validator=any(node["type"] in _INPUT_VALIDATORS for node in outer)
            or (schema["type"] == "dataclass-args" and bool(validated)),
            has_numeric_durations=has_numeric_times("timedelta", config),
            bytes_forms={key: self.bytes_form(field, config) for key, field in keyed.items()},
        )

    def hiding(self) -> dict[str, set[Any]]:
        """Returns the serializers and exclusions of each field of the root's class, and under "" of the whole."""

        def found(parts: Iterable[Node]) -> set[Any]:
            rules = set()
            for node in parts:
                if (serializer := node.get("serialization")) and not is_pydantics(serializer):
                    rules.add(getattr(function := serializer.get("function"), "__func__", function))
                rules |= {node.get("serialization_exclude"), node.get("serialization_exclude_if")} - {None, False}
            return rules

        outer, schema, _ = self._layers()
        fields = {name: found(self.nodes(f, deep=True)) for name, f in _fields(schema).items()}
        return fields | {"": found([*outer, *([schema] if fields else self.nodes(schema, deep=True))])}

    def _finish_classes(self, fields: Node) -> None:
        """Finishes the classes that name an enclosing one, which their own module may lack."""
        found = (node["cls"] for node in self.nodes([fields, *self._definitions.values()]) if _is_class(node))
        classes = {cls.__name__: cls for cls in found}
        for cls in classes.values():
            if not (getattr(cls, "model_config", {}).get("defer_build") or _finish(cls)):
                _finish(cls, classes)

    def _inner(self, node: Node) -> Any:
        return self._definitions.get(node.get("schema_ref")) or node.get("schema")

    def _aliases(self, root: Any) -> frozenset[tuple[str, str]]:
        fields = (pair for node in self.nodes(root) for pair in _fields(node).items())
        return frozenset((name, key) for name, field in fields if (key := _key(name, field)) != name)

    def keys(self, owner: type, cls: type, sent: bool) -> dict[str, str]:
        """Returns the aliases under which a model sends, or else reads, the fields of a TypedDict or dataclass."""
        model: Node = next((node for node in self.nodes(self._root) if node.get("cls") is owner), {})
        node = next((node for node in self.nodes(model.get("schema")) if _describes(node, cls)), None)
        while node and not _fields(node):
            node = self._inner(node)
        if not node or not (sent or model.get("config", {}).get("validate_by_alias", True)):
            return {}
        keys = {name: _key(name, f) if sent else f.get("validation_alias") for name, f in _fields(node).items()}
        return {name: key for name, key in keys.items() if isinstance(key, str)}

    def form(self, root: Any, config: Node) -> Form:
        """Returns the highest form within a schema."""
        return max((_own_form(node, config) for node in self.nodes(root)), default=Form.DEFAULT)

    def has_validator(self) -> bool:
        return any(node["type"].startswith("function-") for node in self.nodes(self._root, deep=True))

    def _has_strict_choice(self) -> bool:
        """Reports whether a union has several classes, and a strict one among them."""
        for union in (node for node in self.nodes(self._root, deep=True) if node["type"] == "union"):
            classes = [node for node in self.nodes(union) if _is_class(node)]
            if len(classes) > 1 and any(node.get("config", {}).get("strict") for node in classes):
                return True
        return False

    def reads_back(self, root: Any, config: Node) -> bool:
        """Reports whether a schema has a declared form, and a validator or a setting that can decode text."""
        decodes = reads_input(root, config, self)
        declared = [n for n in self.nodes(root) if _own_form(n, config) is Form.DECLARED and not has_encoder(n)]
        # Bytes that are only beside a declared form, such as a mask, are still base64.
        has_plain_bytes = self._may_hold_bytes(root) and not self._may_hold_bytes(declared)
        return decodes and bool(declared) and not has_plain_bytes

    def bytes_form(self, root: Any, config: Node) -> BytesForm | None:
        """Returns the form that all the bytes in a schema share, if they have an encoder or may be hex."""
        nodes = list(self.nodes(root))
        encoded = [node for node in nodes if has_encoder(node) and self._count_bytes(node)]
        encoders = {node["serialization"]["function"].__self__.encoder for node in encoded}
        if len(encoders) == 1 and self._count_bytes(encoded) == self._count_bytes(root):
            return BytesForm(encoder=encoders.pop())
        if config.get("val_json_bytes") == "hex" and self._count_bytes(root):
            return BytesForm(lambda text: is_hex(text) and text == text.lower())
        serialized = [n for n in nodes if _own_form(n, {}) and self._may_hold_bytes(n) and _writes_hex(n)]
        if serialized and reads_input(root, {}, self) and self._count_bytes(serialized) >= self._count_bytes(root):
            return BytesForm(lambda text: any(_writes_hex(node, text) for node in serialized))
        return None

    def _count_bytes(self, root: Any) -> int:
        return sum(node["type"] == "bytes" for node in self.nodes(root))

    def _may_hold_bytes(self, root: Any) -> bool:
        return any(node["type"] in ("bytes", "function-plain") or _is_class(node) for node in self.nodes(root))

    def written(self, node: Node, schema: dict[str, Any], config: Node, owner: bool = False) -> dict[str, Any]:
        """Returns what a node's serializers make of its JSON Schema. owner lets it enter the first model."""
        if isinstance(types := schema.get("type"), list):  # the second is "null"
            result = self.written(node, schema | {"type": types[0]}, config, owner)
            return result | {"type": [result["type"], "null"]} if "type" in result else result
        serialized = [part for part in self.nodes(node) if _own_form(part, config) > Form.LISTED]
        if not schema or not (serialized or owner):
            return schema
        if "anyOf" in schema and not owner:  # the schema of a model has its serializer already
            are_models = all(_is_class(part) and forms_of(part["cls"]).serializes_whole for part in serialized)
            return schema if are_models else {}
        config = node.get("config", config)
        if (returned := _returned(node, schema, config)) is not None:
            return returned
        if fields := {key: field for name, field in _fields(node).items() for key in (name, _key(name, field))}:
            members = schema.get("properties", {}).items()
            return schema | {"properties": {k: self.written(fields.get(k, node), s, config) for k, s in members}}
        for part, keyword in ("items_schema", "items"), ("values_schema", "additionalProperties"):
            if isinstance(node.get(part), dict) and keyword in schema:
                return schema | {keyword: self.written(node[part], schema[keyword], config)}
        if has_encoder(node) or (_is_class(node) and not owner):
            return schema
        inner = self._inner(node)
        return self.written(inner, schema, config, owner and not node.get("root_model")) if inner else {}

    def nodes(self, root: Any, deep: bool = False) -> Iterator[Any]:
        """Yields the nodes of a schema. It enters the models in it only if deep."""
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
                if deep or not _is_class(part):
                    pending += (inner for key, inner in part.items() if key not in NOT_SCHEMAS)
                    pending.append(unvisited.pop(part.get("schema_ref"), None))


def _writes_hex(node: Node, text: str = "") -> bool:
    """Reports whether a node's serializer writes bytes as hex, and if text is given, as exactly that.

    Only running the serializer can tell.
    """
    if not text:
        return any(_writes_hex(node, sample) for sample in ("abcdef", "ABCDEF", "0xabcdef", "0xABCDEF"))
    with contextlib.suppress(Exception):  # a serializer may raise anything
        data, serializer = bytes.fromhex(text.removeprefix("0x")), node["serialization"]
        if serializer.get("is_field_serializer"):  # there is no model yet
            serializer = serializer | {"is_field_serializer": False}
            serializer["function"] = functools.partial(serializer["function"], None)
        core = importlib.import_module("pydantic_core").SchemaSerializer({**node, "serialization": serializer})
        is_list = any(part["type"] == "list" for part in SchemaReader(node).nodes(node))
        return core.to_python([data] if is_list else data, mode="json", warnings=False) in (text, [text])
    return False


def reads_input(root: Any, config: Node, reader: SchemaReader | None = None) -> bool:
    """Reports whether a validator or a setting gets the input of a schema first, and so may decode text."""
    decoders = _INPUT_VALIDATORS | ({"bytes"} if "val_json_bytes" in config else set())
    return any(node["type"] in decoders for node in (reader or SchemaReader(root)).nodes(root))


def _is_class(node: Node) -> bool:
    return hasattr(node.get("cls"), "__pydantic_validator__")


def _describes(node: Node, cls: type) -> bool:
    # Older versions of pydantic name a TypedDict only in its reference.
    return node.get("cls") is cls or node.get("ref", "").endswith(f":{id(cls)}")


def _fields(node: Node) -> dict[str, Node]:
    """Returns the fields and computed fields of a node, by name."""
    if node["type"] not in ("model-fields", "dataclass-args", "typed-dict"):
        return {}
    listed = node["fields"]
    named = listed if isinstance(listed, dict) else {field["name"]: field for field in listed}
    return named | {field["property_name"]: field for field in node.get("computed_fields", ())}


def _key(name: str, field: Node) -> str:
    return field.get("serialization_alias") or field.get("alias") or name


def _returned(node: Node, schema: dict[str, Any], config: Node) -> dict[str, Any] | None:
    """Returns the JSON Schema of what a node's own serializer writes, or None if it keeps the structure of schema."""
    serializer = node.get("serialization")
    if _own_form(node, config) <= Form.LISTED or has_encoder(node):
        return None
    if not serializer:  # the model's settings ask for a timestamp
        return {"type": "number"}
    if "contentEncoding" in schema and _writes_hex(node):
        return schema
    function = serializer.get("function")
    if function is None:  # as for SerializeAsAny
        return {"type": "string"} if serializer["type"] in ("to-string", "format", "str") else None
    name = function.__name__ if isinstance(function, type) else serializer.get("return_schema", {}).get("type", "any")
    if name == node["type"] and name in ("datetime", "date", "uuid"):
        return schema
    if name in _JSON_TYPES:
        return {"type": _JSON_TYPES[name]}
    if serializer["type"] == "function-wrap" and "properties" in schema and name in ("any", "dict"):
        return None
    # Without a return type, plain text and arrays are taken to keep theirs, as a mask or tolist does.
    return schema if name == "any" and schema in ({"type": "string"}, {"type": "array"}) else {}


def _own_form(schema: Node, config: Node) -> Form:
    """Returns what one node of a core schema declares."""
    if has_numeric_times(schema["type"], config) or has_encoder(schema):
        return Form.DECLARED
    serializer = schema.get("serialization")
    if not serializer or is_pydantics(serializer):
        return Form.DEFAULT
    if not serializer.get("when_used", "").startswith("json"):
        return Form.ALWAYS
    return Form.LISTED if getattr(serializer.get("function"), "__qualname__", "") == "ndarray.tolist" else Form.DECLARED


def has_numeric_times(kind: str, config: Node) -> bool:
    """Reports whether settings ask for a number in place of the text of a time or duration."""
    if kind == "timedelta" and config.get("ser_json_timedelta", "iso8601") != "iso8601":
        return True
    return kind in ("datetime", "date", "time", "timedelta") and config.get("ser_json_temporal", "iso8601") != "iso8601"


def is_pydantics(serializer: Node) -> bool:
    """Reports whether a serializer is that of one of pydantic's own types, which declares nothing for the user."""
    function = serializer.get("function")
    return (getattr(getattr(function, "func", function), "__module__", None) or "").startswith("pydantic.")


def has_encoder(schema: Node) -> bool:
    """Reports whether a node encodes its values as text, as that of pydantic.Base64Bytes does."""
    owner = getattr(schema.get("serialization", {}).get("function"), "__self__", None)
    return type(owner).__name__ in ("EncodedBytes", "EncodedStr")
