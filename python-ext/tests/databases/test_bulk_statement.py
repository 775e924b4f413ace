# SPDX-License-Identifier: MIT
"""A bulk push through the application's connection, which takes one statement (rules B3, B8)."""
from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import pytest

from clients import open_database
from conftest import wait_for
from jobqueue import DuplicateJob, PushIncomplete, QueueFull
from jobqueue._queue.view import View
from stores import fresh_store

on_databases = pytest.mark.parametrize("store", ["sqlite", "postgres", "mariadb"])
on_servers = pytest.mark.parametrize("store", ["postgres", "mariadb"])
on_postgres = pytest.mark.parametrize("store", ["postgres"])
on_mariadb = pytest.mark.parametrize("store", ["mariadb"])

OPTIONS = [
    {},
    {"delay": 60},
    {"at": datetime.now(UTC) + timedelta(days=1)},
    {"at": datetime(2020, 1, 1, tzinfo=UTC)},
    {"priority": 7, "version": 3, "track": True, "tries": 2},
    {"queue": 'NULL "é" {x} \\ %s ? \'~'},
]


@pytest.fixture
def dsn(store, directory):
    yield from fresh_store(store, directory)


@pytest.fixture
def schema(dsn):
    return dsn.partition("schema=")[2]


@pytest.fixture
def db(dsn, queue):
    queue.migrate()
    with closing(open_database(dsn)) as database:
        yield database


@pytest.fixture
def statements(monkeypatch):
    executed, execute = [], View._execute

    def record(view, sql, parameters):
        executed.append(sql)
        return execute(view, sql, parameters)

    monkeypatch.setattr(View, "_execute", record)
    return executed


def with_ids(*ids, **options):
    return [("a", id, {"id": id, **options}) for id in ids]


def results_of(view, jobs):
    with pytest.raises(PushIncomplete) as raised:
        view.push_many(jobs)
    return [result if isinstance(result, str) else type(result) for result in raised.value.results]


def drain(queue):
    payloads = []
    while job := queue.reserve() or queue.reserve():  # a fetch may only admit the next job
        payloads.append(job.payload)
        job.done()
    return payloads


@on_databases
@pytest.mark.parametrize("has_ids", [False, True])
def test_400_jobs_take_as_many_statements_as_two(db, queue, statements, has_ids):
    def count(first, n):
        statements.clear()
        queue.using(db.connection).push_many(
            ("a", i, OPTIONS[i % len(OPTIONS)] | ({"id": f"j{i}"} if has_ids else {}))
            for i in range(first, first + n)
        )
        return len(statements)

    count(0, 2)  # The first use of a connection also checks its database.
    assert count(2, 400) == count(402, 2)


@on_databases
@pytest.mark.parametrize("options", [*OPTIONS, {"group": "g,'"}, {"group": "g", "delay": 60}])
def test_stores_the_same_job_as_the_general_statement(db, queue, schema, options):
    def row_of(id):
        table = f"{schema}.jobqueue_job" if schema else "jobqueue_job"
        with closing(db.connection.cursor()) as cursor:
            cursor.execute(f"SELECT * FROM {table} WHERE id = {db.placeholder}", (id,))
            names = [column[0] for column in cursor.description]
            row = dict(zip(names, cursor.fetchone(), strict=True))
        del row["seq"], row["id"]
        row.update({name: row[name] or 0 for name in ("tracked", "dedup_ms")})  # NULL means 0.
        times = {row["enqueued_at"]: "now", row["enqueued_at"] + 60000: "in a minute"}
        return {name: times.get(value, value) for name, value in row.items()}

    job, name = ('NULL "é", {x} \\ %s ?', b"\0\n\xff'\\", options), options.get("queue", "default")
    bulk = queue.using(db.connection).push_many([job, job])
    db.connection.commit()
    queue.set_capacity(name, 10)  # Only the general statement checks a capacity.
    general = queue.using(db.connection).push(job[0], job[1], **options)
    db.connection.commit()
    assert row_of(bulk[1]) == row_of(general)
    stats = queue.stats(name)
    assert sorted([stats.ready, stats.delayed, stats.blocked]) == [0, 0, 3]


@on_databases
def test_keeps_the_order_of_jobs_that_need_different_statements(db, queue):
    kinds = [{}] * 70 + [{"unique": "k", "queue": "other"}, {}, {"group": "g", "queue": "other"}]
    jobs = [("a", i, kinds[i % len(kinds)]) for i in range(250)]
    queue.using(db.connection).push_many(jobs)
    db.connection.commit()
    assert drain(queue) == [i for _, i, options in jobs if not options]


@on_servers
def test_alternating_kinds_of_jobs_share_statements(db, queue, statements):
    queue.using(db.connection).push_many(
        ("a", i, {"unique": f"k{i}"} if i % 4 < 2 else {}) for i in range(200)
    )
    assert len(statements) < 5


@on_servers
def test_defers_unique_jobs_in_bulk_and_in_order(db, queue, statements):
    """Rule B6."""
    jobs = [("a", i, {"unique": f"k{i % 3}", "on_duplicate": "replace"}) for i in range(400)]
    queue.using(db.connection).push_many(jobs + with_ids("a", "b", idempotent=True, delay=60))
    assert sum("jobqueue_journal" in sql for sql in statements) == 1 and len(statements) < 5
    db.connection.commit()
    assert queue.stats("default").delayed == 2
    assert sorted(drain(queue)) == [397, 398, 399]


@on_databases
def test_an_idempotent_push_with_a_used_id_stores_nothing(db, queue):
    """Rule B5."""
    queue.push("a", "old", id="taken")
    for ids in ["a", "b"], ["b", "taken", "c"], ["d", "d"]:
        assert queue.using(db.connection).push_many(with_ids(*ids, idempotent=True)) == ids
    db.connection.commit()
    assert sorted(drain(queue)) == ["a", "b", "c", "d", "old"]


@on_databases
def test_rejects_only_the_used_ids(db, queue):
    queue.push("a", "old", id="taken")
    db.insert(1)
    view = queue.using(db.connection)
    assert results_of(view, with_ids("a", "taken", "b")) == ["a", DuplicateJob, "b"]
    assert results_of(view, with_ids("c", "d", "c")) == ["c", "d", DuplicateJob]
    db.connection.commit()
    assert db.committed_values() == [1] and drain(queue) == ["old", "a", "b", "c", "d"]


@on_databases
def test_fills_a_queue_up_to_its_capacity(db, queue):
    """Rule B4."""
    queue.set_capacity("small", 2)
    jobs = with_ids("a") + with_ids("b", "c", "d", queue="small") + with_ids("e")
    assert results_of(queue.using(db.connection), jobs) == ["a", "b", "c", QueueFull, "e"]
    db.connection.commit()
    pytest.raises(QueueFull, queue.push, "a", queue="small")


@on_databases
def test_a_rollback_leaves_nothing(db, queue):
    queue.using(db.connection).push_many(("a", 1, options) for options in OPTIONS)
    db.connection.rollback()
    assert queue.stats("default").backlog == 0


@on_servers
def test_an_id_that_another_transaction_commits_meanwhile_is_a_duplicate(db, dsn, queue, store):
    waiting = {
        "postgres": "SELECT 1 FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))",
        "mariadb": """SELECT 1 FROM information_schema.processlist
                      WHERE db = DATABASE() AND info LIKE 'INSERT%%'""",
    }
    with ThreadPoolExecutor() as pool, closing(open_database(dsn)) as other:
        queue.using(other.connection).push("a", "other", id="taken")
        db.insert(1)
        results = pool.submit(results_of, queue.using(db.connection), with_ids("a", "taken", "b"))
        wait_for(lambda: other.execute(waiting[store]), "the bulk push to wait")
        other.connection.commit()
        assert results.result() == ["a", DuplicateJob, "b"]
    db.connection.commit()
    assert db.committed_values() == [1] and drain(queue) == ["other", "a", "b"]


@on_mariadb
@pytest.mark.parametrize("client", ["pymysql", "MySQLdb", "sqlalchemy"])
def test_an_id_taken_after_the_snapshot_is_a_duplicate(db, dsn, queue, client):
    url, library = urlsplit(dsn), pytest.importorskip(client)
    if client == "sqlalchemy":
        address = f"mysql+pymysql://{url.netloc}{url.path}"
        engine = library.create_engine(address, future=True, poolclass=library.pool.NullPool)
        connection = engine.connect()
    else:
        connection = library.connect(
            host=url.hostname, port=url.port, user=url.username, database=url.path[1:]
        )
    with closing(connection):
        view = queue.using(connection)
        view.push_many(with_ids("a", "b"))  # takes the snapshot
        queue.push("a", "other", id="taken")
        assert results_of(view, with_ids("c", "taken", "d")) == ["c", DuplicateJob, "d"]
        connection.commit()
    assert drain(queue) == ["a", "b", "other", "c", "d"]


@on_mariadb
def test_is_not_repeated_after_another_error(db, queue):
    """After a deadlock, a second attempt would store the jobs without their transaction."""
    db.execute(
        "CREATE TRIGGER fail_once BEFORE INSERT ON jobqueue_job FOR EACH ROW IF @failed IS NULL "
        "THEN SET @failed = 1; SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213; END IF"
    )
    with pytest.raises(db.connection.OperationalError, match="1213"):
        queue.using(db.connection).push_many(with_ids("a", "b"))
    db.connection.commit()
    assert drain(queue) == []


@on_servers
@pytest.mark.parametrize("ids", [("m", "n"), ("m", "z"), ("m", "n", "m")])
def test_an_open_transaction_blocks_nobody(db, queue, ids):
    queue.push("a", id="z")
    db.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    queue.using(db.connection).push_many(with_ids(*ids), lambda results: None)
    queue.set_capacity("default", 10)
    queue.push_many(with_ids("l", "mm", "o", "zz"))
    assert drain(queue) == [None, "l", "mm", "o", "zz"]


@on_postgres
@pytest.mark.parametrize(
    ("delays", "patterns"),
    [
        ([0, 0], [r"w1 \d+ default", r"w2 \d+ default"]),
        ([60, 60], ["ddefault"]),
        ([0, 60], ["ddefault", r"w1 \d+ default"]),
        ([0] * 5, ["rdefault"]),
    ],
)
def test_wakes_one_idle_worker_for_each_job(db, queue, schema, delays, patterns):
    """Rule C7."""
    payloads = []
    db.connection.add_notify_handler(lambda notification: payloads.append(notification.payload))
    db.execute(f"LISTEN jobqueue_{schema}")
    db.execute(
        f"INSERT INTO {schema}.jobqueue_listener (key, expires_at, queue) "
        "SELECT generate_series(1, 5), 1e15, 'default'"
    )
    queue.using(db.connection).push_many(("a", 1, {"delay": delay}) for delay in delays)
    db.connection.commit()
    wait_for(lambda: db.execute("SELECT 1") and payloads, "the notifications")
    assert re.fullmatch("\n".join(patterns), "\n".join(sorted(payloads)))


@on_postgres
def test_notifies_a_worker_that_becomes_idle_before_the_commit(db, queue, schema):
    """Rule C7."""
    payloads = []
    db.connection.add_notify_handler(lambda notification: payloads.append(notification.payload))
    queue.using(db.connection).push_many(with_ids("a", "b"))
    db.execute(f"LISTEN jobqueue_{schema}")
    db.connection.commit()
    wait_for(lambda: db.execute("SELECT 1") and payloads, "the notification")
    assert payloads == ["rdefault"]
