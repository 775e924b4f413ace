# SPDX-License-Identifier: MIT
"""An application's transaction only inserts. Its unique and idempotent pushes and its signals are
applied after the commit (rule B8)."""
from __future__ import annotations

import sqlite3
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, nullcontext
from pathlib import Path
from typing import Any

import pytest

from clients import Database, open_database
from conftest import Program, wait_for
from jobqueue import DuplicateJob, Job, NotFound, Queue, StoreError, Worker
from stores import STORES, fresh_store, with_option

SERVERS = [store for store in ("postgres", "mariadb") if store in STORES]
on_servers = pytest.mark.parametrize("dsn", SERVERS, indirect=True)
REPLACE: dict[str, Any] = {"on_duplicate": "replace"}


@pytest.fixture(params=[store for store in STORES if store != "redis"])
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


@pytest.fixture
def db(dsn: str, queue: Queue) -> Iterator[Database]:
    queue.migrate()
    with closing(open_database(dsn)) as database:
        yield database


def take(queue: Queue, name: str = "default") -> Job:
    job: Job = wait_for(lambda: queue.reserve(name), "a job")
    return job


def lock(db: Database, dsn: str, id: str) -> None:
    schema = dsn.partition("?schema=")[2] + "." if "postgres" in dsn else ""
    assert db.execute(f"SELECT 1 FROM {schema}jobqueue_job WHERE id = %s FOR UPDATE", (id,))


def expect_progress(program: Program) -> None:
    """Waits for a plain job, an ordered group and a chain across two queues."""
    queue, before = program.queue, len(program.records())
    queue.push("a", "plain", unique=str(before))
    queue.push_many([("a", "grouped", {"group": "g"})] * 3)
    queue.chain([("a", "first", {"queue": "other"}), ("a", "second")])
    wait_for(lambda: len(program.records()) == before + 6, "unrelated jobs")


WORKER = """
    @on("a")
    def a(job, payload):
        record(payload)
    @on("waits")
    def waits(job, payload):
        record(job.wait_for("go"))
    @on("calls")
    def calls(job, payload):
        job.call("child", "a", "child", queue="other")
        record("parent")
    """


@contextmanager
def running_worker(program: Program, **options: Any) -> Iterator[None]:
    """The worker must report no problem."""
    program.queue.limit("default", "g", ordered=True)
    process = program.start(WORKER, queues=["default", "other"], stop_when_empty=False, **options)
    try:
        wait_for(program.queue.workers, "the worker")
        yield
    finally:
        process.terminate()
        run = program.wait(process)
    assert run.code == 0 and "error" not in run.out + run.err, run.out + run.err


def drain(queue: Queue, name: str = "default") -> list[Any]:
    payloads = []
    while job := queue.reserve(name):
        payloads.append(job.payload)
        job.done()
    return payloads


@on_servers
@pytest.mark.parametrize("duplicate", ["ready", "running"])
def test_open_transaction_delays_nobody(db: Database, dsn: str, duplicate: str) -> None:
    """The transaction makes every kind of push. A call that waited for it would time out."""
    queue = Queue(dsn, read_timeout=5)
    queue.set_capacity("default", 100)
    keyed: list[dict[str, Any]] = [
        {"unique": "keep"},
        {"unique": "replace", **REPLACE},
        {"unique": "started", "unique_scope": "until_started"},
        {"unique": "grouped", "group": "g", **REPLACE},
        {"id": "once", "idempotent": True},
    ]
    queue.batch(["member"])
    member = take(queue)
    queue.push_many([("old", None, options) for options in keyed])
    running = [take(queue) for _ in keyed] if duplicate == "running" else []
    new = [{**options, "unique": f"new-{n}"} for n, options in enumerate(keyed[:3])]

    view = queue.using(db.connection)
    for options in [{}, {"delay": 0.01}, {"group": "g"}, {"id": "own"}, *keyed, *new]:
        view.push("held", **options)
    for options in [{}, *keyed]:
        view.push("held", queue="fresh", **options)
    view.push_many([("held", None, options) for options in [{}, *keyed]])
    view.chain(["held", "held"])
    view.signal("once", "go")
    queue._join_with(lambda: view.native())  # type: ignore[attr-defined]
    member.add_members(["held"])

    with closing(open_database(dsn)) as other:
        for options in [{}, {"group": "g"}, *reversed(new), *reversed(keyed)]:
            queue.using(other.connection).push("other", **options)
        other.connection.commit()
    for options in [{}, {"group": "g"}, *keyed, *new, *({"unique": c} for c in "alz")]:
        queue.push("other", **options)
        queue.push("other", queue="fresh", **{**options, "id": None, "idempotent": False})
    queue.chain(["other", "other"])
    queue.signal("once", "go")
    for job in running:
        job.done()
    for name, left in ("default", 1), ("fresh", 0):
        while queue.stats(name).backlog > left:
            job = take(queue, name)
            assert job.name != "held"
            job.done()
    db.connection.commit()
    assert take(queue).name == "held"


@on_servers
def test_worker_continues_during_a_transaction(db: Database, program: Program) -> None:
    """Also while another producer waits for the id of the transaction's flow."""
    view = program.queue.using(db.connection)
    repeat = threading.Thread(
        target=lambda: Queue(program.dsn).chain([("a", "again")], id="flow", idempotent=True)
    )
    with running_worker(program):
        for options in [{}, {"group": "g"}, {"id": "own"}, {"unique": "k", **REPLACE}]:
            view.push("a", "held", **options)
        view.signal(view.push("waits", id="once", idempotent=True), "go", "held")
        view.chain([("a", "held")], id="flow")
        repeat.start()
        expect_progress(program)
        expect_progress(program)
        assert repeat.is_alive()
        db.connection.commit()
        repeat.join()
        wait_for(lambda: program.queue.stats("default").backlog == 0, "the committed jobs")
    assert program.records()[12:] == ["held"] * 6


@on_servers
@pytest.mark.parametrize("processes", [0, 1])
@pytest.mark.parametrize("locked", ["replaced", "signalled", "completed", "inserted"])
def test_locked_job_delays_only_deferred_work(
    db: Database, dsn: str, program: Program, locked: str, processes: int
) -> None:
    """Rule C14."""
    queue = program.queue
    with closing(open_database(dsn)) as other:
        view = queue.using(other.connection)
        if locked == "replaced":
            lock(db, dsn, queue.push("a", "old", unique="k", delay=3600))
        elif locked == "signalled":
            id = queue.push("waits")
            Worker(queue, processes=0).handle("waits", lambda job, _: job.wait_for("go")).run_next()
            lock(db, dsn, id)
            view.signal(id, "go", "signal")
        elif locked == "completed":
            queue.push("a", "old", unique="k")
            job = take(queue)
            db.execute(*job.done_statement())
        else:
            queue.using(db.connection).push("a", "rolled back", id="once")
            view.push("a", "once", id="once", idempotent=True)
        view.push_many([("a", n, {"unique": "k", **REPLACE}) for n in ("stale", "new")])
        other.connection.commit()
    assert queue.reserve("default") is None
    with running_worker(program, processes=processes):
        expect_progress(program)
        expect_progress(program)
        (db.connection.rollback if locked == "inserted" else db.connection.commit)()
        wait_for(lambda: queue.stats("default").backlog == 0, "the deferred work")
    extra = {"signalled": ["signal"], "inserted": ["once"]}.get(locked, [])
    assert sorted(program.records()[12:]) == sorted(["new", *extra])
    assert not [f for f in queue.doctor() if "set aside" in str(f)]


@on_servers
def test_locked_parent_delays_only_itself(db: Database, dsn: str, program: Program) -> None:
    program.queue.pause("other")  # the child must not run before the parent is locked
    with running_worker(program):
        id = program.queue.push("calls")
        wait_for(lambda: program.queue.stats("default").delayed == 1, "the suspension")
        wait_for(lambda: program.queue.stats("other").ready == 1, "the call")
        lock(db, dsn, id)
        program.queue.resume("other")
        wait_for(lambda: program.records() == ["child"], "the child")
        expect_progress(program)
        db.connection.commit()
        wait_for(lambda: program.records()[-1] == "parent", "the parent")


@on_servers
def test_replacement_does_not_overtake_at_a_lock(db: Database, dsn: str, queue: Queue) -> None:
    lock(db, dsn, queue.push("a", "old", unique="k"))
    with closing(open_database(dsn)) as other:
        queue.using(other.connection).push("a", "deferred", unique="k", **REPLACE)
        other.connection.commit()
    release = threading.Timer(0.3, db.connection.commit)
    release.start()
    queue.push("a", "latest", unique="k", **REPLACE)
    release.join()
    assert drain(queue) == ["latest"]


@on_servers
def test_replacement_is_refused_rather_than_overwritten_by_an_older_one(
    db: Database, dsn: str, queue: Queue
) -> None:
    """Rule C14. The lock on another job keeps the deferred push of "k" waiting."""
    lock(db, dsn, queue.push("a", "locked", unique="locked", delay=60))
    with closing(open_database(dsn)) as other:
        view = queue.using(other.connection)
        view.push("a", "blocked", unique="locked", delay=60, **REPLACE)
        view.push("a", "older", unique="k", **REPLACE)
        other.connection.commit()
    with pytest.raises(StoreError, match='earlier push of the unique key "k"'):
        queue.push("a", "newer", unique="k", **REPLACE)
    queue.push("a", "unrelated", unique="other", **REPLACE)
    db.connection.commit()
    queue.push("a", "newer", unique="k", **REPLACE)
    assert drain(queue) == ["unrelated", "newer"]


def commit_behind_a_lock(db: Database, dsn: str, queue: Queue, payloads: list[str]) -> None:
    """Leaves deferred pushes of the keys "0", "1", ... waiting until `db` commits."""
    lock(db, dsn, queue.push("a", "locked", unique="locked", delay=60))
    with closing(open_database(dsn)) as other:
        view = queue.using(other.connection)
        view.push("a", "blocked", unique="locked", delay=60, **REPLACE)
        view.push_many(
            ("a", payload, {"unique": str(n), **REPLACE}) for n, payload in enumerate(payloads)
        )
        other.connection.commit()


@on_servers
def test_replacement_is_refused_for_the_last_key_of_a_long_backlog(
    db: Database, dsn: str, queue: Queue
) -> None:
    commit_behind_a_lock(db, dsn, queue, ["older"] * 2000)
    with pytest.raises(StoreError, match='earlier push of the unique key "1999"'):
        queue.push("a", "newer", unique="1999", **REPLACE)
    assert queue.find(queue.push("a", "other", unique="other", **REPLACE)).payload == "other"


@on_servers
def test_replacement_is_refused_if_the_backlog_is_too_large_to_check(
    db: Database, dsn: str, queue: Queue
) -> None:
    commit_behind_a_lock(db, dsn, queue, ["x" * 900_000] * 21)
    with pytest.raises(StoreError, match="too many earlier pushes"):
        queue.push("a", "newer", unique="20", **REPLACE)


def make_rounds_fail(db: Database, dsn: str, *, is_timeout: bool) -> Callable[[], None]:
    """Returns the function that ends the failures."""
    if "postgres" in dsn:
        schema = dsn.partition("?schema=")[2]
        condition = "query_canceled" if is_timeout else "insufficient_privilege"
        db.execute(
            f"CREATE FUNCTION {schema}.fail() RETURNS trigger LANGUAGE plpgsql "
            f"AS 'BEGIN RAISE {condition}; END'"
        )
        db.execute(
            f"CREATE TRIGGER fail BEFORE DELETE ON {schema}.jobqueue_journal "
            f"FOR EACH ROW EXECUTE FUNCTION {schema}.fail()"
        )
        drop = f"DROP TRIGGER fail ON {schema}.jobqueue_journal"
    else:
        statement_timeout, access_denied = 1969, 1142
        db.execute(
            "CREATE TRIGGER fail BEFORE DELETE ON jobqueue_journal FOR EACH ROW SIGNAL SQLSTATE "
            f"'45000' SET MYSQL_ERRNO = {statement_timeout if is_timeout else access_denied}"
        )
        drop = "DROP TRIGGER fail"
    db.connection.commit()

    def repair() -> None:
        db.execute(drop)
        db.connection.commit()

    return repair


@on_servers
def test_replacement_does_not_overtake_when_a_round_times_out(
    db: Database, dsn: str, queue: Queue
) -> None:
    queue.using(db.connection).push("a", "older", unique="k", **REPLACE)
    db.connection.commit()
    repair = threading.Timer(0.5, make_rounds_fail(db, dsn, is_timeout=True))
    repair.start()
    queue.push("a", "newer", unique="k", **REPLACE)
    repair.join()
    assert drain(queue) == ["newer"]


@on_servers
def test_replacement_is_refused_while_rounds_cannot_succeed(
    db: Database, dsn: str, queue: Queue
) -> None:
    queue.using(db.connection).push("a", "older", unique="k", **REPLACE)
    db.connection.commit()
    repair = make_rounds_fail(db, dsn, is_timeout=False)
    with pytest.raises(StoreError, match='earlier push of the unique key "k"'):
        queue.push("a", "newer", unique="k", **REPLACE)
    queue.push("a", "unrelated", unique="other", **REPLACE)
    repair()
    queue.push("a", "newer", unique="k", **REPLACE)
    assert drain(queue) == ["unrelated", "newer"]


def commit_slow_backlog(db: Database, dsn: str, queue: Queue) -> list[str]:
    """Commits 2,000 deferred pushes, which take four rounds of over 0.6 s each."""
    if "postgres" in dsn:
        db.execute(
            "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql "
            "AS 'BEGIN PERFORM pg_sleep(0.6); RETURN OLD; END'"
        )
        db.execute(
            f"CREATE TRIGGER slow BEFORE DELETE ON {dsn.partition('?schema=')[2]}.jobqueue_journal "
            "FOR EACH ROW WHEN (OLD.id LIKE '%%250') EXECUTE FUNCTION slow()"
        )
    else:
        db.execute(
            "CREATE TRIGGER slow BEFORE DELETE ON jobqueue_journal "
            "FOR EACH ROW DO SLEEP(IF(OLD.job_id LIKE '%%250', 0.6, 0))"
        )
    ids = queue.using(db.connection).push_many(
        ("a", "old", {"id": f"{n // 500}-{n % 500}", "unique": f"k{n}", "delay": 60, **REPLACE})
        for n in range(2000)
    )
    db.connection.commit()
    return ids


# On a busy machine, one of those rounds can outlast the default timeout.
PATIENT = "read_timeout=30"


@on_servers
@pytest.mark.parametrize("has_worker", [False, True])
def test_replacement_does_not_overtake_a_long_backlog(
    db: Database, dsn: str, directory: Path, has_worker: bool
) -> None:
    program = Program(directory, with_option(dsn, PATIENT))
    queue = program.queue
    with running_worker(program) if has_worker else nullcontext():
        last = commit_slow_backlog(db, dsn, queue)[-1]
        assert queue.push("a", "new", unique="k1999", delay=60, **REPLACE) == last
    assert queue.find(last).payload == "new"


@on_servers
def test_clearing_first_applies_a_long_backlog(db: Database, dsn: str, queue: Queue) -> None:
    commit_slow_backlog(db, dsn, queue)
    assert Queue(with_option(dsn, PATIENT)).clear("default") == 2000


def test_pushes_keep_their_group_and_respect_a_pause(db: Database, program: Program) -> None:
    queue, view = program.queue, program.queue.using(db.connection)
    queue.limit("default", "g", ordered=True)
    queue.pause("default")
    view.push_many([("a", n, {"unique": str(n), "group": "g"}) for n in range(5)])
    view.push("a", "not served", unique="k", queue="third")
    db.connection.commit()
    assert program.run(WORKER, processes=2).records() == []
    queue.resume("default")
    assert program.run(WORKER, processes=2).records() == list(range(5))
    assert drain(queue, "third") == ["not served"]


@on_servers
def test_keys_in_opposite_orders_do_not_deadlock(db: Database, dsn: str, queue: Queue) -> None:
    with closing(open_database(dsn)) as other:
        for database, key in (db, "a"), (other, "b"), (db, "b"), (other, "a"):
            queue.using(database.connection).push("job", key, unique=key, **REPLACE)
        db.connection.commit()
        other.connection.commit()
    assert sorted(drain(queue)) == ["a", "b"]


@on_servers
def test_push_is_not_dropped_for_a_job_that_starts_first(db: Database, queue: Queue) -> None:
    options: dict[str, Any] = {"unique": "k", "unique_scope": "until_started"}
    seen: list[str] = []
    worker = Worker(queue, processes=0).handle("a", lambda job, payload: seen.append(payload))
    queue.push("a", "old", **options)
    queue.using(db.connection).push("a", "new", **options)
    assert worker.run_next()
    db.connection.commit()
    assert worker.run_next() and not worker.run_next() and seen == ["old", "new"]


def test_pushes_are_applied_in_order_and_to_a_full_queue(db: Database, queue: Queue) -> None:
    view = queue.using(db.connection)
    queue.set_capacity("default", 1)
    queue.push("a", "filler")
    view.push("a", "rolled back", unique="other")
    db.connection.rollback()
    ids = [view.push("a", n, unique="k", **REPLACE) for n in range(3)]
    for n in "first", "second":
        assert view.push("a", n, id="once", idempotent=True) == "once"
    db.connection.commit()
    assert queue.push("a", "latest", unique="k", **REPLACE) == ids[0]
    assert queue.find(ids[1]) is None
    assert sorted(drain(queue)) == ["filler", "first", "latest"]


def test_waiting_job_is_replaced_before_it_starts(db: Database, queue: Queue) -> None:
    seen: list[Any] = []
    worker = Worker(queue, processes=0).handle("a", lambda job, payload: seen.append(payload))
    for run in (lambda: seen.extend(drain(queue)), worker.run_next):
        queue.push("a", "old", unique="k")
        queue.using(db.connection).push("a", "new", unique="k", **REPLACE)
        db.connection.commit()
        run()
    assert seen == ["new", "new"] and queue.stats("default").backlog == 0


def test_committed_push_is_visible_without_a_worker(db: Database, queue: Queue) -> None:
    def push(**options: Any) -> str:
        id = queue.using(db.connection).push("a", unique=str(time.time()), **options)
        db.connection.commit()
        return id

    assert queue.find(push()) and queue.cancel(push())
    push()
    assert queue.stats("default").ready == 2
    push()
    assert queue.clear("default") == 3 and drain(queue) == []
    id = push(delay=0.2)
    time.sleep(0.25)  # the delay counts from the push
    assert take(queue).id == id


def test_workers_apply_pushes(db: Database, program: Program) -> None:
    """Also an idle worker, and one that stops as soon as the queue is empty."""
    view = program.queue.using(db.connection)
    script = """
        @on("a")
        def a(job, payload):
            record(payload)
            if payload == "last":
                worker.stop()
        """
    view.push_many([("a", n, {"unique": str(n % 3)}) for n in range(1200)])
    db.connection.commit()
    assert set(program.run(script).records()) >= {0, 1, 2}
    process = program.start(script, stop_when_empty=False)
    wait_for(program.queue.workers, "the worker")
    view.push("a", "last", unique="k")
    db.connection.commit()
    assert program.wait(process).records()[-1] == "last"


@pytest.mark.parametrize("is_joined", [False, True])
def test_keyed_signal_reports_an_ended_job(db: Database, queue: Queue, is_joined: bool) -> None:
    """Rule S7."""
    done, deleted = queue.push("a", track=True), queue.push("a")
    queue.signal(done, "go", key="event")
    worker = Worker(queue, processes=0)
    worker.handle("a", lambda job, payload: None)
    assert worker.run_next() and worker.run_next()
    queue.cancel(cancelled := queue.push("a"))
    ready = queue.push("a")
    sender = queue.using(db.connection) if is_joined else queue
    ids = done, deleted, cancelled, ready, ready
    assert [sender.signal(id, "go", key="event") for id in ids] == [False] * 3 + [True] * 2
    db.connection.commit()
    assert len(queue.steps(cancelled)) == len(queue.steps(ready)) == 1


def test_signals_follow_the_transaction(db: Database, queue: Queue) -> None:
    view = queue.using(db.connection)
    seen: list[Any] = []
    worker = Worker(queue, processes=0)
    worker.handle("a", lambda job, payload: seen.append([job.wait_for("go") for _ in range(3)]))
    id = view.push("a", unique="k")
    view.signal(id, "go", 1)
    with pytest.raises(NotFound):
        view.signal("unknown", "go")
    db.connection.commit()
    view.signal(id, "go", "rolled back")
    db.connection.rollback()
    assert worker.run_next() and not worker.run_next()
    view.signal(id, "go", 2)
    db.connection.commit()
    queue.signal(id, "go", 3)
    assert worker.run_next() and seen == [[1, 2, 3]]


@pytest.mark.parametrize("dsn", ["sqlite"], indirect=True)
def test_interrupted_round_delivers_a_signal_once(db: Database, queue: Queue) -> None:
    """The message is put back, as if the process had died between the delivery and the commit."""
    id = queue.push("a")
    queue.using(db.connection).signal(id, "go")
    db.execute("CREATE TABLE saved AS SELECT * FROM jobqueue_journal")
    db.connection.commit()
    assert len(queue.steps(id)) == 1
    db.execute("INSERT INTO jobqueue_journal SELECT * FROM saved")
    db.connection.commit()
    assert len(queue.steps(id)) == 1
    assert db.execute("SELECT count(*) FROM jobqueue_journal") == (0,)


@pytest.mark.parametrize("dsn", [s for s in ("sqlite", "postgres") if s in STORES], indirect=True)
def test_duplicates_are_reported_only_without_a_transaction(db: Database, queue: Queue) -> None:
    view = queue.using(db.connection)
    owner = queue.push("a", unique="k")
    with pytest.raises(ValueError, match='"on_duplicate" cannot be "error" in a transaction'):
        view.push("a", unique="k", on_duplicate="error")
    db.connection.rollback()
    if isinstance(db.connection, sqlite3.Connection):
        db.connection.isolation_level = None
        db.execute("INSERT INTO app VALUES (1), (2), (3)")
    else:
        db.connection.autocommit = True
    with closing(db.connection.execute("SELECT n FROM app")) as cursor:
        cursor.fetchone()
        assert view.push("a", unique="k") == owner
        with pytest.raises(DuplicateJob):
            view.push("a", unique="k", on_duplicate="error")
        view.push("a", unique="new")
    assert queue.stats("default").ready == 2
