# SPDX-License-Identifier: MIT
"""Detects rollbacks by querying PostgreSQL or MySQL."""
from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from typing import Any

from ._connections import _execute, _is as is_instance_of, client_of, values_of

_CREATE = "CREATE TEMPORARY TABLE IF NOT EXISTS jobqueue_test_pushes (id INTEGER)"
_INSERT = "INSERT INTO jobqueue_test_pushes VALUES (%s)"
# This returns the id of the current subtransaction (savepoint), which PostgreSQL shows only as the
# xmin of a row written in it. xmin lacks the upper 32 bits, which are taken from txid_current().
_INSERT_POSTGRESQL = _INSERT + " RETURNING (txid_current() >> 32 << 32) + xmin::text::bigint"


class DatabasePoller:
    """Appends labels to `rolled_back` by querying the server, until `at_exit` is closed.

    Each label is inserted into a temporary table. On PostgreSQL, that returns the transaction's
    id, whose status another connection can query. On MySQL, the row disappears with a rollback.
    """

    def __init__(self, rolled_back: list[int], at_exit: ExitStack) -> None:
        self._rolled_back = rolled_back
        self._at_exit = at_exit
        self._polls: list[Callable[[], None]] = []  # each adds new rollbacks to _rolled_back
        self._psycopg_labels: dict[str, dict[int, list[int]]] = {}  # by DSN and transaction id
        self._mysql_labels: dict[Any, set[int]] = {}  # by connection

    def poll(self) -> None:
        for poll in self._polls:
            poll()

    def watch_psycopg(self, db: Any, label: int) -> None:
        execute = client_of(db).execute
        execute(_CREATE, ())
        self._watch_transaction_id(db, label, execute(_INSERT_POSTGRESQL, (label,)))

    async def watch_async_psycopg(self, db: Any, label: int) -> None:
        execute = client_of(db).execute
        await execute(_CREATE, ())
        self._watch_transaction_id(db, label, await execute(_INSERT_POSTGRESQL, (label,)))

    def _watch_transaction_id(self, db: Any, label: int, rows: Any) -> None:
        """Polls the status of the transaction whose id is in `rows`, on a separate connection."""
        is_psycopg2 = is_instance_of(db, "psycopg2.extensions", "connection")
        module = sys.modules["psycopg2" if is_psycopg2 else "psycopg"]
        dsn = db.dsn if is_psycopg2 else db.info.dsn
        if dsn not in self._psycopg_labels:
            labels_by_id = self._psycopg_labels.setdefault(dsn, {})
            connect = partial(module.connect, dsn, password=db.info.password)
            self._polls.append(partial(self._poll_postgresql, connect, labels_by_id))
        transaction_id = int(values_of(rows)[0] or 0)
        self._psycopg_labels[dsn].setdefault(transaction_id, []).append(label)

    def _poll_postgresql(
        self, connect: Callable[[], Any], labels_by_id: dict[int, list[int]]
    ) -> None:
        if not labels_by_id:
            return
        # An idle connection would prevent the test from dropping its database.
        with closing(connect()) as own:
            sql = "SELECT id, txid_status(id) FROM unnest(%s::bigint[]) id"
            for id, status in _execute(own.cursor, sql, (list(labels_by_id),)):
                if status == "aborted":
                    self._rolled_back += labels_by_id[id]
                if status != "in progress":
                    del labels_by_id[id]

    def watch_mysql(self, db: Any, label: int) -> None:
        execute = client_of(db).execute
        if db not in self._mysql_labels:
            labels = self._mysql_labels.setdefault(db, set())

            def poll() -> None:
                if labels and db.open:
                    rows = execute("SELECT id FROM jobqueue_test_pushes", ())
                    self._rolled_back += labels - {int(id or 0) for id in values_of(rows)}
                    labels.difference_update(self._rolled_back)

            def poll_and_close(close: Callable[[], None]) -> None:
                """Replaces db.close() to poll a last time, before the temporary table is lost."""
                if db.open:
                    db.rollback()
                    poll()
                labels.clear()
                close()

            self._at_exit.callback(setattr, db, "close", db.close)
            db.close = partial(poll_and_close, db.close)
            self._polls.append(poll)
        execute(_CREATE, ())
        execute(_INSERT, (label,))
        self._mysql_labels[db].add(label)
