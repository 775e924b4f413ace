# SPDX-License-Identifier: MIT
"""Lets the concurrent steps of an async handler finish before an exception ends the handler."""
from __future__ import annotations

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any

from .._callbacks import await_result, is_awaitable
from .._core import Job
from ..errors import StepFailed, Suspended
from .run import Run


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
