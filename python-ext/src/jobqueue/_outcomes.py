# SPDX-License-Identifier: MIT
"""Maps a handler's exception to an outcome, and an outcome to its status in Sentry.

An outcome (OUTCOME_*) says how one attempt of a job has ended. An interrupt is the worker's request
to end the job early, because of its timeout or a forced stop.
"""
from __future__ import annotations

import asyncio

from . import _core
from ._core import Job
from ._reporting import exception_chain, may_retry
from .errors import JobStop, JobTimeout, PayloadError, RetryAfter

USE_BACKOFF = -1  # as delay_ms: the job's backoff determines the delay
_SENTRY_STATUSES = {
    _core.OUTCOME_DONE: "ok",
    _core.OUTCOME_SUSPENDED: "ok",
    _core.OUTCOME_RELEASED: "aborted",
    _core.OUTCOME_UNSTARTED: "aborted",
    _core.OUTCOME_STOPPED: "cancelled",
    _core.OUTCOME_TIMED_OUT: "deadline_exceeded",
}


def outcome_of_exception(job: Job, error: BaseException, interrupt: int) -> tuple[int, int]:
    """Returns (outcome, delay_ms). `interrupt` is the INTERRUPT_* that the job received, or 0."""
    # The job's payload does not fit the task's parameters, so a retry cannot help.
    if isinstance(error, PayloadError) and error._argument_mismatch:
        return _core.OUTCOME_UNDECODABLE, USE_BACKOFF
    if interrupt == _core.INTERRUPT_TIMEOUT and _is_caused_by_timeout(error):
        return _core.OUTCOME_TIMED_OUT, USE_BACKOFF
    if interrupt == _core.INTERRUPT_STOP and isinstance(error, JobStop):
        return _core.OUTCOME_STOPPED, USE_BACKOFF
    if not may_retry(job, error):
        return _core.OUTCOME_NOT_RETRYABLE, USE_BACKOFF
    if isinstance(error, RetryAfter):
        return _core.OUTCOME_FAILED, int(error.seconds * 1000 + 0.5)
    return _core.OUTCOME_FAILED, USE_BACKOFF


def _is_caused_by_timeout(error: BaseException) -> bool:
    """Searches the whole chain, because a library may wrap the timeout in its own exception."""
    return any(isinstance(e, (JobTimeout, asyncio.CancelledError)) for e in exception_chain(error))


def sentry_status(outcome: int, error: BaseException | None) -> str:
    failed = "aborted" if isinstance(error, RetryAfter) else "internal_error"
    return _SENTRY_STATUSES.get(outcome, failed)
