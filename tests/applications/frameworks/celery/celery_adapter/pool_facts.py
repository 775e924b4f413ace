# SPDX-License-Identifier: MIT
"""The tasks of test_celery_pool.py, for the application of either.py."""
import os
from pathlib import Path
from typing import Any

from celery import signals
from either import app

IMPORTER = os.getpid()


@app.task(name="has_imported")
def has_imported(_: None) -> bool:
    return os.getpid() == IMPORTER


@signals.worker_ready.connect
def record_concurrency(sender: Any, **details: Any) -> None:
    Path(f"concurrency={sender.controller.concurrency}").touch()


@signals.worker_process_init.connect
def record_sender(sender: str | None, **details: Any) -> None:
    Path(f"sender={sender}").touch()
