# SPDX-License-Identifier: MIT
"""An invalid guard or fenced statement raises ValueError with the server's message (rules B7, O1).
Nothing is stored, and the Queue remains usable.
"""
from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from stores import STORES, fresh_store

from jobqueue import Job, Queue, StoreError, Worker

# store -> invalid statement -> part of the server's error message
INVALID: dict[str, dict[str, str]] = {
    "sqlite": {
        "SELECT nowhere": "no such column: nowhere",
        "SELECT 1 FROM nowhere": "no such table: nowhere",
        "SELECT (": "incomplete input",
    },
    "postgres": {
        "SELECT nowhere": 'column "nowhere" does not exist',
        "SELECT 1 FROM nothing": 'relation "nothing" does not exist',
        "SELECT (": "syntax error",
        "SELECT 1/0": "division by zero",
        "SELECT 'x'::int": "invalid input syntax",
    },
    "mariadb": {
        "SELECT nowhere": "Unknown column 'nowhere'",
        "SELECT 1 FROM nothing": "nothing' doesn't exist",
        "SELECT (": "error in your SQL syntax",
        "SELECT (SELECT 1 UNION SELECT 2)": "more than 1 row",
    },
    "redis": {
        "return nil + 1": "arithmetic on a nil value",
        "return redis.call('NOSUCH')": "Unknown Redis command",
        "retur n": "expected near",
        "return redis.error_reply('ERR of mine')": "ERR of mine",
    },
}


@pytest.fixture(params=STORES)
def store(request: pytest.FixtureRequest, directory: Path) -> Iterator[tuple[str, Queue]]:
    for dsn in fresh_store(request.param, directory):
        yield request.param, Queue(dsn)


def test_invalid_guard_raises_value_error(store: tuple[str, Queue]) -> None:
    name, queue = store
    for statement, message in INVALID[name].items():
        with pytest.raises(ValueError, match="the guard failed") as caught:
            queue.push("never", guard=[statement, []])
        assert message in str(caught.value)
        assert not isinstance(caught.value, StoreError)
    assert queue.stats("default").ready == 0
    queue.push("valid")
    assert queue.stats("default").ready == 1


def test_invalid_fenced_statement_raises_in_the_handler(store: tuple[str, Queue]) -> None:
    name, queue = store
    seen: list[BaseException] = []
    worker = Worker(queue, processes=0, tries=1)

    def handler(job: Job, statement: Any) -> int:
        try:
            job.execute_fenced([statement, []])
        except ValueError as error:
            seen.append(error)
        return 1

    worker.handle("fenced", handler)
    for statement, message in INVALID[name].items():
        id = queue.push("fenced", statement, track=True)
        assert worker.run_next()
        assert "the fenced statement failed" in str(seen[-1]) and message in str(seen[-1])
        assert queue.wait(id, timeout=30) == 1
    assert len(seen) == len(INVALID[name])


def test_statement_above_the_packet_limit(directory: Path) -> None:
    """A statement above max_allowed_packet is not sent, because MariaDB would disconnect."""
    for dsn in fresh_store("mariadb", directory):
        queue = Queue(dsn)
        queue.push("first")
        for size in ((16 << 20) - 1, 40 << 20):
            with pytest.raises(ValueError, match="max_allowed_packet") as caught:
                queue.push("never", guard=["SELECT LENGTH(?)", ["x" * size]])
            assert str(caught.value).startswith("mysql: the guard has ")
        assert queue.push("fits", guard=["SELECT LENGTH(?)", ["x" * (8 << 20)]])
        assert queue.stats("default").ready == 2
        assert queue.counters()["store_failures"] == 0


def test_invalid_guard_in_push_many(store: tuple[str, Queue]) -> None:
    """Rule B3: the other items are stored, and each error describes its own item."""
    name, queue = store
    (first, message), (second, second_message) = list(INVALID[name].items())[:2]
    good = "return 1" if name == "redis" else "SELECT 1"
    results = queue.push_many(
        [
            ("a", 1),
            ("a", 2, {"guard": [first, []]}),
            ("a", 3, {"guard": [good, []]}),
            ("a", 4, {"guard": [second, []], "queue": "other"}),
            ("a", 5, {"queue": "other"}),
        ]
    )
    assert [isinstance(result, str) for result in results] == [True, False, True, False, True]
    assert message in str(results[1]) and second_message in str(results[3])
    assert queue.stats("default").ready == 2 and queue.stats("other").ready == 1
