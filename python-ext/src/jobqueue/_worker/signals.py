# SPDX-License-Identifier: MIT
"""Manages the Unix signal handlers of a process that runs jobs.

There are two tables of handlers, the kernel's and Python's. signal.signal() writes both, but
getsignal() reads only Python's. The C library writes only the kernel's, so they can disagree.
For example, a worker's child ignores SIGTERM, while Python still lists the handler that the
child has inherited. Passing that handler to signal.signal() would put it back into effect.
"""
from __future__ import annotations

import faulthandler
import functools
import os
import signal
import sys
from itertools import chain
from typing import Any

from .. import _core
from .._util.reporting import log_exception

# SIGURG interrupts jobs, so the code that runs them manages its handler.
_SIGNALS: list[int] = sorted(signal.valid_signals() - {signal.SIGURG})
getsignal = sys.modules["_signal"].getsignal  # signal.getsignal() is 20 times slower


def handlers() -> list[Any]:
    return list(map(getsignal, _SIGNALS))


def save() -> tuple[Any, ...]:
    """Returns Python's table as (signal, handler, signal, handler, ...)."""
    return tuple(chain.from_iterable(zip(_SIGNALS, handlers(), strict=True)))


def restore(core: _core.Worker, saved: tuple[Any, ...]) -> tuple[Any, ...]:
    """Reinstalls the handlers from save(), and returns the snapshot to use from now on.

    core.reset_signals() restores the kernel's table, the timers and the signal mask. The loop
    restores Python's table. No other job may be running.
    """
    core.reset_signals()  # first, so that a pending alarm cannot kill the process
    for number, handler in zip(saved[::2], saved[1::2], strict=True):
        if getsignal(number) is not handler:
            # The C library may handle this signal, and SIG_DFL would briefly let it kill the
            # process. It is blocked until the second reset_signals().
            if not callable(handler):
                signal.pthread_sigmask(signal.SIG_BLOCK, [number])
            signal.signal(number, handler or signal.SIG_DFL)
    saved = save()
    core.reset_signals()  # signal.signal() may have replaced the C library's own handlers
    return saved


def enable_traces(core: _core.Worker) -> None:
    """Lets the C library take a Python stack trace when this process is killed or crashes.

    The library raises a spare signal, on which faulthandler writes the trace to a pipe.
    """
    # Valgrind and QEMU cannot deliver the last few real-time signals, and macOS has none.
    number = getattr(signal, "SIGEMT", None) or signal.SIGRTMAX - 8
    reader, writer = os.pipe()
    os.set_blocking(reader, False)
    os.set_blocking(writer, False)
    faulthandler.register(number, writer, all_threads=False)
    core.set_trace_source(number, reader)


def guard(core: _core.Worker, inherited: list[Any], ignored: set[int]) -> None:
    """Wraps the signal handlers of a worker's child, so that they raise only in application code.

    Elsewhere, an exception would lose the job that the child is starting or finishing.

    `inherited` is Python's table at the child's start. A signal in `ignored`, such as SIGTERM, must
    stay ignored, so it is skipped unless the application has installed a new handler since.
    """
    for number, before, handler in zip(_SIGNALS, inherited, handlers(), strict=True):
        if callable(handler) and not (number in ignored and handler is before):
            signal.signal(number, functools.partial(_call_handler, core, handler))


def unguarded(handler: Any) -> Any:
    """Returns the application's own handler, if guard() has wrapped it."""
    return handler.args[1] if getattr(handler, "func", None) is _call_handler else handler


def _call_handler(core: _core.Worker, handler: Any, number: int, frame: Any) -> None:
    try:
        handler(number, frame)
    except BaseException as error:
        if core.is_in_call():  # application code is running
            raise
        log_exception("a signal handler", error)
        if isinstance(error, SystemExit):
            core.retire("")
