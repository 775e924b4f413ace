# SPDX-License-Identifier: MIT
"""Removes a task's entry in the result backend when its job is deleted."""
from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Any

from ..queue import Queue
from ..records import JobInfo
from ._revocation import MARKERS, RETRY_SUFFIX


def delete_results_with_jobs(app: Any, queue: Queue) -> None:
    # Without a listener, the library need not read the jobs that it deletes.
    if (app.backend_cls or app.conf.result_backend or "disabled") != "disabled":
        queue._set_deletion_listener(partial(_delete_results, app))


def purge(app: Any, queue_name: str) -> int:
    """Deletes the waiting tasks. Like Celery's purge, it does not use the result backend."""
    app.queue._set_deletion_listener(None)
    try:
        return int(app.queue.clear(queue_name))
    finally:
        delete_results_with_jobs(app, app.queue)


def _delete_results(app: Any, jobs: list[JobInfo]) -> None:
    ids = [job.id.removesuffix(RETRY_SUFFIX) for job in jobs if job.name != MARKERS]
    for position, id in enumerate(ids):
        try:
            # The file system backend raises for a missing result, and rpc:// stores none.
            with suppress(FileNotFoundError, NotImplementedError):
                app.AsyncResult(id).forget()
        except Exception as error:  # each further task could wait for the same timeout
            raise RuntimeError(
                f"Celery's results of {len(ids) - position} of the deleted tasks, such as "
                f'"{id}", remain until result_expires: {error!r}'
            ) from error
