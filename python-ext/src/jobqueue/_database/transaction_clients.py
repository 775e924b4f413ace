# SPDX-License-Identifier: MIT
"""Finds and rolls back an open transaction, with one adapter, a Client, per database library.

    state     example                                      what the worker does
    IDLE      the job has committed                        nothing
    UNKNOWN   mysqlclient, which does not tell             roll_back()
    IMPLICIT  a SELECT on a SQLAlchemy session             roll_back()
    EXPLICIT  the job has executed BEGIN, but no COMMIT    roll_back(), and the job fails
"""
from __future__ import annotations

import enum
import select
import sys
import weakref
from functools import cache
from typing import Any

from .._util.loaded import django_connections
from ..errors import UncommittedTransaction
from .connections import _is as is_instance_of


class State(enum.IntEnum):
    """Whether a connection is in a transaction, and who began it."""

    IDLE = 0
    UNKNOWN = 1  # the library cannot tell; a rollback does no harm if it is idle
    IMPLICIT = 2  # the library began it: an ORM session, or autocommit is off
    EXPLICIT = 3  # the application began it


def _state(in_transaction: bool, autocommit: bool) -> State:
    if not in_transaction:
        return State.IDLE
    # With autocommit, a library never begins a transaction, so the application must have.
    return State.EXPLICIT if autocommit else State.IMPLICIT


class Client:
    name: str  # for messages

    def __init__(self, db: Any) -> None:
        self.db = db

    def state(self) -> State:
        raise NotImplementedError

    def roll_back(self) -> Any:
        """Raises if the connection is not usable afterwards. May return an awaitable."""
        return self.db.rollback()

    def ping(self) -> None:
        """Raises if the connection is lost, unless the library reconnects by itself."""


class SqliteClient(Client):
    name = "a sqlite3 connection"

    def is_closed(self) -> bool:
        try:
            _ = self.db.total_changes  # sqlite3 has no `closed`, but this raises then
            return False
        except sys.modules["sqlite3"].ProgrammingError:
            return True

    def state(self) -> State:
        if self.is_closed():
            return State.IDLE
        autocommit = getattr(self.db, "autocommit", None)  # since Python 3.12
        if autocommit is False:  # is always in a transaction
            return State.UNKNOWN
        return _state(self.db.in_transaction, autocommit is True or self.db.isolation_level is None)

    def roll_back(self) -> None:
        self.db.rollback()
        if self.state() is State.EXPLICIT:  # with autocommit=True, rollback() does nothing
            self.db.execute("ROLLBACK")


class PsycopgClient(Client):
    name = "a psycopg connection"
    _IDLE, _ACTIVE = 0, 1  # libpq's PGTransactionStatusType

    def state(self) -> State:
        if self.db.closed:
            # For a lost connection, UNKNOWN causes a rollback, whose failure reveals the loss.
            return State.UNKNOWN if self._is_lost() else State.IDLE
        return _state(self.db.info.transaction_status != self._IDLE, self.db.autocommit)

    def _is_lost(self) -> bool:
        return bool(self.db.broken)

    def roll_back(self) -> Any:
        if self.db.info.transaction_status == self._ACTIVE:  # rollback() would wait forever
            raise RuntimeError("a stream() or copy() is unfinished")
        return self.db.rollback()

    def ping(self) -> None:
        db = self.db
        if (
            db.closed
            or self.state() is not State.IDLE
            or is_instance_of(db, "psycopg", "AsyncConnection")
        ):
            return
        socket = select.poll()
        socket.register(db.fileno(), select.POLLIN)
        if not socket.poll(0):  # a server that closes the connection makes it readable
            return
        autocommit, db.autocommit = db.autocommit, True  # so that no transaction begins
        with db.cursor() as cursor:
            cursor.execute("SELECT 1")
        db.autocommit = autocommit


class Psycopg2Client(PsycopgClient):
    name = "a psycopg2 connection"

    def _is_lost(self) -> bool:
        return bool(self.db.closed > 1)  # close() sets 1

    def roll_back(self) -> None:
        self.db.rollback()
        if self.state() is State.EXPLICIT:  # with autocommit, rollback() does nothing
            self.db.cursor().execute("ROLLBACK")


class PyMySQLClient(Client):
    name = "a PyMySQL connection"
    _IN_TRANSACTION = 1  # the protocol's SERVER_STATUS_IN_TRANS

    def state(self) -> State:
        if not self.db.open:
            return State.IDLE
        autocommit = self.db.get_autocommit()
        state = _state(self.db.server_status & self._IN_TRANSACTION, autocommit)
        if state is State.IDLE and not autocommit:
            # A SELECT may have begun a transaction: queries with rows do not update server_status.
            return State.UNKNOWN
        return state

    def ping(self) -> None:
        # `open` is False for both a lost and a closed connection, but only a second close() raises.
        if not self.db.open:
            try:
                self.db.close()
            except self.db.Error:  # the application has closed it, so it is not lost
                return
        self.db.ping(reconnect=False)  # raises for a lost connection


class MySQLdbClient(Client):
    name = "a mysqlclient connection"

    def state(self) -> State:
        return State.UNKNOWN if self.db.open else State.IDLE

    def ping(self) -> None:
        if self.db.open:
            self.db.ping()


class SessionClient(Client):
    name = "a SQLAlchemy session"
    # On an idle session, begin_nested() starts an outer transaction as well as a savepoint.
    # SQLAlchemy gives it the origin BEGIN, as if the application had called begin(). So the origin
    # is ignored for the transactions in this set, which have had a savepoint.
    _had_savepoint: weakref.WeakSet[Any] = weakref.WeakSet()

    @staticmethod
    @cache
    def watch_savepoints() -> None:
        """Starts to fill _had_savepoint. Because of @cache, only the first call has an effect."""

        def created(session: Any, transaction: Any) -> None:
            if transaction.nested:
                SessionClient._had_savepoint.add(session.get_transaction())

        session_class = sys.modules["sqlalchemy.orm"].Session
        sys.modules["sqlalchemy.event"].listen(session_class, "after_transaction_create", created)

    def state(self) -> State:
        return self._state_of(self.db)

    @staticmethod
    def _state_of(session: Any) -> State:
        transaction = session.get_transaction()
        if transaction is None:  # a test may have begun one on the session's connection
            is_bound = is_instance_of(session.bind, "sqlalchemy.engine", "Connection")
            return _state(is_bound and session.bind.in_transaction(), autocommit=False)
        origin = getattr(transaction, "origin", None)  # since SQLAlchemy 2.0
        called_begin = (
            origin and origin.name == "BEGIN" and transaction not in SessionClient._had_savepoint
        )
        return State.EXPLICIT if called_begin or session.in_nested_transaction() else State.IMPLICIT

    def roll_back(self) -> Any:
        return self._roll_back(self.db)

    @staticmethod
    def _roll_back(session: Any) -> None:
        try:
            while session.in_transaction():  # version 1.4 ends one savepoint at a time
                session.rollback()
        except Exception:  # SQLAlchemy reconnects
            session.invalidate()


class AsyncSessionClient(SessionClient):
    def state(self) -> State:
        return self._state_of(self.db.sync_session)

    def roll_back(self) -> Any:
        return self.db.run_sync(self._roll_back)


class ScopedSessionClient(SessionClient):
    def state(self) -> State:
        try:
            if not self.db.registry.has():
                return State.IDLE
        except Exception:  # its scope has ended, such as Flask's application context
            return State.IDLE
        state = self._state_of(self.db())
        # The next job must not inherit even an idle session. UNKNOWN makes roll_back() remove it.
        return State.UNKNOWN if state is State.IDLE else state

    def roll_back(self) -> None:
        try:
            self.db.remove()
        except Exception:  # SQLAlchemy reconnects
            self.db().invalidate()
            self.db.remove()


class DjangoClient(Client):
    def __init__(self, db: Any) -> None:
        super().__init__(db)
        self.name = f'the Django database "{db.alias}"'

    def _driver(self) -> Client | None:
        """Returns the Client for the connection that Django wraps, or None if it is unknown."""
        cls = client_class(self.db.connection)
        return cls(self.db.connection) if cls else None

    def state(self) -> State:
        if self.db.in_atomic_block:
            return State.EXPLICIT
        if self.db.connection is None:
            return State.IDLE
        if driver := self._driver():
            return driver.state()
        return State.IDLE if self.db.get_autocommit() else State.UNKNOWN

    def roll_back(self) -> None:
        atomic = sys.modules["django.db.transaction"].atomic(self.db.alias)
        while self.db.in_atomic_block:  # leaves each block as an exception would
            atomic.__exit__(UncommittedTransaction, None, None)
        try:
            if self.state() is State.EXPLICIT and (driver := self._driver()):
                driver.roll_back()  # a raw BEGIN, which Django's rollback() may not end
            self.db.rollback()
        except Exception:  # Django reconnects
            self.db.close()


_CLIENTS: list[tuple[str, str, type[Client]]] = [
    ("sqlite3", "Connection", SqliteClient),
    ("psycopg", "Connection", PsycopgClient),
    ("psycopg", "AsyncConnection", PsycopgClient),
    ("psycopg2.extensions", "connection", Psycopg2Client),
    ("pymysql.connections", "Connection", PyMySQLClient),
    ("MySQLdb.connections", "Connection", MySQLdbClient),
    ("sqlalchemy.orm", "Session", SessionClient),
    ("sqlalchemy.orm", "scoped_session", ScopedSessionClient),
    ("sqlalchemy.ext.asyncio", "AsyncSession", AsyncSessionClient),
]


def client_class(db: Any) -> type[Client] | None:
    return next((cls for module, name, cls in _CLIENTS if is_instance_of(db, module, name)), None)


def in_manual_django_transaction(connection: Any) -> bool:
    """Whether autocommit is off and a transaction may be open."""
    return not connection.autocommit and DjangoClient(connection).state() is not State.IDLE


def end_django_transactions(implicit: bool = True) -> str | None:
    """Rolls back this thread's Django transactions; without `implicit`, only the explicit ones.

    Returns the name of a connection that had an explicit transaction, or None.
    """
    name = None
    for client in map(DjangoClient, django_connections()):
        state = client.state()
        if state is State.EXPLICIT:
            name = client.name
        if state is State.EXPLICIT or (implicit and state is not State.IDLE):
            client.roll_back()
    return name
