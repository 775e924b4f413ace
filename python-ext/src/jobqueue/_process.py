# SPDX-License-Identifier: MIT
"""Starts and ends forked processes, so that they never run the code of their parent.

These are the worker's children, and any process that a handler forks. See doc/guides/forking.md.
"""
from __future__ import annotations

import atexit
import logging
import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NoReturn

from ._loaded import instances, loaded
from ._reporting import logging_errors
from ._streams import flush_buffers, flush_output

# A child ignores these signals because they are meant for the master.
MASTER_SIGNALS: set[int] = {
    getattr(signal, f"SIG{name}") for name in "TERM INT QUIT HUP USR1 USR2 CONT".split()
}


def reset_after_fork(finish: Callable[[], Any]) -> None:
    """Drops the exit handlers and the random state inherited from the master."""
    # atexit runs the newest function first. This one ends the process, so the functions that the
    # master registered earlier never run in the child.
    atexit.register(_flush_and_finish, finish)
    if seed := loaded("numpy.random", "seed"):
        seed()


def roll_back_sqlite() -> None:
    """Keeps exit handlers from committing the transaction of an interrupted job."""
    for connection in instances(loaded("sqlite3", "Connection")):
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
                flush_buffers()  # a thread may block until the master kills this process
            threading._shutdown()  # type: ignore[attr-defined]
        atexit._run_exitfuncs()
    finally:
        _flush_and_finish(finish)


def _flush_and_finish(finish: Callable[[], Any]) -> None:
    try:
        flush_buffers()
        with logging_errors("closing log handlers"):
            logging.shutdown()
        flush_output()
        finish()
    finally:
        os._exit(1)  # reached only if finish() has not ended the process


def restore_signals() -> None:
    """Resets signals in a process forked by a handler, so that multiprocessing can end it."""
    signal.signal(signal.SIGURG, signal.SIG_DFL)  # a child uses it to interrupt jobs
    # The C library has changed these signals without Python's knowledge. Python still reports the
    # earlier handlers, and setting them again puts them back into effect.
    for signal_number in MASTER_SIGNALS:
        handler = signal.getsignal(signal_number)
        if handler is not None:
            signal.signal(signal_number, handler)


def exit_fork(error: BaseException | None) -> NoReturn:
    """Ends a handler's fork when it returns from the handler, or it would act as a worker."""
    status = 0
    if isinstance(error, SystemExit):
        status = exit_status(error)
    elif error is not None:
        status = 1
        with suppress(BaseException):
            sys.excepthook(type(error), error, error.__traceback__)
    flush_output()
    os._exit(status & 255)


def exit_status(error: SystemExit) -> int:
    """Returns the exit status that the interpreter would use."""
    if error.code is None:
        return 0
    return error.code if isinstance(error.code, int) else 1
