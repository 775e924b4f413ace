# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The system checks (`manage.py check`) of a jobqueue backend in the TASKS setting.

They do not connect to the store.
"""
from __future__ import annotations

from typing import TYPE_CHECKING, Any

from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import connections

from .._core import drivers
from ..queue import Queue
from ._settings import setting
from ._worker import DjangoWorker

if TYPE_CHECKING:
    from .backend import Backend


def check_backend(backend: Backend) -> list[Any]:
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
