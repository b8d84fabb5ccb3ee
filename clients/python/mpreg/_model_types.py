"""The types whose values pydantic validates: models, and annotations with its rules."""

from __future__ import annotations

import contextlib
import dataclasses
import decimal
from collections.abc import Callable, Iterator
from typing import Any

from . import _models, _types
from ._types import ANY, Type
from ._validators import Compiled, Validator


@dataclasses.dataclass(frozen=True)
class _Part:
    """A value that is left to pydantic, with the conversions that it may need from mpreg."""

    kind: Type
    parsed: bool = False  # pydantic reads a form that the user has declared

    def _is_prepared(self, value: Any) -> bool:
        """pydantic does not read bytes, arrays and some aliases as they are sent."""
        if self.parsed and _has_text(value):
            return False
        return self.kind.binary or self.kind.aliased

    def prepare(self, value: Any, _: bool = False) -> Any:
        """Converts a value if pydantic could misread it."""
        return self.kind.attempt(value) if self._is_prepared(value) else value

    def complete(self, value: Any) -> Any:
        """Converts a value that prepare has left alone."""
        return value if self.parsed or self._is_prepared(value) else self.kind.attempt(value)

    def as_type(self) -> Type:
        convert = self.prepare if self.kind.binary or self.kind.aliased else ANY.convert
        return dataclasses.replace(self.kind, convert=convert, exact=frozenset(), keeps_all=None, unchecked=())


def _has_text(value: Any) -> bool:
    if isinstance(value, dict):
        value = list(value.values())
    return isinstance(value, str) or (isinstance(value, list) and any(map(_has_text, value)))


def _validate(validate: Validator, complete: Validator, value: Any) -> Any:
    """Validates a prepared value. If that fails, it tries again after mpreg's own conversions.

    Those read a nil slice in a Go result, and the times of a strict model whose bytes rule out pydantic's JSON mode.
    """
    try:
        return validate(value)
    except ValueError:
        with contextlib.suppress(Exception):
            if (completed := complete(value)) is not value:
                return validate(completed)
        raise


def validated(base: Type, plain: Type, compiled: Compiled) -> Type:
    """Returns the type of an annotation with rules. Without them, it is base within pydantic and plain elsewhere."""
    part = _Part(base, compiled.parses)

    def convert(value: Any, strict: bool) -> Any:
        try:
            # These depend on how the value was sent, which pydantic does not know.
            if (type(value), plain.native) in ((bytes, (str,)), (float, (decimal.Decimal,))):
                value = plain.convert(value, strict)
            elif type(value) is bytes and compiled.decodes_bytes and compiled.write:
                value = compiled.write(value)
            result = _validate(compiled.validate, part.complete, part.prepare(value))
            return list(result) if isinstance(result, Iterator) else result  # as for an Iterable without rules
        except Exception as error:  # validators may raise anything
            plain.reject(value, error, strict)
            return plain.attempt(value)  # a value that breaks a rule still gets its type

    return dataclasses.replace(part.as_type(), name=plain.name, convert=convert, serialized=compiled.write is not None)


def model(cls: Any, translate: Callable[[Any], Type]) -> Type:
    """Returns the type of a model. translate returns that of a field's annotation."""
    declared = _models.fields(cls)
    parsed = _models.fields_with_own_form(cls)
    parts = {name: _Part(translate(hint), name in parsed) for name, (hint, _) in declared.items()}
    validate = _models.validator(cls)
    if _models.is_root_model(cls):
        (root,) = parts.values()

        def convert(value: Any, _: bool) -> Any:
            return _validate(validate, root.complete, root.prepare(value))

        return Type(cls.__name__, root.kind.schema, convert).holding([root.as_type()], root.kind.gaps)

    fields = {name: part.as_type() for name, part in parts.items()}
    required = [name for name, (_, is_required) in declared.items() if is_required]
    aliases = _models.aliases(cls)
    unlisted = dict.fromkeys(_models.computed_fields(cls), ANY)
    unlisted |= {alias: fields[sent] for sent, names in aliases.items() for alias in names}
    parts |= {alias: parts[sent] for sent, names in aliases.items() for alias in names}

    def complete(values: dict[str, Any]) -> dict[str, Any]:
        result = {key: parts[key].complete(value) if key in parts else value for key, value in values.items()}
        return values if all(result[key] is values[key] for key in values) else result

    def build(values: dict[str, Any], _: bool) -> Any:
        for sent, names in aliases.items():
            if sent in values and values.keys().isdisjoint(names):
                values[names[0]] = values.pop(sent)
        return _validate(validate, complete, values)

    result = _types.record(cls.__name__, fields, required, build, unlisted)
    return dataclasses.replace(result, aliased=True) if aliases else result
