# SPDX-License-Identifier: MIT
"""The converters of Literal and Enum."""
from __future__ import annotations

import contextlib
import reprlib
from collections.abc import Iterable
from enum import Enum
from typing import Any

from .base import Converter
from .untyped import stored_form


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
