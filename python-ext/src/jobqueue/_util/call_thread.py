# SPDX-License-Identifier: MIT
"""Runs blocking calls to the job store for asyncio methods such as Queue.apush().

The calls have their own thread, so that a slow store cannot fill the loop's default executor.
"""
from __future__ import annotations

import contextvars
import functools
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from ..errors import OutcomeUnknown, StoreError

if TYPE_CHECKING:
    from concurrent.futures import Future

R = TypeVar("R")

# A single failure may be a dropped connection, which the next call reopens.
_FAILURES_FOR_OUTAGE = 2


def _is_unavailable(error: object) -> bool:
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
        from concurrent.futures import ThreadPoolExecutor

        self._executor = ThreadPoolExecutor(1, name)
        self._failures = 0  # consecutive calls that found the store unavailable
        self._failed_at = 0.0  # the monotonic time of the last one
        self._failure_message = ""

    async def call(
        self,
        function: Callable[[], R],
        undo: Callable[[R], None] | None = None,
        uses_store: bool = True,
    ) -> R:
        """Returns function(), which runs with the caller's context variables.

        If the caller is cancelled, a call that has not started is dropped. One that has started
        runs to its end, and `undo` then receives its result, for example to release a job that it
        has reserved. With uses_store=False, the call is made even during an outage.
        """
        import asyncio

        context = contextvars.copy_context()
        submitted_at = time.monotonic()

        def run() -> R:
            return self._run_unless_outage(function, submitted_at) if uses_store else function()

        future = self._executor.submit(lambda: context.run(run))
        try:
            return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            if not future.cancel() and undo is not None:
                future.add_done_callback(functools.partial(self._schedule_undo, undo))
            raise
        finally:
            del future  # avoids a reference cycle through an exception's traceback

    def close(self) -> None:
        """Ends the thread after the calls that are waiting."""
        self._executor.shutdown(wait=False)

    def _schedule_undo(self, undo: Callable[[R], None], future: Future[R]) -> None:
        """Has the thread pass a cancelled call's result to undo(), which could block the loop."""
        if future.exception() is None:
            try:
                self._executor.submit(undo, future.result())
            except RuntimeError:  # close() was called
                undo(future.result())

    def _run_unless_outage(self, function: Callable[[], R], submitted_at: float) -> R:
        if self._failures >= _FAILURES_FOR_OUTAGE and submitted_at <= self._failed_at:
            unsent = StoreError(
                f"the call was not sent because the calls before it failed: {self._failure_message}"
            )
            unsent.error_code, unsent._retryable = "connect", True
            raise unsent
        try:
            result = function()
        except Exception as error:
            self._update_failure_count(error)
            raise
        self._failures = 0
        return result

    def _update_failure_count(self, error: Exception) -> None:
        if _is_unavailable(error):
            self._failures += 1
            self._failed_at, self._failure_message = time.monotonic(), str(error)
        else:
            self._failures = 0
