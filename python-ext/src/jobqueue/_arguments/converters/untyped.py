# SPDX-License-Identifier: MIT
"""Converts a task argument that has no annotation, or the annotation Any, to and from a payload.

A payload holds only plain values, so a UUID is stored as a string. Without an annotation, the
worker could not know that it was a UUID. It therefore gets a tag: {"$py:UUID": "..."}. Unlike a
pickle, a tag can name only the few classes in TAGGED.
"""
from __future__ import annotations

import contextvars
import dataclasses
from collections import abc
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from typing import Any
from uuid import UUID

from .base import Converter, NoneType, sorted_elements
from .scalars import STANDARD

# The converter for each tag. datetime precedes its base class date.
TAGGED = {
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


def tagged_form(value: Any) -> dict[str, Any] | None:
    for tag, converter in TAGGED.items():
        if isinstance(value, converter.cls):
            return {tag: converter.encode(value)}
    return None


def is_tagged(value: Any) -> bool:
    if not isinstance(value, dict) or len(value) != 1:
        return False
    return _ESCAPED in value or _TUPLE in value or next(iter(value)) in TAGGED


class Untyped(Converter):
    """A value without a declared type. The payload's encoder rejects classes that are unknown."""

    plain_classes = _SCALARS

    def encode(self, value: Any) -> Any:
        cls = type(value)
        if cls in _SCALARS:
            return value
        # The common containers skip the slow tests of _encode_other().
        if cls is list or (cls is tuple and not keeps_types.get()):
            return self.convert_list(self.encode, value)
        if cls is dict and len(value) != 1 and not keeps_types.get():  # a tag has one key
            return self.convert_values(self.encode, value)
        return self._encode_other(value)

    def _encode_other(self, value: Any) -> Any:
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
            return tagged_form(value) or value
        stored = self._convert(self.encode, value)
        if is_tagged(stored):
            # The application's own {"$py:UUID": 1} becomes {"$py:dict": ["$py:UUID", 1]}.
            return {_ESCAPED: list(stored.popitem())}
        return stored

    def _reject_type_loss(self, value: Any) -> None:
        """Raises Mismatch if the value, or a key of a dict, would be decoded as another type."""
        for part in value if isinstance(value, dict) else [value]:
            if type(part) in _SCALARS:
                continue
            if isinstance(part, (Enum, tuple)) or dataclasses.is_dataclass(part):
                raise self.mismatch(part, "it would lose its type; declare the return type")

    def decode(self, value: Any) -> Any:
        if type(value) is dict and len(value) != 1:
            return self.convert_values(self.decode, value)
        if not is_tagged(value):
            return self._convert(self.decode, value) if isinstance(value, (dict, list)) else value
        ((tag, stored),) = value.items()
        if tag in TAGGED:
            return TAGGED[tag].decode(stored)
        if tag == _TUPLE and isinstance(stored, list):
            return tuple(self.decode(stored))
        # What remains is an escaped dict, which is stored as [key, value].
        if isinstance(stored, list) and len(stored) == 2 and isinstance(stored[0], str):
            return {stored[0]: self.decode(stored[1])}
        raise self.mismatch(value, f"{_ESCAPED} requires a key and a value")

    def _convert(self, convert: Callable[[Any], Any], items: Any) -> Any:
        if isinstance(items, dict):
            return self.convert_values(convert, items)
        return self.convert_list(convert, items)


ANY = Untyped()


def stored_form(value: Any, other: Callable[[Any], Any] = lambda value: value) -> Any:
    """Encodes a value by its own class, without tags. `other` encodes unknown classes.

    This is for converters whose declared type, such as an Enum, says how to decode the value.
    """
    if isinstance(value, Enum):
        return stored_form(value.value, other)
    if isinstance(value, dict):
        return {stored_form(k, other): stored_form(v, other) for k, v in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        items = [stored_form(item, other) for item in value]
        return sorted_elements(items) if isinstance(value, abc.Set) else items
    for cls in type(value).__mro__:
        if cls in STANDARD:
            return STANDARD[cls].encode(value)
    return other(value)
