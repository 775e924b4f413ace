# SPDX-License-Identifier: MIT
"""Turns the rate_limit of a Celery task into a limit on the group of its jobs."""
from __future__ import annotations

import math
from typing import Any

from .. import _core
from .._declared_limits import DeclaredLimits
from . import _settings


def rate_limit_group(task_name: str) -> str:
    return f"task:{task_name}"


def declare_rate_limits(app: Any, worker: _core.Worker, queues: list[str]) -> None:
    """Declares each task's rate_limit as a limit of `rate` starts in `per` seconds.

    Celery spaces the starts evenly. To avoid bursts, `rate` covers only a tenth of a second,
    rounded up: "100/s" becomes 10 in 0.1 seconds, and "6/m" becomes 1 in 10 seconds.
    """
    if app.conf.worker_disable_rate_limits:
        return  # an empty list would remove the limits for the other workers too
    declared = DeclaredLimits(worker, "from Celery's rate_limit")
    for name, task in app.tasks.items():
        if per_second := _settings.starts_per_second(task):
            rate = math.ceil(per_second / 10)
            group = rate_limit_group(name)
            for queue in queues:
                declared.add(queue, group=group, rate=rate, per=rate / per_second)
