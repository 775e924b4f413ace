# SPDX-License-Identifier: MIT
"""The first push through an application's new connection, which has its own SQL (rule B8)."""
from __future__ import annotations

import re
from collections.abc import Iterator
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
from stores import fresh_store

on_servers = pytest.mark.parametrize("store", ["postgres", "mariadb"])
on_postgres = pytest.mark.parametrize("store", ["postgres"])
on_mariadb = pytest.mark.parametrize("store", ["mariadb"])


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
@pytest.mark.parametrize("delay", [0, 60])
def test_a_rejection_leaves_the_transaction_usable(db: Database, queue: Queue, delay: int) -> None:
    queue.set_capacity("other", 1)
    queue.push("a", id="taken")
    db.insert(1)
    view = queue.using(db.connection)
    pytest.raises(DuplicateJob, view.push, "a", id="taken", delay=delay)
    pytest.raises(QueueFull, view.push, "a", queue="other", delay=delay)
    db.connection.commit()
    assert db.committed_values() == [1]


@on_servers
def test_creates_a_dropped_schema_inside_a_transaction(
    db: Database, queue: Queue, store: str, schema: str
) -> None:
    if store == "postgres":
        db.execute(f"DROP SCHEMA {schema} CASCADE")
    else:
        # MySQL refuses a table that is newer than the transaction's snapshot.
        db.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
        db.execute("DROP TABLE jobqueue_job, jobqueue_control, jobqueue_capacity")
    db.connection.commit()
    db.insert(1)
    id = queue.using(db.connection).push("a")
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


@pytest.mark.parametrize("store", ["sqlite", "postgres", "mariadb"])
@pytest.mark.parametrize("is_derived", [False, True])
def test_refuses_the_version_1_of_a_development_build(
    db: Database, dsn: str, store: str, schema: str, is_derived: bool
) -> None:
    if store == "sqlite":
        db.execute("DROP VIEW jobqueue_schema_version")
        db.execute("CREATE VIEW jobqueue_schema_version AS SELECT 1 AS version")
    elif store == "postgres":
        db.execute(f"DROP TABLE {schema}.jobqueue_schema_version")
        db.execute(f"CREATE TABLE {schema}.jobqueue_schema_version (version int DEFAULT 1)")
    else:
        db.execute("DROP PROCEDURE jobqueue_push_simple_1")
        db.execute("ALTER TABLE jobqueue_control COMMENT 'jobqueue schema_version=1'")
    db.connection.commit()
    with pytest.raises(StoreError, match="not written by a release"):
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
@pytest.mark.parametrize(("delay", "pattern"), [(0, r"w0 \d+ default"), (60, "ddefault")])
def test_notifies_the_listeners(
    db: Database, queue: Queue, schema: str, delay: int, pattern: str
) -> None:
    payloads: list[str] = []
    db.connection.add_notify_handler(lambda notification: payloads.append(notification.payload))
    db.execute(f"LISTEN jobqueue_{schema}")
    queue.using(db.connection).push("a", delay=delay)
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
