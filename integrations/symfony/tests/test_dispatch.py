# SPDX-License-Identifier: MIT
"""The store comes from an existing connection, and a dispatch follows Doctrine's transaction."""
import os
import uuid

import pytest
from symfony_app import POOL, STOCK, TRANSPORT

DATABASES = ["sqlite", "postgres", "mariadb"]
WAITING = (
    "array_map(fn ($e) => $e->getMessage()->code, [...$this->transports->get('async')->all()])"
)
TRANSACTIONS = f"""$send = fn ($code) => $this->bus->dispatch(new Run($code));
    $this->transports->get('async')->setup();
    $send('plain');
    $this->db->beginTransaction(); $send('rolled back'); $this->db->rollBack();
    $this->db->beginTransaction();
    $send('outer');
    $this->db->beginTransaction(); $send('inner, rolled back'); $this->db->rollBack();
    $this->db->beginTransaction(); $send('inner'); $this->db->commit();
    $this->db->commit();
    $this->db->beginTransaction();
    $this->db->beginTransaction(); $send('outer rolled back'); $this->db->commit();
    $this->db->rollBack();
    $this->db->beginTransaction(); $send('closed'); $this->db->close();
    $send('reconnected');
    $this->db->transactional(fn () => $send('last'));
    return {WAITING}"""
COMMITTED = ["plain", "outer", "inner", "reconnected", "last"]


def use_doctrine(app, database):
    app.use_database(database)
    prefix = "jobqueue:" * (app.worker != STOCK)
    app.env["TEST_DSN"] = f"{prefix}doctrine://default?auto_setup=true&queue_name="
    app.env["TEST_FAILURE_DSN"] = app.env["TEST_DSN"] + "failed"


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT])
@pytest.mark.parametrize("database", DATABASES)
def test_a_dispatch_joins_the_transaction(make_app, worker, database):
    with make_app(worker) as app:
        use_doctrine(app, database)
        assert sorted(app.run(TRANSACTIONS)) == sorted(COMMITTED)


@pytest.mark.parametrize("database", DATABASES)
def test_a_dispatch_joins_if_the_dsn_names_the_same_database(pool, database):
    pool.use_database(database, as_store=True)
    assert pool.run(TRANSACTIONS) == COMMITTED


@pytest.mark.parametrize("worker", [STOCK, POOL])
@pytest.mark.parametrize("database", DATABASES)
def test_doctrine_transaction_discards_what_a_failed_handler_dispatched(make_app, worker, database):
    with make_app(worker) as app:
        use_doctrine(app, database)
        app.send(
            "$this->bus->dispatch(new Run('$this->note(1)')); if ($this->first()) throw new Error()",
            stamps="new Stamp\\BusNameStamp('transactional')",
        )
        app.work("async", "--bus=transactional", stop_after=3).output()
        assert (app.notes(), app.count("async")) == ([1], 0)


@pytest.mark.smoke
def test_after_commit_holds_messages_for_another_store(pool):
    pool.store += "?after_commit=true"
    pool.configure(redeliver_timeout=30)
    assert pool.run(TRANSACTIONS) == COMMITTED


def test_after_commit_discards_messages_if_postgresql_turns_the_commit_into_a_rollback(pool):
    pool.use_database("postgres")
    pool.store += "?after_commit=true"
    pool.configure(redeliver_timeout=30)
    code = f"""$this->db->beginTransaction(); $this->bus->dispatch(new Run(''));
        try {{ $this->db->executeStatement('SELECT 1/0'); }} catch (Throwable) {{}}
        $this->db->commit(); return {WAITING}"""
    assert pool.run(code) == []


@pytest.mark.skipif("JOBQUEUE_TEST_REDIS" not in os.environ, reason="needs Redis")
def test_the_stream_of_a_messenger_dsn_names_the_queue(pool):
    stream = uuid.uuid4().hex
    server = os.environ["JOBQUEUE_TEST_REDIS"]
    pool.env["TEST_DSN"] = f"jobqueue:{server}/{stream}/symfony/consumer?prefix={stream}&consumer="
    pool.send("$this->note(1)")
    assert pool.run("return $this->transports->get('async')->store->queues()") == [stream]
    pool.work_until_empty("async")
    assert pool.notes() == [1]


def test_an_unknown_connection_is_explained(pool):
    pool.env["TEST_DSN"] = "jobqueue:doctrine://nope?queue="
    assert 'no connection "nope". Use: default, messages' in pool.work("async").output(1)
