# SPDX-License-Identifier: MIT
"""Keeps the hidden arguments of a Django or Celery task out of its stored errors and log.

An argument that operators must not see can still appear in an exception's message. Before the task
runs, its strings are therefore registered with the C library, which masks them in what it stores.
"""
from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ._core import Job


def mask_values(job: Job, values: Iterable[Any]) -> None:
    """Keeps hidden arguments out of the job's errors and log, where an exception may put them.

    Registers the strings at any depth, outermost first, until the library accepts no more.
    """
    pending, visited = list(values), set()
    for value in pending:  # the list grows
        if isinstance(value, str):
            if not job._add_hidden_value(value.encode(errors="backslashreplace")):
                return
        elif isinstance(value, (dict, list, tuple)) and id(value) not in visited:
            visited.add(id(value))
            pending += value.values() if isinstance(value, dict) else value
