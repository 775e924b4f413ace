# SPDX-License-Identifier: MIT
"""The methods of Job for durable steps (doc/guides/steps.md), and the Step that holds a cursor."""
from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import itertools
import os
import typing
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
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

from ._annotations import Scope, function_scope, signature
from ._arguments import Conversion
from ._call_thread import CallThread
from ._callbacks import await_result, check_result, is_awaitable, is_loop_running
from ._converters import keeps_types
from ._core import Job, validate_task
from ._job import add_methods
from ._reporting import describe_error, log_failed_attempt, may_retry
from ._transactions import Transactions
from .errors import (
    ChildFailed,
    InvalidStepValue,
    JobStop,
    JobTimeout,
    LeaseLost,
    PayloadError,
    RetryAfter,
    SignalTimedOut,
    StepFailed,
    Suspended,
    UncommittedTransaction,
)
from .queue import Backoff, Member, Seconds
from .tasks import Task, TaskMessage

P = ParamSpec("P")
R = TypeVar("R")
C = TypeVar("C")
K = TypeVar("K")

# The step whose function the calling code is part of.
_enclosing: contextvars.ContextVar[Step[Any] | None] = contextvars.ContextVar("step", default=None)
# Concurrent jobs share as many threads as a child has connections for steps.
_thread_numbers = itertools.cycle(range(8))
# Seconds after an async step's timeout at which the worker ends the run, if the step still runs.
_CANCELLATION_GRACE = 1


class _DjangoTask(Protocol):
    def get_backend(self) -> Any:
        ...


class _Outcome(NamedTuple):
    """The library's jobq_step."""

    state: str
    handle: int = 0
    has_value: bool = False
    value: Any = None
    error_class: str = ""
    error_message: str = ""
    error_location: str = ""
    error_trace: str = ""
    child_id: str = ""


class _Run:
    """What the steps of one run of a job share."""

    def __init__(self, thread: int = 0) -> None:
        self.running: set[asyncio.Future[None]] = set()  # one for each unfinished astep()
        self.waits = 0  # the sleeps, waits and calls that have not yet returned or raised
        self.retried_error: Exception | None = None  # of a step that awaits its next try
        self.invalid_value: str | None = None  # the message of an InvalidStepValue that was raised
        self.in_thread: Callable[[Callable[[], Any]], Awaitable[Any]]
        self.in_thread = functools.partial(_in_thread, thread)

    @staticmethod
    def of(job: Job) -> _Run:
        if job._run is None:
            job._run = _Run(next(_thread_numbers) if job._concurrent else 0)
        return cast(_Run, job._run)


def take_retried_error(job: Job) -> Exception | None:
    run = _Run.of(job)
    error, run.retried_error = run.retried_error, None
    return error


def ungrouped(error: BaseException) -> BaseException:
    """Returns the stored failure that ended a TaskGroup, or else the error itself."""
    for member in map(ungrouped, error.exceptions) if isinstance(error, ExceptionGroup) else ():
        if isinstance(member, StepFailed | ChildFailed | SignalTimedOut):
            return member
    return error


def _check_no_transaction(name: str, consequence: str) -> None:
    if Transactions.active and (connection := Transactions.active.find_open()):
        raise UncommittedTransaction(
            f'the step "{name}" {consequence} while a transaction is open on {connection}; '
            "commit or roll back first, and put each transaction inside a step's function"
        )


def _check_may_begin(owner: Any, name: str, *allowed: str) -> tuple[Job, dict[str, Any]]:
    """Returns the job and the options of `owner`, which is a Job or the result of using()."""
    job, options = (owner.job, owner.options) if isinstance(owner, _Using) else (owner, {})
    for option in options.keys() - allowed:
        raise TypeError(
            f'"{option}" does not apply to the step "{name}"; step() accepts tries, backoff '
            "and timeout, and call() and call_all() accept within"
        )
    if (outer := _enclosing.get()) is not None and outer._job.id == job.id:
        raise RuntimeError(f'the step "{name}" cannot begin inside the step "{outer.name}"')
    # A handler that catches everything must not compensate for a step that has succeeded.
    if message := _Run.of(job).invalid_value:
        raise InvalidStepValue(message)
    _check_no_transaction(name, "cannot begin")
    return job, options


@functools.cache
def _thread_of(pid: int, number: int) -> CallThread:
    return CallThread("jobqueue-steps")


async def _in_thread(number: int, call: Callable[[], R]) -> R:
    """The thread keeps calls in order. The library itself waits for a store that is unavailable."""
    return await _thread_of(os.getpid(), number).call(call, uses_store=False)


@contextmanager
def _counted_as_running(job: Job) -> Iterator[None]:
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
    """Precedes settling, and any exception of a step that ends a gather() or a TaskGroup."""
    while running := _Run.of(job).running:
        await asyncio.wait(running)


def _unless_suspended(name: str, fields: tuple[Any, ...]) -> _Outcome:
    outcome = _Outcome(*fields)
    if outcome.state == "suspended":
        raise Suspended(f'the job is suspended at the step "{name}"')
    return outcome


def _c_string(text: str) -> bytes:
    return text.replace("\0", "\\0").encode(errors="backslashreplace")


def _code_of(error: Exception) -> int | str | None:
    for name in "code", "errno":
        with suppress(Exception):  # the attribute is missing, or a property that raises
            code = getattr(error, name)
            if isinstance(code, str):
                return _c_string(code).decode()
            if isinstance(code, int) and code.bit_length() < 64:
                return int(code)
    return None


def _declared_types(function: Any) -> tuple[Any, Any, Scope]:
    """Returns the types of the result and of the cursor, which is None without a Step parameter."""
    if isinstance(function, type):
        return function, None, Scope(function)
    try:
        declared, scope = signature(function), function_scope(function)
    except ValueError:  # some built-in functions have no signature
        return Any, None, Scope(Step)
    cursor = None
    for first in itertools.islice(declared.parameters.values(), 1):
        with suppress(TypeError):  # for example, a class that only type checkers import
            annotation = scope.evaluate(first.annotation)
            if (typing.get_origin(annotation) or annotation) is Step:
                (cursor,) = typing.get_args(annotation) or (Any,)
    return declared.return_annotation, cursor, scope


class Step(Generic[C]):
    """A running step. A step's function receives it if its first parameter is annotated as Step.

    `cursor` is the value of the last checkpoint, also from an earlier run, or None at first. With
    Step[UUID], for example, it is converted as a task's argument of that type would be.
    """

    name: str
    cursor: C | None

    def __init__(self, owner: Any, name: str, function: Callable[..., Any]) -> None:
        if not callable(function):
            raise TypeError(f'the step "{name}" requires a function, got {type(function).__name__}')
        self.name, self.cursor = name, None
        self._job, self._options = _check_may_begin(owner, name, "tries", "backoff", "timeout")
        self._function: Any = function
        self._handle = -1
        result, cursor, scope = _declared_types(function)
        self._result = Conversion(f'step "{name}"', "result", result, scope)
        self._cursor = cursor and Conversion(f'step "{name}"', "cursor", cursor, scope)

    def checkpoint(self, cursor: C) -> None:
        """Stores the cursor from which a later run continues this step.

        Raises Suspended if the worker is stopping, and otherwise the errors of Job.step().
        """
        self._prepare_checkpoint(cursor)()

    async def acheckpoint(self, cursor: C) -> None:
        """checkpoint() for asyncio."""
        await _Run.of(self._job).in_thread(self._prepare_checkpoint(cursor))

    def _prepare_checkpoint(self, cursor: C) -> Callable[[], None]:
        _check_no_transaction(self.name, "cannot store a checkpoint")
        store = self._prepare_store(self._job._step_checkpoint, self._cursor, cursor)

        def call() -> None:
            store()
            self.cursor = cursor

        return call

    def _begin(self) -> _Outcome:
        outcome = _unless_suspended(self.name, self._job._step_begin(self.name, self._options))
        self._handle = outcome.handle
        return outcome

    @contextmanager
    def _running(self, begun: _Outcome) -> Iterator[Callable[..., Any]]:
        """Provides the function to call."""
        if begun.has_value and self._cursor:
            self.cursor = self._cursor.decode(begun.value)
        token = _enclosing.set(self)
        try:
            yield functools.partial(self._function, self) if self._cursor else self._function
        finally:
            _enclosing.reset(token)

    def _prepare_done(self, result: Any) -> Callable[[], _Outcome]:
        _check_no_transaction(self.name, "cannot store its result")
        try:
            store = self._prepare_store(self._job._step_done, self._result, result)
        except InvalidStepValue as error:
            return functools.partial(self._store_without_result, error)

        def call() -> _Outcome:
            try:
                return store()
            except InvalidStepValue as error:
                return self._store_without_result(error)

        return call

    def _store_without_result(self, error: InvalidStepValue) -> _Outcome:
        fields = self._job._step_done_without_result(self._handle, _c_string(str(error)))
        return _unless_suspended(self.name, fields)

    def _prepare_failed(self, error: Exception, timed_out: bool = False) -> Callable[[], _Outcome]:
        """Raises the error itself if it concerns the whole attempt."""
        if isinstance(error, JobStop | JobTimeout | UncommittedTransaction | InvalidStepValue):
            raise error
        if Transactions.active and not is_loop_running():
            Transactions.active.roll_back_failed_step()
        job, options = self._job, self._options
        if isinstance(error, RetryAfter):
            options = {**options, "backoff": error.seconds}
        texts, is_final = tuple(map(_c_string, describe_error(error))), not may_retry(job, error)
        if timed_out:
            texts, is_final = (b"timed_out", *texts[1:]), False

        def store() -> _Outcome:
            try:
                fields = job._step_failed(self._handle, texts, _code_of(error), is_final, options)
            except (LeaseLost, RuntimeError):  # the attempt was interrupted or has its outcome
                raise error from error.__cause__
            if _Outcome(*fields).state == "suspended":
                _Run.of(job).retried_error = error
                log_failed_attempt(job, "suspended", error)
            # After a final failure too, so that the handler compensates in a fresh run.
            return _unless_suspended(self.name, ("suspended",) if job.is_suspended() else fields)

        context = contextvars.copy_context()  # log handlers such as Sentry's read it
        return lambda: context.run(store)

    def _result_of(self, outcome: _Outcome) -> Any:
        if outcome.state == "done":
            if outcome.error_message:
                _Run.of(self._job).invalid_value = outcome.error_message
                raise InvalidStepValue(outcome.error_message)
            return self._result.decode(outcome.value)
        error = StepFailed(outcome.error_message or "")
        error.step, error.error_class, error.code = self.name, outcome.error_class, outcome.value
        error._location, error._trace = outcome.error_location or "", outcome.error_trace or ""
        error.add_note(f'The step "{self.name}" failed with {error.error_class}.\n{error._trace}')
        raise error

    def _prepare_store(self, write: Any, conversion: Any, value: Any) -> Callable[[], _Outcome]:
        with self._rejecting_value(Exception):  # a class's own conversion may raise anything
            context = contextvars.copy_context()
            context.run(keeps_types.set, True)
            stored = context.run(conversion.encode, value)

        def store() -> _Outcome:
            with self._rejecting_value(PayloadError):
                return _unless_suspended(self.name, write(self._handle, stored))

        return store

    @contextmanager
    def _rejecting_value(self, cause: type[Exception]) -> Iterator[None]:
        try:
            yield
        except (JobStop, JobTimeout):
            raise
        except cause as error:
            message = f'the step "{self.name}" ran, but its value cannot be stored: {error}'
            raise InvalidStepValue(message) from error


def _step(step: Step[Any], args: Any, kwargs: Any) -> Any:
    outcome = step._begin()
    if outcome.state == "running":
        try:
            with step._running(outcome) as call:
                result = check_result(call(*args, **kwargs))
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError(f'the function of the step "{step.name}" is async; await astep()')
            store = step._prepare_done(result)
        except Exception as error:
            store = step._prepare_failed(error)
        outcome = store()
    return step._result_of(outcome)


async def _astep(step: Step[Any], args: Any, kwargs: Any) -> Any:
    in_thread = _Run.of(step._job).in_thread
    # The worker's timeout would also end the steps that are concurrent with this one.
    if seconds := _in_seconds(step._options.get("timeout")):
        step._options = {**step._options, "timeout": seconds + _CANCELLATION_GRACE}
    outcome = await in_thread(step._begin)
    if outcome.state == "running":
        timeout = asyncio.timeout(seconds or None)
        try:
            async with timeout:
                with step._running(outcome) as call:
                    value = call(*args, **kwargs)
                    value = (
                        await await_result(value) if is_awaitable(value) else check_result(value)
                    )
            store = step._prepare_done(value)
        except Exception as error:
            if timeout.expired() and not error.args:
                error.args = (f"the step exceeded its timeout of {seconds:g} s",)
            store = step._prepare_failed(error, timeout.expired())
        # The function has had its effects, so a cancellation must not drop the outcome.
        outcome = await asyncio.shield(in_thread(store))
    return step._result_of(outcome)


class _Wait(NamedTuple):
    """A sleep, wait or call. `begin` blocks, and `finish` interprets its result."""

    job: Job
    name: str
    begin: Callable[[], Any]
    finish: Callable[[Any], Any]

    def run(self) -> Any:
        return self.finish(self.begin())

    async def arun(self) -> Any:
        run = _Run.of(self.job)
        is_concurrent = run.waits > 0

        def begin() -> Any:
            if is_concurrent and self.job.is_suspended():
                self.job._reject_wait(self.name)
            return self.begin()

        run.waits += 1
        try:
            return self.finish(await run.in_thread(begin))
        except (Suspended, ChildFailed, SignalTimedOut):
            await let_running_steps_finish(self.job)
            await run.in_thread(lambda: None)  # a rejection must precede the end of the run
            raise
        finally:
            run.waits -= 1


def _in_seconds(duration: Any) -> Any:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def _not_negative(duration: Any) -> Any:
    """Every run computes `deadline - now` again, so it is negative once the deadline has passed."""
    seconds = _in_seconds(duration)
    return 0 if isinstance(seconds, (int, float)) and seconds < 0 else duration


def _sleep(owner: Any, name: str, seconds: Seconds) -> _Wait:
    job, _ = _check_may_begin(owner, name)
    begin = functools.partial(job._sleep, name, _not_negative(seconds))
    return _Wait(job, name, begin, functools.partial(_unless_suspended, name))


def _wait_for(owner: Any, signals: Iterable[str], timeout: Seconds | None, type: Any) -> _Wait:
    if isinstance(signals, str) or not (names := list(signals)):
        raise ValueError(f"names: expected a list of at least one signal name, got {signals!r}")
    if isinstance(signals, set | frozenset):  # its order differs between processes
        names.sort()
    job, _ = _check_may_begin(owner, names[0])
    subject = "signal " + " or ".join(f'"{name}"' for name in names)
    conversion = Conversion(subject, "value", type, Scope(Step))

    def finish(reply: Any) -> Any:
        outcome = _unless_suspended(names[0], reply[0])
        if outcome.state == "timed_out":
            raise SignalTimedOut(f"the {subject} did not arrive in time")
        return names[reply[1]], conversion.decode(outcome.value)

    return _Wait(job, names[0], lambda: job._wait_for(names, _not_negative(timeout)), finish)


def _child(target: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Describes the call of a task, a Django task or a job name as a message."""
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


def _call(owner: Any, name: str, children: Any) -> _Wait:
    job, options = _check_may_begin(owner, name, "within")
    if isinstance(children, str):
        raise TypeError("children: expected a list or dict of jobs, got str")
    is_mapping = isinstance(children, Mapping)
    messages = {
        key: child if isinstance(child, tuple) else _child(child)
        for key, child in (children.items() if is_mapping else enumerate(children))
    }

    # The library matches children by position, and a query may return its rows in any order.
    keys = list(messages)
    with suppress(TypeError):  # keys that cannot be compared keep their order
        messages = {key: messages[key] for key in sorted(keys)}

    def finish(reply: Any) -> Any:
        outcome = _unless_suspended(name, reply[0])
        results, errors = {}, {}
        for (key, message), fields in zip(messages.items(), reply[1], strict=True):
            child = _Outcome(*fields)
            if child.state != "done":
                errors[key] = child.error_message or child.error_class
            elif isinstance(message, TaskMessage):
                results[key] = message.task._arguments.decode_result(child.value)
            else:
                results[key] = child.value
        if outcome.state == "failed":
            cause = outcome.error_message or outcome.error_class
            error = ChildFailed(
                f'the child {outcome.child_id} of the step "{name}" failed: {cause}'
            )
            error.id, error.reason = outcome.child_id, outcome.error_class
            error.results, error.errors = results, errors
            raise error
        return {key: results[key] for key in keys} if is_mapping else list(results.values())

    prepared = tuple(messages.values())
    identity = ascii([str(key) for key in messages]).encode() if is_mapping else b""
    within = _not_negative(options.get("within"))
    return _Wait(job, name, lambda: job._call(name, prepared, identity, within), finish)


class StepMethods:
    """A part of Job."""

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

        For step(), `tries`, `backoff` and `timeout` (seconds for each try) replace the job's. For
        call() and call_all(), `within` is the timeout in seconds, after which the child jobs are
        cancelled and ChildFailed is raised.
        """
        options: dict[str, Any] = {"tries": tries, "backoff": backoff, "timeout": timeout}
        validate_task("step", {}, options)
        options["within"] = within
        job, earlier = (self.job, self.options) if isinstance(self, _Using) else (self, {})
        return _Using(job, earlier | {k: v for k, v in options.items() if v is not None})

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

    def step(self: Any, name: str, function: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Calls function(*args, **kwargs) and stores its result, which later runs return instead.

        The result is converted by the function's return annotation, as a task's result is. A crash
        before it is stored repeats the function. Steps with the same name are numbered in the order
        in which they begin. See Step for long loops.

        An exception, a timeout or a crash in the function uses a try of the step and ends the run;
        see using(). After the last try, every later run gets StepFailed. If the result cannot be
        stored, the step is done all the same, and every run gets InvalidStepValue.

        Raises Suspended if the worker is stopping, UncommittedTransaction if a database transaction
        is open before or after the call, LeaseLost, and RuntimeError inside another step.
        """
        return _step(Step(self, name, function), args, kwargs)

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

    async def astep(self: Any, name: str, function: Any, /, *args: Any, **kwargs: Any) -> Any:
        """step() for asyncio. The function is called on the event loop, and may be async.

        Several steps can run at once, for example in gather(). The awaitable methods raise
        Suspended or a failure only after the running steps have stored their results. A later run
        may see them end in another order, so a race belongs inside one step's function. Concurrent
        sleeps, waits or calls make the job dead. A step's function must not await another step.
        """
        step: Step[Any] = Step(self, name, function)
        try:
            with _counted_as_running(step._job):
                return await _astep(step, args, kwargs)
        except (Suspended, StepFailed):
            await _Run.of(step._job).in_thread(lambda: None)  # a concurrent call replays first
            await let_running_steps_finish(step._job)
            raise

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
    def call(self, name: str, task: str | _DjangoTask, /, *args: Any, **kwargs: Any) -> Any:
        ...

    def call(self: Any, name: str, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Pushes a child job once, suspends this job until it has ended, and returns its result.

        A task is followed by its arguments, and its result has its return type. A job name is
        followed by the payload and push options: call("label", "label.print", {...}, queue="php").
        The default queue is this job's, and the restrictions of Queue.batch() apply.

        Raises ChildFailed if the child job is dead, cancelled or deleted.
        """
        return _call(self, name, [_child(task, *args, **kwargs)]).run()[0]

    @overload
    async def acall(self, name: str, task: Task[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        ...

    @overload
    async def acall(self, name: str, task: str | _DjangoTask, /, *args: Any, **kwargs: Any) -> Any:
        ...

    async def acall(self: Any, name: str, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        """call() for asyncio."""
        return (await _call(self, name, [_child(task, *args, **kwargs)]).arun())[0]

    @overload
    def call_all(self, name: str, children: dict[K, Any]) -> dict[K, Any]:
        ...

    @overload
    def call_all(self, name: str, children: Iterable[Member]) -> list[Any]:
        ...

    def call_all(self: Any, name: str, children: Any) -> Any:
        """Like call(), for child jobs that run at the same time. Waits until all have ended.

        The child jobs are as in Queue.batch(), such as task.message(...). Returns a list of their
        results, or a dict with the same keys. Raises ValueError if an earlier run had another
        number of child jobs or other keys, which are compared by str().
        """
        return _call(self, name, children).run()

    @overload
    async def acall_all(self, name: str, children: dict[K, Any]) -> dict[K, Any]:
        ...

    @overload
    async def acall_all(self, name: str, children: Iterable[Member]) -> list[Any]:
        ...

    async def acall_all(self: Any, name: str, children: Any) -> Any:
        """call_all() for asyncio."""
        return await _call(self, name, children).arun()


class _Using(StepMethods):
    def __init__(self, job: Any, options: dict[str, Any]) -> None:
        self.job, self.options = job, options


add_methods(StepMethods)
