# SPDX-License-Identifier: MIT
"""The settings of the application's session do not change what a view stores (rule B8)."""
from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from clients import Database, open_database
from jobqueue import Queue
from stores import fresh_store

BYTES = bytes(range(256))
NAME = "größe 📦"

SETTINGS = [
    ("mariadb", "SET CHARACTER SET utf8"),
    ("mariadb", "SET character_set_client = latin1, character_set_connection = utf8mb4"),
    ("mariadb", "SET NAMES latin1"),
    ("mariadb", "SET NAMES gbk"),
    ("mariadb", "SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'"),
    ("mariadb", "/*M! SET sql_mode = 'EMPTY_STRING_IS_NULL' */"),
    ("mariadb", "/*M! SET sql_mode = 'ORACLE' */"),
    ("postgres", "SET bytea_output = escape"),
    ("postgres", "SET standard_conforming_strings = off"),
]
pytestmark = pytest.mark.parametrize(("store", "setting"), SETTINGS)


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from fresh_store(store, directory)


@pytest.fixture
def db(dsn: str, queue: Queue, setting: str) -> Iterator[Database]:
    queue.migrate()
    with closing(open_database(dsn)) as database:
        database.execute(setting)
        yield database


def test_pushed_jobs_are_intact(db: Database, queue: Queue) -> None:
    view = queue.using(db.connection)
    view.push(NAME, BYTES, queue=NAME)
    view.push(NAME, BYTES, queue=NAME, unique=NAME)
    grouped = view.push(NAME, BYTES, queue=NAME, group=NAME)
    view.push_many([(NAME, BYTES, {"queue": NAME})] * 2)
    flow = view.batch([(NAME, BYTES, {"queue": NAME})], id="flow")
    db.connection.commit()
    jobs = []
    while job := queue.reserve(NAME) or queue.reserve(NAME):
        jobs.append((job.name, job.payload))
    assert jobs == [(NAME, BYTES)] * 6
    info = queue.find(grouped)
    assert info and info.group == NAME
    assert [found.id for found in queue.flows()] == [flow]


def test_a_signal_goes_to_the_queue_of_its_job(db: Database, dsn: str, queue: Queue) -> None:
    assert queue.using(db.connection).signal(queue.push("a", queue=NAME), "go")
    db.connection.commit()
    prefix = dsn.partition("schema=")[2] or dsn.rpartition("/")[2]
    join = f"{prefix}.jobqueue_journal JOIN {prefix}.jobqueue_job USING (queue)"
    assert db.execute(f"SELECT count(*) FROM {join}") == (1,)


def test_a_result_is_intact(db: Database, queue: Queue) -> None:
    id = queue.push("a", track=True)
    job = queue.reserve()
    assert job
    db.execute(*job.done_statement(result=BYTES, paramstyle="format"))
    db.connection.commit()
    info = queue.find(id)
    assert info and info.result == BYTES
