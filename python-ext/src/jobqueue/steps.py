# SPDX-License-Identifier: MIT
"""The methods of Job for durable steps (doc/guides/steps.md).

    payment = job.step("charge", charge, order, undo=refund)
    job.sleep("cool-off", 3600)

To wait or to retry a step, the job is suspended: Suspended ends this run of the handler. The
next run starts from the top, and finished steps return their stored results.

An undo reverses its step if the job is cancelled or gives up, as by fail(), NotRetryable or a
step's uncaught failure. For each undo, newest first, the handler runs again up to that step,
and the undo is called in place of the step's function.

The package _steps implements these methods.
"""
from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar, cast, overload

from ._core import Job, validate_task
from ._job import add_methods
from ._steps.child_jobs import call_step, child_message
from ._steps.outcome import outcome_or_suspend
from ._steps.run import begin_in_branch, concurrent_step
from ._steps.step import Step, Undo, aexecute, check_may_begin, execute, function_step
from ._steps.waits import signal_step, sleep_step
from .queue import Backoff, Member, Seconds
from .tasks import Task

P = ParamSpec("P")
R = TypeVar("R")
C = TypeVar("C")
K = TypeVar("K")


class _DjangoTask(Protocol):
    def get_backend(self) -> Any:
        ...


class StepMethods:
    __slots__: tuple[str, ...] = ()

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
        job, earlier = _job_and_options(self)
        return _Using(job, earlier | {k: v for k, v in options.items() if v is not None})

    # A ParamSpec allows no further keyword, so the arguments are not checked if there is an undo.
    # A TypeVarTuple would check them, but reject those that are passed by keyword.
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
        job, options = _job_and_options(self)
        step = function_step(job, name, options, function, args, kwargs, undo, is_async=False)
        return step._result_of(execute(step, step._begin()))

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
        job, options = _job_and_options(self)
        step = function_step(job, name, options, function, args, kwargs, undo, is_async=True)
        async with concurrent_step(job) as run:
            return step._result_of(await aexecute(step, await run.in_thread(step._begin)))

    def commit(self) -> None:
        """Marks a point of no return: the steps that have begun so far are never undone.

        It is itself a step, named "commit", and can raise Suspended.
        """
        job, options = _job_and_options(self)
        check_may_begin(job, "commit", options)
        outcome_or_suspend("commit", begin_in_branch(job, job._commit))

    async def acommit(self) -> None:
        """commit() for asyncio. It also applies to the steps of concurrent tasks."""
        job, options = _job_and_options(self)
        check_may_begin(job, "commit", options)
        async with concurrent_step(job) as run:
            outcome_or_suspend(
                "commit", await run.in_thread(lambda: begin_in_branch(job, job._commit))
            )

    def sleep(self: Any, name: str, seconds: Seconds) -> None:
        """Suspends the job until `seconds` (or a timedelta) after a run first reached this step.

        It raises Suspended, which ends the run without using a try and frees the process.
        """
        job, options = _job_and_options(self)
        sleep_step(job, name, options, seconds).run()

    async def asleep(self: Any, name: str, seconds: Seconds) -> None:
        """sleep() for asyncio."""
        job, options = _job_and_options(self)
        await sleep_step(job, name, options, seconds).arun()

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
        job, options = _job_and_options(self)
        return signal_step(job, [name], options, timeout, type).run()[1]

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
        job, options = _job_and_options(self)
        return (await signal_step(job, [name], options, timeout, type).arun())[1]

    def wait_for_any(self, names: Iterable[str], timeout: Seconds | None = None) -> tuple[str, Any]:
        """Like wait_for(), for the first of several signals. Returns its name and its value."""
        job, options = _job_and_options(self)
        return cast(tuple[str, Any], signal_step(job, names, options, timeout, Any).run())

    async def await_for_any(
        self, names: Iterable[str], timeout: Seconds | None = None
    ) -> tuple[str, Any]:
        """wait_for_any() for asyncio."""
        job, options = _job_and_options(self)
        return cast(tuple[str, Any], await signal_step(job, names, options, timeout, Any).arun())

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
        child = child_message(task, *args, **kwargs)
        job, options = _job_and_options(self)
        return call_step(job, name, options, [child], undo, is_single=True).run()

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
        child = child_message(task, *args, **kwargs)
        job, options = _job_and_options(self)
        return await call_step(
            job, name, options, [child], undo, is_async=True, is_single=True
        ).arun()

    @overload
    def call_all(
        self, name: str, children: Mapping[K, Any], *, undo: Undo | None = None
    ) -> dict[K, Any]:
        ...

    @overload
    def call_all(
        self, name: str, children: Sequence[Member] | Iterator[Member], *, undo: Undo | None = None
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
        job, options = _job_and_options(self)
        return call_step(job, name, options, children, undo).run()

    @overload
    async def acall_all(
        self, name: str, children: Mapping[K, Any], *, undo: Undo | None = None
    ) -> dict[K, Any]:
        ...

    @overload
    async def acall_all(
        self, name: str, children: Sequence[Member] | Iterator[Member], *, undo: Undo | None = None
    ) -> list[Any]:
        ...

    async def acall_all(self: Any, name: str, children: Any, *, undo: Undo | None = None) -> Any:
        """call_all() for asyncio."""
        job, options = _job_and_options(self)
        return await call_step(job, name, options, children, undo, is_async=True).arun()


class _Using(StepMethods):
    """The result of using(): a job, and the options for the steps that are begun through it."""

    def __init__(self, job: Any, options: dict[str, Any]) -> None:
        self.job, self.options = job, options


def _job_and_options(methods: Any) -> tuple[Job, dict[str, Any]]:
    """Unpacks the `self` of a step method, which is a Job or the result of using()."""
    return (methods.job, methods.options) if isinstance(methods, _Using) else (methods, {})


add_methods(StepMethods)
