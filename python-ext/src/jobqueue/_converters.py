# SPDX-License-Identifier: MIT
"""Converters between values of one declared type and the language-neutral values of a payload.

For a task parameter of type UUID, encode() returns a string, its stored form, and decode() returns
the UUID again. _arguments.py selects the converter for an annotation, and doc/reference/payload.md
specifies the stored forms. PHP can push jobs too, so decode() also accepts what PHP produces.

If the annotation does not determine the type, the stored form has a tag: {"$py:UUID": "..."}.
Unlike a pickle, a payload cannot name any class that it likes. Only the classes in annotations and
those in _TAGGED are constructed.
"""
from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import decimal
import functools
import importlib
import operator
import reprlib
from collections import abc
from collections.abc import Callable, Iterable, Iterator
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path, PurePath
from typing import Any
from uuid import UUID

from ._secret import Secret

NoneType: Any = type(None)


class Mismatch(Exception):
    """A value does not have the declared type. `path` holds the keys that lead to the value."""

    def __init__(self, expected: str, found: str, path: Iterable[Any] = ()) -> None:
        super().__init__(f"expects {expected}, got {found}")
        self.path = list(path)
        self._types = expected, found

    def copy(self) -> Mismatch:
        mismatch = Mismatch(*self._types, self.path)
        mismatch.__cause__ = self.__cause__
        return mismatch


def type_name(value: Any) -> str:
    return "None" if value is None else type(value).__name__


def _convert_at(key: Any, convert: Callable[[Any], Any], value: Any) -> Any:
    """Converts an element of a container, and adds its key to the path of a mismatch."""
    try:
        return convert(value)
    except Mismatch as mismatch:
        mismatch.path.insert(0, key)
        raise


def _sorted(items: list[Any]) -> list[Any]:
    """Orders the elements of a set, so that equal sets always give the same payload."""
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


class Converter:
    """The base class. It leaves values unchanged."""

    name = "Any"  # the declared type, for messages
    cls: Any = object  # the class of the declared values
    # The class, or tuple of classes, of the stored form. For a UUID, it is str. A Union uses this
    # to decide which of its members should try to decode a value first.
    stored_cls: Any = object

    def encode(self, value: Any) -> Any:
        """Returns the stored form of a value, or raises Mismatch."""
        return value

    def decode(self, value: Any) -> Any:
        """Returns the value for a stored form, or raises Mismatch."""
        return value

    def require(self, value: Any, cls: Any) -> None:
        if not isinstance(value, cls):
            raise self.mismatch(value)

    def mismatch(self, value: Any, reason: object = None) -> Mismatch:
        return Mismatch(self.name, type_name(value) + (f" ({reason})" if reason else ""))


# Collects the unknown fields that Record.decode() skips during decode_with_ignored().
_ignored_fields: contextvars.ContextVar[list[str]] = contextvars.ContextVar("ignored")


def decode_with_ignored(converter: Converter, stored: Any) -> tuple[Any, list[str]]:
    """Decodes a value. Also returns the stored fields that their classes do not declare."""
    if not isinstance(stored, (dict, list)):
        return converter.decode(stored), []
    token = _ignored_fields.set([])
    try:
        return converter.decode(stored), _ignored_fields.get()
    finally:
        _ignored_fields.reset(token)


class Lazy(Converter):
    """Builds its converter on first use, which allows recursive types and forward references."""

    def __init__(self, name: str, build: Callable[[], Converter]) -> None:
        self.name = name
        self._build = build

    @functools.cached_property
    def target(self) -> Converter:
        return self._build()

    def encode(self, value: Any) -> Any:
        return self.target.encode(value)

    def decode(self, value: Any) -> Any:
        return self.target.decode(value)


# ---- single values ---------------------------------------------------------------------------


class Native(Converter):
    """A type that a payload holds without conversion: None, bool, int, float, str or bytes."""

    def __init__(self, cls: type) -> None:
        self.name = "None" if cls is NoneType else cls.__name__
        self.cls = self.stored_cls = cls

    def encode(self, value: Any) -> Any:
        if type(value) is self.cls:
            return value
        if isinstance(value, Enum) and isinstance(value, self.cls):
            return self.encode(value.value)
        if isinstance(value, self.cls) and not isinstance(value, bool):
            return value
        if self.cls is float and type(value) is int and abs(value) <= 2**53:  # exact as a float
            return float(value)
        raise self.mismatch(value)

    def decode(self, value: Any) -> Any:
        if type(value) is self.cls:
            return value
        if self.cls is bytes and type(value) is str:  # PHP pushes valid UTF-8 as a string
            return value.encode()
        return self.encode(value)


class Functions(Converter):
    """A type that two functions convert. They reject a value with ValueError or TypeError."""

    def __init__(
        self,
        cls: type,
        stored_cls: Any,
        *,
        to_stored: Callable[[Any], Any],
        from_stored: Callable[[Any], Any],
    ) -> None:
        self.name, self.cls, self.stored_cls = cls.__name__, cls, stored_cls
        self._to_stored, self._from_stored = to_stored, from_stored

    def encode(self, value: Any) -> Any:
        self.require(value, self.cls)
        try:
            return self._to_stored(value)
        except (ValueError, TypeError) as error:
            raise self.mismatch(value, error) from error

    def decode(self, value: Any) -> Any:
        self.require(value, self.stored_cls)
        try:
            result = self._from_stored(value)
        except (ValueError, TypeError, OverflowError) as error:
            raise self.mismatch(value, error) from error
        if not isinstance(result, self.cls):
            raise self.mismatch(result, "returned by its decode function")
        return result


class DateTime(Converter):
    """An aware datetime is a timestamp. A naive one is a string, because it names no instant."""

    name, cls, stored_cls = "datetime", datetime, datetime

    def encode(self, value: Any) -> Any:
        self.require(value, datetime)
        return value.isoformat() if value.utcoffset() is None else value

    def decode(self, value: Any) -> Any:
        if isinstance(value, datetime):
            return value
        try:
            return datetime.fromisoformat(value)
        except (ValueError, TypeError):
            raise self.mismatch(value) from None


class FilePath(Converter):
    """A path of pathlib, stored as a string."""

    # No class matches, so a Union tries this member last and a string stays one in `Path | str`.
    stored_cls = ()

    def __init__(self, cls: type[PurePath]) -> None:
        self.name, self.cls = cls.__name__, cls

    def encode(self, value: Any) -> Any:
        self.require(value, self.cls)
        return str(value)

    def decode(self, value: Any) -> Any:
        self.require(value, str)
        return self.cls(value)


def _encode_decimal(value: Decimal) -> str:
    # Other languages' decimal libraries often reject an exponent, so only extreme values have one.
    return format(value, "f") if abs(value.adjusted()) < 100 else str(value)


def _decode_decimal(value: str | int) -> Decimal:
    try:
        # With the application's context, invalid text could silently become NaN.
        return Decimal(str(value), decimal.Context(traps=[decimal.InvalidOperation]))
    except decimal.InvalidOperation:
        raise ValueError(f"{reprlib.repr(value)} is not a decimal number") from None


def _encode_date(value: date) -> str:
    if isinstance(value, datetime):
        raise ValueError("its time would be lost")
    return value.isoformat()


def _encode_time(value: time) -> str:
    if value.tzinfo is not None and value.utcoffset() is None:
        raise ValueError("its time zone has no fixed UTC offset")
    return value.isoformat()


def _encode_timedelta(value: timedelta) -> float:
    # Beyond about 136 years, a float of seconds cannot be trusted to the microsecond.
    if abs(value) >= timedelta(seconds=2**32) and value.microseconds:
        raise ValueError("its microseconds would be lost")
    return value.total_seconds()


def _decode_timedelta(value: float) -> timedelta:
    if isinstance(value, bool):
        raise TypeError("not a number of seconds")
    return timedelta(seconds=value)


STANDARD: dict[type, Converter] = {
    converter.cls: converter
    for converter in (
        *map(Native, (NoneType, bool, int, float, str, bytes)),
        DateTime(),
        FilePath(Path),
        Functions(Secret, str, to_stored=str, from_stored=Secret),
        Functions(UUID, str, to_stored=str, from_stored=UUID),
        Functions(Decimal, (str, int), to_stored=_encode_decimal, from_stored=_decode_decimal),
        Functions(date, str, to_stored=_encode_date, from_stored=date.fromisoformat),
        Functions(time, str, to_stored=_encode_time, from_stored=time.fromisoformat),
        Functions(
            timedelta, (float, int), to_stored=_encode_timedelta, from_stored=_decode_timedelta
        ),
    )
}


# ---- values without a declared type ----------------------------------------------------------

# Where no annotation determines the type, a value of these classes is stored as {tag: stored form}.
# datetime precedes its base class date.
_TAGGED = {
    f"$py:{cls.__name__}": STANDARD[cls]
    for cls in (datetime, date, time, timedelta, UUID, Decimal, Path)
}
_ESCAPED = "$py:dict"  # the tag of an application's dict that looks like a tagged value
_TUPLE = "$py:tuple"  # only written if keeps_types is set
# Normally an undeclared tuple arrives as a list, and an Enum as its value. That would be surprising
# in `result = job.step(...)`, which stores a function's result and returns the decoded copy. Steps
# set this variable, so that a tuple stays a tuple and other changes of type are rejected.
keeps_types = contextvars.ContextVar("keeps_types", default=False)
_SCALARS = frozenset((NoneType, bool, int, float, str, bytes))


def _tag(value: Any) -> dict[str, Any] | None:
    """Returns the tagged form of a value, or None if its class has none."""
    for tag, converter in _TAGGED.items():
        if isinstance(value, converter.cls):
            return {tag: converter.encode(value)}
    return None


def _is_tagged(value: Any) -> bool:
    if not isinstance(value, dict) or len(value) != 1:
        return False
    return _ESCAPED in value or _TUPLE in value or next(iter(value)) in _TAGGED


class Untyped(Converter):
    """A value without a declared type. The payload's encoder rejects classes that are unknown."""

    def encode(self, value: Any) -> Any:
        if type(value) in _SCALARS:
            return value
        if isinstance(value, datetime) and value.utcoffset() is not None:
            return value  # a payload has a type for timestamps
        if keeps_types.get():
            if type(value) is tuple:
                return {_TUPLE: self._convert(self.encode, value)}
            self._reject_type_loss(value)

        if dataclasses.is_dataclass(type(value)):
            value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        if isinstance(value, Enum):
            return self.encode(value.value)
        if not isinstance(value, (dict, list, tuple)):
            return _tag(value) or value
        stored = self._convert(self.encode, value)
        if _is_tagged(stored):
            # The application's own {"$py:UUID": 1} becomes {"$py:dict": ["$py:UUID", 1]}.
            return {_ESCAPED: list(stored.popitem())}
        return stored

    def _reject_type_loss(self, value: Any) -> None:
        """Raises Mismatch if the value, or a key of a dict, would be decoded as another type."""
        parts = list(value) if isinstance(value, dict) else [value]
        for part in parts:
            if isinstance(part, (Enum, tuple)) or dataclasses.is_dataclass(part):
                raise self.mismatch(part, "it would lose its type; declare the return type")

    def decode(self, value: Any) -> Any:
        if not _is_tagged(value):
            return self._convert(self.decode, value) if isinstance(value, (dict, list)) else value
        ((tag, stored),) = value.items()
        if tag in _TAGGED:
            return _TAGGED[tag].decode(stored)
        if tag == _TUPLE and isinstance(stored, list):
            return tuple(self.decode(stored))
        # What remains is an escaped dict, which is stored as [key, value].
        if isinstance(stored, list) and len(stored) == 2 and isinstance(stored[0], str):
            return {stored[0]: self.decode(stored[1])}
        raise self.mismatch(value, f"{_ESCAPED} requires a key and a value")

    @staticmethod
    def _convert(convert: Callable[[Any], Any], items: Any) -> Any:
        if isinstance(items, dict):
            return {
                k: v if type(v) in _SCALARS else _convert_at(k, convert, v)
                for k, v in items.items()
            }
        return [
            v if type(v) in _SCALARS else _convert_at(i, convert, v) for i, v in enumerate(items)
        ]


ANY = Untyped()


def stored_form(value: Any, other: Callable[[Any], Any] = lambda value: value) -> Any:
    """Encodes a value by its own class, without tags. `other` encodes unknown classes."""
    if isinstance(value, Enum):
        return stored_form(value.value, other)
    if isinstance(value, dict):
        return {stored_form(k, other): stored_form(v, other) for k, v in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        items = [stored_form(item, other) for item in value]
        return _sorted(items) if isinstance(value, abc.Set) else items
    for cls in type(value).__mro__:
        if cls in STANDARD:
            return STANDARD[cls].encode(value)
    return other(value)


class Choice(Converter):
    """A Literal: one of a fixed list of values."""

    def __init__(self, name: str, values: Iterable[Any]) -> None:
        self.name = name
        self._choices = [(value, stored_form(value)) for value in values]
        self.stored_cls = tuple({type(stored) for _, stored in self._choices})

    def encode(self, value: Any) -> Any:
        stored = stored_form(value)
        # decode() rejects unlisted values. The type tells Color.RED from a plain "red".
        if type(self.decode(stored)) is not type(value):
            raise self.mismatch(value, reprlib.repr(value))
        return stored

    def decode(self, value: Any) -> Any:
        for choice, stored in self._choices:
            if type(stored) is type(value) and stored == value:
                return choice
        raise self.mismatch(value, reprlib.repr(value))


class Enumeration(Choice):
    """An Enum, stored as the member's value."""

    def __init__(self, cls: type[Enum]) -> None:
        super().__init__(cls.__name__, cls.__members__.values())
        self.cls = cls

    def encode(self, value: Any) -> Any:
        if type(value) is not self.cls:
            raise self.mismatch(value)
        return stored_form(value)

    def decode(self, value: Any) -> Any:
        if type(value) in (str, int):
            with contextlib.suppress(ValueError, TypeError):
                return self.cls(value)  # also accepts combined flags, and calls _missing_()
        return super().decode(value)


# ---- containers ------------------------------------------------------------------------------


class Collection(Converter):
    """Any number of elements of one type, stored as a list and rebuilt as `concrete`."""

    stored_cls = list

    def __init__(self, name: str, cls: type, concrete: type, item: Converter) -> None:
        self.name, self.cls, self._concrete, self._item = name, cls, concrete, item

    def encode(self, value: Any) -> Any:
        if not isinstance(value, self.cls) or isinstance(value, (str, bytes, abc.Mapping)):
            raise self.mismatch(value)
        if not isinstance(value, abc.Sized):
            raise self.mismatch(value, "an iterator cannot be stored; pass a list")
        items = self._convert(self._item.encode, value)
        return _sorted(items) if isinstance(value, abc.Set) else items

    def decode(self, value: Any) -> Any:
        self.require(value, list)
        return self._concrete(self._convert(self._item.decode, value))

    def _convert(self, convert: Callable[[Any], Any], items: Any) -> list[Any]:
        if type(self._item) is Native and set(map(type, items)) == {self._item.cls}:
            return list(items)  # avoids two calls for each element of a long list of ids
        return [_convert_at(index, convert, item) for index, item in enumerate(items)]


class FixedTuple(Converter):
    """A tuple with a type for each position, stored as a list."""

    cls, stored_cls = tuple, list

    def __init__(self, name: str, items: list[Converter]) -> None:
        self.name, self._items = name, items

    def encode(self, value: Any) -> Any:
        self._check(value, tuple)
        return [_convert_at(i, item.encode, value[i]) for i, item in enumerate(self._items)]

    def decode(self, value: Any) -> Any:
        self._check(value, list)
        return tuple(_convert_at(i, item.decode, value[i]) for i, item in enumerate(self._items))

    def _check(self, value: Any, cls: Any) -> None:
        self.require(value, cls)
        if len(value) != len(self._items):
            raise self.mismatch(value, f"length {len(value)}")


class Mapping(Converter):
    """Keys and values of one type each, stored as a map and rebuilt as `concrete`."""

    stored_cls = dict

    def __init__(
        self, name: str, cls: type, concrete: type, key: Converter, item: Converter
    ) -> None:
        self.name, self.cls, self._concrete, self._key, self._item = name, cls, concrete, key, item

    def encode(self, value: Any) -> Any:
        self.require(value, self.cls)
        result = {
            _convert_at(k, self._encode_key, k): _convert_at(k, self._item.encode, v)
            for k, v in value.items()
        }
        if len(result) != len(value):
            raise self.mismatch(value, "two of its keys have the same stored form")
        return result

    def decode(self, value: Any) -> Any:
        # PHP pushes an empty array, or one with the keys 0, 1, 2 and so on, as a list.
        if isinstance(value, list) and (not value or self._key.cls is int):
            value = dict(enumerate(value))
        self.require(value, dict)
        result = self._concrete(
            (_convert_at(k, self._decode_key, k), _convert_at(k, self._item.decode, v))
            for k, v in value.items()
        )
        if len(result) != len(value):
            raise self.mismatch(value, "two of its keys are equal")
        return result

    def _encode_key(self, key: Any) -> Any:
        stored = self._key.encode(key)
        if not isinstance(stored, (str, int, Enum)):
            raise Mismatch("a key that is stored as a string or an integer", type_name(key))
        return stored

    def _decode_key(self, key: Any) -> Any:
        # PHP turns the key "7" into 7, and JSON turns 7 into "7".
        try:
            return self._key.decode(key)
        except Mismatch:
            if isinstance(key, int):
                return self._key.decode(str(key))
            # A 64-bit integer has at most 20 characters.
            if len(key) <= 20 and key.removeprefix("-").isdecimal():
                return self._key.decode(int(key))
            raise


class Record(Converter):
    """A dataclass, NamedTuple or TypedDict, stored as a map of its fields."""

    stored_cls = dict

    def __init__(
        self, name: str, cls: Any, fields: dict[str, Converter], required: set[str]
    ) -> None:
        self.name, self.cls, self._fields, self._required = name, cls, fields, required
        self._set_after_init = (
            [field.name for field in dataclasses.fields(cls) if not field.init]
            if dataclasses.is_dataclass(cls)
            else []
        )

    def encode(self, value: Any) -> Any:
        if self.cls is dict and isinstance(value, dict):  # a TypedDict
            self._check_names(value)
        elif type(value) is self.cls:
            value = {name: getattr(value, name) for name in self._fields if hasattr(value, name)}
        elif isinstance(value, self.cls):
            raise self.mismatch(value, "a subclass cannot be rebuilt")
        else:
            raise self.mismatch(value)
        return {
            name: _convert_at(name, self._fields[name].encode, item) for name, item in value.items()
        }

    def decode(self, value: Any) -> Any:
        # Queue.push() stores a named tuple as a list, and PHP does so with an empty array.
        if isinstance(value, list):
            fits_named_tuple = issubclass(self.cls, tuple) and len(value) <= len(self._fields)
            if fits_named_tuple or not value:
                value = dict(zip(self._fields, value, strict=False))
        self.require(value, dict)
        if unknown := value.keys() - self._fields.keys():  # a newer release may have added them
            _ignored_fields.get([]).extend(f"{self.name}.{name}" for name in unknown)
            value = {name: item for name, item in value.items() if name not in unknown}
        self._check_names(value)
        fields = {
            name: _convert_at(name, self._fields[name].decode, item) for name, item in value.items()
        }
        after_init = {name: fields.pop(name) for name in self._set_after_init if name in fields}
        try:
            result = self.cls(**fields)
        except (ValueError, TypeError) as error:
            raise self.mismatch(value, error) from error
        for name, item in after_init.items():
            object.__setattr__(result, name, item)  # also works if the dataclass is frozen
        return result

    def _check_names(self, value: dict[Any, Any]) -> None:
        if missing := self._required - value.keys():
            raise self.mismatch(value, f'the field "{min(missing)}" is missing')
        if unknown := value.keys() - self._fields.keys():
            raise self.mismatch(value, f"unknown field {min(map(reprlib.repr, unknown))}")


# ---- pydantic models -------------------------------------------------------------------------

_UNSET = "$py:unset"  # the key that lists the stored fields that were not set explicitly


def _model_fields(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[Any, Any, str]]:
    """Yields (path in the stored form, model, name) for the fields of all models in a value.

    For a user with a nested address, one item is (("address", "zip"), user.address, "zip").
    """
    items: Iterable[tuple[Any, Any]] = ()
    if getattr(type(value), "__pydantic_root_model__", False):  # a RootModel
        yield from _model_fields(value.root, path)
    elif hasattr(type(value), "__pydantic_root_model__"):  # any other model
        items = list(value)
        yield from (((*path, name), value, name) for name, _ in items)
    elif dataclasses.is_dataclass(type(value)):
        items = ((field.name, getattr(value, field.name)) for field in dataclasses.fields(value))
    elif isinstance(value, abc.Mapping):
        items = ((stored_form(key, str), item) for key, item in value.items())
    elif isinstance(value, abc.Sequence) and not isinstance(value, (str, bytes)):
        items = enumerate(value)
    for key, item in items:
        yield from _model_fields(item, (*path, key))


def _dotted(path: Iterable[Any]) -> str:
    return ".".join(map(str, path))


def _delete_at(stored: Any, path: tuple[Any, ...]) -> bool:
    """Deletes a nested field. Returns False if a custom serializer has moved or removed it."""
    try:
        parent = functools.reduce(operator.getitem, path[:-1], stored)
        del parent[path[-1]]
    except (LookupError, TypeError):
        return False
    return True


class Model(Converter):
    """A pydantic model, stored as a map of its fields and validated by pydantic.

    Fields that the caller did not set are stored too, because a default factory could give the
    worker other values. They are listed under _UNSET, so that decode() can restore
    model_fields_set.
    """

    stored_cls = dict

    def __init__(self, cls: Any) -> None:
        self.name, self.cls = cls.__name__, cls
        self._pydantic_core = importlib.import_module("pydantic_core")

    def encode(self, value: Any) -> Any:
        if type(value) is not self.cls:
            raise self.mismatch(value)
        try:
            fields = value.model_dump(round_trip=True, by_alias=False)
            stored = stored_form(fields, self._pydantic_core.to_jsonable_python)
        except self._pydantic_core.PydanticSerializationError as error:
            raise self.mismatch(value, error) from error
        stored = self._mark_unset(value, stored)
        self._check_round_trip(value, stored)
        return stored

    def _check_round_trip(self, value: Any, stored: Any) -> None:
        """Raises Mismatch if a secret, exclusion, serializer or validator changes a field."""
        rebuilt = dict(self.decode(stored))
        for name, item in value:
            if rebuilt.get(name) != item:
                raise Mismatch(
                    f"{self.name} to be rebuilt unchanged",
                    f"a {type_name(item)} that model_dump() and model_validate() change",
                    [name],
                )

    def _mark_unset(self, value: Any, stored: Any) -> Any:
        """Returns `stored` with the paths of the unset fields, such as "address.zip", in _UNSET.

        An unset field that is None is deleted from `stored` instead. pydantic allows the default in
        `name: str = None`, but would reject None as a given value.
        """
        unset = []
        for path, model, name in _model_fields(value):
            if name in model.model_fields_set:
                continue
            if getattr(model, name) is None and _delete_at(stored, path):
                continue
            unset.append(_dotted(path))
        if not unset:
            return stored
        if self.cls.__pydantic_root_model__:  # its stored form need not be a dict
            return {"root": stored, _UNSET: unset}
        return {**stored, _UNSET: unset}

    def decode(self, value: Any) -> Any:
        if not isinstance(value, dict) or not isinstance(value.get(_UNSET), list):
            return self._validate(value)
        fields = dict(value)
        unset = set(map(str, fields.pop(_UNSET)))
        result = self._validate(fields.get("root") if self.cls.__pydantic_root_model__ else fields)
        for path, model, name in _model_fields(result):
            if _dotted(path) in unset:
                model.model_fields_set.discard(name)
        return result

    def _validate(self, value: Any) -> Any:
        if value == [] and not self.cls.__pydantic_root_model__:  # an empty PHP array
            value = {}
        try:
            return self.cls.model_validate(value, strict=False, by_alias=False, by_name=True)
        except self._pydantic_core.ValidationError as error:
            first = error.errors()[0]
            found = f"{type_name(first['input'])} ({first['msg']})"
            raise Mismatch(f"a valid {self.name}", found, first["loc"]) from None


# ---- unions ----------------------------------------------------------------------------------

# Maps (method, union, id(value)) to (result, Mismatch or None, value).
_union_cache: contextvars.ContextVar[dict[Any, Any]] = contextvars.ContextVar("results")


def _memoized(convert: Callable[[Any, Any], Any]) -> Callable[[Any, Any], Any]:
    """Makes each union convert a container only once during the outermost union's conversion.

    Every member that a union tries converts the nested values again. Without this, the work would
    double with each level of a recursive type.
    """

    def convert_once(union: Any, value: Any) -> Any:
        if not isinstance(value, (dict, list, tuple)):
            return convert(union, value)
        if (results := _union_cache.get(None)) is None:
            token = _union_cache.set({})
            try:
                return convert(union, value)
            finally:
                _union_cache.reset(token)
        key = convert, union, id(value)
        if key not in results:  # the entry keeps the value alive, so that its id is not reused
            try:
                results[key] = convert(union, value), None, value
            except Mismatch as mismatch:
                results[key] = None, mismatch, value
        result, error, _ = results[key]
        if error is not None:
            raise error.copy()
        return result

    return convert_once


class Union(Converter):
    """One of several types, its members.

    A stored value is decoded by the member that its tag names, or else by the first that fits. In
    `str | UUID`, both members are stored as strings, and str fits first. encode() therefore gives
    a UUID a tag, so that it does not arrive as a str.

    If no member fits, but exactly one has the right class, that member's Mismatch is raised. For
    `list[int] | None` and ["a"], the error then names the wrong element.
    """

    def __init__(self, name: str, members: list[Converter]) -> None:
        self.name, self._declared = name, members

    @functools.cached_property
    def _members(self) -> list[Converter]:
        """The members, with nested unions expanded and None first."""
        members: list[Converter] = []
        for member in self._declared:
            while isinstance(member, Lazy):
                member = member.target
            members += member._members if isinstance(member, Union) else [member]
        return sorted(members, key=lambda member: member.cls is not NoneType)

    @_memoized
    def encode(self, value: Any) -> Any:
        failures = []
        # A member of exactly the value's class is tried first.
        for member in sorted(self._members, key=lambda member: member.cls is not type(value)):
            try:
                stored = member.encode(value)
            except Mismatch as mismatch:
                if isinstance(value, member.cls):
                    failures.append(mismatch)
            else:
                return self._tag_if_ambiguous(member, value, stored)
        raise failures[0] if len(failures) == 1 else self.mismatch(value)

    def decode(self, value: Any) -> Any:
        if member := self._tagged_member(value):
            return member.decode(*value.values())
        result, ignored = self._decode_closest(value)
        _ignored_fields.get([]).extend(ignored)
        return result

    @_memoized
    def _decode_closest(self, value: Any) -> Any:
        """Returns decode_with_ignored() of the first member that ignores the fewest fields.

        In `Point2D | Point3D`, both can decode {x, y, z}, but Point2D would ignore z.
        """
        failures, candidates = [], []
        for member in self._decoding_order(value):
            try:
                result, ignored = decode_with_ignored(member, value)
            except Mismatch as mismatch:
                if isinstance(value, member.stored_cls):
                    failures.append(mismatch)
            else:
                if not ignored:
                    return result, ignored
                candidates.append((result, ignored))
        if candidates:
            return min(candidates, key=lambda candidate: len(candidate[1]))
        raise failures[0] if len(failures) == 1 else self.mismatch(value)

    def _decoding_order(self, stored: Any) -> list[Converter]:
        """Members that are stored in this form come first, so 1 stays an int in `float | int`."""
        return sorted(self._members, key=lambda member: not isinstance(stored, member.stored_cls))

    def _tagged_member(self, stored: Any) -> Converter | None:
        """Returns the member that a tagged value selects."""
        tagged = _TAGGED.get(next(iter(stored))) if _is_tagged(stored) else None
        return tagged if tagged in self._members else None

    def _tag_if_ambiguous(self, chosen: Converter, value: Any, stored: Any) -> Any:
        """Adds a tag, or raises Mismatch, if decode() would give `stored` to another member."""
        other = self._tagged_member(stored) or self._earlier_member(chosen, value, stored)
        if other is None:
            return stored
        if chosen in _TAGGED.values():
            return _tag(value)
        raise self.mismatch(
            value, f"it would arrive as {other.name}, which has the same stored form"
        )

    def _earlier_member(self, chosen: Converter, value: Any, stored: Any) -> Converter | None:
        """Returns the member that would decode `stored` to another value before `chosen` does."""
        for member in self._decoding_order(stored):
            if member is chosen:
                break
            try:
                rebuilt, ignored = decode_with_ignored(member, stored)
            except Mismatch:
                continue
            if ignored:
                continue  # decode() prefers `chosen`, which knows all the fields
            is_same_value = type(rebuilt) is type(value) and rebuilt == value
            return None if is_same_value else member
        return None
