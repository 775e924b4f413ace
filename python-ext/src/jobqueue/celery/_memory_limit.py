# SPDX-License-Identifier: MIT
"""Applies worker_max_memory_per_child, which limits the peak resident size of a child.

The option recycle_memory cannot stand in for it, because that leaves out the loaded application.
"""
from __future__ import annotations

import resource
import sys

from ..records import Event
from ..worker import Worker

# Without this room, a limit below the application's size would replace the child after each task.
_MIN_GROWTH_KB = 32 * 1024


def _peak_kb() -> int:
    size = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return size // 1024 if sys.platform == "darwin" else size


def limit_memory(worker: Worker, limit_kb: int) -> None:
    """Applies worker_max_memory_per_child, which limits the peak resident size of a child.

    The option recycle_memory cannot stand in for it, because that omits the loaded application.
    """

    def leave_room(event: Event) -> None:
        nonlocal limit_kb
        limit_kb = max(limit_kb, _peak_kb() + _MIN_GROWTH_KB)

    def check() -> None:
        if (size := _peak_kb()) > limit_kb:
            worker._core.retire(f"it has used {size // 1024} MB, above worker_max_memory_per_child")

    def check_after_job(event: Event) -> None:
        assert event.job
        event.job.defer(check)

    worker.on("child.started", leave_room)
    worker.on("job.processing", check_after_job)
