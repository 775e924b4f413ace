# SPDX-License-Identifier: MIT
"""The state that steps share during one run of a job's handler."""
from __future__ import annotations

import asyncio
import functools
import itertools
import os
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar, cast

from .._branches import Branches
from .._call_thread import CallThread
from .._core import Job
from ..errors import JobUndone, UndoFailed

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
