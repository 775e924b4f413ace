# SPDX-License-Identifier: MIT
"""Runs blocking store calls for asyncio, without using the event loop's default executor."""
from __future__ import annotations

import asyncio
import contextvars
import functools
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TypeVar

from .errors import OutcomeUnknown, StoreError

R = TypeVar("R")

# A single failure may be a dropped connection, which the next call reopens.
_FAILURES_FOR_OUTAGE = 2


def _is_unavailable(error: object) -> bool:
    """Returns whether this is an exception for a store that was unreachable or did not reply."""
    return isinstance(error, OutcomeUnknown) or (
        isinstance(error, StoreError) and error.is_retryable()
    )


class CallThread:
    """A thread that makes the calls of one connection in order. It does not survive a fork.

    If the store stops responding, each waiting call would add its own timeout to the wait of the
    calls behind it. After two consecutive failures, the calls that are already waiting therefore
    fail without being sent. Calls made later try the store again.
    """

    def __init__(self, name: str) -> None:
        self._executor = ThreadPoolExecutor(1, name)
        self._failures = 0  # consecutive calls that found the store unavailable
        self._failed_at = 0.0  # the monotonic time of the last one
        self._failure = ""  # its message

    async def call(
        self,
        function: Callable[[], R],
        undo: Callable[[R], None] | None = None,
        uses_store: bool = True,
    ) -> R:
        """Returns function(), which runs with the caller's context variables.

        If the caller is cancelled, a call that has not started is dropped. One that has started
        runs to its end, and `undo` then receives its result. With uses_store=False, the call is
        made even during an outage.
        """
        context = contextvars.copy_context()
        submitted_at = time.monotonic()

        def run() -> R:
            return self._run(function, submitted_at) if uses_store else function()

        future = self._executor.submit(lambda: context.run(run))
        try:
            return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            if not future.cancel() and undo is not None:
                future.add_done_callback(functools.partial(self._undo, undo))
            raise

    def close(self) -> None:
        """Ends the thread after the calls that are waiting."""
        self._executor.shutdown(wait=False)

    def _undo(self, undo: Callable[[R], None], future: Future[R]) -> None:
        """Passes the work to the thread, because this may be called on the event loop."""
        if future.exception() is None:
            try:
                self._executor.submit(undo, future.result())
            except RuntimeError:  # close() was called
                undo(future.result())

    def _run(self, function: Callable[[], R], submitted_at: float) -> R:
        if self._failures >= _FAILURES_FOR_OUTAGE and submitted_at <= self._failed_at:
            unsent = StoreError(
                f"the call was not sent because the calls before it failed: {self._failure}"
            )
            unsent.error_code, unsent._retryable = "connect", True
            raise unsent
        try:
            result = function()
        except Exception as error:
            self._record(error)
            raise
        # A bulk push returns its errors instead of raising them.
        self._record(result[-1] if isinstance(result, list) and result else None)
        return result

    def _record(self, error: object) -> None:
        if _is_unavailable(error):
            self._failures += 1
            self._failed_at, self._failure = time.monotonic(), str(error)
        else:
            self._failures = 0
