# SPDX-License-Identifier: MIT
"""Rule B3: a bulk push that has not stored every job says so."""
import asyncio
import pickle
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from jobqueue import PushIncomplete, Queue, StoreError

PushMany = Callable[..., list[str]]
JOBS = [("a", i, {"priority": 10 if i in (3, 700) else 0}) for i in range(1200)]


@pytest.fixture
def queue(tmp_path: Path) -> Iterator[Queue]:
    with Queue(f"sqlite:{tmp_path}/queue.db", read_timeout=0.05) as queue:
        queue.migrate()
        yield queue


@pytest.fixture
def other(queue: Queue, tmp_path: Path) -> Iterator[sqlite3.Connection]:
    """Another connection to the store, which can make it fail."""
    with closing(sqlite3.connect(tmp_path / "queue.db", check_same_thread=False)) as connection:
        yield connection


@pytest.fixture(params=["push_many", "apush_many"])
def push_many(request: pytest.FixtureRequest, queue: Queue) -> PushMany:
    if request.param == "push_many":
        return queue.push_many
    return lambda *args: asyncio.run(queue.apush_many(*args))


def test_the_valid_jobs_are_stored_before_it_raises(queue: Queue, push_many: PushMany) -> None:
    message = "2 of 1200 pushes failed, the first at index 3: .*priority"
    with pytest.raises(PushIncomplete, match=message) as caught:
        push_many(iter(JOBS))
    error = caught.value
    assert [i for i, result in enumerate(error.results) if not isinstance(result, str)] == [3, 700]
    assert error.__cause__ is error.results[3]
    assert error.error_code == "incomplete" and not error.is_retryable()
    assert len(pickle.loads(pickle.dumps(error)).results) == 1200
    assert queue.stats("default").ready == 1198


def test_a_callback_takes_the_rejections(push_many: PushMany) -> None:
    results: list[str | Exception] = []
    assert push_many(JOBS, results.extend) == []
    assert len(results) == 1200 and isinstance(results[700], ValueError)


def test_an_accepted_duplicate_is_no_rejection(push_many: PushMany) -> None:
    once = "a", None, {"id": "once", "idempotent": True}
    unique = [("a", None, {"id": id, "unique": "k"}) for id in ("owner", "other")]
    assert push_many([once, once, *unique]) == ["once", "once", "owner", "owner"]


def test_a_view_raises_and_leaves_the_transaction_usable(
    queue: Queue, other: sqlite3.Connection
) -> None:
    other.execute("BEGIN")
    with pytest.raises(PushIncomplete, match="1 of 5"):
        queue.using(other).push_many(JOBS[:5])
    other.commit()
    assert queue.stats("default").ready == 4


# Large payloads are sent in several parts of one chunk.
@pytest.mark.parametrize("payload", [None, "x" * 100_000], ids=["small", "large"])
def test_a_later_failure_of_the_store_says_which_jobs_were_stored(
    queue: Queue, other: sqlite3.Connection, push_many: PushMany, payload: Any
) -> None:
    queue.on("job.pushed", lambda event: other.in_transaction or other.execute("BEGIN IMMEDIATE"))
    with pytest.raises(PushIncomplete, match="did not finish the rest") as caught:
        push_many([("a", payload)] * 5000)
    other.rollback()
    results, stored = caught.value.results, queue.stats("default").ready
    assert isinstance(caught.value.__cause__, StoreError)
    assert [type(result) for result in results] == [str] * stored + [StoreError] * (5000 - stored)


def test_the_stores_own_error_means_that_no_job_was_accepted(
    other: sqlite3.Connection, push_many: PushMany
) -> None:
    other.execute("BEGIN IMMEDIATE")
    with pytest.raises(StoreError):
        push_many(JOBS)
    with pytest.raises(StoreError):
        push_many(JOBS, lambda results: None)
