# SPDX-License-Identifier: MIT
"""Decides how a job's undos continue when its handler has returned or raised.

A step (see jobqueue/steps.py) is a part of a handler whose result is stored. It can have an undo,
such as a refund for a charge. A job with undos fails in stages:

1. The handler calls fail(), or does not catch a step's failure. The job is suspended: this run
   ends, and the job is queued again.
2. Later runs "replay" the handler: it starts from the top, and each finished step returns or
   raises its stored outcome. That is how a run reaches the undos. job.is_undoing() is true.
3. When check_undos() finds that all have run, the job is dead (permanently failed).

`error` is the handler's exception. job._outcome is set if it called release(), fail() or delete().
"""
from __future__ import annotations

from .. import _core
from .._core import Job
from .._reporting import record_error, ungrouped
from ..errors import JobUndone, StepError, Suspended, UndoFailed
from .run import check_undos


def final_undo_error(job: Job, error: BaseException | None) -> JobUndone | UndoFailed | None:
    """Returns the job's final error if its last undo has run, or its undos cannot continue."""
    return check_undos(job) if _should_check_undos(job, error) else None


def suspend_for_undos(job: Job, error: BaseException) -> bool:
    """Begins the undos if `error` is a step's uncaught failure.

    Returns True if the job is suspended for its undos, so that `error` needs no further handling.
    """
    if job.is_suspended():
        # A replay raises the stored failures of steps again. They are expected, so keep the
        # caller from warning about them.
        return _is_raised_by_step(error) and job.is_undoing()
    if job._outcome is None and isinstance(cause := ungrouped(error), StepError):
        return _begin_undos(job, cause)
    return False


def _begin_undos(job: Job, uncaught: StepError) -> bool:
    """Records a step's failure. Returns whether the job was suspended to run its undos."""
    record_error(job, uncaught)
    job._give_up()  # tells the library to run any undos before the job becomes dead
    return job._run is not None and job._suspend_to_undo(_core.OUTCOME_NOT_RETRYABLE)


def _should_check_undos(job: Job, error: BaseException | None) -> bool:
    """Whether the handler got as far through its steps as it could.

    Suppose that the step "charge" must be undone, but the replay ends without reaching it.
    check_undos() concludes that the step was removed from the code, and fails the job. It must
    therefore not be called if a timeout, release() or an ordinary exception has cut the run
    short, because the next run may reach the step.
    """
    if isinstance(error, SystemExit):
        return False
    if job.is_suspended():
        return True
    if job._outcome is not None:
        outcome, _ = job._outcome
        if outcome == _core.OUTCOME_FAILED_BY_HANDLER:
            return job.is_undoing()  # the replay has reached the original call of fail()
        return outcome == _core.OUTCOME_DONE  # delete(), as opposed to release()
    if job._interrupt:
        return False
    return error is None or (_is_raised_by_step(error) and job.is_undoing())


def _is_raised_by_step(error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(map(_is_raised_by_step, error.exceptions))
    return isinstance(error, Suspended | StepError)
