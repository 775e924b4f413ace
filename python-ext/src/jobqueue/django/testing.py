# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import, no-any-return", allow-untyped-calls
"""Helpers for the tests of a Django project.

job_tester() collects enqueued tasks in memory, where a test can inspect and run them. Tests that
use the real store can clean up with EmptyStoreMixin.
"""
from __future__ import annotations

import asyncio
import inspect
import threading
from collections.abc import Awaitable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from typing import Any
from unittest.mock import patch

from asgiref.sync import async_to_sync, sync_to_async
from django.conf import settings
from django.core.signals import setting_changed
from django.db import connections, transaction

from .._core import Job
from .._util.callbacks import await_result
from .._worker.runner import Runner
from ..records import JobInfo
from ..testing import JobTester
from ..worker import Worker
from ._api import normalize_json, tasks
from .backend import Backend

__all__ = ["EmptyStoreMixin", "job_tester"]

_SQLITE_TABLES = "SELECT name FROM sqlite_master WHERE type = 'table' AND name GLOB 'jobqueue_*'"
_POSTGRESQL_TABLES = (
    "SELECT format('jobqueue.%I', tablename) FROM pg_tables "
    "WHERE schemaname = 'jobqueue' AND starts_with(tablename, 'jobqueue_')"
)
_MYSQL_PRIMARY_KEYS = (
    "SELECT table_name, GROUP_CONCAT(column_name) FROM information_schema.statistics "
    "WHERE table_schema = DATABASE() AND table_name REGEXP '^jobqueue_' AND index_name = 'PRIMARY' "
    "GROUP BY table_name"
)


@contextmanager
def job_tester() -> Iterator[JobTester]:
    """Provides a JobTester with the project's tasks, like the pytest fixture of the same name.

    Inside the block, all backends in TASKS enqueue to one store in memory. In a TestCase, call
    self.enterContext(job_tester()).
    """
    with _memory_worker() as worker, _DjangoJobTester(worker) as tester:
        yield tester


class _DjangoJobTester(JobTester):
    """A JobTester whose tasks see the rows that the test has created.

    A TestCase never commits, and Django has separate connections for each thread. Tasks must
    therefore query the database from the main thread, which has the test's transaction.
    """

    def __enter__(self) -> JobTester:
        runner = _AsgirefRunner(self.worker._core)
        self._at_exit.enter_context(patch.object(self.worker, "_runner", runner))
        return super().__enter__()

    # The next two methods run jobs for an async test: on request, and after a push under
    # run_immediately(). Django's TestCase runs such a test outside the main thread, and
    # sync_to_async() leads back to it. Under pytest-asyncio, the test is in the main thread.

    async def arun_pending(self, *, raise_errors: bool = True) -> int:
        if threading.current_thread() is threading.main_thread():
            return await super().arun_pending(raise_errors=raise_errors)
        return await sync_to_async(self.run_pending)(raise_errors=raise_errors)

    async def _arun(self, raise_errors: bool) -> int:
        if threading.current_thread() is threading.main_thread():
            return await super()._arun(raise_errors)
        return await sync_to_async(self._run)(raise_errors)

    def run_immediately(self) -> None:
        """Runs each job when it is pushed or, inside atomic(), when that block has ended.

        A TestCase never commits, and Django has no hook for the end of a block. Atomic.__exit__ is
        therefore wrapped.
        """
        super().run_immediately()
        exit_atomic = transaction.Atomic.__exit__

        def exit_and_run_jobs(*args: Any) -> Any:
            # The queue holds back the jobs that were pushed inside atomic().
            held_pushes = getattr(self.queue, "_awaiting_test_commit", None)
            if held_pushes:
                # Leaving the block is what pushes those jobs, so it is treated like a push.
                return self._push_and_run(exit_atomic, *args)
            return exit_atomic(*args)

        self._at_exit.enter_context(patch.object(transaction.Atomic, "__exit__", exit_and_run_jobs))


class _AsgirefRunner(Runner):
    """Awaits with async_to_sync(), so that the ORM's async methods run in the calling thread."""

    def wait(self, value: Awaitable[Any]) -> tuple[bool, Any]:
        async def run() -> Any:
            task = asyncio.current_task()
            assert task is not None  # async_to_sync() runs this in a task
            self._core.set_cancel_callback(partial(self._cancel, task))
            try:
                return await await_result(value)
            finally:
                self._core.set_cancel_callback(None)

        return self._core.call(async_to_sync(run), ())

    def allow_reuse(self, job: Job) -> None:
        job._set_cooperative()


def _memory_task_settings() -> dict[str, Any]:
    """Returns a copy of TASKS in which every backend is jobqueue's, with the store in memory."""
    default_options = tasks.default_task_backend.options
    shared_options = {
        "DSN": "memory:",
        # All backends treat transactions as the default backend does.
        "DATABASE": default_options.get("DATABASE"),
        "ENQUEUE": default_options.get("ENQUEUE"),
    }
    entries: dict[str, Any] = {}
    for alias, entry in settings.TASKS.items():
        backend = tasks.task_backends[alias]
        if not isinstance(backend, Backend):  # such as Django's ImmediateBackend
            entry = {"BACKEND": "jobqueue.django.Backend", "QUEUES": sorted(backend.queues)}
        entries[alias] = {**entry, "OPTIONS": {**entry.get("OPTIONS", {}), **shared_options}}
    return entries


@contextmanager
def _memory_worker() -> Iterator[Worker]:
    """Points every backend in TASKS to one store in memory, and yields a worker for it."""
    if not hasattr(settings, "TASKS"):  # the package django-tasks does not add its default there
        settings.TASKS = dict(tasks.task_backends.settings)
    entries = _memory_task_settings()

    def reload_backends(enter: bool) -> None:
        setting_changed.send(Backend, setting="TASKS", value=settings.TASKS, enter=enter)

    # TASKS is patched in place. Uses of override_settings() must end in the reverse order of their
    # start, which is not certain if the test also has pytest-django's fixture `settings`.
    with ExitStack() as stack:
        stack.callback(reload_backends, enter=False)
        stack.enter_context(patch.dict(settings.TASKS, entries))
        reload_backends(enter=True)
        tasks.default_task_backend.queue.close()  # deletes what earlier tests have left in memory
        yield tasks.default_task_backend.create_worker()


def _calls_with(task: Any, jobs: list[JobInfo], arguments: dict[str, Any]) -> list[JobInfo]:
    """Returns the jobs that have these arguments, whether passed by name or by position."""
    parameters = list(inspect.signature(task.func).parameters.values())
    signature = inspect.Signature(parameters[1:] if task.takes_context else parameters)
    signature.bind_partial(**arguments)  # raises TypeError for a misspelled name
    expected = normalize_json(arguments)

    def matches(payload: dict[str, Any]) -> bool:
        call = signature.bind_partial(*payload.get("args", ()))
        call.apply_defaults()
        actual = {**call.arguments, **payload.get("kwargs", {})}
        return bool(expected.items() <= actual.items())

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
    # Use a second connection, because TestCase would roll back a deletion on the test's connection.
    with closing(connection.copy()) as own, own.cursor() as cursor:
        if own.vendor == "mysql":
            _delete_committed_rows(cursor)
        else:
            cursor.execute(_SQLITE_TABLES if own.vendor == "sqlite" else _POSTGRESQL_TABLES)
            for (table,) in cursor.fetchall():
                cursor.execute(f"DELETE FROM {table}")
        own.commit()


def _delete_committed_rows(cursor: Any) -> None:
    """Selects the visible rows, and deletes each by its primary key.

    On MySQL, deleting a whole table's rows would wait for the locks on the uncommitted ones that
    the test has inserted.
    """
    cursor.execute(_MYSQL_PRIMARY_KEYS)
    for table, key in cursor.fetchall():
        columns = [f"`{column}`" for column in key.split(",")]
        cursor.execute(f"SELECT {', '.join(columns)} FROM {table}")
        condition = " AND ".join(f"{column} = %s" for column in columns)
        cursor.executemany(f"DELETE FROM {table} WHERE {condition}", cursor.fetchall())
