# SPDX-License-Identifier: MIT
"""The converters of typed containers, such as list[UUID] or a dataclass.

decode() also accepts what PHP pushes. In a constructor, `cls` is the declared class, and
`concrete` the one to build: list for Sequence.
"""
from __future__ import annotations

import dataclasses
import reprlib
from collections import abc
from collections.abc import Callable
from enum import Enum
from typing import Any

from .base import Converter, Mismatch, convert_at, note_ignored_fields, sorted_elements, type_name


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
        return sorted_elements(items) if isinstance(value, abc.Set) else items

    def decode(self, value: Any) -> Any:
        self.require(value, list)
        return self._concrete(self._convert(self._item.decode, value))

    def _convert(self, convert: Callable[[Any], Any], items: Any) -> list[Any]:
        elements = list(items)
        if self._item.plain_classes.issuperset(map(type, elements)):
            return elements  # faster still, for a long list of ids
        return self._item.convert_list(convert, elements)


class FixedTuple(Converter):
    """A tuple with a type for each position, stored as a list."""

    cls, stored_cls = tuple, list

    def __init__(self, name: str, items: list[Converter]) -> None:
        self.name, self._items = name, items

    def encode(self, value: Any) -> Any:
        self._check(value, tuple)
        return [convert_at(i, item.encode, value[i]) for i, item in enumerate(self._items)]

    def decode(self, value: Any) -> Any:
        self._check(value, list)
        return tuple(convert_at(i, item.decode, value[i]) for i, item in enumerate(self._items))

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
        self._plain_keys = key.plain_classes & {str, int}

    def encode(self, value: Any) -> Any:
        self.require(value, self.cls)
        if type(value) is dict and self._plain_keys.issuperset(map(type, value)):
            return self._item.convert_values(self._item.encode, value)
        result = {
            convert_at(k, self._encode_key, k): convert_at(k, self._item.encode, v)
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
        if self._concrete is dict and self._plain_keys.issuperset(map(type, value)):
            return self._item.convert_values(self._item.decode, value)
        result = self._concrete(
            (convert_at(k, self._decode_key, k), convert_at(k, self._item.decode, v))
            for k, v in value.items()
        )
        if len(result) != len(value):
            raise self.mismatch(value, "two of its keys are equal")
        return result

    def is_map(self) -> bool:
        return True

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
            name: convert_at(name, self._fields[name].encode, item) for name, item in value.items()
        }

    def decode(self, value: Any) -> Any:
        # Queue.push() stores a named tuple as a list, and PHP does so with an empty array.
        if isinstance(value, list):
            fits_named_tuple = issubclass(self.cls, tuple) and len(value) <= len(self._fields)
            if fits_named_tuple or not value:
                value = dict(zip(self._fields, value, strict=False))
        self.require(value, dict)
        if unknown := value.keys() - self._fields.keys():  # a newer release may have added them
            note_ignored_fields(f"{self.name}.{name}" for name in unknown)
            value = {name: item for name, item in value.items() if name not in unknown}
        self._check_names(value)
        fields = {
            name: convert_at(name, self._fields[name].decode, item) for name, item in value.items()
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
