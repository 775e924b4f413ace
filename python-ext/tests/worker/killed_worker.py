# SPDX-License-Identifier: MIT
"""The worker of test_killed_jobs.py."""
import ctypes
import logging
import mmap
import os
import signal
import sqlite3
import sys
import time
from pathlib import Path
from typing import Any

from jobqueue import Job, Queue, Worker, console


def query(job: Job, payload: Any) -> None:
    Path("started").touch()
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
    sqlite3.connect(":memory:").execute(endless)


async def coroutine(job: Job, payload: Any) -> None:
    time.sleep(3600)


def crash(job: Job, payload: Any) -> None:
    ctypes.string_at(0)


def block_signals(job: Job, payload: Any) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    time.sleep(3600)


def grow(job: Job, seconds: float) -> None:
    # A mapping goes back to the system when it is closed. A sanitizer's allocator would keep it.
    with mmap.mmap(-1, 150_000_000, flags=mmap.MAP_PRIVATE) as data:
        for offset in range(0, len(data), mmap.PAGESIZE):
            data[offset] = 1
        time.sleep(seconds)


leaked = []


def leak(job: Job, payload: Any) -> None:
    leaked.append(b"x" * 30_000_000)
    time.sleep(0.1)


def compute(job: Job, seconds: float) -> None:
    end = time.process_time() + seconds
    while time.process_time() < end:
        pass


def wait(job: Job, payload: Any) -> None:
    Path(f"{job.id}.{job.crashes}").touch()
    while not Path("gate").exists():
        time.sleep(0.01)


logging.basicConfig()
worker = Worker(Queue(os.environ["JOBQUEUE_DSN"]), keep_done=600, timeout_grace=0.1)
for handler in query, coroutine, crash, block_signals, grow, leak, compute, wait:
    worker.handle(handler.__name__, handler)
sys.exit(console.run(sys.argv, worker))
