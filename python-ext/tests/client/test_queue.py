# SPDX-License-Identifier: MIT
"""Queue: pushing, reserving, listing and administering jobs."""
from __future__ import annotations

import gc
import os
import socket
import sqlite3
import sys
import threading
import time
import weakref
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest

from bulk import incomplete_push
from conftest import HANG_SECONDS, run_one, wait_for

from jobqueue import (
    ActionIncomplete,
    DuplicateJob,
    Event,
    Job,
    JobStop,
    LeaseLost,
    NotFound,
    OutcomeUnknown,
    PayloadError,
    Queue,
    State,
    Stats,
    StoreError,
    Worker,
)


def test_push_confirms_and_stores_the_options(queue: Queue) -> None:
    """Rules A1, B1, B2: find() returns the job as it was pushed."""
    id = queue.push(
        "invoice.send",
        {"invoice": 7},
        queue="mail",
        delay=timedelta(minutes=1),
        priority=5,
        version=2,
        unique="k",
        tries=5,
        timeout=1.5,
        backoff=[10, 60],
        expires=3600,
        context={"trace": "abc"},
    )
    info = queue.find(id)
    assert info is not None
    assert (info.id, info.name, info.queue, info.version) == (id, "invoice.send", "mail", 2)
    assert info.state is State.DELAYED and info.priority == 5 and info.attempt == 1
    assert info.payload == {"invoice": 7} and info.context == {"trace": "abc"}
    assert info.options["tries"] == 5 and info.options["timeout"] == 1.5
    assert info.available_at is not None
    assert timedelta(seconds=50) < info.available_at - info.enqueued_at < timedelta(seconds=70)
    assert queue.find("missing") is None


def test_at_requires_an_aware_datetime(queue: Queue) -> None:
    """Rule B9: a future time delays the job, and a past one makes it ready."""
    later = datetime.now(timezone.utc) + timedelta(hours=1)
    info = queue.find(queue.push("a", at=later))
    assert info and info.available_at and abs(info.available_at - later) < timedelta(seconds=1)
    past = queue.find(queue.push("a", at=datetime(1950, 1, 1, tzinfo=timezone.utc)))
    assert past and past.state is State.READY
    with pytest.raises(ValueError, match="naive"):
        queue.push("a", at=datetime.now())


@pytest.mark.parametrize(
    ("options", "error", "fragment"),
    [
        ({"bogus": 1}, ValueError, "bogus"),
        ({"queu": "a"}, ValueError, "queue"),
        ({"processes": 2}, ValueError, "processes"),
        ({"delay": -1}, ValueError, "delay"),
        ({"delay": float("nan")}, ValueError, "delay"),
        ({"priority": 10}, ValueError, "priority"),
        ({"priority": "5"}, TypeError, "priority: expected a number, got str"),
        ({"delay": "3"}, TypeError, "delay: expected a number, got str"),
        ({"tries": True}, TypeError, "tries: expected a number, got bool"),
        ({"processes": "2"}, ValueError, "processes"),
        ({"queue": "a,b"}, ValueError, "queue"),
        ({"tries": object()}, TypeError, "tries"),
        ({"backoff": []}, ValueError, "backoff"),
        ({"context": {"a": 1}}, TypeError, "context"),
        ({"id": "-x"}, ValueError, "id"),
    ],
)
def test_usage_errors(
    queue: Queue, options: dict[str, Any], error: type[Exception], fragment: str
) -> None:
    """An invalid option raises an error that names it and the allowed values."""
    with pytest.raises(error, match=fragment):
        queue.push("a", None, **options)
    with pytest.raises(TypeError):
        queue.push()  # type: ignore[call-arg]
    with pytest.raises(TypeError):
        queue.push("a", name="b")  # type: ignore[misc]
    assert queue.queues() == []


def test_duplicate_ids_and_unique_keys(queue: Queue) -> None:
    """Rules B5, B6: a reused id raises; a reused unique key returns the first id."""
    assert queue.push("a", id="my-1") == "my-1"
    with pytest.raises(DuplicateJob) as caught:
        queue.push("a", id="my-1")
    assert caught.value.id == "my-1" and caught.value.error_code == "duplicate"
    first = queue.push("a", unique="k")
    assert queue.push("a", unique="k") == first


def test_push_many_accepts_or_rejects_each_job(queue: Queue) -> None:
    """Rule B3: an invalid job does not affect the others."""
    results = incomplete_push(
        queue,
        [
            ("a", 1),
            ("b", {1, 2}),
            ("c",),
            ("d", None, {"queue": "mail", "context": {"t": "1"}}),
            ("e", 1, {"bogus": 1}),
            ("a", 1, {"id": "x1"}),
            ("a", 1, {"id": "x1"}),
            (7, None),
        ],
    )
    accepted = [isinstance(result, str) for result in results]
    assert accepted == [True, False, True, True, False, True, False, False]
    assert isinstance(results[1], PayloadError) and results[1].path == "payload"
    assert type(results[4]) is ValueError and type(results[7]) is TypeError
    assert isinstance(results[6], DuplicateJob) and results[6].id == "x1"
    assert queue.stats("default").ready == 3 and queue.stats("mail").ready == 1


@pytest.mark.parametrize(
    "options",
    [
        {"bogus": 1},
        {"tries": -1},
        {"unique": 5},
        {"track": "no"},
        {"guard": ""},
        {"guard": 5},
        {"context": 5},
    ],
)
def test_push_many_reports_the_errors_that_push_raises(
    queue: Queue, options: dict[str, Any]
) -> None:
    """Rule B3: the class and the message are the same."""
    with pytest.raises(Exception) as caught:
        queue.push("a", None, **options)
    (result,) = incomplete_push(queue, [("a", None, options)])
    assert type(result) is type(caught.value) and type(result) in (ValueError, TypeError)
    assert str(result) == str(caught.value)


def test_push_many_rejects_items_that_are_not_tuples(queue: Queue) -> None:
    """Rule B3: an item of the wrong shape makes the whole call raise. Returning an error per item
    would hide the mistake, because a caller is unlikely to inspect 20,000 results."""
    wrong: list[Any] = [{"name": "a", "payload": i} for i in range(20_000)]
    cases: list[Any] = [(wrong, "dict"), ([["a", 1]], "list"), ("text", "str"), ([()], "tuple")]
    for jobs, type_name in cases:
        with pytest.raises(TypeError) as caught:
            queue.push_many(jobs)
        message = "push_many(): expected a tuple (name, payload, {option: value})"
        assert str(caught.value) == f"{message}, got {type_name}"
    assert queue.stats("default").ready == 0
    with pytest.raises(TypeError, match="got dict"):
        queue.push_many([("before", 1), *wrong])
    assert queue.stats("default").ready == 1


def test_push_many_from_a_generator_in_constant_memory(queue: Queue) -> None:
    """Rule B3: chunks are sent while the generator runs. Items yielded before an error are
    stored."""
    seen: list[int] = []

    def jobs() -> Iterator[tuple[str, int]]:
        for i in range(1200):
            yield "a", i
        seen.append(queue.stats("default").ready)
        raise LookupError("the source ended")

    chunks: list[int] = []
    with pytest.raises(LookupError):
        queue.push_many(jobs(), lambda results: chunks.append(len(results)))
    assert seen == [1000] and chunks == [500, 500, 200]
    assert queue.stats("default").ready == 1200


def test_job_pushed_event(queue: Queue, caplog: pytest.LogCaptureFixture) -> None:
    """Rules M1, M2: the event fires once per stored job, and a listener's exception has no
    effect."""
    events: list[Event] = []

    def fails(event: Event) -> None:
        raise ValueError("listener")

    queue.on("job.pushed", events.append).on("job.pushed", fails)
    id = queue.push("a", unique="k")
    queue.push("a", unique="k")
    ids = incomplete_push(queue, [("b", 1, {"queue": "more"}), ("c", {1})])
    assert [event.queue for event in events] == ["default", "more"]
    assert [event.data for event in events] == [
        {"id": id, "name": "a"},
        {"id": ids[0], "name": "b"},
    ]
    assert "ValueError: listener" in caplog.text
    with pytest.raises(ValueError, match="job.pushed"):
        queue.on("job.done", events.append)


def test_options_do_not_leak_into_the_next_push(dsn: str) -> None:
    """The reused message buffer keeps no options from the previous push."""
    queue = Queue(dsn)

    def values(**options: Any) -> Any:
        info = queue.find(queue.push("n", **options))
        return info and (info.options, info.context)

    plain = values()
    assert values(timeout=9, context={"a": "b"}, track=True) != plain
    assert values() == plain


# ---- reserve -------------------------------------------------------------------------------------


def test_reserve_then_release_retry_and_fail(queue: Queue) -> None:
    """Rules C4, D3, O3: each outcome updates the counters and the history."""
    queue.push("a", {"n": 1}, context={"trace": "t"}, backoff=0, timeout=3600)
    job = queue.reserve("default")
    assert job is not None and queue.reserve() is None
    assert (job.name, job.queue, job.payload, job.context) == (
        "a",
        "default",
        {"n": 1},
        {"trace": "t"},
    )
    assert (job.attempt, job.failures, job.releases, job.deliveries) == (1, 0, 0, 1)
    assert job.age() >= 0
    assert job.remaining() == pytest.approx(3600, abs=60)
    job.extend()
    job.release()
    with pytest.raises(RuntimeError, match="outcome is already set"):
        job.done()
    again = queue.reserve()
    assert (
        again is not None and again.releases == 1 and again.attempt == 1 and again.fence > job.fence
    )
    again.retry(error=ValueError("no luck"))
    third = queue.reserve()
    assert third is not None and third.failures == 1 and third.attempt == 2
    third.fail("no such customer")
    info = queue.find(third.id)
    assert info is not None and info.state is State.DEAD and info.reason == "failed_by_handler"
    assert info.last_error and info.last_error["message"] == "no such customer"
    assert [entry["outcome"] for entry in info.history] == ["released", "failed", "failed"]
    assert info.history[1]["class"] == "ValueError" and info.history[1]["message"] == "no luck"


def test_acknowledging_after_the_lease_expired_is_rejected(queue: Queue, dsn: str) -> None:
    """Rule C3: only the current owner can complete or release a job."""
    queue.push("a")
    job = queue.reserve(lease=1)
    assert job is not None
    other = Queue(dsn)
    deadline = time.monotonic() + HANG_SECONDS
    while (redelivered := other.reserve()) is None:
        assert time.monotonic() < deadline, "waited for the lease to expire"
        time.sleep(0.05)
    with pytest.raises(LeaseLost) as caught:
        job.done()
    assert caught.value.error_code == "lease_lost"
    with pytest.raises(LeaseLost):
        job.release()
    redelivered.done()


def test_keep_alive_outlasts_the_lease(queue: Queue) -> None:
    """Rule G8: of two reservations, only the later one expires."""
    queue.push_many([("kept", None), ("expiring", None)])
    kept, expiring = queue.reserve(lease=3), queue.reserve(lease=3)
    assert kept is not None and expiring is not None
    kept.keep_alive()
    deadline = time.monotonic() + HANG_SECONDS
    while not (rescued := queue.reserve()):
        assert time.monotonic() < deadline, "no lease expired"
        time.sleep(0.1)
    assert rescued.id == expiring.id
    kept.done()


def test_reserve_follows_queue_order_and_priority(queue: Queue) -> None:
    """Rule C1: earlier queues come first, then higher priorities."""
    queue.push("low", queue="low")
    queue.push("b", queue="high")
    queue.push("a", queue="high", priority=9)
    names: list[str] = []
    while job := queue.reserve("high, low"):
        names.append(job.name)
    assert names == ["a", "b", "low"]
    assert queue.reserve(["none"]) is None
    with pytest.raises(ValueError):
        queue.reserve("a,,b")
    with pytest.raises(ValueError):
        queue.reserve(lease=0)
    with pytest.raises(TypeError):
        queue.reserve([1])  # type: ignore[list-item]


def test_reserve_skips_an_undecodable_job(queue: Queue, directory: Path) -> None:
    """Rules A7, C6: the job becomes dead, and the next one is returned."""
    bad = queue.push("bad", {"a": 1})
    good = queue.push("good")
    queue.close()
    with sqlite3.connect(directory / "queue.db") as db:
        db.execute("UPDATE jobqueue_job SET body = ? WHERE id = ?", (b"\xc1", bad))
    db.close()
    job = queue.reserve()
    assert job is not None and job.id == good
    info = queue.find(bad)
    assert info is not None and info.reason == "undecodable" and info.payload is None
    assert info.payload_error and info.last_error and "c1" in str(info.last_error["message"])


# ---- inspection and administration ---------------------------------------------------------------


def make_dead_jobs(queue: Queue, n: int, name: str = "a", queue_name: str = "default") -> list[str]:
    """Creates n dead jobs and returns their ids."""
    ids = queue.push_many([(name, i, {"queue": queue_name}) for i in range(n)])
    for _ in range(n):
        job = queue.reserve(queue_name)
        assert job is not None
        job.fail("no")
    return [str(id) for id in ids]


def test_stats(queue: Queue) -> None:
    """Rule N1: stats() counts jobs by state."""
    queue.push("a")
    queue.push("a", delay=60)
    stats = queue.stats("default")
    assert isinstance(stats, Stats) and (stats.ready, stats.delayed, stats.backlog) == (1, 1, 2)
    assert stats.oldest_ready_age is not None and stats.oldest_ready_age >= 0
    assert queue.stats("unknown").backlog == 0 and queue.stats("unknown").oldest_ready_age is None
    assert stats.as_dict()["queue"] == "default" and queue.queues() == ["default"]
    assert queue.counters()["pushed"] == 2


def test_lists_page_by_cursor(queue: Queue) -> None:
    ids = [str(id) for id in queue.push_many([("a", i) for i in range(25)])]
    seen: list[str] = []
    after = None
    while page := queue.jobs("default", State.READY, 10, after):
        seen += [info.id for info in page]
        after = page[-1].cursor
    assert seen == ids
    other = Queue(queue.dsn.split("?")[0])
    cursor = queue.jobs("default", "ready")[4].cursor
    assert [info.id for info in other.jobs("default", "ready", 3, cursor)] == ids[5:8]
    with pytest.raises(ValueError, match="after"):
        queue.jobs("default", State.READY, after="nothing")
    with pytest.raises(ValueError, match="limit"):
        queue.jobs("default", State.READY, limit=0)
    with pytest.raises(ValueError):
        queue.jobs("default", "bogus")


def test_doctor_counts_reserve_calls_as_a_worker(queue: Queue, dsn: str) -> None:
    """Rule N5: a client that calls reserve() counts as a worker only for the queues it reads."""

    def problems() -> list[str]:
        return [
            str(f["text"])
            for f in queue.doctor()
            if (f["severity"], f["check"]) == ("problem", "workers")
        ]

    queue.push_many([("a", n, {"queue": "unserved"}) for n in range(2)])
    with sqlite3.connect(dsn.partition("?")[0].removeprefix("sqlite://")) as file:
        for table in ("jobqueue_ready", "jobqueue_job"):
            file.execute(f"UPDATE {table} SET available_at = available_at - 120000")
    file.close()
    queue.push("b", queue="other")
    assert queue.reserve("other") is not None
    assert len(problems()) == 1 and '"unserved" has 2 ready jobs' in problems()[0]
    assert queue.reserve("unserved") is not None
    assert problems() == []


def test_retry_delete_and_flush(queue: Queue) -> None:
    """Rule F4: dead jobs are selected by id or by filter."""
    ids = make_dead_jobs(queue, 4)
    make_dead_jobs(queue, 1, "b")
    assert len(queue.jobs(state="dead")) == 5 and [
        info.name for info in queue.jobs(state="dead", name="b")
    ] == ["b"]
    assert len(queue.jobs(state="dead", reason="failed_by_handler", queue="default", limit=2)) == 2
    with pytest.raises(ValueError):
        queue.retry()
    with pytest.raises(ValueError):
        queue.delete(ids[:1], all=True)
    for method in (queue.retry, queue.delete):  # an empty list never selects all jobs
        with pytest.raises(ValueError, match="ids: the list is empty"):
            method([], queue="default")
    assert queue.retry(ids[0], dry_run=True) == 1 and queue.stats("default").dead == 5
    assert queue.retry(ids[0]) == 1
    with pytest.raises(ActionIncomplete) as caught:
        queue.delete([ids[1], "unknown"])
    assert caught.value.reasons == {"unknown": "not_found"} and queue.stats("default").dead == 3
    assert queue.retry(name="a", older_than=3600) == 0
    assert queue.retry(name="a") == 2
    assert (
        queue.delete(all=True, dry_run=True) == 1
        and queue.delete(name="missing") == 0
        and queue.delete(all=True) == 1
        and queue.jobs(state="dead") == []
    )


def test_retry_of_a_job_whose_unique_key_is_in_use(queue: Queue) -> None:
    """Rules B6, F4: the job is skipped, and the others are retried."""
    dead = queue.push("a", unique="key")
    job = queue.reserve()
    assert job is not None
    job.fail("no")
    queue.push("a", unique="key")
    others = make_dead_jobs(queue, 2, "b", "other")
    with pytest.raises(ActionIncomplete, match="unique key") as caught:
        queue.retry([dead, others[0], "x", others[1]])
    assert caught.value.reasons == {dead: "duplicate", "x": "not_found"}
    assert queue.stats("other").ready == 2


def test_pause_restart_cancel_clear_and_prune(queue: Queue) -> None:
    """Rules L1, L2, L3: each control operation takes effect in the store."""
    queue.push("a")
    queue.pause("default", ttl=60)
    assert queue.stats("default").paused and not queue.stats("other").paused
    queue.resume("default")
    queue.pause()
    assert queue.stats("other").paused
    with pytest.raises(ActionIncomplete, match="global pause"):
        queue.resume("other")
    queue.pause("other")
    with pytest.raises(ActionIncomplete, match="resume other"):
        queue.resume()
    queue.resume("other")
    assert not queue.stats("default").paused
    # This ttl must not be rounded down to 0, which would pause the queue until it is resumed.
    queue.pause("default", ttl=0.0001)
    wait_for(lambda: not queue.stats("default").paused, "the pause to expire")
    queue.resume()  # an expired pause does not remain
    with pytest.raises(ValueError):
        queue.pause(ttl=-1)
    for selection, restarts in [
        ({}, True),
        ({"name": "other"}, False),
        ({"queue": "idle", "name": "a"}, True),
    ]:
        worker = Worker(queue, name="a", processes=0, output="quiet")
        if selection:  # the worker is not listed before it runs
            with pytest.raises(NotFound, match="no live worker"):
                queue.restart_workers(**selection)
        else:
            queue.restart_workers()
        worker.run("idle", stop_when_empty=True)
        assert (worker._core.stop_summary()[0] == "restart requested") == restarts
    waiting = queue.push("b", delay=60)
    assert queue.cancel(waiting) == 1
    found = queue.find(waiting)
    assert found is not None and found.reason == "cancelled"
    assert queue.push_many([("c", None), ("c", None, {"delay": 5})]) and queue.clear("default") >= 2
    assert queue.stats("default").backlog == 0 and queue.stats("default").cancelled == 1
    assert queue.delete(older_than=3600) == 0 and queue.delete(dry_run=True, older_than=0) <= 1


def test_cancel_counts_the_ids_that_it_cancels(queue: Queue) -> None:
    for id in "abc":
        queue.push("mail", id=id)
    with pytest.raises(ActionIncomplete) as caught:
        queue.cancel(["a", "unknown", "b", "a", ""])
    assert caught.value.affected == 2
    assert caught.value.reasons == {"unknown": "not_found", "": "not_found"}
    assert [job.id for job in queue.jobs(state="ready")] == ["c"]


@pytest.mark.parametrize(
    ("ids", "options"),
    [
        (None, {}),
        (None, {"hard": True}),
        ([], {}),
        ([], {"all": True}),
        ("a", {"name": "mail"}),
    ],
)
def test_cancel_rejects_an_unclear_selection(queue: Queue, ids: Any, options: Any) -> None:
    queue.push("mail", id="a")
    with pytest.raises(ValueError, match="ids"):
        queue.cancel(ids, **options)
    assert queue.stats("default").ready == 1


def test_running_job_notices_its_cancellation(queue: Queue) -> None:
    """Rule L3: raise_if_interrupted() raises, and the job is dead as `cancelled`."""
    seen: list[Any] = []

    def handler(job: Job, payload: Any) -> None:
        queue.cancel(job.id)
        deadline = time.monotonic() + HANG_SECONDS
        while not job.is_cancelled():
            assert time.monotonic() < deadline, "waited for is_cancelled"
            time.sleep(0.02)
        try:
            job.raise_if_interrupted()
        except JobStop as error:
            seen.append(error.error_code)
            raise

    info = run_one(queue, handler)
    assert info is not None and info.reason == "cancelled" and seen == ["cancelled"]


# ---- connections ---------------------------------------------------------------------------------


def test_constructor_does_not_connect() -> None:
    queue = Queue("redis://:secret@127.0.0.1:1/0", connect_timeout=0.2)
    assert "secret" not in repr(queue) and "secret" not in queue.dsn and queue.driver == "redis"
    with pytest.raises(StoreError) as caught:
        queue.push("a")
    assert "secret" not in str(caught.value) and caught.value.is_retryable()
    assert caught.value.error_code == "connect" and not isinstance(caught.value, OutcomeUnknown)


@pytest.mark.parametrize(
    ("dsn", "options", "fragment"),
    [
        ("bogus://x", {}, "bogus"),
        ("sqlite:x.db?capactiy=1", {}, "capac"),
        ("memory:", {"tries": 1}, "tries"),
        ("sqlite:\0x", {}, "NUL"),
    ],
)
def test_bad_connections(dsn: str, options: dict[str, Any], fragment: str) -> None:
    with pytest.raises(ValueError, match=fragment):
        Queue(dsn, **options)


def test_a_context_manager_closes(dsn: str) -> None:
    with Queue(dsn) as queue:
        queue.push("a")
    assert queue.stats("default").ready == 1  # reconnects


def test_threads_share_a_queue(queue: Queue) -> None:
    """One thread uses the Queue at a time. The others wait without holding the GIL."""
    errors: list[BaseException] = []

    def push() -> None:
        try:
            for i in range(50):
                queue.push("a", i)
        except BaseException as error:
            errors.append(error)

    threads = [threading.Thread(target=push) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert errors == [] and queue.stats("default").ready == 400


def test_other_threads_run_while_the_store_is_slow() -> None:
    """The GIL is released, so an unresponsive store does not block other threads."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        queue = Queue(
            f"redis://127.0.0.1:{port}/0", read_timeout=HANG_SECONDS, connect_timeout=HANG_SECONDS
        )
        pushing = threading.Thread(target=lambda: pytest.raises(StoreError, queue.push, "a"))
        pushing.start()
        connection, _ = server.accept()
    with connection:
        assert connection.recv(65536)
        with pytest.raises(BlockingIOError):  # the client has not given up and disconnected
            while connection.recv(65536, socket.MSG_DONTWAIT):
                pass
    pushing.join()


def test_a_forked_child_may_push(queue: Queue) -> None:
    """Rule K4: parent and child can both use the Queue after a fork."""
    queue.push("parent")
    pid = os.fork()
    if pid == 0:
        try:
            queue.push("child")
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == 0
    queue.push("parent")
    assert queue.stats("default").ready == 3


def test_objects_are_freed(dsn: str) -> None:
    """No reference cycle in the package keeps a connection open."""
    queue = Queue(dsn)
    queue.on("job.pushed", lambda event: None)
    queue.push("a")
    worker = Worker(queue)
    worker.handle("a", lambda job, payload: worker)
    dead = weakref.ref(worker), weakref.ref(queue)
    del queue, worker
    gc.collect()
    assert [ref() for ref in dead] == [None, None]


def test_doctor_workers_ping_migrate(queue: Queue) -> None:
    """Rule N5: the diagnostic methods work on a healthy store."""
    queue.migrate()
    assert isinstance(queue.queues(), list)
    findings = queue.doctor()
    assert {"connection", "schema"} <= {finding["check"] for finding in findings}
    assert all(finding["severity"] in ("ok", "note", "problem") for finding in findings)
    assert queue.workers() == []
    queue.push("a")
    job = queue.reserve()
    assert len(queue.workers()) == 1 and queue.workers()[0]["reserved"] == 1
    assert job is not None
    job.done()


def test_job_cannot_be_constructed_or_modified(queue: Queue) -> None:
    with pytest.raises(TypeError):
        Job()  # type: ignore[call-arg]
    queue.push("a")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(AttributeError):
        job.id = "x"  # type: ignore[misc]
    with pytest.raises(RuntimeError):
        job.defer(print)
    assert job.id in repr(job)
    job.done()
    assert run_one(queue, lambda job, payload: None) is None
    assert sys.getrefcount(job) < 5


def test_a_duration_is_not_accepted_as_a_time(queue: Queue) -> None:
    with pytest.raises(TypeError, match="at: expected a time"):
        queue.push("a", at=timedelta(hours=1))  # type: ignore[arg-type]
