# SPDX-License-Identifier: MIT
"""The worker of test_reports.py: ledger_worker.py DSN DIRECTORY sync|async QUEUE...

A job's payload has its `key` and a `script`, with [seconds to run, outcome] for each attempt. Each
attempt appends a line to the file DIRECTORY/KEY.
"""
import asyncio
import json
import os
import signal
import sys
import time
from contextlib import contextmanager
from pathlib import Path

from jobqueue import Queue, Worker

DELAY = 0.5  # of a delayed push, a backoff, release(), throttle() and sleep()
PLACES = {"sync": 1, "async": 3}  # the jobs that one process runs at once


@contextmanager
def recorded_attempt(job, payload):
    started = time.time()
    enqueued = job.enqueued_at.timestamp()
    store_clock = enqueued + job.age()
    clock_error = max(abs(store_clock - started), abs(store_clock - time.time()))
    with open(Path(sys.argv[2], payload["key"]), "a+") as file:
        file.seek(0)
        seconds, outcome = payload["script"][len(file.readlines())]
        entry = dict(id=job.id, pid=os.getpid(), outcome=outcome, clock_error=clock_error)
        try:
            yield seconds, outcome
        finally:
            entry.update(enqueued=enqueued, started=started, ended=time.time())
            print(json.dumps(entry), file=file)


def end_attempt(job, outcome):
    if outcome == "failed":
        raise RuntimeError("as scripted")
    elif outcome == "gave_up":
        job.fail("as scripted")
    elif outcome == "released":
        job.release(DELAY)
    elif outcome == "throttled":
        job.throttle(DELAY)
    elif outcome == "crashed":
        os.kill(os.getpid(), signal.SIGKILL)


def handle(job, payload):
    with recorded_attempt(job, payload) as (seconds, outcome):
        time.sleep(seconds)
    if outcome == "slept":
        job.sleep("nap", DELAY)
    end_attempt(job, outcome)


async def handle_async(job, payload):
    with recorded_attempt(job, payload) as (seconds, outcome):
        await asyncio.sleep(3600 if outcome == "timed_out" else seconds)
    if outcome == "slept":
        await job.asleep("nap", DELAY)
    end_attempt(job, outcome)


if __name__ == "__main__":
    dsn, _, mode, *queues = sys.argv[1:]
    worker = Worker(Queue(dsn), jitter=0, processes=2 if mode == "sync" else 1)
    worker.handle("job", handle if mode == "sync" else handle_async)
    sys.exit(worker.run(queues, async_concurrency=PLACES[mode]))
