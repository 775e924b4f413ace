# SPDX-License-Identifier: MIT
"""Runs a step that calls a function: job.step("charge", charge, undo=refund).

    step._result_of(execute(step, step._begin()))

_begin() returns the step's Outcome so far, whose state decides whether execute() calls the
function, the undo or nothing.

Storing is a blocking call. The functions named "prepare" therefore return it as a function,
which sync code calls directly and async code runs in a thread.
"""
from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any, Generic, TypeVar, cast

from .._branches import current_branch
from .._callbacks import await_result, check_result, is_awaitable
from .._core import Job
from .._step_functions import StepFunction
from ..errors import InvalidStepValue
from .failures import prepare_failure, stored_failure
from .outcome import Outcome, outcome_or_suspend
from .preconditions import check_caller, check_may_begin, enclosing_step
from .run import Run, begin_in_branch
from .values import prepare_result, prepare_write

C = TypeVar("C")
Undo = Callable[..., object]

# Seconds after an async step's timeout at which the worker ends the run, if the step still runs.
_CANCELLATION_GRACE = 1
FUNCTION_OPTIONS = "tries", "backoff", "timeout"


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

    def _function_or_undo(self) -> StepFunction:
        return cast(StepFunction, self._undo if self._is_undoing else self._function)

    def _prepare_checkpoint(self, cursor: C) -> Callable[[], None]:
        check_caller(self.name)
        conversion = self._function_or_undo().cursor
        store = prepare_write(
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
        step_token = enclosing_step.set(self)
        branch_token = current_branch.set(None)
        try:
            yield function
        finally:
            enclosing_step.reset(step_token)
            current_branch.reset(branch_token)

    def _prepare_done(self, result: Any) -> Callable[[], Outcome]:
        """Returns a function that stores the step as done. An undo's result is ignored."""
        check_caller(self.name)
        if self._is_undoing:
            return lambda: outcome_or_suspend(self.name, self._job._step_done(self._handle, None))
        return prepare_result(self._job, self.name, self._handle, self._result_conversion, result)

    def _result_of(self, outcome: Outcome) -> Any:
        """Returns the result of a finished step, or raises StepFailed or InvalidStepValue."""
        if outcome.state == "done":
            if outcome.error_message:  # the function succeeded, but its result was not stored
                raise InvalidStepValue(outcome.error_message)
            return self._result_conversion.decode(outcome.value)
        Run.of(self._job).branches.note_failure(outcome.handle)
        raise stored_failure(self.name, outcome)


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
        store = prepare_failure(step._job, step.name, begun, step._options, error)
    return store()


async def aexecute(step: Step[Any], begun: Outcome) -> Outcome:
    """execute() for asyncio. It also applies the step's timeout."""
    if begun.state not in ("running", "undo"):
        return begun
    timeout = asyncio.timeout(step._timeout)
    try:
        async with timeout:
            with step._running(begun) as function:
                value = function(step)
                value = await await_result(value) if is_awaitable(value) else check_result(value)
        store = step._prepare_done(value)
    except Exception as error:
        if timeout.expired() and not error.args:
            error.args = (f"the step exceeded its timeout of {step._timeout:g} s",)
        store = prepare_failure(
            step._job, step.name, begun, step._options, error, timeout.expired()
        )
    # The function has had its effects, so a cancellation must not drop the outcome.
    return cast(Outcome, await asyncio.shield(Run.of(step._job).in_thread(store)))


def in_seconds(duration: Any) -> Any:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration
