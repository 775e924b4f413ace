# SPDX-License-Identifier: MIT
"""Idle workers do not multiply the round trips of a job (rule C7)."""
from __future__ import annotations

import subprocess
import sys
import time

import pytest
from stores import SERVERS
from traffic import counting_proxy

WORKERS = 20
JOBS = 100
SECONDS_PER_JOB = 0.1  # the jobs together span one heartbeat of each worker
WARM_UP_JOBS = 30
WORKER = """
import sys, jobqueue
worker = jobqueue.Worker(jobqueue.Queue(sys.argv[1]), processes=0, output="quiet")
worker.handle("mail", lambda job, payload: None).run()
"""

# The push options of the i-th job.
KINDS = {
    "plain": lambda i: {},
    "grouped": lambda i: {"group": f"shop:{i % 20}"},
    "delayed": lambda i: {"delay": 0.25},
}


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def run_jobs(queue, kind, count):
    for i in range(count):
        queue.push("mail", i, **KINDS[kind](i))
        time.sleep(SECONDS_PER_JOB)
    wait_until(lambda: queue.stats("default").backlog == 0)


def round_trips_beyond_idle(queue, proxy):
    """Returns the round trips per job of each kind."""
    time.sleep(3)  # polls reach their longest interval
    before = proxy.round_trips
    time.sleep(JOBS * SECONDS_PER_JOB)
    idle_per_second = (proxy.round_trips - before) / (JOBS * SECONDS_PER_JOB)
    costs = {}
    for kind in KINDS:
        run_jobs(queue, kind, WARM_UP_JOBS)
        before, started = proxy.round_trips, time.monotonic()
        run_jobs(queue, kind, JOBS)
        idle = idle_per_second * (time.monotonic() - started)
        costs[kind] = (proxy.round_trips - before - idle) / JOBS
    return costs


@pytest.mark.slow
@pytest.mark.parametrize("dsn", SERVERS, indirect=True)
def test_twenty_workers_make_few_more_calls_than_one(dsn, queue):
    queue.limit("default", "shop:*", concurrency=2)
    workers, costs = [], {}
    with counting_proxy(dsn) as proxy:
        try:
            for count in (1, WORKERS):
                while len(workers) < count:
                    workers.append(subprocess.Popen([sys.executable, "-c", WORKER, proxy.dsn]))
                wait_until(lambda: len(queue.workers()) == len(workers))
                costs[count] = round_trips_beyond_idle(queue, proxy)
        finally:
            for worker in workers:
                worker.kill()
                worker.wait()
    ratios = {kind: costs[WORKERS][kind] / costs[1][kind] for kind in KINDS}
    assert max(ratios["plain"], ratios["grouped"]) <= 2, costs
    assert ratios["delayed"] <= 3, costs
