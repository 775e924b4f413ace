# SPDX-License-Identifier: MIT
"""`backlog.py DSN` pushes 100,000 jobs that print their number, or runs them if they exist."""
import sys

from dumps import set_clock
from jobqueue import Queue, Worker

set_clock("00:20")
queue = Queue(sys.argv[1], queue="backlog")
if queue.stats("backlog").ready:
    worker = Worker(queue, processes=1, output="quiet")
    worker.handle("count", lambda job, number: print(number, flush=True)).run(stop_when_empty=True)
else:
    queue.push_many([("count", number) for number in range(100_000)])
