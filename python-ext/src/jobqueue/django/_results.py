# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Converts between Django's tasks and results and jobqueue's jobs.

A job's name is the task's module_path. Its payload is a map whose keys are all optional:

    args, kwargs  the arguments of the call
    priority      Django's priority, from -100 to 100
    run_after     the earliest time to run
    $arguments    a copy of the arguments by name, which operators see and search
    $edits        the arguments that an operator has changed, which override args and kwargs
"""
from __future__ import annotations

import re
from bisect import bisect_right
from dataclasses import fields
from datetime import UTC, datetime, timedelta
from typing import Any

from django.conf import settings

from .._arguments.named import apply_edits, named_arguments, positional_names, sensitive_strings
from ..errors import PayloadError
from ..queue import Queue
from ..records import JobInfo, State
from ..tasks import _mismatch
from ._api import SUCCESSFUL, tasks

# Maps Django's priorities (-100 to 100) to jobqueue's (0 to 9). Each entry is the lowest Django
# priority that becomes 1, 2, ... 9. Values near zero are the most common, so their ranges are the
# narrowest.
_PRIORITY_STEPS = (-49, -9, -4, 0, 1, 5, 10, 50, 100)
# The key under which enqueue() saves its time in the job's context.
ENQUEUED_MS = "django.enqueued_ms"
_PAYLOAD_KEYS = {"$arguments", "$edits", "args", "kwargs", "priority", "run_after"}
_STATUSES = {
    State.READY: "READY",
    State.DELAYED: "READY",
    State.BLOCKED: "READY",
    State.RESERVED: "RUNNING",
    State.DONE: SUCCESSFUL,
    State.DEAD: "FAILED",
}


def _parameter_names(task: Any) -> tuple[str, ...]:
    return positional_names(task.func, 1 if task.takes_context else 0)


def message_of(result: Any) -> tuple[str, dict[str, Any], dict[str, Any]]:
    """Returns the name, payload and push options of the job for a new TaskResult."""
    task = result.task
    run_after = task.run_after and task.run_after.astimezone(UTC)  # naive without USE_TZ
    payload = {
        "$arguments": named_arguments(_parameter_names(task), result.args, result.kwargs),
        "$edits": {},
        "args": result.args,
        "kwargs": result.kwargs,
        "priority": task.priority,
        "run_after": run_after,
    }
    options = {
        "queue": task.queue_name,
        "priority": bisect_right(_PRIORITY_STEPS, task.priority),
    }
    if run_after:
        options["at"] = run_after
    return task.module_path, payload, options


def add_sensitive_strings(result: Any, payload: dict[str, Any], sensitive: Any) -> None:
    """Completes the payload of message_of() for a job with the option `sensitive`."""
    names = sensitive.split(",") if isinstance(sensitive, str) else sensitive
    payload["$arguments"] |= sensitive_strings(
        _parameter_names(result.task), result.args, result.kwargs, map(str.strip, names)
    )


_BaseResult: Any = tasks.TaskResult


class TaskResult(_BaseResult):
    """Unlike Django's class, which has slots, this allows weak references."""


def new_result(task: Any, id: str, args: Any, kwargs: Any, alias: str) -> Any:
    """Returns a READY TaskResult. Raises TypeError or ValueError if an argument is not JSON."""
    extra: dict[str, Any] = {"metadata": {}} if hasattr(tasks.TaskContext, "metadata") else {}
    return TaskResult(
        task=task,
        id=id,
        status=tasks.TaskResultStatus.READY,
        enqueued_at=None,
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=args,
        kwargs=kwargs,
        backend=alias,
        errors=[],
        worker_ids=[],
        **extra,  # django-tasks 0.11
    )


def update(frozen: Any, **values: Any) -> Any:
    """Sets fields of a frozen dataclass, as Django's own backends do, and returns it."""
    for name, value in values.items():
        object.__setattr__(frozen, name, value)
    return frozen


def _copy_of(task: Any) -> Any:
    """Since Django 6.1, copy() validates the task, and imports it from its function's path."""
    values = {field.name: getattr(task, field.name) for field in fields(task)}
    return update(object.__new__(type(task)), **values)


def _arguments_in(task: Any, payload: Any) -> tuple[Any, Any]:
    """Returns args and kwargs with an operator's edits applied, or raises PayloadError."""
    args: Any = payload.get("args", []) if isinstance(payload, dict) else None
    kwargs: Any = payload.get("kwargs", {}) if isinstance(payload, dict) else None
    if not isinstance(args, list) or not isinstance(kwargs, dict):
        raise _mismatch('a Django task requires a map with a list "args" and a map "kwargs"')
    # Ignoring an unknown key would run the task with its default arguments.
    if unknown := payload.keys() - _PAYLOAD_KEYS:
        raise _mismatch(
            f'the payload of a Django task has the unknown key "{min(map(str, unknown))}"; '
            'put arguments into "args" or "kwargs"'
        )
    if edits := payload.get("$edits"):
        try:
            args, kwargs = apply_edits(_parameter_names(task), args, kwargs, edits)
        except ValueError as error:
            raise _mismatch(str(error)) from None
    return args, kwargs


def result_of_job(task: Any, job: Any, payload: Any, alias: str) -> Any:
    """Returns the READY TaskResult of a Job or JobInfo. Raises PayloadError for a bad payload."""
    if payload is None:
        payload = {}
    args, kwargs = _arguments_in(task, payload)
    # Task.using() would reject a job in a queue that has since been removed from the settings.
    task = update(
        _copy_of(task),
        backend=alias,
        queue_name=job.queue,
        priority=payload.get("priority", task.priority),
        run_after=_django_time(payload.get("run_after")),
    )
    try:
        result = new_result(task, job.id, args, kwargs, alias)
    except (TypeError, ValueError) as error:
        raise _mismatch(f"the arguments of a Django task must be JSON values: {error}") from None

    # Prefer the time that enqueue() returned to the database's own. A job in a flow or a rerun may
    # have copied its context from another job, with that job's time.
    enqueued_ms = str(job.context.get(ENQUEUED_MS))
    is_inherited = job.flow_id or "$rerun_of" in job.context
    if not is_inherited and re.fullmatch("[0-9]{1,14}", enqueued_ms):  # fits in a datetime
        return update(result, enqueued_at=time_of_ms(int(enqueued_ms)))
    return update(result, enqueued_at=_django_time(job.enqueued_at))


def start_of_run(queue: Queue, info: JobInfo) -> datetime | None:
    """Returns when a running job has started, or None for a job in another state.

    Only its worker's heartbeat says so. That lists a job within two seconds, so one that is not
    listed has just started.
    """
    if info.state is not State.RESERVED:
        return None
    worker = next((each for each in queue.workers() if each["id"] == info.reserved_by), None)
    starts = (
        job["started_at"] for job in (worker["jobs"] if worker else ()) if job["id"] == info.id
    )
    return next(starts, datetime.now(UTC))


def result_of_info(
    task: Any, info: JobInfo, alias: str, running_since: datetime | None = None
) -> Any:
    try:
        result = result_of_job(task, info, info.payload, alias)
    except PayloadError:  # the worker reports it, which makes it one of the result's errors
        result = result_of_job(task, info, None, alias)
    # History entries without a worker are not attempts, but for example an operator's edits.
    attempts = [entry for entry in info.history if entry["worker"]]
    workers = [entry["worker"] for entry in attempts]
    starts = [entry["started"] for entry in attempts]
    if info.state is State.RESERVED:
        workers.append(info.reserved_by)
        starts.append(running_since)
    finished_at = info.died_at
    if info.state is State.DONE and attempts:
        finished_at = attempts[-1]["ended"]
    if info.state is State.DELAYED and not attempts and result.task.run_after:
        due_at = _django_time(info.available_at)  # rounded, unlike the time in the payload
        if due_at and abs((due_at - result.task.run_after).total_seconds()) > 1:  # rescheduled
            update(result.task, run_after=due_at)
    return update(
        result,
        status=tasks.TaskResultStatus(_STATUSES[info.state]),
        started_at=_django_time(starts[0] if starts else None),
        last_attempted_at=_django_time(starts[-1] if starts else None),
        finished_at=_django_time(finished_at),
        worker_ids=workers,
        errors=_errors(info),
        _return_value=info.result,
    )


def _is_failure(info: JobInfo, attempt: dict[str, Any]) -> bool:
    """Whether an entry of the job's history belongs in TaskResult.errors."""
    if attempt["outcome"] not in ("done", "released", "stopped", "edited"):
        return True
    # A cancellation is an error too, but has no outcome of its own. If the history records it, it
    # is the last entry, and has the same message as the job's last error.
    last_message = info.last_error["message"] if info.last_error else ""
    is_last = attempt is info.history[-1]
    return info.reason == "cancelled" and is_last and attempt["message"] == last_message


def _errors(info: JobInfo) -> list[Any]:
    """Returns a TaskError for each failed attempt, and at least one if the job failed for good."""
    failures = [attempt for attempt in info.history if _is_failure(info, attempt)]
    # The history may have shortened tracebacks, whereas last_error has the whole one.
    if failures and info.last_error and info.last_error["trace"]:
        failures[-1] = {**failures[-1], **info.last_error}
    texts = [(e["class"], _traceback(e)) for e in failures]
    if not texts and info.state is State.DEAD:  # for example, cancelled
        texts = [(None, info.reason)]
    return [
        tasks.base.TaskError(exception_class_path=_class_path(cls), traceback=text)
        for cls, text in texts
    ]


def _traceback(attempt: dict[str, Any]) -> str | None:
    trace, message = attempt.get("trace"), attempt["message"] or attempt["outcome"]
    if trace and not attempt["class"]:  # the process died, so the trace has only frames
        return f"{trace}{_class_path(None)}: {message}\n"
    return str(trace or message)


def _class_path(name: str | None) -> str:
    if not name:  # there was no exception, for example after a crash
        return "jobqueue.RecordedError"
    return name if "." in name else f"builtins.{name}"


def time_of_ms(unix_ms: int) -> datetime | None:
    return _django_time(datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=unix_ms))


def _django_time(time: Any) -> datetime | None:
    """Follows timezone.now(), which returns naive local times without USE_TZ."""
    if not isinstance(time, datetime):
        return None
    return time if settings.USE_TZ else time.astimezone().replace(tzinfo=None)
