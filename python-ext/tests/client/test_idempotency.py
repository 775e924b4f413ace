# SPDX-License-Identifier: MIT
"""A job stays tracked or idempotent when a later push replaces it, until its retention ends (rules
B5, B6, N7). Tested on every store with every push method.

A tracked job keeps its result after it ends. Repeating an idempotent push with the same id has no
effect during its window (idempotent_for). A push with on_duplicate="replace" overwrites the waiting
job that has the same unique key.
"""
from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from clients import open_database
from conftest import wait_for
from jobqueue import DuplicateJob, Queue, State, Worker
from stores import STORES, fresh_store

Push = Callable[..., str]
# (store, method): push(), push_many() or using().push()
PUSH_METHODS = [
    ("memory", "push"),
    *((store, method) for store in STORES for method in ("push", "many")),
]
PUSH_METHODS += [(store, "using") for store in STORES if store != "redis"]
DEBOUNCED: dict[str, Any] = {"unique": "k", "on_duplicate": "replace"}

every_push_method = pytest.mark.parametrize(("store", "method"), PUSH_METHODS)


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from ["memory:"] if store == "memory" else fresh_store(store, directory)


@pytest.fixture
def queue(dsn: str) -> Queue:
    return Queue(dsn, keep_dead=0.05)


@pytest.fixture
def push(method: str, dsn: str, queue: Queue) -> Iterator[Push]:
    """push(payload, **options) returns the job id."""

    def in_transaction(payload: Any, **options: Any) -> str:
        id = queue.using(db.connection).push("a", payload, **options)
        db.connection.commit()
        # A deferred push does not report which job it has replaced.
        waiting = queue.jobs("default", State.READY) + queue.jobs("default", State.DELAYED)
        return next((job.id for job in waiting if job.payload == payload), id)

    def in_batch(payload: Any, **options: Any) -> str:
        results: list[str | Exception] = []
        queue.push_many([("a", 0, {"queue": "unrelated"}), ("a", payload, options)], results.extend)
        result = results[1]
        if isinstance(result, Exception):
            raise result
        return str(result)

    queue.migrate()
    if method == "push":
        yield lambda payload, **options: queue.push("a", payload, **options)
    elif method == "many":
        yield in_batch
    else:
        with closing(open_database(dsn)) as db:
            yield in_transaction


def complete_ready_jobs(queue: Queue) -> list[Any]:
    """Completes each ready job with its payload as the result, and returns the payloads."""
    payloads = []
    while job := queue.reserve():
        payloads.append(job.payload)
        job.done(job.payload)
    return payloads


def purge_expired_jobs(queue: Queue) -> None:
    """Lets a worker maintain the store, until it has purged a job that expires after the others."""
    id = queue.push("a", queue="purged", id="last", idempotent=True, idempotent_for=0.05)
    wait_for(lambda: queue.reserve("purged"), "the job").done()
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("a", lambda job, payload: None)

    def is_purged() -> bool:
        assert worker.run(["purged"], stop_when_empty=True) == 0
        return queue.find(id) is None

    wait_for(is_purged, "the purge")


@every_push_method
@pytest.mark.parametrize("tracked", [0, 1, 2])
def test_job_is_tracked_if_any_of_its_pushes_was(queue: Queue, push: Push, tracked: int) -> None:
    (id,) = {push(n, track=n == tracked, **DEBOUNCED) for n in range(3)}
    assert complete_ready_jobs(queue) == [2]
    assert queue.wait(id, 0) == 2


@every_push_method
def test_replaced_job_keeps_its_idempotency_window(queue: Queue, push: Push) -> None:
    """The job's other options come from the last push."""
    first: dict[str, Any] = dict(id="first", idempotent=True, idempotent_for=86400, unique="k")
    queue.push("a", 1, tries=7, timeout=9, **first)
    assert push(2, tries=4, context={"trace": "t"}, **DEBOUNCED) == "first"
    info = queue.find("first")
    assert info and info.context == {"trace": "t"} and "timeout" not in info.options
    assert (info.options["tries"], info.options["idempotent_for"]) == (4, 86400)
    assert complete_ready_jobs(queue) == [2]
    assert push(1, **first) == "first"
    assert complete_ready_jobs(queue) == []


@every_push_method
def test_successor_stays_tracked(queue: Queue, push: Push) -> None:
    """A successor is a job that waits for a running job to give up its unique key."""
    push(0, **DEBOUNCED)
    running = queue.reserve()
    assert running
    assert push(1, id="one", track=True, **DEBOUNCED) == "one"
    assert push(2, id="two", **DEBOUNCED) == "one"
    assert push(3, **DEBOUNCED) == "one"
    running.done()
    assert wait_for(lambda: complete_ready_jobs(queue), "the successor") == [3]
    assert queue.wait("one", 0) == 3
    assert queue.stats("default").backlog == 0


@every_push_method
def test_replacing_push_cannot_be_idempotent(queue: Queue, push: Push) -> None:
    with pytest.raises(Exception, match="idempotent.*on_duplicate.*replace"):
        push(1, id="again", idempotent=True, **DEBOUNCED)
    assert queue.stats("default").backlog == 0


@every_push_method
def test_id_of_a_replacing_push_is_not_stored(queue: Queue, push: Push) -> None:
    push(1, id="owner", unique="k")
    assert push(2, id="second", **DEBOUNCED) == "owner"
    assert queue.find("second") is None
    assert complete_ready_jobs(queue) == [2]
    assert queue.jobs("default", State.DONE) == []


@every_push_method
@pytest.mark.parametrize(
    "second_options", [{}, {"queue": "other"}, {"unique": "k"}], ids=["same", "other", "keyed"]
)
def test_id_of_a_done_job_is_free_after_its_window(
    queue: Queue, push: Push, second_options: dict[str, Any]
) -> None:
    """The old job need not have been purged, and the new job inherits nothing from it."""
    hourly = dict(id="hourly", idempotent=True, idempotent_for=0.05)
    push(1, **hourly)
    failing = queue.reserve()
    assert failing
    failing.retry(0, ValueError("once"))
    wait_for(queue.reserve, "the retry").done()

    def is_stored() -> bool:
        push(2, **hourly, **second_options)
        return queue.stats(second_options.get("queue", "default")).ready == 1

    wait_for(is_stored, "the id to be free")
    assert queue.jobs("default", State.DONE) == []
    purge_expired_jobs(queue)  # the old job's expiry must not delete the new one
    info = queue.find("hourly")
    assert info and (info.state, info.payload, info.attempt) == (State.READY, 2, 1)
    assert not info.history and info.last_error is None


@every_push_method
def test_id_of_a_dead_job_is_free_after_its_window(queue: Queue, push: Push) -> None:
    hourly = dict(id="hourly", idempotent=True, idempotent_for=0.05, unique="k")
    push(1, **hourly)
    wait_for(queue.reserve, "the job").fail("no")
    wait_for(lambda: push(2, **hourly) and not queue.jobs(state="dead"), "the id to be free")
    info = queue.find("hourly")
    assert info and (info.id, info.reason, info.died_at) == ("hourly", None, None)
    purge_expired_jobs(queue)
    assert complete_ready_jobs(queue) == [2]


@pytest.mark.parametrize(("store", "method"), [("sqlite", "using"), ("mariadb", "using")])
def test_deadlines_count_from_the_replacing_push(dsn: str, queue: Queue, push: Push) -> None:
    """Rule E3: `expires` counts from the replacing push, not from the first one. On SQLite,
    a transaction has its own SQL for this. C tests cover the other ways to push."""
    push(1, **DEBOUNCED)
    with closing(open_database(dsn)) as db:
        # `expires` counts from deadline_base. Moving it back an hour makes the job expire unless
        # the next push resets it.
        db.execute("UPDATE jobqueue_job SET deadline_base = deadline_base - 3600000")
        db.connection.commit()
    push(2, expires=600, **DEBOUNCED)
    assert complete_ready_jobs(queue) == [2]


@every_push_method
def test_replacing_a_job_clears_its_cancellation_and_progress(queue: Queue, push: Push) -> None:
    id = push(1, track=True, **DEBOUNCED)
    job = queue.reserve()
    assert job
    job.progress(50)
    assert queue.cancel(id)
    job.release(60)
    info = queue.find(push(2, **DEBOUNCED))
    assert info and info.progress is None
    assert complete_ready_jobs(queue) == [2]


@pytest.mark.parametrize("store", ["memory", *STORES])
def test_cancelled_job_keeps_its_retention(queue: Queue) -> None:
    retentions: dict[float, dict[str, Any]] = {
        0.05: {},
        3600: dict(track=True),
        90: dict(id="once", idempotent=True, idempotent_for=90),
    }
    for seconds, options in retentions.items():
        id = queue.push("a", **options)
        assert queue.cancel(id)
        info = queue.find(id)
        assert info and info.died_at
        assert info.kept_until == info.died_at + timedelta(seconds=seconds)


@pytest.mark.parametrize("store", ["postgres", "mariadb"])
@pytest.mark.parametrize("finish", ["done", "fail"])
def test_open_transaction_does_not_block_other_clients(dsn: str, queue: Queue, finish: str) -> None:
    """Rule B8: an uncommitted transaction reuses an expired id, replaces a job and takes a new
    unique key. Other clients can still push, reserve and fail unrelated jobs."""
    hourly: dict[str, Any] = dict(id="hourly", idempotent=True, idempotent_for=0.05)
    queue.push("a", **hourly)
    getattr(queue.reserve(), finish)("finished")
    queue.push("a", **DEBOUNCED)
    with closing(open_database(dsn)) as db:
        view = queue.using(db.connection)

        def reuse_id() -> str | None:
            with suppress(DuplicateJob):
                return view.push("a", id="hourly")
            return None

        wait_for(reuse_id, "the id to be free")
        view.push("a", **DEBOUNCED)
        view.push("a", unique="new", on_duplicate="replace")
        queue.push("a")
        for neighbour in "ajlz":
            queue.push("a", id=neighbour, unique=neighbour)
        queue.push("a", queue="other")
        wait_for(lambda: Queue(dsn, keep_dead=60).reserve("other"), "a job").fail("no")
        db.connection.commit()
    assert queue.stats("default").ready == 8
