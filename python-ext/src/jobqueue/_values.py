# SPDX-License-Identifier: MIT
"""Converts the values that the extension module does not read itself. It must not import _core."""
from __future__ import annotations

import dataclasses
from datetime import UTC, datetime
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
