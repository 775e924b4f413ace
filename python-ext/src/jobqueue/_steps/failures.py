# SPDX-License-Identifier: MIT
"""Stores the exception of a durable step (see jobqueue/steps.py), and recreates it in later runs.

The handler does not see the original exception. It gets Suspended, which ends this run of the job.
The next run tries the step again or, after its last try, gets StepFailed.
"""
from __future__ import annotations

import contextvars
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .._callbacks import is_loop_running
from .._core import Job
from .._reporting import describe_error, log_failed_attempt, may_retry
from .._transactions import Transactions
from ..errors import (
    InvalidStepValue,
    JobStop,
    JobTimeout,
    LeaseLost,
    RetryAfter,
    StepFailed,
    UncommittedTransaction,
)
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

    `begun` is the C library's reply when the step began. `timed_out` refers to the step's timeout.
    An error that concerns the whole attempt, such as the job's timeout, is raised instead.
    """
    if isinstance(error, JobStop | JobTimeout | UncommittedTransaction | InvalidStepValue):
        raise error
    # An open transaction could lock the database in which the failure is about to be stored.
    if Transactions.active and not is_loop_running():
        Transactions.active.roll_back_failed_step()

    if isinstance(error, RetryAfter):
        options = {**options, "backoff": error.seconds}
    texts = tuple(map(c_string, describe_error(error)))  # class, message, location, trace
    is_final = not may_retry(job, error)
    if timed_out:  # "timed_out" replaces the class, and the step may be retried
        texts, is_final = (b"timed_out", *texts[1:]), False

    def store() -> Outcome:
        try:
            fields = job._step_failed(begun.handle, texts, _code_of(error), is_final, options)
        except (LeaseLost, RuntimeError):  # the job was interrupted or has already ended
            raise error from error.__cause__
        if Outcome(*fields).state == "suspended":  # the step has tries left
            _note_retry(job, error, is_undo=begun.state == "undo")
        # After the last try, the state is "failed", but the library suspends the job then too.
        # This run therefore ends, and the handler gets StepFailed in the next one.
        return outcome_or_suspend(name, ("suspended",) if job.is_suspended() else fields)

    context = contextvars.copy_context()  # log handlers such as Sentry's read it
    return lambda: context.run(store)


def _note_retry(job: Job, error: Exception, is_undo: bool) -> None:
    """Keeps the error of a try that will be repeated, for the code that ends the run."""
    run = Run.of(job)
    run.retried_error = error
    if is_undo:
        run.has_failed_undo = True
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
    """Returns the exception for a step whose last try has failed."""
    error = StepFailed(outcome.error_message or "")
    error.step, error.error_class, error.code = name, outcome.error_class, outcome.value
    error._location, error._trace = outcome.error_location or "", outcome.error_trace or ""
    error.add_note(f'The step "{name}" failed with {error.error_class}.\n{error._trace}')
    return error
