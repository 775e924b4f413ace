# SPDX-License-Identifier: MIT
"""The job ids of a task, and the records of its revocation.

revoke() cancels the task's jobs. A later task of a chain has no job yet, so it also leaves a
marker: a completed, retained job whose id is derived from the task's. A second marker has the Unix
signal of a termination, if that is not SIGTERM.
"""
from __future__ import annotations

import hashlib
import re
from contextlib import suppress
from signal import SIGTERM
from typing import Any

from ..errors import NotFound, StoreError
from ..queue import Queue

_MARKERS = "celery.revoked"  # their name and their queue
_MARKER_SECONDS = 3 * 3600  # as long as Celery's workers remember a revocation
_USABLE_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,99}")


def job_ids(task_id: Any) -> tuple[str, str]:
    """Returns the two ids that the task's job can have.

    replace() and retry(queue=...) need the second, because they publish while the first job exists.
    """
    id = str(task_id)
    if not _USABLE_ID.fullmatch(id):
        id = hashlib.sha256(id.encode()).hexdigest()
    return id, f"{id}:retry"


def _marker_id(task_id: Any, kind: str = "revoked") -> str:
    return f"{job_ids(task_id)[0]}:{kind}"


def is_revoked(queue: Queue, task_id: Any) -> bool:
    return queue.find(_marker_id(task_id)) is not None


def termination_signal(queue: Queue, task_id: Any) -> int:
    with suppress(StoreError):
        if marker := queue.find(_marker_id(task_id, "signal")):
            return int(marker.payload)
    return SIGTERM


def mark_revoked(queue: Queue, task_id: Any, signal: int | None) -> None:
    _add_marker(queue, _marker_id(task_id))
    if signal not in (None, SIGTERM):
        _add_marker(queue, _marker_id(task_id, "signal"), signal)


def end_revocation(queue: Queue, task_id: Any) -> None:
    for id in _marker_id(task_id), _marker_id(task_id, "signal"):
        if queue.find(id):
            with suppress(NotFound):  # the marker has just expired
                queue.forget(id)


def _add_marker(queue: Queue, id: str, payload: int | None = None) -> None:
    queue.push(
        _MARKERS,
        payload,
        queue=_MARKERS,
        id=id,
        idempotent=True,
        idempotent_for=_MARKER_SECONDS,
        track=True,
    )
    while marker := queue.reserve(_MARKERS):
        marker.done()
