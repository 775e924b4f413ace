# SPDX-License-Identifier: MIT
"""Helpers for an application's tests. In pytest, the fixture `job_tester` provides a JobTester.

    def test_checkout(job_tester):
        job_tester.worker.register(send_invoice)
        checkout(order=17)
        job_tester.assert_pushed(send_invoice, invoice=17)
        job_tester.run_pending()
"""
from __future__ import annotations

import asyncio
import contextvars
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any
from unittest.mock import patch

from . import _core, tasks
from ._testing.loop_runner import CallerLoopRunner
from ._testing.memory_transactions import PUSH_METHODS, MemoryTransactions, current_label
from ._testing.pushed_jobs import name_of, select_jobs
from ._util.callbacks import is_loop_running
from ._worker.attempt import Attempt
from .errors import JobUndone
from .queue import Queue, Seconds
from .records import Event, JobInfo
from .worker import Worker, running_worker

__all__ = ["JobTester"]

_MAX_JOBS = 10_000  # per run_pending(), which would never end if jobs keep pushing jobs
_NO_TRANSACTION = 0  # the label of a push that cannot be rolled back
_SUCCESSFUL = (
    _core.OUTCOME_DONE,
    _core.OUTCOME_RELEASED,
    _core.OUTCOME_SUSPENDED,
    _core.OUTCOME_UNSTARTED,
)


class JobTester:
    """Records pushed jobs, and runs them in this process with a real worker.

    `worker` supplies the handlers, middleware and listeners. It defaults to a new Worker without
    handlers.

    Use it as a context manager, in the main thread. Inside the block, the worker's `queue` uses a
    store in memory whatever its DSN, and Task.delay() pushes to it. A push to a store that is not
    in memory raises RuntimeError. Leaving the block deletes all jobs and resets the store's clock.
    It also removes the handlers, middleware, listeners and resolver that were added inside it.
    The limits of Worker.limit() do not apply.

    A rollback undoes the pushes, flows and signals that went through Queue.using().
    """

    def __init__(self, worker: Worker | None = None) -> None:
        self.worker = worker or Worker(Queue("memory:"))
        self.queue = self.worker.queue
        # All pushes with their labels, even those that were rolled back.
        self._push_log: list[tuple[JobInfo, int]] = []
        # The failures of the job that has just run.
        self._errors: list[BaseException] = []
        # One item for each push or run in progress, so that under run_immediately() only the
        # outermost call runs jobs. Unlike an integer, a list changes atomically in any thread.
        self._active_calls: list[None] = []
        self._at_exit = ExitStack()

    def __enter__(self) -> JobTester:
        self._tested_worker = self.worker._tested()
        self._tested_worker.__enter__()
        self._transactions = MemoryTransactions(self.queue, self._at_exit)
        self._previous_default = tasks._default
        tasks.set_default(self.queue)
        self.queue.on("job.pushed", self._record_push)
        self._listener = self.queue._listeners[-1]  # as on() has wrapped it; __exit__() removes it
        self.worker._on_attempt_end = self._inspect_attempt
        # Even a resolver that finds nothing makes the worker attempt such a job, so that
        # _inspect_attempt() can report the missing handler.
        if self.worker._resolver is None:
            self.worker.resolver(lambda name: None)
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._at_exit.close()
        tasks.set_default(self._previous_default)
        self.queue._listeners.remove(self._listener)
        self.worker._on_attempt_end = None
        self.worker._runner.close()
        self.queue.close()
        self._tested_worker.__exit__(None, None, None)

    # ---- pushed jobs -------------------------------------------------------------------------

    def pushed(self, task: object = None, /, **arguments: Any) -> list[JobInfo]:
        """Returns the jobs pushed so far, oldest first, as they were right after the push.

        `task` is a task, a Django task or a job name. Keyword arguments select the jobs that have
        these values, among others. A parameter that the task lacks raises TypeError. The members of
        a flow count as pushed as soon as it is created; callbacks and child jobs once they run.
        """
        self.queue._store_committed()  # Django holds pushes back until their atomic() block ends
        return select_jobs(self.queue, self._surviving_pushes(), task, arguments)

    def assert_pushed(self, task: object, /, **arguments: Any) -> JobInfo:
        """Returns the last job that pushed() selects. Raises AssertionError if there is none."""
        __tracebackhide__ = True
        jobs = self.pushed(task, **arguments)
        if not jobs:
            wanted = str(name_of(task)) + (f" with {arguments!r}" if arguments else "")
            raise AssertionError(
                f"{wanted} was not pushed; pushed jobs:{_format_jobs(self._surviving_pushes())}"
            )
        return jobs[-1]

    def assert_not_pushed(self, task: object = None, /, **arguments: Any) -> None:
        """Raises AssertionError if pushed() selects any job."""
        __tracebackhide__ = True
        if jobs := self.pushed(task, **arguments):
            raise AssertionError(f"unexpected jobs were pushed:{_format_jobs(jobs)}")

    def _surviving_pushes(self) -> list[JobInfo]:
        self._transactions.apply_rollbacks()
        return [job for job, label in self._push_log if label not in self._transactions.rolled_back]

    def _record_push(self, event: Event) -> None:
        # A member of a flow is not in the queue while it waits for other members, so the event
        # carries its description.
        if job := self.queue.find(event.data["id"]) or event.data.get("info"):
            self._push_log.append((job, current_label.get()))

    # ---- running jobs ------------------------------------------------------------------------

    def advance(self, seconds: Seconds) -> None:
        """Moves the store's clock forward, so that delays, sleeps, backoffs and deadlines elapse.

        Schedules come due too, including those of the registered tasks. This runs no jobs, and
        does not affect time.time(), datetime.now() or handler timeouts.
        """
        self.queue._store_committed()
        self.worker.store_schedules()
        self.queue._advance_time(seconds)

    def signal(self, id: str, name: str, value: Any = None, *, key: str | None = None) -> bool:
        """Sends a signal to a job, as Queue.signal() does. This runs no jobs."""
        return self.queue.signal(id, name, value, key=key)

    def run_pending(self, *, raise_errors: bool = True) -> int:
        """Runs the ready jobs of all queues, and the jobs that they push. Returns their number.

        This includes child jobs. A job that continues after a suspension is counted again.

        Stops at the first failure and raises the exception of the handler or failure hook. A
        failure without an exception, such as job.fail() or a missing handler, raises
        AssertionError. With raise_errors=False, failures are only stored, as in production.

        A job that gives up raises JobUndone or UndoFailed after its undos, if it has any.
        """
        if is_loop_running():
            raise RuntimeError("in an async test, use `await arun_pending()`, not run_pending()")
        with running_worker(), self._counted_call():
            return self._run(raise_errors)

    def _run(self, raise_errors: bool) -> int:
        count = 0
        while True:
            has_run = self.worker._run_one(self._queues())
            self._flush_errors(raise_errors)
            if not has_run:
                return count
            count += 1
            _check_not_endless(count)

    async def arun_pending(self, *, raise_errors: bool = True) -> int:
        """run_pending() for async tests.

        Async handlers run on the test's event loop, so they can use its connections. Synchronous
        handlers run in another thread, where a timeout cannot interrupt them.
        """
        with running_worker(allow_loop=True), self._counted_call():
            return await self._arun(raise_errors)

    async def _arun(self, raise_errors: bool) -> int:
        worker, count = self.worker, 0
        own_runner = worker._runner
        with ThreadPoolExecutor(1, "jobqueue-test") as thread:
            worker._runner = runner = CallerLoopRunner(worker._core, asyncio.get_running_loop())
            try:
                while True:
                    run_job = partial(worker._run_one, self._queues())
                    has_run = await runner.run_in(thread, run_job)
                    self._flush_errors(raise_errors)
                    if not has_run:
                        break
                    count += 1
                    _check_not_endless(count)
            except asyncio.CancelledError:
                self._errors.clear()
                raise
            finally:
                runner.close()
                worker._runner = own_runner
        return count

    def _queues(self) -> list[str]:
        self.queue._store_committed()
        return self.queue.queues()

    def _flush_errors(self, raise_errors: bool) -> None:
        errors, self._errors = self._errors, []
        if errors and raise_errors:
            raise errors[0]

    def _is_expected(self, attempt: Attempt) -> bool:
        """Whether a test continues after this attempt, which has raised no exception."""
        return attempt.job._outcome in _SUCCESSFUL

    def _inspect_attempt(self, attempt: Attempt) -> None:
        """Runs after each attempt, and saves its failure for run_pending() to raise."""
        # Pushes that the job has rolled back must be gone before the worker acts on them.
        self._transactions.apply_rollbacks()
        self._record_unannounced_push(attempt)

        error = self._failure_of(attempt)
        # A cancelled job that has reversed its steps has done what was asked, so it is no failure.
        is_cancelled = isinstance(error, JobUndone) and error.reason == "cancelled"
        if error is not None and not is_cancelled:
            self._errors.append(error)

    def _record_unannounced_push(self, attempt: Attempt) -> None:
        """Records a flow's callback or a child job, which is pushed without a job.pushed event."""
        job = attempt.job
        is_failure_hook = type(attempt) is not Attempt  # hooks use a subclass
        if not job.flow_id or is_failure_hook:
            return
        if any(job.id == known.id for known in self._surviving_pushes()):
            return
        if info := self.queue.find(job.id):
            self._push_log.append((info, _NO_TRANSACTION))

    def _failure_of(self, attempt: Attempt) -> BaseException | None:
        """Returns the attempt's exception, or an AssertionError if it failed without one."""
        job = attempt.job
        error = attempt.error
        if error is not None:
            return error
        if attempt.job._outcome == _core.OUTCOME_UNKNOWN_NAME:
            return AssertionError(
                f'the job "{job.name}" has no handler; add one with worker.register(task)'
            )
        if self._is_expected(attempt):
            return None
        outcome = _core.outcome_name(attempt.job._outcome)
        return AssertionError(f'the job "{job.name}" ended with the outcome {outcome}')

    # ---- immediate mode ----------------------------------------------------------------------

    def run_immediately(self) -> None:
        """From now on, each push, flow and signal ends with run_pending(), and raises its errors.

        Delayed jobs still need advance(). A push during another push or a job runs nothing itself,
        because the outer call will. The jobs that a job pushes therefore run after it.
        """
        # A job's timeout arrives as SIGURG. Only the main thread can install a signal handler, and
        # an HTTP test client may push from another thread, so the handler is installed now.
        previous = signal.signal(signal.SIGURG, _core.interrupt)
        self._at_exit.callback(signal.signal, signal.SIGURG, previous or signal.SIG_DFL)
        for method in PUSH_METHODS:
            self._wrap_queue_method(method, self._push_and_run)
            self._wrap_queue_method(f"a{method}", self._apush_and_run)

    def _wrap_queue_method(self, name: str, wrapper: Callable[..., Any]) -> None:
        wrapped = partial(wrapper, getattr(self.queue, name))
        self._at_exit.enter_context(patch.object(self.queue, name, wrapped))

    @contextmanager
    def _counted_call(self) -> Iterator[None]:
        self._active_calls.append(None)
        try:
            yield
        finally:
            self._active_calls.pop()

    def _push_and_run(self, push: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        with self._counted_call():
            result = push(*args, **options)
            # What the jobs push is not part of this push's transaction.
            current_label.set(_NO_TRANSACTION)
            if len(self._active_calls) > 1:
                return result
            if is_loop_running():
                # This call blocks its thread's event loop, so async handlers need another thread.
                context = contextvars.copy_context()
                with ThreadPoolExecutor(1, "jobqueue-test") as thread:
                    thread.submit(lambda: context.run(self._run, True)).result()
            else:
                self._run(raise_errors=True)
        return result

    async def _apush_and_run(self, push: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        with self._counted_call():
            result = await push(*args, **options)
            current_label.set(_NO_TRANSACTION)
            if len(self._active_calls) == 1:
                await self._arun(raise_errors=True)
        return result


def _check_not_endless(jobs_run: int) -> None:
    if jobs_run > _MAX_JOBS:
        raise AssertionError(f"jobs are still pending after {_MAX_JOBS} have run")


def _format_jobs(jobs: list[JobInfo]) -> str:
    return "".join(f"\n  {job.name} {job.payload!r}" for job in jobs) or " none"
