# SPDX-License-Identifier: MIT
"""A web request's unique push outside a transaction, on PostgreSQL (rules B6, B8, B14)."""
from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta

import pytest

from clients import open_database
from jobqueue import DuplicateJob, Queue, QueueFull
from jobqueue._queue.view import View
from stores import fresh_store

pytestmark = pytest.mark.parametrize("store", ["postgres"])

DEBOUNCED = {"on_duplicate": "replace", "delay": 60}
TOMORROW = datetime.now(UTC) + timedelta(days=1)


@pytest.fixture
def dsn(store, directory):
    yield from fresh_store(store, directory)


@pytest.fixture
def db(dsn, queue):
    queue.migrate()
    with closing(open_database(dsn)) as database:
        database.connection.autocommit = True
        yield database


@contextmanager
def request(dsn, may_connect=True, setting="SELECT 1"):
    """Provides a new view. Without `may_connect`, the store's user does not exist."""
    address = dsn if may_connect else re.sub("//[^@]*@", "//unknown@", dsn)
    with Queue(address) as queue, closing(open_database(dsn)) as database:
        database.connection.autocommit = True
        database.execute(setting)
        yield View(queue, database.connection, is_derived=True)


def push(dsn, *arguments, may_connect=True, **options):
    with request(dsn, may_connect) as view:
        return view.push(*arguments, unique="k", **options)


def rows_of(db, dsn, queue_name):
    """Returns a queue's rows. A time is rounded to whole minutes from now."""
    now_ms, schema = datetime.now(UTC).timestamp() * 1000, dsn.partition("schema=")[2]

    def comparable(name, value):
        if name in ("seq", "queue", "id", "txid", "predecessor", "successor"):
            return value is not None
        return round((value - now_ms) / 60000) if isinstance(value, int) and value > 1e12 else value

    def read(table):
        rows = f"SELECT * FROM {schema}.jobqueue_{table} WHERE queue = %s ORDER BY seq"
        found = db.execute(f"SELECT coalesce(json_agg(t), '[]') FROM ({rows}) t", [queue_name])[0]
        return [{name: comparable(name, value) for name, value in row.items()} for row in found]

    return {table: read(table) for table in ("job", "ready", "delayed", "blocked")}


@pytest.mark.parametrize("options", [{}, {"group": "g"}, {"delay": 60}, DEBOUNCED])
def test_needs_no_second_connection(db, dsn, queue, options):
    first = push(dsn, "a", 1, may_connect=False, **options)
    assert push(dsn, "a", 2, may_connect=False, **options) == first
    assert queue.find(first).payload == (2 if options is DEBOUNCED else 1)
    with pytest.raises(DuplicateJob, match=first):
        push(dsn, "a", may_connect=False, on_duplicate="error")


def fail_once(queue, id):
    queue.reschedule(id, delay=0)
    queue.reserve(queue.find(id).queue).release(delay=120)


def run(queue, id):
    queue.reschedule(id, delay=0)
    return queue.reserve(queue.find(id).queue)


def cancel_while_running(queue, id):
    job = run(queue, id)
    queue.cancel(id)
    return job


OWNERS = {
    "delayed": lambda queue, id: None,
    "ready": lambda queue, id: queue.reschedule(id, delay=0),
    "released": fail_once,
    "running": run,
    "ending": cancel_while_running,
    "signalled": lambda queue, id: queue.signal(id, "go"),
    "cancelled": lambda queue, id: queue.cancel(id),
}


@pytest.mark.parametrize("owner", OWNERS)
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"on_duplicate": "replace"},
        {"on_duplicate": "replace", "at": TOMORROW, "max_wait": 600},
        {**DEBOUNCED, "priority": 7, "version": 3, "track": True, "tries": 2, "group": "g"},
    ],
)
def test_has_the_same_effect_as_on_the_own_connection(db, dsn, queue, owner, options):
    def outcome(name, push):
        first = push("a", "old", queue=name, delay=300)
        _reserved = OWNERS[owner](queue, first)
        merged = [push("b", b"new\0", queue=name, **options) == first for _ in range(2)]
        return merged, rows_of(db, dsn, name)

    own = outcome("own", lambda *arguments, **more: queue.push(*arguments, unique="k", **more))
    assert outcome("view", lambda *arguments, **more: push(dsn, *arguments, **more)) == own


@pytest.mark.parametrize("options", [{}, DEBOUNCED])
def test_checks_the_capacity_and_the_id(db, dsn, queue, options):
    """Rules B4, B5."""
    queue.set_capacity("default", 1)
    queue.push("a", id="taken")
    pytest.raises(QueueFull, push, dsn, "a", **options)
    queue.set_capacity("default", 0)
    push(dsn, "a", **options)
    with pytest.raises(DuplicateJob, match='the id "taken"'):
        push(dsn, "a", id="taken", **options)


def test_follows_an_earlier_deferred_push(db, dsn, queue):
    with db.connection.transaction():
        first = queue.using(db.connection).push("a", "old", unique="k", **DEBOUNCED)
    assert push(dsn, "a", "new", **DEBOUNCED) == first
    assert queue.find(first).payload == "new"


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read", "serializable"])
@pytest.mark.parametrize("options", [{}, DEBOUNCED])
def test_concurrent_requests_create_one_job_for_each_key(db, dsn, queue, options, isolation):
    def push_keys(_):
        with request(dsn, setting=f"SET default_transaction_isolation = '{isolation}'") as view:
            return [view.push("a", unique=f"k{n // 2}", **options) for n in range(10)]

    with ThreadPoolExecutor() as pool:
        first, *others = pool.map(push_keys, range(4))
    assert others == [first] * 3
    stats = queue.stats("default")
    assert stats.ready + stats.delayed == 5
