# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Helpers for the tests of a Django project."""
from __future__ import annotations

import inspect
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Any
from unittest.mock import patch

from django.conf import settings
from django.core.signals import setting_changed
from django.db import connections

from ..records import JobInfo
from ..testing import JobTester
from ..worker import Worker
from ._api import normalize_json, tasks
from .backend import Backend

_SQLITE_TABLES = "SELECT name FROM sqlite_master WHERE type = 'table' AND name GLOB 'jobqueue_*'"
_POSTGRESQL_TABLES = (
    "SELECT format('jobqueue.%I', tablename) FROM pg_tables "
    "WHERE schemaname = 'jobqueue' AND starts_with(tablename, 'jobqueue_')"
)


@contextmanager
def job_tester() -> Iterator[JobTester]:
    """Provides a JobTester with the project's tasks, like the pytest fixture of the same name.

    Inside the block, all backends in TASKS enqueue to one store in memory. In a TestCase, call
    self.enterContext(job_tester()).
    """
    with _memory_worker() as worker, JobTester(worker) as tester:
        yield tester


@contextmanager
def _memory_worker() -> Iterator[Worker]:
    default = tasks.default_task_backend.options
    shared = {"DSN": "memory:", **{key: default.get(key) for key in ("DATABASE", "ENQUEUE")}}
    entries = {}
    for alias, entry in settings.TASKS.items():
        if not isinstance(backend := tasks.task_backends[alias], Backend):
            entry = {"BACKEND": "jobqueue.django.Backend", "QUEUES": sorted(backend.queues)}
        entries[alias] = {**entry, "OPTIONS": {**entry.get("OPTIONS", {}), **shared}}

    def reload_backends(enter: bool) -> None:
        setting_changed.send(Backend, setting="TASKS", value=settings.TASKS, enter=enter)

    # override_settings() must end in reverse order, which pytest-django's `settings` would violate.
    with ExitStack() as stack:
        stack.callback(reload_backends, enter=False)
        stack.enter_context(patch.dict(settings.TASKS, entries))
        reload_backends(enter=True)
        tasks.default_task_backend.queue.close()  # deletes what earlier tests have left in memory
        yield tasks.default_task_backend.create_worker()


def _calls_with(task: Any, jobs: list[JobInfo], arguments: dict[str, Any]) -> list[JobInfo]:
    """Selects the task's jobs by parameter name, however the arguments were passed."""
    parameters = list(inspect.signature(task.func).parameters.values())[task.takes_context :]
    signature = inspect.Signature(parameters)
    signature.bind_partial(**arguments)  # raises TypeError for a misspelled name
    expected = normalize_json(arguments)

    def matches(payload: dict[str, Any]) -> bool:
        call = signature.bind_partial(*payload.get("args", ()))
        call.apply_defaults()
        return bool(expected.items() <= {**call.arguments, **payload.get("kwargs", {})}.items())

    return [job for job in jobs if matches(job.payload or {})]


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
    for backend in tasks.task_backends.all():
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
