# SPDX-License-Identifier: MIT
"""Lets a worker wait for Celery's result backend, so that a restart of it loses no result.

The setting result_backend_always_retry would cover neither chords, nor Django's backend, nor Redis
in Celery 5.2. The two public methods through which a task's end is written are wrapped instead.
"""
from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from functools import partial
from itertools import count
from typing import Any

from .._util.loaded import django_connections, loaded
from .._util.reporting import log
from ._retry import current_run

_DEFAULT_RETRIES = 60  # one per second
# The classes with which Python, redis-py and the DB-API report an unavailable server.
_OUTAGE_ERRORS = {"ConnectionError", "TimeoutError", "OperationalError", "InterfaceError"}
_wrap_lock = threading.Lock()  # threads can share a backend


class ResultNotStored(Exception):
    """The error of a job whose task has ended without a result. Its failure hook tells Celery."""


def retry_writes(backend: Any) -> None:
    """Makes the backend's writes wait during an outage. Further calls do nothing."""
    with _wrap_lock:
        if not getattr(backend, "jobqueue_retries_writes", False):
            backend.jobqueue_retries_writes = True
            backend.store_result = partial(_write, backend, backend.store_result)
            backend.on_chord_part_return = partial(_write, backend, backend.on_chord_part_return)


def _write(backend: Any, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    run, has_failed = current_run.get(), True
    try:
        result = wait_for_backend(backend, partial(method, *args, **options))
        has_failed = False
        return result
    finally:
        if run:
            run.has_last_write_failed = has_failed


def wait_for_backend(backend: Any, function: Callable[[], Any]) -> Any:
    """Calls `function`, and again each second while the backend is unavailable.

    Raises its error after result_backend_max_retries, whose default in Celery is infinity.
    """
    for retries in count():
        try:
            return function()
        except Exception as error:
            limit = _DEFAULT_RETRIES if backend.max_retries == math.inf else backend.max_retries
            is_outage = any(cls.__name__ in _OUTAGE_ERRORS for cls in type(error).__mro__)
            if not is_outage or retries >= limit:
                raise
            if not retries:
                log.warning("waiting for the result backend: %s: %s", type(error).__name__, error)
            _close_lost_django_connections(error)
        time.sleep(1)


def _close_lost_django_connections(error: Exception) -> None:
    """Django, which django-celery-results uses, reconnects only after it has closed them."""
    is_from_django = isinstance(error, loaded("django.db", "Error") or ())
    if is_from_django and not any(each.in_atomic_block for each in django_connections()):
        loaded("django.db", "close_old_connections")()
