"""Gives a value the form that its annotation declares: only the declared fields, with their serializers applied."""

from __future__ import annotations

import dataclasses
import functools
import math
import types
import typing
from collections import abc, deque
from typing import Any

from . import _models, _validators
from ._annotations import QUALIFIERS, Translator, declared_fields, required_keys
from ._nested import SCALARS, Declared, Members

_LISTS = (list, tuple, deque, set, frozenset)
_AS_DICT = 1000  # the cost of converting a value to a class, which exceeds that of any base class

Write = abc.Callable[[Any], Any]
_Variables = dict[Any, "_Form"]  # the arguments of a generic class or alias


def _same(value: Any) -> Any:
    return value


def _is_record(value: Any) -> bool:
    return dataclasses.is_dataclass(value) or _models.is_written_by_pydantic(type(value))


def _has_parts(value: Any) -> bool:
    return type(value) not in SCALARS and (isinstance(value, (abc.Mapping, *_LISTS)) or _is_record(value))


@dataclasses.dataclass(eq=False)
class _Form:
    """How the values of an annotation are written."""

    write: Write = _same
    # How far a value is from the annotation, which tells a union which member it belongs to. It is infinite for none.
    cost: abc.Callable[[Any], float] = lambda value: math.inf if _has_parts(value) else 0
    write_all: abc.Callable[[Any], Any] | None = None  # writes a list at once; returns None if it cannot


_LEAF = _Form()
_ANYTHING = _Form(cost=lambda _: 0)


def result_writer(translator: Translator, annotation: Any) -> Write | None:
    """Returns the function that writes the results of an annotation, or None if they are sent as they are."""
    return _Builder().writer(translator, annotation)


def argument_writer(translator: Translator, annotation: Any) -> Write | None:
    """Is like result_writer, but only for an annotation with a serializer. The receiver ignores other fields."""
    builder = _Builder()
    write = builder.writer(translator, annotation)
    return write if builder.has_serializer else None


class _Builder:
    """Builds the forms within one annotation."""

    def __init__(self) -> None:
        self.has_serializer = False  # outside any model
        self._has_record = False
        self._defined: dict[Any, _Form] = {}
        self._unfinished: list[abc.Callable[[], None]] = []  # a long chain of classes would exceed the recursion limit

    def writer(self, translator: Translator, annotation: Any) -> Write | None:
        if translator.is_stream(annotation):
            write = self.writer(translator, translator.item_annotation(annotation))
            return functools.partial(_write_items, write) if write else None
        form = self._form(translator, annotation, {})
        while self._unfinished:
            self._unfinished.pop()()
        return form.write if self._has_record or self.has_serializer else None

    def _form(self, translator: Translator, annotation: Any, variables: _Variables) -> _Form:
        if isinstance(text := getattr(annotation, "__forward_arg__", annotation), str):
            resolved = translator.resolve(text)
            if isinstance(resolved, str):
                return _ANYTHING
            if typing.get_origin(resolved):  # an alias may name itself
                key = text, id(translator), *variables.values()
                return self._later(key, lambda: self._form(translator, resolved, variables))
            annotation = resolved
        origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
        inner = functools.partial(self._form, translator, variables=variables)
        if isinstance(annotation, typing.TypeVar):
            return variables.get(annotation, _ANYTHING)
        if annotation is Any or annotation is object:
            return _ANYTHING
        if origin is typing.Annotated:
            return self._annotated(translator, arguments[0], _validators.rules(arguments[1:]), inner(arguments[0]))
        if arguments and getattr(origin, "_name", "") in QUALIFIERS:
            return inner(arguments[0])
        if isinstance(annotation, typing.NewType):
            return inner(annotation.__supertype__)
        if origin is typing.Union or origin is types.UnionType:
            return self._union(translator, annotation, [inner(a) for a in arguments if a is not type(None)])
        is_alias = type(origin).__name__ == "TypeAliasType"
        if not (is_alias or isinstance(origin, type)) or origin is abc.Callable:
            return _LEAF
        parts = [inner(argument) for argument in arguments if argument is not ...]
        names = getattr(origin, "__type_params__", ()) or getattr(origin, "__parameters__", ())
        bound = dict(zip(names, parts, strict=False)) if isinstance(names, tuple) else {}
        if is_alias:
            return self._later((origin, *parts), lambda: self._alias(translator.within(origin), origin, bound))
        if issubclass(origin, tuple) and arguments and ... not in arguments:
            return _fixed(parts)
        return self._class(translator, origin, parts, bound)

    def _later(self, key: Any, build: abc.Callable[[], _Form]) -> _Form:
        """Returns the form of a class or alias that may refer to itself."""
        if key not in self._defined:
            built: list[_Form] = []

            def write(value: Any) -> Any:
                return built[0].write(value)

            def cost(value: Any) -> float:
                return built[0].cost(value)

            self._defined[key] = _Form(write, cost)
            self._unfinished.append(lambda: built.append(build()))
        return self._defined[key]

    def _alias(self, translator: Translator, alias: Any, variables: _Variables) -> _Form:
        try:
            return self._form(translator, alias.__value__, variables)
        except NameError:
            return _ANYTHING

    def _class(self, translator: Translator, cls: Any, parts: list[_Form], variables: _Variables) -> _Form:
        if _models.is_written_by_pydantic(cls):
            self._has_record = True
            return _model(cls, translator) if _models.has_declared_fields(cls) else _ANYTHING
        if dataclasses.is_dataclass(cls) or hasattr(cls, "__required_keys__") or hasattr(cls, "_fields"):
            self._has_record = True
            return self._later((cls, *parts), lambda: self._record(translator, cls, variables))
        if issubclass(cls, abc.Mapping):
            return _mapping(*parts) if len(parts) == 2 else _mapping(_ANYTHING, _ANYTHING)
        if issubclass(cls, _LISTS) or (cls.__module__ == "collections.abc" and issubclass(cls, abc.Iterable)):
            return _collection(parts[0] if parts else _ANYTHING)
        if cls in (abc.Awaitable, abc.Coroutine) and parts:
            return parts[-1]
        return self._annotated(translator, cls, [], _LEAF) if _validators.has_rules(cls) else _LEAF

    def _annotated(self, translator: Translator, annotation: Any, rules: list[Any], plain: _Form) -> _Form:
        if any(type(rule).__name__ == "SerializeAsAny" for rule in rules):
            return _ANYTHING
        compiled = _validators.compile_annotation(translator.resolve_all(annotation), rules) if rules else None
        if not rules and plain is _LEAF:
            compiled = _validators.compile_annotation(annotation, [])
        if compiled is None and any(type(rule).__name__.endswith("Serializer") for rule in rules):
            raise TypeError(f"pydantic cannot apply the serializer of {annotation}; use a model instead")
        if compiled is None or compiled.write is None:
            return plain
        self.has_serializer = True
        return _Form(compiled.write, plain.cost)

    def _union(self, translator: Translator, annotation: Any, members: list[_Form]) -> _Form:
        def cost(value: Any) -> float:
            return 0 if value is None else min(member.cost(value) for member in members)

        if len(members) == 1:
            return _Form(members[0].write, cost) if members[0].write is not _same else _Form(cost=cost)
        if all(member.write is _same for member in members):
            return _Form(cost=cost)
        # Only pydantic can tell which serializer a text or a number is for.
        compiled = self.has_serializer and _validators.compile_annotation(translator.resolve_all(annotation), [])
        if compiled and compiled.write:
            return _Form(compiled.write, cost)
        return _Form(lambda value: _nearest(members, value).write(value), cost)

    def _record(self, translator: Translator, cls: Any, variables: _Variables) -> _Form:
        """Returns the form of a dataclass, TypedDict or NamedTuple."""
        is_dataclass = dataclasses.is_dataclass(cls)
        names = [field.name for field in dataclasses.fields(cls)] if is_dataclass else getattr(cls, "_fields", None)
        fields = {}
        for name, base, hint in declared_fields(cls, names):
            scope = translator.within(base)
            if not _validators.is_excluded(scope.resolve(hint), vars(base).get(name)):
                fields[name] = self._form(scope, hint, variables)
        if issubclass(cls, tuple):
            return _fixed(list(fields.values()))
        form = _fields(cls, fields, required_keys(cls), is_whole=is_dataclass and list(fields) == names)
        if _validators.has_decorators(cls) and (compiled := _validators.compile_annotation(cls, [])) and compiled.write:
            self.has_serializer = True
            return _Form(compiled.write, form.cost)
        return form


def _nearest(members: list[_Form], value: Any) -> _Form:
    costs = [member.cost(value) for member in members]
    if min(costs) == math.inf:
        return _Form(functools.partial(_unfit, "any member of the union"))
    return members[costs.index(min(costs))]


def _unfit(name: str, value: Any) -> Any:
    """Handles a value of another shape than its annotation. Without parts, it has nothing that the annotation hides."""
    if _has_parts(value):
        raise TypeError(f"a {type(value).__name__} does not fit {name} that is declared for it")
    return value


def _collection(element: _Form) -> _Form:
    def cost(value: Any) -> float:
        return sum(map(element.cost, value)) if isinstance(value, _LISTS) else math.inf

    def write(value: Any) -> Any:
        if not isinstance(value, _LISTS):
            return _unfit("the list", value)
        if isinstance(value, set | frozenset):
            return Members(map(element.write, value))
        return (element.write_all and element.write_all(value)) or list(map(element.write, value))

    return _Form(_same if element.write is _same else write, cost)


def _fixed(elements: list[_Form]) -> _Form:
    def fits(value: Any) -> bool:
        return isinstance(value, list | tuple) and len(value) == len(elements)

    def cost(value: Any) -> float:
        return sum(form.cost(part) for form, part in zip(elements, value, strict=True)) if fits(value) else math.inf

    def write(value: Any) -> Any:
        if not fits(value):
            return _unfit("the tuple", value)
        return [form.write(part) for form, part in zip(elements, value, strict=True)]

    return _Form(_same if all(form.write is _same for form in elements) else write, cost)


def _mapping(keys: _Form, values: _Form) -> _Form:
    def cost(value: Any) -> float:
        return sum(map(values.cost, value.values())) if isinstance(value, abc.Mapping) else math.inf

    def write(value: Any) -> Any:
        if not isinstance(value, abc.Mapping):
            return _unfit("the dict", value)
        return {keys.write(key): values.write(part) for key, part in value.items()}

    return _Form(_same if keys.write is values.write is _same else write, cost)


def _as_dict(value: Any) -> Any:
    """Returns the fields of a record as its own class would send them, and any other value unchanged."""
    if _models.is_written_by_pydantic(type(value)):
        return _models.fields_of(value)
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return value


def _record_cost(cls: type, known: abc.Set[str], required: abc.Set[str], value: Any) -> float:
    if cls in type(value).__mro__:
        return type(value).__mro__.index(cls)
    fields = _as_dict(value)
    if not isinstance(fields, abc.Mapping) or not required <= fields.keys():
        return math.inf
    return (0 if issubclass(cls, dict) else _AS_DICT) + len(fields.keys() - known)


def _fields(cls: type, fields: dict[str, _Form], required: list[str], is_whole: bool) -> _Form:
    """Returns the form of a dataclass or TypedDict. is_whole says that an instance has no field to omit."""
    is_flat = all(form.write is _same for form in fields.values())
    keeps_others = getattr(cls, "__pydantic_config__", {}).get("extra") == "allow"

    def write(value: Any) -> Any:
        if is_flat and (type(value) is cls if is_whole else type(value) is dict and value.keys() <= fields.keys()):
            return value
        given = _as_dict(value)
        if not isinstance(given, abc.Mapping):
            return _unfit(f"the class {cls.__name__}", value)
        if not isinstance(value, dict if issubclass(cls, dict) else cls) or fields.keys().isdisjoint(given):
            _check_fields(cls, fields.keys(), required, given)
        return {key: fields.get(key, _LEAF).write(part) for key, part in given.items() if key in fields or keeps_others}

    return _Form(write, functools.partial(_record_cost, cls, fields.keys(), set(required)))


def _check_fields(cls: type, known: abc.Set[str], required: list[str], given: abc.Mapping[str, Any]) -> None:
    """Keeps a value of another kind, such as the description of an error, from arriving as an empty record."""
    if missing := [key for key in required if key not in given]:
        raise TypeError(f"the value lacks the field {missing[0]!r} of the class {cls.__name__} that is declared for it")
    if given and known and known.isdisjoint(given):
        raise TypeError(f"the value has no field of the class {cls.__name__} that is declared for it")


def _model(cls: Any, translator: Translator) -> _Form:
    """Returns the form of a class that pydantic writes. It may not be finished yet, so nothing is read in advance."""
    kind = functools.cache(lambda: translator.translate(cls))

    def cost(value: Any) -> float:
        if _models.is_root_model(cls) and not isinstance(value, cls):
            return _AS_DICT
        fields = _models.fields(cls)
        return _record_cost(cls, fields.keys(), {key for key, (_, required) in fields.items() if required}, value)

    def write(value: Any) -> Any:
        if not isinstance(value, cls):
            if not _has_parts(value) and (value is None or not _models.is_root_model(cls)):
                return value
            value = kind().build(_by_sent_keys(cls, _as_dict(value)))
        return Declared(value, cls)

    def write_all(values: Any) -> Any:
        return Declared(list(values), cls) if {cls} == set(map(type, values)) else None

    return _Form(write, cost, write_all)


def _by_sent_keys(cls: Any, fields: Any) -> Any:
    """Renames the fields that are given by their Python names, which pydantic would ignore if they have aliases."""
    if not isinstance(fields, abc.Mapping) or _models.is_root_model(cls):
        return fields
    keys = _models.sent_keys(cls)
    renamed: Any = {key if key in keys.values() else keys.get(key, key): part for key, part in fields.items()}
    if not _models.forms(cls).has_input_validator and not _models.keeps_undeclared(cls):
        _check_fields(cls, set(keys.values()).union(*_models.aliases(cls).values()), [], renamed)
    return renamed


def _write_items(write: Write, items: Any) -> Any:
    """Applies a writer to each item of an input stream or a list."""
    if isinstance(items, abc.AsyncIterable):
        return (write(item) async for item in items)
    return map(write, items) if isinstance(items, abc.Iterator) else [write(item) for item in items or ()]
