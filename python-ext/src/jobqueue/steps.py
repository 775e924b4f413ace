# SPDX-License-Identifier: MIT
"""The methods of Job for durable steps (doc/guides/steps.md), and the class Step.

    payment = job.step("charge", charge, order, undo=refund)
    job.sleep("cool-off", 3600)

A step is a named part of a handler whose outcome is stored. To wait or to retry a step, the job is
suspended: Suspended ends this run of the handler. The next run starts from the top, and finished
steps return their stored results.

An undo reverses its step if the job is cancelled or gives up, which means that it calls fail() or
does not catch a step's failure. For each undo, newest first, the handler runs again up to that
step, and the undo is called in place of the step's function.

Start reading at StepMethods, near the end, which has the public methods. Before it come the state
of a run, the support for asyncio, and the two kinds of steps: those that call a function (Step),
and those that wait for a time, a signal or child jobs (_Wait).

The C library stores the steps and decides which must run. Private methods of Job, such as
job._step_begin(), are blocking calls of that library.
"""
from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import itertools
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from datetime import timedelta
from typing import (
    Any,
    Concatenate,
    Generic,
    NamedTuple,
    ParamSpec,
    Protocol,
    TypeVar,
    cast,
    overload,
)

from ._annotations import Scope
from ._arguments import Conversion
from ._branches import Branches, current_branch
from ._call_thread import CallThread
from ._callbacks import await_result, check_result, is_awaitable, is_loop_running
from ._converters import keeps_types
from ._core import Job, validate_task
from ._job import add_methods
from ._reporting import describe_error, log_failed_attempt, may_retry
from ._step_functions import StepFunction
from ._transactions import Transactions
from .errors import (
    ChildFailed,
    InvalidStepValue,
    JobStop,
    JobTimeout,
    JobUndone,
    LeaseLost,
    PayloadError,
    RetryAfter,
    SignalTimedOut,
    StepError,
    StepFailed,
    Suspended,
    UncommittedTransaction,
    UndoFailed,
)
from .queue import Backoff, Member, Seconds
from .tasks import Task, TaskMessage

P = ParamSpec("P")
R = TypeVar("R")
C = TypeVar("C")
K = TypeVar("K")
Undo = Callable[..., object]

# The step whose function the calling code is part of.
_enclosing_step: contextvars.ContextVar[Step[Any] | None] = contextvars.ContextVar(
    "step", default=None
)
# Async handlers make their blocking calls in threads, which are given to jobs in rotation. A worker
# process has one store connection for each of these threads.
_THREAD_COUNT = 8
_thread_numbers = itertools.cycle(range(_THREAD_COUNT))
# Seconds after an async step's timeout at which the worker ends the run, if the step still runs.
_CANCELLATION_GRACE = 1
_FUNCTION_OPTIONS = "tries", "backoff", "timeout"


class _DjangoTask(Protocol):
    def get_backend(self) -> Any:
        ...


# ---- the state of a step and of a run --------------------------------------------------------


class _Outcome(NamedTuple):
    """The state of a step, as the C library's struct jobq_step describes it:

        running    Call the function. `value` is its last checkpoint.
        undo       Call the undo. `result` is what the function returned.
        done       `value` is the result, unless `error_message` says why it was not stored.
        failed     The error fields describe the failure, and `value` is its code.
        timed_out  No signal arrived in time.
        suspended  The job must wait, so this run ends.
        skipped    The job is being undone, and this step has nothing to replay.

    `handle` identifies the step in later calls of the library, and `key` is its idempotency key.
    For a call of child jobs, `result` is a list with the _Outcome of each.
    """

    state: str
    handle: int = 0
    has_value: bool = False
    value: Any = None
    error_class: str = ""
    error_message: str = ""
    error_location: str = ""
    error_trace: str = ""
    child_id: str = ""
    key: str = ""
    has_result: bool = False
    result: Any = None


class _Run:
    """What the steps of one run of a job share."""

    def __init__(self, thread: int = 0) -> None:
        self.running: set[asyncio.Future[None]] = set()  # one for each unfinished astep()
        self.branches = Branches(self.running)  # the handler's asyncio tasks
        self.active_waits = 0  # the calls of _Wait.arun() that have not yet returned or raised

        # If a step or undo raises and has tries left, the handler sees only Suspended. The real
        # exception is kept here, so that the worker can report it when the run ends.
        self.retried_error: Exception | None = None
        self.has_failed_undo = False  # retried_error comes from an undo, and is not logged yet
        # Set once InvalidStepValue was raised because a step's result could not be stored.
        self.unstored_result_message: str | None = None

        # Makes a blocking call in this run's thread. Django's immediate backend replaces it.
        self.in_thread: Callable[[Callable[[], Any]], Awaitable[Any]]
        self.in_thread = functools.partial(_in_thread, thread)

    @staticmethod
    def of(job: Job) -> _Run:
        """Returns the job's _Run. The first call creates it and marks the job as having steps."""
        if job._run is None:
            job._run = _Run(next(_thread_numbers) if job._concurrent else 0)
            job._has_steps = True
        return cast(_Run, job._run)


def take_retried_error(job: Job) -> Exception | None:
    """Returns and clears the exception of a step that has suspended the job to be retried."""
    run = _Run.of(job)
    error, run.retried_error = run.retried_error, None
    return error


def has_failed_undo(job: Job) -> bool:
    """Whether an undo has raised in this run and will be retried."""
    return _Run.of(job).has_failed_undo


def check_undos(job: Job) -> JobUndone | UndoFailed | None:
    """Returns the final error of a job whose undoing has ended, and None for any other job.

    It is JobUndone if all undos have run, and UndoFailed if they cannot continue.
    """
    if (end := job._check_undos()) is None:
        return None
    is_undone, reason, error_class, message, trace = end
    error: JobUndone | UndoFailed = JobUndone(message) if is_undone else UndoFailed(message)
    error.reason, error.error_class = reason, error_class
    if trace:
        error.add_note(trace)
    return error


def _check_no_transaction(name: str, consequence: str) -> None:
    """Raises inside a transaction, whose rollback would lose work that is stored as done."""
    if Transactions.active and (connection := Transactions.active.find_open()):
        raise UncommittedTransaction(
            f'the step "{name}" {consequence} while a transaction is open on {connection}; '
            "commit or roll back first, and put each transaction inside a step's function"
        )


def _check_may_begin(owner: Any, name: str, *allowed: str) -> tuple[Job, dict[str, Any]]:
    """Raises if the step may not begin here, or has an option that is not `allowed`.

    `owner` is the object whose step method was called: a Job, or the result of job.using(...).
    Returns the job, and the options that using() has set, if any.
    """
    job, options = (owner.job, owner.options) if isinstance(owner, _Using) else (owner, {})
    for option in options.keys() - allowed:
        raise TypeError(
            f'"{option}" does not apply to the step "{name}"; step() accepts tries, backoff '
            "and timeout, and call() and call_all() accept within and, for an undo, those three"
        )
    if (outer := _enclosing_step.get()) is not None and outer._job.id == job.id:
        raise RuntimeError(f'the step "{name}" cannot begin inside the step "{outer.name}"')
    # An earlier step succeeded, but its result could not be stored. A handler that has caught that
    # error may take it for a failure, so it must not go on to steps that compensate for it.
    if message := _Run.of(job).unstored_result_message:
        raise InvalidStepValue(message)
    _check_no_transaction(name, "cannot begin")
    return job, options


# ---- concurrent steps in async handlers ------------------------------------------------------

# An async handler can run steps concurrently, as in gather(book_flight(job), book_hotel(job)). Each
# of its asyncio tasks is called a branch (_branches.py). An exception in one branch must not end
# the run while another is in the middle of a step, whose result would be lost.


@functools.cache
def _thread_of(pid: int, number: int) -> CallThread:
    """Returns the thread with this number. `pid` gives a forked process its own cache entries."""
    return CallThread("jobqueue-steps")


async def _in_thread(number: int, call: Callable[[], R]) -> R:
    """Returns call(), which the thread with this number makes after its earlier calls.

    uses_store=False keeps the thread from failing calls early during an outage, because the C
    library itself waits for the store.
    """
    return await _thread_of(os.getpid(), number).call(call, uses_store=False)


@contextmanager
def _counted_as_running(job: Job) -> Iterator[None]:
    """Makes let_running_steps_finish() wait for the end of this block."""
    running, finished = _Run.of(job).running, asyncio.get_running_loop().create_future()
    running.add(finished)
    try:
        yield
    finally:
        running.discard(finished)
        finished.set_result(None)


def has_running_steps(job: Job) -> bool:
    return job._run is not None and bool(_Run.of(job).running)


async def let_running_steps_finish(job: Job) -> None:
    """Waits until the job's async steps have ended and stored their outcomes.

    Call this before the run ends, and before a step's exception can end a gather().
    """
    while running := _Run.of(job).running:
        await asyncio.wait(running)


def with_branches(handler: Callable[..., Any]) -> Callable[[Job, Any], Any]:
    """Wraps the handler of a job that has stored steps, so that its asyncio tasks are tracked."""

    async def track(job: Job, awaitable: Awaitable[Any]) -> Any:
        run = _Run.of(job)
        try:
            run.branches.is_undoing = await run.in_thread(job.is_undoing)
            with run.branches.tracked(job):
                return await await_result(awaitable)
        finally:
            if inspect.iscoroutine(awaitable):  # avoids "never awaited" after a store error
                awaitable.close()

    def call(job: Job, payload: Any) -> Any:
        result = handler(job, payload)
        return track(job, result) if is_awaitable(result) else result

    return call


async def _wait_before_raising(job: Job, error: BaseException) -> None:
    """Waits until a step's exception may be raised.

    If the flight's step raised at once, gather() would end the run before the hotel's step had
    stored its result or, in a job that is being undone, before its undo had been reached.
    """
    run = _Run.of(job)
    with suppress(RuntimeError):  # the job has ended
        # This also waits for the calls that concurrent tasks have already queued in the thread.
        run.branches.is_undoing = await run.in_thread(job.is_undoing)
    await let_running_steps_finish(job)
    await run.branches.delay_in_step(job, error)


def _begin_in_branch(job: Job, begin: Callable[..., R], *args: Any) -> R:
    """Returns begin(*args), the C library's call that begins a step of any kind.

    The library must know whether the handler has caught the failure of an earlier step. Each
    failure is therefore recorded with note_failure() when it is raised. A branch that goes on to
    another step must have caught it, which begin_step() tells the library.
    """
    _Run.of(job).branches.begin_step(job)
    return begin(*args)


# ---- conversions for the C library -----------------------------------------------------------


def _outcome_or_suspend(name: str, fields: tuple[Any, ...]) -> _Outcome:
    """Returns the C library's reply as an _Outcome, or raises Suspended if the run must end."""
    outcome = _Outcome(*fields)
    if outcome.state == "suspended":
        raise Suspended(f'the job is suspended at the step "{name}"')
    if outcome.state == "skipped":
        raise Suspended(f'the job is being undone, so the step "{name}" does not run')
    return outcome


def _c_string(text: str) -> bytes:
    return text.replace("\0", "\\0").encode(errors="backslashreplace")


def _code_of(error: Exception) -> int | str | None:
    """Returns the exception's `code` or `errno` for StepFailed.code, if it can be stored."""
    for name in "code", "errno":
        with suppress(Exception):  # the attribute is missing, or a property that raises
            code = getattr(error, name)
            if isinstance(code, str):
                return _c_string(code).decode()
            if isinstance(code, int) and code.bit_length() < 64:
                return int(code)
    return None


# ---- steps that call a function --------------------------------------------------------------

# Such a step has three stages:
#
# 1. Step._begin() asks the C library for the step's state, an _Outcome.
# 2. _execute() calls the function or the undo if that state asks for it, and stores what happened.
# 3. Step._result_of() returns the stored result, or raises the stored failure.
#
# Storing is a blocking call. The _prepare_*() methods therefore return it as a function, which sync
# code calls directly and async code runs in a thread.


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
        """A call of child jobs needs a Step only for its undo. It passes no `function`, but
        `decode_children`, which turns the outcomes of the child jobs into Step.result.
        """
        self.name, self.key, self.result, self.cursor = name, "", None, None
        self._job, self._options, self._handle = job, options, -1  # _running() sets the handle
        self._function = function
        self._is_undoing = False
        # Converts the result to and from its stored form, by the function's return annotation.
        self._result_conversion: Any = function and function.result_conversion()
        self._decode_result: Callable[[Any], Any] = (
            decode_children or self._result_conversion.decode
        )

        self._undo = None
        if undo is not None:
            args, kwargs = (function.args, function.kwargs) if function else ((), {})
            self._undo = StepFunction(name, undo, args, kwargs, Step)
            self._undo.prepare_as_undo(function, may_be_async=is_async)

        self._timeout = _in_seconds(options.get("timeout")) or None
        # _aexecute() times an async step itself, and cancels only that step. The worker's timeout
        # would also end concurrent steps, so it is set later, as a fallback.
        if is_async and self._timeout:
            self._options = {**options, "timeout": self._timeout + _CANCELLATION_GRACE}

    def checkpoint(self, cursor: C) -> None:
        """Stores the cursor from which a later run continues this step.

        Raises Suspended if the worker is stopping, and otherwise the errors of Job.step().
        """
        self._prepare_checkpoint(cursor)()

    async def acheckpoint(self, cursor: C) -> None:
        """checkpoint() for asyncio."""
        await _Run.of(self._job).in_thread(self._prepare_checkpoint(cursor))

    def _function_or_undo(self) -> StepFunction:
        return cast(StepFunction, self._undo if self._is_undoing else self._function)

    def _prepare_checkpoint(self, cursor: C) -> Callable[[], None]:
        _check_no_transaction(self.name, "cannot store a checkpoint")
        conversion = self._function_or_undo().cursor
        store = self._prepare_store(self._job._step_checkpoint, conversion, cursor)

        def call() -> None:
            store()
            self.cursor = cursor

        return call

    def _begin(self) -> _Outcome:
        job = self._job
        # The C library only needs to know whether there is an undo. Django's immediate backend,
        # which imitates the library, keeps the Step in order to run the undo itself.
        undoable = self if self._undo else None
        fields = _begin_in_branch(job, job._step_begin, self.name, self._options, undoable)
        return _outcome_or_suspend(self.name, fields)

    @contextmanager
    def _running(self, begun: _Outcome) -> Iterator[StepFunction]:
        """Loads this Step's attributes from `begun`, and yields the function or undo to call."""
        self._handle, self.key = begun.handle, begun.key
        if begun.state == "undo":
            self._is_undoing = True
        function = self._function_or_undo()
        # function.cursor converts the cursor. It is set only if the function takes this Step as a
        # parameter, without which it cannot read these attributes.
        if conversion := function.cursor:
            self.cursor = conversion.decode(begun.value) if begun.has_value else None
            self.result = self._decode_result(begun.result) if begun.has_result else None

        # The function may not begin steps, so the asyncio tasks that it creates are not branches.
        token, branch_token = _enclosing_step.set(self), current_branch.set(None)
        try:
            yield function
        finally:
            _enclosing_step.reset(token)
            current_branch.reset(branch_token)

    def _prepare_done(self, result: Any) -> Callable[[], _Outcome]:
        """Returns a function that stores the step as done, with its result if that is possible."""
        _check_no_transaction(self.name, "cannot store its result")
        if self._is_undoing:
            return lambda: _outcome_or_suspend(self.name, self._job._step_done(self._handle, None))
        try:
            store = self._prepare_store(self._job._step_done, self._result_conversion, result)
        except InvalidStepValue as error:  # the result cannot be converted
            return functools.partial(self._store_without_result, error)

        def call() -> _Outcome:
            try:
                return store()
            except InvalidStepValue as error:  # the library rejects it, for example as too large
                return self._store_without_result(error)

        return call

    def _store_without_result(self, error: InvalidStepValue) -> _Outcome:
        fields = self._job._step_done_without_result(self._handle, _c_string(str(error)))
        return _outcome_or_suspend(self.name, fields)

    def _prepare_failed(self, error: Exception, timed_out: bool = False) -> Callable[[], _Outcome]:
        """Rolls back the step's transactions, and returns a function that stores its failed try.

        An error that concerns the whole attempt, such as the job's timeout, is raised instead.
        """
        if isinstance(error, JobStop | JobTimeout | UncommittedTransaction | InvalidStepValue):
            raise error
        if Transactions.active and not is_loop_running():
            Transactions.active.roll_back_failed_step()

        job, options = self._job, self._options
        if isinstance(error, RetryAfter):
            options = {**options, "backoff": error.seconds}
        texts = tuple(map(_c_string, describe_error(error)))  # class, message, location, trace
        is_final = not may_retry(job, error)
        if timed_out:  # "timed_out" replaces the class, and the step may be retried
            texts, is_final = (b"timed_out", *texts[1:]), False

        def store() -> _Outcome:
            try:
                fields = job._step_failed(self._handle, texts, _code_of(error), is_final, options)
            except (LeaseLost, RuntimeError):  # the job was interrupted or has already ended
                raise error from error.__cause__
            if _Outcome(*fields).state == "suspended":  # the step has tries left
                self._note_retry(error)
            # After the last try, the state is "failed", but the library suspends the job then too.
            # This run therefore ends, and the handler gets StepFailed in the next one.
            return _outcome_or_suspend(self.name, ("suspended",) if job.is_suspended() else fields)

        context = contextvars.copy_context()  # log handlers such as Sentry's read it
        return lambda: context.run(store)

    def _note_retry(self, error: Exception) -> None:
        """Keeps the error of a try that will be repeated, for the code that ends the run."""
        run = _Run.of(self._job)
        run.retried_error = error
        if self._is_undoing:
            run.has_failed_undo = True
        else:
            log_failed_attempt(self._job, "suspended", error)

    def _result_of(self, outcome: _Outcome) -> Any:
        """Returns the result of a finished step, or raises StepFailed or InvalidStepValue."""
        if outcome.state == "done":
            if outcome.error_message:
                _Run.of(self._job).unstored_result_message = outcome.error_message
                raise InvalidStepValue(outcome.error_message)
            return self._result_conversion.decode(outcome.value)
        _Run.of(self._job).branches.note_failure(outcome.handle)
        error = StepFailed(outcome.error_message or "")
        error.step, error.error_class, error.code = self.name, outcome.error_class, outcome.value
        error._location, error._trace = outcome.error_location or "", outcome.error_trace or ""
        error.add_note(f'The step "{self.name}" failed with {error.error_class}.\n{error._trace}')
        raise error

    def _prepare_store(self, write: Any, conversion: Any, value: Any) -> Callable[[], _Outcome]:
        """Encodes a result or cursor now, and returns a function that passes it to write()."""
        with self._as_invalid_step_value(Exception):  # a class's own conversion may raise anything
            # keeps_types applies only to this encode(). Later runs get the stored value in place of
            # the original, so a tuple, for example, must not become a list.
            context = contextvars.copy_context()
            context.run(keeps_types.set, True)
            stored = context.run(conversion.encode, value)

        def store() -> _Outcome:
            with self._as_invalid_step_value(PayloadError):
                return _outcome_or_suspend(self.name, write(self._handle, stored))

        return store

    @contextmanager
    def _as_invalid_step_value(self, cause: type[Exception]) -> Iterator[None]:
        """Turns the block's exceptions of the class `cause` into InvalidStepValue."""
        try:
            yield
        except (JobStop, JobTimeout):
            raise
        except cause as error:
            message = f'the step "{self.name}" ran, but its value cannot be stored: {error}'
            raise InvalidStepValue(message) from error


def _function_step(
    owner: Any, name: str, function: Any, args: Any, kwargs: Any, undo: Any, is_async: bool
) -> Step[Any]:
    job, options = _check_may_begin(owner, name, *_FUNCTION_OPTIONS)
    return Step(
        job, name, options, StepFunction(name, function, args, kwargs, Step), undo, is_async
    )


def _execute(step: Step[Any], begun: _Outcome) -> _Outcome:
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
        store = step._prepare_failed(error)
    return store()


async def _aexecute(step: Step[Any], begun: _Outcome) -> _Outcome:
    """_execute() for asyncio. It also applies the step's timeout."""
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
        store = step._prepare_failed(error, timeout.expired())
    # The function has had its effects, so a cancellation must not drop the outcome.
    return cast(_Outcome, await asyncio.shield(_Run.of(step._job).in_thread(store)))


@asynccontextmanager
async def _concurrent_step(job: Job) -> AsyncIterator[_Run]:
    """Counts the block as a running step, and delays its failure until the others have ended."""
    run = _Run.of(job)
    try:
        with _counted_as_running(job):
            yield run
    except (Suspended, StepFailed) as error:
        await _wait_before_raising(job, error)
        raise


# ---- steps that wait -------------------------------------------------------------------------


class _Wait(NamedTuple):
    """A step that suspends the job: a sleep, a wait for a signal, or a call of child jobs.

    `begin` makes the blocking call of the C library. `finish` turns the reply into the step's
    result, or raises. `undoable` is set only for a call of child jobs that has an undo, which runs
    between the two if the reply asks for it.
    """

    job: Job
    name: str
    begin: Callable[[], Any]
    finish: Callable[[Any], Any]
    undoable: Step[Any] | None = None

    def run(self) -> Any:
        begun = _begin_in_branch(self.job, self.begin)
        return self.finish(_execute(self.undoable, begun) if self.undoable else begun)

    async def arun(self) -> Any:
        run = _Run.of(self.job)
        overlaps_other_wait = run.active_waits > 0

        def begin() -> Any:
            # A job can wait for only one thing at a time. If another wait has just suspended it,
            # _reject_wait() raises and makes the job fail permanently.
            if overlaps_other_wait and self.job.is_suspended() and not self.job.is_undoing():
                self.job._reject_wait(self.name)
            return _begin_in_branch(self.job, self.begin)

        run.active_waits += 1
        try:
            begun = await run.in_thread(begin)
            if self.undoable:
                with _counted_as_running(self.job):
                    begun = await _aexecute(self.undoable, begun)
            return self.finish(begun)
        except (Suspended, StepError) as error:
            await _wait_before_raising(self.job, error)
            # In gather(asleep(...), asleep(...)), the second begin() may still be queued in the
            # thread. Waiting for an empty call behind it lets it be rejected before the run ends.
            await run.in_thread(lambda: None)
            raise
        finally:
            run.active_waits -= 1


def _in_seconds(duration: Any) -> Any:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def _not_negative(duration: Any) -> Any:
    """Replaces a negative duration by 0.

    A handler may pass `deadline - now`, which is negative in a run after the deadline.
    """
    seconds = _in_seconds(duration)
    return 0 if isinstance(seconds, (int, float)) and seconds < 0 else duration


def _sleep(owner: Any, name: str, seconds: Seconds) -> _Wait:
    job, _ = _check_may_begin(owner, name)
    begin = functools.partial(job._sleep, name, _not_negative(seconds))
    return _Wait(job, name, begin, functools.partial(_outcome_or_suspend, name))


def _wait_for(owner: Any, signals: Iterable[str], timeout: Seconds | None, type: Any) -> _Wait:
    """Returns a _Wait whose result is the name and value of the first of the signals to arrive."""
    if isinstance(signals, str) or not (names := list(signals)):
        raise ValueError(f"names: expected a list of at least one signal name, got {signals!r}")
    if isinstance(signals, set | frozenset):  # its order differs between processes
        names.sort()
    job, _ = _check_may_begin(owner, names[0])
    subject = "signal " + " or ".join(f'"{name}"' for name in names)
    conversion = Conversion(subject, "value", type, Scope(Step))

    def finish(reply: Any) -> Any:
        fields, signal_index = reply
        outcome = _outcome_or_suspend(names[0], fields)
        if outcome.state == "timed_out":
            _Run.of(job).branches.note_failure(outcome.handle)
            raise SignalTimedOut(f"the {subject} did not arrive in time")
        return names[signal_index], conversion.decode(outcome.value)

    return _Wait(job, names[0], lambda: job._wait_for(names, _not_negative(timeout)), finish)


# ---- steps that wait for child jobs ----------------------------------------------------------


def _child_message(target: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Returns (name, payload, options) for the call of a task, a Django task or a job name."""
    if isinstance(target, str):
        if len(args) > 1:
            raise TypeError(f'the job "{target}" takes one payload, got {len(args)} arguments')
        return target, args[0] if args else kwargs.pop("payload", None), kwargs
    if isinstance(target, Task):
        return target.message(*args, **kwargs)
    if hasattr(target, "get_backend"):
        from .django import message  # Django is optional

        return message(target, *args, **kwargs)
    raise TypeError(f"expected a jobqueue task or a job name to call, got {target!r}")


def _child_results(messages: dict[Any, Any], children: list[_Outcome]) -> dict[Any, Any]:
    """Returns the results of the child jobs that succeeded."""
    results = {}
    for (key, message), child in zip(messages.items(), children, strict=True):
        if child.state == "done" and child.has_value and isinstance(message, TaskMessage):
            results[key] = message.task._arguments.decode_result(child.value)
        elif child.state == "done":
            results[key] = child.value
    return results


def _child_failed(name: str, messages: dict[Any, Any], outcome: _Outcome) -> ChildFailed:
    cause = outcome.error_message or outcome.error_class
    error = ChildFailed(f'the child {outcome.child_id} of the step "{name}" failed: {cause}')
    error.id, error.reason = outcome.child_id, outcome.error_class
    error.results = _child_results(messages, outcome.result)
    error.errors = {
        key: child.error_message or child.error_class
        for key, child in zip(messages, outcome.result, strict=True)
        if child.state != "done"
    }
    return error


def _messages_by_key(children: Any) -> dict[Any, Any]:
    """Returns the (name, payload, options) of each child job, by dict key or list position."""
    if isinstance(children, str):
        raise TypeError("children: expected a list or dict of jobs, got str")
    items = children.items() if isinstance(children, Mapping) else enumerate(children)
    return {
        key: child if isinstance(child, tuple) else _child_message(child) for key, child in items
    }


def _sorted_by_key(messages: dict[Any, Any]) -> dict[Any, Any]:
    """Gives child jobs the same order in every run, because the library matches them by position.

    A dict that is built from a query may have another order in the next run.
    """
    try:
        return {key: messages[key] for key in sorted(messages)}
    except TypeError:  # keys that cannot be compared keep their order
        return messages


def _call(
    owner: Any, name: str, children: Any, undo: Any, is_async: bool = False, is_single: bool = False
) -> _Wait:
    """Returns the _Wait that pushes child jobs and collects their results.

    Its result is a list or dict, like `children`, or with `is_single` the only child's result.
    """
    job, options = _check_may_begin(owner, name, "within", *(_FUNCTION_OPTIONS if undo else ()))
    is_mapping = isinstance(children, Mapping)
    in_given_order = _messages_by_key(children)
    messages = _sorted_by_key(in_given_order)

    def decode(outcomes: list[_Outcome]) -> Any:
        results = _child_results(messages, outcomes)
        if is_single:
            return results[0]
        return {key: results[key] for key in in_given_order if key in results}

    jobs_to_push = tuple(messages.values())
    # The library compares these bytes to detect that an earlier run had other keys.
    encoded_keys = ascii([str(key) for key in messages]).encode() if is_mapping else b""
    options = dict(options)
    within = _not_negative(options.pop("within", None))
    step: Step[Any] = Step(job, name, options, None, undo, is_async, decode_children=decode)
    undoable = step if undo else None

    def begin() -> _Outcome:
        fields, fields_of_children = job._call(
            name, jobs_to_push, encoded_keys, within, step._options, undoable
        )
        outcomes = [_Outcome(*child) for child in fields_of_children]
        return _outcome_or_suspend(name, fields)._replace(has_result=True, result=outcomes)

    def finish(outcome: _Outcome) -> Any:
        if outcome.state == "failed":
            _Run.of(job).branches.note_failure(outcome.handle)
            raise _child_failed(name, messages, outcome)
        results = decode(outcome.result)
        return results if is_mapping or is_single else list(results.values())

    return _Wait(job, name, begin, finish, undoable)


# ---- the public methods ----------------------------------------------------------------------


class StepMethods:
    """The step methods, which add_methods() copies to Job."""

    __slots__ = ()

    def using(
        self,
        *,
        tries: int | None = None,
        backoff: Backoff | None = None,
        timeout: Seconds | None = None,
        within: Seconds | None = None,
    ) -> StepMethods:
        """Returns the step methods with options: job.using(tries=5).step("charge", charge).

        For step() and for any undo, `tries`, `backoff` and `timeout` (seconds for each try) replace
        the job's. For call() and call_all(), `within` is the timeout in seconds, after which the
        child jobs are cancelled and ChildFailed is raised.
        """
        options: dict[str, Any] = {"tries": tries, "backoff": backoff, "timeout": timeout}
        validate_task("step", {}, options)
        options["within"] = within
        job, earlier = (self.job, self.options) if isinstance(self, _Using) else (self, {})
        return _Using(job, earlier | {k: v for k, v in options.items() if v is not None})

    # A ParamSpec allows no further keyword, so the arguments are not checked if there is an undo.
    @overload
    def step(
        self, name: str, function: Callable[..., R], /, *args: Any, undo: Undo | None, **kwargs: Any
    ) -> R:
        ...

    @overload
    def step(
        self,
        name: str,
        function: Callable[Concatenate[Step[C], P], R],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> R:
        ...

    @overload
    def step(self, name: str, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        ...

    def step(
        self: Any, name: str, function: Any, /, *args: Any, undo: Any = None, **kwargs: Any
    ) -> Any:
        """Calls function(*args, **kwargs) and stores its result, which later runs return instead.

        The result is converted by the function's return annotation, as a task's result is. A crash
        before it is stored repeats the function. Steps with the same name are numbered in the order
        in which they begin. See Step for the idempotency key and for long loops.

        An exception, a timeout or a crash in the function uses a try of the step and ends the run;
        see using(). After the last try, every later run gets StepFailed. If the result cannot be
        stored, the step is done all the same, and every run gets InvalidStepValue.

        `undo` runs if the job gives up or is cancelled after the step has started, even if the step
        failed. It is called with the same arguments, or with none if it has no parameters for them,
        and can also take the Step. If neither fits, TypeError is raised before the step starts.

        Raises Suspended if the worker is stopping, UncommittedTransaction if a database transaction
        is open before or after the call, LeaseLost, and RuntimeError inside another step.
        """
        step = _function_step(self, name, function, args, kwargs, undo, is_async=False)
        return step._result_of(_execute(step, step._begin()))

    @overload
    async def astep(
        self,
        name: str,
        function: Callable[..., Awaitable[R]],
        /,
        *args: Any,
        undo: Undo | None,
        **kwargs: Any,
    ) -> R:
        ...

    @overload
    async def astep(
        self, name: str, function: Callable[..., R], /, *args: Any, undo: Undo | None, **kwargs: Any
    ) -> R:
        ...

    @overload
    async def astep(
        self,
        name: str,
        function: Callable[Concatenate[Step[C], P], Awaitable[R]],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> R:
        ...

    @overload
    async def astep(
        self, name: str, function: Callable[P, Awaitable[R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> R:
        ...

    @overload
    async def astep(
        self, name: str, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> R:
        ...

    async def astep(
        self: Any, name: str, function: Any, /, *args: Any, undo: Any = None, **kwargs: Any
    ) -> Any:
        """step() for asyncio. The function and undo are called on the event loop, and may be async.

        Several steps can run at once, for example in gather(). The awaitable methods raise
        Suspended or a failure only after the running steps have stored their results. A later run
        may see them end in another order, so a race belongs inside one step's function. Concurrent
        sleeps, waits or calls make the job dead. A step's function must not await another step.
        """
        step = _function_step(self, name, function, args, kwargs, undo, is_async=True)
        async with _concurrent_step(step._job) as run:
            return step._result_of(await _aexecute(step, await run.in_thread(step._begin)))

    def commit(self) -> None:
        """Marks a point of no return: the steps that have begun so far are never undone.

        It is itself a step, named "commit", and can raise Suspended.
        """
        job, _ = _check_may_begin(self, "commit")
        _outcome_or_suspend("commit", _begin_in_branch(job, job._commit))

    async def acommit(self) -> None:
        """commit() for asyncio. It also applies to the steps of concurrent tasks."""
        job, _ = _check_may_begin(self, "commit")
        async with _concurrent_step(job) as run:
            _outcome_or_suspend(
                "commit", await run.in_thread(lambda: _begin_in_branch(job, job._commit))
            )

    def sleep(self: Any, name: str, seconds: Seconds) -> None:
        """Suspends the job until `seconds` (or a timedelta) after a run first reached this step.

        It raises Suspended, which ends the run without using a try and frees the process.
        """
        _sleep(self, name, seconds).run()

    async def asleep(self: Any, name: str, seconds: Seconds) -> None:
        """sleep() for asyncio."""
        await _sleep(self, name, seconds).arun()

    @overload
    def wait_for(self, name: str, timeout: Seconds | None = None, *, type: type[R]) -> R:
        ...

    @overload
    def wait_for(self, name: str, timeout: Seconds | None = None, *, type: Any = ...) -> Any:
        ...

    def wait_for(self: Any, name: str, timeout: Seconds | None = None, *, type: Any = Any) -> Any:
        """Returns the value of the oldest unused signal of this name; see Queue.signal().

        If there is none, the job is suspended until one arrives. Raises SignalTimedOut after the
        timeout, also in later runs. The value is converted to `type`, as a task's argument is.
        """
        return _wait_for(self, [name], timeout, type).run()[1]

    @overload
    async def await_for(self, name: str, timeout: Seconds | None = None, *, type: type[R]) -> R:
        ...

    @overload
    async def await_for(self, name: str, timeout: Seconds | None = None, *, type: Any = ...) -> Any:
        ...

    async def await_for(
        self: Any, name: str, timeout: Seconds | None = None, *, type: Any = Any
    ) -> Any:
        """wait_for() for asyncio."""
        return (await _wait_for(self, [name], timeout, type).arun())[1]

    def wait_for_any(self, names: Iterable[str], timeout: Seconds | None = None) -> tuple[str, Any]:
        """Like wait_for(), for the first of several signals. Returns its name and its value."""
        return cast(tuple[str, Any], _wait_for(self, names, timeout, Any).run())

    async def await_for_any(
        self, names: Iterable[str], timeout: Seconds | None = None
    ) -> tuple[str, Any]:
        """wait_for_any() for asyncio."""
        return cast(tuple[str, Any], await _wait_for(self, names, timeout, Any).arun())

    @overload
    def call(self, name: str, task: Task[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        ...

    @overload
    def call(
        self,
        name: str,
        task: str | _DjangoTask,
        /,
        *args: Any,
        undo: Undo | None = None,
        **kwargs: Any,
    ) -> Any:
        ...

    @overload
    def call(
        self, name: str, task: Task[..., R], /, *args: Any, undo: Undo | None, **kwargs: Any
    ) -> R:
        ...

    def call(
        self: Any, name: str, task: Any, /, *args: Any, undo: Any = None, **kwargs: Any
    ) -> Any:
        """Pushes a child job once, suspends this job until it has ended, and returns its result.

        A task is followed by its arguments, and its result has its return type. A job name is
        followed by the payload and push options: call("label", "label.print", {...}, queue="php").
        The default queue is this job's, and the restrictions of Queue.batch() apply.

        `undo` is as in step(), but runs only if the child job succeeded, and takes only the Step or
        nothing. Step.result is the child job's result.

        Raises ChildFailed if the child job is dead, cancelled or deleted.
        """
        return _call(
            self, name, [_child_message(task, *args, **kwargs)], undo, is_single=True
        ).run()

    @overload
    async def acall(self, name: str, task: Task[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        ...

    @overload
    async def acall(
        self,
        name: str,
        task: str | _DjangoTask,
        /,
        *args: Any,
        undo: Undo | None = None,
        **kwargs: Any,
    ) -> Any:
        ...

    @overload
    async def acall(
        self, name: str, task: Task[..., R], /, *args: Any, undo: Undo | None, **kwargs: Any
    ) -> R:
        ...

    async def acall(
        self: Any, name: str, task: Any, /, *args: Any, undo: Any = None, **kwargs: Any
    ) -> Any:
        """call() for asyncio."""
        child = _child_message(task, *args, **kwargs)
        return await _call(self, name, [child], undo, is_async=True, is_single=True).arun()

    @overload
    def call_all(
        self, name: str, children: dict[K, Any], *, undo: Undo | None = None
    ) -> dict[K, Any]:
        ...

    @overload
    def call_all(
        self, name: str, children: Iterable[Member], *, undo: Undo | None = None
    ) -> list[Any]:
        ...

    def call_all(self: Any, name: str, children: Any, *, undo: Undo | None = None) -> Any:
        """Like call(), for child jobs that run at the same time. Waits until all have ended.

        The child jobs are as in Queue.batch(), such as task.message(...). Returns a list of their
        results, or a dict with the same keys. Raises ValueError if an earlier run had another
        number of child jobs or other keys, which are compared by str().

        `undo` runs once if any child job succeeded. Step.result is a dict of the results of those
        that did, by key or position.
        """
        return _call(self, name, children, undo).run()

    @overload
    async def acall_all(
        self, name: str, children: dict[K, Any], *, undo: Undo | None = None
    ) -> dict[K, Any]:
        ...

    @overload
    async def acall_all(
        self, name: str, children: Iterable[Member], *, undo: Undo | None = None
    ) -> list[Any]:
        ...

    async def acall_all(self: Any, name: str, children: Any, *, undo: Undo | None = None) -> Any:
        """call_all() for asyncio."""
        return await _call(self, name, children, undo, is_async=True).arun()


class _Using(StepMethods):
    """The result of using(): a job, and the options for the steps that are begun through it."""

    def __init__(self, job: Any, options: dict[str, Any]) -> None:
        self.job, self.options = job, options


add_methods(StepMethods)
