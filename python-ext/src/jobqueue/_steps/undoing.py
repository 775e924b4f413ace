# SPDX-License-Identifier: MIT
"""Decides how a job's undos continue when its handler has returned or raised.

A step (see jobqueue/steps.py) is a part of a handler whose result is stored. It can have an undo,
such as a refund for a charge. A job with undos fails in stages:

1. The handler gives up. The job is suspended: this run ends, and the job is queued again.
2. Later runs "replay" the handler: it starts from the top, and each finished step returns or
   raises its stored outcome. That is how a run reaches the undos. job.is_undoing() is true.
3. When check_undos() finds that all have run, the job is dead (permanently failed).

`error` is the handler's exception. job._outcome is set if it called release(), fail() or delete().
"""
from __future__ import annotations

from .. import _core
from .._core import Job
from .._reporting import deliberate_failure, may_retry, record_error
from ..errors import JobUndone, QueueError, Suspended, UndoFailed
from .run import check_undos


def final_undo_error(job: Job, error: BaseException | None) -> JobUndone | UndoFailed | None:
    """Returns the job's final error if its last undo has run, or its undos cannot continue."""
    return check_undos(job) if _should_check_undos(job, error) else None


def suspend_for_undos(job: Job, error: BaseException) -> bool:
    """Begins the undos if the job gives up with `error`.

    Returns True if the job is suspended for its undos, so that `error` needs no further handling.
    """
    if job.is_suspended():
        # A replay raises the stored failures of steps again. They are expected, so keep the
        # caller from warning about them.
        return _is_expected_in_replay(job, error) and job.is_undoing()
    if job._outcome is not None or (failure := deliberate_failure(job, error)) is None:
        return False
    record_error(job, failure)
    job._give_up()  # tells the library to run any undos before the job becomes dead
    outcome = _core.OUTCOME_FAILED if may_retry(job, failure) else _core.OUTCOME_NOT_RETRYABLE
    try:
        return job._suspend_to_undo(outcome)
    except QueueError:  # the worker checks for undos again when it stores the outcome
        return False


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
    return error is None or (_is_expected_in_replay(job, error) and job.is_undoing())


def _is_expected_in_replay(job: Job, error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(_is_expected_in_replay(job, member) for member in error.exceptions)
    return isinstance(error, Suspended) or deliberate_failure(job, error) is not None
