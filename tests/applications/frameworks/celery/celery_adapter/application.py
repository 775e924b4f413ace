# SPDX-License-Identifier: MIT
"""The application of test_celery_adapter.py. $SETTINGS holds its settings as JSON."""
import json
import os
import signal
import sqlite3
import threading
import time
from pathlib import Path

from celery.utils.log import get_task_logger
from jobqueue import Secret
from jobqueue.celery import Celery

app = Celery("application", **json.loads(os.environ["SETTINGS"]))


def record(text):
    with open("ledger", "a", encoding="utf-8") as ledger:
        print(text, file=ledger)


note = app.task(record, name="note")
hourly = app.task(record, name="hourly", rate_limit="1/h")


@app.task(name="crash", bind=True)
def crash(self):
    record(f"redelivered={self.request.delivery_info['redelivered']}")
    os.kill(os.getpid(), signal.SIGKILL)


@app.task(name="read")
def read(path):
    return Path(path).read_text()


@app.task(name="refuse")
def refuse(document):
    raise ConnectionError("the service is down")


@app.task(name="stall", soft_time_limit=0.05)
def stall(document):
    time.sleep(3600)


@app.task(name="reverse_secret")
def reverse_secret(token):
    return Secret.of(Secret(token).reveal()[::-1])


@app.task(name="quote_secret")
def quote_secret(token):
    url = f"key={Secret(token).reveal()}"
    get_task_logger(__name__).warning("logged %s", url)
    print(f"printed {url}")
    raise OSError(url)


@app.task(name="hang")
def hang():
    record("started")
    while True:
        try:
            time.sleep(1)
        except Exception:
            record("caught")


@app.task(name="revoke_and_retry", bind=True)
def revoke_and_retry(self, countdown):
    record("started")
    app.control.revoke(self.request.id)
    raise self.retry(countdown=countdown)


@app.task(name="note_after_retry", bind=True)
def note_after_retry(self, text):
    if not self.request.retries:
        raise self.retry(countdown=0)
    record(text)


@app.task(name="lock_store")
def lock_store(seconds):
    database = sqlite3.connect("queue.db", timeout=90, check_same_thread=False)
    database.execute("BEGIN IMMEDIATE")
    threading.Timer(seconds, database.close).start()
    return "continued"


@app.task(name="wait_for_file")
def wait_for_file(path):
    record("started")
    while not Path(path).exists():
        time.sleep(0.02)
    return os.getpid()


@app.task(name="list_active", bind=True)
def list_active(self):
    return [task["id"] for task in app.control.inspect().active()[self.request.hostname]]
