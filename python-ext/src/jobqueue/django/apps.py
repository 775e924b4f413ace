# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Connects jobqueue to Django's start-up and to `manage.py migrate`."""
from __future__ import annotations

import sys
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from django.apps import AppConfig
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.db import connections
from django.db.models.signals import post_migrate
from django.utils.connection import ConnectionDoesNotExist

from .. import tasks as jobqueue_tasks
from ..errors import QueueError
from ._dsn import is_under_test, store_dsn_of
from ._lookup import default_queue, own_backends


class JobqueueConfig(AppConfig):
    """The configuration of the application "jobqueue.django"."""

    name = "jobqueue.django"
    label = "jobqueue"

    def ready(self, *args: Any, **kwargs: Any) -> None:
        post_migrate.connect(_migrate_stores, sender=self)
        for backend in own_backends().values():
            # The first call of store_dsn_of() remembers which database holds the jobs, before the
            # application can switch to a tenant's. Backend.check() reports these errors.
            with suppress(ImproperlyConfigured, ConnectionDoesNotExist):
                store_dsn_of(connections[backend.database])
            _use_immediate_transactions(backend)
        # Choose the queue to which the delay() of a @jobqueue.task pushes.
        if "default" in own_backends():
            jobqueue_tasks.set_default(default_queue)
        else:
            _update_default_queue("TASKS")
            setting_changed.connect(_update_default_queue)


def _update_default_queue(setting: str, **kwargs: Any) -> None:
    """Makes the delay() of a @jobqueue.task use the default backend in TASKS, if possible.

    Without a TASKS setting, delay() does not follow Django's default, the immediate backend, which
    the project has not chosen. A queue that the application has set itself is kept.
    """
    if setting != "TASKS" or jobqueue_tasks._default not in (None, default_queue):
        return
    jobqueue_tasks.set_default(None)
    if settings.is_overridden("TASKS"):
        with suppress(ImproperlyConfigured, RuntimeError):  # no task API, or another backend
            default_queue()  # called only to see whether it raises
            jobqueue_tasks.set_default(default_queue)


def _use_immediate_transactions(backend: Any) -> None:
    """Makes Django's transactions wait for the write lock of a SQLite file that workers share.

    In SQLite's default mode, a transaction that reads and then writes fails at once if a worker has
    written in between.
    """
    with suppress(ImproperlyConfigured, ValueError):  # the system checks report these
        if backend.database in connections and backend.shares_sqlite_file:
            options = connections[backend.database].settings_dict["OPTIONS"]
            options.setdefault("transaction_mode", "IMMEDIATE")


def _migrate_stores(using: str, verbosity: int = 0, **kwargs: Any) -> None:
    """Creates or upgrades the stores, and raises if enqueue() would (rule B12)."""
    for backend in own_backends().values():
        if backend.database != using:
            continue
        # `plan` lists the applied migrations, so a `migrate` with nothing to do prints no hint.
        if verbosity and backend.queue.driver == "sqlite" and kwargs.get("plan"):
            name = Path(unquote(urlsplit(backend.queue.dsn).path)).name
            hint = f"jobqueue keeps files next to its store; add {name}* to .gitignore\n"
            kwargs.get("stdout", sys.stdout).write(hint)
        # Creating a test database must not need or change a store elsewhere.
        if backend.in_transaction or not is_under_test(connections[using]):
            _migrate_store(backend)


def _migrate_store(backend: Any) -> None:
    if backend.queue.driver == "memory":
        return
    try:
        with backend.queue as queue:  # an open connection would block DROP DATABASE
            queue.migrate()
    except QueueError as error:
        # An outage must not block a deployment, and Redis has no tables to create.
        if backend.queue.driver.startswith("redis") and error.is_retryable():
            store = f'the store of TASKS["{backend.alias}"]'
            print(f"Warning: cannot check {store}: {error}", file=sys.stderr)
        # Only a push through Django's connection needs MySQL's stored routines.
        elif error.error_code != "unsupported" or backend.in_transaction:
            raise
