# SPDX-License-Identifier: MIT
"""Ensures that a process runs one worker at a time, in its main thread.

A job's timeout arrives as the signal SIGURG, and Python runs signal handlers only in that thread.
"""
from __future__ import annotations

import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from . import _core
from ._callbacks import is_loop_running

_running = False


@contextmanager
def running_worker(allow_loop: bool = False) -> Iterator[None]:
    """Checks that a worker may run here, and installs the signal handler that interrupts jobs.

    Python runs signal handlers only in the main thread. `allow_loop` means that the jobs will
    not start a second event loop in this thread.
    """
    global _running
    if threading.current_thread() is not threading.main_thread():
        raise RuntimeError("a worker must run in the main thread")
    if is_loop_running() and not allow_loop:
        raise RuntimeError(
            "a worker cannot be started from a running event loop, except by run_next() with only "
            "synchronous callbacks and no resolver; in a test, use "
            "jobqueue.testing.JobTester.arun_pending()"
        )
    if _running:
        raise RuntimeError("another worker is already running in this process")
    previous = signal.signal(signal.SIGURG, _core.interrupt)
    _running = True
    try:
        yield
    finally:
        _running = False
        signal.signal(signal.SIGURG, previous or signal.SIG_DFL)
