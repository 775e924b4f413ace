# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Empties the store after each of Django's database tests, which reset only the models' tables."""
from __future__ import annotations

import sys
from contextlib import closing
from typing import Any

from django.db import connections

from ..queue import Queue

_SQLITE_TABLES = "SELECT name FROM sqlite_master WHERE type = 'table' AND name GLOB 'jobqueue_*'"
_POSTGRESQL_TABLES = (
    "SELECT format('jobqueue.%I', tablename) FROM pg_tables WHERE schemaname = 'jobqueue'"
)

_used: dict[Queue, str] = {}  # since the last test, with the alias of their database


def empty_after_test(queue: Queue, database: str) -> None:
    """Registers a store that is in memory, or in the database with this alias."""
    if (module := sys.modules.get("django.test.testcases")) is None:
        return
    _used[queue] = database
    case = module.TransactionTestCase  # also the base of TestCase and of pytest-django's fixtures
    if not hasattr(case, "_teardown_without_jobqueue"):
        case._teardown_without_jobqueue, case._post_teardown = case._post_teardown, _post_teardown


def _post_teardown(test: Any) -> None:
    try:
        test._teardown_without_jobqueue()
    finally:
        while _used:
            queue, database = _used.popitem()
            queue.close()  # empties a memory store; an open connection would block DROP DATABASE
            if queue.driver != "memory" and database in test._databases_names(False):
                _delete_rows(connections[database])


def _delete_rows(connection: Any) -> None:
    if connection.vendor == "sqlite" and connection.in_atomic_block:
        return  # TestCase holds the write lock, and rolls everything back
    # TestCase would roll back a deletion on its own connection.
    with closing(connection.copy()) as own, own.cursor() as cursor:
        cursor.execute(_SQLITE_TABLES if own.vendor == "sqlite" else _POSTGRESQL_TABLES)
        for (table,) in cursor.fetchall():
            cursor.execute(f"DELETE FROM {table}")
        own.commit()
