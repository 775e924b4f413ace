# SPDX-License-Identifier: MIT
"""Rolls back the transactions that application code leaves open.

A worker's process runs many jobs on the same connections, so such a transaction would keep its
locks and take in the writes of later jobs. A subclass of _Client for each database library finds
and ends it. The class Transactions, at the end of this file, decides when to do so.

Only Django's connections and those passed to Worker.add_connection() are checked. The state comes
from the client library, which is looked up in sys.modules and never imported.
"""
from __future__ import annotations

import enum
import select
import sys
import weakref
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache, partial
from typing import Any, NamedTuple

from . import _core
from ._callbacks import is_loop_running
from ._connections import _is as is_instance_of
from ._loaded import django_connections
from ._reporting import class_name, log_exception
from .errors import UncommittedTransaction


class State(enum.IntEnum):
    """Whether a connection is in a transaction, and who began it."""

    IDLE = 0
    UNKNOWN = 1  # the client cannot tell; a rollback does no harm if it is idle
    IMPLICIT = 2  # the client began it: an ORM session, or autocommit is off
    EXPLICIT = 3  # the application began it


_KNOWN_OPEN = (State.IMPLICIT, State.EXPLICIT)


def _state(in_transaction: bool, autocommit: bool) -> State:
    if not in_transaction:
        return State.IDLE
    return State.EXPLICIT if autocommit else State.IMPLICIT


class _Client:
    """One connection or session. Each library has a subclass."""

    name: str  # for messages

    def __init__(self, db: Any) -> None:
        self.db = db

    def state(self) -> State:
        raise NotImplementedError

    def roll_back(self) -> Any:
        """Raises if the connection is not usable afterwards. May return an awaitable."""
        return self.db.rollback()

    def ping(self) -> None:
        """Raises if the connection is lost, unless the client reconnects by itself."""


# ---- drivers ---------------------------------------------------------------------------------


class _Sqlite(_Client):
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


class _Psycopg(_Client):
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


class _Psycopg2(_Psycopg):
    name = "a psycopg2 connection"

    def _is_lost(self) -> bool:
        return bool(self.db.closed > 1)  # close() sets 1

    def roll_back(self) -> None:
        self.db.rollback()
        if self.state() is State.EXPLICIT:  # with autocommit, rollback() does nothing
            self.db.cursor().execute("ROLLBACK")


class _PyMySQL(_Client):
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
        self.db.ping(reconnect=False)


class _Mysqlclient(_Client):
    name = "a mysqlclient connection"

    def state(self) -> State:
        return State.UNKNOWN if self.db.open else State.IDLE

    def ping(self) -> None:
        if self.db.open:
            self.db.ping()


# ---- frameworks ------------------------------------------------------------------------------


class _Session(_Client):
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
                _Session._had_savepoint.add(session.get_transaction())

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
        began = origin and origin.name == "BEGIN" and transaction not in _Session._had_savepoint
        return State.EXPLICIT if began or session.in_nested_transaction() else State.IMPLICIT

    def roll_back(self) -> Any:
        return self._roll_back(self.db)

    @staticmethod
    def _roll_back(session: Any) -> None:
        try:
            while session.in_transaction():  # version 1.4 ends one savepoint at a time
                session.rollback()
        except Exception:  # SQLAlchemy reconnects
            session.invalidate()


class _AsyncSession(_Session):
    def state(self) -> State:
        return self._state_of(self.db.sync_session)

    def roll_back(self) -> Any:
        return self.db.run_sync(self._roll_back)


class _ScopedSession(_Session):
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


class _Django(_Client):
    def __init__(self, db: Any) -> None:
        super().__init__(db)
        self.name = f'the Django database "{db.alias}"'

    def _driver(self) -> _Client | None:
        """Returns the client for the connection that Django wraps, or None if it is unknown."""
        cls = _client_class(self.db.connection)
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
                driver.roll_back()
            self.db.rollback()
        except Exception:  # Django reconnects
            self.db.close()


# (module, class in that module, our client for its instances)
_CLIENTS: list[tuple[str, str, type[_Client]]] = [
    ("sqlite3", "Connection", _Sqlite),
    ("psycopg", "Connection", _Psycopg),
    ("psycopg", "AsyncConnection", _Psycopg),
    ("psycopg2.extensions", "connection", _Psycopg2),
    ("pymysql.connections", "Connection", _PyMySQL),
    ("MySQLdb.connections", "Connection", _Mysqlclient),
    ("sqlalchemy.orm", "Session", _Session),
    ("sqlalchemy.orm", "scoped_session", _ScopedSession),
    ("sqlalchemy.ext.asyncio", "AsyncSession", _AsyncSession),
]


def _client_class(db: Any) -> type[_Client] | None:
    return next((cls for module, name, cls in _CLIENTS if is_instance_of(db, module, name)), None)


def in_manual_django_transaction(connection: Any) -> bool:
    """Whether autocommit is off and a transaction may be open."""
    return not connection.autocommit and _Django(connection).state() is not State.IDLE


def end_django_transactions(implicit: bool = True) -> str | None:
    """Rolls back this thread's Django transactions; without `implicit`, only the explicit ones.

    Returns the name of a connection that had an explicit transaction, or None.
    """
    name = None
    for client in map(_Django, django_connections()):
        state = client.state()
        if state is State.EXPLICIT:
            name = client.name
        if state is State.EXPLICIT or (implicit and state is not State.IDLE):
            client.roll_back()
    return name


# ---- the worker's check ----------------------------------------------------------------------


def uncommitted(connection: str) -> UncommittedTransaction:
    """Returns the error of a job that has returned inside an explicit transaction."""
    return UncommittedTransaction(
        f"the job left a transaction open on {connection}, so it was rolled back; commit or roll "
        "back before returning"
    )


class Rollback(NamedTuple):
    """A pending rollback. The worker calls run() like a handler, since it may block or be async.

    Leaving an explicit transaction open is an error, which the worker reports with the name of the
    connection. `explicit_connection` is that name, or None for other transactions. The connections
    of another thread cannot be inspected in advance, so for those, run() returns the name instead.
    """

    run: Callable[[], Any]
    explicit_connection: str | None


def _refuse_rollback(name: str) -> None:
    """Stands in for a rollback that is unsafe. Its error makes the worker give up this process."""
    raise RuntimeError(
        f"the failed job shares its transaction on {name} with the code that set up this process, "
        "so a rollback could undo session settings; commit at the end of child.started"
    )


def _async_django_rollback(*, implicit: bool) -> Rollback:
    """Async code uses Django in the thread of sync_to_async(), which has its own connections."""
    end = sys.modules["asgiref.sync"].sync_to_async(end_django_transactions)
    return Rollback(partial(end, implicit), None)


class Transactions:
    """Decides which transactions one worker rolls back, and when.

    The worker calls the exempt_*() methods at startup, ping() before each job, and rollbacks()
    after each stage of the job.

    Two kinds of transactions date from before the first job, and are exempt from rollbacks:

    - Begun by the caller: a test opens a transaction, and runs a worker inside it.
    - Begun by the setup: a listener of the event child.started, which prepares each process, runs
      `SET search_path` with autocommit off. A rollback would undo that setting.

    While several async jobs run at once, nothing is rolled back, because another job may be using
    the transaction.
    """

    active: Transactions | None = None  # of the worker that runs jobs in this process

    def __init__(self) -> None:
        # _concurrent.py maintains these two.
        self.concurrent_jobs = 0  # the async jobs that are running now
        self.overlapped = False  # jobs ran at once, so a transaction may be that of another job

        # The connections of Worker.add_connection(). Maps the id() of each to its client class and
        # a function that returns the connection, or None after it was garbage-collected.
        self.registered: dict[int, tuple[type[_Client], Callable[[], Any]]] = {}
        # A handler may register a connection that only its local variable refers to. This list
        # keeps it alive until the job's last check, so that an open transaction is still noticed.
        self._kept_alive: list[Any] = []

        # The id() of each connection with an exempt transaction, until it is next seen idle.
        self._begun_by_caller: set[int] = set()
        self._begun_by_setup: set[int] = set()

    def add(self, db: Any) -> None:
        """Implements Worker.add_connection()."""
        cls = _client_class(db)
        if cls is None:
            raise TypeError(
                "add_connection(): expected a connection of sqlite3, psycopg, psycopg2, PyMySQL or "
                "mysqlclient, or a Session, scoped_session or AsyncSession of SQLAlchemy, got "
                f"{class_name(type(db))}"
            )
        if issubclass(cls, _Session):
            _Session.watch_savepoints()
        key, registered = id(db), self.registered
        if cls is _Sqlite:  # does not support weak references, so it is kept until it is closed
            registered[key] = cls, lambda: db
        else:
            registered[key] = cls, weakref.ref(db, lambda _: registered.pop(key, None))
        if self.concurrent_jobs <= 1:  # while jobs overlap, no check empties the list
            self._kept_alive.append(db)

    def _clients(self) -> Iterator[_Client]:
        """Yields the connections that can be checked now, and forgets those that are gone."""
        if self.concurrent_jobs <= 1:
            for key, (cls, reference) in list(self.registered.items()):
                client = cls(reference())
                if client.db is None or (isinstance(client, _Sqlite) and client.is_closed()):
                    self.registered.pop(key, None)
                else:
                    yield client
        # Django forbids queries on an event loop.
        if "django.db" in sys.modules and not is_loop_running():
            yield from map(_Django, django_connections())

    def _scan_open(self) -> Iterator[tuple[_Client, State]]:
        """Yields the connections that are not idle, except for those in the caller's transaction.

        An exemption covers one transaction. So the scan also ends the exemption of each connection
        that has committed or rolled back: its next transaction will be that of a job.
        """
        for client in self._clients():
            state, key = client.state(), id(client.db)
            if state not in _KNOWN_OPEN:
                self._begun_by_caller.discard(key)
                self._begun_by_setup.discard(key)
            if state is not State.IDLE and key not in self._begun_by_caller:
                yield client, state

    def ping(self) -> None:
        """Raises if a registered connection is lost, so that the next job does not start."""
        for client in self._clients():
            client.ping()

    def exempt_caller_transactions(self) -> None:
        """Leaves the transactions that are open now, such as a test's, to the worker's caller."""
        self._begun_by_caller = {id(c.db) for c in self._clients() if c.state() in _KNOWN_OPEN}

    def exempt_setup_transactions(self) -> None:
        """Exempts the implicit transactions that child.started left open outside ORM sessions."""
        self._begun_by_setup = {
            id(client.db)
            for client, state in self._scan_open()
            if state is State.IMPLICIT and not isinstance(client, _Session)
        }

    def find_open(self) -> str | None:
        """Names a connection on which the running job is known to have a transaction."""
        for client, state in self._scan_open():
            if state in _KNOWN_OPEN and id(client.db) not in self._begun_by_setup:
                return client.name
        return None

    def roll_back_failed_step(self) -> None:
        """Rolls back the job's transactions at once, after the function of job.step() has raised.

        They could otherwise lock the database in which that failure is about to be stored.
        """
        for client, state in self._scan_open():
            if state in _KNOWN_OPEN and id(client.db) not in self._begun_by_setup:
                with suppress(Exception):  # rollbacks() repeats it after the handler
                    client.roll_back()

    def rollbacks(self, *, last: bool, failed: bool, awaited: bool) -> Iterator[Rollback]:
        """Yields what must be rolled back after application code has returned.

        The worker checks after each stage of a job: its handler, its listeners and its cleanups.

        - `last`: no further stage follows. Until then, implicit transactions stay open, because a
          listener or cleanup may still commit what the handler has written.
        - `failed`: the job has failed, so implicit transactions are rolled back at once.
        - `awaited`: async code has run, which may have used Django in another thread.
        """
        if not self.registered and "django.db" not in sys.modules:
            return
        found = list(self._scan_open())
        # Leaving an explicit transaction open is itself a failure.
        failed = failed or any(state is State.EXPLICIT for _, state in found)
        for client, state in found:
            if self.concurrent_jobs > 1:  # another job has started during a rollback
                return
            if rollback := self._plan_rollback(client, state, last=last, failed=failed):
                yield rollback
        if self.concurrent_jobs > 1:
            return
        if awaited and "django.db" in sys.modules and "asgiref.sync" in sys.modules:
            yield _async_django_rollback(implicit=last or failed)
        if last:
            self._kept_alive.clear()

    def _plan_rollback(
        self, client: _Client, state: State, *, last: bool, failed: bool
    ) -> Rollback | None:
        """Returns what to do about one transaction, or None if it may stay open."""
        if id(client.db) in self._begun_by_setup:
            if not failed:
                return None
            # The failed job's writes cannot be rolled back without losing the setup's settings.
            self._begun_by_setup.discard(id(client.db))
            return Rollback(partial(_refuse_rollback, client.name), None)
        if last or failed:
            return Rollback(client.roll_back, client.name if state is State.EXPLICIT else None)
        return None

    def close_old_django_connections(self) -> None:
        """Closes broken and expired connections, as Django does before and after each request."""
        if "django.db" not in sys.modules:
            return
        try:
            for connection in django_connections():
                if not connection.force_debug_cursor:  # set by assertNumQueries()
                    connection.queries_log.clear()
                if id(connection) not in self._begun_by_caller and not connection.in_atomic_block:
                    connection.close_if_unusable_or_obsolete()
        except Exception as error:
            log_exception("closing Django's database connections", error)


def handle_rollback_result(
    core: _core.Worker, rollback: Rollback, ok: bool, result: Any
) -> str | None:
    """Takes the result of rollback.run(). If that failed, this process runs no further job.

    Returns the connection's name if the application had begun the transaction explicitly, so
    that the caller can report it, and otherwise None.
    """
    if not ok:
        log_exception("rolling back an open transaction", result)
        core.abandon_connection()
    # A rollback in Django's thread for async code finds the name only as it runs.
    return rollback.explicit_connection or (result if ok else None)
