# SPDX-License-Identifier: MIT
"""Detects rollbacks by observing COMMIT, ROLLBACK and SAVEPOINT statements."""
from __future__ import annotations

import re
import sys
import weakref
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import patch

from ._connections import _in_transaction, client_of

# Captures the verb of a transaction control statement, and the savepoint's name if it has one.
_CONTROL = re.compile(
    r"\s*(commit|end|savepoint|release|rollback)\b(?:\s+(?:transaction|work|to|savepoint)\b)*"
    r"[\s\"'`]*(\w*)"
)
# The statements that each event stands for. SQLAlchemy always ends the innermost savepoint, so the
# one name "a" serves for all.
_SQLALCHEMY_EVENTS = {
    "commit": ["COMMIT"],
    "rollback": ["ROLLBACK"],
    "savepoint": ["SAVEPOINT a"],
    "release_savepoint": ["RELEASE a"],
    "rollback_savepoint": ["ROLLBACK TO a", "RELEASE a"],
}


class _Savepoint(NamedTuple):
    name: str
    labels_before: int  # how many pushes of the transaction precede it


class _Transaction:
    """Follows the commits, rollbacks and savepoints of a connection, from its first push."""

    def __init__(self, rolled_back: list[int]) -> None:
        self.labels: list[int] = []  # of the uncommitted pushes, oldest first
        self.last_was_release = False  # the last statement was RELEASE; see _poll_sqlite()
        self._savepoints: list[_Savepoint] = []
        self._rolled_back = rolled_back  # the detector's list, to which this object appends

    def observe(self, sql: str) -> None:
        match = _CONTROL.match(sql.lower())
        verb, name = match.groups() if match else ("", "")
        self.last_was_release = verb == "release"

        if verb == "savepoint":
            self._savepoints.append(_Savepoint(name, labels_before=len(self.labels)))
        elif verb == "release":
            self._release(self._find_savepoint(name))
        elif verb == "rollback":
            self._roll_back_to(self._find_savepoint(name))
        elif verb in ("commit", "end"):
            self.labels.clear()
            self._savepoints.clear()

    def _find_savepoint(self, name: str) -> int | None:
        """Returns the index of the newest savepoint with this name.

        Returns None for an empty name, and for a savepoint from before the first push. In both
        cases, the statement affects all known pushes and savepoints.
        """
        indexes = [index for index, each in enumerate(self._savepoints) if each.name == name]
        return max(indexes, default=None)

    def _release(self, savepoint_index: int | None) -> None:
        if savepoint_index is None:
            self._savepoints.clear()
        else:
            del self._savepoints[savepoint_index:]

    def _roll_back_to(self, savepoint_index: int | None) -> None:
        if savepoint_index is None:
            kept = 0
            self._savepoints.clear()
        else:
            kept = self._savepoints[savepoint_index].labels_before
            del self._savepoints[savepoint_index + 1 :]
        self._rolled_back += self.labels[kept:]
        del self.labels[kept:]


class StatementObserver:
    """Appends labels to `rolled_back` by observing statements, until `at_exit` is closed.

    This sequence reports only the label 2: push 1, SAVEPOINT a, push 2, ROLLBACK TO a, COMMIT.
    """

    def __init__(self, rolled_back: list[int], at_exit: ExitStack) -> None:
        self._rolled_back = rolled_back
        self._at_exit = at_exit
        # By connection: sqlite3's itself, a weak reference to SQLAlchemy's, asyncpg's server pid.
        self._transactions: dict[Any, _Transaction] = {}
        self._sqlite_connections: list[Any] = []

    def poll(self) -> None:
        for db in self._sqlite_connections:
            _poll_sqlite(db, self._transactions[db])

    def watch_sqlalchemy(self, db: Any, label: int) -> None:
        client_of(db).execute("SELECT 1", ())  # begins a transaction, as a push would
        if not _in_transaction(db.connection.driver_connection):
            return

        key = weakref.ref(db)
        if key not in self._transactions:
            transaction = self._transactions[key] = _Transaction(self._rolled_back)

            def observe(statements: list[str], *args: Any, **kwargs: Any) -> None:
                for sql in statements:
                    transaction.observe(sql)

            for event, statements in _SQLALCHEMY_EVENTS.items():
                sys.modules["sqlalchemy.event"].listen(db, event, partial(observe, statements))
            # A connection that is garbage collected loses its open transaction.
            weakref.finalize(db, transaction.observe, "rollback")
        self._transactions[key].labels.append(label)

    def watch_sqlite(self, db: Any, label: int) -> None:
        if db not in self._transactions:
            transaction = self._transactions[db] = _Transaction(self._rolled_back)

            def trace(sql: str) -> None:
                _poll_sqlite(db, transaction)
                transaction.observe(sql)

            db.set_trace_callback(trace)
            self._sqlite_connections.append(db)
        client_of(db).execute("SELECT 1", ())  # begins a transaction, as a push would
        self._transactions[db].labels.append(label)

    def watch_asyncpg(self, db: Any, label: int) -> None:
        """Wraps execute(). asyncpg calls query loggers late, possibly after the test asserts."""
        pid = db.get_server_pid()
        if pid not in self._transactions:
            transaction = self._transactions[pid] = _Transaction(self._rolled_back)
            cls = sys.modules["asyncpg"].Connection
            execute = cls.execute

            async def observed(connection: Any, query: str, *args: Any, **kwargs: Any) -> Any:
                status = await execute(connection, query, *args, **kwargs)
                if connection.get_server_pid() == pid:
                    transaction.observe(query)
                return status

            self._at_exit.enter_context(patch.object(cls, "execute", observed))
        self._transactions[pid].labels.append(label)


def _poll_sqlite(db: Any, transaction: _Transaction) -> None:
    """Notices a transaction that has ended without a COMMIT or ROLLBACK statement.

    Releasing the outermost savepoint commits if there was no BEGIN. Any other end, such
    as closing the connection, is a rollback.
    """
    with suppress(sys.modules["sqlite3"].ProgrammingError):  # it is closed
        if db.in_transaction:
            return
    transaction.observe("commit" if transaction.last_was_release else "rollback")
