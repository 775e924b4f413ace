# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Runs the job of a task through Celery's Request and tracer, as Celery's pool does.

The tracer calls the task, its hooks and the signals, stores the result, and publishes retries and
the rest of a canvas. A task that did not reach the tracer's end is reported by the failure hook.
"""
from __future__ import annotations

import inspect
import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, Any, NoReturn

from billiard.einfo import ExceptionInfo
from celery import signals, states
from celery.app import trace
from celery.app.task import Context
from celery.exceptions import SoftTimeLimitExceeded, TimeLimitExceeded, WorkerLostError
from celery.result import denied_join_result
from kombu.serialization import prepare_accept_content
from kombu.utils.imports import symbol_by_name

from .._core import Job
from .._hidden_arguments import mask_values
from .._reporting import log, record_error
from ..errors import NotRetryable
from ..records import JobInfo
from ._call import HIDDEN, Call
from ._inheritance import Parent
from ._masking import BackendMasking
from ._retry import TaskRun
from ._revocation import end_revocation, is_revoked, termination_signal
from ._settings import starts_per_second
from ._transport import Message, job_group, read_envelope, was_dead

if TYPE_CHECKING:
    from ._worker import CeleryWorker


class _Interrupted(SystemExit):
    """Ends a task at a hard time limit or termination. Celery's pool also raises SystemExit."""


def _raise_soft_limit(number: int, frame: Any) -> NoReturn:
    raise SoftTimeLimitExceeded


@contextmanager
def _soft_limit(request: Any, seconds: float) -> Iterator[None]:
    """Unlike a job's timeout, a soft limit lets the task catch the exception and succeed."""
    previous = signal.signal(signal.SIGALRM, _raise_soft_limit)
    deadline = time.monotonic() + float(seconds)
    signal.setitimer(signal.ITIMER_REAL, float(seconds))
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)
        if time.monotonic() >= deadline:
            request.on_timeout(soft=True, timeout=seconds)


class TaskHandler:
    """The handler and the failure hook of one task."""

    def __init__(self, worker: CeleryWorker, task: Any) -> None:
        self.worker, self.app, self.task = worker, worker.app, task
        self.request_class = symbol_by_name(task.Request)
        self.accept = prepare_accept_content(self.app.conf.accept_content)
        self.has_rate_limit = bool(starts_per_second(task))

    def run(self, job: Job, payload: Any) -> None:
        request = self._request(job)
        if HIDDEN in request.request_dict:
            mask_values(job, [request.args, request.kwargs])
        if was_dead(job) and not job.is_cancelled():  # a revocation after the retry cancels the job
            end_revocation(self.app.queue, request.id)
        if self.has_rate_limit and not payload["rate_limited"]:  # the producer lacks the task
            return self._apply_rate_limit(job, request)
        if payload["id_was_known"] and is_revoked(self.app.queue, request.id):
            self.app.queue.cancel(job.id)
            return job.release()
        if request.expires and request.revoked():
            return job.fail(f"the task expired at {request.expires}", undo=False)
        request.on_reject = lambda logger, errors, requeue: job.release() if requeue else None
        signals.task_received.send(sender=self.worker, request=request)
        request.on_accepted(os.getpid(), time.monotonic())
        run = TaskRun(job, request.request_dict)
        with Parent(request, job).as_current(), run.as_current():
            with BackendMasking(job, self.task.backend):
                result, failure, runtime, text = self._trace(job, request)
        request.on_success((1, result, runtime) if failure else (0, text, runtime))
        if failure or run.retry_at is not None:
            self._set_outcome(run, request, failure)

    def _apply_rate_limit(self, job: Job, request: Any) -> None:
        """Moves the job into the group that enforces the limit. This counts as no attempt."""
        arguments = Call(self.task, request.args, request.kwargs).arguments(read_envelope(job))
        payload = {**job.payload, "$arguments": arguments, "rate_limited": True}
        group = job_group(request.request_dict, rate_limited=True)
        job.log("The task did not run. It waits for its rate_limit.")
        job._throttle(0)
        job._revise((job.name, payload, {"group": group}))
        job.release()

    def _set_outcome(self, run: TaskRun, request: Any, failure: Any) -> None:
        """`failure` is the tracer's TraceInfo, or None if the task returned after a retry()."""
        job = run.job
        if job._outcome is not None:
            return
        if self.worker._core.received_interrupt()[0] and job.is_cancelled():
            return  # a terminated task counts as revoked, whatever it raised
        if not failure or failure.state == states.IGNORED:
            return run.end(None)
        error = failure.retval.exc if failure.state == states.RETRY else failure.retval
        if isinstance(error, SoftTimeLimitExceeded):
            job._mark_timed_out()
        if failure.state == states.RETRY and isinstance(error, BaseException):
            log.warning("Task %s[%s]: %s", request.name, request.id, str(failure.retval))
        if run.retry_at is not None:
            run.end(failure.retval)
        elif failure.state != states.RETRY:
            job.fail(error, undo=False)
        elif isinstance(error, BaseException):
            record_error(job, error)  # the retry is in another queue; the metrics count a failure

    def _request(self, job: Job | JobInfo) -> Any:
        try:
            message = Message(job, self.task, accept=self.accept)
            canvas = message.payload[2]
        except Exception as error:
            raise NotRetryable(f"cannot read the payload as a Celery message: {error!r}") from error
        request = self.request_class(
            message, app=self.app, task=self.task, hostname=self.worker.hostname
        )
        request.request_dict.update(canvas or {}, is_eager=False)
        return request

    def _trace(self, job: Job, request: Any) -> Any:
        """Returns the result, the TraceInfo of a failure, the run time and the result as text."""
        core = self.worker._core
        seconds = request.time_limits[1] or self.task.soft_time_limit or self.worker.soft_time_limit
        if self.worker.pool_cls == "solo" and not self.worker._is_child:
            seconds = None  # Celery's solo pool has no time limits
            core.remove_timeout()
        call = self.task, request.id, request.args, request.kwargs, request.request_dict
        core.set_cancel_callback(lambda: self._interrupt(job, request))
        try:
            with denied_join_result(), _soft_limit(request, seconds) if seconds else nullcontext():
                return trace.trace_task(*call, app=self.app, hostname=request.hostname)
        except _Interrupted as exit:
            error = core.received_interrupt()[1] or exit
            raise error.with_traceback(exit.__traceback__) from None
        finally:
            core.set_cancel_callback(None)

    def _interrupt(self, job: Job, request: Any) -> None:
        """Replaces JobTimeout and JobStop, which the task would catch as any other Exception.

        A termination has the effect that its Unix signal has in a child of Celery's pool.
        """
        if job.is_cancelled():
            number = termination_signal(self.app.queue, request.id)
            if handler := self.worker.task_signal_handler(number):
                handler(number, inspect.currentframe())
                return
            if number == signal.SIGUSR1:
                raise SoftTimeLimitExceeded
        raise _Interrupted

    def failed(self, info: JobInfo, error: BaseException | None) -> None:
        """Reports a task that was revoked, reached its hard time limit or lost its process."""
        last = info.history[-1] if info.history else {}
        is_cancelled = info.reason == "cancelled"
        if info.reason in ("failed_by_handler", "not_retryable") or (
            is_cancelled and last.get("outcome") == "failed"
        ):
            return
        with Parent(request := self._request(info), info).as_current():  # for its error callbacks
            self._report_failure(request, info, last, error)

    def _report_failure(
        self, request: Any, info: JobInfo, last: dict[str, Any], error: BaseException | None
    ) -> None:
        task = self.task
        if info.reason == "cancelled":
            has_run = last.get("started") != last.get("ended")
            return self._report_revoked(
                request, terminated=has_run and last["outcome"] == "stopped"
            )
        cause = WorkerLostError(str(error or info.reason))
        if info.reason == "timed_out":
            elapsed = round((last["ended"] - last["started"]).total_seconds(), 1)  # for --timeout
            cause = TimeLimitExceeded(limit := request.time_limits[0] or task.time_limit or elapsed)
            request.on_timeout(soft=False, timeout=limit)
        elif task.acks_late and task.reject_on_worker_lost:  # on_failure() expects another attempt
            task.backend.mark_as_failure(request.id, cause, **_backend_options(request))
        try:
            raise cause
        except Exception:
            request.on_failure(ExceptionInfo())

    def _report_revoked(self, request: Any, terminated: bool) -> None:
        options = _backend_options(request)
        reason = "terminated" if terminated else "revoked"
        signum = termination_signal(self.app.queue, request.id) if terminated else None
        self.task.backend.mark_as_revoked(request.id, reason, **options)
        signals.task_revoked.send(
            self.task,
            request=options["request"],
            terminated=terminated,
            signum=signum,
            expired=False,
        )


def _backend_options(request: Any) -> dict[str, Any]:
    return {"request": Context(request.request_dict), "store_result": request.store_errors}
