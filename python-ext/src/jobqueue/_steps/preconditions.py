# SPDX-License-Identifier: MIT
"""Rejects a durable step (see jobqueue/steps.py) that the handler begins in the wrong place."""
from __future__ import annotations

import contextvars
from typing import TYPE_CHECKING, Any

from .._core import Job
from .._transactions import Transactions
from ..errors import InvalidStepValue, UncommittedTransaction
from .run import Run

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
    if (outer := enclosing_step.get()) is not None and outer._job.id == job.id:
        raise RuntimeError(f'the step "{name}" cannot begin inside the step "{outer.name}"')
    # An earlier step succeeded, but its result could not be stored. A handler that has caught that
    # error may take it for a failure, so it must not go on to steps that compensate for it.
    if message := Run.of(job).unstored_result_message:
        raise InvalidStepValue(message)
    check_no_transaction(name, "cannot begin")


def check_no_transaction(name: str, consequence: str) -> None:
    """Raises inside a transaction, whose rollback would lose work that is stored as done."""
    if Transactions.active and (connection := Transactions.active.find_open()):
        raise UncommittedTransaction(
            f'the step "{name}" {consequence} while a transaction is open on {connection}; '
            "commit or roll back first, and put each transaction inside a step's function"
        )
