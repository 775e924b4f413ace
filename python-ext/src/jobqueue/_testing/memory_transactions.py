# SPDX-License-Identifier: MIT
"""Makes the pushes through Queue.using() roll back on a memory store.

Such a store cannot join the application's transaction, so this module imitates the effect:

1. Each such push gets a number, its label, and is stored at once under that label.
2. A RollbackDetector watches the transaction that is open on the connection.
3. Before each later use of the Queue, the writes of the labels that were rolled back are undone.
"""
from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any
from unittest.mock import patch

from .._database.connections import client_of
from .._queue.view import SYNCHRONOUS_PUSH
from ..queue import Queue
from .rollback_detector import RollbackDetector

PUSH_METHODS = "push", "push_many", "batch", "chain", "graph", "signal"

# The label of the push in progress, or 0 if it did not come through Queue.using().
current_label = ContextVar("label", default=0)
# All testers share this counter, because a connection may outlast a test.
_labels = itertools.count(1)


class MemoryTransactions:
    """Replaces methods of the Queue object until `at_exit` is closed."""

    def __init__(self, queue: Queue, at_exit: ExitStack) -> None:
        self.rolled_back: set[int] = set()
        self._detector = RollbackDetector(at_exit)
        self._administer = queue._administer
        self._lock = threading.RLock()
        self._is_writing = False  # a labelled push is in progress; its listeners may use the Queue
        methods: dict[str, Any] = {"using": partial(_View, queue, self._detector)}
        for name in "push", "_push_chunk", "_create_flow", "_signal":
            methods[name] = partial(self._write, getattr(queue, name))
        for name in "_administer", "_reserve":
            methods[name] = partial(self._read, getattr(queue, name))
        at_exit.enter_context(patch.multiple(queue, **methods))

    def apply_rollbacks(self) -> None:
        with self._lock:
            if self._is_writing:
                return
            for label in self._detector.take_rolled_back():
                self._administer("undo_writes", label)
                self.rolled_back.add(label)

    def _read(self, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        self.apply_rollbacks()
        return method(*args, **options)

    def _write(self, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        """Calls a push method, and has the store remember its writes under the current label."""
        with self._lock:
            self.apply_rollbacks()
            if self._is_writing or not current_label.get():
                return method(*args, **options)
            self._administer("label_writes", current_label.get())
            self._is_writing = True
            try:
                return method(*args, **options)
            finally:
                self._is_writing = False
                self._administer("label_writes", 0)  # ends the labelling


class _View:
    """What Queue.using() returns in a test: a proxy of the Queue that labels each push."""

    def __init__(self, queue: Queue, detector: RollbackDetector, connection: Any) -> None:
        self._queue = queue
        self._is_async = client_of(connection).is_async
        is_mock = type(connection).__module__ == "unittest.mock"
        # For an async connection, this function may return an awaitable.
        self._watch: Any = (lambda label: None) if is_mock else partial(detector.watch, connection)

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._queue, name)
        if name in PUSH_METHODS:
            return partial(self._push, value)
        if name.removeprefix("a") in PUSH_METHODS:  # apush() and so on
            return partial(self._apush, value)
        return value

    @contextmanager
    def _new_label(self) -> Iterator[int]:
        # Django's earlier pushes may have waited for a commit. They are stored first, so that they
        # do not get this label.
        self._queue._store_committed()
        token = current_label.set(next(_labels))
        try:
            yield current_label.get()
        finally:
            current_label.reset(token)

    def _push(self, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        if self._is_async:
            raise TypeError(SYNCHRONOUS_PUSH)
        with self._new_label() as label:
            self._watch(label)
            return method(*args, **options)

    async def _apush(self, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        with self._new_label() as label:
            if watching := self._watch(label):
                await watching
            return await method(*args, **options)
