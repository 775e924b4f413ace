# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Connects jobqueue to Django's start-up and to `manage.py migrate`."""
from __future__ import annotations

from typing import Any

from django.apps import AppConfig
from django.db.models.signals import post_migrate
from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, default_task_backend, task_backends

from ..tasks import set_default
from .backend import Backend


class JobqueueConfig(AppConfig):
    """The configuration of the application "jobqueue.django"."""

    name = "jobqueue.django"
    label = "jobqueue"

    def ready(self) -> None:
        post_migrate.connect(_migrate_stores, sender=self)
        alias = DEFAULT_TASK_BACKEND_ALIAS
        if alias in task_backends and isinstance(task_backends[alias], Backend):
            set_default(_default_queue)


def _default_queue() -> Any:
    """Called for each delay(), because the test runner switches to another database."""
    return default_task_backend.queue


def _migrate_stores(using: str, **kwargs: Any) -> None:
    """Creates or upgrades the tables that are written through Django's connection."""
    for backend in task_backends.all():
        if isinstance(backend, Backend) and backend.database == using and backend.in_transaction:
            with backend.queue as queue:  # an open connection would block DROP DATABASE
                queue.migrate()
