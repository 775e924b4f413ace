# SPDX-License-Identifier: MIT
"""Rule B6: a push is never merged into a job that is being cancelled."""
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from bulk import incomplete_push
from clients import open_database
from jobqueue import ActionIncomplete, DuplicateJob, Event, Job, Queue, QueueFull, Worker
from stores import STORES, fresh_store

SQL_STORES = [store for store in STORES if store != "redis"]
Push = Callable[..., str]


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


@pytest.fixture
def push(queue: Queue) -> Push:
    return lambda payload, **options: queue.push("export", payload, unique="k", **options)


@pytest.fixture
def cancelled(queue: Queue, push: Push) -> Job:
    """The key's owner, which is still running."""
    push("old")
    job = queue.reserve()
    assert job and queue.cancel(job.id)
    return job


def drain(queue: Queue) -> list[Any]:
    payloads = []
    while job := queue.reserve() or queue.reserve():
        payloads.append(job.payload)
        job.done()
    return payloads


@pytest.mark.parametrize("end", ["fail", "done", "release"])
def test_the_new_job_runs_after_the_cancelled_one(
    queue: Queue, push: Push, cancelled: Job, end: str
) -> None:
    events: list[Event] = []
    queue.on("job.pushed", events.append)
    id = push("new")
    assert id != cancelled.id and [event.data["id"] for event in events] == [id]
    assert push("later") == id
    assert queue.reserve() is None
    getattr(cancelled, end)(*{"fail": ["stopped"], "done": [], "release": [0]}[end])
    assert push("even later") == id
    assert drain(queue) == ["new"]


def test_an_owner_that_is_not_cancelled_still_takes_duplicates(queue: Queue, push: Push) -> None:
    id = push("old")
    job = queue.reserve()
    assert job and push("new") == id
    job.done()
    assert drain(queue) == []


def test_a_cancelled_job_that_has_returned_to_the_queue(
    queue: Queue, push: Push, cancelled: Job
) -> None:
    cancelled.release(0)
    id = push("new")
    assert id != cancelled.id and drain(queue) == ["new"]
    assert queue.find(cancelled.id).reason == "cancelled"


def test_an_idempotent_push_keeps_its_id(queue: Queue, push: Push, cancelled: Job) -> None:
    assert push("new", id="once", idempotent=True) == "once"
    assert push("repeated", id="once", idempotent=True) == "once"
    assert push("other", id="other", idempotent=True) == "once"
    cancelled.fail("stopped")
    assert drain(queue) == ["new"]
    assert push("repeated", id="once", idempotent=True) == "once"
    assert drain(queue) == []


def test_on_duplicate_error_names_the_successor(push: Push, cancelled: Job) -> None:
    id = push("new", on_duplicate="error")
    with pytest.raises(DuplicateJob) as caught:
        push("later", on_duplicate="error")
    assert caught.value.id == id


def test_a_successor_of_a_replacing_push_is_kept(queue: Queue, push: Push, cancelled: Job) -> None:
    id = push("new", on_duplicate="replace")
    assert push("later") == id
    cancelled.fail("stopped")
    assert drain(queue) == ["new"]


def test_a_cancelled_successor_makes_room_for_another(
    queue: Queue, push: Push, cancelled: Job
) -> None:
    queue.cancel(push("new"))
    push("later")
    cancelled.fail("stopped")
    assert drain(queue) == ["later"]


def test_a_bulk_push(queue: Queue, cancelled: Job) -> None:
    keyed = [("export", payload, {"unique": "k", "group": "g"}) for payload in ("new", "later")]
    _, first, second = queue.push_many([("other", "other"), *keyed])
    assert first == second != cancelled.id
    cancelled.fail("stopped")
    assert sorted(drain(queue)) == ["new", "other"]


def test_the_successor_needs_room(queue: Queue, push: Push, cancelled: Job) -> None:
    queue.set_capacity("default", 1)
    with pytest.raises(QueueFull):
        push("new")
    queue.set_capacity("default", 2)
    results = incomplete_push(queue, [("export", "new", {"unique": "k"})] * 2 + [("other",)])
    assert results[0] == results[1] != cancelled.id and isinstance(results[2], QueueFull)


def test_the_cancelled_job_cannot_take_the_key_back(
    queue: Queue, push: Push, cancelled: Job
) -> None:
    push("new")
    cancelled.fail("stopped")
    with pytest.raises(ActionIncomplete, match="unique key"):
        queue.retry(cancelled.id)
    assert drain(queue) == ["new"]


def test_a_retried_job_takes_duplicates_again(queue: Queue, push: Push, cancelled: Job) -> None:
    cancelled.fail("stopped")
    queue.retry(cancelled.id)
    assert push("new") == cancelled.id


def test_a_job_that_is_being_undone(queue: Queue, push: Push) -> None:
    calls = []

    def export(job: Job, payload: str) -> None:
        job.step("write", lambda: calls.append(payload), undo=lambda *_: calls.append("undo"))
        if payload == "old":
            job.wait_for("approval")

    worker = Worker(queue, processes=0, output="quiet").handle("export", export)
    old = push("old")
    assert worker.run_next() and queue.cancel(old)
    id = push("new")
    assert id != old and push("later") == id
    while worker.run_next():
        pass
    assert calls == ["old", "undo", "new"]


@pytest.mark.parametrize("dsn", SQL_STORES, indirect=True)
@pytest.mark.parametrize("commits", [True, False])
def test_a_push_in_a_transaction(dsn: str, queue: Queue, cancelled: Job, commits: bool) -> None:
    with closing(open_database(dsn)) as database:
        connection = database.connection
        view = queue.using(connection)
        id, _ = (view.push("export", payload, unique="k") for payload in ("new", "later"))
        connection.commit() if commits else connection.rollback()
    assert (queue.find(id) is not None) == commits
    cancelled.fail("stopped")
    assert drain(queue) == (["new"] if commits else [])


@pytest.mark.parametrize("dsn", ["sqlite"], indirect=True)
def test_a_view_without_a_transaction(dsn: str, queue: Queue, cancelled: Job) -> None:
    events: list[Event] = []
    queue.on("job.pushed", events.append)
    with closing(open_database(dsn)) as database:
        database.connection.isolation_level = None
        view = queue.using(database.connection)
        id = view.push("export", "new", unique="k")
        assert view.push("export", "later", unique="k") == id != cancelled.id
    assert [event.data["id"] for event in events] == [id]


def test_a_schedule(queue: Queue, cancelled: Job) -> None:
    queue.schedule("often", "export", "tick", every=1, unique="k")
    while not queue.stats("default").delayed:
        assert queue.reserve() is None and not queue.schedules()[0]["skipped_runs"]
        time.sleep(0.05)
    queue.remove_schedule("often")
    cancelled.fail("stopped")
    assert drain(queue) == ["tick"]


def test_concurrent_pushes_while_the_cancelled_job_ends(dsn: str, queue: Queue, push: Push) -> None:
    producers = [Queue(dsn) for _ in range(3)]
    start = threading.Barrier(4)

    def produce(round: int, n: int) -> str:
        start.wait()
        item = "export", n, {"unique": "k", "id": f"{round}-{n}", "idempotent": True}
        return producers[n].push_many([item] * (n + 1))[0]

    with ThreadPoolExecutor(4) as threads:
        for round in range(30):
            push("old")
            job = queue.reserve()
            assert job and queue.cancel(job.id)
            ids = threads.map(produce, [round] * 3, range(3))
            start.wait()
            job.fail("stopped")
            (id,) = set(ids)
            assert [f"{round}-{n}" for n in drain(queue)] == [id]
    for producer in producers:
        producer.close()
