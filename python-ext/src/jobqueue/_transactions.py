# SPDX-License-Identifier: MIT
"""Finds and rolls back the database transactions that a job or a listener leaves open (rule D7).

A process may also hold transactions of other jobs and of the application's threads. Each connection
therefore records who has used it since it was last idle. A transaction is rolled back when all of
those users have finished. _databases.py reports the uses, and knows the individual libraries.
"""
from __future__ import annotations

import asyncio
import contextvars
import gc
import inspect
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from ._reporting import log_exception

T = TypeVar("T", bound="Tracked")
# The scope in which a connection was used, if any, and a weak reference to the task or thread.
User = tuple["Scope | None", Callable[[], Any]]

current_scope: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("scope", default=None)
_running: set[Scope] = set()
_tracked: dict[int, Tracked] = {}  # by the id of the object
_unassigned: set[Tracked] = set()  # used outside any scope, or unable to report their use


def _current_user() -> User:
    scope = current_scope.get()
    loop = scope and asyncio._get_running_loop()
    return scope, weakref.ref(loop and asyncio.current_task(loop) or threading.current_thread())


class Tracked:
    """A connection or an ORM session. Each library has a subclass.

    The reference is weak, because applications rely on the garbage collector to close connections.
    """

    order = 2  # sessions are rolled back first, then a framework's connections, then a driver's
    reports_use = True

    def __init__(self, db: Any) -> None:
        self.key = id(db)
        self.get = self._reference(db)
        self.users: frozenset[User] = frozenset()
        self.peers: tuple[Tracked, ...] = ()  # other layers that take part in its transaction

    def _reference(self, db: Any) -> Callable[[], Any]:
        return weakref.ref(db, self.forget)

    @classmethod
    def of(cls: type[T], db: Any) -> T:
        """Returns the record of an object, which is created if necessary."""
        tracked: Any = _tracked.get(id(db))
        if tracked is None:
            tracked = _tracked[id(db)] = cls(db)
            if not cls.reports_use:
                _unassigned.add(tracked)
        return tracked  # type: ignore[no-any-return]

    @classmethod
    def use(cls: type[T], db: Any, begins: bool = False) -> T:
        """Records that the calling code is about to use the object."""
        if (tracked := _tracked.get(id(db))) is None:
            tracked = cls.of(db)
            tracked.users = _CALLER
        user = _current_user()
        scope = user[0]
        if begins or user not in tracked.users or len(tracked.users) > 1:
            earlier = frozenset() if begins or tracked.is_idle(db) else tracked.users
            tracked.users = earlier | {user}
        if scope is None:
            _unassigned.add(tracked)
        elif scope in _running:
            scope.used.add(tracked)
        return tracked  # type: ignore[return-value]

    def forget(self, _: object = None) -> None:
        if _tracked.get(self.key) is self:
            del _tracked[self.key]
        _unassigned.discard(self)
        self.get = lambda: None

    def all_users(self) -> frozenset[User]:
        users = self.users
        for peer in self.peers:
            if (db := peer.get()) is not None and not peer.is_idle(db):
                users |= peer.users
        return users

    def is_idle(self, db: Any) -> bool:
        """Whether its next user would begin a transaction instead of joining one."""
        return not self.is_open(db)

    def is_lost(self, db: Any) -> bool:
        """Whether the connection is known to have been lost during a transaction."""
        return False

    def reset(self, db: Any) -> None:
        """Drops cached data at the end of a job."""

    def name(self, db: Any) -> str:
        raise NotImplementedError

    def is_open(self, db: Any) -> bool:
        """Whether there is anything to roll back."""
        raise NotImplementedError

    def has_written(self, db: Any) -> bool | Awaitable[bool]:
        """False only if the open transaction is known to have only read. An error means True."""
        raise NotImplementedError

    def roll_back(self, db: Any) -> object:
        """Raises if the object is not usable afterwards. May return an awaitable."""
        raise NotImplementedError


# The user of a transaction that began before the worker did.
_CALLER: frozenset[User] = frozenset([(None, weakref.ref(threading.main_thread()))])


def forget_inherited() -> None:
    """Keeps a forked child from touching the transactions of the master."""
    for tracked in list(_tracked.values()):
        db = tracked.get()
        if db is None or tracked.reports_use or tracked.is_open(db):
            tracked.forget()


class Scope:
    """One attempt of a job, or the listeners of one event, as a context manager.

    It includes its executor calls, and the tasks and threads that inherit its context variables.
    """

    def __init__(self, is_child: bool) -> None:
        self.used: set[Tracked] = set()
        self.thread_calls: set[Future[Any]] = set()  # submitted to a ThreadPoolExecutor
        self.at_end: list[Callable[[], Any]] = []
        self.is_clean = True  # False after a rollback has failed
        self._is_child = is_child
        self._thread = threading.current_thread()
        self._overlapped = False  # with another scope

    def __enter__(self) -> Scope:
        if _running:
            self._overlapped = next(iter(_running))._overlapped = True
        elif _unassigned:
            self._note_earlier_transactions()
        _running.add(self)
        self._token = current_scope.set(self)
        return self

    def __exit__(self, *exc_info: object) -> None:
        try:
            for tracked in list(self.used):
                if (db := tracked.get()) is not None and not self._is_in_use(tracked.all_users()):
                    tracked.reset(db)
            while self.at_end:
                self.at_end.pop()()
        except Exception as error:
            log_exception("resetting a database connection", error)
        finally:
            _running.discard(self)
            self.used.clear()
            current_scope.reset(self._token)

    def _note_earlier_transactions(self) -> None:
        """If a connection cannot report its use, only its state shows who began a transaction."""
        for tracked in list(_unassigned):
            if tracked.reports_use or (db := tracked.get()) is None:
                continue
            actors = (actor() for _, actor in tracked.users)
            if not any(isinstance(a, threading.Thread) and a is not self._thread for a in actors):
                tracked.users = frozenset() if tracked.is_idle(db) else tracked.users or _CALLER

    def _is_in_use(self, users: frozenset[User]) -> bool:
        return any(self._is_active(scope, actor()) for scope, actor in users)

    def _is_active(self, scope: Scope | None, actor: Any) -> bool:
        """Whether a user may still commit."""
        if scope is not self and scope in _running:
            return True
        if actor is None:
            return False
        if not isinstance(actor, threading.Thread):
            return not actor.done() and actor is not asyncio.current_task(actor.get_loop())
        if scope is not None:
            is_calling = not all(call.done() for call in list(scope.thread_calls))
            return is_calling and actor is not scope._thread
        # The code that started an inline worker continues afterwards. A child never returns.
        return actor.is_alive() and not (self._is_child and actor is self._thread)

    def open_transactions(self) -> list[Tracked]:
        """Returns the objects that this scope must roll back."""
        if not self.used and not _unassigned:
            return []
        found = [t for t in self.used | _unassigned if self._must_roll_back(t)]
        if any(tracked.is_lost(tracked.get()) for tracked in found if tracked.get() is not None):
            gc.collect()  # the application may have noticed the loss, and replaced the connection
        return sorted(found, key=lambda tracked: tracked.order)

    def callers_transaction(self) -> str | None:
        """Names a connection on which the calling task or thread is inside a transaction.

        It ignores those of the job's other tasks, and one that a test has opened around the job.
        """
        caller = _current_user()
        for tracked in sorted(self.used | _unassigned, key=lambda tracked: tracked.order):
            if (db := tracked.get()) is None:
                continue
            users = tracked.all_users()
            outside = frozenset(user for user in users if user[0] is not self)
            is_own = caller in users and not self._is_in_use(outside)
            if (is_own or self._must_roll_back(tracked)) and not tracked.is_idle(db):
                return tracked.name(db)
        return None

    def _must_roll_back(self, tracked: Tracked) -> bool:
        if (db := tracked.get()) is None:
            return False
        users = tracked.all_users()
        scopes = {scope for scope, _ in users}
        # If no scope is known to have used it, any running one may have.
        if self not in scopes and (len(_running) > 1 or any(scopes)):
            return False
        return not self._is_in_use(users) and tracked.is_open(db)

    async def roll_back(
        self, found: list[Tracked], wait: Callable[[Any], Awaitable[Any]]
    ) -> tuple[str | None, bool]:
        """Returns the name of a connection that had written, and whether this scope wrote.

        `wait` awaits the calls of async clients.
        """

        async def call(method: Callable[[Any], Any], db: Any) -> Any:
            result = method(db)
            return await wait(result) if inspect.isawaitable(result) else result

        name, is_own = None, not self._overlapped
        objects = [(tracked, db) for tracked in found if (db := tracked.get()) is not None]
        for tracked, db in objects:  # first, because a rollback also affects the other layers
            try:
                written = await call(tracked.has_written, db)
            except BaseException:  # aborted, disconnected or interrupted
                written = True
            if written:
                name = name or tracked.name(db)
                is_own = is_own or tracked in self.used
        for tracked, db in objects:
            try:
                if self._must_roll_back(tracked):  # a pool may have lent it to another job by now
                    await call(tracked.roll_back, db)
            except BaseException as error:
                log_exception(f"rolling back the transaction on {tracked.name(db)}", error)
                tracked.forget()
                self.is_clean = False
        return name, is_own
