# SPDX-License-Identifier: MIT
"""The tasks of test_celery_crashes.py."""
import asyncio
import os
import time
from contextlib import suppress
from pathlib import Path

from application import app, record
from celery.signals import task_success


def end_first_run(how):
    record("started")
    if Path("ran").exists():
        return
    Path("ran").touch()
    if how == "kill":
        os.kill(os.getpid(), 9)
    errors = {"exit": SystemExit, "cancel": asyncio.CancelledError, "memory": MemoryError}
    if how in errors:
        raise errors[how]
    while True:
        with suppress(BaseException if how == "resist" else Exception):
            time.sleep(1)


app.task(end_first_run, name="early")
app.task(end_first_run, name="early_reject", reject_on_worker_lost=True)
app.task(end_first_run, name="late", acks_late=True)
app.task(end_first_run, name="late_reject", acks_late=True, reject_on_worker_lost=True)


@app.task(name="retry_first", bind=True)
def retry_first(self, how):
    if not self.request.retries:
        raise self.retry(countdown=0)
    end_first_run(how)


@app.task(name="late_retry_twice", bind=True, acks_late=True, reject_on_worker_lost=True)
def late_retry_twice(self, how):
    if self.request.retries < 2:
        raise self.retry(countdown=0)
    end_first_run(how)


@app.task(name="errback")
def errback(request, error, traceback):
    record(type(error).__name__)


@app.task(name="succeed")
def succeed(how):
    task_success.connect(lambda **_: end_first_run(how), weak=False)
