# SPDX-License-Identifier: MIT
"""Derives job ids from a Celery task's id, and remembers which tasks are revoked.

revoke() cancels the task's jobs. A later task of a chain has no job yet, so revoke() also leaves a
marker, which a worker looks up before it runs that task. A marker is a dummy job that serves as a
key with an expiry: it is completed at once, and then kept for _MARKER_SECONDS.

    TASK_ID:revoked   The task is revoked.
    TASK_ID:signal    The payload is the Unix signal that terminates the task, if not SIGTERM.
"""
from __future__ import annotations

import hashlib
import re
from contextlib import suppress
from signal import SIGTERM
from typing import Any

from ..errors import ActionIncomplete, StoreError
from ..queue import Message, PushResult, Queue

MARKERS = "celery.revoked"  # the job name and the queue of all markers
RETRY_SUFFIX = ":retry"
_MARKER_SECONDS = 3 * 3600  # as long as Celery's workers remember a revocation
_MAX_REASONS = 1000  # ActionIncomplete says for this many jobs why they were skipped
_USABLE_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,99}")


def job_ids(task_id: Any) -> tuple[str, str]:
    """Returns the two ids that the task's job can have.

    replace() and retry(queue=...) need the second, because they publish while the first job exists.
    """
    id = str(task_id)
    if not _USABLE_ID.fullmatch(id):
        id = hashlib.sha256(id.encode()).hexdigest()
    return id, id + RETRY_SUFFIX


def _marker_id(task_id: Any, kind: str = "revoked") -> str:
    return f"{job_ids(task_id)[0]}:{kind}"


def is_revoked(queue: Queue, task_id: Any) -> bool:
    return queue.find(_marker_id(task_id)) is not None


def termination_signal(queue: Queue, task_id: Any) -> int:
    """Returns the signal that was given to revoke(), or SIGTERM if none can be read."""
    with suppress(StoreError):
        if marker := queue.find(_marker_id(task_id, "signal")):
            return int(marker.payload)
    return SIGTERM


def mark_revoked(queue: Queue, task_ids: list[str], signal: int | None) -> None:
    """Stores the tasks' markers, unless they exist."""
    markers = [_marker(_marker_id(id)) for id in task_ids]
    if signal not in (None, SIGTERM):
        markers += [_marker(_marker_id(id, "signal"), signal) for id in task_ids]
    _add_markers(queue, markers)


def cancel_jobs(queue: Queue, task_ids: list[str], hard: bool) -> None:
    ids = [job_id for task_id in task_ids for job_id in job_ids(task_id)]
    for start in range(0, len(ids), _MAX_REASONS):
        queue._cancel_unless_ended(ids[start : start + _MAX_REASONS], hard=hard)


def end_revocation(queue: Queue, task_id: Any) -> None:
    """Deletes the task's markers, so that it can run again."""
    for id in _marker_id(task_id), _marker_id(task_id, "signal"):
        if queue.find(id):
            with suppress(ActionIncomplete):  # the marker has just expired
                queue.delete(id)


def _marker(id: str, payload: int | None = None) -> Message:
    """The push options keep it readable after it is done."""
    options = {"idempotent": True, "idempotent_for": _MARKER_SECONDS, "track": True}
    return MARKERS, payload, {"queue": MARKERS, "id": id, **options}


def _add_markers(queue: Queue, markers: list[Message]) -> None:
    results: list[PushResult] = []
    queue.push_many(markers, results.extend)
    for result in results:
        if isinstance(result, Exception):
            raise result
    # No worker serves this queue, so complete the markers here, with any that a crash has left.
    queue._administer("complete_ready_jobs", MARKERS)
