# SPDX-License-Identifier: MIT
"""Implements async_concurrency: one child process runs several jobs at once as asyncio tasks.

The loop acts on each answer of core.poll():

    job of a concurrent handler   start a task (ConcurrentAttempt)
    other job or failure hook     run it outside the event loop (sent only when no task is running)
    event                         call its listeners
    stop                          wait for the running tasks, and return
    nothing to do                 sleep until the worker's descriptor is readable or a task ends

An exception raised from a signal handler could hit the wrong job. The event loop therefore handles
SIGURG, by which the worker announces a timeout, and cancels the task of the job that timed out.
"""
from __future__ import annotations

import asyncio
import signal
from typing import TYPE_CHECKING, Any

from . import _core, _signals
from ._attempt import Attempt
from ._concurrent_attempt import NO_REASON, ConcurrentAttempt
from ._failure_hook import ConcurrentHook
from ._reload import watch_loaded_modules
from ._reporting import log_exception, log_open_transaction
from ._transactions import handle_rollback_result

if TYPE_CHECKING:
    from .worker import Worker

_POLL_SECONDS = 1.0  # needed to notice that the parent process has died, which sends no wakeup
_FALLBACK_POLL_SECONDS = 0.02  # without a wakeup descriptor


class ConcurrentLoop:
    def __init__(self, worker: Worker) -> None:
        self.worker = worker
        self.core = worker._core
        self.running: set[ConcurrentAttempt] = set()
        self._waiter: asyncio.Future[None] | None = None
        self._signal_handler: Any = None  # the SIGURG handler that the event loop installed

    def run(self) -> None:
        """Runs the event loop, and leaves it for each job that must run alone."""
        self.worker._process_state.save_signal_handlers()
        while (attempt := self._run_event_loop()) is not None:
            attempt.run()
            watch_loaded_modules()  # the job may have imported more files to watch for changes
            del attempt  # do not keep the payload alive after the job

    def _run_event_loop(self) -> Attempt | None:
        """Returns the next attempt that must run outside the loop, or None to stop the child."""
        loop = self.worker._runner.event_loop()
        self._install_signal_handler(loop)
        task = loop.create_task(self._dispatch())
        try:
            while True:
                try:
                    return loop.run_until_complete(task)
                except BaseException as error:
                    if task.done() or loop.is_closed():
                        raise
                    # Something like SystemExit has escaped from the loop. The loop is resumed so
                    # that the running jobs can finish, and the child then exits.
                    log_exception("a background task or a signal handler", error)
                    self.core.retire(NO_REASON)
        finally:
            if not loop.is_closed():
                loop.remove_signal_handler(signal.SIGURG)

    def _install_signal_handler(self, loop: asyncio.AbstractEventLoop) -> None:
        loop.add_signal_handler(signal.SIGURG, self._cancel_interrupted_jobs)
        self._signal_handler = _signals.getsignal(signal.SIGURG)

    def _cancel_interrupted_jobs(self) -> None:
        for attempt in list(self.running):
            attempt.cancel_if_interrupted()

    async def _dispatch(self) -> Attempt | None:
        """Starts concurrent jobs and fires events for as long as the event loop may run."""
        worker = self.worker
        while True:
            # For STEP_JOB, the details are the job, its handler's index and any decoding error.
            kind, *details = self.core.poll()
            if kind == _core.STEP_STOP:
                while self.running:
                    await asyncio.wait([a.task for a in self.running if a.task is not None])
                return None
            if kind == _core.STEP_EVENT:
                await self._fire(*details)
            elif kind == _core.STEP_WAIT:
                await self._wait_for_wakeup()
            elif self._is_concurrent(kind, handler_index=details[1]):
                self.core.mark_concurrent()  # or the next poll() would invalidate the Job
                attempt_class = ConcurrentAttempt if kind == _core.STEP_JOB else ConcurrentHook
                self._start(attempt_class(worker, *details))
                del details  # do not keep the payload alive after the job
                await asyncio.sleep(0)  # lets the new task start
            else:
                return worker._make_attempt(kind, *details)

    async def _fire(self, *details: Any) -> None:
        worker = self.worker
        listeners, event = worker._events.listeners_and_event(*details)
        worker._events.retire_on_exit(await worker._runner.afire(listeners, event))
        if self.running:  # an open transaction may belong to a running job
            return
        for rollback in worker._transactions.rollbacks(last=True, failed=False, awaited=True):
            result = await worker._runner.acall(rollback.run)
            if connection := handle_rollback_result(self.core, rollback, *result):
                log_open_transaction(connection)

    def _is_concurrent(self, kind: int, handler_index: int) -> bool:
        if handler_index < 0:
            return False
        handler = self.worker._handlers[handler_index]
        return handler.concurrent and (kind == _core.STEP_JOB or handler.threaded)

    def _start(self, attempt: ConcurrentAttempt) -> None:
        loop = asyncio.get_running_loop()
        if _signals.getsignal(signal.SIGURG) is not self._signal_handler:  # a job replaced it
            self._install_signal_handler(loop)
        if not self.running:  # undo an earlier job's chdir(), but never during another job
            self.worker._process_state.restore_directory()
        attempt.task = loop.create_task(attempt.arun())
        self.running.add(attempt)
        attempt.task.add_done_callback(lambda task: self._on_task_done(attempt, task))

    def _on_task_done(self, attempt: ConcurrentAttempt, task: asyncio.Task[None]) -> None:
        self.running.discard(attempt)
        attempt.task = None
        if not self.running:
            self.worker._process_state.restore_signal_handlers()
        if not task.cancelled() and (error := task.exception()) is not None:
            log_exception("the worker loop", error)
        watch_loaded_modules()
        self._wake()

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    async def _wait_for_wakeup(self) -> None:
        loop = asyncio.get_running_loop()
        fd = self.core.fd()
        self._waiter = loop.create_future()
        timer = loop.call_later(_POLL_SECONDS if fd >= 0 else _FALLBACK_POLL_SECONDS, self._wake)
        if fd >= 0:
            loop.add_reader(fd, self._wake)
        try:
            await self._waiter
        finally:
            self._waiter = None
            timer.cancel()
            if fd >= 0:
                loop.remove_reader(fd)
