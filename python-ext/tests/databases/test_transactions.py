# SPDX-License-Identifier: MIT
"""Pushing and finishing inside the application's own transaction (rules B8, O1), through
sqlite3, psycopg and PyMySQL.

done_statement() returns SQL that the application executes on its own connection.
An inline worker (processes=0) runs jobs in the calling process. The `program` fixture
(conftest.py) runs a worker script in a subprocess. In the script, @on(name) registers a handler and
record() passes values to the test.
"""
from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from clients import Database, open_database
from conftest import Program, wait_for
from jobqueue import DuplicateJob, PayloadError, Queue, QueueFull, State, Worker
from stores import STORES, fresh_store


@pytest.fixture(params=[store for store in STORES if store != "redis"])
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


@pytest.fixture
def db(dsn: str, queue: Queue) -> Iterator[Database]:
    queue.migrate()
    database = open_database(dsn)
    yield database
    database.close()


def push(db: Database, queue: Queue, /, *args: Any, **options: Any) -> str:
    """Pushes inside the open transaction."""
    return queue.using(db.connection).push(*args, **options)


@pytest.mark.smoke
def test_a_push_is_part_of_the_transaction(db: Database, queue: Queue) -> None:
    """A rollback leaves no job. A commit stores the job with all its options."""
    db.insert(1)
    id = push(db, queue, "a", {"n": [1, "é", b"\xff", 2.5, None]}, id="order-1")
    assert id == "order-1"
    assert queue.find("order-1") is None, "not committed yet"
    db.connection.rollback()
    assert queue.find("order-1") is None and db.committed_values() == []
    options = dict(queue="mail", priority=7, delay=60, tries=9, unique="k", context={"trace": "x"})
    db.insert(2)
    id = push(db, queue, "a", {"n": [1, "é", b"\xff", 2.5, None]}, track=True, **options)
    db.connection.commit()
    info = queue.find(id)
    assert info is not None and db.committed_values() == [2]
    assert info.payload == {"n": [1, "é", b"\xff", 2.5, None]} and info.state is State.DELAYED
    assert (info.queue, info.priority, info.context) == ("mail", 7, {"trace": "x"})
    assert info.options["tries"] == 9 and info.options["track"] is True


def test_rejected_push_leaves_the_transaction_usable(db: Database, queue: Queue) -> None:
    """A deferred push is never rejected."""
    first = queue.push("a", unique="k", id="first")
    queue.set_capacity("small", 1)
    queue.push("a", queue="small")
    db.insert(1)
    assert push(db, queue, "a", unique="k") != first
    assert push(db, queue, "a", id="first", idempotent=True) == first
    with pytest.raises(DuplicateJob):
        push(db, queue, "a", id="first")
    with pytest.raises(QueueFull):
        push(db, queue, "a", queue="small")
    push(db, queue, "a", 5, unique="k", on_duplicate="replace")
    with pytest.raises(ValueError, match='"on_duplicate" cannot be "error" in a transaction'):
        push(db, queue, "a", unique="k", on_duplicate="error")
    assert push(db, queue, "a", id="other") == "other"
    db.insert(2)
    db.connection.commit()
    info = queue.find(first)
    assert db.committed_values() == [1, 2] and info is not None and info.payload == 5
    assert queue.stats("default").ready == 2 and queue.stats("small").ready == 1


@pytest.mark.parametrize("dsn", ["mariadb"], indirect=True)
@pytest.mark.parametrize("way", ["plain", "unique", "many", "flow", "result"])
def test_11_mb_fit_into_the_default_packet_of_mariadb(db: Database, dsn: str, way: str) -> None:
    """Rule B8."""
    queue, large = Queue(dsn, max_payload=64 << 20), bytes(range(256)) * (11 << 12)
    view = queue.using(db.connection)
    if way == "result":
        id = queue.push("a", track=True)
        db.execute(*wait_for(queue.reserve, "the job").done_statement(result=large))
    elif way == "many":
        view.push_many([("a", large), ("a", large)])
    elif way == "flow":
        view.chain([("a", large), ("a", large)])
    else:
        view.push("a", large, unique="k" if way == "unique" else None)
    db.connection.commit()
    stored = queue.wait(id, 0) if way == "result" else wait_for(queue.reserve, "the job").payload
    assert stored == large


def test_a_commit_wakes_the_worker(db: Database, program: Program) -> None:
    """Rule B8: the worker runs the committed job, but not the one rolled back."""
    process = program.start(
        """
        @on("a")
        def a(job, payload):
            record(payload)
            worker.stop()
        """,
        stop_when_empty=False,
        lease=3600,
    )
    wait_for(program.queue.workers, "the worker")
    db.insert(1)
    push(db, program.queue, "a", "rolled back")
    db.connection.rollback()
    push(db, program.queue, "a", "committed")
    db.connection.commit()
    assert program.wait(process).records() == ["committed"]


def test_paramstyles(queue: Queue) -> None:
    queue.push("a")
    job = queue.reserve()
    assert job is not None
    statements = {
        style: job.done_statement(paramstyle=style) for style in ("qmark", "format", "numeric")
    }
    (_, params), others = statements["qmark"], [statements["format"], statements["numeric"]]
    assert all(len(other[1]) == len(params) for other in others)
    assert statements["qmark"][0].count("?") == len(params) and "?" not in statements["numeric"][0]
    assert statements["format"][0].count("%s") == len(params)
    assert all(f"${n}" in statements["numeric"][0] for n in range(1, len(params) + 1))
    with pytest.raises(ValueError, match="paramstyle"):
        job.done_statement(paramstyle="pyformat")
    with pytest.raises(TypeError, match="paramstyle"):
        job.done_statement(paramstyle=1)  # type: ignore[arg-type]
    job.done()


# ---- finishing -----------------------------------------------------------------------------------


def test_completion_is_part_of_the_transaction(db: Database, queue: Queue) -> None:
    """Rule O1: the application's writes and the job's completion commit together."""
    queue.push("a", id="first")
    job = queue.reserve()
    assert job is not None
    sql, params = job.done_statement()
    db.insert(1)
    db.execute(sql, params)
    db.connection.rollback()
    info = queue.find("first")
    assert info is not None and info.state is State.RESERVED and db.committed_values() == []
    db.insert(2)
    db.execute(*job.done_statement())
    db.connection.commit()
    assert queue.find("first") is None and db.committed_values() == [2]
    # The statement has already completed the job, so this has no effect and does not raise.
    job.done()


# An SQLite transaction locks the whole database.
@pytest.mark.parametrize("dsn", ["postgres", "mariadb"], indirect=True)
def test_cancelling_a_flow_does_not_wait_for_a_locked_member(
    db: Database, queue: Queue, dsn: str
) -> None:
    """Rule V6: the other members are removed, and the queue's grouped jobs still start."""
    id = queue.batch(["locked", ("delayed", None, {"delay": 3600})])
    member = queue.reserve()
    assert member is not None
    db.execute(*member.done_statement())
    queue.cancel(id)
    queue.push("grouped", group="g")
    job = wait_for(queue.reserve, "the grouped job")
    assert (job.name, queue.stats("default").delayed) == ("grouped", 0)
    job.done()
    db.connection.rollback()
    wait_for(lambda: queue.reserve() or member.is_cancelled(), "the cancel request")
    member.done()


def test_the_statement_carries_the_result(db: Database, program: Program, dsn: str) -> None:
    """Rules N7, O1: the result passed to done_statement() is stored, and takes precedence over the
    handler's return value. Tested after reserve(), inline and in a pool."""
    queue = program.queue
    queue.push("a", track=True, id="reserved")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(PayloadError):
        job.done_statement(result=object())
    db.execute(*job.done_statement(result={"n": 1}))
    db.connection.commit()
    assert queue.wait("reserved", 0) == {"n": 1}

    def inline(job: Any, payload: Any) -> str:
        db.execute(*job.done_statement(result=[2]))
        db.connection.commit()
        return "too late"

    queue.push("a", track=True, id="inline")
    assert Worker(queue, processes=0).handle("a", inline).run_next()
    assert queue.wait("inline", 0) == [2]
    queue.push("a", track=True, id="pool")
    run = program.run(
        f"""
        sys.path.insert(0, {str(Path(__file__).parents[1])!r})
        from clients import open_database
        @on("a")
        def a(job, payload):
            db = open_database({dsn!r})
            db.execute(*job.done_statement(result="three"))
            db.connection.commit()
            db.close()
        """
    )
    assert run.code == 0 and queue.wait("pool", 0) == "three", run.err


@pytest.mark.parametrize("returned", ["returned", None])
def test_a_rolled_back_statement_leaves_no_result(
    db: Database, queue: Queue, returned: Any
) -> None:
    """Rules N7, O1: a rollback discards the statement's result, so the handler's return value is
    used."""

    def rolls_back(job: Any, payload: Any) -> Any:
        db.execute(*job.done_statement(result="never"))
        db.connection.rollback()
        return returned

    def retries(job: Any, payload: Any) -> Any:
        db.execute(*job.done_statement(result="never"))
        db.connection.rollback()
        db.execute(*job.done_statement())
        db.connection.commit()
        return returned

    worker = Worker(queue, processes=0, tries=1)
    worker.handle("rolls.back", rolls_back).handle("retries", retries)
    queue.push("rolls.back", track=True, id="first")
    assert worker.run_next() and queue.wait("first", 0) == returned
    queue.push("retries", track=True, id="second")
    assert worker.run_next() and queue.wait("second", 0) is None


@pytest.mark.parametrize("dsn", ["mariadb"], indirect=True)
def test_completion_after_progress_under_snapshot_isolation(db: Database, queue: Queue) -> None:
    """Rule O1: the progress changes the job's row after the transaction's snapshot."""
    db.enable_snapshot_isolation()
    queue.push("a", id="first")
    job = wait_for(queue.reserve, "the job")
    db.execute("SELECT * FROM app")
    db.insert(1)
    job.progress(50)
    info = queue.find("first")
    assert info and info.progress
    db.execute(*job.done_statement())
    db.connection.commit()
    assert queue.find("first") is None and db.committed_values() == [1]
    setting = db.execute("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'")
    assert setting in (None, ("innodb_snapshot_isolation", "ON"))


@pytest.mark.parametrize("dsn", ["mariadb"], indirect=True)
def test_completion_fails_if_the_lease_is_lost_after_the_snapshot(
    db: Database, dsn: str, queue: Queue
) -> None:
    """Rules O1, C3: in the transaction's snapshot, the job is still this worker's."""
    db.enable_snapshot_isolation()
    queue.push("a")
    job = queue.reserve(lease=1)
    assert job is not None
    statement = job.done_statement()
    db.execute("SELECT * FROM app")
    other = wait_for(lambda: Queue(dsn).reserve(lease=60), "the lease to expire")
    with pytest.raises(Exception, match="the lease of the job is lost"):
        db.execute(*statement)
    db.connection.rollback()
    other.done()


def test_expired_lease_makes_the_transaction_fail(db: Database, dsn: str, queue: Queue) -> None:
    """Rules O1, C3: the application's writes cannot commit without the lease."""
    queue.push("a", id="first")
    job = queue.reserve(lease=1)
    assert job is not None
    statement = job.done_statement()
    other = wait_for(lambda: Queue(dsn).reserve(lease=60), "the lease to expire")
    assert other.id == "first"
    db.insert(1)
    with pytest.raises(Exception):  # noqa: B017 (each client has its own exception classes)
        db.execute(*statement)
        db.connection.commit()
    db.connection.rollback()
    assert db.committed_values() == []
    info = queue.find("first")
    assert info is not None and info.state is State.RESERVED
    other.done()
    assert queue.find("first") is None


def test_handler_completes_its_job_in_a_transaction(
    db: Database, program: Program, dsn: str
) -> None:
    """Rule O1: returning from the handler afterwards is neither a failure nor a lost job, in a pool
    or inline."""
    program.queue.push_many([("a", n, {"id": f"job-{n}"}) for n in range(5)])
    run = program.run(
        f"""
        sys.path.insert(0, {str(Path(__file__).parents[1])!r})
        from clients import open_database
        @on("a")
        def a(job, payload):
            db = open_database({dsn!r})
            db.insert(payload)
            db.execute(*job.done_statement())
            db.connection.commit()
            db.close()
        """,
        processes=2,
    )
    assert run.code == 0 and db.committed_values() == [0, 1, 2, 3, 4], run.err
    assert "lost" not in run.out.lower() and run.out.count("Processed:") == 5
    stats = program.queue.stats("default")
    assert (stats.backlog, stats.dead) == (0, 0)
    program.queue.push("a", 9, id="inline")

    def inline(job: Any, payload: Any) -> None:
        db.insert(payload)
        db.execute(*job.done_statement())
        db.connection.commit()

    assert Worker(program.queue, processes=0).handle("a", inline).run_next()
    assert program.queue.find("inline") is None and db.committed_values()[-1] == 9
