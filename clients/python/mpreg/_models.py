"""Hides the differences between pydantic 1 and 2. It imports pydantic only when it is given a model."""

from __future__ import annotations

import dataclasses
import importlib
from collections.abc import Mapping
from typing import Any


def _package(cls: type) -> str | None:
    """Returns the package of a model's BaseModel: "pydantic", or "pydantic.v1" for the copy in pydantic 2."""
    for base in cls.__mro__:
        if base.__name__ == "BaseModel" and base.__module__ in ("pydantic.main", "pydantic.v1.main"):
            return base.__module__.removesuffix(".main")
    return None


def is_model(cls: type) -> bool:
    return _package(cls) is not None


def dump(model: Any) -> Any:
    """Returns the fields of a model under their serialization aliases."""
    if hasattr(model, "model_dump"):
        return model.model_dump(by_alias=True)
    values = model.dict(by_alias=True)
    return values["__root__"] if is_root_model(model) else values


def dump_field(model: Any, value: Any) -> Any:
    """Returns pydantic's JSON form of a value that mpreg has no form for, such as a URL or a timedelta."""
    if hasattr(value, "get_secret_value"):  # pydantic would replace it with asterisks
        raise TypeError("a secret")
    if hasattr(model, "model_dump"):
        return importlib.import_module("pydantic_core").to_jsonable_python(value)
    return importlib.import_module(f"{_package(type(model))}.json").pydantic_encoder(value)


def is_dumped_iterator(value: Any) -> bool:
    """Reports whether a value is what pydantic 2 makes of any iterator, even of a file, whose lines it then yields."""
    return type(value).__name__ == "SerializationIterator"


def holds_file(value: Any) -> bool:
    """Reports whether a model has a file among its values, at any depth."""
    if isinstance(value, Mapping):
        return any(map(holds_file, value.values()))
    if isinstance(value, list | tuple | set | frozenset) or is_model(type(value)):  # a model yields its fields
        return any(map(holds_file, value))
    if dataclasses.is_dataclass(value):
        return any(holds_file(getattr(value, field.name, None)) for field in dataclasses.fields(value))
    return callable(getattr(value, "read", None))


def validate(cls: Any, value: Any) -> Any:
    return cls.model_validate(value) if hasattr(cls, "model_validate") else cls.parse_obj(value)


def fields(cls: Any) -> dict[str, tuple[Any, bool]]:
    """Returns the annotation of each field and whether it is required, by the name that it has in a message."""
    if hasattr(cls, "model_fields"):
        return {_sent_as(name, f): (f.annotation, f.is_required()) for name, f in cls.model_fields.items()}
    return {f.alias: (getattr(f, "annotation", f.outer_type_), f.required is True) for f in cls.__fields__.values()}


def _sent_as(name: str, field: Any) -> str:
    return field.serialization_alias or name


def aliases(cls: Any) -> dict[str, list[str]]:
    """Returns the names that validation reads, for each field that is sent under a name that it does not read."""
    by_alias = getattr(cls, "model_config", {}).get("validate_by_alias", True)
    read = {}
    for name, field in getattr(cls, "model_fields", {}).items():
        alias = (by_alias and field.validation_alias) or name
        read[_sent_as(name, field)] = [c for c in getattr(alias, "choices", [alias]) if isinstance(c, str)]
    return {sent: names for sent, names in read.items() if names and not any(sent in other for other in read.values())}


def computed_fields(cls: Any) -> list[str]:
    return [field.alias or name for name, field in getattr(cls, "model_computed_fields", {}).items()]


def is_root_model(cls: Any) -> bool:
    """Reports whether a model travels as the value of its only field."""
    return bool(getattr(cls, "__pydantic_root_model__", False) or getattr(cls, "__custom_root_type__", False))
