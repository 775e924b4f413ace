# SPDX-License-Identifier: MIT
"""Calls a job's handler through the functions of Worker.middleware()."""
from __future__ import annotations

import inspect
from collections.abc import Coroutine, Sequence
from typing import Any

from .._core import Job
from .._util.callbacks import await_result, check_result, is_awaitable, is_loop_running
from .runner import Callback, Runner


class MiddlewareChain:
    """The middleware and handler of one attempt.

    `runner` runs an async handler to its end when a synchronous middleware calls it.
    """

    def __init__(self, middleware: Sequence[Callback], handler: Callback, runner: Runner) -> None:
        self._middleware = middleware
        self._handler: Callback | None = handler  # None after close()
        self._runner = runner
        self._coroutines: list[Coroutine[Any, Any, Any]] = []  # that call_next() has returned

    def call(self, current_job: Job, payload: Any, position: int = 0) -> Any:
        if position == len(self._middleware):
            assert self._handler is not None
            return self._handler(current_job, payload)
        inner_result = None

        def remember(result: Any) -> Any:
            nonlocal inner_result
            inner_result = result
            return result

        def call_next(job: Job | None = None, new_payload: Any = payload) -> Any:
            if self._handler is None:
                raise RuntimeError("call_next() cannot be called after the job has ended")
            result = self.call(current_job, new_payload, position + 1)
            return self._adapt_to_middleware(_then(result, remember))

        result = self._middleware[position](current_job, payload, call_next)
        # A middleware that returns None passes on the result of call_next().
        return _then(result, lambda value: inner_result if value is None else value)

    def _adapt_to_middleware(self, result: Any) -> Any:
        """Returns what call_next() gives the middleware that called it.

        A synchronous middleware gets the final result, even from an async handler. An async
        middleware gets an awaitable, even from a synchronous handler.
        """
        # A running event loop normally means an async middleware. The exception is async code that
        # has called Worker.run_next(): its loop is running too, but is blocked by that call.
        caller_is_async = is_loop_running() and not self._runner.blocks_caller_loop
        if not is_awaitable(result):
            check_result(result)
            return _as_awaitable(result) if caller_is_async else result
        if caller_is_async:
            self._coroutines.append(await_result(result))
            return self._coroutines[-1]
        ok, value = self._runner.wait(result)
        try:
            if not ok:
                raise value
            return value
        finally:
            del value  # avoids a reference cycle through an exception's traceback

    def has_unfinished_call(self) -> bool:
        """Whether an async middleware has called call_next() without awaiting it to its end."""
        return any(inspect.getcoroutinestate(c) != inspect.CORO_CLOSED for c in self._coroutines)

    def close(self) -> None:
        """Makes later calls of call_next() raise, because the job has ended."""
        self._handler = None


def _then(result: Any, function: Callback) -> Any:
    """Returns function(result), or a coroutine for it if the result must be awaited first."""

    async def when_done() -> Any:
        return function(await await_result(result))

    return when_done() if is_awaitable(result) else function(result)


async def _as_awaitable(value: Any) -> Any:
    return value
