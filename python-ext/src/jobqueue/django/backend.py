# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""The backend for django.tasks: it enqueues tasks as jobs and reads their results.

A native task is one declared with @jobqueue.task instead of Django's @task.
"""
from __future__ import annotations

import time
import uuid
from collections.abc import Callable
from typing import Any, NamedTuple

from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import request_finished
from django.db import DEFAULT_DB_ALIAS, connections

from .._core import drivers
from ..queue import Queue
from ..worker import Worker
from ._api import BaseTaskBackend, packages, tasks
from ._discovery import declare, declared, discover
from ._dsn import dsn_of, is_database_of, store_dsn_of, tenant_of
from ._memory_queue import MemoryQueue
from ._results import (
    ENQUEUED_MS,
    add_sensitive_strings,
    message_of,
    new_result,
    result_of_info,
    start_of_run,
    time_of_ms,
    update,
)
from ._schedules import ProjectQueue
from ._settings import checked_entry, setting
from ._task_options import TaskOptions, has_options
from ._transactions import TransactionAwareQueue
from ._unique_results import follow_duplicate_on_commit
from ._worker import DjangoWorker


class _QueueKey(NamedTuple):
    dsn: str
    database: str
    mode: str  # ENQUEUE
    is_derived: bool  # the DSN comes from DATABASES


# Django creates a backend per thread and per async context, but a process needs one Queue.
_queues: dict[_QueueKey, Queue] = {}


def _close_derived_connections(**kwargs: Any) -> None:
    """Disconnects from each server in DATABASES to which Django keeps no connection itself."""
    for key, queue in _queues.copy().items():
        if not key.is_derived or queue.driver in ("memory", "sqlite"):
            continue
        own = connections[key.database]
        if own.connection is None and not own.settings_dict["OPTIONS"].get("pool"):
            queue._close_if_idle()  # otherwise the request that is using it will close it


# Runs after the receiver of django.db, which applies CONN_MAX_AGE.
request_finished.connect(_close_derived_connections)


class Backend(BaseTaskBackend):
    """Stores Django tasks as jobs. Safe to use from any thread and after a fork.

    The keys of OPTIONS in the TASKS setting:

    - DSN: the connection string of the store. By default, jobs are stored in DATABASE.
    - DATABASE: the alias of the database whose transactions enqueue() follows ("default").
    - ENQUEUE: "in_transaction" writes jobs through Django's connection (the default if the store is
      in DATABASE), "on_commit" pushes them after the commit (the default otherwise), and
      "immediately" ignores transactions.
    - WORKER: worker options, such as {"processes": 4}.
    - POOLS: worker options and "queues" by pool name. `manage.py jobqueue work` starts them all.
    - LIMITS: a list of the arguments of Queue.limit(), which workers keep stored.
    - TASK_OPTIONS: options by task name, such as {"shop.tasks.charge": {"tries": 1}}. They override
      those of the decorator. A native task accepts only handler options here.
    - IMPORTS: modules with tasks, in addition to each application's `tasks` module.

    An unknown key or a value of the wrong type raises ImproperlyConfigured.
    """

    supports_async_task = True
    supports_defer = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any], *args: Any, **kwargs: Any) -> None:
        params = checked_entry(alias, params)
        super().__init__(alias, params, *args, **kwargs)
        self.queue_order: list[str] = list(params.get("QUEUES", [tasks.DEFAULT_TASK_QUEUE_NAME]))
        self.database: str = self.options.get("DATABASE", DEFAULT_DB_ALIAS)
        self._configured_mode: str | None = self.options.get("ENQUEUE")

    @property
    def queue(self) -> Queue:
        """The Queue that holds this backend's jobs. It connects on first use.

        Its pushes, flows and signals follow transactions as ENQUEUE specifies. Its other methods
        take effect at once.
        """
        dsn = self.options.get("DSN") or store_dsn_of(connections[self.database])
        mode = self._configured_mode or self._default_mode()
        key = _QueueKey(dsn, self.database, mode, is_derived=not self.options.get("DSN"))
        queue = _queues.get(key)
        if queue is None:
            queue = _queues.setdefault(key, self._create_queue(key))
        return queue

    def _create_queue(self, key: _QueueKey) -> Queue:
        plain = ProjectQueue(key.dsn)  # does not connect
        if key.mode == "immediately":
            return plain
        if plain.driver == "memory":
            return MemoryQueue(key.dsn, key.database)
        return TransactionAwareQueue(
            key.dsn,
            key.database,
            joins_transaction=key.mode == "in_transaction",
            is_derived=key.is_derived,
        )

    def _default_mode(self) -> str:
        """Returns the default of ENQUEUE, which depends on whether the store is in DATABASE.

        It is not cached, because a test runner or a tenant can switch to another database.
        """
        connection = connections[self.database]
        if dsn := self.options.get("DSN"):
            is_shared = is_database_of(Queue(dsn), connection)
        else:
            # The two differ while the connection is switched to a tenant's database.
            is_shared = store_dsn_of(connection) == dsn_of(connection)
        return "in_transaction" if is_shared else "on_commit"

    @property
    def in_transaction(self) -> bool:
        """Whether jobs are written through Django's connection. A memory store has no SQL."""
        mode = self._configured_mode or self._default_mode()
        return mode == "in_transaction" and self.queue.driver != "memory"

    @property
    def shares_sqlite_file(self) -> bool:
        """Whether the workers write to the SQLite file of DATABASE."""
        is_sqlite = connections[self.database].vendor == "sqlite"
        return is_sqlite and (not self.options.get("DSN") or self.in_transaction)

    def create_worker(self) -> Worker:
        """Returns a worker with the project's tasks. Override it to add middleware or listeners."""
        return DjangoWorker(self)

    def validate_task(self, task: Any, *args: Any, **kwargs: Any) -> None:
        """Raises InvalidTask, or records the task for the worker. Django calls this for @task."""
        super().validate_task(task, *args, **kwargs)
        # Only version 0.9 of django-tasks has this option. None leaves the choice to the backend.
        task_waits = getattr(task, "enqueue_on_commit", None)
        backend_waits = self._configured_mode != "immediately"
        if isinstance(task_waits, bool) and task_waits != backend_waits:
            raise ImproperlyConfigured(f"{task.module_path}: enqueue_on_commit contradicts ENQUEUE")
        declare(task)

    def enqueue(self, task: Any, args: Any, kwargs: Any, *extra: Any, **named: Any) -> Any:
        """Stores the task as ENQUEUE specifies, and returns its TaskResult.

        If the task has the option `unique` and a job with the same key is waiting, the result gets
        the id of that job. Inside atomic(), it does so at the commit.

        Raises TypeError for arguments that are not JSON, and otherwise the errors of push().
        """
        self.validate_task(task)
        result = new_result(task, str(uuid.uuid4()), args, kwargs, self.alias)

        # A push does not return the store's timestamp. This one is saved with the job, so that
        # get_result() reports the same enqueued_at as the result that is returned here.
        enqueued_ms = time.time_ns() // 1_000_000

        def on_stored(id: str) -> None:
            update(result, id=id, enqueued_at=time_of_ms(enqueued_ms))
            for package in packages:
                package.signals.task_enqueued.send(type(self), task_result=result)

        name, payload, options = self._message_of(result)
        options |= {"id": result.id, "track": True, "context": {ENQUEUED_MS: str(enqueued_ms)}}
        self._push(name, payload, options, on_stored)
        if "unique" in options and self.in_transaction:
            follow_duplicate_on_commit(self.queue, self.database, result, (name, payload, options))
        return result

    def message(self, task: Any, /, *args: Any, **kwargs: Any) -> tuple[str, Any, dict[str, Any]]:
        """Describes a call of a Django task, for use in a flow or a schedule. Stores nothing.

        Returns (name, payload, options). Raises TypeError for arguments that are not JSON.
        """
        self.validate_task(task)
        return self._message_of(new_result(task, "", args, kwargs, self.alias))

    def _message_of(self, result: Any) -> tuple[str, Any, dict[str, Any]]:
        """Returns the job's name, payload and options, with those of @task and TASK_OPTIONS."""
        name, payload, options = message_of(result)
        overrides = self.options.get("TASK_OPTIONS", {}).get(name, {})
        if overrides or has_options(result.task):
            declared_options = TaskOptions(result.task, overrides)
            options = declared_options.for_call(result.args, result.kwargs, options)
        if options.get("sensitive"):
            add_sensitive_strings(result, payload, options["sensitive"])
        if "unique" in options and (tenant := tenant_of(connections[self.database])):
            # A key such as "invoice:7" means a different row in each tenant's database.
            options["unique"] += f"@{tenant}"
        return name, payload, options

    def push(self, name: str, payload: Any = None, options: dict[str, Any] | None = None) -> None:
        """Pushes any job as ENQUEUE specifies: push(*native_task.message(invoice=7)).

        Raises the errors of Queue.push(). With "in_transaction", a database failure raises Django's
        DatabaseError. With "on_commit", a transaction's first push raises StoreError if the store
        is unavailable, and later errors of the store are raised when the transaction ends. A
        transaction without autocommit then raises TransactionManagementError.
        """
        self._push(name, payload, options or {}, lambda id: None)

    def _push(
        self, name: str, payload: Any, options: dict[str, Any], on_stored: Callable[[str], None]
    ) -> None:
        """Pushes a job, and calls on_stored(id) when it is written, possibly after the commit."""
        if isinstance(queue := self.queue, TransactionAwareQueue):
            queue.push(name, payload, **options, _stored=on_stored)
        else:
            on_stored(queue.push(name, payload, **options))

    def get_result(self, result_id: str, *args: Any, **kwargs: Any) -> Any:
        """Returns the TaskResult of a committed job, or raises TaskResultDoesNotExist."""
        queue = self.queue
        try:
            info = queue.find(result_id)
        except ValueError:  # not a valid job id
            info = None
        if info is not None and info.name not in declared:
            discover(self.options.get("IMPORTS", ()))
        if info is None or info.name not in declared:
            raise tasks.exceptions.TaskResultDoesNotExist(result_id)
        return result_of_info(declared[info.name], info, self.alias, start_of_run(queue, info))

    def save_metadata(
        self, result_id: str, metadata: dict[str, Any], *args: Any, **kwargs: Any
    ) -> None:
        """Raises NotImplementedError. Only version 0.11 of django-tasks has metadata."""
        raise NotImplementedError(
            "jobqueue does not store task metadata; use context.job.progress()"
        )

    def check(self, *args: Any, **kwargs: Any) -> list[Any]:
        """Validates the settings without connecting to the store."""
        return _check_backend(self)


def message(task: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Describes a call of a Django task for Job.call_all(), which runs it as a child job.

    Returns (name, payload, options) like Backend.message(), but accepts a task of any backend.
    """
    if not isinstance(backend := task.get_backend(), Backend):
        declare(task)  # ImmediateJob looks it up by its name
        return message_of(new_result(task, "", args, kwargs, backend.alias))
    name, payload, options = backend.message(task, *args, **kwargs)
    if not task.priority:
        del options["priority"]  # the child inherits its parent's
    return name, payload, options


def _check_backend(backend: Backend) -> list[Any]:
    found = []

    def report(kind: Any, id: str, message: str) -> None:
        found.append(kind(f'TASKS["{backend.alias}"]: {message}', id=f"jobqueue.{id}"))

    if not apps.is_installed("jobqueue.django"):
        report(checks.Error, "E001", 'add "jobqueue.django" to INSTALLED_APPS')
    if backend.database not in connections:
        message = f'DATABASE "{backend.database}" is not in DATABASES'
        report(checks.Error, "E002", f"{message}; expected {', '.join(connections)}")
        return found

    try:
        with setting("DSN"):
            driver = backend.queue.driver
        if "memory" not in drivers():
            return found  # the worker checks the other settings when it starts
        # Creating a worker validates the other settings, but also reads from its store. It gets
        # one in memory, because these checks precede almost every management command.
        worker = DjangoWorker(backend, Queue("memory:"))
    except (ImproperlyConfigured, TypeError, ValueError) as error:
        report(checks.Error, "E003", str(error))
        return found

    for name in worker.unserved_queues:
        key = "POOLS" if backend.options.get("POOLS") else "QUEUES"
        report(checks.Warning, "W002", f'no worker serves the queue "{name}"; add it to {key}')

    connection = connections[backend.database]
    if backend.in_transaction and driver != connection.vendor:
        message = f'"in_transaction" requires a DSN of the database "{backend.database}"'
        report(checks.Error, "E004", f"{message}, got {backend.queue.dsn}")
    elif driver == "sqlite" and backend.shares_sqlite_file:
        mode = connection.settings_dict["OPTIONS"].get("transaction_mode") or ""
        if mode.upper() not in ("IMMEDIATE", "EXCLUSIVE"):
            message = (
                'transactions can fail with "database is locked" while a worker runs; set '
                f'"transaction_mode": "IMMEDIATE" in DATABASES["{backend.database}"]["OPTIONS"]'
            )
            report(checks.Warning, "W001", message)
    return found
