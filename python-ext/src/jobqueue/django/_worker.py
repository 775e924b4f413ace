# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-untyped-calls
"""The worker of a Django project. It reads the backend's settings and registers the tasks.

It runs both Django tasks (@django.tasks.task) and native tasks (@jobqueue.task).
"""
from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager
from copy import copy
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from asgiref.sync import sync_to_async
from django.db import close_old_connections

from .. import _core
from .._core import Job, drivers
from .._queue.declared_limits import DeclaredLimits
from .._util.callbacks import is_async, is_loop_running
from ..pools import _read as read_pools
from ..queue import Queue
from ..records import Event
from ..tasks import Task
from ..worker import Worker
from ._discovery import declared, discover
from ._schedules import in_project_zone
from ._settings import setting
from ._task_options import TaskOptions, may_have_steps
from ._task_runner import TaskRunner, report_success
from ._worker_connections import (
    abort_queries_of_killed_processes,
    enable_health_checks,
    with_own_connections,
)
from .signals import long_wait

if TYPE_CHECKING:
    from .backend import Backend

_LIMIT_NOTE = "from Django's settings"
_KEEP_RESULTS = 14 * 86400  # the default of prune_db_task_results


class DjangoWorker(Worker):
    """A Worker with all of the project's tasks. By default, it starts the backend's POOLS or, if
    there are none, serves its QUEUES. Raises ImproperlyConfigured for an invalid setting.
    """

    _limits_per_child = True

    def __init__(self, backend: Backend, queue: Queue | None = None) -> None:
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
        _reject_short_names(self._limits, {*declared, *(task.name for task in native_tasks)})

        overrides = backend.options.get("TASK_OPTIONS", {})
        _validate_task_options(overrides, native_tasks)
        for task in native_tasks:
            with _reporting_invalid_options(task.name, overrides):
                self._register_native(task, {**task.options, **overrides.get(task.name, {})})
        self._register_django_tasks(backend, overrides)
        self.on("queue.long_wait", partial(_report_long_wait, type(backend), backend.alias))

    def _set_pools(self, pools: dict[str, Any]) -> set[str]:
        """Configures the pools, and returns the names of the queues that they serve."""
        if not pools:
            return set()
        with setting("POOLS"):
            queues = {name: names or self._queues for name, names, _ in read_pools(pools)}
        self.pools({name: {**pool, "queues": queues[name]} for name, pool in pools.items()})
        return set(chain.from_iterable(queues.values()))

    def _register_django_tasks(self, backend: Backend, overrides: dict[str, Any]) -> None:
        # When a task returns, its runner leaves the TaskResult here for report_success().
        pending_results: dict[Job, Any] = {}
        self.on("job.processed", partial(report_success, type(backend), pending_results))
        for name, django_task in declared.items():
            runner = TaskRunner(django_task, backend, self._core.id, pending_results)
            handler: Callable[..., Any] = runner.run
            if is_async(django_task.func):
                handler = with_own_connections(runner.arun)
            with _reporting_invalid_options(name, overrides):
                options = TaskOptions(django_task, overrides.get(name, {}))
                options.handler.setdefault("async_hook", True)  # runner.failed suits an event loop
                options.handler |= _like_db_worker(django_task, options.handler, self.queue.driver)
                self.handle(name, handler, failed=runner.failed, **options.handler)
                if django_task.backend == backend.alias:
                    self._core.describe_handler(django_task.queue_name, None, False, False)
                if options.schedule:
                    schedule = in_project_zone(options.schedule)
                    self._core.schedule(backend.message(django_task), schedule)

    def _register_native(self, task: Task[..., Any], options: dict[str, Any]) -> None:
        if is_async(options.get("failed")):
            options["failed"] = with_own_connections(options["failed"])
        task = copy(task)
        task.schedule_options = in_project_zone(task.schedule_options)
        if is_async(task.function):
            task.function = with_own_connections(task.function)
        self.handle(task.name, task, task.version, **options)

    def _run_worker(self, queues: Any, overrides: Any, output: Any) -> int:
        _declare_limits(self._core, self._limits)
        enable_health_checks()
        abort_queries_of_killed_processes()
        return super()._run_worker(queues or self._queues, overrides, output)


def _like_db_worker(task: Any, options: dict[str, Any], driver: str) -> dict[str, Any]:
    """Returns the handler options for one try, no timeout and a lasting result (rule C17).

    They yield to the options `tries`, `timeout` and `keep_done`, wherever those are set.
    """
    defaults: dict[str, Any] = {"default_timeout": 0, "fail_on_crash": "one_try"}
    if not may_have_steps(task) and not options.get("retry_on"):
        defaults["default_tries"] = 1
    if driver in ("mysql", "postgresql", "sqlite"):  # the other stores would fill the memory
        defaults["default_keep_done"] = _KEEP_RESULTS
    return defaults


def _queues_of_tasks(backend: Backend, native_tasks: list[Task[..., Any]]) -> set[str]:
    queues: set[str] = {
        task.queue_name for task in declared.values() if task.backend == backend.alias
    }
    queues |= {task._declared.fixed.get("queue", "default") for task in native_tasks}
    return queues


def _validate_limits(limits: Any) -> None:
    """Checks the setting LIMITS by applying it to a throwaway store, if this build has one."""
    if "memory" in drivers():
        with Queue("memory:") as scratch:
            _declare_limits(scratch, limits)


def _validate_task_options(overrides: dict[str, Any], native_tasks: list[Task[..., Any]]) -> None:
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
    return setting("TASK_OPTIONS", task) if task in overrides else setting(f'the task "{task}"')


def _report_long_wait(sender: type, alias: str, event: Event) -> Any:
    """Signals that a queue's jobs wait too long. On an event loop, returns an awaitable."""
    details = {"queue_name": event.queue, "wait": event.data["wait"], "backend": alias}
    if is_loop_running():  # a receiver may use the ORM, which refuses to run on an event loop
        return sync_to_async(_send_long_wait)(sender, details)
    return _send_long_wait(sender, details)


def _send_long_wait(sender: type, details: dict[str, Any]) -> None:
    close_old_connections()  # the child may have been idle for longer than CONN_MAX_AGE
    long_wait.send_robust(sender, **details)


def _declare_limits(owner: _core.Worker | _core.Queue, limits: Any) -> None:
    """Raises ImproperlyConfigured for an invalid entry."""
    declared = DeclaredLimits(owner, _LIMIT_NOTE)
    for index, limit in enumerate(limits):
        with setting("LIMITS", index):
            if not isinstance(limit, dict) or "queue" not in limit:
                raise TypeError(f'expected a dict with the key "queue", got {limit!r}')
            note = f"{_LIMIT_NOTE}: {limit['note']}" if limit.get("note") else _LIMIT_NOTE
            arguments: dict[str, Any] = {**limit, "note": note}
            declared.add(**arguments)


def _reject_short_names(limits: Any, task_names: Collection[str]) -> None:
    """Rejects a name such as "charge" for shop.tasks.charge, whose limit would apply to no job."""
    full_names = {name.rpartition(".")[2]: name for name in sorted(task_names)}
    for index, limit in enumerate(limits):
        with setting("LIMITS", index):
            name = limit.get("name") if isinstance(limit, dict) else None
            if name in full_names and name not in task_names:
                raise ValueError(f'there is no task "{name}"; write "{full_names[name]}"')
