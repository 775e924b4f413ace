# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Tells Celery about a task that was revoked, reached its hard time limit or lost its process.

Such a task cannot store its own result or send its signals. In plain Celery, the worker's main
process does that. Here TaskHandler.failed() does, with these functions.
"""
from __future__ import annotations

from typing import Any

from billiard.einfo import ExceptionInfo
from celery import signals
from celery.app.task import Context
from celery.backends.base import DisabledBackend
from celery.exceptions import TimeLimitExceeded, WorkerLostError

from ..records import JobInfo
from ._revocation import termination_signal


def is_already_reported(info: JobInfo) -> bool:
    """Whether the job failed inside its handler, which leaves nothing to tell Celery."""
    if info.reason == "cancelled":
        # A task that is revoked while it runs may still fail by itself.
        return _last_attempt(info).get("outcome") == "failed"
    return info.reason in ("failed_by_handler", "not_retryable")


def report_failure(task: Any, request: Any, info: JobInfo, error: BaseException | None) -> None:
    """Tells Celery about a task that was revoked, reached its hard time limit or lost its process.

    Such a task cannot store its own result or send its signals. In plain Celery, the worker's
    main process does that.
    """
    attempt = _last_attempt(info)
    if info.reason == "cancelled":
        # Cancelling a waiting job also records a "stopped" attempt, but one without a duration.
        has_run = attempt.get("started") != attempt.get("ended")
        was_ended = attempt.get("outcome") in ("stopped", "crashed")  # the latter by signal="KILL"
        _report_revoked(task, request, terminated=has_run and was_ended)
        return

    if info.reason == "timed_out":
        requested_limit, _ = request.time_limits
        # Without a limit of the call or the task, the worker's --timeout has ended the attempt.
        elapsed = round((attempt["ended"] - attempt["started"]).total_seconds(), 1)
        limit = requested_limit or task.time_limit or elapsed
        cause = TimeLimitExceeded(limit)
        request.on_timeout(soft=False, timeout=limit)
    elif _has_succeeded(task, request):
        return
    else:
        cause = WorkerLostError(str(error or info.reason))
        if task.acks_late and task.reject_on_worker_lost:
            # on_failure() expects another attempt of such a task, and would store no result.
            task.backend.mark_as_failure(request.id, cause, **_backend_options(request))

    try:
        raise cause  # ExceptionInfo describes the exception that is being handled
    except Exception:
        request.on_failure(ExceptionInfo())


def _has_succeeded(task: Any, request: Any) -> bool:
    """A worker can be lost after a task's end, but before the store has learned of it."""
    has_backend = not isinstance(task.backend, DisabledBackend)
    return has_backend and bool(task.AsyncResult(request.id).successful())


def _report_revoked(task: Any, request: Any, terminated: bool) -> None:
    options = _backend_options(request)
    reason = "terminated" if terminated else "revoked"
    signum = termination_signal(request.app.queue, request.id) if terminated else None
    task.backend.mark_as_revoked(request.id, reason, **options)
    signals.task_revoked.send(
        task, request=options["request"], terminated=terminated, signum=signum, expired=False
    )


def _last_attempt(info: JobInfo) -> dict[str, Any]:
    return info.history[-1] if info.history else {}


def _backend_options(request: Any) -> dict[str, Any]:
    return {"request": Context(request.request_dict), "store_result": request.store_errors}
