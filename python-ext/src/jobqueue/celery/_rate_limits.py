# SPDX-License-Identifier: MIT
"""Turns the rate_limit of Celery tasks into limits in jobqueue's database.

Such a limit applies to the jobs of a queue that have the same key, called their group. The jobs of
a task with a rate_limit are pushed with the group "task:NAME", and a worker saves the limit for
that group when it starts.
"""
from __future__ import annotations

import math
from typing import Any

from ..queue import Queue
from . import _settings


def rate_limit_group(task_name: str) -> str:
    return f"task:{task_name}"


def store_rate_limits(app: Any, store: Queue, queues: list[str]) -> None:
    """Saves each task's rate_limit as a limit of `rate` starts in `per` seconds.

    Celery spaces the starts evenly. To avoid bursts, `rate` covers only a tenth of a second,
    rounded up: "100/s" becomes 10 in 0.1 seconds, and "6/m" becomes 1 in 10 seconds.
    """
    for name, task in app.tasks.items():
        if per_second := _settings.starts_per_second(task):
            rate = math.ceil(per_second / 10)
            for queue in queues:
                store.limit(queue, rate_limit_group(name), rate=rate, per=rate / per_second)


def remove_former_rate_limits(app: Any, store: Queue, queues: list[str]) -> None:
    groups = {rate_limit_group(n) for n, task in app.tasks.items() if not task.rate_limit}
    for queue in queues:
        for limit in store.limits(queue):
            if limit["group"] in groups:
                store.remove_limit(queue, limit["group"])
