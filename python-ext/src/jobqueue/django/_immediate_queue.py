# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import, no-any-return", allow-untyped-calls
"""Makes the delay() of a @jobqueue.task follow Django's ImmediateBackend and DummyBackend.

Projects choose these backends in development and tests, but they handle only Django's own tasks.
default_queue() therefore returns a queue in memory, which runs each job during its push (immediate)
or only keeps it (dummy).
"""
from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from contextvars import copy_context
from typing import Any
from weakref import WeakKeyDictionary

from asgiref.sync import async_to_sync

from .._core import Job
from .._queue.flows import Flow
from .._util.callbacks import await_result, is_awaitable, is_loop_running
from .._util.reporting import log_exception
from .._worker.failure_hook import recorded_error
from ..queue import Message, PushResult, Queue
from ..records import State
from ..tasks import TaskMessage, defined
from ._api import packages
from ._immediate import IMMEDIATE_BACKENDS, ImmediateJob
from ._schedules import ProjectQueue
from ._transactions import DjangoThreadQueue

_DUMMY_BACKENDS = tuple(package.backends.dummy.DummyBackend for package in packages)
_LEASE_SECONDS = 86400  # how long a job stays reserved; no worker is there to extend that

# Django creates a backend for each thread, and again when the TASKS setting changes.
_queues: WeakKeyDictionary[Any, Queue] = WeakKeyDictionary()


def queue_of(backend: Any) -> Queue | None:
    """Returns a store in memory for an immediate or dummy backend, and otherwise None."""
    if backend not in _queues:
        if isinstance(backend, IMMEDIATE_BACKENDS):
            _queues[backend] = _ImmediateQueue("memory:")
        elif isinstance(backend, _DUMMY_BACKENDS):
            _queues[backend] = ProjectQueue("memory:")
    return _queues.get(backend)


class _ImmediateQueue(DjangoThreadQueue):
    """Runs each job during its push. As with a Django task, a failure is logged and stored."""

    def push(self, /, name: str, payload: Any = None, **options: Any) -> str:
        id = super().push(name, payload, **_without_delay(options))
        self._run_ready_jobs()
        return id

    def _push_chunk(self, items: list[Message], /) -> list[PushResult]:
        results = super()._push_chunk(list(map(_job_without_delay, items)))
        self._run_ready_jobs()
        return results

    def _create_flow(self, flow: Flow) -> str:
        id = super()._create_flow(flow.map_jobs(_job_without_delay))
        self._run_ready_jobs()
        return id

    def _run_ready_jobs(self) -> None:
        if is_loop_running():  # Django forbids queries on an event loop
            with ThreadPoolExecutor(1) as thread:
                context = copy_context()
                thread.submit(lambda: context.run(self._run_ready_jobs)).result()
            return

        # Try twice before giving up. reserve() also advances chains and batches, so a call that
        # returns None may have made their next job ready.
        while job := self._reserve_any() or self._reserve_any():
            self._run(job)

    def _reserve_any(self) -> Job | None:
        return self.reserve(self.queues(), _LEASE_SECONDS)

    def _run(self, job: Job) -> None:
        """Runs the job's task once, stores the outcome, and calls its `failed` hook if needed."""
        message: Any = job.name, job.payload
        # `defined` has every @jobqueue.task. Any other name is that of a Django task.
        if task := defined.get((job.name, job.version)):
            message = TaskMessage(message)
            message.task = task

        running = _ReservedJob(job)
        try:
            with running.cleanups:
                result = running._run_task(message)
            if running.failure is None:
                job.done(result)
                return
        except Exception as error:
            log_exception(f'the task "{job.name}"', error)
            running.failure = error
        job.fail(running.failure, undo=False)  # `running` takes care of reversing steps

        hook = task.options.get("failed") if task else None
        info = self.find(job.id)
        if hook and info and info.state is State.DEAD:
            _call_and_await(hook, info, recorded_error(info))


class _ReservedJob(ImmediateJob):
    """The Job that the task gets: an ImmediateJob with the attributes of the stored job.

    The methods that would requeue or complete the job are not available.
    """

    def __init__(self, job: Job) -> None:
        super().__init__(job.id, "default")
        self._job = job
        self.cleanups = ExitStack()
        self.failure: str | BaseException | None = None

    def __getattr__(self, name: str) -> Any:
        if name in ("release", "throttle", "retry", "done"):
            return super().__getattr__(name)  # raises AttributeError with an explanation
        return getattr(self._job, name)

    def fail(self, reason: str | BaseException, *, undo: bool = True) -> None:
        self.failure = reason
        if undo:
            self.defer(self._run_undos)
        else:
            self._undos.clear()

    def delete(self) -> None:
        """Does nothing, because the job is not retried anyway."""

    def defer(self, cleanup: Callable[[], Any], /) -> Callable[[], Any]:
        self.cleanups.callback(_call_and_await, cleanup)
        return cleanup


def _call_and_await(function: Callable[..., Any], *args: Any) -> None:
    if is_awaitable(value := function(*args)):
        async_to_sync(await_result)(value)


def _without_delay(options: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in options.items() if key not in ("delay", "at", "max_wait")}


def _job_without_delay(job: Any) -> Any:
    """`job` is (name, payload, options). It may be shorter, hence the slices."""
    return (*job[:2], *map(_without_delay, job[2:]))
