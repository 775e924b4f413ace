# SPDX-License-Identifier: MIT
"""Stores the exception of a step, and recreates it in later runs of the job.

Each failed try ends the run. If the step "charge" has two tries:

    run  the step's function  the step's state  the handler gets
    1    raises OSError       "suspended"       Suspended; run 2 follows after the backoff
    2    raises OSError       "suspended"       Suspended; run 3 follows at once
    3    is not called        "failed"          StepFailed, which it may catch

The handler thus never sees the OSError itself. Runs 1 and 2 use prepare_failure(), and run 3 uses
stored_failure(). An undo is retried in the same way.
"""
from __future__ import annotations

import contextvars
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .._callbacks import is_loop_running
from .._core import EXCEPTION_RETRY_AFTER, Job
from .._exceptions import Description, describe, effects
from .._reporting import log_exception, log_failed_attempt
from .._transactions import Transactions
from ..errors import LeaseLost, StepFailed
from .outcome import Outcome, c_string, outcome_or_suspend
from .run import Run


def prepare_failure(
    job: Job,
    name: str,
    begun: Outcome,
    options: dict[str, Any],
    error: Exception,
    timed_out: bool = False,
) -> Callable[[], Outcome]:
    """Rolls back the step's transactions, and returns a function that stores its failed try.

    An error that concerns the whole attempt, such as the job's timeout, is raised instead.

    `timed_out` refers to the step's timeout.
    """
    if not effects(job, error).fails_step:
        raise error
    if Transactions.active and not is_loop_running():
        Transactions.active.roll_back_failed_step()

    description = describe(error)
    if timed_out:  # it is retried after the backoff, whichever exception the function has raised
        description = Description(
            EXCEPTION_RETRY_AFTER, -1, b"", (b"timed_out", *description.texts[1:])
        )

    def store() -> Outcome:
        try:
            fields, is_retried = job._step_failed(
                begun.handle, description, _code_of(error), options
            )
        except (LeaseLost, RuntimeError):  # the job was interrupted or has already ended
            raise error from error.__cause__
        if is_retried:
            _note_retry(job, error, is_undo=begun.state == "undo")
        elif job._has_outcome:  # nothing was stored
            log_exception("a step that had already set its job's outcome", error)
        return outcome_or_suspend(name, fields)

    context = contextvars.copy_context()  # log handlers such as Sentry's read it
    return lambda: context.run(store)


def _note_retry(job: Job, error: Exception, is_undo: bool) -> None:
    """Keeps the error of a try that will be repeated, for the worker's event listeners."""
    run = Run.of(job)
    run.retried_error = error
    if is_undo:
        run.has_failed_undo = True  # makes the worker log the error
    else:
        log_failed_attempt(job, "suspended", error)


def _code_of(error: Exception) -> int | str | None:
    """Returns the exception's `code` or `errno` for StepFailed.code, if it can be stored."""
    for name in "code", "errno":
        with suppress(Exception):  # the attribute is missing, or a property that raises
            code = getattr(error, name)
            if isinstance(code, str):
                return c_string(code).decode()
            if isinstance(code, int) and code.bit_length() < 64:
                return int(code)
    return None


def stored_failure(name: str, outcome: Outcome) -> StepFailed:
    error = StepFailed(outcome.error_message or "")
    error.step, error.error_class, error.code = name, outcome.error_class, outcome.value
    error._location, error._trace = outcome.error_location or "", outcome.error_trace or ""
    error.add_note(f'The step "{name}" failed with {error.error_class}.\n{error._trace}')
    return error
