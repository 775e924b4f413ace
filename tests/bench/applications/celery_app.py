# SPDX-License-Identifier: MIT
"""Usage: celery_app.py push JOBS MICROSECONDS | work

A worker has one process. Several solo workers are faster than one prefork pool of the same size,
whose parent process makes all the round trips to Redis.
"""
import os
import sys

from celery import Celery
from job import sleep_and_record

app = Celery(broker=os.environ["BENCH_DSN"])
app.conf.task_acks_late = True  # by default, Celery loses the job of a worker that crashes
sleep = app.task(sleep_and_record)

if sys.argv[1] == "push":
    for _ in range(int(sys.argv[2])):
        sleep.delay(int(sys.argv[3]))
else:
    options = ["--pool=solo", "--without-gossip", "--without-mingle", "--without-heartbeat"]
    app.worker_main(["--quiet", "worker", f"--hostname={os.getpid()}@%h", *options])
