# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The worker of a Celery application: its start-up, and the signals of Celery's own worker."""
from __future__ import annotations

import math
import multiprocessing
import os
import sys
from contextlib import suppress
from functools import partial
from typing import Any

from celery import signals
from celery.app import trace
from celery.result import denied_join_result
from celery.utils.nodenames import default_nodename

from .._reporting import log
from ..errors import StoreError
from ..records import Event, JobInfo
from ..tasks import find_tasks
from ..worker import Worker
from . import _settings
from ._beat import Scheduler, job_name
from ._handler import TaskHandler
from ._transport import rate_limit_group


class CeleryWorker(Worker):
    """A Worker with all of the application's tasks. By default, it serves the task_queues.

    It is the sender of Celery's worker signals, whose receivers can use `app` and `hostname`.
    """

    pool_cls = "prefork"  # Celery's Django support reads this
    _traces_with_sentry = False  # Sentry's Celery integration does

    def __init__(self, app: Any) -> None:
        app.loader.init_worker()  # imports the task modules
        super().__init__(app.queue)
        self.app = app
        self.hostname = default_nodename(None)
        self._has_tasks = False
        self._has_custom_logging = False
        self.on("worker.starting", self._on_starting)
        self.on("child.started", self._on_child_started)
        self.on("child.stopping", self._on_child_stopping)
        self.on("worker.stopping", self._on_stopping)

    def _run_one(self, queues: Any) -> bool:
        self._register_tasks()
        return super()._run_one(queues)

    def _run_worker(self, queues: Any, overrides: Any, output: Any) -> int:
        """Starts in the order of Celery's worker, because receivers may change the application."""
        app, conf = self.app, self.app.conf
        queues = queues.split(",") if isinstance(queues, str) else list(queues)
        trace.setup_worker_optimizations(app, self.hostname)
        signals.celeryd_init.send(
            self.hostname, instance=self, conf=conf, options={"queues": queues}
        )
        try:
            app.amqp.queues.select(queues)
        except KeyError as error:  # task_create_missing_queues is off
            raise ValueError(f"cannot serve the queue {error}: it is not in task_queues") from None
        signals.worker_init.send(self)
        level = conf.get("jobqueue_log_level", "WARNING")
        self._has_custom_logging = bool(app.log.setup(level, hostname=self.hostname))
        signals.celeryd_after_setup.send(self.hostname, instance=self, conf=conf)
        queues = [queue.name for queue in app.amqp.queues.consume_from.values()]
        self._core.configure(_settings.worker_options(conf, len(queues)) | self._pool_options)
        self._register_tasks()
        if not self._core.is_spawned():
            self._store_rate_limits(queues)
            with suppress(StoreError):  # a worker may start before its store
                self._remove_former_rate_limits(queues)
        return super()._run_worker(queues, overrides, output)

    def _register_tasks(self) -> None:
        if self._has_tasks:
            return
        errors = list(_settings.find_errors(self.app))
        if not errors and _settings.workers_run_beat(self.app.conf):
            errors = self._register_schedules()
        if errors:
            raise ValueError("\n  ".join(["jobqueue cannot run this Celery application:", *errors]))
        for name, task in sorted(self.app.tasks.items()):
            handler = TaskHandler(self, task)
            timeout = float(task.time_limit) if task.time_limit else None
            is_final = task.acks_on_failure_or_timeout or not task.acks_late
            self.handle(
                name, handler.run, failed=handler.failed, timeout=timeout, fail_on_timeout=is_final
            )
        names = {handler.name for handler in self._handlers}
        modules = filter(None, map(sys.modules.get, sorted(self.app.loader.task_modules)))
        self.register(*(task for task in find_tasks(modules) if task.name not in names))
        self._has_tasks = True

    def _register_schedules(self) -> list[str]:
        """Returns an error for each entry that workers cannot run."""
        errors, scheduler = [], Scheduler(self.app)
        for key, entry in sorted(scheduler.schedule.items()):
            try:
                self.handle(job_name(entry), partial(scheduler.run_entry, entry))
                self._core.schedule((job_name(entry), None, {}), scheduler.options_of(entry))
            except ValueError as error:
                errors.append(f'beat_schedule["{key}"]: {error}; {_settings.KEEP_BEAT}')
        return errors

    def _store_rate_limits(self, queues: list[str]) -> None:
        """Celery spaces the starts evenly, so a limit allows at most a tenth of a second's."""
        for name, task in self.app.tasks.items():
            if per_second := _settings.starts_per_second(task):
                rate = math.ceil(per_second / 10)
                for queue in queues:
                    self.queue.limit(
                        queue, rate_limit_group(name), rate=rate, per=rate / per_second
                    )

    def _remove_former_rate_limits(self, queues: list[str]) -> None:
        groups = {rate_limit_group(n) for n, task in self.app.tasks.items() if not task.rate_limit}
        for queue in queues:
            for limit in self.queue.limits(queue):
                if limit["group"] in groups:
                    self.queue.remove_limit(queue, limit["group"])

    def _log_dead_job(self, info: JobInfo, cause: str) -> None:
        if info.name not in self.app.tasks:  # Celery logs the end of its tasks
            super()._log_dead_job(info, cause)

    def _on_starting(self, event: Event) -> None:
        for warning in _settings.find_warnings(self.app):
            log.warning("%s", warning)
        # As in Celery. Otherwise delay() subscribes to the result, and its socket prevents a fork.
        with denied_join_result():
            signals.worker_ready.send(self)

    def _on_child_started(self, event: Event) -> None:
        app = self.app
        if self._is_child:
            multiprocessing.current_process().name = f"ForkPoolWorker-{os.getpid()}"  # for the log
            app.on_after_fork.send(app)
            if app.conf.worker_redirect_stdouts and not self._has_custom_logging:
                app.log.redirect_stdouts(app.conf.worker_redirect_stdouts_level)
        app.loader.init_worker_process()
        signals.worker_process_init.send(None)

    def _on_child_stopping(self, event: Event) -> None:
        signals.worker_process_shutdown.send(None, pid=os.getpid(), exitcode=0)

    def _on_stopping(self, event: Event) -> None:
        self.app.loader.shutdown_worker()
        signals.worker_shutdown.send(self)
