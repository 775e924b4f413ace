# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Connects jobqueue to Django's start-up and to `manage.py migrate`."""
from __future__ import annotations

from contextlib import suppress
from typing import Any

from django.apps import AppConfig
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.db.models.signals import post_migrate
from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, default_task_backend, task_backends

from ..tasks import set_default
from ._git import exclude_sqlite_files
from .backend import Backend


class JobqueueConfig(AppConfig):
    """The configuration of the application "jobqueue.django"."""

    name = "jobqueue.django"
    label = "jobqueue"

    def ready(self) -> None:
        post_migrate.connect(_migrate_stores, sender=self)
        for backend in task_backends.all():
            if isinstance(backend, Backend):
                _wait_for_sqlite_lock(backend)
        alias = DEFAULT_TASK_BACKEND_ALIAS
        if alias in task_backends and isinstance(task_backends[alias], Backend):
            set_default(_default_queue)


def _wait_for_sqlite_lock(backend: Backend) -> None:
    """A deferred transaction that reads and then writes fails at once if a worker has written."""
    with suppress(ImproperlyConfigured, ValueError):  # the system checks report these
        if backend.database in connections and backend.shares_sqlite_file:
            options = connections[backend.database].settings_dict["OPTIONS"]
            options.setdefault("transaction_mode", "IMMEDIATE")


def _default_queue() -> Any:
    """Called for each delay(), because the test runner switches to another database."""
    return default_task_backend.queue


def _migrate_stores(using: str, **kwargs: Any) -> None:
    """Creates or upgrades the tables that are written through Django's connection.

    Also keeps an SQLite store out of git.
    """
    for backend in task_backends.all():
        if not isinstance(backend, Backend) or backend.database != using:
            continue
        exclude_sqlite_files(backend.queue)
        if backend.in_transaction:
            with backend.queue as queue:  # an open connection would block DROP DATABASE
                queue.migrate()
