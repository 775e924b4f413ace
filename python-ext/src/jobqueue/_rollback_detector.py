# SPDX-License-Identifier: MIT
"""Finds out whether the transaction of a push was rolled back.

A connection is often closed before the test asserts, and an async one cannot be queried from a
synchronous assertion. So the method depends on the database client: StatementObserver follows the
statements of sqlite3, asyncpg and SQLAlchemy, and DatabasePoller queries the server for the others.
"""
from __future__ import annotations

from collections.abc import Awaitable
from contextlib import ExitStack
from typing import Any

from ._connections import _is as is_instance_of, _is_django, client_of
from ._rollback_observer import StatementObserver
from ._rollback_poller import DatabasePoller


class RollbackDetector:
    """Observes connections until `at_exit` is closed."""

    def __init__(self, at_exit: ExitStack) -> None:
        self._rolled_back: list[int] = []
        self._observer = StatementObserver(self._rolled_back, at_exit)
        self._poller = DatabasePoller(self._rolled_back, at_exit)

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
