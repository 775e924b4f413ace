# SPDX-License-Identifier: MIT
"""Prepares a worker's master process for forking its pool, the child processes that run jobs.

Children must not inherit buffered output or open database connections. See doc/guides/forking.md.
"""
from __future__ import annotations

import gc
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._loaded import django_connections, instances, loaded
from ._reporting import logging_errors
from ._streams import flush_buffers

# Database clients that do not reconnect after a fork, so that children would share an open
# connection: (module, connection class, test for an open connection).
_DATABASE_CLIENTS: list[tuple[str, str, Callable[[Any], Any]]] = [
    ("psycopg", "Connection", lambda connection: not connection.closed),
    ("psycopg", "AsyncConnection", lambda connection: not connection.closed),
    ("psycopg2.extensions", "connection", lambda connection: not connection.closed),
    ("pymysql.connections", "Connection", lambda connection: connection.open),
    ("MySQLdb.connections", "Connection", lambda connection: connection.open),
    ("asyncpg", "Connection", lambda connection: not connection.is_closed()),
    # An open pool needs its threads, even if it has no connection yet.
    ("psycopg_pool", "ConnectionPool", lambda pool: not pool.closed),
    ("psycopg_pool", "AsyncConnectionPool", lambda pool: not pool.closed),
]


def prepare_pool() -> str:
    """Closes Django's connections and flushes buffers. The C extension calls it before forking.

    Returns the name of a database library, such as "psycopg", that still has an open connection
    which the children would share, or "" if there is none.
    """
    with logging_errors("closing Django's database connections"):
        _close_django_connections()
    flush_buffers()  # or every child would write their contents again
    gc.collect()  # closes connections that are no longer reachable

    # Keyed by connection class. The key is None for the libraries that are not imported.
    clients = {loaded(module, name): (module, test) for module, name, test in _DATABASE_CLIENTS}
    for connection in instances(tuple(filter(None, clients))):
        module, is_open = next(clients[cls] for cls in type(connection).__mro__ if cls in clients)
        with suppress(AttributeError):  # its constructor failed
            if is_open(connection):
                return module.partition(".")[0]
    return ""


def _close_django_connections() -> None:
    """Closes the connections outside atomic() blocks. Django reconnects on the next query."""
    for connection in django_connections():
        if not connection.in_atomic_block:
            connection.close()
            if getattr(connection, "pool", None):
                connection.close_pool()
