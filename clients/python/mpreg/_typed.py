"""Typed calls, which take a function in place of its name and return what its annotation declares."""

from __future__ import annotations

import dataclasses
import functools
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Mapping, Sequence
from typing import Any, ParamSpec, TypeAlias, TypeVar

from ._errors import INVALID_ARGUMENT, Error, log
from ._function import declared_name, provided_name
from ._signature import annotated_signature, published, translator_of
from ._types import Mismatch, Type, collection, null_as_empty
from ._values import Reference
from ._writers import argument_writer

P = ParamSpec("P")
R = TypeVar("R")

# The kinds of functions whose annotation is not the type of what a call returns.
Streaming: TypeAlias = Callable[P, Iterator[R] | AsyncIterator[R]]
Async: TypeAlias = Callable[P, Coroutine[Any, Any, R]]
Function: TypeAlias = str | Callable[..., Any]


class Definition:
    """What a caller knows about a function from its Python signature."""

    def __init__(self, function: Callable[..., Any]) -> None:
        provided = provided_name(function)
        if not (provided or inspect.isfunction(function) or inspect.ismethod(function)):
            raise TypeError(f"a function must be given by its name or as a def, not as {type(function).__name__}")
        self.name = provided or declared_name(function) or function.__name__
        self._is_declaration = not provided
        self._signature = annotated_signature(function)
        translator = translator_of(function, for_results=True)

        result = self._signature.return_annotation
        if translator.is_stream(result):
            self.item = translator.translate(translator.item_annotation(result))
            self.result = null_as_empty(collection(list, self.item), list)
        else:
            self.item = self.result = translator.translate(result)
        if unchecked := self.result.unchecked:
            log.warning("mpreg: calls of %r cannot convert their results to %s", self.name, ", ".join(unchecked))

        parameters = self._signature.parameters.values()
        self._writers = [(p, writer) for p in parameters if (writer := argument_writer(translator, p.annotation))]
        self._defaults = {p.name: p.default for p in parameters if published(p.default) is not None}

    def arguments(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[Sequence[Any], Mapping[str, Any]]:
        """Returns the arguments as they are sent. It raises TypeError if they do not match a declaration."""
        if not (self._is_declaration or self._writers):
            return args, kwargs
        bound = self._signature.bind(*args, **kwargs)
        if self._is_declaration:  # a Go function has no defaults, and may not know the names of its parameters
            bound.arguments.update(self._defaults | bound.arguments)
        for parameter, writer in self._writers:
            if parameter.name in bound.arguments:
                bound.arguments[parameter.name] = _write(parameter, writer, bound.arguments[parameter.name])
        return bound.args, bound.kwargs

    def read_result(self, value: Any) -> Any:
        """Converts the result of a call, or raises Error."""
        return self._read(self.result, "result", value)

    def read_item(self, value: Any) -> Any:
        """Converts an item of a stream, or raises Error."""
        return self._read(self.item, "item", value)

    def _read(self, kind: Type, what: str, value: Any) -> Any:
        try:
            return kind.apply(value, strict=True)
        except Mismatch as mismatch:
            message = f"cannot convert what {self.name!r} returned: {what}{mismatch.path}: {mismatch.reason}"
            raise Error(INVALID_ARGUMENT, message, {"executed": "yes", "function": self.name}) from None


def _write(parameter: inspect.Parameter, writer: Callable[[Any], Any], argument: Any) -> Any:
    def write(value: Any) -> Any:
        if isinstance(value, Reference):
            return value
        if _holds_reference(value):
            raise TypeError(f"{parameter.name!r} has a serializer, so a command can only be its whole argument")
        return writer(value)

    if parameter.kind is parameter.VAR_POSITIONAL:
        return tuple(map(write, argument))
    if parameter.kind is parameter.VAR_KEYWORD:
        return {key: write(value) for key, value in argument.items()}
    return write(argument)


def _holds_reference(value: Any) -> bool:
    if dataclasses.is_dataclass(value):
        value = [getattr(value, field.name, None) for field in dataclasses.fields(value)]
    elif isinstance(value, dict):
        value = list(value.values())
    return isinstance(value, Reference) or (isinstance(value, list | tuple) and any(map(_holds_reference, value)))


definition_of = functools.lru_cache(maxsize=4096)(Definition)
