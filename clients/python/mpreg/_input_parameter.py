"""The parameter of a function that takes an input stream."""

from __future__ import annotations

import asyncio
import dataclasses
import types
import typing
from typing import Any

from . import _types
from ._annotations import Translator
from ._input import Input, InputFile, Items, ListedItems
from ._types import Type

_BYTES = _types.SCALARS[bytes]


@dataclasses.dataclass(frozen=True)
class InputParameter:
    """A parameter that is annotated as Input or InputFile. Only these opt in, so other annotations still get lists."""

    position: int
    item: Type
    is_file: bool

    @classmethod
    def of(cls, position: int, annotation: Any, translator: Translator) -> InputParameter | None:
        """Returns None if the annotation is not that of an input."""
        annotation = translator.resolve(annotation)
        origin = typing.get_origin(annotation) or annotation
        arguments = [argument for argument in typing.get_args(annotation) if argument is not type(None)]
        if origin is InputFile:
            return cls(position, _BYTES, is_file=True)
        if origin is Input:
            return cls(position, translator.translate(arguments[0] if arguments else Any), is_file=False)
        optional = (origin is typing.Union or origin is types.UnionType) and len(arguments) == 1
        return cls.of(position, arguments[0], translator) if optional or origin is typing.Annotated else None

    def open(self, items: Items, loop: asyncio.AbstractEventLoop) -> Input[Any] | InputFile:
        """Returns the function's argument."""
        stream: Input[Any] = Input(items, loop)
        return InputFile(stream) if self.is_file else stream

    def plain_type(self) -> Type:
        """Returns the type of the plain value that a caller may pass instead of a stream. It converts to Items."""
        listed = _types.collection(list, self.item)

        def convert(value: Any, strict: bool) -> Items:
            if value is None:
                return ListedItems(())
            if self.is_file and not isinstance(value, list):
                return ListedItems([_BYTES.convert(value, strict)])
            return ListedItems(listed.convert(value, strict))

        return dataclasses.replace(_BYTES if self.is_file else listed, convert=convert)
