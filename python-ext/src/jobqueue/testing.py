# SPDX-License-Identifier: MIT
"""Helpers for an application's tests. In pytest, the fixture `job_tester` provides a JobTester.

    def test_checkout(job_tester):
        job_tester.worker.register(send_invoice)
        checkout(order=17)
        job_tester.assert_pushed(send_invoice, invoice=17)
        job_tester.run_pending()

A flow is a chain, batch or graph of jobs, which are its members. steps.py explains signals, child
jobs, suspension and undos, which concern only handlers that use job.step() and related methods.
"""
from __future__ import annotations

import asyncio
import contextvars
import signal
import sys
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any
from unittest.mock import patch

from . import _core, tasks
from ._attempt import Attempt
from ._callbacks import await_result, is_loop_running
from ._memory_transactions import PUSH_METHODS, MemoryTransactions, current_label
from ._runner import Runner
from .errors import JobUndone
from .queue import Queue, Seconds
from .records import Event, JobInfo
from .tasks import Task
from .worker import Worker, _running_worker

__all__ = ["JobTester"]

_MAX_JOBS = 10_000  # per run_pending(), which would never end if jobs keep pushing jobs
_POLL_SECONDS = 0.05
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

    A rollback undoes the pushes, flows and signals that went through Queue.using().
    """

    def __init__(self, worker: Worker | None = None) -> None:
        self.worker = worker or Worker(Queue("memory:"))
        self.queue = self.worker.queue
        # Each job has the label by which MemoryTransactions reports a rollback of its push, or 0.
        self._pushes: list[tuple[JobInfo, int]] = []
        self._errors: list[BaseException] = []
        # Its length is the number of pushes and runs in progress. Unlike an integer, a list can be
        # changed atomically from any thread.
        self._active_calls: list[None] = []
        self._at_exit = ExitStack()

    def __enter__(self) -> JobTester:
        self.worker._core.set_tested(True)
        self._transactions = MemoryTransactions(self.queue, self._at_exit)
        self._previous_default = tasks._default
        tasks.set_default(self.queue)
        self._listener = self.queue.on("job.pushed", self._record_push)._listeners[-1]
        self.worker._on_attempt_end = self._inspect_attempt
        # A resolver looks up handlers for unregistered names. Even one that finds nothing makes the
        # worker attempt such a job, so that _inspect_attempt() can report the missing handler.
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
        self.worker._core.set_tested(False)

    # ---- pushed jobs -------------------------------------------------------------------------

    def pushed(self, task: object = None, /, **arguments: Any) -> list[JobInfo]:
        """Returns the jobs pushed so far, oldest first, as they were right after the push.

        `task` is a task, a Django task or a job name. Keyword arguments select the jobs that have
        these values, among others. A parameter that the task lacks raises TypeError. The members of
        a flow count as pushed as soon as it is created; callbacks and child jobs once they run.
        """
        self.queue._store_committed()
        name = _name_of(task)
        jobs = [job for job in self._pushed if name in (None, job.name)]
        if _is_django_project():
            from .django._discovery import declared
            from .django.testing import _calls_with

            for other in declared.values():
                if name in (None, other.module_path):
                    self._require_own_queue(other.get_backend())
            if name in declared:
                return _calls_with(declared[name], jobs, arguments)
        defaults = set()  # the selected arguments that a call may have omitted
        if isinstance(task, Task):
            task._signature.bind_partial(**arguments)
            parameters = task._signature.parameters.values()
            defaults = {p.name for p in parameters if (p.name, p.default) in arguments.items()}
            arguments = task._arguments.encode(arguments)
        expected = _core.decode(_core.encode(arguments))  # for example, a tuple becomes a list
        return [job for job in jobs if _contains(job.payload, expected, defaults)]

    def _require_own_queue(self, backend: Any) -> None:
        if getattr(backend, "queue", None) is not self.queue:
            raise RuntimeError(
                f'this JobTester cannot see the tasks of the backend "{backend.alias}"; use '
                "jobqueue.django.testing.job_tester(), after any change to the TASKS setting"
            )

    def assert_pushed(self, task: object, /, **arguments: Any) -> JobInfo:
        """Returns the last job that pushed() selects. Raises AssertionError if there is none."""
        __tracebackhide__ = True
        jobs = self.pushed(task, **arguments)
        if not jobs:
            wanted = str(_name_of(task)) + (f" with {arguments!r}" if arguments else "")
            raise AssertionError(
                f"{wanted} was not pushed; pushed jobs:{_format_jobs(self._pushed)}"
            )
        return jobs[-1]

    def assert_not_pushed(self, task: object = None, /, **arguments: Any) -> None:
        """Raises AssertionError if pushed() selects any job."""
        __tracebackhide__ = True
        if jobs := self.pushed(task, **arguments):
            raise AssertionError(f"unexpected jobs were pushed:{_format_jobs(jobs)}")

    @property
    def _pushed(self) -> list[JobInfo]:
        self._transactions.apply_rollbacks()
        return [job for job, label in self._pushes if label not in self._transactions.rolled_back]

    def _record_push(self, event: Event) -> None:
        # A member of a flow cannot be found while it waits for other members.
        if job := self.queue.find(event.data["id"]) or event.data.get("info"):
            self._pushes.append((job, current_label.get()))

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
        with _running_worker(), self._counted_call():
            return self._run(raise_errors)

    def _run(self, raise_errors: bool) -> int:
        count = 0
        while self._check_run(self.worker._run_one(self._queues()), count, raise_errors):
            count += 1
        return count

    async def arun_pending(self, *, raise_errors: bool = True) -> int:
        """run_pending() for async tests.

        Async handlers run on the test's event loop, so they can use its connections. Synchronous
        handlers run in another thread, where a timeout cannot interrupt them.
        """
        with _running_worker(allow_loop=True), self._counted_call():
            return await self._arun(raise_errors)

    async def _arun(self, raise_errors: bool) -> int:
        worker, count = self.worker, 0
        own_runner = worker._runner
        with ThreadPoolExecutor(1, "jobqueue-test") as thread:
            worker._runner = runner = _TestLoopRunner(worker._core, asyncio.get_running_loop())
            try:
                while self._check_run(await self._run_next_in(thread, runner), count, raise_errors):
                    count += 1
            finally:
                runner.close()
                worker._runner = own_runner
        return count

    async def _run_next_in(self, thread: ThreadPoolExecutor, runner: _TestLoopRunner) -> bool:
        context = contextvars.copy_context()
        queues = self._queues()
        run = asyncio.wrap_future(thread.submit(lambda: context.run(self.worker._run_one, queues)))
        try:
            # A handler's timeout signals the other thread, but Python handles it in this one.
            while not run.done():
                await asyncio.wait([run], timeout=_POLL_SECONDS)
            return run.result()
        except asyncio.CancelledError:
            while not run.done():  # repeated, because the handler may not have started yet
                runner.cancel_handler()
                await asyncio.wait([run], timeout=_POLL_SECONDS)
            self._errors.clear()
            raise

    def _queues(self) -> list[str]:
        self.queue._store_committed()
        return self.queue.queues()

    def _check_run(self, ran: bool, earlier_jobs: int, raise_errors: bool) -> bool:
        """Returns `ran`, whether a job has just run, unless it raises that job's failure.

        It also raises if the number of `earlier_jobs` suggests an endless loop.
        """
        errors, self._errors = self._errors, []
        if errors and raise_errors:
            raise errors[0]
        if ran and earlier_jobs >= _MAX_JOBS:
            raise AssertionError(f"jobs are still pending after {_MAX_JOBS} have run")
        return ran

    def _is_expected(self, attempt: Attempt) -> bool:
        """Whether a test continues after this attempt, which has raised no exception."""
        return attempt.outcome in _SUCCESSFUL

    def _inspect_attempt(self, attempt: Attempt) -> None:
        """Runs after each attempt, and saves its failure for run_pending() to raise."""
        # Pushes that the job has rolled back must be gone before the worker acts on them.
        self._transactions.apply_rollbacks()

        job, error = attempt.job, attempt.error or attempt.decode_error
        # The C library pushes a flow's callbacks and child jobs without the event job.pushed, so
        # they are recorded when they run. The exact type excludes the attempts of failure hooks.
        if job.flow_id and type(attempt) is Attempt and all(job.id != j.id for j in self._pushed):
            if info := self.queue.find(job.id):
                self._pushes.append((info, 0))

        if error is None and attempt.outcome == _core.OUTCOME_UNKNOWN_NAME:
            error = AssertionError(
                f'the job "{job.name}" has no handler; add one with worker.register(task)'
            )
        elif error is None and not self._is_expected(attempt):
            outcome = _core.outcome_name(attempt.outcome)
            error = AssertionError(f'the job "{job.name}" ended with the outcome {outcome}')
        is_cancelled = isinstance(error, JobUndone) and error.reason == "cancelled"
        if error is not None and not is_cancelled:
            self._errors.append(error)

    # ---- immediate mode ----------------------------------------------------------------------

    def run_immediately(self) -> None:
        """From now on, each push, flow and signal ends with run_pending(), and raises its errors.

        Delayed jobs still need advance(). A push during another push or a job runs nothing itself,
        because the outer call will. The jobs that a job pushes therefore run after it.
        """
        # Test clients push from other threads, which cannot install the handler for timeouts.
        previous = signal.signal(signal.SIGURG, _core.interrupt)
        self._at_exit.callback(signal.signal, signal.SIGURG, previous or signal.SIG_DFL)
        for method in PUSH_METHODS:
            for name, wrapper in (method, self._push_and_run), (f"a{method}", self._apush_and_run):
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
        """Pushes, and then runs the pending jobs if this is the only active call."""
        with self._counted_call():
            result = push(*args, **options)
            current_label.set(0)  # what the jobs push is not part of this push's transaction
            if len(self._active_calls) == 1 and is_loop_running():
                # This call blocks its thread's event loop, so async handlers need another thread.
                context = contextvars.copy_context()
                with ThreadPoolExecutor(1, "jobqueue-test") as thread:
                    thread.submit(lambda: context.run(self._run, True)).result()
            elif len(self._active_calls) == 1:
                self._run(raise_errors=True)
        return result

    async def _apush_and_run(self, push: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        with self._counted_call():
            result = await push(*args, **options)
            current_label.set(0)
            if len(self._active_calls) == 1:
                await self._arun(raise_errors=True)
        return result


class _TestLoopRunner(Runner):
    """Used by a worker in another thread to run coroutines on the test's event loop."""

    def __init__(self, core: _core.Worker, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(core)
        self._test_loop = loop
        self._awaited: Future[tuple[bool, Any]] | None = None
        # Without a callback, a timeout would raise in the main thread, which runs the test.
        core.set_cancel_callback(self.cancel_handler)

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
        """Declares that an interrupted job stopped cleanly, so the worker may run further jobs."""
        job._set_cooperative()

    def close(self) -> None:
        self._core.set_cancel_callback(None)


def _is_django_project() -> bool:
    apps = getattr(sys.modules.get("django.apps"), "apps", None)
    has_task_api = "jobqueue.django.backend" in sys.modules
    return bool(has_task_api and apps and apps.ready and apps.is_installed("jobqueue.django"))


def _name_of(task: object) -> str | None:
    name = task.name if isinstance(task, Task) else task
    if _is_django_project():
        name = getattr(task, "module_path", name)
    if name is not None and not isinstance(name, str):
        raise TypeError(f"expected a @task or a job name, got {type(task).__name__}")
    return name


def _contains(payload: Any, expected: dict[str, Any], defaults: set[str]) -> bool:
    """Whether the payload has the expected values. The keys in `defaults` may also be absent."""
    values = payload if isinstance(payload, dict) else {}
    return all(values[k] == v if k in values else k in defaults for k, v in expected.items())


def _format_jobs(jobs: list[JobInfo]) -> str:
    return "".join(f"\n  {job.name} {job.payload!r}" for job in jobs) or " none"
