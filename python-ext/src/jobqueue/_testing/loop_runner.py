# SPDX-License-Identifier: MIT
"""Runs jobs for an async test, on behalf of JobTester.arun_pending().

A worker blocks, so it runs in another thread. Async handlers may need the test's connections, so
that thread passes their coroutines back to the test's event loop.
"""
from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from .. import _core
from .._util.callbacks import await_result
from .._worker.runner import Runner

_POLL_SECONDS = 0.05


class CallerLoopRunner(Runner):
    def __init__(self, core: _core.Worker, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(core)
        self._test_loop = loop
        self._awaited: Future[tuple[bool, Any]] | None = None
        # Without a callback, a timeout would raise in the main thread, which runs the test.
        core.set_cancel_callback(self.cancel_handler)

    async def run_in(self, thread: ThreadPoolExecutor, run_job: Callable[[], bool]) -> bool:
        """Returns run_job(), called in `thread`. Cancelling this also cancels the job's handler."""
        context = contextvars.copy_context()
        run = asyncio.wrap_future(thread.submit(lambda: context.run(run_job)))
        try:
            # A handler's timeout is a Unix signal to the other thread. Python runs signal handlers
            # only in the main thread, so this thread must wake up regularly.
            while not run.done():
                await asyncio.wait([run], timeout=_POLL_SECONDS)
            return run.result()
        except asyncio.CancelledError:
            while not run.done():  # repeated, because the handler may not have started yet
                self.cancel_handler()
                await asyncio.wait([run], timeout=_POLL_SECONDS)
            raise

    def wait(self, value: Awaitable[Any]) -> tuple[bool, Any]:
        async def run() -> tuple[bool, Any]:
            try:
                return True, await await_result(value)
            except BaseException as error:  # SystemExit would stop the test's loop
                return False, error

        awaited = self._awaited = asyncio.run_coroutine_threadsafe(run(), self._test_loop)
        finished, _ = self._core.call(awaited.result, ())  # timeouts apply only inside call()
        return awaited.result() if finished else (False, asyncio.CancelledError())

    def cancel_handler(self) -> None:
        if self._awaited is not None and not self._awaited.done():
            self.cancelled = True
            self._awaited.cancel()

    def allow_reuse(self, job: _core.Job) -> None:
        job._set_cooperative()

    def close(self) -> None:
        self._core.set_cancel_callback(None)
