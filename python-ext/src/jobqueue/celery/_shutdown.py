# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Celery's warm, soft and cold shutdown.

Every stop signal makes the core drain, which is the warm shutdown. The core only counts further
signals, and this module decides when to interrupt the tasks.
"""
from __future__ import annotations

import os
import time
from signal import SIGINT, SIGQUIT, SIGTERM, Signals
from typing import TYPE_CHECKING

from celery import signals

if TYPE_CHECKING:
    from ._worker import CeleryWorker

# The signal with which Celery ends the process of a task.
TERMINATE = SIGQUIT if os.environ.get("REMAP_SIGTERM") == "SIGQUIT" else SIGTERM
_EXIT_INTERRUPTED = 13


def _is_cold(number: Signals, repetition: int) -> bool:
    if number == SIGINT:
        return repetition > 0
    return number == SIGQUIT or TERMINATE == SIGQUIT


class Shutdown:
    def __init__(self, worker: CeleryWorker) -> None:
        self.worker = worker
        self._handled: list[tuple[Signals, int]] = []
        self._interrupt_at: float | None = None
        worker._core.take_over_forced_stop()

    def requests(self) -> list[tuple[Signals, int]]:
        """Returns each signal that the main process has received, with its repetition."""
        count = self.worker._core.count_stop_signals
        return [(number, i) for number in (SIGTERM, SIGINT, SIGQUIT) for i in range(count(number))]

    def is_cold(self) -> bool:
        return any(_is_cold(*request) for request in self.requests())

    def advance(self, announce: bool) -> None:
        """Acts on new signals, and sends worker_shutting_down for them if `announce` is set."""
        for request in self.requests():
            if request in self._handled:
                continue
            self._handled.append(request)
            number, is_cold = request[0], _is_cold(*request)
            if is_cold and not self.worker.threads:  # Celery cannot interrupt a thread
                seconds = self.worker.app.conf.get("worker_soft_shutdown_timeout") or 0
                self._interrupt_at = time.monotonic() + (0 if self._interrupt_at else seconds)
            elif request == (SIGINT, 2):  # but at the third Ctrl-C, it exits without its threads
                self._interrupt_at = time.monotonic()
            if announce:
                signals.worker_shutting_down.send(
                    self.worker.hostname,
                    sig=number.name,
                    how="Cold" if is_cold else "Warm",
                    exitcode=int(is_cold or number == SIGINT),
                )
        if self._interrupt_at and time.monotonic() >= self._interrupt_at:
            self.worker._core.force_stop()

    def exit_code(self, code: int) -> int:
        """Converts the core's exit code to that of `celery worker`."""
        if code == _EXIT_INTERRUPTED and self._interrupt_at:
            code = 0
        began_with_ctrl_c = self._handled[:1] == [(SIGINT, 0)]
        return code or int(began_with_ctrl_c)
