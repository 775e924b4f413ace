# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Runs an application's own remote control commands, and cancel_consumer and add_consumer.

As in Celery, they run one after another in the worker's main process, whose state they may read or
change. They get a thread, because the main loop of that process enforces timeouts (rule L8).
"""
from __future__ import annotations

import os
import signal
import threading
import time
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

from celery.utils.collections import AttributeDict
from celery.worker.control import Panel

from .._util.reporting import log, log_exception
from .._worker.process import close_django_connections
from ._broker_connection import broker_connection, short_timeouts
from ._control import CONSUMER_COMMANDS, create_mailbox
from ._settings import as_names

if TYPE_CHECKING:
    from ._worker import CeleryWorker

_STUCK_SECONDS = 30  # after this long, a command no longer keeps children from being replaced
_PAUSE_SECONDS = 10  # the longest that cancel_consumer waits for a pool to pause


class CommandThread:
    """The thread starts with the first command, so that other workers fork without one."""

    def __init__(self, worker: CeleryWorker) -> None:
        self.worker = worker
        self._messages: SimpleQueue[dict[str, Any]] = SimpleQueue()
        self._thread: threading.Thread | None = None
        self._started_at: float | None = None  # of the running command
        self._submitted = self._finished = 0  # each is written by only one thread
        self._is_closed = False
        self._has_paused = False

    def submit(self, message: dict[str, Any]) -> None:
        if self._is_for_another_pool(message):
            return
        self._submitted += 1
        self._messages.put(message)
        if not self._thread:
            self._thread = threading.Thread(target=self._run, name="Control", daemon=True)
            self._thread.start()

    def _is_for_another_pool(self, message: dict[str, Any]) -> bool:
        """Named pools answer as one node, so a caller could take this pool's refusal for theirs."""
        queue = (message.get("arguments") or {}).get("queue")
        if message["method"] not in CONSUMER_COMMANDS or queue in self.worker._served_queues():
            return False
        return any(queue in as_names(pool.get("queues")) for pool in self.worker._pools.values())

    def must_postpone_forks(self) -> bool:
        """A child would inherit the locks of a running command, which nothing there releases."""
        started_at = self._started_at
        is_stuck = started_at is not None and time.monotonic() > started_at + _STUCK_SECONDS
        return self._finished < self._submitted and not is_stuck

    def close(self) -> None:
        """Lets the running command finish, except in a cold shutdown, and drops the others."""
        self._is_closed = True
        if self._started_at is not None:
            log.warning("a remote control command is still running")
        while self._started_at is not None and not self.worker.shutdown.is_cold():
            time.sleep(0.05)

    def end_pause(self) -> None:
        """For a rolling restart, which would pass the pause on to the new worker."""
        if self._has_paused:
            self._set_paused(False)

    def _set_paused(self, is_paused: bool) -> None:
        self._has_paused = is_paused
        os.kill(os.getpid(), signal.SIGUSR2 if is_paused else signal.SIGCONT)  # rule H2

    def _run(self) -> None:
        while (message := self._messages.get()) and not self._is_closed:
            self._started_at = time.monotonic()
            try:
                self._dispatch(message)
            except SystemExit:  # such as Celery's WorkerShutdown
                self.worker.stop()
            except BaseException as error:
                log_exception(f'the remote control command "{message["method"]}"', error)
            close_django_connections(closes_pools=False)  # later children must not inherit them
            self._started_at = None
            self._finished += 1

    def _dispatch(self, message: dict[str, Any]) -> None:
        """kombu sends the reply. It also logs an exception, and replies with {"error": ...}."""
        app, hostname = self.worker.app, self.worker.hostname
        state = AttributeDict(app=app, hostname=hostname, consumer=self.worker)
        own = {"cancel_consumer": self._cancel_consumer, "add_consumer": self._add_consumer}
        with broker_connection(app, **short_timeouts(app)) as connection:
            node = create_mailbox(app, connection).Node(hostname, state, handlers=Panel.data | own)
            node.dispatch(**message)

    def _cancel_consumer(self, state: Any, queue: str, **_: Any) -> dict[str, str]:
        if self.worker._served_queues() != [queue]:
            return self._refuse(f'cancel_consumer of "{queue}"', "can only pause as a whole")
        self._set_paused(True)
        # The caller may be a task that relies on being this worker's last, so reply only once the
        # pool has paused. An inline worker looks for a pause after its task.
        deadline = time.monotonic() + _PAUSE_SECONDS
        while self.worker.ready() and not self.worker._is_inline():
            if time.monotonic() > deadline:
                return self._refuse(f'cancel_consumer of "{queue}"', "has not reacted to SIGUSR2")
            time.sleep(0.01)
        return {"ok": f"no longer consuming from {queue}"}

    def _add_consumer(self, state: Any, queue: str, **_: Any) -> dict[str, str]:
        if queue not in self.worker._served_queues():
            return self._refuse(f'add_consumer of "{queue}"', "needs a restart to add a queue")
        self._set_paused(False)
        return {"ok": f"add consumer {queue}"}

    def _refuse(self, command: str, reason: str) -> dict[str, str]:
        queues = ", ".join(f'"{name}"' for name in self.worker._served_queues())
        error = f"cannot run {command}: the worker serves {queues}, and {reason}"
        log.warning("%s", error)  # the caller need not have asked for a reply
        return {"error": error}
