# SPDX-License-Identifier: MIT
"""Deletes the oldest failed tasks before they fill Redis (rule F15)."""
from __future__ import annotations

from typing import Any

from .._util.reporting import log
from ..errors import JobStop, JobTimeout
from ._settings import DEFAULT_KEEP_DEAD


def enforce_dead_budget(app: Any, failed_queue: str | None) -> None:
    """Call this with the queue of a task that has failed, or with None when a worker starts."""
    administer = app.queue._administer
    if not administer("has_dead_budget"):
        return
    prefix = queues = None
    names = list(app.tasks)
    try:
        ids = administer(
            "find_excess_dead_jobs", failed_queue, prefix, queues, names, DEFAULT_KEEP_DEAD
        )
        needs_hooks = True  # they store the result of a task that could not do so itself
        deleted = administer("discard_dead_jobs", ids, needs_hooks) if ids else 0
    except (JobStop, JobTimeout):
        raise
    except Exception as error:  # the task's failure must still be reported
        if failed_queue:  # a worker that starts reports an outage itself
            log.warning("Cannot delete old failed tasks: %s", error)
        return
    if deleted:
        log.warning(
            "Deleted the oldest failed tasks (%d), so that they do not fill Redis. "
            "Set keep_dead to keep them.",
            deleted,
        )
