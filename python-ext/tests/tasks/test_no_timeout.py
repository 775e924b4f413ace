# SPDX-License-Identifier: MIT
"""`timeout=None` in a handler's declaration means no timeout (rule I1)."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from jobqueue import Job, Queue, Worker, task

Declare = Callable[..., object]


def has_timeout(job: Job, payload: Any = None) -> bool:
    return job.remaining() is not None


DECLARATIONS: dict[str, Declare] = {
    "task": lambda worker, **options: worker.register(task("export", **options)(has_timeout)),
    "handle": lambda worker, **options: worker.handle("export", has_timeout, **options),
    "resolver": lambda worker, **options: worker.resolver(
        lambda name: task(name, **options)(has_timeout)
    ),
}


def run(queue: Queue, worker: Worker, **push_options: Any) -> Any:
    id = queue.push("export", track=True, **push_options)
    assert worker.run(stop_when_empty=True, processes=0, output="quiet") == 0
    return queue.wait(id, 0)


@pytest.mark.parametrize("declare", DECLARATIONS.values(), ids=DECLARATIONS)
@pytest.mark.parametrize("options, expected", [({"timeout": None}, False), ({}, True)], ids=str)
def test_only_an_omitted_timeout_is_the_workers(
    queue: Queue, declare: Declare, options: dict[str, Any], expected: bool
) -> None:
    worker = Worker(queue, timeout=600)
    declare(worker, **options)
    assert run(queue, worker) is expected


def test_none_overrides_the_timeout_of_a_task(queue: Queue) -> None:
    export = task("export", timeout=600)(has_timeout)
    assert run(queue, Worker(queue).handle("export", export, timeout=None)) is False


def test_a_push_still_sets_a_timeout(queue: Queue) -> None:
    worker = Worker(queue).handle("export", has_timeout, timeout=None)
    assert run(queue, worker, timeout=600) is True


def test_none_in_a_push_keeps_the_timeout_of_the_handler(queue: Queue) -> None:
    worker = Worker(queue).handle("export", has_timeout, timeout=600)
    assert run(queue, worker, timeout=None) is True
