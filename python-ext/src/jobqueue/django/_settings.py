# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Validates the keys and types of a backend's entry in the TASKS setting.

The contents of options such as WORKER and LIMITS are validated where they are used.
"""
from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from .._util.passwords import Dsn, hide_in_settings

# Each pair has the classes that a value may have, and their description for an error message.
_STRING = (str, "a string")
_STRINGS = ((list, tuple, set, frozenset), "a list of strings")
_DICT = (dict, "a dict")
_ENTRY = {"BACKEND": _STRING, "OPTIONS": _DICT, "QUEUES": _STRINGS}
_OPTIONS = {
    "DATABASE": _STRING,
    "DSN": _STRING,
    "ENQUEUE": _STRING,
    "IMPORTS": _STRINGS,
    "LIMITS": ((list, tuple), "a list of dicts"),
    "POOLS": _DICT,
    "TASK_OPTIONS": _DICT,
    "WORKER": _DICT,
}
_ENQUEUE_MODES = ("in_transaction", "on_commit", "immediately")


@contextmanager
def setting(*keys: Any) -> Iterator[None]:
    """Reports an invalid value as ImproperlyConfigured, with the keys that lead to it."""
    try:
        yield
    except (TypeError, ValueError) as error:
        path = "".join(f'["{key}"]' if isinstance(key, str) else f"[{key}]" for key in keys[1:])
        raise ImproperlyConfigured(f"{keys[0]}{path}: {error}") from error


def checked_entry(alias: str, entry: dict[str, Any]) -> dict[str, Any]:
    """Returns the entry without options that are None. Raises ImproperlyConfigured."""
    hide_in_settings(entry)  # keeps passwords out of error reports
    with setting("TASKS", alias):
        entry = _checked(entry, _ENTRY)
        options = _checked(entry.get("OPTIONS", {}), _OPTIONS)
        if (mode := options.get("ENQUEUE", _ENQUEUE_MODES[0])) not in _ENQUEUE_MODES:
            raise ValueError(f"ENQUEUE must be one of {', '.join(_ENQUEUE_MODES)}, got {mode!r}")
    if "DSN" in options:
        trimmed = Dsn(options["DSN"].removeprefix("\ufeff").strip())  # strip() returns a plain str
        options["DSN"] = _in_base_directory(trimmed)
    return {**entry, "OPTIONS": options}


def _checked(values: dict[str, Any], allowed: dict[str, Any]) -> dict[str, Any]:
    for key, value in values.items():
        if key not in allowed:
            hint = '; move it into "OPTIONS"' if key in _OPTIONS else ""
            raise ValueError(f'unknown option "{key}"; expected {", ".join(allowed)}{hint}')
        classes, expected = allowed[key]
        if value is None:
            continue
        if not isinstance(value, classes) or (
            allowed[key] is _STRINGS and not all(isinstance(item, str) for item in value)
        ):
            # These two values may contain a password.
            shown = type(value).__name__ if key in ("DSN", "OPTIONS") else repr(value)
            raise TypeError(f"{key} must be {expected}, got {shown}")
    return {key: value for key, value in values.items() if value is not None}


def _in_base_directory(dsn: str) -> str:
    """Resolves a relative SQLite path against BASE_DIR. Returns any other DSN unchanged.

    The web server and the worker must open the same file, whatever their working directories.
    """
    base, path = getattr(settings, "BASE_DIR", None), dsn.removeprefix("sqlite:")
    # The excluded paths are empty, absolute, ":memory:" or only a query string.
    is_relative_file = dsn.startswith("sqlite:") and path[:1] not in ("", "/", ":", "?")
    if base is None or not is_relative_file:
        return dsn
    return Dsn.build("sqlite", path=os.path.abspath(base)) + f"/{path}"
