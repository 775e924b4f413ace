# SPDX-License-Identifier: MIT
"""The state that steps share during one run of a job's handler."""
from __future__ import annotations

import functools
import inspect
import itertools
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import TYPE_CHECKING, Any, TypeVar, cast

from .._core import Job
from .._util.call_thread import CallThread
from .._util.callbacks import await_result, is_awaitable
from ..errors import JobUndone, StepFailed, Suspended, UndoFailed
from .branches import Branches

if TYPE_CHECKING:
    import asyncio

R = TypeVar("R")

# Async handlers make their blocking calls in threads, which are given to jobs in rotation. A worker
# process has one store connection for each of these threads.
_THREAD_COUNT = 8
_thread_numbers = itertools.cycle(range(_THREAD_COUNT))


class Run:
    def __init__(self, thread: int = 0) -> None:
        self.running: set[asyncio.Future[None]] = set()  # one for each unfinished astep()
        self.branches = Branches(self.running)  # the handler's asyncio tasks
        self.active_waits = 0  # the calls of Wait.arun() that have not yet returned or raised

        # The exception of the step or undo that has suspended the job.
        self.retried_error: Exception | None = None
        self.has_failed_undo = False  # retried_error comes from an undo, and is not logged yet

        # Makes a blocking call in this run's thread. Django's immediate backend replaces it.
        self.in_thread: Callable[[Callable[[], Any]], Awaitable[Any]]
        self.in_thread = functools.partial(_in_thread, thread)

    @staticmethod
    def of(job: Job) -> Run:
        """Returns the job's Run. The first call creates it and marks the job as having steps."""
        if job._run is None:
            job._run = Run(next(_thread_numbers) if job._concurrent else 0)
            job._has_steps = True
        return cast(Run, job._run)


@functools.cache
def _thread_of(pid: int, number: int) -> CallThread:
    """`pid` gives a forked process its own cache entries."""
    return CallThread("jobqueue-steps")


async def _in_thread(number: int, call: Callable[[], R]) -> R:
    """Returns call(), which the thread with this number makes after its earlier calls.

    uses_store=False keeps the thread from failing calls early during an outage, because the C
    library itself waits for the store.
    """
    return await _thread_of(os.getpid(), number).call(call, uses_store=False)


def begin_in_branch(job: Job, begin: Callable[..., R], *args: Any) -> R:
    """Returns begin(*args), the C library's call that begins a step of any kind.

    If a step has raised and the same branch begins another, the handler must have caught the
    exception. The library is told so first, because a manual retry of the job repeats only the
    failed steps whose exceptions were not caught.
    """
    Run.of(job).branches.begin_step(job)
    return begin(*args)


def take_retried_error(job: Job) -> Exception | None:
    """Returns and clears the exception of a step that has suspended the job to be retried."""
    run = Run.of(job)
    error, run.retried_error = run.retried_error, None
    return error


def has_failed_undo(job: Job) -> bool:
    return Run.of(job).has_failed_undo


def check_undos(job: Job) -> JobUndone | UndoFailed | None:
    """Returns the final error of a job whose undoing has ended, and None for any other job.

    It is JobUndone if all undos have run, and UndoFailed if they cannot continue.
    """
    if (end := job._check_undos()) is None:
        return None
    is_undone, reason, error_class, message, trace = end
    error: JobUndone | UndoFailed = JobUndone(message) if is_undone else UndoFailed(message)
    error.reason, error.error_class = reason, error_class
    if trace:
        error.add_note(trace)
    return error


# ---- letting concurrent steps finish -----------------------------------------------------------


@asynccontextmanager
async def concurrent_step(job: Job) -> AsyncIterator[Run]:
    """Counts the block as a running step, and delays its failure until the others have ended."""
    run = Run.of(job)
    try:
        with counted_as_running(job):
            yield run
    except (Suspended, StepFailed) as error:
        await wait_before_raising(job, error)
        raise


@contextmanager
def counted_as_running(job: Job) -> Iterator[None]:
    """Makes let_running_steps_finish() wait for the end of this block."""
    import asyncio

    running, finished = Run.of(job).running, asyncio.get_running_loop().create_future()
    running.add(finished)
    try:
        yield
    finally:
        running.discard(finished)
        finished.set_result(None)


async def wait_before_raising(job: Job, error: BaseException) -> None:
    """Waits until a step's exception may end a gather(), and with it the handler.

    The other running steps must store their results, or the next run would repeat them. If the
    job is being undone, another branch must also get time to reach its undo.
    """
    run = Run.of(job)
    with suppress(RuntimeError):  # the job has ended
        # One thread makes the run's calls to the C library, in order. This therefore also waits for
        # the calls that other branches have already queued.
        run.branches.is_undoing = await run.in_thread(job.is_undoing)
    await let_running_steps_finish(job)
    await run.branches.delay_in_step(job, error)


def has_running_steps(job: Job) -> bool:
    return job._run is not None and bool(Run.of(job).running)


async def let_running_steps_finish(job: Job) -> None:
    import asyncio

    while running := Run.of(job).running:
        await asyncio.wait(running)


def with_branches(handler: Callable[..., Any]) -> Callable[[Job, Any], Any]:
    """Wraps the handler of a job that has stored steps, so that its asyncio tasks are tracked."""

    async def track(job: Job, awaitable: Awaitable[Any]) -> Any:
        run = Run.of(job)
        try:
            run.branches.is_undoing = await run.in_thread(job.is_undoing)
            with run.branches.tracked(job):
                return await await_result(awaitable)
        finally:
            if inspect.iscoroutine(awaitable):  # avoids "never awaited" after a store error
                awaitable.close()

    def call(job: Job, payload: Any) -> Any:
        result = handler(job, payload)
        return track(job, result) if is_awaitable(result) else result

    return call
