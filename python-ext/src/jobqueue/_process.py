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
import queue
import signal
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any, NoReturn

from ._reporting import log_exception

# Database clients that do not reconnect after a fork, so that children would share an open
# connection: (module, connection class, test for an open connection).
_DATABASE_CLIENTS: list[tuple[str, str, Callable[[Any], Any]]] = [
    ("psycopg", "BaseConnection", lambda connection: not connection.closed),
    ("psycopg2.extensions", "connection", lambda connection: not connection.closed),
    ("pymysql.connections", "Connection", lambda connection: connection.open),
    ("MySQLdb.connections", "Connection", lambda connection: connection.open),
    ("asyncpg", "Connection", lambda connection: not connection.is_closed()),
    # An open pool needs its threads, even if it has no connection yet.
    ("psycopg_pool.base", "BasePool", lambda pool: not pool.closed and pool.max_size),
]
_NO_SCOPE = nullcontext()
_FILE_TYPES = (io.TextIOWrapper, io.BufferedWriter)
# A child ignores these signals because they are meant for the master.
MASTER_SIGNALS: set[int] = {
    getattr(signal, f"SIG{name}") for name in "TERM INT QUIT HUP USR1 USR2 CONT".split()
}

# Collected once in the master. Scanning all objects in each child would touch, and so copy, every
# copy-on-write page.
_files: weakref.WeakSet[Any] = weakref.WeakSet()
_log_listeners: weakref.WeakSet[Any] = weakref.WeakSet()
_executors: weakref.WeakSet[Any] = weakref.WeakSet()


def _loaded(module: str, name: str) -> Any:
    """Returns module.name, or None if the application has not imported the module."""
    return getattr(sys.modules.get(module), name, None)


def instances(cls: Any) -> list[Any]:
    """Live instances of `cls`, which may be None. In a child, inherited ones are excluded."""
    # isinstance() would evaluate lazy proxies through their __class__ attribute.
    return [item for item in gc.get_objects() if issubclass(type(item), cls)] if cls else []


def _log_handlers() -> list[Any]:
    """All handlers, newest first, so that a buffering handler precedes its target."""
    handlers = [reference() for reference in reversed(_loaded("logging", "_handlerList"))]
    return [handler for handler in handlers if handler is not None]


def _multiprocessing_log_queues() -> set[Any]:
    """The multiprocessing queues that QueueHandlers write to. Each has a sender thread."""
    cls = _loaded("multiprocessing.queues", "Queue") or ()
    queues = (getattr(handler, "queue", None) for handler in _log_handlers())
    return {log_queue for log_queue in queues if isinstance(log_queue, cls)}


def _sentry_client() -> Any:
    if get_client := _loaded("sentry_sdk", "get_client"):
        return get_client()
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


# ---- in the master ---------------------------------------------------------------------------


def prepare_pool() -> str:
    """Called before the first fork. Returns the name of a connected database client, or ""."""
    with _logging_errors("closing Django's database connections"):
        _close_django_connections()
    _files.update(instances(_FILE_TYPES))
    _log_listeners.update(instances(_loaded("logging.handlers", "QueueListener")))
    _executors.update(instances(_loaded("concurrent.futures", "Executor")))
    _flush_files()
    gc.collect()  # closes connections that are no longer reachable
    for module, name, is_open in _DATABASE_CLIENTS:
        for connection in instances(_loaded(module, name)):
            with suppress(AttributeError):  # its constructor failed
                if is_open(connection):
                    return module.partition(".")[0]
    return ""


def _django_connections() -> Any:
    """Django's database connections of this thread. Empty if Django is not in use."""
    connections = _loaded("django.db", "connections")
    if connections is None or not _loaded("django.conf", "settings").configured:
        return ()
    return connections.all()


def _close_django_connections() -> None:
    """Django reconnects on the next query."""
    for connection in _django_connections():
        if not connection.in_atomic_block:
            connection.close()
            if getattr(connection, "pool", None):
                connection.close_pool()


# ---- at the start of a forked child ----------------------------------------------------------


def reset_after_fork(finish: Callable[[], Any]) -> None:
    """Drops the exit handlers, buffered output and threads inherited from the master.

    `finish` ends the process.
    """
    # atexit runs the newest function first. This one ends the process, so the functions that the
    # master registered earlier never run in the child.
    atexit.register(_flush_and_finish, finish)
    finalize: Any = weakref.finalize  # removes a TemporaryDirectory, for example
    for finalizer in list(finalize._registry):
        finalizer.atexit = False
    finalize._registered_with_atexit = False

    _files.update(filter(_writer_of, (getattr(h, "stream", None) for h in _log_handlers())))
    for file in list(_files):
        with suppress(OSError, ValueError):
            _discard_buffer(file)
    for stream in (sys.__stdout__, sys.__stderr__):
        with suppress(OSError, ValueError):
            _refresh_seekable(stream)
    with _logging_errors("resetting log handlers after the fork"):
        _reset_logging()
    with _logging_errors("resetting Sentry after the fork"):
        _reset_sentry()
    with _logging_errors("resetting executors after the fork"):
        _reset_executors()
        _reset_fork_server()
    if seed := _loaded("numpy.random", "seed"):
        seed()


def _writer_of(file: Any) -> Any:
    """The buffer of a plain file that is open for writing only, otherwise None."""
    writer = file.buffer if type(file) is io.TextIOWrapper else file
    return writer if type(writer) is io.BufferedWriter and type(writer.raw) is io.FileIO else None


def _discard_buffer(file: Any) -> None:
    """Drops the master's unwritten data, and the lock that one of its threads may have held."""
    writer = _writer_of(file)
    if writer is None or writer.closed:
        return
    raw = writer.raw
    writer.__init__(io.BytesIO())
    try:
        file.flush()
    finally:
        writer.__init__(raw)


def _refresh_seekable(stream: Any) -> None:
    """Makes the stream report that it is not seekable.

    Python cached that the master's output is a seekable file, but a child writes to a pipe.
    """
    if stream is None or not stream.seekable() or os.path.isfile(stream.fileno()):
        return
    getattr(stream.buffer, "raw", stream.buffer).seekable = lambda: False
    stream.__init__(
        stream.buffer, stream.encoding, stream.errors, write_through=stream.write_through
    )


def _reset_logging() -> None:
    handlers = sys.modules.get("logging.handlers")
    if handlers is None:
        return
    for handler in _log_handlers():
        if isinstance(handler, handlers.BufferingHandler):
            handler.buffer.clear()
        elif isinstance(handler, handlers.SocketHandler) and handler.sock:
            handler.sock.close()  # otherwise the handler loses a record before it reconnects
            handler.sock = None
    for log_queue in _multiprocessing_log_queues():
        log_queue._after_fork()  # multiprocessing does this only in its own processes
    active_listeners = [listener for listener in _log_listeners if listener._thread]
    _log_listeners.clear()
    for listener in active_listeners:
        # Only an in-process queue needs a listener in the child. Records on other queues, such as
        # multiprocessing's, still reach the master's listener.
        if isinstance(listener.queue, (queue.Queue, queue.SimpleQueue)):
            _restart_log_listener(listener)


def _restart_log_listener(listener: Any) -> None:
    inherited = listener.queue
    listener.queue = queue.Queue(getattr(inherited, "maxsize", 0))
    for handler in _log_handlers():
        if getattr(handler, "queue", None) is inherited:
            handler.queue = listener.queue
    listener._thread = None
    listener.start()
    _log_listeners.add(listener)


def _reset_executors() -> None:
    """An inherited executor would wait for the master's threads or share its result pipe."""
    threads: Any = _loaded("concurrent.futures.thread", "ThreadPoolExecutor")
    processes: Any = _loaded("concurrent.futures.process", "ProcessPoolExecutor")
    for pool in list(_executors):
        if threads and isinstance(pool, threads):
            pool._work_queue, pool._threads = queue.SimpleQueue(), set()
            pool._idle_semaphore = threading.Semaphore(0)
        elif processes and isinstance(pool, processes) and not pool._shutdown_thread:
            arguments = pool._max_workers, pool._mp_context, pool._initializer, pool._initargs
            processes.__init__(pool, *arguments, max_tasks_per_child=pool._max_tasks_per_child)


def _reset_fork_server() -> None:
    """Only its parent can use multiprocessing's fork server, so each child starts its own."""
    if server := _loaded("multiprocessing.forkserver", "_forkserver"):
        server._forkserver_pid = None


def _reset_sentry() -> None:
    """Sentry restarts its thread after a fork, but would also send the master's pending events."""
    client = _sentry_client()
    sender: Any = getattr(getattr(client, "transport", None), "_worker", None)
    if type(sender).__name__ == "BackgroundWorker":
        sender.__init__(client.options["transport_queue_size"])


def enable_line_buffering() -> None:
    """Keeps complete lines of output from being lost if the process is killed."""
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(line_buffering=True)


# ---- in a process that a handler has forked ------------------------------------------------


def restore_signals() -> None:
    """Undoes the child's signal setup, so that multiprocessing can terminate the new process."""
    signal.signal(signal.SIGURG, signal.SIG_DFL)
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


def close_old_django_connections() -> None:
    """Closes broken and expired connections, as Django does before and after each request."""
    if "django.db" not in sys.modules:
        return
    with _logging_errors("closing Django's database connections"):
        for connection in _django_connections():
            connection.queries_log.clear()
            if not connection.in_atomic_block:  # which belongs to the caller of an inline worker
                connection.close_if_unusable_or_obsolete()


def sentry_scope() -> AbstractContextManager[Any]:
    """Keeps the Sentry user, tags and breadcrumbs that a job sets from reaching other jobs."""
    scope: AbstractContextManager[Any] = _NO_SCOPE
    if "sentry_sdk" in sys.modules:
        if isolation_scope := _loaded("sentry_sdk", "isolation_scope"):
            scope = isolation_scope()
        elif _sentry_client():  # before version 2
            hub = _loaded("sentry_sdk", "Hub")
            scope = hub(hub.current)
    return scope


def reopen_standard_streams() -> None:
    """Reopens a closed stdout or stderr in place, because log handlers refer to these objects."""
    stream: Any
    try:
        out, err = sys.stdout, sys.stderr
        if out is sys.__stdout__ and err is sys.__stderr__ and not (out.closed or err.closed):
            return
    except (AttributeError, ValueError):  # a stream is None, or detached
        pass
    for name, stream, fd in (("stdout", sys.__stdout__, 1), ("stderr", sys.__stderr__, 2)):
        try:
            if stream is not None and stream.closed:
                raw = getattr(stream.buffer, "raw", stream.buffer)
                raw.__init__(fd, "w", closefd=False)
                vars(raw).pop("__IOBase_closed", None)  # set by close(), checked by flush()
                if raw is not stream.buffer:
                    stream.buffer.__init__(raw)
            if getattr(getattr(sys, name), "closed", False):
                setattr(sys, name, stream)
        except (OSError, ValueError):  # the application has detached the stream
            pass


# ---- at the exit of a child ------------------------------------------------------------------


def roll_back_sqlite() -> None:
    """Keeps exit handlers from committing the transaction of an interrupted job."""
    for connection in instances(_loaded("sqlite3", "Connection")):
        with suppress(Exception):  # closed, not in a transaction, or owned by another thread
            connection.execute("ROLLBACK")


def exit_child(finish: Callable[[], Any], interrupted: bool) -> None:
    """Follows the interpreter's exit sequence, then calls `finish`, which ends the process."""
    try:
        # The threads of an interrupted job must not continue its work.
        if not interrupted:
            if threading.active_count() > 1:
                _flush_logs()  # a thread may block until the master kills this process
            threading._shutdown()  # type: ignore[attr-defined]
        atexit._run_exitfuncs()
    finally:
        _flush_and_finish(finish)


def _flush_files() -> None:
    for file in filter(_writer_of, list(_files)):
        with suppress(OSError, ValueError):
            file.flush()


def _flush_logs() -> None:
    for handler in _log_handlers():
        with _logging_errors("flushing a log handler"), suppress(OSError, ValueError):
            if getattr(handler, "flushOnClose", True):
                handler.flush()
    _files.update(instances(_FILE_TYPES))
    _flush_files()
    with _logging_errors("flushing Sentry"):
        if client := _sentry_client():
            client.flush()


def _flush_and_finish(finish: Callable[[], Any]) -> None:
    try:
        for listener in _log_listeners:
            with _logging_errors("stopping a QueueListener"):
                if listener._thread:
                    listener.stop()
        _flush_logs()
        with _logging_errors("closing log handlers"):
            logging.shutdown()
            for log_queue in _multiprocessing_log_queues():
                log_queue.close()
                log_queue.join_thread()
        flush_output()
        finish()
    finally:
        os._exit(1)
