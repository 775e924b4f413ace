# SPDX-License-Identifier: MIT
"""Runs one attempt of a job:

    find handler -> job.processing -> middleware, handler -> outcome event -> cleanups -> settle

The outcome is how the attempt ended (done, failed, released and so on), and to settle is to write
it to the store. Cleanups are the functions passed to job.defer(). After each stage, the worker
rolls back database transactions that were left open (see _transactions.py).

`core` is the C library's worker. Application code runs through core.call(), or through
runner.call(), which also awaits an async function. Both return (ok, result or exception). An
interrupt is raised only inside such a call. It is JobTimeout, or JobStop if a shutdown or
cancellation cannot wait for the job.

A handler may use steps (steps.py), which are parts of it whose results are stored. A step can
suspend the job, so that the handler ends now and runs again later.

Start reading at Attempt._run_stages(); the sections after it have the details of each stage.
FailureHookAttempt, at the end, uses the same stages to run a handler's `failed` callback.
"""
from __future__ import annotations

import asyncio
import inspect
import signal
import sys
from collections.abc import Coroutine, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from . import _core, _job_log, _process, _streams
from ._callbacks import await_result, check_result, is_awaitable, is_loop_running
from ._core import Job
from ._reporting import (
    REASONS_LOGGED_BY_ATTEMPT,
    error_with_frames,
    exception_chain,
    log,
    log_exception,
    log_failed_attempt,
    log_open_transaction,
    may_retry,
    record_error,
    ungrouped,
)
from ._runner import Callback
from ._signals import getsignal
from ._steps.concurrency import has_running_steps, let_running_steps_finish, with_branches
from ._steps.run import check_undos, has_failed_undo, take_retried_error
from ._tracing import sentry_scope
from ._transactions import Rollback, handle_rollback_result, uncommitted
from .errors import (
    JobStop,
    JobTimeout,
    PayloadError,
    QueueError,
    RecordedError,
    RetryAfter,
    StepError,
    Suspended,
)
from .records import Event, JobInfo
from .tasks import Task, as_handler, split_options

if TYPE_CHECKING:
    from .worker import Worker

_USE_BACKOFF = -1  # as delay_ms: the job's backoff determines the delay
_OUTCOME_EVENTS = {
    _core.OUTCOME_RELEASED: "job.released",
    _core.OUTCOME_SUSPENDED: "job.suspended",
    _core.OUTCOME_DONE: "job.processed",
}
OUTCOME_EVENT_NAMES = frozenset([*_OUTCOME_EVENTS.values(), "job.exception"])
_SENTRY_STATUSES = {
    _core.OUTCOME_DONE: "ok",
    _core.OUTCOME_SUSPENDED: "ok",
    _core.OUTCOME_RELEASED: "aborted",
    _core.OUTCOME_UNSTARTED: "aborted",
    _core.OUTCOME_STOPPED: "cancelled",
    _core.OUTCOME_TIMED_OUT: "deadline_exceeded",
}


async def _as_awaitable(value: Any) -> Any:
    return value


def _then(result: Any, function: Callback) -> Any:
    """Returns function(result), or a coroutine for it if the result must be awaited first."""

    async def when_done() -> Any:
        return function(await await_result(result))

    return when_done() if is_awaitable(result) else function(result)


def _is_raised_by_step(error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(map(_is_raised_by_step, error.exceptions))
    return isinstance(error, Suspended | StepError)


def _is_caused_by_timeout(error: BaseException) -> bool:
    """Searches the whole chain, because a library may wrap the timeout in its own exception."""
    return any(isinstance(e, (JobTimeout, asyncio.CancelledError)) for e in exception_chain(error))


def log_killed_attempt(event: Event) -> None:
    """Logs an attempt whose process died or was killed before it could log an exception.

    This listens to job.crashed and job.timed_out. A timeout with an exception class was raised in
    the handler, and so has been logged there.
    """
    already_logged = event.name == "job.timed_out" and event.data.get("class")
    if event.job is not None and not already_logged:
        outcome = event.data["outcome"]
        cause = event.data.get("message") or outcome
        if trace := event.data.get("trace"):
            cause = error_with_frames(cause, trace)
        with sentry_scope(event.job):
            log_failed_attempt(event.job, outcome, cause)


class Attempt:
    """One attempt to run a job.

    `handler_index` is a position in the worker's list of handlers, or -1 if the job has none.

    While the handler runs, these attributes of the job record what has happened:

        _outcome    (outcome, delay_ms) after release(), fail() or delete(), otherwise None
        _interrupt  the INTERRUPT_* that the job has received, or 0
        _has_steps  whether this run uses steps, or an earlier run may have stored some
        _run        the state of this run's steps, or None if it has not needed any
    """

    def __init__(
        self, worker: Worker, job: Job, handler_index: int, decode_error: BaseException | None
    ) -> None:
        self.worker = worker
        self.core = job._worker = worker._core
        self.runner = worker._runner
        self.transactions = worker._transactions
        self.job = job
        self.handler_index = handler_index
        self.decode_error = decode_error
        self.handler: Callback | None = None
        self.declared_task: Task[..., Any] | None = None  # converts the handler's result
        self.failure_hook: Callback | None = None
        self.outcome = _core.OUTCOME_DONE
        self.delay_ms = _USE_BACKOFF  # before the next attempt
        self.error: BaseException | None = None
        self.explicit_outcome = False  # whether release(), fail() or delete() set the outcome
        self.exit_status: int | None = None  # the status passed to sys.exit()
        self.finished = False
        # What call_next() has returned to async middleware, to detect a missing `await`.
        self.call_next_coroutines: tuple[Coroutine[Any, Any, Any], ...] = ()

    def run(self) -> None:
        """Runs the handler, listeners and cleanups, then settles the job."""
        worker = self.worker
        # SIGURG delivers interrupts, and an earlier job may have replaced its signal handler.
        if getsignal(signal.SIGURG) is not _core.interrupt:
            signal.signal(signal.SIGURG, _core.interrupt)
        self.runner.awaited = False  # the runner sets it if this job runs async code

        # Capture the job's log. A worker's child process runs nothing else, so the records of all
        # threads belong to the job. In any other process, only those of the current context do.
        worker._job_log.attach()
        if worker._is_child:
            _job_log.exclusive_job = self.job
        else:
            _job_log.current_job.set(self.job)
        if "sentry_sdk" in sys.modules:
            with self._sentry_scope():
                self._run_stages()
        else:
            self._run_stages()
        if worker._is_child:
            _job_log.exclusive_job = None
        else:
            _job_log.current_job.set(None)

        # A process is normally replaced after an interrupt, which can leave any code half done.
        # That is unnecessary if the interrupt only cancelled an asyncio task.
        if self.runner.cancelled:
            self.runner.cancelled = False
            self.runner.allow_reuse(self.job)
        self.finished = True
        if worker._on_attempt_end is not None:  # set by testing.JobTester
            worker._on_attempt_end(self)
        self.error = self.handler = None  # run finalizers before the job is settled
        worker._process_state.restore_directory()
        worker._process_state.restore_signal_handlers()
        self._settle()

    def _run_stages(self) -> None:
        """Runs everything from finding the handler to the cleanups.

        The conditions skip calls that would do nothing, such as looking for transactions without
        any known connection. Those calls would be much of a short job's cost.
        """
        if "django.db" in sys.modules:
            self.transactions.close_old_django_connections()
        if self._accept_payload() and self._find_handler() and self._check_connections():
            self._run_handler()
            self._freeze_outcome()
            if self.transactions.registered or "django.db" in sys.modules:
                self._end_transactions()
            if self.worker._has_outcome_listener:
                self._fire_outcome_event()
                self._end_transactions(after_listeners=True)
            if self.job._cleanups:
                self._run_cleanups()
        if self.transactions.registered or "django.db" in sys.modules:
            self._end_transactions(last=True)
            self.transactions.close_old_django_connections()

    def _sentry_scope(self) -> Any:
        return sentry_scope(
            self.job, self._sentry_status if self.worker._traces_with_sentry else None
        )

    def _sentry_status(self) -> str:
        failed = "aborted" if isinstance(self.error, RetryAfter) else "internal_error"
        return _SENTRY_STATUSES.get(self.outcome, failed)

    # ---- database connections ----------------------------------------------------------------

    def _check_connections(self) -> bool:
        """Pings the connections of Worker.add_connection(), and returns whether all are alive.

        If one is lost, the job is requeued unstarted, and this process runs no further job.
        """
        if not self.transactions.registered:
            return True
        ok, error = self.runner.call(self.transactions.ping)
        if not ok:
            log_exception("testing a database connection", error)
            self.core.abandon_connection()
            self._set_outcome(_core.OUTCOME_UNSTARTED)
        return bool(ok)

    def _rollbacks(self, last: bool, awaited: bool) -> Iterator[Rollback]:
        """Yields the rollbacks to run. `awaited` says whether the job has run async code."""
        failed = self.outcome != _core.OUTCOME_DONE
        return self.transactions.rollbacks(last=last, failed=failed, awaited=awaited)

    def _end_transactions(self, last: bool = False, after_listeners: bool = False) -> None:
        """Rolls back and reports the transactions that the previous stage has left open.

        This runs after the handler, after the listeners, after each cleanup, and one `last` time.
        If the job has succeeded, a transaction that a database driver began implicitly stays open
        until that last call, because a listener or cleanup may still commit it. `after_listeners`
        means that a listener has left the transaction open, which must not fail the job.
        """
        for rollback in self._rollbacks(last, self.runner.awaited):
            connection = handle_rollback_result(
                self.core, rollback, *self.runner.call(rollback.run)
            )
            if connection:  # its name, if the application had begun the transaction explicitly
                self._handle_uncommitted(connection, left_by_job=not after_listeners)

    def _handle_uncommitted(self, connection: str, left_by_job: bool) -> None:
        """Fails the job, or logs an error, after an explicit transaction had to be rolled back.

        A job whose writes were lost must not count as done. It is not retried either, because that
        would repeat whatever it has committed.
        """
        if left_by_job and self.outcome == _core.OUTCOME_DONE:
            self.error = uncommitted(connection)
            self.explicit_outcome = False
            record_error(self.job, self.error)
            self._set_outcome(_core.OUTCOME_NOT_RETRYABLE)
            self._log_failure(self.error)
            return
        is_explained_by_exception = left_by_job and self.error is not None
        if not is_explained_by_exception:
            log_open_transaction(connection)

    # ---- turning results and exceptions into the outcome -------------------------------------

    def _set_outcome(self, outcome: int, delay_ms: int = _USE_BACKOFF) -> None:
        self.outcome = outcome
        self.delay_ms = delay_ms

    def _freeze_outcome(self) -> None:
        """Makes the outcome final. A handler that swallowed an interrupt has not succeeded."""
        if self.job.is_suspended():
            self._set_outcome(_core.OUTCOME_SUSPENDED)
            # If a step or an undo has raised and so suspended the job, listeners get its exception.
            self.error = take_retried_error(self.job)
            if self.error is not None and has_failed_undo(self.job):
                self._log_failure(self.error)
        elif self.job._interrupt and not self.explicit_outcome:
            self.outcome = self.job._resolve_outcome(self.outcome)  # timed out or stopped
        # From now on the job has an outcome, which listeners and cleanups cannot change.
        self.job._outcome = self.outcome, self.delay_ms

    def _apply_explicit_outcome(self) -> bool:
        """Applies release(), fail() or delete(), which override a later return or exception."""
        explicit_outcome = self.job._outcome  # (outcome, delay_ms)
        if explicit_outcome is None:
            return False
        self._set_outcome(*explicit_outcome)
        self.explicit_outcome = True
        return True

    def _check_call(self, ok: bool, value: Any) -> bool:
        """Takes the result of a call(), and returns `ok`. An exception sets the outcome."""
        if ok:
            return True
        if isinstance(value, SystemExit):
            self._handle_exit(value)
        elif self.job.is_suspended():
            self._log_ignored_exception(value)
        else:
            self._handle_exception(ungrouped(value))
        return False

    def _log_ignored_exception(self, error: BaseException) -> None:
        """Warns of an exception that a suspension overrides. The next run may raise it again."""
        others = error.split(Suspended)[1] if isinstance(error, BaseExceptionGroup) else error
        if others is None or any(isinstance(e, Suspended) for e in exception_chain(others)):
            return  # the exception is the suspension itself, or was caused by it
        message = "Queue job %s %s is suspended, so its exception is ignored"
        log.warning(message, self.job.name, self.job.id, exc_info=others)

    def _handle_exception(self, error: BaseException) -> None:
        interrupt, interrupt_error = self._received_interrupt()
        # An async handler is interrupted by cancelling it. Report the JobTimeout or JobStop.
        if interrupt_error is not None and isinstance(error, asyncio.CancelledError):
            error = interrupt_error.with_traceback(error.__traceback__)
        self.error = error
        if self._apply_explicit_outcome():
            log_exception("a handler that had already set its job's outcome", error)
            return
        record_error(self.job, error)
        self._classify_exception(error, interrupt)
        if self.outcome != _core.OUTCOME_STOPPED:
            self._log_failure(error)

    def _log_failure(self, error: BaseException) -> None:
        log_failed_attempt(self.job, _core.outcome_name(self.outcome), error)

    def _received_interrupt(self) -> tuple[int, BaseException | None]:
        """Returns the kind of interrupt that the job received and the matching exception."""
        return self.core.received_interrupt()

    def _retire(self, reason: str) -> None:
        """Makes this child process exit instead of running another job."""
        self.core.retire(reason)

    def _classify_exception(self, error: BaseException, interrupt: int) -> None:
        """Sets the outcome for an exception. `interrupt` is the INTERRUPT_* received, or 0."""
        if isinstance(error, PayloadError) and error._argument_mismatch:
            self._set_outcome(_core.OUTCOME_UNDECODABLE)
        elif interrupt == _core.INTERRUPT_TIMEOUT and _is_caused_by_timeout(error):
            self._set_outcome(_core.OUTCOME_TIMED_OUT)
        elif interrupt == _core.INTERRUPT_STOP and isinstance(error, JobStop):
            self._set_outcome(_core.OUTCOME_STOPPED)
        elif not may_retry(self.job, error):
            self._set_outcome(_core.OUTCOME_NOT_RETRYABLE)
        elif isinstance(error, RetryAfter):
            self._set_outcome(_core.OUTCOME_FAILED, int(error.seconds * 1000 + 0.5))
        else:
            self._set_outcome(_core.OUTCOME_FAILED)

    def _store_result(self, result: Any) -> None:
        """Records the return value. If that fails, it logs the error; the job is still done."""
        if self.job.is_suspended():
            return
        task = self.declared_task
        error = self.job._set_result(result, task._arguments.encode_result if task else None)
        if error is not None:
            cause = str(error).removeprefix("result: ")
            log.error("the result of %s %s cannot be stored: %s", self.job.name, self.job.id, cause)

    def _handle_exit(self, error: SystemExit) -> None:
        self.exit_status = _process.exit_status(error)
        message = f"the handler called sys.exit({self.exit_status})"
        self._retire(message)
        if self._apply_explicit_outcome():
            return
        if not self.job.is_suspended():
            detail = f": {error.code}" if isinstance(error.code, str) and error.code else ""
            record_error(self.job, error, message + detail)
            self._set_outcome(_core.OUTCOME_EXITED)
            self._log_failure(error)

    # ---- finding the handler -----------------------------------------------------------------

    def _accept_payload(self) -> bool:
        """Returns whether the payload was decoded. If it was not, fails the attempt."""
        if self.decode_error is None:
            return True
        record_error(self.job, self.decode_error)
        out_of_memory = isinstance(self.decode_error, MemoryError)
        self._set_outcome(_core.OUTCOME_FAILED if out_of_memory else _core.OUTCOME_UNDECODABLE)
        self._log_failure(self.decode_error)
        return False

    def _find_handler(self) -> bool:
        """Selects the handler. If there is none, sets the outcome and returns False.

        If no handler is registered for the job's name, the application's resolver may supply one.
        with_branches() tracks the asyncio tasks in which a handler runs steps in parallel.
        """
        worker = self.worker
        if self.handler_index >= 0:
            entry = worker._handlers[self.handler_index]
            self.handler, self.failure_hook = entry.function, entry.failed
            self.declared_task = entry.task
            if self.job._has_steps:
                self.handler = with_branches(entry.function)
            return True
        if worker._resolver is not None:
            ok, handler = self.runner.call(worker._resolver, self.job.name)
            if not self._check_call(ok, handler):
                return False
            if handler is not None:
                ok, may_run = self.runner.call(self._use_resolved, handler)
                return self._check_call(ok, may_run) and bool(may_run)
        self._set_outcome(self.core.missing_handler_outcome(self.job.name))
        return False

    def _use_resolved(self, handler: Any) -> bool:
        """Passes the options of the resolver's handler to the library.

        Returns whether the job may run now, and otherwise sets the outcome.
        """
        self.handler = as_handler(handler)
        if self.job._has_steps:
            self.handler = with_branches(self.handler)
        concurrent = False
        options: dict[str, Any] = {}
        if isinstance(handler, Task):
            if handler.version != self.job.version and not isinstance(self, FailureHookAttempt):
                self._set_outcome(_core.OUTCOME_UNSUPPORTED_VERSION)
                return False
            self.declared_task = handler
            self.failure_hook, concurrent, options = split_options(
                handler.name, handler.function, handler.options
            )

        # True means that the job was already delivered with these options.
        if self.core.set_resolved_options(options):
            return True

        # The worker did not know these options yet, and has delivered the job with its defaults,
        # for example for the timeout. It will deliver the job again with the right ones.
        if concurrent:
            log.warning(
                'task "%s" comes from a resolver, so each child runs one such job at a time; '
                "register the task to use async_concurrency",
                self.job.name,
            )
        self._set_outcome(_core.OUTCOME_UNSTARTED)
        return False

    # ---- running the handler -----------------------------------------------------------------

    def _event(self, name: str, data: dict[str, Any] | None = None) -> Event:
        return Event(name, self.job, self.job.queue, self.worker.queue.connection, data or {})

    def _run_handler(self) -> None:
        listeners = self.worker._listeners.get("job.processing", ())
        if listeners:
            error = self.runner.fire(listeners, self._event("job.processing"), stop_on_error=True)
            if error is not None:
                self._check_call(False, error)
                return
            if self.job._interrupt:  # a listener swallowed the interrupt
                return
        if self.worker._middleware:  # start at position 0; the last middleware calls the handler
            ok, value = self.core.call(self._call_middleware, (0, self.job.payload))
        else:
            assert self.handler is not None
            ok, value = self.core.call(self.handler, (self.job, self.job.payload))
        try:
            if value is not None and ok:
                ok, value = self.runner.complete(value)  # awaits an async handler
            if self.job._run is not None and self._has_steps_to_finish():
                self.runner.call(let_running_steps_finish, self.job)
            # A signal handler that the job has installed could raise in the worker's own code.
            self.worker._process_state.restore_signal_handlers()
            self._finish_handler(ok, value)
        finally:
            del value  # avoids a reference cycle through an exception's traceback

    def _has_steps_to_finish(self) -> bool:
        """Whether async steps have outlived the handler, as when one step in gather() raises."""
        return has_running_steps(self.job) and not self.job._interrupt

    def _finish_handler(self, ok: bool, value: Any) -> None:
        """Records the return value or exception of the handler or the outermost middleware."""
        if ok and self.call_next_coroutines and not self._call_next_finished():
            ok, value = False, TypeError(
                f'a middleware did not await call_next(), so the handler of "{self.job.name}" '
                "did not finish"
            )
        if self.job._has_steps and self._apply_undo_outcome(None if ok else value):
            return
        if not ok:
            self._check_call(ok, value)
        elif self.job._outcome is not None:
            self._apply_explicit_outcome()
        elif value is not None:
            self._store_result(value)

    # ---- undoing steps -----------------------------------------------------------------------

    # A step can have an undo, such as a refund for a charge. A job with undos fails in stages:
    #
    # 1. The handler calls fail(), or does not catch a step's failure. The job is suspended.
    # 2. Later runs "replay" the handler: it starts from the top, and each finished step returns or
    #    raises its stored outcome. That is how a run reaches the undos. job.is_undoing() is true.
    # 3. When check_undos() finds that all have run, the job is dead (permanently failed).

    def _apply_undo_outcome(self, error: BaseException | None) -> bool:
        """Handles the end of a handler that has steps. `error` is its exception, if it raised.

        Returns True if that has decided the attempt's outcome: the job is dead after its undos, or
        is suspended to run one. With False, the caller handles the result or error as usual.
        """
        job = self.job
        try:
            failure = check_undos(job) if self._should_check_undos(error) else None
        except QueueError as store_error:
            self._handle_exception(store_error)
            return True
        # The last undo has run, or the undos cannot continue.
        if failure is not None:
            self.error = failure
            self._set_outcome(_core.OUTCOME_NOT_RETRYABLE)
            if failure.reason in REASONS_LOGGED_BY_ATTEMPT:  # FailureHookAttempt logs the others
                self._log_failure(failure)
            return True

        if error is None:
            return False
        if job.is_suspended():
            # A replay raises the stored failures of steps again. They are expected, so keep the
            # caller from warning about them.
            return _is_raised_by_step(error) and job.is_undoing()
        if job._outcome is None and isinstance(cause := ungrouped(error), StepError):
            return self._begin_undos(cause)
        return False

    def _begin_undos(self, uncaught: StepError) -> bool:
        """Records a step's failure. Returns whether the job was suspended to run its undos."""
        job = self.job
        record_error(job, uncaught)
        job._give_up()  # tells the library to run any undos before the job becomes dead
        return job._run is not None and job._suspend_to_undo(_core.OUTCOME_NOT_RETRYABLE)

    def _should_check_undos(self, error: BaseException | None) -> bool:
        """Whether the handler got as far through its steps as it could.

        Suppose that the step "charge" must be undone, but the replay ends without reaching it.
        check_undos() concludes that the step was removed from the code, and fails the job. It must
        therefore not be called if a timeout, release() or an ordinary exception has cut the run
        short, because the next run may reach the step.
        """
        job = self.job
        if isinstance(error, SystemExit):
            return False
        if job.is_suspended():
            return True
        if job._outcome is not None:
            outcome, _ = job._outcome
            if outcome == _core.OUTCOME_FAILED_BY_HANDLER:
                return job.is_undoing()  # the replay has reached the original call of fail()
            return outcome == _core.OUTCOME_DONE  # delete(), as opposed to release()
        if job._interrupt:
            return False
        return error is None or (_is_raised_by_step(error) and job.is_undoing())

    # ---- middleware --------------------------------------------------------------------------

    def _call_next_finished(self) -> bool:
        return all(
            inspect.getcoroutinestate(c) == inspect.CORO_CLOSED for c in self.call_next_coroutines
        )

    def _call_middleware(self, position: int, payload: Any) -> Any:
        """Calls the middleware at `position`, or the handler after the last middleware."""
        if position == len(self.worker._middleware):
            assert self.handler is not None
            return self.handler(self.job, payload)
        inner_result = None

        def remember(result: Any) -> Any:
            nonlocal inner_result
            inner_result = result
            return result

        def call_next(job: Job | None = None, new_payload: Any = payload) -> Any:
            if self.finished:
                raise RuntimeError("call_next() cannot be called after the job has ended")
            result = self._call_middleware(position + 1, new_payload)
            return self._adapt_to_middleware(_then(result, remember))

        result = self.worker._middleware[position](self.job, payload, call_next)
        # A middleware that returns None passes on the result of call_next().
        return _then(result, lambda value: inner_result if value is None else value)

    def _adapt_to_middleware(self, result: Any) -> Any:
        """Returns what call_next() gives the middleware that called it.

        A synchronous middleware gets the final result, even from an async handler. An async
        middleware gets an awaitable, even from a synchronous handler.
        """
        # A running event loop normally means an async middleware. The exception is async code that
        # has called Worker.run_next(): its loop is running too, but is blocked by that call.
        caller_is_async = is_loop_running() and not self.runner.blocks_caller_loop
        if not is_awaitable(result):
            check_result(result)  # rejects a generator
            return _as_awaitable(result) if caller_is_async else result
        if caller_is_async:
            self.call_next_coroutines += (await_result(result),)
            return self.call_next_coroutines[-1]
        ok, value = self.runner.wait(result)
        try:
            if not ok:
                raise value
            return value
        finally:
            del value  # avoids a reference cycle through an exception's traceback

    # ---- the outcome event -------------------------------------------------------------------

    def _fire_outcome_event(self) -> None:
        listeners, event = self._outcome_event()
        if event is not None:
            self._handle_listener_exit(self.runner.fire(listeners, event))

    def _outcome_event(self) -> tuple[Sequence[Callback], Event | None]:
        """Returns the listeners and the event for the outcome, or ((), None) if nobody listens."""
        name = _OUTCOME_EVENTS.get(self.outcome)
        data: dict[str, Any] = {}
        if self.error is not None and not self.explicit_outcome:
            name = name if self.outcome == _core.OUTCOME_SUSPENDED else "job.exception"
            data = {"exception": self.error, "outcome": _core.outcome_name(self.outcome)}
        listeners = self.worker._listeners.get(name or "", ())
        if not name or not listeners:
            return (), None
        if self.outcome == _core.OUTCOME_RELEASED:
            data["delay"] = max(self.delay_ms, 0) / 1000
        return listeners, self._event(name, data)

    def _handle_listener_exit(self, error: BaseException | None) -> None:
        """Retires the child if a listener of the outcome event called sys.exit()."""
        if isinstance(error, SystemExit):
            self.exit_status = _process.exit_status(error)
            self._retire("a listener called sys.exit()")

    # ---- cleanups and settling ---------------------------------------------------------------

    def _run_cleanups(self) -> None:
        """Runs deferred cleanups in reverse order. A cleanup may defer another one."""
        while self.job._cleanups:
            ok, error = self.runner.call(self.job._cleanups.pop())
            if not ok:
                self._handle_cleanup_error(error)
            self._end_transactions()

    def _handle_cleanup_error(self, error: BaseException) -> None:
        """Fails the job after a cleanup error, unless it already has a more severe outcome."""
        if isinstance(error, SystemExit):
            self.exit_status = _process.exit_status(error)
            record_error(self.job, f"a deferred cleanup called sys.exit({self.exit_status})")
        else:
            record_error(self.job, error)
            log_exception("a deferred cleanup", error)
        self._retire("a deferred cleanup failed")
        if self.outcome in (_core.OUTCOME_DONE, _core.OUTCOME_RELEASED, _core.OUTCOME_FAILED):
            self._set_outcome(_core.OUTCOME_CLEANUP_FAILED)

    def _settle(self) -> None:
        _streams.flush_output()
        try:
            self.core.settle(self.job, self.outcome, self.delay_ms)
        except Exception as error:
            log_exception(f"settling job {self.job.id}", error)
        _streams.reopen_standard_streams()


class FailureHookAttempt(Attempt):
    """Reports a dead job to the log, the job.failed listeners and the handler's `failed` hook.

    The hook runs as a separate internal job, `job`, which is tried up to three times. `info`
    describes the dead job; without it there is nothing to do.
    """

    def __init__(self, worker: Worker, job: Job, handler_index: int, info: JobInfo | None) -> None:
        super().__init__(worker, job, handler_index, None)
        self.info = info

    def _sentry_scope(self) -> Any:
        return sentry_scope(self.info or self.job)

    def _accept_payload(self) -> bool:
        return self.info is not None

    def _run_handler(self) -> None:
        assert self.info is not None
        error = recorded_error(self.info)
        # Do not report the dead job again when the hook is retried after an exception. After a
        # crash, `failures` is still 0, and the report is repeated in case it was never made.
        if self.job.failures == 0 and not self._report_failure(self.info, error):
            return
        if self.failure_hook is not None and not self.job._interrupt:
            self._check_call(*self.runner.call(self.failure_hook, self.info, error))

    def _report_failure(self, info: JobInfo, error: RecordedError | None) -> bool:
        """Logs the dead job and fires job.failed. Returns False if a listener called sys.exit()."""
        self.worker._log_dead_job(info, str(error or "") or info.reason or "")
        listeners = self.worker._listeners.get("job.failed", ())
        data = {"id": info.id, "reason": info.reason, "info": info, "exception": error}
        event = Event("job.failed", None, info.queue, self.worker.queue.connection, data)
        exit_request = self.runner.fire(listeners, event)
        return exit_request is None or self._check_call(False, exit_request)

    def _log_failure(self, error: BaseException) -> None:
        assert self.info is not None
        log_exception(f"the failure hook of job {self.info.id}", error)

    def _fire_outcome_event(self) -> None:
        """Failure hooks have no outcome event."""

    def _handle_uncommitted(self, connection: str, left_by_job: bool) -> None:
        log_open_transaction(connection)


def recorded_error(info: JobInfo) -> RecordedError | None:
    """Rebuilds the error from the stored record; the original exception no longer exists."""
    last = info.last_error
    if last is None:
        return None
    error = RecordedError(last["message"] or "")
    error.class_name, error.location = last["class"], last["location"]
    error.recorded_trace = last["trace"]
    return error
