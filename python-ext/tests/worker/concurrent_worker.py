# SPDX-License-Identifier: MIT
"""The worker of test_async_stalls.py.

It writes what happens to the file `ledger`. Code that waits does so until the file `gate` exists.
"""
import asyncio
import itertools
import os
import signal
import sys
import time

from jobqueue import Job, Queue, Worker, console, task

hook_calls = itertools.count(1)


def record(line):
    with open("ledger", "a") as ledger:
        ledger.write(line + "\n")


async def wait_for_gate():
    while not os.path.exists("gate"):
        await asyncio.sleep(0.01)


async def holds(job: Job, waiting_listener: str = ""):
    record(f"child {os.getpid()}")
    record(f"started {job.id}")
    await wait_for_gate()


async def holds_thread(job: Job):
    try:
        await asyncio.to_thread(asyncio.run, wait_for_gate())
    finally:
        record(f"abandoned {job.id}")


async def holds_subprocess(job: Job):
    process = await asyncio.create_subprocess_exec("sleep", "600")
    try:
        await process.wait()
    finally:
        record(f"abandoned {job.id}")


async def returns_text(job: Job):
    await holds(job)
    return "x" * 60_000


async def holds_in_step(job: Job):
    await job.astep("hold", holds, job)


async def fails_then_holds_in_step(job: Job):
    async def step():
        if not os.path.exists("failed"):
            open("failed", "w").close()
            raise ValueError("refused")
        await holds(job)

    await job.astep("hold", step)


async def blocks_event_loop(job: Job):
    time.sleep(0.3)


async def crashes(job: Job):
    """Kills its process once the file `crash` exists."""
    record(f"started {job.id}")
    while not os.path.exists("crash"):
        await asyncio.sleep(0.01)
    os.remove("crash")
    os.kill(os.getpid(), signal.SIGKILL)


async def crashes_in_step(job: Job):
    await job.astep("crash", crashes, job)


async def crashes_twice(job: Job):
    if job.crashes < 2:
        os.kill(os.getpid(), signal.SIGKILL)
    await holds(job)


async def succeeds():
    pass


def synchronous():
    pass


async def fails():
    raise ValueError("refused")


async def catches():
    record("caught")


async def takes_steps(job: Job):
    await job.astep("first", list, undo=lambda: record("undone"))
    await job.acall("second", "fails")


async def waiting_hook(info, error):
    record("hook")
    await wait_for_gate()


async def failing_hook(info, error):
    record(f"hook {next(hook_calls)}")
    raise ValueError("refused")


def synchronous_hook(info, error):
    asyncio.run(asyncio.sleep(0))  # would raise on the event loop
    record("synchronous hook")


def record_event(event):
    record(f"{event.name} {(event.job or event.data['info']).id}")


async def wait_if_asked(event):
    if (event.job or event.data["info"]).payload == {"waiting_listener": event.name}:
        record(f"waiting in {event.name}")
        await wait_for_gate()


worker = Worker(
    Queue(), async_concurrency=10, tries=1, backoff=0, timeout=0, unknown_handler_timeout=0
)
HOLDING = holds, holds_thread, holds_subprocess, returns_text
CRASHING = crashes, crashes_in_step, crashes_twice
STEPS = holds_in_step, fails_then_holds_in_step, takes_steps
for function in (
    *HOLDING,
    *CRASHING,
    *STEPS,
    succeeds,
    synchronous,
    fails,
    catches,
    blocks_event_loop,
):
    worker.register(task(function.__name__)(function))
for hook in waiting_hook, failing_hook, synchronous_hook:
    worker.register(task(f"has_{hook.__name__}", failed=hook)(fails))
for name in "job.processed", "job.failed":
    worker.on(name, record_event)
for name in "job.exception", "job.retrying", "job.timed_out", "job.failed":
    worker.on(name, wait_if_asked)
sys.exit(console.run(sys.argv, worker))
