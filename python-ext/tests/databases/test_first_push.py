# SPDX-License-Identifier: MIT
"""The first push through an application's new connection, which has its own SQL (rule B8)."""
from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from clients import Database, open_database
from conftest import wait_for
from jobqueue import DuplicateJob, Queue, QueueFull, StoreError
from jobqueue._queue.view import View
from stores import fresh_store, with_option

on_servers = pytest.mark.parametrize("store", ["postgres", "mariadb"])
on_postgres = pytest.mark.parametrize("store", ["postgres"])
on_mariadb = pytest.mark.parametrize("store", ["mariadb"])
ISOLATION_LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from fresh_store(store, directory)


@pytest.fixture
def schema(dsn: str) -> str:
    return dsn.partition("schema=")[2] or urlsplit(dsn).path[1:]


@pytest.fixture
def db(dsn: str, queue: Queue) -> Iterator[Database]:
    """A new connection, in a process that has served a request before."""
    with closing(open_database(dsn)) as earlier:
        queue.using(earlier.connection).push("earlier", queue="other")
        earlier.connection.commit()
    with closing(open_database(dsn)) as database:
        yield database


@on_servers
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"delay": 60},
        {"at": datetime.now(UTC) + timedelta(days=1)},
        {"at": datetime(2020, 1, 1, tzinfo=UTC)},
        {"priority": 7, "version": 3, "track": True, "tries": 2},
        {"group": "g", "delay": 60},
    ],
)
def test_stores_the_same_job_as_a_bulk_push(
    db: Database, queue: Queue, schema: str, options: dict[str, Any]
) -> None:
    def row_of(id: Any) -> dict[str, Any]:
        with db.connection.cursor() as cursor:
            cursor.execute(f"SELECT * FROM {schema}.jobqueue_job WHERE id = %s", (id,))
            row = dict(zip((column[0] for column in cursor.description), cursor.fetchone()))
        del row["seq"], row["id"]
        row.update({name: row[name] or 0 for name in ("tracked", "dedup_ms")})  # NULL means 0.
        now = row["enqueued_at"]
        times = {now: "now", now + 60000: "in a minute"}
        return {name: times.get(value, value) for name, value in row.items()}

    view, payload = queue.using(db.connection), b"\0\xff'\\"
    single = view.push("a", payload, **options)
    bulk = view.push_many([("a", payload, options)] * 2)
    db.connection.commit()
    assert row_of(single) == row_of(bulk[0])
    stats = queue.stats("default")
    assert {stats.ready, stats.delayed} == {0, 3}


@on_servers
@pytest.mark.smoke
@pytest.mark.parametrize("delay", [0, 60])
def test_needs_no_general_routine(
    db: Database, queue: Queue, store: str, schema: str, delay: int
) -> None:
    if store == "postgres":
        db.execute(f"DROP FUNCTION {schema}.jobqueue_push_single")
    else:
        db.execute("DROP PROCEDURE jobqueue_store_job")
    queue.using(db.connection).push("a", id="a", delay=delay)
    db.connection.commit()
    assert queue.find("a")


@on_servers
@pytest.mark.parametrize("options", [{}, {"delay": 60}, {"group": "g"}])
def test_a_rejection_leaves_the_transaction_usable(
    db: Database, queue: Queue, options: dict[str, Any]
) -> None:
    queue.set_capacity("other", 1)
    queue.push("a", id="taken")
    db.insert(1)
    view = queue.using(db.connection)
    pytest.raises(DuplicateJob, view.push, "a", id="taken", **options)
    pytest.raises(QueueFull, view.push, "a", queue="other", **options)
    db.connection.commit()
    assert db.committed_values() == [1]


@on_servers
@pytest.mark.parametrize("group", [None, "g"])
def test_creates_a_dropped_schema_inside_a_transaction(
    db: Database, queue: Queue, store: str, schema: str, group: str | None
) -> None:
    if store == "postgres":
        db.execute(f"DROP SCHEMA {schema} CASCADE")
    else:
        # MySQL refuses a table that is newer than the transaction's snapshot.
        db.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
        db.execute("DROP TABLE jobqueue_job, jobqueue_control, jobqueue_capacity")
    db.connection.commit()
    db.insert(1)
    id = queue.using(db.connection).push("a", group=group)
    db.connection.commit()
    assert db.committed_values() == [1] and queue.find(id)


@on_servers
def test_refuses_a_schema_that_has_become_incompatible(
    db: Database, queue: Queue, store: str, schema: str
) -> None:
    if store == "postgres":
        db.execute(f"DROP TABLE {schema}.jobqueue_schema_version")
        columns = "version int DEFAULT 99, compatible_version int DEFAULT 99"
        db.execute(f"CREATE TABLE {schema}.jobqueue_schema_version ({columns})")
    else:
        db.execute("DROP PROCEDURE jobqueue_push_simple_1")
        db.execute("ALTER TABLE jobqueue_control COMMENT 'schema_version=99 compatible_version=99'")
    db.connection.commit()
    with pytest.raises(StoreError, match="is newer than this library's"):
        queue.using(db.connection).push("a")


@on_servers
def test_a_newer_compatible_schema_needs_no_second_connection(
    db: Database, dsn: str, queue: Queue, store: str, schema: str
) -> None:
    """rule B14: the store's user does not exist, so a second connection would fail."""
    if store == "postgres":
        db.execute(f"ALTER TABLE {schema}.jobqueue_schema_version ALTER version SET DEFAULT 99")
    else:
        db.execute("ALTER TABLE jobqueue_control COMMENT 'schema_version=99 compatible_version=1'")
    db.connection.commit()
    unreachable = Queue(re.sub("//[^@]*@", "//unknown@", dsn))
    id = View(unreachable, db.connection, is_derived=True).push("a")
    db.connection.commit()
    assert queue.find(id)


@pytest.mark.parametrize("store", ["sqlite", "postgres", "mariadb"])
@pytest.mark.parametrize("is_derived", [False, True])
def test_migrates_an_older_schema_although_the_transaction_has_written(
    db: Database, dsn: str, store: str, schema: str, is_derived: bool
) -> None:
    if store == "sqlite":
        db.execute("DROP VIEW jobqueue_schema_version")
        columns = "1 AS version, 1 AS compatible_version"
        db.execute(f"CREATE VIEW jobqueue_schema_version AS SELECT {columns}")
    elif store == "postgres":
        db.execute(f"ALTER TABLE {schema}.jobqueue_schema_version ALTER version SET DEFAULT 2")
    else:
        db.execute("ALTER TABLE jobqueue_control COMMENT 'schema_version=1 compatible_version=1'")
    db.connection.commit()
    db.insert(1)
    strict = Queue(with_option(dsn, "migrate=false"))
    with pytest.raises(StoreError, match="run `jobqueue migrate`"):
        View(strict, db.connection, is_derived=is_derived).push("a")
    id = View(Queue(dsn), db.connection, is_derived=is_derived).push("a")
    db.connection.commit()
    assert db.committed_values() == [1] and strict.find(id)


@pytest.mark.parametrize("store", ["sqlite", "postgres", "mariadb"])
@pytest.mark.parametrize("is_derived", [False, True])
def test_refuses_an_invalid_schema_version(
    db: Database, dsn: str, store: str, schema: str, is_derived: bool
) -> None:
    if store == "sqlite":
        db.execute("DROP VIEW jobqueue_schema_version")
        columns = "1 AS version, 0 AS compatible_version"
        db.execute(f"CREATE VIEW jobqueue_schema_version AS SELECT {columns}")
    elif store == "postgres":
        db.execute(f"DROP TABLE {schema}.jobqueue_schema_version")
        db.execute(f"CREATE TABLE {schema}.jobqueue_schema_version (version int DEFAULT 1)")
    else:
        db.execute("DROP PROCEDURE jobqueue_push_simple_1")
        db.execute("ALTER TABLE jobqueue_control COMMENT 'jobqueue schema_version=1'")
    db.connection.commit()
    with pytest.raises(StoreError, match="version is invalid"):
        View(Queue(dsn), db.connection, is_derived=is_derived).push("a")


@on_mariadb
def test_a_failed_push_is_not_repeated(db: Database, queue: Queue) -> None:
    """After a deadlock, a second attempt would store the job without its transaction."""
    db.execute(
        "CREATE TRIGGER fail_once BEFORE INSERT ON jobqueue_job FOR EACH ROW IF @failed IS NULL "
        "THEN SET @failed = 1; SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213; END IF"
    )
    with pytest.raises(db.connection.OperationalError, match="1213"):
        queue.using(db.connection).push("a")


@on_mariadb
def test_an_id_taken_after_the_snapshot_is_a_duplicate(db: Database, queue: Queue) -> None:
    db.disable_snapshot_isolation()
    db.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT")
    queue.push("a", id="taken")
    pytest.raises(DuplicateJob, queue.using(db.connection).push, "a", id="taken")


@on_servers
def test_an_open_transaction_blocks_nobody(db: Database, queue: Queue) -> None:
    queue.push("a", id="z")
    db.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    queue.using(db.connection).push("a", id="m")
    pytest.raises(DuplicateJob, queue.using(db.connection).push, "a", id="z")
    queue.set_capacity("default", 10)
    queue.push("a", id="l")
    queue.push("a", id="n")
    job = queue.reserve()
    assert job and job.id == "z"
    job.done()


@on_postgres
@pytest.mark.parametrize("group", [None, "g"])
@pytest.mark.parametrize(("delay", "pattern"), [(0, r"w0 \d+ default"), (60, "ddefault")])
def test_notifies_the_listeners(
    db: Database, queue: Queue, schema: str, delay: int, pattern: str, group: str | None
) -> None:
    payloads: list[str] = []
    db.connection.add_notify_handler(lambda notification: payloads.append(notification.payload))
    db.execute(f"LISTEN jobqueue_{schema}")
    queue.using(db.connection).push("a", delay=delay, group=group)
    db.connection.commit()
    wait_for(lambda: db.execute("SELECT 1") and payloads, "the notification")
    assert re.fullmatch(pattern, *payloads)


@on_mariadb
def test_serializable_transactions_do_not_block_each_other(
    db: Database, dsn: str, queue: Queue
) -> None:
    with closing(open_database(dsn)) as other:
        for each, id in (db, "m"), (other, "n"):
            each.execute("SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE")
            each.execute("SET innodb_lock_wait_timeout = 1")
            queue.using(each.connection).push("a", id=id)
        pytest.raises(DuplicateJob, queue.using(other.connection).push, "a", id="n")


# ---- grouped jobs on PostgreSQL ------------------------------------------------------------------


def drain(queue: Queue) -> list[str]:
    ids = []
    while job := queue.reserve() or queue.reserve():  # a fetch may only admit the next job
        ids.append(job.id)
        job.done()
    return ids


def begin(db: Database, isolation: str) -> None:
    db.execute(f"SET TRANSACTION ISOLATION LEVEL {isolation}")
    db.execute("SELECT 1")  # takes the snapshot


def set_clock_back(db: Database, schema: str) -> None:
    """Has the same effect on the blocked jobs as a step of an hour."""
    for table in "job", "blocked":
        db.execute(
            f"UPDATE {schema}.jobqueue_{table} SET available_at = available_at + 3600000 "
            "WHERE group_name IS NOT NULL"
        )
    db.connection.commit()


def rows_added_by(push: Callable[[], Any], db: Database, schema: str) -> dict[str, Any]:
    """Returns the rows that a push adds to the queue "default", and rolls it back. Times are
    relative to the push, unless they come from an earlier job."""

    def read(table: str) -> Any:
        rows = f"SELECT * FROM {schema}.jobqueue_{table} WHERE queue = 'default'"
        return db.execute(f"SELECT coalesce(json_agg(t), '[]') FROM ({rows}) t")[0]

    before = {table: read(table) for table in ("job", "ready", "delayed", "blocked", "journal")}
    push()
    added = {table: [r for r in read(table) if r not in rows] for table, rows in before.items()}
    db.connection.rollback()

    now = added["job"][0]["enqueued_at"]
    times = {now: "now", now + 60000: "in a minute"}
    for rows in added.values():
        for row in rows:
            row.update({name: times.get(value, value) for name, value in row.items()})
            row.update(seq=None, txid=None)
    return added


@on_postgres
@pytest.mark.parametrize("delay", [0, 60])
@pytest.mark.parametrize("isolation", ISOLATION_LEVELS)
def test_a_grouped_job_needs_no_general_routine(
    db: Database, queue: Queue, schema: str, isolation: str, delay: int
) -> None:
    begin(db, isolation)
    db.execute(f"DROP FUNCTION {schema}.jobqueue_push_single")
    queue.using(db.connection).push("a", id="a", group="g", delay=delay)
    db.connection.commit()
    assert queue.find("a")


@on_postgres
@pytest.mark.parametrize("isolation", ISOLATION_LEVELS)
@pytest.mark.parametrize("is_clock_set_back", [False, True])
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"delay": 60},
        {"at": datetime(2020, 1, 1, tzinfo=UTC)},
        {"priority": 7, "version": 3, "track": True, "tries": 2},
    ],
)
def test_a_grouped_job_has_the_same_rows_as_in_a_bulk_push(
    db: Database,
    queue: Queue,
    schema: str,
    options: dict[str, Any],
    is_clock_set_back: bool,
    isolation: str,
) -> None:
    """Rules U2, C12."""
    view, options = queue.using(db.connection), {**options, "group": "g'\\é"}
    if is_clock_set_back:
        queue.push("a", **options)
        set_clock_back(db, schema)

    begin(db, isolation)
    single = rows_added_by(lambda: view.push("a", 1, id="a", **options), db, schema)
    begin(db, isolation)
    jobs = [("a", 1, {**options, "id": "a"}), ("a", 1, {"queue": "other"})]
    assert single == rows_added_by(lambda: view.push_many(jobs), db, schema)


@on_postgres
@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ"])
def test_a_group_keeps_its_order_if_the_clock_is_set_back(
    db: Database, queue: Queue, schema: str, isolation: str
) -> None:
    """Rules U2, C12."""
    queue.limit("default", group="g", concurrency=1)
    queue.push("a", id="first", group="g")
    set_clock_back(db, schema)
    begin(db, isolation)
    view = queue.using(db.connection)
    view.push("a", id="second", group="g")
    view.push("a", id="urgent", group="g", priority=5)
    view.push("a", id="third", group="g")
    db.connection.commit()
    assert drain(queue) == ["urgent", "first", "second", "third"]


@on_postgres
@pytest.mark.parametrize("isolation", ISOLATION_LEVELS)
def test_concurrent_transactions_push_to_one_group(
    db: Database, dsn: str, queue: Queue, isolation: str
) -> None:
    """Rule U2: they neither wait for each other nor fail, and the order is that of the pushes."""
    queue.limit("default", group="g", concurrency=1)
    with closing(open_database(dsn)) as other:
        begin(db, isolation)
        begin(other, isolation)
        for id, each in zip("abcd", [db, other] * 2):
            queue.using(each.connection).push("a", id=id, group="g")
        other.connection.commit()
        db.connection.commit()
    assert drain(queue) == list("abcd")


@on_postgres
def test_a_rolled_back_grouped_job_leaves_the_others(db: Database, queue: Queue) -> None:
    view = queue.using(db.connection)
    db.insert(1)
    view.push("a", id="kept", group="g")
    db.execute("SAVEPOINT nested")
    view.push("a", id="undone", group="g")
    db.execute("ROLLBACK TO nested")
    pytest.raises(DuplicateJob, view.push, "a", id="kept", group="g")
    db.connection.commit()
    assert queue.stats("default").blocked == 1
    assert drain(queue) == ["kept"]
