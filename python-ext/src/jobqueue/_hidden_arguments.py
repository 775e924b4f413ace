# SPDX-License-Identifier: MIT
"""The hidden arguments of Django and Celery tasks (rule P4)."""
from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ._core import Job


def mask_values(job: Job, values: Iterable[Any]) -> None:
    """Has the strings in the values masked in the job's stored error and log, outermost first."""
    pending, visited = list(values), set()
    for value in pending:  # the list grows
        if isinstance(value, str):
            if not job._add_hidden_value(value.encode(errors="backslashreplace")):
                return
        elif isinstance(value, (dict, list, tuple)) and id(value) not in visited:
            visited.add(id(value))
            pending += value.values() if isinstance(value, dict) else value
