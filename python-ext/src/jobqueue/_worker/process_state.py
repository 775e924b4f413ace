# SPDX-License-Identifier: MIT
"""Keeps a job's chdir() or signal handlers from affecting the next job in the same process."""
from __future__ import annotations

import os
from typing import Any

from .. import _core
from .._util.reporting import log_exception
from . import signals


class ProcessState:
    """The worker saves this state before its first job, and restores it after each job."""

    def __init__(self, core: _core.Worker) -> None:
        self._core = core
        self._directory: str | None = None
        self._signal_handlers: tuple[Any, ...] = ()

    def save_signal_handlers(self) -> None:
        self._signal_handlers = signals.save()

    def restore_signal_handlers(self) -> None:
        if not _core.has_signal_handlers(*self._signal_handlers):
            self._signal_handlers = signals.restore(self._core, self._signal_handlers)

    def save_directory(self) -> None:
        try:
            self._directory = os.getcwd()
        except OSError:
            self._directory = None

    def restore_directory(self) -> None:
        if self._directory is None:
            return
        try:
            unchanged = os.getcwd() == self._directory
        except OSError:  # the job's directory was deleted
            unchanged = False
        try:
            if not unchanged:
                os.chdir(self._directory)
        except OSError as error:
            log_exception("restoring the working directory", error)
