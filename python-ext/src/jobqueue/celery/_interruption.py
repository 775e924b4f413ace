# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Gives a running task the effects of the Unix signals that Celery's pool would send it."""
from __future__ import annotations

import inspect
import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any, NoReturn

from celery.exceptions import SoftTimeLimitExceeded

from .._core import Job
from ..errors import JobTimeout, StoreError
from ._revocation import is_revoked, termination_signal
from ._shutdown import TERMINATE

if TYPE_CHECKING:
    from ._worker import CeleryWorker

# Tasks use SIGALRM themselves, and Celery's choice, SIGUSR1, controls a worker without children.
_SOFT_LIMIT_SIGNAL = signal.SIGVTALRM


class Interrupted(SystemExit):
    """Ends a task at a hard time limit or termination. Celery's pool also raises SystemExit."""


def _raise_soft_limit(number: int, frame: Any) -> NoReturn:
    raise SoftTimeLimitExceeded


@contextmanager
def soft_limit(worker: CeleryWorker, request: Any, seconds: float) -> Iterator[None]:
    """Raises SoftTimeLimitExceeded inside the block after `seconds`.

    A job's timeout cannot serve as this limit, because the task may catch it and still succeed.
    """
    previous = signal.signal(_SOFT_LIMIT_SIGNAL, _raise_soft_limit)
    deadline = time.monotonic() + float(seconds)
    worker._core.set_alarm(_SOFT_LIMIT_SIGNAL, int(float(seconds) * 1000) + 1)
    try:
        yield
    finally:
        worker._core.set_alarm(0, 0)
        signal.signal(_SOFT_LIMIT_SIGNAL, previous)
        if time.monotonic() >= deadline:
            request.on_timeout(soft=True, timeout=seconds)


def interrupt(worker: CeleryWorker, job: Job, task_id: str) -> None:
    """Called inside the running task when its job times out or is stopped.

    By default, the worker would raise JobTimeout or JobStop, which `except Exception` would catch.
    """
    _, error = worker._core.received_interrupt()
    if isinstance(error, JobTimeout):
        _deliver(worker, TERMINATE)
        raise Interrupted  # a handler cannot avert the hard time limit

    is_terminated = False
    with suppress(StoreError):
        is_terminated = job.is_cancelled() and is_revoked(worker.app.queue, task_id)
    # Celery gives the task unlimited time to react. `jobqueue cancel` and --drain do not.
    if is_terminated or worker.shutdown.is_cold():
        worker._core.extend_grace()
    _deliver(worker, termination_signal(worker.app.queue, task_id) if is_terminated else TERMINATE)


def _deliver(worker: CeleryWorker, number: int) -> None:
    if number == signal.SIGKILL and worker._is_child:
        os.kill(os.getpid(), number)
    elif handler := worker.task_signal_handler(number):
        if handler != signal.SIG_IGN:
            handler(number, inspect.currentframe())
    elif number == signal.SIGUSR1:
        raise SoftTimeLimitExceeded
    else:
        raise Interrupted
