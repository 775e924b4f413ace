# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Runs a job as a Celery task, in place of Celery's process pool.

CeleryWorker registers a TaskHandler for each task. For each job, it does this:

1. It builds Celery's Request from the message in the job's payload (see _message.py).
2. It skips a task that is revoked, has expired or must wait for its rate limit.
3. It calls trace_task(), Celery's "tracer". That runs the task with its hooks and signals, stores
   the result, and publishes a retry or the next tasks of a canvas.
4. It completes, retries or fails the job, according to what the tracer returned.

If the tracer does not finish, for example after a crash, or cannot store the result, the failure
hook reports the task's end.
"""
from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from typing import TYPE_CHECKING, Any

from billiard import einfo
from celery import signals, states
from celery.app import trace
from celery.app.task import Context
from celery.backends.base import DisabledBackend
from celery.exceptions import (
    BackendStoreError,
    NotRegistered,
    SoftTimeLimitExceeded,
    TimeLimitExceeded,
    WorkerLostError,
)
from celery.result import denied_join_result
from celery.worker.request import Request
from kombu.serialization import prepare_accept_content
from kombu.utils.imports import symbol_by_name

from .._core import Job
from .._util import debugger
from .._util.reporting import class_name, log, record_error
from ..errors import NotRetryable
from ..records import JobInfo
from ._backend import ResultNotStored, retry_writes, wait_for_backend
from ._call import HIDDEN, Call
from ._dead_budget import enforce_dead_budget
from ._events import TaskEventer, send_received
from ._interruption import Interrupted, interrupt, soft_limit
from ._masking import BackendMasking, mask_values
from ._message import Message, is_celery_task, read_envelope, was_retried_manually
from ._push import job_group
from ._retry import LostRun, TaskRun
from ._revocation import end_revocation, is_revoked, termination_signal
from ._settings import acks_on_timeout, starts_per_second

if TYPE_CHECKING:
    from ._worker import CeleryWorker


class TaskHandler:
    """The handler and the failure hook of one task."""

    def __init__(self, worker: CeleryWorker, task: Any) -> None:
        self.worker, self.app, self.task = worker, worker.app, task
        self.request_class = symbol_by_name(task.Request)
        self.accept = prepare_accept_content(self.app.conf.accept_content)
        self.has_rate_limit = bool(starts_per_second(task))

    def run(self, job: Job, payload: Any) -> None:
        """The job's handler. Returning completes the job, unless it was released or failed."""
        self._prepare_backend()
        request = self._build_request(job)
        if HIDDEN in request.request_dict:  # the caller hid the arguments with argsrepr
            mask_values(job, [request.args, request.kwargs])
        # An operator who retries a revoked task wants it to run. If the task was revoked again
        # after that retry, the job is cancelled and the revocation stays.
        if was_retried_manually(job) and not job.is_cancelled():
            end_revocation(self.app.queue, request.id)

        # The producer sets "rate_limited" if it has already put the job under the rate limit.
        if self.has_rate_limit and not payload["rate_limited"]:
            self._requeue_with_rate_limit(job, request)
        elif payload["id_was_known"] and is_revoked(self.app.queue, request.id):
            # revoke() normally cancels the task's job. But a later task of a chain, for example,
            # has a known id before it has a job, and revoke() could then only record that id.
            # cancel() only marks a running job. The release ends it as cancelled.
            self.app.queue.cancel(job.id)
            job.release()
        elif request.expires and request.maybe_expire():
            _announce_if_delayed(request)
            request.revoked()  # stores and announces the revocation
            job.log(f"The task did not run. It expired at {request.expires}.")
        else:
            self._execute(job, request)

    def _execute(self, job: Job, request: Any) -> None:
        """Runs the task, calls the Request's hooks as Celery does, and sets the job's outcome."""
        # Celery calls this when the task raises Reject.
        request.on_reject = lambda logger, errors, requeue: job.release() if requeue else None
        signals.task_received.send(sender=self.worker, request=request)
        send_received(request)
        request.on_accepted(os.getpid(), time.monotonic())

        run = TaskRun(job, request.request_dict)
        with (
            run.as_current(),  # records a call of retry()
            BackendMasking(job, self.task.backend),  # keeps secrets out of the stored error
        ):
            try:
                result, failure, runtime, result_text = self._trace(job, request)
            except asyncio.CancelledError as error:
                # The tracer lets this through, so it ends a process of Celery's pool.
                raise SystemExit(repr(error)) from error

        # The tracer calls an error "internal" if it was raised outside the task's body.
        has_internal_error = failure and failure.state == states.FAILURE and result.internal
        if has_internal_error and run.has_last_write_failed and run.retry_at is None:
            # This only ends the request. The failure hook calls an override, and sends the event.
            Request.on_failure(request, result, send_failed_event=False, return_ok=True)
            _fail_without_result(job, request, failure.retval)
            return

        # billiard 4 wraps the exception, and Celery's pool unwraps it by pickling the result.
        if failure and isinstance(result.exception, getattr(einfo, "ExceptionWithTraceback", ())):
            result.exception = result.exception.exc

        # Despite its name, Celery's pool also calls on_success() for a task that has raised.
        has_failed = 1 if failure else 0
        error_or_text = result if failure else result_text
        request.on_success((has_failed, error_or_text, runtime))
        if failure or run.retry_at is not None:
            self._set_outcome(run, request, failure)
        elif self.worker._core.received_interrupt()[0] and self.worker.shutdown.is_cold():
            job.delete()  # the task has succeeded despite a shutdown, and must not run again

    def _requeue_with_rate_limit(self, job: Job, request: Any) -> None:
        """Returns the job to its queue, in the group of jobs to which the rate_limit applies.

        A producer normally sets that group, but cannot if it knows the task only by name. Nor does
        it know the parameters' names then, so "$arguments" is corrected too: {"0": 7} becomes
        {"invoice": 7}.
        """
        arguments = Call(self.task, request.args, request.kwargs).arguments(read_envelope(job))
        payload = {**job.payload, "$arguments": arguments, "rate_limited": True}
        group = job_group(request.request_dict, rate_limited=True)
        job.log("The task did not run. It waits for its rate_limit.")
        job._throttle(0, False)  # the release does not count as an attempt
        job._revise((job.name, payload, {"group": group}))
        job.release()

    def _set_outcome(self, run: TaskRun, request: Any, failure: Any) -> None:
        """Retries or fails the job of a task that has raised an exception or called retry().

        `failure` is the tracer's TraceInfo, whose `retval` is the exception. A job that is neither
        released nor failed here completes.
        """
        job = run.job
        if job._has_outcome:  # for example, on_reject has released the job
            return

        was_interrupted, _ = self.worker._core.received_interrupt()
        if was_interrupted and job.is_cancelled():
            return  # a terminated task counts as revoked, whatever it raised
        if not failure or failure.state == states.IGNORED:
            # The task returned or raised Ignore, but may have called retry(throw=False) first.
            run.retry_if_requested(raised=None)
            return

        raised = failure.retval
        is_retry = failure.state == states.RETRY
        cause = raised.exc if is_retry else raised  # the argument of retry(exc=...)
        is_retry_after_error = is_retry and isinstance(cause, BaseException)
        if isinstance(cause, SoftTimeLimitExceeded):
            job._mark_timed_out()

        if run.retry_at is not None:
            # retry() in the same queue: the job is released, and runs again at retry_at.
            run.retry_if_requested(raised)
        elif not is_retry and self.task.throws and isinstance(cause, self.task.throws):
            job.log(f"The task raised {type(cause).__name__}, which it lists in throws.")
        elif not is_retry:
            job.fail(cause, undo=False)
            if isinstance(cause, SoftTimeLimitExceeded):  # no failure hook will run
                enforce_dead_budget(self.app, job.queue)
        elif is_retry_after_error:
            # retry() in another queue has published a new job. This one completes, but metrics
            # count its error.
            record_error(job, cause)

    def _prepare_backend(self) -> None:
        """Each thread has its own backend. A test that runs single tasks should not wait for it."""
        if self.worker._node:
            retry_writes(self.task.backend)

    def _build_request(self, job: Job | JobInfo) -> Any:
        try:
            message = Message(job, self.task, accept=self.accept)
            _args, _kwargs, canvas = message.payload
        except Exception as error:
            raise NotRetryable(f"cannot read the payload as a Celery message: {error!r}") from error
        dispatcher = self.worker.event_dispatcher
        eventer = TaskEventer(dispatcher, job) if dispatcher.sends_task_events() else None
        request = self.request_class(
            message, app=self.app, task=self.task, hostname=self.worker.hostname, eventer=eventer
        )
        request.request_dict.update(canvas or {}, is_eager=False)
        return request

    def _trace(self, job: Job, request: Any) -> Any:
        """Runs the task in Celery's tracer, with its time limits.

        Returns the result, the TraceInfo of a failure, the run time and the result as text.
        """
        core = self.worker._core
        _hard, soft = request.time_limits
        seconds = soft or self.task.soft_time_limit or self.worker.soft_time_limit
        # Celery's solo pool has no time limits. They do apply if --processes has added children.
        is_solo = self.worker.pool_cls == "solo" and not self.worker._is_child
        if is_solo or debugger.disables_timeouts:
            seconds = None
            core.remove_timeout()
        limit = soft_limit(self.worker, request, seconds) if seconds else nullcontext()

        call = self.task, request.id, request.args, request.kwargs, request.request_dict
        core.set_cancel_callback(lambda: interrupt(self.worker, job, request.id))
        try:
            with denied_join_result(), limit:
                return trace.trace_task(*call, app=self.app, hostname=request.hostname)
        except Interrupted as exit:
            # interrupt() raised this in place of the worker's JobTimeout or JobStop. The task can
            # no longer catch that exception, so raise it now.
            _, timeout_or_stop = core.received_interrupt()
            error = timeout_or_stop or exit
            raise error.with_traceback(exit.__traceback__) from None
        finally:
            core.set_cancel_callback(None)

    def failed(self, info: JobInfo, error: BaseException | None) -> None:
        enforce_dead_budget(self.app, info.queue)
        if info.reason == "unknown_name":
            self._report_unknown(info)
        elif not _is_already_reported(info):
            self._prepare_backend()
            _report_failure(self.task, self._build_request(info), info, error)

    def _report_unknown(self, info: JobInfo) -> None:
        """Fails a task that no worker has known. Any task's hook can get it (rule D11)."""
        if not is_celery_task(info):  # it may also have been deleted
            return
        request = Context(read_envelope(info)["headers"])
        with suppress(Exception):  # not in accept_content, or a pickled class is missing too
            _args, _kwargs, canvas = Message(info, accept=self.accept).payload
            # Those who wait for these must get an answer too. Celery calls no errback here.
            request.chord, request.chain = canvas["chord"], canvas["chain"]
        if self.worker._node:
            retry_writes(self.app.backend)
        error = NotRegistered(info.name)
        self.app.backend.mark_as_failure(request.id, error, request=request)
        if (dispatcher := self.worker.event_dispatcher).sends_task_events():
            dispatcher.send(
                "task-failed", uuid=request.id, exception=f"NotRegistered({info.name!r})"
            )


# ---- reporting a task that could not finish ----------------------------------------------------


def _fail_without_result(job: Job, request: Any, cause: BaseException) -> None:
    message = f"cannot store the result: {class_name(type(cause))}: {cause}"
    log.error("Task %s[%s]: %s", request.name, request.id, message)
    job.fail(ResultNotStored(message), undo=False)


def _lacks_result(info: JobInfo) -> bool:
    return _last_attempt(info).get("class") == class_name(ResultNotStored)


def _is_already_reported(info: JobInfo) -> bool:
    """Whether the tracer has stored the task's failure, which leaves nothing to tell Celery."""
    if _lacks_result(info):
        return False
    if info.reason == "cancelled":
        # A task that is revoked while it runs may still fail by itself.
        return _last_attempt(info).get("outcome") == "failed"
    return info.reason in ("failed_by_handler", "not_retryable")


def _report_failure(task: Any, request: Any, info: JobInfo, error: BaseException | None) -> None:
    """Tells Celery about a task that was revoked, timed out, or lost its process or its result.

    Such a task cannot store its own result or send its signals. In plain Celery, the worker's
    main process does that.
    """
    attempt = _last_attempt(info)
    if info.reason == "cancelled":
        # Cancelling a waiting job also records a "stopped" attempt, but one without a duration.
        has_run = attempt.get("started") != attempt.get("ended")
        was_ended = attempt.get("outcome") in ("stopped", "crashed")  # the latter by signal="KILL"
        if not has_run:
            _announce_if_delayed(request)
        _report_revoked(task, request, terminated=has_run and was_ended)
        return

    if _lacks_result(info):
        cause = BackendStoreError(attempt.get("message"), state=states.FAILURE, task_id=request.id)
    elif info.reason == "timed_out":
        requested_limit, _ = request.time_limits
        # Without a limit of the call or the task, the worker's --timeout has ended the attempt.
        elapsed = round((attempt["ended"] - attempt["started"]).total_seconds(), 1)
        limit = requested_limit or task.time_limit or elapsed
        cause = TimeLimitExceeded(limit)
    elif _has_succeeded(task, request):
        return
    else:
        cause = WorkerLostError(str(error or info.reason))

    requeues: list[bool] = []
    request.on_reject = lambda logger, errors, requeue: requeues.append(requeue)
    with LostRun(info, request.request_dict).as_current(), _acknowledging_timeouts(task):
        try:
            raise cause  # ExceptionInfo describes the exception that is being handled
        except Exception:
            exception_info = einfo.ExceptionInfo()
            request.on_failure(exception_info)  # with retry_on_worker_lost, it publishes a retry
        if info.reason == "timed_out":  # in the order of Celery's pool
            request.on_timeout(soft=False, timeout=limit)
    if any(requeues):  # Celery has announced another attempt, but this was the last
        if info.reason != "timed_out":  # otherwise on_timeout() has stored the result
            task.backend.mark_as_failure(request.id, cause, **_backend_options(request))
        request.send_event("task-failed", exception=repr(cause), traceback=exception_info.traceback)


@contextmanager
def _acknowledging_timeouts(task: Any) -> Iterator[None]:
    """Makes Celery report a time limit as final, because a dead job is not delivered again.

    What it reports for a task that it would deliver again differs between the versions from 5.7 on.
    """
    previous = acks_on_timeout(task)
    task.acks_on_timeout = True
    try:
        yield
    finally:
        task.acks_on_timeout = previous


def _has_succeeded(task: Any, request: Any) -> bool:
    """A worker can be lost after a task's end, but before the store has learned of it."""
    has_backend = not isinstance(task.backend, DisabledBackend)
    is_successful = task.AsyncResult(request.id).successful
    return has_backend and bool(wait_for_backend(task.backend, is_successful))


def _announce_if_delayed(request: Any) -> None:
    """For a task that will not run. Celery's worker would have received it before it was due."""
    if request.eta:
        send_received(request)


def _report_revoked(task: Any, request: Any, terminated: bool) -> None:
    options = _backend_options(request)
    reason = "terminated" if terminated else "revoked"
    signum = termination_signal(request.app.queue, request.id) if terminated else None
    task.backend.mark_as_revoked(request.id, reason, **options)
    request.send_event("task-revoked", terminated=terminated, signum=signum, expired=False)
    signals.task_revoked.send(
        task, request=options["request"], terminated=terminated, signum=signum, expired=False
    )


def _last_attempt(info: JobInfo) -> dict[str, Any]:
    return info.history[-1] if info.history else {}


def _backend_options(request: Any) -> dict[str, Any]:
    return {"request": Context(request.request_dict), "store_result": request.store_errors}
