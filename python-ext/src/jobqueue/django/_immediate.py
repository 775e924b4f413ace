# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import, no-any-return", allow-untyped-calls
"""Runs steps and child jobs in place on Django's immediate backend. Nothing waits or is retried."""
from __future__ import annotations

import uuid
from typing import Any

from asgiref.sync import async_to_sync, sync_to_async
from django.utils.module_loading import import_string

from .._callbacks import await_result, is_awaitable
from .._core import decode, encode
from .._reporting import describe_error, may_retry
from ..steps import StepMethods, _Outcome, _Run
from ..tasks import TaskMessage
from ._api import normalize_json, packages, tasks
from ._results import new_result, update

IMMEDIATE_BACKENDS = tuple(package.backends.immediate.ImmediateBackend for package in packages)


def job_of(context: Any) -> ImmediateJob:
    result = context.task_result
    if not isinstance(result.task.get_backend(), IMMEDIATE_BACKENDS):
        raise AttributeError(f'the task backend "{result.backend}" does not provide context.job')
    return ImmediateJob(result.id, result.backend)


class ImmediateJob(StepMethods):
    """Has the id and the step methods of a Job, and replaces their native parts."""

    attempt = 1
    _worker = None

    def __init__(self, id: str, alias: str) -> None:
        self.id, self._alias, self._run = id, alias, _Run()
        self._run.in_thread = lambda call: sync_to_async(call)()  # the thread of the transaction

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(
            f'"{name}" is not available on the immediate task backend; in a test, use '
            "jobqueue.django.testing.job_tester() and its run_immediately()"
        )

    def _step_begin(self, name: str, options: Any) -> _Outcome:
        return _Outcome("running")

    def _step_done(self, handle: int, value: Any) -> _Outcome:
        return _Outcome("done", value=decode(encode(value)))

    _step_checkpoint = _step_done

    def _step_done_without_result(self, handle: int, reason: bytes) -> _Outcome:
        return _Outcome("done", error_message=reason.decode())

    def _step_failed(self, handle: int, texts: Any, code: Any, *retries: Any) -> _Outcome:
        return _Outcome("failed", handle, True, code, *map(bytes.decode, texts))

    def _sleep(self, name: str, seconds: Any) -> _Outcome:
        return _Outcome("done")

    def _wait_for(self, names: Any, timeout: Any) -> Any:
        return _Outcome("timed_out"), 0

    def is_suspended(self) -> bool:
        return False

    is_cancelled = is_stopping = is_suspended

    def progress(self, percent: float = 0, note: str | None = None) -> None:
        """Does nothing, because there is no worker to report to."""

    def log(self, message: str) -> None:
        """Does nothing, because no attempt is stored."""

    checkpoint = extend = keep_alive = progress

    def _call(self, name: str, messages: Any, keys: bytes, within: Any) -> Any:
        children = [self._run_child(message) for message in messages]
        return next((c for c in children if c.state == "failed"), _Outcome("done")), children

    def _run_child(self, message: Any) -> _Outcome:
        child: Any = ImmediateJob(str(uuid.uuid4()), self._alias)
        try:
            return self._step_done(0, child._run_task(message))
        except Exception as error:
            reason = "attempts_exhausted" if may_retry(child, error) else "not_retryable"
            text = ": ".join(describe_error(error)[:2])
            return _Outcome("failed", error_class=reason, error_message=text, child_id=child.id)

    def _run_task(self: Any, message: Any) -> Any:
        payload = decode(encode(message[1])) or {}
        if isinstance(message, TaskMessage):
            value = message.task.run(self, payload)
            value = async_to_sync(await_result)(value) if is_awaitable(value) else value
            return message.task._arguments.encode_result(value)
        task = import_string(message[0]).using(backend=self._alias)
        args, kwargs = payload.get("args", []), payload.get("kwargs", {})
        if task.takes_context:
            result = update(new_result(task, self.id, args, kwargs, self._alias), worker_ids=[""])
            args = [tasks.TaskContext(task_result=result), *args]
        return normalize_json(task.call(*args, **kwargs))
