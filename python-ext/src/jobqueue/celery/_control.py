# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""The remote control commands that the store can answer.

revoke() cancels the task's jobs. A retry or a later task of a chain has no job yet, so it also
leaves a marker: a completed, retained job whose id is derived from the task's.
"""
from __future__ import annotations

import hashlib
import re
from contextlib import suppress
from signal import SIGKILL, SIGTERM
from typing import Any

from celery import VERSION, platforms
from celery.app import control
from kombu.utils.functional import maybe_list

from ..errors import NotFound
from ..queue import Queue

_MARKERS = "celery.revoked"  # their name and their queue
_MARKER_SECONDS = 3 * 3600  # as long as Celery's workers remember a revocation
_USABLE_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,99}")


def job_ids(task_id: Any) -> tuple[str, str]:
    """A task has two job ids, because it publishes its retry while its own job still exists."""
    id = str(task_id)
    if not _USABLE_ID.fullmatch(id):
        id = hashlib.sha256(id.encode()).hexdigest()
    return id, f"{id}:retry"


def _marker_id(task_id: Any) -> str:
    return f"{job_ids(task_id)[0]}:revoked"


def is_revoked(queue: Queue, task_id: Any) -> bool:
    return queue.find(_marker_id(task_id)) is not None


def end_revocation(queue: Queue, task_id: Any) -> None:
    if is_revoked(queue, task_id):
        with suppress(NotFound):  # the marker has just expired
            queue.forget(_marker_id(task_id))


def _add_marker(queue: Queue, task_id: Any) -> None:
    id = _marker_id(task_id)
    queue.push(
        _MARKERS, queue=_MARKERS, id=id, idempotent=True, idempotent_for=_MARKER_SECONDS, track=True
    )
    while marker := queue.reserve(_MARKERS):
        marker.done()


class Control(control.Control):
    """app.control. It supports revoke(), terminate(), purge() and ping()."""

    def revoke(
        self,
        task_id: Any,
        destination: Any = None,
        terminate: bool = False,
        signal: Any = None,
        **options: Any,
    ) -> None:
        """Revokes one task or a list of tasks, on all workers, even if none is running."""
        if terminate and platforms.signals.signum(signal or SIGTERM) not in (SIGTERM, SIGKILL):
            raise NotImplementedError(
                f"revoke(): jobqueue cannot send {signal} to a task; use SIGTERM or SIGKILL"
            )
        for id in maybe_list(task_id) or ():
            _add_marker(self.app.queue, id)
            if VERSION >= (5, 6, 2):  # before, the state changed only when the task was discarded
                self.app.backend.mark_as_revoked(str(id), "revoked")
            for job_id in job_ids(id):
                self.app.queue.cancel(job_id, hard=bool(terminate))

    def broadcast(
        self, command: str, arguments: Any = None, destination: Any = None, **options: Any
    ) -> list[dict[str, Any]]:
        """Answers "ping", which health checks use, for each host that has a live worker.

        Raises NotImplementedError for the other commands, including those of inspect().
        """
        if command != "ping":
            raise NotImplementedError(
                f'jobqueue does not support Celery\'s remote control command "{command}"; use the '
                "jobqueue commands, or methods of app.queue such as workers(), jobs() and stats()"
            )
        workers = self.app.queue.workers()  # including callers of reserve(), which have no handlers
        nodes = sorted({f"celery@{worker['host']}" for worker in workers if worker["handlers"]})
        replies = [{node: {"ok": "pong"}} for node in nodes if node in (destination or nodes)]
        if callback := options.get("callback"):
            for reply in replies:
                callback(reply)
        return replies
