# SPDX-License-Identifier: MIT
"""Extends Queue.forget(), which erases a person's jobs, to the data that only Celery can read.

That is the results in Celery's result backend, and the calls inside the messages of other tasks
(see _canvas.py). A result can be deleted only by its task's id. The id comes from the job or, once
that has completed, from its summary, the short record that the store keeps as history. If results
may remain, Eraser.erase() returns a message that tells the user why.
"""
from __future__ import annotations

import math
from datetime import timedelta
from typing import Any

from ..records import JobInfo
from ._canvas import Item, embedded_jobs
from ._inheritance import CHORD_PREFIX, forget_result
from ._transport import FRAMEWORK, MAPS

# The store keeps summaries for at least this long, unless a queue exceeds its history_size.
_SUMMARY_SECONDS = 7 * 24 * 3600
_NOTICE = (
    "Celery keeps results and errors in its result backend, which this program cannot reach; "
    'repeat this with "python -m jobqueue forget --app=MODULE:ATTR"'
)


def _has_backend(app: Any) -> bool:
    return (app.conf.result_backend or "disabled") != "disabled"


def note_result_backend(app: Any) -> None:
    """Notes in jobqueue's database that the application has a result backend.

    A program that calls forget() without the Celery application then fails with _NOTICE, instead of
    leaving the results behind silently.
    """
    if _has_backend(app):
        app.queue._administer("note_external_records", FRAMEWORK, _NOTICE)


def _unfinished_chords_message(app: Any, ids: set[str]) -> str | None:
    """Returns a message if results of these tasks stay in an unfinished chord, or else None.

    The Redis backend keeps a second copy of such results, which Celery has no method to delete.
    """
    if not str(app.conf.result_backend).startswith(("redis", "sentinel")):
        return None
    # `ids` also has the tasks' chords. _inheritance.py keeps a result under a chord's id until the
    # chord has finished.
    chords = [id for id in ids if id.startswith(CHORD_PREFIX) and app.AsyncResult(id).info]
    if not chords or not any(app.AsyncResult(id).ready() for id in ids):
        return None
    groups = ", ".join(id.removeprefix(CHORD_PREFIX) for id in chords)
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

    if expiry > _SUMMARY_SECONDS:
        which = "that completed over a week ago"
    elif any(app.queue.jobs(state="done", name=name, newer_than=expiry, limit=1) for name in MAPS):
        which = "in completed chunks and maps"  # their summaries lack the arguments of the calls
    elif queue := app.queue._administer("find_short_history", expiry):
        which = f'that exceeded the history_size of queue "{queue}"'
    else:
        return None
    return (
        f"the results of tasks {which} cannot be attributed to a person, and stay in Celery's "
        "result backend until result_expires; to erase them in future, set "
        'jobqueue_worker["keep_done"] to result_expires, or set task_ignore_result'
    )


def _seconds(duration: timedelta | float | None) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else float(duration or 0)


class Eraser:
    """The hooks that the application's Queue calls during an erasure."""

    def __init__(self, app: Any) -> None:
        self._app = app

    def list_embedded(self, job: JobInfo) -> tuple[Item, ...]:
        """Returns the calls inside the job's message, described as jobs for forget() to match."""
        return tuple(embedded_jobs(self._app, job))

    def erase(self, job_ids: list[str]) -> str | None:
        """Deletes the results of the erased jobs. Returns a message if some may remain, or None."""
        if not _has_backend(self._app):
            return None
        # A job has the id of its task, possibly with this suffix (see _revocation.job_ids).
        ids = {id.removesuffix(":retry") for id in job_ids}
        problems = _unattributable_results_message(self._app), _unfinished_chords_message(
            self._app, ids
        )
        for id in ids:
            forget_result(self._app, id)
        return "; ".join(filter(None, problems)) or None
