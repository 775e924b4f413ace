# SPDX-License-Identifier: MIT
"""The tasks of test_celery_worker_lost.py, for the application of either.py.

The setting `fault` names what goes wrong, once, while the retry is published.
"""
import os
import signal
import sqlite3
import sys
import threading
import time
from pathlib import Path
from typing import Any

import jobqueue
from celery import Task
from celery.worker.request import Request
from either import app


def record(word: str) -> None:
    with open("ledger", "a") as ledger:
        print(word, file=ledger)


def kill() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def is_due(fault: str) -> bool:
    if app.conf.get("fault") != fault or Path("fault").exists():
        return False
    Path("fault").touch()
    return True


def lock_store() -> None:
    database = sqlite3.connect("queue.db", timeout=90, check_same_thread=False)
    database.execute("BEGIN IMMEDIATE")
    threading.Timer(5, database.close).start()


def kill_before_deleting() -> None:
    administer = app.queue._administer
    app.queue._administer = lambda name, *args, **options: (
        kill() if name == "discard_dead_jobs" else administer(name, *args, **options)
    )


class Faulty(Task):
    def apply_async(self, *args: Any, **options: Any) -> Any:
        if is_due("exception"):
            raise RuntimeError("no route")
        if is_due("outage"):
            lock_store()
        if is_due("kill before the push"):
            kill()
        if is_due("kill before the deletion"):
            kill_before_deleting()
        if is_due("manual retry"):
            app.queue.retry(options["task_id"])
        if is_due("deletion"):
            app.queue.delete(options["task_id"])
        return super().apply_async(*args, **options)

    def on_retry(self, error: BaseException, *args: Any) -> None:
        record("on_retry")
        if is_due("kill in on_retry"):
            kill()


def end_first_runs(task: Any, how: str, times: int) -> str:
    record(f"run{task.request.retries}")
    if Path("ledger").read_text().count("run") <= times:
        {"kill": kill, "exit": sys.exit, "hang": lambda: time.sleep(3600)}[how]()
    return "done"


def charge_and_end(task: Any, how: str, times: int) -> str:
    jobqueue.current_job().step("charge", record, "charged")
    return end_first_runs(task, how, times)


class RetryingRequest(Request):
    """What an application can do without retry_on_worker_lost."""

    def on_failure(self, *args: Any, **options: Any) -> None:
        context = self._context
        self.task.signature_from_request(context, retries=context.retries + 1).apply_async()


OPTIONS = {
    "bind": True,
    "base": Faulty,
    "max_retries": app.conf.get("retry_limit", 1),
    "default_retry_delay": app.conf.get("retry_delay", 0),
}
app.task(end_first_runs, name="lose", **OPTIONS)
app.task(end_first_runs, name="lose_with_request", Request=RetryingRequest, **OPTIONS)
app.task(charge_and_end, name="lose_with_step", **OPTIONS)


@app.task(name="errback")
def errback(request: Any, error: BaseException, traceback: Any) -> None:
    record(type(error).__name__)


@app.task(name="join")
def join(words: list[str]) -> str:
    return " ".join(words)
