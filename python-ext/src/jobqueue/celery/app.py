# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""The Celery application that publishes to a store instead of a broker."""
from __future__ import annotations

import os
import sys
from functools import cached_property
from typing import TYPE_CHECKING, Any

import celery
from kombu import Connection

from ..queue import Queue
from ..worker import Worker as BaseWorker
from ._call import Call, current_call, hide_if_requested
from ._command_line import without_applied_uid
from ._control import Control
from ._deletion import delete_results_with_jobs
from ._events import EventProducer
from ._settings import open_store, starts_per_second
from ._transport import Transport, push_flags

if TYPE_CHECKING:
    from celery import Celery as _Base
else:
    _Base = object


class CeleryMixin(_Base):
    """Makes a library's subclass of celery.Celery behave like jobqueue.celery.Celery.

        class App(CeleryMixin, TenantAwareCeleryApp): ...

    The class statement raises TypeError unless the mixin comes first.
    """

    control_cls = Control
    task_cls: Any
    # The plain application of a running celery_worker fixture (pytest_plugin.py). Its worker cannot
    # read the store, so tasks and control commands go through that application's broker.
    _fixture_app: Any = None

    def __init_subclass__(cls, *args: Any, **options: Any) -> None:
        super().__init_subclass__(*args, **options)
        if celery.Celery in cls.__mro__[: cls.__mro__.index(CeleryMixin)]:
            raise TypeError(
                f"{cls.__name__}: CeleryMixin must precede the Celery class in its bases"
            )

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        # kombu instantiates the transport itself, so the application is passed in a subclass.
        self._transport = type("Transport", (Transport,), {"app": self})

        # Under Django, a plain Celery application uses DjangoTask, which adds delay_on_commit().
        # Celery does not do that for an application of a subclass, such as this one.
        uses_django = os.environ.get("DJANGO_SETTINGS_MODULE") and "django" in sys.modules
        if uses_django and self.task_cls == celery.Celery.task_cls and celery.VERSION >= (5, 4):
            self.task_cls = "celery.contrib.django.task:DjangoTask"

    @cached_property
    def queue(self) -> Queue:
        """The Queue that holds the tasks. Raises ImproperlyConfigured if no store is configured."""
        queue = open_store(self)
        delete_results_with_jobs(self, queue)
        return queue

    @cached_property
    def _event_producer(self) -> EventProducer:
        return EventProducer(self)

    def create_worker(self) -> BaseWorker:
        """Imports the task modules, and returns the worker that `jobqueue work` runs.

        Its run() raises ValueError if the application uses features that are not supported.
        """
        from ._worker import CeleryWorker  # a producer need not load Celery's worker modules

        return CeleryWorker(self)

    def connection_for_write(self, url: str | None = None, *args: Any, **options: Any) -> Any:
        """Returns a kombu Connection to the store, unless `url` names another broker."""
        if url and url not in (self.conf.broker_read_url, self.conf.broker_write_url):
            return super().connection_for_write(url, *args, **options)
        return Connection(
            "jobqueue://",
            transport=self._transport,
            transport_options=dict(self.conf.broker_transport_options),
            connect_timeout=self.conf.broker_connection_timeout,
        )

    connection_for_read = connection_for_write

    def producer_or_acquire(self, *args: Any, **options: Any) -> Any:
        """Returns the context manager for the producer that publishes a task."""
        if self._fixture_app:
            return self._fixture_app.producer_or_acquire(*args, **options)
        return super().producer_or_acquire(*args, **options)

    def send_task(self, name: str, *args: Any, **options: Any) -> Any:
        """Celery's send_task(), through which every task is published.

        Celery gives the transport only the serialized message. Two context variables, push_flags
        and current_call, carry the other facts that the transport stores with the job.
        """
        given_task = options.get("task_type")  # the Task object; absent in a call by name
        flags = {
            # A task that got its id earlier, as in a chain, may already have been revoked.
            "id_was_known": bool(options.get("task_id")),
            "rate_limited": bool(starts_per_second(given_task)),
        }
        hide_if_requested(options)

        task = given_task
        # Reading self.tasks finalizes the application, which raises without autofinalize.
        if task is None and (self.finalized or self.autofinalize):
            task = self.tasks.get(name)
        # A receiver of before_task_publish (_call.py) fills in the arguments.
        call = Call(task, args=(), kwargs={})

        flags_token = push_flags.set(flags)
        call_token = current_call.set(call)
        try:
            return super().send_task(name, *args, **options)
        finally:
            push_flags.reset(flags_token)
            current_call.reset(call_token)

    def start(self, argv: Any = None, *args: Any, **options: Any) -> Any:
        """Runs a command of Celery, as worker_main() does. A restart may repeat its --uid."""
        return super().start(argv and without_applied_uid(argv), *args, **options)

    def Worker(self, **options: Any) -> Any:
        """Returns what `celery worker` and worker_main() run, with start(), stop() and exitcode."""
        from ._commands import WorkerCommand

        return WorkerCommand(self, options)

    def Beat(self, *args: Any, **options: Any) -> Any:
        """Returns Celery's beat. It skips the entries that a live `jobqueue work` sends."""
        from ._commands import BeatCommand

        return BeatCommand(*args, **{**options, "app": self})


class Celery(CeleryMixin, celery.Celery):
    """A celery.Celery that publishes tasks as jobs. Safe to use from any thread and after a fork.

    It has these additional settings. Like Celery's own, they can be keyword arguments, or come from
    a configuration object, as in CELERY_JOBQUEUE_DSN.

    - jobqueue_dsn: the store. It defaults to $JOBQUEUE_DSN, and then to broker_url. With the
      broker_url "memory://", the store is always in memory.
    - jobqueue_worker: worker options, such as {"max_processes": 16}.
    - jobqueue_log_level: the level of Celery's loggers in `jobqueue work` ("WARNING").
    - jobqueue_job_loggers: the loggers to copy to a job's log, besides the root and task loggers.
    - jobqueue_beat: whether the workers send the periodic tasks. By default, `jobqueue work` does,
      and `celery worker` leaves them to `celery beat`.

    Publishing raises kombu's OperationalError if the store is unavailable, and ImproperlyConfigured
    for a feature that is not supported.
    """
