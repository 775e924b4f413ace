# SPDX-License-Identifier: MIT
"""Runs a step that calls a function: job.step("charge", charge, undo=refund).

    step._result_of(execute(step, step._begin()))

_begin() returns the step's Outcome so far, whose state decides whether execute() calls the
function, the undo or nothing.

Storing is a blocking call. The functions named "prepare" therefore return it as a function,
which sync code calls directly and async code runs in a thread.
"""
from __future__ import annotations

import contextvars
import functools
import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Any, Generic, TypeVar, cast

from .._arguments.conversion import Conversion
from .._arguments.converters.untyped import ANY, keeps_types
from .._core import EXCEPTION_RETRY_AFTER, Job, check_step_caller
from .._database.transactions import Transactions
from .._util import debugger
from .._util.callbacks import await_result, check_result, is_awaitable, is_loop_running
from .._util.exceptions import Description, describe, effects
from .._util.reporting import log, log_exception, log_failed_attempt
from ..errors import InvalidStepValue, JobStop, JobTimeout, LeaseLost, PayloadError, StepFailed
from .branches import current_branch
from .outcome import Outcome, c_string, outcome_or_suspend
from .run import Run, begin_in_branch
from .signatures import StepFunction

C = TypeVar("C")
Undo = Callable[..., object]

# Seconds after an async step's timeout at which the worker ends the run, if the step still runs.
_CANCELLATION_GRACE = 1
FUNCTION_OPTIONS = "tries", "backoff", "timeout"

# The step whose function the calling code is part of.
_enclosing_step: contextvars.ContextVar[Step[Any] | None] = contextvars.ContextVar(
    "step", default=None
)


class Step(Generic[C]):
    """A running step or undo. A function receives it if its first parameter is annotated as Step,
    or is named `step` and has no annotation, no default and no argument.

    `key` is the idempotency key of the step and its undo, a UUID. It stays the same through every
    try and retry, until the step has been undone.

    In an undo, `result` is what the step returned, or None if no result was stored.

    `cursor` is the value of the last checkpoint, also from an earlier run, or None at first. With
    Step[UUID], for example, it is converted as a task's argument of that type would be.
    """

    name: str
    key: str
    result: Any
    cursor: C | None

    def __init__(
        self,
        job: Job,
        name: str,
        options: dict[str, Any],
        function: StepFunction | None,
        undo: Undo | None,
        is_async: bool,
        decode_children: Callable[[Any], Any] | None = None,
    ) -> None:
        """`function` is None for a step that runs other jobs (child_jobs.py) and has an undo.

        `decode_children` then turns the outcomes of those jobs into Step.result for the undo.
        """
        self.name, self._job, self._options = name, job, options
        # _running() loads these.
        self.key, self.result, self.cursor, self._handle = "", None, None, -1
        self._function = function
        self._is_undoing = False
        self._has_logged_dropped_preview = False
        self._result_conversion: Any = function and function.result_conversion()
        self._decode_result: Callable[[Any], Any] = (
            decode_children or self._result_conversion.decode
        )

        self._undo = None
        if undo is not None:
            args, kwargs = (function.args, function.kwargs) if function else ((), {})
            self._undo = StepFunction(name, undo, args, kwargs, Step)
            self._undo.prepare_as_undo(function, may_be_async=is_async)

        self._timeout = in_seconds(options.get("timeout")) or None
        # aexecute() times an async step itself, and cancels only that step. The worker's timeout
        # would also end concurrent steps, so it is made longer, and is only a fallback.
        if is_async and self._timeout:
            self._options = {**options, "timeout": self._timeout + _CANCELLATION_GRACE}

    def checkpoint(self, cursor: C) -> None:
        """Stores the cursor from which a later run continues this step.

        Raises Suspended if the worker is stopping, and otherwise the errors of Job.step().
        """
        self._prepare_checkpoint(cursor)()

    async def acheckpoint(self, cursor: C) -> None:
        """checkpoint() for asyncio."""
        await Run.of(self._job).in_thread(self._prepare_checkpoint(cursor))

    def preview(self, value: Any) -> None:
        """Publishes the whole partial result so far, which Queue.preview() returns until this try
        of the step ends. `value` is anything that a payload can contain.

        It renews neither the tries nor the timeout, and does not suspend the job if the worker is
        stopping. A preview that comes within 100 ms of the last one is dropped. So is one that
        cannot be stored, for example because it exceeds max_payload. That raises nothing, but is
        logged once per try.
        """
        if self._job._is_preview_due():
            with self._dropping_failed_preview():
                self._prepare_preview(value)()

    async def apreview(self, value: Any) -> None:
        """preview() for asyncio. If the preview is not due, it does not yield to other tasks."""
        if self._job._is_preview_due():
            with self._dropping_failed_preview():
                await Run.of(self._job).in_thread(self._prepare_preview(value))

    def _prepare_preview(self, value: Any) -> Callable[[], None]:
        return functools.partial(self._job._step_preview, self._handle, ANY.encode(value))

    @contextmanager
    def _dropping_failed_preview(self) -> Iterator[None]:
        try:
            yield
        except (JobStop, JobTimeout):
            raise
        except Exception as error:  # a class's own conversion may raise anything
            if not self._has_logged_dropped_preview:
                log.warning('dropped a preview of the step "%s": %s', self.name, error)
            self._has_logged_dropped_preview = True

    def _function_or_undo(self) -> StepFunction:
        return cast(StepFunction, self._undo if self._is_undoing else self._function)

    def _prepare_checkpoint(self, cursor: C) -> Callable[[], None]:
        _check_caller(self.name)
        conversion = self._function_or_undo().cursor
        store = _prepare_write(
            self._job._step_checkpoint, self.name, self._handle, conversion, cursor
        )

        def call() -> None:
            store()
            self.cursor = cursor

        return call

    def _begin(self) -> Outcome:
        job = self._job
        # The C library only needs to know whether there is an undo. Django's immediate backend,
        # which imitates the library, keeps the Step in order to run the undo itself.
        undoable = self if self._undo else None
        fields = begin_in_branch(job, job._step_begin, self.name, self._options, undoable)
        return outcome_or_suspend(self.name, fields)

    @contextmanager
    def _running(self, begun: Outcome) -> Iterator[StepFunction]:
        """Loads this Step's attributes from `begun`, and yields the function or undo to call."""
        self._handle, self.key = begun.handle, begun.key
        if begun.state == "undo":
            self._is_undoing = True
        function = self._function_or_undo()
        # function.cursor is the converter for cursors. A function that does not receive this Step
        # has none, and needs neither attribute.
        if conversion := function.cursor:
            self.cursor = conversion.decode(begun.value) if begun.has_value else None
            self.result = self._decode_result(begun.result) if begun.has_result else None

        # Steps cannot be nested, so the function's asyncio tasks need no tracking as branches.
        step_token = _enclosing_step.set(self)
        branch_token = current_branch.set(None)
        try:
            yield function
        finally:
            _enclosing_step.reset(step_token)
            current_branch.reset(branch_token)

    def _prepare_done(self, result: Any) -> Callable[[], Outcome]:
        """Returns a function that stores the step as done. An undo's result is ignored."""
        _check_caller(self.name)
        if self._is_undoing:
            return lambda: outcome_or_suspend(self.name, self._job._step_done(self._handle, None))
        return _prepare_result(self._job, self.name, self._handle, self._result_conversion, result)

    def _result_of(self, outcome: Outcome) -> Any:
        """Returns the result of a finished step, or raises StepFailed or InvalidStepValue."""
        if outcome.state == "done":
            if outcome.error_message:  # the function succeeded, but its result was not stored
                raise InvalidStepValue(outcome.error_message)
            return self._result_conversion.decode(outcome.value)
        Run.of(self._job).branches.note_failure(outcome.handle)
        raise _stored_failure(self.name, outcome)


def function_step(
    job: Job,
    name: str,
    options: dict[str, Any],
    function: Any,
    args: Any,
    kwargs: Any,
    undo: Any,
    is_async: bool,
) -> Step[Any]:
    check_may_begin(job, name, options, *FUNCTION_OPTIONS)
    return Step(
        job, name, options, StepFunction(name, function, args, kwargs, Step), undo, is_async
    )


def execute(step: Step[Any], begun: Outcome) -> Outcome:
    """Runs the step's function or undo if `begun` asks for it, and stores the outcome."""
    if begun.state not in ("running", "undo"):
        return begun
    try:
        with step._running(begun) as function:
            result = check_result(function(step))
        if inspect.iscoroutine(result):
            result.close()
            role = "undo" if begun.state == "undo" else "function"
            raise TypeError(f'the {role} of the step "{step.name}" is async; await astep()')
        store = step._prepare_done(result)
    except Exception as error:
        store = _prepare_failure(step._job, step.name, begun, step._options, error)
    try:
        return store()
    finally:
        del store  # avoids a reference cycle through the error's traceback


async def aexecute(step: Step[Any], begun: Outcome) -> Outcome:
    """execute() for asyncio. It also applies the step's timeout."""
    import asyncio

    if begun.state not in ("running", "undo"):
        return begun
    timeout = asyncio.timeout(None if debugger.disables_timeouts else step._timeout)
    try:
        async with timeout:
            with step._running(begun) as function:
                value = function(step)
                value = await await_result(value) if is_awaitable(value) else check_result(value)
        store = step._prepare_done(value)
    except Exception as error:
        if timeout.expired() and not error.args:
            error.args = (f"the step exceeded its timeout of {step._timeout:g} s",)
        store = _prepare_failure(
            step._job, step.name, begun, step._options, error, timeout.expired()
        )
    try:
        # The function has had its effects, so a cancellation must not drop the outcome.
        return cast(Outcome, await asyncio.shield(Run.of(step._job).in_thread(store)))
    finally:
        del store  # avoids a reference cycle, as in execute()


def in_seconds(duration: Any) -> Any:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


# ---- where a step may be used ------------------------------------------------------------------


def check_may_begin(job: Job, name: str, options: dict[str, Any], *allowed: str) -> None:
    """Raises if the step may not begin here, or has an option that is not `allowed`."""
    for option in options.keys() - allowed:
        raise TypeError(
            f'"{option}" does not apply to the step "{name}"; step() accepts tries, backoff '
            "and timeout, and call() and call_all() accept within and, for an undo, those three"
        )
    outer = _enclosing_step.get()
    _check_caller(name, outer.name if outer and outer._job.id == job.id else None)


def _check_caller(name: str, enclosing: str | None = None) -> None:
    """Raises if the calling code may not begin the step or store its progress."""
    connection = Transactions.active.find_open() if Transactions.active else None
    check_step_caller(name, enclosing, connection)


# ---- storing a result or checkpoint ------------------------------------------------------------


def _prepare_result(
    job: Job, name: str, handle: int, conversion: Conversion, result: Any
) -> Callable[[], Outcome]:
    """Returns a function that stores the step as done, with its result if that is possible.

    Otherwise it stores the reason, because the step has had its effects and must not run again.
    """

    def store_without_result(error: InvalidStepValue) -> Outcome:
        fields = job._step_done_without_result(handle, c_string(str(error)))
        return outcome_or_suspend(name, fields)

    try:
        store = _prepare_write(job._step_done, name, handle, conversion, result)
    except InvalidStepValue as error:  # the result cannot be converted
        return functools.partial(store_without_result, error)

    def call() -> Outcome:
        try:
            return store()
        except InvalidStepValue as error:  # the library rejects it, for example as too large
            return store_without_result(error)

    return call


def _prepare_write(
    write: Any, name: str, handle: int, conversion: Any, value: Any
) -> Callable[[], Outcome]:
    """Encodes the value now, and returns a function that calls write(handle, encoded)."""
    with _as_invalid_step_value(name, Exception):  # a class's own conversion may raise anything
        # keeps_types applies only to this encode(). Later runs get the stored value in place of
        # the original, so a tuple, for example, must not become a list.
        context = contextvars.copy_context()
        context.run(keeps_types.set, True)
        stored = context.run(conversion.encode, value)

    def store() -> Outcome:
        with _as_invalid_step_value(name, PayloadError):
            return outcome_or_suspend(name, write(handle, stored))

    return store


@contextmanager
def _as_invalid_step_value(name: str, cause: type[Exception]) -> Iterator[None]:
    try:
        yield
    except (JobStop, JobTimeout):
        raise
    except cause as error:
        message = f'the step "{name}" ran, but its value cannot be stored: {error}'
        raise InvalidStepValue(message) from error


# ---- storing a failure -------------------------------------------------------------------------
#
# Each failed try ends the run. If the step "charge" has two tries:
#
#     run  the step's function  the step's state  the handler gets
#     1    raises OSError       "suspended"       Suspended; run 2 follows after the backoff
#     2    raises OSError       "suspended"       Suspended; run 3 follows at once
#     3    is not called        "failed"          StepFailed, which it may catch
#
# The handler thus never sees the OSError itself. Runs 1 and 2 use _prepare_failure(), and run 3
# uses _stored_failure(). An undo is retried in the same way.


def _prepare_failure(
    job: Job,
    name: str,
    begun: Outcome,
    options: dict[str, Any],
    error: Exception,
    timed_out: bool = False,
) -> Callable[[], Outcome]:
    """Rolls back the step's transactions, and returns a function that stores its failed try.

    An error that concerns the whole attempt, such as the job's timeout, is raised instead.

    `timed_out` refers to the step's timeout.
    """
    if not effects(job, error).fails_step:
        raise error
    if Transactions.active and not is_loop_running():
        Transactions.active.roll_back_failed_step()

    description = describe(error)
    if timed_out:  # it is retried after the backoff, whichever exception the function has raised
        description = Description(
            EXCEPTION_RETRY_AFTER, -1, b"", (b"timed_out", *description.texts[1:])
        )

    def store() -> Outcome:
        try:
            fields, is_retried = job._step_failed(
                begun.handle, description, _code_of(error), options
            )
        except (LeaseLost, RuntimeError):  # the job was interrupted or has already ended
            raise error from error.__cause__
        if is_retried:
            _note_retry(job, error, is_undo=begun.state == "undo")
        elif job._has_outcome:  # nothing was stored
            log_exception("a step that had already set its job's outcome", error)
        return outcome_or_suspend(name, fields)

    context = contextvars.copy_context()  # log handlers such as Sentry's read it
    return lambda: context.run(store)


def _note_retry(job: Job, error: Exception, is_undo: bool) -> None:
    """Keeps the error of a try that will be repeated, for the worker's event listeners."""
    run = Run.of(job)
    run.retried_error = error
    if is_undo:
        run.has_failed_undo = True  # makes the worker log the error
    else:
        log_failed_attempt(job, "suspended", error)


def _code_of(error: Exception) -> int | str | None:
    """Returns the exception's `code` or `errno` for StepFailed.code, if it can be stored."""
    for name in "code", "errno":
        with suppress(Exception):  # the attribute is missing, or a property that raises
            code = getattr(error, name)
            if isinstance(code, str):
                return c_string(code).decode()
            if isinstance(code, int) and code.bit_length() < 64:
                return int(code)
    return None


def _stored_failure(name: str, outcome: Outcome) -> StepFailed:
    error = StepFailed(outcome.error_message or "")
    error.step, error.error_class, error.code = name, outcome.error_class, outcome.value
    error._location, error._trace = outcome.error_location or "", outcome.error_trace or ""
    error.add_note(f'The step "{name}" failed with {error.error_class}.\n{error._trace}')
    return error
