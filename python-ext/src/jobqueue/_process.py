# SPDX-License-Identifier: MIT
"""The application's state in a child process: what the child inherits, and what runs at its exit.

The master is the process that loads the application and forks the children, which run the jobs.
See doc/guides/forking.md. Optional libraries are looked up in sys.modules and never imported.
"""
from __future__ import annotations

import atexit
import gc
import io
import logging
import os
import signal
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, NoReturn

from ._reporting import log_exception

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
_STANDARD_STREAMS = ("stdout", 1), ("stderr", 2)
# A child ignores these signals because they are meant for the master.
MASTER_SIGNALS: set[int] = {
    getattr(signal, f"SIG{name}") for name in "TERM INT QUIT HUP USR1 USR2 CONT".split()
}

# The files and log handlers that may have buffered output. A child cannot find the inherited ones
# by itself, because scanning the master's objects would copy every copy-on-write page.
_files: weakref.WeakSet[Any] = weakref.WeakSet()
_log_handlers: weakref.WeakSet[Any] = weakref.WeakSet()


def _loaded(module: str, name: str) -> Any:
    """Returns module.name, or None if the application has not imported the module."""
    return getattr(sys.modules.get(module), name, None)


def instances(cls: Any) -> list[Any]:
    """Live instances of `cls`, which may be None. In a child, inherited ones are excluded."""
    # isinstance() would evaluate lazy proxies through their __class__ attribute.
    return [item for item in gc.get_objects() if issubclass(type(item), cls)] if cls else []


def sentry_client() -> Any:
    """Returns Sentry's client, or None unless the application has initialized Sentry."""
    if get_client := _loaded("sentry_sdk", "get_client"):
        return client if (client := get_client()).is_active() else None
    hub = _loaded("sentry_sdk", "Hub")  # before version 2
    return hub.current.client if hub else None


@contextmanager
def _logging_errors(operation: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        log_exception(operation, error)


def exit_status(error: SystemExit) -> int:
    """Returns the exit status that the interpreter would use."""
    if error.code is None:
        return 0
    return error.code if isinstance(error.code, int) else 1


def flush_output() -> None:
    """Flushes stdout and stderr, ignoring errors such as a broken pipe."""
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except Exception:  # closed, replaced, or full
            pass


def flush_files() -> None:
    """Flushes stdout, stderr and the plain files that are known to be open for writing only."""
    flush_output()
    for file in list(_files):
        with suppress(OSError, ValueError):  # closed or detached
            writer = getattr(file, "buffer", file)
            if type(writer) is io.BufferedWriter and type(writer.raw) is io.FileIO:
                file.flush()


def _flush_buffers() -> None:
    """Finds and remembers this process's files and log handlers, and flushes them and Sentry."""
    for item in instances((io.TextIOWrapper, io.BufferedWriter, logging.Handler)):
        with suppress(TypeError):  # not hashable
            (_log_handlers if isinstance(item, logging.Handler) else _files).add(item)
    for handler in list(_log_handlers):
        with _logging_errors("flushing a log handler"), suppress(OSError, ValueError):
            if getattr(handler, "flushOnClose", True):
                handler.flush()
    flush_files()
    with _logging_errors("flushing Sentry"):
        if client := sentry_client():
            client.flush()


# ---- in the master ---------------------------------------------------------------------------


def prepare_pool() -> str:
    """Closes Django's connections and flushes buffers. The C extension calls it before forking.

    Returns the name of a database library, such as "psycopg", that still has an open connection
    which the children would share, or "" if there is none.
    """
    with _logging_errors("closing Django's database connections"):
        _close_django_connections()
    _flush_buffers()  # or every child would write their contents again
    gc.collect()  # closes connections that are no longer reachable
    clients = {_loaded(module, name): (module, test) for module, name, test in _DATABASE_CLIENTS}
    for connection in instances(tuple(filter(None, clients))):
        module, is_open = next(clients[cls] for cls in type(connection).__mro__ if cls in clients)
        with suppress(AttributeError):  # its constructor failed
            if is_open(connection):
                return module.partition(".")[0]
    return ""


def django_connections() -> Any:
    """Django's database connections of this thread. Empty if Django is not in use."""
    connections = _loaded("django.db", "connections")
    if connections is None or not _loaded("django.conf", "settings").configured:
        return ()
    if _loaded("django", "VERSION") < (4, 1):
        with suppress(Exception):  # loads the backend of every alias
            return connections.all()
        return ()
    return connections.all(initialized_only=True)


def _close_django_connections() -> None:
    """Closes the connections outside atomic() blocks. Django reconnects on the next query."""
    for connection in django_connections():
        if not connection.in_atomic_block:
            connection.close()
            if getattr(connection, "pool", None):
                connection.close_pool()


# ---- at the start of a forked child ----------------------------------------------------------


def reset_after_fork(finish: Callable[[], Any]) -> None:
    """Drops the exit handlers and the random state inherited from the master.

    `finish` ends the process.
    """
    # atexit runs the newest function first. This one ends the process, so the functions that the
    # master registered earlier never run in the child.
    atexit.register(_flush_and_finish, finish)
    if seed := _loaded("numpy.random", "seed"):
        seed()


def enable_line_buffering() -> None:
    """Keeps complete lines of output from being lost if the process is killed."""
    for name, fd in _STANDARD_STREAMS:
        stream = getattr(sys, name)
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(line_buffering=True)
            # A child's output is a pipe. If the master's was a file, the inherited stream still
            # believes that it can seek, and must be replaced.
            if (
                stream is getattr(sys, f"__{name}__")
                and stream.seekable()
                and not os.path.isfile(fd)
            ):
                _open_standard_stream(name, fd)


def _open_standard_stream(name: str, fd: int) -> None:
    old = getattr(sys, f"__{name}__")
    with suppress(OSError):
        stream = open(fd, "w", buffering=1, encoding=old.encoding, errors=old.errors, closefd=False)
        setattr(sys, name, stream)


# ---- in a process that a handler has forked ------------------------------------------------


def restore_signals() -> None:
    """Undoes the child's signal setup, so that multiprocessing can terminate the new process."""
    signal.signal(signal.SIGURG, signal.SIG_DFL)  # a child uses it to interrupt jobs
    # The C library has changed these signals without Python's knowledge. Python still reports the
    # earlier handlers, and setting them again puts them back into effect.
    for signal_number in MASTER_SIGNALS:
        handler = signal.getsignal(signal_number)
        if handler is not None:
            signal.signal(signal_number, handler)


def exit_fork(error: BaseException | None) -> NoReturn:
    """Ends the process when it returns from the handler, so that it cannot act as a worker."""
    status = 0
    if isinstance(error, SystemExit):
        status = exit_status(error)
    elif error is not None:
        status = 1
        with suppress(BaseException):
            sys.excepthook(type(error), error, error.__traceback__)
    flush_output()
    os._exit(status & 255)


# ---- around a job ----------------------------------------------------------------------------


def reopen_standard_streams() -> None:
    """Replaces a stdout or stderr that a job has closed."""
    try:
        if not sys.stdout.closed and not sys.stderr.closed:
            return
    except (AttributeError, ValueError):  # the other stream may still be closed
        pass
    for name, fd in _STANDARD_STREAMS:
        try:
            if getattr(sys, name).closed:
                _open_standard_stream(name, fd)
        except (AttributeError, ValueError):  # the stream is None, or detached
            pass


# ---- at the exit of a child ------------------------------------------------------------------


def roll_back_sqlite() -> None:
    """Keeps exit handlers from committing the transaction of an interrupted job."""
    for connection in instances(_loaded("sqlite3", "Connection")):
        with suppress(Exception):  # closed, not in a transaction, or owned by another thread
            connection.execute("ROLLBACK")


def exit_child(finish: Callable[[], Any], interrupted: bool) -> None:
    """Follows the interpreter's exit sequence, then calls `finish`, which ends the process.

    A child must not unwind into the master's code, and Python has no public function that runs this
    sequence. These are the two calls that multiprocessing makes in its forked processes.
    """
    try:
        # The threads of an interrupted job must not continue its work.
        if not interrupted:
            if threading.active_count() > 1:
                _flush_buffers()  # a thread may block until the master kills this process
            threading._shutdown()  # type: ignore[attr-defined]
        atexit._run_exitfuncs()
    finally:
        _flush_and_finish(finish)


def _flush_and_finish(finish: Callable[[], Any]) -> None:
    try:
        _flush_buffers()
        with _logging_errors("closing log handlers"):
            logging.shutdown()
        flush_output()
        finish()
    finally:
        os._exit(1)  # reached only if finish() has not ended the process
