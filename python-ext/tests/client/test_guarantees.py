# SPDX-License-Identifier: MIT
"""Tests capacity, unique keys, guards, results, progress and fenced statements on every store.

A fenced statement is a script that Redis executes only while the attempt still owns
its job. An inline worker (processes=0) runs jobs in the calling process. The `program` fixture
(conftest.py) runs a worker script in a subprocess. In the script, @on(name) registers a handler and
record() passes values to the test.
"""
from __future__ import annotations

import asyncio
import hashlib
import signal
import threading
import time
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest

from bulk import incomplete_push
from conftest import HANG_SECONDS, Program, wait_for
from jobqueue import (
    ActionIncomplete,
    DuplicateJob,
    GuardFailed,
    Job,
    JobDead,
    LeaseLost,
    NotFound,
    PayloadError,
    Queue,
    QueueError,
    QueueFull,
    State,
    WaitTimeout,
    Worker,
    _core,
    task,
)
from stores import STORES, fresh_store

# One script adds its parameter to a sum, and the other reads the sum.
WRITE = "return redis.call('INCRBY', KEYS[1] .. ':app', ARGV[1])"
READ = "return tonumber(redis.call('GET', KEYS[1] .. ':app'))"

on_redis = pytest.mark.parametrize("dsn", ["redis"], indirect=True)


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def run_inline(queue: Queue, handler: Any, name: str = "a", **options: Any) -> None:
    """Runs one job inline."""
    assert Worker(queue, processes=0, tries=1).handle(name, handler, **options).run_next()


# ---- push ----------------------------------------------------------------------------------------


def test_capacity(queue: Queue) -> None:
    """Rule B4: at capacity a push is rejected. Dead jobs count, and 0 removes the limit."""
    queue.set_capacity("mail", 3)
    assert queue.stats("mail").capacity == 3
    for _ in range(2):
        queue.push("a", queue="mail")
    queue.push("a", queue="mail", delay=60)
    with pytest.raises(QueueFull, match="mail") as caught:
        queue.push("a", queue="mail")
    assert (caught.value.queue, caught.value.capacity) == ("mail", 3)
    assert caught.value.error_code == "queue_full" and caught.value.is_retryable()
    results = incomplete_push(
        queue, [("a", None, {"queue": "mail"}), ("a", None, {"queue": "other"})]
    )
    assert isinstance(results[0], QueueFull) and isinstance(results[1], str)
    job = queue.reserve("mail")
    assert job
    job.fail("no")
    with pytest.raises(QueueFull):
        queue.push("a", queue="mail")
    assert queue.delete(all=True) == 1

    def can_push() -> bool:
        try:
            return bool(queue.push("a", queue="mail"))
        except QueueFull:
            return False

    wait_for(can_push, "free capacity")
    queue.set_capacity("mail", 0)
    assert queue.push("a", queue="mail") and queue.stats("mail").capacity == 0


def test_capacity_under_concurrent_pushes(dsn: str) -> None:
    """Rule B4: the limit is exact, except for concurrent pushes on PostgreSQL and MariaDB."""
    queue = Queue(dsn)
    queue.set_capacity("default", 50)
    rejected: list[Exception] = []

    def push() -> None:
        own_queue = Queue(dsn)
        for _ in range(20):
            try:
                own_queue.push("a")
            except QueueFull as error:
                rejected.append(error)

    threads = [threading.Thread(target=push) for _ in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    stored = queue.stats("default").ready
    slack = 5 if queue.driver in ("postgresql", "mysql") else 0
    assert 50 <= stored <= 50 + slack and len(rejected) == 120 - stored


@pytest.mark.parametrize(
    ("n", "error"), [(-1, ValueError), ("5", TypeError), (2**70, ValueError), (True, TypeError)]
)
def test_bad_capacities(n: Any, error: type[Exception]) -> None:
    with pytest.raises(error, match="n: expected an integer|capacity must be"):
        Queue("memory:").set_capacity("a", n)


def test_unique_policies(queue: Queue) -> None:
    """Rule B6: the on_duplicate policies keep, error and replace."""
    first = queue.push("a", 1, unique="k", delay=60)
    assert queue.push("a", 2, unique="k") == first
    with pytest.raises(DuplicateJob) as caught:
        queue.push("a", 2, unique="k", on_duplicate="error")
    assert caught.value.id == first
    before = queue.find(first)
    assert before is not None and before.payload == 1
    assert queue.push("a", 3, unique="k", on_duplicate="replace", delay=30, max_wait=3600) == first
    info = queue.find(first)
    assert info is not None and info.payload == 3
    assert info.available_at and before.available_at and info.available_at < before.available_at


def test_debounced_jobs_wait_no_longer_than_max_wait(queue: Queue) -> None:
    """Rule B6: replacing a job postpones it by at most max_wait."""
    id = queue.push("a", 1, unique="k", delay=60, on_duplicate="replace", max_wait=90)
    assert queue.push("a", 2, unique="k", delay=3600, on_duplicate="replace", max_wait=90) == id
    info = queue.find(id)
    assert info is not None and info.available_at is not None and info.payload == 2
    assert info.available_at <= info.enqueued_at + timedelta(seconds=91)


def test_unique_scope_until_started(program: Program) -> None:
    """Rule B6: with this scope, a running job does not block the next push."""
    first = program.queue.push("a", 1, unique="k", unique_scope="until_started")
    assert program.queue.push("a", 1, unique="k", unique_scope="until_started") == first
    run = program.run(
        """
        @on("a")
        def a(job, payload):
            if payload == 1:
                record(queue.push("a", 2, unique="k", unique_scope="until_started"))
            else:
                record(job.id)
        """
    )
    second, ran = run.records()
    assert second == ran != first, run.err


def test_idempotent_pushes(queue: Queue) -> None:
    """Rule B5: an idempotent repeat returns the id, even after the job has ended. Other repeats are
    duplicates."""
    for _ in range(2):
        assert queue.push("a", 1, id="order-7", idempotent=True, idempotent_for=60) == "order-7"
    assert queue.stats("default").ready == 1
    with pytest.raises(DuplicateJob):
        queue.push("a", 1, id="order-7")
    run_inline(queue, lambda job, payload: None)
    assert queue.push("a", 1, id="order-7", idempotent=True) == "order-7"
    assert queue.stats("default").ready == 0


@on_redis
def test_guards(queue: Queue) -> None:
    """Rule B7: a false guard raises GuardFailed, and nothing is stored."""
    script = "return tonumber(ARGV[1]) > 5"
    with pytest.raises(GuardFailed) as caught:
        queue.push("a", guard=[script, [5]])
    assert caught.value.error_code == "guard_failed"
    assert queue.stats("default").ready == 0
    assert queue.push("a", guard=(script, (6,))) and queue.push("a", guard=[script, [2**40]])
    results = incomplete_push(queue, [("a", None, {"guard": [script, [n]]}) for n in (1, 9)])
    assert isinstance(results[0], GuardFailed) and isinstance(results[1], str)


@pytest.mark.parametrize(
    ("guard", "error", "fragment"),
    [
        ([], ValueError, "guard: expected a script or"),
        (7, ValueError, "guard: expected a script or"),
        (["return 1", "ab"], ValueError, "guard: expected a script or"),
        (["return 1", [{}]], ValueError, "numbers or strings as parameters"),
        (["return 1", [1, 2**63]], ValueError, "numbers or strings as parameters"),
        (["return 1", [1, 2**64]], PayloadError, "guard.1.1: cannot serialize an integer"),
        (["return 1", ["\ud800"]], PayloadError, "guard.1.0: .* a lone surrogate"),
        ([b"return 1"], ValueError, "guard: expected a script or"),
    ],
)
def test_bad_guards(guard: Any, error: type[Exception], fragment: str, directory: Path) -> None:
    queue = Queue(f"sqlite:{directory}/bad.db")
    with pytest.raises(error, match=fragment):
        queue.push("a", guard=guard)
    assert queue.queues() == []


@pytest.mark.parametrize(
    ("options", "fragment"),
    [
        ({"max_wait": 5}, "max_wait"),
        ({"unique": "k", "max_wait": 5}, "max_wait"),
        ({"on_duplicate": "replace"}, "on_duplicate"),
        ({"unique": "k", "on_duplicate": "bogus"}, "on_duplicate"),
        ({"unique_scope": "until_done"}, "unique_scope"),
        ({"idempotent": True}, "idempotent"),
        ({"id": "a", "idempotent_for": 5}, "idempotent_for"),
    ],
)
def test_option_without_its_prerequisite_is_rejected(
    directory: Path, options: dict[str, Any], fragment: str
) -> None:
    queue = Queue(f"sqlite:{directory}/bad.db")
    with pytest.raises(ValueError, match=fragment):
        queue.push("a", **options)
    assert queue.queues() == []


# ---- results -------------------------------------------------------------------------------------


def test_results_and_progress(program: Program) -> None:
    """Rule N7: a tracked job's result can be awaited and read by job id."""
    ids = {
        name: program.queue.push(name, track=True)
        for name in ("value", "nothing", "unserializable", "big")
    }
    ids["untracked"] = program.queue.push("value")
    dead = program.queue.push("raises", track=True)
    process = program.start(
        """
        @on("value")
        def value(job, payload):
            job.progress(50, "half")
            return {"text": "é", "bytes": b"\\xff", "list": [1, 2.5, None], "big": 2**64 - 1}
        @on("nothing")
        async def nothing(job, payload): job.progress(100.0)
        @on("unserializable")
        def unserializable(job, payload): return {"user": [1, object()]}
        @on("big")
        def big(job, payload): return b"x" * (2 << 20)
        @on("raises")
        def raises(job, payload):
            job.progress(10)
            raise ValueError("no")
        """
    )
    queue = program.queue
    expected = {"text": "é", "bytes": b"\xff", "list": [1, 2.5, None], "big": 2**64 - 1}
    assert queue.wait(ids["value"], 30) == expected
    assert queue.wait(ids["nothing"], 30) is None
    with pytest.raises(
        PayloadError, match="result.user.1: cannot serialize a value of type object"
    ) as caught:
        queue.wait(ids["unserializable"], 30)
    assert caught.value.path == "result"
    with pytest.raises(PayloadError, match="result"):
        queue.wait(ids["big"], 30)
    with pytest.raises(JobDead, match=r"is dead \(attempts_exhausted\): .") as caught_dead:
        queue.wait(dead, 30)
    assert (caught_dead.value.id, caught_dead.value.reason) == (dead, "attempts_exhausted")
    assert caught_dead.value.info is not None and caught_dead.value.info.last_error
    assert caught_dead.value.info.progress == {"percent": 10.0, "note": None}
    run = program.wait(process)
    assert "the result of unserializable" in run.err and run.code == 0
    with pytest.raises(NotFound, match="pushed with track") as missing:
        queue.wait(ids["untracked"], 0)
    assert missing.value.ids == [ids["untracked"]]
    info = queue.find(ids["value"])
    assert info is not None and info.state is State.DONE and info.result == expected
    assert info.progress == {"percent": 50.0, "note": "half"} and info.result_error is None
    assert info.kept_until and info.kept_until > datetime.now(timezone.utc) + timedelta(minutes=50)
    bad = queue.find(ids["unserializable"])
    assert bad is not None and bad.state is State.DONE and bad.result is None
    assert bad.result_error and "result.user.1" in bad.result_error


def test_result_too_large_for_the_server(directory: Path) -> None:
    """Rules D1, N7: a result above MariaDB's packet limit does not keep the job from ending."""
    for dsn in fresh_store("mariadb", directory):
        queue = Queue(dsn, max_payload=64 << 20)
        id = queue.push("a", track=True)
        job = queue.reserve()
        assert job is not None
        job.done("r" * (17 << 20))
        assert queue.stats("default").reserved == 0
        with pytest.raises(PayloadError, match="the store rejected the result"):
            queue.wait(id, 5)


def test_wait_times_out(queue: Queue) -> None:
    """Rule N7: wait() raises WaitTimeout, or JobDead once the job is cancelled."""
    id = queue.push("a", track=True)
    for timeout in (0, 0.05, timedelta(milliseconds=50)):
        with pytest.raises(WaitTimeout) as caught:
            queue.wait(id, timeout)
        assert caught.value.id == id and isinstance(caught.value, TimeoutError)
        assert caught.value.is_retryable()  # the job may still finish
    assert queue.cancel(id)
    with pytest.raises(JobDead) as caught_dead:
        queue.wait(id, 5)
    assert caught_dead.value.reason == "cancelled"
    for bad, error in ((-1, ValueError), ("5", TypeError), (None, TypeError)):
        with pytest.raises(error, match="timeout"):
            queue.wait(id, bad)  # type: ignore[arg-type]


def test_ctrl_c_ends_a_wait(queue: Queue) -> None:
    """Rule N7: SIGINT ends wait() even if it does not interrupt the blocking system call, for
    example because it arrives just before that call. The test imitates that by sending the
    signal to another thread."""
    queue.push("a", track=True, id="never")
    before = signal.signal(signal.SIGINT, signal.default_int_handler)

    def send_sigint() -> None:
        # Give wait() time to block. An earlier signal would pass without testing this case.
        time.sleep(0.3)
        signal.pthread_kill(threading.get_ident(), signal.SIGINT)  # not to the waiting thread

    thread = threading.Thread(target=send_sigint)
    try:
        thread.start()
        with pytest.raises(KeyboardInterrupt):
            queue.wait("never", 3600)
    finally:
        thread.join()
        signal.signal(signal.SIGINT, before)


def test_other_threads_can_use_the_queue_during_a_wait(queue: Queue) -> None:
    """Rule N7: another thread completes the awaited job through the same Queue."""
    id = queue.push("a", track=True)
    found: list[Any] = []
    waiter = threading.Thread(target=lambda: found.append(queue.wait(id, HANG_SECONDS)))
    waiter.start()
    queue.push("b", queue="other")
    job = queue.reserve()
    assert job is not None
    job.progress(30, "started")
    info = queue.find(id)
    assert info is not None and info.progress == {"percent": 30.0, "note": "started"}
    job.done({"n": 1})
    waiter.join()
    assert found == [{"n": 1}]


def test_wait_polls_a_memory_store() -> None:
    queue = Queue("memory:")
    id = queue.push("a", track=True)
    with pytest.raises(WaitTimeout, match="within 0.05 s"):
        queue.wait(id, 0.05)
    found: list[Any] = []
    waiter = threading.Thread(target=lambda: found.append(queue.wait(id, 30)))
    waiter.start()
    job = queue.reserve()
    assert job is not None
    job.done("x")
    waiter.join()
    assert found == ["x"]


@pytest.mark.asyncio
async def test_await(queue: Queue) -> None:
    """Concurrent waits block neither the event loop nor its executor."""
    ids = [await queue.apush("a", n, track=True) for n in range(12)]
    waits = [asyncio.create_task(queue.await_(id, 30)) for id in ids]
    cancelled = asyncio.create_task(queue.await_(ids[0], 30))
    await asyncio.sleep(0.05)
    cancelled.cancel()
    for _ in ids:
        job = await queue.areserve()
        assert job is not None
        await asyncio.to_thread(job.done, job.payload * 2)
    assert await asyncio.gather(*waits) == [n * 2 for n in range(12)]
    with pytest.raises(asyncio.CancelledError):
        await cancelled
    with pytest.raises(NotFound):
        await queue.await_("missing", 1)
    waiting = await queue.apush("b", track=True)
    with pytest.raises(WaitTimeout, match="did not finish within 0.1 s"):  # the total wait
        await queue.await_(waiting, 0.1)


def test_keep_done_stores_the_result(queue: Queue) -> None:
    """Rule D1: a job kept by keep_done has its result stored. Without keep_done or track, the
    result is never encoded, so returning an unserializable object is harmless."""
    first, second = queue.push("a"), queue.push("a")
    run_inline(queue, lambda job, payload: [1, "x"], keep_done=60)
    run_inline(queue, lambda job, payload: object())
    info = queue.find(first)
    assert info is not None and info.result == [1, "x"] and queue.find(second) is None


def test_result_with_middleware_or_an_explicit_outcome(queue: Queue) -> None:
    """The outermost middleware's return value is the result. If the handler sets the outcome
    itself, here with delete(), its return value is not stored."""
    id = queue.push("a", track=True)
    worker = Worker(queue, processes=0).middleware(
        lambda job, payload, call_next: {"in": call_next()}
    )
    worker.handle("a", lambda job, payload: 5)

    def deletes(job: Job, payload: Any) -> int:
        job.delete()
        return 5

    worker.handle("b", deletes)
    assert worker.run_next() and queue.wait(id, 0) == {"in": 5}
    id = queue.push("b", track=True)
    assert worker.run_next() and queue.wait(id, 0) is None


def test_unserializable_result_is_logged(queue: Queue, caplog: pytest.LogCaptureFixture) -> None:
    queue.push("a", track=True)
    worker = Worker(queue, processes=0)
    worker.handle("a", lambda job, payload: object())
    assert worker.run_next()
    assert "cannot be stored: cannot serialize" in caplog.text


def test_done_rejects_an_unserializable_result(queue: Queue) -> None:
    """After reserve(), done() rejects the result, and can then be called again."""
    id = queue.push("a", track=True)
    job = queue.reserve()
    assert job is not None
    with pytest.raises(PayloadError, match="result.x: cannot serialize a naive datetime"):
        job.done({"x": datetime.now()})
    job.done([True])
    assert queue.wait(id, 0) == [True]


@pytest.mark.parametrize("percent", [-1, 101, float("nan"), "5", None, True])
def test_bad_progress(percent: Any) -> None:
    queue = Queue("memory:")
    queue.push("a")
    job = queue.reserve()
    assert job is not None
    with pytest.raises((ValueError, TypeError), match="percent|100"):
        job.progress(percent)
    job.done()


@pytest.mark.parametrize("note", [7, b"x", ["x"]])
def test_bad_progress_note(note: Any) -> None:
    queue = Queue("memory:")
    queue.push("n", track=True)
    job = queue.reserve()
    assert job is not None
    with pytest.raises(TypeError, match="note must be a string"):
        job.progress(5, note)


def test_progress_of_running_jobs_is_visible(program: Program) -> None:
    """Rule N7: progress is visible while a synchronous or async handler runs."""
    queue = program.queue
    ids = [queue.push(name, track=True) for name in ("plain", "concurrent")]
    process = program.start(
        """
        def released(): return os.path.exists("continue")
        @on("plain")
        def plain(job, payload):
            job.progress(25, "plain")
            while not released(): time.sleep(0.02)
        @on("concurrent")
        async def concurrent(job, payload):
            job.progress(75, "concurrent")
            while not released(): await asyncio.sleep(0.02)
        """,
        processes=2,
        async_concurrency=5,
    )

    def seen(id: str) -> Any:
        info = queue.find(id)
        return info is not None and info.progress

    assert wait_for(lambda: seen(ids[0]), "progress") == {"percent": 25.0, "note": "plain"}
    assert wait_for(lambda: seen(ids[1]), "progress") == {"percent": 75.0, "note": "concurrent"}
    (program.directory / "continue").touch()
    assert program.wait(process).code == 0
    assert [queue.wait(id, 0) for id in ids] == [None, None]


# ---- fenced statements ---------------------------------------------------------------------------


@on_redis
def test_execute_fenced(program: Program) -> None:
    """Rule O1: synchronous and async handlers can run a statement under the job's lease."""
    queue = program.queue
    for name in ("plain", "concurrent"):
        queue.push(name, track=True, id=name)
    run = program.run(
        f"""
        write, read = {WRITE!r}, {READ!r}
        @on("plain")
        def plain(job, payload):
            job.execute_fenced([write, [7]])
            return job.fingerprint()
        @on("concurrent")
        async def concurrent(job, payload):
            job.execute_fenced((write, (30,)))
            await asyncio.sleep(0)
            return job.execute_fenced(read)
        """,
        async_concurrency=5,
    )
    assert run.code == 0, run.err
    assert (
        queue.wait("concurrent", 0) in (37, 30)
        and queue.wait("plain", 0) == hashlib.sha256(b"plain\x001\x00" + b"\xc0").hexdigest()
    )
    queue.push("read_back", track=True, id="read_back")
    run_inline(queue, lambda job, payload: job.execute_fenced([READ]), "read_back")
    assert queue.wait("read_back", 0) == 37


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["plain", "concurrent"])
@on_redis
def test_threads_push_during_fenced_statements(program: Program, kind: str) -> None:
    """Rule O1: a thread can push through the worker's Queue while the worker uses the same Queue to
    run fenced statements and to acknowledge the job."""
    queue = program.queue
    for n in range(30):
        queue.push(kind, track=True, id=f"job-{n}")
    run = program.run(
        f"""
        write = {WRITE!r}
        keep_pushing, pushing = threading.Event(), threading.Event()
        threads, count, errors = [], [0], []
        def push():
            try:
                while keep_pushing.is_set():
                    queue.push("x", queue="others")
                    count[0] += 1
                    pushing.set()
            except Exception as error:
                errors.append(error)
                pushing.set()
        def start_pusher(job):
            keep_pushing.clear()
            for thread in threads:
                thread.join()
            # After close(), execute_fenced() has to use the child's own connection. The worker
            # checks and closes that one while the new thread is pushing.
            queue.close()
            job.execute_fenced([write, [1]])
            pushing.clear()
            keep_pushing.set()
            threads[:] = [threading.Thread(target=push, daemon=True)]
            threads[0].start()
            assert pushing.wait(20)
        def pushed_count():
            assert not errors, errors
            return count[0]
        @on("plain", timeout=60)
        def plain(job, payload):
            start_pusher(job)
            for n in range(9):
                job.execute_fenced([write, [1]])
            return pushed_count()
        @on("concurrent", timeout=60)
        async def concurrent(job, payload):
            start_pusher(job)
            for n in range(9):
                job.execute_fenced([write, [1]])
                await asyncio.sleep(0)
            return pushed_count()
        """,
        queues="default",
    )
    assert run.code == 0, run.err
    pushed = max(queue.wait(f"job-{n}", 0) for n in range(30))
    assert queue.stats("others").ready >= pushed > 0
    queue.push("read_back", track=True, id="read_back")
    run_inline(queue, lambda job, payload: job.execute_fenced(READ), "read_back")
    assert queue.wait("read_back", 0) == 300


@on_redis
def test_fenced_statement_is_rejected_after_the_lease_expires(dsn: str, queue: Queue) -> None:
    """Rules O1, C3: a fenced statement is not executed after the lease has expired."""
    queue.push("a")
    job = queue.reserve(lease=1)
    assert job is not None
    assert job.execute_fenced([WRITE, [1]]) == 1

    def reserve_again() -> Job | None:
        return Queue(dsn).reserve(lease=60)

    other = wait_for(reserve_again, "the lease to expire")
    with pytest.raises(LeaseLost):
        job.execute_fenced([WRITE, [100]])
    with pytest.raises(LeaseLost):
        job.progress(50)
    assert other.execute_fenced(READ) == 1
    other.done()


@on_redis
def test_invalid_fenced_statements(queue: Queue) -> None:
    queue.push("a")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(ValueError, match="statement: expected a script or"):
        job.execute_fenced(["return 1", [1, []]])
    with pytest.raises(ValueError):
        job.execute_fenced("bogus")
    job.done()
    with pytest.raises(RuntimeError, match="ended"):
        job.execute_fenced("return 1")


@pytest.mark.parametrize("dsn", ["sqlite", "postgres", "mariadb"], indirect=True)
def test_guards_and_fenced_statements_need_redis(queue: Queue) -> None:
    """Rules B7, O1: the error names the alternative."""
    with pytest.raises(QueueError, match="guards, which are Redis scripts.* your own transaction"):
        queue.push("a", guard="SELECT 1")
    assert queue.stats("default").ready == 0
    queue.push("a")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(QueueError, match="fenced statements, which are Redis.* done statement"):
        job.execute_fenced("SELECT 1")
    job.done()


def test_fingerprints(queue: Queue) -> None:
    """Rule O2: the fingerprint depends on name, version and payload, but not on the id."""
    for _ in range(2):
        queue.push("a", {"n": 1}, version=2)
    fingerprints = []
    while job := queue.reserve():
        fingerprints.append(job.fingerprint())
        job.done()
    body = _core.encode({"n": 1})
    assert fingerprints == [hashlib.sha256(b"a\x002\x00" + body).hexdigest()] * 2


# ---- dead jobs, statistics, checks ---------------------------------------------------------------


def test_keep_dead(queue: Queue) -> None:
    """Rule F4: keep_dead comes from the worker that marks the job as dead."""

    def fails(job: Job, payload: Any) -> None:
        raise ValueError

    id = queue.push("a")
    worker = Worker(queue, processes=0, tries=1, keep_dead=3600).handle("a", fails)
    assert worker.run_next()
    info = queue.find(id)
    assert info is not None and info.state is State.DEAD and info.kept_until is not None
    assert timedelta(minutes=59) < info.kept_until - datetime.now(timezone.utc) < timedelta(hours=2)
    assert queue.retry(id) == 1
    run_inline(queue, fails, keep_dead=0.05)

    def has_expired() -> bool:
        info = queue.find(id)  # None: already pruned
        return info is None or (info.kept_until or info.enqueued_at) < datetime.now(timezone.utc)

    wait_for(has_expired, "the end of its retention")
    with pytest.raises(ActionIncomplete, match="retention .* has expired|does not exist") as caught:
        queue.retry(id)
    assert list(caught.value.reasons) == [id] and queue.stats("default").ready == 0


def test_per_minute_metrics(queue: Queue) -> None:
    """Rule N1: per-minute metrics are the same on every store."""

    def fail_odd_numbers(job: Job, payload: Any) -> None:
        if payload % 2:
            raise ValueError

    queue.push_many([("a", n, {"queue": "mail"}) for n in range(6)])
    worker = Worker(queue, processes=0, tries=1, output="quiet").handle("a", fail_odd_numbers)
    assert worker.run("mail", stop_when_empty=True) == 0
    stats = queue.stats("mail")
    sums = {
        key: sum(minute[key] for minute in stats.per_minute)
        for key in ("pushed", "done", "failed", "retried", "crashed", "released", "timed_out")
    }
    assert sums == dict(pushed=6, done=3, failed=3, retried=0, crashed=0, released=0, timed_out=0)
    assert all(isinstance(minute["at"], datetime) for minute in stats.per_minute)
    runs = [run for minute in stats.per_minute for run in minute["runs"]]
    assert sum(run["count"] for run in runs) == 6 and all(run["up_to"] > 0 for run in runs)
    plain = stats.as_dict()
    assert plain["capacity"] == 0 and plain["per_minute"][0]["at"].endswith(":00Z")
    assert queue.stats("mail", minutes=0).per_minute == []
    assert queue.stats("mail", minutes=0).per_minute == []
    assert queue.stats("mail", minutes=5).per_minute == stats.per_minute
    with pytest.raises(ValueError, match="minutes"):
        queue.stats("mail", minutes=1441)


# ---- tasks ---------------------------------------------------------------------------------------


def test_tasks_support_results_and_unique_policies(queue: Queue) -> None:
    @task("sum", track=True, unique="key", on_duplicate="replace", max_wait=60)
    def total(key: str, numbers: list[int]) -> int:
        return sum(numbers)

    id = total.push(queue, key="a", numbers=[1])
    assert total.using(priority=3).push(queue, key="a", numbers=[1, 2]) == id
    assert Worker(queue, processes=0, tasks=[total]).run_next()
    assert queue.wait(id, 0) == 3
