# SPDX-License-Identifier: MIT
"""The methods of Job for durable steps (doc/guides/steps.md), and the Step that holds a cursor."""
from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import itertools
import os
import sys
import typing
import weakref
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
from ._callbacks import await_result, check_result, is_awaitable
from ._core import Job, decode, encode
from ._job import add_methods
from ._reporting import class_name, message_of
from ._transactions import Transactions
from .errors import (
    ChildFailed,
    InvalidStepValue,
    PayloadError,
    SignalTimedOut,
    StepFailed,
    Suspended,
    UncommittedTransaction,
)
from .queue import Member, Seconds
from .tasks import Task, TaskMessage

P = ParamSpec("P")
R = TypeVar("R")
C = TypeVar("C")
K = TypeVar("K")

# The step whose function the calling code is part of.
_enclosing: contextvars.ContextVar[Step[Any] | None] = contextvars.ContextVar("step", default=None)


class _DjangoTask(Protocol):
    def get_backend(self) -> Any:
        ...


class _Outcome(NamedTuple):
    """The library's jobq_step."""

    state: str
    handle: int
    has_value: bool
    value: Any
    error_class: str
    error_message: str
    child_id: str


class _Failure(NamedTuple):
    """A step whose function has raised."""

    handle: int
    error_class: bytes
    message: bytes
    codes: dict[str, Any] | None
    actor: object
    began: int


class _Run:
    """What the steps of one run of a job share. An actor is an asyncio task, or else the run."""

    def __init__(self) -> None:
        self.running: set[asyncio.Future[None]] = set()  # one for each unfinished astep()
        self.failures: list[_Failure] = []  # which the library does not know yet
        self.prepare_child: Callable[[Any], Any] = lambda job: job  # the tracing replaces it
        self.clock = itertools.count(1)
        self.last_step_end: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()

    @staticmethod
    def of(job: Job) -> _Run:
        if job._run is None:
            job._run = _Run()
        return cast(_Run, job._run)

    def actor(self) -> object:
        loop = asyncio._get_running_loop()
        return loop and asyncio.current_task(loop) or self

    def take_handled_failures(self) -> list[_Failure]:
        """Returns the failures that the caller continues from, which the library then stores.

        A task that ran steps at the same time as the failed one has not seen its exception. If its
        next step stored the failure, no retry could run the failed function again.
        """
        if not self.failures:
            return []
        actor = self.actor()
        last_end = self.last_step_end.get(actor, 0)
        handled = [f for f in self.failures if f.actor is actor or last_end < f.began]
        self.failures = [failure for failure in self.failures if failure not in handled]
        return handled


def _check_no_transaction(name: str, consequence: str) -> None:
    if Transactions.active and (connection := Transactions.active.find_open()):
        raise UncommittedTransaction(
            f'the step "{name}" {consequence} while a transaction is open on {connection}; '
            "commit or roll back first, and put each transaction inside a step's function"
        )


def _prepare(job: Job, name: str, begin: Callable[..., R], *args: Any) -> Callable[[], R]:
    """Checks that the caller may begin a step. Returns the blocking call that begins it."""
    if (outer := _enclosing.get()) is not None and outer._job is job:
        raise RuntimeError(f'the step "{name}" cannot begin inside the step "{outer.name}"')
    _check_no_transaction(name, "cannot begin")
    failures = _Run.of(job).take_handled_failures()

    def call() -> R:
        for failure in failures:
            job._step_failed(failure.handle, failure.error_class, failure.message, failure.codes)
        return begin(name, *args)

    return call


@functools.cache
def _thread_of(pid: int) -> CallThread:
    return CallThread("jobqueue-steps")


async def _in_thread(call: Callable[[], R]) -> R:
    """The thread keeps calls in order. The library itself waits for a store that is unavailable."""
    return await _thread_of(os.getpid()).call(call, uses_store=False)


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
    """Precedes a suspension, which ends a gather() and cancels a TaskGroup, and settling."""
    while running := _Run.of(job).running:
        await asyncio.wait(running)


async def _await_step(job: Job, begin: Callable[[], Any], finish: Callable[[Any], R]) -> R:
    try:
        return finish(await _in_thread(begin))
    except Suspended:
        await let_running_steps_finish(job)
        raise


def _unless_suspended(name: str, fields: tuple[Any, ...]) -> _Outcome:
    outcome = _Outcome(*fields)
    if outcome.state == "suspended":
        raise Suspended(f'the job is suspended at the step "{name}"')
    return outcome


def _c_string(text: str) -> bytes:
    return text.replace("\0", "\\0").encode(errors="backslashreplace")


def _loaded_class(name: str) -> Any:
    """The reverse of class_name(). It imports nothing, because the name comes from the store."""
    parts = name.split(".")
    for end in reversed(range(len(parts))):
        with suppress(KeyError, TypeError):
            found: Any = sys.modules[".".join(parts[:end]) or "builtins"]
            for part in parts[end:]:
                found = vars(found)[part]
            return found
    return None


def _codes_of(error: Exception) -> dict[str, Any]:
    """Returns `code` and the integer attributes. Other attributes may be large or confidential."""
    codes: dict[str, Any] = {}
    for name in "code", "errno", *vars(error):
        with suppress(Exception):  # a missing attribute, or a value that cannot be stored
            value = getattr(error, name)
            if not name.startswith("_") and isinstance(value, int | str if name == "code" else int):
                codes |= decode(encode({name: value}))
    return codes


def _stored_error(name: str, outcome: _Outcome) -> Exception:
    error = _new_error(name, outcome)
    for attribute, value in outcome.value.items() if isinstance(outcome.value, dict) else ():
        with suppress(Exception):  # for example, a read-only property
            if not attribute.startswith("_"):
                setattr(error, attribute, value)
    return error


def _new_error(name: str, outcome: _Outcome) -> Exception:
    """Rebuilds an exception from its class and message, without running its __init__()."""
    cls, message = _loaded_class(outcome.error_class), outcome.error_message
    if isinstance(cls, type) and issubclass(cls, Exception):
        with suppress(Exception):
            error = cls.__new__(cls)
            error.args = (message,)
            if message_of(error) != message:  # it formats its arguments or attributes
                subclass: Any = type(cls.__name__, (cls,), {"__str__": lambda self: message})
                subclass.__module__, subclass.__qualname__ = cls.__module__, cls.__qualname__
                error = subclass.__new__(subclass)
                error.args = (message,)
            return error
    failed = StepFailed(f'the step "{name}" failed with {outcome.error_class}: {message}')
    failed.class_name = outcome.error_class
    return failed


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

    def __init__(self, job: Job, name: str, function: Callable[..., Any]) -> None:
        if not callable(function):
            raise TypeError(f'the step "{name}" requires a function, got {type(function).__name__}')
        self.name, self.cursor = name, None
        self._job = job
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
        await _in_thread(self._prepare_checkpoint(cursor))

    def _prepare_checkpoint(self, cursor: C) -> Callable[[], None]:
        _check_no_transaction(self.name, "cannot store a checkpoint")
        store = self._prepare_store(self._job._step_checkpoint, self._cursor, cursor)

        def call() -> None:
            store()
            self.cursor = cursor

        return call

    def _must_run(self, outcome: _Outcome) -> bool:
        if outcome.state == "failed":
            raise _stored_error(self.name, outcome)
        self._handle = outcome.handle
        if outcome.state == "running" and outcome.has_value and self._cursor:
            self.cursor = self._cursor.decode(outcome.value)
        return outcome.state == "running"

    @contextmanager
    def _running(self) -> Iterator[Callable[..., Any]]:
        """Provides the function to call, and notes an exception of the block as its failure."""
        run = _Run.of(self._job)
        actor, began, token = run.actor(), next(run.clock), _enclosing.set(self)
        try:
            yield functools.partial(self._function, self) if self._cursor else self._function
        except Exception as error:
            texts = _c_string(class_name(type(error))), _c_string(message_of(error))
            run.failures.append(
                _Failure(self._handle, *texts, _codes_of(error) or None, actor, began)
            )
            raise
        finally:
            run.last_step_end[actor] = next(run.clock)
            _enclosing.reset(token)

    def _prepare_done(self, result: Any) -> Callable[[], _Outcome]:
        _check_no_transaction(self.name, "cannot store its result")
        return self._prepare_store(self._job._step_done, self._result, result)

    def _prepare_store(self, write: Any, conversion: Any, value: Any) -> Callable[[], _Outcome]:
        with self._rejecting_value():
            stored = conversion.encode(value)

        def store() -> _Outcome:
            with self._rejecting_value():
                return _unless_suspended(self.name, write(self._handle, stored))

        return store

    @contextmanager
    def _rejecting_value(self) -> Iterator[None]:
        try:
            yield
        except PayloadError as error:
            message = f'the step "{self.name}" ran, but its value cannot be stored: {error}'
            raise InvalidStepValue(message) from error


def _step(job: Job, name: str, function: Any, args: Any, kwargs: Any) -> Any:
    step: Step[Any] = Step(job, name, function)
    outcome = _unless_suspended(name, _prepare(job, name, job._step_begin)())
    if step._must_run(outcome):
        with step._running() as call:
            result = check_result(call(*args, **kwargs))
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError(f'the function of the step "{name}" is async; await astep()')
            store = step._prepare_done(result)
        outcome = store()
    return step._result.decode(outcome.value)


async def _astep(job: Job, name: str, function: Any, args: Any, kwargs: Any) -> Any:
    step: Step[Any] = Step(job, name, function)
    outcome = _unless_suspended(name, await _in_thread(_prepare(job, name, job._step_begin)))
    if step._must_run(outcome):
        with step._running() as call:
            result = call(*args, **kwargs)
            result = await await_result(result) if is_awaitable(result) else check_result(result)
            store = step._prepare_done(result)
        # The function has had its effects, so a cancellation must not drop the result.
        outcome = await asyncio.shield(_in_thread(store))
    return step._result.decode(outcome.value)


# Each of the next functions returns the blocking call of a step, and what interprets its result.
_Parts = tuple[Callable[[], Any], Callable[[Any], Any]]


def _not_negative(duration: Any) -> Any:
    """Every run computes `deadline - now` again, so it is negative once the deadline has passed."""
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    return 0 if isinstance(seconds, (int, float)) and seconds < 0 else duration


def _sleep(job: Job, name: str, seconds: Seconds) -> _Parts:
    begin = _prepare(job, name, job._sleep, _not_negative(seconds))
    return begin, functools.partial(_unless_suspended, name)


def _wait_for(job: Job, name: str, timeout: Seconds | None, annotation: Any) -> _Parts:
    conversion = Conversion(f'signal "{name}"', "value", annotation, Scope(Step))

    def finish(fields: Any) -> Any:
        outcome = _unless_suspended(name, fields)
        if outcome.state == "timed_out":
            raise SignalTimedOut(f'the signal "{name}" did not arrive in time')
        return conversion.decode(outcome.value)

    return _prepare(job, name, job._wait_for, _not_negative(timeout)), finish


def _child(target: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Describes the call of a task, a Django task or a job name as a message."""
    if isinstance(target, str):
        if len(args) > 1:
            raise TypeError(f'the job "{target}" takes one payload, got {len(args)} arguments')
        return target, args[0] if args else kwargs.pop("payload", None), kwargs
    if isinstance(target, Task):
        return target.message(*args, **kwargs)
    if hasattr(target, "get_backend") and hasattr(backend := target.get_backend(), "message"):
        return backend.message(target, *args, **kwargs)
    raise TypeError(f"expected a jobqueue task or a job name to call, got {target!r}")


def _call(job: Job, name: str, children: Any) -> _Parts:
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

    prepared = tuple(map(_Run.of(job).prepare_child, messages.values()))
    return _prepare(job, name, job._call, prepared), finish


def _run_step(begin: Callable[[], Any], finish: Callable[[Any], Any]) -> Any:
    return finish(begin())


class StepMethods:
    """A part of Job."""

    __slots__ = ()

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

        If the function raises and the handler goes on to another step, later runs raise the same
        class with the same message. Otherwise the next attempt calls the function again.

        Raises Suspended if the worker is stopping, UncommittedTransaction if a database transaction
        is open before or after the call, PayloadError if the result cannot be stored, LeaseLost,
        and RuntimeError inside another step.
        """
        return _step(self, name, function, args, kwargs)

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
        Suspended only after the steps that are running have stored their results.
        """
        try:
            with _counted_as_running(self):
                return await _astep(self, name, function, args, kwargs)
        except Suspended:
            await let_running_steps_finish(self)
            raise

    def sleep(self: Any, name: str, seconds: Seconds) -> None:
        """Suspends the job until `seconds` (or a timedelta) after a run first reached this step.

        It raises Suspended, which ends the run without using a try and frees the process.
        """
        _run_step(*_sleep(self, name, seconds))

    async def asleep(self: Any, name: str, seconds: Seconds) -> None:
        """sleep() for asyncio."""
        await _await_step(self, *_sleep(self, name, seconds))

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
        return _run_step(*_wait_for(self, name, timeout, type))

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
        return await _await_step(self, *_wait_for(self, name, timeout, type))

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

        Raises ChildFailed if the child is dead, cancelled or deleted.
        """
        return _run_step(*_call(self, name, [_child(task, *args, **kwargs)]))[0]

    @overload
    async def acall(self, name: str, task: Task[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        ...

    @overload
    async def acall(self, name: str, task: str | _DjangoTask, /, *args: Any, **kwargs: Any) -> Any:
        ...

    async def acall(self: Any, name: str, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        """call() for asyncio."""
        return (await _await_step(self, *_call(self, name, [_child(task, *args, **kwargs)])))[0]

    @overload
    def call_all(self, name: str, children: dict[K, Any]) -> dict[K, Any]:
        ...

    @overload
    def call_all(self, name: str, children: Iterable[Member]) -> list[Any]:
        ...

    def call_all(self: Any, name: str, children: Any) -> Any:
        """Like call(), for children that run at the same time. Waits until all have ended.

        The children are as in Queue.batch(), such as task.message(...). Returns a list of their
        results, or a dict with the same keys. After ChildFailed, the next attempt repeats only the
        children that failed.
        """
        return _run_step(*_call(self, name, children))

    @overload
    async def acall_all(self, name: str, children: dict[K, Any]) -> dict[K, Any]:
        ...

    @overload
    async def acall_all(self, name: str, children: Iterable[Member]) -> list[Any]:
        ...

    async def acall_all(self: Any, name: str, children: Any) -> Any:
        """call_all() for asyncio."""
        return await _await_step(self, *_call(self, name, children))


add_methods(StepMethods)
