# SPDX-License-Identifier: MIT
"""The converters of single values, such as a UUID or a date."""
from __future__ import annotations

import decimal
import reprlib
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path, PurePath
from typing import Any
from uuid import UUID

from ..secret import Secret
from .base import Converter, NoneType


class Native(Converter):
    """A type that a payload holds without conversion: None, bool, int, float, str or bytes."""

    def __init__(self, cls: type) -> None:
        self.name = "None" if cls is NoneType else cls.__name__
        self.cls = self.stored_cls = cls
        self.plain_classes = frozenset([cls])

    def encode(self, value: Any) -> Any:
        if type(value) is self.cls:
            return value
        if isinstance(value, Enum) and isinstance(value, self.cls):
            return self.encode(value.value)
        if isinstance(value, self.cls) and not isinstance(value, bool):  # True must not pass as int
            return value
        if self.cls is float and type(value) is int and abs(value) <= 2**53:  # exact as a float
            return float(value)
        raise self.mismatch(value)

    def decode(self, value: Any) -> Any:
        if type(value) is self.cls:
            return value
        if self.cls is bytes and type(value) is str:  # PHP pushes valid UTF-8 as a string
            return value.encode()
        return self.encode(value)  # the other rules, such as int to float, apply both ways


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

    # A union first tries the members whose stored_cls matches a stored value. An empty tuple never
    # matches, so in `Path | str`, a plain string is decoded as a str.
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
