# SPDX-License-Identifier: MIT
"""Usage: python_app.py push JOBS MICROSECONDS | work PROCESSES"""
import os
import sys

from job import sleep_and_record
from jobqueue import Queue, Worker, task

sleep = task("sleep")(sleep_and_record)
queue = Queue(os.environ["BENCH_DSN"])

if sys.argv[1] == "push":
    queue.push_many([sleep.message(microseconds=int(sys.argv[3]))] * int(sys.argv[2]))
else:
    sys.exit(Worker(queue, tasks=[sleep], processes=int(sys.argv[2])).run())
