# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Empties the store after a test. Django's test cases reset only the tables of the models."""
from __future__ import annotations

from contextlib import closing
from typing import Any

from django.db import connections
from django.tasks import task_backends

from .backend import Backend

_SQLITE_TABLES = "SELECT name FROM sqlite_master WHERE type = 'table' AND name GLOB 'jobqueue_*'"
_POSTGRESQL_TABLES = (
    "SELECT format('jobqueue.%I', tablename) FROM pg_tables "
    "WHERE schemaname = 'jobqueue' AND starts_with(tablename, 'jobqueue_')"
)


class EmptyStoreMixin:
    """Calls empty_stores() after each test. List it before TestCase or TransactionTestCase.

    In pytest, the fixture `empty_job_stores` does the same.
    """

    def run(self: Any, result: Any = None) -> Any:
        self.addCleanup(empty_stores)
        return super().run(result)  # type: ignore[misc]


def empty_stores() -> None:
    """Deletes everything in the stores that are in memory or in a database of DATABASES.

    Call it only in tests. It leaves alone any other store that a backend's DSN names.
    """
    for backend in task_backends.all():
        if isinstance(backend, Backend):
            queue = backend.queue
            queue.close()  # empties a memory store; an open connection would block DROP DATABASE
            if queue.driver != "memory" and not backend.options.get("DSN"):
                _delete_rows(connections[backend.database])


def _delete_rows(connection: Any) -> None:
    if connection.vendor == "sqlite" and connection.in_atomic_block:
        return  # TestCase holds the write lock, and rolls everything back
    # TestCase would roll back a deletion on its own connection.
    with closing(connection.copy()) as own, own.cursor() as cursor:
        cursor.execute(_SQLITE_TABLES if own.vendor == "sqlite" else _POSTGRESQL_TABLES)
        for (table,) in cursor.fetchall():
            cursor.execute(f"DELETE FROM {table}")
        own.commit()
