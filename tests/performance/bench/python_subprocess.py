# SPDX-License-Identifier: MIT
"""Usage: python_subprocess.py FUNCTION DSN ARGUMENT...

Python producers and workers, like those in subprocess.php. Prints the result as JSON.
"""
from __future__ import annotations

import fcntl
import json
import os
import sys
import uuid
from collections.abc import Iterator
from functools import partial
from time import monotonic_ns, process_time, sleep
from typing import Any

from jobqueue import Event, Job, Queue, Worker

QUEUE = "bench"


def payload(i: int) -> dict[str, Any]:
    return {"id": i, "email": f"user{i}@example.com", "n": 3.14}


def jobs(n: int) -> Iterator[tuple[str, Any, dict[str, Any]]]:
    for i in range(n):
        yield "noop", payload(i), {"queue": QUEUE}


def push(dsn: str, n: str) -> dict[str, float]:
    """Pushes jobs one at a time."""
    queue = Queue(dsn)
    queue.push("noop", payload(0), queue=QUEUE)
    start = monotonic_ns()
    for i in range(int(n)):
        queue.push("noop", payload(i), queue=QUEUE)
    return {"rate": int(n) / (monotonic_ns() - start) * 1e9}


def push_many(dsn: str, n: str) -> dict[str, float]:
    queue = Queue(dsn)
    queue.push("noop", payload(0), queue=QUEUE)
    start = monotonic_ns()
    queue.push_many(jobs(int(n)), lambda ids: None)
    return {"rate": int(n) / (monotonic_ns() - start) * 1e9}


def drain(dsn: str, processes: str, max_jobs: str, ledger: str) -> dict[str, int]:
    """Runs all jobs. Each child appends its first and last start and job count to `ledger`."""
    first = last = count = 0

    def noop(job: Job, _payload: Any) -> None:
        nonlocal first, last, count
        last = monotonic_ns()
        first = first or last
        count += 1

    def record(event: Event) -> None:
        if count:
            with open(ledger, "a", encoding="ascii") as file:
                fcntl.flock(file, fcntl.LOCK_EX)
                print(first, last, count, file=file)

    worker = Worker(Queue(dsn), processes=int(processes), output="quiet")
    worker.handle("noop", noop)
    worker.on("child.stopping", record)
    return {"code": worker.run([QUEUE], max_jobs=int(max_jobs), stop_when_empty=True)}


def run_async_steps(dsn: str, steps: str, ledger: str, concurrency: str) -> dict[str, int]:
    """Runs all jobs in one child. Each job appends its start and end to `ledger`."""

    async def take_steps(job: Job, _payload: Any) -> None:
        start = monotonic_ns()
        for i in range(int(steps)):
            await job.astep("step", lambda n: payload(n), i)  # no type conversion, as in DBOS
        with open(ledger, "a", encoding="ascii") as file:
            print(start, monotonic_ns(), file=file)

    worker = Worker(Queue(dsn), processes=1, async_concurrency=int(concurrency), output="quiet")
    worker.handle("noop", take_steps)
    return {"code": worker.run([QUEUE], stop_when_empty=True)}


def time_push(dsn: str, n: str, queues: str, options: str) -> dict[str, float]:
    """Pushes jobs in bulk. The time excludes building the list and creating the schema."""
    names, shared = queues.split(","), json.loads(options)
    items = [("noop", {"i": i}, {**shared, "queue": names[i % len(names)]}) for i in range(int(n))]
    if shared.get("idempotent"):
        for _, _, own in items:
            own["id"] = uuid.uuid4().hex
    queue = Queue(dsn)
    queue.push("noop", None, queue="other")
    start = monotonic_ns()
    queue.push_many(items)
    seconds = (monotonic_ns() - start) / 1e9
    return {"seconds": seconds}


def limit(dsn: str, options: str) -> dict[str, int]:
    Queue(dsn).limit(QUEUE, **json.loads(options))
    return {"code": 0}


def push_to_groups(dsn: str, prefix: str, groups: str, n: str, cost: str) -> dict[str, int]:
    """Divides `n` jobs equally among the groups."""
    Queue(dsn).push_many(
        (name, data, {**options, "group": f"{prefix}{i % int(groups)}", "cost": int(cost)})
        for i, (name, data, options) in enumerate(jobs(int(n)))
    )
    return {"code": 0}


def time_encoding(keys: str) -> dict[str, float]:
    """Like time_encoding() in everyday_subprocess.php."""
    value = {f"sku-{i * 7919 % 100_003}": i for i in range(int(keys))}
    times = {}
    push_map = partial(Queue("memory:").push, "noop")
    for side, encode in (("stock", json.dumps), ("jobqueue", push_map)):
        start = process_time()
        for _ in range(100):
            encode(value)
        times[side] = (process_time() - start) * 1000 / 100
    return times


def fail_once(job: Job, _payload: Any) -> None:
    if job.attempt == 1:
        raise ValueError("first attempt")


HANDLERS = {
    "noop": lambda job, payload: None,
    "return_payload": lambda job, payload: payload,
    "sleep_10_ms": lambda job, payload: sleep(0.01),
    "report_cost": lambda job, payload: job.report_cost(1),
    "fail_once": fail_once,
    "fail": lambda job, payload: job.fail("benchmark"),
}


def time_worker(dsn: str, handler: str, queues: str, options: str) -> dict[str, float]:
    """Runs all jobs. The time includes the worker's start and shutdown."""
    if handler == "fail":  # the worker logs every dead job
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stderr.fileno())
    result: dict[str, float] = {}
    start = monotonic_ns()
    worker = Worker(Queue(dsn), output="quiet", stop_when_empty=True, **json.loads(options))
    worker.handle("noop", HANDLERS[handler])
    worker.on("worker.stopping", lambda event: result.update(attempts=event.data["jobs"]))
    result["code"] = worker.run(queues.split(","))
    return {**result, "seconds": (monotonic_ns() - start) / 1e9}


print(json.dumps(globals()[sys.argv[1]](*sys.argv[2:])))
