# SPDX-License-Identifier: MIT
"""Usage: ./dev python tests/performance/bench/leak.py [JOBS] [plain|async|concurrent]

Checks one child for memory leaks over 1,000,000 jobs. "async" runs coroutines one at a time, and
"concurrent" runs fifty at once. JOBQUEUE_LEAK_TRACE=1 also enables tracemalloc, which is slow.
Exits with 1 if, after the first tenth of the jobs, memory use grows by a byte or more per job, the
interpreter leaks a block per thousand jobs, or the number of open descriptors changes.
"""
from __future__ import annotations

import gc
import logging
import os
import shutil
import sys
import tempfile
import time
import tracemalloc
from pathlib import Path
from typing import Any

from jobqueue import Event, Job, Queue, Worker

jobs = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
kind = sys.argv[2] if len(sys.argv) > 2 else "plain"
traced = bool(os.environ.get("JOBQUEUE_LEAK_TRACE"))
directory = Path(tempfile.mkdtemp(prefix="jobqueue-leak-"))
count = 0


def payload(i: int) -> dict[str, Any]:
    return {
        "i": i,
        "email": f"user{i}@example.com",
        "deep": [{"a": 1.5, "b": b"\xff"}],
        "long": "y" * (i % 300),
    }


def take_sample() -> None:
    gc.collect()
    status = Path("/proc/self/status").read_text()
    private = next(int(line.split()[1]) for line in status.splitlines() if "RssAnon" in line)
    traced_bytes = tracemalloc.get_traced_memory()[0] if traced else 0
    row = (
        count,
        private * 1024,
        traced_bytes,
        sys.getallocatedblocks(),
        len(os.listdir("/proc/self/fd")),
    )
    with open(directory / "samples", "a", encoding="ascii") as samples:
        print(*row, file=samples)


def work(job: Job, data: dict[str, Any]) -> None:
    global count
    if count % max(1, jobs // 20) == 0:
        take_sample()
    count += 1
    if data["i"] % 20 == 0:
        try:
            raise LookupError("inner")
        except LookupError as error:
            raise RuntimeError("one in twenty") from error
    if data["i"] % 33 == 0:
        job.release(86400)


async def work_async(job: Job, data: dict[str, Any]) -> None:
    work(job, data)


def plain_middleware(job: Job, data: Any, call_next: Any) -> Any:
    return call_next()


async def async_middleware(job: Job, data: Any, call_next: Any) -> Any:
    return await call_next()


def ignore_event(event: Event) -> None:
    pass


def run() -> list[list[int]]:
    logging.getLogger("jobqueue").disabled = True  # the worker logs every dead job
    queue = Queue(f"sqlite://{directory}/queue.db?synchronous=normal")
    queue.push_many((("mixed", payload(i)) for i in range(jobs)), lambda chunk: None)
    worker = Worker(queue, processes=1, memory=0, output="quiet")
    worker.middleware(plain_middleware if kind == "plain" else async_middleware)
    worker.on("job.processed", ignore_event)
    worker.on("child.started", lambda event: tracemalloc.start() if traced else None)
    worker.handle("mixed", work if kind == "plain" else work_async, tries=1)
    start = time.monotonic()
    worker.run(stop_when_empty=True, async_concurrency=50 if kind == "concurrent" else 1)
    print(f"{jobs} {kind} jobs, {jobs / (time.monotonic() - start):.0f} per second")
    lines = (directory / "samples").read_text().splitlines()
    return [[int(field) for field in line.split()] for line in lines]


def main() -> int:
    if kind not in ("plain", "async", "concurrent"):
        print(
            f'leak.py: unknown mode "{kind}" (allowed: plain, async, concurrent)', file=sys.stderr
        )
        return 2
    try:
        rows = run()
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    names = ("jobs", "private", "traced", "blocks", "fds")
    for row in [names, *rows]:
        print(f"{row[0]:>10} {row[1]:>14} {row[2]:>12} {row[3]:>10} {row[4]:>4}")
    first, last = rows[len(rows) // 10], rows[-1]
    done = max(1, last[0] - first[0])
    slopes = [(last[i] - first[i]) / done for i in (1, 2)] + [(last[3] - first[3]) / done * 1000]
    print(
        "private memory %+.3f bytes per job, traced %+.3f, blocks %+.3f per thousand" % (*slopes,)
    )
    return int(max(slopes) >= 1 or last[4] != first[4])


sys.exit(main())
