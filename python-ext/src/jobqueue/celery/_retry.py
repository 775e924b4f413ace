# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Turns the message that Task.retry() publishes into the next attempt of the running job.

Celery retries a task by publishing a new message while the task is still running. Storing that as a
new job would split the task's history. The transport therefore gives it to TaskRun.revise(). When
the task has ended, retry_if_requested() returns the job to its queue with the new message.
"""
from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, cast

from celery import signals
from celery.exceptions import Retry

from .._core import Job
from ..records import JobInfo

current_run: ContextVar[TaskRun | None] = ContextVar("current_run", default=None)


class TaskRun:
    """One run of a task, with the headers of its message and the retry that it has asked for."""

    def __init__(self, job: Job, headers: dict[str, Any]) -> None:
        self.job, self.headers = job, headers
        # The Unix time at which the retry is due, 0 for at once, or None if there is no retry.
        self.retry_at: float | None = None
        self.has_last_write_failed = False  # to the result backend
        # The exception in whose `except` block the task called retry().
        self._handled_error: BaseException | None = None

    @contextmanager
    def as_current(self) -> Iterator[None]:
        token = current_run.set(self)
        try:
            yield
        finally:
            current_run.reset(token)

    def is_retry(self, headers: dict[str, Any]) -> bool:
        """Whether a message with these headers is a retry of the running task.

        The id is not enough, because replace() reuses it. Only retry() increases `retries`.
        """
        is_same_task = (headers["id"], headers["task"]) == (self.headers["id"], self.job.name)
        return is_same_task and (headers.get("retries") or 0) > (self.headers.get("retries") or 0)

    def revise(self, payload: dict[str, Any], options: dict[str, Any]) -> None:
        """Sets the payload and push options of the job's next attempt."""
        # This count lets _message.Message tell the retry's first delivery from a redelivery.
        # Runs that returned the job to its queue without an error are not counted in `attempt`.
        payload = {**payload, "earlier_runs": self.job.attempt + self.job.releases}
        self.job._revise((self.job.name, payload, options))
        self.retry_at = options["at"].timestamp() if "at" in options else 0
        self._handled_error = sys.exc_info()[1]

    def retry_if_requested(self, raised: Any) -> None:
        """Returns the job to its queue if the task has called retry(), even with throw=False.

        `raised` is the exception that ended the task. Any other value means that there was none.
        """
        if self.retry_at is None or self.job._has_outcome:
            return

        # The job's history gets the most specific error that is known.
        cause = raised.exc if isinstance(raised, Retry) else raised
        candidates = cause, self._handled_error, raised, Retry("the task called retry()")
        error = next(each for each in candidates if isinstance(each, BaseException))
        self.job.release(max(self.retry_at - time.time(), 0), error=error)


class LostRun(TaskRun):
    """A run whose job is already dead, while the failure hook tells Celery about it.

    With retry_on_worker_lost, Celery then publishes a retry. A dead job cannot be revised, so that
    message becomes a new job, which replaces the dead one.
    """

    def __init__(self, dead_job: JobInfo, headers: dict[str, Any]) -> None:
        super().__init__(cast(Job, dead_job), headers)  # only its id and name are read
        self.dead_job = dead_job


def _starts_here(task_id: str) -> bool:
    """Whether Celery's worker has accepted the task to run it in this process."""
    from celery.worker.state import requests  # few producers need Celery's worker modules

    return getattr(requests.get(task_id), "worker_pid", None) == os.getpid()


class ConsumedJobs:
    """The unfinished jobs that Celery's own worker has received, as in celery.contrib.testing.

    That worker acknowledges a message when its task starts, possibly in another thread. The job is
    completed only when the task has ended, because until then it may ask for a retry.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiting: dict[str, TaskRun] = {}  # received but not started, by task id
        self._running: set[Job] = set()
        self._acknowledged: set[Job] = set()  # the running jobs to complete when their task ends

    def add(self, job: Job, headers: dict[str, Any]) -> None:
        # Connecting at import would slow down each task of jobqueue's own worker.
        signals.task_prerun.connect(self._on_prerun, weak=False, dispatch_uid=__name__)
        signals.task_postrun.connect(self._on_postrun, weak=False, dispatch_uid=__name__)
        with self._lock:
            self._waiting[headers["id"]] = TaskRun(job, headers)

    def acknowledge(self, job: Job) -> None:
        """Completes the job, or leaves that to _on_postrun() if its task is still running."""
        with self._lock:
            # Since Celery 5.7, the acknowledgement can precede task_prerun.
            if any(run.job is job and _starts_here(id) for id, run in self._waiting.items()):
                self._acknowledged.add(job)
                return
            self._remove_from_waiting(job)
            if job in self._running:
                self._acknowledged.add(job)
            elif not job._has_outcome:
                job.done()

    def reject(self, job: Job, requeue: bool) -> None:
        with self._lock:
            self._remove_from_waiting(job)
            if not job._has_outcome:
                if requeue:
                    job.release()
                else:
                    job.fail("a consumer rejected the message", undo=False)

    def _remove_from_waiting(self, job: Job) -> None:
        self._waiting = {id: run for id, run in self._waiting.items() if run.job is not job}

    def _on_prerun(self, task_id: str, **details: Any) -> None:
        with self._lock:
            if run := self._waiting.pop(task_id, None):
                self._running.add(run.job)
                current_run.set(run)

    def _on_postrun(self, task_id: str, retval: Any, **details: Any) -> None:
        run = current_run.get()
        with self._lock:
            if run and run.job in self._running and run.headers["id"] == task_id:
                current_run.set(None)
                run.retry_if_requested(retval)
                is_acknowledged = run.job in self._acknowledged
                self._running.remove(run.job)
                self._acknowledged.discard(run.job)
                if is_acknowledged and not run.job._has_outcome:
                    run.job.done()


consumed_jobs = ConsumedJobs()
