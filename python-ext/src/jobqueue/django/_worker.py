# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-untyped-calls
"""The worker of a Django project, which runs its tasks and sends Django's task signals.

It runs both Django tasks (@django.tasks.task) and native tasks (@jobqueue.task).

DjangoWorker reads the backend's settings and registers a handler for each task. For a Django task,
that is a _TaskRunner, at the end of this file. The functions in between validate the settings, send
signals and look after Django's database connections.
"""
from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from copy import copy
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.db import Error, close_old_connections, connections
from django.db.backends.signals import connection_created
from django.utils import timezone

from .._callbacks import is_async, is_loop_running
from .._core import Job, drivers
from .._tracing import sentry_scope
from .._transactions import end_django_transactions, uncommitted
from ..errors import RecordedError, StoreError
from ..pools import _read as read_pools
from ..queue import Queue
from ..records import Event, JobInfo
from ..tasks import Task
from ..worker import Worker
from ._api import SUCCESSFUL, normalize_json, send_robust, tasks
from ._context import TaskContext
from ._discovery import declared, discover
from ._results import result_of_info, result_of_job, update
from ._limits import remove_unlisted_limits, store_limits
from ._settings import setting
from ._task_options import TaskOptions
from .signals import long_wait

if TYPE_CHECKING:
    from .backend import Backend

# Makes PostgreSQL check every second, during a query, whether the client is still there.
# The WHERE clause sets the interval only if it is 0 (off), which keeps a configured value. It also
# skips servers before PostgreSQL 14, where the setting does not exist and reads as NULL.
_ENABLE_CONNECTION_CHECK = """
    SELECT set_config('client_connection_check_interval', '1s', false)
    WHERE current_setting('client_connection_check_interval', true) = '0'
"""


class DjangoWorker(Worker):
    """A Worker with all of the project's tasks. By default, it starts the backend's POOLS or, if
    there are none, serves its QUEUES. Raises ImproperlyConfigured for an invalid setting.
    """

    _limits_per_child = True  # --max-jobs and --max-time apply to each child process

    def __init__(self, backend: Backend, queue: Queue | None = None) -> None:
        # setting() turns an error in its block into ImproperlyConfigured, naming that setting.
        with setting("DSN"):
            queue = backend.queue if queue is None else queue
        with setting("WORKER"):
            super().__init__(queue, **backend.options.get("WORKER", {}))

        # discover() imports the task modules, which fills `declared` with Django's tasks by name.
        native_tasks = discover(backend.options.get("IMPORTS", ()))
        task_queues = _queues_of_tasks(backend, native_tasks)
        # queue_order is the QUEUES setting. If it is empty, Django allows any queue name.
        self._queues = backend.queue_order or sorted({"default", *task_queues})
        pool_queues = self._set_pools(backend.options.get("POOLS", {}))
        served = pool_queues or set(self._queues)
        self.unserved_queues = sorted({*backend.queue_order, *task_queues} - served)

        self._limits = backend.options.get("LIMITS", ())
        _validate_limits(self._limits)

        overrides = backend.options.get("TASK_OPTIONS", {})
        _validate_task_options(overrides, native_tasks)
        for task in native_tasks:
            with _reporting_invalid_options(task.name, overrides):
                self._register_native(task, {**task.options, **overrides.get(task.name, {})})
        self._register_django_tasks(backend, overrides)
        self.on("queue.long_wait", partial(_report_long_wait, type(backend), backend.alias))

    def _set_pools(self, pools: dict[str, Any]) -> set[str]:
        """Configures the pools, and returns the names of the queues that they serve.

        A pool is a named set of processes with its own queues, by default all of the worker's.
        """
        if not pools:
            return set()
        with setting("POOLS"):
            queues = {name: names or self._queues for name, names, _ in read_pools(pools)}
        self.pools({name: {**pool, "queues": queues[name]} for name, pool in pools.items()})
        return set(chain.from_iterable(queues.values()))

    def _register_django_tasks(self, backend: Backend, overrides: dict[str, Any]) -> None:
        # When a task returns, its runner leaves the TaskResult here for _report_success().
        pending_results: dict[Job, Any] = {}
        self.on("job.processed", partial(_report_success, type(backend), pending_results))
        for name, django_task in declared.items():
            runner = _TaskRunner(django_task, backend, self._core.id, pending_results)
            handler: Callable[..., Any] = runner.run
            if is_async(django_task.func):
                handler = _with_own_connections(runner.arun)
            with _reporting_invalid_options(name, overrides):
                options = TaskOptions(django_task, overrides.get(name, {}))
                self.handle(name, handler, failed=runner.failed, **options.handler)
                if options.schedule:  # a recurring task; _core is the C library's worker
                    self._core.schedule(backend.message(django_task), options.schedule)

    def _register_native(self, task: Task[..., Any], options: dict[str, Any]) -> None:
        if is_async(options.get("failed")):
            options["failed"] = _with_own_connections(options["failed"])
        if is_async(task.function):
            task = copy(task)
            task.function = _with_own_connections(task.function)
        self.handle(task.name, task, task.version, **options)

    def _run_worker(self, queues: Any, overrides: Any, output: Any) -> int:
        """Makes the stored concurrency and rate limits match LIMITS, and then runs the worker."""
        queues = queues or self._queues
        names = queues.split(",") if isinstance(queues, str) else queues
        with suppress(StoreError):  # the worker may start before the jobs' database
            remove_unlisted_limits(self.queue, self._limits, names)
        store_limits(self.queue, self._limits)
        _enable_health_checks()
        _abort_queries_of_killed_processes()
        return super()._run_worker(queues, overrides, output)


# ---- settings --------------------------------------------------------------------------------


def _queues_of_tasks(backend: Backend, native_tasks: list[Task[..., Any]]) -> set[str]:
    """Returns the queues that the decorators of the backend's tasks and the native tasks name."""
    queues: set[str] = {
        task.queue_name for task in declared.values() if task.backend == backend.alias
    }
    # _declared.fixed has those options of @jobqueue.task that do not depend on a call's arguments.
    queues |= {task._declared.fixed.get("queue", "default") for task in native_tasks}
    return queues


def _validate_limits(limits: Any) -> None:
    """Checks the setting LIMITS by applying it to a throwaway store, if this build has one."""
    if "memory" in drivers():
        with Queue("memory:") as scratch:
            store_limits(scratch, limits)


def _validate_task_options(overrides: dict[str, Any], native_tasks: list[Task[..., Any]]) -> None:
    """Checks that the setting TASK_OPTIONS maps the names of existing tasks to dicts."""
    names = declared.keys() | {task.name for task in native_tasks}
    for name, options in overrides.items():
        with setting("TASK_OPTIONS", name):
            if name not in names:
                known = ", ".join(sorted(names))
                raise ValueError(f'there is no task "{name}"; the tasks are {known}')
            if not isinstance(options, dict):
                raise TypeError(f"expected a dict of options, got {options!r}")


def _reporting_invalid_options(
    task: str, overrides: dict[str, Any]
) -> AbstractContextManager[None]:
    """Turns an invalid option into ImproperlyConfigured, naming TASK_OPTIONS or else the task."""
    return setting("TASK_OPTIONS", task) if task in overrides else setting(f'the task "{task}"')


# ---- the signal long_wait, for a queue whose jobs wait too long ------------------------------


def _report_long_wait(sender: type, alias: str, event: Event) -> Any:
    """Sends the signal long_wait. On an event loop, returns an awaitable that does so."""
    details = {"queue_name": event.queue, "wait": event.data["wait"], "backend": alias}
    if is_loop_running():  # a receiver may use the ORM, which refuses to run on an event loop
        return sync_to_async(_send_long_wait)(sender, details)
    return _send_long_wait(sender, details)


def _send_long_wait(sender: type, details: dict[str, Any]) -> None:
    close_old_connections()  # the child may have been idle for longer than CONN_MAX_AGE
    long_wait.send_robust(sender, **details)


# ---- Django's database connections -----------------------------------------------------------


def _enable_health_checks() -> None:
    """Turns on CONN_HEALTH_CHECKS, so that Django replaces a connection that has been closed.

    Django's connections are idle while the worker waits for jobs, and a server may drop them.
    """
    for connection in connections.all():
        if connection.settings_dict["AUTOCOMMIT"]:  # otherwise the check would begin a transaction
            connection.settings_dict["CONN_HEALTH_CHECKS"] = True
            connection.health_check_enabled = True  # an open connection has read the setting


def _abort_queries_of_killed_processes() -> None:
    """Applies _enable_connection_check() to Django's open and future connections."""
    connection_created.connect(_enable_connection_check)
    for connection in connections.all(initialized_only=True):  # opened during an import
        if connection.connection is not None and connection.get_autocommit():
            _enable_connection_check(connection)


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
    """Wraps an async function so that each call has its own database connections.

    After each job, Worker rolls back transactions that are left open, but only in the main thread.
    Async tasks use the ORM in other threads. Each call therefore gets its own thread, as an ASGI
    request does, whose connections are closed afterwards. The call raises UncommittedTransaction if
    it has left a transaction open.
    """

    async def call(*args: Any, **kwargs: Any) -> Any:
        async with ThreadSensitiveContext():
            try:
                result = await function(*args, **kwargs)
            finally:
                left_open = await sync_to_async(_close_own_connections)()
        if left_open:
            raise uncommitted(left_open)
        return result

    return call


def _close_own_connections() -> str | None:
    """Rolls back and closes this thread's connections.

    Returns the name of a connection on which the task has left its own transaction open, or None.
    """
    # This runs in the main thread only in a test, whose connections must stay open.
    if threading.current_thread() is threading.main_thread():
        return None
    try:
        return end_django_transactions()
    finally:
        connections.close_all()


# ---- running a Django task -------------------------------------------------------------------


def _report_success(sender: type, pending_results: dict[Job, Any], event: Event) -> Any:
    """Sends task_finished for a successful task. On an event loop, returns an awaitable for that.

    It waits for the event job.processed, because a task that has returned can still fail, for
    example by leaving a transaction open.
    """
    if event.job not in pending_results:
        return None
    send = partial(send_robust, "task_finished", sender, pending_results[event.job])
    return _with_own_connections(sync_to_async(send))() if is_loop_running() else send()


def _drop_django_log_event(event: dict[str, Any], hint: Any) -> dict[str, Any] | None:
    """A Sentry event processor that drops the event for Django's log entry about a failed task."""
    return None if event.get("logger") in ("django.tasks", "django_tasks") else event


class _TaskRunner:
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
        self.pending_results = pending_results  # shared with _report_success()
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
        """Sends task_finished for a job that has failed for good, even through a crash.

        `error` is a RecordedError, which stands for the stored exception, or None if there is none.
        """
        result = result_of_info(self.task, info, self.alias)
        error = RecordedError(info.reason) if error is None else error
        error.add_note(result.errors[-1].traceback if result.errors else "")
        with sentry_scope(info) as scope:
            if scope is not None:  # the worker has already reported this failure
                scope.add_event_processor(_drop_django_log_event)
            # Django's receiver logs sys.exc_info(), so the error must be the current exception.
            try:
                raise error
            except RecordedError:
                send_robust("task_finished", self.sender, result)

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
            # fail() prevents a retry, which would repeat the task's work and fail in the same way.
            # That work has succeeded, so undo=False keeps its steps (job.step()) from being
            # reversed.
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
