# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Runs beat_schedule without a beat process.

Each entry becomes a jobqueue schedule, which pushes a small trigger job whenever the entry is due.
That job does not run the task, but publishes it as beat does. The task's apply_async(), the
publishing signals and lazy arguments therefore run each time.
"""
from __future__ import annotations

import hashlib
from datetime import datetime
from typing import Any

from celery import beat, schedules
from celery.exceptions import ImproperlyConfigured

from .._core import Job
from ._settings import is_broadcast, refuse_broadcast

_MAX_NAME_BYTES = 128
_HIGHEST_PRIORITY = 9
_RETRY_SECONDS = 10


class Scheduler(beat.Scheduler):
    """Holds the entries and publishes their tasks. jobqueue decides when they are due."""

    def setup_schedule(self, *args: Any, **options: Any) -> None:
        self.merge_inplace(self.app.conf.beat_schedule)
        # Celery's only default entry deletes expired results.
        if self.app.conf.result_backend:
            self.install_default_entries(self.schedule)

    def options_of(self, entry: Any) -> dict[str, Any]:
        """Returns the options of the entry's schedule. Raises ValueError if it cannot have one."""
        task = self.app.tasks.get(entry.task)
        options = {"queue": getattr(task, "queue", None), **entry.options}
        route = self.app.amqp.router.route(options, entry.task, entry.args, entry.kwargs, task)
        # The trigger job uses the task's queue, the only one that is sure to have a worker.
        queue = route.get("queue", self.app.amqp.default_queue)
        if is_broadcast(queue):
            raise ImproperlyConfigured(refuse_broadcast(queue))
        result = {"queue": queue.name, "priority": _HIGHEST_PRIORITY}
        result |= self._timing(entry.schedule)
        expires = entry.options.get("expires", getattr(task, "expires", None))
        if expires and isinstance(expires, (int, float)):
            result |= {"expires": expires, "on_expire": "drop"}
        return result

    def _timing(self, schedule: Any) -> dict[str, Any]:
        if type(schedule) is schedules.schedule and not schedule.relative:
            return {"every": schedule.seconds}
        if type(schedule) is not schedules.crontab or schedule.nowfun:
            raise ValueError(
                f"workers cannot run the schedule {schedule!r}, only a plain interval or crontab"
            )
        fields = (
            _cron_field(schedule.minute, 60),
            _cron_field(schedule.hour, 24),
            _cron_field(schedule.day_of_month, 31),
            _cron_field(schedule.month_of_year, 12),
            "*" if _restricts_both_days(schedule) else _cron_field(schedule.day_of_week, 7),
        )
        return {"cron": " ".join(fields), "timezone": str(self.app.timezone)}

    def run_entry(self, entry: Any, job: Job, payload: Any) -> None:
        """Publishes the entry's task. This is the handler of the trigger job."""
        if _restricts_both_days(entry.schedule):
            due = datetime.fromisoformat(job.context["scheduled_at"]).astimezone(self.app.timezone)
            if due.isoweekday() % 7 not in entry.schedule.day_of_week:  # Sunday is 0
                return
        self._trigger_job = job  # for apply_async(), which apply_entry() calls
        self.apply_entry(entry)

    def apply_async(self, *args: Any, **options: Any) -> Any:
        """Retries the job if publishing fails, because apply_entry() only logs the error."""
        try:
            return super().apply_async(*args, **options)
        except beat.SchedulingError as error:
            self._trigger_job.release(_RETRY_SECONDS, error=error)
            raise


def job_name(entry: Any) -> str:
    """Returns the name of the entry's job and schedule.

    A long name is shortened, because add_periodic_task() names an entry after all its arguments.
    """
    name = f"beat:{entry.name}"
    if len(name.encode()) <= _MAX_NAME_BYTES and name.isprintable():
        return name
    return f"beat:{entry.task[-100:]}:{hashlib.sha256(name.encode()).hexdigest()[:16]}"


def _cron_field(values: set[int], possible_count: int) -> str:
    return "*" if len(values) == possible_count else ",".join(map(str, sorted(values)))


def _restricts_both_days(schedule: Any) -> bool:
    """Whether a crontab restricts both the day of the month and the day of the week.

    Celery then requires both to match, whereas cron requires either. The cron expression therefore
    omits the day of the week, and run_entry() checks it.
    """
    is_crontab = isinstance(schedule, schedules.crontab)
    return is_crontab and len(schedule.day_of_month) < 31 and len(schedule.day_of_week) < 7
