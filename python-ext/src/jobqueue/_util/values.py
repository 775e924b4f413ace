# SPDX-License-Identifier: MIT
"""Conversions that are easier in Python than in C, which the extension module calls.

Most are between datetime and jobq_timestamp, the C struct for a time in a payload. That has a UTC
offset in seconds, and a zone such as "Europe/Paris", "abbr=CET" or "". Because the extension
imports this module, it must not import _core.
"""
from __future__ import annotations

import contextlib
import dataclasses
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
# The JOBQ_PLACEHOLDER_* for each paramstyle of PEP 249.
_PLACEHOLDERS = {"qmark": 1, "format": 2, "numeric": 3}


def unix_time(value: datetime) -> tuple[int, int]:
    """Returns the seconds and nanoseconds since the epoch."""
    if value.utcoffset() is None:
        raise ValueError("the datetime has no time zone")
    elapsed = value - EPOCH
    return elapsed.days * 86400 + elapsed.seconds, elapsed.microseconds * 1000


def zone_of(value: datetime) -> tuple[int, str]:
    """Returns the `offset` and `zone` of a jobq_timestamp."""
    zone = value.tzinfo
    offset = int((value.utcoffset() or timedelta()).total_seconds())
    if isinstance(zone, timezone):
        name = zone.tzname(None)
        return offset, f"abbr={name}" if name != "UTC" and name.isascii() and name.isalnum() else ""
    return offset, getattr(zone, "key", None) or getattr(zone, "zone", None) or ""  # ZoneInfo, pytz


def in_zone(seconds: int, nanoseconds: int, offset: int, zone: str) -> datetime:
    """Converts a jobq_timestamp. Omits a zone that is unknown or has another offset at the time."""
    local = EPOCH + timedelta(seconds=seconds + offset, microseconds=nanoseconds // 1000)
    utcoffset = timedelta(seconds=offset)
    if zone.startswith("abbr="):
        return local.replace(tzinfo=timezone(utcoffset, zone.removeprefix("abbr=")))
    if zone:
        from zoneinfo import ZoneInfo  # slow to import

        with contextlib.suppress(LookupError, OSError, TypeError, ValueError):
            # When clocks go back, a local time occurs twice. The offset tells which one it is.
            for fold in (0, 1):
                value = local.replace(tzinfo=ZoneInfo(zone), fold=fold)
                if value.utcoffset() == utcoffset:
                    return value
    return local.replace(tzinfo=timezone(utcoffset))


def as_dict(value: Any) -> dict[Any, Any] | None:
    """Copies a dataclass's fields or a dict in its own order. Returns None for other values."""
    if isinstance(value, dict):
        return dict(value.items())
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return None


def placeholders_of(paramstyle: str) -> int:
    if paramstyle not in _PLACEHOLDERS:
        error = ValueError if isinstance(paramstyle, str) else TypeError
        raise error("paramstyle must be qmark (?), format (%s) or numeric ($1)")
    return _PLACEHOLDERS[paramstyle]
