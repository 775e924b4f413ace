# SPDX-License-Identifier: MIT
"""Runs one job as an asyncio task, for handlers with the option async_concurrency.

_concurrent_loop.py starts several such tasks in one child, a process that runs a worker's jobs.
`core` is the C library's worker. A job that times out or must stop has its task cancelled.
"""
from __future__ import annotations

import asyncio
import sys
from contextlib import nullcontext

from . import _job_log
from ._attempt import Attempt
from ._steps.concurrency import let_running_steps_finish
from ._transactions import handle_rollback_result

# core.retire(reason) makes this child exit after its running jobs. If the child crashed before
# then, the reason would be stored as the error of all those jobs, even the unrelated ones.
NO_REASON = ""


class ConcurrentAttempt(Attempt):
    """One run of a job, concurrent with others. This is the async version of Attempt.run():

        find handler -> handler -> listeners of the outcome -> job.defer() cleanups -> store outcome

    The helpers that need no `await` are inherited. Application code runs through runner.acall(),
    which returns (True, result) or (False, exception) instead of raising.
    """

    interrupt_error: BaseException | None = None  # why its task was cancelled
    task: asyncio.Task[None] | None = None
    finished = False

    async def arun(self) -> None:
        """Runs the handler, listeners and cleanups, and stores the outcome, like Attempt.run()."""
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
        """Rolls back and reports the database transactions that the previous stage has left open.

        If the job has succeeded, a transaction that a driver began implicitly stays open until the
        `last` call, because a listener or cleanup may still commit it. An explicit transaction
        fails the job, unless a listener or an overlapping job may have begun it.
        """
        left_by_job = not after_listeners and not self.transactions.overlapped
        for rollback in self._rollbacks(last, awaited=True):
            result = await self.runner.acall(rollback.run)
            if connection := handle_rollback_result(self.core, rollback, *result):
                self._handle_uncommitted(connection, left_by_job)

    def cancel_if_interrupted(self) -> None:
        """Cancels the task if the job has timed out or must stop."""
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
            # A job.step() can outlive the handler, as when another step in gather() raises.
            if self._has_steps_to_finish():
                await self.runner.acall(let_running_steps_finish, self.job)
            self._finish_handler(*result)
        finally:
            del result  # avoids a reference cycle through an exception's traceback

    def _interrupt_error(self) -> BaseException | None:
        return self.interrupt_error

    def _retire(self, reason: str) -> None:
        self.core.retire(NO_REASON)
