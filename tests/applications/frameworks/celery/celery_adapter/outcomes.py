# SPDX-License-Identifier: MIT
"""Tasks for either.py that end in each possible way."""
import os
import signal
import time
from pathlib import Path

from celery import signals
from either import app
from jobqueue import Secret


def record(text):
    with open("ledger", "a") as ledger:
        print(text, file=ledger)


@app.task(name="fail")
def fail():
    raise ValueError("declined")


@app.task(name="fail_as_expected", throws=(LookupError,))
def fail_as_expected():
    raise KeyError("unknown")


@app.task(name="quote_secret")
def quote_secret(token):
    raise OSError(f"key={Secret(token).reveal()}")


@app.task(name="retry_once", bind=True)
def retry_once(self):
    if not self.request.retries:
        raise self.retry(exc=OSError("busy"), countdown=0.5)


@app.task(name="crash")
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@app.task(name="report_progress", bind=True)
def report_progress(self):
    self.send_event("progress-made", percent=50)


@app.task(name="silent", send_events=False)
def silent():
    pass


@app.task(name="wait_for_gate")
def wait_for_gate():
    record("started")
    while not Path("gate").exists():
        time.sleep(0.02)
    return 1


@app.task(name="total")
def total(numbers):
    return sum(numbers)


@signals.task_failure.connect
def on_failure(exception, **_):
    record(type(exception).__name__)


@signals.task_revoked.connect
def on_revoked(**_):
    record("revoked")


@signals.heartbeat_sent.connect
def on_heartbeat(sender, **_):
    Path(f"heartbeat {sender.eventer.hostname} {sender.interval}").touch()


@signals.worker_ready.connect
def on_ready(sender, **_):
    [queue] = sender.task_consumer.queues
    Path(f"ready {sender.hostname} {queue.name} {sender.controller.concurrency}").touch()
