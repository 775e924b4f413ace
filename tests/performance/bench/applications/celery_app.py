# SPDX-License-Identifier: MIT
"""Usage: celery_app.py jobqueue|celery early|late|events (push JOBS MICROSECONDS | work PROCESSES)

A worker of Celery's has one process. Several solo workers are faster than one prefork pool of the
same size, whose parent process makes all the round trips to Redis.
"""
import os
import sys

from job import sleep_and_record

system, mode, command, *arguments = sys.argv[1:]
if system == "jobqueue":
    from jobqueue.celery import Celery
else:
    from celery import Celery

app = Celery(broker=os.environ["BENCH_DSN"])
app.conf.task_acks_late = mode == "late"
app.conf.worker_send_task_events = mode == "events"
sleep = app.task(sleep_and_record)

if command == "push":
    for _ in range(int(arguments[0])):
        sleep.delay(int(arguments[1]))
elif system == "jobqueue":
    sys.exit(app.create_worker().run(processes=int(arguments[0])))
else:
    options = ["--pool=solo", "--without-gossip", "--without-mingle", "--without-heartbeat"]
    app.worker_main(["--quiet", "worker", f"--hostname={os.getpid()}@%h", *options])
