# SPDX-License-Identifier: MIT
"""Runs one job as an asyncio task, for handlers with the option async_concurrency."""
from __future__ import annotations

import asyncio
import sys
from contextlib import nullcontext

from . import _job_log
from ._attempt import Attempt
from ._steps.concurrency import let_running_steps_finish
from ._transactions import handle_rollback_result

# For core.retire(). If the child crashed before it exits, a reason would be stored as the error of
# all its running jobs, even the unrelated ones.
NO_REASON = ""


class ConcurrentAttempt(Attempt):
    """The async version of Attempt. It inherits the helpers that need no `await`."""

    interrupt_error: BaseException | None = None  # why its task was cancelled
    task: asyncio.Task[None] | None = None
    finished = False

    async def arun(self) -> None:
        self.worker._job_log.attach()
        _job_log.current_job.set(self.job)
        transactions = self.transactions
        transactions.concurrent_jobs += 1
        # Once jobs overlap, an open transaction cannot be blamed on any one of them. The flag stays
        # set until no job is running.
        if transactions.concurrent_jobs > 1:
            transactions.overlapped = True
        try:
            with self._sentry_scope() if "sentry_sdk" in sys.modules else nullcontext():
                await self._arun_stages()
        finally:
            transactions.concurrent_jobs -= 1
            if transactions.concurrent_jobs == 0:
                transactions.overlapped = False

        # A child is normally replaced after a timeout, but a cancelled task has unwound cleanly.
        self.runner.allow_reuse(self.job)
        self.finished = True
        if self.middleware is not None:
            self.middleware.close()
        self.error = self.handler = None  # run finalizers before the outcome is stored
        self._settle()

    async def _arun_stages(self) -> None:
        if self._accept_payload() and self._find_handler() and self._check_connections():
            await self._arun_handler()
            self._uncancel()
            await self._aend_transactions()

            listeners, event = self._outcome_event()
            if event is not None:
                self._handle_listener_exit(await self.runner.afire(listeners, event))
                await self._aend_transactions(after_listeners=True)

            while self.job._cleanups:
                ok, error = await self.runner.acall(self.job._cleanups.pop())
                if not ok:
                    self._handle_cleanup_error(error)
                await self._aend_transactions()
        await self._aend_transactions(last=True)

    async def _aend_transactions(self, last: bool = False, after_listeners: bool = False) -> None:
        """A transaction that an overlapping job may have begun does not fail this one."""
        left_by_job = not after_listeners and not self.transactions.overlapped
        for rollback in self._rollbacks(last, awaited=True):
            result = await self.runner.acall(rollback.run)
            if connection := handle_rollback_result(self.core, rollback, *result):
                self._handle_uncommitted(connection, left_by_job)

    def cancel_if_interrupted(self) -> None:
        if self.finished or self.task is None:
            return
        error = self.core.poll_interrupt(self.job)
        if error is not None:
            self.interrupt_error = error
            self.task.cancel()

    def _uncancel(self) -> None:
        """Clears the cancellation, so listeners and cleanups can use timeouts and task groups."""
        while self.task is not None and self.task.cancelling():
            self.task.uncancel()

    async def _arun_handler(self) -> None:
        listeners = self.worker._listeners.get("job.processing", ())
        if listeners:
            error = await self.runner.afire(
                listeners, self._event("job.processing"), stop_on_error=True
            )
            if error is not None:
                self._handle_raised(error)
                return
        assert self.handler is not None
        handler = self._with_middleware(self.handler) if self.worker._middleware else self.handler
        result = await self.runner.acall(handler, self.job, self.job.payload)
        try:
            if self._has_steps_to_finish():
                await self.runner.acall(let_running_steps_finish, self.job)
            self._finish_handler(*result)
        finally:
            del result  # avoids a reference cycle through an exception's traceback

    def _interrupt_error(self) -> BaseException | None:
        return self.interrupt_error

    def _retire(self, reason: str) -> None:
        self.core.retire(NO_REASON)
