# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The log of `celery worker`, all of which goes through the application's logging (rule G11)."""
from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any

from celery import signals
from celery.app import trace

from .._util.reporting import log, log_under

if TYPE_CHECKING:
    from ._worker import CeleryWorker

_LEVELS = {"error": logging.ERROR, "warning": logging.WARNING, "note": logging.WARNING}
_READY_POLL_SECONDS = 0.1

# The loggers to which Celery's own worker writes the same lines.
_receipt_log = logging.getLogger("celery.worker.strategy")
_ready_log = logging.getLogger("celery.apps.worker")


def use_celerys_log(worker: CeleryWorker) -> None:
    """Call this after the application has set up its logging."""
    # A configuration that was written for Celery does not name jobqueue's loggers. It may leave the
    # root logger without a handler, and dictConfig() disables unnamed loggers by default.
    log_under("celery.worker")
    if "output" not in worker.app.conf.get("jobqueue_worker", {}):
        worker._core.use_framework_log()
        worker._core.set_output(_log_worker_line)
    if _receipt_log.isEnabledFor(logging.INFO):  # Celery also checks this only once
        signals.task_received.connect(_log_receipt)
    if _ready_log.isEnabledFor(logging.INFO):
        _log_when_ready(worker)


def redirect_masters_stdouts(worker: CeleryWorker) -> None:
    """Logs what bootsteps and the receivers of the worker's signals print."""
    conf = worker.app.conf
    if (
        worker._is_celery_command
        and conf.worker_redirect_stdouts
        and not worker._has_custom_logging
    ):
        worker.app.log.redirect_stdouts(conf.worker_redirect_stdouts_level)


def log_start_error(error: BaseException) -> BaseException:
    """Logs the error as Celery does. Returns what to raise, which Python will not print."""
    if not isinstance(error, Exception):
        return error
    log.critical("Unrecoverable error: %r", error, exc_info=error)
    return SystemExit(1)


def _log_worker_line(line: str) -> None:
    prefix, _, message = line.partition(": ")
    if prefix in _LEVELS:
        log.log(_LEVELS[prefix], message)
    else:
        log.info(line)


def _log_receipt(request: Any, **details: Any) -> None:
    data = {
        "id": request.id,
        "name": request.name,
        "args": request.argsrepr,
        "kwargs": request.kwargsrepr,
        "eta": request.eta,
    }
    _receipt_log.info(trace.LOG_RECEIVED, data, extra={"data": data})


def _log_when_ready(worker: CeleryWorker) -> None:
    """Scripts wait for this line. The signal worker_ready is too early: a ping would still fail."""
    if worker.ready():
        _ready_log.info("%s ready.", worker.hostname)
    else:
        worker.timer.call_after(_READY_POLL_SECONDS, _log_when_ready, (worker,))
