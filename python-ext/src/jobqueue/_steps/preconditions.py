# SPDX-License-Identifier: MIT
"""Tells the C library from where a step is used: inside another step, or in a transaction."""
from __future__ import annotations

import contextvars
from typing import TYPE_CHECKING, Any

from .._core import Job, check_step_caller
from .._transactions import Transactions

if TYPE_CHECKING:
    from .step import Step

# The step whose function the calling code is part of.
enclosing_step: contextvars.ContextVar[Step[Any] | None] = contextvars.ContextVar(
    "step", default=None
)


def check_may_begin(job: Job, name: str, options: dict[str, Any], *allowed: str) -> None:
    """Raises if the step may not begin here, or has an option that is not `allowed`."""
    for option in options.keys() - allowed:
        raise TypeError(
            f'"{option}" does not apply to the step "{name}"; step() accepts tries, backoff '
            "and timeout, and call() and call_all() accept within and, for an undo, those three"
        )
    outer = enclosing_step.get()
    check_caller(name, outer.name if outer and outer._job.id == job.id else None)


def check_caller(name: str, enclosing: str | None = None) -> None:
    """Raises if the calling code may not begin the step or store its progress."""
    connection = Transactions.active.find_open() if Transactions.active else None
    check_step_caller(name, enclosing, connection)
