# SPDX-License-Identifier: MIT
"""Usage: python_subprocess.py FUNCTION DSN ARGUMENT...

The Python counterparts of the producers and workers in subprocess.php. Prints the result as JSON.
"""
from __future__ import annotations

import fcntl
import json
import sys
from collections.abc import Iterator
from time import monotonic_ns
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


print(
    json.dumps({"push": push, "push_many": push_many, "drain": drain}[sys.argv[1]](*sys.argv[2:]))
)
