# SPDX-License-Identifier: MIT
"""Validates and declares the limits of the LIMITS option."""
from __future__ import annotations

from collections.abc import Collection
from typing import Any

from .. import _core
from .._declared_limits import DeclaredLimits
from ._settings import setting

_NOTE = "from Django's settings"


def declare_limits(owner: _core.Worker | _core.Queue, limits: Any) -> None:
    """Raises ImproperlyConfigured for an invalid entry."""
    declared = DeclaredLimits(owner, _NOTE)
    for index, limit in enumerate(limits):
        with setting("LIMITS", index):
            if not isinstance(limit, dict) or "queue" not in limit:
                raise TypeError(f'expected a dict with the key "queue", got {limit!r}')
            note = f"{_NOTE}: {limit['note']}" if limit.get("note") else _NOTE
            arguments: dict[str, Any] = {**limit, "note": note}
            declared.add(**arguments)


def reject_short_names(limits: Any, task_names: Collection[str]) -> None:
    """Rejects a name such as "charge" for shop.tasks.charge, whose limit would apply to no job."""
    full_names = {name.rpartition(".")[2]: name for name in sorted(task_names)}
    for index, limit in enumerate(limits):
        with setting("LIMITS", index):
            name = limit.get("name") if isinstance(limit, dict) else None
            if name in full_names and name not in task_names:
                raise ValueError(f'there is no task "{name}"; write "{full_names[name]}"')
