# SPDX-License-Identifier: MIT
"""A small application for the Python samples in the documentation: its tables and helper functions."""
import os
import sqlite3
from urllib.parse import urlsplit

from jobqueue import Queue, Worker

TABLES = {
    "orders": "id int PRIMARY KEY, total int, paid boolean",
    "payments": "id int",
    "ledger": "invoice int, amount int",
    "job_done": "id varchar(128) PRIMARY KEY, done_at timestamp",
}


def tables(execute):
    """Recreates the application's tables in the queue's database."""
    for name, columns in TABLES.items():
        execute(f"DROP TABLE IF EXISTS {name}")
        execute(f"CREATE TABLE {name} ({columns})")
    execute("INSERT INTO orders VALUES (7, 120, FALSE)")


def create_database():
    """Creates a database on the same server, points $JOBQUEUE_DSN at it and returns the DSN."""
    import psycopg

    name = f"docs_{os.getpid()}"
    with psycopg.connect(os.environ["JOBQUEUE_DSN"], autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}")
    dsn = urlsplit(os.environ["JOBQUEUE_DSN"])._replace(path=f"/{name}").geturl()
    os.environ["JOBQUEUE_DSN"] = dsn
    with psycopg.connect(dsn, autocommit=True) as connection:
        tables(connection.execute)
    return dsn


def create_sqlite_tables():
    """Creates the application's tables in the SQLite file of $JOBQUEUE_DSN."""
    file = sqlite3.connect(os.environ["JOBQUEUE_DSN"].removeprefix("sqlite:"), timeout=10)
    with file:
        tables(file.execute)
    file.close()


def run_all(worker, queue):
    """Runs all waiting jobs in this process and asserts that none failed."""
    worker.run(["mail", "default"], stop_when_empty=True)
    for job in queue.jobs(state="dead"):
        raise AssertionError(f"{job.name}: {job.reason} {job.last_error}")
    assert worker.counters()["done"] > 0
