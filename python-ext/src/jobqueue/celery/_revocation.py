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
from ..queue import Queue

MARKERS = "celery.revoked"  # the job name and the queue of all markers
RETRY_SUFFIX = ":retry"
_MARKER_SECONDS = 3 * 3600  # as long as Celery's workers remember a revocation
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


def mark_revoked(queue: Queue, task_id: Any, signal: int | None) -> None:
    _add_marker(queue, _marker_id(task_id))
    if signal not in (None, SIGTERM):
        _add_marker(queue, _marker_id(task_id, "signal"), signal)


def end_revocation(queue: Queue, task_id: Any) -> None:
    """Deletes the task's markers, so that it can run again."""
    for id in _marker_id(task_id), _marker_id(task_id, "signal"):
        if queue.find(id):
            with suppress(ActionIncomplete):  # the marker has just expired
                queue.delete(id)


def _add_marker(queue: Queue, id: str, payload: int | None = None) -> None:
    """Stores a marker, unless it exists. The push options keep it readable after it is done."""
    queue.push(
        MARKERS,
        payload,
        queue=MARKERS,
        id=id,
        idempotent=True,
        idempotent_for=_MARKER_SECONDS,
        track=True,
    )
    # No worker serves this queue, so complete the marker here, with any that a crash has left.
    while marker := queue.reserve(MARKERS):
        marker.done()
