# SPDX-License-Identifier: MIT
"""usage: uncollected_worker.py DSN CONCURRENCY

Runs the jobs of a store without the cycle collector, and prints how many Jobs it then holds.
"""
import asyncio
import gc
import sys
from collections.abc import Callable
from typing import Any

from jobqueue import Job, NotRetryable, Queue, Worker


def refuse(job: Job, payload: None) -> None:
    raise ValueError("refused")


def fail_step(job: Job, payload: None) -> None:
    job.step("charge", lambda: refuse(job, payload))


def undo(job: Job, payload: None) -> None:
    job.step("charge", lambda: 1, undo=lambda: None)
    raise NotRetryable("declined")


def call(job: Job, payload: None) -> None:
    job.call("child", "succeed")


async def succeed(job: Job, payload: None) -> None:
    await asyncio.sleep(0)


async def refuse_async(job: Job, payload: None) -> None:
    refuse(job, payload)


async def fail_step_async(job: Job, payload: None) -> None:
    await job.astep("charge", lambda: refuse_async(job, payload))


async def undo_async(job: Job, payload: None) -> None:
    await job.astep("charge", lambda: 1, undo=lambda: None)
    raise NotRetryable("declined")


async def call_async(job: Job, payload: None) -> None:
    await job.acall("child", "succeed")


HANDLERS: list[Callable[[Job, None], Any]] = [succeed, refuse, fail_step, undo, call]
HANDLERS += refuse_async, fail_step_async, undo_async, call_async


def count_jobs(event: object) -> None:
    count = sum(type(each) is Job for each in gc.get_objects())
    sys.stdout.write(f"jobs: {count}\n")  # an unbuffered print() makes several writes


if __name__ == "__main__":
    worker = Worker(Queue(sys.argv[1]), processes=1, async_concurrency=int(sys.argv[2]))
    for handler in HANDLERS:
        worker.handle(handler.__name__, handler, tries=2, backoff=0)
    worker.on("child.started", lambda event: gc.disable()).on("child.stopping", count_jobs)
    sys.exit(worker.run(stop_when_empty_for=0.3))
