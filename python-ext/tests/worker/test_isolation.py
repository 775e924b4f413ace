# SPDX-License-Identifier: MIT
"""What one job must not pass on to others: transactions, signal handlers and Sentry's scope (rule
D7). tests/applications/frameworks/test_isolation.py runs the table of misbehaving jobs with each
library.

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import os
import signal
import textwrap
from typing import Any

import pytest

from conftest import Program, WorkerRun, wait_for
from jobqueue import Queue, Worker

# Gives a program connect(), which opens a connection without autocommit, named() and rows().
POSTGRESQL = """
import psycopg, secrets
url, table = os.environ["JOBQUEUE_TEST_POSTGRES"], "t" + secrets.token_hex(6)
table = os.environ.setdefault("TABLE", table)
def connect(): return psycopg.connect(url)
def named(db): return worker.add_connection(db) and db
def insert(db, n): return db.execute(f"INSERT INTO {table} VALUES ({n})")
with connect() as setup: setup.execute(f"CREATE TABLE IF NOT EXISTS {table} (n int)")
def rows():
    with connect() as db: return [n for n, in db.execute(f"SELECT n FROM {table} ORDER BY n")]
"""
needs_postgresql = pytest.mark.skipif(
    "JOBQUEUE_TEST_POSTGRES" not in os.environ, reason="JOBQUEUE_TEST_POSTGRES is not set"
)
both_modes = pytest.mark.parametrize("processes", [0, 1])


def run(program: Program, jobs: str, source: str, head: str = "", **options: Any) -> WorkerRun:
    for name in jobs.split():
        program.queue.push(name)
    result = program.run(head + textwrap.dedent(source), **options)
    assert result.code == 0, result.err
    return result


def dead(result: WorkerRun) -> dict[str, str]:
    return {job.name: (job.last_error or {})["class"] for job in result.queue.jobs(state="dead")}


UNCOMMITTED = "jobqueue.UncommittedTransaction"


@needs_postgresql
def test_unfinished_stream_does_not_block_the_rollback(program: Program) -> None:
    source = """
        db = functools.cache(lambda: named(connect()))
        @on("stream")
        def stream(*_):
            results = db().cursor().stream("SELECT generate_series(1, 3)")
            next(results), 1 / 0
        on("write")(lambda *_: insert(db(), 1) and db().commit() or record(rows()))
        """
    result = run(program, "stream write", source, POSTGRESQL)
    assert result.records() == [[1]] and dead(result) == {"stream": "ZeroDivisionError"}


@needs_postgresql
@pytest.mark.parametrize("db", ["connect()", "sqlite3.connect(':memory:')"])
def test_transaction_of_the_caller_is_left_alone(program: Program, db: str) -> None:
    source = f"""
        import sqlite3
        db = named({db})
        db.execute(f"CREATE TEMP TABLE {{table}} (n int)")
        on("a")(lambda *_: insert(db, 2) and None)
        for _ in "before the first run", "after it":
            insert(db, 1)
            worker.run_next()
            record(db.execute(f"SELECT count(*) FROM {{table}}").fetchone()[0])
            db.commit()
        db.close()
        """
    result = run(program, "a a", source, POSTGRESQL, processes=0)
    assert result.records() == [2, 4] and not dead(result)


@needs_postgresql
def test_job_may_replace_a_lost_connection(program: Program) -> None:
    source = """
        @on("a")
        def retry(*_):
            try:
                with named(connect()) as db:
                    insert(db, 1).execute("SELECT pg_terminate_backend(pg_backend_pid())")
            except psycopg.OperationalError:
                with connect() as db:
                    insert(db, 2)
            record(rows())
        """
    result = run(program, "a", source, POSTGRESQL)
    assert result.records() == [[2]] and not dead(result)


def test_listener_between_jobs_is_rolled_back_and_logged(program: Program) -> None:
    source = """
        import sqlite3
        db = functools.cache(lambda: sqlite3.connect("app.db", isolation_level=None))
        worker.on("child.started", lambda event: worker.add_connection(db()))
        worker.on("child.started", lambda event: db().execute("CREATE TABLE t (n)"))
        worker.on("looping", lambda event: db().executescript("BEGIN; INSERT INTO t VALUES (1)"))
        on("a")(lambda *_: record(db().execute("SELECT count(*) FROM t").fetchone()[0]))
        """
    result = run(program, "a", source)
    assert result.records() == [0] and not dead(result)
    assert "transaction was left open on a sqlite3 connection" in result.err


def test_add_connection_rejects_other_objects(queue: Queue) -> None:
    with pytest.raises(TypeError, match="expected a connection of sqlite3, .* got str"):
        Worker(queue).add_connection("sqlite:app.db")


def test_connections_of_single_jobs_are_checked_but_not_kept(program: Program) -> None:
    source = """
        import gc, sqlite3, weakref, sqlalchemy.orm
        sessions = weakref.WeakSet()
        @on("session")
        def session(*_):
            gc.collect(), record(len(sessions))
            worker.add_connection(session := sqlalchemy.orm.Session())
            sessions.add(session)
        @on("begin")
        def begin(*_):
            worker.add_connection(db := sqlite3.connect(":memory:", isolation_level=None))
            db.execute("BEGIN")
        """
    result = run(program, "session session begin session", source)
    assert result.records() == [0, 0, 0] and dead(result) == {"begin": UNCOMMITTED}


@needs_postgresql
def test_concurrent_jobs_do_not_roll_back_each_other(program: Program) -> None:
    source = """
        kept, began, ended = [], asyncio.Event(), asyncio.Event()
        async def begin(n):
            kept.append(db := named(await psycopg.AsyncConnection.connect(url, autocommit=True)))
            await db.execute("BEGIN"), await insert(db, n)
            return db
        @on("slow")
        async def slow(*_):
            db = await begin(1)
            began.set(), await ended.wait(), await asyncio.sleep(0.2), await db.commit()
        @on("careless")
        async def careless(*_): await began.wait(), await begin(2), ended.set()
        @functools.partial(worker.on, "child.stopping")
        async def stopping(event):
            for db in kept: await db.commit(), await db.close()
            record(rows())
        """
    result = run(program, "slow careless", source, POSTGRESQL, async_concurrency=3)
    assert result.records() == [[1]] and "slow" not in dead(result)
    assert "transaction was left open on a psycopg connection" in result.err


@needs_postgresql
def test_failed_job_neither_commits_nor_undoes_an_uncommitted_setting(program: Program) -> None:
    source = """
        db = functools.cache(lambda: named(connect()))
        worker.on("child.started", lambda event: db().execute("SET lock_timeout = '7s'"))
        on("show")(lambda *_: record(db().execute("SHOW lock_timeout").fetchone()[0]))
        on("fail")(lambda *_: insert(db(), 1) and 1 / 0)
        on("commit")(lambda *_: db().commit() or record(rows()))
        """
    result = run(program, "show show fail show commit", source, POSTGRESQL)
    assert result.records() == ["7s", "7s", "7s", []]
    assert "commit at the end of child.started" in result.err


def test_listener_can_commit_an_implicit_transaction_unless_the_job_failed(
    program: Program,
) -> None:
    source = """
        import sqlite3
        db = sqlite3.connect(":memory:")
        db.execute("CREATE TABLE t (n)")
        worker.add_connection(db)
        worker.on("job.processing", lambda event: event.job.defer(db.commit))
        on("fail")(lambda *_: db.execute("INSERT INTO t VALUES (1)") and 1 / 0)
        on("write")(lambda *_: db.execute("INSERT INTO t VALUES (2)") and None)
        on("read")(lambda *_: record(db.execute("SELECT n FROM t").fetchall()))
        """
    assert run(program, "fail write read", source).records() == [[[2]]]


@both_modes
def test_worker_leaves_the_standard_library_unchanged(program: Program, processes: int) -> None:
    source = """
        import concurrent.futures.thread, sqlite3
        def state():
            modules = functools, sqlite3, threading, concurrent.futures.thread
            classes = [c for m in modules for c in vars(m).values() if isinstance(c, type)]
            values = [v for owner in (*modules, *classes) for v in vars(owner).values()]
            return [*filter(callable, values), *sys.meta_path]
        before = state()
        on("a")(lambda *_: record(state() == before))
        """
    assert run(program, "a", source, processes=processes).records() == [True]


MODES = pytest.mark.parametrize("processes, concurrency", [(0, 1), (1, 1), (1, 2)])


@MODES
def test_signal_handlers_are_restored(program: Program, processes: int, concurrency: int) -> None:
    source = """
        signal.signal(signal.SIGALRM, lambda *_: record("boot"))
        @functools.partial(worker.on, "child.started")
        def started(event): signal.signal(signal.SIGPROF, lambda *_: record("started"))
        @on("change")
        async def change(*_):
            for number in signal.SIGALRM, signal.SIGPROF, signal.SIGWINCH, signal.SIGTERM:
                signal.signal(number, lambda *_: record("job"))
        @on("check")
        def check(*_):
            for number in signal.SIGALRM, signal.SIGPROF, signal.SIGWINCH, signal.SIGTERM:
                signal.raise_signal(number)
            record(signal.getsignal(signal.SIGWINCH))
        """
    result = run(
        program, "change check", source, processes=processes, async_concurrency=concurrency
    )
    assert result.records() == ["boot", "started", 0] and not dead(result)


@both_modes
def test_signal_handler_that_raises_fails_only_its_job(program: Program, processes: int) -> None:
    source = """
        def arm():
            signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
            signal.setitimer(signal.ITIMER_REAL, 0.05)
        on("sync")(lambda *_: arm() or time.sleep(10))
        @on("async")
        async def wait(*_):
            arm()
            await asyncio.sleep(0.3)
            record("continued")
        @on("next")
        async def following(*_): await asyncio.sleep(0.5)
        """
    result = run(program, "sync async next", source, processes=processes)
    assert dead(result) == dict.fromkeys(["sync", "async"], "ZeroDivisionError")
    assert result.records() == []


def test_signal_handler_that_raises_between_jobs_loses_no_job(program: Program) -> None:
    source = """
        signal.signal(signal.SIGALRM, lambda *_: (record("alarm"), 1 / 0))
        on("first")(lambda *_: record(os.getpid()))
        on("second")(lambda *_: record("second") or worker.stop())
        """
    first = program.queue.push("first")
    process = program.start(source, stop_when_empty=False)
    wait_for(lambda: not program.queue.find(first), "the first job to end")
    os.kill(program.records()[0], signal.SIGALRM)
    program.queue.push("second")
    result = program.wait(process)
    assert result.records()[1:] == ["alarm", "second"] and not dead(result)
    assert "a signal handler raised ZeroDivisionError" in result.err


@MODES
def test_each_job_has_its_own_sentry_scope(
    program: Program, processes: int, concurrency: int
) -> None:
    source = """
        import sentry_sdk
        sentry_sdk.init("http://key@127.0.0.1:9/1", auto_enabling_integrations=False,
                        before_send=lambda event, hint: record([event.get("user"), event["tags"]]))
        sentry_sdk.set_tag("boot", "yes")
        @on("first")
        async def first(*_): sentry_sdk.set_user({"id": 1}), sentry_sdk.set_tag("first", "yes")
        @on("second")
        async def second(*_): sentry_sdk.capture_message("second")
        """
    result = run(
        program, "first second", source, processes=processes, async_concurrency=concurrency
    )
    assert result.records() == [[None, {"boot": "yes", "job.name": "second", "job.tags": "-"}]]


@pytest.mark.parametrize("concurrency", [1, 2])
def test_event_loop_policy_is_used(program: Program, concurrency: int) -> None:
    source = """
        import uvloop
        asyncio.set_event_loop_policy(uvloop.EventLoopPolicy())
        worker.on("worker.starting", lambda event: asyncio.sleep(0))
        @on("hang", timeout=0.2)
        async def hang(*_): await asyncio.sleep(30)
        @on("spawn")
        async def spawn(*_):
            await (await asyncio.create_subprocess_exec("true")).wait()
            record(await asyncio.to_thread(isinstance, asyncio.get_running_loop(), uvloop.Loop))
        """
    result = run(program, "spawn hang spawn", source, async_concurrency=concurrency)
    assert result.records() == [True, True] and dead(result) == {"hang": "jobqueue.JobTimeout"}
