# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-untyped-calls
"""Adapts Django's database connections to a worker.

A worker's process can be idle for hours, be killed during a query, or run many async tasks at once.
"""
from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.db import Error, connections
from django.db.backends.signals import connection_created

from .._database.transaction_clients import end_django_transactions
from .._database.transactions import uncommitted

# Makes PostgreSQL check every second, during a query, whether the client is still there.
# The WHERE clause sets the interval only if it is 0 (off), which keeps a configured value. It also
# skips servers before PostgreSQL 14, where the setting does not exist and reads as NULL.
_ENABLE_CONNECTION_CHECK = """
    SELECT set_config('client_connection_check_interval', '1s', false)
    WHERE current_setting('client_connection_check_interval', true) = '0'
"""


def enable_health_checks() -> None:
    """Turns on CONN_HEALTH_CHECKS, so that Django replaces a connection that has been closed.

    Django's connections are idle while the worker waits for jobs, and a server may drop them.
    """
    for connection in connections.all():
        if connection.settings_dict["AUTOCOMMIT"]:  # otherwise the check would begin a transaction
            connection.settings_dict["CONN_HEALTH_CHECKS"] = True
            connection.health_check_enabled = True  # an open connection has read the setting


def abort_queries_of_killed_processes() -> None:
    connection_created.connect(_enable_connection_check)
    for connection in connections.all(initialized_only=True):  # opened during an import
        if connection.connection is not None and connection.get_autocommit():
            _enable_connection_check(connection)


def _enable_connection_check(connection: Any, **kwargs: Any) -> None:
    """Makes PostgreSQL abort the query of a process that was killed, for example by a timeout.

    By default, the query would run to its end and keep its locks, which would block the retry.
    """
    if connection.vendor != "postgresql":
        return
    end_transaction = connection.commit
    try:
        with connection.cursor() as cursor:
            cursor.execute(_ENABLE_CONNECTION_CHECK)
    except Error:  # some servers reject the setting, for example on Windows
        end_transaction = connection.rollback
    if not connection.get_autocommit():
        end_transaction()


def with_own_connections(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps an async function so that each call has its own database connections.

    After each job, Worker rolls back transactions that are left open, but only in the main thread.
    Async tasks use the ORM in other threads. Each call therefore gets its own thread, as an ASGI
    request does, whose connections are closed afterwards. The call raises UncommittedTransaction if
    it has left a transaction open.
    """

    async def call(*args: Any, **kwargs: Any) -> Any:
        async with ThreadSensitiveContext():
            # In a `finally` block, asgiref would put the exception into a reference cycle.
            errors = []
            try:
                result = await function(*args, **kwargs)
            except BaseException as error:
                errors.append(error)
            left_open = await sync_to_async(_close_own_connections)()
        if errors:
            raise errors.pop()
        if left_open:
            raise uncommitted(left_open)
        return result

    return call


def _close_own_connections() -> str | None:
    """Rolls back and closes this thread's connections.

    Returns the name of a connection on which the task has left its own transaction open, or None.
    """
    # This runs in the main thread only in a test, whose connections must stay open.
    if threading.current_thread() is threading.main_thread():
        return None
    try:
        return end_django_transactions()
    finally:
        connections.close_all()
