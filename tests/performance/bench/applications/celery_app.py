# SPDX-License-Identifier: MIT
"""Usage: celery_app.py jobqueue|celery MODE (push JOBS MICROSECONDS | work PROCESSES)

MODE is early, late, events or threads. The last loads some large libraries and has one more task,
and its worker runs threads in place of processes.

A worker of Celery's has one process. Several solo workers are faster than one prefork pool of the
same size, whose parent process makes all the round trips to Redis.
"""
import gc
import importlib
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


@app.task
def collect():
    """Every long-lived process runs a full collection sooner or later."""
    gc.collect()
    sleep_and_record(0)


quiet = ["--without-gossip", "--without-mingle", "--without-heartbeat"]
if command == "push":
    for _ in range(int(arguments[0])):
        sleep.delay(int(arguments[1]))
    if mode == "threads":
        collect.delay()
elif mode == "threads":
    for module in "django.contrib.admin", "django.test", "numpy", "sentry_sdk", "sqlalchemy.orm":
        importlib.import_module(module)
    app.worker_main(["--quiet", "worker", "--pool=threads", f"-c{arguments[0]}", *quiet])
elif system == "jobqueue":
    sys.exit(app.create_worker().run(processes=int(arguments[0])))
else:
    app.worker_main(["--quiet", "worker", f"--hostname={os.getpid()}@%h", "--pool=solo", *quiet])
