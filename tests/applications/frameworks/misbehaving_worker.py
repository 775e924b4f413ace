# SPDX-License-Identifier: MIT
"""A worker that runs tests/support/isolation/misbehaving_jobs.py with one database library.

Usage: misbehaving_worker.py LIBRARY DATABASE_URL STORE_DSN MODE, started by test_isolation.py.
Each library is a class with a method for each step. Connections are opened, and named with
add_connection(), in the first job.
"""
import asyncio
import importlib
import inspect
import json
import os
import signal
import sys
import time
from contextlib import suppress
from functools import cached_property
from urllib.parse import urlsplit

from databases import mysql_arguments, query
from jobqueue import NotRetryable, Queue, Worker

LIBRARY, URL, DSN, MODE = sys.argv[1:]
LIBRARY, *VARIANT = LIBRARY.split("-")
SCHEME = urlsplit(URL).scheme
INVALID = "INSERT INTO note (label) VALUES (NULL)"
SESSION_ID = "SELECT pg_backend_pid()" if SCHEME == "postgresql" else "SELECT connection_id()"


def kill(session):
    terminate = f"SELECT pg_terminate_backend({session}, 10000)"
    query(URL, terminate if SCHEME == "postgresql" else f"KILL {session}")


class Steps:
    @cached_property
    def db(self):
        worker.add_connection(db := self.connect())
        return db

    def insert(self, label):
        return self.execute(f"INSERT INTO note (label) VALUES ('{label}')")

    def select(self, label):
        return self.execute("SELECT count(*) FROM note")

    def raw_begin(self, label):
        return self.execute("BEGIN")

    def caught_error(self, label):
        with suppress(Exception):
            self.execute(INVALID)

    def kill_session(self, label):
        kill(self.execute(SESSION_ID))

    def alarm(self, label):
        signal.alarm(1)

    def pause(self, label):
        time.sleep(1.2)

    def throw(self, label):
        raise LookupError

    def fail(self, label):
        raise NotRetryable


class Plain(Steps):
    """A driver with one connection per process, in its default mode or with autocommit."""

    def connect(self):
        module, autocommit = importlib.import_module(LIBRARY), "autocommit" in VARIANT
        if SCHEME == "sqlite":
            modes = {"autocommit": autocommit} if VARIANT else {}
            return module.connect(urlsplit(URL).path, timeout=30, **modes)
        if SCHEME == "mysql":
            return module.connect(**mysql_arguments(URL), autocommit=autocommit)
        db = module.connect(URL)
        db.autocommit = autocommit
        return db

    def execute(self, sql):
        cursor = self.db.cursor()
        cursor.execute(sql)
        return cursor.fetchall()[0][0] if cursor.description else None

    def write(self, label):
        self.insert(label)
        if "autocommit" not in VARIANT:
            self.db.commit()

    def raw_begin(self, label):
        if "manual" not in VARIANT:  # sqlite3 is then always in a transaction
            self.execute("BEGIN")

    def native_begin(self, label):
        self.db.begin() if SCHEME == "mysql" else self.raw_begin(label)

    begin = native_begin


class AsyncSteps(Steps):
    async def caught_error(self, label):
        with suppress(Exception):
            await self.execute(INVALID)

    async def kill_session(self, label):
        kill(await self.execute(SESSION_ID))


class AsyncPsycopg(AsyncSteps):
    db = None

    async def execute(self, sql):
        if self.db is None:
            connection = importlib.import_module("psycopg").AsyncConnection
            self.db = await connection.connect(URL, autocommit=True)
            worker.add_connection(self.db)
        cursor = await self.db.execute(sql)
        return (await cursor.fetchone())[0] if cursor.description else None

    write = Steps.insert
    begin = native_begin = Steps.raw_begin


class Sqlalchemy(Steps):
    """A scoped_session or a Session that all jobs share."""

    def __init__(self):
        global sa, orm, Note
        import sqlalchemy as sa
        from sqlalchemy import orm

        class Note(orm.declarative_base()):
            __tablename__ = "note"
            id = sa.Column(sa.Integer, primary_key=True)
            label = sa.Column(sa.Text)

        self.url = f"{SCHEME}+{VARIANT[1]}" + URL.removeprefix(SCHEME).replace(":///", ":////")

    def connect(self):
        factory = orm.sessionmaker(sa.create_engine(self.url, future=True))
        return orm.scoped_session(factory) if VARIANT[0] == "scoped" else factory()

    def execute(self, sql):
        result = self.db.execute(sa.text(sql))
        return result.scalar() if result.returns_rows else None

    def write(self, label):
        self.add(label)
        self.db.commit()

    def begin(self, label):
        self.db.begin()

    def native_begin(self, label):
        self.db.connection().connection.driver_connection.cursor().execute("BEGIN")

    def add(self, label):
        self.db.add(Note(label=label))

    def failed_flush(self, label):
        self.add(None)
        return self.db.flush()


class AsyncSqlalchemy(AsyncSteps, Sqlalchemy):
    def connect(self):
        from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

        return AsyncSession(create_async_engine(self.url))

    async def execute(self, sql):
        result = await self.db.execute(sa.text(sql))
        return result.scalar() if result.returns_rows else None

    async def write(self, label):
        self.add(label)
        await self.db.commit()

    async def begin(self, label):
        await self.db.begin()

    async def native_begin(self, label):
        raw = await (await self.db.connection()).get_raw_connection()
        await raw.driver_connection.execute("BEGIN")


class Django(Steps):
    def __init__(self):
        global connection, transaction
        import django
        from django.conf import settings
        from django.db import connection, transaction

        if SCHEME == "mysql" and "debian" not in VARIANT:
            importlib.import_module("pymysql").install_as_MySQLdb()
        url = urlsplit(URL)
        database = {"ENGINE": "django.db.backends.sqlite3", "NAME": url.path}
        if SCHEME != "sqlite":
            database = {"ENGINE": f"django.db.backends.{SCHEME}", "NAME": url.path[1:]}
            database |= {"HOST": url.hostname, "PORT": url.port, "USER": url.username}
        database["AUTOCOMMIT"] = "manual" not in VARIANT
        database["CONN_MAX_AGE"] = 600 if "persistent" in VARIANT else 0
        tasks = {"default": {"BACKEND": "jobqueue.django.Backend", "OPTIONS": {"DSN": DSN}}}
        settings.configure(DATABASES={"default": database}, TASKS=tasks)
        django.setup()

    def execute(self, sql):
        with connection.cursor() as cursor:
            cursor.execute(sql)
            return cursor.fetchall()[0][0] if cursor.description else None

    def write(self, label):
        if "manual" in VARIANT:
            self.insert(label)
            transaction.commit()
        else:
            with transaction.atomic():
                self.insert(label)

    def begin(self, label):
        transaction.atomic().__enter__()

    def native_begin(self, label):
        connection.ensure_connection()
        connection.connection.cursor().execute("BEGIN")


if LIBRARY == "sqlalchemy":
    steps = AsyncSqlalchemy() if VARIANT[0] == "async" else Sqlalchemy()
elif LIBRARY == "django":
    steps = Django()
else:
    steps = AsyncPsycopg() if "async" in VARIANT else Plain()
IS_ASYNC = isinstance(steps, AsyncSteps) or "async" in VARIANT or MODE == "concurrent"
with open("jobs.json") as file:
    JOBS = {job["label"]: job for job in json.load(file)}


def perform(label, part):
    for name in JOBS[label][part].split():
        getattr(steps, name)(label)


async def aperform(label, part):
    if LIBRARY == "django":
        return await importlib.import_module("asgiref.sync").sync_to_async(perform)(label, part)
    for name in JOBS[label][part].split():
        if inspect.isawaitable(result := getattr(steps, name)(label)):
            await result


run = aperform if IS_ASYNC else perform


def task(label):
    with open("runs", "a") as file:
        print(label, file=file)
    return run(label, "steps")


async def atask(label):
    await task(label)
    await asyncio.sleep(0)


def label_of(job):
    return job.payload["args"][0]


# The listener of job.failed shares the jobs' connection, so it must run alone, as a synchronous
# failure hook does.
options = {"async_hook": False}
if "tasks" in VARIANT:
    from django import tasks

    name = tasks.task(atask if IS_ASYNC else task).module_path
    tasks.default_task_backend.options["TASK_OPTIONS"] = {name: options}
    worker = tasks.default_task_backend.create_worker()
else:

    async def ahandle(job, payload):
        await atask(label_of(job))

    name, worker = "job", Worker(Queue(DSN))
    worker.handle(name, ahandle if IS_ASYNC else lambda job, _: task(label_of(job)), **options)
worker.on("job.processing", lambda e: e.job.defer(lambda: run(label_of(e.job), "cleanup")))
worker.on("job.processed", lambda e: run(label_of(e.job), "listener"))
worker.on("job.failed", lambda e: run(label_of(e.data["info"]), "on_failure"))

# The jobs share a connection, so a limit makes them run one after the other.
if MODE == "concurrent":
    worker.queue.limit("default", concurrency=1)
if not os.path.exists("runs"):
    worker.queue.push_many((name, {"args": [label]}) for label in JOBS)
    if {"tasks", "manual"} <= set(VARIANT):  # the pushes have joined Django's transaction
        transaction.commit()
size = {"processes": int(MODE != "inline"), "async_concurrency": 2 if MODE == "concurrent" else 1}
sys.exit(worker.run(**size, tries=2, backoff=0, stop_when_empty=True, output="jobs"))
