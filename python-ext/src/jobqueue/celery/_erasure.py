# SPDX-License-Identifier: MIT
"""Extends an erasure to the results and errors in Celery's result backend (rule F10)."""
from __future__ import annotations

from contextlib import suppress
from typing import Any

FRAMEWORK = "celery"
_NOTICE = (
    "Celery keeps results and errors in its result backend, which this program cannot reach; "
    'repeat this with "python -m jobqueue forget --app=MODULE:ATTR"'
)


def _has_backend(app: Any) -> bool:
    return (app.conf.result_backend or "disabled") != "disabled"


def note_result_backend(app: Any) -> None:
    """Tells the store if there is one, so that an erasure from outside the application fails."""
    if _has_backend(app):
        app.queue._administer("note_external_records", FRAMEWORK, _NOTICE)


def forget_results(app: Any, job_ids: list[str]) -> None:
    if not _has_backend(app):
        return
    for task_id in {id.removesuffix(":retry") for id in job_ids}:
        with suppress(FileNotFoundError):  # the file system backend has no result of this task
            app.AsyncResult(task_id).forget()
