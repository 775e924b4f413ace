# SPDX-License-Identifier: MIT
"""Queue.using() with every client that the guides name (rule B8)."""
from __future__ import annotations

import asyncio
import inspect
import sqlite3
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from clients import open_database
from jobqueue import DuplicateJob, Queue, QueueFull, task
from stores import STORES, fresh_store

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
            assert len(await view.apush_many([("bulk", 1), ("bulk", 2)])) == 2
            await view.achain(["first", "second"], id="flow")

    asyncio.run(push_all("rollback"))
    assert drain(queue) == [] and queue.flows() == []
    pushed.clear()
    asyncio.run(push_all("commit"))
    info = queue.find("one")
    assert info is not None and info.payload == b"\0\xff%s'"
    assert drain(queue) == sorted(pushed) == ["bulk", "bulk", "first", "greet", "second", "single"]


@pytest.mark.parametrize("store", ["sqlite"])
def test_first_push_needs_no_second_connection(dsn: str) -> None:
    """The application holds the write lock while the schema and the capacity are stored."""
    queue = Queue(dsn, capacity=1, read_timeout=1)
    with closing(sqlite3.connect(urlsplit(dsn).path)) as connection, connection:
        connection.execute("BEGIN IMMEDIATE")
        queue.using(connection).batch(["a"])
        with pytest.raises(QueueFull, match="capacity 1"):
            queue.using(connection).push("b")
    assert drain(queue) == ["a"]


@pytest.mark.parametrize("store", SERVERS)
def test_open_transaction_delays_only_the_same_flow_id(dsn: str, queue: Queue) -> None:
    queue.migrate()
    first, second = open_database(dsn), open_database(dsn)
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
    assert ids[0] == ids[1] and drain(queue) == ["held", "late"]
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
def test_statements_run_under_asyncpg(dsn: str, queue: Queue) -> None:
    async def execute(sql: str, parameters: Any) -> None:
        async with transaction("asyncpg", dsn, "commit") as connection:
            await connection.fetch(sql, *parameters)
            with pytest.raises(TypeError, match="await apush"):
                queue.using(connection).push("a")

    asyncio.run(execute(*queue.push_statement("a", 1, track=True, paramstyle="numeric")))
    job = queue.reserve()
    assert job is not None
    asyncio.run(execute(*job.done_statement(result=7, paramstyle="numeric")))
    assert queue.wait(job.id, 0) == 7


def test_unsuitable_connection_is_rejected() -> None:
    with closing(sqlite3.connect(":memory:")) as connection:
        with pytest.raises(TypeError, match="got builtins.str"):
            Queue("sqlite:unused.db").using("connection")
        with pytest.raises(Exception, match="the memory store is not an SQL database"):
            Queue("memory:").using(connection)


@pytest.mark.parametrize(
    ("dsn", "is_same"),
    [
        ("postgresql://other:secret@127.0.0.1:5432/shop", True),
        ("postgresql:///shop?host=localhost&port=5432", True),
        ("postgresql://localhost:5433/shop", False),
        ("postgresql://localhost/jobs", False),
        ("postgresql://db.example/shop", False),
        ("mysql://localhost:5432/shop", False),
        ("invalid", False),
    ],
)
def test_uses_database(dsn: str, is_same: bool) -> None:
    assert Queue("postgresql://app@localhost/shop?schema=jobs").uses_database(dsn) is is_same
