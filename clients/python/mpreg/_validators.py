"""Lets pydantic validate what is declared in its terms. It imports pydantic only for such an annotation."""

from __future__ import annotations

import copy
import dataclasses
import functools
import importlib
from collections.abc import Callable, Iterable
from typing import Annotated, Any

from . import _forms, _serializers
from ._nested import Dumped

Validator = Callable[[Any], Any]

_MAX_REASONS = 5  # invalid fields that an error names
_CONTAINERS = frozenset({dict, list, tuple})


@dataclasses.dataclass(frozen=True)
class Compiled:
    """What pydantic has made of an annotation."""

    validate: Validator
    write: Callable[[Any], Any] | None = None  # returns a value in its declared form, if the annotation has one
    parses: bool = False  # validate reads that form, so that text need not be base64
    written: Callable[[dict[str, Any]], dict[str, Any]] = dict  # returns what write makes of a JSON Schema
    bytes_form: _forms.BytesForm | None = None


def has_rules(marked: Any) -> bool:
    """Reports whether a class, or an item of Annotated, tells pydantic how to validate or serialize."""
    if hasattr(marked, "__get_pydantic_core_schema__") or hasattr(marked, "__get_validators__"):
        return True
    return not isinstance(marked, type) and _inherits(marked, "BaseMetadata", "GroupedMetadata", "PydanticMetadata")


def is_field(value: Any) -> bool:
    """Reports whether a value is the result of pydantic.Field."""
    return _inherits(value, "FieldInfo")


def is_excluded(annotation: Any, default: Any) -> bool:
    """Reports whether a field has Field(exclude=True), in its annotation or as its default."""
    marks = *getattr(annotation, "__metadata__", ()), default
    return any(is_field(mark) and mark.exclude is True for mark in marks)


def has_decorators(cls: type) -> bool:
    """Reports whether a class that is not pydantic's has methods such as a field_serializer."""
    if found := getattr(cls, "__pydantic_decorators__", None):  # once pydantic has read the class
        return bool(found.field_serializers or found.model_serializers or found.computed_fields)
    return any(_inherits(member, "PydanticDescriptorProxy") for base in cls.__mro__ for member in vars(base).values())


def is_input_validator(rule: Any) -> bool:
    return _inherits(rule, "BeforeValidator", "WrapValidator", "PlainValidator")


def with_default(annotation: Any, default: Any) -> Any:
    """Returns an annotation with the rules in its default value, as in "n: int = Field(le=9)"."""
    return Annotated[annotation, default] if is_field(default) else annotation


def default_of(field: Any) -> Any:
    """Returns the default in a result of pydantic.Field, or ... if it has none."""
    if field.default_factory:
        return field.default_factory()
    return ... if "Undefined" in type(field.default).__name__ else copy.deepcopy(field.default)


def _inherits(value: Any, *names: str) -> bool:
    packages = ("pydantic.", "annotated_types")
    return any(base.__name__ in names and base.__module__.startswith(packages) for base in type(value).__mro__)


def rules(metadata: Iterable[Any]) -> list[Any]:
    """Returns what affects values among the items of Annotated, without descriptions and the like."""
    found = []
    for item in metadata:
        if not is_field(item):
            found += [item] if has_rules(item) else []
        elif hasattr(item, "get_constraints"):  # pydantic 1
            found += [item] if item.get_constraints() else []
        else:
            found += item.metadata
            if item.discriminator:
                found.append(importlib.import_module("pydantic").Field(discriminator=item.discriminator))
    return found


def _adapter(annotation: Any) -> Any:
    """Returns pydantic 2's adapter for tuple[annotation]. It takes no settings for a dataclass that is not nested."""
    config = {"arbitrary_types_allowed": True}
    result = importlib.import_module("pydantic").TypeAdapter(tuple[annotation], config=config)
    if not getattr(result, "pydantic_complete", True):
        raise NameError("the annotation has a name that pydantic cannot resolve")
    return result


@functools.lru_cache(maxsize=4096)
def adapter_of_class(cls: Any) -> Any:
    return importlib.import_module("pydantic").TypeAdapter(cls)


def compile_annotation(base: Any, own_rules: list[Any]) -> Compiled | None:
    """Compiles base with rules. It returns None if pydantic is missing or cannot apply them."""
    annotation = Annotated[(base, *own_rules)] if own_rules else base
    marked = own_rules or [base]
    try:
        pydantic = importlib.import_module("pydantic")
        if all(map(_is_for_version_1, marked)):
            return Compiled(on_copy(_version_1_validator(pydantic, annotation)))
        adapter = _adapter(annotation)
        schema = adapter.core_schema
        reader = _forms.SchemaReader(schema)
        core = _keeping_undeclared_keys(schema)
        from_python = on_copy(core.validate_python) if reader.has_validator() else core.validate_python
        validate = functools.partial(_validate_only_element, from_python, core.validate_json)
    except Exception:  # building a schema runs the annotation's own code
        return None
    serializer = functools.cache(lambda: _serializers.Serializer(schema, adapter.serializer))
    write = functools.partial(_write_only_element, serializer) if reader.form(schema, {}) else None
    element = next(node for node in reader.nodes(schema.get("schema", schema)) if "items_schema" in node)
    written = functools.partial(reader.written, element["items_schema"][0], config={})
    return Compiled(validate, write, reader.reads_back(schema, {}), written, reader.bytes_form(schema, {}))


def _write_only_element(serializer: Callable[[], _serializers.Serializer], value: Any) -> Any:
    if value is None:  # which a function may return in spite of its annotation
        return None
    # pydantic would send all of a value that has another type than it expects, and only warn.
    try:
        return Dumped(serializer().dump((value,), warnings=_serializers.strict_warnings())[0])
    except ValueError as error:
        if "Pydantic serializer warnings" not in str(error):
            raise
    raise TypeError(f"a {type(value).__name__} does not fit the annotation, whose serializer therefore cannot apply")


def _keeping_undeclared_keys(schema: Any) -> Any:
    """Returns a validator with which a TypedDict keeps its undeclared keys, as it does without pydantic.

    pydantic's own setting for that would also turn the unknown fields of a dataclass into attributes.
    """
    schema = _copied(schema)  # models share its nodes
    for node in _forms.SchemaReader(schema).nodes(schema):
        is_configured = node.get("extra_behavior") == "forbid" or node.get("config", {}).get("extra_fields_behavior")
        if node["type"] == "typed-dict" and not is_configured:
            node["extra_behavior"] = "allow"
    return importlib.import_module("pydantic_core").SchemaValidator(schema)


def on_copy(validate: Validator, is_needed: Callable[[], bool] = lambda: True) -> Validator:
    """Lets validate work on a copy, because a validator may change its input, and a retry needs the original."""
    return lambda value: validate(_copied(value) if is_needed() else value)


def _copied(value: Any) -> Any:
    """Copies the dicts, lists and tuples in a value."""
    if type(value) is dict:
        return {key: _copied(part) if type(part) in _CONTAINERS else part for key, part in value.items()}
    if type(value) in _CONTAINERS:
        return type(value)(value if _CONTAINERS.isdisjoint(map(type, value)) else map(_copied, value))
    return value


def _is_for_version_1(marked: Any) -> bool:
    if hasattr(marked, "__get_pydantic_core_schema__"):
        return False
    return hasattr(marked, "get_constraints") or hasattr(marked, "__get_validators__")


def _version_1_validator(pydantic: Any, annotation: Any) -> Validator:
    if hasattr(pydantic, "TypeAdapter"):
        pydantic = importlib.import_module("pydantic.v1")
    holder = pydantic.create_model("Holder", value=(annotation, ...))

    def check(value: Any) -> Any:
        try:
            return holder(value=value).value
        except ValueError as error:
            raise summarized(error, skip=1) from None

    return check


def _validate_only_element(from_python: Validator, from_json: Validator, value: Any) -> Any:
    try:
        return validate(from_python, from_json, (value,))[0]
    except ValueError as error:
        raise summarized(error, skip=1) from None


def validate(from_python: Validator, from_json: Validator, value: Any) -> Any:
    """Validates a decoded value, and if that fails, its JSON text.

    Only the first keeps bytes, arrays and decimals intact. But the outcome must not depend on the codec: a strict model
    takes a time as text only from JSON, and a str takes a UUID only once JSON has made text of it.
    """
    try:
        return from_python(value)
    except Exception:  # a validator that expects text may raise anything
        if not _survives_json(value):
            raise
    return from_json(importlib.import_module("pydantic_core").to_json(value))


def _survives_json(value: Any) -> bool:
    """Bytes and arrays do not, and a part that is already a model would be masked and validated again."""
    if isinstance(value, dict):
        return all(map(_survives_json, value.values()))
    if isinstance(value, list | tuple | set | frozenset):
        return all(map(_survives_json, value))
    is_standard = type(value).__module__ in ("builtins", "datetime", "decimal", "uuid")
    return is_standard and not isinstance(value, bytes | bytearray | memoryview)


class Summary(ValueError):
    """A shortened ValidationError. undecodable is the path to a value of the wrong type, if that is the cause."""

    def __init__(self, message: str, codes: set[str], undecodable: list[str] | None = None) -> None:
        super().__init__(message)
        self.codes, self.undecodable = codes, undecodable


def summarized(error: Exception, skip: int = 0) -> Exception:
    """Returns a ValidationError as one line that quotes no input. It omits the first skip steps of each path."""
    if not (type(error).__module__.startswith("pydantic") and hasattr(error, "errors")):
        return error
    errors = error.errors()
    reasons = (f"{'.'.join(map(str, e['loc'][skip:]))}: {e['msg']}" for e in errors[:_MAX_REASONS])
    message = "; ".join(reason.removeprefix(": ") for reason in reasons)
    codes = {e["type"] for e in errors}
    # In pydantic 2, only the custom error of a validator lacks a URL.
    codes |= {"value_error" for e in errors if "input" in e and "url" not in e and not _is_wrong_type(e["type"])}
    # If one member of a union fails validation, pydantic also reports the wrong type for each of the others.
    if not errors or not all(map(_is_wrong_type, codes)):
        return Summary(message, codes)
    return Summary(message, codes, [str(step) for step in errors[0]["loc"][skip:]])


def may_need_instances(error: Exception) -> bool:
    """Reports whether validation may have failed only because it got a dict in place of an instance."""
    error = summarized(error)
    if not isinstance(error, Summary):
        return isinstance(error, AttributeError)
    wants_instance = not error.codes.isdisjoint({"is_instance_of", "union_tag_not_found"})
    is_rejected_by_validator = not error.codes.isdisjoint({"value_error", "assertion_error"})
    return not is_rejected_by_validator and (wants_instance or any(map(_is_wrong_type, error.codes)))


def _is_wrong_type(code: str) -> bool:
    """Reports whether an error code of pydantic means that a value cannot be converted."""
    if code.startswith("type_error."):  # pydantic 1
        return code != "type_error.enum"
    return code.endswith(("_type", "_parsing")) or code == "int_from_float"
