# SPDX-License-Identifier: MIT
"""Copies what the application's log handlers write during a job to the job's log.

A handler of our own would disable logging.lastResort and basicConfig(), and would bypass the
filters and formatters that redact secrets. Each existing handler gets a last filter instead. The
record factory adds it, because the application may configure logging at any time.
"""
from __future__ import annotations

import copy
import logging
import weakref
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

from ._core import Job

current_job: ContextVar[Job | None] = ContextVar("job", default=None)
# The job that has a child process to itself, for threads that do not inherit the variable.
exclusive_job: Job | None = None

# These report the job's outcome, which is stored anyway.
_IGNORED_LOGGERS = {"jobqueue.attempts", "django.tasks", "django_tasks", "celery.app.trace"}
_copied: weakref.WeakSet[logging.LogRecord] = weakref.WeakSet()
_factory: object = None


class _CopyToJob(logging.Filter):
    def __init__(self, handler: logging.Handler) -> None:
        super().__init__()
        self.handler = weakref.proxy(handler)

    def filter(self, record: logging.LogRecord) -> bool:
        job = exclusive_job or current_job.get()
        with suppress(Exception):  # the handler reports a record that cannot be formatted
            if job and record.name not in _IGNORED_LOGGERS and record not in _copied:
                _copied.add(record)
                job.log(self.handler.format(_without_traceback(record)))
        return True


def _without_traceback(record: logging.LogRecord) -> logging.LogRecord:
    """A traceback would displace the lines before it."""
    record = copy.copy(record)
    if record.exc_info and record.exc_info[1]:
        record.exc_info = type(record.exc_info[1]), record.exc_info[1], None
    return record


def _add_filters(name: str) -> None:
    logger: logging.Logger | None = logging.getLogger(name)
    handlers: list[logging.Handler] = [logging.lastResort] if logging.lastResort else []
    while logger:
        handlers += logger.handlers
        logger = logger.parent
    for handler in handlers:
        if not (handler.filters and isinstance(handler.filters[-1], _CopyToJob)):
            others = [item for item in handler.filters if not isinstance(item, _CopyToJob)]
            handler.filters = [*others, _CopyToJob(handler)]


def install() -> None:
    """Wraps the record factory, unless that is done already."""
    global _factory
    previous = logging.getLogRecordFactory()

    def make_record(*args: Any, **kwargs: Any) -> logging.LogRecord:
        record = previous(*args, **kwargs)
        if exclusive_job or current_job.get():
            with suppress(Exception):  # a handler need not derive from Handler
                _add_filters(record.name)
        return record

    if previous is not _factory:
        logging.setLogRecordFactory(_factory := make_record)
