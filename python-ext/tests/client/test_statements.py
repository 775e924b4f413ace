# SPDX-License-Identifier: MIT
"""An invalid guard or fenced statement raises ValueError with the server's message (rules B7, O1).
Nothing is stored, and the Queue remains usable.
"""
from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from bulk import incomplete_push
from stores import fresh_store

from jobqueue import Job, Queue, StoreError, Worker

# invalid script -> part of the server's error message
INVALID = {
    "return nil + 1": "arithmetic on a nil value",
    "return redis.call('NOSUCH')": "Unknown Redis command",
    "retur n": "expected near",
    "return redis.error_reply('ERR of mine')": "ERR of mine",
}


@pytest.fixture
def dsn(directory: Path) -> Iterator[str]:
    yield from fresh_store("redis", directory)


def test_invalid_guard_raises_value_error(queue: Queue) -> None:
    for statement, message in INVALID.items():
        with pytest.raises(ValueError, match="the guard failed") as caught:
            queue.push("never", guard=[statement, []])
        assert message in str(caught.value)
        assert not isinstance(caught.value, StoreError)
    assert queue.stats("default").ready == 0
    queue.push("valid")
    assert queue.stats("default").ready == 1


def test_invalid_fenced_statement_raises_in_the_handler(queue: Queue) -> None:
    seen: list[BaseException] = []
    worker = Worker(queue, processes=0, tries=1)

    def handler(job: Job, statement: Any) -> int:
        try:
            job.execute_fenced([statement, []])
        except ValueError as error:
            seen.append(error)
        return 1

    worker.handle("fenced", handler)
    for statement, message in INVALID.items():
        id = queue.push("fenced", statement, track=True)
        assert worker.run_next()
        assert "the fenced statement failed" in str(seen[-1]) and message in str(seen[-1])
        assert queue.wait(id, timeout=30) == 1
    assert len(seen) == len(INVALID)


def test_invalid_guard_in_push_many(queue: Queue) -> None:
    """Rule B3: the other items are stored, and each error describes its own item."""
    (first, message), (second, second_message) = list(INVALID.items())[:2]
    results = incomplete_push(
        queue,
        [
            ("a", 1),
            ("a", 2, {"guard": [first, []]}),
            ("a", 3, {"guard": ["return 1", []]}),
            ("a", 4, {"guard": [second, []], "queue": "other"}),
            ("a", 5, {"queue": "other"}),
        ],
    )
    assert [isinstance(result, str) for result in results] == [True, False, True, False, True]
    assert message in str(results[1]) and second_message in str(results[3])
    assert queue.stats("default").ready == 2 and queue.stats("other").ready == 1
