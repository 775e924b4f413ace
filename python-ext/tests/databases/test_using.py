# SPDX-License-Identifier: MIT
"""Queue.using() with every client that the guides name (rule B8)."""
from __future__ import annotations

import asyncio
import inspect
import secrets
import sqlite3
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from clients import open_database
from conftest import HANG_SECONDS
from jobqueue import DuplicateJob, Queue, QueueFull, StoreError, _core, task
from jobqueue._queue.view import View
from jobqueue.testing import JobTester
from stores import STORES, fresh_store, private_server

CLIENTS = {
    "sqlite": ["sqlite3", "Session+pysqlite", "Connection+pysqlite"],
    "postgres": ["psycopg", "async psycopg", "asyncpg", "AsyncSession+asyncpg"],
    "mariadb": ["pymysql", "MySQLdb", "Session+pymysql"],
}
SERVERS = [store for store in ("postgres", "mariadb") if store in STORES]


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from fresh_store(store, directory)


@task("greet")
def greet(name: str) -> None:
    pass


async def finish(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


@asynccontextmanager
async def transaction(client: str, dsn: str, end: str) -> AsyncIterator[Any]:
    """Opens a connection and ends its transaction with the method `end`."""
    url = dsn.partition("?")[0]
    parts = urlsplit(url)
    kind, _, driver = client.partition("+")
    engine = connection = ender = None
    if driver:
        sqlalchemy = pytest.importorskip("sqlalchemy")
        orm, aio = (pytest.importorskip(f"sqlalchemy.{name}") for name in ("orm", "ext.asyncio"))
        address = f"{parts.scheme}+{driver}://{parts.netloc or '/'}{parts.path}"
        create = aio.create_async_engine if kind == "AsyncSession" else sqlalchemy.create_engine
        engine = create(address, future=True)
        makers = {"Session": orm.Session, "AsyncSession": aio.AsyncSession}
        connection = makers[kind](engine) if kind in makers else engine.connect()
    elif client == "asyncpg":
        connection = await pytest.importorskip("asyncpg").connect(url)
        await (ender := connection.transaction()).start()
    elif client == "async psycopg":
        connection = await pytest.importorskip("psycopg").AsyncConnection.connect(url)
    elif client == "psycopg":
        psycopg = pytest.importorskip("psycopg")
        connection = psycopg.connect(url, row_factory=psycopg.rows.dict_row)
    elif client == "sqlite3":
        connection = sqlite3.connect(parts.path)
    else:
        connection = pytest.importorskip(client).connect(
            host=parts.hostname, port=parts.port, user=parts.username, database=parts.path[1:]
        )
    try:
        yield connection
        await finish(getattr(ender or connection, end)())
    finally:
        await finish(connection.close())
        await finish(engine and engine.dispose())


def drain(queue: Queue) -> list[str]:
    names = []
    while job := queue.reserve() or queue.reserve():
        names.append(job.name)
        job.done()
    return sorted(names)


@pytest.mark.parametrize(
    ("store", "client"),
    [(store, client) for store in STORES for client in CLIENTS.get(store, [])],
)
def test_pushes_commit_and_roll_back_with_the_transaction(
    client: str, dsn: str, queue: Queue
) -> None:
    pushed: list[str] = []
    queue.on("job.pushed", lambda event: pushed.append(event.data["name"]))

    async def push_all(end: str) -> None:
        async with transaction(client, dsn, end) as connection:
            view = queue.using(connection)
            await view.apush("single", b"\0\xff%s'", id="one")
            with pytest.raises(DuplicateJob):
                await view.apush("single", id="one")
            await greet.apush(view, name="Ada")
            await view.apush("later", delay=3600)
            await view.apush("grouped", group="g", priority=1)
            assert len(await view.apush_many([("bulk", 1), ("bulk", 2)])) == 2
            await view.achain(["first", "second"], id="flow")

    asyncio.run(push_all("rollback"))
    assert drain(queue) == [] and queue.flows() == []
    pushed.clear()
    asyncio.run(push_all("commit"))
    info = queue.find("one")
    assert info is not None and info.payload == b"\0\xff%s'"
    assert queue.stats("default").delayed == 1
    pushed.remove("later")
    names = ["bulk", "bulk", "first", "greet", "grouped", "second", "single"]
    assert drain(queue) == sorted(pushed) == names


EVERY_CLIENT = [(store, client) for store in STORES for client in CLIENTS.get(store, [])]


@pytest.mark.parametrize(("store", "client"), EVERY_CLIENT)
def test_a_job_tester_forgets_what_was_rolled_back(client: str, dsn: str) -> None:
    async def push_all(end: str) -> None:
        async with transaction(client, dsn, end) as connection:
            view = tester.queue.using(connection)
            await view.apush(end, unique="key")
            await view.apush_many([(end, 1)])
            await view.achain([end, end])

    with JobTester() as tester:
        for end in "rollback", "commit", "rollback":
            asyncio.run(push_all(end))
        assert [job.name for job in tester.pushed()] == ["commit"] * 4
        tester.worker.handle("commit", lambda job, payload: None)
        assert tester.run_pending() == 4


@pytest.mark.parametrize(("store", "client"), EVERY_CLIENT)
def test_a_job_tester_follows_savepoints(client: str, dsn: str) -> None:
    async def in_savepoint(db: Any, end: str) -> None:
        if "+" in client:
            nested = await finish(db.begin_nested())
            await tester.queue.using(db).apush(end)
            await finish(getattr(nested, end)())
            return
        execute = getattr(db, "execute", None) or db.cursor().execute
        await finish(execute("SAVEPOINT a"))
        await tester.queue.using(db).apush(end)
        await finish(execute(f"{'RELEASE' if end == 'commit' else 'ROLLBACK TO'} SAVEPOINT a"))

    async def run() -> None:
        async with transaction(client, dsn, "rollback") as connection:
            await tester.queue.using(connection).apush("outer")
            for end in "rollback", "commit", "rollback":
                await in_savepoint(connection, end)
            assert [job.name for job in tester.pushed()] == ["outer", "commit"]

    with JobTester() as tester:
        asyncio.run(run())
        assert (tester.pushed(), tester.run_pending()) == ([], 0)


@pytest.fixture
def other_dsn(store: str, dsn: str, directory: Path) -> Iterator[str]:
    """An empty database next to the store's."""
    if store != "postgres":
        (directory / "other").mkdir()
        yield from fresh_store(store, directory / "other")
        return
    name, parts = "t" + secrets.token_hex(6), urlsplit(dsn)
    with pytest.importorskip("psycopg").connect(dsn.partition("?")[0], autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        yield parts._replace(path="/" + name).geturl()
        admin.execute(f"DROP DATABASE {name} WITH (FORCE)")


@pytest.mark.parametrize("store", [store for store in STORES if store in CLIENTS])
def test_another_database_is_refused(store: str, dsn: str, other_dsn: str, queue: Queue) -> None:
    async def push(client: str) -> None:
        async with transaction(client, dsn, "commit") as connection:
            await queue.using(connection).apush("own")
        async with transaction(client, other_dsn, "commit") as connection:
            view = queue.using(connection)
            # Each call also shows that the one before has left the transaction usable.
            for call in view.apush, view.apush_many, view.achain, view.apush:
                with pytest.raises(StoreError) as error:
                    await call("lost" if call == view.apush else [("lost", 1), ("lost", 2)])
                for named in dsn, other_dsn:
                    assert urlsplit(named).path[1:] in str(error.value)

    with Queue(other_dsn) as other:
        for _ in "without a store of its own", "with one":
            for client in CLIENTS[store]:
                asyncio.run(push(client))
            assert drain(other) == []
    assert drain(queue) == ["own"] * 2 * len(CLIENTS[store])


@pytest.mark.parametrize("store", [store for store in SERVERS if store == "postgres"])
def test_a_repointed_session_is_refused(dsn: str, other_dsn: str, queue: Queue) -> None:
    async def push() -> None:
        async with transaction("AsyncSession+asyncpg", dsn, "commit") as session:
            async with transaction("AsyncSession+asyncpg", other_dsn, "commit") as tenant:
                view, own = queue.using(session), session.sync_session.bind
                ids: list[str] = []
                for call in (
                    lambda: view.apush("lost"),
                    lambda: view.apush("lost", unique="k"),
                    lambda: view.apush_many([("lost", 1), ("lost", 2)]),
                    lambda: view.achain([("lost", 1), ("lost", 2)]),
                    lambda: view.asignal(ids[0], "go"),
                ):
                    session.sync_session.bind = own
                    ids.append(await view.apush("own"))
                    await session.commit()
                    session.sync_session.bind = tenant.sync_session.bind
                    with pytest.raises(StoreError):
                        await call()
                    await session.commit()

    with Queue(other_dsn) as other:
        other.migrate()
        asyncio.run(push())
        assert drain(other) == [] and drain(queue) == ["own"] * 5


@pytest.mark.parametrize("has_function", [True, False])
@pytest.mark.parametrize("store", [store for store in SERVERS if store == "mariadb"])
def test_use_of_another_database_is_refused(dsn: str, other_dsn: str, has_function: bool) -> None:
    with Queue(dsn) as queue, closing(open_database(dsn)) as database:
        queue.migrate()
        if not has_function:
            database.execute("DROP FUNCTION jobqueue_push")
        with Queue(dsn, migrate=False) as producer:
            view = producer.using(database.connection)
            id = view.push("before")
            database.execute(f"USE {urlsplit(other_dsn).path[1:]}")
            pytest.raises(StoreError, view.push, "refused")
            for call in (lambda: view.push("refused", unique="k"), lambda: view.signal(id, "go")):
                database.execute(f"USE {urlsplit(dsn).path[1:]}")
                view.push("after")
                database.execute(f"USE {urlsplit(other_dsn).path[1:]}")
                pytest.raises(StoreError, call)
        database.connection.commit()
        assert drain(queue) == ["after", "after", "before"]


@pytest.mark.slow
@pytest.mark.parametrize("store", SERVERS)
def test_the_same_name_on_another_server_is_refused(store: str) -> None:
    with private_server(store) as first, private_server(store) as second:
        with Queue(first + ("?schema=jobs" if store == "postgres" else "")) as queue:
            with closing(open_database(second + "?schema=jobs")) as database:
                pytest.raises(StoreError, queue.using(database.connection).push, "lost")


@pytest.mark.parametrize("store", [store for store in STORES if store in CLIENTS])
def test_another_name_of_the_database_is_accepted(dsn: str, directory: Path) -> None:
    (directory / "link.db").symlink_to("queue.db")
    alias = dsn.replace("queue.db", "link.db").replace("127.0.0.1", "127.1")
    with Queue(alias) as queue, closing(open_database(dsn)) as database:
        queue.using(database.connection).push("a")
        database.connection.commit()
        assert drain(queue) == ["a"]


@pytest.mark.parametrize("store", SERVERS)
def test_a_derived_store_refuses_another_database(dsn: str, other_dsn: str, queue: Queue) -> None:
    """Rule B14. The other database has a store too, as a copy for a tenant would."""
    with Queue(other_dsn) as other, closing(open_database(other_dsn)) as database:
        other.migrate()
        with pytest.raises(StoreError, match="the workers read"):
            View(queue, database.connection, is_derived=True).push("lost")


@pytest.mark.parametrize("store", [store for store in SERVERS if store == "postgres"])
def test_a_derived_store_accepts_the_alias_of_a_pooler(dsn: str, queue: Queue) -> None:
    """Rule B14. Without a real pooler, a second connection to that name would fail."""
    queue.migrate()
    with Queue(dsn.replace("?", "_pool?")) as pooled, closing(open_database(dsn)) as database:
        View(pooled, database.connection, is_derived=True).push("a")
        database.connection.commit()
    assert drain(queue) == ["a"]


@pytest.mark.parametrize("store", SERVERS)
def test_a_view_keeps_no_connection_of_its_own(store: str, other_dsn: str) -> None:
    with closing(open_database(other_dsn)) as database, Queue(other_dsn) as queue:
        queue.using(database.connection).push("a")
        queue.using(database.connection).chain(["b"])
        database.connection.commit()
        sessions = {
            "postgres": "SELECT count(*) FROM pg_stat_activity "
            "WHERE datname = current_database() AND backend_type = 'client backend'",
            "mariadb": "SELECT count(*) FROM information_schema.processlist WHERE db = DATABASE()",
        }
        deadline = time.monotonic() + HANG_SECONDS  # the server ends a session in the background
        while database.execute(sessions[store])[0] > 1:
            assert time.monotonic() < deadline
            database.connection.rollback()
        assert drain(queue) == ["a", "b"]


@pytest.mark.parametrize("store", ["sqlite"])
def test_a_push_works_while_a_cursor_is_open(dsn: str, queue: Queue) -> None:
    queue.migrate()
    with closing(sqlite3.connect(urlsplit(dsn).path, isolation_level=None)) as connection:
        connection.execute("CREATE TABLE app AS VALUES (1), (2), (3)")
        for (n,) in connection.execute("SELECT * FROM app"):
            queue.using(connection).push("a")
            connection.execute("UPDATE app SET column1 = ? WHERE column1 = ?", (n, n))
        assert drain(queue) == ["a"] * 3
        for _ in connection.execute("SELECT * FROM app"):
            queue.using(connection).push("b")
            assert drain(queue) == ["b"]  # a worker's write outdates the cursor's snapshot

        connection.execute("BEGIN")
        connection.execute("SELECT * FROM app").fetchall()
        queue.push("c")
        pytest.raises(sqlite3.OperationalError, queue.using(connection).push, "in a transaction")
        assert connection.in_transaction and drain(queue) == ["c"]


@pytest.mark.parametrize("store", ["sqlite"])
def test_first_push_needs_no_second_connection(dsn: str) -> None:
    """The application holds the write lock while the schema is created."""
    queue = Queue(dsn, read_timeout=1)
    with closing(sqlite3.connect(urlsplit(dsn).path)) as connection, connection:
        connection.execute("BEGIN IMMEDIATE")
        queue.using(connection).batch(["a"])
    assert drain(queue) == ["a"]


@pytest.mark.parametrize("store", ["sqlite"])
def test_capacity_counts_the_jobs_of_the_transaction(dsn: str, queue: Queue) -> None:
    queue.set_capacity("default", 1)
    with closing(sqlite3.connect(urlsplit(dsn).path)) as connection, connection:
        connection.execute("BEGIN IMMEDIATE")
        queue.using(connection).batch(["a"])
        with pytest.raises(QueueFull, match="capacity 1"):
            queue.using(connection).push("b")
    assert drain(queue) == ["a"]


@pytest.mark.parametrize("store", SERVERS)
def test_concurrent_first_flows_of_a_queue_are_listed_once(dsn: str, queue: Queue) -> None:
    queue.migrate()
    with closing(open_database(dsn)) as first, closing(open_database(dsn)) as second:
        ids = [queue.using(database.connection).batch(["a"]) for database in (first, second)]
        ids.append(queue.batch(["a"]))
        ids.append(queue.using(first.connection).batch([("a", 1, {"queue": "def"})]))
        first.connection.commit()
        second.connection.commit()
    assert sorted(flow.id for flow in queue.flows()) == sorted(ids)


@pytest.mark.parametrize("store", SERVERS)
def test_open_transaction_delays_only_the_same_flow_id(dsn: str, queue: Queue) -> None:
    queue.migrate()
    first, second = open_database(dsn), open_database(dsn)
    second.disable_snapshot_isolation()
    ids = [queue.using(first.connection).chain(["held"], id="same")]
    queue.chain(["a", "b"], id="another")
    assert drain(queue) == ["a", "b"]

    def repeat() -> None:
        ids.append(queue.using(second.connection).chain(["x"], id="same", idempotent=True))
        second.connection.commit()

    thread = threading.Thread(target=repeat)
    thread.start()
    thread.join(0.2)
    assert thread.is_alive()
    queue.using(first.connection).push("late")  # the waiting thread has released the Queue
    first.connection.commit()
    thread.join()
    assert ids[0] == ids[1]
    # A connection that has fetched later jobs finds "held" only at its next full scan.
    with Queue(dsn) as new_connection:
        assert drain(new_connection) == ["held", "late"]
    first.close()
    second.close()


@pytest.mark.parametrize("end", ["commit", "rollback"])
@pytest.mark.parametrize("store", SERVERS)
def test_flow_id_of_an_open_transaction_is_not_used_twice(dsn: str, queue: Queue, end: str) -> None:
    queue.migrate()
    database = open_database(dsn)
    ids = {queue.using(database.connection).chain(["first"], id="same")}
    thread = threading.Thread(
        target=lambda: ids.add(queue.chain(["second"], id="same", idempotent=True))
    )
    thread.start()
    thread.join(0.2)
    getattr(database.connection, end)()
    thread.join()
    database.close()
    assert (len(ids), drain(queue)) == ((1, ["first"]) if end == "commit" else (2, ["second"]))


@pytest.mark.parametrize("store", [store for store in SERVERS if store == "postgres"])
def test_done_statement_runs_under_asyncpg(dsn: str, queue: Queue) -> None:
    async def execute(sql: str, parameters: Any) -> None:
        async with transaction("asyncpg", dsn, "commit") as connection:
            await connection.fetch(sql, *parameters)
            with pytest.raises(TypeError, match="await apush"):
                queue.using(connection).push("a")

    queue.push("a", 1, track=True)
    job = queue.reserve()
    assert job is not None
    asyncio.run(execute(*job.done_statement(result=7, paramstyle="numeric")))
    assert queue.wait(job.id, 0) == 7


def test_unsuitable_connection_is_rejected() -> None:
    with closing(sqlite3.connect(":memory:")) as connection:
        with pytest.raises(TypeError, match="got builtins.str"):
            Queue("sqlite:unused.db").using("connection")
        if "redis" in _core.drivers():
            with pytest.raises(Exception, match="the redis store is not an SQL database"):
                Queue("redis://unused").using(connection)


@pytest.mark.parametrize(
    ("dsn", "is_same"),
    [
        ("postgresql://other:secret@127.0.0.1:5432/shop", True),
        ("postgresql:///shop?host=localhost&port=5432", True),
        ("postgresql://localhost/shop?ssl_cipher=HIGH", True),
        ("postgresql://localhost:5433/shop", False),
        ("postgresql://localhost/jobs", False),
        ("postgresql://db.example/shop", False),
        ("mysql://localhost:5432/shop", False),
        ("invalid", False),
    ],
)
def test_uses_database(dsn: str, is_same: bool) -> None:
    assert Queue("postgresql://app@localhost/shop?schema=jobs")._uses_database(dsn) is is_same
