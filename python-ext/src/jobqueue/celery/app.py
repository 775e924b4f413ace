# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""The Celery application whose broker is a jobqueue store."""
from __future__ import annotations

import os
import sys
from functools import cached_property
from typing import Any, NoReturn

import celery
from kombu import Connection

from ..queue import Queue
from ..worker import Worker as BaseWorker
from ._control import Control
from ._settings import open_store, starts_per_second, workers_run_beat
from ._transport import Transport, push_flags


class Celery(celery.Celery):
    """A celery.Celery that publishes tasks as jobs. Safe to use from any thread and after a fork.

    It has these additional settings. Like Celery's own, they can be keyword arguments, or come from
    a configuration object, as in CELERY_JOBQUEUE_DSN.

    - jobqueue_dsn: the store. It defaults to $JOBQUEUE_DSN, and then to broker_url. With the
      broker_url "memory://", the store is always in memory.
    - jobqueue_worker: worker options, such as {"max_processes": 16}.
    - jobqueue_log_level: the level of Celery's loggers in the worker ("WARNING").
    - jobqueue_beat: False if `celery beat` sends the periodic tasks instead of the workers.

    Publishing raises kombu's OperationalError if the store is unavailable, and ImproperlyConfigured
    for a feature that is not supported.
    """

    control_cls = Control
    task_cls: Any

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._transport = type("Transport", (Transport,), {"app": self})
        # Celery selects the class that has delay_on_commit() only if it has not been subclassed.
        uses_django = os.environ.get("DJANGO_SETTINGS_MODULE") and "django" in sys.modules
        if uses_django and self.task_cls == celery.Celery.task_cls and celery.VERSION >= (5, 4):
            self.task_cls = "celery.contrib.django.task:DjangoTask"

    @cached_property
    def queue(self) -> Queue:
        """The Queue that holds the tasks. Raises ImproperlyConfigured if no store is configured."""
        return open_store(self.conf)

    def create_worker(self) -> BaseWorker:
        """Imports the task modules, and returns the worker that `jobqueue work` runs.

        Its run() raises ValueError if the application uses features that are not supported.
        """
        from ._worker import CeleryWorker  # a producer need not load Celery's worker modules

        return CeleryWorker(self)

    def connection_for_write(self, url: str | None = None, **options: Any) -> Any:
        """Returns a kombu Connection to the store, unless `url` names another broker."""
        if url and url not in (self.conf.broker_read_url, self.conf.broker_write_url):
            return super().connection_for_write(url, **options)
        return Connection(
            "jobqueue://",
            transport=self._transport,
            transport_options=dict(self.conf.broker_transport_options),
            connect_timeout=self.conf.broker_connection_timeout,
        )

    connection_for_read = connection_for_write

    def send_task(self, name: str, *args: Any, **options: Any) -> Any:
        """Celery's send_task(), through which every task is published."""
        flags = {
            "id_was_known": bool(options.get("task_id")),
            "rate_limited": bool(starts_per_second(options.get("task_type"))),
        }
        token = push_flags.set(flags)
        try:
            return super().send_task(name, *args, **options)
        finally:
            push_flags.reset(token)

    def Worker(self, **options: Any) -> NoReturn:
        """Refuses `celery worker`, which would ignore the schedules and revocations."""
        sys.exit(
            "error: this application uses jobqueue, so `celery worker` cannot run it; use "
            "`jobqueue work --app=MODULE:ATTR`, with --queue for -Q and --processes for -c"
        )

    def Beat(self, **options: Any) -> Any:
        """Refuses `celery beat` if the workers send the periodic tasks."""
        if workers_run_beat(self.conf):
            sys.exit(
                "error: jobqueue's workers run beat_schedule, so `celery beat` would send each "
                "task twice; remove this process, or set jobqueue_beat=False to keep it"
            )
        return self.subclass_with_self("celery.apps.beat:Beat")(**options)
