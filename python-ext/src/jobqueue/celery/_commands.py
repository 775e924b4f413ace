# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""`celery worker` and `celery beat`, which Celery's command line gets from app.Worker and app.Beat.

Celery has already parsed the options, and has applied --detach, --uid, --gid and --workdir.
"""
from __future__ import annotations

import logging
import os
import signal
import sys
from contextlib import ExitStack, suppress
from importlib.metadata import entry_points
from typing import Any

from celery import beat, platforms
from celery.apps.beat import Beat
from celery.exceptions import ImproperlyConfigured
from kombu.utils.imports import symbol_by_name

from .._util.reporting import log
from .._worker.streams import flush_output
from ..errors import QueueError, StoreError
from ._beat import job_name
from ._command_line import repeatable_command
from ._settings import as_names
from ._worker import CeleryWorker


class WorkerCommand:
    """Runs jobqueue's worker with the options of `celery worker`."""

    def __init__(self, app: Any, options: dict[str, Any]) -> None:
        self.app, self.options = app, options
        self.exitcode: int | None = None

    def start(self) -> None:
        """Returns when the worker has stopped. Exits with 2 if it is misconfigured."""
        has_terminal = os.isatty(1)
        command = repeatable_command()
        try:
            worker = self._worker = CeleryWorker(self.app, self.options)
        except ImproperlyConfigured as error:
            return self._exit_with(error)
        for index, word in enumerate(command):
            if word != sys.orig_argv[index]:
                worker._core.set_argument(index, os.fsencode(word))
        with ExitStack() as cleanup:
            worker.before_start = lambda: self._apply_startup_options(cleanup)
            try:
                code = worker.run(as_names(self.options.get("queues")))
                self.exitcode = worker.shutdown.exit_code(code)
            except (ValueError, QueueError) as error:
                self._exit_with(error)
        # As in Celery, SIGHUP restarts the worker, unless it may mean that the terminal closed.
        has_hangup = worker._core.count_stop_signals(signal.SIGHUP)
        if has_hangup and not worker.shutdown.requests() and not has_terminal:
            flush_output()
            os.execv(sys.executable, [sys.executable, *command[1:]])
        if self.exitcode:  # Celery 5.2 ignores the attribute
            sys.exit(self.exitcode)

    def stop(self) -> None:
        """Stops the started worker after its running tasks."""
        self._worker.stop()

    def _exit_with(self, error: Exception) -> None:
        if logfile := self.options.get("logfile"):  # a detached worker has no standard error
            self.app.log.setup(logging.ERROR, logfile, hostname=self.options.get("hostname"))
            log.critical("%s", error)
        print(f"error: {error}", file=sys.__stderr__)
        sys.exit(1 if isinstance(error, StoreError) else 2)

    def _apply_startup_options(self, cleanup: ExitStack) -> None:
        """Applies --pidfile, --purge and --beat. `cleanup` ends when the worker has stopped."""
        app, options = self.app, self.options
        # In a rolling restart, the first process has purged already and keeps the pid file.
        is_first = not self._worker._core.is_supervised()
        if is_first and options.get("pidfile"):
            cleanup.callback(platforms.create_pidlock(options["pidfile"]).release)
        if is_first and options.get("purge"):
            log.warning("--purge deleted %d waiting tasks", app.control.purge())
        if options.get("beat"):
            # The forked beat process closes its descriptors, so it must inherit no connection.
            app.queue.close()
            service = beat.EmbeddedService(
                app,
                schedule_filename=options.get("schedule_filename"),
                scheduler_cls=_scheduler_class(
                    app, options.get("scheduler") or app.conf.beat_scheduler
                ),
            )
            service.start()
            running_beat = cleanup.enter_context(self._worker.embedded_beat)
            running_beat.callback(service.join)
            running_beat.callback(service.stop)


def _scheduler_class(app: Any, name: Any) -> Any:
    """Returns a subclass of beat's scheduler that skips the entries which a live worker runs.

    jobqueue's workers can run beat_schedule themselves (see _beat.py). With beat running as well,
    each task would be sent twice.
    """
    aliases = {each.name: each.value for each in entry_points(group="celery.beat_schedulers")}
    base = symbol_by_name(name, aliases)

    def apply_entry(self: Any, entry: Any, *args: Any, **kwargs: Any) -> None:
        handler = f"{job_name(entry)}@1"  # workers list their handlers as NAME@VERSION
        with suppress(StoreError):  # publishing the task below reports an outage
            if any(handler in each["handlers"] for each in app.queue.workers()):
                return log.info('beat skips "%s", because a worker sends it', entry.name)
        base.apply_entry(self, entry, *args, **kwargs)

    return type(base.__name__, (base,), {"apply_entry": apply_entry, "__module__": base.__module__})


class BeatCommand(Beat):  # type: ignore[misc]
    """Celery's beat, without the entries that jobqueue's workers send themselves."""

    scheduler_cls: Any

    def start_scheduler(self, *args: Any, **kwargs: Any) -> None:
        # Django is set up only now, and a scheduler may import its models.
        self.scheduler_cls = _scheduler_class(self.app, self.scheduler_cls)
        super().start_scheduler(*args, **kwargs)
