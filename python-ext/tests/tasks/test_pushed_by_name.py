# SPDX-License-Identifier: MIT
"""A task whose job is pushed by name, as another language does it."""
from __future__ import annotations

from typing import Any

import pytest

from jobqueue import Queue, Worker, task


@pytest.mark.parametrize("payload", [None, {}, []])
def test_an_empty_payload_stands_for_no_arguments(queue: Queue, payload: Any) -> None:
    """Rule A3: PHP stores an empty array as a list."""

    @task("count")
    def count(start: int = 5) -> int:
        return start

    id = queue.push("count", payload, track=True)
    assert Worker(queue, tasks=[count]).run_next()
    assert queue.wait(id, 0) == 5
