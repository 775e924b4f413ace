# SPDX-License-Identifier: MIT
"""Calls the listeners of the events that occur outside the run of a job."""
from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from .. import _core
from .._core import Job
from .._database.transactions import Transactions, handle_rollback_result
from .._util.reporting import error_with_frames, log_failed_attempt, log_open_transaction
from .._util.tracing import sentry_scope
from ..queue import Listener, Queue
from ..records import Event
from .runner import Runner


class WorkerEvents:
    def __init__(
        self,
        core: _core.Worker,
        queue: Queue,
        listeners: dict[str, list[Listener]],
        transactions: Transactions,
    ) -> None:
        self._core = core
        self._queue = queue
        self._listeners = listeners  # by event name; Worker.on() adds to it
        self._transactions = transactions
        # How many listeners of child.started have succeeded, and so the index of the next one.
        self._child_started_count = 0

    def fire_or_exit(self, runner: Runner, name: str, data: dict[str, Any] | None = None) -> None:
        """Calls an event's listeners. Raises SystemExit if one of them called sys.exit()."""
        system_exit = self._fire(runner, name, data)
        if system_exit is not None:
            raise system_exit

    def fire_between_jobs(
        self, runner: Runner, name: str, job: Job | None, queue: str | None, data: dict[str, Any]
    ) -> None:
        """Fires an event that the C library reports, such as job.crashed."""
        listeners, event = self.listeners_and_event(name, job, queue, data)
        self.retire_on_exit(runner.fire(listeners, event))
        self._end_transactions(runner)

    def listeners_and_event(
        self, name: str, job: Job | None, queue: str | None, data: dict[str, Any]
    ) -> tuple[Sequence[Listener], Event]:
        return self._listeners.get(name, ()), Event(name, job, queue, self._queue.connection, data)

    def retire_on_exit(self, error: BaseException | None) -> None:
        if isinstance(error, SystemExit):
            self._core.retire("a listener called sys.exit()")

    def fire_child_started(self, runner: Runner, resume: bool = False) -> BaseException | None:
        """Calls the listeners of child.started, and retries each one until it succeeds.

        Returns None, or the last exception if a listener called sys.exit() or the worker stopped
        first.

        Every run_next() starts the worker again, but a listener that opens a connection should
        run only once. run_next() therefore sets `resume`, which skips the listeners that
        succeeded.
        """
        error = None
        listeners = self._listeners.get("child.started", [])
        if not resume:
            self._child_started_count = 0
        elif self._child_started_count == len(listeners):
            return None
        event = Event("child.started", connection=self._queue.connection, data={})
        while self._child_started_count < len(listeners):
            error = runner.fire([listeners[self._child_started_count]], event)
            if error is None:
                self._child_started_count += 1
            elif isinstance(error, SystemExit) or not self._wait_to_retry_listener():
                break
        # A rollback must not undo the settings that a listener made, such as `SET search_path`.
        self._transactions.exempt_setup_transactions()
        self._end_transactions(runner)
        return error

    def _wait_to_retry_listener(self) -> bool:
        """Waits for the backoff after child.started failed. Returns False if the worker stops.

        Runner.fire() has reported the failure to the library, so next() delivers no job. It sleeps,
        and answers STEP_EVENT when the listener should be called again.
        """
        return bool(self._core.next()[0] == _core.STEP_EVENT)

    def fire_child_stopping(self, runner: Runner) -> None:
        # needs_restart() means that a job was interrupted, for example by a timeout. A listener
        # could then commit the transaction that the job left half done.
        if not self._core.needs_restart():
            self._fire(runner, "child.stopping")
            self._end_transactions(runner)

    def _fire(
        self, runner: Runner, name: str, data: dict[str, Any] | None = None
    ) -> BaseException | None:
        """Calls an event's listeners. Returns the SystemExit if one of them called sys.exit()."""
        listeners = self._listeners.get(name)
        if not listeners:
            return None
        return runner.fire(
            listeners, Event(name, connection=self._queue.connection, data=data or {})
        )

    def _end_transactions(self, runner: Runner) -> None:
        rollbacks = self._transactions.rollbacks(
            last=True,
            failed=False,
            awaited=runner.awaited,
        )
        for rollback in rollbacks:
            ok, result = runner.call(rollback.run)
            connection_name = handle_rollback_result(self._core, rollback, ok, result)
            if connection_name:
                log_open_transaction(connection_name)
        runner.awaited = False


def log_killed_attempt(event: Event) -> None:
    """Logs an attempt whose process died or was killed before it could log an exception.

    This listens to job.crashed and job.timed_out. A timeout that ended the handler with an
    exception has been logged already. Its event has the name of that exception under "class".
    """
    already_logged = event.name == "job.timed_out" and event.data.get("class")
    if event.job is not None and not already_logged:
        outcome = event.data["outcome"]
        cause = event.data.get("message") or outcome
        if trace := event.data.get("trace"):
            cause = error_with_frames(cause, trace)
        with sentry_scope(event.job):
            log_failed_attempt(event.job, outcome, cause)
