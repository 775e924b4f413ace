# SPDX-License-Identifier: MIT
"""What one job must not pass on to others: transactions, signal handlers and Sentry's scope (rule
D7). tests/frameworks/test_isolation.py runs the table of misbehaving jobs with each library.

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import os
import textwrap
from typing import Any

import pytest

from conftest import Program, WorkerRun

# Gives a program connect(), which opens a connection without autocommit, and rows().
POSTGRESQL = """
import psycopg, secrets
url, table = os.environ["JOBQUEUE_TEST_POSTGRES"], "t" + secrets.token_hex(6)
table = os.environ.setdefault("TABLE", table)
def connect(): return psycopg.connect(url)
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
    return {job.name: (job.last_error or {})["class"] for job in result.queue.dead()}


UNCOMMITTED = "jobqueue.UncommittedTransaction"


@needs_postgresql
@both_modes
def test_transaction_of_another_thread_is_left_alone(program: Program, processes: int) -> None:
    source = """
        from concurrent.futures import ThreadPoolExecutor
        db, step, executor = functools.cache(connect), threading.Barrier(2), ThreadPoolExecutor(1)
        def write(): insert(db(), 1), step.wait(), step.wait(), db().commit(), step.wait()
        on("open")(lambda *_: db().commit())
        on("thread")(lambda *_: threading.Thread(target=write).start() or step.wait())
        on("submit")(lambda *_: executor.submit(write) and step.wait())
        on("commit")(lambda *_: (step.wait(), step.wait(), record(rows())))
        """
    jobs = "open thread commit submit commit"
    result = run(program, jobs, source, POSTGRESQL, processes=processes)
    assert result.records() == [[1], [1, 1]] and not dead(result)


@needs_postgresql
def test_transaction_left_in_an_executor_belongs_to_the_job(program: Program) -> None:
    source = """
        from concurrent.futures import ThreadPoolExecutor
        db, executor = functools.cache(connect), ThreadPoolExecutor(1)
        on("submit")(lambda *_: executor.submit(insert, db(), 1).result() and None)
        @on("loop")
        async def loop(*_): await asyncio.get_running_loop().run_in_executor(None, insert, db(), 2)
        on("commit")(lambda *_: executor.submit(db().commit).result() or record(rows()))
        """
    result = run(program, "submit commit loop commit", source, POSTGRESQL)
    assert result.records() == [[], []]
    assert dead(result) == dict.fromkeys(["submit", "loop"], UNCOMMITTED)


@needs_postgresql
def test_unfinished_stream_does_not_block_the_rollback(program: Program) -> None:
    source = """
        db = functools.cache(connect)
        @on("stream", timeout=5)
        def stream(*_):
            results = db().cursor().stream("SELECT generate_series(1, 3)")
            next(results), 1 / 0
        on("write")(lambda *_: insert(db(), 1) and db().commit() or record(rows()))
        """
    result = run(program, "stream write", source, POSTGRESQL)
    assert result.records() == [[1]] and dead(result) == {"stream": "ZeroDivisionError"}


@needs_postgresql
def test_transactions_of_finished_threads_and_tasks_belong_to_the_job(program: Program) -> None:
    source = """
        db = functools.cache(connect)
        @on("thread")
        def thread(*_):
            thread = threading.Thread(target=insert, args=(db(), 1))
            thread.start(), thread.join()
        @on("to_thread")
        async def to_thread(*_): await asyncio.to_thread(insert, db(), 2)
        @on("task")
        async def in_task(*_):
            async def write(): insert(db(), 3)
            await asyncio.gather(write())
        on("commit")(lambda *_: db().commit() or record(rows()))
        """
    result = run(program, "thread to_thread task commit", source, POSTGRESQL)
    assert result.records() == [[]]
    assert dead(result) == dict.fromkeys(["thread", "to_thread", "task"], UNCOMMITTED)


@needs_postgresql
def test_concurrent_jobs_keep_their_transactions(program: Program) -> None:
    source = """
        pool, events = [], {}
        def event(name): return events.setdefault(name, asyncio.Event())
        @on("slow", async_concurrency=3)
        async def slow(*_):
            async with await psycopg.AsyncConnection.connect(url) as db:
                await asyncio.gather(insert(db, 1))
                event("began").set()
                await event("ended").wait()
                await asyncio.sleep(0.2)
            record(rows())
        @on("careless", async_concurrency=3)
        async def careless(*_):
            await event("began").wait()
            pool.append(await psycopg.AsyncConnection.connect(url))
            await insert(pool[0], 2)
            event("ended").set()
        """
    result = run(program, "slow careless", source, POSTGRESQL)
    assert result.records() == [[1]] and dead(result) == {"careless": UNCOMMITTED}


@needs_postgresql
def test_background_task_keeps_its_transaction(program: Program) -> None:
    source = """
        async def write(began):
            async with await psycopg.AsyncConnection.connect(url) as db:
                await insert(db, 1)
                began.set()
                await asyncio.sleep(0.1)
        @on("start")
        async def start(*_):
            global background
            background = asyncio.create_task(write(began := asyncio.Event()))
            await began.wait()
        @on("wait")
        async def wait(*_): record(await background or rows())
        """
    result = run(program, "start wait", source, POSTGRESQL)
    assert result.records() == [[1]] and not dead(result)


@needs_postgresql
@pytest.mark.parametrize("db", ["connect()", "sqlite3.connect(':memory:')"])
def test_transaction_of_the_caller_is_left_alone(program: Program, db: str) -> None:
    source = f"""
        import sqlite3
        db = {db}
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
def test_transaction_from_the_start_of_a_child_is_not_kept(program: Program) -> None:
    source = """
        db = connect()
        db.execute("SELECT 1")
        on("fail")(lambda *_: insert(db, 1) and 1 / 0)
        on("commit")(lambda *_: db.commit() or record(rows()))
        """
    assert run(program, "fail commit", source, POSTGRESQL, preload=False).records() == [[]]


@needs_postgresql
def test_job_may_replace_a_lost_connection(program: Program) -> None:
    source = """
        @on("a")
        def retry(*_):
            try:
                with connect() as db:
                    insert(db, 1).execute("SELECT pg_terminate_backend(pg_backend_pid())")
            except psycopg.OperationalError:
                with connect() as db:
                    insert(db, 2)
            record(rows())
        """
    result = run(program, "a", source, POSTGRESQL)
    assert result.records() == [[2]] and not dead(result)


@pytest.mark.parametrize(
    "file, mode", [("a.db", "delete"), ("a.db", "wal"), (":memory:", "memory")]
)
def test_sqlite_reads_differ_from_writes(program: Program, file: str, mode: str) -> None:
    source = f"""
        from sqlite3 import connect
        @functools.cache
        def db():
            db = connect({file!r}, isolation_level=None)
            db.row_factory = lambda cursor, row: {{"value": row[0]}}
            db.executescript('''PRAGMA journal_mode = {mode}; ATTACH 'other.db' AS other;
                CREATE TABLE main.t (n); CREATE TABLE other.t (n); CREATE TABLE temp.t (n)''')
            return db
        def leave_open(sql): return lambda *_: db().executescript("BEGIN;" + sql) and None
        on("read")(leave_open("SELECT * FROM main.t, other.t, temp.t"))
        for schema in "main", "other", "temp":
            on(schema)(leave_open(f"INSERT INTO {{schema}}.t VALUES (1)"))
        on("mode")(lambda *_: record(db().execute("PRAGMA journal_mode").fetchone()["value"]))
        """
    result = run(program, "read main other temp mode", source)
    assert dead(result) == dict.fromkeys(["main", "other", "temp"], UNCOMMITTED)
    assert result.records() == [mode]


def test_listener_between_jobs_is_rolled_back_and_logged(program: Program) -> None:
    source = """
        import sqlite3
        db = functools.cache(lambda: sqlite3.connect("app.db"))
        worker.on("child.started", lambda event: db().execute("CREATE TABLE t (n)"))
        worker.on("looping", lambda event: db().execute("INSERT INTO t VALUES (1)"))
        on("a")(lambda *_: record(db().execute("SELECT count(*) FROM t").fetchone()[0]))
        """
    result = run(program, "a", source)
    assert result.records() == [0] and not dead(result)
    assert "transaction was left open on the sqlite3 connection" in result.err


def test_clean_jobs_neither_scan_nor_keep_objects(program: Program) -> None:
    source = """
        import gc, sqlite3
        @on("a")
        def work(*_):
            gc.get_objects = None
            gc.collect()
            record(len(os.listdir("/proc/self/fd")))
            sqlite3.connect("app.db").execute("SELECT * FROM sqlite_master")
        original = gc.get_objects
        worker.on("child.stopping", lambda event: setattr(gc, "get_objects", original))
        """
    result = run(program, "a a a", source)
    assert len(set(result.records())) == 1 and not dead(result) and "raised" not in result.err


def test_sqlite_connections_are_found_without_an_audit_hook(program: Program) -> None:
    """Any audit hook slows id(), and with it copy.deepcopy() by half."""
    source = """
        import sqlite3
        from sqlite3 import connect
        del sys.addaudithook
        class Subclass(sqlite3.Connection): pass
        kept = []
        def leave_open(create):
            def handler(*_):
                kept.append(create(":memory:"))
                kept[-1].executescript("BEGIN; CREATE TABLE t (n)")
            return handler
        for create in connect, sqlite3.Connection, Subclass:
            on(create.__name__)(leave_open(create))
        """
    result = run(program, "connect Connection Subclass", source)
    assert dead(result) == dict.fromkeys(["connect", "Connection", "Subclass"], UNCOMMITTED)


def test_sqlalchemy_session_is_reset(program: Program) -> None:
    source = """
        import sqlalchemy as sa, sqlalchemy.orm as orm
        class Row(orm.declarative_base()):
            __tablename__, id, n = "row", sa.Column(sa.Integer, primary_key=True), sa.Column(sa.Integer)
        engine = sa.create_engine("sqlite:///app.db")
        session = orm.scoped_session(orm.sessionmaker(engine, expire_on_commit=False))
        @on("create")
        def create(*_):
            global row
            Row.metadata.create_all(engine)
            session.add(row := Row(id=1, n=1))
            session.commit()
            with engine.begin() as other:
                other.execute(sa.text("UPDATE row SET n = 2"))
        on("add")(lambda *_: session.add(Row()))
        on("change")(lambda *_: setattr(session.get(Row, 1), "n", 3))
        on("delete")(lambda *_: session.delete(session.get(Row, 1)))
        on("read")(lambda *_: record(session.get(Row, 1).n) or session.commit())
        """
    result = run(program, "create read add change delete read", source)
    assert dead(result) == dict.fromkeys(["add", "change", "delete"], UNCOMMITTED)
    assert result.records() == [2, 2]


MODES = pytest.mark.parametrize("processes, concurrency", [(0, 1), (1, 1), (1, 2)])


@MODES
def test_signal_handlers_are_restored(program: Program, processes: int, concurrency: int) -> None:
    source = f"""
        signal.signal(signal.SIGALRM, lambda *_: record("boot"))
        @functools.partial(worker.on, "child.started")
        def started(event): signal.signal(signal.SIGPROF, lambda *_: record("started"))
        @on("change", async_concurrency={concurrency})
        async def change(*_):
            for number in signal.SIGALRM, signal.SIGPROF, signal.SIGWINCH, signal.SIGTERM:
                signal.signal(number, lambda *_: record("job"))
        @on("check")
        def check(*_):
            for number in signal.SIGALRM, signal.SIGPROF, signal.SIGWINCH, signal.SIGTERM:
                signal.raise_signal(number)
            record(signal.getsignal(signal.SIGWINCH))
        """
    result = run(program, "change check", source, processes=processes)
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
        signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
        @on("first")
        def first(*_):
            subprocess.Popen(f"sleep 0.2; kill -ALRM {os.getpid()}", shell=True).returncode = 0
            queue.push("second", delay=1)
        on("second")(lambda *_: record("second") or worker.stop())
        """
    result = run(program, "first", source, stop_when_empty=False, max_time=10)
    assert result.records() == ["second"] and not dead(result)
    assert "a signal handler raised ZeroDivisionError" in result.err


@MODES
def test_each_job_has_its_own_sentry_scope(
    program: Program, processes: int, concurrency: int
) -> None:
    source = f"""
        import sentry_sdk
        sentry_sdk.init("http://key@127.0.0.1:9/1", auto_enabling_integrations=False,
                        before_send=lambda event, hint: record([event.get("user"), event["tags"]]))
        sentry_sdk.set_tag("boot", "yes")
        @on("first", async_concurrency={concurrency})
        async def first(*_): sentry_sdk.set_user({{"id": 1}}), sentry_sdk.set_tag("first", "yes")
        @on("second", async_concurrency={concurrency})
        async def second(*_): sentry_sdk.capture_message("second")
        """
    result = run(program, "first second", source, processes=processes)
    assert result.records() == [[None, {"boot": "yes"}]]


@pytest.mark.parametrize("concurrency", [1, 2])
def test_event_loop_policy_is_used(program: Program, concurrency: int) -> None:
    source = f"""
        import uvloop
        asyncio.set_event_loop_policy(uvloop.EventLoopPolicy())
        worker.on("worker.starting", lambda event: asyncio.sleep(0))
        @on("hang", async_concurrency={concurrency}, timeout=0.2)
        async def hang(*_): await asyncio.sleep(30)
        @on("spawn", async_concurrency={concurrency})
        async def spawn(*_):
            await (await asyncio.create_subprocess_exec("true")).wait()
            record(await asyncio.to_thread(isinstance, asyncio.get_running_loop(), uvloop.Loop))
        """
    result = run(program, "spawn hang spawn", source)
    assert result.records() == [True, True] and dead(result) == {"hang": "jobqueue.JobTimeout"}
