# SPDX-License-Identifier: MIT
"""Finds out whether the transaction of a push was rolled back.

A connection is often closed before the test asserts, and an async one cannot be queried from a
synchronous assertion. So the method depends on the client: _StatementObserver follows the
statements of sqlite3, asyncpg and SQLAlchemy, and _DatabasePoller asks the server for the others.
"""
from __future__ import annotations

import re
import sys
import weakref
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, closing, suppress
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import patch

from .._database.connections import (
    _execute,
    _in_transaction,
    _is as is_instance_of,
    _is_django,
    client_of,
    values_of,
)

# Captures the verb of a transaction control statement, and the savepoint's name if it has one.
_CONTROL = re.compile(
    r"\s*(commit|end|savepoint|release|rollback)\b(?:\s+(?:transaction|work|to|savepoint)\b)*"
    r"[\s\"'`]*(\w*)"
)
# The statements that each event stands for. SQLAlchemy always ends the innermost savepoint, so the
# one name "a" serves for all.
_SQLALCHEMY_EVENTS = {
    "commit": ["COMMIT"],
    "rollback": ["ROLLBACK"],
    "savepoint": ["SAVEPOINT a"],
    "release_savepoint": ["RELEASE a"],
    "rollback_savepoint": ["ROLLBACK TO a", "RELEASE a"],
}

_CREATE = "CREATE TEMPORARY TABLE IF NOT EXISTS jobqueue_test_pushes (id INTEGER)"
_INSERT = "INSERT INTO jobqueue_test_pushes VALUES (%s)"
# This returns the id of the current subtransaction (savepoint), which PostgreSQL shows only as the
# xmin of a row written in it. xmin lacks the upper 32 bits, which are taken from txid_current().
_INSERT_POSTGRESQL = _INSERT + " RETURNING (txid_current() >> 32 << 32) + xmin::text::bigint"


class RollbackDetector:
    """Observes connections until `at_exit` is closed."""

    def __init__(self, at_exit: ExitStack) -> None:
        self._rolled_back: list[int] = []
        self._observer = _StatementObserver(self._rolled_back, at_exit)
        self._poller = _DatabasePoller(self._rolled_back, at_exit)

    def take_rolled_back(self) -> list[int]:
        """Returns the labels that were rolled back since the last call, the latest first."""
        self._observer.poll()
        self._poller.poll()
        labels = self._rolled_back[:]
        del self._rolled_back[: len(labels)]
        return sorted(labels, reverse=True)

    def watch(self, db: Any, label: int) -> Awaitable[None] | None:
        """Ties the label to the current transaction or savepoint. Await the result, if any."""
        if not client_of(db).in_transaction():
            return None

        # Sessions and other wrappers are unwrapped, one layer per call.
        if is_instance_of(db, "sqlalchemy.orm", "scoped_session"):
            return self.watch(db(), label)
        if is_instance_of(db, "sqlalchemy.ext.asyncio", "async_scoped_session"):
            return self.watch(db(), label)
        if is_instance_of(db, "sqlalchemy.ext.asyncio", "AsyncSession", "AsyncConnection"):
            return db.run_sync(self.watch, label)  # type: ignore[no-any-return]
        if is_instance_of(db, "sqlalchemy.orm", "Session"):
            return self.watch(db.connection(), label)
        if _is_django(db):
            db.ensure_connection()
            return self.watch(db.connection, label)
        return self._watch_connection(db, label)

    def _watch_connection(self, db: Any, label: int) -> Awaitable[None] | None:
        if is_instance_of(db, "psycopg", "AsyncConnection"):
            return self._poller.watch_async_psycopg(db, label)
        if is_instance_of(db, "sqlalchemy.engine", "Connection"):
            self._observer.watch_sqlalchemy(db, label)
        elif is_instance_of(db, "asyncpg", "Connection"):
            self._observer.watch_asyncpg(db, label)
        elif client_of(db).driver == "sqlite":
            self._observer.watch_sqlite(db, label)
        elif client_of(db).driver == "mysql":
            self._poller.watch_mysql(db, label)
        else:
            self._poller.watch_psycopg(db, label)
        return None


# ---- observing statements ----------------------------------------------------------------------


class _Savepoint(NamedTuple):
    name: str
    labels_before: int  # how many pushes of the transaction precede it


class _Transaction:
    """Follows the commits, rollbacks and savepoints of a connection, from its first push."""

    def __init__(self, rolled_back: list[int]) -> None:
        self.labels: list[int] = []  # of the uncommitted pushes, oldest first
        self.last_was_release = False  # the last statement was RELEASE; see _poll_sqlite()
        self._savepoints: list[_Savepoint] = []
        self._rolled_back = rolled_back  # the detector's list, to which this object appends

    def observe(self, sql: str) -> None:
        match = _CONTROL.match(sql.lower())
        verb, name = match.groups() if match else ("", "")
        self.last_was_release = verb == "release"

        if verb == "savepoint":
            self._savepoints.append(_Savepoint(name, labels_before=len(self.labels)))
        elif verb == "release":
            self._release(self._find_savepoint(name))
        elif verb == "rollback":
            self._roll_back_to(self._find_savepoint(name))
        elif verb in ("commit", "end"):
            self.labels.clear()
            self._savepoints.clear()

    def _find_savepoint(self, name: str) -> int | None:
        """Returns the index of the newest savepoint with this name.

        Returns None for an empty name, and for a savepoint from before the first push. In both
        cases, the statement affects all known pushes and savepoints.
        """
        indexes = [index for index, each in enumerate(self._savepoints) if each.name == name]
        return max(indexes, default=None)

    def _release(self, savepoint_index: int | None) -> None:
        if savepoint_index is None:
            self._savepoints.clear()
        else:
            del self._savepoints[savepoint_index:]

    def _roll_back_to(self, savepoint_index: int | None) -> None:
        if savepoint_index is None:
            kept = 0
            self._savepoints.clear()
        else:
            kept = self._savepoints[savepoint_index].labels_before
            del self._savepoints[savepoint_index + 1 :]
        self._rolled_back += self.labels[kept:]
        del self.labels[kept:]


class _StatementObserver:
    """Appends labels to `rolled_back` by observing statements, until `at_exit` is closed.

    This sequence reports only the label 2: push 1, SAVEPOINT a, push 2, ROLLBACK TO a, COMMIT.
    """

    def __init__(self, rolled_back: list[int], at_exit: ExitStack) -> None:
        self._rolled_back = rolled_back
        self._at_exit = at_exit
        # By connection: sqlite3's itself, a weak reference to SQLAlchemy's, asyncpg's server pid.
        self._transactions: dict[Any, _Transaction] = {}
        self._sqlite_connections: list[Any] = []

    def poll(self) -> None:
        for db in self._sqlite_connections:
            _poll_sqlite(db, self._transactions[db])

    def watch_sqlalchemy(self, db: Any, label: int) -> None:
        client_of(db).execute("SELECT 1", ())  # begins a transaction, as a push would
        if not _in_transaction(db.connection.driver_connection):
            return

        key = weakref.ref(db)
        if key not in self._transactions:
            transaction = self._transactions[key] = _Transaction(self._rolled_back)

            def observe(statements: list[str], *args: Any, **kwargs: Any) -> None:
                for sql in statements:
                    transaction.observe(sql)

            for event, statements in _SQLALCHEMY_EVENTS.items():
                sys.modules["sqlalchemy.event"].listen(db, event, partial(observe, statements))
            # A connection that is garbage collected loses its open transaction.
            weakref.finalize(db, transaction.observe, "rollback")
        self._transactions[key].labels.append(label)

    def watch_sqlite(self, db: Any, label: int) -> None:
        if db not in self._transactions:
            transaction = self._transactions[db] = _Transaction(self._rolled_back)

            def trace(sql: str) -> None:
                _poll_sqlite(db, transaction)
                transaction.observe(sql)

            db.set_trace_callback(trace)
            self._sqlite_connections.append(db)
        client_of(db).execute("SELECT 1", ())  # begins a transaction, as a push would
        self._transactions[db].labels.append(label)

    def watch_asyncpg(self, db: Any, label: int) -> None:
        """Wraps execute(). asyncpg calls query loggers late, possibly after the test asserts."""
        pid = db.get_server_pid()
        if pid not in self._transactions:
            transaction = self._transactions[pid] = _Transaction(self._rolled_back)
            cls = sys.modules["asyncpg"].Connection
            execute = cls.execute

            async def observed(connection: Any, query: str, *args: Any, **kwargs: Any) -> Any:
                status = await execute(connection, query, *args, **kwargs)
                if connection.get_server_pid() == pid:
                    transaction.observe(query)
                return status

            self._at_exit.enter_context(patch.object(cls, "execute", observed))
        self._transactions[pid].labels.append(label)


def _poll_sqlite(db: Any, transaction: _Transaction) -> None:
    """Notices a transaction that has ended without a COMMIT or ROLLBACK statement.

    Releasing the outermost savepoint commits if there was no BEGIN. Any other end, such
    as closing the connection, is a rollback.
    """
    with suppress(sys.modules["sqlite3"].ProgrammingError):  # it is closed
        if db.in_transaction:
            return
    transaction.observe("commit" if transaction.last_was_release else "rollback")


# ---- querying the server -----------------------------------------------------------------------


class _DatabasePoller:
    """Appends labels to `rolled_back` by querying the server, until `at_exit` is closed.

    Each label is inserted into a temporary table. On PostgreSQL, that returns the transaction's
    id, whose status another connection can query. On MySQL, the row disappears with a rollback.
    """

    def __init__(self, rolled_back: list[int], at_exit: ExitStack) -> None:
        self._rolled_back = rolled_back
        self._at_exit = at_exit
        self._polls: list[Callable[[], None]] = []  # each adds new rollbacks to _rolled_back
        self._psycopg_labels: dict[str, dict[int, list[int]]] = {}  # by DSN and transaction id
        self._mysql_labels: dict[Any, set[int]] = {}  # by connection

    def poll(self) -> None:
        for poll in self._polls:
            poll()

    def watch_psycopg(self, db: Any, label: int) -> None:
        execute = client_of(db).execute
        execute(_CREATE, ())
        self._watch_transaction_id(db, label, execute(_INSERT_POSTGRESQL, (label,)))

    async def watch_async_psycopg(self, db: Any, label: int) -> None:
        execute = client_of(db).execute
        await execute(_CREATE, ())
        self._watch_transaction_id(db, label, await execute(_INSERT_POSTGRESQL, (label,)))

    def _watch_transaction_id(self, db: Any, label: int, rows: Any) -> None:
        """Polls the status of the transaction whose id is in `rows`, on a separate connection."""
        is_psycopg2 = is_instance_of(db, "psycopg2.extensions", "connection")
        module = sys.modules["psycopg2" if is_psycopg2 else "psycopg"]
        dsn = db.dsn if is_psycopg2 else db.info.dsn
        if dsn not in self._psycopg_labels:
            labels_by_id = self._psycopg_labels.setdefault(dsn, {})
            connect = partial(module.connect, dsn, password=db.info.password)
            self._polls.append(partial(self._poll_postgresql, connect, labels_by_id))
        transaction_id = int(values_of(rows)[0] or 0)
        self._psycopg_labels[dsn].setdefault(transaction_id, []).append(label)

    def _poll_postgresql(
        self, connect: Callable[[], Any], labels_by_id: dict[int, list[int]]
    ) -> None:
        if not labels_by_id:
            return
        # An idle connection would prevent the test from dropping its database.
        with closing(connect()) as own:
            sql = "SELECT id, txid_status(id) FROM unnest(%s::bigint[]) id"
            for id, status in _execute(own.cursor, sql, (list(labels_by_id),)):
                if status == "aborted":
                    self._rolled_back += labels_by_id[id]
                if status != "in progress":
                    del labels_by_id[id]

    def watch_mysql(self, db: Any, label: int) -> None:
        execute = client_of(db).execute
        if db not in self._mysql_labels:
            labels = self._mysql_labels.setdefault(db, set())

            def poll() -> None:
                if labels and db.open:
                    rows = execute("SELECT id FROM jobqueue_test_pushes", ())
                    self._rolled_back += labels - {int(id or 0) for id in values_of(rows)}
                    labels.difference_update(self._rolled_back)

            def poll_and_close(close: Callable[[], None]) -> None:
                """Replaces db.close() to poll a last time, before the temporary table is lost."""
                if db.open:
                    db.rollback()
                    poll()
                labels.clear()
                close()

            self._at_exit.callback(setattr, db, "close", db.close)
            db.close = partial(poll_and_close, db.close)
            self._polls.append(poll)
        execute(_CREATE, ())
        execute(_INSERT, (label,))
        self._mysql_labels[db].add(label)
