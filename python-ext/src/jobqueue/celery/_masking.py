# SPDX-License-Identifier: MIT
"""Masks secrets in the errors that Celery stores in its result backend.

A task reads a jobqueue.Secret with reveal(), and the value can then appear in an exception.

Celery has no hook between a task's exception and its storage, and overwriting the result would be
too late for a waiting client. Two public methods of the backend object are therefore wrapped, from
a task's first reveal() until its end. Hooks and signals get the original exception.
"""
from __future__ import annotations

import io
import pickle
import threading
from typing import Any

from .._core import Job
from .._secret import reveal_listeners


class BackendMasking:
    """A context manager for one run of a task."""

    def __init__(self, job: Job, backend: Any) -> None:
        self._job, self._backend = job, backend
        self._originals: dict[str, Any] = {}
        self._lock = threading.Lock()

    def __enter__(self) -> None:
        reveal_listeners.append(self._wrap)

    def __exit__(self, *details: object) -> None:
        reveal_listeners.remove(self._wrap)
        for name, method in self._originals.items():
            setattr(self._backend, name, method)

    def _wrap(self) -> None:
        """Replaces the backend's two methods with those below, unless that is already done."""
        with self._lock:
            for name in {"store_result", "prepare_exception"} - self._originals.keys():
                self._originals[name] = getattr(self._backend, name)
                setattr(self._backend, name, getattr(self, name))

    def store_result(self, *args: Any, **options: Any) -> Any:
        if options.get("traceback"):
            options["traceback"] = _masked(self._job, options["traceback"])
        return self._originals["store_result"](*args, **options)

    def prepare_exception(self, *args: Any, **options: Any) -> Any:
        """Masks Celery's storable form of an exception: a dict, or with pickle an exception."""
        prepared = self._originals["prepare_exception"](*args, **options)
        if isinstance(prepared, dict):
            return {**prepared, "exc_message": _masked(self._job, prepared["exc_message"])}
        return _masked(self._job, prepared)


def _masked(job: Job, value: Any) -> Any:
    """Returns the value itself if it contains no secret, and otherwise a masked copy.

    A round trip through pickle reaches the strings at any depth of any object. Pickling replaces
    each string that has a secret by an index into `replacements`, and unpickling inserts the masked
    string from there. A value that cannot be pickled is reduced to masked text.
    """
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
