# SPDX-License-Identifier: MIT
"""Usage: workload.py DSN MARGIN PUSHES BULK_PUSHES SINGLE_JOBS BATCHED_JOBS LIMITED_JOBS MAPS

Runs the workloads of run.py. os.getloadavg() starts or ends a measurement (see preload.c).
"""
import os
import sys

from jobqueue import Queue, Worker

PAYLOAD = {"id": 1, "email": "user@example.com", "n": 3.14}


def drain(queue, jobs, margin, prefetch):
    count, marks = 0, {margin, margin + jobs}

    def noop(job, payload):
        nonlocal count
        count += 1
        if count in marks:
            os.getloadavg()

    worker = Worker(queue, processes=1, output="quiet", prefetch=prefetch, lease=3600, memory=4096)
    worker.handle("noop", noop)
    if worker.run(["default"], max_jobs=jobs + 2 * margin) != 0:
        sys.exit(1)


def main(dsn, margin, pushes, bulk_pushes, single_jobs, batched_jobs, limited_jobs, maps):
    queue = Queue(dsn)
    queue.push_many([("noop", PAYLOAD)] * 4 * margin)
    for i in range(-margin, pushes):
        if i == 0:
            os.getloadavg()
        queue.push("noop", PAYLOAD)
    os.getloadavg()

    jobs = [("noop", PAYLOAD)] * bulk_pushes
    os.getloadavg()
    queue.push_many(jobs)
    os.getloadavg()

    drain(queue, single_jobs, margin=20, prefetch=0)
    drain(queue, batched_jobs, margin, prefetch=100)

    queue.limit("default", name="noop", concurrency=1)
    drain(queue, limited_jobs, margin=10, prefetch=0)

    large_map = {f"sku-{i}": i for i in range(5000)}
    for i in range(-1, maps):
        if i == 0:
            os.getloadavg()
        queue.push("noop", large_map)
    os.getloadavg()


main(sys.argv[1], *map(int, sys.argv[2:]))
