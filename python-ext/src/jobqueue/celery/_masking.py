# SPDX-License-Identifier: MIT
"""Masks hidden arguments in a job's errors, and secrets in those of Celery's result backend.

A task reads a jobqueue.Secret with reveal(), and the value can then appear in an exception.

Celery has no hook between a task's exception and its storage, and overwriting the result would be
too late for a waiting client. Two public methods of the backend object are therefore wrapped at the
first reveal(). Hooks and signals get the original exception.
"""
from __future__ import annotations

import io
import pickle
import threading
from collections.abc import Iterable
from contextvars import ContextVar
from functools import partial
from typing import Any

from .._arguments.secret import reveal_listeners
from .._core import Job

# Threads can share a backend, so its wrappers stay and look up the calling task.
_current: ContextVar[BackendMasking | None] = ContextVar("masking", default=None)
_wrap_lock = threading.Lock()


def mask_values(job: Job, values: Iterable[Any]) -> None:
    """Keeps hidden arguments out of the job's errors and log, where an exception may put them.

    Registers the strings at any depth, outermost first, until the library accepts no more.
    """
    pending, visited = list(values), set()
    for value in pending:  # the list grows
        if isinstance(value, str):
            if not job._add_hidden_value(value.encode(errors="backslashreplace")):
                return
        elif isinstance(value, (dict, list, tuple)) and id(value) not in visited:
            visited.add(id(value))
            pending += value.values() if isinstance(value, dict) else value


class BackendMasking:
    """A context manager for one run of a task."""

    def __init__(self, job: Job, backend: Any) -> None:
        self.job, self._backend = job, backend
        self.has_secrets = False

    def __enter__(self) -> None:
        self._token = _current.set(self)
        reveal_listeners.append(self._on_reveal)

    def __exit__(self, *details: object) -> None:
        reveal_listeners.remove(self._on_reveal)
        _current.reset(self._token)

    def _on_reveal(self) -> None:
        self.has_secrets = True
        backend = self._backend
        with _wrap_lock:
            if getattr(backend.store_result, "func", None) is not _store_result:
                backend.store_result = partial(_store_result, backend.store_result)
                backend.prepare_exception = partial(_prepare_exception, backend.prepare_exception)


def _store_result(original: Any, *args: Any, **options: Any) -> Any:
    if options.get("traceback"):
        options["traceback"] = _masked(options["traceback"])
    return original(*args, **options)


def _prepare_exception(original: Any, *args: Any, **options: Any) -> Any:
    """Masks Celery's storable form of an exception: a dict, or with pickle an exception."""
    prepared = original(*args, **options)
    if isinstance(prepared, dict):
        return {**prepared, "exc_message": _masked(prepared["exc_message"])}
    return _masked(prepared)


def _masked(value: Any) -> Any:
    """Returns the value itself if it contains no secret, and otherwise a masked copy.

    A round trip through pickle reaches the strings at any depth of any object. Pickling replaces
    each string that has a secret by an index into `replacements`, and unpickling inserts the masked
    string from there. A value that cannot be pickled is reduced to masked text.
    """
    masking = _current.get()
    if not masking or not masking.has_secrets:
        return value
    job = masking.job
    replacements: list[str | bytes] = []

    class Pickler(pickle.Pickler):
        def persistent_id(self, part: Any) -> int | None:
            if not isinstance(part, (str, bytes)):
                return None
            text = part.encode(errors="backslashreplace") if isinstance(part, str) else part
            if (masked := job._mask(text)) == text:
                return None
            replacements.append(masked.decode() if isinstance(part, str) else masked)
            return len(replacements) - 1

    class Unpickler(pickle.Unpickler):
        def persistent_load(self, position: int) -> str | bytes:
            return replacements[position]

    try:
        stream = io.BytesIO()
        Pickler(stream).dump(value)
        return Unpickler(io.BytesIO(stream.getvalue())).load() if replacements else value
    except Exception:  # the failure must still be stored, or its client would wait forever
        text = job._mask(ascii(value).encode()).decode()
        return Exception(text) if isinstance(value, BaseException) else text
