# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-untyped-calls
"""The worker of a Django project: runs Django tasks and native tasks, and sends Django's signals.

Around each job, every Worker closes the broken and expired database connections of its main thread
(see jobqueue/_process.py). Async code queries the database in other threads, whose connections
_with_own_connections() closes.
"""
from __future__ import annotations

from collections.abc import Callable
from copy import copy
from functools import partial
from typing import TYPE_CHECKING, Any

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.db import Error, connections
from django.db.backends.signals import connection_created
from django.tasks import DEFAULT_TASK_QUEUE_NAME, TaskContext, TaskResultStatus
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json

from .._callbacks import is_async
from .._core import Job
from .._runner import is_loop_running
from .._transactions import current_scope
from ..records import Event, JobInfo
from ..worker import Worker
from ._discovery import declared, discover
from ._results import result_of_info, result_of_job, update
from ._task_options import split_options

if TYPE_CHECKING:
    from .backend import Backend

# The WHERE clause sets the interval only if it is 0 (off), which keeps a configured value. It also
# skips servers before PostgreSQL 14, where the setting does not exist and reads as NULL.
_ENABLE_CONNECTION_CHECK = """
    SELECT set_config('client_connection_check_interval', '1s', false)
    WHERE current_setting('client_connection_check_interval', true) = '0'
"""


class DjangoWorker(Worker):
    """A Worker with all of the project's tasks. By default, it serves the backend's QUEUES."""

    _limits_per_child = True

    def __init__(self, backend: Backend) -> None:
        super().__init__(backend.queue, **backend.options.get("WORKER", {}))
        native = discover(backend.options.get("IMPORTS", ()))
        # An empty QUEUES setting allows any name.
        named = {task.queue_name for task in declared.values()}
        named |= {task._declared.fixed.get("queue", DEFAULT_TASK_QUEUE_NAME) for task in native}
        self._queues = backend.queue_order or sorted({DEFAULT_TASK_QUEUE_NAME, *named})
        overrides = backend.options.get("TASK_OPTIONS", {})
        names = declared.keys() | {task.name for task in native}
        if unknown := overrides.keys() - names:
            raise ImproperlyConfigured(
                f'TASK_OPTIONS: there is no task "{min(unknown)}"; the tasks are '
                f"{', '.join(sorted(names))}"
            )
        handler: Callable[..., Any]
        successes: dict[Job, Any] = {}
        self.on("job.processed", partial(_report_success, type(backend), successes))
        for task in native:
            options = {**task.options, **overrides.get(task.name, {})}
            if is_async(options.get("failed")):
                options["failed"] = _with_own_connections(options["failed"])
            if is_async(task.function):
                task = copy(task)
                task.function = _with_own_connections(task.function)
            self.handle(task.name, task, task.version, **options)
        for name, django_task in declared.items():
            runner = _TaskRunner(django_task, backend, self._core.id, successes)
            handler = runner.run
            if is_async(django_task.func):
                handler = _with_own_connections(runner.arun)
            options, schedule = split_options(django_task, overrides.get(name, {}))
            self.handle(name, handler, failed=runner.failed, **options)
            if schedule:
                self._core.schedule(backend.message(django_task), schedule)

    def _run(self, queues: Any, overrides: Any, output: Any) -> int:
        connection_created.connect(_enable_connection_check)
        for connection in connections.all(initialized_only=True):  # opened during an import
            if connection.connection is not None and connection.get_autocommit():
                _enable_connection_check(connection)
        return super()._run(queues or self._queues, overrides, output)


def _enable_connection_check(connection: Any, **kwargs: Any) -> None:
    """Makes PostgreSQL abort the query of a process that was killed, for example by a timeout.

    By default, the query would run to its end and keep its locks, which would block the retry.
    """
    if connection.vendor != "postgresql":
        return
    end_transaction = connection.commit
    try:
        with connection.cursor() as cursor:
            cursor.execute(_ENABLE_CONNECTION_CHECK)
    except Error:  # some servers reject the setting, for example on Windows
        end_transaction = connection.rollback
    if not connection.get_autocommit():
        end_transaction()


def _with_own_connections(function: Callable[..., Any]) -> Callable[..., Any]:
    """Gives each call its own thread for the ORM, as Django gives one to each ASGI request."""

    async def call(*args: Any, **kwargs: Any) -> Any:
        async with ThreadSensitiveContext():
            try:
                return await function(*args, **kwargs)
            finally:
                await sync_to_async(_close_after_job)()

    return call


def _close_after_job() -> None:
    """Closing this thread's connections now would hide a transaction that the job left open."""
    scope = current_scope.get()
    assert scope is not None
    # Unlike close(), _close() may be called from the worker's thread and its event loop.
    scope.at_end += [connection._close for connection in connections.all(initialized_only=True)]


def _report_success(sender: type, successes: dict[Job, Any], event: Event) -> Any:
    """Listens to job.processed, because a task that has returned can still fail."""
    if event.job not in successes:
        return None
    send = partial(task_finished.send_robust, sender, task_result=successes[event.job])
    return _with_own_connections(sync_to_async(send))() if is_loop_running() else send()


class _TaskRunner:
    """The handler and the failure hook of one Django task.

    Errors in signal receivers are only logged, because they must not repeat a finished task.
    """

    def __init__(
        self, task: Any, backend: Backend, worker_id: Callable[[], str], successes: dict[Job, Any]
    ) -> None:
        self.successes = successes  # the TaskResults of the running jobs that have returned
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

    def failed(self, info: JobInfo, error: BaseException | None) -> None:
        """Reports a dead job. Unlike an exception handler, this also sees crashes."""
        result = result_of_info(self.task, info, self.alias)
        task_finished.send_robust(self.sender, task_result=result)

    def _start(self, job: Job, payload: Any) -> tuple[Any, list[Any]]:
        """Returns the RUNNING TaskResult and the function's positional arguments."""
        now = timezone.now()
        result = update(
            result_of_job(self.task, job, payload, self.alias),
            status=TaskResultStatus.RUNNING,
            started_at=now,
            last_attempted_at=now,
            # Django takes the number of attempts from the length of this list. The workers of
            # earlier attempts are not known here, so empty strings stand in for them.
            worker_ids=[""] * (job.attempt - 1) + [self.worker_id()],
        )
        task_started.send_robust(self.sender, task_result=result)
        context = [TaskContext(task_result=result)] if self.task.takes_context else []
        return result, [*context, *result.args]

    def _finish(self, job: Job, result: Any, value: Any) -> Any:
        """Returns the value to store as the job's result."""
        try:
            value = normalize_json(value)
        except (TypeError, ValueError) as error:
            job.fail(error)  # a retry would repeat the task's work and fail in the same way
            return None
        self.successes[job] = update(
            result,
            status=TaskResultStatus.SUCCESSFUL,
            finished_at=timezone.now(),
            _return_value=value,
        )
        job.defer(lambda: self.successes.pop(job, None))
        return value
