"""Builds the commands of a request, and gives access to their results."""

from __future__ import annotations

import asyncio
import dataclasses
import json
import math
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Generic, NoReturn, SupportsIndex, TypeVar, cast, overload

from ._errors import Error, from_wire
from ._exchange import Exchange
from ._normalize import escape
from ._options import Options, to_count, to_key, to_locs, to_seconds
from ._typed import Async, Definition, Function, P, R, Streaming, definition_of
from ._upload import Upload
from ._values import Arguments, Reference, Source, json_form
from ._window import Window

if TYPE_CHECKING:  # a default keeps the plain annotation Command valid, but typing has it only from Python 3.13
    import typing_extensions

    T_co = typing_extensions.TypeVar("T_co", covariant=True, default=Any)
else:
    T_co = TypeVar("T_co", covariant=True)

_NAME_PREFIX = 200  # characters of a function's name; a command's name may have 256


class Command(Reference, Generic[T_co]):
    """A command of a request.

    As an argument of another command it stands for its result, and command["key"] or command[0] for a part of
    the result. If the command is a fan-out, command["key"] stands for the list of that part of each result. The
    methods that set an option return the command, so that they can be chained.
    """

    def __init__(self, name: str, path: tuple[str | int, ...] = ()) -> None:
        self.name = name
        self._path = path
        self._each = False  # whether a command that takes this is called once per element
        self._item: tuple[str | int, ...] = ()  # the path within each element of the list
        self._owner: object = None  # identifies the request
        self._fields: dict[str, Any] | None = None  # of the wire message; None for a part of a result

    def __getitem__(self, step: str | SupportsIndex) -> Command:
        if not isinstance(step, str | SupportsIndex):
            raise TypeError(f"a part of a result is selected by a string or an integer, not by {type(step).__name__}")
        key = step if isinstance(step, str) else operator.index(step)
        merges = isinstance(key, str) and not key.isdecimal() and _fans_out(self._fields or {})
        if self._each or self._item or merges:
            return self._derive(self._path, (*self._item, key), self._each)
        return self._derive((*self._path, key), (), False)

    def __iter__(self) -> NoReturn:
        # Python would otherwise iterate forever through __getitem__.
        raise TypeError("a command's result is not known yet; use each() to call a function for each element")

    def __repr__(self) -> str:
        steps = "".join(f"[{step!r}]" for step in self._path)
        steps += (".each()" if self._each else "") + "".join(f"[{step!r}]" for step in self._item)
        return f"Command({self.name!r}){steps}"

    def each(self) -> Command:
        """Stands for each element of this list. A command that takes it is called once per element.

        each()["key"] stands for a part of each element.
        """
        if self._each:
            raise TypeError("a command can map over only one list")
        return self._derive(self._path, self._item, True)

    def after(self, *commands: Command) -> Command[T_co]:
        """Starts the command only when these have finished, or have used their fallbacks. It gets no data from them."""
        fields = self._own_fields()
        for command in commands:
            if not isinstance(command, Command):
                raise TypeError(f"after takes commands, not {type(command).__name__}")
            _check_owner(command, self._owner)
        if commands:
            fields["after"] = [*fields.get("after", ()), *(command.name for command in commands)]
        return self

    def at(self, *locs: str) -> Command[T_co]:
        """Runs the command where its function has these locs too."""
        self._own_fields()["locs"] += to_locs(locs)
        return self

    def at_result(self, key: str, source: Command) -> Command[T_co]:
        """Like at, for the loc key=value whose value is the result of source. If key is "", that is the whole loc."""
        if not isinstance(key, str) or not isinstance(source, Command):
            raise TypeError('at_result takes a key and a command, as in at_result("region", user["region"])')
        pointer = f"/at/{escape(key)}" if key else "/at"
        if pointer in self._own_fields().get("refs", {}):
            raise ValueError(f"the command already takes a loc with the key {key!r} from a result")
        _refer(self._own_fields(), self._owner, pointer, source)
        return self

    def prefer(self, *locs: str) -> Command[T_co]:
        """Runs the command on a node with these locs if one is available."""
        self._own_fields()["prefer"] = list(to_locs(locs))
        return self

    def key(self, key: str | int | Command) -> Command[T_co]:
        """Runs commands with the same key on the same node. The key can be the result of another command."""
        fields = self._own_fields()
        if isinstance(key, Command):
            _refer(fields, self._owner, "/key", key)
            fields.pop("key", None)
        else:
            fields["key"] = to_key(key)
            _unrefer(fields, "/key")
        return self

    def at_each(self, *locs: str, require_shards: int = 0) -> Command:
        """Calls the function once for each loc, or each match of a pattern such as "shard=*".

        The result is the list of the calls' results. A pattern needs require_shards, the number of all shards, unless
        the command is optional. With fewer shards, the command fails.
        """
        if not locs:
            raise ValueError("at_each needs at least one loc or pattern")
        fields = self._own_fields()
        fields["at_each"] = list(to_locs(locs))
        if require_shards:
            fields["require_shards"] = to_count("require_shards", require_shards)
        return self

    def optional(self, fallback: Any = None, *, timeout: float | None = None) -> Command:
        """Uses fallback as the result if the command fails, or takes longer than timeout seconds."""
        optional = {"fallback": fallback}
        if timeout is not None and (seconds := to_seconds("timeout", timeout)) != math.inf:
            if seconds <= 0:
                raise ValueError("timeout must be positive")
            optional["after_ms"] = seconds * 1e3
        self._own_fields()["optional"] = optional
        return self

    def _derive(self, path: tuple[str | int, ...], item: tuple[str | int, ...], each: bool) -> Command:
        derived = Command(self.name, path)
        derived._owner, derived._item, derived._each = self._owner, item, each
        return derived

    def _own_fields(self) -> dict[str, Any]:
        if self._fields is None:
            raise TypeError(f"{self!r} is a reference to a result; set options on the command that add returned")
        return self._fields


def _refer(fields: dict[str, Any], owner: object, pointer: str, source: Command) -> None:
    """Makes the position that pointer names in a command take the result of source."""
    _check_owner(source, owner)
    _unrefer(fields, pointer)
    fields.setdefault("refs", {})[pointer] = [source.name, *source._path]
    if source._each:
        fields.setdefault("for_each", []).append(pointer)
    if source._item:
        fields.setdefault("item_paths", {})[pointer] = list(source._item)


def _unrefer(fields: dict[str, Any], pointer: str) -> None:
    if fields.get("refs", {}).pop(pointer, None) and pointer in fields.get("for_each", ()):
        fields["for_each"].remove(pointer)
        if not fields["for_each"]:
            del fields["for_each"]
    if fields.get("item_paths", {}).pop(pointer, None) and not fields["item_paths"]:
        del fields["item_paths"]


def _fans_out(fields: Mapping[str, Any]) -> bool:
    return "at_each" in fields or "for_each" in fields


def _check_owner(command: Command, owner: object) -> None:
    if command._owner is not None and command._owner is not owner:
        raise ValueError(f"{command!r} belongs to another request; pass its result instead")


class Graph:
    """The commands of a request. Each starts as soon as its inputs are ready."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._identity = object()  # instead of self, so that a command does not keep all arguments alive
        self._commands: dict[str, dict[str, Any]] = {}
        self._definitions: dict[str, Definition] = {}  # of the typed commands, by name
        self._returned: dict[str, None] = {}
        self._source: Source | None = None

    @overload
    def add(self, function: str, /, *args: Any, **kwargs: Any) -> Command: ...
    @overload
    def add(self, function: Streaming[P, R], /, *args: Any, **kwargs: Any) -> Command[list[R]]: ...
    @overload
    def add(self, function: Async[P, R], /, *args: Any, **kwargs: Any) -> Command[R]: ...
    @overload
    def add(self, function: Callable[P, R], /, *args: Any, **kwargs: Any) -> Command[R]: ...
    def add(self, function: Function, /, *args: Any, **kwargs: Any) -> Command:
        """Adds a call of a function. Commands in the arguments stand for their results."""
        return self._add((), function, args, kwargs)

    @overload
    def add_at(self, locs: str | Iterable[str], function: str, /, *args: Any, **kwargs: Any) -> Command: ...
    @overload
    def add_at(
        self, locs: str | Iterable[str], function: Streaming[P, R], /, *args: Any, **kwargs: Any
    ) -> Command[list[R]]: ...
    @overload
    def add_at(self, locs: str | Iterable[str], function: Async[P, R], /, *args: Any, **kwargs: Any) -> Command[R]: ...
    @overload
    def add_at(
        self, locs: str | Iterable[str], function: Callable[P, R], /, *args: Any, **kwargs: Any
    ) -> Command[R]: ...
    def add_at(self, locs: str | Iterable[str], function: Function, /, *args: Any, **kwargs: Any) -> Command:
        """Like add, but runs the command where its function has these locs."""
        return self._add(to_locs(locs), function, args, kwargs)

    def returns(self, *commands: Command) -> None:
        """Asks for the results of these commands too. Results that no command uses are always returned."""
        for command in commands:
            _check_owner(command, self._identity)
            self._returned[command.name] = None

    def _add_only(self, function: Function, args: Sequence[Any], kwargs: Mapping[str, Any]) -> str:
        """Adds the only command of a request that runs once, and so may have an input stream. It returns its name."""
        command = self._add((), function, args, kwargs, allow_input=True)
        fields = command._own_fields()
        self._source = fields["arguments"].source
        if self._source is not None:
            fields["input"] = self._source.position
        return command.name

    def _add(
        self, locs: tuple[str, ...], function: Function, args: Sequence[Any], kwargs: Mapping[str, Any],
        allow_input: bool = False,
    ) -> Command:  # fmt: skip
        if not isinstance(function, str):
            definition = definition_of(function)
            command = self._add(locs, definition.name, *definition.arguments(args, kwargs), allow_input)
            self._definitions[command.name] = definition
            return command
        arguments = Arguments(args, kwargs, allow_input)
        name, number = function, len(self._commands)
        while name in self._commands:
            name, number = f"{function[:_NAME_PREFIX]} {number}", number + 1
        options = self._options
        fields = {"name": name, "fun": function, "locs": options.at + locs, "arguments": arguments}
        if options.prefer:
            fields["prefer"] = options.prefer
        if options.key is not None:
            fields["key"] = options.key
        for pointer, source in arguments.refs.items():
            _refer(fields, self._identity, pointer, cast("Command", source))
        self._commands[name] = fields
        command = Command(name)
        command._owner, command._fields = self._identity, fields
        return command

    def _results(self, response: Mapping[str, Any]) -> Results:
        """Returns the results of a response, converted for the typed commands. It raises Error if one does not fit."""
        results = Results._of(response)
        if self._definitions:
            results._unconverted = {name: results[name] for name in self._definitions if name in results}
            partial = {entry.name for entry in results.left_out}
            for name, value in results._unconverted.items():
                results[name] = self._convert(name, value, name in partial)
        return results

    def _convert(self, name: str, value: Any, partial: bool = False) -> Any:
        """Converts the result of a command. A partial one may hold the fallback, which need not fit the annotation."""
        definition = self._definitions.get(name)
        if definition is None:
            return value
        fields = self._commands[name]
        optional = fields.get("optional") if partial else None

        def convert(result: Any) -> Any:
            if optional and _same_json(result, optional["fallback"]):
                return optional["fallback"]
            return definition.read_result(result)

        return list(map(convert, value)) if _fans_out(fields) and isinstance(value, list) else convert(value)

    def _item_reader(self) -> Callable[[Any], Any] | None:
        """Returns the conversion for the items of the command that no other uses, if that is typed."""
        used = {source[0] for fields in self._commands.values() for source in fields.get("refs", {}).values()}
        used.update(name for fields in self._commands.values() for name in fields.get("after", ()))
        return next((definition.read_item for name, definition in self._definitions.items() if name not in used), None)

    def _upload(self, caller: asyncio.AbstractEventLoop | None) -> Upload | None:
        return None if self._source is None else Upload(self._source.value, caller)

    def _exchange(self, window: Window | None, upload: Upload | None) -> Exchange:
        reads_decimals = any(definition.result.decimal for definition in self._definitions.values())
        return Exchange(self._message(), self._options, window, upload, reads_decimals)

    def _message(self) -> dict[str, Any]:
        """Returns the fields of the request."""
        commands = [fields.copy() for fields in self._commands.values()]  # a retry must not see later changes
        message: dict[str, Any] = {"refs": "strict", "cmds": commands}
        if self._returned:
            message["return"] = list(self._returned)
        self._options.add_to(message)
        return message


def _same_json(first: Any, second: Any) -> bool:
    try:
        return bool(json.loads(json_form(first, "")) == json.loads(json_form(second, "")))
    except ValueError:  # NaN has no JSON form
        return False


@dataclasses.dataclass(frozen=True)
class LeftOut:
    """An optional command or element that failed, or a shard that is missing."""

    name: str  # of the command
    loc: str  # in a fan-out: the shard, the pattern, or the element's index
    error: Error


class Results(dict[str, Any]):
    """The results of a request, by command or by command name. command["key"] selects a part of a result."""

    left_out: Sequence[LeftOut] = ()
    """What a partial answer lacks, in order of failure."""

    _shards: Mapping[str, list[str]] | None = None
    _unconverted: Mapping[str, Any] | None = None  # of the typed commands, in which parts are selected

    @classmethod
    def _of(cls, response: Mapping[str, Any]) -> Results:
        results = cls(response.get("r") or {})
        results._shards = response.get("shards")
        results.left_out = [
            LeftOut(entry["name"], entry.get("loc") or "", from_wire(entry["error"]))
            for entry in response.get("left_out") or ()
        ]
        return results

    @overload
    def __getitem__(self, command: Command[R]) -> R: ...
    @overload
    def __getitem__(self, command: str) -> Any: ...
    def __getitem__(self, command: Command | str) -> Any:
        value = super().__getitem__(_name(command))
        if not isinstance(command, Command):
            return value
        if self._unconverted and (command._path or command._item):
            value = self._unconverted.get(command.name, value)
        try:
            value = _select(value, command._path)
            return [_select(element, command._item) for element in value or ()] if command._item else value
        except (LookupError, TypeError):
            raise KeyError(command) from None

    def __contains__(self, command: object) -> bool:
        return self.get(command, self) is not self if isinstance(command, Command) else super().__contains__(command)

    def get(self, command: Command | str, default: Any = None, /) -> Any:
        """Returns the result of a command, or default if the response does not include it."""
        try:
            return self[command]
        except KeyError:
            return default

    def shards(self, command: Command | str) -> list[str]:
        """Returns the shards of an at_each command, in the order of its results."""
        return list((self._shards or {}).get(_name(command), ()))

    def missing(self, command: Command | str) -> list[str]:
        """Returns the shards, patterns or element indexes of a fan-out that have no result of their own."""
        return [entry.loc for entry in self.left_out if entry.name == _name(command) and entry.loc]


def _select(value: Any, path: tuple[str | int, ...]) -> Any:
    for step in path:
        if isinstance(value, str | bytes):  # which Python could index
            raise KeyError(step)
        value = value[str(step) if isinstance(value, dict) and step not in value else step]
    return value


def _name(command: Command | str) -> str:
    return command.name if isinstance(command, Command) else command
