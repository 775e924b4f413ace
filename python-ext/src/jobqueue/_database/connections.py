# SPDX-License-Identifier: MIT
"""Executes SQL on a database connection of the application, whichever library it comes from.

This is how Queue.using() joins the application's transaction.
"""
from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from functools import partial
from typing import Any, NamedTuple

Parameters = tuple[Any, ...]
_PQTRANS_IDLE = 0  # libpq's status of a connection outside a transaction


class Client(NamedTuple):
    """How to use one connection of the application."""

    driver: str  # "sqlite", "postgresql" or "mysql", as in Queue.driver
    paramstyle: str  # "qmark" (?), "format" (%s) or "numeric" ($1)
    execute: Callable[[str, Parameters], Any]  # returns the rows, or an awaitable of them
    is_async: bool = False
    # Whether the next statement may be part of a transaction. The default is yes, because
    # SQLAlchemy begins one by itself, and the clients of MySQL have no documented way to tell.
    in_transaction: Callable[[], bool] = lambda: True


def _is(value: Any, module: str, *names: str) -> bool:
    """isinstance() for the classes `names` of a module, which may not have been imported."""
    loaded = sys.modules.get(module)
    return any(isinstance(value, getattr(loaded, name, ())) for name in names)


def _is_django(value: Any) -> bool:
    is_proxy = "django.db" in sys.modules and value is sys.modules["django.db"].connection
    return is_proxy or _is(value, "django.db.backends.base.base", "BaseDatabaseWrapper")


# ---- recognising a connection ------------------------------------------------------------------


def client_of(connection: Any) -> Client:
    is_scoped = _is(connection, "sqlalchemy.orm", "scoped_session")
    if is_scoped or _is(connection, "sqlalchemy.ext.asyncio", "async_scoped_session"):
        connection = connection()  # returns the session of the current thread or task
    if _is(connection, "sqlalchemy.ext.asyncio", "AsyncSession", "AsyncConnection"):
        # Each wraps a synchronous object, which run_sync() passes to the given function.
        inner = getattr(connection, "sync_session", None) or connection.sync_connection
        run = partial(connection.run_sync, _execute_sqlalchemy)
        return client_of(inner)._replace(execute=run, is_async=True)
    if _is(connection, "sqlalchemy.orm", "Session"):
        return _sqlalchemy_client(connection, connection.get_bind().dialect)
    if _is(connection, "sqlalchemy.engine", "Connection"):
        return _sqlalchemy_client(connection, connection.dialect)
    if _is_django(connection):
        return Client(
            connection.vendor,
            "format",
            partial(_execute_django, connection),
            in_transaction=partial(_django_in_transaction, connection),
        )
    return _plain_client(connection)._replace(in_transaction=partial(_in_transaction, connection))


def _django_in_transaction(wrapper: Any) -> bool:
    if wrapper.connection is None:  # Django has not connected yet
        return not wrapper.settings_dict["AUTOCOMMIT"]
    return bool(wrapper.in_atomic_block or not wrapper.get_autocommit())


def _in_transaction(connection: Any) -> bool:
    """Whether the next statement on a plain connection may be part of a transaction."""
    if _is(connection, "sqlite3", "Connection"):
        return connection.in_transaction or _needs_begin(connection)
    if _is(connection, "asyncpg", "Connection"):
        return bool(connection.is_in_transaction())
    is_psycopg3 = _is(connection, "psycopg", "Connection", "AsyncConnection")
    if is_psycopg3 or _is(connection, "psycopg2.extensions", "connection"):
        return not connection.autocommit or connection.info.transaction_status != _PQTRANS_IDLE
    return True


def _plain_client(connection: Any) -> Client:
    """Returns the Client for a connection that neither Django nor SQLAlchemy wraps."""
    if _is(connection, "sqlite3", "Connection"):
        return Client("sqlite", "qmark", partial(_execute_sqlite, connection))
    if _is(connection, "asyncpg", "Connection"):  # also true for a pool's proxy
        return Client("postgresql", "numeric", partial(_execute_asyncpg, connection), is_async=True)
    if _is(connection, "psycopg", "AsyncConnection"):
        return Client(
            "postgresql", "format", partial(_execute_async_psycopg, connection), is_async=True
        )
    if _is(connection, "psycopg", "Connection"):
        cursor = partial(connection.cursor, row_factory=sys.modules["psycopg.rows"].tuple_row)
        return Client("postgresql", "format", partial(_execute, cursor))
    for driver, module, name in (
        ("postgresql", "psycopg2.extensions", "connection"),
        ("mysql", "pymysql.connections", "Connection"),
        ("mysql", "MySQLdb.connections", "Connection"),
    ):
        if _is(connection, module, name):
            return Client(driver, "format", partial(_execute, connection.cursor))
    kind = type(connection)
    raise TypeError(
        "using(): expected a connection of sqlite3, psycopg, asyncpg, PyMySQL, mysqlclient or "
        f"Django, or a session or connection of SQLAlchemy, got {kind.__module__}.{kind.__name__}"
    )


def _sqlalchemy_client(target: Any, dialect: Any) -> Client:
    styles = {"pyformat": "format", "numeric_dollar": "numeric"}
    return Client(
        "mysql" if dialect.name == "mariadb" else dialect.name,
        styles.get(dialect.paramstyle, dialect.paramstyle),
        partial(_execute_sqlalchemy, target),
    )


def identity_of(connection: Any) -> Any:
    """Returns an object that is replaced when the application selects another database.

    While it stays the same, a push need not check again that the database is the job store's.
    """
    if _is(connection, "sqlalchemy.orm", "Session"):
        return connection.get_bind()
    if _is_django(connection):
        return connection.connection
    return connection


# ---- executing a statement ---------------------------------------------------------------------


def values_of(rows: Iterable[Any]) -> list[bytes | None]:
    """Returns all cells, row by row, as bytes or None, which the C extension expects."""
    return [
        value if value is None or isinstance(value, bytes) else str(value).encode()
        for row in rows
        for value in (row.values() if isinstance(row, Mapping) else row)
    ]


def _execute(make_cursor: Callable[[], Any], sql: str, parameters: Parameters) -> Any:
    with closing(make_cursor()) as cursor:
        cursor.execute(sql, parameters)
        return cursor.fetchall() if cursor.description else []


def _needs_begin(db: Any) -> bool:
    """Whether a push must execute BEGIN itself on this sqlite3 connection.

    Without autocommit, sqlite3 begins a transaction before an INSERT, but not before the SAVEPOINT
    that a push uses. Releasing that savepoint would then commit the push.
    """
    commits_at_once = db.isolation_level is None or getattr(db, "autocommit", None) is True
    return not commits_at_once and not db.in_transaction


def _execute_sqlite(db: Any, sql: str, parameters: Parameters) -> Any:
    with closing(db.cursor()) as cursor:
        cursor.row_factory = None
        if _needs_begin(db):
            cursor.execute("BEGIN IMMEDIATE")
        return cursor.execute(sql, parameters).fetchall()


def _execute_django(wrapper: Any, sql: str, parameters: Parameters) -> Any:
    wrapper.ensure_connection()
    if wrapper.vendor == "sqlite" and _needs_begin(wrapper.connection):
        _execute(wrapper.cursor, "BEGIN IMMEDIATE", ())
    return _execute(wrapper.cursor, sql, parameters)


async def _execute_asyncpg(connection: Any, sql: str, parameters: Parameters) -> Any:
    return [tuple(row) for row in await connection.fetch(sql, *parameters)]


async def _execute_async_psycopg(connection: Any, sql: str, parameters: Parameters) -> Any:
    async with connection.cursor(row_factory=sys.modules["psycopg.rows"].tuple_row) as cursor:
        await cursor.execute(sql, parameters)
        return await cursor.fetchall() if cursor.description else []


def _execute_sqlalchemy(target: Any, sql: str, parameters: Parameters) -> Any:
    connection = target.connection() if _is(target, "sqlalchemy.orm", "Session") else target
    is_sqlite = connection.dialect.name == "sqlite"
    if is_sqlite and _needs_begin(connection.connection.driver_connection):
        connection.exec_driver_sql("BEGIN IMMEDIATE")
    result = connection.exec_driver_sql(sql, parameters)
    return [tuple(row) for row in result] if result.returns_rows else []
