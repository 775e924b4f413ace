# SPDX-License-Identifier: MIT
"""Rolls back the transactions that application code leaves open.

A worker's process runs many jobs on the same connections, so such a transaction would keep its
locks and take in the writes of later jobs. Only Django's connections and those passed to
Worker.add_connection() are checked.
"""
from __future__ import annotations

import sys
import weakref
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from .. import _core
from .._util.callbacks import is_loop_running
from .._util.loaded import django_connections, loaded
from .._util.reporting import class_name, log_exception
from ..errors import UncommittedTransaction
from .transaction_clients import (
    Client,
    DjangoClient,
    SessionClient,
    SqliteClient,
    State,
    client_class,
    end_django_transactions,
)

_KNOWN_OPEN = (State.IMPLICIT, State.EXPLICIT)


class Rollback(NamedTuple):
    """A pending rollback. The worker calls run() like a handler, since it may block or be async.

    Leaving an explicit transaction open is an error, which the worker reports with the name of the
    connection. `explicit_connection` is that name, or None for other transactions. The connections
    of another thread cannot be inspected in advance, so for those, run() returns the name instead.
    """

    run: Callable[[], Any]
    explicit_connection: str | None


class Transactions:
    """Decides which transactions one worker rolls back, and when.

    The worker calls the exempt_*() methods at startup, ping() before each job, and rollbacks()
    after each stage of the job.

    Two kinds of transactions date from before the first job, and are exempt from rollbacks:

    - Begun by the caller: a test opens a transaction, and runs a worker inside it.
    - Begun by the setup: a listener of the event child.started runs `SET search_path` with
      autocommit off. A rollback would undo that setting.

    While several async jobs run at once, nothing is rolled back, because another job may be using
    the transaction.
    """

    active: Transactions | None = None  # of the worker that runs jobs in this process

    def __init__(self) -> None:
        # ConcurrentAttempt maintains these two.
        self.concurrent_jobs = 0  # the async jobs that are running now
        self.overlapped = False  # jobs ran at once, so a transaction may be that of another job

        # The connections of Worker.add_connection(). Maps the id() of each to its class and a
        # function that returns the connection, or None after it was garbage-collected.
        self.registered: dict[int, tuple[type[Client], Callable[[], Any]]] = {}
        # A handler may register a connection that only its local variable refers to. This list
        # keeps it alive until the job's last check, so that an open transaction is still noticed.
        self._kept_alive: list[Any] = []

        # The id() of each connection with an exempt transaction, until it is next seen idle.
        self._begun_by_caller: set[int] = set()
        self._begun_by_setup: set[int] = set()

    def add(self, db: Any) -> None:
        """Implements Worker.add_connection()."""
        cls = client_class(db)
        if cls is None:
            raise TypeError(
                "add_connection(): expected a connection of sqlite3, psycopg, psycopg2, PyMySQL or "
                "mysqlclient, or a Session, scoped_session or AsyncSession of SQLAlchemy, got "
                f"{class_name(type(db))}"
            )
        if issubclass(cls, SessionClient):
            SessionClient.watch_savepoints()
        key, registered = id(db), self.registered
        if cls is SqliteClient:  # allows no weak references, so it is kept until it is closed
            registered[key] = cls, lambda: db
        else:
            registered[key] = cls, weakref.ref(db, lambda _: registered.pop(key, None))
        if self.concurrent_jobs <= 1:  # while jobs overlap, no check empties the list
            self._kept_alive.append(db)

    def _clients(self) -> Iterator[Client]:
        """Yields the connections that can be checked now, and forgets those that are gone."""
        if self.concurrent_jobs <= 1:  # otherwise another job may be using them
            for key, (cls, reference) in list(self.registered.items()):
                client = cls(reference())
                if client.db is None or (isinstance(client, SqliteClient) and client.is_closed()):
                    self.registered.pop(key, None)
                else:
                    yield client
        # Django forbids queries on an event loop.
        if "django.db" in sys.modules and not is_loop_running():
            yield from map(DjangoClient, django_connections())

    def _scan_open(self) -> Iterator[tuple[Client, State]]:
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
            if state is State.IMPLICIT and not isinstance(client, SessionClient)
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
        self, client: Client, state: State, *, last: bool, failed: bool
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
            connections = django_connections()
            # A test, which may be counting queries, runs without DEBUG or inside atomic().
            logs_queries = connections and loaded("django.conf", "settings").DEBUG
            if logs_queries and not any(each.in_atomic_block for each in connections):
                loaded("django.db", "reset_queries")()
            for connection in connections:
                if id(connection) not in self._begun_by_caller and not connection.in_atomic_block:
                    connection.close_if_unusable_or_obsolete()
        except Exception as error:
            log_exception("closing Django's database connections", error)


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
    return rollback.explicit_connection or (result if ok else None)


def uncommitted(connection: str) -> UncommittedTransaction:
    return UncommittedTransaction(
        f"the job left a transaction open on {connection}, so it was rolled back; commit or roll "
        "back before returning"
    )
