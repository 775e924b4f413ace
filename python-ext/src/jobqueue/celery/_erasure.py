# SPDX-License-Identifier: MIT
"""Extends Queue.forget(), which erases a person's jobs, to the data that only Celery can read.

forget() finds a person's jobs, for example by an argument such as user_id=42. Celery keeps such
data in two more places:

- Inside the messages of other tasks. The first task of a chain carries the later calls.
- In the result backend, where a result can be deleted only by its task's id.

A completed job is normally deleted, and leaves a summary: a short record with its id and arguments.
Once the summary is gone too, nothing says whose the result is. If results may remain,
Eraser.erase() returns a message that tells the user why.
"""
from __future__ import annotations

import math
from datetime import timedelta
from typing import Any

from ..records import JobInfo
from ._canvas import FutureJob, embedded_jobs
from ._inheritance import CHORD_PREFIX, forget_result
from ._push import FRAMEWORK, MAPS

# The store keeps summaries for at least this long, unless a queue exceeds its history_size.
_SUMMARY_SECONDS = 7 * 24 * 3600
_NEEDS_APP_MESSAGE = (
    "Celery keeps results and errors in its result backend, which this program cannot reach; "
    'repeat this with "python -m jobqueue forget --app=MODULE:ATTR"'
)


def _has_backend(app: Any) -> bool:
    return (app.conf.result_backend or "disabled") != "disabled"


def note_result_backend(app: Any) -> None:
    """Notes in jobqueue's database that the application has a result backend.

    A program that calls forget() without the Celery application then fails with _NEEDS_APP_MESSAGE,
    instead of leaving the results behind silently.
    """
    if _has_backend(app):
        app.queue._administer("note_external_records", FRAMEWORK, _NEEDS_APP_MESSAGE)


def _unfinished_chords_message(app: Any, ids: set[str]) -> str | None:
    """Returns a message if results of these tasks stay in an unfinished chord, or else None.

    The Redis backend keeps a second copy of such results, which Celery has no method to delete.
    `ids` has the ids of the erased tasks, and "chord:GROUP_ID" for each chord that they belong to.
    """
    if not str(app.conf.result_backend).startswith(("redis", "sentinel")):
        return None
    chord_ids = [id for id in ids if id.startswith(CHORD_PREFIX)]
    # Until a chord has finished, _inheritance.py keeps a record as the result (`info`) of its id.
    unfinished = [id for id in chord_ids if app.AsyncResult(id).info]
    if not unfinished:
        return None
    has_results = any(app.AsyncResult(id).ready() for id in ids)
    if not has_results:
        return None
    groups = ", ".join(id.removeprefix(CHORD_PREFIX) for id in unfinished)
    return (
        "Celery's Redis backend keeps the results of unfinished chords until result_expires; "
        f"delete the keys whose names contain {groups}"
    )


def _unattributable_results_message(app: Any) -> str | None:
    """Returns a message if results can outlive the jobs and summaries that say whose they are."""
    tasks = [task for name, task in app.tasks.items() if not name.startswith("celery.")]
    if tasks and all(task.ignore_result for task in tasks):
        return None
    expiry = _seconds(app.conf.result_expires) or math.inf
    # keep_done is how long completed jobs are kept in full.
    if _seconds(app.conf.get("jobqueue_worker", {}).get("keep_done")) >= expiry:
        return None

    affected_tasks = _describe_tasks_without_summary(app, expiry)
    if affected_tasks is None:
        return None
    return (
        f"the results of {affected_tasks} cannot be attributed to a person, and stay in "
        "Celery's result backend until result_expires; to erase them in future, set "
        'jobqueue_worker["keep_done"] to result_expires, or set task_ignore_result'
    )


def _describe_tasks_without_summary(app: Any, seconds: float) -> str | None:
    """Says which tasks of the last `seconds` may have no usable summary, or returns None."""
    if seconds > _SUMMARY_SECONDS:
        return "tasks that completed over a week ago"
    # MAPS names the tasks behind chunks(), map() and starmap(). Each makes many calls in one job,
    # and its summary lacks the arguments of these calls.
    if any(app.queue.jobs(state="done", name=name, newer_than=seconds, limit=1) for name in MAPS):
        return "tasks in completed chunks and maps"
    # Look for a queue that has dropped summaries of this period to stay within its size limit.
    queue = app.queue._administer("find_short_history", seconds)
    if queue:
        return f'tasks that exceeded the history_size of queue "{queue}"'
    return None


def _seconds(duration: timedelta | float | None) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else float(duration or 0)


class Eraser:
    """The hooks that the application's Queue calls during an erasure."""

    def __init__(self, app: Any) -> None:
        self._app = app

    def list_embedded(self, job: JobInfo) -> tuple[FutureJob, ...]:
        """Returns the calls inside the job's message, described as jobs for forget() to match."""
        return tuple(embedded_jobs(self._app, job))

    def erase(self, job_ids: list[str]) -> str | None:
        """Deletes the results of the erased jobs. Returns a message if some may remain, or None.

        `job_ids` also has "chord:GROUP_ID" for each chord that these jobs belong to.
        """
        if not _has_backend(self._app):
            return None
        # The job of the task ID has the id "ID" or, for a retry, possibly "ID:retry".
        ids = {id.removesuffix(":retry") for id in job_ids}
        # The check of the chords reads the results, so it must precede their deletion.
        problems = [
            _unattributable_results_message(self._app),
            _unfinished_chords_message(self._app, ids),
        ]
        for id in ids:
            forget_result(self._app, id)
        return "; ".join(filter(None, problems)) or None
