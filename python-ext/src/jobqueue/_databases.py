# SPDX-License-Identifier: MIT
"""Tells _transactions.py how each database library is used, inspected and rolled back.

Python has no list of open connections, and searching the heap after each job would be too slow. A
worker therefore wraps one or two methods of each library, as soon as the application imports it.
"""
from __future__ import annotations

import functools
import gc
import os
import re
import sys
import threading
import weakref
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any

from ._process import instances
from ._reporting import log_exception
from ._transactions import Tracked, _tracked, current_scope

_WRITTEN_IN_POSTGRESQL = "SELECT txid_current_if_assigned()"
_IDLE, _ACTIVE, _IN_TRANSACTION = 0, 1, 2  # libpq's PGTransactionStatusType

_FIRST_WORD = re.compile(r"(?:[\s(]|/\*.*?\*/|(?:--|#)[^\n]*\n)*+(\w*)", re.DOTALL)
_QUOTED = re.compile(
    r"""'(?:[^'\\]|\\.)*+'|"(?:[^"\\]|\\.)*+"|`[^`]*`|/\*.*?\*/|(?:--|#)[^\n]*""", re.DOTALL
)
_READS = {"select", "show", "explain", "describe", "set", "pragma", "savepoint", "release"}
_READS |= {"begin", "start", "commit", "rollback", "with"}
_WRITE = r"(?<!for )\b(insert|update|delete|merge|replace|call)\b(?!\()"
_WRITE_ANYWHERE, _SECOND_WRITE = re.compile(_WRITE, re.I), re.compile(rf";\s*{_WRITE}", re.I)


def _classify(sql: str | bytes) -> tuple[str, bool]:
    """Returns the first word of a statement, and whether the statement may write."""
    text = sql if isinstance(sql, str) else bytes(sql).decode("latin-1")
    word = _FIRST_WORD.match(text)[1].lower()  # type: ignore[index]
    hidden_write = _WRITE_ANYWHERE if word == "with" else _SECOND_WRITE
    writes = word not in _READS or (
        hidden_write.search(text) and hidden_write.search(_QUOTED.sub(" ", text))
    )
    return word, bool(writes)


def _wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function with wrapper(function, *args, **kwargs)."""
    function = getattr(owner, name)

    @functools.wraps(function)
    def wrapped(*args: Any, **kwargs: Any) -> Any:
        return wrapper(function, *args, **kwargs)

    setattr(owner, name, wrapped)


# ---- drivers ---------------------------------------------------------------------------------

_drivers: dict[type, type[_Driver]] = {}  # by connection class


class _Driver(Tracked):
    """A connection of a database driver."""

    library: str

    @classmethod
    def install(cls, module: Any) -> None:
        raise NotImplementedError

    @classmethod
    def report_use(cls, method: Any, db: Any, /, *args: Any, **kwargs: Any) -> Any:
        cls.use(db)
        return method(db, *args, **kwargs)

    @classmethod
    def opened(cls, db: Any) -> Any:
        """A connection that cannot report its use belongs to the thread that opened it."""
        if threading.current_thread() is threading.main_thread():
            cls.of(db).users = frozenset()
        else:
            cls.use(db, begins=True)
        return db

    def name(self, db: Any) -> str:
        for peer in self.peers:
            if (owner := peer.get()) is not None:
                return peer.name(owner)
        with suppress(Exception):  # a lost connection may not know its database
            return f'the {self.library} connection to "{os.fsdecode(self.database(db))}"'
        return f"a {self.library} connection"

    def database(self, db: Any) -> Any:
        return db.info.dbname


def _driver_of(db: Any) -> type[_Driver] | None:
    for cls in type(db).__mro__:
        if cls in _drivers:
            return _drivers[cls]
    return None


class _Sqlite(_Driver):
    library, reports_use = "sqlite3", False

    @classmethod
    def install(cls, module: Any) -> None:
        """Each connection creates a statement cache with lru_cache(), which reveals the connection.

        A wrapper of connect() would miss `from sqlite3 import connect` and subclasses. An audit
        hook would slow every id() call, and copy.deepcopy() by half.
        """

        def update_wrapper(function: Any, /, *args: Any, **kwargs: Any) -> Any:
            wrapper = function(*args, **kwargs)
            if len(args) == 2 and issubclass(type(args[1]), module.Connection):
                cls.of(cls.opened(args[1]))._refer_through(wrapper)
            return wrapper

        _drivers[module.Connection] = cls
        _wrap(functools, "update_wrapper", update_wrapper)
        with closing(module.connect(":memory:")) as probe:
            if id(probe) not in _tracked:
                raise RuntimeError("this version of Python does not reveal new connections")
        for db in instances(module.Connection):
            with suppress(module.Error):  # closed, or bound to another thread
                module.Connection.cursor(db)
                cls.of(db)

    def _reference(self, db: Any) -> Callable[[], Any]:
        for cache in gc.get_referents(db):
            if getattr(cache, "__wrapped__", None) is db:
                return self._refer_through(cache)
        return lambda: db

    def _refer_through(self, cache: Any) -> Callable[[], Any]:
        """A connection cannot be weakly referenced, but its statement cache, which wraps it, can."""
        reference = weakref.ref(cache, self.forget)
        self.get = lambda: getattr(reference(), "__wrapped__", None)
        return self.get

    def is_open(self, db: Any) -> bool:
        sqlite3 = sys.modules["sqlite3"]
        try:
            if getattr(db, "autocommit", None) is False:  # is always in a transaction
                sqlite3.Connection.cursor(db)
            return bool(db.in_transaction)
        except sqlite3.Error:  # closed, or only another thread could tell
            self.forget()
            return False

    def is_idle(self, db: Any) -> bool:
        with suppress(Exception):
            if self.is_open(db) and db.autocommit is False:
                return not self.has_written(db)
        return not self.is_open(db)

    def has_written(self, db: Any) -> bool:
        """SQLite ignores a change of the journal mode once a transaction has written."""
        for _, schema, file in self._query(db, "PRAGMA database_list"):
            pragma = 'PRAGMA "{}".journal_mode'.format(os.fsdecode(schema).replace('"', '""'))
            mode = os.fsdecode(self._query(db, pragma)[0][0])
            # For a file, the change is one that SQLite refuses in any transaction.
            first, second = ("wal", "delete") if file else ("off", "memory")
            try:
                changed = self._query(db, f"{pragma} = {second if mode == first else first}")
            except sys.modules["sqlite3"].OperationalError as error:
                if "within a transaction" not in str(error):
                    raise
                continue
            if os.fsdecode(changed[0][0]) == mode:
                return True
            self._query(db, f"{pragma} = {mode}")
        return False

    def roll_back(self, db: Any) -> None:
        if getattr(db, "autocommit", None) is True:  # makes rollback() do nothing
            self._query(db, "ROLLBACK")
        db.rollback()

    def database(self, db: Any) -> Any:
        return self._query(db, "PRAGMA database_list")[0][2] or ":memory:"

    @staticmethod
    def _query(db: Any, sql: str) -> Any:
        return sys.modules["sqlite3"].Cursor(db).execute(sql).fetchall()  # without a row factory


class _Psycopg(_Driver):
    library = "psycopg"
    _was_open = False  # before the last command

    @classmethod
    def install(cls, module: Any) -> None:
        def wait(method: Any, db: Any, /, *args: Any, **kwargs: Any) -> Any:
            cls.use(db)._was_open = db.pgconn.transaction_status != _IDLE
            return method(db, *args, **kwargs)

        for connection in (module.Connection, module.AsyncConnection):
            _drivers[connection] = cls
            _wrap(connection, "wait", wait)

    def is_lost(self, db: Any) -> bool:
        return bool(db.broken and self._was_open)

    def is_open(self, db: Any) -> bool:
        return self.is_lost(db) if db.closed else bool(db.pgconn.transaction_status != _IDLE)

    def has_written(self, db: Any) -> bool:
        if db.pgconn.transaction_status != _IN_TRANSACTION:
            return True
        result = db.pgconn.exec_(_WRITTEN_IN_POSTGRESQL.encode())
        return result.ntuples != 1 or result.get_value(0, 0) is not None

    def roll_back(self, db: Any) -> Any:
        if db.pgconn.transaction_status == _ACTIVE:  # rollback() would wait forever for its lock
            raise RuntimeError("a stream() or copy() is unfinished")
        return db.rollback()


class _Psycopg2(_Driver):
    library, reports_use = "psycopg2", False
    _was_open = False  # when it was last inspected

    @classmethod
    def install(cls, module: Any) -> None:
        _drivers[module.extensions.connection] = cls
        _wrap(module, "_connect", cls.obtain)
        if threading.active_count() == 1:  # otherwise their owners are unknown
            for db in instances(module.extensions.connection):
                cls.of(db)

    @classmethod
    def install_pool(cls, module: Any) -> None:
        _wrap(module.AbstractConnectionPool, "_getconn", cls.obtain)

    @classmethod
    def obtain(cls, function: Any, /, *args: Any, **kwargs: Any) -> Any:
        return cls.opened(function(*args, **kwargs))

    def is_lost(self, db: Any) -> bool:
        began = db.status == sys.modules["psycopg2.extensions"].STATUS_BEGIN
        return bool(db.closed == 2 and (began or self._was_open))  # close() sets 1

    def is_open(self, db: Any) -> bool:
        if db.closed:
            return self.is_lost(db)
        self._was_open = bool(db.info.transaction_status != _IDLE)
        return self._was_open

    def has_written(self, db: Any) -> bool:
        with sys.modules["psycopg2.extensions"].cursor(db) as cursor:
            cursor.execute(_WRITTEN_IN_POSTGRESQL)
            return cursor.fetchone()[0] is not None

    def roll_back(self, db: Any) -> None:
        db.rollback()
        if self.is_open(db):  # with autocommit, rollback() does nothing
            db.cursor().execute("ROLLBACK")


class _Asyncpg(_Driver):
    library = "asyncpg"

    @classmethod
    def install(cls, module: Any) -> None:
        _drivers[module.Connection] = cls
        _wrap(module.Connection, "_check_open", cls.report_use)

    def is_lost(self, db: Any) -> bool:
        return bool(db.is_closed())

    def is_open(self, db: Any) -> bool:
        return not db._aborted and bool(db.is_in_transaction())

    async def has_written(self, db: Any) -> bool:
        return await db.fetchval(_WRITTEN_IN_POSTGRESQL) is not None

    async def roll_back(self, db: Any) -> None:
        db._top_xact = None  # or the next transaction() would be a savepoint
        await db.execute("ROLLBACK")

    def database(self, db: Any) -> Any:
        return db._params.database


def _in_mysql_transaction(query: Callable[[bytes], Any]) -> bool:
    try:
        query(b"SET TRANSACTION READ WRITE")  # fails during a transaction
    except Exception:  # a lost connection may have had a transaction too
        return True
    return False


class _Mysql(_Driver):
    """PyMySQL and mysqlclient, which have no reliable status, so their statements are followed."""

    library = "MySQL"
    _may_be_open = True  # until the connection has been asked
    _wrote = False
    _query: Any  # the original method

    @classmethod
    def install(cls, module: Any) -> None:
        def query(method: Any, db: Any, sql: Any, /, *args: Any, **kwargs: Any) -> Any:
            cls.use(db)._note(db, sql)
            return method(db, sql, *args, **kwargs)

        def begin(method: Any, db: Any) -> Any:
            cls.use(db)._note(db, "BEGIN")
            return method(db)

        def start_over(method: Any, db: Any, /, *args: Any, **kwargs: Any) -> Any:
            cls.of(db)._may_be_open = cls.of(db)._wrote = False
            return method(db, *args, **kwargs)

        def end(method: Any, db: Any) -> None:
            method(db)  # if this fails, the transaction may still be open
            cls.of(db)._may_be_open = cls.of(db)._wrote = False

        if module.Connection in _drivers:  # after pymysql.install_as_MySQLdb()
            return
        _drivers[module.Connection] = cls
        cls._query = staticmethod(module.Connection.query)
        _wrap(module.Connection, "query", query)
        _wrap(module.Connection, "begin", begin)
        _wrap(module.Connection, "commit", end)
        _wrap(module.Connection, "rollback", end)
        _wrap(module.Connection, "__init__", start_over)
        _wrap(module.Connection, "close", start_over)

    def _note(self, db: Any, sql: Any) -> None:
        word, writes = _classify(sql)
        if word == "commit":
            self._wrote = False
        if self._may_be_open or word in ("begin", "start", "xa", "call") or not db.get_autocommit():
            self._may_be_open = True
            self._wrote |= writes

    def is_open(self, db: Any) -> bool:
        """Asks the server if necessary, because many statements end a transaction implicitly."""
        if self._may_be_open and not _in_mysql_transaction(functools.partial(self._query, db)):
            self._may_be_open = self._wrote = False
        return self._may_be_open

    def is_lost(self, db: Any) -> bool:
        return not db.open

    def has_written(self, db: Any) -> bool:
        return self._wrote

    def roll_back(self, db: Any) -> None:
        db.rollback()

    def database(self, db: Any) -> Any:
        return db.db


class _PyMySQL(_Mysql):
    library = "PyMySQL"


class _Mysqlclient(_Mysql):
    library = "mysqlclient"


# ---- frameworks ------------------------------------------------------------------------------


class _Django(Tracked):
    """Django's wrapper of a driver's connection. It may belong to a thread of sync_to_async().

    The public methods refuse to run in another thread or in an event loop, so these use the
    methods that database backends implement.
    """

    order = 1

    @classmethod
    def install(cls, module: Any) -> None:
        def use(method: Any, db: Any, /, *args: Any, **kwargs: Any) -> Any:
            tracked = cls.use(db)
            result = method(db, *args, **kwargs)
            if driver := _driver_of(db.connection):
                driver.use(db.connection).peers = (tracked,)
            return result

        # These all call ensure_connection(), but test runners would remove a wrapper of that.
        for name in ("_cursor", "get_autocommit", "set_autocommit"):
            _wrap(module.BaseDatabaseWrapper, name, use)

    def name(self, db: Any) -> str:
        return f'the Django database "{db.alias}"'

    def is_idle(self, db: Any) -> bool:
        return not db.in_atomic_block and (
            db.connection is None or db.autocommit == db.settings_dict["AUTOCOMMIT"]
        )

    def is_open(self, db: Any) -> bool:
        has_state = db.needs_rollback or db.run_on_commit or not self.is_idle(db)
        driver = _driver_of(db.connection)
        return bool(has_state or driver and driver.of(db.connection).is_open(db.connection))

    def has_written(self, db: Any) -> bool:
        if db.in_atomic_block and (db.needs_rollback or db.run_on_commit):
            return True
        return _driver_of(db.connection) is None and not self.is_idle(db)

    def roll_back(self, db: Any) -> None:
        if db.closed_in_transaction:
            db.connection = None
        db.in_atomic_block = db.needs_rollback = db.closed_in_transaction = False
        db.savepoint_ids, db.atomic_blocks, db.run_on_commit = [], [], []
        if db.connection is None:
            return
        driver = _driver_of(db.connection)
        try:
            if driver:
                driver.of(db.connection).roll_back(db.connection)
            else:
                db._rollback()
            db.autocommit = db.settings_dict["AUTOCOMMIT"]
            db._set_autocommit(db.autocommit)
        except Exception:  # Django reconnects
            if driver:
                driver.of(db.connection).forget()
            with suppress(Exception):
                db._close()
            db.connection = None


def in_manual_django_transaction(wrapper: Any) -> bool:
    """Whether autocommit is off and a transaction is open. Also works without a worker."""
    db = wrapper.connection
    if wrapper.autocommit or db is None:
        return False
    if wrapper.vendor == "mysql":
        return _in_mysql_transaction(db.query)
    if wrapper.vendor == "postgresql":
        return not db.closed and bool(db.info.transaction_status != _IDLE)
    return bool(getattr(db, "in_transaction", False))


def _call_sqlalchemy(function: Callable[[], Any], is_async: bool) -> Any:
    return sys.modules["sqlalchemy.util"].greenlet_spawn(function) if is_async else function()


class _Connection(Tracked):
    """SQLAlchemy's Connection, which an AsyncConnection wraps."""

    order = 1
    _wrote = _began = False  # according to its statements
    _has_driver = False  # a _Driver knows better

    @classmethod
    def install(cls, module: Any) -> None:
        def begin(db: Any) -> None:
            tracked = cls.use(db, begins=True)
            tracked._wrote = tracked._began = False

        def execute(db: Any, cursor: Any, statement: str, *args: Any) -> None:
            cls.use(db)._note(db, statement)

        def checkout(connection: Any, record: Any, proxy: Any) -> None:
            if driver := _driver_of(record.driver_connection):
                driver.use(record.driver_connection).peers = ()

        def invalidate(connection: Any, record: Any, error: Any) -> None:
            if driver := _driver_of(record.driver_connection):
                driver.of(record.driver_connection).forget()

        if hasattr(module.engine.Connection, "get_transaction"):  # since 1.4
            module.event.listen(module.engine.Engine, "begin", begin)
            module.event.listen(module.engine.Engine, "before_cursor_execute", execute)
            module.event.listen(module.pool.Pool, "checkout", checkout)
            module.event.listen(module.pool.Pool, "invalidate", invalidate)

    def _note(self, db: Any, statement: str) -> None:
        word, writes = _classify(statement)
        self._began |= word in ("begin", "start")
        self._wrote |= writes
        connection = db.connection.driver_connection
        if driver := _driver_of(connection):
            self._has_driver = True
            driver.use(connection).peers = (self, *self.peers)

    def name(self, db: Any) -> str:
        return f"the SQLAlchemy connection to {db.engine.url.set(query={})!r}"

    def is_open(self, db: Any) -> bool:
        return db.get_transaction() is not None

    def has_written(self, db: Any) -> bool:
        if db.invalidated:
            return self._wrote
        if self._has_driver:
            return False
        return self._wrote and (self._began or not db._is_autocommit_isolation())

    def roll_back(self, db: Any) -> Any:
        def roll_back() -> None:
            try:
                db.get_transaction().rollback()
            except Exception:  # SQLAlchemy reconnects
                db.invalidate()
                if self.is_open(db):
                    db.get_transaction().rollback()

        return _call_sqlalchemy(roll_back, db.dialect.is_async)


class _Session(Tracked):
    """SQLAlchemy's Session, which scoped_session and AsyncSession wrap."""

    order = 0
    _is_async = False

    @classmethod
    def install(cls, module: Any) -> None:
        def create(db: Any, transaction: Any) -> None:
            if transaction.parent is None:
                cls.use(db, begins=True).peers = ()
            else:
                cls.use(db)

        def connect(db: Any, transaction: Any, connection: Any) -> None:
            tracked, peer = cls.use(db), _Connection.use(connection)
            if peer not in tracked.peers:
                tracked.peers, peer.peers = (*tracked.peers, peer), (tracked,)
            tracked._is_async = connection.dialect.is_async

        def execute(state: Any) -> None:
            cls.use(state.session)

        if hasattr(module.Session, "get_transaction"):  # since 1.4
            listen = sys.modules["sqlalchemy.event"].listen
            listen(module.Session, "after_transaction_create", create)
            listen(module.Session, "after_begin", connect)
            listen(module.Session, "before_attach", lambda db, instance: cls.use(db))
            listen(module.Session, "do_orm_execute", execute)

    def name(self, db: Any) -> str:
        with suppress(Exception):  # it may have several engines, or none
            return f"the SQLAlchemy session for {db.bind.engine.url.set(query={})!r}"
        return "a SQLAlchemy session"

    def is_open(self, db: Any) -> bool:
        return bool(db.in_transaction())

    def is_idle(self, db: Any) -> bool:
        return not (db.in_transaction() and db.is_active)  # a failed flush has rolled back

    def has_written(self, db: Any) -> bool:
        return bool(not db.is_active or db.new or db.deleted or any(map(db.is_modified, db.dirty)))

    def roll_back(self, db: Any) -> Any:
        def roll_back() -> None:
            try:
                while db.in_transaction():  # version 1.4 ends one savepoint at a time
                    db.rollback()
            except Exception:  # SQLAlchemy reconnects
                db.invalidate()

        return _call_sqlalchemy(roll_back, self._is_async)

    def reset(self, db: Any) -> None:
        db.expire_all()


# ---- installation ----------------------------------------------------------------------------


def _follow_executor_calls(module: Any) -> None:
    """Runs each call of a ThreadPoolExecutor in the scope that submitted it.

    The threads outlive the job, so a transaction left in one would swallow later jobs' writes.
    """

    def create(method: Any, call: Any, /, *args: Any, **kwargs: Any) -> None:
        method(call, *args, **kwargs)
        call.jobqueue_scope = scope = current_scope.get()
        if scope:
            scope.thread_calls.add(call.future)
            call.future.add_done_callback(scope.thread_calls.discard)

    def run(method: Any, call: Any, /, *args: Any) -> None:
        token = current_scope.set(getattr(call, "jobqueue_scope", None))
        try:
            method(call, *args)
        finally:
            current_scope.reset(token)

    _wrap(module._WorkItem, "__init__", create)
    _wrap(module._WorkItem, "run", run)


_pending: dict[str, Callable[[Any], None]] = {
    "concurrent.futures.thread": _follow_executor_calls,
    "sqlite3": _Sqlite.install,
    "psycopg": _Psycopg.install,
    "psycopg2": _Psycopg2.install,
    "psycopg2.pool": _Psycopg2.install_pool,
    "asyncpg": _Asyncpg.install,
    "pymysql.connections": _PyMySQL.install,
    "MySQLdb.connections": _Mysqlclient.install,
    "django.db.backends.base.base": _Django.install,
    "sqlalchemy": _Connection.install,
    "sqlalchemy.orm": _Session.install,
}


def _install(name: str) -> None:
    if name in _pending and (module := sys.modules.get(name)) is not None:
        try:
            _pending.pop(name)(module)
        except Exception as error:
            log_exception(f"preparing to detect open transactions of {name}", error)


class _ImportHook:
    """Installs the wrappers of a library that a job imports, before the job uses it."""

    @classmethod
    def find_spec(cls, name: str, path: Any, target: Any = None) -> Any:
        def exec_module(method: Any, module: Any) -> None:
            method(module)
            _install(module.__name__)

        if name in _pending:
            finders: list[Any] = sys.meta_path
            for finder in finders[finders.index(cls) + 1 :]:
                if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, path, target)):
                    if hasattr(spec.loader, "exec_module"):
                        _wrap(spec.loader, "exec_module", exec_module)
                    return spec
        return None


def watch() -> None:
    """Starts to track database connections, for the rest of the process's life."""
    finders: list[Any] = sys.meta_path
    if _ImportHook not in finders:
        finders.insert(0, _ImportHook)
        for name in list(_pending):
            _install(name)
