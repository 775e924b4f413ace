# SPDX-License-Identifier: MIT
"""The interface of a converter, which translates the values of one type to and from a payload.

For a task parameter of type UUID, encode() returns a string, its stored form, and decode() returns
the UUID again.
"""
from __future__ import annotations

import contextvars
import functools
from collections.abc import Callable, Iterable
from typing import Any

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


def convert_at(key: Any, convert: Callable[[Any], Any], value: Any) -> Any:
    """Converts an element of a container, and adds its key to the path of a mismatch."""
    try:
        return convert(value)
    except Mismatch as mismatch:
        mismatch.path.insert(0, key)
        raise


def sorted_elements(items: list[Any]) -> list[Any]:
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
    # The exact classes whose values encode() and decode() return unchanged. A container skips the
    # calls for such elements, which would take ten times as long as encoding them.
    plain_classes: frozenset[type] = frozenset()

    def encode(self, value: Any) -> Any:
        """Returns the stored form of a value, or raises Mismatch."""
        return value

    def decode(self, value: Any) -> Any:
        """Returns the value for a stored form, or raises Mismatch."""
        return value

    def convert_list(self, convert: Callable[[Any], Any], items: Iterable[Any]) -> list[Any]:
        """Converts elements of this type. `convert` is self.encode or self.decode."""
        plain = self.plain_classes
        return [v if type(v) in plain else convert_at(i, convert, v) for i, v in enumerate(items)]

    def convert_values(
        self, convert: Callable[[Any], Any], items: dict[Any, Any]
    ) -> dict[Any, Any]:
        """Like convert_list(), for the values of a dict."""
        plain = self.plain_classes
        return {k: v if type(v) in plain else convert_at(k, convert, v) for k, v in items.items()}

    def is_map(self) -> bool:
        """Whether every value other than None is a mapping."""
        return False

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


def note_ignored_fields(names: Iterable[str]) -> None:
    """Adds fields to the result of the enclosing decode_with_ignored(), if there is one."""
    _ignored_fields.get([]).extend(names)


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

    def is_map(self) -> bool:
        return self.target.is_map()
