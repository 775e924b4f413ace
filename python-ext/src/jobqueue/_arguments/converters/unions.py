# SPDX-License-Identifier: MIT
"""The converter of union types, such as `int | UUID`."""
from __future__ import annotations

import contextvars
import functools
from collections.abc import Callable
from typing import Any

from .base import Converter, Lazy, Mismatch, NoneType, decode_with_ignored, note_ignored_fields
from .untyped import TAGGED, is_tagged, tagged_form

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
        if (results := _union_cache.get(None)) is None:  # this is the outermost union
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
        # Here and below, the key is False for the members that go first. Ties keep their order.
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
            (untagged,) = value.values()
            return member.decode(untagged)
        result, ignored = self._decode_closest(value)
        note_ignored_fields(ignored)
        return result

    def is_map(self) -> bool:
        return all(member.is_map() or member.cls is NoneType for member in self._members)

    @_memoized
    def _decode_closest(self, value: Any) -> Any:
        """Returns (result, ignored fields) from the first member that ignores the fewest fields.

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
        if not is_tagged(stored):
            return None
        tag = next(iter(stored))
        converter = TAGGED.get(tag)
        return converter if converter in self._members else None

    def _tag_if_ambiguous(self, chosen: Converter, value: Any, stored: Any) -> Any:
        """Adds a tag, or raises Mismatch, if decode() would give `stored` to another member."""
        other = self._tagged_member(stored) or self._earlier_member(chosen, value, stored)
        if other is None:
            return stored
        if chosen in TAGGED.values():
            return tagged_form(value)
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
