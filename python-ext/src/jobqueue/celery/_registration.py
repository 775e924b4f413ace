# SPDX-License-Identifier: MIT
"""Registers the tasks and the beat_schedule of a Celery application with a jobqueue worker."""
from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING, Any

from ..tasks import find_tasks
from . import _settings
from ._beat import Scheduler, job_name
from ._handler import TaskHandler
from ._node import find_step_errors
from ._threads import ThreadTaskHandler

if TYPE_CHECKING:
    from ._worker import CeleryWorker


def register_application(worker: CeleryWorker, runs_beat: bool) -> None:
    """Raises ValueError if the application uses features that jobqueue does not support.

    `runs_beat` means that the worker takes the place of `celery beat`.
    """
    errors = list(_settings.find_errors(worker.app, worker.pool_cls, runs_beat))
    errors += find_step_errors(worker.app)  # Celery's bootsteps
    if not errors and runs_beat:
        errors = _register_schedules(worker)
    if errors:
        raise ValueError("\n  ".join(["jobqueue cannot run this Celery application:", *errors]))
    _register_celery_tasks(worker)
    _register_jobqueue_tasks(worker)


def _register_celery_tasks(worker: CeleryWorker) -> None:
    pool = worker.threads or worker
    handler_class = ThreadTaskHandler if worker.threads else TaskHandler
    for name, task in sorted(worker.app.tasks.items()):
        handler = handler_class(worker, task)
        pool.handle(name, handler.run, failed=handler.failed, **_task_options(worker, task))


def _task_options(worker: CeleryWorker, task: Any) -> dict[str, Any]:
    """Celery delivers a task again only if it has not acknowledged it (rule C16)."""
    if not task.acks_late:
        fail_on_crash = "any"
    elif worker.pool_cls == "prefork" and not task.reject_on_worker_lost:
        fail_on_crash = "child"
    else:
        fail_on_crash = "never"
    return {
        "timeout": float(task.time_limit) if task.time_limit else None,
        "fail_on_timeout": task.acks_on_failure_or_timeout or not task.acks_late,
        "fail_on_crash": fail_on_crash,
        # Celery's Request raises this again, after the task's failure has been stored.
        "dont_retry": [MemoryError],
    }


def _register_jobqueue_tasks(worker: CeleryWorker) -> None:
    """Registers the functions with @jobqueue.task in Celery's task modules."""
    names = {handler.name for handler in worker._handlers}
    modules = filter(None, map(sys.modules.get, sorted(worker.app.loader.task_modules)))
    worker.register(*(task for task in find_tasks(modules) if task.name not in names))


def _register_schedules(worker: CeleryWorker) -> list[str]:
    """Schedules the entries of beat_schedule. Returns an error for each unsupported one."""
    errors, scheduler = [], Scheduler(worker.app)
    pool = worker.threads or worker
    for key, entry in sorted(scheduler.schedule.items()):
        try:
            pool.handle(job_name(entry), partial(scheduler.run_entry, entry))
            worker._core.schedule((job_name(entry), None, {}), scheduler.options_of(entry))
        except ValueError as error:
            errors.append(f'beat_schedule["{key}"]: {error}; {_settings.KEEP_BEAT}')
    return errors
