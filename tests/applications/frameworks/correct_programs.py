# SPDX-License-Identifier: MIT
"""Programs that use databases correctly, and a script that runs all of them (rule D7).

Usage: correct_programs.py MODE POSTGRESQL_URL MYSQL_URL, started by test_correct_programs.py. MODE
is pool, inline or plain. The last is a forked process with a hand-written loop, and no jobqueue.

A program is a function that sets up a process, as a child.started listener does, and returns the
handler. It may pass connections to name(), which is Worker.add_connection(). The handler is called
with 1, 2 and 3. Each program starts with an empty table `item (n, label)`, whose key is n.
"""
import asyncio
import functools
import inspect
import json
import logging
import os
import sqlite3
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import urlsplit

import django
import psycopg
import psycopg2.extras
import psycopg2.pool
import psycopg_pool
import pymysql
import sqlalchemy as sa
import sqlalchemy.dialects.mysql  # noqa: F401 - imported once instead of by each program
import sqlalchemy.dialects.postgresql  # noqa: F401
from sqlalchemy import orm
from sqlalchemy.ext import asyncio as sa_asyncio

from databases import mysql_arguments, query

PROGRAMS = {}
PAYLOADS = 1, 2, 3
INSERT = "INSERT INTO item (n) VALUES ({})".format
COUNT = "SELECT count(*) FROM item"
DRIVERS = {"sqlite": "sqlite", "postgresql": "postgresql+psycopg", "mysql": "mysql+pymysql"}


class Item(orm.declarative_base()):
    __tablename__ = "item"
    n = sa.Column(sa.Integer, primary_key=True)
    label = sa.Column(sa.Text)


class Expected(Exception):
    """The only exception that a handler may raise."""


def program(*schemes):
    def register(function):
        PROGRAMS.update({f"{function.__name__}-{scheme}": (function, scheme) for scheme in schemes})

    return register


def run(db, sql):
    """Returns the first value of a statement on a DB-API connection."""
    with closing(db.cursor()) as cursor:
        cursor.execute(sql)
        return cursor.fetchall()[0][0] if cursor.description else None


def connect(url):
    """Opens a connection in the driver's default mode, which is without autocommit."""
    if url.startswith("sqlite"):
        return sqlite3.connect(urlsplit(url).path)
    return pymysql.connect(**mysql_arguments(url)) if "mysql:" in url else psycopg.connect(url)


def sqlalchemy_url(url):
    scheme, _, rest = url.partition(":")
    return f"{DRIVERS[scheme]}:{rest}".replace(":///", ":////")


def sessions(url, **options):
    return orm.sessionmaker(sa.create_engine(sqlalchemy_url(url)), **options)


# ---- drivers ---------------------------------------------------------------------------------


@program("sqlite")
def scratch_database_per_job(url, name):
    def handle(n):
        db = sqlite3.connect(":memory:")
        run(db, "CREATE TABLE t (n)"), run(db, f"INSERT INTO t VALUES ({n})")
        return run(db, "SELECT sum(n) FROM t")

    return handle


@program("sqlite")
def scratch_database_per_process(url, name):
    db = sqlite3.connect(":memory:")
    run(db, "CREATE TABLE t (n)")
    return lambda n: run(db, f"INSERT INTO t VALUES ({n})") or run(db, "SELECT sum(n) FROM t")


@program("sqlite", "postgresql", "mysql")
def commit_every_other_job(url, name):
    db = connect(url)
    return lambda n: run(db, INSERT(n)) or (db.commit() if n % 2 else None)


@program("sqlite", "postgresql", "mysql")
def read_after_the_commit(url, name):
    name(db := connect(url))
    return lambda n: run(db, INSERT(n)) or db.commit() or run(db, COUNT)


@program("sqlite", "postgresql", "mysql")
def rollback_and_raise(url, name):
    name(db := connect(url))

    def handle(n):
        run(db, INSERT(n))
        if n == 2:
            db.rollback()
            raise Expected
        db.commit()

    return handle


@program("sqlite", "postgresql", "mysql")
def named_connection_per_job(url, name):
    def handle(n):
        with closing(connect(url)) as db:
            name(db), run(db, INSERT(n)), db.commit()

    return handle


@program("sqlite", "postgresql", "mysql")
def temporary_table(url, name):
    name(db := connect(url))

    def handle(n):
        run(db, f"CREATE TEMPORARY TABLE t{n} (n int)"), run(db, f"INSERT INTO t{n} VALUES ({n})")
        return run(db, f"SELECT n FROM t{n}")

    return handle


@program("postgresql")
def nextval(url, name):
    query(url, "CREATE SEQUENCE numbers")
    name(db := connect(url))
    return lambda n: run(db, "SELECT nextval('numbers')")


@program("postgresql", "mysql")
def row_lock_and_early_return(url, name):
    query(url, INSERT(0))
    name(db := connect(url))
    return lambda n: run(db, "SELECT n FROM item FOR UPDATE")


@program("postgresql")
def search_path_without_a_commit(url, name):
    db = psycopg2.connect(url)
    run(db, "SET search_path TO tenant")
    return lambda n: run(db, "SHOW search_path")


@program("postgresql")
def search_path_on_a_named_connection(url, name):
    name(db := psycopg2.connect(url))
    run(db, "SET search_path TO tenant")
    return lambda n: [run(db, "SHOW search_path"), db.commit() if n == 2 else None]


@program("postgresql")
def search_path_in_the_first_job(url, name):
    @functools.cache
    def db():
        run(db := connect(url), "SET search_path TO tenant")
        return db

    return lambda n: run(db(), "SHOW search_path")


@program("postgresql")
def session_lock_and_listen(url, name):
    name(db := psycopg.connect(url, autocommit=True))
    run(db, "SELECT pg_advisory_lock(7)"), run(db, "LISTEN news")
    return lambda n: [
        query(url, "SELECT pg_try_advisory_lock(7)"),
        run(db, "SELECT pg_listening_channels()"),
    ]


@program("postgresql")
def server_cursor_across_jobs(url, name):
    cursor = connect(url).cursor("numbers")
    cursor.execute("SELECT generate_series(1, 9)")
    return lambda n: cursor.fetchmany(n)


@program("postgresql")
def procedure_that_commits(url, name):
    body = f"BEGIN {INSERT('x')}; COMMIT; END"
    query(url, f"CREATE PROCEDURE store(x int) LANGUAGE plpgsql AS $${body}$$")
    name(db := psycopg.connect(url, autocommit=True))
    return lambda n: run(db, f"CALL store({n})")


@program("mysql")
def procedure_that_reads(url, name):
    query(url, "CREATE PROCEDURE twice(x int) SELECT 2 * x")
    name(db := connect(url))
    return lambda n: run(db, f"CALL twice({n})")


@program("mysql")
def use_and_session_variables(url, name):
    name(db := connect(url))
    run(db, "SET @total = 0")

    def handle(n):
        run(db, f"USE {urlsplit(url).path[1:]}"), run(db, f"SET @total = @total + {n}")
        return [run(db, COUNT), run(db, "SELECT @total")]

    return handle


@program("mysql")
def close_and_reconnect(url, name):
    name(db := connect(url))

    def handle(n):
        db.open or db.connect(), run(db, INSERT(n)), db.commit(), db.close()

    return handle


# ---- pools and threads -----------------------------------------------------------------------


@program("postgresql")
def psycopg_connection_pool(url, name):
    pool = psycopg_pool.ConnectionPool(url, min_size=1, max_size=2, open=True)

    def handle(n):
        with pool.connection() as db:
            return run(db, INSERT(n)) or run(db, COUNT)

    return handle


@program("postgresql")
def transfer_in_a_thread_with_a_pool(url, name):
    """The first job takes a connection for a thread, whose transaction outlasts two jobs."""
    pool, barrier = psycopg2.pool.ThreadedConnectionPool(1, 2, url), threading.Barrier(2)

    def transfer(db):
        run(db, INSERT(-100)), barrier.wait(), barrier.wait(), run(db, INSERT(100))
        db.commit(), pool.putconn(db), barrier.wait()

    def handle(n):
        if n == 1:
            threading.Thread(target=transfer, args=[pool.getconn()]).start(), barrier.wait()
        if n == 3:
            barrier.wait(), barrier.wait()
        return query(url, COUNT)

    return handle


@program("sqlite", "postgresql")
def writer_thread_that_commits_in_batches(url, name):
    writer = ThreadPoolExecutor(1)
    db = writer.submit(connect, url).result()

    def write(n):
        return run(db, INSERT(n)) or (db.commit() if n == 3 else None)

    return lambda n: writer.submit(write, n).result()


# ---- instrumented drivers --------------------------------------------------------------------


@program("sqlite")
def connect_returns_a_proxy(url, name):
    class Proxy:
        def __init__(self, *args, **options):
            self.db = original(*args, **options)

        def __getattr__(self, attribute):
            return getattr(self.db, attribute)

    original, sqlite3.connect = sqlite3.connect, Proxy
    db = connect(url)
    return lambda n: run(db, INSERT(n)) or db.commit()


@program("sqlite")
def trace_callback_sees_only_its_statements(url, name):
    name(db := connect(url))
    db.set_trace_callback((statements := []).append)
    return lambda n: run(db, INSERT(n)) or db.commit() or statements


@program("postgresql")
def logging_connection_sees_only_its_statements(url, name):
    name(db := psycopg2.connect(url, connection_factory=psycopg2.extras.LoggingConnection))
    with open("statements", "w") as log:
        db.initialize(open(log.name, "a", buffering=1))
    return lambda n: [run(db, COUNT), Path("statements").read_text()]


# ---- SQLAlchemy ------------------------------------------------------------------------------


@program("sqlite", "postgresql", "mysql")
def session_per_job(url, name):
    factory = sessions(url)

    def handle(n):
        with factory.begin() as session:
            session.add(Item(n=n))
            return session.query(Item).count()

    return handle


@program("sqlite", "postgresql", "mysql")
def scoped_session_refreshes_after_the_commit(url, name):
    name(session := orm.scoped_session(sessions(url)))
    return lambda n: session.add(item := Item(n=n)) or session.commit() or item.n


@program("sqlite", "postgresql", "mysql")
def scoped_session_catches_an_integrity_error(url, name):
    name(session := orm.scoped_session(sessions(url)))

    def handle(n):
        try:
            session.add(Item(n=n % 2)), session.commit()
        except sa.exc.IntegrityError:
            session.rollback()
        return session.query(Item).count()

    return handle


@program("postgresql", "mysql")
def savepoint_catches_an_integrity_error(url, name):
    query(url, INSERT(2))
    name(session := orm.scoped_session(sessions(url)))

    def handle(n):
        with suppress(sa.exc.IntegrityError):
            with session.begin_nested():
                session.add(Item(n=n))
            session.commit()

    return handle


@program("sqlite", "postgresql")
def session_keeps_an_object_across_jobs(url, name):
    query(url, INSERT(0))
    name(session := sessions(url)())
    item = session.get(Item, 0)

    def handle(n):
        item.label = (item.label or "") + str(n)
        session.commit()
        return [item.label, query(url, "SELECT label FROM item")]

    return handle


@program("postgresql")
def engine_sets_search_path_on_connect(url, name):
    engine = sa.create_engine(sqlalchemy_url(url))

    @sa.event.listens_for(engine, "connect")
    def set_search_path(db, record):
        run(db, "SET search_path TO tenant"), db.commit()

    name(session := orm.scoped_session(orm.sessionmaker(engine)))
    return lambda n: session.scalar(sa.text("SHOW search_path"))


# ---- asyncio ---------------------------------------------------------------------------------


@program("postgresql")
def async_session(url, name):
    name(session := sa_asyncio.AsyncSession(sa_asyncio.create_async_engine(sqlalchemy_url(url))))

    async def handle(n):
        session.add(Item(n=n))
        await session.commit()
        return await session.scalar(sa.text(COUNT))

    return handle


@program("postgresql")
def background_task_in_a_transaction(url, name):
    tasks, began, finish = [], asyncio.Event(), asyncio.Event()

    async def write():
        async with await psycopg.AsyncConnection.connect(url) as db:
            await db.execute(INSERT(1)), began.set(), await finish.wait()

    async def handle(n):
        if n == 1:
            tasks.append(asyncio.create_task(write())), await began.wait()
        if n == 3:
            finish.set(), await tasks[0]
        return query(url, COUNT)

    return handle


# ---- Django ----------------------------------------------------------------------------------


def set_up_django(url, **options):
    """Returns Django's default connection, and its module `transaction`."""
    from django.conf import settings

    pymysql.install_as_MySQLdb()
    parts = urlsplit(url)
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": parts.path}
    if parts.scheme != "sqlite":
        database = {"ENGINE": f"django.db.backends.{parts.scheme}", "NAME": parts.path[1:]}
        database |= {"HOST": parts.hostname, "PORT": parts.port, "USER": parts.username}
    settings.configure(DATABASES={"default": database | options}, LOGGING_CONFIG=None)
    django.setup()
    from django.db import connection, transaction

    return connection, transaction


@program("sqlite", "postgresql", "mysql")
def django_atomic_with_a_savepoint_and_on_commit(url, name):
    db, transaction = set_up_django(url)

    def handle(n):
        committed = []
        with transaction.atomic():
            run(db, INSERT(n)), transaction.on_commit(lambda: committed.append(n))
            with suppress(django.db.IntegrityError), transaction.atomic():
                run(db, INSERT(n))
            if n == 2:
                raise Expected
        return committed

    return handle


@program("sqlite", "postgresql", "mysql")
def django_without_autocommit(url, name):
    db, transaction = set_up_django(url, AUTOCOMMIT=False, CONN_MAX_AGE=None)
    return lambda n: run(db, INSERT(n)) or transaction.commit() or run(db, COUNT)


@program("postgresql")
def django_keeps_session_state(url, name):
    db, _ = set_up_django(url, CONN_MAX_AGE=None)
    run(db, "SET search_path TO tenant"), run(db, "CREATE TEMPORARY TABLE t (n int)")

    def handle(n):
        run(db, f"INSERT INTO t VALUES ({n})")
        return [run(db, "SHOW search_path"), run(db, "SELECT count(*) FROM t")]

    return handle


@program("sqlite", "postgresql")
def django_in_an_async_handler(url, name):
    from asgiref.sync import sync_to_async

    db, transaction = set_up_django(url)
    write = transaction.atomic(lambda n: run(db, INSERT(n)) or run(db, COUNT))
    return lambda n: sync_to_async(write)(n)


# ---- running them ----------------------------------------------------------------------------


def record(value):
    with open("results", "a") as file:
        print(json.dumps(value), file=file)


def run_plain(set_up):
    handle, loop = set_up(lambda connection: None), asyncio.new_event_loop()
    for n in PAYLOADS:
        try:
            result = handle(n)
            record(loop.run_until_complete(result) if inspect.isawaitable(result) else result)
        except Expected:
            record("Expected")


def run_worker(set_up, processes):
    from jobqueue import Queue, Worker

    queue, handlers = Queue(f"sqlite:{os.getcwd()}/queue.db?synchronous=normal"), []
    worker = Worker(queue, processes=processes, tries=1, timeout=60, output="quiet")
    # The results show which jobs have failed. Any other message is a difference.
    logging.getLogger("jobqueue").addFilter(lambda record: "failed permanently" not in record.msg)
    worker.on("child.started", lambda event: handlers.append(set_up(worker.add_connection)))
    worker.handle("a", lambda job, n: handlers[0](n))
    ids = [queue.push("a", n, track=True) for n in PAYLOADS]
    assert worker.run(stop_when_empty=True) == 0
    for job in map(queue.find, ids):
        record(job.last_error["class"].rpartition(".")[2] if job.last_error else job.result)


def empty(url):
    if url.startswith("postgresql"):
        query(url, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    query(url, "DROP TABLE IF EXISTS item")
    query(url, "CREATE TABLE item (n int PRIMARY KEY, label text)")


def observe(function, url, mode):
    """Runs a program in a new process. Returns its exit status, results, rows and error output."""
    empty(url)
    if (pid := os.fork()) == 0:
        os.dup2(os.open("stderr", os.O_WRONLY | os.O_CREAT), 2)
        try:
            set_up = functools.partial(function, url)
            run_plain(set_up) if mode == "plain" else run_worker(set_up, int(mode == "pool"))
            os._exit(0)
        finally:
            traceback.print_exc()
            os._exit(1)
    status = os.waitpid(pid, 0)[1]
    Path("results").touch()
    return {
        "status": status,
        "results": Path("results").read_text().splitlines(),
        "rows": query(url, "SELECT n FROM item ORDER BY n"),
        "stderr": Path("stderr").read_text(),
    }


def main(mode, postgresql, mysql):
    root, observed = Path.cwd(), {}
    for label, (function, scheme) in PROGRAMS.items():
        (root / label).mkdir()
        os.chdir(root / label)
        urls = {"sqlite": f"sqlite://{Path.cwd()}/app.db", "postgresql": postgresql, "mysql": mysql}
        observed[label] = observe(function, urls[scheme], mode)
    (root / "observed.json").write_text(json.dumps(observed))


if __name__ == "__main__":
    main(*sys.argv[1:])
