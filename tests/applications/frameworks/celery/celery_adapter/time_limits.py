# SPDX-License-Identifier: MIT
"""The tasks of test_celery_time_limits.py, for the application of either.py."""
import time
from pathlib import Path
from typing import Any

from celery import signals
from either import app


def record(word: str) -> None:
    with open("ledger", "a") as ledger:
        print(word, file=ledger)


@app.task(name="hang", time_limit=1, acks_late=True)
def hang(times: int) -> None:
    record("started")
    if Path("ledger").read_text().count("started") <= times:
        time.sleep(3600)


@app.task(name="errback")
def errback(request: Any, error: BaseException, traceback: Any) -> None:
    record("errback")


@signals.task_failure.connect
def record_failure(**details: Any) -> None:
    record("task_failure")


@app.task(name="sleep_with_none", time_limit=None)
def sleep_with_none(seconds: float) -> None:
    time.sleep(seconds)
