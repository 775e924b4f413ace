# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""What Celery's main process does besides running tasks: bootsteps, timers and lifecycle signals.

Liveness and readiness probes depend on these. The worker's main process runs the timers in its own
loop, so they stop if it is stuck, and none is running when it forks. A worker without child
processes runs them in a thread, because tasks block its loop.
"""
from __future__ import annotations

import threading
from collections.abc import Iterator
from graphlib import TopologicalSorter
from typing import TYPE_CHECKING, Any

from celery import signals
from celery.result import denied_join_result
from celery.worker.components import Timer as TimerStep
from celery.worker.heartbeat import Heart
from kombu.asynchronous import Hub
from kombu.utils.imports import symbol_by_name

from .._util.reporting import log_exception
from ..errors import QueueError
from ._responder import POLL_SECONDS, Responder
from ._settings import has_redis_broker

if TYPE_CHECKING:
    from ._worker import CeleryWorker

_MAX_SLEEP_SECONDS = 1  # between two calls of run_timers()


def _step_requirements(app: Any) -> dict[Any, list[Any]]:
    """Maps each bootstep to those that it requires, except the timer, which always exists."""
    requirements: dict[Any, list[Any]] = {}
    pending = [symbol_by_name(step) for step in app.steps["worker"]]
    while pending:
        step = pending.pop()
        if step not in requirements and not _is_built_in(step):
            required = [
                each for each in map(symbol_by_name, step.requires) if each is not TimerStep
            ]
            requirements[step] = required
            pending += required
    return requirements


def _is_built_in(step: Any) -> bool:
    return bool(step.__module__.startswith("celery.worker."))


def find_step_errors(app: Any) -> Iterator[str]:
    """Yields an error for each bootstep that needs a part of Celery's own worker."""
    for step in app.steps["consumer"]:
        yield f"the consumer bootstep {step} is not supported; only worker bootsteps are"
    for step, required in _step_requirements(app).items():
        for other in filter(_is_built_in, required):
            yield f"the bootstep {step} requires {other}; only Celery's Timer is available"
        if hasattr(step, "register_with_event_loop"):
            yield f"the bootstep {step} needs Celery's event loop; use worker.timer"


class Node:
    """The bootsteps, timers and lifecycle signals of one worker, which Celery calls a node.

    Every process that loads the application creates one. Only the main process uses it: it calls
    start(), then run_timers() repeatedly or start_timer_thread() once, and finally stop().
    """

    def __init__(self, worker: CeleryWorker) -> None:
        self.worker = worker
        self.hub = Hub(worker.timer)
        self.has_started = False
        self._started_steps: list[Any] = []
        self._has_sent_ready = False
        self._stopped = threading.Event()
        self._thread: threading.Thread | None = None
        self._responder: Responder | None = None
        self._heart: Heart | None = None
        order = TopologicalSorter(_step_requirements(worker.app)).static_order()
        # Steps connect their methods to signals, which keep only weak references.
        self._steps = [step_class(worker, **worker.options) for step_class in order]
        for step in self._steps:
            step.include(worker)  # adds it to worker.steps, if it can be started

    def start(self) -> None:
        """Starts the bootsteps and sends worker_ready.

        Call this before any task runs, because receivers of worker_ready often clean up after a
        crash. If the store is unavailable, run_timers() sends the signal later.
        """
        self.has_started = True
        for step in self.worker.steps:
            step.start(self.worker)
            self._started_steps.append(step)
        if signals.worker_ready.receivers:  # they may publish tasks, which needs the database
            try:
                self.worker.queue._ping()
            except QueueError:  # the worker logs the outage
                return
        self._start_heartbeat_and_send_ready()

    def answer_commands(self) -> None:
        """Starts to answer remote control commands on a Redis broker, unless it already does.

        Call it only after the worker has decided whether to fork its children from this process
        (preloading). An open connection to the broker would make it decide against that.
        """
        conf = self.worker.app.conf
        if not self._responder and conf.worker_enable_remote_control and has_redis_broker(conf):
            self._responder = Responder(self.worker)
            self._responder.poll()  # subscribes now, because the first task may send a command
            self.worker.timer.call_repeatedly(POLL_SECONDS, self._responder.poll)

    def _start_heartbeat_and_send_ready(self) -> None:
        self._has_sent_ready = True
        worker = self.worker
        if not worker.options.get("without_heartbeat"):
            seconds = worker.options.get("heartbeat_interval")
            self._heart = Heart(worker.timer, worker.event_dispatcher, seconds)
            self._heart.start()
        # Celery also forbids waiting for results here. Otherwise a receiver's delay() would
        # subscribe to its result, and that connection would prevent preloading.
        with denied_join_result():
            signals.worker_ready.send(worker)
        worker.app._event_producer.connection().close()  # this one would prevent it too

    def run_timers(self) -> float:
        """Runs due timers and sends due lifecycle signals. Returns the seconds to the next call."""
        # In a rolling restart, a new worker starts while this one finishes its tasks. Send
        # worker_shutdown now, because later its receivers would remove the new one's probe files.
        # Tasks in this process may still need what the receivers close, so they finish first.
        if self.worker._core.is_replaced():
            self.worker.embedded_beat.close()
            self.worker.commands.end_pause()
            if not self.worker._core.has_master_thread():
                self.stop()
        self.worker.shutdown.advance(announce=not self._stopped.is_set())
        if self._stopped.is_set():
            return _MAX_SLEEP_SECONDS
        if not self._has_sent_ready and self.worker.ready():
            self._start_heartbeat_and_send_ready()
        seconds = self.hub.fire_timers(
            min_delay=_MAX_SLEEP_SECONDS,  # despite its name, the result if there is no timer
            max_delay=_MAX_SLEEP_SECONDS,
            max_timers=100,
        )
        return float(seconds)

    def start_timer_thread(self) -> None:
        self._thread = threading.Thread(target=self._run_thread, name="Timer", daemon=True)
        self._thread.start()

    def _run_thread(self) -> None:
        while not self._stopped.wait(self.run_timers()):
            pass

    def stop(self) -> None:
        """Stops the timers and bootsteps, and sends worker_shutdown. Further calls do nothing."""
        if not self.has_started or self._stopped.is_set():
            return
        self._stopped.set()
        if self._thread:
            self._thread.join()
        if self._responder:
            self._responder.connection.close()
        if self._heart:
            self._heart.stop()
        self.worker.shutdown.advance(announce=True)
        self.worker.app.loader.shutdown_worker()
        steps = self._started_steps
        for method in [step.close for step in steps] + [step.stop for step in reversed(steps)]:
            try:
                method(self.worker)
            except Exception as error:
                log_exception("stopping a bootstep", error)
        signals.worker_shutdown.send(self.worker)
