# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import, no-any-return", allow-untyped-calls
"""Provides `context.job` under Django's ImmediateBackend, which runs a task during enqueue().

That backend stores nothing, so ImmediateJob imitates the steps:

- A step or a child job runs at once, and is not retried.
- A sleep returns at once, and a wait for a signal times out.
- A failed step runs its undo. If the task does not catch the failure, the undos of the earlier
  steps run too, newest first.
"""
from __future__ import annotations

import itertools
import sys
import traceback
import uuid
from contextvars import Token
from typing import Any, NamedTuple

from asgiref.sync import async_to_sync, sync_to_async
from django.utils.module_loading import import_string

from .._core import decode, encode
from .._current_job import JobRun, current_run
from .._steps.outcome import Outcome
from .._steps.run import Run
from .._steps.step import Step
from .._util.callbacks import await_result, is_awaitable
from .._util.exceptions import Description, deliberate_failure, effects
from .._util.reporting import class_name, describe_error, log_exception
from ..errors import UndoFailed
from ..steps import StepMethods
from ..tasks import TaskMessage
from ._api import normalize_json, packages, tasks
from ._discovery import declared
from ._results import new_result, update

IMMEDIATE_BACKENDS = tuple(package.backends.immediate.ImmediateBackend for package in packages)

_running_jobs: dict[str, ImmediateJob] = {}  # by the id of the task's result


def job_of(context: Any) -> ImmediateJob:
    """Implements context.job: returns the task's ImmediateJob, which it creates if necessary."""
    result = context.task_result
    if not isinstance(result.task.get_backend(), IMMEDIATE_BACKENDS):
        raise AttributeError(f'the task backend "{result.backend}" does not provide context.job')
    return _running_jobs.setdefault(result.id, ImmediateJob(result.id, result.backend))


def _start_task(sender: object, task_result: Any, **kwargs: Any) -> None:
    # db_worker sends its backend instead of the backend's class.
    if isinstance(sender, type) and issubclass(sender, IMMEDIATE_BACKENDS):
        ImmediateJob(task_result.id, task_result.backend)._begin()


def _finish_task(task_result: Any, **kwargs: Any) -> None:
    """Discards a finished task's job, after running its undos if the task has given up."""
    job: Any = _running_jobs.get(task_result.id)
    if job is None:
        return
    # Django sends task_finished while it handles the exception, which its own receiver logs.
    raised = sys.exc_info()[1] if task_result.errors else None
    try:
        if raised is not None and deliberate_failure(job, raised) is not None:
            job._run_undos()
    except UndoFailed as error:
        log_exception(f'the task "{task_result.task.module_path}"', error)
        text = "".join(traceback.format_exception(error))
        task_result.errors.append(
            tasks.base.TaskError(exception_class_path=class_name(UndoFailed), traceback=text)
        )
    finally:
        job._end()


for _package in packages:
    _package.signals.task_started.connect(_start_task)
    _package.signals.task_finished.connect(_finish_task)


def _done_with(value: Any) -> Outcome:
    """The value is encoded and decoded, so that the task gets the same types as in a worker."""
    return Outcome("done", value=decode(encode(value)))


class _PendingUndo(NamedTuple):
    step: Step[Any]
    outcome: Outcome  # gives the undo the step's idempotency key and result


class ImmediateJob(StepMethods):
    """Has the id and the step methods of a Job.

    StepMethods calls the private methods below, which a real Job implements in C. They ignore
    the parameters that only matter to a store, such as options for retries.
    """

    attempt = 1
    _has_outcome = False

    def __init__(self, id: str, alias: str) -> None:
        self.id = id
        self._alias = alias  # the backend's name in settings.TASKS
        self._run = Run()
        # Blocking calls of an async task must use the thread that has Django's transaction.
        self._run.in_thread = lambda call: sync_to_async(call)()
        self._handles = itertools.count()
        self._undos: dict[int, _PendingUndo] = {}  # by handle, oldest first
        self._is_undoing = False
        self._job_run = JobRun()
        self._token: Token[Any] | None = None

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(
            f'"{name}" is not available on the immediate task backend; in a test, use '
            "jobqueue.django.testing.job_tester() and its run_immediately()"
        )

    def _begin(self: Any) -> None:
        """Makes this the current job until _end(). The caller may itself be a job."""
        _running_jobs[self.id] = self._job_run.job = self
        self._token = current_run.set(self._job_run)

    def _end(self) -> None:
        del _running_jobs[self.id]
        self._job_run.job = None
        if self._token:
            current_run.reset(self._token)

    def _step_begin(self, name: str, options: Any, undoable: Step[Any] | None) -> Outcome:
        """`undoable` is the step if it has an undo, and otherwise None."""
        begun = Outcome("running", handle=next(self._handles), key=str(uuid.uuid4()))
        if undoable:
            # Prepare the Outcome with which a worker would tell the step to run its undo.
            self._undos[begun.handle] = _PendingUndo(undoable, begun._replace(state="undo"))
        return begun

    def _save_result_for_undo(self, handle: int, result: Any) -> None:
        if handle in self._undos:
            step, outcome = self._undos[handle]
            with_result = outcome._replace(has_result=True, result=result)
            self._undos[handle] = _PendingUndo(step, with_result)

    def _step_done(self, handle: int, value: Any) -> Outcome:
        # The undo gets its own copy of the value, because the task may change the returned one.
        self._save_result_for_undo(handle, _done_with(value).value)
        return _done_with(value)

    def _step_checkpoint(self, handle: int, value: Any) -> Outcome:
        return _done_with(value)

    def _is_preview_due(self) -> bool:
        return False  # nobody could read it

    def _step_done_without_result(self, handle: int, reason: bytes) -> Outcome:
        return Outcome("done", error_message=reason.decode())

    def _step_failed(self, handle: int, error: Description, code: Any, options: Any) -> Any:
        """`code` is the exception's code or errno. A failed Outcome carries it as its value."""
        if handle in self._undos:  # whether or not the task catches the failure
            self._run_undo(self._undos.pop(handle))
        error_class, message, location, trace = (text.decode() for text in error.texts)
        failure = Outcome(
            "failed",
            handle=handle,
            has_value=True,
            value=code,
            error_class=error_class,
            error_message=message,
            error_location=location,
            error_trace=trace,
        )
        return failure, False  # it is not retried

    def _sleep(self, name: str, seconds: Any) -> Outcome:
        return Outcome("done")

    def _wait_for(self, names: Any, timeout: Any) -> Any:
        """Returns the outcome, and the index of the received signal, which a timeout ignores."""
        return Outcome("timed_out"), 0

    def _commit(self) -> Outcome:
        self._undos.clear()
        return Outcome("done")

    def _run_undos(self) -> None:
        """Runs the pending undos, newest first. Raises UndoFailed at the first one that fails."""
        self._is_undoing = True
        while self._undos:
            _, newest = self._undos.popitem()
            self._run_undo(newest)

    def _run_undo(self, pending: _PendingUndo) -> None:
        step = pending.step
        try:
            # For an outcome in the state "undo", _running() yields the step's undo function.
            with step._running(pending.outcome) as undo:
                if is_awaitable(value := undo(step)):
                    async_to_sync(await_result)(value)
        except Exception as error:
            self._undos.clear()
            raise UndoFailed(f'the undo of the step "{step.name}" failed: {error}') from error

    def is_undoing(self) -> bool:
        return self._is_undoing

    def is_suspended(self) -> bool:
        return False

    is_cancelled = is_stopping = is_suspended

    def progress(self, percent: float = 0, note: str | None = None) -> None:
        """Does nothing, because there is no worker to report to."""

    def report_cost(self, cost: float | str | None, *, group_only: bool = False) -> None:
        """Does nothing, because no quota was charged."""

    def log(self, message: str) -> None:
        """Does nothing, because no attempt is stored."""

    raise_if_interrupted = extend = keep_alive = progress  # these do nothing either

    def _call(
        self,
        name: str,
        messages: Any,
        keys: bytes,
        labels: bytes,
        within: Any,
        options: Any,
        undoable: Any,
    ) -> Any:
        """Implements job.call() and call_all(). Each of `messages` describes one child job.

        Returns the outcome of the whole call, which is the first failure if there is one, and the
        outcome of each child.
        """
        children = [self._run_child(message) for message in messages]
        if any(child.state == "done" for child in children):
            # The call counts as one step, which needs its undo if any child has succeeded.
            begun = self._step_begin(name, options, undoable)
            self._save_result_for_undo(begun.handle, children)
        failures = (child for child in children if child.state == "failed")
        return next(failures, Outcome("done")), children

    def _run_child(self, message: Any) -> Outcome:
        child: Any = ImmediateJob(str(uuid.uuid4()), self._alias)
        try:
            return _done_with(child._run_task(message))
        except Exception as error:
            # As in a worker, a child's error_class is the reason why the child job is dead.
            reason = "attempts_exhausted" if effects(child, error).is_retryable else "not_retryable"
            class_and_message = describe_error(error)[:2]
            text = ": ".join(class_and_message)
            return Outcome("failed", error_class=reason, error_message=text, child_id=child.id)

    def _run_task(self: Any, message: Any) -> Any:
        """Runs a task as this job and returns its result. If it gives up, its undos run."""
        self._begin()
        try:
            return self._call_task(message)
        except Exception as error:
            if deliberate_failure(self, error) is not None:
                self._run_undos()
            raise
        finally:
            self._end()

    def _call_task(self: Any, message: Any) -> Any:
        """Calls the task of (name, payload, ...): a @jobqueue.task, or else a Django task."""
        name, payload = message[:2]
        payload = decode(encode(payload)) or {}
        if isinstance(message, TaskMessage):
            value = message.task.run(self, payload)
            value = async_to_sync(await_result)(value) if is_awaitable(value) else value
            return message.task._arguments.encode_result(value)
        return self._call_django_task(name, payload)

    def _call_django_task(self, name: str, payload: Any) -> Any:
        # After `later = task(function)`, importing the name would give the function.
        task = (declared.get(name) or import_string(name)).using(backend=self._alias)
        args, kwargs = payload.get("args", []), payload.get("kwargs", {})
        if task.takes_context:
            # Django takes context.attempt from the length of worker_ids.
            result = update(new_result(task, self.id, args, kwargs, self._alias), worker_ids=[""])
            args = [tasks.TaskContext(task_result=result), *args]
        return normalize_json(task.call(*args, **kwargs))
