# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-untyped-calls
"""Runs a Django task as a job, and sends the signals task_started and task_finished."""
from __future__ import annotations

import logging
from collections.abc import Callable
from contextvars import ContextVar
from functools import partial
from typing import TYPE_CHECKING, Any

from asgiref.sync import sync_to_async
from django.utils import timezone

from .._core import Job
from .._util.callbacks import is_loop_running
from .._util.tracing import sentry_scope
from ..errors import RecordedError
from ..records import Event, JobInfo
from ._api import SUCCESSFUL, normalize_json, send_robust, tasks
from ._context import TaskContext
from ._results import result_of_info, result_of_job, update
from ._worker_connections import with_own_connections

if TYPE_CHECKING:
    from .backend import Backend

_DJANGO_LOGGERS = ("django.tasks", "django_tasks")

# Django has no status for a cancelled task, and logs a failed one as an error, which mails ADMINS.
# That message is dropped while task_finished is sent for a cancelled task.
_is_cancelled = ContextVar("is_cancelled", default=False)
for _name in _DJANGO_LOGGERS:
    logging.getLogger(_name).addFilter(lambda record: not _is_cancelled.get())


class TaskRunner:
    """The handler and the `failed` callback of one Django task.

    Errors in signal receivers are only logged, because they must not repeat a finished task.
    """

    def __init__(
        self,
        task: Any,
        backend: Backend,
        worker_id: Callable[[], str],
        pending_results: dict[Job, Any],
    ) -> None:
        self.pending_results = pending_results  # shared with report_success()
        self.task = task
        self.alias = backend.alias
        self.sender = type(backend)
        # A reference to the Worker would form a cycle, which would keep its connections open.
        self.worker_id = worker_id

    def run(self, job: Job, payload: Any) -> Any:
        result, args = self._start(job, payload)
        return self._finish(job, result, self.task.func(*args, **result.kwargs))

    async def arun(self, job: Job, payload: Any) -> Any:
        result, args = await sync_to_async(self._start)(job, payload)
        return self._finish(job, result, await self.task.func(*args, **result.kwargs))

    def failed(self, info: JobInfo, error: BaseException | None) -> Any:
        """Sends task_finished for a dead job, even one that has crashed.

        On an event loop, returns an awaitable for that.
        """
        return _call_outside_loop(partial(self._report_failure, info, error))

    def _report_failure(self, info: JobInfo, error: BaseException | None) -> None:
        result = result_of_info(self.task, info, self.alias)
        error = RecordedError(info.reason) if error is None else error
        error.add_note(result.errors[-1].traceback if result.errors else "")
        with sentry_scope(info) as scope:
            if scope is not None:  # the worker has already reported this failure
                scope.add_event_processor(_drop_django_log_event)
            token = _is_cancelled.set(info.reason == "cancelled")
            # Django's receiver logs sys.exc_info(), so the error must be the current exception.
            try:
                raise error
            except RecordedError:
                send_robust("task_finished", self.sender, result)
            finally:
                _is_cancelled.reset(token)
                error.__traceback__ = None  # it refers to this frame, and so to the arguments

    def _start(self, job: Job, payload: Any) -> tuple[Any, list[Any]]:
        """Sends task_started. Returns the RUNNING TaskResult and the positional arguments."""
        now = timezone.now()
        result = update(
            result_of_job(self.task, job, payload, self.alias),
            status=tasks.TaskResultStatus.RUNNING,
            started_at=now,
            last_attempted_at=now,
            # Django takes the number of attempts from the length of this list. The workers of
            # earlier attempts are not known here, so empty strings stand in for them.
            worker_ids=[""] * (job.attempt - 1) + [self.worker_id()],
        )
        send_robust("task_started", self.sender, result)
        context = [TaskContext(task_result=result, job=job)] if self.task.takes_context else []
        return result, [*context, *result.args]

    def _finish(self, job: Job, result: Any, value: Any) -> Any:
        """Prepares the successful TaskResult, and returns the value to store as the job's result.

        A value that is not JSON fails the job instead.
        """
        try:
            value = normalize_json(value)
        except (TypeError, ValueError) as error:
            # A retry would repeat the task's work and fail in the same way. That work has
            # succeeded, so it is not undone.
            job.fail(error, undo=False)
            return None
        self.pending_results[job] = update(
            result,
            status=SUCCESSFUL,
            finished_at=timezone.now(),
            _return_value=value,
        )
        job.defer(lambda: self.pending_results.pop(job, None))  # when the attempt has ended
        return value


def report_success(sender: type, pending_results: dict[Job, Any], event: Event) -> Any:
    """Sends task_finished for a successful task. On an event loop, returns an awaitable for that.

    It waits for the event job.processed, because a task that has returned can still fail, for
    example by leaving a transaction open.
    """
    if event.job not in pending_results:
        return None
    send = partial(send_robust, "task_finished", sender, pending_results[event.job])
    return _call_outside_loop(send)


def _call_outside_loop(send: Callable[[], Any]) -> Any:
    """A signal's receiver may use the ORM, which refuses to run on an event loop."""
    return with_own_connections(sync_to_async(send))() if is_loop_running() else send()


def _drop_django_log_event(event: dict[str, Any], hint: Any) -> dict[str, Any] | None:
    return None if event.get("logger") in _DJANGO_LOGGERS else event
