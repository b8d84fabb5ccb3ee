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
from ._types import Type

_LISTS = (list, tuple, deque, set, frozenset)
_ABSENT = object()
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
    cls: type | None = None  # the class of a record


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
            return variables.get(annotation) or self._form(translator, annotation.__bound__ or Any, {})
        if annotation is Any or annotation is object:
            return _ANYTHING
        if origin is typing.Literal:
            choices = [getattr(choice, "value", choice) for choice in arguments]
            return _Form(cost=lambda v: 0 if not _has_parts(v) and getattr(v, "value", v) in choices else math.inf)
        if origin is typing.Annotated:
            rules, plain = _validators.rules(arguments[1:]), inner(arguments[0])
            return self._annotated(translator, arguments[0], rules, plain) if rules else plain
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

    def _later(self, key: Any, build: abc.Callable[[], _Form], cls: type | None = None) -> _Form:
        """Returns the form of a class or alias that may refer to itself."""
        if key not in self._defined:
            built: list[_Form] = []

            def write(value: Any) -> Any:
                return built[0].write(value)

            def cost(value: Any) -> float:
                return built[0].cost(value)

            self._defined[key] = _Form(write, cost, cls=cls)
            self._unfinished.append(lambda: built.append(build()))
        return self._defined[key]

    def _alias(self, translator: Translator, alias: Any, variables: _Variables) -> _Form:
        try:
            return self._form(translator, alias.__value__, variables)
        except NameError:
            return _ANYTHING

    def _class(self, translator: Translator, cls: Any, parts: list[_Form], variables: _Variables) -> _Form:
        if _models.is_model(cls) or (_models.is_written_by_pydantic(cls) and not parts):
            self._has_record = True
            if not _models.has_declared_fields(cls):
                return _ANYTHING
            model = _Model(cls, translator)
            return _Form(model.write, model.cost, model.write_all, cls)
        if dataclasses.is_dataclass(cls) or hasattr(cls, "__required_keys__") or hasattr(cls, "_fields"):
            self._has_record = True
            return self._later((cls, *parts), lambda: self._record(translator, cls, variables), cls)
        if cls.__module__ not in ("builtins", "collections", "collections.abc"):  # its arguments may mean anything
            parts = []
        if issubclass(cls, abc.Mapping):
            return _mapping(*parts) if len(parts) == 2 else _mapping(_ANYTHING, _ANYTHING)
        if issubclass(cls, _LISTS) or (cls.__module__ == "collections.abc" and issubclass(cls, abc.Iterable)):
            return _collection(parts[0] if parts else _ANYTHING)
        if cls in (abc.Awaitable, abc.Coroutine) and parts:
            return parts[-1]
        plain = _Form(cost=functools.partial(_leaf_cost, cls))
        return self._annotated(translator, cls, [], plain) if _validators.has_rules(cls) else plain

    def _annotated(self, translator: Translator, annotation: Any, rules: list[Any], plain: _Form) -> _Form:
        if any(type(rule).__name__ == "SerializeAsAny" for rule in rules):
            return _ANYTHING
        compiled = _validators.compile_annotation(translator.resolve_all(annotation), rules)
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
            return dataclasses.replace(members[0], cost=cost)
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


def _leaf_cost(cls: type, value: Any) -> float:
    """A dict[str, int] must not take a dict of texts from a class that would filter them."""
    if cls in type(value).__mro__ or (cls is float and type(value) is int):
        return 0
    return _LEAF.cost(value) + (2 * _AS_DICT if cls in SCALARS else 0)


def _nearest(members: list[_Form], value: Any) -> _Form:
    bases = type(value).__mro__
    if not isinstance(value, dict) and (owners := [member for member in members if member.cls in bases]):
        members = owners + [member for member in members if member is _ANYTHING]
    if len(members) == 1:
        return members[0]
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
        if not isinstance(value := _unwrapped(value), _LISTS):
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
        if not isinstance(value := _unwrapped(value), abc.Mapping):
            return _unfit("the dict", value)
        return {keys.write(key): values.write(part) for key, part in value.items()}

    return _Form(_same if keys.write is values.write is _same else write, cost)


def _unwrapped(value: Any) -> Any:
    """Returns the content of an array of objects, or of a root model without a serializer. Others stay unchanged."""
    if getattr(getattr(value, "dtype", None), "kind", "") == "O":
        return list(value)
    is_root = getattr(type(value), "__pydantic_root_model__", False) and not _models.forms(type(value)).has_serializer
    return value.root if is_root else value


def _as_dict(value: Any, names: abc.Iterable[str]) -> Any:
    """Returns the named attributes of a record, which may be properties, and any other value unchanged."""
    if isinstance(value, dict) or not _is_record(value):
        return value
    return {name: part for name in names if (part := getattr(value, name, _ABSENT)) is not _ABSENT}


def _keys(value: Any) -> abc.Set[str]:
    if isinstance(value, abc.Mapping):
        return value.keys()
    if dataclasses.is_dataclass(value):
        return {field.name for field in dataclasses.fields(value)}
    return set(vars(value))


def _fields(cls: type, fields: dict[str, _Form], required: list[str], is_whole: bool) -> _Form:
    """Returns the form of a dataclass or TypedDict. is_whole says that an instance has no field to omit."""
    is_flat = all(form.write is _same for form in fields.values())
    has_extra_items = isinstance(getattr(cls, "__extra_items__", None), type | types.GenericAlias | types.UnionType)
    keeps_others = has_extra_items or getattr(cls, "__pydantic_config__", {}).get("extra") == "allow"
    cheapest_first = sorted(fields, key=lambda name: fields[name].write is not _same)

    def cost(value: Any) -> float:
        given = _as_dict(value, fields)
        if not isinstance(given, abc.Mapping) or any(key not in given for key in required):
            return math.inf
        is_own = isinstance(value, dict if issubclass(cls, dict) else cls)
        total: float = len(_keys(value) - fields.keys()) + (0 if is_own else _AS_DICT)
        for name in cheapest_first:  # a tag that names another class ends it
            total += fields[name].cost(given[name]) if total < math.inf and given.get(name) is not None else 0
        return total

    def write(value: Any) -> Any:
        if is_flat and (type(value) is cls if is_whole else type(value) is dict and value.keys() <= fields.keys()):
            return value
        if _models.is_written_by_pydantic(type(value)) and type(value) is not cls:
            _models.check_unmasked(type(value), cls, fields)
        given = _as_dict(value, fields)
        if not isinstance(given, abc.Mapping):
            return _unfit(f"the class {cls.__name__}", value)
        if not isinstance(value, dict if issubclass(cls, dict) else cls) or fields.keys().isdisjoint(given):
            _check_fields(cls, fields.keys(), required, given.keys() or _keys(value))
        return {key: fields.get(key, _LEAF).write(part) for key, part in given.items() if key in fields or keeps_others}

    return _Form(write, cost)


def _check_fields(cls: type, known: abc.Set[str], required: list[str], given: abc.Set[str]) -> None:
    """Keeps a value of another kind, such as the description of an error, from arriving as an empty record."""
    if missing := [key for key in required if key not in given]:
        raise TypeError(f"the value lacks the field {missing[0]!r} of the class {cls.__name__} that is declared for it")
    if given and known and known.isdisjoint(given):
        raise TypeError(f"the value has no field of the class {cls.__name__} that is declared for it")


class _Model:
    """Writes a class of pydantic's. It may not be finished yet, so nothing is read in advance."""

    def __init__(self, cls: Any, translator: Translator) -> None:
        self._cls, self._translator = cls, translator

    @functools.cached_property
    def _kind(self) -> Type:
        return self._translator.returned(self._cls)

    @functools.cached_property
    def _sent_keys(self) -> dict[str, str]:
        _models.forms(self._cls)
        return _models.sent_keys(self._cls)

    @functools.cached_property
    def _known(self) -> set[str]:
        return {*self._sent_keys, *self._sent_keys.values()}.union(*_models.aliases(self._cls).values())

    @functools.cached_property
    def _takes_any_key(self) -> bool:
        return _models.forms(self._cls).has_input_validator or _models.keeps_undeclared(self._cls)

    def _built(self, value: Any) -> Any:
        """Validates a value of another class, as FastAPI does."""
        if _models.is_root_model(self._cls):
            return self._kind.build(_unwrapped(value))
        if not isinstance(value, dict):
            _models.check_hiding(type(value), self._cls)
        given = _as_dict(value, self._sent_keys)
        if isinstance(given, abc.Mapping):
            if not self._takes_any_key:
                _check_fields(self._cls, self._known, [], given.keys() or _keys(value))
            if not SCALARS.issuperset(map(type, given.values())):
                _models.check_nested_hiding(given, self._cls)
            keys = self._sent_keys  # older versions of pydantic would ignore the Python name of a field with an alias
            given = {key if key in keys.values() else keys.get(key, key): part for key, part in given.items()}
        return self._kind.build(given)

    def cost(self, value: Any) -> float:
        if self._cls in type(value).__mro__:
            return type(value).__mro__.index(self._cls)
        try:
            self._built(value)
        except TypeError:
            return math.inf
        return _AS_DICT + (0 if _models.is_root_model(self._cls) else len(_keys(value) - self._known))

    def write(self, value: Any) -> Any:
        if isinstance(value, self._cls):
            return Declared(value, self._cls)
        if not _has_parts(value) and (value is None or not _models.is_root_model(self._cls)):
            return value
        return Declared(self._built(value), self._cls)

    def write_all(self, values: Any) -> Any:
        if (classes := set(map(type, values))) == {dict}:
            values = list(map(self._built, values))
            classes = {self._cls}
        if not all(issubclass(cls, self._cls) for cls in classes):
            return None
        for cls in classes - {self._cls}:
            _models.check_hiding(cls, self._cls)
        return Declared(list(values), self._cls)


def _write_items(write: Write, items: Any) -> Any:
    """Applies a writer to each item of an input stream or a list."""
    if isinstance(items, abc.AsyncIterable):
        return (write(item) async for item in items)
    return map(write, items) if isinstance(items, abc.Iterator) else [write(item) for item in items or ()]
